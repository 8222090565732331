//! Law 11: with one tolerated fault of any kind and target, or with a stated `timing`, a correct
//! protocol still passes `check`.

use super::inputs::with_fault_or_timing;
use super::project::{FILE, Project};
use super::{Outcome, Tier, check_inputs};

fn holds(tier: Tier) {
    let seeds = if tier == Tier::Regular { "--seeds=40" } else { "--seeds=300" };
    check_inputs(&with_fault_or_timing(tier), |_, project| {
        project.pass(&["check", FILE, seeds])?;
        Ok(Outcome::Held)
    });
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);

#[test]
fn a_saved_failure_is_skipped_only_beyond_the_stated_model() -> Result<(), String> {
    const CRASHES: &str = "--set=fault_model=CrashStop(faulty: 1)";
    const NO_CRASH: &str = "--set=fault_model=CrashStop(faulty: 0)";
    const RESTARTS: &str = "--set=fault_model=CrashRecovery(faulty: 0)";
    const OWN_CRASH: &str = "--set=faults=[Crash(2, at: 1s)]";
    let cases: [(&str, &[&str], &str); 9] = [
        (CRASHES, &[], "fails"),
        (CRASHES, &[CRASHES, "--chaos=delays"], "fails"),
        (CRASHES, &[NO_CRASH], "skipped"),
        (CRASHES, &[NO_CRASH, "--faulty=1"], "fails"),
        (CRASHES, &[NO_CRASH, OWN_CRASH], "fails"),
        (RESTARTS, &[], "fails"),
        (RESTARTS, &[RESTARTS, "--chaos=none"], "fails"),
        (RESTARTS, &[NO_CRASH], "skipped"),
        (RESTARTS, &[NO_CRASH, "--chaos=restarts"], "fails"),
    ];
    for (model, options, status) in cases {
        let mut project = Project::new();
        project.write(
            FILE,
            r#"(name: "mine", nodes: 3, protocol: BestEffortMulticast,
            workload: [(at: 1ms, node: 0, do: Multicast("a"))],
            expect: ["eventually agreement within 1s"])"#,
        );
        project.json(&["check", FILE, model])?;
        let document = project.json(&[&["check", FILE, "--seeds=100"], options].concat())?;
        let search = &document["scenarios"][0];
        assert_eq!(search["known_failures"][0]["status"], status, "{project}");
        assert_eq!(search["verdict"] == "pass", status == "skipped", "{project}");
    }
    Ok(())
}

#[cfg(unix)]
#[test]
fn a_python_class_gets_the_faults_of_its_model() -> Result<(), String> {
    const CODE: &str = "
from stormglass import Multicast

class Plain(Multicast):
    def multicast(self, payload):
        self.deliver(self.id, payload)

class Signed(Plain):
    links = 'Authenticated'

class Durable(Plain):
    def start(self):
        self.disk['started'] = True
";
    if !super::prerequisites::has_python() {
        return Ok(());
    }
    let mut project = Project::new();
    project.write("node.py", CODE);
    for (class, model, family, is_injected, tolerated) in [
        ("Plain", "", "restarts", false, 3),
        ("Durable", "", "restarts", true, 3),
        ("Durable", "fault_model: CrashStop", "restarts", false, 3),
        ("Plain", "", "byzantine", false, 3),
        ("Plain", "fault_model: Byzantine", "byzantine", true, 2),
        ("Signed", "", "byzantine", true, 2),
        ("Signed", "fault_model: Byzantine", "byzantine", true, 2),
        ("Signed", "fault_model: Byzantine(faulty: 3)", "byzantine", true, 3),
    ] {
        let text = format!(
            r#"(name: "mine", nodes: 7, protocol: Python("node.py:{class}"),
            workload: [(at: 1ms, node: 0, do: Multicast("a"))], expect: ["always no_creation"],
            {model})"#
        );
        project.write(FILE, &text);
        let document = project.json(&["check", FILE, "--seeds=2"])?;
        let families = &document["scenarios"][0]["coverage"]["fault_families"];
        assert_eq!(families.get(family).is_some(), is_injected, "{project}");
        let report = project.report(&["--set=faults=[Crash([1, 2, 3, 4], at: 0s)]"])?;
        let mut notes = report["notes"].as_array().into_iter().flatten();
        let note = notes.find(|it| it["kind"] == "too_many_faulty").ok_or("no warning")?;
        assert_eq!(note["tolerated"], tolerated, "{project}");
    }
    Ok(())
}
