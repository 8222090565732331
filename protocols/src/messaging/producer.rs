//! A producer: it sends each message until the broker has answered.
//!
//! Source: publisher confirms of RabbitMQ; `acks`, `max.in.flight.requests`, `batch.size` and `linger.ms` of Kafka. Needs fair-loss links.
//! Cost without failures: 2 messages for each message or batch, two message delays until it knows. Model: crash-recovery.
//! Where it fails: a producer that crashes has forgotten what was not answered, unless that is in its [`Outbox`]; the broker may have it or
//! not. If several messages are under way and one is lost, it comes after the others.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use abstractions::messaging::{Body, Demand, MessageId, Messaging, Producing, Progress, Publish};
use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;
use sim_core::kernel::text::Text;

use super::handover::Handover;
use super::outbox::{Announce, Entry, Outbox};
use super::transaction::{Ballot, Keys};
use crate::link::Batching;

/// The settings of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ProducerSettings {
    /// Who takes its messages.
    pub broker: NodeId,
    /// Whom it asks as well if that one does not answer.
    pub mirror: Option<NodeId>,
    /// Does it wait for an answer? If not, it sends each message once, and takes it for accepted. It always does for changes of its own
    /// state.
    pub waits: bool,
    /// How long it waits for an answer before it sends again.
    pub retry: Span,
    /// How many messages, or batches, may be under way at once; `None`: any number.
    pub in_flight: Option<u32>,
    /// Messages wait for others to go with them; `None`: each goes by itself, at once.
    pub batching: Option<Batching>,
    /// How it tells of changes of its own state.
    pub announce: Announce,
    /// The database, if changes are made there.
    pub database: Option<NodeId>,
    /// It writes down which requests it has made, and knows their replies after a crash.
    pub remembers: bool,
    /// How much there is to say to a consumer that asks about an event.
    pub answer: Body,
}

impl ProducerSettings {
    /// Who takes part in a transaction.
    pub(super) fn participants(&self) -> [NodeId; 2] {
        [self.database.unwrap_or(self.broker), self.broker]
    }
}

/// The timer of this message: it is time to send it, because it has waited for others or for an answer long enough.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Unconfirmed(pub MessageId);

impl fmt::Display for Unconfirmed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} not confirmed", self.0)
    }
}

/// A process that publishes, over links `Q` that also carry what others say, `M`.
///
/// It marks `reply_unknown` for a reply to a request of which it does not know, and `broker_message_refused` for what is not for it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Producer<M, Q> {
    pub(super) settings: ProducerSettings,
    pub(super) incarnation: u32,
    /// The number of the next demand.
    next: u32,
    /// What the broker has not answered, each batch by the name of its first message.
    pub(super) open: BTreeMap<MessageId, Vec<(MessageId, Demand)>>,
    /// What was not sent yet.
    pub(super) unsent: VecDeque<(MessageId, Demand)>,
    /// The first of them has waited for others long enough.
    pub(super) is_due: bool,
    /// Requests without a reply.
    pub(super) requests: BTreeSet<MessageId>,
    /// Its transactions.
    pub(super) ballots: BTreeMap<MessageId, Ballot>,
    /// If it is a database: its keys, and changes that wait for one which is locked.
    pub(super) keys: Keys,
    pub(super) blocked: VecDeque<(MessageId, Text)>,
    link: PhantomData<fn() -> (M, Q)>,
}

impl<M, Q> Producer<M, Q> {
    /// A producer that has published nothing.
    #[must_use]
    pub fn new(settings: ProducerSettings) -> Self {
        Producer {
            settings,
            incarnation: 0,
            next: 0,
            open: BTreeMap::new(),
            unsent: VecDeque::new(),
            is_due: false,
            requests: BTreeSet::new(),
            ballots: BTreeMap::new(),
            keys: Keys::default(),
            blocked: VecDeque::new(),
            link: PhantomData,
        }
    }
}

