//! The state of a server: the service state and a completion record for each executed call.
//!
//! Source: Lee et al. 2015 (RIFL), §3. The server stores each reply atomically with the state
//! change and keeps the reply until the client acknowledges it. Three mechanisms bound the number
//! of records:
//! * Each client sends a watermark, and the server discards the records below it.
//! * The server rejects the calls of a client that has reached its record limit.
//! * Records have a time to live (TTL).
//!
//! If the server discards an unacknowledged record, it raises the client's watermark past that
//! record. The server then responds to a late retry with
//! [`CallResult::Expired`](super::message::CallResult::Expired) and never executes the call again.

use alloc::collections::{BTreeMap, BTreeSet};

use base::MAX_COUNT;
use kernel::prelude::*;
use kernel::property::Ignored;
use macros::payload;
use serde::{Deserialize, Serialize, Serializer};

use super::policy::EXECUTION_PROPERTIES;
use crate::{EffectNumber, Executed, IdempotencyKey, ReplyStorage, Service};

/// The state of a service and the completion records of its calls. A server keeps one copy in
/// memory and one on disk.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct ServerState<S: Service> {
    state: S::State,
    /// Number of state changes so far.
    effect_count: u64,
    /// The most recent state change.
    last_executed: Option<Executed<S::Request, S::Reply>>,
    sessions: Sessions<S::Reply>,
}

/// The status of a call according to the completion records.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum CallStatus<R> {
    /// The call has not been executed.
    New,
    /// The call was executed and produced the given reply.
    Executed(R),
    /// The call's record may have been discarded.
    Expired,
}

impl<S: Service> ServerState<S> {
    /// Looks up whether the call with the idempotency key `key` has been executed.
    #[must_use]
    pub fn status(&self, key: &IdempotencyKey, cutoff: &ExpiryCutoff) -> CallStatus<S::Reply> {
        let Some(session) = self.sessions.clients.get(&key.client) else {
            return CallStatus::New;
        };
        if key.incarnation != session.incarnation {
            return if key.incarnation > session.incarnation {
                CallStatus::New
            } else {
                CallStatus::Expired
            };
        }
        match session.records.get(&(key.seq, key.subcall)) {
            Some(record) if record.executed_at >= cutoff.keep_since => {
                CallStatus::Executed(record.reply.clone())
            }
            Some(_) if cutoff.report_expired => CallStatus::Expired,
            Some(_) => CallStatus::New,
            None if key.seq < session.watermark => CallStatus::Expired,
            None => CallStatus::New,
        }
    }

    /// Discards a client's records with sequence numbers below `watermark`, because the client has
    /// received those replies.
    pub fn acknowledge(&mut self, key: &IdempotencyKey, watermark: u32) {
        if self.sessions.open(key).is_some() {
            self.sessions.raise_watermark(key.client, watermark);
        }
    }

    /// Executes a read-only call.
    pub fn read(&mut self, request: &S::Request, now: LocalTime) -> S::Reply {
        S::apply(&mut self.state, request, now)
    }

    /// Applies a state change and, if requested, stores its completion record.
    pub fn commit(&mut self, commit: CommitRecord<S::Request>) -> Executed<S::Request, S::Reply> {
        let reply = S::apply(&mut self.state, &commit.request, commit.executed_at);
        self.effect_count += 1;
        self.collect_garbage(&commit);
        if commit.store_reply != ReplyStorage::Off {
            let record = CompletionRecord { reply: reply.clone(), executed_at: commit.executed_at };
            self.sessions.insert(&commit.key, record);
        }
        let executed = Executed {
            key: commit.key,
            request: commit.request,
            reply,
            effect: Some(EffectNumber::Local(self.effect_count)),
        };
        self.last_executed = Some(executed.clone());
        executed
    }

    /// Returns the state of the service.
    #[must_use]
    pub const fn service_state(&self) -> &S::State {
        &self.state
    }

    /// Returns the most recent state change.
    #[must_use]
    pub const fn last_executed(&self) -> Option<&Executed<S::Request, S::Reply>> {
        self.last_executed.as_ref()
    }

    /// Returns `true` if the call may add a completion record. If its client is at the limit, first
    /// discards acknowledged and expired records.
    pub fn has_capacity(&mut self, commit: &CommitRecord<S::Request>, max_per_client: u32) -> bool {
        let client = commit.key.client;
        if self.client_record_count(client) >= max_per_client as usize {
            self.collect_garbage(commit);
        }
        commit.store_reply != ReplyStorage::WithinLimit
            || self.client_record_count(client) < max_per_client as usize
    }

    /// Returns the total number of completion records.
    #[must_use]
    pub fn record_count(&self) -> usize {
        self.sessions.expiry_queue.len()
    }

    /// Returns the number of completion records of one client.
    #[must_use]
    pub fn client_record_count(&self, client: NodeId) -> usize {
        let session = self.sessions.clients.get(&client);
        session.map_or(0, |session| session.records.len())
    }

