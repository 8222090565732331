//! Proxying: forwards calls to backends and merges their results.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use spec::rpc::{CallOutcome, IdempotencyKey, Service};

use super::Server;
use crate::rpc::caller::{Caller, CompletedCall, NewCall};
use crate::rpc::message::CallResult;
use crate::rpc::policy::CallPolicy;

/// The way in which a proxy distributes a call among its backends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum FanOut {
    /// One backend handles the whole call.
    One,
    /// The proxy calls all backends concurrently.
    Parallel,
    /// The proxy calls all backends, one at a time.
    Sequential,
}

/// The backends of a proxy and the settings for calling them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Backends {
    /// Backend nodes.
    pub servers: Vec<NodeId>,
    /// Distribution of each call among the backends.
    pub fan_out: FanOut,
    /// Policy for calls to the backends.
    pub policy: CallPolicy,
}

/// The state of a server's backend calls.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Proxy<S: Service> {
    pub(super) fan_out: FanOut,
    pub(super) caller: Caller<S>,
    /// Maps the call number of each backend call to the number of the job that made the call.
    pub(super) jobs: BTreeMap<u32, u32>,
}

impl<S: Service, Q: AtLeast<FairLoss>> Server<S, Q> {
    /// Calls the next backend for the job `number`. If the fan-out is parallel, calls all backends instead.
    pub(super) fn call_backends(&mut self, number: u32, fx: &mut impl Effects<Self>) {
        let Some(proxy) = &self.proxy else {
            return;
        };
        let servers = proxy.caller.servers().to_vec();
        let targets: Vec<(u32, Option<NodeId>)> = match proxy.fan_out {
            FanOut::One => alloc::vec![(0, None)],
            _ => (0..).zip(servers.iter().copied().map(Some)).collect(),
        };
        let count = u32::try_from(targets.len()).unwrap_or(u32::MAX);
        let concurrency = if proxy.fan_out == FanOut::Sequential {
            1
        } else {
            targets.len()
        };
        let started_calls = self
            .workers
            .job(number)
            .map_or(0, |job| job.backend_calls as usize);
        for (part, target) in targets.into_iter().skip(started_calls).take(concurrency) {
            let Some(job) = self.workers.job(number) else {
                return;
            };
            job.backend_calls += 1;
            let (job, proxy) = (job.clone(), self.proxy.as_mut());
            let Some(proxy) = proxy else {
                return;
            };
            let call = NewCall {
                key: IdempotencyKey {
                    subcall: job.key.subcall.wrapping_mul(count).wrapping_add(part),
                    ..job.key
                },
                request: job.request,
                target,
                deadline: proxy.caller.effective_deadline(job.deadline, fx),
                first_incomplete: Some(job.first_incomplete),
            };
            proxy.jobs.insert(proxy.caller.next_call_number(), number);
            let completed = proxy.caller.call(call, fx);
            self.on_backend_completed(completed, fx);
        }
    }

    /// Handles a backend call that completed, with or without a reply.
    pub(super) fn on_backend_completed(
        &mut self,
        completed: Option<CompletedCall<S::Request, S::Reply>>,
        fx: &mut impl Effects<Self>,
    ) {
        let (Some(completed), Some(proxy)) = (completed, &mut self.proxy) else {
            return;
        };
        let expected_replies = match proxy.fan_out {
            FanOut::One => 1,
            _ => u32::try_from(proxy.caller.servers().len()).unwrap_or(u32::MAX),
        };
        let (fan_out, number) = (proxy.fan_out, proxy.jobs.remove(&completed.number));
        let Some((number, job)) =
            number.and_then(|number| Some((number, self.workers.job(number)?)))
        else {
            return;
        };
        let result = match completed.outcome {
            CallOutcome::Success(reply) => CallResult::Success(reply),
            CallOutcome::Rejected | CallOutcome::Failed(_) => CallResult::Rejected,
            CallOutcome::Expired => CallResult::Expired,
            CallOutcome::Unknown => CallResult::Unknown,
        };
        let is_success = matches!(result, CallResult::Success(_));
        job.backend_replies += 1;
        let result = (completed.key.subcall, result);
        job.result = Some(match job.result.take() {
            Some(merged) => merge_results(merged, result),
            None => result,
        });
        if job.backend_replies == expected_replies || (fan_out == FanOut::Sequential && !is_success)
        {
            let result = job.result.take();
            self.finish_job(number, result.map(|(_, result)| result), fx);
        } else if fan_out == FanOut::Sequential {
            self.call_backends(number, fx);
        }
    }
}

/// Merges the results of two subcalls, each given with its subcall number. If both succeeded, the merged result is the
/// reply to the lower-numbered subcall. The whole call counts as rejected only if both subcalls were rejected.
fn merge_results<R>(
    first: (u32, CallResult<R>),
    second: (u32, CallResult<R>),
) -> (u32, CallResult<R>) {
    let (first, second) = if first.0 <= second.0 {
        (first, second)
    } else {
        (second, first)
    };
    let result = match (first.1, second.1) {
        (CallResult::Success(reply), CallResult::Success(_)) => CallResult::Success(reply),
        (CallResult::Rejected, CallResult::Rejected) => CallResult::Rejected,
        (CallResult::Expired, _) | (_, CallResult::Expired) => CallResult::Expired,
        _ => CallResult::Unknown,
    };
    (first.0, result)
}
