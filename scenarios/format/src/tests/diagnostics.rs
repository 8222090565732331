//! Tests that all errors are reported together, at the right location and with a suggested fix.

use kernel::time::SimDuration;

use registry::LinkGuarantee;

use super::*;

#[test]
fn all_errors_are_reported_together() {
    let text = r#"(
    name: "bad name", nodes: 10, colour: 3,
    protocol: PushGosip(fanout: 3),
    network: (los: 0.1, latency: Uniform(min: "1ms"), duplicate: 2),
    faults: [Crash(node: 12, at: 5), Crash(), Krash(node: 1)],
    stop: (at: "5 parsecs"), trace: Ful,
    variants: { "v": (nodes: 0) },
)"#;
    assert_eq!(
        Fixture::new(text).short_diagnostics(),
        [
            "test.ron:2:11: error[S105]: invalid scenario name `bad name`",
            "test.ron:2:34: error[S101]: a scenario has no field `colour`",
            "test.ron:3:15: error[S102]: unknown protocol `PushGosip` (did you mean `PushGossip`?)",
            "test.ron:4:15: error[S101]: `network` has no field `los` (did you mean `loss`?)",
            "test.ron:4:34: error[S103]: missing field `max`",
            "test.ron:4:66: error[S105]: `duplicate` is out of range",
            "test.ron:5:26: error[S120]: node 12 does not exist",
            "test.ron:5:34: error[S110]: duration is missing a unit (add one of the units ns, us, \
             ms, s, min, h)",
            "test.ron:5:38: error[S103]: missing field `node`",
            "test.ron:5:38: error[S103]: `Crash` requires a trigger (add a time such as `at: \
             \"0s\"`, or an event in `when`)",
            "test.ron:5:47: error[S102]: unknown fault `Krash` (did you mean `Crash`?)",
            "test.ron:5:47: error[S103]: `Crash` requires a trigger (add a time such as `at: \
             \"0s\"`, or an event in `when`)",
            "test.ron:6:16: error[S111]: unknown time unit",
            "test.ron:6:37: error[S102]: unknown trace `Ful` (did you mean `Full`?)",
            "test.ron:7:30: error[S105]: `nodes` is out of range",
        ]
    );
}

/// Returns the diagnostics of a text, except those for the fields of a scenario.
fn syntax_errors(text: &str) -> Vec<String> {
    let mut all = Fixture::new(text).short_diagnostics();
    all.retain(|it| it.contains("error[S00"));
    all
}

#[test]
fn a_syntax_error_is_reported_at_its_cause() {
    for (text, message) in [
        (
            "(name: \"a\"\n  nodes: 3)",
            "1:11: error[S001]: missing comma (separate fields and values with commas)",
        ),
        (
            "(a: Crash(node: 0, \"1s\"))",
            "1:20: error[S003]: a positional argument follows a named one",
        ),
        (
            "(a: [node: 0, 3])",
            "1:6: error[S003]: list items cannot be named (enclose fields in parentheses, even \
             inside a list: `[(at: ..)]`)",
        ),
        (
            "(a: [1 /* x */\n 2])",
            "1:7: error[S001]: missing comma (separate fields and values with commas)",
        ),
        (
            "Scenario { name: \"a\" }",
            "1:10: error[S002]: fields must be enclosed in parentheses (RON uses `( )` for fields \
             and `{ }` for maps with quoted keys)",
        ),
        (
            "(a: Eager { b: 1 })",
            "1:11: error[S002]: fields must be enclosed in parentheses (RON uses `( )` for fields \
             and `{ }` for maps with quoted keys)",
        ),
        ("(a: [1, 2)", "1:10: error[S003]: mismatched brackets: `[` is closed by `)`"),
        ("(a: [1, 2]", "1:1: error[S003]: unclosed `(`"),
        ("(a: 1))", "1:7: error[S003]: unexpected closing `)`"),
        ("(a: \"b)", "1:1: error[S003]: unclosed `(`"),
        ("\"b", "1:1: error[S003]: unterminated string"),
        ("(a: 1) b", "1:8: error[S003]: unexpected trailing input"),
        ("(a: @)", "1:5: error[S003]: unexpected `@`"),
        ("", "1:1: error[S003]: empty input"),
        ("// only this", "1:13: error[S003]: unexpected end of input"),
        ("/* (", "1:1: error[S003]: unterminated comment"),
    ] {
        assert_eq!(syntax_errors(text), [format!("test.ron:{message}")], "{text}");
    }
}

