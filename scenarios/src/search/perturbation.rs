//! The faults that a search injects into one run.

use kernel::time::SimDuration;

use crate::format::{
    ChannelChanges, ChannelOverride, Delay, DelayedMessage, FaultDefinition, FaultKind, FaultSpec,
    FaultValue, NodeSet, Probability, Scenario, Timing,
};
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::{to_quoted_ron, to_unquoted_ron};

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

    /// Returns whether the result is valid for any values, so that the parser need not check it. Byzantine behaviors
    /// count toward a limit, and a delivery script excludes delayed messages.
    pub(super) fn is_always_valid(&self, base: &Scenario) -> bool {
        let is_byzantine = |kind: &FaultKind| matches!(kind, FaultKind::Byzantine { .. });
        !self.faults.iter().any(|fault| is_byzantine(&fault.kind))
            && (self.late.is_empty() || base.network.delivery_script.is_none())
    }

    /// Replaces the faults, network and timing of `scenario` with those of `base` plus the changes. The run is the same
    /// as with [`Perturbation::apply`], which takes several times as long as a short run.
    ///
    /// The syntax tree is not updated, and the new entries have no text. Their text would only select the draws for
    /// random times and node sets, which a search never generates.
    pub(super) fn apply_without_parsing(self, base: &Scenario, scenario: &mut Scenario) {
        let span = scenario
            .spans
            .protocol
            .expect("a scenario should have a protocol");
        scenario.timing = match self.stabilization {
            Some((gst, bound)) => Timing::PartiallySynchronous { gst, bound },
            None => base.timing.clone(),
        };
        let network = &mut scenario.network;
        network.clone_from(&base.network);
        let changes = ChannelChanges {
            latency: self.latency,
            duplicate: self.duplicate,
            ..ChannelChanges::default()
        };
        network.default_channel = changes.apply_to(&network.default_channel);
        if !self.links.is_empty() {
            let links = self.links.into_iter().enumerate();
            let links = links.map(|(index, link)| ChannelOverride {
                index,
                from: NodeSet::One(link.from),
                to: link.to,
                is_bidirectional: false,
                changes: ChannelChanges {
                    latency: Some(link.latency),
                    ..ChannelChanges::default()
                },
                text: String::new(),
                span,
            });
            network.overrides = links.collect();
        }
        if !self.late.is_empty() {
            network.delayed_messages = self.late;
        }
        let first = base.fixed_fault_count();
        let faults = (first..).zip(self.faults);
        scenario.faults.truncate(first);
        scenario
            .faults
            .extend(faults.map(|(index, definition)| FaultSpec {
                index,
                definition,
                text: String::new(),
                span,
            }));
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
