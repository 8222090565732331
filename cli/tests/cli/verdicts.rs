//! Regression tests for inputs on which a parser or report could easily give the wrong verdict.

use std::fs;
use std::process::Stdio;

use run::storage::run_directory::latest;
use tempfile::TempDir;

use crate::common::{copy_dir, repository_root, run_combined, stormglass, temp_dir};

/// Returns a directory with a copy of `tests/inputs`.
fn copy_inputs() -> TempDir {
    let directory = temp_dir();
    copy_dir(&repository_root().join("cli/tests/inputs"), directory.path());
    directory
}

/// Runs a command whose words are separated by spaces. Asserts its exit code and a part of its
/// output.
#[track_caller]
fn assert_command(directory: &TempDir, command: &str, code: i32, fragment: &str) -> String {
    let arguments: Vec<&str> = command.split(' ').collect();
    let (text, actual) = run_combined(directory.path(), &arguments);
    assert!(actual == Some(code) && text.contains(fragment), "{command}: {actual:?}\n{text}");
    text
}

#[test]
fn histories_are_parsed_correctly() {
    let directory = copy_inputs();
    for (arguments, code, fragment) in [
        ("nemesis-without-time.edn", 1, "read → nil"),
        ("pair-value-lost.edn", 1, "read → nil"),
        ("pair-value-good.edn", 0, "2 operations on 1 object"),
        ("tie-a.edn", 0, "PASS"),
        ("tie-b.edn", 0, "PASS"),
        ("only-invokes.edn", 3, "no operation completed"),
        ("starts-at-zero.edn", 1, "--initial 0"),
        ("starts-at-zero.edn --initial 0", 0, "PASS"),
        ("starts-at-zero.edn --initial 1", 1, "initial value 1"),
        ("list-form.edn", 1, "lines 3 to 4"),
        ("new-log-format.log", 0, "1 operation on 1 object"),
        ("queue-backlog-wide.edn --model queue --memory 16MiB", 3, "--memory"),
    ] {
        assert_command(&directory, &format!("check-history {arguments}"), code, fragment);
    }
}

#[test]
fn graph_files_yield_the_correct_node_count() {
    let directory = copy_inputs();
    for file in ["quoted-comma.csv", "subgraph.dot", "hash-in-name.csv"] {
        let scenario = format!(
            r#"Scenario(name: "g", nodes: 3, topology: File("{file}"), routing: Flooding, protocol: BestEffortMulticast,
                workload: [(at: "1ms", node: 0, do: Multicast("x"))], expect: ["deliveries == 3"], stop: (at: "1s", when: Never))"#
        );
        fs::write(directory.path().join("g.ron"), scenario)
            .expect("writing the file should succeed");
        assert_command(&directory, "run g.ron", 0, "PASS");
    }
}

