//! One partition of a log, whose brokers replicate every change through consensus.
//!
//! Source: Schneider 1990 (state machine approach); Redpanda and RabbitMQ's quorum queues, which
//! are built on Raft. Requires a [replicated log](consensus::replicated_log) and fair-loss links.
//!
//! Cost: one replicated log entry per write, plus the cost of the [single-node
//! broker](super::Broker).
//!
//! Fault model: the same as the replicated log's. A broker persists nothing itself and rebuilds its
//! state from the replicated log after a restart.
//!
//! The leader of the replicated log runs the single-node broker. The leader appends each of the
//! broker's disk writes to the replicated log, tagged with the leader's term and a sequence number.
//! The effects of a write become visible only after the entry commits.
//!
//! A new leader first appends a `LeaderChange` entry. Brokers apply only the changes from the term
//! of the latest `LeaderChange` entry, in order and exactly once. They ignore all other entries,
//! which is safe because the effects of those entries were never visible.

use consensus::replicated_log::{LogIndication, LogRequest, ReplicatedLog};
use kernel::prelude::*;
use kernel::wire;
use macros::payload;
use serde::{Deserialize, Serialize};

use super::hosted::{BrokerHost, Confirms, HostedBroker};
use super::in_sync::{LeaderAndIsr, Message, ReplicationMessage};
use super::message::Message as ClientMessage;
use super::store::{LogChange, LogStore};
use super::{Broker, BrokerSettings, SessionTimer};
use crate::{IndicationOnly, Messaging};

/// Number of replicated log entries between snapshots.
const SNAPSHOT_INTERVAL: u64 = 1_000;

/// A command in the replicated log.
#[payload]
pub enum QuorumCommand {
    /// Marks the start of a term. The leader of that term serves as the broker from this entry on.
    #[display("leader change, term {_0}")]
    LeaderChange(u64),
    /// A change to the partitioned log.
    #[display("{change}")]
    Write {
        /// Term of the leader that made the change.
        term: u64,
        /// Sequence number of the change within the term, starting at 0.
        sequence_number: u64,
        /// Change to apply.
        change: LogChange,
    },
}

/// A timer of a quorum broker.
#[payload(Copy)]
pub enum QuorumTimer {
    /// The interval between leader announcements elapsed.
    #[display("announce leader")]
    AnnounceLeader,
    /// A consumer's session timed out.
    ConsumerSession(SessionTimer),
}

/// The state that results from applying all committed entries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct CommittedState {
    store: LogStore,
    /// Term of the latest `LeaderChange` entry.
    term: u64,
    /// Number of changes applied in `term`.
    applied_changes: u64,
}

/// One broker of a consensus-replicated log, over links with the guarantee `Q`.
///
/// Emits the same marks and gauges as the [single-node broker](super::Broker).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct QuorumBroker<Q: AtLeast<FairLoss>> {
    settings: BrokerSettings,
    committed: CommittedState,
    /// Index of the last entry that the snapshot covers.
    snapshot_index: u64,
    /// Current term, if this node is the leader of the replicated log.
    leader_term: Option<u64>,
    /// The broker, while this node serves as the leader.
    broker: Option<HostedBroker<Q>>,
}

impl<Q: AtLeast<FairLoss>> QuorumBroker<Q> {
    /// Creates a broker with an empty log.
    #[must_use]
    pub fn new(settings: BrokerSettings) -> Self {
        QuorumBroker {
            settings,
            committed: CommittedState::default(),
            snapshot_index: 0,
            leader_term: None,
            broker: None,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for QuorumBroker<Q> {
    type Offers = IndicationOnly<Messaging>;
    type Needs = EitherPort<ReplicatedLog<QuorumCommand>, Link<Message, Q>>;
    type Timer = QuorumTimer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Indication(Either::Left(indication)) => match indication {
                LogIndication::Leader { term, leader } => self.on_leader(term, leader, fx),
                LogIndication::Committed { index, command } => {
                    self.on_committed(index, command, fx)
                }
                LogIndication::Restored { index, state } => self.on_restored(index, &state, fx),
                LogIndication::Readable(_) => (),
            },
            Event::Indication(Either::Right(Arrival { from, msg })) => match msg {
                Either::Left(msg) => {
                    self.run_broker(Event::Indication(Arrival { from, msg }), fx);
                }
                Either::Right(ReplicationMessage::MetadataRequest) => self.send_leader(from, fx),
                Either::Right(ReplicationMessage::LeaderAndIsr(_)) => (),
                Either::Right(_) => fx.mark("broker_message_rejected"),
            },
            Event::Timer(QuorumTimer::ConsumerSession(timer)) => {
                self.run_broker(Event::Timer(timer), fx)
            }
            Event::Timer(QuorumTimer::AnnounceLeader) if self.broker.is_some() => {
                self.announce_leader(fx)
            }
            Event::Timer(QuorumTimer::AnnounceLeader) => (),
        }
    }
}

impl<Q: AtLeast<FairLoss>> BrokerHost for QuorumBroker<Q> {
    fn wrap_message(transmit: Transmit<ClientMessage>) -> Req<Self::Needs> {
        Either::Right(transmit.map(Either::Left))
    }

