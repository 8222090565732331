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
fn a_report_names_the_limit_on_permanent_crashes_unless_the_scenario_has_one() {
    if !has_python() {
        return;
    }
    let waits = NODE.replace(
        "        self.send(1, \"item\", number=self.sent)",
        "        await self.call(1, \"item\", number=1, retry=0.1)",
    );
    let dir = temp_dir();
    fs::write(dir.path().join("node.py"), waits.replace("def put", "async def put")).unwrap();
    for (model, has_note) in [("CrashRecovery", true), ("CrashRecovery(faulty: 1)", false)] {
        let scenario = format!(
            r#"(name: "s", nodes: 3, protocol: Python("node.py"), fault_model: {model},
            workload: [(at: 1s, node: 0, do: Put)], faults: [Crash(node: 1, at: 1ms)],
            expect: ["eventually termination within 1s"], stop: (at: 3s))"#
        );
        fs::write(dir.path().join("s.ron"), scenario).unwrap();
        let (report, code) = run_combined(dir.path(), &["run", "s.ron"]);
        let names_limit = report.contains("`fault_model: CrashRecovery(faulty: 0)`");
        assert_eq!((code, names_limit), (Some(1), has_note), "{report}");
    }
}
