//! Unit tests for the leader, the follower and the controller.

use alloc::vec;
use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::test_harness::TestHarness;
use kernel::text::Text;

use super::*;
use crate::partitioned_log::tests::settings as log_settings;
use crate::partitioned_log::{
    BrokerSettings, CommitMode, ConsumerGroups, Generation, GroupMessage, LogChange, LogRecord,
};
use crate::test_support::{Receive, send, sent};
use crate::{ConfirmStatus, MessageBody, MessageId, PartitionOffset, ProducerMessage, Publish};

type TestServer = IsrServer<FairLoss>;

const CONTROLLER: NodeId = NodeId(0);
const LEADER: NodeId = NodeId(1);
const FOLLOWER: NodeId = NodeId(2);
const CONSUMER: NodeId = NodeId(3);
const PRODUCER: NodeId = NodeId(4);

fn server(me: NodeId, settings: ServerSettings) -> TestHarness<TestServer> {
    let mut harness = TestHarness::new(IsrServer::new(settings));
    harness.as_node(me, 5).boot().effects();
    harness
}

fn settings(acks: Acks, min_insync_replicas: u32, unclean_leader_election: bool) -> ServerSettings {
    ServerSettings {
        controller: CONTROLLER,
        brokers: 2,
        acks,
        offset_acks: Acks::All,
        min_insync_replicas,
        unclean_leader_election,
        max_replica_lag: SimDuration::from_secs(1),
        flush_interval: None,
        broker: BrokerSettings {
            groups: ConsumerGroups {
                count: 1,
                first_consumer: CONSUMER,
                partitions: 1,
                is_pipeline: false,
            },
            session_timeout: SimDuration::from_secs(3),
            ..log_settings(CommitMode::AfterProcessing, true)
        },
    }
}

/// Delivers the controller's announcement that `LEADER` leads epoch 1. Returns the messages that
/// the server sends.
fn announce_isr(
    harness: &mut TestHarness<TestServer>,
    version: u32,
    in_sync: &[NodeId],
) -> Vec<(NodeId, Message)> {
    let announcement = ReplicationMessage::LeaderAndIsr(LeaderAndIsr {
        epoch: 1,
        version,
        leader: Some((LEADER, 0)),
        in_sync: in_sync.to_vec(),
    });
    receive_replication(harness, CONTROLLER, announcement)
}

/// Delivers `msg` to the server and returns the unicast messages that it sends, with their
/// receivers.
fn receive(
    harness: &mut TestHarness<TestServer>,
    from: NodeId,
    msg: Message,
) -> Vec<(NodeId, Message)> {
    sent(&harness.receive(from, msg)).collect()
}

fn receive_replication(
    harness: &mut TestHarness<TestServer>,
    from: NodeId,
    msg: ReplicationMessage,
) -> Vec<(NodeId, Message)> {
    receive(harness, from, Either::Right(msg))
}

const ID: MessageId = MessageId::in_first_incarnation(PRODUCER, 0);

fn record() -> JournalEntry {
    let id = ID;
    let key = Text::from("ann");
    let body = MessageBody(0);
    let record = LogRecord { id, key, version: 1, body };
    JournalEntry { epoch: 1, change: LogChange::Appended(0, record) }
}

fn receive_publish(harness: &mut TestHarness<TestServer>) -> Vec<(NodeId, Message)> {
    let publish = Publish::with_key("ann");
    let msg = ProducerMessage::Publish { id: ID, publish };
    receive(harness, PRODUCER, Either::Left(Either::Left(msg)))
}

fn accepted_confirm() -> (NodeId, Message) {
    let id = ID;
    let confirm = ProducerMessage::Confirm { id, status: ConfirmStatus::Accepted };
    (PRODUCER, Either::Left(Either::Left(confirm)))
}

const fn fetch(from: u64, last_epoch: u32) -> ReplicationMessage {
    ReplicationMessage::Fetch { epoch: 1, from, last_epoch }
}

