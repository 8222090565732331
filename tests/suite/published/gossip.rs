//! Reproduces published results for epidemic protocols.

use std::ops::Range;
use std::thread;

use protocols::gossip::{
    AntiEntropy, AntiEntropySettings, ContactMode, Data, ExchangeMode, Fanout, FeedbackMode,
    LossOfInterest, Push, RoundModel, Rounds, RumorMongering, RumorSettings,
};
use protocols::link::AssumedLink;
use protocols::multicast::property::{Dissemination, Latency};
use protocols::multicast::{Broadcast, Multicast, Probabilistic};
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{CheckResult, MeasuredValue};
use sim_core::kernel::random::Delay;
use sim_core::sim::{Loss, Setup, Sim, SimOutcome};

use super::{compare, mean, seed_sets};

const PERIOD: SimDuration = SimDuration::from_secs(1);

/// The time budget of a test.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Suite {
    /// A fraction of the runs, with a correspondingly wider tolerance.
    Quick,
    /// All runs.
    Release,
}

impl Suite {
    /// Returns the number of runs to execute, given the published number.
    const fn of(self, runs: u64) -> u64 {
        match self {
            Suite::Quick if runs > 20 => runs.div_ceil(50) + 14,
            Suite::Quick => 3,
            Suite::Release => runs,
        }
    }
}

/// Runs the given seeds in parallel on all CPUs.
fn runs<T: Send>(seeds: &Range<u64>, run: impl Fn(u64) -> T + Sync) -> Vec<T> {
    let workers = thread::available_parallelism().map_or(1, |count| count.get() as u64);
    let mine = |first: u64| {
        let stride = usize::try_from(workers).expect("few processors");
        let own = seeds
            .clone()
            .skip(usize::try_from(first).expect("few"))
            .step_by(stride);
        own.map(&run).collect::<Vec<T>>()
    };
    thread::scope(|scope| {
        let hands: Vec<_> = (0..workers)
            .map(|first| scope.spawn(move || mine(first)))
            .collect();
        let done = hands
            .into_iter()
            .map(|hand| hand.join().expect("no run panics"));
        done.flatten().collect()
    })
}

/// Asserts that the mean is within the tolerance of the published value. The quick suite allows three additional
/// standard errors.
fn accept(suite: Suite, what: &str, published: f64, values: &[f64], tolerance: f64) {
    let (mean, error) = mean(values);
    let more = if suite == Suite::Release {
        0.0
    } else {
        3.0 * error
    };
    compare(what, published, mean, tolerance + more);
}

/// The result of one epidemic.
#[derive(Clone, Copy, Debug)]
struct Epidemic {
    residue: f64,
    traffic: f64,
    rounds: f64,
}

#[expect(
    clippy::cast_precision_loss,
    reason = "counts of a simulation, below 2^53"
)]
fn epidemic(outcome: &SimOutcome, nodes: u32) -> Epidemic {
    let CheckResult::Measured(measures) = &outcome.verdicts[0].result else {
        panic!("it measures")
    };
    let of = |name| {
        let measure = measures.iter().find(|measure| measure.name == name);
        match measure.map(|measure| &measure.value) {
            Some(MeasuredValue::Count(count)) => *count as f64,
            Some(
                MeasuredValue::Ratio {
                    numerator,
                    denominator,
                }
                | MeasuredValue::RatioOverCorrect {
                    numerator,
                    denominator,
                    ..
                },
            ) => *numerator as f64 / *denominator as f64,
            Some(MeasuredValue::Durations(_) | MeasuredValue::CountPerPair(_)) | None => 0.0,
        }
    };
    Epidemic {
        residue: of("residue"),
        traffic: outcome.counters.kinds.get("Data").net as f64 / f64::from(nodes),
        rounds: of("rounds"),
    }
}

