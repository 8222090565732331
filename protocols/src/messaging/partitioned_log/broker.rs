//! The broker of a partitioned log. It stores records and committed offsets, and coordinates consumer groups.
//!
//! Source: Kreps, Narkhede and Rao 2011; Kafka's group protocol (KIP-62), idempotent producers and transactions
//! (KIP-98). Requires fair-loss links.
//!
//! Cost without failures: one disk write and one confirm per record, and the same per offset commit.
//!
//! Fault model: crash-recovery.
//!
//! Limitations: a consumer whose session times out loses its partitions, even if it is still processing records.
//! Records with the same key stay in order only if they are partitioned by key.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use core::marker::PhantomData;

use macros::payload;
use sim_core::kernel::prelude::*;
use sim_core::kernel::text::Text;
use sim_core::kernel::wire;

use super::counts::{KeyCount, KeyCounts};
use super::group::{ConsumerGroups, Generation, GroupState, RebalanceProtocol};
use super::message::{CommitMode, GroupMessage, Message};
use super::offsets::OffsetReset;
use super::partition::{LogRecord, Partition};
use super::retention::Retention;
use super::store::{LogChange, LogStore};
use crate::messaging::{
    ConfirmStatus, Durability, IndicationOnly, MessageEvent, MessageId, Messaging, PartitionOffset,
    ProducerMessage, Publish, Replay, version,
};

/// A strategy for assigning records to partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum Partitioner {
    /// By the hash of the record's key.
    ByKey,
    /// In round-robin order.
    RoundRobin,
}

/// The settings of a log broker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BrokerSettings {
    /// Number of partitions, at least 1.
    pub partitions: u32,
    /// Strategy for assigning records to partitions.
    pub partitioner: Partitioner,
    /// Whether to deduplicate records that a producer retransmits.
    pub idempotent: bool,
    /// Durability of a confirmed record.
    pub durability: Durability,
    /// Consumer groups that read the log.
    pub groups: ConsumerGroups,
    /// Starting position for a group without a valid committed offset (`auto.offset.reset`).
    pub offset_reset: OffsetReset,
    /// When consumers commit offsets: before processing, after processing, or atomically with the results.
    pub commit_mode: CommitMode,
    /// Whether the result of processing is a count of the records per key.
    pub count_by_key: bool,
    /// Maximum number of records per partition in one response (`max.poll.records`).
    pub max_poll_records: u32,
    /// Rebalance protocol.
    pub rebalance: RebalanceProtocol,
    /// Retention and compaction settings.
    pub retention: Retention,
    /// Capacity limits.
    pub limits: LogLimits,
    /// Time without a poll after which a consumer is removed from its group (`session.timeout.ms`). Measured on the
    /// broker's monotonic clock.
    pub session_timeout: SimDuration,
}

/// The capacity limits of a log. The broker rejects records that would exceed them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct LogLimits {
    /// Maximum size of the whole log, in bytes. `None` means unlimited.
    pub max_bytes: Option<u64>,
    /// Maximum number of records by which the slowest group may lag in any partition. `None` means unlimited.
    pub max_lag: Option<u32>,
}

/// The session timeout of a group member.
#[payload(Copy)]
#[display("session timeout {_0}")]
pub struct SessionTimer(pub NodeId);

/// The broker of a partitioned log, over links with the guarantee `Q`.
///
/// Marks:
/// * `rebalanced`: a group rebalanced.
/// * `offset_reset_to_latest`: a group without a committed offset skipped the existing records.
/// * `commit_rejected`: the broker rejected a commit from a stale generation.
/// * `broker_message_rejected`: the broker received an unexpected message.
///
/// Gauges: `lag` is the consumer lag. `log_bytes` is the size of the log, and is reported only if a disk limit,
/// retention or compaction is configured.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Broker<Q> {
    settings: BrokerSettings,
    /// Contents of the log. If the log is durable, the disk holds the same state.
    store: LogStore,
    groups: BTreeMap<u8, GroupState>,
    /// Offsets of the fetches that are waiting for new records, by group and partition.
    pending_fetches: BTreeMap<(u8, u32), u64>,
    /// Last reported value of the `lag` gauge.
    reported_lag: Option<u64>,
    /// Last reported value of the `log_bytes` gauge.
    reported_bytes: Option<u64>,
    link: PhantomData<fn() -> Q>,
}

