//! Log replication: both sides of the `AppendEntries` RPC (paper §5.3), with batching and
//! pipelining (thesis §10.2).

use alloc::vec;
use alloc::vec::Vec;

use base::batch::batch_len;
use kernel::prelude::*;
use kernel::wire;

use super::bug::Bug;
use super::log::{EntryPayload, LogEntry, LogPosition, Snapshot};
use super::message::{AppendResult, Message, Timer};
use super::persistent_state::DiskWrite;
use super::snapshot::install_snapshot_message;
use super::state::{Raft, Role};

/// The size in bytes above which a probe or a snapshot is resent only when it is known to be lost.
const BULK_BYTES: usize = 1024;

/// Leader side.
impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Appends an entry to the leader's log and replicates it.
    ///
    /// Figure 2, rules for leaders, rule 2: if a command is received from a client, append an entry
    /// to the local log. The response follows in `commit_to`, when the entry is applied.
    pub(super) fn append_entry(&mut self, payload: EntryPayload<C>, fx: &mut impl Effects<Self>) {
        let write = self.append_in_memory(payload, fx);
        for peer in self.peers() {
            self.replicate(peer, fx);
        }
        fx.persist(write);
        self.advance_commit_index(fx);
    }

    /// Appends an entry to the in-memory log, and returns the write that the caller must persist.
    ///
    /// The caller sends the entry first, so that the leader and the followers write to disk in
    /// parallel. The leader handles no response until its own write completes (thesis §10.2.1).
    pub(super) fn append_in_memory(
        &mut self,
        payload: EntryPayload<C>,
        fx: &mut impl Effects<Self>,
    ) -> DiskWrite<C> {
        let term = self.persistent.current_term;
        let prev_index = self.persistent.log.last().index;
        if let EntryPayload::Command(command) = &payload {
            self.uncommitted.0.insert(command.clone(), prev_index + 1);
        }
        let write = DiskWrite::Entries { prev_index, entries: vec![LogEntry { term, payload }] };
        self.persistent.apply(write.clone());
        self.update_peers(fx);
        write
    }

    /// Broadcasts a heartbeat and starts a new round. Followers that are being probed get another
    /// probe instead.
    ///
    /// Figure 2, rules for leaders, rule 1: repeat heartbeats during idle periods to prevent
    /// election timeouts.
    pub(super) fn broadcast_heartbeat(&mut self, fx: &mut impl Effects<Self>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        leader.round += 1;
        leader.reads.start_round(leader.round, fx.monotonic());
        for peer in self.peers() {
            self.send_heartbeat(peer, fx);
        }
        fx.arm(Timer::Heartbeat, self.settings.heartbeat_interval);
    }

    pub(super) fn on_append_entries_response(
        &mut self,
        from: NodeId,
        term: u64,
        result: AppendResult,
        round: u64,
        fx: &mut impl Effects<Self>,
    ) {
        // Figure 2, rules for all servers, rule 2: convert to follower on seeing a higher term.
        if term > self.persistent.current_term {
            return self.become_follower(term, None, fx);
        }
        let bug = self.settings.bug;
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let Some(peer) = leader.peers.get_mut(&from) else {
            return;
        };
        if term < self.persistent.current_term {
            return;
        }
        peer.recently_active = true;
        peer.acked_round = peer.acked_round.max(round);
        match result {
            AppendResult::Success(index) => {
                peer.on_success(index);
                if bug == Some(Bug::AcceptsStaleResponse) {
                    peer.match_index = index;
                }
                if peer.has_lost_entries(round) {
                    peer.next_index = peer.match_index + 1;
                }
            }
            AppendResult::ChunkReceived(bytes) => {
                // A response to a later heartbeat shows that the chunk was lost.
                let is_lost = peer.has_sent_bulk && peer.sent_round < round;
                if peer.is_probing && (peer.on_chunk_acked(bytes) || is_lost) {
                    self.send_entries(from, fx);
                }
            }
            // Figure 2, rules for leaders, rule 3: if `AppendEntries` fails because of log
            // inconsistency, decrement `next_index` and retry.
            AppendResult::Rejected { rejected_index, reject_hint } => {
                if bug == Some(Bug::AcceptsStaleRejection) {
                    peer.next_index = reject_hint + 1;
                    peer.match_index = reject_hint;
                    peer.is_probing = true;
                    self.send_entries(from, fx);
                } else if peer.on_rejection(rejected_index, reject_hint) {
                    self.send_entries(from, fx);
                }
            }
        }
        self.replicate(from, fx);
        // Commit last, so that no follower learns of a commit before the leader has indicated the
        // commit locally.
        self.advance_commit_index(fx);
        self.confirm_reads(fx);
        self.advance_catch_up(from, fx);
        self.advance_transfer(from, fx);
    }

    /// Sends a follower its missing entries until the window is full.
    ///
    /// Figure 2, rules for leaders, rule 3: if the last log index ≥ `next_index` for a follower,
    /// send `AppendEntries` with the entries starting at `next_index`.
    fn replicate(&mut self, to: NodeId, fx: &mut impl Effects<Self>) {
        let last_log_index = self.persistent.log.last().index;
        let window = self.settings.window;
        while let Role::Leader(leader) = &self.role
            && let Some(peer) = leader.peers.get(&to)
            && peer.next_index <= last_log_index
            && peer.has_window_capacity(window)
        {
            self.send_entries(to, fx);
        }
    }

    /// Sends one batch of entries starting at `next_index`, or the snapshot if those entries are
    /// compacted.
    fn send_entries(&mut self, to: NodeId, fx: &mut impl Effects<Self>) {
        let term = self.persistent.current_term;
        let leader_commit = self.commit_index;
        let log = &self.persistent.log;
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let round = leader.round;
        let Some(peer) = leader.peers.get_mut(&to) else {
            return;
        };
        peer.sent_round = round;
        let Some(prev_log) = log.position(peer.next_index - 1) else {
            peer.is_probing = true;
            let install = install_snapshot_message(
                log.snapshot(),
                peer.snapshot_offset,
                self.settings.chunk_size,
                term,
                round,
            );
            peer.has_sent_bulk = wire::size(&install) > BULK_BYTES;
            return fx.send(to, install);
        };
        let entries = log.entries_after(prev_log.index, self.settings.max_batch_size);
        let entries = entries[..batch_len(entries)].to_vec();
        peer.has_sent_bulk = peer.is_probing && wire::size(&entries) > BULK_BYTES;
        if !peer.is_probing {
            peer.next_index += entries.len() as u64;
        }
        let append = Message::AppendEntries { term, prev_log, entries, leader_commit, round };
        fx.send(to, append);
    }

    /// Sends an empty `AppendEntries` if the follower's log is known to match the leader's. If no
    /// match is known, sends another probe or the snapshot, but without bulk data that may still be
    /// in flight.
    fn send_heartbeat(&mut self, to: NodeId, fx: &mut impl Effects<Self>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let round = leader.round;
        let Some(peer) = leader.peers.get_mut(&to) else {
            return;
        };
        let log = &self.persistent.log;
        let prev_log = match (
            peer.is_probing,
            log.position(peer.match_index),
            log.position(peer.next_index - 1),
        ) {
            (false, Some(matched), _) => matched,
            (true, _, Some(probed)) if peer.has_sent_bulk => probed,
            (true, _, None) if peer.has_sent_bulk => {
                let Snapshot { last_included, members, state } = log.snapshot();
                let chunk = Snapshot {
                    last_included: *last_included,
                    members: members.clone(),
                    state: Vec::new(),
                };
                return fx.send(
                    to,
                    Message::InstallSnapshotChunk {
                        term: self.persistent.current_term,
                        chunk,
                        offset: peer.snapshot_offset,
                        total_size: state.len() as u64,
                        round,
                    },
                );
            }
            _ => return self.send_entries(to, fx),
        };
        let heartbeat = Message::AppendEntries {
            term: self.persistent.current_term,
            prev_log,
            entries: Vec::new(),
            leader_commit: self.commit_index,
            round,
        };
        fx.send(to, heartbeat);
    }

    fn peers(&self) -> Vec<NodeId> {
        match &self.role {
            Role::Leader(leader) => leader.peers.keys().copied().collect(),
            _ => Vec::new(),
        }
    }
}

