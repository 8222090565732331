//! The periods during which liveness deadlines are suspended.

use crate::time::{SimDuration, SimTime};

/// The periods in which a temporary fault was in effect. A period starts when the fault first fires
/// and ends when the fault ends.
///
/// `eventually ... within T` is violated when an obligation stays pending for longer than `T`
/// without interruption by such a period. A fault therefore extends a deadline only if it fires
/// before that deadline expires, and a fault that never fires extends nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Disruptions {
    /// Start and end of each period, sorted and disjoint.
    periods: Vec<(SimTime, SimTime)>,
}

impl Disruptions {
    /// Adds a period and merges it with those that it overlaps.
    pub fn add(&mut self, start: SimTime, end: SimTime) {
        // An interleaving extends the last period at each step.
        if let Some(last) = self.periods.last_mut().filter(|it| (it.0..=it.1).contains(&start)) {
            last.1 = last.1.max(end);
            return;
        }
        let first = self.periods.partition_point(|period| period.1 < start);
        let last = self.periods.partition_point(|period| period.0 <= end.max(start));
        let merged = self.periods[first..last]
            .iter()
            .fold((start, end.max(start)), |merged_period, period| {
                (merged_period.0.min(period.0), merged_period.1.max(period.1))
            });
        self.periods.splice(first..last, [merged]);
    }

    /// Returns the start of the first calm period of the given length, from `since` on.
    pub(super) fn first_calm_period(&self, since: SimTime, length: SimDuration) -> SimTime {
        let mut calm = since;
        for (start, end) in self.periods_ending_from(since) {
            if *start > calm.after(length) {
                break;
            }
            calm = *end;
        }
        calm
    }

    /// Returns whether a period includes some time from `start` to `end`.
    pub(super) fn overlaps(&self, start: SimTime, end: SimTime) -> bool {
        self.periods_ending_from(start).first().is_some_and(|period| period.0 <= end)
    }

    /// Returns the end of the latest period that started at or before `at`. Returns time zero if
    /// there is no such period.
    #[must_use]
    pub fn stable_since(&self, at: SimTime) -> SimTime {
        self.latest(at).map_or(SimTime::ZERO, |period| period.1)
    }

    /// Returns the time at which `length` has elapsed since `start`, outside the periods.
    pub(super) fn after_calm_time(&self, start: SimTime, length: SimDuration) -> SimTime {
        let mut at = start.after(length);
        for (from, until) in self.periods_ending_from(start) {
            if *from > at {
                break;
            }
            at = at.after(until.since(start.max(*from)));
        }
        at
    }

    /// Returns the latest period that started at or before `at`.
    pub(super) fn latest(&self, at: SimTime) -> Option<(SimTime, SimTime)> {
        let started = self.periods.partition_point(|period| period.0 <= at);
        self.periods[..started].last().copied()
    }

    /// Ends the last period at `at`.
    pub(super) fn end_last_period(&mut self, at: SimTime) {
        if let Some((_, end)) = self.periods.last_mut() {
            *end = at.min(*end);
        }
    }

    fn periods_ending_from(&self, at: SimTime) -> &[(SimTime, SimTime)] {
        &self.periods[self.periods.partition_point(|period| period.1 < at)..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares the deadline with a countdown that ticks once per nanosecond.
    /// Covers every pair of periods within the first ten nanoseconds.
    #[test]
    fn deadlines_match_a_naive_countdown() {
        let at = SimTime::from_nanos;
        let periods = || (0..10).flat_map(|start| (start..10).map(move |end| (start, end)));
        for period_pair in
            periods().flat_map(|period_a| periods().map(move |period_b| [period_a, period_b]))
        {
            let mut disruptions = Disruptions::default();
            for (start, end) in period_pair {
                disruptions.add(at(start), at(end));
            }
            let is_disrupted =
                |now| period_pair.iter().any(|(start, end)| (start..=end).contains(&&now));
            for (since, within) in (0..10).flat_map(|since| (1..4).map(move |it| (since, it))) {
                let mut now = since;
                let mut waited = 0;
                while waited < within {
                    now += 1;
                    waited = if is_disrupted(now) { 0 } else { waited + 1 };
                }
                let within = SimDuration::from_nanos(within);
                assert_eq!(
                    disruptions.first_calm_period(at(since), within).after(within),
                    at(now),
                    "{period_pair:?} {since}"
                );
            }
        }
    }
}
