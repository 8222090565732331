//! The protocol. Each node has its own log, and pulls the logs of the others.

use std::collections::BTreeMap;
use std::marker::PhantomData;

use stormglass::kernel::port::Payload;
use stormglass::multicast::{Deliver, Multicast};
use stormglass::prelude::*;

use crate::StorePort;

const PULL_INTERVAL: SimDuration = SimDuration::from_millis(50);
/// The number of texts that a node sends of one log in one reply.
const BATCH: usize = 32;

/// The type of a position in a log.
pub trait Position: Payload + Copy + TryFrom<usize> + TryInto<usize> {}

impl<T: Payload + Copy + TryFrom<usize> + TryInto<usize>> Position for T {}

/// A message between two nodes.
#[payload]
pub enum Message<P> {
    /// Asks for the texts beyond these lengths of the logs.
    Pull(BTreeMap<NodeId, P>),
    /// One text of a log.
    Entry { origin: NodeId, position: P, text: Text },
}

/// A text that is appended to a log.
#[payload]
pub struct Appended {
    origin: NodeId,
    text: Text,
}

/// The logs of all nodes.
#[payload]
#[derive(Default)]
pub struct Logs(BTreeMap<NodeId, Vec<Text>>);

impl Disk for Logs {
    type Write = Appended;

    fn apply(&mut self, Appended { origin, text }: Appended) {
        self.0.entry(origin).or_default().push(text);
    }
}

impl Logs {
    fn len(&self, origin: NodeId) -> usize {
        self.0.get(&origin).map_or(0, Vec::len)
    }
}

/// The timer of the next pull.
#[payload(Copy)]
pub struct Pull;

/// One node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Store<P> {
    logs: Logs,
    pushes: bool,
    position: PhantomData<P>,
}

impl<P: Position> Store<P> {
    /// Returns a node that sends a text only when a peer asks for it.
    pub fn pulling() -> Self {
        Store { logs: Logs::default(), pushes: false, position: PhantomData }
    }

    /// Returns a node that also sends each of its own texts at once.
    pub fn pushing() -> Self {
        Store { pushes: true, ..Store::pulling() }
    }

    fn append(&mut self, origin: NodeId, text: Text, fx: &mut impl Effects<Self>) {
        let write = Appended { origin, text: text.clone() };
        self.logs.apply(write.clone());
        fx.persist(write);
        fx.indicate(Deliver { origin, payload: text });
    }

    fn answer(&self, to: NodeId, lengths: &BTreeMap<NodeId, P>, fx: &mut impl Effects<Self>) {
        for (&origin, log) in &self.logs.0 {
            let known = lengths.get(&origin).and_then(|it| (*it).try_into().ok()).unwrap_or(0);
            for (index, text) in log.iter().enumerate().skip(known).take(BATCH) {
                fx.send(
                    to,
                    Message::Entry { origin, position: position(index), text: text.clone() },
                );
            }
        }
    }
}

fn position<P: Position>(index: usize) -> P {
    P::try_from(index).ok().expect("a position should have room for the log")
}

impl<P: Position> Protocol for Store<P> {
    type Offers = StorePort;
    type Needs = Link<Message<P>, FairLoss>;
    type Timer = Pull;
    type Disk = Logs;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.logs = boot.disk;
                // The service keeps nothing itself, so it gets all texts again.
                for (&origin, log) in &self.logs.0 {
                    for text in log {
                        fx.indicate(Deliver { origin, payload: text.clone() });
                    }
                }
                fx.arm(Pull, PULL_INTERVAL);
            }
            Event::Request(Multicast(text)) => {
                let origin = fx.me();
                let position = position(self.logs.len(origin));
                self.append(origin, text.clone(), fx);
                if self.pushes {
                    fx.send(Group::Others, Message::Entry { origin, position, text });
                }
            }
            Event::Timer(Pull) => {
                let lengths =
                    self.logs.0.iter().map(|(origin, log)| (*origin, position(log.len())));
                fx.send(Group::Others, Message::Pull(lengths.collect()));
                fx.arm(Pull, PULL_INTERVAL);
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Pull(lengths) => self.answer(from, &lengths, fx),
                Message::Entry { origin, position, text } => {
                    if position.try_into().ok() == Some(self.logs.len(origin)) {
                        self.append(origin, text, fx);
                    }
                }
            },
        }
    }
}
