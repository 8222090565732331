//! The contents of a disk: the durable files, and the operations that are only in the page cache.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, OnceLock};

use kernel::env::Env;
use kernel::prelude::*;
use kernel::property::Ignored;
use macros::payload;

/// The identity of a file, which a rename does not change.
pub(super) type Inode = u64;

/// A modification of the directory or of one file's data.
#[payload]
pub enum Operation {
    #[display("the name {name} for new file {inode}")]
    Create { name: String, inode: Inode },
    #[display("a rename of {from} to {to}")]
    Rename { from: String, to: String },
    #[display("the removal of {name}")]
    Remove { name: String },
    #[display("{} bytes to file {inode} at {offset}", data.len())]
    Write { inode: Inode, offset: usize, data: Vec<u8> },
    #[display("the length {length} of file {inode}")]
    SetLength { inode: Inode, length: usize },
}

impl Operation {
    /// Returns the file whose data the operation modifies, or `None` if it modifies the directory.
    const fn inode(&self) -> Option<Inode> {
        match self {
            Operation::Write { inode, .. } | Operation::SetLength { inode, .. } => Some(*inode),
            Operation::Create { .. } | Operation::Rename { .. } | Operation::Remove { .. } => None,
        }
    }
}

/// A directory of files.
#[payload]
#[derive(Default)]
pub(super) struct Files {
    pub(super) names: BTreeMap<String, Inode>,
    pub(super) contents: BTreeMap<Inode, Vec<u8>>,
}

impl Files {
    /// Applies an operation, unless its file does not exist.
    pub(super) fn apply(&mut self, operation: &Operation) {
        let unlinked = match operation {
            Operation::Create { name, inode } => {
                self.contents.insert(*inode, Vec::new());
                self.names.insert(name.clone(), *inode)
            }
            Operation::Rename { from, to } => {
                let inode = self.names.remove(from);
                inode.and_then(|inode| self.names.insert(to.clone(), inode))
            }
            Operation::Remove { name } => self.names.remove(name),
            Operation::Write { inode, offset, data } => {
                if let Some(bytes) = self.contents.get_mut(inode) {
                    let end = offset + data.len();
                    bytes.resize(bytes.len().max(end), 0);
                    bytes[*offset..end].copy_from_slice(data);
                }
                None
            }
            Operation::SetLength { inode, length } => {
                if let Some(bytes) = self.contents.get_mut(inode) {
                    bytes.resize(*length, 0);
                }
                None
            }
        };
        if let Some(inode) = unlinked {
            self.contents.remove(&inode);
        }
    }
}

/// A write to a [`DiskImage`].
#[payload]
pub enum Change {
    /// An operation reaches the page cache.
    Buffer(Operation),
    /// The operations numbered below `end` become durable, if they modify the directory or the file
    /// `inode`.
    #[display("a sync of {}", inode.map_or("the directory".to_owned(), |inode| format!("file {inode}")))]
    Sync { inode: Option<Inode>, end: u64, is_blocking: bool },
    /// After a crash, these operations replace the page cache and become durable.
    #[display("the surviving {} of {unsynced} unsynced operations{}", kept.len(), if *is_torn { ", with a torn write" } else { "" })]
    Recover { kept: Vec<Operation>, unsynced: usize, is_torn: bool },
}

/// The stable storage of a hosted node.
///
/// The engine keeps the whole value across a crash. The next incarnation samples the fate of the
/// unsynced operations, so crashes have the same effect in a simulation and over real sockets.
#[derive(Clone, Default, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub struct DiskImage {
    pub(super) durable: Files,
    /// The operations in the page cache, each with its number.
    unsynced: Vec<(u64, Operation)>,
    /// The number of operations so far.
    pub(super) operations: u64,
    #[serde(skip)]
    pub(super) attachment: Ignored<Attachment>,
}

/// A resource of the host that all copies of a disk share.
pub(super) type Attachment = Arc<OnceLock<Arc<dyn Any + Send + Sync>>>;

impl DiskImage {
    /// Samples the outcome of a crash. Returns `None` if everything was synced.
    ///
    /// The directory and each file independently keep a prefix of their unsynced operations. The
    /// first write that a file loses can be torn, so that only a prefix of its bytes is kept.
    pub(super) fn crash(&self, env: &mut Env) -> Option<Change> {
        if self.unsynced.is_empty() {
            return None;
        }
        let operations = || self.unsynced.iter().map(|(_, operation)| operation);
        let mut survivors = BTreeMap::new();
        for inode in operations().map(Operation::inode).collect::<BTreeSet<_>>() {
            let count = operations().filter(|it| it.inode() == inode).count();
            // Losing everything is the most likely outcome on a real machine, and exposes most
            // missing syncs.
            let loses_all = env.pick("loses all unsynced operations", 3) == 0;
            let count = if loses_all { 0 } else { pick(env, "surviving operations", count + 1) };
            survivors.insert(inode, count);
        }
        let mut kept = Vec::new();
        let mut is_torn = false;
        for operation in operations() {
            match survivors.remove(&operation.inode()) {
                None => (),
                Some(0) => {
                    let torn = tear(operation, env);
                    is_torn |= torn.is_some();
                    kept.extend(torn);
                }
                Some(count) => {
                    survivors.insert(operation.inode(), count - 1);
                    kept.push(operation.clone());
                }
            }
        }
        let unsynced = self.unsynced.len();
        Some(Change::Recover { kept, unsynced, is_torn })
    }
}

/// Returns a random part of a write, or `None` if the operation is lost completely.
fn tear(operation: &Operation, env: &mut Env) -> Option<Operation> {
    let mut torn = operation.clone();
    let Operation::Write { data, .. } = &mut torn else {
        return None;
    };
    if data.len() < 2 || env.pick("tears a write", 2) == 0 {
        return None;
    }
    data.truncate(1 + pick(env, "length of a torn write", data.len() - 1));
    Some(torn)
}

fn pick(env: &mut Env, label: &'static str, n: usize) -> usize {
    env.pick(label, u32::try_from(n).unwrap_or(u32::MAX)) as usize
}

impl Disk for DiskImage {
    type Write = Change;

    fn apply(&mut self, change: Change) {
        match change {
            Change::Buffer(operation) => {
                self.unsynced.push((self.operations, operation));
                self.operations += 1;
            }
            Change::Sync { inode, end, .. } => self.unsynced.retain(|(number, operation)| {
                let is_synced = *number < end && [None, inode].contains(&operation.inode());
                if is_synced {
                    self.durable.apply(operation);
                }
                !is_synced
            }),
            Change::Recover { kept, .. } => {
                self.unsynced.clear();
                kept.iter().for_each(|operation| self.durable.apply(operation));
            }
        }
    }

    fn waits_for_device(change: &Change) -> bool {
        matches!(change, Change::Sync { is_blocking: true, .. })
    }
}

/// Lists the sizes of the files and the unsynced operations, for the trace viewer.
impl fmt::Debug for DiskImage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut list = f.debug_list();
        for (name, inode) in &self.durable.names {
            let length = self.durable.contents.get(inode).map_or(0, Vec::len);
            list.entry(&format_args!("{name} (file {inode}): {length} bytes"));
        }
        for (_, operation) in &self.unsynced {
            list.entry(&format_args!("unsynced: {operation}"));
        }
        list.finish()
    }
}
