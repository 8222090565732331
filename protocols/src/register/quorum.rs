//! A register on quorums: who writes and who reads asks enough replicas that one of them knows the last value.
//!
//! Source: Attiya, Bar-Noy and Dolev 1995 ("Sharing memory robustly in message-passing systems") for one writer; Lynch and Shvartsman
//! 1997 for several; CGR ch. 4 (Read-Impose Write-Majority, Read-Impose Write-Consult-Majority). Needs perfect links, offers an atomic
//! register. Cost: 4(n−1) messages and four message delays an operation; 2(n−1) and two for a write if there is one writer, and for
//! a read that writes nothing back. Model: crash-recovery with stable storage, a majority up in the end. A perfect link promises
//! nothing to a process that crashes, so a replica says when it has recovered, and is asked again.
//! Where it fails: without enough replicas an operation waits. If a read quorum and a write quorum have no replica in common
//! (R + W ≤ n), reads are stale. Without the write-back of reads, a later read may return an older value.

use core::fmt;
use core::marker::PhantomData;

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec;
use alloc::vec::Vec;

use abstractions::register::{Atomic, Operation, Register, Reply};
use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;

use crate::gossip::send_to_some;

/// When a value was written: counted, not read off a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Version {
    /// Greater than that of every write that was over before.
    pub count: u64,
    /// The writer.
    pub by: NodeId,
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.count, self.by)
    }
}

/// A value and its version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Versioned<V> {
    /// The version.
    pub version: Version,
    /// The value.
    pub value: V,
}

impl<V: fmt::Display> fmt::Display for Versioned<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.value, self.version)
    }
}

/// What replicas say to each other. The number is that of the phase of an operation that it belongs to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum QuorumMessage<V> {
    /// What do you hold?
    Query(u64),
    /// This, or nothing.
    Held(u64, Option<Versioned<V>>),
    /// Hold this, if it is newer.
    Store(u64, Versioned<V>),
    /// I hold it, or something newer.
    Stored(u64),
    /// I was down, and may have missed a question or not answered it.
    Recovered,
}

/// Nobody counts so far.
const GREATEST: u64 = 1 << 62;

impl<V> QuorumMessage<V> {
    /// Could one of so many processes have sent it? Nothing else is handled.
    #[must_use]
    pub fn is_possible(&self, nodes: u32) -> bool {
        let exists = |held: &Versioned<V>| {
            (1..=GREATEST).contains(&held.version.count) && held.version.by.0 < nodes
        };
        match self {
            QuorumMessage::Held(_, held) => held.as_ref().is_none_or(exists),
            QuorumMessage::Store(_, held) => exists(held),
            QuorumMessage::Query(_) | QuorumMessage::Stored(_) | QuorumMessage::Recovered => true,
        }
    }
}

impl<V: fmt::Display> fmt::Display for QuorumMessage<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            QuorumMessage::Query(_) => f.write_str("Query"),
            QuorumMessage::Held(_, None) => f.write_str("Held{nothing}"),
            QuorumMessage::Held(_, Some(held)) => write!(f, "Held{{{held}}}"),
            QuorumMessage::Store(_, held) => write!(f, "Store{{{held}}}"),
            QuorumMessage::Stored(_) => f.write_str("Stored"),
            QuorumMessage::Recovered => f.write_str("Recovered"),
        }
    }
}

/// What a replica has on its disk, and the same in memory.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Replica<V>(pub Option<Versioned<V>>);

// Derived, it would ask for a default of the values.
impl<V> Default for Replica<V> {
    fn default() -> Self {
        Replica(None)
    }
}

impl<V: Payload> Disk for Replica<V> {
    type Write = Versioned<V>;

    fn apply(&mut self, write: Versioned<V>) {
        self.0 = Some(write);
    }
}

/// The settings of a register on quorums, the same at all replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct QuorumSettings {
    /// How many replicas have to answer a query (R). `None`: a majority.
    pub read: Option<u32>,
    /// How many have to store a value (W). `None`: a majority.
    pub write: Option<u32>,
    /// Who reads a value makes sure first that enough replicas hold it.
    pub write_back: bool,
    /// Only one process writes: it need not ask for the last version.
    pub one_writer: bool,
    /// Who is asked.
    pub asks: Asks,
}

