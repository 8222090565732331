//! A typed environment survives being written, and its reductions only simplify it.

use std::collections::BTreeSet;

use builtin::builtin_registry;
use format::{
    Delay, Environment, Overrides, ReductionLimits, Scenario, Sources, fault_kinds, read,
};
use kernel::time::SimDuration;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::{RunOptions, Verdict, evaluate};
use search::{Failure, ShrinkOptions, shrink};

use crate::search::{never_cancel, scenario};

/// A grammar of scenarios. `<name>` is a rule, and the text in braces is optional.
const GRAMMAR: &[(&str, &[&str])] = &[
    (
        "scenario",
        &[
            "(name: \"s\", seed: <count>, nodes: 8, protocol: ReliableLink, {topology: Star(center: <node>), \
        routing: ShortestPath,} network: (<network>), {timing: PartiallySynchronous(<long>, <time>),} \
        workload: [<entry>, {<entry>}], faults: [<fault>, {<fault>}], \
        {chaos: ({only: [Pauses, Disks],} {except: [Disks],} {faulty: 1}),} \
        stop: (at: 300ms, {when: Never,} {events: 3000,} {memory: 1GiB}))",
        ],
    ),
    (
        "network",
        &["<channel> {checksum: false,} {uplink: \"3Mbit/s\",} {mtu: 500B,} \
        {between: [(from: <set>, to: <set>, {both: true,} <channel>)],} \
        {hosts: [(node: <set>, downlink: \"1Mbit/s\", {queue: 3KiB})],} \
        {late: [\"<node>-><node> Data #<count> by <time>\"]}"],
    ),
    (
        "channel",
        &["{latency: <delay>,} {loss: <loss>,} {duplicate: <p>,} {corrupt: <p>,} {fifo: true,} \
        {bandwidth: \"2Mbit/s\", <queue>}"],
    ),
    ("queue", &["", "queue: 64KiB,", "queue: 5000B,"]),
    ("loss", &["<p>", "GilbertElliott(<p>, <p>, {good: <p>,} {bad: <p>})"]),
    (
        "entry",
        &["(<schedule>, node: <set>, {numbered: false,} {stream: <count>,} {size: 2KiB,} \
        do: Send(<node>, <payload>))"],
    ),
    ("payload", &["\"x\"", r#""it's \"q\"\\\n""#, "\"5ms\"", "\"é🦀\""]),
    (
        "schedule",
        &[
            "at: <time> {, number: <count>}",
            "at: Uniform(<time>, <long>)",
            "{at: <time>,} every: <time>, count: <count> {, ramp: (factor: 2.5, over: <long>)}",
            "every: <delay>, count: <count> {, until: <long>}",
            "{at: <time>,} rate: \"<count>00/7/s\", for: <long>",
        ],
    ),
    (
        "fault",
        &[
            "Crash(<set>, <start>, {<end>, disk: Lost,} {loses: <set>})",
            "Leave(<set>, <start>)",
            "Upgrade([<set>, {<node>}], {for: <long>,} {drain: <time>,} <start>)",
            "Join(<set>, at: <time>)",
            "Churn(<set>, <delay>, <long>, {crashes: <p>,} {at: <time>,} {for: <long>})",
            "Pause(<set>, {TimersFirst,} <start>, <end>)",
            "Slow(<set>, <delay>, <period>)",
            "BrownOut(<set>, <count>{.5}, <period>)",
            "Omission(<set>, {send: <p>,} {receive: <p>,} <period>)",
            "Byzantine(<set>, [<behavior>, {<behavior>}], {<start>})",
            "Eavesdrop({from: <set>,} {to: <set>,} <period>)",
            "SlowDisk(<set>, <delay>, <period>)",
            "LostWrites(<set>, <count>, <period>)",
            "FullDisk(<set>, 4100B, <period>)",
            "FailingDisk(<set>, <p>, <period>)",
            "Skew(<set>, by: {-}<time>, <period>)",
            "Skew(<set>, within: <time>)",
            "Drift(<set>, ppm: {-}<count>000, <period>)",
            "Drift(<set>, within: <count>000)",
            "Step(<set>, {-}<time>, at: <time>, {every: <long>})",
            "Partition([<set>, <node>], <start>, {<end>})",
            "OneWay(<set>, <set>, <start>, {<end>})",
            "Degrade({from: <set>,} {to: <set>,} {loss: <p>,} {delay: <delay>,} <period>)",
            "Bridge(<node>, <start>, {<end>})",
            "MajorityRing(<start>, {<end>})",
            "Isolate(<set>, <start>, {<end>})",
        ],
    ),
    (
        "behavior",
        &[
            "Silent({kinds: [\"Data\"],} {to: <set>})",
            "Equivocate({values: [<payload>, \"b\"],} {to: <set>})",
            "Mutate",
            "Replay",
            "Delay(<time>)",
            "Forge(<node>)",
            "Flood(2)",
            "Twins({first: <set>,} {second: <node>})",
        ],
    ),
    ("period", &["{<start>,} {<end>}"]),
    ("start", &["at: <time>", "at: Uniform(1us, <time>)", "when: <event>"]),
    (
        "event",
        &[
            "AfterRecv(\"Data\", <count>)",
            "AfterSends(<count>)",
            "AfterReceipts(<count>)",
            "AfterWrites(<count>)",
            "AfterEffects(<count>)",
        ],
    ),
    ("end", &["for: <time>", "until: <long>", "for: <time>, every: <long> {, count: <count>}"]),
    (
        "delay",
        &[
            "Fixed(<time>)",
            "Uniform(<time>, <long>)",
            "Exponential(<time>, {min: 37us,} {max: <long>})",
            "Exponential(40us, max: 60us)",
            "Normal(<time>, <time>, {min: 37us,} {max: <long>})",
            "LogNormal(<time>, <long>, {max: <long>})",
            "Pareto(<time>, <count>.25, {max: <long>})",
            "Empirical([<time>, <time>, <long>])",
        ],
    ),
    (
        "set",
        &[
            "<node>",
            "[<node>, <node>]",
            "@1..=@5",
            "All",
            "First(@5)",
            "Random(count: 2, {except: [<node>]})",
            "Random(fraction: 0.3)",
        ],
    ),
    // `@` marks an ID. Node 3 is never named.
    ("node", &["@0", "@1", "@2", "@4", "@5", "@7"]),
    ("p", &["0.<count>", "\"1/7\"", "0.12345678901234567891"]),
    ("time", &["<count>ms", "<count>7<count>3us"]),
    ("long", &["<count>5ms"]),
    ("count", &["1", "2", "3", "5"]),
];

fn expand(mut rest: &str, rng: &mut ChaCha8Rng) -> String {
    let mut text = String::new();
    while let Some(start) = rest.find(['<', '{']) {
        text += &rest[..start];
        let is_rule = rest[start..].starts_with('<');
        let mut depth = 0;
        let is_end = |it: char| {
            depth += i32::from(it == '{') - i32::from(it == '}');
            if is_rule { it == '>' } else { depth < 0 }
        };
        let (inner, after) = rest[start + 1..].split_once(is_end).expect("brackets should match");
        if is_rule {
            let (_, options) =
                GRAMMAR.iter().find(|it| it.0 == inner).expect("the rule should exist");
            text += &expand(options.choose(rng).expect("a rule should have options"), rng);
        } else if rng.random_ratio(1, 2) {
            text += &expand(inner, rng);
        }
        rest = after;
    }
    text + rest
}

fn parse(text: &str) -> Option<Scenario> {
    let mut sources = Sources::new();
    let file = sources.add("", text.replace('@', ""));
    read(&sources, file, &Overrides::default(), builtin_registry().entries()).scenario
}

/// Returns valid scenarios, each with its text.
fn generated(count: usize) -> impl Iterator<Item = (Scenario, String)> {
    let texts =
        (0..20 * count as u64).map(|it| expand("<scenario>", &mut ChaCha8Rng::seed_from_u64(it)));
    let valid = Vec::from_iter(texts.filter_map(|it| Some((parse(&it)?, it))).take(count));
    assert_eq!(valid.len(), count, "the grammar should generate valid scenarios");
    valid.into_iter()
}

in_both_tiers!(a_written_scenario_keeps_its_values_and_its_fingerprint, 200, 10_000);

fn a_written_scenario_keeps_its_values_and_its_fingerprint(count: usize) {
    let mut missing = BTreeSet::from_iter(fault_kinds().map(|(name, _)| name));
    let fingerprint = |scenario: &Scenario| evaluate(scenario, RunOptions::default()).fingerprint;
    for (original, text) in generated(count) {
        let copy = original.edited(|_| ()).unwrap_or_else(|error| panic!("{text}\n{error}"));
        assert_eq!(copy.network, original.network, "{text}");
        assert_eq!(copy.workload, original.workload, "{text}");
        assert_eq!(copy.faults, original.faults, "{text}");
        assert_eq!(copy.chaos, original.chaos, "{text}");
        assert_eq!((&copy.timing, copy.stop), (&original.timing, original.stop), "{text}");
        assert_eq!(fingerprint(&scenario(&original.text())), fingerprint(&original), "{text}");
        missing.retain(|name| original.faults.iter().all(|it| it.kind.name() != *name));
    }
    assert_eq!(Vec::from_iter(missing), ["CorruptFile", "Kill"], "only these need a server");
}

#[test]
fn the_faults_of_servers_keep_their_values() {
    let original = run::testing::parse(
        &stormglass::programs::registry().and(&stormglass::python::registry()),
        r#"(name: "s", nodes: 2, network: (fifo: true),
        protocol: Servers(workload: GSet, servers: {"db": (command: "sleep 9")}, client: "sleep 9"),
        faults: [Kill(node: "db", at: 1s, for: 5ms), CorruptFile(node: 0, at: 2s, path: "wal"),
            CorruptFile(node: 0, at: 3s, path: "/data/0", damage: Truncate)])"#,
    );
    assert_eq!(original.edited(|_| ()).unwrap().faults, original.faults);
}

in_both_tiers!(removing_a_node_renumbers_every_id, 100, 10_000);

fn removing_a_node_renumbers_every_id(count: usize) {
    for (original, text) in generated(count) {
        let renumbered = text.replace("@4", "3").replace("@5", "4").replace("@7", "6");
        let expected = parse(&renumbered.replace("nodes: 8", "nodes: 7"));
        let smaller = original.without_node(3).and_then(|it| original.with(it).ok());
        assert_eq!(smaller.map(|it| it.text()), expected.map(|it| it.text()), "{text}");
    }
}

#[test]
fn removing_a_node_removes_the_entries_that_need_it() {
    let original = scenario(
        r#"(name: "s", nodes: 4, protocol: ReliableLink, names: {"a": 1, "b": [0, 1, 3]},
        workload: [(at: 1ms, node: 0, do: Send(1, "x"))],
        faults: [Crash(1, at: 1ms), Partition([0, 1], at: 1ms), Pause(1..=2, at: 1ms, for: 1s)],
        interleaving: (steps: ["deliver 0->3: m", "fire 1: t", "drop 1->0: a"]))"#,
    );
    let expected = scenario(
        r#"(name: "s", nodes: 3, protocol: ReliableLink, names: {"b": [0, 2]},
        faults: [Pause(1, at: 1ms, for: 1s)], interleaving: (steps: ["deliver 0->2: m"]))"#,
    );
    assert_eq!(original.with(original.without_node(1).unwrap()).unwrap().text(), expected.text());
}

