//! Chooses the operations with which each client ends a run: it writes a new key, reads everything,
//! and then writes the keys that the workload has used. They show that the system has recovered,
//! and reveal writes that were acknowledged and lost.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use kernel::id::NodeId;
use kernel::property::{Moment, Observation};
use kernel::protocol_spec::{FinalPhase, FinalStep, RecoverySchedule};
use kernel::time::{SimDuration, SimTime};

use super::check::{EMPTY_POLLS, History};
use super::generator::Generator;
use super::port::{ATTEMPTS, Attempt};
use super::{MaelstromPort, MicroOp, Operation, Outcome, Reply, Request, Workload};

/// The number of logs in one poll.
const LOGS_PER_POLL: u64 = 5;
/// Minimum time from a failed attempt or an empty poll to the next one.
const RETRY_INTERVAL: SimDuration = SimDuration::from_secs(1);
/// The time for which a write to a key may make other clients fail, for example through a lease.
const CONFLICT_TIME: SimDuration = SimDuration::from_secs(60);
/// The time without any request after which the phase ends, although some operation is pending.
const PATIENCE: SimDuration = SimDuration::from_secs(120);

/// The generator of the final operations.
pub struct FinalOperations {
    workload: Workload,
    nodes: Range<u32>,
    schedule: RecoverySchedule,
    history: History,
    /// The start of the recovery that the rounds follow.
    recovery_start: SimTime,
    /// The number of rounds that have started. There is one for each wait of the schedule.
    rounds: usize,
    /// The clients that have neither finished nor given up in this round.
    clients: BTreeMap<NodeId, Client>,
    /// The number of requests so far, and the time of the last one.
    requests: u64,
    last_request: SimTime,
    /// The highest value in any write.
    last_value: i64,
}

struct Client {
    tasks: VecDeque<Task>,
    /// The number of the request for the first task, while it has no outcome.
    pending: Option<u64>,
    /// The number of failed attempts at the first task.
    failures: u8,
    /// Whether the next attempt waits until no other operation is pending. An error may be due to a
    /// conflict with another client.
    runs_alone: bool,
    /// The time before which a failure does not count, because another client has written the keys.
    conflicts_end: SimTime,
}

/// One operation of a client. A write gets a new value in each attempt.
struct Task {
    operation: Operation,
    /// Whether this is one of the [last writes](last_writes).
    is_last_write: bool,
    not_before: SimTime,
    /// For a poll, the next offset of each log and the number of polls since the last message.
    offsets: BTreeMap<u64, i64>,
    empty_polls: usize,
}

impl FinalOperations {
    /// Creates the generator for the clients at `nodes`.
    pub fn new(workload: Workload, nodes: Range<u32>, schedule: RecoverySchedule) -> Self {
        FinalOperations {
            workload,
            nodes,
            recovery_start: schedule.earliest,
            schedule,
            history: History::default(),
            rounds: 0,
            clients: BTreeMap::new(),
            requests: 0,
            last_request: SimTime::ZERO,
            last_value: 0,
        }
    }

    fn start_round(&mut self, now: SimTime) {
        self.rounds += 1;
        self.last_request = now;
        let mut keys = BTreeSet::new();
        let mut used_keys = BTreeSet::new();
        let mut transaction_length = 1;
        for call in &self.history.calls {
            if let Operation::Txn(steps) = &call.operation {
                transaction_length = transaction_length.max(steps.len());
            }
            for (key, value) in call.operation.writes() {
                keys.insert(key);
                self.last_value = self.last_value.max(value);
            }
            if call.attempt.is_none() {
                used_keys.extend(call.operation.keys());
            }
        }
        let used_keys = Vec::from_iter(used_keys);
        let is_last_round = self.rounds == self.schedule.waits.len();
        for node in self.nodes.clone().map(NodeId) {
            let task = |operation, is_last_write| Task {
                operation,
                is_last_write,
                not_before: now,
                offsets: BTreeMap::new(),
                empty_polls: 0,
            };
            let operations = plan(self.workload, node, &keys, transaction_length);
            let mut tasks = VecDeque::from_iter(operations.into_iter().map(|it| task(it, false)));
            if is_last_round || tasks.is_empty() {
                let writes = last_writes(self.workload, &used_keys, transaction_length);
                tasks.extend(writes.into_iter().map(|it| task(it, true)));
            }
            let client =
                Client { tasks, pending: None, failures: 0, runs_alone: false, conflicts_end: now };
            self.clients.insert(node, client);
        }
    }

