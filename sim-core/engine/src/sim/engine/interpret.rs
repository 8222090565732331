//! The effect interpreter, as specified in [`kernel::protocol`]. It sets up the environment, calls
//! the handler and executes the effects in order. A crash can occur between any two effects, and a
//! write to a slow disk blocks the effects after it.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use kernel::canonical::{StableHasher, digest};
use kernel::id::NodeId;
use kernel::property::CrashKind;
use kernel::protocol_spec::HostingError;
use kernel::time::{SimDuration, SimTime};

use super::AnyEngine;
use super::disk::WriteStatus;
use crate::sim::cluster::{ErasedEffect, ErasedEvent, ErasedObservation};
use crate::sim::event_log::EventKind;
use crate::sim::ids::{EventCause, IndicationSlot, TimerSlot};
use crate::sim::processes::flags::NodeFlags;
use crate::sim::real_time::{EmittedProbe, UnreleasedIndication};
use crate::sim::recurrence::Arming;
use crate::sim::samples::RecordedSample;
use crate::sim::schedule::ScheduledEvent;
use crate::sim::timers::ArmedTimer;
use crate::sim::value::ValueRef;
use crate::trace::{EventId, TraceEventKind};

/// Maximum length of a logged line in a trace, in characters.
const LOG_LINE_CHARS_MAX: usize = 500;

/// Node flags that change the environment of a handler.
const HANDLER_VISIBLE_FLAGS: NodeFlags = NodeFlags::CLOCK
    .with(NodeFlags::BYZANTINE)
    .with(NodeFlags::BYZANTINE_SENDS)
    .with(NodeFlags::BROWNOUT)
    .with(NodeFlags::KILLED)
    .with(NodeFlags::RESTARTED)
    .with(NodeFlags::DISK);

