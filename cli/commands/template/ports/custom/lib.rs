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
enum Message {
    #[display("Ask({_0})")]
    Ask(MsgId),
    #[display("Grant({_0}, {_1})")]
    Grant(MsgId, u32),
}

const DISPENSER: NodeId = NodeId(0);

/// The state of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Process {
    persists: bool,
    last_ticket: u32,
    ids: MsgIdGenerator,
    pending: BTreeSet<MsgId>,
}

impl Protocol for Process {
    type Offers = Interface<Request, Output>;
    type Needs = Link<Message, FairLoss>;
    type Timer = MsgId;
    type Disk = Persisted<u32>;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.last_ticket = boot.disk.0;
                self.ids.boot(boot.incarnation);
            }
            Event::Request(Request::Take) => {
                let id = self.ids.next(fx.me());
                self.pending.insert(id);
                ask(id, fx);
            }
            Event::Timer(id) => ask(id, fx),
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Ask(id) => {
                    self.last_ticket += 1;
                    if self.persists {
                        fx.persist(self.last_ticket);
                    }
                    fx.notify(Output::Served(from));
                    fx.send(from, Message::Grant(id, self.last_ticket));
                }
                Message::Grant(id, number) => {
                    if self.pending.remove(&id) {
                        fx.disarm(id);
                        fx.respond(Request::Take, Output::Ticket(number));
                    }
                }
            },
        }
    }
}

/// Asks for a ticket, and sets the timer that retries.
fn ask(id: MsgId, fx: &mut impl Effects<Process>) {
    fx.send(DISPENSER, Message::Ask(id));
    fx.arm(id, SimDuration::from_millis(50));
}

/// The protocol's settings in a scenario, as in `Protocol0(persist: false)`.
#[derive(Clone, Debug, Settings)]
pub struct Protocol0 {
    /// Persist the counter of the dispenser.
    #[setting(default = true)]
    persist: bool,
}

impl ProtocolSpec for Protocol0 {
    const INFO: ProtocolInfo = ProtocolInfo::new("Protocol0", "A ticket dispenser");
    type Port = Interface<Request, Output>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process {
            persists: self.persist,
            ..Process::default()
        }
    }

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::ALL_RESTART.into()
    }

    fn properties(&self, properties: &mut Properties<Self::Port>) {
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
