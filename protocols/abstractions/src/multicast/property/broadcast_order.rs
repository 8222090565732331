//! The `fifo_order` (FRB5) and `causal_order` (CRB5) properties.
//!
//! Both orders require a process to deliver each sender's broadcasts in order and without gaps. In causal order, a
//! broadcast also depends on every message that its sender had delivered. Checking stops at the first violation, so the
//! messages that a process has delivered always include all their causal predecessors. One counter per sender therefore
//! describes them, as in a vector clock. A broadcast records only the counters that changed since its sender's previous
//! broadcast, which covers the remaining dependencies.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::summary::summary;

use super::broadcast_queue::{BroadcastQueues, Cause, Position};
use super::{Port, kept};
use crate::multicast::port::{Broadcast, Deliver};

/// Checks FIFO or causal delivery order.
///
/// * FIFO: if a process broadcasts m1 before m2, no process delivers m2 unless it has already delivered m1.
/// * Causal: if m1 potentially caused m2, no process delivers m2 unless it has already delivered m1.
///
/// A process is no longer checked once it crashes or becomes Byzantine. The checker stores only the messages that some
/// checked process has not delivered yet.
#[derive(Clone, Debug, Hash)]
pub(super) struct BroadcastOrder<P> {
    /// Whether to check causal order, which also orders broadcasts from different senders.
    causal: bool,
    queues: BroadcastQueues<P>,
    /// For each process, the senders whose messages it has delivered since its last broadcast.
    heard: BTreeMap<NodeId, BTreeSet<NodeId>>,
    deliveries: u64,
    /// Whether any delivery had a predecessor that had to be delivered first.
    bound: bool,
}

impl<P: Payload> BroadcastOrder<P> {
    pub(super) const fn fifo(nodes: u32) -> Self {
        BroadcastOrder {
            causal: false,
            queues: BroadcastQueues::new(nodes),
            heard: BTreeMap::new(),
            deliveries: 0,
            bound: false,
        }
    }

    pub(super) const fn causal(nodes: u32) -> Self {
        let mut order = BroadcastOrder::fifo(nodes);
        order.causal = true;
        order
    }

    fn on_broadcast(&mut self, node: NodeId, payload: &P) {
        let heard = self.heard.remove(&node).unwrap_or_default();
        let cause = |origin| Cause {
            origin,
            count: self.queues.delivered(node, origin),
        };
        let causes = heard.into_iter().map(cause).collect();
        self.queues.cast(node, payload.clone(), causes);
    }

    /// Records a delivery. If `node` has not delivered a predecessor of the message, returns that predecessor and its
    /// sender.
    fn on_delivery(&mut self, node: NodeId, origin: NodeId, payload: &P) -> Option<(P, NodeId)> {
        let causes: Vec<Cause> = match self.queues.deliver(node, origin, payload) {
            Position::Nowhere => return None,
            Position::Early(missing) => return Some((missing, origin)),
            Position::Next(causes) => causes,
        };
        self.deliveries += 1;
        self.bound |= !causes.is_empty() || self.queues.delivered(node, origin) > 1;
        if self.causal {
            self.heard.entry(node).or_default().insert(origin);
        }
        causes.into_iter().find_map(|Cause { origin, count }| {
            let missing = self.queues.lacks(node, origin, count)?;
            Some((missing.clone(), origin))
        })
    }
}

impl<P: Payload> Property<Port<P>> for BroadcastOrder<P> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        match *fact {
            Observation::Requested(node, Broadcast(payload)) => self.on_broadcast(node, payload),
            Observation::Indicated(node, Deliver { origin, payload }) => {
                if let Some((missing, of)) = self.on_delivery(node, *origin, payload) {
                    let missing = match (summary(&missing), self.causal) {
                        (missing, false) => format!("{missing}, which was broadcast earlier"),
                        (missing, true) => {
                            format!("{missing} from node {}, which causally precedes it", of.0)
                        }
                    };
                    let (who, payload, origin) = (node.0, summary(payload), origin.0);
                    let what = format!(
                        "node {who} delivered {payload} from node {origin} before {missing}"
                    );
                    return Err(Violation::new(moment, &[node], what));
                }
            }
            _ => self.queues.see(moment, fact),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        kept(self.deliveries, self.bound)
    }
}

#[cfg(test)]
mod tests {
    use super::super::harness::Harness;
    use super::*;

    fn fifo() -> Harness<BroadcastOrder<u32>> {
        Harness::new(BroadcastOrder::fifo(3))
    }

    fn causal() -> Harness<BroadcastOrder<u32>> {
        Harness::new(BroadcastOrder::causal(4))
    }

    #[test]
    fn each_caster_has_a_line_of_its_own() {
        let mut harness = fifo();
        for (node, payload) in [(0, 1), (0, 2), (1, 7)] {
            harness.cast(node, payload);
        }
        harness.delivers(0, &[(0, 1), (1, 7), (0, 2)]);
        harness.delivers(1, &[(1, 7), (0, 1), (0, 2)]);
        assert_eq!(
            harness.deliver(2, 0, 2),
            Err("node 2 delivered 2 from node 0 before 1, which was broadcast earlier".into())
        );
    }

