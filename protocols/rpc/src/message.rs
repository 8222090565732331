//! RPC messages and timers.

use core::fmt;

use kernel::prelude::*;
use links::tcp::ConnectionId;
use macros::payload;

use crate::IdempotencyKey;

/// The ID of a call between one caller and its servers. All attempts of a call share the ID, and
/// the caller uses it to match replies to calls.
#[payload(Copy)]
pub struct CallId {
    /// The caller's incarnation. Sequence numbers start over after a restart.
    pub incarnation: u32,
    /// Sequence number of the call within the incarnation, starting at 1.
    pub number: u32,
}

/// The ID of a stream within a multiplexed connection. Each attempt has its own stream.
#[payload(Copy)]
#[display("stream {call}.{attempt}")]
pub struct StreamId {
    /// Sequence number of the call.
    pub call: u32,
    /// Attempt number, starting at 1.
    pub attempt: u32,
}

/// A control frame or a part of a body on a multiplexed connection (RFC 9113, §6).
#[payload(Copy)]
pub enum Frame {
    /// A full frame of a body. The rest of the body travels with its message.
    #[display("Data{{{_0}}}")]
    Data(StreamId),
    /// The receiver has room for more bytes on a stream, or on the connection.
    #[display("WindowUpdate{{{_1}B}}")]
    WindowUpdate(Option<StreamId>, u32),
    /// The caller has abandoned the stream.
    #[display("Reset{{{_0}}}")]
    Reset(StreamId),
}

/// The result that a server returns for one attempt.
#[payload]
pub enum CallResult<R> {
    /// The server executed the call, either for this attempt or for an earlier one.
    Success(R),
    /// The server is overloaded and did not execute this copy of the request.
    Rejected,
    /// The outcome is unknown, because the server has discarded any completion record of the call.
    Expired,
    /// The outcome is unknown, because a backend did not reply or the replica lost leadership.
    Unknown,
    /// This replica is not the leader and did not execute the request. Contains the leader, if
    /// known.
    NotLeader(Option<NodeId>),
    /// The call failed, and a retry would fail as well.
    Permanent,
    /// The server does not have the requested endpoint.
    Unimplemented,
}

impl<R: fmt::Display> fmt::Display for CallResult<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CallResult::Success(reply) => reply.fmt(f),
            CallResult::Rejected => f.write_str("rejected"),
            CallResult::Expired => f.write_str("expired"),
            CallResult::Unknown => f.write_str("unknown"),
            CallResult::Permanent => f.write_str("permanent error"),
            CallResult::Unimplemented => f.write_str("not implemented"),
            CallResult::NotLeader(Some(leader)) => write!(f, "redirect to {leader}"),
            CallResult::NotLeader(None) => f.write_str("no leader"),
        }
    }
}

/// An attempt that is waiting for a reply from the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Waiter {
    /// The node that sent the request.
    pub caller: NodeId,
    /// The call to which the attempt belongs.
    pub call_id: CallId,
    /// The number of the attempt within its call.
    pub attempt: u32,
    /// The connection on which the request arrived, or `None` for a datagram.
    pub connection: Option<ConnectionId>,
}

impl Waiter {
    pub(super) const fn stream(&self) -> StreamId {
        StreamId { call: self.call_id.number, attempt: self.attempt }
    }

    /// Builds the reply to this attempt.
    pub const fn reply<Q, R>(&self, key: IdempotencyKey, result: CallResult<R>) -> Message<Q, R> {
        Message::Reply { call_id: self.call_id, attempt: self.attempt, key, result }
    }
}

/// The deadline of a call, as a request carries it.
#[payload(Copy)]
pub enum Deadline {
    /// The caller propagates no deadline.
    #[display("no deadline")]
    None,
    /// The remaining time, as in gRPC. It does not depend on clock skew, but ignores the time in
    /// transit.
    #[display("deadline in {_0}")]
    Relative(SimDuration),
    /// A time on the caller's wall clock. The server compares it with its own wall clock.
    #[display("deadline at {}ns", _0.as_nanos())]
    Absolute(LocalTime),
}

/// A message between a caller and a server.
#[payload]
pub enum Message<Q, R> {
    /// Caller to server: a request to execute an operation.
    Request {
        /// Call ID, echoed in the reply.
        call_id: CallId,
        /// Attempt number, starting at 1.
        attempt: u32,
        /// Idempotency key of the operation.
        key: IdempotencyKey,
        /// Sequence number of the client's oldest incomplete call (RIFL's `firstIncomplete`). The
        /// client no longer needs the replies to calls with lower sequence numbers.
        first_incomplete: u32,
        /// The caller's deadline.
        deadline: Deadline,
        /// Operation to execute.
        request: Q,
    },
    /// Server to caller: the reply to one attempt.
    Reply {
        /// Call ID of the request.
        call_id: CallId,
        /// Attempt number of the request.
        attempt: u32,
        /// Idempotency key of the operation.
        key: IdempotencyKey,
        /// Result of the attempt.
        result: CallResult<R>,
    },
    /// Caller to server: cancels a request that the server has not started to execute.
    Cancel {
        /// ID of the call to cancel.
        call_id: CallId,
        /// Idempotency key of the operation.
        key: IdempotencyKey,
    },
    /// One message of a streaming request or response. The reply ends the stream.
    Chunk {
        /// Call ID of the request.
        call_id: CallId,
        /// Attempt number of the request.
        attempt: u32,
        /// Idempotency key of the operation.
        key: IdempotencyKey,
        /// Size of the message in bytes.
        size: u32,
    },
    /// A frame of a multiplexed connection.
    Frame(Frame),
}

impl<Q, R> Message<Q, R> {
    /// Returns the stream of a message that can have a body.
    pub const fn stream(&self) -> Option<StreamId> {
        match *self {
            Message::Request { call_id, attempt, .. }
            | Message::Reply { call_id, attempt, .. }
            | Message::Chunk { call_id, attempt, .. } => {
                Some(StreamId { call: call_id.number, attempt })
            }
            Message::Cancel { .. } | Message::Frame(_) => None,
        }
    }
}

impl<Q: fmt::Display, R: fmt::Display> fmt::Display for Message<Q, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Request { attempt, key, request, .. } => {
                write!(f, "Request{{{key} {request}")?;
                if *attempt > 1 {
                    write!(f, ", attempt {attempt}")?;
                }
                f.write_str("}")
            }
            Message::Reply { key, result, .. } => write!(f, "Reply{{{key} {result}}}"),
            Message::Chunk { key, .. } => write!(f, "Chunk{{{key}}}"),
            Message::Frame(frame) => frame.fmt(f),
            Message::Cancel { key, .. } => write!(f, "Cancel{{{key}}}"),
        }
    }
}

/// A timer of a caller or a server.
#[payload(Copy)]
pub enum Timer {
    /// Caller: an attempt of the given call timed out, or the call's deadline, backoff or hedging
    /// delay ended.
    #[display("call {_0}")]
    Attempt(u32),
    /// Caller: a message of a streaming response on the given connection has been processed.
    #[display("read, connection {_0}")]
    Read(u32),
    /// Client: the backoff after a conflict ended.
    #[display("conflict backoff {_0}")]
    ConflictBackoff(u32),
    /// Server: the given job finished its CPU phase.
    #[display("cpu, job {_0}")]
    Cpu(u32),
    /// Server: the given job's I/O completed.
    #[display("io, job {_0}")]
    Io(u32),
    /// Caller: like `Read`, for one stream of a multiplexed connection.
    #[display("read, {_0}")]
    ReadStream(StreamId),
}
