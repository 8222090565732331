//! An on-path attacker against two nodes that exchange ten thousand messages each way over authenticated links.
//!
//! The attacker can also tag datagrams with the nodes' keys, which exercises the checks behind the transport's
//! authentication. It never computes the tags of the link layer.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus};
use std::time::{Duration, Instant};

use crate::pair::{
    EACH_WAY, LINKS, assert_exactly_once, figure, first_run, link, scenario, stormglass,
};
use rand::seq::{IndexedMutRandom, IndexedRandom};
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::{SimDuration, SimTime};
use tempfile::TempDir;
use udp::keys::SecretKey;
use udp::peers::Peers;
use udp::wire::{Bounds, Cluster, DATAGRAM_MAX, Decoder, Encoder, Message, Recipients};

/// Numbers of hostile datagrams to send during legitimate traffic and to idle nodes.
const BUSY: u64 = 60_000;
const IDLE: u64 = 40_000;
/// Number of hostile datagrams between two polls for legitimate traffic.
const BURST: u64 = 32;
/// Maximum number of captured datagrams that the attacker keeps.
const SEEN_MAX: usize = 4_096;
/// The maximum payload of a UDP datagram over IPv4.
const LONGEST: usize = 65_507;
/// Timeout that only a hung test reaches.
const TIMEOUT: Duration = Duration::from_secs(100);
const CLUSTER: &str = "besieged";

/// A node in a separate process, which is killed when the test ends.
struct Node {
    child: Child,
    folder: PathBuf,
    name: String,
}

impl Node {
    fn start(id: usize, peers: &Path, folder: &Path) -> Node {
        let said =
            fs::File::create(folder.with_extension("said")).expect("the log file can be created");
        let child = stormglass()
            .args(["udp", "node", "--fresh", "--drain", "10s", "--id"])
            .arg(id.to_string())
            .arg("--peers")
            .arg(peers)
            .arg("--key")
            .arg(peers.with_file_name(format!("keys/node-{id}.key")))
            .args(link(LINKS[2]))
            // Nodes in separate processes cannot detect quiescence, so the test stops them.
            .args(["--set", "stop.when=Never", "-o"])
            .arg(folder)
            .arg(scenario())
            .stdout(said.try_clone().expect("the file handle can be cloned"))
            .stderr(said)
            .spawn()
            .expect("the command can be run");
        Node {
            child,
            folder: folder.to_owned(),
            name: format!("n{id}"),
        }
    }

    /// Returns the node's latest metrics line.
    fn figures(&self) -> Option<Value> {
        let path = self.folder.join(format!("{}.metrics.jsonl", self.name));
        let text = fs::read_to_string(path).ok()?;
        let whole = text.rsplit_once('\n')?.0;
        serde_json::from_str(whole.lines().last()?).ok()
    }

    /// Returns the node's resident memory in bytes.
    fn resident(&self) -> u64 {
        let path = format!("/proc/{}/statm", self.child.id());
        let text = fs::read_to_string(path).expect("the node is running");
        let pages = text.split(' ').nth(1).and_then(|pages| pages.parse().ok());
        pages.unwrap_or(0_u64) * rustix::param::page_size() as u64
    }

    fn is_over(&mut self) -> bool {
        self.child.try_wait().is_ok_and(|status| status.is_some())
    }

    fn end(&mut self) -> ExitStatus {
        let pid = Pid::from_child(&self.child);
        kill_process(pid, Signal::TERM).expect("the node is running");
        self.child.wait().expect("waiting for the node succeeds")
    }

