//! The samples of operations, and their totals in a time window.

use super::{Moment, RunEnd};
use crate::histogram::Histogram;
use crate::time::{SimDuration, SimTime};

/// The contribution of an ended operation to one metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sample {
    /// The metric does not apply to the operation.
    None,
    /// The operation ended without a result. Its age counts only against an upper bound that it
    /// exceeds.
    Failed,
    /// Like [`Sample::Failed`], but the operation ended because a node that it needs became faulty.
    Abandoned,
    /// Like [`Sample::Abandoned`], but a message in flight could still complete the operation.
    Orphaned,
    /// The time from the start of the operation to its end.
    Elapsed,
    /// The duration of a part of the operation.
    Duration(SimDuration),
    /// The increments of a ratio's numerator and denominator.
    Ratio(u64, u64),
}

impl Sample {
    /// Returns the sample of one operation for a mean or, given a `bool`, for a fraction.
    pub fn of(value: impl Into<u64>) -> Sample {
        Sample::Ratio(value.into(), 1)
    }
}

/// The kind of a metric of [`Operations`](super::Operations), which determines the effect of
/// operations that have not ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Column {
    /// The duration of whole operations. An open operation takes at least its current age. In an
    /// idle system, it waits forever.
    Latency,
    /// The duration of a part of each operation.
    Durations,
    /// The fraction of the operations that succeeded. The outcome is unknown if the client has
    /// crashed.
    SuccessRatio,
    /// Any other fraction or mean over the ended operations.
    Ratio,
    /// A fraction of all operations, in which an open one has this value until it ends. In an idle
    /// system, it never does.
    Provisional(bool),
}

/// The operations of one metric that started in one time window.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Totals {
    /// The samples of a duration.
    pub durations: Histogram,
    /// The numerator and denominator of a ratio over the ended operations.
    pub ratio: (u64, u64),
    /// The ages of the operations at the time when they failed.
    pub failed: Histogram,
    /// The number of open operations.
    pub open: u64,
    /// The ages of the open operations of a [`Column::Latency`].
    pub open_ages: Histogram,
    /// The ages of the operations of a [`Column::Latency`] that never end, because the system is
    /// idle. They are not open.
    pub lost: Histogram,
    /// The value of each open operation in a [`Column::Provisional`].
    pub provisional: Option<bool>,
    /// The ages of the operations at the time when their clients crashed.
    pub abandoned: Histogram,
    /// The number of abandoned operations that could still get a result.
    pub orphaned: u64,
}

impl Totals {
    /// Returns the totals of several windows.
    pub fn sum<'a>(windows: impl IntoIterator<Item = &'a Totals>) -> Totals {
        // Most runs have one window, and cloning a histogram is faster than merging it.
        let mut windows = windows.into_iter();
        let first = windows.next().cloned().unwrap_or_default();
        windows.fold(first, |sum, it| Totals {
            durations: sum.durations.merged(&it.durations),
            ratio: (sum.ratio.0.saturating_add(it.ratio.0), sum.ratio.1.saturating_add(it.ratio.1)),
            failed: sum.failed.merged(&it.failed),
            open: sum.open + it.open,
            open_ages: sum.open_ages.merged(&it.open_ages),
            lost: sum.lost.merged(&it.lost),
            provisional: sum.provisional.or(it.provisional),
            abandoned: sum.abandoned.merged(&it.abandoned),
            orphaned: sum.orphaned + it.orphaned,
        })
    }

    /// Returns the number of operations that are open, lost or abandoned.
    #[must_use]
    pub const fn unfinished(&self) -> u64 {
        self.open + self.lost.count() + self.abandoned.count()
    }

    /// Returns the ratio, including any provisional values.
    #[must_use]
    pub fn current_ratio(&self) -> (u64, u64) {
        let (numerator, denominator) = self.ratio;
        self.provisional.map_or(self.ratio, |value| {
            (numerator + self.open * u64::from(value), denominator + self.open)
        })
    }

    #[inline]
    pub(super) fn add(&mut self, start: SimTime, end: Moment, sample: Sample) {
        match sample {
            Sample::None => (),
            Sample::Failed => self.failed.add(start.min(end.at), end),
            Sample::Abandoned => self.abandoned.add(start.min(end.at), end),
            Sample::Orphaned => {
                self.abandoned.add(start.min(end.at), end);
                self.orphaned += 1;
            }
            Sample::Elapsed => self.durations.add(start.min(end.at), end),
            Sample::Duration(duration) => {
                // A histogram records intervals, and a node with a fast clock can measure more than
                // the run so far.
                let since = end.at.as_nanos().saturating_sub(duration.as_nanos());
                let since = SimTime::from_nanos(since);
                self.durations.add(since, Moment { at: since.after(duration), ..end });
            }
            Sample::Ratio(numerator, denominator) => {
                self.ratio = (self.ratio.0.saturating_add(numerator), self.ratio.1 + denominator);
            }
        }
    }

    pub(super) fn add_open(&mut self, column: Column, start: SimTime, end: &RunEnd) {
        let start = start.min(end.at);
        let now = Moment { at: end.at, event: 0 };
        let is_idle = end.idle_since.is_some();
        match column {
            Column::Provisional(value) if is_idle => {
                self.ratio = (self.ratio.0 + u64::from(value), self.ratio.1 + 1);
                return;
            }
            Column::Latency if is_idle => {
                self.lost.add(start, now);
                return;
            }
            Column::Provisional(value) => self.provisional = Some(value),
            Column::Latency => self.open_ages.add(start, now),
            Column::Durations | Column::SuccessRatio | Column::Ratio => (),
        }
        self.open += 1;
    }
}
