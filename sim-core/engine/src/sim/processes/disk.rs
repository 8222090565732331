//! The disk model: write latency, write failures and data loss on a crash.

use std::collections::VecDeque;

use kernel::id::NodeId;
use kernel::property::CrashKind;
use kernel::random::{Probability, Sampler};
use kernel::time::{SimDuration, SimTime};

use super::fault_state::{ActiveFaults, NodeFlags};
use crate::sim::cluster::ValueRef;
use crate::sim::engine::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::sim::ids::{EventCause, WriteSlot};
use crate::sim::real_time::Output;
use crate::trace::{EventId, FaultNumber, TraceEventKind};

/// The result of starting a write.
pub(crate) enum WriteStatus {
    /// The write is durable immediately.
    Durable,
    /// The write becomes durable at the given time.
    DurableAt(SimTime),
    /// The write failed and the node has crashed.
    Failed,
}

/// The active disk faults of a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskFaults {
    pub(crate) latency: ActiveFaults<Sampler>,
    pub(crate) lost_writes: ActiveFaults<u32>,
    pub(crate) torn_writes: ActiveFaults<()>,
    pub(crate) capacity_limits: ActiveFaults<u64>,
    pub(crate) write_failures: ActiveFaults<Probability>,
    /// Bytes written since the first disk fault began.
    pub(crate) bytes_written: u64,
    /// Slots of the writes that have been acknowledged but are not durable yet.
    pub(crate) unsynced: VecDeque<WriteSlot>,
}

impl DiskFaults {
    /// Returns the number of recent writes that a crash would lose.
    fn writes_at_risk(&self) -> usize {
        let lost = self.lost_writes.iter().map(|(count, _)| *count as usize).max();
        lost.unwrap_or(0).max(usize::from(!self.torn_writes.is_empty()))
    }
}

impl AnyEngine<'_> {
    /// Starts a disk write. A failed write crashes the node.
    pub(crate) fn write(
        &mut self,
        node: NodeId,
        write: WriteSlot,
        hash: u64,
        cause: EventCause,
    ) -> WriteStatus {
        let event = self.event(EventKind::Persist, node, hash);
        self.trace_event(event, cause.event, node, |summarize| {
            TraceEventKind::Persist(summarize(ValueRef::Write(write)))
        });
        let ordinal = self.processes.next_write(node);
        if !self.processes.has_any_flag(node, NodeFlags::DISK) {
            return WriteStatus::Durable;
        }
        let key = self.processes.keys.storage.get();
        let draws = key.at(u64::from(node.0), u64::from(ordinal));
        let size = self.cluster.value(ValueRef::Write(write)).size() as u64;
        let disk = &mut self.processes.fault_state(node).disk;
        let used = disk.bytes_written + size;
        let failure_fault = disk.write_failures.iter().find(|(p, _)| draws.chance(0, **p));
        let failure_fault = failure_fault.map(|(_, fault)| fault);
        let full = disk.capacity_limits.iter().find(|(capacity, _)| used > **capacity);
        if let Some(fault) = failure_fault.or(full.map(|(_, fault)| fault)) {
            // A write is a barrier for later effects, so a node must stop if a write fails.
            self.cluster.free(ValueRef::Write(write));
            if let Some(recorder) = self.event_log.recorder() {
                recorder.record_incomplete_write(cause.event);
            }
            self.crash(node, CrashKind::Permanent, fault, event);
            return WriteStatus::Failed;
        }
        disk.bytes_written = used;
        let latency = disk.latency.last();
        let Some((latency, fault)) = latency else {
            return WriteStatus::Durable;
        };
        if !self.cluster.waits_for_device(write) {
            return WriteStatus::Durable;
        }
        let delay = latency.sample(draws, 1);
        self.record_delay(fault, event, self.scheduler.now().after(delay));
        if delay == SimDuration::ZERO {
            return WriteStatus::Durable;
        }
        WriteStatus::DurableAt(self.scheduler.now().after(delay))
    }

    /// Completes a write that the disk has acknowledged. A faulty disk can still lose the write in
    /// a crash.
    pub(crate) fn complete_write(&mut self, node: NodeId, write: WriteSlot, cause: EventCause) {
        if !self.processes.is_up(node) {
            self.cluster.free(ValueRef::Write(write));
            return;
        }
        self.event_log.counters_mut().writes += 1;
        if self.processes.has_any_flag(node, NodeFlags::DISK) {
            self.processes.fault_state(node).disk.unsynced.push_back(write);
            self.sync_disk(node);
        } else {
            self.apply_write(node, write);
        }
        self.count_write(node, cause);
    }

    /// Applies the acknowledged writes that a crash can no longer lose.
    pub(crate) fn sync_disk(&mut self, node: NodeId) {
        while let Some(state) = self.processes.get_fault_state_mut(node) {
            let disk = &mut state.disk;
            if disk.unsynced.len() <= disk.writes_at_risk() {
                return;
            }
            if let Some(write) = disk.unsynced.pop_front() {
                self.apply_write(node, write);
            }
        }
    }

    /// Applies a write to the simulated disk. In real-time mode, also emits the write so that the
    /// driver can persist it.
    fn apply_write(&mut self, node: NodeId, write: WriteSlot) {
        if let Some(real_time) = &mut self.real_time {
            let bytes = self.cluster.value(ValueRef::Write(write)).encode();
            real_time.push_output(Output::Wrote(node, bytes));
        }
        self.cluster.apply_write(node, write);
    }

    /// Discards a node's unsynced writes after a crash.
    pub(crate) fn lose_writes(&mut self, node: NodeId, event: EventId) {
        let Some(state) = self.processes.get_fault_state_mut(node) else {
            return;
        };
        let disk = &mut state.disk;
        let lost = std::mem::take(&mut disk.unsynced);
        if lost.is_empty() {
            return;
        }
        // Count one effect of a lost-write fault for each write that it lost, and a single effect
        // of a torn-write fault.
        let lost_write_faults = disk.lost_writes.iter();
        let lost_counts =
            lost_write_faults.map(|(count, fault)| (lost.len().min(*count as usize), fault));
        let torn_counts = disk.torn_writes.iter().map(|(_, fault)| (1, fault));
        let fault_counts: Vec<(usize, FaultNumber)> = lost_counts.chain(torn_counts).collect();
        for write in lost {
            self.cluster.free(ValueRef::Write(write));
        }
        for (count, fault) in fault_counts {
            (0..count).for_each(|_| self.record_fault_effect(fault, event));
        }
    }
}
