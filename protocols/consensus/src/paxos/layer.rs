//! A Paxos process, which acts as proposer, acceptor and learner.

use alloc::collections::BTreeSet;
use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::protocol::Hooks;
use kernel::text::Text;

use super::message::{Ballot, DiskWrite, Message, PersistentState, RetryTimer, Vote};
use crate::{Consensus, Decide, Propose, Uniform};

/// Paxos settings. All processes must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[marks(
    ballot_started = "a proposer started a ballot",
    ballot_preempted = "a proposer abandoned its ballot because of a higher one",
    ballot_rejected = "an acceptor rejected a ballot below the one that it had promised",
    paxos_message_rejected = "a node received an unexpected message"
)]
pub struct PaxosSettings {
    /// Minimum time that a node waits for a decision after proposing or accepting, before it starts
    /// a new ballot. Grows with each attempt.
    ///
    /// The process adds random jitter, whose upper bound doubles with each ballot that the process
    /// starts.
    #[setting(default = "1s", positive, vary = ["200ms", "500ms"])]
    pub timeout: SimDuration,
    /// Maximum backoff after a higher ballot preempts a proposer; grows with each attempt. "0ms"
    /// retries immediately.
    ///
    /// The backoff is random, and its upper bound doubles with each ballot that the proposer
    /// starts.
    #[setting(default = "50ms", vary = ["10ms", "200ms"])]
    pub backoff: SimDuration,
    /// Bug to plant in the protocol.
    pub bug: Option<Bug>,
}

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "protocol: Paxos(bug: ..)")]
pub enum Bug {
    /// Promises and accepted values are not persisted, so a restarted acceptor forgets them.
    KeepsVotesInMemory,
    /// A proposer ignores previously accepted values and proposes its own.
    IgnoresVotes,
}

/// Maximum number of times that the backoff doubles.
const MAX_BACKOFF_EXPONENT: u32 = 6;

/// A process in one instance of Paxos that chooses a value `V`, over links `Q`.
///
/// Marks:
/// * `ballot_started`: the proposer started a ballot.
/// * `ballot_preempted`: a higher ballot preempted the proposer's ballot.
/// * `ballot_rejected`: the acceptor rejected a ballot that is lower than its promise.
/// * `paxos_message_rejected`: the process dropped an invalid message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Paxos<V, Q> {
    settings: PaxosSettings,
    /// In-memory copy of the persistent state.
    persistent_state: PersistentState<V>,
    /// The value from the local `Propose` request.
    proposal: Option<V>,
    /// The ballot that this process is currently conducting.
    proposer: Option<ProposerState<V>>,
    /// Number of ballots started, which determines the backoff.
    ballots_started: u32,
    link: PhantomData<fn() -> Q>,
}

/// The proposer's state for one ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ProposerState<V> {
    ballot: Ballot,
    /// The acceptors that have responded in the current phase, with `Promise` or `Accepted`.
    responders: BTreeSet<NodeId>,
    /// The vote with the highest ballot reported in phase 1.
    highest_vote: Option<Vote<V>>,
    /// The value proposed in phase 2. `None` during phase 1.
    value: Option<V>,
}

impl<V, Q> Paxos<V, Q> {
    /// Creates a process that has not promised or voted.
    #[must_use]
    pub fn new(settings: PaxosSettings) -> Self {
        Paxos {
            settings,
            persistent_state: PersistentState::default(),
            proposal: None,
            proposer: None,
            ballots_started: 0,
            link: PhantomData,
        }
    }
}

impl<V: Payload, Q: AtLeast<Reliable>> Protocol for Paxos<V, Q> {
    type Offers = Consensus<V, Uniform>;
    type Needs = Link<Message<V>, Q>;
    type Timer = RetryTimer;
    type Disk = PersistentState<V>;

    fn hooks() -> Hooks<Self> {
        Hooks::with_disk_settings(|_, nodes| [("nodes", nodes)].into())
    }

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Request(Propose(value)) => {
                if let Some(decided) = &self.persistent_state.decision {
                    // Every proposer announces the decision. See `learn` for the reason.
                    fx.send(Group::Others, Message::Learn(decided.clone()));
                } else if self.proposal.is_none() {
                    self.proposal = Some(value);
                    self.start_ballot(fx);
                }
            }
            Event::Indication(Arrival { from, msg }) => {
                if !msg.is_valid(from, fx.nodes()) {
                    return fx.mark("paxos_message_rejected");
                }
                self.on_message(from, msg, fx);
            }
            Event::Timer(RetryTimer) => self.start_ballot(fx),
        }
    }
}

