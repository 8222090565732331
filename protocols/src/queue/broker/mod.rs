//! The broker of a queue: it keeps messages until a consumer has processed them.
//!
//! Source: the model of AMQP 0-9-1 with prefetch, and the visibility timeout and message groups of Amazon SQS. Needs fair-loss
//! links. Cost without failures: a confirmation and a delivery a message, and two writes if the queue is durable. Model:
//! crash-recovery; what was being processed when the broker crashed is delivered again.
//! Where it fails: a consumer that takes longer than the visibility timeout is taken for dead, and somebody else gets its message too. A
//! queue in memory is empty after a crash.

mod arriving;
mod confirming;
mod consuming;
mod ending;
mod mirroring;
mod polling;
mod preparing;
mod relaying;
mod room;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;
use sim_core::kernel::wire;

use super::message::{Delivering, Message};
use super::settings::{BrokerSettings, QueueSettings};
use super::store::{Change, Store, Stored};
use super::waiting::Waiting;
use crate::messaging::{Answer, Handover, MessageId, Messaging, Progress, Publish, Telling};
use mirroring::LIVES_OF_MIRROR;

/// The timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum BrokerTimer {
    /// The consumer of the message in this place has taken too long.
    Visible(u64),
    /// The oldest message expires.
    Expiry,
    /// Consumers may have the message in this place from now on.
    Due(u64),
    /// What has been changed is written down.
    Flush,
    /// Consumers with messages are asked whether they are there.
    Heartbeat,
    /// The other one of two brokers has said nothing.
    Mirror,
    /// This consumer has asked for a message, and there was none all the time.
    Waited(NodeId),
}

impl fmt::Display for BrokerTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BrokerTimer::Visible(place) => write!(f, "message {place} visible"),
            BrokerTimer::Expiry => f.write_str("expiry"),
            BrokerTimer::Due(place) => write!(f, "message {place} due"),
            BrokerTimer::Flush => f.write_str("flush"),
            BrokerTimer::Heartbeat => f.write_str("heartbeat"),
            BrokerTimer::Mirror => f.write_str("no word of the other broker"),
            BrokerTimer::Waited(NodeId(node)) => write!(f, "nothing for n{node}"),
        }
    }
}

/// The process that keeps the queues, over links `Q`.
///
/// It marks `redelivered` when a message goes to a consumer again, `visible_again` when a consumer has taken too long, `heartbeat_missed` when
/// one does not answer, `unroutable` when no queue is bound for a message, `publish_forbidden` when a producer may not publish where it wants
/// to, `message_too_large`, `read_forbidden` when a consumer may not read its queue, `taken_over` when a mirror has the queues from now on, and
/// `broker_message_refused` for what is not for it. It tells the `depth` of its queues together, and their `queue_bytes` if there is a limit to
/// them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Broker<Q> {
    settings: BrokerSettings,
    incarnation: u32,
    /// What its disk holds if the queues are durable.
    store: Store,
    queues: Vec<Waiting>,
    /// Who processes the message in a place.
    holders: BTreeMap<u64, NodeId>,
    /// Places of messages that a consumer has received, if producers wait for that.
    received: BTreeSet<u64>,
    /// Unconfirmed messages whose copies were all enqueued in this incarnation. After a restart, the broker may have only some
    /// copies of a message until its producer retries.
    fully_routed: BTreeSet<MessageId>,
    /// Changes that wait to be written together.
    block: Vec<Change>,
    /// Changes that the mirror may not have, with their numbers.
    uncopied: VecDeque<(u64, Change)>,
    /// Answers that wait until so many changes are written, and copied.
    unconfirmed: VecDeque<(u64, MessageId, Handover)>,
    role: Role,
    /// Consumers are asked whether they are there.
    beats: bool,
    /// When the timer runs out that waits for messages to expire.
    awaits_expiry: Option<LocalTime>,
    /// How many messages it has told of last, if it has told of any.
    told: Option<usize>,
    /// The same of their bytes.
    told_bytes: Option<u64>,
    link: PhantomData<fn() -> Q>,
}

/// What a broker is, if there are two of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Role {
    /// It has the queues. So has a broker that is alone.
    Leads,
    /// It has a copy of them.
    Follows {
        /// How many questions the other one has not answered, if it is being asked.
        missed: Option<u32>,
    },
    /// It was gone, and its queues are another's.
    Left,
}

/// The place of the queue in which this copy of a message is.
fn queue_of(id: MessageId) -> usize {
    usize::from(id.producer.queue).saturating_sub(1)
}

