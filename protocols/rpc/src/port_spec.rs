//! The workload operations, properties and metrics of remote procedure calls.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::linearizability::SequentialSpec;
use base::property_table::build_property_specs;
use kernel::either::Either;
use kernel::port_spec::PayloadScope;
use kernel::port_spec::{Correlate, Correlation, MetricSpec, PortSpec, PropertySpec};
use kernel::property::Observation;
use kernel::settings::Variation;
use kernel::text::Text;
use kernel::time::SimDuration;

use crate::property::{ASSERTABLE, CallCounts, CallMetrics, Latency, checker};
use crate::{
    BankRequest, Call, CounterRequest, ExampleServices, FencedRequest, KeyValueRequest, Rpc,
};

type Request = <ExampleServices as SequentialSpec>::Request;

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

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Call a server, which should execute the request once.
    #[setting(omit_names)]
    Call {
        /// Procedure to call.
        request: Procedure,
    },
}

/// A procedure of the example services.
#[derive(macros::Settings)]
pub enum Procedure {
    /// Add to the counter.
    #[setting(omit_names)]
    Add {
        /// Amount to add. Default: 1.
        by: Option<i32>,
    },
    /// Read the counter.
    Read,
    /// Read a register.
    #[setting(omit_names)]
    Get {
        /// Key of the register.
        key: Text,
    },
    /// Write a register.
    #[setting(omit_names)]
    Put {
        /// Key of the register.
        key: Text,
        /// Value to store.
        value: Text,
    },
    /// Write a register if it has the expected version.
    CompareAndSet {
        /// Key of the register.
        key: Text,
        /// Expected version.
        #[setting(range = 0..=1 << 62)]
        version: u64,
        /// Value to store.
        value: Text,
    },
    /// Read a register, and then write it with `CompareAndSet`.
    #[setting(omit_names)]
    Update {
        /// Key of the register.
        key: Text,
        /// Value to store.
        value: Text,
    },
    /// Credit an account.
    #[setting(omit_names)]
    Deposit {
        /// Account name.
        account: Text,
        /// Amount of money.
        #[setting(range = 0..=1 << 62)]
        amount: u64,
    },
    /// Debit an account.
    #[setting(omit_names)]
    Withdraw {
        /// Account name.
        account: Text,
        /// Amount of money.
        #[setting(range = 0..=1 << 62)]
        amount: u64,
    },
    /// Move money between two accounts.
    #[setting(omit_names)]
    Transfer {
        /// Account to debit.
        from: Text,
        /// Account to credit.
        to: Text,
        /// Amount of money.
        #[setting(range = 0..=1 << 62)]
        amount: u64,
    },
    /// Read the balance of an account.
    #[setting(omit_names)]
    Balance {
        /// Account name.
        account: Text,
    },
    /// Acquire a lease, and then write the fenced register.
    Guarded {
        /// Value to write while holding the lease.
        value: Text,
        /// Lease duration, measured on the server's clock.
        term: SimDuration,
        /// Whether the store rejects stale fencing tokens.
        #[setting(default = true)]
        fenced: bool,
    },
    /// Read the fenced register.
    ReadRegister,
}

impl Procedure {
    fn into_request(self) -> Request {
        match self {
            Procedure::Add { by } => counter_request(CounterRequest::Add(by.unwrap_or(1).into())),
            Procedure::Read => counter_request(CounterRequest::Read),
            Procedure::Get { key } => key_value_request(KeyValueRequest::Get(key)),
            Procedure::Put { key, value } => key_value_request(KeyValueRequest::Put(key, value)),
            Procedure::CompareAndSet { key, version, value } => {
                key_value_request(KeyValueRequest::CompareAndSet { key, version, value })
            }
            Procedure::Update { key, value } => {
                key_value_request(KeyValueRequest::Update(key, value))
            }
            Procedure::Deposit { account, amount } => {
                bank_request(BankRequest::Deposit(account, amount))
            }
            Procedure::Withdraw { account, amount } => {
                bank_request(BankRequest::Withdraw(account, amount))
            }
            Procedure::Transfer { from, to, amount } => {
                bank_request(BankRequest::Transfer(from, to, amount))
            }
            Procedure::Balance { account } => bank_request(BankRequest::Balance(account)),
            Procedure::Guarded { value, term, fenced } => {
                fenced_request(FencedRequest::Guarded { value, term, fenced })
            }
            Procedure::ReadRegister => fenced_request(FencedRequest::ReadRegister),
        }
    }
}

impl PortSpec for Rpc<ExampleServices> {
    type Operation = Operation;

    const RESULT_KINDS: &'static [&'static str] = &["Finished"];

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

    const CORRELATE: Option<Correlate<Self>> = Some(|observation| match observation {
        // These operations consist of several calls.
        Observation::Requested(
            _,
            Either::Left(Call(Either::Right(
                Either::Left(KeyValueRequest::Update(..))
                | Either::Right(Either::Right(FencedRequest::Guarded { .. })),
            ))),
        ) => Some(Correlation::Unsupported),
        Observation::Indicated(_, Either::Left(event)) => Some(event.correlation()),
        _ => None,
    });

    fn request(Operation::Call { request }: Operation) -> Self::Request {
        Either::Left(Call(request.into_request()))
    }

    const PAYLOAD_SCOPE: PayloadScope = PayloadScope::Entry;

    fn payload(request: &mut Self::Request) -> Option<&mut Text> {
        match request {
            Either::Left(Call(Either::Right(
                Either::Left(KeyValueRequest::Put(_, value) | KeyValueRequest::Update(_, value))
                | Either::Right(Either::Right(FencedRequest::Guarded { value, .. })),
            ))) => Some(value),
            _ => None,
        }
    }

    fn is_result(indication: &Self::Indication) -> bool {
        matches!(
            indication,
            Either::Left(crate::CallEvent::Finished {
                outcome: crate::CallOutcome::Success(_),
                ..
            })
        )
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
            MetricSpec { metrics: Latency::METRICS, observer: |_, _| Box::new(Latency::default()) },
            MetricSpec {
                metrics: CallCounts::METRICS,
                observer: |_, _| Box::new(CallCounts::default()),
            },
        ]
    }
}
