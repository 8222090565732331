//! Incoming requests and connections: deduplication, load shedding, cancellation and replies.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use kernel::prelude::*;
use links::tcp::{ConnectionId, SocketEvent, SocketRequest};

use super::streams::Stream;
use super::{Executor, Job, JobTiming, ServerStatus, Span};
use crate::caller::PoolMode;
use crate::layer::{MessageOf, ServerLayer};
use crate::message::{CallId, CallResult, Deadline, Message, StreamId, Waiter};
use crate::server_state::{CallStatus, DedupRetention};
use crate::{IdempotencyKey, ReplyStorage, Service};

/// A connection that the server has accepted.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Inbound {
    /// With pipelining, the next request is read only after the previous response has been written.
    pub mode: PoolMode,
    /// The caller's window for each stream, in bytes.
    pub window: u64,
    pub streams: BTreeMap<StreamId, Stream>,
    /// The number of requests in progress.
    pending: u32,
    /// The jobs that wait for space in the send buffer.
    pub blocked: Vec<u32>,
}

impl<S: Service, T: Clone> Job<S, T> {
    pub(super) fn new(task: T, key: IdempotencyKey, request: S::Request, now: LocalTime) -> Self {
        Job {
            task,
            request,
            key,
            first_incomplete: 0,
            deadline: None,
            waiters: Vec::new(),
            parent: None,
            results: Vec::new(),
            branches: 0,
            work: None,
            has_thread: false,
            is_dropped: false,
            timing: JobTiming { arrived: now, since: now, ..JobTiming::default() },
        }
    }
}

impl<S: Service, T: Clone> Executor<S, T> {
    /// Handles a message. For a request, `route` returns the initial task or the result with which
    /// to reject it.
    pub fn on_message<P: ServerLayer<S>>(
        &mut self,
        Arrival { from, msg }: Arrival<MessageOf<S>>,
        connection: Option<ConnectionId>,
        route: impl FnOnce(&S::Request) -> Result<T, CallResult<S::Reply>>,
        fx: &mut impl Effects<P>,
    ) {
        match msg {
            Message::Request { call_id, attempt, key, first_incomplete, deadline, request } => {
                let waiter = Waiter { caller: from, call_id, attempt, connection };
                if let Some(id) = connection
                    && let Some(inbound) = self.connections.get_mut(&id)
                {
                    inbound.pending += 1;
                    if inbound.mode.is_multiplexed() {
                        inbound.streams.insert(
                            waiter.stream(),
                            Stream {
                                unclaimed: P::request_stream(&request).0,
                                ..Stream::default()
                            },
                        );
                    }
                    if inbound.mode != PoolMode::Pipelined {
                        fx.request(P::socket(SocketRequest::Read(id)));
                    }
                }
                let task = match route(&request) {
                    Ok(task) => task,
                    Err(result) => return self.reply(&waiter, key, Some(result), fx),
                };
                let now = fx.monotonic();
                let mut job = Job {
                    first_incomplete,
                    deadline: match deadline {
                        Deadline::None => None,
                        Deadline::Relative(remaining) => Some(now.after(remaining)),
                        Deadline::Absolute(at) => Some(now.after(at.since(fx.now()))),
                    },
                    ..Job::new(task, key, request, now)
                };
                job.timing.attempt = attempt;
                self.admit(job, waiter, fx);
            }
            Message::Cancel { call_id, .. } => self.on_cancel(from, call_id, fx),
            msg => match connection {
                Some(connection) => self.on_stream_message(connection, &msg, fx),
                None => self.caller.on_message(from, msg, fx),
            },
        }
    }

    /// Queues a job that has no caller. It is queued even if the queue is full.
    pub fn submit(&mut self, task: T, key: IdempotencyKey, request: S::Request, now: LocalTime) {
        let number = self.jobs.insert(Job::new(task, key, request, now));
        self.workers.admit(number);
    }

    /// Like [`Executor::submit`], for a job that needs no thread.
    pub fn spawn(&mut self, task: T, key: IdempotencyKey, request: S::Request, now: LocalTime) {
        let number = self.jobs.insert(Job::new(task, key, request, now));
        self.wake(number);
    }

    fn admit<P: ServerLayer<S>>(
        &mut self,
        mut job: Job<S, T>,
        waiter: Waiter,
        fx: &mut impl Effects<P>,
    ) {
        let key = job.key;
        // Read-only calls have no completion records.
        let retention = if S::is_read_only(&job.request) { None } else { self.retention };
        let mut is_full = self.workers.is_full();
        if let Some(retention) = retention {
            if let Some((mark, result)) = self.check_duplicate(&retention, &job, fx) {
                fx.mark(mark);
                return self.reply(&waiter, key, Some(result), fx);
            }
            let existing = self.in_flight.get(&key);
            if let Some(Job { waiters, .. }) = existing.and_then(|it| self.jobs.get_mut(*it)) {
                waiters.retain(|existing| existing.caller != waiter.caller);
                waiters.push(waiter);
                return fx.mark("duplicate_suppressed");
            }
            is_full |= self.is_table_full(&retention, &job);
        }
        if is_full {
            fx.mark("load_shed");
            if let Some(spans) = &mut self.spans {
                spans.push(Span::Served(key, job.request, ServerStatus::Shed, job.timing));
            }
            return self.reply(&waiter, key, Some(CallResult::Rejected), fx);
        }
        if let Some(spans) = self.spans.as_mut()
            && self.workers.is_saturated()
        {
            spans.push(Span::Queued(key, job.request.clone()));
        }
        job.waiters = alloc::vec![waiter];
        let number = self.jobs.insert(job);
        self.workers.admit(number);
        if retention.is_some() {
            self.in_flight.insert(key, number);
        }
    }

