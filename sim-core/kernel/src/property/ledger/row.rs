//! The open obligations of one trigger.

use std::hash::{Hash, Hasher};

use super::calm::Participants;
use crate::id::NodeId;
use crate::property::node_set::NodeSet;
use crate::property::{Ignored, Moment, Waiver};

/// The node on which an obligation depends, other than its owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Source {
    /// The obligation depends on no other node.
    None,
    /// The obligation is waived when this node stops being correct.
    Correct(NodeId),
    /// The obligation is also waived when this node crashes temporarily, like an unanswered call.
    Volatile(NodeId),
    /// The obligation is waived only when this node acts Byzantine, as in uniform agreement.
    Honest(NodeId),
}

impl Source {
    pub(super) const fn node(self) -> Option<NodeId> {
        match self {
            Source::None => None,
            Source::Correct(node) | Source::Volatile(node) | Source::Honest(node) => Some(node),
        }
    }
}

/// The nodes that still need a result.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Owners {
    One(NodeId),
    Many(NodeSet),
    /// No node. Holds the one that reported the trigger.
    System(NodeId),
}

impl Owners {
    pub(super) const fn len(&self) -> u64 {
        match self {
            Owners::One(_) | Owners::System(_) => 1,
            Owners::Many(nodes) => nodes.len(),
        }
    }

    pub(super) fn contains(&self, node: NodeId) -> bool {
        match self {
            Owners::One(owner) | Owners::System(owner) => *owner == node,
            Owners::Many(nodes) => nodes.contains(node),
        }
    }

    /// Removes an owner, and returns whether it was the last one.
    pub(super) fn remove(&mut self, node: NodeId) -> bool {
        match self {
            Owners::One(_) | Owners::System(_) => true,
            Owners::Many(nodes) => {
                nodes.remove(node);
                nodes.len() == 0
            }
        }
    }

    pub(super) fn to_vec(&self) -> Vec<NodeId> {
        match self {
            Owners::One(owner) | Owners::System(owner) => vec![*owner],
            Owners::Many(nodes) => nodes.iter().collect(),
        }
    }
}

/// The obligations of one trigger, one for each owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) owners: Owners,
    pub(super) source: Source,
    /// The sources that take over if the current one fails, in the order of their triggers.
    pub(super) successors: Vec<(Source, Moment)>,
    /// The trigger of the current source.
    pub(super) since: Moment,
    /// The moment at which the obligations were opened. It is after `since` only for a condition that
    /// must stay true.
    pub(super) opened: Moment,
    pub(super) has_met: bool,
    pub(super) has_violated: bool,
    pub(super) is_closed: bool,
    /// The reason for the waiver, if the row has lost its last source before any deadline.
    pub(super) orphaned_by: Option<Waiver>,
}

impl Row {
    pub(super) const fn new(owners: Owners, source: Source, since: Moment, opened: Moment) -> Row {
        Row {
            owners,
            source,
            successors: Vec::new(),
            since,
            opened,
            has_met: false,
            has_violated: false,
            is_closed: false,
            orphaned_by: None,
        }
    }

    /// Returns the owner and the source if the obligation has to wait while they are down.
    pub(super) const fn participants(&self, owner: NodeId) -> Participants {
        let owner = match self.owners {
            Owners::System(_) => None,
            Owners::One(_) | Owners::Many(_) => Some(owner),
        };
        let source = match self.source {
            Source::Honest(_) => None,
            source => source.node(),
        };
        Participants { owner, source }
    }
}

/// Omits the times and the order of the sources, which matter only for deadlines.
impl Hash for Row {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let successors = self.successors.iter().map(|(source, since)| (*source, Ignored(*since)));
        let mut sources = Vec::from_iter(successors);
        sources.push((self.source, Ignored(self.since)));
        sources.sort_by_key(|(source, _)| *source);
        (&self.owners, sources, self.has_met).hash(hasher);
    }
}