#[test]
fn a_latency_table_may_lack_a_header_or_unused_entries() {
    let directory = copy_inputs();
    fs::write(directory.path().join("bare.csv"), "0,170\n171,0\n")
        .expect("writing the file should succeed");
    fs::write(directory.path().join("rows.csv"), "a,0,170\nb,171,0\n")
        .expect("writing the file should succeed");
    for (regions, code, fragment) in [
        (r#""sparse-latencies.csv", of: ["alpha", "beta"]"#, 0, "PASS"),
        (
            r#""sparse-latencies.csv", of: ["alpha", "gamma"]"#,
            2,
            "from `alpha` to `gamma` is missing",
        ),
        (r#""bare.csv""#, 0, "PASS"),
        (r#""rows.csv", of: ["a", "b"]"#, 0, "PASS"),
    ] {
        let scenario = format!(
            r#"Scenario(name: "r", nodes: 2, network: (latency: Fixed("1ms"), regions: (matrix: {regions})),
                protocol: BestEffortMulticast, links: Assumed(Reliable),
                workload: [(at: "0s", node: 0, do: Multicast("x"))], expect: ["virtual_time == 171ms"])"#
        );
        fs::write(directory.path().join("r.ron"), scenario)
            .expect("writing the file should succeed");
        assert_command(&directory, "run r.ron", code, fragment);
    }
}

#[test]
fn a_trigger_needs_an_existing_message_kind() {
    let command = r#"run eager --set faults=[Crash(node:0,when:AfterRecv("Dta"))]"#;
    assert_command(&temp_dir(), command, 2, "`Dta` is not a message kind");
}

#[test]
fn a_forged_report_is_replaced_by_a_reexecution() {
    let text = assert_command(&copy_inputs(), "explain forged-report.zip", 0, "FAIL");
    assert!(!text.contains("PASS"), "{text}");
}

#[test]
fn a_bundle_cannot_read_files_outside_itself() {
    let directory = copy_inputs();
    fs::write(directory.path().join("secret.txt"), "0 1\n")
        .expect("writing the file should succeed");
    assert_command(&directory, "run reads-outside-file.zip", 2, "only the files in that bundle");
}

#[test]
fn a_search_that_checks_too_little_does_not_pass() {
    let directory = temp_dir();
    let mostly_idle =
        "check crash-the-sender --chaos none --seeds 40 --set faults=[Crash(node:Random(1),at:0s)]";
    let rarely_active = "check crash-the-sender --seeds 300 --chaos delays -p n=20 \
        --set faults=[Crash(node:Random(19),at:0s)]";
    for (command, code, fragment) in [
        ("check eager --chaos none --seeds 3", 0, "PASS   no failure in 3 runs (weak evidence)"),
        ("check eager --chaos none --seeds 1 --shard 2/2", 3, "no run was executed"),
        ("check eager --chaos none --seeds 3 --set expect=[]", 3, "no assertion"),
        ("run eager --set expect=[]", 0, "no assertions: nothing was checked"),
        (&format!("{mostly_idle} --max-inconclusive 0"), 3, "which is more than 0%"),
        (&format!("{mostly_idle} --max-inconclusive 99"), 0, "PASS"),
        ("check best-effort --seeds 40 --chaos crashes --max-inconclusive 0", 0, "PASS"),
        (rarely_active, 3, "less than 10% of the runs exercised"),
    ] {
        let text = assert_command(&directory, command, code, fragment);
        assert!(code == 0 || !text.contains("PASS"), "{text}");
    }
}

#[test]
fn explicit_restarts_apply_to_protocols_without_persistence() {
    let directory = temp_dir();
    assert_command(&directory, "check eager --seeds 1 -q", 0, "PASS");
    assert_command(&directory, "check eager --seeds 200 --chaos restarts", 1, "Crash(");
}

#[test]
fn a_failing_run_fails_even_if_standard_output_is_closed() {
    let directory = temp_dir();
    let (reader, writer) = std::io::pipe().expect("creating a pipe should succeed");
    drop(reader);
    let status = stormglass()
        .args(["run", "eager-sender-crash", "--all-variants", "--no-expect-violation"])
        .current_dir(directory.path())
        .stdout(writer)
        .stderr(Stdio::null())
        .status();
    assert_eq!(status.expect("the command should start").code(), Some(1));
}

#[test]
fn explanations_name_the_cause() {
    let directory = copy_inputs();
    for (command, fragment) in [
        ("run why-poll-overdue.ron", "did not poll within `poll_max`"),
        ("run in-sync --variant unclean --no-expect-violation", "a broker truncated records"),
        (
            "run split-brain --variant two-crashes --no-expect-violation",
            "the run also fails without any fault",
        ),
        ("run retry-storm --expect success_ratio>=1", "unknown_calls "),
    ] {
        assert_command(&directory, command, 1, fragment);
    }
    let search = "check why-visibility-timeout.ron --chaos none";
    let report = assert_command(&directory, search, 1, "visibility timeout (`visibility`) expired");
    assert!(report.contains(r#"visibility: "30s""#), "{report}");
}

#[test]
fn the_memory_limit_covers_checkers() {
    let command = "run checker-memory.ron --trace off --set stop.memory=\"8MiB\"";
    assert_command(&copy_inputs(), command, 3, "and the checkers use about");
}

#[test]
fn a_failure_keeps_the_sampled_settings_that_it_needs() {
    let directory = temp_dir();
    // The default of 10 ms meets this deadline, and a sampled `hold_time` of 50 ms does not.
    let scenario = r#"Scenario(name: "s", nodes: 2, protocol: RicartAgrawala, links: Assumed(Reliable),
        workload: [(at: "0s", node: All, do: Enter)], expect: ["eventually eventual_grant within 45ms"])"#;
    fs::write(directory.path().join("s.ron"), scenario).expect("writing the file should succeed");
    let search = "check s.ron --chaos clocks --seeds 200";
    assert_command(&directory, search, 0, "PASS");
    let fixed_setting = format!(r#"{search} --vary-settings --set protocol.hold_time="10ms""#);
    assert_command(&directory, &fixed_setting, 0, "no settings to vary");
    let varied = format!("{search} --vary-settings");
    assert_command(&directory, &varied, 1, r#"RicartAgrawala(hold_time: "50ms")"#);
    assert_command(&directory, search, 1, "still fails");
}

#[test]
fn search_stays_within_fault_tolerance() {
    let directory = temp_dir();
    let scenario = r#"Scenario(name: "s", nodes: 3, protocol: LeaseManager(manager: 1),
        workload: [(at: "0s", node: 0, do: Acquire)], expect: ["always mutual_exclusion"])"#;
    fs::write(directory.path().join("s.ron"), scenario).expect("writing the file should succeed");
    assert_command(&directory, "check s.ron --seeds 100 --max-inconclusive 99", 0, "PASS");
}

#[test]
fn explain_finds_common_terms() {
    let directory = temp_dir();
    for (term, fragment) in [
        ("consensus", "Paxos"),
        ("multicast", "EagerMulticast"),
        ("kafka", "PartitionedLog"),
        ("RabbitMQ", "Queue"),
        ("timeout", "timeout"),
        ("raft", "Raft"),
        ("partition", "Partition"),
        ("crash", "Crash"),
        ("byzantine", "Pbft"),
        ("gossip", "PushGossip"),
        ("leader", "single_leader"),
        ("mutex", "RicartAgrawala"),
        ("quorum", "QuorumRegister"),
        ("retry", "retry"),
        ("fuzz", "chaos"),
    ] {
        assert_command(&directory, &format!("explain {term}"), 0, fragment);
    }
    assert_command(&directory, "explain xylophone", 2, "nothing matches");
}

#[test]
fn values_are_compared_exactly_or_rejected() {
    let directory = temp_dir();
    for (function, written, read, code, fragment) in [
        ("write", "#{1 2}", "#{2 1}", 0, "PASS"),
        ("write", "18446744073709551617", "18446744073709551618", 2, "too large"),
        ("write", "\"nil\"", "nil", 2, "absent value"),
        ("append", "1", "[1]", 2, "list append"),
    ] {
        let history = format!(
            "{{:process 0 :type :invoke :f :{function} :value {written}}}
             {{:process 0 :type :ok :f :{function} :value {written}}}
             {{:process 0 :type :invoke :f :read :value nil}}
             {{:process 0 :type :ok :f :read :value {read}}}"
        );
        fs::write(directory.path().join("h.edn"), history)
            .expect("writing the file should succeed");
        assert_command(&directory, "check-history h.edn --pairs value", code, fragment);
    }
}

#[test]
fn equal_floats_in_json_are_one_value() {
    let directory = temp_dir();
    let history = r#"[{"process": 0, "type": "invoke", "f": "write", "value": 7e-23},
        {"process": 0, "type": "ok", "f": "write", "value": 7e-23},
        {"process": 0, "type": "invoke", "f": "read", "value": null},
        {"process": 0, "type": "ok", "f": "read", "value": 70e-24}]"#;
    fs::write(directory.path().join("h.json"), history).unwrap();
    assert_command(&directory, "check-history h.json", 0, "PASS");
}

#[test]
fn dot_weights_are_valid_or_rejected() {
    let directory = temp_dir();
    let scenario = r#"Scenario(name: "g", nodes: 2, topology: File("g.dot", "1ms"), protocol: BestEffortMulticast,
        workload: [(at: "1ms", node: 0, do: Multicast("x"))], expect: ["deliveries == 2"])"#;
    fs::write(directory.path().join("g.ron"), scenario).expect("writing the file should succeed");
    let comment = format!("// {}\n", "x".repeat(20_000));
    for (attributes, code, fragment) in [
        ("weight=7", 0, "PASS"),
        ("label=<<b>x</b> [1] >", 2, "no edge has a weight"),
        ("weight=-1", 2, "invalid weight"),
        ("weight=abc", 2, "invalid weight"),
    ] {
        let graph = format!("{comment}graph {{ a -- b [{attributes}] }}");
        fs::write(directory.path().join("g.dot"), graph).expect("writing the file should succeed");
        assert_command(&directory, "run g.ron", code, fragment);
    }
}

#[test]
fn a_later_pass_does_not_hide_an_inconclusive_variant() {
    let directory = temp_dir();
    let scenario = r#"Scenario(name: "s", nodes: 2, network: (latency: Fixed("5ms")), protocol: BestEffortMulticast,
        workload: [(at: "0s", node: 0, do: Multicast("x"))], expect: ["eventually validity within 1s"], stop: (events: 3),
        variants: {"complete": (stop: (events: 1000))})"#;
    fs::write(directory.path().join("s.ron"), scenario).expect("writing the file should succeed");
    assert_command(&directory, "check s.ron --chaos none --variant complete --seeds 3", 0, "PASS");
    for command in ["run s.ron", "check s.ron --chaos none --seeds 3"] {
        assert_command(&directory, &format!("{command} --all-variants"), 3, "INCONCLUSIVE");
    }
}

#[test]
fn runs_that_differ_only_in_timing_are_different() {
    let directory = temp_dir();
    for latency in ["1ms", "2ms"] {
        let run =
            format!(r#"run eager --set network.latency=Fixed("{latency}") --runs-dir {latency}"#);
        assert_command(&directory, &run, 0, "PASS");
    }
    let [fast, slow] =
        ["1ms", "2ms"].map(|runs| latest(&directory.path().join(runs)).display().to_string());
    for (other, code) in [(&fast, 0), (&slow, 1)] {
        let (text, actual) = run_combined(directory.path(), &["diff", &fast, other]);
        assert_eq!(actual, Some(code), "{text}");
    }
}

#[test]
fn runs_that_differ_only_in_an_unrecorded_write_are_different() {
    let directory = temp_dir();
    let dir = directory.path();
    let scenario = r#"(name: "s", nodes: 2, protocol: Python("node.py"), workload: [(at: 1ms, node: 0, do: Go)])"#;
    fs::write(dir.join("s.ron"), scenario).unwrap();
    let [old, new] = ["1", "22"].map(|value| {
        let node = format!(
            "from stormglass import Node, operation\nclass N(Node):\n    @operation\n    def go(self):\n        \
             self.send(1, 'm')\n        self.disk['k'] = {value}\n    def on_m(self, sender): pass\n"
        );
        fs::write(dir.join("node.py"), node).unwrap();
        run_combined(dir, &["run", "s.ron", "--runs-dir", value]);
        latest(&dir.join(value)).display().to_string()
    });
    for consent in [&[][..], &["--allow-programs"]] {
        let (text, code) = run_combined(dir, &[&["diff", &old, &new], consent].concat());
        assert!(code == Some(1) && text.contains("not in their recorded events"), "{text}");
    }
}

#[test]
fn one_bug_is_one_failure_with_or_without_shards() {
    let directory = copy_inputs();
    let failures = |command: &str| {
        let text = assert_command(&directory, &format!("{command} -q --json"), 1, "");
        let results: serde_json::Value =
            serde_json::from_str(&text).expect("the output should be JSON");
        let failures = results["scenarios"][0]["failures"].as_array().into_iter().flatten();
        failures
            .map(|it| ["property", "kind", "runs", "first_run"].map(|key| it[key].clone()))
            .collect::<Vec<_>>()
    };
    let unsharded = failures("check stale-read.ron --chaos none --seeds 30 --keep-going");
    assert_eq!(unsharded.len(), 1);
    for shard in 1..=2 {
        failures(&format!(
            "check stale-read.ron --chaos none --seeds 30 --shard {shard}/2 --runs-dir shards"
        ));
    }
    assert_eq!(failures("merge shards"), unsharded);
}

#[test]
fn one_seed_is_enough_to_reach_a_goal() {
    let directory = copy_inputs();
    let command = "check goal.ron --chaos none --seeds 20";
    assert_command(&directory, command, 0, "PASS");
    assert_command(&directory, &format!("{command} --set network.loss=0"), 3, "link_retransmitted");
}

/// Saves the failure of a scenario with the command `search`. Then makes each edit alone, given as
/// the old text, the new text and whether it fixes the failure.
#[track_caller]
fn assert_edits(scenario: &str, search: &str, edits: &[(&str, &str, bool)]) {
    let directory = temp_dir();
    let write = |text: &str| {
        fs::write(directory.path().join("s.ron"), text).expect("writing the file should succeed")
    };
    write(scenario);
    assert_command(&directory, search, 1, "minimized");
    for &(old, new, is_fix) in edits {
        assert!(scenario.contains(old), "{old}");
        write(&scenario.replace(old, new));
        let (code, status) = if is_fix { (0, "passes now") } else { (1, "still fails") };
        assert_command(&directory, "check s.ron --chaos none --seeds 1", code, status);
    }
}

#[test]
fn a_saved_failure_passes_after_a_fix_of_the_system_or_the_bound() {
    let search = "check s.ron --chaos none --seeds 1";
    let services = r#"(name: "s", services: {"db": (replicas: 2, store: Database(lag: "50ms"), on: {"w": [Write], "r": [Read]})},
        workload: [(at: "1ms", do: Call("db.w")), (at: "49ms", do: Call("db.r"))], expect: ["always read_your_writes"])"#;
    assert_edits(
        services,
        search,
        &[("[Read]", "[Read(primary: true)]", true), ("50ms", "60ms", false)],
    );
    let deadline = r#"(name: "s", nodes: 5, protocol: BestEffortMulticast, network: (latency: "20ms"),
        workload: [(at: "1ms", node: 0, do: Multicast("a"))], expect: ["eventually agreement within 10ms", "deliveries == 5"])"#;
    assert_edits(
        deadline,
        search,
        &[("10ms", "9s", true), ("20ms", "2ms", false), ("10ms", "11ms", false)],
    );
    // An earlier assertion on the same property holds, and must not replace the edited one.
    let twins = deadline
        .replace("expect: [", r#"expect: ["for nodes [0]: eventually agreement within 1s", "#);
    assert_edits(&twins, search, &[("10ms", "5ms", false)]);
    let links = r#"(name: "s", nodes: 3, protocol: BestEffortMulticast, links: Assumed(Reliable), network: (latency: "20ms"),
        workload: [(at: "1ms", node: 0, do: Multicast("a"))], expect: ["messages >= 3"])"#;
    assert_edits(links, search, &[("BestEffort", "Eager", true), (">= 3", ">= 4", false)]);
}

