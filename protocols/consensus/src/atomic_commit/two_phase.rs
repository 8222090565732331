//! Two-phase commit (2PC): a coordinator collects votes from all participants, then broadcasts the
//! decision.
//!
//! Sources: Gray 1978 ("Notes on data base operating systems"); Lampson and Sturgis 1979.
//!
//! * Requires fair-loss links. Provides atomic commit, except for the termination property.
//! * Cost without failures: 4(n−1) messages (`Prepare`, `Vote`, `Decision`, `Ack`). The coordinator
//!   decides after two message delays, the participants after three.
//! * Fault model: crash-recovery with stable storage.
//! * Limitations: a participant that has voted to commit is *uncertain* until it receives the
//!   decision. While the coordinator is down, that participant blocks and keeps its locks. If the
//!   timeout is too short, the coordinator aborts even though all participants vote to commit.
//!
//! A participant that has not voted can abort unilaterally, because the coordinator cannot have
//! decided to commit.

use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::protocol::Hooks;
use macros::payload;
use serde::{Deserialize, Serialize};

use super::coordinator::Coordinator;
use crate::atomic_commit::{AtomicCommit, TransactionOutcome};
use crate::{Decide, Propose};

/// Two-phase commit settings. All processes must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[marks(blocked = "a participant voted to commit and is blocked waiting for the decision")]
pub struct TwoPhaseCommitSettings {
    /// Coordinator node.
    ///
    /// The coordinator collects the votes and decides.
    #[setting(default = 0)]
    pub coordinator: NodeId,
    /// Timeout after which the coordinator aborts if votes are missing. A participant that has
    /// received no vote request also aborts.
    #[setting(default = "2s", positive, vary = ["4s"])]
    pub timeout: SimDuration,
    /// Interval at which the coordinator retransmits unanswered messages.
    #[setting(name = "retry_every", default = "500ms", positive, vary = ["100ms", "250ms"])]
    pub retry_interval: SimDuration,
}

/// A two-phase commit message.
#[payload(Copy)]
pub enum TwoPhaseMessage {
    /// Phase 1: the coordinator requests a vote.
    Prepare,
    /// A participant's vote to commit or abort.
    #[display("Vote{{{_0}}}")]
    Vote(TransactionOutcome),
    /// Phase 2: the coordinator's decision to commit or abort.
    #[display("Decision{{{_0}}}")]
    Decision(TransactionOutcome),
    /// A participant's acknowledgment that it has persisted the decision.
    Ack,
}

/// The timers of two-phase commit.
#[payload(Copy)]
pub enum TwoPhaseTimer {
    /// The coordinator's retransmission timer.
    #[display("retry")]
    Retry,
    /// The timeout for reaching a decision.
    #[display("timeout")]
    Timeout,
}

/// The transaction log of a process. The process keeps it on disk, with a copy in memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TransactionLog {
    /// Whether the process has voted to commit. After that, it cannot abort unilaterally.
    pub has_voted: bool,
    /// The decision, if the process knows it.
    pub decision: Option<TransactionOutcome>,
}

/// A record in the transaction log.
#[payload(Copy)]
pub enum TransactionLogRecord {
    /// The process voted to commit.
    #[display("voted")]
    Voted,
    /// The process decided to commit or abort.
    #[display("decided {_0}")]
    Decided(TransactionOutcome),
}

impl Disk for TransactionLog {
    type Write = TransactionLogRecord;

    fn apply(&mut self, record: TransactionLogRecord) {
        match record {
            TransactionLogRecord::Voted => self.has_voted = true,
            TransactionLogRecord::Decided(decision) => self.decision = Some(decision),
        }
    }
}

/// A process in one two-phase commit transaction, over links `Q`.
///
/// Records the mark `blocked` when a participant has voted to commit and times out waiting for the
/// decision.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TwoPhaseCommit<Q> {
    settings: TwoPhaseCommitSettings,
    /// In-memory copy of the transaction log.
    log: TransactionLog,
    /// The vote from the local `Propose` request.
    proposal: Option<TransactionOutcome>,
    /// Whether the coordinator has requested a vote.
    vote_requested: bool,
    /// State of the coordinator role. Unused by participants.
    coordinator: Coordinator,
    link: PhantomData<fn() -> Q>,
}

