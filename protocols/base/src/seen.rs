//! A compact set of message IDs for duplicate detection.

use alloc::boxed::Box;
use alloc::vec::Vec;

use kernel::id::{MsgId, NodeId};
use serde::{Deserialize, Serialize};

/// A set of message IDs, stored per origin as a watermark plus the sequence numbers above it.
///
/// If an origin's messages arrive mostly in order, the set needs a few words for that origin,
/// regardless of the number of messages. Sequence numbers above a gap are stored individually until
/// the gap closes. Origins with no messages use no memory.
///
/// The key `K` identifies a sequence. By default, it is an origin and its incarnation.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SeenSet<K = (NodeId, u32)>(Repr<K>);

/// The representation of the set. In large simulations, most processes receive messages in order
/// from a single origin, so that case does not allocate.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Repr<K> {
    /// At most one origin, and its watermark. The set contains exactly the sequence numbers below
    /// the watermark.
    One(Option<K>, u32),
    /// Several origins, or one origin with a gap. Boxed to keep the enum small.
    Many(Box<Many<K>>),
}

/// Per-origin state, sorted by origin.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Many<K>(Vec<OriginState<K>>);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct OriginState<K> {
    origin: K,
    /// The lowest sequence number that is not in the set.
    watermark: u32,
    /// The sequence numbers in the set that are above the watermark, sorted.
    out_of_order: Vec<u32>,
}

impl<K> Default for SeenSet<K> {
    fn default() -> Self {
        SeenSet(Repr::One(None, 0))
    }
}

impl SeenSet {
    /// Inserts a message ID. Returns `true` if it was not already present.
    #[inline]
    pub fn insert(&mut self, id: MsgId) -> bool {
        self.insert_from((id.origin, id.incarnation), id.seq)
    }

    /// Returns whether the set contains `id`. The reserved sequence number `u32::MAX` always counts
    /// as present.
    #[must_use]
    pub fn contains(&self, id: MsgId) -> bool {
        self.contains_from((id.origin, id.incarnation), id.seq)
    }
}

impl<K: Copy + Ord> SeenSet<K> {
    /// Creates an empty set.
    #[must_use]
    pub const fn new() -> Self {
        SeenSet(Repr::One(None, 0))
    }

    /// Returns whether the set contains sequence number `seq` of `origin`. The reserved value
    /// `u32::MAX` always counts as present.
    #[must_use]
    pub fn contains_from(&self, origin: K, seq: u32) -> bool {
        seq == u32::MAX
            || match &self.0 {
                Repr::One(entry, watermark) => *entry == Some(origin) && seq < *watermark,
                Repr::Many(many) => {
                    let Many(origins) = &**many;
                    let index = origins.binary_search_by_key(&origin, |entry| entry.origin);
                    index.is_ok_and(|index| origins[index].contains(seq))
                }
            }
    }

    /// Inserts sequence number `seq` of `origin`. Returns `true` if it was not already present.
    #[inline]
    pub fn insert_from(&mut self, origin: K, seq: u32) -> bool {
        match self.try_insert_fast(origin, seq) {
            Some(inserted) => inserted,
            None => self.insert_slow(origin, seq),
        }
    }

    /// Inserts in the general case. This is a separate function so that the fast path is small
    /// enough to inline.
    #[inline(never)]
    fn insert_slow(&mut self, origin: K, seq: u32) -> bool {
        if seq == u32::MAX {
            // No correct process reaches this number, so do not create state for the origin.
            return false;
        }
        let inserted = self.origin_mut(origin).insert(seq);
        self.normalize();
        inserted
    }

    /// Inserts if the single-origin representation suffices. Otherwise returns `None` and leaves
    /// the set unchanged.
    #[inline]
    fn try_insert_fast(&mut self, origin: K, seq: u32) -> Option<bool> {
        match &mut self.0 {
            Repr::One(Some(entry), watermark) if *entry == origin && seq < *watermark => {
                Some(false)
            }
            Repr::One(Some(entry), watermark)
                if *entry == origin && seq == *watermark && seq < u32::MAX =>
            {
                *watermark += 1;
                Some(true)
            }
            Repr::One(entry @ None, watermark) if seq == 0 => {
                *entry = Some(origin);
                *watermark = 1;
                Some(true)
            }
            _ => None,
        }
    }

