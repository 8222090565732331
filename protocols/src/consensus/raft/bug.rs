//! Known bugs from Raft implementations, which a scenario can enable on purpose.
//!
//! Most were found in real systems by Scott et al. (NSDI 2016, "Minimizing faulty executions of distributed systems")
//! and Tang et al. (EuroSys 2024, "SandTable"). The code checks for each bug in exactly one place.

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Bug {
    /// A candidate counts votes instead of distinct voters, so a duplicated vote counts twice (Scott et al., raft-45).
    CountsVoterTwice,
    /// A candidate counts votes from its elections in earlier terms (Scott et al., raft-46).
    CountsOldVotes,
    /// A server clears `voted_for` when it starts a pre-vote, so it can vote twice in the current term (based on Scott
    /// et al., raft-56).
    ForgetsVote,
    /// A candidate appends commands before it is elected, although another server may win that term (Scott et al.,
    /// raft-58a).
    AppendsBeforeElected,
    /// A follower treats `prev_log_index` 1 like 0, so it skips the consistency check for its first entry (Scott et
    /// al., raft-58b).
    SkipsFirstEntryCheck,
    /// A leader commits the most common `match_index` instead of the highest index stored on a majority (Scott et al.,
    /// raft-42).
    CommitsMostCommonIndex,
    /// A follower deletes everything after the entries that an `AppendEntries` carries, even if there is no conflict. A
    /// delayed message can then delete acknowledged entries (Scott et al., raft-66; Tang et al.).
    TruncatesOnStaleAppend,
    /// A leader sets `match_index` from the latest response instead of keeping the maximum (Tang et al.).
    AcceptsStaleResponse,
    /// A follower copies `leader_commit` without limiting it to the entries that match the leader's log (Tang et al.).
    CopiesCommitIndex,
    /// A leader commits entries from earlier terms by counting replicas (Figure 8 of the paper; Tang et al.).
    CommitsOldTerms,
    /// A leader acts on a stale rejection and lowers `match_index` below entries that the follower has acknowledged
    /// (Tang et al.).
    AcceptsStaleRejection,
    /// A snapshot replaces the entire log, including uncommitted entries (Tang et al.).
    CompactsUncommitted,
    /// A server does not persist `voted_for`, so it can vote again in the same term after a restart.
    KeepsVoteInMemory,
    /// A leader serves reads immediately, without confirming that it is still the leader.
    SkipsReadIndex,
    /// A leader changes the configuration before it has committed an entry from its current term (Ongaro 2015, "Bug in
    /// single-server membership changes").
    ChangesMembersTooSoon,
}

impl Bug {
    /// All bugs.
    pub const ALL: [Bug; 15] = [
        Bug::CountsVoterTwice,
        Bug::CountsOldVotes,
        Bug::ForgetsVote,
        Bug::AppendsBeforeElected,
        Bug::SkipsFirstEntryCheck,
        Bug::CommitsMostCommonIndex,
        Bug::TruncatesOnStaleAppend,
        Bug::AcceptsStaleResponse,
        Bug::CopiesCommitIndex,
        Bug::CommitsOldTerms,
        Bug::AcceptsStaleRejection,
        Bug::CompactsUncommitted,
        Bug::KeepsVoteInMemory,
        Bug::SkipsReadIndex,
        Bug::ChangesMembersTooSoon,
    ];
}
