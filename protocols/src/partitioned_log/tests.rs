//! Broker and members by themselves: one event in, effects compared as data.

use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Delay;
use sim_core::kernel::rig::Rig;
use sim_core::kernel::text::Text;

use super::*;
use crate::messaging::{Body, Durability, Handover, MessageId, Progress, Publish, Replay, Unknown};

type B = Broker<FairLoss>;
type M = Member<FairLoss>;

const PRODUCER: NodeId = NodeId(3);

const GROUPS: Groups = Groups {
    count: 1,
    first: NodeId(1),
};

const fn id(number: u32) -> MessageId {
    MessageId::first_life(PRODUCER, number)
}

const fn generation(number: u32) -> Generation {
    Generation {
        rewinds: 0,
        incarnation: 0,
        number,
    }
}

const fn at(partition: u32, offset: u64) -> Position {
    Position { partition, offset }
}

fn record(number: u32) -> Record {
    let key = Text::from("ann");
    Record {
        id: id(number),
        key,
        version: 1,
        body: Body(0),
    }
}

fn broker(commit: Commit, idempotent: bool) -> Rig<B> {
    let mut rig = Rig::new(Broker::new(settings(commit, idempotent)));
    rig.boot();
    rig
}

fn settings(commit: Commit, idempotent: bool) -> BrokerSettings {
    BrokerSettings {
        partitions: 2,
        spread: Spread::ByKey,
        idempotent,
        durability: Durability::OnDisk,
        groups: GROUPS,
        reset: Reset::Earliest,
        commit,
        counts: false,
        batch: 10,
        rebalance: Rebalance::Eager,
        retention: Retention::default(),
        room: Room::default(),
        session: Span::from_secs(9),
    }
}

/// What the broker says to members when it hears this.
fn hears(rig: &mut Rig<B>, from: NodeId, msg: Message) -> Vec<(u32, Reading)> {
    let said = |effect| match effect {
        Effect::Request(Transmit {
            to: Group::One(to),
            msg: Either::Right(reading),
        }) => Some((to.0, reading)),
        _ => None,
    };
    let effects = rig.indication(Arrival { from, msg }).effects();
    effects.into_iter().filter_map(said).collect()
}

fn publish(rig: &mut Rig<B>, number: u32, key: &str) -> Vec<(u32, Reading)> {
    let publish = Publish {
        key: Text::from(key),
        priority: 0,
        poison: false,
        properties: None,
    };
    let id = id(number);
    hears(
        rig,
        PRODUCER,
        Either::Left(Handover::Publish { id, publish }),
    )
}

fn poll(rig: &mut Rig<B>, member: u32, number: u32, wants: &[Position]) -> Vec<(u32, Reading)> {
    let msg = Reading::Poll {
        incarnation: 0,
        generation: generation(number),
        wants: wants.to_vec(),
    };
    hears(rig, NodeId(member), Either::Right(msg))
}

fn assign(number: u32, positions: &[Position]) -> Reading {
    Reading::Assign {
        generation: generation(number),
        positions: positions.to_vec(),
    }
}

fn records(number: u32, from: Position, numbers: &[u32]) -> Reading {
    Reading::Records {
        generation: generation(number),
        from,
        records: numbers.iter().copied().map(record).collect(),
    }
}

fn commit(number: u32, from: Position, upto: u64) -> Message {
    Either::Right(Reading::Commit {
        generation: generation(number),
        from,
        upto,
    })
}

#[test]
fn a_reader_gets_what_is_there_and_then_what_comes() {
    let mut rig = broker(Commit::AfterProcessing, true);
    assert_eq!(
        poll(&mut rig, 1, 0, &[]),
        [(1, assign(1, &[at(0, 0), at(1, 0)]))]
    );
    publish(&mut rig, 0, "ann");
    publish(&mut rig, 1, "ann");
    publish(&mut rig, 1, "ann");
    let read = poll(&mut rig, 1, 1, &[at(0, 0)]);
    assert_eq!(read, [(1, records(1, at(0, 0), &[0, 1]))], "none twice");
    assert_eq!(poll(&mut rig, 1, 1, &[at(0, 2)]), []);
    assert_eq!(publish(&mut rig, 2, "eve"), [], "in the other partition");
    let came = publish(&mut rig, 3, "ann");
    assert_eq!(came, [(1, records(1, at(0, 2), &[3]))]);
}

