use std::collections::BTreeSet;
use std::net::UdpSocket;

use kernel::prelude::*;
use kernel::text::Text;
use links::{ReliableLink, RetransmissionConfig};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::*;
use crate::host::{Host, NodeContext};
use crate::keys::SecretKey;
use crate::peers::{Peer, Peers};
use crate::stats::LoopStats;
use crate::wire::{Cluster, Decoder, Encoder, Message, Recipients, RejectReason, WireLimits};

const A: NodeId = NodeId(0);
const B: NodeId = NodeId(1);

/// Two nodes and a manual clock.
struct Network {
    keys: StaticKeys,
    nodes: [Sessions; 2],
    now: Instant,
    /// Every datagram that was sent.
    captured: Vec<Outbound>,
}

impl Network {
    fn new() -> Network {
        let keys = StaticKeys::generate(3).unwrap();
        let nodes = [A, B].map(|node| Sessions::new("test".to_owned(), keys.for_node(node)));
        Network { keys, nodes, now: Instant::now(), captured: Vec::new() }
    }

    fn connected() -> Network {
        let mut network = Network::new();
        network.send(A, b"first");
        assert_eq!(network.settle(), [b"first"]);
        network
    }

    fn restart(&mut self, node: NodeId) {
        self.nodes[node.index()] = Sessions::new("test".to_owned(), self.keys.for_node(node));
    }

    fn send(&mut self, from: NodeId, plaintext: &[u8]) {
        let to = NodeId(1 - from.0);
        self.nodes[from.index()].send(from, to, plaintext, self.now).unwrap();
    }

    fn poll(&mut self) -> Vec<Outbound> {
        let sent: Vec<_> = self.nodes.iter_mut().flat_map(|node| node.poll(self.now)).collect();
        self.captured.extend(sent.clone());
        sent
    }

    fn deliver(&mut self, (from, to, bytes): &Outbound) -> Option<Vec<u8>> {
        let (sender, plaintext) = self.nodes[to.index()].receive(*to, bytes, self.now).unwrap()?;
        assert_eq!(sender, *from);
        Some(plaintext)
    }

    /// Delivers datagrams until both nodes are idle. Returns the plaintexts.
    fn settle(&mut self) -> Vec<Vec<u8>> {
        let mut plaintexts = Vec::new();
        for _ in 0..10 {
            let sent = self.poll();
            if sent.is_empty() {
                return plaintexts;
            }
            plaintexts.extend(sent.iter().filter_map(|datagram| self.deliver(datagram)));
        }
        panic!("the nodes should become idle");
    }

    fn assert_connected(&mut self) {
        self.send(A, b"ping");
        self.send(B, b"pong");
        assert_eq!(self.settle(), [b"ping", b"pong"]);
    }

    fn stats(&self, node: NodeId) -> EncryptionStats {
        self.nodes[node.index()].stats
    }
}

#[test]
fn replay_window_accepts_each_recent_nonce_once() {
    let mut window = ReplayWindow::default();
    let nonces = [0, 0, 5, 3, 3, 132, 5, 4, 6, 1 << 40, 132, (1 << 40) - 127];
    let accepted: Vec<u64> = nonces.into_iter().filter(|it| window.insert(*it)).collect();
    assert_eq!(accepted, [0, 5, 3, 132, 6, 1 << 40, (1 << 40) - 127]);
}

#[test]
fn handshake_survives_the_loss_of_each_message() {
    let mut network = Network::new();
    network.send(A, b"queued");
    assert_eq!(network.poll().len(), 1);
    network.now += RETRANSMISSION_INTERVAL;
    let initiation = network.poll().remove(0);
    network.deliver(&initiation);
    assert_eq!(network.poll().len(), 1);
    network.now += RETRANSMISSION_INTERVAL;
    assert_eq!(network.settle(), [b"queued"]);
    network.assert_connected();
}

#[test]
fn simultaneous_handshakes_both_succeed() {
    let mut network = Network::new();
    network.send(A, b"a");
    network.send(B, b"b");
    assert_eq!(network.settle(), [b"a", b"b"]);
    network.assert_connected();
    assert_eq!(network.stats(A).rejected() + network.stats(B).rejected(), 0);
}

#[test]
fn datagrams_for_an_unreachable_peer_are_dropped_and_counted() {
    let mut network = Network::new();
    for _ in 0..=QUEUE_MAX {
        network.send(A, b"lost");
    }
    network.poll();
    assert_eq!(network.stats(A).no_session, 1);
    network.now += HANDSHAKE_TIMEOUT;
    assert_eq!(network.poll(), []);
    assert_eq!(network.stats(A).no_session, QUEUE_MAX as u64 + 1);
    assert!(!network.nodes[0].has_queued_datagrams());
}

