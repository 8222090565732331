//! Time-based retention, size-based retention and log compaction.
//!
//! Source: Kafka's `retention.ms`, `retention.bytes` and `cleanup.policy=compact`. There are no
//! segments, so a record is removed as soon as it is eligible. Compaction skips records that some
//! group has not consumed, so that no group misses an update. Retention deletes such records unless
//! `keep_unconsumed` is set.

use alloc::vec::Vec;

use kernel::prelude::*;

use super::group::ConsumerGroups;
use super::partition::LogRecord;
use super::store::{LogChange, LogStore};
use crate::{IndicationOnly, MessageEvent, Messaging, PartitionOffset, RemovalReason};

/// The retention and compaction settings of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, macros::Settings)]
pub struct Retention {
    /// Retention time, on the broker's wall clock. Default: unlimited.
    #[setting(name = "time")]
    pub max_age: Option<SimDuration>,
    /// Maximum size of a partition; the oldest records are deleted first. Default: unlimited.
    #[setting(name = "bytes", size)]
    pub max_bytes: Option<u64>,
    /// Whether unconsumed records are exempt from deletion.
    ///
    /// Such records stay until every group has consumed them, even if they exceed `max_age` or
    /// `max_bytes`.
    #[setting(name = "keep_unread", default = false)]
    pub keep_unconsumed: bool,
    /// Whether to keep only the last consumed record of each key (log compaction).
    #[setting(default = false)]
    pub compact: bool,
}

impl Retention {
    pub(super) const fn is_enabled(&self) -> bool {
        self.max_age.is_some() || self.max_bytes.is_some() || self.compact
    }

    /// Returns the changes that delete the records beyond the retention limits and compact the
    /// partitions that need it. Reports the affected records as removed, so the caller must write
    /// the changes.
    pub(super) fn clean<P: Protocol<Offers = IndicationOnly<Messaging>>>(
        &self,
        store: &LogStore,
        groups: ConsumerGroups,
        fx: &mut impl Effects<P>,
    ) -> Vec<LogChange> {
        if !self.is_enabled() {
            return Vec::new();
        }
        let cutoff = self.max_age.map(|max_age| {
            let max_age = i64::try_from(max_age.as_nanos()).unwrap_or(i64::MAX);
            LocalTime::from_nanos(fx.now().as_nanos().saturating_sub(max_age))
        });
        let mut removed: Vec<(LogRecord, RemovalReason)> = Vec::new();
        let mut changes = Vec::new();
        for (number, partition) in store.partitions() {
            let position = |offset| PartitionOffset { partition: number, offset };
            let committed = store.min_committed_offset(groups, number);
            let mut delete_before = partition.retention_offset(cutoff, self.max_bytes);
            if self.keep_unconsumed {
                delete_before = delete_before.min(committed);
            }
            let deleted = partition.read(0, delete_before);
            let previous_len = removed.len();
            removed.extend(deleted.map(|(_, record)| (record.clone(), RemovalReason::Deleted)));
            if removed.len() > previous_len {
                changes.push(LogChange::Deleted(position(delete_before)));
            } else if self.compact && partition.needs_compaction(committed) {
                let superseded = partition.superseded_records(committed);
                removed.extend(
                    superseded.map(|(_, record)| (record.clone(), RemovalReason::Compacted)),
                );
                changes.push(LogChange::Compacted(position(committed)));
            }
        }
        // Report the removals before the write. A crash can then cause a duplicate report, but
        // never a missing one.
        for (LogRecord { id, .. }, reason) in removed {
            fx.indicate(MessageEvent::Removed { id, reason, failures: 0 });
        }
        changes
    }
}
