//! Tests that valid scenarios are parsed correctly.

use ::links::{LinkConfig, RetransmissionConfig};
use kernel::time::SimDuration;

use super::*;

#[test]
fn parses_first_example() {
    let scenario = Fixture::new(EAGER_SENDER_CRASH).scenario();
    assert_eq!(
        (scenario.name.as_str(), scenario.seed, scenario.nodes),
        ("eager-sender-crash", 42, 5)
    );
    assert_eq!(
        scenario.params,
        [("n".to_owned(), "5".to_owned()), ("k".to_owned(), "2".to_owned())]
    );
    let min = SimDuration::from_millis(1);
    let max = SimDuration::from_millis(5);
    assert_eq!(scenario.network.latency, Delay::Uniform { min, max });
    assert_eq!(scenario.links, LinkSpec::Assumed(AssumedGuarantee::Reliable));
    assert_eq!(
        scenario.workload[0].schedule,
        RequestSchedule::Once { at: SimDuration::from_millis(1) }
    );
    assert_eq!(
        (&scenario.workload[0].node, scenario.workload[0].operation.index),
        (&NodeSet::One(0), 0)
    );
    let crash = FaultKind::Crash {
        node: NodeSet::One(0),
        disk: DiskAfterCrash::Durable,
        loses: crate::LostReceivers(None),
    };
    assert_eq!((scenario.faults[0].index, &scenario.faults[0].kind), (0, &crash));
    assert_eq!(scenario.faults[0].trigger, Some(TriggerSpec::When(TriggerEvent::AfterSends(2))));
    assert_eq!(scenario.stop.at, SimDuration::from_secs(5));
    assert_eq!((scenario.stop.events, scenario.stop.memory), (10_000_000, 4 << 30));
    assert_eq!(scenario.trace, TraceLevel::Full);
    let metric = AssertionKind::Metric {
        expr: scenario.parse_metric("messages").unwrap(),
        comparison: Comparison::AtMost,
        bound: Threshold::Number(20.0),
        bound_text: "n*(n-1)".to_owned(),
    };
    assert_eq!(scenario.expect[4].kind, metric);
    assert_eq!(scenario.expect[5].text, "sometimes delivered_via_relay");
    assert_eq!(scenario.expect[5].condition, Some(("0 < k and k < n - 1".to_owned(), true)));
    assert_eq!(
        format!("{:?}", scenario.protocol),
        "TypedSpec { versions: Versions { all: [Eager { relay: true }], declared: 1 }, \
         requests: [\"hello\"] }"
    );
}

#[test]
fn a_variant_overrides_whole_fields_and_merges_parameters() {
    let result = Fixture::new(EAGER_SENDER_CRASH).variant("no-relay").read();
    let scenario = result.scenario.unwrap();
    assert_eq!(scenario.name, "eager-sender-crash/no-relay");
    assert_eq!(scenario.expect_violation, ["agreement"]);
    assert!(format!("{:?}", scenario.protocol).contains("relay: false"));
    assert_eq!(result.variants[0].name, "no-relay");
    assert_eq!(result.variants[0].expect_violation, ["agreement"]);

    let text = scenario_with(
        "params: {\"a\": 1, \"b\": \"2 * a\"}, stop: (at: \"9s\"), variants: {\"v\": (params: \
         {\"a\": 7}, stop: (events: 5))},",
    );
    let scenario = Fixture::new(&text).variant("v").scenario();
    assert_eq!(
        scenario.params,
        [("a".to_owned(), "7".to_owned()), ("b".to_owned(), "14".to_owned())]
    );
    assert_eq!((scenario.stop.at, scenario.stop.events), (SimDuration::from_secs(9), 5));
}

