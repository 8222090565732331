//! Translates the faults of a scenario into simulator faults, resolving node sets and sampling random parameters.

use std::collections::BTreeMap;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::random::{Delay, DrawKey, Draws, Purpose, Sampler};
use sim_core::kernel::time::SimDuration;
use sim_core::sim::{self, Action, DiskFault, NetworkPartition, NodeBitSet};
use spec::byzantine;

use super::{count_equal, draw_key, to_u32};
use crate::format::{
    BehaviorSpec, DiskAfterCrash, Drift, FaultDuration, FaultKind, FaultSpec, Flap, NodeSet,
    ResumeOrder, Scenario, Skew, TriggerEvent, TriggerSpec,
};

/// Returns the nodes that process timers before messages when they resume from a pause.
pub(super) fn timers_first_nodes(scenario: &Scenario) -> NodeBitSet {
    let mut all = Vec::new();
    for (index, fault) in scenario.faults.iter().enumerate() {
        if let FaultKind::Pause {
            node,
            resume_order: ResumeOrder::TimersFirst,
        } = &fault.kind
        {
            // The target is only known at run time, so include all nodes.
            let node = match node {
                NodeSet::Marked(_) => &NodeSet::All,
                node => node,
            };
            all.extend(FaultPlanner::new(scenario, index).resolve(node, 0));
        }
    }
    all.into_iter().collect()
}

/// All node faults and partitions of a run.
#[derive(Debug, Default)]
pub(in crate::run) struct PlannedFaults {
    /// The faults that the engine injects.
    pub(in crate::run) list: Vec<sim::Fault>,
    /// The behaviors of each node that becomes Byzantine. `Action::Byzantine` enables a behavior by its index in the
    /// node's list.
    pub(in crate::run) behaviors: BTreeMap<NodeId, Vec<byzantine::ByzantineBehavior>>,
}

/// Translates the faults of a scenario.
///
/// The keyed draws of a fault depend on its text and the node, not on its index. Removing one fault therefore does not
/// change the others.
pub(in crate::run) fn plan_faults(scenario: &Scenario) -> PlannedFaults {
    let mut all = PlannedFaults::default();
    for (index, fault) in scenario.faults.iter().enumerate() {
        FaultPlanner::new(scenario, index).plan(fault, &mut all);
    }
    all
}

struct FaultPlanner<'a> {
    scenario: &'a Scenario,
    number: u32,
    /// The key of this fault's draws: a hash of its text and the number of identical faults before it.
    key: u64,
}

impl<'a> FaultPlanner<'a> {
    fn new(scenario: &'a Scenario, index: usize) -> Self {
        let text = &scenario.faults[index].text;
        let before = scenario.faults[..index].iter();
        let duplicates = count_equal(before.map(|other| other.text.as_str()), text);
        FaultPlanner {
            scenario,
            number: to_u32(index),
            key: draw_key(text, duplicates),
        }
    }

    fn draws(&self, purpose: Purpose, stream: u64) -> Draws {
        DrawKey::new(self.scenario.seed, purpose).at(stream, self.key)
    }

    /// Resolves a node set. `index` distinguishes the node sets within one fault, so that they are sampled
    /// independently.
    fn resolve(&self, set: &NodeSet, index: u64) -> Vec<NodeId> {
        // All node sets are sampled with `Purpose::Selection`. Stream 0 is for faults, 1 for jobs, and 2 and 3 for
        // channels.
        let stream = if index == 0 { 0 } else { 3 + index };
        set.resolve(self.scenario.nodes, self.draws(Purpose::Selection, stream))
    }

