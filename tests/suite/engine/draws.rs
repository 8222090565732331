//! Checks that keyed draws are stable: the delay and loss of a message depend only on its sender,
//! sequence number and receiver.

use std::collections::BTreeMap;

use engine::sim::{Fault, Setup, Sim, Trigger};
use engine::trace::{DropReason, FaultNumber, Recorder, TraceEventKind};
use kernel::prelude::*;
use kernel::random::Delay;
use links::AssumedLink;
use multicast::{BestEffortMulticast, EagerMulticast, Multicast, Originator};

/// The outcome of sending a message: the delay of each copy, and whether the message was lost.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct MessageOutcome {
    delays: Vec<u64>,
    lost: bool,
}

/// A message key that is stable across runs: sender, index of the sender's multicast, and receiver.
type MessageKey = (NodeId, u64, NodeId);

/// Returns the outcome and summary of every message.
fn message_outcomes(
    seed: u64,
    crashes: &[Fault],
) -> BTreeMap<MessageKey, (MessageOutcome, String)> {
    let mut setup = Setup::new(8, seed);
    let delay =
        Delay::Exponential { mean: SimDuration::from_millis(3), min: SimDuration::ZERO, max: None };
    setup.network.default_channel.latency =
        delay.sampler().expect("the delay distribution should be valid");
    setup.network.default_channel.loss =
        Probability::ratio(1, 5).expect("1/5 should be a valid probability").into();
    setup.network.default_channel.duplicate =
        Probability::ratio(1, 5).expect("1/5 should be a valid probability");
    setup.fault_count = u32::try_from(crashes.len()).expect("the value should fit in a u32");
    setup.faults = crashes.to_vec();
    let mut sim = Sim::new(setup, |_| {
        EagerMulticast::<u8>::new(Originator::Immediate, true)
            .over(BestEffortMulticast::<_, Reliable>::new())
            .over(AssumedLink::new())
    });
    sim.record(Recorder::new(false, 100_000));
    for (at, node) in [(1, 0), (1, 1), (4, 2), (9, 6)] {
        sim.request(
            SimDuration::from_millis(at),
            NodeId(node),
            Multicast(u8::try_from(at + u64::from(node)).expect("the value should fit in a u8")),
        );
    }
    let trace = sim.run().trace.expect("the run should have recorded a trace");
    let mut sent = BTreeMap::new();
    let mut ordinals: BTreeMap<NodeId, (u64, u64)> = BTreeMap::new();
    let mut outcomes: BTreeMap<MessageKey, (MessageOutcome, String)> = BTreeMap::new();
    for event in &trace.events {
        match &event.kind {
            TraceEventKind::Send { msg, to, text } => {
                // The copies of a multicast have consecutive message numbers. A new multicast
                // begins at a gap in the numbers, or when the receiver IDs start over.
                let (ordinal, last) = ordinals.entry(event.node).or_insert((0, 0));
                if *msg != *last + 1 || to.0 == 0 {
                    *ordinal += 1;
                }
                *last = *msg;
                let key = (event.node, *ordinal, *to);
                outcomes.insert(key, (MessageOutcome::default(), trace.string(*text).to_owned()));
                assert!(
                    sent.insert(*msg, (key, event.at)).is_none(),
                    "message numbers should be unique"
                );
            }
            TraceEventKind::Drop { msg, reason: DropReason::Lost(_), .. } => {
                outcomes.entry(sent[msg].0).or_default().0.lost = true;
            }
            // A message that is dropped because its receiver is down still arrived, so its delay
            // counts too.
            TraceEventKind::Recv { msg, .. } | TraceEventKind::Drop { msg, .. } => {
                let (key, sent_at) = sent[msg];
                outcomes.entry(key).or_default().0.delays.push(event.at.since(sent_at).as_nanos());
            }
            _ => (),
        }
    }
    outcomes
}

/// Removing a fault does not change the loss, duplication or delay of any message that is sent in
/// both runs.
#[test]
fn removing_a_fault_changes_no_other_draw() {
    let mut compared = 0;
    let mut same_content = 0;
    for seed in 0..100 {
        let crash =
            |node, trigger, number| Fault::crash(FaultNumber(number), NodeId(node), trigger);
        let by_time = Trigger::At(SimDuration::from_millis(2 + seed % 5));
        let by_sends = Trigger::AfterSends(NodeId(3), seed % 7);
        let two_crashes =
            message_outcomes(seed, &[crash(3, by_sends.clone(), 0), crash(5, by_time, 1)]);
        let one_crash = message_outcomes(seed, &[crash(3, by_sends, 0)]);
        for (key, (with_fault, summary)) in &two_crashes {
            let Some((without_fault, other_summary)) = one_crash.get(key) else {
                continue;
            };
            assert_eq!(with_fault, without_fault, "seed {seed}, {key:?}");
            compared += 1;
            same_content += u32::from(summary == other_summary);
        }
    }
    assert!(compared > 15_000, "too few messages were compared: {compared}");
    assert!(
        same_content * 100 > compared * 95,
        "only {same_content} of {compared} messages have the same content in both runs"
    );
}
