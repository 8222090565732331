//! Reproduces published results that are not specific to one protocol: lost updates due to clock
//! skew, and burst loss.

use std::cell::RefCell;
use std::rc::Rc;

use engine::sim::{
    Fault, FaultDuration, FaultEffect, Job, Loss, Repeat, Schedule, Setup, Sim, Target, Trigger,
};
use engine::trace::FaultNumber;
use kernel::prelude::*;
use kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use kernel::random::{Delay, DrawKey, Purpose};
use links::{AnyLink, Keyring, LinkConfig};
use replication::property::checker;
use replication::{LastWriterWins, RegisterOperation, TimestampKind};

use crate::published::{assert_within_tolerance, mean_and_error, seed_sets};

/// Asserts that the mean is within three standard errors, plus one unit in the last digit, of the
/// published value.
fn assert_mean_matches(case: &str, values: &[f64], published: f64, last_digit: f64) {
    let (mean, error) = mean_and_error(values);
    assert_within_tolerance(case, published, mean, 3.0 * error + last_digit);
}

/// The time of node B's only write. By then, node A has been writing for longer than the clock
/// skew.
const WRITE_TIME: SimDuration = SimDuration::from_secs(2);

/// Returns whether B's write is silently dropped. A's writes form a Poisson process, B's clock
/// lags, and the latency is one microsecond.
fn loses_an_update(seed: u64, per_second: u64, lag: SimDuration, stamping: TimestampKind) -> bool {
    let a = NodeId(0);
    let b = NodeId(1);
    let mut setup = Setup::new(2, seed);
    setup.network.default_channel.latency = Delay::Fixed(SimDuration::from_micros(1))
        .sampler()
        .expect("the delay distribution should be valid");
    setup.fault_count = 1;
    setup.faults.push(Fault {
        number: FaultNumber(0),
        target: Target::Node(b),
        effect: FaultEffect::ClockSkew {
            offset: -i64::try_from(lag.as_nanos()).expect("the lag should fit in an i64"),
        },
        schedule: Schedule::once(Trigger::Start, FaultDuration::Forever),
    });
    let mut sim = Sim::new(setup, |_| LastWriterWins::<u32, FairLoss>::new(stamping));
    let interarrival = Delay::Exponential {
        mean: SimDuration::from_nanos(1_000_000_000 / per_second),
        min: SimDuration::ZERO,
        max: None,
    };
    let interarrival = interarrival.sampler().expect("the delay distribution should be valid");
    let draws = DrawKey::new(seed, Purpose::Workload);
    let mut at = SimDuration::ZERO;
    for value in 1.. {
        at = at.saturating_add(interarrival.sample(draws.at(u64::from(a.0), u64::from(value)), 0));
        if at >= WRITE_TIME {
            break;
        }
        sim.request(at, a, RegisterOperation::Write(value));
    }
    sim.request(WRITE_TIME, b, RegisterOperation::Write(0));
    let lost = checker("no_lost_update", 2).expect("the register property should have a checker");
    sim.watch(lost, SimDuration::ZERO);
    let outcome = sim.run();
    let has_mark = outcome.marks.contains_key("stale_write_ignored");
    let is_violated = matches!(outcome.verdicts[0].result, CheckResult::Violated(_));
    assert_eq!(has_mark, is_violated, "seed {seed}: the mark and the checker should agree");
    is_violated
}

/// A write is lost if the other node's last write is more recent than the clock skew.
#[test]
#[ignore = "slow: statistical"]
fn lost_update_rate_under_clock_skew_is_as_published() {
    let half_second = SimDuration::from_millis(500);
    for (per_second, published) in [(1, 0.3935), (2, 0.6321), (10, 0.9933)] {
        for seeds in seed_sets(1_000) {
            let case = format!("{per_second} writes per second, seeds {seeds:?}");
            let lost: Vec<f64> = seeds
                .clone()
                .map(|seed| {
                    f64::from(loses_an_update(seed, per_second, half_second, TimestampKind::Wall))
                })
                .collect();
            assert_mean_matches(&case, &lost, published, 0.0001);
            for stamping in [TimestampKind::VersionVector, TimestampKind::Hybrid] {
                let loses_nothing = seeds
                    .clone()
                    .take(200)
                    .all(|seed| !loses_an_update(seed, per_second, half_second, stamping));
                assert!(loses_nothing, "{case}: {stamping:?} should lose no update");
            }
        }
    }
}

