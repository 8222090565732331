//! Tests of sweep axes and sweep assertions, and of their diagnostics.

use super::*;

/// Returns a scenario with three parameters and the given `sweep`.
fn with_sweep(sweep: &str) -> String {
    scenario_with(&format!(
        "params: {{ \"n\": 5, \"k\": 2, \"mode\": \"ring\" }}, sweep: ({sweep}),"
    ))
}

fn values(axis: &str) -> Vec<String> {
    let scenario = Fixture::new(&with_sweep(&format!("vary: {{ \"n\": {axis} }}"))).scenario();
    let axis = &scenario.sweep.axes[0];
    assert_eq!(axis.name, "n");
    axis.values.iter().map(ToString::to_string).collect()
}

#[test]
fn axis_accepts_lists_progressions_and_spaced_values() {
    for (axis, expected) in [
        ("[4, 8, 16..=64]", "4 8 16 32 64"),
        ("[4, 8, 16..=100]", "4 8 16 32 64"),
        ("[4, 7, 10..=16]", "4 7 10 13 16"),
        ("[1, 2, 3..=5, 100]", "1 2 3 4 5 100"),
        ("[64, 32, 16..=4]", "64 32 16 8 4"),
        ("[10, 8, 6..=1]", "10 8 6 4 2"),
        ("[0, 0.1, 0.2..=0.3]", "0 0.1 0.2 0.3"),
        ("[0.1, 0.2, 0.3..=0.6]", "0.1 0.2 0.3 0.4 0.5 0.6"),
        ("[0.4, 0.3, 0.2..=0]", "0.4 0.3 0.2 0.1 0"),
        ("[1000.05, 1000.1, 1000.15..=1000.2]", "1000.05 1000.1 1000.15 1000.2"),
        ("[0.1, 0.3, 0.9..=8.1]", "0.1 0.3 0.9 2.7 8.1"),
        ("[1, 0.1, 0.01..=0.0001]", "1 0.1 0.01 0.001 0.0001"),
        ("[1024, 1048576, 1073741824..=1099511627776]", "1024 1048576 1073741824 1099511627776"),
        ("0..=3", "0 1 2 3"),
        ("[0..=3]", "0 1 2 3"),
        ("[0..=2, 7]", "0 1 2 7"),
        ("7", "7"),
        ("[0.0, 0.05, 0.1]", "0 0.05 0.1"),
        ("Lin(0.0, 0.2, 5)", "0 0.05 0.1 0.15 0.2"),
        ("Lin(3, 1, 3)", "3 2 1"),
        ("Lin(\"5ms\", \"25ms\", 3)", "5ms 15ms 25ms"),
        ("Log(\"1ms\", \"1s\", 4)", "1ms 10ms 100ms 1s"),
        ("Log(1, 1000, 7)", "1 3 10 32 100 316 1000"),
        ("Log(1, 4, 10)", "1 2 3 4"),
        ("Log(0.01, 1.0, 3)", "0.01 0.1 1"),
        ("[\"ring\", \"star\"]", "ring star"),
        ("[true, false]", "true false"),
        ("[1_000, 2_000]", "1000 2000"),
    ] {
        assert_eq!(values(axis).join(" "), expected, "{axis}");
    }
}

#[test]
fn geometric_progression_includes_a_bound_with_many_digits() {
    assert_eq!(values("[708, 743.4, 780.57..=996.227099240625]")[7..], ["996.227099240625"]);
}

#[test]
fn string_parameter_is_not_parsed_as_range() {
    let text = scenario_with(
        "params: { \"rack\": \"1-2\" }, sweep: (vary: { \"rack\": [\"1-2\", \"1-3\", \"b\"] }),",
    );
    let scenario = Fixture::new(&text).scenario();
    let values = scenario.sweep.axes[0].values.iter();
    let values: Vec<String> = values.map(ToString::to_string).collect();
    assert_eq!(values, ["1-2", "1-3", "b"]);
    assert_eq!(scenario.params, [("rack".to_owned(), "1-2".to_owned())]);
}

