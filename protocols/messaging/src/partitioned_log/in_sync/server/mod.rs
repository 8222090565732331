//! A server process, which is either the controller or a broker.

mod controller;
mod leader;
mod replica;

use kernel::prelude::*;
use macros::payload;

use self::controller::Controller;
use self::replica::Replica;
use super::journal::Journal;
use super::message::{Message, ReplicationMessage};
use crate::partitioned_log::hosted::BrokerHost;
use crate::partitioned_log::message::Message as ClientMessage;
use crate::partitioned_log::{BrokerSettings, SessionTimer};
use crate::{IndicationOnly, Messaging};

/// The brokers that must have a record before it counts as accepted (Kafka's `acks`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum Acks {
    /// No broker (`acks=0`). The producer treats a record as accepted as soon as it has sent it.
    None,
    /// The leader (`acks=1`).
    Leader,
    /// All in-sync replicas (`acks=all`).
    All,
}

/// The settings shared by the controller and all brokers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ServerSettings {
    /// Controller node.
    pub controller: NodeId,
    /// Number of brokers. Their node IDs start at 1.
    pub brokers: u32,
    /// Acknowledgments required for a record.
    pub acks: Acks,
    /// Acknowledgments required for an offset commit. Any value other than [`Acks::All`] requires
    /// only the leader.
    pub offset_acks: Acks,
    /// Minimum ISR size, including the leader (`min.insync.replicas`). With [`Acks::All`], the
    /// leader accepts no records while the ISR is below this size.
    pub min_insync_replicas: u32,
    /// Whether a broker outside the ISR may become leader if no in-sync replica is alive
    /// (`unclean.leader.election.enable`).
    pub unclean_leader_election: bool,
    /// Time after which a lagging follower is removed from the ISR (`replica.lag.time.max.ms`).
    /// Measured on the leader's monotonic clock.
    pub max_replica_lag: SimDuration,
    /// Interval at which a broker writes its buffered changes to disk, in one write. The broker
    /// confirms and replicates changes without waiting for the flush. If `None`, it writes each
    /// change synchronously.
    pub flush_interval: Option<SimDuration>,
    /// Settings of the partitioned log. The controller uses their `session_timeout` for broker
    /// sessions as well.
    pub broker: BrokerSettings,
}

/// A timer of the controller or a broker.
#[payload(Copy)]
pub enum ServerTimer {
    /// The heartbeat interval elapsed. A broker sends a heartbeat and retries unanswered requests.
    /// The controller broadcasts the leader and ISR.
    #[display("heartbeat")]
    Heartbeat,
    /// Controller: the given broker's session timed out.
    #[display("broker n{} session timeout", _0.0)]
    BrokerSession(NodeId),
    /// Leader: a consumer's session timed out.
    ConsumerSession(SessionTimer),
    /// The flush interval elapsed, so buffered changes are written to disk.
    #[display("flush")]
    Flush,
}

/// The controller or a broker, over links with the guarantee `Q`.
///
/// Marks:
/// * `elected`: a broker became leader.
/// * `truncated`: a follower removed changes that the leader does not have.
/// * `not_enough_replicas`: the leader ignored records because the ISR is too small.
/// * `unclean_election`: the controller elected a broker outside the ISR.
/// * `broker_message_rejected`: the process received an unexpected message.
///
/// The leader reports the ISR size as the `in_sync` gauge. It also emits the marks and gauges of
/// the [single-node broker](super::super::Broker).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct IsrServer<Q: AtLeast<FairLoss>> {
    settings: ServerSettings,
    /// The role of this server, or `None` until it boots.
    role: Option<Role<Q>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Role<Q: AtLeast<FairLoss>> {
    Controller(Controller),
    Broker(Replica<Q>),
}

impl<Q: AtLeast<FairLoss>> IsrServer<Q> {
    /// Creates a server. Its role is determined when it boots.
    #[must_use]
    pub const fn new(settings: ServerSettings) -> Self {
        IsrServer { settings, role: None }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for IsrServer<Q> {
    type Offers = IndicationOnly<Messaging>;
    type Needs = Link<Message, Q>;
    type Timer = ServerTimer;
    type Disk = Journal;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(Boot { disk, incarnation }) => {
                let settings = self.settings.clone();
                self.role = Some(if fx.me() == settings.controller {
                    Role::Controller(Controller::boot(settings, disk.leader_and_isr, fx))
                } else {
                    Role::Broker(Replica::boot(settings, disk, incarnation, fx))
                });
                self.on_heartbeat(fx);
            }
            Event::Indication(Arrival { from, msg }) => match &mut self.role {
                Some(Role::Controller(controller)) => {
                    Self::on_controller_message(controller, from, msg, self.settings.brokers, fx);
                }
                Some(Role::Broker(broker)) => broker.on_message(from, msg, fx),
                None => (),
            },
            Event::Timer(timer) => match (timer, &mut self.role) {
                (ServerTimer::Heartbeat, _) => self.on_heartbeat(fx),
                (ServerTimer::Flush, Some(Role::Broker(broker))) => broker.on_flush(fx),
                (ServerTimer::BrokerSession(broker), Some(Role::Controller(controller))) => {
                    controller.on_session_timeout(broker, fx);
                }
                (ServerTimer::ConsumerSession(member), Some(Role::Broker(broker))) => {
                    broker.on_session_timeout(member, fx);
                }
                _ => (),
            },
        }
    }
}

impl<Q: AtLeast<FairLoss>> BrokerHost for IsrServer<Q> {
    fn wrap_message(transmit: Transmit<ClientMessage>) -> Transmit<Message> {
        transmit.map(Either::Left)
    }

    fn wrap_timer(timer: SessionTimer) -> ServerTimer {
        ServerTimer::ConsumerSession(timer)
    }
}

impl<Q: AtLeast<FairLoss>> IsrServer<Q> {
    fn on_heartbeat(&mut self, fx: &mut impl Effects<Self>) {
        match &mut self.role {
            Some(Role::Controller(controller)) => controller.send_leader_and_isr(Group::Others, fx),
            Some(Role::Broker(broker)) => broker.on_heartbeat(fx),
            None => (),
        }
        let timeout_nanos = self.settings.broker.session_timeout.as_nanos();
        fx.arm(ServerTimer::Heartbeat, SimDuration::from_nanos((timeout_nanos / 3).max(1)));
    }

    /// Handles a message to the controller.
    fn on_controller_message(
        controller: &mut Controller,
        from: NodeId,
        msg: Message,
        brokers: u32,
        fx: &mut impl Effects<Self>,
    ) {
        match msg {
            Either::Right(ReplicationMessage::MetadataRequest) => {
                controller.send_leader_and_isr(from, fx)
            }
            Either::Right(ReplicationMessage::BrokerHeartbeat { incarnation })
                if from.0 <= brokers =>
            {
                controller.on_heartbeat(from, incarnation, fx);
            }
            Either::Right(ReplicationMessage::AlterIsr { expected_version, in_sync }) => {
                controller.on_alter_isr(from, expected_version, in_sync, fx);
            }
            _ => fx.mark("broker_message_rejected"),
        }
    }
}