impl<Q> TwoPhaseCommit<Q> {
    /// Creates a process that has not voted.
    #[must_use]
    pub fn new(settings: TwoPhaseCommitSettings) -> Self {
        TwoPhaseCommit {
            settings,
            log: TransactionLog::default(),
            proposal: None,
            vote_requested: false,
            coordinator: Coordinator::default(),
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for TwoPhaseCommit<Q> {
    type Offers = AtomicCommit;
    type Needs = Link<TwoPhaseMessage, Q>;
    type Timer = TwoPhaseTimer;
    type Disk = TransactionLog;

    fn hooks() -> Hooks<Self> {
        Hooks::with_disk_settings(|commit: &Self, nodes| {
            [("nodes", nodes), ("coordinator", commit.settings.coordinator.0)].into()
        })
    }

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Request(Propose(proposal)) => {
                if self.proposal.is_none() && self.log == TransactionLog::default() {
                    self.proposal = Some(proposal);
                    self.on_proposal(proposal, fx);
                }
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                TwoPhaseMessage::Prepare if from == self.settings.coordinator => {
                    self.vote_requested = true;
                    self.vote(fx);
                }
                TwoPhaseMessage::Decision(decision) if from == self.settings.coordinator => {
                    self.decide(decision, fx);
                    fx.send(from, TwoPhaseMessage::Ack);
                }
                TwoPhaseMessage::Vote(vote) => self.on_vote(from, vote, fx),
                TwoPhaseMessage::Ack => self.on_ack(from, fx),
                // Ignore these messages unless they come from the coordinator.
                TwoPhaseMessage::Prepare | TwoPhaseMessage::Decision(_) => (),
            },
            Event::Timer(TwoPhaseTimer::Retry) => self.retransmit(fx),
            Event::Timer(TwoPhaseTimer::Timeout) => self.on_timeout(fx),
        }
    }
}

/// Returns all nodes except the coordinator, in ascending order.
fn participants(coordinator: NodeId, nodes: u32) -> impl ExactSizeIterator<Item = NodeId> {
    (1..nodes).map(move |node| NodeId(node - u32::from(node <= coordinator.0)))
}

/// Logic shared by all processes.
impl<Q: AtLeast<FairLoss>> TwoPhaseCommit<Q> {
    fn on_boot(&mut self, boot: Boot<TransactionLog>, fx: &mut impl Effects<Self>) {
        let is_recovery = boot.is_recovery();
        self.log = boot.disk;
        if !is_recovery {
            return;
        }
        match (self.log.decision, self.is_coordinator(fx)) {
            (Some(decision), is_coordinator) => {
                fx.indicate(Decide(decision));
                if is_coordinator {
                    self.broadcast_decision(decision, fx);
                }
            }
            // The coordinator logged no decision, so no participant can have committed.
            (None, true) => self.decide_and_broadcast(TransactionOutcome::Abort, fx),
            // The participant is uncertain and must wait. The coordinator retransmits the decision
            // until it is acknowledged.
            (None, false) if self.log.has_voted => (),
            (None, false) => self.decide(TransactionOutcome::Abort, fx),
        }
    }

    fn on_proposal(&mut self, proposal: TransactionOutcome, fx: &mut impl Effects<Self>) {
        match (proposal, self.is_coordinator(fx)) {
            (TransactionOutcome::Abort, true) => {
                return self.decide_and_broadcast(TransactionOutcome::Abort, fx);
            }
            (TransactionOutcome::Abort, false) => {
                self.decide(TransactionOutcome::Abort, fx);
                return self.vote(fx);
            }
            (TransactionOutcome::Commit, true) => {
                fx.send(Group::Others, TwoPhaseMessage::Prepare);
                fx.arm(TwoPhaseTimer::Retry, self.settings.retry_interval);
            }
            (TransactionOutcome::Commit, false) => self.vote(fx),
        }
        fx.arm(TwoPhaseTimer::Timeout, self.settings.timeout);
        // A coordinator without participants commits immediately.
        if self.is_coordinator(fx)
            && self.coordinator.all_responded(participants(fx.me(), fx.nodes()))
        {
            self.decide_and_broadcast(TransactionOutcome::Commit, fx);
        }
    }

    fn is_coordinator(&self, fx: &mut impl Effects<Self>) -> bool {
        fx.me() == self.settings.coordinator
    }

