//! A reliable link that numbers its messages and drops duplicates.
//!
//! This is the textbook construction. [`ReliableLink`](super::ReliableLink) provides the same
//! guarantee with acks, and is a separate implementation.
//!
//! * Source: Cachin, Guerraoui and Rodrigues, algorithm 2.2 (Eliminate Duplicates).
//! * Requires: stubborn links.
//! * Provides: reliable links (PL1 to PL3).
//! * Cost: no extra messages, but the stubborn link below retransmits forever. The receiver stores
//!   a watermark and a bounded set of higher sequence numbers per sender incarnation.
//! * Fault model: crash-stop.
//! * Limitations: a receiver that restarts forgets which messages it delivered. It delivers their
//!   retransmissions again, which violates PL2.

use alloc::collections::BTreeMap;
use core::marker::PhantomData;

use base::seen::SeenSet;
use kernel::prelude::*;
use macros::payload;

/// The maximum number of out-of-order sequence numbers stored per sender incarnation.
const MAX_OUT_OF_ORDER: usize = 1_024;

/// A message with a sequence number, as passed to the stubborn link.
#[payload]
#[display("Numbered{{{seq} {msg}}}")]
pub struct Numbered<M> {
    /// The sender's incarnation. Sequence numbers restart at 0 in each incarnation.
    pub incarnation: u32,
    /// The sequence number, counted from 0 for each receiver.
    pub seq: u32,
    /// The payload.
    pub msg: M,
}

/// One endpoint of a reliable link that is built on a stubborn link.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EliminateDuplicates<M> {
    incarnation: u32,
    /// The next sequence number for each receiver.
    next_seq: BTreeMap<NodeId, u32>,
    /// The algorithm's `delivered` set, keyed by sender and incarnation.
    delivered: SeenSet<(NodeId, u32)>,
    msg: PhantomData<fn() -> M>,
}

impl<M> EliminateDuplicates<M> {
    /// Creates the layer with an empty `delivered` set.
    #[must_use]
    pub const fn new() -> Self {
        EliminateDuplicates {
            incarnation: 0,
            next_seq: BTreeMap::new(),
            delivered: SeenSet::new(),
            msg: PhantomData,
        }
    }
}

impl<M> Default for EliminateDuplicates<M> {
    fn default() -> Self {
        EliminateDuplicates::new()
    }
}

impl<M: Payload> Protocol for EliminateDuplicates<M> {
    type Offers = Link<M, Reliable>;
    type Needs = Link<Numbered<M>, Stubborn>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.incarnation = boot.incarnation,
            Event::Request(Transmit { to, msg }) => {
                let me = fx.me();
                let env = fx.env();
                for to in to.receivers(me, &env.overlay) {
                    let next_seq = self.next_seq.entry(to).or_insert(0);
                    let incarnation = self.incarnation;
                    let seq = *next_seq;
                    *next_seq += 1;
                    let msg = msg.clone();
                    fx.send(to, Numbered { incarnation, seq, msg });
                }
            }
            Event::Indication(Arrival { from, msg }) => {
                if self.delivered.insert_bounded((from, msg.incarnation), msg.seq, MAX_OUT_OF_ORDER)
                {
                    fx.indicate(Arrival { from, msg: msg.msg });
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    #[test]
    fn deduplicates_per_sender_incarnation() {
        let mut harness = TestHarness::new(EliminateDuplicates::<u8>::new());
        harness.boot();
        let mut deliveries = |incarnation, seq| {
            let msg = Numbered { incarnation, seq, msg: 7 };
            let from = NodeId(1);
            harness.indication(Arrival { from, msg }).effects().len()
        };
        assert_eq!(
            [deliveries(0, 1), deliveries(0, 0), deliveries(0, 1), deliveries(0, 0)],
            [1, 1, 0, 0]
        );
        assert_eq!(
            [deliveries(1, 0), deliveries(1, 0)],
            [1, 0],
            "sequence numbers restart in a new incarnation"
        );
    }

    #[test]
    fn sequence_numbers_are_per_receiver() {
        let mut harness = TestHarness::new(EliminateDuplicates::<u8>::new());
        harness.boot();
        let to = |node| Group::One(NodeId(node));
        let mut sent = |group| -> alloc::vec::Vec<(Group, u32)> {
            let effects = harness.request(Transmit { to: group, msg: 7 }).effects();
            let send = |effect: Effect<EliminateDuplicates<u8>>| match effect {
                Effect::Request(Transmit { to, msg }) => (to, msg.seq),
                other => panic!("{other:?}"),
            };
            effects.into_iter().map(send).collect()
        };
        assert_eq!(sent(to(1)), [(to(1), 0)]);
        assert_eq!(sent(Group::Others), [(to(1), 1), (to(2), 0)]);
    }
}
