//! The features for CI: machine-readable results, snapshots, time budgets, seeds and merged shards.

use std::fs;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::common::{run_combined, run_in, run_successfully, temp_dir, to_text};

/// The base scenario always passes. The variant fails in about a tenth of the runs, at line 9.
const SCENARIO: &str = r#"Scenario(
    name: "cast",
    nodes: 3,
    protocol: BestEffortMulticast,
    links: Assumed(Reliable),
    workload: [(at: "0s", node: 0, do: Multicast("<&>"))],
    expect: [
        "always no_creation",
        "eventually validity within 1s",
    ],
    variants: {"lossy": (links: Weaker(FairLoss), network: (loss: 0.05))},
)"#;

fn project() -> TempDir {
    let directory = temp_dir();
    fs::write(directory.path().join("cast.ron"), SCENARIO).expect("the file should be writable");
    directory
}

fn run(directory: &TempDir, arguments: &str) -> (String, Option<i32>) {
    run_combined(directory.path(), &arguments.split(' ').collect::<Vec<_>>())
}

fn json(directory: &TempDir, arguments: &str) -> Value {
    let output = run_in(directory.path(), &arguments.split(' ').collect::<Vec<_>>());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| {
        panic!("not one JSON document: {}{}", to_text(&output.stdout), to_text(&output.stderr))
    })
}

/// Returns the name of each test case in a JUnit report, and the name of its result element.
fn junit_cases(path: &Path) -> Vec<String> {
    let text = fs::read_to_string(path).expect("the report should exist");
    let document = roxmltree::Document::parse(&text).expect("the report should be valid XML");
    let cases = document.descendants().filter(|node| node.has_tag_name("testcase"));
    cases
        .map(|case| {
            let result = case.first_element_child().map_or("pass", |child| child.tag_name().name());
            format!("{} {result}", case.attribute("name").unwrap_or_default())
        })
        .collect()
}

#[test]
fn reports_point_at_the_failing_assertion() {
    for command in [
        "check --chaos none --seeds 100",
        "run --set network.loss=0.999 --set links=Weaker(FairLoss)",
    ] {
        let directory = project();
        let (output, code) = run(
            &directory,
            &format!("{command} cast.ron --all-variants --annotate --junit out/junit.xml"),
        );
        assert_eq!(code, Some(1), "{output}");
        assert!(output.contains("\n::error file=cast.ron,line=9,title=cast/lossy::"), "{output}");
        // The output of a passing search lists the faults that it did not try.
        let base = if command.starts_with("run") { "cast failure" } else { "cast system-out" };
        assert_eq!(
            junit_cases(&directory.path().join("out/junit.xml")),
            [base, "cast/lossy failure"]
        );
    }
}

#[test]
fn inconclusive_run_is_not_a_passing_test_case() {
    let directory = project();
    assert_eq!(run(&directory, "run cast.ron --set workload=[] --junit junit.xml").1, Some(3));
    assert_eq!(junit_cases(&directory.path().join("junit.xml")), ["cast error"]);
}

#[test]
fn a_run_that_checks_nothing_is_a_skipped_test_case() {
    let directory = project();
    for (options, result) in [
        ("run cast.ron --set expect=[]", "cast skipped"),
        ("run cast.ron --set expect=[] --update-snapshots", "cast pass"),
        ("run cast.ron", "cast pass"),
    ] {
        let (output, code) = run(&directory, &format!("{options} --junit junit.xml"));
        assert_eq!(code, Some(0), "{output}");
        assert_eq!(junit_cases(&directory.path().join("junit.xml")), [result], "{options}");
    }
}

#[test]
fn junit_report_replaces_only_an_earlier_report() {
    let directory = project();
    for _ in 0..2 {
        assert_eq!(run(&directory, "run cast.ron --junit out.xml").1, Some(0));
    }
    let (output, code) = run(&directory, "run cast.ron --junit cast.ron");
    assert_eq!(code, Some(2), "{output}");
    let scenario = fs::read_to_string(directory.path().join("cast.ron"));
    assert_eq!(scenario.expect("the scenario should exist"), SCENARIO);
}

