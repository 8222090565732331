//! Continues a run after its stop time, with its load and faults, until the operations and the
//! obligations that started before that time end.
//!
//! The outcome has already been taken, so the fingerprint, trace and counters are not affected.

use engine::sim::{AnyEngine, PropertyVerdict, SimOutcome};
use format::Scenario;
use kernel::property::{CheckResult, Totals};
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
/// limit was reached. Decides the verdicts of `outcome` that are open.
///
/// Returns them as `Err` if the protocol panics after the stop time. That panic is no part of the
/// run, and only leaves them open.
pub(super) fn continue_run(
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
    let mut has_obligations = outcome.verdicts.iter().any(|it| it.is_open);
    if outcome.stop_reason.is_cut_short() || !(has_obligations || is_awaited(&tables)) {
        return Ok(tables);
    }
    let after_stop = SimTime::ZERO.after(scenario.stop.at).after(SimDuration::from_nanos(1));
    engine.start_window(after_stop);
    engine.continue_after_stop(
        outcome.events.saturating_mul(EVENTS_FACTOR).max(EVENTS_MIN).min(scenario.stop.events),
    );
    let mut wait = FIRST_WAIT;
    let mut can_continue = true;
    while can_continue && (has_obligations || is_awaited(&tables)) {
        let advance = |engine: &mut AnyEngine<'_>| {
            let is_running = engine.run_until(after_stop.after(wait));
            has_obligations = engine.update_verdicts(&mut outcome.verdicts);
            (is_running, engine.measurements())
        };
        let (is_running, measurements) = match catch_panic(engine, advance) {
            Ok(result) => result,
            Err(panic) => {
                conclude_after_panic(engine, &mut outcome.verdicts, &panic.message);
                return Err(tables);
            }
        };
        tables = split_tables(measurements).1;
        for (name, windows) in &mut tables {
            let later = windows.split_off(windows.partition_point(|it| it.0 < after_stop));
            // A client can queue a request, whose operation then starts after the stop time.
            if scenario.uses_metric(name) && later.iter().any(|it| it.1 != Totals::default()) {
                outcome.has_workload_ended = false;
            }
        }
        wait = wait.saturating_mul(2);
        can_continue = is_running;
    }
    for (count, later) in outcome.faults.iter_mut().zip(engine.fault_counts()) {
        count.fired_after_stop = count.fired == 0 && later.fired > 0;
    }
    Ok(tables)
}

/// Decides the obligations whose deadlines preceded a panic, and names the panic as the reason why
/// the others stay open.
fn conclude_after_panic(
    engine: &mut AnyEngine<'_>,
    verdicts: &mut [PropertyVerdict],
    message: &str,
) {
    // If a checker itself has panicked, the earlier verdicts stay.
    _ = catch_panic(engine, |engine| engine.update_verdicts(verdicts));
    for verdict in verdicts.iter_mut().filter(|it| it.is_open) {
        if let CheckResult::Pending(reason) = &mut verdict.result {
            *reason += &format!("; a panic ended the run after `stop.at`: {message}");
        }
    }
}