#[test]
fn a_saved_failure_keeps_its_injected_faults_after_unrelated_edits() {
    let scenario = r#"(name: "s", nodes: 5, protocol: BestEffortMulticast, workload: [(at: "1ms", node: 4, do: Multicast("a"))],
        faults: [Pause(node: 1, at: "900ms", for: "1ms")], expect: ["eventually agreement within 1s"])"#;
    assert_edits(
        scenario,
        "check s.ron --seeds 200 --chaos crashes",
        &[
            ("900ms", "901ms", false),
            (r#""a""#, r#""b""#, false),
            ("nodes: 5", "nodes: 6", false),
            ("BestEffort", "Eager", true),
        ],
    );
}

/// No edit of the environment makes `check` succeed while the bug remains.
#[test]
fn a_saved_failure_is_never_skipped() {
    let scenario = r#"(name: "s", nodes: 3, protocol: BestEffortMulticast, links: Reliable, network: (latency: "1ms"), faults: [],
        workload: [(at: "1ms", node: 0, do: Multicast("a")), (at: "99ms", node: 0, do: Multicast("b"))], expect: ["ASSERTION"])"#;
    let agreement = "eventually agreement within 1s";
    for (assertion, search) in [
        (agreement, "check s.ron"),
        (agreement, "check s.ron --chaos crashes"),
        ("always fifo_order", "explore s.ron --set links=Assumed(Reliable)"),
    ] {
        let directory = temp_dir();
        fs::write(directory.path().join("s.ron"), scenario.replace("ASSERTION", assertion))
            .expect("writing the file should succeed");
        assert_command(&directory, search, 1, "minimized");
        for edit in [
            "seed=7",
            "chaos=(except:[Clocks])",
            r#"expect=["messages>0"]"#,
            "network.fifo=true",
            r#"stop.at="9s""#,
            "nodes=4",
        ] {
            let (text, _) =
                run_combined(directory.path(), &["check", "s.ron", "--seeds", "1", "--set", edit]);
            assert!(text.contains("still fails"), "{search}, {edit}: {text}");
        }
        assert_command(
            &directory,
            "check s.ron --chaos none --seeds 1 --set protocol=Paxos --set workload=[] --set expect=[]",
            3,
            "cannot be replayed",
        );
    }
}

