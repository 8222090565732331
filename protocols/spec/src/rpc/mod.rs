//! Remote procedure calls (RPC): the client and server ports, and example services.

mod port;
mod port_spec;
pub mod property;
mod service;

pub use port::{
    Call, CallEvent, CallOutcome, ClientPort, EffectNumber, ErrorCause, Executed, FailureCause,
    IdempotencyKey, Rpc, ServerPort,
};
pub use service::{
    Bank, BankReply, BankRequest, Combined, CombinedState, Counter, CounterReply, CounterRequest,
    FencedRegister, FencedReply, FencedRequest, FencingToken, FollowUp, KeyValue, KeyValueReply,
    KeyValueRequest, Service,
};

/// The built-in services, all of which run on every server.
pub type ExampleServices = Combined<Counter, Combined<KeyValue, Combined<Bank, FencedRegister>>>;
