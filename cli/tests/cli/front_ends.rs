//! All front ends of a search give the same verdict, reason and failures for generated scenarios.

#![expect(clippy::unwrap_used, reason = "a failure in a helper fails its test")]

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read, Write};
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process::Stdio;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use stormglass::multicast::EagerMulticastSettings;
use stormglass::testing::{Check, ScenarioSource, Verdict, simulate};
use tempfile::TempDir;

use crate::common::{copy_dir, run_in, stormglass, temp_dir, to_text};

/// The number of runs of the playground's search.
const PLAYGROUND_RUNS: u64 = 1_000;

const LINKS: [&str; 3] = [
    "links: Assumed(Reliable)",
    r#"links: Assumed(Reliable), network: (latency: Uniform(min: "1ms", max: "9ms"))"#,
    "links: Weaker(FairLoss), network: (loss: 0.1)",
];
const FAULTS: [&str; 4] =
    ["", "", "Crash(node: 0, when: AfterSends(1))", "Crash(node: Random(count: 1), at: \"500us\")"];
const ASSERTIONS: [&str; 6] = [
    "always no_duplication",
    "always no_creation",
    "eventually agreement within 1s",
    "eventually validity within 1s",
    "sometimes delivered_via_relay",
    "messages <= 2",
];
/// Every run violates the first of these, because its request is an event.
const REQUESTED: [&str; 3] = ["events <= 0 where n > 0", "messages <= 2", "messages <= 99"];

/// The conclusion of a front end.
#[derive(Debug, PartialEq)]
struct Outcome {
    verdict: String,
    reason: String,
    failures: Vec<String>,
}

impl Outcome {
    /// Reads the last summary of a report, and checks the width of its lines.
    #[track_caller]
    fn parse(report: &str) -> Outcome {
        let lines = Vec::from_iter(report.lines());
        let header = lines.iter().rposition(|it| *it == "s" || it.starts_with("s   "));
        let summary = &lines[header.unwrap_or_default()..];
        for line in summary.iter().filter(|it| !it.contains("stormglass ") && !it.contains(".ron"))
        {
            assert!(line.chars().count() <= 100, "{line}");
        }
        let start = summary.iter().rposition(|it| it.starts_with(char::is_uppercase));
        let conclusion = &summary[start.expect(report)..];
        let (verdict, first) = conclusion[0].split_once("   ").expect(report);
        let rest = conclusion[1..].iter().take_while(|it| it.starts_with("       "));
        let reason = Vec::from_iter([first].into_iter().chain(rest.map(|it| it.trim()))).join(" ");
        let rows = summary.iter().filter_map(|it| it.strip_prefix("✘ ")?.split("   ").next());
        // A search that has stopped at a failure names it only in its verdict.
        let failures = match reason.strip_prefix("run ") {
            Some(reason) if verdict == "FAIL" => {
                let parts = reason.split(" violates ").skip(1);
                parts
                    .map(|it| it.trim_end_matches(" and").split(", trig").next().unwrap())
                    .collect()
            }
            _ => Vec::from_iter(rows),
        };
        let failures = failures.into_iter().map(str::to_owned).collect();
        Outcome { verdict: verdict.to_lowercase(), reason, failures }
    }

    fn from_json(result: &Value) -> Outcome {
        let text = |it: &Value| it.as_str().unwrap_or_else(|| panic!("{result}")).to_owned();
        let failures = result["failures"].as_array().into_iter().flatten();
        Outcome {
            verdict: text(&result["verdict"]),
            reason: text(&result["reason"]),
            failures: failures.map(|it| text(&it["property"])).collect(),
        }
    }
}

/// A generated search.
#[derive(Debug)]
struct Case {
    scenario: String,
    has_assertions: bool,
    has_random_faults: bool,
    requested: Option<&'static str>,
    runs: u64,
    shards: u32,
}

