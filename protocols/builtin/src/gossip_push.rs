//! `PushGossip`: each node forwards a new message to a few random peers.

use protocols::broadcast::{Multicast, Probabilistic};
use protocols::gossip::{Data, Fanout, Push};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use scenarios::format::{Fields, Form, MessageComplexity, ProtocolInfo, number, one_of};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `PushGossip`.
#[derive(Clone, Copy, Debug)]
pub struct PushGossip {
    fanout: Fanout,
}

/// The choice between a fixed and a random fanout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FanoutMode {
    Fixed,
    Random,
}

impl ProtocolSpec for PushGossip {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "PushGossip",
        description: "push gossip: forward each new message to random peers",
        messages: MessageComplexity::Approximate("fanout * (nodes reached)"),
        source: "Eugster et al. 2004",
        layers: &["Push"],
    };
    type Port = Multicast<Text, Probabilistic>;
    type Message = Data<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "Number of peers that each node gossips to; rounded to an integer for `fanout_mode: Fixed`";
        let fanout = args.field(
            "fanout",
            number(0.0..=4_000.0).or(3.0).vary(&["4", "6"]),
            doc,
        );
        let draw = one_of([FanoutMode::Fixed, FanoutMode::Random]).or(FanoutMode::Fixed);
        let doc = "`Fixed` picks exactly `fanout` peers. `Random` picks each peer independently, giving `fanout` peers on average.";
        let draw = args.field("fanout_mode", draw, doc);
        let scaled = |factor: f64| (fanout * factor).round();
        PushGossip {
            fanout: match draw {
                FanoutMode::Fixed => Fanout::Fixed(to_u32(scaled(1.0))),
                FanoutMode::Random => Fanout::Mean(to_u32(scaled(1e6))),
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

/// Converts a number that is already rounded and within the range of `u32`.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the value is a rounded number within the range of `u32`"
)]
fn to_u32(number: f64) -> u32 {
    number as u32
}
