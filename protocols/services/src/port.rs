//! The port of a service graph.

use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;
use rpc::permille;
use rpc::{IdempotencyKey, Rpc};

use super::{CacheEvent, CallSpan, Capacity, Peak, Rows, ServerSpan, Usage};

/// The port of every node in a service graph. Clients accept requests, and all nodes report
/// telemetry.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ServiceGraph;

impl Port for ServiceGraph {
    type Request = Invoke;
    type Indication = Indication;
}

/// A request to a client to call an endpoint.
#[payload]
#[derive(macros::Settings)]
#[display("Call {}", endpoint.as_str())]
pub struct Invoke {
    /// Endpoint, as in `api.get`. The name of a service stands for its only endpoint.
    pub endpoint: Text,
    /// Distribution of the key, which selects the row, the shard and the cache entry.
    #[setting(name = "key", default = Constant(0))]
    pub keys: Keys,
    /// Size of the request body.
    ///
    /// The field holds bytes.
    #[setting(size, default = "0B")]
    pub size: u64,
    /// Number of messages to stream, each of `size`. The handler reads them with `Receive`. Needs a
    /// multiplexed pool.
    #[setting(default = 0, range = 0..=100_000)]
    pub messages: u32,
}

/// A distribution of keys. Keys start at 0.
#[payload(Copy)]
#[derive(macros::Settings)]
#[settings(example = "")]
pub enum Keys {
    /// The same key in every request.
    #[setting(omit_names)]
    Constant {
        /// The key.
        key: u32,
    },
    /// All keys are equally likely.
    #[setting(omit_names)]
    Random {
        /// Number of keys.
        #[setting(range = 1..=u32::MAX)]
        count: u32,
    },
    /// The keys in ascending order, repeatedly.
    #[setting(omit_names)]
    Sequential {
        /// Number of keys.
        #[setting(range = 1..=u32::MAX)]
        count: u32,
    },
    /// The probability of the k-th key is proportional to 1 / k^exponent.
    #[setting(omit_names)]
    Zipf {
        /// Number of keys.
        #[setting(range = 1..=100_000_000)]
        count: u32,
        /// Skew of the distribution. Typical values are between 0.6 and 1.2.
        ///
        /// The field holds thousandths.
        #[setting(name = "exponent", from = f64, range = 0.0..=10.0, map = permille(exponent_permille))]
        exponent_permille: u32,
    },
}

/// An indication from a node of a service graph.
#[payload]
pub enum Indication {
    /// A call of a client started or finished, or a handler operated on its table.
    Rpc(Ind<Rpc<Rows>>),
    /// A call from any node finished.
    Called(CallSpan),
    /// A server finished or discarded a request.
    Served(ServerSpan),
    /// A node started, entered service or left it.
    Capacity(Capacity),
    /// A server reported its recent resource usage.
    Usage(Usage),
    /// The queue or the memory of a server has reached a new peak.
    Peak(Peak),
    /// A poller fetched a row with this version.
    #[display("polled version {}", SimDuration::from_nanos(*_0))]
    Polled(u64),
    /// A handler started a call to an endpoint.
    #[display("call {_0} {} started", _1.as_str())]
    Calling(IdempotencyKey, Text),
    /// A cache returned, stored or removed a row.
    Cache(CacheEvent),
    /// A request arrived at a server that has no free thread or core.
    #[display("request {_0} for {} queued", _1.as_str())]
    Queued(IdempotencyKey, Text),
    /// A queue stored the message of this call.
    #[display("message {_0} enqueued")]
    Enqueued(IdempotencyKey),
    /// A consumer acknowledged the message of this call.
    #[display("message {_0} acknowledged")]
    Acknowledged(IdempotencyKey),
}
