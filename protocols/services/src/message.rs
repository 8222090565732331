//! The messages and timers of a service graph.

use alloc::vec::Vec;

use derive_more::Display;
use kernel::canonical::{MessagePart, serialize_framed};
use kernel::prelude::*;
use macros::payload;
use rpc::layer::MessageOf;
use serde::{Deserialize, Serialize, Serializer};

use crate::Rows;

/// The kinds of the datagrams that belong to a call. Replication and autoscaling repeat their own
/// messages, and a late copy of one would be out of date.
pub(super) const CALL_KINDS: &[&str] = &["Request", "Reply", "Cancel", "Chunk", "WithBody"];

/// A message that is sent without a simulated connection.
#[payload]
#[derive(Display)]
// If a type's serde name is `Either`, the message kind is taken from the inner value.
#[serde(rename = "Either")]
pub enum Datagram {
    /// A message of a call.
    Rpc(MessageOf<Rows>),
    /// A message of replication or autoscaling.
    Control(Control),
    /// A message of a call that has a body.
    WithBody(WithBody),
}

/// A message of a call, and the body that it stands for.
#[payload]
#[display("{msg}")]
pub struct WithBody {
    pub(crate) msg: MessageOf<Rows>,
    pub(crate) body: Body,
}

/// A number of bytes that count toward the size of a message, but have no contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(transparent)]
pub struct Body(pub(crate) u32);

impl Serialize for Body {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serialize_framed(serializer, &MessagePart { bytes: &[], size: self.0, kind: "" }, &self.0)
    }
}

/// A message of replication or autoscaling.
#[payload]
pub enum Control {
    /// Primary to read replica: rows that have changed.
    #[display("Replicate{{{} changed}}", rows.len())]
    Replicate {
        /// The version after which `rows` continues the log.
        after: u64,
        /// Pairs of key and version, oldest first. If there are none, the primary is asking for the
        /// position.
        rows: Vec<(u64, u64)>,
        /// The primary's latest version.
        latest: u64,
    },
    /// Read replica to primary: its position in the log.
    #[display("Position")]
    Position {
        /// The latest version that the replica has received without a gap.
        received: u64,
        /// The latest version that it has applied durably.
        applied: u64,
    },
    /// Replica to autoscaler: its busy time since the previous report.
    #[display("Load{{{}}}", _0.rounded())]
    Load(SimDuration),
    /// From a node that has restarted: a request for a `Scale` message.
    #[display("GetScale")]
    GetScale,
    /// From an autoscaler, or from a replica to its restarted autoscaler: the number of replicas
    /// that serve requests.
    #[display("Scale{{{_0}}}")]
    Scale(u32),
}

/// A timer of a node.
#[payload(Copy)]
pub(super) enum Timer {
    #[display("{_0}")]
    Rpc(rpc::Timer),
    /// The process stops or restarts.
    #[display("lifecycle")]
    Lifecycle,
    /// Resource usage is reported.
    #[display("usage")]
    Usage,
    #[display("poll")]
    Poll,
    /// The primary asks its read replicas for their positions, or a read replica applies a write.
    #[display("replication")]
    Replication,
    /// The autoscaler makes a decision.
    #[display("autoscale")]
    Autoscale,
    /// New replicas are ready.
    #[display("startup")]
    Startup,
}

impl From<rpc::Timer> for Timer {
    fn from(timer: rpc::Timer) -> Timer {
        Timer::Rpc(timer)
    }
}
