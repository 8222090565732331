//! The Raft log: a snapshot followed by entries, each tagged with the term in which a leader
//! created it.

use alloc::vec::Vec;
use core::fmt;

use kernel::canonical::{StableHasher, digest};
use kernel::prelude::*;
use macros::payload;
use serde::{Deserialize, Serialize};

/// The index and term of a log entry.
///
/// Positions are ordered by term, then by index. The log with the greater last position is *more
/// up-to-date* (paper §5.4.1).
#[payload(Copy)]
#[derive(Default)]
#[display("{index}@{term}")]
pub struct LogPosition {
    /// The term in which the entry was created.
    pub term: u64,
    /// The log index, starting at 1. Index 0 is the position before the first entry.
    pub index: u64,
}

/// A log entry.
#[payload]
pub struct LogEntry<C> {
    /// The term in which a leader created the entry.
    pub term: u64,
    /// The content of the entry.
    pub payload: EntryPayload<C>,
}

/// The content of a log entry.
#[payload]
pub enum EntryPayload<C> {
    /// A no-op. A new leader needs an entry from its own term to commit the entries before it
    /// (paper §8).
    Noop,
    /// A command for the state machine.
    Command(C),
    /// A configuration entry: the members of the cluster from this index on.
    Configuration(Vec<NodeId>),
}

impl<C: fmt::Display> fmt::Display for LogEntry<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.payload {
            EntryPayload::Noop => f.write_str("no-op"),
            EntryPayload::Command(command) => command.fmt(f),
            EntryPayload::Configuration(members) => {
                f.write_str("configuration")?;
                members.iter().try_for_each(|node| write!(f, " {node}"))
            }
        }
    }
}

/// A snapshot that replaces a prefix of the log (paper §7).
#[payload]
#[derive(Default)]
#[display("snapshot up to {last_included}")]
pub struct Snapshot {
    /// The last entry that the snapshot replaces: `last_included_index` and `last_included_term` in
    /// Figure 13.
    pub last_included: LogPosition,
    /// The configuration as of that entry.
    pub members: Vec<NodeId>,
    /// The serialized state machine, provided by the layer above.
    pub state: Vec<u8>,
}

/// The log of one server: the latest snapshot and the entries after it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RaftLog<C> {
    snapshot: Snapshot,
    entries: Vec<LogEntry<C>>,
    /// For each entry, the wrapping sum of the hashes of all entries up to it. Invariants use these
    /// sums to compare two logs in constant time.
    checksums: Vec<u64>,
    /// Indexes of the configuration entries, in ascending order.
    config_indexes: Vec<u64>,
}

// A derived impl would require `C: Default`.
impl<C> Default for RaftLog<C> {
    fn default() -> Self {
        RaftLog {
            snapshot: Snapshot::default(),
            entries: Vec::new(),
            checksums: Vec::new(),
            config_indexes: Vec::new(),
        }
    }
}

impl<C> RaftLog<C> {
    /// Returns the snapshot that replaces the compacted prefix.
    #[must_use]
    pub const fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Returns the position of the last compacted entry.
    #[must_use]
    pub const fn last_included(&self) -> LogPosition {
        self.snapshot.last_included
    }

    /// Returns the position of the last entry: `last_log_index` and `last_log_term` in Figure 2.
    #[must_use]
    pub fn last(&self) -> LogPosition {
        let index = self.last_included().index + self.entries.len() as u64;
        let last = self.entries.last();
        last.map_or(self.last_included(), |last| LogPosition { term: last.term, index })
    }

    /// Returns the entry at `index`, or `None` if it is compacted or past the end of the log.
    #[must_use]
    pub fn entry(&self, index: u64) -> Option<&LogEntry<C>> {
        let offset = index.checked_sub(self.last_included().index + 1)?;
        self.entries.get(usize::try_from(offset).ok()?)
    }

    /// Returns the position of the entry at `index`, or `None` if its term is unknown.
    #[must_use]
    pub fn position(&self, index: u64) -> Option<LogPosition> {
        if index == self.last_included().index {
            return Some(self.last_included());
        }
        let term = self.entry(index)?.term;
        Some(LogPosition { term, index })
    }

