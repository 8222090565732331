//! The runner: verdicts other than pass and fail, and how they are reported.

use std::sync::atomic::{AtomicU32, Ordering};

use protocols::multicast::{BestEffort, Broadcast, Deliver, Multicast};
use scenarios::format::{
    Fields, MarkInfo, MessageComplexity, Overrides, ProtocolInfo, Sources, read,
};
use scenarios::protocol_spec::ProtocolSpec;
use scenarios::registry::Registry;
use scenarios::run::{AssertionStatus, Run, RunOptions, Verdict, run};
use sim_core::kernel::prelude::*;
use sim_core::kernel::text::Text;

/// The bug in the test protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    /// Panics on an internal invariant when node 1 receives a message.
    Panics,
    /// Keeps global state, so a second run differs from the first.
    Remembers,
    /// It delivers the value of a global counter, so every run violates `no_creation` differently.
    Counts,
    /// Sends messages to itself forever.
    NeverRests,
}

static OUTSIDE: AtomicU32 = AtomicU32::new(0);
static COUNTER: AtomicU32 = AtomicU32::new(0);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Buggy(Bug);

impl Protocol for Buggy {
    type Offers = Multicast<Text, BestEffort>;
    type Needs = Net<Text>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Broadcast(text)) => fx.send(Group::Others, text),
            Event::Indication(Arrival { from, msg }) => {
                match self.0 {
                    Bug::Panics => assert!(fx.me() != NodeId(1), "node 1 hears nothing"),
                    Bug::Remembers if OUTSIDE.fetch_add(1, Ordering::Relaxed) % 4 == 3 => {
                        return;
                    }
                    Bug::Counts => {
                        let count = COUNTER.fetch_add(1, Ordering::Relaxed).to_string();
                        let payload = Text::from(count.as_str());
                        fx.indicate(Deliver {
                            origin: from,
                            payload,
                        });
                    }
                    Bug::NeverRests => fx.send(from, msg.clone()),
                    Bug::Remembers => (),
                }
                fx.indicate(Deliver {
                    origin: from,
                    payload: msg,
                });
            }
            Event::Timer(never) => match never {},
        }
    }
}

macro_rules! buggy {
    ($($name:ident)+) => {$(
        #[derive(Clone, Debug)]
        struct $name;

        impl ProtocolSpec for $name {
            const ABOUT: ProtocolInfo = ProtocolInfo {
                name: stringify!($name),
                description: "made to fail",
                messages: MessageComplexity::Approximate("?"),
                source: "",
                layers: &["Buggy"],
            };
            const MARKS: &'static [MarkInfo] = &[];
            type Port = Multicast<Text, BestEffort>;
            type Message = Text;
            type Links = FairLoss;

            fn read(_: &mut Fields<'_>) -> Self {
                $name
            }

            fn layers(self, _: NodeId) -> impl Protocol<Offers = Self::Port, Needs = Net<Text>> {
                Buggy(Bug::$name)
            }
        }
    )+};
}

buggy!(Panics Remembers Counts NeverRests);

fn buggy() -> Registry {
    let buggy = Registry::new().with::<Panics>().with::<Counts>();
    buggy.with::<Remembers>().with::<NeverRests>()
}

fn run_it(protocol: &str, rest: &str, options: RunOptions) -> Run {
    let text = format!(
        "Scenario(name: \"sick\", nodes: 3, protocol: {protocol}, \
         workload: [(at: \"1ms\", node: 0, do: Multicast(\"hello\"))], {rest})"
    );
    let mut sources = Sources::new();
    let file = sources.add("sick.ron", text);
    let reading = read(&sources, file, &Overrides::default(), buggy().entries());
    run(
        &reading
            .scenario
            .unwrap_or_else(|| panic!("{:?}", reading.diagnostics)),
        options,
    )
}

/// A panic is reported as a protocol failure, with its location and message.
#[test]
fn a_panic_is_reported_with_its_event() {
    let run = run_it(
        "Panics",
        "expect: [\"always no_duplication\"]",
        RunOptions::default(),
    );
    assert_eq!(run.verdict, Verdict::Panicked);
    let panicked = run.panicked.expect("it panicked");
    assert_eq!(
        (panicked.message.as_str(), panicked.at.at.as_nanos()),
        ("node 1 hears nothing", 2_000_000)
    );
    let why: Vec<&str> = panicked
        .explanation
        .iter()
        .map(|it| it.text.as_str())
        .collect();
    for step in [
        "node 0 received the request",
        "node 0 sent",
        "node 1 received",
    ] {
        assert!(why.iter().any(|text| text.contains(step)), "{why:?}");
    }
}

