//! Published numbers of Raft's elections: how often votes are split, and how long there is no leader (Ongaro and Ousterhout 2014,
//! figure 16; Ongaro's thesis 2014, chapter 9).

use std::cell::Cell;
use std::rc::Rc;

use protocols::raft::{Raft, Reads, Settings};
use protocols::replicated_log::{Demand, Notice, ReplicatedLog};
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};
use sim_core::kernel::random::{Delay, Sampler};
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Action, Cut, DiskFault, Fault, Lasting, Setup, Sim, Trigger};

use super::{compare, mean, seed_sets, show};

const fn ms(ms: u64) -> Span {
    Span::from_millis(ms)
}

/// Raft as the paper has it, without what people added later.
const fn plain(min: Span, max: Span) -> Settings {
    Settings {
        members: None,
        election_min: min,
        election_max: max,
        heartbeat: Span::from_nanos(min.as_nanos() / 2),
        pre_vote: false,
        check_quorum: false,
        batch: 64,
        window: 1024,
        piece: 16_384,
        reads: Reads::ReadIndex,
        lease_margin: Span::ZERO,
        bug: None,
    }
}

fn uniform(min_us: u64, max_us: u64) -> Sampler {
    let (min, max) = (Span::from_micros(min_us), Span::from_micros(max_us));
    Delay::Uniform { min, max }.sampler().expect("a law")
}

#[expect(
    clippy::cast_precision_loss,
    reason = "times and counts far below 2^53"
)]
fn in_ms(ns: u64) -> f64 {
    ns as f64 / 1e6
}

#[expect(clippy::cast_precision_loss, reason = "counts far below 2^53")]
const fn real(count: u64) -> f64 {
    count as f64
}

/// When somebody heard of a leader for the first time after some moment, and of which term.
#[derive(Clone, Debug)]
struct Heard {
    after: SimTime,
    /// Not from the leader itself, but from a follower.
    from_others: bool,
    first: Rc<Cell<Option<(SimTime, u64)>>>,
}

impl std::hash::Hash for Heard {
    fn hash<H: std::hash::Hasher>(&self, _: &mut H) {}
}

