//! A FIFO link: the sender numbers its messages per receiver, and the receiver buffers those that
//! arrive out of order.
//!
//! * Source: Cachin, Guerraoui and Rodrigues, algorithm 2.11 (Sequence Number).
//! * Requires: reliable links.
//! * Provides: FIFO reliable links (FPL1 to FPL4).
//! * Cost: no extra messages, except after a restart. Each message waits for its predecessors
//!   (head-of-line blocking).
//! * Fault model: crash-stop in the published algorithm, extended here to crash-recovery.
//!
//! # Restarts
//!
//! A *stream* is identified by the incarnations of its sender and its receiver. Each stream starts
//! at sequence number 0, so a receiver never waits for messages from an earlier incarnation.
//!
//! A restarted process announces its new incarnation to all peers. Each peer starts a new stream to
//! it and replies with its own incarnation. The restarted process queues its messages to a peer
//! until that reply arrives. This handshake takes 2(N−1) messages per restart.
//!
//! A peer uses the old stream until the announcement arrives. The receiver does not know its
//! position in that stream, so it delivers these messages immediately, unless they are out of
//! order. In `links: Fifo`, the link below orders them, so none is dropped. As on a reliable link,
//! a message whose acknowledgment was lost can be delivered both before and after a restart.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::marker::PhantomData;

use kernel::canonical::nominal_size;
use kernel::driver::Adversary;
use kernel::driver::SendQueues;
use kernel::prelude::*;
use kernel::protocol::Hooks;
use macros::payload;

use super::arq::{MESSAGE_BYTES_MAX, TOO_LARGE};

/// The nominal size of a [`FifoFrame::Seq`] without its message.
const HEADER_BYTES: usize = 20;

/// A frame of a FIFO link.
#[payload]
pub enum FifoFrame<M> {
    /// A message with a sequence number.
    #[display("Seq{{{seq} {msg}}}")]
    Seq {
        /// The stream that the message belongs to.
        stream: StreamId,
        /// The sequence number within the stream, starting at 0.
        seq: u64,
        /// The payload.
        msg: M,
    },
    /// Announces that the sender restarted with this incarnation, and requests the receiver's
    /// incarnation.
    #[display("Restarted{{{_0}}}")]
    Restarted(u32),
    /// The response to `Restarted`. Contains the responder's incarnation.
    #[display("Running{{{_0}}}")]
    Running(u32),
}

/// The ID of the message stream from one incarnation of a sender to one incarnation of a receiver.
#[payload(Copy)]
pub struct StreamId {
    /// The sender's incarnation.
    pub sender_incarnation: u32,
    /// The receiver's latest incarnation, as known to the sender.
    pub receiver_incarnation: u32,
}

impl<M> FifoFrame<M> {
    /// Returns whether a restarted receiver cannot order this frame by its sequence number. Such a
    /// frame belongs to an old stream, or starts the new one.
    pub(super) const fn has_unknown_predecessors(&self, incarnation: u32) -> bool {
        matches!(
            self,
            FifoFrame::Seq { stream, seq, .. } if stream.receiver_incarnation < incarnation || *seq == 0
        )
    }

    /// Applies a function to the inner message, if any.
    pub(super) fn map<N>(self, convert: impl FnOnce(M) -> N) -> FifoFrame<N> {
        match self {
            FifoFrame::Seq { stream, seq, msg } => {
                let msg = convert(msg);
                FifoFrame::Seq { stream, seq, msg }
            }
            FifoFrame::Restarted(peer_incarnation) => FifoFrame::Restarted(peer_incarnation),
            FifoFrame::Running(peer_incarnation) => FifoFrame::Running(peer_incarnation),
        }
    }
}

/// One endpoint of a FIFO link. `Q` is the guarantee of the link below.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FifoLink<M, Q> {
    /// The size of the reordering window, counted from the next expected sequence number.
    window: u64,
    /// The current incarnation of this process.
    incarnation: u32,
    outgoing: BTreeMap<NodeId, OutgoingStream<M>>,
    incoming: BTreeMap<NodeId, IncomingStream<M>>,
    /// The next sequence number of each stream that a Byzantine node forges, by claimed sender and
    /// receiver.
    forged_seqs: BTreeMap<(NodeId, NodeId), u64>,
    marker: PhantomData<fn() -> Q>,
}

/// The state of the stream to one receiver.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct OutgoingStream<M> {
    /// The receiver's incarnation, if known.
    receiver_incarnation: Option<u32>,
    next_seq: u64,
    /// Messages that are queued until the receiver's incarnation is known.
    queued: Vec<M>,
}

