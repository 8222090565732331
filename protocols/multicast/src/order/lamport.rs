//! Total-order multicast with Lamport timestamps. A process delivers the oldest message once it has
//! received a later timestamp from every other process.
//!
//! Source: Lamport 1978 (the total ordering of requests); Attiya and Welch 2004, §8.1. Uses FIFO
//! links. Implements total-order multicast (TOB1 to TOB5) if no process crashes. The order also
//! respects causality.
//!
//! Cost: N(N−1) messages per multicast and two message delays. Every receiver sends an
//! acknowledgment to all other processes. The message itself serves as the sender's acknowledgment.
//!
//! Model: no crashes. Delivery stops after the first crash.
//!
//! Limitations: without FIFO links, an acknowledgment can arrive before an older message from the
//! same process. The receiver may then deliver later messages first, which violates total order.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use crate::{Deliver, Multicast, MulticastPort, TotalOrder};

/// A wire message of Lamport total-order multicast. Every message carries its sender's logical
/// clock.
#[payload]
pub enum LamportOrderMessage<P> {
    /// A multicast message.
    #[display("Data{{@{time} {payload}}}")]
    Data {
        /// The sender's logical clock. Together with the sender's ID, it determines the delivery
        /// order.
        time: u64,
        /// The application payload.
        payload: P,
    },
    /// An acknowledgment of a multicast message.
    #[display("Ack{{@{time}}}")]
    Ack {
        /// The logical clock of the acknowledging process, which is greater than the message's
        /// timestamp.
        time: u64,
    },
}

/// Upper bound on valid timestamps. No correct clock reaches this bound, and accepting larger
/// values could overflow every clock.
const TIMESTAMP_LIMIT: u64 = u64::MAX / 2;

/// A position in the total order. Keys are compared by timestamp, and the sender's ID breaks ties.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct OrderKey {
    time: u64,
    origin: NodeId,
}

/// The Lamport total-order multicast layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LamportMulticast<P> {
    clock: u64,
    /// The highest timestamp received from each process.
    latest_timestamps: Vec<u64>,
    /// Undelivered messages in delivery order.
    queue: BTreeMap<OrderKey, P>,
}

impl<P> LamportMulticast<P> {
    /// Creates the layer with its clock at zero.
    #[must_use]
    pub const fn new() -> Self {
        LamportMulticast { clock: 0, latest_timestamps: Vec::new(), queue: BTreeMap::new() }
    }
}

impl<P> Default for LamportMulticast<P> {
    fn default() -> Self {
        LamportMulticast::new()
    }
}

impl<P: Payload> Protocol for LamportMulticast<P> {
    type Offers = MulticastPort<P, TotalOrder>;
    type Needs = Link<LamportOrderMessage<P>, Fifo>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => self.latest_timestamps = vec![0; fx.nodes() as usize],
            Event::Request(Multicast(payload)) => self.on_multicast(payload, fx),
            Event::Indication(Arrival { from, msg }) => self.on_message(from, msg, fx),
        }
    }
}

impl<P: Payload> LamportMulticast<P> {
    fn on_multicast(&mut self, payload: P, fx: &mut impl Effects<Self>) {
        self.clock += 1;
        let time = self.clock;
        let origin = fx.me();
        self.queue.insert(OrderKey { time, origin }, payload.clone());
        fx.send(Group::Others, LamportOrderMessage::Data { time, payload });
        self.deliver(fx);
    }

    fn on_message(
        &mut self,
        from: NodeId,
        msg: LamportOrderMessage<P>,
        fx: &mut impl Effects<Self>,
    ) {
        let (LamportOrderMessage::Data { time, .. } | LamportOrderMessage::Ack { time }) = msg;
        let in_order =
            (self.latest_timestamps.get(from.index())).is_some_and(|latest| *latest < time);
        if !in_order {
            // Over FIFO links, the timestamps from one process strictly increase.
            fx.mark("lamport_out_of_order");
        }
        if time > TIMESTAMP_LIMIT || from.index() >= self.latest_timestamps.len() {
            return fx.mark("lamport_rejected");
        }
        let latest = &mut self.latest_timestamps[from.index()];
        *latest = time.max(*latest);
        self.clock = time.max(self.clock);
        if let LamportOrderMessage::Data { payload, .. } = msg {
            self.clock += 1;
            let origin = from;
            self.queue.insert(OrderKey { time, origin }, payload);
            fx.send(Group::Others, LamportOrderMessage::Ack { time: self.clock });
        }
        self.deliver(fx);
    }