/// Runs one broadcast with the given network delay and round limit.
fn spread<P>(
    seed: u64,
    nodes: u32,
    delay: SimDuration,
    rounds: u64,
    node: impl Fn(NodeId) -> P,
) -> SimOutcome
where
    P: Node<Offers = Multicast<u8, Probabilistic>>,
{
    let mut sim = Sim::new(cluster(seed, nodes, delay, rounds), node);
    sim.request(SimDuration::ZERO, caster(seed, nodes), Broadcast(7));
    sim.watch(
        Box::new(Dissemination::new(nodes, Some(PERIOD))),
        SimDuration::MAX,
    );
    sim.run()
}

/// Returns a cluster with the given network delay and round limit.
fn cluster(seed: u64, nodes: u32, delay: SimDuration, rounds: u64) -> Setup {
    let mut setup = Setup::new(nodes, seed);
    setup.network.default_channel.latency = Delay::Fixed(delay).sampler().expect("a law");
    setup.limits.max_time = PERIOD
        .saturating_mul(rounds)
        .saturating_add(SimDuration::from_millis(900));
    setup
}

/// Returns the sender, which varies with the seed.
fn caster(seed: u64, nodes: u32) -> NodeId {
    NodeId(u32::try_from(seed % u64::from(nodes)).expect("below the number of nodes"))
}

const SITES: u32 = 1_000;

fn monger(seed: u64, settings: RumorSettings, decisions: RoundModel, rounds: u64) -> Epidemic {
    // Contacts at random times within a round are microseconds apart, so messages must be equally fast.
    let delay = match decisions {
        RoundModel::Snapshot => SimDuration::from_millis(1),
        RoundModel::Immediate | RoundModel::Asynchronous => SimDuration::from_nanos(1),
    };
    let node = |_| {
        RumorMongering::new(settings, Rounds::every(PERIOD, decisions)).over(AssumedLink::new())
    };
    epidemic(&spread(seed, SITES, delay, rounds, node), SITES)
}

fn column(epidemics: &[Epidemic], of: impl Fn(&Epidemic) -> f64) -> Vec<f64> {
    epidemics.iter().map(of).collect()
}

const PUSH: RumorSettings = RumorSettings {
    contact: ContactMode::Push,
    feedback: FeedbackMode::Feedback,
    loss_of_interest: LossOfInterest::Reset,
    k: 1,
};

/// A function that extracts a metric from an epidemic.
type Read = fn(&Epidemic) -> f64;

/// A table row: k, followed by residue, traffic and time of the last delivery, each with its tolerance.
type Row = (u32, [(f64, f64); 3]);

fn table(suite: Suite, title: &str, table: &[Row], settings: RumorSettings) {
    for &(k, published) in table {
        for seeds in seed_sets(suite.of(1_000)) {
            let settings = RumorSettings { k, ..settings };
            let all = runs(&seeds, |seed| {
                monger(seed, settings, RoundModel::Snapshot, 1_000)
            });
            let columns: [(&str, Read); 3] = [
                ("residue", |one| one.residue),
                ("traffic", |one| one.traffic),
                ("t_last", |one| one.rounds),
            ];
            for ((name, of), (value, tolerance)) in columns.into_iter().zip(published) {
                let what = format!("{title}, k={k}: {name}");
                accept(suite, &what, value, &column(&all, of), tolerance);
            }
        }
    }
}

/// Demers et al. 1987, Table 1: push, feedback, counter. The results match only if the counter resets after a useful
/// contact and decisions use the state at the start of the round.
fn push_with_feedback_and_counter(suite: Suite) {
    let rows = [
        (1, [(0.18, 0.01), (1.7, 0.05), (16.8, 0.3)]),
        (2, [(0.037, 0.001), (3.3, 0.05), (16.9, 0.3)]),
        (3, [(0.011, 0.0007), (4.5, 0.05), (17.4, 0.3)]),
    ];
    table(suite, "push, feedback, counter", &rows, PUSH);
}

