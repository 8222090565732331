//! Lazy Probabilistic Broadcast. The sender sends each message once, unreliably, to all processes.
//! A process that detects a gap in the sequence numbers gossips a retransmission request.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.10 and 3.11. Uses fair-loss links. Implements
//! probabilistic multicast (PB1 to PB3) and delivers each sender's messages in FIFO order.
//!
//! Cost: n−1 messages per multicast and one message delay without loss. While a message is missing,
//! each later message from the same sender triggers up to k + k² + … + k^R requests for the missing
//! one. A process that stored the message retransmits it once per request.
//!
//! Model: loss and crashes reduce the fraction of processes reached. A message that cannot be
//! recovered is skipped after a timeout.
//!
//! Limitations: only a later message reveals a loss, so a sender's last message is never requested.
//! Each incarnation of a sender has its own sequence.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use base::MAX_COUNT;
use base::peer_sampling::send_to_random_neighbors;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;
use multicast::{Multicast, MulticastPort, Probabilistic};

use super::data::Data;

/// Maximum number of messages stored for retransmission. `MAX_PENDING` limits the out-of-order
/// messages per sender.
const MAX_STORED: usize = 256;
const MAX_PENDING: usize = 64;
/// Maximum length of a gap. Older missing messages are skipped immediately.
const MAX_GAP: u32 = 64;

/// Settings for the recovery phase of lazy probabilistic multicast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[marks(
    gossip_gap_skipped = "a missing message did not arrive in time and was skipped",
    BUFFER_OVERFLOW
)]
pub struct LazyProbabilisticSettings {
    /// Number of peers that each node gossips to.
    ///
    /// This is k in the book. It applies to each round of a request.
    #[setting(default = 3, range = 1..=MAX_COUNT, vary = [4, 6])]
    pub fanout: u32,
    /// Number of rounds for which a request is forwarded.
    ///
    /// This is R in the book.
    #[setting(default = 2, range = 1..=20, vary = [1, 3])]
    pub rounds: u32,
    /// Probability that a node stores a message for retransmission (1 - alpha in CGR).
    #[setting(name = "store", default = 0.5, vary = [0.9, 1.0])]
    pub store_probability: Probability,
    /// Time to wait for a missing message.
    ///
    /// The message is skipped after this time.
    #[setting(default = "200ms", positive, vary = ["100ms", "50ms"])]
    pub timeout: SimDuration,
}

/// A wire message of lazy probabilistic multicast.
#[payload]
pub enum LazyMessage<P> {
    /// A multicast message or its retransmission.
    Data(Data<P>),
    /// A retransmission request.
    #[display("Request{{{id} by {requester} rounds {rounds}}}")]
    Request {
        /// The process that is missing the message.
        requester: NodeId,
        /// ID of the missing message.
        id: MsgId,
        /// Number of remaining rounds for which the request is forwarded.
        rounds: u32,
    },
}

/// The timeout for the gap that precedes the message with this ID.
#[payload(Copy)]
#[display("gap below {_0}")]
pub struct GapTimer(pub MsgId);

/// Delivery state for one sender.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct SenderState<P> {
    /// The sender and its incarnation.
    origin: (NodeId, u32),
    /// Sequence number of the next message to deliver.
    next_seq: u32,
    /// Out-of-order messages, sorted by sequence number.
    pending: Vec<(u32, P)>,
}

/// The lazy probabilistic multicast layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LazyProbabilistic<P> {
    settings: LazyProbabilisticSettings,
    ids: MsgIdGenerator,
    /// Per-sender state, sorted by origin.
    senders: Vec<SenderState<P>>,
    /// Messages stored for retransmission, oldest first.
    stored_messages: VecDeque<Data<P>>,
}

impl<P> LazyProbabilistic<P> {
    /// Creates the layer with no stored or pending messages.
    #[must_use]
    pub const fn new(settings: LazyProbabilisticSettings) -> Self {
        LazyProbabilistic {
            settings,
            ids: MsgIdGenerator::new(),
            senders: Vec::new(),
            stored_messages: VecDeque::new(),
        }
    }
}

impl<P: Payload> Protocol for LazyProbabilistic<P> {
    type Offers = MulticastPort<P, Probabilistic>;
    type Needs = Link<LazyMessage<P>, FairLoss>;
    type Timer = GapTimer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => {
                let id = self.ids.next(fx.me());
                let data = Data { id, payload };
                fx.send(Group::Others, LazyMessage::Data(data.clone()));
                self.on_data(id.origin, data, fx);
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                LazyMessage::Data(data) => self.on_data(from, data, fx),
                LazyMessage::Request { requester, id, rounds } => {
                    self.on_request(requester, id, rounds, fx)
                }
            },
            Event::Timer(GapTimer(id)) => self.skip_gap(id, fx),
        }
    }
}

