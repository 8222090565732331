//! Published results for Raft elections: split vote rate and time without a leader (Ongaro and Ousterhout 2014, Figure
//! 16; Ongaro 2014, chapter 9).

use std::cell::Cell;
use std::rc::Rc;

use protocols::raft::{Raft, ReadMode, Settings};
use protocols::replicated_log::{LogIndication, LogRequest, ReplicatedLog};
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::random::{Delay, Sampler};
use sim_core::kernel::time::SimTime;
use sim_core::sim::{
    Action, DiskFault, Fault, FaultDuration, NetworkPartition, Setup, Sim, Trigger,
};

use super::{compare, mean, seed_sets, show};

const fn ms(ms: u64) -> SimDuration {
    SimDuration::from_millis(ms)
}

/// Returns the settings for Raft as described in the paper, without later extensions.
const fn plain(min: SimDuration, max: SimDuration) -> Settings {
    Settings {
        members: None,
        election_timeout_min: min,
        election_timeout_max: max,
        heartbeat_interval: SimDuration::from_nanos(min.as_nanos() / 2),
        pre_vote: false,
        check_quorum: false,
        max_batch_size: 64,
        window: 1024,
        chunk_size: 16_384,
        read_mode: ReadMode::ReadIndex,
        lease_margin: SimDuration::ZERO,
        bug: None,
    }
}

