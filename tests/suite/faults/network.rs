//! Network faults: partitions, burst loss, queueing, per-direction distributions, corruption,
//! overlays and forged messages.

use engine::sim::{
    Bandwidth, ChannelOverride, DelayedMessages, FaultDuration, FaultEffect, Loss, MessageScript,
    NetworkPartition, PartialSynchrony, Repetition, Setup, Target, Trigger,
};
use engine::trace::FaultNumber;
use kernel::overlay::Overlay;
use kernel::prelude::*;
use kernel::random::Delay;

use super::{Command, fault, ms, node_set, run, unicast};

#[test]
fn partition_drops_messages_or_holds_them_until_healed() {
    let partition = || {
        let effect =
            FaultEffect::Partition(NetworkPartition::OneWay(node_set(&[0]), node_set(&[1])));
        fault(Trigger::At(ms(2)), effect, FaultDuration::Until(ms(10)))
    };
    let requests = [
        (1, 0, Command::Send(1, unicast(1))),
        (3, 0, Command::Send(2, Group::Others)),
        (3, 1, Command::Send(3, unicast(0))),
        (11, 0, Command::Send(4, unicast(1))),
    ];
    let (output, outcome) = run(Setup::new(3, 0), vec![partition()], &requests);
    let expected =
        ["2.000 n1 1 from n0", "4.000 n2 2 from n0", "4.000 n0 3 from n1", "12.000 n1 4 from n0"];
    assert_eq!(output, expected);
    assert_eq!((outcome.counters.partitioned, outcome.faults[0].fired), (1, 1));
    let mut setup = Setup::new(3, 0);
    setup.network.buffer_during_partition = true;
    let (output, outcome) = run(setup, vec![partition()], &requests);
    assert_eq!(output[3..], ["11.000 n1 2 from n0", "12.000 n1 4 from n0"]);
    assert_eq!((outcome.counters.partitioned, outcome.counters.held), (0, 1));
}

/// Later messages arrive before the delayed message and are otherwise unaffected.
#[test]
fn delay_fault_affects_a_single_message() {
    let mut copies = MessageScript::default();
    copies.add((NodeId(0), NodeId(1), "Data".to_owned()), 1, ms(5));
    let mut setup = Setup::new(3, 0);
    setup.fault_count = 1;
    setup.network.delayed_messages = Some(DelayedMessages { copies, number: FaultNumber(0) });
    let requests = [
        (1, 0, Command::Send(2, unicast(1))),
        (2, 0, Command::Send(2, unicast(1))),
        (3, 0, Command::Send(3, unicast(1))),
    ];
    let (output, outcome) = run(setup, vec![], &requests);
    let arrived = ["3.000 n1 2 from n0", "4.000 n1 3 from n0", "7.000 n1 2 from n0"];
    assert_eq!(output, arrived);
    assert_eq!(outcome.faults[0].fired, 1);
}

#[test]
fn flapping_partition_toggles_until_the_system_is_idle() {
    let effect = FaultEffect::Partition(NetworkPartition::Isolated(node_set(&[1])));
    let mut flap = fault(Trigger::At(ms(1)), effect, FaultDuration::For(ms(2)));
    flap.schedule.repetition = Some(Repetition { every: ms(5), until: None, count: None });
    let mut setup = Setup::new(2, 0);
    setup.limits.max_time = ms(50);
    let requests: Vec<(u64, u32, Command)> = (0..12)
        .map(|at| {
            (
                at,
                0,
                Command::Send(u8::try_from(at).expect("the value should fit in a u8"), unicast(1)),
            )
        })
        .collect();
    let (output, outcome) = run(setup, vec![flap], &requests);
    let arrived: Vec<&str> = output.iter().filter_map(|line| line.split(' ').nth(2)).collect();
    // The link is down from 1 to 3, 6 to 8 and 11 to 13 ms. A start precedes a request at the same
    // instant, and an end follows it.
    assert_eq!(arrived, ["0", "4", "5", "9", "10"]);
    // A silent system cannot notice the later toggles.
    assert_eq!(outcome.end_time.as_nanos(), 11_000_000);
}

