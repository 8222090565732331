//! The serving side of an RPC. An [`Executor`] admits requests (`admission.rs`), and runs a
//! [`Handler`] for each one on its threads and cores (`jobs.rs`).

mod admission;
mod handler;
mod jobs;
mod streams;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::protocol::StateSummary;
use kernel::random::Sampler;
use links::tcp::ConnectionId;

use super::caller::{Caller, CompletedCall, Edge};
use super::layer::ServerLayer;
use super::message::{CallResult, Timer, Waiter};
use super::server_state::{DedupRetention, ServerState, Storage};
use super::table::Table;
use super::worker_pool::{ServerModel, WorkerPool};
use crate::{IdempotencyKey, Service};
use admission::Inbound;

pub use handler::{Action, Handler, JobContext};
pub use jobs::fixed;

/// The requests in progress at a server, and its durable state. After passing an event to the
/// executor, the owner must call [`Executor::run`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Executor<S: Service, T> {
    /// The client for the calls that handlers make.
    pub caller: Caller<S>,
    /// The threads and cores.
    pub workers: WorkerPool,
    /// The state of the service, and its completion records.
    pub state: ServerState<S>,
    /// The spans that the owner has not collected yet, or `None` if it needs none.
    pub spans: Option<Vec<Span<S>>>,
    /// Retention of completion records. If `None`, duplicate requests are executed again.
    retention: Option<DedupRetention>,
    storage: Storage,
    jobs: Table<Job<S, T>>,
    /// The jobs that are ready to continue, each with the result of its last action.
    runnable: VecDeque<(u32, Option<CallResult<S::Reply>>)>,
    /// The job of each call in progress, if requests are deduplicated.
    in_flight: BTreeMap<IdempotencyKey, u32>,
    connections: BTreeMap<ConnectionId, Inbound>,
    /// The last reported value of the `queue` gauge.
    reported_queue_len: Option<usize>,
}

/// A request that the server is processing, or a parallel branch of one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Job<S: Service, T> {
    task: T,
    request: S::Request,
    key: IdempotencyKey,
    first_incomplete: u32,
    /// The caller's deadline, on this server's monotonic clock.
    deadline: Option<LocalTime>,
    /// The attempts that are waiting for the reply. A call that arrives through several proxies has
    /// several waiters.
    waiters: Vec<Waiter>,
    /// The job that forked this branch.
    parent: Option<u32>,
    /// The results of the branches that have finished, by job number.
    results: Vec<(u32, CallResult<S::Reply>)>,
    /// The number of branches that are still running.
    branches: usize,
    /// The computation that waits for a core.
    work: Option<Sampler>,
    has_thread: bool,
    /// Whether the job was canceled or its deadline passed, so that it sends no reply.
    is_dropped: bool,
    timing: JobTiming,
}

/// The result of a request at a server.
#[macros::payload(Copy)]
pub enum ServerStatus {
    /// The handler succeeded.
    #[display("ok")]
    Ok,
    /// The handler failed.
    #[display("failed")]
    Failed,
    /// The server rejected the request because its queue was full.
    #[display("shed")]
    Shed,
    /// The server discarded the request because it was canceled or its deadline had passed.
    #[display("dropped")]
    Dropped,
}

/// The time that a job has spent so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct JobTiming {
    /// The time at which the request arrived.
    pub arrived: LocalTime,
    /// The caller's number of the attempt that arrived, counted from 1.
    pub attempt: u32,
    /// The time spent waiting for a thread or a core.
    pub queue: SimDuration,
    /// The time spent on the job's own computation and I/O.
    pub service: SimDuration,
    /// The start of the current wait, computation or I/O.
    since: LocalTime,
}

/// A record of a finished call, or of a request that was queued or has finished.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Span<S: Service> {
    /// A call, with the subcall number of the request that made it.
    Called(CompletedCall<S::Request, S::Reply>, u32),
    /// The server queued a request.
    Queued(IdempotencyKey, S::Request),
    /// The server finished or discarded a request.
    Served(IdempotencyKey, S::Request, ServerStatus, JobTiming),
}

