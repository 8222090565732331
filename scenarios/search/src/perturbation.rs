//! The faults that a search injects into one run.

use format::{
    ChannelChanges, ChannelOverride, Delay, DelayedMessage, FaultDefinition, FaultKind, FaultSpec,
    NodeSet, Probability, Scenario, Timing,
};
use kernel::time::SimDuration;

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

    /// Returns whether the result is valid for any values, so that the parser need not check it.
    /// Byzantine behaviors count toward a limit, and a delivery script excludes delayed messages.
    pub(super) fn is_always_valid(&self, base: &Scenario) -> bool {
        let is_byzantine = |kind: &FaultKind| matches!(kind, FaultKind::Byzantine { .. });
        !self.faults.iter().any(|fault| is_byzantine(&fault.kind))
            && (self.late.is_empty() || base.network.delivery_script.is_none())
    }

    /// Replaces the faults, network and timing of `scenario` with those of `base` plus the changes.
    /// The new entries have no text.
    pub(super) fn apply(self, base: &Scenario, scenario: &mut Scenario) {
        let span = scenario.spans.protocol.expect("a scenario should have a protocol");
        scenario.parsed.clone_from(&base.parsed);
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
        scenario.faults.extend(faults.map(|(index, definition)| FaultSpec {
            index,
            definition,
            text: String::new(),
            span,
        }));
    }
}
