//! The steps of a handler, as written in a scenario.

use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::random::Sampler;
use kernel::settings::SpannedText;

/// One step of a handler. Steps run in order, and a step that fails ends the handler with an error.
#[derive(Clone, Debug, macros::Settings)]
#[settings(example = "")]
pub(super) enum Step {
    /// Computes on a core.
    Cpu {
        /// CPU time.
        time: Sampler,
    },
    /// Waits for I/O. The request keeps its thread but not its core.
    Io {
        /// Waiting time.
        time: Sampler,
    },
    /// Calls an endpoint of another service with the request's key, and waits for the response.
    Call {
        /// Endpoint, as in `db.read`.
        endpoint: SpannedText,
        /// Size of the request body.
        #[setting(size, default = "0B")]
        size: u64,
    },
    /// Publishes a message with the request's key, and waits only until the queue has stored it.
    Publish {
        /// Service with `store: Queue(..)`.
        to: SpannedText,
    },
    /// Waits for the next message of a streaming request. Fails if the request has no more
    /// messages.
    Receive,
    /// Runs several steps concurrently and waits for all of them.
    Parallel {
        /// The branches, each of which is one step.
        steps: Vec<Step>,
    },
    /// Runs steps several times.
    Repeat {
        /// Number of repetitions.
        #[setting(range = 0..=100_000)]
        times: u32,
        /// The steps to repeat.
        run: Vec<Step>,
        /// Whether the repetitions run concurrently.
        #[setting(default = false)]
        parallel: bool,
    },
    /// Falls back to other steps after an error.
    Try {
        /// The steps to try.
        run: Vec<Step>,
        /// The steps to run if one of them fails.
        otherwise: Vec<Step>,
    },
    /// Fails at random, with a transient or a permanent error.
    Fail {
        /// Probability of a failure.
        probability: Probability,
        /// Whether the error is permanent, so that callers do not retry it.
        #[setting(default = false)]
        permanent: bool,
    },
    /// Looks up the key in a cache, and computes and stores the value after a miss (cache-aside).
    Cached {
        /// Service with `store: Lru(..)`. If it fails, the lookup counts as a miss.
        #[setting(name = "in")]
        cache: SpannedText,
        /// The steps that compute the value.
        miss: Vec<Step>,
        /// Time to live of an entry. Default: unlimited.
        #[setting(positive)]
        ttl: Option<SimDuration>,
        /// Whether concurrent misses for a key on one node share a single computation.
        #[setting(default = false)]
        coalesce: bool,
        /// Name that lets other steps share or invalidate the entries. By default, each step has
        /// its own entries.
        prefix: Option<SpannedText>,
    },
    /// Removes the key from a cache.
    Invalidate {
        /// Service with `store: Lru(..)`.
        #[setting(name = "in")]
        cache: SpannedText,
        /// The `prefix` of a `Cached` step.
        prefix: SpannedText,
    },
    /// Runs steps at most once per call, even if attempts of the call reach different nodes.
    Idempotent {
        /// Service with `store: Lru(..)` that holds the idempotency keys.
        #[setting(name = "in")]
        cache: SpannedText,
        /// The steps to protect. A duplicate receives their result, or a retryable error while
        /// there is none.
        run: Vec<Step>,
        /// Retention time of an idempotency key. Default: unlimited.
        #[setting(positive)]
        ttl: Option<SimDuration>,
    },
    /// Reads the row from this service's database.
    Read {
        /// Whether the endpoint is served by the primary instead of the read replicas.
        #[setting(default = false)]
        primary: bool,
    },
    /// Writes the row to this service's database. The endpoint is served by the primary.
    Write,
    /// Reads up to 100 rows that have changed since the caller's last poll.
    Changes,
    /// Sets the size of the response body.
    Body {
        /// Size of the body.
        #[setting(size)]
        size: u64,
    },
    /// Sends one message of a streaming response. Blocks while the stream's window or the send
    /// buffer is full.
    Stream {
        /// Size of the message.
        #[setting(size)]
        size: u64,
    },
}
