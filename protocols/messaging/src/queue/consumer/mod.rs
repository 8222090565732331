//! A queue consumer, which processes messages one at a time and acknowledges them.
//!
//! Source: the AMQP 0-9-1 model; Kleppmann 2017, chapter 11, for the inbox. Requires fair-loss
//! links.
//!
//! Cost without failures: 1 message per delivery.
//!
//! Fault model: crash-recovery. A crash loses the consumer's buffer of unprocessed messages.
//!
//! Limitations: if the consumer acknowledges on receipt, a crash before processing loses the
//! message. If it acknowledges after processing, a crash before the acknowledgment causes duplicate
//! processing, unless the consumer keeps an [`Inbox`]. Deduplication across consumers requires an
//! [idempotency store](StoreMode).

mod blocking;
mod idempotency_store;
mod publishing;
mod storage;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use core::marker::PhantomData;

use base::seen::SeenSet;
use kernel::invariant::{Invariant, InvariantResult, NodeView};
use kernel::prelude::*;
use kernel::random::Sampler;
use macros::payload;
use serde::{Deserialize, Serialize};

use super::fields::FieldPolicy;
use super::message::{ConsumerMessage, Delivery, InboxEntry, Message};
use crate::partitioned_log::EventStyle;
use crate::{
    IndicationOnly, MessageEvent, MessageId, Messaging, Producer, ProducerId, ProducerMessage,
    ProducerSettings, Publish, SendTimer, UnknownVersionPolicy, version,
};
use ConsumerTimer::ProcessingDone;
pub use idempotency_store::{StoreMode, StoreSettings};
use publishing::NestedProducer;
pub use storage::{ConsumerStorage, ConsumerWrite};

/// The point at which a consumer acknowledges a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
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
    /// Whether to notify the broker after a restart, so that it requeues the messages of the
    /// previous incarnation.
    pub reconnects: bool,
    /// Acknowledgment mode.
    pub ack_mode: AckMode,
    /// Maximum number of unacknowledged messages. `None` means unlimited.
    pub prefetch: Option<u32>,
    /// Distribution of the processing time per message. `None` means zero.
    pub processing_time: Option<Sampler>,
    /// Probability that a processing attempt fails.
    pub failure_probability: Probability,
    /// Whether to persist the ID of each processed message atomically with its effect, and skip
    /// duplicates.
    pub inbox: bool,
    /// Handling of messages with an unknown version. If `None`, the consumer understands all
    /// versions.
    pub unknown_version: Option<UnknownVersionPolicy>,
    /// Polling settings. If `None`, the broker pushes messages.
    pub polling: Option<PollSettings>,
    /// Whether events are self-contained or the consumer must fetch their details from the
    /// producer.
    pub events: EventStyle,
    /// Message fields that the consumer requires and is allowed to see.
    pub fields: FieldPolicy,
    /// Event to publish for each processed message.
    pub emits: Option<Publish>,
    /// Settings for publishing events. Required on the node that commits the effect of a message
    /// with an event.
    pub producer: Option<ProducerSettings>,
    /// Idempotency store that the consumers share.
    pub store: Option<StoreSettings>,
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
    last_entry: Option<InboxEntry>,
    writes: u64,
}

impl Inbox {
    fn insert(&mut self, entry: InboxEntry) {
        self.processed.insert_from(entry.id.producer, entry.id.seq);
        self.last_entry = Some(entry);
        self.writes += 1;
    }

    fn contains(&self, id: MessageId) -> bool {
        self.processed.contains_from(id.producer, id.seq)
    }
}

/// A timer of a consumer. Every timer is serialized as a message ID, because most consumers use
/// only `ProcessingDone`.
#[payload(Copy)]
#[serde(from = "MessageId", into = "MessageId")]
pub enum ConsumerTimer {
    /// Processing of the given message finished.
    ///
    /// The timer is armed when the message arrives, even if other messages are ahead of it in the
    /// buffer. In the trace, the cause of the processing event is therefore the message's delivery,
    /// not the processing of the previous message.
    #[display("processing {_0}")]
    ProcessingDone(MessageId),
    /// The consumer polls again or repeats its requests for event details, after an empty or lost
    /// response.
    #[display("poll")]
    Poll,
    /// The idempotency store did not respond in time.
    #[display("store timeout")]
    StoreTimeout,
    /// The send timer of an event that the consumer publishes.
    #[display("{_0}")]
    Send(SendTimer),
}

/// Reserved message ID that encodes `ConsumerTimer::Poll`.
const POLL_TIMER_ID: MessageId = MessageId::in_first_incarnation(NodeId::ALL, u32::MAX);

