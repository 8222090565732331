//! A consumer in a group. It reads its assigned partitions, one batch per partition at a time.
//!
//! Source: the Kafka consumer; Kleppmann 2017, chapter 11. Requires fair-loss links.
//!
//! Cost without failures: one poll and one commit per batch, plus periodic polls as heartbeats.
//!
//! Fault model: crash-recovery. A restarted consumer resumes from the group's committed offsets.
//!
//! Limitations: if the consumer commits before processing, a crash loses records. If it commits after processing, a
//! crash or a rebalance causes duplicates. Each record takes effect exactly once only if the offset and the results are
//! written atomically. If every batch exceeds the maximum poll interval, the consumer makes no progress.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use core::marker::PhantomData;
use core::mem;

use macros::payload;
use sim_core::kernel::invariant::{Invariant, InvariantResult, NodeView};
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Sampler;

use super::counts::KeyCounts;
use super::group::{ConsumerGroups, Generation, RebalanceProtocol};
use super::message::{CommitMode, GroupMessage, Message};
use super::partition::LogRecord;
use crate::messaging::{
    IndicationOnly, MessageEvent, MessageId, Messaging, PartitionOffset, ProducerMessage,
    UnknownVersionPolicy,
};

/// The amount of data that an event carries.
///
/// Source: Fowler 2017 ("What do you mean by event-driven?"): event-carried state transfer, and event notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum EventStyle {
    /// Event-carried state transfer: the event contains everything that a consumer needs.
    Fat,
    /// Event notification: the event only identifies the change, and the consumer fetches the details from the
    /// producer.
    Thin,
}

/// The settings shared by all consumers of a log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LogConsumerSettings {
    /// Broker that hosts the log.
    pub broker: NodeId,
    /// Assignment of consumers to groups.
    pub groups: ConsumerGroups,
    /// When the consumer commits offsets: before processing, after processing, or atomically with the results.
    pub commit_mode: CommitMode,
    /// Whether to count records per key. With `CommitMode::WithResult`, the broker stores the counts. In the other
    /// modes, they are stored on the consumer's disk.
    pub count_by_key: bool,
    /// Whether events are self-contained or the consumer must fetch their details from the producer.
    pub events: EventStyle,
    /// Handling of records with an unknown version. If `None`, the consumer understands all versions. A log has no
    /// dead-letter queue, so `Fail` behaves like `Stop`.
    pub unknown_version: Option<UnknownVersionPolicy>,
    /// Maximum number of records that the consumer buffers per partition (`max.poll.records`).
    pub max_poll_records: u32,
    /// Distribution of the processing time per record. `None` means zero.
    pub processing_time: Option<Sampler>,
    /// Interval between heartbeats and between retries of unanswered requests.
    pub heartbeat_interval: SimDuration,
    /// Maximum processing time per batch (`max.poll.interval.ms`). A consumer that exceeds this limit leaves the group,
    /// and rejoins after finishing the batch. `None` means unlimited.
    pub max_poll_interval: Option<SimDuration>,
    /// Rebalance protocol.
    pub rebalance: RebalanceProtocol,
}

/// A timer of a log consumer.
#[payload(Copy)]
pub enum LogConsumerTimer {
    /// Processing of a record finished.
    #[display("processing done")]
    ProcessingDone,
    /// The heartbeat interval elapsed.
    #[display("heartbeat")]
    Heartbeat,
    /// The current batch exceeded the maximum poll interval.
    #[display("poll timeout")]
    PollTimeout,
}

/// A consumer of a partitioned log, over links with the guarantee `Q`.
///
/// Marks:
/// * `poll_overdue`: the consumer exceeded the maximum poll interval and left its group.
/// * `version_unknown`: a record has an unknown version.
/// * `offset_missing`: the consumer stopped because it has no valid offset and no reset policy.
/// * `broker_message_rejected`: the consumer received an unexpected message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LogConsumer<Q> {
    settings: LogConsumerSettings,
    incarnation: u32,
    generation: Generation,
    /// Current batch of each assigned partition.
    partitions: BTreeMap<u32, Batch>,
    /// Partitions whose batch is ready for processing. The consumer is processing the batch of the first partition.
    work_queue: VecDeque<u32>,
    /// ID of the last thin event for which the consumer received the details.
    details_received: Option<MessageId>,
    /// Number of processed records per key.
    counts: KeyCounts,
    /// Whether the consumer has left its group because the current batch exceeded the maximum poll interval.
    has_left: bool,
    /// Whether the consumer has stopped because of an unknown record version or a missing offset.
    has_stopped: bool,
    link: PhantomData<fn() -> Q>,
}

