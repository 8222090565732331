//! Consensus with a fixed leader, which decides the first proposal that it receives. It tolerates no crash.

use stormglass::consensus::{Consensus, Decide, Propose, Uniform};
use stormglass::prelude::*;

/// Returns a registry with this crate's protocol and the built-in protocols.
pub fn registry() -> Registry {
    Registry::new()
        .with::<Protocol0>()
        .and(stormglass::builtin_registry())
}

/// The state of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process {
    leader: NodeId,
    has_chosen: bool,
}

/// The messages that nodes send to each other.
#[payload]
pub enum Message {
    Proposal(Text),
    Decision(Text),
}

impl Protocol for Process {
    type Offers = Consensus<Text, Uniform>;
    type Needs = Link<Message, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Propose(value)) => fx.send(self.leader, Message::Proposal(value)),
            Event::Indication(Arrival { msg, .. }) => match msg {
                Message::Proposal(_) if self.has_chosen => (),
                Message::Proposal(value) => {
                    self.has_chosen = true;
                    fx.send(Group::All, Message::Decision(value));
                }
                Message::Decision(value) => fx.indicate(Decide(value)),
            },
            Event::Timer(never) => match never {},
        }
    }
}

/// The protocol's settings in a scenario.
#[derive(Clone, Debug, Settings)]
pub struct Protocol0 {
    /// Node that chooses the value.
    #[setting(default = 0)]
    leader: NodeId,
}

impl ProtocolSpec for Protocol0 {
    const INFO: ProtocolInfo = ProtocolInfo::new("Protocol0", "Consensus with a fixed leader");
    type Port = Consensus<Text, Uniform>;
    type Message = Message;
    type Links = Reliable;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::NO_CRASH.into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process {
            leader: self.leader,
            has_chosen: false,
        }
    }
}
