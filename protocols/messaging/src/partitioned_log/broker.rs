//! The broker of a partitioned log. It stores records and committed offsets, and coordinates
//! consumer groups.
//!
//! Source: Kreps, Narkhede and Rao 2011; Kafka's group protocol (KIP-62), idempotent producers and
//! transactions (KIP-98). Requires fair-loss links.
//!
//! Cost without failures: one disk write and one confirm per record, and the same per offset
//! commit.
//!
//! Fault model: crash-recovery.
//!
//! Limitations: a consumer whose session times out loses its partitions, even if it is still
//! processing records. Records with the same key stay in order only if they are partitioned by key.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use core::marker::PhantomData;

use crate::TransactionId;
use kernel::prelude::*;
use kernel::wire;
use macros::payload;

use super::counts::KeyCounts;
use super::fencing::Claims;
use super::group::{ConsumerGroups, Generation, GroupState, RebalanceProtocol};
use super::message::{CommitMode, GroupMessage, Message};
use super::offsets::OffsetReset;
use super::partition::{LogRecord, Partition};
use super::partitioner::Partitioner;
use super::retention::Retention;
use super::store::{LogChange, LogStore};
use crate::{
    ConfirmStatus, Durability, IndicationOnly, MessageEvent, MessageId, Messaging, PartitionOffset,
    ProducerMessage, Publish, Replay, version,
};

/// The settings of a log broker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BrokerSettings {
    /// The only partition that this broker leads, or `None` if it stores all partitions. The leader
    /// of partition 0 coordinates the consumer groups. In a pipeline, a broker leads the
    /// corresponding partition of every topic.
    pub partition: Option<u32>,
    /// Strategy for assigning records to partitions.
    pub partitioner: Partitioner,
    /// Whether to deduplicate records that a producer retransmits.
    pub idempotent: bool,
    /// Durability of a confirmed record.
    pub durability: Durability,
    /// Topics, and the consumer groups that read them.
    pub groups: ConsumerGroups,
    /// Starting position for a group without a valid committed offset (`auto.offset.reset`).
    pub offset_reset: OffsetReset,
    /// When consumers commit offsets: before processing, after processing, or atomically with the
    /// results.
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
    /// Time without a poll after which a consumer is removed from its group (`session.timeout.ms`).
    /// Measured on the broker's monotonic clock.
    pub session_timeout: SimDuration,
}

