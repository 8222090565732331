//! Call policies: timeouts, deadlines, retries, circuit breakers, hedging and load balancing.
//!
//! Sources: Birrell and Nelson 1984 for retransmission; Brooker 2015 ("Exponential backoff and
//! jitter") for jitter; Nygard, *Release It!* for circuit breakers and bulkheads; Beyer et al.,
//! *Site Reliability Engineering* (ch. 22) and Finagle for retry budgets; Dean and Barroso 2013
//! ("The tail at scale") for hedged and tied requests.

use base::MAX_COUNT;
use kernel::time::SimDuration;

use super::backoff::{Backoff, BackoffKind};
use crate::permille;

/// The configuration of a caller. Every mechanism except the timeout is optional.
#[derive(Clone, Debug, PartialEq, Eq, Hash, macros::Settings)]
// Omitted parameters come from `defaults`. An incomplete policy has only the first four.
#[settings(context = (defaults, is_complete): (&CallPolicy, bool) = (&DEFAULT_POLICY, true))]
pub struct CallPolicy {
    /// Timeout per attempt, on the caller's monotonic clock.
    #[setting(default = { defaults.timeout }, positive, vary = ["200ms", "400ms"])]
    #[setting(forfeits = EXECUTION_PROPERTIES)]
    pub timeout: SimDuration,
    /// Maximum number of retries.
    ///
    /// Zero gives *maybe* call semantics: a call may or may not be executed.
    #[setting(name = "retries", default = { defaults.max_retries }, range = 0..=MAX_COUNT)]
    #[setting(vary = [0, 1, 10], forfeits = EXECUTION_PROPERTIES)]
    pub max_retries: u32,
    /// Backoff between attempts. Default: exponential from 10ms to 1s with full jitter.
    #[setting(vary = [Immediate, Constant(wait: "50ms")], forfeits = EXECUTION_PROPERTIES)]
    #[setting(from = Option<BackoffKind>, map = backoff.map_or(defaults.backoff, Backoff::from))]
    pub backoff: Backoff,
    /// Deadline for a call, including all attempts. Default: none.
    ///
    /// It is measured on the caller's monotonic clock.
    #[setting(vary = ["100ms", "2s"], forfeits = EXECUTION_PROPERTIES)]
    #[setting(map = deadline.or(defaults.deadline))]
    pub deadline: Option<SimDuration>,
    /// Whether the remaining deadline is propagated to the next tier.
    ///
    /// If not, each hop starts a new deadline.
    #[setting(name = "propagate", default = { defaults.propagate_deadline }, vary = [false])]
    #[setting(when = is_complete, otherwise = defaults.propagate_deadline)]
    pub propagate_deadline: bool,
    /// Whether a request carries its deadline as a wall-clock time instead of the remaining time.
    ///
    /// Clock skew between the caller and the server then shortens or extends the deadline.
    #[setting(default = { defaults.absolute_deadline })]
    #[setting(when = is_complete, otherwise = defaults.absolute_deadline)]
    pub absolute_deadline: bool,
    /// Retry budget, which limits retries and hedged requests. Default: unlimited.
    #[setting(vary = [(), (burst: 1)], forfeits = EXECUTION_PROPERTIES)]
    #[setting(map = budget.or(defaults.budget), when = is_complete, otherwise = defaults.budget)]
    pub budget: Option<RetryBudgetSettings>,
    /// Circuit breaker for each server. Default: none.
    #[setting(vary = [(), (failures: 1, reset: "100ms")], forfeits = EXECUTION_PROPERTIES)]
    #[setting(map = breaker.or(defaults.breaker), when = is_complete, otherwise = defaults.breaker)]
    pub breaker: Option<CircuitBreakerSettings>,
    /// Hedged requests: also call another server and use the first response. Default: none.
    #[setting(vary = [(after: "10ms")])]
    #[setting(forfeits = &["at_most_once_effect", "exactly_once_effect", "linearizability", "single_writer"])]
    #[setting(map = hedge.or(defaults.hedge), when = is_complete, otherwise = defaults.hedge)]
    pub hedge: Option<HedgingPolicy>,
    /// Maximum number of concurrent calls; further calls fail immediately (bulkhead).
    #[setting(name = "in_flight", default = { defaults.max_in_flight.unwrap_or(10_000) })]
    #[setting(range = 1..=MAX_COUNT, vary = [1, 2], forfeits = EXECUTION_PROPERTIES, from = u32)]
    #[setting(map = Some(max_in_flight), when = is_complete, otherwise = defaults.max_in_flight)]
    pub max_in_flight: Option<u32>,
    /// Load balancing per attempt: the first server, round-robin, random, or the least loaded
    /// server of a random sample. A retry goes to another server. By default, all attempts except
    /// hedged ones go to the first server.
    #[setting(name = "balance", from = Option<BalancingKind>)]
    #[setting(map = load_balancing.map_or(defaults.load_balancing, LoadBalancing::from))]
    #[setting(when = is_complete, otherwise = defaults.load_balancing)]
    pub load_balancing: LoadBalancing,
    /// Whether an attempt that times out is canceled and its late response ignored, as in HTTP and
    /// gRPC clients.
    #[setting(name = "cancel", default = { defaults.cancel_on_timeout }, vary = [true])]
    #[setting(forfeits = EXECUTION_PROPERTIES, when = is_complete)]
    #[setting(otherwise = defaults.cancel_on_timeout)]
    pub cancel_on_timeout: bool,
    /// Whether the links can deliver a request twice. If so, a rejection does not prove that the
    /// call failed, because the server may execute the other copy.
    #[setting(value = defaults.links_duplicate)]
    pub links_duplicate: bool,
}

