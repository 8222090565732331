//! Unit tests that drive a single Paxos process one event at a time.

use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::test_harness::TestHarness;

use super::{Ballot, DiskWrite, Message, Paxos, PaxosSettings, PersistentState, RetryTimer, Vote};
use crate::{Decide, Propose};

type Process = Paxos<char, Reliable>;

const MS: SimDuration = SimDuration::from_millis(1);

const SETTINGS: PaxosSettings = PaxosSettings {
    timeout: SimDuration::from_millis(100),
    backoff: SimDuration::from_millis(10),
    bug: None,
};

const fn ballot(round: u64, proposer: u32) -> Ballot {
    let proposer = NodeId(proposer);
    Ballot { round, proposer }
}

const fn vote(round: u64, proposer: u32, value: char) -> Vote<char> {
    let ballot = ballot(round, proposer);
    Vote { ballot, value }
}

/// Boots process 0 of 3. Its random delays are always zero.
fn boot_process() -> TestHarness<Process> {
    let mut harness = TestHarness::new(Paxos::new(SETTINGS));
    harness.choices(&[0; 16]).boot();
    harness
}

fn receive(
    harness: &mut TestHarness<Process>,
    from: u32,
    msg: Message<char>,
) -> Vec<Effect<Process>> {
    let from = NodeId(from);
    harness.indication(Arrival { from, msg }).effects()
}

fn send_effect(to: impl Into<Group>, msg: Message<char>) -> Effect<Process> {
    let to = to.into();
    Effect::Request(Transmit { to, msg })
}

/// The proposer persists its ballot before it sends `Prepare`, so that it never reuses a ballot
/// number.
#[test]
fn proposer_runs_prepare_phase_then_accept_phase() {
    let mut harness = boot_process();
    let own_ballot = ballot(1, 0);
    assert_eq!(
        harness.request(Propose('a')).effects(),
        [
            Effect::Persist(DiskWrite::Promise(own_ballot)),
            Effect::Arm(RetryTimer, MS.saturating_mul(100)),
            send_effect(Group::All, Message::Prepare(own_ballot)),
        ]
    );
    assert_eq!(receive(&mut harness, 1, Message::Promise(own_ballot, None)), []);
    assert_eq!(receive(&mut harness, 1, Message::Promise(own_ballot, None)), []);
    let accept = receive(&mut harness, 2, Message::Promise(own_ballot, None));
    assert_eq!(accept, [send_effect(Group::All, Message::Accept(vote(1, 0, 'a')))]);
    assert_eq!(receive(&mut harness, 1, Message::Accepted(own_ballot)), []);
    let chosen = receive(&mut harness, 2, Message::Accepted(own_ballot));
    assert_eq!(chosen, [send_effect(Group::All, Message::Learn('a'))]);
    let learned = receive(&mut harness, 0, Message::Learn('a'));
    assert_eq!(learned[0], Effect::Persist(DiskWrite::Decision('a')));
    assert_eq!(learned[2], Effect::Indicate(Decide('a')));
    assert_eq!(receive(&mut harness, 0, Message::Learn('a')), []);
}

/// A value that may already have been chosen takes precedence over the proposer's own value.
#[test]
fn proposer_adopts_value_of_highest_ballot() {
    let mut harness = boot_process();
    harness.request(Propose('a')).effects();
    let own_ballot = ballot(1, 0);
    let promise =
        |round, proposer, value| Message::Promise(own_ballot, Some(vote(round, proposer, value)));
    receive(&mut harness, 2, promise(4, 1, 'c'));
    let accept = receive(&mut harness, 1, promise(3, 2, 'b'));
    assert_eq!(accept, [send_effect(Group::All, Message::Accept(vote(1, 0, 'c')))]);
}

#[test]
fn acceptor_persists_promises_and_rejects_lower_ballots() {
    let mut harness = boot_process();
    assert_eq!(
        receive(&mut harness, 2, Message::Prepare(ballot(2, 2))),
        [
            Effect::Persist(DiskWrite::Promise(ballot(2, 2))),
            send_effect(NodeId(2), Message::Promise(ballot(2, 2), None)),
        ]
    );
    assert_eq!(receive(&mut harness, 1, Message::Prepare(ballot(2, 1))), []);
    assert_eq!(receive(&mut harness, 1, Message::Accept(vote(1, 1, 'b'))), []);
    assert_eq!(harness.marks(), ["ballot_rejected", "ballot_rejected"]);
    let voted = receive(&mut harness, 2, Message::Accept(vote(2, 2, 'c')));
    assert_eq!(voted[0], Effect::Persist(DiskWrite::Vote(vote(2, 2, 'c'))));
    assert_eq!(voted[1], send_effect(NodeId(2), Message::Accepted(ballot(2, 2))));
    // If the acceptor does not learn a decision in time, it starts a ballot itself.
    assert_eq!(voted[2], Effect::Arm(RetryTimer, MS.saturating_mul(100)));
    let own_ballot = ballot(3, 0);
    let retry = harness.timer(RetryTimer).effects();
    assert_eq!(retry[2], send_effect(Group::All, Message::Prepare(own_ballot)));
    let promise = Message::Promise(ballot(3, 0), Some(vote(2, 2, 'c')));
    receive(&mut harness, 0, promise);
    let accept = receive(&mut harness, 1, Message::Promise(own_ballot, None));
    assert_eq!(accept, [send_effect(Group::All, Message::Accept(vote(3, 0, 'c')))]);
}

#[test]
fn preempted_proposer_backs_off() {
    let mut harness = boot_process();
    harness.request(Propose('a')).effects();
    let effects = receive(&mut harness, 1, Message::Prepare(ballot(1, 1)));
    assert_eq!(effects.last(), Some(&Effect::Arm(RetryTimer, SimDuration::ZERO)));
    assert_eq!(harness.marks(), ["ballot_started", "ballot_preempted"]);
    let late_promise_effects = receive(&mut harness, 2, Message::Promise(ballot(1, 0), None));
    assert_eq!(late_promise_effects, []);
}

#[test]
fn restarted_process_announces_or_queries_decision() {
    let mut disk = PersistentState::<char>::default();
    let boot = |disk| Boot { disk, incarnation: 1 };
    let mut harness = TestHarness::new(Process::new(SETTINGS));
    let query = harness.boot_with(boot(disk.clone())).effects();
    assert_eq!(query, [send_effect(Group::Others, Message::QueryDecision)]);
    disk.apply(DiskWrite::Decision('a'));
    let mut harness = TestHarness::new(Process::new(SETTINGS));
    let effects = harness.boot_with(boot(disk)).effects();
    let learn = send_effect(Group::Others, Message::Learn('a'));
    assert_eq!(effects, [Effect::Indicate(Decide('a')), learn]);
    let response = receive(&mut harness, 2, Message::QueryDecision);
    assert_eq!(response, [send_effect(NodeId(2), Message::Learn('a'))]);
}

#[test]
fn drops_invalid_messages() {
    let mut harness = boot_process();
    for msg in [
        Message::Prepare(ballot(0, 1)),
        Message::Prepare(ballot(1, 2)),
        Message::Accept(vote(u64::MAX, 1, 'a')),
        Message::Accepted(ballot(1, 3)),
    ] {
        assert_eq!(receive(&mut harness, 1, msg), []);
        assert_eq!(harness.marks(), ["paxos_message_rejected"]);
    }
}
