//! `udp collect --scenario`: the recordings of hosted nodes give a report, verdicts and a viewer.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stormglass::consensus::raft::RaftSettings;
use stormglass::consensus::replicated_log::LogRequest;
use stormglass::links::{
    Authenticator, FifoLink, IdentityLink, LoggedLink, ReliableLink, RetransmissionConfig,
    WINDOW_SIZE,
};
use stormglass::prelude::*;
use stormglass::udp::{Host, NodeContext, NodeHandle, OpenMode, Peers, SecretKey};
use tempfile::TempDir;

use super::workspace::{COMMAND_TIMEOUT, loopback_peers, pause};
use crate::common::{run_combined, run_successfully, temp_dir};

/// The peers and the files of a hosted cluster.
struct Cluster {
    directory: TempDir,
    peers: Peers,
    starts: u32,
}

impl Cluster {
    fn new(nodes: u32, has_keys: bool) -> Cluster {
        let directory = temp_dir();
        let mut text = loopback_peers("hosted", nodes);
        if has_keys {
            run_successfully(directory.path(), &["udp", "keygen", "k", "-n", &nodes.to_string()]);
            for id in 0..nodes {
                let key = SecretKey::read(&directory.path().join(format!("k/node-{id}.key")));
                let key = key.expect("the key should exist").public_key();
                text = text.replace(&format!("id: {id},"), &format!(r#"id: {id}, key: "{key}","#));
            }
        }
        let peers = Peers::parse(&text, Path::new("peers.ron")).expect("the list should be valid");
        Cluster { directory, peers, starts: 0 }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn start<P: NetworkStack>(
        &mut self,
        id: u32,
        program: fn(&NodeContext) -> P,
    ) -> NodeHandle<P::Offers> {
        let state = self.path(&format!("n{id}.redb"));
        let mode = if state.exists() { OpenMode::Existing } else { OpenMode::Fresh };
        self.starts += 1;
        let recording = self.path(&format!("{}.recording", self.starts));
        let mut host = Host::new(NodeId(id), &self.peers).state(state, mode).recording(recording);
        if let Ok(key) = SecretKey::read(&self.path(&format!("k/node-{id}.key"))) {
            host = host.key(key);
        }
        host.start(program).expect("the node should start")
    }

    fn collect(&self, fields: &str) -> (String, Option<i32>) {
        let scenario = format!(r#"(name: "s", nodes: {}, {fields})"#, self.peers.nodes());
        fs::write(self.path("s.ron"), scenario).expect("writing should succeed");
        run_combined(self.directory.path(), &["udp", "collect", "--scenario", "s.ron", "."])
    }
}

fn next<O: Port>(node: &mut NodeHandle<O>) -> O::Indication {
    let indication = node.recv_timeout(COMMAND_TIMEOUT).expect("the node should run");
    indication.expect("an indication should arrive")
}

/// Exchanges messages of random sizes, and checks the recordings against the link `protocol`.
fn check_link<G: Guarantee, P: NetworkStack<Offers = Link<Text, G>>>(
    protocol: &str,
    program: fn(&NodeContext) -> P,
) {
    let rng = &mut ChaCha8Rng::seed_from_u64(protocol.len() as u64);
    let mut cluster = Cluster::new(2, protocol == "AuthenticatedLink");
    let mut nodes = [0, 1].map(|id| cluster.start(id, program));
    for number in 0..20 {
        let (from, size) = (rng.random_range(0..2), 10_usize.pow(rng.random_range(0..5)));
        let msg = Text::from(format!("{number}{}", "x".repeat(size)).as_str());
        let to = Group::One(NodeId(u32::from(from == 0)));
        nodes[from].request(&Transmit { to, msg }).expect("the node should run");
        next(&mut nodes[1 - from]);
    }
    for node in nodes {
        node.stop().expect("the node should stop");
    }
    let expect = r#"expect: ["always no_creation", "eventually reliable_delivery within 60s"]"#;
    let (report, code) = cluster.collect(&format!("protocol: {protocol}, {expect}"));
    assert_eq!(code, Some(0), "{protocol}: {report}");
    for command in [&["udp", "replay", "latest"][..], &["view", "latest", "-o", "v.html"]] {
        run_successfully(cluster.directory.path(), command);
    }
    let outputs = report.lines().find(|it| it.trim_start().starts_with("outputs"));
    assert!(outputs.is_some_and(|it| it.ends_with(" 20")), "{protocol}: {report}");
}

/// Some nodes do nothing, and one only talks to itself, so no message bounds their clocks.
#[test]
fn a_deadline_depends_only_on_the_clocks_of_its_own_nodes() {
    let program = |_: &NodeContext| {
        IdentityLink::new().over(ReliableLink::<Text>::new(RetransmissionConfig::default()))
    };
    let rng = &mut ChaCha8Rng::seed_from_u64(1);
    for has_loner in [false, true] {
        let count = rng.random_range(4..7);
        let mut cluster = Cluster::new(count, false);
        let mut nodes = Vec::from_iter((0..count).map(|id| cluster.start(id, program)));
        let pairs = [(0, 1), (2, 2)].into_iter().take(1 + usize::from(has_loner));
        for (from, to) in pairs {
            nodes[from]
                .request(&Transmit { to: Group::One(NodeId(to)), msg: Text::from("m") })
                .unwrap();
            next(&mut nodes[to as usize]);
        }
        nodes.into_iter().for_each(|node| _ = node.stop().unwrap());
        let (report, code) = cluster.collect(
            r#"protocol: ReliableLink, expect: ["eventually reliable_delivery within 60s"]"#,
        );
        assert_eq!(code, Some(0), "{report}");
    }
}

/// A protocol that only has a disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Stores<T>(std::marker::PhantomData<T>);

impl<T: Payload + Default> Protocol for Stores<T> {
    type Offers = Link<Text, FairLoss>;
    type Needs = Link<Text, FairLoss>;
    type Timer = Never;
    type Disk = Persisted<T>;

    fn on(&mut self, _: Event<Self>, fx: &mut impl Effects<Self>) {
        fx.persist(T::default());
    }
}

#[test]
fn a_state_file_refuses_a_protocol_that_would_misread_it() {
    #[payload]
    #[derive(Default)]
    struct Vote {
        term: u32,
        candidate: u32,
    }
    #[payload]
    #[derive(Default)]
    struct Candidate(u32);
    #[payload]
    #[derive(Default)]
    struct Renamed {
        round: u64,
        candidate: Candidate,
    }
    #[payload]
    #[derive(Default)]
    struct Reordered {
        candidate: u32,
        term: u32,
    }
    let cluster = Cluster::new(3, false);
    let host = |name: &str| {
        let state = cluster.path(name);
        let mode = if state.exists() { OpenMode::Existing } else { OpenMode::Fresh };
        Host::new(NodeId(0), &cluster.peers).protocol_name(name).state(state, mode)
    };
    host("vote").start(|_| Stores::<Vote>::default()).unwrap().stop().unwrap();
    host("vote").start(|_| Stores::<Renamed>::default()).unwrap().stop().unwrap();
    let before = fs::read(cluster.path("vote")).unwrap();
    let error = host("vote").start(|_| Stores::<Reordered>::default()).unwrap_err().to_string();
    assert!(error.contains("`write.candidate` has moved from position 1 to 0"), "{error}");
    assert!(before == fs::read(cluster.path("vote")).unwrap());

    let raft = |context: &NodeContext| {
        stormglass::settings::parse::<RaftSettings>(3, "").unwrap().layers(context.me)
    };
    host("raft").start(raft).unwrap().stop().unwrap();
    let larger = Cluster::new(5, false);
    let moved = Host::new(NodeId(0), &larger.peers).protocol_name("raft");
    let error = moved.state(cluster.path("raft"), OpenMode::Existing).start(raft).unwrap_err();
    assert!(error.to_string().contains("misread with `members: 5`"), "{error}");

    let error = stormglass::udp::host(NodeId(0), &cluster.peers, raft).unwrap_err();
    assert!(error.to_string().contains("`Host::volatile`"), "{error}");
    Host::new(NodeId(0), &cluster.peers).volatile().start(raft).unwrap().stop().unwrap();
}

#[test]
fn every_reliable_link_is_collected() {
    fn config() -> RetransmissionConfig {
        RetransmissionConfig::default()
    }
    check_link("ReliableLink", |_| IdentityLink::new().over(ReliableLink::<Text>::new(config())));
    check_link("LoggedLink", |_| IdentityLink::new().over(LoggedLink::<Text>::new(config())));
    check_link("FifoLink", |_| {
        let link =
            FifoLink::<Text, Reliable>::new(WINDOW_SIZE).over(ReliableLink::<_>::new(config()));
        IdentityLink::new().over(link)
    });
    check_link("AuthenticatedLink", |context| {
        let keys = context.keys.clone().unwrap();
        let link = ReliableLink::<Text, stormglass::links::AuthenticFairLoss>::new(config());
        IdentityLink::new().over(link.over(Authenticator::new(keys)))
    });
}

#[test]
fn a_restart_after_a_compaction_is_collected_unless_a_recording_is_missing() {
    let program = |_: &NodeContext| {
        IdentityLink::new().over(LoggedLink::<Text>::new(RetransmissionConfig::default()))
    };
    let mut cluster = Cluster::new(2, false);
    let [sender, mut receiver] = [0, 1].map(|id| cluster.start(id, program));
    let send = |number: u32| {
        let msg = Text::from(number.to_string().as_str());
        sender.request(&Transmit { to: Group::One(NodeId(1)), msg }).unwrap();
    };
    (0..5_000).for_each(send);
    (0..5_000).for_each(|_| _ = next(&mut receiver));
    receiver.stop().unwrap();
    let mut receiver = cluster.start(1, program);
    send(5_000);
    while next(&mut receiver).msg.as_str() != "5000" {}
    sender.stop().unwrap();
    receiver.stop().unwrap();
    let fields = r#"protocol: LoggedLink, expect: ["eventually reliable_delivery within 60s"]"#;
    let (report, code) = cluster.collect(fields);
    assert!(code == Some(0) && report.contains("n1 restarted"), "{report}");
    fs::remove_file(cluster.path("2.recording")).unwrap();
    let (report, code) = cluster.collect(fields);
    assert!(code == Some(2) && report.contains("earlier recording of n1"), "{report}");
}

#[test]
fn raft_is_collected_with_an_empty_slot_and_refused_with_other_settings() {
    let mut cluster = Cluster::new(2, false);
    cluster.peers = cluster.peers.with_empty_slot(None).unwrap();
    let program = |context: &NodeContext| {
        stormglass::settings::parse::<RaftSettings>(3, "").unwrap().layers(context.me)
    };
    let first = cluster.start(0, program);
    pause(Duration::from_millis(200));
    let mut nodes = [first, cluster.start(1, program)];
    nodes[0].request(&LogRequest::Append(Text::from("x"))).unwrap();
    for node in &mut nodes {
        assert!(node.indications().any(|it| it.to_string().contains(r#""x""#)));
    }
    drop(nodes);
    let expect = r#"expect: ["always log_agreement", "always election_safety"]"#;
    let (report, code) = cluster.collect(&format!("protocol: Raft, {expect}"));
    assert_eq!(code, Some(0), "{report}");
    let (report, code) = cluster.collect("protocol: Raft(pre_vote: false, heartbeat_every: 7ms)");
    assert!(code == Some(2) && report.contains("another version of the protocol"), "{report}");
    let (report, code) = run_combined(cluster.directory.path(), &["udp", "collect", "."]);
    assert!(code == Some(2) && report.contains("--scenario FILE"), "{report}");
}