/// Demers et al. 1987, table 2: push, blind, coin.
fn push_blind_with_coin(suite: Suite) {
    let rows = [
        (1, [(0.96, 0.01), (0.04, 0.01), (38.0, 4.0)]),
        (2, [(0.20, 0.01), (1.6, 0.05), (33.0, 1.0)]),
        (3, [(0.060, 0.004), (2.8, 0.05), (32.0, 1.0)]),
    ];
    let settings = RumorSettings {
        feedback: FeedbackMode::Blind,
        loss_of_interest: LossOfInterest::Coin,
        ..PUSH
    };
    table(suite, "push, blind, coin", &rows, settings);
}

/// Demers et al. 1987, Table 3, to the extent that its rules are documented. Pull leaves a far smaller residue than
/// push, and the residue shrinks the longer a rumor stays hot.
fn pulling_leaves_fewer_out(suite: Suite) {
    for seeds in seed_sets(suite.of(1_000)) {
        let residue = |contact, k| {
            let settings = RumorSettings { contact, k, ..PUSH };
            let all = runs(&seeds, |seed| {
                monger(seed, settings, RoundModel::Snapshot, 60)
            });
            mean(&column(&all, |one| one.residue)).0
        };
        let pulled = [1, 2, 3].map(|k| {
            let (pushed, pulled) = (residue(ContactMode::Push, k), residue(ContactMode::Pull, k));
            compare(
                &format!("pull, feedback, counter, k={k}: residue"),
                0.0,
                pulled,
                pushed / 4.0,
            );
            pulled
        });
        assert!(
            pulled[1] <= pulled[0] / 2.0 && pulled[2] <= pulled[1],
            "{pulled:?}"
        );
    }
}

/// Demers et al. 1987: s = e^(-(k+1)(1-s)) and m = (k+1)(1-s), from the differential equations of rumor spreading. They
/// hold for decisions made at contact time, with a coin or a counter that does not reset.
fn residue_formula(suite: Suite) {
    let rows = [
        (1, 0.20319, 0.001, 1.594),
        (2, 0.05952, 0.0002, 2.821),
        (3, 0.01983, 0.0001, 3.921),
    ];
    for (loss_of_interest, k, residue, digit, traffic) in
        [LossOfInterest::Coin, LossOfInterest::Accumulate]
            .into_iter()
            .flat_map(|loss_of_interest| {
                rows.map(|(k, s, digit, m)| (loss_of_interest, k, s, digit, m))
            })
    {
        for seeds in seed_sets(suite.of(500)) {
            let settings = RumorSettings {
                loss_of_interest,
                k,
                ..PUSH
            };
            let all = runs(&seeds, |seed| {
                monger(seed, settings, RoundModel::Immediate, 1_000)
            });
            let what = format!("formula, {loss_of_interest:?}, k={k}: ");
            for (name, value, digit, values) in [
                ("residue", residue, digit, column(&all, |one| one.residue)),
                ("traffic", traffic, 0.001, column(&all, |one| one.traffic)),
            ] {
                let (mean, error) = mean(&values);
                compare(&format!("{what}{name}"), value, mean, 3.0 * error + digit);
            }
        }
    }
}

/// Runs anti-entropy until all nodes are informed. Returns the number of rounds and the copies sent per node.
fn until_all_know(seed: u64, nodes: u32, contact: ContactMode, rounds: u64) -> (f64, f64) {
    let settings = AntiEntropySettings {
        contact,
        exchange: ExchangeMode::State,
        max_idle_rounds: None,
    };
    let all = |rounds| {
        let node = |_| {
            let rounds = Rounds::every(PERIOD, RoundModel::Snapshot);
            AntiEntropy::new(settings, rounds).over(AssumedLink::new())
        };
        let outcome = spread(seed, nodes, SimDuration::from_millis(1), rounds, node);
        epidemic(&outcome, nodes)
    };
    let found = all(rounds);
    assert!(
        found.residue == 0.0,
        "{contact:?}, {nodes} nodes: {rounds} rounds are enough"
    );
    // No node can detect that all nodes are informed, so the run is truncated at that point.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a small whole number"
    )]
    let needed = found.rounds as u64;
    (found.rounds, all(needed).traffic)
}

