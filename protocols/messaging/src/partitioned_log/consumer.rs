//! A consumer in a group. It reads its assigned partitions, one batch per partition at a time.
//!
//! Source: the Kafka consumer; Kleppmann 2017, chapter 11. Requires fair-loss links.
//!
//! Cost without failures: one poll and one commit per batch, plus periodic polls as heartbeats.
//!
//! Fault model: crash-recovery. A restarted consumer resumes from the group's committed offsets.
//!
//! Limitations: if the consumer commits before processing, a crash loses records. If it commits
//! after processing, a crash or a rebalance causes duplicates. Each record takes effect exactly
//! once only if the offset and the results are written atomically. If every batch exceeds the
//! maximum poll interval, the consumer makes no progress.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use core::marker::PhantomData;
use core::mem;

use kernel::invariant::{Invariant, InvariantResult, NodeView};
use kernel::prelude::*;
use kernel::random::Sampler;
use macros::payload;

use super::counts::KeyCounts;
use super::group::{ConsumerGroups, Generation, RebalanceProtocol};
use super::message::{CommitMode, GroupMessage, LISTED_PARTITIONS_MAX, Message};
use super::partition::LogRecord;
use crate::{
    IndicationOnly, MessageEvent, MessageId, Messaging, PartitionOffset, ProducerId,
    ProducerMessage, UnknownVersionPolicy,
};

/// The amount of data that an event carries.
///
/// Source: Fowler 2017 ("What do you mean by event-driven?"): event-carried state transfer, and
/// event notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum EventStyle {
    /// Event-carried state transfer: the event contains everything that a consumer needs.
    Fat,
    /// Event notification: the event only identifies the change, and the consumer fetches the
    /// details from the producer.
    Thin,
}

/// The settings shared by all consumers of a log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LogConsumerSettings {
    /// Broker that hosts the log.
    pub broker: NodeId,
    /// Whether each partition has its own leader. A poll then concerns either one partition or the
    /// group coordinator.
    pub has_partition_leaders: bool,
    /// Assignment of consumers to groups.
    pub groups: ConsumerGroups,
    /// When the consumer commits offsets: before processing, after processing, or atomically with
    /// the results.
    pub commit_mode: CommitMode,
    /// Whether to count records per key. With `CommitMode::WithResult`, the broker stores the
    /// counts. In the other modes, they are stored on the consumer's disk.
    pub count_by_key: bool,
    /// Whether events are self-contained or the consumer must fetch their details from the
    /// producer.
    pub events: EventStyle,
    /// Handling of records with an unknown version. If `None`, the consumer understands all
    /// versions. A log has no dead-letter queue, so `Fail` behaves like `Stop`.
    pub unknown_version: Option<UnknownVersionPolicy>,
    /// Maximum number of records that the consumer buffers per partition (`max.poll.records`).
    pub max_poll_records: u32,
    /// Distribution of the processing time per record. `None` means zero.
    pub processing_time: Option<Sampler>,
    /// Interval between heartbeats and between retries of unanswered requests.
    pub heartbeat_interval: SimDuration,
    /// Maximum processing time per batch (`max.poll.interval.ms`). A consumer that exceeds this
    /// limit leaves the group, and rejoins after finishing the batch. `None` means unlimited.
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
    /// The parts of an assignment that have arrived, and its generation.
    partial_assignment: (Generation, BTreeMap<u32, Option<u64>>),
    /// Partitions whose batch is ready for processing. The consumer is processing the batch of the
    /// first partition.
    work_queue: VecDeque<u32>,
    /// ID of the last thin event for which the consumer received the details.
    details_received: Option<MessageId>,
    /// Number of processed records per key.
    counts: KeyCounts,
    /// Sequence number of the next `Produce` request.
    next_sequence: u32,
    /// Whether the consumer has left its group because the current batch exceeded the maximum poll
    /// interval.
    has_left: bool,
    /// Whether the consumer has stopped because of an unknown record version or a missing offset.
    has_stopped: bool,
    link: PhantomData<fn() -> Q>,
}

/// The partitions of a consumer, each with its starting offset if the coordinator stores that
/// offset.
type Assignment = Vec<(u32, Option<u64>)>;

/// The consumer's current batch in one partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Batch {
    /// Generation that fetches and commits carry: the group's generation, or the partition leader's
    /// fencing token.
    generation: Generation,
    /// Offset of the first record.
    offset: u64,
    records: Vec<LogRecord>,
    /// Number of records processed so far.
    processed: usize,
    state: BatchState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum BatchState {
    /// Waiting for the partition leader to send the starting offset and a fencing token.
    FetchingOffset,
    /// Waiting for records.
    Polling,
    /// Waiting for the response to the `Produce` request with this ID.
    Producing(MessageId),
    /// Waiting for the response to an offset commit.
    Committing,
    /// Processing the records, or queued for processing.
    Processing,
}

