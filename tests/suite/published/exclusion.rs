//! Published results for mutual exclusion: messages per critical section entry with quorums (Maekawa 1985).

use protocols::exclusion::property::{ASKABLE, checker};
use protocols::exclusion::{AutoExit, Exclusion, ExclusionIndication, ExclusionRequest, Maekawa};
use protocols::link::AssumedLink;
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{
    CheckResult, MeasuredValue, Measurement, Moment, Observation, Property, PropertyKind, RunEnd,
    Violation,
};
use sim_core::kernel::random::Delay;
use sim_core::sim::{Job, Repeat, Setup, Sim, SimOutcome};

use super::show;

const fn ms(ms: u64) -> SimDuration {
    SimDuration::from_millis(ms)
}

/// A counter of critical section entries.
#[derive(Clone, Debug, Default, Hash)]
struct Entries(u64);

impl Property<Exclusion> for Entries {
    fn observe(&mut self, _: Moment, fact: &Observation<'_, Exclusion>) -> Result<(), Violation> {
        self.0 += u64::from(matches!(
            fact,
            Observation::Indicated(_, ExclusionIndication::Entered)
        ));
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let (name, value) = ("entries", MeasuredValue::Count(self.0));
        CheckResult::Measured(vec![Measurement { name, value }])
    }
}

/// Runs a cluster until `until`, with `members` continually requesting the critical section. Asserts ME1 and ME2, and
/// also returns the entry count.
fn entered<P: Node<Offers = Exclusion>>(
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
    let promised = ASKABLE.iter().filter(|about| about.name != "request_order");
    for about in promised {
        let within = match about.kind {
            PropertyKind::Safety => SimDuration::ZERO,
            PropertyKind::Liveness => ms(10_000),
        };
        sim.watch(checker(about.name).expect("it can be asked"), within);
    }
    sim.watch(Box::new(Entries::default()), SimDuration::ZERO);
    let outcome = sim.run();
    let [first, second, entries] = &outcome.verdicts[..] else {
        panic!("three are watched");
    };
    for verdict in [first, second] {
        assert!(
            matches!(verdict.result, CheckResult::Held(_)),
            "{case}: {verdict:?}"
        );
    }
    let CheckResult::Measured(measures) = &entries.result else {
        panic!("{entries:?}");
    };
    let MeasuredValue::Count(entries) = measures[0].value else {
        panic!("{measures:?}");
    };
    (entries, outcome)
}

fn maekawa() -> impl Node<Offers = Exclusion> {
    AutoExit::new(ms(1))
        .over(Maekawa::new(None))
        .over(AssumedLink::<_, Fifo>::new())
}

/// With quorums of K processes, an entry costs 3(K−1) messages without contention and at most 5(K−1) under full
/// contention (Maekawa 1985, §5). No process starves, and mutual exclusion holds.
fn quorums(runs: u64) {
    for (nodes, quorum) in [(9_u32, 5_u64), (16, 7), (25, 9)] {
        let (least, most) = (3 * (quorum - 1), 5 * (quorum - 1));
        let setup = |seed| {
            let mut setup = Setup::new(nodes, seed);
            let (min, max) = (ms(1), ms(10));
            setup.network.default_channel.latency =
                Delay::Uniform { min, max }.sampler().expect("a law");
            setup.network.default_channel.fifo = true;
            setup
        };
        let (mut messages, mut entries) = (0, 0);
        for seed in 0..runs {
            let alone = vec![NodeId(u32::try_from(seed).expect("small") % nodes)];
            let (entered_alone, outcome) = entered(setup(seed), alone, (ms(50), ms(200)), maekawa);
            assert_eq!(outcome.counters.messages, least * entered_alone);
            let all = (0..nodes).map(NodeId).collect();
            let (entered, outcome) = entered(setup(seed), all, (ms(1), ms(400)), maekawa);
            let sent = outcome.counters.messages;
            assert!(
                (least * entered..=most * entered).contains(&sent),
                "n={nodes}, seed {seed}: {sent} messages for {entered} entries"
            );
            messages += sent;
            entries += entered;
        }
        #[expect(clippy::cast_precision_loss, reason = "counts far below 2^53")]
        let mean = messages as f64 / entries as f64;
        let case = format!("Maekawa, n={nodes}, saturated: messages an entry");
        show(&case, format!("{least}..{most}"), format!("{mean:.2}"), "");
    }
}

#[test]
fn quorums_cost_as_much_as_published() {
    quorums(10);
}

#[test]
#[ignore = "release suite: 200 runs a row"]
fn published_cost_of_quorums() {
    quorums(200);
}