/// The settings of a retry budget. Each call deposits a fraction of a token, and each retry or
/// hedged request withdraws one token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct RetryBudgetSettings {
    /// Average number of retries allowed per call.
    ///
    /// The field holds the deposit per call in thousandths of a token. For example, 100 allows one
    /// retry per ten calls.
    #[setting(name = "ratio", default = 0.1, range = 0.0..=1000.0, from = f64)]
    #[setting(map = permille(deposit_permille))]
    pub deposit_permille: u32,
    /// Additional retries allowed in a burst.
    ///
    /// This is the initial and maximum number of tokens.
    #[setting(default = 10, range = 0..=MAX_COUNT)]
    pub burst: u32,
}

/// The thresholds of a circuit breaker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct CircuitBreakerSettings {
    /// Number of failures that open the breaker.
    #[setting(name = "failures", default = 5, range = 1..=MAX_COUNT)]
    pub failure_threshold: u32,
    /// Window in which failures are counted.
    ///
    /// It is a sliding window.
    #[setting(name = "within", default = "1s", positive)]
    pub window: SimDuration,
    /// Time that the breaker stays open before it allows a probe.
    #[setting(name = "reset", default = "1s", positive)]
    pub reset_timeout: SimDuration,
    /// Number of successful probes that close the breaker.
    ///
    /// The probes must be consecutive.
    #[setting(name = "probes", default = 1, range = 1..=MAX_COUNT)]
    pub success_threshold: u32,
}

/// The settings for hedged requests, which send a slow call to a second server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct HedgingPolicy {
    /// Delay before the hedged request; typically the 95th percentile of the latency.
    #[setting(name = "after", positive)]
    pub delay: SimDuration,
    /// Whether the slower request is canceled.
    ///
    /// It is canceled when the call completes (tied requests).
    #[setting(name = "cancel", default = true)]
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
    /// The least loaded server in a random sample of the given size (power of d choices,
    /// Mitzenmacher 2001). Load is the number of attempts in flight from this caller. The sample
    /// size is at least 1.
    LeastRequest(u32),
    /// The presumed leader of a group of replicas. After a failed attempt, the caller tries the
    /// next replica.
    Leader,
    /// The first server that has not failed.
    Failover,
    /// The same server for each key, by consistent hashing.
    ByKey,
    /// A random server, which is used for all calls until this time has passed.
    Dns(SimDuration),
}

impl CallPolicy {
    /// Creates a policy with only a timeout and retries. The backoff grows from 10 ms to 1 s, with
    /// full jitter.
    #[must_use]
    pub const fn retrying(timeout: SimDuration, max_retries: u32) -> CallPolicy {
        CallPolicy {
            timeout,
            deadline: None,
            propagate_deadline: true,
            absolute_deadline: false,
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

/// The policy of a client in a scenario that sets no parameters.
const DEFAULT_POLICY: CallPolicy = CallPolicy::retrying(SimDuration::from_secs(1), 3);

/// The properties that hold only if a client retries until its call is executed.
pub(super) const EXECUTION_PROPERTIES: &[&str] = &["no_lost_call", "exactly_once_effect"];

/// The load balancing strategies in scenarios.
#[derive(macros::Settings)]
enum BalancingKind {
    First,
    RoundRobin,
    Random,
    #[setting(omit_names)]
    Least {
        /// Number of servers to sample.
        #[setting(default = 2, range = 1..=MAX_COUNT)]
        of: u32,
    },
}

impl From<BalancingKind> for LoadBalancing {
    fn from(kind: BalancingKind) -> LoadBalancing {
        match kind {
            BalancingKind::First => LoadBalancing::Failover,
            BalancingKind::RoundRobin => LoadBalancing::RoundRobin,
            BalancingKind::Random => LoadBalancing::Random,
            BalancingKind::Least { of } => LoadBalancing::LeastRequest(of),
        }
    }
}
