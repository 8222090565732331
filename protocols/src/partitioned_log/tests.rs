//! Unit tests for the log broker and consumer.

use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Delay;
use sim_core::kernel::test_harness::TestHarness;
use sim_core::kernel::text::Text;

use super::*;
use crate::messaging::{
    Durability, MessageBody, MessageEvent, MessageId, ProducerMessage, Publish, Replay,
    UnknownVersionPolicy,
};

type B = Broker<FairLoss>;
type M = LogConsumer<FairLoss>;

const PRODUCER: NodeId = NodeId(3);

const GROUPS: ConsumerGroups = ConsumerGroups {
    count: 1,
    first_consumer: NodeId(1),
};

const fn id(number: u32) -> MessageId {
    MessageId::in_first_incarnation(PRODUCER, number)
}

const fn generation(number: u32) -> Generation {
    Generation {
        rewinds: 0,
        incarnation: 0,
        number,
    }
}

const fn at(partition: u32, offset: u64) -> PartitionOffset {
    PartitionOffset { partition, offset }
}

fn record(number: u32) -> LogRecord {
    let key = Text::from("ann");
    LogRecord {
        id: id(number),
        key,
        version: 1,
        body: MessageBody(0),
    }
}

fn broker(commit: CommitMode, idempotent: bool) -> TestHarness<B> {
    let mut harness = TestHarness::new(Broker::new(settings(commit, idempotent)));
    harness.boot();
    harness
}