/// Follower side.
impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Handles `AppendEntries` from the current leader. `accept_leader` has already checked
    /// receiver rule 1.
    pub(super) fn on_append_entries(
        &mut self,
        mut prev_log: LogPosition,
        mut entries: Vec<LogEntry<C>>,
        leader_commit: u64,
        fx: &mut impl Effects<Self>,
    ) -> AppendResult {
        // Skip entries that the snapshot covers. They are committed, so they match the leader's
        // log.
        let last_included = self.persistent.log.last_included();
        if prev_log.index < last_included.index {
            let existing =
                usize::try_from(last_included.index - prev_log.index).unwrap_or(usize::MAX);
            entries.drain(..existing.min(entries.len()));
            prev_log = last_included;
        }
        let log = &self.persistent.log;
        let skips_check = prev_log.index == 1 && self.settings.has_bug(Bug::SkipsFirstEntryCheck);
        // Figure 2, AppendEntries RPC, receiver rule 2: reply false if the log has no entry at
        // `prev_log_index` whose term matches `prev_log_term`.
        let prev_log_index = prev_log.index;
        let prev_log_term = prev_log.term;
        let local_term = log.position(prev_log_index).map(|position| position.term);
        if local_term != Some(prev_log_term) && !skips_check {
            return AppendResult::Rejected {
                rejected_index: prev_log_index,
                reject_hint: log.index_before_term(prev_log_index),
            };
        }
        let is_in_log = |(entry, index): &(&LogEntry<C>, u64)| {
            log.position(*index).is_some_and(|local_position| local_position.term == entry.term)
        };
        let existing = entries.iter().zip(prev_log.index + 1..).take_while(is_in_log);
        let mut existing = existing.count();
        let last_new_index = prev_log.index + entries.len() as u64;
        if self.settings.has_bug(Bug::TruncatesOnStaleAppend) {
            existing = 0;
        }
        // Figure 2, AppendEntries RPC, receiver rule 3: if an existing entry conflicts with a new
        // one (same index, different term), delete it and all that follow it. Never truncate
        // without a conflict: this request may be delayed, and the later entries may already be
        // acknowledged.
        if existing < entries.len() {
            let prev_index = prev_log.index + existing as u64;
            if prev_index < log.last().index {
                fx.mark("log_conflict");
            }
            // Figure 2, AppendEntries RPC, receiver rule 4: append any new entries that are not
            // already in the log.
            let entries = entries.split_off(existing);
            self.persist(DiskWrite::Entries { prev_index, entries }, fx);
        }
        // Figure 2, AppendEntries RPC, receiver rule 5: if `leader_commit` > `commit_index`, set
        // `commit_index` to the minimum of `leader_commit` and the index of the last new entry.
        if self.settings.has_bug(Bug::CopiesCommitIndex) {
            self.copy_leader_commit(leader_commit, fx)
        } else {
            self.commit_to(leader_commit.min(last_new_index), fx)
        }
        AppendResult::Success(last_new_index)
    }

    /// Responds to `AppendEntries` or `InstallSnapshot`. A `result` of `None` rejects a request
    /// from a stale term.
    pub(super) fn send_append_entries_response(
        &mut self,
        to: NodeId,
        result: Option<AppendResult>,
        round: u64,
        fx: &mut impl Effects<Self>,
    ) {
        let term = self.persistent.current_term;
        let stale_term_rejection = AppendResult::Rejected { rejected_index: 0, reject_hint: 0 };
        let result = result.unwrap_or(stale_term_rejection);
        fx.send(to, Message::AppendEntriesResponse { term, result, round });
    }
}
