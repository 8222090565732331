//! Advancing `commit_index` and applying committed entries (paper §5.3, §5.4.2).
//!
//! An entry is committed once the leader that created it has replicated it on a majority. This also
//! commits all earlier entries.

use alloc::vec::Vec;

use kernel::prelude::*;

use super::bug::Bug;
use super::log::EntryPayload;
use super::state::{Raft, Role};
use crate::replicated_log::LogIndication;

impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Advances the leader's `commit_index` to the highest index that a majority has stored.
    ///
    /// Figure 2, rules for leaders, rule 4: if there is an N > `commit_index` such that a majority
    /// has `match_index` ≥ N and the entry at N is from `current_term`, set `commit_index` to N.
    pub(super) fn advance_commit_index(&mut self, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let log = &self.persistent.log;
        let Role::Leader(leadership) = &self.role else {
            return;
        };
        let match_indexes = |member: &NodeId| match leadership.peers.get(member) {
            Some(peer) => peer.match_index,
            None if *member == me => log.last().index,
            None => 0,
        };
        let match_indexes = log.members().iter().map(match_indexes);
        // Most responses commit nothing, and need no sorted list.
        let ahead = match_indexes.clone().filter(|index| *index > self.commit_index).count();
        if 2 * ahead <= match_indexes.len() && !self.settings.has_bug(Bug::CommitsMostCommonIndex) {
            return;
        }
        let match_indexes: Vec<u64> = match_indexes.collect();
        let index = if self.settings.has_bug(Bug::CommitsMostCommonIndex) {
            most_common_index(&match_indexes)
        } else {
            majority_index(match_indexes)
        };
        // An entry from an earlier term can still be overwritten, even if a majority has stored it
        // (paper, Figure 8).
        let is_from_current_term = log
            .position(index)
            .is_some_and(|position| position.term == self.persistent.current_term);
        if is_from_current_term || self.settings.has_bug(Bug::CommitsOldTerms) {
            self.commit_to(index, fx);
        }
    }

    /// Raises `commit_index` to `index`, and applies the newly committed entries in log order.
    ///
    /// Figure 2, rules for all servers, rule 1: if `commit_index` > `last_applied`, increment
    /// `last_applied` and apply that entry to the state machine. Each entry is applied as soon as
    /// it is committed, so `commit_index` also serves as `last_applied`.
    pub(super) fn commit_to(&mut self, index: u64, fx: &mut impl Effects<Self>) {
        while self.commit_index < index
            && let Some(entry) = self.persistent.log.entry(self.commit_index + 1)
        {
            self.commit_index += 1;
            match entry.payload.clone() {
                EntryPayload::Noop => (),
                EntryPayload::Command(command) => {
                    self.on_command_committed(&command);
                    let index = self.commit_index;
                    fx.indicate(LogIndication::Committed { index, command });
                }
                EntryPayload::Configuration(members) => {
                    self.on_configuration_committed(&members, fx)
                }
            }
        }
    }

    /// Implements [`Bug::CopiesCommitIndex`].
    pub(super) fn copy_leader_commit(&mut self, index: u64, fx: &mut impl Effects<Self>) {
        self.commit_index =
            self.commit_index.min(index).max(self.persistent.log.last_included().index);
        self.commit_to(index, fx);
    }
}

/// Returns the highest index that a majority has stored.
fn majority_index(mut match_indexes: Vec<u64>) -> u64 {
    match_indexes.sort_by(|a, b| b.cmp(a));
    match_indexes.get(match_indexes.len() / 2).copied().unwrap_or(0)
}

/// Returns the most frequent index, which [`Bug::CommitsMostCommonIndex`] uses instead of the
/// majority index.
fn most_common_index(match_indexes: &[u64]) -> u64 {
    let count = |index: u64| match_indexes.iter().filter(|other| **other == index).count();
    let indexes = match_indexes.iter().copied();
    indexes.max_by_key(|index| (count(*index), *index)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two out of four servers are not a majority.
    #[test]
    fn majority_index_is_the_median() {
        assert_eq!(majority_index(alloc::vec![5]), 5);
        assert_eq!(majority_index(alloc::vec![7, 0, 3]), 3);
        assert_eq!(majority_index(alloc::vec![7, 7, 1, 2]), 2);
        assert_eq!(majority_index(alloc::vec![9, 9, 4, 3, 2]), 4);
        assert_eq!(
            most_common_index(&[9, 9, 4, 3, 2]),
            9,
            "the buggy rule should pick an index that only a minority has stored"
        );
    }
}
