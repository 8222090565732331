//! The `fifo_order` (FRB5) and `causal_order` (CRB5) properties.
//!
//! Both orders require a process to deliver each sender's multicasts in order and without gaps. In
//! causal order, a multicast also depends on every message that its sender had delivered. Until its
//! first violation, the messages that a process has delivered include all
//! their causal predecessors. One counter per sender therefore describes the delivered messages, as
//! in a vector clock. A multicast records only the counters that changed since its sender's
//! previous multicast. The unchanged counters are checked when that previous multicast is
//! delivered.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{
    CheckResult, Description, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::summary::summary;

use super::common::{Port, order_held};
use super::multicast_queue::{Dependency, MulticastQueues, QueuePosition, Stream};
use crate::port::{Deliver, Multicast};

/// Checks FIFO or causal delivery order.
///
/// * FIFO: if a process multicasts m1 before m2, no process delivers m2 unless it has already
///   delivered m1.
/// * Causal: if m1 potentially caused m2, no process delivers m2 unless it has already delivered
///   m1.
///
/// Both hold across restarts. A crash may lose the sender's requests, so its later messages need
/// not wait for them, but must not precede them. The checker stores only the messages that some
/// process has not delivered yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct MulticastOrder<P> {
    /// Whether to check causal order, which also orders multicasts from different senders.
    causal: bool,
    queues: MulticastQueues<P>,
    /// For each process, the streams from which it has delivered since its last multicast.
    recent_streams: BTreeMap<NodeId, BTreeSet<Stream>>,
    /// The messages that each process has delivered out of order. If the scope excludes that
    /// process, they are still causes of its multicasts.
    early_deliveries: BTreeMap<NodeId, Vec<Dependency>>,
    deliveries: u64,
    /// Whether any delivery had a predecessor that had to be delivered first.
    is_exercised: bool,
}

impl<P: Payload> MulticastOrder<P> {
    pub(super) const fn fifo(nodes: u32) -> Self {
        MulticastOrder {
            causal: false,
            queues: MulticastQueues::new(nodes),
            recent_streams: BTreeMap::new(),
            early_deliveries: BTreeMap::new(),
            deliveries: 0,
            is_exercised: false,
        }
    }

    pub(super) const fn causal(nodes: u32) -> Self {
        let mut order = MulticastOrder::fifo(nodes);
        order.causal = true;
        order
    }

    fn on_multicast(&mut self, node: NodeId, payload: &P) {
        let recent_streams = self.recent_streams.remove(&node).unwrap_or_default();
        let cause = |stream| Dependency { stream, count: self.queues.delivered(node, stream) };
        let early = self.early_deliveries.remove(&node).unwrap_or_default();
        let causes = recent_streams.into_iter().map(cause).chain(early).collect();
        self.queues.multicast(node, payload.clone(), causes);
    }

    /// Records a delivery. If it is out of order, returns the description of the violation.
    fn on_delivery(&mut self, node: NodeId, origin: NodeId, payload: &P) -> Option<Description> {
        let describe = |problem: &str| {
            let delivery = format!("{} delivered {}", node.named(), summary(payload));
            Description::about(payload, format!("{delivery} from {} {problem}", origin.named()))
        };
        let (stream, causes) = match self.queues.deliver(node, origin, payload) {
            QueuePosition::Unchecked => return None,
            QueuePosition::Missed => {
                self.deliveries += 1;
                return None;
            }
            QueuePosition::Overtaken if self.causal => {
                return Some(describe("after a message that it causally precedes"));
            }
            QueuePosition::OutOfOrder(missing, dependency) => {
                if self.causal {
                    self.early_deliveries.entry(node).or_default().push(dependency);
                }
                return Some(describe(&self.before(&missing, origin)).and_about(missing));
            }
            QueuePosition::Overtaken => {
                return Some(describe("after one that its sender multicast later"));
            }
            QueuePosition::Next(stream, causes) => (stream, causes),
        };
        self.deliveries += 1;
        self.is_exercised |= !causes.is_empty() || self.queues.delivered(node, stream) > 1;
        if self.causal {
            self.recent_streams.entry(node).or_default().insert(stream);
        }
        causes.into_iter().find_map(|cause| {
            let missing = self.queues.first_missing(node, cause)?;
            Some(describe(&self.before(missing, cause.stream.origin)).and_about(missing))
        })
    }

