//! A member of a group: it reads the partitions that are its own, one batch of records of each at a time.
//!
//! Source: the consumer of Kafka; Kleppmann 2017, chapter 11. Needs fair-loss links. Cost without failures: a poll and a commit a batch, and
//! a poll now and then to say that it is there. Model: crash-recovery; the group remembers what it has read.
//! Where it fails: if it commits before it processes, a crash loses records; if afterwards, a crash or a change of the group brings them
//! again. Only if the offset and what comes of the records are one write is each of them processed exactly once. If each batch takes longer
//! than it may, it never gets on.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;
use core::mem;

use serde::{Deserialize, Serialize};
use sim_core::kernel::invariant::{Invariant, Judged, Process};
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Sampler;

use super::group::{Generation, Groups, Rebalance};
use super::message::{Commit, Message, Reading};
use super::store::Record;
use super::tally::Tally;
use crate::messaging::{Handover, MessageId, Messaging, Position, Progress, Telling, Unknown};

/// What a record holds.
///
/// Source: Fowler 2017 ("What do you mean by event-driven?"): event-carried state transfer, and event notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Events {
    /// All that a consumer needs.
    Fat,
    /// The name of what has happened: the consumer asks the producer for the rest.
    Thin,
}

/// The settings, the same at all members.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MemberSettings {
    /// Who keeps the log.
    pub broker: NodeId,
    /// To which group it belongs.
    pub groups: Groups,
    /// When it commits.
    pub commit: Commit,
    /// It counts the records of each key, on its own disk. If results are written with the offset the broker has the counts.
    pub counts: bool,
    /// What a record holds.
    pub events: Events,
    /// What it does with records of a version that it does not know; `None`: it knows all. A log has no dead letters, so that `Fail` is as
    /// `Stop`.
    pub unknown: Option<Unknown>,
    /// How many records of a partition it has at once, at the most.
    pub batch: u32,
    /// How long it processes a record; `None`: no time at all.
    pub work: Option<Sampler>,
    /// How often it says that it is there, and asks again for what was not answered.
    pub heartbeat: Span,
    /// If a batch takes longer, it leaves its group until it is done with it; `None`: a batch may take any time.
    pub poll_max: Option<Span>,
    /// What it does with its partitions when the group changes.
    pub rebalance: Rebalance,
}

/// The timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum MemberTimer {
    /// A record is processed.
    Worked,
    /// It is time to say that it is there.
    Heartbeat,
    /// The batch at which it works takes too long.
    Overdue,
}

impl fmt::Display for MemberTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            MemberTimer::Worked => "worked",
            MemberTimer::Heartbeat => "heartbeat",
            MemberTimer::Overdue => "overdue",
        })
    }
}

/// A process that consumes, over links `Q`.
///
/// It marks `poll_overdue` when it leaves its group, `version_unknown`, `offset_missing` when it stops because nobody knows where it is to
/// read, and `broker_message_refused` for what is not for it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Member<Q> {
    settings: MemberSettings,
    incarnation: u32,
    generation: Generation,
    /// Its partitions.
    partitions: BTreeMap<u32, Batch>,
    /// Those whose batch is to be processed; it works at the first.
    line: VecDeque<u32>,
    /// The last record of which its producer has told it more.
    told: Option<MessageId>,
    /// What it has counted.
    tally: Tally,
    /// It works at a batch that takes too long, and has left its group.
    has_left: bool,
    /// It has met a record that it does not know, or does not know where to read, and does nothing more.
    has_stopped: bool,
    link: PhantomData<fn() -> Q>,
}

/// What it reads in a partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Batch {
    /// Where its first record stands.
    offset: u64,
    records: Vec<Record>,
    /// How many of them are processed.
    done: usize,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// It waits for records.
    Polling,
    /// It waits for an answer to its commit.
    Committing,
    /// It processes them.
    Working,
}

impl Batch {
    const fn at(offset: u64) -> Self {
        Batch {
            offset,
            records: Vec::new(),
            done: 0,
            stage: Stage::Polling,
        }
    }

    fn end(&self) -> u64 {
        self.offset + self.records.len() as u64
    }
}

