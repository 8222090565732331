//! Leader, follower and controller by themselves: one event in, effects compared as data.

use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use sim_core::kernel::rig::Rig;
use sim_core::kernel::text::Text;

use super::*;
use crate::messaging::{Answer, Body, Durability, Handover, MessageId, Position, Publish};
use crate::partitioned_log::{
    BrokerSettings, Change, Commit, Generation, Groups, Reading, Rebalance, Record, Reset,
    Retention, Room, Spread,
};

type S = Server<FairLoss>;

const CONTROLLER: NodeId = NodeId(0);
const LEADER: NodeId = NodeId(1);
const FOLLOWER: NodeId = NodeId(2);
const CONSUMER: NodeId = NodeId(3);
const PRODUCER: NodeId = NodeId(4);

fn server(me: NodeId, acks: Acks, min_in_sync: u32, unclean: bool) -> Rig<S> {
    let mut rig = Rig::new(Server::new(settings(acks, min_in_sync, unclean)));
    rig.as_node(me, 5).boot().effects();
    rig
}

fn settings(acks: Acks, min_in_sync: u32, unclean: bool) -> ServerSettings {
    ServerSettings {
        controller: CONTROLLER,
        brokers: 2,
        acks,
        offset_acks: Acks::All,
        min_in_sync,
        unclean,
        lag_max: Span::from_secs(1),
        flush: None,
        broker: BrokerSettings {
            partitions: 1,
            spread: Spread::ByKey,
            idempotent: true,
            durability: Durability::OnDisk,
            groups: Groups {
                count: 1,
                first: CONSUMER,
            },
            reset: Reset::Earliest,
            commit: Commit::AfterProcessing,
            counts: false,
            batch: 10,
            session: Span::from_secs(3),
            rebalance: Rebalance::Eager,
            retention: Retention::default(),
            room: Room::default(),
        },
    }
}

fn term(epoch: u32, version: u32, leader: NodeId, in_sync: &[NodeId]) -> Term {
    Term {
        epoch,
        version,
        leader: Some((leader, 0)),
        in_sync: in_sync.to_vec(),
    }
}

/// What it sends when it hears this, without what it writes and marks.
fn hears(rig: &mut Rig<S>, from: NodeId, msg: Message) -> Vec<(NodeId, Message)> {
    let sent = |effect| match effect {
        Effect::Request(Transmit {
            to: Group::One(to),
            msg,
        }) => Some((to, msg)),
        _ => None,
    };
    let effects = rig.indication(Arrival { from, msg }).effects();
    effects.into_iter().filter_map(sent).collect()
}

fn replication(rig: &mut Rig<S>, from: NodeId, msg: Replication) -> Vec<(NodeId, Message)> {
    hears(rig, from, Either::Right(msg))
}

const ID: MessageId = MessageId::first_life(PRODUCER, 0);

fn record() -> Numbered {
    let (id, key, version) = (ID, Text::from("ann"), 1);
    let body = Body(0);
    let record = Record {
        id,
        key,
        version,
        body,
    };
    Numbered {
        epoch: 1,
        change: Change::Appended(0, record),
    }
}

fn publishes(rig: &mut Rig<S>) -> Vec<(NodeId, Message)> {
    let publish = Publish::about("ann");
    let msg = Handover::Publish { id: ID, publish };
    hears(rig, PRODUCER, Either::Left(Either::Left(msg)))
}

fn accepted() -> (NodeId, Message) {
    let (id, answer) = (ID, Answer::Accepted);
    let confirm = Handover::Confirm { id, answer };
    (PRODUCER, Either::Left(Either::Left(confirm)))
}

const fn fetch(from: u64, last: u32) -> Replication {
    let epoch = 1;
    Replication::Fetch { epoch, from, last }
}

