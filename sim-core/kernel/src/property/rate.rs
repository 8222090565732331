//! The rates of a workload, which the idle time around it does not dilute.

use std::collections::VecDeque;

use super::{MeasuredValue, Measurement, RunEnd, WorkloadRate};
use crate::time::{SimDuration, SimTime};

/// One in this many operations may end after the window.
const LATE_ONE_IN: u64 = 20;

/// A count or a busy time, and the window in which it becomes a rate.
///
/// The window starts at the first request. It ends at the last one, or when 95% of the operations
/// that succeed have ended, whichever is later. The wait for a timeout is idle time, so a failure
/// does not prolong it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rate {
    first_request: Option<Checkpoint>,
    last_request: Checkpoint,
    /// The instants after the last request at which the window can still end, each with the number
    /// of operations that ended then.
    candidates: VecDeque<(Checkpoint, u64)>,
    /// The sum of those numbers.
    candidate_ends: u64,
    ended: u64,
    /// The totals at the last change of `units`, and the amount until now.
    current: Checkpoint,
    units: u64,
}

/// The totals at the end of an instant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Checkpoint {
    at: SimTime,
    amount: u128,
    /// The available units times nanoseconds.
    capacity: u128,
}

impl Rate {
    /// Records a request of the workload.
    pub fn request(&mut self, at: SimTime) {
        self.last_request = self.checkpoint(at);
        self.first_request.get_or_insert(self.last_request);
        self.candidates.clear();
        self.candidate_ends = 0;
    }

    /// Records that an operation has succeeded.
    pub fn end_operation(&mut self, at: SimTime) {
        self.ended += 1;
        if at <= self.last_request.at {
            return;
        }
        match self.candidates.back_mut() {
            Some((latest, ends)) if latest.at == at => *ends += 1,
            _ => self.candidates.push_back((self.checkpoint(at), 1)),
        }
        self.candidate_ends += 1;
        while let Some(&(_, ends)) = self.candidates.front()
            && self.candidate_ends - ends > self.ended / LATE_ONE_IN
        {
            self.candidates.pop_front();
            self.candidate_ends -= ends;
        }
    }

    /// Counts one event for [`Rate::per_second`].
    pub fn count(&mut self, at: SimTime) {
        self.current.amount += 1;
        for checkpoint in self.latest_first().take_while(|checkpoint| checkpoint.at >= at) {
            checkpoint.amount += 1;
        }
    }

    /// Adds the busy time that a resource has had in a period that ends now, for
    /// [`Rate::utilization`]. The work is taken to be even while the workload was active.
    pub fn add_busy_time(&mut self, [since, now]: [SimTime; 2], busy: SimDuration) {
        let Some(first) = self.first_request.filter(|first| first.at < now) else { return };
        let busy = u128::from(busy.as_nanos());
        self.current.amount += busy;
        let start = since.max(first.at);
        let end = self.candidates.back().map_or(self.last_request.at, |(latest, _)| latest.at);
        for checkpoint in self.latest_first().take_while(|checkpoint| checkpoint.at > start) {
            checkpoint.amount += busy * nanos(start, checkpoint.at) / nanos(start, end);
        }
    }

    /// Sets the number of units, such as cores, that can be busy from now on.
    pub fn set_units(&mut self, at: SimTime, units: u64) {
        self.current = self.checkpoint(at);
        self.units = units;
    }

    /// Returns the measurements of a rate per second. `total` is the count of the whole run. If it
    /// omits some counted events, they are taken to be spread evenly.
    pub fn per_second(
        &self,
        name: &'static str,
        total: u64,
        has_open_operations: bool,
        end: &RunEnd,
    ) -> impl Iterator<Item = Measurement> {
        let in_window = self.window(end).and_then(|[first, last]| {
            let second = u128::from(SimDuration::from_secs(1).as_nanos());
            let count = (last.amount - first.amount) * u128::from(total) * second;
            let ratio = narrow(count / self.current.amount.max(1), nanos(first.at, last.at))?;
            Some(WorkloadRate {
                window: [first.at, last.at],
                ratio,
                while_stalled: Some((0, 1)),
                is_final: !has_open_operations,
            })
        });
        let in_window = in_window.map(|rate| rate.into_measurement(name));
        Measurement::per_second(name, total, end).into_iter().chain(in_window)
    }

    /// Returns the fraction of the window in which the units were busy. Their busy time is known
    /// until `known_until`.
    #[must_use]
    pub fn utilization(
        &self,
        name: &'static str,
        known_until: SimTime,
        has_open_operations: bool,
        end: &RunEnd,
    ) -> Option<Measurement> {
        let [first, last] = self.window(end)?;
        let unknown = u128::from(self.units) * nanos(known_until, last.at);
        let capacity = (last.capacity - first.capacity).checked_sub(unknown)?;
        let ratio = narrow((last.amount - first.amount).min(capacity), capacity)?;
        let is_final = !has_open_operations && unknown == 0;
        let known = self.checkpoint(known_until);
        let later_capacity = known.capacity.saturating_sub(last.capacity);
        let while_stalled =
            narrow((known.amount - last.amount).min(later_capacity), later_capacity);
        let rate = WorkloadRate { window: [first.at, last.at], ratio, while_stalled, is_final };
        Some(rate.into_measurement(name))
    }

