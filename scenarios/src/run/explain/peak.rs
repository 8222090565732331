//! Explains why a gauge exceeded its bound: the causes of its peak, and the faults that were active while it grew.

use std::collections::BTreeSet;

use engine::trace::{TraceEvent, TraceEventKind, causes};
use kernel::id::NodeId;
use kernel::time::SimTime;

use super::super::assertions::ExplanationStep;
use super::super::format_instant;
use super::{CausalHistory, LISTED_MAX, TraceIndex};

impl TraceIndex<'_> {
    /// Explains the peak at event `end`. `since` is the time at which the gauge was last 0. The explanation contains
    /// the causal history of the peak and the faults that were active after `since`.
    pub(super) fn explain_peak(&self, since: SimTime, end: u64) -> Vec<ExplanationStep> {
        let chain = causes::causal_chain(self.trace, end);
        let Some(last) = chain.last().copied() else {
            return Vec::new();
        };
        let history = CausalHistory::new(self, chain, BTreeSet::new(), end);
        let mut fault_events: Vec<&TraceEvent> = Vec::new();
        for event in self.trace.events.iter().take_while(|it| it.id <= end) {
            if event.at < since {
                fault_events.retain(|fault_start| !ends_fault(event, fault_start));
            }
            if event.at >= since || starts_fault(event) {
                fault_events.push(event);
            }
        }
        let mut steps: Vec<ExplanationStep> = (fault_events.into_iter())
            .flat_map(|event| self.describe_fault_event(&history, event))
            .take(2 * LISTED_MAX)
            .collect();
        steps.extend(history.describe_chain());
        steps.sort_by_key(|step| step.event);
        steps.dedup();
        steps.push(ExplanationStep {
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
        steps
    }

    /// Describes a crash, a restart, or the start or end of another fault.
    fn describe_fault_event(
        &self,
        history: &CausalHistory<'_>,
        event: &TraceEvent,
    ) -> Vec<ExplanationStep> {
        let (fault, verb) = match event.kind {
            TraceEventKind::Fault(fault) => (fault, "began"),
            TraceEventKind::FaultEnd(fault) => (fault, "ended"),
            _ => return history.describe_lifecycle_event(event),
        };
        let Some(kind) = self.fault_kind(fault) else {
            return Vec::new();
        };
        let location = match event.node {
            NodeId::ALL => String::new(),
            node => format!(" on node {}", node.0),
        };
        vec![self.fault_step(
            event,
            fault,
            format!("the {} fault{location} {verb}", kind.display_name()),
        )]
    }
}

/// Returns whether the event is the start of a fault.
const fn starts_fault(event: &TraceEvent) -> bool {
    matches!(
        event.kind,
        TraceEventKind::Crash(_) | TraceEventKind::Absent(_) | TraceEventKind::Fault(_)
    )
}

/// Returns whether `event` ends the fault that began with `fault_start`.
fn ends_fault(event: &TraceEvent, fault_start: &TraceEvent) -> bool {
    let is_matching_end = match (event.kind, fault_start.kind) {
        (
            TraceEventKind::Recover(_) | TraceEventKind::Join(_),
            TraceEventKind::Crash(_) | TraceEventKind::Absent(_),
        ) => true,
        (TraceEventKind::FaultEnd(ended_fault), TraceEventKind::Fault(fault)) => {
            ended_fault == fault
        }
        _ => false,
    };
    is_matching_end && event.node == fault_start.node
}