    fn plan(&self, fault: &FaultSpec, all: &mut PlannedFaults) {
        if fault.kind.chaos().is_some() {
            return;
        }
        let duration = fault.end;
        let fault_of = |trigger, action| sim::Fault {
            number: self.number,
            trigger,
            action,
            duration,
        };
        let retarget = |action| match fault.kind.target_mark() {
            Some(mark) => Action::targeting(mark, action),
            None => action,
        };
        if let Some((partition, flap)) = self.partition(&fault.kind) {
            let flap = flap.map(|Flap { down, up }| (down, up));
            let action = retarget(Action::Partition { partition, flap });
            all.list.push(fault_of(self.trigger(fault, None), action));
            return;
        }
        if fault.kind.target_mark().is_some() {
            let action = retarget(self.action(NodeId(0), &fault.kind));
            self.add(fault, self.trigger(fault, None), action, &mut all.list);
            return;
        }
        let nodes = fault
            .kind
            .nodes()
            .expect("every fault except a partition should target nodes");
        for node in self.resolve(nodes, 0) {
            if let FaultKind::Churn { .. } = &fault.kind {
                self.add_churn(node, &fault.kind, &mut all.list);
                continue;
            }
            let trigger = self.trigger(fault, Some(node));
            if let FaultKind::Byzantine {
                behaviors: behavior,
                ..
            } = &fault.kind
            {
                for (index, behavior) in (1..).zip(behavior) {
                    let node_behaviors = all.behaviors.entry(node).or_default();
                    let action = self.byzantine_action(node, index, behavior, node_behaviors);
                    all.list.push(fault_of(trigger.clone(), action));
                }
            } else {
                let action = self.action(node, &fault.kind);
                self.add(fault, trigger, action, &mut all.list);
            }
        }
    }

    /// Adds a fault. A periodic fault is added once per period, until `repeat_until` or the end of the run.
    fn add(
        &self,
        fault: &FaultSpec,
        trigger: sim::Trigger,
        action: Action,
        list: &mut Vec<sim::Fault>,
    ) {
        let (Some(interval), sim::Trigger::At(first), FaultDuration::For(length)) =
            (fault.every, &trigger, fault.end)
        else {
            let (number, duration) = (self.number, fault.end);
            list.push(sim::Fault {
                number,
                trigger,
                action,
                duration,
            });
            return;
        };
        let stop = self.scenario.stop.at;
        let last = fault.repeat_until.filter(|last| *last <= stop);
        let is_due = |at: SimDuration| at <= stop && last.is_none_or(|last| at < last);
        let mut at = *first;
        while is_due(at) {
            let next = at.saturating_add(interval);
            // A fault that repeats until the end of the run is `Recurring`, which does not extend liveness deadlines.
            // If every repetition extended them, no deadline would ever expire.
            let duration = match last.is_some() {
                true => FaultDuration::For(length),
                false => FaultDuration::Recurring(length),
            };
            list.push(sim::Fault {
                number: self.number,
                trigger: sim::Trigger::At(at),
                action: action.clone(),
                duration,
            });
            at = next;
        }
    }

    /// Adds the events in which one node leaves and rejoins under churn. Each node's draws are independent of the other
    /// nodes.
    fn add_churn(&self, node: NodeId, kind: &FaultKind, list: &mut Vec<sim::Fault>) {
        let FaultKind::Churn {
            session_length,
            downtime,
            crash_probability,
            from,
            until,
            ..
        } = kind
        else {
            return;
        };
        let (session_length, downtime) = (sampler(session_length), sampler(downtime));
        let stop = self.scenario.stop.at;
        let end = until.unwrap_or(stop).min(stop);
        let draws = |cycle: u64| self.draws(Purpose::Fault, u64::from(node.0) | cycle << 32);
        // Enforce a minimum of 1 ns. Otherwise a distribution that always yields zero would loop forever.
        let nonzero = |length: SimDuration| length.max(SimDuration::from_nanos(1));
        let mut at = from.saturating_add(nonzero(session_length.sample(draws(0), 0)));
        for cycle in 0_u64.. {
            if at >= end {
                return;
            }
            let draws_now = draws(cycle);
            let length = nonzero(downtime.sample(draws_now, 1));
            let rejoin_at = at.saturating_add(length);
            let next =
                rejoin_at.saturating_add(nonzero(session_length.sample(draws(cycle + 1), 0)));
            // Churn that lasts until the end of the run is `Recurring`, which does not extend liveness deadlines. If
            // every cycle extended them, no deadline would ever expire.
            let duration = match until.is_some_and(|until| until <= stop) {
                true => FaultDuration::For(length),
                false => FaultDuration::Recurring(length),
            };
            let fault = |at, action| sim::Fault {
                number: self.number,
                trigger: sim::Trigger::At(at),
                action,
                duration,
            };
            let crash = Action::Crash {
                node,
                disk_lost: false,
            };
            if draws_now.chance(2, *crash_probability) {
                list.push(fault(at, crash));
            } else {
                list.push(fault(at, Action::Leave(node)));
                list.push(fault(rejoin_at, Action::Join(node)));
            }
            at = next;
        }
    }

