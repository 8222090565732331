//! Faults that no scenario states: the recordings must show them, and the ordinary rule applies.

use std::fs;
use std::net::{SocketAddr, UdpSocket};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use engine::sim::Output;
use rustix::process::Signal;
use serde_json::Value;
use udp::peers::Peers;
use udp::recording::{Entry, RecordingReader, RecordingWriter};

use super::workspace::{
    COMMAND_TIMEOUT, RunningCommand, TestWorkspace, loopback_peers, parallel_map, pause,
    read_recording, wait_until,
};
use crate::prerequisites::has_python;

/// Each fault lasts longer than the deadline of the scenario.
const FAULT_DURATION: Duration = Duration::from_secs(3);

const MULTICASTS: &str = r#"Scenario(
    name: "faults", nodes: 2, protocol: EagerMulticast, stop: (at: 1h),
    workload: [(every: 50ms, until: 1h, node: 0, do: Multicast("m"))],
    expect: [
        "eventually validity within 2s",
    ],
)"#;

fn workspace(scenario: &str, nodes: u32) -> TestWorkspace {
    let workspace = TestWorkspace::new();
    workspace.write("faults.ron", scenario);
    workspace.write("peers.ron", &loopback_peers("faults", nodes));
    workspace
}

fn start(workspace: &TestWorkspace, id: u32, options: &str) -> RunningCommand {
    let peers = if options.contains("--peers") { "" } else { "--peers peers.ron" };
    let command = format!("udp node faults.ron --real-network -o out --id {id} {peers} {options}");
    workspace.start(&Vec::from_iter(command.split_whitespace()))
}

/// Waits until the current process of a node has reported new indications twice.
fn wait_for_progress(workspace: &TestWorkspace, id: u32) {
    let indications = || {
        let text = fs::read_to_string(workspace.path(&format!("out/n{id}.metrics.jsonl"))).ok()?;
        text.lines().rev().find_map(|it| serde_json::from_str::<Value>(it).ok())?["indications"]
            .as_u64()
    };
    for _ in 0..2 {
        let before = indications();
        assert!(wait_until(COMMAND_TIMEOUT, || indications() > Some(0) && indications() != before));
    }
}

/// Stops the nodes in order, each after it has drained, and checks the run.
fn collect<const N: usize>(workspace: &TestWorkspace, nodes: [RunningCommand; N]) -> Value {
    for node in nodes {
        node.signal(Signal::TERM);
        let output = node.wait(COMMAND_TIMEOUT);
        assert_eq!(output.code, Some(143), "{output:?}");
    }
    workspace.run(&["udp", "collect", "out", "--json"]).first_run()
}

fn notes<'a>(run: &'a Value, kind: &str) -> Vec<&'a Value> {
    run["notes"].as_array().into_iter().flatten().filter(|it| it["kind"] == kind).collect()
}

/// Asserts that the run passes only because a fault extended its deadline.
#[track_caller]
fn assert_excused(run: &Value) {
    assert_eq!(run["verdict"], "pass", "{run}");
    assert!(
        run["properties"][0]["obligations"]["longest_extended_ns"].as_u64() > Some(2_000_000_000),
        "{run}"
    );
}

#[test]
fn a_suspension_extends_deadlines() {
    let workspace = workspace(MULTICASTS, 2);
    let nodes = [0, 1].map(|id| start(&workspace, id, "--fresh --drain 1h"));
    wait_for_progress(&workspace, 1);
    nodes[1].signal(Signal::STOP);
    pause(FAULT_DURATION);
    nodes[1].signal(Signal::CONT);
    wait_for_progress(&workspace, 1);
    let run = collect(&workspace, nodes);
    assert_excused(&run);
    let is_long = |note: &&Value| {
        note["process"] == "n1" && note["longest_ns"].as_u64() > Some(2_500_000_000)
    };
    assert!(notes(&run, "suspended").iter().any(is_long), "{run}");
    assert_eq!(run["properties"][0]["line"], 5, "{run}");
}

