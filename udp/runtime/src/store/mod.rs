//! Stable storage in an embedded database, with one file for all processes of an event loop.
//!
//! Each process has a snapshot and an ordered log of later writes. The file also records its
//! cluster, protocol, links and processes, and each process's incarnation. The store rejects a file
//! that might be missing the last commit, because a process that has lost state is more dangerous
//! than one that does not start.
//!
//! **Incarnation numbers are never reused**, even if the file is restored from an older copy. The
//! host's clock provides a lower bound for the next incarnation number. If a number were reused,
//! peers would mistake the new incarnation for the old one and drop its messages.
//!
//! **Each commit consists of two transactions**, and the second is empty. The database keeps the
//! roots of its last two transactions. If the newer root fails its checksum, the database assumes a
//! crash during a commit and falls back to the older root. Bit rot in the newer root has the same
//! effect, so it would silently undo the last commit. The empty transaction prevents this: once it
//! is durable, both roots point to the same data.

mod error;
mod file;
mod owner;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use engine::sim::BootState;
use kernel::id::NodeId;
use kernel::wire::{decode, encode};
use redb::{
    Database, Durability, ReadableDatabase, ReadableTable, Table, TableDefinition, WriteTransaction,
};
use serde::{Deserialize, Serialize};

use crate::clock;
use crate::clock_sync::Alignment;

pub use error::StoreError;
use error::{InternalError, InternalResult};
use owner::Owner;
pub use owner::{DiskSettings, Identity};

/// Stable storage for the processes of one event loop.
///
/// If a mutating call fails, the file may or may not contain the change. The store then rejects all
/// further calls, because the disk state after a failed sync is unknown. Reopen the store to
/// continue.
#[derive(Debug)]
pub struct Store {
    path: PathBuf,
    database: Database,
    nodes: BTreeMap<NodeId, NodeMetadata>,
    /// Uncommitted writes, in order.
    pending: Vec<(NodeId, Vec<u8>)>,
    is_poisoned: bool,
    /// Lower bound on new incarnation numbers, derived from the wall clock. It does not apply to a
    /// process's first incarnation, which is always 0.
    min_incarnation: u32,
}

/// The run in which a node last took part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunRecord {
    /// Time zero of the run on this host's wall clock, in nanoseconds since the Unix epoch.
    pub epoch: i64,
    /// The relation of that time to the time of the run.
    pub alignment: Alignment,
    /// The first event number of the node's latest process, which identifies its recording.
    pub number_offset: u64,
}

/// The mode in which to open a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// The processes have never run. Creates the file, which must not exist.
    Fresh,
    /// The processes may have run before. The file must exist.
    Existing,
    /// The processes have run before but lost their storage. Creates the file, which must not
    /// exist. Peers see new incarnations.
    Lost,
}

/// Per-process metadata.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct NodeMetadata {
    /// Lower bound on the next incarnation number, or 0 if the process has never started.
    next_incarnation: u32,
    /// Sequence number of the first write after the snapshot.
    first_write: u64,
    /// Sequence number of the next write.
    next_write: u64,
    has_snapshot: bool,
}

const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");
/// The key of the [`RunRecord`].
const RUN: &str = "run";
/// Metadata by process: next incarnation, first write, next write, and whether a snapshot exists.
const NODES: TableDefinition<u32, (u32, u64, u64, bool)> = TableDefinition::new("nodes");
const SNAPSHOTS: TableDefinition<u32, &[u8]> = TableDefinition::new("snapshots");
/// Writes, keyed by process and sequence number.
const WRITES: TableDefinition<(u32, u64), &[u8]> = TableDefinition::new("writes");

impl Store {
    /// Opens or creates the file and locks it exclusively. `decodes` returns whether the protocol
    /// can read the disk of a process.
    ///
    /// # Errors
    /// Fails if the file is unexpectedly missing or present, is corrupted, has another owner, or
    /// does not decode. The whole file is read and verified, and a rejected one is not modified.
    pub fn open(
        path: &Path,
        identity: &Identity,
        nodes: &[NodeId],
        mode: OpenMode,
        decodes: &mut dyn FnMut(&BootState) -> bool,
    ) -> Result<Store, StoreError> {
        let mut sorted = nodes.to_vec();
        sorted.sort();
        sorted.dedup();
        assert_eq!(sorted.len(), nodes.len(), "the node list must not contain duplicates");
        let owner = Owner { identity: identity.clone(), nodes: sorted };
        let result = match mode {
            OpenMode::Fresh => Store::create(path, &owner, 0),
            OpenMode::Lost => Store::create(path, &owner, 1),
            OpenMode::Existing => Store::open_existing(path, &owner, decodes),
        };
        result.map_err(|error| error.with_path(path))
    }

