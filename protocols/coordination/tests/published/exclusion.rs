//! Published results for mutual exclusion: messages per critical section entry with quorums
//! (Maekawa 1985).

use coordination::exclusion::property::{ASSERTABLE, checker};
use coordination::exclusion::{
    AutoExit, Exclusion, ExclusionIndication, ExclusionRequest, Maekawa,
};
use engine::sim::{Job, Repeat, Setup, Sim, SimOutcome};
use kernel::prelude::*;
use kernel::property::{
    CheckResult, MeasuredValue, Measurement, Moment, Observation, Property, PropertyKind, RunEnd,
    Violation,
};
use kernel::random::Delay;
use links::AssumedLink;

use crate::published::print_row;

const fn ms(ms: u64) -> SimDuration {
    SimDuration::from_millis(ms)
}

/// A counter of critical section entries.
#[derive(Clone, Debug, Default, Hash)]
struct EntryCounter(u64);

impl Property<Exclusion> for EntryCounter {
    fn observe(
        &mut self,
        _: Moment,
        observation: &Observation<'_, Exclusion>,
    ) -> Result<(), Violation> {
        self.0 += u64::from(matches!(
            observation,
            Observation::Indicated(_, ExclusionIndication::Entered)
        ));
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let name = "entries";
        let value = MeasuredValue::Count(self.0);
        CheckResult::Measured(vec![Measurement { name, value, period: None }])
    }
}

/// Runs a cluster in which `members` repeatedly request the critical section, and asserts ME1 and
/// ME2. Returns the number of entries and the outcome.
fn run_exclusion<P: NetworkStack<Offers = Exclusion>>(
    setup: Setup,
    members: Vec<NodeId>,
    (every, until): (SimDuration, SimDuration),
    program: impl Fn() -> P,
) -> (u64, SimOutcome) {
    let case = format!("n={}, seed {}", setup.nodes, setup.seed);
    let mut sim = Sim::new(setup, |_| program());
    sim.add_job(Job {
        at: ms(1),
        repeat: Some(Repeat::periodic(every, until)),
        nodes: members,
        request: ExclusionRequest::Enter,
        nth_request: |request, _| *request,
    });
    let properties = ASSERTABLE.iter().filter(|info| info.name != "request_order");
    for info in properties {
        let within = match info.kind {
            PropertyKind::Safety => SimDuration::ZERO,
            PropertyKind::Liveness => ms(10_000),
        };
        sim.watch(
            checker(info.name).expect("the exclusion property should have a checker"),
            within,
        );
    }
    sim.watch(Box::new(EntryCounter::default()), SimDuration::ZERO);
    let outcome = sim.run();
    let [first, second, entries] = &outcome.verdicts[..] else {
        panic!("expected three verdicts");
    };
    for verdict in [first, second] {
        assert!(matches!(verdict.result, CheckResult::Held(_)), "{case}: {verdict:?}");
    }
    let CheckResult::Measured(measurements) = &entries.result else {
        panic!("{entries:?}");
    };
    let MeasuredValue::Count(entries) = measurements[0].value else {
        panic!("{measurements:?}");
    };
    (entries, outcome)
}

fn maekawa() -> impl NetworkStack<Offers = Exclusion> {
    AutoExit::new(ms(1)).over(Maekawa::new(None)).over(AssumedLink::<_, Fifo>::new())
}

/// With quorums of K processes, an entry costs 3(K−1) messages without contention and at most
/// 5(K−1) under full contention (Maekawa 1985, §5). No process starves, and mutual exclusion holds.
fn check_maekawa_cost(runs: u64) {
    for (nodes, quorum) in [(9_u32, 5_u64), (16, 7), (25, 9)] {
        let min_cost = 3 * (quorum - 1);
        let max_cost = 5 * (quorum - 1);
        let setup = |seed| {
            let mut setup = Setup::new(nodes, seed);
            let min = ms(1);
            let max = ms(10);
            setup.network.default_channel.latency = Delay::Uniform { min, max }
                .sampler()
                .expect("the delay distribution should be valid");
            setup.network.default_channel.fifo = true;
            setup
        };
        let mut messages = 0;
        let mut entries = 0;
        for seed in 0..runs {
            let single_node =
                vec![NodeId(u32::try_from(seed).expect("the value should fit in a u32") % nodes)];
            let (entries_without_contention, outcome) =
                run_exclusion(setup(seed), single_node, (ms(50), ms(200)), maekawa);
            assert_eq!(outcome.counters.messages, min_cost * entries_without_contention);
            let all_nodes = (0..nodes).map(NodeId).collect();
            let (entries_under_contention, outcome) =
                run_exclusion(setup(seed), all_nodes, (ms(1), ms(400)), maekawa);
            let sent = outcome.counters.messages;
            assert!(
                (min_cost * entries_under_contention..=max_cost * entries_under_contention)
                    .contains(&sent),
                "n={nodes}, seed {seed}: {sent} messages for {entries_under_contention} entries"
            );
            messages += sent;
            entries += entries_under_contention;
        }
        #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
        let mean = messages as f64 / entries as f64;
        let case = format!("Maekawa, n={nodes}, saturated: messages per entry");
        print_row(&case, format!("{min_cost}..{max_cost}"), format!("{mean:.2}"), "");
    }
}

#[test]
fn maekawa_cost_is_as_published() {
    check_maekawa_cost(10);
}

#[test]
#[ignore = "slow: 200 runs per row"]
fn published_cost_of_quorums() {
    check_maekawa_cost(200);
}