impl<Q> Broker<Q> {
    /// Creates a broker with an empty log.
    #[must_use]
    pub fn new(settings: BrokerSettings) -> Self {
        Broker {
            settings,
            store: LogStore::default(),
            groups: BTreeMap::new(),
            pending_fetches: BTreeMap::new(),
            reported_lag: None,
            reported_bytes: None,
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Broker<Q> {
    type Offers = IndicationOnly<Messaging>;
    type Needs = Link<Message, Q>;
    type Timer = SessionTimer;
    type Disk = LogStore;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                let new_group = || GroupState::new(self.settings.rebalance, boot.incarnation);
                let groups = self.settings.groups.numbers();
                self.groups = groups
                    .map(|group_number| (group_number, new_group()))
                    .collect();
                self.store = boot.disk;
                if self.settings.commit_mode == CommitMode::WithResult && boot.incarnation > 0 {
                    // The broker may have crashed after it persisted a result but before it reported the result. Only
                    // the last commit in each partition can be affected, because a consumer waits for each commit to
                    // be confirmed. Report those results again.
                    fx.indicate(MessageEvent::TookOver(boot.incarnation));
                    Self::report_results(self.store.last_results(), fx);
                    Self::report_counts(self.store.counts(), fx);
                }
            }
            Event::Request(never) => match never {},
            Event::Indication(Arrival { from, msg }) => match msg {
                Either::Left(ProducerMessage::Publish { id, publish })
                    if id.producer.node == from =>
                {
                    self.on_publish(id, vec![(id, publish)], fx);
                }
                Either::Left(ProducerMessage::Batch { id, messages })
                    if messages.iter().all(|(id, _)| id.producer.node == from) =>
                {
                    self.on_publish(id, messages, fx);
                }
                Either::Left(ProducerMessage::Replay { id, replay })
                    if id.producer.node == from =>
                {
                    self.on_replay(id, replay, fx);
                }
                Either::Right(GroupMessage::Poll {
                    incarnation,
                    generation,
                    fetch_positions: positions,
                }) => self.on_poll(from, incarnation, generation, &positions, fx),
                Either::Right(GroupMessage::Leave { generation }) => {
                    let group_number = self.settings.groups.group_of(from);
                    if generation == self.group(group_number).generation() {
                        fx.disarm(SessionTimer(from));
                        self.on_leave(from, fx);
                    }
                }
                Either::Right(GroupMessage::Commit {
                    generation,
                    from: position,
                    end: end_offset,
                }) => self.on_commit(from, generation, position, end_offset, fx),
                _ => fx.mark("broker_message_rejected"),
            },
            Event::Timer(SessionTimer(member)) => self.on_leave(member, fx),
        }
        let retention = &self.settings.retention;
        self.write(retention.clean(&self.store, self.settings.groups, fx), fx);
        let lag = self.store.lag(self.settings.groups);
        if self.reported_lag.replace(lag) != Some(lag) {
            fx.gauge("lag", lag);
        }
        if self.settings.limits.max_bytes.is_some() || self.settings.retention.is_enabled() {
            let bytes = self.store.bytes();
            if self.reported_bytes.replace(bytes) != Some(bytes) {
                fx.gauge("log_bytes", bytes);
            }
        }
    }
}

impl<Q> Broker<Q> {
    /// Returns the members of all consumer groups.
    pub(super) fn members(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.groups.values().flat_map(GroupState::members)
    }

    fn group(&mut self, group_number: u8) -> &mut GroupState {
        self.groups.entry(group_number).or_default()
    }
}

