//! Checks the rules of the scenario language against its declarations, so that a new constructor
//! cannot break them.

use std::collections::BTreeMap;

use builtin::builtin_registry;
use format::{FieldDoc, Overrides, ReadResult, Sources, describe, read};
use run::{Run, RunOptions, Verdict};

fn declarations() -> Vec<FieldDoc> {
    describe(builtin_registry().entries())
}

/// Returns the fields directly below `path`, in the order of their declarations.
fn children<'a>(all: &'a [FieldDoc], path: &str) -> Vec<&'a str> {
    let names = all.iter().filter_map(|it| it.path.strip_prefix(path)?.strip_prefix('.'));
    names.filter(|name| !name.contains('.')).collect()
}

fn read_text(text: &str) -> ReadResult {
    let mut sources = Sources::new();
    let file = sources.add("test.ron", text);
    read(&sources, file, &Overrides::default(), builtin_registry().entries())
}

/// Returns a scenario that has `value` at `path`.
fn embed(path: &str, value: &str) -> String {
    let mut text = value.to_owned();
    for segment in path.rsplit('.') {
        text = match segment {
            "scenario" => text,
            _ if segment.starts_with(char::is_uppercase) => format!("{segment}{text}"),
            _ => format!("({segment}: {text})"),
        };
    }
    let protocol = if path.starts_with("scenario.protocol") { "" } else { "protocol: PushGossip," };
    let nodes = if path.starts_with("scenario.nodes") { "" } else { "nodes: 5," };
    format!("(name: \"test\", {nodes} {protocol} {}", &text[1..])
}

/// Each argument has a different invalid value, so its error shows which parameter received it.
fn every_constructor_takes_positional_arguments_before_named_ones(stride: usize) {
    let all = declarations();
    let mut checked = 0;
    let options = all.iter().flat_map(|it| it.options.iter().map(move |name| (it, name)));
    for (field, option) in options.step_by(stride) {
        let mut parameters = children(&all, &format!("{}.{option}", field.path));
        // This entry lists the operations of a protocol.
        parameters.retain(|it| *it != "do");
        let errors = |positional: usize| -> BTreeMap<String, String> {
            let argument = |(index, name)| {
                if index < positional { format!("Zq{index}") } else { format!("{name}: Zq{index}") }
            };
            let arguments: Vec<String> = parameters.iter().enumerate().map(argument).collect();
            let text = embed(&field.path, &format!("{option}({})", arguments.join(", ")));
            let errors = read_text(&text).diagnostics.into_iter();
            let errors = errors.map(|it| (text[it.span.range()].to_owned(), it.title));
            // The first error of each value remains.
            errors
                .rev()
                .filter(|(value, title)| {
                    value.starts_with("Zq") && !title.starts_with("cannot read")
                })
                .collect()
        };
        let named = errors(0);
        if !named.is_empty() {
            checked += 1;
            for positional in [1, parameters.len()] {
                assert_eq!(errors(positional), named, "{}.{option}", field.path);
            }
        }
    }
    assert!(checked > 300 / stride, "only {checked} constructors were reached");
}

in_both_tiers!(every_constructor_takes_positional_arguments_before_named_ones, 5, 1);

#[test]
fn faults_and_workload_entries_share_their_timing_fields() {
    let all = declarations();
    let faults = all.iter().find(|it| it.path == "scenario.faults").expect("faults should exist");
    let paths = faults.options.iter().map(|name| format!("scenario.faults.{name}"));
    for path in paths.chain(["scenario.workload".to_owned()]) {
        let fields = children(&all, &path);
        let has = |name| fields.contains(&name);
        // A drift and a Byzantine behavior describe a node for the whole run.
        let is_permanent = ["Drift", "Byzantine"].iter().any(|it| path.ends_with(it));
        assert!(has("at") || is_permanent, "{path} cannot start");
        // The `for` of an upgrade applies to each of its targets in turn.
        let has_one_period = has("for") && !path.ends_with("Upgrade");
        assert!(has("until") || !has_one_period, "{path} has `for` without `until`");
        assert!(has("until") && has("count") || !has("every"), "{path} cannot stop repeating");
        assert!(has("every") || !has("count"), "{path} has `count` without `every`");
    }
}

