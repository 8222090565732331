//! Executes disk writes. `processes/disk.rs` has the model of a faulty disk.

use kernel::id::NodeId;
use kernel::property::CrashKind;
use kernel::time::{SimDuration, SimTime};

use super::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::sim::ids::{EventCause, WriteSlot};
use crate::sim::processes::disk::LostWrites;
use crate::sim::processes::flags::NodeFlags;
use crate::sim::value::ValueRef;
use crate::trace::{EventId, TraceEventKind};

/// The result of starting a write.
pub(super) enum WriteStatus {
    /// The write is durable immediately.
    Durable,
    /// The write becomes durable at the given time.
    DurableAt(SimTime),
    /// The write failed and the node has crashed.
    Failed,
}

impl AnyEngine<'_> {
    /// Starts a disk write. A failed write crashes the node.
    pub(super) fn write(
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
        let size = self.cluster.values().get(ValueRef::Write(write)).size() as u64;
        let latency = match self.processes.start_write(node, ordinal, size) {
            Ok(latency) => latency,
            Err(fault) => {
                // A write is a barrier for later effects, so a node must stop if a write fails.
                self.cluster.values_mut().free(ValueRef::Write(write));
                if let Some(recorder) = self.event_log.recorder() {
                    recorder.record_incomplete_write(cause.event);
                }
                self.crash(node, CrashKind::Permanent, fault, event);
                return WriteStatus::Failed;
            }
        };
        let Some(delay) = latency else {
            return WriteStatus::Durable;
        };
        if !self.cluster.values().waits_for_device(write) {
            return WriteStatus::Durable;
        }
        let mut position = 0;
        while let Some(fault) = self.processes.disk_slowdown(node, position) {
            self.record_delay(fault, event, self.scheduler.now().after(delay));
            position += 1;
        }
        if delay == SimDuration::ZERO {
            return WriteStatus::Durable;
        }
        WriteStatus::DurableAt(self.scheduler.now().after(delay))
    }

    /// Completes a write that the disk has acknowledged. A faulty disk can still lose the write in
    /// a crash.
    pub(super) fn complete_write(&mut self, node: NodeId, write: WriteSlot, cause: EventCause) {
        if !self.processes.is_up(node) {
            self.cluster.values_mut().free(ValueRef::Write(write));
            return;
        }
        self.event_log.counters_mut().writes += 1;
        if self.processes.has_any_flag(node, NodeFlags::DISK) {
            self.processes.acknowledge_write(node, write);
            self.sync_disk(node);
        } else {
            self.apply_write(node, write);
        }
        if self.faults.counts_writes() {
            let triggered = self.faults.count_write(node);
            self.begin_faults(triggered, cause.event);
        }
    }

    /// Applies the acknowledged writes that a crash can no longer lose.
    pub(super) fn sync_disk(&mut self, node: NodeId) {
        while let Some(write) = self.processes.take_durable_write(node) {
            self.apply_write(node, write);
        }
    }

    /// Applies a write to the simulated disk. In real-time mode, also emits the write so that the
    /// driver can persist it.
    fn apply_write(&mut self, node: NodeId, write: WriteSlot) {
        let encode = || self.cluster.values().get(ValueRef::Write(write)).encode();
        self.real_time.emit_write(node, encode);
        self.cluster.apply_write(node, write);
    }

    /// Discards a node's unsynced writes after a crash.
    pub(super) fn lose_writes(&mut self, node: NodeId, event: EventId) {
        let LostWrites { writes, faults } = self.processes.lose_writes(node);
        for write in writes {
            self.cluster.values_mut().free(ValueRef::Write(write));
        }
        for fault in faults {
            self.record_fault_effect(fault, event);
        }
    }
}
