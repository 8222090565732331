//! Decides which part of a run's traffic is the cost of its workload, so that the cost does not
//! depend on `stop.at`.
//!
//! A run that is not idle can have a late result or a slow period ahead. If it leaves a doubt, or is
//! so small that they could hide in it, both executions are repeated with a later end.

use engine::sim::StopReason;
use format::Scenario;
use kernel::time::{SimDuration, SimTime};
use registry::metrics::Coverage;

use super::timeline::{INSTANT, Timeline};
use crate::execute::Variation;

/// The number of times at which two executions are compared.
const SAMPLES: u64 = 1024;
/// The time without results after which a run counts as finished.
const QUIET_PERIOD_MIN: SimDuration = SimDuration::from_secs(1);
/// The number of events below which an execution is always extended.
const SMALL_EVENTS: u64 = 1_000;
/// The factor of an extension. It turns one late burst of a periodic task into a trend.
const EXTENSION_FACTOR: u64 = 8;
const EXTENSIONS_MAX: usize = 3;

/// Returns evenly spaced times up to just after `end`.
pub(super) fn sample_times(end: SimTime) -> Vec<SimTime> {
    let sample = |index| SimTime::from_nanos(end.as_nanos() / SAMPLES * index);
    (1..SAMPLES).map(sample).chain([end.after(INSTANT)]).collect()
}

/// The executions with and without the workload, until the same time.
pub(super) struct Comparison {
    end: SimTime,
    pub(super) with: Timeline,
    pub(super) without: Timeline,
}

/// The development of a difference after the last result.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Tail {
    /// The time after the last result is too short for a decision.
    Short,
    Changing,
    /// It has no trend, but ends above its early values.
    LateBurst,
    Settled,
}

impl Comparison {
    /// Executes the workload until `end`. `without` must have the [`sample_times`].
    pub(super) fn record(
        scenario: &Scenario,
        variation: &Variation,
        end: SimTime,
        without: Timeline,
    ) -> Result<Comparison, StopReason> {
        let with = Timeline::record(scenario, &variation.unchecked(), &sample_times(end))?;
        Ok(Comparison { end, with, without })
    }

    /// Returns the coverage of each kind of traffic.
    pub(super) fn coverages(&self, scenario: &Scenario, variation: &Variation) -> [Coverage; 3] {
        let mut longest = None;
        for _ in 0..EXTENSIONS_MAX {
            let current = longest.as_ref().unwrap_or(self);
            let Some(end) = current.later_end(self.end) else { break };
            let scenario = scenario.ending_at(end.since(SimTime::ZERO));
            let without =
                Timeline::record(&scenario, &without_workload(variation), &sample_times(end));
            // A limit in the extension is no fault of the run.
            match without.and_then(|it| Comparison::record(&scenario, variation, end, it)) {
                Ok(extended) => longest = Some(extended),
                Err(_) => break,
            }
        }
        let longest = longest.as_ref().unwrap_or(self);
        [0, 1, 2].map(|kind| longest.coverage_of(self, kind))
    }

    /// Returns the end of the next extension of a run that ended at `stop`, if it needs one.
    fn later_end(&self, stop: SimTime) -> Option<SimTime> {
        let [_, last_result] = self.with.last_request_and_result();
        let tails = [0, 1, 2].map(|kind| self.tail(kind));
        if self.is_idle() || last_result > stop || tails[0] == Tail::Changing {
            return None;
        }
        let waited = self.end.since(last_result);
        // A burst that an extension reveals is after `stop`, which settles the matter.
        let has_late_burst = tails[0] == Tail::LateBurst && self.end == stop;
        let wait = if has_late_burst || self.with.events < SMALL_EVENTS {
            waited.max(QUIET_PERIOD_MIN).saturating_mul(EXTENSION_FACTOR)
        } else if tails.contains(&Tail::Short) {
            last_result.since(SimTime::ZERO).max(QUIET_PERIOD_MIN).saturating_mul(2)
        } else {
            return None;
        };
        Some(last_result.after(wait))
    }

    const fn is_idle(&self) -> bool {
        self.with.is_idle && self.without.is_idle
    }

