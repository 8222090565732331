//! Operates a cluster of real processes: a kill, a restart, a new node and a rolling upgrade.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};
use std::{fs, thread};

const FIRST: &str = env!("CARGO_BIN_EXE_service-1");
const SECOND: &str = env!("CARGO_BIN_EXE_service-2");

/// A process, which is killed when it is dropped.
struct Node {
    process: Child,
    client: BufReader<TcpStream>,
}

impl Node {
    fn start(binary: &str, id: usize, peers: &Path, flags: &[&str]) -> Node {
        let mut command = Command::new(binary);
        command.arg(id.to_string()).arg(peers).arg(peers.parent().unwrap()).args(flags);
        let mut process = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut address = String::new();
        BufReader::new(process.stdout.take().unwrap()).read_line(&mut address).unwrap();
        let client = BufReader::new(TcpStream::connect(address.trim()).unwrap());
        Node { process, client }
    }

    fn ask(&mut self, command: &str) -> String {
        self.client.get_mut().write_all(format!("{command}\n").as_bytes()).unwrap();
        let mut reply = String::new();
        self.client.read_line(&mut reply).unwrap();
        reply.trim().to_owned()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

struct Cluster {
    nodes: Vec<Node>,
    acknowledged: BTreeSet<String>,
}

impl Cluster {
    fn add_at_every_node(&mut self) {
        for node in &mut self.nodes {
            let text = format!("t{}", self.acknowledged.len());
            assert_eq!(node.ask(&format!("add {text}")), "ok");
            self.acknowledged.insert(text);
        }
    }

    /// Kills a node right after it has acknowledged a text, and starts it again.
    fn replace(&mut self, id: usize, binary: &str, peers: &Path) {
        self.add_at_every_node();
        self.nodes.remove(id);
        self.add_at_every_node();
        self.nodes.insert(id, Node::start(binary, id, peers, &[]));
    }

    fn await_all_texts(&mut self) {
        let expected = Vec::from_iter(self.acknowledged.clone()).join(" ");
        let start = Instant::now();
        for node in &mut self.nodes {
            while node.ask("list") != expected {
                assert!(start.elapsed() < Duration::from_secs(60), "{}", node.ask("list"));
                thread::sleep(Duration::from_millis(20));
            }
        }
    }
}

/// Writes a list of four peers, of which only the first ones have addresses.
fn write_peers(path: PathBuf, addresses: &[SocketAddr]) -> PathBuf {
    let peer = |id: usize| match addresses.get(id) {
        Some(address) => format!(r#"(id: {id}, address: "{address}")"#),
        None => format!("(id: {id})"),
    };
    let peers = Vec::from_iter((0..4).map(peer)).join(", ");
    fs::write(&path, format!(r#"(cluster: "store", peers: [{peers}])"#)).unwrap();
    path
}

fn recordings(directory: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).unwrap().map(|it| it.unwrap().path());
    paths.filter(|it| it.extension().is_some_and(|it| it == "recording")).collect()
}

fn collect(directory: &Path, recordings: &[PathBuf]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_simulator"));
    command.args(["udp", "collect", "--scenario", "scenarios/store.ron", "--runs-dir"]);
    command.arg(directory.join("runs")).args(recordings).output().unwrap()
}

#[test]
fn no_acknowledged_text_is_lost() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let sockets = [(); 4].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
    let addresses = sockets.map(|it| it.local_addr().unwrap());
    let three = write_peers(directory.join("three.ron"), &addresses[..3]);
    let four = write_peers(directory.join("four.ron"), &addresses);

    let nodes = (0..3).map(|id| Node::start(FIRST, id, &three, &["--fresh"])).collect();
    let mut cluster = Cluster { nodes, acknowledged: BTreeSet::new() };
    cluster.replace(1, FIRST, &three);
    cluster.await_all_texts();

    for node in &mut cluster.nodes {
        assert_eq!(node.ask(&format!("peer 3 {}", addresses[3])), "ok");
    }
    cluster.nodes.push(Node::start(FIRST, 3, &four, &["--fresh"]));
    cluster.add_at_every_node();
    cluster.await_all_texts();

    let first_release = recordings(directory);
    for id in 0..4 {
        cluster.nodes.remove(id);
        cluster.nodes.insert(id, Node::start(SECOND, id, &four, &[]));
        // The old nodes must hear the new one first. A text right before that would still be open
        // where the first release's recordings end.
        thread::sleep(Duration::from_secs(1));
        cluster.add_at_every_node();
    }
    cluster.await_all_texts();
    drop(cluster);

    let before = collect(directory, &first_release);
    let report = String::from_utf8_lossy(&before.stdout);
    println!("{report}{}", String::from_utf8_lossy(&before.stderr));
    assert!(before.status.success() && report.contains("only until"));
    let whole = collect(directory, &recordings(directory));
    let error = String::from_utf8_lossy(&whole.stderr);
    assert!(error.contains("recorded by another version of the protocol"), "{error}");
}