    fn said(&self) -> String {
        fs::read_to_string(self.folder.with_extension("said")).unwrap_or_default()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns `length` random bytes.
fn noise(random: &mut ChaCha8Rng, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    random.fill_bytes(&mut bytes);
    bytes
}

/// The traffic sent to one node.
#[derive(Default)]
struct Sent {
    datagrams: u64,
    bytes: u64,
}

/// An on-path attacker that forwards all traffic between the nodes and injects its own datagrams.
struct Attacker {
    /// `path[i]` is the socket that node i uses as its peer's address.
    path: [UdpSocket; 2],
    nodes: [SocketAddr; 2],
    /// The socket that sends hostile datagrams.
    own: UdpSocket,
    random: ChaCha8Rng,
    /// The datagram keys of each node.
    members: [Cluster; 2],
    /// Captured legitimate datagrams and their senders.
    seen: Vec<(usize, Vec<u8>)>,
    passed: u64,
    passed_bytes: u64,
    /// Hostile and legitimate traffic sent to each node.
    sent: [Sent; 2],
    hostile: BTreeMap<&'static str, u64>,
    hostile_bytes: u64,
    number: u64,
    buffer: Vec<u8>,
}

impl Attacker {
    /// Binds the two on-path sockets.
    fn new(members: [Cluster; 2]) -> (Attacker, [UdpSocket; 2]) {
        // Use an address that no other test uses, because these ports are briefly free before the nodes bind them.
        let socket = || UdpSocket::bind("127.77.0.1:0").expect("the socket can be bound");
        let held = [socket(), socket()];
        let nodes = [0, 1].map(|node: usize| held[node].local_addr().expect("the socket is bound"));
        let path = [socket(), socket()];
        let own = socket();
        for socket in &path {
            socket
                .set_nonblocking(true)
                .expect("the socket can be made non-blocking");
        }
        let moment = Some(Duration::from_millis(1));
        own.set_read_timeout(moment)
            .expect("the timeout can be set");
        let attacker = Attacker {
            path,
            nodes,
            own,
            members,
            random: ChaCha8Rng::seed_from_u64(7),
            seen: Vec::new(),
            passed: 0,
            passed_bytes: 0,
            sent: Default::default(),
            hostile: BTreeMap::new(),
            hostile_bytes: 0,
            number: 0,
            buffer: vec![0; 2 * DATAGRAM_MAX],
        };
        (attacker, held)
    }

    fn peers(&self, of: usize, keys: &str) -> String {
        let at = |node: usize| {
            if node == of {
                self.nodes[node]
            } else {
                self.path[of].local_addr().expect("the socket is bound")
            }
        };
        // Replace the addresses from `keygen` with the on-path addresses.
        keys.replace("127.0.0.1:41000", &at(0).to_string())
            .replace("127.0.0.1:41001", &at(1).to_string())
    }

    /// Forwards the received datagrams and returns their number.
    fn forward(&mut self) -> u64 {
        let before = self.passed;
        for from in [0, 1] {
            for _ in 0..BURST {
                let (length, source) = match self.path[from].recv_from(&mut self.buffer) {
                    Ok(received) => received,
                    Err(error) => {
                        assert!(is_empty(&error), "{error}");
                        break;
                    }
                };
                assert_eq!(
                    source, self.nodes[from],
                    "only the node sends to this socket"
                );
                let datagram = self.buffer[..length].to_vec();
                self.passed += 1;
                self.passed_bytes += length as u64;
                let (other, socket) = (1 - from, &self.path[1 - from]);
                send(socket, self.nodes[other], &datagram, &mut self.sent[other]);
                if self.seen.len() < SEEN_MAX {
                    self.seen.push((from, datagram));
                } else {
                    let place = self.random.random_range(0..SEEN_MAX);
                    self.seen[place] = (from, datagram);
                }
            }
        }
        self.passed - before
    }

    /// Waits briefly and checks that no node sends to the attacker.
    fn pause(&mut self) {
        let heard = self.own.recv_from(&mut self.buffer);
        assert!(
            heard.is_err(),
            "a node responded to the attacker: {heard:?}"
        );
    }

    /// Sends a burst of hostile datagrams, pausing occasionally so that the nodes can keep up.
    fn burst(&mut self, sealed: bool) {
        for _ in 0..BURST {
            self.attack(sealed);
        }
        if self.number.is_multiple_of(4 * BURST) {
            self.pause();
        }
    }

    /// Sends one hostile datagram. If `with_valid_tags` is set, some datagrams have a valid transport authentication
    /// tag.
    fn attack(&mut self, sealed: bool) {
        self.number += 1;
        let (kind, target, datagram) = self.hostile_one(sealed);
        *self.hostile.entry(kind).or_default() += 1;
        self.hostile_bytes += datagram.len() as u64;
        let to = self.nodes[target];
        send(&self.own, to, &datagram, &mut self.sent[target]);
    }

    fn hostile_one(&mut self, sealed: bool) -> (&'static str, usize, Vec<u8>) {
        let (number, random) = (self.number, &mut self.random);
        let victim = random.random_range(0..2);
        let (sender, mut good) = match self.seen.len() {
            0 => (0, noise(random, 64)),
            some => self.seen[random.random_range(0..some)].clone(),
        };
        let round = usize::try_from(number / 10 % 1_501).expect("the value fits in a usize");
        match number % if sealed { 10 } else { 5 } {
            0 => {
                let length = random.random_range(0..1_501);
                ("random", victim, noise(random, length))
            }
            1 => {
                // Every length, with a valid-looking header.
                let mut bytes = noise(random, round);
                let header = [0x6D, 1, 0, 0];
                let known = round.min(4);
                bytes[..known].copy_from_slice(&header[..known]);
                ("every length", victim, bytes)
            }
            2 => {
                let place = random.random_range(0..good.len());
                match random.random_range(0..3) {
                    0 => good[place] ^= 1 << random.random_range(0..8),
                    1 => good.truncate(place),
                    _ => good.push(0),
                }
                ("mutated", 1 - sender, good)
            }
            3 => {
                let messages = opened(&self.members[1 - sender], &good);
                let datagram = packed(&Cluster::new(CLUSTER), messages, random);
                ("without keys", 1 - sender, datagram)
            }
            4 => match number % 100 {
                4 => ("oversize", victim, noise(random, LONGEST)),
                _ => {
                    let length = DATAGRAM_MAX + random.random_range(1..=1_000);
                    ("too long", victim, noise(random, length))
                }
            },
            5 => ("replayed", 1 - sender, good),
            6 => ("reflected", sender, good),
            7 => {
                let mut messages = opened(&self.members[1 - sender], &good);
                for message in &mut messages {
                    forge(message, random);
                }
                (
                    "forged",
                    1 - sender,
                    packed(&self.members[sender], messages, random),
                )
            }
            8 => {
                // A valid tag with random frames.
                let member = &self.members[1 - victim];
                let mut bytes = [[0x6D, 1], member.signer()].concat();
                bytes.extend(noise(random, 1 + round % 1_100));
                let to = NodeId(u32::try_from(victim).expect("the node index fits in a u32"));
                bytes.extend(member.tag(&bytes, to).expect("the victim is a peer"));
                ("sealed noise", victim, bytes)
            }
            _ => {
                // The first fragment of a message that is never completed, from an arbitrary sender.
                let pick = random.next_u64();
                let message = Message {
                    from: NodeId(u32::try_from(pick % 10_000).expect("the value fits in a u32")),
                    to: Recipients::One(NodeId(
                        u32::try_from(victim).expect("the node index fits in a u32"),
                    )),
                    incarnation: 0,
                    number: pick,
                    event: pick,
                    depth: 0,
                    sent: SimTime::ZERO,
                    delay: SimDuration::ZERO,
                    body: noise(random, 2_000),
                };
                let first = packed(&self.members[1 - victim], vec![message], random);
                ("never finished", victim, first)
            }
        }
    }
}

/// Decodes the messages in a legitimate datagram.
fn opened(receiver: &Cluster, datagram: &[u8]) -> Vec<Message> {
    let mut opener = Decoder::new(receiver, &Bounds::STANDARD);
    let mut messages = Vec::new();
    let _ = opener.decode(datagram, SimTime::ZERO, |message| {
        messages.push(message.clone())
    });
    messages
}

/// Encodes the messages with the cluster's keys and returns the first datagram.
fn packed(cluster: &Cluster, messages: Vec<Message>, random: &mut ChaCha8Rng) -> Vec<u8> {
    let mut packer = Encoder::new(cluster, &Bounds::STANDARD);
    let mut first = None;
    let mut keep = |bytes: &[u8]| {
        first.get_or_insert_with(|| bytes.to_vec());
    };
    for message in messages {
        let _ = packer.push(&message, &mut keep);
    }
    packer.flush(&mut keep);
    first.unwrap_or_else(|| noise(random, 64))
}

/// Tampers with one part of a message.
fn forge(message: &mut Message, random: &mut ChaCha8Rng) {
    match random.random_range(0..8) {
        0 => message.from = NodeId(2 + message.from.0),
        1 => message.from = NodeId(u32::MAX),
        // Use the receiver as the sender.
        2 => {
            if let Recipients::One(to) = message.to {
                message.from = to;
            }
        }
        3 => message.delay = SimDuration::MAX,
        4 => message.body = noise(random, message.body.len()),
        5 => message.body.clear(),
        // An old message with invalid metadata that makes it look new.
        6 => {
            (message.number, message.event, message.depth) = (u64::MAX, u64::MAX, u32::MAX);
            message.sent = SimTime::from_nanos(u64::MAX);
            message.incarnation = u32::MAX;
        }
        _ => {
            if let Some(byte) = message.body.choose_mut(random) {
                *byte ^= 1 << random.random_range(0..8);
            }
        }
    }
}

fn is_empty(error: &io::Error) -> bool {
    // Timeouts, and errors caused by a node that has exited.
    use io::ErrorKind::{ConnectionRefused, Interrupted, TimedOut, WouldBlock};
    matches!(
        error.kind(),
        WouldBlock | TimedOut | Interrupted | ConnectionRefused
    )
}

fn send(socket: &UdpSocket, to: SocketAddr, datagram: &[u8], sent: &mut Sent) {
    if socket.send_to(datagram, to).is_ok() {
        sent.datagrams += 1;
        sent.bytes += datagram.len() as u64;
    }
}

/// Forwards traffic until the condition holds for both nodes.
fn until(
    what: &str,
    attacker: &mut Attacker,
    nodes: &mut [Node; 2],
    done: impl Fn(&Value, usize) -> bool,
) {
    let begun = Instant::now();
    loop {
        for _ in 0..20 {
            if attacker.forward() == 0 {
                attacker.pause();
            }
        }
        let figures = [0, 1].map(|node: usize| nodes[node].figures());
        let is_done = |node: usize| figures[node].as_ref().is_some_and(|now| done(now, node));
        if is_done(0) && is_done(1) {
            return;
        }
        assert!(
            begun.elapsed() < TIMEOUT && !nodes.iter_mut().any(Node::is_over),
            "{what}: {figures:?}\n{}\n{}",
            nodes[0].said(),
            nodes[1].said()
        );
    }
}

/// Sends 100,000 hostile datagrams during and after an exchange of 10,000 messages in each direction.
#[test]
fn hostile_datagrams_cause_no_delivery_response_or_memory_growth() {
    let folder = TempDir::new().expect("a temporary directory can be created");
    let keys = folder.path().join("keys");
    let made = stormglass()
        .args(["keygen", "-n", "2", "--cluster", CLUSTER])
        .arg(&keys)
        .output()
        .expect("the command can be run");
    assert!(made.status.success(), "{made:?}");
    let secret = |id: usize| folder.path().join(format!("keys/node-{id}.key"));
    let list = keys.join("peers.ron");
    let keys = fs::read_to_string(&list).expect("keygen wrote the peer list");
    let public = Peers::read(&list).expect("the peer list is valid").keys();
    let members = [0, 1].map(|id: u32| {
        let secret = SecretKey::read(&secret(id as usize)).expect("keygen wrote the secret key");
        let ring = secret.derive_keyring(CLUSTER, NodeId(id), public.as_deref().expect("keys"));
        Cluster::new(CLUSTER).with_keys(ring.expect("the keys match"))
    });
    let (mut attacker, held) = Attacker::new(members);
    let start = |id: usize| {
        let peers = folder.path().join(format!("peers-{id}.ron"));
        fs::write(&peers, attacker.peers(id, &keys)).expect("the peer list can be written");
        Node::start(id, &peers, &folder.path().join(format!("n{id}")))
    };
    drop(held);
    let mut nodes = [start(0), start(1)];

    // Datagrams sent before a node is listening are not counted.
    let begun = Instant::now();
    while nodes
        .iter()
        .any(|node| !node.said().contains(" at 127.77.0.1:"))
    {
        assert!(begun.elapsed() < TIMEOUT, "{}", nodes[0].said());
        attacker.pause();
    }

    // Attack during legitimate traffic. Wait for the first legitimate datagrams so that there is something to mutate.
    while attacker.seen.len() < 8 {
        attacker.forward();
        assert!(begun.elapsed() < TIMEOUT, "{}", nodes[0].said());
    }
    let mut with_news = 0;
    while attacker.number < BUSY {
        with_news += u64::from(attacker.forward() > 0);
        attacker.burst(true);
    }
    let took =
        |now: &Value| figure(now, "/counts/sockets/received") + figure(now, "/counts/kernel_drops");
    until(
        "waiting for all deliveries",
        &mut attacker,
        &mut nodes,
        |now, _| figure(now, "/indications") >= EACH_WAY,
    );
    let so_far = |attacker: &Attacker| [0, 1].map(|node: usize| attacker.sent[node].datagrams);
    let wanted = so_far(&attacker);
    until(
        "waiting for the nodes to read all datagrams",
        &mut attacker,
        &mut nodes,
        |now, node| took(now) >= wanted[node],
    );
    let answered = attacker.passed_bytes;

    // Replay datagrams to idle nodes. Their responses go only to each other and are no larger than the replayed
    // traffic.
    let (before, caused) = (attacker.passed_bytes, attacker.hostile_bytes);
    for _ in 0..100 {
        let (sender, datagram) = attacker
            .seen
            .choose(&mut attacker.random)
            .expect("legitimate datagrams were captured")
            .clone();
        attacker.hostile_bytes += datagram.len() as u64;
        *attacker.hostile.entry("replayed, at rest").or_default() += 1;
        let to = attacker.nodes[1 - sender];
        send(&attacker.own, to, &datagram, &mut attacker.sent[1 - sender]);
        attacker.forward();
    }
    let wanted = so_far(&attacker);
    until(
        "waiting for the nodes to read the replayed datagrams",
        &mut attacker,
        &mut nodes,
        |now, node| took(now) >= wanted[node],
    );
    let (replies, causes) = (
        attacker.passed_bytes - before,
        attacker.hostile_bytes - caused,
    );
    assert!(
        replies <= causes,
        "{causes} B of replayed datagrams caused {replies} B of responses"
    );

    // Unauthenticated datagrams cause no response and use no memory.
    let memory = [0, 1].map(|node: usize| nodes[node].resident());
    let quiet = attacker.passed;
    let end = attacker.number + IDLE;
    while attacker.number < end {
        attacker.burst(false);
        attacker.forward();
    }
    let wanted = so_far(&attacker);
    until(
        "waiting for the nodes to read the unauthenticated datagrams",
        &mut attacker,
        &mut nodes,
        |now, node| took(now) >= wanted[node],
    );
    assert_eq!(
        attacker.passed, quiet,
        "a node responded to an unauthenticated datagram"
    );
    let grown = [0, 1].map(|node: usize| nodes[node].resident().saturating_sub(memory[node]));
    assert!(
        grown.iter().all(|bytes| *bytes <= 2 << 20),
        "memory grew by {grown:?} bytes"
    );

    for node in &mut nodes {
        let status = node.end();
        assert_eq!(
            status.code(),
            Some(143),
            "the node should exit because of SIGTERM: {}",
            node.said()
        );
    }
    let mut dropped = 0;
    for (node, sent) in nodes.iter().zip(&attacker.sent) {
        let figures = node.figures().expect("the node wrote its metrics");
        let count = |path: &str| figure(&figures, &format!("/counts/{path}"));
        assert_eq!(figure(&figures, "/indications"), EACH_WAY);
        // Every datagram and every message is counted exactly once. The node itself asserts the invariants between the
        // counters.
        dropped += count("kernel_drops");
        assert_eq!(
            count("sockets/received") + count("kernel_drops"),
            sent.datagrams,
            "{figures}"
        );
        assert_eq!(
            count("sockets/received"),
            count("datagrams/datagrams") + count("sockets/truncated")
        );
        for refused in ["too_short", "too_long", "bad_magic", "bad_tag", "malformed"] {
            assert!(
                count(&format!("datagrams/{refused}")) > 0,
                "{refused}: {figures}"
            );
        }
        for refused in ["too_late", "strangers", "unreadable"] {
            assert!(
                count(&format!("messages/{refused}")) > 0,
                "{refused}: {figures}"
            );
        }
        assert!(count("sockets/truncated") > 0, "{figures}");
        assert!(
            count("table_bytes") <= Bounds::STANDARD.table_bytes_max,
            "{figures}"
        );
    }
    let collected = stormglass()
        .args(["udp", "collect", "--json", "--runs"])
        .arg(folder.path().join("runs"))
        .args([&nodes[0].folder, &nodes[1].folder])
        .args(["--peers".as_ref(), list.as_os_str()])
        .args(["--key".as_ref(), secret(0).as_os_str()])
        .args(["--key".as_ref(), secret(1).as_os_str()])
        .output()
        .expect("the command can be run");
    let run = first_run(&collected);
    assert_exactly_once(&run, "besieged");
    assert!(run["marks"]["forged_refused"]["count"].as_u64() > Some(0));
    tell(&format!(
        "{:?}; {} legitimate datagrams; legitimate traffic in {with_news} of {} polls; {dropped} dropped by the \
            kernel; {answered} B sent before going idle; {causes} B replayed to idle nodes caused {replies} B of \
            responses; memory grew by {grown:?} B",
        attacker.hostile,
        attacker.passed,
        BUSY / BURST,
    ));
}

/// Prints statistics, which are visible with `--nocapture`.
#[expect(clippy::print_stderr, reason = "the test harness captures the output")]
fn tell(text: &str) {
    eprintln!("{text}");
}
