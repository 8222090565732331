//! Queue mirroring: a mirror broker replicates the queues and takes over if the primary fails.
//!
//! Source: RabbitMQ's mirrored queues; primary-backup replication (Budhiraja, Marzullo, Schneider
//! and Toueg 1993). The primary sends every change to the mirror, in order, and confirms a message
//! only after the mirror has it. The mirror pings the primary while the queues hold messages, or
//! after a producer contacts the mirror. If the primary crashes or misses too many pings, the
//! mirror takes over the queues permanently.
//!
//! Limitations: no messages are accepted while the mirror is down. If the primary is only
//! temporarily partitioned, the mirror redelivers messages that the primary has already delivered.

use kernel::prelude::*;

use super::super::message::ConsumerMessage;
use super::super::mirror::{MirrorMessage, MirrorSettings};
use super::super::store::QueueChange;
use super::{Broker, BrokerTimer, Role};
use crate::withheld::Withheld;

/// Number of consecutive pings that the primary can miss before the mirror takes over.
const MAX_MISSED_PINGS: u32 = 3;

/// Constant added to the mirror's incarnation, so that consumers treat the mirror's deliveries as
/// newer than the primary's.
pub(super) const MIRROR_INCARNATION_BASE: u32 = 1 << 31;

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Returns this broker's role at startup. The original primary is deposed if it has restarted.
    pub(super) fn role_at_boot(&self, fx: &mut impl Effects<Self>) -> Role {
        match self.settings.mirror {
            None => Role::Primary,
            Some(mirror_settings) if fx.me() == mirror_settings.primary => match self.incarnation {
                0 => Role::Primary,
                _ => Role::Deposed,
            },
            Some(_) if self.store.has_taken_over => Role::Primary,
            Some(_) => Role::Mirror { missed_pings: None },
        }
    }

    pub(super) fn on_mirror_message(&mut self, msg: MirrorMessage, fx: &mut impl Effects<Self>) {
        let Some(mirror_settings) = self.settings.mirror else {
            return fx.mark("broker_message_rejected");
        };
        let is_primary = fx.me() == mirror_settings.primary;
        if let Role::Mirror { missed_pings: Some(missed) } = &mut self.role {
            *missed = 0;
        }
        match (msg, self.role) {
            (MirrorMessage::Replicate { number, change }, Role::Mirror { .. }) => {
                if number == self.store.change_count() {
                    fx.persist(change.clone());
                    self.store.apply(change);
                }
                let acked = MirrorMessage::ReplicateAck(self.store.change_count());
                Self::send_to_peer(mirror_settings.primary, acked, fx);
                self.monitor_primary(fx);
            }
            (MirrorMessage::Replicate { .. }, Role::Primary) if !is_primary => {
                Self::send_to_peer(mirror_settings.primary, MirrorMessage::TakenOver, fx);
            }
            (MirrorMessage::ReplicateAck(acked), Role::Primary) if is_primary => {
                while self.unmirrored.front().is_some_and(|(number, _)| *number < acked) {
                    self.unmirrored.pop_front();
                }
                self.send_durable_confirms(fx);
            }
            (MirrorMessage::Ping, Role::Primary) if is_primary => {
                Self::send_to_peer(mirror_settings.mirror, MirrorMessage::Pong, fx);
            }
            (MirrorMessage::TakenOver, Role::Primary) if is_primary => self.step_down(fx),
            _ => (),
        }
    }

    fn send_to_peer(to: NodeId, msg: MirrorMessage, fx: &mut impl Effects<Self>) {
        fx.send(to, Either::Right(ConsumerMessage::Mirror(msg)));
    }

    /// Handles the mirror timer. The primary retransmits unacknowledged changes. The mirror pings
    /// the primary, or takes over after too many missed pings.
    pub(super) fn on_mirror_timer(&mut self, fx: &mut impl Effects<Self>) {
        let Some(mirror_settings) = self.settings.mirror else {
            return;
        };
        match self.role {
            Role::Primary if !self.unmirrored.is_empty() => {
                for (number, change) in self.unmirrored.clone() {
                    Self::send_to_peer(
                        mirror_settings.mirror,
                        MirrorMessage::Replicate { number, change },
                        fx,
                    );
                }
                fx.arm(BrokerTimer::Mirror, mirror_settings.retry_interval);
            }
            Role::Mirror { missed_pings: Some(0) } if self.store.messages.is_empty() => {
                self.role = Role::Mirror { missed_pings: None };
            }
            Role::Mirror { missed_pings: Some(missed) } if missed >= MAX_MISSED_PINGS => {
                fx.mark("failover");
                self.write(QueueChange::TakenOver, fx);
                self.role = Role::Primary;
                self.rebuild_queues(fx);
            }
            Role::Mirror { missed_pings: Some(missed) } => {
                self.ping_primary(mirror_settings, missed + 1, fx)
            }
            _ => (),
        }
    }

    /// Starts pinging the primary. Does nothing if this broker is not the mirror or is already
    /// pinging.
    pub(super) fn monitor_primary(&mut self, fx: &mut impl Effects<Self>) {
        if let (Role::Mirror { missed_pings: None }, Some(mirror_settings)) =
            (self.role, self.settings.mirror)
        {
            self.ping_primary(mirror_settings, 1, fx);
        }
    }

    fn ping_primary(
        &mut self,
        mirror_settings: MirrorSettings,
        missed_pings: u32,
        fx: &mut impl Effects<Self>,
    ) {
        let missed_pings = Some(missed_pings);
        self.role = Role::Mirror { missed_pings };
        Self::send_to_peer(mirror_settings.primary, MirrorMessage::Ping, fx);
        fx.arm(BrokerTimer::Mirror, mirror_settings.retry_interval);
    }

    /// Stops serving the queues after the mirror has taken over.
    fn step_down(&mut self, fx: &mut impl Effects<Self>) {
        let offsets = core::mem::take(&mut self.unacked).into_keys();
        offsets.for_each(|offset| fx.disarm(BrokerTimer::VisibilityTimeout(offset)));
        fx.disarm(BrokerTimer::Mirror);
        self.unmirrored.clear();
        self.unconfirmed = Withheld::new();
        self.role = Role::Deposed;
        fx.gauge("depth", 0);
        if self.has_byte_limit() {
            fx.gauge("queue_bytes", 0);
        }
    }
}
