//! Raft messages and timers.

use alloc::vec::Vec;
use core::fmt;

use kernel::prelude::*;
use macros::payload;

use super::log::{EntryPayload, LogEntry, LogPosition, Snapshot};

/// A message between Raft servers. Each RPC of the paper is a request message and a response
/// message.
///
/// The paper's `candidate_id` and `leader_id` arguments are omitted, because the link reports the
/// sender.
#[payload]
pub enum Message<C> {
    /// `PreVote` request: asks whether the receiver would vote for the sender (thesis §9.6).
    PreVote {
        /// The term that the sender would start: its `current_term` + 1.
        term: u64,
        /// `last_log_index` and `last_log_term` of the sender.
        last_log: LogPosition,
    },
    /// Response to `PreVote`.
    PreVoteResponse {
        /// The requested term if the pre-vote is granted, or the responder's `current_term` if it
        /// is denied.
        term: u64,
        /// Whether the responder would vote for the requester.
        vote_granted: bool,
    },
    /// Arguments of the `RequestVote` RPC (Figure 2), which a candidate sends to gather votes.
    RequestVote {
        /// The candidate's term.
        term: u64,
        /// The candidate's last log entry: `last_log_index` and `last_log_term`.
        last_log: LogPosition,
    },
    /// Results of the `RequestVote` RPC (Figure 2).
    RequestVoteResponse {
        /// The voter's `current_term`, for the candidate to update itself.
        term: u64,
        /// Whether the candidate received the vote.
        vote_granted: bool,
    },
    /// Arguments of the `AppendEntries` RPC (Figure 2), which the leader sends to replicate entries
    /// and as a heartbeat.
    AppendEntries {
        /// The leader's term.
        term: u64,
        /// The entry immediately before the new ones: `prev_log_index` and `prev_log_term`.
        prev_log: LogPosition,
        /// The entries to store. Empty for a heartbeat.
        entries: Vec<LogEntry<C>>,
        /// The leader's `commit_index`.
        leader_commit: u64,
        /// The leader's current heartbeat round. The response echoes it, which lets the leader
        /// confirm reads and detect lost entries.
        round: u64,
    },
    /// Arguments of the `InstallSnapshot` RPC (Figure 13), for a snapshot that fits in one message.
    /// The leader sends it when it has compacted entries that the follower needs.
    InstallSnapshot {
        /// The leader's term.
        term: u64,
        /// The complete snapshot.
        snapshot: Snapshot,
        /// The leader's current heartbeat round.
        round: u64,
    },
    /// Results of the `AppendEntries` RPC (Figure 2). Also the response to `InstallSnapshot` and
    /// `InstallSnapshotChunk`.
    AppendEntriesResponse {
        /// The follower's `current_term`, for the leader to update itself.
        term: u64,
        /// The paper's `success` flag, extended with the log index that it refers to.
        result: AppendResult,
        /// The heartbeat round of the request.
        round: u64,
    },
    /// A client request that another server forwards to the leader.
    Submit(ClientRequest<C>),
    /// Arguments of the `InstallSnapshot` RPC (Figure 13), for one chunk of a snapshot that is too
    /// large for one message.
    InstallSnapshotChunk {
        /// The leader's term.
        term: u64,
        /// The snapshot's metadata. Its `state` holds only the bytes of this chunk.
        chunk: Snapshot,
        /// Byte offset of the chunk in the snapshot.
        offset: u64,
        /// Total size of the snapshot's state in bytes. The receiver uses it instead of the paper's
        /// `done` flag.
        total_size: u64,
        /// The leader's current heartbeat round.
        round: u64,
    },
    /// Asks the target of a leadership transfer to start an election immediately (thesis §3.10).
    TimeoutNow {
        /// The leader's term.
        term: u64,
    },
    /// A `RequestVote` from the target of a leadership transfer. Voters handle it even if they have
    /// an active leader (the "special flag" of thesis §4.2.3).
    RequestTransferVote {
        /// The candidate's term.
        term: u64,
        /// The candidate's last log entry: `last_log_index` and `last_log_term`.
        last_log: LogPosition,
    },
}

/// Upper bound for terms, indexes and other counters in a valid message. No real run reaches it.
const MAX_COUNTER: u64 = 1 << 62;