#[test]
fn command_line_axes_need_no_brackets_and_take_precedence() {
    let file = with_sweep("vary: { \"n\": [1, 2], \"k\": 0..=1 }, seeds: 3");
    let axes = |arguments: &[&str]| -> Vec<String> {
        let mut fixture = Fixture::new(&file);
        for argument in arguments {
            let source = fixture.sources.add("-s", *argument);
            fixture.overrides.axes.push(source);
        }
        let format_axis = |axis: &SweepAxis| {
            let values: Vec<String> = axis.values.iter().map(ToString::to_string).collect();
            format!("{}={}", axis.name, values.join(","))
        };
        fixture.scenario().sweep.axes.iter().map(format_axis).collect()
    };
    assert_eq!(axes(&[]), ["n=1,2", "k=0,1"]);
    assert_eq!(axes(&["n=4, 8,16..=64"]), ["n=4,8,16,32,64", "k=0,1"]);
    assert_eq!(axes(&["mode=ring,star", "k=[5]"]), ["n=1,2", "k=5", "mode=ring,star"]);
    assert_eq!(axes(&["k=Lin(0.0, 1.0, 3)", "k=0..=2"]), ["n=1,2", "k=0,1,2"]);
    for seeds in ["100..=119", "[100..=119]"] {
        let fixture = Fixture::new(&file).set(&format!("sweep.seeds={seeds}"));
        let seeds = fixture.scenario().sweep.seeds;
        assert_eq!(seeds, SweepSeeds::Explicit((100..=119).collect()));
    }
    for seeds in ["9,1,5..=6", "[9, 1, 5..=6]", "[9, 1, 5, 6]"] {
        let fixture = Fixture::new(&file).set(&format!("sweep.seeds={seeds}"));
        let seeds = fixture.scenario().sweep.seeds;
        assert_eq!(seeds, SweepSeeds::Explicit(vec![9, 1, 5, 6]));
    }
    assert_eq!(axes(&["n=4..=6", "k=0..=1"]), ["n=4,5,6", "k=0,1"]);
    let fixture = Fixture::new(&file).set("sweep.seeds=100..=119").set("sweep.vary.n=[9]");
    let sweep = fixture.scenario().sweep;
    assert_eq!(
        (sweep.seeds.clone(), sweep.seeds.count()),
        (SweepSeeds::Explicit((100..=119).collect()), 20)
    );
    assert_eq!(sweep.axes[0].values, [Value::Number(9.0)]);
}

