//! Unit tests that drive a single Raft server one event at a time.

use alloc::vec;
use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::test_harness::TestHarness;

use super::log::{EntryPayload, LogEntry, LogPosition};
use super::message::{AppendResult, Message, Timer};
use super::persistent_state::DiskWrite;
use super::settings::{ReadMode, Settings};
use super::{Bug, Raft};
use crate::replicated_log::{LogIndication, LogRequest};

type Server = Raft<char, FairLoss>;

const MS: SimDuration = SimDuration::from_millis(1);

const SETTINGS: Settings = Settings {
    members: None,
    learners: false,
    election_timeout_min: SimDuration::from_millis(150),
    election_timeout_max: SimDuration::from_millis(150),
    heartbeat_interval: SimDuration::from_millis(50),
    pre_vote: false,
    check_quorum: true,
    max_batch_size: 2,
    window: 4,
    chunk_size: 4,
    read_mode: ReadMode::ReadIndex,
    lease_margin: SimDuration::from_millis(10),
    bug: None,
};

const fn position(term: u64, index: u64) -> LogPosition {
    LogPosition { term, index }
}

const fn entry(term: u64, command: char) -> LogEntry<char> {
    LogEntry { term, payload: EntryPayload::Command(command) }
}

/// Boots server 0 of 3, without randomness in its timeouts.
fn server(settings: Settings) -> TestHarness<Server> {
    let mut harness = TestHarness::new(Raft::new(settings));
    harness.choices(&[0; 64]).boot().effects();
    harness
}

fn receive(
    harness: &mut TestHarness<Server>,
    from: u32,
    msg: Message<char>,
) -> Vec<Effect<Server>> {
    let from = NodeId(from);
    harness.indication(Arrival { from, msg }).effects()
}

fn messages_sent_to(effects: &[Effect<Server>], to: u32) -> Vec<Message<char>> {
    let to = Group::One(NodeId(to));
    let messages = effects.iter().filter_map(|effect| match effect {
        Effect::Request(transmit) if transmit.to == to => Some(transmit.msg.clone()),
        _ => None,
    });
    messages.collect()
}

fn append_entries(
    term: u64,
    prev_log: LogPosition,
    entries: Vec<LogEntry<char>>,
    leader_commit: u64,
) -> Message<char> {
    Message::AppendEntries { term, prev_log, entries, leader_commit, round: 7 }
}

const fn append_entries_response(term: u64, result: AppendResult, round: u64) -> Message<char> {
    Message::AppendEntriesResponse { term, result, round }
}

/// Returns server 0 as the leader of term 1, after both followers have acknowledged its first
/// entry.
fn leader(settings: Settings) -> TestHarness<Server> {
    let mut harness = server(settings);
    harness.advance(MS.saturating_mul(150)).timer(Timer::Election);
    let vote = Message::RequestVoteResponse { term: 1, vote_granted: true };
    receive(&mut harness, 1, vote);
    for follower in [1, 2] {
        let ack = append_entries_response(1, AppendResult::Success(1), 1);
        receive(&mut harness, follower, ack);
    }
    assert!(harness.layer.is_leader());
    harness
}

/// A server votes at most once per term, and persists the vote before it responds (paper §5.2).
#[test]
fn votes_once_per_term_and_persists_vote_first() {
    let mut voter = server(SETTINGS);
    let request = |term| Message::RequestVote { term, last_log: position(0, 0) };
    let effects = receive(&mut voter, 1, request(4));
    let voted_for = Some(NodeId(1));
    let write = effects
        .iter()
        .position(|effect| *effect == Effect::Persist(DiskWrite::Term { term: 4, voted_for }));
    let response = effects.iter().position(|effect| matches!(effect, Effect::Request(_)));
    assert!(write.is_some() && write < response, "{effects:?}");
    let denied = |term| Message::RequestVoteResponse { term, vote_granted: false };
    let on_other_candidate = receive(&mut voter, 2, request(4));
    assert_eq!(messages_sent_to(&on_other_candidate, 2), [denied(4)]);
    let on_retry = receive(&mut voter, 1, request(4));
    let granted = Message::RequestVoteResponse { term: 4, vote_granted: true };
    assert_eq!(
        messages_sent_to(&on_retry, 1),
        [granted],
        "the vote is repeated in case the first response was lost"
    );
    let on_stale_term = receive(&mut voter, 2, request(3));
    assert_eq!(messages_sent_to(&on_stale_term, 2), [denied(4)]);
}

