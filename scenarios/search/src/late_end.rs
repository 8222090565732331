//! Keeps a late end of a fault from using the whole budget of a search.

use format::Scenario;
use kernel::time::SimDuration;
use run::{CheckSelection, Replications};

/// A late end is costly if it multiplies the events of a run by more than this.
const COST_FACTOR: u64 = 4;
/// A run with this many events is never costly.
const CHEAP_EVENTS: u64 = 2_000;

/// Returns the time at which a run would end if its faults did not, provided that following them to
/// their ends is costly or impossible.
pub(super) fn end_before_costly_repair(scenario: &Scenario) -> Option<SimDuration> {
    let early_end = scenario.end_before_repairs();
    let can_end_later = scenario.stop.at > early_end || scenario.awaits_inputs();
    if !can_end_later || !scenario.awaits_all_work() {
        return None;
    }
    let simulate = |scenario: Scenario| {
        Replications::checking(scenario, CheckSelection::NONE).shorten_waits().run()
    };
    let early = simulate(scenario.ending_at(early_end));
    if early.is_idle || early.faults.iter().all(|fault| fault.unreached_change.is_none()) {
        return None;
    }
    let mut limited = scenario.clone();
    limited.environment.stop.events =
        early.metrics.events.saturating_mul(COST_FACTOR).max(CHEAP_EVENTS);
    simulate(limited).stop_reason.is_cut_short().then_some(early_end)
}
