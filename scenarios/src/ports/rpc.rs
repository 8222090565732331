//! Remote calls, as scenarios see them.

use abstractions::rpc::property::{ASKABLE, Availability, Effort, Latency, checker};
use abstractions::rpc::{
    Bank, BankRequest, Both, Call, Counter, CounterRequest, Fenced, FencedRequest, KeyValue,
    KeyValueRequest, Rpc, Service,
};
use sim_core::kernel::either::{Either, Never};
use sim_core::kernel::text::Text;

use super::judges;
use crate::family::{Family, Judge, Observer};
use crate::format::{Fields, Variation, built, flag, signed, text, time, whole};

/// All services that come with Stormglass, on every server.
pub type Services = Both<Counter, Both<KeyValue, Both<Bank, Fenced>>>;

type Request = <Services as Service>::Request;

/// What may be called.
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
    const KEY: &str = "which register";
    const VALUE: &str = "what to put there";
    const ACCOUNT: &str = "which account";
    const AMOUNT: &str = "how much";
    let amount = |f: &mut Fields<'_>, name, doc| f.field(name, whole(0..=1 << 62), doc);
    if !matches!(f.name(), "Guarded" | "CompareAndSet") {
        f.positional();
    }
    match f.name() {
        "Add" => {
            let by = signed(i32::MIN..=i32::MAX);
            let by = f.optional("by", by, "what to add; 1, if it is not written");
            counter(CounterRequest::Add(by.unwrap_or(1).into()))
        }
        "Get" => key_value(KeyValueRequest::Get(string(f, "key", KEY))),
        "Put" => key_value(KeyValueRequest::Put(
            string(f, "key", KEY),
            string(f, "value", VALUE),
        )),
        "CompareAndSet" => key_value(KeyValueRequest::CompareAndSet {
            key: string(f, "key", KEY),
            version: amount(f, "version", "the version that it must have"),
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
            string(f, "from", "the account that pays"),
            string(f, "to", "the account that is paid"),
            amount(f, "amount", AMOUNT),
        )),
        "Balance" => bank(BankRequest::Balance(string(f, "account", ACCOUNT))),
        "Guarded" => fenced(FencedRequest::Guarded {
            value: string(f, "value", "what to write under a lease"),
            term: f.field(
                "term",
                time(),
                "how long the lease lasts, on the server's clock",
            ),
            fenced: f.field(
                "fenced",
                flag().or(true),
                "the store refuses tokens of overtaken leases",
            ),
        }),
        "Look" => fenced(FencedRequest::Look),
        _ => counter(CounterRequest::Read),
    }
}

/// The same with a value of its own, where a service keeps values.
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

impl Family for Rpc<Services> {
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
        let request = operation.field("request", built(&CALLS, call), "what is called");
        Some(Either::Left(Call(request)))
    }

    fn again(request: &Self::Request, n: u64) -> Self::Request {
        match request {
            Either::Left(Call(request)) => Either::Left(Call(numbered(request, n))),
            Either::Right(never) => match *never {},
        }
    }

    fn properties() -> Vec<Judge<Self>> {
        judges(ASKABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<Observer<Self>> {
        vec![
            Observer {
                metrics: Effort::METRICS,
                observer: |_, _| Box::new(Effort::new()),
            },
            Observer {
                metrics: Latency::<Services>::METRICS,
                observer: |_, _| Box::new(Latency::<Services>::new()),
            },
            Observer {
                metrics: Availability::METRICS,
                observer: |_, _| Box::new(Availability::default()),
            },
        ]
    }
}
