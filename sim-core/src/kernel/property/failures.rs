//! The failure pattern of a run (Chandra and Toueg 1996): crashes, recoveries, Byzantine faults and membership changes.

use std::collections::BTreeMap;

use super::{Moment, Observation};
use crate::kernel::id::NodeId;
use crate::kernel::port::Port;

/// A record of the node faults observed so far. Checkers use it to decide which nodes are correct and which can be
/// trusted.
///
/// A node is *correct* if it is up and has never omitted a message or deviated from its algorithm. A node that crashed
/// and recovered is correct again, so at the end of a run only permanent crashes count (Cachin, Guerraoui and
/// Rodrigues, §2.2). For the stricter crash-stop definition, use [`is_fault_free`](FailurePattern::is_fault_free).
///
/// A node that has left or has not joined yet is not correct. It has not crashed either, so failure detectors need not
/// suspect it. Obligations that arose before a node joined do not apply to it. See
/// [`is_correct_member_since`](FailurePattern::is_correct_member_since).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct FailurePattern {
    /// The history of each node that has had a fault, a membership change or an exclusion.
    faults: BTreeMap<NodeId, FailureHistory>,
}

/// The faults and membership changes of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct FailureHistory {
    /// The moment the node went down, if it is currently down.
    down: Option<Moment>,
    /// Whether the node is currently not a member.
    away: bool,
    /// Whether the node has ever crashed.
    crashed: bool,
    /// The most recent recovery or join.
    recovered: Option<Moment>,
    /// The most recent join.
    joined: Option<Moment>,
    /// The first deviation from the algorithm.
    deviated: Option<Moment>,
    /// The first omitted message.
    omitted: Option<Moment>,
    /// The moment the node was excluded from the property.
    excluded: Option<Moment>,
}

impl FailurePattern {
    /// Creates a failure pattern without faults.
    #[must_use]
    pub const fn new() -> Self {
        FailurePattern {
            faults: BTreeMap::new(),
        }
    }

    /// Records an observation. Returns whether it can change the set of correct nodes.
    pub fn observe<P: Port>(&mut self, moment: Moment, observation: &Observation<'_, P>) -> bool {
        match *observation {
            Observation::Requested(..)
            | Observation::Indicated(..)
            | Observation::Disrupted(_)
            | Observation::Healed => {
                return false;
            }
            Observation::Away(node) => {
                self.faults.entry(node).or_default().away = true;
                return false; // The `Crashed` observation that follows changes the set.
            }
            Observation::Crashed(node) => {
                let faults = self.faults.entry(node).or_default();
                faults.down = Some(moment);
                faults.crashed |= !faults.away;
            }
            Observation::Recovered(node) => {
                let faults = self.faults.entry(node).or_default();
                (faults.down, faults.recovered) = (None, Some(moment));
                match std::mem::take(&mut faults.away) {
                    true => faults.joined = Some(moment),
                    false => faults.crashed = true,
                }
            }
            Observation::Byzantine(node) => {
                let faults = self.faults.entry(node).or_default();
                faults.deviated.get_or_insert(moment);
            }
            Observation::Omitted(node) => {
                let faults = self.faults.entry(node).or_default();
                faults.omitted.get_or_insert(moment);
            }
            Observation::Excluded(node) => {
                self.faults.entry(node).or_default().excluded = Some(moment);
            }
        }
        true
    }

    fn history(&self, node: NodeId) -> FailureHistory {
        self.faults.get(&node).copied().unwrap_or_default()
    }

    /// Returns whether the node is up, is not excluded, and has never omitted a message or deviated from its algorithm.
    #[must_use]
    pub fn is_correct(&self, node: NodeId) -> bool {
        self.faulty_since(node).is_none()
    }

