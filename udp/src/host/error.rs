//! Errors of a hosted node.

use std::any::Any;
use std::fmt;
use std::io;
use std::path::PathBuf;

use sim_core::kernel::id::NodeId;

use super::{MEMORY_MAX, REQUESTS_MAX};
use crate::event_loop::LoopError;
use crate::keys::KeyError;
use crate::store::StoreError;

/// The reason that a node failed to start, stopped, or rejected a request.
#[derive(Debug)]
pub enum HostError {
    /// The node is not in the peer list.
    NoSuchNode {
        /// The requested node id.
        me: NodeId,
        /// Number of nodes in the peer list.
        nodes: u32,
    },
    /// The peer list has public keys, but the node has no secret key.
    MissingSecretKey,
    /// The node has a secret key, but the peer list has no public keys.
    MissingPublicKeys,
    /// The node's key is not valid for this cluster.
    Key(KeyError),
    /// A socket, file or database error.
    EventLoop(LoopError),
    /// The recording belongs to another node, cluster or key, or to a scenario run.
    RecordingMismatch(PathBuf),
    /// The protocol panicked with this message.
    Panicked(String),
    /// The indication queue overflowed because the application did not read it.
    IndicationQueueFull,
    /// In-flight messages and pending timers exceeded [`MEMORY_MAX`] bytes.
    MemoryLimit,
    /// The request queue is full.
    RequestQueueFull,
    /// The node has stopped.
    Stopped,
}

impl HostError {
    /// Converts a panic payload into an error.
    pub(super) fn from_panic(payload: &(dyn Any + Send)) -> HostError {
        let text = payload.downcast_ref::<&str>().copied();
        let text = text.or_else(|| payload.downcast_ref::<String>().map(String::as_str));
        HostError::Panicked(text.unwrap_or("no panic message").to_owned())
    }
}

impl fmt::Display for HostError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HostError::NoSuchNode { me, nodes } => {
                write!(
                    f,
                    "there is no node {}: the peer list has nodes 0 to {}",
                    me.0,
                    nodes - 1
                )
            }
            HostError::MissingSecretKey => f.write_str(
                "the peer list has public keys: set this node's secret key with `Host::key`",
            ),
            HostError::MissingPublicKeys => {
                f.write_str("this node has a secret key, but the peer list has no public keys")
            }
            HostError::Key(error) => error.fmt(f),
            HostError::EventLoop(failure) => failure.fmt(f),
            HostError::RecordingMismatch(path) => write!(
                f,
                "{}: the recording is from a different node, key, cluster or version",
                path.display()
            ),
            HostError::Panicked(message) => write!(f, "the protocol panicked: {message}"),
            HostError::IndicationQueueFull => f.write_str(
                "the indication queue is full: the application is not reading the node's indications",
            ),
            HostError::MemoryLimit => write!(
                f,
                "in-flight messages and pending timers use more than {} MiB",
                MEMORY_MAX >> 20
            ),
            HostError::RequestQueueFull => write!(
                f,
                "the request queue is full ({REQUESTS_MAX} pending requests)"
            ),
            HostError::Stopped => f.write_str("the node has stopped"),
        }
    }
}

impl std::error::Error for HostError {}

impl From<LoopError> for HostError {
    fn from(error: LoopError) -> HostError {
        HostError::EventLoop(error)
    }
}

impl From<io::Error> for HostError {
    fn from(error: io::Error) -> HostError {
        HostError::EventLoop(error.into())
    }
}

impl From<StoreError> for HostError {
    fn from(error: StoreError) -> HostError {
        HostError::EventLoop(error.into())
    }
}

impl From<KeyError> for HostError {
    fn from(error: KeyError) -> HostError {
        HostError::Key(error)
    }
}
