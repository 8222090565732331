//! Searches, shrinking and exploration respect the sizes and the budgets of roles.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Mutex;

use kernel::property::CrashKind;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stormglass::prelude::*;
use stormglass::testing::{Bounds, Check};

use super::promises::file;

/// For each test, how the number of crashed nodes of a role has compared with its budget.
static SEEN: Mutex<BTreeSet<(u32, Ordering)>> = Mutex::new(BTreeSet::new());

#[derive(Clone, Debug, Settings)]
struct Sizes {
    /// The key in `SEEN`.
    test: u32,
    /// Number of servers.
    servers: u32,
    /// Number of servers that may be faulty.
    faulty: u32,
    /// Smallest number of workers.
    workers: u32,
    /// Number of workers that must stay correct.
    correct: u32,
    /// Whether the property fails once a worker has crashed.
    fails: bool,
}

#[payload]
struct Hello;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Crew;

#[defaults]
impl Node for Crew {
    const INFO: ProtocolInfo = ProtocolInfo::new("Crew", "servers and workers that greet");
    type Message = Hello;
    type Links = FairLoss;
    type Settings = Sizes;

    fn roles(sizes: &Sizes) -> Vec<Role> {
        vec![
            Role::exactly(sizes.servers, "server").faulty(sizes.faulty),
            Role::at_least(sizes.workers, "worker").correct(sizes.correct),
        ]
    }

    fn start(_disk: (), cx: &Context<Self>) -> Self {
        let Sizes { test, servers, workers, .. } = *cx.settings();
        if cx.nodes() < servers + workers {
            SEEN.lock().unwrap().insert((test, Ordering::Greater));
        }
        cx.send(Group::Others, Hello);
        Crew
    }

    fn on_message(&mut self, _from: NodeId, Hello: Hello, _cx: &Context<Self>) {}

    fn properties(sizes: &Sizes, properties: &mut Properties<Self::Port>) {
        let Sizes { test, servers, faulty, correct, fails, .. } = *sizes;
        properties.safety(
            "spare",
            "No worker crashes.",
            BTreeSet::new(),
            move |down, event, check| {
                let Observation::Crashed(node, CrashKind::Permanent) = event else { return };
                down.insert(node.0);
                let workers = check.nodes().count() - servers as usize;
                let usage = [
                    down.range(..servers).count().cmp(&(faulty as usize)),
                    down.range(servers..).count().cmp(&(workers - correct as usize)),
                ];
                // The shrinker may try a smaller cluster before it rejects it.
                SEEN.lock()
                    .unwrap()
                    .extend(usage.map(|order| (test, order)).into_iter().filter(|_| !fails));
                check.assert(!fails || node.0 < servers, "a worker has crashed");
            },
        );
    }
}

/// Runs generated clusters, and returns the number of those that fail.
fn check_generated(test: u32, fails: bool, configure: fn(Check) -> Check) -> usize {
    let rng = &mut ChaCha8Rng::seed_from_u64(test.into());
    let mut failures = 0;
    for seed in 0..12 {
        let servers = rng.random_range(1..=2);
        let faulty = rng.random_range(0..=1);
        let workers = rng.random_range(1..=2);
        let correct = rng.random_range(1..=workers);
        let nodes = servers + workers + rng.random_range(0..=u32::from(test > 0) * 3);
        let (directory, path) = file(&format!(
            r#"nodes: {nodes}, expect: ["always spare"], protocol: Crew(test: {test},
            servers: {servers}, faulty: {faulty}, workers: {workers}, correct: {correct}, fails: {fails})"#
        ));
        let check = Check::new::<Crew>(&path).seed(seed).output(directory.path());
        let report = configure(check).run().unwrap();
        assert!(!SEEN.lock().unwrap().contains(&(test, Ordering::Greater)), "{report}");
        if !report.failures.is_empty() {
            let text =
                std::fs::read_to_string(directory.path().join("s.failures/spare.ron")).unwrap();
            let minimized = run::testing::parse(&Registry::new().with::<Crew>(), &text);
            assert!(minimized.nodes >= servers + workers.max(correct + 1), "{report}");
            failures += 1;
        }
    }
    failures
}

#[test]
fn an_exploration_uses_each_budget_and_no_more() {
    let explore = |check: Check| {
        check.exhaustive(Bounds { crashes: 3, restarts: 0, losses: 0, ..Bounds::default() })
    };
    assert_eq!(check_generated(0, false, explore), 0);
    assert!(SEEN.lock().unwrap().contains(&(0, Ordering::Equal)));
}

#[test]
fn a_search_uses_each_budget_and_no_more() {
    assert_eq!(check_generated(1, false, |check| check.seeds(200)), 0);
    assert!(SEEN.lock().unwrap().contains(&(1, Ordering::Equal)));
}

#[test]
fn shrinking_keeps_the_sizes_and_the_budgets() {
    assert!(check_generated(2, true, |check| check.seeds(200)) >= 4);
}