impl Batch {
    /// Creates an empty batch whose offset is unknown. `previous_token` is no longer valid.
    const fn without_offset(previous_token: Generation) -> Self {
        let mut batch = Batch::starting_at(0, previous_token);
        batch.state = BatchState::FetchingOffset;
        batch
    }

    /// Creates the first batch of an assigned partition.
    fn assigned(offset: Option<u64>, generation: Generation) -> Self {
        match offset {
            Some(offset) => Batch::starting_at(offset, generation),
            None => Batch::without_offset(Generation::default()),
        }
    }

    const fn starting_at(offset: u64, generation: Generation) -> Self {
        Batch { generation, offset, records: Vec::new(), processed: 0, state: BatchState::Polling }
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
            partial_assignment: Default::default(),
            work_queue: VecDeque::new(),
            details_received: None,
            counts: KeyCounts::default(),
            next_sequence: 0,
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
                // The consumer may have crashed after it persisted a count but before it reported
                // the count.
                for count in self.counts.iter() {
                    fx.indicate(count.into_event(None));
                }
                self.on_heartbeat(fx);
            }
            Event::Indication(Arrival { from, msg: Either::Right(msg) })
                if from == self.settings.broker =>
            {
                self.on_response(msg, fx)
            }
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

    /// Leaves the group, so that the broker reassigns the partitions without waiting for the
    /// session timeout.
    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        let generation = self.generation;
        fx.send(self.settings.broker, Either::Right(GroupMessage::Leave { generation }));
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
                let node = process.node.named();
                return Err(format!(
                    "{node} holds {record_count} records of p{partition}, but the batch size is \
                     {limit}"
                ));
            }
        }
    }
    Ok(())
}

/// Communication with the broker.
impl<Q: AtLeast<FairLoss>> LogConsumer<Q> {
    fn on_heartbeat(&mut self, fx: &mut impl Effects<Self>) {
        if self.has_left {
            self.request_details(fx)
        } else {
            self.send_heartbeat_and_retry(fx)
        }
        fx.arm(LogConsumerTimer::Heartbeat, self.settings.heartbeat_interval);
    }

    fn on_response(&mut self, msg: GroupMessage, fx: &mut impl Effects<Self>) {
        let is_current = |partition, generation| {
            self.partitions.get(&partition).is_some_and(|batch| batch.generation == generation)
        };
        match msg {
            GroupMessage::Assign { generation, positions } => {
                let assignment = positions.iter().map(|it| (it.partition, Some(it.offset)));
                self.on_assignment(generation, assignment.collect(), fx);
            }
            GroupMessage::SyncGroup { generation, partitions } => {
                let assignment = partitions.iter().map(|partition| (*partition, None));
                self.on_assignment(generation, assignment.collect(), fx);
            }
            GroupMessage::AssignPart { generation, total, partitions } => {
                self.on_assignment_part(generation, total, partitions, fx);
            }
            GroupMessage::OffsetFetchResponse { generation, token, position }
                if generation == self.generation =>
            {
                self.on_offset(token, position, fx)
            }
            GroupMessage::Records { generation, from, records }
                if is_current(from.partition, generation) && !self.has_left =>
            {
                self.on_records(from, records, fx)
            }
            GroupMessage::Committed { generation, end }
                if is_current(end.partition, generation) =>
            {
                self.on_committed(end, fx)
            }
            GroupMessage::Fenced { token, partition }
                if is_current(partition, token) && !self.has_left =>
            {
                self.on_fenced(token, partition, fx)
            }
            GroupMessage::Produced(id) => self.on_produced(id, fx),
            GroupMessage::NoOffset { generation, .. } if generation >= self.generation => {
                fx.mark("offset_missing");
                self.has_stopped = true;
            }
            // Ignore stale responses.
            GroupMessage::OffsetFetchResponse { .. }
            | GroupMessage::Records { .. }
            | GroupMessage::Committed { .. }
            | GroupMessage::Fenced { .. }
            | GroupMessage::NoOffset { .. } => (),
            _ => fx.mark("broker_message_rejected"),
        }
    }

