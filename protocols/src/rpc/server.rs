//! An RPC server, which executes calls with optional deduplication or forwards them to backends.
//!
//! Source: Coulouris, Dollimore, Kindberg and Blair, §5.3, for at-most-once semantics and saved replies; Lee et al.
//! 2015 (RIFL) for the retention of completion records and for writing them atomically with the state change.
//! [`WorkerPool`](super::worker_pool::WorkerPool) describes the threading model. Requires fair-loss links and provides
//! [`ServerPort`].
//!
//! Cost: 1 message per received request, plus a disk write if the request changes the state.
//!
//! Fault model: crash-recovery. A crash loses all queued and running requests.
//!
//! Limitations:
//! * Without [`DedupRetention`], the server executes every copy of a request.
//! * If completion records are not persisted, the server may execute a request once per incarnation.
//! * If records are discarded too early, the server may execute a request again each time its record is discarded.
//! * A proxy holds a thread for every call that waits for a backend. Slow backends exhaust its threads, and the
//!   exhaustion cascades to the servers that call the proxy.

mod proxy;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::marker::PhantomData;

use sim_core::kernel::prelude::*;
use spec::rpc::{Executed, IdempotencyKey, ServerPort, Service};

use super::caller::Caller;
use super::message::{CallId, CallResult, Message, Timer, Waiter};
use super::server_state::{CallStatus, CommitRecord, DedupRetention, LateRetry, ServerState};
use super::worker_pool::{Admission, Capacity, WorkerPool};
use proxy::Proxy;
pub use proxy::{Backends, FanOut};

/// The data that a server persists across crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum Storage {
    /// The service state and the completion records, in one atomic write.
    Durable,
    /// Only the service state, without the completion records. This setting demonstrates duplicate execution after a
    /// crash.
    VolatileTable,
    /// Nothing is persisted.
    Volatile,
}

/// A server for the service `S`, over links with the guarantee `Q`.
///
/// Marks `duplicate_suppressed`, `key_expired`, `load_shed`, `expired_call_dropped` (a job was dropped because its deadline
/// passed), `call_canceled` and `rpc_message_rejected`. A server that calls backends also emits the marks of a
/// [client](super::Client).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Server<S: Service, Q> {
    capacity: Capacity,
    /// Retention of completion records. If `None`, duplicate requests are executed again.
    retention: Option<DedupRetention>,
    storage: Storage,
    workers: WorkerPool<Job<S::Request, S::Reply>>,
    state: ServerState<S>,
    /// The job number of each call in progress. Without deduplication, every copy of a request is a separate job, and
    /// this map holds the latest one.
    in_flight: BTreeMap<IdempotencyKey, u32>,
    /// The proxies that call this server on behalf of clients. Empty if clients call it directly.
    frontends: Vec<NodeId>,
    proxy: Option<Proxy<S>>,
    /// The last reported value of the `queue` gauge.
    reported_queue_len: Option<usize>,
    link: PhantomData<fn() -> Q>,
}

/// A request that the server is processing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Job<Q, R> {
    /// The attempts that are waiting for the reply. A call that arrives through several proxies has several waiters.
    waiters: Vec<Waiter>,
    key: IdempotencyKey,
    first_incomplete: u32,
    /// The caller's deadline, on this server's monotonic clock.
    deadline: Option<LocalTime>,
    request: Q,
    /// Number of backend calls started so far.
    backend_calls: u32,
    backend_replies: u32,
    /// The lowest index among the completed backend calls, and the merged result of those calls.
    result: Option<(u32, CallResult<R>)>,
}

type ServiceJob<S> = Job<<S as Service>::Request, <S as Service>::Reply>;

impl<S: Service, Q> Server<S, Q> {
    /// Creates a server that executes calls itself.
    #[must_use]
    pub fn new(capacity: Capacity, retention: Option<DedupRetention>, storage: Storage) -> Self {
        Server {
            capacity,
            retention,
            storage,
            workers: WorkerPool::new(),
            state: ServerState::default(),
            in_flight: BTreeMap::new(),
            frontends: Vec::new(),
            proxy: None,
            reported_queue_len: None,
            link: PhantomData,
        }
    }

