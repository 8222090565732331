//! Stable storage in an embedded database, with one file for all processes of an event loop.
//!
//! Each process has a snapshot and an ordered log of later writes. The file also records its cluster, program and
//! processes, and each process's incarnation. A file that may not hold the last commit is rejected, because a process
//! that has lost state is more dangerous than one that does not start.
//!
//! **Incarnation numbers are never reused**, even if the file is restored from an older copy. The next incarnation
//! number is at least a value derived from the host's clock. If a number were reused, peers would mistake the new
//! incarnation for the old one and drop its messages.
//!
//! **Each commit consists of two transactions**, and the second is empty. The database keeps two roots and falls back
//! to the older one if the newer one fails its checksum, as it does after a crash during a commit. It cannot
//! distinguish that case from bit rot, so it would silently lose the last commit. Once the second transaction is
//! durable, both roots point to the same data.

mod error;
mod file;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use redb::{
    Database, Durability, ReadableDatabase, ReadableTable, Table, TableDefinition, WriteTransaction,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::wire::{decode, encode};
use sim_core::sim::BootState;

use crate::clock;

pub use error::StoreError;
use error::{InternalError, InternalResult};

/// Stable storage for the processes of one event loop.
///
/// If a mutating call fails, the file may or may not contain the change. The store then rejects all further calls,
/// because the disk state after a failed sync is unknown. Reopen the store to continue.
#[derive(Debug)]
pub struct Store {
    path: PathBuf,
    database: Database,
    rows: BTreeMap<NodeId, NodeMetadata>,
    /// Uncommitted writes, in order.
    pending: Vec<(NodeId, Vec<u8>)>,
    failed: bool,
    /// Lower bound on every incarnation number except a process's first.
    min_incarnation: u32,
}

/// The cluster and program that own a storage file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The name of the cluster.
    pub cluster: String,
    /// The name of the protocol that the processes run.
    pub program: String,
}

/// The mode in which to open a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// The processes have never run. Creates the file, which must not exist.
    Fresh,
    /// The processes may have run before. The file must exist.
    Existing,
    /// The processes have run before but lost their storage. Creates the file, which must not exist. Peers see new
    /// incarnations.
    Lost,
}

/// Per-process metadata.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct NodeMetadata {
    /// Lower bound on the next incarnation number, or 0 if the process has never started.
    next_incarnation: u32,
    /// Sequence number of the first write after the snapshot.
    first: u64,
    /// Sequence number of the next write.
    next: u64,
    has_snapshot: bool,
}

/// Version of the table layout. Increment it whenever an older file could be misread.
const FORMAT: u32 = 1;

const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");
const OWNER: &str = "owner";
/// Metadata by process: next incarnation, first write, next write, and whether a snapshot exists.
const NODES: TableDefinition<u32, (u32, u64, u64, bool)> = TableDefinition::new("nodes");
const SNAPSHOTS: TableDefinition<u32, &[u8]> = TableDefinition::new("snapshots");
/// Writes, keyed by process and sequence number.
const WRITES: TableDefinition<(u32, u64), &[u8]> = TableDefinition::new("writes");

/// The value stored under [`OWNER`]: format version, cluster, program and processes.
type Owner = (u32, String, String, Vec<NodeId>);

impl Store {
    /// Opens or creates the file and locks it exclusively.
    ///
    /// # Errors
    /// Fails if the file is unexpectedly missing or present, is corrupted, or belongs to another cluster, program or
    /// set of processes. The whole file is read and verified.
    pub fn open(
        path: &Path,
        identity: &Identity,
        nodes: &[NodeId],
        opening: OpenMode,
    ) -> Result<Store, StoreError> {
        let mut sorted = nodes.to_vec();
        sorted.sort();
        sorted.dedup();
        assert_eq!(sorted.len(), nodes.len(), "a process is named once");
        let owner: Owner = (
            FORMAT,
            identity.cluster.clone(),
            identity.program.clone(),
            sorted,
        );
        let opened = match opening {
            OpenMode::Fresh => Store::fresh(path, &owner, 0),
            OpenMode::Lost => Store::fresh(path, &owner, 1),
            OpenMode::Existing => Store::existing(path, &owner),
        };
        opened.map_err(|failure| failure.with_path(path))
    }

