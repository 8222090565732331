//! An atomic register that one server stores. It tolerates no crash.

use stormglass::prelude::*;
use stormglass::replication::{Atomic, Register, RegisterOperation, Reply};

/// Returns a registry with this crate's protocol and the built-in protocols.
pub fn registry() -> Registry {
    Registry::new()
        .with::<Protocol0>()
        .and(stormglass::builtin_registry())
}

/// The state of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process {
    server: NodeId,
    value: Option<Text>,
}

/// The messages that nodes send to each other.
#[payload]
pub enum Message {
    Request(RegisterOperation<Text>),
    Response(Reply<Text>),
}

impl Protocol for Process {
    type Offers = Register<Text, Atomic>;
    type Needs = Link<Message, Fifo>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(operation) => fx.send(self.server, Message::Request(operation)),
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Request(RegisterOperation::Write(value)) => {
                    self.value = Some(value.clone());
                    fx.send(from, Message::Response(Reply::Wrote(value)));
                }
                Message::Request(RegisterOperation::Read(id)) => {
                    let values = self.value.iter().cloned().collect();
                    fx.send(from, Message::Response(Reply::Value(id, values)));
                }
                Message::Response(reply) => fx.indicate(reply),
            },
        }
    }
}

/// The protocol's settings in a scenario.
#[derive(Clone, Debug, Settings)]
pub struct Protocol0 {
    /// Node that stores the value.
    #[setting(default = 0)]
    server: NodeId,
}

impl ProtocolSpec for Protocol0 {
    const INFO: ProtocolInfo = ProtocolInfo::new("Protocol0", "Atomic register on one server");
    type Port = Register<Text, Atomic>;
    type Links = Fifo;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::NO_CRASH.into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process {
            server: self.server,
            value: None,
        }
    }
}
