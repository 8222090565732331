//! Three-phase commit (3PC), a nonblocking atomic commit protocol.
//!
//! No process commits until every live process knows that all processes voted to commit. The
//! participants can therefore finish the transaction if the coordinator crashes.
//!
//! Source: Skeen 1981 ("Nonblocking commit protocols"), with the termination protocol of Bernstein,
//! Hadzilacos and Goodman 1987 (section 7.5).
//!
//! * Requires reliable links. Provides atomic commit.
//! * Cost without failures: 5(n−1) messages. The coordinator decides after four message delays, the
//!   participants after five.
//! * Fault model: crash-stop and synchronous. A process that does not respond in time is assumed to
//!   have crashed.
//! * Limitations: in a network partition, each side assumes that the other has crashed. If only one
//!   side has received `PreCommit`, that side commits and the other aborts.
//!
//! Termination protocol: if the coordinator stops responding, the process with the next ID becomes
//! coordinator and requests the state of all others. The new coordinator commits if any process is
//! *committable* (has received `PreCommit`), and aborts if all are *uncertain* (have not). A
//! restarted process only requests the decision, and does not influence it.

use alloc::collections::BTreeSet;
use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::protocol::Hooks;
use macros::payload;

use super::two_phase::{TransactionLog, TransactionLogRecord};
use crate::atomic_commit::{AtomicCommit, TransactionOutcome};
use crate::{Decide, Propose};

/// Three-phase commit settings. All processes must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[marks(coordinator_replaced = "a participant timed out and took over as coordinator")]
pub struct ThreePhaseCommitSettings {
    /// Coordinator node.
    #[setting(default = 0)]
    pub coordinator: NodeId,
    /// Timeout after which a silent node is considered crashed; must exceed every round trip.
    ///
    /// If the process with the next ID receives no message from the coordinator for twice this
    /// timeout, it becomes the new coordinator.
    #[setting(default = "500ms", positive, vary = ["1s"])]
    pub timeout: SimDuration,
}

/// A three-phase commit message.
#[payload(Copy)]
pub enum ThreePhaseMessage {
    /// Phase 1: the coordinator requests a vote.
    CanCommit,
    /// A participant's vote to commit or abort.
    #[display("Vote{{{_0}}}")]
    Vote(TransactionOutcome),
    /// Phase 2: the coordinator announces that all processes voted to commit.
    PreCommit,
    /// A participant's acknowledgment of `PreCommit`.
    Ack,
    /// Phase 3: the decision to commit or abort.
    #[display("Decision{{{_0}}}")]
    Decision(TransactionOutcome),
    /// A new coordinator or a restarted process requests the receiver's state.
    StateRequest,
    /// An undecided participant's response to `StateRequest`.
    #[display("State{{{}}}", if *committable { "committable" } else { "uncertain" })]
    State {
        /// Whether the participant has received `PreCommit`.
        committable: bool,
    },
}

/// The timers of three-phase commit.
#[payload(Copy)]
pub enum ThreePhaseTimer {
    /// The coordinator's timeout for responses. Participants that miss it are assumed to have
    /// crashed.
    #[display("response timeout")]
    ResponseTimeout,
    /// A participant's timeout for messages from the coordinator. When it fires, the participant
    /// becomes the new coordinator.
    #[display("coordinator timeout")]
    CoordinatorTimeout,
}

/// A process in one three-phase commit transaction, over links `Q`.
///
/// Records the mark `coordinator_replaced` when the process replaces an unresponsive coordinator.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ThreePhaseCommit<Q> {
    settings: ThreePhaseCommitSettings,
    state: State,
    /// The vote from the local `Propose` request.
    proposal: Option<TransactionOutcome>,
    /// Whether the coordinator has requested a vote.
    vote_requested: bool,
    /// The responses that this process is collecting as coordinator, if any.
    awaited_responses: Option<ResponseKind>,
    responders: BTreeSet<NodeId>,
    link: PhantomData<fn() -> Q>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum State {
    /// The process does not know whether all processes voted to commit.
    Uncertain,
    /// The process knows that all processes voted to commit.
    Committable,
    Decided(TransactionOutcome),
    /// The process has restarted, and waits to learn the decision.
    Recovering,
}

/// The kind of responses that a coordinator is collecting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum ResponseKind {
    Votes,
    Acks,
    States,
}