    fn wrap_timer(timer: SessionTimer) -> QuorumTimer {
        QuorumTimer::ConsumerSession(timer)
    }
}

impl<Q: AtLeast<FairLoss>> QuorumBroker<Q> {
    fn on_leader(&mut self, term: u64, leader: Option<NodeId>, fx: &mut impl Effects<Self>) {
        self.step_down(fx);
        self.leader_term = (leader == Some(fx.me())).then_some(term);
        if self.leader_term.is_some() {
            fx.request(Either::Left(LogRequest::Append(QuorumCommand::LeaderChange(term))));
        }
    }

    fn on_committed(&mut self, index: u64, command: QuorumCommand, fx: &mut impl Effects<Self>) {
        match command {
            QuorumCommand::LeaderChange(term) if term > self.committed.term => {
                self.committed.term = term;
                self.committed.applied_changes = 0;
                self.step_down(fx);
                if self.leader_term == Some(term) {
                    self.become_leader(fx);
                }
            }
            QuorumCommand::Write { term, sequence_number, change }
                if (term, sequence_number)
                    == (self.committed.term, self.committed.applied_changes) =>
            {
                self.committed.applied_changes += 1;
                self.committed.store.apply(change);
                if let Some(broker) = &mut self.broker {
                    broker.release(self.committed.applied_changes, fx);
                }
            }
            // Ignore duplicate entries and entries from a deposed leader.
            QuorumCommand::LeaderChange(_) | QuorumCommand::Write { .. } => (),
        }
        if index.saturating_sub(self.snapshot_index) >= SNAPSHOT_INTERVAL {
            self.snapshot_index = index;
            let last_index = index;
            let state = wire::encode(&self.committed);
            fx.request(Either::Left(LogRequest::Compact { last_index, state }));
        }
    }

    fn on_restored(&mut self, index: u64, state: &[u8], fx: &mut impl Effects<Self>) {
        match wire::decode(state) {
            Some(committed) => {
                self.committed = committed;
                self.snapshot_index = index;
            }
            None => fx.mark("broker_message_rejected"),
        }
    }

    /// Starts serving as the broker after this leader's `LeaderChange` entry has committed. The
    /// committed state is then complete, because brokers ignore any entry from an earlier term that
    /// follows the `LeaderChange`.
    fn become_leader(&mut self, fx: &mut impl Effects<Self>) {
        let settings = self.settings.clone();
        self.broker = Some(HostedBroker::new(settings, Confirms::AfterCommit, 0));
        let boot =
            Boot { disk: self.committed.store.clone(), incarnation: epoch(self.committed.term) };
        self.run_broker(Event::Boot(boot), fx);
        self.announce_leader(fx);
    }

    fn step_down(&mut self, fx: &mut impl Effects<Self>) {
        if let Some(broker) = self.broker.take() {
            broker.stop(fx);
            fx.disarm(QuorumTimer::AnnounceLeader);
            fx.gauge("lag", 0);
        }
    }

    /// Announces this leader to all other nodes, three times per session timeout.
    fn announce_leader(&mut self, fx: &mut impl Effects<Self>) {
        self.send_leader(Group::Others, fx);
        let timeout_nanos = self.settings.session_timeout.as_nanos();
        fx.arm(QuorumTimer::AnnounceLeader, SimDuration::from_nanos((timeout_nanos / 3).max(1)));
    }

    fn send_leader(&self, to: impl Into<Group>, fx: &mut impl Effects<Self>) {
        if self.broker.is_some() {
            let to = to.into();
            let epoch = epoch(self.committed.term);
            let msg = Either::Right(ReplicationMessage::LeaderAndIsr(LeaderAndIsr {
                epoch,
                leader: Some((fx.me(), epoch)),
                ..LeaderAndIsr::default()
            }));
            fx.request(Either::Right(Transmit { to, msg }));
        }
    }

    /// Passes an event to the broker, if this node is serving, and appends the broker's writes to
    /// the replicated log.
    fn run_broker(&mut self, event: Event<Broker<Q>>, fx: &mut impl Effects<Self>) {
        let Some(broker) = &mut self.broker else {
            return;
        };
        // Outputs wait for every write of this term, so that count is also the next sequence
        // number.
        broker.on(event, fx, |change, sequence_number, fx| {
            let command =
                QuorumCommand::Write { term: self.committed.term, sequence_number, change };
            fx.request(Either::Left(LogRequest::Append(command)));
            sequence_number + 1
        });
        broker.release(self.committed.applied_changes, fx);
    }
}

/// Converts a term to the 32-bit epoch that clients use, saturating at `u32::MAX`.
fn epoch(term: u64) -> u32 {
    u32::try_from(term).unwrap_or(u32::MAX)
}