#[test]
fn a_violation_that_does_not_repeat_is_not_explained() {
    let run = run_it(
        "Counts",
        r#"expect: ["always no_creation"]"#,
        RunOptions::default(),
    );
    assert_eq!(run.verdict, Verdict::Nondeterministic);
    assert!(run.assertions[0].is_violation() && run.assertions[0].explanation.is_empty());
}

/// Global state makes a second run diverge, and the report shows the first differing event.
#[test]
fn nondeterminism_is_found_and_shown() {
    let run = run_it(
        "Remembers",
        "trace: Full",
        RunOptions {
            check_determinism: true,
            ..RunOptions::default()
        },
    );
    assert_eq!(run.verdict, Verdict::Nondeterministic);
    let difference = run.divergence.expect("the runs differ");
    assert_ne!(difference.fingerprints[0], difference.fingerprints[1]);
    assert!(
        difference
            .lines
            .iter()
            .flatten()
            .any(|line| line.contains("deliver")),
        "{difference:?}"
    );
}

/// When a budget ends a run, pending obligations are inconclusive, and earlier violations remain violations.
#[test]
fn budgets_make_liveness_inconclusive() {
    for stop in ["(at: \"20ms\")", "(events: 40)", "(memory: \"200B\")"] {
        let rest = format!("stop: {stop}, expect: [\"eventually quiescent within 1min\"]");
        let run = run_it("NeverRests", &rest, RunOptions::default());
        assert!(
            run.verdict == Verdict::Inconclusive,
            "{stop}: {:?}",
            run.assertions
        );
    }
    let rest = "stop: (at: \"20ms\"), expect: [\"eventually quiescent within 1min\", \"always no_duplication\"]";
    let run = run_it("NeverRests", rest, RunOptions::default());
    let statuses: Vec<AssertionStatus> = run
        .assertions
        .iter()
        .map(|finding| finding.status)
        .collect();
    assert_eq!(
        (run.verdict, statuses),
        (
            Verdict::Fail,
            vec![AssertionStatus::Pending, AssertionStatus::Violated]
        )
    );
}

/// A liveness bound that expires during the run is reported as a violation.
#[test]
fn expired_bound_is_a_violation() {
    let rest = "stop: (at: \"2s\", when: Never), expect: [\"eventually quiescent within 1s\"]";
    assert_eq!(
        run_it("NeverRests", rest, RunOptions::default()).verdict,
        Verdict::Fail
    );
}

/// Runs a scenario that uses built-in protocols.
fn run_shipped(text: &str) -> Run {
    let mut sources = Sources::new();
    let file = sources.add("shipped.ron", text);
    let reading = read(
        &sources,
        file,
        &Overrides::default(),
        shipped::shipped().entries(),
    );
    let scenario = reading
        .scenario
        .unwrap_or_else(|| panic!("{:?}", reading.diagnostics));
    scenarios::run::run(&scenario, RunOptions::default())
}

fn shipped(rest: &str) -> Run {
    run_shipped(&format!(
        "Scenario(name: \"one\", nodes: 20, protocol: EagerMulticast, \
         network: (latency: Uniform(\"1ms\", \"5ms\")), {rest})"
    ))
}

const CAST: &str = "workload: [(at: \"1ms\", node: 0, do: Multicast(\"hello\"))]";

/// If a budget ends a run, properties that held so far and expected violations are inconclusive. If the run ends at the
/// scenario's own time limit, properties that held so far pass.
#[test]
fn budget_makes_properties_inconclusive() {
    let rest = "expect: [\"always no_duplication\"]";
    for (stop, verdict) in [
        ("events: 100", Verdict::Inconclusive),
        ("at: \"4ms\"", Verdict::Pass),
    ] {
        let run = shipped(&format!("{CAST}, stop: ({stop}), {rest}"));
        assert_eq!(run.verdict, verdict, "{stop}: {:?}", run.assertions);
    }
    // These metrics only grow: one that exceeds its bound stays above it, and one below its bound may still reach it.
    for (sentence, verdict) in [
        ("messages >= 300", Verdict::Inconclusive),
        ("messages == 380", Verdict::Inconclusive),
        ("messages != 380", Verdict::Inconclusive),
        ("messages <= 380", Verdict::Inconclusive),
        ("messages <= 5", Verdict::Fail),
        ("messages == 5", Verdict::Fail),
    ] {
        let run = shipped(&format!(
            "{CAST}, stop: (events: 100), expect: [\"{sentence}\"]"
        ));
        assert_eq!(
            run.verdict, verdict,
            "{sentence}: {}",
            run.assertions[0].detail
        );
    }
    let meant = "expect: [\"always no_duplication\"], expect_violation: [\"no_duplication\"]";
    let run = shipped(&format!("{CAST}, stop: (events: 100), {meant}"));
    assert_eq!(run.verdict, Verdict::Inconclusive);
}

