//! A quorum-based atomic register (ABD). Read and write quorums overlap, so every operation reaches
//! a replica that has the latest value.
//!
//! Sources: Attiya, Bar-Noy and Dolev 1995 ("Sharing memory robustly in message-passing systems")
//! for a single writer; Lynch and Shvartsman 1997 for multiple writers; Cachin, Guerraoui and
//! Rodrigues, chapter 4 (Read-Impose Write-Majority, Read-Impose Write-Consult-Majority).
//!
//! * Requires reliable links. Provides an atomic register.
//! * Cost: 4(n−1) messages and four message delays per operation. A single-writer write, or a read
//!   without write-back, takes 2(n−1) messages and two delays.
//! * Fault model: crash-recovery with stable storage. A majority must eventually stay up. Reliable
//!   links do not guarantee delivery to a process that crashes, so a replica announces its restart,
//!   and the others resend their requests.
//! * Limitations: an operation blocks while no quorum is available. If read and write quorums do
//!   not overlap (R + W ≤ n), reads can be stale. Without write-back, a later read can return an
//!   older value than an earlier read.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use base::peer_sampling::send_to_random_peers;
use kernel::prelude::*;
use kernel::protocol::Hooks;
use kernel::settings::Variation;
use kernel::text::Text;
use macros::payload;
use serde::{Deserialize, Serialize};

use crate::{Atomic, Register, RegisterOperation, Reply};

/// The logical timestamp of a write.
#[payload(Copy)]
#[display("{counter}/{writer}")]
pub struct Version {
    /// A counter that exceeds the counter of every previously completed write.
    pub counter: u64,
    /// The process that wrote the value. Breaks ties between equal counters.
    pub writer: NodeId,
}

/// A value and its version.
#[payload]
#[display("{value} {version}")]
pub struct Versioned<V> {
    /// The logical timestamp of the write.
    pub version: Version,
    /// The written value.
    pub value: V,
}

/// A message between replicas. The `u64` is the phase ID, which matches responses to requests.
#[payload]
pub enum QuorumMessage<V> {
    /// Requests the replica's current value and version.
    Query(u64),
    /// Response to `Query`: the replica's value, or `None` if it has never stored one.
    QueryResponse(u64, Option<Versioned<V>>),
    /// Requests that the replica store the given value if it is newer than the replica's own.
    Store(u64, Versioned<V>),
    /// Response to `Store`: the replica has stored the value or a newer one.
    StoreAck(u64),
    /// Announces that the sender has restarted and may have lost requests.
    Recovered,
}

/// Upper bound for the version counter in a valid message. No real run reaches it.
const MAX_COUNTER: u64 = 1 << 62;

impl<V> QuorumMessage<V> {
    /// Returns whether a replica in a cluster of `nodes` nodes could have sent this message.
    /// Replicas drop invalid messages.
    #[must_use]
    pub fn is_valid(&self, nodes: u32) -> bool {
        let is_valid_version = |versioned: &Versioned<V>| {
            (1..=MAX_COUNTER).contains(&versioned.version.counter)
                && versioned.version.writer.0 < nodes
        };
        match self {
            QuorumMessage::QueryResponse(_, versioned) => {
                versioned.as_ref().is_none_or(is_valid_version)
            }
            QuorumMessage::Store(_, versioned) => is_valid_version(versioned),
            QuorumMessage::Query(_) | QuorumMessage::StoreAck(_) | QuorumMessage::Recovered => true,
        }
    }
}

impl<V: fmt::Display> fmt::Display for QuorumMessage<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            QuorumMessage::Query(_) => f.write_str("Query"),
            QuorumMessage::QueryResponse(_, None) => f.write_str("QueryResponse{none}"),
            QuorumMessage::QueryResponse(_, Some(versioned)) => {
                write!(f, "QueryResponse{{{versioned}}}")
            }
            QuorumMessage::Store(_, versioned) => write!(f, "Store{{{versioned}}}"),
            QuorumMessage::StoreAck(_) => f.write_str("StoreAck"),
            QuorumMessage::Recovered => f.write_str("Recovered"),
        }
    }
}