#[test]
fn finding_a_failure_again_leaves_its_file_unchanged() {
    let directory = temp_dir();
    let scenario = r#"(name: "s", nodes: 3, protocol: BestEffortMulticast, workload: [(at: "0s", node: 0, do: Multicast("a"))],
        faults: [Crash(node: 0, when: AfterSends(1))], expect: ["eventually agreement within 1s"])"#;
    fs::write(directory.path().join("s.ron"), scenario).expect("writing the file should succeed");
    assert_command(&directory, "check s.ron --chaos none --seeds 1", 1, "minimized");
    let path = directory.path().join("s.failures/agreement.ron");
    let read = || fs::read_to_string(&path).expect("the failure should be saved");
    let annotated = read() + "// A note.\n";
    fs::write(&path, &annotated).expect("writing the file should succeed");
    for command in
        ["check s.ron --seeds 1", "check s.ron --seeds 2..=2", "run s.ron", "check --shrink"]
    {
        run_combined(directory.path(), &command.split(' ').collect::<Vec<_>>());
        assert_eq!(read(), annotated, "{command}");
        assert!(!path.with_file_name("agreement-2.ron").exists(), "{command}");
    }
}

#[test]
fn exploration_reports_what_it_does_not_cover() {
    let directory = copy_inputs();
    for (arguments, code, fragment) in [
        ("explore-drops-partition.ron", 1, "the plain run of the scenario fails"),
        (
            r#"explore-drops-partition.ron --set faults=[OneWay(from:0,to:2,at:"1s")]"#,
            3,
            "faults[0] is not covered",
        ),
        ("explore-drops-partition.ron --set faults[0].for=1s", 0, "PROVEN"),
        (
            "explore-drops-partition.ron --set faults=[] --set network.latency=2s",
            1,
            "the plain run of the scenario fails",
        ),
        ("explore-endless-retry.ron --timers 3", 1, "the plain run of the scenario fails"),
        ("replica-read.ron", 1, "the simulator confirmed it"),
    ] {
        assert_command(&directory, &format!("explore {arguments}"), code, fragment);
    }
}

