//! Unit tests that drive a single PBFT replica one event at a time.

use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use sim_core::kernel::test_harness::TestHarness;

use super::ordering::PROPOSAL_TAG;
use super::{Message, OrderedRequest, Pbft, Proposal, Settings, ViewChangeTimer};
use crate::multicast::Quorums;
use crate::replicated_log::{LogIndication, LogRequest};
use crate::signature::{Signature, SignatureKeys, SignatureScheme};

type Replica = Pbft<char>;

const KEYS: SignatureKeys = SignatureKeys::from_dealer_secret(SignatureScheme::Symbolic, [7; 32]);

/// Boots one of 4 replicas. Node 0 is the primary.
fn replica(me: u32) -> TestHarness<Replica> {
    let settings = Settings {
        quorums: Quorums::new(None, None),
        timeout: SimDuration::from_millis(100),
        checkpoint_interval: 2,
        bug: None,
    };
    let mut harness = TestHarness::new(Pbft::new(settings, KEYS));
    harness.as_node(NodeId(me), 4).boot().effects();
    harness
}

fn receive(
    harness: &mut TestHarness<Replica>,
    from: u32,
    msg: Message<char>,
) -> Vec<Effect<Replica>> {
    let from = NodeId(from);
    harness.indication(Arrival { from, msg }).effects()
}

fn proposal(view: u64, sequence_number: u64, command: char) -> Proposal<char> {
    let request = OrderedRequest::Command(command);
    Proposal {
        view,
        sequence_number,
        request,
    }
}

fn signature(by: u32, proposal: &Proposal<char>) -> Signature {
    KEYS.sign(NodeId(by), &(PROPOSAL_TAG, proposal))
}

fn prepare(by: u32, proposal: &Proposal<char>) -> Message<char> {
    Message::Prepare(proposal.clone(), signature(by, proposal))
}

fn broadcast(msg: Message<char>) -> Effect<Replica> {
    let to = Group::Others;
    Effect::Request(Transmit { to, msg })
}

/// Drives backup 1 until it has prepared `command` at the given sequence number.
fn prepared(harness: &mut TestHarness<Replica>, sequence_number: u64, command: char) {
    let its = proposal(0, sequence_number, command);
    let first = Message::PrePrepare(its.clone(), signature(0, &its));
    assert_eq!(receive(harness, 0, first), [broadcast(prepare(1, &its))]);
    let effects = receive(harness, 2, prepare(2, &its));
    assert_eq!(effects, [broadcast(Message::Commit(its))]);
}

#[test]
fn commits_after_quorum_of_commit_messages() {
    let mut harness = replica(1);
    prepared(&mut harness, 1, 'a');
    let its = proposal(0, 1, 'a');
    assert_eq!(receive(&mut harness, 2, Message::Commit(its.clone())), []);
    assert_eq!(receive(&mut harness, 2, Message::Commit(its.clone())), []);
    let committed = receive(&mut harness, 3, Message::Commit(its));
    let (index, command) = (1, 'a');
    let expected = Effect::Indicate(LogIndication::Committed { index, command });
    assert!(committed.contains(&expected), "{committed:?}");
}

/// A backup accepts only one `PrePrepare` per sequence number, so an equivocating primary cannot get two requests
/// prepared.
#[test]
fn backup_rejects_forged_and_conflicting_pre_prepares() {
    let mut harness = replica(1);
    let forged = proposal(0, 1, 'x');
    let wrong = Message::PrePrepare(forged.clone(), signature(2, &forged));
    assert_eq!(receive(&mut harness, 0, wrong), []);
    assert_eq!(harness.marks(), ["signature_refused"]);
    prepared(&mut harness, 1, 'a');
    let other = proposal(0, 1, 'b');
    let second = Message::PrePrepare(other.clone(), signature(0, &other));
    assert_eq!(receive(&mut harness, 0, second), []);
    let not_the_primary = Message::PrePrepare(other.clone(), signature(2, &other));
    assert_eq!(receive(&mut harness, 2, not_the_primary), []);
    assert_eq!(harness.marks(), ["pbft_message_refused"]);
}

/// A prepared request may already be committed at some replica.
#[test]
fn new_primary_reproposes_prepared_requests() {
    let mut harness = replica(1);
    prepared(&mut harness, 1, 'a');
    harness.request(LogRequest::Append('b')).effects();
    harness.timer(ViewChangeTimer).effects();
    let effects = harness.timer(ViewChangeTimer).effects();
    assert!(matches!(
        &effects[1],
        Effect::Request(Transmit { msg: Message::ViewChange(change), .. })
            if change.view_change.view == 1 && change.view_change.prepared.len() == 1
    ));
    for other in [2, 3] {
        let mut its = replica(other);
        its.request(LogRequest::Append('c'));
        let change = its.timer(ViewChangeTimer).timer(ViewChangeTimer).effects();
        let change = change.into_iter().find_map(|effect| match effect {
            Effect::Request(Transmit { msg, .. }) if matches!(msg, Message::ViewChange(_)) => {
                Some(msg)
            }
            _ => None,
        });
        receive(
            &mut harness,
            other,
            change.expect("the replica sends a ViewChange"),
        );
    }
    let reproposed = proposal(1, 1, 'a');
    // The last `ViewChange` made this replica the primary, so its log now holds its pre-prepares for view 1.
    let slot = &harness.layer.slots[&1];
    assert_eq!(slot.accepted, Some(reproposed));
    let new = harness.layer.slots[&2].accepted.clone();
    assert_eq!(new, Some(proposal(1, 2, 'b')));
    assert!(harness.marks().contains(&"view_begun"));
}

/// The checkpoint interval in this test is 2.
#[test]
fn lagging_replica_catches_up_from_checkpoints() {
    let mut harness = replica(3);
    for by in [0, 1, 2] {
        let mut its = replica(by);
        for (sequence_number, command) in [(1, 'a'), (2, 'b')] {
            let expected = proposal(0, sequence_number, command);
            for other in (0..4).filter(|other| *other != by) {
                its.indication(Arrival {
                    from: NodeId(other),
                    msg: Message::Commit(expected.clone()),
                });
            }
        }
        let checkpoint = its.effects().into_iter().find_map(|effect| match effect {
            Effect::Request(Transmit { msg, .. }) if matches!(msg, Message::Checkpoint(..)) => {
                Some(msg)
            }
            _ => None,
        });
        receive(
            &mut harness,
            by,
            checkpoint.expect("the replica sends a Checkpoint"),
        );
    }
    assert_eq!(harness.layer.last_executed, 2);
    assert_eq!(harness.layer.low_watermark(), 2);
    assert_eq!(harness.layer.slots, vec![].into_iter().collect());
}