    fn trigger(&self, fault: &FaultSpec, node: Option<NodeId>) -> sim::Trigger {
        // A partition fires once for all nodes, so its draw is not keyed by a node.
        let stream = node.map_or(u64::MAX, |node| u64::from(node.0));
        let this_node = || node.expect("the parser should reject per-node triggers on partitions");
        match fault.trigger.clone() {
            None => sim::Trigger::Start,
            Some(TriggerSpec::At(at)) => sim::Trigger::At(at),
            Some(TriggerSpec::Between(first, last)) => {
                let draws = self.draws(Purpose::Fault, stream);
                let width = last.as_nanos() - first.as_nanos();
                let offset = width
                    .checked_add(1)
                    .map_or_else(|| draws.word(0), |n| draws.below(0, n));
                sim::Trigger::At(first.saturating_add(SimDuration::from_nanos(offset)))
            }
            Some(TriggerSpec::When(event)) => match event {
                TriggerEvent::AfterSends(copies) => sim::Trigger::AfterSends(this_node(), copies),
                TriggerEvent::AfterReceipts(count) => sim::Trigger::AfterReceives {
                    node,
                    kind: None,
                    count,
                },
                TriggerEvent::AfterRecv { kind, count } => sim::Trigger::AfterReceives {
                    node,
                    kind: Some(kind),
                    count,
                },
                TriggerEvent::AfterWrites(count) => sim::Trigger::AfterWrites(this_node(), count),
                TriggerEvent::AfterEffects(count) => sim::Trigger::AfterEffects(this_node(), count),
                TriggerEvent::Mark { name, count } => sim::Trigger::OnMark { node, name, count },
            },
        }
    }

