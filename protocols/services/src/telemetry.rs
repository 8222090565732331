//! Spans and resource usage, from which all metrics of a service graph are computed.
//!
//! Source: Sigelman et al. 2010 (Dapper). The spans of one request share the client's idempotency
//! key, and the subcall number identifies a call within the request. Durations are measured on the
//! node's monotonic clock.

use alloc::vec::Vec;
use core::fmt;

use kernel::canonical::Unhashed;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;
use rpc::executor::ServerStatus;
use rpc::{ErrorCause, IdempotencyKey};

use super::data::{CacheAction, CacheCommand, CacheItem, Reply, Request, Version};

/// A call as its caller observed it, including all attempts.
#[payload]
#[display("call {key} {}: {status} after {}", endpoint.as_str(), total.rounded())]
pub struct CallSpan {
    /// The idempotency key of the call.
    pub key: IdempotencyKey,
    /// The subcall number of the request whose handler made the call, or `None` at a client.
    pub parent: Option<u32>,
    /// The endpoint that was called.
    pub endpoint: Text,
    /// Whether the call looked up a row in a cache.
    pub is_lookup: bool,
    /// The result, before any fallback.
    pub status: CallStatus,
    /// The number of attempts, including retries and hedged requests.
    pub attempts: u32,
    /// The host of the last attempt, if there was one.
    pub host: Option<NodeId>,
    /// The duration of the call.
    pub total: SimDuration,
    /// The time spent waiting for a connection pool.
    pub pool: SimDuration,
    /// The time spent in the handshakes of the last attempt.
    pub connect: SimDuration,
    /// The time spent on earlier attempts and backoff, excluding `pool`.
    pub retries: SimDuration,
    /// The time until the first message of a streaming response.
    pub first_message: Option<SimDuration>,
    /// The host of each attempt, and the time until it was sent. Empty unless there were several.
    pub sends: Unhashed<Vec<(NodeId, SimDuration)>>,
    /// The result, if the call claimed an idempotency key.
    pub claim: Unhashed<Option<Claim>>,
}

/// The result of a call.
#[payload(Copy)]
pub enum CallStatus {
    /// The call succeeded.
    #[display("ok")]
    Ok,
    /// A cache lookup found an entry.
    #[display("hit")]
    Hit,
    /// A cache lookup found no entry.
    #[display("miss")]
    Miss,
    /// The call failed.
    Error(ErrorCause),
}

/// One attempt as its server observed it.
#[payload]
#[display("served {key} {}: {status} after {}", endpoint.as_str(), total.rounded())]
pub struct ServerSpan {
    /// The idempotency key of the call.
    pub key: IdempotencyKey,
    /// The endpoint that was called.
    pub endpoint: Text,
    /// The result.
    pub status: ServerStatus,
    /// The time from the arrival of the request to the response.
    pub total: SimDuration,
    /// The time spent waiting for a thread or a core.
    pub queue: SimDuration,
    /// The time spent on a core or in I/O. Of several parallel steps, the last to finish counts.
    pub service: SimDuration,
    /// The caller's number of the attempt, counted from 1.
    pub attempt: Unhashed<u32>,
    /// Whether a `Fail` step outside any `Parallel` ended the attempt.
    pub failed_by_step: Unhashed<bool>,
}

/// The result of an attempt to claim an idempotency key in a store.
#[payload(Copy)]
pub enum Claim {
    /// The key was free, and now belongs to this attempt.
    #[display("claimed the key")]
    Acquired,
    /// Another attempt holds the key, and has no result yet.
    #[display("the key is in progress")]
    InProgress,
    /// Another attempt has stored its result.
    #[display("the key has a result")]
    Completed,
}

/// An access to the copy of a row in a cache.
#[payload]
pub struct CacheEvent {
    /// The endpoint that was called.
    pub endpoint: Text,
    /// The key of the row.
    pub key: u64,
    /// The kind of access.
    pub access: CacheAccess,
    /// The versions from which the entry was computed.
    pub versions: Vec<Version>,
}

/// The kind of a [`CacheEvent`].
#[payload(Copy)]
pub enum CacheAccess {
    /// A lookup found the entry, or shared the result of a concurrent miss.
    #[display("returned")]
    Hit,
    /// The entry was created or replaced.
    #[display("stored")]
    Store,
    /// The entry was removed, if it existed.
    #[display("invalidated")]
    Invalidate,
}

impl CacheEvent {
    /// Returns the event for a command, unless it missed or its entry holds no row of a database.
    pub(super) fn new(
        request: &Request,
        command: &CacheCommand,
        reply: &Reply,
    ) -> Option<CacheEvent> {
        let CacheItem::Row(key) = command.item else {
            return None;
        };
        let (access, versions) = match (&command.action, reply) {
            (CacheAction::Get, Reply::Data(data)) if !data.read.is_empty() => {
                (CacheAccess::Hit, data.read.clone())
            }
            (CacheAction::Set(data), _) if !data.read.is_empty() => {
                (CacheAccess::Store, data.read.clone())
            }
            (CacheAction::Delete, _) => (CacheAccess::Invalidate, Vec::new()),
            _ => return None,
        };
        Some(CacheEvent { endpoint: request.endpoint.clone(), key, access, versions })
    }
}

impl fmt::Display for CacheEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cached row {} {}", self.key, self.access)?;
        self.versions.iter().try_for_each(|version| write!(f, ", {version}"))
    }
}

/// The identity and the resources of a node. A node reports them at startup and whenever they
/// change.
#[payload]
pub struct Capacity {
    /// The name of the node's service.
    pub service: Text,
    /// The index of the node within its service.
    pub index: u32,
    /// The number of cores, or 0 if the node does not serve requests.
    pub cores: u32,
    /// The maximum number of threads, or 0 for an event loop.
    pub threads: u32,
    /// The node that executes the writes of this node's shard.
    pub primary: NodeId,
    /// Whether the process has stopped. A node that leaves service can first finish its requests.
    pub is_down: bool,
}

impl fmt::Display for Capacity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = if self.cores > 0 { "serving" } else { "not serving" };
        write!(f, "{}.{} {state}", self.service.as_str(), self.index)
    }
}

/// The resources that a server has used since its previous report.
#[payload(Copy)]
#[derive(Default)]
#[display("used {} of CPU time", cores.rounded())]
pub struct Usage {
    /// The busy time, summed over all cores.
    pub cores: SimDuration,
    /// The busy time, summed over all threads.
    pub threads: SimDuration,
    /// The time in which at least one core was busy.
    pub active: SimDuration,
}

/// The peak demand on a server since it started.
#[payload(Copy)]
#[derive(Default)]
#[display("peak of {queue} waiting requests and {memory} bytes")]
pub struct Peak {
    /// The number of requests that waited for a thread or a core.
    pub queue: u32,
    /// The memory of all processes and threads, in bytes.
    pub memory: u64,
}

impl Usage {
    /// The interval between reports. Reports are aligned to it, so they do not straddle typical
    /// time windows.
    pub const INTERVAL: SimDuration = SimDuration::from_millis(50);
}
