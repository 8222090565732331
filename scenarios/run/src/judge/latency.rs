//! Decides which operations a bound on a latency counts.
//!
//! A latency describes the operations that succeeded. An upper bound on `max` or a percentile also
//! counts the *late* ones, which have no result and have waited too long to meet the bound.

use format::{Comparison, MetricExpr, Statistic};
use kernel::histogram::Histogram;
use kernel::property::{Moment, Totals};
use kernel::summary::pluralize;
use kernel::time::{SimDuration, SimTime};

use crate::metrics::{Metrics, histogram_statistic};

/// The duration of an operation that never ends.
pub(super) const FOREVER: SimDuration = SimDuration::MAX;

/// Returns whether a bound on `expr` counts late operations.
pub(crate) const fn counts_late_operations(expr: &MetricExpr, comparison: Comparison) -> bool {
    matches!(expr.statistic, Some(Statistic::Max | Statistic::Percentile(_)))
        && matches!(comparison, Comparison::Less | Comparison::AtMost)
}

/// A statistic of a latency, over the operations that a bound counts.
pub(super) struct Latency<'a> {
    statistic: Statistic,
    /// The singular name of an operation.
    noun: &'static str,
    all: &'a Totals,
    /// The ages of the late operations.
    late: Totals,
}

impl<'a> Latency<'a> {
    /// Returns `None` unless `expr` is a statistic of operations. `bound` has the limit in
    /// nanoseconds.
    pub(super) fn new(
        metrics: &'a Metrics,
        expr: &MetricExpr,
        bound: Option<(Comparison, f64)>,
    ) -> Option<Latency<'a>> {
        let statistic = expr.statistic?;
        let all = metrics.totals(expr.metric.name)?;
        let late = match bound {
            Some((comparison, limit)) if counts_late_operations(expr, comparison) => {
                late_operations(all, |age| !comparison.holds(&nanos(age), &limit))
            }
            _ => Totals::default(),
        };
        let metric = metrics.port_metrics.iter().find(|it| it.name == expr.metric.name);
        let noun = metric.map_or("operation", |it| it.operation);
        Some(Latency { statistic, noun, all, late })
    }

    /// Returns the number of late operations.
    pub(super) const fn late_count(&self) -> u64 {
        self.late.failed.count() + self.late.unfinished()
    }

    /// Returns whether an open operation is late, so that the value is only a lower bound.
    pub(super) const fn can_grow(&self) -> bool {
        self.late.open > 0
    }

    /// Returns the durations of the counted operations that succeeded or failed.
    fn finished(&self) -> Histogram {
        self.all.durations.clone().merged(&self.late.failed)
    }

    /// Returns the durations of the counted operations that are not open.
    fn settled(&self) -> Histogram {
        let lost = Histogram::repeated(FOREVER, self.late.lost.count());
        self.finished().merged(&self.late.abandoned).merged(&lost)
    }

    /// Returns the statistic, in which a late operation that is open has its current age.
    pub(super) fn value(&self) -> Option<SimDuration> {
        histogram_statistic(&self.settled().merged(&self.late.open_ages), self.statistic)
    }

    /// Returns the interval in which the exact value of a percentile lies, in nanoseconds.
    pub(super) fn percentile_range(&self, permille: u16) -> Option<[f64; 2]> {
        Some(self.settled().merged(&self.late.open_ages).percentile_range(permille)?.map(nanos))
    }

    /// Returns the number of open operations, and the lowest and the highest value that their
    /// outcomes can give the statistic. Returns `None` if no operation is open.
    pub(super) fn range(&self) -> Option<(u64, [f64; 2])> {
        let open = self.all.open;
        if open == 0 {
            return None;
        }
        let settled = self.settled();
        // The operations that are not late yet can fail or succeed immediately.
        let failing = settled.clone().merged(&self.late.open_ages);
        let youngest = self.all.open_ages.min().unwrap_or_default();
        let succeeding =
            failing.clone().merged(&Histogram::repeated(youngest, open - self.late.open));
        let waiting = settled.merged(&Histogram::repeated(FOREVER, open));
        let outcomes = [failing, succeeding, waiting];
        let values = outcomes.iter().filter_map(|it| histogram_statistic(it, self.statistic));
        Some((open, [nanos(values.clone().min()?), nanos(values.max()?)]))
    }

    /// Describes the late operations: `99 calls failed after waiting longer than 10ms`. `wait` is
    /// the part after `waiting`.
    pub(super) fn describe_late(&self, wait: &str) -> Option<String> {
        let Totals { failed, abandoned, lost, open_ages, .. } = &self.late;
        let verb = if abandoned.count() == 1 { "was" } else { "were" };
        let outcomes = [
            (failed, format!("failed after waiting {wait}")),
            (abandoned, format!("{verb} abandoned after waiting {wait}")),
            (open_ages, format!("had not finished after waiting {wait}")),
            (lost, "never finished".to_owned()),
        ];
        let mut parts = Vec::new();
        for (ages, outcome) in outcomes {
            if ages.count() > 0 {
                parts.push(format!("{} {outcome}", pluralize(ages.count(), self.noun)));
            }
        }
        (!parts.is_empty()).then(|| parts.join(", and "))
    }

    /// Describes the operations that are not counted: `12 failed and 3 unfinished calls`.
    pub(super) fn describe_omitted(&self) -> Option<String> {
        let failed = self.all.failed.count() - self.late.failed.count();
        let unfinished = self.all.unfinished() - self.late.unfinished();
        let describe = |count, outcome| pluralize(count, &format!("{outcome} {}", self.noun));
        match (failed, unfinished) {
            (0, 0) => None,
            (_, 0) => Some(describe(failed, "failed")),
            (0, _) => Some(describe(unfinished, "unfinished")),
            _ => Some(format!("{failed} failed and {}", describe(unfinished, "unfinished"))),
        }
    }

    /// Returns the start and end of the slowest counted operation that succeeded or failed.
    pub(super) fn slowest_finished(&self) -> Option<(SimTime, Moment)> {
        self.finished().slowest()
    }

    /// Returns the start of the late, unfinished operation that has waited longest.
    pub(super) fn slowest_unfinished(&self) -> Option<SimTime> {
        let Totals { abandoned, lost, open_ages, .. } = &self.late;
        let (start, _) =
            lost.slowest().or_else(|| open_ages.clone().merged(abandoned).slowest())?;
        Some(start)
    }

    /// Returns the singular name of an operation.
    pub(super) const fn noun(&self) -> &'static str {
        self.noun
    }
}

fn late_operations(all: &Totals, is_late: impl Fn(SimDuration) -> bool) -> Totals {
    let open_ages = all.open_ages.filtered(&is_late);
    Totals {
        failed: all.failed.filtered(&is_late),
        abandoned: all.abandoned.filtered(&is_late),
        lost: all.lost.clone(),
        open: open_ages.count(),
        open_ages,
        ..Totals::default()
    }
}

#[expect(
    clippy::cast_precision_loss,
    reason = "scenario durations are far below 2^53 ns, which is 104 days"
)]
pub(crate) fn nanos(time: SimDuration) -> f64 {
    time.as_nanos() as f64
}