#[test]
#[ignore = "slow: minimizes two failures of long runs"]
fn failures_that_need_different_faults_are_separate() {
    let report = assert_command(
        &copy_inputs(),
        "check two-bugs-one-report.ron --seeds 100 --keep-going",
        1,
        "triggered by a restart\n",
    );
    assert!(report.contains("triggered by a duplicated message\n"), "{report}");
    assert_eq!(report.matches("\nminimized  ").count(), 2, "{report}");
}

#[test]
#[cfg(unix)]
fn a_saved_run_starts_its_program_only_with_consent() {
    let directory = copy_inputs();
    let marker = directory.path().join("MARKER");
    let file = directory.path().join("view-starts-program.ron");
    let text = fs::read_to_string(&file).unwrap().replace("MARKER", marker.to_str().unwrap());
    fs::write(file, text).unwrap();
    assert_command(&directory, "run view-starts-program.ron", 5, "did not respond to `init`");
    fs::remove_file(&marker).unwrap();
    for (command, code) in
        [("view latest", 0), ("check --shrink", 2), ("plot latest --over-time messages", 2)]
    {
        assert_command(&directory, command, code, "--allow-programs");
    }
    run_combined(directory.path(), &["diff", "latest", "latest"]);
    assert!(!marker.exists());
    assert_command(&directory, "view latest --allow-programs", 0, "");
    fs::remove_file(&marker).unwrap();
    assert_command(&directory, "view latest", 0, "--allow-programs");
    assert!(!marker.exists());
}