#[test]
fn a_late_start_extends_deadlines() {
    let workspace = workspace(MULTICASTS, 2);
    let early = start(&workspace, 0, "--fresh --drain 1h --start-time 0s");
    wait_for_progress(&workspace, 0);
    pause(FAULT_DURATION);
    let late = start(&workspace, 1, "--fresh");
    wait_for_progress(&workspace, 1);
    let run = collect(&workspace, [early, late]);
    assert_excused(&run);
    assert!(notes(&run, "late_start").iter().any(|it| it["process"] == "n1"), "{run}");
}

/// Runs the nodes with a relay on the channel from node 0 to node 1, which blocks it for a while.
fn run_with_outage(options: &str) -> Value {
    let workspace = workspace(MULTICASTS, 2);
    let receiver =
        Peers::read(&workspace.path("peers.ron")).expect("the list should be valid").addresses()[1];
    let relay = UdpSocket::bind(SocketAddr::new(receiver.ip(), 0)).expect("a port should be free");
    relay.set_read_timeout(Some(Duration::from_millis(20))).expect("the timeout should be valid");
    let peers = fs::read_to_string(workspace.path("peers.ron")).expect("the list should exist");
    let relayed = relay.local_addr().expect("the relay is bound").to_string();
    workspace.write("relayed.ron", &peers.replace(&receiver.to_string(), &relayed));
    let is_blocked = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let test = scope.spawn(|| {
            let sender =
                start(&workspace, 0, &format!("--fresh --drain 1h --peers relayed.ron {options}"));
            let receiver = start(&workspace, 1, &format!("--fresh {options}"));
            wait_for_progress(&workspace, 1);
            is_blocked.store(true, Ordering::Relaxed);
            pause(FAULT_DURATION);
            is_blocked.store(false, Ordering::Relaxed);
            wait_for_progress(&workspace, 1);
            wait_for_progress(&workspace, 1);
            collect(&workspace, [sender, receiver])
        });
        let mut buffer = [0; 2_048];
        while !test.is_finished() {
            if let Ok(length) = relay.recv(&mut buffer)
                && !is_blocked.load(Ordering::Relaxed)
            {
                let _ = relay.send_to(&buffer[..length], receiver);
            }
        }
        test.join().expect("the test should not panic")
    })
}

/// Only Linux counts the datagrams that a full socket drops, which is part of the evidence.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn an_outage_extends_deadlines_but_excuses_no_lost_message() {
    let runs =
        parallel_map(&["", "--set links=Reliable(attempts:2)"], |options| run_with_outage(options));
    for run in &runs {
        let is_cut = |note: &&Value| note["sender"] == "n0" && note["is_certain"] == true;
        assert!(notes(run, "outage").iter().any(is_cut), "{run}");
        assert!(run["udp"]["datagram_totals"]["lost"].as_u64() > Some(10), "{run}");
    }
    assert_excused(&runs[0]);
    assert_eq!(runs[1]["verdict"], "fail", "{}", runs[1]);
}

