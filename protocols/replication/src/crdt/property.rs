//! Properties of CRDTs, and their checkers.
//!
//! The safety properties define each value as a function of the updates that a view includes
//! (Burckhardt et al. 2014). They imply *strong convergence*: replicas with the same updates have
//! the same values (Shapiro et al. 2011). Their checkers store all updates, and evaluate that
//! function for every view.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use base::property_table::properties;
use clocks::VectorTime;
use kernel::id::NodeId;
use kernel::property::{Checker, Observation, always};
use kernel::summary::summary;
use kernel::text::Text;

use super::port::{Crdt, CrdtUpdate, ReplicaView};
use crate::property::{Replicated, convergence};

properties! {
    /// The properties of the counter and the set that a scenario can assert.
    pub const ASSERTABLE;
    pub fn checker(nodes: u32) -> Crdt;

    Safety exact_count => check_views(nodes, counter_error),
        "A replica's counter is the sum of the increments and decrements that the replica has \
         applied.";
    Safety add_wins => check_views(nodes, set_error),
        "A replica's set contains an element if and only if the replica has applied an addition \
         that none of its applied removals had observed.";
    Liveness convergence [pairwise] => convergence(nodes),
        "After the last update or restart, all correct replicas eventually have the same updates \
         and the same values.";
}

/// An update, and the version of its replica before the update.
type Issued = (CrdtUpdate, VectorTime);

/// A function that describes how a view differs from the result of its updates, if it does.
type FindError = fn(&ReplicaView, &[(NodeId, &Issued)]) -> Option<String>;

/// The updates of one replica, and its current version.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct ReplicaHistory {
    version: VectorTime,
    /// The updates by the number of earlier updates. If a crash loses an update, the next one takes
    /// its number.
    updates: BTreeMap<u32, Issued>,
}

/// Returns a checker that calls `find_error` with every view and the updates that the view
/// includes, each with its origin. Skips the views that include updates of a Byzantine
/// replica, whose versions are unknown.
fn check_views(nodes: u32, find_error: FindError) -> impl Checker<Crdt> {
    let replicas = BTreeMap::<NodeId, ReplicaHistory>::new();
    always::<Crdt, _>("view", replicas, move |replicas, cx, observation| {
        match *observation {
            Observation::Requested(node, update) => {
                let ReplicaHistory { version, updates } = replicas.entry(node).or_default();
                updates.insert(version.get(node), (update.clone(), version.clone()));
            }
            Observation::Indicated(node, view) => {
                replicas.entry(node).or_default().version = view.version.clone();
                let is_unknown =
                    |origin| view.version.get(origin) > 0 && cx.failures.is_byzantine(origin);
                if (0..nodes).map(NodeId).any(is_unknown) {
                    return Ok(());
                }
                let mut included = Vec::new();
                for (&origin, replica) in &*replicas {
                    let updates = replica.updates.range(..view.version.get(origin));
                    included.extend(updates.map(|(_, issued)| (origin, issued)));
                }
                cx.count();
                if let Some(error) = find_error(view, &included) {
                    return cx.violation(&[node], format!("{} {error}", node.named()));
                }
            }
            _ => (),
        }
        Ok(())
    })
}

fn counter_error(view: &ReplicaView, included: &[(NodeId, &Issued)]) -> Option<String> {
    let amounts = included.iter().map(|(_, (update, _))| match *update {
        CrdtUpdate::Increment(amount) => i128::from(amount),
        CrdtUpdate::Decrement(amount) => -i128::from(amount),
        CrdtUpdate::Add(_) | CrdtUpdate::Remove(_) => 0,
    });
    let counter = view.counter;
    let sum = amounts.sum::<i128>();
    (sum != i128::from(counter))
        .then(|| format!("counted {counter}, but its updates add up to {sum}"))
}

fn set_error(view: &ReplicaView, included: &[(NodeId, &Issued)]) -> Option<String> {
    let mut removed = BTreeMap::<&Text, VectorTime>::new();
    for (_, (update, observed)) in included {
        if let CrdtUpdate::Remove(element) = update {
            removed.entry(element).or_default().merge(observed);
        }
    }
    let mut expected = BTreeSet::new();
    for &(origin, (update, past)) in included {
        if let CrdtUpdate::Add(element) = update
            && removed.get(element).is_none_or(|observed| observed.get(origin) <= past.get(origin))
        {
            expected.insert(element.clone());
        }
    }
    let element = expected.symmetric_difference(&view.elements).next()?;
    Some(if expected.contains(element) {
        format!("lost {}, although no removal had observed its addition", summary(element))
    } else {
        format!("kept {}, which was removed or never added", summary(element))
    })
}

impl Replicated for Crdt {
    type State = ReplicaView;

    fn is_update(_: &CrdtUpdate) -> bool {
        true
    }

    fn new_state(view: &ReplicaView) -> Option<&ReplicaView> {
        Some(view)
    }

    fn format(view: &ReplicaView) -> String {
        summary(view)
    }
}
