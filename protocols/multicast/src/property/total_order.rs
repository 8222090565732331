//! The `total_order` property (TOB5).
//!
//! Each process numbers its deliveries with consecutive positions. For each pair of processes, the
//! checker stores the position at each process of the last message that both have delivered. The
//! next message that both deliver must have a higher position at both processes.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::mem;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{
    CheckResult, Description, FailurePattern, Ignored, Moment, NodeFault, Observation, Property,
    RunEnd, Violation,
};
use kernel::summary::summary;

use super::common::{Port, order_held};
use crate::port::{Deliver, Multicast};

/// The number of recent deliveries that are stored per process, so that a violation can name the
/// conflicting message.
const MAX_RECENT_DELIVERIES: usize = 64;

/// Checks that if two correct processes both deliver m1 and m2, they deliver them in the same
/// order.
///
/// As in the textbook definition, processes are compared pairwise. A message that only one of the
/// two delivers is unconstrained, and a single global order need not exist. For identical messages,
/// the k-th delivery at one process is matched to the k-th delivery at the other. A process that
/// has joined may skip some of them, so its deliveries are then not compared. Other properties
/// check for deliveries beyond the number of multicasts.
///
/// The checker stores only the messages that some correct or absent process has not delivered yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct TotalOrderChecker<P> {
    nodes: u32,
    failures: FailurePattern,
    /// The messages that some process has not delivered yet, by sender and payload.
    unstable: BTreeMap<(NodeId, P), UnstableMessage>,
    orders: Vec<DeliveryLog<P>>,
    deliveries: u64,
    /// The conflicts with a process that is down. They count if it restarts.
    deferred: BTreeMap<[NodeId; 2], Ignored<Violation>>,
    /// Whether two processes have delivered the same two messages.
    is_exercised: bool,
}

/// A message, or several identical messages, that some process has not delivered yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct UnstableMessage {
    multicast_count: usize,
    /// For each delivered multicast, its position in each process's delivery order. Positions start
    /// at 1, and 0 means undelivered.
    copies: Vec<Vec<u64>>,
    /// The processes that have joined before they had delivered all multicasts until then.
    joiners: BTreeSet<NodeId>,
}

/// The delivery order of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct DeliveryLog<P> {
    /// The number of delivered messages.
    length: u64,
    /// For each other process, the position in this log of the last message that both processes
    /// have delivered.
    shared: Vec<u64>,
    /// The most recent deliveries, each with its moment.
    recent: VecDeque<(Ignored<Moment>, (NodeId, P))>,
}

/// A pair of messages that two processes delivered in opposite orders.
struct OrderConflict {
    /// The other process.
    other: NodeId,
    /// The origin and the summary of the message that the other process delivered second and this
    /// process delivered first.
    later: Option<(NodeId, String)>,
    /// The moment at which this process delivered that message, if it is still among the recent
    /// deliveries.
    delivered_at: Option<Moment>,
}

impl<P: Payload> TotalOrderChecker<P> {
    pub(super) fn new(nodes: u32) -> Self {
        let empty_log = DeliveryLog { length: 0, shared: Vec::new(), recent: VecDeque::new() };
        TotalOrderChecker {
            nodes,
            failures: FailurePattern::new(),
            unstable: BTreeMap::new(),
            orders: vec![empty_log; nodes as usize],
            deliveries: 0,
            deferred: BTreeMap::new(),
            is_exercised: false,
        }
    }

    /// Records a delivery. Returns a conflict for each process that delivered the message in a
    /// different order.
    fn on_delivery(
        &mut self,
        moment: Moment,
        node: NodeId,
        origin: NodeId,
        payload: &P,
    ) -> Vec<OrderConflict> {
        let key = (origin, payload.clone());
        let mut conflicts = Vec::new();
        let Some(copy) = self.unstable.get_mut(&key).and_then(|it| it.next(node, self.nodes))
        else {
            return conflicts;
        };
        self.deliveries += 1;
        let position = self.orders[node.index()].push((Ignored(moment), key.clone()), self.nodes);
        copy[node.index()] = position;
        let failures = &self.failures;
        let orders = &mut self.orders;
        for (other, other_position) in (0..).map(NodeId).zip(copy.iter().copied()) {
            if other == node || other_position == 0 || !may_be_compared(failures, other) {
                continue;
            }
            let before = mem::replace(&mut orders[node.index()].shared[other.index()], position);
            self.is_exercised |= before > 0;
            let order = &mut orders[other.index()];
            let shared = &mut order.shared[node.index()];
            if other_position < *shared {
                let last = *shared;
                let last = order.at(last).map(|(_, message)| message.clone());
                let recent = orders[node.index()].recent.iter().rev();
                let delivered_at = recent
                    .filter(|(_, message)| Some(message) == last.as_ref())
                    .map(|(at, _)| at.0);
                conflicts.push(OrderConflict {
                    other,
                    delivered_at: delivered_at.last(),
                    later: last.map(|(origin, payload)| (origin, summary(&payload))),
                });
                continue;
            }
            *shared = other_position;
        }
        if self.unstable[&key].is_stable(failures, self.nodes) {
            self.unstable.remove(&key);
        }
        conflicts
    }

