//! One member, event by event.

use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use sim_core::kernel::rig::Rig;

use super::log::{Entry, Item, Position};
use super::message::{Message, Outcome, Timer};
use super::settings::{Reads, Settings};
use super::stable::Write;
use super::{Bug, Raft};
use crate::replicated_log::{Demand, Notice};

type Member = Raft<char, FairLoss>;

const MS: Span = Span::from_millis(1);

const SETTINGS: Settings = Settings {
    members: None,
    election_min: Span::from_millis(150),
    election_max: Span::from_millis(150),
    heartbeat: Span::from_millis(50),
    pre_vote: false,
    check_quorum: true,
    batch: 2,
    window: 4,
    piece: 4,
    reads: Reads::ReadIndex,
    lease_margin: Span::from_millis(10),
    bug: None,
};

const fn at(term: u64, index: u64) -> Position {
    Position { term, index }
}

const fn entry(term: u64, command: char) -> Entry<char> {
    Entry {
        term,
        item: Item::Command(command),
    }
}

/// Member 0 of 3, which has just booted. Its timeouts are always the same.
fn member(settings: Settings) -> Rig<Member> {
    let mut rig = Rig::new(Raft::new(settings));
    rig.choices(&[0; 64]).boot().effects();
    rig
}

fn hear(rig: &mut Rig<Member>, from: u32, msg: Message<char>) -> Vec<Effect<Member>> {
    let from = NodeId(from);
    rig.indication(Arrival { from, msg }).effects()
}

fn sent(effects: &[Effect<Member>], to: u32) -> Vec<Message<char>> {
    let to = Group::One(NodeId(to));
    let sent = effects.iter().filter_map(|effect| match effect {
        Effect::Request(sent) if sent.to == to => Some(sent.msg.clone()),
        _ => None,
    });
    sent.collect()
}

fn append(term: u64, prev: Position, entries: Vec<Entry<char>>, commit: u64) -> Message<char> {
    Message::Append {
        term,
        prev,
        entries,
        commit,
        round: 7,
    }
}

const fn appended(term: u64, outcome: Outcome, round: u64) -> Message<char> {
    Message::Appended {
        term,
        outcome,
        round,
    }
}

/// Member 0 leads in term 1, and both followers have its first entry.
fn leader(settings: Settings) -> Rig<Member> {
    let mut rig = member(settings);
    rig.wait(MS.saturating_mul(150)).timer(Timer::Election);
    let yes = Message::Voted {
        term: 1,
        granted: true,
    };
    hear(&mut rig, 1, yes);
    for follower in [1, 2] {
        let both = appended(1, Outcome::Matches(1), 1);
        hear(&mut rig, follower, both);
    }
    assert!(rig.layer.leads());
    rig
}

/// The vote is on the disk before the candidate hears of it, and there is one in a term (paper §5.2).
#[test]
fn votes_once_in_a_term_and_writes_it_down_first() {
    let mut voter = member(SETTINGS);
    let ask = |term| Message::RequestVote {
        term,
        last: at(0, 0),
    };
    let effects = hear(&mut voter, 1, ask(4));
    let vote = Some(NodeId(1));
    let write = effects
        .iter()
        .position(|it| *it == Effect::Persist(Write::Term { term: 4, vote }));
    let answer = effects
        .iter()
        .position(|it| matches!(it, Effect::Request(_)));
    assert!(write.is_some() && write < answer, "{effects:?}");
    let no = |term| Message::Voted {
        term,
        granted: false,
    };
    let other = hear(&mut voter, 2, ask(4));
    assert_eq!(sent(&other, 2), [no(4)]);
    let again = hear(&mut voter, 1, ask(4));
    let yes = Message::Voted {
        term: 4,
        granted: true,
    };
    assert_eq!(sent(&again, 1), [yes], "the first answer may be lost");
    let old = hear(&mut voter, 2, ask(3));
    assert_eq!(sent(&old, 2), [no(4)]);
}

/// Who lacks an entry may lack a committed one (paper §5.4.1).
#[test]
fn elects_nobody_whose_log_is_less_up_to_date() {
    let mut voter = member(SETTINGS);
    hear(
        &mut voter,
        1,
        append(2, at(0, 0), vec![entry(1, 'a'), entry(2, 'b')], 0),
    );
    voter.wait(MS.saturating_mul(200));
    for (last, granted) in [(at(1, 9), false), (at(2, 1), false), (at(2, 2), true)] {
        let ask = Message::RequestVote { term: 3, last };
        let answer = sent(&hear(&mut voter, 2, ask), 2);
        assert_eq!(answer, [Message::Voted { term: 3, granted }], "{last}");
    }
}