#[test]
fn members_share_the_partitions_and_who_is_silent_loses_its_own() {
    let mut rig = broker(Commit::AfterProcessing, true);
    poll(&mut rig, 1, 0, &[]);
    let both = [(1, assign(2, &[at(0, 0)])), (2, assign(2, &[at(1, 0)]))];
    assert_eq!(poll(&mut rig, 2, 0, &[]), both);
    publish(&mut rig, 0, "ann");
    rig.timer(BrokerTimer(NodeId(1))).effects();
    assert_eq!(hears(&mut rig, NodeId(1), commit(2, at(0, 0), 1)), []);
    assert!(rig.marks().contains(&"commit_refused"));
    let own = poll(&mut rig, 2, 3, &[at(0, 0)]);
    assert_eq!(own, [(2, records(3, at(0, 0), &[0]))]);
}

/// Two records are there before anybody reads.
#[test]
fn who_has_no_offset_begins_where_the_rule_says() {
    let begins = |reset| {
        let mut rig = Rig::new(B::new(BrokerSettings {
            partitions: 1,
            reset,
            ..settings(Commit::AfterProcessing, true)
        }));
        rig.boot();
        publish(&mut rig, 0, "ann");
        publish(&mut rig, 1, "ann");
        (poll(&mut rig, 1, 0, &[]), rig)
    };
    let first = [(1, assign(1, &[at(0, 0)]))];
    assert_eq!(begins(Reset::Earliest).0, first);
    let (generation, partition) = (generation(1), 0);
    let nowhere = Reading::NoOffset {
        generation,
        partition,
    };
    assert_eq!(begins(Reset::None).0, [(1, nowhere)]);
    let (assigned, mut rig) = begins(Reset::Latest);
    assert_eq!(assigned, [(1, assign(1, &[at(0, 2)]))]);
    // Its commit counts, though nobody has read what is before it.
    publish(&mut rig, 2, "ann");
    let upto = at(0, 3);
    let committed = Reading::Committed { generation, upto };
    let said = hears(&mut rig, NodeId(1), commit(1, at(0, 2), 3));
    assert_eq!(said, [(1, committed)]);
}

/// Each has all partitions, and an offset of its own.
#[test]
fn every_group_reads_all() {
    let (commits, count) = (Commit::AfterProcessing, 2);
    let mut rig = Rig::new(B::new(BrokerSettings {
        groups: Groups { count, ..GROUPS },
        ..settings(commits, true)
    }));
    rig.boot();
    let all = |offset| assign(1, &[at(0, offset), at(1, 0)]);
    assert_eq!(poll(&mut rig, 1, 0, &[]), [(1, all(0))]);
    assert_eq!(poll(&mut rig, 2, 0, &[]), [(2, all(0))]);
    poll(&mut rig, 1, 1, &[at(0, 0)]);
    poll(&mut rig, 2, 1, &[at(0, 0)]);
    let came = [1, 2].map(|member| (member, records(1, at(0, 0), &[0])));
    assert_eq!(publish(&mut rig, 0, "ann"), came);
    hears(&mut rig, NodeId(1), commit(1, at(0, 0), 1));
    assert_eq!(poll(&mut rig, 1, 0, &[]), [(1, all(1))]);
    assert_eq!(poll(&mut rig, 2, 0, &[]), [(2, all(0))]);
}

/// What each of these members reads, after the others that were there before it.
fn shares(group: &group::Group, members: [u32; 3]) -> [Vec<u32>; 3] {
    let shares = members.map(|node| group.share(NodeId(node)).collect::<Vec<u32>>());
    for (node, share) in members.into_iter().zip(&shares) {
        for partition in share {
            assert_eq!(group.reader(*partition), Some(NodeId(node)));
        }
    }
    shares
}

#[test]
fn members_take_turns_with_the_partitions() {
    let mut group = group::Group::new(Rebalance::Eager, 0);
    for node in [4, 2, 7] {
        group.join(NodeId(node), 0);
    }
    group.balance(5);
    assert_eq!(shares(&group, [2, 4, 7]), [vec![0, 3], vec![1, 4], vec![2]]);
}