/// The value that a replica stores on disk, with a copy in memory.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StoredValue<V>(pub Option<Versioned<V>>);

// A derived impl would require `V: Default`.
impl<V> Default for StoredValue<V> {
    fn default() -> Self {
        StoredValue(None)
    }
}

impl<V: Payload> Disk for StoredValue<V> {
    type Write = Versioned<V>;

    fn apply(&mut self, write: Versioned<V>) {
        self.0 = Some(write);
    }
}

/// Quorum register settings. All replicas must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[marks(register_message_rejected = "a node received an unexpected message")]
pub struct QuorumRegisterSettings {
    /// Read quorum size. Default: a majority.
    #[setting(name = "read", range = 1..=u32::MAX)]
    #[setting(map = read_quorum.filter(|size| reader.has_nodes("read", u64::from(*size))))]
    pub read_quorum: Option<u32>,
    /// Write quorum size. Default: a majority.
    #[setting(name = "write", range = 1..=u32::MAX)]
    #[setting(map = write_quorum.filter(|size| reader.has_nodes("write", u64::from(*size))))]
    pub write_quorum: Option<u32>,
    /// Whether a read writes its result back to a quorum before it returns.
    #[setting(default = true)]
    pub write_back: bool,
    /// Whether there is a single writer, which then skips the query phase.
    #[setting(default = false)]
    pub single_writer: bool,
    /// Replicas that an operation contacts: all of them, or a random quorum that includes the local
    /// node.
    #[setting(default = All)]
    pub targets: RequestTargets,
}

/// The set of replicas that receive each `Query` and `Store`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum RequestTargets {
    /// All replicas. The first responses form the quorum.
    All,
    /// Exactly one quorum: the local replica, and others chosen at random for each phase. A single
    /// crash can block the operation.
    Quorum,
}

/// A replica of a register that holds a `V`, over links `Q`. It executes local operations one at a
/// time, in request order.
///
/// Marks `register_message_rejected` when it drops an invalid message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct QuorumRegister<V, Q> {
    settings: QuorumRegisterSettings,
    /// In-memory copy of the value on disk.
    stored: StoredValue<V>,
    /// Pending operations. The first one is in progress.
    pending: VecDeque<RegisterOperation<V>>,
    phase: Phase<V>,
    /// ID of the current phase. The high 32 bits are the incarnation, so responses from before a
    /// restart never match.
    phase_id: u64,
    /// The replicas that have responded in the current phase.
    responders: BTreeSet<NodeId>,
    link: PhantomData<fn() -> Q>,
}

/// The phase of the current operation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Phase<V> {
    Idle,
    /// Waiting for a read quorum. Holds the newest value received so far.
    Querying(Option<Versioned<V>>),
    /// Waiting for a write quorum to store the given value.
    Storing(Versioned<V>),
}

impl<V, Q> QuorumRegister<V, Q> {
    /// Creates a replica with no value.
    #[must_use]
    pub const fn new(settings: QuorumRegisterSettings) -> Self {
        QuorumRegister {
            settings,
            stored: StoredValue(None),
            pending: VecDeque::new(),
            phase: Phase::Idle,
            phase_id: 0,
            responders: BTreeSet::new(),
            link: PhantomData,
        }
    }
}

impl<V: Payload, Q: AtLeast<Reliable>> Protocol for QuorumRegister<V, Q> {
    type Offers = Register<V, Atomic>;
    type Needs = Link<QuorumMessage<V>, Q>;
    type Timer = Never;
    type Disk = StoredValue<V>;

    fn hooks() -> Hooks<Self> {
        Hooks::with_disk_settings(|register: &Self, nodes| {
            let read = quorum_size(register.settings.read_quorum, nodes);
            let write = quorum_size(register.settings.write_quorum, nodes);
            [("nodes", nodes), ("read", read), ("write", write)].into()
        })
    }

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.phase_id = u64::from(boot.incarnation) << 32;
                if boot.is_recovery() {
                    fx.send(Group::Others, QuorumMessage::Recovered);
                }
                self.stored = boot.disk;
                if let Some(versioned) = &self.stored.0 {
                    fx.indicate(Reply::Changed(vec![versioned.value.clone()]));
                }
            }
            Event::Request(operation) => {
                self.pending.push_back(operation);
                if self.phase == Phase::Idle {
                    self.start_next_operation(fx);
                }
            }
            Event::Indication(Arrival { from, msg }) => {
                if !msg.is_valid(fx.nodes()) || from.0 >= fx.nodes() {
                    return fx.mark("register_message_rejected");
                }
                self.on_message(from, msg, fx);
            }
        }
    }
}

