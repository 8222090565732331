//! One partition of the log. A record keeps its offset when other records are deleted or compacted
//! away.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use base::batch::batch_len;
use kernel::text::Text;
use kernel::time::LocalTime;
use kernel::wire;
use macros::payload;
use serde::{Deserialize, Serialize};

use crate::{MessageBody, MessageId};

/// A record in the log.
#[payload]
pub struct LogRecord {
    /// Message ID.
    pub id: MessageId,
    /// Record key.
    pub key: Text,
    /// Schema version, starting at 1. An old consumer release may not understand a newer version.
    pub version: u32,
    /// Payload, which is modeled only by its size.
    pub body: MessageBody,
}

/// An append-only sequence of records, addressed by offset.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Partition {
    /// Retained records, sorted by offset. Compaction leaves gaps in the offsets.
    records: VecDeque<StoredRecord>,
    /// Log end offset: the offset of the next appended record.
    end_offset: u64,
    /// Log start offset. All earlier records have been deleted.
    start_offset: u64,
    /// End of the compacted prefix, which holds only the latest record per key.
    compacted_offset: u64,
    bytes: u64,
}

/// A retained record and its metadata.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct StoredRecord {
    offset: u64,
    /// Append time, on the broker's wall clock.
    appended_at: LocalTime,
    bytes: u64,
    record: LogRecord,
}

impl Partition {
    /// Returns the log end offset, which is the offset of the next appended record.
    #[must_use]
    pub const fn end_offset(&self) -> u64 {
        self.end_offset
    }

    /// Returns the log start offset. All earlier records have been deleted.
    #[must_use]
    pub const fn start_offset(&self) -> u64 {
        self.start_offset
    }

    /// Returns the total size of the records, in bytes.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the number of retained records at or after `offset`.
    #[must_use]
    pub fn count_from(&self, offset: u64) -> u64 {
        (self.records.len() - self.index_of(offset)) as u64
    }

    /// Returns the retained records in the range `from..end`, with their offsets.
    pub fn read(&self, from: u64, end: u64) -> impl Iterator<Item = (u64, &LogRecord)> {
        let from = self.index_of(from);
        let end = self.index_of(end);
        let records = self.records.range(from..end.max(from));
        records.map(|stored| (stored.offset, &stored.record))
    }

    /// Returns up to `limit` records with consecutive offsets, starting at or after `from`, and the
    /// offset of the first one. [`batch_len`] limits their size.
    #[must_use]
    pub fn fetch(&self, from: u64, limit: u32) -> (u64, Vec<LogRecord>) {
        let records = self.records.range(self.index_of(from)..);
        let first_offset = records.clone().next().map_or(from, |stored| stored.offset);
        let contiguous = records
            .zip(first_offset..first_offset.saturating_add(limit.into()))
            .take_while(|(stored, offset)| stored.offset == *offset)
            .map(|(stored, _)| &stored.record);
        let count = batch_len(contiguous.clone());
        (first_offset, contiguous.take(count).cloned().collect())
    }

    /// Returns the offset below which retention deletes records. Retention deletes all records
    /// appended before `cutoff`, and then the oldest records until the partition fits in `bytes`.
    #[must_use]
    pub fn retention_offset(&self, cutoff: Option<LocalTime>, bytes: Option<u64>) -> u64 {
        let mut remaining = self.bytes;
        let is_expired = |stored: &&StoredRecord| {
            let exceeds_size = bytes.is_some_and(|bytes| remaining > bytes);
            remaining -= stored.bytes;
            exceeds_size || cutoff.is_some_and(|before| stored.appended_at < before)
        };
        let last_expired = self.records.iter().take_while(is_expired).last();
        last_expired.map_or(0, |stored| stored.offset + 1)
    }

    /// Returns `true` if more than half of the records before `end` have not been compacted yet.
    #[must_use]
    pub fn needs_compaction(&self, end: u64) -> bool {
        let compacted_count = self.index_of(self.compacted_offset);
        let record_count = self.index_of(end);
        record_count > 2 * compacted_count
    }

    /// Returns the records that compaction up to `end` would remove, with their offsets. A record
    /// is superseded if a later record before `end` has the same key.
    pub fn superseded_records(&self, end: u64) -> impl Iterator<Item = (u64, &LogRecord)> {
        let mut later_keys = BTreeSet::new();
        let before = self.records.range(..self.index_of(end)).rev();
        before.filter_map(move |StoredRecord { offset, record, .. }| {
            (!later_keys.insert(&record.key)).then_some((*offset, record))
        })
    }

    /// Returns the index in `records` of the first record at or after `offset`.
    fn index_of(&self, offset: u64) -> usize {
        self.records.partition_point(|stored| stored.offset < offset)
    }
}

/// Mutations, which the store performs when it applies a change.
impl Partition {
    pub(super) fn append(&mut self, record: LogRecord, appended_at: LocalTime) {
        let offset = self.end_offset;
        let bytes = wire::size(&record) as u64;
        self.end_offset += 1;
        self.bytes += bytes;
        self.records.push_back(StoredRecord { offset, appended_at, bytes, record });
    }

    pub(super) fn delete(&mut self, end: u64) {
        for stored in self.records.drain(..self.index_of(end)) {
            self.bytes -= stored.bytes;
        }
        self.start_offset = self.start_offset.max(end);
    }

    pub(super) fn compact(&mut self, end: u64) {
        let superseded_offsets: BTreeSet<u64> =
            self.superseded_records(end).map(|(offset, _)| offset).collect();
        self.records.retain(|stored| !superseded_offsets.contains(&stored.offset));
        self.bytes = self.records.iter().map(|stored| stored.bytes).sum();
        self.compacted_offset = end;
    }
}