#[test]
fn only_what_another_is_to_have_changes_hands() {
    let mut group = group::Group::new(Rebalance::Cooperative, 0);
    for node in [2, 4] {
        group.join(NodeId(node), 0);
        group.balance(6);
    }
    // The first has three of its six left, and reads the others until it has heard of that.
    assert_eq!(shares(&group, [2, 4, 7]), [vec![0, 1, 2], vec![], vec![]]);
    assert_eq!(group.reader(5), Some(NodeId(2)));
    assert!(group.hand_over(NodeId(2)) && !group.hand_over(NodeId(2)));
    let both = [vec![0, 1, 2], vec![3, 4, 5], vec![]];
    assert_eq!(shares(&group, [2, 4, 7]), both);
    group.join(NodeId(7), 0);
    group.balance(6);
    assert!(group.hand_over(NodeId(2)) && group.hand_over(NodeId(4)));
    let all = [vec![0, 1], vec![3, 4], vec![2, 5]];
    assert_eq!(shares(&group, [2, 4, 7]), all);
    group.leave(NodeId(4));
    group.balance(6);
    let left = [vec![0, 1, 3], vec![], vec![2, 4, 5]];
    assert_eq!(shares(&group, [2, 4, 7]), left);
}

/// Else the group would change twice more: for the old life, and for the new one again.
#[test]
fn a_late_word_from_an_earlier_life_changes_nothing() {
    let mut rig = broker(Commit::AfterProcessing, true);
    let poll = |incarnation| {
        let (generation, wants) = (generation(0), vec![]);
        Either::Right(Reading::Poll {
            incarnation,
            generation,
            wants,
        })
    };
    let all = [at(0, 0), at(1, 0)];
    let joined = hears(&mut rig, NodeId(1), poll(1));
    assert_eq!(joined, [(1, assign(1, &all))]);
    let (from, msg) = (NodeId(1), poll(0));
    assert_eq!(rig.indication(Arrival { from, msg }).effects(), []);
    let known = hears(&mut rig, NodeId(1), poll(1));
    assert_eq!(known, [(1, assign(1, &all))], "no new generation");
}

/// The second time the member has only not heard of the first.
#[test]
fn a_result_counts_once_with_its_offset() {
    let mut rig = broker(Commit::WithResult, true);
    poll(&mut rig, 1, 0, &[]);
    publish(&mut rig, 0, "ann");
    let told = |rig: &mut Rig<B>| {
        let (from, msg) = (NodeId(1), commit(1, at(0, 0), 1));
        let effects = rig.indication(Arrival { from, msg }).effects();
        let is_told = |effect: &&Effect<B>| matches!(effect, Effect::Indicate(_));
        (effects.iter().filter(is_told).count(), effects.len())
    };
    assert_eq!(told(&mut rig), (1, 3), "written, told, answered");
    assert_eq!(told(&mut rig), (0, 1), "answered");
}

/// A crash may fall between two writes, and never into one.
#[test]
fn counts_are_in_one_write_with_the_offset() {
    let mut rig = Rig::new(Broker::new(BrokerSettings {
        counts: true,
        ..settings(Commit::WithResult, true)
    }));
    rig.boot();
    poll(&mut rig, 1, 0, &[]);
    publish(&mut rig, 0, "ann");
    publish(&mut rig, 1, "ann");
    let counted = |rig: &mut Rig<B>, from, msg| {
        let effects = rig.indication(Arrival { from, msg }).effects();
        let Some(Effect::Persist(Change::Together(changes))) = effects
            .into_iter()
            .find(|effect| matches!(effect, Effect::Persist(_)))
        else {
            panic!("it writes several changes at once");
        };
        changes
    };
    let ann = |count| {
        let key = Text::from("ann");
        Change::Counted(Count {
            key,
            count,
            group: 0,
        })
    };
    let read = counted(&mut rig, NodeId(1), commit(1, at(0, 0), 2));
    assert_eq!(read, [Change::Committed(0, at(0, 0), 2), ann(2)]);
    let (id, replay) = (id(2), Replay::to_all(0));
    let again = Either::Left(Handover::Replay { id, replay });
    let replayed = counted(&mut rig, PRODUCER, again);
    assert_eq!(replayed, [Change::Replayed { id, replay }, ann(0)]);
}

#[test]
fn a_replay_begins_a_generation_at_its_offset() {
    let mut rig = broker(Commit::AfterProcessing, true);
    poll(&mut rig, 1, 0, &[]);
    for number in 0..3 {
        publish(&mut rig, number, "ann");
    }
    hears(&mut rig, NodeId(1), commit(1, at(0, 0), 3));
    let (id, replay) = (id(3), Replay::to_all(2));
    let replay = Either::Left(Handover::Replay { id, replay });
    let again = [(1, rewound(assign(2, &[at(0, 2), at(1, 0)])))];
    assert_eq!(hears(&mut rig, PRODUCER, replay.clone()), again);
    assert_eq!(hears(&mut rig, PRODUCER, replay), [], "once");
}

