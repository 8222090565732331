//! A node's database belongs to its cluster, node, links and protocol, and to the settings that its
//! contents depend on.

use std::fs;

use kernel::id::NodeId;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use udp::store::{Identity, OpenMode, Store};

use super::specimens::{Project, extract};
use crate::prerequisites::has_python;
use crate::udp::workspace::{loopback_peers, parallel_map};

const OTHER_PROTOCOL: &str = r#"Scenario(name: "other", nodes: 1, protocol: EagerMulticast)"#;

/// Starts the node with `arguments`, and asserts that it refuses its database without changing it.
#[track_caller]
fn assert_refused(project: &Project, arguments: &str, expected: &str) {
    let database = || fs::read(project.0.join("node/n0.redb")).expect("the database should exist");
    let before = database();
    let line = format!("udp node --peers peers.ron --id 0 -o node --start-time 9h {arguments}");
    project.prints(74, &format!("{line} --set stop.at=1ms"), expected);
    assert!(before == database(), "{arguments} has changed the database");
}

fn start_fresh(project: &Project, scenario: &str) {
    fs::remove_dir_all(project.0.join("node")).expect("the directory should exist");
    let node = "udp node --peers peers.ron --id 0 -o node --fresh --set stop.at=1ms";
    crate::common::run_combined(&project.0, &Vec::from_iter(node.split(' ').chain([scenario])));
}

