//! Tests of two endpoints with a round-trip time of 10 ms.

mod network;
mod random;

use alloc::vec::Vec;

use kernel::canonical::digest;
use kernel::message_kinds::message_kinds;
use kernel::prelude::*;
use kernel::test_harness::TestHarness;

use super::SocketRequest::{Close, Flush, Listen, Read};
use super::*;
use network::{CLIENT, Network, SERVER, id};

/// Returns a network with the default settings as modified by `change`.
fn network(change: impl FnOnce(&mut TcpSettings)) -> Network {
    let mut settings = TcpSettings::DEFAULT;
    change(&mut settings);
    Network::new(settings)
}

/// Returns a network in which connection 0 is open at 100 ms.
fn connected(change: impl FnOnce(&mut TcpSettings)) -> Network {
    let mut net = network(change);
    net.connect(0);
    net.run_for(100);
    net
}

/// Returns the time, connection number and reason of each `Closed` at `node`.
fn closed(net: &Network, node: usize) -> Vec<(u64, u32, CloseReason)> {
    let events = net.events[node].iter().filter_map(|event| match event {
        (time, SocketEvent::Closed { connection, reason }) => {
            Some((*time, connection.number, *reason))
        }
        _ => None,
    });
    events.collect()
}

#[test]
fn handshakes_add_round_trips() {
    for (tls, round_trips) in [(Tls::Off, 2), (Tls::Tls13, 3), (Tls::Tls12, 4)] {
        let mut net = network(|it| it.tls = tls);
        net.connect(0);
        net.write(CLIENT, 0, 0, Some(0));
        net.run_for(100);
        assert_eq!(net.sent.len() as u64, 2 * round_trips + 1, "only the last ack is separate");
        net.write(CLIENT, 0, 0, Some(2));
        net.run_until_idle();
        assert_eq!(net.received(CLIENT), [(10 * round_trips, 0), (110, 2)]);
        assert_eq!(net.events[CLIENT][0], (10 * round_trips - 10, SocketEvent::Connected(id(0))));
        assert_eq!(net.events[SERVER][0], (15, SocketEvent::Accepted(id(0))));
    }
}

#[test]
fn warm_exchange_takes_two_segments_and_no_timer_effects() {
    let mut net = connected(|_| ());
    net.write(CLIENT, 0, 0, Some(0));
    net.run_for(10);
    let segments = net.sent.len();
    let timer_effects = net.timer_effects;
    net.write(CLIENT, 0, 100, Some(2));
    net.run_for(10);
    assert_eq!(net.received(CLIENT), [(110, 0), (120, 2)]);
    assert_eq!((net.sent.len(), net.timer_effects), (segments + 2, timer_effects));
}

#[test]
fn nagle_stalls_write_write_read_until_the_delayed_ack() {
    for (nodelay, response_time) in [(true, 110), (false, 160)] {
        let mut net = connected(|it| it.nodelay = nodelay);
        net.write(CLIENT, 0, 100, None);
        net.write(CLIENT, 0, 100, Some(0));
        net.run_until_idle();
        assert_eq!(net.received(CLIENT), [(response_time, 0)]);
    }
}

#[test]
fn loss_blocks_later_messages_until_the_retransmission() {
    // The RTO is 200 ms plus an estimate of 30 ms. Three duplicate acks take only one round trip.
    // With fewer, RACK also waits for a quarter of a round trip.
    for (messages, delivery_time) in [(1, 335), (3, 118), (4, 115)] {
        let mut net = connected(|_| ());
        net.losses = 1;
        net.echoes = false;
        (0..messages).for_each(|msg| net.write(CLIENT, 0, 0, Some(msg)));
        net.run_until_idle();
        let expected: Vec<_> = (0..messages).map(|msg| (delivery_time, msg)).collect();
        assert_eq!(net.received(SERVER), expected);
    }
}

#[test]
fn syn_is_retransmitted_with_backoff() {
    let mut net = network(|_| ());
    net.losses = 2;
    net.connect(0);
    net.run_until_idle();
    assert_eq!(net.events[CLIENT], [(3010, SocketEvent::Connected(id(0)))]);
}