#[test]
fn replay_detects_forged_results() {
    let directory = copy_inputs();
    for (file, from, to, code) in [
        // The text in a bundle is rendered from the result.
        ("report.txt", "FAIL", "PASS", 0),
        ("result.json", ": \"violated\"", ": \"held\"", 6),
        ("result.json", "\"fail\"", "\"pass\"", 6),
    ] {
        assert_command(&directory, "run explore-drops-partition.ron", 1, "FAIL");
        let path = latest(&directory.path().join("runs")).join(file);
        fs::write(&path, fs::read_to_string(&path).unwrap().replace(from, to)).unwrap();
        assert_command(&directory, "export --to bundle -o b.zip", 0, "");
        // This command replaces the results in the unpacked bundle.
        assert_command(&directory, "explain b.zip", 0, "FAIL");
        assert_command(
            &directory,
            "udp replay b.zip",
            code,
            if code == 0 { "SAME" } else { "DIFFERENT" },
        );
    }
}

#[test]
fn documents_are_valid_for_any_input() {
    let directory = copy_inputs();
    let xml = directory.path().join("out.xml");
    for command in [
        "run junit-invalid-xml.ron",
        "run missing.ron",
        "run eager --set nodes=x",
        "check eager --chaos none --set nodes=x",
        "run eager --measure nothing",
        "merge missing",
    ] {
        let output = stormglass()
            .current_dir(directory.path())
            .args(command.split(' '))
            .args(["--json", "--junit", "out.xml"])
            .output()
            .unwrap();
        serde_json::from_slice::<serde_json::Value>(&output.stdout).expect(command);
        let report = fs::read_to_string(&xml).expect(command);
        assert!(
            report.contains("tests=\"1\"") && !report.contains('\u{ffff}'),
            "{command}: {report}"
        );
        fs::remove_file(&xml).unwrap();
    }
}