/// The state of the stream from one sender.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct IncomingStream<M> {
    /// The sender's incarnation.
    sender_incarnation: u32,
    next_seq: u64,
    /// The last delivered message that was numbered for an earlier incarnation of this process: that
    /// incarnation, and the sequence number.
    last_inherited: Option<(u32, u64)>,
    /// Messages that arrived out of order, by sequence number.
    out_of_order: BTreeMap<u64, M>,
}

/// Mark: a frame was dropped because it belongs to another incarnation of its sender or of this
/// process.
const OTHER_STREAM: &str = "fifo_other_stream";
/// Mark: a message was dropped because it is beyond the reordering window.
const BEYOND_WINDOW: &str = "fifo_above_window";
/// Mark: a message arrived out of order and was buffered.
const BUFFERED: &str = "fifo_held";

impl<M: Payload, Q: AtLeast<Reliable>> FifoLink<M, Q> {
    /// Creates a link that buffers messages up to `window - 1` positions ahead of the next expected
    /// one.
    ///
    /// A window of 1,024 is sufficient over a [`ReliableLink`](super::ReliableLink), which never
    /// has more messages in flight. An assumed link has no such limit.
    #[must_use]
    pub const fn new(window: u64) -> Self {
        FifoLink {
            window,
            incarnation: 0,
            outgoing: BTreeMap::new(),
            incoming: BTreeMap::new(),
            forged_seqs: BTreeMap::new(),
            marker: PhantomData,
        }
    }
}

impl<M: Payload, Q: AtLeast<Reliable>> Protocol for FifoLink<M, Q> {
    type Offers = Link<M, Fifo>;
    type Needs = Link<FifoFrame<M>, Q>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.incarnation = boot.incarnation;
                if boot.incarnation > 0 {
                    fx.send(Group::Others, FifoFrame::Restarted(boot.incarnation));
                }
            }
            Event::Request(Transmit { to, msg }) => {
                let me = fx.me();
                for to in to.receivers(me, &fx.env().overlay) {
                    self.on_send(to, msg.clone(), fx);
                }
            }
            Event::Indication(Arrival { from, msg: frame }) => match frame {
                FifoFrame::Seq { stream, seq, msg } => self.on_msg(from, stream, seq, msg, fx),
                FifoFrame::Restarted(peer_incarnation) => {
                    fx.send(from, FifoFrame::Running(self.incarnation));
                    self.on_peer_incarnation(from, peer_incarnation, fx);
                }
                FifoFrame::Running(peer_incarnation) => {
                    self.on_peer_incarnation(from, peer_incarnation, fx)
                }
            },
        }
    }

    fn hooks() -> Hooks<Self> {
        Hooks::with_send_queues(|link, peers| {
            let outgoing = link.outgoing.iter().filter(|(to, _)| peers(**to));
            let queues = outgoing.map(|(_, it)| SendQueues::one(it.queued.len(), u64::MAX));
            queues.fold(SendQueues::default(), SendQueues::and)
        })
    }
}

impl<M: Payload, Q: AtLeast<Reliable>> FifoLink<M, Q> {
    fn outgoing(&mut self, to: NodeId, me: NodeId) -> &mut OutgoingStream<M> {
        let incarnation = self.incarnation;
        // A process that has never restarted receives every peer's `Restarted` announcement, so it
        // can assume that a peer is in incarnation 0 until an announcement arrives. A restarted
        // process may have missed announcements, so it must wait for the peer's `Running` response.
        let peer_incarnation = (incarnation == 0 || to == me).then_some(incarnation);
        self.outgoing.entry(to).or_insert(OutgoingStream {
            receiver_incarnation: peer_incarnation,
            next_seq: 0,
            queued: Vec::new(),
        })
    }

    fn on_send(&mut self, to: NodeId, msg: M, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        // If the link below dropped a numbered message, all later ones would wait for it.
        if nominal_size(&msg) as usize + HEADER_BYTES > MESSAGE_BYTES_MAX && to != me {
            return fx.mark(TOO_LARGE);
        }
        let sender_incarnation = self.incarnation;
        if let Some(victim) = fx.env().host.adversary.forged_sender
            && to != me
        {
            let receiver_incarnation = self.outgoing(to, me).receiver_incarnation.unwrap_or(0);
            let stream = StreamId {
                sender_incarnation: Adversary::FORGED_INCARNATION,
                receiver_incarnation,
            };
            let next_seq = self.forged_seqs.entry((victim, to)).or_default();
            let seq = core::mem::replace(next_seq, *next_seq + 1);
            return fx.send(to, FifoFrame::Seq { stream, seq, msg });
        }
        let outgoing = self.outgoing(to, me);
        if let Some(frame) = outgoing.next_frame(sender_incarnation, &msg) {
            fx.send(to, frame);
        } else {
            outgoing.queued.push(msg);
        }
    }