impl<C> Message<C> {
    /// Returns whether a server in a cluster of `nodes` nodes could have sent this message. Servers
    /// drop invalid messages.
    #[must_use]
    pub fn is_valid(&self, nodes: u32) -> bool {
        let are_known_nodes = |members: &[NodeId]| members.iter().all(|member| member.0 < nodes);
        let in_range = |numbers: &[u64]| numbers.iter().all(|number| *number <= MAX_COUNTER);
        match self {
            Message::PreVote { term, last_log }
            | Message::RequestVote { term, last_log }
            | Message::RequestTransferVote { term, last_log } => {
                in_range(&[*term, last_log.term, last_log.index])
            }
            Message::PreVoteResponse { term, .. }
            | Message::RequestVoteResponse { term, .. }
            | Message::TimeoutNow { term } => in_range(&[*term]),
            Message::AppendEntries { term, prev_log, entries, leader_commit, round } => {
                let is_valid_entry = |entry: &LogEntry<C>| match &entry.payload {
                    EntryPayload::Configuration(members) => {
                        entry.term <= *term && are_known_nodes(members)
                    }
                    _ => entry.term <= *term,
                };
                in_range(&[*term, prev_log.index, *leader_commit, *round])
                    && entries.iter().all(is_valid_entry)
            }
            Message::InstallSnapshot { term, snapshot, round } => {
                in_range(&[
                    *term,
                    snapshot.last_included.term,
                    snapshot.last_included.index,
                    *round,
                ]) && are_known_nodes(&snapshot.members)
            }
            Message::InstallSnapshotChunk { term, chunk, offset, total_size, round } => {
                in_range(&[
                    *term,
                    chunk.last_included.term,
                    chunk.last_included.index,
                    *total_size,
                    *round,
                ]) && are_known_nodes(&chunk.members)
                    && chunk.state.len() as u64 <= total_size.saturating_sub(*offset)
            }
            Message::AppendEntriesResponse { term, result, round } => match result {
                AppendResult::Success(index) | AppendResult::ChunkReceived(index) => {
                    in_range(&[*term, *round, *index])
                }
                AppendResult::Rejected { rejected_index, reject_hint } => {
                    in_range(&[*term, *round, *rejected_index, *reject_hint])
                }
            },
            Message::Submit(
                ClientRequest::Add(node)
                | ClientRequest::Remove(node)
                | ClientRequest::TransferLeadership(node),
            ) => are_known_nodes(&[*node]),
            Message::Submit(ClientRequest::Command(_)) => true,
        }
    }
}

/// The result of an `AppendEntries` or `InstallSnapshot` request.
#[payload(Copy)]
pub enum AppendResult {
    /// The follower's log matches the leader's log up to the given index.
    Success(u64),
    /// Failure: the follower has no entry that matches `prev_log_index` and `prev_log_term`, or the
    /// request's term is stale.
    Rejected {
        /// The `prev_log_index` of the rejected request.
        rejected_index: u64,
        /// The highest index at which the logs may still match.
        reject_hint: u64,
    },
    /// The follower has received the given number of bytes of an incomplete snapshot.
    ChunkReceived(u64),
}

/// A request that only the leader can execute.
#[payload]
pub enum ClientRequest<C> {
    /// Appends a command.
    Command(C),
    /// Adds a server to the configuration (`AddServer` in the thesis).
    #[display("add {_0}")]
    Add(NodeId),
    /// Removes a server from the configuration (`RemoveServer` in the thesis).
    #[display("remove {_0}")]
    Remove(NodeId),
    /// Transfers leadership to a server.
    #[display("transfer leadership to {_0}")]
    TransferLeadership(NodeId),
}

impl<C: fmt::Display> fmt::Display for Message<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let vote_text = |vote_granted: &bool| if *vote_granted { "granted" } else { "denied" };
        match self {
            Message::PreVote { term, last_log } => {
                write!(f, "PreVote{{term {term}, log {last_log}}}")
            }
            Message::PreVoteResponse { term, vote_granted } => {
                write!(f, "PreVoteResponse{{term {term}, {}}}", vote_text(vote_granted))
            }
            Message::RequestVote { term, last_log } => {
                write!(f, "RequestVote{{term {term}, log {last_log}}}")
            }
            Message::RequestVoteResponse { term, vote_granted } => {
                write!(f, "RequestVoteResponse{{term {term}, {}}}", vote_text(vote_granted))
            }
            Message::AppendEntries { term, prev_log, entries, leader_commit, .. } => {
                write!(f, "AppendEntries{{term {term}, prev {prev_log}")?;
                for entry in entries {
                    write!(f, ", {entry}")?;
                }
                write!(f, ", commit {leader_commit}}}")
            }
            Message::InstallSnapshot { term, snapshot, .. } => {
                write!(f, "InstallSnapshot{{term {term}, {snapshot}}}")
            }
            Message::InstallSnapshotChunk { term, chunk, offset, total_size, .. } => {
                let end = offset.saturating_add(chunk.state.len() as u64);
                write!(
                    f,
                    "InstallSnapshotChunk{{term {term}, {chunk}, {offset} to {end} of \
                     {total_size}}}"
                )
            }
            Message::AppendEntriesResponse { term, result, .. } => match result {
                AppendResult::ChunkReceived(bytes) => {
                    write!(f, "AppendEntriesResponse{{term {term}, received {bytes} bytes}}")
                }
                AppendResult::Success(index) => {
                    write!(f, "AppendEntriesResponse{{term {term}, match {index}}}")
                }
                AppendResult::Rejected { rejected_index, .. } => {
                    write!(f, "AppendEntriesResponse{{term {term}, rejected {rejected_index}}}")
                }
            },
            Message::Submit(request) => write!(f, "Submit{{{request}}}"),
            Message::TimeoutNow { term } => write!(f, "TimeoutNow{{term {term}}}"),
            Message::RequestTransferVote { term, last_log } => {
                write!(f, "RequestTransferVote{{term {term}, log {last_log}}}")
            }
        }
    }
}

/// The timers of a Raft server.
#[payload(Copy)]
pub enum Timer {
    /// The election timeout. On a leader, it triggers the quorum check.
    #[display("election timeout")]
    Election,
    /// The leader's heartbeat interval.
    #[display("heartbeat")]
    Heartbeat,
    /// The retry timeout for client requests that are not committed yet.
    #[display("submit retry")]
    Submit,
    /// The time limit for a leadership transfer.
    #[display("transfer timeout")]
    Transfer,
}
