//! Exposes clock faults, brownouts, slow disks and Byzantine behaviors to a handler, and afterward
//! determines which of these faults had an effect.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use kernel::env::{Adversary, Env};
use kernel::id::NodeId;
use kernel::property::CrashKind;
use kernel::protocol_spec::HostingError;
use kernel::time::{SimDuration, SimTime};

use super::Processes;
use crate::sim::cluster::{ErasedEvent, ErasedObservation};
use crate::sim::engine::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::sim::ids::EventCause;
use crate::trace::{EventId, FaultNumber, TraceEventKind};

/// The faults that influenced one call of a handler.
pub(crate) struct FiredFaults {
    /// The faults that changed a time or a duration that the handler read.
    pub(crate) timing: Vec<FaultNumber>,
    /// The Byzantine behaviors that fired.
    pub(crate) byzantine: Vec<FaultNumber>,
    /// Whether the second of two twins handled the request.
    pub(crate) is_alternative_request: bool,
}

impl Processes {
    /// Sets up the environment with the node's local clocks, adversary state, brownout factor and
    /// disk latency. If `is_keyed` is set, the adversary's choices are keyed draws of its own.
    #[cold]
    pub(crate) fn expose_faults(
        &mut self,
        node: NodeId,
        now: SimTime,
        is_keyed: bool,
        env: &mut Env,
    ) {
        let key = is_keyed.then(|| self.keys.adversary.get());
        let ordinal = self.writes.get(node);
        let storage_key = self.keys.storage.get();
        let state = self.fault_state(node);
        env.monotonic = state.clock.monotonic(now);
        env.now = state.clock.wall(now);
        env.adversary = Adversary {
            active: state.active_behaviors,
            fired: 0,
            is_alternative_request: false,
            key,
            choice_count: state.adversary_choices,
            forged_sender: state.forged_senders.last().map(|(sender, _)| *sender),
        };
        env.kills = state.kills;
        env.corruptions.clone_from(&state.corruptions);
        env.reads = Default::default();
        env.slowdown_permille = state.brownouts.last().map(|(permille, _)| *permille);
        if let Some((latency, _)) = state.disk.latency.last() {
            let draws = storage_key.at(u64::from(node.0), u64::from(ordinal));
            env.sync_latency = latency.sample(draws, 1);
        }
    }

    /// Removes the node's faults from the environment after a handler, and returns those that fired.
    #[cold]
    pub(crate) fn take_fired_faults(&mut self, node: NodeId, env: &mut Env) -> FiredFaults {
        let reads = env.reads;
        let adversary = std::mem::take(&mut env.adversary);
        (env.slowdown_permille, env.sync_latency, env.kills) = Default::default();
        env.corruptions.clear();
        let state = self.fault_state(node);
        state.adversary_choices = adversary.choice_count;
        let mut timing = Vec::new();
        if reads.wall > 0 {
            timing.extend(&state.clock.skews);
        }
        if reads.wall + reads.monotonic > 0 {
            timing.extend(state.clock.drifts.iter().map(|(_, fault)| fault));
        }
        if reads.durations > 0 {
            timing.extend(state.brownouts.last().map(|(_, fault)| fault));
        }
        if reads.syncs > 0 {
            timing.extend(state.disk.latency.last().map(|(_, fault)| fault));
        }
        let byzantine = (0..)
            .zip(&state.behaviors)
            .filter(|(bit, _)| adversary.fired >> bit & 1 == 1)
            .map(|(_, fault)| *fault)
            .collect();
        FiredFaults { timing, byzantine, is_alternative_request: adversary.is_alternative_request }
    }

    /// Returns the fault of the first Byzantine behavior in a nonempty bitmask.
    pub(crate) fn first_behavior_fault(&self, node: NodeId, behaviors: u64) -> FaultNumber {
        self.fault_state[&node].behaviors[behaviors.trailing_zeros() as usize]
    }
}

impl AnyEngine<'_> {
    /// Calls the handler of a node whose faults it can observe.
    ///
    /// A twin gets inputs that no correct node can get, such as the replies to the other copy. If
    /// its code panics, the node crashes, as any Byzantine node may.
    #[cold]
    pub(crate) fn call_faulty_handler(
        &mut self,
        node: NodeId,
        input: ErasedEvent,
        cause: EventCause,
    ) {
        // A step of an interleaving lists the adversary's choices with those of the node.
        let is_keyed = self.step_inputs.is_none();
        self.processes.expose_faults(node, self.scheduler.now(), is_keyed, &mut self.step.env);
        let result =
            catch_unwind(AssertUnwindSafe(|| self.cluster.handle(node, input, &mut self.step)));
        let fired = self.step.env.adversary.fired;
        let has_panicked = match result {
            Err(payload) if fired == 0 || payload.is::<HostingError>() => resume_unwind(payload),
            result => result.is_err(),
        };
        self.step.flush_link_sends();
        self.attribute_fault_effects(node, cause);
        if has_panicked {
            let effects = std::mem::take(&mut self.step.effects);
            self.drop_effects(node, effects);
            let fault = self.processes.first_behavior_fault(node, fired);
            self.crash(node, CrashKind::Permanent, fault, cause.event);
        }
    }

    /// Returns the expiry time of a timer that `node` arms now, taking the node's clock drift into
    /// account.
    #[cold]
    pub(crate) fn local_timer_deadline(
        &mut self,
        node: NodeId,
        duration: SimDuration,
        event: EventId,
    ) -> SimTime {
        let clock = self.processes.clock(node);
        let drifts = clock.drifts.iter();
        drifts.for_each(|(_, fault)| self.record_fault_effect(fault, event));
        clock.deadline_after(self.scheduler.now(), duration)
    }

    /// Records an effect for each fault that influenced the last handler call.
    #[cold]
    pub(crate) fn attribute_fault_effects(&mut self, node: NodeId, cause: EventCause) {
        let fired = self.processes.take_fired_faults(node, &mut self.step.env);
        for fault in fired.timing {
            self.record_fault_effect(fault, cause.event);
        }
        for fault in fired.byzantine {
            let event = self.event(EventKind::ByzantineAction, node, u64::from(fault));
            self.trace_event(event, cause.event, node, |_| TraceEventKind::Fault(fault));
            self.record_fault_effect(fault, event);
            self.report_byzantine(node, event);
        }
        if fired.is_alternative_request {
            self.observe(self.event_log.last_event(), ErasedObservation::AlternativeRequest(node));
        }
    }
}
