//! The contents of a partitioned log, in memory and on the broker's disk.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;

use crate::TransactionId;
use base::seen::SeenSet;
use kernel::prelude::*;
use macros::payload;
use serde::{Deserialize, Serialize};

use super::counts::{KeyCount, KeyCounts};
use super::group::ConsumerGroups;
use super::offsets::CommittedOffsets;
use super::partition::{LogRecord, Partition};
use crate::{MessageId, PartitionOffset, ProducerId, Replay};

/// The partitions, committed offsets and processing results of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LogStore {
    /// Partitions that have received at least one record.
    partitions: BTreeMap<u32, Partition>,
    /// Committed offsets of the consumer groups.
    offsets: CommittedOffsets,
    accepted_ids: SeenSet<ProducerId>,
    /// Most recently recorded wall-clock time, used as the timestamp of appended records.
    now: LocalTime,
    /// Record counts per key, which are the processing results if `count_by_key` is set.
    counts: KeyCounts,
    /// Records of the latest commit, with their offsets, by group and partition. They are saved
    /// before retention or compaction removes them, so that a broker can report their results again
    /// after a failover. Each entry holds at most one batch and does not count toward the size of
    /// the log.
    saved_results: BTreeMap<(u8, u32), Vec<(u64, LogRecord)>>,
    /// The transaction of the latest results, by group and partition.
    transactions: BTreeMap<(u8, u32), TransactionId>,
}

/// A change to the store.
///
/// A change travels to the replicas in one message, so its size must not grow with the store. It is
/// also persisted, so a new variant goes last.
#[payload]
pub enum LogChange {
    /// A record was appended to the given partition.
    Appended(u32, LogRecord),
    /// An offset commit: the group, the start position and the end offset. With
    /// `CommitMode::WithResult`, the same write contains the processing results.
    Committed(u8, PartitionOffset, u64),
    /// Committed offsets were rewound for a replay.
    Replayed {
        /// ID of the replay request.
        id: MessageId,
        /// Groups to rewind, and the offset to rewind each partition to.
        replay: Replay,
    },
    /// Several changes in one atomic write.
    Batch(Vec<LogChange>),
    /// The broker's wall-clock time, which is the timestamp of subsequently appended records.
    Timestamp(LocalTime),
    /// Retention deleted all records of a partition before the given position.
    Deleted(PartitionOffset),
    /// Compaction kept only the latest record per key before the given position.
    Compacted(PartitionOffset),
    /// The record count of a key changed. Only the logs of earlier releases have this change.
    CountUpdated(KeyCount),
    /// The `Produce` request with this ID was accepted. The same write contains its records.
    Produced(MessageId),
    /// The ID of the write that contains the results of a group in a partition.
    Transaction(u8, u32, TransactionId),
    /// A group counted the keys of the records from the position up to the end offset.
    Counted(u8, PartitionOffset, u64),
    /// The counts of the groups that this replay rewinds were set to 0.
    CountsReset(Replay),
}

impl fmt::Display for LogChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LogChange::Appended(partition, record) => write!(f, "{} in p{partition}", record.id),
            LogChange::Committed(0, from, end) => write!(f, "{from} to {end} committed"),
            LogChange::Committed(group, from, end) => {
                write!(f, "{from} to {end} committed by group {group}")
            }
            LogChange::Replayed { replay, .. } => write!(f, "replayed {replay}"),
            LogChange::Batch(changes) => {
                for (index, change) in changes.iter().enumerate() {
                    let comma = if index == 0 { "" } else { ", " };
                    write!(f, "{comma}{change}")?;
                }
                Ok(())
            }
            LogChange::Timestamp(now) => {
                write!(f, "timestamp {}", SimDuration::from_nanos(now.as_nanos().unsigned_abs()))
            }
            LogChange::Deleted(end) => write!(f, "deleted up to {end}"),
            LogChange::Compacted(end) => write!(f, "compacted up to {end}"),
            LogChange::CountUpdated(count) => count.fmt(f),
            LogChange::Produced(id) => write!(f, "output {id}"),
            LogChange::Transaction(.., id) => id.fmt(f),
            LogChange::Counted(..) => f.write_str("keys counted"),
            LogChange::CountsReset(_) => f.write_str("counts reset"),
        }
    }
}

