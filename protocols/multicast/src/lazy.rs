//! Lazy Reliable Broadcast. A process relays a message only if its original sender has crashed.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.2. Uses best-effort multicast and a perfect
//! failure detector. Implements reliable multicast (RB1 to RB4).
//!
//! Cost: without failures, N−1 messages per multicast (N including the message to self) and one
//! message delay. In the worst case, N(N−1) messages and N delays. Heartbeats are not included.
//!
//! Model: fail-stop, any number of crashes.
//!
//! Limitations: if a sender crashes mid-multicast and the crash is never detected, its message is
//! not relayed, which violates RB4. A false suspicion only costs extra messages. Agreement is not
//! uniform: a process may deliver a message and crash before any other process has received it,
//! which violates URB4.
//!
//! As in the book, memory grows with every message. The processes must keep a sender's messages
//! because the sender may crash at any time, and they do not know which messages have been received
//! everywhere. A message is discarded once it has been relayed.

use alloc::collections::{BTreeMap, BTreeSet};
use core::marker::PhantomData;

use base::seen::SeenSet;
use detectors::{Accurate, Detector, DetectorEvent, PROCESS_DETECTED, PerfectDetector};
use kernel::prelude::*;
use kernel::text::Text;

use super::BestEffortMulticast;
use super::eager::{DELIVERED_VIA_RELAY, DataMessage};
use crate::{BestEffort, Deliver, Multicast, MulticastPort, Reliable};

/// The lazy reliable multicast layer of one process.
///
/// Records the mark `delivered_via_relay` when a message is first received from a relay.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LazyMulticast<P, G> {
    ids: MsgIdGenerator,
    delivered: SeenSet,
    /// Delivered messages, kept for relaying in case their origin crashes.
    retained: BTreeMap<MsgId, P>,
    crashed: BTreeSet<NodeId>,
    lower_guarantee: PhantomData<fn() -> G>,
}

impl<P, G> LazyMulticast<P, G> {
    /// Creates the layer with no delivered messages.
    #[must_use]
    pub const fn new() -> Self {
        LazyMulticast {
            ids: MsgIdGenerator::new(),
            delivered: SeenSet::new(),
            retained: BTreeMap::new(),
            crashed: BTreeSet::new(),
            lower_guarantee: PhantomData,
        }
    }
}

impl<P, G> Default for LazyMulticast<P, G> {
    fn default() -> Self {
        LazyMulticast::new()
    }
}

impl<P: Payload, G: AtLeast<BestEffort>> Protocol for LazyMulticast<P, G> {
    type Offers = MulticastPort<P, Reliable>;
    type Needs = EitherPort<MulticastPort<DataMessage<P>, G>, Detector<Accurate>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => self.on_multicast(payload, fx),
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

impl<P: Payload, G: AtLeast<BestEffort>> LazyMulticast<P, G> {
    fn on_multicast(&mut self, payload: P, fx: &mut impl Effects<Self>) {
        let id = self.ids.next(fx.me());
        fx.request(Either::Left(Multicast(DataMessage { id, payload })));
    }

    fn on_data(&mut self, from: NodeId, data: DataMessage<P>, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let origin = data.id.origin;
        if !self.delivered.insert(data.id) {
            return;
        }
        if from != origin {
            fx.mark("delivered_via_relay");
        }
        fx.indicate(data.deliver());
        if self.crashed.contains(&origin) {
            fx.request(Either::Left(Multicast(data)));
        } else if origin != me {
            self.retained.insert(data.id, data.payload);
        }
    }

    fn on_crash(&mut self, node: NodeId, fx: &mut impl Effects<Self>) {
        self.crashed.insert(node);
        let first = MsgId::new(node, 0);
        let last = MsgId { origin: node, incarnation: u32::MAX, seq: u32::MAX };
        while let Some((id, _)) = self.retained.range(first..=last).next() {
            let id = *id;
            if let Some(payload) = self.retained.remove(&id) {
                fx.request(Either::Left(Multicast(DataMessage { id, payload })));
            }
        }
    }
}

/// The settings of `LazyMulticast`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(PROCESS_DETECTED, DELIVERED_VIA_RELAY)]
pub struct LazyMulticastSettings {
    /// Period of the failure detector; a node that does not respond within it is declared crashed.
    #[setting(name = "detect_every", default = "1s", positive, vary = ["500ms"])]
    detection_period: SimDuration,
}

impl ProtocolSpec for LazyMulticastSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LazyMulticast",
        description: "reliable multicast: relay only the messages of crashed senders",
        messages: MessageComplexity::Exact(&[MessageCost::new("n-1", "n", "1").kinds(&["Data"])]),
        source: "CGR 3.2",
        layers: &["LazyMulticast", "BestEffortMulticast", "PerfectDetector"],
        is_synchronous: true,
        template: Template::LONG_DEADLINE,
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Reliable>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        let detector = PerfectDetector::new(self.detection_period);
        LazyMulticast::new().over(BestEffortMulticast::new().beside(detector))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type Layer = LazyMulticast<u8, BestEffort>;
    type LowerIndication = Either<Deliver<DataMessage<u8>>, DetectorEvent>;

    fn message(origin: u32, seq: u32) -> DataMessage<u8> {
        DataMessage { id: MsgId::new(NodeId(origin), seq), payload: 7 }
    }

    fn delivery_from(from: u32, data: DataMessage<u8>) -> LowerIndication {
        Either::Left(Deliver { origin: NodeId(from), payload: data })
    }

    fn suspicion(node: u32) -> LowerIndication {
        Either::Right(DetectorEvent::Suspect(NodeId(node)))
    }

    fn deliver_effect(origin: u32) -> Effect<Layer> {
        Effect::Indicate(Deliver { origin: NodeId(origin), payload: 7 })
    }

    fn multicast_effect(data: DataMessage<u8>) -> Effect<Layer> {
        Effect::Request(Either::Left(Multicast(data)))
    }

    /// Without failures, only the original sender sends a message.
    #[test]
    fn does_not_relay_for_correct_senders() {
        let mut harness = TestHarness::new(Layer::new());
        assert_eq!(harness.request(Multicast(7)).effects(), [multicast_effect(message(0, 0))]);
        assert_eq!(
            harness.indication(delivery_from(0, message(0, 0))).effects(),
            [deliver_effect(0)]
        );
        assert_eq!(
            harness.indication(delivery_from(1, message(1, 0))).effects(),
            [deliver_effect(1)]
        );
        assert_eq!(harness.indication(suspicion(2)).effects(), []);
        assert_eq!(harness.indication(delivery_from(1, message(1, 0))).effects(), []);
    }

    /// RB4 Agreement: each message of a crashed process is relayed once, whether it arrives before
    /// or after the crash is detected.
    #[test]
    fn relays_and_discards_messages_of_crashed_sender() {
        let mut harness = TestHarness::new(Layer::new());
        harness
            .indication(delivery_from(1, message(1, 0)))
            .indication(delivery_from(1, message(1, 1)))
            .indication(delivery_from(2, message(2, 0)))
            .effects();
        let relays = harness.indication(suspicion(1)).effects();
        assert_eq!(relays, [multicast_effect(message(1, 0)), multicast_effect(message(1, 1))]);
        assert_eq!(harness.layer.retained.len(), 1, "only the message from process 2 remains");

        let late_effects = harness.indication(delivery_from(2, message(1, 2))).effects();
        assert_eq!(late_effects, [deliver_effect(1), multicast_effect(message(1, 2))]);
        assert_eq!(harness.marks(), ["delivered_via_relay"]);
        assert_eq!(harness.layer.retained.len(), 1);
    }
}