    /// Sends a poll, which also serves as a heartbeat, and retries all pending requests.
    fn send_heartbeat_and_retry(&mut self, fx: &mut impl Effects<Self>) {
        let is_polling =
            |batch: &Batch| matches!(batch.state, BatchState::FetchingOffset | BatchState::Polling);
        let polling = self
            .partitions
            .iter()
            .filter_map(|(partition, batch)| is_polling(batch).then_some(*partition));
        let polling: Vec<u32> = polling.collect();
        if self.settings.has_partition_leaders && !polling.is_empty() {
            self.poll(&[], fx);
        }
        self.poll(&polling, fx);
        for (partition, batch) in &self.partitions {
            match batch.state {
                BatchState::Committing => {
                    self.send_commit(*partition, batch, batch.end_offset(), fx)
                }
                BatchState::Producing(id) => self.send_output(id, *partition, fx),
                _ => (),
            }
        }
        self.request_details(fx);
    }

    /// Fetches from `partitions`. A poll without partitions is only a heartbeat.
    fn poll(&self, partitions: &[u32], fx: &mut impl Effects<Self>) {
        let position = |partition: &u32| PartitionOffset {
            partition: *partition,
            offset: self.partitions[partition].offset,
        };
        let poll = |generation, partitions: &[u32]| GroupMessage::Poll {
            incarnation: self.incarnation,
            generation,
            fetch_positions: partitions.iter().map(position).collect(),
        };
        if partitions.is_empty() {
            return fx.send(self.settings.broker, Either::Right(poll(self.generation, &[])));
        }
        if !self.settings.has_partition_leaders {
            for part in partitions.chunks(LISTED_PARTITIONS_MAX) {
                fx.send(self.settings.broker, Either::Right(poll(self.generation, part)));
            }
            return;
        }
        for &partition in partitions {
            let batch = &self.partitions[&partition];
            let msg = match batch.state {
                BatchState::FetchingOffset => GroupMessage::OffsetFetch {
                    generation: self.generation,
                    partition,
                    previous_token: batch.generation,
                },
                _ => poll(batch.generation, &[partition]),
            };
            fx.send(self.settings.broker, Either::Right(msg));
        }
    }

    /// Applies a cooperative rebalance. The consumer continues its batches in the partitions that
    /// it keeps, and commits its progress in the revoked ones.
    fn on_cooperative_assignment(
        &mut self,
        generation: Generation,
        assignment: Assignment,
        fx: &mut impl Effects<Self>,
    ) {
        self.generation = generation;
        let mut old_batches = mem::take(&mut self.partitions);
        let keep_batch = |(partition, offset): (u32, Option<u64>)| {
            let batch = match (old_batches.remove(&partition), offset) {
                // If another consumer has claimed the partition in the meantime, its leader fences
                // this one.
                (Some(batch), None) => batch,
                // Discard the batch unless the group's offset matches the start or the end of the
                // batch.
                (Some(batch), Some(offset))
                    if [batch.offset, batch.end_offset()].contains(&offset) =>
                {
                    Batch { generation, ..batch }
                }
                _ => Batch::assigned(offset, generation),
            };
            (partition, batch)
        };
        self.partitions = assignment.into_iter().map(keep_batch).collect();
        for (partition, mut batch) in old_batches {
            if !self.settings.has_partition_leaders {
                batch.generation = generation;
            }
            if batch.processed > 0 && self.commits_without_output(partition) {
                self.send_commit(partition, &batch, batch.offset + batch.processed as u64, fx);
            }
        }
        let was_interrupted = self.prune_work_queue();
        // A poll in the new generation also acknowledges the revocation.
        self.send_heartbeat_and_retry(fx);
        if was_interrupted {
            self.restart_processing(fx);
        }
    }

    /// Collects the parts of the newest assignment, and applies it when it is complete.
    fn on_assignment_part(
        &mut self,
        generation: Generation,
        total: u32,
        partitions: Assignment,
        fx: &mut impl Effects<Self>,
    ) {
        let (newest, collected) = &mut self.partial_assignment;
        if generation < *newest || generation <= self.generation {
            return;
        }
        if generation > mem::replace(newest, generation) {
            collected.clear();
        }
        collected.extend(partitions);
        if collected.len() == total as usize {
            let assignment = mem::take(collected).into_iter().collect();
            self.on_assignment(generation, assignment, fx);
        }
    }