impl<Q> ThreePhaseCommit<Q> {
    /// Creates a process that has not voted.
    #[must_use]
    pub const fn new(settings: ThreePhaseCommitSettings) -> Self {
        ThreePhaseCommit {
            settings,
            state: State::Uncertain,
            proposal: None,
            vote_requested: false,
            awaited_responses: None,
            responders: BTreeSet::new(),
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<Reliable>> Protocol for ThreePhaseCommit<Q> {
    type Offers = AtomicCommit;
    type Needs = Link<ThreePhaseMessage, Q>;
    type Timer = ThreePhaseTimer;
    type Disk = TransactionLog;

    fn hooks() -> Hooks<Self> {
        Hooks::with_disk_settings(|commit: &Self, nodes| {
            [("nodes", nodes), ("coordinator", commit.settings.coordinator.0)].into()
        })
    }

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                if boot.is_recovery() {
                    self.state = State::Recovering;
                    match boot.disk.decision {
                        Some(decision) => {
                            self.state = State::Decided(decision);
                            fx.indicate(Decide(decision));
                        }
                        None => fx.send(Group::Others, ThreePhaseMessage::StateRequest),
                    }
                }
            }
            Event::Request(Propose(proposal)) => {
                if self.proposal.is_none() && self.is_undecided() {
                    self.proposal = Some(proposal);
                    self.on_proposal(proposal, fx);
                }
            }
            Event::Indication(Arrival { from, msg }) => self.on_message(from, msg, fx),
            Event::Timer(ThreePhaseTimer::ResponseTimeout) => self.end_phase(fx),
            Event::Timer(ThreePhaseTimer::CoordinatorTimeout) => {
                if self.is_undecided() {
                    fx.mark("coordinator_replaced");
                    self.start_phase(ResponseKind::States, ThreePhaseMessage::StateRequest, fx);
                }
            }
        }
    }
}

/// Logic shared by all processes.
impl<Q: AtLeast<Reliable>> ThreePhaseCommit<Q> {
    const fn is_undecided(&self) -> bool {
        matches!(self.state, State::Uncertain | State::Committable)
    }

    fn on_proposal(&mut self, proposal: TransactionOutcome, fx: &mut impl Effects<Self>) {
        let is_coordinator = fx.me() == self.settings.coordinator;
        match proposal {
            TransactionOutcome::Abort if is_coordinator => {
                self.decide_and_broadcast(TransactionOutcome::Abort, fx)
            }
            TransactionOutcome::Abort => {
                self.vote(fx);
                self.decide(TransactionOutcome::Abort, fx);
            }
            TransactionOutcome::Commit if is_coordinator => {
                self.start_phase(ResponseKind::Votes, ThreePhaseMessage::CanCommit, fx);
            }
            TransactionOutcome::Commit => {
                self.vote(fx);
                self.reset_coordinator_timer(fx);
            }
        }
    }

    fn on_message(&mut self, from: NodeId, msg: ThreePhaseMessage, fx: &mut impl Effects<Self>) {
        match (msg, self.state) {
            (ThreePhaseMessage::Decision(decision), _) => {
                // A new coordinator that learns the decision from any process forwards it to all
                // others.
                match self.awaited_responses {
                    Some(_) => self.decide_and_broadcast(decision, fx),
                    None => self.decide(decision, fx),
                }
            }
            (ThreePhaseMessage::StateRequest, State::Decided(decision)) => {
                fx.send(from, ThreePhaseMessage::Decision(decision));
            }
            (ThreePhaseMessage::CanCommit, _) => {
                self.vote_requested = true;
                self.vote(fx);
            }
            (_, State::Decided(_) | State::Recovering) => (),
            (ThreePhaseMessage::StateRequest, state) => {
                let committable = state == State::Committable;
                fx.send(from, ThreePhaseMessage::State { committable });
                self.reset_coordinator_timer(fx);
            }
            (ThreePhaseMessage::PreCommit, _) => {
                self.state = State::Committable;
                fx.send(from, ThreePhaseMessage::Ack);
                self.reset_coordinator_timer(fx);
            }
            (ThreePhaseMessage::Vote(TransactionOutcome::Abort), _) => {
                self.decide_and_broadcast(TransactionOutcome::Abort, fx)
            }
            (ThreePhaseMessage::Vote(TransactionOutcome::Commit), _) => {
                self.on_response(from, ResponseKind::Votes, fx);
            }
            (ThreePhaseMessage::Ack, _) => self.on_response(from, ResponseKind::Acks, fx),
            (ThreePhaseMessage::State { committable }, _) => {
                if committable && self.awaited_responses == Some(ResponseKind::States) {
                    self.state = State::Committable;
                }
                self.on_response(from, ResponseKind::States, fx);
            }
        }
    }

