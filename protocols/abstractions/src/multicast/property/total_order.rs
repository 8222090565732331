//! The `total_order` property (TOB5).
//!
//! For each pair of processes, the checker stores the highest position, in each one's delivery order, of a message that
//! both have delivered. The next message that they have in common must have a higher position.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::mem;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;

use super::{Port, kept};
use crate::multicast::port::{Broadcast, Deliver};

/// The number of recent deliveries that are stored per process, so that a violation can name the conflicting message.
const RECENT_MAX: usize = 64;

/// Checks that if two correct processes both deliver m1 and m2, they deliver them in the same order.
///
/// As in the textbook definition, processes are compared pairwise. A message that only one of the two delivers is
/// unconstrained, and a single global order need not exist. For identical messages, the k-th delivery at one process is
/// matched to the k-th delivery at the other. Other properties check for deliveries beyond the number of broadcasts.
///
/// The checker stores only the messages that some fault-free process has not delivered yet.
#[derive(Clone, Debug, Hash)]
pub(super) struct SameOrder<P> {
    nodes: u32,
    failures: FailurePattern,
    /// The messages that some process has not delivered yet, by sender and payload.
    open: BTreeMap<(NodeId, P), OpenMessage>,
    orders: Vec<DeliveryLog<P>>,
    deliveries: u64,
    /// Whether two processes have delivered the same two messages.
    bound: bool,
}

/// A message, or several identical messages, that some process has not delivered yet.
#[derive(Clone, Debug, Default, Hash)]
struct OpenMessage {
    casts: usize,
    /// For each delivered broadcast, its position in each process's delivery order. Positions start at 1, and 0 means
    /// undelivered.
    copies: Vec<Vec<u64>>,
}

/// The delivery order of one process.
#[derive(Clone, Debug, Hash)]
struct DeliveryLog<P> {
    /// The number of delivered messages.
    length: u64,
    /// For each other process, the highest position in this log of a message that both have delivered.
    shared: Vec<u64>,
    /// The most recent deliveries, each with its moment.
    recent: VecDeque<(Moment, (NodeId, P))>,
}

/// A pair of messages that two processes delivered in opposite orders.
struct Reversal {
    /// The other process.
    other: NodeId,
    /// A description of the message that the other process delivered second and this process delivered first.
    later: String,
    /// The moment at which this process delivered that message, if it is still among the recent deliveries.
    came: Option<Moment>,
}

impl<P: Payload> SameOrder<P> {
    pub(super) fn new(nodes: u32) -> Self {
        let nobody = DeliveryLog {
            length: 0,
            shared: Vec::new(),
            recent: VecDeque::new(),
        };
        SameOrder {
            nodes,
            failures: FailurePattern::new(),
            open: BTreeMap::new(),
            orders: vec![nobody; nodes as usize],
            deliveries: 0,
            bound: false,
        }
    }

    /// Records a delivery. Returns the conflict if another process delivered the message in a different order.
    fn on_delivery(
        &mut self,
        moment: Moment,
        node: NodeId,
        origin: NodeId,
        payload: &P,
    ) -> Option<Reversal> {
        let key = (origin, payload.clone());
        let copy = self.open.get_mut(&key)?.next(node, self.nodes)?;
        self.deliveries += 1;
        let place = self.orders[node.index()].push((moment, key.clone()), self.nodes);
        copy[node.index()] = place;
        let (failures, orders) = (&self.failures, &mut self.orders);
        for (other, there) in (0..).map(NodeId).zip(copy.iter().copied()) {
            if other == node || there == 0 || !failures.is_fault_free(other) {
                continue;
            }
            let before = mem::replace(&mut orders[node.index()].shared[other.index()], place);
            self.bound |= before > 0;
            let order = &mut orders[other.index()];
            let shared = &mut order.shared[node.index()];
            if there < *shared {
                let last = *shared;
                let last = order.at(last).map(|(_, message)| message.clone());
                let here = orders[node.index()].recent.iter().rev();
                let came = here
                    .filter(|(_, message)| Some(message) == last.as_ref())
                    .map(|(at, _)| *at);
                return Some(Reversal {
                    other,
                    came: came.last(),
                    later: last.map_or_else(
                        || "another message".into(),
                        |(origin, payload)| format!("{} from node {}", summary(&payload), origin.0),
                    ),
                });
            }
            *shared = there;
        }
        if self.open[&key].is_settled(failures, self.nodes) {
            self.open.remove(&key);
        }
        None
    }
}

impl OpenMessage {
    /// Returns the positions of the oldest identical broadcast that `node` has not delivered, or `None` if it has
    /// delivered all of them.
    fn next(&mut self, node: NodeId, nodes: u32) -> Option<&mut Vec<u64>> {
        let place = match self.copies.iter().position(|copy| copy[node.index()] == 0) {
            Some(place) => place,
            None if self.copies.len() < self.casts => {
                self.copies.push(vec![0; nodes as usize]);
                self.copies.len() - 1
            }
            None => return None,
        };
        Some(&mut self.copies[place])
    }

    /// Returns whether every fault-free process has delivered the message as often as it was broadcast.
    fn is_settled(&self, failures: &FailurePattern, nodes: u32) -> bool {
        let by_all = |copy: &Vec<u64>| {
            let mut judged = (0..nodes)
                .map(NodeId)
                .filter(|n| failures.is_fault_free(*n));
            judged.all(|node| copy[node.index()] > 0)
        };
        self.copies.len() == self.casts && self.copies.iter().all(by_all)
    }
}

