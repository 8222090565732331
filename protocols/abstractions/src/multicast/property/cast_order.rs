//! FIFO delivery: what a process casts earlier is delivered earlier (FRB5). Causal delivery: no message before one that
//! potentially caused it (CRB5).
//!
//! FIFO order is the causal order among the casts of one process: a process delivers these in their order and without gaps,
//! so each delivery is the next cast. In causal order a cast depends also on all that its process had delivered. As the first
//! violation ends the judgement, what a process has delivered holds, for every message in it, all that caused it; so it is a
//! number an origin, and a cast needs to say only what its process has delivered since its previous one: that one says the
//! rest.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use super::cast_queue::{CastQueues, Cause, Position};
use super::{Port, kept};
use crate::multicast::port::{Cast, Deliver};

/// The checker. It remembers only what somebody has not delivered yet.
#[derive(Clone, Debug, Hash)]
pub(super) struct CastOrder<P> {
    /// Casts of different processes are in order as well.
    causal: bool,
    queues: CastQueues<P>,
    /// From whom each process has delivered since it cast last.
    heard: BTreeMap<NodeId, BTreeSet<NodeId>>,
    deliveries: u64,
    /// A process has delivered a message after another one that it had to deliver before.
    bound: bool,
}

impl<P: Payload> CastOrder<P> {
    pub(super) const fn fifo(nodes: u32) -> Self {
        CastOrder {
            causal: false,
            queues: CastQueues::new(nodes),
            heard: BTreeMap::new(),
            deliveries: 0,
            bound: false,
        }
    }

    pub(super) const fn causal(nodes: u32) -> Self {
        let mut order = CastOrder::fifo(nodes);
        order.causal = true;
        order
    }

    fn on_cast(&mut self, node: NodeId, payload: &P) {
        let heard = self.heard.remove(&node).unwrap_or_default();
        let cause = |origin| Cause {
            origin,
            count: self.queues.delivered(node, origin),
        };
        let causes = heard.into_iter().map(cause).collect();
        self.queues.cast(node, payload.clone(), causes);
    }

    /// The message that is missing where `node` delivers this one, and who cast it.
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

impl<P: Payload> Property<Port<P>> for CastOrder<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<P>>) -> Result<(), Violation> {
        match *fact {
            Fact::Requested(node, Cast(payload)) => self.on_cast(node, payload),
            Fact::Indicated(node, Deliver { origin, payload }) => {
                if let Some((missing, of)) = self.on_delivery(node, *origin, payload) {
                    let missing = match (summary(&missing), self.causal) {
                        (missing, false) => format!("{missing}, which was cast earlier"),
                        (missing, true) => {
                            format!("{missing} from node {}, which may have caused it", of.0)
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

    fn finish(&mut self, _: &End) -> Finding {
        kept(self.deliveries, self.bound)
    }
}

#[cfg(test)]
mod tests {
    use super::super::harness::Harness;
    use super::*;

    fn fifo() -> Harness<CastOrder<u32>> {
        Harness::new(CastOrder::fifo(3))
    }

    fn causal() -> Harness<CastOrder<u32>> {
        Harness::new(CastOrder::causal(4))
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
            Err("node 2 delivered 2 from node 0 before 1, which was cast earlier".into())
        );
    }

    /// Of two casts that look alike either may come first; what comes again or was never cast is no matter of order.
    #[test]
    fn what_looks_alike_may_change_places() {
        let mut harness = fifo();
        for payload in [1, 1, 2] {
            harness.cast(0, payload);
        }
        harness.delivers(1, &[(0, 1), (0, 9), (0, 1), (0, 1), (0, 2), (0, 2)]);
    }

    /// A process that has crashed lacks what it lacks, before and after it recovers; one that fails is not judged at all.
    #[test]
    fn whoever_crashed_or_failed_is_exempt() {
        let mut harness = fifo();
        for (node, payload) in [(0, 1), (0, 2), (1, 1), (1, 2)] {
            harness.cast(node, payload);
        }
        for fact in [
            Fact::Crashed(NodeId(2)),
            Fact::Recovered(NodeId(2)),
            Fact::Failed(NodeId(1)),
        ] {
            assert_eq!(harness.fact(&fact), Ok(()));
        }
        harness.delivers(2, &[(0, 2)]);
        harness.delivers(1, &[(0, 2)]);
        harness.delivers(0, &[(1, 2), (0, 1)]);
    }

    /// Nor is what it casts in a later life: it counts anew.
    #[test]
    fn a_later_life_has_no_place_in_the_line() {
        let mut harness = fifo();
        harness.cast(0, 1);
        harness.cast(0, 2);
        for fact in [Fact::Crashed(NodeId(0)), Fact::Recovered(NodeId(0))] {
            assert_eq!(harness.fact(&fact), Ok(()));
        }
        harness.cast(0, 2);
        harness.delivers(1, &[(0, 2)]);
    }

    /// One message of each caster is in any order.
    #[test]
    fn a_single_message_of_a_caster_leaves_nothing_to_judge() {
        let mut harness = fifo();
        harness.cast(0, 1);
        harness.cast(1, 1);
        harness.delivers(2, &[(1, 1), (0, 1)]);
        assert_eq!(harness.finish(), Finding::NotExercised);
        harness.cast(0, 2);
        assert_eq!(harness.finish(), Finding::NotExercised);
        harness.delivers(2, &[(0, 2)]);
        assert_eq!(harness.finish(), Finding::Held("3 deliveries".into()));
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
                "node 2 delivered 2 from node 1 before 1 from node 0, which may have caused it"
                    .into()
            )
        );
    }

    /// A chain of causes that one process after the other has seen; the middle of it came with an earlier cast.
    #[test]
    fn causes_have_causes() {
        let mut harness = causal();
        harness.cast(0, 1);
        harness.delivers(1, &[(0, 1)]);
        harness.cast(1, 2);
        harness.cast(1, 3);
        harness.delivers(2, &[(0, 1), (1, 2), (1, 3)]);
        harness.cast(2, 4);
        let what = harness.deliver(3, 2, 4).expect_err("it lacks a cause");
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

    /// What nobody had seen of the other may come in any order, and a process may deliver its own casts late.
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
            "its first cast is missing"
        );
    }

    #[test]
    fn without_a_cause_there_is_nothing_to_judge() {
        let mut harness = causal();
        harness.cast(0, 1);
        harness.cast(1, 2);
        harness.delivers(2, &[(0, 1), (1, 2)]);
        harness.delivers(3, &[(1, 2)]);
        assert_eq!(harness.finish(), Finding::NotExercised);
        harness.cast(3, 3);
        assert_eq!(harness.finish(), Finding::NotExercised);
        harness.delivers(2, &[(3, 3)]);
        assert_eq!(harness.finish(), Finding::Held("4 deliveries".into()));
    }

    #[test]
    fn forgets_what_everybody_has_delivered() {
        for (checker, most) in [(CastOrder::fifo(4), 40), (CastOrder::causal(4), 60)] {
            let held = |checker: &CastOrder<u32>| {
                checker.queues.open() + checker.heard.values().map(BTreeSet::len).sum::<usize>()
            };
            assert!(Harness::new(checker).a_million_deliveries(held) <= most);
        }
    }
}