#[test]
fn record_is_confirmed_once_the_isr_has_it() {
    let mut harness = server(LEADER, settings(Acks::All, 2, false));
    announce_isr(&mut harness, 0, &[LEADER, FOLLOWER]);
    assert_eq!(receive_replication(&mut harness, FOLLOWER, fetch(0, 0)), []);
    let append = ReplicationMessage::FetchResponse { epoch: 1, from: 0, changes: vec![record()] };
    assert_eq!(receive_publish(&mut harness), [(FOLLOWER, Either::Right(append))]);
    let after_fetch = receive_replication(&mut harness, FOLLOWER, fetch(1, 1));
    assert_eq!(after_fetch, [accepted_confirm()]);
    // The follower drops out of the ISR, which is then smaller than `min_insync_replicas`.
    announce_isr(&mut harness, 1, &[LEADER]);
    assert_eq!(receive_publish(&mut harness), []);
    assert!(harness.marks().contains(&"not_enough_replicas"));
}

/// If the leader acted on a reordered fetch, it would wait for an acknowledgment that the follower
/// has already sent, and the follower would wait for the next record.
#[test]
fn stale_fetch_is_ignored_unless_repeated() {
    let mut harness = server(LEADER, settings(Acks::All, 2, false));
    announce_isr(&mut harness, 0, &[LEADER, FOLLOWER]);
    receive_publish(&mut harness);
    receive_replication(&mut harness, FOLLOWER, fetch(1, 1));
    assert_eq!(receive_replication(&mut harness, FOLLOWER, fetch(0, 0)), []);
    assert_eq!(receive_replication(&mut harness, FOLLOWER, fetch(0, 0)).len(), 1);
}

#[test]
fn acks_leader_confirms_immediately() {
    let mut harness = server(LEADER, settings(Acks::Leader, 2, false));
    announce_isr(&mut harness, 0, &[LEADER, FOLLOWER]);
    assert_eq!(receive_publish(&mut harness), [accepted_confirm()]);
}

/// Replicates one record, then commits its offset without a further fetch from the follower.
/// Returns the messages that the leader sends in response to the commit.
fn commit_offset(offset_acks: Acks) -> Vec<(NodeId, Message)> {
    let mut settings = settings(Acks::All, 1, false);
    settings.offset_acks = offset_acks;
    let mut harness = server(LEADER, settings);
    announce_isr(&mut harness, 0, &[LEADER, FOLLOWER]);
    let generation = Generation { rewinds: 0, incarnation: 1, number: 1 };
    let poll = GroupMessage::Poll { incarnation: 0, generation, fetch_positions: vec![] };
    receive(&mut harness, CONSUMER, Either::Left(Either::Right(poll)));
    receive_publish(&mut harness);
    receive_replication(&mut harness, FOLLOWER, fetch(1, 1));
    let from = PartitionOffset { partition: 0, offset: 0 };
    let commit = GroupMessage::Commit { generation, from, end: 1 };
    receive(&mut harness, CONSUMER, Either::Left(Either::Right(commit)))
}

#[test]
fn offset_commit_follows_offset_acks() {
    let to_consumer = |offset_acks| {
        let sent = commit_offset(offset_acks).into_iter();
        sent.filter(|(to, _)| *to == CONSUMER).count()
    };
    assert_eq!(to_consumer(Acks::All), 0);
    assert_eq!(to_consumer(Acks::Leader), 1);
}

/// The follower has a record that the leader does not have.
#[test]
fn follower_truncates_diverged_changes() {
    let mut harness = server(FOLLOWER, settings(Acks::Leader, 1, false));
    let fetches = announce_isr(&mut harness, 0, &[LEADER, FOLLOWER]);
    assert_eq!(fetches, [(LEADER, Either::Right(fetch(0, 0)))]);
    let append =
        |from| ReplicationMessage::FetchResponse { epoch: 1, from, changes: vec![record()] };
    let next_fetch = [(LEADER, Either::Right(fetch(1, 1)))];
    assert_eq!(receive_replication(&mut harness, LEADER, append(0)), next_fetch);
    assert_eq!(receive_replication(&mut harness, LEADER, append(0)), [], "a duplicate is ignored");
    assert_eq!(
        receive_replication(&mut harness, LEADER, append(5)),
        [],
        "an append that leaves a gap is ignored"
    );
    let truncate = |fetched_at| ReplicationMessage::Truncate { epoch: 1, new_len: 0, fetched_at };
    let stale_response = receive_replication(&mut harness, LEADER, truncate((1, 0)));
    assert_eq!(stale_response, [], "a Truncate for an outdated fetch should be ignored");
    let refetch = receive_replication(&mut harness, LEADER, truncate((1, 1)));
    assert_eq!(refetch, [(LEADER, Either::Right(fetch(0, 0)))]);
    assert!(harness.marks().contains(&"truncated"));
}