/// A candidate with a less up-to-date log may be missing committed entries (paper §5.4.1).
#[test]
fn denies_vote_to_less_up_to_date_candidate() {
    let mut voter = server(SETTINGS);
    receive(
        &mut voter,
        1,
        append_entries(2, position(0, 0), vec![entry(1, 'a'), entry(2, 'b')], 0),
    );
    voter.advance(MS.saturating_mul(200));
    for (last_log, vote_granted) in
        [(position(1, 9), false), (position(2, 1), false), (position(2, 2), true)]
    {
        let request = Message::RequestVote { term: 3, last_log };
        let response = messages_sent_to(&receive(&mut voter, 2, request), 2);
        assert_eq!(
            response,
            [Message::RequestVoteResponse { term: 3, vote_granted }],
            "{last_log}"
        );
    }
}

/// A follower with an active leader neither grants its vote nor updates its term (thesis §4.2.3).
#[test]
fn follower_with_active_leader_ignores_request_vote() {
    let mut follower = server(SETTINGS);
    receive(&mut follower, 1, append_entries(1, position(0, 0), vec![], 0));
    let request = Message::RequestVote { term: 9, last_log: position(9, 9) };
    follower.advance(MS.saturating_mul(149));
    assert_eq!(receive(&mut follower, 2, request.clone()), []);
    assert_eq!(follower.layer.current_term(), 1);
    follower.advance(MS);
    assert_eq!(messages_sent_to(&receive(&mut follower, 2, request), 2).len(), 1);
    assert_eq!(follower.layer.current_term(), 9);
}

/// Requests can be delayed or duplicated, so a follower deletes only entries that conflict with the
/// leader's (paper §5.3).
#[test]
fn follower_truncates_log_only_on_conflict() {
    let run = |settings| {
        let mut follower = server(settings);
        let entries = vec![entry(1, 'a'), entry(1, 'b'), entry(1, 'c')];
        receive(&mut follower, 1, append_entries(1, position(0, 0), entries, 0));
        let stale = append_entries(1, position(0, 0), vec![entry(1, 'a')], 0);
        let response = messages_sent_to(&receive(&mut follower, 1, stale), 1);
        assert_eq!(response, [append_entries_response(1, AppendResult::Success(1), 7)]);
        follower
    };
    let mut follower = run(SETTINGS);
    assert_eq!(follower.layer.persistent.log.last(), position(1, 3));
    receive(&mut follower, 2, append_entries(2, position(1, 1), vec![entry(2, 'x')], 1));
    assert_eq!(follower.layer.persistent.log.last(), position(2, 2));
    assert_eq!(follower.marks(), ["log_conflict"]);
    let buggy = run(Settings { bug: Some(Bug::TruncatesOnStaleAppend), ..SETTINGS });
    assert_eq!(buggy.layer.persistent.log.last(), position(1, 1));
}

/// A follower commits only entries that are known to match the leader's log.
#[test]
fn follower_limits_commit_index_to_last_new_entry() {
    let mut follower = server(SETTINGS);
    let effects =
        receive(&mut follower, 1, append_entries(1, position(0, 0), vec![entry(1, 'a')], 5));
    let committed = Effect::Indicate(LogIndication::Committed { index: 1, command: 'a' });
    assert!(effects.contains(&committed), "{effects:?}");
    assert_eq!(follower.layer.commit_index, 1);
    let gap = append_entries(1, position(1, 3), vec![entry(1, 'd')], 5);
    let rejected =
        append_entries_response(1, AppendResult::Rejected { rejected_index: 3, reject_hint: 1 }, 7);
    assert_eq!(messages_sent_to(&receive(&mut follower, 1, gap), 1), [rejected]);
}

