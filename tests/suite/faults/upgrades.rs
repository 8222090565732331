//! Tests that each node runs the settings that its upgrades have given it.

use std::collections::BTreeSet;
use std::path::Path;

use engine::trace::TraceEventKind;
use format::{Overrides, ReductionLimits, Scenario, Sources, read};
use kernel::prelude::*;
use kernel::text::Text;
use multicast::{BestEffort, Deliver, MulticastPort};
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use registry::Registry;
use run::report::Note;
use run::testing::parse;
use run::{RunOptions, evaluate};
use search::{Chaos, FaultFamily, Search};

use crate::search::scenario_loader;

const NODES: u32 = 4;

/// A protocol whose nodes output their settings when they boot.
#[derive(Clone, Debug, PartialEq, Eq, Hash, macros::Settings)]
struct Announcer {
    /// Any number.
    #[setting(default = 0)]
    a: u32,
    /// Any number.
    #[setting(default = 0)]
    b: u32,
}

impl Protocol for Announcer {
    type Offers = MulticastPort<Text, BestEffort>;
    type Needs = Net<Text>;
    type Timer = char;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Event::Boot(_) = event {
            let payload = Text::from(format!("<{} {}>", self.a, self.b).as_str());
            let origin = fx.me();
            fx.indicate(Deliver { origin, payload });
        }
    }
}

impl ProtocolSpec for Announcer {
    const INFO: ProtocolInfo = ProtocolInfo::new("Announcer", "outputs its settings");
    type Port = MulticastPort<Text, BestEffort>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        self
    }
}

fn registry() -> Registry {
    Registry::new().with::<Announcer>()
}