    /// Returns a deferred violation whose processes are both up and correct.
    fn check_deferred(&mut self) -> Result<(), Violation> {
        let failures = &self.failures;
        self.deferred.retain(|nodes, _| nodes.iter().all(|node| may_be_compared(failures, *node)));
        let is_up = |nodes: &[NodeId; 2]| nodes.iter().all(|node| failures.is_up(*node));
        let due = self.deferred.iter().find(|(nodes, _)| is_up(nodes));
        due.map_or(Ok(()), |(_, violation)| Err(violation.0.clone()))
    }
}

/// Returns whether a process is correct, or will be if it joins.
fn may_be_compared(failures: &FailurePattern, node: NodeId) -> bool {
    matches!(failures.fault(node), None | Some(NodeFault::Absent))
}

impl UnstableMessage {
    /// Finds the oldest identical multicast that `node` has not delivered, and returns its entry in
    /// `copies`. Returns `None` if `node` has delivered all of them, or may have skipped that one.
    fn next(&mut self, node: NodeId, nodes: u32) -> Option<&mut Vec<u64>> {
        if self.multicast_count > 1 && self.joiners.contains(&node) {
            return None;
        }
        let position = match self.copies.iter().position(|copy| copy[node.index()] == 0) {
            Some(position) => position,
            None if self.copies.len() < self.multicast_count => {
                self.copies.push(vec![0; nodes as usize]);
                self.copies.len() - 1
            }
            None => return None,
        };
        Some(&mut self.copies[position])
    }

    /// Records that `node` has joined, and so need not deliver the multicasts until now.
    fn on_join(&mut self, node: NodeId) {
        let delivered = self.copies.iter().filter(|copy| copy[node.index()] > 0).count();
        if delivered < self.multicast_count {
            self.joiners.insert(node);
        }
    }

    /// Returns whether every correct process has delivered the message as often as it was
    /// multicast.
    fn is_stable(&self, failures: &FailurePattern, nodes: u32) -> bool {
        let by_all = |copy: &Vec<u64>| {
            let mut checked = (0..nodes).map(NodeId).filter(|n| may_be_compared(failures, *n));
            checked.all(|node| copy[node.index()] > 0)
        };
        self.copies.len() == self.multicast_count && self.copies.iter().all(by_all)
    }
}

impl<P: Payload> DeliveryLog<P> {
    /// Appends a delivery and returns its position.
    fn push(&mut self, message: (Ignored<Moment>, (NodeId, P)), nodes: u32) -> u64 {
        self.length += 1;
        self.shared.resize(nodes as usize, 0);
        if self.recent.len() == MAX_RECENT_DELIVERIES {
            self.recent.pop_front();
        }
        self.recent.push_back(message);
        self.length
    }

    /// Returns the delivery at `position`, or `None` if it is no longer among the recent
    /// deliveries.
    fn at(&self, position: u64) -> Option<&(Ignored<Moment>, (NodeId, P))> {
        let back = usize::try_from(self.length - position).ok()?;
        self.recent.iter().rev().nth(back)
    }
}

impl<P: Payload> Property<Port<P>> for TotalOrderChecker<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        match *observation {
            Observation::Requested(node, Multicast(payload)) => {
                self.unstable.entry((node, payload.clone())).or_default().multicast_count += 1;
            }
            Observation::Indicated(node, Deliver { origin, payload }) => {
                if !self.failures.is_correct(node) {
                    return Ok(());
                }
                for conflict in self.on_delivery(moment, node, *origin, payload) {
                    let OrderConflict { other, later, delivered_at } = conflict;
                    let second = match &later {
                        Some((origin, payload)) => format!("{payload} from {}", origin.named()),
                        None => "another message".into(),
                    };
                    let description = format!(
                        "{} delivered {} from {} before {second}, but {} delivered them in the \
                         opposite order",
                        other.named(),
                        summary(payload),
                        origin.named(),
                        node.named()
                    );
                    let description = Description::about(payload, description);
                    let description = match later {
                        Some((_, later)) => description.and_about(later),
                        None => description,
                    };
                    let violation = Violation {
                        conflicts_with: delivered_at,
                        ..Violation::new(moment, &[other, node], description)
                    };
                    if self.failures.is_up(other) {
                        return Err(violation);
                    }
                    self.deferred.entry([other, node]).or_insert(Ignored(violation));
                }
            }
            _ => {
                if let Observation::Recovered(node) = *observation
                    && self.failures.is_absent(node)
                {
                    self.unstable.values_mut().for_each(|message| message.on_join(node));
                }
                if self.failures.observe(moment, observation) {
                    let failures = &self.failures;
                    let nodes = self.nodes;
                    self.unstable.retain(|_, message| !message.is_stable(failures, nodes));
                    return self.check_deferred();
                }
            }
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