#[test]
fn full_accept_queue_drops_syns() {
    let mut net = connected(|it| (it.max_connections, it.backlog) = (Some(1), 1));
    for number in [1, 2] {
        net.connect(number);
        net.write(CLIENT, number, 0, Some(2 * number));
        net.run_for(100);
    }
    assert_eq!(net.nodes[SERVER].marks(), ["tcp_backlog_full"]);
    assert_eq!(net.received(SERVER), []);
    for number in [0, 1] {
        net.request(CLIENT, Close(id(number)));
        net.run_for(100);
    }
    net.run_until_idle();
    assert_eq!(net.received(SERVER), [(305, 2), (1215, 4)]);
}

#[test]
fn queued_request_is_delivered_after_its_client_closes() {
    let mut net = connected(|it| it.max_connections = Some(1));
    net.connect(1);
    net.write(CLIENT, 1, 0, Some(2));
    net.run_for(100);
    net.request(CLIENT, Close(id(1)));
    net.run_for(100);
    net.request(SERVER, Close(id(0)));
    assert_eq!(net.received(SERVER), [(300, 2)]);
    assert_eq!(closed(&net, SERVER), [(300, 1, CloseReason::Eof)]);
}

#[test]
fn time_wait_holds_the_port_only_if_the_client_closes_first() {
    for (closer, failures) in [(CLIENT, 1), (SERVER, 0)] {
        let mut net = connected(|it| it.ports = 1);
        net.request(closer, Close(id(0)));
        net.run_for(59_999);
        net.connect(1);
        net.request(CLIENT, Close(id(1)));
        net.run_for(1);
        net.connect(2);
        net.run_until_idle();
        let mut reasons = closed(&net, CLIENT);
        reasons.retain(|(_, _, reason)| *reason == CloseReason::NoPorts);
        assert_eq!(reasons, [(60_099, 1, CloseReason::NoPorts)][..failures]);
        assert_eq!(net.events[CLIENT].last(), Some(&(60_110, SocketEvent::Connected(id(2)))));
    }
}

#[test]
fn stopped_reader_blocks_the_sender() {
    let mut net = connected(|it| {
        (it.window, it.user_timeout) = (Some(4096), Some(SimDuration::from_secs(1)))
    });
    net.reads[SERVER] = false;
    net.echoes = false;
    (0..20).for_each(|msg| net.write(CLIENT, 0, 1000, Some(msg)));
    net.request(CLIENT, Flush(id(0)));
    net.run_for(10_000);
    assert_eq!((net.received(SERVER).len(), net.events[CLIENT].len()), (1, 1));
    assert!(net.nodes[CLIENT].marks().contains(&"tcp_zero_window"));
    // The window update is lost, so a probe discovers the open window.
    net.reads[SERVER] = true;
    net.losses = 1;
    net.request(SERVER, Read(id(0)));
    net.run_until_idle();
    assert_eq!(net.received(SERVER).len(), 20);
    assert!(matches!(net.events[CLIENT][1..], [(_, SocketEvent::Writable(_))]));
}

#[test]
fn crashed_node_is_silent_and_restarted_node_resets() {
    let mut net = connected(|_| ());
    net.is_down[SERVER] = true;
    net.write(CLIENT, 0, 0, Some(0));
    net.run_for(600_000);
    assert_eq!(closed(&net, CLIENT), []);
    net.restart(SERVER);
    net.run_until_idle();
    assert!(matches!(closed(&net, CLIENT)[..], [(_, 0, CloseReason::Reset)]));
    assert_eq!(net.received(SERVER), []);
}

#[test]
fn user_timeout_ends_the_silence() {
    let mut net = connected(|it| it.user_timeout = Some(SimDuration::from_secs(2)));
    net.is_down[SERVER] = true;
    net.write(CLIENT, 0, 0, Some(0));
    net.connect(1);
    net.run_until_idle();
    let expected = [(2100, 0, CloseReason::TimedOut), (2100, 1, CloseReason::ConnectTimeout)];
    assert_eq!(closed(&net, CLIENT), expected);
}

