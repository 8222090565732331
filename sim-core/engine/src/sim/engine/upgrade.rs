//! Changes of a node's version, and the drains that precede them.

use std::panic::resume_unwind;

use kernel::id::{NodeId, VersionId};
use kernel::protocol_spec::HostingError;

use super::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::sim::faults::activation::Activation;
use crate::sim::faults::fault::{Fault, FaultEffect};
use crate::sim::faults::schedule::Trigger;
use crate::sim::ids::FaultIndex;
use crate::sim::outcome::VersionChange;
use crate::trace::{EventId, FaultNumber, TraceEventKind};

impl AnyEngine<'_> {
    /// Selects the version in which the target of an upgrade next starts.
    pub(super) fn begin_upgrade(&mut self, activation: Activation) {
        let Activation { index, number, node, cause, .. } = activation;
        // The event must not depend on the node's restart, which a script can decide later.
        let event = self.event(EventKind::Upgrade, node, u64::from(number));
        if self.processes.is_up(node) || self.faults.will_start(node) {
            self.record_fault_effect(number, event);
        }
        let version = self.change_version(node, index);
        if self.faults.definition(index).schedule.start == Trigger::Start {
            self.cluster.nodes_mut().rebuild(node, version);
        }
        let at = self.scheduler.now();
        let change = VersionChange { node, at, version, fault: number };
        self.faults.versions.begin(change, self.event_log.last_message());
        self.trace_upgrade(event, cause, node, number, &format!("to {version}"));
    }

    /// Completes the latest upgrade of a node, if its application is running.
    pub(super) fn complete_upgrade(&mut self, node: NodeId) {
        if self.processes.is_up(node) && !self.processes.is_killed(node) {
            self.faults.versions.complete(node, self.event_log.last_message());
        }
    }

    /// Begins the upgrades that precede the boot of the nodes, without any other fault.
    pub(in crate::sim) fn begin_initial_upgrades(&mut self) {
        for index in self.faults.indices() {
            let Fault { effect, schedule, .. } = self.faults.definition(index);
            if matches!(effect, FaultEffect::Upgrade { .. }) && schedule.start == Trigger::Start {
                self.begin_fault(index, EventId::NONE);
            }
        }
    }

    /// Applies the upgrades that preceded the start of a real-time instance.
    pub(super) fn restore_versions(&mut self) {
        if !self.real_time.is_enabled() {
            return;
        }
        let mut earlier = Vec::new();
        for index in self.faults.indices() {
            let fault = self.faults.definition(index);
            if let (FaultEffect::Upgrade { .. }, Some(node)) = (&fault.effect, fault.target.node())
                && self.real_time.is_local(node)
                && self.real_time.first_activation(fault).is_none()
            {
                earlier.push((fault.schedule.first_start(), index, node));
            }
        }
        earlier.sort_by_key(|(start, ..)| *start);
        for (start, index, node) in earlier {
            let version = self.change_version(node, index);
            self.cluster.nodes_mut().rebuild(node, version);
            let fault = self.faults.definition(index).number;
            let at = start.unwrap_or(self.scheduler.now());
            self.faults.versions.begin(VersionChange { node, at, version, fault }, 0);
            self.faults.versions.complete(node, 0);
        }
    }

    /// Applies the settings of the upgrade at `index` to those of a node, and returns the result.
    fn change_version(&mut self, node: NodeId, index: FaultIndex) -> VersionId {
        let FaultEffect::Upgrade { successors } = &self.faults.definition(index).effect else {
            unreachable!("the fault should be an upgrade")
        };
        let present = self.processes.version(node);
        let Some(version) = successors[present.0] else {
            let message = format!(
                "an upgrade reached {node} in {present}, from which it leads to no valid version; \
                 let the earlier upgrades end first, or set all of `protocol` in that upgrade"
            );
            resume_unwind(Box::new(HostingError::new(message)))
        };
        self.processes.set_version(node, version);
        version
    }

    /// Takes a node out of rotation.
    pub(super) fn begin_drain(&mut self, node: NodeId, fault: FaultNumber) {
        if self.real_time.is_local(node) {
            let event = self.event(EventKind::Drain, node, u64::from(fault));
            self.trace_upgrade(event, EventId::NONE, node, fault, "takes the node out of rotation");
        }
        self.step.env.host.draining.push(node);
    }

    /// Returns a node to the rotation, unless another drain covers it.
    pub(super) fn end_drain(&mut self, node: NodeId) {
        let draining = &mut self.step.env.host.draining;
        if let Some(position) = draining.iter().position(|it| *it == node) {
            draining.remove(position);
        }
    }

    fn trace_upgrade(
        &mut self,
        event: EventId,
        cause: EventId,
        node: NodeId,
        fault: FaultNumber,
        text: &str,
    ) {
        if let Some(recorder) = self.event_log.recorder() {
            let text = recorder.intern_truncated(text, usize::MAX);
            self.trace_event(event, cause, node, |_| TraceEventKind::Upgrade { fault, text });
        }
    }
}
