//! A randomized test with loss, duplication and reordering.

use alloc::vec::Vec;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::network::{CLIENT, Network, SERVER, id};
use crate::tcp::{SocketEvent, SocketRequest, TcpSettings, Tls};

const CONNECTIONS: u32 = 3;

#[test]
fn streams_are_delivered_exactly_once_and_in_order() {
    for seed in 0..100 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut net = Network::new(TcpSettings {
            tls: [Tls::Off, Tls::Tls13, Tls::Tls12][rng.random_range(0..3)],
            nodelay: rng.random(),
            window: Some(rng.random_range(4096..20_000)),
            ..TcpSettings::DEFAULT
        });
        net.rng = rng.clone();
        net.is_faulty = true;
        net.echoes = false;
        (0..CONNECTIONS).for_each(|number| net.connect(number));
        let mut written = Vec::new();
        for msg in 0..100 {
            let node = rng.random_range(0..2);
            let number = rng.random_range(0..CONNECTIONS);
            let accepted = SocketEvent::Accepted(id(number));
            if node == CLIENT || net.events[SERVER].iter().any(|(_, it)| *it == accepted) {
                let max_padding = [1, 2000, 30_000][rng.random_range(0..3)];
                let msg = rng.random_bool(0.8).then_some(msg);
                net.write(node, number, rng.random_range(0..max_padding), msg);
                written.extend(msg.map(|msg| (1 - node, id(number), msg)));
            }
            net.reads[node] = rng.random();
            net.request(node, SocketRequest::Read(id(number)));
            net.run_for(rng.random_range(0..100));
        }
        net.reads = [true; 2];
        for number in 0..CONNECTIONS {
            net.request(CLIENT, SocketRequest::Read(id(number)));
            net.request(SERVER, SocketRequest::Read(id(number)));
        }
        net.run_until_idle();

        let mut received = Vec::new();
        for node in [CLIENT, SERVER] {
            for (_, event) in &net.events[node] {
                assert!(!matches!(event, SocketEvent::Closed { .. }), "seed {seed}");
                if let SocketEvent::Received { connection, msg, .. } = event {
                    received.push((node, *connection, *msg));
                }
            }
        }
        for messages in [&mut written, &mut received] {
            messages.sort_by_key(|(node, connection, _)| (*node, *connection));
        }
        assert_eq!(received, written, "seed {seed}");

        // Closing one end frees both. Only the first FIN is lost, because FINs have a retry limit.
        net.is_faulty = false;
        net.losses = 1;
        for number in 0..CONNECTIONS {
            net.request(rng.random_range(0..2), SocketRequest::Close(id(number)));
        }
        net.run_until_idle();
        for node in &net.nodes {
            assert_eq!(node.layer.connection_count(), 0, "seed {seed}");
        }
    }
}
