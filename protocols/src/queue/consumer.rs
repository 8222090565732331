//! A consumer of a queue: it processes one message after the other, and tells the broker.
//!
//! Source: the model of AMQP 0-9-1; Kleppmann 2017, chapter 11, for the inbox. Needs fair-loss links. Cost without failures: 1 message
//! a delivery. Model: crash-recovery; what it had not processed is lost to it in a crash.
//! Where it fails: if it acknowledges a message before it has processed it, nobody else will. If it does so afterwards, and crashes in
//! between, the message is processed twice, unless it keeps an [`Inbox`]; an inbox knows nothing of other consumers.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use serde::{Deserialize, Serialize};
use sim_core::kernel::invariant::{Invariant, Judged, Process};
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Sampler;
use sim_core::kernel::text::Text;

use ConsumerTimer::Worked;

use super::fields::FieldUse;
use super::message::{Delivering, Delivery, Message};
use crate::messaging::{
    Handover, MessageId, Messaging, Producing, Progress, Telling, Unknown, version,
};
use crate::partitioned_log::Events;
use crate::seen::Seen;

/// When a consumer tells the broker that a message is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Acknowledge {
    /// When it has processed it.
    AfterProcessing,
    /// When it has received it.
    OnReceipt,
}

/// The settings, the same at all consumers of a queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConsumerSettings {
    /// Who delivers.
    pub broker: NodeId,
    /// Who does so when that one is gone.
    pub mirror: Option<NodeId>,
    /// It says when it has received a message.
    pub receipts: bool,
    /// When a message is done.
    pub acknowledge: Acknowledge,
    /// How many messages the broker is to let it have at once; `None`: any number.
    pub prefetch: Option<u32>,
    /// How long it processes a message; `None`: no time at all.
    pub work: Option<Sampler>,
    /// How likely an attempt is to fail.
    pub failure: Probability,
    /// It writes down what it has processed, together with the effect, and does not process it again.
    pub inbox: bool,
    /// What it does with messages of a version that it does not know; `None`: it knows all.
    pub unknown: Option<Unknown>,
    /// It asks for each message; `None`: the broker sends them by itself.
    pub polling: Option<Polling>,
    /// Whether it has to ask the producer of a message what that is about.
    pub events: Events,
    /// Which fields of a message it needs, and which it may know.
    pub fields: FieldUse,
}

/// How a consumer asks for messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Polling {
    /// How long it waits before it asks again if there was none.
    pub every: Span,
    /// How long it waits for an answer before it asks again.
    pub retry: Span,
}

/// What a consumer has processed, on its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Inbox {
    processed: Seen<Producing>,
    last: Option<Processed>,
}

/// A message was processed: written together with its effect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Processed {
    /// Which.
    pub id: MessageId,
    /// What it was about.
    pub key: Text,
    /// The number of the attempt, from 1.
    pub attempt: u32,
    /// Where it stood in its queue.
    pub place: u64,
}

impl fmt::Display for Processed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} processed", self.id)
    }
}

impl Disk for Inbox {
    type Write = Processed;

    fn apply(&mut self, done: Processed) {
        self.processed.insert_from(done.id.producer, done.id.number);
        self.last = Some(done);
    }
}

/// The timers. All are written as names of messages: most consumers know no other timer than the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "MessageId", into = "MessageId")]
pub enum ConsumerTimer {
    /// This message is processed.
    ///
    /// It is armed when the message comes, also if others are before it. So whoever asks why a message was processed finds how it came,
    /// and not the work before it.
    Worked(MessageId),
    /// It is time to ask again, for a message or about one: there was none, or the answer is lost.
    Ask,
}

/// No message has this name.
const ASK: MessageId = MessageId::first_life(NodeId::ALL, u32::MAX);

impl From<MessageId> for ConsumerTimer {
    fn from(id: MessageId) -> Self {
        match id == ASK {
            true => ConsumerTimer::Ask,
            false => Worked(id),
        }
    }
}

impl From<ConsumerTimer> for MessageId {
    fn from(timer: ConsumerTimer) -> Self {
        match timer {
            Worked(id) => id,
            ConsumerTimer::Ask => ASK,
        }
    }
}

impl fmt::Display for ConsumerTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Worked(id) => write!(f, "work on {id}"),
            ConsumerTimer::Ask => f.write_str("time to ask"),
        }
    }
}