    /// Starts the next incarnation of a process. The incarnation number has never been used and is durable on return.
    ///
    /// Also commits all pending writes.
    ///
    /// # Errors
    /// Fails if the commit fails or the incarnation numbers are exhausted.
    pub fn begin_incarnation(&mut self, node: NodeId) -> Result<BootState, StoreError> {
        let lives = self.begin_incarnations(&[node])?;
        Ok(lives.into_iter().next().expect("a life was begun"))
    }

    /// Starts the next incarnation of several processes in one commit.
    ///
    /// # Errors
    /// See [`Store::begin_incarnation`]. On error, no incarnation has started.
    pub fn begin_incarnations(&mut self, nodes: &[NodeId]) -> Result<Vec<BootState>, StoreError> {
        let next = |node: &NodeId| match self.metadata(*node).next_incarnation {
            0 => 0,
            least => least.max(self.min_incarnation),
        };
        let incarnations: Vec<u32> = nodes.iter().map(next).collect();
        for (node, incarnation) in nodes.iter().zip(&incarnations) {
            if incarnation.checked_add(1).is_none() {
                let (path, node) = (self.path.clone(), *node);
                return Err(StoreError::Exhausted { path, node });
            }
        }
        self.transact(|_, rows| {
            for (node, incarnation) in nodes.iter().zip(&incarnations) {
                metadata_mut(rows, *node).next_incarnation = incarnation + 1;
            }
            Ok(())
        })?;
        let boot_state = |(node, incarnation): (&NodeId, u32)| {
            self.read(*node, incarnation)
                .map_err(|failure| failure.with_path(&self.path))
        };
        nodes.iter().zip(incarnations).map(boot_state).collect()
    }

    /// Records that a running process has started `incarnation`. Durable on return.
    ///
    /// # Errors
    /// Fails if the commit fails.
    pub fn record_incarnation(&mut self, node: NodeId, incarnation: u32) -> Result<(), StoreError> {
        self.transact(|_, rows| {
            metadata_mut(rows, node).next_incarnation = incarnation.saturating_add(1);
            Ok(())
        })
    }

    /// Buffers a write for a process. The write becomes durable with the next commit.
    pub fn write(&mut self, node: NodeId, bytes: &[u8]) {
        assert!(self.rows.contains_key(&node), "{node} is not stored here");
        self.pending.push((node, bytes.to_vec()));
    }

    /// Atomically makes all pending writes durable. Does no I/O if there are none.
    ///
    /// # Errors
    /// Fails if the writes cannot be persisted.
    pub fn commit(&mut self) -> Result<(), StoreError> {
        if self.pending.is_empty() && !self.failed {
            return Ok(());
        }
        self.transact(|_, _| Ok(()))
    }

    /// Returns the number of writes since the process's snapshot, including uncommitted ones.
    #[must_use]
    pub fn writes(&self, node: NodeId) -> u64 {
        let row = self.metadata(node);
        let pending = self.pending.iter().filter(|(of, _)| *of == node).count();
        row.next - row.first + u64::try_from(pending).expect("a count fits")
    }

    /// Replaces all writes of a process, including uncommitted ones, with a snapshot. Durable on return.
    ///
    /// # Errors
    /// Fails if the commit fails.
    pub fn compact(&mut self, node: NodeId, snapshot: &[u8]) -> Result<(), StoreError> {
        self.transact(|tables, rows| {
            tables.delete_writes(node, metadata_mut(rows, node))?;
            tables.snapshots.insert(node.0, snapshot)?;
            metadata_mut(rows, node).has_snapshot = true;
            Ok(())
        })
    }

    /// Erases a process's data, as if its disk had been replaced, but keeps its incarnation number. Durable on return.
    ///
    /// # Errors
    /// Fails if the commit fails.
    pub fn erase(&mut self, node: NodeId) -> Result<(), StoreError> {
        self.transact(|tables, rows| {
            tables.delete_writes(node, metadata_mut(rows, node))?;
            tables.snapshots.remove(node.0)?;
            metadata_mut(rows, node).has_snapshot = false;
            Ok(())
        })
    }

    fn metadata(&self, node: NodeId) -> &NodeMetadata {
        self.rows
            .get(&node)
            .unwrap_or_else(|| panic!("{node} is not stored here"))
    }

