//! Law 6: a saved failure is a regression test. It fails with the bug, and passes with the fix.
//! After an edit of a message's fields or name, it never passes silently.
//!
//! A bug that the search does not find with the template's workload is exempt.

use serde_json::Value;

use super::inputs::{Input, bugs_of_new_versions, planted_bugs, short_timeouts};
use super::project::{FILE, Project};
use super::{Outcome, Tier, check_inputs};

/// Searches with the bug of an input, and replays the saved failures with and without it.
fn finds_and_fixes(
    input: &Input,
    project: &mut Project,
    options: &[&str],
) -> Result<Outcome, String> {
    let bug = input.bug.as_deref().expect("the input should have a bug");
    let search = project.json(&[&["check", FILE, bug], options].concat());
    // Some bugs are invalid without another setting.
    if !search.is_ok_and(|it| it["scenarios"][0]["failures"][0].is_object()) {
        return Ok(Outcome::Exempt);
    }
    expect(project, &[bug], "fail with the bug", has_failed)?;
    expect(project, &[], "pass with the fix", |it| it["status"] == "passes")?;
    Ok(Outcome::Held)
}

/// Runs each minimized scenario after a `fix` of its text. Unlike the original run, it has none of
/// the file's assumptions about timing.
fn minimized_scenarios_pass(
    project: &mut Project,
    fix: impl Fn(&str) -> String,
) -> Result<(), String> {
    let files = std::fs::read_dir(project.path("mine.failures")).map_err(|it| it.to_string())?;
    for path in Vec::from_iter(files.flatten().map(|it| it.path().display().to_string())) {
        if !path.ends_with(".original.ron") {
            let fixed = fix(&project.read(&path));
            project.write("mine.failures/fixed.txt", &fixed);
            let document = project.json(&["run", "--allow-programs", "mine.failures/fixed.txt"])?;
            let verdict = &document["runs"][0]["verdict"];
            // A fix can prevent the events that the assertion checks.
            if verdict != "pass" && verdict != "inconclusive" {
                return Err(format!("{path} should pass with the fix: {fixed}"));
            }
        }
    }
    Ok(())
}

/// Removes the setting that the option `--set=protocol.bug=NAME` has added to a scenario.
fn without_bug(text: &str, option: &str) -> String {
    let setting = option.replace("--set=protocol.bug=", "bug: ");
    text.replace(&format!("{setting},"), "").replace(&setting, "")
}

fn has_failed(known: &Value) -> bool {
    known["status"] == "fails" || known["status"] == "panics"
}

/// Replays the saved failures, each of which must meet a condition.
fn expect(
    project: &mut Project,
    options: &[&str],
    claim: &str,
    holds: fn(&Value) -> bool,
) -> Result<(), String> {
    // New failures must not join the saved ones.
    let output = tempfile::TempDir::new().expect("the directory should be created");
    let output = format!("--output={}", output.path().display());
    let document = project.json(&[&["check", FILE, "--seeds=1", &output], options].concat())?;
    match document["scenarios"][0]["known_failures"].as_array() {
        Some(known) if !known.is_empty() && known.iter().all(holds) => Ok(()),
        known => Err(format!("the saved failures should {claim}: {known:?}")),
    }
}

fn holds_for_planted_bugs(tier: Tier) {
    let inputs = planted_bugs(tier);
    assert!(!inputs.is_empty());
    let seeds = if tier == Tier::Regular { "--seeds=100" } else { "--seeds=2000" };
    check_inputs(&inputs, |input, project| {
        let outcome = finds_and_fixes(input, project, &[seeds])?;
        if let Outcome::Held = outcome {
            let bug = input.bug.as_deref().expect("the input should have a bug");
            minimized_scenarios_pass(project, |it| without_bug(it, bug))?;
        }
        Ok(outcome)
    });
}

in_both_tiers!(holds_for_planted_bugs, super::Tier::Regular, super::Tier::Slow);

fn holds_for_bugs_of_new_versions(tier: Tier) {
    let seeds = if tier == Tier::Regular { "--seeds=100" } else { "--seeds=1000" };
    check_inputs(&bugs_of_new_versions(tier), |input, project| {
        finds_and_fixes(input, project, &[seeds])
    });
}

