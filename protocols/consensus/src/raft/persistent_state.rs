//! Persistent state on all servers (paper, Figure 2).

use alloc::vec::Vec;
use core::fmt;

use kernel::prelude::*;
use macros::payload;
use serde::{Deserialize, Serialize};

use super::log::{LogEntry, RaftLog, Snapshot};

/// The state that a server writes to stable storage before it responds to an RPC. The server also
/// keeps a copy in memory.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PersistentState<C> {
    /// The latest term that the server has seen. Starts at 0 and increases monotonically.
    pub current_term: u64,
    /// The candidate that received this server's vote in the current term, if any.
    pub voted_for: Option<NodeId>,
    /// The log entries and the latest snapshot.
    pub log: RaftLog<C>,
}

// A derived impl would require `C: Default`.
impl<C> Default for PersistentState<C> {
    fn default() -> Self {
        PersistentState { current_term: 0, voted_for: None, log: RaftLog::default() }
    }
}

/// An update to the persistent state.
#[payload]
pub enum DiskWrite<C> {
    /// Sets `current_term` and `voted_for`.
    Term {
        /// The new `current_term`.
        term: u64,
        /// The candidate that received the vote in this term, if any.
        voted_for: Option<NodeId>,
    },
    /// Truncates the log and appends entries.
    Entries {
        /// Index of the last entry to keep.
        prev_index: u64,
        /// The entries to append.
        entries: Vec<LogEntry<C>>,
    },
    /// Replaces a prefix of the log with a snapshot.
    Snapshot(Snapshot),
}

impl<C: fmt::Display> fmt::Display for DiskWrite<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DiskWrite::Term { term, voted_for: None } => write!(f, "term {term}"),
            DiskWrite::Term { term, voted_for: Some(voted_for) } => {
                write!(f, "term {term}, vote for {voted_for}")
            }
            DiskWrite::Entries { prev_index, entries } => {
                write!(f, "entries after {prev_index}")?;
                entries.iter().try_for_each(|entry| write!(f, ", {entry}"))
            }
            DiskWrite::Snapshot(snapshot) => snapshot.fmt(f),
        }
    }
}

impl<C: Payload> Disk for PersistentState<C> {
    type Write = DiskWrite<C>;

    fn apply(&mut self, write: DiskWrite<C>) {
        match write {
            DiskWrite::Term { term, voted_for } => {
                (self.current_term, self.voted_for) = (term, voted_for)
            }
            DiskWrite::Entries { prev_index, entries } => {
                self.log.truncate_and_append(prev_index, entries)
            }
            DiskWrite::Snapshot(snapshot) => self.log.compact(snapshot),
        }
    }
}
