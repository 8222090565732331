//! The broker of a partitioned log: it keeps the records, the offsets of the group, and the group.
//!
//! Source: Kreps, Narkhede, Rao 2011; the group protocol of Kafka (KIP-62), its idempotent producers and transactions (KIP-98). Needs
//! fair-loss links. Cost without failures: a write and a confirmation a record, and as much for each time that members read. Model:
//! crash-recovery.
//! Where it fails: a member that is silent for too long loses its partitions, though it may still be at work. If keys do not choose
//! the partition, nothing keeps their order.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;
use sim_core::kernel::text::Text;
use sim_core::kernel::wire;

use super::group::{Generation, Group, Groups, Rebalance};
use super::message::{Commit, Message, Reading};
use super::offsets::Reset;
use super::partition::Partition;
use super::retention::Retention;
use super::store::{Change, Record, Store};
use super::tally::{Count, Tally};
use crate::messaging::{
    Answer, Durability, Handover, MessageId, Messaging, Position, Progress, Publish, Replay,
    Telling, version,
};

/// Which partition a record comes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Spread {
    /// That of its key.
    ByKey,
    /// Each in turn.
    RoundRobin,
}

/// The settings of a log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BrokerSettings {
    /// How many partitions there are, at least 1.
    pub partitions: u32,
    /// Which one a record comes to.
    pub spread: Spread,
    /// A record that a producer sends again is not appended again.
    pub idempotent: bool,
    /// What a confirmation means.
    pub durability: Durability,
    /// Who reads.
    pub groups: Groups,
    /// Where a group begins that has no offset.
    pub reset: Reset,
    /// When members commit.
    pub commit: Commit,
    /// The results are counts of the records of each key.
    pub counts: bool,
    /// How many records a member gets at once, at the most.
    pub batch: u32,
    /// What becomes of partitions when the group changes.
    pub rebalance: Rebalance,
    /// How long records stay.
    pub retention: Retention,
    /// How much room there is.
    pub room: Room,
    /// A member that has said nothing for so long, on the broker's monotonic clock, is a member no longer.
    pub session: Span,
}

/// How much room there is for records; `None`: enough. A producer whose records have none is refused.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Room {
    /// Bytes of the whole log.
    pub disk: Option<u64>,
    /// Records of a partition that a group has not read.
    pub backlog: Option<u32>,
}

/// The timer: this member has said nothing for too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BrokerTimer(pub NodeId);

impl fmt::Display for BrokerTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "session of {}", self.0)
    }
}

/// The process that keeps the log, over links `Q`.
///
/// It marks `rebalanced` when a group changes, `begins_at_end` when one has no offset and leaves out what is there, `commit_refused` for a
/// commit by a member of an older generation, and `broker_message_refused` for what is not for it. It tells the `lag` of the groups, and how
/// many bytes its records take (`log_bytes`) if there is a limit to them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Broker<Q> {
    pub(super) settings: BrokerSettings,
    /// What its disk holds if the log is durable.
    pub(super) store: Store,
    groups: BTreeMap<u8, Group>,
    /// At which offset of a partition its reader in a group waits for a record.
    waiting: BTreeMap<(u8, u32), u64>,
    /// The lag of which it has told last, if it has told of any.
    told: Option<u64>,
    /// The same of the bytes of the log.
    told_bytes: Option<u64>,
    link: PhantomData<fn() -> Q>,
}

