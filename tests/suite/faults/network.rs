//! Network faults: partitions, burst loss, queueing, per-direction distributions, corruption, overlays and forged
//! messages.

use std::sync::Arc;

use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Delay;
use sim_core::sim::{
    Action, Bandwidth, ChannelOverride, DelayedMessages, FaultDuration, LinkSample, LinkTrace,
    Loss, MessageScript, NetworkPartition, PartialSynchrony, RecordedChannel, Setup, Trigger,
};

use super::{Move, fault, ms, nodes, run, to};

#[test]
fn partition_drops_messages_or_holds_them_until_healed() {
    let cut = || {
        let action = Action::Partition {
            partition: NetworkPartition::OneWay(nodes(&[0]), nodes(&[1])),
            flap: None,
        };
        fault(Trigger::At(ms(2)), action, FaultDuration::Until(ms(10)))
    };
    let told = [
        (1, 0, Move::Send(1, to(1))),
        (3, 0, Move::Send(2, Group::Others)),
        (3, 1, Move::Send(3, to(0))),
        (11, 0, Move::Send(4, to(1))),
    ];
    let (said, outcome) = run(Setup::new(3, 0), vec![cut()], &told);
    let lost = [
        "2.000 n1 1 from n0",
        "4.000 n2 2 from n0",
        "4.000 n0 3 from n1",
        "12.000 n1 4 from n0",
    ];
    assert_eq!(said, lost);
    assert_eq!((outcome.counters.cut, outcome.faults[0].fired), (1, 1));
    let mut setup = Setup::new(3, 0);
    setup.network.buffer_during_partition = true;
    let (said, outcome) = run(setup, vec![cut()], &told);
    assert_eq!(said[3..], ["11.000 n1 2 from n0", "12.000 n1 4 from n0"]);
    assert_eq!((outcome.counters.cut, outcome.counters.held), (0, 1));
}

/// Later messages arrive before the delayed message and are otherwise unaffected.
#[test]
fn delay_fault_affects_a_single_message() {
    let mut copies = MessageScript::default();
    copies.add((NodeId(0), NodeId(1), "Data".to_owned()), 1, Some(ms(5)));
    let mut setup = Setup::new(3, 0);
    setup.counted_faults = 1;
    setup.network.delayed = Some(DelayedMessages { copies, number: 0 });
    let told = [
        (1, 0, Move::Send(2, to(1))),
        (2, 0, Move::Send(2, to(1))),
        (3, 0, Move::Send(3, to(1))),
    ];
    let (said, outcome) = run(setup, vec![], &told);
    let arrived = [
        "3.000 n1 2 from n0",
        "4.000 n1 3 from n0",
        "7.000 n1 2 from n0",
    ];
    assert_eq!(said, arrived);
    assert_eq!(outcome.faults[0].fired, 1);
}

#[test]
fn flapping_partition_toggles_and_allows_quiescence() {
    let action = Action::Partition {
        partition: NetworkPartition::Isolated(nodes(&[1])),
        flap: Some((ms(2), ms(3))),
    };
    let flap = fault(Trigger::At(ms(1)), action, FaultDuration::Forever);
    let told: Vec<(u64, u32, Move)> = (0..12)
        .map(|at| (at, 0, Move::Send(u8::try_from(at).expect("small"), to(1))))
        .collect();
    let (said, outcome) = run(Setup::new(2, 0), vec![flap], &told);
    let arrived: Vec<&str> = said
        .iter()
        .filter_map(|line| line.split(' ').nth(2))
        .collect();
    // The link is down from 1 to 3, 6 to 8 and 11 to 13 ms. A request at the same instant was scheduled before the
    // flap, so it runs first.
    assert_eq!(arrived, ["0", "4", "5", "6", "9", "10", "11"]);
    assert!(
        outcome.at.as_nanos() < 20_000_000,
        "it ends when all is quiet"
    );
}