/// Who is asked for a value, and to store one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Asks {
    /// All replicas; the first answers count.
    All,
    /// Only as many as have to answer: the process itself, and others that are drawn each time. One crash may hold it up.
    Quorum,
}

/// A replica of a register that holds a `V`, over links `Q`. It does one operation at a time, in the order in which it is asked.
///
/// It marks `register_message_refused` for what nobody can have meant.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct QuorumRegister<V, Q> {
    settings: QuorumSettings,
    /// What its disk holds, in memory.
    held: Replica<V>,
    /// What it is asked for; the first is under way.
    asked: VecDeque<Operation<V>>,
    phase: Phase<V>,
    /// The number of the phase. Clocks tell lives apart, so that no answer to an earlier one counts.
    number: u64,
    /// Who has answered in this phase.
    answered: BTreeSet<NodeId>,
    link: PhantomData<fn() -> Q>,
}

/// What the operation under way waits for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Phase<V> {
    Idle,
    /// Answers to a query; the newest so far.
    Querying(Option<Versioned<V>>),
    /// Replicas that store this.
    Storing(Versioned<V>),
}

impl<V, Q> QuorumRegister<V, Q> {
    /// A replica that holds nothing.
    #[must_use]
    pub const fn new(settings: QuorumSettings) -> Self {
        QuorumRegister {
            settings,
            held: Replica(None),
            asked: VecDeque::new(),
            phase: Phase::Idle,
            number: 0,
            answered: BTreeSet::new(),
            link: PhantomData,
        }
    }
}

impl<V: Payload, Q: AtLeast<Perfect>> Protocol for QuorumRegister<V, Q> {
    type Offers = Register<V, Atomic>;
    type Needs = Link<QuorumMessage<V>, Q>;
    type Timer = Never;
    type Disk = Replica<V>;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.number = u64::from(boot.incarnation) << 32;
                if boot.is_recovery() {
                    fx.send(Group::Others, QuorumMessage::Recovered);
                }
                self.held = boot.disk;
                if let Some(held) = &self.held.0 {
                    fx.indicate(Reply::Changed(vec![held.value.clone()]));
                }
            }
            Event::Request(operation) => {
                self.asked.push_back(operation);
                if self.phase == Phase::Idle {
                    self.begin(fx);
                }
            }
            Event::Indication(Arrival { from, msg }) => {
                if !msg.is_possible(fx.nodes()) || from.0 >= fx.nodes() {
                    return fx.mark("register_message_refused");
                }
                self.on_message(from, msg, fx);
            }
            Event::Timer(never) => match never {},
        }
    }
}

impl<V: Payload, Q: AtLeast<Perfect>> QuorumRegister<V, Q> {
    fn on_message(&mut self, from: NodeId, msg: QuorumMessage<V>, fx: &mut impl Effects<Self>) {
        match msg {
            QuorumMessage::Query(number) => {
                fx.send(from, QuorumMessage::Held(number, self.held.0.clone()));
            }
            QuorumMessage::Store(number, value) => {
                self.hold(value, fx);
                fx.send(from, QuorumMessage::Stored(number));
            }
            QuorumMessage::Held(number, held) if number == self.number => {
                let Phase::Querying(newest) = &mut self.phase else {
                    return;
                };
                *newest = newest.take().max(held);
                self.answered.insert(from);
                let newest = newest.clone();
                if self.has(self.settings.read, fx) {
                    self.on_newest(newest, fx);
                }
            }
            QuorumMessage::Stored(number) if number == self.number => {
                let Phase::Storing(stored) = &self.phase else {
                    return;
                };
                self.answered.insert(from);
                let value = stored.value.clone();
                if self.has(self.settings.write, fx) {
                    self.end(vec![value], fx);
                }
            }
            QuorumMessage::Recovered => match &self.phase {
                _ if self.answered.contains(&from) => (),
                Phase::Idle => (),
                Phase::Querying(_) => fx.send(from, QuorumMessage::Query(self.number)),
                Phase::Storing(value) => {
                    fx.send(from, QuorumMessage::Store(self.number, value.clone()))
                }
            },
            // The answer to a phase that is over.
            QuorumMessage::Held(..) | QuorumMessage::Stored(_) => (),
        }
    }

