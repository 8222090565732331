//! Which processes crash, recover and fail in a run: its failure pattern (Chandra and Toueg 1996); and who is a member when.

use std::collections::BTreeMap;

use super::{Fact, Moment};
use crate::kernel::id::NodeId;
use crate::kernel::port::Port;

/// The faults of processes so far: who is correct, and who is to be believed.
///
/// A process is *correct* if it is up and has never omitted a message or deviated from its algorithm: one that crashed and recovered is correct
/// again. At the end of a run the correct ones are those that did not crash for good (Cachin, Guerraoui and Rodrigues,
/// 2.2). Where that is too generous, [`is_faultless`](FailurePattern::is_faultless) asks for more.
///
/// Who has left, or has not joined yet, is not correct either, but has not crashed: nobody has to find out. Who joins owes nothing from
/// before, and is owed nothing: see [`is_bound_since`](FailurePattern::is_bound_since).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct FailurePattern {
    /// Only processes that something has happened to.
    faults: BTreeMap<NodeId, FailureHistory>,
}

/// What has happened to one process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct FailureHistory {
    /// It is down, and since when.
    down: Option<Moment>,
    /// It is no member.
    away: bool,
    /// It has crashed some time.
    crashed: bool,
    /// Its last recovery, or when it last joined.
    recovered: Option<Moment>,
    /// When it last joined.
    joined: Option<Moment>,
    /// It deviates, and since when.
    failed: Option<Moment>,
    /// Its first omission.
    omitted: Option<Moment>,
    /// Nobody asks it for anything.
    excused: Option<Moment>,
}

impl FailurePattern {
    /// Nothing has happened.
    #[must_use]
    pub const fn new() -> Self {
        FailurePattern {
            faults: BTreeMap::new(),
        }
    }

    /// Takes note of a fact; true if it changes who is correct.
    pub fn see<P: Port>(&mut self, moment: Moment, fact: &Fact<'_, P>) -> bool {
        match *fact {
            Fact::Requested(..) | Fact::Indicated(..) | Fact::Disrupted(_) | Fact::Healed => {
                return false;
            }
            Fact::Away(node) => {
                self.faults.entry(node).or_default().away = true;
                return false; // It will, with the next fact.
            }
            Fact::Crashed(node) => {
                let faults = self.faults.entry(node).or_default();
                faults.down = Some(moment);
                faults.crashed |= !faults.away;
            }
            Fact::Recovered(node) => {
                let faults = self.faults.entry(node).or_default();
                (faults.down, faults.recovered) = (None, Some(moment));
                match std::mem::take(&mut faults.away) {
                    true => faults.joined = Some(moment),
                    false => faults.crashed = true,
                }
            }
            Fact::Failed(node) => {
                let faults = self.faults.entry(node).or_default();
                faults.failed.get_or_insert(moment);
            }
            Fact::Omitted(node) => {
                let faults = self.faults.entry(node).or_default();
                faults.omitted.get_or_insert(moment);
            }
            Fact::Excused(node) => {
                self.faults.entry(node).or_default().excused = Some(moment);
            }
        }
        true
    }

    fn of(&self, node: NodeId) -> FailureHistory {
        self.faults.get(&node).copied().unwrap_or_default()
    }

    /// Is it up, and has it never deviated?
    #[must_use]
    pub fn is_correct(&self, node: NodeId) -> bool {
        self.gone(node).is_none()
    }