#[test]
fn no_time_has_another_name() {
    for field in declarations().iter().filter(|it| it.kind.contains("duration")) {
        let name = field.path.rsplit('.').next().unwrap_or_default();
        let synonyms = ["from", "to", "start", "end", "between", "period", "interval", "heartbeat"];
        let is_synonym = synonyms
            .iter()
            .any(|it| name == *it || name.ends_with("_interval") || name.ends_with("_period"));
        assert!(!is_synonym, "{}: use `at`, `until`, `for` or `every`", field.path);
        let is_period = ["Interval ", "Period "].iter().any(|it| field.doc.starts_with(it));
        assert!(!is_period || name.ends_with("every"), "{}: a period is named `every`", field.path);
    }
}

#[test]
fn one_pass_reports_the_errors_behind_a_misspelled_name() {
    let text = r#"(name: "a", nodes: 3, protocol: BasicMulticast, workload: [(at: 1ms, node: 7, do: Broadcast("a"))],
        faults: [CrashStop(nodes: [0], at: "1 fortnight")], expect: ["always no_duplicaton"])"#;
    let reported: Vec<&str> =
        read_text(text).diagnostics.iter().map(|it| &text[it.span.range()]).collect();
    for error in
        ["BasicMulticast", "7", "Broadcast", "CrashStop", "nodes", "fortnight", "no_duplicaton"]
    {
        assert!(reported.iter().any(|it| it.contains(error)), "{error}: {reported:?}");
    }
}

fn run(fields: &str, expect: &str) -> Run {
    let result = read_text(&format!("(name: \"test\", {fields}, expect: [{expect:?}])"));
    let scenario = result.scenario.unwrap_or_else(|| panic!("{:?}", result.diagnostics));
    run::evaluate(&scenario, RunOptions::default())
}

#[test]
fn outputs_are_matched_by_their_fields() {
    let multicast = r#"nodes: 4, protocol: BestEffortMulticast, links: Assumed(Reliable), network: (latency: 5ms), faults: [Crash(2, at: 0s)],
        workload: [(at: 1ms, node: 0, do: Multicast("a")), (at: 1ms, node: 1, do: Multicast("b"))]"#;
    let clocks = r#"nodes: 3, protocol: ClockedMulticast(clock: Vector), workload: [(at: 1ms, node: 0, do: Send(1, "x"))]"#;
    let register = r#"nodes: 3, protocol: QuorumRegister, workload: [(at: 1ms, node: 0, do: Write("5")), (at: 1s, node: 1, do: Read)]"#;
    let padded = r#"nodes: 3, protocol: EagerMulticast, network: (latency: 500ms), faults: Pause(1, at: 0s, for: 1s),
        workload: (at: 1ms, node: 0, size: 100B, do: Multicast("a"))"#;
    let bank = r#"nodes: 2, protocol: RetryRpc, workload: (at: 1ms, node: 1, do: Call(Deposit("ann", 40)))"#;
    let detector = "nodes: 3, protocol: PerfectDetector, stop: (at: 2s)";
    for (fields, expect, holds) in [
        (bank, "node 1 outputs (balance: 40)", true),
        (bank, "no node outputs Deposit('ann', 40)", false),
        (bank, "no node outputs Deposit('bob', 40)", true),
        (detector, "no node outputs Suspect", true),
        (multicast, "node 3 outputs 'a'", true),
        (multicast, "node 2 outputs 'a'", false),
        (multicast, "node 3 outputs 'c'", false),
        (multicast, "node 3 outputs (origin: 1, payload: 'b') 1 times", true),
        (multicast, "node 3 outputs (origin: 0, payload: 'b')", false),
        (multicast, "node 3 outputs 'a' 2 times", false),
        (multicast, "node 3 outputs 'a' within 6ms", true),
        (multicast, "node 3 outputs 'a' within 5ms", false),
        (multicast, "no node outputs 'c'", true),
        (multicast, "no node outputs 'b'", false),
        (multicast, "some node outputs 'b'", true),
        (clocks, "node 1 outputs (timestamp: (1, 1, 0))", true),
        (clocks, "node 0 outputs (timestamp: (1, 0, 0))", true),
        (clocks, "node 0 outputs 'x'", false),
        (clocks, "node 0 outputs Sent('x')", true),
        (register, "node 1 outputs (value: 5)", true),
        (register, "node 2 outputs '5'", false),
        (register, "node 2 outputs Changed('5')", true),
        (padded, "no node outputs 'a'", false),
        (padded, "node 2 outputs 'a' within 10ms", false),
        (clocks, "node 1 outputs (timestamp: (1, 0, 1))", false),
    ] {
        let expected = if holds { Verdict::Pass } else { Verdict::Fail };
        assert_eq!(run(fields, expect).verdict, expected, "{expect}");
    }
    // A pattern that cannot match proves nothing.
    for pattern in ["(paylod: 'a')", "Deliver(0, 'a')", "Deliver(0)", "(origin: 'db')"] {
        for subject in ["no node", "node 3"] {
            assert_eq!(
                run(multicast, &format!("{subject} outputs {pattern}")).verdict,
                Verdict::Inconclusive,
                "{subject}: {pattern}"
            );
        }
    }
}