/// Handlers for producer requests.
impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Appends a batch in one atomic write, or rejects the whole batch if it exceeds a limit. If `idempotent` is set,
    /// duplicate records are skipped.
    fn on_publish(
        &mut self,
        id: MessageId,
        mut messages: Vec<(MessageId, Publish)>,
        fx: &mut impl Effects<Self>,
    ) {
        if self.settings.idempotent {
            messages.retain(|(id, _)| !self.store.has_accepted(*id));
        }
        let appended = self.store.appended_count();
        let records = (appended..).zip(messages).map(|(sequence, (id, publish))| {
            let version = version(&publish);
            let body = publish.body();
            let key = publish.key;
            let partition = self.partition_for(&key, sequence);
            let record = LogRecord {
                id,
                key,
                version,
                body,
            };
            (partition, record)
        });
        let records: Vec<(u32, LogRecord)> = records.collect();
        if !self.has_capacity(&records) {
            return Self::confirm(id, ConfirmStatus::Rejected, fx);
        }
        if self.settings.groups.count > 1 {
            for (_, LogRecord { id, .. }) in &records {
                let groups = self.settings.groups.numbers();
                let queue = |group| id.for_group(group).producer.queue;
                let (id, queues) = (*id, groups.map(queue).collect());
                fx.indicate(MessageEvent::Routed { id, queues });
            }
        }
        let mut partitions: Vec<u32> = records.iter().map(|(partition, _)| *partition).collect();
        let timestamp = self.settings.retention.max_age.is_some();
        let timestamp = timestamp.then(|| LogChange::Timestamp(fx.now()));
        let appended = records
            .into_iter()
            .map(|(partition, record)| LogChange::Appended(partition, record));
        self.write(timestamp.into_iter().chain(appended).collect(), fx);
        partitions.sort();
        partitions.dedup();
        for partition in partitions {
            for group in self.settings.groups.numbers() {
                if let Some(offset) = self.pending_fetches.remove(&(group, partition)) {
                    self.serve_fetch(group, PartitionOffset { partition, offset }, fx);
                }
            }
        }
        Self::confirm(id, ConfirmStatus::Accepted, fx);
    }

    /// Returns the partition for a record. `sequence` is the number of records appended before it, across all
    /// partitions.
    fn partition_for(&self, key: &Text, sequence: u64) -> u32 {
        let partition = match self.settings.partitioner {
            Partitioner::ByKey => hash(key.as_str()),
            Partitioner::RoundRobin => sequence,
        } % u64::from(self.settings.partitions.max(1));
        u32::try_from(partition).unwrap_or(0)
    }

    fn has_capacity(&self, records: &[(u32, LogRecord)]) -> bool {
        let LogLimits { max_bytes, max_lag } = self.settings.limits;
        let bytes = records
            .iter()
            .map(|(_, record)| wire::size(record) as u64)
            .sum::<u64>();
        max_bytes.is_none_or(|max_bytes| self.store.bytes() + bytes <= max_bytes)
            && max_lag.is_none_or(|max_lag| {
                let mut added: BTreeMap<u32, u64> = BTreeMap::new();
                for (partition, _) in records {
                    *added.entry(*partition).or_default() += 1;
                }
                let mut additions = added.iter();
                additions.all(|(partition, added)| {
                    self.store.partition_lag(self.settings.groups, *partition) + added
                        <= u64::from(max_lag)
                })
            })
    }

    fn on_replay(&mut self, id: MessageId, replay: Replay, fx: &mut impl Effects<Self>) {
        if !self.store.has_accepted(id) {
            fx.indicate(MessageEvent::Replayed(replay));
            let mut changes = vec![LogChange::Replayed { id, replay }];
            if replay.start_offset == 0 {
                // A replay from offset 0 resets the counts of the affected groups.
                let counts = self.store.counts().iter();
                let counts = counts.filter(|count| replay.applies_to(count.group));
                changes.extend(
                    counts.map(|count| LogChange::CountUpdated(KeyCount { count: 0, ..count })),
                );
            }
            self.write(changes, fx);
            Self::report_counts(self.store.counts(), fx);
            let groups = self.settings.groups.numbers();
            for group in groups.filter(|group| replay.applies_to(*group)) {
                self.group(group).rewind();
                self.rebalance(group, fx);
            }
        }
        Self::confirm(id, ConfirmStatus::Accepted, fx);
    }

    fn confirm(id: MessageId, status: ConfirmStatus, fx: &mut impl Effects<Self>) {
        let msg = ProducerMessage::Confirm { id, status };
        fx.send(id.producer.node, Either::Left(msg));
    }

    /// Applies `changes` to the log atomically, and persists them if the log is durable.
    fn write(&mut self, mut changes: Vec<LogChange>, fx: &mut impl Effects<Self>) {
        let change = match changes.len() {
            0 => return,
            1 => changes.remove(0),
            _ => LogChange::Batch(changes),
        };
        if self.settings.durability == Durability::OnDisk {
            fx.persist(change.clone());
        }
        self.store.apply(change);
    }
}

