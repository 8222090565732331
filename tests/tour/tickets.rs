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

const WAITS: &[Metric] = &[Metric::durations(
    "wait",
    "time from asking for a ticket to getting it",
)];

/// What scenarios know of the port.
impl PortSpec for Tickets {
    const OPERATIONS: &'static [&'static str] = &["Take"];

    fn read(operation: &mut Fields<'_>) -> Option<Take> {
        (operation.name() == "Take").then_some(Take)
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        vec![
            PropertySpec::safety("distinct", "No two tickets have the same number.", |_| {
                Distinct::default()
            }),
            PropertySpec::liveness("served", "Whoever asks for a ticket gets one.", |_| {
                Served::default()
            }),
        ]
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: WAITS,
            observer: |_, _| Box::new(Waits::default()),
        }]
    }
}

#[derive(Clone, Default, Hash)]
struct Distinct(BTreeSet<u32>);

impl Property<Tickets> for Distinct {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Tickets>,
    ) -> Result<(), Violation> {
        match fact {
            Observation::Indicated(node, Ticket(n)) if !self.0.insert(*n) => {
                let what = format!("node {} got ticket {n}, which another had", node.0);
                Err(Violation::new(moment, &[*node], what))
            }
            _ => Ok(()),
        }
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.0.len() as u64, "ticket")
    }
}

#[derive(Clone, Default, Hash)]
struct Served {
    customers: Obligations<NodeId>,
    tickets: u64,
}

impl Property<Tickets> for Served {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Tickets>,
    ) -> Result<(), Violation> {
        match *fact {
            Observation::Requested(node, _) => self.customers.add(node, moment, node, ()),
            Observation::Indicated(node, _) => {
                self.customers.discharge(&node, moment);
                self.tickets += 1;
            }
            // Who crashes has forgotten that it asked.
            Observation::Crashed(node)
            | Observation::Byzantine(node)
            | Observation::Excluded(node) => self.customers.cancel_for_node(node),
            Observation::Omitted(node) => self.customers.exempt(node),
            Observation::Disrupted(until) => self.customers.suspend(moment, until),
            Observation::Recovered(_) | Observation::Healed | Observation::Away(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.tickets, "ticket");
        self.customers
            .finish(end, "customer", held, |node, _, fate| {
                format!(
                    "node {} {}",
                    node.0,
                    fate.describe("got a ticket", "got no ticket")
                )
            })
    }
}

#[derive(Clone, Default, Hash)]
struct Waits {
    asked: BTreeMap<NodeId, SimTime>,
    times: Histogram,
}

impl Property<Tickets> for Waits {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Tickets>,
    ) -> Result<(), Violation> {
        match fact {
            Observation::Requested(node, _) => {
                self.asked.insert(*node, moment.at);
            }
            Observation::Indicated(node, _) => {
                if let Some(asked) = self.asked.remove(node) {
                    self.times.add(asked, moment);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Measured(vec![Measurement {
            name: "wait",
            value: MeasuredValue::Durations(self.times.clone()),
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
        vec![Invariant::global::<Self>(
            "up_to_date",
            "The dispenser knows of every ticket that somebody has.",
            |processes| {
                let last = processes
                    .iter()
                    .filter_map(NodeView::state)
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

impl ProtocolSpec for TicketDispenser {
    const ABOUT: ProtocolInfo = ProtocolInfo {
        name: "TicketDispenser",
        description: "node 0 hands out numbers",
        messages: MessageComplexity::Approximate("2 a ticket"),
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
