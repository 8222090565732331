//! The decision rule of a two-phase commit coordinator, independent of messages, timers and
//! storage.

use alloc::collections::BTreeSet;

use kernel::id::NodeId;

use crate::atomic_commit::TransactionOutcome;

/// The coordinator's state for one transaction. The default state collects votes.
///
/// Methods take the participants as an argument, because a participant can fail over to another
/// node. The participants must be distinct.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Coordinator {
    decision: Option<TransactionOutcome>,
    /// Participants that have responded in the current phase, with a vote to commit or an
    /// acknowledgment.
    responders: BTreeSet<NodeId>,
}

impl Coordinator {
    /// Starts phase 2, which collects acknowledgments. The caller must persist `decision` before
    /// sending it.
    pub fn decided(decision: TransactionOutcome) -> Self {
        Coordinator { decision: Some(decision), responders: BTreeSet::new() }
    }

    /// Returns the decision, or `None` in phase 1.
    pub const fn decision(&self) -> Option<TransactionOutcome> {
        self.decision
    }

    /// Records a vote. Returns the outcome if this vote determines it. Ignores votes in phase 2.
    pub fn on_vote(
        &mut self,
        from: NodeId,
        vote: TransactionOutcome,
        participants: impl ExactSizeIterator<Item = NodeId>,
    ) -> Option<TransactionOutcome> {
        if self.decision.is_some() {
            return None;
        }
        if vote == TransactionOutcome::Abort {
            return Some(vote);
        }
        self.responders.insert(from);
        self.all_responded(participants).then_some(vote)
    }

    /// Records an acknowledgment. Returns `true` if all participants have acknowledged the
    /// decision.
    pub fn on_ack(
        &mut self,
        from: NodeId,
        participants: impl ExactSizeIterator<Item = NodeId>,
    ) -> bool {
        if self.decision.is_none() {
            return false;
        }
        self.responders.insert(from);
        self.all_responded(participants)
    }

    /// Returns `true` if `participant` has not responded in the current phase.
    pub fn awaits(&self, participant: NodeId) -> bool {
        !self.responders.contains(&participant)
    }

    /// Returns `true` if all participants have responded in the current phase.
    pub fn all_responded(&self, mut participants: impl ExactSizeIterator<Item = NodeId>) -> bool {
        // Comparing the counts first avoids a scan for every response.
        self.responders.len() >= participants.len() && !participants.any(|node| self.awaits(node))
    }
}