fn text(faults: &str) -> String {
    format!(r#"(name: "s", nodes: {NODES}, protocol: Announcer, faults: [{faults}])"#)
}

/// Returns the time in microseconds, the node and the settings of each boot.
fn boots(scenario: &Scenario) -> Vec<(u64, u32, String)> {
    let run = evaluate(scenario, RunOptions { record: true, ..RunOptions::default() });
    let trace = run.trace.expect("the run should have a trace");
    let boots = trace.events.iter().filter_map(|event| {
        let TraceEventKind::Deliver(text) = event.kind else { return None };
        let settings = trace.string(text).split(['<', '>']).nth(1)?;
        Some((event.at.as_nanos() / 1_000, event.node.0, settings.to_owned()))
    });
    boots.collect()
}

/// A period in which a node is down, in microseconds, and the settings that change at its start.
struct Outage {
    node: u32,
    from: u64,
    until: u64,
    changes: [Option<u32>; 2],
}

/// Returns random upgrades and restarts, with their outages. An outage at time zero is empty.
fn random_faults(rng: &mut ChaCha8Rng) -> (String, Vec<Outage>) {
    let mut faults = String::new();
    let mut outages = Vec::new();
    for index in 1..=rng.random_range(1..=5) {
        // The last digit of its times belongs to this fault, so that no two faults act at once.
        let at = 1_000 * rng.random_range(0..60) + index;
        let downtime = 1_000 * rng.random_range(1..10);
        let mut nodes = Vec::from_iter(0..NODES);
        nodes.shuffle(rng);
        nodes.truncate(rng.random_range(1..=nodes.len()));
        if rng.random_ratio(1, 4) {
            faults += &format!("Crash(node: {}, at: {at}us, for: {downtime}us),", nodes[0]);
            outages.push(Outage {
                node: nodes[0],
                from: at,
                until: at + downtime,
                changes: [None; 2],
            });
            continue;
        }
        let changes = [(); 2].map(|()| rng.random_bool(0.6).then(|| rng.random_range(0..3)));
        let set = ["a", "b"].into_iter().zip(changes);
        let set = String::from_iter(
            set.filter_map(|(name, it)| Some(format!("\"protocol.{name}\": {},", it?))),
        );
        let drain = *[0, 2_000].choose(rng).expect("there should be options");
        let at = if rng.random_ratio(1, 5) { 0 } else { at };
        faults += &format!(
            "Upgrade({nodes:?}, {{{set}}}, for: {downtime}us, drain: {drain}us, at: {at}us),"
        );
        for (position, node) in (0..).zip(nodes) {
            let from = at + position * (drain + 2 * downtime) + drain;
            let (from, until) = if at == 0 { (0, 0) } else { (from, from + downtime) };
            outages.push(Outage { node, from, until, changes });
        }
    }
    outages.sort_by_key(|it| it.from);
    (faults, outages)
}

/// A node boots at time zero, and at the end of each outage that no other one covers.
fn expected_boots(outages: &[Outage]) -> BTreeSet<(u64, u32, String)> {
    let mut boots = BTreeSet::new();
    for node in 0..NODES {
        let own = || outages.iter().filter(|it| it.node == node);
        for at in own().map(|it| it.until).chain([0]) {
            let last = |index: usize| {
                own().filter(|it| it.from <= at).filter_map(|it| it.changes[index]).next_back()
            };
            if !own().any(|it| it.from <= at && at < it.until) {
                boots.insert((
                    at,
                    node,
                    format!("{} {}", last(0).unwrap_or(0), last(1).unwrap_or(0)),
                ));
            }
        }
    }
    boots
}

fn a_node_boots_with_the_settings_of_its_earlier_upgrades(seeds: u64) {
    let registry = registry();
    for seed in 0..seeds {
        let (faults, outages) = random_faults(&mut ChaCha8Rng::seed_from_u64(seed));
        let scenario = parse(&registry, &text(&faults));
        let rewritten = parse(&registry, &scenario.text());
        for scenario in [scenario, rewritten] {
            assert_eq!(BTreeSet::from_iter(boots(&scenario)), expected_boots(&outages), "{faults}");
        }
    }
}

in_both_tiers!(a_node_boots_with_the_settings_of_its_earlier_upgrades, 200, 10_000);

/// Returns the settings that a node has after each of its upgrades.
fn planned_settings(outages: &[Outage], node: u32) -> Vec<String> {
    let mut values = [0, 0];
    let mut all = vec!["0 0".to_owned()];
    for outage in outages.iter().filter(|it| it.node == node) {
        values = [0, 1].map(|index| outage.changes[index].unwrap_or(values[index]));
        all.push(format!("{} {}", values[0], values[1]));
    }
    all
}

#[test]
fn shrinking_gives_no_node_unplanned_settings() {
    let registry = registry();
    let mut accepted = 0;
    for seed in 0..40 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (faults, outages) = random_faults(rng);
        let plan = parse(&registry, &text(&faults));
        assert!(plan.follows_upgrades_of(&plan), "{faults}");
        let mut current = plan.clone();
        for _ in 0..10 {
            let reductions =
                (0..).map_while(|it| current.reduction(it, ReductionLimits::default()));
            let removals = (0..current.faults.len())
                .map(|removed| current.with_edited_faults(|position, _| position != removed));
            let candidates = reductions.chain(removals);
            let candidates = Vec::from_iter(
                candidates.filter(|it| it.nodes == NODES && it.follows_upgrades_of(&plan)),
            );
            let Some(Ok(smaller)) = candidates.choose(rng).map(|it| current.with(it.clone()))
            else {
                continue;
            };
            for (_, node, settings) in boots(&smaller) {
                let planned = planned_settings(&outages, node);
                assert!(planned.contains(&settings), "{faults}\n{}", smaller.text());
            }
            current = smaller;
            accepted += 1;
        }
    }
    assert!(accepted > 100, "{accepted}");
}

#[test]
fn a_report_lists_only_the_versions_in_which_a_node_has_started() {
    let faults = r#"Upgrade(All, {"protocol.a": 1}, at: 1ms, for: 1ms), Crash(1, at: 500us)"#;
    let scenario = parse(&registry(), &text(faults));
    let run = evaluate(&scenario, RunOptions::default());
    assert_eq!(Vec::from_iter(run.version_changes.iter().map(|it| it.node.0)), [0, 2, 3]);
    let note = Note::UnfinishedUpgrade { fault: "faults[0]".to_owned(), started: 3, targets: 4 };
    assert!(run.notes(&scenario).contains(&note));
}

#[test]
fn an_upgrade_can_finish_after_the_stop_time() {
    for downtime in 1..=8 {
        let text = format!(
            r#"(name: "s", nodes: 2, protocol: BestEffortMulticast, stop: (at: 3s),
            workload: [(at: 1ms, node: 0, do: Multicast("a"))], expect: ["eventually validity within 1s"],
            faults: [Upgrade(node: 1, at: 1us, for: {downtime}s)])"#
        );
        let scenario = parse(builtin::builtin_registry(), &text);
        let notes = evaluate(&scenario, RunOptions::default()).notes(&scenario);
        assert!(!notes.iter().any(|it| matches!(it, Note::UnfinishedUpgrade { .. })), "{text}");
    }
}