fn reductions(environment: &Environment) -> impl Iterator<Item = Environment> {
    (0..).map_while(|index| environment.reduction(index, ReductionLimits::default()))
}

in_both_tiers!(a_latency_never_widens, 100, 5_000);

fn a_latency_never_widens(count: usize) {
    let default = Delay::Fixed(SimDuration::from_millis(1));
    for (original, text) in generated(count) {
        let before = original.network.latency.sampler().expect("the latency should be valid");
        for reduced in reductions(&original) {
            assert_ne!(reduced, original.environment, "{text}");
            assert_eq!(reduced.network.fifo, original.network.fifo, "{text}");
            let latency = &reduced.network.latency;
            let Ok(after) = latency.sampler() else { continue };
            assert!(after.upper_bound() <= before.upper_bound(), "{latency:?}: {text}");
            assert!(after.min() >= before.min() || *latency == default, "{latency:?}: {text}");
        }
    }
}

/// Shrinks the first failing run of a scenario.
fn minimized(text: &str) -> Scenario {
    let original = scenario(text);
    let result = (0..50).find_map(|seed| {
        let seeded = original.edited(|it| it.seed = seed).ok()?;
        let failure = Failure::from_run(&evaluate(&seeded, RunOptions::default())).pop()?;
        Some(shrink(&seeded, &failure, ShrinkOptions::default(), &never_cancel))
    });
    scenario(&result.expect("a run should fail").text())
}