/// Pittel 1987 and Doerr, Künnemann 2014 for push; Karp et al. 2000 and Doerr, Kostrygin 2017 for pull and push-pull.
fn rounds_until_all_know(suite: Suite) {
    let sizes: &[u32] = match suite {
        Suite::Quick => &[64, 256, 1_000],
        Suite::Release => &[64, 256, 1_000, 4_096, 16_384],
    };
    for seeds in seed_sets(suite.of(200)) {
        let mut offsets: [Vec<f64>; 3] = Default::default();
        let mut copies: [Vec<f64>; 3] = Default::default();
        for &nodes in sizes {
            let n = f64::from(nodes);
            let (log2, ln) = (n.log2(), n.ln());
            let formulas = [log2 + ln, log2 + ln.log2(), n.ln() / 3f64.ln() + ln.log2()];
            let contacts = [ContactMode::Push, ContactMode::Pull, ContactMode::PushPull];
            let mut means = [0.0; 3];
            for (place, contact) in contacts.into_iter().enumerate() {
                let found = runs(&seeds, |seed| until_all_know(seed, nodes, contact, 60));
                let (rounds, sent): (Vec<f64>, Vec<f64>) = found.into_iter().unzip();
                let (measured, error) = mean(&rounds);
                means[place] = measured;
                offsets[place].push(measured - formulas[place]);
                copies[place].push(mean(&sent).0);
                if contact == ContactMode::Push {
                    let (low, high) = (log2.floor() + ln - 1.116, log2.ceil() + ln + 2.765);
                    let what = format!("{contact:?}, {nodes} nodes: rounds");
                    let more = if suite == Suite::Release {
                        0.0
                    } else {
                        3.0 * error
                    };
                    compare(
                        &what,
                        f64::midpoint(low, high),
                        measured,
                        (high - low) / 2.0 + more,
                    );
                }
            }
            assert!(
                means[2] < means[1] && means[1] < means[0],
                "{nodes} nodes: {means:?}"
            );
        }
        for ((offsets, name), width) in offsets
            .iter()
            .zip(["push", "pull", "push-pull"])
            .zip([1.0, 0.5, 0.5])
        {
            let (low, high) = offsets
                .iter()
                .fold((f64::MAX, f64::MIN), |(low, high), offset| {
                    (low.min(*offset), high.max(*offset))
                });
            // Means over few runs have a larger error.
            let width = if suite == Suite::Release {
                width
            } else {
                2.0 * width
            };
            compare(
                &format!("{name}: width of the band, all n"),
                0.0,
                high - low,
                width,
            );
        }
        // Copies per node: about log n for push, and log log n for push-pull.
        let growth = |copies: &[f64]| copies[copies.len() - 1] - copies[0];
        let [push, _, both] = copies.each_ref().map(|copies| growth(copies));
        compare("push-pull: growth of copies a node", 0.0, both, push / 2.0);
    }
}

/// Checks the time to inform all nodes without synchronous rounds, in periods. With k informed nodes, the next push to
/// an uninformed node takes (n-1)/(k(n-k)) periods on average. The total is 2(n-1)/n H(n-1), or half of that for
/// push-pull.
fn time_until_all_know(suite: Suite) {
    let sizes: &[u32] = match suite {
        Suite::Quick => &[64, 256, 1_000],
        Suite::Release => &[64, 256, 1_000, 4_096],
    };
    for (&nodes, (contact, share)) in sizes.iter().flat_map(|nodes| {
        [(ContactMode::Push, 1.0), (ContactMode::PushPull, 0.5)].map(|row| (nodes, row))
    }) {
        let harmonic = (1..nodes).map(|k| 1.0 / f64::from(k)).sum::<f64>();
        let published = share * 2.0 * f64::from(nodes - 1) / f64::from(nodes) * harmonic;
        for seeds in seed_sets(suite.of(200)) {
            let times = runs(&seeds, |seed| asynchronous(seed, nodes, contact));
            let (mean, error) = mean(&times);
            let what = format!("{contact:?}, {nodes} nodes, asynchronous: time");
            compare(&what, published, mean, 3.0 * error + 0.01);
        }
    }
}