/// The consumer's current batch in one partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Batch {
    /// Offset of the first record.
    offset: u64,
    records: Vec<LogRecord>,
    /// Number of records processed so far.
    processed: usize,
    state: BatchState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum BatchState {
    /// Waiting for records.
    Polling,
    /// Waiting for the response to an offset commit.
    Committing,
    /// Processing the records, or queued for processing.
    Processing,
}

impl Batch {
    const fn starting_at(offset: u64) -> Self {
        Batch {
            offset,
            records: Vec::new(),
            processed: 0,
            state: BatchState::Polling,
        }
    }

    fn end_offset(&self) -> u64 {
        self.offset + self.records.len() as u64
    }
}

impl<Q> LogConsumer<Q> {
    /// Creates a consumer with no assigned partitions.
    #[must_use]
    pub fn new(settings: LogConsumerSettings) -> Self {
        LogConsumer {
            settings,
            incarnation: 0,
            generation: Generation::default(),
            partitions: BTreeMap::new(),
            work_queue: VecDeque::new(),
            details_received: None,
            counts: KeyCounts::default(),
            has_left: false,
            has_stopped: false,
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for LogConsumer<Q> {
    type Offers = IndicationOnly<Messaging>;
    type Needs = Link<Message, Q>;
    type Timer = LogConsumerTimer;
    type Disk = KeyCounts;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            _ if self.has_stopped => (),
            Event::Boot(boot) => {
                self.incarnation = boot.incarnation;
                self.counts = boot.disk;
                // The consumer may have crashed after it persisted a count but before it reported the count.
                for count in self.counts.iter() {
                    fx.indicate(count.into());
                }
                self.on_heartbeat(fx);
            }
            Event::Request(never) => match never {},
            Event::Indication(Arrival { from, msg }) if from == self.settings.broker => match msg {
                Either::Right(GroupMessage::Assign {
                    generation,
                    positions,
                }) => self.on_assignment(generation, &positions, fx),
                Either::Right(GroupMessage::Records {
                    generation,
                    from,
                    records,
                }) if generation == self.generation => self.on_records(from, records, fx),
                Either::Right(GroupMessage::Committed { generation, end })
                    if generation == self.generation =>
                {
                    self.on_committed(end, fx);
                }
                Either::Right(GroupMessage::NoOffset { generation, .. })
                    if generation >= self.generation =>
                {
                    fx.mark("offset_missing");
                    self.has_stopped = true;
                }
                // Ignore responses from another generation.
                Either::Right(
                    GroupMessage::Records { .. }
                    | GroupMessage::Committed { .. }
                    | GroupMessage::NoOffset { .. },
                ) => (),
                _ => fx.mark("broker_message_rejected"),
            },
            Event::Indication(Arrival {
                from,
                msg: Either::Left(ProducerMessage::DetailsResponse(id, _)),
            }) if from == id.producer.node => {
                if self.event_awaiting_details() == Some(id) {
                    self.details_received = Some(id);
                    self.process(fx);
                }
            }
            Event::Indication(_) => fx.mark("broker_message_rejected"),
            Event::Timer(LogConsumerTimer::ProcessingDone) => {
                self.finish_record(fx);
                self.process(fx);
            }
            Event::Timer(LogConsumerTimer::Heartbeat) => self.on_heartbeat(fx),
            Event::Timer(LogConsumerTimer::PollTimeout) => self.on_poll_timeout(fx),
        }
    }

    fn invariants() -> Vec<Invariant> {
        vec![Invariant::global::<Self>(
            "bounded_buffer",
            "No consumer holds more than one batch of records per partition.",
            check_bounded_buffer,
        )]
    }
}

fn check_bounded_buffer<Q: AtLeast<FairLoss>>(
    members: &[NodeView<'_, LogConsumer<Q>>],
) -> InvariantResult {
    for process in members {
        let Some(member) = process.state() else {
            continue;
        };
        let limit = member.settings.max_poll_records;
        for (partition, batch) in &member.partitions {
            let record_count = batch.records.len();
            if record_count > limit as usize {
                let node = process.node.0;
                return Err(format!(
                    "node {node} holds {record_count} records of p{partition}, but the batch size is {limit}"
                ));
            }
        }
    }
    Ok(())
}

/// Communication with the broker.
impl<Q: AtLeast<FairLoss>> LogConsumer<Q> {
    fn on_heartbeat(&mut self, fx: &mut impl Effects<Self>) {
        match self.has_left {
            true => self.request_details(fx),
            false => self.send_heartbeat_and_retry(fx),
        }
        fx.arm(
            LogConsumerTimer::Heartbeat,
            self.settings.heartbeat_interval,
        );
    }

    /// Sends a poll, which also serves as a heartbeat, and retries all pending requests.
    fn send_heartbeat_and_retry(&mut self, fx: &mut impl Effects<Self>) {
        let partitions_in_state = |stage| {
            let partitions = self.partitions.iter();
            let matching = partitions.filter(move |(_, batch)| batch.state == stage);
            matching
                .map(|(partition, _)| *partition)
                .collect::<Vec<u32>>()
        };
        let (polling, committing) = (
            partitions_in_state(BatchState::Polling),
            partitions_in_state(BatchState::Committing),
        );
        self.poll(&polling, fx);
        for partition in committing {
            self.commit(partition, fx);
        }
        self.request_details(fx);
    }

    fn poll(&self, partitions: &[u32], fx: &mut impl Effects<Self>) {
        let position = |partition: &u32| PartitionOffset {
            partition: *partition,
            offset: self.partitions[partition].offset,
        };
        let msg = GroupMessage::Poll {
            incarnation: self.incarnation,
            generation: self.generation,
            fetch_positions: partitions.iter().map(position).collect(),
        };
        fx.send(self.settings.broker, Either::Right(msg));
    }

    /// Applies a cooperative rebalance. The consumer continues its batches in the partitions that it keeps, and commits
    /// its progress in the revoked ones.
    fn on_cooperative_assignment(
        &mut self,
        generation: Generation,
        positions: &[PartitionOffset],
        fx: &mut impl Effects<Self>,
    ) {
        self.generation = generation;
        let mut old_batches = mem::take(&mut self.partitions);
        let keep_batch = |position: &PartitionOffset| {
            let batch = old_batches.remove(&position.partition);
            // Discard the batch unless the group's offset matches the start or the end of the batch.
            let batch =
                batch.filter(|batch| [batch.offset, batch.end_offset()].contains(&position.offset));
            let batch = batch.unwrap_or_else(|| Batch::starting_at(position.offset));
            (position.partition, batch)
        };
        self.partitions = positions.iter().map(keep_batch).collect();
        let current_partition = self.work_queue.front().copied();
        let partitions = &self.partitions;
        let is_processing = |batch: &Batch| batch.state == BatchState::Processing;
        self.work_queue
            .retain(|partition| partitions.get(partition).is_some_and(is_processing));
        for (partition, batch) in old_batches {
            let processed_offset = batch.offset + batch.processed as u64;
            if batch.processed > 0 && self.settings.commit_mode != CommitMode::BeforeProcessing {
                self.send_commit(partition, batch.offset, processed_offset, fx);
            }
        }
        // A poll in the new generation also acknowledges the revocation.
        self.send_heartbeat_and_retry(fx);
        if current_partition != self.work_queue.front().copied() {
            self.reset_poll_timer(fx);
            fx.disarm(LogConsumerTimer::ProcessingDone);
            self.process(fx);
        }
    }

    /// Applies a new assignment. In an eager rebalance, the consumer discards all its batches and resumes from the
    /// group's committed offsets.
    fn on_assignment(
        &mut self,
        generation: Generation,
        positions: &[PartitionOffset],
        fx: &mut impl Effects<Self>,
    ) {
        if generation <= self.generation {
            return;
        }
        self.has_left = false;
        // A broker restart or a replay can move the group's offsets back. Committing a batch that was fetched earlier
        // could then skip records.
        let keeps_offsets = generation.incarnation == self.generation.incarnation
            && generation.rewinds == self.generation.rewinds;
        if self.settings.rebalance == RebalanceProtocol::Cooperative && keeps_offsets {
            return self.on_cooperative_assignment(generation, positions, fx);
        }
        self.generation = generation;
        let batch =
            |position: &PartitionOffset| (position.partition, Batch::starting_at(position.offset));
        self.partitions = positions.iter().map(batch).collect();
        self.work_queue.clear();
        self.reset_poll_timer(fx);
        fx.disarm(LogConsumerTimer::ProcessingDone);
        let assigned_partitions: Vec<u32> = self.partitions.keys().copied().collect();
        if !assigned_partitions.is_empty() {
            self.poll(&assigned_partitions, fx);
        }
    }

    fn on_records(
        &mut self,
        from: PartitionOffset,
        records: Vec<LogRecord>,
        fx: &mut impl Effects<Self>,
    ) {
        let Some(batch) = self.partitions.get_mut(&from.partition) else {
            return;
        };
        // Ignore duplicate responses. The records may start after the requested offset if retention or compaction has
        // removed some.
        if batch.state == BatchState::Polling && batch.offset <= from.offset {
            batch.offset = from.offset;
            batch.records = records;
            match self.settings.commit_mode {
                CommitMode::BeforeProcessing => self.commit(from.partition, fx),
                CommitMode::AfterProcessing | CommitMode::WithResult => {
                    self.start_batch(from.partition, fx)
                }
            }
        }
    }

    fn commit(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        let Some(batch) = self.partitions.get_mut(&partition) else {
            return;
        };
        batch.state = BatchState::Committing;
        let (offset, end) = (batch.offset, batch.end_offset());
        self.send_commit(partition, offset, end, fx);
    }

    /// Sends an offset commit for the range `offset..end` of a partition.
    fn send_commit(&self, partition: u32, offset: u64, end: u64, fx: &mut impl Effects<Self>) {
        let msg = GroupMessage::Commit {
            generation: self.generation,
            from: PartitionOffset { partition, offset },
            end,
        };
        fx.send(self.settings.broker, Either::Right(msg));
    }

    fn on_committed(&mut self, end: PartitionOffset, fx: &mut impl Effects<Self>) {
        let partition = end.partition;
        let current_batch = self.partitions.get(&partition);
        let is_awaited = |batch: &Batch| {
            batch.state == BatchState::Committing && batch.end_offset() == end.offset
        };
        if current_batch.is_some_and(is_awaited) {
            match self.settings.commit_mode {
                CommitMode::BeforeProcessing => self.start_batch(partition, fx),
                CommitMode::AfterProcessing | CommitMode::WithResult => {
                    self.poll_next_batch(partition, fx)
                }
            }
        }
    }
}

/// Record processing.
impl<Q: AtLeast<FairLoss>> LogConsumer<Q> {
    /// Queues a partition's batch for processing, and starts processing if the consumer is idle.
    fn start_batch(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        if let Some(batch) = self.partitions.get_mut(&partition) {
            batch.state = BatchState::Processing;
            self.work_queue.push_back(partition);
            if self.work_queue.len() == 1 {
                self.reset_poll_timer(fx);
                self.process(fx);
            }
        }
    }

    /// Restarts the maximum poll interval for the first batch in the work queue, or cancels the timer if the queue is
    /// empty.
    fn reset_poll_timer(&self, fx: &mut impl Effects<Self>) {
        match self.settings.max_poll_interval {
            Some(limit) if !self.work_queue.is_empty() => {
                fx.arm(LogConsumerTimer::PollTimeout, limit)
            }
            Some(_) => fx.disarm(LogConsumerTimer::PollTimeout),
            None => (),
        }
    }

    /// Leaves the group after the maximum poll interval has elapsed. The consumer keeps processing its current batch.
    fn on_poll_timeout(&mut self, fx: &mut impl Effects<Self>) {
        fx.mark("poll_overdue");
        self.has_left = true;
        let generation = self.generation;
        let msg = Either::Right(GroupMessage::Leave { generation });
        fx.send(self.settings.broker, msg);
    }

    /// Rejoins the group after finishing a batch that exceeded the maximum poll interval. The consumer's partitions
    /// have already been reassigned, so the broker rejects the batch's commit.
    fn rejoin(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        if self.settings.commit_mode != CommitMode::BeforeProcessing {
            self.commit(partition, fx);
        }
        self.has_left = false;
        self.partitions.clear();
        self.work_queue.clear();
        // Reset the generation so that the broker sends an assignment even if the `Leave` message was lost.
        self.generation = Generation::default();
        self.poll(&[], fx);
    }

    /// Processes the batches in the work queue until the consumer must wait for a timer or for the details of an event.
    fn process(&mut self, fx: &mut impl Effects<Self>) {
        while !self.has_stopped
            && let Some(partition) = self.work_queue.front().copied()
        {
            let batch = &self.partitions[&partition];
            if batch.processed == batch.records.len() {
                self.work_queue.pop_front();
                if self.has_left {
                    return self.rejoin(partition, fx);
                }
                self.reset_poll_timer(fx);
                match self.settings.commit_mode {
                    CommitMode::BeforeProcessing => self.poll_next_batch(partition, fx),
                    CommitMode::AfterProcessing | CommitMode::WithResult => {
                        self.commit(partition, fx)
                    }
                }
            } else if self.event_awaiting_details().is_some() {
                return self.request_details(fx);
            } else if let Some(distribution) = &self.settings.processing_time {
                let time = fx.draw("work", distribution);
                return fx.arm(LogConsumerTimer::ProcessingDone, time);
            } else {
                self.finish_record(fx);
            }
        }
    }

    /// Returns the ID of the next record if it is a thin event whose details have not arrived yet.
    fn event_awaiting_details(&self) -> Option<MessageId> {
        let batch = self.partitions.get(self.work_queue.front()?)?;
        let record = batch.records.get(batch.processed)?;
        let needs_details =
            self.settings.events == EventStyle::Thin && self.details_received != Some(record.id);
        needs_details.then_some(record.id)
    }

    fn request_details(&self, fx: &mut impl Effects<Self>) {
        if let Some(id) = self.event_awaiting_details() {
            fx.send(
                id.producer.node,
                Either::Left(ProducerMessage::DetailsRequest(id)),
            );
        }
    }

    /// Finishes processing the current record. With `CommitMode::WithResult`, the record takes effect later, when the
    /// broker writes the commit.
    fn finish_record(&mut self, fx: &mut impl Effects<Self>) {
        let Some(partition) = self.work_queue.front().copied() else {
            return;
        };
        let Some(batch) = self.partitions.get_mut(&partition) else {
            return;
        };
        let offset = batch.offset + batch.processed as u64;
        let Some(LogRecord {
            id, key, version, ..
        }) = batch.records.get(batch.processed).cloned()
        else {
            return;
        };
        // Each restart upgrades the consumer to the next release.
        let release = self.incarnation + 1;
        let version_policy = self.settings.unknown_version.filter(|_| version > release);
        if version_policy.is_some() {
            fx.mark("version_unknown");
        }
        if let Some(UnknownVersionPolicy::Stop | UnknownVersionPolicy::Fail) = version_policy {
            self.has_stopped = true;
            return;
        }
        batch.processed += 1;
        if version_policy.is_none() && self.settings.commit_mode != CommitMode::WithResult {
            let group = self.settings.groups.group_of(fx.me());
            let new_counts = self
                .counts
                .incremented(group, self.settings.count_by_key.then_some(&key));
            for count in new_counts.iter() {
                self.counts.apply(count.clone());
                fx.persist(count.clone());
                fx.indicate(count.into());
            }
            let id = id.for_group(group);
            let position = PartitionOffset { partition, offset };
            fx.indicate(MessageEvent::Read { id, key, position });
        }
    }

    /// Advances past the finished batch and polls for the next one.
    fn poll_next_batch(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        if let Some(batch) = self.partitions.get_mut(&partition) {
            *batch = Batch::starting_at(batch.end_offset());
            self.poll(&[partition], fx);
        }
    }
}