/// A repeated workload would write the same values again, and violate linearizability.
#[test]
fn a_restart_of_all_nodes_continues_the_run() {
    let scenario = r#"Scenario(
        name: "faults", nodes: 3, protocol: RetryRpc(timeout: 100ms, retries: 1000), stop: (at: 1h),
        workload: [(clients: 2, think: 50ms, until: 1h, node: [1, 2], do: Call(Add(1)))],
        expect: ["always at_most_once_effect", "always linearizability", "eventually every_call_answered within 1h"],
    )"#;
    let workspace = workspace(scenario, 3);
    let mut nodes = [1, 2, 0].map(|id| start(&workspace, id, "--fresh"));
    wait_for_progress(&workspace, 1);
    for node in &mut nodes {
        node.kill_and_wait();
    }
    let earlier = start(&workspace, 1, "--start-time 0s").wait(COMMAND_TIMEOUT);
    assert!(
        earlier.code == Some(2) && earlier.stderr.contains("was still running at"),
        "{earlier:?}"
    );
    let nodes = [1, 2, 0].map(|id| start(&workspace, id, if id == 0 { "" } else { "--drain 1h" }));
    wait_for_progress(&workspace, 1);
    let run = collect(&workspace, nodes);
    assert_eq!(run["verdict"], "pass", "{run}");
    assert_eq!(run["metrics"]["recoveries"], 3, "{run}");
    let trace = workspace.run(&["trace", "latest"]).stdout;
    assert_eq!(trace.matches("RECOVER    a new process").count(), 3, "{trace}");

    let later = workspace.run(&[
        "udp",
        "collect",
        "out/n0-1.recording",
        "out/n1-1.recording",
        "out/n2-1.recording",
    ]);
    assert!(later.code == Some(2) && later.stderr.contains("which is missing"), "{later:?}");

    let arguments = "udp collect out/n0-0.recording out/n0-1.recording out/n1-0.recording \
        out/n2-0.recording out/n2-1.recording";
    let earlier = workspace.run(&Vec::from_iter(arguments.split_whitespace()));
    assert!(earlier.code == Some(2) && earlier.stderr.contains("of n1 is missing"), "{earlier:?}");

    // A restart that is killed before it boots leaves only a header, and changes nothing.
    let (mut header, _) = RecordingReader::open(&workspace.path("out/n1-1.recording")).unwrap();
    header.instance.number_offset -= 1;
    RecordingWriter::create(&workspace.path("out/n1-2.recording"), header)
        .unwrap()
        .flush()
        .unwrap();
    let unbooted = workspace.run(&["udp", "collect", "out", "--json"]).first_run();
    assert_eq!(notes(&unbooted, "late_start"), notes(&run, "late_start"));
    assert_eq!(unbooted["properties"], run["properties"]);
}

/// A node delivers its log again after a restart, which violates `log_order` unless it has crashed.
#[test]
fn a_stop_before_a_restart_is_a_crash() {
    let scenario = r#"Scenario(
        name: "faults", nodes: 1, protocol: Raft, stop: (at: 1h),
        workload: [(every: 50ms, until: 1h, node: 0, do: Append("c"))],
        expect: ["always log_order"],
    )"#;
    let workspace = workspace(scenario, 1);
    let first = start(&workspace, 0, "--fresh --drain 0s");
    wait_for_progress(&workspace, 0);
    collect(&workspace, [first]);
    let second = start(&workspace, 0, "--drain 0s");
    wait_for_progress(&workspace, 0);
    let run = collect(&workspace, [second]);
    assert_eq!(run["verdict"], "pass", "{run}");
    assert_eq!(run["metrics"]["recoveries"], 1, "{run}");
}

/// The handler of node 1 never returns. Its last entry precedes the deadline, but its kill does not.
#[test]
fn a_kill_after_the_deadline_excuses_nothing() {
    if !has_python() {
        return;
    }
    let scenario = r#"Scenario(
        name: "faults", nodes: 2, protocol: Python("stuck.py"), links: Reliable, stop: (at: 1h),
        workload: [(every: 50ms, until: 1h, node: 0, do: Multicast("m"))],
        expect: ["eventually validity within 200ms"],
    )"#;
    let program = "import os\nfrom stormglass import Multicast\n\n\nclass Stuck(Multicast):\n    \
        def multicast(self, payload):\n        self.send(self.nodes, 'data', payload=payload)\n\n    \
        def on_data(self, sender, payload):\n        while self.id == 1 and not os.path.exists('done'):\n            pass\n        \
        self.deliver(sender, payload)\n";
    let workspace = workspace(scenario, 2);
    workspace.write("stuck.py", program);
    let mut nodes = [0, 1].map(|id| start(&workspace, id, "--fresh"));
    wait_for_progress(&workspace, 0);
    for node in &mut nodes {
        node.signal(Signal::KILL);
        assert!(wait_until(COMMAND_TIMEOUT, || node.has_exited()));
    }
    // The interpreter outlives its node until the handler returns.
    workspace.write("done", "");
    let run = workspace.run(&["udp", "collect", "out", "--json", "--allow-programs"]).first_run();
    assert_eq!(run["verdict"], "fail", "{run}");
}