/// The receiver is down, so only the sender's echo of its request contains the payload.
#[test]
fn no_spelling_of_a_payload_matches_the_echo_of_a_request() {
    for payload in ["a", "A", "7"] {
        let fields = format!(
            r#"nodes: 2, protocol: ClockedMulticast, links: Assumed(Reliable), faults: Crash(1, at: 0s),
            workload: (at: 1ms, node: 0, do: Send(1, "{payload}"))"#
        );
        for value in [payload.to_owned(), format!("'{payload}'")] {
            let verdict =
                |kind| run(&fields, &format!("some node outputs {kind}(payload: {value})")).verdict;
            assert_ne!(verdict(""), Verdict::Pass, "{value}");
            assert_eq!(verdict("Sent"), Verdict::Pass, "{value}");
        }
    }
}

/// Returns the verdict of a multicast to node 2. `fault` lacks its timing fields and its closing
/// parenthesis.
fn verdict_with(fault: &str, timings: &[&str], latency: &str, stop: u32) -> Verdict {
    let faults = Vec::from_iter(timings.iter().map(|it| format!("{fault}, {it})"))).join(", ");
    let fields = format!(
        r#"nodes: 3, protocol: EagerMulticast, network: (latency: {latency}), workload: (at: 1ms, node: 0, do: Multicast("a")),
        faults: [{faults}], stop: (at: {stop}s)"#
    );
    run(&fields, "eventually agreement within 1s").verdict
}

const REPEATABLE_FAULTS: [&str; 4] =
    ["Pause(2", "Isolate(2", "Partition([[0, 1], [2]]", "Degrade(loss: 1.0"];

#[test]
fn a_repeated_fault_has_the_verdict_of_its_activations() {
    for fault in REPEATABLE_FAULTS {
        for (latency, stop) in [("1ms", 13), ("1ms", 20), ("4s", 19), ("4s", 30)] {
            assert_eq!(
                verdict_with(fault, &["at: 0s, for: 2s, every: 10s, count: 2"], latency, stop),
                verdict_with(fault, &["at: 0s, for: 2s", "at: 10s, for: 2s"], latency, stop),
                "{fault}, {latency}, {stop}"
            );
        }
    }
}

