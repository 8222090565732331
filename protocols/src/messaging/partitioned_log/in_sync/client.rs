//! Leader discovery for producers and consumers: redirects their messages to the current leader.

use core::convert::identity;
use core::mem;

use alloc::vec::Vec;

use sim_core::kernel::invariant::{Invariant, LayerRef};
use sim_core::kernel::prelude::*;

use super::message::{Message, ReplicationMessage};
use super::metadata::LeaderAndIsr;
use crate::messaging::partitioned_log::captured::CapturedEffects;
use crate::messaging::partitioned_log::message::Message as ClientMessage;

/// Maximum number of messages buffered until the first leader is known. Further messages are dropped, and the inner
/// protocol retransmits them.
const MAX_BUFFERED: usize = 1_000;

/// Node ID that the inner producer or consumer uses for the broker.
const BROKER: NodeId = NodeId(0);

/// A wrapper that routes the messages of a producer or consumer `P` to the current leader. `P` itself always addresses
/// the broker as node 0.
///
/// Marks `broker_message_rejected` for an unexpected message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LeaderRouter<P> {
    inner: P,
    /// Number of controllers. Only nodes `0..controllers` may announce the leader.
    controllers: u32,
    /// Latest known leader and ISR.
    leader_and_isr: LeaderAndIsr,
    /// Messages that the inner protocol sent before the first leader was known.
    buffered: Vec<ClientMessage>,
}

impl<P> LeaderRouter<P> {
    /// Wraps `inner`. The wrapper queries nodes `0..controllers` for the leader.
    #[must_use]
    pub fn new(inner: P, controllers: u32) -> Self {
        LeaderRouter {
            inner,
            controllers,
            leader_and_isr: LeaderAndIsr::default(),
            buffered: Vec::new(),
        }
    }
}

impl<P, Q> Protocol for LeaderRouter<P>
where
    P: Protocol<Needs = Link<ClientMessage, Q>>,
    Q: AtLeast<FairLoss>,
{
    type Offers = P::Offers;
    type Needs = Link<Message, Q>;
    type Timer = P::Timer;
    type Disk = P::Disk;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if matches!(event, Event::Boot(_)) {
            for controller in (0..self.controllers).map(NodeId) {
                fx.send(
                    controller,
                    Either::Right(ReplicationMessage::MetadataRequest),
                );
            }
        }
        let leader = self.leader_and_isr.leader();
        let event: Option<Event<P>> = match event {
            Event::Indication(Arrival { from, msg }) => match msg {
                Either::Right(ReplicationMessage::LeaderAndIsr(leader_and_isr))
                    if from.0 < self.controllers =>
                {
                    return self.on_leader_and_isr(leader_and_isr, fx);
                }
                Either::Left(msg) if Some(from) == leader => {
                    let from = BROKER;
                    Some(Event::Indication(Arrival { from, msg }))
                }
                // Ignore messages from any node other than the current leader.
                Either::Left(_) => return,
                Either::Right(_) => None,
            },
            other => other.filter_map(identity, Some, |_| None, Some),
        };
        let Some(event) = event else {
            return fx.mark("broker_message_rejected");
        };
        let mut captured = CapturedEffects::new(fx.env());
        self.inner.on(event, &mut captured);
        for effect in captured.effects {
            match effect {
                Effect::Request(Transmit { msg, .. }) => match leader {
                    Some(leader) => fx.send(leader, Either::Left(msg)),
                    None if self.leader_and_isr.epoch == 0
                        && self.buffered.len() < MAX_BUFFERED =>
                    {
                        self.buffered.push(msg);
                    }
                    // There is no leader. Drop the message and rely on retransmission.
                    None => (),
                },
                other => fx.emit(other.map(
                    |transmit| transmit.map(Either::Left),
                    identity,
                    identity,
                    identity,
                )),
            }
        }
    }

    fn invariants() -> Vec<Invariant> {
        P::invariants()
    }

    fn visit_layers<'a>(&'a self, disk: &'a Self::Disk, visitor: &mut dyn FnMut(LayerRef<'a>)) {
        self.inner.visit_layers(disk, visitor);
    }
}

impl<P, Q> LeaderRouter<P>
where
    P: Protocol<Needs = Link<ClientMessage, Q>>,
    Q: AtLeast<FairLoss>,
{
    fn on_leader_and_isr(&mut self, leader_and_isr: LeaderAndIsr, fx: &mut impl Effects<Self>) {
        if leader_and_isr.epoch_and_version() > self.leader_and_isr.epoch_and_version() {
            self.leader_and_isr = leader_and_isr;
        }
        if let Some(leader) = self.leader_and_isr.leader() {
            for msg in mem::take(&mut self.buffered) {
                fx.send(leader, Either::Left(msg));
            }
        }
    }
}
