//! Plans the recovery and the final operations that end a run of programs.

use engine::sim::{Fault, FaultDuration, FaultEffect, Setup};
use engine::trace::FaultNumber;
use format::{RequestSchedule, Scenario};
use kernel::protocol_spec::RecoverySchedule;
use kernel::time::SimTime;
use registry::engine_builder::PlannedFinalPhase;

use super::{all_faults, channels};

/// Returns the final phase of a run with this `setup`, if the scenario has one.
pub(crate) fn final_phase(scenario: &Scenario, setup: &mut Setup) -> Option<PlannedFinalPhase> {
    if !scenario.has_final_phase() {
        return None;
    }
    let stop = SimTime::ZERO.after(scenario.stop.at);
    let workload_ends = scenario.workload.iter().filter_map(|it| match it.schedule {
        RequestSchedule::Repeated { until, .. } => Some(SimTime::ZERO.after(until?).min(stop)),
        RequestSchedule::Once { .. } => None,
    });
    let fault_ends = setup.faults.iter().filter_map(|it| last_change(it, stop));
    let schedule = RecoverySchedule {
        earliest: workload_ends.chain(fault_ends).max().unwrap_or(SimTime::ZERO),
        latest: SimTime::ZERO.after(scenario.planning_horizon()),
        waits: scenario.recovery_waits(),
    };
    let permanent = setup.faults.iter().filter(|it| is_permanent(it));
    let mut numbers: Vec<FaultNumber> = permanent.map(|it| it.number).collect();
    for faults in channels(setup).map(|it| it.fault_numbers) {
        numbers.extend([faults.loss, faults.corrupt, faults.overflow]);
    }
    let reports = all_faults(scenario).flatten().filter(|it| numbers.contains(&it.number));
    let permanent_faults = reports.map(|it| (it.number, it.id)).collect();
    Some(PlannedFinalPhase { schedule, permanent_faults })
}

/// Returns the time at which a fault last starts or ends, if that is known before the run. Only the
/// activations that start by `stop` count.
fn last_change(fault: &Fault, stop: SimTime) -> Option<SimTime> {
    let schedule = &fault.schedule;
    let first = schedule.first_start().filter(|it| *it <= stop)?;
    if schedule.is_endless() {
        return Some(first);
    }
    let start = schedule.starts_until(stop).last()?;
    Some(schedule.end_of(start).unwrap_or(start))
}

/// Returns whether a fault can keep a system from recovering, because it never ends.
fn is_permanent(fault: &Fault) -> bool {
    match fault.effect {
        FaultEffect::Eavesdrop { .. } => false,
        _ if fault.schedule.is_endless() => true,
        // These take no time. The checkers observe whether a node that has left is absent.
        FaultEffect::ClockStep { .. }
        | FaultEffect::CorruptFile(_)
        | FaultEffect::Upgrade { .. }
        | FaultEffect::Join
        | FaultEffect::Leave => false,
        _ => fault.schedule.duration == FaultDuration::Forever,
    }
}
