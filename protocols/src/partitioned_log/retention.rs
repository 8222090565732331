//! Time-based retention, size-based retention and log compaction.
//!
//! Source: Kafka's `retention.ms`, `retention.bytes` and `cleanup.policy=compact`. There are no segments, so a record
//! is removed as soon as it is eligible. Compaction skips records that some group has not consumed, so that no group
//! misses an update. Retention deletes such records unless `keep_unconsumed` is set.

use alloc::vec::Vec;

use sim_core::kernel::prelude::*;

use super::broker::Broker;
use super::store::{LogChange, LogRecord};
use crate::messaging::{MessageEvent, PartitionOffset, RemovalReason};

/// The retention and compaction settings of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Retention {
    /// Maximum age of a record, on the broker's wall clock. `None` means unlimited.
    pub max_age: Option<SimDuration>,
    /// Maximum size of a partition, in bytes. `None` means unlimited.
    pub max_bytes: Option<u64>,
    /// Whether to keep records beyond these limits until every group has consumed them.
    pub keep_unconsumed: bool,
    /// Whether to remove a record once a later record has the same key.
    pub compact: bool,
}

impl Retention {
    pub(super) const fn is_limited(&self) -> bool {
        self.max_age.is_some() || self.max_bytes.is_some() || self.compact
    }
}

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Lets go what need not stay.
    pub(super) fn apply_retention(&mut self, fx: &mut impl Effects<Self>) {
        let retention = self.settings.retention.clone();
        if !retention.is_limited() {
            return;
        }
        let cutoff = retention.max_age.map(|time| {
            let time = i64::try_from(time.as_nanos()).unwrap_or(i64::MAX);
            LocalTime::from_nanos(fx.now().as_nanos().saturating_sub(time))
        });
        let mut removed: Vec<(LogRecord, RemovalReason)> = Vec::new();
        let mut changes = Vec::new();
        for (number, partition) in self.store.partitions() {
            let at = |offset| PartitionOffset {
                partition: number,
                offset,
            };
            let committed = self.store.min_committed(self.settings.groups, number);
            let mut delete_before = partition.retention_offset(cutoff, retention.max_bytes);
            if retention.keep_unconsumed {
                delete_before = delete_before.min(committed);
            }
            let deleted = partition.read(0, delete_before);
            let before = removed.len();
            removed.extend(deleted.map(|(_, record)| (record.clone(), RemovalReason::Deleted)));
            if removed.len() > before {
                changes.push(LogChange::Deleted(at(delete_before)));
            } else if retention.compact && partition.needs_compaction(committed) {
                let replaced = partition.superseded(committed);
                removed
                    .extend(replaced.map(|(_, record)| (record.clone(), RemovalReason::Replaced)));
                changes.push(LogChange::Compacted(at(committed)));
            }
        }
        // It says so first: after a crash it may say it again, but never forgets to.
        for (LogRecord { id, .. }, reason) in removed {
            let failures = 0;
            fx.indicate(MessageEvent::Ended {
                id,
                reason,
                failures,
            });
        }
        self.write(changes, fx);
    }
}
