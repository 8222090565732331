//! Unit tests for the log broker and consumer.

use alloc::vec;
use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::random::Delay;
use kernel::test_harness::TestHarness;
use kernel::text::Text;

use super::*;
use crate::test_support::{Receive, booted, send, sent};
use crate::{
    Durability, MessageBody, MessageEvent, MessageId, ProducerMessage, Publish, Replay,
    UnknownVersionPolicy,
};

type TestBroker = Broker<FairLoss>;
type TestConsumer = LogConsumer<FairLoss>;

const BROKER: NodeId = NodeId(0);
const PRODUCER: NodeId = NodeId(3);

const GROUPS: ConsumerGroups =
    ConsumerGroups { count: 1, first_consumer: NodeId(1), partitions: 2, is_pipeline: false };

const fn id(number: u32) -> MessageId {
    MessageId::in_first_incarnation(PRODUCER, number)
}

const fn generation(number: u32) -> Generation {
    Generation { rewinds: 0, incarnation: 0, number }
}

const fn position(partition: u32, offset: u64) -> PartitionOffset {
    PartitionOffset { partition, offset }
}

fn record(number: u32) -> LogRecord {
    let key = Text::from("ann");
    LogRecord { id: id(number), key, version: 1, body: MessageBody(0) }
}

fn broker(commit: CommitMode, idempotent: bool) -> TestHarness<TestBroker> {
    booted(Broker::new(settings(commit, idempotent)))
}

pub(super) fn settings(commit_mode: CommitMode, idempotent: bool) -> BrokerSettings {
    BrokerSettings {
        partition: None,
        partitioner: Partitioner::ByKey,
        idempotent,
        durability: Durability::OnDisk,
        groups: GROUPS,
        offset_reset: OffsetReset::Earliest,
        commit_mode,
        count_by_key: false,
        max_poll_records: 10,
        rebalance: RebalanceProtocol::Eager,
        retention: Retention::default(),
        limits: LogLimits::default(),
        session_timeout: SimDuration::from_secs(9),
    }
}

/// Delivers `msg` to the broker and returns the messages that it sends to consumers, with their
/// receivers.
fn receive(
    harness: &mut TestHarness<TestBroker>,
    from: NodeId,
    msg: Message,
) -> Vec<(u32, GroupMessage)> {
    let effects = harness.receive(from, msg);
    let to_consumer = |(NodeId(to), msg): (NodeId, Message)| Some((to, msg.right()?));
    sent(&effects).filter_map(to_consumer).collect()
}

fn publish(
    harness: &mut TestHarness<TestBroker>,
    number: u32,
    key: &str,
) -> Vec<(u32, GroupMessage)> {
    let id = id(number);
    let publish = Publish::with_key(key);
    let msg = Either::Left(ProducerMessage::Publish { id, publish });
    receive(harness, PRODUCER, msg)
}

fn poll(
    harness: &mut TestHarness<TestBroker>,
    member: u32,
    number: u32,
    positions: &[PartitionOffset],
) -> Vec<(u32, GroupMessage)> {
    let msg = GroupMessage::Poll {
        incarnation: 0,
        generation: generation(number),
        fetch_positions: positions.to_vec(),
    };
    receive(harness, NodeId(member), Either::Right(msg))
}

fn assign(number: u32, positions: &[PartitionOffset]) -> GroupMessage {
    GroupMessage::Assign { generation: generation(number), positions: positions.to_vec() }
}

fn records(number: u32, from: PartitionOffset, numbers: &[u32]) -> GroupMessage {
    GroupMessage::Records {
        generation: generation(number),
        from,
        records: numbers.iter().copied().map(record).collect(),
    }
}

fn commit(number: u32, from: PartitionOffset, end: u64) -> Message {
    Either::Right(GroupMessage::Commit { generation: generation(number), from, end })
}