/// One multicast that reaches node 1 after 70 ms and all other nodes after 10 ms.
fn latencies(rest: &str) -> Run {
    run_shipped(&format!(
        "Scenario(name: \"late\", nodes: 20, protocol: BestEffortMulticast, links: Assumed(Reliable), \
         network: (latency: Fixed(\"10ms\"), between: [(from: All, to: 1, latency: Fixed(\"70ms\"))]), {rest})"
    ))
}

/// With nineteen latencies, the largest is the nearest-rank 95th percentile, but not the 90th.
#[test]
fn latencies_are_measured_if_asked_for() {
    let sentences = [
        ("min(delivery_latency) == 10ms", "10ms == 10ms"),
        ("p50(delivery_latency) == 10ms", "10ms == 10ms"),
        ("p90(delivery_latency) == 10ms", "10ms == 10ms"),
        ("p95(delivery_latency) == 70ms", "70ms == 70ms"),
        ("max(delivery_latency) == 70ms", "70ms == 70ms"),
        ("mean(delivery_latency) < 14ms", "13.2ms < 14ms"),
        ("p999(delivery_latency) <= 50ms", "70ms is not <= 50ms"),
    ];
    let asked: Vec<String> = sentences
        .iter()
        .map(|(text, _)| format!("{text:?}"))
        .collect();
    let run = latencies(&format!("{CAST}, expect: [{}]", asked.join(", ")));
    let said: Vec<&str> = run
        .assertions
        .iter()
        .map(|finding| finding.detail.as_str())
        .collect();
    assert_eq!(said, sentences.map(|(_, said)| said));
    assert_eq!(run.verdict, Verdict::Fail);
    let sampled = |run: &Run| -> Vec<(String, u64)> {
        let sampled = run.metrics.sampled();
        sampled.map(|(name, times)| (name, times.count())).collect()
    };
    assert_eq!(sampled(&run), [("delivery_latency_ns".to_owned(), 19)]);
    assert_eq!(
        sampled(&latencies(&format!("{CAST}, expect: [\"residue == 0\"]"))),
        []
    );
    let run = latencies("expect: [\"p99(delivery_latency) <= 1s\"]");
    assert_eq!(
        run.assertions[0].status,
        AssertionStatus::NotExercised,
        "nothing was cast"
    );
    assert_eq!(sampled(&run), [("delivery_latency_ns".to_owned(), 0)]);
}

/// In a truncated run, the maximum could only have grown and the minimum only shrunk. Other statistics could change in
/// either direction.
#[test]
fn budget_makes_statistics_inconclusive() {
    for (sentence, verdict) in [
        ("max(delivery_latency) <= 5ms", Verdict::Fail),
        ("max(delivery_latency) == 5ms", Verdict::Fail),
        ("max(delivery_latency) <= 50ms", Verdict::Inconclusive),
        ("min(delivery_latency) >= 20ms", Verdict::Fail),
        ("min(delivery_latency) >= 5ms", Verdict::Inconclusive),
        ("min(delivery_latency) == 10ms", Verdict::Inconclusive),
        ("p50(delivery_latency) <= 1ms", Verdict::Inconclusive),
        ("mean(delivery_latency) <= 1ms", Verdict::Inconclusive),
    ] {
        let run = latencies(&format!(
            "{CAST}, stop: (at: \"20ms\"), expect: [\"{sentence}\"]"
        ));
        assert_eq!(
            run.verdict, verdict,
            "{sentence}: {}",
            run.assertions[0].detail
        );
    }
}

/// A partitioned node may meet its obligations after the partition heals, so they are inconclusive if a budget ends the
/// run first. This does not apply to a permanent partition.
#[test]
fn budget_during_fault_makes_properties_inconclusive() {
    for (heal, verdict) in [
        (", heal: \"60s\"", Verdict::Inconclusive),
        ("", Verdict::Fail),
    ] {
        let run = run_shipped(&format!(
            "Scenario(name: \"one\", nodes: 3, protocol: HeartbeatDetector(every: \"1s\", timeout: \"3s\"), \
             faults: [Isolate(node: 1, at: \"10s\"{heal})], stop: (at: \"5min\", events: 600), \
             expect: [\"eventually eventual_strong_accuracy within 10s\"])"
        ));
        assert_eq!(run.verdict, verdict, "{heal}: {:?}", run.assertions);
    }
}

/// An expected violation must be checked: a false `where` condition cannot hide it.
#[test]
fn unchecked_expected_violation_does_not_pass() {
    let rest = "expect: [\"eventually agreement within 1s where n > 99\", \"sometimes relay_saved_a_node\"], \
                params: { \"n\": 1 }, expect_violation: [\"agreement\"]";
    assert_eq!(
        shipped(&format!("{CAST}, {rest}")).verdict,
        Verdict::Inconclusive
    );
}

