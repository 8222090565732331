//! Storage errors, with hints on how to fix them.

use std::io;
use std::path::{Path, PathBuf};

use engine::trace::UnreadableFormat;
use kernel::id::NodeId;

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
    /// The file belongs to another cluster, protocol, kind of links or set of processes.
    #[error(
        "{}: this storage belongs to a different {attribute}: found {found}, expected {expected}. \
         Specify the correct path",
        text::path(.path)
    )]
    OwnerMismatch {
        /// Path of the file.
        path: PathBuf,
        /// The attribute that differs, such as the cluster.
        attribute: &'static str,
        /// The value that the caller expected.
        expected: String,
        /// The value in the file.
        found: String,
    },
    /// The meaning of the file's contents depends on a setting that has changed.
    #[error(
        "{}: this storage was written with {found}, and would be misread with {expected}. \
         Restore the setting, or start a new cluster",
        text::path(.path)
    )]
    SettingChanged {
        /// Path of the file.
        path: PathBuf,
        /// The caller's setting.
        expected: String,
        /// The setting in the file.
        found: String,
    },
    /// The types of the protocol's disk would misread the file.
    #[error(
        "{}: the types of this protocol's disk would misread the stored state: {change}. The file \
         is unchanged. Restore the type, and append a variant instead",
        text::path(.path)
    )]
    TypeChanged {
        /// Path of the file.
        path: PathBuf,
        /// The first incompatible change.
        change: String,
    },
    /// The file has a format that this build cannot read.
    #[error("{}: {format}", text::path(.path))]
    Format {
        /// Path of the file.
        path: PathBuf,
        /// The two versions.
        #[doc(hidden)]
        format: UnreadableFormat,
    },
    /// The protocol cannot decode the disk of a process.
    #[error(
        "{}: cannot decode the stored state of {node}, because another version of the protocol \
         wrote it. The file is unchanged. Start a version that can read it",
        text::path(.path)
    )]
    Undecodable {
        /// Path of the file.
        path: PathBuf,
        /// The process.
        node: NodeId,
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
    SettingChanged { expected: String, found: String },
    TypeChanged(String),
    Format(UnreadableFormat),
    Undecodable(NodeId),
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
            InternalError::SettingChanged { expected, found } => {
                StoreError::SettingChanged { path, expected, found }
            }
            InternalError::TypeChanged(change) => StoreError::TypeChanged { path, change },
            InternalError::Format(format) => StoreError::Format { path, format },
            InternalError::Undecodable(node) => StoreError::Undecodable { path, node },
            InternalError::Corrupted(reason) => StoreError::Corrupted { path, reason },
            InternalError::Io(error) => {
                StoreError::Io { path, kind: error.kind(), message: error.to_string() }
            }
        }
    }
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