    /// Stores a value, if it is newer.
    fn hold(&mut self, value: Versioned<V>, fx: &mut impl Effects<Self>) {
        let known = self.held.0.as_ref().map(|held| held.version);
        if known < Some(value.version) {
            self.held.apply(value.clone());
            fx.persist(value.clone());
            fx.indicate(Reply::Changed(vec![value.value]));
        }
    }

    /// Have enough replicas answered?
    fn has(&self, quorum: Option<u32>, fx: &mut impl Effects<Self>) -> bool {
        self.answered.len() >= size(quorum, fx.nodes()) as usize
    }
}

/// How many replicas a quorum has.
fn size(quorum: Option<u32>, nodes: u32) -> u32 {
    quorum.unwrap_or(nodes / 2 + 1)
}

/// The operation under way.
impl<V: Payload, Q: AtLeast<Perfect>> QuorumRegister<V, Q> {
    /// Begins what was asked first.
    fn begin(&mut self, fx: &mut impl Effects<Self>) {
        match self.asked.front().cloned() {
            None => self.phase = Phase::Idle,
            Some(Operation::Write(value)) if self.settings.one_writer => {
                let last = self.held.0.clone();
                self.write(last, value, fx);
            }
            Some(_) => {
                let number = self.enter(Phase::Querying(None));
                self.ask(self.settings.read, QuorumMessage::Query(number), fx);
            }
        }
    }

    /// This is the newest value that a read quorum holds.
    fn on_newest(&mut self, newest: Option<Versioned<V>>, fx: &mut impl Effects<Self>) {
        match (self.asked.front().cloned(), newest) {
            (Some(Operation::Write(value)), newest) => self.write(newest, value, fx),
            (_, Some(newest)) if self.settings.write_back => self.store(newest, fx),
            (_, newest) => self.end(newest.into_iter().map(|it| it.value).collect(), fx),
        }
    }

    /// Writes a value over the `last` one.
    fn write(&mut self, last: Option<Versioned<V>>, value: V, fx: &mut impl Effects<Self>) {
        let last = last.max(self.held.0.clone());
        let version = Version {
            count: last.map_or(0, |last| last.version.count) + 1,
            by: fx.me(),
        };
        let value = Versioned { version, value };
        // Before anybody hears of it: after a crash it would use the same version again.
        self.hold(value.clone(), fx);
        self.store(value, fx);
    }

    fn store(&mut self, value: Versioned<V>, fx: &mut impl Effects<Self>) {
        let number = self.enter(Phase::Storing(value.clone()));
        self.ask(self.settings.write, QuorumMessage::Store(number, value), fx);
    }

    fn ask(&self, quorum: Option<u32>, msg: QuorumMessage<V>, fx: &mut impl Effects<Self>) {
        match self.settings.asks {
            Asks::All => fx.send(Group::All, msg),
            Asks::Quorum => {
                let (me, others) = (fx.me(), size(quorum, fx.nodes()) - 1);
                fx.send(me, msg.clone());
                send_to_some(fx, others, &msg);
            }
        }
    }

    fn enter(&mut self, phase: Phase<V>) -> u64 {
        self.phase = phase;
        self.answered.clear();
        self.number += 1;
        self.number
    }