#[test]
fn poll_returns_stored_records_then_waits_for_new_ones() {
    let mut harness = broker(CommitMode::AfterProcessing, true);
    assert_eq!(poll(&mut harness, 1, 0, &[]), [(1, assign(1, &[position(0, 0), position(1, 0)]))]);
    publish(&mut harness, 0, "ann");
    publish(&mut harness, 1, "ann");
    publish(&mut harness, 1, "ann");
    let response = poll(&mut harness, 1, 1, &[position(0, 0)]);
    assert_eq!(
        response,
        [(1, records(1, position(0, 0), &[0, 1]))],
        "the retransmitted record is not appended again"
    );
    assert_eq!(poll(&mut harness, 1, 1, &[position(0, 2)]), []);
    assert_eq!(publish(&mut harness, 2, "eve"), [], "the record goes to the other partition");
    let fetched = publish(&mut harness, 3, "ann");
    assert_eq!(fetched, [(1, records(1, position(0, 2), &[3]))]);
}

#[test]
fn session_timeout_reassigns_partitions() {
    let mut harness = broker(CommitMode::AfterProcessing, true);
    poll(&mut harness, 1, 0, &[]);
    let two_assignments = [(1, assign(2, &[position(0, 0)])), (2, assign(2, &[position(1, 0)]))];
    assert_eq!(poll(&mut harness, 2, 0, &[]), two_assignments);
    publish(&mut harness, 0, "ann");
    harness.timer(SessionTimer(NodeId(1))).effects();
    assert_eq!(receive(&mut harness, NodeId(1), commit(2, position(0, 0), 1)), []);
    assert!(harness.marks().contains(&"commit_rejected"));
    let new_owner_response = poll(&mut harness, 2, 3, &[position(0, 0)]);
    assert_eq!(new_owner_response, [(2, records(3, position(0, 0), &[0]))]);
}

/// The log holds two records before the first consumer joins.
#[test]
fn group_without_offset_follows_reset_policy() {
    let join_with_policy = |offset_reset| {
        let mut harness = booted(TestBroker::new(BrokerSettings {
            groups: ConsumerGroups { partitions: 1, ..GROUPS },
            offset_reset,
            ..settings(CommitMode::AfterProcessing, true)
        }));
        publish(&mut harness, 0, "ann");
        publish(&mut harness, 1, "ann");
        (poll(&mut harness, 1, 0, &[]), harness)
    };
    let from_start = [(1, assign(1, &[position(0, 0)]))];
    assert_eq!(join_with_policy(OffsetReset::Earliest).0, from_start);
    let generation = generation(1);
    let no_offset = GroupMessage::NoOffset { generation, partition: 0 };
    assert_eq!(join_with_policy(OffsetReset::None).0, [(1, no_offset)]);
    let (assigned, mut harness) = join_with_policy(OffsetReset::Latest);
    assert_eq!(assigned, [(1, assign(1, &[position(0, 2)]))]);
    // The commit is accepted even though the group skipped the earlier records.
    publish(&mut harness, 2, "ann");
    let end = position(0, 3);
    let committed = GroupMessage::Committed { generation, end };
    let sent = receive(&mut harness, NodeId(1), commit(1, position(0, 2), 3));
    assert_eq!(sent, [(1, committed)]);
}

/// Each group is assigned all partitions and has independent offsets.
#[test]
fn every_group_reads_all_records() {
    let commits = CommitMode::AfterProcessing;
    let count = 2;
    let mut harness = booted(TestBroker::new(BrokerSettings {
        groups: ConsumerGroups { count, ..GROUPS },
        ..settings(commits, true)
    }));
    let expected = |offset| assign(1, &[position(0, offset), position(1, 0)]);
    assert_eq!(poll(&mut harness, 1, 0, &[]), [(1, expected(0))]);
    assert_eq!(poll(&mut harness, 2, 0, &[]), [(2, expected(0))]);
    poll(&mut harness, 1, 1, &[position(0, 0)]);
    poll(&mut harness, 2, 1, &[position(0, 0)]);
    let fetched = [1, 2].map(|member| (member, records(1, position(0, 0), &[0])));
    assert_eq!(publish(&mut harness, 0, "ann"), fetched);
    receive(&mut harness, NodeId(1), commit(1, position(0, 0), 1));
    assert_eq!(poll(&mut harness, 1, 0, &[]), [(1, expected(1))]);
    assert_eq!(poll(&mut harness, 2, 0, &[]), [(2, expected(0))]);
}

