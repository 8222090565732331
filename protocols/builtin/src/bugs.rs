//! Descriptions of the bugs that a scenario can plant in a protocol with `bug: ..`, for `stormglass explain`.

use scenarios::format::{Vocabulary, Word};

/// The bugs that can be planted in Raft.
pub static RAFT: Vocabulary = Vocabulary::new(
    "protocol: Raft(bug: ..)",
    &[
        Word::named(
            "CountsVoterTwice",
            "A candidate counts votes instead of voters, so a duplicated vote counts twice",
        ),
        Word::named(
            "CountsOldVotes",
            "A candidate counts votes from an earlier term",
        ),
        Word::named(
            "ForgetsVote",
            "A pre-candidate forgets its vote and votes again in the same term",
        ),
        Word::named(
            "AppendsBeforeElected",
            "A candidate appends commands before it has won the election",
        ),
        Word::named(
            "SkipsFirstEntryCheck",
            "A follower skips the consistency check for its first entry and keeps a conflicting one",
        ),
        Word::named(
            "CommitsMostCommonIndex",
            "The leader commits the most common match index instead of the one that a majority has reached",
        ),
        Word::named(
            "TruncatesOnStaleAppend",
            "A follower truncates its log after a stale AppendEntries",
        ),
        Word::named(
            "AcceptsStaleResponse",
            "The leader lets a stale response lower a follower's match index",
        ),
        Word::named(
            "CopiesCommitIndex",
            "A follower copies the leader's commit index without bounding it by its own log",
        ),
        Word::named(
            "CommitsOldTerms",
            "The leader commits entries from earlier terms by counting replicas (Figure 8)",
        ),
        Word::named(
            "AcceptsStaleRejection",
            "The leader acts on a stale rejection and forgets later acknowledgments",
        ),
        Word::named(
            "CompactsUncommitted",
            "A snapshot covers uncommitted entries",
        ),
        Word::named(
            "KeepsVoteInMemory",
            "The vote is not persisted, so a restarted node votes again in the same term",
        ),
        Word::named(
            "SkipsReadIndex",
            "The leader serves reads without confirming its leadership (`ReplicatedService` only)",
        ),
        Word::named(
            "ChangesMembersTooSoon",
            "The leader changes the membership before it has committed an entry in its own term",
        ),
    ],
);

/// The bugs that can be planted in Paxos.
pub static PAXOS: Vocabulary = Vocabulary::new(
    "protocol: Paxos(bug: ..)",
    &[
        Word::named(
            "KeepsVotesInMemory",
            "Promises and accepted values are not persisted, so a restarted acceptor forgets them",
        ),
        Word::named(
            "IgnoresVotes",
            "A proposer ignores previously accepted values and proposes its own",
        ),
    ],
);

/// The bugs that can be planted in Ben-Or's algorithm.
pub static BEN_OR: Vocabulary = Vocabulary::new(
    "protocol: BenOr(bug: ..)",
    &[Word::named(
        "UsesMajorityOfReceived",
        "A node counts a majority of the received messages instead of a majority of all nodes",
    )],
);

/// The bugs that can be planted in PBFT.
pub static PBFT: Vocabulary = Vocabulary::new(
    "protocol: Pbft(bug: ..)",
    &[Word::named(
        "ForgetsPrepared",
        "A replica omits its prepared certificates from a view change",
    )],
);

/// The bugs that can be planted in Maekawa's algorithm.
pub static MAEKAWA: Vocabulary = Vocabulary::new(
    "protocol: Maekawa(bug: ..)",
    &[
        Word::named(
            "NeverInquires",
            "An arbiter never sends INQUIRE, so nodes that each hold some locks can deadlock",
        ),
        Word::named(
            "OmitsFailed",
            "An arbiter does not send FAILED when an older request displaces a queued one (a bug in the 1985 paper)",
        ),
    ],
);

/// The bugs that can be planted in sagas.
pub static SAGA: Vocabulary = Vocabulary::new(
    "protocol: Saga(bug: ..)",
    &[
        Word::named(
            "KeepsLogInMemory",
            "The coordinator does not persist its log, so a crash leaves sagas unfinished",
        ),
        Word::named(
            "CompensatesTwice",
            "Compensation is not idempotent: a service compensates again on every request",
        ),
    ],
);

#[cfg(test)]
mod tests {
    use protocols::consensus::raft::Bug;

    #[test]
    fn every_raft_bug_has_a_description() {
        for bug in Bug::ALL {
            let name = format!("{bug:?}");
            assert_ne!(super::RAFT.description(&name), "", "{name}");
        }
    }
}
