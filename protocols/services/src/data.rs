//! The requests and replies between services, and the table that a database stores.
//!
//! Values are not modeled. A row has only a version, which is enough to detect stale reads.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Bound;

use base::linearizability::SequentialSpec;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;
use rpc::{IdempotencyKey, Service};
use serde::{Deserialize, Serialize};

/// A request to an endpoint, or an operation of that endpoint on its table.
#[payload]
pub struct Request {
    /// The name of the endpoint, as in `db.read`.
    pub endpoint: Text,
    /// The key of the row. It also selects the shard and the cache entry.
    pub key: u64,
    /// The size of the body in bytes.
    pub size: u32,
    /// The operation.
    pub operation: Operation,
}

/// The operation of a [`Request`].
#[payload]
pub enum Operation {
    /// Runs the endpoint's handler.
    Invoke,
    /// Runs a command on a cache.
    Cache(Box<CacheCommand>),
    /// Returns the version of the row.
    Read,
    /// Gives the row a new version.
    Write,
    /// Stores a version that the primary assigned.
    Replicate(u64),
    /// Returns at most this number of rows whose version is greater than [`Request::key`], oldest
    /// first.
    Changes(u32),
    /// Like `Invoke`, but the body is this number of separate messages, each of [`Request::size`].
    Stream(u32),
}

impl Operation {
    /// Returns the operation of a call that streams this number of messages.
    pub(super) const fn invoke(messages: u32) -> Operation {
        if messages == 0 { Operation::Invoke } else { Operation::Stream(messages) }
    }
}

impl Request {
    /// Returns the size of the body that travels with the request itself.
    pub(super) const fn body_size(&self) -> u32 {
        if matches!(self.operation, Operation::Stream(_)) { 0 } else { self.size }
    }
}

/// A command for one entry of a cache.
#[payload]
pub struct CacheCommand {
    /// The namespace of the entry.
    pub prefix: u32,
    /// The entry within the namespace.
    pub item: CacheItem,
    /// The action.
    pub action: CacheAction,
    /// The time to live of a new entry. `None` means that it never expires.
    pub ttl: Option<SimDuration>,
}

/// The subject of a cache entry.
#[payload(Copy)]
pub enum CacheItem {
    /// The row with this key.
    Row(u64),
    /// The result of the call with this idempotency key.
    Call(IdempotencyKey),
}

/// The action of a [`CacheCommand`].
#[payload]
pub enum CacheAction {
    /// Returns the entry.
    Get,
    /// Stores the entry.
    Set(Data),
    /// Returns the entry, and creates one without a value if there is none, like `SET NX GET` in
    /// Redis.
    Claim,
    /// Removes the entry.
    Delete,
}

/// A version of a row.
#[payload(Copy)]
pub struct Version {
    /// The first node of the service that stores the row.
    pub store: NodeId,
    /// The primary of the shard. Two shards can assign the same number.
    pub primary: NodeId,
    /// The time of the write in nanoseconds, on the primary's wall clock. It is 0 if the row does
    /// not exist.
    pub number: u64,
}

/// The content of a successful response.
#[payload]
#[derive(Default)]
pub struct Data {
    /// The versions that reads returned, in order.
    pub read: Vec<Version>,
    /// The versions that writes created, in order.
    pub written: Vec<Version>,
    /// Each read that followed another access to the same store. Parallel steps are not ordered.
    pub program_order: Vec<LaterRead>,
    /// The size of the body in bytes.
    pub size: u32,
}

/// A read that a request issued after an earlier access had finished.
#[payload(Copy)]
#[display("{read} after {earlier}")]
pub struct LaterRead {
    /// The version that the earlier access created or returned.
    pub earlier: Version,
    /// Whether the earlier access was a write.
    pub follows_write: bool,
    /// The version that the read returned.
    pub read: Version,
}

impl Data {
    /// Adds the accesses of a later step, and keeps the size.
    pub fn append(&mut self, mut later: Data) {
        for (versions, follows_write) in [(&self.read, false), (&self.written, true)] {
            for &earlier in versions {
                let reads = later.read.iter().filter(|read| read.store == earlier.store);
                later.program_order.extend(reads.map(|&read| LaterRead {
                    earlier,
                    follows_write,
                    read,
                }));
            }
        }
        self.merge(later);
    }

