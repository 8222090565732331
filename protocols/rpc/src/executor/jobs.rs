//! The life cycle of a job, and the actions that its handler requests.

use kernel::prelude::*;
use kernel::random::{Delay, Sampler};
use links::tcp::SocketRequest;

use super::handler::merge_results;
use super::{Action, Executor, Handler, Job, JobContext, ServerStatus, Span};
use crate::caller::NewCall;
use crate::layer::ServerLayer;
use crate::message::{CallResult, Message, Timer};
use crate::reply_storage::ReplyStorage;
use crate::server_state::{CommitRecord, DedupRetention, LateRetry, Storage};
use crate::{Executed, IdempotencyKey, Service};

/// Returns a distribution with a single value.
pub fn fixed(duration: SimDuration) -> Sampler {
    let sampler = Delay::Fixed(duration).sampler();
    sampler.expect("a fixed delay should be valid")
}

impl<S: Service, T: Clone> Executor<S, T> {
    /// Starts a job that has acquired a thread. `spawn` is the CPU time to create the thread.
    pub(super) fn start<P: ServerLayer<S>>(
        &mut self,
        number: u32,
        spawn: SimDuration,
        fx: &mut impl Effects<P>,
    ) {
        let Some(job) = self.jobs.get_mut(number) else {
            return;
        };
        job.has_thread = true;
        if !self.end_wait(number, fx) {
            return;
        }
        match spawn {
            SimDuration::ZERO => self.runnable.push_back((number, None)),
            _ => self.compute(number, fixed(spawn), fx),
        }
    }

    /// Ends the wait of a job for a thread or a core. Drops the job and returns `false` if its
    /// deadline has passed.
    fn end_wait<P: Protocol>(&mut self, number: u32, fx: &mut impl Effects<P>) -> bool {
        let (Some(job), now) = (self.jobs.get_mut(number), fx.monotonic()) else {
            return false;
        };
        if job.deadline.is_some_and(|deadline| deadline <= now) {
            fx.mark("expired_call_dropped");
            self.drop_job(number, fx);
            return false;
        }
        job.add_queue_time(now);
        true
    }

    /// Drops a job that was waiting for a thread or a core. Its handler receives an error.
    pub(super) fn drop_job<P: Protocol>(&mut self, number: u32, fx: &mut impl Effects<P>) {
        if let Some(job) = self.jobs.get_mut(number) {
            job.add_queue_time(fx.monotonic());
            job.is_dropped = true;
            self.runnable.push_back((number, Some(CallResult::Unknown)));
        }
    }

    /// Runs a computation of a job as soon as a core is free.
    fn compute<P: ServerLayer<S>>(&mut self, number: u32, work: Sampler, fx: &mut impl Effects<P>) {
        if let Some(job) = self.jobs.get_mut(number) {
            job.work = Some(work);
            job.timing.since = fx.monotonic();
            if self.workers.acquire_core(number) {
                self.run_on_core(number, fx);
            }
        }
    }

    /// Releases a core to the next ready job, dropping any jobs whose deadlines have passed.
    pub(super) fn release_core<P: ServerLayer<S>>(&mut self, fx: &mut impl Effects<P>) {
        while let Some(next) = self.workers.release_core() {
            if self.end_wait(next, fx) {
                return self.run_on_core(next, fx);
            }
        }
    }

    fn run_on_core<P: ServerLayer<S>>(&mut self, number: u32, fx: &mut impl Effects<P>) {
        if let Some(work) = self.jobs.get_mut(number).and_then(|job| job.work.take()) {
            let duration = fx.draw("cpu", &work);
            let duration = duration.saturating_add(self.workers.model.context_switch);
            fx.arm(Timer::Cpu(number).into(), duration);
        }
    }

