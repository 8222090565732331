//! Reports the spans, the capacity and the resource usage of a node.

use crate::telemetry::Claim;
use kernel::canonical::Unhashed;
use kernel::prelude::*;
use rpc::CallOutcome;
use rpc::caller::CompletedCall;
use rpc::executor::{ServerStatus, Span};

use super::{Instance, send};
use crate::graph::elapsed;
use crate::message::{Control, Timer};
use crate::{
    CacheAction, CallSpan, CallStatus, Capacity, Indication, Operation, Peak, Reply, Request,
    ServerSpan, Usage,
};

/// The resource usage that has not been reported yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct UsageMeter {
    usage: Usage,
    /// The time up to which `usage` is complete.
    until: LocalTime,
    /// The time from the start of the run until this incarnation booted, which aligns its reports
    /// with those of the other nodes.
    pub(super) booted_after: SimDuration,
    is_armed: bool,
    peak: Peak,
}

/// Returns the span of a call. `parent` is the subcall number of the request that made the call.
pub(super) fn call_span(
    completed: &CompletedCall<Request, Reply>,
    parent: Option<u32>,
    now: LocalTime,
) -> Indication {
    let CompletedCall { call, timing, sends, .. } = completed;
    let is_claim =
        matches!(&call.request.operation, Operation::Cache(it) if it.action == CacheAction::Claim);
    let is_lookup =
        matches!(&call.request.operation, Operation::Cache(it) if it.action == CacheAction::Get);
    Indication::Called(CallSpan {
        key: call.key,
        parent,
        endpoint: call.request.endpoint.clone(),
        is_lookup,
        status: match (completed.error, &completed.outcome) {
            (Some(cause), _) => CallStatus::Error(cause),
            (None, CallOutcome::Success(Reply::Data(_))) if is_lookup => CallStatus::Hit,
            (None, _) if is_lookup => CallStatus::Miss,
            (None, _) => CallStatus::Ok,
        },
        attempts: completed.attempts,
        host: completed.host,
        total: now.since(timing.started),
        pool: timing.pool,
        connect: timing.connect,
        retries: timing.retries,
        first_message: timing.first_message,
        sends: Unhashed(sends.iter().map(|(host, at)| (*host, at.since(timing.started))).collect()),
        claim: Unhashed(match &completed.outcome {
            CallOutcome::Success(Reply::Miss) if is_claim => Some(Claim::Acquired),
            CallOutcome::Success(Reply::InProgress) if is_claim => Some(Claim::InProgress),
            CallOutcome::Success(_) if is_claim => Some(Claim::Completed),
            _ => None,
        }),
    })
}

impl Instance {
    /// Adds the time since the previous event to the usage. Call this before an event changes the
    /// number of busy cores.
    pub(super) fn measure(&mut self, now: LocalTime) {
        let UsageMeter { usage, until, .. } = &mut self.meter;
        let workers = &self.executor.workers;
        let elapsed = now.since(core::mem::replace(until, now));
        let add = |total: &mut SimDuration, count: u32| {
            *total = total.saturating_add(elapsed.saturating_mul(count.into()))
        };
        add(&mut usage.cores, workers.busy_cores);
        add(&mut usage.active, workers.busy_cores.min(1));
        add(&mut usage.threads, workers.model.threads.map_or(0, |_| workers.busy_threads));
    }

    /// Reports the spans of an event, and schedules a usage report if the node is busy.
    pub(super) fn report_spans(&mut self, fx: &mut impl Effects<Self>) {
        let now = fx.monotonic();
        self.interpreter.state.indications.drain(..).for_each(|it| fx.indicate(it));
        let mut is_busy = self.executor.workers.busy_threads > 0;
        let failed_by_step = &mut self.interpreter.state.failed_by_step;
        for span in self.executor.spans.iter_mut().flat_map(|spans| spans.drain(..)) {
            is_busy = true;
            fx.indicate(match span {
                Span::Called(completed, parent) => call_span(&completed, Some(parent), now),
                Span::Queued(key, request) => Indication::Queued(key, request.endpoint),
                Span::Served(key, request, status, timing) => Indication::Served(ServerSpan {
                    key,
                    endpoint: request.endpoint,
                    status,
                    total: now.since(timing.arrived),
                    queue: timing.queue,
                    service: timing.service,
                    attempt: Unhashed(timing.attempt),
                    failed_by_step: Unhashed(
                        status == ServerStatus::Failed && failed_by_step.contains(&key),
                    ),
                }),
            });
        }
        failed_by_step.clear();
        if is_busy {
            let previous = self.meter.peak;
            let workers = &self.executor.workers;
            let queue = u32::try_from(workers.waiting_count()).unwrap_or(u32::MAX);
            self.meter.peak = Peak {
                queue: previous.queue.max(queue),
                memory: previous.memory.max(workers.memory()),
            };
            if self.meter.peak != previous {
                fx.indicate(Indication::Peak(self.meter.peak));
            }
            if !core::mem::replace(&mut self.meter.is_armed, true) {
                let interval = Usage::INTERVAL.as_nanos();
                let phase = elapsed(now.after(self.meter.booted_after)).as_nanos() % interval;
                fx.arm(Timer::Usage, SimDuration::from_nanos(interval - phase));
            }
        }
    }

    /// Reports the usage since the previous report, also to the service's autoscaler.
    pub(super) fn report_usage(&mut self, fx: &mut impl Effects<Self>) {
        self.meter.is_armed = false;
        let usage = core::mem::take(&mut self.meter.usage);
        let service = self.service();
        fx.indicate(Indication::Usage(usage));
        if let Some(autoscaler) = service.autoscaler {
            send(autoscaler, Control::Load(usage.cores), fx);
        }
    }

    /// Reports the identity of the node, and its resources if it is in service.
    pub(super) fn report_capacity(&self, fx: &mut impl Effects<Self>) {
        let service = self.service();
        let index = self.index(fx.me());
        let primary = service.primary(fx.me());
        let is_serving = self.is_needed(index) && !self.is_down && !service.is_client();
        fx.indicate(Indication::Capacity(Capacity {
            service: service.name.clone(),
            index,
            cores: if is_serving { service.settings.server.cores } else { 0 },
            threads: service.model.threads.unwrap_or(0),
            primary,
            is_down: self.is_down,
        }));
    }
}
