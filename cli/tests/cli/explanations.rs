//! The report of a long run shows the step that caused its failure, wherever that step is.

#![cfg(unix)]

use std::fs;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::common::{run_combined, temp_dir};
use crate::prerequisites::has_python;

/// A node whose message number `poisoned` corrupts its memory or its disk, or blocks it.
const NODE: &str = r#"
from stormglass import Node, Safety, operation

class Store(Node):
    poisoned = 0
    place = ""

    def start(self):
        self.sent, self.received, self.is_blocked = 0, 0, False
        self.mode = self.disk.get("mode", "good")

    @operation
    def put(self):
        self.sent += 1
        self.send(1, "item", number=self.sent)

    def on_item(self, sender, number):
        self.received += 1
        if number == self.poisoned and self.place == "memory":
            self.mode = "bad"
        if number == self.poisoned and self.place == "disk":
            self.disk["mode"] = "bad"
        if number == self.poisoned and self.place == "stuck":
            self.is_blocked = True

    @operation
    async def get(self):
        await self.until(lambda: not self.is_blocked)
        return self.mode

class IsGood(Safety):
    def on_response(self, request, value):
        assert value != "bad", "wrong response"
"#;

/// Returns the report of a run with 100 messages and then one read at node 1.
fn report(place: &str, poisoned: u32, fields: &str) -> String {
    let dir = temp_dir();
    let scenario = format!(
        r#"(name: "s", nodes: 2, protocol: Python(node: "node.py", place: "{place}", poisoned: {poisoned}),
        workload: [(every: 10ms, count: 100, node: 0, do: Put), (at: 2s, node: 1, do: Get)],
        expect: ["always is_good", "eventually termination within 1s"], {fields})"#
    );
    fs::write(dir.path().join("s.ron"), scenario).expect("the directory should be writable");
    fs::write(dir.path().join("node.py"), NODE).expect("the directory should be writable");
    run_combined(dir.path(), &["run", "s.ron"]).0
}

#[test]
fn a_report_shows_the_step_that_corrupted_the_state() {
    if !has_python() {
        return;
    }
    let rng = &mut ChaCha8Rng::seed_from_u64(1);
    let restart = "fault_model: CrashRecovery, faults: [Crash(node: 1, at: 1500ms, for: 10ms)]";
    for (place, fields, change) in [
        ("memory", "", r#"mode "good" → "bad""#),
        ("disk", restart, r#"writes "mode": "bad""#),
        ("stuck", "", "is_blocked False → True"),
    ] {
        for poisoned in [rng.random_range(2..50), rng.random_range(50..99)] {
            let report = report(place, poisoned, fields);
            let receipt = format!("gets item(number={poisoned})");
            assert!(report.contains(&receipt) && report.contains(change), "{report}");
            assert!(report.lines().count() <= 40, "{report}");
        }
    }
}

#[test]
fn a_report_shows_a_step_that_wrongly_changed_nothing() {
    if !has_python() {
        return;
    }
    let node = r#"
from stormglass import Node, Safety, operation

class Store(Node):
    skipped = 0

    def start(self):
        self.sent, self.total = 0, 0

    @operation
    def put(self):
        self.sent += 1
        self.send(1, "item", number=self.sent)

    def on_item(self, sender, number):
        if number != self.skipped:
            self.total += 1
        self.send(sender, "stored")

    def on_stored(self, sender):
        pass

    @operation
    def get(self):
        return self.total

class HasAll(Safety):
    def on_response(self, request, value):
        assert value in (None, 100), "an item is lost"
"#;
    let rng = &mut ChaCha8Rng::seed_from_u64(2);
    let dir = temp_dir();
    fs::write(dir.path().join("node.py"), node).unwrap();
    for skipped in [rng.random_range(1..50), rng.random_range(50..99)] {
        let scenario = format!(
            r#"(name: "s", nodes: 2, protocol: Python(node: "node.py", skipped: {skipped}), expect: ["always has_all"],
            workload: [(every: 10ms, count: 100, node: 0, do: Put), (at: 2s, node: 1, do: Get)])"#
        );
        fs::write(dir.path().join("s.ron"), scenario).unwrap();
        let (report, _) = run_combined(dir.path(), &["run", "s.ron"]);
        assert!(report.contains(&format!("gets item(number={skipped})")), "{report}");
        assert!(report.lines().count() <= 40, "{report}");
    }
}

#[test]
fn a_stuck_state_names_its_time() {
    if has_python() {
        let report = report("stuck", 5, "");
        assert!(report.contains("stuck state at the end (2000.0)"), "{report}");
    }
}

#[test]
fn only_a_crash_that_the_search_added_suggests_another_fault_model() {
    if !has_python() {
        return;
    }
    let waits = NODE.replace(
        "        self.send(1, \"item\", number=self.sent)",
        "        await self.call(1, \"item\", number=1, retry=0.1)",
    );
    let own_crash = "faults: [Crash(node: 1, at: 1ms)]";
    for (command, model, faults, has_note) in [
        ("check", "", "", true),
        ("check", "fault_model: CrashStop,", "", false),
        ("check", "fault_model: CrashStop(faulty: 1),", "", false),
        ("check", "", own_crash, false),
        ("run", "", own_crash, false),
    ] {
        let dir = temp_dir();
        fs::write(dir.path().join("node.py"), waits.replace("def put", "async def put")).unwrap();
        let scenario = format!(
            r#"(name: "s", nodes: 3, protocol: Python("node.py"), {model}
            workload: [(at: 1s, node: 0, do: Put)], stop: (at: 3s),
            expect: ["eventually termination within 1s"], {faults})"#
        );
        fs::write(dir.path().join("s.ron"), scenario).unwrap();
        let (report, code) = run_combined(dir.path(), &[command, "s.ron"]);
        let names_limit = report.contains("(faulty: 0)`");
        assert_eq!((code, names_limit), (Some(1), has_note), "{report}");
    }
}

#[test]
fn a_printed_command_has_the_consent_that_its_run_had_unless_that_is_a_bundle() {
    if !has_python() {
        return;
    }
    let dir = temp_dir();
    fs::write(dir.path().join("node.py"), NODE).unwrap();
    let scenario = r#"(name: "s", nodes: 2, protocol: Python(node: "node.py", place: "memory", poisoned: 1),
        workload: [(at: 0s, node: 0, do: Put), (at: 1s, node: 1, do: Get)], expect: ["always is_good"])"#;
    fs::write(dir.path().join("s.ron"), scenario).unwrap();
    let run = |line: &str| run_combined(dir.path(), &Vec::from_iter(line.split(' '))).0;
    let printed = |report: &str, label: &str| {
        let line = report.lines().find(|it| it.starts_with(label)).expect(report);
        line.split_once("stormglass ").expect(report).1.to_owned()
    };
    let view = printed(&run("run s.ron"), "view");
    assert!(!run(&view).contains("as recorded"), "{view}");
    assert!(run("run runs/latest/scenario.resolved.ron --allow-programs").contains("FAIL"));
    let reproduce = printed(&run("explain latest"), "reproduce");
    assert!(run(&reproduce).contains("FAIL"), "{reproduce}");
    run("export latest --to bundle -o s.zip --allow-programs");
    for line in ["run s.zip", "run s.zip --seed 5", "explain s.zip"] {
        let report = run(&format!("{line} --allow-programs"));
        assert!(report.contains("FAIL") && !report.contains("--allow-programs"), "{report}");
    }
}