impl<Q> Broker<Q> {
    /// A broker with an empty log.
    #[must_use]
    pub fn new(settings: BrokerSettings) -> Self {
        Broker {
            settings,
            store: Store::default(),
            groups: BTreeMap::new(),
            waiting: BTreeMap::new(),
            told: None,
            told_bytes: None,
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Broker<Q> {
    type Offers = Telling<Messaging>;
    type Needs = Link<Message, Q>;
    type Timer = BrokerTimer;
    type Disk = Store;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                let new = || Group::new(self.settings.rebalance, boot.incarnation);
                let groups = self.settings.groups.numbers();
                self.groups = groups.map(|number| (number, new())).collect();
                self.store = boot.disk;
                if self.settings.commit == Commit::WithResult && boot.incarnation > 0 {
                    // The broker may have crashed after it wrote a result and before it announced it. That can only be the last result of
                    // each partition, as a consumer waits until its commit is confirmed. So these are announced again.
                    fx.indicate(Progress::TookOver(boot.incarnation));
                    Self::tell(self.store.last_results(), fx);
                    Self::tell_counts(self.store.tally(), fx);
                }
            }
            Event::Request(never) => match never {},
            Event::Indication(Arrival { from, msg }) => match msg {
                Either::Left(Handover::Publish { id, publish }) if id.producer.node == from => {
                    self.on_publish(id, vec![(id, publish)], fx);
                }
                Either::Left(Handover::Batch { id, messages })
                    if messages.iter().all(|(id, _)| id.producer.node == from) =>
                {
                    self.on_publish(id, messages, fx);
                }
                Either::Left(Handover::Replay { id, replay }) if id.producer.node == from => {
                    self.on_replay(id, replay, fx);
                }
                Either::Right(Reading::Poll {
                    incarnation,
                    generation,
                    wants,
                }) => self.on_poll(from, incarnation, generation, &wants, fx),
                Either::Right(Reading::Leave { generation }) => {
                    let number = self.settings.groups.of(from);
                    if generation == self.group(number).generation() {
                        fx.disarm(BrokerTimer(from));
                        self.on_leave(from, fx);
                    }
                }
                Either::Right(Reading::Commit {
                    generation,
                    from: position,
                    upto,
                }) => self.on_commit(from, generation, position, upto, fx),
                _ => fx.mark("broker_message_refused"),
            },
            Event::Timer(BrokerTimer(member)) => self.on_leave(member, fx),
        }
        self.clean(fx);
        let lag = self.store.lag(self.settings.groups);
        if self.told.replace(lag) != Some(lag) {
            fx.level("lag", lag);
        }
        if self.settings.room.disk.is_some() || self.settings.retention.is_limited() {
            let bytes = self.store.bytes();
            if self.told_bytes.replace(bytes) != Some(bytes) {
                fx.level("log_bytes", bytes);
            }
        }
    }
}

impl<Q> Broker<Q> {
    /// Who belongs to a group.
    pub(super) fn members(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.groups.values().flat_map(Group::members)
    }

    fn group(&mut self, number: u8) -> &mut Group {
        self.groups.entry(number).or_default()
    }
}

/// What producers say.
impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Appends what is new in one write, or nothing.
    fn on_publish(
        &mut self,
        id: MessageId,
        mut messages: Vec<(MessageId, Publish)>,
        fx: &mut impl Effects<Self>,
    ) {
        if self.settings.idempotent {
            messages.retain(|(id, _)| !self.store.knows(*id));
        }
        let appended = self.store.appended();
        let records = (appended..).zip(messages).map(|(place, (id, publish))| {
            let version = version(&publish);
            let body = publish.body();
            let key = publish.key;
            let partition = self.partition(&key, place);
            let record = Record {
                id,
                key,
                version,
                body,
            };
            (partition, record)
        });
        let records: Vec<(u32, Record)> = records.collect();
        if !self.has_room(&records) {
            return Self::answer(id, Answer::Refused, fx);
        }
        if self.settings.groups.count > 1 {
            for (_, Record { id, .. }) in &records {
                let groups = self.settings.groups.numbers();
                let queue = |group| id.for_group(group).producer.queue;
                let (id, queues) = (*id, groups.map(queue).collect());
                fx.indicate(Progress::Routed { id, queues });
            }
        }
        let mut partitions: Vec<u32> = records.iter().map(|(partition, _)| *partition).collect();
        let time = self.settings.retention.time.is_some();
        let time = time.then(|| Change::Time(fx.now()));
        let appended = records
            .into_iter()
            .map(|(partition, record)| Change::Appended(partition, record));
        self.write(time.into_iter().chain(appended).collect(), fx);
        partitions.sort();
        partitions.dedup();
        for partition in partitions {
            for group in self.settings.groups.numbers() {
                if let Some(offset) = self.waiting.remove(&(group, partition)) {
                    self.serve(group, Position { partition, offset }, fx);
                }
            }
        }
        Self::answer(id, Answer::Accepted, fx);
    }

    /// Where a record comes to that is the one in this place among all.
    fn partition(&self, key: &Text, place: u64) -> u32 {
        let partition = match self.settings.spread {
            Spread::ByKey => hash(key.as_str()),
            Spread::RoundRobin => place,
        } % u64::from(self.settings.partitions.max(1));
        u32::try_from(partition).unwrap_or(0)
    }

    fn has_room(&self, records: &[(u32, Record)]) -> bool {
        let Room { disk, backlog } = self.settings.room;
        let bytes = records
            .iter()
            .map(|(_, record)| wire::size(record) as u64)
            .sum::<u64>();
        disk.is_none_or(|disk| self.store.bytes() + bytes <= disk)
            && backlog.is_none_or(|backlog| {
                let mut more: BTreeMap<u32, u64> = BTreeMap::new();
                for (partition, _) in records {
                    *more.entry(*partition).or_default() += 1;
                }
                let mut all = more.iter();
                all.all(|(partition, more)| {
                    self.store.lag_of(self.settings.groups, *partition) + more <= u64::from(backlog)
                })
            })
    }

    fn on_replay(&mut self, id: MessageId, replay: Replay, fx: &mut impl Effects<Self>) {
        if !self.store.knows(id) {
            fx.indicate(Progress::Replayed(replay));
            let mut changes = vec![Change::Replayed { id, replay }];
            if replay.from == 0 {
                // Who reads all of it once more begins to count anew.
                let counts = self.store.tally().counts();
                let counts = counts.filter(|count| replay.is_for(count.group));
                changes.extend(counts.map(|count| Change::Counted(Count { count: 0, ..count })));
            }
            self.write(changes, fx);
            Self::tell_counts(self.store.tally(), fx);
            let groups = self.settings.groups.numbers();
            for group in groups.filter(|group| replay.is_for(*group)) {
                self.group(group).rewind();
                self.rebalance(group, fx);
            }
        }
        Self::answer(id, Answer::Accepted, fx);
    }

    fn answer(id: MessageId, answer: Answer, fx: &mut impl Effects<Self>) {
        let msg = Handover::Confirm { id, answer };
        fx.send(id.producer.node, Either::Left(msg));
    }

    /// Changes the log, and what is on the disk, in one write.
    pub(super) fn write(&mut self, mut changes: Vec<Change>, fx: &mut impl Effects<Self>) {
        let change = match changes.len() {
            0 => return,
            1 => changes.remove(0),
            _ => Change::Together(changes),
        };
        if self.settings.durability == Durability::OnDisk {
            fx.persist(change.clone());
        }
        self.store.apply(change);
    }
}

