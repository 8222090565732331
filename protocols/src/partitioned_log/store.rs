//! The log itself, in memory and on the disk of the broker.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;
use sim_core::kernel::text::Text;

use super::group::Groups;
use super::offsets::Offsets;
use super::partition::Partition;
use super::tally::{Count, Tally};
use crate::messaging::{Body, MessageId, Position, Producing, Replay};
use crate::seen::Seen;

/// A record of the log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Record {
    /// The name of the message.
    pub id: MessageId,
    /// What it is about.
    pub key: Text,
    /// Its version, from 1: an old release of a consumer may not know a new one.
    pub version: u32,
    /// What it takes besides.
    pub body: Body,
}

/// All partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Store {
    /// Those that have had a record.
    partitions: BTreeMap<u32, Partition>,
    /// Up to where groups have read them.
    offsets: Offsets,
    accepted: Seen<Producing>,
    /// What the wall clock said last, if that was written down.
    now: LocalTime,
    /// The results, if they are counts.
    tally: Tally,
    /// Records of the last commit of a group in a partition, by offset, saved from retention: a broker that takes over announces their
    /// results again. They are one batch at most, and no longer count as part of the log.
    saved: BTreeMap<(u8, u32), Vec<(u64, Record)>>,
}

/// What changes in it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Change {
    /// A record comes in, at the end of this partition.
    Appended(u32, Record),
    /// This group has read from this position up to this offset, and what came of it is in the same write if the settings say so.
    Committed(u8, Position, u64),
    /// Groups read once more.
    Replayed {
        /// Who asks for it, by the name of the demand.
        id: MessageId,
        /// Which, and from which offset of each partition on.
        replay: Replay,
    },
    /// All of these, in one write.
    Together(Vec<Change>),
    /// It is so late, on the wall clock of the broker: records that come in from here on have this age.
    Time(LocalTime),
    /// Retention is over for all records of a partition before this offset.
    Deleted(Position),
    /// Of the records of a partition before this offset only the last of each key stays.
    Compacted(Position),
    /// So many records of a key are counted.
    Counted(Count),
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Appended(partition, record) => write!(f, "{} in p{partition}", record.id),
            Change::Committed(0, from, upto) => write!(f, "{from} to {upto} committed"),
            Change::Committed(group, from, upto) => {
                write!(f, "{from} to {upto} committed by group {group}")
            }
            Change::Replayed { replay, .. } => write!(f, "replayed {replay}"),
            Change::Together(changes) => {
                for (place, change) in changes.iter().enumerate() {
                    let comma = if place == 0 { "" } else { ", " };
                    write!(f, "{comma}{change}")?;
                }
                Ok(())
            }
            Change::Time(now) => {
                write!(f, "at {}", Span::from_nanos(now.as_nanos().unsigned_abs()))
            }
            Change::Deleted(upto) => write!(f, "deleted up to {upto}"),
            Change::Compacted(upto) => write!(f, "compacted up to {upto}"),
            Change::Counted(count) => count.fmt(f),
        }
    }
}

impl Change {
    /// Does it say up to where a group has read?
    #[must_use]
    pub fn is_offset(&self) -> bool {
        match self {
            Change::Committed(..) => true,
            Change::Together(changes) => changes.iter().any(Change::is_offset),
            _ => false,
        }
    }
}

impl Store {
    /// Has it ever taken this message? Producers send again what was not confirmed.
    #[must_use]
    pub fn knows(&self, id: MessageId) -> bool {
        self.accepted.contains_from(id.producer, id.number)
    }

    /// The partitions that have had a record, with their numbers.
    pub fn partitions(&self) -> impl Iterator<Item = (u32, &Partition)> {
        let partitions = self.partitions.iter();
        partitions.map(|(number, partition)| (*number, partition))
    }

    /// One of them.
    #[must_use]
    pub fn partition(&self, number: u32) -> Option<&Partition> {
        self.partitions.get(&number)
    }

    /// A group has read what is there before this offset of a partition.
    #[must_use]
    pub fn committed(&self, group: u8, partition: u32) -> u64 {
        let start = self.partition(partition).map_or(0, Partition::start);
        let committed = self.offsets.committed(group, partition);
        committed.unwrap_or(0).max(start)
    }

    /// Where a group reads on in this partition; `None` if it has no offset there, or what is behind that offset is deleted.
    #[must_use]
    pub fn offset(&self, group: u8, partition: u32) -> Option<u64> {
        let start = self.partition(partition).map_or(0, Partition::start);
        let committed = self.offsets.committed(group, partition);
        committed.filter(|offset| *offset >= start)
    }