    /// Returns the correct nodes in a cluster of `nodes` nodes.
    pub fn correct(&self, nodes: u32) -> impl Iterator<Item = NodeId> + '_ {
        (0..nodes).map(NodeId).filter(|node| self.is_correct(*node))
    }

    /// Returns the moment since which the node has not been correct, or `None` if it is correct.
    #[must_use]
    pub fn faulty_since(&self, node: NodeId) -> Option<Moment> {
        let FailureHistory {
            down,
            deviated,
            omitted,
            excluded,
            ..
        } = self.history(node);
        [down, deviated, omitted, excluded]
            .into_iter()
            .flatten()
            .min()
    }

    /// Returns whether the node is Byzantine or excluded. A checker should ignore the indications of such a node and
    /// guarantee nothing to it.
    #[must_use]
    pub fn is_untrusted(&self, node: NodeId) -> bool {
        let faults = self.history(node);
        faults.deviated.or(faults.excluded).is_some()
    }

    /// Returns whether the node is up and not Byzantine. Omissions and exclusion do not matter.
    #[must_use]
    pub fn is_up_and_honest(&self, node: NodeId) -> bool {
        let FailureHistory { down, deviated, .. } = self.history(node);
        down.or(deviated).is_none()
    }

    /// Returns whether the node has omitted a message.
    #[must_use]
    pub fn has_omitted(&self, node: NodeId) -> bool {
        self.history(node).omitted.is_some()
    }

    /// Returns when the node last recovered or joined.
    #[must_use]
    pub fn last_recovery(&self, node: NodeId) -> Option<Moment> {
        self.history(node).recovered
    }

    /// Returns whether the node has ever crashed.
    #[must_use]
    pub fn has_crashed(&self, node: NodeId) -> bool {
        self.history(node).crashed
    }

    /// Returns whether the node has left the group or has not joined yet.
    #[must_use]
    pub fn is_away(&self, node: NodeId) -> bool {
        self.history(node).away
    }

    /// Returns when the node last joined, or `None` if it has never joined after the start of the run.
    #[must_use]
    pub fn last_join(&self, node: NodeId) -> Option<Moment> {
        self.history(node).joined
    }

    /// Returns whether the node has been a member continuously since `moment`.
    #[must_use]
    pub fn is_member_since(&self, node: NodeId, moment: Moment) -> bool {
        let FailureHistory { away, joined, .. } = self.history(node);
        !away && joined.is_none_or(|joined| joined <= moment)
    }

    /// Returns whether the node is correct and has been a member continuously since `moment`. Obligations that arose at
    /// `moment` apply only to such nodes.
    #[must_use]
    pub fn is_correct_member_since(&self, node: NodeId, moment: Moment) -> bool {
        self.is_correct(node) && self.is_member_since(node, moment)
    }

    /// Returns the correct nodes, out of `nodes`, that have been members continuously since `moment`.
    pub fn correct_members_since(
        &self,
        nodes: u32,
        moment: Moment,
    ) -> impl Iterator<Item = NodeId> + '_ {
        (0..nodes)
            .map(NodeId)
            .filter(move |node| self.is_correct_member_since(*node, moment))
    }

    /// Returns whether the node has ever recovered or joined.
    #[must_use]
    pub fn has_recovered(&self, node: NodeId) -> bool {
        self.history(node).recovered.is_some()
    }

    /// Returns whether the node has had no fault, membership change or exclusion so far. This is the definition of
    /// correct in the crash-stop model.
    #[must_use]
    pub fn is_fault_free(&self, node: NodeId) -> bool {
        !self.faults.contains_key(&node)
    }

    /// Returns the node's recovery if it occurred at the same virtual time as `now`. Indications at that instant are
    /// replayed from the node's log and are not new.
    #[must_use]
    pub fn recovery_at(&self, node: NodeId, now: Moment) -> Option<Moment> {
        let recovered = self.history(node).recovered;
        recovered.filter(|recovered| recovered.at == now.at)
    }

    /// Returns the nodes that are down because of a crash, each with the moment it crashed.
    pub fn down(&self) -> impl Iterator<Item = (NodeId, Moment)> + '_ {
        let crashed = self.faults.iter().filter(|(_, faults)| !faults.away);
        crashed.filter_map(|(node, faults)| Some((*node, faults.down?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kernel::port::Silent;
    use crate::kernel::time::SimTime;

    #[test]
    fn recovery_restores_correctness_unless_byzantine() {
        let mut failures = FailurePattern::new();
        let moment = |event| Moment {
            at: SimTime::ZERO,
            event,
        };
        let [healthy, restarted, byzantine, down] = [0, 1, 2, 3].map(NodeId);
        for (event, observation) in [
            (1, Observation::<Silent>::Crashed(restarted)),
            (2, Observation::Byzantine(byzantine)),
            (3, Observation::Crashed(byzantine)),
            (4, Observation::Recovered(byzantine)),
            (5, Observation::Recovered(restarted)),
            (6, Observation::Crashed(down)),
        ] {
            assert!(failures.observe(moment(event), &observation));
        }
        assert!(!failures.observe(moment(7), &Observation::<Silent>::Healed));
        assert_eq!(
            failures.correct(4).collect::<Vec<_>>(),
            [healthy, restarted]
        );
        assert_eq!(failures.down().collect::<Vec<_>>(), [(down, moment(6))]);
        assert_eq!(failures.faulty_since(byzantine), Some(moment(2)));
        assert_eq!(failures.recovery_at(restarted, moment(9)), Some(moment(5)));
        assert!(failures.has_crashed(restarted) && !failures.is_fault_free(restarted));
        assert!(failures.is_fault_free(healthy) && failures.is_untrusted(byzantine));
    }

    #[test]
    fn leaving_is_not_a_crash() {
        let mut failures = FailurePattern::new();
        let moment = |event| Moment {
            at: SimTime::ZERO,
            event,
        };
        let mut observe = |event, observation: Observation<'_, Silent>| {
            failures.observe(moment(event), &observation)
        };
        let [new, departed, restarted] = [0, 1, 2].map(NodeId);
        for (event, node) in [(1, new), (3, departed), (5, restarted)] {
            assert!(
                !observe(event, Observation::Away(node))
                    && observe(event + 1, Observation::Crashed(node))
            );
        }
        assert!(
            observe(7, Observation::Recovered(new))
                && observe(8, Observation::Recovered(restarted))
        );
        assert!(
            observe(9, Observation::Crashed(restarted)),
            "a node that has joined can crash"
        );
        assert!(failures.is_correct(new) && !failures.is_correct(departed));
        assert!(failures.is_away(departed) && !failures.is_away(restarted));
        assert_eq!(
            failures.down().collect::<Vec<_>>(),
            [(restarted, moment(9))]
        );
        assert_eq!(
            [new, departed, restarted].map(|node| failures.has_crashed(node)),
            [false, false, true]
        );
        assert!(!failures.is_member_since(new, moment(6)));
        assert!(failures.is_member_since(new, moment(7)));
        assert!(!failures.is_member_since(departed, moment(9)));
        assert!(
            failures.is_member_since(NodeId(9), moment(0)),
            "an initial member"
        );
        let members = |event| {
            failures
                .correct_members_since(4, moment(event))
                .collect::<Vec<_>>()
        };
        assert_eq!(
            members(6),
            [NodeId(3)],
            "nodes that are down or joined later are not included"
        );
        assert_eq!(members(7), [new, NodeId(3)]);
    }
}
