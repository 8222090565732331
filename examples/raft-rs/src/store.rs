//! The `Storage` of raft-rs, kept in memory and backed by a write-ahead log.

use protobuf::Message as _;
use raft::prelude::*;
use raft::{GetEntriesContext, Result, StorageError};
use stormglass::adapter::{self, Log};
use stormglass::prelude::payload;

/// A record of the write-ahead log, with values in their protobuf encoding.
#[payload]
pub enum Record {
    Snapshot(Vec<u8>),
    Compact(Vec<u8>),
    Entry(Vec<u8>),
    HardState(Vec<u8>),
}

pub struct Store {
    /// Each element is one atomic write.
    pub log: Log<Vec<Record>>,
    /// The last applied entry and the configuration at that point. The state machine has no other
    /// state.
    pub applied: SnapshotMetadata,
    /// The position that precedes `entries`.
    base: SnapshotMetadata,
    entries: Vec<Entry>,
    hard_state: HardState,
}

impl Store {
    pub fn open(storage: &adapter::Storage, voters: u32) -> Store {
        let (log, writes) = Log::open(storage, "wal");
        let mut base = SnapshotMetadata::default();
        base.mut_conf_state().voters = (1..=voters.into()).collect();
        let mut store = Store {
            log,
            applied: base.clone(),
            base,
            entries: Vec::new(),
            hard_state: HardState::default(),
        };
        writes.iter().flatten().for_each(|it| store.replay(it));
        store
    }

    /// Writes the contents of a `Ready`, without syncing them.
    pub fn save(&mut self, ready: &Ready) {
        let snapshot = ready.snapshot().metadata.iter().map(encode).map(Record::Snapshot);
        let entries = ready.entries().iter().map(encode).map(Record::Entry);
        let hard_state = ready.hs().map(encode).map(Record::HardState);
        self.write(snapshot.chain(entries).chain(hard_state).collect());
    }

    /// Discards the applied entries.
    pub fn compact(&mut self) {
        self.write(vec![Record::Compact(encode(&self.applied))]);
    }

    fn write(&mut self, records: Vec<Record>) {
        if !records.is_empty() {
            records.iter().for_each(|record| self.replay(record));
            self.log.append(&records);
        }
    }

    fn replay(&mut self, record: &Record) {
        match record {
            Record::Snapshot(bytes) | Record::Compact(bytes) => {
                self.base = SnapshotMetadata::parse_from_bytes(bytes).unwrap();
                self.applied = self.base.clone();
                let keeps_suffix = matches!(record, Record::Compact(_));
                self.entries.retain(|it| keeps_suffix && it.index > self.base.index);
            }
            Record::Entry(bytes) => {
                let entry = Entry::parse_from_bytes(bytes).unwrap();
                self.entries.truncate((entry.index - self.base.index - 1) as usize);
                self.entries.push(entry);
            }
            Record::HardState(bytes) => {
                self.hard_state = HardState::parse_from_bytes(bytes).unwrap()
            }
        }
    }
}

fn encode(value: &impl protobuf::Message) -> Vec<u8> {
    value.write_to_bytes().unwrap()
}

impl Storage for Store {
    fn initial_state(&self) -> Result<RaftState> {
        let members = self.applied.get_conf_state().clone();
        Ok(RaftState::new(self.hard_state.clone(), members))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        let first = self.base.index + 1;
        let start = low.checked_sub(first).ok_or(StorageError::Compacted)?;
        let mut entries = self.entries[start as usize..(high - first) as usize].to_vec();
        raft::util::limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> Result<u64> {
        let offset = index.checked_sub(self.base.index).ok_or(StorageError::Compacted)?;
        let mut terms = [self.base.term].into_iter().chain(self.entries.iter().map(|it| it.term));
        Ok(terms.nth(offset as usize).ok_or(StorageError::Unavailable)?)
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.base.index + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.base.index + self.entries.len() as u64)
    }

    fn snapshot(&self, _: u64, _: u64) -> Result<Snapshot> {
        let mut snapshot = Snapshot::default();
        snapshot.set_metadata(self.applied.clone());
        Ok(snapshot)
    }
}
