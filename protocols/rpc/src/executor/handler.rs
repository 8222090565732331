//! The interface between a server and the code that handles its requests.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::hash::Hash;

use base::linearizability::SequentialSpec;
use kernel::prelude::*;
use kernel::random::Sampler;

use crate::caller::{CompletedCall, Hosts};
use crate::message::CallResult;
use crate::{CallOutcome, IdempotencyKey, Service};

/// The result of a call to the service of the handler `H`.
pub(crate) type ResultOf<H> = CallResult<<<H as Handler>::Service as SequentialSpec>::Reply>;
type RequestOf<H> = <<H as Handler>::Service as SequentialSpec>::Request;

/// The application logic of a server, written as a coroutine that the server resumes for each job.
pub trait Handler: Sized {
    /// The requests, the replies and the durable state.
    type Service: Service;
    /// The local variables of one job.
    type Task: Clone + Eq + Hash + Debug;

    /// Runs a job until its next action. `result` is the result of the previous action, if that
    /// action has one.
    ///
    /// If the server drops the job, `result` is an error, so that the handler can clean up.
    fn resume<P: Protocol>(
        &mut self,
        task: &mut Self::Task,
        result: Option<ResultOf<Self>>,
        job: JobContext<'_, Self>,
        fx: &mut impl Effects<P>,
    ) -> Action<Self>;

    /// Merges the replies of two parallel branches, given in the order of the branches.
    fn merge(
        first: <Self::Service as SequentialSpec>::Reply,
        second: <Self::Service as SequentialSpec>::Reply,
    ) -> <Self::Service as SequentialSpec>::Reply;

    /// Converts the outcome of a call to the result that the job receives.
    fn call_result(
        call: CompletedCall<RequestOf<Self>, <Self::Service as SequentialSpec>::Reply>,
    ) -> ResultOf<Self> {
        call.outcome.into()
    }
}

/// The job that a handler is running.
pub struct JobContext<'a, H: Handler> {
    /// The number that identifies the job on its server.
    pub number: u32,
    /// The idempotency key of the request.
    pub key: IdempotencyKey,
    /// The request that the job handles.
    pub request: &'a RequestOf<H>,
    /// Whether the server has dropped the job, which may then only clean up.
    pub is_dropped: bool,
    /// The jobs that are ready to continue, each with its result. A handler adds a job to wake it
    /// after [`Action::Park`].
    pub runnable: &'a mut VecDeque<(u32, Option<ResultOf<H>>)>,
}

/// An action that a handler asks its server to perform.
pub enum Action<H: Handler> {
    /// Occupies a core.
    Compute(Sampler),
    /// Waits without a core.
    Wait(SimDuration),
    /// Calls another server, and waits for the result.
    Call {
        /// The index of the edge whose policies apply.
        edge: usize,
        /// The number that distinguishes this step from the others of its request.
        subcall: u32,
        /// The operation to perform.
        request: RequestOf<H>,
        /// The servers that can handle the request.
        hosts: Hosts,
    },
    /// Applies a request to the durable state. Results in the reply.
    Execute {
        /// The number that distinguishes this step from the others of its request.
        subcall: u32,
        /// The operation to perform.
        request: RequestOf<H>,
    },
    /// Runs at least one branch in parallel, and waits for all of them. Results in their merged
    /// results.
    Fork(Vec<H::Task>),
    /// Sends a message of a streaming response with this size in bytes, and waits for space in the
    /// send buffer. Results in an error if the connection has ended.
    Stream(u32),
    /// Waits for the next message of a streaming request. Results in an error if the stream has
    /// ended.
    Receive,
    /// Waits until another job wakes this one.
    Park,
    /// Ends the job.
    Return(ResultOf<H>),
}

impl<R> From<CallOutcome<R>> for CallResult<R> {
    fn from(outcome: CallOutcome<R>) -> CallResult<R> {
        match outcome {
            CallOutcome::Success(reply) => CallResult::Success(reply),
            CallOutcome::Rejected | CallOutcome::Failed(_) => CallResult::Rejected,
            CallOutcome::Expired => CallResult::Expired,
            CallOutcome::Unknown => CallResult::Unknown,
        }
    }
}

/// Merges the results of two parallel branches. The whole counts as rejected only if both branches
/// were rejected.
pub(super) fn merge_results<H: Handler>(first: ResultOf<H>, second: ResultOf<H>) -> ResultOf<H> {
    use CallResult::{Expired, Permanent, Rejected, Success, Unknown};
    match (first, second) {
        (Success(first), Success(second)) => Success(H::merge(first, second)),
        (Rejected, Rejected) => Rejected,
        (Expired, _) | (_, Expired) => Expired,
        (Permanent, _) | (_, Permanent) => Permanent,
        _ => Unknown,
    }
}