impl<Q> Member<Q> {
    /// A member that has read nothing.
    #[must_use]
    pub fn new(settings: MemberSettings) -> Self {
        Member {
            settings,
            incarnation: 0,
            generation: Generation::default(),
            partitions: BTreeMap::new(),
            line: VecDeque::new(),
            told: None,
            tally: Tally::default(),
            has_left: false,
            has_stopped: false,
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Member<Q> {
    type Offers = Telling<Messaging>;
    type Needs = Link<Message, Q>;
    type Timer = MemberTimer;
    type Disk = Tally;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            _ if self.has_stopped => (),
            Event::Boot(boot) => {
                self.incarnation = boot.incarnation;
                self.tally = boot.disk;
                // It may have crashed between the write and saying so.
                for count in self.tally.counts() {
                    fx.indicate(count.into());
                }
                self.on_heartbeat(fx);
            }
            Event::Request(never) => match never {},
            Event::Indication(Arrival { from, msg }) if from == self.settings.broker => match msg {
                Either::Right(Reading::Assign {
                    generation,
                    positions,
                }) => self.on_assignment(generation, &positions, fx),
                Either::Right(Reading::Records {
                    generation,
                    from,
                    records,
                }) if generation == self.generation => self.on_records(from, records, fx),
                Either::Right(Reading::Committed { generation, upto })
                    if generation == self.generation =>
                {
                    self.on_committed(upto, fx);
                }
                Either::Right(Reading::NoOffset { generation, .. })
                    if generation >= self.generation =>
                {
                    fx.mark("offset_missing");
                    self.has_stopped = true;
                }
                // It is late: the group has changed.
                Either::Right(
                    Reading::Records { .. } | Reading::Committed { .. } | Reading::NoOffset { .. },
                ) => (),
                _ => fx.mark("broker_message_refused"),
            },
            Event::Indication(Arrival {
                from,
                msg: Either::Left(Handover::Tell(id, _)),
            }) if from == id.producer.node => {
                if self.unclear() == Some(id) {
                    self.told = Some(id);
                    self.work(fx);
                }
            }
            Event::Indication(_) => fx.mark("broker_message_refused"),
            Event::Timer(MemberTimer::Worked) => {
                self.finish_one(fx);
                self.work(fx);
            }
            Event::Timer(MemberTimer::Heartbeat) => self.on_heartbeat(fx),
            Event::Timer(MemberTimer::Overdue) => self.on_overdue(fx),
        }
    }

    fn invariants() -> Vec<Invariant> {
        vec![Invariant::of_states::<Self>(
            "bounded_buffer",
            "No consumer has more records of a partition than it gets at once.",
            bounded_buffer,
        )]
    }
}

fn bounded_buffer<Q: AtLeast<FairLoss>>(members: &[Process<'_, Member<Q>>]) -> Judged {
    for process in members {
        let Some(member) = process.state() else {
            continue;
        };
        let most = member.settings.batch;
        for (partition, batch) in &member.partitions {
            let held = batch.records.len();
            if held > most as usize {
                let node = process.node.0;
                return Err(format!(
                    "node {node} has {held} records of p{partition}, and gets {most} at once"
                ));
            }
        }
    }
    Ok(())
}

/// What it says to the broker, and hears from it.
impl<Q: AtLeast<FairLoss>> Member<Q> {
    fn on_heartbeat(&mut self, fx: &mut impl Effects<Self>) {
        match self.has_left {
            true => self.ask_producer(fx),
            false => self.ask_again(fx),
        }
        fx.arm(MemberTimer::Heartbeat, self.settings.heartbeat);
    }

    /// Says that it is there, and asks again for all that was not answered.
    fn ask_again(&mut self, fx: &mut impl Effects<Self>) {
        let in_stage = |stage| {
            let partitions = self.partitions.iter();
            let found = partitions.filter(move |(_, batch)| batch.stage == stage);
            found.map(|(partition, _)| *partition).collect::<Vec<u32>>()
        };
        let (polling, committing) = (in_stage(Stage::Polling), in_stage(Stage::Committing));
        self.poll(&polling, fx);
        for partition in committing {
            self.commit(partition, fx);
        }
        self.ask_producer(fx);
    }

    fn poll(&self, partitions: &[u32], fx: &mut impl Effects<Self>) {
        let position = |partition: &u32| Position {
            partition: *partition,
            offset: self.partitions[partition].offset,
        };
        let msg = Reading::Poll {
            incarnation: self.incarnation,
            generation: self.generation,
            wants: partitions.iter().map(position).collect(),
        };
        fx.send(self.settings.broker, Either::Right(msg));
    }

    /// It goes on with what it keeps, and says how far it has come with what it gives up.
    fn on_change(
        &mut self,
        generation: Generation,
        positions: &[Position],
        fx: &mut impl Effects<Self>,
    ) {
        self.generation = generation;
        let mut old = mem::take(&mut self.partitions);
        let kept = |position: &Position| {
            let batch = old.remove(&position.partition);
            // Unless the group reads on from elsewhere.
            let batch = batch.filter(|it| [it.offset, it.end()].contains(&position.offset));
            let batch = batch.unwrap_or_else(|| Batch::at(position.offset));
            (position.partition, batch)
        };
        self.partitions = positions.iter().map(kept).collect();
        let working = self.line.front().copied();
        let partitions = &self.partitions;
        let is_at_work = |batch: &Batch| batch.stage == Stage::Working;
        self.line
            .retain(|it| partitions.get(it).is_some_and(is_at_work));
        for (partition, batch) in old {
            let done = batch.offset + batch.done as u64;
            if batch.done > 0 && self.settings.commit != Commit::BeforeProcessing {
                self.say_read(partition, batch.offset, done, fx);
            }
        }
        // This also says that it has given up the others.
        self.ask_again(fx);
        if working != self.line.front().copied() {
            self.take_time(fx);
            fx.disarm(MemberTimer::Worked);
            self.work(fx);
        }
    }

    /// It begins where the group has ended, in all its partitions: what it was at it drops.
    fn on_assignment(
        &mut self,
        generation: Generation,
        positions: &[Position],
        fx: &mut impl Effects<Self>,
    ) {
        if generation <= self.generation {
            return;
        }
        self.has_left = false;
        // After a broker restart or a replay, committing the current batch could skip records.
        let keeps_offsets = generation.incarnation == self.generation.incarnation
            && generation.rewinds == self.generation.rewinds;
        if self.settings.rebalance == Rebalance::Cooperative && keeps_offsets {
            return self.on_change(generation, positions, fx);
        }
        self.generation = generation;
        let batch = |position: &Position| (position.partition, Batch::at(position.offset));
        self.partitions = positions.iter().map(batch).collect();
        self.line.clear();
        self.take_time(fx);
        fx.disarm(MemberTimer::Worked);
        let all: Vec<u32> = self.partitions.keys().copied().collect();
        if !all.is_empty() {
            self.poll(&all, fx);
        }
    }

    fn on_records(&mut self, from: Position, records: Vec<Record>, fx: &mut impl Effects<Self>) {
        let Some(batch) = self.partitions.get_mut(&from.partition) else {
            return;
        };
        // Else it is a copy. It may begin later than asked for, if what was there is gone.
        if batch.stage == Stage::Polling && batch.offset <= from.offset {
            batch.offset = from.offset;
            batch.records = records;
            match self.settings.commit {
                Commit::BeforeProcessing => self.commit(from.partition, fx),
                Commit::AfterProcessing | Commit::WithResult => self.begin(from.partition, fx),
            }
        }
    }

    fn commit(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        let Some(batch) = self.partitions.get_mut(&partition) else {
            return;
        };
        batch.stage = Stage::Committing;
        let (offset, upto) = (batch.offset, batch.end());
        self.say_read(partition, offset, upto, fx);
    }

    /// It has read a partition from one offset up to another.
    fn say_read(&self, partition: u32, offset: u64, upto: u64, fx: &mut impl Effects<Self>) {
        let msg = Reading::Commit {
            generation: self.generation,
            from: Position { partition, offset },
            upto,
        };
        fx.send(self.settings.broker, Either::Right(msg));
    }

    fn on_committed(&mut self, upto: Position, fx: &mut impl Effects<Self>) {
        let partition = upto.partition;
        let known = self.partitions.get(&partition);
        let is_it = |batch: &Batch| batch.stage == Stage::Committing && batch.end() == upto.offset;
        if known.is_some_and(is_it) {
            match self.settings.commit {
                Commit::BeforeProcessing => self.begin(partition, fx),
                Commit::AfterProcessing | Commit::WithResult => self.go_on(partition, fx),
            }
        }
    }
}

/// What it does with its records.
impl<Q: AtLeast<FairLoss>> Member<Q> {
    /// A batch can be processed.
    fn begin(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        if let Some(batch) = self.partitions.get_mut(&partition) {
            batch.stage = Stage::Working;
            self.line.push_back(partition);
            if self.line.len() == 1 {
                self.take_time(fx);
                self.work(fx);
            }
        }
    }

    /// From now on it has so long for the first batch in the line, if there is any.
    fn take_time(&self, fx: &mut impl Effects<Self>) {
        match self.settings.poll_max {
            Some(most) if !self.line.is_empty() => fx.arm(MemberTimer::Overdue, most),
            Some(_) => fx.disarm(MemberTimer::Overdue),
            None => (),
        }
    }

    /// It goes on with its batch, and the group without it.
    fn on_overdue(&mut self, fx: &mut impl Effects<Self>) {
        fx.mark("poll_overdue");
        self.has_left = true;
        let generation = self.generation;
        let msg = Either::Right(Reading::Leave { generation });
        fx.send(self.settings.broker, msg);
    }

    /// It is done with a batch that took too long. Others have its partitions by now, so that its offset will not count.
    fn come_back(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        if self.settings.commit != Commit::BeforeProcessing {
            self.commit(partition, fx);
        }
        self.has_left = false;
        self.partitions.clear();
        self.line.clear();
        // The broker may not have heard that it had left: in any case it is to say what to read.
        self.generation = Generation::default();
        self.poll(&[], fx);
    }

    /// Works at the first batch in the line.
    fn work(&mut self, fx: &mut impl Effects<Self>) {
        while !self.has_stopped
            && let Some(partition) = self.line.front().copied()
        {
            let batch = &self.partitions[&partition];
            if batch.done == batch.records.len() {
                self.line.pop_front();
                if self.has_left {
                    return self.come_back(partition, fx);
                }
                self.take_time(fx);
                match self.settings.commit {
                    Commit::BeforeProcessing => self.go_on(partition, fx),
                    Commit::AfterProcessing | Commit::WithResult => self.commit(partition, fx),
                }
            } else if self.unclear().is_some() {
                return self.ask_producer(fx);
            } else if let Some(law) = &self.settings.work {
                let time = fx.draw("work", law);
                return fx.arm(MemberTimer::Worked, time);
            } else {
                self.finish_one(fx);
            }
        }
    }

    /// The record that it cannot process before its producer has told it more.
    fn unclear(&self) -> Option<MessageId> {
        let batch = self.partitions.get(self.line.front()?)?;
        let record = batch.records.get(batch.done)?;
        let is_unclear = self.settings.events == Events::Thin && self.told != Some(record.id);
        is_unclear.then_some(record.id)
    }

    fn ask_producer(&self, fx: &mut impl Effects<Self>) {
        if let Some(id) = self.unclear() {
            fx.send(id.producer.node, Either::Left(Handover::Ask(id)));
        }
    }

    /// A record is processed. If its result is written with the offset, it has its effect there.
    fn finish_one(&mut self, fx: &mut impl Effects<Self>) {
        let Some(partition) = self.line.front().copied() else {
            return;
        };
        let Some(batch) = self.partitions.get_mut(&partition) else {
            return;
        };
        let offset = batch.offset + batch.done as u64;
        let Some(Record {
            id, key, version, ..
        }) = batch.records.get(batch.done).cloned()
        else {
            return;
        };
        // Each start is that of the next release.
        let release = self.incarnation + 1;
        let unknown = self.settings.unknown.filter(|_| version > release);
        if unknown.is_some() {
            fx.mark("version_unknown");
        }
        if let Some(Unknown::Stop | Unknown::Fail) = unknown {
            self.has_stopped = true;
            return;
        }
        batch.done += 1;
        if unknown.is_none() && self.settings.commit != Commit::WithResult {
            let group = self.settings.groups.of(fx.me());
            let counted = self.tally.with(group, self.settings.counts.then_some(&key));
            for count in counted.counts() {
                self.tally.apply(count.clone());
                fx.persist(count.clone());
                fx.indicate(count.into());
            }
            let id = id.for_group(group);
            let at = Position { partition, offset };
            fx.indicate(Progress::Read { id, key, at });
        }
    }

    /// Reads on behind a batch.
    fn go_on(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        if let Some(batch) = self.partitions.get_mut(&partition) {
            *batch = Batch::at(batch.end());
            self.poll(&[partition], fx);
        }
    }
}
