//! Published numbers of mutual exclusion: what an entry costs by quorums (Maekawa 1985).

use protocols::exclusion::property::{ASKABLE, checker};
use protocols::exclusion::{Demand, Exclusion, Maekawa, Notice, Stay};
use protocols::link::Assumed;
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{
    End, Fact, Finding, Kind, Measure, Moment, Property, Quantity, Violation,
};
use sim_core::kernel::random::Delay;
use sim_core::sim::{Job, Outcome, Repeat, Setup, Sim};

use super::show;

const fn ms(ms: u64) -> Span {
    Span::from_millis(ms)
}

/// How often processes entered.
#[derive(Clone, Debug, Default, Hash)]
struct Entries(u64);

impl Property<Exclusion> for Entries {
    fn see(&mut self, _: Moment, fact: &Fact<'_, Exclusion>) -> Result<(), Violation> {
        self.0 += u64::from(matches!(fact, Fact::Indicated(_, Notice::Entered)));
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        let (name, quantity) = ("entries", Quantity::Count(self.0));
        Finding::Measured(vec![Measure { name, quantity }])
    }
}

/// Runs a cluster whose `members` want to enter whenever they are outside, until `until`. ME1 and ME2 hold. Gives the entries, too.
fn entered<P: Node<Offers = Exclusion>>(
    setup: Setup,
    members: Vec<NodeId>,
    (every, until): (Span, Span),
    program: impl Fn() -> P,
) -> (u64, Outcome) {
    let case = format!("n={}, seed {}", setup.nodes, setup.seed);
    let mut sim = Sim::new(setup, |_| program());
    sim.job(Job {
        at: ms(1),
        repeat: Some(Repeat::period(every, until)),
        nodes: members,
        request: Demand::Enter,
        again: |request, _| *request,
    });
    let promised = ASKABLE.iter().filter(|about| about.name != "request_order");
    for about in promised {
        let within = match about.kind {
            Kind::Safety => Span::ZERO,
            Kind::Liveness => ms(10_000),
        };
        sim.watch(checker(about.name).expect("it can be asked"), within);
    }
    sim.watch(Box::new(Entries::default()), Span::ZERO);
    let outcome = sim.run();
    let [first, second, entries] = &outcome.verdicts[..] else {
        panic!("three are watched");
    };
    for verdict in [first, second] {
        assert!(
            matches!(verdict.finding, Finding::Held(_)),
            "{case}: {verdict:?}"
        );
    }
    let Finding::Measured(measures) = &entries.finding else {
        panic!("{entries:?}");
    };
    let Quantity::Count(entries) = measures[0].quantity else {
        panic!("{measures:?}");
    };
    (entries, outcome)
}

fn maekawa() -> impl Node<Offers = Exclusion> {
    Stay::new(ms(1))
        .over(Maekawa::new(None))
        .over(Assumed::<_, Fifo>::new())
}

/// Quorums of K processes cost 3(K−1) messages an entry if nobody else wants to enter, and never more than 5(K−1) if everybody always does
/// (Maekawa 1985, 5). Nobody waits for ever, and nobody is inside beside another.
fn quorums(runs: u64) {
    for (nodes, quorum) in [(9_u32, 5_u64), (16, 7), (25, 9)] {
        let (least, most) = (3 * (quorum - 1), 5 * (quorum - 1));
        let setup = |seed| {
            let mut setup = Setup::new(nodes, seed);
            let (min, max) = (ms(1), ms(10));
            setup.network.law.latency = Delay::Uniform { min, max }.sampler().expect("a law");
            setup.network.law.fifo = true;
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
