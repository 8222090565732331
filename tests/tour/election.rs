use stormglass::prelude::*;

#[payload]
pub enum Message {
    Election(NodeId),
    Elected(NodeId),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Ring(Option<NodeId>);

#[defaults]
impl Node for Ring {
    const INFO: ProtocolInfo = ProtocolInfo::new("Ring", "leader election on a ring");
    type Message = Message;
    type Links = Reliable;

    fn start(_disk: (), cx: &Context<Self>) -> Self {
        cx.send(next(cx), Message::Election(cx.me()));
        Ring(None)
    }

    fn on_message(&mut self, _from: NodeId, message: Message, cx: &Context<Self>) {
        match message {
            Message::Election(id) if id == cx.me() => self.on_message(id, Message::Elected(id), cx),
            Message::Election(id) if id > cx.me() => cx.send(next(cx), message),
            Message::Elected(id) if self.0.replace(id).is_none() => cx.send(next(cx), message),
            _ => (),
        }
    }

    fn invariants(invariants: &mut Invariants<Self>) {
        invariants.always("highest_wins", "Only the highest ID is elected.", |all| {
            let mut leaders = all.states().filter_map(|Ring(leader)| *leader);
            leaders.all(|leader| leader == NodeId(all.nodes() - 1))
        });
    }
}

fn next(cx: &Context<Ring>) -> NodeId {
    NodeId((cx.me().0 + 1) % cx.nodes())
}
