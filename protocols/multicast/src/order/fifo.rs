//! FIFO-order multicast with sequence numbers. Each sender's messages are delivered in the order in
//! which they were multicast.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.12. Uses reliable multicast. Implements
//! FIFO-order reliable multicast (FRB1 to FRB5).
//!
//! Cost: the same number of messages and message delays as the underlying multicast, plus one
//! sequence number per message.
//!
//! Model: same as the underlying multicast.
//!
//! Limitations: over best-effort multicast, a message can be lost when its sender crashes. The gap
//! permanently blocks all later messages from that sender. Sequence numbers are not persisted, so
//! after a restart they no longer match the numbers that receivers expect.

use alloc::collections::BTreeMap;
use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use crate::any::{COSTS, MULTICAST_LAYER, WRONG_MULTICAST_PROTOCOL};
use crate::eager::DELIVERED_VIA_RELAY;
use crate::{AnyMulticast, Deliver, FifoOrder, Multicast, MulticastKind, MulticastPort, Reliable};

/// The wire message of FIFO multicast: a payload with a per-sender sequence number.
#[payload]
#[serde(rename = "Data")]
#[display("Data{{#{seq} {payload}}}")]
pub struct FifoMessage<P> {
    /// The sender's sequence number, starting at 0.
    pub seq: u32,
    /// The application payload.
    pub payload: P,
}

/// The FIFO multicast layer of one process, over a multicast with guarantee `G`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FifoMulticast<P, G> {
    /// Sequence number of the next local multicast (`lsn` in the book).
    next_seq: u32,
    origins: BTreeMap<NodeId, HoldBackQueue<P>>,
    guarantee: PhantomData<fn() -> G>,
}

/// The hold-back queue for one sender.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct HoldBackQueue<P> {
    /// Sequence number of the next message to deliver.
    next: u32,
    /// Messages that arrived out of order, by sequence number.
    pending: BTreeMap<u32, P>,
}

impl<P, G> FifoMulticast<P, G> {
    /// Creates the layer with no pending messages.
    #[must_use]
    pub const fn new() -> Self {
        FifoMulticast { next_seq: 0, origins: BTreeMap::new(), guarantee: PhantomData }
    }
}

impl<P, G> Default for FifoMulticast<P, G> {
    fn default() -> Self {
        FifoMulticast::new()
    }
}

impl<P: Payload, G: AtLeast<Reliable>> Protocol for FifoMulticast<P, G> {
    type Offers = MulticastPort<P, FifoOrder>;
    type Needs = MulticastPort<FifoMessage<P>, G>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Multicast(payload)) => {
                let seq = self.next_seq;
                self.next_seq += 1;
                fx.request(Multicast(FifoMessage { seq, payload }));
            }
            Event::Indication(Deliver { origin, payload }) => self.on_data(origin, payload, fx),
        }
    }
}

impl<P: Payload, G: AtLeast<Reliable>> FifoMulticast<P, G> {
    fn on_data(&mut self, origin: NodeId, data: FifoMessage<P>, fx: &mut impl Effects<Self>) {
        let queue = self
            .origins
            .entry(origin)
            .or_insert_with(|| HoldBackQueue { next: 0, pending: BTreeMap::new() });
        // Reject old messages. Also reject `u32::MAX`, whose successor would overflow.
        if data.seq < queue.next || data.seq == u32::MAX {
            return fx.mark("fifo_sequence_rejected");
        }
        if data.seq > queue.next {
            fx.mark("fifo_waited");
        }
        queue.pending.insert(data.seq, data.payload);
        while let Some(payload) = queue.pending.remove(&queue.next) {
            queue.next += 1;
            fx.indicate(Deliver { origin, payload });
        }
    }
}

/// The settings of `FifoMulticast`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    fifo_waited = "a message arrived out of order and was buffered",
    fifo_sequence_rejected = "a message had a duplicate or invalid sequence number",
    WRONG_MULTICAST_PROTOCOL,
    DELIVERED_VIA_RELAY
)]
pub struct FifoMulticastSettings {
    /// Underlying multicast protocol.
    #[setting(name = "over", default = Eager)]
    multicast: MulticastKind,
}

impl ProtocolSpec for FifoMulticastSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "FifoMulticast",
        description: "FIFO multicast with sequence numbers",
        messages: MessageComplexity::Exact(COSTS),
        source: "CGR 3.12",
        layers: &["FifoMulticast", MULTICAST_LAYER],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, FifoOrder>;
    type Links = Reliable;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        self.multicast.fault_tolerance(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        FifoMulticast::<_, Reliable>::new().over(AnyMulticast::new(self.multicast))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    fn data(origin: u32, seq: u32, payload: char) -> Deliver<FifoMessage<char>> {
        Deliver { origin: NodeId(origin), payload: FifoMessage { seq, payload } }
    }

    fn deliver_effect(origin: u32, payload: char) -> Effect<FifoMulticast<char, Reliable>> {
        Effect::Indicate(Deliver { origin: NodeId(origin), payload })
    }

    #[test]
    fn assigns_consecutive_sequence_numbers() {
        let mut harness = TestHarness::new(FifoMulticast::<char, Reliable>::new());
        for (seq, payload) in [(0, 'a'), (1, 'b')] {
            assert_eq!(
                harness.request(Multicast(payload)).effects(),
                [Effect::Request(Multicast(FifoMessage { seq, payload }))]
            );
        }
    }

    /// FRB5 (FIFO delivery): out-of-order messages are held back, independently for each sender.
    #[test]
    fn holds_back_out_of_order_messages() {
        let mut harness = TestHarness::new(FifoMulticast::<char, Reliable>::new());
        assert_eq!(harness.indication(data(1, 1, 'b')).effects(), []);
        assert_eq!(harness.indication(data(1, 2, 'c')).effects(), []);
        assert_eq!(harness.marks(), ["fifo_waited", "fifo_waited"]);
        assert_eq!(harness.indication(data(2, 0, 'x')).effects(), [deliver_effect(2, 'x')]);
        assert_eq!(
            harness.indication(data(1, 0, 'a')).effects(),
            [deliver_effect(1, 'a'), deliver_effect(1, 'b'), deliver_effect(1, 'c')]
        );
    }

    #[test]
    fn rejects_old_and_maximum_sequence_numbers() {
        let mut harness = TestHarness::new(FifoMulticast::<char, Reliable>::new());
        harness.indication(data(1, 0, 'a')).effects();
        for seq in [0, u32::MAX] {
            assert_eq!(harness.indication(data(1, seq, 'z')).effects(), []);
            assert_eq!(harness.marks(), ["fifo_sequence_rejected"]);
        }
    }
}