impl<V: Payload, Q: AtLeast<Reliable>> QuorumRegister<V, Q> {
    fn on_message(&mut self, from: NodeId, msg: QuorumMessage<V>, fx: &mut impl Effects<Self>) {
        match msg {
            QuorumMessage::Query(phase_id) => {
                fx.send(from, QuorumMessage::QueryResponse(phase_id, self.stored.0.clone()));
            }
            QuorumMessage::Store(phase_id, value) => {
                self.store_if_newer(value, fx);
                fx.send(from, QuorumMessage::StoreAck(phase_id));
            }
            QuorumMessage::QueryResponse(phase_id, versioned) if phase_id == self.phase_id => {
                let Phase::Querying(newest) = &mut self.phase else {
                    return;
                };
                *newest = newest.take().max(versioned);
                self.responders.insert(from);
                let newest = newest.clone();
                if self.has_quorum(self.settings.read_quorum, fx) {
                    self.on_query_complete(newest, fx);
                }
            }
            QuorumMessage::StoreAck(phase_id) if phase_id == self.phase_id => {
                let Phase::Storing(stored) = &self.phase else {
                    return;
                };
                self.responders.insert(from);
                let value = stored.value.clone();
                if self.has_quorum(self.settings.write_quorum, fx) {
                    self.complete_operation(vec![value], fx);
                }
            }
            QuorumMessage::Recovered => match &self.phase {
                _ if self.responders.contains(&from) => (),
                Phase::Idle => (),
                Phase::Querying(_) => fx.send(from, QuorumMessage::Query(self.phase_id)),
                Phase::Storing(value) => {
                    fx.send(from, QuorumMessage::Store(self.phase_id, value.clone()))
                }
            },
            // Ignore responses to earlier phases.
            QuorumMessage::QueryResponse(..) | QuorumMessage::StoreAck(_) => (),
        }
    }

    /// Stores and persists `value` if it is newer than the local value.
    fn store_if_newer(&mut self, value: Versioned<V>, fx: &mut impl Effects<Self>) {
        let existing = self.stored.0.as_ref().map(|versioned| versioned.version);
        if existing < Some(value.version) {
            self.stored.apply(value.clone());
            fx.persist(value.clone());
            fx.indicate(Reply::Changed(vec![value.value]));
        }
    }

    /// Returns whether a quorum has responded in the current phase.
    fn has_quorum(&self, quorum: Option<u32>, fx: &mut impl Effects<Self>) -> bool {
        self.responders.len() >= quorum_size(quorum, fx.nodes()) as usize
    }
}

/// Returns the configured quorum size, or a majority by default.
fn quorum_size(quorum: Option<u32>, nodes: u32) -> u32 {
    quorum.unwrap_or(nodes / 2 + 1)
}

/// Client side: the phases of a read or write.
impl<V: Payload, Q: AtLeast<Reliable>> QuorumRegister<V, Q> {
    /// Starts the next pending operation, if there is one.
    fn start_next_operation(&mut self, fx: &mut impl Effects<Self>) {
        match self.pending.front().cloned() {
            None => self.phase = Phase::Idle,
            Some(RegisterOperation::Write(value)) if self.settings.single_writer => {
                let last = self.stored.0.clone();
                self.write(last, value, fx);
            }
            Some(_) => {
                let phase_id = self.enter_phase(Phase::Querying(None));
                self.send_requests(self.settings.read_quorum, QuorumMessage::Query(phase_id), fx);
            }
        }
    }