/// The recorded channel carries one byte per millisecond, stalls, and then repeats. Later messages have a higher
/// latency and are all lost.
#[test]
fn channel_follows_recorded_trace() {
    let condition = |from, bits, delay, loss| LinkSample {
        from: ms(from),
        bits_per_second: Some(bits),
        delay: ms(delay),
        loss,
    };
    let (never, always) = (Probability::NEVER, Probability::ALWAYS);
    let all = [
        condition(0, 8_000, 0, never),
        condition(10, 0, 5, never),
        condition(20, 8_000, 5, always),
    ];
    let recorded = LinkTrace::from_samples(&all, ms(30)).expect("a recording");
    let mut setup = Setup::new(2, 0);
    setup.network.default_channel.recorded = Some(RecordedChannel {
        trace: Arc::new(recorded),
        queue: 2,
    });
    let told = [(1, 1), (1, 2), (1, 3), (12, 4), (25, 5), (32, 6)];
    let told = told.map(|(at, n)| (at, 0, Move::Send(n, to(1))));
    let (said, outcome) = run(setup, vec![], &told);
    assert_eq!(
        said,
        [
            "3.000 n1 1 from n0",
            "4.000 n1 2 from n0",
            "27.000 n1 4 from n0",
            "34.000 n1 6 from n0",
        ]
    );
    let counters = &outcome.counters;
    assert_eq!((counters.overflowed, counters.lost), (1, 1));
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
    let told: Vec<(u64, u32, Move)> = (1..=4)
        .map(|at| (at, 0, Move::Send(u8::try_from(at).expect("small"), to(1))))
        .collect();
    let (said, _) = run(setup, vec![], &told);
    assert_eq!(
        said,
        ["3.000 n1 2 from n0", "5.000 n1 4 from n0"],
        "bad first, then good"
    );

    // The bandwidth is one byte per millisecond, and the queue capacity is three.
    let mut setup = Setup::new(3, 0);
    setup.network.default_channel.bandwidth = Some(Bandwidth {
        bits_per_second: 8_000,
        queue: 3,
    });
    let burst: Vec<(u64, u32, Move)> = (1..=5).map(|n| (1, 0, Move::Send(n, to(1)))).collect();
    let (said, outcome) = run(setup, vec![], &burst);
    assert_eq!(
        said,
        [
            "3.000 n1 1 from n0",
            "4.000 n1 2 from n0",
            "5.000 n1 3 from n0"
        ]
    );
    assert_eq!(outcome.counters.overflowed, 2);

    let mut setup = Setup::new(3, 7);
    let wide = Delay::Uniform {
        min: ms(1),
        max: ms(100),
    };
    setup.network.default_channel.latency = wide.sampler().expect("a law");
    let order = |setup: Setup| -> Vec<u32> {
        let told: Vec<(u64, u32, Move)> = (1..30).map(|n| (1, 0, Move::Send(n, to(1)))).collect();
        let (said, _) = run(setup, vec![], &told);
        said.iter()
            .filter_map(|line| line.split(' ').nth(2)?.parse().ok())
            .collect()
    };
    assert!(!order(setup.clone()).is_sorted(), "free delays reorder");
    setup.network.default_channel.fifo = true;
    assert!(order(setup).is_sorted());
}

#[test]
fn latency_is_per_direction_and_bounded_after_gst() {
    let mut setup = Setup::new(2, 0);
    let mut model = setup.network.default_channel.clone();
    model.latency = Delay::Fixed(ms(100)).sampler().expect("a law");
    setup.network.overrides.push(ChannelOverride {
        from: nodes(&[0]),
        to: nodes(&[1]),
        model,
    });
    setup.network.partial_synchrony = Some(PartialSynchrony {
        gst: ms(50),
        bound: ms(20),
    });
    let told = [
        (1, 1, Move::Send(1, to(0))),
        (1, 0, Move::Send(2, to(1))),
        (80, 0, Move::Send(3, to(1))),
    ];
    let (said, _) = run(setup, vec![], &told);
    assert_eq!(
        said,
        [
            "2.000 n0 1 from n1",
            "70.000 n1 2 from n0",
            "100.000 n1 3 from n0"
        ]
    );
}

#[test]
fn a_checksum_turns_corruption_into_loss() {
    let mut setup = Setup::new(2, 0);
    setup.network.default_channel.corrupt = Probability::ALWAYS;
    let told = [(1, 0, Move::Send(64, to(1)))];
    let (said, outcome) = run(setup.clone(), vec![], &told);
    assert_eq!((said.len(), outcome.counters.corrupted), (0, 1));
    setup.network.checksum = false;
    let (said, _) = run(setup, vec![], &told);
    let got: u8 = said[0]
        .split(' ')
        .nth(2)
        .expect("what")
        .parse()
        .expect("a number");
    assert_eq!((got ^ 64).count_ones(), 1, "one bit is flipped");
}

