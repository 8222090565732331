//! ISIS total-order multicast (ABCAST). Every process proposes a priority for a message, and the
//! highest proposal becomes its final priority.
//!
//! Source: Skeen's algorithm, as described by Birman and Joseph 1987; Coulouris, Dollimore,
//! Kindberg and Blair 2011, §15.4.3. Uses reliable links and a multicast layer. Implements
//! total-order multicast (TOB1 to TOB5) if no process crashes.
//!
//! Cost over best-effort multicast: 3(N−1) messages per multicast and three message delays.
//!
//! Model: no crashes, because view changes are not implemented. All processes block if a sender
//! crashes before it sends the final priority, or if any process fails to propose.

use alloc::collections::{BTreeMap, BTreeSet};
use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::text::Text;
use links::IdentityLink;
use macros::payload;

use crate::any::WRONG_MULTICAST_PROTOCOL;
use crate::eager::DELIVERED_VIA_RELAY;
use crate::{
    AnyMulticast, BestEffort, Deliver, Multicast, MulticastKind, MulticastPort, TotalOrder,
};

/// A position in the total order. Priorities are compared by number, and the proposer's ID breaks
/// ties.
#[payload(Copy)]
#[display("{number}.{}", proposer.0)]
pub struct Priority {
    /// A number greater than all of the proposer's earlier proposals and all final priorities that
    /// the proposer has received.
    pub number: u32,
    /// The process that proposed the number.
    pub proposer: NodeId,
}

/// A proposed priority, sent by a receiver to the sender of a message.
#[payload(Copy)]
#[serde(rename = "Propose")]
#[display("Propose{{{seq} {number}}}")]
pub struct PriorityProposal {
    /// The sender's sequence number for the message.
    pub seq: u32,
    /// The proposed priority number.
    pub number: u32,
}

/// A message that the sender multicasts to all processes.
#[payload]
pub enum IsisMessage<P> {
    /// A new message, which requests priority proposals.
    #[display("Data{{{seq} {payload}}}")]
    Data {
        /// The sender's sequence number for the message.
        seq: u32,
        /// The application payload.
        payload: P,
    },
    /// The final (agreed) priority of a message.
    #[display("Final{{{seq} {priority}}}")]
    Final {
        /// The sender's sequence number for the message.
        seq: u32,
        /// The highest proposed priority.
        priority: Priority,
    },
}

/// Upper bound on valid priority numbers. No correct process reaches this bound, and accepting
/// larger values could overflow the counter.
const PRIORITY_LIMIT: u32 = u32::MAX / 2;

/// The ISIS total-order multicast layer of one process, over a link and a multicast with guarantee
/// `G`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct IsisMulticast<P, G> {
    /// Sequence number of the next local multicast.
    next_seq: u32,
    /// The highest number among this process's own proposals and the final priorities that it has
    /// received.
    highest_priority: u32,
    /// Proposals for local multicasts that have no final priority yet, by sequence number.
    proposals: BTreeMap<u32, Proposals>,
    /// The hold-back queue. Undelivered messages are ordered by their final priority or, until that
    /// is known, by the local proposal.
    hold_back_queue: BTreeMap<Priority, QueuedMessage<P>>,
    /// The current priority of each queued message.
    priorities: BTreeMap<MsgId, Priority>,
    guarantee: PhantomData<fn() -> G>,
}

/// The highest proposal for one message and the processes that have proposed so far.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Proposals {
    highest: Priority,
    proposers: BTreeSet<NodeId>,
}

/// An entry in the hold-back queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct QueuedMessage<P> {
    id: MsgId,
    payload: P,
    is_deliverable: bool,
}

impl<P, G> IsisMulticast<P, G> {
    /// Creates the layer with an empty hold-back queue.
    #[must_use]
    pub const fn new() -> Self {
        IsisMulticast {
            next_seq: 0,
            highest_priority: 0,
            proposals: BTreeMap::new(),
            hold_back_queue: BTreeMap::new(),
            priorities: BTreeMap::new(),
            guarantee: PhantomData,
        }
    }
}

impl<P, G> Default for IsisMulticast<P, G> {
    fn default() -> Self {
        IsisMulticast::new()
    }
}

