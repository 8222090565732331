//! The policies that an edge applies to its calls.
//!
//! Sources: Eriksen 2013 ("Your server as a function") for policies as composable filters; Birrell
//! and Nelson 1984 for retransmission; Nygard, *Release It!* for circuit breakers and bulkheads;
//! Beyer et al., *Site Reliability Engineering* (ch. 22) for retry budgets; Dean and Barroso 2013
//! ("The tail at scale") for hedged requests.

use alloc::vec::Vec;

use base::MAX_COUNT;
use kernel::time::SimDuration;

use crate::backoff::{Backoff, BackoffKind};
use crate::policy::{CallPolicy, CircuitBreakerSettings, HedgingPolicy, LoadBalancing};
use crate::{ErrorCause, permille};

/// The maximum number of concurrent calls on a pipelined or multiplexed connection.
const CALLS_PER_CONNECTION: u32 = 100;

/// One stage of a call. Each policy wraps the policies that follow it in the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "")]
pub enum Policy {
    /// Limits the time of the rest of the list, and propagates the remaining time to the server and
    /// its own calls.
    Deadline {
        /// Time limit.
        #[setting(positive)]
        after: SimDuration,
    },
    /// Limits the time of the rest of the list. The server does not learn the limit.
    Timeout {
        /// Time limit.
        #[setting(positive)]
        after: SimDuration,
        /// Handling of an attempt that times out: ignore its response, also cancel it at the
        /// server, or accept a late response.
        #[setting(default = Abandon)]
        then: OnTimeout,
    },
    /// Repeats the rest of the list after a retryable error. Before `Balance`, a retry goes to
    /// another host.
    Retry(Retry),
    /// Runs the rest of the list a second time, on another host, if the first run is slow.
    Hedge(HedgingPolicy),
    /// Fails immediately after repeated failures. After `Balance`, each host has its own circuit
    /// breaker.
    Breaker(CircuitBreakerSettings),
    /// Fails immediately if too many calls are in flight (bulkhead). After `Balance`, the limit
    /// applies per host.
    Limit {
        /// Maximum number of calls in flight.
        #[setting(range = 1..=MAX_COUNT)]
        calls: u32,
    },
    /// Replaces an error with an empty, successful response.
    Fallback,
    /// Selects a host. Before `Pool`, it balances requests. After `Pool`, it balances only new
    /// connections.
    Balance {
        /// Load balancing strategy.
        #[setting(from = Strategy, map = strategy.into())]
        strategy: LoadBalancing,
    },
    /// Waits for a connection from a pool. Without a pool, each request and response is a single
    /// message, which is sent again if it is lost, unless the scenario states its `links`.
    Pool(PoolSettings),
}

/// The handling of an attempt whose caller stops waiting for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum OnTimeout {
    /// The response is ignored, and the server continues to work on the request.
    Abandon,
    /// The response is ignored, and the server drops the request if it is waiting for a thread or a
    /// core.
    Cancel,
    /// A late success still completes the call, unless the attempt's connection had to be closed.
    AcceptLate,
}

/// The settings of a retry policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct Retry {
    /// Maximum number of retries.
    #[setting(range = 0..=MAX_COUNT)]
    pub retries: u32,
    /// Backoff between attempts.
    #[setting(default = Exponential(), from = BackoffKind, map = backoff.into())]
    pub backoff: Backoff,
    /// Retry budget: the average number of retries and hedged requests allowed per call. Default:
    /// unlimited.
    ///
    /// The field holds thousandths.
    #[setting(range = 0.0..=1000.0, from = Option<f64>, map = budget.map(permille))]
    pub budget: Option<u32>,
    /// Additional retries that the budget allows in a burst.
    #[setting(default = 10, range = 1..=MAX_COUNT)]
    pub burst: u32,
    /// Errors to retry. An empty list selects all of them.
    #[setting(from = Vec<Retryable>, map = Retryable::mask(&on))]
    pub on: u8,
    /// Whether a later `Balance` avoids the hosts that the call has already tried.
    #[setting(value = true)]
    pub other_host: bool,
}

impl Retry {
    /// Returns whether the policy retries this error. Permanent errors and local rejections are
    /// never retried.
    pub(super) const fn applies_to(&self, cause: ErrorCause) -> bool {
        let class = match cause {
            ErrorCause::ConnectFailed | ErrorCause::PortsExhausted => Retryable::ConnectFailure,
            ErrorCause::Rejected => Retryable::Rejected,
            ErrorCause::Reset => Retryable::Reset,
            ErrorCause::TimedOut | ErrorCause::DeadlineExceeded => Retryable::TimedOut,
            ErrorCause::ServerError => Retryable::ServerError,
            _ => return false,
        };
        self.on == 0 || self.on & 1 << class as u8 != 0
    }
}