impl<P: Payload> DeliveryLog<P> {
    /// Appends a delivery and returns its position.
    fn push(&mut self, message: (Moment, (NodeId, P)), nodes: u32) -> u64 {
        self.length += 1;
        self.shared.resize(nodes as usize, 0);
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(message);
        self.length
    }

    /// Returns the delivery at a position, if it is among the recent deliveries.
    fn at(&self, place: u64) -> Option<&(Moment, (NodeId, P))> {
        let back = usize::try_from(self.length - place).ok()?;
        self.recent.iter().rev().nth(back)
    }
}

impl<P: Payload> Property<Port<P>> for SameOrder<P> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        match *fact {
            Observation::Requested(node, Broadcast(payload)) => {
                self.open.entry((node, payload.clone())).or_default().casts += 1;
            }
            Observation::Indicated(node, Deliver { origin, payload }) => {
                if self.failures.is_fault_free(node)
                    && let Some(reversal) = self.on_delivery(moment, node, *origin, payload)
                {
                    let Reversal { other, later, came } = reversal;
                    let what = format!(
                        "node {} delivered {} from node {} before {later}, but node {} delivered them in the opposite order",
                        other.0,
                        summary(payload),
                        origin.0,
                        node.0
                    );
                    return Err(Violation {
                        conflicts_with: came,
                        ..Violation::new(moment, &[other, node], what)
                    });
                }
            }
            _ => {
                if self.failures.observe(moment, fact) {
                    let (failures, nodes) = (&self.failures, self.nodes);
                    self.open
                        .retain(|_, message| !message.is_settled(failures, nodes));
                }
            }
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

    fn harness() -> Harness<SameOrder<u32>> {
        let mut harness = Harness::new(SameOrder::new(4));
        for payload in 1..=4 {
            harness.cast(0, payload);
        }
        harness
    }

    #[test]
    fn two_processes_must_not_differ() {
        let mut harness = harness();
        harness.delivers(1, &[(0, 1), (0, 2)]);
        harness.delivers(2, &[(0, 2)]);
        assert_eq!(
            harness.deliver(2, 0, 1),
            Err(
                "node 1 delivered 1 from node 0 before 2 from node 0, but node 2 delivered them in the opposite order"
                    .into()
            )
        );
    }

    /// The order may differ from the broadcast order and may have gaps. A cycle across three processes is allowed if no
    /// pair disagrees.
    #[test]
    fn nothing_is_asked_of_what_only_one_of_two_delivers() {
        let mut harness = harness();
        harness.delivers(1, &[(0, 2), (0, 1)]);
        harness.delivers(2, &[(0, 1), (0, 3)]);
        harness.delivers(3, &[(0, 3), (0, 2)]);
        assert!(
            harness.deliver(3, 0, 1).is_err(),
            "node 2 delivered 1 before 3"
        );
    }

    /// A reversed pair is a violation regardless of the distance between the two deliveries.
    #[test]
    fn a_message_that_comes_much_too_late_is_caught() {
        let mut harness = Harness::new(SameOrder::new(4));
        let all = (0..100).map(|payload| (0, payload)).collect::<Vec<_>>();
        for (origin, payload) in &all {
            harness.cast(*origin, *payload);
        }
        harness.delivers(0, &all);
        harness.delivers(1, &all[1..]);
        let what = harness
            .deliver(1, 0, 0)
            .expect_err("node 1 delivered the first message last");
        assert!(
            what.contains("0 from node 0 before 99 from node 0"),
            "{what}"
        );
    }

    /// Identical messages are matched in delivery order, and duplicates are ignored.
    #[test]
    fn what_looks_alike_may_change_places() {
        let mut harness = harness();
        harness.cast(0, 1);
        harness.delivers(1, &[(0, 1), (0, 2), (0, 1)]);
        harness.delivers(2, &[(0, 1), (0, 2), (0, 1), (0, 1), (0, 2)]);
        let mut twice = self::harness();
        twice.delivers(1, &[(0, 1), (0, 1), (0, 2)]);
        twice.delivers(2, &[(0, 1), (0, 2), (0, 1)]);
    }

    #[test]
    fn whoever_crashed_or_failed_is_exempt() {
        for exempt in [
            Observation::Crashed(NodeId(1)),
            Observation::Byzantine(NodeId(2)),
        ] {
            let mut harness = harness();
            harness.delivers(1, &[(0, 1), (0, 2)]);
            assert_eq!(harness.fact(&exempt), Ok(()));
            harness.delivers(2, &[(0, 2), (0, 1)]);
        }
    }

    #[test]
    fn unless_two_processes_share_two_messages_there_is_nothing_to_judge() {
        let mut harness = harness();
        harness.delivers(1, &[(0, 2), (0, 1)]);
        harness.delivers(2, &[(0, 3), (0, 1)]);
        assert_eq!(harness.finish(), CheckResult::NotExercised);
        harness.delivers(3, &[(0, 2), (0, 1)]);
        assert_eq!(harness.finish(), CheckResult::Held("6 deliveries".into()));
    }

    #[test]
    fn forgets_what_everybody_has_delivered() {
        let mut harness = Harness::new(SameOrder::new(4));
        let held = |checker: &SameOrder<u32>| checker.open.len();
        assert!(harness.a_million_deliveries(held) <= 40);
    }
}