#[test]
fn command_line_overrides_take_precedence() {
    let fixture = Fixture::new(EAGER_SENDER_CRASH)
        .variant("no-relay")
        .param("n=3 + 4")
        .param("k=floor(n / 2)")
        .set("seed=18446744073709551615")
        .set("network.latency=LogNormal(median: \"20ms\", p99: \"120ms\")")
        .set("network.latency.p99=\"90ms\"")
        .set("faults.0.when.0=1")
        .set("protocol.relay=true")
        .expect("messages < 99 where n == 7");
    let scenario = fixture.scenario();
    assert_eq!((scenario.nodes, scenario.seed), (7, u64::MAX));
    assert_eq!(scenario.params[1].1, "3");
    let median = SimDuration::from_millis(20);
    let p99 = SimDuration::from_millis(90);
    assert_eq!(
        scenario.network.latency,
        Delay::LogNormal { median, p99, min: SimDuration::ZERO, max: None }
    );
    assert_eq!(scenario.faults[0].trigger, Some(TriggerSpec::When(TriggerEvent::AfterSends(1))));
    assert!(format!("{:?}", scenario.protocol).contains("relay: true"));
    assert_eq!(scenario.expect.last().unwrap().condition, Some(("n == 7".to_owned(), true)));
}

#[test]
fn resolved_scenario_round_trips() {
    let all_features = r#"(
        name: "all", nodes: "2 * f + 1", seed: "f", params: { "f": "floor(x)", "n": "2 * f", "x": 2.9, "mode": "fast", "lag": "5ms" },
        protocol: PushGossip(fanout: "f"), about: "quotes \" and \\ and \u{7}",
        topology: SmallWorld(k: 2, p: "x / 29"), routing: Flooding, timing: PartiallySynchronous(gst: "lag", bound: "1ms"),
        network: (
            latency: Pareto(scale: "lag", shape: 1.5, max: "1s"), loss: "x / 2.9 / 10", duplicate: 1e-19, corrupt: 0.5,
            fifo: true, bandwidth: "1.5MB/s", checksum: false,
            between: [
                (from: 0, to: First("f"), loss: GilbertElliott(to_bad: 0.1, to_good: 0.5, bad: 0.9), queue: "1KiB"),
                (from: All, to: [1, 2], both: true, latency: Empirical(["3ms", "lag"]), duplicate: 0, corrupt: 1,
                 fifo: false, bandwidth: "8kbit/s"),
            ],
        ),
        workload: [
            (every: "20ms", until: "4s", node: Random(fraction: 0.5, except: ["f", 0, 0]), do: Multicast("x")),
            (every: LogNormal(median: "lag", p99: "1s", max: "2s"), at: "1s", count: "10 * f", node: All, do: Multicast("z")),
            (every: Empirical(["3ms", "lag"]), until: "1s", numbered: false, node: 1, do: Multicast("z")),
            (at: "0s", node: 0..=3, do: Multicast("y")), (at: "0s", node: [3, 1], do: Multicast("")),
        ],
        faults: [
            Crash(node: First("f"), at: Uniform("0ms", "1s")), Crash(node: All, at: "1500ms", until: "2s", disk: Lost),
            Crash(node: 1, when: AfterRecv("Rumour"), for: "lag"), Crash(node: 1, when: AfterReceipts("f")),
            Crash(node: 1, when: AfterWrites(1)), Crash(node: 1, when: AfterEffects(0)),
            Pause(node: 2, when: Mark("delivered_via_relay", 3), for: "lag"), Pause(node: 2, at: "0s", until: "1s"),
            Slow(node: All, processing: Uniform(min: "0s", max: "lag")), Slow(node: 0, processing: Fixed("lag"), at: "1s", for: "1s"),
            Omission(node: 0, send: "x / 3"), Omission(node: 0, receive: 1, at: Uniform("1s", "2s"), until: "3s"),
            Byzantine(node: Random(count: 1), behavior: [
                Silent(kinds: ["Rumour"], to: [0, 1]), Silent(), Equivocate(values: ["a", "\"b\""], to: First(2)),
                Mutate(kinds: ["Rumour", "Pull"]), Replay(), Delay(by: "lag"), Forge(sender: "f"), Flood(copies: 3),
            ], at: "lag"),
            SlowDisk(node: 0, latency: Fixed("lag"), for: "1s"), LostWrites(node: 0, writes: "f"),
            FullDisk(node: 0, capacity: "1KiB"), FailingDisk(node: 0, p: 0.25, until: "1h"),
            Skew(node: 0, by: "-500ms"), Skew(node: All, within: "lag"), Skew(node: 1, by: "+1us"),
            Drift(node: 0, ppm: "-100 * f"), Drift(node: 0, within: 50, at: "1s"), Step(node: 0, by: "-1h", at: "1s"),
            Partition(groups: [[0, 1], 2..=3], at: "1s", until: "2s", for: "lag", every: "500ms"),
            Partition(groups: [0, Random(count: 2)], when: Mark("delivered_via_relay"), for: "2s"),
            OneWay(from: 0, to: All, when: AfterRecv("Rumour", 2)), Bridge(node: "n", at: Uniform("1s", "2s"), for: "1s"),
            MajorityRing(at: "1s"), Isolate(node: [1, 2], at: "0s"),
        ],
        expect: ["p99(delivery_latency) <= 2s where f >= 1", "delivery_ratio >= x / 3", "sometimes agreement"],
        stop: (when: Never, memory: "1536MiB"), trace: Off, links: Stubborn(every: "lag", acks: true),
    )"#;
    for text in [EAGER_SENDER_CRASH, all_features] {
        let first = Fixture::new(text).scenario();
        let second = Fixture::new(&first.resolved_text()).scenario();
        assert_eq!(second.resolved_text(), first.resolved_text());
        assert_eq!(comparable_text(&second), comparable_text(&first));
    }
    let resolved = Fixture::new(all_features).scenario().resolved_text();
    assert!(
        resolved.contains(
            "loss: 0.1,\n        duplicate: 0.0000000000000000001,\n        corrupt: 0.5,\n"
        ),
        "{resolved}"
    );
}

