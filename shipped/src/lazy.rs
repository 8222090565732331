//! `LazyMulticast`: relay the messages of those who have crashed.

use protocols::detector::{ExcludeOnTimeout, Heartbeat};
use protocols::multicast::{Basic, Lazy, Multicast, Reliable, Stamped};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::Span;

use super::crash_detection::{PROCESS_DETECTED, detect_every};
use super::over::RELAY_SAVED_A_NODE;
use scenarios::format::{About, Beginning, Cost, Fields, Mark, Messages};
use scenarios::recipe::Recipe;

/// Parameters of `LazyMulticast`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct LazyMulticast {
    detect_every: Span,
}

impl Recipe for LazyMulticast {
    const ABOUT: About = About {
        name: "LazyMulticast",
        what: "relay the messages of those who have crashed",
        messages: Messages::Exactly(&[Cost {
            form: "",
            net: "n-1",
            with_self: "n",
            steps: "1",
            kinds: &["Data"],
        }]),
        source: "CGR 3.2",
        layers: &["Lazy", "Basic", "ExcludeOnTimeout"],
    };
    const MARKS: &'static [Mark] = &[PROCESS_DETECTED, RELAY_SAVED_A_NODE];
    const BEGINNING: Beginning = Beginning::PATIENT;
    type Port = Multicast<Text, Reliable>;
    type Message = Either<Stamped<Text>, Heartbeat>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        LazyMulticast {
            detect_every: detect_every(args),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Either<Stamped<Text>, Heartbeat>, Perfect>>
    {
        let detector = ExcludeOnTimeout::every(self.detect_every);
        Lazy::new().over(Basic::new().beside(detector))
    }
}