/// A process that consumes, over links `Q`.
///
/// It marks `processing_failed`, `field_missing`, `version_unknown`, `known_from_inbox` for what it does not process again, and `broker_message_refused` for
/// what is not for it. It tells its `buffer`: how many messages it has.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Consumer<Q> {
    settings: ConsumerSettings,
    incarnation: u32,
    /// Who delivered last.
    broker: NodeId,
    /// The last life of the broker that it has heard of.
    broker_life: u32,
    /// Deliveries that have come, by lives of the broker: the network may bring one twice.
    seen: Seen<u32>,
    /// What it has not processed; it works at the first.
    buffer: VecDeque<Job>,
    /// Messages about which it has asked their producers.
    unclear: BTreeMap<MessageId, Delivery>,
    /// When it began with the first, on its monotonic clock.
    begun: LocalTime,
    inbox: Inbox,
    /// It came upon a version that it does not know.
    has_stopped: bool,
    /// How many messages it has told of last, if it has told of any.
    told: Option<usize>,
    /// How often it has asked for a message.
    questions: u32,
    /// It has asked, or waits until it asks again; or it may not read.
    has_asked: bool,
    link: PhantomData<fn() -> Q>,
}

/// A message in the buffer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Job {
    delivery: Delivery,
    /// Other copies of the message in the queue. They are acknowledged once the message is processed.
    copies: Vec<Delivery>,
    /// How long it takes.
    work: Span,
}

/// How many deliveries after one that was lost are remembered.
const GAPS_MAX: usize = 1024;