/// Handlers for consumer requests.
impl<Q: AtLeast<FairLoss>> Broker<Q> {
    fn on_poll(
        &mut self,
        member: NodeId,
        incarnation: u32,
        generation: Generation,
        positions: &[PartitionOffset],
        fx: &mut impl Effects<Self>,
    ) {
        // Ignore a poll from an earlier incarnation, because such a poll does not show that the current incarnation is
        // alive.
        let group_number = self.settings.groups.group_of(member);
        let group = self.group(group_number);
        if group.is_stale_incarnation(member, incarnation) {
            return;
        }
        fx.arm(SessionTimer(member), self.settings.session_timeout);
        let group = self.group(group_number);
        if group.join(member, incarnation) {
            return self.rebalance(group_number, fx);
        }
        if generation != group.generation() {
            return self.send_assignment(group_number, member, fx);
        }
        if group.complete_revocation(member) {
            group.bump_generation();
            return self.send_assignments(group_number, fx);
        }
        for position in positions {
            if self.group(group_number).owner(position.partition) == Some(member) {
                self.serve_fetch(group_number, *position, fx);
            }
        }
    }

    /// Removes a member and rebalances its group. Called when the member's session times out or the member exceeds the
    /// maximum poll interval.
    fn on_leave(&mut self, member: NodeId, fx: &mut impl Effects<Self>) {
        let group_number = self.settings.groups.group_of(member);
        self.group(group_number).leave(member);
        self.rebalance(group_number, fx);
    }

    /// Sends the records starting at `from` to the partition's owner in `group`. If there are none, the fetch stays
    /// pending until a record is appended.
    fn serve_fetch(&mut self, group: u8, from: PartitionOffset, fx: &mut impl Effects<Self>) {
        let stored_partition = self.store.partition(from.partition);
        // If retention has deleted the requested offset, apply the offset reset policy.
        let fetch_offset = match stored_partition {
            Some(partition) if from.offset < partition.start_offset() => {
                match self.reset_offset(group, from.partition, fx) {
                    Some(offset) => offset,
                    None => return self.rebalance(group, fx),
                }
            }
            _ => from.offset,
        };
        let fetched = stored_partition
            .map(|partition| partition.fetch(fetch_offset, self.settings.max_poll_records));
        let (offset, records) = fetched.unwrap_or_default();
        if records.is_empty() {
            self.pending_fetches
                .insert((group, from.partition), fetch_offset);
        } else if let Some(owner) = self.group(group).owner(from.partition) {
            let generation = self.group(group).generation();
            let msg = GroupMessage::Records {
                generation,
                from: PartitionOffset { offset, ..from },
                records,
            };
            fx.send(owner, Either::Right(msg));
        }
    }

    /// Handles an offset commit. The commit takes effect only if it comes from the partition's owner in the current
    /// generation and continues from the last committed offset.
    fn on_commit(
        &mut self,
        member: NodeId,
        generation: Generation,
        from: PartitionOffset,
        end_offset: u64,
        fx: &mut impl Effects<Self>,
    ) {
        let group_number = self.settings.groups.group_of(member);
        let group = self.group(group_number);
        if generation != group.generation() || group.owner(from.partition) != Some(member) {
            return fx.mark("commit_rejected");
        }
        let committed = self.store.committed_offset(group_number, from.partition);
        let committed_position = PartitionOffset {
            offset: committed,
            ..from
        };
        // A commit may start after the committed offset in two cases: the skipped range has no retained records, or
        // the offset reset policy chose the starting position.
        let started_from_reset = self.settings.offset_reset != OffsetReset::Earliest
            && self
                .store
                .resume_offset(group_number, from.partition)
                .is_none();
        let is_contiguous = started_from_reset
            || self
                .store
                .read(committed_position, from.offset)
                .next()
                .is_none();
        let end = self
            .store
            .partition(from.partition)
            .map_or(0, Partition::end_offset);
        let end_offset = end_offset.min(end);
        if is_contiguous && end_offset > committed {
            let offset = from.offset.max(committed);
            let from = PartitionOffset { offset, ..from };
            if self.settings.commit_mode == CommitMode::WithResult {
                let records = self.store.read(from, end_offset);
                let new_counts = records.filter(|_| self.settings.count_by_key);
                let new_counts = new_counts.map(|(_, record)| &record.key);
                let new_counts = self.store.counts().incremented(group_number, new_counts);
                let mut changes = vec![LogChange::Committed(group_number, from, end_offset)];
                changes.extend(new_counts.iter().map(LogChange::CountUpdated));
                self.write(changes, fx);
                let records = self.store.read(from, end_offset);
                Self::report_results(
                    records.map(|(position, record)| (group_number, position, record)),
                    fx,
                );
                Self::report_counts(&new_counts, fx);
            } else {
                self.write(
                    vec![LogChange::Committed(group_number, from, end_offset)],
                    fx,
                );
            }
        }
        let end_offset = PartitionOffset {
            offset: self
                .store
                .committed_offset(group_number, from.partition)
                .min(end_offset),
            ..from
        };
        let msg = GroupMessage::Committed {
            generation,
            end: end_offset,
        };
        fx.send(member, Either::Right(msg));
    }

