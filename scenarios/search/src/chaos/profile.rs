//! The measurements of a few runs. They determine the times and the triggers of random faults.

use std::collections::{BTreeMap, BTreeSet};

use format::Scenario;
use kernel::id::NodeId;
use kernel::time::SimDuration;
use run::{Run, percentile};

use super::baseline::{Activity, Baseline};
use crate::policy::Policy;

/// The time scales and the events of a protocol.
#[derive(Clone, Debug)]
pub(crate) struct Profile {
    /// The longest latency that is common in the scenario's network.
    pub(super) latency_bound: SimDuration,
    /// The largest number of writes in any profiled run.
    pub(super) writes: u64,
    /// The activity of each node in the baseline run.
    pub(super) activity: BTreeMap<NodeId, Activity>,
    /// The largest numbers of sends and of effects of one node in the baseline run. The first is
    /// at least 1.
    pub(super) sends_max: u64,
    pub(super) effects_max: u64,
    /// The message kinds and the marks of the profiled runs, each with its largest count in one
    /// run.
    pub(super) kinds: Vec<(&'static str, u64)>,
    pub(super) marks: Vec<(&'static str, u64)>,
    /// The protocol's message kinds, without those of its links.
    pub(super) own_kinds: Vec<&'static str>,
    /// The protocol's message kinds that no profiled run sent.
    pub(super) unseen_kinds: Vec<&'static str>,
    /// The timer durations of the baseline run.
    pub(crate) timers: Vec<SimDuration>,
    /// The string arguments of the workload, which a Byzantine node can replace.
    pub(super) payloads: Vec<String>,
}

impl Profile {
    /// Creates the profile of the run without random faults, whose events `baseline` has seen.
    pub(super) fn new(
        scenario: &Scenario,
        baseline: Baseline,
        run: &Run,
        horizon: SimDuration,
    ) -> Profile {
        // The timers of a program include those of its runtime and its clients, so they reveal no
        // time scale.
        let timers =
            if Policy::of(scenario).has_processes { Vec::new() } else { baseline.timers() };
        // The maximum of a distribution with a long tail is not a latency with which a protocol can
        // make progress.
        let latency = scenario.network.latency.sampler().map_or(SimDuration::ZERO, |latency| {
            latency.upper_bound().min(percentile(&latency, 98).saturating_mul(2))
        });
        let own_kinds = scenario.protocol.entry.own_message_kinds().unwrap_or_default();
        let mut profile = Profile {
            latency_bound: latency.clamp(SimDuration::from_micros(1), horizon),
            writes: 0,
            sends_max: baseline.nodes.values().map(|node| node.sends).fold(1, u64::max),
            effects_max: baseline.nodes.values().map(|node| node.effects).max().unwrap_or_default(),
            activity: baseline.nodes,
            kinds: Vec::new(),
            marks: Vec::new(),
            unseen_kinds: own_kinds.clone(),
            own_kinds,
            timers,
            payloads: workload_payloads(scenario),
        };
        profile.learn(scenario, run);
        profile
    }

    /// Adds the message kinds, the marks and the writes of a run.
    pub(super) fn learn(&mut self, scenario: &Scenario, run: &Run) {
        let add = |all: &mut Vec<(&'static str, u64)>, name, count: u64| match all
            .binary_search_by_key(&name, |it| it.0)
        {
            Ok(index) => all[index].1 = all[index].1.max(count),
            Err(index) => all.insert(index, (name, count)),
        };
        let counters = &run.metrics.counters;
        for (kind, count) in counters.kinds.iter().filter(|(_, count)| count.to_others > 0) {
            add(&mut self.kinds, kind, count.to_others);
            self.unseen_kinds.retain(|it| *it != kind);
        }
        // The parser rejects a trigger on an undeclared mark.
        let declared = scenario.protocol.entry.mark_names();
        for (name, mark) in run.marks.iter().filter(|(name, _)| declared.contains(name)) {
            add(&mut self.marks, name, mark.count);
        }
        self.writes = self.writes.max(counters.writes);
    }
}

/// Returns the distinct string arguments of the workload's operations.
fn workload_payloads(scenario: &Scenario) -> Vec<String> {
    let strings = scenario.workload.iter().flat_map(|it| it.operation.strings());
    BTreeSet::from_iter(strings).into_iter().map(str::to_owned).collect()
}