#[test]
fn any_settings_keep_the_log() {
    let release = extract("8ed3540d");
    let project = Project(release.path().join("udp-node-rust"));
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    for hour in 1..=4 {
        let heartbeat = rng.random_range(10..50);
        let rto = rng.random_range(10..500);
        let arguments = format!(
            "raft.ron --start-time {hour}h --set protocol.heartbeat_every={heartbeat}ms --set \
             links=Reliable(rto:\"{rto}ms\")"
        );
        project.run_node(&arguments, "", r#""command":"b""#);
    }
    project.write("other.ron", OTHER_PROTOCOL);
    assert_refused(&project, "other.ron", "found `Raft`, expected `EagerMulticast`");
    // This release did not record the links, so other ones must not lock out the original ones.
    project.run_node("raft.ron --start-time 5h --set links=Logged", "", r#""command":"b""#);
    project.run_node("raft.ron --start-time 6h", "", r#""command":"b""#);

    start_fresh(&project, "raft.ron");
    assert_refused(&project, "raft.ron --set links=Logged", "found `FairLoss`, expected `Logged`");
}

/// With another table, a server would reject other calls of its log than the first time.
#[test]
fn service_log_belongs_to_its_table() {
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    for release in ["8ed3540d", "0.2.0"].map(extract) {
        let project = Project(release.path().join("udp-node-service"));
        project.write("peers.ron", &loopback_peers("demo", 1));
        let alone = "table.ron --set nodes=1 --set workload=[] --set protocol.idempotency";
        for table in [1, rng.random_range(3..1024), 1024] {
            let expected = format!("with `table: 2`, and would be misread with `table: {table}`");
            assert_refused(&project, &format!("{alone}.table={table}"), &expected);
        }
        assert_refused(&project, &format!("{alone}=Off"), "misread with no `table`");
        let other_ttl = format!("{alone}.ttl=1h --start-time 1h --set stop.at=2h");
        project.run_node(&other_ttl, "", "applied as effect 2");
    }
}

/// The protocols with a disk. Each has the changes that would misread it, and one that is harmless.
const DISK_SETTINGS: &[(&str, &[&str], &str)] = &[
    ("Raft", &["protocol.members=1", "nodes=7"], "nodes=7 --set protocol.members=6"),
    ("Paxos", &["nodes=7"], "seed=2"),
    ("TwoPhaseCommit", &["protocol.coordinator=1", "nodes=7"], "protocol.timeout=3s"),
    ("ThreePhaseCommit", &["protocol.coordinator=1", "nodes=7"], "protocol.timeout=3s"),
    ("QuorumRegister", &["protocol.read=3", "protocol.write=3", "nodes=7"], "protocol.read=4"),
    ("ReplicatedService", &["protocol.servers=5"], "nodes=7"),
    ("RetryRpc", &["protocol.tiers=[1,1]"], "protocol.retries=9"),
    ("Saga", &["protocol.services=3"], "nodes=7"),
    ("Queue", &["protocol.consumers=2", "protocol.durability=AtReplica"], "protocol.prefetch=3"),
    (
        "PartitionedLog",
        &["protocol.partitions=5", "protocol.partitioner=RoundRobin", "protocol.counts=true"],
        "protocol.batch=3",
    ),
    ("InSyncReplicas", &["protocol.brokers=2", "protocol.partitions=5"], "protocol.batch=3"),
    ("QuorumLog", &["protocol.brokers=2", "protocol.consumers=2"], "protocol.batch=3"),
    (
        r#"Services(services: {"db": (store: Database(), on: {"get": [Read]})})"#,
        &["protocol.services.db.sharding=Modulo"],
        "protocol.services.db.cores=2",
    ),
];

#[test]
fn a_database_belongs_to_the_settings_that_give_it_its_meaning() {
    parallel_map(DISK_SETTINGS, |(protocol, harmful, harmless)| {
        let directory = crate::common::temp_dir();
        let project = Project(directory.path().to_owned());
        let nodes = if protocol.starts_with("Services") { 2 } else { 6 };
        project.write("s.ron", &format!(r#"(name: "s", nodes: {nodes}, protocol: {protocol})"#));
        let set_peers = |change: &str| {
            let nodes = if change.starts_with("nodes=7") { 7 } else { nodes };
            project.write("peers.ron", &loopback_peers("demo", nodes));
        };
        let node = "udp node s.ron --peers peers.ron --id 0 -o node --set stop.at=1ms";
        set_peers("");
        project.run(0, &format!("{node} --fresh --start-time 0s"));
        for change in *harmful {
            set_peers(change);
            assert_refused(&project, &format!("s.ron --set {change}"), "would be misread with");
        }
        set_peers(harmless);
        project.run(0, &format!("{node} --start-time 1h --set {harmless}"));
    });
}

/// The database of an earlier release states only the text of its settings.
#[test]
fn an_old_log_gains_its_members() {
    let release = extract("8ed3540d");
    let project = Project(release.path().join("udp-node-rust"));
    project.run_node("raft.ron --start-time 1h", "", r#""command":"b""#);
    project.write("peers.ron", &loopback_peers("demo", 3));
    assert_refused(&project, "raft.ron --set nodes=3", "with `members: 1`, and would be misread");
}

#[test]
#[cfg(unix)]
fn a_kill_during_the_first_start_leaves_no_database() {
    let directory = crate::common::temp_dir();
    let project = Project(directory.path().to_owned());
    project.write("s.ron", r#"(name: "s", nodes: 1, protocol: QuorumRegister, stop: (at: 1ms))"#);
    project.write("peers.ron", &loopback_peers("demo", 1));
    let node = "udp node s.ron --peers peers.ron --id 0 -o node";
    // The limit on the size of a file sends a signal that kills the node at that write.
    for blocks in [0, 1, 8, 64, 512] {
        let script = format!("ulimit -c 0; ulimit -f {blocks}; exec \"$0\" {node} --fresh");
        let mut killed = std::process::Command::new("sh");
        killed.args(["-c", &script, crate::common::PROGRAM]).current_dir(&project.0);
        if crate::common::output_of(&mut killed).status.success() {
            break;
        }
        let is_whole = project.0.join("node/n0.redb").exists();
        project.run(0, &format!("{node}{}", if is_whole { "" } else { " --fresh" }));
        assert!(!project.0.join("node/n0.redb.part").exists());
        fs::remove_dir_all(project.0.join("node")).expect("the directory should exist");
    }
}

#[test]
fn database_that_does_not_decode_is_refused() {
    let release = extract("8ed3540d");
    let project = Project(release.path().join("udp-node-rust"));
    project.write("peers.ron", &loopback_peers("demo", 1));
    project.write("other.ron", OTHER_PROTOCOL);
    assert_refused(&project, "other.ron", "found `Raft`, expected `EagerMulticast`");

    let identity = Identity { links: "FairLoss".to_owned(), ..Identity::hosted("demo", "Raft") };
    let path = project.0.join("node/n0.redb");
    let store = Store::open(&path, &identity, &[NodeId(0)], OpenMode::Existing, &mut |_| true);
    let mut store = store.expect("the database should open");
    store.write(NodeId(0), b"the write of another version");
    store.commit().expect("the write should be committed");
    drop(store);
    assert_refused(&project, "raft.ron", "cannot decode the stored state of n0");
}

#[test]
fn python_database_belongs_to_its_class() {
    if !has_python() {
        return;
    }
    let release = extract("8ed3540d");
    let project = Project(release.path().join("udp-node-python"));
    project.run_node("counter.ron --start-time 1h", "Get\n", "count=2");
    project.run_node(
        "counter.ron --start-time 2h --set protocol.node=./counter.py",
        "Get\n",
        "count=2",
    );
    fs::create_dir(project.0.join("renamed")).expect("the directory should be new");
    project.write("renamed/counter.py", &project.read("counter.py").replace("Role", "Part"));
    let renamed = "counter.ron --set protocol.node=renamed/counter.py";
    assert_refused(&project, renamed, "cannot decode the stored state of n0");

    start_fresh(&project, "counter.ron");
    project.write("moved.py", &project.read("counter.py"));
    project.run_node("counter.ron --start-time 3h --set protocol.node=moved.py", "Get\n", "count=");
    project.replace("counter.py", "class Counter", "class Register");
    assert_refused(&project, "counter.ron", "found `Python(Counter)`, expected `Python(Register)`");
}
