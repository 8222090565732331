//! The notes about the end of a run: the limit that caused it, and the work that it cut off.

use engine::sim::{Limits, StopReason};
use format::{MetricExpr, Scenario, StopWhen, TimeWindow};
use registry::metrics::{
    BYTES_PER_REQUEST, LINK_OVERHEAD, MESSAGES_PER_REQUEST, MESSAGES_PER_SECOND, WORKLOAD_SENDS,
};

use super::Note;
use crate::plan::requests_after_stop;
use crate::{AssertionStatus, Run, Verdict};

pub(super) fn end_notes(scenario: &Scenario, run: &Run) -> Vec<Note> {
    let has_default_end = scenario.has_default_end();
    // The time of a run with a final phase is that of its last event.
    let has_reached_stop = run.metrics.virtual_time_ns >= scenario.stop.at.as_nanos()
        || scenario.has_final_phase() && run.stop_reason == StopReason::Time;
    let is_cut_off = !has_default_end && has_reached_stop;
    let mut notes = Vec::new();
    // An interleaving issues requests regardless of their times, and has steps for its faults.
    if scenario.interleaving.is_none() {
        if is_cut_off {
            notes.extend(cut_off_requests(scenario, run));
            notes.extend(cut_off_faults(scenario, run));
        }
        notes.extend(open_operations(scenario, run, is_cut_off));
    }
    if has_default_end {
        notes.extend(unreachable_fault(scenario, run));
    }
    if run.has_unfired_timer && run.verdict == Verdict::Pass {
        let end = run.continuation.unwrap_or(run.extent());
        notes.push(Note::UnfiredTimer { at_ns: end.at.as_nanos() });
    }
    notes.extend(stop_note(scenario, run));
    notes
}

fn cut_off_requests(scenario: &Scenario, run: &Run) -> Option<Note> {
    let stop_ns = scenario.stop.at.as_nanos();
    let (requests, is_exact) = requests_after_stop(scenario, &run.client_requests);
    (requests > 0).then_some(Note::CutOffRequests { requests, is_exact, stop_ns })
}

/// Names the faults that have fired, and have not ended. The others have a separate note.
fn cut_off_faults(scenario: &Scenario, run: &Run) -> impl Iterator<Item = Note> {
    run.faults.iter().filter(|report| report.has_fired()).filter_map(|report| {
        Some(Note::CutOffFault {
            fault: report.id.clone(),
            description: report.description.clone(),
            end_ns: report.unreached_change?.as_nanos(),
            stop_ns: scenario.stop.at.as_nanos(),
        })
    })
}

/// Counts the operations that are open at the last event, unless a failure or a limit explains them.
fn open_operations(scenario: &Scenario, run: &Run, is_cut_off: bool) -> Option<Note> {
    let operations = run.metrics.open_operations();
    let is_explained = run.stop_reason.is_cut_short()
        || run.assertions.iter().any(|assertion| assertion.is_violation());
    if operations == 0 || is_explained {
        return None;
    }
    let end = run.continuation.unwrap_or(run.extent());
    Some(if is_cut_off && !end.is_idle {
        Note::CutOffOperations { operations, stop_ns: scenario.stop.at.as_nanos() }
    } else {
        Note::UnansweredOperations { operations }
    })
}

/// Names the last fault that the event limit cuts off, unless the protocol has used its events
/// within the first minute. A shorter fault would not help then.
fn unreachable_fault(scenario: &Scenario, run: &Run) -> Option<Note> {
    let is_long = run.metrics.virtual_time_ns >= Limits::DEFAULT_TIME.as_nanos();
    if run.stop_reason != StopReason::Events || !is_long {
        return None;
    }
    let unreached = run.faults.iter().filter_map(|report| Some((report.unreached_change?, report)));
    let (end, report) = unreached.max_by_key(|(end, _)| *end)?;
    Some(Note::UnreachableFault {
        fault: report.id.clone(),
        description: report.description.clone(),
        end_ns: end.as_nanos(),
        events: scenario.stop.events,
    })
}

fn has_given_up(scenario: &Scenario, run: &Run) -> bool {
    run.metrics.events < scenario.stop.events && unreachable_fault(scenario, run).is_some()
}

fn stop_note(scenario: &Scenario, run: &Run) -> Option<Note> {
    let stop = scenario.stop;
    match run.stop_reason {
        // A real run can also be stopped by hand before that time.
        StopReason::Time
            if stop.when == StopWhen::Quiescent
                && !scenario.has_final_phase()
                && run.metrics.virtual_time_ns >= stop.at.as_nanos() =>
        {
            let is_undecided =
                run.assertions.iter().any(|it| it.status == AssertionStatus::Pending);
            let is_final = |it: &MetricExpr| match it.metric.name {
                // An unfinished cost has its own note.
                MESSAGES_PER_REQUEST | BYTES_PER_REQUEST | WORKLOAD_SENDS | LINK_OVERHEAD
                | MESSAGES_PER_SECOND => true,
                name => {
                    run.time_series.is_final(scenario, name)
                        || it.window == TimeWindow::WholeRun
                            && run.time_series.is_final_rate(&run.metrics, name)
                }
            };
            let affects_result = is_undecided || !scenario.measure.iter().all(is_final);
            affects_result.then_some(Note::StillActive { stop_ns: run.metrics.virtual_time_ns })
        }
        // A run that cannot reach the end of a fault stops before its limit.
        StopReason::Events if has_given_up(scenario, run) => None,
        StopReason::Events => {
            Some(Note::EventLimit { events: stop.events, repeated_step: run.repeated_step.clone() })
        }
        StopReason::Violation => {
            Some(Note::StoppedAfterViolation { events: stop.events_after_violation? })
        }
        StopReason::Interrupted => Some(Note::Interrupted),
        StopReason::Memory => Some(Note::MemoryLimit {
            nodes: scenario.nodes,
            state_bytes: run.state_bytes,
            limit_bytes: stop.memory,
        }),
        StopReason::Panicked => run.later_error.clone().map(|message| Note::LaterError { message }),
        StopReason::Time | StopReason::Quiescent => None,
    }
}
