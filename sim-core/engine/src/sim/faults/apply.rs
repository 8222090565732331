//! Applies faults when they begin and reverts them when they end.

use kernel::id::NodeId;
use kernel::time::SimTime;

use super::fault::{Action, DiskFault, Fault, FaultDuration, Trigger, late_joiners};
use super::{ActivePartition, DormantFault, Phase};
use crate::sim::cluster::ErasedObservation;
use crate::sim::engine::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::sim::processes::fault_state::{NodeFlags, Omission};
use crate::sim::real_time::Output;
use crate::sim::schedule::ScheduledEvent;
use crate::trace::TraceEventKind;

impl AnyEngine<'_> {
    /// Schedules a phase of a fault. A phase after the time limit does not keep the run from
    /// becoming quiescent, and is skipped unless the run can be resumed until then.
    pub(super) fn schedule_fault_phase(&mut self, phase: Phase, at: SimTime) {
        let time = at.since(SimTime::ZERO);
        let flaps = usize::from(matches!(phase, Phase::Flap(_)));
        if time <= self.limits.max_time {
            self.faults.scheduled_flaps += flaps;
        } else if time <= self.limits.horizon {
            self.faults.late_phases += 1;
            self.faults.late_flaps += flaps;
        } else {
            self.faults.outlasts_horizon = true;
            return;
        }
        self.scheduler.push(at, NodeId(0), ScheduledEvent::Fault(phase.encode()));
    }

    pub(crate) fn begin_initial_faults(&mut self) {
        for (node, number) in late_joiners(&self.faults.definitions) {
            if self.is_local(node) && self.start_time() == SimTime::ZERO {
                self.start_absent(node, number);
            }
        }
        for index in self.faults.indices() {
            let fault = &self.faults.definitions[index as usize];
            if fault.trigger == Trigger::Start && self.affects_instance(fault) {
                self.begin_fault(index, 0);
            }
        }
    }

    /// Begins the given faults, which were triggered by the event `cause`.
    pub(crate) fn begin_faults(&mut self, triggered: Vec<u32>, cause: u64) {
        triggered.into_iter().for_each(|fault| self.begin_fault(fault, cause));
    }

    /// Handles a scheduled phase of a fault. `previous_time` is the time of the previous event.
    pub(crate) fn on_fault_due(&mut self, index: u32, previous_time: SimTime) {
        let previous_event = self.event_log.last_event();
        match Phase::decode(index) {
            Phase::Begin(fault) => {
                self.begin_fault(fault, 0);
                let action = &self.faults.definitions[fault as usize].action;
                let changes_node_status = action.traits().changes_node_status;
                if !changes_node_status || self.event_log.last_event() == previous_event {
                    self.idle_period.extend(
                        previous_time,
                        previous_event,
                        self.event_log.last_event(),
                    );
                }
            }
            Phase::End(fault) => {
                self.end_fault(fault);
                if !matches!(self.faults.definitions[fault as usize].action, Action::Crash { .. }) {
                    self.extend_idle_period(previous_time, previous_event);
                }
            }
            Phase::Flap(fault) => {
                self.flap(fault);
                self.extend_idle_period(previous_time, previous_event);
            }
        }
    }

    /// Extends the idle period if the fault caused no node activity, that is, if at most one event
    /// (the fault's own start or end) follows `previous_event`.
    fn extend_idle_period(&mut self, previous_time: SimTime, previous_event: u64) {
        let latest_event = self.event_log.last_event();
        if latest_event <= previous_event + 1 {
            self.idle_period.extend(previous_time, previous_event, latest_event);
        }
    }

    fn begin_fault(&mut self, index: u32, cause: u64) {
        let Fault { number, action, duration: fault_duration, trigger } =
            self.faults.definitions[index as usize].clone();
        let marked_node = match &action {
            Action::Targeted { mark, .. } => self.faults.mark_targets.get(mark).copied().flatten(),
            _ => None,
        };
        let Some(action) = self.faults.resolve_target(index, action) else {
            return; // The fault selects its target by a mark that no node has emitted yet.
        };
        self.event_log.begin_fault(number);
        // In real-time mode a fault can begin late, but it still ends at its scheduled time.
        let start = match trigger {
            Trigger::At(at) => SimTime::ZERO.after(at),
            _ => self.scheduler.now(),
        };
        let end = match fault_duration {
            FaultDuration::Forever => None,
            FaultDuration::Until(at) => Some(SimTime::ZERO.after(at).max(self.scheduler.now())),
            FaultDuration::For(duration) | FaultDuration::Recurring(duration) => {
                Some(start.after(duration).max(self.scheduler.now()))
            }
        };
        let until = match (&action, fault_duration) {
            // A fault that recurs forever does not suspend deadlines, because no deadline would
            // ever expire if it did.
            (Action::Leave(_), _) | (_, FaultDuration::Recurring(_)) => None,
            // An eavesdropper cannot delay progress.
            (Action::Eavesdrop { .. }, _) => None,
            (Action::Join(_), _) => Some(self.scheduler.now()),
            _ => end,
        };
        if let Some(until) = until {
            let can_wake_system = action.traits().can_wake_system;
            self.faults.dormant_faults.insert(number, DormantFault { until, can_wake_system });
        }
        let has_begun = match action {
            Action::Crash { node, disk_lost, loses } => {
                let has_begun = self.crash(node, number, cause);
                if has_begun && !loses.is_empty() {
                    self.lose_undelivered(node, loses, number);
                }
                if let Some(at) = end
                    && has_begun
                {
                    self.emit_output(|| Output::RestartScheduled { node, at, disk_lost });
                    self.cluster
                        .observe(self.position(), ErasedObservation::RestartScheduled(node));
                }
                has_begun
            }
            Action::Pause { node, timers_first } => {
                self.pause(node, timers_first, number, cause, end)
            }
            Action::Leave(node) => {
                self.leave(node, number, cause);
                false
            }
            Action::Join(node) => {
                self.faults.is_recurring = matches!(fault_duration, FaultDuration::Recurring(_));
                self.join(node, number, cause);
                false
            }
            action => {
                self.apply_fault(index, number, action, marked_node, cause);
                true
            }
        };
        if !has_begun {
            self.faults.dormant_faults.remove(&number);
        } else if let Some(end) = end {
            self.schedule_fault_phase(Phase::End(index), end);
        }
    }

    /// Applies a fault that takes effect whether or not its target is up. `marked_node` is the
    /// target, if a mark selected it.
    fn apply_fault(
        &mut self,
        index: u32,
        number: u32,
        action: Action,
        marked_node: Option<NodeId>,
        cause: u64,
    ) {
        let now = self.scheduler.now();
        match action {
            Action::Crash { .. } | Action::Leave(_) | Action::Join(_) | Action::Pause { .. } => {
                unreachable!(
                    "actions that depend on the node's status should be handled by begin_fault"
                )
            }
            Action::Targeted { .. } => unreachable!("the target should already be resolved"),
            Action::Slow { node, processing } => {
                self.processes.fault_state(node).slowdowns.add((processing, 0), number);
                self.record_fault_start(node, NodeFlags::SLOW, number, cause);
            }
            Action::Kill(node) => {
                self.processes.fault_state(node).kills.begun += 1;
                self.record_fault_start(node, NodeFlags::KILLED, number, cause);
                self.record_fault_effect(number, self.event_log.last_event());
                self.advance_tick(node);
            }
            Action::CorruptFile(node, corruption) => {
                self.processes.fault_state(node).corruptions.push(corruption);
                self.record_fault_start(node, NodeFlags::KILLED, number, cause);
                self.record_fault_effect(number, self.event_log.last_event());
                self.advance_tick(node);
            }
            Action::BrownOut { node, permille } => {
                self.processes.fault_state(node).brownouts.add(permille, number);
                self.record_fault_start(node, NodeFlags::BROWNOUT, number, cause);
            }
            Action::Omit { node, send, receive } => {
                let omission = Omission { send, receive };
                self.processes.fault_state(node).omissions.add(omission, number);
                self.record_fault_start(node, NodeFlags::OMITS, number, cause);
            }
            Action::Byzantine { node, behavior } => {
                self.processes.fault_state(node).active_behaviors |= 1 << behavior;
                self.record_fault_start(node, NodeFlags::BYZANTINE, number, cause);
            }
            Action::DelaySends { node, delay: amount } => {
                self.processes.fault_state(node).send_delays.add(amount, number);
                self.record_fault_start(node, NodeFlags::BYZANTINE_SENDS, number, cause);
            }
            Action::ForgeSender { node, sender } => {
                self.processes.fault_state(node).forged_senders.add(sender, number);
                self.record_fault_start(node, NodeFlags::BYZANTINE_SENDS, number, cause);
            }
            Action::Degrade { node, degradation } => {
                self.processes.fault_state(node).degradations.add(degradation, number);
                self.record_fault_start(node, NodeFlags::DEGRADED, number, cause);
            }
            Action::Eavesdrop { node, to } => {
                self.processes.fault_state(node).taps.add(to, number);
                self.record_fault_start(node, NodeFlags::TAPPED, number, cause);
            }
            Action::Disk { node, kind } => {
                let disk = &mut self.processes.fault_state(node).disk;
                match kind {
                    DiskFault::Slow(latency) => disk.latency.add(latency, number),
                    DiskFault::LosesWrites(count) => disk.lost_writes.add(count, number),
                    DiskFault::TornWrite => disk.torn_writes.add((), number),
                    DiskFault::Full(capacity) => disk
                        .capacity_limits
                        .add(disk.bytes_written.saturating_add(capacity), number),
                    DiskFault::Fails(p) => disk.write_failures.add(p, number),
                }
                self.record_fault_start(node, NodeFlags::DISK, number, cause);
            }
            Action::ClockSkew { node, offset: amount } => {
                let clock = &mut self.processes.fault_state(node).clock;
                clock.offset = clock.offset.saturating_add(amount);
                // A randomly sampled skew can be zero, which has no effect.
                if amount != 0 {
                    clock.skews.push(number);
                }
                self.record_fault_start(node, NodeFlags::CLOCK, number, cause);
            }
            Action::ClockDrift { node, ppm } => {
                let clock = &mut self.processes.fault_state(node).clock;
                if ppm != 0 {
                    clock.drifts.add(ppm, number);
                }
                clock.update_drift_rate(now);
                self.record_fault_start(node, NodeFlags::CLOCK, number, cause);
            }
            Action::ClockStep { node, step: amount } => {
                let clock = &mut self.processes.fault_state(node).clock;
                clock.offset = clock.offset.saturating_add(amount);
                self.record_fault_start(node, NodeFlags::CLOCK, number, cause);
                self.record_fault_effect(number, self.event_log.last_event());
            }
            Action::Partition { flap, .. } => {
                let until = self.faults.dormant_faults.get(&number).map(|it| it.until);
                self.faults.partitions.push(ActivePartition { index, is_blocking: true, until });
                let event = self.event(EventKind::Fault, NodeId::ALL, u64::from(number));
                let node = marked_node.unwrap_or(NodeId::ALL);
                self.trace_event(event, cause, node, |_| TraceEventKind::Fault(number));
                if let Some((length, _)) = flap {
                    self.schedule_flap(index, length, until);
                }
            }
        }
    }

    fn end_fault(&mut self, index: u32) {
        let Fault { number, action, duration: fault_duration, .. } =
            self.faults.definitions[index as usize].clone();
        self.faults.is_recurring = matches!(fault_duration, FaultDuration::Recurring(_));
        match action {
            Action::Crash { node, disk_lost, .. } => self.recover(node, number, disk_lost),
            Action::Pause { node, .. } => {
                let event = self.register_fault_event(EventKind::FaultEnd, node, number, 0);
                // A crash or a longer pause may have superseded this pause.
                let until = self.processes.fault_state(node).paused_until;
                if self.processes.is_up(node) && until <= self.scheduler.now().as_nanos() {
                    self.record_repair(event, number);
                }
                self.resume(node);
            }
            Action::Partition { .. } => {
                let is_blocking =
                    self.faults.partitions.iter().any(|it| it.index == index && it.is_blocking);
                self.faults.partitions.retain(|it| it.index != index);
                // A flapping partition may currently be healed.
                if is_blocking {
                    self.register_fault_event(EventKind::FaultEnd, NodeId::ALL, number, 0);
                    self.release_held();
                }
                self.record_repair(self.event_log.last_event(), number);
            }
            Action::Slow { node, .. } => {
                let slow = &mut self.processes.fault_state(node).slowdowns;
                slow.remove(number);
                let is_last = slow.is_empty();
                self.record_fault_end(node, is_last.then_some(NodeFlags::SLOW), number);
            }
            Action::Kill(node) => {
                self.processes.fault_state(node).kills.ended += 1;
                self.record_fault_end(node, None, number);
                self.advance_tick(node);
            }
            Action::BrownOut { node, .. } => {
                let brownouts = &mut self.processes.fault_state(node).brownouts;
                brownouts.remove(number);
                let is_last = brownouts.is_empty();
                self.record_fault_end(node, is_last.then_some(NodeFlags::BROWNOUT), number);
            }
            Action::Omit { node, .. } => {
                let omissions = &mut self.processes.fault_state(node).omissions;
                omissions.remove(number);
                let is_last = omissions.is_empty();
                self.record_fault_end(node, is_last.then_some(NodeFlags::OMITS), number);
            }
            Action::Byzantine { node, behavior } => {
                self.processes.fault_state(node).active_behaviors &= !(1 << behavior);
                self.record_fault_end(node, None, number);
            }
            Action::DelaySends { node, .. } => {
                self.processes.fault_state(node).send_delays.remove(number);
                self.record_fault_end(node, None, number);
            }
            Action::ForgeSender { node, .. } => {
                self.processes.fault_state(node).forged_senders.remove(number);
                self.record_fault_end(node, None, number);
            }
            Action::Degrade { node, .. } => {
                let degradations = &mut self.processes.fault_state(node).degradations;
                degradations.remove(number);
                let is_last = degradations.is_empty();
                self.record_fault_end(node, is_last.then_some(NodeFlags::DEGRADED), number);
            }
            Action::Eavesdrop { node, .. } => {
                let taps = &mut self.processes.fault_state(node).taps;
                taps.remove(number);
                let is_tapped = !taps.is_empty();
                self.processes.set_flag(node, NodeFlags::TAPPED, is_tapped);
                // This is not a repair, which would extend the deadlines.
                self.register_fault_event(EventKind::FaultEnd, node, number, 0);
            }
            Action::Disk { node, kind } => {
                let disk = &mut self.processes.fault_state(node).disk;
                match kind {
                    DiskFault::Slow(_) => disk.latency.remove(number),
                    DiskFault::LosesWrites(_) => disk.lost_writes.remove(number),
                    DiskFault::TornWrite => disk.torn_writes.remove(number),
                    DiskFault::Full(_) => disk.capacity_limits.remove(number),
                    DiskFault::Fails(_) => disk.write_failures.remove(number),
                }
                self.sync_disk(node);
                self.record_fault_end(node, None, number);
            }
            Action::ClockDrift { node, .. } => {
                let now = self.scheduler.now();
                let clock = &mut self.processes.fault_state(node).clock;
                clock.drifts.remove(number);
                clock.update_drift_rate(now);
                self.record_fault_end(node, None, number);
            }
            Action::ClockSkew { node, offset } => {
                let clock = &mut self.processes.fault_state(node).clock;
                clock.offset = clock.offset.saturating_sub(offset);
                clock.skews.retain(|it| *it != number);
                self.record_fault_end(node, None, number);
            }
            // A step is permanent, and a node that left is absent until it joins again.
            Action::ClockStep { .. }
            | Action::Leave(_)
            | Action::CorruptFile(..)
            | Action::Join(_) => (),
            Action::Targeted { .. } => unreachable!("the target should already be resolved"),
        }
    }

    /// Sets a node flag and records the start of the fault.
    fn record_fault_start(&mut self, node: NodeId, kind: NodeFlags, fault: u32, cause: u64) {
        self.processes.set_flag(node, kind, true);
        self.register_fault_event(EventKind::Fault, node, fault, cause);
    }

    /// Records the end of a fault at a node, and clears the flag `kind` if one is given.
    fn record_fault_end(&mut self, node: NodeId, kind: Option<NodeFlags>, fault: u32) {
        if let Some(kind) = kind {
            self.processes.set_flag(node, kind, false);
        }
        let event = self.register_fault_event(EventKind::FaultEnd, node, fault, 0);
        self.record_repair(event, fault);
    }

    /// Registers and traces the start or the end of a fault. Returns the event number.
    pub(crate) fn register_fault_event(
        &mut self,
        kind: EventKind,
        node: NodeId,
        fault: u32,
        cause: u64,
    ) -> u64 {
        let event = self.event(kind, node, u64::from(fault));
        self.trace_event(event, cause, node, |_| match kind {
            EventKind::FaultEnd => TraceEventKind::FaultEnd(fault),
            _ => TraceEventKind::Fault(fault),
        });
        event
    }

    /// Suspends liveness deadlines if `fault` is temporary and has just had its first effect since
    /// it began.
    pub(crate) fn suspend_deadlines_on_first_effect(&mut self, fault: u32, event: u64) {
        let dormant = self.faults.dormant_faults.remove(&fault);
        if let Some(DormantFault { until, can_wake_system }) =
            dormant.filter(|it| it.until >= self.scheduler.now())
        {
            self.faults.outlasts_run |=
                can_wake_system && until.as_nanos() > self.limits.max_time.as_nanos();
            self.suspend_deadlines(event, until);
        }
    }

    /// Suspends deadlines from now to `until`.
    pub(crate) fn suspend_deadlines(&mut self, event: u64, until: SimTime) {
        self.faults.disruptions.add(self.scheduler.now(), until);
        self.observe(event, ErasedObservation::Disrupted(until));
    }

    /// Reports a node's first Byzantine deviation to the properties.
    pub(crate) fn report_byzantine(&mut self, node: NodeId, event: u64) {
        if self.faults.byzantine_nodes.insert(node) {
            self.observe(event, ErasedObservation::Byzantine(node));
        }
    }

    /// Reports a node's first omission to the properties.
    pub(crate) fn report_omission(&mut self, node: NodeId, event: u64) {
        if self.faults.omitting_nodes.insert(node) {
            self.observe(event, ErasedObservation::Omitted(node));
        }
    }

    /// Records that a temporary fault has ended. Does nothing if the fault never had an effect. A
    /// fault that recurs forever never counts as repaired, because each repair would extend the
    /// deadlines and none would ever expire.
    pub(crate) fn record_repair(&mut self, event: u64, fault: u32) {
        if self.event_log.faults()[fault as usize].fired == 0 {
            return;
        }
        self.faults.set_last_repair(self.scheduler.now(), fault);
        if !self.faults.is_recurring {
            self.observe(event, ErasedObservation::Healed);
        }
    }
}