impl LogChange {
    /// Returns `true` if this change contains an offset commit.
    #[must_use]
    pub fn is_offset_commit(&self) -> bool {
        match self {
            LogChange::Committed(..) => true,
            LogChange::Batch(changes) => changes.iter().any(LogChange::is_offset_commit),
            _ => false,
        }
    }
}

impl LogStore {
    /// Returns `true` if the message `id` was ever accepted. The broker uses this check to detect
    /// retransmissions.
    #[must_use]
    pub fn has_accepted(&self, id: MessageId) -> bool {
        self.accepted_ids.contains_from(id.producer, id.seq)
    }

    /// Returns the partitions that have ever received a record, with their numbers.
    pub fn partitions(&self) -> impl Iterator<Item = (u32, &Partition)> {
        let partitions = self.partitions.iter();
        partitions.map(|(number, partition)| (*number, partition))
    }

    /// Returns a partition, or `None` if it has never received a record.
    #[must_use]
    pub fn partition(&self, number: u32) -> Option<&Partition> {
        self.partitions.get(&number)
    }

    /// Returns a group's committed offset in a partition. Returns the log start offset instead if
    /// the group has no commit or its offset is below the log start.
    #[must_use]
    pub fn committed_offset(&self, group: u8, partition: u32) -> u64 {
        let start = self.partition(partition).map_or(0, Partition::start_offset);
        let committed = self.offsets.committed(group, partition);
        committed.unwrap_or(0).max(start)
    }

    /// Returns the offset at which a group resumes in a partition. Returns `None` if the group has
    /// no committed offset there or if the offset is below the log start offset.
    #[must_use]
    pub fn resume_offset(&self, group: u8, partition: u32) -> Option<u64> {
        let start = self.partition(partition).map_or(0, Partition::start_offset);
        let committed = self.offsets.committed(group, partition);
        committed.filter(|offset| *offset >= start)
    }

    /// Returns the starting offset that a replay set for a group without a committed offset. The
    /// result is at least the log start offset.
    #[must_use]
    pub fn replay_start(&self, group: u8, partition: u32) -> Option<u64> {
        let start = self.partition(partition).map_or(0, Partition::start_offset);
        let replay_offset = self.offsets.replay_start(group, partition);
        replay_offset.map(|offset| offset.max(start))
    }

    /// Returns the lowest committed offset of the groups that read a partition.
    #[must_use]
    pub fn min_committed_offset(&self, groups: ConsumerGroups, partition: u32) -> u64 {
        let committed =
            groups.readers(partition).map(|group| self.committed_offset(group, partition));
        committed.min().unwrap_or(0)
    }

    /// Returns the retained records from position `from` up to offset `end` (exclusive), with their
    /// positions.
    pub fn read(
        &self,
        from: PartitionOffset,
        end: u64,
    ) -> impl Iterator<Item = (PartitionOffset, &LogRecord)> {
        let stored_partition = self.partition(from.partition).into_iter();
        stored_partition.flat_map(move |partition| {
            let records = partition.read(from.offset, end);
            records.map(move |(offset, record)| (PartitionOffset { offset, ..from }, record))
        })
    }

    /// Returns the transaction of the latest results of a group in a partition.
    #[must_use]
    pub fn last_transaction(&self, group: u8, partition: u32) -> Option<TransactionId> {
        self.transactions.get(&(group, partition)).copied()
    }