#[test]
fn a_rollout_never_has_two_nodes_down() {
    let scenario = parse(&registry(), &text("Upgrade(All, at: 1ms, for: 1ms)"));
    let run = evaluate(&scenario, RunOptions { record: true, ..RunOptions::default() });
    let kinds = run.trace.iter().flat_map(|it| &it.events).map(|it| it.kind.name());
    let changes = Vec::from_iter(kinds.filter(|it| ["crash", "recover"].contains(it)));
    assert_eq!(changes, ["crash", "recover"].repeat(NODES as usize));
}

#[test]
fn a_search_varies_times_and_orders_but_not_the_sequence_of_versions() {
    let faults = r#"Upgrade(Random(4), {"protocol.a": 1}, at: 100ms, for: 10ms),
        Upgrade(0..=2, {"protocol.b": 1}, at: 200ms, for: 10ms)"#;
    let registry = registry();
    let scenario = &parse(&registry, &text(faults));
    let sources = Sources::new();
    let chaos = Chaos::for_families(scenario, &[FaultFamily::Pauses], None);
    let search = Search {
        loader: scenario_loader(&sources, registry.entries()),
        scenario,
        chaos: Some(&chaos),
    };
    let mut starts = BTreeSet::new();
    let mut orders = BTreeSet::new();
    let mut longest_pauses = BTreeSet::new();
    for seed in 0..100 {
        let varied = search.scenario(seed).expect("the run should be valid");
        // Other faults can delay the outputs.
        let upgrades = varied.with_edited_faults(|_, it| it.kind.is_upgrade());
        let boots = boots(&varied.with(upgrades).expect("the upgrades should be valid"));
        let settings = Vec::from_iter(boots.iter().map(|it| it.2.as_str()));
        assert_eq!(
            settings,
            [&["0 0"; 4][..], &["1 0"; 4], &["1 1"; 3]].concat(),
            "{}",
            varied.text()
        );
        starts.insert(boots[4].0);
        orders.insert(Vec::from_iter(boots[4..8].iter().map(|it| it.1)));
        longest_pauses.extend((4..7).max_by_key(|it| boots[it + 1].0 - boots[*it].0));
        let is_disjoint = |pair: &[(u64, _, _)]| pair[1].0 - pair[0].0 > 10_000;
        assert!(boots[4..].windows(2).all(is_disjoint), "{}", varied.text());
        assert!(varied.follows_upgrades_of(scenario), "{}", varied.text());
    }
    assert_eq!(longest_pauses.len(), 3, "each pause should vary separately");
    assert!(starts.len() > 10 && orders.len() > 10, "{starts:?} {orders:?}");
}

/// The stages have equal settings, so only their targets distinguish their parts.
fn a_saved_run_of_a_search_keeps_its_upgrades(seeds: u64) {
    let registry = registry();
    let sources = Sources::new();
    let targets = ["1", "All", "Random(2)", "First(2)", "[3, 0]", "1..=3"];
    for seed in 0..seeds {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut faults = String::new();
        for stage in 1..=rng.random_range(1..4) {
            let node = targets.choose(rng).expect("there should be targets");
            let drain = rng.random_range(0..2);
            faults += &format!("Upgrade({node}, at: {stage}00ms, for: 5ms, drain: {drain}ms),");
        }
        let scenario = &parse(&registry, &text(&faults));
        let chaos = Chaos::for_families(scenario, &[FaultFamily::Pauses], None);
        let loader = scenario_loader(&sources, registry.entries());
        let search = Search { loader, scenario, chaos: Some(&chaos) };
        let saved = search.scenario(seed).expect("the run should be valid").resolved_text();
        let replayed = scenario.replace_versions_in(&saved, Path::new(".")).expect(&saved);
        let replayed = parse(&registry, &replayed);
        assert!(replayed.follows_upgrades_of(scenario), "{saved}");
        assert_eq!(boots(&replayed), boots(&parse(&registry, &saved)), "{saved}");
    }
}

in_both_tiers!(a_saved_run_of_a_search_keeps_its_upgrades, 30, 200);