    fn before(&self, missing: &P, sender: NodeId) -> String {
        let missing = summary(missing);
        if self.causal {
            format!("before {missing} from {}, which causally precedes it", sender.named())
        } else {
            format!("before {missing}, which was multicast earlier")
        }
    }
}

impl<P: Payload> Property<Port<P>> for MulticastOrder<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        match *observation {
            Observation::Requested(node, Multicast(payload)) => self.on_multicast(node, payload),
            Observation::Indicated(node, Deliver { origin, payload }) => {
                if let Some(description) = self.on_delivery(node, *origin, payload) {
                    return Err(Violation::new(moment, &[node], description));
                }
            }
            // The next multicast starts a stream, so no earlier one carries its dependencies.
            Observation::Crashed(node, _) if self.causal => {
                self.queues.observe(moment, observation);
                self.recent_streams.insert(node, self.queues.streams_delivered_by(node).collect());
            }
            _ => self.queues.observe(moment, observation),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        order_held(self.deliveries, self.is_exercised)
    }
}

#[cfg(test)]
mod tests {
    use super::super::harness::Harness;
    use super::*;
    use kernel::property::CrashKind;

    fn fifo() -> Harness<MulticastOrder<u32>> {
        Harness::new(MulticastOrder::fifo(3))
    }

    fn causal() -> Harness<MulticastOrder<u32>> {
        Harness::new(MulticastOrder::causal(4))
    }

    #[test]
    fn fifo_order_is_per_sender() {
        let mut harness = fifo();
        for (node, payload) in [(0, 1), (0, 2), (1, 7)] {
            harness.multicast(node, payload);
        }
        harness.deliver_all(0, &[(0, 1), (1, 7), (0, 2)]);
        harness.deliver_all(1, &[(1, 7), (0, 1), (0, 2)]);
        assert_eq!(
            harness.deliver(2, 0, 2),
            Err("node 2 delivered 2 from node 0 before 1, which was multicast earlier".into())
        );
    }

    /// Identical multicasts are interchangeable. Duplicates and messages that were never multicast
    /// do not violate the order.
    #[test]
    fn identical_messages_are_interchangeable() {
        let mut harness = fifo();
        for payload in [1, 1, 2] {
            harness.multicast(0, payload);
        }
        harness.deliver_all(1, &[(0, 1), (0, 9), (0, 1), (0, 1), (0, 2), (0, 2)]);
    }

    /// A restart excuses no gap. A Byzantine process is not checked at all.
    #[test]
    fn only_byzantine_processes_are_exempt() {
        let mut harness = fifo();
        for (node, payload) in [(0, 1), (0, 2), (1, 1), (1, 2)] {
            harness.multicast(node, payload);
        }
        for observation in [
            Observation::Crashed(NodeId(2), CrashKind::Temporary),
            Observation::Recovered(NodeId(2)),
            Observation::Byzantine(NodeId(1)),
        ] {
            assert_eq!(harness.observe(&observation), Ok(()));
        }
        harness.deliver_all(1, &[(0, 2)]);
        harness.deliver_all(0, &[(1, 2), (0, 1)]);
        assert!(harness.deliver(2, 0, 2).is_err());
    }

    /// A crash may lose the requests of a sender, but those that are delivered must be in order.
    #[test]
    fn messages_after_a_restart_need_not_wait_for_earlier_ones() {
        let mut harness = fifo();
        harness.multicast(0, 1);
        for observation in [
            Observation::Crashed(NodeId(0), CrashKind::Temporary),
            Observation::Recovered(NodeId(0)),
        ] {
            assert_eq!(harness.observe(&observation), Ok(()));
        }
        harness.multicast(0, 2);
        harness.deliver_all(1, &[(0, 2)]);
        assert!(harness.deliver(1, 0, 1).is_err());
    }

