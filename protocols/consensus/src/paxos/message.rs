//! Paxos messages, ballot numbers, votes and persistent state.

use core::fmt;

use kernel::prelude::*;
use macros::payload;
use serde::{Deserialize, Serialize};

/// A ballot number ("proposal number" in "Paxos made simple"). It includes the proposer's ID, so no
/// two proposers use the same ballot number.
#[payload(Copy)]
#[display("{round}/{proposer}")]
pub struct Ballot {
    /// The round number. A proposer chooses a round that is higher than the round of every ballot
    /// that it has seen.
    pub round: u64,
    /// The proposer that started the ballot. Breaks ties between equal rounds.
    pub proposer: NodeId,
}

impl Ballot {
    /// A placeholder that is lower than every real ballot.
    pub const NONE: Ballot = Ballot { round: 0, proposer: NodeId(0) };
}

/// A vote for a value in a ballot (an "accepted proposal" in "Paxos made simple").
#[payload]
#[display("{value} in {ballot}")]
pub struct Vote<V> {
    /// The ballot in which the vote is cast.
    pub ballot: Ballot,
    /// The value proposed in that ballot.
    pub value: V,
}

/// A message between Paxos processes.
#[payload]
pub enum Message<V> {
    /// Phase 1a: the proposer asks the acceptors to promise not to vote in any lower ballot.
    Prepare(Ballot),
    /// Phase 1b: an acceptor makes the promise and reports its last vote, if any.
    Promise(Ballot, Option<Vote<V>>),
    /// Phase 2a: the proposer asks the acceptors to vote for a value.
    Accept(Vote<V>),
    /// Phase 2b: an acceptor has voted in this ballot.
    Accepted(Ballot),
    /// Announces the chosen value to the learners.
    Learn(V),
    /// Asks whether a value has been chosen. A process sends this message after a restart.
    QueryDecision,
}

/// Upper bound for the round in a valid message. No real run reaches it.
const MAX_ROUND: u64 = 1 << 62;

impl<V> Message<V> {
    /// Returns whether process `from` in a cluster of `nodes` nodes could have sent this message.
    /// Processes drop invalid messages.
    #[must_use]
    pub fn is_valid(&self, from: NodeId, nodes: u32) -> bool {
        let is_valid_ballot = |ballot: &Ballot| {
            (1..=MAX_ROUND).contains(&ballot.round) && ballot.proposer.0 < nodes && from.0 < nodes
        };
        match self {
            Message::Prepare(ballot) => is_valid_ballot(ballot) && ballot.proposer == from,
            Message::Accept(vote) => is_valid_ballot(&vote.ballot) && vote.ballot.proposer == from,
            Message::Promise(ballot, vote) => {
                is_valid_ballot(ballot)
                    && vote.as_ref().is_none_or(|vote| is_valid_ballot(&vote.ballot))
            }
            Message::Accepted(ballot) => is_valid_ballot(ballot),
            Message::Learn(_) | Message::QueryDecision => from.0 < nodes,
        }
    }
}

impl<V: fmt::Display> fmt::Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Prepare(ballot) => write!(f, "Prepare{{{ballot}}}"),
            Message::Promise(ballot, None) => write!(f, "Promise{{{ballot}}}"),
            Message::Promise(ballot, Some(vote)) => write!(f, "Promise{{{ballot}, voted {vote}}}"),
            Message::Accept(vote) => write!(f, "Accept{{{vote}}}"),
            Message::Accepted(ballot) => write!(f, "Accepted{{{ballot}}}"),
            Message::Learn(value) => write!(f, "Learn{{{value}}}"),
            Message::QueryDecision => f.write_str("QueryDecision"),
        }
    }
}

/// The timer that starts a new ballot if the process has not learned a decision in time.
#[payload(Copy)]
#[display("retry")]
pub struct RetryTimer;

/// The persistent state of a process: its acceptor state and the decision. The process also keeps a
/// copy in memory.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PersistentState<V> {
    /// The highest ballot promised (*nextBal* in "The part-time parliament"). The acceptor rejects
    /// lower ballots.
    pub promised_ballot: Ballot,
    /// The acceptor's last vote (*prevVote*).
    pub last_vote: Option<Vote<V>>,
    /// The chosen value, if the process has learned it.
    pub decision: Option<V>,
}

// A derived impl would require `V: Default`.
impl<V> Default for PersistentState<V> {
    fn default() -> Self {
        PersistentState { promised_ballot: Ballot::NONE, last_vote: None, decision: None }
    }
}

/// An update to the persistent state.
#[payload]
pub enum DiskWrite<V> {
    /// Records a promise.
    #[display("promise {_0}")]
    Promise(Ballot),
    /// Records a vote, which also counts as a promise for its ballot.
    #[display("vote {_0}")]
    Vote(Vote<V>),
    /// Records the chosen value.
    #[display("decision {_0}")]
    Decision(V),
}

impl<V: Payload> Disk for PersistentState<V> {
    type Write = DiskWrite<V>;

    fn apply(&mut self, write: DiskWrite<V>) {
        match write {
            DiskWrite::Promise(ballot) => self.promised_ballot = ballot,
            DiskWrite::Vote(vote) => {
                (self.promised_ballot, self.last_vote) = (vote.ballot, Some(vote))
            }
            DiskWrite::Decision(value) => self.decision = Some(value),
        }
    }
}