    /// Runs the handler of a job until the job has to wait or is finished.
    pub(super) fn resume<H, P>(
        &mut self,
        handler: &mut H,
        number: u32,
        mut result: Option<CallResult<S::Reply>>,
        fx: &mut impl Effects<P>,
    ) where
        H: Handler<Service = S, Task = T>,
        P: ServerLayer<S>,
    {
        while let Some(job) = self.jobs.get_mut(number) {
            let key = job.key;
            let first_incomplete = job.first_incomplete;
            let context = JobContext {
                number,
                key,
                request: &job.request,
                is_dropped: job.is_dropped,
                runnable: &mut self.runnable,
            };
            match handler.resume(&mut job.task, result.take(), context, fx) {
                Action::Compute(work) => return self.compute(number, work, fx),
                Action::Wait(duration) => {
                    job.timing.since = fx.monotonic();
                    return fx.arm(Timer::Io(number).into(), duration);
                }
                Action::Call { edge, subcall, request, hosts } => {
                    let call = NewCall {
                        edge,
                        key: IdempotencyKey { subcall, ..key },
                        request,
                        hosts,
                        deadline: if self.caller.propagates_deadline(edge) {
                            job.deadline
                        } else {
                            None
                        },
                        first_incomplete: Some(first_incomplete),
                        job: number,
                    };
                    return self.caller.call(call, fx);
                }
                Action::Execute { subcall, request } => {
                    let key = IdempotencyKey { subcall, ..key };
                    let reply = self.execute(key, request, first_incomplete, fx);
                    result = Some(CallResult::Success(reply));
                }
                Action::Fork(tasks) => {
                    let template = Job { parent: Some(number), has_thread: false, ..job.clone() };
                    job.branches = tasks.len();
                    for task in tasks {
                        let branch = self.jobs.insert(Job { task, ..template.clone() });
                        self.runnable.push_back((branch, None));
                    }
                    return;
                }
                Action::Stream(size) => {
                    let Some(waiter) = job.waiters.first().copied() else {
                        continue;
                    };
                    let call_id = waiter.call_id;
                    let attempt = waiter.attempt;
                    self.send(&waiter, Message::Chunk { call_id, attempt, key, size }, fx);
                    let Some(id) = waiter.connection else {
                        continue;
                    };
                    match self.connections.get_mut(&id) {
                        Some(inbound) if inbound.mode.is_multiplexed() => {
                            let written = self.update_stream(id, waiter.stream(), fx, |it| {
                                it.unread += u64::from(size);
                                it.message_size = size;
                                it.writers.push(number);
                            });
                            match written {
                                Some(()) => return,
                                None => result = Some(CallResult::Unknown),
                            }
                        }
                        Some(inbound) => {
                            inbound.blocked.push(number);
                            return fx.request(P::socket(SocketRequest::Flush(id)));
                        }
                        None => result = Some(CallResult::Unknown),
                    }
                }
                Action::Receive => {
                    let waiter = job.waiters.first().copied();
                    result = self.receive(number, waiter, fx);
                    if result.is_none() {
                        return;
                    }
                }
                Action::Park => return,
                Action::Return(result) => return self.finish::<H, P>(number, result, fx),
            }
        }
    }

    /// Applies a request to the durable state, stores its completion record and reports the
    /// execution.
    pub fn execute<P: ServerLayer<S>>(
        &mut self,
        key: IdempotencyKey,
        request: S::Request,
        first_incomplete: u32,
        fx: &mut impl Effects<P>,
    ) -> S::Reply {
        let now = fx.now();
        let executed = if S::is_read_only(&request) {
            let reply = self.state.read(&request, now);
            Executed { key, request, reply, effect: None }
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
                store_reply: self
                    .retention
                    .map_or(ReplyStorage::Off, |_| ReplyStorage::WithinLimit),
                first_incomplete,
                cutoff: self.retention.unwrap_or(no_retention).cutoff(now),
            };
            match self.storage {
                Storage::Durable => fx.persist(commit.clone()),
                Storage::VolatileTable => {
                    fx.persist(CommitRecord { store_reply: ReplyStorage::Off, ..commit.clone() })
                }
                Storage::Volatile => (),
            }
            self.state.commit(commit)
        };
        let reply = executed.reply.clone();
        if let Some(indication) = P::executed(executed) {
            fx.indicate(indication);
        }
        reply
    }

    /// Finishes a job, releases its thread and sends the result. A branch passes the result to its
    /// parent instead.
    fn finish<H, P>(&mut self, number: u32, result: CallResult<S::Reply>, fx: &mut impl Effects<P>)
    where
        H: Handler<Service = S, Task = T>,
        P: ServerLayer<S>,
    {
        let Some(job) = self.jobs.take(number) else {
            return;
        };
        if let Some(parent_number) = job.parent {
            let Some(parent) = self.jobs.get_mut(parent_number) else {
                return;
            };
            parent.results.push((number, result));
            parent.branches -= 1;
            parent.is_dropped |= job.is_dropped;
            if parent.branches == 0 {
                parent.timing = job.timing;
                parent.results.sort_by_key(|(branch, _)| *branch);
                let results = parent.results.drain(..).map(|(_, result)| result);
                self.runnable.push_back((parent_number, results.reduce(merge_results::<H>)));
            }
            return;
        }
        if job.has_thread {
            self.workers.finish();
        }
        if self.in_flight.get(&job.key) == Some(&number) {
            self.in_flight.remove(&job.key);
        }
        let status = match result {
            _ if job.is_dropped => ServerStatus::Dropped,
            CallResult::Success(_) => ServerStatus::Ok,
            _ => ServerStatus::Failed,
        };
        for waiter in &job.waiters {
            self.reply(waiter, job.key, (!job.is_dropped).then(|| result.clone()), fx);
        }
        if let Some(spans) = &mut self.spans {
            spans.push(Span::Served(job.key, job.request, status, job.timing));
        }
    }
}

impl<S: Service, T> Job<S, T> {
    fn add_queue_time(&mut self, now: LocalTime) {
        let timing = &mut self.timing;
        timing.queue = timing.queue.saturating_add(now.since(timing.since));
        timing.since = now;
    }
}