    /// Discards acknowledged and expired records.
    fn collect_garbage(&mut self, commit: &CommitRecord<S::Request>) {
        self.acknowledge(&commit.key, commit.first_incomplete);
        self.sessions.expire(commit.cutoff);
    }
}

// A derived implementation would add an unnecessary `S: Default` bound.
impl<S: Service> Default for ServerState<S> {
    fn default() -> Self {
        ServerState {
            state: S::State::default(),
            effect_count: 0,
            last_executed: None,
            sessions: Sessions::from(BTreeMap::new()),
        }
    }
}

/// The data that a server persists across crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum Storage {
    /// The service state and the completion records, in one atomic write.
    Durable,
    /// Only the service state, without the completion records. This setting demonstrates duplicate
    /// execution after a crash.
    VolatileTable,
    /// Nothing is persisted.
    Volatile,
}

/// Limits on the age and number of the completion records that a server keeps for deduplication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct DedupRetention {
    /// Retention time of a cached reply, on the server's wall clock.
    #[setting(default = "60s", positive, vary = ["100ms", "1s"], forfeits = EXECUTION_PROPERTIES)]
    pub ttl: SimDuration,
    /// Number of cached replies per client at which a call is rejected, unless it is within that
    /// many calls of the client's oldest pending one.
    #[setting(name = "table", default = 1024, range = 1..=MAX_COUNT, vary = [1, 2])]
    #[setting(forfeits = EXECUTION_PROPERTIES)]
    pub max_per_client: u32,
    /// Handling of a retry whose cached reply has expired: respond with Expired, or execute it as a
    /// new call.
    #[setting(name = "on_expiry", default = Expire)]
    pub late_retry: LateRetry,
}

/// The handling of a retry whose completion record has expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum LateRetry {
    /// The server replies that the call has expired.
    #[setting(name = "Expire")]
    Expired,
    /// The server executes the retry as a new call. This is deliberately incorrect and demonstrates
    /// duplicate execution.
    #[setting(name = "Forget")]
    New,
}

/// One state change, which is applied identically in memory and on disk.
#[payload]
#[display("Commit{{{key} {request}{}}}", if *store_reply == ReplyStorage::Off { "" } else { " with reply" })]
pub struct CommitRecord<Q> {
    /// Idempotency key of the call.
    pub key: IdempotencyKey,
    /// Operation to execute.
    pub request: Q,
    /// Execution time, on the server's wall clock.
    pub executed_at: LocalTime,
    /// Whether to store a completion record.
    pub store_reply: ReplyStorage,
    /// The client's watermark. The client no longer needs the replies to calls with lower sequence
    /// numbers.
    pub first_incomplete: u32,
    /// Expiry cutoff for existing completion records.
    pub cutoff: ExpiryCutoff,
}

/// The cutoff time for completion records, and how to handle retries of calls whose records are
/// older.
#[payload(Copy)]
pub struct ExpiryCutoff {
    /// Execution time of the oldest records to keep. Earlier records are discarded.
    pub keep_since: LocalTime,
    /// Whether a retry is reported as expired if its record was discarded. If `false`, the retry is
    /// treated as a new call.
    pub report_expired: bool,
}

impl DedupRetention {
    /// Returns the expiry cutoff at the wall-clock time `now`.
    #[must_use]
    pub fn cutoff(&self, now: LocalTime) -> ExpiryCutoff {
        let ttl = i64::try_from(self.ttl.as_nanos()).unwrap_or(i64::MAX);
        ExpiryCutoff {
            keep_since: LocalTime::from_nanos(now.as_nanos().saturating_sub(ttl)),
            report_expired: self.late_retry == LateRetry::Expired,
        }
    }

    /// Returns how a call stores its reply if its client can have `records` records by then.
    ///
    /// Only the client's oldest calls raise its watermark, which frees the records of later ones. If
    /// a full table rejected them, no call would complete until the records expire. The
    /// `max_per_client` calls from `first_incomplete` on may therefore exceed the limit, so a table
    /// covers up to twice as many.
    #[must_use]
    pub fn reply_storage(
        &self,
        key: &IdempotencyKey,
        first_incomplete: u32,
        records: usize,
    ) -> ReplyStorage {
        let is_among_oldest = key.seq.saturating_sub(first_incomplete) < self.max_per_client;
        if is_among_oldest && records >= self.max_per_client as usize {
            ReplyStorage::BeyondLimit
        } else {
            ReplyStorage::WithinLimit
        }
    }
}

/// The completion records of all clients.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(from = "BTreeMap<NodeId, Session<R>>")]
struct Sessions<R> {
    clients: BTreeMap<NodeId, Session<R>>,
    /// The execution time, the client and the key of each record. It is sorted, because a wall
    /// clock can go back.
    expiry_queue: Ignored<BTreeSet<(LocalTime, NodeId, RecordKey)>>,
}

/// The sequence number and the subcall number of a call.
type RecordKey = (u32, u32);