    /// Switches back to the single-origin representation if possible, so that equal sets compare
    /// equal.
    fn normalize(&mut self) {
        if let Repr::Many(many) = &self.0
            && let [origin_state] = &many.0[..]
            && origin_state.out_of_order.is_empty()
        {
            let entry = (origin_state.watermark > 0).then_some(origin_state.origin);
            self.0 = Repr::One(entry, origin_state.watermark);
        }
    }

    /// Inserts like [`SeenSet::insert_from`], but keeps at most `max_out_of_order` sequence numbers
    /// above the origin's watermark. If the limit is exceeded, the watermark skips the oldest gap,
    /// and the missing sequence numbers in that gap count as seen. This bounds memory when messages
    /// are lost permanently.
    pub fn insert_bounded(&mut self, origin: K, seq: u32, max_out_of_order: usize) -> bool {
        if let Some(inserted) = self.try_insert_fast(origin, seq) {
            return inserted;
        }
        if seq == u32::MAX {
            return false;
        }
        let entry = self.origin_mut(origin);
        let inserted = entry.insert(seq);
        if entry.out_of_order.len() > max_out_of_order {
            entry.watermark = entry.out_of_order.remove(0) + 1;
            entry.advance_watermark();
        }
        self.normalize();
        inserted
    }

    /// Returns the state of `origin`, creating it if necessary. Switches to the multi-origin
    /// representation.
    fn origin_mut(&mut self, origin: K) -> &mut OriginState<K> {
        if let Repr::One(entry, watermark) = &self.0 {
            let watermark = *watermark;
            let entry =
                entry.map(|origin| OriginState { origin, watermark, out_of_order: Vec::new() });
            self.0 = Repr::Many(Box::new(Many(entry.into_iter().collect())));
        }
        let Repr::Many(many) = &mut self.0 else {
            unreachable!("the set should be in the multi-origin representation")
        };
        let Many(origins) = &mut **many;
        let index = match origins.binary_search_by_key(&origin, |entry| entry.origin) {
            Ok(index) => index,
            Err(index) => {
                let inserted = OriginState { origin, watermark: 0, out_of_order: Vec::new() };
                origins.insert(index, inserted);
                index
            }
        };
        &mut origins[index]
    }
}

impl<K> OriginState<K> {
    fn contains(&self, seq: u32) -> bool {
        seq < self.watermark || self.out_of_order.binary_search(&seq).is_ok()
    }

    fn insert(&mut self, seq: u32) -> bool {
        // Only a Byzantine process sends `u32::MAX`, and accepting it could overflow the watermark.
        if seq < self.watermark || seq == u32::MAX {
            return false;
        }
        if seq > self.watermark {
            let Err(index) = self.out_of_order.binary_search(&seq) else {
                return false;
            };
            self.out_of_order.insert(index, seq);
            return true;
        }
        self.watermark += 1;
        self.advance_watermark();
        true
    }