#[test]
fn overlay_connects_only_neighbors() {
    let mut setup = Setup::new(4, 0);
    let edge = |a, b| (NodeId(a), NodeId(b));
    setup.network.overlay = Overlay::from_edges(4, [edge(0, 1), edge(1, 2), edge(2, 3)]);
    let told = [
        (1, 1, Move::Send(1, Group::Neighbours)),
        (5, 1, Move::Send(2, Group::NeighboursBut(NodeId(0)))),
        (9, 0, Move::Send(3, Group::All)),
    ];
    let (said, outcome) = run(setup, vec![], &told);
    assert_eq!(
        said,
        [
            "2.000 n0 1 from n1",
            "2.000 n2 1 from n1",
            "6.000 n2 2 from n1",
            "9.000 n0 3 from n0",
            "10.000 n1 3 from n0",
        ]
    );
    assert_eq!(
        (outcome.counters.no_channel, outcome.counters.messages),
        (2, 6)
    );
}

#[test]
fn on_a_bus_a_group_send_is_one_frame() {
    let mut setup = Setup::new(4, 0);
    setup.network.shared_medium = true;
    setup.network.default_channel.bandwidth = Some(Bandwidth {
        bits_per_second: 8_000,
        queue: 100,
    });
    let told = [
        (1, 0, Move::Send(1, Group::Others)),
        (1, 1, Move::Send(2, to(2))),
    ];
    let (said, outcome) = run(setup, vec![], &told);
    assert_eq!(outcome.counters.frames, 2);
    assert_eq!(said[0], "3.000 n1 1 from n0");
    assert_eq!(said[3], "4.000 n2 2 from n1", "it waits for the medium");
    // The send is still one frame if a fault fires in the middle of it.
    let mut setup = Setup::new(4, 0);
    setup.network.shared_medium = true;
    let action = Action::ClockStep {
        node: NodeId(0),
        by: 1,
    };
    let step = fault(
        Trigger::AfterSends(NodeId(0), 1),
        action,
        FaultDuration::Forever,
    );
    let told = [(1, 0, Move::Send(1, Group::Others))];
    let (said, outcome) = run(setup, vec![step], &told);
    assert_eq!((said.len(), outcome.counters.frames), (3, 1));
}

#[test]
fn byzantine_node_forges_and_delays_messages() {
    let forge = Action::ForgeSender {
        node: NodeId(1),
        sender: NodeId(2),
    };
    let told = [(1, 1, Move::Send(1, to(0))), (9, 1, Move::Send(2, to(0)))];
    let turned = fault(Trigger::At(ms(5)), forge, FaultDuration::Forever);
    let (said, outcome) = run(Setup::new(3, 0), vec![turned], &told);
    assert_eq!(said, ["2.000 n0 1 from n1", "10.000 n0 2 from n2"]);
    assert_eq!(outcome.faults[0].fired, 1);
    let delay = Action::DelaySends {
        node: NodeId(1),
        by: ms(30),
    };
    let late = fault(
        Trigger::AfterSends(NodeId(1), 1),
        delay,
        FaultDuration::Forever,
    );
    let (said, _) = run(Setup::new(3, 0), vec![late], &told);
    assert_eq!(said, ["2.000 n0 1 from n1", "40.000 n0 2 from n1"]);
}

/// Message counts use the real sender. A message forged with the receiver's ID counts as remote, and a forger's message
/// to itself does not.
#[test]
fn forged_sender_does_not_change_message_counts() {
    let forge = Action::ForgeSender {
        node: NodeId(1),
        sender: NodeId(2),
    };
    let told = [
        (1, 1, Move::Send(1, to(2))),
        (2, 1, Move::Send(2, to(1))),
        (3, 1, Move::Send(3, Group::All)),
    ];
    let turned = fault(Trigger::Start, forge, FaultDuration::Forever);
    let (_, outcome) = run(Setup::new(3, 0), vec![turned], &told);
    assert_eq!(
        (outcome.counters.messages, outcome.counters.received),
        (3, 3)
    );
    assert_eq!(outcome.counters.depth, 1);
}
