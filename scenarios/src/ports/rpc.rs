//! Scenario bindings for remote procedure calls.

use abstractions::rpc::property::{ASKABLE, Availability, CallMetrics, Latency, checker};
use abstractions::rpc::{
    Bank, BankRequest, Call, Combined, Counter, CounterRequest, FencedRegister, FencedRequest,
    KeyValue, KeyValueRequest, Rpc, Service,
};
use sim_core::kernel::either::{Either, Never};
use sim_core::kernel::text::Text;

use super::judges;
use crate::format::{Fields, Variation, built, flag, signed, text, time, whole};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

/// The built-in services, all of which run on every server.
pub type Services = Combined<Counter, Combined<KeyValue, Combined<Bank, FencedRegister>>>;

type Request = <Services as Service>::Request;

/// The names of the available calls.
const CALLS: [&str; 12] = [
    "Add",
    "Read",
    "Get",
    "Put",
    "CompareAndSet",
    "Update",
    "Deposit",
    "Withdraw",
    "Transfer",
    "Balance",
    "Guarded",
    "Look",
];

const fn counter(request: CounterRequest) -> Request {
    Either::Left(request)
}

const fn key_value(request: KeyValueRequest) -> Request {
    Either::Right(Either::Left(request))
}

const fn bank(request: BankRequest) -> Request {
    Either::Right(Either::Right(Either::Left(request)))
}

const fn fenced(request: FencedRequest) -> Request {
    Either::Right(Either::Right(Either::Right(request)))
}

fn string(f: &mut Fields<'_>, name: &'static str, doc: &'static str) -> Text {
    Text::from(f.field(name, text(), doc).as_str())
}

fn call(f: &mut Fields<'_>) -> Request {
    const KEY: &str = "Key of the register";
    const VALUE: &str = "Value to store";
    const ACCOUNT: &str = "Account name";
    const AMOUNT: &str = "Amount of money";
    let amount = |f: &mut Fields<'_>, name, doc| f.field(name, whole(0..=1 << 62), doc);
    if !matches!(f.name(), "Guarded" | "CompareAndSet") {
        f.positional();
    }
    match f.name() {
        "Add" => {
            let by = signed(i32::MIN..=i32::MAX);
            let by = f.optional("by", by, "Amount to add. Default: 1.");
            counter(CounterRequest::Add(by.unwrap_or(1).into()))
        }
        "Get" => key_value(KeyValueRequest::Get(string(f, "key", KEY))),
        "Put" => key_value(KeyValueRequest::Put(
            string(f, "key", KEY),
            string(f, "value", VALUE),
        )),
        "CompareAndSet" => key_value(KeyValueRequest::CompareAndSet {
            key: string(f, "key", KEY),
            version: amount(f, "version", "Expected version"),
            value: string(f, "value", VALUE),
        }),
        "Update" => key_value(KeyValueRequest::Update(
            string(f, "key", KEY),
            string(f, "value", VALUE),
        )),
        "Deposit" => bank(BankRequest::Deposit(
            string(f, "account", ACCOUNT),
            amount(f, "amount", AMOUNT),
        )),
        "Withdraw" => bank(BankRequest::Withdraw(
            string(f, "account", ACCOUNT),
            amount(f, "amount", AMOUNT),
        )),
        "Transfer" => bank(BankRequest::Transfer(
            string(f, "from", "Account to debit"),
            string(f, "to", "Account to credit"),
            amount(f, "amount", AMOUNT),
        )),
        "Balance" => bank(BankRequest::Balance(string(f, "account", ACCOUNT))),
        "Guarded" => fenced(FencedRequest::Guarded {
            value: string(f, "value", "Value to write while holding the lease"),
            term: f.field(
                "term",
                time(),
                "Lease duration, measured on the server's clock",
            ),
            fenced: f.field(
                "fenced",
                flag().or(true),
                "Whether the store rejects stale fencing tokens",
            ),
        }),
        "Look" => fenced(FencedRequest::Look),
        _ => counter(CounterRequest::Read),
    }
}

/// Returns the request with a value that is unique to repetition `n`, if the request stores a value.
fn numbered(request: &Request, n: u64) -> Request {
    let next = |value: &Text| Text::from(format!("{} {}", value.as_str(), n + 1).as_str());
    match request.clone() {
        Either::Right(Either::Left(KeyValueRequest::Put(key, value))) => {
            key_value(KeyValueRequest::Put(key, next(&value)))
        }
        Either::Right(Either::Left(KeyValueRequest::Update(key, value))) => {
            key_value(KeyValueRequest::Update(key, next(&value)))
        }
        Either::Right(Either::Right(Either::Right(FencedRequest::Guarded {
            value,
            term,
            fenced: looks,
        }))) => fenced(FencedRequest::Guarded {
            value: next(&value),
            term,
            fenced: looks,
        }),
        other => other,
    }
}

impl PortSpec for Rpc<Services> {
    const OPERATIONS: &'static [&'static str] = &["Call"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[
        "Call(Add)",
        "Call(Read)",
        r#"Call(Get("key"))"#,
        r#"Call(Put("key", "extra {n}"))"#,
        r#"Call(Update("key", "extra {n}"))"#,
        r#"Call(CompareAndSet(key: "key", version: 1, value: "extra {n}"))"#,
        r#"Call(Deposit("ann", 10))"#,
        r#"Call(Withdraw("ann", 5))"#,
        r#"Call(Transfer("ann", "bob", 5))"#,
        r#"Call(Balance("ann"))"#,
        r#"Call(Guarded(value: "extra {n}", term: "300ms"))"#,
        "Call(Look)",
    ])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &[
        "at_most_once_effect",
        "honest_outcome",
        "single_writer",
        "linearizability",
    ];

    fn read(operation: &mut Fields<'_>) -> Option<Either<Call<Request>, Never>> {
        if operation.name() != "Call" {
            return None;
        }
        operation.positional();
        let request = operation.field("request", built(&CALLS, call), "Procedure to call");
        Some(Either::Left(Call(request)))
    }

    fn again(request: &Self::Request, n: u64) -> Self::Request {
        match request {
            Either::Left(Call(request)) => Either::Left(Call(numbered(request, n))),
            Either::Right(never) => match *never {},
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        judges(ASKABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![
            MetricSpec {
                metrics: CallMetrics::METRICS,
                observer: |_, _| Box::new(CallMetrics::new()),
            },
            MetricSpec {
                metrics: Latency::<Services>::METRICS,
                observer: |_, _| Box::new(Latency::<Services>::new()),
            },
            MetricSpec {
                metrics: Availability::METRICS,
                observer: |_, _| Box::new(Availability::default()),
            },
        ]
    }
}