impl AnyEngine<'_> {
    /// Processes an event at a node, then checks the invariants against the resulting program and
    /// disk state.
    pub(super) fn handle(&mut self, node: NodeId, input: ErasedEvent, cause: EventCause) {
        if !self.inspects_handlers {
            return self.interpret(node, input, cause);
        }
        self.cluster.begin_step(node);
        self.capture_state(node, cause.event);
        self.step.env.link.log = self.event_log.recorder().and_then(|it| it.start_link_log());
        self.step.env.choice_record.log = self.step.env.link.log.is_some().then(Vec::new);
        match self.step_inputs {
            Some(_) => self.interpret_step(node, input, cause),
            None => self.interpret(node, input, cause),
        }
        if let (Some(log), Some(recorder)) =
            (self.step.env.link.log.take(), self.event_log.recorder())
        {
            recorder.record_link_events(cause.event, node, log.events);
        }
        self.record_choices(node, cause.event);
        self.capture_state(node, cause.event);
        self.check_invariants(node, cause.event);
    }

    /// Moves the logged choices of the handler that `input` started to the trace.
    pub(super) fn record_choices(&mut self, node: NodeId, input: EventId) {
        if let (Some(choices), Some(recorder)) =
            (self.step.env.choice_record.log.take(), self.event_log.recorder())
        {
            recorder.record_choices(input, node, choices);
        }
    }

    /// Sets up the environment and calls the handler, which buffers its effects.
    #[inline(always)]
    pub(super) fn call_handler(&mut self, node: NodeId, input: ErasedEvent, cause: EventCause) {
        self.step.set_node_and_clock(node, self.scheduler.now());
        if self.net.has_rates() {
            self.step.expose_uplink(&self.net, node, self.scheduler.now());
        }
        if self.processes.has_any_flag(node, HANDLER_VISIBLE_FLAGS) {
            self.call_faulty_handler(node, input, cause);
        } else {
            self.cluster.handle(node, input, &mut self.step);
            self.step.flush_link_sends();
        }
        if !self.step.env.log.is_empty() {
            self.record_log(node, cause);
        }
    }

    #[cold]
    fn record_log(&mut self, node: NodeId, cause: EventCause) {
        for line in std::mem::take(&mut self.step.env.log) {
            let event = self.event(EventKind::Log, node, 0);
            if let Some(recorder) = self.event_log.recorder() {
                let text = recorder.intern_truncated(&line, LOG_LINE_CHARS_MAX);
                self.trace_event(event, cause.event, node, |_| TraceEventKind::Log(text));
            }
        }
    }

    /// Calls the handler and executes its effects in order.
    #[inline]
    fn interpret(&mut self, node: NodeId, input: ErasedEvent, cause: EventCause) {
        self.call_handler(node, input, cause);
        // Fast path: most handlers have no effects or send a single message.
        match self.step.effects[..] {
            [] => return,
            [ErasedEffect::Send(transmission)] => {
                self.step.effects.clear();
                self.transmit(node, &transmission, cause);
                return self.count_effect(node, cause);
            }
            _ => (),
        }
        let mut effects = std::mem::take(&mut self.step.effects);
        for index in 0..effects.len() {
            if let Err(at) = self.execute_effect(node, effects[index], cause) {
                let rest = effects[index..].iter().copied().collect();
                self.processes.wait_for_disk(node, rest, cause, at, &mut self.scheduler);
                break;
            }
            if !self.processes.is_up(node) {
                // The node crashed between two effects, so the remaining effects are discarded.
                self.cluster.drop_effects(node, effects.drain(index + 1..));
                break;
            }
        }
        effects.clear();
        self.step.effects = effects;
    }

    /// Completes a write to a slow disk when its latency has elapsed, and executes the effects that
    /// were waiting for the write.
    pub(super) fn resume_effects(
        &mut self,
        node: NodeId,
        mut effects: VecDeque<ErasedEffect>,
        cause: EventCause,
    ) {
        if let Some(ErasedEffect::Persist { slot, .. }) = effects.pop_front() {
            self.complete_write(node, slot, cause);
            self.count_effect(node, cause);
        }
        while self.processes.is_up(node) {
            let Some(&effect) = effects.front() else {
                return;
            };
            if let Err(at) = self.execute_effect(node, effect, cause) {
                return self.processes.wait_for_disk(node, effects, cause, at, &mut self.scheduler);
            }
            effects.pop_front();
        }
        self.cluster.drop_effects(node, effects);
    }

    /// Executes one effect. For a write to a slow disk, returns `Err` with the time at which the
    /// write becomes durable. All later effects must wait until then.
    #[inline(always)]
    pub(super) fn execute_effect(
        &mut self,
        node: NodeId,
        effect: ErasedEffect,
        cause: EventCause,
    ) -> Result<(), SimTime> {
        match effect {
            ErasedEffect::Send(transmission) => self.transmit(node, &transmission, cause),
            ErasedEffect::Indicate { slot, hash } => self.indicate(node, slot, hash, cause),
            ErasedEffect::Arm { slot, hash, duration } => {
                self.arm_timer(node, slot, hash, duration, cause)
            }
            ErasedEffect::Disarm { slot, hash } => self.disarm_timer(node, slot, hash, cause),
            ErasedEffect::Mark(name) => self.mark(node, name, cause),
            ErasedEffect::Gauge(name, value) => {
                let now = self.scheduler.now();
                if let Some(gauges) = self.event_log.gauges() {
                    gauges.set(name, node, value, (now, Some(cause.event)));
                }
                return Ok(());
            }
            ErasedEffect::Sample(name, value) => {
                let sample = RecordedSample { value: value.get(), node, at: self.scheduler.now() };
                self.event_log.add_sample(name, sample);
                return Ok(());
            }
            ErasedEffect::Probe(slot) => {
                let probe = EmittedProbe { node, slot, event: self.event_log.last_event() };
                if !self.real_time.hold_probe(probe) {
                    self.observe_probe(probe);
                }
                return Ok(());
            }
            ErasedEffect::CountSends(count) => {
                let sent = self.count_link_sends(node, count, self.event_log.last_event(), cause);
                self.event_log.counters_mut().sends += sent;
                return Ok(());
            }
            ErasedEffect::Persist { slot, hash } => match self.write(node, slot, hash, cause) {
                WriteStatus::Durable => self.complete_write(node, slot, cause),
                WriteStatus::DurableAt(at) => return Err(at),
                WriteStatus::Failed => (),
            },
        }
        self.count_effect(node, cause);
        Ok(())
    }

    #[cold]
    pub(super) fn observe_probe(&mut self, EmittedProbe { node, slot, event }: EmittedProbe) {
        self.observe(event, ErasedObservation::Probed(node, slot));
        self.cluster.values_mut().free(ValueRef::Probe(slot));
    }

    fn indicate(&mut self, node: NodeId, slot: IndicationSlot, hash: u64, cause: EventCause) {
        if self.real_time.is_enabled() {
            return self.emit_indication(UnreleasedIndication { node, slot, hash, cause });
        }
        self.record_indication(node, slot, hash, cause);
    }

    /// Makes an indication an event, and shows it to the checkers.
    #[inline(always)]
    pub(super) fn record_indication(
        &mut self,
        node: NodeId,
        slot: IndicationSlot,
        hash: u64,
        cause: EventCause,
    ) {
        let counters = self.event_log.counters_mut();
        counters.indications += 1;
        counters.depth = counters.depth.max(cause.depth);
        let event = self.event(EventKind::Deliver, node, hash);
        let indication = ValueRef::Indication(slot);
        self.trace_event(event, cause.event, node, |text| {
            TraceEventKind::Deliver(text(indication))
        });
        self.observe(event, ErasedObservation::Indicated(node, slot));
        self.cluster.values_mut().free(indication);
    }

    pub(super) fn arm_timer(
        &mut self,
        node: NodeId,
        slot: TimerSlot,
        hash: u64,
        duration: SimDuration,
        cause: EventCause,
    ) {
        // Hash the timer name together with the duration.
        let mut hasher = StableHasher::resume(hash);
        hasher.write_word(duration.as_nanos());
        let event = self.event(EventKind::Arm, node, hasher.finish());
        self.trace_event(event, cause.event, node, |text| {
            TraceEventKind::Arm(text(ValueRef::Timer(slot)), duration)
        });
        let at = if self.processes.has_any_flag(node, NodeFlags::CLOCK) {
            self.local_timer_deadline(node, duration, event)
        } else {
            self.scheduler.now().after(duration)
        };
        self.longest_timer = self.longest_timer.max(duration);
        let armed = ArmedTimer { hash, cause: event, depth: cause.depth };
        let cluster = &self.cluster;
        let nodes = self.processes.len();
        let is_same_timer = |other| cluster.values().is_same_timer(slot, other);
        let replaces = self.timers.arm((node, nodes), slot, armed, is_same_timer);
        if self.has_environment_links() && self.cluster.values().is_link_timer(slot) {
            self.timers.assign_to_link(slot);
        } else {
            let arming = Arming { hash, cause: cause.event, duration, replaces };
            self.timers.assign_to_protocol(slot, self.firings.recurrence(node, arming));
        }
        self.scheduler.push(at, node, ScheduledEvent::Timer(slot));
    }

    /// Makes the node's lifecycle timer fire now, as a consequence of the latest event.
    pub(super) fn fire_lifecycle_timer(&mut self, node: NodeId) {
        if self.processes.is_up(node)
            && let Some((slot, hash)) = self.cluster.values_mut().create_lifecycle_timer()
        {
            let cause = EventCause { event: self.event_log.last_event(), depth: 0 };
            self.arm_timer(node, slot, hash, SimDuration::ZERO, cause);
        }
    }

    fn disarm_timer(&mut self, node: NodeId, slot: TimerSlot, hash: u64, cause: EventCause) {
        let cluster = &self.cluster;
        let is_same_timer = |other| cluster.values().is_same_timer(slot, other);
        if self.timers.disarm(node, hash, is_same_timer) {
            let event = self.event(EventKind::Disarm, node, hash);
            self.trace_event(event, cause.event, node, |text| {
                TraceEventKind::Disarm(text(ValueRef::Timer(slot)))
            });
        }
        self.cluster.values_mut().free(ValueRef::Timer(slot));
    }

    fn mark(&mut self, node: NodeId, name: &'static str, cause: EventCause) {
        let event = self.event(EventKind::Mark, node, digest(name).hash);
        if let Some(recorder) = self.event_log.recorder() {
            let text = recorder.intern_summary(name);
            self.trace_event(event, cause.event, node, |_| TraceEventKind::Mark(text));
        }
        let first = self.moment(event);
        self.event_log.count_mark(name, node, first);
        self.faults.record_mark(node, name, event);
        if self.faults.counts_marks() {
            let triggered = self.faults.count_mark(node, name);
            self.begin_faults(triggered, event);
        }
    }

    /// Calls the handler of a node whose faults it can observe.
    ///
    /// A twin gets inputs that no correct node can get, such as the replies to the other copy. If
    /// its code panics, the node crashes, as any Byzantine node may.
    #[cold]
    fn call_faulty_handler(&mut self, node: NodeId, input: ErasedEvent, cause: EventCause) {
        // A step of an interleaving lists the adversary's choices with those of the node.
        let is_keyed = self.step_inputs.is_none();
        self.processes.expose_faults(node, self.scheduler.now(), is_keyed, &mut self.step.env);
        let result =
            catch_unwind(AssertUnwindSafe(|| self.cluster.handle(node, input, &mut self.step)));
        let fired = self.step.env.host.adversary.fired;
        let has_panicked = match result {
            Err(payload) if fired == 0 || payload.is::<HostingError>() => resume_unwind(payload),
            result => result.is_err(),
        };
        self.step.flush_link_sends();
        self.attribute_fault_effects(node, cause);
        if has_panicked {
            let effects = std::mem::take(&mut self.step.effects);
            self.cluster.drop_effects(node, effects);
            let fault = self.processes.first_behavior_fault(node, fired);
            self.crash(node, CrashKind::Permanent, fault, cause.event);
        }
    }

    /// Returns the expiry time of a timer that `node` arms now, taking the node's clock drift into
    /// account.
    #[cold]
    fn local_timer_deadline(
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
    fn attribute_fault_effects(&mut self, node: NodeId, cause: EventCause) {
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
        if fired.starts_inventing {
            self.observe(self.event_log.last_event(), ErasedObservation::Inventing(node));
        }
    }
}
