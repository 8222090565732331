//! The disk model: write latency, write failures and data loss on a crash.

use std::collections::VecDeque;

use crate::kernel::id::NodeId;
use crate::kernel::random::{Probability, Sampler};
use crate::kernel::time::{SimDuration, SimTime};
use crate::trace::TraceEventKind;

use super::fault_state::{ActiveFaults, NodeFlags};
use crate::sim::cluster::ValueRef;
use crate::sim::engine::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::sim::interpret::EventCause;
use crate::sim::real_time::Output;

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
    pub(crate) full: ActiveFaults<u64>,
    pub(crate) write_failures: ActiveFaults<Probability>,
    /// Bytes written since the first disk fault began.
    pub(crate) used: u64,
    /// Slots of the writes that have been acknowledged but are not durable yet.
    pub(crate) unsynced: VecDeque<u32>,
}

impl DiskFaults {
    /// Returns the number of recent writes that a crash would lose.
    fn writes_at_risk(&self) -> usize {
        let lost = self
            .lost_writes
            .iter()
            .map(|(count, _)| *count as usize)
            .max();
        lost.unwrap_or(0)
            .max(usize::from(!self.torn_writes.is_empty()))
    }
}

impl AnyEngine<'_> {
    /// Starts a disk write. A failed write crashes the node.
    pub(crate) fn write(
        &mut self,
        node: NodeId,
        write: u32,
        hash: u64,
        cause: EventCause,
    ) -> WriteStatus {
        let event = self.event(EventKind::Persist, node, hash);
        self.trace_event(event, cause.event, node, |text| {
            TraceEventKind::Persist(text(ValueRef::Write(write)))
        });
        let ordinal = self.processes.next_write(node);
        if !self.processes.has(node, NodeFlags::DISK) {
            return WriteStatus::Durable;
        }
        let key = self.processes.keys.storage;
        let draws = key.at(u64::from(node.0), u64::from(ordinal));
        let size = self.cluster.value(ValueRef::Write(write)).size() as u64;
        let disk = &mut self.processes.fault_state(node).disk;
        let used = disk.used + size;
        let failing = disk
            .write_failures
            .iter()
            .find(|(p, _)| draws.chance(0, **p));
        let failing = failing.map(|(_, fault)| fault);
        let full = disk.full.iter().find(|(capacity, _)| used > **capacity);
        if let Some(fault) = failing.or(full.map(|(_, fault)| fault)) {
            // A write is a barrier for later effects, so a node that cannot persist it must stop.
            self.cluster.free(ValueRef::Write(write));
            self.crash(node, fault, event);
            return WriteStatus::Failed;
        }
        disk.used = used;
        let Some((latency, fault)) = disk.latency.last() else {
            return WriteStatus::Durable;
        };
        let delay = latency.sample(draws, 1);
        self.fire_fault(fault, event);
        if delay == SimDuration::ZERO {
            return WriteStatus::Durable;
        }
        WriteStatus::DurableAt(self.scheduler.now().after(delay))
    }

    /// Completes a write that the disk has acknowledged. A faulty disk can still lose it.
    pub(crate) fn complete_write(&mut self, node: NodeId, write: u32, cause: EventCause) {
        if !self.processes.is_up(node) {
            self.cluster.free(ValueRef::Write(write));
            return;
        }
        self.event_log.counters_mut().writes += 1;
        if self.processes.has(node, NodeFlags::DISK) {
            self.processes
                .fault_state(node)
                .disk
                .unsynced
                .push_back(write);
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

    /// Applies a write to the disk. In real-time mode, also emits it for the external store.
    fn apply_write(&mut self, node: NodeId, write: u32) {
        if let Some(real_time) = &mut self.real_time {
            let bytes = self.cluster.value(ValueRef::Write(write)).encode();
            real_time.push_output(Output::Wrote(node, bytes));
        }
        self.cluster.apply_write(node, write);
    }

    /// Discards a node's unsynced writes after a crash.
    pub(crate) fn lose_writes(&mut self, node: NodeId, event: u64) {
        let Some(state) = self.processes.get_fault_state_mut(node) else {
            return;
        };
        let disk = &mut state.disk;
        let lost = std::mem::take(&mut disk.unsynced);
        if lost.is_empty() {
            return;
        }
        // Each lost-write fault fires once per write that it lost. A torn-write fault fires once.
        let loses = disk.lost_writes.iter();
        let lost_counts = loses.map(|(count, fault)| (lost.len().min(*count as usize), fault));
        let tears = disk.torn_writes.iter().map(|(_, fault)| (1, fault));
        let responsible: Vec<(usize, u32)> = lost_counts.chain(tears).collect();
        for write in lost {
            self.cluster.free(ValueRef::Write(write));
        }
        for (count, fault) in responsible {
            (0..count).for_each(|_| self.fire_fault(fault, event));
        }
    }
}
