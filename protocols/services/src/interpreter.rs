//! Runs the compiled handlers of a service.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use kernel::prelude::*;
use rpc::caller::CompletedCall;
use rpc::executor::{Action, Handler, JobContext, fixed};
use rpc::{CallResult, ErrorCause, IdempotencyKey};

use super::cache::Cache;
use super::graph::{Graph, SharedGraph};
use super::program::{CacheEntry, Command, Instruction, Op};
use super::queue::{Content, QueueRequest, Receipt};
use super::{CacheAccess, CacheEvent, Indication};
use crate::{CacheAction, CacheCommand, CacheItem, Data, Operation, Reply, Request, Rows, Version};

/// The handler of a node, and the volatile state that its jobs share.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Interpreter {
    pub graph: SharedGraph,
    pub service: usize,
    pub state: SharedState,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct SharedState {
    /// The number of replicas that each autoscaler last announced, by service.
    pub scale: BTreeMap<usize, u32>,
    /// The latest version that polling has returned.
    pub cursor: u64,
    pub is_polling: bool,
    /// The rows that polling has returned and that have no job yet, as pairs of key and version.
    pub polled: Vec<(u64, u64)>,
    /// The indications that have not been emitted yet.
    pub indications: Vec<Indication>,
    /// The requests to the queue that have not been emitted yet.
    pub queue_requests: Vec<QueueRequest>,
    /// The calls that a `Fail` step has ended, and whose spans have not been emitted yet.
    pub failed_by_step: Vec<IdempotencyKey>,
    cache: Cache,
    /// The jobs that wait for another job's computation, by program, instruction and key.
    followers: BTreeMap<(usize, usize, u64), Vec<u32>>,
}

impl SharedState {
    /// Discards the state of a process that has stopped. A new process would discover `scale` at
    /// startup.
    pub(super) fn clear(&mut self) {
        *self = SharedState { scale: core::mem::take(&mut self.scale), ..SharedState::default() };
    }
}

/// The local variables of a job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Task {
    program: usize,
    /// The index of the current instruction.
    pc: usize,
    /// Whether the current instruction has started, as opposed to being next.
    is_started: bool,
    /// Whether the message of the current instruction has been serialized.
    is_serialized: bool,
    /// The size of the received messages that have not been deserialized, in bytes.
    unparsed: u64,
    is_branch: bool,
    data: Data,
    /// A reply that replaces `data`.
    reply: Option<Box<Reply>>,
    /// The most recent error, if it is not [`CallResult::Unknown`].
    error: Option<Box<CallResult<Reply>>>,
    /// Whether the most recent error comes from a `Fail` step.
    is_error_from_step: bool,
    /// Whether a write or a call of this branch may have had an effect, so that it can no longer
    /// count as rejected.
    has_effect: bool,
    /// The message that the job delivers.
    receipt: Option<Receipt>,
}

impl Task {
    /// Creates the task of a request whose body has the given size in bytes.
    pub(super) fn new(program: usize, size: u32) -> Task {
        Task { program, unparsed: size.into(), ..Task::default() }
    }

    /// Creates the task that delivers a message of the queue whose endpoint has this program.
    pub(super) fn delivery(graph: &Graph, program: usize, receipt: Receipt) -> Option<Task> {
        let pc = graph.programs[program]
            .instructions
            .iter()
            .position(|it| matches!(it.op, Op::Deliver { .. }))?;
        Some(Task { pc, receipt: Some(receipt), ..Task::new(program, 0) })
    }

    fn error(&self) -> CallResult<Reply> {
        match self.error.as_deref() {
            Some(CallResult::Rejected) if self.has_effect => CallResult::Unknown,
            error => error.cloned().unwrap_or(CallResult::Unknown),
        }
    }

    const fn jump(&mut self, address: usize) {
        self.pc = address;
        self.is_started = false;
        self.is_serialized = false;
    }
}

impl Handler for Interpreter {
    type Service = Rows;
    type Task = Task;

