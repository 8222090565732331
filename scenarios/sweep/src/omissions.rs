//! Decides which values of a point omit work, and which depend on `stop.at`.

use engine::sim::StopReason;
use kernel::property::MetricUnit;
use registry::metrics::{
    BACKGROUND_SENDS, BYTES_PER_REQUEST, LINK_OVERHEAD, MESSAGES_PER_REQUEST, MESSAGES_PER_SECOND,
    SPLIT_METRICS, WORKLOAD_SENDS, counts_retransmissions,
};
use run::report::NoteCounts;

use super::columns::{Column, OMITTED_SUFFIX, RESIDUE, STEP_LATENCIES};
use super::points::SweepPoint;
use super::row::RunRow;

/// The counts of the protocol's own messages.
const PROTOCOL_COSTS: [&str; 3] = [MESSAGES_PER_REQUEST, WORKLOAD_SENDS, "sends"];
/// The counts that include the traffic of the links.
const LINK_COSTS: [&str; 4] = [LINK_OVERHEAD, BYTES_PER_REQUEST, "messages", "bytes"];

/// The evidence that the values of one point are partial.
#[derive(Clone, Debug)]
pub struct Omissions<'p> {
    point: &'p SweepPoint<'p>,
    notes: NoteCounts,
    /// Whether a run reached the time limit.
    has_timed_out: bool,
}

impl<'p> Omissions<'p> {
    /// Collects the evidence from the runs of a point.
    #[must_use]
    pub fn of(point: &'p SweepPoint<'p>) -> Omissions<'p> {
        let notes = RunRow::notes(point.rows.iter().copied());
        let has_timed_out = point.rows.iter().any(|it| it.stop_reason() == Some(StopReason::Time));
        Omissions { point, notes, has_timed_out }
    }

    /// Returns whether the value of some run omits failed or unfinished work.
    #[must_use]
    pub fn affect(&self, column: &Column) -> bool {
        let metric = column.metric.as_str();
        let window = column.name.find(' ').map_or("", |start| &column.name[start..]);
        let has_note = |kind: &str, subject: &str| {
            self.notes.iter().any(|it| it.kind == kind && it.text.starts_with(subject))
        };
        if PROTOCOL_COSTS.contains(&metric) {
            window.is_empty() && has_note("unfinished_cost", &format!("`{MESSAGES_PER_REQUEST}`"))
        } else if LINK_COSTS.contains(&metric) {
            window.is_empty() && has_note("unfinished_cost", "")
        } else if STEP_LATENCIES.contains(&metric) {
            self.point.numbers(RESIDUE).iter().any(|it| *it > 0.0)
        } else if column.unit == MetricUnit::Time {
            // A latency that is only asserted has no note.
            let omitted = self.point.numbers(&format!("{metric}{OMITTED_SUFFIX}{window}"));
            omitted.iter().any(|it| *it > 0.0)
        } else {
            has_note("omitted_operations", &format!("`{metric}{window}`"))
        }
    }

    /// Returns whether a column is a count that a later `stop.at` could raise.
    pub(super) fn is_open_ended(&self, column: &Column) -> bool {
        let metric = column.metric.as_str();
        let has_note = |kind: &str| self.notes.iter().any(|it| it.kind == kind);
        let is_count = matches!(column.unit, MetricUnit::Number | MetricUnit::Size)
            && metric != MESSAGES_PER_SECOND
            && !SPLIT_METRICS.contains(&metric);
        let has_fixed_end = [" before ", " between "].iter().any(|it| column.name.contains(it));
        // A run with `when: Never` has no note that it is still active.
        let has_background = || self.point.numbers(BACKGROUND_SENDS).iter().any(|it| *it > 0.0);
        let counts_endless_traffic = || {
            (metric == "sends" || counts_retransmissions(metric))
                && self.has_timed_out
                && (has_note("counted_until_results") || has_background())
        };
        is_count && !has_fixed_end && (has_note("still_active") || counts_endless_traffic())
    }
}