impl Property<ReplicatedLog<char>> for Heard {
    fn see(
        &mut self,
        moment: Moment,
        fact: &Fact<'_, ReplicatedLog<char>>,
    ) -> Result<(), Violation> {
        if let Fact::Indicated(node, Notice::Leader { term, leader }) = fact
            && let Some(leader) = leader
            && moment.at > self.after
            && (leader != node) == self.from_others
        {
            self.first
                .set(self.first.get().or(Some((moment.at, *term))));
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::NotExercised
    }
}

/// Runs a cluster until somebody is elected, or should have been: nobody looks at what a leader does. At these times node 0 is asked
/// to append a command.
fn heard(
    setup: Setup,
    settings: Settings,
    after: Span,
    from_others: bool,
    commands: &[Span],
) -> Option<(SimTime, u64)> {
    let mut sim = Sim::new(setup, |_| Raft::<char, FairLoss>::new(settings));
    for at in commands {
        sim.request(*at, NodeId(0), Demand::Append('x'));
    }
    let first = Rc::new(Cell::new(None));
    let heard = Heard {
        after: SimTime::ZERO.after(after),
        from_others,
        first: Rc::clone(&first),
    };
    sim.watch(Box::new(heard), Span::ZERO);
    let mut event = 0;
    while first.get().is_none() && sim.run_to(event) {
        event = sim.position().event + 1;
    }
    first.get()
}

/// A cluster of `nodes`, of which the last ones never come up.
fn with_down(nodes: u32, up: u32, seed: u64, latency: Sampler, until: Span) -> Setup {
    let mut setup = Setup::new(nodes, seed);
    setup.network.law.latency = latency;
    setup.limits.at = until;
    setup.limits.when_quiescent = false;
    setup.counted = 1;
    let down = (up..nodes).map(NodeId);
    let crashes = down.map(|node| Fault::crash(0, node, Trigger::Start));
    setup.faults.extend(crashes);
    setup
}

/// The probability of at least `least` successes in `n` attempts.
fn binomial_tail(n: u32, p: f64, least: u32) -> f64 {
    let (mut term, mut sum) = ((0..n).fold(1.0, |all, _| all * (1.0 - p)), 0.0);
    for k in 0..=n {
        if k >= least {
            sum += term;
        }
        term *= f64::from(n - k) / f64::from(k + 1) * p / (1.0 - p);
    }
    sum
}

/// A vote is split if so many candidates stand within one latency that none gets a majority of all.
fn split_votes(runs: u64) {
    const RANGE_MS: u64 = 100;
    for (n, latency_percent, up) in [
        (5_u32, 1_u64, 4_u32),
        (5, 10, 4),
        (5, 20, 4),
        (5, 20, 3),
        (9, 20, 7),
        (9, 20, 5),
    ] {
        let latency = Span::from_micros(RANGE_MS * 10 * latency_percent);
        let p = real(latency_percent) / 100.0;
        let published = binomial_tail(up, p, up - n / 2);
        for seeds in seed_sets(runs) {
            let case = format!("split votes, n={n}, {up} up, latency {p}, seeds {seeds:?}");
            let is_split = |seed: &u64| {
                let latency = Delay::Fixed(latency).sampler().expect("a law");
                let setup = with_down(n, up, *seed, latency, ms(3 * RANGE_MS));
                let elected = heard(
                    setup,
                    plain(ms(RANGE_MS), ms(2 * RANGE_MS)),
                    Span::ZERO,
                    false,
                    &[],
                );
                elected.is_none_or(|(_, term)| term > 1)
            };
            let split = seeds.filter(is_split).count() as u64;
            let tolerance = 3.0 * (published * (1.0 - published) / real(runs)).sqrt() + 0.004;
            compare(&case, published, real(split) / real(runs), tolerance);
        }
    }
}

#[test]
fn votes_are_split_as_often_as_published() {
    split_votes(500);
}

#[test]
#[ignore = "release suite: ten thousand elections a row"]
fn published_split_votes_of_raft() {
    split_votes(10_000);
}

/// How long the first of `up` waits, in units of the range above the minimum: the least of so many draws.
fn first_timeouts(runs: u64) {
    const RANGE_MS: u64 = 100;
    for up in 3..=5_u32 {
        for seeds in seed_sets(runs) {
            let case = format!("first timeout of {up}, seeds {seeds:?}");
            let latency = Span::from_micros(1);
            let wait = |seed| {
                let law = Delay::Fixed(latency).sampler().expect("a law");
                let setup = with_down(5, up, seed, law, ms(3 * RANGE_MS));
                let settings = plain(ms(RANGE_MS), ms(2 * RANGE_MS));
                let (at, _) =
                    heard(setup, settings, Span::ZERO, false, &[]).expect("somebody is elected");
                // It asks for votes, and gets them.
                let since = at.as_nanos() - 2 * latency.as_nanos();
                in_ms(since) / real(RANGE_MS) - 1.0
            };
            let waits: Vec<f64> = seeds.map(wait).collect();
            let (measured, error) = mean(&waits);
            compare(
                &case,
                1.0 / f64::from(up + 1),
                measured,
                3.0 * error + 0.0001,
            );
            for x in [0.1, 0.25, 0.5] {
                let below = waits.iter().filter(|wait| **wait <= x).count() as u64;
                let published = 1.0 - (0..up).fold(1.0, |all, _| all * (1.0 - x));
                let tolerance = 3.0 * (published * (1.0 - published) / real(runs)).sqrt() + 0.0001;
                let case = format!("{case}, at most {x}");
                compare(&case, published, real(below) / real(runs), tolerance);
            }
        }
    }
}

#[test]
fn the_first_timeout_is_the_least_of_as_many_as_are_up() {
    first_timeouts(500);
}

#[test]
#[ignore = "release suite: ten thousand elections a row"]
fn published_first_timeouts_of_raft() {
    first_timeouts(10_000);
}

/// How long there is no leader, in units of the range, if timeouts are one to two of them: the thesis's estimate (§9.2). The last
/// heartbeat was half a unit ago at the most, a quarter on average.
fn time_without_leader(runs: u64) {
    const RANGE_MS: u64 = 100;
    for (n, latency_percent, up) in [(5_u32, 10_u64, 4_u32), (9, 10, 8), (5, 20, 4), (5, 10, 3)] {
        let l = real(latency_percent) / 100.0;
        let split = binomial_tail(up, l, up - n / 2);
        let election = 1.0 + 1.0 / f64::from(up + 1) + l;
        let published = election / (1.0 - split) + l - 0.25;
        for seeds in seed_sets(runs) {
            let case =
                format!("time without a leader, n={n}, {up} up, latency {l}, seeds {seeds:?}");
            let elect = |seed| {
                let latency = Delay::Fixed(Span::from_micros(RANGE_MS * 10 * latency_percent));
                let latency = latency.sampler().expect("a law");
                let setup = with_down(n, up, seed, latency, ms(25 * RANGE_MS));
                let settings = plain(ms(RANGE_MS), ms(2 * RANGE_MS));
                let (at, _) =
                    heard(setup, settings, Span::ZERO, false, &[]).expect("somebody is elected");
                in_ms(at.as_nanos()) / real(RANGE_MS) - 0.25
            };
            let (measured, error) = mean(&seeds.map(elect).collect::<Vec<f64>>());
            let tolerance = 0.03 * published + 3.0 * error;
            compare(&case, published, measured, tolerance);
        }
    }
}

#[test]
fn there_is_no_leader_for_as_long_as_published() {
    time_without_leader(200);
}

#[test]
#[ignore = "release suite: ten thousand elections a row"]
fn published_time_without_a_leader() {
    time_without_leader(10_000);
}

/// The thesis's wide area network: 30 to 40 ms one way, timeouts of 300 to 600 ms, none to two of five servers down.
fn wide_area(runs: u64) {
    for seeds in seed_sets(runs) {
        let mut before = [0.0; 3];
        for down in 0..3 {
            let elect = |seed| {
                let setup = with_down(5, 5 - down, seed, uniform(30_000, 40_000), ms(20_000));
                let elected = heard(setup, plain(ms(300), ms(600)), Span::ZERO, false, &[]);
                in_ms(elected.expect("somebody is elected").0.as_nanos())
            };
            let mut times: Vec<f64> = seeds.clone().map(elect).collect();
            times.sort_by(f64::total_cmp);
            let (mean, _) = mean(&times);
            let least = 300.0 + 300.0 / f64::from(6 - down) + 60.0;
            let case = format!("WAN, {down} down: ms to a leader, seeds {seeds:?}");
            show(&case, format!("> {least:.0}"), format!("{mean:.0}"), "");
            assert!(times[0] >= 360.0 && mean >= least, "{case}: {mean}");
            let now = [
                mean,
                times[times.len() * 9 / 10],
                times[times.len() * 99 / 100],
            ];
            assert!(
                now.iter().zip(before).all(|(now, before)| *now > before),
                "{case}: {now:?} after {before:?}"
            );
            before = now;
        }
    }
}

#[test]
fn an_election_takes_longer_the_more_are_down() {
    wide_area(300);
}

#[test]
#[ignore = "release suite: two thousand elections a row"]
fn published_elections_in_a_wide_area_network() {
    wide_area(2_000);
}

/// How long the others hear of no leader after node 0, which leads, has crashed some time between two heartbeats; and whether it took
/// more than one election. Nothing, if it was deposed before: with short timeouts a write to its disk can take too long.
fn downtime(seed: u64, min: Span, max: Span) -> Option<(f64, bool)> {
    const STEADY: Span = ms(2_000);
    let settings = Settings {
        window: 1,
        ..plain(min, max)
    };
    let mut setup = Setup::new(5, seed);
    setup.network.law.latency = uniform(2_100, 3_900);
    setup.limits.at = ms(100_000);
    setup.limits.when_quiescent = false;
    setup.counted = 3;
    // A different moment of the interval for each seed, evenly.
    let part = seed.wrapping_mul(0x9e37_79b9) % 1_000;
    let crash = Span::from_nanos(STEADY.as_nanos() + settings.heartbeat.as_nanos() * part / 1_000);
    setup
        .faults
        .push(Fault::crash(0, NodeId(0), Trigger::At(crash)));
    for node in (0..5).map(NodeId) {
        let flaw = DiskFault::Slow(uniform(4_800, 7_200));
        setup.faults.push(Fault {
            number: 1,
            trigger: Trigger::Start,
            action: Action::Disk { node, flaw },
            lasting: Lasting::Forever,
        });
        // The clocks of the others are slow at first, so that node 0 leads.
        if node.0 > 0 {
            setup.faults.push(Fault {
                number: 2,
                trigger: Trigger::Start,
                action: Action::Drift {
                    node,
                    ppm: -900_000,
                },
                lasting: Lasting::Until(ms(1_500)),
            });
        }
    }
    // The leader hears nothing more from nodes 3 and 4: they get the first of two commands, and only heartbeats after it.
    let cut = Cut::OneWay(
        [3, 4].map(NodeId).into_iter().collect(),
        [NodeId(0)].into_iter().collect(),
    );
    setup.faults.push(Fault {
        number: 2,
        trigger: Trigger::At(ms(1_700)),
        action: Action::Cut { cut, flap: None },
        lasting: Lasting::Forever,
    });
    let commands = [ms(1_750), ms(1_850)];
    let (at, term) =
        heard(setup, settings, ms(1_700), true, &commands).expect("somebody is elected");
    let crash = SimTime::ZERO.after(crash);
    (at > crash).then(|| (in_ms(at.since(crash).as_nanos()), term > 2))
}

/// Figure 16: without a spread of timeouts votes are split again and again; with one, shorter timeouts are better until messages
/// take as long. Two of the four followers lack a command, so they cannot be elected.
fn leader_crashes(runs: u64) {
    for seeds in seed_sets(runs) {
        leader_crashes_of(seeds.start, runs);
    }
}

fn leader_crashes_of(first: u64, runs: u64) {
    let row = |min: u64, max: u64| {
        let runs = if min == max { runs.min(100) } else { runs };
        let all: Vec<_> = (first..first + runs)
            .filter_map(|seed| downtime(seed, ms(min), ms(max)))
            .collect();
        let runs = all.len() as u64;
        let times: Vec<f64> = all.iter().map(|(time, _)| *time).collect();
        let split = all.iter().filter(|(_, split)| *split).count() as u64;
        let (mean, least) = (
            mean(&times).0,
            times.iter().copied().fold(f64::MAX, f64::min),
        );
        let case = format!("timeouts of {min} to {max} ms: ms without a leader");
        show(&case, "", format!("{mean:.0}"), format!("{split} split"));
        (mean, real(split) / real(runs), least)
    };
    let spread = [150, 151, 155, 175, 200, 300].map(|max| row(150, max));
    // Of a first election that nobody disturbs half fail: who stands first may lack a command.
    let error = 3.0 * (0.25 / real(runs)).sqrt();
    assert!(
        spread.windows(2).all(|two| two[0].1 >= two[1].1 - error),
        "{spread:?}"
    );
    assert!((spread[5].1 - 0.5).abs() < error, "{spread:?}");
    let slowest = &spread[..3];
    assert!(
        slowest.windows(2).all(|two| two[0].0 > two[1].0),
        "{spread:?}"
    );
    let others = spread[3..].iter().map(|row| row.0).fold(0.0, f64::max);
    assert!(slowest[2].0 > others, "{spread:?}");
    assert!(
        (75.0..100.0).contains(&spread[5].2),
        "half the least timeout: {spread:?}"
    );
    let doubling =
        [(150, 300), (100, 200), (50, 100), (25, 50), (12, 24)].map(|(min, max)| row(min, max).0);
    assert!(
        doubling.windows(2).all(|two| two[0] > two[1]),
        "{doubling:?}"
    );
}

#[test]
#[ignore = "release suite: a thousand crashes a row"]
fn published_downtime_after_a_crash_of_the_leader() {
    leader_crashes(1_000);
}
