//! Generates runs with a few faults from a random subset of the families. They include the kinds
//! of fault that the other runs lack.

use format::{
    DiskAfterCrash, Drift, FaultDefinition, FaultFamily, FaultKind, LostReceivers, NodeSet, Offset,
    Probability, Repetition, Skew, TriggerEvent, TriggerSpec,
};
use kernel::id::NodeId;
use kernel::time::SimDuration;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::byzantine::Attackers;
use super::perturbation::Perturbation;
use super::sampler::{FaultSampler, crash, isolate, pause, up_to};
use crate::sampling::{event_count, fault_probability, one_of};

/// How often crashes form a chain.
const CRASH_CHAIN_ONE_IN: u32 = 3;
/// How often a node of a chain completes one multicast before its crash.
const CHAIN_GAP_ONE_IN: u32 = 4;
/// How often loss affects all nodes.
const GLOBAL_LOSS_ONE_IN: u32 = 3;

/// The generator of such runs.
#[derive(derive_more::Deref)]
pub(super) struct FewFaults<'c>(pub(super) FaultSampler<'c>);

impl FewFaults<'_> {
    pub(super) fn generate(&self, rng: &mut ChaCha8Rng) -> Perturbation {
        let mut all = self.scope.families.clone();
        all.retain(|it| *it != FaultFamily::Workloads);
        let mut families = all.clone();
        families.retain(|_| rng.random_ratio(1, 2));
        if families.is_empty() {
            families.extend(all.choose(rng));
        }
        let mut perturbation = Perturbation::default();
        let faulty_nodes = self.scope.budget.select_nodes(rng);
        for family in families {
            self.generate_family(family, &faulty_nodes, rng, &mut perturbation);
        }
        perturbation
    }

    /// Adds some faults of one family.
    pub(super) fn generate_family(
        &self,
        family: FaultFamily,
        faulty_nodes: &[u32],
        rng: &mut ChaCha8Rng,
        perturbation: &mut Perturbation,
    ) {
        let faults = &mut perturbation.faults;
        let count = rng.random_range(1..=3);
        match family {
            FaultFamily::Crashes => {
                let chain = if rng.random_ratio(1, CRASH_CHAIN_ONE_IN) {
                    self.crash_chain(faulty_nodes, rng)
                } else {
                    Vec::new()
                };
                let others = &faulty_nodes[chain.len()..];
                faults.extend(chain);
                faults.extend(
                    others
                        .iter()
                        .map(|node| crash(NodeSet::One(*node)).starting(self.node_trigger(rng))),
                );
            }
            FaultFamily::Restarts => {
                for _ in 0..count {
                    let trigger = self.node_trigger(rng);
                    let duration = self.random_duration(rng);
                    let node = self.random_target(&trigger, rng);
                    let may_fail = matches!(&node, NodeSet::One(id) if faulty_nodes.contains(id));
                    let disk =
                        if self.scope.budget.is_overridden && may_fail && rng.random_ratio(1, 2) {
                            DiskAfterCrash::Lost
                        } else {
                            DiskAfterCrash::Durable
                        };
                    let fault = FaultDefinition::new(FaultKind::Crash {
                        node,
                        disk,
                        loses: LostReceivers(None),
                    });
                    faults.push(fault.starting(trigger).lasting(duration));
                }
            }
            FaultFamily::Partitions => {
                faults.extend((0..count).map(|_| self.partition(faulty_nodes, rng)));
            }
            FaultFamily::Pauses => {
                for _ in 0..count {
                    let trigger = self.node_trigger(rng);
                    let duration = self.random_duration(rng);
                    let node = self.random_target(&trigger, rng);
                    faults.push(pause(node).starting(trigger).lasting(duration));
                }
            }
            FaultFamily::Delays => faults.push(self.delay_all(rng)),
            FaultFamily::TargetedDelays => {
                for _ in 0..=count {
                    self.delay_message(rng, perturbation);
                }
            }
            FaultFamily::Losses => faults.push(self.loss(faulty_nodes, rng)),
            FaultFamily::Clocks => faults.extend((0..count).map(|_| self.clock_fault(rng))),
            FaultFamily::Disks => faults.extend(self.disk_fault(faulty_nodes, rng)),
            FaultFamily::Byzantine => Attackers(self.0).add(faulty_nodes, rng, perturbation),
            // Any kind of run can have another workload.
            FaultFamily::Workloads => (),
        }
    }

    /// Crashes the first of `nodes` within a multicast that reaches only the second, which crashes
    /// within its next multicast, and so on. This is the execution from the lower bound of f + 1
    /// rounds (Lynch 1996, section 6.7). The chain ends early at a node that has no later multicast
    /// in the baseline run.
    fn crash_chain(&self, nodes: &[u32], rng: &mut ChaCha8Rng) -> Vec<FaultDefinition> {
        let mut previous = None;
        let link = |(index, &node): (usize, &u32)| {
            let multicasts = &self.profile.activity.get(&NodeId(node))?.multicasts;
            let later = &multicasts[multicasts.partition_point(|it| Some(it.0) <= previous)..];
            let position = if index == 0 {
                event_count(rng, 1, later.len() as u64) - 1
            } else {
                u64::from(rng.random_ratio(1, CHAIN_GAP_ONE_IN))
            };
            let &(at, sends) = later.get(usize::try_from(position).ok()?)?;
            previous = Some(at);
            let reached =
                nodes.get(index + 1).copied().unwrap_or_else(|| self.other_node(node, rng));
            let others =
                Vec::from_iter((0..self.scope.nodes).filter(|it| ![node, reached].contains(it)));
            let loses = LostReceivers((!others.is_empty()).then_some(NodeSet::List(others)));
            let kind =
                FaultKind::Crash { node: NodeSet::One(node), disk: DiskAfterCrash::Durable, loses };
            Some(
                FaultDefinition::new(kind)
                    .starting(TriggerSpec::When(TriggerEvent::AfterSends(sends))),
            )
        };
        nodes.iter().enumerate().map_while(link).collect()
    }

    /// Generates bursts of loss until the horizon. If the user overrode the fault tolerance, a faulty
    /// node may omit messages instead.
    fn loss(&self, faulty_nodes: &[u32], rng: &mut ChaCha8Rng) -> FaultDefinition {
        let start = TriggerSpec::At(SimDuration::ZERO);
        if self.scope.budget.is_overridden && !faulty_nodes.is_empty() && rng.random_ratio(1, 2) {
            let p = fault_probability(rng);
            let never = Probability::NEVER;
            let (send, receive) = *one_of(rng, &[(p, never), (never, p), (p, p)]);
            let node = NodeSet::One(*one_of(rng, faulty_nodes));
            let omission = FaultDefinition::new(FaultKind::Omission { node, send, receive });
            return omission.starting(start).until(self.horizon);
        }
        let node = if rng.random_ratio(1, GLOBAL_LOSS_ONE_IN) {
            NodeSet::All
        } else {
            NodeSet::One(rng.random_range(0..self.scope.nodes))
        };
        let down = self.percent_of_horizon(rng.random_range(1..=5));
        let up = self.percent_of_horizon(rng.random_range(1..=10));
        let repetition =
            Repetition { every: down.saturating_add(up), until: Some(self.horizon), count: None };
        FaultDefinition {
            repetition: Some(repetition),
            ..isolate(node).starting(start).lasting(down)
        }
    }

    /// Generates a temporary partition. If the user overrode the fault tolerance, a faulty node may
    /// also be isolated permanently.
    pub(super) fn partition(&self, faulty_nodes: &[u32], rng: &mut ChaCha8Rng) -> FaultDefinition {
        let node = rng.random_range(0..self.scope.nodes);
        let other = rng.random_range(0..self.scope.nodes);
        let trigger = self.global_trigger(rng);
        let duration = self.random_duration(rng);
        if self.scope.budget.is_overridden && !faulty_nodes.is_empty() && rng.random_ratio(1, 2) {
            return isolate(NodeSet::One(*one_of(rng, faulty_nodes))).starting(trigger);
        }
        let fault = match rng.random_range(0..3) {
            0 if node != other => FaultDefinition::new(FaultKind::OneWay {
                from: NodeSet::One(node),
                to: NodeSet::One(other),
            }),
            1 if self.scope.nodes > 2 => {
                let groups = self.random_groups(rng);
                FaultDefinition::new(FaultKind::Partition { groups })
            }
            _ => isolate(self.random_target(&trigger, rng)),
        };
        fault.starting(trigger).lasting(duration)
    }

    /// Generates a skew or a drift of one node's clock.
    fn clock_fault(&self, rng: &mut ChaCha8Rng) -> FaultDefinition {
        let node = NodeSet::One(rng.random_range(0..self.scope.nodes));
        let sign: i32 = *one_of(rng, &[1, -1]);
        FaultDefinition::new(if rng.random_ratio(1, 2) {
            let nanos = i64::try_from(self.random_duration(rng).as_nanos()).unwrap_or(i64::MAX);
            FaultKind::Skew { node, offset: Skew::By(Offset::from_nanos(i64::from(sign) * nanos)) }
        } else {
            let percent = rng.random_range(1..=10);
            FaultKind::Drift { node, rate: Drift::Ppm(sign * 10_000 * percent) }
        })
    }

    /// Generates a disk fault: temporarily slow disks, or failing writes on a faulty node.
    ///
    /// If the user overrode the fault tolerance, a faulty node may also lose writes in a crash.
    fn disk_fault(&self, faulty_nodes: &[u32], rng: &mut ChaCha8Rng) -> Vec<FaultDefinition> {
        let choice = rng.random_range(0..if self.scope.budget.is_overridden { 5 } else { 3 });
        let faulty_node = faulty_nodes.choose(rng);
        // A failed write stops the node permanently, so it counts as a crash.
        let may_stop = self.scope.has(FaultFamily::Crashes);
        match (choice, faulty_node.copied().map(NodeSet::One)) {
            (2, Some(node)) if may_stop => {
                let p = fault_probability(rng);
                vec![FaultDefinition::new(FaultKind::FailingDisk { node, p })]
            }
            (3 | 4, Some(node)) => {
                let restart = crash(node.clone());
                let writes = if choice == 3 { 1 } else { rng.random_range(1..=3) };
                let kind = FaultKind::LostWrites { node, writes };
                let trigger = self.node_trigger(rng);
                let duration = self.random_duration(rng);
                let restart = restart.starting(trigger).lasting(duration);
                vec![FaultDefinition::new(kind), restart]
            }
            _ => {
                let node = match choice {
                    0 => NodeSet::All,
                    _ => NodeSet::One(rng.random_range(0..self.scope.nodes)),
                };
                // A slow write that starts just before the fault ends completes afterward, when
                // liveness deadlines are already running. Limit the latency so that this write does
                // not use up a deadline.
                let latency = up_to(self.random_duration(rng).min(self.percent_of_horizon(10)));
                let fault = FaultDefinition::new(FaultKind::SlowDisk { node, latency });
                vec![fault.until(self.horizon)]
            }
        }
    }
}