    fn action(&self, node: NodeId, kind: &FaultKind) -> Action {
        let disk = |disk_fault| Action::Disk {
            node,
            kind: disk_fault,
        };
        let sample_within = |width: u64| {
            let draws = self.draws(Purpose::Clock, u64::from(node.0));
            let sampled = draws.below(0, 2 * width + 1);
            i64::try_from(sampled).unwrap_or(0) - i64::try_from(width).unwrap_or(0)
        };
        match kind {
            FaultKind::Crash { disk, .. } => Action::Crash {
                node,
                disk_lost: *disk == DiskAfterCrash::Lost,
            },
            FaultKind::Leave { .. } => Action::Leave(node),
            FaultKind::Join { .. } => Action::Join(node),
            FaultKind::Pause { .. } => Action::Pause(node),
            FaultKind::Slow { processing, .. } => Action::Slow {
                node,
                processing: sampler(processing),
            },
            FaultKind::BrownOut {
                factor_permille, ..
            } => Action::BrownOut {
                node,
                permille: *factor_permille,
            },
            FaultKind::Omission { send, receive, .. } => Action::Omit {
                node,
                send: *send,
                receive: *receive,
            },
            FaultKind::SlowDisk { latency, .. } => disk(DiskFault::Slow(sampler(latency))),
            FaultKind::LostWrites { count, .. } => disk(DiskFault::LosesWrites(
                u32::try_from(*count).unwrap_or(u32::MAX),
            )),
            FaultKind::TornWrite { .. } => disk(DiskFault::TornWrite),
            FaultKind::FullDisk { capacity, .. } => disk(DiskFault::Full(*capacity)),
            FaultKind::FailingDisk { p, .. } => disk(DiskFault::Fails(*p)),
            FaultKind::Skew { offset, .. } => Action::ClockSkew {
                node,
                offset: match offset {
                    Skew::By(offset) => offset.as_nanos(),
                    Skew::Within(width) => sample_within(width.as_nanos().min(1 << 61)),
                },
            },
            FaultKind::Drift { rate, .. } => Action::ClockDrift {
                node,
                ppm: match rate {
                    Drift::Ppm(ppm) => i64::from(*ppm),
                    Drift::Within(width) => sample_within(u64::from(*width)),
                },
            },
            FaultKind::Step { by, .. } => Action::ClockStep {
                node,
                step: by.as_nanos(),
            },
            FaultKind::Byzantine { .. }
            | FaultKind::Chaos(_)
            | FaultKind::Churn { .. }
            | FaultKind::Partition { .. }
            | FaultKind::OneWay { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::MajorityRing { .. }
            | FaultKind::Isolate { .. } => unreachable!("these fault kinds are planned separately"),
        }
    }

    /// Returns the action for one Byzantine behavior.
    ///
    /// The engine implements delays and forged senders. All other behaviors run inside the node, and are appended to
    /// `this_node`.
    fn byzantine_action(
        &self,
        node: NodeId,
        index: u64,
        behavior: &BehaviorSpec,
        node_behaviors: &mut Vec<byzantine::ByzantineBehavior>,
    ) -> Action {
        // An empty target list means all nodes.
        let targets = |set: &NodeSet| match set {
            NodeSet::All => Vec::new(),
            set => self.resolve(set, index),
        };
        let node_behavior = match behavior {
            BehaviorSpec::Delay { by } => return Action::DelaySends { node, delay: *by },
            BehaviorSpec::Forge { sender } => {
                return Action::ForgeSender {
                    node,
                    sender: NodeId(*sender),
                };
            }
            BehaviorSpec::Silent { kinds, to } => byzantine::ByzantineBehavior::Silent {
                kinds: kinds.clone(),
                to: targets(to),
            },
            BehaviorSpec::Equivocate { kinds, values, to } => {
                byzantine::ByzantineBehavior::Equivocate {
                    kinds: kinds.clone(),
                    values: values.clone(),
                    to: targets(to),
                }
            }
            BehaviorSpec::Mutate { kinds } => byzantine::ByzantineBehavior::Mutate {
                kinds: kinds.clone(),
            },
            BehaviorSpec::Replay { kinds } => byzantine::ByzantineBehavior::Replay {
                kinds: kinds.clone(),
            },
            BehaviorSpec::Flood { copies, kinds } => byzantine::ByzantineBehavior::Flood {
                kinds: kinds.clone(),
                copies: u32::try_from(copies - 1).unwrap_or(u32::MAX),
            },
        };
        node_behaviors.push(node_behavior);
        Action::Byzantine {
            node,
            behavior: u8::try_from(node_behaviors.len() - 1)
                .expect("the parser should allow at most 64 behaviors"),
        }
    }

    /// Returns the links to cut and the flapping pattern, if the fault is a partition.
    fn partition(&self, kind: &FaultKind) -> Option<(NetworkPartition, Option<Flap>)> {
        let nodes = self.scenario.nodes;
        let set =
            |set: &NodeSet, index| -> NodeBitSet { self.resolve(set, index).into_iter().collect() };
        let partition = match kind {
            FaultKind::Partition { groups, .. } => {
                let mut group_by_node = vec![u32::MAX; nodes as usize];
                for (group, members) in (0_u32..).zip(groups) {
                    for node in self.resolve(members, u64::from(group)) {
                        group_by_node[node.index()] = group;
                    }
                }
                NetworkPartition::Groups(group_by_node)
            }
            FaultKind::OneWay { from, to, .. } => {
                NetworkPartition::OneWay(set(from, 0), set(to, 1))
            }
            FaultKind::Bridge { node, .. } => {
                let half = (nodes - 1) / 2;
                let rank = |other: u32| other - u32::from(other > *node);
                let side = |other: u32| match other {
                    other if other == *node => u32::MAX,
                    other => u32::from(rank(other) >= half),
                };
                NetworkPartition::Groups((0..nodes).map(side).collect())
            }
            FaultKind::MajorityRing { .. } => NetworkPartition::MajorityRing((0..nodes).collect()),
            FaultKind::Isolate { node, .. } => NetworkPartition::Isolated(set(node, 0)),
            _ => return None,
        };
        Some((partition, kind.flap()))
    }
}

fn sampler(distribution: &Delay) -> Sampler {
    distribution
        .sampler()
        .expect("the parser should have validated the delay distribution")
}

/// Describes the action and timing of a fault: `crash after 2 sends`.
pub(super) fn describe(fault: &FaultSpec) -> String {
    let mut text = match fault.kind {
        FaultKind::OneWay { .. } => "one-way partition".to_owned(),
        _ => fault.kind.display_name(),
    };
    match &fault.kind {
        FaultKind::Byzantine {
            behaviors: behavior,
            ..
        } => {
            let names: Vec<&str> = behavior.iter().map(BehaviorSpec::name).collect();
            text.push_str(&format!(" ({})", names.join(", ")));
        }
        FaultKind::Skew { offset, .. } => match offset {
            Skew::By(offset) => text.push_str(&format!(" of {offset}")),
            Skew::Within(width) => text.push_str(&format!(" within {width}")),
        },
        FaultKind::Drift { rate, .. } => match rate {
            Drift::Ppm(ppm) => text.push_str(&format!(" of {ppm} ppm")),
            Drift::Within(width) => text.push_str(&format!(" within {width} ppm")),
        },
        FaultKind::Chaos(_) => text.push_str(", injected only by `stormglass check`"),
        FaultKind::Step { by, .. } => text.push_str(&format!(" of {by}")),
        FaultKind::Churn { from, until, .. } => {
            if *from > SimDuration::ZERO {
                text.push_str(&format!(" from {from}"));
            }
            if let Some(until) = until {
                text.push_str(&format!(" until {until}"));
            }
        }
        _ => (),
    }
    if let Some(mark) = fault.kind.target_mark() {
        text.push_str(&format!(" of the node that last emitted the mark `{mark}`"));
    }
    match &fault.trigger {
        None => (),
        Some(TriggerSpec::At(at)) => text.push_str(&format!(" at {at}")),
        Some(TriggerSpec::Between(first, last)) => {
            text.push_str(&format!(" between {first} and {last}"));
        }
        Some(TriggerSpec::When(event)) => {
            text.push(' ');
            text.push_str(&describe_trigger_event(event));
        }
    }
    match fault.end {
        FaultDuration::Forever => (),
        FaultDuration::Until(at) => {
            let end_phrase = match &fault.kind {
                FaultKind::Crash { .. } => "restarted at",
                FaultKind::Partition { .. }
                | FaultKind::OneWay { .. }
                | FaultKind::Bridge { .. }
                | FaultKind::MajorityRing { .. }
                | FaultKind::Isolate { .. } => "healed at",
                _ => "until",
            };
            text.push_str(&format!(", {end_phrase} {at}"));
        }
        FaultDuration::For(duration) | FaultDuration::Recurring(duration) => {
            text.push_str(&format!(", for {duration}"))
        }
    }
    if let Some(interval) = fault.every {
        text.push_str(&format!(", every {interval}"));
        if let Some(last) = fault.repeat_until {
            text.push_str(&format!(" until {last}"));
        }
    }
    text
}

fn describe_trigger_event(event: &TriggerEvent) -> String {
    let after_count = |n: u64, noun: &str| {
        let s = if n == 1 { "" } else { "s" };
        format!("after {n} {noun}{s}")
    };
    match event {
        TriggerEvent::AfterSends(n) => after_count(*n, "send"),
        TriggerEvent::AfterReceipts(n) => after_count(*n, "received message"),
        TriggerEvent::AfterRecv { kind, count } => {
            after_count(*count, &format!("received {kind} message"))
        }
        TriggerEvent::AfterWrites(n) => after_count(*n, "write"),
        TriggerEvent::AfterEffects(n) => after_count(*n, "effect"),
        TriggerEvent::Mark { name, count } => after_count(*count, &format!("{name} mark")),
    }
}
