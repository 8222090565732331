//! Translates the faults of a scenario into simulator faults, resolving node sets and sampling
//! random parameters.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use engine::sim::{self, DiskFault, FaultEffect, NetworkPartition, NodeBitSet, Schedule, Target};
use engine::trace::FaultNumber;
use format::{
    BehaviorSpec, DiskAfterCrash, Downtime, Drift, FaultDuration, FaultKind, FaultSpec, FileDamage,
    LostReceivers, NodeSet, Repetition, ResumeOrder, Rollout, Scenario, SettingChanges, Skew,
    TriggerEvent, TriggerSpec,
};
use kernel::driver::FileCorruption;
use kernel::id::NodeId;
use kernel::random::{Delay, DrawKey, Draws, Purpose, Sampler};
use kernel::time::SimDuration;
use links::byzantine;

use super::identity::fault_stream;
use super::to_u32;

/// All node faults and partitions of a run.
#[derive(Debug, Default)]
pub(crate) struct PlannedFaults {
    /// The faults that the engine injects.
    pub(crate) list: Vec<sim::Fault>,
    /// The behaviors of each node that becomes Byzantine. `FaultEffect::Byzantine` enables a behavior by
    /// its index in the node's list.
    pub(crate) behaviors: BTreeMap<NodeId, Vec<byzantine::ByzantineBehavior>>,
}

/// Translates the faults of a scenario.
pub(crate) fn plan_faults(scenario: &Scenario) -> PlannedFaults {
    let mut all = PlannedFaults::default();
    for index in 0..scenario.faults.len() {
        FaultPlanner::new(scenario, index).plan(&mut all);
    }
    all
}

/// Returns the kind of the fault at `index`, with each random node set replaced by the nodes that
/// the seed selects.
pub fn with_sampled_nodes(scenario: &Scenario, index: usize) -> FaultKind {
    FaultPlanner::new(scenario, index).with_sampled_nodes()
}

struct FaultPlanner<'a> {
    scenario: &'a Scenario,
    fault: &'a FaultSpec,
    number: FaultNumber,
    /// The key of this fault's draws. Most faults make none.
    key: OnceCell<u64>,
}

impl<'a> FaultPlanner<'a> {
    fn new(scenario: &'a Scenario, index: usize) -> Self {
        let fault = &scenario.faults[index];
        let number = FaultNumber(to_u32(index));
        FaultPlanner { scenario, fault, number, key: OnceCell::new() }
    }

    fn draws(&self, purpose: Purpose, entity: u64) -> Draws {
        let key = self.key.get_or_init(|| fault_stream(self.scenario, self.number.index()).key());
        DrawKey::new(self.scenario.seed, purpose).at(entity, *key)
    }

    fn with_sampled_nodes(&self) -> FaultKind {
        let mut kind = self.fault.kind.clone();
        if let FaultKind::Partition { groups } = &mut kind {
            self.sample_groups(groups);
        }
        let mut position = 0;
        kind.retain_nodes(&mut |_, set| {
            if set.is_random() {
                *set = self.sample_nodes(set, position);
            }
            position += 1;
            true
        });
        kind
    }

    /// Samples each random group of a partition from the nodes that are in no other group.
    fn sample_groups(&self, groups: &mut [NodeSet]) {
        for index in 0..groups.len() {
            let mut group = groups[index].clone();
            let (NodeSet::Count { except, .. } | NodeSet::Fraction { except, .. }) = &mut group
            else {
                continue;
            };
            let assigned = groups.iter().filter(|it| !it.is_random());
            except.extend(assigned.flat_map(|it| self.resolve(it)).map(|node| node.0));
            except.sort();
            except.dedup();
            groups[index] = self.sample_nodes(&group, index as u64);
        }
    }

    /// Samples the random set at a position among the node sets of the fault.
    fn sample_nodes(&self, set: &NodeSet, position: u64) -> NodeSet {
        let nodes = set.resolve(self.scenario.nodes, || self.draws(Purpose::Selection, position));
        NodeSet::List(nodes.into_iter().map(|it| it.0).collect())
    }