impl<Q> Consumer<Q> {
    /// A consumer that has nothing to do.
    #[must_use]
    pub fn new(settings: ConsumerSettings) -> Self {
        Consumer {
            broker: settings.broker,
            settings,
            incarnation: 0,
            broker_life: 0,
            seen: Seen::new(),
            buffer: VecDeque::new(),
            unclear: BTreeMap::new(),
            begun: LocalTime::from_nanos(0),
            inbox: Inbox::default(),
            has_stopped: false,
            told: None,
            questions: 0,
            has_asked: false,
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Consumer<Q> {
    type Offers = Telling<Messaging>;
    type Needs = Link<Message, Q>;
    type Timer = ConsumerTimer;
    type Disk = Inbox;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            _ if self.has_stopped => return,
            Event::Boot(boot) => {
                self.incarnation = boot.incarnation;
                self.inbox = boot.disk;
                // It may have crashed between the write and saying so.
                if let Some(last) = self.inbox.last.clone() {
                    Self::tell(last, fx);
                }
            }
            Event::Request(never) => match never {},
            Event::Indication(Arrival {
                from,
                msg: Either::Right(msg),
            }) if from == self.settings.broker || Some(from) == self.settings.mirror => match msg {
                Delivering::Deliver(delivery) => self.on_delivery(from, delivery, fx),
                Delivering::Heartbeat => {
                    fx.send(from, Either::Right(Delivering::Alive(self.incarnation)));
                }
                Delivering::Empty => {
                    if let Some(polling) = self.settings.polling {
                        fx.arm(ConsumerTimer::Ask, polling.every);
                    }
                }
                Delivering::Forbidden => {
                    self.has_asked = true;
                    fx.disarm(ConsumerTimer::Ask);
                }
                _ => fx.mark("broker_message_refused"),
            },
            Event::Indication(Arrival {
                from,
                msg: Either::Left(Handover::Tell(id, _)),
            }) if from == id.producer.node => {
                if let Some(delivery) = self.unclear.remove(&id) {
                    self.begin(delivery, fx);
                }
            }
            Event::Indication(_) => fx.mark("broker_message_refused"),
            Event::Timer(Worked(id)) => self.on_worked(id, fx),
            Event::Timer(ConsumerTimer::Ask) => {
                self.has_asked = false;
                for id in self.unclear.keys() {
                    self.ask_producer(*id, fx);
                }
            }
        }
        if let Some(polling) = self.settings.polling
            && !self.has_stopped
            && self.held() == 0
            && !core::mem::replace(&mut self.has_asked, true)
        {
            self.ask(polling, fx);
        }
        let held = self.held();
        if self.told.replace(held) != Some(held) {
            fx.level("buffer", held as u64);
        }
    }

    fn invariants() -> Vec<Invariant> {
        vec![Invariant::of_states::<Self>(
            "bounded_buffer",
            "No consumer holds more messages than its prefetch allows.",
            bounded_buffer,
        )]
    }
}

fn bounded_buffer<Q: AtLeast<FairLoss>>(consumers: &[Process<'_, Consumer<Q>>]) -> Judged {
    for process in consumers {
        if let Some(consumer) = process.state()
            && let Some(prefetch) = consumer.settings.prefetch
            && consumer.held() > prefetch as usize
        {
            let (node, held) = (process.node.0, consumer.held());
            return Err(format!(
                "node {node} holds {held} messages, and its prefetch is {prefetch}"
            ));
        }
    }
    Ok(())
}

impl<Q: AtLeast<FairLoss>> Consumer<Q> {
    /// How many messages it has.
    fn held(&self) -> usize {
        self.buffer.len() + self.unclear.len()
    }

    /// Asks for a message. Who has a mirror cannot know which of the two has the queues.
    fn ask(&mut self, polling: Polling, fx: &mut impl Effects<Self>) {
        let (life, number) = (self.incarnation, self.questions);
        self.questions += 1;
        let brokers = [Some(self.settings.broker), self.settings.mirror];
        for broker in brokers.into_iter().flatten() {
            fx.send(broker, Either::Right(Delivering::Ask { life, number }));
        }
        fx.arm(ConsumerTimer::Ask, polling.retry);
    }

    /// Asks what a thin event is about. If the answer is lost, the next delivery leads to a new question; but a consumer that polls gets
    /// no delivery while it holds a message, and needs a timer.
    fn ask_producer(&self, id: MessageId, fx: &mut impl Effects<Self>) {
        fx.send(id.producer.node, Either::Left(Handover::Ask(id)));
        if let Some(polling) = self.settings.polling {
            fx.arm(ConsumerTimer::Ask, polling.retry);
        }
    }

    fn on_delivery(&mut self, from: NodeId, delivery: Delivery, fx: &mut impl Effects<Self>) {
        let (life, tag) = (delivery.incarnation, delivery.tag);
        if life < self.broker_life || !self.seen.insert_bounded(life, tag, GAPS_MAX) {
            return;
        }
        self.broker = from;
        if self.settings.polling.is_some() {
            self.has_asked = false;
            if self.unclear.is_empty() {
                fx.disarm(ConsumerTimer::Ask);
            }
        }
        if self.settings.fields.may_know.is_some() {
            let forbidden = self.settings.fields.forbidden(&delivery.publish);
            let id = delivery.id;
            fx.indicate(Progress::Learned { id, forbidden });
        }
        if self.settings.receipts {
            let Delivery { place, id, .. } = delivery;
            fx.send(from, Either::Right(Delivering::Received { place, id }));
        }
        let is_new_life = core::mem::replace(&mut self.broker_life, life) < life;
        match self.settings.acknowledge {
            Acknowledge::OnReceipt => self.ack(&delivery, fx),
            // What is not acknowledged the broker delivers again in its new life.
            Acknowledge::AfterProcessing if is_new_life => {
                for job in self.buffer.drain(..) {
                    fx.disarm(Worked(job.delivery.id));
                }
                self.unclear.clear();
            }
            Acknowledge::AfterProcessing => (),
        }
        let id = delivery.id;
        if self.inbox.processed.contains_from(id.producer, id.number) {
            fx.mark("known_from_inbox");
            return self.done(&delivery, fx);
        }
        // The broker has lost patience with this very consumer, which is still at it.
        let held = self.buffer.iter_mut().find(|job| job.delivery.id == id);
        if let Some(job) = held {
            let before = core::mem::replace(&mut job.delivery, delivery);
            // Or it is in its queue twice, as a dead letter of another queue, and once is enough.
            job.copies.retain(|copy| copy.place != job.delivery.place);
            if before.place != job.delivery.place {
                job.copies.push(before);
            }
            return;
        }
        if self.settings.events == Events::Thin {
            self.ask_producer(id, fx);
            self.unclear.insert(id, delivery);
            return;
        }
        self.begin(delivery, fx);
    }

    /// It has all that it needs to process a message.
    fn begin(&mut self, delivery: Delivery, fx: &mut impl Effects<Self>) {
        let id = delivery.id;
        let Some(law) = &self.settings.work else {
            return self.finish(&delivery, &[], fx);
        };
        let (work, now) = (fx.draw("work", law), fx.monotonic());
        if self.buffer.is_empty() {
            self.begun = now;
        }
        self.buffer.push_back(Job {
            delivery,
            copies: Vec::new(),
            work,
        });
        fx.arm(Worked(id), self.left(self.buffer.len(), now));
    }

    /// How long it takes until so many messages are processed.
    fn left(&self, count: usize, now: LocalTime) -> Span {
        let jobs = self.buffer.iter().take(count);
        let all = jobs.fold(Span::ZERO, |sum, job| sum.saturating_add(job.work));
        self.begun.after(all).since(now)
    }

    /// The first message has had its time. If something had held up the work before this one, it is not over yet.
    fn on_worked(&mut self, id: MessageId, fx: &mut impl Effects<Self>) {
        let now = fx.monotonic();
        if self.left(1, now) == Span::ZERO
            && let Some(Job {
                delivery, copies, ..
            }) = self.buffer.pop_front()
        {
            self.begun = now;
            // Clocks that change their pace may let timers run out in another order.
            if delivery.id != id {
                fx.disarm(Worked(delivery.id));
            }
            self.finish(&delivery, &copies, fx);
        }
        let place = self.buffer.iter().position(|job| job.delivery.id == id);
        if let Some(place) = place {
            fx.arm(Worked(id), self.left(place + 1, now));
        }
    }

    /// A message is processed, or could not be.
    fn finish(&mut self, delivery: &Delivery, copies: &[Delivery], fx: &mut impl Effects<Self>) {
        let all = || copies.iter().chain([delivery]);
        let Delivery {
            place, id, attempt, ..
        } = *delivery;
        let release = self.incarnation + 1;
        let unknown = self.settings.unknown;
        let unknown = unknown.filter(|_| version(&delivery.publish) > release);
        if unknown.is_some() {
            fx.mark("version_unknown");
        }
        match unknown {
            Some(Unknown::Drop) => return all().for_each(|copy| self.done(copy, fx)),
            Some(Unknown::Stop) => {
                self.has_stopped = true;
                return;
            }
            Some(Unknown::Fail) | None => (),
        }
        // Who asks the producer about a message is told all that it needs.
        let says_all = self.settings.events == Events::Fat;
        let is_missing = says_all && self.settings.fields.is_missing(&delivery.publish);
        if is_missing {
            fx.mark("field_missing");
        }
        if delivery.publish.poison || unknown.is_some() || is_missing || self.fails(fx) {
            fx.mark("processing_failed");
            if self.settings.acknowledge == Acknowledge::AfterProcessing {
                for &Delivery { place, id, .. } in all() {
                    fx.send(self.broker, Either::Right(Delivering::Nack { place, id }));
                }
            }
            return;
        }
        let key = delivery.publish.key.clone();
        let done = Processed {
            id,
            key,
            attempt,
            place,
        };
        if self.settings.inbox {
            self.inbox.apply(done.clone());
            fx.persist(done.clone());
        }
        Self::tell(done, fx);
        all().for_each(|copy| self.done(copy, fx));
    }

    /// Nothing is left to do for a message.
    fn done(&self, delivery: &Delivery, fx: &mut impl Effects<Self>) {
        if self.settings.acknowledge == Acknowledge::AfterProcessing {
            self.ack(delivery, fx);
        }
    }

    fn fails(&self, fx: &mut impl Effects<Self>) -> bool {
        let failure = self.settings.failure;
        failure > Probability::NEVER && fx.chance("failure", failure)
    }

    fn tell(done: Processed, fx: &mut impl Effects<Self>) {
        let Processed {
            id,
            key,
            attempt,
            place,
        } = done;
        fx.indicate(Progress::Processed {
            id,
            key,
            attempt,
            place,
        });
    }

    fn ack(&self, delivery: &Delivery, fx: &mut impl Effects<Self>) {
        let Delivery { place, id, .. } = *delivery;
        let ack = Delivering::Ack { place, id };
        fx.send(self.broker, Either::Right(ack));
    }
}