/// The leader fills the window, then sends more after each acknowledgment, here in batches of two
/// (thesis §10.2).
#[test]
fn leader_batches_entries_and_respects_window() {
    let mut leader = leader(SETTINGS);
    let mut effects = Vec::new();
    for command in 'a'..='f' {
        effects.extend(leader.request(LogRequest::Append(command)).effects());
    }
    assert_eq!(messages_sent_to(&effects, 1).len(), 4, "commands a to d fill the window");
    let effects = receive(&mut leader, 1, append_entries_response(1, AppendResult::Success(3), 1));
    let Message::AppendEntries { prev_log, entries, .. } = &messages_sent_to(&effects, 1)[0] else {
        panic!("{effects:?}");
    };
    assert_eq!((*prev_log, &entries[..]), (position(1, 5), &[entry(1, 'e'), entry(1, 'f')][..]));
}

/// An entry from an earlier term is not committed just because a majority has stored it (paper
/// §5.4.2).
#[test]
fn leader_commits_earlier_terms_only_with_current_term_entry() {
    for (bug, committed) in [(None, 0), (Some(Bug::CommitsOldTerms), 1)] {
        let mut node = server(Settings { bug, ..SETTINGS });
        receive(&mut node, 1, append_entries(1, position(0, 0), vec![entry(1, 'a')], 0));
        node.advance(MS.saturating_mul(150)).timer(Timer::Election);
        let vote = Message::RequestVoteResponse { term: 2, vote_granted: true };
        receive(&mut node, 2, vote);
        receive(&mut node, 2, append_entries_response(2, AppendResult::Success(1), 1));
        assert_eq!(node.layer.commit_index, committed);
        receive(&mut node, 2, append_entries_response(2, AppendResult::Success(2), 1));
        assert_eq!(node.layer.commit_index, 2);
    }
}

/// With `ReadIndex`, a read waits for a majority. With a valid lease, it completes immediately
/// (thesis §6.4).
#[test]
fn leader_confirms_leadership_before_serving_read() {
    let readable = Effect::Indicate(LogIndication::Readable(5));
    let mut without_lease = leader(SETTINGS);
    let effects = without_lease.request(LogRequest::Read(5)).effects();
    assert!(!effects.contains(&readable));
    let stale =
        receive(&mut without_lease, 1, append_entries_response(1, AppendResult::Success(1), 1));
    assert!(!stale.contains(&readable), "round 1 started before the read");
    let on_current_round =
        receive(&mut without_lease, 1, append_entries_response(1, AppendResult::Success(1), 2));
    assert!(on_current_round.contains(&readable));

    let mut with_lease = leader(Settings { read_mode: ReadMode::Lease, ..SETTINGS });
    with_lease.advance(MS.saturating_mul(139));
    let effects = with_lease.request(LogRequest::Read(5)).effects();
    assert_eq!(effects, core::slice::from_ref(&readable));
    with_lease.advance(MS);
    let effects = with_lease.request(LogRequest::Read(5)).effects();
    assert!(!effects.contains(&readable), "the lease expires 10 ms before the election timeout");
}

