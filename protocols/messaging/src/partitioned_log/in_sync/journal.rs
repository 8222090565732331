//! The journal of a broker: the durable sequence of all changes to the log and the committed
//! offsets.
//!
//! The journal is never compacted, so a follower can catch up from any index.

use alloc::vec::Vec;
use core::fmt;

use kernel::prelude::*;
use macros::payload;
use serde::{Deserialize, Serialize};

use super::metadata::LeaderAndIsr;
use crate::partitioned_log::store::{LogChange, LogStore};

/// A change, tagged with the leader epoch in which it was made.
#[payload]
pub struct JournalEntry {
    /// Leader epoch.
    pub epoch: u32,
    /// Change to the log or the committed offsets.
    pub change: LogChange,
}

/// The durable state of a broker. The controller uses the same type but stores no changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Journal {
    /// The latest known leader and ISR.
    pub leader_and_isr: LeaderAndIsr,
    changes: Vec<JournalEntry>,
}

/// A write to the journal.
#[payload]
pub enum JournalWrite {
    /// A new leader or ISR.
    LeaderAndIsr(LeaderAndIsr),
    /// Changes appended at the end.
    Appended(Vec<JournalEntry>),
    /// Truncation of the journal to the given length, which removes changes that the leader does
    /// not have.
    Truncated(u64),
}

impl fmt::Display for JournalWrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            JournalWrite::LeaderAndIsr(leader_and_isr) => write!(f, "{leader_and_isr}"),
            JournalWrite::Appended(changes) => {
                for (index, JournalEntry { change, .. }) in changes.iter().enumerate() {
                    let comma = if index == 0 { "" } else { ", " };
                    write!(f, "{comma}{change}")?;
                }
                Ok(())
            }
            JournalWrite::Truncated(end) => write!(f, "truncated to {end}"),
        }
    }
}

impl Disk for Journal {
    type Write = JournalWrite;

    fn apply(&mut self, entry: JournalWrite) {
        match entry {
            JournalWrite::LeaderAndIsr(leader_and_isr) => self.leader_and_isr = leader_and_isr,
            JournalWrite::Appended(changes) => self.changes.extend(changes),
            JournalWrite::Truncated(end) => self.changes.truncate(to_index(end)),
        }
    }
}

impl Journal {
    /// Returns the number of changes.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.changes.len() as u64
    }

    /// Returns `true` if the journal contains no changes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Returns up to `limit` changes, starting at index `from`.
    #[must_use]
    pub fn read(&self, from: u64, limit: usize) -> &[JournalEntry] {
        let rest = self.changes.get(to_index(from)..).unwrap_or_default();
        &rest[..rest.len().min(limit)]
    }

    /// Returns the epoch of the last change before index `end`, or 0 if there is none.
    #[must_use]
    pub fn epoch_before(&self, end: u64) -> u32 {
        let last_index = to_index(end).checked_sub(1);
        last_index.and_then(|index| self.changes.get(index)).map_or(0, |entry| entry.epoch)
    }

    /// Returns an upper bound on the length of the prefix that this journal shares with a diverged
    /// follower. `end` is the length of the follower's journal. `last_epoch` is the epoch of the
    /// follower's last change, which is not in this journal.
    #[must_use]
    pub fn divergence_point(&self, end: u64, last_epoch: u32) -> u64 {
        let epoch_end = self.changes.partition_point(|entry| entry.epoch <= last_epoch) as u64;
        epoch_end.min(end.saturating_sub(1))
    }

    /// Builds the log by applying all changes.
    #[must_use]
    pub fn build_store(&self) -> LogStore {
        let mut store = LogStore::default();
        for JournalEntry { change, .. } in &self.changes {
            store.apply(change.clone());
        }
        store
    }
}

fn to_index(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}