/// Every truncation and every single-bit change is rejected, and does not prevent the original from
/// being accepted.
#[test]
fn tampered_datagrams_are_rejected() {
    let mut network = Network::new();
    network.send(A, b"secret");
    for kind in [INITIATION, RESPONSE, DATA] {
        let sent = network.poll();
        let original = sent.iter().find(|(.., bytes)| bytes[2] == kind).unwrap();
        let (from, to, bytes) = original;
        let truncated = (0..bytes.len()).map(|len| bytes[..len].to_vec());
        let flipped = (0..8 * bytes.len()).map(|bit| {
            let mut bytes = bytes.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            bytes
        });
        for tampered in truncated.chain(flipped) {
            let rejected = network.stats(*to).rejected();
            assert_eq!(network.deliver(&(*from, *to, tampered)), None);
            assert_eq!(network.stats(*to).rejected(), rejected + 1);
        }
        let expected = (kind == DATA).then(|| b"secret".to_vec());
        assert_eq!(network.deliver(original), expected);
    }
}

#[test]
fn a_handshake_requires_the_right_key_and_cluster() {
    let mut network = Network::new();
    // Node 2 is a member of the cluster, and claims to be node 0.
    let mut impostor = serde_keys(&network.keys);
    impostor.0 = vec![(A, *network.keys.secret(NodeId(2)).unwrap())];
    let impostor = kernel::wire::decode(&encode(&impostor)).unwrap();
    for (cluster, keys) in [("test", impostor), ("other", network.keys.for_node(A))] {
        network.nodes[0] = Sessions::new(cluster.to_owned(), keys);
        network.send(A, b"forged");
        assert!(network.settle().is_empty());
    }
    assert_eq!((network.stats(B).bad_tag, network.stats(B).sessions), (2, 0));
    assert!(network.captured.iter().all(|(from, ..)| *from == A));
}

type KeyList = Vec<(NodeId, [u8; 32])>;

/// Returns the secret keys and the public keys, in their serialized order.
fn serde_keys(keys: &StaticKeys) -> (KeyList, KeyList) {
    kernel::wire::decode(&encode(keys)).unwrap()
}

#[test]
fn replayed_and_reflected_datagrams_are_rejected_and_keep_the_session() {
    let mut network = Network::connected();
    for _ in 0..2 * SESSIONS_MAX {
        network.restart(A);
        network.send(A, b"again");
        assert_eq!(network.settle(), [b"again"]);
    }
    for (from, to, mut bytes) in network.captured.clone() {
        assert_eq!(network.deliver(&(from, to, bytes.clone())), None);
        bytes[3..HEADER_LEN].copy_from_slice(&to.0.to_le_bytes());
        assert_eq!(network.deliver(&(to, from, bytes)), None);
    }
    assert_eq!(network.stats(B).replayed, SESSIONS_MAX as u64);
    // Drop the responses, so that only the existing session can carry the next messages.
    network.poll();
    network.assert_connected();
}

/// If a key and a nonce were reused, the same plaintext would yield the same ciphertext.
#[test]
fn a_restart_never_reuses_a_key_and_nonce() {
    let mut network = Network::connected();
    network.assert_connected();
    for node in [A, B, B, A, A, B] {
        let old = network.captured.clone();
        network.restart(node);
        for datagram in old.iter().filter(|(_, to, _)| *to == node) {
            assert_eq!(network.deliver(datagram), None);
        }
        network.settle();
        network.assert_connected();
    }
    let data = network.captured.iter().filter(|(.., bytes)| bytes[2] == DATA);
    let mut nonces = BTreeSet::new();
    let mut ciphertexts = BTreeSet::new();
    for (from, _, bytes) in data {
        let (id, nonce, ciphertext) = parse_data(&bytes[HEADER_LEN..]).unwrap();
        assert!(nonces.insert((from, id, nonce)));
        assert!(ciphertexts.insert(ciphertext));
    }
    assert!(nonces.iter().filter(|(.., nonce)| *nonce == 0).count() > 12);
}

/// Under loss, duplication, reordering and restarts, nothing is delivered twice, and the nodes
/// reconnect afterward.
#[test]
fn sessions_recover_from_random_faults() {
    for seed in 0..20 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut below = |n: usize| rng.next_u32() as usize % n;
        let mut network = Network::new();
        let mut delivered = BTreeSet::new();
        for step in 0..200_u32 {
            let node = [A, B][below(2)];
            match below(40) {
                0 => network.restart(node),
                1..10 => network.send(node, &step.to_le_bytes()),
                10..13 => network.now += RETRANSMISSION_INTERVAL,
                _ => {
                    network.poll();
                    let datagram = network.captured.iter().rev().nth(below(6)).cloned();
                    let plaintext = datagram.and_then(|it| network.deliver(&it));
                    assert!(plaintext.is_none_or(|it| delivered.insert(it)), "seed {seed}");
                }
            }
        }
        network.now += RETRANSMISSION_INTERVAL;
        network.send(A, b"probe");
        network.send(B, b"probe");
        network.settle();
        network.assert_connected();
    }
}