impl Case {
    fn generate(seed: u64) -> Case {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let assertions = Vec::from_iter(ASSERTIONS.iter().filter(|_| rng.random_ratio(1, 3)));
        let scenario = format!(
            r#"(name: "s", params: {{"n": {}}}, nodes: "n", protocol: EagerMulticast(relay: {}), {},
                workload: [(at: "1ms", node: 0, do: Multicast("a"))], faults: [{}],
                expect: {assertions:?})"#,
            rng.random_range(2..=3),
            rng.random_bool(0.5),
            LINKS.choose(rng).unwrap(),
            FAULTS.choose(rng).unwrap(),
        );
        let has_random_faults = rng.random_bool(0.4);
        let requested = rng.random_ratio(1, 3).then(|| *REQUESTED.choose(rng).unwrap());
        let fits_playground = has_random_faults && requested.is_none();
        Case {
            scenario,
            has_assertions: !assertions.is_empty(),
            has_random_faults,
            requested,
            runs: if fits_playground { PLAYGROUND_RUNS } else { rng.random_range(1..=40) },
            shards: rng.random_range(2..=3),
        }
    }

    /// Returns a new directory, so that no front end finds the saved failures of another.
    fn project(&self) -> TempDir {
        let directory = temp_dir();
        fs::write(directory.path().join("s.ron"), &self.scenario).unwrap();
        directory
    }

    /// Runs a command on the scenario, and returns its output and its exit code.
    fn command(&self, directory: &TempDir, command: &str) -> (String, Option<i32>) {
        let seeds = format!("--seeds={}", self.runs);
        let mut arguments = Vec::from_iter(command.split(' '));
        arguments.extend(["s.ron", &seeds]);
        arguments.extend(self.requested.iter().flat_map(|it| ["--expect", it]));
        arguments.extend((!self.has_random_faults).then_some("--chaos=none"));
        let output = run_in(directory.path(), &arguments);
        (to_text(&output.stdout), output.status.code())
    }

    /// Returns the conclusion of a search with `--json`, whose report and exit code must agree.
    fn json_outcome((text, code): (String, Option<i32>)) -> Outcome {
        let results: Value = serde_json::from_str(&text).expect(&text);
        let result = &results["scenarios"][0];
        let outcome = Outcome::from_json(result);
        assert_eq!(Case::text_outcome((result["report"].as_str().unwrap().into(), code)), outcome);
        outcome
    }

    fn text_outcome((text, code): (String, Option<i32>)) -> Outcome {
        let outcome = Outcome::parse(&text);
        let expected = [("pass", 0), ("fail", 1), ("inconclusive", 3)];
        assert!(expected.contains(&(&outcome.verdict, code.unwrap())), "{code:?}\n{text}");
        outcome
    }

    fn merged(&self) -> Outcome {
        let shards = temp_dir();
        for index in 1..=self.shards {
            let directory = self.project();
            self.command(&directory, &format!("check --shard={index}/{}", self.shards));
            copy_dir(&search_dir(&directory), shards.path());
        }
        let output = run_in(shards.path(), &["merge", ".", "--json"]);
        Case::json_outcome((to_text(&output.stdout), output.status.code()))
    }

    fn test(&self) -> Outcome {
        let directory = self.project();
        let mut check = Check::new::<EagerMulticastSettings>(directory.path().join("s.ron"));
        check = self.requested.into_iter().fold(check.seeds(self.runs), Check::expect);
        if !self.has_random_faults {
            check = check.without_random_faults();
        }
        let report = check.run().unwrap();
        let outcome = Outcome::parse(&report.text);
        assert_eq!(report.verdict.as_str(), outcome.verdict);
        assert!(report.failures.iter().map(|it| &it.property).eq(&outcome.failures));
        outcome
    }

    /// Returns the conclusion of a script that does nothing, or `None` if it passes.
    fn script(&self) -> Option<Outcome> {
        let directory = self.project();
        let source = ScenarioSource::new(directory.path().join("s.ron")).output(&directory);
        let test = || simulate::<EagerMulticastSettings>(source, 1..=self.runs, |_| ());
        let panic = catch_unwind(AssertUnwindSafe(test)).err()?;
        Some(Outcome::parse(panic.downcast_ref::<String>().unwrap()))
    }

    fn playground(&self) -> Outcome {
        let mut command = stormglass();
        command.args(["view", "--job", "--live"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut job = command.spawn().unwrap();
        let document = json!({ "path": "s.ron", "text": self.scenario, "variant": null });
        let request = json!({ "search": { "document": document } });
        // The job ends as soon as its input is closed.
        writeln!(job.stdin.as_mut().unwrap(), "{request}").unwrap();
        let mut replies = String::new();
        job.stdout.take().unwrap().read_to_string(&mut replies).unwrap();
        job.wait().unwrap();
        let reply: Value = serde_json::from_str(replies.rsplit('\x1e').next().unwrap()).unwrap();
        let mut outcome = Outcome::from_json(&reply["result"]);
        // The other front ends have a line of their own for these.
        if let Some(untried) = outcome.reason.find("; not tried: ") {
            outcome.reason.truncate(untried);
        }
        outcome
    }

    /// Compares all front ends that can express this search, and returns their conclusion.
    fn compare(&self) -> Outcome {
        let expected = Case::json_outcome(self.command(&self.project(), "check --json"));
        assert_eq!(self.test(), expected, "`Check`: {self:#?}");
        if self.requested == Some(REQUESTED[0]) {
            assert_eq!(expected.verdict, "fail", "{self:#?}");
        }
        if self.has_random_faults && self.requested.is_none() {
            assert_eq!(self.playground(), expected, "the playground: {self:#?}");
        }
        // A script counts as an assertion, and cannot add any to the scenario.
        if !self.has_random_faults && self.requested.is_none() && self.has_assertions {
            let unless_passed = (expected.verdict != Verdict::Pass.as_str()).then_some(&expected);
            assert_eq!(self.script().as_ref(), unless_passed, "`simulate`: {self:#?}");
        }
        // Shards cannot stop at the first failure of the whole search.
        let complete = Case { runs: self.runs.min(40), scenario: self.scenario.clone(), ..*self };
        let unsharded =
            Case::json_outcome(complete.command(&self.project(), "check --keep-going --json"));
        assert_eq!(complete.merged(), unsharded, "`merge`: {complete:#?}");
        expected
    }
}

/// Returns the directory with the shard files of the only search in a project.
fn search_dir(project: &TempDir) -> PathBuf {
    let entries = fs::read_dir(project.path().join("runs")).unwrap();
    let mut names = entries.map(|it| it.unwrap().file_name().into_string().unwrap());
    let name = names.find(|it| it.starts_with("check-")).expect("the shard should be saved");
    project.path().join("runs").join(name)
}

fn compare_front_ends(seeds: Range<u64>) {
    let outcomes = Vec::from_iter(seeds.map(|seed| Case::generate(seed).compare()));
    let verdicts = BTreeSet::from_iter(outcomes.iter().map(|it| it.verdict.as_str()));
    assert_eq!(verdicts, BTreeSet::from(["fail", "inconclusive", "pass"]));
    assert!(outcomes.iter().any(|it| it.reason.contains("no run satisfied")), "{outcomes:#?}");
}

#[test]
fn all_front_ends_agree() {
    compare_front_ends(0..12);
}

#[test]
#[ignore = "slow: about a thousand searches"]
fn all_front_ends_agree_on_many_searches() {
    compare_front_ends(12..120);
}

#[test]
fn seeds_are_a_count_or_a_list() {
    let directory = temp_dir();
    for (seeds, runs) in
        [("3", 3), ("1,5", 2), ("0..=3", 4), ("[9,1..=2]", 3), ("1,1", 0), ("0", 0)]
    {
        let output = run_in(directory.path(), &["check", "eager", "--seeds", seeds]);
        let text = to_text(&output.stdout);
        match runs {
            0 => assert_eq!(output.status.code(), Some(2), "{seeds}"),
            _ => assert!(text.contains(&format!("no failure in {runs} runs")), "{text}"),
        }
    }
}

#[test]
fn a_requested_assertion_is_checked_with_varied_settings() {
    let arguments = ["check", "eager", "--vary-settings", "--seeds=[2]", "--expect", REQUESTED[0]];
    assert_eq!(run_in(temp_dir().path(), &arguments).status.code(), Some(1));
}