#[cfg(unix)]
#[test]
fn junit_report_is_written_through_a_symbolic_link() {
    let directory = project();
    std::os::unix::fs::symlink("out.xml", directory.path().join("link.xml"))
        .expect("the directory should be writable");
    assert_eq!(run(&directory, "run cast.ron --junit link.xml").1, Some(0));
    assert_eq!(junit_cases(&directory.path().join("out.xml")), ["cast pass"]);
}

#[test]
fn report_does_not_refer_to_a_minimized_file_that_was_not_written() {
    let command = "check cast.ron --chaos none --variant lossy --seeds 100 -o cast.ron/out";
    let (output, code) = run(&project(), command);
    assert_eq!(code, Some(74), "{output}");
    assert!(
        !output.contains("\nminimized ") && output.contains("run cast.ron --variant"),
        "{output}"
    );
}

#[test]
fn missing_shard_is_a_usage_error() {
    assert_eq!(run(&project(), "merge missing.json").1, Some(2));
}

#[test]
fn snapshot_fails_until_it_is_accepted() {
    let directory = project();
    let path = directory.path().join("snapshots/cast.snap");
    let pending_path = path.with_extension("snap.new");
    let (output, code) = run(&directory, "run cast.ron --snapshot");
    assert_eq!(code, Some(1));
    assert!(output.contains("FAIL   snapshot missing") && !output.contains("mismatch"), "{output}");
    let pending = insta::Snapshot::from_file(&pending_path).expect("insta should read the file");
    let contents = pending.as_text().expect("the snapshot should be text").to_string();
    assert!(contents.starts_with("cast  seed 0") && contents.contains("<&>"), "{contents}");
    assert_eq!(run(&directory, "run cast.ron --update-snapshots").1, Some(0));
    assert!(!pending_path.exists());

    let accepted =
        fs::read_to_string(&path).expect("the snapshot should exist").replace('\n', "\r\n");
    fs::write(&path, &accepted).expect("the snapshot should be writable");
    assert_eq!(run(&directory, "run cast.ron --snapshot").1, Some(0), "line endings are ignored");
    let (output, code) = run(&directory, "run cast.ron --snapshot --set nodes=4");
    assert_eq!(code, Some(1));
    assert!(
        output.lines().any(|line| line.starts_with("  new") && line.contains("n3")),
        "{output}"
    );
    assert!(!output.contains("PASS") && output.lines().count() < 20, "{output}");
    assert!(run(&directory, "explain latest").0.contains("FAIL   snapshot mismatch"));
    assert_eq!(fs::read_to_string(&path).ok(), Some(accepted));
}

#[test]
fn snapshot_of_an_added_crash_changes_only_the_affected_lines() {
    let directory = project();
    let scenario = |faults: &str| {
        let text = format!(
            r#"Scenario(name: "s", nodes: 4, protocol: BestEffortMulticast, links: Assumed(Reliable),
                network: (latency: Fixed("1ms")), faults: [{faults}], expect: ["always no_creation"],
                workload: [(at: "1ms", node: 0, do: Multicast("a")), (at: "9ms", node: 1, do: Multicast("b"))])"#
        );
        fs::write(directory.path().join("s.ron"), text).expect("the file should be writable");
    };
    scenario("");
    assert_eq!(run(&directory, "run s.ron --update-snapshots").1, Some(0));
    scenario("Crash(node: 0, when: AfterSends(1))");
    let (output, _) = run(&directory, "run s.ron --snapshot");
    // The second multicast changes only at the crashed node.
    let [old, new] = ["snapshots/s.snap", "snapshots/s.snap.new"].map(|name| {
        fs::read_to_string(directory.path().join(name)).expect("the snapshot should exist")
    });
    let removed = old.lines().filter(|line| !new.contains(line));
    let changed = removed.chain(new.lines().filter(|line| !old.contains(line)));
    let changed: Vec<&str> = changed.filter(|line| line.contains("\"b\"")).collect();
    assert_eq!(changed.len(), 3, "{output}");
    assert!(changed.iter().all(|line| line.contains("  n0  ")), "{output}");
}