    /// Sends the vote once the coordinator has requested a vote and the layer above has proposed
    /// one.
    fn vote(&mut self, fx: &mut impl Effects<Self>) {
        if let (true, Some(vote)) = (self.vote_requested, self.proposal) {
            fx.send(self.settings.coordinator, ThreePhaseMessage::Vote(vote));
        }
    }

    /// Restarts the coordinator timeout. The timeout grows with the distance between this process's
    /// ID and the initial coordinator's ID, so that only one process at a time becomes the new
    /// coordinator.
    fn reset_coordinator_timer(&mut self, fx: &mut impl Effects<Self>) {
        let me = fx.me().0;
        let nodes = fx.nodes();
        let rank = (me + nodes - self.settings.coordinator.0 % nodes) % nodes;
        // The initial coordinator can be a participant under a later coordinator. It ranks last.
        let rank = if rank == 0 { nodes } else { rank };
        let timeout = self.settings.timeout.saturating_mul(2 * u64::from(rank));
        fx.arm(ThreePhaseTimer::CoordinatorTimeout, timeout);
    }

    fn decide(&mut self, decision: TransactionOutcome, fx: &mut impl Effects<Self>) {
        if !matches!(self.state, State::Decided(_)) {
            self.state = State::Decided(decision);
            fx.persist(TransactionLogRecord::Decided(decision));
            fx.disarm(ThreePhaseTimer::CoordinatorTimeout);
            fx.indicate(Decide(decision));
        }
    }
}

/// Coordinator role.
impl<Q: AtLeast<Reliable>> ThreePhaseCommit<Q> {
    fn start_phase(
        &mut self,
        kind: ResponseKind,
        msg: ThreePhaseMessage,
        fx: &mut impl Effects<Self>,
    ) {
        self.awaited_responses = Some(kind);
        self.responders.clear();
        fx.send(Group::Others, msg);
        fx.arm(ThreePhaseTimer::ResponseTimeout, self.settings.timeout);
        self.end_phase_if_complete(fx);
    }

    fn on_response(&mut self, from: NodeId, kind: ResponseKind, fx: &mut impl Effects<Self>) {
        if self.awaited_responses == Some(kind) {
            self.responders.insert(from);
            self.end_phase_if_complete(fx);
        }
    }

    /// Ends the current phase if all participants have responded.
    fn end_phase_if_complete(&mut self, fx: &mut impl Effects<Self>) {
        if self.responders.len() + 1 < fx.nodes() as usize {
            return;
        }
        match self.awaited_responses {
            Some(ResponseKind::Votes) => self.pre_commit(fx),
            _ => self.end_phase(fx),
        }
    }

    /// Ends the current phase, treating participants that have not responded as crashed.
    fn end_phase(&mut self, fx: &mut impl Effects<Self>) {
        match self.awaited_responses {
            // A vote is missing, so the transaction cannot commit.
            Some(ResponseKind::Votes) => self.decide_and_broadcast(TransactionOutcome::Abort, fx),
            Some(ResponseKind::States) if self.state == State::Committable => self.pre_commit(fx),
            Some(ResponseKind::States) => self.decide_and_broadcast(TransactionOutcome::Abort, fx),
            Some(ResponseKind::Acks) => self.decide_and_broadcast(TransactionOutcome::Commit, fx),
            None => (),
        }
    }

    fn pre_commit(&mut self, fx: &mut impl Effects<Self>) {
        self.state = State::Committable;
        self.start_phase(ResponseKind::Acks, ThreePhaseMessage::PreCommit, fx);
    }

    /// Decides and broadcasts the decision.
    fn decide_and_broadcast(&mut self, decision: TransactionOutcome, fx: &mut impl Effects<Self>) {
        self.awaited_responses = None;
        self.decide(decision, fx);
        fx.disarm(ThreePhaseTimer::ResponseTimeout);
        fx.send(Group::Others, ThreePhaseMessage::Decision(decision));
    }
}