/// A terminal that closes can send SIGHUP twice.
#[test]
fn a_hangup_is_a_stop() {
    for workspace in [TestWorkspace::new(), TestWorkspace::portable()] {
        workspace.write("faults.ron", &MULTICASTS.replace("nodes: 2", "nodes: 1"));
        workspace.write("peers.ron", &loopback_peers("faults", 1));
        let node = start(&workspace, 0, "--fresh");
        wait_for_progress(&workspace, 0);
        // The tests may run under `nohup`.
        let signal = if udp::platform::ignores_hangup() { Signal::TERM } else { Signal::HUP };
        node.signal(signal);
        assert_eq!(node.wait(COMMAND_TIMEOUT).code, Some(143));
        let run = workspace.run(&["udp", "collect", "out", "--json"]).first_run();
        assert!(run["notes"].to_string().contains("n0 was stopped"), "{run}");
    }
}

/// Cuts a recording before each of its batches with a write, as a kill during that commit would.
#[test]
fn the_outputs_of_an_interrupted_commit_count_only_if_it_completed() {
    let scenario = r#"Scenario(
        name: "faults", nodes: 1, protocol: Raft, stop: (at: 1h),
        workload: [(every: 200ms, until: 1h, node: 0, do: Append("c"))],
    )"#;
    let workspace = workspace(scenario, 1);
    for options in ["--fresh", ""] {
        let mut node = start(&workspace, 0, options);
        wait_for_progress(&workspace, 0);
        node.kill_and_wait();
    }
    let paths = ["out/n0-0.recording", "out/n0-1.recording"].map(|it| workspace.path(it));
    let [first, mut second] = paths.each_ref().map(|it| read_recording(it).unwrap());
    let rewrite = |index: usize, header, entries: &[Entry]| {
        fs::remove_file(&paths[index]).unwrap();
        let mut writer = RecordingWriter::create(&paths[index], header).unwrap();
        entries.iter().for_each(|it| writer.write(it).unwrap());
        writer.flush().unwrap();
    };
    let count = |entries: &[Entry], is_counted: fn(&Output) -> bool| {
        let batches = entries.iter().filter_map(|entry| match entry {
            Entry::Outputs(_, outputs) => Some(outputs),
            _ => None,
        });
        batches.flatten().filter(|it| is_counted(it)).count() as u64
    };
    let writes = |entries: &[Entry]| count(entries, |it| matches!(it, Output::Wrote(..)));
    let indications = |entries: &[Entry]| count(entries, |it| matches!(it, Output::Indicated(..)));
    let is_commit = |it: &usize| {
        writes(&first.entries[*it..=*it]) > 0 && indications(&first.entries[*it..=*it]) > 0
    };
    let cuts = Vec::from_iter((0..first.entries.len()).filter(is_commit).take(4));
    assert!(!cuts.is_empty());
    for (cut, durable) in cuts.into_iter().flat_map(|it| [(it, it), (it, it + 1)]) {
        rewrite(0, first.header.clone(), &first.entries[..cut]);
        second.header.earlier_writes = writes(&first.entries[..durable]);
        rewrite(1, second.header.clone(), &second.entries);
        let run = workspace.run(&["udp", "collect", "out", "--json"]).first_run();
        let expected = indications(&first.entries[..durable]) + indications(&second.entries);
        assert_eq!(run["metrics"]["indications"], expected, "{cut}, {durable}: {run}");
    }
}

#[test]
fn duplicates_that_cannot_be_acknowledged_never_violate_quiescent() {
    let scenario = r#"Scenario(
        name: "faults", nodes: 3, protocol: EagerMulticast, stop: (at: "3s"),
        workload: [(at: "1ms", node: 0, do: Multicast("hello"))],
        faults: [OneWay(from: 1, to: 0, at: "0s")],
        expect: ["eventually quiescent within 2s"],
    )"#;
    let workspace = workspace(scenario, 3);
    let result = |options: &[&str]| {
        let output = workspace.run(&[&["udp", "run", "faults.ron"], options].concat());
        output.code
    };
    assert_eq!(result(&[]), Some(0));
    assert_eq!(result(&["--processes"]), Some(3));
    let endless =
        r#"faults=[OneWay(1, 0, at: "0s"), Pause(1, at: "2500ms", for: "1ms", every: "1s")]"#;
    assert_eq!(result(&["--set", endless]), Some(3));
}