    /// Returns the records of the latest commit of each group in each partition.
    pub fn last_results<'s>(
        &'s self,
    ) -> impl Iterator<Item = (u8, PartitionOffset, &'s LogRecord)> {
        let saved = self.saved_results.iter().flat_map(|(&(group, partition), records)| {
            let result = move |(offset, record): &'s (u64, LogRecord)| {
                let offset = *offset;
                (group, PartitionOffset { partition, offset }, record)
            };
            records.iter().map(result)
        });
        let retained = self.offsets.last_commits();
        let retained = retained
            .filter(|(group, from, _)| !self.saved_results.contains_key(&(*group, from.partition)));
        saved.chain(retained.flat_map(|(group, from, end)| {
            self.read(from, end).map(move |(position, record)| (group, position, record))
        }))
    }

    /// Saves the records of each group's latest commit if they start before `removed_before`,
    /// because retention or compaction may then remove some of them.
    fn save_last_results(&mut self, removed_before: PartitionOffset) {
        for (group, from, end) in self.offsets.last_commits() {
            let key = (group, from.partition);
            if from.partition == removed_before.partition
                && from.offset < removed_before.offset
                && !self.saved_results.contains_key(&key)
            {
                let records = self
                    .read(from, end)
                    .map(|(position, record)| (position.offset, record.clone()));
                self.saved_results.insert(key, records.collect());
            }
        }
    }

    /// Returns the per-key counts, which the broker stores if results are committed with the
    /// offset.
    #[must_use]
    pub const fn counts(&self) -> &KeyCounts {
        &self.counts
    }

    /// Returns the counts that change if a group counts the records from `from` up to `end`.
    pub(super) fn counts_after(&self, group: u8, from: PartitionOffset, end: u64) -> KeyCounts {
        self.counts.incremented(group, self.read(from, end).map(|(_, record)| &record.key))
    }

    /// Returns the number of records ever appended to the partitions `0..partitions`.
    #[must_use]
    pub fn appended_count(&self, partitions: u32) -> u64 {
        self.partitions.range(..partitions).map(|(_, partition)| partition.end_offset()).sum()
    }

    /// Returns the total size of the retained records, in bytes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.partitions.values().map(Partition::bytes).sum()
    }

    /// Returns the consumer lag: the number of retained records that at least one group has not
    /// consumed.
    #[must_use]
    pub fn lag(&self, groups: ConsumerGroups) -> u64 {
        let partitions = self.partitions.keys();
        partitions.map(|partition| self.partition_lag(groups, *partition)).sum()
    }

    /// Returns the consumer lag in one partition.
    #[must_use]
    pub fn partition_lag(&self, groups: ConsumerGroups, partition: u32) -> u64 {
        let min_offset = self.min_committed_offset(groups, partition);
        let partition = self.partition(partition);
        partition.map_or(0, |partition| partition.count_from(min_offset))
    }
}

impl Disk for LogStore {
    type Write = LogChange;

    fn apply(&mut self, change: LogChange) {
        match change {
            LogChange::Appended(partition, record) => {
                let id = record.id;
                self.accepted_ids.insert_from(id.producer, id.seq);
                let partition = self.partitions.entry(partition).or_default();
                partition.append(record, self.now);
            }
            LogChange::Committed(group, from, end) => {
                self.saved_results.remove(&(group, from.partition));
                self.offsets.commit(group, from, end);
            }
            LogChange::Replayed { id, replay } => {
                self.accepted_ids.insert_from(id.producer, id.seq);
                let bounds = |(number, partition): (&u32, &Partition)| {
                    (*number, [partition.start_offset(), partition.end_offset()])
                };
                let bounds = self.partitions.iter().map(bounds).collect();
                // The results of the last commits may not have been reported yet, and their records
                // may never be replayed.
                for partition in Vec::from_iter(self.partitions.keys().copied()) {
                    self.save_last_results(PartitionOffset { partition, offset: u64::MAX });
                }
                self.offsets.rewind(replay, &bounds);
            }
            LogChange::Batch(changes) => {
                for change in changes {
                    self.apply(change);
                }
            }
            LogChange::Timestamp(now) => self.now = now,
            LogChange::Deleted(end) => {
                self.save_last_results(end);
                if let Some(partition) = self.partitions.get_mut(&end.partition) {
                    partition.delete(end.offset);
                }
            }
            LogChange::Compacted(end) => {
                self.save_last_results(end);
                if let Some(partition) = self.partitions.get_mut(&end.partition) {
                    partition.compact(end.offset);
                }
            }
            LogChange::Transaction(group, partition, id) => {
                _ = self.transactions.insert((group, partition), id)
            }
            LogChange::CountUpdated(count) => self.counts.apply(count),
            LogChange::Counted(group, from, end) => {
                for count in self.counts_after(group, from, end).iter() {
                    self.counts.apply(count);
                }
            }
            LogChange::CountsReset(replay) => self.counts.reset(|group| replay.applies_to(group)),
            LogChange::Produced(id) => {
                self.accepted_ids.insert_from(id.producer, id.seq);
            }
        }
    }
}