    /// Advances the watermark past consecutive sequence numbers.
    fn advance_watermark(&mut self) {
        let consecutive_count = self
            .out_of_order
            .iter()
            .zip(self.watermark..)
            .take_while(|(seen, next)| **seen == *next)
            .count();
        self.out_of_order.drain(..consecutive_count);
        self.watermark += u32::try_from(consecutive_count)
            .expect("the count of sequence numbers should fit in u32");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn out_of_order_inserts_advance_watermark() {
        let mut seen = SeenSet::new();
        let id = |origin, seq| MsgId::new(NodeId(origin), seq);
        for seq in [3, 0, 2, 5, 1] {
            assert!(!seen.contains(id(1, seq)));
            assert!(seen.insert(id(1, seq)), "{seq} is new");
            assert!(seen.contains(id(1, seq)));
            assert!(!seen.insert(id(1, seq)), "{seq} is a duplicate");
        }
        assert!(seen.insert(id(0, 0)), "origins are independent");
        let entry = seen.origin_mut((NodeId(1), 0));
        assert_eq!((entry.watermark, &entry.out_of_order[..]), (4, &[5][..]));
    }

    /// The single-origin representation behaves like the general one.
    #[test]
    fn single_in_order_origin_does_not_allocate() {
        let mut seen = SeenSet::new();
        let id = |origin, seq| MsgId::new(NodeId(origin), seq);
        for seq in 0..3 {
            assert!(!seen.contains(id(7, seq)) && seen.insert(id(7, seq)));
            assert!(seen.contains(id(7, seq)) && !seen.insert(id(7, seq)));
        }
        assert_eq!(seen.0, Repr::One(Some((NodeId(7), 0)), 3));
        assert!(!seen.contains(id(1, 0)) && !seen.insert(id(7, u32::MAX)));
        assert!(seen.insert(id(7, 4)) && seen.insert(id(1, 0)));
        let entry = [id(7, 2), id(7, 4), id(1, 0)];
        assert!(entry.iter().all(|id| seen.contains(*id) && !seen.insert(*id)));
        assert!(!seen.contains(id(7, 3)) && seen.insert(id(7, 3)));
        assert_eq!(seen.origin_mut((NodeId(7), 0)).watermark, 5);
    }

    /// Protocol states are compared for equality, so each set needs a canonical representation.
    #[test]
    fn equality_ignores_insertion_order() {
        let set_of = |numbers: &[u32]| {
            let mut seen = SeenSet::<NodeId>::new();
            for seq in numbers {
                seen.insert_from(NodeId(7), *seq);
            }
            seen
        };
        assert_eq!(set_of(&[0, 1, 2]), set_of(&[2, 0, 1]));
        assert_eq!(set_of(&[0, 1, u32::MAX]), set_of(&[1, 0]));
        assert_eq!(set_of(&[u32::MAX]), SeenSet::new());
        assert_ne!(set_of(&[0, 2]), set_of(&[0, 1]));
    }

    /// A lost message must not block the watermark forever.
    #[test]
    fn bounded_insert_closes_oldest_gap() {
        let mut seen = SeenSet::new();
        for seq in [0, 2, 4, 5] {
            assert!(seen.insert_bounded(NodeId(7), seq, 3));
        }
        assert_eq!(seen.origin_mut(NodeId(7)).out_of_order, [2, 4, 5]);
        assert!(
            seen.insert_bounded(NodeId(7), 8, 3),
            "a fourth out-of-order number closes the gap at 1"
        );
        let entry = seen.origin_mut(NodeId(7));
        assert_eq!((entry.watermark, &entry.out_of_order[..]), (3, &[4, 5, 8][..]));
        assert!(
            !seen.insert_bounded(NodeId(7), 1, 3),
            "sequence number 1 should now count as seen"
        );
        assert!(seen.insert_bounded(NodeId(7), 3, 3));
        let entry = seen.origin_mut(NodeId(7));
        assert_eq!((entry.watermark, &entry.out_of_order[..]), (6, &[8][..]));
    }

    /// Sequence numbers are untrusted input and must never cause a panic.
    #[test]
    fn largest_sequence_numbers_do_not_overflow() {
        let mut seen = SeenSet::new();
        for seq in (u32::MAX - 3..=u32::MAX).rev() {
            let inserted = seq < u32::MAX;
            assert_eq!(seen.insert_bounded(NodeId(0), seq, 2), inserted, "{seq}");
            assert!(!seen.insert_bounded(NodeId(0), seq, 2), "{seq}");
        }
        assert_eq!(seen.origin_mut(NodeId(0)).watermark, u32::MAX);
    }
}