    /// Returns the members of a set that faults can affect.
    fn resolve(&self, set: &NodeSet) -> Vec<NodeId> {
        let mut nodes = set.resolve(self.scenario.nodes, || {
            unreachable!("the random sets should have been sampled")
        });
        nodes.retain(|node| Some(*node) != self.scenario.protocol.roles.fault_exempt());
        nodes
    }

    fn plan(&self, all: &mut PlannedFaults) {
        let list = &mut all.list;
        let nodes = self.scenario.nodes;
        let bit_set = |set| -> NodeBitSet { self.resolve(set).into_iter().collect() };
        match &self.with_sampled_nodes() {
            FaultKind::Crash { node, disk, loses } => {
                let disk_lost = *disk == DiskAfterCrash::Lost;
                let loses = loses.0.as_ref().map(bit_set).unwrap_or_default();
                self.add_to_nodes(node, list, &FaultEffect::Crash { disk_lost, loses });
            }
            FaultKind::Leave { node } => self.add_to_nodes(node, list, &FaultEffect::Leave),
            FaultKind::Join { node } => self.add_to_nodes(node, list, &FaultEffect::Join),
            FaultKind::Churn { node, .. } => {
                for node in self.resolve(node) {
                    self.add_churn(node, list);
                }
            }
            FaultKind::Pause { node, resume_order } => {
                let timers_first = *resume_order == ResumeOrder::TimersFirst;
                self.add_to_nodes(node, list, &FaultEffect::Pause { timers_first });
            }
            FaultKind::Slow { node, processing } => {
                self.add_to_nodes(
                    node,
                    list,
                    &FaultEffect::Slow { processing: sampler(processing) },
                );
            }
            FaultKind::Kill { node } => self.add_per_node(node, list, |it| self.stop_effect(it)),
            FaultKind::Upgrade { node, set, downtime, drain } => {
                self.add_upgrade(node, set, (*drain, *downtime), list);
            }
            FaultKind::CorruptFile { node, path, damage } => {
                let truncates = *damage == FileDamage::Truncate;
                let corruption = FileCorruption { path: path.clone(), truncates };
                self.add_to_nodes(node, list, &FaultEffect::CorruptFile(corruption));
            }
            FaultKind::BrownOut { node, factor } => {
                #[expect(
                    clippy::cast_possible_truncation,
                    clippy::cast_sign_loss,
                    reason = "the factor is between 1 and 1000"
                )]
                let permille = (factor * 1_000.0).round() as u32;
                self.add_to_nodes(node, list, &FaultEffect::BrownOut { permille });
            }
            FaultKind::Omission { node, send, receive } => {
                self.add_to_nodes(
                    node,
                    list,
                    &FaultEffect::Omit { send: *send, receive: *receive },
                );
            }
            FaultKind::Byzantine { node, behavior } => {
                for node in self.resolve(node) {
                    for behavior in behavior {
                        let node_behaviors = all.behaviors.entry(node).or_default();
                        let effect = self.byzantine_effect(behavior, node_behaviors);
                        list.push(self.fault(Target::Node(node), effect));
                    }
                }
            }
            FaultKind::Degrade { from, to, loss, duplicate, delay } => {
                let degradation = sim::Degradation {
                    to: bit_set(to),
                    loss: *loss,
                    duplicate: *duplicate,
                    delay: delay.as_ref().map(sampler),
                    is_temporary: self.fault.end != FaultDuration::Forever
                        && self
                            .fault
                            .repetition
                            .is_none_or(|it| it.until.is_some() || it.count.is_some()),
                };
                self.add_to_nodes(from, list, &FaultEffect::Degrade(degradation));
            }
            FaultKind::Eavesdrop { from, to } => {
                let to = bit_set(to);
                self.add_to_nodes(from, list, &FaultEffect::Eavesdrop { to });
            }
            FaultKind::SlowDisk { node, latency } => {
                self.add_to_disks(node, list, DiskFault::Slow(sampler(latency)));
            }
            FaultKind::LostWrites { node, writes } => {
                let count = u32::try_from(*writes).unwrap_or(u32::MAX);
                self.add_to_disks(node, list, DiskFault::LosesWrites(count));
            }
            FaultKind::FullDisk { node, capacity } => {
                self.add_to_disks(node, list, DiskFault::Full(capacity.0));
            }
            FaultKind::FailingDisk { node, p } => {
                self.add_to_disks(node, list, DiskFault::Fails(*p));
            }
            FaultKind::Skew { node, offset } => self.add_per_node(node, list, |node| {
                let offset = match offset {
                    Skew::By(offset) => offset.as_nanos(),
                    Skew::Within(width) => self.sample_within(node, width.as_nanos().min(1 << 61)),
                };
                FaultEffect::ClockSkew { offset }
            }),
            FaultKind::Drift { node, rate } => self.add_per_node(node, list, |node| {
                let ppm = match rate {
                    Drift::Ppm(ppm) => i64::from(*ppm),
                    Drift::Within(width) => self.sample_within(node, u64::from(*width)),
                };
                FaultEffect::ClockDrift { ppm }
            }),
            FaultKind::Step { node, by } => {
                let step = by.as_nanos();
                self.add_to_nodes(node, list, &FaultEffect::ClockStep { step });
            }
            FaultKind::Partition { groups } => {
                let mut group_by_node = vec![u32::MAX; nodes as usize];
                for (group, members) in (0_u32..).zip(groups) {
                    for node in self.resolve(members) {
                        group_by_node[node.index()] = group;
                    }
                }
                self.add_partition(NetworkPartition::Groups(group_by_node), list);
            }
            FaultKind::OneWay { from, to } => {
                let partition = NetworkPartition::OneWay(bit_set(from), bit_set(to));
                self.add_partition(partition, list);
            }
            FaultKind::Bridge { node } => {
                let half = (self.scenario.faultable_nodes() - 1) / 2;
                let rank = |other: u32| other - u32::from(other > node.0);
                let side = |other: u32| match other {
                    other if other == node.0 => u32::MAX,
                    other => u32::from(rank(other) >= half),
                };
                let partition = NetworkPartition::Groups((0..nodes).map(side).collect());
                self.add_partition(partition, list);
            }
            FaultKind::MajorityRing {} => {
                let partition =
                    NetworkPartition::MajorityRing((0..self.scenario.faultable_nodes()).collect());
                self.add_partition(partition, list);
            }
            FaultKind::Isolate { node } => {
                self.add_partition(NetworkPartition::Isolated(bit_set(node)), list);
            }
        }
    }

    /// Adds a fault with the same effect for each target node.
    fn add_to_nodes(&self, nodes: &NodeSet, list: &mut Vec<sim::Fault>, effect: &FaultEffect) {
        self.add_per_node(nodes, list, |_| effect.clone());
    }

    /// Adds a fault for each target node. `effect` receives the ID that keys the node's draws.
    fn add_per_node(
        &self,
        nodes: &NodeSet,
        list: &mut Vec<sim::Fault>,
        effect: impl Fn(NodeId) -> FaultEffect,
    ) {
        if let NodeSet::Marked(mark) = nodes {
            // The target is not known yet, so all candidates share the draws of the first node.
            return list.push(self.fault(Target::LastToMark(mark.clone()), effect(NodeId(0))));
        }
        for node in self.resolve(nodes) {
            list.push(self.fault(Target::Node(node), effect(node)));
        }
    }

    fn add_to_disks(&self, nodes: &NodeSet, list: &mut Vec<sim::Fault>, kind: DiskFault) {
        self.add_to_nodes(nodes, list, &FaultEffect::Disk(kind));
    }

    fn add_partition(&self, partition: NetworkPartition, list: &mut Vec<sim::Fault>) {
        let partition = match self.scenario.protocol.roles.fault_exempt() {
            Some(node) => NetworkPartition::Except(node, Box::new(partition)),
            None => partition,
        };
        let target = self.fault.kind.target_mark().map_or(Target::Network, Target::LastToMark);
        list.push(self.fault(target, FaultEffect::Partition(partition)));
    }

    /// Returns a fault with the number and the schedule of the scenario's fault.
    fn fault(&self, target: Target, effect: FaultEffect) -> sim::Fault {
        let schedule = Schedule {
            start: self.trigger(target.node()),
            duration: self.fault.end,
            repetition: self.fault.repetition,
        };
        sim::Fault { number: self.number, target, effect, schedule }
    }

    /// Returns the effect that stops the application on a node: a kill if there is one, and
    /// otherwise a crash.
    fn stop_effect(&self, node: NodeId) -> FaultEffect {
        let protocol = &self.scenario.protocol;
        if protocol.entry.info.supports_fault("Kill") && !protocol.roles.crashes_when_killed(node) {
            FaultEffect::Kill
        } else {
            FaultEffect::crash(false)
        }
    }

    /// Adds the drain, the change of version and the downtime of each target.
    fn add_upgrade(
        &self,
        rollout: &Rollout,
        changes: &SettingChanges,
        (drain, downtime): (SimDuration, Downtime),
        list: &mut Vec<sim::Fault>,
    ) {
        let upgrade =
            FaultEffect::Upgrade { successors: self.scenario.versions.successors(changes) };
        let mut add = |target: &Target, effect, start: &sim::Trigger, duration| {
            let schedule = Schedule::once(start.clone(), duration);
            list.push(sim::Fault { number: self.number, target: target.clone(), effect, schedule });
        };
        let period = Rollout::period(drain, downtime);
        for (position, target) in (0..).zip(self.upgrade_targets(rollout)) {
            if self.fault.is_initial_upgrade() {
                add(&target, upgrade.clone(), &sim::Trigger::Start, FaultDuration::Forever);
                continue;
            }
            // The parser allows a `Marked` target only if all nodes stop in the same way.
            let node = target.node().unwrap_or(NodeId(0));
            let is_triggered = matches!(self.fault.trigger, Some(TriggerSpec::When(_)));
            let mut stop = self.trigger(if is_triggered { target.node() } else { None });
            if let sim::Trigger::At(first) = stop {
                let start = first.saturating_add(period.saturating_mul(position));
                if let Some(delay) = self.scenario.protocol.roles.discovery_delay(node)
                    && drain > SimDuration::ZERO
                {
                    let noticed = sim::Trigger::At(start.saturating_add(delay));
                    let duration = FaultDuration::For(drain.saturating_add(downtime.0));
                    add(&Target::Network, FaultEffect::Drain(node), &noticed, duration);
                }
                stop = sim::Trigger::At(start.saturating_add(drain));
            }
            add(&target, upgrade.clone(), &stop, FaultDuration::Forever);
            add(&target, self.stop_effect(node), &stop, FaultDuration::For(downtime.0));
        }
    }

    /// Returns the targets of an upgrade in their order, each only once.
    fn upgrade_targets(&self, rollout: &Rollout) -> Vec<Target> {
        if let [NodeSet::Marked(mark)] = &rollout.0[..] {
            return vec![Target::LastToMark(mark.clone())];
        }
        let mut listed = BTreeSet::new();
        let nodes = rollout.0.iter().flat_map(|it| self.resolve(it));
        nodes.filter(|it| listed.insert(*it)).map(Target::Node).collect()
    }

    /// Adds the events in which one node leaves and rejoins under churn. Each node's draws are
    /// independent of the other nodes.
    fn add_churn(&self, node: NodeId, list: &mut Vec<sim::Fault>) {
        let from = self.fault.earliest_start();
        let until = self.fault.fixed_end();
        let FaultKind::Churn { session_length, downtime, crashes, .. } = &self.fault.kind else {
            return;
        };
        let session_length = sampler(session_length);
        let downtime = sampler(downtime);
        let horizon = self.scenario.planning_horizon();
        let draws = |cycle: u64| self.draws(Purpose::Fault, u64::from(node.0) | cycle << 32);
        // Enforce a minimum of 1 ns. Otherwise a distribution that always yields zero would loop
        // forever.
        let nonzero = |length: SimDuration| length.max(SimDuration::from_nanos(1));
        let mut at = from.saturating_add(nonzero(session_length.sample(draws(0), 0)));
        for cycle in 0_u64.. {
            if at >= until.unwrap_or(SimDuration::MAX) {
                return;
            }
            let draws_now = draws(cycle);
            let length = nonzero(downtime.sample(draws_now, 1));
            let rejoin_at = at.saturating_add(length);
            let next =
                rejoin_at.saturating_add(nonzero(session_length.sample(draws(cycle + 1), 0)));
            // Churn without an end is an endless series, which does not extend liveness deadlines. If
            // every cycle extended them, no deadline would ever expire.
            let duration = match until {
                Some(_) => FaultDuration::For(length),
                None => FaultDuration::Recurring(length),
            };
            let fault = |at, effect| sim::Fault {
                number: self.number,
                target: Target::Node(node),
                effect,
                schedule: Schedule::once(sim::Trigger::At(at), duration),
            };
            if draws_now.chance(2, *crashes) {
                list.push(fault(at, FaultEffect::crash(false)));
            } else {
                list.push(fault(at, FaultEffect::Leave));
                list.push(fault(rejoin_at, FaultEffect::Join));
            }
            // This cycle is not simulated, but it keeps the run from counting as idle.
            if at > horizon {
                return;
            }
            at = next;
        }
    }

    fn trigger(&self, node: Option<NodeId>) -> sim::Trigger {
        // A partition fires once for all nodes, so its draw is not keyed by a node.
        let stream = node.map_or(u64::MAX, |node| u64::from(node.0));
        let this_node = || node.expect("the parser should reject per-node triggers on partitions");
        match self.fault.trigger.clone() {
            None => sim::Trigger::Start,
            Some(TriggerSpec::At(at)) => sim::Trigger::At(at),
            Some(TriggerSpec::Between(first, last)) => {
                let draws = self.draws(Purpose::Fault, stream);
                let width = last.as_nanos() - first.as_nanos();
                let offset =
                    width.checked_add(1).map_or_else(|| draws.word(0), |n| draws.below(0, n));
                sim::Trigger::At(first.saturating_add(SimDuration::from_nanos(offset)))
            }
            Some(TriggerSpec::When(event)) => match event {
                TriggerEvent::AfterSends(copies) => sim::Trigger::AfterSends(this_node(), copies),
                TriggerEvent::AfterReceipts(count) => {
                    sim::Trigger::AfterReceives { node, kind: None, count }
                }
                TriggerEvent::AfterRecv { kind, count } if self.means_frames(&kind) => {
                    sim::Trigger::AfterFrames { node, kind, count }
                }
                TriggerEvent::AfterRecv { kind, count } => {
                    sim::Trigger::AfterReceives { node, kind: Some(kind), count }
                }
                TriggerEvent::AfterWrites(count) => sim::Trigger::AfterWrites(this_node(), count),
                TriggerEvent::AfterEffects(count) => sim::Trigger::AfterEffects(this_node(), count),
                TriggerEvent::Mark { name, count } => sim::Trigger::OnMark { node, name, count },
            },
        }
    }

    /// Returns whether a kind in a trigger means the frames of the links. If the protocol also has
    /// that kind, such as `Ack`, it means the protocol's message.
    fn means_frames(&self, kind: &str) -> bool {
        let own_kinds = || self.scenario.protocol.entry.own_message_kinds();
        registry::is_frame_kind(kind) && own_kinds().is_some_and(|it| !it.contains(&kind))
    }

    /// Samples a clock error for `node` from `-width..=width`.
    fn sample_within(&self, node: NodeId, width: u64) -> i64 {
        let draws = self.draws(Purpose::Clock, u64::from(node.0));
        let sampled = draws.below(0, 2 * width + 1);
        i64::try_from(sampled).unwrap_or(0) - i64::try_from(width).unwrap_or(0)
    }

    /// Returns the effect of one Byzantine behavior.
    ///
    /// The engine implements delays and forged senders. All other behaviors run inside the node,
    /// and are appended to `node_behaviors`.
    fn byzantine_effect(
        &self,
        behavior: &BehaviorSpec,
        node_behaviors: &mut Vec<byzantine::ByzantineBehavior>,
    ) -> FaultEffect {
        // An empty target list means all nodes.
        let targets = |set: &NodeSet| match set {
            NodeSet::All => Vec::new(),
            set => self.resolve(set),
        };
        let node_behavior = match behavior {
            BehaviorSpec::Delay { by } => return FaultEffect::DelaySends { delay: *by },
            BehaviorSpec::Forge { sender } => {
                return FaultEffect::ForgeSender { sender: *sender };
            }
            BehaviorSpec::Silent { kinds, to } => {
                byzantine::ByzantineBehavior::Silent { kinds: kinds.clone(), to: targets(to) }
            }
            BehaviorSpec::Equivocate { kinds, values, to } => {
                byzantine::ByzantineBehavior::Equivocate {
                    kinds: kinds.clone(),
                    values: values.clone(),
                    to: targets(to),
                }
            }
            BehaviorSpec::Mutate { kinds } => {
                byzantine::ByzantineBehavior::Mutate { kinds: kinds.clone() }
            }
            BehaviorSpec::Replay { kinds } => {
                byzantine::ByzantineBehavior::Replay { kinds: kinds.clone() }
            }
            BehaviorSpec::Twins { first, second } => {
                let resolve = |side: &Option<NodeSet>| side.as_ref().map(|it| self.resolve(it));
                let sides = [first, second].map(|it| resolve(it).unwrap_or_default());
                byzantine::ByzantineBehavior::Twins { sides }
            }
            BehaviorSpec::Own {} => byzantine::ByzantineBehavior::Own,
            BehaviorSpec::Flood { copies, kinds } => byzantine::ByzantineBehavior::Flood {
                kinds: kinds.clone(),
                copies: u32::try_from(copies - 1).unwrap_or(u32::MAX),
            },
        };
        node_behaviors.push(node_behavior);
        FaultEffect::Byzantine {
            behavior: u8::try_from(node_behaviors.len() - 1)
                .expect("the parser should allow at most 64 behaviors"),
        }
    }
}