    /// Turns this server into a stateless proxy that forwards calls to `backends`.
    ///
    /// # Panics
    /// Panics if there are no backends.
    #[must_use]
    pub fn with_backends(self, backends: Backends) -> Self {
        let proxy = Proxy {
            fan_out: backends.fan_out,
            caller: Caller::new(backends.policy, backends.servers),
            jobs: BTreeMap::new(),
        };
        Server {
            proxy: Some(proxy),
            ..self
        }
    }

    /// Makes this server a backend that accepts calls only from `frontends`, which act on behalf of clients.
    #[must_use]
    pub fn with_frontends(self, frontends: Vec<NodeId>) -> Self {
        Server { frontends, ..self }
    }

    /// Returns the number of stored completion records.
    #[must_use]
    pub fn completion_record_count(&self) -> usize {
        self.state.record_count()
    }

    /// Returns the number of queued and running requests.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.workers.len()
    }
}

impl<S: Service, Q: AtLeast<FairLoss>> Protocol for Server<S, Q> {
    type Offers = ServerPort<S>;
    type Needs = Link<Message<S::Request, S::Reply>, Q>;
    type Timer = Timer;
    type Disk = ServerState<S>;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Request(never) => match never {},
            Event::Indication(Arrival { from, msg }) => self.on_message(from, msg, fx),
            Event::Timer(Timer::Cpu(job)) => {
                self.release_core(fx);
                self.on_cpu_done(job, fx);
            }
            Event::Timer(Timer::Io(job)) => self.execute(job, fx),
            Event::Timer(Timer::Attempt(call)) => {
                let completed = self
                    .proxy
                    .as_mut()
                    .and_then(|proxy| proxy.caller.on_attempt_timer(call, fx));
                self.on_backend_completed(completed, fx);
            }
            Event::Timer(Timer::Hedge(call)) => {
                if let Some(proxy) = &mut self.proxy {
                    proxy.caller.on_hedge_timer(call, fx);
                }
            }
            Event::Timer(Timer::ConflictBackoff(_)) => (),
        }
        // Assign free threads to queued jobs. This is a loop, not recursion, because a job can finish as soon as it
        // starts and the queue can be long.
        while let Some(next_job) = self.workers.start_next(&self.capacity) {
            self.start_job(next_job, fx);
        }
        let queue_len = self.workers.waiting_count();
        if self.reported_queue_len.replace(queue_len) != Some(queue_len) {
            fx.gauge("queue", queue_len as u64);
        }
    }
}

/// Startup and incoming messages.
impl<S: Service, Q: AtLeast<FairLoss>> Server<S, Q> {
    fn on_boot(&mut self, boot: Boot<ServerState<S>>, fx: &mut impl Effects<Self>) {
        if let Some(proxy) = &mut self.proxy {
            proxy.caller.boot(boot.incarnation);
        }
        if boot.is_recovery() {
            self.state = boot.disk;
            // The server may have crashed after the last write but before it reported the effect.
            if let Some(last_executed) = self.state.last_executed() {
                fx.indicate(last_executed.clone());
            }
        }
    }

    fn on_message(
        &mut self,
        from: NodeId,
        msg: Message<S::Request, S::Reply>,
        fx: &mut impl Effects<Self>,
    ) {
        match msg {
            Message::Request {
                call_id,
                attempt,
                key,
                first_incomplete,
                remaining,
                request,
            } => {
                let now = fx.monotonic();
                let waiter = Waiter {
                    caller: from,
                    call_id,
                    attempt,
                };
                let job = Job {
                    waiters: alloc::vec![waiter],
                    key,
                    first_incomplete,
                    deadline: remaining.map(|remaining| now.after(remaining)),
                    request,
                    backend_calls: 0,
                    backend_replies: 0,
                    result: None,
                };
                self.on_request(from, job, fx);
            }
            Message::Cancel { call_id, key } => self.on_cancel(from, call_id, key, fx),
            Message::Reply {
                call_id,
                attempt,
                result,
                ..
            } => match &mut self.proxy {
                Some(proxy) => {
                    let completed = proxy.caller.on_reply(from, (call_id, attempt, result), fx);
                    self.on_backend_completed(completed, fx);
                }
                None => fx.mark("rpc_message_rejected"),
            },
        }
    }