/// Returns the assignment as it is after one replay.
fn rewound(mut assignment: Reading) -> Reading {
    if let Reading::Assign { generation, .. } = &mut assignment {
        generation.rewinds = 1;
    }
    assignment
}

/// The other one goes on where it is.
#[test]
fn one_group_alone_can_read_again() {
    let (commits, count) = (Commit::AfterProcessing, 2);
    let mut rig = Rig::new(B::new(BrokerSettings {
        groups: Groups { count, ..GROUPS },
        ..settings(commits, true)
    }));
    rig.boot();
    publish(&mut rig, 0, "ann");
    for member in [1, 2] {
        poll(&mut rig, member, 0, &[]);
        hears(&mut rig, NodeId(member), commit(1, at(0, 0), 1));
    }
    let (id, replay) = (id(1), Replay { from: 0, group: 2 });
    let replay = Either::Left(Handover::Replay { id, replay });
    let again = [(2, rewound(assign(2, &[at(0, 0), at(1, 0)])))];
    assert_eq!(hears(&mut rig, PRODUCER, replay), again);
}

/// How many of three records a member of the first release processes, of which the second has a new version, and up to where it commits.
fn new_version(unknown: Unknown) -> (usize, Option<u64>) {
    let mut rig = Rig::new(M::new(MemberSettings {
        unknown: Some(unknown),
        ..member(Commit::AfterProcessing)
    }));
    rig.boot();
    let mut hear = |reading| {
        let (from, msg) = (NodeId(0), Either::Right(reading));
        rig.indication(Arrival { from, msg }).effects()
    };
    hear(assign(1, &[at(0, 0)]));
    let mut records = [0, 1, 2].map(record);
    records[1].version = 2;
    let (generation, from, records) = (generation(1), at(0, 0), records.to_vec());
    let effects = hear(Reading::Records {
        generation,
        from,
        records,
    });
    let is_processed = |effect: &&Effect<M>| matches!(effect, Effect::Indicate(_));
    let committed = effects.iter().find_map(|effect| match effect {
        Effect::Request(Transmit {
            msg: Either::Right(Reading::Commit { upto, .. }),
            ..
        }) => Some(*upto),
        _ => None,
    });
    (effects.iter().filter(is_processed).count(), committed)
}

#[test]
fn an_old_release_reads_on_behind_a_new_version_or_stops() {
    assert_eq!(new_version(Unknown::Drop), (2, Some(3)));
    assert_eq!(new_version(Unknown::Stop), (1, None));
}

fn member(commit: Commit) -> MemberSettings {
    MemberSettings {
        broker: NodeId(0),
        groups: GROUPS,
        commit,
        counts: false,
        events: Events::Fat,
        unknown: None,
        work: None,
        heartbeat: Span::from_secs(3),
        poll_max: None,
        batch: 10,
        rebalance: Rebalance::Eager,
    }
}

/// In which order a member processes two records, `p`, and commits them, `c`.
fn order(commit: Commit) -> Vec<char> {
    let work = Delay::Fixed(Span::from_millis(10)).sampler();
    let mut rig = Rig::new(M::new(MemberSettings {
        work: Some(work.expect("a law")),
        ..member(commit)
    }));
    rig.boot().choices(&[10_000, 10_000]);
    let hear = |rig: &mut Rig<M>, reading| {
        let (from, msg) = (NodeId(0), Either::Right(reading));
        rig.indication(Arrival { from, msg }).effects()
    };
    hear(&mut rig, assign(1, &[at(0, 0)]));
    let committed = Reading::Committed {
        generation: generation(1),
        upto: at(0, 2),
    };
    let mut effects = hear(&mut rig, records(1, at(0, 0), &[0, 1]));
    if commit == Commit::BeforeProcessing {
        effects.extend(hear(&mut rig, committed.clone()));
    }
    for _ in 0..2 {
        effects.extend(rig.timer(MemberTimer::Worked).effects());
    }
    if commit != Commit::BeforeProcessing {
        effects.extend(hear(&mut rig, committed));
    }
    let Some(Effect::Request(Transmit { msg, .. })) = effects.last() else {
        panic!("it reads on");
    };
    let on = Reading::Poll {
        incarnation: 0,
        generation: generation(1),
        wants: vec![at(0, 2)],
    };
    assert_eq!(*msg, Either::Right(on));
    let letter = |effect: &Effect<M>| match effect {
        Effect::Indicate(Progress::Read { .. }) => Some('p'),
        Effect::Request(Transmit {
            msg: Either::Right(Reading::Commit { .. }),
            ..
        }) => Some('c'),
        _ => None,
    };
    effects.iter().filter_map(letter).collect()
}