impl<P: Payload> LazyProbabilistic<P> {
    fn on_data(&mut self, from: NodeId, data: Data<P>, fx: &mut impl Effects<Self>) {
        let id = data.id;
        let seq = data.id.seq;
        // No correct sender reaches `u32::MAX`, and its successor would overflow.
        if seq == u32::MAX {
            return;
        }
        // First stop waiting for missing messages that are more than `MAX_GAP` behind `seq`. This
        // frees buffer space.
        self.deliver(id, seq.saturating_sub(MAX_GAP), fx);
        let sender = self.sender_state(id);
        let find_pending =
            |number: u32| sender.pending.binary_search_by_key(&number, |(seq, _)| *seq);
        let (Err(index), true) = (find_pending(seq), seq >= sender.next_seq) else {
            return;
        };
        // The next expected message is accepted even if the buffer is full, because it unblocks the
        // rest.
        if sender.pending.len() >= MAX_PENDING && seq != sender.next_seq {
            fx.mark("gossip_buffer_full");
            return;
        }
        sender.pending.insert(index, (seq, data.payload.clone()));
        // Store only messages received directly from their origin, not retransmissions by peers.
        if from == id.origin && fx.chance("store", self.settings.store_probability) {
            if self.stored_messages.len() == MAX_STORED {
                self.stored_messages.pop_front();
            }
            self.stored_messages.push_back(data);
        }
        self.deliver(id, 0, fx);
        self.request_missing(id, fx);
    }

    fn request_missing(&mut self, received: MsgId, fx: &mut impl Effects<Self>) {
        let LazyProbabilisticSettings { fanout, rounds, timeout, .. } = self.settings;
        let seq = received.seq;
        let sender = self.sender_state(received);
        if seq < sender.next_seq {
            return;
        }
        let find_pending =
            |number: u32| sender.pending.binary_search_by_key(&number, |(seq, _)| *seq);
        let missing: Vec<u32> =
            (sender.next_seq..seq).filter(|number| find_pending(*number).is_err()).collect();
        for seq in missing {
            let request = LazyMessage::Request {
                requester: fx.me(),
                id: MsgId { seq, ..received },
                rounds: rounds - 1,
            };
            send_to_random_neighbors(fx, fanout, &request);
        }
        fx.arm(GapTimer(received), timeout);
    }

    fn on_request(
        &mut self,
        requester: NodeId,
        id: MsgId,
        rounds: u32,
        fx: &mut impl Effects<Self>,
    ) {
        if let Some(data) = self.stored_messages.iter().find(|data| data.id == id) {
            fx.send(requester, LazyMessage::Data(data.clone()));
        } else if rounds > 0 {
            // Cap the untrusted round count. No correct process exceeds the configured value.
            let rounds = (rounds - 1).min(self.settings.rounds);
            send_to_random_neighbors(
                fx,
                self.settings.fanout,
                &LazyMessage::Request { requester, id, rounds },
            );
        }
    }

    /// Handles a gap timeout by skipping the messages that are still missing before `id`.
    fn skip_gap(&mut self, id: MsgId, fx: &mut impl Effects<Self>) {
        if self.sender_state(id).next_seq < id.seq {
            fx.mark("gossip_gap_skipped");
            self.deliver(id, id.seq, fx);
        }
    }

    /// Delivers all pending messages from the sender of `id` up to sequence number `up_to`,
    /// skipping any gaps. Then delivers further pending messages until the next gap.
    fn deliver(&mut self, id: MsgId, up_to: u32, fx: &mut impl Effects<Self>) {
        let origin = id.origin;
        let sender = self.sender_state(id);
        while let Some((seq, _)) = sender.pending.first()
            && (*seq == sender.next_seq || *seq <= up_to)
        {
            let (seq, payload) = sender.pending.remove(0);
            sender.next_seq = seq + 1;
            fx.indicate(multicast::Deliver { origin, payload });
        }
        sender.next_seq = sender.next_seq.max(up_to);
    }

    fn sender_state(&mut self, id: MsgId) -> &mut SenderState<P> {
        let origin = (id.origin, id.incarnation);
        let index = self.senders.binary_search_by_key(&origin, |sender| sender.origin);
        let index = index.unwrap_or_else(|index| {
            let sender = SenderState { origin, next_seq: 0, pending: Vec::new() };
            self.senders.insert(index, sender);
            index
        });
        &mut self.senders[index]
    }
}

pub(super) const BUFFER_OVERFLOW: MarkInfo = MarkInfo {
    name: "gossip_buffer_full",
    description: "a buffer overflowed and an entry was dropped",
};

