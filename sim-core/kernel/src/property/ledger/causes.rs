//! The periods of the temporary faults, each with its cause.

use crate::property::Delayer;
use crate::time::SimTime;

#[derive(Clone, Copy, Debug)]
pub(super) struct Period {
    pub(super) cause: Delayer,
    pub(super) end: SimTime,
    start: SimTime,
    /// The latest end among this period and the earlier ones.
    reach: SimTime,
}

/// The periods, sorted by their starts.
#[derive(Clone, Debug, Default)]
pub(super) struct Causes(Vec<Period>);

impl Causes {
    pub(super) fn add(&mut self, start: SimTime, end: SimTime, cause: Delayer) {
        let end = end.max(start);
        // An interleaving extends the last period at each step.
        if let Some(last) = self.0.last_mut()
            && last.cause == cause
            && (last.start..=last.end).contains(&start)
        {
            last.end = last.end.max(end);
            last.reach = last.reach.max(end);
            return;
        }
        let index = self.0.partition_point(|it| it.start <= start);
        let reach = self.0[..index].last().map_or(end, |it| it.reach);
        self.0.insert(index, Period { cause, end, start, reach });
        for period in &mut self.0[index..] {
            period.reach = period.reach.max(end);
        }
    }

    /// Returns the periods that include some time from `start` to `end`.
    pub(super) fn overlapping(
        &self,
        start: SimTime,
        end: SimTime,
    ) -> impl Iterator<Item = &Period> {
        let started = &self.0[..self.0.partition_point(|it| it.start <= end)];
        let candidates = started.iter().rev().take_while(move |it| it.reach >= start);
        candidates.filter(move |it| it.end >= start)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::random::{DrawKey, Purpose};

    #[test]
    fn finds_the_same_causes_as_a_scan() {
        let key = DrawKey::new(0, Purpose::Fault);
        let mut count = 0;
        let mut period = || {
            count += 1;
            let draws = key.at(0, count);
            let start = draws.below(0, 60);
            let end = start + draws.below(1, 15);
            let cause = Delayer::Fault(draws.below(2, 6).try_into().unwrap_or(0));
            (SimTime::from_nanos(start), SimTime::from_nanos(end), cause)
        };
        for _ in 0..500 {
            let periods: [_; 8] = std::array::from_fn(|_| period());
            let mut causes = Causes::default();
            periods.iter().for_each(|it| causes.add(it.0, it.1, it.2));
            let (start, end, _) = period();
            let expected = periods.iter().filter(|it| it.0 <= end && it.1 >= start);
            assert_eq!(
                BTreeSet::from_iter(causes.overlapping(start, end).map(|it| it.cause)),
                BTreeSet::from_iter(expected.map(|it| it.2))
            );
        }
    }
}