/// Reserved message ID that encodes `ConsumerTimer::StoreTimeout`.
const STORE_TIMER_ID: MessageId = MessageId::in_first_incarnation(NodeId::ALL, u32::MAX - 1);

/// Reserved queue number that encodes `ConsumerTimer::Send`.
const SEND_TIMER_QUEUE: u8 = u8::MAX;

impl From<MessageId> for ConsumerTimer {
    fn from(id: MessageId) -> Self {
        match id {
            POLL_TIMER_ID => ConsumerTimer::Poll,
            STORE_TIMER_ID => ConsumerTimer::StoreTimeout,
            _ if id.producer.queue == SEND_TIMER_QUEUE => {
                ConsumerTimer::Send(SendTimer(id.in_queue(0)))
            }
            _ => ProcessingDone(id),
        }
    }
}

impl From<ConsumerTimer> for MessageId {
    fn from(timer: ConsumerTimer) -> Self {
        match timer {
            ProcessingDone(id) => id,
            ConsumerTimer::Poll => POLL_TIMER_ID,
            ConsumerTimer::StoreTimeout => STORE_TIMER_ID,
            ConsumerTimer::Send(SendTimer(id)) => id.in_queue(SEND_TIMER_QUEUE),
        }
    }
}

/// A queue consumer, over links with the guarantee `Q`. The idempotency store is a consumer that
/// receives its inbox entries from the other consumers.
///
/// Marks `processing_failed`, `field_missing`, `version_unknown`, `inbox_duplicate` (a duplicate
/// was skipped) and `broker_message_rejected` (an unexpected message arrived). The `buffer` gauge
/// is the number of messages that the consumer holds.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Consumer<Q> {
    settings: ConsumerSettings,
    incarnation: u32,
    /// Broker that sent the latest delivery.
    broker: NodeId,
    /// Latest known incarnation of the broker.
    broker_incarnation: u32,
    /// Delivery tags received, by broker incarnation. Used to drop duplicates that the network
    /// creates.
    seen_tags: SeenSet<u32>,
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
    /// Whether polling is suspended: a poll is in flight, the poll interval has not elapsed, or the
    /// consumer lacks read permission.
    poll_pending: bool,
    /// Progress of the first buffered message, if the consumer blocks and has started that message.
    step: Option<Step>,
    /// Number of lookups in the idempotency store in this incarnation, not counting
    /// retransmissions.
    lookup_count: u32,
    producer: Option<Box<NestedProducer<Q>>>,
    /// The message whose state change `producer` has not committed yet.
    uncommitted: Option<InboxEntry>,
    link: PhantomData<fn() -> Q>,
}

/// The progress of the first buffered message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Step {
    /// The consumer waits for the store to look up the message ID.
    Lookup,
    /// The processing time is elapsing.
    Work,
    /// The consumer commits the effect locally, which may wait for a publisher confirm.
    Commit,
    /// The consumer waits for the store to record the message ID.
    Record,
}