/// A class of errors that a retry may fix. After the first two, the request is known to have had no
/// effect.
#[derive(Clone, Copy, Debug, macros::Settings)]
enum Retryable {
    ConnectFailure,
    Rejected,
    Reset,
    TimedOut,
    ServerError,
}

impl Retryable {
    fn mask(classes: &[Retryable]) -> u8 {
        classes.iter().fold(0, |mask, it| mask | 1 << *it as u8)
    }
}

/// The load balancing strategies of `Balance`.
#[derive(macros::Settings)]
#[settings(example = "")]
enum Strategy {
    /// The hosts in turn.
    RoundRobin,
    /// A random host.
    Random,
    /// The host with the fewest calls in flight from this caller, among a random sample.
    Least {
        /// Number of hosts to sample.
        #[setting(default = 2, range = 1..=MAX_COUNT)]
        of: u32,
    },
    /// The same host for each key, by consistent hashing.
    ByKey,
    /// The first host. The others are backups.
    First,
    /// A random host, which is used for all calls until the DNS record expires.
    Dns {
        /// Time to live of the record.
        ttl: SimDuration,
    },
}

impl From<Strategy> for LoadBalancing {
    fn from(strategy: Strategy) -> LoadBalancing {
        match strategy {
            Strategy::RoundRobin => LoadBalancing::RoundRobin,
            Strategy::Random => LoadBalancing::Random,
            Strategy::Least { of } => LoadBalancing::LeastRequest(of),
            Strategy::ByKey => LoadBalancing::ByKey,
            Strategy::First => LoadBalancing::Failover,
            Strategy::Dns { ttl } => LoadBalancing::Dns(ttl),
        }
    }
}

/// The settings of a connection pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct PoolSettings {
    /// Maximum number of connections. They are opened on demand.
    #[setting(range = 1..=MAX_COUNT)]
    pub size: u32,
    /// Use of a connection by concurrent calls.
    #[setting(default = OneAtATime)]
    pub mode: PoolMode,
    /// Maximum time to wait for a connection. Default: unlimited.
    pub wait: Option<SimDuration>,
    /// Whether a connection is reused. If not, the caller closes it after each response.
    #[setting(default = true)]
    pub keep_alive: bool,
    /// Idle time after which a connection is no longer reused. Default: unlimited.
    #[setting(positive)]
    pub idle_timeout: Option<SimDuration>,
    /// Whether the header and the body of a request are separate writes.
    #[setting(default = false)]
    pub split_writes: bool,
    /// Time that the caller needs for each message of a streaming response before it reads the next
    /// one.
    #[setting(default = "0s")]
    pub read_time: SimDuration,
    /// The server's window for each stream, in bytes.
    #[setting(value = 0)]
    pub window: u64,
}

/// The way in which concurrent calls share a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "")]
pub enum PoolMode {
    /// One call per connection, as in HTTP/1.1 and most database drivers.
    OneAtATime,
    /// Up to 100 calls per connection, which the server handles in order, as in Redis.
    Pipelined,
    /// Up to 100 independent calls per connection, as in HTTP/2 and gRPC.
    Multiplexed,
}

impl PoolMode {
    /// Returns whether the calls on one connection are independent of each other.
    pub const fn is_multiplexed(self) -> bool {
        matches!(self, PoolMode::Multiplexed)
    }

    /// Returns the maximum number of calls per connection.
    pub(super) const fn concurrency(self) -> u32 {
        match self {
            PoolMode::OneAtATime => 1,
            PoolMode::Pipelined | PoolMode::Multiplexed => CALLS_PER_CONNECTION,
        }
    }
}

impl CallPolicy {
    /// Returns the list of policies that these settings stand for.
    pub(crate) fn to_list(&self) -> Vec<Policy> {
        let retry = Retry {
            retries: self.max_retries,
            backoff: self.backoff,
            budget: self.budget.map(|budget| budget.deposit_permille),
            burst: self.budget.map_or(0, |budget| budget.burst),
            on: 0,
            other_host: !matches!(
                self.load_balancing,
                LoadBalancing::PickFirst | LoadBalancing::Leader
            ),
        };
        let then = if self.cancel_on_timeout { OnTimeout::Cancel } else { OnTimeout::AcceptLate };
        let after = self.timeout;
        let strategy = self.load_balancing;
        let policies = [
            self.max_in_flight.map(|calls| Policy::Limit { calls }),
            self.deadline.map(|after| Policy::Deadline { after }),
            Some(Policy::Retry(retry)),
            self.hedge.map(Policy::Hedge),
            Some(Policy::Balance { strategy }),
            self.breaker.map(Policy::Breaker),
            Some(Policy::Timeout { after, then }),
        ];
        policies.into_iter().flatten().collect()
    }
}