    /// Applies a new assignment. In an eager rebalance, the consumer discards all its batches and
    /// resumes from the group's committed offsets.
    fn on_assignment(
        &mut self,
        generation: Generation,
        assignment: Assignment,
        fx: &mut impl Effects<Self>,
    ) {
        if generation <= self.generation {
            return;
        }
        self.has_left = false;
        // A broker restart or a replay can move the group's offsets back. Committing a batch that
        // was fetched earlier could then skip records. A partition leader fences the consumer in
        // these cases.
        let keeps_offsets = self.settings.has_partition_leaders
            || generation.incarnation == self.generation.incarnation
                && generation.rewinds == self.generation.rewinds;
        if self.settings.rebalance == RebalanceProtocol::Cooperative && keeps_offsets {
            return self.on_cooperative_assignment(generation, assignment, fx);
        }
        self.generation = generation;
        let batch = |(partition, offset)| (partition, Batch::assigned(offset, generation));
        self.partitions = assignment.into_iter().map(batch).collect();
        self.work_queue.clear();
        self.restart_processing(fx);
        let assigned_partitions: Vec<u32> = self.partitions.keys().copied().collect();
        if !assigned_partitions.is_empty() {
            self.poll(&assigned_partitions, fx);
        }
    }

    /// Starts fetching from a partition whose leader has granted the consumer's claim.
    fn on_offset(
        &mut self,
        token: Generation,
        position: PartitionOffset,
        fx: &mut impl Effects<Self>,
    ) {
        if let Some(batch) = self.partitions.get_mut(&position.partition)
            && batch.state == BatchState::FetchingOffset
            && token > batch.generation
        {
            *batch = Batch::starting_at(position.offset, token);
            self.poll(&[position.partition], fx);
        }
    }