/// Concurrent changes could create disjoint majorities. A change before the leader's first commit
/// has the same risk (Ongaro 2015).
#[test]
fn leader_allows_one_membership_change_at_a_time() {
    let settings = Settings { members: Some(2), ..SETTINGS };
    let mut leader = server(settings);
    leader.advance(MS.saturating_mul(150)).timer(Timer::Election);
    let vote = Message::RequestVoteResponse { term: 1, vote_granted: true };
    receive(&mut leader, 1, vote);
    leader.marks();
    leader.request(LogRequest::Add(NodeId(2)));
    assert_eq!(leader.marks(), ["change_postponed"]);
    receive(&mut leader, 1, append_entries_response(1, AppendResult::Success(1), 1));
    leader.timer(Timer::Submit);
    let three_members = [NodeId(0), NodeId(1), NodeId(2)];
    assert_eq!(leader.layer.persistent.log.members(), three_members);
    leader.request(LogRequest::Remove(NodeId(1)));
    assert_eq!(leader.marks(), ["membership_changed", "change_postponed"]);
}

/// The leader sends one chunk at a time, and duplicated chunks do not corrupt the snapshot (thesis
/// §5).
#[test]
fn large_snapshot_is_sent_in_chunks() {
    let mut leader = leader(SETTINGS);
    let effects = leader.request(LogRequest::Append('a')).effects();
    assert_eq!(messages_sent_to(&effects, 1).len(), 1);
    receive(&mut leader, 1, append_entries_response(1, AppendResult::Success(2), 1));
    let last_index = 2;
    let state = vec![1, 2, 3, 4, 5, 6, 7];
    leader.request(LogRequest::Compact { last_index, state }).effects();
    let mut follower = server(SETTINGS);
    let mut request = |response| {
        let mut messages =
            messages_sent_to(&receive(&mut leader, 2, append_entries_response(1, response, 1)), 2);
        assert!(messages.len() < 2, "only one chunk is in flight at a time");
        messages.pop()
    };
    let first_chunk = request(AppendResult::Rejected { rejected_index: 2, reject_hint: 1 })
        .expect("the leader should send the first chunk");
    let mut deliver_chunk = |chunk: &Message<char>| {
        let response = messages_sent_to(&receive(&mut follower, 1, chunk.clone()), 1);
        let [Message::AppendEntriesResponse { result, .. }] = response[..] else {
            panic!("{response:?}");
        };
        result
    };
    assert_eq!(deliver_chunk(&first_chunk), AppendResult::ChunkReceived(4));
    assert_eq!(
        deliver_chunk(&first_chunk),
        AppendResult::ChunkReceived(4),
        "a duplicate chunk is ignored"
    );
    let last_chunk =
        request(AppendResult::ChunkReceived(4)).expect("the leader should send the next chunk");
    assert_eq!(request(AppendResult::ChunkReceived(4)), None, "a duplicate response is ignored");
    assert_eq!(deliver_chunk(&last_chunk), AppendResult::Success(2));
    let snapshot = follower.layer.persistent.log.snapshot();
    assert_eq!(snapshot.state, [1, 2, 3, 4, 5, 6, 7]);
    assert_eq!(follower.layer.commit_index, 2);
}

/// A server must tolerate arbitrary messages from the network.
#[test]
fn drops_invalid_messages() {
    let mut node = server(SETTINGS);
    let members = LogEntry { term: 1, payload: EntryPayload::Configuration(vec![NodeId(3)]) };
    let invalid = [
        append_entries(u64::MAX, position(0, 0), vec![], 0),
        append_entries(1, position(1, u64::MAX), vec![], 0),
        append_entries(1, position(0, 0), vec![members], 0),
    ];
    for msg in invalid {
        assert_eq!(receive(&mut node, 1, msg), []);
        assert_eq!(node.marks(), ["raft_message_rejected"]);
    }
}

const fn ack(index: u64, round: u64) -> Message<char> {
    append_entries_response(1, AppendResult::Success(index), round)
}

/// Returns the leader of voters 0 and 1 with learner 2, which has not responded yet.
fn leader_with_learner() -> TestHarness<Server> {
    let mut leader = leader(Settings { members: Some(2), learners: true, ..SETTINGS });
    leader.request(LogRequest::Add(NodeId(2))).effects();
    leader
}