in_both_tiers!(holds_for_bugs_of_new_versions, super::Tier::Regular, super::Tier::Slow);

fn holds_for_short_timeouts(count: usize) {
    check_inputs(&short_timeouts(count), |input, project| {
        finds_and_fixes(input, project, &["--chaos=none", "--seeds=20"])
    });
}

in_both_tiers!(holds_for_short_timeouts, 2, 40);

#[cfg(unix)]
fn holds_for_edited_messages((seeds, mutants): (u64, usize)) {
    /// Replacements in the code that add, rename and reorder fields.
    const FIELD_EDITS: [&[(&str, &str)]; 3] = [
        &[
            ("\"data\", ", "\"data\", epoch=1, "),
            ("sender, number, body", "sender, epoch, number, body"),
        ],
        &[("number", "position")],
        &[("number=self.sent, body=payload", "body=payload, number=self.sent")],
    ];
    if !super::prerequisites::has_python() {
        return;
    }
    for seed in 0..seeds {
        check_inputs(&super::inputs::python_mutants()[..mutants], |input, project| {
            let options = [&*format!("--seed={seed}")];
            if let Outcome::Exempt = finds_and_fixes(input, project, &options)? {
                return Err("the default search should find the bug".to_owned());
            }
            let bug = Vec::from_iter(input.bug.as_deref());
            let code = project.read("node.py");
            for edit in FIELD_EDITS {
                let edited =
                    edit.iter().fold(code.clone(), |code, (old, new)| code.replace(old, new));
                project.write("node.py", &edited);
                expect(project, &bug, "survive an edit of the fields", |it| {
                    it["status"] == "fails"
                })?;
            }
            project.write("node.py", &code.replace("data", "update"));
            let is_noticed = |it: &Value| it["status"] != "passes" || !it["deviation"].is_null();
            expect(project, &bug, "not pass silently", is_noticed)?;
            Ok(Outcome::Held)
        });
    }
}

#[cfg(unix)]
in_both_tiers!(holds_for_edited_messages, (1, 1), (5, 4));

#[cfg(unix)]
#[test]
fn shrinking_keeps_the_nodes_of_a_fixed_quorum() -> Result<(), String> {
    const CODE: &str = "
from stormglass import Node, operation

class Store(Node):
    quorum = 3
    retries = False

    @operation
    def write(self, request):
        self.request, self.acks = request, set()
        self.transmit()

    def transmit(self):
        if len(self.acks) < self.quorum:
            self.send(self.nodes, 'store')
            if self.retries:
                self.after(0.1, self.transmit)

    def on_store(self, sender):
        self.send(sender, 'ack')

    def on_ack(self, sender):
        if sender not in self.acks:
            self.acks.add(sender)
            if len(self.acks) == self.quorum:
                self.reply(self.request, 'ok')
";
    if !super::prerequisites::has_python() {
        return Ok(());
    }
    for (seed, nodes) in [3, 5, 5, 5, 7, 7].into_iter().enumerate() {
        let mut project = Project::new();
        project.write("node.py", CODE);
        let text = format!(
            r#"(name: "mine", nodes: {nodes}, protocol: Python("node.py", quorum: {}),
            workload: [(at: 1ms, node: 0, do: Write)], expect: ["eventually termination within 2s"])"#,
            nodes / 2 + 1
        );
        project.write(FILE, &text);
        project.json(&["check", FILE, &format!("--seed={seed}")])?;
        minimized_scenarios_pass(&mut project, |it| {
            it.replace("quorum:", "retries: true, quorum:")
        })?;
    }
    Ok(())
}

#[test]
fn a_failure_beyond_the_fault_tolerance_has_a_warning() -> Result<(), String> {
    let mut project = Project::new();
    project.write(
        FILE,
        r#"Scenario(name: "register", nodes: 3, protocol: QuorumRegister,
            workload: [(at: "1ms", node: 0, do: Write("a"))],
            expect: ["eventually termination within 1s"])"#,
    );
    project.json(&["check", FILE, "--chaos=crashes", "--faulty=2"])?;
    expect(&mut project, &[], "have a warning", |it| it["deviation"] == "too_many_faulty")
}
