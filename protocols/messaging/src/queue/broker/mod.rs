//! A queue broker, which stores each message until a consumer has processed it.
//!
//! Source: the AMQP 0-9-1 model with prefetch; the visibility timeout and message groups of Amazon
//! SQS. Requires fair-loss links.
//!
//! Cost without failures: one confirm and one delivery per message, plus two disk writes if the
//! queue is durable.
//!
//! Fault model: crash-recovery. After a restart, the broker redelivers all unacknowledged messages.
//!
//! Limitations: a consumer that exceeds the visibility timeout is presumed dead, so its message is
//! also delivered to another consumer. A crash loses the contents of in-memory queues.

mod confirms;
mod dead_letter;
mod delivery;
mod limits;
mod mirroring;
mod polling;
mod publish;
mod transaction;
mod transient;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec;
use alloc::vec::Vec;
use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::wire;
use macros::payload;

use super::message::{ConsumerMessage, Message};
use super::queue_state::QueueState;
use super::settings::{BrokerSettings, QueueConfig};
use super::store::{QueueChange, QueueStore};
use crate::withheld::Withheld;
use crate::{ConfirmStatus, IndicationOnly, MessageId, Messaging, ProducerMessage, Publish};
use mirroring::MIRROR_INCARNATION_BASE;

/// A timer of the queue broker.
#[payload(Copy)]
pub enum BrokerTimer {
    /// The visibility timeout of the message at the given offset elapsed.
    #[display("message {_0} visibility timeout")]
    VisibilityTimeout(u64),
    /// The TTL of the oldest message elapsed.
    #[display("expiry")]
    Expiry,
    /// The delivery delay of the message at the given offset elapsed.
    #[display("message {_0} delivery delay")]
    DeliveryDelay(u64),
    /// The flush interval elapsed, so buffered changes are written to disk.
    #[display("flush")]
    Flush,
    /// The broker sends heartbeats to consumers that hold messages.
    #[display("heartbeat")]
    Heartbeat,
    /// The primary retransmits unacknowledged changes, or the mirror pings the primary.
    #[display("mirror")]
    Mirror,
    /// The given consumer's long poll timed out without a message.
    #[display("poll timeout n{}", _0.0)]
    PollTimeout(NodeId),
}

/// A broker that hosts queues, over links with the guarantee `Q`.
///
/// Marks:
/// * `redelivered`: a message was delivered again.
/// * `visibility_timeout`: a visibility timeout elapsed.
/// * `heartbeat_missed`: a consumer stopped responding to heartbeats.
/// * `unroutable`: no queue is bound for a message.
/// * `dead_letter_cycle`: a dead letter was discarded instead of returning to a queue that had
///   expired or dropped it.
/// * `publish_forbidden`: a producer lacks permission to publish to the destination.
/// * `message_too_large`: a message exceeds the size limit.
/// * `read_forbidden`: a consumer lacks permission to read its queue.
/// * `failover`: the mirror took over the queues.
/// * `broker_message_rejected`: the broker received an unexpected message.
///
/// Gauges: `depth` is the total number of messages in all queues. `queue_bytes` is the size of
/// their bodies, and is reported only if a queue has a byte limit.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Broker<Q> {
    settings: BrokerSettings,
    incarnation: u32,
    /// Contents of the queues. If they are durable, the disk holds the same state after each flush.
    store: QueueStore,
    queues: Vec<QueueState>,
    /// Consumer that holds each unacknowledged message, by offset.
    unacked: BTreeMap<u64, NodeId>,
    /// Offsets of the messages that a consumer has received. Used only in
    /// `ConfirmMode::UntilDelivered`.
    received_offsets: BTreeSet<u64>,
    /// Unconfirmed messages that have been enqueued in all their destination queues during this
    /// incarnation. After a restart, a message may be in only some of those queues until its
    /// producer retries.
    fully_routed: BTreeSet<MessageId>,
    /// Changes buffered until the next flush.
    write_buffer: Vec<QueueChange>,
    /// Changes that the mirror has not acknowledged, with their sequence numbers.
    unmirrored: VecDeque<(u64, QueueChange)>,
    /// Responses to producers that wait for changes to be persisted and mirrored.
    unconfirmed: Withheld<(NodeId, ProducerMessage)>,
    role: Role,
    /// Whether the heartbeat timer is running.
    heartbeat_armed: bool,
    /// Deadline of the expiry timer, if it is running.
    expiry_timer_at: Option<LocalTime>,
    /// Last reported value of the `depth` gauge.
    reported_depth: Option<usize>,
    /// Last reported value of the `queue_bytes` gauge.
    reported_bytes: Option<u64>,
    link: PhantomData<fn() -> Q>,
}

/// The role of a broker in a mirrored pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Role {
    /// Serves the queues. A broker without a mirror always has this role.
    Primary,
    /// Replicates the primary's queues.
    Mirror {
        /// Number of unanswered pings, or `None` if the mirror is not monitoring the primary.
        missed_pings: Option<u32>,
    },
    /// A former primary whose queues the mirror has taken over.
    Deposed,
}