impl<M, Q> Protocol for Producer<M, Q>
where
    M: Payload,
    Q: AtLeast<FairLoss>,
{
    type Offers = Messaging;
    type Needs = Link<Either<Handover, M>, Q>;
    type Timer = Unconfirmed;
    type Disk = Outbox;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Request(demand) => self.on_demand(demand, fx),
            Event::Indication(Arrival {
                from,
                msg: Either::Left(Handover::Confirm { id, answer }),
            }) if self.is_broker(from) => {
                if from != self.settings.broker {
                    self.settings.mirror = Some(self.settings.broker);
                    self.settings.broker = from;
                }
                self.on_answer(id, answer, fx);
            }
            Event::Indication(Arrival {
                from,
                msg: Either::Left(Handover::Reply { place, id }),
            }) if self.is_broker(from) => {
                self.on_reply(id.in_queue(0), fx);
                fx.send(from, Either::Left(Handover::Taken { place, id }));
            }
            Event::Indication(Arrival {
                from,
                msg: Either::Left(Handover::Ask(id)),
            }) => fx.send(from, Either::Left(Handover::Tell(id, self.settings.answer))),
            Event::Indication(Arrival {
                from,
                msg: Either::Left(Handover::Transaction { id, step }),
            }) => {
                if self.settings.database == Some(fx.me()) && id.producer.node == from {
                    self.on_step(id, step, fx);
                } else if self.settings.participants().contains(&from) {
                    self.on_vote(from, id, &step, fx);
                }
            }
            Event::Indication(_) => fx.mark("broker_message_refused"),
            Event::Timer(Unconfirmed(id)) if self.open.contains_key(&id) => {
                self.send(id, fx);
                if let (Some(mirror), Some(msg)) = (self.settings.mirror, self.handover(id)) {
                    fx.send(mirror, Either::Left(msg));
                }
            }
            Event::Timer(Unconfirmed(_)) => {
                self.is_due = true;
                self.send_more(fx);
            }
        }
    }
}

impl<M: Payload, Q: AtLeast<FairLoss>> Producer<M, Q> {
    fn is_broker(&self, node: NodeId) -> bool {
        node == self.settings.broker || Some(node) == self.settings.mirror
    }

    /// What is in the outbox was not accepted, as far as it knows.
    fn on_boot(&mut self, boot: Boot<Outbox>, fx: &mut impl Effects<Self>) {
        self.incarnation = boot.incarnation;
        // It may have crashed between the write and saying so.
        if let Some(last) = boot.disk.last {
            fx.indicate(Progress::Committed(last));
        }
        self.keys = boot.disk.keys;
        if self.settings.announce == Announce::TwoPhaseCommit {
            self.decide_after_crash(&boot.disk.events, &boot.disk.decided, fx);
        }
        if self.settings.database == Some(fx.me()) {
            self.tell_in_doubt(fx);
        }
        self.requests = boot.disk.requests.keys().copied().collect();
        let events = boot.disk.events.into_iter();
        let events = events.map(|(id, event)| (id, Demand::Change(event)));
        let requests = boot.disk.requests.into_iter();
        let requests = requests.map(|(id, request)| (id, Demand::Publish(request)));
        let in_order: BTreeMap<MessageId, Demand> = events.chain(requests).collect();
        for (id, demand) in in_order {
            self.enqueue(id, demand, fx);
        }
        self.send_more(fx);
    }

    fn on_demand(&mut self, demand: Demand, fx: &mut impl Effects<Self>) {
        let producer = Producing {
            node: fx.me(),
            incarnation: self.incarnation,
            queue: 0,
        };
        let number = self.next;
        self.next += 1;
        let id = MessageId { producer, number };
        // Before it writes: whoever crashes behind the write publishes the event in its next life, under this name.
        if !matches!(demand, Demand::Replay(_)) {
            fx.indicate(Progress::Published(id));
        }
        if let Demand::Change(event) = &demand {
            fx.indicate(Progress::Announced(id));
            match self.settings.announce {
                Announce::Outbox => Self::change(id, Some(event.clone()), fx),
                Announce::StateFirst => Self::change(id, None, fx),
                Announce::EventFirst => (),
                Announce::TwoPhaseCommit => {
                    let event = event.clone();
                    fx.persist(Entry::Begun { id, event });
                }
            }
        }
        if let Demand::Publish(request) = &demand
            && request.reply_to().is_some()
        {
            self.requests.insert(id);
            if self.settings.remembers {
                let request = request.clone();
                fx.persist(Entry::Requested { id, request });
            }
            fx.indicate(Progress::Requested(id));
        }
        self.enqueue(id, demand, fx);
        self.send_more(fx);
    }

    /// A reply that comes again, or to a request that it has forgotten, is of no use.
    fn on_reply(&mut self, id: MessageId, fx: &mut impl Effects<Self>) {
        if !self.requests.remove(&id) {
            return fx.mark("reply_unknown");
        }
        fx.indicate(Progress::Replied(id));
        if self.settings.remembers {
            fx.persist(Entry::Replied(id));
        }
    }

    /// Changes its own state, which is on its disk.
    pub(super) fn change(id: MessageId, event: Option<Publish>, fx: &mut impl Effects<Self>) {
        fx.persist(Entry::Changed { id, event });
        fx.indicate(Progress::Committed(id));
    }
}