#[test]
fn minimal_scenario_uses_defaults() {
    let scenario = Fixture::new("(name: \"s\", nodes: 3, protocol: PushGossip)").scenario();
    assert_eq!(
        scenario.resolved_text(),
        r#"Scenario(
    name: "s",
    nodes: 3,
    protocol: PushGossip(fanout: 3),
    links: FairLoss,
)
"#
    );
    let eager = Fixture::new("(name: \"s\", nodes: 3, protocol: EagerMulticast)").scenario();
    assert_eq!(
        eager.links,
        LinkSpec::Simulated(LinkConfig::Reliable(RetransmissionConfig::default()))
    );
    let weaker =
        Fixture::new("(name: \"s\", nodes: 3, protocol: EagerMulticast, links: Weaker(FairLoss))")
            .scenario();
    assert_eq!(weaker.links, LinkSpec::Weaker(LinkConfig::PassThrough));
}

/// A plain duration is accepted wherever a delay distribution is expected, as it is for `every`.
#[test]
fn plain_duration_is_a_fixed_delay() {
    let latency = |distribution: &str| {
        let scenario =
            Fixture::new(&scenario_with(&format!("network: (latency: {distribution}),")))
                .scenario();
        scenario.network.latency.clone()
    };
    assert_eq!(latency("\"5ms\""), Delay::Fixed(SimDuration::from_millis(5)));
    assert_eq!(latency("\"2 * 5ms\""), latency("Fixed(\"10ms\")"));
}

#[test]
fn workload_repeats_at_fixed_or_random_intervals() {
    let schedule = |fields: &str| {
        let text = scenario_with(&format!(
            "params: {{\"lag\": \"5ms\"}}, workload: [({fields}, node: 0, do: Multicast(\"x\"))],"
        ));
        Fixture::new(&text).scenario().workload[0].clone()
    };
    let ms = SimDuration::from_millis;
    let period = schedule("every: \"lag\", until: \"1s\"");
    let repeated = RequestSchedule::Repeated {
        every: RequestInterval::Period(ms(5)),
        ramp: None,
        from: SimDuration::ZERO,
        until: Some(ms(1000)),
        count: None,
    };
    assert_eq!(period.schedule, repeated);
    let text = r#"(every: "5ms", until: "1s", node: 0, do: Multicast("x"))"#;
    assert_eq!(period.to_string(), text);
    let random = schedule("every: Exponential(mean: \"lag\"), at: \"1s\", count: 1_000_000");
    let mean = ms(5);
    let repeated = RequestSchedule::Repeated {
        every: RequestInterval::Random(Delay::Exponential {
            mean,
            min: SimDuration::ZERO,
            max: None,
        }),
        ramp: None,
        from: ms(1000),
        until: None,
        count: Some(1_000_000),
    };
    assert_eq!(random.schedule, repeated);
    let text = r#"(at: "1s", every: Exponential(mean: "5ms"), count: 1000000, node: 0, do: Multicast("x"))"#;
    assert_eq!(random.to_string(), text);
    let set = scenario_with(
        "workload: [(every: Pareto(scale: \"1ms\", shape: 2), until: \"1s\", node: 0, do: \
         Multicast(\"x\"))],",
    );
    let fixture =
        Fixture::new(&set).set("workload.0.every.scale=\"7ms\"").set("workload.0.count=3");
    let entry = fixture.scenario().workload[0].clone();
    assert!(entry.to_string().contains("scale: \"7ms\""), "{entry}");
    assert!(entry.to_string().contains("count: 3"), "{entry}");
}