fn uniform(min_us: u64, max_us: u64) -> Sampler {
    let (min, max) = (
        SimDuration::from_micros(min_us),
        SimDuration::from_micros(max_us),
    );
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

/// The time and term at which a node first learned of a leader after a given instant.
#[derive(Clone, Debug)]
struct Heard {
    after: SimTime,
    /// Whether only reports from followers count.
    from_others: bool,
    first: Rc<Cell<Option<(SimTime, u64)>>>,
}

impl std::hash::Hash for Heard {
    fn hash<H: std::hash::Hasher>(&self, _: &mut H) {}
}

impl Property<ReplicatedLog<char>> for Heard {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, ReplicatedLog<char>>,
    ) -> Result<(), Violation> {
        if let Observation::Indicated(node, LogIndication::Leader { term, leader }) = fact
            && let Some(leader) = leader
            && moment.at > self.after
            && (leader != node) == self.from_others
        {
            self.first
                .set(self.first.get().or(Some((moment.at, *term))));
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::NotExercised
    }
}

/// Runs a cluster until a leader is elected or the time limit expires. The leader's later behavior is not checked. Node
/// 0 receives an append request at each of the given times.
fn heard(
    setup: Setup,
    settings: Settings,
    after: SimDuration,
    from_others: bool,
    commands: &[SimDuration],
) -> Option<(SimTime, u64)> {
    let mut sim = Sim::new(setup, |_| Raft::<char, FairLoss>::new(settings));
    for at in commands {
        sim.request(*at, NodeId(0), LogRequest::Append('x'));
    }
    let first = Rc::new(Cell::new(None));
    let heard = Heard {
        after: SimTime::ZERO.after(after),
        from_others,
        first: Rc::clone(&first),
    };
    sim.watch(Box::new(heard), SimDuration::ZERO);
    let mut event = 0;
    while first.get().is_none() && sim.run_to(event) {
        event = sim.position().event + 1;
    }
    first.get()
}

/// Returns a cluster of `nodes` nodes in which only the first `up` start.
fn with_down(nodes: u32, up: u32, seed: u64, latency: Sampler, until: SimDuration) -> Setup {
    let mut setup = Setup::new(nodes, seed);
    setup.network.default_channel.latency = latency;
    setup.limits.max_time = until;
    setup.limits.stop_when_quiescent = false;
    setup.counted_faults = 1;
    let down = (up..nodes).map(NodeId);
    let crashes = down.map(|node| Fault::crash(0, node, Trigger::Start));
    setup.faults.extend(crashes);
    setup
}

/// Returns the probability of at least `least` successes in `n` trials.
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

/// A split vote occurs when so many nodes become candidates within one network latency that none wins a majority of the
/// full cluster.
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
        let latency = SimDuration::from_micros(RANGE_MS * 10 * latency_percent);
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
                    SimDuration::ZERO,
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
fn split_vote_rate_is_as_published() {
    split_votes(500);
}

#[test]
#[ignore = "release suite: ten thousand elections a row"]
fn published_split_votes_of_raft() {
    split_votes(10_000);
}

/// Checks the earliest election timeout among `up` nodes, as a fraction of the timeout range. It is the minimum of `up`
/// uniform samples.
fn first_timeouts(runs: u64) {
    const RANGE_MS: u64 = 100;
    for up in 3..=5_u32 {
        for seeds in seed_sets(runs) {
            let case = format!("first timeout of {up}, seeds {seeds:?}");
            let latency = SimDuration::from_micros(1);
            let wait = |seed| {
                let law = Delay::Fixed(latency).sampler().expect("a law");
                let setup = with_down(5, up, seed, law, ms(3 * RANGE_MS));
                let settings = plain(ms(RANGE_MS), ms(2 * RANGE_MS));
                let (at, _) = heard(setup, settings, SimDuration::ZERO, false, &[])
                    .expect("somebody is elected");
                // Subtract the round trip for requesting votes.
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
fn first_timeout_is_the_minimum_over_live_nodes() {
    first_timeouts(500);
}

#[test]
#[ignore = "release suite: ten thousand elections a row"]
fn published_first_timeouts_of_raft() {
    first_timeouts(10_000);
}

/// Checks the time without a leader against the estimate in Ongaro 2014, §9.2. The unit is the timeout range, and
/// timeouts are 1 to 2 units. The last heartbeat was at most 0.5 units ago, and 0.25 on average.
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
                let latency =
                    Delay::Fixed(SimDuration::from_micros(RANGE_MS * 10 * latency_percent));
                let latency = latency.sampler().expect("a law");
                let setup = with_down(n, up, seed, latency, ms(25 * RANGE_MS));
                let settings = plain(ms(RANGE_MS), ms(2 * RANGE_MS));
                let (at, _) = heard(setup, settings, SimDuration::ZERO, false, &[])
                    .expect("somebody is elected");
                in_ms(at.as_nanos()) / real(RANGE_MS) - 0.25
            };
            let (measured, error) = mean(&seeds.map(elect).collect::<Vec<f64>>());
            let tolerance = 0.03 * published + 3.0 * error;
            compare(&case, published, measured, tolerance);
        }
    }
}

#[test]
fn time_without_leader_is_as_published() {
    time_without_leader(200);
}

#[test]
#[ignore = "release suite: ten thousand elections a row"]
fn published_time_without_a_leader() {
    time_without_leader(10_000);
}

/// Checks the thesis's wide area network: 30 to 40 ms one-way latency, timeouts of 300 to 600 ms, and zero to two of
/// five servers down.
fn wide_area(runs: u64) {
    for seeds in seed_sets(runs) {
        let mut before = [0.0; 3];
        for down in 0..3 {
            let elect = |seed| {
                let setup = with_down(5, 5 - down, seed, uniform(30_000, 40_000), ms(20_000));
                let elected = heard(
                    setup,
                    plain(ms(300), ms(600)),
                    SimDuration::ZERO,
                    false,
                    &[],
                );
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
fn election_time_grows_with_failed_servers() {
    wide_area(300);
}

#[test]
#[ignore = "release suite: two thousand elections a row"]
fn published_elections_in_a_wide_area_network() {
    wide_area(2_000);
}

/// Crashes the leader, node 0, between two heartbeats. Returns the time until the other nodes learn of a new leader,
/// and whether that took more than one election. Returns `None` if node 0 lost leadership earlier, which a disk write
/// can cause when timeouts are short.
fn downtime(seed: u64, min: SimDuration, max: SimDuration) -> Option<(f64, bool)> {
    const STEADY: SimDuration = ms(2_000);
    let settings = Settings {
        window: 1,
        ..plain(min, max)
    };
    let mut setup = Setup::new(5, seed);
    setup.network.default_channel.latency = uniform(2_100, 3_900);
    setup.limits.max_time = ms(100_000);
    setup.limits.stop_when_quiescent = false;
    setup.counted_faults = 3;
    // Spread the crash times uniformly over the heartbeat interval, by seed.
    let part = seed.wrapping_mul(0x9e37_79b9) % 1_000;
    let crash = SimDuration::from_nanos(
        STEADY.as_nanos() + settings.heartbeat_interval.as_nanos() * part / 1_000,
    );
    setup
        .faults
        .push(Fault::crash(0, NodeId(0), Trigger::At(crash)));
    for node in (0..5).map(NodeId) {
        let kind = DiskFault::Slow(uniform(4_800, 7_200));
        setup.faults.push(Fault {
            number: 1,
            trigger: Trigger::Start,
            action: Action::Disk { node, kind },
            duration: FaultDuration::Forever,
        });
        // The other nodes' clocks start slow so that node 0 becomes the leader.
        if node.0 > 0 {
            setup.faults.push(Fault {
                number: 2,
                trigger: Trigger::Start,
                action: Action::ClockDrift {
                    node,
                    ppm: -900_000,
                },
                duration: FaultDuration::Until(ms(1_500)),
            });
        }
    }
    // The leader receives nothing more from nodes 3 and 4, so they get the first of two commands and then only
    // heartbeats.
    let partition = NetworkPartition::OneWay(
        [3, 4].map(NodeId).into_iter().collect(),
        [NodeId(0)].into_iter().collect(),
    );
    setup.faults.push(Fault {
        number: 2,
        trigger: Trigger::At(ms(1_700)),
        action: Action::Partition {
            partition,
            flap: None,
        },
        duration: FaultDuration::Forever,
    });
    let commands = [ms(1_750), ms(1_850)];
    let (at, term) =
        heard(setup, settings, ms(1_700), true, &commands).expect("somebody is elected");
    let crash = SimTime::ZERO.after(crash);
    (at > crash).then(|| (in_ms(at.since(crash).as_nanos()), term > 2))
}

/// Figure 16: without randomized timeouts, split votes repeat. With them, shorter timeouts reduce downtime until they
/// approach the network latency. Two of the four followers lack a command, so they cannot be elected.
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
    // Half of the uncontested first elections fail, because the first candidate may lack a command.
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