    /// Starts the next incarnation of a process. The incarnation number has never been used and is
    /// durable on return.
    ///
    /// Also commits all pending writes.
    ///
    /// # Errors
    /// Fails if the commit fails or the incarnation numbers are exhausted.
    pub fn begin_incarnation(&mut self, node: NodeId) -> Result<BootState, StoreError> {
        let boot_states = self.begin_incarnations(&[node])?;
        Ok(boot_states.into_iter().next().expect("there should be one boot state per node"))
    }

    /// Starts the next incarnation of several processes in one commit.
    ///
    /// # Errors
    /// See [`Store::begin_incarnation`]. On error, no incarnation has started.
    pub fn begin_incarnations(&mut self, nodes: &[NodeId]) -> Result<Vec<BootState>, StoreError> {
        let next = |node: &NodeId| match self.metadata(*node).next_incarnation {
            0 => 0,
            lower_bound => lower_bound.max(self.min_incarnation),
        };
        let incarnations: Vec<u32> = nodes.iter().map(next).collect();
        for (node, incarnation) in nodes.iter().zip(&incarnations) {
            if incarnation.checked_add(1).is_none() {
                let path = self.path.clone();
                let node = *node;
                return Err(StoreError::IncarnationsExhausted { path, node });
            }
        }
        self.transact(|_, metadata_by_node| {
            for (node, incarnation) in nodes.iter().zip(&incarnations) {
                metadata_mut(metadata_by_node, *node).next_incarnation = incarnation + 1;
            }
            Ok(())
        })?;
        let boot_state = |(node, incarnation): (&NodeId, u32)| {
            self.read(*node, incarnation).map_err(|error| error.with_path(&self.path))
        };
        nodes.iter().zip(incarnations).map(boot_state).collect()
    }

    /// Records that a running process has started `incarnation`. Durable on return.
    ///
    /// # Errors
    /// Fails if the commit fails.
    pub fn record_incarnation(&mut self, node: NodeId, incarnation: u32) -> Result<(), StoreError> {
        self.transact(|_, metadata_by_node| {
            metadata_mut(metadata_by_node, node).next_incarnation = incarnation.saturating_add(1);
            Ok(())
        })
    }