/// An observer that records the length of each burst of lost messages.
#[derive(Clone, Debug, Default)]
struct BurstRecorder {
    /// The last message that arrived.
    last: Option<u64>,
    lengths: Rc<RefCell<Vec<u64>>>,
}

impl std::hash::Hash for BurstRecorder {
    fn hash<H: std::hash::Hasher>(&self, _: &mut H) {}
}

impl Property<Link<u64, FairLoss>> for BurstRecorder {
    fn observe(
        &mut self,
        _: Moment,
        observation: &Observation<'_, Link<u64, FairLoss>>,
    ) -> Result<(), Violation> {
        if let Observation::Indicated(_, arrival) = observation {
            let gap = arrival.msg - self.last.map_or(0, |last| last + 1);
            if gap > 0 {
                self.lengths.borrow_mut().push(gap);
            }
            self.last = Some(arrival.msg);
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Measured(Vec::new())
    }
}

/// Returns the loss rate and the mean burst length over the given number of messages.
#[expect(clippy::cast_precision_loss, reason = "message counts are far below 2^53")]
fn measure_bursts(seed: u64, messages: u64) -> (f64, f64) {
    let p = |text| Probability::parse(text).expect("the probability should be valid");
    let mut setup = Setup::new(2, seed);
    setup.network.default_channel.loss = Loss::GilbertElliott {
        to_bad: p("0.01"),
        to_good: p("0.3"),
        good: Probability::NEVER,
        bad: Probability::ALWAYS,
    };
    setup.limits.max_time = SimDuration::from_secs(3_600);
    let link =
        |me| AnyLink::<u64, FairLoss>::new(LinkConfig::PassThrough, Keyring::from_seed(seed, me));
    let mut sim = Sim::new(setup, link);
    let every = SimDuration::from_millis(1);
    sim.add_job(Job {
        at: SimDuration::ZERO,
        repeat: Some(Repeat::periodic(every, every.saturating_mul(messages))),
        nodes: vec![NodeId(0)],
        request: Transmit { to: Group::One(NodeId(1)), msg: 0 },
        nth_request: |first, msg| Transmit { msg, ..*first },
    });
    let recorder = BurstRecorder::default();
    let lengths = Rc::clone(&recorder.lengths);
    sim.watch(Box::new(recorder), SimDuration::ZERO);
    let outcome = sim.run();
    assert_eq!(outcome.counters.messages, messages);
    let lost = outcome.counters.lost as f64 / messages as f64;
    let lengths = lengths.borrow();
    (lost, lengths.iter().sum::<u64>() as f64 / lengths.len() as f64)
}

fn check_burst_loss(runs: u64, messages: u64) {
    for seeds in seed_sets(runs) {
        let case = format!("seeds {seeds:?}");
        let (lost, lengths): (Vec<f64>, Vec<f64>) =
            seeds.map(|seed| measure_bursts(seed, messages)).unzip();
        assert_mean_matches(&format!("loss, {case}"), &lost, 0.0323, 0.0001);
        assert_mean_matches(&format!("burst, {case}"), &lengths, 3.33, 0.01);
    }
}

/// The stationary loss rate is a/(a+b) and the mean burst length is 1/b, where a is `to_bad` and b
/// is `to_good`. This test uses fewer runs than the slow tier, and a correspondingly wider
/// tolerance.
#[test]
fn burst_loss_is_as_published() {
    check_burst_loss(50, 10_000);
}

#[test]
#[ignore = "slow: 1,000 runs per seed set"]
fn burst_loss_is_as_published_in_a_thousand_runs() {
    check_burst_loss(1_000, 10_000);
}