impl<V: Payload, Q: AtLeast<Reliable>> Paxos<V, Q> {
    fn on_boot(&mut self, boot: Boot<PersistentState<V>>, fx: &mut impl Effects<Self>) {
        let is_recovery = boot.is_recovery();
        self.persistent_state = boot.disk;
        if !is_recovery {
            return;
        }
        // The process may have missed the decision, or may be the only one that knows it.
        match self.persistent_state.decision.clone() {
            Some(value) => {
                fx.indicate(Decide(value.clone()));
                fx.send(Group::Others, Message::Learn(value));
            }
            None => {
                fx.send(Group::Others, Message::QueryDecision);
                self.arm_retry_timer(fx);
            }
        }
    }

    fn on_message(&mut self, from: NodeId, msg: Message<V>, fx: &mut impl Effects<Self>) {
        if let Message::Learn(value) = msg {
            return self.learn(from, value, fx);
        }
        if let Some(value) = &self.persistent_state.decision {
            // A process that sends one of these requests has not learned the decision yet, so reply
            // with `Learn`. Late `Promise` and `Accepted` messages need no reply, because their
            // senders receive the broadcast decision.
            if matches!(msg, Message::Prepare(_) | Message::Accept(_) | Message::QueryDecision) {
                fx.send(from, Message::Learn(value.clone()));
            }
            return;
        }
        match msg {
            // Phase 1b: unless a higher ballot was promised, promise this one and report the last
            // vote.
            Message::Prepare(ballot) => {
                if !self.has_promised_higher(ballot, fx) {
                    if ballot > self.persistent_state.promised_ballot {
                        self.persist(DiskWrite::Promise(ballot), fx);
                    }
                    let vote = self.persistent_state.last_vote.clone();
                    fx.send(from, Message::Promise(ballot, vote));
                    self.yield_to_ballot(ballot, fx);
                }
            }
            // Phase 2b: unless a higher ballot was promised, vote for the value.
            Message::Accept(vote) => {
                let ballot = vote.ballot;
                if !self.has_promised_higher(ballot, fx) {
                    self.persist(DiskWrite::Vote(vote), fx);
                    fx.send(from, Message::Accepted(ballot));
                    self.yield_to_ballot(ballot, fx);
                }
            }
            Message::Promise(ballot, vote) => self.on_promise(from, ballot, vote, fx),
            Message::Accepted(ballot) => self.on_accepted(from, ballot, fx),
            Message::Learn(_) | Message::QueryDecision => (),
        }
    }

    /// Returns whether the acceptor must reject `ballot` because it has promised a higher one.
    fn has_promised_higher(&self, ballot: Ballot, fx: &mut impl Effects<Self>) -> bool {
        let is_rejected = ballot < self.persistent_state.promised_ballot;
        if is_rejected {
            fx.mark("ballot_rejected");
        }
        is_rejected
    }
}

/// Proposer role.
impl<V: Payload, Q: AtLeast<Reliable>> Paxos<V, Q> {
    /// Phase 1a: starts a ballot higher than any seen so far. Does nothing if there is no value to
    /// propose, or a value is already chosen.
    fn start_ballot(&mut self, fx: &mut impl Effects<Self>) {
        if self.persistent_state.decision.is_some() || !self.has_value() {
            return;
        }
        fx.mark("ballot_started");
        let ballot =
            Ballot { round: self.persistent_state.promised_ballot.round + 1, proposer: fx.me() };
        self.ballots_started += 1;
        self.proposer = Some(ProposerState {
            ballot,
            responders: BTreeSet::new(),
            highest_vote: None,
            value: None,
        });
        // Persist the ballot before sending it, so that the process cannot reuse the ballot number
        // after a crash.
        self.persist(DiskWrite::Promise(ballot), fx);
        self.arm_retry_timer(fx);
        fx.send(Group::All, Message::Prepare(ballot));
    }

    /// Phase 2a: once a majority has promised, proposes the value of the reported vote with the
    /// highest ballot. If no acceptor reported a vote, proposes the local value.
    fn on_promise(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        vote: Option<Vote<V>>,
        fx: &mut impl Effects<Self>,
    ) {
        let own_value = self.proposal.clone();
        let Some(proposer) = &mut self.proposer else {
            return;
        };
        if proposer.ballot != ballot || proposer.value.is_some() {
            return;
        }
        proposer.responders.insert(from);
        proposer.highest_vote = proposer.highest_vote.take().max(vote);
        if 2 * proposer.responders.len() <= fx.nodes() as usize {
            return;
        }
        let voted_value = proposer.highest_vote.take().map(|vote| vote.value);
        let value = match self.settings.bug {
            Some(Bug::IgnoresVotes) => own_value.or(voted_value),
            _ => voted_value.or(own_value),
        };
        // A process without a proposal starts a ballot only if it has voted before. If no acceptor
        // reported a vote, use the value of the process's own last vote.
        let value =
            value.or_else(|| self.persistent_state.last_vote.clone().map(|vote| vote.value));
        let Some(value) = value else { return };
        proposer.value = Some(value.clone());
        proposer.responders.clear();
        fx.send(Group::All, Message::Accept(Vote { ballot, value }));
    }

