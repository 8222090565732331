//! Warnings about the faults of a run: faults that never fired, and faults outside the protocol's
//! fault model.

use engine::sim::SimOutcome;
use format::{
    BehaviorSpec, DiskAfterCrash, FaultDuration, FaultKind, FaultSpec, Scenario, TriggerSpec,
};
use kernel::protocol_spec::{FaultFamily, FaultModel};
use kernel::time::format_instant;

use crate::plan::{self, FaultReport};
use crate::policy::Policy;

/// Returns the reports of a run's faults, without their descriptions.
pub(super) fn fault_reports(scenario: &Scenario, outcome: &SimOutcome) -> Vec<FaultReport> {
    let mut reports = plan::fault_reports(scenario, &outcome.faults);
    annotate(scenario, outcome, &mut reports);
    reports
}

/// Adds the descriptions of a run's faults, which a search does not need.
pub(crate) fn describe_faults(scenario: &Scenario, reports: &mut [FaultReport]) {
    for report in reports {
        report.description = plan::describe_fault(scenario, report);
    }
}

/// Adds the notes to the reports of a run's faults. The reports of `scenario.faults` are the last
/// ones.
fn annotate(scenario: &Scenario, outcome: &SimOutcome, reports: &mut [FaultReport]) {
    let (network, listed) =
        reports.split_at_mut(reports.len().saturating_sub(scenario.faults.len()));
    for report in network.iter_mut().filter(|report| report.is_vacuous()) {
        report.why_never_fired = Some("it affected no message".to_owned());
    }
    for ((report, fault), count) in listed.iter_mut().zip(&scenario.faults).zip(&outcome.faults) {
        if report.is_vacuous() {
            report.why_never_fired = Some(if count.has_begun {
                why_no_effect(&fault.kind).to_owned()
            } else if selects_no_node(fault, scenario) {
                "it selects no node".to_owned()
            } else {
                why_not_begun(fault, outcome)
            });
        } else if report.has_fired() && scenario.expect_violation.is_empty() {
            report.outside_model = why_outside_model(scenario, fault, outcome);
        }
    }
}

fn selects_no_node(fault: &FaultSpec, scenario: &Scenario) -> bool {
    let sets = fault.kind.node_sets();
    fault.kind.target_mark().is_none() && sets.iter().any(|(_, set)| set.size(scenario.nodes) == 0)
}

fn why_not_begun(fault: &FaultSpec, outcome: &SimOutcome) -> String {
    let end = format_instant(outcome.end_time);
    // A trigger that occurs after `until` starts nothing.
    let can_expire = matches!(fault.end, FaultDuration::Until(_) | FaultDuration::ForUntil(..))
        || fault.repetition.is_some_and(|it| it.until.is_some());
    match (&fault.trigger, fault.kind.target_mark()) {
        (Some(TriggerSpec::When(_)), None) if !can_expire => {
            format!("its trigger had not occurred when the run ended at {end}")
        }
        (_, Some(mark)) => format!("it was never due after a node had emitted the mark `{mark}`"),
        (_, None) => format!("it had not begun when the run ended at {end}"),
    }
}

/// Describes a fault that began without an effect. It names no cause, because another fault may have
/// taken the same messages or events first.
const fn why_no_effect(kind: &FaultKind) -> &'static str {
    match kind {
        FaultKind::Crash { .. }
        | FaultKind::Kill { .. }
        | FaultKind::Upgrade { .. }
        | FaultKind::CorruptFile { .. }
        | FaultKind::Pause { .. }
        | FaultKind::Leave { .. }
        | FaultKind::Churn { .. } => "its target was already down",
        FaultKind::Join { .. } => "it started no node",
        FaultKind::Slow { .. } => "it delayed no event",
        FaultKind::BrownOut { .. } => "it changed no service time",
        FaultKind::Omission { .. } | FaultKind::Degrade { .. } => "it affected no message",
        FaultKind::Byzantine { .. } => "it changed no message",
        FaultKind::Eavesdrop { .. } => "it captured no message",
        FaultKind::SlowDisk { .. } | FaultKind::FullDisk { .. } | FaultKind::FailingDisk { .. } => {
            "it affected no write of its target"
        }
        FaultKind::LostWrites { .. } => "it lost no write",
        FaultKind::Skew { .. } | FaultKind::Drift { .. } | FaultKind::Step { .. } => {
            "it changed no clock reading"
        }
        FaultKind::Partition { .. }
        | FaultKind::OneWay { .. }
        | FaultKind::Bridge { .. }
        | FaultKind::MajorityRing { .. }
        | FaultKind::Isolate { .. } => "it blocked no message",
    }
}

/// Returns the reason why the protocol may not tolerate a fault that has fired, if there is one.
fn why_outside_model(
    scenario: &Scenario,
    fault: &FaultSpec,
    outcome: &SimOutcome,
) -> Option<&'static str> {
    const STABLE_STORAGE: &str =
        "the crash-recovery model assumes that stable storage survives a crash";
    // A program does not declare its fault model.
    if !Policy::of(scenario).has_state_machines && scenario.stated_fault_model.is_none() {
        return None;
    }
    let model = scenario.fault_model();
    let counters = &outcome.counters;
    let restart = |loses_storage: bool| match model {
        FaultModel::CrashStop => {
            Some("its fault model is crash-stop, in which a node never restarts")
        }
        FaultModel::Byzantine => {
            Some("in its fault model, a node that restarts counts as Byzantine")
        }
        FaultModel::CrashRecovery => {
            (loses_storage && counters.writes > 0).then_some(STABLE_STORAGE)
        }
    };
    let family = match fault.kind {
        FaultKind::Upgrade { .. } if fault.is_initial_upgrade() => return None,
        FaultKind::Upgrade { .. } => FaultFamily::Restarts,
        _ => fault.kind.family(fault.end)?,
    };
    let reason = match &fault.kind {
        FaultKind::Kill { .. } => return None,
        // The run ended before the restart.
        _ if family == FaultFamily::Restarts && counters.recoveries == 0 => return None,
        FaultKind::Crash { disk, .. } if family == FaultFamily::Restarts => {
            restart(*disk == DiskAfterCrash::Lost)
        }
        FaultKind::Churn { .. } | FaultKind::Upgrade { .. } => restart(false),
        FaultKind::CorruptFile { .. } | FaultKind::LostWrites { .. } => Some(STABLE_STORAGE),
        FaultKind::Byzantine { behavior, .. } => {
            let is_tolerated = behavior.iter().all(|behavior| match behavior {
                BehaviorSpec::Forge { .. } => scenario.links.is_authenticated(),
                _ => model == FaultModel::Byzantine,
            });
            let reason = match model {
                FaultModel::Byzantine => "its links are not authenticated",
                _ => "its fault model has no Byzantine nodes",
            };
            (!is_tolerated).then_some(reason)
        }
        _ => None,
    };
    scenario.fault_assumptions().exclusion_reason(family).or(reason)
}
