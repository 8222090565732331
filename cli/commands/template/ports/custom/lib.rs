//! A ticket dispenser: node 0 issues numbered tickets to the other nodes.

use std::collections::BTreeSet;

use stormglass::prelude::*;

/// Returns a registry with this crate's protocol.
pub fn registry() -> Registry {
    Registry::new().with::<Protocol0>()
}

/// The requests, which are the values of `do` in a workload.
#[payload]
#[derive(Settings)]
pub enum Request {
    /// Take a ticket.
    Take,
}

/// The responses and the notifications.
#[payload]
pub enum Output {
    Ticket(u32),
    Served(NodeId),
}

#[payload]
pub enum Message {
    #[display("Ask({_0})")]
    Ask(MsgId),
    #[display("Grant({_0}, {_1})")]
    Grant(MsgId, u32),
}

/// The protocol's settings in a scenario, as in `Protocol0(persist: false)`.
#[derive(Clone, Debug, Settings)]
pub struct Options {
    /// Persist the counter of the dispenser.
    #[setting(default = true)]
    persist: bool,
}

const DISPENSER: NodeId = NodeId(0);

/// The state of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Protocol0 {
    last_ticket: u32,
    pending: BTreeSet<MsgId>,
}

#[defaults]
impl Node for Protocol0 {
    const INFO: ProtocolInfo = ProtocolInfo::new("Protocol0", "A ticket dispenser");
    type Message = Message;
    type Links = FairLoss;
    type Port = Interface<Request, Output>;
    type Timer = MsgId;
    type Disk = Persisted<u32>;
    type Settings = Options;

    fn start(Persisted(last_ticket): Persisted<u32>, _cx: &Context<Self>) -> Self {
        Self {
            last_ticket,
            pending: BTreeSet::new(),
        }
    }

    fn on_request(&mut self, Request::Take: Request, cx: &Context<Self>) {
        let id = cx.unique_id();
        self.pending.insert(id);
        self.on_timer(id, cx);
    }

    /// Asks for a ticket, and sets the timer that retries.
    fn on_timer(&mut self, id: MsgId, cx: &Context<Self>) {
        cx.send(DISPENSER, Message::Ask(id));
        cx.arm(id, SimDuration::from_millis(50));
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Context<Self>) {
        match message {
            Message::Ask(id) => {
                self.last_ticket += 1;
                if cx.settings().persist {
                    cx.persist(self.last_ticket);
                }
                cx.notify(Output::Served(from));
                cx.send(from, Message::Grant(id, self.last_ticket));
            }
            Message::Grant(id, number) => {
                if self.pending.remove(&id) {
                    cx.disarm(id);
                    cx.respond(Request::Take, Output::Ticket(number));
                }
            }
        }
    }

    fn fault_assumptions(_options: &Options, _nodes: u32) -> FaultAssumptions {
        FaultTolerance::ALL_RESTART.into()
    }

    fn properties(_options: &Options, properties: &mut Properties<Self::Port>) {
        properties.safety(
            "distinct",
            "No two tickets have the same number.",
            BTreeSet::new(),
            |seen, event, check| {
                if let Indicated(_, Response(_, Output::Ticket(n))) = event {
                    check.assert(seen.insert(*n), format_args!("ticket {n} was issued twice"));
                }
            },
        );
        properties.liveness(
            "served",
            "The dispenser serves every node that asks.",
            (),
            |(), event, pending| match event {
                Requested(node, _) => pending.require(DISPENSER, Output::Served(node)),
                Indicated(node, Notification(output)) => pending.meet(node, output.clone()),
                _ => (),
            },
        );
    }
}
