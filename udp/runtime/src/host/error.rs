//! Errors of a hosted node.

use std::any::Any;
use std::io;
use std::path::PathBuf;

use kernel::id::NodeId;

use super::{MEMORY_MAX, REQUEST_TIMEOUT};
use crate::event_loop::LoopError;
use crate::keys::KeyError;
use crate::peers::PeerFieldError;
use crate::store::StoreError;

/// The reason that a node failed to start, stopped, or rejected a request.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// The node is not in the peer list.
    #[error("there is no node {}: the peer list has nodes 0 to {}", .me.0, .nodes - 1)]
    NoSuchNode {
        /// The requested node id.
        me: NodeId,
        /// Number of nodes in the peer list.
        nodes: u32,
    },
    /// The peer list has public keys, but the node has no secret key.
    #[error("the peer list has public keys: set this node's secret key with `Host::key`")]
    MissingSecretKey,
    /// The node has a secret key, but the peer list has no public keys.
    #[error("this node has a secret key, but the peer list has no public keys")]
    MissingPublicKeys,
    /// The protocol has a disk, but the node has no place for it.
    #[error(
        "the protocol has a disk: give it a file with `Host::state`, or call `Host::volatile` if it \
         may forget everything at each restart"
    )]
    MissingStateFile,
    /// The node's key is not valid for this cluster.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// A socket, file or database error.
    #[error(transparent)]
    EventLoop(#[from] LoopError),
    /// The recording belongs to another node, cluster or key, or to a scenario run.
    #[error("{}: the recording is from a different node, key, cluster or version", .0.display())]
    RecordingMismatch(PathBuf),
    /// The protocol panicked with this message.
    #[error("the protocol panicked: {0}")]
    Panicked(String),
    /// The indication queue overflowed because the application did not read it.
    #[error("the indication queue is full: the application is not reading the node's indications")]
    IndicationQueueFull,
    /// The request was not accepted within [`REQUEST_TIMEOUT`]. The node keeps running.
    #[error("the request was not accepted within {} s, because the node is busy or a peer does not acknowledge its messages", REQUEST_TIMEOUT.as_secs())]
    Congested,
    /// The request was not accepted, because the queue is full. The node keeps running.
    #[error(
        "the request queue is full, because the node is busy or a peer does not acknowledge its messages"
    )]
    RequestQueueFull,
    /// The new address of a peer is invalid.
    #[error(transparent)]
    InvalidAddress(#[from] PeerFieldError),
    /// A reliable link could not accept a message of the protocol, so the node has stopped.
    #[error(
        "a reliable link could not accept a message, because its backlog is full or the message is too large"
    )]
    MessageRejected,
    /// The node stopped before it had transmitted everything that it had accepted.
    #[error(
        "the node stopped with {requests} requests and {messages} messages unsent; raise `Host::drain_timeout`, or check that the peers are running"
    )]
    Unsent {
        /// The number of requests that the protocol never received.
        requests: u64,
        /// The number of messages that a link never transmitted.
        messages: u64,
    },
    /// In-flight messages and pending timers exceeded [`MEMORY_MAX`] bytes.
    #[error("in-flight messages and pending timers use more than {} MiB", MEMORY_MAX >> 20)]
    MemoryLimit,
    /// The node has stopped.
    #[error("the node has stopped")]
    Stopped,
}

impl HostError {
    /// Converts a panic payload into an error.
    pub(super) fn from_panic(payload: &(dyn Any + Send)) -> HostError {
        let text = payload.downcast_ref::<&str>().copied();
        let text = text.or_else(|| payload.downcast_ref::<String>().map(String::as_str));
        let program = payload.downcast_ref::<kernel::protocol_spec::ProgramFailure>();
        let text = text.or(program.map(|it| it.message.as_str()));
        HostError::Panicked(text.unwrap_or("no panic message").to_owned())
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