/// A message in the buffer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Job {
    delivery: Delivery,
    /// Other copies of the same message in the broker's queue, which dead-lettering can create.
    /// They are acknowledged once the message is processed.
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
            producer: settings.producer.map(Producer::new).map(Box::new),
            settings,
            incarnation: 0,
            broker_incarnation: 0,
            seen_tags: SeenSet::new(),
            buffer: VecDeque::new(),
            awaiting_details: BTreeMap::new(),
            started_at: LocalTime::from_nanos(0),
            inbox: Inbox::default(),
            has_stopped: false,
            reported_buffer: None,
            poll_count: 0,
            poll_pending: false,
            step: None,
            lookup_count: 0,
            uncommitted: None,
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Consumer<Q> {
    type Offers = IndicationOnly<Messaging>;
    type Needs = Link<Message, Q>;
    type Timer = ConsumerTimer;
    type Disk = ConsumerStorage;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            _ if self.has_stopped => return,
            Event::Boot(boot) => {
                self.incarnation = boot.incarnation;
                if self.settings.reconnects && boot.is_recovery() {
                    for broker in [self.settings.broker].into_iter().chain(self.settings.mirror) {
                        fx.send(
                            broker,
                            Either::Right(ConsumerMessage::HeartbeatAck(self.incarnation)),
                        );
                    }
                }
                self.inbox = boot.disk.inbox;
                // The consumer may have crashed after it persisted the inbox entry but before it
                // reported the message as processed. The entries of a store that is not
                // transactional have no effect to report.
                if let Some(last) = self.inbox.last_entry.clone()
                    && !(self.is_store(fx.me())
                        && self.store_mode() == Some(StoreMode::CheckThenAct))
                {
                    self.report_processed(last, true, fx);
                }
                let disk = boot.disk.outbox;
                let incarnation = boot.incarnation;
                self.run_producer(Event::Boot(Boot { disk, incarnation }), fx);
            }
            Event::Indication(Arrival { from, msg: Either::Right(msg) })
                if self.is_store(fx.me()) =>
            {
                self.on_store_request(from, msg, fx)
            }
            Event::Indication(Arrival { from, msg: Either::Right(msg) }) if self.is_store(from) => {
                self.on_store_response(&msg, fx)
            }
            Event::Indication(Arrival { from, msg: Either::Right(msg) })
                if from == self.settings.broker || Some(from) == self.settings.mirror =>
            {
                match msg {
                    ConsumerMessage::Deliver(delivery) => self.on_delivery(from, delivery, fx),
                    ConsumerMessage::Heartbeat => {
                        fx.send(
                            from,
                            Either::Right(ConsumerMessage::HeartbeatAck(self.incarnation)),
                        );
                    }
                    ConsumerMessage::Empty => {
                        if let Some(polling) = self.settings.polling {
                            fx.arm(ConsumerTimer::Poll, polling.interval);
                        }
                    }
                    ConsumerMessage::Forbidden => {
                        self.poll_pending = true;
                        fx.disarm(ConsumerTimer::Poll);
                    }
                    _ => fx.mark("broker_message_rejected"),
                }
            }
            Event::Indication(Arrival {
                from,
                msg: Either::Left(ProducerMessage::DetailsResponse(id, _)),
            }) if from == id.producer.node => {
                if let Some(delivery) = self.awaiting_details.remove(&id) {
                    self.start_processing(delivery, fx);
                }
            }
            Event::Indication(arrival) if self.producer.is_some() => {
                self.run_producer(Event::Indication(arrival), fx);
            }
            Event::Indication(_) => fx.mark("broker_message_rejected"),
            Event::Timer(ConsumerTimer::Send(timer)) => self.run_producer(Event::Timer(timer), fx),
            Event::Timer(ConsumerTimer::StoreTimeout) => self.call_store(fx),
            Event::Timer(ProcessingDone(_)) if self.is_blocking() => self.finish_work(fx),
            Event::Timer(ProcessingDone(id)) => self.on_processing_timer(id, fx),
            Event::Timer(ConsumerTimer::Poll) => {
                self.poll_pending = false;
                for id in self.awaiting_details.keys() {
                    self.request_details(*id, fx);
                }
            }
        }
        if self.is_blocking() {
            self.start_jobs(fx);
        }
        if let Some(polling) = self.settings.polling
            && !self.has_stopped
            && self.buffered_count() == 0
            && !core::mem::replace(&mut self.poll_pending, true)
        {
            self.poll(polling, fx);
        }
        let buffered = self.buffered_count();
        if self.reported_buffer.replace(buffered) != Some(buffered) {
            fx.gauge("buffer", buffered as u64);
        }
    }

    fn invariants() -> Vec<Invariant> {
        vec![Invariant::global::<Self>(
            "bounded_buffer",
            "No consumer holds more messages than its prefetch limit.",
            check_bounded_buffer,
        )]
    }
}