impl ProtocolSpec for ThreePhaseCommitSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "ThreePhaseCommit",
        description: "non-blocking atomic commit in a synchronous system (3PC)",
        messages: MessageComplexity::Approximate("5*(n-1) per transaction"),
        source: "Skeen 1981",
        layers: &["ThreePhaseCommit"],
        fault_free_only: &["abort_validity", "uniform_agreement"],
        // Termination can take several consecutive timeouts, one per unresponsive node.
        template: Template {
            workload: &[r#"(at: "1ms", node: All, do: Propose(Commit))"#],
            ..Template::LONG_DEADLINE
        },
        disk_settings: &["coordinator"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = AtomicCommit;
    type Links = Reliable;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultAssumptions::default().exclude(
            FaultFamily::Restarts,
            "three-phase commit blocks once every node has been down",
        )
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        ThreePhaseCommit::new(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ThreePhaseMessage::{Ack, CanCommit, Decision, PreCommit, StateRequest, Vote};
    use alloc::vec::Vec;
    use kernel::test_harness::TestHarness;

    type Process = ThreePhaseCommit<Reliable>;

    /// Boots process 0 of 3, which proposes to commit.
    fn boot_process(coordinator: u32) -> TestHarness<Process> {
        let mut harness = TestHarness::new(ThreePhaseCommit::new(ThreePhaseCommitSettings {
            coordinator: NodeId(coordinator),
            timeout: SimDuration::from_millis(100),
        }));
        harness.boot().request(Propose(TransactionOutcome::Commit));
        harness
    }

    fn receive(
        harness: &mut TestHarness<Process>,
        from: u32,
        msg: ThreePhaseMessage,
    ) -> Vec<Effect<Process>> {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    fn send_effect(to: impl Into<Group>, msg: ThreePhaseMessage) -> Effect<Process> {
        let to = to.into();
        Effect::Request(Transmit { to, msg })
    }

    #[test]
    fn coordinator_commits_after_all_acknowledge_pre_commit() {
        let mut harness = boot_process(0);
        assert_eq!(harness.effects()[0], send_effect(Group::Others, CanCommit));
        assert_eq!(receive(&mut harness, 1, Vote(TransactionOutcome::Commit)), []);
        let pre_commits = receive(&mut harness, 2, Vote(TransactionOutcome::Commit));
        assert_eq!(pre_commits[0], send_effect(Group::Others, PreCommit));
        assert_eq!(receive(&mut harness, 1, Ack), []);
        let commits = receive(&mut harness, 2, Ack);
        assert!(commits.contains(&Effect::Indicate(Decide(TransactionOutcome::Commit))));
        let decision = send_effect(Group::Others, Decision(TransactionOutcome::Commit));
        assert_eq!(commits.last(), Some(&decision));
    }

    /// If no live process is committable, no process can have committed. If any process is
    /// committable, no process can have aborted.
    #[test]
    fn new_coordinator_decides_from_participant_states() {
        for (committable, outcome) in
            [(false, TransactionOutcome::Abort), (true, TransactionOutcome::Commit)]
        {
            let mut harness = boot_process(2);
            receive(&mut harness, 2, CanCommit);
            let requests = harness.timer(ThreePhaseTimer::CoordinatorTimeout).effects();
            assert_eq!(requests[0], send_effect(Group::Others, StateRequest));
            receive(&mut harness, 1, ThreePhaseMessage::State { committable });
            harness.timer(ThreePhaseTimer::ResponseTimeout);
            if committable {
                assert_eq!(harness.effects()[0], send_effect(Group::Others, PreCommit));
                harness.timer(ThreePhaseTimer::ResponseTimeout);
            }
            assert!(harness.effects().contains(&Effect::Indicate(Decide(outcome))));
        }
    }

    #[test]
    fn restarted_process_only_requests_decision() {
        let mut harness = boot_process(2);
        let requests =
            harness.boot_with(Boot { disk: TransactionLog::default(), incarnation: 1 }).effects();
        assert_eq!(requests.last(), Some(&send_effect(Group::Others, StateRequest)));
        assert_eq!(receive(&mut harness, 1, StateRequest), []);
        let effects = receive(&mut harness, 1, Decision(TransactionOutcome::Abort));
        assert!(effects.contains(&Effect::Indicate(Decide(TransactionOutcome::Abort))));
    }
}