/// Who hears from a leader neither votes nor moves on (thesis §4.2.3).
#[test]
fn a_candidate_does_not_disturb_those_who_have_a_leader() {
    let mut follower = member(SETTINGS);
    hear(&mut follower, 1, append(1, at(0, 0), vec![], 0));
    let ask = Message::RequestVote {
        term: 9,
        last: at(9, 9),
    };
    follower.wait(MS.saturating_mul(149));
    assert_eq!(hear(&mut follower, 2, ask.clone()), []);
    assert_eq!(follower.layer.term(), 1);
    follower.wait(MS);
    assert_eq!(sent(&hear(&mut follower, 2, ask), 2).len(), 1);
    assert_eq!(follower.layer.term(), 9);
}

/// Entries come late or twice. Only what contradicts the leader goes (paper §5.3).
#[test]
fn a_late_append_takes_nothing_away_and_a_conflict_does() {
    let run = |settings| {
        let mut follower = member(settings);
        let all = vec![entry(1, 'a'), entry(1, 'b'), entry(1, 'c')];
        hear(&mut follower, 1, append(1, at(0, 0), all, 0));
        let late = append(1, at(0, 0), vec![entry(1, 'a')], 0);
        let answer = sent(&hear(&mut follower, 1, late), 1);
        assert_eq!(answer, [appended(1, Outcome::Matches(1), 7)]);
        follower
    };
    let mut follower = run(SETTINGS);
    assert_eq!(follower.layer.stable.log.last(), at(1, 3));
    hear(
        &mut follower,
        2,
        append(2, at(1, 1), vec![entry(2, 'x')], 1),
    );
    assert_eq!(follower.layer.stable.log.last(), at(2, 2));
    assert_eq!(follower.marks(), ["log_conflict"]);
    let mistaken = run(Settings {
        bug: Some(Bug::CutsLog),
        ..SETTINGS
    });
    assert_eq!(mistaken.layer.stable.log.last(), at(1, 1));
}

/// A follower commits no further than it knows its log to be the leader's.
#[test]
fn commits_what_the_leader_has_committed_as_far_as_it_has_it() {
    let mut follower = member(SETTINGS);
    let effects = hear(
        &mut follower,
        1,
        append(1, at(0, 0), vec![entry(1, 'a')], 5),
    );
    let said = Effect::Indicate(Notice::Committed {
        index: 1,
        command: 'a',
    });
    assert!(effects.contains(&said), "{effects:?}");
    assert_eq!(follower.layer.commit, 1);
    let gap = append(1, at(1, 3), vec![entry(1, 'd')], 5);
    let refused = appended(1, Outcome::Rejected { at: 3, hint: 1 }, 7);
    assert_eq!(sent(&hear(&mut follower, 1, gap), 1), [refused]);
}

/// The leader sends as many as the window holds, two a message here, and goes on with each acknowledgement (thesis §10.2).
#[test]
fn sends_in_batches_and_no_more_than_fits_on_the_way() {
    let mut leader = leader(SETTINGS);
    let mut effects = Vec::new();
    for command in 'a'..='f' {
        effects.extend(leader.request(Demand::Append(command)).effects());
    }
    assert_eq!(sent(&effects, 1).len(), 4, "a to d");
    let effects = hear(&mut leader, 1, appended(1, Outcome::Matches(3), 1));
    let Message::Append { prev, entries, .. } = &sent(&effects, 1)[0] else {
        panic!("{effects:?}");
    };
    assert_eq!(
        (*prev, &entries[..]),
        (at(1, 5), &[entry(1, 'e'), entry(1, 'f')][..])
    );
}

/// A majority has an entry of an earlier term: that does not make it committed (paper §5.4.2).
#[test]
fn commits_an_earlier_term_only_with_its_own() {
    for (bug, committed) in [(None, 0), (Some(Bug::CommitsOldTerms), 1)] {
        let mut member = member(Settings { bug, ..SETTINGS });
        hear(&mut member, 1, append(1, at(0, 0), vec![entry(1, 'a')], 0));
        member.wait(MS.saturating_mul(150)).timer(Timer::Election);
        let yes = Message::Voted {
            term: 2,
            granted: true,
        };
        hear(&mut member, 2, yes);
        hear(&mut member, 2, appended(2, Outcome::Matches(1), 1));
        assert_eq!(member.layer.commit, committed);
        hear(&mut member, 2, appended(2, Outcome::Matches(2), 1));
        assert_eq!(member.layer.commit, 2);
    }
}

