//! An atomic register that one server stores. It tolerates no crash.

use stormglass::prelude::*;
use stormglass::replication::{Atomic, Register, RegisterOperation, Reply};

/// Returns a registry with this crate's protocol and the built-in protocols.
pub fn registry() -> Registry {
    Registry::new()
        .with::<Protocol0>()
        .and(stormglass::builtin_registry())
}

/// The messages that nodes send to each other.
#[payload]
pub enum Message {
    Request(RegisterOperation<Text>),
    Response(Reply<Text>),
}

/// The protocol's settings in a scenario.
#[derive(Clone, Debug, Settings)]
pub struct Options {
    /// Node that stores the value.
    #[setting(default = 0)]
    server: NodeId,
}

/// The state of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Protocol0 {
    value: Option<Text>,
}

#[defaults]
impl Node for Protocol0 {
    const INFO: ProtocolInfo = ProtocolInfo::new("Protocol0", "Atomic register on one server");
    type Message = Message;
    type Links = Fifo;
    type Port = Register<Text, Atomic>;
    type Settings = Options;

    fn start(_disk: (), _cx: &Context<Self>) -> Self {
        Self { value: None }
    }

    fn on_request(&mut self, operation: RegisterOperation<Text>, cx: &Context<Self>) {
        cx.send(cx.settings().server, Message::Request(operation));
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Context<Self>) {
        match message {
            Message::Request(RegisterOperation::Write(value)) => {
                self.value = Some(value.clone());
                cx.send(from, Message::Response(Reply::Wrote(value)));
            }
            Message::Request(RegisterOperation::Read(id)) => {
                let values = self.value.iter().cloned().collect();
                cx.send(from, Message::Response(Reply::Value(id, values)));
            }
            Message::Response(reply) => cx.indicate(reply),
        }
    }

    fn fault_assumptions(_options: &Options, _nodes: u32) -> FaultAssumptions {
        FaultTolerance::NO_CRASH.into()
    }
}
