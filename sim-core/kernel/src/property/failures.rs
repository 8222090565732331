//! The failure pattern of a run (Chandra and Toueg 1996): crashes, recoveries, Byzantine faults and
//! membership changes.

use std::collections::BTreeMap;

use super::{CrashKind, Ignored, Moment, Observation};
use crate::id::NodeId;
use crate::port::Port;

/// A record of the node faults observed so far. Checkers use it to decide which nodes are correct
/// and which can be trusted.
///
/// A node is *correct* until it crashes permanently, leaves, omits a message or deviates from its
/// algorithm. A node that restarts is correct, also while it is down (Cachin, Guerraoui and
/// Rodrigues, §2.2).
///
/// A node that has left or has not joined yet is not correct. It has not crashed either, so failure
/// detectors need not suspect it. Obligations that arose before a node joined do not apply to it.
/// See [`is_correct_member_since`](FailurePattern::is_correct_member_since).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct FailurePattern {
    /// The history of each node that has had a fault or a membership change.
    histories: BTreeMap<NodeId, FailureHistory>,
}

/// The reason why a node is not correct.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum NodeFault {
    /// The node has crashed permanently.
    Crashed,
    /// The node has left, or has not joined yet.
    Absent,
    /// The node has omitted a message.
    Omitted,
    /// The node has deviated from its algorithm.
    Byzantine,
}

/// The faults and membership changes of one node. The moments of recoveries and joins are logical
/// state, because verdicts depend on their order relative to other events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct FailureHistory {
    /// The moment the node went down, if it is currently down.
    down_since: Option<Ignored<Moment>>,
    /// Whether the node is currently not a member.
    is_absent: bool,
    /// Whether the node is down and will not restart.
    has_stopped: bool,
    /// Whether the node has ever crashed.
    has_crashed: bool,
    /// The most recent recovery or join.
    last_recovery: Option<Moment>,
    /// The most recent join.
    last_join: Option<Moment>,
    /// The moment at which the node stopped being correct.
    faulty_since: Option<Ignored<Moment>>,
    is_byzantine: bool,
    has_omitted: bool,
}

impl FailurePattern {
    /// Creates a failure pattern without faults.
    #[must_use]
    pub const fn new() -> Self {
        FailurePattern { histories: BTreeMap::new() }
    }

    /// Records an observation. Returns whether it can change the set of correct nodes.
    pub fn observe<P: Port>(&mut self, moment: Moment, observation: &Observation<'_, P>) -> bool {
        match *observation {
            Observation::Requested(..)
            | Observation::Indicated(..)
            | Observation::Probed(..)
            | Observation::Disrupted(..)
            | Observation::WindowStart(_)
            | Observation::AlternativeRequest(_)
            | Observation::Inventing(_)
            | Observation::Healed => {
                return false;
            }
            Observation::Absent(node) => {
                self.histories.entry(node).or_default().is_absent = true;
                return false; // The `Crashed` observation that follows changes the set.
            }
            Observation::Crashed(node, kind) => {
                let history = self.histories.entry(node).or_default();
                history.down_since.get_or_insert(Ignored(moment));
                history.has_stopped = kind == CrashKind::Permanent;
                history.has_crashed |= !history.is_absent;
            }
            Observation::Recovered(node) => {
                let history = self.histories.entry(node).or_default();
                history.down_since = None;
                history.last_recovery = Some(moment);
                history.has_stopped = false;
                if std::mem::take(&mut history.is_absent) {
                    history.last_join = Some(moment)
                } else {
                    history.has_crashed = true
                }
            }
            Observation::Byzantine(node) => {
                self.histories.entry(node).or_default().is_byzantine = true;
            }
            Observation::Omitted(node) => {
                self.histories.entry(node).or_default().has_omitted = true
            }
        }
        if let Observation::Crashed(node, _)
        | Observation::Recovered(node)
        | Observation::Byzantine(node)
        | Observation::Omitted(node) = *observation
        {
            let is_correct = self.is_correct(node);
            let since = &mut self.histories.entry(node).or_default().faulty_since;
            *since = if is_correct { None } else { since.or(Some(Ignored(moment))) };
        }
        true
    }