#[test]
fn snapshot_locates_the_first_difference_in_a_long_trace() {
    let directory = project();
    // Each request adds seven lines: the request, two sends, two receipts and two deliveries.
    let scenario = |count: u32, faults: &str| {
        let text = format!(
            r#"Scenario(name: "s", nodes: 2, protocol: BestEffortMulticast, links: Assumed(Reliable),
                network: (latency: Fixed("100us")), faults: [{faults}], expect: ["messages > 0"], stop: (at: "1min"),
                workload: [(every: "1ms", count: {count}, node: 0, do: Multicast("m"))])"#
        );
        fs::write(directory.path().join("s.ron"), text).expect("the file should be writable");
    };
    let difference = || run(&directory, "run -q s.ron --snapshot").0;
    // The trace is longer than the 100,000 events that a run records by default.
    scenario(16_000, "");
    assert_eq!(run(&directory, "run -q s.ron --update-snapshots").1, Some(0));
    scenario(16_000, r#"Crash(node: 1, at: "15000500us")"#);
    let output = difference();
    assert!(
        output.contains("first difference at trace line 105008:")
            && output.contains("new  15000.500  n1   CRASH"),
        "{output}"
    );
    scenario(1_000, "");
    let output = difference();
    assert!(
        output.contains("line 7001:") && output.contains("new (the trace ends here)"),
        "{output}"
    );
}