impl ProtocolSpec for LazyProbabilisticSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LazyProbabilistic",
        description: "unreliable multicast with gossip-based recovery",
        messages: MessageComplexity::Approximate("n-1, plus requests for lost messages"),
        source: "CGR 3.10, 3.11",
        layers: &["LazyProbabilistic"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Probabilistic>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        LazyProbabilistic::new(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;
    use multicast::Deliver;

    const TIMEOUT: SimDuration = SimDuration::from_millis(50);

    fn id(seq: u32) -> MsgId {
        MsgId::new(NodeId(1), seq)
    }

    fn setup(store_probability: Probability) -> TestHarness<LazyProbabilistic<u32>> {
        let mut harness = TestHarness::new(LazyProbabilistic::new(LazyProbabilisticSettings {
            fanout: 1,
            rounds: 2,
            store_probability,
            timeout: TIMEOUT,
        }));
        harness.boot();
        harness
    }

    fn receive(
        harness: &mut TestHarness<LazyProbabilistic<u32>>,
        from: u32,
        msg: LazyMessage<u32>,
    ) -> Vec<Effect<LazyProbabilistic<u32>>> {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    fn data(seq: u32) -> LazyMessage<u32> {
        LazyMessage::Data(Data { id: id(seq), payload: seq })
    }

    fn deliver_effect(payload: u32) -> Effect<LazyProbabilistic<u32>> {
        Effect::Indicate(Deliver { origin: NodeId(1), payload })
    }

    fn send_effect(to: u32, msg: LazyMessage<u32>) -> Effect<LazyProbabilistic<u32>> {
        Effect::Request(Transmit { to: Group::One(NodeId(to)), msg })
    }

    fn request(requester: u32, seq: u32, rounds: u32) -> LazyMessage<u32> {
        LazyMessage::Request { requester: NodeId(requester), id: id(seq), rounds }
    }

    /// A gap triggers a request. The retransmission fills the gap, and pending messages are
    /// delivered in order.
    #[test]
    fn gap_is_requested_and_filled() {
        let mut harness = setup(Probability::NEVER);
        harness.choices(&[0, 1, 0]);
        let expected = [send_effect(2, request(0, 0, 1)), Effect::Arm(GapTimer(id(1)), TIMEOUT)];
        assert_eq!(receive(&mut harness, 1, data(1)), expected);
        assert_eq!(receive(&mut harness, 2, data(0)), [deliver_effect(0), deliver_effect(1)]);
        assert_eq!(receive(&mut harness, 2, data(0)), [], "a duplicate is not delivered");
        assert_eq!(harness.timer(GapTimer(id(1))).effects(), []);
    }

    #[test]
    fn gap_is_skipped_after_timeout() {
        let mut harness = setup(Probability::NEVER);
        harness.choices(&[0, 1]);
        receive(&mut harness, 1, data(1));
        assert_eq!(harness.timer(GapTimer(id(1))).effects(), [deliver_effect(1)]);
        assert_eq!(
            receive(&mut harness, 2, data(0)),
            [],
            "a skipped message is not delivered later"
        );
    }

    /// A process that stored the message retransmits it. Other processes forward the request while
    /// rounds remain.
    #[test]
    fn requests_are_served_or_forwarded() {
        let mut harness = setup(Probability::ALWAYS);
        harness.choices(&[1]);
        receive(&mut harness, 1, data(0));
        assert_eq!(receive(&mut harness, 2, request(2, 0, 1)), [send_effect(2, data(0))]);
        harness.choices(&[0]);
        assert_eq!(receive(&mut harness, 2, request(2, 5, 1)), [send_effect(1, request(2, 5, 0))]);
        assert_eq!(receive(&mut harness, 2, request(2, 5, 0)), []);
    }

    /// A full buffer still accepts the next expected message, and a message beyond the maximum gap
    /// flushes the buffer.
    #[test]
    fn full_buffer_does_not_block_delivery() {
        let with_full_buffer = || {
            let mut harness = setup(Probability::NEVER);
            harness.choices(&[0; 256]);
            for seq in 1..=64 {
                receive(&mut harness, 1, data(seq));
            }
            harness
        };
        let deliveries =
            |first: u32, last: u32| (first..=last).map(deliver_effect).collect::<Vec<_>>();
        assert_eq!(receive(&mut with_full_buffer(), 2, data(0)), deliveries(0, 64));
        assert_eq!(receive(&mut with_full_buffer(), 1, data(65)), deliveries(1, 65));
    }

    /// Sequence numbers are untrusted input, so the work per message must be bounded.
    #[test]
    fn large_sequence_jump_causes_bounded_requests() {
        let mut harness = setup(Probability::NEVER);
        let mut choices = alloc::vec![0];
        choices.extend([0; 64]);
        harness.choices(&choices);
        let effects = receive(&mut harness, 1, data(1_000_000));
        assert_eq!(effects.len(), 65, "expected 64 requests and a timer");
        assert_eq!(receive(&mut harness, 1, data(u32::MAX)), []);
    }
}
