//! Chang-Roberts leader election on a ring.

use stormglass::prelude::*;

#[payload]
#[derive(Settings)]
pub enum Request {
    /// Start an election.
    Elect,
}

#[payload]
enum Message {
    Candidate(NodeId),
    Elected(NodeId),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Process {
    participant: bool,
}

impl Protocol for Process {
    type Offers = Interface<Request, NodeId>;
    type Needs = Link<Message, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let next = NodeId((me.0 + 1) % fx.nodes());
        match event {
            Event::Request(Request::Elect) if !self.participant => {
                self.participant = true;
                fx.send(next, Message::Candidate(me));
            }
            Event::Indication(Arrival { msg, .. }) => match msg {
                Message::Candidate(id) if id == me => fx.send(next, Message::Elected(me)),
                Message::Candidate(id) if id > me || !self.participant => {
                    self.participant = true;
                    fx.send(next, Message::Candidate(id.max(me)));
                }
                Message::Candidate(_) => (),
                Message::Elected(id) => {
                    self.participant = false;
                    fx.notify(id);
                    if id != me {
                        fx.send(next, Message::Elected(id));
                    }
                }
            },
            _ => (),
        }
    }
}

#[derive(Clone, Debug, Settings)]
pub struct ChangRoberts {}

impl ProtocolSpec for ChangRoberts {
    const INFO: ProtocolInfo = ProtocolInfo::new("ChangRoberts", "leader election on a ring");
    type Port = Interface<Request, NodeId>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process::default()
    }

    fn properties(&self, properties: &mut Properties<Self::Port>) {
        let description = "All nodes name the same leader.";
        properties.safety("one_leader", description, None, |first, event, check| {
            if let Indicated(_, &Notification(new)) = event {
                check.assert(*first.get_or_insert(new) == new, "there are two leaders");
            }
        });
        let description = "A node that starts an election learns the leader.";
        properties.liveness("elected", description, (), |(), event, pending| match event {
            Requested(node, _) => pending.require(node, "a leader"),
            Indicated(node, _) => pending.meet(node, "a leader"),
            _ => (),
        });
    }
}