#[test]
fn a_peer_cannot_send_frames_in_the_name_of_another() {
    let cluster = Cluster::new("test");
    let limits = WireLimits::DEFAULT;
    let mut encoder = Encoder::new(&cluster, &limits);
    let mut decoder = Decoder::new(&cluster, &limits);
    let message = Message {
        from: A,
        to: Recipients::One(B),
        incarnation: 0,
        number: 0,
        event: 0,
        depth: 0,
        sent: kernel::time::SimTime::ZERO,
        delay: SimDuration::ZERO,
        body: Vec::new(),
    };
    encoder.push(&message, |_| ()).unwrap();
    let mut results = Vec::new();
    encoder.flush(|bytes| {
        for endpoints in [(A, B), (NodeId(2), B), (A, NodeId(2))] {
            results.push(decoder.decode_between(Some(endpoints), bytes, message.sent, |_| ()));
        }
    });
    let rejected = Err(RejectReason::WrongEndpoints);
    assert_eq!(results, [Ok(()), rejected, rejected]);
    assert_eq!(decoder.stats().violated_invariant(), None);
}

const SECRET: &str = "attack at dawn. ";

/// Sends a fragmented message over real sockets, and replays the receiver's recording. A relay
/// captures each datagram and forwards it three times: corrupted, unchanged and duplicated. Returns
/// the capture and the receiver's counters.
fn run_through_relay(is_encrypted: bool) -> (Vec<Vec<u8>>, LoopStats) {
    let directory = tempfile::tempdir().unwrap();
    let public = crate::keys::generate(&directory.path().join("keys"), &[A, B]).unwrap();
    let bind = || UdpSocket::bind("127.0.0.1:0").unwrap();
    let relay = bind();
    relay.set_read_timeout(Some(Duration::from_millis(10))).unwrap();
    let addresses = [bind(), bind()].map(|socket| socket.local_addr().unwrap());
    // Each node has the relay's address for the other node.
    let peers = [A, B].map(|me| {
        let peer = |&(id, key): &(NodeId, _)| Peer {
            id,
            address: if id == me { addresses[me.index()] } else { relay.local_addr().unwrap() },
            key: is_encrypted.then_some(key),
        };
        Peers::new("test", None, &public.iter().map(peer).collect::<Vec<_>>()).unwrap()
    });
    let host = |me: NodeId| {
        let secret =
            SecretKey::read(&crate::keys::path(&directory.path().join("keys"), me)).unwrap();
        let host = Host::new(me, &peers[me.index()]).drain_timeout(SimDuration::ZERO);
        if is_encrypted { host.key(secret) } else { host }
    };
    let link = |_: &NodeContext| ReliableLink::<Text>::new(RetransmissionConfig::default());
    let recording = directory.path().join("recording");
    let mut receiver = host(B).recording(&recording).start(link).unwrap();
    let sender = host(A).start(link).unwrap();
    let msg = Text::from(SECRET.repeat(300).as_str());
    sender.request(&Transmit { to: Group::One(B), msg: msg.clone() }).unwrap();

    let mut capture = Vec::new();
    let mut buffer = [0; 2 * DATAGRAM_MAX];
    let start = Instant::now();
    let arrival = loop {
        assert!(start.elapsed().as_secs() < 100, "the message should arrive");
        if let Ok((len, source)) = relay.recv_from(&mut buffer) {
            let bytes = &buffer[..len];
            let mut corrupted = buffer[..len].to_vec();
            corrupted[len - 1] ^= 1;
            for copy in [&corrupted, bytes, bytes] {
                relay.send_to(copy, addresses[usize::from(source == addresses[0])]).unwrap();
            }
            capture.push(bytes.to_vec());
        }
        if let Some(arrival) = receiver.recv_timeout(Duration::ZERO).unwrap() {
            break arrival;
        }
    };
    assert_eq!(arrival, Arrival { from: A, msg });
    let stats = receiver.stop().unwrap().stats;
    let replayed = host(B).replay(&recording, link).unwrap();
    assert!(replayed.divergence.is_none() && replayed.outputs > 0);
    (capture, stats)
}

#[test]
fn a_capture_contains_plaintext_only_without_encryption() {
    let has_plaintext =
        |datagram: &Vec<u8>| datagram.windows(SECRET.len()).any(|it| it == SECRET.as_bytes());
    let (plain, _) = run_through_relay(false);
    assert!(plain.iter().any(has_plaintext));

    let (encrypted, stats) = run_through_relay(true);
    assert!(!encrypted.iter().any(has_plaintext));
    assert!(
        SECRET.len() * 300 > DATAGRAM_MAX && encrypted.iter().all(|it| it.len() <= DATAGRAM_MAX)
    );
    let EncryptionStats { bad_tag, replayed, .. } = stats.encryption;
    assert!(bad_tag >= 4 && replayed >= 4, "{stats:?}");
    assert_eq!(stats.datagrams.accepted, stats.encryption.decrypted);
}