    fn on_request(&mut self, from: NodeId, job: ServiceJob<S>, fx: &mut impl Effects<Self>) {
        let is_authorized = match self.frontends.is_empty() {
            true => job.key.client == from,
            false => self.frontends.contains(&from),
        };
        if !is_authorized || job.key.client.0 >= fx.nodes() {
            return fx.mark("rpc_message_rejected");
        }
        let mut is_full = false;
        if let (Some(retention), false) = (self.retention, S::is_read_only(&job.request)) {
            if let Some((mark, result)) = self.check_duplicate(&retention, &job, fx) {
                fx.mark(mark);
                return self.reply(&job, &result, fx);
            }
            if self.join_in_flight(&job) {
                return fx.mark("duplicate_suppressed");
            }
            is_full = self.is_table_full(&retention, job.key.client);
        }
        let (key, copy) = (job.key, job.clone());
        let admission = match is_full {
            true => Admission::Full,
            false => self.workers.admit(&self.capacity, job),
        };
        match admission {
            Admission::Full => {
                fx.mark("load_shed");
                self.reply(&copy, &CallResult::Rejected, fx);
            }
            Admission::Queued(number) => {
                self.in_flight.insert(key, number);
            }
            Admission::Started(number) => {
                self.in_flight.insert(key, number);
                self.start_job(number, fx);
            }
        }
    }

    /// Returns the mark and the result for a duplicate of an executed call, or `None` if the call is new. A proxy
    /// always returns `None`, because it leaves this check to its backends. Read-only calls are never checked, because
    /// they have no completion records.
    fn check_duplicate(
        &mut self,
        retention: &DedupRetention,
        job: &ServiceJob<S>,
        fx: &mut impl Effects<Self>,
    ) -> Option<(&'static str, CallResult<S::Reply>)> {
        if self.proxy.is_some() {
            return None;
        }
        let cutoff = retention.cutoff(fx.now());
        self.state.acknowledge(&job.key, job.first_incomplete);
        match self.state.status(&job.key, &cutoff) {
            CallStatus::New => None,
            CallStatus::Executed(reply) => {
                Some(("duplicate_suppressed", CallResult::Success(reply)))
            }
            CallStatus::Expired => Some(("key_expired", CallResult::Expired)),
        }
    }

    /// If the same call is already in progress, adds the new attempt to its waiters and returns `true`.
    fn join_in_flight(&mut self, job: &ServiceJob<S>) -> bool {
        let number = self.in_flight.get(&job.key).copied();
        let Some(existing) = number.and_then(|number| self.workers.job(number)) else {
            return false;
        };
        for waiter in &job.waiters {
            existing
                .waiters
                .retain(|existing| existing.caller != waiter.caller);
            existing.waiters.push(*waiter);
        }
        true
    }

    /// Returns `true` if `client` has reached its limit on completion records. Calls in progress count toward the
    /// limit.
    fn is_table_full(&self, retention: &DedupRetention, client: NodeId) -> bool {
        let first_key = |client| IdempotencyKey {
            client: NodeId(client),
            incarnation: 0,
            seq: 0,
            subcall: 0,
        };
        let client_keys = first_key(client.0)..first_key(client.0.saturating_add(1));
        let in_progress = self.in_flight.range(client_keys).count();
        self.proxy.is_none()
            && self.state.client_record_count(client) + in_progress
                >= retention.max_per_client as usize
    }

    /// Handles a cancellation. Drops the job if it has no other waiters and has not started to run on a core.
    fn on_cancel(
        &mut self,
        caller: NodeId,
        call_id: CallId,
        key: IdempotencyKey,
        fx: &mut impl Effects<Self>,
    ) {
        let number = self.in_flight.get(&key).copied();
        let Some((number, job)) =
            number.and_then(|number| Some((number, self.workers.job(number)?)))
        else {
            return;
        };
        let is_canceled = |waiter: &Waiter| waiter.caller == caller && waiter.call_id == call_id;
        if job.waiters.iter().all(is_canceled) && self.workers.cancel(number).is_some() {
            self.in_flight.remove(&key);
            fx.mark("call_canceled");
        }
    }

