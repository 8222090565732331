//! Stable storage: the state of a node that survives a crash.
//!
//! On a healthy disk, a write is atomic and durable before the node's next effect. Faults weaken
//! that in three ways:
//!
//! * A slow write blocks the node and its later effects. A crash in the meantime loses the write.
//! * A write fails, at random or because the disk is full. The node then crashes permanently.
//! * The disk acknowledges writes early, so a crash loses the most recent ones.
//!
//! Source: Cachin, Guerraoui and Rodrigues, §2.2.4. `engine/disk.rs` executes the writes.

use std::collections::VecDeque;

use kernel::id::NodeId;
use kernel::random::{Draws, Probability, Sampler};
use kernel::time::SimDuration;

use super::Processes;
use super::active_faults::ActiveFaults;
use super::overlap::total_delay;
use crate::sim::ids::WriteSlot;
use crate::trace::FaultNumber;

/// The active disk faults of a node.
#[derive(Clone, Debug, Default)]
pub(super) struct DiskFaults {
    pub(super) latency: ActiveFaults<Sampler>,
    pub(super) lost_writes: ActiveFaults<u32>,
    pub(super) capacity_limits: ActiveFaults<u64>,
    pub(super) write_failures: ActiveFaults<Probability>,
    /// Bytes written since the first disk fault began.
    pub(super) bytes_written: u64,
    /// Slots of the writes that have been acknowledged but are not durable yet.
    pub(super) unsynced: VecDeque<WriteSlot>,
}

impl DiskFaults {
    /// Samples the time that a write takes, if the disk is slow.
    pub(super) fn total_latency(&self, draws: Draws) -> Option<SimDuration> {
        let latencies = self.latency.iter().map(|(latency, _)| (latency, 0));
        (!self.latency.is_empty()).then(|| total_delay(latencies, |_| draws, 1))
    }

    /// Returns the number of recent writes that a crash would lose.
    fn writes_at_risk(&self) -> usize {
        self.lost_writes.iter().map(|(count, _)| *count as usize).max().unwrap_or(0)
    }
}

impl Processes {
    /// Starts write number `ordinal`, of `size` bytes, on a faulty disk. If the disk is slow,
    /// returns the latency.
    ///
    /// # Errors
    /// Returns the fault that makes the write fail.
    #[inline]
    pub(crate) fn start_write(
        &mut self,
        node: NodeId,
        ordinal: u32,
        size: u64,
    ) -> Result<Option<SimDuration>, FaultNumber> {
        let draws = self.keys.storage.get().at(u64::from(node.0), u64::from(ordinal));
        let disk = &mut self.fault_state(node).disk;
        if let Some((_, fault)) = disk.write_failures.iter().find(|(p, _)| draws.chance(0, **p)) {
            return Err(fault);
        }
        let used = disk.bytes_written + size;
        if let Some((_, fault)) = disk.capacity_limits.iter().find(|(limit, _)| used > **limit) {
            return Err(fault);
        }
        disk.bytes_written = used;
        Ok(disk.total_latency(draws))
    }

    /// Returns one of the faults that slow down the disk of a node.
    pub(crate) fn disk_slowdown(&self, node: NodeId, position: usize) -> Option<FaultNumber> {
        self.fault_state.get(&node)?.disk.latency.fault_at(position)
    }

    /// Records a write that a faulty disk has acknowledged, but that a crash can still lose.
    #[inline]
    pub(crate) fn acknowledge_write(&mut self, node: NodeId, write: WriteSlot) {
        self.fault_state(node).disk.unsynced.push_back(write);
    }

    /// Removes and returns the oldest acknowledged write, if a crash can no longer lose it.
    #[inline]
    pub(crate) fn take_durable_write(&mut self, node: NodeId) -> Option<WriteSlot> {
        let disk = &mut self.fault_state.get_mut(&node)?.disk;
        if disk.unsynced.len() <= disk.writes_at_risk() {
            return None;
        }
        disk.unsynced.pop_front()
    }

    /// Removes and returns the writes of a crashed node that were not durable yet.
    pub(crate) fn lose_writes(&mut self, node: NodeId) -> LostWrites {
        let Some(state) = self.fault_state.get_mut(&node) else {
            return LostWrites::default();
        };
        let writes = std::mem::take(&mut state.disk.unsynced);
        let mut faults = Vec::new();
        for (count, fault) in state.disk.lost_writes.iter() {
            faults.extend(std::iter::repeat_n(fault, writes.len().min(*count as usize)));
        }
        LostWrites { writes, faults }
    }

    /// Frees the capacity of a disk whose contents are lost.
    pub(crate) fn reset_disk_usage(&mut self, node: NodeId) {
        if let Some(state) = self.fault_state.get_mut(&node) {
            state.disk.bytes_written = 0;
        }
    }
}

/// The acknowledged writes that a crash has lost.
#[derive(Default)]
pub(crate) struct LostWrites {
    pub(crate) writes: VecDeque<WriteSlot>,
    /// The faults that fire, each once per write that it has lost.
    pub(crate) faults: Vec<FaultNumber>,
}
