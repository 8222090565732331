//! Continues a run after its stop time, with its load and faults, until the operations and the
//! obligations that started before that time end.
//!
//! The outcome has already been taken, so the fingerprint, trace and counters are not affected.
//! Safety is checked until the last event.

use engine::sim::{AnyEngine, SimOutcome, StopReason};
use format::{Scenario, StopWhen};
use kernel::property::Totals;
use kernel::time::{SimDuration, SimTime};

use super::{ProtocolPanic, Variation, catch_panic};
use crate::metrics::{Tables, final_measurements, split_tables};

/// The time after which the operations are first examined. It doubles each time.
const FIRST_WAIT: SimDuration = SimDuration::from_millis(1);
/// A system that is stuck can retry forever, so a run grows to at most this multiple of its events,
/// or to `EVENTS_MIN`.
const EVENTS_FACTOR: u64 = 5;
const EVENTS_MIN: u64 = 100_000;

/// The end of a run, or of its continuation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// The virtual time.
    pub at: SimTime,
    /// The number of events from the start of the run.
    pub events: u64,
    /// The hash of those events.
    pub fingerprint: u64,
    /// Whether nothing more can happen.
    pub is_idle: bool,
}

impl Extent {
    /// Returns the scenario whose own run has exactly these events, up to an event limit.
    pub(crate) fn scenario(&self, original: &Scenario) -> Scenario {
        let mut scenario = original.clone();
        scenario.environment.stop.at = self.at.since(SimTime::ZERO);
        scenario.environment.stop.when = StopWhen::Never;
        scenario.environment.stop.keep_running();
        scenario
    }
}

/// The results of a run that follow its stop time.
pub(super) struct Conclusion {
    /// The operations that started during the run. Those of the metrics in use are open only if a
    /// limit was reached.
    pub(super) tables: Tables,
    /// The end of the continuation, if it had any event.
    pub(super) continuation: Option<Extent>,
    pub(super) panicked: Option<ProtocolPanic>,
}

impl Conclusion {
    /// Returns the conclusion of a run that does not continue.
    pub(super) fn at_stop(outcome: &SimOutcome, panicked: Option<ProtocolPanic>) -> Conclusion {
        let (_, tables) = split_tables(final_measurements(outcome));
        Conclusion { tables, continuation: None, panicked }
    }
}

/// Continues a run if that is necessary, and completes the verdicts of `outcome`.
pub(super) fn conclude(
    engine: &mut AnyEngine<'_>,
    scenario: &Scenario,
    variation: &Variation,
    outcome: &mut SimOutcome,
) -> Conclusion {
    let mut conclusion = Conclusion::at_stop(outcome, None);
    let mut end = outcome.end.clone();
    let result = catch_panic(engine, |engine| {
        if continue_run(engine, scenario, variation, outcome, &mut conclusion.tables) {
            end = engine.continuation_end();
        }
        engine.checkers().conclude_safety(&end, &mut outcome.verdicts);
    });
    if let Err(panic) = result {
        conclusion.panicked = Some(panic);
        outcome.stop_reason = StopReason::Panicked;
        outcome.verdicts = engine.outcome_after_panic().verdicts;
    }
    engine.update_faults(outcome);
    let last = engine.position();
    conclusion.continuation = (last.event > outcome.events).then(|| Extent {
        at: last.at,
        events: last.event,
        fingerprint: engine.fingerprint(),
        is_idle: end.idle_since.is_some(),
    });
    conclusion
}

/// Simulates until the open operations and obligations end. Returns whether there were any.
fn continue_run(
    engine: &mut AnyEngine<'_>,
    scenario: &Scenario,
    variation: &Variation,
    outcome: &mut SimOutcome,
    tables: &mut Tables,
) -> bool {
    let is_awaited = |tables: &Tables| {
        tables.iter().any(|(name, windows)| {
            windows.iter().any(|it| it.1.open > 0)
                && scenario.uses_metric(name)
                && variation.checks.includes(name)
        })
    };
    let is_open = |outcome: &SimOutcome, tables: &Tables| {
        outcome.verdicts.iter().any(|it| it.is_open) || is_awaited(tables)
    };
    if outcome.stop_reason.is_cut_short() || !is_open(outcome, tables) {
        return false;
    }
    let after_stop = engine.stop_time().after(SimDuration::from_nanos(1));
    engine.start_window(after_stop);
    engine.continue_after_stop(
        outcome.events.saturating_mul(EVENTS_FACTOR).max(EVENTS_MIN).min(scenario.stop.events),
    );
    let mut wait = FIRST_WAIT;
    let mut can_continue = true;
    while can_continue && is_open(outcome, tables) {
        can_continue = engine.run_until(after_stop.after(wait));
        engine.update_verdicts(&mut outcome.verdicts);
        *tables = split_tables(engine.measurements()).1;
        for (name, windows) in tables.iter_mut() {
            let later = windows.split_off(windows.partition_point(|it| it.0 < after_stop));
            // A client can queue a request, whose operation then starts after the stop time.
            if scenario.uses_metric(name) && later.iter().any(|it| it.1 != Totals::default()) {
                outcome.has_workload_ended = false;
            }
        }
        wait = wait.saturating_mul(2);
    }
    true
}
