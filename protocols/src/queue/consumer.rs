//! A queue consumer, which processes messages one at a time and acknowledges them.
//!
//! Source: the AMQP 0-9-1 model; Kleppmann 2017, chapter 11, for the inbox. Requires fair-loss links.
//!
//! Cost without failures: 1 message per delivery.
//!
//! Fault model: crash-recovery. A crash loses the consumer's buffer of unprocessed messages.
//!
//! Limitations: a consumer that acknowledges on receipt loses the message if it crashes before processing it. A
//! consumer that acknowledges after processing causes duplicate processing if it crashes before the acknowledgment,
//! unless it keeps an [`Inbox`]. An inbox does not deduplicate across consumers.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use serde::{Deserialize, Serialize};
use sim_core::kernel::invariant::{Invariant, InvariantResult, NodeView};
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Sampler;
use sim_core::kernel::text::Text;

use ConsumerTimer::Worked;

use super::fields::FieldPolicy;
use super::message::{ConsumerMessage, Delivery, Message};
use crate::messaging::{
    IndicationOnly, MessageEvent, MessageId, Messaging, ProducerId, ProducerMessage,
    UnknownVersionPolicy, version,
};
use crate::partitioned_log::EventStyle;
use crate::seen::SeenSet;

/// The point at which a consumer acknowledges a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AckMode {
    /// After processing the message.
    AfterProcessing,
    /// Immediately on receipt, before processing.
    OnReceipt,
}

/// The settings shared by all consumers of a queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConsumerSettings {
    /// Primary broker.
    pub broker: NodeId,
    /// Mirror that takes over if the primary fails.
    pub mirror: Option<NodeId>,
    /// Whether to send the broker a receipt for each delivery.
    pub receipts: bool,
    /// Acknowledgment mode.
    pub ack_mode: AckMode,
    /// Maximum number of unacknowledged messages. `None` means unlimited.
    pub prefetch: Option<u32>,
    /// Distribution of the processing time per message. `None` means zero.
    pub processing_time: Option<Sampler>,
    /// Probability that a processing attempt fails.
    pub failure_probability: Probability,
    /// Whether to persist the ID of each processed message atomically with its effect, and skip duplicates.
    pub inbox: bool,
    /// Handling of messages with an unknown version. If `None`, the consumer understands all versions.
    pub unknown_version: Option<UnknownVersionPolicy>,
    /// Polling settings. If `None`, the broker pushes messages.
    pub polling: Option<PollSettings>,
    /// Whether events are self-contained or the consumer must fetch their details from the producer.
    pub events: EventStyle,
    /// Message fields that the consumer requires and is allowed to see.
    pub fields: FieldPolicy,
}

/// The timing of a polling consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PollSettings {
    /// Delay before the next poll after an empty response.
    pub interval: SimDuration,
    /// Time to wait for a response before polling again.
    pub retry_interval: SimDuration,
}

/// The durable set of messages that a consumer has processed, used for deduplication.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Inbox {
    processed: SeenSet<ProducerId>,
    last: Option<InboxEntry>,
}

/// An inbox entry, written atomically with the effect of a message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InboxEntry {
    /// Message ID.
    pub id: MessageId,
    /// Message key.
    pub key: Text,
    /// Attempt number, starting at 1.
    pub attempt: u32,
    /// Offset of the message in the broker's store.
    pub offset: u64,
}

impl fmt::Display for InboxEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} processed", self.id)
    }
}

impl Disk for Inbox {
    type Write = InboxEntry;

    fn apply(&mut self, entry: InboxEntry) {
        self.processed.insert_from(entry.id.producer, entry.id.seq);
        self.last = Some(entry);
    }
}

