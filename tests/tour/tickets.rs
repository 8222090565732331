//! Tickets with numbers, as at a counter: node 0 hands them out.

use std::collections::{BTreeMap, BTreeSet};

use stormglass::prelude::*;
use stormglass::property::*;

/// The protocols of this crate.
pub fn registry() -> Registry {
    Registry::new().with::<TicketDispenser>()
}

/// The port: one asks for a ticket, and gets its number.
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

const WAITS: &[Metric] = &[Metric::times(
    "wait",
    "time from asking for a ticket to getting it",
)];

/// What scenarios know of the port.
impl Family for Tickets {
    const OPERATIONS: &'static [&'static str] = &["Take"];

    fn read(operation: &mut Fields<'_>) -> Option<Take> {
        (operation.name() == "Take").then_some(Take)
    }

    fn properties() -> Vec<Judge<Self>> {
        vec![
            Judge::safety("distinct", "No two tickets have the same number.", |_| {
                Distinct::default()
            }),
            Judge::liveness("served", "Whoever asks for a ticket gets one.", |_| {
                Served::default()
            }),
        ]
    }

    fn observers() -> Vec<Observer<Self>> {
        vec![Observer {
            metrics: WAITS,
            observer: |_, _| Box::new(Waits::default()),
        }]
    }
}

#[derive(Clone, Default, Hash)]
struct Distinct(BTreeSet<u32>);

impl Property<Tickets> for Distinct {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Tickets>) -> Result<(), Violation> {
        match fact {
            Fact::Indicated(node, Ticket(n)) if !self.0.insert(*n) => {
                let what = format!("node {} got ticket {n}, which another had", node.0);
                Err(Violation::new(moment, &[*node], what))
            }
            _ => Ok(()),
        }
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.0.len() as u64, "ticket")
    }
}

#[derive(Clone, Default, Hash)]
struct Served {
    customers: Obligations<NodeId>,
    tickets: u64,
}

impl Property<Tickets> for Served {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Tickets>) -> Result<(), Violation> {
        match *fact {
            Fact::Requested(node, _) => self.customers.owe(node, moment, node, ()),
            Fact::Indicated(node, _) => {
                self.customers.discharge(&node, moment);
                self.tickets += 1;
            }
            // Who crashes has forgotten that it asked.
            Fact::Crashed(node) | Fact::Failed(node) | Fact::Excused(node) => {
                self.customers.forgive(node)
            }
            Fact::Omitted(node) => self.customers.exempt(node),
            Fact::Disrupted(until) => self.customers.suspend(moment, until),
            Fact::Recovered(_) | Fact::Healed | Fact::Away(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let held = Finding::held(self.tickets, "ticket");
        self.customers
            .settle(end, "customer", held, |node, _, fate| {
                format!(
                    "node {} {}",
                    node.0,
                    fate.told("got a ticket", "got no ticket")
                )
            })
    }
}

#[derive(Clone, Default, Hash)]
struct Waits {
    asked: BTreeMap<NodeId, SimTime>,
    times: Distribution,
}

impl Property<Tickets> for Waits {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Tickets>) -> Result<(), Violation> {
        match fact {
            Fact::Requested(node, _) => {
                self.asked.insert(*node, moment.at);
            }
            Fact::Indicated(node, _) => {
                if let Some(asked) = self.asked.remove(node) {
                    self.times.add(asked, moment);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::Measured(vec![Measure {
            name: "wait",
            quantity: Quantity::Times(self.times.clone()),
        }])
    }
}

/// One process. Node 0 is the dispenser.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Customer {
    stores: bool,
    /// The last number that the dispenser has given, or that this process has got.
    last: u32,
}

#[payload]
pub enum Message {
    Ask,
    Give(u32),
}

/// What the dispenser must not forget.
#[payload]
#[derive(Default)]
pub struct Last(u32);

impl Disk for Last {
    type Write = Last;

    fn apply(&mut self, last: Last) {
        *self = last;
    }
}

impl Protocol for Customer {
    type Offers = Tickets;
    type Needs = Link<Message, Perfect>;
    type Timer = Never;
    type Disk = Last;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.last = boot.disk.0,
            Event::Request(Take) => fx.send(NodeId(0), Message::Ask),
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Ask => {
                    self.last += 1;
                    if self.stores {
                        fx.persist(Last(self.last));
                    }
                    fx.send(from, Message::Give(self.last));
                }
                Message::Give(n) => {
                    self.last = n;
                    fx.indicate(Ticket(n));
                }
            },
            Event::Timer(never) => match never {},
        }
    }

    fn invariants() -> Vec<Invariant> {
        vec![Invariant::of_states::<Self>(
            "up_to_date",
            "The dispenser knows of every ticket that somebody has.",
            |processes| {
                let last = processes
                    .iter()
                    .filter_map(Process::state)
                    .map(|it| it.last);
                match (processes[0].state(), last.max()) {
                    (Some(dispenser), Some(n)) if dispenser.last < n => Err(format!(
                        "the dispenser goes on after {}, and somebody has ticket {n}",
                        dispenser.last
                    )),
                    _ => Ok(()),
                }
            },
        )]
    }
}

/// What a scenario says of it: `TicketDispenser(stores: false)`.
#[derive(Clone, Debug)]
pub struct TicketDispenser {
    stores: bool,
}

impl Recipe for TicketDispenser {
    const ABOUT: About = About {
        name: "TicketDispenser",
        what: "node 0 hands out numbers",
        messages: Messages::About("2 a ticket"),
        source: "",
        layers: &["Customer"],
    };
    type Port = Tickets;
    type Message = Message;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "the dispenser keeps the last number on its disk";
        TicketDispenser {
            stores: args.field("stores", flag().or(true), doc),
        }
    }

    fn layers(self, _: NodeId) -> impl Protocol<Offers = Tickets, Needs = Link<Message, Perfect>> {
        Customer {
            stores: self.stores,
            last: 0,
        }
    }
}
