//! Unit tests that drive a single PBFT replica one event at a time.

use alloc::vec;
use alloc::vec::Vec;

use base::quorums::Quorums;
use base::signature::{Signature, SignatureKeys, SignatureScheme};
use kernel::prelude::*;
use kernel::test_harness::TestHarness;

use super::ordering::PROPOSAL_TAG;
use super::{Message, OrderedRequest, Pbft, Proposal, Settings, ViewChangeTimer};
use crate::replicated_log::{LogIndication, LogRequest};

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
    Proposal { view, sequence_number, request }
}

fn signature(signer: u32, proposal: &Proposal<char>) -> Signature {
    KEYS.sign(NodeId(signer), &(PROPOSAL_TAG, proposal))
}

fn prepare(signer: u32, proposal: &Proposal<char>) -> Message<char> {
    Message::Prepare(proposal.clone(), signature(signer, proposal))
}

fn broadcast(msg: Message<char>) -> Effect<Replica> {
    Effect::Request(Transmit { to: Group::Others, msg })
}

/// Drives backup 1 until it has prepared `command` at the given sequence number.
fn drive_to_prepared(harness: &mut TestHarness<Replica>, sequence_number: u64, command: char) {
    let expected_proposal = proposal(0, sequence_number, command);
    let pre_prepare =
        Message::PrePrepare(expected_proposal.clone(), signature(0, &expected_proposal));
    assert_eq!(receive(harness, 0, pre_prepare), [broadcast(prepare(1, &expected_proposal))]);
    let effects = receive(harness, 2, prepare(2, &expected_proposal));
    assert_eq!(effects, [broadcast(Message::Commit(expected_proposal))]);
}

#[test]
fn commits_after_quorum_of_commit_messages() {
    let mut harness = replica(1);
    drive_to_prepared(&mut harness, 1, 'a');
    let expected_proposal = proposal(0, 1, 'a');
    assert_eq!(receive(&mut harness, 2, Message::Commit(expected_proposal.clone())), []);
    assert_eq!(receive(&mut harness, 2, Message::Commit(expected_proposal.clone())), []);
    let committed = receive(&mut harness, 3, Message::Commit(expected_proposal));
    let command = 'a';
    let expected = Effect::Indicate(LogIndication::Committed { index: 1, command });
    assert!(committed.contains(&expected), "{committed:?}");
}

/// A backup accepts only one `PrePrepare` per sequence number, so an equivocating primary cannot
/// get two requests prepared.
#[test]
fn backup_rejects_forged_and_conflicting_pre_prepares() {
    let mut harness = replica(1);
    let forged = proposal(0, 1, 'x');
    let forged_pre_prepare = Message::PrePrepare(forged.clone(), signature(2, &forged));
    assert_eq!(receive(&mut harness, 0, forged_pre_prepare), []);
    assert_eq!(harness.marks(), ["signature_rejected"]);
    drive_to_prepared(&mut harness, 1, 'a');
    let other = proposal(0, 1, 'b');
    let conflicting_pre_prepare = Message::PrePrepare(other.clone(), signature(0, &other));
    assert_eq!(receive(&mut harness, 0, conflicting_pre_prepare), []);
    let from_backup = Message::PrePrepare(other.clone(), signature(2, &other));
    assert_eq!(receive(&mut harness, 2, from_backup), []);
    assert_eq!(harness.marks(), ["pbft_message_rejected"]);
}

/// The new primary must propose a prepared request again, because some replica may already have
/// committed it.
#[test]
fn new_primary_reproposes_prepared_requests() {
    let mut harness = replica(1);
    drive_to_prepared(&mut harness, 1, 'a');
    harness.request(LogRequest::Append('b')).effects();
    harness.timer(ViewChangeTimer).effects();
    let effects = harness.timer(ViewChangeTimer).effects();
    assert!(matches!(
        &effects[1],
        Effect::Request(Transmit { msg: Message::ViewChange(view_change), .. })
            if view_change.view_change.view == 1 && view_change.view_change.prepared.len() == 1
    ));
    for other in [2, 3] {
        let mut peer = replica(other);
        peer.request(LogRequest::Append('c'));
        let view_change = peer.timer(ViewChangeTimer).timer(ViewChangeTimer).effects();
        let view_change = view_change.into_iter().find_map(|effect| match effect {
            Effect::Request(Transmit { msg, .. }) if matches!(msg, Message::ViewChange(_)) => {
                Some(msg)
            }
            _ => None,
        });
        receive(&mut harness, other, view_change.expect("the replica should send a ViewChange"));
    }
    let reproposed = proposal(1, 1, 'a');
    // The last `ViewChange` made this replica the primary, so its log now holds its own
    // pre-prepares for view 1.
    let slot = &harness.layer.slots[&1];
    assert_eq!(slot.accepted, Some(reproposed));
    let new_proposal = harness.layer.slots[&2].accepted.clone();
    assert_eq!(new_proposal, Some(proposal(1, 2, 'b')));
    assert!(harness.marks().contains(&"view_entered"));
}

/// The checkpoint interval in this test is 2.
#[test]
fn lagging_replica_catches_up_from_checkpoints() {
    let mut harness = replica(3);
    for signer in [0, 1, 2] {
        let mut peer = replica(signer);
        for (sequence_number, command) in [(1, 'a'), (2, 'b')] {
            let expected = proposal(0, sequence_number, command);
            for other in (0..4).filter(|other| *other != signer) {
                peer.indication(Arrival {
                    from: NodeId(other),
                    msg: Message::Commit(expected.clone()),
                });
            }
        }
        let checkpoint = peer.effects().into_iter().find_map(|effect| match effect {
            Effect::Request(Transmit { msg, .. }) if matches!(msg, Message::Checkpoint(..)) => {
                Some(msg)
            }
            _ => None,
        });
        receive(&mut harness, signer, checkpoint.expect("the replica should send a Checkpoint"));
    }
    assert_eq!(harness.layer.last_executed, 2);
    assert_eq!(harness.layer.low_watermark(), 2);
    assert_eq!(harness.layer.slots, vec![].into_iter().collect());
}