/// Returns the partitions assigned to each of `members`, and checks that each member owns its
/// partitions.
fn assignments(group: &group::GroupState, members: [u32; 3]) -> [Vec<u32>; 3] {
    let assigned = members.map(|node| group.assignment(NodeId(node)).collect::<Vec<u32>>());
    for (node, partitions) in members.into_iter().zip(&assigned) {
        for partition in partitions {
            assert_eq!(group.owner(*partition), Some(NodeId(node)));
        }
    }
    assigned
}

#[test]
fn eager_rebalance_assigns_round_robin() {
    let mut group = group::GroupState::new(RebalanceProtocol::Eager, 0);
    for node in [4, 2, 7] {
        group.join(NodeId(node), 0);
    }
    group.assign_partitions(0..5);
    assert_eq!(assignments(&group, [2, 4, 7]), [vec![0, 3], vec![1, 4], vec![2]]);
}

#[test]
fn cooperative_rebalance_moves_only_necessary_partitions() {
    let mut group = group::GroupState::new(RebalanceProtocol::Cooperative, 0);
    for node in [2, 4] {
        group.join(NodeId(node), 0);
        group.assign_partitions(0..6);
    }
    // The first member keeps three of its six partitions. It still owns the other three until it
    // acknowledges the revocation.
    assert_eq!(assignments(&group, [2, 4, 7]), [vec![0, 1, 2], vec![], vec![]]);
    assert_eq!(group.owner(5), Some(NodeId(2)));
    assert!(group.complete_revocation(NodeId(2)) && !group.complete_revocation(NodeId(2)));
    let two_members = [vec![0, 1, 2], vec![3, 4, 5], vec![]];
    assert_eq!(assignments(&group, [2, 4, 7]), two_members);
    group.join(NodeId(7), 0);
    group.assign_partitions(0..6);
    assert!(group.complete_revocation(NodeId(2)) && group.complete_revocation(NodeId(4)));
    let expected = [vec![0, 1], vec![3, 4], vec![2, 5]];
    assert_eq!(assignments(&group, [2, 4, 7]), expected);
    group.leave(NodeId(4));
    group.assign_partitions(0..6);
    let after_leave = [vec![0, 1, 3], vec![], vec![2, 4, 5]];
    assert_eq!(assignments(&group, [2, 4, 7]), after_leave);
}

/// Accepting the stale poll would cause two extra rebalances: one for the old incarnation and
/// another for the new one.
#[test]
fn poll_from_earlier_incarnation_is_ignored() {
    let mut harness = broker(CommitMode::AfterProcessing, true);
    let poll = |incarnation| {
        let generation = generation(0);
        let fetch_positions = vec![];
        Either::Right(GroupMessage::Poll { incarnation, generation, fetch_positions })
    };
    let expected = [position(0, 0), position(1, 0)];
    let join_response = receive(&mut harness, NodeId(1), poll(1));
    assert_eq!(join_response, [(1, assign(1, &expected))]);
    assert_eq!(harness.receive(NodeId(1), poll(0)), []);
    let repeat_response = receive(&mut harness, NodeId(1), poll(1));
    assert_eq!(repeat_response, [(1, assign(1, &expected))], "the generation does not change");
}

/// A consumer retransmits its commit if the response is lost.
#[test]
fn duplicate_commit_reports_result_once() {
    let mut harness = broker(CommitMode::WithResult, true);
    poll(&mut harness, 1, 0, &[]);
    publish(&mut harness, 0, "ann");
    let commit_effects = |harness: &mut TestHarness<TestBroker>| {
        let effects = harness.receive(NodeId(1), commit(1, position(0, 0), 1));
        let is_indication = |effect: &&Effect<TestBroker>| matches!(effect, Effect::Indicate(_));
        (effects.iter().filter(is_indication).count(), effects.len())
    };
    assert_eq!(
        commit_effects(&mut harness),
        (1, 3),
        "the first commit should cause a write, an indication and a response"
    );
    assert_eq!(commit_effects(&mut harness), (0, 1), "the duplicate should cause only a response");
}

