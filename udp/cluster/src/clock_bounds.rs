//! Bounds on the offsets between the clocks of a run's processes.

use std::collections::BTreeMap;

use kernel::time::{SimDuration, SimTime};

/// Two monotonic clocks are assumed to drift apart by at most one part in this many. That is 100
/// ppm each, which is the tolerance of a common crystal.
const DRIFT_DIVISOR: u64 = 5_000;

/// The evidence from messages about the clocks of a run's processes. A message cannot arrive before
/// it was sent.
#[derive(Default)]
pub(crate) struct ClockBounds {
    /// The shortest apparent transit time in nanoseconds, by sender and receiver.
    transit_times: BTreeMap<(usize, usize), i128>,
}

impl ClockBounds {
    /// Adds two ordered events, each with its process and the time on that process's clock.
    pub(crate) fn add(
        &mut self,
        (sender, sent_at): (usize, SimTime),
        (receiver, received_at): (usize, SimTime),
    ) {
        let transit = i128::from(received_at.as_nanos()) - i128::from(sent_at.as_nanos());
        let shortest = self.transit_times.entry((sender, receiver)).or_insert(transit);
        *shortest = transit.min(*shortest);
    }

    /// Returns [the largest lead](run::ClockOffsets::max_lead) of each clock over each other until the
    /// time `end`. `errors` has the error of each process's clock, if that was synchronized.
    ///
    /// The bounds are difference constraints, which the Floyd-Warshall algorithm combines.
    pub(crate) fn max_leads(
        &self,
        errors: &[Option<SimDuration>],
        end: SimTime,
    ) -> Vec<Vec<Option<SimDuration>>> {
        const UNBOUNDED: i128 = i128::MAX / 4;
        let error = |index: usize| errors[index].map(|it| i128::from(it.as_nanos()));
        let indices = || 0..errors.len();
        // The clock of process `b` is at most `max_lead[a][b]` nanoseconds ahead of the clock of
        // process `a`.
        let initial = |a, b| error(a).zip(error(b)).map_or(UNBOUNDED, |(a, b)| a + b);
        let mut max_lead: Vec<Vec<i128>> =
            indices().map(|a| indices().map(|b| initial(a, b)).collect()).collect();
        for (&(sender, receiver), &transit) in &self.transit_times {
            max_lead[sender][receiver] = max_lead[sender][receiver].min(transit);
        }
        // Negative cycles, which drift can cause, would shrink the bounds without limit.
        max_lead.iter_mut().flatten().for_each(|lead| *lead = (*lead).max(0));
        for via in indices() {
            for (a, b) in indices().flat_map(|a| indices().map(move |b| (a, b))) {
                max_lead[a][b] = max_lead[a][b].min(max_lead[a][via] + max_lead[via][b]);
            }
        }
        // A message that seems to arrive before it was sent proves an offset, even if the other
        // bounds exclude it.
        for (&(sender, receiver), &transit) in &self.transit_times {
            max_lead[receiver][sender] = max_lead[receiver][sender].max(-transit);
        }
        let drift = end.as_nanos() / DRIFT_DIVISOR;
        let bound = |a: usize, b: usize| match u64::try_from(max_lead[a][b]) {
            _ if a == b => Some(SimDuration::ZERO),
            lead => Some(SimDuration::from_nanos(lead.ok()?.saturating_add(drift))),
        };
        indices().map(|a| indices().map(|b| bound(a, b)).collect()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the uncertainty in microseconds. Each message is its sender, its receiver, its send
    /// time and its receive time. All inputs are in milliseconds.
    fn micros(errors: &[Option<u64>], messages: &[(usize, usize, u64, u64)]) -> Option<u64> {
        let time = |ms| SimTime::ZERO.after(SimDuration::from_millis(ms));
        let mut bounds = ClockBounds::default();
        for &(sender, receiver, sent, received) in messages {
            bounds.add((sender, time(sent)), (receiver, time(received)));
        }
        let errors = Vec::from_iter(errors.iter().map(|it| it.map(SimDuration::from_millis)));
        let end = time(messages.iter().map(|it| it.3).max().unwrap_or(0));
        let leads: Option<Vec<_>> = bounds.max_leads(&errors, end).into_iter().flatten().collect();
        Some(leads?.into_iter().max()?.as_nanos() / 1_000)
    }

    #[test]
    fn uncertainty_combines_errors_messages_and_drift() {
        assert_eq!(micros(&[Some(0), Some(2), Some(3)], &[]), Some(5_000));
        // Messages in one direction bound the offset on only one side.
        assert_eq!(micros(&[None, None], &[(0, 1, 1, 2)]), None);
        // Node 1 started 2.4 s before node 0. The drift in 2.402 s is 480 us.
        assert_eq!(micros(&[None, None], &[(1, 0, 2_402, 3), (0, 1, 1, 2_402)]), Some(2_401_480));
        // The clock of node 1 jumped back by a second.
        let jumped = [(1, 0, 1_000, 6_000), (0, 1, 6_000, 5_000)];
        assert_eq!(micros(&[Some(0), Some(1)], &jumped), Some(1_001_200));
    }
}
