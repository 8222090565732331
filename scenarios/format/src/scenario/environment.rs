//! The parts of a scenario that a tool may change.

use engine::sim::{Interleaving, InterleavingStep, Loss, StepAction};
use kernel::random::Probability;
use kernel::time::SimDuration;

use crate::expect::Assertion;
use crate::faults::chaos::ChaosSettings;
use crate::faults::upgrade::SettingChanges;
use crate::faults::{FaultDefinition, FaultKind, FaultSpec};
use crate::network::links::AssumedGuarantee;
use crate::network::{NetworkSpec, Timing};
use crate::protocol::resolved::ResolvedSettings;
use crate::scenario::stop::StopConditions;
use crate::syntax::file::FileReference;
use crate::syntax::node_names::NodeNames;
use crate::syntax::resolved::RonValue;
use crate::values::nodes::renumber;
use crate::values::reduce::{Reduce, ReductionLimits, Selector};
use crate::workload::{RequestInterval, RequestSchedule, WorkloadEntry};

/// The conditions under which a protocol runs. A tool edits a copy, and passes it to
/// [`Scenario::with`](crate::Scenario::with), which validates it.
#[derive(Clone, Debug, PartialEq)]
pub struct Environment {
    /// The seed for all random draws.
    pub seed: u64,
    /// The number of nodes, from 1 to 10,000,000.
    pub nodes: u32,
    /// The names of nodes and node sets.
    pub names: NodeNames,
    /// The settings of the protocol, its links and the topology.
    pub settings: ResolvedSettings,
    /// The network model: latency, loss, duplication and bandwidth.
    pub network: NetworkSpec,
    /// The timing model.
    pub timing: Timing,
    /// The client requests.
    pub workload: Vec<WorkloadEntry>,
    /// The faults to inject.
    pub faults: Vec<FaultSpec>,
    /// The random faults that a search adds. A single run ignores them.
    pub chaos: ChaosSettings,
    /// The steps that determine a part of the run, if any.
    pub interleaving: Option<Interleaving>,
    /// The assertions to check.
    pub expect: Vec<Assertion>,
    /// The names of the properties that the run is expected to violate.
    pub expect_violation: Vec<String>,
    /// The conditions that end the run.
    pub stop: StopConditions,
}

impl Environment {
    /// Returns the reduction at `index`, or `None` if there are fewer. Each removes or simplifies
    /// one part, and may be invalid.
    pub fn reduction(&self, index: usize, limits: ReductionLimits) -> Option<Environment> {
        let mut reduced = self.clone();
        let mut selector = Selector::new(index, limits);
        reduced.reduce(&mut selector);
        selector.is_done().then_some(reduced)
    }

    /// Returns the environment without a node and the entries that need it. Returns `None` if it is
    /// the only node, or if a setting or a group of the protocol contains it.
    ///
    /// Higher node IDs are decremented, which changes the keyed draws of those nodes.
    pub fn without_node(&self, removed: u32) -> Option<Environment> {
        let mut smaller = self.clone();
        // The text of an assertion is the user's, so it keeps its IDs.
        let Environment {
            seed: _,
            nodes,
            names,
            settings,
            network,
            timing: _,
            workload,
            faults,
            chaos: _,
            interleaving,
            expect: _,
            expect_violation: _,
            stop: _,
        } = &mut smaller;
        let mut groups = names.groups.iter().flat_map(|(_, members)| members);
        let is_grouped = groups.any(|(first, last)| (*first..=*last).contains(&removed));
        if *nodes == 1 || is_grouped || !settings.remove_node(removed) {
            return None;
        }
        for value in upgraded_settings(faults) {
            if !value.nodes_mut().into_iter().all(|node| renumber(node, removed)) {
                return None;
            }
        }
        names.remove_node(removed);
        network.remove_node(removed, *nodes);
        workload.retain_mut(|entry| entry.remove_node(removed));
        faults.retain_mut(|fault| {
            fault.definition.kind.retain_nodes(&mut |_, set| set.remove_node(removed))
        });
        if let Some(interleaving) = interleaving {
            interleaving.steps = steps_without_node(&interleaving.steps, removed);
        }
        *nodes -= 1;
        Some(smaller)
    }

    /// Returns a copy whose faults `edit` has changed. It receives each fault with its position,
    /// and returns whether to keep the fault.
    pub fn with_edited_faults(
        &self,
        mut edit: impl FnMut(usize, &mut FaultDefinition) -> bool,
    ) -> Environment {
        let mut edited = self.clone();
        for (position, mut fault) in std::mem::take(&mut edited.faults).into_iter().enumerate() {
            if edit(position, &mut fault.definition) {
                edited.faults.push(fault);
            }
        }
        edited
    }