/// A crash can occur between two writes, but a single write is atomic.
#[test]
fn counts_are_written_atomically_with_the_offset() {
    let mut harness = booted(Broker::new(BrokerSettings {
        count_by_key: true,
        ..settings(CommitMode::WithResult, true)
    }));
    poll(&mut harness, 1, 0, &[]);
    publish(&mut harness, 0, "ann");
    publish(&mut harness, 1, "ann");
    let persisted_changes = |harness: &mut TestHarness<TestBroker>, from, msg| {
        let effects = harness.receive(from, msg);
        let Some(Effect::Persist(LogChange::Batch(changes))) =
            effects.into_iter().find(|effect| matches!(effect, Effect::Persist(_)))
        else {
            panic!("expected one write with several changes");
        };
        changes
    };
    let commit_changes = persisted_changes(&mut harness, NodeId(1), commit(1, position(0, 0), 2));
    let counted = LogChange::Counted(0, position(0, 0), 2);
    assert_eq!(commit_changes[..2], [LogChange::Committed(0, position(0, 0), 2), counted]);
    let id = id(2);
    let replay = Replay::for_all_groups(0);
    let replay_request = Either::Left(ProducerMessage::Replay { id, replay });
    let replayed = persisted_changes(&mut harness, PRODUCER, replay_request);
    assert_eq!(replayed, [LogChange::Replayed { id, replay }, LogChange::CountsReset(replay)]);
}

/// The logs of earlier releases list each count that a commit or a replay changes.
#[test]
fn listed_counts_replay_to_the_same_state() {
    let mut listed = LogStore::default();
    for (seq, key) in (0..).zip(["ann", "bob", "ann"]) {
        let record =
            LogRecord { id: id(seq), key: key.into(), version: 1, body: Default::default() };
        listed.apply(LogChange::Appended(0, record));
    }
    let mut derived = listed.clone();
    let count = |key: &str, count, group| {
        LogChange::CountUpdated(KeyCount { key: key.into(), count, group })
    };
    let second_group = Replay { group: 2, start_offset: 0 };
    for (counts, change) in [
        ([count("ann", 2, 1), count("bob", 1, 1)], LogChange::Counted(1, position(0, 0), 3)),
        ([count("ann", 1, 2), count("bob", 1, 2)], LogChange::Counted(2, position(0, 1), 3)),
        ([count("ann", 0, 2), count("bob", 0, 2)], LogChange::CountsReset(second_group)),
    ] {
        listed.apply(LogChange::Batch(counts.into()));
        derived.apply(change);
        assert_eq!(listed, derived);
    }
}

#[test]
fn replay_starts_new_generation_at_requested_offset() {
    let mut harness = broker(CommitMode::AfterProcessing, true);
    poll(&mut harness, 1, 0, &[]);
    for number in 0..3 {
        publish(&mut harness, number, "ann");
    }
    receive(&mut harness, NodeId(1), commit(1, position(0, 0), 3));
    let id = id(3);
    let replay = Replay::for_all_groups(2);
    let replay = Either::Left(ProducerMessage::Replay { id, replay });
    let reassignment = [(1, with_one_rewind(assign(2, &[position(0, 2), position(1, 0)])))];
    assert_eq!(receive(&mut harness, PRODUCER, replay.clone()), reassignment);
    assert_eq!(receive(&mut harness, PRODUCER, replay), [], "a duplicate is ignored");
}

/// Returns `assignment` with a generation that records one rewind.
fn with_one_rewind(mut assignment: GroupMessage) -> GroupMessage {
    if let GroupMessage::Assign { generation, .. } = &mut assignment {
        generation.rewinds = 1;
    }
    assignment
}