#[test]
fn burst_loss_bandwidth_and_ordering_are_per_channel() {
    let mut setup = Setup::new(3, 0);
    setup.network.default_channel.loss = Loss::GilbertElliott {
        to_bad: Probability::ALWAYS,
        to_good: Probability::ALWAYS,
        good: Probability::NEVER,
        bad: Probability::ALWAYS,
    };
    let requests: Vec<(u64, u32, Command)> = (1..=4)
        .map(|at| {
            (
                at,
                0,
                Command::Send(u8::try_from(at).expect("the value should fit in a u8"), unicast(1)),
            )
        })
        .collect();
    let (output, _) = run(setup, vec![], &requests);
    assert_eq!(
        output,
        ["3.000 n1 2 from n0", "5.000 n1 4 from n0"],
        "the channel should alternate states, starting with the bad one"
    );

    // The bandwidth is one byte per millisecond, and the queue capacity is three.
    let mut setup = Setup::new(3, 0);
    setup.network.header_bytes = 0;
    setup.network.default_channel.bandwidth = Some(Bandwidth { bits_per_second: 8_000, queue: 3 });
    let burst: Vec<(u64, u32, Command)> =
        (1..=5).map(|n| (1, 0, Command::Send(n, unicast(1)))).collect();
    let (output, outcome) = run(setup, vec![], &burst);
    assert_eq!(output, ["3.000 n1 1 from n0", "4.000 n1 2 from n0", "5.000 n1 3 from n0"]);
    assert_eq!(outcome.counters.overflowed, 2);

    let mut setup = Setup::new(3, 7);
    let variable_delay = Delay::Uniform { min: ms(1), max: ms(100) };
    setup.network.default_channel.latency =
        variable_delay.sampler().expect("the delay distribution should be valid");
    let order = |setup: Setup| -> Vec<u32> {
        let requests: Vec<(u64, u32, Command)> =
            (1..30).map(|n| (1, 0, Command::Send(n, unicast(1)))).collect();
        let (output, _) = run(setup, vec![], &requests);
        output.iter().filter_map(|line| line.split(' ').nth(2)?.parse().ok()).collect()
    };
    assert!(!order(setup.clone()).is_sorted(), "independent delays should reorder messages");
    setup.network.default_channel.fifo = true;
    assert!(order(setup).is_sorted());
}

#[test]
fn latency_is_per_direction_and_bounded_after_gst() {
    let mut setup = Setup::new(2, 0);
    let mut model = setup.network.default_channel.clone();
    model.latency =
        Delay::Fixed(ms(100)).sampler().expect("the delay distribution should be valid");
    setup.network.overrides.push(ChannelOverride {
        from: node_set(&[0]),
        to: node_set(&[1]),
        model,
    });
    setup.network.partial_synchrony = Some(PartialSynchrony { gst: ms(50), bound: ms(20) });
    let requests = [
        (1, 1, Command::Send(1, unicast(0))),
        (1, 0, Command::Send(2, unicast(1))),
        (80, 0, Command::Send(3, unicast(1))),
    ];
    let (output, _) = run(setup, vec![], &requests);
    assert_eq!(output, ["2.000 n0 1 from n1", "70.000 n1 2 from n0", "100.000 n1 3 from n0"]);
}

#[test]
fn a_checksum_turns_corruption_into_loss() {
    let mut setup = Setup::new(2, 0);
    setup.network.default_channel.corrupt = Probability::ALWAYS;
    let requests = [(1, 0, Command::Send(64, unicast(1)))];
    let (output, outcome) = run(setup.clone(), vec![], &requests);
    assert_eq!((output.len(), outcome.counters.corrupted), (0, 1));
    setup.network.checksum = false;
    let (output, _) = run(setup, vec![], &requests);
    let received: u8 = output[0]
        .split(' ')
        .nth(2)
        .expect("the line should contain a payload")
        .parse()
        .expect("the payload should be a number");
    assert_eq!((received ^ 64).count_ones(), 1, "exactly one bit should be flipped");
}

