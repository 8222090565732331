//! Leader discovery for producers and consumers: routes each message to the current leader of its
//! partition.

use alloc::vec;
use alloc::vec::Vec;
use core::marker::PhantomData;
use core::mem;

use kernel::prelude::*;

use super::in_sync::{LeaderAndIsr, Message as ClusterMessage, ReplicationMessage};
use super::message::Message;
use super::per_partition::Partitioned;
use crate::common::BROKER;

/// Maximum number of messages buffered per partition until its first leader is known. Further
/// messages are dropped, and the client retransmits them.
const MAX_BUFFERED: usize = 1_000;

/// A link on which node 0 stands for the current leader of a message's partition. `N` is the type
/// of the messages that only brokers exchange.
///
/// Marks `broker_message_rejected` for an unexpected message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LeaderRouter<N, Q> {
    /// Number of controllers. Only nodes `0..controllers` may announce a leader.
    controllers: u32,
    /// One route per partition.
    routes: Vec<Route>,
    link: PhantomData<fn() -> (N, Q)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Route {
    /// Latest known leader and ISR.
    leader_and_isr: LeaderAndIsr,
    /// Messages that the client sent before the first leader was known.
    buffered: Vec<Message>,
}

impl<N, Q> LeaderRouter<N, Q> {
    /// Creates a router that queries the nodes `0..controllers` for the leaders of `partitions`
    /// partitions.
    #[must_use]
    pub fn new(controllers: u32, partitions: u32) -> Self {
        LeaderRouter {
            controllers,
            routes: vec![Route::default(); partitions as usize],
            link: PhantomData,
        }
    }
}

impl<N: Payload, Q: AtLeast<FairLoss>> Protocol for LeaderRouter<N, Q> {
    type Offers = Link<Partitioned<Message>, Q>;
    type Needs = Link<Partitioned<Either<N, ClusterMessage>>, Q>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => {
                for controller in (0..self.controllers).map(NodeId) {
                    for partition in (0..).take(self.routes.len()) {
                        Self::send(
                            controller,
                            partition,
                            Either::Right(ReplicationMessage::MetadataRequest),
                            fx,
                        );
                    }
                }
            }
            Event::Request(transmit) => self.route(transmit.msg, fx),
            Event::Indication(arrival) => self.on_message(arrival, fx),
        }
    }
}

impl<N: Payload, Q: AtLeast<FairLoss>> LeaderRouter<N, Q> {
    fn route(
        &mut self,
        Partitioned { partition, msg }: Partitioned<Message>,
        fx: &mut impl Effects<Self>,
    ) {
        // The corresponding partitions of all topics in a pipeline have the same leader.
        let partition = partition % u32::try_from(self.routes.len()).unwrap_or(u32::MAX);
        let route = &mut self.routes[partition as usize];
        match route.leader_and_isr.leader() {
            Some(leader) => Self::send(leader, partition, Either::Left(msg), fx),
            None if route.leader_and_isr.epoch == 0 && route.buffered.len() < MAX_BUFFERED => {
                route.buffered.push(msg)
            }
            // There is no leader. Drop the message and rely on retransmission.
            None => (),
        }
    }

    fn on_message(&mut self, arrival: Ind<<Self as Protocol>::Needs>, fx: &mut impl Effects<Self>) {
        let from = arrival.from;
        let Partitioned { partition, msg } = arrival.msg;
        match (self.routes.get_mut(partition as usize), msg.right()) {
            (Some(route), Some(Either::Right(ReplicationMessage::LeaderAndIsr(announced))))
                if from.0 < self.controllers =>
            {
                if announced.epoch_and_version() > route.leader_and_isr.epoch_and_version() {
                    route.leader_and_isr = announced;
                }
                if let Some(leader) = route.leader_and_isr.leader() {
                    for msg in mem::take(&mut route.buffered) {
                        Self::send(leader, partition, Either::Left(msg), fx);
                    }
                }
            }
            // Ignore messages from any broker other than the current leader.
            (Some(route), Some(Either::Left(msg))) => {
                if route.leader_and_isr.leader() == Some(from) {
                    fx.indicate(Arrival { from: BROKER, msg: Partitioned { partition, msg } });
                }
            }
            _ => fx.mark("broker_message_rejected"),
        }
    }

    fn send(to: NodeId, partition: u32, msg: ClusterMessage, fx: &mut impl Effects<Self>) {
        let msg = Either::Right(msg);
        fx.send(to, Partitioned { partition, msg });
    }
}

/// A stateless layer between a consumer and a [`LeaderRouter`] that addresses each request to a
/// partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConsumerLink<Q>(pub(super) PhantomData<fn() -> Q>);

impl<Q: AtLeast<FairLoss>> Protocol for ConsumerLink<Q> {
    type Offers = Link<Message, Q>;
    type Needs = Link<Partitioned<Message>, Q>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Transmit { to, msg }) => {
                let partition = match &msg {
                    Either::Left(_) => 0,
                    Either::Right(request) => request.destination(),
                };
                fx.send(to, Partitioned { partition, msg });
            }
            Event::Indication(arrival) => fx.indicate(arrival.map(|partitioned| partitioned.msg)),
        }
    }
}