fn check_bounded_buffer<Q: AtLeast<FairLoss>>(
    consumers: &[NodeView<'_, Consumer<Q>>],
) -> InvariantResult {
    for process in consumers {
        if let Some(consumer) = process.state()
            && let Some(prefetch) = consumer.settings.prefetch
            && consumer.buffered_count() > prefetch as usize
        {
            let node = process.node.named();
            let buffered = consumer.buffered_count();
            return Err(format!(
                "{node} holds {buffered} messages, but its prefetch limit is {prefetch}"
            ));
        }
    }
    Ok(())
}

impl<Q: AtLeast<FairLoss>> Consumer<Q> {
    /// Returns the number of messages that the consumer holds, including those that are waiting for
    /// details.
    fn buffered_count(&self) -> usize {
        self.buffer.len() + self.awaiting_details.len()
    }

    /// Polls for a message. The poll also goes to the mirror, because the consumer does not know
    /// which broker serves the queues.
    fn poll(&mut self, polling: PollSettings, fx: &mut impl Effects<Self>) {
        let incarnation = self.incarnation;
        let number = self.poll_count;
        self.poll_count += 1;
        let brokers = [Some(self.settings.broker), self.settings.mirror];
        for broker in brokers.into_iter().flatten() {
            fx.send(broker, Either::Right(ConsumerMessage::Poll { incarnation, number }));
        }
        fx.arm(ConsumerTimer::Poll, polling.retry_interval);
    }

    /// Requests the details of a thin event from its producer.
    ///
    /// If the response is lost, a push consumer retries when the message is redelivered. A polling
    /// consumer gets no redelivery, because it does not poll while it holds a message. It therefore
    /// needs a retry timer.
    fn request_details(&self, id: MessageId, fx: &mut impl Effects<Self>) {
        fx.send(id.producer.node, Either::Left(ProducerMessage::DetailsRequest(id)));
        if let Some(polling) = self.settings.polling {
            fx.arm(ConsumerTimer::Poll, polling.retry_interval);
        }
    }

    fn on_delivery(&mut self, from: NodeId, delivery: Delivery, fx: &mut impl Effects<Self>) {
        let incarnation = delivery.incarnation;
        let tag = delivery.delivery_tag;
        if incarnation < self.broker_incarnation
            || !self.seen_tags.insert_bounded(incarnation, tag, MAX_TRACKED_AFTER_GAP)
        {
            return;
        }
        self.broker = from;
        if self.settings.polling.is_some() {
            self.poll_pending = false;
            if self.awaiting_details.is_empty() {
                fx.disarm(ConsumerTimer::Poll);
            }
        }
        if self.settings.fields.allowed.is_some() {
            let forbidden_field = self.settings.fields.first_forbidden(&delivery.publish);
            let id = delivery.id;
            fx.indicate(MessageEvent::Disclosed { id, forbidden_field });
        }
        if self.settings.receipts {
            let Delivery { offset, id, .. } = delivery;
            fx.send(from, Either::Right(ConsumerMessage::Received { offset, id }));
        }
        let broker_restarted =
            core::mem::replace(&mut self.broker_incarnation, incarnation) < incarnation;
        match self.settings.ack_mode {
            AckMode::OnReceipt => self.ack(&delivery, fx),
            // A restarted broker redelivers all unacknowledged messages, so discard the buffered
            // ones. A blocking consumer finishes the message that it has started.
            AckMode::AfterProcessing if broker_restarted => {
                for job in self.buffer.drain(usize::from(self.step.is_some())..) {
                    fx.disarm(ProcessingDone(job.delivery.id));
                }
                self.awaiting_details.clear();
            }
            AckMode::AfterProcessing => (),
        }
        let id = delivery.id;
        if self.settings.inbox && self.inbox.contains(id) {
            fx.mark("inbox_duplicate");
            return self.ack_after_processing(&delivery, fx);
        }
        // The broker may redeliver a message that this consumer still holds, for example after a
        // visibility timeout.
        let buffered = self.buffer.iter_mut().find(|job| job.delivery.id == id);
        if let Some(job) = buffered {
            let previous = core::mem::replace(&mut job.delivery, delivery);
            // A different offset means that dead-lettering has put a second copy in the queue.
            // Process the message once and acknowledge every copy.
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

    /// Samples a message's processing time and adds the message to the buffer. If `processing_time`
    /// is `None`, finishes the message immediately. A blocking consumer only buffers the message.
    fn start_processing(&mut self, delivery: Delivery, fx: &mut impl Effects<Self>) {
        let id = delivery.id;
        if self.is_blocking() {
            let distribution = self.settings.processing_time.as_ref();
            return self.buffer.push_back(Job {
                delivery,
                copies: Vec::new(),
                processing_time: distribution.map_or(SimDuration::ZERO, |it| fx.draw("work", it)),
            });
        }
        let Some(distribution) = &self.settings.processing_time else {
            return self.finish_processing(&delivery, &[], fx);
        };
        let processing_time = fx.draw("work", distribution);
        let now = fx.monotonic();
        if self.buffer.is_empty() {
            self.started_at = now;
        }
        self.buffer.push_back(Job { delivery, copies: Vec::new(), processing_time });
        fx.arm(ProcessingDone(id), self.remaining_time(self.buffer.len(), now));
    }

    /// Returns the time until the first `count` buffered messages are processed.
    fn remaining_time(&self, count: usize, now: LocalTime) -> SimDuration {
        let jobs = self.buffer.iter().take(count);
        let total =
            jobs.fold(SimDuration::ZERO, |sum, job| sum.saturating_add(job.processing_time));
        self.started_at.after(total).since(now)
    }

    /// Finishes the first buffered message if its processing time has elapsed. If the message `id`
    /// is still in the buffer because the messages before it finished late, restarts its timer.
    fn on_processing_timer(&mut self, id: MessageId, fx: &mut impl Effects<Self>) {
        let now = fx.monotonic();
        if self.remaining_time(1, now) == SimDuration::ZERO
            && let Some(Job { delivery, copies, .. }) = self.buffer.pop_front()
        {
            self.started_at = now;
            // A change in the clock rate can make timers fire out of order.
            if delivery.id != id {
                fx.disarm(ProcessingDone(delivery.id));
            }
            self.finish_processing(&delivery, &copies, fx);
        }
        let offset = self.buffer.iter().position(|job| job.delivery.id == id);
        if let Some(offset) = offset {
            fx.arm(ProcessingDone(id), self.remaining_time(offset + 1, now));
        }
    }

    /// Completes a processing attempt, and acknowledges or rejects the message and its copies
    /// according to the outcome.
    fn finish_processing(
        &mut self,
        delivery: &Delivery,
        copies: &[Delivery],
        fx: &mut impl Effects<Self>,
    ) {
        if self.attempt(delivery, copies, fx) {
            self.commit(delivery.into(), None, fx);
            self.ack_all(delivery, copies, fx);
        }
    }

    /// Returns whether a processing attempt succeeds. Otherwise, drops or rejects the message and
    /// its copies, or stops the consumer.
    fn attempt(
        &mut self,
        delivery: &Delivery,
        copies: &[Delivery],
        fx: &mut impl Effects<Self>,
    ) -> bool {
        let release = self.incarnation + 1;
        let version_policy = self.settings.unknown_version;
        let version_policy = match version_policy {
            Some(policy) if version(&delivery.publish) > release => Some(policy),
            _ => None,
        };
        if version_policy.is_some() {
            fx.mark("version_unknown");
        }
        match version_policy {
            Some(UnknownVersionPolicy::Drop) => {
                self.ack_all(delivery, copies, fx);
                return false;
            }
            Some(UnknownVersionPolicy::Stop) => {
                self.has_stopped = true;
                return false;
            }
            Some(UnknownVersionPolicy::Fail) | None => (),
        }
        // Only self-contained events can lack a field. For a thin event, the producer supplies all
        // required fields.
        let is_self_contained = self.settings.events == EventStyle::Fat;
        let lacks_field =
            is_self_contained && self.settings.fields.lacks_required(&delivery.publish);
        if lacks_field {
            fx.mark("field_missing");
        }
        if delivery.publish.poison
            || version_policy.is_some()
            || lacks_field
            || self.sample_failure(fx)
        {
            self.fail(delivery, copies, fx);
            return false;
        }
        true
    }

    /// Rejects a message and its copies, unless they were already acknowledged on receipt.
    fn fail(&self, delivery: &Delivery, copies: &[Delivery], fx: &mut impl Effects<Self>) {
        fx.mark("processing_failed");
        if self.settings.ack_mode == AckMode::AfterProcessing {
            for &Delivery { offset, id, .. } in copies.iter().chain([delivery]) {
                fx.send(self.broker, Either::Right(ConsumerMessage::Nack { offset, id }));
            }
        }
    }

    fn ack_all(&self, delivery: &Delivery, copies: &[Delivery], fx: &mut impl Effects<Self>) {
        for copy in copies.iter().chain([delivery]) {
            self.ack_after_processing(copy, fx);
        }
    }

    /// Acknowledges a message, unless it was already acknowledged on receipt.
    fn ack_after_processing(&self, delivery: &Delivery, fx: &mut impl Effects<Self>) {
        if self.settings.ack_mode == AckMode::AfterProcessing {
            self.ack(delivery, fx);
        }
    }

    fn sample_failure(&self, fx: &mut impl Effects<Self>) -> bool {
        let failure = self.settings.failure_probability;
        failure > Probability::NEVER && fx.chance("failure", failure)
    }

    fn report_processed(&self, entry: InboxEntry, is_recovered: bool, fx: &mut impl Effects<Self>) {
        let InboxEntry { id, key, attempt, offset } = entry;
        fx.indicate(MessageEvent::Processed {
            id,
            key,
            attempt,
            queue_position: offset,
            is_recovered,
            inbox_position: self.inbox.writes,
        });
    }

    fn ack(&self, delivery: &Delivery, fx: &mut impl Effects<Self>) {
        let Delivery { offset, id, .. } = *delivery;
        let ack = ConsumerMessage::Ack { offset, id };
        fx.send(self.broker, Either::Right(ack));
    }
}