/// A timer of a consumer. Every timer is serialized as a message ID, because most consumers use only `Worked`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "MessageId", into = "MessageId")]
pub enum ConsumerTimer {
    /// Processing of this message finished.
    ///
    /// The timer is armed when the message arrives, even if others are ahead of it in the buffer. The causal chain of
    /// the processing event therefore leads to the delivery, not to the preceding work.
    Worked(MessageId),
    /// The consumer polls again or repeats its requests for event details, after an empty or lost response.
    Ask,
}

/// Reserved message ID that encodes `ConsumerTimer::Ask`.
const POLL_TIMER_ID: MessageId = MessageId::in_first_incarnation(NodeId::ALL, u32::MAX);

impl From<MessageId> for ConsumerTimer {
    fn from(id: MessageId) -> Self {
        match id == POLL_TIMER_ID {
            true => ConsumerTimer::Ask,
            false => Worked(id),
        }
    }
}

impl From<ConsumerTimer> for MessageId {
    fn from(timer: ConsumerTimer) -> Self {
        match timer {
            Worked(id) => id,
            ConsumerTimer::Ask => POLL_TIMER_ID,
        }
    }
}

impl fmt::Display for ConsumerTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Worked(id) => write!(f, "work on {id}"),
            ConsumerTimer::Ask => f.write_str("time to ask"),
        }
    }
}

/// A queue consumer, over links with the guarantee `Q`.
///
/// Marks `processing_failed`, `field_missing`, `version_unknown`, `known_from_inbox` (a duplicate was skipped) and
/// `broker_message_refused` (an unexpected message arrived). The `buffer` gauge is the number of messages that the
/// consumer holds.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Consumer<Q> {
    settings: ConsumerSettings,
    incarnation: u32,
    /// Broker that sent the latest delivery.
    broker: NodeId,
    /// Latest known incarnation of the broker.
    broker_incarnation: u32,
    /// Delivery tags received, by broker incarnation. Used to drop duplicates that the network creates.
    seen: SeenSet<u32>,
    /// Unprocessed messages. The first one is in progress.
    buffer: VecDeque<Job>,
    /// Thin events whose details the consumer has requested from their producers.
    awaiting_details: BTreeMap<MessageId, Delivery>,
    /// Time at which processing of the first buffered message started, on the monotonic clock.
    started_at: LocalTime,
    inbox: Inbox,
    /// Whether the consumer has stopped because of an unknown message version.
    has_stopped: bool,
    /// Last reported value of the `buffer` gauge.
    reported_buffer: Option<usize>,
    /// Number of polls sent in this incarnation.
    poll_count: u32,
    /// Whether polling is suspended: a poll is in flight, the poll interval has not elapsed, or the consumer lacks read
    /// permission.
    poll_pending: bool,
    link: PhantomData<fn() -> Q>,
}

/// A message in the buffer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Job {
    delivery: Delivery,
    /// Other copies of the message in the queue. They are acknowledged once the message is processed.
    copies: Vec<Delivery>,
    /// Sampled processing time.
    processing_time: SimDuration,
}

/// Maximum number of delivery tags that are tracked after a gap caused by a lost delivery.
const MAX_TRACKED_AFTER_GAP: usize = 1024;