/// A replay for one group does not change the other group's offsets.
#[test]
fn replay_can_target_a_single_group() {
    let commits = CommitMode::AfterProcessing;
    let count = 2;
    let mut harness = booted(TestBroker::new(BrokerSettings {
        groups: ConsumerGroups { count, ..GROUPS },
        ..settings(commits, true)
    }));
    publish(&mut harness, 0, "ann");
    for member in [1, 2] {
        poll(&mut harness, member, 0, &[]);
        receive(&mut harness, NodeId(member), commit(1, position(0, 0), 1));
    }
    let id = id(1);
    let replay = Replay { start_offset: 0, group: 2 };
    let replay = Either::Left(ProducerMessage::Replay { id, replay });
    let reassignment = [(2, with_one_rewind(assign(2, &[position(0, 0), position(1, 0)])))];
    assert_eq!(receive(&mut harness, PRODUCER, replay), reassignment);
}

/// Delivers three records to a consumer that understands only version 1. The second record has
/// version 2. Returns the number of records processed and the committed offset.
fn process_new_version(policy: UnknownVersionPolicy) -> (usize, Option<u64>) {
    let mut harness = booted(TestConsumer::new(LogConsumerSettings {
        unknown_version: Some(policy),
        ..consumer_settings(CommitMode::AfterProcessing)
    }));
    let mut deliver = |message| harness.receive(BROKER, Either::Right(message));
    deliver(assign(1, &[position(0, 0)]));
    let mut records = [0, 1, 2].map(record);
    records[1].version = 2;
    let generation = generation(1);
    let from = position(0, 0);
    let records = records.to_vec();
    let effects = deliver(GroupMessage::Records { generation, from, records });
    let is_processed = |effect: &&Effect<TestConsumer>| matches!(effect, Effect::Indicate(_));
    let committed = sent(&effects).find_map(|(_, msg)| match msg {
        Either::Right(GroupMessage::Commit { end, .. }) => Some(end),
        _ => None,
    });
    (effects.iter().filter(is_processed).count(), committed)
}

#[test]
fn old_release_skips_new_version_or_stops() {
    assert_eq!(process_new_version(UnknownVersionPolicy::Drop), (2, Some(3)));
    assert_eq!(process_new_version(UnknownVersionPolicy::Stop), (1, None));
}

fn consumer_settings(commit_mode: CommitMode) -> LogConsumerSettings {
    LogConsumerSettings {
        has_partition_leaders: false,
        broker: BROKER,
        groups: GROUPS,
        commit_mode,
        count_by_key: false,
        events: EventStyle::Fat,
        unknown_version: None,
        processing_time: None,
        heartbeat_interval: SimDuration::from_secs(3),
        max_poll_interval: None,
        max_poll_records: 10,
        rebalance: RebalanceProtocol::Eager,
    }
}

/// Returns the order in which a consumer processes two records (`p`) and commits their offsets
/// (`c`).
fn effect_order(commit: CommitMode) -> Vec<char> {
    let mut harness = TestHarness::new(TestConsumer::new(LogConsumerSettings {
        processing_time: Delay::Fixed(SimDuration::from_millis(10)).sampler().ok(),
        ..consumer_settings(commit)
    }));
    harness.boot().choices(&[10_000, 10_000]);
    let mut deliver = |message| harness.receive(BROKER, Either::Right(message));
    deliver(assign(1, &[position(0, 0)]));
    let committed = GroupMessage::Committed { generation: generation(1), end: position(0, 2) };
    let mut effects = deliver(records(1, position(0, 0), &[0, 1]));
    if commit == CommitMode::BeforeProcessing {
        effects.extend(deliver(committed.clone()));
    }
    for _ in 0..2 {
        effects.extend(harness.timer(LogConsumerTimer::ProcessingDone).effects());
    }
    if commit != CommitMode::BeforeProcessing {
        effects.extend(harness.receive(BROKER, Either::Right(committed)));
    }
    let Some(Effect::Request(Transmit { msg, .. })) = effects.last() else {
        panic!("expected a poll for the next batch");
    };
    let next_poll = GroupMessage::Poll {
        incarnation: 0,
        generation: generation(1),
        fetch_positions: vec![position(0, 2)],
    };
    assert_eq!(*msg, Either::Right(next_poll));
    let letter = |effect: &Effect<TestConsumer>| match effect {
        Effect::Indicate(MessageEvent::Read { .. }) => Some('p'),
        Effect::Request(Transmit { msg: Either::Right(GroupMessage::Commit { .. }), .. }) => {
            Some('c')
        }
        _ => None,
    };
    effects.iter().filter_map(letter).collect()
}