#[test]
fn percentiles_are_parsed_as_thousandths() {
    use Statistic::{Max, Mean, Min, Percentile};
    for (word, expected) in [
        ("min", Min),
        ("mean", Mean),
        ("max", Max),
        ("p1", Percentile(10)),
        ("p01", Percentile(10)),
        ("p50", Percentile(500)),
        ("p99", Percentile(990)),
        ("p999", Percentile(999)),
    ] {
        let assertion = format!("{word}(delivery_latency) <= 5ms");
        let scenario = Fixture::new(EAGER_SENDER_CRASH).expect(&assertion).scenario();
        let parsed = scenario.expect.last().map(|last| last.kind.clone());
        let Some(AssertionKind::Metric { expr, .. }) = parsed else { panic!("{parsed:?}") };
        assert_eq!(expr.statistic, Some(expected), "{word}");
    }
}

#[test]
fn every_field_is_described() {
    let docs = describe(&REGISTRY);
    let find = |path: &str| {
        docs.iter().find(|doc| doc.path == path).unwrap_or_else(|| panic!("{path}\n{docs:#?}"))
    };
    assert_eq!(find("scenario.network.loss").default.as_deref(), Some("0"));
    assert_eq!(find("scenario.name").default, None);
    assert_eq!(find("scenario.network.latency").options.len(), 7);
    assert_eq!(find("scenario.network.latency.Uniform.min").kind, "duration");
    assert_eq!(find("scenario.faults.Crash.node").kind, "nodes");
    assert_eq!(find("scenario.faults.Crash.when").default.as_deref(), Some(""));
    assert_eq!(find("scenario.faults.Crash.until").kind, "duration");
    assert_eq!(find("scenario.protocol.PushGossip.fanout").default.as_deref(), Some("3"));
    assert_eq!(find("scenario.protocol.PushGossip.do.Multicast.payload").kind, "string");
    assert!(find("scenario.workload.at").doc.starts_with("Time of the request"));
    assert_eq!(find("scenario.workload.every").options.len(), 8);
    assert_eq!(find("scenario.workload.every.Exponential.mean").kind, "duration");
    assert_eq!(find("scenario.stop.memory").default.as_deref(), Some("\"4GiB\""));
    assert!(docs.iter().all(|doc| !doc.doc.is_empty()));
}

#[test]
fn ignores_attributes_bom_and_crlf() {
    let text =
        format!("\u{feff}#![type = \"a.b\"]\n// hi\n{EAGER_SENDER_CRASH}").replace('\n', "\r\n");
    assert_eq!(Fixture::new(&text).scenario().nodes, 5);
}

#[test]
fn removing_a_fault_preserves_other_indexes() {
    let text = scenario_with(
        "faults: [Crash(node: 0, at: \"1ms\"), Crash(node: 1, at: \"2ms\"), Crash(node: 2, at: \
         \"3ms\")], stop: (at: \"9s\"),",
    );
    let scenario = Fixture::new(&text)
        .set("faults[2].node=1")
        .without("faults[1]")
        .without("stop.at")
        .scenario();
    let indexes: Vec<_> = scenario.faults.iter().map(|fault| fault.index).collect();
    assert_eq!(indexes, [0, 2]);
    assert!(scenario.faults[1].to_string().contains("node: 1"));
    assert_eq!(scenario.stop.at, SimDuration::from_secs(60));
    let short = Fixture::new(&text).without("faults[3]").short_diagnostics();
    assert_eq!(short, ["--without:1:8: error[S101]: `faults` has no item `3`"]);
}