#[test]
fn overlay_connects_only_neighbors() {
    let mut setup = Setup::new(4, 0);
    let edge = |a, b| (NodeId(a), NodeId(b));
    setup.network.overlay = Overlay::from_edges(4, [edge(0, 1), edge(1, 2), edge(2, 3)]);
    let requests = [
        (1, 1, Command::Send(1, Group::Neighbors)),
        (5, 1, Command::Send(2, Group::NeighborsExcept(NodeId(0)))),
        (9, 0, Command::Send(3, Group::All)),
    ];
    let (output, outcome) = run(setup, vec![], &requests);
    assert_eq!(
        output,
        [
            "2.000 n0 1 from n1",
            "2.000 n2 1 from n1",
            "6.000 n2 2 from n1",
            "9.000 n0 3 from n0",
            "10.000 n1 3 from n0",
        ]
    );
    assert_eq!((outcome.counters.no_channel, outcome.counters.messages), (2, 4));
}

#[test]
fn group_send_on_shared_medium_is_one_frame() {
    let mut setup = Setup::new(4, 0);
    setup.network.shared_medium = true;
    setup.network.header_bytes = 0;
    setup.network.default_channel.bandwidth =
        Some(Bandwidth { bits_per_second: 8_000, queue: 100 });
    let requests = [(1, 0, Command::Send(1, Group::Others)), (1, 1, Command::Send(2, unicast(2)))];
    let (output, outcome) = run(setup, vec![], &requests);
    assert_eq!(outcome.counters.frames, 2);
    assert_eq!(output[0], "3.000 n1 1 from n0");
    assert_eq!(
        output[3], "4.000 n2 2 from n1",
        "the second frame should wait for the shared medium"
    );
    // The send is still one frame if a fault fires in the middle of it.
    let mut setup = Setup::new(4, 0);
    setup.network.shared_medium = true;
    let effect = FaultEffect::ClockStep { step: 1 };
    let mut step = fault(Trigger::AfterSends(NodeId(0), 1), effect, FaultDuration::Forever);
    step.target = Target::Node(NodeId(0));
    let requests = [(1, 0, Command::Send(1, Group::Others))];
    let (output, outcome) = run(setup, vec![step], &requests);
    assert_eq!((output.len(), outcome.counters.frames), (3, 1));
}

#[test]
fn byzantine_node_forges_and_delays_messages() {
    let forge = FaultEffect::ForgeSender { sender: NodeId(2) };
    let requests = [(1, 1, Command::Send(1, unicast(0))), (9, 1, Command::Send(2, unicast(0)))];
    let forgery = fault(Trigger::At(ms(5)), forge, FaultDuration::Forever);
    let (output, outcome) = run(Setup::new(3, 0), vec![forgery], &requests);
    assert_eq!(output, ["2.000 n0 1 from n1", "10.000 n0 2 from n2"]);
    assert_eq!(outcome.faults[0].fired, 1);
    let delay = FaultEffect::DelaySends { delay: ms(30) };
    let delay_fault = fault(Trigger::AfterSends(NodeId(1), 1), delay, FaultDuration::Forever);
    let (output, _) = run(Setup::new(3, 0), vec![delay_fault], &requests);
    assert_eq!(output, ["2.000 n0 1 from n1", "40.000 n0 2 from n1"]);
}

/// Message counts use the real sender. A message to another node counts as remote even if it
/// carries the receiver's own ID. A forger's message to itself does not count as remote.
#[test]
fn forged_sender_does_not_change_message_counts() {
    let forge = FaultEffect::ForgeSender { sender: NodeId(2) };
    let requests = [
        (1, 1, Command::Send(1, unicast(2))),
        (2, 1, Command::Send(2, unicast(1))),
        (3, 1, Command::Send(3, Group::All)),
    ];
    let forgery = fault(Trigger::Start, forge, FaultDuration::Forever);
    let (_, outcome) = run(Setup::new(3, 0), vec![forgery], &requests);
    assert_eq!((outcome.counters.messages, outcome.counters.received), (3, 3));
    assert_eq!(outcome.counters.depth, 1);
}