#[test]
fn rejects_invalid_sweeps() {
    for (sweep, expected) in [
        (
            "vary: { \"n\": 0..3 }",
            "S105]: a range must use `..=` (write `0..=2`, which excludes 3, or `0..=3` to include \
             it)",
        ),
        ("vary: { \"n\": [4, 8, 16..=1] }", "S140]: this range is empty"),
        ("vary: { \"n\": [4, 8..=16] }", "S140]: a progression requires three terms"),
        (
            "vary: { \"n\": [1, 2, 5..=9] }",
            "S140]: cannot infer the step of this range (list the values explicitly)",
        ),
        (
            "vary: { \"n\": [3, 3, 3..=9] }",
            "S140]: cannot infer the step of this range (list the values explicitly)",
        ),
        (
            "vary: { \"n\": [\"a\", 1..=3] }",
            "S140]: a range can only follow numbers with the same unit",
        ),
        ("vary: { \"n\": 0..=20000 }", "S140]: an axis can have at most 10000 values"),
        ("vary: { \"n\": [] }", "S140]: an axis requires at least one value"),
        ("vary: { \"n\": Lin(0, 1) }", "S140]: expected `Lin(from, to, count)`"),
        (
            "vary: { \"n\": Lin(0, 1, 1) }",
            "S140]: the count of an axis must be an integer from 2 to 10000",
        ),
        (
            "vary: { \"n\": Log(0, 1, 3) }",
            "S140]: the bounds of a logarithmic axis must be positive",
        ),
        ("vary: { \"n\": Exp(0, 1, 3) }", "S140]: invalid axis for `n`"),
        ("vary: { \"n\": [[1]] }", "S140]: invalid value for axis `n`"),
        ("vary: { \"n\": [1, 2, 1] }", "S106]: axis `n` contains the value 1 twice"),
        ("vary: { \"modes\": [1] }", "S102]: unknown parameter `modes` (did you mean `mode`?)"),
        ("vary: [1]", "S104]: `vary` must be a map, `{ \"n\": [4, 8, 16..=64] }`"),
        (
            "vary: { \"n\": [1, 2], \"k\": [1] }, zip: [\"n\", \"k\"]",
            "S140]: zipped axes must have the same number of values",
        ),
        ("vary: { \"n\": [1, 2] }, zip: [\"n\", \"k\"]", "S102]: unknown axis `k`"),
        ("where: \"k + n\"", "S112]: `where` requires a Boolean expression"),
        ("where: \"k < m\"", "S112]: unknown parameter or function `m`"),
        ("measure: [\"mesages\"]", "S130]: `mesages` is not a metric (did you mean `messages`?)"),
        (
            "theory: { \"mesages\": \"n\" }",
            "S130]: `mesages` is not a metric (did you mean `messages`?)",
        ),
        ("theory: { \"messages\": \"n < 3\" }", "S140]: invalid prediction"),
        ("theory: { \"messages\": [(3, 2), 4] }", "S140]: invalid prediction"),
        ("theory: { \"delivery_latency\": \"n\" }", "S140]: invalid prediction"),
        ("theory: [1]", "S104]: `theory` must be a map, `{ \"messages\": \"n*(n-1)\" }`"),
        ("seeds: 0", "S105]: `seeds` is out of range"),
        ("seeds: 5..=3", "S140]: invalid list of seeds"),
        ("seeds: [5, 5]", "S140]: invalid list of seeds"),
        ("sneeds: 5", "S101]: `sweep` has no field `sneeds` (did you mean `seeds`?)"),
        ("expect: [\"messages <= 3\"]", "S141]: invalid sweep assertion"),
        ("expect: [\"mean(messages)\"]", "S141]: invalid sweep assertion"),
        ("expect: [\"mean(messages) <= 5ms\"]", "S141]: invalid sweep assertion"),
        ("expect: [\"mean(delivery_latency) <= 5ms\"]", "S141]: invalid sweep assertion"),
        ("expect: [\"mean(p99(delivery_latency)) <= 5\"]", "S141]: invalid sweep assertion"),
        ("expect: [\"mean(p100(delivery_latency)) <= 5ms\"]", "S141]: invalid sweep assertion"),
        ("expect: [\"mean(p99(messages)) <= 5\"]", "S141]: invalid sweep assertion"),
        (
            "expect: [\"mean(mesages) <= 5\"]",
            "S130]: `mesages` is not a metric (did you mean `messages`?)",
        ),
        ("expect: [\"mean(messages) <= m\"]", "S112]: unknown parameter or function `m`"),
        (
            "expect: [\"mean(messages) <= n where k\"]",
            "S112]: `where` requires a Boolean expression",
        ),
        ("expect: [\"exponent(messages) in 1..=2\"]", "S141]: invalid sweep assertion"),
        ("expect: [\"exponent(messages, m) in 1..=2\"]", "S102]: unknown parameter `m`"),
        ("expect: [\"exponent(messages, n) in 1\"]", "S141]: invalid sweep assertion"),
        ("expect: [\"exponent(messages, n) < 1\"]", "S141]: invalid sweep assertion"),
    ] {
        let diagnostics = Fixture::new(&with_sweep(sweep)).short_diagnostics();
        let [diagnostic] = &diagnostics[..] else {
            panic!("{sweep}: {diagnostics:?}");
        };
        let message = diagnostic.split_once("error[").map_or("", |(_, message)| message);
        assert_eq!(message, expected, "{sweep}");
    }
}

