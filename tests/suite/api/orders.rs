//! A service with keys, timers and a disk, whose reports the tests read.

use std::collections::BTreeSet;

use stormglass::prelude::*;

const PATIENCE: SimDuration = SimDuration::from_millis(100);

/// An ID that prints like the number of an attempt.
#[payload(Copy)]
#[display("{_0}")]
pub struct Plain(u32);

#[payload(Copy)]
#[display("order-{}", number.0)]
pub struct Order {
    number: Plain,
}

#[payload]
#[derive(Settings)]
pub enum Request {
    /// Place an order.
    Place {
        /// Its number.
        number: u32,
    },
    /// Give up on all orders.
    Abandon,
}

#[payload]
pub enum Output {
    Placed(Order),
    Ended(Order),
}

#[payload]
pub enum Message {
    Ship { orders: Vec<Order>, attempt: u32 },
    Shipped(Order),
}

#[payload(Copy)]
pub struct Retry(Order, u32);

#[derive(Clone, Debug, Settings)]
pub struct Options {
    /// The order that the warehouse ignores.
    ignored: Option<u32>,
    /// The number of attempts for each order.
    #[setting(default = 1000)]
    attempts: u32,
}

/// Node 0 is the shop, and the last node is the warehouse. It declares no roles.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Orders {
    orders: BTreeSet<Order>,
}

fn ship(order: Order, attempt: u32, cx: &Context<Orders>) {
    if cx.nodes() > 1 {
        cx.send(NodeId(cx.nodes() - 1), Message::Ship { orders: vec![order], attempt });
    }
    if attempt < cx.settings().attempts {
        cx.arm(Retry(order, attempt), PATIENCE);
    }
}

#[defaults]
impl Node for Orders {
    const INFO: ProtocolInfo = ProtocolInfo::new("Orders", "a shop and its warehouse");
    type Message = Message;
    type Links = FairLoss;
    type Port = Interface<Request, Output>;
    type Timer = Retry;
    type Disk = Appended<Order>;
    type Settings = Options;

    fn start(disk: Appended<Order>, _: &Context<Self>) -> Self {
        Orders { orders: disk.0.into_iter().collect() }
    }

    fn on_request(&mut self, request: Request, cx: &Context<Self>) {
        if let Request::Place { number } = request {
            let order = Order { number: Plain(number) };
            self.orders.insert(order);
            cx.respond(request, Output::Placed(order));
            return ship(order, 1, cx);
        }
        for order in std::mem::take(&mut self.orders) {
            cx.notify(Output::Ended(order));
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Context<Self>) {
        match message {
            Message::Ship { orders, .. } if Some(orders[0].number.0) != cx.settings().ignored => {
                if self.orders.insert(orders[0]) {
                    cx.persist(orders[0]);
                }
                cx.send(from, Message::Shipped(orders[0]));
            }
            Message::Shipped(order) if self.orders.remove(&order) => {
                cx.notify(Output::Ended(order))
            }
            _ => (),
        }
    }

    fn on_timer(&mut self, Retry(order, attempt): Retry, cx: &Context<Self>) {
        if self.orders.contains(&order) {
            ship(order, attempt + 1, cx);
        }
    }

    fn properties(_: &Options, list: &mut Properties<Self::Port>) {
        list.liveness("order_ends", "Every order ends.", (), |(), event, orders| match event {
            Indicated(node, Response(_, Output::Placed(order))) => {
                orders.require(node, order.number)
            }
            Indicated(node, Notification(Output::Ended(order))) => orders.meet(node, order.number),
            _ => (),
        });
        let text = "No order is placed twice.";
        list.safety("placed_once", text, BTreeSet::new(), |placed, event, check| {
            if let Indicated(_, Response(_, Output::Placed(order))) = event {
                check.assert(placed.insert(*order), format!("{} twice", Output::Placed(*order)));
            }
        });
    }
}