#[test]
fn a_record_is_accepted_when_those_in_sync_have_it() {
    let mut rig = server(LEADER, Acks::All, 2, false);
    let leads = Replication::Leads(term(1, 0, LEADER, &[LEADER, FOLLOWER]));
    replication(&mut rig, CONTROLLER, leads);
    assert_eq!(replication(&mut rig, FOLLOWER, fetch(0, 0)), []);
    let append = Replication::Append {
        epoch: 1,
        from: 0,
        changes: vec![record()],
    };
    assert_eq!(publishes(&mut rig), [(FOLLOWER, Either::Right(append))]);
    let has_it = replication(&mut rig, FOLLOWER, fetch(1, 1));
    assert_eq!(has_it, [accepted()]);
    // The follower is in sync no longer, and the leader alone is too few.
    let alone = Replication::Leads(term(1, 1, LEADER, &[LEADER]));
    replication(&mut rig, CONTROLLER, alone);
    assert_eq!(publishes(&mut rig), []);
    assert!(rig.marks().contains(&"too_few_in_sync"));
}

/// It would wait for an answer to what the follower has said since, and the follower for the next record.
#[test]
fn a_question_that_comes_late_changes_nothing_unless_it_comes_again() {
    let mut rig = server(LEADER, Acks::All, 2, false);
    let leads = Replication::Leads(term(1, 0, LEADER, &[LEADER, FOLLOWER]));
    replication(&mut rig, CONTROLLER, leads);
    publishes(&mut rig);
    replication(&mut rig, FOLLOWER, fetch(1, 1));
    assert_eq!(replication(&mut rig, FOLLOWER, fetch(0, 0)), []);
    assert_eq!(replication(&mut rig, FOLLOWER, fetch(0, 0)).len(), 1);
}

#[test]
fn a_leader_that_need_not_wait_answers_at_once() {
    let mut rig = server(LEADER, Acks::Leader, 2, false);
    let leads = Replication::Leads(term(1, 0, LEADER, &[LEADER, FOLLOWER]));
    replication(&mut rig, CONTROLLER, leads);
    assert_eq!(publishes(&mut rig), [accepted()]);
}

/// A consumer has read the record that the follower has, and says so while that is out of reach.
fn commits(offset_acks: Acks) -> Vec<(NodeId, Message)> {
    let mut rig = Rig::new(Server::new(ServerSettings {
        offset_acks,
        ..settings(Acks::All, 1, false)
    }));
    rig.as_node(LEADER, 5).boot().effects();
    let leads = Replication::Leads(term(1, 0, LEADER, &[LEADER, FOLLOWER]));
    replication(&mut rig, CONTROLLER, leads);
    let generation = Generation {
        rewinds: 0,
        incarnation: 1,
        number: 1,
    };
    let polls = Reading::Poll {
        incarnation: 0,
        generation,
        wants: vec![],
    };
    hears(&mut rig, CONSUMER, Either::Left(Either::Right(polls)));
    publishes(&mut rig);
    replication(&mut rig, FOLLOWER, fetch(1, 1));
    let from = Position {
        partition: 0,
        offset: 0,
    };
    let read = Reading::Commit {
        generation,
        from,
        upto: 1,
    };
    hears(&mut rig, CONSUMER, Either::Left(Either::Right(read)))
}

#[test]
fn an_offset_counts_when_those_in_sync_have_it_unless_the_leader_is_enough() {
    let to_consumer = |offset_acks| {
        let sent = commits(offset_acks).into_iter();
        sent.filter(|(to, _)| *to == CONSUMER).count()
    };
    assert_eq!(to_consumer(Acks::All), 0);
    assert_eq!(to_consumer(Acks::Leader), 1);
}

/// It has a record that the leader of the next epoch never had.
#[test]
fn a_follower_drops_what_the_leader_does_not_have() {
    let mut rig = server(FOLLOWER, Acks::Leader, 1, false);
    let leads = Replication::Leads(term(1, 0, LEADER, &[LEADER, FOLLOWER]));
    let asks = replication(&mut rig, CONTROLLER, leads);
    assert_eq!(asks, [(LEADER, Either::Right(fetch(0, 0)))]);
    let append = |from| Replication::Append {
        epoch: 1,
        from,
        changes: vec![record()],
    };
    let more = [(LEADER, Either::Right(fetch(1, 1)))];
    assert_eq!(replication(&mut rig, LEADER, append(0)), more);
    assert_eq!(replication(&mut rig, LEADER, append(0)), [], "a copy");
    assert_eq!(replication(&mut rig, LEADER, append(5)), [], "a gap");
    let (epoch, upto) = (1, 0);
    let truncate = |of| Replication::Truncate { epoch, upto, of };
    let late = replication(&mut rig, LEADER, truncate((1, 0)));
    assert_eq!(late, [], "it is about an earlier journal");
    let again = replication(&mut rig, LEADER, truncate((1, 1)));
    assert_eq!(again, [(LEADER, Either::Right(fetch(0, 0)))]);
    assert!(rig.marks().contains(&"truncated"));
}