impl<P: Payload, G: AtLeast<BestEffort>> Protocol for IsisMulticast<P, G> {
    type Offers = MulticastPort<P, TotalOrder>;
    type Needs = EitherPort<Link<PriorityProposal, Reliable>, MulticastPort<IsisMessage<P>, G>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Multicast(payload)) => {
                let seq = self.next_seq;
                self.next_seq += 1;
                let highest = Priority { number: 0, proposer: NodeId(0) };
                self.proposals.insert(seq, Proposals { highest, proposers: BTreeSet::new() });
                fx.request(Either::Right(Multicast(IsisMessage::Data { seq, payload })));
            }
            Event::Indication(Either::Left(Arrival { from, msg })) => {
                self.on_proposal(from, msg, fx);
            }
            Event::Indication(Either::Right(Deliver { origin, payload })) => match payload {
                IsisMessage::Data { seq, payload } => {
                    self.on_data(MsgId::new(origin, seq), payload, fx);
                }
                IsisMessage::Final { seq, priority } => {
                    self.on_final(MsgId::new(origin, seq), priority, fx);
                }
            },
        }
    }
}

impl<P: Payload, G: AtLeast<BestEffort>> IsisMulticast<P, G> {
    fn on_data(&mut self, id: MsgId, payload: P, fx: &mut impl Effects<Self>) {
        if self.priorities.contains_key(&id) {
            return fx.mark("isis_rejected");
        }
        self.highest_priority += 1;
        let number = self.highest_priority;
        let proposer = fx.me();
        let priority = Priority { number, proposer };
        self.priorities.insert(id, priority);
        self.hold_back_queue.insert(priority, QueuedMessage { id, payload, is_deliverable: false });
        let seq = id.seq;
        fx.request(Either::Left(Transmit {
            to: id.origin.into(),
            msg: PriorityProposal { seq, number },
        }));
    }

    fn on_proposal(
        &mut self,
        from: NodeId,
        proposal: PriorityProposal,
        fx: &mut impl Effects<Self>,
    ) {
        let PriorityProposal { seq, number } = proposal;
        let nodes = fx.nodes() as usize;
        let Some(proposals) = self.proposals.get_mut(&seq) else {
            return fx.mark("isis_rejected");
        };
        proposals.highest = proposals.highest.max(Priority { number, proposer: from });
        proposals.proposers.insert(from);
        if proposals.proposers.len() == nodes {
            let priority = proposals.highest;
            self.proposals.remove(&seq);
            fx.mark("isis_agreed");
            fx.request(Either::Right(Multicast(IsisMessage::Final { seq, priority })));
        }
    }

    fn on_final(&mut self, id: MsgId, priority: Priority, fx: &mut impl Effects<Self>) {
        // A valid final priority is at least as high as every proposal and is unique to its
        // message.
        let is_valid = |proposed: &Priority| {
            let is_unique = *proposed == priority || !self.hold_back_queue.contains_key(&priority);
            *proposed <= priority && priority.number < PRIORITY_LIMIT && is_unique
        };
        let Some(proposed) = self.priorities.get(&id).copied().filter(is_valid) else {
            return fx.mark("isis_rejected");
        };
        self.highest_priority = self.highest_priority.max(priority.number);
        let mut queued = self
            .hold_back_queue
            .remove(&proposed)
            .expect("every message with a priority is in the hold-back queue");
        queued.is_deliverable = true;
        self.priorities.insert(id, priority);
        self.hold_back_queue.insert(priority, queued);
        while let Some(head) =
            self.hold_back_queue.first_entry().filter(|head| head.get().is_deliverable)
        {
            let QueuedMessage { id, payload, .. } = head.remove();
            self.priorities.remove(&id);
            let origin = id.origin;
            fx.indicate(Deliver { origin, payload });
        }
        if !self.hold_back_queue.is_empty() {
            fx.mark("isis_waited");
        }
    }
}

/// The settings of `IsisMulticast`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    isis_agreed = "the sender received all proposed priorities for a message",
    isis_waited = "a message has its final priority but waits for an undecided one",
    isis_rejected = "a proposal or priority was invalid, or a message was a duplicate",
    WRONG_MULTICAST_PROTOCOL,
    DELIVERED_VIA_RELAY
)]
pub struct IsisMulticastSettings {
    /// Underlying multicast protocol.
    #[setting(name = "over", default = BestEffort, vary = [Eager])]
    multicast: MulticastKind,
}