#[test]
fn a_snapshot_mismatch_shows_the_first_differing_event_of_any_kind() {
    let directory = project();
    let long = "x".repeat(80);
    for (fields, change, line) in [
        (
            "protocol: HeartbeatDetector(every: 1s)".to_owned(),
            "protocol.every=900ms".to_owned(),
            "set_timer",
        ),
        (
            r#"protocol: BestEffortMulticast, workload: [(at: 0s, node: 0, do: Multicast("m"))]"#
                .to_owned(),
            "links=Logged".to_owned(),
            "persist",
        ),
        (
            format!(
                r#"protocol: BestEffortMulticast, workload: [(at: 0s, node: 0, do: Multicast("{long}a"))]"#
            ),
            format!(r#"workload.0.do=Multicast("{long}b")"#),
            "request",
        ),
    ] {
        fs::write(directory.path().join("s.ron"), format!(r#"(name: "s", nodes: 3, {fields})"#))
            .unwrap();
        run(&directory, "run s.ron --update-snapshots");
        let (output, _) = run(&directory, &format!("run s.ron --snapshot --set {change}"));
        let new = output.lines().find(|it| it.starts_with("  new "));
        assert!(new.is_some_and(|it| it.contains(line)), "{output}");
    }
}

#[test]
fn the_trace_level_does_not_fail_a_snapshot() {
    let directory = project();
    fs::write(
        directory.path().join("s.ron"),
        r#"(name: "s", nodes: 3, protocol: HeartbeatDetector)"#,
    )
    .unwrap();
    let levels = ["off", "summary", "messages", "full"];
    for stored in levels {
        run(&directory, &format!("run s.ron --update-snapshots --trace {stored}"));
        for level in levels {
            let (output, _) = run(&directory, &format!("run s.ron --snapshot --trace {level}"));
            assert!(output.contains("s.snap matches"), "{stored}, {level}: {output}");
        }
    }
}

#[cfg(unix)]
#[test]
fn no_saved_command_depends_on_the_latest_run() {
    let directory = project();
    run(&directory, "run raft --set expect=[\"messages==0\"]");
    run(&directory, "run runs/latest/scenario.resolved.ron");
    let (output, _) = run(&directory, "explain latest");
    let command = output.lines().find(|it| it.starts_with("reproduce"));
    assert!(command.is_some_and(|it| !it.contains("latest")), "{output}");
}

#[test]
fn a_later_scenario_does_not_take_over_a_snapshot() {
    let directory = project();
    let expect_success = |command: &str| {
        let (output, code) = run(&directory, command);
        assert_eq!(code, Some(0), "{output}");
    };
    expect_success("run push --update-snapshots");
    for (file, name) in [("push.txt", "first\""), ("push.ron", "second\"")] {
        fs::write(directory.path().join(file), SCENARIO.replace("cast\"", name)).unwrap();
        expect_success(&format!("run {file} --update-snapshots"));
    }
    for scenario in ["push", "push.txt", "./push.ron"] {
        expect_success(&format!("run {scenario} --snapshot"));
    }
}

#[test]
fn two_scenarios_with_one_name_have_their_own_snapshots() {
    let directory = project();
    fs::write(directory.path().join("push.ron"), SCENARIO.replace("cast\"", "push\"")).unwrap();
    for flag in ["--update-snapshots", "--snapshot"] {
        for scenario in ["push.ron", "push"] {
            let (output, code) = run(&directory, &format!("run {scenario} {flag}"));
            assert_eq!(code, Some(0), "{output}");
        }
    }
    let plain = SCENARIO.replace("variants:", "// variants:");
    for file in ["cast.ron", "push.ron"] {
        fs::write(directory.path().join(file), &plain).unwrap();
    }
    let runs = stormglass::testing::runs(stormglass::builtin_registry(), directory.path());
    assert_eq!(Vec::from_iter(runs.iter().map(|it| it.title())), ["cast@cast", "push@cast"]);
}

#[test]
fn the_viewer_refuses_to_compare_three_runs() {
    let (output, code) = run(&project(), "view cast.ron cast.ron cast.ron");
    assert!(code == Some(2) && output.contains("compares two runs"), "{output}");
}

#[test]
fn each_seed_selects_other_reproducible_runs() {
    let search = |seed: &str| {
        let directory = project();
        let results = json(
            &directory,
            &format!(
                "check cast.ron --chaos none --variant lossy --seeds 200 --keep-going --json --seed {seed}"
            ),
        );
        let reproduce =
            results["scenarios"][0]["failures"][0]["reproduce"].as_str().map(str::to_owned);
        let reproduce = reproduce.expect("the search should find a failure");
        let (_, arguments) =
            reproduce.split_once(" cast.ron ").expect("the command should name the file");
        assert_eq!(run(&directory, &format!("run cast.ron {arguments}")).1, Some(1));
        (
            results["seed"].to_string(),
            arguments.to_owned(),
            results["scenarios"][0]["failed_runs"].clone(),
        )
    };
    let random = search("random");
    assert_eq!(search(&random.0), random);
    assert_ne!(search("1").1, search("2").1);
}

#[test]
fn every_scenario_runs_within_a_time_budget() {
    let directory = project();
    // With this loss rate, the first run of the variant fails.
    let scenario = SCENARIO.replace("loss: 0.05", "loss: 0.9999");
    fs::write(directory.path().join("cast.ron"), scenario).expect("the file should be writable");
    let results =
        json(&directory, "check cast.ron --chaos none --all-variants --for 1ns -j 8 --json");
    let verdicts = [0, 1].map(|index| &results["scenarios"][index]["verdict"]);
    assert_eq!(verdicts, ["pass", "fail"], "{results}");
}

#[test]
fn merged_shards_match_one_search_in_any_order() {
    const SEARCH: &str =
        "check cast.ron --chaos none --all-variants --seeds 90 --keep-going --json";
    let whole = json(&project(), SEARCH);
    // Each shard runs in its own directory, as if on another machine.
    let machines = [project(), project(), project()];
    let files: Vec<String> = (1..)
        .zip(&machines)
        .map(|(index, machine)| {
            json(machine, &format!("{SEARCH} --shard {index}/3"));
            machine.path().join("runs").display().to_string()
        })
        .collect();
    let merge = |indexes: &[usize], option| {
        let mut arguments = vec!["merge", option];
        arguments.extend(indexes.iter().map(|index| files[*index].as_str()));
        let output = run_in(temp_dir().path(), &arguments);
        (to_text(&output.stdout), output.status.code())
    };
    let (text, code) = merge(&[0, 1, 2], "--json");
    assert_eq!(code, Some(1));
    assert_eq!(merge(&[2, 0, 1, 0], "--json").0, text);
    let merged: Value = serde_json::from_str(&text).expect("the output should be JSON");
    for field in ["verdict", "runs", "failed_runs", "first_failing_run"] {
        for index in 0..2 {
            assert_eq!(
                merged["scenarios"][index][field], whole["scenarios"][index][field],
                "{field}"
            );
        }
    }
    assert_eq!(merge(&[2, 0], "--missing"), ("2\n".to_owned(), Some(3)));
    let partial: Value =
        serde_json::from_str(&merge(&[2, 0], "--json").0).expect("the output should be JSON");
    assert_eq!(
        partial["scenarios"][0]["verdict"], "inconclusive",
        "a missing shard is never a pass"
    );
}

#[test]
fn shards_of_different_searches_are_rejected() {
    let directory = project();
    run_successfully(
        directory.path(),
        &["check", "cast.ron", "--chaos=none", "--seeds=4", "--shard=1/2", "--seed=1"],
    );
    run_successfully(
        directory.path(),
        &["check", "cast.ron", "--chaos=none", "--seeds=4", "--shard=2/2", "--seed=2"],
    );
    let (output, code) = run(&directory, "merge runs");
    assert!(code == Some(2) && output.contains("different searches"), "{output}");
}

#[test]
fn marks_are_counted_in_time_windows() {
    let directory = temp_dir();
    let scenario = r#"Scenario(name: "failover", nodes: 3, protocol: Raft, stop: (at: "3s", when: Never),
        faults: [Crash(node: Marked("leader_elected"), at: "1s")],
        expect: ["count(leader_elected) before 1s == 1", "count(leader_elected) == 2", "count(election) after 2s == 0",
            "count(quorum_lost) == 0", "count(leader_elected) after 1s == 0"])"#;
    fs::write(directory.path().join("failover.ron"), scenario)
        .expect("the file should be writable");
    let assertions = &json(&directory, "run failover.ron --json")["runs"][0]["properties"];
    let verdicts = [0, 1, 2, 3, 4].map(|index| &assertions[index]["verdict"]);
    assert_eq!(verdicts, ["held", "held", "held", "held", "violated"]);
    assert!(assertions[4]["violation"]["since_ns"].as_u64() > Some(1_000_000_000));
    let (table, _) =
        run(&directory, "sweep failover.ron -s protocol.pre_vote=true,false --seeds 1");
    assert!(table.contains("count(election) after 2s"), "{table}");
}

#[test]
fn invalid_scenario_is_an_error_in_the_ci_reports() {
    let dir = temp_dir();
    fs::write(dir.path().join("bad.ron"), "Scenario(\n    nodes: ,").unwrap();
    for command in ["run", "check"] {
        let report = format!("{command}.xml");
        let (text, code) =
            run_combined(dir.path(), &[command, "bad.ron", "--annotate", "--junit", &report]);
        assert!(code == Some(2) && text.contains("::error file=bad.ron,line=1"), "{text}");
        assert!(fs::read_to_string(dir.path().join(report)).unwrap().contains(r#"errors="1""#));
    }
}

#[test]
fn window_after_the_end_of_the_run_is_inconclusive() {
    let dir = temp_dir();
    let text = r#"(name: "s", nodes: 3, protocol: Raft, stop: (at: "1s", when: Never), expect: ["count(election) after 5s == 0"])"#;
    fs::write(dir.path().join("s.ron"), text).unwrap();
    let (text, code) = run_combined(dir.path(), &["run", "s.ron"]);
    assert!(code == Some(3) && text.contains("after `stop.at`"), "{text}");
}