#[test]
fn only_a_series_with_a_limit_extends_deadlines() {
    for fault in ["Pause(2", "Isolate(2", "Partition([[0, 1], [2]]"] {
        for stop in [5, 25, 50] {
            let verdict = |limit| {
                let timing = format!("at: 0s, for: 2s, every: 10s, {limit}");
                verdict_with(fault, &[&timing], "1ms", stop)
            };
            assert_eq!(verdict(""), Verdict::Fail, "{fault}, {stop}");
            for limit in ["count: 4", "count: 100", "until: 31s", "until: 1h, count: 9"] {
                let once = verdict_with(fault, &["at: 0s, for: 2s"], "1ms", stop);
                assert_eq!(verdict(limit), once, "{fault}, {limit}, {stop}");
            }
        }
    }
}

#[test]
fn a_run_that_reaches_the_memory_limit_reports_no_steps() {
    for memory in ["512KiB", "1MiB", "2MB", "8MiB"] {
        let fields = format!(
            r#"nodes: 16, network: (latency: Uniform(1us, 5us)), links: Assumed(Authenticated), protocol: Bracha,
            workload: (every: 20us, count: 40, size: 1KiB, node: 0, do: Multicast("a")), stop: (memory: {memory})"#
        );
        assert_ne!(run(&fields, "steps <= 2").verdict, Verdict::Pass, "{memory}");
    }
}

#[test]
fn a_root_of_a_perfect_power_is_exact() {
    for base in 2..20_u64 {
        let square = base.pow(2);
        let cube = base.pow(3);
        let errors =
            format!("abs(floor({cube}^(1/3)) - {base}) + abs(ceil({square}^1.5) - {cube})");
        let run = run("nodes: 1, protocol: PushGossip", &format!("messages == {errors}"));
        assert_eq!(run.verdict, Verdict::Pass, "{base}");
    }
}

#[test]
fn a_fix_for_a_value_keeps_the_value() {
    for (wrong, right) in [("1 s", "1s"), ("k*2ms", "\"k*2ms\""), ("2*k * 1ms", "\"2*k * 1ms\"")] {
        let text = |value| {
            format!(
                r#"(name: "a", params: {{"k": 1}}, nodes: 3, protocol: Raft, faults: [Crash(0, at: {value})])"#
            )
        };
        let mut fixed = text(wrong);
        let [error] = &read_text(&fixed).diagnostics[..] else {
            panic!("{wrong} should have one error")
        };
        for (range, replacement) in &error.help.as_ref().expect("there should be a fix").1 {
            fixed.replace_range(range.clone(), replacement);
        }
        assert_eq!(fixed, text(right));
    }
}

/// The cost of a request must not depend on how long the run continues after it.
#[test]
fn the_cost_of_a_request_excludes_background_traffic() {
    for (nodes, seconds) in [(3, 2), (5, 9), (8, 30)] {
        let fields = format!(
            r#"nodes: {nodes}, protocol: LazyMulticast, stop: (at: {seconds}s, when: Never),
            workload: [(at: 1ms, node: 0, do: Multicast("a")), (at: 1s, node: 1, do: Multicast("b"))]"#
        );
        let run = run(&fields, &format!("messages_per_request == {}", nodes - 1));
        assert_eq!(run.verdict, Verdict::Pass, "{fields}");
        assert!(run.metrics.traffic.is_some_and(|it| it.background > 0));
    }
    let raft = |fault| {
        format!(
            r#"nodes: 5, protocol: Raft, workload: (at: 1s, node: 0, do: Append("a")), faults: {fault}, stop: (at: 5s)"#
        )
    };
    assert_eq!(
        run(&raft("Crash(All, at: 3s)"), "messages_per_request <= 20").verdict,
        Verdict::Pass
    );
    // Without the request, this fault does not fire, so the difference between the runs means
    // nothing.
    assert_eq!(
        run(&raft("Crash(0, when: AfterWrites(4))"), "background_sends >= 0").metrics.traffic,
        None
    );
}

#[test]
fn no_fix_changes_a_percentile() {
    let text =
        r#"(name: "a", nodes: 3, protocol: Raft, network: (latency: LogNormal(1ms, p95: 9ms)))"#;
    let helps = Vec::from_iter(read_text(text).diagnostics.into_iter().filter_map(|it| it.help));
    assert_eq!(helps, [("did you mean `p99`?".to_owned(), Vec::new())]);
}
