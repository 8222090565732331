//! Scenario bindings for remote procedure calls.

use sim_core::kernel::either::{Either, Never};
use sim_core::kernel::text::Text;
use spec::rpc::property::{ASSERTABLE, Availability, CallMetrics, Latency, checker};
use spec::rpc::{
    BankRequest, Call, CounterRequest, FencedRequest, KeyValueRequest, Rpc, Service, Services,
};

use super::build_property_specs;
use crate::format::{Fields, Variation, constructor, flag, integer, signed_integer, text, time};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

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
    "ReadRegister",
];

const fn counter_request(request: CounterRequest) -> Request {
    Either::Left(request)
}

const fn key_value_request(request: KeyValueRequest) -> Request {
    Either::Right(Either::Left(request))
}

const fn bank_request(request: BankRequest) -> Request {
    Either::Right(Either::Right(Either::Left(request)))
}

const fn fenced_request(request: FencedRequest) -> Request {
    Either::Right(Either::Right(Either::Right(request)))
}

fn string_field(f: &mut Fields<'_>, name: &'static str, doc: &'static str) -> Text {
    Text::from(f.field(name, text(), doc).as_str())
}

fn parse_call(f: &mut Fields<'_>) -> Request {
    const KEY: &str = "Key of the register";
    const VALUE: &str = "Value to store";
    const ACCOUNT: &str = "Account name";
    const AMOUNT: &str = "Amount of money";
    let amount = |f: &mut Fields<'_>, name, doc| f.field(name, integer(0..=1 << 62), doc);
    if !matches!(f.name(), "Guarded" | "CompareAndSet") {
        f.positional();
    }
    match f.name() {
        "Add" => {
            let by = signed_integer(i32::MIN..=i32::MAX);
            let by = f.optional("by", by, "Amount to add. Default: 1.");
            counter_request(CounterRequest::Add(by.unwrap_or(1).into()))
        }
        "Get" => key_value_request(KeyValueRequest::Get(string_field(f, "key", KEY))),
        "Put" => key_value_request(KeyValueRequest::Put(
            string_field(f, "key", KEY),
            string_field(f, "value", VALUE),
        )),
        "CompareAndSet" => key_value_request(KeyValueRequest::CompareAndSet {
            key: string_field(f, "key", KEY),
            version: amount(f, "version", "Expected version"),
            value: string_field(f, "value", VALUE),
        }),
        "Update" => key_value_request(KeyValueRequest::Update(
            string_field(f, "key", KEY),
            string_field(f, "value", VALUE),
        )),
        "Deposit" => bank_request(BankRequest::Deposit(
            string_field(f, "account", ACCOUNT),
            amount(f, "amount", AMOUNT),
        )),
        "Withdraw" => bank_request(BankRequest::Withdraw(
            string_field(f, "account", ACCOUNT),
            amount(f, "amount", AMOUNT),
        )),
        "Transfer" => bank_request(BankRequest::Transfer(
            string_field(f, "from", "Account to debit"),
            string_field(f, "to", "Account to credit"),
            amount(f, "amount", AMOUNT),
        )),
        "Balance" => bank_request(BankRequest::Balance(string_field(f, "account", ACCOUNT))),
        "Guarded" => fenced_request(FencedRequest::Guarded {
            value: string_field(f, "value", "Value to write while holding the lease"),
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
        "ReadRegister" => fenced_request(FencedRequest::ReadRegister),
        _ => counter_request(CounterRequest::Read),
    }
}

/// Returns a copy of `request` for repetition `n`. `Put`, `Update` and `Guarded` get a number appended to their value,
/// which makes the value unique. Other requests are unchanged.
fn numbered_request(request: &Request, n: u64) -> Request {
    let with_number = |value: &Text| Text::from(format!("{} {}", value.as_str(), n + 1).as_str());
    match request.clone() {
        Either::Right(Either::Left(KeyValueRequest::Put(key, value))) => {
            key_value_request(KeyValueRequest::Put(key, with_number(&value)))
        }
        Either::Right(Either::Left(KeyValueRequest::Update(key, value))) => {
            key_value_request(KeyValueRequest::Update(key, with_number(&value)))
        }
        Either::Right(Either::Right(Either::Right(FencedRequest::Guarded {
            value,
            term,
            fenced: checks_token,
        }))) => fenced_request(FencedRequest::Guarded {
            value: with_number(&value),
            term,
            fenced: checks_token,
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
        "Call(ReadRegister)",
    ])];
    const TIMED_PROPERTIES: &'static [&'static str] = &["deadline_respected"];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &[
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
        let request = operation.field(
            "request",
            constructor(&CALLS, parse_call),
            "Procedure to call",
        );
        Some(Either::Left(Call(request)))
    }

    fn nth_request(request: &Self::Request, n: u64) -> Self::Request {
        match request {
            Either::Left(Call(request)) => Either::Left(Call(numbered_request(request, n))),
            Either::Right(never) => match *never {},
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![
            MetricSpec {
                metrics: CallMetrics::METRICS,
                observer: |_, _| Box::new(CallMetrics::default()),
            },
            MetricSpec {
                metrics: Latency::METRICS,
                observer: |_, _| Box::new(Latency::default()),
            },
            MetricSpec {
                metrics: Availability::METRICS,
                observer: |_, _| Box::new(Availability::default()),
            },
        ]
    }
}