fn settings(commit_mode: CommitMode, idempotent: bool) -> BrokerSettings {
    BrokerSettings {
        partitions: 2,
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

/// Delivers `msg` to the broker and returns the messages that it sends to consumers, with their receivers.
fn receive(harness: &mut TestHarness<B>, from: NodeId, msg: Message) -> Vec<(u32, GroupMessage)> {
    let sent = |effect| match effect {
        Effect::Request(Transmit {
            to: Group::One(to),
            msg: Either::Right(message),
        }) => Some((to.0, message)),
        _ => None,
    };
    let effects = harness.indication(Arrival { from, msg }).effects();
    effects.into_iter().filter_map(sent).collect()
}

fn publish(harness: &mut TestHarness<B>, number: u32, key: &str) -> Vec<(u32, GroupMessage)> {
    let publish = Publish {
        key: Text::from(key),
        priority: 0,
        poison: false,
        properties: None,
    };
    let id = id(number);
    receive(
        harness,
        PRODUCER,
        Either::Left(ProducerMessage::Publish { id, publish }),
    )
}

fn poll(
    harness: &mut TestHarness<B>,
    member: u32,
    number: u32,
    wants: &[PartitionOffset],
) -> Vec<(u32, GroupMessage)> {
    let msg = GroupMessage::Poll {
        incarnation: 0,
        generation: generation(number),
        fetch_positions: wants.to_vec(),
    };
    receive(harness, NodeId(member), Either::Right(msg))
}

fn assign(number: u32, positions: &[PartitionOffset]) -> GroupMessage {
    GroupMessage::Assign {
        generation: generation(number),
        positions: positions.to_vec(),
    }
}

fn records(number: u32, from: PartitionOffset, numbers: &[u32]) -> GroupMessage {
    GroupMessage::Records {
        generation: generation(number),
        from,
        records: numbers.iter().copied().map(record).collect(),
    }
}

fn commit(number: u32, from: PartitionOffset, end: u64) -> Message {
    Either::Right(GroupMessage::Commit {
        generation: generation(number),
        from,
        end,
    })
}

#[test]
fn poll_returns_stored_records_then_waits_for_new_ones() {
    let mut harness = broker(CommitMode::AfterProcessing, true);
    assert_eq!(
        poll(&mut harness, 1, 0, &[]),
        [(1, assign(1, &[at(0, 0), at(1, 0)]))]
    );
    publish(&mut harness, 0, "ann");
    publish(&mut harness, 1, "ann");
    publish(&mut harness, 1, "ann");
    let read = poll(&mut harness, 1, 1, &[at(0, 0)]);
    assert_eq!(
        read,
        [(1, records(1, at(0, 0), &[0, 1]))],
        "the retransmitted record is not appended again"
    );
    assert_eq!(poll(&mut harness, 1, 1, &[at(0, 2)]), []);
    assert_eq!(
        publish(&mut harness, 2, "eve"),
        [],
        "the record goes to the other partition"
    );
    let fetched = publish(&mut harness, 3, "ann");
    assert_eq!(fetched, [(1, records(1, at(0, 2), &[3]))]);
}

#[test]
fn session_timeout_reassigns_partitions() {
    let mut harness = broker(CommitMode::AfterProcessing, true);
    poll(&mut harness, 1, 0, &[]);
    let both = [(1, assign(2, &[at(0, 0)])), (2, assign(2, &[at(1, 0)]))];
    assert_eq!(poll(&mut harness, 2, 0, &[]), both);
    publish(&mut harness, 0, "ann");
    harness.timer(SessionTimer(NodeId(1))).effects();
    assert_eq!(receive(&mut harness, NodeId(1), commit(2, at(0, 0), 1)), []);
    assert!(harness.marks().contains(&"commit_refused"));
    let own = poll(&mut harness, 2, 3, &[at(0, 0)]);
    assert_eq!(own, [(2, records(3, at(0, 0), &[0]))]);
}

/// The log holds two records before the first consumer joins.
#[test]
fn group_without_offset_follows_reset_policy() {
    let begins = |offset_reset| {
        let mut harness = TestHarness::new(B::new(BrokerSettings {
            partitions: 1,
            offset_reset,
            ..settings(CommitMode::AfterProcessing, true)
        }));
        harness.boot();
        publish(&mut harness, 0, "ann");
        publish(&mut harness, 1, "ann");
        (poll(&mut harness, 1, 0, &[]), harness)
    };
    let first = [(1, assign(1, &[at(0, 0)]))];
    assert_eq!(begins(OffsetReset::Earliest).0, first);
    let (generation, partition) = (generation(1), 0);
    let no_offset = GroupMessage::NoOffset {
        generation,
        partition,
    };
    assert_eq!(begins(OffsetReset::None).0, [(1, no_offset)]);
    let (assigned, mut harness) = begins(OffsetReset::Latest);
    assert_eq!(assigned, [(1, assign(1, &[at(0, 2)]))]);
    // The commit is accepted even though the group skipped the earlier records.
    publish(&mut harness, 2, "ann");
    let end = at(0, 3);
    let committed = GroupMessage::Committed { generation, end };
    let sent = receive(&mut harness, NodeId(1), commit(1, at(0, 2), 3));
    assert_eq!(sent, [(1, committed)]);
}

/// Each group is assigned all partitions and has independent offsets.
#[test]
fn every_group_reads_all_records() {
    let (commits, count) = (CommitMode::AfterProcessing, 2);
    let mut harness = TestHarness::new(B::new(BrokerSettings {
        groups: ConsumerGroups { count, ..GROUPS },
        ..settings(commits, true)
    }));
    harness.boot();
    let all = |offset| assign(1, &[at(0, offset), at(1, 0)]);
    assert_eq!(poll(&mut harness, 1, 0, &[]), [(1, all(0))]);
    assert_eq!(poll(&mut harness, 2, 0, &[]), [(2, all(0))]);
    poll(&mut harness, 1, 1, &[at(0, 0)]);
    poll(&mut harness, 2, 1, &[at(0, 0)]);
    let fetched = [1, 2].map(|member| (member, records(1, at(0, 0), &[0])));
    assert_eq!(publish(&mut harness, 0, "ann"), fetched);
    receive(&mut harness, NodeId(1), commit(1, at(0, 0), 1));
    assert_eq!(poll(&mut harness, 1, 0, &[]), [(1, all(1))]);
    assert_eq!(poll(&mut harness, 2, 0, &[]), [(2, all(0))]);
}

/// Returns the partitions assigned to each of `members`, and checks that each member owns its partitions.
fn assignments(group: &group::GroupState, members: [u32; 3]) -> [Vec<u32>; 3] {
    let assigned = members.map(|node| group.assignment(NodeId(node)).collect::<Vec<u32>>());
    for (node, share) in members.into_iter().zip(&assigned) {
        for partition in share {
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
    group.assign_partitions(5);
    assert_eq!(
        assignments(&group, [2, 4, 7]),
        [vec![0, 3], vec![1, 4], vec![2]]
    );
}

#[test]
fn cooperative_rebalance_moves_only_necessary_partitions() {
    let mut group = group::GroupState::new(RebalanceProtocol::Cooperative, 0);
    for node in [2, 4] {
        group.join(NodeId(node), 0);
        group.assign_partitions(6);
    }
    // The first member keeps three of its six partitions. It still owns the other three until it acknowledges the
    // revocation.
    assert_eq!(
        assignments(&group, [2, 4, 7]),
        [vec![0, 1, 2], vec![], vec![]]
    );
    assert_eq!(group.owner(5), Some(NodeId(2)));
    assert!(group.complete_revocation(NodeId(2)) && !group.complete_revocation(NodeId(2)));
    let both = [vec![0, 1, 2], vec![3, 4, 5], vec![]];
    assert_eq!(assignments(&group, [2, 4, 7]), both);
    group.join(NodeId(7), 0);
    group.assign_partitions(6);
    assert!(group.complete_revocation(NodeId(2)) && group.complete_revocation(NodeId(4)));
    let all = [vec![0, 1], vec![3, 4], vec![2, 5]];
    assert_eq!(assignments(&group, [2, 4, 7]), all);
    group.leave(NodeId(4));
    group.assign_partitions(6);
    let left = [vec![0, 1, 3], vec![], vec![2, 4, 5]];
    assert_eq!(assignments(&group, [2, 4, 7]), left);
}

/// Accepting the poll would cause two extra rebalances: one for the old incarnation and another for the new one.
#[test]
fn poll_from_earlier_incarnation_is_ignored() {
    let mut harness = broker(CommitMode::AfterProcessing, true);
    let poll = |incarnation| {
        let (generation, fetch_positions) = (generation(0), vec![]);
        Either::Right(GroupMessage::Poll {
            incarnation,
            generation,
            fetch_positions,
        })
    };
    let all = [at(0, 0), at(1, 0)];
    let joined = receive(&mut harness, NodeId(1), poll(1));
    assert_eq!(joined, [(1, assign(1, &all))]);
    let (from, msg) = (NodeId(1), poll(0));
    assert_eq!(harness.indication(Arrival { from, msg }).effects(), []);
    let known = receive(&mut harness, NodeId(1), poll(1));
    assert_eq!(
        known,
        [(1, assign(1, &all))],
        "the generation does not change"
    );
}

/// A consumer retransmits its commit if the response is lost.
#[test]
fn duplicate_commit_reports_result_once() {
    let mut harness = broker(CommitMode::WithResult, true);
    poll(&mut harness, 1, 0, &[]);
    publish(&mut harness, 0, "ann");
    let reported = |harness: &mut TestHarness<B>| {
        let (from, msg) = (NodeId(1), commit(1, at(0, 0), 1));
        let effects = harness.indication(Arrival { from, msg }).effects();
        let is_indication = |effect: &&Effect<B>| matches!(effect, Effect::Indicate(_));
        (effects.iter().filter(is_indication).count(), effects.len())
    };
    assert_eq!(
        reported(&mut harness),
        (1, 3),
        "a write, an indication and a response"
    );
    assert_eq!(reported(&mut harness), (0, 1), "only a response");
}

/// A crash can occur between two writes, but a single write is atomic.
#[test]
fn counts_are_written_atomically_with_the_offset() {
    let mut harness = TestHarness::new(Broker::new(BrokerSettings {
        count_by_key: true,
        ..settings(CommitMode::WithResult, true)
    }));
    harness.boot();
    poll(&mut harness, 1, 0, &[]);
    publish(&mut harness, 0, "ann");
    publish(&mut harness, 1, "ann");
    let counted = |harness: &mut TestHarness<B>, from, msg| {
        let effects = harness.indication(Arrival { from, msg }).effects();
        let Some(Effect::Persist(LogChange::Together(changes))) = effects
            .into_iter()
            .find(|effect| matches!(effect, Effect::Persist(_)))
        else {
            panic!("expected one write with several changes");
        };
        changes
    };
    let ann = |count| {
        let key = Text::from("ann");
        LogChange::Counted(KeyCount {
            key,
            count,
            group: 0,
        })
    };
    let read = counted(&mut harness, NodeId(1), commit(1, at(0, 0), 2));
    assert_eq!(read, [LogChange::Committed(0, at(0, 0), 2), ann(2)]);
    let (id, replay) = (id(2), Replay::for_all_groups(0));
    let again = Either::Left(ProducerMessage::Replay { id, replay });
    let replayed = counted(&mut harness, PRODUCER, again);
    assert_eq!(replayed, [LogChange::Replayed { id, replay }, ann(0)]);
}

#[test]
fn replay_starts_new_generation_at_requested_offset() {
    let mut harness = broker(CommitMode::AfterProcessing, true);
    poll(&mut harness, 1, 0, &[]);
    for number in 0..3 {
        publish(&mut harness, number, "ann");
    }
    receive(&mut harness, NodeId(1), commit(1, at(0, 0), 3));
    let (id, replay) = (id(3), Replay::for_all_groups(2));
    let replay = Either::Left(ProducerMessage::Replay { id, replay });
    let again = [(1, rewound(assign(2, &[at(0, 2), at(1, 0)])))];
    assert_eq!(receive(&mut harness, PRODUCER, replay.clone()), again);
    assert_eq!(
        receive(&mut harness, PRODUCER, replay),
        [],
        "a duplicate is ignored"
    );
}

/// Returns `assignment` with a generation that records one rewind.
fn rewound(mut assignment: GroupMessage) -> GroupMessage {
    if let GroupMessage::Assign { generation, .. } = &mut assignment {
        generation.rewinds = 1;
    }
    assignment
}

/// The other group keeps its offsets.
#[test]
fn replay_can_target_a_single_group() {
    let (commits, count) = (CommitMode::AfterProcessing, 2);
    let mut harness = TestHarness::new(B::new(BrokerSettings {
        groups: ConsumerGroups { count, ..GROUPS },
        ..settings(commits, true)
    }));
    harness.boot();
    publish(&mut harness, 0, "ann");
    for member in [1, 2] {
        poll(&mut harness, member, 0, &[]);
        receive(&mut harness, NodeId(member), commit(1, at(0, 0), 1));
    }
    let (id, replay) = (id(1), Replay { from: 0, group: 2 });
    let replay = Either::Left(ProducerMessage::Replay { id, replay });
    let again = [(2, rewound(assign(2, &[at(0, 0), at(1, 0)])))];
    assert_eq!(receive(&mut harness, PRODUCER, replay), again);
}

/// Delivers three records to a release 1 consumer. The second record has version 2. Returns the number of records
/// processed and the committed offset.
fn new_version(unknown: UnknownVersionPolicy) -> (usize, Option<u64>) {
    let mut harness = TestHarness::new(M::new(LogConsumerSettings {
        unknown_version: Some(unknown),
        ..consumer_settings(CommitMode::AfterProcessing)
    }));
    harness.boot();
    let mut deliver = |message| {
        let (from, msg) = (NodeId(0), Either::Right(message));
        harness.indication(Arrival { from, msg }).effects()
    };
    deliver(assign(1, &[at(0, 0)]));
    let mut records = [0, 1, 2].map(record);
    records[1].version = 2;
    let (generation, from, records) = (generation(1), at(0, 0), records.to_vec());
    let effects = deliver(GroupMessage::Records {
        generation,
        from,
        records,
    });
    let is_processed = |effect: &&Effect<M>| matches!(effect, Effect::Indicate(_));
    let committed = effects.iter().find_map(|effect| match effect {
        Effect::Request(Transmit {
            msg: Either::Right(GroupMessage::Commit { end, .. }),
            ..
        }) => Some(*end),
        _ => None,
    });
    (effects.iter().filter(is_processed).count(), committed)
}

#[test]
fn old_release_skips_new_version_or_stops() {
    assert_eq!(new_version(UnknownVersionPolicy::Drop), (2, Some(3)));
    assert_eq!(new_version(UnknownVersionPolicy::Stop), (1, None));
}

fn consumer_settings(commit_mode: CommitMode) -> LogConsumerSettings {
    LogConsumerSettings {
        broker: NodeId(0),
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

/// Returns the order in which a consumer processes two records (`p`) and commits their offsets (`c`).
fn effect_order(commit: CommitMode) -> Vec<char> {
    let work = Delay::Fixed(SimDuration::from_millis(10)).sampler();
    let mut harness = TestHarness::new(M::new(LogConsumerSettings {
        processing_time: Some(work.expect("a valid distribution")),
        ..consumer_settings(commit)
    }));
    harness.boot().choices(&[10_000, 10_000]);
    let deliver = |harness: &mut TestHarness<M>, message| {
        let (from, msg) = (NodeId(0), Either::Right(message));
        harness.indication(Arrival { from, msg }).effects()
    };
    deliver(&mut harness, assign(1, &[at(0, 0)]));
    let committed = GroupMessage::Committed {
        generation: generation(1),
        end: at(0, 2),
    };
    let mut effects = deliver(&mut harness, records(1, at(0, 0), &[0, 1]));
    if commit == CommitMode::BeforeProcessing {
        effects.extend(deliver(&mut harness, committed.clone()));
    }
    for _ in 0..2 {
        effects.extend(harness.timer(LogConsumerTimer::Worked).effects());
    }
    if commit != CommitMode::BeforeProcessing {
        effects.extend(deliver(&mut harness, committed));
    }
    let Some(Effect::Request(Transmit { msg, .. })) = effects.last() else {
        panic!("expected a poll for the next batch");
    };
    let on = GroupMessage::Poll {
        incarnation: 0,
        generation: generation(1),
        fetch_positions: vec![at(0, 2)],
    };
    assert_eq!(*msg, Either::Right(on));
    let letter = |effect: &Effect<M>| match effect {
        Effect::Indicate(MessageEvent::Read { .. }) => Some('p'),
        Effect::Request(Transmit {
            msg: Either::Right(GroupMessage::Commit { .. }),
            ..
        }) => Some('c'),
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
    let mut harness = TestHarness::new(M::new(LogConsumerSettings {
        events: EventStyle::Thin,
        ..consumer_settings(CommitMode::AfterProcessing)
    }));
    harness.boot();
    let deliver = |harness: &mut TestHarness<M>, from, msg| {
        harness.indication(Arrival { from, msg }).effects()
    };
    let broker = NodeId(0);
    deliver(&mut harness, broker, Either::Right(assign(1, &[at(0, 0)])));
    let request_details = |number| {
        Effect::Request(Transmit {
            to: PRODUCER.into(),
            msg: Either::Left(ProducerMessage::Ask(id(number))),
        })
    };
    let both = records(1, at(0, 0), &[0, 1]);
    assert_eq!(
        deliver(&mut harness, broker, Either::Right(both)),
        [request_details(0)]
    );
    let details = |number| Either::Left(ProducerMessage::Tell(id(number), MessageBody(0)));
    let reported = deliver(&mut harness, PRODUCER, details(0));
    assert!(matches!(
        reported[0],
        Effect::Indicate(MessageEvent::Read { .. })
    ));
    assert_eq!(reported[1..], [request_details(1)]);
    assert_eq!(
        deliver(&mut harness, PRODUCER, details(0)),
        [],
        "a duplicate response is ignored"
    );
}

/// Returns the group protocol messages that a consumer sends in `effects`.
fn sent_messages(effects: Vec<Effect<M>>) -> Vec<GroupMessage> {
    let sent = |effect| match effect {
        Effect::Request(Transmit {
            msg: Either::Right(message),
            ..
        }) => Some(message),
        _ => None,
    };
    effects.into_iter().filter_map(sent).collect()
}

/// The consumer still commits the overdue batch, although its partitions have been reassigned and the broker will
/// reject the commit.
#[test]
fn slow_consumer_leaves_and_rejoins() {
    let work = Delay::Fixed(SimDuration::from_millis(10)).sampler();
    let mut harness = TestHarness::new(M::new(LogConsumerSettings {
        processing_time: Some(work.expect("a valid distribution")),
        max_poll_interval: Some(SimDuration::from_millis(5)),
        ..consumer_settings(CommitMode::AfterProcessing)
    }));
    harness.boot().choices(&[10_000]);
    for message in [assign(1, &[at(0, 0)]), records(1, at(0, 0), &[0])] {
        let (from, msg) = (NodeId(0), Either::Right(message));
        harness.indication(Arrival { from, msg }).effects();
    }
    let late = sent_messages(harness.timer(LogConsumerTimer::Overdue).effects());
    let generation = generation(1);
    assert_eq!(late, [GroupMessage::Leave { generation }]);
    assert_eq!(
        sent_messages(harness.timer(LogConsumerTimer::Heartbeat).effects()),
        []
    );
    let done = sent_messages(harness.timer(LogConsumerTimer::Worked).effects());
    let (from, end) = (at(0, 0), 1);
    let commits = GroupMessage::Commit {
        generation,
        from,
        end,
    };
    let rejoin = GroupMessage::Poll {
        incarnation: 0,
        generation: Generation::default(),
        fetch_positions: vec![],
    };
    assert_eq!(done, [commits, rejoin]);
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
        receive(&mut harness, NodeId(1), leave(1)),
        [],
        "a stale Leave is ignored"
    );
    let all = [(2, assign(3, &[at(0, 0), at(1, 0)]))];
    assert_eq!(receive(&mut harness, NodeId(1), leave(2)), all);
}