    /// Returns the run that was last saved, if any.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn run(&self) -> Result<Option<RunRecord>, StoreError> {
        let read = || -> InternalResult<_> {
            let table = self.database.begin_read()?.open_table(META)?;
            let bytes = table.get(RUN)?;
            let invalid = || InternalError::corrupted("the run record is invalid");
            bytes.map(|it| decode(it.value()).ok_or_else(invalid)).transpose()
        };
        read().map_err(|error| error.with_path(&self.path))
    }

    /// Saves the current run. Durable on return.
    ///
    /// # Errors
    /// Fails if the commit fails.
    pub fn save_run(&mut self, run: &RunRecord) -> Result<(), StoreError> {
        self.transact(|tables, _| {
            tables.meta.insert(RUN, encode(run).as_slice())?;
            Ok(())
        })
    }

    /// Buffers a write for a process. The write becomes durable with the next commit.
    pub fn write(&mut self, node: NodeId, bytes: &[u8]) {
        assert!(self.nodes.contains_key(&node), "{node} does not belong to this store");
        self.pending.push((node, bytes.to_vec()));
    }

    /// Atomically makes all pending writes durable. Does no I/O if there are none.
    ///
    /// # Errors
    /// Fails if the writes cannot be persisted.
    pub fn commit(&mut self) -> Result<(), StoreError> {
        if self.pending.is_empty() && !self.is_poisoned {
            return Ok(());
        }
        self.transact(|_, _| Ok(()))
    }

    /// Returns the number of writes since the process's snapshot, including uncommitted ones.
    #[must_use]
    pub fn write_count(&self, node: NodeId) -> u64 {
        let metadata = self.metadata(node);
        let pending = self.pending.iter().filter(|(writer, _)| *writer == node).count();
        metadata.next_write - metadata.first_write
            + u64::try_from(pending).expect("the write count should fit in a u64")
    }

    /// Returns the number of writes that the process has ever committed to this file.
    #[must_use]
    pub fn committed_writes(&self, node: NodeId) -> u64 {
        self.metadata(node).next_write
    }

    /// Replaces all writes of a process, including uncommitted ones, with a snapshot. Durable on
    /// return.
    ///
    /// # Errors
    /// Fails if the commit fails.
    pub fn compact(&mut self, node: NodeId, snapshot: &[u8]) -> Result<(), StoreError> {
        self.transact(|tables, metadata_by_node| {
            tables.delete_writes(node, metadata_mut(metadata_by_node, node))?;
            tables.snapshots.insert(node.0, snapshot)?;
            metadata_mut(metadata_by_node, node).has_snapshot = true;
            Ok(())
        })
    }

    /// Erases a process's data, as if its disk had been replaced, but keeps its incarnation number.
    /// Durable on return.
    ///
    /// # Errors
    /// Fails if the commit fails.
    pub fn erase(&mut self, node: NodeId) -> Result<(), StoreError> {
        self.transact(|tables, metadata_by_node| {
            tables.delete_writes(node, metadata_mut(metadata_by_node, node))?;
            tables.snapshots.remove(node.0)?;
            metadata_mut(metadata_by_node, node).has_snapshot = false;
            Ok(())
        })
    }

    fn metadata(&self, node: NodeId) -> &NodeMetadata {
        self.nodes.get(&node).unwrap_or_else(|| panic!("{node} does not belong to this store"))
    }

    /// Creates a new file. `next_incarnation` is the lower bound on each process's next incarnation
    /// number.
    fn create(path: &Path, owner: &Owner, next_incarnation: u32) -> InternalResult<Store> {
        file::create(path, |database| Store::initialize(path, database, owner, next_incarnation))
    }

    /// Initializes a store in an empty database.
    fn initialize(
        path: &Path,
        database: Database,
        owner: &Owner,
        next_incarnation: u32,
    ) -> InternalResult<Store> {
        let metadata = NodeMetadata { next_incarnation, ..NodeMetadata::default() };
        let metadata_by_node: BTreeMap<_, _> =
            owner.nodes.iter().map(|node| (*node, metadata)).collect();
        let change = begin_durable_write(&database)?;
        {
            let mut tables = Tables::open(&change)?;
            owner.write(&mut tables.meta)?;
            for (node, metadata) in &metadata_by_node {
                tables.nodes.insert(node.0, metadata.to_tuple())?;
            }
        }
        change.commit()?;
        commit_empty(&database)?;
        Ok(Store::from_database(path, database, metadata_by_node))
    }

    fn open_existing(
        path: &Path,
        owner: &Owner,
        decodes: &mut dyn FnMut(&BootState) -> bool,
    ) -> InternalResult<Store> {
        let database = file::open(path, |database| {
            for (node, metadata) in load_metadata(database, owner)? {
                if !decodes(&read_disk(database, node, &metadata)?) {
                    return Err(InternalError::Undecodable(node));
                }
            }
            Ok(())
        })?;
        let metadata_by_node = load_metadata(&database, owner)?;
        // This commit also completes one that a crash has interrupted between its two transactions.
        let change = begin_durable_write(&database)?;
        owner.write_contents(&mut change.open_table(META)?)?;
        change.commit()?;
        commit_empty(&database)?;
        Ok(Store::from_database(path, database, metadata_by_node))
    }

    fn from_database(
        path: &Path,
        database: Database,
        metadata_by_node: BTreeMap<NodeId, NodeMetadata>,
    ) -> Store {
        Store {
            path: path.to_owned(),
            database,
            nodes: metadata_by_node,
            pending: Vec::new(),
            is_poisoned: false,
            min_incarnation: clock::min_incarnation(),
        }
    }

    /// Commits the pending writes, followed by `change`, in one transaction.
    fn transact(
        &mut self,
        change: impl FnOnce(&mut Tables<'_>, &mut BTreeMap<NodeId, NodeMetadata>) -> InternalResult<()>,
    ) -> Result<(), StoreError> {
        if self.is_poisoned {
            return Err(StoreError::Poisoned { path: self.path.clone() });
        }
        self.is_poisoned = true;
        let mut metadata_by_node = self.nodes.clone();
        let result = self.commit_change(&mut metadata_by_node, change);
        result.map_err(|error| error.with_path(&self.path))?;
        self.is_poisoned = false;
        self.nodes = metadata_by_node;
        self.pending.clear();
        Ok(())
    }

    fn commit_change(
        &self,
        metadata_by_node: &mut BTreeMap<NodeId, NodeMetadata>,
        change: impl FnOnce(&mut Tables<'_>, &mut BTreeMap<NodeId, NodeMetadata>) -> InternalResult<()>,
    ) -> InternalResult<()> {
        let transaction = begin_durable_write(&self.database)?;
        {
            let mut tables = Tables::open(&transaction)?;
            for (node, bytes) in &self.pending {
                let metadata = metadata_mut(metadata_by_node, *node);
                tables.writes.insert((node.0, metadata.next_write), bytes.as_slice())?;
                metadata.next_write += 1;
            }
            change(&mut tables, metadata_by_node)?;
            for (node, metadata) in
                metadata_by_node.iter().filter(|(node, metadata)| self.nodes[node] != **metadata)
            {
                tables.nodes.insert(node.0, metadata.to_tuple())?;
            }
        }
        transaction.commit()?;
        commit_empty(&self.database)
    }

    /// Reads the state with which a process starts `incarnation`.
    fn read(&self, node: NodeId, incarnation: u32) -> InternalResult<BootState> {
        Ok(BootState { incarnation, ..read_disk(&self.database, node, self.metadata(node))? })
    }
}

/// Reads the disk of a process, as that of its first incarnation.
fn read_disk(
    database: &Database,
    node: NodeId,
    metadata: &NodeMetadata,
) -> InternalResult<BootState> {
    let transaction = database.begin_read()?;
    let snapshots = transaction.open_table(SNAPSHOTS)?;
    let snapshot = snapshots.get(node.0)?.map(|bytes| bytes.value().to_vec());
    let mut writes = Vec::new();
    let table = transaction.open_table(WRITES)?;
    for entry in table.range((node.0, metadata.first_write)..(node.0, metadata.next_write))? {
        writes.push(entry?.1.value().to_vec());
    }
    Ok(BootState { snapshot, writes, ..BootState::initial(node) })
}

impl NodeMetadata {
    fn to_tuple(self) -> (u32, u64, u64, bool) {
        (self.next_incarnation, self.first_write, self.next_write, self.has_snapshot)
    }
}

/// The tables that a write transaction modifies.
struct Tables<'t> {
    meta: Table<'t, &'static str, &'static [u8]>,
    nodes: Table<'t, u32, (u32, u64, u64, bool)>,
    snapshots: Table<'t, u32, &'static [u8]>,
    writes: Table<'t, (u32, u64), &'static [u8]>,
}