    /// Adds the accesses of a parallel step, and keeps the size.
    pub fn merge(&mut self, other: Data) {
        fn extend<T: PartialEq>(items: &mut Vec<T>, added: Vec<T>) {
            items.retain(|it| !added.contains(it));
            items.extend(added);
        }
        extend(&mut self.read, other.read);
        extend(&mut self.written, other.written);
        extend(&mut self.program_order, other.program_order);
    }

    /// Returns the content that other clients may see: the last read of each store. Writes belong
    /// to one session, so they are omitted.
    #[must_use]
    pub fn shared(&self) -> Data {
        let is_last = |version: &Version| {
            self.read.iter().rfind(|it| it.store == version.store) == Some(version)
        };
        Data {
            read: self.read.iter().copied().filter(is_last).collect(),
            size: self.size,
            ..Data::default()
        }
    }
}

/// The reply to a [`Request`].
#[payload]
pub enum Reply {
    /// The result of a handler, or the value of a cache entry.
    Data(Data),
    /// The cache has no such entry.
    Miss,
    /// The cache entry is claimed, but has no value yet.
    InProgress,
    /// The version of the row after an operation on the table.
    Row(u64),
    /// Changed rows, as pairs of key and version.
    Changes(Vec<(u64, u64)>),
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}({})", self.endpoint.as_str(), self.key)?;
        f.write_str(match &self.operation {
            Operation::Cache(command) if command.action == CacheAction::Claim => " claim",
            Operation::Cache(command) if command.action == CacheAction::Delete => " delete",
            Operation::Replicate(_) => " replicated",
            _ => "",
        })
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Data(data) => match (data.written.last(), data.read.last()) {
                (Some(version), _) => write!(f, "wrote {version}"),
                (None, Some(version)) => write!(f, "read {version}"),
                (None, None) => f.write_str("ok"),
            },
            Reply::Miss => f.write_str("miss"),
            Reply::InProgress => f.write_str("in progress"),
            Reply::Row(number) => write_version(*number, f),
            Reply::Changes(rows) => write!(f, "{} changed", rows.len()),
        }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_version(self.number, f)
    }
}

fn write_version(number: u64, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match number {
        0 => f.write_str("the initial version"),
        _ => write!(f, "version {}", SimDuration::from_nanos(number)),
    }
}

/// The durable state of a database: the latest version of each row.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Table {
    versions: BTreeMap<u64, u64>,
    /// The key of each row, by its version.
    keys: BTreeMap<u64, u64>,
}

impl Table {
    /// Returns the greatest version of any row, or 0 if the table is empty.
    #[must_use]
    pub fn latest(&self) -> u64 {
        self.keys.last_key_value().map_or(0, |(number, _)| *number)
    }

    /// Returns at most `limit` pairs of key and version that were written after the version
    /// `after`, oldest first.
    #[must_use]
    pub fn changes(&self, after: u64, limit: u32) -> Vec<(u64, u64)> {
        let rows = self.keys.range((Bound::Excluded(after), Bound::Unbounded));
        let rows = rows.map(|(number, key)| (*key, *number));
        rows.take(limit as usize).collect()
    }

    fn write(&mut self, key: u64, number: u64) -> u64 {
        if let Some(previous) = self.versions.insert(key, number) {
            self.keys.remove(&previous);
        }
        self.keys.insert(number, key);
        number
    }
}

/// The RPC service that operates on a [`Table`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rows;

impl SequentialSpec for Rows {
    type Request = Request;
    type Reply = Reply;
    type State = Table;

    fn apply(table: &mut Table, request: &Request, now: LocalTime) -> Reply {
        Reply::Row(match request.operation {
            Operation::Changes(limit) => return Reply::Changes(table.changes(request.key, limit)),
            // Timestamps stay comparable when a key moves to another shard, unlike counters.
            Operation::Write => {
                let now = u64::try_from(now.as_nanos()).unwrap_or(0);
                table.write(request.key, now.max(table.latest().saturating_add(1)))
            }
            Operation::Replicate(number) => table.write(request.key, number),
            _ => table.versions.get(&request.key).copied().unwrap_or(0),
        })
    }

    fn is_read_only(request: &Request) -> bool {
        !matches!(request.operation, Operation::Write | Operation::Replicate(_))
    }
}

impl Service for Rows {}
