//! Call policies: timeouts, deadlines, retries, circuit breakers, hedging and load balancing.
//!
//! Sources: Birrell and Nelson 1984 for retransmission; Brooker 2015 ("Exponential backoff and jitter") for jitter;
//! Nygard, *Release It!* for circuit breakers and bulkheads; Beyer et al., *Site Reliability Engineering* (ch. 22) and
//! Finagle for retry budgets; Dean and Barroso 2013 ("The tail at scale") for hedged and tied requests.

use sim_core::kernel::time::SimDuration;

use super::backoff::Backoff;

/// The configuration of a caller. Every mechanism except the timeout is optional.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CallPolicy {
    /// Timeout per attempt.
    pub timeout: SimDuration,
    /// Time limit for a call, including all its attempts, on the caller's monotonic clock.
    pub deadline: Option<SimDuration>,
    /// Whether to send the server the time remaining until the deadline. If `false`, each hop starts a new deadline.
    pub propagate_deadline: bool,
    /// Maximum number of retries per call. Zero gives *maybe* call semantics: a call may or may not be executed.
    pub max_retries: u32,
    /// Backoff between retries.
    pub backoff: Backoff,
    /// Retry budget, which limits the ratio of retries to calls.
    pub budget: Option<RetryBudgetSettings>,
    /// Circuit breaker settings. Each server gets a separate breaker.
    pub breaker: Option<CircuitBreakerSettings>,
    /// Hedging policy, which sends a slow call to a second server.
    pub hedge: Option<HedgingPolicy>,
    /// Maximum number of concurrent calls (a bulkhead). Additional calls fail immediately.
    pub max_in_flight: Option<u32>,
    /// Strategy for picking a server.
    pub load_balancing: LoadBalancing,
    /// Whether to cancel an attempt that times out and ignore its late reply, as HTTP and gRPC clients do.
    pub cancel_on_timeout: bool,
    /// Whether the links can deliver a request twice. If so, a rejection does not prove that the call failed, because
    /// the server may execute the other copy.
    pub links_duplicate: bool,
}

/// The settings of a retry budget. Each call deposits a fraction of a token, and each retry or hedged request withdraws
/// one token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RetryBudgetSettings {
    /// Deposit per call, in thousandths of a token. For example, 100 allows one retry per ten calls.
    pub deposit_permille: u32,
    /// Initial and maximum number of tokens.
    pub burst: u32,
}

/// The thresholds of a circuit breaker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CircuitBreakerSettings {
    /// Number of failed attempts within `window` after which the breaker opens.
    pub failure_threshold: u32,
    /// Length of the sliding window in which failures are counted.
    pub window: SimDuration,
    /// Time that the breaker stays open before it admits a probe.
    pub reset_timeout: SimDuration,
    /// Number of consecutive successful probes after which the breaker closes.
    pub success_threshold: u32,
}

/// The settings for hedged requests, which send a slow call to a second server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct HedgingPolicy {
    /// Time to wait for a reply before hedging. A typical choice is the 95th percentile of the latency.
    pub delay: SimDuration,
    /// Whether to cancel the slower request when the call completes (tied requests).
    pub cancel_slower: bool,
}

/// A strategy for picking the server of each attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LoadBalancing {
    /// Always the first server. The others receive only hedged requests.
    PickFirst,
    /// The next server in round-robin order.
    RoundRobin,
    /// A random server.
    Random,
    /// The least loaded server in a random sample of the given size (power of d choices, Mitzenmacher 2001). Load is
    /// the number of attempts in flight from this caller. The sample size is at least 1.
    LeastRequest(u32),
    /// The presumed leader of a group of replicas. After a failed attempt, the caller tries the next replica.
    Leader,
}

impl CallPolicy {
    /// Creates a policy with only a timeout and retries. The backoff grows from 10 ms to 1 s, with full jitter.
    #[must_use]
    pub const fn retrying(timeout: SimDuration, max_retries: u32) -> CallPolicy {
        CallPolicy {
            timeout,
            deadline: None,
            propagate_deadline: true,
            max_retries,
            backoff: Backoff::exponential(SimDuration::from_millis(10), SimDuration::from_secs(1)),
            budget: None,
            breaker: None,
            hedge: None,
            max_in_flight: None,
            load_balancing: LoadBalancing::PickFirst,
            cancel_on_timeout: false,
            links_duplicate: false,
        }
    }
}