/// A property can be the goal of `sometimes`. It must then hold non-vacuously.
#[test]
fn sometimes_takes_properties_too() {
    let asked = "expect: [\"sometimes agreement\"]";
    assert_eq!(shipped(&format!("{CAST}, {asked}")).verdict, Verdict::Pass);
    assert_eq!(
        shipped(asked).verdict,
        Verdict::Inconclusive,
        "nobody cast anything"
    );
}

/// Removing a fault from the list does not change the targets or times drawn for the others.
#[test]
fn fault_draws_do_not_depend_on_list_position() {
    let crash = "Crash(node: Random(count: 3), between: (\"1ms\", \"9ms\"))";
    let first = "Crash(node: 19, at: \"20ms\")";
    let alone = shipped(&format!("{CAST}, faults: [{crash}]")).crashed;
    let second = shipped(&format!("{CAST}, faults: [{first}, {crash}]")).crashed;
    let times = |crashed: &std::collections::BTreeMap<
        NodeId,
        sim_core::kernel::property::Moment,
    >|
     -> Vec<_> {
        crashed
            .iter()
            .filter(|(node, _)| **node != NodeId(19))
            .map(|(node, moment)| (*node, moment.at))
            .collect()
    };
    assert_eq!(times(&alone), times(&second));
    assert_eq!((alone.len(), second.len()), (3, 4));
    // A fault that is listed twice fires twice, with independent draws.
    let twice = shipped(&format!("{CAST}, faults: [{crash}, {crash}]")).crashed;
    assert!(twice.len() > 3, "{twice:?}");
}

/// A bounded history must not merge the repeated messages of a periodic job.
#[test]
fn repeated_broadcasts_are_distinct_messages() {
    let run = shipped(
        "workload: [(every: \"10ms\", from: \"0s\", until: \"50ms\", node: 0, do: Multicast(\"tick\"))], \
         expect: [\"eventually agreement within 1s\", \"always no_duplication\"]",
    );
    assert_eq!(run.verdict, Verdict::Pass);
    assert!(
        run.assertions[0].detail.starts_with("5 messages"),
        "{}",
        run.assertions[0].detail
    );
}

/// Returns the warning for a run of `nodes` with more faults than `protocol` tolerates.
fn too_many_faulty(protocol: &str, nodes: u32, faults: &str, more: &str) -> Option<(u32, u32)> {
    let links = match protocol {
        "UniformMajorityAck" => "Reliable",
        _ => "Authenticated",
    };
    let run = run_shipped(&format!(
        "Scenario(name: \"some\", nodes: {nodes}, protocol: {protocol}, links: Assumed({links}), \
         {CAST}, faults: [{faults}], stop: (at: \"5s\"), {more})"
    ));
    let found = run.too_many_faulty?;
    Some((found.faulty, found.tolerance.max_faulty))
}

/// A protocol that tolerates f faulty nodes guarantees nothing with more. The runner warns if that looks unintended.
#[test]
fn exceeding_fault_tolerance_is_reported() {
    let traitors = "Byzantine(node: [2, 3], behaviour: [Silent()])";
    for protocol in ["Bracha", "AuthenticatedEcho", "SignedEcho"] {
        assert_eq!(too_many_faulty(protocol, 4, traitors, ""), Some((2, 1)));
        assert_eq!(too_many_faulty(protocol, 7, traitors, ""), None);
    }
    assert_eq!(
        too_many_faulty("Bracha(f: 1)", 7, traitors, ""),
        Some((2, 1))
    );
    let mixed = "Byzantine(node: 2, behaviour: [Silent()]), Omission(node: 2, send: 1), Crash(node: 3, at: \"1ms\")";
    assert_eq!(too_many_faulty("Bracha", 4, mixed, ""), Some((2, 1)));
    let meant = "expect: [\"eventually totality within 1s\", \"eventually validity within 1s\"], expect_violation: [\"validity\"]";
    assert_eq!(too_many_faulty("Bracha", 4, traitors, meant), None);
    let crashes = "Crash(node: [2, 3], at: \"2ms\")";
    assert_eq!(
        too_many_faulty("UniformMajorityAck", 4, crashes, ""),
        Some((2, 1))
    );
    assert_eq!(too_many_faulty("UniformMajorityAck", 5, crashes, ""), None);
    let recovers = "Crash(node: [2, 3], at: \"2ms\", for: \"5ms\")";
    assert_eq!(too_many_faulty("UniformMajorityAck", 4, recovers, ""), None);
    assert_eq!(
        too_many_faulty("EagerMulticast", 4, crashes, ""),
        None,
        "it bears any number"
    );
}
