//! Runner tests: the verdicts other than pass and fail, and their reports.

use std::sync::atomic::{AtomicU32, Ordering};

use format::{Overrides, Sources, read};
use kernel::prelude::*;
use kernel::text::Text;
use multicast::{BestEffort, Deliver, Multicast, MulticastPort};
use registry::Registry;
use run::{AssertionStatus, Run, RunOptions, Verdict, run};
use search::{Chaos, Search};

use crate::search::scenario_loader;

/// The bug in the test protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    /// Panics on an internal invariant when node 1 receives a message.
    Panics,
    /// Keeps global state, so a second run differs from the first.
    UsesGlobalState,
    /// Like `DeliversCounter`, with its own counter.
    Drifts,
    /// Delivers the value of a global counter, so every run violates `no_creation` differently.
    DeliversCounter,
    /// Sends messages to itself forever.
    NeverQuiescent,
}

static GLOBAL_STATE: AtomicU32 = AtomicU32::new(0);
static COUNTERS: [AtomicU32; 2] = [const { AtomicU32::new(0) }; 2];

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Buggy(Bug);

impl Protocol for Buggy {
    type Offers = MulticastPort<Text, BestEffort>;
    type Needs = Net<Text>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Multicast(text)) => fx.send(Group::Others, text),
            Event::Indication(Arrival { from, msg }) => {
                match self.0 {
                    Bug::Panics => {
                        assert!(fx.me() != NodeId(1), "node 1 must not receive messages")
                    }
                    Bug::UsesGlobalState
                        if GLOBAL_STATE.fetch_add(1, Ordering::Relaxed) % 4 == 3 =>
                    {
                        return;
                    }
                    Bug::DeliversCounter | Bug::Drifts => {
                        let count = COUNTERS[usize::from(self.0 == Bug::Drifts)]
                            .fetch_add(1, Ordering::Relaxed)
                            .to_string();
                        let payload = Text::from(count.as_str());
                        fx.indicate(Deliver { origin: from, payload });
                    }
                    Bug::NeverQuiescent => fx.send(from, msg.clone()),
                    Bug::UsesGlobalState => (),
                }
                fx.indicate(Deliver { origin: from, payload: msg });
            }
        }
    }
}

macro_rules! buggy {
    ($($name:ident)+) => {$(
        #[derive(Clone, Debug, macros::Settings)]
        pub(crate) struct $name;

        impl ProtocolSpec for $name {
            const INFO: ProtocolInfo = ProtocolInfo {
                name: stringify!($name),
                description: "a deliberately buggy protocol",
                messages: MessageComplexity::Approximate("?"),
                source: "",
                layers: &["Buggy"],
                ..ProtocolInfo::DEFAULT
            };
            type Port = MulticastPort<Text, BestEffort>;
            type Links = FairLoss;

            fn layers(self, _: NodeId) -> impl Layers<Self> {
                Buggy(Bug::$name)
            }
        }
    )+};
}

buggy!(Panics Drifts UsesGlobalState DeliversCounter NeverQuiescent);

fn buggy_registry() -> Registry {
    let registry = Registry::new().with::<Panics>().with::<DeliversCounter>();
    registry.with::<UsesGlobalState>().with::<NeverQuiescent>()
}

fn run_buggy(protocol: &str, extra_fields: &str, options: RunOptions) -> Run {
    let text = format!(
        "Scenario(name: \"buggy\", nodes: 3, protocol: {protocol}, \
         workload: [(at: \"1ms\", node: 0, do: Multicast(\"hello\"))], {extra_fields})"
    );
    let mut sources = Sources::new();
    let file = sources.add("buggy.ron", text);
    let parsed = read(&sources, file, &Overrides::default(), buggy_registry().entries());
    run(&parsed.scenario.unwrap_or_else(|| panic!("{:?}", parsed.diagnostics)), options)
}