#[test]
fn commit_mode_determines_order_of_processing_and_commit() {
    assert_eq!(effect_order(CommitMode::BeforeProcessing), ['c', 'p', 'p']);
    assert_eq!(effect_order(CommitMode::AfterProcessing), ['p', 'p', 'c']);
    assert_eq!(effect_order(CommitMode::WithResult), ['c']);
}

#[test]
fn consumer_fetches_details_of_thin_event() {
    let mut harness = booted(TestConsumer::new(LogConsumerSettings {
        events: EventStyle::Thin,
        ..consumer_settings(CommitMode::AfterProcessing)
    }));
    harness.receive(BROKER, Either::Right(assign(1, &[position(0, 0)])));
    let request_details = |number| {
        let request = ProducerMessage::DetailsRequest(id(number));
        send(PRODUCER, Either::Left(request))
    };
    let two_records = records(1, position(0, 0), &[0, 1]);
    assert_eq!(harness.receive(BROKER, Either::Right(two_records)), [request_details(0)]);
    let details =
        |number| Either::Left(ProducerMessage::DetailsResponse(id(number), MessageBody(0)));
    let details_effects = harness.receive(PRODUCER, details(0));
    assert!(matches!(details_effects[0], Effect::Indicate(MessageEvent::Read { .. })));
    assert_eq!(details_effects[1..], [request_details(1)]);
    assert_eq!(harness.receive(PRODUCER, details(0)), [], "a duplicate response is ignored");
}

/// Returns the group protocol messages that a consumer sends in `effects`.
fn sent_messages(effects: Vec<Effect<TestConsumer>>) -> Vec<GroupMessage> {
    sent(&effects).filter_map(|(_, msg)| msg.right()).collect()
}

/// The consumer still commits the overdue batch, although its partitions have been reassigned and
/// the broker will reject the commit.
#[test]
fn slow_consumer_leaves_and_rejoins() {
    let mut harness = TestHarness::new(TestConsumer::new(LogConsumerSettings {
        processing_time: Delay::Fixed(SimDuration::from_millis(10)).sampler().ok(),
        max_poll_interval: Some(SimDuration::from_millis(5)),
        ..consumer_settings(CommitMode::AfterProcessing)
    }));
    harness.boot().choices(&[10_000]);
    harness.receive(BROKER, Either::Right(assign(1, &[position(0, 0)])));
    harness.receive(BROKER, Either::Right(records(1, position(0, 0), &[0])));
    let on_timeout = sent_messages(harness.timer(LogConsumerTimer::PollTimeout).effects());
    let generation = generation(1);
    assert_eq!(on_timeout, [GroupMessage::Leave { generation }]);
    assert_eq!(sent_messages(harness.timer(LogConsumerTimer::Heartbeat).effects()), []);
    let on_completion = sent_messages(harness.timer(LogConsumerTimer::ProcessingDone).effects());
    let from = position(0, 0);
    let commits = GroupMessage::Commit { generation, from, end: 1 };
    let rejoin = GroupMessage::Poll {
        incarnation: 0,
        generation: Generation::default(),
        fetch_positions: vec![],
    };
    assert_eq!(on_completion, [commits, rejoin]);
}

#[test]
fn leave_triggers_immediate_rebalance() {
    let mut harness = broker(CommitMode::AfterProcessing, true);
    poll(&mut harness, 1, 0, &[]);
    poll(&mut harness, 2, 0, &[]);
    let leave = |number| {
        let generation = generation(number);
        Either::Right(GroupMessage::Leave { generation })
    };
    assert_eq!(
        receive(&mut harness, NodeId(2), leave(1)),
        [],
        "node 2 joined in generation 2, so this Leave is stale"
    );
    let expected = [(2, assign(3, &[position(0, 0), position(1, 0)]))];
    assert_eq!(receive(&mut harness, NodeId(1), leave(2)), expected);
}