    /// Returns a client whose next request is due.
    fn ready_client(&self, now: SimTime) -> Option<NodeId> {
        let pending = || self.clients.values().filter(|it| it.pending.is_some());
        if pending().any(|it| it.runs_alone) {
            return None;
        }
        let is_quiet = pending().next().is_none();
        let has_reads = self.clients.values().any(|it| !it.tasks[0].is_last_write);
        let is_up = |node: &&NodeId| self.history.failures.is_up(**node);
        // The clients take turns, because their writes to the same keys could conflict.
        let has_turn = |node: &NodeId| {
            !self.workload.has_keys() || is_quiet && self.clients.keys().find(is_up) == Some(node)
        };
        let is_ready = |(node, client): &(&NodeId, &Client)| {
            client.pending.is_none()
                && client.tasks[0].not_before <= now
                && (is_quiet || !client.runs_alone)
                && (!client.tasks[0].is_last_write || !has_reads && has_turn(node))
                && is_up(node)
        };
        self.clients.iter().find(is_ready).map(|(node, _)| *node)
    }

    fn next_request(
        &mut self,
        node: NodeId,
        now: SimTime,
        permanent_fault: Option<&str>,
    ) -> Request {
        self.requests += 1;
        self.last_request = now;
        self.last_value += 1;
        if self.workload.has_keys() && self.clients[&node].tasks[0].is_last_write {
            for (_, other) in self.clients.iter_mut().filter(|(it, _)| **it != node) {
                other.conflicts_end = now.after(CONFLICT_TIME);
            }
        }
        let client = self.clients.get_mut(&node).expect("the client should be active");
        client.pending = Some(self.requests);
        let attempt = Attempt {
            number: client.failures + 1,
            is_last_operation: client.tasks.len() == 1,
            offsets: client.tasks[0].offsets.clone(),
            permanent_fault: permanent_fault.map(str::to_owned),
        };
        let task = &mut client.tasks[0];
        task.not_before = now.after(RETRY_INTERVAL);
        Request {
            operation: task.operation.clone().with_value(self.last_value),
            number: self.requests,
            generator: Generator::DEFAULT,
            attempt: Some(attempt),
        }
    }
}

impl FinalPhase<MaelstromPort> for FinalOperations {
    fn observe(&mut self, moment: Moment, observation: &Observation<'_, MaelstromPort>) {
        if let Some(index) = self.history.observe(moment, observation) {
            let call = &self.history.calls[index];
            if let Some(client) = self.clients.get_mut(&call.node)
                && call.attempt.is_some()
                && client.pending == Some(call.number)
            {
                client.on_outcome(call.outcome().unwrap_or(&Outcome::TimedOut), moment.at);
            }
        } else if let Observation::Crashed(node, _) = *observation
            && let Some(client) = self.clients.get_mut(&node).filter(|it| it.pending.is_some())
        {
            client.on_outcome(&Outcome::TimedOut, moment.at);
        }
    }

    fn poll(&mut self, now: SimTime, permanent_fault: Option<&str>) -> FinalStep<Request> {
        if self.history.calm_since() > self.recovery_start {
            self.recovery_start = self.history.calm_since();
            self.rounds = 0;
            self.clients.clear();
        }
        if self.recovery_start > self.schedule.latest {
            return FinalStep::Done;
        }
        if self.clients.is_empty() {
            match self.schedule.waits.get(self.rounds) {
                None => return FinalStep::Done,
                Some(wait) if now <= self.recovery_start.after(*wait) => return FinalStep::Wait,
                Some(_) => self.start_round(now),
            }
        }
        let failures = &self.history.failures;
        self.clients.retain(|node, client| {
            !client.tasks.is_empty() && client.failures < ATTEMPTS && !failures.has_stopped(*node)
        });
        match self.ready_client(now) {
            Some(node) => FinalStep::Request(node, self.next_request(node, now, permanent_fault)),
            None if now > self.last_request.after(PATIENCE) => FinalStep::Done,
            None => FinalStep::Wait,
        }
    }
}