impl<Q> Consumer<Q> {
    /// Creates an idle consumer.
    #[must_use]
    pub fn new(settings: ConsumerSettings) -> Self {
        Consumer {
            broker: settings.broker,
            settings,
            incarnation: 0,
            broker_incarnation: 0,
            seen: SeenSet::new(),
            buffer: VecDeque::new(),
            awaiting_details: BTreeMap::new(),
            started_at: LocalTime::from_nanos(0),
            inbox: Inbox::default(),
            has_stopped: false,
            reported_buffer: None,
            poll_count: 0,
            poll_pending: false,
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Consumer<Q> {
    type Offers = IndicationOnly<Messaging>;
    type Needs = Link<Message, Q>;
    type Timer = ConsumerTimer;
    type Disk = Inbox;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            _ if self.has_stopped => return,
            Event::Boot(boot) => {
                self.incarnation = boot.incarnation;
                self.inbox = boot.disk;
                // The consumer may have crashed after it persisted the inbox entry but before it reported the message
                // as processed.
                if let Some(last) = self.inbox.last.clone() {
                    Self::report_processed(last, fx);
                }
            }
            Event::Request(never) => match never {},
            Event::Indication(Arrival {
                from,
                msg: Either::Right(msg),
            }) if from == self.settings.broker || Some(from) == self.settings.mirror => match msg {
                ConsumerMessage::Deliver(delivery) => self.on_delivery(from, delivery, fx),
                ConsumerMessage::Heartbeat => {
                    fx.send(
                        from,
                        Either::Right(ConsumerMessage::Alive(self.incarnation)),
                    );
                }
                ConsumerMessage::Empty => {
                    if let Some(polling) = self.settings.polling {
                        fx.arm(ConsumerTimer::Ask, polling.interval);
                    }
                }
                ConsumerMessage::Forbidden => {
                    self.poll_pending = true;
                    fx.disarm(ConsumerTimer::Ask);
                }
                _ => fx.mark("broker_message_refused"),
            },
            Event::Indication(Arrival {
                from,
                msg: Either::Left(ProducerMessage::Tell(id, _)),
            }) if from == id.producer.node => {
                if let Some(delivery) = self.awaiting_details.remove(&id) {
                    self.start_processing(delivery, fx);
                }
            }
            Event::Indication(_) => fx.mark("broker_message_refused"),
            Event::Timer(Worked(id)) => self.on_processing_timer(id, fx),
            Event::Timer(ConsumerTimer::Ask) => {
                self.poll_pending = false;
                for id in self.awaiting_details.keys() {
                    self.request_details(*id, fx);
                }
            }
        }
        if let Some(polling) = self.settings.polling
            && !self.has_stopped
            && self.held() == 0
            && !core::mem::replace(&mut self.poll_pending, true)
        {
            self.poll(polling, fx);
        }
        let held = self.held();
        if self.reported_buffer.replace(held) != Some(held) {
            fx.gauge("buffer", held as u64);
        }
    }

    fn invariants() -> Vec<Invariant> {
        vec![Invariant::global::<Self>(
            "bounded_buffer",
            "No consumer holds more messages than its prefetch limit.",
            bounded_buffer,
        )]
    }
}

fn bounded_buffer<Q: AtLeast<FairLoss>>(
    consumers: &[NodeView<'_, Consumer<Q>>],
) -> InvariantResult {
    for process in consumers {
        if let Some(consumer) = process.state()
            && let Some(prefetch) = consumer.settings.prefetch
            && consumer.held() > prefetch as usize
        {
            let (node, held) = (process.node.0, consumer.held());
            return Err(format!(
                "node {node} holds {held} messages, but its prefetch limit is {prefetch}"
            ));
        }
    }
    Ok(())
}

impl<Q: AtLeast<FairLoss>> Consumer<Q> {
    /// Returns the number of messages that the consumer holds, including those that are waiting for details.
    fn held(&self) -> usize {
        self.buffer.len() + self.awaiting_details.len()
    }

    /// Polls for a message. The poll also goes to the mirror, because the consumer does not know which broker serves
    /// the queues.
    fn poll(&mut self, polling: PollSettings, fx: &mut impl Effects<Self>) {
        let (incarnation, number) = (self.incarnation, self.poll_count);
        self.poll_count += 1;
        let brokers = [Some(self.settings.broker), self.settings.mirror];
        for broker in brokers.into_iter().flatten() {
            fx.send(
                broker,
                Either::Right(ConsumerMessage::Ask {
                    incarnation,
                    number,
                }),
            );
        }
        fx.arm(ConsumerTimer::Ask, polling.retry_interval);
    }

    /// Requests the details of a thin event from its producer.
    ///
    /// If the response is lost, a push consumer retries when the message is redelivered. A polling consumer receives no
    /// deliveries while it holds a message, so it needs a retry timer.
    fn request_details(&self, id: MessageId, fx: &mut impl Effects<Self>) {
        fx.send(id.producer.node, Either::Left(ProducerMessage::Ask(id)));
        if let Some(polling) = self.settings.polling {
            fx.arm(ConsumerTimer::Ask, polling.retry_interval);
        }
    }

    fn on_delivery(&mut self, from: NodeId, delivery: Delivery, fx: &mut impl Effects<Self>) {
        let (incarnation, tag) = (delivery.incarnation, delivery.delivery_tag);
        if incarnation < self.broker_incarnation
            || !self
                .seen
                .insert_bounded(incarnation, tag, MAX_TRACKED_AFTER_GAP)
        {
            return;
        }
        self.broker = from;
        if self.settings.polling.is_some() {
            self.poll_pending = false;
            if self.awaiting_details.is_empty() {
                fx.disarm(ConsumerTimer::Ask);
            }
        }
        if self.settings.fields.allowed.is_some() {
            let forbidden = self.settings.fields.first_forbidden(&delivery.publish);
            let id = delivery.id;
            fx.indicate(MessageEvent::Learned { id, forbidden });
        }
        if self.settings.receipts {
            let Delivery { offset, id, .. } = delivery;
            fx.send(
                from,
                Either::Right(ConsumerMessage::Received { offset, id }),
            );
        }
        let broker_restarted =
            core::mem::replace(&mut self.broker_incarnation, incarnation) < incarnation;
        match self.settings.ack_mode {
            AckMode::OnReceipt => self.ack(&delivery, fx),
            // A restarted broker redelivers all unacknowledged messages, so discard the buffered ones.
            AckMode::AfterProcessing if broker_restarted => {
                for job in self.buffer.drain(..) {
                    fx.disarm(Worked(job.delivery.id));
                }
                self.awaiting_details.clear();
            }
            AckMode::AfterProcessing => (),
        }
        let id = delivery.id;
        if self.inbox.processed.contains_from(id.producer, id.seq) {
            fx.mark("known_from_inbox");
            return self.ack_after_processing(&delivery, fx);
        }
        // The broker may redeliver a message that this consumer still holds, for example after a visibility timeout.
        let held = self.buffer.iter_mut().find(|job| job.delivery.id == id);
        if let Some(job) = held {
            let previous = core::mem::replace(&mut job.delivery, delivery);
            // A different offset means that dead-lettering has put a second copy in the queue. Process the message
            // once and acknowledge every copy.
            job.copies.retain(|copy| copy.offset != job.delivery.offset);
            if previous.offset != job.delivery.offset {
                job.copies.push(previous);
            }
            return;
        }
        if self.settings.events == EventStyle::Thin {
            self.request_details(id, fx);
            self.awaiting_details.insert(id, delivery);
            return;
        }
        self.start_processing(delivery, fx);
    }

    /// Samples a message's processing time and adds the message to the buffer. Without a processing time, finishes the
    /// message immediately.
    fn start_processing(&mut self, delivery: Delivery, fx: &mut impl Effects<Self>) {
        let id = delivery.id;
        let Some(distribution) = &self.settings.processing_time else {
            return self.finish(&delivery, &[], fx);
        };
        let (processing_time, now) = (fx.draw("work", distribution), fx.monotonic());
        if self.buffer.is_empty() {
            self.started_at = now;
        }
        self.buffer.push_back(Job {
            delivery,
            copies: Vec::new(),
            processing_time,
        });
        fx.arm(Worked(id), self.remaining_time(self.buffer.len(), now));
    }

    /// Returns the time until the first `count` buffered messages are processed.
    fn remaining_time(&self, count: usize, now: LocalTime) -> SimDuration {
        let jobs = self.buffer.iter().take(count);
        let all = jobs.fold(SimDuration::ZERO, |sum, job| {
            sum.saturating_add(job.processing_time)
        });
        self.started_at.after(all).since(now)
    }

    /// Finishes the first buffered message if its processing time has elapsed. Restarts the timer of `id` if earlier
    /// work has delayed that message.
    fn on_processing_timer(&mut self, id: MessageId, fx: &mut impl Effects<Self>) {
        let now = fx.monotonic();
        if self.remaining_time(1, now) == SimDuration::ZERO
            && let Some(Job {
                delivery, copies, ..
            }) = self.buffer.pop_front()
        {
            self.started_at = now;
            // A change in the clock rate can make timers fire out of order.
            if delivery.id != id {
                fx.disarm(Worked(delivery.id));
            }
            self.finish(&delivery, &copies, fx);
        }
        let offset = self.buffer.iter().position(|job| job.delivery.id == id);
        if let Some(offset) = offset {
            fx.arm(Worked(id), self.remaining_time(offset + 1, now));
        }
    }

    /// Completes a processing attempt, and acknowledges or rejects the message and its copies according to the outcome.
    fn finish(&mut self, delivery: &Delivery, copies: &[Delivery], fx: &mut impl Effects<Self>) {
        let all = || copies.iter().chain([delivery]);
        let Delivery {
            offset,
            id,
            attempt,
            ..
        } = *delivery;
        let release = self.incarnation + 1;
        let unknown = self.settings.unknown_version;
        let unknown = unknown.filter(|_| version(&delivery.publish) > release);
        if unknown.is_some() {
            fx.mark("version_unknown");
        }
        match unknown {
            Some(UnknownVersionPolicy::Drop) => {
                return all().for_each(|copy| self.ack_after_processing(copy, fx));
            }
            Some(UnknownVersionPolicy::Stop) => {
                self.has_stopped = true;
                return;
            }
            Some(UnknownVersionPolicy::Fail) | None => (),
        }
        // Only self-contained events can lack a field. For a thin event, the producer supplies all required fields.
        let is_self_contained = self.settings.events == EventStyle::Fat;
        let is_missing =
            is_self_contained && self.settings.fields.lacks_required(&delivery.publish);
        if is_missing {
            fx.mark("field_missing");
        }
        if delivery.publish.poison || unknown.is_some() || is_missing || self.fails(fx) {
            fx.mark("processing_failed");
            if self.settings.ack_mode == AckMode::AfterProcessing {
                for &Delivery { offset, id, .. } in all() {
                    fx.send(
                        self.broker,
                        Either::Right(ConsumerMessage::Nack { offset, id }),
                    );
                }
            }
            return;
        }
        let key = delivery.publish.key.clone();
        let entry = InboxEntry {
            id,
            key,
            attempt,
            offset,
        };
        if self.settings.inbox {
            self.inbox.apply(entry.clone());
            fx.persist(entry.clone());
        }
        Self::report_processed(entry, fx);
        all().for_each(|copy| self.ack_after_processing(copy, fx));
    }

    /// Acknowledges a message, unless it was already acknowledged on receipt.
    fn ack_after_processing(&self, delivery: &Delivery, fx: &mut impl Effects<Self>) {
        if self.settings.ack_mode == AckMode::AfterProcessing {
            self.ack(delivery, fx);
        }
    }

    fn fails(&self, fx: &mut impl Effects<Self>) -> bool {
        let failure = self.settings.failure_probability;
        failure > Probability::NEVER && fx.chance("failure", failure)
    }

    fn report_processed(entry: InboxEntry, fx: &mut impl Effects<Self>) {
        let InboxEntry {
            id,
            key,
            attempt,
            offset,
        } = entry;
        fx.indicate(MessageEvent::Processed {
            id,
            key,
            attempt,
            queue_position: offset,
        });
    }

    fn ack(&self, delivery: &Delivery, fx: &mut impl Effects<Self>) {
        let Delivery { offset, id, .. } = *delivery;
        let ack = ConsumerMessage::Ack { offset, id };
        fx.send(self.broker, Either::Right(ack));
    }
}
