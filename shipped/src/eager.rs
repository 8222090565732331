//! `EagerMulticast`: relay every first copy.

use protocols::multicast::{Basic, Eager, Multicast, Originator, Relaying, Reliable, Stamped};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use super::over::RELAY_SAVED_A_NODE;
use scenarios::format::{About, Cost, Fields, Form, Mark, Messages, flag, one_of};
use scenarios::recipe::Recipe;

/// Parameters of `EagerMulticast`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct EagerMulticast {
    relaying: Relaying,
    originator: Originator,
}

impl Recipe for EagerMulticast {
    const ABOUT: About = About {
        name: "EagerMulticast",
        what: "relay every first copy",
        messages: Messages::Exactly(&[
            Cost {
                form: "",
                net: "n*(n-1)",
                with_self: "n*n",
                steps: "1",
                kinds: &[],
            },
            Cost {
                form: "originator: Literal",
                net: "n*n-1",
                with_self: "n*(n+1)",
                steps: "1",
                kinds: &[],
            },
        ]),
        source: "CGR 3.3",
        layers: &["Eager", "Basic"],
    };
    const MARKS: &'static [Mark] = &[RELAY_SAVED_A_NODE];
    type Port = Multicast<Text, Reliable>;
    type Message = Stamped<Text>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "relay a message when it is seen for the first time";
        let relay = args.field("relay", flag().or(true), doc);
        let originator = one_of([Originator::AtOnce, Originator::Literal]).or(Originator::AtOnce);
        let doc = "the originator delivers at once and sends once, or (as published) relays its own copy too";
        let originator = args.field("originator", originator.vary(&["Literal"]), doc);
        EagerMulticast {
            relaying: if relay { Relaying::On } else { Relaying::Off },
            originator,
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Stamped<Text>, Perfect>> {
        Eager::new(self.originator, self.relaying).over(Basic::new())
    }
}
