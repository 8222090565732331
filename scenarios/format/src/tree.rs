//! Derives the syntax tree of a scenario from its typed fields.
//!
//! Only the typed fields of a [`Scenario`] are mutable. A search changes the seed, the limits, the
//! timing, the network and the faults, and the tree reflects those changes. `trace` and `measure`
//! affect only the output of a run, so their changes are not part of the tree. Any other change is
//! made by parsing an edited copy of the tree.

use std::sync::Arc;

use engine::sim::Interleaving;

use crate::{RequestSchedule, WorkloadEntry};

use super::scenario::Parsed;
use super::{ChannelOverride, FaultValue, NetworkSpec, Scenario, Timing};
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::{to_quoted_ron, to_unquoted_ron};

impl Scenario {
    pub(super) fn set_parsed(&mut self, tree: RonValue) {
        self.parsed = Some(Arc::new(Parsed {
            tree,
            seed: self.seed,
            stop: self.stop,
            timing: self.timing.clone(),
            network: self.network.clone(),
            workload: self.workload.clone(),
            interleaving: self.interleaving.clone(),
        }));
    }

    /// Returns the scenario with every default filled in.
    pub fn tree(&self) -> RonValue {
        let parsed = self.parsed.as_ref().expect("parsing should have finished");
        let mut tree = parsed.tree.clone();
        if self.seed != parsed.seed {
            tree.set("seed", to_unquoted_ron(&self.seed));
        }
        if self.timing != parsed.timing
            && let Timing::PartiallySynchronous { gst, bound } = &self.timing
        {
            let fields = vec![("gst", to_quoted_ron(gst)), ("bound", to_quoted_ron(bound))];
            tree.set("timing", RonValue::Struct("PartiallySynchronous".to_owned(), fields));
        }
        if let Some(stop) = tree.field_mut("stop") {
            if self.stop.at != parsed.stop.at {
                stop.set("at", to_quoted_ron(&self.stop.at));
            }
            if self.stop.events != parsed.stop.events
                || self.stop.events_after_violation != parsed.stop.events_after_violation
            {
                stop.set("events", to_unquoted_ron(&self.stop.events));
            }
        }
        if let Some(network) = tree.field_mut("network") {
            write_network(&self.network, &parsed.network, network);
        }
        if self.workload != parsed.workload
            && let Some(RonValue::List(jobs)) = tree.field_mut("workload")
        {
            *jobs = write_workload(&self.workload, &parsed.workload, jobs);
        }
        match &self.interleaving {
            _ if self.interleaving == parsed.interleaving => (),
            Some(interleaving) => tree.set("interleaving", write_interleaving(interleaving)),
            None => tree.remove("interleaving"),
        }
        // Generated faults have no source text, and follow the others.
        let kept = self.faults.partition_point(|fault| !fault.text.is_empty());
        if let Some(list) = tree.field_mut("faults")
            && !(list.is_default() && self.faults.is_empty())
            && let RonValue::List(faults) = list.expand_default()
        {
            faults.truncate(kept);
            faults.extend(self.faults[kept..].iter().map(|it| it.definition.to_ron()));
        }
        tree
    }
}

/// Returns the trees of some entries, which differ from parsed ones only in their nodes and counts.
fn write_workload(
    entries: &[WorkloadEntry],
    parsed: &[WorkloadEntry],
    trees: &[RonValue],
) -> Vec<RonValue> {
    let write = |entry: &WorkloadEntry| {
        let source = parsed.iter().position(|it| it.operation == entry.operation)?;
        let mut tree = trees.get(source)?.clone();
        if entry.node != parsed[source].node {
            entry.node.write("node", &mut tree);
        }
        if let RequestSchedule::Repeated { count, .. } = &entry.schedule
            && entry.schedule != parsed[source].schedule
        {
            count.write("count", &mut tree);
        }
        Some(tree)
    };
    entries.iter().filter_map(write).collect()
}

fn write_interleaving(Interleaving { after, steps, .. }: &Interleaving) -> RonValue {
    let after = (*after > 0).then(|| ("after", to_unquoted_ron(after)));
    let fields = after.into_iter().chain([("steps", RonValue::texts(steps))]);
    RonValue::Struct(String::new(), fields.collect())
}

fn write_network(network: &NetworkSpec, parsed: &NetworkSpec, tree: &mut RonValue) {
    let channel = &network.default_channel;
    let initial = &parsed.default_channel;
    if channel.latency != initial.latency {
        channel.latency.write("latency", tree);
    }
    if channel.duplicate != initial.duplicate {
        channel.duplicate.write("duplicate", tree);
    }
    if network.overrides.iter().any(|it| it.text.is_empty()) {
        tree.set("between", RonValue::List(network.overrides.iter().map(generated_link).collect()));
    }
    if network.delayed_messages != parsed.delayed_messages {
        tree.set("late", RonValue::texts(&network.delayed_messages));
    }
}

fn generated_link(link: &ChannelOverride) -> RonValue {
    let mut tree = RonValue::Struct(String::new(), Vec::new());
    link.from.write("from", &mut tree);
    link.to.write("to", &mut tree);
    link.changes.latency.write("latency", &mut tree);
    tree
}