/// Returns the index of the queue that holds the message copy `id`.
fn queue_index(id: MessageId) -> usize {
    usize::from(id.producer.queue).saturating_sub(1)
}

/// Converts a queue index to the 1-based queue number used in message IDs.
fn queue_number(queue: usize) -> u8 {
    u8::try_from(queue + 1).expect("the queue number should fit in a u8")
}

impl<Q> Broker<Q> {
    /// Creates a broker with empty queues.
    #[must_use]
    pub fn new(settings: BrokerSettings) -> Self {
        let new_queue = |queue: &QueueConfig| QueueState::new(settings.order, &queue.consumers);
        Broker {
            queues: settings.queues.iter().map(new_queue).collect(),
            settings,
            incarnation: 0,
            store: QueueStore::default(),
            unacked: BTreeMap::new(),
            received_offsets: BTreeSet::new(),
            fully_routed: BTreeSet::new(),
            write_buffer: Vec::new(),
            unmirrored: VecDeque::new(),
            unconfirmed: Withheld::new(),
            role: Role::Primary,
            heartbeat_armed: false,
            expiry_timer_at: None,
            reported_depth: None,
            reported_bytes: None,
            link: PhantomData,
        }
    }

    /// Returns the number of messages in all queues, including unacknowledged ones.
    #[must_use]
    pub fn depth(&self) -> usize {
        self.store.messages.len()
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Broker<Q> {
    type Offers = IndicationOnly<Messaging>;
    type Needs = Link<Message, Q>;
    type Timer = BrokerTimer;
    type Disk = QueueStore;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Indication(Arrival { from, msg }) => match msg {
                Either::Right(ConsumerMessage::Mirror(msg)) => self.on_mirror_message(msg, fx),
                msg if self.role == Role::Primary => self.on_message(from, msg, fx),
                // A producer contacted the mirror, so the primary may be down.
                Either::Left(_) => self.monitor_primary(fx),
                Either::Right(_) => (),
            },
            Event::Timer(BrokerTimer::Mirror) => self.on_mirror_timer(fx),
            Event::Timer(timer) if self.role == Role::Primary => self.on_timer(timer, fx),
            Event::Timer(_) => (),
        }
        if self.role == Role::Primary {
            self.dispatch(fx);
        }
    }
}

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    fn on_boot(&mut self, boot: Boot<QueueStore>, fx: &mut impl Effects<Self>) {
        self.incarnation = boot.incarnation;
        self.store = boot.disk;
        self.role = self.role_at_boot(fx);
        if self.settings.mirror.is_some_and(|mirror_settings| fx.me() == mirror_settings.mirror) {
            self.incarnation += MIRROR_INCARNATION_BASE;
        }
        if self.role == Role::Primary {
            self.rebuild_queues(fx);
        } else if !self.store.messages.is_empty() {
            self.monitor_primary(fx);
        }
    }

    /// Rebuilds the in-memory queues from the store.
    ///
    /// Before a crash or a failover, a move to another queue may have been reported but not
    /// persisted. The broker therefore reports the current queues of every message again.
    fn rebuild_queues(&mut self, fx: &mut impl Effects<Self>) {
        if self.settings.poll_wait.is_none() {
            self.notify_denied_consumers(fx);
        }
        if !self.store.prepared.is_empty() {
            self.report_in_doubt(fx);
        }
        let offsets: Vec<u64> = self.store.messages.keys().copied().collect();
        for offset in offsets {
            self.add_to_queue(offset, fx);
        }
    }

    fn on_message(&mut self, from: NodeId, msg: Message, fx: &mut impl Effects<Self>) {
        match msg {
            Either::Left(ProducerMessage::Publish { id, publish }) if id.producer.node == from => {
                if let Some(mark) = self.rejection_mark(from, &publish) {
                    fx.mark(mark);
                    return self.confirm(id, ConfirmStatus::Rejected, fx);
                }
                if self.settings.transient {
                    return self.relay(id, &publish, fx);
                }
                let status = self.on_publish(vec![(id, publish)], fx);
                if status == ConfirmStatus::Rejected || self.can_confirm(id) {
                    self.confirm(id, status, fx);
                } else if self.settings.routes.is_some() {
                    self.fully_routed.insert(id);
                }
            }
            Either::Left(ProducerMessage::Batch { id, messages }) if id.producer.node == from => {
                let mut entries = messages.iter();
                let status =
                    match entries.find_map(|(_, publish)| self.rejection_mark(from, publish)) {
                        None => self.on_publish(messages, fx),
                        Some(mark) => {
                            fx.mark(mark);
                            ConfirmStatus::Rejected
                        }
                    };
                self.confirm(id, status, fx);
            }
            Either::Left(ProducerMessage::Replay { id, replay }) if id.producer.node == from => {
                self.on_replay(id, replay.start_offset, fx);
                self.confirm(id, ConfirmStatus::Accepted, fx);
            }
            Either::Left(ProducerMessage::Transaction { id, step }) if id.producer.node == from => {
                self.on_coordinator_message(id, step, fx);
            }
            Either::Left(ProducerMessage::ReplyAck { offset, id }) => {
                if !self.is_stale_offset(offset, id) {
                    self.on_ack(from, offset, fx);
                }
            }
            Either::Right(msg) if self.settings.transient => self.on_transient_ack(&msg, fx),
            // A broker that loses its queues in a crash reuses offsets, so a consumer's response
            // may refer to an earlier message at the same offset. Ignore such a response.
            Either::Right(
                ConsumerMessage::Ack { offset, id }
                | ConsumerMessage::Nack { offset, id }
                | ConsumerMessage::Received { offset, id },
            ) if self.is_stale_offset(offset, id) => {}
            Either::Right(ConsumerMessage::Ack { offset, .. }) => self.on_ack(from, offset, fx),
            Either::Right(ConsumerMessage::Nack { offset, .. }) => self.on_nack(from, offset, fx),
            Either::Right(ConsumerMessage::Received { offset, id }) => {
                self.on_received(offset, id, fx)
            }
            Either::Right(ConsumerMessage::HeartbeatAck(incarnation)) => {
                self.on_heartbeat_ack(from, incarnation, fx)
            }
            Either::Right(ConsumerMessage::Poll { incarnation, number }) => {
                self.on_poll(from, (incarnation, number), fx);
            }
            _ => fx.mark("broker_message_rejected"),
        }
    }

    fn on_timer(&mut self, timer: BrokerTimer, fx: &mut impl Effects<Self>) {
        match timer {
            BrokerTimer::VisibilityTimeout(offset) => self.on_visibility_timeout(offset, fx),
            BrokerTimer::Expiry => self.expiry_timer_at = None,
            BrokerTimer::DeliveryDelay(offset) => {
                // The message may have expired during its delay.
                if let Some(stored) = self.store.messages.get(&offset) {
                    self.queues[queue_index(stored.id)].make_ready(offset, &stored.publish);
                }
            }
            BrokerTimer::Flush => self.flush(fx),
            BrokerTimer::Heartbeat => self.send_heartbeats(fx),
            BrokerTimer::Mirror => (),
            BrokerTimer::PollTimeout(consumer) => self.send_empty(consumer, fx),
        }
    }

    /// Returns the mark to emit if the message must be rejected because it is too large or not
    /// authorized. Does not check queue capacity.
    fn rejection_mark(&self, producer: NodeId, publish: &Publish) -> Option<&'static str> {
        let max_size = self.settings.max_message_size;
        if max_size.is_some_and(|limit| wire::size(publish) as u64 > limit) {
            return Some("message_too_large");
        }
        (!self.is_authorized(producer, publish)).then_some("publish_forbidden")
    }

    /// Returns `true` if `producer` may publish to the message's destination and may read the
    /// message's reply queue, if any.
    fn is_authorized(&self, producer: NodeId, publish: &Publish) -> bool {
        let Some(routes) = &self.settings.routes else {
            return true;
        };
        let direct_queue = routes.default_exchange_queue(publish);
        let may_write = direct_queue.is_none_or(|queue| {
            let publishers = &self.settings.queues[queue].publishers;
            publishers.is_empty() || publishers.contains(&producer)
        });
        let reply_queue = publish.reply_to().and_then(|name| routes.queue(name));
        let may_read = reply_queue.is_none_or(|queue| {
            let queue = &self.settings.queues[queue];
            queue.requester.is_none() || queue.consumers.contains(&producer)
        });
        may_read && may_write && routes.may_publish(producer, publish)
    }

    /// Expires messages past their TTL, delivers the rest, and updates the timers and gauges. Runs
    /// after every event on the primary.
    fn dispatch(&mut self, fx: &mut impl Effects<Self>) {
        self.expire(fx);
        self.deliver(fx);
        if let Some((expires_at, _)) = self.next_expiry()
            && self.expiry_timer_at.is_none_or(|armed_deadline| expires_at < armed_deadline)
        {
            self.expiry_timer_at = Some(expires_at);
            let remaining = expires_at.since(fx.now());
            fx.arm(BrokerTimer::Expiry, remaining);
        }
        if let Some(heartbeat) = self.settings.heartbeat_interval
            && !self.heartbeat_armed
            && !self.store.messages.is_empty()
        {
            self.heartbeat_armed = true;
            fx.arm(BrokerTimer::Heartbeat, heartbeat);
        }
        let depth = self.depth();
        if self.reported_depth.replace(depth) != Some(depth) {
            fx.gauge("depth", depth as u64);
        }
        if self.has_byte_limit() {
            let bytes = self.queues.iter().map(QueueState::bytes).sum();
            if self.reported_bytes.replace(bytes) != Some(bytes) {
                fx.gauge("queue_bytes", bytes);
            }
        }
    }
}
