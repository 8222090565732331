//! The violation that a ledger reports.

use crate::id::NodeId;
use crate::property::{Moment, Wait};

/// The owners of one trigger that missed their deadline.
#[derive(Clone, Debug)]
pub(super) struct Missed {
    pub(super) since: Moment,
    pub(super) owners: Vec<NodeId>,
    pub(super) source: Option<NodeId>,
    /// The wait of the first owner.
    pub(super) wait: Wait,
}

impl Missed {
    /// Orders violations by their use in a report: missing results first, then the oldest.
    const fn rank(&self) -> (bool, Moment) {
        (self.wait.met.is_some(), self.since)
    }

    /// Adds a later violation of the same trigger.
    fn merge(&mut self, other: Missed) {
        match (self.wait.met, other.wait.met) {
            (Some(_), _) => *self = other,
            (None, None) => {
                self.owners.extend(other.owners);
                self.owners.sort();
                self.owners.dedup();
            }
            (None, Some(_)) => (),
        }
    }

    /// Records that an owner, or every owner, has obtained the result after its waiver.
    pub(super) fn record_result(&mut self, owner: Option<NodeId>, moment: Moment) {
        let is_last = owner.is_none_or(|owner| self.owners == [owner]);
        if is_last {
            self.wait.met.get_or_insert(moment);
        } else {
            self.owners.retain(|it| Some(*it) != owner);
        }
    }
}

/// Keeps the violation that explains a failure best.
pub(super) fn keep_worst<K: Clone + Ord, D: Clone>(
    worst: &mut Option<(K, D, Missed)>,
    key: &K,
    data: &D,
    missed: Missed,
) {
    match worst {
        Some((known, _, earlier)) if known == key && earlier.since == missed.since => {
            earlier.merge(missed);
        }
        Some((_, _, earlier)) if earlier.rank() <= missed.rank() => (),
        _ => *worst = Some((key.clone(), data.clone(), missed)),
    }
}
