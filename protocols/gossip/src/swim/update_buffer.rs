//! The buffer of membership updates to piggyback (Das et al. 2002, §4.1). Each update is sent a
//! limited number of times.

use alloc::vec::Vec;

use super::message::MembershipUpdate;

/// Updates that have not reached their transmission limit, at most one per member. Updates with the
/// fewest transmissions come first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct UpdateBuffer(Vec<BufferedUpdate>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct BufferedUpdate {
    update: MembershipUpdate,
    transmissions: u32,
}

impl UpdateBuffer {
    pub(super) const fn new() -> Self {
        UpdateBuffer(Vec::new())
    }

    /// Adds an update, replacing any buffered update about the same member.
    pub(super) fn add(&mut self, update: MembershipUpdate) {
        self.0.retain(|buffered| buffered.update.member != update.member);
        self.0.insert(0, BufferedUpdate { update, transmissions: 0 });
    }

    /// Returns up to `max_updates` updates to piggyback on one message. Removes updates that have
    /// now been sent `limit` times.
    pub(super) fn next_batch(&mut self, max_updates: u32, limit: u32) -> Vec<MembershipUpdate> {
        let max_updates = self.0.len().min(max_updates as usize);
        let selected = &mut self.0[..max_updates];
        let updates = selected.iter().map(|buffered| buffered.update).collect();
        for buffered in selected {
            buffered.transmissions += 1;
        }
        self.0.retain(|buffered| buffered.transmissions < limit);
        self.0.sort_by_key(|buffered| buffered.transmissions);
        updates
    }
}

/// Returns the number of times that an update is sent in a group of size `nodes`: λ times the bit
/// length of `nodes`, or about λ·log₂ n.
pub(super) const fn transmission_limit(lambda: u32, nodes: u32) -> u32 {
    lambda.saturating_mul(u32::BITS - nodes.leading_zeros())
}

#[cfg(test)]
mod tests {
    use kernel::id::NodeId;

    use super::super::message::MemberRecord;
    use super::*;

    fn update_about(member: u32) -> MembershipUpdate {
        MembershipUpdate {
            member: NodeId(member),
            record: MemberRecord::default(),
            reporter: NodeId(0),
        }
    }

    #[test]
    fn prefers_least_sent_updates_until_limit() {
        let mut buffer = UpdateBuffer::new();
        buffer.add(update_about(1));
        buffer.add(update_about(2));
        assert_eq!(buffer.next_batch(1, 2), [update_about(2)]);
        assert_eq!(
            buffer.next_batch(1, 2),
            [update_about(1)],
            "the update with fewer transmissions comes first"
        );
        assert_eq!(buffer.next_batch(9, 2), [update_about(1), update_about(2)]);
        assert_eq!(buffer.next_batch(9, 2), []);
    }

    #[test]
    fn newer_update_replaces_older() {
        let mut buffer = UpdateBuffer::new();
        for _ in 0..1_000 {
            buffer.add(update_about(1));
        }
        assert_eq!(buffer.0.len(), 1);
    }

    #[test]
    fn transmission_limit_uses_bit_length() {
        let limits = [1, 2, 3, 4, 1_000, 1_024].map(|nodes| transmission_limit(1, nodes));
        assert_eq!(limits, [1, 2, 2, 3, 10, 11]);
    }
}