    /// Returns the mark and the result for a duplicate of an executed call, or `None` if the call
    /// is new. A proxy has no completion records, so it leaves this check to its backends.
    fn check_duplicate<P: Protocol>(
        &mut self,
        retention: &DedupRetention,
        job: &Job<S, T>,
        fx: &mut impl Effects<P>,
    ) -> Option<(&'static str, CallResult<S::Reply>)> {
        if self.caller.has_edges() {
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

    /// Returns `true` if there is no room for the job's completion record. Calls in progress count
    /// toward the limit.
    fn is_table_full(&self, retention: &DedupRetention, job: &Job<S, T>) -> bool {
        if self.caller.has_edges() {
            return false;
        }
        let client = job.key.client;
        let first_key =
            |client| IdempotencyKey { client: NodeId(client), incarnation: 0, seq: 0, subcall: 0 };
        let client_keys = first_key(client.0)..first_key(client.0.saturating_add(1));
        let records =
            self.state.client_record_count(client) + self.in_flight.range(client_keys).count();
        let storage = retention.reply_storage(&job.key, job.first_incomplete, records);
        storage == ReplyStorage::WithinLimit && records >= retention.max_per_client as usize
    }

    /// Handles a cancellation. Drops the job if it has no other waiters and is waiting for a thread
    /// or a core.
    fn on_cancel<P: ServerLayer<S>>(
        &mut self,
        caller: NodeId,
        call_id: CallId,
        fx: &mut impl Effects<P>,
    ) {
        let is_canceled = |waiter: &Waiter| waiter.caller == caller && waiter.call_id == call_id;
        let number = self.workers.cancel(|number| {
            let job = self.jobs.get_mut(number);
            job.is_some_and(|job| !job.waiters.is_empty() && job.waiters.iter().all(is_canceled))
        });
        let Some(number) = number else { return };
        fx.mark("call_canceled");
        let waiters = self.jobs.get_mut(number).map(|job| job.waiters.clone());
        let mut next = Some(number);
        while let Some(number) = next {
            self.drop_job(number, fx);
            // The parallel branches of a job have the same waiters.
            next = self.workers.cancel(|number| {
                let job = self.jobs.get_mut(number);
                job.is_some_and(|job| {
                    job.parent.is_some() && Some(&job.waiters) == waiters.as_ref()
                })
            });
        }
    }

    /// Ends an attempt, and sends its result if there is one.
    pub(super) fn reply<P: ServerLayer<S>>(
        &mut self,
        waiter: &Waiter,
        key: IdempotencyKey,
        result: Option<CallResult<S::Reply>>,
        fx: &mut impl Effects<P>,
    ) {
        let is_success = matches!(result, Some(CallResult::Success(_)));
        if let Some(result) = result {
            self.send(waiter, waiter.reply(key, result), fx);
        }
        if let Some(id) = waiter.connection
            && let Some(inbound) = self.connections.get_mut(&id)
        {
            inbound.pending -= 1;
            if inbound
                .streams
                .remove(&waiter.stream())
                .is_some_and(|it| it.unclaimed > 0 && is_success)
            {
                fx.mark("stream_unread");
            }
            if inbound.mode == PoolMode::Pipelined {
                fx.request(P::socket(SocketRequest::Read(id)));
            }
        }
    }

    /// Sends a message to a caller in the way in which its request arrived.
    pub(super) fn send<P: ServerLayer<S>>(
        &self,
        waiter: &Waiter,
        msg: MessageOf<S>,
        fx: &mut impl Effects<P>,
    ) {
        let is_reset =
            |it: &Inbound| it.mode.is_multiplexed() && !it.streams.contains_key(&waiter.stream());
        fx.request(match waiter.connection {
            None => P::datagram(waiter.caller, msg),
            Some(id) if self.connections.get(&id).is_some_and(is_reset) => return,
            Some(id) => P::write(id, msg),
        });
    }

    /// Registers an accepted connection.
    pub fn accept(&mut self, connection: ConnectionId, mode: PoolMode, window: u64) {
        let inbound =
            Inbound { mode, window, streams: BTreeMap::new(), pending: 0, blocked: Vec::new() };
        self.connections.insert(connection, inbound);
    }

    /// Handles `Writable`, `Idle` and `Closed` for an accepted connection. Requests on a closed
    /// connection continue to run, as in most servers.
    pub fn on_socket<P: ServerLayer<S>>(
        &mut self,
        event: &SocketEvent<MessageOf<S>>,
        fx: &mut impl Effects<P>,
    ) {
        let id = event.connection();
        let Some(inbound) = self.connections.get_mut(&id) else {
            return;
        };
        match event {
            SocketEvent::Writable(_) => {
                self.runnable.extend(inbound.blocked.drain(..).map(|job| (job, None)));
            }
            SocketEvent::Idle(_) if inbound.pending == 0 => {
                self.connections.remove(&id);
                fx.request(P::socket(SocketRequest::Close(id)));
            }
            SocketEvent::Closed { .. } => {
                let failed = |job| (job, Some(CallResult::Unknown));
                self.runnable.extend(inbound.blocked.drain(..).map(failed));
                self.runnable.extend(
                    core::mem::take(&mut inbound.streams).into_values().flat_map(Stream::fail),
                );
                self.connections.remove(&id);
            }
            _ => (),
        }
    }
}
