//! A replicated server. Clients see the replicas as a single server, which is available while a
//! majority of them is up.
//!
//! Source: Schneider 1990 (state machine approach); Ongaro's thesis 2014, §6; Lee et al. 2015
//! (RIFL) for exactly-once semantics. Requires a [replicated log](consensus::replicated_log) and
//! fair-loss links, and provides [`ServerPort`].
//!
//! Cost: 2 messages per call, plus the messages of the log.
//!
//! Fault model: the same as the log's. A replica persists nothing itself and rebuilds its state
//! from the log after a restart.
//!
//! The leader appends each write to the log. Every replica applies the write and stores its
//! completion record in the same step, so a later leader recognizes retries. If a call appears in
//! the log twice, the second entry has no effect. Reads are not logged: the leader waits until the
//! log confirms that a read is safe. Followers redirect clients to the leader.
//!
//! The leader reports each effect when it applies the write. After a leader change, the new leader
//! may report the same effect again.

use alloc::collections::BTreeMap;
use core::marker::PhantomData;

use consensus::replicated_log::{LogIndication, LogRequest, ReplicatedLog};
use kernel::prelude::*;
use kernel::protocol::Hooks;
use kernel::wire;
use rpc::{
    CallResult, CallStatus, CommitRecord, DedupRetention, EffectNumber, Executed, ExpiryCutoff,
    IdempotencyKey, LateRetry, Message, ReplyStorage, ServerPort, ServerState, Service, Waiter,
};

/// One replica of a server for the service `S`, over links with the guarantee `Q`.
///
/// Records the marks `duplicate_suppressed`, `key_expired`, `load_shed` and `rpc_message_rejected`,
/// as a [single server](rpc::Server) does. Records `call_redirected` when it redirects a call
/// because it is not the leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ReplicatedServer<S: Service, Q> {
    /// Retention of completion records. If `None`, duplicate requests are executed again.
    retention: Option<DedupRetention>,
    /// Number of log entries between snapshots.
    snapshot_interval: u64,
    state: ServerState<S>,
    /// Index of the last log entry in the snapshot.
    snapshot_index: u64,
    leader: Option<NodeId>,
    /// The monotonic time at which this replica became the leader, while it is.
    leader_since: Option<LocalTime>,
    /// Writes that were appended to the log and are waiting for their commit, by client.
    pending_writes: BTreeMap<NodeId, BTreeMap<IdempotencyKey, Waiter>>,
    /// Reads that are waiting for the log to confirm that they are safe to serve, by read ID.
    pending_reads: BTreeMap<u32, PendingRead<S::Request>>,
    /// ID of the most recent read request to the log.
    last_read_id: u32,
    link: PhantomData<fn() -> Q>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PendingRead<Q> {
    waiter: Waiter,
    key: IdempotencyKey,
    request: Q,
}

impl<S: Service, Q> ReplicatedServer<S, Q> {
    /// Creates a replica that takes a snapshot and compacts the log every `snapshot_interval`
    /// entries. All replicas of a log need the same limit on completion records, also after a
    /// restart.
    #[must_use]
    pub fn new(retention: Option<DedupRetention>, snapshot_interval: u64) -> Self {
        ReplicatedServer {
            retention,
            snapshot_interval,
            state: ServerState::default(),
            snapshot_index: 0,
            leader: None,
            leader_since: None,
            pending_writes: BTreeMap::new(),
            pending_reads: BTreeMap::new(),
            last_read_id: 0,
            link: PhantomData,
        }
    }
}

impl<S: Service, Q: AtLeast<FairLoss>> Protocol for ReplicatedServer<S, Q> {
    type Offers = ServerPort<S>;
    type Needs =
        EitherPort<ReplicatedLog<CommitRecord<S::Request>>, Link<Message<S::Request, S::Reply>, Q>>;
    type Timer = Never;
    type Disk = ();

