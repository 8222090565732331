//! The failures of nodes that waive an obligation.

use super::row::{Owners, Row, Source};
use crate::id::NodeId;
use crate::property::{FailurePattern, NodeFault, Waiver};

/// The failures so far, and the words for the nodes that they affect.
#[derive(Clone, Debug)]
pub(super) struct Waivers {
    pub(super) failures: FailurePattern,
    /// The name of an owner in reports, such as `receiver`.
    owner_role: &'static str,
    /// The name of a source in reports, such as `sender`.
    source_role: &'static str,
}

impl Waivers {
    pub(super) fn new([owner_role, source_role]: [&'static str; 2]) -> Waivers {
        Waivers { failures: FailurePattern::new(), owner_role, source_role }
    }

    /// Returns the reason why a source cannot support an obligation, if there is one.
    pub(super) fn of_source(&self, source: Source) -> Option<Waiver> {
        let fault = self.failures.fault(source.node()?)?;
        let is_waived = !matches!(source, Source::Honest(_)) || fault == NodeFault::Byzantine;
        is_waived.then_some(Waiver::Failure(self.source_role, fault))
    }

    /// Returns the reason why `source` is lost, if `node` has just failed. A volatile source is lost
    /// in any crash, even if its node stays correct.
    pub(super) fn of_failed_source(
        &self,
        source: Source,
        node: NodeId,
        has_crashed: bool,
    ) -> Option<Waiver> {
        if source.node() != Some(node) {
            return None;
        }
        let has_lost_state = has_crashed && source == Source::Volatile(node);
        self.of_source(source).or(has_lost_state.then_some(Waiver::Restart(self.source_role)))
    }

    /// Returns the reason why `owner` no longer needs a result, if there is one.
    pub(super) fn of_owner(&self, owners: &Owners, owner: NodeId) -> Option<Waiver> {
        let fault = self.failures.fault(owner)?;
        let is_waived = !matches!(owners, Owners::System(_)) || fault == NodeFault::Byzantine;
        is_waived.then_some(Waiver::Failure(self.owner_role, fault))
    }

    /// Returns the reason why a new row is waived immediately, if there is one.
    pub(super) fn of_new_row(&self, row: &Row) -> Option<Waiver> {
        self.of_source(row.source).or_else(|| match row.owners {
            Owners::One(owner) | Owners::System(owner) => self.of_owner(&row.owners, owner),
            Owners::Many(_) => None,
        })
    }
}