#[test]
fn dead_process_resets_and_refuses() {
    let mut net = connected(|_| ());
    net.request(SERVER, Listen(false));
    net.connect(1);
    net.run_until_idle();
    let expected = [(105, 0, CloseReason::Reset), (110, 1, CloseReason::Refused)];
    assert_eq!(closed(&net, CLIENT), expected);
    assert_eq!(closed(&net, SERVER), []);
}

#[test]
fn idle_repeats_until_the_connection_is_closed() {
    let mut net = connected(|it| it.idle_timeout = Some(SimDuration::from_secs(1)));
    net.write(CLIENT, 0, 0, Some(1));
    net.run_for(2500);
    net.request(SERVER, Close(id(0)));
    net.run_until_idle();
    let idle = [1105, 2105].map(|time| (time, SocketEvent::Idle(id(0))));
    assert_eq!(net.events[SERVER][2..], idle);
    assert_eq!(closed(&net, CLIENT), [(2605, 0, CloseReason::Eof)]);
}

#[test]
fn replayed_segments_deliver_nothing() {
    let mut net = connected(|_| ());
    net.write(CLIENT, 0, 0, Some(0));
    net.run_until_idle();
    net.restart(SERVER);
    for (node, segment) in net.sent.clone() {
        net.inject(node, 1, segment);
    }
    net.run_until_idle();
    assert_eq!(net.received(SERVER).len(), 1);
    assert_eq!(net.nodes[SERVER].layer.connection_count(), 0);
}

#[test]
fn third_node_cannot_affect_a_connection() {
    let mut net = connected(|_| ());
    let token = Token { incarnation: 0, number: 0 };
    for control in [Control::Rst(id(0), Some(token)), Control::Fin(id(0), token)] {
        let from = NodeId(2);
        let msg = Segment::Control(control);
        net.nodes[SERVER].indication(Arrival { from, msg });
        assert_eq!(net.nodes[SERVER].layer.connection_count(), 1);
    }
}

#[test]
fn padding_counts_toward_the_size_of_a_segment() {
    let mut net = connected(|_| ());
    net.sent.clear();
    net.write(CLIENT, 0, 2000, Some(1));
    let sizes: Vec<u32> = net.sent.iter().map(|(_, it)| digest(it).size).collect();
    assert_eq!(sizes[0] - sizes[1], 1460 - 540 - 4);
    let kinds = ["Ack", "Fin", "FinAck", "Rst", "Segment", "Syn", "SynAck", "WindowProbe"];
    assert_eq!(message_kinds::<Segment<u32>>().unwrap(), kinds);
}

#[test]
fn link_delivers_group_sends_and_reconnects_after_a_reset() {
    let mut nodes = [0, 1].map(|node| {
        let mut harness = TestHarness::new(TcpLink::default().over(Tcp::new(TcpSettings::DEFAULT)));
        harness.as_node(NodeId(node), 2).boot();
        harness
    });
    let fresh = nodes[1].clone();
    let mut delivered = Vec::new();
    for msg in 0..4_u32 {
        if msg == 2 {
            nodes[1] = fresh.clone();
        }
        nodes[0].request(Transmit { to: Group::All, msg });
        for node in [0, 1].repeat(4) {
            let from = NodeId(node);
            for effect in nodes[from.index()].effects() {
                match effect {
                    Effect::Request(Transmit { to: Group::One(to), msg }) => {
                        nodes[to.index()].indication(Arrival { from, msg });
                    }
                    Effect::Indicate(arrival) => delivered.push((node, arrival.msg)),
                    _ => (),
                }
            }
        }
    }
    delivered.sort_by_key(|(node, _)| *node);
    assert_eq!(delivered, [(0, 0), (0, 1), (0, 2), (0, 3), (1, 0), (1, 1), (1, 3)]);
}