/// Returns the time of the last delivery, in periods, when nodes make contacts at independent times.
fn asynchronous(seed: u64, nodes: u32, contact: ContactMode) -> f64 {
    let settings = AntiEntropySettings {
        contact,
        exchange: ExchangeMode::State,
        max_idle_rounds: None,
    };
    // The latency is negligible compared with the time between contacts.
    let setup = cluster(seed, nodes, SimDuration::from_nanos(1), 40);
    let mut sim = Sim::new(setup, |_| {
        let rounds = Rounds::every(PERIOD, RoundModel::Asynchronous);
        AntiEntropy::new(settings, rounds).over(AssumedLink::new())
    });
    sim.request(SimDuration::ZERO, caster(seed, nodes), Broadcast(7_u8));
    sim.watch(Box::new(Latency::new(nodes)), SimDuration::MAX);
    let outcome = sim.run();
    let CheckResult::Measured(measures) = &outcome.verdicts[0].result else {
        panic!("it measures")
    };
    let MeasuredValue::Durations(times) = &measures[0].value else {
        panic!("it measures times")
    };
    assert_eq!(times.count(), u64::from(nodes - 1), "all know in the end");
    let last = times.max().expect("somebody else hears");
    #[expect(clippy::cast_precision_loss, reason = "a time of a minute at most")]
    let periods = last.as_nanos() as f64 / PERIOD.as_nanos() as f64;
    periods
}

/// Demers et al. 1987: the susceptible fraction after one round of anti-entropy, starting from 10%.
fn one_round_of_anti_entropy(suite: Suite) {
    const NODES: u32 = 100_000;
    let p = 0.1_f64;
    let known = Data {
        id: MsgId {
            origin: NodeId(NODES - 1),
            seq: 0,
        },
        payload: 7_u8,
    };
    let rows = [
        (ContactMode::Pull, p * p),
        (ContactMode::Push, p * (p - 1.0).exp()),
        (ContactMode::PushPull, p * p * (p - 1.0).exp()),
    ];
    for (contact, published) in rows {
        for seeds in seed_sets(suite.of(20)) {
            let left = runs(&seeds, |seed| {
                let settings = AntiEntropySettings {
                    contact,
                    exchange: ExchangeMode::State,
                    max_idle_rounds: None,
                };
                let node = |id: NodeId| {
                    let rounds = Rounds::every(PERIOD, RoundModel::Snapshot);
                    let node = AntiEntropy::new(settings, rounds);
                    let susceptible = id.0 < NODES / 10;
                    let node = if susceptible {
                        node
                    } else {
                        node.with_initial_update(known.clone())
                    };
                    node.over(AssumedLink::new())
                };
                let mut setup = Setup::new(NODES, seed);
                setup.limits.max_time = SimDuration::from_millis(1_900);
                let delivered = Sim::new(setup, node).run().counters.indications;
                (f64::from(NODES / 10) - f64::from(u32::try_from(delivered).expect("few")))
                    / f64::from(NODES)
            });
            let (mean, error) = mean(&left);
            compare(
                &format!("anti-entropy, {contact:?}, one round"),
                published,
                mean,
                0.02 * published + 3.0 * error,
            );
        }
    }
}

/// Returns the number of nodes out of 1,000 that one push gossip reaches, and the number of messages.
fn reached(seed: u64, fanout: Fanout, loss: &str) -> (u32, u64) {
    let mut setup = Setup::new(SITES, seed);
    setup.network.default_channel.loss =
        Loss::Bernoulli(Probability::parse(loss).expect("a probability"));
    let mut sim = Sim::new(setup, |_| Push::<u8>::new(fanout).over(AssumedLink::new()));
    sim.request(SimDuration::ZERO, caster(seed, SITES), Broadcast(7));
    let counters = sim.run().counters;
    let reached = u32::try_from(counters.indications).expect("at most a thousand");
    (reached, counters.messages)
}

