//! Eager Reliable Broadcast. Every process relays each message on first receipt.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.3. Uses best-effort multicast. Implements
//! reliable multicast (RB1 to RB4).
//!
//! Cost: N²−1 messages per multicast in the book's version, or N(N−1) if the originator delivers
//! immediately and sends only once. Delivery takes one message delay without failures.
//!
//! Model: crash-stop, any number of crashes, no failure detector.
//!
//! Limitations: agreement is not uniform. A process may deliver a message and crash before it
//! relays the message, which violates URB4.

use core::marker::PhantomData;

use base::seen::SeenSet;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use super::BestEffortMulticast;
use crate::{BestEffort, Deliver, Multicast, MulticastPort, Reliable};

/// A payload with its message ID: the `DATA` message of the multicast algorithms.
#[payload]
#[serde(rename = "Data")]
#[display("Data{{{id} {payload}}}")]
pub struct DataMessage<P> {
    /// The original sender and its sequence number for this message.
    pub id: MsgId,
    /// The application payload.
    pub payload: P,
}

impl<P: Clone> DataMessage<P> {
    /// Returns the indication that delivers this message.
    pub fn deliver(&self) -> Deliver<P> {
        Deliver { origin: self.id.origin, payload: self.payload.clone() }
    }
}

/// Controls when the originator delivers its own message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum Originator {
    /// The originator delivers immediately and sends once. A multicast takes N(N−1) messages.
    Immediate,
    /// As in the book, the originator delivers its own message on receipt, and relays it as every
    /// other process does. A multicast takes N²−1 messages.
    Textbook,
}

/// The eager reliable multicast layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EagerMulticast<P> {
    originator: Originator,
    relay: bool,
    ids: MsgIdGenerator,
    delivered: SeenSet,
    payload: PhantomData<fn() -> P>,
}

impl<P> EagerMulticast<P> {
    /// Creates the layer with no delivered messages. Without `relay`, it is only best-effort, and
    /// violates agreement if the sender crashes mid-multicast.
    #[must_use]
    pub const fn new(originator: Originator, relay: bool) -> Self {
        EagerMulticast {
            originator,
            relay,
            ids: MsgIdGenerator::new(),
            delivered: SeenSet::new(),
            payload: PhantomData,
        }
    }
}

impl<P: Payload> Protocol for EagerMulticast<P> {
    type Offers = MulticastPort<P, Reliable>;
    type Needs = MulticastPort<DataMessage<P>, BestEffort>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => self.on_multicast(payload, fx),
            Event::Indication(Deliver { origin: from, payload: data }) => {
                self.on_data(from, data, fx)
            }
        }
    }
}

impl<P: Payload> EagerMulticast<P> {
    fn on_multicast(&mut self, payload: P, fx: &mut impl Effects<Self>) {
        let id = self.ids.next(fx.me());
        let data = DataMessage { id, payload };
        if self.originator == Originator::Immediate {
            self.delivered.insert(id);
            fx.indicate(data.deliver());
        }
        fx.request(Multicast(data));
    }

    fn on_data(&mut self, from: NodeId, data: DataMessage<P>, fx: &mut impl Effects<Self>) {
        if !self.delivered.insert(data.id) {
            return;
        }
        if from != data.id.origin {
            // The first copy came from a relaying process instead of the original sender.
            fx.mark("delivered_via_relay");
        }
        // Deliver before relaying, as in the book. The process may crash between the two steps.
        fx.indicate(data.deliver());
        if self.relay {
            fx.request(Multicast(data));
        }
    }
}

/// The mark for a message that first arrived from a relay.
pub(super) const DELIVERED_VIA_RELAY: MarkInfo = MarkInfo {
    name: "delivered_via_relay",
    description: "the first copy of a message came from a relay instead of the sender",
};

/// The settings of `EagerMulticast`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(DELIVERED_VIA_RELAY)]
pub struct EagerMulticastSettings {
    /// Whether a node relays a message on first receipt.
    #[setting(default = true)]
    relay: bool,
    /// Whether the sender delivers immediately and sends once, or also relays its own copy as in
    /// the textbook.
    #[setting(default = Immediate, vary = [Textbook])]
    originator: Originator,
}

impl ProtocolSpec for EagerMulticastSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "EagerMulticast",
        description: "reliable multicast: relay each message on first receipt",
        messages: MessageComplexity::Exact(&[
            MessageCost::new("n*(n-1)", "n*n", "1"),
            MessageCost::new("n*n-1", "n*(n+1)", "1").arguments("originator: Textbook"),
        ]),
        source: "CGR 3.3",
        layers: &["EagerMulticast", "BestEffortMulticast"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Reliable>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        EagerMulticast::new(self.originator, self.relay).over(BestEffortMulticast::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    fn message(origin: u32) -> DataMessage<u8> {
        DataMessage { id: MsgId::new(NodeId(origin), 0), payload: 7 }
    }

    fn delivery_from(from: u32, data: DataMessage<u8>) -> Deliver<DataMessage<u8>> {
        Deliver { origin: NodeId(from), payload: data }
    }

    /// RB2 No duplication: a duplicate has no effect.
    #[test]
    fn delivers_and_relays_once() {
        let mut harness = TestHarness::new(EagerMulticast::new(Originator::Immediate, true));
        let first = harness.boot().indication(delivery_from(1, message(1))).effects();
        let delivered = Effect::Indicate(Deliver { origin: NodeId(1), payload: 7 });
        assert_eq!(first, [delivered, Effect::Request(Multicast(message(1)))]);
        assert_eq!(harness.indication(delivery_from(2, message(1))).effects(), []);
    }

    /// The two variants of Alg. 3.3 differ only in how the originator handles its own message.
    #[test]
    fn originator_delivers_once_in_both_variants() {
        let delivered = Effect::Indicate(Deliver { origin: NodeId(0), payload: 7 });
        let sent = Effect::Request(Multicast(message(0)));

        let mut immediate = TestHarness::new(EagerMulticast::new(Originator::Immediate, true));
        assert_eq!(immediate.request(Multicast(7)).effects(), [delivered.clone(), sent.clone()]);
        assert_eq!(immediate.indication(delivery_from(0, message(0))).effects(), []);

        let mut literal = TestHarness::new(EagerMulticast::new(Originator::Textbook, true));
        assert_eq!(literal.request(Multicast(7)).effects(), core::slice::from_ref(&sent));
        assert_eq!(literal.indication(delivery_from(0, message(0))).effects(), [delivered, sent]);
    }

    #[test]
    fn marks_message_first_received_from_relay() {
        let mut harness = TestHarness::new(EagerMulticast::new(Originator::Immediate, true));
        assert_eq!(
            harness.indication(delivery_from(2, message(1))).marks(),
            ["delivered_via_relay"]
        );
        assert_eq!(harness.indication(delivery_from(1, message(1))).marks(), [""; 0]);
    }
}