fn replay(saved: &Scenario, current: &str) -> Verdict {
    let applied = saved.applied_to(&scenario(current)).expect("the failure should apply");
    evaluate(&applied, RunOptions::default()).verdict
}

#[test]
fn a_bound_on_the_latency_survives_shrinking() {
    for network in [
        "network: (latency: Exponential(mean: 40ms, max: 60ms))",
        "network: (latency: Exponential(mean: 400ms)), timing: PartiallySynchronous(0s, 60ms)",
    ] {
        let text = format!(
            r#"(name: "s", nodes: 3, protocol: PerfectDetector(every: 100ms), {network},
            expect: ["always strong_accuracy"], stop: (at: 900ms, when: Never))"#
        );
        for text in [text.replace("ms", "us"), text] {
            let saved = minimized(&text);
            assert_eq!(
                replay(&saved, &text.replace("100", "150")),
                Verdict::Pass,
                "{}",
                saved.text()
            );
        }
    }
}

#[test]
fn a_uniform_latency_becomes_a_constant() {
    let result = minimized(
        r#"(name: "s", nodes: 3, protocol: BestEffortMulticast, network: (latency: Uniform(100ms, 300ms)),
        workload: [(at: 1ms, node: 0, do: Multicast("x"))], expect: ["eventually validity within 250ms"])"#,
    );
    assert_eq!(result.network.latency, Delay::Fixed(SimDuration::from_millis(300)));
}

#[test]
fn the_nodes_of_operations_and_settings_are_renumbered() {
    let text = r#"(name: "s", nodes: 8, protocol: ReliableLink, topology: Star(center: 6),
        network: (latency: 2s), workload: [(at: 1ms, node: 6, do: Send(7, "x"))],
        expect: ["eventually reliable_delivery within 1s"])"#;
    let saved = minimized(text);
    assert_eq!(saved.nodes, 2, "{}", saved.text());
    assert_eq!(replay(&saved, text), Verdict::Fail);
    assert_eq!(replay(&saved, &text.replace("within 1s", "within 3s")), Verdict::Pass);
}