    /// Records a peer's incarnation. If the incarnation is newer than the known one, starts a new
    /// stream and sends the queued messages.
    fn on_peer_incarnation(
        &mut self,
        from: NodeId,
        peer_incarnation: u32,
        fx: &mut impl Effects<Self>,
    ) {
        let me = fx.me();
        let sender_incarnation = self.incarnation;
        let outgoing = self.outgoing(from, me);
        if outgoing
            .receiver_incarnation
            .is_some_and(|known_incarnation| peer_incarnation <= known_incarnation)
        {
            return;
        }
        outgoing.receiver_incarnation = Some(peer_incarnation);
        outgoing.next_seq = 0;
        for msg in core::mem::take(&mut outgoing.queued) {
            if let Some(frame) = outgoing.next_frame(sender_incarnation, &msg) {
                fx.send(from, frame);
            }
        }
    }

    fn on_msg(
        &mut self,
        from: NodeId,
        stream: StreamId,
        seq: u64,
        msg: M,
        fx: &mut impl Effects<Self>,
    ) {
        let me = fx.me();
        if self.outgoing(from, me).receiver_incarnation.is_some() {
            // A message from a new incarnation can arrive before its `Restarted` announcement. If
            // this process is still waiting for `Running`, it must keep waiting, because the
            // message could be a late one from an earlier incarnation.
            self.on_peer_incarnation(from, stream.sender_incarnation, fx);
        }
        let new_stream = IncomingStream {
            sender_incarnation: stream.sender_incarnation,
            next_seq: 0,
            last_inherited: None,
            out_of_order: BTreeMap::new(),
        };
        let window = self.window;
        let incoming = self.incoming.entry(from).or_insert_with(|| new_stream.clone());
        if stream.sender_incarnation < incoming.sender_incarnation
            || stream.receiver_incarnation > self.incarnation
        {
            fx.mark(OTHER_STREAM);
            return;
        }
        if stream.sender_incarnation > incoming.sender_incarnation {
            *incoming = new_stream;
        }
        if stream.receiver_incarnation < self.incarnation {
            let position = Some((stream.receiver_incarnation, seq));
            if incoming.next_seq > 0 || position <= incoming.last_inherited {
                return fx.mark(OTHER_STREAM);
            }
            incoming.last_inherited = position;
            return fx.indicate(Arrival { from, msg });
        }
        match seq.checked_sub(incoming.next_seq) {
            Some(0) => {
                incoming.next_seq += 1;
                fx.indicate(Arrival { from, msg });
                while let Some(msg) = incoming.out_of_order.remove(&incoming.next_seq) {
                    incoming.next_seq += 1;
                    fx.indicate(Arrival { from, msg });
                }
            }
            Some(offset) if offset < window => {
                fx.mark(BUFFERED);
                incoming.out_of_order.insert(seq, msg);
            }
            Some(_) => fx.mark(BEYOND_WINDOW),
            // Drop duplicates, although the link below should never deliver any.
            None => (),
        }
    }
}

