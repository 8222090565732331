//! A ticket dispenser: node 0 issues numbered tickets to the other nodes.

use std::collections::BTreeSet;

use stormglass::prelude::*;
use stormglass::property::*;

/// Returns the protocols that this crate defines.
pub fn registry() -> Registry {
    Registry::new().with::<TicketDispenser>()
}

/// The port: a node requests a ticket and receives its number.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Tickets;

impl Port for Tickets {
    type Request = Take;
    type Indication = Ticket;
}

#[payload]
pub struct Take;

#[payload]
pub struct Ticket(u32);

const METRICS: &[Metric] =
    &[Metric::durations("wait", "time from a ticket request to the response").of_results()];

/// The values of `do` in a workload.
#[derive(Settings)]
pub enum Operation {
    /// Request a ticket.
    Take,
}

/// The port's workload operations, properties and metrics.
impl PortSpec for Tickets {
    type Operation = Operation;

    fn request(Operation::Take: Operation) -> Take {
        Take
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        vec![
            PropertySpec::safety("distinct", "No two tickets have the same number.", |_| {
                Distinct::default()
            }),
            PropertySpec::liveness(
                "served",
                "Every ticket request eventually receives a ticket.",
                |_| served(),
            ),
        ]
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec { metrics: METRICS, observer: |_, _| Box::new(WaitTimes::default()) }]
    }
}

#[derive(Clone, Default, Hash)]
struct Distinct(BTreeSet<u32>);

impl Property<Tickets> for Distinct {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Tickets>,
    ) -> Result<(), Violation> {
        match observation {
            Observation::Indicated(node, Ticket(n)) if !self.0.insert(*n) => {
                let message = format!("node {} received duplicate ticket {n}", node.0);
                Err(Violation::new(moment, &[*node], message))
            }
            _ => Ok(()),
        }
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.0.len() as u64, "ticket")
    }
}

fn served() -> impl Checker<Tickets> {
    leads_to::<Tickets, NodeId, (), ()>(
        "request",
        (),
        |ledger, (), observation| match *observation {
            Observation::Requested(node, _) => ledger.open(node, node, Source::Volatile(node), ()),
            Observation::Indicated(node, _) => ledger.meet(&node),
            _ => (),
        },
        |unmet| format!("{} received no ticket in time", unmet.key.named()).into(),
    )
}

#[derive(Clone, Default, Hash)]
struct WaitTimes(Operations<NodeId>);

impl Property<Tickets> for WaitTimes {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Tickets>,
    ) -> Result<(), Violation> {
        self.0.observe(moment, observation);
        match *observation {
            Observation::Requested(node, _) => self.0.start(node, node, moment.at),
            Observation::Indicated(node, _) => _ = self.0.end(&node, moment, [Sample::Elapsed]),
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        CheckResult::Measured(self.0.measure([("wait", Column::Latency)], [], end))
    }
}

/// A node's protocol state. Node 0 is the dispenser, and the other nodes are its clients.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct TicketNode {
    persistent: bool,
    /// The last ticket number that this node issued or received.
    last_ticket: u32,
}

#[payload]
pub enum Message {
    Request,
    Grant(u32),
}

/// The dispenser's persistent state: the last ticket number that it issued.
#[payload]
#[derive(Default)]
pub struct LastTicket(u32);

impl Disk for LastTicket {
    type Write = LastTicket;

    fn apply(&mut self, write: LastTicket) {
        *self = write;
    }
}

impl Protocol for TicketNode {
    type Offers = Tickets;
    type Needs = Link<Message, Reliable>;
    type Timer = Never;
    type Disk = LastTicket;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.last_ticket = boot.disk.0,
            Event::Request(Take) => fx.send(NodeId(0), Message::Request),
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Request => {
                    self.last_ticket += 1;
                    if self.persistent {
                        fx.persist(LastTicket(self.last_ticket));
                    }
                    fx.send(from, Message::Grant(self.last_ticket));
                }
                Message::Grant(n) => {
                    self.last_ticket = n;
                    fx.indicate(Ticket(n));
                }
            },
        }
    }

    fn invariants() -> Vec<Invariant> {
        vec![Invariant::global::<Self>(
            "up_to_date",
            "No node holds a ticket with a higher number than the dispenser's counter.",
            |processes| {
                let tickets =
                    processes.iter().filter_map(NodeView::state).map(|node| node.last_ticket);
                match (processes[0].state(), tickets.max()) {
                    (Some(dispenser), Some(n)) if dispenser.last_ticket < n => Err(format!(
                        "the dispenser's counter is {}, but a node holds ticket {n}",
                        dispenser.last_ticket
                    )),
                    _ => Ok(()),
                }
            },
        )]
    }
}

/// The protocol's scenario settings, such as `TicketDispenser(persistent: false)`.
#[derive(Clone, Debug, Settings)]
pub struct TicketDispenser {
    /// Whether the dispenser persists its counter.
    #[setting(default = true)]
    persistent: bool,
}

impl ProtocolSpec for TicketDispenser {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "TicketDispenser",
        description: "node 0 issues numbered tickets",
        messages: MessageComplexity::Approximate("2 per ticket"),
        source: "",
        layers: &["TicketNode"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Tickets;
    type Message = Message;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        TicketNode { persistent: self.persistent, last_ticket: 0 }
    }
}