    fn history(&self, node: NodeId) -> FailureHistory {
        self.histories.get(&node).copied().unwrap_or_default()
    }

    /// Returns the reason why the node is not correct, if there is one.
    #[must_use]
    pub fn fault(&self, node: NodeId) -> Option<NodeFault> {
        let history = self.histories.get(&node)?;
        if history.is_byzantine {
            Some(NodeFault::Byzantine)
        } else if history.has_stopped && history.is_absent {
            Some(NodeFault::Absent)
        } else if history.has_stopped {
            Some(NodeFault::Crashed)
        } else {
            history.has_omitted.then_some(NodeFault::Omitted)
        }
    }

    /// Returns whether the node is correct. It may be down until a restart.
    #[must_use]
    pub fn is_correct(&self, node: NodeId) -> bool {
        self.histories.is_empty() || self.fault(node).is_none()
    }

    /// Returns the moment at which the node stopped being correct, or `None` if it is correct.
    #[must_use]
    pub fn faulty_since(&self, node: NodeId) -> Option<Moment> {
        Some(self.history(node).faulty_since?.0)
    }

    /// Returns the correct nodes in a cluster of `nodes` nodes.
    pub fn correct(&self, nodes: u32) -> impl Iterator<Item = NodeId> + '_ {
        (0..nodes).map(NodeId).filter(|node| self.is_correct(*node))
    }

    /// Returns the number of nodes that are not correct.
    pub(super) fn faulty_count(&self) -> usize {
        self.histories.keys().filter(|node| !self.is_correct(**node)).count()
    }

    /// Returns whether the node is Byzantine. A checker should ignore the indications of such a
    /// node and guarantee nothing to it.
    #[must_use]
    pub fn is_byzantine(&self, node: NodeId) -> bool {
        self.history(node).is_byzantine
    }

    /// Returns whether the node is a member and is not down.
    #[must_use]
    pub fn is_up(&self, node: NodeId) -> bool {
        self.history(node).down_since.is_none()
    }

    /// Returns whether the node has crashed permanently or is absent.
    #[must_use]
    pub fn has_stopped(&self, node: NodeId) -> bool {
        self.history(node).has_stopped
    }

    /// Returns whether the node has ever crashed.
    #[must_use]
    pub fn has_crashed(&self, node: NodeId) -> bool {
        self.history(node).has_crashed
    }

    /// Returns whether the node has left the group or has not joined yet.
    #[must_use]
    pub fn is_absent(&self, node: NodeId) -> bool {
        self.history(node).is_absent
    }

    /// Returns when the node last joined. Returns `None` if it has not joined during the run, as is
    /// the case for an initial member that never left.
    #[must_use]
    pub fn last_join(&self, node: NodeId) -> Option<Moment> {
        self.history(node).last_join
    }

    /// Returns whether the node has been a member continuously since `moment`.
    #[must_use]
    pub fn is_member_since(&self, node: NodeId, moment: Moment) -> bool {
        let FailureHistory { is_absent, last_join, .. } = self.history(node);
        !is_absent && last_join.is_none_or(|last_join| last_join <= moment)
    }

    /// Returns whether the node is correct and has been a member continuously since `moment`.
    /// Obligations that arose at `moment` apply only to such nodes.
    #[must_use]
    pub fn is_correct_member_since(&self, node: NodeId, moment: Moment) -> bool {
        self.is_correct(node) && self.is_member_since(node, moment)
    }

    /// Returns the correct nodes, out of `nodes`, that have been members continuously since
    /// `moment`.
    pub fn correct_members_since(
        &self,
        nodes: u32,
        moment: Moment,
    ) -> impl Iterator<Item = NodeId> + '_ {
        (0..nodes).map(NodeId).filter(move |node| self.is_correct_member_since(*node, moment))
    }

    /// Returns the moment of the node's last recovery if that recovery occurred at the same virtual
    /// time as `now`. The node's indications at that instant are replayed from its log and are not
    /// new.
    #[must_use]
    pub fn recovery_at(&self, node: NodeId, now: Moment) -> Option<Moment> {
        let recovered = self.history(node).last_recovery;
        recovered.filter(|recovered| recovered.at == now.at)
    }

    /// Returns the nodes that have left the group or have not joined yet.
    pub fn absent(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.histories.iter().filter(|(_, history)| history.is_absent).map(|(node, _)| *node)
    }

    /// Returns the nodes that are down because of a crash, each with the moment it crashed.
    pub fn down(&self) -> impl Iterator<Item = (NodeId, Moment)> + '_ {
        let crashed = self.histories.iter().filter(|(_, history)| !history.is_absent);
        crashed.filter_map(|(node, history)| Some((*node, history.down_since?.0)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::port::Silent;
    use crate::time::SimTime;

    #[test]
    fn recovery_restores_correctness_unless_byzantine() {
        let mut failures = FailurePattern::new();
        let moment = |event| Moment { at: SimTime::ZERO, event };
        let [healthy, restarted, byzantine, down] = [0, 1, 2, 3].map(NodeId);
        for (event, observation) in [
            (1, Observation::<Silent>::Crashed(restarted, CrashKind::Temporary)),
            (2, Observation::Byzantine(byzantine)),
            (3, Observation::Crashed(byzantine, CrashKind::Permanent)),
            (4, Observation::Recovered(byzantine)),
            (5, Observation::Recovered(restarted)),
            (6, Observation::Crashed(down, CrashKind::Permanent)),
        ] {
            assert!(failures.observe(moment(event), &observation));
        }
        assert!(!failures.observe(moment(7), &Observation::<Silent>::Healed));
        assert_eq!(failures.correct(4).collect::<Vec<_>>(), [healthy, restarted]);
        assert_eq!(failures.down().collect::<Vec<_>>(), [(down, moment(6))]);
        assert_eq!(failures.fault(byzantine), Some(NodeFault::Byzantine));
        assert_eq!(failures.recovery_at(restarted, moment(9)), Some(moment(5)));
        assert!(failures.has_crashed(restarted));
        assert!(!failures.has_crashed(healthy) && failures.is_byzantine(byzantine));
    }

    #[test]
    fn leaving_is_not_a_crash() {
        let mut failures = FailurePattern::new();
        let moment = |event| Moment { at: SimTime::ZERO, event };
        let mut observe = |event, observation: Observation<'_, Silent>| {
            failures.observe(moment(event), &observation)
        };
        let [joiner, departed, restarted] = [0, 1, 2].map(NodeId);
        for (event, node) in [(1, joiner), (3, departed), (5, restarted)] {
            assert!(
                !observe(event, Observation::Absent(node))
                    && observe(event + 1, Observation::Crashed(node, CrashKind::Permanent))
            );
        }
        assert!(
            observe(7, Observation::Recovered(joiner))
                && observe(8, Observation::Recovered(restarted))
        );
        assert!(
            observe(9, Observation::Crashed(restarted, CrashKind::Permanent)),
            "a crash after joining should be recorded"
        );
        assert!(failures.is_correct(joiner) && !failures.is_correct(departed));
        assert!(failures.is_absent(departed) && !failures.is_absent(restarted));
        assert_eq!(failures.down().collect::<Vec<_>>(), [(restarted, moment(9))]);
        assert_eq!(
            [joiner, departed, restarted].map(|node| failures.has_crashed(node)),
            [false, false, true]
        );
        assert!(!failures.is_member_since(joiner, moment(6)));
        assert!(failures.is_member_since(joiner, moment(7)));
        assert!(!failures.is_member_since(departed, moment(9)));
        assert!(
            failures.is_member_since(NodeId(9), moment(0)),
            "an initial member should count as a member from the start"
        );
        let members = |event| failures.correct_members_since(4, moment(event)).collect::<Vec<_>>();
        assert_eq!(
            members(6),
            [NodeId(3)],
            "nodes that are down or joined later should be left out"
        );
        assert_eq!(members(7), [joiner, NodeId(3)]);
    }
}
