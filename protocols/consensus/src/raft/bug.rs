//! Known bugs from Raft implementations, which a scenario can enable on purpose.
//!
//! Most were found in real systems by Scott et al. (NSDI 2016, "Minimizing faulty executions of
//! distributed systems") and Tang et al. (EuroSys 2024, "SandTable"). The code checks for each bug
//! in exactly one place.

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "protocol: Raft(bug: ..)")]
pub enum Bug {
    /// A candidate counts votes instead of voters, so a duplicated vote counts twice.
    ///
    /// Source: Scott et al., raft-45.
    CountsVoterTwice,
    /// A candidate counts votes from an earlier term.
    ///
    /// Source: Scott et al., raft-46.
    CountsOldVotes,
    /// A pre-candidate forgets its vote and votes again in the same term.
    ///
    /// It clears `voted_for` when it starts a pre-vote. Based on Scott et al., raft-56.
    ForgetsVote,
    /// A candidate appends commands before it has won the election.
    ///
    /// Another server may win that term. Source: Scott et al., raft-58a.
    AppendsBeforeElected,
    /// A follower skips the consistency check for its first entry and keeps a conflicting one.
    ///
    /// It treats `prev_log_index` 1 like 0. Source: Scott et al., raft-58b.
    SkipsFirstEntryCheck,
    /// The leader commits the most common match index instead of the one that a majority has
    /// reached.
    ///
    /// Source: Scott et al., raft-42.
    CommitsMostCommonIndex,
    /// A follower truncates its log after a stale AppendEntries.
    ///
    /// A follower deletes everything after the entries that an `AppendEntries` carries, even if
    /// there is no conflict. A delayed message can then delete acknowledged entries (Scott et al.,
    /// raft-66; Tang et al.).
    TruncatesOnStaleAppend,
    /// The leader lets a stale response lower a follower's match index.
    ///
    /// It sets `match_index` from the latest response instead of keeping the maximum. Source: Tang
    /// et al.
    AcceptsStaleResponse,
    /// A follower copies the leader's commit index without bounding it by its own log.
    ///
    /// `leader_commit` must be limited to the entries that match the leader's log. Source: Tang et
    /// al.
    CopiesCommitIndex,
    /// The leader commits entries from earlier terms by counting replicas (Figure 8).
    ///
    /// Source: Tang et al.
    CommitsOldTerms,
    /// The leader acts on a stale rejection and forgets later acknowledgments.
    ///
    /// It lowers `match_index` below entries that the follower has acknowledged. Source: Tang et
    /// al.
    AcceptsStaleRejection,
    /// A snapshot covers uncommitted entries.
    ///
    /// The snapshot replaces the entire log. Source: Tang et al.
    CompactsUncommitted,
    /// The vote is not persisted, so a restarted node votes again in the same term.
    KeepsVoteInMemory,
    /// The leader serves reads without confirming its leadership (`ReplicatedService` only).
    SkipsReadIndex,
    /// The leader changes the membership before it has committed an entry in its own term.
    ///
    /// Source: Ongaro 2015, "Bug in single-server membership changes".
    ChangesMembersTooSoon,
}
