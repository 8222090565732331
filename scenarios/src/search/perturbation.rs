//! The faults that a search injects into one run.

use crate::format::{Delay, DelayedMessage, FaultDefinition, FaultValue, NodeSet, Probability};
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::{to_quoted_ron, to_unquoted_ron};
use sim_core::kernel::time::SimDuration;

/// The changes that one run of a search makes to the base scenario.
#[derive(Debug, Default)]
pub(super) struct Perturbation {
    /// Additional faults.
    pub(super) faults: Vec<FaultDefinition>,
    /// The replacement for `network.late`, unless it is empty.
    pub(super) late: Vec<DelayedMessage>,
    /// The replacement for `network.latency`.
    pub(super) latency: Option<Delay>,
    /// The replacement for `network.duplicate`.
    pub(super) duplicate: Option<Probability>,
    /// The replacement for `network.between`, unless it is empty.
    pub(super) links: Vec<LinkLatency>,
    /// The global stabilization time, and the bound on latencies after it.
    pub(super) stabilization: Option<(SimDuration, SimDuration)>,
}

/// The latency of the links from one node.
#[derive(Debug)]
pub(super) struct LinkLatency {
    pub(super) from: u32,
    pub(super) to: NodeSet,
    pub(super) latency: Delay,
}

impl Perturbation {
    /// Returns whether the latency or the duplication of any link changes.
    pub(super) const fn changes_links(&self) -> bool {
        self.latency.is_some() || self.duplicate.is_some() || !self.links.is_empty()
    }

    /// Applies the changes to a scenario's syntax tree.
    pub(super) fn apply(self, tree: &mut RonValue) {
        if let Some((gst, bound)) = &self.stabilization {
            let fields = vec![("gst", to_quoted_ron(gst)), ("bound", to_quoted_ron(bound))];
            let timing = RonValue::Struct("PartiallySynchronous".to_owned(), fields);
            tree.set("timing", timing);
        }
        if let Some(network) = tree.field_mut("network") {
            self.latency.write("latency", network);
            self.duplicate.write("duplicate", network);
            if !self.links.is_empty() {
                let links = self.links.iter().map(LinkLatency::to_ron);
                network.set("between", RonValue::List(links.collect()));
            }
            if !self.late.is_empty() {
                network.set("late", RonValue::texts(&self.late));
            }
        }
        if let Some(RonValue::List(faults)) = tree.field_mut("faults").map(RonValue::expand_default)
        {
            faults.extend(self.faults.iter().map(FaultDefinition::to_ron));
        }
    }
}

impl LinkLatency {
    fn to_ron(&self) -> RonValue {
        let mut link = RonValue::Struct(String::new(), vec![("from", to_unquoted_ron(&self.from))]);
        self.to.write("to", &mut link);
        self.latency.write("latency", &mut link);
        link
    }
}