/// It asks a majority first; with a lease it answers at once until that ends (thesis §6.4).
#[test]
fn reads_when_it_knows_that_it_leads() {
    let readable = Effect::Indicate(Notice::Readable(5));
    let mut asks = leader(SETTINGS);
    let effects = asks.request(Demand::Read(5)).effects();
    assert!(!effects.contains(&readable));
    let late = hear(&mut asks, 1, appended(1, Outcome::Matches(1), 1));
    assert!(!late.contains(&readable), "that was asked before the read");
    let now = hear(&mut asks, 1, appended(1, Outcome::Matches(1), 2));
    assert!(now.contains(&readable));

    let mut has_lease = leader(Settings {
        reads: Reads::Lease,
        ..SETTINGS
    });
    has_lease.wait(MS.saturating_mul(139));
    let effects = has_lease.request(Demand::Read(5)).effects();
    assert_eq!(effects, core::slice::from_ref(&readable));
    has_lease.wait(MS);
    let effects = has_lease.request(Demand::Read(5)).effects();
    assert!(!effects.contains(&readable), "10 ms before the timeout");
}

/// Two changes at once, or one before an entry of its own term is committed, could split the cluster (Ongaro 2015).
#[test]
fn changes_the_members_one_at_a_time() {
    let settings = Settings {
        members: Some(2),
        ..SETTINGS
    };
    let mut leader = member(settings);
    leader.wait(MS.saturating_mul(150)).timer(Timer::Election);
    let yes = Message::Voted {
        term: 1,
        granted: true,
    };
    hear(&mut leader, 1, yes);
    leader.marks();
    leader.request(Demand::Add(NodeId(2)));
    assert_eq!(leader.marks(), ["change_postponed"]);
    hear(&mut leader, 1, appended(1, Outcome::Matches(1), 1));
    leader.timer(Timer::Submit);
    let three = [NodeId(0), NodeId(1), NodeId(2)];
    assert_eq!(leader.layer.stable.log.members(), three);
    leader.request(Demand::Remove(NodeId(1)));
    assert_eq!(leader.marks(), ["membership_changed", "change_postponed"]);
}

/// Pieces that are lost, come twice, or are those of another leader, do not get into the state (thesis §5).
#[test]
fn a_large_snapshot_comes_in_pieces() {
    let mut leader = leader(SETTINGS);
    let effects = leader.request(Demand::Append('a')).effects();
    assert_eq!(sent(&effects, 1).len(), 1);
    hear(&mut leader, 1, appended(1, Outcome::Matches(2), 1));
    let (upto, state) = (2, vec![1, 2, 3, 4, 5, 6, 7]);
    leader.request(Demand::Compact { upto, state }).effects();
    let mut follower = member(SETTINGS);
    let mut ask = |answer| {
        let mut sent = sent(&hear(&mut leader, 2, appended(1, answer, 1)), 2);
        assert!(sent.len() < 2, "one at a time");
        sent.pop()
    };
    let first = ask(Outcome::Rejected { at: 2, hint: 1 }).expect("what it lacks");
    let mut tell = |piece: &Message<char>| {
        let answer = sent(&hear(&mut follower, 1, piece.clone()), 1);
        let [Message::Appended { outcome, .. }] = answer[..] else {
            panic!("{answer:?}");
        };
        outcome
    };
    assert_eq!(tell(&first), Outcome::Holds(4));
    assert_eq!(tell(&first), Outcome::Holds(4), "a second copy");
    let last = ask(Outcome::Holds(4)).expect("the next piece");
    assert_eq!(ask(Outcome::Holds(4)), None, "a second copy");
    assert_eq!(tell(&last), Outcome::Matches(2));
    let snapshot = follower.layer.stable.log.snapshot();
    assert_eq!(snapshot.state, [1, 2, 3, 4, 5, 6, 7]);
    assert_eq!(follower.layer.commit, 2);
}

/// What the network brings may be anything.
#[test]
fn nothing_that_nobody_can_have_meant_is_handled() {
    let mut member = member(SETTINGS);
    let members = Entry {
        term: 1,
        item: Item::Members(vec![NodeId(3)]),
    };
    let impossible = [
        append(u64::MAX, at(0, 0), vec![], 0),
        append(1, at(1, u64::MAX), vec![], 0),
        append(1, at(0, 0), vec![members], 0),
    ];
    for msg in impossible {
        assert_eq!(hear(&mut member, 1, msg), []);
        assert_eq!(member.marks(), ["raft_message_refused"]);
    }
}