    /// With one message per sender, every delivery order is FIFO.
    #[test]
    fn one_message_per_sender_does_not_exercise_fifo_order() {
        let mut harness = fifo();
        harness.multicast(0, 1);
        harness.multicast(1, 1);
        harness.deliver_all(2, &[(1, 1), (0, 1)]);
        assert!(matches!(harness.finish(), CheckResult::NotExercised(_)));
        harness.multicast(0, 2);
        assert!(matches!(harness.finish(), CheckResult::NotExercised(_)));
        harness.deliver_all(2, &[(0, 2)]);
        assert_eq!(harness.finish(), CheckResult::Held("3 deliveries".into()));
    }

    #[test]
    fn reply_must_not_precede_its_cause() {
        let mut harness = causal();
        harness.multicast(0, 1);
        harness.deliver_all(1, &[(0, 1)]);
        harness.multicast(1, 2);
        assert_eq!(
            harness.deliver(2, 1, 2),
            Err("node 2 delivered 2 from node 1 before 1 from node 0, which causally precedes it"
                .into())
        );
    }

    /// The causal chain spans three processes. Message 3 inherits its dependency on message 1 from
    /// message 2.
    #[test]
    fn causal_order_is_transitive() {
        let mut harness = causal();
        harness.multicast(0, 1);
        harness.deliver_all(1, &[(0, 1)]);
        harness.multicast(1, 2);
        harness.multicast(1, 3);
        harness.deliver_all(2, &[(0, 1), (1, 2), (1, 3)]);
        harness.multicast(2, 4);
        let description =
            harness.deliver(3, 2, 4).expect_err("node 3 has not delivered the predecessors");
        assert!(description.starts_with("node 3 delivered 4 from node 2 before "), "{description}");
        let mut in_order = causal();
        in_order.multicast(0, 1);
        in_order.deliver_all(1, &[(0, 1)]);
        in_order.multicast(1, 2);
        in_order.deliver_all(3, &[(0, 1), (1, 2)]);
    }

    /// Concurrent messages may be delivered in any order, and a process may deliver its own
    /// multicasts late.
    #[test]
    fn concurrent_messages_are_unordered() {
        let mut harness = causal();
        harness.multicast(0, 1);
        harness.multicast(1, 2);
        harness.deliver_all(2, &[(0, 1), (1, 2)]);
        harness.deliver_all(3, &[(1, 2), (0, 1)]);
        harness.deliver_all(0, &[(1, 2)]);
        harness.multicast(0, 3);
        assert!(harness.deliver(2, 0, 3).is_ok());
        assert!(harness.deliver(0, 0, 3).is_err(), "node 0 has not delivered its first multicast");
    }

    #[test]
    fn independent_messages_do_not_exercise_causal_order() {
        let mut harness = causal();
        harness.multicast(0, 1);
        harness.multicast(1, 2);
        harness.deliver_all(2, &[(0, 1), (1, 2)]);
        harness.deliver_all(3, &[(1, 2)]);
        assert!(matches!(harness.finish(), CheckResult::NotExercised(_)));
        harness.multicast(3, 3);
        assert!(matches!(harness.finish(), CheckResult::NotExercised(_)));
        harness.deliver_all(2, &[(3, 3)]);
        assert_eq!(harness.finish(), CheckResult::Held("4 deliveries".into()));
    }

    #[test]
    fn discards_stable_messages() {
        for (checker, limit) in [(MulticastOrder::fifo(4), 40), (MulticastOrder::causal(4), 60)] {
            let size = |checker: &MulticastOrder<u32>| {
                checker.queues.stored_count()
                    + checker.recent_streams.values().map(BTreeSet::len).sum::<usize>()
            };
            assert!(Harness::new(checker).peak_size_in_long_run(size) <= limit);
        }
    }
}
