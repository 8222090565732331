//! Log compaction and the `InstallSnapshot` RPC (paper §7, Figure 13).
//!
//! The layer above provides the snapshot of its state machine. The leader sends the snapshot to
//! followers that need compacted entries, in chunks if it is large. If the leader compacts its log
//! again during a transfer, the transfer restarts.

use alloc::vec::Vec;

use kernel::prelude::*;

use super::bug::Bug;
use super::log::Snapshot;
use super::message::{AppendResult, Message};
use super::persistent_state::DiskWrite;
use super::state::Raft;
use crate::replicated_log::LogIndication;

impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Replaces the committed entries up to `last_index` with a snapshot of `state`.
    pub(super) fn compact(&mut self, last_index: u64, state: Vec<u8>, fx: &mut impl Effects<Self>) {
        let log = &self.persistent.log;
        let last_index = if self.settings.has_bug(Bug::CompactsUncommitted) {
            log.last().index
        } else {
            last_index.min(self.commit_index)
        };
        if let Some(last_included) =
            log.position(last_index).filter(|last_included| *last_included != log.last_included())
        {
            let snapshot =
                Snapshot { last_included, members: log.members_at(last_index).to_vec(), state };
            self.persist(DiskWrite::Snapshot(snapshot), fx);
            self.commit_index = self.commit_index.max(last_index);
        }
    }

    /// Installs a complete snapshot from the leader, unless this server has already committed all
    /// entries that the snapshot covers.
    ///
    /// Figure 13, InstallSnapshot RPC, receiver rules 5 and 8: save the snapshot, and reset the
    /// state machine from it.
    pub(super) fn on_install_snapshot(
        &mut self,
        snapshot: Snapshot,
        fx: &mut impl Effects<Self>,
    ) -> AppendResult {
        let last_index = snapshot.last_included.index;
        if last_index > self.commit_index {
            fx.mark("snapshot_installed");
            self.partial_snapshot = None;
            self.persist(DiskWrite::Snapshot(snapshot), fx);
            self.restore_snapshot(fx);
        }
        AppendResult::Success(last_index)
    }

    /// Handles one chunk of a snapshot. Chunks are buffered in memory until the last one arrives,
    /// so a crash restarts the transfer.
    ///
    /// Figure 13, InstallSnapshot RPC, receiver rules 2 to 4: start a new snapshot, write the data
    /// at `offset`, and wait for more chunks.
    pub(super) fn on_install_snapshot_chunk(
        &mut self,
        chunk: Snapshot,
        offset: u64,
        total_size: u64,
        fx: &mut impl Effects<Self>,
    ) -> AppendResult {
        if chunk.last_included.index <= self.commit_index {
            return AppendResult::Success(chunk.last_included.index);
        }
        let term = self.persistent.current_term;
        let mut assembled = match self.partial_snapshot.take() {
            Some((leader_term, partial))
                if leader_term == term && partial.last_included == chunk.last_included =>
            {
                partial
            }
            _ => Snapshot { state: Vec::new(), ..chunk.clone() },
        };
        if assembled.state.len() as u64 == offset {
            assembled.state.extend(chunk.state);
        }
        let received_bytes = assembled.state.len() as u64;
        if received_bytes == total_size {
            return self.on_install_snapshot(assembled, fx);
        }
        self.partial_snapshot = Some((term, assembled));
        AppendResult::ChunkReceived(received_bytes)
    }

    /// If the log has a snapshot, passes it to the layer above and sets `commit_index` to the
    /// snapshot's last included index.
    pub(super) fn restore_snapshot(&mut self, fx: &mut impl Effects<Self>) {
        let snapshot = self.persistent.log.snapshot();
        let index = snapshot.last_included.index;
        if index > 0 {
            let state = snapshot.state.clone();
            self.commit_index = index;
            fx.indicate(LogIndication::Restored { index, state });
        }
    }
}

/// Builds the next `InstallSnapshot` message for a follower that has acknowledged `received_bytes`
/// bytes. A snapshot of at most `chunk_size` bytes is sent in one message.
pub(super) fn install_snapshot_message<C>(
    snapshot: &Snapshot,
    received_bytes: u64,
    chunk_size: u32,
    term: u64,
    round: u64,
) -> Message<C> {
    let state = &snapshot.state;
    let chunk_size = chunk_size as usize;
    if state.len() <= chunk_size {
        return Message::InstallSnapshot { term, snapshot: snapshot.clone(), round };
    }
    // `received_bytes` may refer to an earlier, larger snapshot. If it is out of range, start over.
    let start = usize::try_from(received_bytes).unwrap_or(usize::MAX);
    let start = if start < state.len() { start } else { 0 };
    let chunk = Snapshot {
        state: state[start..state.len().min(start + chunk_size)].to_vec(),
        members: snapshot.members.clone(),
        last_included: snapshot.last_included,
    };
    Message::InstallSnapshotChunk {
        term,
        chunk,
        offset: start as u64,
        total_size: state.len() as u64,
        round,
    }
}