    fn resume<P: Protocol>(
        &mut self,
        task: &mut Task,
        result: Option<CallResult<Reply>>,
        mut job: JobContext<'_, Self>,
        fx: &mut impl Effects<P>,
    ) -> Action<Self> {
        let graph = &*self.graph;
        let service = self.service;
        let state = &mut self.state;
        let mut run = Run { graph, service, state, task, job: &mut job };
        if run.task.is_started || result.is_some() {
            run.finish_instruction(fx.me(), result);
        }
        loop {
            if run.job.is_dropped && !run.instruction().op.is_cleanup() {
                run.finish_instruction(fx.me(), Some(CallResult::Unknown));
                continue;
            }
            if let Some(time) = run.serialization_time() {
                return Action::Compute(fixed(time));
            }
            run.task.is_started = true;
            if let Some(action) = run.start_instruction(fx) {
                return action;
            }
        }
    }

    fn merge(first: Reply, second: Reply) -> Reply {
        match (first, second) {
            (Reply::Data(mut first), Reply::Data(second)) => {
                first.size = first.size.max(second.size);
                first.merge(second);
                Reply::Data(first)
            }
            (Reply::Data(_), other) | (other, _) => other,
        }
    }

    fn call_result(call: CompletedCall<Request, Reply>) -> CallResult<Reply> {
        let is_cache = matches!(call.call.request.operation, Operation::Cache(_));
        match call.error {
            // An empty response would look like a cached value.
            _ if call.has_fallback && is_cache => CallResult::Success(Reply::Miss),
            _ if call.has_fallback => CallResult::Success(Reply::Data(Data::default())),
            Some(ErrorCause::Permanent | ErrorCause::Unimplemented) => CallResult::Permanent,
            _ => call.outcome.into(),
        }
    }
}

/// One job while it runs.
struct Run<'a, 'j> {
    graph: &'a Graph,
    service: usize,
    state: &'a mut SharedState,
    task: &'a mut Task,
    job: &'a mut JobContext<'j, Interpreter>,
}