/// What members say.
impl<Q: AtLeast<FairLoss>> Broker<Q> {
    fn on_poll(
        &mut self,
        member: NodeId,
        incarnation: u32,
        generation: Generation,
        wants: &[Position],
        fx: &mut impl Effects<Self>,
    ) {
        // It was sent before a crash: the member that is there now has not said anything.
        let number = self.settings.groups.of(member);
        let group = self.group(number);
        if group.knows_later(member, incarnation) {
            return;
        }
        fx.arm(BrokerTimer(member), self.settings.session);
        let group = self.group(number);
        if group.join(member, incarnation) {
            return self.rebalance(number, fx);
        }
        if generation != group.generation() {
            return self.assign(number, member, fx);
        }
        if group.hand_over(member) {
            group.change();
            return self.tell_all(number, fx);
        }
        for position in wants {
            if self.group(number).reader(position.partition) == Some(member) {
                self.serve(number, *position, fx);
            }
        }
    }

    /// A member is there no longer, or works for too long.
    fn on_leave(&mut self, member: NodeId, fx: &mut impl Effects<Self>) {
        let number = self.settings.groups.of(member);
        self.group(number).leave(member);
        self.rebalance(number, fx);
    }

    /// Sends the reader of a partition in a group what is there from this position on, or lets it wait.
    fn serve(&mut self, group: u8, from: Position, fx: &mut impl Effects<Self>) {
        let known = self.store.partition(from.partition);
        // Some may be gone before the member has read them: then it reads on elsewhere.
        let wanted = match known {
            Some(partition) if from.offset < partition.start() => {
                match self.beginning(group, from.partition, fx) {
                    Some(offset) => offset,
                    None => return self.rebalance(group, fx),
                }
            }
            _ => from.offset,
        };
        let next = known.map(|partition| partition.next(wanted, self.settings.batch));
        let (offset, records) = next.unwrap_or_default();
        if records.is_empty() {
            self.waiting.insert((group, from.partition), wanted);
        } else if let Some(reader) = self.group(group).reader(from.partition) {
            let generation = self.group(group).generation();
            let msg = Reading::Records {
                generation,
                from: Position { offset, ..from },
                records,
            };
            fx.send(reader, Either::Right(msg));
        }
    }