#[test]
fn suggests_fixes_for_other_spellings() {
    let first = |text: &str| Fixture::new(&scenario_with(text)).short_diagnostics().remove(0);
    for (text, message) in [
        (
            "faults: [Crash(node: 0, at: \"1ms\", restart: \"1s\")],",
            "`Crash` has no field `restart` (did you mean `until`?)",
        ),
        (
            "faults: [Isolate(node: 0, at: \"1ms\", heal: \"1s\")],",
            "`Isolate` has no field `heal` (did you mean `until`?)",
        ),
        (r#"faults: [Crash(node: 0, when: After("1ms"))],"#, "replace `when` with `at"),
        (r#"duration: "5s","#, "write `stop: (at"),
        ("links: Perfect,", "(did you mean `Reliable`?)"),
        ("network: (latency: \"soon\"),", "must start with a number"),
    ] {
        let actual = first(text);
        assert!(actual.contains(message), "{actual}");
    }
}

/// Syntax borrowed from Python, JSON or C gets a specific error and never an incorrect suggested
/// fix.
#[test]
fn suggests_fixes_for_syntax_from_other_languages() {
    for (text, message) in [
        ("(a: n - 1)", "1:5: error[S003]: expressions must be quoted (add quotes)"),
        ("(a: n*2)", "1:5: error[S003]: expressions must be quoted (add quotes)"),
        ("(a: 'tea')", "1:5: error[S003]: strings must use double quotes (write it like this)"),
        (
            "(a: 1;\n b: 2)",
            "1:6: error[S001]: missing comma (separate fields and values with commas)",
        ),
        (
            "(\"a\": 1)",
            "1:2: error[S003]: field names must not be quoted (structs use parentheses and \
             unquoted names; maps use braces and quoted keys)",
        ),
        ("# hello\n(a: 1)", "1:1: error[S003]: invalid RON syntax (write it like this)"),
        ("(a = 1)", "1:4: error[S003]: missing colon after the field name (write `name: value`)"),
        ("(a: \"b,\n c: \"d\")", "1:5: error[S003]: unterminated string"),
    ] {
        assert_eq!(syntax_errors(text), [format!("test.ron:{message}")], "{text}");
    }
}

/// The shell removes the quotes from `--set stop.at="3ms"`.
#[test]
fn quotes_are_optional_on_the_command_line() {
    let fixture = Fixture::new(EAGER_SENDER_CRASH).set("stop.at=3ms").set("stop.events=2*n");
    let stop = fixture.scenario().stop;
    assert_eq!((stop.at, stop.events), (SimDuration::from_millis(3), 10));
}

#[test]
fn command_line_errors_render_like_file_errors() {
    let fixture = Fixture::new(EAGER_SENDER_CRASH).variant("no-rely").param("m=3");
    assert_eq!(
        fixture.rendered_diagnostics(),
        "\
error[S102]: unknown variant `no-rely`
 --> --variant:1:1
  |
1 | no-rely
  | ^^^^^^^ unknown name
  |
help: did you mean `no-relay`?
  |
1 | no-relay
  |       +
note: variants of this scenario: no-relay"
    );
    let fixture = Fixture::new(EAGER_SENDER_CRASH)
        .param("m=3")
        .param("k=2 * fanout")
        .set("network.los=0.2")
        .set("faults.7.at=\"1ms\"")
        .set("seed.x=1")
        .set("trace=[")
        .set("nonsense")
        .expect("always agreement");
    assert_eq!(
        fixture.short_diagnostics(),
        [
            "-p:1:1: error[S102]: unknown parameter `m`",
            "-p:1:7: error[S112]: unknown parameter or function `fanout`",
            "--set:1:9: error[S101]: `network` has no field `los` (did you mean `loss`?)",
            "--set:1:8: error[S101]: `faults` has no item `7`",
            "--set:1:6: error[S101]: `seed` has no field `x`",
            "--set:1:7: error[S003]: unclosed `[`",
            "--set:1:1: error[S003]: expected PATH=VALUE",
            "--expect:1:1: error[S131]: `agreement` cannot be used with `always`: RB4 is a \
             liveness property (write `eventually agreement within 1s`)",
        ]
    );
}

#[test]
fn assertion_errors_point_inside_the_string() {
    for (assertion, message) in [
        ("eventually agreement within 5", "29: error[S110]"),
        ("eventually agreement within soon", "29: error[S111]"),
        ("eventually agreement", "21: error[S132]"),
        (
            "eventually no_creation within 1s",
            "1: error[S131]: `no_creation` cannot be used with `eventually`: RB3 is a safety \
             property (write `always no_creation`)",
        ),
        ("agreement", "1: error[S132]"),
        (
            "delivery_rate >= 0.999",
            "1: error[S130]: `delivery_rate` is not a metric, property or parameter (did you mean \
             `delivery_ratio`?)",
        ),
        ("messages =< 3", "10: error[S112]"),
        ("p100(messages) < 3", "1: error[S132]"),
        ("messages(7) < 3", "10: error[S132]"),
        ("p50(messages) < 3", "1: error[S132]"),
        ("delivery_latency <= 1s", "1: error[S132]"),
        ("p0(delivery_latency) <= 1s", "1: error[S132]"),
        ("p998(delivery_latency) <= 1s", "1: error[S132]"),
        ("p99(delivery_latency) <= 5", "25: error[S132]"),
        ("messages <= 3 where n", "20: error[S112]"),
        ("messages <= 3 where m < 4", "21: error[S112]"),
        ("messages <= n /  0", "15: error[S112]"),
        ("always delivered_via_relay", "8: error[S130]"),
        ("sometimes messages", "11: error[S130]"),
        ("always no_creation now", "20: error[S132]"),
        ("", "1: error[S132]"),
    ] {
        let actual = Fixture::new(EAGER_SENDER_CRASH).expect(assertion).short_diagnostics();
        assert!(actual[0].starts_with(&format!("--expect:1:{message}")), "{assertion}: {actual:?}");
        let text =
            EAGER_SENDER_CRASH.replace("\"always no_creation\"", &format!("\"{assertion}\""));
        assert_eq!(Fixture::new(&text).short_diagnostics().len(), 1, "{assertion}");
    }
}

#[test]
fn unknown_node_error_shows_cluster_size() {
    let text = "(
    name: \"rumour\", protocol: PushGossip,
    params: { \"n\": 64, \"fanout\": 3 },
    nodes: \"n\",
    faults: [Crash(node: 64, at: \"5ms\")],
)";
    assert_eq!(
        Fixture::new(text).rendered_diagnostics(),
        "\
error[S120]: node 64 does not exist
 --> test.ron:5:26
  |
3 |     params: { \"n\": 64, \"fanout\": 3 },
  |               ------- because n is 64
4 |     nodes: \"n\",
  |     ---------- 64 nodes
5 |     faults: [Crash(node: 64, at: \"5ms\")],
  |                          ^^ nodes are numbered 0 to 63"
    );
}

#[test]
fn misspelled_field_error_matches_documentation() {
    let text = "(\n    name: \"gossip\", nodes: 3, protocol: PushGossip,\n    network: (latency: \
        Fixed(\"10ms\"), los: 0.1),\n)";
    assert_eq!(
        Fixture::new(text).rendered_diagnostics(),
        "\
error[S101]: `network` has no field `los`
 --> test.ron:3:39
  |
3 |     network: (latency: Fixed(\"10ms\"), los: 0.1),
  |                                       ^^^ unknown field
  |
help: did you mean `loss`?
  |
3 |     network: (latency: Fixed(\"10ms\"), loss: 0.1),
  |                                          +
note: fields of `network`: latency, loss, duplicate, corrupt, fifo, bandwidth, queue, checksum, uplink, downlink, mtu, between, hosts, regions, late   (`stormglass explain scenario.network`)"
    );
}

#[test]
fn error_on_long_line_keeps_its_column() {
    let text = format!(
        "(name: \"a\", nodes: 3, about: \"{}\", protocol: PushGossip, colour: 3)",
        "x".repeat(200)
    );
    let rendered = Fixture::new(&text).rendered_diagnostics();
    let column = text.find("colour").unwrap() + 1;
    assert!(rendered.contains(&format!(" --> test.ron:1:{column}\n  |\n1 | …x")), "{rendered}");
}

#[test]
fn warns_about_events_after_stop_time() {
    let text = scenario_with(
        "faults: [Crash(node: 0, at: \"50s\")],\n    workload: [(at: \"1min\", node: 0, do: \
         Multicast(\"x\"))],\n    stop: (at: \"10s\"),",
    );
    assert_eq!(
        Fixture::new(&text).short_diagnostics(),
        [
            "test.ron:3:14: warning[W201]: this fault never fires: crash at 50s, but the run stops \
             at 10s (line 5)",
            "test.ron:4:16: warning[W201]: this workload entry never runs: it starts at 1min, but \
             the run stops at 10s (line 5)",
        ]
    );
    assert!(Fixture::new(&text).read().scenario.is_some());
}

#[test]
fn json_output_has_one_object_per_diagnostic() {
    let fixture = Fixture::new("(name: \"a\", nodes: 3, protocol: PushGossip, trace: \"Full\")");
    let diagnostics = fixture.read().diagnostics;
    assert_eq!(
        render_diagnostic_json(&fixture.sources, &diagnostics[0]),
        "{\"file\":\"test.ron\",\"line\":1,\"column\":52,\"severity\":\"error\",\"code\":\"S104\",\"message\":\"`trace` \
         must be a name, not a string\",\"label\":\"found a string\",\"help\":\"remove the \
         quotes\",\"notes\":[]}"
    );
}

#[test]
fn links_must_meet_protocol_requirements() {
    let codes = |field: &str| -> Vec<String> {
        Fixture::new(&scenario_with(field))
            .read()
            .diagnostics
            .iter()
            .map(|diagnostic| format!("{} {}", diagnostic.code, diagnostic.title))
            .collect()
    };
    assert_eq!(
        codes("links: FairLoss,"),
        ["S121 `EagerMulticast` requires Reliable links, but FairLoss links may lose messages"]
    );
    assert_eq!(codes("links: Weaker(FairLoss),"), [""; 0]);
    assert_eq!(codes("links: Reliable,"), [""; 0]);
}

/// Asserts that `field` produces exactly one diagnostic, and returns its message.
fn single_diagnostic(field: &str) -> String {
    let actual = Fixture::new(&scenario_with(field)).short_diagnostics();
    assert_eq!(actual.len(), 1, "{field}: {actual:#?}");
    let (_, message) = actual[0].split_once(": ").unwrap();
    message.to_owned()
}

#[test]
fn rejects_invalid_faults() {
    for (fault, message) in [
        ("Partition(groups: [[0, 1], 1..=3], at: \"1s\")", "error[S106]: node 1 is in two groups"),
        (
            "Partition(groups: [All], at: \"1s\")",
            "error[S103]: `Partition` requires at least two groups (list both sides, as in \
             `groups: [[0, 1], [2, 3, 4]]`)",
        ),
        (
            "Isolate(node: 0, at: \"1s\", until: \"2s\", for: \"1s\")",
            "error[S106]: `until` and `for` are mutually exclusive",
        ),
        (
            "OneWay(from: 0, to: 1)",
            "error[S103]: `OneWay` requires a trigger (add a time such as `at: \"0s\"`, or an \
             event in `when`)",
        ),
        (
            "MajorityRing(when: AfterSends(3))",
            "error[S102]: `AfterSends` counts the events of one node, but this fault requires a \
             cluster-wide trigger",
        ),
        (
            "Crash(node: 0, when: AfterSends(3), until: \"2s\")",
            "error[S106]: `until` is an absolute time, but the start time of this fault is unknown \
             (use `for`, or `count` for a fault that repeats)",
        ),
        (
            "Crash(node: 0, at: \"2s\", disk: Lost)",
            "error[S103]: `disk` has no effect because this node never restarts (add `for: \"1s\"` \
             to restart the node 1s after the crash)",
        ),
        (
            "Crash(node: 0, at: \"2s\", until: \"2s\")",
            "error[S105]: this fault ends before it starts",
        ),
        (
            "Pause(node: 0, at: Uniform(\"1s\", \"3s\"), until: \"2s\")",
            "error[S105]: this fault ends before it starts",
        ),
        (
            "Slow(node: 0, processing: Fixed(\"1ms\"), until: \"0s\")",
            "error[S105]: this fault ends before it starts",
        ),
        (
            "Pause(node: 0, at: \"1s\")",
            "error[S103]: `Pause` requires an end (add `until` or `for`)",
        ),
        ("Pause(node: 0, at: \"1s\", for: \"0s\")", "error[S105]: `for` must be greater than zero"),
        (
            "Pause(node: 0, at: \"-1s\", for: \"1s\")",
            "error[S111]: this duration cannot have a sign (write a time from the start of the \
             run, or a length)",
        ),
        (
            "Crash(node: 0, when: Mark(\"delivered_via_rela\"))",
            "error[S130]: the protocol has no mark `delivered_via_rela` (did you mean \
             `delivered_via_relay`?)",
        ),
        (
            "Omission(node: 0)",
            "error[S103]: this `Omission` never drops a message (set `send` or `receive` to a \
             probability greater than zero)",
        ),
        (
            "Byzantine(node: 0, behavior: [])",
            "error[S103]: `Byzantine` requires at least one behavior (add a behavior, such as \
             `behavior: [Silent()]`)",
        ),
        ("Byzantine(node: 0)", "error[S103]: missing field `behavior`"),
        (
            "Byzantine(node: 0, behavior: [Equivocate(values: [\"a\"])])",
            "error[S105]: `values` must be empty or contain two strings (write `values: [\"a\", \
             \"b\"]` to replace `a` with `b` for some receivers)",
        ),
        ("Byzantine(node: 0, behavior: [Forge(sender: 5)])", "error[S120]: node 5 does not exist"),
        ("Drift(node: 0, ppm: -1_000_000)", "error[S105]: `ppm` is out of range"),
        ("Drift(node: 0, ppm: 0)", "error[S105]: `ppm` must not be zero"),
        (
            "Skew(node: 0, by: \"1s\", within: \"1s\")",
            "error[S106]: `Skew` requires either `by` or `within`",
        ),
        ("Skew(node: 0)", "error[S103]: `Skew` requires either `by` or `within`"),
        (
            "Skew(node: 0, by: 5)",
            "error[S110]: duration is missing a unit (add one of the units ns, us, ms, s, min, h)",
        ),
        ("Step(node: 0, by: \"0s\", at: \"1s\")", "error[S105]: `by` must not be zero"),
        ("FailingDisk(node: 0, p: 0)", "error[S105]: `p` must be greater than zero"),
        ("SlowDisk(node: 0, latency: Empirical([]))", "error[S105]: invalid delay distribution"),
        (
            "FullDisk(node: 0, capacity: 4096)",
            "error[S113]: `capacity` must be a size with a unit (for example, \"512MiB\" (units: \
             B, kB, MB, GB, KiB, MiB, GiB, TiB))",
        ),
        (
            "Partition(groups: [0, 1], at: \"1s\", for: \"1s\", every: \"1s\")",
            "error[S105]: this fault lasts 1s but repeats every 1s",
        ),
    ] {
        assert_eq!(single_diagnostic(&format!("faults: [{fault}],")), message, "{fault}");
    }
}

#[test]
fn rejects_invalid_workload_entries() {
    for (schedule, message) in [
        (
            "",
            "error[S103]: a workload entry requires `at`, `every`, `rate` or `clients` (add `at: \
             \"1ms\"`, or `every: \"20ms\", until: \"4s\"`)",
        ),
        ("at: \"1ms\", every: Fixed(\"1ms\"),", "error[S103]: `until` is missing"),
        ("at: \"1ms\", count: 3,", "error[S106]: `count` requires `every`, `rate` or `clients`"),
        ("every: Exponential(mean: \"1ms\"),", "error[S103]: `until` is missing"),
        (
            "every: \"1ms\", at: \"2s\", until: \"1s\", count: 1,",
            "error[S105]: this workload entry never runs",
        ),
        ("every: \"1ms\", count: 0,", "error[S105]: `count` is out of range"),
        ("every: \"0s\", count: 9,", "error[S105]: `every` is out of range"),
        ("every: Fixed(\"0s\"), until: \"1s\",", "error[S105]: `every` is out of range"),
        (
            "every: Uniform(min: \"0s\", max: \"0s\"), until: \"1s\",",
            "error[S105]: `every` is out of range",
        ),
        (
            "every: Exponential(mean: \"1s\", max: \"0s\"), until: \"1s\",",
            "error[S105]: `every` is out of range",
        ),
        (
            "every: Normal(mean: \"0s\", sd: \"0s\"), until: \"1s\",",
            "error[S105]: `every` is out of range",
        ),
        (
            "every: Exponential(mean: \"0s\"), until: \"1s\",",
            "error[S105]: invalid delay distribution",
        ),
        (
            "every: Exponental(mean: \"1s\"), until: \"1s\",",
            "error[S102]: unknown delay distribution `Exponental` (did you mean `Exponential`?)",
        ),
        ("every: Exponential, until: \"1s\",", "error[S103]: missing field `mean`"),
        (
            "every: 20, until: \"1s\",",
            "error[S110]: duration is missing a unit (add one of the units ns, us, ms, s, min, h)",
        ),
        (
            "every: [\"20ms\"], until: \"1s\",",
            "error[S104]: `every` must be a duration such as \"5ms\"",
        ),
    ] {
        let workload = format!("workload: [({schedule} node: 0, do: Multicast(\"x\"))],");
        assert_eq!(single_diagnostic(&workload), message, "{schedule}");
    }
}

#[test]
fn rejects_invalid_networks() {
    for (field, message) in [
        (
            "network: (bandwidth: \"10mbps\"),",
            "error[S113]: `bandwidth` must be a rate with a unit (did you mean `Mbit/s`?)",
        ),
        (
            "network: (bandwidth: \"10 parsecs\"),",
            "error[S113]: `bandwidth` must be a rate with a unit (for example, \"10Mbit/s\" or \
             \"125kB/s\")",
        ),
        (
            "network: (bandwidth: 10),",
            "error[S113]: `bandwidth` must be a rate with a unit (for example, \"10Mbit/s\" or \
             \"125kB/s\")",
        ),
        (
            "network: (queue: \"1KiB\"),",
            "error[S103]: `queue` has no effect without `bandwidth`, `uplink` or `downlink` (add a limit such as \
             `bandwidth: \"10Mbit/s\"`)",
        ),
        (
            "network: (regions: (matrix: \"nowhere.csv\")),",
            "error[S107]: cannot read `nowhere.csv`",
        ),
        (
            "network: (late: [\"0->1 Data\"]),",
            "error[S105]: `0->1 Data` is not a valid message delay (for example, \"0->2 Vote #1 by \
             200ms\" delays the first Vote from node 0 to node 2 by 200ms)",
        ),
        ("network: (late: [\"0->64 Data #1 by 5ms\"]),", "error[S120]: node 64 does not exist"),
        (
            "network: (between: [(from: 0, to: 1)]),",
            "error[S103]: this `between` entry overrides nothing (add one of `latency`, `loss`, \
             `duplicate`, `corrupt`, `fifo`, `bandwidth`, `queue`)",
        ),
        (
            "network: (loss: GilbertEliott(to_bad: 0.1, to_good: 0.5)),",
            "error[S102]: unknown loss `GilbertEliott` (did you mean `GilbertElliott`?)",
        ),
        (
            "links: Assumed(Reliable), network: (between: [(from: 0, to: All, loss: 0.1)]),",
            "error[S121]: Assumed(Reliable) is incompatible with `loss: 0.1` (remove `loss`, or \
             write `links: Reliable` to simulate the link layer, or `links: Weaker(FairLoss)` to \
             see which properties fail)",
        ),
        (
            "links: Stubborn,",
            "error[S121]: `EagerMulticast` requires Reliable links, but Stubborn links deliver \
             duplicates (use `Reliable` to simulate such links, `Assumed(Reliable)` to assume \
             them, or `Weaker(Stubborn(every: \"100ms\"))` to allow weaker links)",
        ),
        ("links: Reliable(attempts: 0),", "error[S105]: `attempts` is out of range"),
        (
            "topology: RandomRegular,",
            "error[S107]: 16 neighbors per node require at least 17 nodes, found 5",
        ),
        (
            "topology: RandomRegular(degree: 3),",
            "error[S107]: a 3-regular graph of 5 nodes does not exist: degree × nodes must be \
             even; try 6 nodes",
        ),
        ("topology: Hypercube,", "error[S107]: a hypercube needs 2^k nodes, found 5; use 4 or 8"),
        ("topology: Star(center: 5),", "error[S120]: node 5 does not exist"),
        (
            "topology: SmallWorld(k: 3),",
            "error[S107]: a small-world graph needs an even k (k/2 neighbors on each side), found \
             3; try 4",
        ),
        ("topology: Start,", "error[S102]: unknown topology `Start` (did you mean `Star`?)"),
        (
            "timing: PartiallySynchronous(gst: \"1s\", bound: \"0s\"),",
            "error[S105]: `bound` must be greater than zero",
        ),
        ("routing: Flooding(ttl: 0),", "error[S105]: `ttl` is out of range"),
    ] {
        assert_eq!(single_diagnostic(field), message, "{field}");
    }
}

#[test]
fn overlapping_groups_are_both_shown() {
    let text = "(\n    name: \"a\", nodes: 5, protocol: PushGossip,\n    faults: \
        [Partition(groups: [First(2), [1, 4]], at: \"1s\")],\n)";
    assert_eq!(
        Fixture::new(text).rendered_diagnostics(),
        "\
error[S106]: node 1 is in two groups
 --> test.ron:3:43
  |
3 |     faults: [Partition(groups: [First(2), [1, 4]], at: \"1s\")],
  |                                 --------  ^^^^^^ here
  |                                 |
  |                                 and here"
    );
}

#[test]
fn link_guarantees_follow_textbook_hierarchy() {
    use LinkGuarantee::{Authenticated, FairLoss, Fifo, Logged, Reliable, Stubborn};
    for (links, implied) in [
        (FairLoss, &[FairLoss][..]),
        (Stubborn, &[FairLoss, Stubborn]),
        (Reliable, &[FairLoss, Reliable]),
        (Logged, &[FairLoss, Reliable, Logged]),
        (Fifo, &[FairLoss, Reliable, Fifo]),
        (Authenticated, &[FairLoss, Reliable, Authenticated]),
    ] {
        let actual = LinkGuarantee::ALL.into_iter().filter(|guarantee| links.implies(*guarantee));
        assert_eq!(actual.collect::<Vec<_>>(), implied, "{links:?}");
    }
}

#[test]
fn warns_about_every_fault_kind_after_stop_time() {
    for (path, text) in examples().filter(|(path, _)| path.starts_with("scenario.faults.")) {
        let has_start_time = text.contains("at: \"1s\"");
        if !has_start_time || path.contains("when") {
            continue;
        }
        let text = text.replace("at: \"10s\"", "at: \"10ms\"");
        let actual = Fixture::new(&text).short_diagnostics();
        assert_eq!(actual.len(), 1, "{path}: {actual:?}");
        assert!(actual[0].contains("W201"), "{path}: {actual:?}");
    }
}