    /// Returns the samples of a difference after a time.
    fn difference_after(&self, time: SimTime, kind: usize) -> Vec<i128> {
        let first = sample_times(self.end).partition_point(|it| *it <= time);
        self.with.difference(&self.without, kind).split_off(first)
    }

    fn tail(&self, kind: usize) -> Tail {
        let [last_request, last_result] = self.with.last_request_and_result();
        let work = self.difference_after(last_request, kind);
        let tail = self.difference_after(last_result, kind);
        let have_results_ended = 4 * tail.len() >= work.len();
        if self.is_idle() {
            Tail::Settled
        } else if have_results_ended && keeps_changing(&tail) {
            Tail::Changing
        } else if !have_results_ended || self.end.since(last_result) < QUIET_PERIOD_MIN {
            Tail::Short
        } else if eighth(&tail, 0).is_some_and(|(_, high)| tail.last() > Some(&high)) {
            Tail::LateBurst
        } else {
            Tail::Settled
        }
    }

    /// Returns the coverage of a kind of traffic in `run`, of which this may be an extension.
    fn coverage_of(&self, run: &Comparison, kind: usize) -> Coverage {
        let [_, last_result] = self.with.last_request_and_result();
        let counted = run.difference_after(run.end, kind)[0];
        let later = self.difference_after(run.end, kind);
        // Random background traffic makes the difference drift by about its range.
        let has_grown =
            eighth(&later, 7).is_some_and(|(low, high)| low - counted > 4 * (high - low));
        match self.tail(kind) {
            // Results that repeat without any further message, as over a stubborn link, cost nothing.
            Tail::Short
                if last_result > run.end && kind == 0 && later.iter().all(|it| *it == counted) =>
            {
                Coverage::Complete
            }
            _ if last_result > run.end => Coverage::Unfinished,
            Tail::Changing => Coverage::UntilResults,
            // A trend in the protocol's messages has already shown that the results have ended.
            Tail::Short if self.tail(0) != Tail::Changing => Coverage::Unfinished,
            _ if has_grown => Coverage::Unfinished,
            Tail::Short | Tail::LateBurst | Tail::Settled => Coverage::Complete,
        }
    }
}

pub(super) fn without_workload(variation: &Variation) -> Variation {
    Variation { workload_end: Some(SimDuration::ZERO), ..variation.unchecked() }
}

/// Returns the coverage of a workload that continues after `stop`, when it has had `results`. Its
/// last requests are always open, so it is complete if they have few of the results.
pub(super) fn coverage_of_endless(
    scenario: &Scenario,
    variation: &Variation,
    stop: SimTime,
    results: u64,
) -> Coverage {
    let length = stop.since(SimTime::ZERO);
    let ended =
        Variation { workload_end: Some(length.saturating_add(INSTANT)), ..variation.unchecked() };
    let end = stop.after(length.max(QUIET_PERIOD_MIN));
    let scenario = scenario.ending_at(end.since(SimTime::ZERO));
    match Timeline::record(&scenario, &ended, &[end]) {
        Ok(longer) if longer.results().saturating_sub(results) <= results / 100 => {
            Coverage::Complete
        }
        _ => Coverage::Unfinished,
    }
}

/// Returns the lowest and the highest value in one of the eighths of some samples.
fn eighth(samples: &[i128], index: usize) -> Option<(i128, i128)> {
    let values = &samples[samples.len() * index / 8..samples.len() * (index + 1) / 8];
    Some((*values.iter().min()?, *values.iter().max()?))
}

/// Returns whether a difference keeps changing after the last result. It is compared in the second,
/// the fifth and the last eighth of that time, so a single late burst of messages is no trend.
fn keeps_changing(tail: &[i128]) -> bool {
    let ranges = [1, 4, 7].into_iter().map(|index| eighth(tail, index));
    let Some(ranges) = ranges.collect::<Option<Vec<_>>>() else {
        return false;
    };
    let rises = ranges.is_sorted_by(|(_, high), (low, _)| high < low);
    let falls = ranges.is_sorted_by(|(low, _), (_, high)| low > high);
    // Random background traffic would bury a small cost ever deeper in its noise.
    let is_noise = ranges.iter().all(|(low, high)| 4 * (high - low) > tail[0].abs());
    rises || falls || is_noise
}
