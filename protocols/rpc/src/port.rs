//! The client and server ports for remote procedure calls.

use core::fmt;
use core::marker::PhantomData;

use kernel::port_spec::Correlation;
use kernel::prelude::*;
use macros::payload;

use super::service::Service;

/// The idempotency key of a call. All attempts of a call use the same key.
///
/// If a server calls other servers on behalf of a client, those calls carry the client's key, so
/// they count as one operation.
#[payload(Copy)]
pub struct IdempotencyKey {
    /// The client that makes the call.
    pub client: NodeId,
    /// The client's incarnation at the time of the call.
    pub incarnation: u32,
    /// The call's sequence number within that incarnation, starting at 1.
    pub seq: u32,
    /// The number of the subcall if a server fans the call out to several other servers, and 0
    /// otherwise.
    pub subcall: u32,
}

impl fmt::Display for IdempotencyKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}.{}", self.client.0, self.seq)?;
        if self.subcall > 0 {
            write!(f, "/{}", self.subcall)?;
        }
        if self.incarnation > 0 {
            write!(f, "@{}", self.incarnation)?;
        }
        Ok(())
    }
}

/// The outcome of a call, from the client's point of view.
#[payload]
pub enum CallOutcome<R> {
    /// The server executed the call and returned this reply.
    Success(R),
    /// The call was not executed: the server rejected every attempt. Over links that can duplicate
    /// a request, a client reports [`Unknown`](Self::Unknown) instead, because the server may
    /// reject one copy and execute the other.
    Rejected,
    /// The call was not executed because the client never sent it.
    Failed(FailureCause),
    /// The call may or may not have been executed: the server no longer keeps records of calls this
    /// old.
    Expired,
    /// The call may or may not have been executed: no response arrived in time.
    Unknown,
}

/// The reason why a client did not send a call.
#[payload(Copy)]
pub enum FailureCause {
    /// The circuit breaker is open.
    BreakerOpen,
    /// The client has reached its limit of calls in flight (bulkhead).
    BulkheadFull,
    /// The call's deadline had already passed.
    DeadlineExceeded,
}

/// The reason why a call or one of its attempts failed.
#[payload(Copy)]
pub enum ErrorCause {
    /// No response arrived within the timeout.
    #[display("timed out")]
    TimedOut,
    /// The deadline of the call passed.
    #[display("deadline exceeded")]
    DeadlineExceeded,
    /// The server did not execute the request, for example because it was overloaded (HTTP 503).
    #[display("rejected")]
    Rejected,
    /// The server or one of its dependencies failed, and the request may have had an effect (HTTP
    /// 500).
    #[display("server error")]
    ServerError,
    /// The server returned an error that a retry cannot fix (HTTP 400).
    #[display("permanent error")]
    Permanent,
    /// The server's version does not have the endpoint (HTTP 501).
    #[display("endpoint not implemented")]
    Unimplemented,
    /// The server no longer keeps a record of the call.
    #[display("idempotency key expired")]
    Expired,
    /// A circuit breaker was open.
    #[display("circuit breaker open")]
    BreakerOpen,
    /// Too many calls were in flight.
    #[display("concurrency limit reached")]
    LimitReached,
    /// The connection pool had no free connection in time.
    #[display("pool exhausted")]
    PoolExhausted,
    /// The connection was refused, or its handshake timed out.
    #[display("connection failed")]
    ConnectFailed,
    /// All ephemeral ports were in use or in TIME_WAIT.
    #[display("ephemeral ports exhausted")]
    PortsExhausted,
    /// The connection ended before the response arrived.
    #[display("connection reset")]
    Reset,
}

impl<R> CallOutcome<R> {
    /// Returns whether the client knows that the call was not executed.
    pub const fn is_definite_failure(&self) -> bool {
        matches!(self, CallOutcome::Rejected | CallOutcome::Failed(_))
    }
}

impl<R: fmt::Display> fmt::Display for CallOutcome<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CallOutcome::Success(reply) => write!(f, "Success {reply}"),
            CallOutcome::Rejected => f.write_str("Rejected"),
            CallOutcome::Failed(FailureCause::BreakerOpen) => f.write_str("Failed: breaker open"),
            CallOutcome::Failed(FailureCause::BulkheadFull) => {
                f.write_str("Failed: too many calls")
            }
            CallOutcome::Failed(FailureCause::DeadlineExceeded) => {
                f.write_str("Failed: deadline exceeded")
            }
            CallOutcome::Expired => f.write_str("Expired"),
            CallOutcome::Unknown => f.write_str("Unknown"),
        }
    }
}

/// A request to a client to make a call, such as `Call(Add(1))`.
#[payload]
#[display("Call {_0}")]
pub struct Call<Q>(pub Q);