    fn hooks() -> Hooks<Self> {
        Hooks::with_disk_settings(|server: &Self, _| {
            server.retention.iter().map(|retention| ("table", retention.max_per_client)).collect()
        })
    }

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Indication(Either::Left(indication)) => match indication {
                LogIndication::Leader { leader, .. } => self.on_leader(leader, fx),
                LogIndication::Committed { index, command } => {
                    self.on_committed(index, command, fx)
                }
                LogIndication::Restored { index, state } => self.on_restored(index, &state, fx),
                LogIndication::Readable(read_id) => self.on_readable(read_id, fx),
            },
            Event::Indication(Either::Right(Arrival { from, msg })) => match msg {
                Message::Request { call_id, attempt, key, first_incomplete, request, .. }
                    if key.client == from =>
                {
                    let waiter = Waiter { caller: from, call_id, attempt, connection: None };
                    self.on_request(waiter, key, first_incomplete, request, fx);
                }
                _ => fx.mark("rpc_message_rejected"),
            },
        }
    }
}

/// Client requests.
impl<S: Service, Q: AtLeast<FairLoss>> ReplicatedServer<S, Q> {
    fn on_request(
        &mut self,
        waiter: Waiter,
        key: IdempotencyKey,
        first_incomplete: u32,
        request: S::Request,
        fx: &mut impl Effects<Self>,
    ) {
        if self.leader_since.is_none() {
            fx.mark("call_redirected");
            return reply(waiter, key, CallResult::NotLeader(self.leader), fx);
        }
        if S::is_read_only(&request) {
            self.last_read_id += 1;
            let read = PendingRead { waiter, key, request };
            self.pending_reads.insert(self.last_read_id, read);
            return fx.request(Either::Left(LogRequest::Read(self.last_read_id)));
        }
        let now = fx.now();
        let cutoff = self.cutoff(now, fx.monotonic());
        if let Some(result) = self.check_duplicate(&key, &cutoff, fx) {
            return reply(waiter, key, result, fx);
        }
        let pending = self.pending_writes.entry(key.client).or_default();
        // Each pending write can add a record before this one is applied.
        let records = self.state.client_record_count(key.client) + pending.len();
        if pending.insert(key, waiter).is_some() {
            return fx.mark("duplicate_suppressed");
        }
        let store_reply = match self.retention {
            Some(retention) => retention.reply_storage(&key, first_incomplete, records),
            None => ReplyStorage::Off,
        };
        let commit =
            CommitRecord { key, request, executed_at: now, store_reply, first_incomplete, cutoff };
        fx.request(Either::Left(LogRequest::Append(commit)));
    }

    /// Returns the leader's cutoff. The records of earlier leaders have the times of other clocks,
    /// so none expires until this replica has led for a whole `ttl`.
    fn cutoff(&self, now: LocalTime, monotonic: LocalTime) -> ExpiryCutoff {
        let no_retention = DedupRetention {
            ttl: SimDuration::ZERO,
            max_per_client: 0,
            late_retry: LateRetry::New,
        };
        let retention = self.retention.unwrap_or(no_retention);
        let can_expire = self.leader_since.is_some_and(|it| monotonic.since(it) >= retention.ttl);
        retention.cutoff(if can_expire { now } else { LocalTime::from_nanos(i64::MIN) })
    }

    /// Returns the result for a duplicate of an executed call, or `None` if the call is new.
    fn check_duplicate(
        &self,
        key: &IdempotencyKey,
        cutoff: &ExpiryCutoff,
        fx: &mut impl Effects<Self>,
    ) -> Option<CallResult<S::Reply>> {
        self.retention?;
        let (mark, result) = match self.state.status(key, cutoff) {
            CallStatus::New => return None,
            CallStatus::Executed(reply) => ("duplicate_suppressed", CallResult::Success(reply)),
            CallStatus::Expired => ("key_expired", CallResult::Expired),
        };
        fx.mark(mark);
        Some(result)
    }
}

