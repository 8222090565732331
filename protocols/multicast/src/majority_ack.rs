//! Majority-Ack Uniform Reliable Broadcast. A process relays each new message and delivers it once
//! a majority has relayed it.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.5. Uses best-effort multicast. Implements
//! uniform reliable multicast (URB1 to URB4).
//!
//! Cost: N(N−1) messages per multicast (N² including messages to self) and two message delays
//! without failures.
//!
//! Model: crash-stop, f < N/2 crashes, no failure detector.
//!
//! Agreement is uniform because every majority contains a correct process. If any process delivers
//! a message, a correct process has relayed it, and that relay reaches all correct processes.
//!
//! Limitations: with N/2 or more crashes, delivery stops, which violates URB1. Safety still holds.

use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::text::Text;

use super::BestEffortMulticast;
use super::ack_tracker::AckTracker;
use super::eager::DataMessage;
use crate::{BestEffort, Deliver, Multicast, MulticastPort, Uniform};

/// The majority-ack uniform reliable multicast layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct UniformMajorityAck<P, G> {
    acks: AckTracker<P>,
    lower_guarantee: PhantomData<fn() -> G>,
}

impl<P: Payload, G> UniformMajorityAck<P, G> {
    /// Creates the layer with no pending messages.
    #[must_use]
    pub const fn new() -> Self {
        UniformMajorityAck { acks: AckTracker::new(), lower_guarantee: PhantomData }
    }
}

impl<P: Payload, G> Default for UniformMajorityAck<P, G> {
    fn default() -> Self {
        UniformMajorityAck::new()
    }
}

impl<P: Payload, G: AtLeast<BestEffort>> Protocol for UniformMajorityAck<P, G> {
    type Offers = MulticastPort<P, Uniform>;
    type Needs = MulticastPort<DataMessage<P>, G>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.acks.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => {
                let data = self.acks.multicast(fx.me(), payload);
                fx.request(Multicast(data));
            }
            Event::Indication(Deliver { origin: from, payload: data }) => {
                self.on_data(from, data, fx)
            }
        }
    }
}

impl<P: Payload, G: AtLeast<BestEffort>> UniformMajorityAck<P, G> {
    fn on_data(&mut self, from: NodeId, data: DataMessage<P>, fx: &mut impl Effects<Self>) {
        let id = data.id;
        let nodes = fx.nodes();
        if self.acks.acknowledge(from, &data) {
            fx.request(Multicast(data));
        }
        let majority = (nodes / 2 + 1) as usize;
        let deliverable = self.acks.try_deliver(id, |acked| acked.len() >= majority);
        if let Some(delivery) = deliverable {
            fx.indicate(delivery);
        }
    }
}

/// The settings of `UniformMajorityAck`, which has no parameters.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub struct UniformMajorityAckSettings;

impl ProtocolSpec for UniformMajorityAckSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "UniformMajorityAck",
        description: "uniform reliable multicast: deliver once a majority has relayed",
        messages: MessageComplexity::Exact(&[MessageCost::new("n*(n-1)", "n*n", "2")]),
        source: "CGR 3.5",
        layers: &["UniformMajorityAck", "BestEffortMulticast"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Uniform>;
    type Links = Reliable;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        FaultTolerance::majority(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        UniformMajorityAck::new().over(BestEffortMulticast::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type Layer = UniformMajorityAck<u8, BestEffort>;

    fn message(origin: u32) -> DataMessage<u8> {
        DataMessage { id: MsgId::new(NodeId(origin), 0), payload: 7 }
    }

    fn delivery_from(from: u32, data: DataMessage<u8>) -> Deliver<DataMessage<u8>> {
        Deliver { origin: NodeId(from), payload: data }
    }

    fn deliver_effect(origin: u32) -> Effect<Layer> {
        Effect::Indicate(Deliver { origin: NodeId(origin), payload: 7 })
    }

    fn multicast_effect(data: DataMessage<u8>) -> Effect<Layer> {
        Effect::Request(Multicast(data))
    }

    /// URB4 (uniform agreement): three of the five processes must acknowledge, and the sender's own
    /// message counts.
    #[test]
    fn relays_once_and_delivers_on_majority() {
        let mut harness = TestHarness::new(Layer::new());
        harness.as_node(NodeId(0), 5);
        assert_eq!(harness.request(Multicast(7)).effects(), [multicast_effect(message(0))]);
        assert_eq!(harness.indication(delivery_from(0, message(0))).effects(), []);
        assert_eq!(harness.indication(delivery_from(1, message(0))).effects(), []);
        let duplicate = harness.indication(delivery_from(1, message(0))).effects();
        assert_eq!(duplicate, [], "a duplicate acknowledgment is not counted");
        assert_eq!(harness.indication(delivery_from(2, message(0))).effects(), [deliver_effect(0)]);

        let effects = harness.indication(delivery_from(3, message(3))).effects();
        assert_eq!(effects, [multicast_effect(message(3))]);
    }

    /// Exactly half of the processes is not a majority.
    #[test]
    fn half_is_not_a_majority() {
        let mut harness = TestHarness::new(Layer::new());
        harness.as_node(NodeId(0), 4);
        harness.indication(delivery_from(1, message(1)));
        assert_eq!(
            harness.indication(delivery_from(0, message(1))).effects(),
            [multicast_effect(message(1))]
        );
        assert_eq!(harness.indication(delivery_from(2, message(1))).effects(), [deliver_effect(1)]);
    }

    /// URB2 No duplication. Memory is bounded because only the ID of a delivered message is kept.
    #[test]
    fn ignores_duplicates_after_delivery() {
        let mut harness = TestHarness::new(Layer::new());
        harness.indication(delivery_from(1, message(1)));
        harness.indication(delivery_from(2, message(1))).effects();
        assert_eq!(harness.layer.acks.pending_ids(), []);
        assert_eq!(harness.indication(delivery_from(0, message(1))).effects(), []);
        assert_eq!(harness.layer.acks.pending_ids(), []);
    }
}
