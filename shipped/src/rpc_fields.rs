//! The policies and server models of remote calls, as scenarios write them.

use protocols::rpc::{
    Backoff, Balance, BreakerSettings, BudgetSettings, Capacity, Hedge, Jitter, LateRetry, Policy,
    Retention, Storage,
};
use sim_core::kernel::time::Span;

use scenarios::format::{
    Fields, Form, built, flag, law, number, one_named, one_of, structure, time, time_above_zero,
    whole,
};

/// A number of the scenario in thousandths.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the field has a range above zero, and thousandths of it fit"
)]
fn permille(number: f64) -> u32 {
    (number * 1000.0 + 0.5) as u32
}

/// How long a caller tries, and how often; what is not written, and all else, is as in `like`.
pub(super) fn patience(f: &mut Fields<'_>, like: &Policy) -> Policy {
    let doc = "how long a caller waits for an answer to one attempt, on its monotonic clock";
    let timeout = f.field(
        "timeout",
        time_above_zero()
            .or(like.timeout)
            .vary(&[r#""200ms""#, r#""400ms""#])
            .forfeits(EXECUTED),
        doc,
    );
    let retries = whole(0..=MANY).or(like.retries);
    let retries = f.field(
        "retries",
        retries.vary(&["0", "1", "10"]).forfeits(EXECUTED),
        "how often it tries again",
    );
    let doc =
        "how long it waits before it does; without it, from 10ms to 1s, doubling, with full jitter";
    let waits = built(&["Exponential", "Constant", "Immediate"], backoff);
    let backoff = f.optional(
        "backoff",
        waits
            .vary(&["Immediate", r#"Constant(wait: "50ms")"#])
            .forfeits(EXECUTED),
        doc,
    );
    let doc =
        "how long a whole call may take, with all its attempts; without it, as long as these take";
    let deadline = f.optional(
        "deadline",
        time().vary(&[r#""100ms""#, r#""2s""#]).forfeits(EXECUTED),
        doc,
    );
    Policy {
        timeout,
        retries,
        backoff: backoff.unwrap_or(like.backoff),
        deadline: deadline.or(like.deadline),
        ..like.clone()
    }
}

/// What a caller does when no answer comes; what is not written is as in `like`.
pub(super) fn policy(f: &mut Fields<'_>, like: &Policy) -> Policy {
    let patience = patience(f, like);
    let doc =
        "what is left of the deadline goes along with the call; if not, every tier begins anew";
    let propagates = f.field(
        "propagate",
        flag().or(like.propagates).vary(&["false"]),
        doc,
    );
    let doc = "how many retries and hedges there may be; without it, any number";
    let budget = f.optional(
        "budget",
        structure(budget)
            .vary(&["()", "(burst: 1)"])
            .forfeits(EXECUTED),
        doc,
    );
    let doc =
        "when it stops asking a server that does not answer (circuit breaker); without it, never";
    let breaker = f.optional(
        "breaker",
        structure(breaker)
            .vary(&["()", r#"(failures: 1, reset: "100ms")"#])
            .forfeits(EXECUTED),
        doc,
    );
    let doc = "when it asks another server as well, and takes the first answer; without it, never";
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
    let doc = "how many calls may be under way at once, one more fails (bulkhead)";
    let in_flight = whole(1..=MANY).or(like.in_flight.unwrap_or(10_000));
    let in_flight = f.field(
        "in_flight",
        in_flight.vary(&["1", "2"]).forfeits(EXECUTED),
        doc,
    );
    let doc = "which server of the tier is asked, attempt by attempt: the first, each in turn, any, or of so many that are drawn the one with the fewest calls of this caller; without it, the first";
    let ways = built(&["First", "RoundRobin", "Random", "Least"], balance);
    let balance = f.optional("balance", ways, doc);
    let doc = "an attempt that was not answered in time is cancelled, as HTTP and gRPC clients do: a late answer counts for nothing";
    let cancels = f.field(
        "cancel",
        flag().or(like.cancels).vary(&["true"]).forfeits(EXECUTED),
        doc,
    );
    Policy {
        propagates,
        budget: budget.or(like.budget),
        breaker: breaker.or(like.breaker),
        hedge: hedge.or(like.hedge),
        in_flight: Some(in_flight),
        balance: balance.unwrap_or(like.balance),
        cancels,
        ..patience
    }
}

fn balance(f: &mut Fields<'_>) -> Balance {
    match f.name() {
        "First" => Balance::First,
        "RoundRobin" => Balance::RoundRobin,
        "Random" => Balance::Random,
        _ => {
            f.positional();
            Balance::Least(f.field("of", whole(1..=MANY).or(2), "so many are drawn"))
        }
    }
}

/// The properties that require a client to retry until its call is executed.
const EXECUTED: &[&str] = &["no_lost_call", "exactly_once_effect"];

/// More of anything is taken for a mistake.
const MANY: u32 = 1_000_000;

fn backoff(f: &mut Fields<'_>) -> Backoff {
    let ms = |ms| time_above_zero().or(Span::from_millis(ms));
    match f.name() {
        "Exponential" => {
            let base = f.field("base", ms(10), "the first wait");
            let doc = "how much longer each wait is than the one before";
            let factor = f.field("factor", number(1.0..=1000.0).or(2.0), doc);
            Backoff {
                base,
                factor_permille: permille(factor),
                max: f.field("max", ms(1_000), "no wait is longer"),
                jitter: jitter(f, Jitter::Full),
            }
        }
        "Constant" => {
            let base = f.field("wait", time_above_zero(), "every wait");
            let jitter = jitter(f, Jitter::None);
            Backoff {
                base,
                factor_permille: 1000,
                max: base,
                jitter,
            }
        }
        _ => Backoff {
            base: Span::ZERO,
            factor_permille: 1000,
            max: Span::ZERO,
            jitter: Jitter::None,
        },
    }
}

fn jitter(f: &mut Fields<'_>, default: Jitter) -> Jitter {
    let jitter = one_named([
        ("Off", Jitter::None),
        ("Full", Jitter::Full),
        ("Equal", Jitter::Equal),
        ("Decorrelated", Jitter::Decorrelated),
    ]);
    let doc = "what is drawn from a wait v: v itself, 0 to v, v/2 to v, or the base to three times the wait before";
    f.field("jitter", jitter.or(default), doc)
}

fn budget(f: &mut Fields<'_>) -> BudgetSettings {
    let doc = "so many retries a call, on average";
    let ratio = f.field("ratio", number(0.0..=1000.0).or(0.1), doc);
    BudgetSettings {
        permille: permille(ratio),
        burst: f.field("burst", whole(0..=MANY).or(10), "so many more in a burst"),
    }
}

fn breaker(f: &mut Fields<'_>) -> BreakerSettings {
    let second = || time_above_zero().or(Span::from_secs(1));
    let (five, one) = (whole(1..=MANY).or(5), whole(1..=MANY).or(1));
    BreakerSettings {
        failures: f.field("failures", five, "so many attempts that fail .."),
        within: f.field("within", second(), ".. within so long open it"),
        reset: f.field("reset", second(), "how long it stays open before a probe"),
        probes: f.field("probes", one, "how many probes must succeed to close it"),
    }
}

fn hedge(f: &mut Fields<'_>) -> Hedge {
    let doc = "after so long without an answer: about as long as 95 of 100 answers take";
    let after = f.field("after", time_above_zero(), doc);
    let doc = "the slower server is told to stop";
    let cancels = f.field("cancel", flag().or(true), doc);
    Hedge { after, cancels }
}

/// How long servers keep completion records; `None`: they keep none.
pub(super) fn idempotency(f: &mut Fields<'_>) -> Option<Retention> {
    let keys = built(&["Off", "Keys"], |f| {
        (f.name() == "Keys").then(|| retention(f))
    });
    let doc = "how servers tell a call that they know from a new one: not at all, or by its key";
    f.field("idempotency", keys.or("Keys()"), doc)
}

fn retention(f: &mut Fields<'_>) -> Retention {
    let doc = "how long a reply is kept, on the server's wall clock";
    let ttl = f.field(
        "ttl",
        time_above_zero()
            .or(Span::from_secs(60))
            .vary(&[r#""100ms""#, r#""1s""#])
            .forfeits(EXECUTED),
        doc,
    );
    let doc =
        "how many replies are kept for one client; while there is no room, its calls are refused";
    let per_client = f.field(
        "table",
        whole(1..=MANY)
            .or(1024)
            .vary(&["1", "2"])
            .forfeits(EXECUTED),
        doc,
    );
    let late = one_named([("Expire", LateRetry::Expired), ("Forget", LateRetry::New)]);
    let doc = "what becomes of a call whose reply is no longer kept: it is answered with Expired, or taken for a new one";
    let late_retry = f.field("then", late.or(LateRetry::Expired), doc);
    Retention {
        ttl,
        per_client,
        late_retry,
    }
}

/// What servers keep over a crash.
pub(super) fn storage(f: &mut Fields<'_>) -> Storage {
    use Storage::{Durable, Volatile, VolatileTable};
    let storage = one_of([Durable, VolatileTable, Volatile]).or(Durable);
    let doc = "what servers keep over a crash: state and table of calls in one write, the state alone, or nothing";
    f.field("storage", storage, doc)
}

/// What a server can carry out at once.
pub(super) fn server(f: &mut Fields<'_>) -> Capacity {
    let doc = "how many calls are begun and not ended at once; without it, an event loop, which is never short of threads";
    let threads = f.optional("threads", whole(1..=MANY).vary(&["1", "2"]), doc);
    let cores = whole(1..=MANY).or(1);
    let cores = f.field(
        "cores",
        cores.vary(&["2"]),
        "how many of them compute at once",
    );
    let doc = "how many calls may wait for a thread; of an event loop, how many it may have; one more is refused";
    let queue = f.field(
        "queue",
        whole(0..=MANY)
            .or(1_000)
            .vary(&["0", "1"])
            .forfeits(EXECUTED),
        doc,
    );
    // A law that cannot be is reported where it is read.
    let service_time = || law().vary(&[r#"Uniform("0s", "20ms")"#]);
    let mut law = |name, doc| f.optional(name, service_time(), doc)?.sampler().ok();
    let cpu = law("cpu", "how long a call computes; without it, no time");
    let doc = "how long it then waits for a disk or the like, keeping its thread but no core; without it, no time";
    let io = law("io", doc);
    Capacity {
        threads,
        cores,
        queue,
        cpu,
        io,
    }
}
