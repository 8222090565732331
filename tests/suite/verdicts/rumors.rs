//! A user's protocol with an obligation of the system, and with liveness on its state.

use std::collections::BTreeSet;

use stormglass::prelude::*;

#[payload]
#[derive(Settings)]
pub enum Request {
    /// Tell the other nodes a rumor.
    Spread {
        /// The number of the rumor.
        rumor: u32,
    },
}

#[payload]
pub enum Output {
    Accepted(u32),
    /// The node that is responsible for a rumor has heard it.
    Heard(u32),
    /// The new value of the predicate `rested`, which the reference reads from here.
    Rested(bool),
}

#[payload]
pub struct Rumor(u32);

#[payload(Copy)]
pub struct Rest;

/// Each rumor keeps a node busy for a while, and every fourth one forever.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Rumors {
    is_rested: bool,
}

#[defaults]
impl Node for Rumors {
    const INFO: ProtocolInfo = ProtocolInfo::new("Rumors", "rumors that tire their listeners");
    type Message = Rumor;
    type Links = FairLoss;
    type Port = Interface<Request, Output>;
    type Timer = Rest;

    fn start(_disk: (), cx: &Context<Self>) -> Self {
        cx.notify(Output::Rested(false));
        cx.arm(Rest, SimDuration::from_millis(7));
        Rumors { is_rested: false }
    }

    fn on_request(&mut self, request: Request, cx: &Context<Self>) {
        let Request::Spread { rumor } = request;
        cx.respond(request, Output::Accepted(rumor));
        cx.send(Group::All, Rumor(rumor));
    }

    fn on_message(&mut self, _from: NodeId, Rumor(rumor): Rumor, cx: &Context<Self>) {
        self.is_rested = false;
        cx.notify(Output::Rested(false));
        let is_responsible = rumor % cx.nodes() == cx.me().0;
        if is_responsible {
            cx.notify(Output::Heard(rumor));
        }
        if is_responsible && rumor % 4 == 3 {
            cx.disarm(Rest);
        } else {
            cx.arm(Rest, SimDuration::from_millis(11));
        }
    }

    fn on_timer(&mut self, Rest: Rest, cx: &Context<Self>) {
        self.is_rested = true;
        cx.notify(Output::Rested(true));
    }

    fn invariants(invariants: &mut Invariants<Self>) {
        invariants.eventually("rested", "The node is at rest.", |node, _| node.is_rested);
        let description = "No node sends a rumor twice.";
        invariants.sends(
            "sent_once",
            description,
            BTreeSet::new(),
            |sent, from, _, rumor, check| {
                check.assert(sent.insert((from, rumor.0)), "a rumor was repeated");
            },
        );
        let has_started = |all: &Cluster<Self>| all.monotonic(NodeId(0)) >= LocalTime::default();
        invariants.always("clock_runs", "A clock is not negative.", has_started).timed();
    }

    fn properties((): &(), properties: &mut Properties<Self::Port>) {
        let description = "Every accepted rumor is heard.";
        properties.system_liveness("heard", description, (), |(), event, pending| match event {
            Indicated(_, Response(_, Output::Accepted(rumor))) => pending.require(*rumor),
            Indicated(_, Notification(Output::Heard(rumor))) => pending.meet(*rumor),
            _ => (),
        });
    }
}