#[test]
fn a_member_commits_before_or_after_or_leaves_the_effect_to_the_broker() {
    assert_eq!(order(Commit::BeforeProcessing), ['c', 'p', 'p']);
    assert_eq!(order(Commit::AfterProcessing), ['p', 'p', 'c']);
    assert_eq!(order(Commit::WithResult), ['c']);
}

#[test]
fn a_member_asks_the_producer_of_a_thin_event() {
    let mut rig = Rig::new(M::new(MemberSettings {
        events: Events::Thin,
        ..member(Commit::AfterProcessing)
    }));
    rig.boot();
    let hear = |rig: &mut Rig<M>, from, msg| rig.indication(Arrival { from, msg }).effects();
    let broker = NodeId(0);
    hear(&mut rig, broker, Either::Right(assign(1, &[at(0, 0)])));
    let ask = |number| {
        Effect::Request(Transmit {
            to: PRODUCER.into(),
            msg: Either::Left(Handover::Ask(id(number))),
        })
    };
    let both = records(1, at(0, 0), &[0, 1]);
    assert_eq!(hear(&mut rig, broker, Either::Right(both)), [ask(0)]);
    let tell = |number| Either::Left(Handover::Tell(id(number), Body(0)));
    let told = hear(&mut rig, PRODUCER, tell(0));
    assert!(matches!(told[0], Effect::Indicate(Progress::Read { .. })));
    assert_eq!(told[1..], [ask(1)]);
    assert_eq!(hear(&mut rig, PRODUCER, tell(0)), [], "a copy");
}

/// What a member says to its broker.
fn said(effects: Vec<Effect<M>>) -> Vec<Reading> {
    let said = |effect| match effect {
        Effect::Request(Transmit {
            msg: Either::Right(reading),
            ..
        }) => Some(reading),
        _ => None,
    };
    effects.into_iter().filter_map(said).collect()
}

/// Its offset will not count, as others have its partitions.
#[test]
fn a_member_that_takes_too_long_leaves_and_comes_back() {
    let work = Delay::Fixed(Span::from_millis(10)).sampler();
    let mut rig = Rig::new(M::new(MemberSettings {
        work: Some(work.expect("a law")),
        poll_max: Some(Span::from_millis(5)),
        ..member(Commit::AfterProcessing)
    }));
    rig.boot().choices(&[10_000]);
    for reading in [assign(1, &[at(0, 0)]), records(1, at(0, 0), &[0])] {
        let (from, msg) = (NodeId(0), Either::Right(reading));
        rig.indication(Arrival { from, msg }).effects();
    }
    let late = said(rig.timer(MemberTimer::Overdue).effects());
    let generation = generation(1);
    assert_eq!(late, [Reading::Leave { generation }]);
    assert_eq!(said(rig.timer(MemberTimer::Heartbeat).effects()), []);
    let done = said(rig.timer(MemberTimer::Worked).effects());
    let (from, upto) = (at(0, 0), 1);
    let commits = Reading::Commit {
        generation,
        from,
        upto,
    };
    let comes_back = Reading::Poll {
        incarnation: 0,
        generation: Generation::default(),
        wants: vec![],
    };
    assert_eq!(done, [commits, comes_back]);
}

#[test]
fn who_leaves_loses_its_partitions_at_once() {
    let mut rig = broker(Commit::AfterProcessing, true);
    poll(&mut rig, 1, 0, &[]);
    poll(&mut rig, 2, 0, &[]);
    let leave = |number| {
        let generation = generation(number);
        Either::Right(Reading::Leave { generation })
    };
    assert_eq!(hears(&mut rig, NodeId(1), leave(1)), [], "it is late");
    let all = [(2, assign(3, &[at(0, 0), at(1, 0)]))];
    assert_eq!(hears(&mut rig, NodeId(1), leave(2)), all);
}