    /// A commit counts if it goes on where the last one ended, and comes from who reads the partition now.
    fn on_commit(
        &mut self,
        member: NodeId,
        generation: Generation,
        from: Position,
        upto: u64,
        fx: &mut impl Effects<Self>,
    ) {
        let number = self.settings.groups.of(member);
        let group = self.group(number);
        if generation != group.generation() || group.reader(from.partition) != Some(member) {
            return fx.mark("commit_refused");
        }
        let committed = self.store.committed(number, from.partition);
        let skipped = Position {
            offset: committed,
            ..from
        };
        // Nothing is there any more between the two, or nothing ever was; or the group has begun elsewhere.
        let has_begun = self.settings.reset != Reset::Earliest
            && self.store.offset(number, from.partition).is_none();
        let goes_on = has_begun || self.store.read(skipped, from.offset).next().is_none();
        let end = self
            .store
            .partition(from.partition)
            .map_or(0, Partition::end);
        let upto = upto.min(end);
        if goes_on && upto > committed {
            let offset = from.offset.max(committed);
            let from = Position { offset, ..from };
            if self.settings.commit == Commit::WithResult {
                let records = self.store.read(from, upto);
                let counted = records.filter(|_| self.settings.counts);
                let counted = counted.map(|(_, record)| &record.key);
                let counted = self.store.tally().with(number, counted);
                let mut changes = vec![Change::Committed(number, from, upto)];
                changes.extend(counted.counts().map(Change::Counted));
                self.write(changes, fx);
                let records = self.store.read(from, upto);
                Self::tell(records.map(|(at, record)| (number, at, record)), fx);
                Self::tell_counts(&counted, fx);
            } else {
                self.write(vec![Change::Committed(number, from, upto)], fx);
            }
        }
        let upto = Position {
            offset: self.store.committed(number, from.partition).min(upto),
            ..from
        };
        let msg = Reading::Committed { generation, upto };
        fx.send(member, Either::Right(msg));
    }

    /// The results of these records are written.
    fn tell<'a>(
        records: impl Iterator<Item = (u8, Position, &'a Record)>,
        fx: &mut impl Effects<Self>,
    ) {
        for (group, at, Record { id, key, .. }) in records {
            let (id, key) = (id.for_group(group), key.clone());
            fx.indicate(Progress::Read { id, key, at });
        }
    }

    /// These counts are written.
    fn tell_counts(counts: &Tally, fx: &mut impl Effects<Self>) {
        for count in counts.counts() {
            fx.indicate(count.into());
        }
    }

    /// A group has changed, or what it is to read.
    fn rebalance(&mut self, number: u8, fx: &mut impl Effects<Self>) {
        fx.mark("rebalanced");
        let partitions = self.settings.partitions;
        self.group(number).balance(partitions);
        self.tell_all(number, fx);
    }

    /// All members of a group hear what is theirs.
    fn tell_all(&mut self, number: u8, fx: &mut impl Effects<Self>) {
        self.waiting.retain(|(group, _), _| *group != number);
        let members: Vec<NodeId> = self.group(number).members().collect();
        for member in members {
            self.assign(number, member, fx);
        }
    }

    /// Tells a member what is its own.
    fn assign(&self, number: u8, member: NodeId, fx: &mut impl Effects<Self>) {
        let group = &self.groups[&number];
        let generation = group.generation();
        let mut positions = Vec::new();
        for partition in group.share(member) {
            let offset = self.store.offset(number, partition);
            let Some(offset) = offset.or_else(|| self.beginning(number, partition, fx)) else {
                let msg = Reading::NoOffset {
                    generation,
                    partition,
                };
                return fx.send(member, Either::Right(msg));
            };
            positions.push(Position { partition, offset });
        }
        let msg = Reading::Assign {
            generation,
            positions,
        };
        fx.send(member, Either::Right(msg));
    }

    /// Where a group begins that has no offset in a partition, if there is a rule.
    fn beginning(&self, group: u8, partition: u32, fx: &mut impl Effects<Self>) -> Option<u64> {
        let known = self.store.partition(partition);
        match (self.settings.reset, self.store.replayed(group, partition)) {
            (Reset::Earliest, _) => Some(known.map_or(0, Partition::start)),
            (_, Some(offset)) => Some(offset),
            (Reset::Latest, None) => {
                fx.mark("begins_at_end");
                Some(known.map_or(0, Partition::end))
            }
            (Reset::None, None) => None,
        }
    }
}

/// FNV-1a, so that a key has the same partition in every build.
fn hash(key: &str) -> u64 {
    key.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