    /// Returns the bounds of the window, if there was a request.
    fn window(&self, end: &RunEnd) -> Option<[Checkpoint; 2]> {
        let first = self.first_request?;
        let last = match self.candidates.front() {
            Some(&(oldest, _)) if self.candidate_ends > self.ended / LATE_ONE_IN => oldest,
            _ => self.last_request,
        };
        // A workload that takes no time has no window.
        Some([first, if last.at > first.at { last } else { self.checkpoint(end.at) }])
    }

    fn checkpoint(&self, at: SimTime) -> Checkpoint {
        let added = u128::from(self.units) * nanos(self.current.at, at);
        Checkpoint { at, amount: self.current.amount, capacity: self.current.capacity + added }
    }

    /// Returns the checkpoints at which the window can end.
    fn latest_first(&mut self) -> impl Iterator<Item = &mut Checkpoint> {
        let candidates = self.candidates.iter_mut().rev().map(|(checkpoint, _)| checkpoint);
        candidates.chain([&mut self.last_request])
    }
}

impl WorkloadRate {
    /// Returns the rate of a workload that stalls at the end of its window, and lasts until `until`.
    #[must_use]
    pub fn extended_to(self, until: SimTime) -> WorkloadRate {
        let [from, end] = self.window;
        let Some((later_amount, later_capacity)) = self.while_stalled else { return self };
        let window = [from, end.max(until)];
        let [amount, capacity] = [self.ratio.0, self.ratio.1].map(u128::from);
        let later_amount = u128::from(later_amount) * capacity / u128::from(later_capacity);
        let numerator = amount * nanos(from, end) + later_amount * nanos(end, window[1]);
        let denominator = capacity * nanos(from, window[1]);
        narrow(numerator, denominator).map_or(self, |ratio| WorkloadRate { window, ratio, ..self })
    }

    const fn into_measurement(self, name: &'static str) -> Measurement {
        Measurement { name, value: MeasuredValue::Rate(self), period: None }
    }
}

/// Returns the nanoseconds from one time to another, or 0 if that is earlier.
fn nanos(from: SimTime, to: SimTime) -> u128 {
    u128::from(to.as_nanos().saturating_sub(from.as_nanos()))
}

/// Scales a ratio down to 64 bits. Returns `None` if its denominator is zero.
fn narrow(numerator: u128, denominator: u128) -> Option<(u64, u64)> {
    let shift = u64::BITS.saturating_sub((numerator | denominator).leading_zeros());
    let denominator = u64::try_from(denominator >> shift).ok().filter(|value| *value > 0)?;
    Some((u64::try_from(numerator >> shift).ok()?, denominator))
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        /// Each call has a start, a duration, and whether it succeeds.
        #[test]
        fn the_rate_equals_a_count_in_the_sorted_history(
            calls in proptest::collection::vec((1..60_u64, 0..200_u64, proptest::bool::ANY), 1..90),
        ) {
            let starts = calls.iter().map(|call| (call.0, None));
            let ends = calls.iter().map(|call| (call.0 + call.1, Some(call.2)));
            let mut history = Vec::from_iter(starts.clone().chain(ends.clone()));
            history.sort();
            let mut rate = Rate::default();
            for (at, outcome) in history {
                let at = SimTime::from_nanos(at);
                match outcome {
                    None => rate.request(at),
                    Some(true) => {
                        rate.end_operation(at);
                        rate.count(at);
                    }
                    Some(false) => (),
                }
            }

            let succeeded = ends.clone().filter(|end| end.1 == Some(true));
            let mut end_times = Vec::from_iter(succeeded.map(|end| end.0));
            proptest::prop_assume!(!end_times.is_empty());
            end_times.sort();
            let from = starts.clone().min().unwrap().0;
            let until = end_times[(95 * end_times.len()).div_ceil(100) - 1].max(starts.max().unwrap().0);
            proptest::prop_assume!(from < until);
            let successes = |until| ends.clone().filter(move |end| end.1 == Some(true) && end.0 <= until);
            let at = SimTime::from_nanos(1_000);
            let end = RunEnd { at, complete: true, idle_since: Some(at), inactive_since: Some(at) };
            let total = successes(u64::MAX).count() as u64;
            let expected = WorkloadRate {
                window: [from, until].map(SimTime::from_nanos),
                ratio: (successes(until).count() as u64 * 1_000_000_000, until - from),
                while_stalled: Some((0, 1)),
                is_final: true,
            };
            let measured = rate.per_second("rate", total, false, &end).last();
            assert_eq!(measured, Some(expected.into_measurement("rate")));
        }
    }
}