    /// Sends the vote, once the coordinator has requested it and the vote is known.
    fn vote(&mut self, fx: &mut impl Effects<Self>) {
        let vote = match (self.log, self.proposal) {
            (log, _) if log.decision == Some(TransactionOutcome::Abort) => {
                TransactionOutcome::Abort
            }
            (log, proposal) if log.has_voted || proposal.is_some() => TransactionOutcome::Commit,
            _ => return,
        };
        if !self.vote_requested {
            return;
        }
        if vote == TransactionOutcome::Commit && !self.log.has_voted {
            self.persist(TransactionLogRecord::Voted, fx);
        }
        fx.send(self.settings.coordinator, TwoPhaseMessage::Vote(vote));
    }

    fn on_timeout(&mut self, fx: &mut impl Effects<Self>) {
        if self.log.decision.is_some() {
            return;
        }
        if self.is_coordinator(fx) {
            self.decide_and_broadcast(TransactionOutcome::Abort, fx);
        } else if self.log.has_voted {
            fx.mark("blocked");
        } else {
            self.decide(TransactionOutcome::Abort, fx);
        }
    }

    fn decide(&mut self, decision: TransactionOutcome, fx: &mut impl Effects<Self>) {
        if self.log.decision.is_none() {
            self.persist(TransactionLogRecord::Decided(decision), fx);
            fx.disarm(TwoPhaseTimer::Timeout);
            fx.indicate(Decide(decision));
        }
    }

    /// Applies a record to the in-memory log and persists it.
    fn persist(&mut self, record: TransactionLogRecord, fx: &mut impl Effects<Self>) {
        self.log.apply(record);
        fx.persist(record);
    }
}

/// Coordinator role.
impl<Q: AtLeast<FairLoss>> TwoPhaseCommit<Q> {
    fn on_vote(&mut self, from: NodeId, vote: TransactionOutcome, fx: &mut impl Effects<Self>) {
        let participants = participants(fx.me(), fx.nodes());
        if self.is_coordinator(fx)
            && let Some(decision) = self.coordinator.on_vote(from, vote, participants)
        {
            self.decide_and_broadcast(decision, fx);
        }
    }

    /// Decides and broadcasts the decision.
    fn decide_and_broadcast(&mut self, decision: TransactionOutcome, fx: &mut impl Effects<Self>) {
        self.decide(decision, fx);
        self.broadcast_decision(decision, fx);
    }

    fn broadcast_decision(&mut self, decision: TransactionOutcome, fx: &mut impl Effects<Self>) {
        self.coordinator = Coordinator::decided(decision);
        fx.send(Group::Others, TwoPhaseMessage::Decision(decision));
        fx.arm(TwoPhaseTimer::Retry, self.settings.retry_interval);
    }

    fn on_ack(&mut self, from: NodeId, fx: &mut impl Effects<Self>) {
        if self.coordinator.on_ack(from, participants(fx.me(), fx.nodes())) {
            fx.disarm(TwoPhaseTimer::Retry);
        }
    }

