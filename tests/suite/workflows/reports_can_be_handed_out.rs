//! The author of a protocol can read its report without knowing how the search works.

use super::prerequisites::has_python;
use super::project::{FILE, Project};

/// Delivers in the order of arrival, and relays only if `relays` is set.
const CODE: &str = "
from stormglass import Multicast

class Node(Multicast):
    links = 'Reliable'
    relays = True
    holds = 0

    def start(self):
        self.seen = set()

    def multicast(self, payload):
        self.on_data(self.id, self.id, 'x' * self.holds, payload)

    def on_data(self, sender, origin, padding, payload):
        if payload not in self.seen:
            self.seen.add(payload)
            if self.relays or sender == self.id:
                self.send(self.peers, 'data', origin=origin, padding=padding, payload=payload)
            self.deliver(origin, payload)
";

fn lab(assertion: &str) -> Project {
    let project = Project::new();
    project.write("node.py", CODE);
    project.write(
        FILE,
        &format!(
            r#"(name: "lab", nodes: 3, protocol: Python("node.py"), fault_model: CrashStop,
            workload: [(every: 10ms, count: 3, node: All, do: Multicast("m"))],
            expect: ["{assertion}"])"#
        ),
    );
    project
}

#[test]
fn the_payloads_of_a_minimized_run_are_in_order() {
    if !has_python() {
        return;
    }
    for seed in 0..8 {
        let mut project = lab("always fifo_order");
        let (_, report) = project.execute(&["check", FILE, &format!("--seed={seed}")]);
        let requests = report.lines().filter(|line| line.contains("  request Multicast"));
        let numbers = requests.map(|line| {
            let payload = line.split('"').nth(1).unwrap();
            String::from_iter(payload.chars().filter(char::is_ascii_digit)).parse().unwrap_or(1)
        });
        let numbers: Vec<u32> = numbers.collect();
        assert!(numbers.len() > 1 && numbers.is_sorted(), "{report}");
    }
}

#[test]
fn each_value_gets_a_report_that_keeps_the_stated_model_and_deadline() {
    if !has_python() {
        return;
    }
    let mut longer_deadlines = 0;
    for seed in 0..6 {
        let mut project = lab("eventually agreement within 5s");
        let code = "if self.relays or sender == self.id:";
        // Only a run with a longer workload or a walk has a longer deadline, and ten payloads need one.
        let late = "if sender == self.id or len(self.seen) < 10:";
        project.write("node.py", &CODE.replace(code, if seed % 2 == 0 { code } else { late }));
        let seed = format!("--seed={seed}");
        let arguments = ["check", FILE, "-s", "protocol.relays=false", &seed];
        project.execute(&arguments);
        let report = project.read("lab-false.failures/report.txt");
        assert!(report.contains("✘ eventually agreement within 5s"), "{report}");
        assert!(!report.contains("faulty: 0"), "{report}");
        let is_longer = project.read("lab-false.failures/agreement.ron").contains("within 20s");
        assert_eq!(report.contains("within 5s, checked with 20s"), is_longer, "{report}");
        longer_deadlines += usize::from(is_longer);
        project.execute(&arguments);
        assert_eq!(project.read("lab-false.failures/report.txt"), report);
        project.write("node.py", &CODE.replace(code, "if True:"));
        project.execute(&[&arguments[..], &["--seeds=5"]].concat());
        assert!(!project.read("lab-false.failures/report.txt").contains('✘'));
    }
    assert!(longer_deadlines > 0);
}

#[test]
fn a_search_of_the_trace_finds_the_end_of_a_long_value() -> Result<(), String> {
    if !has_python() {
        return Ok(());
    }
    for length in [0, 50, 900, 5_000, 50_000] {
        let mut project = lab("always no_duplication");
        // A reliable link would split the message.
        project.write("node.py", &CODE.replace("Reliable", "FairLoss"));
        project.pass(&["run", FILE, &format!("--set=protocol.holds={length}")])?;
        let found = project.pass(&["trace", "--kinds=recv", r#"--grep=payload="m 9""#])?;
        assert!(found.matches(r#"payload="m 9""#).count() >= 2, "{length}: {found}");
        assert!(project.pass(&["trace"])?.lines().all(|line| line.len() < 200));
    }
    Ok(())
}

#[test]
fn a_crash_that_a_real_run_applies_is_not_called_unapplied() {
    let scenario = crate::search::scenario(
        r#"(name: "s", nodes: 3, protocol: Raft, faults: [Crash(node: Marked("leader_elected"), at: 2s, for: 1s)])"#,
    );
    let notes = run::real_time_limitations(&scenario, true);
    assert!(
        matches!(notes[..], [run::report::Note::AppliedDifferentlyOverUdp { .. }]),
        "{notes:?}"
    );
}
