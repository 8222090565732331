//! Local Health Aware Suspicion from Lifeguard (Dadgar, Phillips and Currey 2018, §IV-B). The
//! suspicion timeout shrinks as more members independently suspect the same member.

use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::time::{LocalTime, SimDuration};

/// Number of independent suspicions, besides the first, at which the timeout reaches its minimum (K
/// in the paper).
const CONFIRMATIONS: usize = 3;

/// log(C+1) / log(K+1) in thousandths, indexed by K and then by the number of independent
/// suspicions C.
const TIMEOUT_REDUCTION: [&[u64]; CONFIRMATIONS + 1] =
    [&[1_000], &[0, 1_000], &[0, 631, 1_000], &[0, 500, 792, 1_000]];

/// The start time of a suspicion and the members that have reported it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Suspicion {
    started_at: LocalTime,
    reporters: Vec<NodeId>,
}

impl Suspicion {
    /// Starts a suspicion that was first reported by `reporter`.
    pub(super) fn new(started_at: LocalTime, reporter: NodeId) -> Self {
        Suspicion { started_at, reporters: Vec::from([reporter]) }
    }

    /// Records a suspicion by `reporter`. Returns `true` if it is a new independent suspicion that
    /// shortens the timeout.
    pub(super) fn confirm(&mut self, reporter: NodeId, nodes: u32) -> bool {
        let is_new = self.reporters.len() <= required_confirmations(nodes)
            && !self.reporters.contains(&reporter);
        if is_new {
            self.reporters.push(reporter);
        }
        is_new
    }

    /// Returns the time until the suspicion expires in a group of size `nodes`. The timeout starts
    /// at `max_timeout` and shrinks toward `min_timeout` with each independent suspicion.
    pub(super) fn remaining_timeout(
        &self,
        now: LocalTime,
        nodes: u32,
        min_timeout: SimDuration,
        max_timeout: SimDuration,
    ) -> SimDuration {
        let reduction = TIMEOUT_REDUCTION[required_confirmations(nodes)][self.reporters.len() - 1];
        let [min_timeout, max_timeout] = [min_timeout, max_timeout].map(SimDuration::as_nanos);
        let timeout_ns = max_timeout - max_timeout.saturating_sub(min_timeout) / 1_000 * reduction;
        SimDuration::from_nanos(timeout_ns.saturating_sub(now.since(self.started_at).as_nanos()))
    }
}

/// Returns K, limited to the number of members other than the suspect and the first reporter.
fn required_confirmations(nodes: u32) -> usize {
    CONFIRMATIONS.min(nodes.saturating_sub(2) as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks Equation 1 of the Lifeguard paper.
    #[test]
    fn independent_suspicions_shrink_timeout() {
        let [min_timeout, max_timeout] = [1, 5].map(SimDuration::from_secs);
        let start = LocalTime::from_nanos(0);
        let mut suspicion = Suspicion::new(start, NodeId(0));
        let mut remaining = Vec::new();
        for reporter in [0, 1, 1, 2, 3, 4] {
            suspicion.confirm(NodeId(reporter), 9);
            remaining.push(
                suspicion.remaining_timeout(start, 9, min_timeout, max_timeout).as_nanos()
                    / 1_000_000,
            );
        }
        assert_eq!(remaining, [5_000, 3_000, 3_000, 1_832, 1_000, 1_000]);
        let in_group_of_two = Suspicion::new(start, NodeId(0));
        assert_eq!(
            in_group_of_two.remaining_timeout(start, 2, min_timeout, max_timeout),
            min_timeout,
            "a group of two has no independent suspicions"
        );
    }
}