    /// Replaces the link layer with a guarantee, and removes the network faults that the layer hid.
    pub fn assume_links(&mut self, guarantee: AssumedGuarantee) {
        self.settings.assume_links(guarantee);
        self.network.mtu = None;
        let channel = &mut self.network.default_channel;
        channel.loss = Loss::NEVER;
        channel.duplicate = Probability::NEVER;
        channel.corrupt = Probability::NEVER;
        self.faults.retain_mut(|fault| {
            let FaultKind::Degrade { loss, duplicate, delay, .. } = &mut fault.definition.kind
            else {
                return true;
            };
            *loss = Probability::NEVER;
            *duplicate = Probability::NEVER;
            delay.is_some()
        });
    }

    /// Estimates the number of distinct payloads of a workload entry. Returns `None` if only a run can
    /// determine it.
    pub(crate) fn distinct_payloads(&self, entry: &WorkloadEntry) -> Option<u64> {
        match &entry.schedule {
            RequestSchedule::Repeated { every, from, until, count, .. } if entry.is_numbered() => {
                let end = until.unwrap_or(self.stop.at).min(self.stop.at);
                let periods = |period: &SimDuration| {
                    end.as_nanos().saturating_sub(from.as_nanos()) / period.as_nanos().max(1)
                };
                let nodes = entry.node.size(self.nodes);
                let by_time = match every {
                    RequestInterval::Period(period) => Some(periods(period).saturating_mul(nodes)),
                    RequestInterval::Poisson(mean) => Some(periods(mean)),
                    RequestInterval::Random(_) | RequestInterval::ClosedLoop { .. } => None,
                };
                by_time.into_iter().chain(count.map(|it| it.saturating_mul(nodes))).min()
            }
            RequestSchedule::Once { .. } if entry.is_numbered() => {
                Some(entry.node.size(self.nodes))
            }
            _ => Some(1),
        }
    }

    /// Returns the references to files and directories.
    pub(crate) fn files_mut(&mut self) -> Vec<&mut FileReference> {
        let mut files = self.settings.files_mut();
        files.extend(self.network.regions.as_mut().map(|it| &mut it.matrix));
        files.extend(upgraded_settings(&mut self.faults).flat_map(RonValue::files_mut));
        for entry in &mut self.workload {
            files.extend(entry.operation.arguments_mut().files_mut());
        }
        files
    }

    /// Returns a copy that refers to each file by another path.
    pub(crate) fn with_paths(&self, mut path: impl FnMut(&FileReference) -> String) -> Environment {
        let mut moved = self.clone();
        for file in moved.files_mut() {
            file.source_path = path(file);
        }
        moved
    }
}

/// Returns the values that upgrades give to the settings of the protocol.
fn upgraded_settings(faults: &mut [FaultSpec]) -> impl Iterator<Item = &mut RonValue> {
    let changes = faults.iter_mut().filter_map(|it| it.definition.kind.setting_changes_mut());
    changes.flat_map(SettingChanges::values_mut)
}

impl Reduce for Environment {
    fn reduce(&mut self, selector: &mut Selector) {
        // The settings define the test. The seed, the steps and the stop time depend on the events
        // of a run, so the shrinker has separate passes for them.
        let Environment {
            seed: _,
            nodes,
            names: _,
            settings: _,
            network,
            timing,
            workload,
            faults,
            chaos: _,
            interleaving,
            expect,
            expect_violation: _,
            stop,
        } = self;
        let limits = selector.limits;
        if limits.changes_only_faults {
            return faults.reduce(selector);
        }
        if !limits.keeps_load {
            nodes.reduce(selector);
        }
        // The steps of an interleaving replace the latencies.
        if interleaving.is_some() && !limits.keeps_recovery {
            let default = NetworkSpec::default().default_channel;
            selector.reset(&mut network.default_channel.latency, default.latency);
            selector.reset(timing, Timing::Asynchronous);
        }
        network.reduce(selector);
        timing.reduce(selector, network, stop.at);
        if !limits.keeps_load {
            workload.reduce(selector);
        }
        faults.reduce(selector);
        selector.remove_items(expect, |_| true);
    }
}

/// Returns the steps that do not involve a node, with the IDs that the other nodes have without it.
pub fn steps_without_node(steps: &[InterleavingStep], removed: u32) -> Vec<InterleavingStep> {
    let mut steps = steps.to_vec();
    steps.retain_mut(|step| {
        let keeps_sender = match &mut step.action {
            StepAction::Deliver(from) | StepAction::Drop(from) | StepAction::Duplicate(from) => {
                renumber(&mut from.0, removed)
            }
            _ => true,
        };
        keeps_sender && renumber(&mut step.node.0, removed)
    });
    steps
}