impl<M: Payload> OutgoingStream<M> {
    /// Assigns the next sequence number to `msg`. Returns `None` if the receiver's incarnation is
    /// unknown.
    fn next_frame(&mut self, sender_incarnation: u32, msg: &M) -> Option<FifoFrame<M>> {
        let stream =
            StreamId { sender_incarnation, receiver_incarnation: self.receiver_incarnation? };
        let seq = self.next_seq;
        self.next_seq += 1;
        let msg = msg.clone();
        Some(FifoFrame::Seq { stream, seq, msg })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type TestLink = FifoLink<u8, Reliable>;

    const PEER: NodeId = NodeId(1);

    fn new_harness(incarnation: u32) -> TestHarness<TestLink> {
        let mut harness = TestHarness::new(FifoLink::new(4));
        harness.boot_with(Boot { disk: (), incarnation });
        harness
    }

    fn seq(sender_incarnation: u32, receiver_incarnation: u32, seq: u64, msg: u8) -> FifoFrame<u8> {
        let stream = StreamId { sender_incarnation, receiver_incarnation };
        FifoFrame::Seq { stream, seq, msg }
    }

    fn arrival_from_peer(msg: FifoFrame<u8>) -> Arrival<FifoFrame<u8>> {
        Arrival { from: PEER, msg }
    }

    fn deliver_effect(msg: u8) -> Effect<TestLink> {
        Effect::Indicate(Arrival { from: PEER, msg })
    }

    fn send_effect(to: impl Into<Group>, msg: FifoFrame<u8>) -> Effect<TestLink> {
        let to = to.into();
        Effect::Request(Transmit { to, msg })
    }

    fn transmit_to_peer(msg: u8) -> Transmit<u8> {
        let to = Group::One(PEER);
        Transmit { to, msg }
    }

    #[test]
    fn buffers_out_of_order_messages() {
        let mut harness = new_harness(0);
        assert_eq!(harness.indication(arrival_from_peer(seq(0, 0, 2, 72))).effects(), []);
        assert_eq!(harness.indication(arrival_from_peer(seq(0, 0, 1, 71))).effects(), []);
        assert_eq!(harness.marks(), ["fifo_held"; 2]);
        let effects = harness.indication(arrival_from_peer(seq(0, 0, 0, 70))).effects();
        assert_eq!(effects, [deliver_effect(70), deliver_effect(71), deliver_effect(72)]);
        assert_eq!(harness.indication(arrival_from_peer(seq(0, 0, 7, 77))).effects(), []);
        assert_eq!(harness.marks(), ["fifo_above_window"]);
    }

    #[test]
    fn sequence_numbers_are_per_receiver() {
        let mut harness = new_harness(0);
        harness.request(transmit_to_peer(7)).effects();
        let effects = harness.request(Transmit { to: Group::Others, msg: 8 }).effects();
        assert_eq!(
            effects,
            [send_effect(PEER, seq(0, 0, 1, 8)), send_effect(NodeId(2), seq(0, 0, 0, 8))]
        );
    }

    /// The restarted receiver has lost its position in the stream, so both sides start again at
    /// sequence number 0.
    #[test]
    fn starts_new_stream_to_restarted_peer() {
        let mut harness = new_harness(0);
        harness.request(transmit_to_peer(7)).effects();
        let response = harness.indication(arrival_from_peer(FifoFrame::Restarted(1))).effects();
        assert_eq!(response, [send_effect(PEER, FifoFrame::Running(0))]);
        let next = harness.request(transmit_to_peer(8)).effects();
        assert_eq!(next, [send_effect(PEER, seq(0, 1, 0, 8))]);
        harness.indication(arrival_from_peer(FifoFrame::Restarted(1))).effects();
        let next = harness.request(transmit_to_peer(9)).effects();
        assert_eq!(
            next,
            [send_effect(PEER, seq(0, 1, 1, 9))],
            "a duplicate announcement does not reset the stream"
        );
    }

    #[test]
    fn restarted_process_queues_messages_until_handshake() {
        let mut harness = new_harness(2);
        assert_eq!(harness.effects(), [send_effect(Group::Others, FifoFrame::Restarted(2))]);
        assert_eq!(harness.request(transmit_to_peer(7)).effects(), []);
        let flushed = harness.indication(arrival_from_peer(FifoFrame::Running(3))).effects();
        assert_eq!(flushed, [send_effect(PEER, seq(2, 3, 0, 7))]);
        for msg in 0..5 {
            let to = Group::One(NodeId(2));
            harness.request(Transmit { to, msg });
        }
        let running = Arrival { from: NodeId(2), msg: FifoFrame::Running(0) };
        assert_eq!(harness.indication(running).effects().len(), 5, "no message should be dropped");
    }

    #[test]
    fn drops_frames_of_other_streams() {
        let mut harness = new_harness(1);
        harness.effects();
        let inherited = harness.indication(arrival_from_peer(seq(0, 0, 5, 6))).effects();
        assert_eq!(inherited, [deliver_effect(6)]);
        for frame in [seq(0, 0, 0, 7), seq(0, 2, 0, 7)] {
            harness.indication(arrival_from_peer(frame));
            assert_eq!(harness.marks(), ["fifo_other_stream"]);
        }
        harness.effects();
        // The sender restarts. The receiver discards the old stream, including its buffered
        // messages.
        harness.indication(arrival_from_peer(seq(0, 1, 1, 8)));
        let effects = harness.indication(arrival_from_peer(seq(1, 1, 0, 9))).effects();
        assert_eq!(effects, [deliver_effect(9)]);
        harness.marks();
        assert_eq!(harness.indication(arrival_from_peer(seq(0, 1, 0, 7))).effects(), []);
        assert_eq!(harness.marks(), ["fifo_other_stream"]);
    }
}