    /// The correct ones among so many processes.
    pub fn correct(&self, nodes: u32) -> impl Iterator<Item = NodeId> + '_ {
        (0..nodes).map(NodeId).filter(|node| self.is_correct(*node))
    }

    /// Since when it has not been correct, if it is not.
    #[must_use]
    pub fn gone(&self, node: NodeId) -> Option<Moment> {
        let FailureHistory {
            down,
            failed,
            omitted,
            excused,
            ..
        } = self.of(node);
        [down, failed, omitted, excused].into_iter().flatten().min()
    }

    /// Has it deviated from its algorithm? Nothing that it says means anything, and nothing is owed to it.
    #[must_use]
    pub fn has_failed(&self, node: NodeId) -> bool {
        let faults = self.of(node);
        faults.failed.or(faults.excused).is_some()
    }

    /// Is it up, and has it done nothing wrong? Also if nobody asks it for anything.
    #[must_use]
    pub fn is_well(&self, node: NodeId) -> bool {
        let FailureHistory { down, failed, .. } = self.of(node);
        down.or(failed).is_none()
    }

    /// Returns whether the node has omitted a message.
    #[must_use]
    pub fn has_omitted(&self, node: NodeId) -> bool {
        self.of(node).omitted.is_some()
    }

    /// Returns when the node last recovered or joined.
    #[must_use]
    pub fn recovered(&self, node: NodeId) -> Option<Moment> {
        self.of(node).recovered
    }

    /// Has it ever crashed?
    #[must_use]
    pub fn has_crashed(&self, node: NodeId) -> bool {
        self.of(node).crashed
    }

    /// Is it no member: has it left, or not joined yet?
    #[must_use]
    pub fn is_away(&self, node: NodeId) -> bool {
        self.of(node).away
    }

    /// When it last joined; `None` if it has been a member from the start.
    #[must_use]
    pub fn joined(&self, node: NodeId) -> Option<Moment> {
        self.of(node).joined
    }

    /// Was it a member at this moment, and has it been one ever since?
    #[must_use]
    pub fn is_member_since(&self, node: NodeId, moment: Moment) -> bool {
        let FailureHistory { away, joined, .. } = self.of(node);
        !away && joined.is_none_or(|joined| joined <= moment)
    }

    /// Is it correct, and has it been a member since this moment? If not, it owes nothing that arose then, and is owed nothing.
    #[must_use]
    pub fn is_bound_since(&self, node: NodeId, moment: Moment) -> bool {
        self.is_correct(node) && self.is_member_since(node, moment)
    }

    /// Those among so many processes that are bound by what arose at this moment.
    pub fn bound_since(&self, nodes: u32, moment: Moment) -> impl Iterator<Item = NodeId> + '_ {
        (0..nodes)
            .map(NodeId)
            .filter(move |node| self.is_bound_since(*node, moment))
    }

    /// Is this not its first life?
    #[must_use]
    pub fn has_recovered(&self, node: NodeId) -> bool {
        self.of(node).recovered.is_some()
    }

    /// Has it neither crashed nor deviated so far? That is correct in a model in which nobody recovers.
    #[must_use]
    pub fn is_faultless(&self, node: NodeId) -> bool {
        !self.faults.contains_key(&node)
    }

    /// Its recovery, if that is in this very instant: then what it says is what its log told it, and no news.
    #[must_use]
    pub fn recovery(&self, node: NodeId, now: Moment) -> Option<Moment> {
        let recovered = self.of(node).recovered;
        recovered.filter(|recovered| recovered.at == now.at)
    }

    /// Who has crashed and is down, and since when.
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
    fn who_recovers_is_correct_again_and_who_fails_never() {
        let mut failures = FailurePattern::new();
        let moment = |event| Moment {
            at: SimTime::ZERO,
            event,
        };
        let [fine, back, liar, down] = [0, 1, 2, 3].map(NodeId);
        for (event, fact) in [
            (1, Fact::<Silent>::Crashed(back)),
            (2, Fact::Failed(liar)),
            (3, Fact::Crashed(liar)),
            (4, Fact::Recovered(liar)),
            (5, Fact::Recovered(back)),
            (6, Fact::Crashed(down)),
        ] {
            assert!(failures.see(moment(event), &fact));
        }
        assert!(!failures.see(moment(7), &Fact::<Silent>::Healed));
        assert_eq!(failures.correct(4).collect::<Vec<_>>(), [fine, back]);
        assert_eq!(failures.down().collect::<Vec<_>>(), [(down, moment(6))]);
        assert_eq!(failures.gone(liar), Some(moment(2)));
        assert_eq!(failures.recovery(back, moment(9)), Some(moment(5)));
        assert!(failures.has_crashed(back) && !failures.is_faultless(back));
        assert!(failures.is_faultless(fine) && failures.has_failed(liar));
    }

    #[test]
    fn who_is_away_has_not_crashed() {
        let mut failures = FailurePattern::new();
        let moment = |event| Moment {
            at: SimTime::ZERO,
            event,
        };
        let mut see = |event, fact: Fact<'_, Silent>| failures.see(moment(event), &fact);
        let [new, gone, back] = [0, 1, 2].map(NodeId);
        for (event, node) in [(1, new), (3, gone), (5, back)] {
            assert!(!see(event, Fact::Away(node)) && see(event + 1, Fact::Crashed(node)));
        }
        assert!(see(7, Fact::Recovered(new)) && see(8, Fact::Recovered(back)));
        assert!(see(9, Fact::Crashed(back)), "now it has");
        assert!(failures.is_correct(new) && !failures.is_correct(gone));
        assert!(failures.is_away(gone) && !failures.is_away(back));
        assert_eq!(failures.down().collect::<Vec<_>>(), [(back, moment(9))]);
        assert_eq!(
            [new, gone, back].map(|node| failures.has_crashed(node)),
            [false, false, true]
        );
        assert!(!failures.is_member_since(new, moment(6)));
        assert!(failures.is_member_since(new, moment(7)));
        assert!(!failures.is_member_since(gone, moment(9)));
        assert!(failures.is_member_since(NodeId(9), moment(0)), "a founder");
        let bound = |event| failures.bound_since(4, moment(event)).collect::<Vec<_>>();
        assert_eq!(bound(6), [NodeId(3)], "who is down or came later is not");
        assert_eq!(bound(7), [new, NodeId(3)]);
    }
}