    fn retransmit(&mut self, fx: &mut impl Effects<Self>) {
        let msg = match self.coordinator.decision() {
            Some(decision) => TwoPhaseMessage::Decision(decision),
            None => TwoPhaseMessage::Prepare,
        };
        for node in participants(fx.me(), fx.nodes()) {
            if self.coordinator.awaits(node) {
                fx.send(node, msg);
            }
        }
        fx.arm(TwoPhaseTimer::Retry, self.settings.retry_interval);
    }
}

impl ProtocolSpec for TwoPhaseCommitSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "TwoPhaseCommit",
        description: "atomic commit of a distributed transaction (2PC)",
        messages: MessageComplexity::Approximate("4*(n-1) per transaction"),
        source: "Gray 1978",
        layers: &["TwoPhaseCommit"],
        fault_model: FaultModel::CrashRecovery,
        fault_free_only: &["abort_validity"],
        template: Template {
            workload: &[r#"(at: "1ms", node: All, do: Propose(Commit))"#],
            ..Template::LONG_DEADLINE
        },
        disk_settings: &["coordinator"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = AtomicCommit;
    type Links = FairLoss;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultAssumptions::default()
            .exclude(FaultFamily::Crashes, "two-phase commit blocks until its coordinator restarts")
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        TwoPhaseCommit::new(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use TwoPhaseMessage::{Ack, Decision, Prepare, Vote};
    use alloc::vec::Vec;
    use kernel::test_harness::TestHarness;

    type Process = TwoPhaseCommit<FairLoss>;

    const RETRY: SimDuration = SimDuration::from_millis(100);
    const TIMEOUT: SimDuration = SimDuration::from_secs(1);

    /// Returns process 0 of 3.
    fn new_harness(coordinator: u32) -> TestHarness<Process> {
        TestHarness::new(TwoPhaseCommit::new(TwoPhaseCommitSettings {
            coordinator: NodeId(coordinator),
            timeout: TIMEOUT,
            retry_interval: RETRY,
        }))
    }

    fn receive(
        harness: &mut TestHarness<Process>,
        from: u32,
        msg: TwoPhaseMessage,
    ) -> Vec<Effect<Process>> {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    fn send_effect(to: impl Into<Group>, msg: TwoPhaseMessage) -> Effect<Process> {
        let to = to.into();
        Effect::Request(Transmit { to, msg })
    }

    #[test]
    fn coordinator_commits_on_unanimous_votes_and_retries_until_acked() {
        let mut harness = new_harness(0);
        let initial_effects = harness.boot().request(Propose(TransactionOutcome::Commit)).effects();
        assert_eq!(initial_effects[0], send_effect(Group::Others, Prepare));
        assert_eq!(receive(&mut harness, 1, Vote(TransactionOutcome::Commit)), []);
        let retransmitted = harness.timer(TwoPhaseTimer::Retry).effects();
        assert_eq!(retransmitted[0], send_effect(NodeId(2), Prepare));
        assert_eq!(
            receive(&mut harness, 2, Vote(TransactionOutcome::Commit)),
            [
                Effect::Persist(TransactionLogRecord::Decided(TransactionOutcome::Commit)),
                Effect::Disarm(TwoPhaseTimer::Timeout),
                Effect::Indicate(Decide(TransactionOutcome::Commit)),
                send_effect(Group::Others, Decision(TransactionOutcome::Commit)),
                Effect::Arm(TwoPhaseTimer::Retry, RETRY),
            ]
        );
        assert_eq!(receive(&mut harness, 1, Ack), []);
        let effects_after_last_ack = receive(&mut harness, 2, Ack);
        assert_eq!(effects_after_last_ack, [Effect::Disarm(TwoPhaseTimer::Retry)]);
    }

    /// A participant persists its vote before sending it, so that the vote is still binding after a
    /// crash.
    #[test]
    fn participant_aborts_before_voting_and_blocks_after() {
        let mut harness = new_harness(1);
        harness.boot().request(Propose(TransactionOutcome::Commit)).effects();
        let timeout_effects = harness.clone().timer(TwoPhaseTimer::Timeout).effects();
        assert_eq!(timeout_effects[2], Effect::Indicate(Decide(TransactionOutcome::Abort)));
        let vote_effects = receive(&mut harness, 1, Prepare);
        let vote = send_effect(NodeId(1), Vote(TransactionOutcome::Commit));
        assert_eq!(vote_effects, [Effect::Persist(TransactionLogRecord::Voted), vote.clone()]);
        assert_eq!(harness.timer(TwoPhaseTimer::Timeout).effects(), []);
        assert_eq!(harness.marks(), ["blocked"]);
        let mut disk = TransactionLog::default();
        disk.apply(TransactionLogRecord::Voted);
        let mut harness = new_harness(1);
        assert_eq!(harness.boot_with(Boot { disk, incarnation: 1 }).effects(), []);
        assert_eq!(receive(&mut harness, 1, Prepare), [vote]);
        let effects = receive(&mut harness, 1, Decision(TransactionOutcome::Commit));
        assert_eq!(effects.last(), Some(&send_effect(NodeId(1), Ack)));
        assert_eq!(receive(&mut harness, 2, Decision(TransactionOutcome::Abort)), []);
    }

    #[test]
    fn restarted_coordinator_without_decision_aborts() {
        let mut harness = new_harness(0);
        let effects =
            harness.boot_with(Boot { disk: TransactionLog::default(), incarnation: 1 }).effects();
        assert_eq!(effects[2], Effect::Indicate(Decide(TransactionOutcome::Abort)));
        assert_eq!(effects[3], send_effect(Group::Others, Decision(TransactionOutcome::Abort)));
    }
}