    /// Creates a new file, with the given lower bound on each process's next incarnation number.
    fn fresh(path: &Path, owner: &Owner, lives: u32) -> InternalResult<Store> {
        let file = file::create(path)?;
        let filled = file::initialize(file)
            .and_then(|database| Store::initialize(path, database, owner, lives));
        let synced = filled.and_then(|store| file::sync_parent_directory(path).map(|()| store));
        if synced.is_err() {
            // The file was never used and would block the next attempt.
            let _ = fs::remove_file(path);
        }
        synced
    }

    /// Initializes a store in an empty database.
    fn initialize(
        path: &Path,
        database: Database,
        owner: &Owner,
        next_incarnation: u32,
    ) -> InternalResult<Store> {
        let row = NodeMetadata {
            next_incarnation,
            ..NodeMetadata::default()
        };
        let rows: BTreeMap<_, _> = owner.3.iter().map(|node| (*node, row)).collect();
        let change = begin(&database)?;
        {
            let mut meta = change.open_table(META)?;
            meta.insert(OWNER, encode(owner).as_slice())?;
            let mut tables = Tables::of(&change)?;
            for (node, row) in &rows {
                tables.nodes.insert(node.0, row.to_tuple())?;
            }
        }
        change.commit()?;
        commit_empty(&database)?;
        Ok(Store::from_database(path, database, rows))
    }

    fn existing(path: &Path, owner: &Owner) -> InternalResult<Store> {
        let database = file::open(path, |database| stored(database, owner).map(drop))?;
        let rows = stored(&database, owner)?;
        // A crash may have occurred between the two transactions of a commit.
        commit_empty(&database)?;
        Ok(Store::from_database(path, database, rows))
    }

    fn from_database(
        path: &Path,
        database: Database,
        rows: BTreeMap<NodeId, NodeMetadata>,
    ) -> Store {
        Store {
            path: path.to_owned(),
            database,
            rows,
            pending: Vec::new(),
            failed: false,
            min_incarnation: clock::min_incarnation(),
        }
    }

