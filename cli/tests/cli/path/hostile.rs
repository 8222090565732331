//! An on-path attacker against two nodes that exchange messages over authenticated links.
//!
//! The attacker also has the nodes' secret keys and a session with each node, so it can pass the
//! transport's authentication and exercise the later checks. It never computes the link layer's
//! authentication tags.

use std::fs;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus};
use std::time::{Duration, Instant};

use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use rand::seq::{IndexedMutRandom, IndexedRandom};
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;
use udp::encryption::{OVERHEAD, Sessions};
use udp::keys::{SecretKey, StaticKeys};
use udp::peers::Peers;
use udp::wire::{Cluster, DATAGRAM_MAX, Decoder, Encoder, Message, Recipients, WireLimits};

use super::pair::{
    FEW_MESSAGES, LINKS, MANY_MESSAGES, assert_exactly_once, first_run, link_args, number_at,
    scenario_path,
};
use crate::common::stormglass;

/// Number of hostile datagrams per legitimate message while the nodes exchange messages, and after
/// they have become idle.
const DATAGRAMS_WHILE_BUSY: u64 = 6;
const DATAGRAMS_WHILE_IDLE: u64 = 4;
/// Number of hostile datagrams between two polls for legitimate traffic.
const BURST: u64 = 32;
/// Maximum number of captured datagrams that the attacker keeps.
const CAPTURED_MAX: usize = 4_096;
/// The maximum payload of a UDP datagram over IPv4.
const UDP_PAYLOAD_MAX: usize = 65_507;
/// Timeout that only a hung test reaches.
const TIMEOUT: Duration = Duration::from_secs(250);
const CLUSTER: &str = "besieged";
const NODES: [NodeId; 2] = [NodeId(0), NodeId(1)];

/// A node in a separate process, which is killed when the test ends.
struct Node {
    child: Child,
    directory: PathBuf,
    name: String,
}

impl Node {
    fn start(id: usize, count: u64, peers: &Path, directory: &Path) -> Node {
        let log = fs::File::create(directory.with_extension("said"))
            .expect("the log file can be created");
        let child = stormglass()
            .args(["udp", "node", "--quiet", "--fresh", "--drain", "10s", "--id"])
            .arg(id.to_string())
            .arg("--peers")
            .arg(peers)
            .arg("--key")
            .arg(peers.with_file_name(format!("keys/node-{id}.key")))
            .args(link_args(LINKS[2], count))
            // Nodes in separate processes cannot detect quiescence, so the test stops them.
            .args(["--set", "stop.when=Never", "-o"])
            .arg(directory)
            .arg(scenario_path())
            .stdout(log.try_clone().expect("the file handle can be cloned"))
            .stderr(log)
            .spawn()
            .expect("the command should start");
        Node { child, directory: directory.to_owned(), name: format!("n{id}") }
    }

    /// Returns the node's latest metrics line.
    fn metrics(&self) -> Option<Value> {
        let path = self.directory.join(format!("{}.metrics.jsonl", self.name));
        let text = fs::read_to_string(path).ok()?;
        let complete_lines = text.rsplit_once('\n')?.0;
        serde_json::from_str(complete_lines.lines().last()?).ok()
    }

    /// Returns the node's resident memory in bytes.
    fn resident_bytes(&self) -> u64 {
        let path = format!("/proc/{}/status", self.child.id());
        let text = fs::read_to_string(path).expect("the node is running");
        let line = text.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
        kib.expect("the status has the resident size") << 10
    }

    fn has_exited(&mut self) -> bool {
        self.child.try_wait().is_ok_and(|status| status.is_some())
    }

    fn terminate(&mut self) -> ExitStatus {
        let pid = Pid::from_child(&self.child);
        kill_process(pid, Signal::TERM).expect("the node is running");
        self.child.wait().expect("waiting for the node succeeds")
    }

