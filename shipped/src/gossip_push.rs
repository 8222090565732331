//! `PushGossip`: tell a few others what is heard for the first time.

use protocols::gossip::{Data, Fanout, Push};
use protocols::multicast::{Multicast, Probabilistic};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use scenarios::format::{About, Fields, Form, Messages, number, one_of};
use scenarios::recipe::Recipe;

/// Parameters of `PushGossip`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct PushGossip {
    fanout: Fanout,
}

/// Is the fanout always the same?
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Draw {
    Fixed,
    Random,
}

impl Recipe for PushGossip {
    const ABOUT: About = About {
        name: "PushGossip",
        what: "tell a few others what is heard for the first time",
        messages: Messages::About("fanout * (nodes that are reached)"),
        source: "Eugster et al. 2004",
        layers: &["Push"],
    };
    type Port = Multicast<Text, Probabilistic>;
    type Message = Data<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "how many others each node tells; a fixed one is rounded to a whole number";
        let fanout = args.field(
            "fanout",
            number(0.0..=4_000.0).or(3.0).vary(&["4", "6"]),
            doc,
        );
        let draw = one_of([Draw::Fixed, Draw::Random]).or(Draw::Fixed);
        let doc =
            "always as many others, or each other with the same probability, `fanout` on average";
        let draw = args.field("draw", draw, doc);
        let scaled = |by: f64| (fanout * by).round();
        PushGossip {
            fanout: match draw {
                Draw::Fixed => Fanout::Fixed(whole(scaled(1.0))),
                Draw::Random => Fanout::Mean(whole(scaled(1e6))),
            },
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Data<Text>, FairLoss>> {
        Push::new(self.fanout)
    }
}

/// A number that was rounded and lies in the range of its type.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "read in a range that fits, and rounded"
)]
fn whole(number: f64) -> u32 {
    number as u32
}