#[test]
fn error_location_is_exact() {
    let text = with_sweep("expect: [\"exponent(messages, m) in 1..=2\"]");
    let rendered = Fixture::new(&text).rendered_diagnostics();
    assert!(
        rendered.contains("                                   ^ unknown parameter")
            || rendered.contains("^ unknown parameter"),
        "{rendered}"
    );
    let column = text
        .lines()
        .nth(2)
        .and_then(|line| line.find(", m)"))
        .expect("line 3 should contain the assertion")
        + 3;
    assert!(rendered.contains(&format!("test.ron:3:{column}")), "{rendered}");
}

/// The `sweep` field affects neither the scenario of a single run nor its resolved text.
#[test]
fn single_run_ignores_sweep() {
    let without_sweep =
        Fixture::new(&scenario_with("params: { \"n\": 5, \"k\": 2, \"mode\": \"ring\" },"))
            .scenario();
    let fixture = Fixture::new(&with_sweep(
        "vary: { \"n\": [1, 2] }, seeds: 3, expect: [\"mean(messages) <= n\"]",
    ));
    let scenario = fixture.scenario();
    assert_eq!(scenario.resolved_text(), without_sweep.resolved_text());
    assert_eq!(comparable_text(&scenario), comparable_text(&without_sweep));
    assert_eq!(scenario.sweep.expect[0].text, "mean(messages) <= n");
}

#[test]
fn where_condition_filters_points_before_they_are_read() {
    let fixture = Fixture::new(&with_sweep("vary: { \"n\": [1, 2] }"));
    let is_included = |fixture: &Fixture, condition: &str| {
        includes_point(&fixture.sources, fixture.file, &fixture.overrides, condition)
    };
    assert_eq!(is_included(&fixture, "k < n"), Ok(true));
    let fixture = fixture.param("n=2");
    assert_eq!(is_included(&fixture, "k < n"), Ok(false));
    let diagnostics =
        is_included(&fixture, "k / (n - 2) > 1").expect_err("division by zero should be an error");
    assert_eq!(diagnostics[0].code, Code::S112);
}

/// Any corruption of a valid sweep yields a scenario or diagnostics, and never a panic.
fn check_corrupted_sweeps(stride: usize) {
    let valid = "vary: { \"n\": [4, 8, 16..=64], \"k\": Log(1, 9, 3), \"mode\": [\"ring\"] }, zip: \
        [\"n\"], where: \"k < n\", seeds: 1..=3, expect: [\"exponent(messages, n) in 1.9..=2.1 \
        where k > 1\", \"p05(p99(delivery_latency)) <= 5ms\"]";
    assert_eq!(Fixture::new(&with_sweep(valid)).short_diagnostics(), Vec::<String>::new());
    let check = |sweep: &str| {
        let result = Fixture::new(&with_sweep(sweep)).read();
        assert!(result.scenario.is_some() || !result.diagnostics.is_empty(), "{sweep}");
    };
    for offset in (0..valid.len()).step_by(stride) {
        check(&valid[..offset]);
        for replacement in ["", "(", "]", "\"", ".", "..", "-", "9", "e", ",", "é", " where "] {
            check(&format!("{}{replacement}{}", &valid[..offset], &valid[offset + 1..]));
        }
    }
}

#[test]
fn corrupted_sweep_never_panics() {
    check_corrupted_sweeps(5);
}

#[test]
#[ignore = "slow: corrupts every offset"]
fn sweep_corrupted_at_any_offset_never_panics() {
    check_corrupted_sweeps(1);
}