#[test]
fn two_journals_part_where_their_epochs_do() {
    let mut journal = Journal::default();
    let numbered = |epoch| Numbered { epoch, ..record() };
    journal.apply(Entry::Appended([1, 1, 3].map(numbered).to_vec()));
    assert_eq!(journal.parting(3, 2), 2, "it has nothing of epoch 2");
    assert_eq!(journal.parting(5, 1), 2, "epoch 1 has ended before");
    assert_eq!(journal.parting(2, 4), 1, "one step back, at the least");
}

/// Who leads after the leader was not heard of, if only the leader was in sync.
fn successor(unclean: bool) -> Option<NodeId> {
    let mut rig = server(CONTROLLER, Acks::All, 1, unclean);
    let incarnation = 0;
    for broker in [LEADER, FOLLOWER] {
        replication(&mut rig, broker, Replication::Alive { incarnation });
    }
    let alone = Replication::InSync {
        after: (1, 0),
        in_sync: vec![LEADER],
    };
    replication(&mut rig, LEADER, alone);
    let effects = rig.timer(ServerTimer::Broker(LEADER)).effects();
    let leader = effects.into_iter().find_map(|effect| match effect {
        Effect::Persist(Entry::Term(term)) => Some(term.leader()),
        _ => None,
    });
    leader.expect("it decides something")
}

#[test]
fn nobody_leads_who_was_not_in_sync_unless_it_may() {
    assert_eq!(successor(false), None);
    assert_eq!(successor(true), Some(FOLLOWER));
}

fn flushes(me: NodeId) -> Rig<S> {
    let mut rig = Rig::new(Server::new(ServerSettings {
        flush: Some(Span::from_secs(1)),
        ..settings(Acks::All, 1, false)
    }));
    rig.as_node(me, 5).boot().effects();
    rig
}

#[test]
fn who_flushes_later_answers_before_it_has_written() {
    let mut rig = flushes(LEADER);
    let leads = Replication::Leads(term(1, 0, LEADER, &[LEADER]));
    replication(&mut rig, CONTROLLER, leads);
    let written = |effects: Vec<Effect<S>>| {
        let is_write = |effect: &&Effect<S>| matches!(effect, Effect::Persist(_));
        effects.iter().filter(is_write).count()
    };
    let (id, publish) = (ID, Publish::about("ann"));
    let msg = Either::Left(Either::Left(Handover::Publish { id, publish }));
    let from = PRODUCER;
    let effects = rig.indication(Arrival { from, msg }).effects();
    let (to, msg) = accepted();
    let answer = Effect::Request(Transmit { to: to.into(), msg });
    assert!(effects.contains(&answer));
    assert_eq!(written(effects), 0);
    assert_eq!(written(rig.timer(ServerTimer::Flush).effects()), 1);
    assert_eq!(written(rig.timer(ServerTimer::Flush).effects()), 0);
}

/// It may have lost what it had not flushed, and the other one has all.
#[test]
fn who_was_down_leads_no_more_unless_its_disk_has_all() {
    let next = |mut rig: Rig<S>| {
        for (broker, incarnation) in [(LEADER, 0), (FOLLOWER, 0), (LEADER, 1)] {
            replication(&mut rig, broker, Replication::Alive { incarnation });
        }
        let told = replication(&mut rig, PRODUCER, Replication::WhoLeads);
        match &told[..] {
            [(_, Either::Right(Replication::Leads(term)))] => term.leader(),
            _ => None,
        }
    };
    assert_eq!(next(flushes(CONTROLLER)), Some(FOLLOWER));
    let writes_at_once = server(CONTROLLER, Acks::All, 1, false);
    assert_eq!(next(writes_at_once), Some(LEADER));
}
