//! Keyed draws are stable: the fate of a message depends only on its sender, sequence number and receiver.

use std::collections::BTreeMap;

use protocols::link::AssumedLink;
use protocols::multicast::{Basic, Broadcast, Eager, Originator, Relaying};
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Delay;
use sim_core::sim::{Fault, Setup, Sim, Trigger};
use sim_core::trace::{DropReason, Recorder, TraceEventKind};

/// The fate of a message: its arrival times, and whether it was lost.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Fate {
    took: Vec<u64>,
    lost: bool,
}

/// A message key that is stable across runs: sender, index of the sender's multicast, and receiver.
type Name = (NodeId, u64, NodeId);

/// Returns the fate and content of every message.
fn fates(seed: u64, crashes: &[Fault]) -> BTreeMap<Name, (Fate, String)> {
    let mut setup = Setup::new(8, seed);
    let law = Delay::Exponential {
        mean: SimDuration::from_millis(3),
        min: SimDuration::ZERO,
        max: None,
    };
    setup.network.default_channel.latency = law.sampler().expect("a law of delay");
    setup.network.default_channel.loss = Probability::ratio(1, 5).expect("a probability").into();
    setup.network.default_channel.duplicate = Probability::ratio(1, 5).expect("a probability");
    setup.counted_faults = u32::try_from(crashes.len()).expect("few");
    setup.faults = crashes.to_vec();
    let mut sim = Sim::new(setup, |_| {
        Eager::<u8>::new(Originator::AtOnce, Relaying::On)
            .over(Basic::<_, Perfect>::new())
            .over(AssumedLink::new())
    });
    sim.record(Recorder::new(false, 100_000).with_faults(vec![String::new(); crashes.len()]));
    for (at, node) in [(1, 0), (1, 1), (4, 2), (9, 6)] {
        sim.request(
            SimDuration::from_millis(at),
            NodeId(node),
            Broadcast(u8::try_from(at + u64::from(node)).expect("small")),
        );
    }
    let trace = sim.run().trace.expect("it was recorded");
    let mut sent = BTreeMap::new();
    let mut ordinals: BTreeMap<NodeId, (u64, u64)> = BTreeMap::new();
    let mut fates: BTreeMap<Name, (Fate, String)> = BTreeMap::new();
    for record in &trace.records {
        match &record.what {
            TraceEventKind::Send { msg, to, text } => {
                // The copies of a multicast are consecutive, so a new multicast begins when the receiver IDs start
                // over.
                let (ordinal, last) = ordinals.entry(record.node).or_insert((0, 0));
                if *msg != *last + 1 || to.0 == 0 {
                    *ordinal += 1;
                }
                *last = *msg;
                let name = (record.node, *ordinal, *to);
                fates.insert(name, (Fate::default(), trace.text(*text).to_owned()));
                assert!(
                    sent.insert(*msg, (name, record.at)).is_none(),
                    "message numbers are unique"
                );
            }
            TraceEventKind::Drop {
                msg,
                why: DropReason::Lost(_),
                ..
            } => {
                fates.entry(sent[msg].0).or_default().0.lost = true;
            }
            // The delay is the same if the receiver is down.
            TraceEventKind::Recv { msg, .. } | TraceEventKind::Drop { msg, .. } => {
                let (name, when) = sent[msg];
                fates
                    .entry(name)
                    .or_default()
                    .0
                    .took
                    .push(record.at.since(when).as_nanos());
            }
            _ => (),
        }
    }
    fates
}

/// Removing a fault does not change the loss, duplication or delay of any message that is sent in both runs.
#[test]
fn removing_a_fault_changes_no_other_draw() {
    let (mut compared, mut same_words) = (0, 0);
    for seed in 0..100 {
        let crash = |node, trigger, number| Fault::crash(number, NodeId(node), trigger);
        let (by_time, by_sends) = (
            Trigger::At(SimDuration::from_millis(2 + seed % 5)),
            Trigger::AfterSends(NodeId(3), seed % 7),
        );
        let both = fates(seed, &[crash(3, by_sends.clone(), 0), crash(5, by_time, 1)]);
        let one = fates(seed, &[crash(3, by_sends, 0)]);
        for (name, (with, words)) in &both {
            let Some((without, others)) = one.get(name) else {
                continue;
            };
            assert_eq!(with, without, "seed {seed}, {name:?}");
            compared += 1;
            same_words += u32::from(words == others);
        }
    }
    assert!(
        compared > 15_000,
        "only {compared} messages were compared: the test sees little"
    );
    assert!(
        same_words * 100 > compared * 95,
        "of {compared} messages only {same_words} say the same"
    );
}
