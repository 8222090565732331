//! Runs a custom protocol over UDP. The program hosts two nodes, and one sends a message to the
//! other.
//!
//! `cargo run --example embed`

use std::error::Error;
use std::io::Write;
use std::net::UdpSocket;

use stormglass::links::{ReliableLink, RetransmissionConfig};
use stormglass::prelude::*;
use stormglass::udp::{self, Peer, Peers};

/// A protocol that multicasts each request to the other nodes and delivers every message that it
/// receives. It runs over a reliable link.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Chat;

/// The port: a request sends a string, and an indication delivers one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ChatPort;

impl Port for ChatPort {
    type Request = Text;
    type Indication = Arrival<Text>;
}

#[defaults]
impl Node for Chat {
    const INFO: ProtocolInfo = ProtocolInfo::new("Chat", "a chat among all nodes");
    type Message = Text;
    type Links = Reliable;
    type Port = ChatPort;

    fn start(_disk: (), _cx: &Context<Self>) -> Self {
        Chat
    }

    fn on_request(&mut self, text: Text, cx: &Context<Self>) {
        cx.send(Group::Others, text);
    }

    fn on_message(&mut self, from: NodeId, msg: Text, cx: &Context<Self>) {
        cx.indicate(Arrival { from, msg });
    }
}

/// Builds a node's protocol stack: the chat protocol over a reliable link.
fn chat(node: NodeId) -> impl NetworkStack<Offers = ChatPort> {
    Chat::protocol((), node).over(ReliableLink::new(RetransmissionConfig::default()))
}

/// Starts two nodes, sends one message, and prints the message counts.
pub fn main() -> Result<(), Box<dyn Error>> {
    // Use two free ports on this host. A real deployment would call
    // `Peers::read(Path::new("peers.ron"))?`.
    let peers = local_peers()?;

    let node0 = udp::host(NodeId(0), &peers, |context| chat(context.me))?;
    let mut node1 = udp::host(NodeId(1), &peers, |context| chat(context.me))?;

    node0.request(&Text::from("hello"))?;
    let mut out = std::io::stdout();
    if let Some(arrival) = node1.indications().next() {
        writeln!(out, "node 1 received {arrival}")?;
    }

    // Each node keeps running until its last messages are acknowledged.
    let node0 = node0.stop()?.stats;
    let node1 = node1.stop()?.stats;
    writeln!(
        out,
        "node 0 sent {} messages, node 1 sent {}",
        node0.messages.sent, node1.messages.sent
    )?;
    Ok(())
}

/// Returns a peer list with two free ports on the loopback interface.
fn local_peers() -> Result<Peers, Box<dyn Error>> {
    let sockets = [UdpSocket::bind("127.0.0.1:0")?, UdpSocket::bind("127.0.0.1:0")?];
    let mut peers = Vec::new();
    for (id, socket) in (0..).map(NodeId).zip(&sockets) {
        let address = socket.local_addr()?;
        peers.push(Peer { id, address, key: None });
    }
    Ok(Peers::new("hello", None, &peers)?)
}