    /// Ends the query phase with the newest value that the read quorum returned.
    fn on_query_complete(&mut self, newest: Option<Versioned<V>>, fx: &mut impl Effects<Self>) {
        match (self.pending.front().cloned(), newest) {
            (Some(RegisterOperation::Write(value)), newest) => self.write(newest, value, fx),
            (_, Some(newest)) if self.settings.write_back => self.start_store_phase(newest, fx),
            (_, newest) => self.complete_operation(
                newest.into_iter().map(|versioned_value| versioned_value.value).collect(),
                fx,
            ),
        }
    }

    /// Writes `value` with a version higher than both `last` and the local version.
    fn write(&mut self, last: Option<Versioned<V>>, value: V, fx: &mut impl Effects<Self>) {
        let last = last.max(self.stored.0.clone());
        let version =
            Version { counter: last.map_or(0, |last| last.version.counter) + 1, writer: fx.me() };
        let value = Versioned { version, value };
        // Persist before sending, so that the writer cannot reuse the version after a crash.
        self.store_if_newer(value.clone(), fx);
        self.start_store_phase(value, fx);
    }

    fn start_store_phase(&mut self, value: Versioned<V>, fx: &mut impl Effects<Self>) {
        let phase_id = self.enter_phase(Phase::Storing(value.clone()));
        self.send_requests(self.settings.write_quorum, QuorumMessage::Store(phase_id, value), fx);
    }

    fn send_requests(
        &self,
        quorum: Option<u32>,
        msg: QuorumMessage<V>,
        fx: &mut impl Effects<Self>,
    ) {
        match self.settings.targets {
            RequestTargets::All => fx.send(Group::All, msg),
            RequestTargets::Quorum => {
                let me = fx.me();
                let others = quorum_size(quorum, fx.nodes()) - 1;
                fx.send(me, msg.clone());
                send_to_random_peers(fx, others, &msg);
            }
        }
    }

    fn enter_phase(&mut self, phase: Phase<V>) -> u64 {
        self.phase = phase;
        self.responders.clear();
        self.phase_id += 1;
        self.phase_id
    }

    /// Completes the current operation and starts the next one.
    fn complete_operation(&mut self, content: Vec<V>, fx: &mut impl Effects<Self>) {
        self.phase = Phase::Idle;
        match self.pending.pop_front() {
            Some(RegisterOperation::Write(value)) => fx.indicate(Reply::Wrote(value)),
            Some(RegisterOperation::Read(id)) => fx.indicate(Reply::Value(id, content)),
            None => (),
        }
        self.start_next_operation(fx);
    }
}