/// The capacity limits of a log. The broker rejects records from producers that would exceed them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct LogLimits {
    /// Maximum size of the whole log, in bytes. `None` means unlimited.
    pub max_bytes: Option<u64>,
    /// Maximum number of records by which the slowest group may lag in any partition. `None` means
    /// unlimited.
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
/// * `offset_reset_to_latest`: a group whose committed offset was missing or out of range skipped
///   the existing records.
/// * `commit_rejected`: the broker rejected a commit from a stale generation.
/// * `broker_message_rejected`: the broker received an unexpected message.
///
/// Gauges: `lag` is the consumer lag. `log_bytes` is the size of the log, and is reported only if a
/// disk limit, retention or compaction is configured.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Broker<Q> {
    settings: BrokerSettings,
    /// Contents of the log. If the log is durable, the disk holds the same state.
    store: LogStore,
    groups: BTreeMap<u8, GroupState>,
    /// Owners of the partition, if this broker leads only one.
    claims: Claims,
    /// Offsets of the fetches that are waiting for new records, by group and partition.
    pending_fetches: BTreeMap<(u8, u32), u64>,
    last_transaction: TransactionId,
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
            claims: Claims::default(),
            pending_fetches: BTreeMap::new(),
            last_transaction: TransactionId::default(),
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
                self.groups = groups.map(|group_number| (group_number, new_group())).collect();
                self.claims = Claims::new(boot.incarnation);
                let is_recovery = boot.is_recovery();
                self.store = boot.disk;
                self.last_transaction = TransactionId { epoch: boot.incarnation, seq: 0 };
                if self.settings.commit_mode == CommitMode::WithResult && is_recovery {
                    // The broker may have crashed after it persisted a result but before it
                    // reported the result. Only the last commit in each partition can be affected,
                    // because a consumer waits for each commit to be confirmed. Report those
                    // results again.
                    fx.indicate(MessageEvent::TookOver {
                        epoch: boot.incarnation,
                        partition: self.settings.partition,
                    });
                    self.report_results(self.store.last_results(), fx);
                    self.report_counts(self.store.counts(), fx);
                }
            }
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
                }) => match (self.settings.partition, &positions[..]) {
                    (Some(_), [position]) => self.on_fetch(from, generation, *position, fx),
                    _ => self.on_poll(from, incarnation, generation, &positions, fx),
                },
                Either::Right(GroupMessage::OffsetFetch {
                    generation,
                    partition,
                    previous_token,
                }) => self.on_offset_fetch(from, generation, partition, previous_token, fx),
                Either::Right(GroupMessage::Produce { id, partition, records })
                    if id.producer.node == from =>
                {
                    self.on_produce(id, partition, records, fx)
                }
                Either::Right(GroupMessage::Leave { generation }) => {
                    let group_number = self.settings.groups.group_of(from);
                    if self.group(group_number).was_member_in(from, generation) {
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

    /// Returns the member that may fetch and commit in a partition, and the generation that its
    /// requests must carry.
    fn owner(&self, group_number: u8, partition: u32) -> Option<(NodeId, Generation)> {
        if self.settings.partition.is_some() {
            return self.claims.owner(group_number);
        }
        let group = self.groups.get(&group_number)?;
        Some((group.owner(partition)?, group.generation()))
    }
}

/// Handlers for producer requests.
impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Appends a batch in one atomic write, or rejects the whole batch if it exceeds a limit. If
    /// `idempotent` is set, duplicate records are skipped.
    fn on_publish(
        &mut self,
        id: MessageId,
        mut messages: Vec<(MessageId, Publish)>,
        fx: &mut impl Effects<Self>,
    ) {
        if self.settings.idempotent {
            messages.retain(|(id, _)| !self.store.has_accepted(*id));
        }
        let partitioner = self.settings.partitioner;
        let partitions = self.settings.groups.partitions;
        let appended = self.store.appended_count(partitions);
        let records = (appended..).zip(messages).map(|(sequence, (id, publish))| {
            let version = version(&publish);
            let body = publish.body();
            let key = publish.key;
            let partition = self
                .settings
                .partition
                .unwrap_or_else(|| partitioner.partition(&key, sequence, partitions));
            let record = LogRecord { id, key, version, body };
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
                let id = *id;
                let queues = groups.map(queue).collect();
                fx.indicate(MessageEvent::Routed { id, queues });
            }
        }
        self.append(records, Vec::new(), fx);
        Self::confirm(id, ConfirmStatus::Accepted, fx);
    }

    /// Appends the output of a pipeline stage. If `idempotent` is set, a retransmission is only
    /// confirmed.
    fn on_produce(
        &mut self,
        id: MessageId,
        partition: u32,
        records: Vec<LogRecord>,
        fx: &mut impl Effects<Self>,
    ) {
        if !(self.settings.idempotent && self.store.has_accepted(id)) {
            let records = records.into_iter().map(|record| (partition, record));
            self.append(records.collect(), vec![LogChange::Produced(id)], fx);
        }
        fx.send(id.producer.node, Either::Right(GroupMessage::Produced(id)));
    }

    /// Writes `changes` and appends `records` atomically, then serves the fetches that were waiting
    /// for the records.
    fn append(
        &mut self,
        records: Vec<(u32, LogRecord)>,
        mut changes: Vec<LogChange>,
        fx: &mut impl Effects<Self>,
    ) {
        let mut partitions: Vec<u32> = records.iter().map(|(partition, _)| *partition).collect();
        if self.settings.retention.max_age.is_some() && !records.is_empty() {
            changes.push(LogChange::Timestamp(fx.now()));
        }
        let appended =
            records.into_iter().map(|(partition, record)| LogChange::Appended(partition, record));
        changes.extend(appended);
        self.write(changes, fx);
        partitions.sort();
        partitions.dedup();
        for partition in partitions {
            for group in self.settings.groups.numbers() {
                if let Some(offset) = self.pending_fetches.remove(&(group, partition)) {
                    self.serve_fetch(group, PartitionOffset { partition, offset }, fx);
                }
            }
        }
    }

    fn has_capacity(&self, records: &[(u32, LogRecord)]) -> bool {
        let LogLimits { max_bytes, max_lag } = self.settings.limits;
        let bytes = records.iter().map(|(_, record)| wire::size(record) as u64).sum::<u64>();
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
            let partition = self.settings.partition;
            fx.indicate(MessageEvent::ReplayReceived { id, replay, partition });
            let mut changes = vec![LogChange::Replayed { id, replay }];
            let has_counts = self.store.counts().iter().any(|count| replay.applies_to(count.group));
            if replay.start_offset == 0 && has_counts {
                changes.push(LogChange::CountsReset(replay));
            }
            self.write(changes, fx);
            // An output waits only for the writes before it, and the write of a deposed leader
            // never commits.
            fx.indicate(MessageEvent::Replayed { id, replay, partition });
            self.report_counts(self.store.counts(), fx);
            let groups = self.settings.groups.numbers();
            for group in groups.filter(|group| replay.applies_to(*group)) {
                if self.settings.partition.is_none() {
                    self.group(group).rewind();
                }
                self.invalidate_positions(group, fx);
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
        let group_number = self.settings.groups.group_of(member);
        let group = self.group(group_number);
        let Some(current) = group.incarnation_of(member) else {
            return self.on_join(member, incarnation, fx);
        };
        // The poll of another incarnation does not show that the member is alive.
        if incarnation != current {
            if incarnation > current && group.add_successor(member, incarnation) {
                self.rebalance(group_number, fx);
            }
            return;
        }
        fx.arm(SessionTimer(member), self.settings.session_timeout);
        let group = self.group(group_number);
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

    /// Handles a claim to the partition that this broker leads, and responds with the group's
    /// offset.
    fn on_offset_fetch(
        &mut self,
        member: NodeId,
        generation: Generation,
        partition: u32,
        previous_token: Generation,
        fx: &mut impl Effects<Self>,
    ) {
        let group = self.settings.groups.group_of(member);
        let previous_owner = self.claims.owner(group);
        let Some(token) = self.claims.claim(group, member, generation, previous_token) else {
            return;
        };
        if previous_owner != Some((member, token)) {
            self.pending_fetches.remove(&(group, partition));
        }
        let committed = self.store.resume_offset(group, partition);
        let offset = committed.or_else(|| self.reset_offset(group, partition, fx));
        // Commit the end of the log, as Kafka's auto-commit does. Otherwise, a failover would skip
        // records again.
        if let (None, Some(offset), OffsetReset::Latest) =
            (committed, offset, self.settings.offset_reset)
        {
            let position = PartitionOffset { partition, offset };
            self.write(vec![LogChange::Committed(group, position, offset)], fx);
        }
        let msg = match offset {
            Some(offset) => GroupMessage::OffsetFetchResponse {
                generation,
                token,
                position: PartitionOffset { partition, offset },
            },
            None => GroupMessage::NoOffset { generation, partition },
        };
        fx.send(member, Either::Right(msg));
    }

    /// Handles a fetch from the partition that this broker leads.
    fn on_fetch(
        &mut self,
        member: NodeId,
        token: Generation,
        from: PartitionOffset,
        fx: &mut impl Effects<Self>,
    ) {
        let group = self.settings.groups.group_of(member);
        if self.claims.owner(group) == Some((member, token)) {
            self.serve_fetch(group, from, fx)
        } else {
            Self::fence(member, token, from.partition, fx)
        }
    }

    fn fence(member: NodeId, token: Generation, partition: u32, fx: &mut impl Effects<Self>) {
        fx.send(member, Either::Right(GroupMessage::Fenced { token, partition }));
    }

    /// Removes a member and rebalances its group. Called when the member's session times out or the
    /// member exceeds the maximum poll interval.
    fn on_leave(&mut self, member: NodeId, fx: &mut impl Effects<Self>) {
        let group_number = self.settings.groups.group_of(member);
        match self.group(group_number).leave(member) {
            Some(successor) => self.on_join(member, successor, fx),
            None => self.rebalance(group_number, fx),
        }
    }

    /// Adds a member, starts its session and rebalances its group.
    fn on_join(&mut self, member: NodeId, incarnation: u32, fx: &mut impl Effects<Self>) {
        let group_number = self.settings.groups.group_of(member);
        fx.arm(SessionTimer(member), self.settings.session_timeout);
        self.group(group_number).join(member, incarnation);
        self.rebalance(group_number, fx);
    }

    /// Sends the records starting at `from` to the partition's owner in `group`. If there are none,
    /// the fetch stays pending until a record is appended.
    fn serve_fetch(&mut self, group: u8, from: PartitionOffset, fx: &mut impl Effects<Self>) {
        let stored_partition = self.store.partition(from.partition);
        // If retention has deleted the requested offset, apply the offset reset policy.
        let fetch_offset = match stored_partition {
            Some(partition) if from.offset < partition.start_offset() => {
                match self.reset_offset(group, from.partition, fx) {
                    Some(offset) => offset,
                    None => return self.invalidate_positions(group, fx),
                }
            }
            _ => from.offset,
        };
        let fetched = stored_partition
            .map(|partition| partition.fetch(fetch_offset, self.settings.max_poll_records));
        let (offset, records) = fetched.unwrap_or_default();
        if records.is_empty() {
            self.pending_fetches.insert((group, from.partition), fetch_offset);
        } else if let Some((owner, generation)) = self.owner(group, from.partition) {
            let msg = GroupMessage::Records {
                generation,
                from: PartitionOffset { offset, ..from },
                records,
            };
            fx.send(owner, Either::Right(msg));
        }
    }

    /// Handles an offset commit. The commit takes effect only if it comes from the partition's
    /// owner in the current generation and continues from the last committed offset.
    fn on_commit(
        &mut self,
        member: NodeId,
        generation: Generation,
        from: PartitionOffset,
        end_offset: u64,
        fx: &mut impl Effects<Self>,
    ) {
        let group_number = self.settings.groups.group_of(member);
        if self.owner(group_number, from.partition) != Some((member, generation)) {
            fx.mark("commit_rejected");
            if self.settings.partition.is_some() {
                Self::fence(member, generation, from.partition, fx);
            }
            return;
        }
        let committed = self.store.committed_offset(group_number, from.partition);
        let committed_position = PartitionOffset { offset: committed, ..from };
        // A commit may start after the committed offset in two cases: the skipped range has no
        // retained records, or the offset reset policy chose the starting position.
        let started_from_reset = self.settings.offset_reset != OffsetReset::Earliest
            && self.store.resume_offset(group_number, from.partition).is_none();
        let is_contiguous =
            started_from_reset || self.store.read(committed_position, from.offset).next().is_none();
        let end = self.store.partition(from.partition).map_or(0, Partition::end_offset);
        let end_offset = end_offset.min(end);
        if is_contiguous && end_offset > committed {
            let offset = from.offset.max(committed);
            let from = PartitionOffset { offset, ..from };
            if self.settings.commit_mode == CommitMode::WithResult {
                let mut changes = vec![LogChange::Committed(group_number, from, end_offset)];
                let mut new_counts = KeyCounts::default();
                if self.settings.count_by_key {
                    new_counts = self.store.counts_after(group_number, from, end_offset);
                    changes.push(LogChange::Counted(group_number, from, end_offset));
                }
                self.last_transaction.seq += 1;
                changes.push(LogChange::Transaction(
                    group_number,
                    from.partition,
                    self.last_transaction,
                ));
                let output_partition = self.settings.groups.output_partition(from.partition);
                let outputs = self
                    .store
                    .read(from, end_offset)
                    .filter_map(|(_, record)| Some((output_partition?, record.clone())));
                self.append(outputs.collect(), changes, fx);
                let records = self.store.read(from, end_offset);
                self.report_results(
                    records.map(|(position, record)| (group_number, position, record)),
                    fx,
                );
                self.report_counts(&new_counts, fx);
            } else {
                self.write(vec![LogChange::Committed(group_number, from, end_offset)], fx);
            }
        }
        let end_offset = PartitionOffset {
            offset: self.store.committed_offset(group_number, from.partition).min(end_offset),
            ..from
        };
        let msg = GroupMessage::Committed { generation, end: end_offset };
        fx.send(member, Either::Right(msg));
    }

    /// Reports `records` as processed. Their results must already have been written.
    fn report_results<'a>(
        &self,
        records: impl Iterator<Item = (u8, PartitionOffset, &'a LogRecord)>,
        fx: &mut impl Effects<Self>,
    ) {
        for (group, position, LogRecord { id, key, .. }) in records {
            let id = id.for_group(group);
            let key = key.clone();
            let transaction = self.store.last_transaction(group, position.partition);
            fx.indicate(MessageEvent::Read { id, key, position, transaction });
        }
    }

    /// Reports per-key counts that have been written.
    fn report_counts(&self, counts: &KeyCounts, fx: &mut impl Effects<Self>) {
        for count in counts.iter() {
            fx.indicate(count.into_event(self.settings.partition));
        }
    }

    /// Reassigns a group's partitions after the group's membership or offsets have changed.
    fn rebalance(&mut self, group_number: u8, fx: &mut impl Effects<Self>) {
        fx.mark("rebalanced");
        let partitions = self.settings.groups.input_partitions(group_number);
        self.group(group_number).assign_partitions(partitions);
        self.send_assignments(group_number, fx);
    }

    /// Makes the members of a group discard their positions and request the group's offsets again.
    fn invalidate_positions(&mut self, group: u8, fx: &mut impl Effects<Self>) {
        let Some(partition) = self.settings.partition else {
            return self.rebalance(group, fx);
        };
        let partition = self.settings.groups.input_partitions(group).start + partition;
        self.pending_fetches.remove(&(group, partition));
        if let Some((owner, token)) = self.claims.revoke(group) {
            Self::fence(owner, token, partition, fx);
        }
    }

    /// Sends each member its assignment, and cancels the pending fetches that belong to the
    /// previous generation.
    fn send_assignments(&mut self, group_number: u8, fx: &mut impl Effects<Self>) {
        if self.settings.partition.is_none() {
            self.pending_fetches.retain(|(group, _), _| *group != group_number);
        }
        let members: Vec<NodeId> = self.group(group_number).members().collect();
        for member in members {
            self.send_assignment(group_number, member, fx);
        }
    }

    /// Sends a member its assigned partitions and their starting offsets. Sends `NoOffset` instead
    /// if any of those partitions has no valid offset. A broker that leads only one partition sends
    /// no offsets.
    fn send_assignment(&self, group_number: u8, member: NodeId, fx: &mut impl Effects<Self>) {
        let group = &self.groups[&group_number];
        let generation = group.generation();
        let has_offsets = self.settings.partition.is_none();
        let mut assignment = Vec::new();
        for partition in group.assignment(member) {
            let mut offset = None;
            if has_offsets {
                let committed = self.store.resume_offset(group_number, partition);
                offset = committed.or_else(|| self.reset_offset(group_number, partition, fx));
                if offset.is_none() {
                    let msg = GroupMessage::NoOffset { generation, partition };
                    return fx.send(member, Either::Right(msg));
                }
            }
            assignment.push((partition, offset));
        }
        for msg in GroupMessage::assigning(generation, &assignment, has_offsets) {
            fx.send(member, Either::Right(msg));
        }
    }

    /// Returns the starting offset for a group without a valid committed offset in `partition`.
    /// Returns `None` if the policy is `OffsetReset::None` and no replay has set an offset.
    fn reset_offset(&self, group: u8, partition: u32, fx: &mut impl Effects<Self>) -> Option<u64> {
        let stored_partition = self.store.partition(partition);
        match (self.settings.offset_reset, self.store.replay_start(group, partition)) {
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
