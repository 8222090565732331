//! Remote procedure calls (RPC) under message loss, delays and crashes.
//!
//! Source: Birrell and Nelson 1984; Coulouris, Dollimore, Kindberg and Blair (CDK) §5.3 for call
//! semantics; Lee et al. 2015 (RIFL) for idempotency keys and completion records.
//!
//! A client cannot distinguish a lost request from a lost reply, so it must retry. The server must
//! therefore deduplicate requests to execute each operation only once. The possible call semantics
//! are:
//!
//! ```text
//! maybe                no retries, no deduplication
//! at-least-once        retries, no deduplication: every request that arrives is executed
//! at-most-once         retries, completion records in memory: executed once unless the server crashes
//! exactly-once effect  retries, completion records persisted atomically with the state change
//! ```
//!
//! These guarantees hold between a client and a *single* [`Server`]. Servers do not share
//! completion records, so a request that hedging or load balancing sends to a second server is
//! executed again. The replicas of a `ReplicatedService`, in the crate `services`, act as a single
//! server, because they replicate both the state and the completion records through a log.

#![no_std]

extern crate alloc;

mod backoff;
mod breaker;
mod budget;
pub mod caller;
mod client;
pub mod executor;
pub mod layer;
mod message;
mod permille;
mod policy;
mod port;
mod port_spec;
pub mod property;
mod reply_storage;
mod retry_spec;
mod server;
mod server_state;
mod service;
mod table;
#[cfg(test)]
mod tests;
pub mod worker_pool;

pub use backoff::{Backoff, Jitter};
pub use breaker::{CircuitBreaker, Permit};
pub use budget::RetryBudget;
pub use client::Client;
pub use message::{CallId, CallResult, Deadline, Frame, Message, StreamId, Timer, Waiter};
pub use permille::permille;
pub use policy::{
    CallPolicy, CircuitBreakerSettings, HedgingPolicy, LoadBalancing, RetryBudgetSettings,
};
pub use port::{
    Call, CallEvent, CallOutcome, ClientPort, EffectNumber, ErrorCause, Executed, FailureCause,
    IdempotencyKey, Rpc, ServerPort,
};
pub use reply_storage::ReplyStorage;
pub use retry_spec::RetryRpcSettings;
pub use server::{Backends, FanOut, Server};
pub use server_state::{
    CallStatus, CommitRecord, DedupRetention, ExpiryCutoff, Idempotency, LateRetry, ServerState,
    Storage,
};
pub use service::{
    Bank, BankReply, BankRequest, Combined, CombinedState, Counter, CounterReply, CounterRequest,
    FencedRegister, FencedReply, FencedRequest, FencingToken, FollowUp, KeyValue, KeyValueReply,
    KeyValueRequest, Service,
};
pub use worker_pool::Capacity;

/// The built-in services, all of which run on every server.
pub type ExampleServices = Combined<Counter, Combined<KeyValue, Combined<Bank, FencedRegister>>>;