/// An indication from a client that a call started or finished.
#[payload]
pub enum CallEvent<Q, R> {
    /// A call started. It was either requested directly or is a [follow-up](Service::follow_up) to
    /// another call.
    #[display("{key} {request} started")]
    Started {
        /// The idempotency key of the call.
        key: IdempotencyKey,
        /// The request sent to the service.
        request: Q,
        /// The maximum duration of the call, measured on the client's monotonic clock.
        deadline: Option<SimDuration>,
    },
    /// A call finished.
    #[display("{key} {outcome}, {attempts} attempt{}", if *attempts == 1 { "" } else { "s" })]
    Finished {
        /// The idempotency key of the call.
        key: IdempotencyKey,
        /// The result that the client observed.
        outcome: CallOutcome<R>,
        /// The number of attempts, including retries and hedged requests.
        attempts: u32,
    },
}

/// An indication from a server that it executed a call.
///
/// After a restart, the server repeats the indication for the last call that it persisted.
#[payload]
pub struct Executed<Q, R> {
    /// The idempotency key of the call.
    pub key: IdempotencyKey,
    /// The request that was executed.
    pub request: Q,
    /// The service's reply.
    pub reply: R,
    /// The sequence number of the resulting state change, or `None` if the call did not change the
    /// state.
    pub effect: Option<EffectNumber>,
}

/// The sequence number of a change to a service's state, starting at 1.
#[payload(Copy)]
#[serde(from = "u64", into = "u64")]
pub enum EffectNumber {
    /// A change to the state of a single, unreplicated server.
    Local(u64),
    /// A change to replicated state. If several replicas report the same number, it counts as one
    /// effect.
    Shared(u64),
}

/// The bit that marks [`EffectNumber::Shared`] in the encoding. Sequence numbers never grow large
/// enough to use it.
const SHARED_BIT: u64 = 1 << 63;

impl From<u64> for EffectNumber {
    fn from(encoded: u64) -> Self {
        match encoded & SHARED_BIT {
            0 => EffectNumber::Local(encoded),
            _ => EffectNumber::Shared(encoded & !SHARED_BIT),
        }
    }
}

impl From<EffectNumber> for u64 {
    fn from(effect: EffectNumber) -> u64 {
        match effect {
            EffectNumber::Local(number) => number,
            EffectNumber::Shared(number) => number | SHARED_BIT,
        }
    }
}

impl EffectNumber {
    /// Converts the number to [`EffectNumber::Shared`], for use with replicated state.
    #[must_use]
    pub const fn into_shared(self) -> Self {
        match self {
            EffectNumber::Local(number) | EffectNumber::Shared(number) => {
                EffectNumber::Shared(number)
            }
        }
    }
}

impl fmt::Display for EffectNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (EffectNumber::Local(number) | EffectNumber::Shared(number)) = self;
        number.fmt(f)
    }
}

impl<Q: fmt::Display, R: fmt::Display> fmt::Display for Executed<Q, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Executed { key, request, reply, effect } = self;
        match effect {
            Some(effect) => write!(f, "{key} {request} = {reply} applied as effect {effect}"),
            None => write!(f, "{key} {request} = {reply}"),
        }
    }
}

/// The port of a client of the service `S`.
///
/// # Examples
///
/// ```
/// use stormglass::rpc::{Call, ClientPort, Counter, CounterReply, CounterRequest, CallOutcome};
/// use stormglass::prelude::*;
///
/// let request: Req<ClientPort<Counter>> = Call(CounterRequest::Add(1));
/// assert_eq!(request.to_string(), "Call Add(1)");
///
/// // After a timeout, the client cannot assume that the call was not executed.
/// let outcome: CallOutcome<CounterReply> = CallOutcome::Unknown;
/// assert!(!outcome.is_definite_failure());
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClientPort<S>(PhantomData<fn() -> S>);

impl<S: Service> Port for ClientPort<S> {
    type Request = Call<S::Request>;
    type Indication = CallEvent<S::Request, S::Reply>;
}

/// The port of a server for the service `S`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ServerPort<S>(PhantomData<fn() -> S>);

impl<S: Service> Port for ServerPort<S> {
    type Request = Never;
    type Indication = Executed<S::Request, S::Reply>;
}

/// The combined port of a cluster of clients and servers. RPC properties observe this port.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Rpc<S>(PhantomData<fn() -> S>);

impl<S: Service> Port for Rpc<S> {
    type Request = Req<EitherPort<ClientPort<S>, ServerPort<S>>>;
    type Indication = Ind<EitherPort<ClientPort<S>, ServerPort<S>>>;
}

impl<Q, R> CallEvent<Q, R> {
    /// Returns the role of this event in its request-response exchange.
    pub fn correlation(&self) -> Correlation {
        match self {
            CallEvent::Started { key, .. } => Correlation::Started(key.seq.into()),
            CallEvent::Finished { key, .. } => Correlation::Finished(key.seq.into()),
        }
    }
}
