//! Queue mirroring: a mirror broker replicates the queues and takes over if the primary fails.
//!
//! Source: RabbitMQ's mirrored queues; primary-backup replication (Budhiraja, Marzullo, Schneider and Toueg 1993). The
//! primary sends every change to the mirror, in order, and confirms a message only after the mirror has it. The mirror
//! pings the primary while it holds messages or when a producer contacts it. A primary that crashes or misses too many
//! pings loses the queues permanently.
//!
//! Limitations: no messages are accepted while the mirror is down. If the primary is only temporarily partitioned, the
//! mirror redelivers messages that the primary has already delivered.

use sim_core::kernel::prelude::*;

use super::super::message::ConsumerMessage;
use super::super::mirror::{MirrorMessage, MirrorSettings};
use super::super::store::QueueChange;
use super::{Broker, BrokerTimer, Role};

/// Number of consecutive pings that the primary can miss before the mirror takes over.
const MAX_MISSED_PINGS: u32 = 3;

/// Offset added to the mirror's incarnation, so that consumers treat its deliveries as newer than the primary's.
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
            Some(_) => Role::Mirror { missed: None },
        }
    }

    pub(super) fn on_mirror_message(&mut self, msg: MirrorMessage, fx: &mut impl Effects<Self>) {
        let Some(mirror_settings) = self.settings.mirror else {
            return fx.mark("broker_message_refused");
        };
        let is_primary = fx.me() == mirror_settings.primary;
        if let Role::Mirror {
            missed: Some(missed),
        } = &mut self.role
        {
            *missed = 0;
        }
        match (msg, self.role) {
            (MirrorMessage::Copy { number, change }, Role::Mirror { .. }) => {
                if number == self.store.change_count() {
                    fx.persist(change.clone());
                    self.store.apply(change);
                }
                let copied = MirrorMessage::Copied(self.store.change_count());
                Self::send_to_peer(mirror_settings.primary, copied, fx);
                self.monitor_primary(fx);
            }
            (MirrorMessage::Copy { .. }, Role::Primary) if !is_primary => {
                Self::send_to_peer(mirror_settings.primary, MirrorMessage::TakenOver, fx);
            }
            (MirrorMessage::Copied(copied), Role::Primary) if is_primary => {
                while self
                    .unmirrored
                    .front()
                    .is_some_and(|(number, _)| *number < copied)
                {
                    self.unmirrored.pop_front();
                }
                self.send_durable_confirms(fx);
            }
            (MirrorMessage::Ask, Role::Primary) if is_primary => {
                Self::send_to_peer(mirror_settings.mirror, MirrorMessage::Here, fx);
            }
            (MirrorMessage::TakenOver, Role::Primary) if is_primary => self.step_down(fx),
            _ => (),
        }
    }

    fn send_to_peer(to: NodeId, msg: MirrorMessage, fx: &mut impl Effects<Self>) {
        fx.send(to, Either::Right(ConsumerMessage::Mirror(msg)));
    }

    /// Handles the mirror timer. The primary retransmits unacknowledged changes. The mirror pings the primary, or takes
    /// over after too many missed pings.
    pub(super) fn on_mirror_timer(&mut self, fx: &mut impl Effects<Self>) {
        let Some(mirror_settings) = self.settings.mirror else {
            return;
        };
        match self.role {
            Role::Primary if !self.unmirrored.is_empty() => {
                for (number, change) in self.unmirrored.clone() {
                    Self::send_to_peer(
                        mirror_settings.mirror,
                        MirrorMessage::Copy { number, change },
                        fx,
                    );
                }
                fx.arm(BrokerTimer::Mirror, mirror_settings.retry_interval);
            }
            Role::Mirror { missed: Some(0) } if self.store.messages.is_empty() => {
                self.role = Role::Mirror { missed: None };
            }
            Role::Mirror {
                missed: Some(missed),
            } if missed >= MAX_MISSED_PINGS => {
                fx.mark("taken_over");
                self.write(QueueChange::TakenOver, fx);
                self.role = Role::Primary;
                self.rebuild_queues(fx);
            }
            Role::Mirror {
                missed: Some(missed),
            } => self.ping_primary(mirror_settings, missed + 1, fx),
            _ => (),
        }
    }

    /// Starts pinging the primary, if this broker is the mirror and is not pinging it yet.
    pub(super) fn monitor_primary(&mut self, fx: &mut impl Effects<Self>) {
        if let (Role::Mirror { missed: None }, Some(mirror_settings)) =
            (self.role, self.settings.mirror)
        {
            self.ping_primary(mirror_settings, 1, fx);
        }
    }

    fn ping_primary(
        &mut self,
        mirror_settings: MirrorSettings,
        missed: u32,
        fx: &mut impl Effects<Self>,
    ) {
        let missed = Some(missed);
        self.role = Role::Mirror { missed };
        Self::send_to_peer(mirror_settings.primary, MirrorMessage::Ask, fx);
        fx.arm(BrokerTimer::Mirror, mirror_settings.retry_interval);
    }

    /// Stops serving the queues after the mirror has taken over.
    fn step_down(&mut self, fx: &mut impl Effects<Self>) {
        let offsets = core::mem::take(&mut self.unacked).into_keys();
        offsets.for_each(|offset| fx.disarm(BrokerTimer::Visible(offset)));
        fx.disarm(BrokerTimer::Mirror);
        self.unmirrored.clear();
        self.unconfirmed.clear();
        self.role = Role::Deposed;
        fx.gauge("depth", 0);
        if self.has_byte_limit() {
            fx.gauge("queue_bytes", 0);
        }
    }
}
