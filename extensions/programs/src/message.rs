//! The messages that external nodes exchange.

use std::fmt;

use hosted_rust::{Context, StateMachine};
use kernel::id::NodeId;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The names of Maelstrom's services.
pub(crate) const SERVICES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

/// A message on the simulated network.
#[derive(Clone, Serialize, Deserialize)]
pub struct Message {
    /// The name of the sender. A node that forwards a request keeps the name of the client.
    pub src: String,
    /// The name of the receiver: a node, a service or a client.
    pub dest: String,
    /// The body, as the JSON object that the sender wrote.
    pub body: String,
}

impl Message {
    /// Sends the message to a node. Maelstrom does not count a client's messages as traffic between
    /// the servers, so a mark sets them apart.
    pub(crate) fn send<M: StateMachine<Message = Message>>(self, to: NodeId, cx: &Context<M>) {
        if parse_client(&self.src).or(parse_client(&self.dest)).is_some() {
            cx.mark("client_message_relayed");
        }
        cx.send(to, self);
    }
}

/// Formats the type of the message, followed by its other fields: `gossip values:[1,2] msg_id:7`.
impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut body: Map<String, Value> = serde_json::from_str(&self.body).unwrap_or_default();
        let kind = body.remove("type");
        f.write_str(kind.as_ref().and_then(Value::as_str).unwrap_or("untyped"))?;
        for name in [&self.src, &self.dest].into_iter().filter(|name| !name.starts_with('n')) {
            write!(f, " ({name})")?;
        }
        // Traces truncate the text, so the least informative fields come last.
        let ids = ["in_reply_to", "msg_id"].map(|name| body.remove_entry(name));
        for (name, value) in body.into_iter().chain(ids.into_iter().flatten()) {
            write!(f, " {name}:{value}")?;
        }
        Ok(())
    }
}

/// Parses a name such as `n3`, if it is below `count`.
pub fn parse_node(name: &str, count: u32) -> Option<NodeId> {
    let node = NodeId(name.strip_prefix('n')?.parse().ok()?);
    (node.0 < count && node.to_string() == name).then_some(node)
}

/// Parses the name of a client, such as `c3`.
pub fn parse_client(name: &str) -> Option<u64> {
    name.strip_prefix('c')?.parse().ok()
}