/// The number of the queue in this place, as names of messages say it.
fn number(queue: usize) -> u8 {
    u8::try_from(queue + 1).expect("there are no more queues than numbers")
}

impl<Q> Broker<Q> {
    /// A broker with empty queues.
    #[must_use]
    pub fn new(settings: BrokerSettings) -> Self {
        let waiting = |queue: &QueueSettings| Waiting::new(settings.order, &queue.consumers);
        Broker {
            queues: settings.queues.iter().map(waiting).collect(),
            settings,
            incarnation: 0,
            store: Store::default(),
            holders: BTreeMap::new(),
            received: BTreeSet::new(),
            fully_routed: BTreeSet::new(),
            block: Vec::new(),
            uncopied: VecDeque::new(),
            unconfirmed: VecDeque::new(),
            role: Role::Leads,
            beats: false,
            awaits_expiry: None,
            told: None,
            told_bytes: None,
            link: PhantomData,
        }
    }

    /// How many messages are in the queues, those included that are being processed.
    #[must_use]
    pub fn depth(&self) -> usize {
        self.store.messages.len()
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Broker<Q> {
    type Offers = Telling<Messaging>;
    type Needs = Link<Message, Q>;
    type Timer = BrokerTimer;
    type Disk = Store;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Request(never) => match never {},
            Event::Indication(Arrival { from, msg }) => match msg {
                Either::Right(Delivering::Mirror(msg)) => self.on_mirroring(msg, fx),
                msg if self.role == Role::Leads => self.on_message(from, msg, fx),
                // Its producer has turned to it: the first broker may be gone.
                Either::Left(_) => self.watch(fx),
                Either::Right(_) => (),
            },
            Event::Timer(BrokerTimer::Mirror) => self.on_mirror_timer(fx),
            Event::Timer(timer) if self.role == Role::Leads => self.on_timer(timer, fx),
            Event::Timer(_) => (),
        }
        if self.role == Role::Leads {
            self.go_on(fx);
        }
    }
}

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    fn on_boot(&mut self, boot: Boot<Store>, fx: &mut impl Effects<Self>) {
        self.incarnation = boot.incarnation;
        self.store = boot.disk;
        self.role = self.role_at_boot(fx);
        if self
            .settings
            .mirror
            .is_some_and(|pair| fx.me() == pair.mirror)
        {
            self.incarnation += LIVES_OF_MIRROR;
        }
        if self.role == Role::Leads {
            self.enter_all(fx);
        } else if !self.store.messages.is_empty() {
            self.watch(fx);
        }
    }

    /// All that is in the store has its place in its queue from now on. After a crash or a takeover a move to another queue may have been
    /// announced but not written. So the broker announces the present queues of every message.
    fn enter_all(&mut self, fx: &mut impl Effects<Self>) {
        if self.settings.polls.is_none() {
            self.refuse_readers(fx);
        }
        let mut queues = self.settings.queues.iter();
        if queues.any(|queue| queue.dead_letters.is_some()) {
            let mut all: BTreeMap<MessageId, Vec<u8>> = BTreeMap::new();
            // What lies in a queue that nobody reads has come to its end.
            let stored = self.store.messages.values();
            let is_open = |stored: &&Stored| !self.settings.queues[queue_of(stored.id)].is_last();
            for Stored { id, .. } in stored.filter(is_open) {
                let queues = all.entry(id.in_queue(0)).or_default();
                queues.push(id.producer.queue);
            }
            for (id, queues) in all {
                fx.indicate(Progress::Routed { id, queues });
            }
        }
        if !self.store.prepared.is_empty() {
            self.tell_in_doubt(fx);
        }
        let places: Vec<u64> = self.store.messages.keys().copied().collect();
        for place in places {
            self.enter(place, fx);
        }
    }

    fn on_message(&mut self, from: NodeId, msg: Message, fx: &mut impl Effects<Self>) {
        match msg {
            Either::Left(Handover::Publish { id, publish }) if id.producer.node == from => {
                if let Some(why) = self.refuses(from, &publish) {
                    fx.mark(why);
                    return self.confirm(id, Answer::Refused, fx);
                }
                if self.settings.transient {
                    return self.relay(id, &publish, fx);
                }
                let answer = self.on_publish(vec![(id, publish)], fx);
                if answer == Answer::Refused || self.has_come_far(id) {
                    self.confirm(id, answer, fx);
                } else if self.settings.routes.is_some() {
                    self.fully_routed.insert(id);
                }
            }
            Either::Left(Handover::Batch { id, messages }) if id.producer.node == from => {
                let mut all = messages.iter();
                let answer = match all.find_map(|(_, publish)| self.refuses(from, publish)) {
                    None => self.on_publish(messages, fx),
                    Some(why) => {
                        fx.mark(why);
                        Answer::Refused
                    }
                };
                self.confirm(id, answer, fx);
            }
            Either::Left(Handover::Replay { id, replay }) if id.producer.node == from => {
                self.on_replay(id, replay.from, fx);
                self.confirm(id, Answer::Accepted, fx);
            }
            Either::Left(Handover::Transaction { id, step }) if id.producer.node == from => {
                self.on_step(id, step, fx);
            }
            Either::Left(Handover::Taken { place, id }) => {
                if !self.is_other(place, id) {
                    self.on_ack(from, place, fx);
                }
            }
            Either::Right(msg) if self.settings.transient => self.on_word(&msg, fx),
            // A broker that loses its queue in a crash gives places again.
            Either::Right(
                Delivering::Ack { place, id }
                | Delivering::Nack { place, id }
                | Delivering::Received { place, id },
            ) if self.is_other(place, id) => {}
            Either::Right(Delivering::Ack { place, .. }) => self.on_ack(from, place, fx),
            Either::Right(Delivering::Nack { place, .. }) => self.on_nack(from, place, fx),
            Either::Right(Delivering::Received { place, id }) => self.on_received(place, id, fx),
            Either::Right(Delivering::Alive(life)) => self.on_alive(from, life, fx),
            Either::Right(Delivering::Ask { life, number }) => {
                self.on_question(from, (life, number), fx);
            }
            _ => fx.mark("broker_message_refused"),
        }
    }

    fn on_timer(&mut self, timer: BrokerTimer, fx: &mut impl Effects<Self>) {
        match timer {
            BrokerTimer::Visible(place) => self.on_visible(place, fx),
            BrokerTimer::Expiry => self.awaits_expiry = None,
            BrokerTimer::Due(place) => {
                // It may have expired before.
                if let Some(stored) = self.store.messages.get(&place) {
                    self.queues[queue_of(stored.id)].line_up(place, &stored.publish);
                }
            }
            BrokerTimer::Flush => self.flush(fx),
            BrokerTimer::Heartbeat => self.beat(fx),
            BrokerTimer::Mirror => (),
            BrokerTimer::Waited(consumer) => self.answer_nothing(consumer, fx),
        }
    }

    /// Why it does not take this message, whatever room there is: the mark for that.
    fn refuses(&self, producer: NodeId, publish: &Publish) -> Option<&'static str> {
        let size_max = self.settings.size_max;
        if size_max.is_some_and(|most| wire::size(publish) as u64 > most) {
            return Some("message_too_large");
        }
        (!self.allows(producer, publish)).then_some("publish_forbidden")
    }

    /// May it publish this where it wants to? Who asks for a reply has to be allowed to read it.
    fn allows(&self, producer: NodeId, publish: &Publish) -> bool {
        let Some(routes) = &self.settings.routes else {
            return true;
        };
        let direct = routes.direct(publish);
        let may_write = direct.is_none_or(|queue| {
            let publishers = &self.settings.queues[queue].publishers;
            publishers.is_empty() || publishers.contains(&producer)
        });
        let replies = publish.reply_to().and_then(|name| routes.queue(name));
        let may_read = replies.is_none_or(|queue| {
            let queue = &self.settings.queues[queue];
            queue.requester.is_none() || queue.consumers.contains(&producer)
        });
        may_read && may_write && routes.allow(producer, publish)
    }

    /// Whatever has happened: what can be delivered is, what has waited too long is not.
    fn go_on(&mut self, fx: &mut impl Effects<Self>) {
        self.expire(fx);
        self.deliver(fx);
        if let Some((until, _)) = self.next_expiry()
            && self.awaits_expiry.is_none_or(|awaited| until < awaited)
        {
            self.awaits_expiry = Some(until);
            let left = until.since(fx.now());
            fx.arm(BrokerTimer::Expiry, left);
        }
        if let Some(heartbeat) = self.settings.heartbeat
            && !self.beats
            && !self.store.messages.is_empty()
        {
            self.beats = true;
            fx.arm(BrokerTimer::Heartbeat, heartbeat);
        }
        let depth = self.depth();
        if self.told.replace(depth) != Some(depth) {
            fx.level("depth", depth as u64);
        }
        if self.limits_bytes() {
            let bytes = self.queues.iter().map(Waiting::bytes).sum();
            if self.told_bytes.replace(bytes) != Some(bytes) {
                fx.level("queue_bytes", bytes);
            }
        }
    }
}