    /// Delivers messages from the head of the queue while they are stable, that is, while no
    /// process can still send an earlier message.
    fn deliver(&mut self, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        while let Some((key, _)) = self.queue.first_key_value() {
            let key = *key;
            let mut others = (0..).map(NodeId).zip(&self.latest_timestamps);
            // No later timestamp is needed from the message's sender, because the message itself
            // counts as that sender's acknowledgment.
            let is_stable = others.all(|(origin, time)| {
                let time = *time;
                origin == me || origin == key.origin || OrderKey { time, origin } > key
            });
            if !is_stable {
                return;
            }
            if let Some(payload) = self.queue.remove(&key) {
                let origin = key.origin;
                fx.indicate(Deliver { origin, payload });
            }
        }
    }
}

/// The settings of `LamportMulticast`, which has no parameters.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    lamport_out_of_order = "a message arrived out of timestamp order",
    lamport_rejected = "a message had an invalid timestamp"
)]
pub struct LamportMulticastSettings;

impl ProtocolSpec for LamportMulticastSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LamportMulticast",
        description: "total order multicast by Lamport timestamps",
        messages: MessageComplexity::Exact(&[MessageCost::new("n*(n-1)", "n*(n-1)", "2")]),
        source: "Lamport 1978",
        layers: &["LamportMulticast"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, TotalOrder>;
    type Links = Fifo;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::NO_CRASH.into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        LamportMulticast::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type Layer = LamportMulticast<char>;

    fn setup() -> TestHarness<Layer> {
        let mut harness = TestHarness::new(Layer::new());
        harness.boot();
        harness
    }

    fn data(from: u32, time: u64, payload: char) -> Arrival<LamportOrderMessage<char>> {
        let from = NodeId(from);
        let msg = LamportOrderMessage::Data { time, payload };
        Arrival { from, msg }
    }

    fn ack(from: u32, time: u64) -> Arrival<LamportOrderMessage<char>> {
        let from = NodeId(from);
        let msg = LamportOrderMessage::Ack { time };
        Arrival { from, msg }
    }

    fn send_effect(msg: LamportOrderMessage<char>) -> Effect<Layer> {
        Effect::Request(Transmit { to: Group::Others, msg })
    }

    fn deliver_effect(origin: u32, payload: char) -> Effect<Layer> {
        let origin = NodeId(origin);
        Effect::Indicate(Deliver { origin, payload })
    }

    /// A local message is delivered once all other processes have acknowledged it.
    #[test]
    fn delivers_after_all_acknowledgments() {
        let mut harness = setup();
        let sent = harness.request(Multicast('x')).effects();
        let payload = 'x';
        assert_eq!(sent, [send_effect(LamportOrderMessage::Data { time: 1, payload })]);
        assert_eq!(harness.indication(ack(1, 2)).effects(), []);
        assert_eq!(harness.indication(ack(2, 2)).effects(), [deliver_effect(0, 'x')]);
    }

    /// The message serves as its sender's acknowledgment, so in a group of three only one more
    /// acknowledgment is needed.
    #[test]
    fn message_counts_as_sender_acknowledgment() {
        let mut harness = setup();
        let effects = harness.indication(data(1, 1, 'x')).effects();
        assert_eq!(effects, [send_effect(LamportOrderMessage::Ack { time: 2 })]);
        assert_eq!(harness.indication(ack(2, 2)).effects(), [deliver_effect(1, 'x')]);
    }

    /// TOB5 (total order): for equal timestamps, the lower process ID comes first, regardless of
    /// arrival order.
    #[test]
    fn sender_id_breaks_timestamp_ties() {
        let mut harness = setup();
        harness.indication(data(2, 1, 'b')).effects();
        let effects = harness.indication(data(1, 1, 'a')).effects();
        let acknowledgment = send_effect(LamportOrderMessage::Ack { time: 3 });
        assert_eq!(effects, [acknowledgment, deliver_effect(1, 'a')]);
        assert_eq!(harness.indication(ack(1, 2)).effects(), [deliver_effect(2, 'b')]);
    }

    /// Without FIFO links, node 1's acknowledgment makes the queue look stable while an older
    /// message from node 1 is still in flight.
    #[test]
    fn detects_ack_reordered_before_data() {
        let mut harness = setup();
        harness.request(Multicast('x')).effects();
        harness.indication(ack(2, 2));
        assert_eq!(harness.indication(ack(1, 2)).effects(), [deliver_effect(0, 'x')]);
        harness.marks();
        // Node 1 sent this message before its acknowledgment. The message has the same timestamp as
        // 'x', so the sender IDs determine the order.
        harness.indication(data(1, 1, 'y'));
        assert_eq!(harness.marks(), ["lamport_out_of_order"]);
    }

    #[test]
    fn rejects_timestamp_above_limit() {
        let mut harness = setup();
        assert_eq!(harness.indication(data(1, u64::MAX, 'x')).effects(), []);
        assert_eq!(harness.marks(), ["lamport_rejected"]);
    }
}
