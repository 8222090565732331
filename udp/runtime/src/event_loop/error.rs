//! Fatal event loop errors.

use std::io;

use crate::store::StoreError;

/// A fatal error in the event loop.
#[derive(Debug, thiserror::Error)]
pub enum LoopError {
    /// A socket or file error.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A stable storage error.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The protocol could not decode its stored state or a local request.
    #[error("{0}")]
    Decode(&'static str),
}