    /// It is done, and the next one begins.
    fn end(&mut self, content: Vec<V>, fx: &mut impl Effects<Self>) {
        self.phase = Phase::Idle;
        match self.asked.pop_front() {
            Some(Operation::Write(value)) => fx.indicate(Reply::Wrote(value)),
            Some(Operation::Read) => fx.indicate(Reply::Value(content)),
            None => (),
        }
        self.begin(fx);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim_core::kernel::rig::Rig;

    type Member = QuorumRegister<char, Perfect>;
    type Message = QuorumMessage<char>;

    const SETTINGS: QuorumSettings = QuorumSettings {
        read: None,
        write: None,
        write_back: true,
        one_writer: false,
        asks: Asks::All,
    };

    fn versioned(count: u64, by: u32, value: char) -> Versioned<char> {
        let by = NodeId(by);
        let version = Version { count, by };
        Versioned { version, value }
    }

    fn hear(rig: &mut Rig<Member>, from: u32, msg: Message) -> Vec<Effect<Member>> {
        let from = NodeId(from);
        rig.indication(Arrival { from, msg }).effects()
    }

    fn all(msg: Message) -> Effect<Member> {
        let to = Group::All;
        Effect::Request(Transmit { to, msg })
    }

    #[test]
    fn a_write_asks_for_the_last_version_and_goes_above_it() {
        let mut rig = Rig::new(Member::new(SETTINGS));
        let asks = rig.boot().request(Operation::Write('a')).effects();
        assert_eq!(asks, [all(Message::Query(1))]);
        assert_eq!(hear(&mut rig, 0, Message::Held(1, None)), []);
        let known = Some(versioned(4, 2, 'z'));
        let new = versioned(5, 0, 'a');
        assert_eq!(
            hear(&mut rig, 1, Message::Held(1, known)),
            [
                Effect::Persist(new.clone()),
                Effect::Indicate(Reply::Changed(vec!['a'])),
                all(Message::Store(2, new)),
            ]
        );
        assert_eq!(hear(&mut rig, 0, Message::Stored(2)), []);
        assert_eq!(hear(&mut rig, 0, Message::Stored(2)), [], "a second copy");
        let done = hear(&mut rig, 2, Message::Stored(2));
        assert_eq!(done, [Effect::Indicate(Reply::Wrote('a'))]);
    }

    #[test]
    fn a_read_writes_back_what_it_returns() {
        for write_back in [true, false] {
            let settings = QuorumSettings {
                write_back,
                ..SETTINGS
            };
            let mut rig = Rig::new(Member::new(settings));
            rig.boot().request(Operation::Read).effects();
            hear(&mut rig, 0, Message::Held(1, None));
            let known = versioned(1, 2, 'z');
            let next = hear(&mut rig, 1, Message::Held(1, Some(known.clone())));
            let value = Effect::Indicate(Reply::Value(vec!['z']));
            if write_back {
                assert_eq!(next, [all(Message::Store(2, known))]);
                hear(&mut rig, 1, Message::Stored(2));
                assert_eq!(hear(&mut rig, 2, Message::Stored(2)), [value]);
            } else {
                assert_eq!(next, [value]);
            }
        }
    }

    /// Partial quorums, as Dynamo and its like have them.
    #[test]
    fn a_read_may_ask_no_more_replicas_than_have_to_answer() {
        let settings = QuorumSettings {
            read: Some(2),
            asks: Asks::Quorum,
            ..SETTINGS
        };
        let mut rig = Rig::new(Member::new(settings));
        rig.as_node(NodeId(0), 5).choices(&[2]);
        let asked = rig.boot().request(Operation::Read).effects();
        let query = |to| {
            let to = NodeId(to).into();
            let msg = Message::Query(1);
            Effect::Request(Transmit { to, msg })
        };
        assert_eq!(asked, [query(0), query(3)]);
    }

    #[test]
    fn a_replica_holds_the_newest_value_whatever_comes_last() {
        let mut rig = Rig::new(Member::new(SETTINGS));
        let (old, new) = (versioned(2, 1, 'a'), versioned(2, 2, 'b'));
        let stored = |number| {
            let to = NodeId(1).into();
            let msg = Message::Stored(number);
            Effect::Request(Transmit { to, msg })
        };
        let first = hear(&mut rig, 1, Message::Store(7, new.clone()));
        assert_eq!(first[0], Effect::Persist(new));
        assert_eq!(first[2], stored(7));
        assert_eq!(hear(&mut rig, 1, Message::Store(8, old)), [stored(8)]);
        let nonsense = versioned(0, 1, 'c');
        assert_eq!(hear(&mut rig, 1, Message::Store(9, nonsense)), []);
        assert_eq!(rig.marks(), ["register_message_refused"]);
    }
}
