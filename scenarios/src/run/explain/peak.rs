//! Explains why a gauge exceeded its bound: the causes of its peak, and the faults that were active while it grew.

use std::collections::BTreeSet;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::SimTime;
use sim_core::trace::{TraceEvent, TraceEventKind, causes};

use super::super::assertions::Reason;
use super::super::format_instant;
use super::{CausalHistory, LISTED_MAX, TraceIndex};

impl TraceIndex<'_> {
    /// Returns the causal history of the peak at event `end`, and the faults that were active after `since`, when the
    /// gauge was last 0.
    pub(super) fn explain_peak(&self, since: SimTime, end: u64) -> Vec<Reason> {
        let chain = causes::causal_chain(self.trace, end);
        let Some(last) = chain.last().copied() else {
            return Vec::new();
        };
        let history = CausalHistory::new(self, chain, BTreeSet::new(), end);
        let mut fault_events: Vec<&TraceEvent> = Vec::new();
        for record in self.trace.records.iter().take_while(|it| it.id <= end) {
            if record.at < since {
                fault_events.retain(|fault_start| !ends_fault(record, fault_start));
            }
            if record.at >= since || starts_fault(record) {
                fault_events.push(record);
            }
        }
        let mut reasons: Vec<Reason> = (fault_events.into_iter())
            .flat_map(|record| self.describe_fault_event(&history, record))
            .take(2 * LISTED_MAX)
            .collect();
        reasons.extend(history.describe_chain());
        reasons.sort_by_key(|reason| reason.event);
        reasons.dedup();
        reasons.push(Reason {
            event: end,
            text: match since {
                SimTime::ZERO => "the gauge had been above 0 since the start of the run".to_owned(),
                since => format!(
                    "the gauge was last 0 at {}, {} before this peak",
                    format_instant(since),
                    last.at.since(since).rounded()
                ),
            },
            cause: None,
            span: None,
        });
        reasons
    }

    /// Describes a crash, a restart, or the start or end of another fault.
    fn describe_fault_event(
        &self,
        history: &CausalHistory<'_>,
        record: &TraceEvent,
    ) -> Vec<Reason> {
        let (fault, verb) = match record.what {
            TraceEventKind::Fault(fault) => (fault, "began"),
            TraceEventKind::Over(fault) => (fault, "ended"),
            _ => return history.describe_lifecycle_event(record),
        };
        let Some(kind) = self.fault_kind(fault) else {
            return Vec::new();
        };
        let at = match record.node {
            NodeId::ALL => String::new(),
            node => format!(" on node {}", node.0),
        };
        vec![self.fault_reason(
            record,
            fault,
            format!("the {} fault{at} {verb}", kind.display_name()),
        )]
    }
}

/// Returns whether the event is the start of a fault.
const fn starts_fault(record: &TraceEvent) -> bool {
    matches!(
        record.what,
        TraceEventKind::Crash(_) | TraceEventKind::Away(_) | TraceEventKind::Fault(_)
    )
}

/// Returns whether `record` ends the fault that began with `fault_start`.
fn ends_fault(record: &TraceEvent, fault_start: &TraceEvent) -> bool {
    let is_over = match (record.what, fault_start.what) {
        (
            TraceEventKind::Recover(_) | TraceEventKind::Join(_),
            TraceEventKind::Crash(_) | TraceEventKind::Away(_),
        ) => true,
        (TraceEventKind::Over(over), TraceEventKind::Fault(fault)) => over == fault,
        _ => false,
    };
    is_over && record.node == fault_start.node
}
