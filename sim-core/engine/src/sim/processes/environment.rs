//! Exposes clock faults, brownouts, slow disks and Byzantine behaviors to a handler, and afterward
//! determines which of these faults had an effect.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use kernel::env::Adversary;
use kernel::id::NodeId;
use kernel::property::CrashKind;
use kernel::protocol_spec::HostingError;
use kernel::time::{SimDuration, SimTime};

use crate::sim::cluster::{ErasedEvent, ErasedObservation};
use crate::sim::engine::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::sim::ids::EventCause;
use crate::trace::{EventId, FaultNumber, TraceEventKind};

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
        self.expose_faults(node);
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
            let fault = self.processes.fault_state(node).behaviors[fired.trailing_zeros() as usize];
            self.crash(node, CrashKind::Permanent, fault, cause.event);
        }
    }

    /// Sets up the environment with the node's local clocks, adversary state, brownout factor and
    /// disk latency.
    #[cold]
    pub(crate) fn expose_faults(&mut self, node: NodeId) {
        let now = self.scheduler.now();
        // A step of an interleaving lists the adversary's choices with those of the node.
        let key = self.step_inputs.is_none().then(|| self.processes.keys.adversary.get());
        let ordinal = self.processes.writes.get(node);
        let storage_key = self.processes.keys.storage.get();
        let env = &mut self.step.env;
        let state = self.processes.fault_state(node);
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

    /// Returns the expiry time of a timer that `node` arms now, taking the node's clock drift into
    /// account.
    #[cold]
    pub(crate) fn local_timer_deadline(
        &mut self,
        node: NodeId,
        duration: SimDuration,
        event: EventId,
    ) -> SimTime {
        let clock = self.processes.fault_state(node).clock.clone();
        let drifts = clock.drifts.iter();
        drifts.for_each(|(_, fault)| self.record_fault_effect(fault, event));
        clock.deadline_after(self.scheduler.now(), duration)
    }

    /// Records an effect for each fault that influenced the last handler call.
    #[cold]
    pub(crate) fn attribute_fault_effects(&mut self, node: NodeId, cause: EventCause) {
        let env = &mut self.step.env;
        let reads = env.reads;
        let adversary = std::mem::take(&mut env.adversary);
        (env.slowdown_permille, env.sync_latency, env.kills) = Default::default();
        env.corruptions.clear();
        let state = self.processes.fault_state(node);
        state.adversary_choices = adversary.choice_count;
        let mut fired = Vec::new();
        if reads.wall > 0 {
            fired.extend(&state.clock.skews);
        }
        if reads.wall + reads.monotonic > 0 {
            fired.extend(state.clock.drifts.iter().map(|(_, fault)| fault));
        }
        if reads.durations > 0 {
            fired.extend(state.brownouts.last().map(|(_, fault)| fault));
        }
        if reads.syncs > 0 {
            fired.extend(state.disk.latency.last().map(|(_, fault)| fault));
        }
        let byzantine_faults: Vec<FaultNumber> = (0..)
            .zip(&state.behaviors)
            .filter(|(bit, _)| adversary.fired >> bit & 1 == 1)
            .map(|(_, fault)| *fault)
            .collect();
        for fault in fired {
            self.record_fault_effect(fault, cause.event);
        }
        for fault in byzantine_faults {
            let event = self.event(EventKind::ByzantineAction, node, u64::from(fault));
            self.trace_event(event, cause.event, node, |_| TraceEventKind::Fault(fault));
            self.record_fault_effect(fault, event);
            self.report_byzantine(node, event);
        }
        if adversary.is_alternative_request {
            self.observe(self.event_log.last_event(), ErasedObservation::AlternativeRequest(node));
        }
    }
}