#[test]
fn divergence_point_follows_epoch_boundaries() {
    let mut journal = Journal::default();
    let entry = |epoch| JournalEntry { epoch, ..record() };
    journal.apply(JournalWrite::Appended([1, 1, 3].map(entry).to_vec()));
    assert_eq!(journal.divergence_point(3, 2), 2, "this journal has no change from epoch 2");
    assert_eq!(journal.divergence_point(5, 1), 2, "epoch 1 ends at index 2");
    assert_eq!(journal.divergence_point(2, 4), 1, "at least one change is removed");
}

/// Shrinks the ISR to the leader alone, expires the leader's session, and returns the new leader.
fn leader_after_failover(unclean_election: bool) -> Option<NodeId> {
    let mut harness = server(CONTROLLER, settings(Acks::All, 1, unclean_election));
    for broker in [LEADER, FOLLOWER] {
        receive_replication(
            &mut harness,
            broker,
            ReplicationMessage::BrokerHeartbeat { incarnation: 0 },
        );
    }
    let shrink_isr =
        ReplicationMessage::AlterIsr { expected_version: (1, 0), in_sync: vec![LEADER] };
    receive_replication(&mut harness, LEADER, shrink_isr);
    let effects = harness.timer(ServerTimer::BrokerSession(LEADER)).effects();
    let leader = effects.into_iter().find_map(|effect| match effect {
        Effect::Persist(JournalWrite::LeaderAndIsr(state)) => Some(state.leader()),
        _ => None,
    });
    leader.expect("the controller should persist the election result")
}

#[test]
fn out_of_sync_broker_leads_only_after_unclean_election() {
    assert_eq!(leader_after_failover(false), None);
    assert_eq!(leader_after_failover(true), Some(FOLLOWER));
}

fn flushing_server(me: NodeId) -> TestHarness<TestServer> {
    let mut settings = settings(Acks::All, 1, false);
    settings.flush_interval = Some(SimDuration::from_secs(1));
    server(me, settings)
}

#[test]
fn periodic_flush_confirms_before_writing() {
    let mut harness = flushing_server(LEADER);
    announce_isr(&mut harness, 0, &[LEADER]);
    let count_writes = |effects: Vec<Effect<TestServer>>| {
        let is_write = |effect: &&Effect<TestServer>| matches!(effect, Effect::Persist(_));
        effects.iter().filter(is_write).count()
    };
    let id = ID;
    let publish = Publish::with_key("ann");
    let msg = Either::Left(Either::Left(ProducerMessage::Publish { id, publish }));
    let effects = harness.receive(PRODUCER, msg);
    let (to, confirm) = accepted_confirm();
    assert!(effects.contains(&send(to, confirm)));
    assert_eq!(count_writes(effects), 0);
    assert_eq!(count_writes(harness.timer(ServerTimer::Flush).effects()), 1);
    assert_eq!(count_writes(harness.timer(ServerTimer::Flush).effects()), 0);
}

/// With periodic flushing, a restarted leader may have lost changes that the follower still has.
#[test]
fn restarted_leader_is_reelected_only_with_synchronous_writes() {
    let leader_after_restart = |mut harness: TestHarness<TestServer>| {
        for (broker, incarnation) in [(LEADER, 0), (FOLLOWER, 0), (LEADER, 1)] {
            receive_replication(
                &mut harness,
                broker,
                ReplicationMessage::BrokerHeartbeat { incarnation },
            );
        }
        let response =
            receive_replication(&mut harness, PRODUCER, ReplicationMessage::MetadataRequest);
        match &response[..] {
            [(_, Either::Right(ReplicationMessage::LeaderAndIsr(state)))] => state.leader(),
            _ => None,
        }
    };
    assert_eq!(leader_after_restart(flushing_server(CONTROLLER)), Some(FOLLOWER));
    let synchronous = server(CONTROLLER, settings(Acks::All, 1, false));
    assert_eq!(leader_after_restart(synchronous), Some(LEADER));
}