pub(crate) fn sampler(distribution: &Delay) -> Sampler {
    distribution.sampler().expect("the parser should have validated the delay distribution")
}

/// The phrases that reports and explanations use for a kind of fault.
pub(crate) struct FaultWording {
    /// The fault and its main parameters: `drift of 100 ppm`.
    pub(crate) action: String,
    /// The words before the end time: `healed at`.
    end: &'static str,
    /// The end of the fault, as a clause: `the partition healed`.
    pub(crate) repair: String,
}

impl FaultWording {
    pub(crate) fn of(kind: &FaultKind) -> FaultWording {
        let name = kind.display_name();
        let mut action = name.clone();
        let mut end = "until";
        let mut repair = None;
        match kind {
            FaultKind::Crash { .. } | FaultKind::Kill { .. } => {
                (end, repair) = ("restarted at", Some("the last restart"))
            }
            FaultKind::Upgrade { set, .. } => {
                action += &if set.is_empty() {
                    " with the same settings".to_owned()
                } else {
                    format!(" to {set}")
                };
                repair = Some("the last restart");
            }
            FaultKind::Join { .. } => repair = Some("the last node joined"),
            FaultKind::Slow { .. } => repair = Some("the node returned to normal speed"),
            FaultKind::Byzantine { behavior, .. } => {
                let names: Vec<&str> = behavior.iter().map(BehaviorSpec::name).collect();
                action += &format!(" ({})", names.join(", "));
            }
            FaultKind::CorruptFile { path, .. } => {
                action = format!("corruption of a file at `{path}`")
            }
            FaultKind::Eavesdrop { .. } => action = "eavesdropper".to_owned(),
            FaultKind::Degrade { to, loss, duplicate, delay, .. } => {
                let delay = delay.as_ref().map(|delay| match delay {
                    Delay::Fixed(delay) => format!("a delay of {delay}"),
                    _ => "a random delay".to_owned(),
                });
                let loss = (!loss.is_never()).then(|| format!("loss with probability {loss}"));
                let duplication = (!duplicate.is_never())
                    .then(|| format!("duplication with probability {duplicate}"));
                action =
                    Vec::from_iter([delay, loss, duplication].into_iter().flatten()).join(" and ");
                match to {
                    NodeSet::All => {}
                    NodeSet::One(node) => action += &format!(" toward {}", NodeId(*node).named()),
                    nodes => action += &format!(" toward {}", nodes),
                }
                repair = Some("the network returned to normal");
            }
            FaultKind::SlowDisk { .. } => repair = Some("the disk returned to normal speed"),
            FaultKind::LostWrites { .. } => repair = Some("the disk fault ended"),
            FaultKind::FullDisk { .. } => repair = Some("disk space became available again"),
            FaultKind::FailingDisk { .. } => repair = Some("the disk fault ended"),
            FaultKind::Skew { offset: Skew::By(by), .. } | FaultKind::Step { by, .. } => {
                action += &format!(" of {by}");
            }
            FaultKind::Skew { offset: Skew::Within(width), .. } => {
                action += &format!(" within {width}");
            }
            FaultKind::Drift { rate: Drift::Ppm(ppm), .. } => action += &format!(" of {ppm} ppm"),
            FaultKind::Drift { rate: Drift::Within(width), .. } => {
                action += &format!(" within {width} ppm");
            }
            FaultKind::OneWay { .. } => {
                action = "one-way partition".to_owned();
                end = "healed at";
                repair = Some("the partition healed");
            }
            FaultKind::Partition { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::MajorityRing { .. }
            | FaultKind::Isolate { .. } => {
                (end, repair) = ("healed at", Some("the partition healed"))
            }
            FaultKind::Churn { .. } => repair = Some("the last node returned"),
            FaultKind::Leave { .. }
            | FaultKind::Pause { .. }
            | FaultKind::BrownOut { .. }
            | FaultKind::Omission { .. } => {}
        }
        FaultWording {
            action,
            end,
            repair: repair.map_or_else(|| format!("the {name} fault ended"), str::to_owned),
        }
    }
}

/// Describes the action and timing of a fault: `crash after 2 sends`.
pub(super) fn describe(fault: &FaultSpec) -> String {
    let wording = FaultWording::of(&fault.kind);
    let mut text = wording.action;
    if let Some(mark) = fault.kind.target_mark() {
        text.push_str(&format!(" of the node that last emitted the mark `{mark}`"));
    }
    if let Some(trigger) = &fault.trigger {
        text.push_str(&format!(" {trigger}"));
    }
    if let FaultKind::Crash { loses: LostReceivers(Some(receivers)), .. } = &fault.kind {
        text.push_str(&match receivers {
            NodeSet::All => ", losing all of its undelivered messages".to_owned(),
            NodeSet::One(node) => {
                format!(", losing its undelivered messages to {}", NodeId(*node).named())
            }
            nodes => format!(", losing its undelivered messages to {}", nodes),
        });
    }
    if let FaultKind::Upgrade { downtime, drain, .. } = fault.kind
        && !fault.is_initial_upgrade()
    {
        if drain > SimDuration::ZERO {
            text.push_str(&format!(", draining each node for {drain}"));
        }
        text.push_str(&format!(", with a downtime of {}", downtime.0));
    }
    match fault.end {
        FaultDuration::Forever => (),
        FaultDuration::Until(at) => text.push_str(&format!(", {} {at}", wording.end)),
        FaultDuration::For(duration) | FaultDuration::Recurring(duration) => {
            text.push_str(&format!(", for {duration}"))
        }
        FaultDuration::ForUntil(duration, until) => {
            text.push_str(&format!(", for {duration} and at most until {until}"))
        }
    }
    if let Some(Repetition { every, until, count }) = fault.repetition {
        text.push_str(&format!(", every {every}"));
        text.extend(until.map(|it| format!(" until {it}")));
        text.extend(count.map(|it| format!(", {}", kernel::summary::pluralize(it, "time"))));
    }
    text
}

/// Names the nodes that a fault selected at random: ` (selected n1, n4)`. Returns an empty string
/// if the fault has no random node set.
pub(crate) fn describe_selection(scenario: &Scenario, index: usize) -> String {
    const NAMED_MAX: usize = 8;
    let planner = FaultPlanner::new(scenario, index);
    let describe = |set: &NodeSet| {
        let nodes = planner.resolve(set);
        let names: Vec<String> = nodes.iter().take(NAMED_MAX).map(ToString::to_string).collect();
        match nodes.len().saturating_sub(NAMED_MAX) {
            _ if names.is_empty() => "no node".to_owned(),
            0 => names.join(", "),
            more => format!("{} and {more} more", names.join(", ")),
        }
    };
    let sets =
        planner.fault.kind.node_sets().into_iter().zip(planner.with_sampled_nodes().node_sets());
    let selected: Vec<String> =
        sets.filter(|((_, set), _)| set.is_random()).map(|(_, (_, it))| describe(&it)).collect();
    if selected.is_empty() { String::new() } else { format!(" (selected {})", selected.join("; ")) }
}