    fn log(&self) -> String {
        fs::read_to_string(self.directory.with_extension("said")).unwrap_or_default()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns `length` random bytes.
fn random_bytes(rng: &mut ChaCha8Rng, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    rng.fill_bytes(&mut bytes);
    bytes
}

/// The traffic sent to one node.
#[derive(Default)]
struct TrafficStats {
    datagrams: u64,
    bytes: u64,
}

/// An on-path attacker that forwards all traffic between the nodes and injects its own datagrams.
struct Attacker {
    /// `path_sockets[i]` is the socket that node i uses as its peer's address.
    path_sockets: [UdpSocket; 2],
    nodes: [SocketAddr; 2],
    /// The socket that sends hostile datagrams.
    attack_socket: UdpSocket,
    rng: ChaCha8Rng,
    /// `sessions[i]` poses as the peer of node i.
    sessions: [Sessions; 2],
    /// The plaintext of captured messages, and their senders.
    captured: Vec<(usize, Vec<u8>)>,
    forwarded: u64,
    forwarded_bytes: u64,
    /// Hostile and legitimate traffic sent to each node.
    sent: [TrafficStats; 2],
    hostile_bytes: u64,
    hostile_count: u64,
    buffer: Vec<u8>,
}

impl Attacker {
    /// Binds the two on-path sockets.
    fn new(sessions: [Sessions; 2]) -> (Attacker, [UdpSocket; 2]) {
        // Use an address that no other test uses, because these ports are briefly free before the
        // nodes bind them.
        let socket = || UdpSocket::bind("127.77.0.1:0").expect("the socket can be bound");
        let reserved = [socket(), socket()];
        let nodes =
            [0, 1].map(|node: usize| reserved[node].local_addr().expect("the socket is bound"));
        let path_sockets = [socket(), socket()];
        let attack_socket = socket();
        for socket in &path_sockets {
            socket.set_nonblocking(true).expect("the socket can be made non-blocking");
        }
        let read_timeout = Some(Duration::from_millis(1));
        attack_socket.set_read_timeout(read_timeout).expect("the timeout can be set");
        let attacker = Attacker {
            path_sockets,
            nodes,
            attack_socket,
            sessions,
            rng: ChaCha8Rng::seed_from_u64(7),
            captured: Vec::new(),
            forwarded: 0,
            forwarded_bytes: 0,
            sent: Default::default(),
            hostile_bytes: 0,
            hostile_count: 0,
            buffer: vec![0; 2 * DATAGRAM_MAX],
        };
        (attacker, reserved)
    }

    fn peer_list(&self, owner: usize, keys: &str) -> String {
        let address_of = |node: usize| {
            if node == owner {
                self.nodes[node]
            } else {
                self.path_sockets[owner].local_addr().expect("the socket is bound")
            }
        };
        // Replace the addresses from `udp keygen` with the on-path addresses.
        keys.replace("127.0.0.1:41000", &address_of(0).to_string())
            .replace("127.0.0.1:41001", &address_of(1).to_string())
    }

    /// Forwards the received datagrams and returns how many there were.
    fn forward(&mut self) -> u64 {
        let before = self.forwarded;
        for from in [0, 1] {
            for _ in 0..BURST {
                let (length, source) = match self.path_sockets[from].recv_from(&mut self.buffer) {
                    Ok(received) => received,
                    Err(error) => {
                        assert!(is_transient(&error), "{error}");
                        break;
                    }
                };
                assert_eq!(source, self.nodes[from], "only the node sends to this socket");
                self.forwarded += 1;
                self.forwarded_bytes += length as u64;
                let received = self.sessions[from].receive(
                    NODES[1 - from],
                    &self.buffer[..length],
                    Instant::now(),
                );
                self.flush_session(from);
                let Some((_, datagram)) = received.expect("the attacker has the keys") else {
                    continue;
                };
                self.send_in_session(1 - from, &datagram);
                if decode_messages(&datagram).is_empty() {
                    continue;
                }
                if self.captured.len() < CAPTURED_MAX {
                    self.captured.push((from, datagram));
                } else {
                    let index = self.rng.random_range(0..CAPTURED_MAX);
                    self.captured[index] = (from, datagram);
                }
            }
        }
        self.forwarded - before
    }

    /// Sends a datagram that passes the transport's authentication.
    fn send_in_session(&mut self, to: usize, plaintext: &[u8]) {
        let result = self.sessions[to].send(NODES[1 - to], NODES[to], plaintext, Instant::now());
        result.expect("the attacker has the keys");
        self.flush_session(to);
    }

    fn flush_session(&mut self, to: usize) {
        for (_, _, datagram) in self.sessions[to].poll(Instant::now()) {
            send(&self.path_sockets[to], self.nodes[to], &datagram, &mut self.sent[to]);
        }
    }

    /// Waits briefly and checks that no node sends to the attacker.
    fn pause(&mut self) {
        let response = self.attack_socket.recv_from(&mut self.buffer);
        assert!(response.is_err(), "a node responded to the attacker: {response:?}");
    }

    /// Sends a burst of hostile datagrams, pausing occasionally so that the nodes can keep up.
    fn burst(&mut self, with_valid_tags: bool) {
        for _ in 0..BURST {
            self.attack(with_valid_tags);
        }
        if self.hostile_count.is_multiple_of(4 * BURST) {
            self.pause();
        }
    }

    /// Sends one hostile datagram. If `with_valid_tags` is set, it is sent in a session if it fits.
    fn attack(&mut self, with_valid_tags: bool) {
        self.hostile_count += 1;
        let (target, datagram) = self.next_hostile_datagram(with_valid_tags);
        self.hostile_bytes += datagram.len() as u64;
        if with_valid_tags && !datagram.is_empty() && datagram.len() + OVERHEAD <= DATAGRAM_MAX {
            return self.send_in_session(target, &datagram);
        }
        let to = self.nodes[target];
        send(&self.attack_socket, to, &datagram, &mut self.sent[target]);
    }

    /// Returns the target node and the datagram.
    fn next_hostile_datagram(&mut self, with_valid_tags: bool) -> (usize, Vec<u8>) {
        let number = self.hostile_count;
        let rng = &mut self.rng;
        let victim = rng.random_range(0..2);
        let (sender, mut legitimate) = match self.captured.len() {
            0 => (0, random_bytes(rng, 64)),
            count => self.captured[rng.random_range(0..count)].clone(),
        };
        let round = usize::try_from(number / 10 % 1_501).expect("the value fits in a usize");
        match number % if with_valid_tags { 10 } else { 5 } {
            0 => {
                let length = rng.random_range(0..1_501);
                (victim, random_bytes(rng, length))
            }
            1 => {
                // Cycle through all lengths, each with a valid-looking header.
                let mut bytes = random_bytes(rng, round);
                let header = [0x6D, 1, 0, 0];
                let header_len = round.min(4);
                bytes[..header_len].copy_from_slice(&header[..header_len]);
                (victim, bytes)
            }
            2 => {
                let index = rng.random_range(0..legitimate.len());
                match rng.random_range(0..3) {
                    0 => legitimate[index] ^= 1 << rng.random_range(0..8),
                    1 => legitimate.truncate(index),
                    _ => legitimate.push(0),
                }
                (1 - sender, legitimate)
            }
            3 => {
                // Legitimate messages, encoded for another cluster.
                let messages = decode_messages(&legitimate);
                let datagram = encode_first_datagram("other", messages, rng);
                (1 - sender, datagram)
            }
            // A datagram that is too long.
            4 => match number % 100 {
                4 => (victim, random_bytes(rng, UDP_PAYLOAD_MAX)),
                _ => {
                    let length = DATAGRAM_MAX + rng.random_range(1..=1_000);
                    (victim, random_bytes(rng, length))
                }
            },
            // A replay, and a reflection to the sender.
            5 => (1 - sender, legitimate),
            6 => (sender, legitimate),
            7 => {
                // One wrong sender rejects the whole datagram, which would hide the other forgeries
                // in it.
                let mut messages = decode_messages(&legitimate);
                messages.truncate(1);
                for message in &mut messages {
                    forge(message, rng);
                }
                (1 - sender, encode_first_datagram(CLUSTER, messages, rng))
            }
            8 => {
                // A valid tag with random frames.
                let mut bytes = vec![0x6D, 1, 0, 0];
                bytes.extend(random_bytes(rng, 1 + round % 1_100));
                bytes.extend(Cluster::new(CLUSTER).tag(&bytes));
                (victim, bytes)
            }
            _ => {
                // The first fragment of a message that is never completed.
                let pick = rng.next_u64();
                let message = Message {
                    from: NODES[1 - victim],
                    to: Recipients::One(NODES[victim]),
                    incarnation: 0,
                    number: pick,
                    event: pick,
                    depth: 0,
                    sent: SimTime::ZERO,
                    delay: SimDuration::ZERO,
                    body: random_bytes(rng, 2_000),
                };
                let first = encode_first_datagram(CLUSTER, vec![message], rng);
                (victim, first)
            }
        }
    }
}

/// Decodes the messages in a legitimate datagram.
fn decode_messages(datagram: &[u8]) -> Vec<Message> {
    let mut decoder = Decoder::new(&Cluster::new(CLUSTER), &WireLimits::DEFAULT);
    let mut messages = Vec::new();
    let _ = decoder.decode(datagram, SimTime::ZERO, |message| messages.push(message.clone()));
    messages
}

/// Encodes the messages for the cluster and returns the first datagram.
fn encode_first_datagram(cluster: &str, messages: Vec<Message>, rng: &mut ChaCha8Rng) -> Vec<u8> {
    let mut encoder = Encoder::new(&Cluster::new(cluster), &WireLimits::DEFAULT);
    let mut first = None;
    let mut keep = |bytes: &[u8]| {
        first.get_or_insert_with(|| bytes.to_vec());
    };
    for message in messages {
        let _ = encoder.push(&message, &mut keep);
    }
    encoder.flush(&mut keep);
    first.unwrap_or_else(|| random_bytes(rng, 64))
}

/// Tampers with one part of a message.
fn forge(message: &mut Message, rng: &mut ChaCha8Rng) {
    match rng.random_range(0..8) {
        0 => message.from = NodeId(2 + message.from.0),
        1 => message.from = NodeId(u32::MAX),
        // Use the receiver as the sender.
        2 => {
            if let Recipients::One(to) = message.to {
                message.from = to;
            }
        }
        3 => message.delay = SimDuration::MAX,
        4 => message.body = random_bytes(rng, message.body.len()),
        5 => message.body.clear(),
        // An old message with invalid metadata that makes it look new.
        6 => {
            message.number = u64::MAX;
            message.event = u64::MAX;
            message.depth = u32::MAX;
            message.sent = SimTime::from_nanos(u64::MAX);
            message.incarnation = u32::MAX;
        }
        _ => {
            if let Some(byte) = message.body.choose_mut(rng) {
                *byte ^= 1 << rng.random_range(0..8);
            }
        }
    }
}

fn is_transient(error: &io::Error) -> bool {
    // Timeouts, and errors caused by a node that has exited.
    use io::ErrorKind::{ConnectionRefused, Interrupted, TimedOut, WouldBlock};
    matches!(error.kind(), WouldBlock | TimedOut | Interrupted | ConnectionRefused)
}

fn send(socket: &UdpSocket, to: SocketAddr, datagram: &[u8], sent: &mut TrafficStats) {
    if socket.send_to(datagram, to).is_ok() {
        sent.datagrams += 1;
        sent.bytes += datagram.len() as u64;
    }
}

/// Forwards traffic until `done` returns true for the metrics of both nodes.
fn forward_until(
    phase: &str,
    attacker: &mut Attacker,
    nodes: &mut [Node; 2],
    done: impl Fn(&Value, usize) -> bool,
) {
    let start_time = Instant::now();
    loop {
        for _ in 0..20 {
            if attacker.forward() == 0 {
                attacker.pause();
            }
        }
        let metrics = [0, 1].map(|node: usize| nodes[node].metrics());
        let is_done = |node: usize| metrics[node].as_ref().is_some_and(|now| done(now, node));
        if is_done(0) && is_done(1) {
            return;
        }
        assert!(
            start_time.elapsed() < TIMEOUT && !nodes.iter_mut().any(Node::has_exited),
            "{phase}: {metrics:?}\n{}\n{}",
            nodes[0].log(),
            nodes[1].log()
        );
    }
}

/// Forwards traffic until the nodes have read every datagram that was sent to them so far, and their
/// responses have arrived. A node reads a datagram before it responds, and a response can wait in a
/// socket of the path, so only a later report shows that none is left for the next phase.
fn forward_until_answered(attacker: &mut Attacker, nodes: &mut [Node; 2]) {
    let sent = [0, 1].map(|node: usize| attacker.sent[node].datagrams);
    forward_until("waiting for reads", attacker, nodes, |now, node| {
        let read = number_at(now, "/counts/sockets/received");
        read + number_at(now, "/counts/kernel_drops") >= sent[node]
    });
    let time = |node: &Node| node.metrics().map_or(0, |now| number_at(&now, "/at_ns"));
    let read_at = nodes.each_ref().map(time);
    forward_until("waiting for responses", attacker, nodes, |now, node| {
        number_at(now, "/at_ns") > read_at[node]
    });
    while attacker.forward() > 0 {}
}

/// Attacks idle nodes. Returns the number of hostile bytes, and the number of bytes that the nodes
/// sent meanwhile.
///
/// The nodes are idle only if no retransmission timer fires. Until then, their traffic is not a
/// response to the attack.
fn attack_idle_nodes(
    attacker: &mut Attacker,
    nodes: &mut [Node; 2],
    attack: impl Fn(&mut Attacker),
) -> (u64, u64) {
    let timers = |nodes: &[Node; 2]| {
        let metrics = nodes.iter().filter_map(Node::metrics);
        metrics.map(|it| number_at(&it, "/timers")).sum::<u64>()
    };
    let start_time = Instant::now();
    loop {
        let before = (timers(nodes), attacker.hostile_bytes, attacker.forwarded_bytes);
        attack(attacker);
        forward_until_answered(attacker, nodes);
        if timers(nodes) == before.0 {
            return (attacker.hostile_bytes - before.1, attacker.forwarded_bytes - before.2);
        }
        assert!(start_time.elapsed() < TIMEOUT, "the nodes should become idle");
    }
}

#[test]
fn hostile_datagrams_cause_no_delivery_or_response() {
    assert_withstands_attack(FEW_MESSAGES);
}

#[test]
#[ignore = "slow: 100,000 hostile datagrams"]
fn many_hostile_datagrams_cause_no_memory_growth() {
    assert_withstands_attack(MANY_MESSAGES);
}

/// Sends hostile datagrams during and after an exchange of `count` messages in each direction.
fn assert_withstands_attack(count: u64) {
    let directory = TempDir::new().expect("a temporary directory can be created");
    let keys = directory.path().join("keys");
    let keygen = stormglass()
        .args(["udp", "keygen", "-n", "2", "--cluster", CLUSTER])
        .arg(&keys)
        .output()
        .expect("the command should start");
    assert!(keygen.status.success(), "{keygen:?}");
    let secret = |id: usize| directory.path().join(format!("keys/node-{id}.key"));
    let list = keys.join("peers.ron");
    let keys = fs::read_to_string(&list).expect("keygen wrote the peer list");
    let public = Peers::read(&list).expect("the peer list is valid").keys();
    let sessions = [1, 0].map(|id: usize| {
        let secret = SecretKey::read(&secret(id)).expect("keygen wrote the secret key");
        let public = public.as_deref().expect("the peer list should have keys");
        Sessions::new(CLUSTER.to_owned(), StaticKeys::new(NODES[id], &secret, public))
    });
    let (mut attacker, reserved) = Attacker::new(sessions);
    let start = |id: usize| {
        let peers = directory.path().join(format!("peers-{id}.ron"));
        fs::write(&peers, attacker.peer_list(id, &keys)).expect("the peer list can be written");
        Node::start(id, count, &peers, &directory.path().join(format!("n{id}")))
    };
    drop(reserved);
    let mut nodes = [start(0), start(1)];

    // Wait until both nodes have sent a datagram, which shows that their sockets are bound. They
    // would not count datagrams that were sent earlier.
    let start_time = Instant::now();
    let has_datagram = |socket: &UdpSocket| socket.peek_from(&mut [0]).is_ok();
    while !attacker.path_sockets.iter().all(has_datagram) {
        assert!(start_time.elapsed() < TIMEOUT, "{}", nodes[0].log());
        attacker.pause();
    }

    // Attack during legitimate traffic. Wait for the first legitimate datagrams so that there is
    // something to mutate.
    while attacker.captured.len() < 8 {
        attacker.forward();
        attacker.pause();
        assert!(start_time.elapsed() < TIMEOUT, "{}", nodes[0].log());
    }
    while attacker.hostile_count < DATAGRAMS_WHILE_BUSY * count {
        attacker.forward();
        attacker.burst(true);
    }
    forward_until("waiting for all deliveries", &mut attacker, &mut nodes, |now, _| {
        number_at(now, "/indications") >= count
    });
    forward_until_answered(&mut attacker, &mut nodes);

    // Replay datagrams to idle nodes. Their responses go only to each other and are no larger than
    // the replayed traffic.
    let (replayed, responses) = attack_idle_nodes(&mut attacker, &mut nodes, |attacker| {
        for _ in 0..100 {
            let captured = attacker.captured.choose(&mut attacker.rng);
            let (sender, datagram) = captured.expect("datagrams were captured").clone();
            attacker.hostile_bytes += (datagram.len() + OVERHEAD) as u64;
            attacker.send_in_session(1 - sender, &datagram);
            attacker.forward();
        }
    });
    assert!(
        responses <= replayed,
        "{replayed} B of replayed datagrams caused {responses} B of responses"
    );

    // Unauthenticated datagrams cause no response and use no memory.
    let memory = [0, 1].map(|node: usize| nodes[node].resident_bytes());
    let (_, responses) = attack_idle_nodes(&mut attacker, &mut nodes, |attacker| {
        for _ in 0..DATAGRAMS_WHILE_IDLE * count / BURST {
            attacker.burst(false);
            attacker.forward();
        }
    });
    assert_eq!(responses, 0, "a node responded to an unauthenticated datagram");
    let growth =
        [0, 1].map(|node: usize| nodes[node].resident_bytes().saturating_sub(memory[node]));
    assert!(growth.iter().all(|bytes| *bytes <= 2 << 20), "memory grew by {growth:?} bytes");

    for node in &mut nodes {
        let status = node.terminate();
        assert_eq!(
            status.code(),
            Some(143),
            "the node should exit because of SIGTERM: {}",
            node.log()
        );
    }
    for (node, sent) in nodes.iter().zip(&attacker.sent) {
        let metrics = node.metrics().expect("the node wrote its metrics");
        assert_eq!(number_at(&metrics, "/indications"), count);
        let count = |path: &str| number_at(&metrics, &format!("/counts/{path}"));
        // Every datagram and every message is counted exactly once. The node itself asserts the
        // invariants between the counters.
        assert_eq!(count("sockets/received") + count("kernel_drops"), sent.datagrams, "{metrics}");
        assert_eq!(
            count("sockets/received"),
            count("encryption/datagrams") + count("sockets/truncated")
        );
        for reason in ["too_short", "bad_magic", "bad_tag", "malformed", "wrong_endpoints"] {
            assert!(count(&format!("datagrams/{reason}")) > 0, "{reason}: {metrics}");
        }
        for reason in ["delay_too_long", "malformed"] {
            assert!(count(&format!("messages/{reason}")) > 0, "{reason}: {metrics}");
        }
        assert!(count("sockets/truncated") > 0, "{metrics}");
        assert!(count("reassembly_bytes") <= WireLimits::DEFAULT.table_bytes_max, "{metrics}");
    }
    let collected = stormglass()
        .args(["udp", "collect", "--json", "--runs-dir"])
        .arg(directory.path().join("runs"))
        .args([&nodes[0].directory, &nodes[1].directory])
        .output()
        .expect("the command should start");
    let run = first_run(&collected);
    assert_exactly_once(&run, count, "besieged");
    assert!(run["marks"]["forgery_rejected"]["count"].as_u64() > Some(0));
}