impl<'a> Run<'a, '_> {
    fn instruction(&self) -> &'a Instruction {
        &self.graph.programs[self.task.program].instructions[self.task.pc]
    }

    /// Returns the CPU time for the messages that were received and that the current instruction
    /// sends, if any is due.
    fn serialization_time(&mut self) -> Option<SimDuration> {
        let per_kib = self.graph.services[self.service].settings.server.costs.serialization;
        if per_kib == SimDuration::ZERO
            || self.job.is_dropped
            || core::mem::replace(&mut self.task.is_serialized, true)
        {
            return None;
        }
        let sent = match self.instruction().op {
            Op::Call { size, .. } | Op::Stream(size) => size,
            Op::Receive | Op::Deliver { .. } => self.job.request.size,
            Op::Cache { command: Command::Set, .. } => self.task.data.size,
            Op::Return if !self.task.is_branch => self.task.data.size,
            // Cleanup must not wait for a core, because a job that is dropped there would skip it.
            Op::Publish { .. } | Op::Throw | Op::Jump(_) | Op::Poll { .. } => {
                return None;
            }
            _ => 0,
        };
        let bytes = core::mem::take(&mut self.task.unparsed) + u64::from(sent);
        (bytes > 0).then(|| per_kib.saturating_mul(bytes) / 1024)
    }

    /// Starts the current instruction. Returns `None` if it has finished without waiting.
    fn start_instruction<P: Protocol>(
        &mut self,
        fx: &mut impl Effects<P>,
    ) -> Option<Action<Interpreter>> {
        let program = &self.graph.programs[self.task.program];
        let key = self.job.request.key;
        let Instruction { op, subcall, .. } = self.instruction();
        let subcall = self.job.key.subcall.wrapping_add(*subcall);
        let mut result = None;
        match op {
            Op::Cpu(time) => return Some(Action::Compute(time.clone())),
            Op::Io(time) => return Some(Action::Wait(fx.draw("io", time))),
            Op::Stream(size) => return Some(Action::Stream(*size)),
            Op::Call { endpoint, size } => {
                return Some(self.call(*endpoint, (key, *size), Operation::Invoke, fx));
            }
            Op::Receive => return Some(Action::Receive),
            Op::Enqueue => {
                let content = Content { call: self.job.key, key, size: self.job.request.size };
                self.state.queue_requests.push(QueueRequest::Publish(self.job.number, content));
                return Some(Action::Park);
            }
            Op::Deliver { endpoint } => {
                return Some(self.call(
                    *endpoint,
                    (key, self.job.request.size),
                    Operation::Invoke,
                    fx,
                ));
            }
            Op::Poll { endpoint } => {
                return Some(self.call(*endpoint, (self.state.cursor, 0), Operation::Invoke, fx));
            }
            Op::Cache { endpoint, entry, command, .. } => {
                let size = if *command == Command::Set { self.task.data.size } else { 0 };
                let operation = Operation::Cache(Box::new(self.cache_command(entry, *command)));
                return Some(self.call(*endpoint, (key, size), operation, fx));
            }
            Op::Execute(operation) => {
                let request = Request { operation: operation.clone(), ..self.job.request.clone() };
                return Some(Action::Execute { subcall, request });
            }
            Op::Fork { branches, .. } => {
                let branch = |label: &_| Task {
                    pc: program.address(*label),
                    is_branch: true,

                    ..Task::new(self.task.program, 0)
                };
                return Some(Action::Fork(branches.iter().map(branch).collect()));
            }
            Op::Coalesce(_) => {
                match self.state.followers.get_mut(&(self.task.program, self.task.pc, key)) {
                    Some(followers) => {
                        fx.mark("coalesced");
                        followers.push(self.job.number);
                        return Some(Action::Park);
                    }
                    None => {
                        _ = self
                            .state
                            .followers
                            .insert((self.task.program, self.task.pc, key), Vec::new())
                    }
                }
            }
            Op::Publish { coalesce, is_error } => {
                let shared = if *is_error {
                    self.task.error()
                } else {
                    CallResult::Success(Reply::Data(self.task.data.shared()))
                };
                let followers = self.state.followers.remove(&(
                    self.task.program,
                    program.address(*coalesce),
                    key,
                ));
                let followers = followers.into_iter().flatten();
                self.job.runnable.extend(followers.map(|job| (job, Some(shared.clone()))));
            }
            Op::RunCacheCommand => {
                let capacity = self.graph.services[self.service].cache_entries().unwrap_or(1);
                if let Operation::Cache(command) = &self.job.request.operation {
                    let reply = self.state.cache.apply(command, capacity, fx.monotonic());
                    let event = CacheEvent::new(self.job.request, command, &reply);
                    self.state.indications.extend(event.map(Indication::Cache));
                    match reply {
                        Reply::Data(data) => self.task.data = data,
                        reply => self.task.reply = Some(Box::new(reply)),
                    }
                }
            }
            Op::Body(size) => self.task.data.size = *size,
            Op::Fail { probability, permanent } => {
                let error = if *permanent { CallResult::Permanent } else { CallResult::Unknown };
                result = fx.chance("fail", *probability).then_some(error);
            }
            Op::Jump(_) | Op::JumpIfEffect(_) => (),
            Op::Throw => {
                if self.task.is_error_from_step && !self.task.is_branch && !self.job.is_dropped {
                    self.state.failed_by_step.push(self.job.key);
                }
                return Some(Action::Return(self.task.error()));
            }
            Op::Return => {
                let data = Reply::Data(core::mem::take(&mut self.task.data));
                let reply = self.task.reply.take().map_or(data, |it| *it);
                return Some(Action::Return(CallResult::Success(reply)));
            }
        }
        self.finish_instruction(fx.me(), result);
        None
    }

    /// Handles the result of the current instruction, and selects the next one.
    fn finish_instruction(&mut self, me: NodeId, result: Option<CallResult<Reply>>) {
        let program = &self.graph.programs[self.task.program];
        let Instruction { op, on_error, .. } = self.instruction();
        let task = &mut *self.task;
        let store = NodeId(self.graph.services[self.service].nodes.start);
        let may_have_effect =
            matches!(op, Op::Call { .. } | Op::Fork { .. } | Op::Execute(Operation::Write));
        task.has_effect |=
            may_have_effect && task.is_started && result != Some(CallResult::Rejected);
        self.state.is_polling &= !matches!(op, Op::Poll { .. });
        let mut next = match op {
            Op::Jump(label) | Op::Fork { join: label, .. } => program.address(*label),
            Op::JumpIfEffect(label) if task.has_effect => program.address(*label),
            _ => task.pc + 1,
        };
        match (result, op) {
            (None, Op::Enqueue) => self.state.indications.push(Indication::Enqueued(self.job.key)),
            (Some(CallResult::Success(_)), Op::Deliver { .. }) => {
                self.state.queue_requests.extend(task.receipt.map(QueueRequest::Ack));
                self.state.indications.push(Indication::Acknowledged(self.job.key));
            }
            (None | Some(CallResult::Success(Reply::Miss)), _) => (),
            (Some(CallResult::Success(Reply::Row(number))), op) => {
                let primary = self.graph.services[self.service].primary(me);
                let mut access = Data::default();
                match op {
                    Op::Execute(Operation::Write) => {
                        access.written.push(Version { store, primary, number })
                    }
                    _ => access.read.push(Version { store, primary, number }),
                }
                task.data.append(access);
            }
            (Some(CallResult::Success(Reply::Changes(rows))), Op::Poll { .. }) => {
                self.state.cursor = rows.last().map_or(self.state.cursor, |(_, version)| *version);
                self.state.polled.extend(rows);
            }
            (
                Some(CallResult::Success(reply @ Reply::Changes(_))),
                Op::Execute(_) | Op::Fork { .. },
            ) => {
                task.reply = Some(Box::new(reply));
            }
            (Some(CallResult::Success(Reply::Changes(_))), _) => (),
            (Some(CallResult::Success(Reply::Data(data))), op) => {
                let size = data.size;
                if matches!(op, Op::Coalesce(_)) && !data.read.is_empty() {
                    self.state.indications.push(Indication::Cache(CacheEvent {
                        endpoint: self.job.request.endpoint.clone(),
                        key: self.job.request.key,
                        access: CacheAccess::Hit,
                        versions: data.read.clone(),
                    }));
                }
                match op {
                    // A stored result repeats the accesses of an earlier attempt.
                    Op::Cache { entry, .. } if entry.is_per_call => task.data.merge(data),
                    _ => task.data.append(data),
                }
                if matches!(op, Op::Call { .. } | Op::Cache { .. }) {
                    task.unparsed += u64::from(size);
                }
                if let Op::Cache { on_hit: Some(label), .. }
                | Op::Coalesce(label)
                | Op::Fork { join: label, .. } = op
                {
                    task.data.size = task.data.size.max(size);
                    next = program.address(*label);
                }
            }
            (Some(error), _) => {
                // Another attempt holds the claim, so the call may have an effect.
                let is_known =
                    !matches!(error, CallResult::Success(Reply::InProgress) | CallResult::Unknown);
                task.error = is_known.then(|| Box::new(error));
                task.is_error_from_step = matches!(op, Op::Fail { .. });
                next = program.address(*on_error);
            }
        }
        task.jump(next);
    }

    fn call<P: Protocol>(
        &mut self,
        endpoint: usize,
        (key, size): (u64, u32),
        operation: Operation,
        fx: &mut impl Effects<P>,
    ) -> Action<Interpreter> {
        let (edge, hosts) = self.graph.route((self.service, endpoint), key, &self.state.scale, fx);
        let endpoint = self.graph.endpoints[endpoint].name.clone();
        let subcall = self.job.key.subcall.wrapping_add(self.instruction().subcall);
        self.state.indications.push(Indication::Calling(
            IdempotencyKey { subcall, ..self.job.key },
            endpoint.clone(),
        ));
        Action::Call { edge, subcall, request: Request { endpoint, key, size, operation }, hosts }
    }

    fn cache_command(&self, entry: &CacheEntry, command: Command) -> CacheCommand {
        let (item, value) = if entry.is_per_call {
            (CacheItem::Call(self.job.key), self.task.data.clone())
        } else {
            (CacheItem::Row(self.job.request.key), self.task.data.shared())
        };
        CacheCommand {
            prefix: entry.prefix,
            item,
            ttl: entry.ttl,
            action: match command {
                Command::Get => CacheAction::Get,
                Command::Set => CacheAction::Set(value),
                Command::Claim => CacheAction::Claim,
                Command::Delete => CacheAction::Delete,
            },
        }
    }
}
