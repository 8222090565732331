//! Parsers for the call policies and server settings of the RPC protocols.

use protocols::rpc::{
    Backoff, CallPolicy, Capacity, CircuitBreakerSettings, DedupRetention, HedgingPolicy, Jitter,
    LateRetry, LoadBalancing, RetryBudgetSettings, Storage,
};
use sim_core::kernel::time::SimDuration;

use scenarios::format::{
    Fields, Form, constructor, delay_distribution, flag, integer, number, one_of, one_of_named,
    positive_time, structure, time,
};

/// Converts a number to thousandths, rounding to the nearest integer.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the field's range is non-negative and fits in a u32 after scaling"
)]
fn permille(number: f64) -> u32 {
    (number * 1000.0 + 0.5) as u32
}

/// Parses the timeout, retry limit, backoff and deadline. If the scenario omits one of these fields, its value comes
/// from `defaults`. So do all other settings of the policy.
pub(super) fn retry_policy(f: &mut Fields<'_>, defaults: &CallPolicy) -> CallPolicy {
    let doc = "Timeout per attempt, on the caller's monotonic clock";
    let timeout = f.field(
        "timeout",
        positive_time()
            .or(defaults.timeout)
            .vary(&[r#""200ms""#, r#""400ms""#])
            .forfeits(EXECUTION_PROPERTIES),
        doc,
    );
    let max_retries = integer(0..=MAX_COUNT).or(defaults.max_retries);
    let max_retries = f.field(
        "retries",
        max_retries
            .vary(&["0", "1", "10"])
            .forfeits(EXECUTION_PROPERTIES),
        "Maximum number of retries",
    );
    let doc = "Backoff between attempts. Default: exponential from 10ms to 1s with full jitter.";
    let backoff_kinds = constructor(&["Exponential", "Constant", "Immediate"], backoff);
    let backoff = f.optional(
        "backoff",
        backoff_kinds
            .vary(&["Immediate", r#"Constant(wait: "50ms")"#])
            .forfeits(EXECUTION_PROPERTIES),
        doc,
    );
    let doc = "Deadline for a call, including all attempts. Default: none.";
    let deadline = f.optional(
        "deadline",
        time()
            .vary(&[r#""100ms""#, r#""2s""#])
            .forfeits(EXECUTION_PROPERTIES),
        doc,
    );
    CallPolicy {
        timeout,
        max_retries,
        backoff: backoff.unwrap_or(defaults.backoff),
        deadline: deadline.or(defaults.deadline),
        ..defaults.clone()
    }
}

/// Parses a complete call policy. Omitted fields come from `defaults`.
pub(super) fn policy(f: &mut Fields<'_>, defaults: &CallPolicy) -> CallPolicy {
    let retry = retry_policy(f, defaults);
    let doc = "Whether the remaining deadline is propagated to the next tier";
    let propagate_deadline = f.field(
        "propagate",
        flag().or(defaults.propagate_deadline).vary(&["false"]),
        doc,
    );
    let doc = "Retry budget, which limits retries and hedged requests. Default: unlimited.";
    let budget = f.optional(
        "budget",
        structure(budget)
            .vary(&["()", "(burst: 1)"])
            .forfeits(EXECUTION_PROPERTIES),
        doc,
    );
    let doc = "Circuit breaker for each server. Default: none.";
    let breaker = f.optional(
        "breaker",
        structure(breaker)
            .vary(&["()", r#"(failures: 1, reset: "100ms")"#])
            .forfeits(EXECUTION_PROPERTIES),
        doc,
    );
    let doc =
        "Hedged requests: also call another server and use the first response. Default: none.";
    let hedge = f.optional(
        "hedge",
        structure(hedge).vary(&[r#"(after: "10ms")"#]).forfeits(&[
            "at_most_once_effect",
            "exactly_once_effect",
            "linearizability",
            "single_writer",
        ]),
        doc,
    );
    let doc = "Maximum number of concurrent calls; further calls fail immediately (bulkhead)";
    let in_flight = integer(1..=MAX_COUNT).or(defaults.max_in_flight.unwrap_or(10_000));
    let in_flight = f.field(
        "in_flight",
        in_flight.vary(&["1", "2"]).forfeits(EXECUTION_PROPERTIES),
        doc,
    );
    let doc = "Load balancing per attempt: the first server, round-robin, random, or the least loaded server of a random \
        sample. Default: the first server.";
    let strategies = constructor(
        &["First", "RoundRobin", "Random", "Least"],
        parse_load_balancing,
    );
    let load_balancing = f.optional("balance", strategies, doc);
    let doc = "Whether an attempt that times out is canceled and its late response ignored, as in HTTP and gRPC clients";
    let cancel_on_timeout = f.field(
        "cancel",
        flag()
            .or(defaults.cancel_on_timeout)
            .vary(&["true"])
            .forfeits(EXECUTION_PROPERTIES),
        doc,
    );
    CallPolicy {
        propagate_deadline,
        budget: budget.or(defaults.budget),
        breaker: breaker.or(defaults.breaker),
        hedge: hedge.or(defaults.hedge),
        max_in_flight: Some(in_flight),
        load_balancing: load_balancing.unwrap_or(defaults.load_balancing),
        cancel_on_timeout,
        ..retry
    }
}

fn parse_load_balancing(f: &mut Fields<'_>) -> LoadBalancing {
    match f.name() {
        "First" => LoadBalancing::PickFirst,
        "RoundRobin" => LoadBalancing::RoundRobin,
        "Random" => LoadBalancing::Random,
        _ => {
            f.positional();
            LoadBalancing::LeastRequest(f.field(
                "of",
                integer(1..=MAX_COUNT).or(2),
                "Number of servers to sample",
            ))
        }
    }
}

/// The properties that hold only if a client retries until its call is executed.
const EXECUTION_PROPERTIES: &[&str] = &["no_lost_call", "exactly_once_effect"];

/// The upper bound for counts in a scenario. Larger values are assumed to be errors.
const MAX_COUNT: u32 = 1_000_000;

fn backoff(f: &mut Fields<'_>) -> Backoff {
    let ms = |ms| positive_time().or(SimDuration::from_millis(ms));
    match f.name() {
        "Exponential" => {
            let base = f.field("base", ms(10), "Initial backoff");
            let doc = "Multiplier per attempt";
            let factor = f.field("factor", number(1.0..=1000.0).or(2.0), doc);
            Backoff {
                base,
                factor_permille: permille(factor),
                max: f.field("max", ms(1_000), "Maximum backoff"),
                jitter: jitter(f, Jitter::Full),
            }
        }
        "Constant" => {
            let base = f.field("wait", positive_time(), "Backoff before each retry");
            let jitter = jitter(f, Jitter::None);
            Backoff {
                base,
                factor_permille: 1000,
                max: base,
                jitter,
            }
        }
        _ => Backoff {
            base: SimDuration::ZERO,
            factor_permille: 1000,
            max: SimDuration::ZERO,
            jitter: Jitter::None,
        },
    }
}

fn jitter(f: &mut Fields<'_>, default: Jitter) -> Jitter {
    let jitter = one_of_named([
        ("Off", Jitter::None),
        ("Full", Jitter::Full),
        ("Equal", Jitter::Equal),
        ("Decorrelated", Jitter::Decorrelated),
    ]);
    let doc = "Jitter for a backoff of v: none, 0 to v, v/2 to v, or from the base to three times the previous backoff";
    f.field("jitter", jitter.or(default), doc)
}

fn budget(f: &mut Fields<'_>) -> RetryBudgetSettings {
    let doc = "Average number of retries allowed per call";
    let ratio = f.field("ratio", number(0.0..=1000.0).or(0.1), doc);
    RetryBudgetSettings {
        deposit_permille: permille(ratio),
        burst: f.field(
            "burst",
            integer(0..=MAX_COUNT).or(10),
            "Additional retries allowed in a burst",
        ),
    }
}

fn breaker(f: &mut Fields<'_>) -> CircuitBreakerSettings {
    let one_second = || positive_time().or(SimDuration::from_secs(1));
    let (failures, probes) = (integer(1..=MAX_COUNT).or(5), integer(1..=MAX_COUNT).or(1));
    CircuitBreakerSettings {
        failure_threshold: f.field(
            "failures",
            failures,
            "Number of failures that open the breaker",
        ),
        window: f.field(
            "within",
            one_second(),
            "Window in which failures are counted",
        ),
        reset_timeout: f.field(
            "reset",
            one_second(),
            "Time that the breaker stays open before it allows a probe",
        ),
        success_threshold: f.field(
            "probes",
            probes,
            "Number of successful probes that close the breaker",
        ),
    }
}

fn hedge(f: &mut Fields<'_>) -> HedgingPolicy {
    let doc = "Delay before the hedged request; typically the 95th percentile of the latency";
    let delay = f.field("after", positive_time(), doc);
    let doc = "Whether the slower request is canceled";
    let cancel_slower = f.field("cancel", flag().or(true), doc);
    HedgingPolicy {
        delay,
        cancel_slower,
    }
}

/// Parses how long servers keep completion records for deduplication. Returns `None` if deduplication is off.
pub(super) fn idempotency(f: &mut Fields<'_>) -> Option<DedupRetention> {
    let keys = constructor(&["Off", "Keys"], |f| {
        (f.name() == "Keys").then(|| retention(f))
    });
    let doc = "Deduplication of calls at servers: none, or by idempotency key";
    f.field("idempotency", keys.or("Keys()"), doc)
}

fn retention(f: &mut Fields<'_>) -> DedupRetention {
    let doc = "Retention time of a cached reply, on the server's wall clock";
    let ttl = f.field(
        "ttl",
        positive_time()
            .or(SimDuration::from_secs(60))
            .vary(&[r#""100ms""#, r#""1s""#])
            .forfeits(EXECUTION_PROPERTIES),
        doc,
    );
    let doc = "Maximum number of cached replies per client; further calls are rejected";
    let max_per_client = f.field(
        "table",
        integer(1..=MAX_COUNT)
            .or(1024)
            .vary(&["1", "2"])
            .forfeits(EXECUTION_PROPERTIES),
        doc,
    );
    let late_retry_options =
        one_of_named([("Expire", LateRetry::Expired), ("Forget", LateRetry::New)]);
    let doc = "Handling of a retry whose cached reply has expired: respond with Expired, or execute it as a new call";
    let late_retry = f.field("on_expiry", late_retry_options.or(LateRetry::Expired), doc);
    DedupRetention {
        ttl,
        max_per_client,
        late_retry,
    }
}

/// Parses `storage`, which selects the server data that survives a crash.
pub(super) fn storage(f: &mut Fields<'_>) -> Storage {
    use Storage::{Durable, Volatile, VolatileTable};
    let storage = one_of([Durable, VolatileTable, Volatile]).or(Durable);
    let doc = "Server data that survives a crash: the state and the reply table (written atomically), only the state, or nothing";
    f.field("storage", storage, doc)
}

/// Parses the capacity of a server: threads, cores, queue limit and service times.
pub(super) fn server(f: &mut Fields<'_>) -> Capacity {
    let doc = "Size of the thread pool. Default: an event loop with unlimited concurrency.";
    let threads = f.optional("threads", integer(1..=MAX_COUNT).vary(&["1", "2"]), doc);
    let cores = integer(1..=MAX_COUNT).or(1);
    let cores = f.field("cores", cores.vary(&["2"]), "Number of CPU cores");
    let doc = "Maximum number of calls queued for a thread or held by an event loop; further calls are rejected";
    let queue_limit = f.field(
        "queue",
        integer(0..=MAX_COUNT)
            .or(1_000)
            .vary(&["0", "1"])
            .forfeits(EXECUTION_PROPERTIES),
        doc,
    );
    // The parser has already reported an invalid distribution, so the error is ignored below.
    let service_time = || delay_distribution().vary(&[r#"Uniform("0s", "20ms")"#]);
    let mut distribution = |name, doc| f.optional(name, service_time(), doc)?.sampler().ok();
    let cpu = distribution("cpu", "CPU time per call. Default: zero.");
    let doc = "I/O time per call, during which the call holds a thread but no core. Default: zero.";
    let io = distribution("io", doc);
    Capacity {
        threads,
        cores,
        queue_limit,
        cpu,
        io,
    }
}