    /// Reports `records` as processed. Their results must already have been written.
    fn report_results<'a>(
        records: impl Iterator<Item = (u8, PartitionOffset, &'a LogRecord)>,
        fx: &mut impl Effects<Self>,
    ) {
        for (group, position, LogRecord { id, key, .. }) in records {
            let (id, key) = (id.for_group(group), key.clone());
            fx.indicate(MessageEvent::Read { id, key, position });
        }
    }

    /// Reports per-key counts that have been written.
    fn report_counts(counts: &KeyCounts, fx: &mut impl Effects<Self>) {
        for count in counts.iter() {
            fx.indicate(count.into());
        }
    }

    /// Reassigns a group's partitions after the group's membership or offsets have changed.
    fn rebalance(&mut self, group_number: u8, fx: &mut impl Effects<Self>) {
        fx.mark("rebalanced");
        let partitions = self.settings.partitions;
        self.group(group_number).assign_partitions(partitions);
        self.send_assignments(group_number, fx);
    }

    /// Cancels a group's pending fetches and sends each member its assignment.
    fn send_assignments(&mut self, group_number: u8, fx: &mut impl Effects<Self>) {
        self.pending_fetches
            .retain(|(group, _), _| *group != group_number);
        let members: Vec<NodeId> = self.group(group_number).members().collect();
        for member in members {
            self.send_assignment(group_number, member, fx);
        }
    }

    /// Sends a member its assigned partitions and their starting offsets. Sends `NoOffset` instead if any of those
    /// partitions has no valid offset.
    fn send_assignment(&self, group_number: u8, member: NodeId, fx: &mut impl Effects<Self>) {
        let group = &self.groups[&group_number];
        let generation = group.generation();
        let mut positions = Vec::new();
        for partition in group.assignment(member) {
            let offset = self.store.resume_offset(group_number, partition);
            let Some(offset) = offset.or_else(|| self.reset_offset(group_number, partition, fx))
            else {
                let msg = GroupMessage::NoOffset {
                    generation,
                    partition,
                };
                return fx.send(member, Either::Right(msg));
            };
            positions.push(PartitionOffset { partition, offset });
        }
        let msg = GroupMessage::Assign {
            generation,
            positions,
        };
        fx.send(member, Either::Right(msg));
    }

    /// Returns the starting offset for a group without a valid committed offset in `partition`. Returns `None` if the
    /// policy is `OffsetReset::None` and no replay has set an offset.
    fn reset_offset(&self, group: u8, partition: u32, fx: &mut impl Effects<Self>) -> Option<u64> {
        let stored_partition = self.store.partition(partition);
        match (
            self.settings.offset_reset,
            self.store.replay_start(group, partition),
        ) {
            (OffsetReset::Earliest, _) => Some(stored_partition.map_or(0, Partition::start_offset)),
            (_, Some(offset)) => Some(offset),
            (OffsetReset::Latest, None) => {
                fx.mark("offset_reset_to_latest");
                Some(stored_partition.map_or(0, Partition::end_offset))
            }
            (OffsetReset::None, None) => None,
        }
    }
}

/// Hashes a key with FNV-1a, so that the key maps to the same partition in every build.
fn hash(key: &str) -> u64 {
    key.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
