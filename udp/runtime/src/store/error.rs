//! Storage errors, with hints on how to fix them.

use std::io;
use std::path::{Path, PathBuf};

use kernel::id::NodeId;

use super::Owner;
use crate::text;

/// An error from opening or modifying a store.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The file does not exist, although the processes have run before.
    #[error(
        "{}: no stable storage found. If these nodes have never run, pass --fresh. Otherwise, \
         specify the path of their storage, or pass --state-lost if the protocol tolerates state \
         loss",
        text::path(.path)
    )]
    Missing {
        /// The expected path of the file.
        path: PathBuf,
    },
    /// The file exists, although a new one was requested.
    #[error(
        "{0}: stable storage already exists. To resume from it, omit --fresh and --state-lost. To \
         discard all state, remove it first: rm '{0}'",
        text::path(.path)
    )]
    Exists {
        /// Path of the file.
        path: PathBuf,
    },
    /// Another process has the file open.
    #[error("{}: the file is locked by another process. Stop that process or use a different path", text::path(.path))]
    InUse {
        /// Path of the file.
        path: PathBuf,
    },
    /// The file belongs to another cluster, program or set of processes.
    #[error(
        "{}: this storage belongs to a different {attribute}: found {found}, expected {expected}. \
         Specify the correct path",
        text::path(.path)
    )]
    OwnerMismatch {
        /// Path of the file.
        path: PathBuf,
        /// The attribute that differs: the cluster, the program or the processes.
        attribute: &'static str,
        /// The value that the caller expected.
        expected: String,
        /// The value in the file.
        found: String,
    },
    /// The file is corrupted.
    #[error(
        "{}: the storage is corrupt: {reason}. Restore it from a backup. If there is no backup and \
         the protocol tolerates state loss, remove it and pass --state-lost",
        text::path(.path)
    )]
    Corrupted {
        /// Path of the file.
        path: PathBuf,
        /// The first inconsistency found.
        reason: String,
    },
    /// An I/O operation failed.
    #[error("{}: {message}", text::path(.path))]
    Io {
        /// Path of the file.
        path: PathBuf,
        /// The kind of I/O error.
        kind: io::ErrorKind,
        /// The error message.
        message: String,
    },
    /// A process has run out of incarnation numbers.
    #[error("{}: {node} has reached the maximum incarnation number, {}", text::path(.path), u32::MAX)]
    IncarnationsExhausted {
        /// Path of the file.
        path: PathBuf,
        /// The process.
        node: NodeId,
    },
    /// An earlier call failed, so the state of the file is unknown.
    #[error("{}: an earlier error left the storage in an unknown state. Restart the node", text::path(.path))]
    Poisoned {
        /// Path of the file.
        path: PathBuf,
    },
}

/// An internal error that does not yet carry the path.
#[derive(Debug)]
pub(super) enum InternalError {
    Missing,
    Exists,
    InUse,
    OwnerMismatch { attribute: &'static str, expected: String, found: String },
    Corrupted(String),
    Io(io::Error),
}

/// The result of an internal operation.
pub(super) type InternalResult<T> = Result<T, InternalError>;

impl InternalError {
    pub(super) fn corrupted(reason: &str) -> InternalError {
        InternalError::Corrupted(reason.to_owned())
    }

    /// Converts the error into a [`StoreError`] for `path`.
    pub(super) fn with_path(self, path: &Path) -> StoreError {
        let path = path.to_owned();
        match self {
            InternalError::Missing => StoreError::Missing { path },
            InternalError::Exists => StoreError::Exists { path },
            InternalError::InUse => StoreError::InUse { path },
            InternalError::OwnerMismatch { attribute, expected, found } => {
                StoreError::OwnerMismatch { path, attribute, expected, found }
            }
            InternalError::Corrupted(reason) => StoreError::Corrupted { path, reason },
            InternalError::Io(error) => {
                StoreError::Io { path, kind: error.kind(), message: error.to_string() }
            }
        }
    }
}

/// Returns the first difference between the expected owner and the one recorded in the file.
pub(super) fn owner_mismatch(expected: &Owner, found: &Owner) -> Option<InternalError> {
    let names = |nodes: &[NodeId]| {
        let names: Vec<String> = nodes.iter().map(ToString::to_string).collect();
        names.join(", ")
    };
    let attributes = [
        ("cluster", expected.1.clone(), found.1.clone()),
        ("program", expected.2.clone(), found.2.clone()),
        ("set of nodes", names(&expected.3), names(&found.3)),
    ];
    let (attribute, expected, found) =
        attributes.into_iter().find(|(_, expected, found)| expected != found)?;
    let quote = |text: &str| format!("`{}`", text::sanitize(text));
    Some(InternalError::OwnerMismatch {
        attribute,
        expected: quote(&expected),
        found: quote(&found),
    })
}

impl From<io::Error> for InternalError {
    fn from(error: io::Error) -> InternalError {
        InternalError::Io(error)
    }
}

impl From<redb::Error> for InternalError {
    fn from(error: redb::Error) -> InternalError {
        match error {
            redb::Error::Io(error) if error.kind() == io::ErrorKind::InvalidData => {
                InternalError::corrupted("the file is empty or not a database")
            }
            // The expected data lies past the end of the file.
            redb::Error::Io(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                InternalError::corrupted("the file is truncated")
            }
            redb::Error::Io(error) => InternalError::Io(error),
            redb::Error::DatabaseAlreadyOpen => InternalError::InUse,
            other => InternalError::Corrupted(text::sanitize(&other.to_string())),
        }
    }
}

/// Implements `From` for redb's specific error types by converting through [`redb::Error`].
macro_rules! through {
    ($($part:ident)*) => {
        $(impl From<redb::$part> for InternalError {
            fn from(error: redb::$part) -> InternalError {
                InternalError::from(redb::Error::from(error))
            }
        })*
    };
}

through! { DatabaseError TransactionError TableError StorageError CommitError }
