//! A stream aggregation that counts the processed records per key.
//!
//! Source: Wang et al. 2021 ("Consistency and completeness: rethinking distributed stream
//! processing in Apache Kafka"). The counts are correct only if they are updated atomically with
//! the committed offset.

use alloc::collections::BTreeMap;
use core::fmt;

use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;
use serde::{Deserialize, Serialize};

use crate::MessageEvent;

/// Record counts by consumer group and key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct KeyCounts(BTreeMap<(u8, Text), u64>);

/// A group's running count of the processed records for one key.
#[payload]
pub struct KeyCount {
    /// Record key.
    pub key: Text,
    /// Number of processed records.
    pub count: u64,
    /// Group number, or 0 if there is only one group.
    pub group: u8,
}

impl fmt::Display for KeyCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "count[{}] = {}", self.key, self.count)?;
        match self.group {
            0 => Ok(()),
            group => write!(f, " in group {group}"),
        }
    }
}

impl KeyCount {
    /// Returns the event that reports this count. `partition` is the partition whose leader stores
    /// the count, if any.
    pub(super) fn into_event(self, partition: Option<u32>) -> MessageEvent {
        let KeyCount { key, count, group } = self;
        MessageEvent::Counted { key, count, group, partition }
    }
}

impl Disk for KeyCounts {
    type Write = KeyCount;

    fn apply(&mut self, KeyCount { key, count, group }: KeyCount) {
        self.0.insert((group, key), count);
    }
}

impl KeyCounts {
    /// Returns an iterator over all counts.
    pub fn iter(&self) -> impl Iterator<Item = KeyCount> + '_ {
        let counts = self.0.iter();
        counts.map(|((group, key), count)| KeyCount {
            key: key.clone(),
            count: *count,
            group: *group,
        })
    }

    /// Sets the counts of the selected groups to 0. Their keys stay, so that they are reported.
    pub(super) fn reset(&mut self, is_selected: impl Fn(u8) -> bool) {
        for (_, count) in self.0.iter_mut().filter(|((group, _), _)| is_selected(*group)) {
            *count = 0;
        }
    }

    /// Returns the counts that result from incrementing each key in `keys` for `group`. The result
    /// contains only those keys, and `self` is not modified.
    #[must_use]
    pub fn incremented<'a>(
        &self,
        group: u8,
        keys: impl IntoIterator<Item = &'a Text>,
    ) -> KeyCounts {
        let mut changed = BTreeMap::new();
        for key in keys {
            let group_and_key = (group, key.clone());
            let old_count = self.0.get(&group_and_key).copied().unwrap_or(0);
            *changed.entry(group_and_key).or_insert(old_count) += 1;
        }
        KeyCounts(changed)
    }
}