impl ProtocolSpec for QuorumRegisterSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "QuorumRegister",
        description: "linearizable register with read and write quorums (ABD)",
        messages: MessageComplexity::Approximate("4*(n-1) per operation"),
        source: "Attiya, Bar-Noy, Dolev 1995",
        layers: &["QuorumRegister"],
        fault_model: FaultModel::CrashRecovery,
        disk_settings: &["read", "write"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Register<Text, Atomic>;
    type Links = Reliable;

    fn sample_operations(&self, _: &[Req<Self::Port>]) -> Option<&'static [Variation]> {
        const READS: &[Variation] = &[Variation::of(&["Read"])];
        self.single_writer.then_some(READS)
    }

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        let majority = FaultTolerance::majority(nodes);
        if self.targets == RequestTargets::Quorum {
            return FaultTolerance { max_faulty: 0, ..majority }.into();
        }
        let size = |quorum: Option<u32>| quorum.unwrap_or(nodes / 2 + 1);
        let largest = size(self.read_quorum).max(size(self.write_quorum));
        FaultTolerance {
            max_faulty: majority.max_faulty.min(nodes.saturating_sub(largest)),
            ..majority
        }
        .into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        QuorumRegister::new(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type Replica = QuorumRegister<char, Reliable>;
    type Message = QuorumMessage<char>;

    const SETTINGS: QuorumRegisterSettings = QuorumRegisterSettings {
        read_quorum: None,
        write_quorum: None,
        write_back: true,
        single_writer: false,
        targets: RequestTargets::All,
    };

    fn versioned(counter: u64, writer: u32, value: char) -> Versioned<char> {
        let writer = NodeId(writer);
        let version = Version { counter, writer };
        Versioned { version, value }
    }

    fn receive(
        harness: &mut TestHarness<Replica>,
        from: u32,
        msg: Message,
    ) -> Vec<Effect<Replica>> {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    fn broadcast_effect(msg: Message) -> Effect<Replica> {
        Effect::Request(Transmit { to: Group::All, msg })
    }

    #[test]
    fn write_queries_latest_version_and_increments_it() {
        let mut harness = TestHarness::new(Replica::new(SETTINGS));
        let queries = harness.boot().request(RegisterOperation::Write('a')).effects();
        assert_eq!(queries, [broadcast_effect(Message::Query(1))]);
        assert_eq!(receive(&mut harness, 0, Message::QueryResponse(1, None)), []);
        let existing = Some(versioned(4, 2, 'z'));
        let new = versioned(5, 0, 'a');
        assert_eq!(
            receive(&mut harness, 1, Message::QueryResponse(1, existing)),
            [
                Effect::Persist(new.clone()),
                Effect::Indicate(Reply::Changed(vec!['a'])),
                broadcast_effect(Message::Store(2, new)),
            ]
        );
        assert_eq!(receive(&mut harness, 0, Message::StoreAck(2)), []);
        assert_eq!(
            receive(&mut harness, 0, Message::StoreAck(2)),
            [],
            "a duplicate acknowledgment is ignored"
        );
        let on_quorum = receive(&mut harness, 2, Message::StoreAck(2));
        assert_eq!(on_quorum, [Effect::Indicate(Reply::Wrote('a'))]);
    }

    #[test]
    fn read_writes_back_value_before_returning() {
        for write_back in [true, false] {
            let settings = QuorumRegisterSettings { write_back, ..SETTINGS };
            let mut harness = TestHarness::new(Replica::new(settings));
            harness.boot().request(RegisterOperation::Read(crate::ReadId::default())).effects();
            receive(&mut harness, 0, Message::QueryResponse(1, None));
            let existing = versioned(1, 2, 'z');
            let on_read_quorum =
                receive(&mut harness, 1, Message::QueryResponse(1, Some(existing.clone())));
            let value = Effect::Indicate(Reply::Value(crate::ReadId::default(), vec!['z']));
            if write_back {
                assert_eq!(on_read_quorum, [broadcast_effect(Message::Store(2, existing))]);
                receive(&mut harness, 1, Message::StoreAck(2));
                assert_eq!(receive(&mut harness, 2, Message::StoreAck(2)), [value]);
            } else {
                assert_eq!(on_read_quorum, [value]);
            }
        }
    }

    /// A read can use partial quorums, as in Dynamo-style systems.
    #[test]
    fn read_can_query_exactly_one_quorum() {
        let settings = QuorumRegisterSettings {
            read_quorum: Some(2),
            targets: RequestTargets::Quorum,
            ..SETTINGS
        };
        let mut harness = TestHarness::new(Replica::new(settings));
        harness.as_node(NodeId(0), 5).choices(&[2]);
        let queries =
            harness.boot().request(RegisterOperation::Read(crate::ReadId::default())).effects();
        let query = |to| {
            let to = NodeId(to).into();
            let msg = Message::Query(1);
            Effect::Request(Transmit { to, msg })
        };
        assert_eq!(queries, [query(0), query(3)]);
    }

    #[test]
    fn replica_keeps_newest_value_despite_reordering() {
        let mut harness = TestHarness::new(Replica::new(SETTINGS));
        let old = versioned(2, 1, 'a');
        let new = versioned(2, 2, 'b');
        let stored = |phase_id| {
            let to = NodeId(1).into();
            let msg = Message::StoreAck(phase_id);
            Effect::Request(Transmit { to, msg })
        };
        let effects = receive(&mut harness, 1, Message::Store(7, new.clone()));
        assert_eq!(effects[0], Effect::Persist(new));
        assert_eq!(effects[2], stored(7));
        assert_eq!(receive(&mut harness, 1, Message::Store(8, old)), [stored(8)]);
        let invalid = versioned(0, 1, 'c');
        assert_eq!(receive(&mut harness, 1, Message::Store(9, invalid)), []);
        assert_eq!(harness.marks(), ["register_message_rejected"]);
    }
}