    fn reply(
        &self,
        job: &ServiceJob<S>,
        result: &CallResult<S::Reply>,
        fx: &mut impl Effects<Self>,
    ) {
        for waiter in &job.waiters {
            fx.send(waiter.caller, waiter.reply(job.key, result.clone()));
        }
    }
}

/// The life cycle of a job.
impl<S: Service, Q: AtLeast<FairLoss>> Server<S, Q> {
    /// Starts a job that has acquired a thread. Its first step is to acquire a core.
    fn start_job(&mut self, number: u32, fx: &mut impl Effects<Self>) {
        if self.deadline_passed(number, fx) {
            self.finish_job(number, None, fx);
        } else if self.capacity.cpu.is_none() {
            self.on_cpu_done(number, fx);
        } else if self.workers.acquire_core(&self.capacity, number) {
            self.run_on_core(number, fx);
        }
    }

    /// Returns `true` if the job's deadline has passed, and records the mark `expired_call_dropped` in that case.
    fn deadline_passed(&mut self, number: u32, fx: &mut impl Effects<Self>) -> bool {
        let now = fx.monotonic();
        let job = self.workers.job(number);
        let is_late = job.is_some_and(|job| job.deadline.is_some_and(|deadline| deadline <= now));
        if is_late {
            fx.mark("expired_call_dropped");
        }
        is_late
    }

    /// Releases a core to the next ready job, dropping any jobs whose deadlines have passed.
    fn release_core(&mut self, fx: &mut impl Effects<Self>) {
        while let Some(next_job) = self.workers.release_core() {
            if !self.deadline_passed(next_job, fx) {
                return self.run_on_core(next_job, fx);
            }
            self.finish_job(next_job, None, fx);
        }
    }

    /// Runs a job on the core that it has acquired.
    fn run_on_core(&mut self, number: u32, fx: &mut impl Effects<Self>) {
        if let Some(cpu) = &self.capacity.cpu {
            let duration = fx.draw("cpu", cpu);
            fx.arm(Timer::Cpu(number), duration);
        }
    }

    /// Continues a job after its CPU phase by starting its I/O or its backend calls.
    fn on_cpu_done(&mut self, number: u32, fx: &mut impl Effects<Self>) {
        if self.proxy.is_some() {
            return self.call_backends(number, fx);
        }
        match &self.capacity.io {
            Some(io) => {
                let duration = fx.draw("io", io);
                fx.arm(Timer::Io(number), duration);
            }
            None => self.execute(number, fx),
        }
    }

    /// Executes a job: updates the state, stores the completion record and replies.
    fn execute(&mut self, number: u32, fx: &mut impl Effects<Self>) {
        let Some(job) = self.workers.job(number) else {
            return;
        };
        let (key, request, first_incomplete) = (job.key, job.request.clone(), job.first_incomplete);
        let now = fx.now();
        let executed = if S::is_read_only(&request) {
            let reply = self.state.read(&request, now);
            Executed {
                key,
                request,
                reply,
                effect: None,
            }
        } else {
            let no_retention = DedupRetention {
                ttl: SimDuration::ZERO,
                max_per_client: 0,
                late_retry: LateRetry::New,
            };
            let commit = CommitRecord {
                key,
                request,
                executed_at: now,
                store_reply: self.retention.is_some(),
                first_incomplete,
                cutoff: self.retention.unwrap_or(no_retention).cutoff(now),
            };
            match self.storage {
                Storage::Durable => fx.persist(commit.clone()),
                Storage::VolatileTable => fx.persist(CommitRecord {
                    store_reply: false,
                    ..commit.clone()
                }),
                Storage::Volatile => (),
            }
            self.state.commit(commit)
        };
        let result = CallResult::Success(executed.reply.clone());
        fx.indicate(executed);
        self.finish_job(number, Some(result), fx);
    }

    /// Finishes a job, releases its thread and sends the result, if any.
    fn finish_job(
        &mut self,
        number: u32,
        result: Option<CallResult<S::Reply>>,
        fx: &mut impl Effects<Self>,
    ) {
        let Some(job) = self.workers.finish(number) else {
            return;
        };
        if self.in_flight.get(&job.key) == Some(&number) {
            self.in_flight.remove(&job.key);
        }
        if let Some(result) = result {
            self.reply(&job, &result, fx);
        }
    }
}