    /// Identical broadcasts are interchangeable. Duplicates and messages that were never broadcast do not violate the
    /// order.
    #[test]
    fn what_looks_alike_may_change_places() {
        let mut harness = fifo();
        for payload in [1, 1, 2] {
            harness.cast(0, payload);
        }
        harness.delivers(1, &[(0, 1), (0, 9), (0, 1), (0, 1), (0, 2), (0, 2)]);
    }

    /// A crashed process may skip messages, even after it recovers. A Byzantine process is not checked at all.
    #[test]
    fn whoever_crashed_or_failed_is_exempt() {
        let mut harness = fifo();
        for (node, payload) in [(0, 1), (0, 2), (1, 1), (1, 2)] {
            harness.cast(node, payload);
        }
        for fact in [
            Observation::Crashed(NodeId(2)),
            Observation::Recovered(NodeId(2)),
            Observation::Byzantine(NodeId(1)),
        ] {
            assert_eq!(harness.fact(&fact), Ok(()));
        }
        harness.delivers(2, &[(0, 2)]);
        harness.delivers(1, &[(0, 2)]);
        harness.delivers(0, &[(1, 2), (0, 1)]);
    }

    /// A sender restarts its sequence numbers when it recovers, so its broadcasts are no longer ordered.
    #[test]
    fn a_later_life_has_no_place_in_the_line() {
        let mut harness = fifo();
        harness.cast(0, 1);
        harness.cast(0, 2);
        for fact in [
            Observation::Crashed(NodeId(0)),
            Observation::Recovered(NodeId(0)),
        ] {
            assert_eq!(harness.fact(&fact), Ok(()));
        }
        harness.cast(0, 2);
        harness.delivers(1, &[(0, 2)]);
    }

    /// With one message per sender, every delivery order is FIFO.
    #[test]
    fn a_single_message_of_a_caster_leaves_nothing_to_judge() {
        let mut harness = fifo();
        harness.cast(0, 1);
        harness.cast(1, 1);
        harness.delivers(2, &[(1, 1), (0, 1)]);
        assert_eq!(harness.finish(), CheckResult::NotExercised);
        harness.cast(0, 2);
        assert_eq!(harness.finish(), CheckResult::NotExercised);
        harness.delivers(2, &[(0, 2)]);
        assert_eq!(harness.finish(), CheckResult::Held("3 deliveries".into()));
    }

    #[test]
    fn an_answer_must_not_come_before_its_question() {
        let mut harness = causal();
        harness.cast(0, 1);
        harness.delivers(1, &[(0, 1)]);
        harness.cast(1, 2);
        assert_eq!(
            harness.deliver(2, 1, 2),
            Err(
                "node 2 delivered 2 from node 1 before 1 from node 0, which causally precedes it"
                    .into()
            )
        );
    }

    /// The causal chain spans three processes. Message 3 inherits its dependency on message 1 from message 2.
    #[test]
    fn causes_have_causes() {
        let mut harness = causal();
        harness.cast(0, 1);
        harness.delivers(1, &[(0, 1)]);
        harness.cast(1, 2);
        harness.cast(1, 3);
        harness.delivers(2, &[(0, 1), (1, 2), (1, 3)]);
        harness.cast(2, 4);
        let what = harness
            .deliver(3, 2, 4)
            .expect_err("node 3 has not delivered the predecessors");
        assert!(
            what.starts_with("node 3 delivered 4 from node 2 before "),
            "{what}"
        );
        let mut kept = causal();
        kept.cast(0, 1);
        kept.delivers(1, &[(0, 1)]);
        kept.cast(1, 2);
        kept.delivers(3, &[(0, 1), (1, 2)]);
    }

    /// Concurrent messages may be delivered in any order, and a process may deliver its own broadcasts late.
    #[test]
    fn what_is_concurrent_may_come_in_any_order() {
        let mut harness = causal();
        harness.cast(0, 1);
        harness.cast(1, 2);
        harness.delivers(2, &[(0, 1), (1, 2)]);
        harness.delivers(3, &[(1, 2), (0, 1)]);
        harness.delivers(0, &[(1, 2)]);
        harness.cast(0, 3);
        assert!(harness.deliver(2, 0, 3).is_ok());
        assert!(
            harness.deliver(0, 0, 3).is_err(),
            "node 0 has not delivered its first broadcast"
        );
    }

    #[test]
    fn without_a_cause_there_is_nothing_to_judge() {
        let mut harness = causal();
        harness.cast(0, 1);
        harness.cast(1, 2);
        harness.delivers(2, &[(0, 1), (1, 2)]);
        harness.delivers(3, &[(1, 2)]);
        assert_eq!(harness.finish(), CheckResult::NotExercised);
        harness.cast(3, 3);
        assert_eq!(harness.finish(), CheckResult::NotExercised);
        harness.delivers(2, &[(3, 3)]);
        assert_eq!(harness.finish(), CheckResult::Held("4 deliveries".into()));
    }

    #[test]
    fn forgets_what_everybody_has_delivered() {
        for (checker, most) in [
            (BroadcastOrder::fifo(4), 40),
            (BroadcastOrder::causal(4), 60),
        ] {
            let held = |checker: &BroadcastOrder<u32>| {
                checker.queues.open() + checker.heard.values().map(BTreeSet::len).sum::<usize>()
            };
            assert!(Harness::new(checker).a_million_deliveries(held) <= most);
        }
    }
}
