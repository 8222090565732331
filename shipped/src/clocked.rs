//! `ClockedMulticast`: a multicast whose casts and deliveries bear the stamps of a clock.

use protocols::clock::{AnyClock, AnyTime, ClockKind, Clocked, Stamping, Timed};
use protocols::multicast::{Basic, BestEffort};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use scenarios::format::{About, Cost, Fields, Form, Mark, Messages, one_of};
use scenarios::recipe::Recipe;

/// Parameters of `ClockedMulticast`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct ClockedMulticast {
    clock: ClockKind,
}

impl Recipe for ClockedMulticast {
    const ABOUT: About = About {
        name: "ClockedMulticast",
        what: "send to everybody, once, with the stamp of a clock",
        messages: Messages::Exactly(&[Cost {
            form: "",
            net: "n-1",
            with_self: "n",
            steps: "1",
            kinds: &[],
        }]),
        source: "Lamport 1978; Fidge 1988, Mattern 1989; Kulkarni et al. 2014",
        layers: &["Stamping", "Basic"],
    };
    const MARKS: &'static [Mark] = &[Mark {
        name: "stamp_refused",
        what: "a message bore a stamp that no clock of this kind makes",
    }];
    type Port = Clocked<Text, AnyTime, BestEffort>;
    type Message = Timed<Text, AnyTime>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        use ClockKind::{Hybrid, Lamport, Matrix, Vector, Wall};
        let clock = one_of([Lamport, Vector, Matrix, Hybrid, Wall]).or(Vector);
        let doc = "what stamps events: Lamport's clock, a vector or a matrix clock, a hybrid logical clock, or the wall clock";
        ClockedMulticast {
            clock: args.field("clock", clock.vary(&["Matrix"]), doc),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Perfect>> {
        Stamping::new(AnyClock::new(self.clock)).over(Basic::new())
    }
}