    /// Returns up to `limit` entries that follow `index`.
    #[must_use]
    pub fn entries_after(&self, index: u64, limit: u32) -> &[LogEntry<C>] {
        let first = index.saturating_sub(self.last_included().index);
        let first = usize::try_from(first).unwrap_or(usize::MAX);
        let entries = self.entries.get(first..).unwrap_or_default();
        &entries[..entries.len().min(limit as usize)]
    }

    /// Returns a 64-bit checksum of the entries in `after + 1..=last`, or `None` if the log lacks
    /// any of them.
    pub(super) fn checksum(&self, after: u64, last: u64) -> Option<u64> {
        let up_to =
            |index: u64| match usize::try_from(index.checked_sub(self.last_included().index)?)
                .ok()?
            {
                0 => Some(0),
                count => self.checksums.get(count - 1).copied(),
            };
        Some(up_to(last)?.wrapping_sub(up_to(after)?))
    }

    /// Returns a hash of the log, in constant time. The position of a snapshot stands for its contents.
    #[inline]
    pub(super) fn summary(&self) -> u64 {
        let LogPosition { term, index } = self.last_included();
        let mut hasher = StableHasher::resume(self.checksums.last().copied().unwrap_or(0));
        hasher.write_word(term);
        hasher.write_word(index);
        hasher.write_word(self.snapshot.members.len() as u64);
        hasher.finish()
    }

    /// Returns the members of the latest configuration, whether or not it is committed (thesis
    /// §4.1).
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        self.members_at(u64::MAX)
    }

    /// Returns the members of the configuration as of `index`.
    #[must_use]
    pub fn members_at(&self, index: u64) -> &[NodeId] {
        let change = self.config_indexes.iter().rev().find(|change| **change <= index);
        match change.and_then(|change| Some(&self.entry(*change)?.payload)) {
            Some(EntryPayload::Configuration(members)) => members,
            _ => &self.snapshot.members,
        }
    }

    /// Returns the index of the latest configuration entry. Returns the snapshot's last included
    /// index if the log has no such entry.
    #[must_use]
    pub fn last_config_index(&self) -> u64 {
        self.config_indexes.last().copied().unwrap_or(self.last_included().index)
    }

    /// Finds the term of the entry at `index`, and returns the index just before the first entry of
    /// that term.
    ///
    /// A follower sends the result as a hint, so that the leader can skip a whole conflicting term
    /// (paper §5.3). If there is no entry at `index`, returns the last index of the log.
    #[must_use]
    pub fn index_before_term(&self, index: u64) -> u64 {
        let Some(LogPosition { term, mut index }) = self.position(index) else {
            return self.last().index;
        };
        while index > self.last_included().index
            && self.position(index).is_some_and(|found_position| found_position.term == term)
        {
            index -= 1;
        }
        index
    }
}

impl<C: Clone + Serialize> RaftLog<C> {
    /// Deletes all entries after index `after`, then appends `entries`.
    pub fn truncate_and_append(&mut self, after: u64, entries: Vec<LogEntry<C>>) {
        let retained_count = after.saturating_sub(self.last_included().index);
        self.entries.truncate(usize::try_from(retained_count).unwrap_or(usize::MAX));
        self.checksums.truncate(self.entries.len());
        self.config_indexes.retain(|index| *index <= after);
        for entry in entries {
            if matches!(entry.payload, EntryPayload::Configuration(_)) {
                self.config_indexes.push(self.last().index + 1);
            }
            let hash = digest(&(self.last().index + 1, &entry)).hash;
            self.checksums.push(hash.wrapping_add(self.checksums.last().copied().unwrap_or(0)));
            self.entries.push(entry);
        }
    }

