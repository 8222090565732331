//! The state of one call: a tree of frames, one for each policy that is being applied.

use alloc::vec::Vec;
use core::ops::Range;

use kernel::prelude::*;

use super::policy::OnTimeout;
use crate::breaker::Permit;
use crate::{CallOutcome, ErrorCause, FailureCause, IdempotencyKey};

/// The parameters of a new call.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NewCall<Q> {
    /// Index of the edge whose policies apply.
    pub edge: usize,
    /// The key that all attempts share.
    pub key: IdempotencyKey,
    /// The request that each attempt sends.
    pub request: Q,
    /// The servers that can handle the request.
    pub hosts: Hosts,
    /// Deadline from outside the edge's policies, on the monotonic clock.
    pub deadline: Option<LocalTime>,
    /// Sequence number of the client's oldest incomplete call. If `None`, this process is the
    /// client, and the number is derived from its pending calls.
    pub first_incomplete: Option<u32>,
    /// Number of the job that makes the call, or 0 at a client.
    pub job: u32,
}

/// The hosts that can handle a call.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Hosts {
    /// The node IDs. The range is not empty.
    pub nodes: Range<u32>,
    /// The hosts that are out of rotation. One is used only if there is no other host.
    pub draining: Vec<NodeId>,
    /// The key for `Balance(ByKey)`.
    pub key: u64,
}

impl From<Range<u32>> for Hosts {
    fn from(nodes: Range<u32>) -> Hosts {
        assert!(!nodes.is_empty(), "a call needs at least one host");
        Hosts { nodes, draining: Vec::new(), key: 0 }
    }
}

/// A completed call and its outcome.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CompletedCall<Q, R> {
    /// Sequence number of the call at this caller.
    pub number: u32,
    /// The parameters with which the call started.
    pub call: NewCall<Q>,
    /// The outcome, before any fallback.
    pub outcome: CallOutcome<R>,
    /// The cause of the failure, if the call failed.
    pub error: Option<ErrorCause>,
    /// Whether a `Fallback` policy handled the error.
    pub has_fallback: bool,
    /// Number of attempts, including retries and hedged requests.
    pub attempts: u32,
    /// The host of the last attempt.
    pub host: Option<NodeId>,
    /// The host and the start of each attempt. Empty unless there were several.
    pub sends: Vec<(NodeId, LocalTime)>,
    /// The parts of the call's latency.
    pub timing: Timing,
}

/// The time that a call has spent so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Timing {
    /// The start of the call.
    pub started: LocalTime,
    /// The time spent waiting for a connection pool.
    pub pool: SimDuration,
    /// The time spent in the handshakes of the last attempt.
    pub connect: SimDuration,
    /// The time spent on earlier attempts and backoff, excluding `pool`.
    pub retries: SimDuration,
    /// The time until the first message of a streaming response.
    pub first_message: Option<SimDuration>,
}

/// A call that has not completed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Call<Q> {
    pub number: u32,
    pub parameters: NewCall<Q>,
    /// The frames in order of creation, starting with the root. A frame therefore precedes its
    /// descendants.
    pub frames: Vec<Frame>,
    pub attempts: Vec<Attempt>,
    pub was_retried: bool,
    /// The time for which the call's timer is armed.
    pub armed: Option<LocalTime>,
    pub timing: Timing,
}

/// One application of a policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Frame {
    pub parent: usize,
    /// The route with which the remaining policies are applied.
    pub route: Route,
    pub state: State,
    pub wake_at: Option<LocalTime>,
}

/// The decisions that the enclosing policies have made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Route {
    /// Index of the next policy.
    pub next: u8,
    pub host: Option<NodeId>,
    pub lease: Option<Lease>,
    pub deadline: Option<LocalTime>,
    /// Whether the load balancer avoids the hosts of earlier attempts.
    pub avoids_tried: bool,
}

impl Route {
    /// Returns the identity of the state of the policy that precedes `next`.
    pub(super) fn scope(&self) -> Scope {
        (self.next - 1, self.host.unwrap_or(NodeId::ALL))
    }
}

/// The right to use one slot of a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Lease {
    pub pool: u32,
    pub slot: u32,
}

/// The index of a policy, and its host. A policy before `Balance` has one state for all hosts.
pub(super) type Scope = (u8, NodeId);

/// The state of a [`Frame`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum State {
    /// The root, or a `Deadline` policy.
    Deadline,
    Timeout(OnTimeout),
    Retry {
        retries: u32,
        /// The backoff before the most recent retry.
        backoff: Option<SimDuration>,
    },
    Hedge {
        running: u8,
        cancels_slower: bool,
    },
    Breaker(Permit),
    /// The call counts toward a `Limit`, or toward the load of a host.
    Counted,
    /// The call goes to the presumed leader.
    Leader {
        redirects: u32,
    },
    Fallback,
    /// The call waits for a connection pool.
    Waiting {
        pool: usize,
        since: LocalTime,
    },
    Leased(Lease),
    /// The attempt with this index is in flight.
    Attempt(usize),
    Done,
}

/// One request to one host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Attempt {
    pub host: NodeId,
    pub frame: usize,
    pub sent_at: LocalTime,
    pub state: AttemptState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum AttemptState {
    InFlight,
    /// The attempt timed out, but a response still counts.
    Late,
    /// The server did not execute the request.
    Rejected,
    /// The server may have executed the request.
    Ended,
}

/// The result that a frame passes to its parent.
#[derive(Debug)]
pub(super) enum Response<R> {
    Success(R),
    Error(ErrorCause),
    /// A `Fallback` policy handled this error.
    Fallback(ErrorCause),
    /// The host is not the leader, and named another one.
    Redirect,
}

impl<Q> Call<Q> {
    /// Adds a frame and returns its index.
    pub(super) fn push(&mut self, frame: Frame) -> usize {
        self.frames.push(frame);
        self.frames.len() - 1
    }

    /// Returns whether the frame `index` is nested in the frame `ancestor`.
    pub(super) fn is_nested(&self, mut index: usize, ancestor: usize) -> bool {
        while index > ancestor {
            index = self.frames[index].parent;
        }
        index == ancestor
    }

    /// Returns the outcome of a call that failed. It is definite only if no attempt can have been
    /// executed.
    pub(super) fn failure<R>(&self, cause: ErrorCause, links_duplicate: bool) -> CallOutcome<R> {
        let is_rejected = |attempt: &Attempt| attempt.state == AttemptState::Rejected;
        match cause {
            ErrorCause::Expired => CallOutcome::Expired,
            _ if self.attempts.is_empty() => CallOutcome::Failed(match cause {
                ErrorCause::BreakerOpen => FailureCause::BreakerOpen,
                ErrorCause::LimitReached | ErrorCause::PoolExhausted => FailureCause::BulkheadFull,
                _ => FailureCause::DeadlineExceeded,
            }),
            _ if !links_duplicate && self.attempts.iter().all(is_rejected) => CallOutcome::Rejected,
            _ => CallOutcome::Unknown,
        }
    }
}