/// Indications from the replicated log.
impl<S: Service, Q: AtLeast<FairLoss>> ReplicatedServer<S, Q> {
    /// Handles a leader change. If this replica is no longer the leader, it responds to its pending
    /// writes with `CallResult::Unknown` and redirects its pending reads.
    fn on_leader(&mut self, leader: Option<NodeId>, fx: &mut impl Effects<Self>) {
        self.leader = leader;
        if leader == Some(fx.me()) {
            self.leader_since.get_or_insert(fx.monotonic());
            return;
        }
        self.leader_since = None;
        for (key, waiter) in core::mem::take(&mut self.pending_writes).into_values().flatten() {
            reply(waiter, key, CallResult::Unknown, fx);
        }
        for PendingRead { waiter, key, .. } in
            core::mem::take(&mut self.pending_reads).into_values()
        {
            reply(waiter, key, CallResult::NotLeader(leader), fx);
        }
    }

    fn on_committed(
        &mut self,
        index: u64,
        commit: CommitRecord<S::Request>,
        fx: &mut impl Effects<Self>,
    ) {
        let key = commit.key;
        let duplicate = self.check_duplicate(&key, &commit.cutoff, fx);
        let result = match duplicate.or_else(|| self.reject_if_full(&commit, fx)) {
            Some(result) => result,
            None => {
                let executed = self.state.commit(commit);
                let result = CallResult::Success(executed.reply.clone());
                if self.leader_since.is_some() {
                    fx.indicate(Executed {
                        effect: executed.effect.map(EffectNumber::into_shared),
                        ..executed
                    });
                }
                result
            }
        };
        if let Some(waiter) = self.take_waiter(&key) {
            reply(waiter, key, result, fx);
        }
        if index.saturating_sub(self.snapshot_index) >= self.snapshot_interval {
            self.snapshot_index = index;
            let last_index = index;
            let state = wire::encode(&self.state);
            fx.request(Either::Left(LogRequest::Compact { last_index, state }));
        }
    }

    fn take_waiter(&mut self, key: &IdempotencyKey) -> Option<Waiter> {
        let pending = self.pending_writes.get_mut(&key.client)?;
        let waiter = pending.remove(key);
        // An empty map would make equal states differ in an exhaustive search.
        if pending.is_empty() {
            self.pending_writes.remove(&key.client);
        }
        waiter
    }

    /// Rejects a call if its client has reached the limit on completion records. This check runs
    /// when the entry is applied, so that all replicas reach the same decision.
    fn reject_if_full(
        &mut self,
        commit: &CommitRecord<S::Request>,
        fx: &mut impl Effects<Self>,
    ) -> Option<CallResult<S::Reply>> {
        let max_per_client = self.retention?.max_per_client;
        if self.state.has_capacity(commit, max_per_client) {
            return None;
        }
        fx.mark("load_shed");
        Some(CallResult::Rejected)
    }

    fn on_restored(&mut self, index: u64, state: &[u8], fx: &mut impl Effects<Self>) {
        match wire::decode(state) {
            Some(state) => {
                self.state = state;
                self.snapshot_index = index;
            }
            None => fx.mark("rpc_message_rejected"),
        }
    }

    fn on_readable(&mut self, read_id: u32, fx: &mut impl Effects<Self>) {
        let Some(read) = self.pending_reads.remove(&read_id) else {
            return;
        };
        let PendingRead { waiter, key, request } = read;
        let result = self.state.read(&request, fx.now());
        fx.indicate(Executed { key, request, reply: result.clone(), effect: None });
        reply(waiter, key, CallResult::Success(result), fx);
    }
}

fn reply<S: Service, Q: AtLeast<FairLoss>>(
    waiter: Waiter,
    key: IdempotencyKey,
    result: CallResult<S::Reply>,
    fx: &mut impl Effects<ReplicatedServer<S, Q>>,
) {
    let to = waiter.caller.into();
    let msg = waiter.reply(key, result);
    fx.request(Either::Right(Transmit { to, msg }));
}
