//! Finds the features of a scenario that a real-time run does not support.

use std::collections::BTreeMap;

use engine::sim::{Fault, FaultEffect, Trigger};
use engine::trace::FaultNumber;
use format::Scenario;
use format::overlay::TopologySpec;
use kernel::id::NodeId;
use kernel::time::SimTime;

use super::plan;
use crate::report::Note;

/// Returns one note for each feature of the scenario that a real-time run ignores or changes.
///
/// `separate_processes` specifies whether each node runs in a separate OS process.
#[must_use]
pub fn real_time_limitations(scenario: &Scenario, separate_processes: bool) -> Vec<Note> {
    let faults = plan::plan_faults(scenario).list;
    let ignored = ignored_features(scenario, &faults, separate_processes).into_iter();
    let mut changed = Vec::new();
    if scenario.network.mtu.is_some() {
        changed.push(
            "mtu: it applies to emulated loss, but real datagrams have at most 1200B".to_owned(),
        );
    }
    if separate_processes {
        changed.extend(changed_by_processes(scenario, &faults));
    }
    let changed =
        changed.into_iter().map(|limitation| Note::AppliedDifferentlyOverUdp { limitation });
    ignored.map(|limitation| Note::NotAppliedOverUdp { limitation }).chain(changed).collect()
}

fn ignored_features(
    scenario: &Scenario,
    faults: &[Fault],
    separate_processes: bool,
) -> Vec<String> {
    let mut messages = Vec::new();
    if scenario.links.is_assumed() {
        let guarantee = scenario.links.guarantee().name();
        messages.push(format!(
            "links: Assumed({guarantee}): messages that the real network loses are not \
             retransmitted"
        ));
    }
    if scenario.interleaving.is_some() {
        messages.push("interleaving: the steps are followed only in simulation".to_owned());
    }
    let loses_messages = |fault: &Fault| matches!(&fault.effect, FaultEffect::Crash { loses, .. } if !loses.is_empty());
    if separate_processes && faults.iter().any(loses_messages) {
        messages.push(
            "`loses`: a crash cannot take back datagrams that are on their way to another process"
                .to_owned(),
        );
    }
    messages
}

/// Describes the features that separate processes apply in another way than a simulation.
fn changed_by_processes(scenario: &Scenario, faults: &[Fault]) -> Vec<String> {
    let mut messages = Vec::new();
    let shares_queues = scenario.topology == TopologySpec::Bus || scenario.has_detours();
    if shares_queues && scenario.network.limits_channels() {
        messages.push(
            "bandwidth of a bus or an edge: each process has its own queue instead of a shared one"
                .to_owned(),
        );
    }
    let mut reported: Vec<FaultNumber> = Vec::new();
    for (index, fault) in scenario.faults.iter().enumerate() {
        if fault.kind.target_mark().is_some() {
            reported.extend(u32::try_from(index).map(FaultNumber));
            messages.push(format!(
                "faults[{}]: each process sees only its own marks, so the fault targets every node \
                 that has ever emitted the mark",
                fault.index
            ));
        }
    }
    for fault in &scenario.faults {
        if fault.kind.is_upgrade() && matches!(fault.trigger, Some(format::TriggerSpec::When(_))) {
            messages.push(format!(
                "faults[{}]: a process that restarts applies this upgrade before those that have a \
                 time, and only if `udp run` has started it",
                fault.index
            ));
        }
    }
    for fault in faults {
        if has_remote_target(fault) && !reported.contains(&fault.number) {
            reported.push(fault.number);
            messages.push(format!(
                "faults[{}]: the fault fires only in the process where its trigger occurs",
                scenario.faults[fault.number.index()].index
            ));
        }
    }
    let has_effect =
        |predicate: fn(&FaultEffect) -> bool| faults.iter().any(|fault| predicate(&fault.effect));
    if has_overlapping_crashes(faults, SimTime::ZERO.after(scenario.stop.at)) {
        messages.push(
            "overlapping crashes, leaves or joins: a process restarts when the crash that stopped \
             it ends"
                .to_owned(),
        );
    }
    let has_crashes = has_effect(|effect| matches!(effect, FaultEffect::Crash { .. }));
    let has_partitions = has_effect(|effect| matches!(effect, FaultEffect::Partition(_)));
    if has_crashes && has_partitions && scenario.links.is_assumed() {
        messages.push(
            "messages held until a partition heals are lost if their sender crashes".to_owned(),
        );
    }
    messages
}

/// Returns whether a timed crash, leave or join begins by `stop` while a temporary crash covers the
/// same node.
fn has_overlapping_crashes(faults: &[Fault], stop: SimTime) -> bool {
    let mut crashes: BTreeMap<NodeId, Vec<(SimTime, Option<SimTime>)>> = BTreeMap::new();
    for Fault { target, effect, schedule, .. } in faults {
        let is_crash = matches!(effect, FaultEffect::Crash { .. });
        if let Some(node) = target.node()
            && (is_crash || matches!(effect, FaultEffect::Leave | FaultEffect::Join))
            && schedule.first_start().is_some()
        {
            let end = |start| if is_crash { schedule.end_of(start) } else { None };
            let periods = schedule.starts_until(stop).map(|start| (start, end(start)));
            crashes.entry(node).or_default().extend(periods);
        }
    }
    crashes.into_values().any(|mut periods| {
        periods.sort_by_key(|(start, _)| *start);
        periods.windows(2).any(|pair| pair[0].1.is_some_and(|end| pair[1].0 <= end))
    })
}

/// Returns whether the fault can target a node other than the one where its trigger occurs.
fn has_remote_target(fault: &Fault) -> bool {
    let trigger_node = match &fault.schedule.start {
        Trigger::Start | Trigger::At(_) => return false,
        Trigger::AfterSends(node, _)
        | Trigger::AfterWrites(node, _)
        | Trigger::AfterEffects(node, _) => Some(*node),
        Trigger::AfterReceives { node, .. }
        | Trigger::AfterFrames { node, .. }
        | Trigger::OnMark { node, .. } => *node,
    };
    trigger_node.is_none()
        || matches!(fault.effect, FaultEffect::Partition(_))
        || trigger_node != fault.target.node()
}