    /// Replaces a prefix of the log with `snapshot`.
    ///
    /// Figure 13, InstallSnapshot RPC, receiver rules 6 and 7: if the log contains the snapshot's
    /// last included entry, retain the entries after it. Otherwise discard the entire log.
    pub fn compact(&mut self, snapshot: Snapshot) {
        let last = snapshot.last_included;
        let suffix = if self.position(last.index) == Some(last) {
            self.entries_after(last.index, u32::MAX).to_vec()
        } else {
            Vec::new()
        };
        self.snapshot = snapshot;
        self.entries.clear();
        self.config_indexes.clear();
        self.truncate_and_append(last.index, suffix);
    }

    /// Sets the initial configuration, which has no log entry. Does nothing if the log has a
    /// snapshot.
    pub fn set_initial_members(&mut self, members: Vec<NodeId>) {
        if self.last_included().index == 0 {
            self.snapshot.members = members;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(terms: &[u64]) -> Vec<LogEntry<char>> {
        let entry = |term: &u64| LogEntry { term: *term, payload: EntryPayload::Command('c') };
        terms.iter().map(entry).collect()
    }

    fn log(terms: &[u64]) -> RaftLog<char> {
        let mut log = RaftLog::default();
        log.truncate_and_append(0, entries(terms));
        log
    }

    fn position(term: u64, index: u64) -> LogPosition {
        LogPosition { term, index }
    }

    /// The log with the later last term is more up-to-date. If the terms are equal, the longer log
    /// is more up-to-date (paper §5.4.1).
    #[test]
    fn last_entry_determines_more_up_to_date_log() {
        assert!(log(&[1, 2]).last() > log(&[1, 1, 1]).last());
        assert!(log(&[1, 2, 2]).last() > log(&[1, 2]).last());
        assert_eq!(log(&[]).last(), position(0, 0));
    }

    #[test]
    fn append_truncates_existing_suffix() {
        let mut log = log(&[1, 1, 1, 1]);
        log.truncate_and_append(2, entries(&[2]));
        assert_eq!(log.last(), position(2, 3));
        assert_eq!(log.position(2), Some(position(1, 2)));
        assert_eq!(log.position(4), None);
    }

    #[test]
    fn snapshot_retains_suffix_only_if_last_included_entry_matches() {
        let snapshot = |term| Snapshot { last_included: position(term, 2), ..Snapshot::default() };
        let mut matching_log = log(&[1, 1, 1]);
        matching_log.compact(snapshot(1));
        assert_eq!(
            (matching_log.last_included(), matching_log.last()),
            (position(1, 2), position(1, 3))
        );
        assert_eq!(matching_log.position(1), None, "entry 1 is compacted");
        let mut conflicting_log = log(&[1, 1, 1]);
        conflicting_log.compact(snapshot(2));
        assert_eq!(
            (conflicting_log.last_included(), conflicting_log.last()),
            (position(2, 2), position(2, 2))
        );
    }

    /// A configuration takes effect when it is appended, and is rolled back if its entry is
    /// truncated (thesis §4.1).
    #[test]
    fn latest_configuration_entry_determines_members() {
        let members = |last: u32| -> Vec<NodeId> { (0..last).map(NodeId).collect() };
        let mut log = log(&[1]);
        log.set_initial_members(members(3));
        let change =
            |last| LogEntry { term: 1, payload: EntryPayload::Configuration(members(last)) };
        log.truncate_and_append(1, alloc::vec![change(4), change(5)]);
        assert_eq!((log.members(), log.last_config_index()), (&members(5)[..], 3));
        log.truncate_and_append(2, Vec::new());
        assert_eq!((log.members(), log.last_config_index()), (&members(4)[..], 2));
        log.compact(Snapshot {
            last_included: position(1, 2),
            members: members(4),
            state: Vec::new(),
        });
        assert_eq!((log.members(), log.last_config_index()), (&members(4)[..], 2));
    }

    #[test]
    fn reject_hint_skips_conflicting_term() {
        let log = log(&[1, 1, 2, 2, 2]);
        assert_eq!(log.index_before_term(5), 2);
        assert_eq!(log.index_before_term(2), 0);
        assert_eq!(log.index_before_term(9), 5, "index 9 is past the end of the log");
    }
}
