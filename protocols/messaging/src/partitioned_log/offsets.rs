//! The committed offsets of consumer groups, which are stored in a separate log.
//!
//! Source: Kafka's `__consumer_offsets` topic. Each commit is a record whose key is the group and
//! the partition. The offsets log is compacted immediately, so it holds only the latest record per
//! key. It is stored on the same disks as the data log. After a restart or a failover, groups
//! resume from the stored offsets.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{PartitionOffset, Replay};

/// The policy for choosing a group's starting offset (`auto.offset.reset`). It applies if the group
/// has no committed offset in a partition, or if retention has deleted the records at that offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum OffsetReset {
    /// The oldest retained record.
    Earliest,
    /// The end of the partition.
    Latest,
    /// No automatic reset. The consumers stop until the offset is set explicitly.
    None,
}

/// The latest commit of each group in each partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CommittedOffsets {
    commits: BTreeMap<(u8, u32), CommittedRange>,
    /// Starting offsets that a replay has set, by group and partition. They apply only to groups
    /// without a committed offset. Group 0 stands for all groups. Only the partitions that existed
    /// at the time of the replay have an entry.
    replay_start: BTreeMap<u8, BTreeMap<u32, u64>>,
}

/// The offset range `from..end` of a commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct CommittedRange {
    from: u64,
    end: u64,
}

impl CommittedOffsets {
    /// Returns a group's committed offset in a partition, or `None` if the group has never
    /// committed one.
    #[must_use]
    pub fn committed(&self, group: u8, partition: u32) -> Option<u64> {
        let range = self.commits.get(&(group, partition));
        range.map(|range| range.end)
    }

    /// Returns the starting offset that a replay set for a group without a committed offset.
    /// Returns `None` if no replay applies to the group.
    #[must_use]
    pub fn replay_start(&self, group: u8, partition: u32) -> Option<u64> {
        let start_offsets = self.replay_start.get(&group).or(self.replay_start.get(&0))?;
        Some(start_offsets.get(&partition).copied().unwrap_or(0))
    }

    /// Returns the latest commit of each group in each partition. Each item is
    /// `(group, start position, end offset)`.
    pub fn last_commits(&self) -> impl Iterator<Item = (u8, PartitionOffset, u64)> + '_ {
        self.commits.iter().map(|((group, partition), range)| {
            let partition = *partition;
            let offset = range.from;
            (*group, PartitionOffset { partition, offset }, range.end)
        })
    }

    pub(super) fn commit(&mut self, group: u8, from: PartitionOffset, end: u64) {
        let range = CommittedRange { from: from.offset, end };
        self.commits.insert((group, from.partition), range);
    }

    /// Rewinds the offsets of the replayed groups in all partitions. `bounds` holds the log start
    /// offset and the log end offset of each partition.
    pub(super) fn rewind(&mut self, replay: Replay, bounds: &BTreeMap<u32, [u64; 2]>) {
        let start_offset = |(partition, [start, end]): (&u32, &[u64; 2])| {
            (*partition, replay.start_offset.clamp(*start, *end))
        };
        if replay.group == 0 {
            self.replay_start.clear();
        }
        self.replay_start.insert(replay.group, bounds.iter().map(start_offset).collect());
        let commits = self.commits.iter_mut();
        for ((_, partition), range) in commits.filter(|((group, _), _)| replay.applies_to(*group)) {
            let start = bounds.get(partition).map_or(0, |[start, _]| *start);
            let offset = range.end.min(replay.start_offset).max(start);
            *range = CommittedRange { from: offset, end: offset };
        }
    }
}
