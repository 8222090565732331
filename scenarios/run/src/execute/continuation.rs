//! Continues a run after its stop time, with its load and faults, until the operations that started
//! before that time end.
//!
//! The outcome has already been taken, so the fingerprint, trace, counters and property verdicts
//! are not affected.

use engine::sim::{AnyEngine, SimOutcome};
use format::Scenario;
use kernel::time::{SimDuration, SimTime};

use super::{Variation, catch_panic};
use crate::metrics::{Tables, final_measurements, split_tables};

/// The time after which the operations are first examined. It doubles each time.
const FIRST_WAIT: SimDuration = SimDuration::from_millis(1);
/// A system that is stuck can retry forever, so a run grows to at most this multiple of its events,
/// or to `EVENTS_MIN`.
const EVENTS_FACTOR: u64 = 5;
const EVENTS_MIN: u64 = 100_000;

/// Returns the operations that started during a run. Those of the metrics in use are open only if a
/// limit was reached.
///
/// Returns them as `Err` if the protocol panics after the stop time. That panic is no part of the
/// run, and only leaves them open.
pub(super) fn finish_operations(
    engine: &mut AnyEngine<'_>,
    scenario: &Scenario,
    variation: &Variation,
    outcome: &mut SimOutcome,
) -> Result<Tables, Tables> {
    let is_awaited = |tables: &Tables| {
        tables.iter().any(|(name, windows)| {
            windows.iter().any(|it| it.1.open > 0)
                && scenario.uses_metric(name)
                && variation.checks.includes(name)
        })
    };
    let mut tables = split_tables(final_measurements(outcome)).1;
    if outcome.stop_reason.is_cut_short() || !is_awaited(&tables) {
        return Ok(tables);
    }
    let after_stop = SimTime::ZERO.after(scenario.stop.at).after(SimDuration::from_nanos(1));
    engine.start_window(after_stop);
    engine.continue_after_stop(
        outcome.events.saturating_mul(EVENTS_FACTOR).max(EVENTS_MIN).min(scenario.stop.events),
    );
    let mut wait = FIRST_WAIT;
    let mut can_continue = true;
    while can_continue && is_awaited(&tables) {
        let advance = |engine: &mut AnyEngine<'_>| {
            (engine.run_until(after_stop.after(wait)), engine.measurements())
        };
        let Ok((is_running, measurements)) = catch_panic(engine, advance) else {
            return Err(tables);
        };
        tables = split_tables(measurements).1;
        tables.iter_mut().for_each(|(_, windows)| windows.retain(|it| it.0 < after_stop));
        wait = wait.saturating_mul(2);
        can_continue = is_running;
    }
    for (count, later) in outcome.faults.iter_mut().zip(engine.fault_counts()) {
        count.fired_after_stop = count.fired == 0 && later.fired > 0;
    }
    Ok(tables)
}