/// Checks the fraction of runs that reach every node.
fn atomic(suite: Suite, what: &str, published: f64, fanout: Fanout, loss: &str) {
    for seeds in seed_sets(suite.of(3_000)) {
        let all = runs(&seeds, |seed| {
            f64::from(reached(seed, fanout, loss).0 == SITES)
        });
        #[expect(clippy::cast_precision_loss, reason = "a number of runs")]
        let sigma = (published * (1.0 - published) / all.len() as f64).sqrt();
        compare(what, published, mean(&all).0, 0.012 + 3.0 * sigma);
    }
}

/// Kermarrec, Massoulié and Ganesh 2003: the Erdős–Rényi threshold holds for a random fanout with mean ln n + c, for a
/// fixed fanout, and under message loss.
fn atomicity_has_a_threshold(suite: Suite) {
    let random = [
        (-1, 0.0660),
        (0, 0.3679),
        (1, 0.6922),
        (2, 0.8734),
        (3, 0.9514),
        (4, 0.9819),
    ];
    for (c, published) in random {
        let mean = f64::from(SITES).ln() + f64::from(c);
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a small number"
        )]
        let fanout = Fanout::Mean((mean * 1e6).round() as u32);
        atomic(
            suite,
            &format!("atomic, mean ln n {c:+}"),
            published,
            fanout,
            "0",
        );
    }
    let fixed = [
        (6, 0.0879),
        (7, 0.4111),
        (8, 0.7229),
        (9, 0.8884),
        (10, 0.9578),
        (11, 0.9844),
    ];
    for (fanout, published) in fixed {
        atomic(
            suite,
            &format!("atomic, fanout {fanout}"),
            published,
            Fanout::Fixed(fanout),
            "0",
        );
    }
    for (loss, published) in [("0.1", 0.8884), ("0.2", 0.7229), ("0.3", 0.4111)] {
        atomic(
            suite,
            &format!("atomic, fanout 10, loss {loss}"),
            published,
            Fanout::Fixed(10),
            loss,
        );
    }
}

/// The fraction of nodes reached satisfies pi = 1 - e^(-f pi), at a cost of f messages per reached node.
fn share_that_is_reached(suite: Suite) {
    for (fanout, published) in [
        (2, 0.7968),
        (3, 0.9405),
        (4, 0.9802),
        (5, 0.9930),
        (6, 0.9975),
    ] {
        for seeds in seed_sets(suite.of(300)) {
            let shares = runs(&seeds, |seed| {
                let (reached, messages) = reached(seed, Fanout::Fixed(fanout), "0");
                assert_eq!(messages, u64::from(reached * fanout), "f for each");
                f64::from(reached) / f64::from(SITES)
            });
            accept(
                suite,
                &format!("reached, fanout {fanout}"),
                published,
                &shares,
                0.003,
            );
        }
    }
}

/// Defines two tests per check: one with fewer runs for the default suite, and one with all runs for the release suite.
macro_rules! published {
    ($($quick:ident, $whole:ident: $check:ident;)+) => {$(
        #[test]
        fn $quick() {
            $check(Suite::Quick);
        }

        #[test]
        #[ignore = "release suite: all the runs that are published"]
        fn $whole() {
            $check(Suite::Release);
        }
    )+};
}

published! {
    published_push_feedback_counter, published_push_feedback_counter_in_all_runs: push_with_feedback_and_counter;
    published_push_blind_coin, published_push_blind_coin_in_all_runs: push_blind_with_coin;
    published_pull_feedback_counter, published_pull_feedback_counter_in_all_runs: pulling_leaves_fewer_out;
    published_residue_formula, published_residue_formula_in_all_runs: residue_formula;
    published_rounds, published_rounds_in_all_runs: rounds_until_all_know;
    published_asynchronous_time, published_asynchronous_time_in_all_runs: time_until_all_know;
    published_anti_entropy_round, published_anti_entropy_round_in_all_runs: one_round_of_anti_entropy;
    published_fanout_threshold, published_fanout_threshold_in_all_runs: atomicity_has_a_threshold;
    published_share_reached, published_share_reached_in_all_runs: share_that_is_reached;
}