    /// Discards the batch of a partition and claims the partition again.
    fn on_fenced(&mut self, token: Generation, partition: u32, fx: &mut impl Effects<Self>) {
        self.partitions.insert(partition, Batch::without_offset(token));
        self.poll(&[partition], fx);
        if self.prune_work_queue() {
            self.restart_processing(fx);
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
        // Ignore duplicate responses. The records may start after the requested offset if retention
        // or compaction has removed some.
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
        let batch = &self.partitions[&partition];
        self.send_commit(partition, batch, batch.end_offset(), fx);
    }

    /// Sends an offset commit for the records of `batch` before the offset `end`.
    fn send_commit(&self, partition: u32, batch: &Batch, end: u64, fx: &mut impl Effects<Self>) {
        let offset = batch.offset;
        let msg = GroupMessage::Commit {
            generation: batch.generation,
            from: PartitionOffset { partition, offset },
            end,
        };
        fx.send(self.settings.broker, Either::Right(msg));
    }

    /// Returns whether the consumer must write the output of `partition` to the next topic in a
    /// separate request. With `CommitMode::WithResult`, the broker writes the output atomically
    /// with the offset.
    fn produces_output(&self, partition: u32) -> bool {
        self.settings.commit_mode != CommitMode::WithResult
            && self.settings.groups.output_partition(partition).is_some()
    }

    /// Returns whether a commit is the next step after processing records of `partition`.
    fn commits_without_output(&self, partition: u32) -> bool {
        self.settings.commit_mode != CommitMode::BeforeProcessing
            && !self.produces_output(partition)
    }

    /// Starts writing the processed batch of `partition` to the next topic.
    fn produce(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        let producer = ProducerId { node: fx.me(), incarnation: self.incarnation, queue: 0 };
        let id = MessageId { producer, seq: self.next_sequence };
        self.next_sequence += 1;
        if let Some(batch) = self.partitions.get_mut(&partition) {
            batch.state = BatchState::Producing(id);
            self.send_output(id, partition, fx);
        }
    }

    fn send_output(&self, id: MessageId, input_partition: u32, fx: &mut impl Effects<Self>) {
        if let Some(partition) = self.settings.groups.output_partition(input_partition) {
            let records = self.partitions[&input_partition].records.iter();
            let records = records
                .filter(|record| self.version_policy(record.version).is_none())
                .cloned()
                .collect();
            fx.send(
                self.settings.broker,
                Either::Right(GroupMessage::Produce { id, partition, records }),
            );
        }
    }

    fn on_produced(&mut self, id: MessageId, fx: &mut impl Effects<Self>) {
        let mut batches = self.partitions.iter();
        if let Some((&partition, _)) =
            batches.find(|(_, batch)| batch.state == BatchState::Producing(id))
        {
            self.finish_batch(partition, fx);
        }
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

    /// Removes the discarded batches from the work queue. Returns `true` if that includes the batch
    /// being processed.
    fn prune_work_queue(&mut self) -> bool {
        let current_partition = self.work_queue.front().copied();
        let is_processing = |batch: &Batch| batch.state == BatchState::Processing;
        self.work_queue
            .retain(|partition| self.partitions.get(partition).is_some_and(is_processing));
        current_partition != self.work_queue.front().copied()
    }

    /// Abandons the record being processed and continues with the first batch in the work queue.
    fn restart_processing(&mut self, fx: &mut impl Effects<Self>) {
        self.reset_poll_timer(fx);
        fx.disarm(LogConsumerTimer::ProcessingDone);
        self.process(fx);
    }

    /// Restarts the maximum poll interval for the first batch in the work queue, or cancels the
    /// timer if the queue is empty.
    fn reset_poll_timer(&self, fx: &mut impl Effects<Self>) {
        match self.settings.max_poll_interval {
            Some(limit) if !self.work_queue.is_empty() => {
                fx.arm(LogConsumerTimer::PollTimeout, limit)
            }
            Some(_) => fx.disarm(LogConsumerTimer::PollTimeout),
            None => (),
        }
    }

    /// Leaves the group after the maximum poll interval has elapsed. The consumer keeps processing
    /// its current batch.
    fn on_poll_timeout(&mut self, fx: &mut impl Effects<Self>) {
        fx.mark("poll_overdue");
        self.has_left = true;
        let generation = self.generation;
        let msg = Either::Right(GroupMessage::Leave { generation });
        fx.send(self.settings.broker, msg);
    }

    /// Rejoins the group after finishing a batch that exceeded the maximum poll interval. The
    /// consumer's partitions have already been reassigned, so the broker rejects the batch's
    /// commit.
    fn rejoin(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        if self.produces_output(partition) {
            self.produce(partition, fx);
        }
        if self.commits_without_output(partition) {
            if self.settings.has_partition_leaders {
                // The partition leader has not received the `Leave` message, so the consumer
                // rejects its own commit.
                fx.mark("commit_rejected")
            } else {
                self.commit(partition, fx)
            }
        }
        self.has_left = false;
        self.partitions.clear();
        self.work_queue.clear();
        // Reset the generation so that the broker sends an assignment even if the `Leave` message
        // was lost.
        self.generation = Generation::default();
        self.poll(&[], fx);
    }

    /// Processes the batches in the work queue until the consumer must wait for a timer or for the
    /// details of an event.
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
                if self.produces_output(partition) {
                    self.produce(partition, fx)
                } else {
                    self.finish_batch(partition, fx)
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
            fx.send(id.producer.node, Either::Left(ProducerMessage::DetailsRequest(id)));
        }
    }

    /// Finishes processing the current record. With `CommitMode::WithResult`, the record takes
    /// effect later, when the broker writes the commit.
    fn finish_record(&mut self, fx: &mut impl Effects<Self>) {
        let Some(partition) = self.work_queue.front().copied() else {
            return;
        };
        let Some(batch) = self.partitions.get(&partition) else {
            return;
        };
        let offset = batch.offset + batch.processed as u64;
        let Some(LogRecord { id, key, version, .. }) = batch.records.get(batch.processed).cloned()
        else {
            return;
        };
        let version_policy = self.version_policy(version);
        if version_policy.is_some() {
            fx.mark("version_unknown");
        }
        if let Some(UnknownVersionPolicy::Stop | UnknownVersionPolicy::Fail) = version_policy {
            self.has_stopped = true;
            return;
        }
        self.partitions.entry(partition).and_modify(|batch| batch.processed += 1);
        if version_policy.is_none() && self.settings.commit_mode != CommitMode::WithResult {
            let group = self.settings.groups.group_of(fx.me());
            let new_counts =
                self.counts.incremented(group, self.settings.count_by_key.then_some(&key));
            for count in new_counts.iter() {
                self.counts.apply(count.clone());
                fx.persist(count.clone());
                fx.indicate(count.into_event(None));
            }
            let id = id.for_group(group);
            let position = PartitionOffset { partition, offset };
            fx.indicate(MessageEvent::Read { id, key, position, transaction: None });
        }
    }

    /// Returns the policy for a record with this version, or `None` if the consumer supports the
    /// version.
    fn version_policy(&self, version: u32) -> Option<UnknownVersionPolicy> {
        // Each restart upgrades the consumer to the next release.
        let release = self.incarnation + 1;
        if version > release { self.settings.unknown_version } else { None }
    }

    /// Commits a batch whose results are written, unless it was committed before processing.
    fn finish_batch(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        match self.settings.commit_mode {
            CommitMode::BeforeProcessing => self.poll_next_batch(partition, fx),
            CommitMode::AfterProcessing | CommitMode::WithResult => self.commit(partition, fx),
        }
    }

    /// Advances past the finished batch and polls for the next one.
    fn poll_next_batch(&mut self, partition: u32, fx: &mut impl Effects<Self>) {
        if let Some(batch) = self.partitions.get_mut(&partition) {
            *batch = Batch::starting_at(batch.end_offset(), batch.generation);
            self.poll(&[partition], fx);
        }
    }
}