/// The first round takes an entire election timeout, so a second one is needed (thesis §4.2.1).
#[test]
fn learner_is_promoted_after_a_short_round() {
    let mut leader = leader_with_learner();
    leader.request(LogRequest::Append('a'));
    leader.advance(MS.saturating_mul(150));
    receive(&mut leader, 2, ack(1, 1));
    assert_eq!(leader.layer.persistent.log.members().len(), 2);
    leader.request(LogRequest::Append('b'));
    leader.advance(MS.saturating_mul(149));
    receive(&mut leader, 2, ack(1, 1));
    assert_eq!(leader.layer.persistent.log.members().len(), 2);
    receive(&mut leader, 2, ack(2, 1));
    assert_eq!(leader.layer.persistent.log.members().len(), 3);
}

#[test]
fn learner_counts_toward_no_quorum() {
    let mut leader = leader_with_learner();
    leader.request(LogRequest::Append('a'));
    leader.request(LogRequest::Append('b'));
    leader.request(LogRequest::Read(5));
    leader.advance(MS.saturating_mul(150)).timer(Timer::Election);
    let effects = receive(&mut leader, 2, ack(2, 2));
    assert!(!effects.contains(&Effect::Indicate(LogIndication::Readable(5))));
    assert_eq!(leader.layer.commit_index, 1);
    leader.timer(Timer::Election);
    assert!(!leader.layer.is_leader());
}

#[test]
fn remove_cancels_catch_up() {
    let mut leader = leader_with_learner();
    leader.request(LogRequest::Remove(NodeId(2)));
    receive(&mut leader, 1, ack(2, 1));
    leader.timer(Timer::Submit);
    let effects = leader.timer(Timer::Heartbeat).effects();
    assert_eq!(messages_sent_to(&effects, 2), []);
}

/// The leader appends nothing during a transfer, and sends `TimeoutNow` once the target has the
/// entire log (thesis §3.10).
#[test]
fn transfer_waits_for_target_and_blocks_commands() {
    let timeout_now = Message::TimeoutNow { term: 1 };
    let mut leader = leader(SETTINGS);
    leader.request(LogRequest::Append('a')).effects();
    leader.request(LogRequest::TransferLeadership(NodeId(1)));
    let effects = leader.request(LogRequest::Append('b')).effects();
    assert_eq!(messages_sent_to(&effects, 1), []);
    let effects = receive(&mut leader, 1, ack(2, 1));
    assert_eq!(messages_sent_to(&effects, 1), [timeout_now]);
    leader.timer(Timer::Transfer);
    assert_eq!(leader.layer.persistent.log.entry(3), Some(&entry(1, 'b')));
}

/// A delayed `TimeoutNow` can elect the target at any time, even after the transfer is aborted.
#[test]
fn transfer_revokes_lease_for_the_rest_of_the_term() {
    let readable = Effect::Indicate(LogIndication::Readable(5));
    let mut leader = leader(Settings { read_mode: ReadMode::Lease, ..SETTINGS });
    leader.request(LogRequest::TransferLeadership(NodeId(1)));
    leader.timer(Timer::Transfer).timer(Timer::Heartbeat);
    receive(&mut leader, 2, ack(1, 2));
    let effects = leader.request(LogRequest::Read(5)).effects();
    assert!(!effects.contains(&readable));
    assert!(receive(&mut leader, 2, ack(1, 3)).contains(&readable));
}

#[test]
fn transfer_target_skips_pre_vote_only_in_the_leaders_term() {
    let mut target = server(Settings { pre_vote: true, ..SETTINGS });
    receive(&mut target, 1, append_entries(2, position(0, 0), vec![], 0));
    assert_eq!(receive(&mut target, 2, Message::TimeoutNow { term: 1 }), []);
    let effects = receive(&mut target, 1, Message::TimeoutNow { term: 2 });
    let request = Message::RequestTransferVote { term: 3, last_log: position(0, 0) };
    assert_eq!(messages_sent_to(&effects, 2), [request]);
}