    /// Where a group begins in this partition that has no offset, if the log was replayed to it: with the first record from there on that
    /// is not deleted.
    #[must_use]
    pub fn replayed(&self, group: u8, partition: u32) -> Option<u64> {
        let start = self.partition(partition).map_or(0, Partition::start);
        let replayed = self.offsets.replayed(group, partition);
        replayed.map(|offset| offset.max(start))
    }

    /// All these groups have read what is before this offset of a partition.
    #[must_use]
    pub fn read_by_all(&self, groups: Groups, partition: u32) -> u64 {
        let committed = groups
            .numbers()
            .map(|group| self.committed(group, partition));
        committed.min().unwrap_or(0)
    }

    /// The records from this position up to this offset that are there, and where each stands.
    pub fn read(&self, from: Position, upto: u64) -> impl Iterator<Item = (Position, &Record)> {
        let known = self.partition(from.partition).into_iter();
        known.flat_map(move |partition| {
            let records = partition.read(from.offset, upto);
            records.map(move |(offset, record)| (Position { offset, ..from }, record))
        })
    }

    /// The records whose results were written last, for each group and of each partition.
    pub fn last_results<'s>(&'s self) -> impl Iterator<Item = (u8, Position, &'s Record)> {
        let saved = self
            .saved
            .iter()
            .flat_map(|(&(group, partition), records)| {
                let result = move |(offset, record): &'s (u64, Record)| {
                    let offset = *offset;
                    (group, Position { partition, offset }, record)
                };
                records.iter().map(result)
            });
        let retained = self.offsets.last();
        let retained =
            retained.filter(|(group, from, _)| !self.saved.contains_key(&(*group, from.partition)));
        saved.chain(retained.flat_map(|(group, from, upto)| {
            self.read(from, upto)
                .map(move |(at, record)| (group, at, record))
        }))
    }

    /// Saves the records of the last commits, before some that lie before this position go.
    fn save_last_results(&mut self, gone: Position) {
        for (group, from, upto) in self.offsets.last() {
            let key = (group, from.partition);
            if from.partition == gone.partition
                && from.offset < gone.offset
                && !self.saved.contains_key(&key)
            {
                let records = self
                    .read(from, upto)
                    .map(|(at, record)| (at.offset, record.clone()));
                self.saved.insert(key, records.collect());
            }
        }
    }

    /// What the group has counted, if its results are written here.
    #[must_use]
    pub const fn tally(&self) -> &Tally {
        &self.tally
    }

    /// How many records have come in.
    #[must_use]
    pub fn appended(&self) -> u64 {
        self.partitions.values().map(Partition::end).sum()
    }

    /// How many bytes its records take.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.partitions.values().map(Partition::bytes).sum()
    }

    /// How many records one of these groups has not read.
    #[must_use]
    pub fn lag(&self, groups: Groups) -> u64 {
        let partitions = self.partitions.keys();
        partitions.map(|it| self.lag_of(groups, *it)).sum()
    }

    /// The same of one partition.
    #[must_use]
    pub fn lag_of(&self, groups: Groups, partition: u32) -> u64 {
        let read = self.read_by_all(groups, partition);
        let partition = self.partition(partition);
        partition.map_or(0, |partition| partition.count_from(read))
    }
}

impl Disk for Store {
    type Write = Change;

    fn apply(&mut self, change: Change) {
        match change {
            Change::Appended(partition, record) => {
                let id = record.id;
                self.accepted.insert_from(id.producer, id.number);
                let partition = self.partitions.entry(partition).or_default();
                partition.append(record, self.now);
            }
            Change::Committed(group, from, upto) => {
                self.saved.remove(&(group, from.partition));
                self.offsets.commit(group, from, upto);
            }
            Change::Replayed { id, replay } => {
                self.accepted.insert_from(id.producer, id.number);
                let there = |(number, partition): (&u32, &Partition)| {
                    (*number, [partition.start(), partition.end()])
                };
                let there = self.partitions.iter().map(there).collect();
                self.offsets.rewind(replay, &there);
                // Deleted records are not replayed, so their results must still be announced after a failover.
                for ((group, partition), records) in &mut self.saved {
                    let start = self.partitions.get(partition).map_or(0, Partition::start);
                    records.retain(|(offset, _)| !replay.is_for(*group) || *offset < start);
                }
            }
            Change::Together(changes) => {
                for change in changes {
                    self.apply(change);
                }
            }
            Change::Time(now) => self.now = now,
            Change::Deleted(upto) => {
                self.save_last_results(upto);
                if let Some(partition) = self.partitions.get_mut(&upto.partition) {
                    partition.delete(upto.offset);
                }
            }
            Change::Compacted(upto) => {
                self.save_last_results(upto);
                if let Some(partition) = self.partitions.get_mut(&upto.partition) {
                    partition.compact(upto.offset);
                }
            }
            Change::Counted(count) => self.tally.apply(count),
        }
    }
}
