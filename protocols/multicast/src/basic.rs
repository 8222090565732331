//! Basic Broadcast. The sender sends the message once to every process.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.1. Uses reliable links. Implements best-effort
//! multicast (BEB1 to BEB3).
//!
//! Cost: N−1 messages per multicast (N including the message to self) and one message delay.
//!
//! Model: any number of crashes.
//!
//! Limitations: there is no agreement. If the sender crashes mid-multicast, some correct processes
//! deliver the message and others never do.

use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::text::Text;

use crate::{BestEffort, Deliver, Multicast, MulticastPort};

/// The stateless best-effort multicast layer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct BestEffortMulticast<P, Q>(PhantomData<fn() -> (P, Q)>);

impl<P, Q> BestEffortMulticast<P, Q> {
    /// Creates the layer.
    #[must_use]
    pub const fn new() -> Self {
        BestEffortMulticast(PhantomData)
    }
}

impl<P: Payload, Q: AtLeast<Reliable>> Protocol for BestEffortMulticast<P, Q> {
    type Offers = MulticastPort<P, BestEffort>;
    type Needs = Link<P, Q>;
    type Timer = Never;
    type Disk = ();

    #[inline(always)] // The handler only forwards events.
    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Multicast(payload)) => fx.send(Group::All, payload),
            Event::Indication(Arrival { from, msg }) => {
                fx.indicate(Deliver { origin: from, payload: msg })
            }
        }
    }
}

/// The settings of `BestEffortMulticast`, which has no parameters.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub struct BestEffortMulticastSettings;

impl ProtocolSpec for BestEffortMulticastSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "BestEffortMulticast",
        description: "best-effort multicast: send to every node once",
        messages: MessageComplexity::Exact(&[MessageCost::new("n-1", "n", "1")]),
        source: "CGR 3.1",
        layers: &["BestEffortMulticast"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, BestEffort>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        BestEffortMulticast::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    #[test]
    fn sends_to_all_and_delivers_on_receipt() {
        let mut harness = TestHarness::new(BestEffortMulticast::<u8, Reliable>::new());
        let sent = harness.boot().request(Multicast(7)).effects();
        assert_eq!(sent, [Effect::Request(Transmit { to: Group::All, msg: 7 })]);
        let indications = harness.indication(Arrival { from: NodeId(2), msg: 7 }).effects();
        assert_eq!(indications, [Effect::Indicate(Deliver { origin: NodeId(2), payload: 7 })]);
    }
}