#[test]
fn a_stage_that_starts_during_a_rollout_gets_a_warning() {
    for seed in 0..100 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let downtime = rng.random_range(1..10);
        let drain = rng.random_range(0..3);
        let second = rng.random_range(2..100);
        let first = ["All", "0"][rng.random_range(0..2)];
        let faults = format!(
            r#"Upgrade({first}, {{"protocol.a": 1}}, at: 1ms, for: {downtime}ms, drain: {drain}ms),
            Upgrade(All, {{"protocol.b": 1}}, at: {second}ms, for: 1ms)"#
        );
        let both = parse(&registry(), &text(&faults));
        let first = both.edited(|it| it.faults.truncate(1)).expect("one stage should be valid");
        let end = boots(&first).last().expect("the nodes should boot").0;
        let mut sources = Sources::new();
        let file = sources.add("s.ron", text(&faults));
        let warnings =
            read(&sources, file, &Overrides::default(), registry().entries()).diagnostics;
        assert_eq!(warnings.len(), usize::from(1_000 * second < end), "{faults}");
    }
}

#[test]
fn versions_that_exchange_no_message_get_a_warning() {
    let mut counts = [0, 0];
    for seed in 0..200 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let sender = rng.random_range(0..2);
        let sent = 10 * rng.random_range(0..8) + 1;
        let latency = 10 * rng.random_range(0..4) + 2;
        let text = format!(
            r#"(name: "s", nodes: 2, protocol: EagerMulticast(relay: false), links: Assumed(Reliable),
            network: (latency: {latency}ms), workload: [(at: {sent}ms, node: {sender}, do: Multicast("a"))],
            faults: [Upgrade(All, {{"protocol.originator": Textbook}}, at: 10ms, for: 10ms)])"#
        );
        // Node 0 is down from 10 to 20 ms, and node 1 from 30 to 40 ms.
        let version = |node: u32, at: u32| match at.checked_sub(10 + 20 * node) {
            None => Some(1),
            Some(elapsed) => (elapsed >= 10).then_some(2),
        };
        let versions = version(sender, sent).zip(version(1 - sender, sent + latency));
        let have_met = versions.is_some_and(|(from, to)| from != to);
        let scenario = parse(builtin::builtin_registry(), &text);
        let notes = evaluate(&scenario, RunOptions::default()).notes(&scenario);
        let has_warning = notes.iter().any(|it| it.count().kind == "versions_never_met");
        assert_eq!(has_warning, !have_met, "{text}");
        counts[usize::from(have_met)] += 1;
    }
    assert!(counts.iter().all(|it| *it >= 10), "{counts:?}");
}

/// Each row has a protocol, a fault, and a part of the only error.
#[test]
fn an_invalid_upgrade_is_an_error_before_the_run() {
    let table = r#"
        Raft | Upgrade(0, {"links": FairLoss}, at: 1s) | can change only `protocol`
        Raft | Upgrade(0, {"timeout": 1s}, at: 1s) | can change only `protocol`
        Raft | Upgrade(0, {"protocol.time_out": 1s}, at: 1s) | time_out
        Raft | Upgrade(0, {"protocol": Pbft}, at: 1s) | cannot change the protocol
        RetryRpc | Upgrade(0, {"protocol.tiers": [3]}, at: 1s) | cannot change `tiers`
        Services({"a": (replicas: 2, on: {"x": []}), "b": (on: {"x": []}), "c": (replicas: 2)}) | Upgrade("b", {"protocol.services.a.on.x": []}, at: 1s) | restarts no node of `a`
        Services({"a": (replicas: 2, on: {"x": []}), "b": (on: {"x": []}), "c": (replicas: 2)}) | Upgrade("a", {"protocol.services.a.replicas": 3}, at: 1s) | cannot change `replicas`
        Raft | Upgrade(0, (timeout: 1s), at: 1s) | must be a map
        Raft | Upgrade([], at: 1s) | no target
        Raft | Upgrade(All, when: AfterSends(1)) | one target and no drain
        Raft | Upgrade(Marked("leader_elected"), at: 1s, drain: 1s) | no other target and no drain"#;
    for row in table.trim().lines() {
        let [protocol, fault, title] = Vec::from_iter(row.trim().split(" | "))[..] else {
            panic!("{row}")
        };
        let mut sources = Sources::new();
        let text = format!(r#"(name: "s", nodes: 5, protocol: {protocol}, faults: [{fault}])"#);
        let file = sources.add("s.ron", text);
        let parsed =
            read(&sources, file, &Overrides::default(), builtin::builtin_registry().entries());
        let titles = Vec::from_iter(parsed.diagnostics.iter().map(|it| &it.title));
        assert!(
            parsed.scenario.is_none() && titles.len() == 1 && titles[0].contains(title),
            "{row}: {titles:?}"
        );
    }
}