impl Client {
    fn on_outcome(&mut self, outcome: &Outcome, now: SimTime) {
        self.pending = None;
        self.runs_alone = !matches!(outcome, Outcome::Ok(_) | Outcome::TimedOut);
        let Outcome::Ok(reply) = outcome else {
            self.failures += u8::from(now >= self.conflicts_end);
            return;
        };
        self.failures = 0;
        let Some((mut task, Reply::Records(logs))) = self.tasks.pop_front().zip(Some(reply)) else {
            return;
        };
        task.empty_polls += 1;
        for (key, (start, records)) in logs {
            let last = records.iter().map(|(offset, _)| *offset).max();
            if let Some(last) = last.filter(|it| it >= start) {
                task.offsets.insert(*key, last.saturating_add(1));
                task.empty_polls = 0;
                task.not_before = SimTime::ZERO;
            }
        }
        // The other polls can run while this one waits. The writes stay last.
        match task.empty_polls {
            0 => self.tasks.push_front(task),
            EMPTY_POLLS => (),
            _ => {
                let polls = self.tasks.partition_point(|it| !it.is_last_write);
                self.tasks.insert(polls, task);
            }
        }
    }
}

/// Returns the writes with which each client ends the last round. They wait for the reads of all
/// clients, because they could hide a lost write, or make a system send the updates that it has
/// failed to send.
fn last_writes(workload: Workload, used_keys: &[u64], transaction_length: usize) -> Vec<Operation> {
    match workload {
        Workload::Echo | Workload::UniqueIds => Vec::new(),
        Workload::Broadcast | Workload::GSet => vec![Operation::Broadcast(0)],
        // Any other amount could take the place of a lost one in a sum.
        Workload::GCounter | Workload::PnCounter => vec![Operation::Add(0)],
        Workload::Kafka if used_keys.is_empty() => vec![Operation::Send(0, 0)],
        Workload::Kafka => used_keys.iter().map(|key| Operation::Send(*key, 0)).collect(),
        Workload::LinKv => used_keys.iter().map(|key| Operation::Put(*key, 0)).collect(),
        Workload::TxnRwRegister | Workload::TxnListAppend => {
            let write = |key: &u64| MicroOp { key: *key, write: Some(0) };
            let writes = used_keys.chunks(transaction_length);
            writes.map(|it| Operation::Txn(it.iter().map(write).collect())).collect()
        }
    }
}

/// Returns the operations of one client in every round, given the `keys` that were written.
///
/// In a store, each client writes a new key, which hides no lost write.
fn plan(
    workload: Workload,
    node: NodeId,
    keys: &BTreeSet<u64>,
    transaction_length: usize,
) -> Vec<Operation> {
    let last_key = keys.last().copied().unwrap_or(0);
    let new_key = last_key + 1 + u64::from(node.0);
    let all_keys = Vec::from_iter(keys.iter().copied().chain([new_key]));
    match workload {
        Workload::Echo => vec![Operation::Echo(0)],
        Workload::UniqueIds => vec![Operation::Generate],
        Workload::Broadcast | Workload::GSet | Workload::GCounter | Workload::PnCounter => {
            vec![Operation::Read]
        }
        Workload::Kafka => {
            let firsts = BTreeSet::from_iter(keys.iter().map(|it| it - it % LOGS_PER_POLL));
            let poll = |first| Operation::Poll(first, LOGS_PER_POLL.min(last_key + 1 - first));
            firsts.into_iter().map(poll).collect()
        }
        Workload::LinKv => {
            let reads = all_keys.into_iter().map(Operation::Get);
            [Operation::Put(new_key, 0)].into_iter().chain(reads).collect()
        }
        Workload::TxnRwRegister | Workload::TxnListAppend => {
            let read = |key: &u64| MicroOp { key: *key, write: None };
            let reads = all_keys.chunks(transaction_length).map(|it| it.iter().map(read).collect());
            let write = vec![MicroOp { key: new_key, write: Some(0) }];
            [write].into_iter().chain(reads).map(Operation::Txn).collect()
        }
    }
}
