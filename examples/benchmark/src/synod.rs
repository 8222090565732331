//! Single-decree Paxos, or the Synod algorithm (Lamport 2001, "Paxos Made Simple", section 2).
//!
//! Every node is a proposer, an acceptor and a learner. A proposer broadcasts the decision once,
//! and acceptors send no rejections. Nodes never restart, so nothing is on disk.

use std::collections::{BTreeMap, BTreeSet};

use stormglass::consensus::{Consensus, Decide, Propose, Uniform};
use stormglass::prelude::*;

use crate::{Ballot, MAX_PROPOSERS, jittered, next_ballot, require_nodes};

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Settings)]
pub enum Bug {
    /// Accepting a proposal does not raise the promise, so an acceptor can later accept an older
    /// one (Brooker 2021, "The Bug in Paxos Made Simple").
    MadeSimple,
}

/// The settings of single-decree Paxos.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Settings)]
#[settings(validate = Synod::validate)]
pub struct Synod {
    /// Minimum time between two ballots of a proposer.
    #[setting(default = "50ms", positive)]
    timeout: SimDuration,
    /// The planted bug.
    bug: Option<Bug>,
}

impl Synod {
    fn validate(&self, reader: &dyn Reader) {
        require_nodes(reader, 1..=MAX_PROPOSERS);
    }
}

impl ProtocolSpec for Synod {
    const INFO: ProtocolInfo = ProtocolInfo::new("Synod", "single-decree Paxos");
    type Port = Consensus<Text, Uniform>;
    type Links = FairLoss;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        FaultTolerance::majority(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process { settings: self, promised: 0, accepted: None, round: None, is_decided: false }
    }
}

/// A value, and the ballot in which it was proposed.
type Proposal = (Ballot, Text);

/// A message between proposers, acceptors and learners.
#[payload]
pub enum Message {
    /// Phase 1a.
    Prepare(Ballot),
    /// Phase 1b, with the last proposal that the acceptor accepted.
    Promise(Ballot, Option<Proposal>),
    /// Phase 2a.
    Accept(Ballot, Text),
    /// Phase 2b.
    Accepted(Ballot),
    /// The value that a majority accepted.
    Decided(Text),
}

/// The timer that starts a proposer's next ballot.
#[payload(Copy)]
pub struct Retry;

/// The state of a proposer in one ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Round {
    ballot: Ballot,
    value: Text,
    promises: BTreeMap<NodeId, Option<Proposal>>,
    votes: BTreeSet<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process {
    settings: Synod,
    /// The lowest ballot that this acceptor may accept.
    promised: Ballot,
    accepted: Option<Proposal>,
    /// The latest round of this proposer.
    round: Option<Round>,
    is_decided: bool,
}

impl Protocol for Process {
    type Offers = Consensus<Text, Uniform>;
    type Needs = Link<Message, FairLoss>;
    type Timer = Retry;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Propose(value)) => self.start_round(value, fx),
            Event::Timer(Retry) => {
                if let Some(round) = &self.round {
                    self.start_round(round.value.clone(), fx);
                }
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Prepare(ballot) => self.on_prepare(from, ballot, fx),
                Message::Promise(ballot, accepted) => self.on_promise(from, ballot, accepted, fx),
                Message::Accept(ballot, value) => self.on_accept(from, ballot, value, fx),
                Message::Accepted(ballot) => self.on_accepted(from, ballot, fx),
                Message::Decided(value) => self.decide(value, fx),
            },
        }
    }
}

impl Process {
    fn quorum(fx: &mut impl Effects<Self>) -> usize {
        fx.nodes() as usize / 2 + 1
    }

    /// Returns the proposer's round, unless `ballot` belongs to an earlier one.
    fn current_round(&mut self, ballot: Ballot) -> Option<&mut Round> {
        self.round.as_mut().filter(|round| round.ballot == ballot)
    }

    fn start_round(&mut self, value: Text, fx: &mut impl Effects<Self>) {
        if self.is_decided {
            return;
        }
        let previous = self.round.as_ref().map_or(0, |round| round.ballot);
        let ballot = next_ballot(previous.max(self.promised), fx.me());
        self.round =
            Some(Round { ballot, value, promises: BTreeMap::new(), votes: BTreeSet::new() });
        fx.send(Group::All, Message::Prepare(ballot));
        let timeout = jittered(self.settings.timeout, fx);
        fx.arm(Retry, timeout);
    }

    fn on_prepare(&mut self, from: NodeId, ballot: Ballot, fx: &mut impl Effects<Self>) {
        if ballot > self.promised {
            self.promised = ballot;
            fx.send(from, Message::Promise(ballot, self.accepted.clone()));
        }
    }

    fn on_promise(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        accepted: Option<Proposal>,
        fx: &mut impl Effects<Self>,
    ) {
        let Some(round) = self.current_round(ballot) else { return };
        let quorum = Self::quorum(fx);
        // A late promise must not change the value of a ballot that is in phase 2.
        if round.promises.len() == quorum {
            return;
        }
        round.promises.insert(from, accepted);
        if round.promises.len() < quorum {
            return;
        }
        if let Some((_, value)) = round.promises.values().flatten().max() {
            round.value = value.clone();
        }
        fx.send(Group::All, Message::Accept(ballot, round.value.clone()));
    }

    fn on_accept(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        value: Text,
        fx: &mut impl Effects<Self>,
    ) {
        if ballot < self.promised {
            return;
        }
        if self.settings.bug != Some(Bug::MadeSimple) {
            self.promised = ballot;
        }
        self.accepted = Some((ballot, value));
        fx.send(from, Message::Accepted(ballot));
    }

    fn on_accepted(&mut self, from: NodeId, ballot: Ballot, fx: &mut impl Effects<Self>) {
        let Some(round) = self.current_round(ballot) else { return };
        let is_new = round.votes.insert(from);
        if is_new && round.votes.len() == Self::quorum(fx) {
            fx.send(Group::All, Message::Decided(round.value.clone()));
        }
    }

    fn decide(&mut self, value: Text, fx: &mut impl Effects<Self>) {
        if !self.is_decided {
            self.is_decided = true;
            fx.disarm(Retry);
            fx.indicate(Decide(value));
        }
    }
}
