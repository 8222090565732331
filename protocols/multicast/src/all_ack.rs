//! All-Ack Uniform Reliable Broadcast. A process relays each new message. It delivers the message
//! once all processes that have not crashed have relayed it.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.4. Uses best-effort multicast and a perfect
//! failure detector. Implements uniform reliable multicast (URB1 to URB4).
//!
//! Cost: N(N−1) messages per multicast (N² including messages to self), plus heartbeats. Delivery
//! takes two message delays without failures. A crash delays delivery until the crash is detected.
//!
//! Model: fail-stop, any number of crashes.
//!
//! Limitations: the algorithm does not wait for suspected processes. A process that falsely
//! suspects all others delivers without waiting for any of them. If that process then crashes
//! before its messages arrive, no other process delivers, which violates URB4. If a crash is never
//! detected, no process delivers, which violates URB1.

use alloc::collections::BTreeSet;
use core::marker::PhantomData;

use detectors::{Accurate, Detector, DetectorEvent, PROCESS_DETECTED, PerfectDetector};
use kernel::prelude::*;
use kernel::text::Text;

use super::BestEffortMulticast;
use super::ack_tracker::AckTracker;
use super::eager::DataMessage;
use crate::{BestEffort, Deliver, Multicast, MulticastPort, Uniform};

/// The all-ack uniform reliable multicast layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct UniformAllAck<P, G> {
    acks: AckTracker<P>,
    /// Processes detected as crashed. Delivery requires an acknowledgment from every process that
    /// is not in this set.
    crashed: BTreeSet<NodeId>,
    lower_guarantee: PhantomData<fn() -> G>,
}

impl<P: Payload, G> UniformAllAck<P, G> {
    /// Creates the layer with no pending messages.
    #[must_use]
    pub const fn new() -> Self {
        UniformAllAck {
            acks: AckTracker::new(),
            crashed: BTreeSet::new(),
            lower_guarantee: PhantomData,
        }
    }
}

impl<P: Payload, G> Default for UniformAllAck<P, G> {
    fn default() -> Self {
        UniformAllAck::new()
    }
}

impl<P: Payload, G: AtLeast<BestEffort>> Protocol for UniformAllAck<P, G> {
    type Offers = MulticastPort<P, Uniform>;
    type Needs = EitherPort<MulticastPort<DataMessage<P>, G>, Detector<Accurate>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.acks.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => {
                let data = self.acks.multicast(fx.me(), payload);
                fx.request(Either::Left(Multicast(data)));
            }
            Event::Indication(Either::Left(Deliver { origin: from, payload: data })) => {
                self.on_data(from, data, fx)
            }
            Event::Indication(Either::Right(DetectorEvent::Suspect(node))) => {
                self.on_crash(node, fx)
            }
            // A perfect failure detector never revokes a suspicion.
            Event::Indication(Either::Right(DetectorEvent::Restore(_))) => (),
        }
    }
}

impl<P: Payload, G: AtLeast<BestEffort>> UniformAllAck<P, G> {
    fn on_data(&mut self, from: NodeId, data: DataMessage<P>, fx: &mut impl Effects<Self>) {
        let id = data.id;
        if self.acks.acknowledge(from, &data) {
            fx.request(Either::Left(Multicast(data)));
        }
        self.deliver_if_all_acked(id, fx);
    }

    fn on_crash(&mut self, node: NodeId, fx: &mut impl Effects<Self>) {
        self.crashed.insert(node);
        for id in self.acks.pending_ids() {
            self.deliver_if_all_acked(id, fx);
        }
    }

    fn deliver_if_all_acked(&mut self, id: MsgId, fx: &mut impl Effects<Self>) {
        let nodes = fx.nodes();
        let crashed = &self.crashed;
        let all_acked = |acked: &BTreeSet<NodeId>| {
            let mut correct = (0..nodes).map(NodeId).filter(|node| !crashed.contains(node));
            correct.all(|node| acked.contains(&node))
        };
        if let Some(delivery) = self.acks.try_deliver(id, all_acked) {
            fx.indicate(delivery);
        }
    }
}

/// The settings of `UniformAllAck`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(PROCESS_DETECTED)]
pub struct UniformAllAckSettings {
    /// Period of the failure detector; a node that does not respond within it is declared crashed.
    #[setting(name = "detect_every", default = "1s", positive, vary = ["500ms"])]
    detection_period: SimDuration,
}

impl ProtocolSpec for UniformAllAckSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "UniformAllAck",
        description: "uniform reliable multicast: deliver once all correct nodes have relayed",
        messages: MessageComplexity::Exact(&[
            MessageCost::new("n*(n-1)", "n*n", "2").kinds(&["Data"])
        ]),
        source: "CGR 3.4",
        layers: &["UniformAllAck", "BestEffortMulticast", "PerfectDetector"],
        is_synchronous: true,
        template: Template::LONG_DEADLINE,
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Uniform>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        let detector = PerfectDetector::new(self.detection_period);
        UniformAllAck::new().over(BestEffortMulticast::new().beside(detector))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type Layer = UniformAllAck<u8, BestEffort>;

    fn message(origin: u32) -> DataMessage<u8> {
        DataMessage { id: MsgId::new(NodeId(origin), 0), payload: 7 }
    }

    type LowerIndication = Either<Deliver<DataMessage<u8>>, DetectorEvent>;

    fn delivery_from(from: u32, data: DataMessage<u8>) -> LowerIndication {
        Either::Left(Deliver { origin: NodeId(from), payload: data })
    }

    fn crash(node: u32) -> LowerIndication {
        Either::Right(DetectorEvent::Suspect(NodeId(node)))
    }

    fn deliver_effect(origin: u32) -> Effect<Layer> {
        Effect::Indicate(Deliver { origin: NodeId(origin), payload: 7 })
    }

    fn relay_effect(data: DataMessage<u8>) -> Effect<Layer> {
        Effect::Request(Either::Left(Multicast(data)))
    }

    #[test]
    fn delivers_after_all_processes_relay() {
        let mut harness = TestHarness::new(Layer::new());
        let first = harness.indication(delivery_from(1, message(1))).effects();
        assert_eq!(first, [relay_effect(message(1))]);
        assert_eq!(harness.indication(delivery_from(0, message(1))).effects(), []);
        assert_eq!(harness.indication(delivery_from(2, message(1))).effects(), [deliver_effect(1)]);
        assert_eq!(harness.indication(delivery_from(2, message(1))).effects(), []);
    }

    /// URB1 Validity: delivery does not wait for a crashed process, whether the crash is detected
    /// before or after the message arrives.
    #[test]
    fn crash_detection_unblocks_pending_messages() {
        let mut harness = TestHarness::new(Layer::new());
        harness.request(Multicast(7)).effects();
        harness.indication(delivery_from(0, message(0))).indication(delivery_from(1, message(0)));
        assert_eq!(harness.effects(), []);
        assert_eq!(harness.indication(crash(2)).effects(), [deliver_effect(0)]);

        harness.indication(delivery_from(1, message(1)));
        assert_eq!(harness.effects(), [relay_effect(message(1))]);
        assert_eq!(harness.indication(delivery_from(0, message(1))).effects(), [deliver_effect(1)]);
        assert_eq!(harness.layer.acks.pending_ids(), []);
    }
}