/// The compiler cannot check a default, so the parser reports it.
#[test]
fn an_invalid_default_is_a_diagnostic() {
    #[derive(Clone, Debug, macros::Settings)]
    struct InvalidDefault {
        /// A duration whose default has no unit.
        #[setting(name = "linger", default = 20)]
        _linger: SimDuration,
    }

    impl ProtocolSpec for InvalidDefault {
        const INFO: ProtocolInfo = Panics::INFO;
        type Port = MulticastPort<Text, BestEffort>;
        type Links = FairLoss;

        fn layers(self, _: NodeId) -> impl Layers<Self> {
            Buggy(Bug::Panics)
        }
    }

    let mut sources = Sources::new();
    let file = sources.add("s.ron", r#"(name: "s", nodes: 1, protocol: Panics)"#);
    let registry = Registry::new().with::<InvalidDefault>();
    let parsed = read(&sources, file, &Overrides::default(), registry.entries());
    let diagnostics = format!("{:?}", parsed.diagnostics);
    assert!(parsed.scenario.is_none());
    assert!(diagnostics.contains("invalid default for `linger`: 20"), "{diagnostics}");
}

#[test]
fn chaos_injects_only_supported_faults() {
    #[derive(Clone, Debug, macros::Settings)]
    struct BlackBox;

    impl ProtocolSpec for BlackBox {
        const INFO: ProtocolInfo = ProtocolInfo {
            name: "BlackBox",
            is_black_box: true,
            fault_model: FaultModel::CrashRecovery,
            unsupported_faults: &[("Kill", "use `Crash`"), ("Pause", "use `Slow`")],
            ..Panics::INFO
        };
        type Port = MulticastPort<Text, BestEffort>;
        type Links = FairLoss;

        fn layers(self, _: NodeId) -> impl Layers<Self> {
            Buggy(Bug::Panics)
        }
    }

    let registry = Registry::new().with::<BlackBox>();
    for nodes in [1, 3] {
        let mut sources = Sources::new();
        let text = format!(r#"(name: "s", nodes: {nodes}, protocol: BlackBox)"#);
        let file = sources.add("s.ron", text);
        let parsed = read(&sources, file, &Overrides::default(), registry.entries());
        let scenario = &parsed.scenario.unwrap();
        let search = Search {
            loader: scenario_loader(&sources, registry.entries()),
            scenario,
            chaos: Some(&Chaos::new(scenario, &scenario.chaos)),
        };
        let faults = (0..60).flat_map(|seed| {
            search.scenario(seed).expect("the faults should be valid").environment.faults
        });
        let names: Vec<_> = faults.map(|it| it.kind.name()).collect();
        assert!(names.contains(&"Crash"), "{names:?}");
    }
}

/// A panic is reported as a protocol failure, with its location and message.
#[test]
fn a_panic_is_reported_with_its_event() {
    let run = run_buggy("Panics", "expect: [\"always no_duplication\"]", RunOptions::default());
    assert_eq!(run.verdict, Verdict::Panicked);
    let panicked = run.panicked.expect("the protocol should panic");
    assert_eq!(
        (panicked.message.as_str(), panicked.at.at.as_nanos()),
        ("node 1 must not receive messages", 2_000_000)
    );
    let rows = run.explanation.expect("the panic should be explained").short.rows;
    let [first, .., last] = &rows[..] else { panic!("{rows:#?}") };
    assert!(first.text.starts_with("request") && last.text.ends_with("from n0"), "{rows:#?}");
    assert_eq!(last.effects, ["panics"]);
}

#[test]
fn nonreproducible_violation_is_not_explained() {
    let run =
        run_buggy("DeliversCounter", r#"expect: ["always no_creation"]"#, RunOptions::default());
    assert_eq!(run.verdict, Verdict::Nondeterministic);
    assert!(run.assertions[0].is_violation() && run.explanation.is_none());
}

/// Global state makes a second run diverge, and the report shows the first differing event.
#[test]
fn nondeterminism_is_detected_and_reported() {
    let run = run_buggy(
        "UsesGlobalState",
        "trace: Full",
        RunOptions { check_determinism: true, ..RunOptions::default() },
    );
    assert_eq!(run.verdict, Verdict::Nondeterministic);
    let divergence = run.divergence.expect("the two runs should diverge");
    assert_ne!(divergence.fingerprints[0], divergence.fingerprints[1]);
    assert!(
        divergence.lines.iter().flatten().any(|line| line.contains("output")),
        "{divergence:?}"
    );
}

/// If a run exhausts its time, event or memory budget, pending obligations are inconclusive.
/// Violations that have already occurred still fail the run.
#[test]
fn budgets_make_liveness_inconclusive() {
    for stop in ["(at: \"20ms\")", "(events: 40)", "(memory: \"200B\")"] {
        let extra_fields = format!("stop: {stop}, expect: [\"eventually quiescent within 1min\"]");
        let run = run_buggy("NeverQuiescent", &extra_fields, RunOptions::default());
        assert!(run.verdict == Verdict::Inconclusive, "{stop}: {:?}", run.assertions);
    }
    let extra_fields = "stop: (at: \"20ms\"), expect: [\"eventually quiescent within 1min\", \
        \"always no_duplication\"]";
    let run = run_buggy("NeverQuiescent", extra_fields, RunOptions::default());
    let statuses: Vec<AssertionStatus> =
        run.assertions.iter().map(|result| result.status).collect();
    assert_eq!(
        (run.verdict, statuses),
        (Verdict::Fail, vec![AssertionStatus::Pending, AssertionStatus::Violated])
    );
}

/// A liveness bound that expires during the run is reported as a violation.
#[test]
fn expired_bound_is_a_violation() {
    let extra_fields =
        "stop: (at: \"2s\", when: Never), expect: [\"eventually quiescent within 1s\"]";
    assert_eq!(
        run_buggy("NeverQuiescent", extra_fields, RunOptions::default()).verdict,
        Verdict::Fail
    );
}

/// Runs a scenario that uses built-in protocols.
fn run_builtin(text: &str) -> Run {
    let mut sources = Sources::new();
    let file = sources.add("builtin.ron", text);
    let parsed = read(&sources, file, &Overrides::default(), builtin::builtin_registry().entries());
    let scenario = parsed.scenario.unwrap_or_else(|| panic!("{:?}", parsed.diagnostics));
    run::run(&scenario, RunOptions::default())
}

fn run_eager_multicast(extra_fields: &str) -> Run {
    run_builtin(&format!(
        "Scenario(name: \"one\", nodes: 20, protocol: EagerMulticast, \
         network: (latency: Uniform(min: \"1ms\", max: \"5ms\")), {extra_fields})"
    ))
}

const ONE_MULTICAST: &str = "workload: [(at: \"1ms\", node: 0, do: Multicast(\"hello\"))]";

/// If a run exhausts its event budget, properties that have held so far are inconclusive, and so
/// are expected violations that have not occurred yet. If the run reaches the scenario's time limit
/// instead, properties that have held so far pass.
#[test]
fn budget_makes_properties_inconclusive() {
    let extra_fields = "expect: [\"always no_duplication\"]";
    for (stop, verdict) in [("events: 100", Verdict::Inconclusive), ("at: \"4ms\"", Verdict::Pass)]
    {
        let run = run_eager_multicast(&format!("{ONE_MULTICAST}, stop: ({stop}), {extra_fields}"));
        assert_eq!(run.verdict, verdict, "{stop}: {:?}", run.assertions);
    }
    // The message count can only grow. An assertion therefore fails if the count has already
    // exceeded its limit, and is inconclusive if more messages could change the result.
    for (assertion, verdict) in [
        ("messages >= 300", Verdict::Inconclusive),
        ("messages == 380", Verdict::Inconclusive),
        ("messages != 380", Verdict::Inconclusive),
        ("messages <= 380", Verdict::Inconclusive),
        ("messages <= 5", Verdict::Fail),
        ("messages == 5", Verdict::Fail),
    ] {
        let run = run_eager_multicast(&format!(
            "{ONE_MULTICAST}, stop: (events: 100), expect: [\"{assertion}\"]"
        ));
        assert_eq!(run.verdict, verdict, "{assertion}: {}", run.assertions[0].detail);
    }
    let expected_violation =
        "expect: [\"always no_duplication\"], expect_violation: [\"no_duplication\"]";
    let run =
        run_eager_multicast(&format!("{ONE_MULTICAST}, stop: (events: 100), {expected_violation}"));
    assert_eq!(run.verdict, Verdict::Inconclusive);
}

/// Runs best-effort multicast on 20 nodes. The latency is 70 ms to node 1 and 10 ms to all other
/// nodes.
fn run_with_slow_node(extra_fields: &str) -> Run {
    run_builtin(&format!(
        "Scenario(name: \"late\", nodes: 20, protocol: BestEffortMulticast, links: \
         Assumed(Reliable), network: (latency: Fixed(\"10ms\"), between: [(from: All, to: 1, \
         latency: Fixed(\"70ms\"))]), {extra_fields})"
    ))
}

/// With nineteen latencies, the largest is the nearest-rank 95th percentile, but not the 90th.
#[test]
fn latencies_are_measured_only_if_used() {
    let cases = [
        ("min(delivery_latency) == 10ms", "10ms == 10ms"),
        ("p50(delivery_latency) == 10ms", "10ms == 10ms"),
        ("p90(delivery_latency) == 10ms", "10ms == 10ms"),
        ("p95(delivery_latency) == 70ms", "70ms == 70ms"),
        ("max(delivery_latency) == 70ms", "70ms == 70ms"),
        ("mean(delivery_latency) < 14ms", "13.2ms < 14ms"),
        ("p999(delivery_latency) <= 50ms", "70ms is not <= 50ms"),
    ];
    let assertions: Vec<String> = cases.iter().map(|(text, _)| format!("{text:?}")).collect();
    let run = run_with_slow_node(&format!("{ONE_MULTICAST}, expect: [{}]", assertions.join(", ")));
    let details: Vec<&str> = run.assertions.iter().map(|result| result.detail.as_str()).collect();
    assert_eq!(details, cases.map(|(_, details)| details));
    assert_eq!(run.verdict, Verdict::Fail);
    let sample_counts = |run: &Run| -> Vec<(String, Option<f64>)> {
        let summaries = run.metrics.summaries();
        summaries.map(|(name, [(_, count), ..])| (name, count.map(|it| it.to_f64()))).collect()
    };
    assert_eq!(sample_counts(&run), [("delivery_latency_ns".to_owned(), Some(19.0))]);
    assert_eq!(
        sample_counts(&run_with_slow_node(&format!("{ONE_MULTICAST}, expect: [\"residue == 0\"]"))),
        []
    );
    let run = run_with_slow_node("expect: [\"p99(delivery_latency) <= 1s\"]");
    assert_eq!(
        run.assertions[0].status,
        AssertionStatus::NotExercised,
        "a run without multicasts has no latency samples"
    );
    assert_eq!(sample_counts(&run), [("delivery_latency_ns".to_owned(), Some(0.0))]);
}

/// Had a truncated run continued, its maximum could only have grown and its minimum could only have
/// shrunk. Other statistics could have changed in either direction.
#[test]
fn budget_makes_statistics_inconclusive() {
    for (assertion, verdict) in [
        ("max(delivery_latency) <= 5ms", Verdict::Fail),
        ("max(delivery_latency) == 5ms", Verdict::Fail),
        ("max(delivery_latency) <= 50ms", Verdict::Fail),
        ("max(delivery_latency) <= 100ms", Verdict::Inconclusive),
        ("min(delivery_latency) >= 20ms", Verdict::Fail),
        ("min(delivery_latency) >= 5ms", Verdict::Inconclusive),
        ("min(delivery_latency) == 10ms", Verdict::Inconclusive),
        ("p50(delivery_latency) <= 1ms", Verdict::Inconclusive),
        ("mean(delivery_latency) <= 1ms", Verdict::Inconclusive),
    ] {
        let run = run_with_slow_node(&format!(
            r#"workload: [(at: 1ms, every: 1s, count: 2, node: 0, do: Multicast("m"))],
            stop: (at: 20ms), expect: ["{assertion}"]"#
        ));
        assert_eq!(run.verdict, verdict, "{assertion}: {}", run.assertions[0].detail);
    }
}

/// A partitioned node may meet its obligations after the partition heals. If the run exhausts its
/// budget before then, the obligations are inconclusive. If the partition is permanent, they are
/// violated.
#[test]
fn budget_during_fault_makes_properties_inconclusive() {
    for (heal, verdict) in [(", until: \"60s\"", Verdict::Inconclusive), ("", Verdict::Fail)] {
        let run = run_builtin(&format!(
            "Scenario(name: \"one\", nodes: 3, protocol: HeartbeatDetector(every: \"1s\", timeout: \
             \"3s\"), faults: [Isolate(node: 1, at: \"10s\"{heal})], stop: (at: \"5min\", events: \
             600), expect: [\"eventually eventual_strong_accuracy within 10s\"])"
        ));
        assert_eq!(run.verdict, verdict, "{heal}: {:?}", run.assertions);
    }
}

/// A run does not pass if a false `where` condition prevents an expected violation from being
/// checked.
#[test]
fn unchecked_expected_violation_does_not_pass() {
    let extra_fields = "expect: [\"eventually agreement within 1s where n > 99\", \"sometimes \
        delivered_via_relay\"], params: { \"n\": 1 }, expect_violation: [\"agreement\"]";
    assert_eq!(
        run_eager_multicast(&format!("{ONE_MULTICAST}, {extra_fields}")).verdict,
        Verdict::Inconclusive
    );
}

/// A property can be the goal of `sometimes`. It must then hold non-vacuously.
#[test]
fn sometimes_accepts_a_property() {
    let assertions = "expect: [\"sometimes agreement\"]";
    assert_eq!(
        run_eager_multicast(&format!("{ONE_MULTICAST}, {assertions}")).verdict,
        Verdict::Pass
    );
    assert_eq!(
        run_eager_multicast(assertions).verdict,
        Verdict::Inconclusive,
        "a run without multicasts does not exercise agreement"
    );
}

/// Removing a fault from the list does not change the targets or times drawn for the others.
#[test]
fn fault_draws_do_not_depend_on_list_position() {
    let crash = "Crash(node: Random(count: 3), at: Uniform(\"1ms\", \"9ms\"))";
    let first = "Crash(node: 19, at: \"20ms\")";
    let single_fault = run_eager_multicast(&format!("{ONE_MULTICAST}, faults: [{crash}]")).crashed;
    let second =
        run_eager_multicast(&format!("{ONE_MULTICAST}, faults: [{first}, {crash}]")).crashed;
    let times = |crashed: &std::collections::BTreeMap<NodeId, kernel::property::Moment>| -> Vec<_> {
        crashed
            .iter()
            .filter(|(node, _)| **node != NodeId(19))
            .map(|(node, moment)| (*node, moment.at))
            .collect()
    };
    assert_eq!(times(&single_fault), times(&second));
    assert_eq!((single_fault.len(), second.len()), (3, 4));
    // A fault that is listed twice fires twice, with independent draws.
    let duplicated_fault =
        run_eager_multicast(&format!("{ONE_MULTICAST}, faults: [{crash}, {crash}]")).crashed;
    assert!(duplicated_fault.len() > 3, "{duplicated_fault:?}");
}

/// A periodic job multicasts the same payload repeatedly. The checkers must count each multicast as
/// a separate message, although they keep only a bounded history.
#[test]
fn repeated_multicasts_are_distinct_messages() {
    let run = run_eager_multicast(
        "workload: [(every: \"10ms\", at: \"0s\", until: \"50ms\", node: 0, do: \
         Multicast(\"tick\"))], expect: [\"eventually agreement within 1s\", \"always \
         no_duplication\"]",
    );
    assert_eq!(run.verdict, Verdict::Pass);
    assert!(run.assertions[0].detail.starts_with("5 messages"), "{}", run.assertions[0].detail);
}

/// Runs a scenario. If it warns about too many faulty nodes, returns how many nodes were faulty and
/// how many the protocol tolerates.
fn fault_tolerance_warning(
    protocol: &str,
    nodes: u32,
    faults: &str,
    extra_fields: &str,
) -> Option<(u32, u32)> {
    let links = match protocol {
        "UniformMajorityAck" => "Reliable",
        _ => "Authenticated",
    };
    let run = run_builtin(&format!(
        "Scenario(name: \"some\", nodes: {nodes}, protocol: {protocol}, links: Assumed({links}), \
         {ONE_MULTICAST}, faults: [{faults}], stop: (at: \"5s\"), {extra_fields})"
    ));
    let warning = run.too_many_faulty?;
    Some((warning.faulty, warning.tolerated))
}

/// A protocol guarantees nothing if more nodes fail than it tolerates. The runner warns about this
/// unless the scenario expects a violation.
#[test]
fn exceeding_fault_tolerance_is_reported() {
    let byzantine = "Byzantine(node: [2, 3], behavior: [Silent()])";
    for protocol in ["Bracha", "AuthenticatedEcho", "SignedEcho"] {
        assert_eq!(fault_tolerance_warning(protocol, 4, byzantine, ""), Some((2, 1)));
        assert_eq!(fault_tolerance_warning(protocol, 7, byzantine, ""), None);
    }
    assert_eq!(fault_tolerance_warning("Bracha(f: 1)", 7, byzantine, ""), Some((2, 1)));
    let mixed = "Byzantine(node: 2, behavior: [Silent()]), Omission(node: 2, send: 1), Crash(node: \
        3, at: \"1ms\")";
    assert_eq!(fault_tolerance_warning("Bracha", 4, mixed, ""), Some((2, 1)));
    let expected_violation = "expect: [\"eventually totality within 1s\", \"eventually validity \
        within 1s\"], expect_violation: [\"validity\"]";
    assert_eq!(fault_tolerance_warning("Bracha", 4, byzantine, expected_violation), None);
    let crashes = "Crash(node: [2, 3], at: \"2ms\")";
    assert_eq!(fault_tolerance_warning("UniformMajorityAck", 4, crashes, ""), Some((2, 1)));
    assert_eq!(fault_tolerance_warning("UniformMajorityAck", 5, crashes, ""), None);
    let recovers = "Crash(node: [2, 3], at: \"2ms\", for: \"5ms\")";
    assert_eq!(fault_tolerance_warning("UniformMajorityAck", 4, recovers, ""), None);
    assert_eq!(
        fault_tolerance_warning("EagerMulticast", 4, crashes, ""),
        None,
        "eager multicast tolerates any number of crashes"
    );
}