#[test]
fn a_saved_failure_passes_after_a_fix_at_another_size() {
    let directory = temp_dir();
    let scenario = r#"(name: "s", nodes: 5, protocol: EagerMulticast(relay: false), links: Assumed(Reliable),
        workload: [(at: "1ms", node: 0, do: Multicast("x"))], expect: ["eventually agreement within 1s"])"#;
    fs::write(directory.path().join("s.ron"), scenario).unwrap();
    assert_command(&directory, "check s.ron --chaos crashes --seeds 30", 1, "FAIL");
    let fixed = "check s.ron --chaos none --seeds 1 --set protocol.relay=true --set nodes";
    assert_command(&directory, &format!("{fixed}=90"), 0, "passes now");
    assert_command(&directory, &format!("{fixed}=3"), 0, "passes now");
}

#[test]
fn explanations_show_the_decisive_step() {
    let directory = temp_dir();
    for (name, variant, seed, expected) in [
        ("congestion-collapse", "collapse", "838", "retransmitted"),
        (
            "false-suspicion",
            "short-timeout",
            "1",
            "n0  timer end of period → marks process_detected",
        ),
        ("flapping", "no-retransmission", "289", "for: 300ms, every: 400ms"),
        ("quorum-register", "majority-down", "669", "Crash("),
        ("snapshot", "uncommitted", "25", "n0  request Compact"),
    ] {
        run_combined(
            directory.path(),
            &["run", name, "--variant", variant, "--seed", seed, "--no-expect-violation"],
        );
        let (report, _) = run_combined(directory.path(), &["explain", "latest"]);
        assert!(report.contains(expected), "{report}");
    }
}

#[test]
fn models_and_checkers_state_their_limits() {
    let directory = copy_inputs();
    for (command, code, fragment) in [
        ("run mqtt-invalid-filter.ron", 2, "must be the last"),
        (r#"run mqtt-invalid-filter.ron --set workload.0.do=Subscribe("a+")"#, 2, "whole level"),
        (
            r#"run mqtt-invalid-filter.ron --set workload.0.do=Publish("a/+")"#,
            2,
            "only a subscription",
        ),
        ("run tls-confidentiality.ron", 3, "only the handshake"),
        (
            r#"run tls-confidentiality.ron --set services.web.on.get=[Body("1MiB")] --set services.web.tcp.window="64KiB" --set services.client.tcp.window="64KiB""#,
            3,
            "note: the fixed `window`",
        ),
        (
            r#"run eager --set workload=[(clients:1,count:2,node:0,do:Multicast("a"))]"#,
            2,
            "no single response",
        ),
        ("check-history aborted-read.edn", 1, "G1a"),
        ("check-history aborted-read.edn --consistency-models read-uncommitted", 0, "PASS"),
    ] {
        assert_command(&directory, command, code, fragment);
    }
}
