//! Fatal event loop errors.

use std::io;

use crate::store::StoreError;

/// A fatal error in the event loop.
#[derive(Debug)]
pub enum LoopError {
    /// A socket or file error.
    Io(io::Error),
    /// A stable storage error.
    Store(StoreError),
    /// The protocol could not decode its stored state or a local request.
    Decode(&'static str),
}

impl std::fmt::Display for LoopError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            LoopError::Io(error) => error.fmt(f),
            LoopError::Store(error) => error.fmt(f),
            LoopError::Decode(message) => f.write_str(message),
        }
    }
}

impl std::error::Error for LoopError {}

impl From<io::Error> for LoopError {
    fn from(error: io::Error) -> LoopError {
        LoopError::Io(error)
    }
}

impl From<StoreError> for LoopError {
    fn from(error: StoreError) -> LoopError {
        LoopError::Store(error)
    }
}
