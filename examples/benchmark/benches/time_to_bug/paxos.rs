//! Single-decree Paxos with planted bugs, which both tools run.
//!
//! Every node is a proposer, an acceptor and a learner. A proposer retries until it has learned a
//! value.

use std::collections::{BTreeMap, BTreeSet};

use stormglass::prelude::*;

pub const NODES: u32 = 3;
const MAJORITY: usize = 2;

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Settings)]
pub enum Bug {
    /// An acceptor promises a ballot below its promise.
    PromiseBelow,
    /// A proposer chooses a value again after each further promise.
    ProposeTwice,
    /// A proposer counts the promises for its earlier ballots.
    CountStale,
    /// A proposer adopts the value of the lowest vote.
    LowestVote,
    /// An acceptor keeps its promise only in memory.
    ForgetPromise,
}

impl Bug {
    pub const ALL: [Bug; 5] = [
        Bug::PromiseBelow,
        Bug::ProposeTwice,
        Bug::CountStale,
        Bug::LowestVote,
        Bug::ForgetPromise,
    ];
}

/// A ballot, and the value that was proposed in it.
type Vote = (u32, char);

#[payload]
pub enum Message {
    Prepare(u32),
    Promise(u32, Option<Vote>),
    Accept(Vote),
    Voted(Vote),
}

/// The state that survives a restart.
#[payload(Copy)]
#[derive(Default)]
pub struct Stable {
    attempts: u32,
    promised: u32,
    vote: Option<Vote>,
}

/// The tool that runs a node.
pub trait Host {
    fn id(&self) -> u32;
    fn bug(&self) -> Option<Bug>;
    fn send(&mut self, to: u32, message: Message);
    fn broadcast(&mut self, message: Message);
    fn persist(&mut self, stable: Stable);
    fn arm_retry(&mut self);
    fn decide(&mut self, value: char);
}

/// The state of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Paxos {
    stable: Stable,
    promised: u32,
    wish: Option<char>,
    ballot: Option<u32>,
    promises: BTreeMap<u32, Option<Vote>>,
    has_proposed: bool,
    voters: BTreeMap<Vote, BTreeSet<u32>>,
    has_decided: bool,
}

impl Paxos {
    pub fn recover(stable: Stable) -> Paxos {
        Paxos { stable, promised: stable.promised, ..Paxos::default() }
    }

    pub fn propose(&mut self, value: char, host: &mut impl Host) {
        self.wish = Some(value);
        self.open_ballot(host);
    }

    pub fn open_ballot(&mut self, host: &mut impl Host) {
        if self.has_decided {
            return;
        }
        self.stable.attempts += 1;
        host.persist(self.stable);
        let ballot = self.stable.attempts * NODES + host.id();
        self.ballot = Some(ballot);
        self.promises.clear();
        self.has_proposed = false;
        host.broadcast(Message::Prepare(ballot));
        host.arm_retry();
    }

    pub fn receive(&mut self, from: u32, message: Message, host: &mut impl Host) {
        match message {
            Message::Prepare(ballot) => self.on_prepare(from, ballot, host),
            Message::Promise(ballot, vote) => self.on_promise(from, ballot, vote, host),
            Message::Accept(vote) => self.on_accept(vote, host),
            Message::Voted(vote) => self.on_voted(from, vote, host),
        }
    }

    fn on_prepare(&mut self, from: u32, ballot: u32, host: &mut impl Host) {
        if ballot < self.promised && host.bug() != Some(Bug::PromiseBelow) {
            return;
        }
        if ballot != self.promised {
            self.promised = ballot;
            if host.bug() != Some(Bug::ForgetPromise) {
                self.stable.promised = ballot;
                host.persist(self.stable);
            }
        }
        host.send(from, Message::Promise(ballot, self.stable.vote));
    }

    fn on_promise(&mut self, from: u32, ballot: u32, vote: Option<Vote>, host: &mut impl Host) {
        let (Some(own_ballot), Some(wish)) = (self.ballot, self.wish) else { return };
        let is_stale = ballot != own_ballot && host.bug() != Some(Bug::CountStale);
        let is_late = self.has_proposed && host.bug() != Some(Bug::ProposeTwice);
        if is_stale || is_late {
            return;
        }
        self.promises.insert(from, vote);
        if self.promises.len() < MAJORITY {
            return;
        }
        self.has_proposed = true;
        let votes = self.promises.values().flatten();
        let adopted = if host.bug() == Some(Bug::LowestVote) { votes.min() } else { votes.max() };
        let value = adopted.map_or(wish, |(_, value)| *value);
        host.broadcast(Message::Accept((own_ballot, value)));
    }

    fn on_accept(&mut self, vote: Vote, host: &mut impl Host) {
        let (ballot, _) = vote;
        if ballot < self.promised {
            return;
        }
        self.promised = ballot;
        self.stable.promised = ballot;
        self.stable.vote = Some(vote);
        host.persist(self.stable);
        host.broadcast(Message::Voted(vote));
    }

    fn on_voted(&mut self, from: u32, vote: Vote, host: &mut impl Host) {
        let voters = self.voters.entry(vote).or_default();
        voters.insert(from);
        if !self.has_decided && voters.len() >= MAJORITY {
            self.has_decided = true;
            host.decide(vote.1);
        }
    }
}