    /// Counts a vote. Once a majority has voted, the value is chosen, and the proposer announces
    /// it.
    fn on_accepted(&mut self, from: NodeId, ballot: Ballot, fx: &mut impl Effects<Self>) {
        let Some(proposer) = &mut self.proposer else {
            return;
        };
        let (true, Some(value)) = (proposer.ballot == ballot, &proposer.value) else {
            return;
        };
        proposer.responders.insert(from);
        if 2 * proposer.responders.len() > fx.nodes() as usize {
            let value = value.clone();
            self.proposer = None;
            // The broadcast includes the proposer, which learns the value like any other process.
            fx.send(Group::All, Message::Learn(value));
        }
    }

    /// Yields to another proposer's ballot. If the local ballot is preempted, retries after a
    /// random backoff.
    fn yield_to_ballot(&mut self, ballot: Ballot, fx: &mut impl Effects<Self>) {
        if ballot.proposer == fx.me() {
            return;
        }
        if self.proposer.take().is_none() {
            return self.arm_retry_timer(fx);
        }
        fx.mark("ballot_preempted");
        if self.settings.backoff == SimDuration::ZERO {
            return self.start_ballot(fx);
        }
        let max = self.exponential_backoff(self.settings.backoff);
        let duration = random_duration(max, "backoff", fx);
        fx.arm(RetryTimer, duration);
    }

    /// Arms the retry timer, which gives the current ballot time to complete.
    fn arm_retry_timer(&mut self, fx: &mut impl Effects<Self>) {
        if self.has_value() {
            let timeout = self.settings.timeout;
            let jitter = random_duration(self.exponential_backoff(timeout), "patience", fx);
            fx.arm(RetryTimer, timeout.saturating_add(jitter));
        }
    }

    const fn has_value(&self) -> bool {
        self.proposal.is_some() || self.persistent_state.last_vote.is_some()
    }

    fn exponential_backoff(&self, duration: SimDuration) -> SimDuration {
        duration.saturating_mul(1 << self.ballots_started.min(MAX_BACKOFF_EXPONENT))
    }
}

/// Learner role and persistence.
impl<V: Payload, Q: AtLeast<Reliable>> Paxos<V, Q> {
    fn learn(&mut self, from: NodeId, value: V, fx: &mut impl Effects<Self>) {
        if self.persistent_state.decision.is_some() {
            return;
        }
        self.proposer = None;
        self.persist(DiskWrite::Decision(value.clone()), fx);
        fx.disarm(RetryTimer);
        // The sender may crash before its `Learn` reaches every process. Termination assumes only
        // that some proposer is correct, so every proposer forwards the decision to all other
        // processes.
        if self.proposal.is_some() && from != fx.me() {
            fx.send(Group::Others, Message::Learn(value.clone()));
        }
        fx.indicate(Decide(value));
    }

    /// Applies a write to the in-memory state and persists it.
    fn persist(&mut self, write: DiskWrite<V>, fx: &mut impl Effects<Self>) {
        self.persistent_state.apply(write.clone());
        let persists_votes = self.settings.bug != Some(Bug::KeepsVotesInMemory);
        if persists_votes || matches!(write, DiskWrite::Decision(_)) {
            fx.persist(write);
        }
    }
}

/// Returns a random duration from zero to `max`, with microsecond resolution.
fn random_duration<P: Protocol>(
    max: SimDuration,
    label: &'static str,
    fx: &mut impl Effects<P>,
) -> SimDuration {
    let range = u32::try_from(max.as_nanos() / 1000).unwrap_or(u32::MAX);
    SimDuration::from_micros(u64::from(fx.jitter(label, range.saturating_add(1))))
}

impl ProtocolSpec for PaxosSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Paxos",
        description: "single-decree consensus with majority quorums",
        messages: MessageComplexity::Exact(&[MessageCost::new("5*(n-1)", "5*n", "5")]),
        source: "Lamport 1998, 2001",
        layers: &["Paxos"],
        fault_model: FaultModel::CrashRecovery,
        template: Template::LONG_DEADLINE,
        ..ProtocolInfo::DEFAULT
    };
    type Port = Consensus<Text, Uniform>;
    type Links = Reliable;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        FaultTolerance::majority(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Paxos::new(self)
    }
}