#[test]
fn field_passed_as_parameter_suggests_set_flag() {
    let fixture = Fixture::new(EAGER_SENDER_CRASH).param("loss=0.2").param("x=1");
    let notes: Vec<_> = fixture
        .read()
        .diagnostics
        .iter()
        .filter_map(|diagnostic| diagnostic.notes.last().cloned())
        .collect();
    assert_eq!(
        notes,
        [
            "this is the field `network.loss`; use `--set network.loss=0.2`",
            "to set a field, use its path: `--set network.loss=0.2`"
        ]
    );
}

#[test]
fn assertion_scope_accepts_node_ranges() {
    let assertion = |nodes: &str| {
        let text =
            scenario_with(&format!("expect: [\"for nodes {nodes}: always no_duplication\"]"));
        let scenario = Fixture::new(&text).scenario();
        format!("{:?}", scenario.expect[0].kind)
    };
    let expected = assertion("[0, 1, 2]");
    for nodes in ["[0..=2]", "0..=2", "[1, 0..=2, 2]"] {
        assert_eq!(assertion(nodes), expected, "{nodes}");
    }
}

/// A huge node range must not be expanded when the cluster size is unknown.
#[test]
fn node_range_is_not_expanded_without_cluster_size() {
    let text = r#"(name: "s", nodes: "x", protocol: EagerMulticast,
        expect: ["for nodes [0..=4000000000]: always no_duplication"])"#;
    let diagnostics = Fixture::new(text).short_diagnostics();
    assert_eq!(diagnostics.len(), 1, "{diagnostics:#?}");
    assert!(diagnostics[0].contains("unknown parameter or function `x`"));
}

/// A node range includes both bounds in every notation.
#[test]
fn node_ranges_have_one_notation() {
    let resolved = |nodes: &str| {
        let text = scenario_with(&format!("faults: [Crash(node: {nodes}, at: \"1ms\")]"));
        Fixture::new(&text).scenario().resolved_text()
    };
    let expected = resolved("1..=3");
    assert!(expected.contains("node: 1..=3"), "{expected}");
    assert_eq!(resolved("[1..=3]"), expected);
    for nodes in ["1..3", "[1..3]", "[0, 1..3]", "\"1-3\""] {
        let text = scenario_with(&format!("faults: [Crash(node: {nodes}, at: \"1ms\")]"));
        let errors = Fixture::new(&text).short_diagnostics();
        assert!(errors[0].contains("must use `..=`"), "{nodes}: {errors:?}");
    }
    assert_eq!(resolved("[0..=2, 4]"), resolved("[0, 1, 2, 4]"));
    assert_eq!(resolved("\"3-1\""), resolved("2"));
    let text = scenario_with("faults: [Crash(node: 0..=5, at: \"1ms\")]");
    assert_eq!(
        Fixture::new(&text).short_diagnostics(),
        ["test.ron:3:26: error[S120]: node 5 does not exist (ranges include their upper bound)"]
    );
    let text = scenario_with("stop: (memory: \"100B\")");
    assert_eq!(
        Fixture::new(&text).short_diagnostics(),
        ["test.ron:3:5: error[S105]: 5 nodes exceed the memory limit of 100B"]
    );
}

#[test]
fn brief_links_omit_defaults_and_parse_to_the_same_links() {
    let parse = |links: &str| {
        Fixture::new(&format!("(name: \"s\", nodes: 3, protocol: PushGossip, links: {links})"))
            .scenario()
    };
    for (links, expected) in [
        ("Assumed(guarantee: Fifo)", "Assumed(Fifo)"),
        ("Encrypted", "Encrypted(Reliable)"),
        ("Encrypted(Tcp(nodelay: true, tls: Tls13))", "Encrypted(Tcp(tls: Tls13))"),
        (r#"Tcp(delayed_ack: "40000us")"#, "Tcp"),
        ("Stubborn(acks: false)", r#"Stubborn(every: "100ms")"#),
        ("Fifo(1000ms, 3, true)", r#"Fifo(rto: "1s", attempts: 3, congestion: true)"#),
        ("FairLoss(batching: ())", "FairLoss(batching: (messages: 1000000))"),
    ] {
        let scenario = parse(links);
        assert_eq!(scenario.links_brief, expected);
        assert_eq!(parse(expected).links, scenario.links);
    }
}