/// The completion records of one client.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Session<R> {
    /// The client's latest known incarnation. Records of earlier incarnations are discarded.
    incarnation: u32,
    /// The client's watermark. Records with lower sequence numbers are discarded.
    watermark: u32,
    records: BTreeMap<RecordKey, CompletionRecord<R>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct CompletionRecord<R> {
    reply: R,
    executed_at: LocalTime,
}

impl<R> Sessions<R> {
    /// Returns the session of a call, unless a newer incarnation of its client has replaced it.
    fn open(&mut self, key: &IdempotencyKey) -> Option<&mut Session<R>> {
        let new =
            || Session { incarnation: key.incarnation, watermark: 0, records: BTreeMap::new() };
        let session = self.clients.entry(key.client).or_insert_with(new);
        if key.incarnation > session.incarnation {
            for (call, record) in core::mem::replace(session, new()).records {
                self.expiry_queue.remove(&(record.executed_at, key.client, call));
            }
        }
        (key.incarnation == session.incarnation).then_some(session)
    }

    fn insert(&mut self, key: &IdempotencyKey, record: CompletionRecord<R>) {
        let Some(session) = self.open(key) else { return };
        let call = (key.seq, key.subcall);
        let executed_at = record.executed_at;
        if let Some(replaced) = session.records.insert(call, record) {
            self.expiry_queue.remove(&(replaced.executed_at, key.client, call));
        }
        self.expiry_queue.insert((executed_at, key.client, call));
    }

    /// Raises a client's watermark and discards the records below it.
    fn raise_watermark(&mut self, client: NodeId, watermark: u32) {
        if let Some(session) = self.clients.get_mut(&client)
            && watermark > session.watermark
        {
            session.watermark = watermark;
            while let Some(oldest) =
                session.records.first_entry().filter(|it| it.key().0 < watermark)
            {
                let (call, record) = oldest.remove_entry();
                self.expiry_queue.remove(&(record.executed_at, client, call));
            }
        }
    }

    fn expire(&mut self, cutoff: ExpiryCutoff) {
        while let Some(&(executed_at, client, call)) = self.expiry_queue.first()
            && executed_at < cutoff.keep_since
        {
            self.expiry_queue.pop_first();
            if let Some(session) = self.clients.get_mut(&client) {
                session.records.remove(&call);
            }
            if cutoff.report_expired {
                self.raise_watermark(client, call.0.saturating_add(1));
            }
        }
    }
}

impl<R> From<BTreeMap<NodeId, Session<R>>> for Sessions<R> {
    fn from(clients: BTreeMap<NodeId, Session<R>>) -> Self {
        let mut queue = BTreeSet::new();
        for (client, session) in &clients {
            queue.extend(session.records.iter().map(|(call, it)| (it.executed_at, *client, *call)));
        }
        Sessions { clients, expiry_queue: Ignored(queue) }
    }
}

/// Omits the queue, which follows from the records.
impl<R: Serialize> Serialize for Sessions<R> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.clients.serialize(serializer)
    }
}

impl<S: Service> Disk for ServerState<S> {
    type Write = CommitRecord<S::Request>;

    fn apply(&mut self, commit: CommitRecord<S::Request>) {
        self.commit(commit);
    }
}

/// The deduplication methods in scenarios.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub enum Idempotency {
    /// Servers execute every request that arrives.
    Off,
    /// Servers keep a completion record for each idempotency key.
    Keys(DedupRetention),
}

impl Idempotency {
    /// Returns how long servers keep completion records, or `None` if deduplication is off.
    #[must_use]
    pub const fn retention(self) -> Option<DedupRetention> {
        match self {
            Idempotency::Off => None,
            Idempotency::Keys(retention) => Some(retention),
        }
    }
}

#[cfg(test)]
mod tests {
    use kernel::wire;
    use proptest::prelude::{prop_assert, prop_assert_eq, proptest};

    use super::*;

    proptest! {
        #[test]
        fn the_expiry_queue_lists_exactly_the_records(
            calls in proptest::collection::vec((0..3_u32, 0..2_u32, 0..9_u32, 0..20_i64), 0..40),
            report_expired: bool,
        ) {
            let mut sessions = Sessions::<u8>::from(BTreeMap::new());
            for (client, incarnation, seq, time) in calls {
                let key = IdempotencyKey { client: NodeId(client), incarnation, seq, subcall: 0 };
                let executed_at = LocalTime::from_nanos(time);
                let keep_since = LocalTime::from_nanos(time - 12);
                sessions.raise_watermark(key.client, seq / 2);
                sessions.expire(ExpiryCutoff { keep_since, report_expired });
                sessions.insert(&key, CompletionRecord { reply: 0, executed_at });

                let decoded: Sessions<u8> =
                    wire::decode(&wire::encode(&sessions)).expect("the encoding should be valid");
                prop_assert_eq!(&*decoded.expiry_queue, &*sessions.expiry_queue);
                prop_assert!(decoded.expiry_queue.iter().all(|it| it.0 >= keep_since));
            }
        }
    }
}