impl<S: Service, T: Clone> Executor<S, T> {
    /// Creates an idle executor.
    pub const fn new(
        model: ServerModel,
        edges: Vec<Edge>,
        retention: Option<DedupRetention>,
        storage: Storage,
        state: ServerState<S>,
    ) -> Self {
        Executor {
            caller: Caller::new(edges),
            workers: WorkerPool::new(model),
            state,
            spans: None,
            retention,
            storage,
            jobs: Table::new(),
            runnable: VecDeque::new(),
            in_flight: BTreeMap::new(),
            connections: BTreeMap::new(),
            reported_queue_len: None,
        }
    }

    /// Starts an incarnation.
    pub fn boot<P: ServerLayer<S>>(
        &mut self,
        boot: Boot<ServerState<S>>,
        fx: &mut impl Effects<P>,
    ) {
        self.caller.boot(boot.incarnation);
        if boot.is_recovery() {
            self.state = boot.disk;
            // The server may have crashed after the last write but before it reported the effect.
            if let Some(executed) = self.state.last_executed().cloned().and_then(P::executed) {
                fx.indicate(executed);
            }
        }
    }

    /// Discards all jobs, calls and connections without notifying anyone. The durable state is
    /// kept.
    pub fn reset(&mut self) {
        self.caller.reset();
        self.workers = WorkerPool::new(self.workers.model);
        self.jobs.clear();
        self.runnable.clear();
        self.in_flight.clear();
        self.connections.clear();
    }

    /// Replaces the server model and the edges. The executor must have been [reset](Self::reset).
    pub fn reconfigure(&mut self, model: ServerModel, edges: Vec<Edge>) {
        self.workers = WorkerPool::new(model);
        self.caller.replace_edges(edges);
    }

    /// Returns the number of queued and running jobs.
    pub(crate) fn in_flight(&self) -> usize {
        self.jobs.count()
    }

    /// Describes the requests in progress, including those that wait for a worker, a connection or
    /// a reply. The count is rounded, so that a long run has few distinct summaries.
    pub fn state_summary(&self) -> StateSummary {
        let phase = match self.in_flight() {
            0..10 => "under 10 requests",
            10..100 => "10 to 99 requests",
            _ => "100 or more requests",
        };
        StateSummary { phase, ..StateSummary::default() }
    }

    /// Continues a job after [`Action::Park`].
    pub fn wake(&mut self, job: u32) {
        self.runnable.push_back((job, None));
    }

    /// Handles a timer.
    pub fn on_timer<P: ServerLayer<S>>(&mut self, timer: Timer, fx: &mut impl Effects<P>) {
        match timer {
            Timer::Attempt(call) => self.caller.on_timer(call, fx),
            Timer::Read(connection) => self.caller.on_read_timer(connection, fx),
            Timer::ReadStream(stream) => self.caller.on_stream_timer(stream, fx),
            Timer::Cpu(number) | Timer::Io(number) => {
                let Some(Job { timing, .. }) = self.jobs.get_mut(number) else {
                    return;
                };
                let elapsed = fx.monotonic().since(timing.since);
                timing.service = timing.service.saturating_add(elapsed);
                self.runnable.push_back((number, None));
                if matches!(timer, Timer::Cpu(_)) {
                    self.release_core(fx);
                }
            }
            Timer::ConflictBackoff(_) => (),
        }
    }

    /// Runs jobs until all of them wait. This is a loop, not recursion, because a job can finish as
    /// soon as it starts and the queue can be long.
    pub fn run<H, P>(&mut self, handler: &mut H, fx: &mut impl Effects<P>)
    where
        H: Handler<Service = S, Task = T>,
        P: ServerLayer<S>,
    {
        loop {
            if let Some((number, result)) = self.runnable.pop_front() {
                self.resume(handler, number, result, fx);
            } else if let Some(completed) = self.caller.next_completed(fx) {
                let number = completed.call.job;
                if let (Some(spans), Some(job)) = (&mut self.spans, self.jobs.get_mut(number)) {
                    spans.push(Span::Called(completed.clone(), job.key.subcall));
                }
                self.resume(handler, number, Some(H::call_result(completed)), fx);
            } else if let Some((number, spawn)) = self.workers.start_next() {
                self.start(number, spawn, fx);
            } else {
                break;
            }
        }
        self.jobs.trim();
        let queue_len = self.workers.waiting_count();
        if self.reported_queue_len.replace(queue_len) != Some(queue_len) {
            fx.gauge("queue", queue_len as u64);
        }
    }
}