impl<'t> Tables<'t> {
    fn open(transaction: &'t WriteTransaction) -> InternalResult<Tables<'t>> {
        Ok(Tables {
            meta: transaction.open_table(META)?,
            nodes: transaction.open_table(NODES)?,
            snapshots: transaction.open_table(SNAPSHOTS)?,
            writes: transaction.open_table(WRITES)?,
        })
    }

    fn delete_writes(&mut self, node: NodeId, metadata: &mut NodeMetadata) -> InternalResult<()> {
        self.writes
            .retain_in((node.0, metadata.first_write)..(node.0, metadata.next_write), |_, _| {
                false
            })?;
        metadata.first_write = metadata.next_write;
        Ok(())
    }
}

fn metadata_mut(
    metadata_by_node: &mut BTreeMap<NodeId, NodeMetadata>,
    node: NodeId,
) -> &mut NodeMetadata {
    metadata_by_node
        .get_mut(&node)
        .unwrap_or_else(|| panic!("{node} does not belong to this store"))
}

fn begin_durable_write(database: &Database) -> InternalResult<WriteTransaction> {
    let mut transaction = database.begin_write()?;
    transaction
        .set_durability(Durability::Immediate)
        .expect("setting the durability cannot fail without savepoints");
    Ok(transaction)
}

/// Commits an empty transaction, so that both database roots point to the same data.
fn commit_empty(database: &Database) -> InternalResult<()> {
    Ok(begin_durable_write(database)?.commit()?)
}

/// Verifies that the file belongs to `owner` and is complete, and returns the metadata of each
/// process.
fn load_metadata(
    database: &Database,
    owner: &Owner,
) -> InternalResult<BTreeMap<NodeId, NodeMetadata>> {
    let transaction = database.begin_read()?;
    owner.verify(&transaction.open_table(META)?)?;
    let mut metadata_by_node = BTreeMap::new();
    for entry in transaction.open_table(NODES)?.iter()? {
        let (node, metadata) = entry?;
        let (next_incarnation, first_write, next_write, has_snapshot) = metadata.value();
        let metadata = NodeMetadata { next_incarnation, first_write, next_write, has_snapshot };
        metadata_by_node.insert(NodeId(node.value()), metadata);
    }
    if !metadata_by_node.keys().eq(&owner.nodes) {
        return Err(InternalError::corrupted("the node table is incomplete"));
    }
    let snapshots = transaction.open_table(SNAPSHOTS)?;
    let mut snapshot_nodes = Vec::new();
    for entry in snapshots.iter()? {
        snapshot_nodes.push(NodeId(entry?.0.value()));
    }
    let expected = metadata_by_node.iter().filter(|(_, metadata)| metadata.has_snapshot);
    if !expected.map(|(node, _)| *node).eq(snapshot_nodes) {
        return Err(InternalError::corrupted("a snapshot is missing or unexpected"));
    }
    let mut numbers = metadata_by_node.iter().flat_map(|(node, metadata)| {
        (metadata.first_write..metadata.next_write).map(|number| (node.0, number))
    });
    for entry in transaction.open_table(WRITES)?.iter()? {
        if numbers.next() != Some(entry?.0.value()) {
            return Err(InternalError::corrupted("a write is missing or unexpected"));
        }
    }
    match numbers.next() {
        None => Ok(metadata_by_node),
        Some(_) => Err(InternalError::corrupted("the last writes are missing")),
    }
}

#[cfg(test)]
mod tests;
