//! Resetting and hashing the state of a run.

use std::rc::Rc;

use crate::kernel::canonical::StableHasher;
use crate::kernel::id::NodeId;
use crate::kernel::time::SimTime;

use super::cluster::{ErasedEffect, ValueRef};
use super::engine::{AnyEngine, environment, node_id};
use super::faults::Faults;
use super::idle::IdlePeriod;
use super::processes::Processes;
use super::processes::busy::{PendingInput, Work};
use super::processes::fault_state::ActiveFaults;
use super::run::{FIRST_MEMORY_CHECK, RunState};
use super::schedule::ScheduledEvent;
use super::setup::Setup;

impl AnyEngine<'_> {
    /// Resets the engine for a new run with a different setup, such as another seed or other faults. The number of
    /// nodes must be the same. The programs are rebuilt, while the workload and the properties are kept. Allocations
    /// are reused, which is faster than creating a new engine. The recorder is dropped.
    ///
    /// # Panics
    /// Panics if a fault in `setup` refers to an unknown node or fault number, if the number of nodes differs, or if
    /// the engine is in real-time mode.
    pub fn reset(&mut self, setup: Setup) {
        assert!(self.real_time.is_none(), "a real-time run cannot be reset");
        assert!(
            setup.nodes as usize == self.processes.len(),
            "a reset cannot change the number of nodes"
        );
        self.cluster.reset(setup.nodes, setup.limits.max_memory);
        self.state_bytes = 0;
        self.idle_period = IdlePeriod::default();
        self.next_memory_check = FIRST_MEMORY_CHECK;
        self.limits = setup.limits;
        self.run_state = RunState::Ready;
        self.net.reset(&setup);
        self.scheduler.reset(self.net.model());
        self.processes = Processes::new(setup.nodes, setup.seed, setup.timers_first.clone());
        self.timers.clear();
        self.expiries = setup.expiries.clone().map(Rc::new);
        self.workload.reset(setup.seed);
        self.event_log.reset(setup.fault_count);
        self.step.env = environment(&setup, setup.seed);
        self.step.effects.clear();
        self.faults = Faults::new(setup.faults, setup.fault_count, self.net.model().gst());
        self.schedule_faults();
        (0..self.workload.len()).for_each(|slot| self.start_job(slot));
    }

    /// Returns a 64-bit hash of the global state: programs, disks, node status, and the messages in flight and armed
    /// timers with their remaining delays. The hash does not depend on the history or on the absolute time. Two states
    /// with equal hashes behave identically, apart from random draws. Hashes are comparable only within one OS process.
    #[must_use]
    pub fn state_hash(&self) -> u64 {
        let mut hash = StableHasher::default();
        self.hash_state(&mut hash);
        hash.finish()
    }

    /// Hashes the state. Slot numbers, event numbers and draw ordinals are excluded, and times are relative to now.
    fn hash_state(&self, hash: &mut StableHasher) {
        let now = self.scheduler.now();
        for node in (0..self.processes.len()).map(node_id) {
            self.cluster.hash_process(node, hash);
            hash.write_word(self.processes.incarnation(node).into());
            hash.write_word(self.processes.flag_bits(node).into());
            self.hash_fault_state(node, hash);
        }
        let mut schedule = self.scheduler.clone();
        while schedule.next_at().is_some() {
            let Some((at, node, scheduled)) = schedule.pop() else {
                break;
            };
            // Canceled timers never fire.
            if matches!(scheduled, ScheduledEvent::Timer(slot) if !self.timers.is_armed(slot)) {
                continue;
            }
            hash.write_word(at.as_nanos().saturating_sub(now.as_nanos()));
            hash.write_word(node.0.into());
            self.hash_scheduled_event(scheduled, node, at, hash);
        }
        for (message, to, delay) in self.net.held_messages() {
            hash.write_word(to.0.into());
            hash.write_word(delay.as_nanos());
            self.hash_scheduled_event(message, to, SimTime::ZERO, hash);
        }
        self.net.hash_channels(now, hash);
        self.faults.hash(hash);
    }

    fn hash_scheduled_event(
        &self,
        scheduled: ScheduledEvent,
        node: NodeId,
        at: SimTime,
        hash: &mut StableHasher,
    ) {
        match scheduled {
            ScheduledEvent::Message(_) | ScheduledEvent::Unicast(_) => {
                let (from, sender, body) = self.net.message(scheduled);
                hash.write_word(u64::from(from.0) << 32 | u64::from(sender.0));
                self.hash_value(body, hash);
            }
            ScheduledEvent::Timer(slot) => self.hash_value(ValueRef::Timer(slot), hash),
            ScheduledEvent::Job(slot) => {
                let n = self.workload.request_index(slot, node, at.as_nanos());
                hash.write_word(slot.into());
                hash.write_word(n);
            }
            ScheduledEvent::Fault(slot) => hash.write_word(slot.into()),
            ScheduledEvent::Resume => hash.write_word(0),
        }
    }

    fn hash_value(&self, value: ValueRef, hash: &mut StableHasher) {
        hash.write_word(self.cluster.value(value).hash());
    }

    /// Hashes a node's active faults and its backlog.
    fn hash_fault_state(&self, node: NodeId, hash: &mut StableHasher) {
        let Some(state) = self.processes.get_fault_state(node) else {
            return;
        };
        let now = self.scheduler.now();
        hash.write_word(state.active_behaviors);
        hash.write_word(match state.paused_until {
            u64::MAX => u64::MAX,
            until => until.saturating_sub(now.as_nanos()),
        });
        let clock = &state.clock;
        for reading in [clock.monotonic(now), clock.wall(now)] {
            let offset = i128::from(reading.as_nanos()) - i128::from(now.as_nanos());
            hash.write_bytes(&offset.to_le_bytes());
        }
        hash_fault_numbers(&state.slowdowns, hash);
        hash_fault_numbers(&state.brownouts, hash);
        hash_fault_numbers(&state.omissions, hash);
        hash_fault_numbers(&state.taps, hash);
        hash_fault_numbers(&state.send_delays, hash);
        hash_fault_numbers(&state.forged_senders, hash);
        hash_fault_numbers(&clock.drifts, hash);
        let disk = &state.disk;
        hash_fault_numbers(&disk.latency, hash);
        hash_fault_numbers(&disk.lost_writes, hash);
        hash_fault_numbers(&disk.torn_writes, hash);
        hash_fault_numbers(&disk.capacity_limits, hash);
        hash_fault_numbers(&disk.write_failures, hash);
        hash.write_word(disk.bytes_written);
        for write in &disk.unsynced {
            self.hash_value(ValueRef::Write(*write), hash);
        }
        match &state.work {
            Work::Idle => (),
            Work::Handling(input, _) => self.hash_input(*input, node, hash),
            Work::Writing(effects, ..) => {
                for effect in effects {
                    self.hash_effect(*effect, hash);
                }
            }
        }
        for input in &state.backlog {
            self.hash_input(*input, node, hash);
        }
    }

    fn hash_input(&self, input: PendingInput, node: NodeId, hash: &mut StableHasher) {
        match input {
            PendingInput::Event(scheduled) => {
                self.hash_scheduled_event(scheduled, node, SimTime::ZERO, hash)
            }
            PendingInput::Job(slot, n) => {
                hash.write_word(slot.into());
                hash.write_word(n);
            }
            PendingInput::Request(_, request) => hash.write_word(request),
        }
    }

    fn hash_effect(&self, effect: ErasedEffect, hash: &mut StableHasher) {
        match effect {
            ErasedEffect::Send(transmission) => {
                hash.write_bytes(format!("{:?}", transmission.to).as_bytes())
            }
            ErasedEffect::Arm { duration, .. } => hash.write_word(duration.as_nanos()),
            ErasedEffect::Mark(name) => hash.write_bytes(name.as_bytes()),
            ErasedEffect::Indicate { .. }
            | ErasedEffect::Disarm { .. }
            | ErasedEffect::Gauge(..)
            | ErasedEffect::Persist { .. } => (),
        }
        if let Some(value) = effect.value() {
            self.hash_value(value, hash);
        }
    }
}

/// Hashes the numbers of the active faults of one kind.
fn hash_fault_numbers<T>(active: &ActiveFaults<T>, hash: &mut StableHasher) {
    for (_, fault) in active.iter() {
        hash.write_word(fault.into());
    }
    hash.write_word(u64::MAX);
}

#[cfg(test)]
mod tests;