impl ProtocolSpec for IsisMulticastSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "IsisMulticast",
        description: "total order multicast by agreed priorities (ISIS)",
        messages: MessageComplexity::Exact(&[MessageCost::new("3*(n-1)", "3*n", "3")]),
        source: "Birman, Joseph 1987",
        layers: &[
            "IsisMulticast",
            "IdentityLink beside BestEffortMulticast | EagerMulticast | UniformMajorityAck",
        ],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, TotalOrder>;
    type Links = Reliable;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::NO_CRASH.into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        IsisMulticast::<_, BestEffort>::new()
            .over(IdentityLink::new().beside(AnyMulticast::new(self.multicast)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type Layer = IsisMulticast<char, BestEffort>;

    fn setup() -> TestHarness<Layer> {
        let mut harness = TestHarness::new(Layer::new());
        harness.boot();
        harness
    }

    fn data(from: u32, seq: u32, payload: char) -> Ind<<Layer as Protocol>::Needs> {
        let origin = NodeId(from);
        let payload = IsisMessage::Data { seq, payload };
        Either::Right(Deliver { origin, payload })
    }

    fn final_priority(
        from: u32,
        seq: u32,
        number: u32,
        proposer: u32,
    ) -> Ind<<Layer as Protocol>::Needs> {
        let proposer = NodeId(proposer);
        let priority = Priority { number, proposer };
        let payload = IsisMessage::Final { seq, priority };
        let origin = NodeId(from);
        Either::Right(Deliver { origin, payload })
    }

    fn proposal_effect(to: u32, seq: u32, number: u32) -> Effect<Layer> {
        let to = NodeId(to).into();
        let msg = PriorityProposal { seq, number };
        Effect::Request(Either::Left(Transmit { to, msg }))
    }

    fn deliver_effect(origin: u32, payload: char) -> Effect<Layer> {
        let origin = NodeId(origin);
        Effect::Indicate(Deliver { origin, payload })
    }

    /// A proposal exceeds all earlier local proposals and all final priorities seen so far.
    #[test]
    fn proposal_exceeds_all_known_priorities() {
        let mut harness = setup();
        assert_eq!(harness.indication(data(1, 0, 'a')).effects(), [proposal_effect(1, 0, 1)]);
        assert_eq!(harness.indication(data(2, 0, 'b')).effects(), [proposal_effect(2, 0, 2)]);
        harness.indication(final_priority(1, 0, 7, 2)).effects();
        assert_eq!(harness.indication(data(1, 1, 'c')).effects(), [proposal_effect(1, 1, 8)]);
    }

    /// The sender selects the highest proposal. The higher process ID wins a tie.
    #[test]
    fn highest_proposal_becomes_final() {
        let mut harness = setup();
        harness.request(Multicast('x')).effects();
        let proposed = |from, number| {
            let msg = PriorityProposal { seq: 0, number };
            let from = NodeId(from);
            Either::Left(Arrival { from, msg })
        };
        harness.indication(proposed(2, 4));
        harness.indication(proposed(1, 4));
        assert_eq!(harness.effects(), []);
        let priority = Priority { number: 4, proposer: NodeId(2) };
        let final_message = IsisMessage::Final { seq: 0, priority };
        assert_eq!(
            harness.indication(proposed(0, 1)).effects(),
            [Effect::Request(Either::Right(Multicast(final_message)))]
        );
        harness.marks();
        harness.indication(proposed(0, 1));
        assert_eq!(harness.marks(), ["isis_rejected"]);
    }

    /// TOB5 (total order): a message with a final priority waits for any message that could still
    /// be ordered before it.
    #[test]
    fn undeliverable_head_blocks_queue() {
        let mut harness = setup();
        harness.indication(data(1, 0, 'a'));
        harness.indication(data(2, 0, 'b')).effects();
        assert_eq!(harness.indication(final_priority(2, 0, 2, 0)).effects(), []);
        assert_eq!(harness.marks(), ["isis_waited"]);
        assert_eq!(
            harness.indication(final_priority(1, 0, 3, 1)).effects(),
            [deliver_effect(2, 'b'), deliver_effect(1, 'a')]
        );
    }

    #[test]
    fn rejects_invalid_final_priority_and_duplicate_data() {
        let mut harness = setup();
        harness.indication(data(1, 0, 'a')).effects();
        for invalid in [
            final_priority(2, 0, 5, 1),
            final_priority(1, 0, 0, 1),
            final_priority(1, 0, u32::MAX, 1),
            data(1, 0, 'a'),
        ] {
            assert_eq!(harness.indication(invalid).effects(), []);
            assert_eq!(harness.marks(), ["isis_rejected"]);
        }
    }
}