    fn harness() -> Harness<TotalOrderChecker<u32>> {
        let mut harness = Harness::new(TotalOrderChecker::new(4));
        for payload in 1..=4 {
            harness.multicast(0, payload);
        }
        harness
    }

    #[test]
    fn detects_opposite_delivery_orders() {
        let mut harness = harness();
        harness.deliver_all(1, &[(0, 1), (0, 2)]);
        harness.deliver_all(2, &[(0, 2)]);
        assert_eq!(
            harness.deliver(2, 0, 1),
            Err(
                "node 1 delivered 1 from node 0 before 2 from node 0, but node 2 delivered them in \
                 the opposite order"
                    .into()
            )
        );
    }

    /// The order may differ from the multicast order and may have gaps. A cycle across three
    /// processes is allowed if no pair disagrees.
    #[test]
    fn only_common_messages_are_compared() {
        let mut harness = harness();
        harness.deliver_all(1, &[(0, 2), (0, 1)]);
        harness.deliver_all(2, &[(0, 1), (0, 3)]);
        harness.deliver_all(3, &[(0, 3), (0, 2)]);
        assert!(harness.deliver(3, 0, 1).is_err(), "node 2 delivered 1 before 3");
    }

    /// A reversed pair is a violation regardless of the distance between the two deliveries.
    #[test]
    fn detects_conflict_between_distant_deliveries() {
        let mut harness = Harness::new(TotalOrderChecker::new(4));
        let all = (0..100).map(|payload| (0, payload)).collect::<Vec<_>>();
        for (origin, payload) in &all {
            harness.multicast(*origin, *payload);
        }
        harness.deliver_all(0, &all);
        harness.deliver_all(1, &all[1..]);
        let description =
            harness.deliver(1, 0, 0).expect_err("node 1 delivered the first message last");
        assert!(description.contains("0 from node 0 before 99 from node 0"), "{description}");
    }

    /// Identical messages are matched in delivery order, and duplicates are ignored.
    #[test]
    fn identical_messages_are_matched_in_order() {
        let mut harness = harness();
        harness.multicast(0, 1);
        harness.deliver_all(1, &[(0, 1), (0, 2), (0, 1)]);
        harness.deliver_all(2, &[(0, 1), (0, 2), (0, 1), (0, 1), (0, 2)]);
        let mut twice = self::harness();
        twice.deliver_all(1, &[(0, 1), (0, 1), (0, 2)]);
        twice.deliver_all(2, &[(0, 1), (0, 2), (0, 1)]);
    }

    #[test]
    fn crashed_and_byzantine_processes_are_exempt() {
        for exempt in [
            Observation::Crashed(NodeId(1), CrashKind::Permanent),
            Observation::Byzantine(NodeId(2)),
        ] {
            let mut harness = harness();
            harness.deliver_all(1, &[(0, 1), (0, 2)]);
            assert_eq!(harness.observe(&exempt), Ok(()));
            harness.deliver_all(2, &[(0, 2), (0, 1)]);
        }
    }

    #[test]
    fn not_exercised_without_two_common_messages() {
        let mut harness = harness();
        harness.deliver_all(1, &[(0, 2), (0, 1)]);
        harness.deliver_all(2, &[(0, 3), (0, 1)]);
        assert!(matches!(harness.finish(), CheckResult::NotExercised(_)));
        harness.deliver_all(3, &[(0, 2), (0, 1)]);
        assert_eq!(harness.finish(), CheckResult::Held("6 deliveries".into()));
    }

    #[test]
    fn discards_stable_messages() {
        let mut harness = Harness::new(TotalOrderChecker::new(4));
        let size = |checker: &TotalOrderChecker<u32>| checker.unstable.len();
        assert!(harness.peak_size_in_long_run(size) <= 40);
    }
}