    /// Commits the pending writes, followed by `change`, in one transaction.
    fn transact(
        &mut self,
        change: impl FnOnce(&mut Tables<'_>, &mut BTreeMap<NodeId, NodeMetadata>) -> InternalResult<()>,
    ) -> Result<(), StoreError> {
        if self.failed {
            return Err(StoreError::Failed {
                path: self.path.clone(),
            });
        }
        self.failed = true;
        let mut rows = self.rows.clone();
        let done = self.commit_change(&mut rows, change);
        done.map_err(|failure| failure.with_path(&self.path))?;
        self.failed = false;
        self.rows = rows;
        self.pending.clear();
        Ok(())
    }

    fn commit_change(
        &self,
        rows: &mut BTreeMap<NodeId, NodeMetadata>,
        change: impl FnOnce(&mut Tables<'_>, &mut BTreeMap<NodeId, NodeMetadata>) -> InternalResult<()>,
    ) -> InternalResult<()> {
        let transaction = begin(&self.database)?;
        {
            let mut tables = Tables::of(&transaction)?;
            for (node, bytes) in &self.pending {
                let row = metadata_mut(rows, *node);
                tables.writes.insert((node.0, row.next), bytes.as_slice())?;
                row.next += 1;
            }
            change(&mut tables, rows)?;
            for (node, row) in rows.iter().filter(|(node, row)| self.rows[node] != **row) {
                tables.nodes.insert(node.0, row.to_tuple())?;
            }
        }
        transaction.commit()?;
        commit_empty(&self.database)
    }

    /// Reads the state with which a process starts `incarnation`.
    fn read(&self, node: NodeId, incarnation: u32) -> InternalResult<BootState> {
        let transaction = self.database.begin_read()?;
        let snapshot = transaction.open_table(SNAPSHOTS)?.get(node.0)?;
        let snapshot = snapshot.map(|bytes| bytes.value().to_vec());
        let mut writes = Vec::new();
        let row = self.metadata(node);
        let table = transaction.open_table(WRITES)?;
        for entry in table.range((node.0, row.first)..(node.0, row.next))? {
            writes.push(entry?.1.value().to_vec());
        }
        Ok(BootState {
            node,
            incarnation,
            snapshot,
            writes,
        })
    }
}

impl NodeMetadata {
    fn to_tuple(self) -> (u32, u64, u64, bool) {
        (
            self.next_incarnation,
            self.first,
            self.next,
            self.has_snapshot,
        )
    }
}

/// The tables that a write transaction modifies.
struct Tables<'t> {
    nodes: Table<'t, u32, (u32, u64, u64, bool)>,
    snapshots: Table<'t, u32, &'static [u8]>,
    writes: Table<'t, (u32, u64), &'static [u8]>,
}

impl<'t> Tables<'t> {
    fn of(transaction: &'t WriteTransaction) -> InternalResult<Tables<'t>> {
        Ok(Tables {
            nodes: transaction.open_table(NODES)?,
            snapshots: transaction.open_table(SNAPSHOTS)?,
            writes: transaction.open_table(WRITES)?,
        })
    }

    fn delete_writes(&mut self, node: NodeId, row: &mut NodeMetadata) -> InternalResult<()> {
        self.writes
            .retain_in((node.0, row.first)..(node.0, row.next), |_, _| false)?;
        row.first = row.next;
        Ok(())
    }
}

fn metadata_mut(rows: &mut BTreeMap<NodeId, NodeMetadata>, node: NodeId) -> &mut NodeMetadata {
    rows.get_mut(&node)
        .unwrap_or_else(|| panic!("{node} is not stored here"))
}

fn begin(database: &Database) -> InternalResult<WriteTransaction> {
    let mut transaction = database.begin_write()?;
    transaction
        .set_durability(Durability::Immediate)
        .expect("no savepoint forbids it");
    Ok(transaction)
}

/// Commits an empty transaction, so that both database roots point to the same data.
fn commit_empty(database: &Database) -> InternalResult<()> {
    Ok(begin(database)?.commit()?)
}

/// Verifies that the file belongs to `owner` and is complete, and returns the metadata of each process.
fn stored(database: &Database, owner: &Owner) -> InternalResult<BTreeMap<NodeId, NodeMetadata>> {
    let transaction = database.begin_read()?;
    let meta = transaction.open_table(META)?.get(OWNER)?;
    let meta = meta.ok_or(InternalError::corrupted("the owner record is missing"))?;
    let found = decode_owner(meta.value())?;
    if let Some(mismatch) = error::owner_mismatch(owner, &found) {
        return Err(mismatch);
    }
    let mut rows = BTreeMap::new();
    for entry in transaction.open_table(NODES)?.iter()? {
        let (node, row) = entry?;
        let (next_incarnation, first, next, has_snapshot) = row.value();
        let row = NodeMetadata {
            next_incarnation,
            first,
            next,
            has_snapshot,
        };
        rows.insert(NodeId(node.value()), row);
    }
    if !rows.keys().eq(&owner.3) {
        return Err(InternalError::corrupted("the node table is incomplete"));
    }
    let snapshots = transaction.open_table(SNAPSHOTS)?;
    let mut held = Vec::new();
    for entry in snapshots.iter()? {
        held.push(NodeId(entry?.0.value()));
    }
    let expected = rows.iter().filter(|(_, row)| row.has_snapshot);
    if !expected.map(|(node, _)| *node).eq(held) {
        return Err(InternalError::corrupted(
            "a snapshot is missing or unexpected",
        ));
    }
    let mut numbers = rows
        .iter()
        .flat_map(|(node, row)| (row.first..row.next).map(|number| (node.0, number)));
    for entry in transaction.open_table(WRITES)?.iter()? {
        if numbers.next() != Some(entry?.0.value()) {
            return Err(InternalError::corrupted("a write is missing or unexpected"));
        }
    }
    match numbers.next() {
        None => Ok(rows),
        Some(_) => Err(InternalError::corrupted("the last writes are missing")),
    }
}

/// Decodes the owner record and checks the format version, since other versions may use a different layout.
fn decode_owner(bytes: &[u8]) -> InternalResult<Owner> {
    match decode::<Owner>(bytes) {
        Some(owner) if owner.0 == FORMAT => Ok(owner),
        _ => Err(InternalError::corrupted(
            "the owner record is invalid or was written by a different version of Stormglass",
        )),
    }
}

#[cfg(test)]
mod tests;
