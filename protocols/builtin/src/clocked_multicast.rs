//! `ClockedMulticast`: best-effort broadcast that timestamps each broadcast and delivery.

use protocols::broadcast::{Basic, BestEffort};
use protocols::clock::{AnyClock, AnyTime, ClockKind, Clocked, Timed, Timestamping};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use scenarios::format::{
    Fields, Form, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo, one_of,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `ClockedMulticast`.
#[derive(Clone, Copy, Debug)]
pub struct ClockedMulticast {
    clock: ClockKind,
}

impl ProtocolSpec for ClockedMulticast {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "ClockedMulticast",
        description: "best-effort broadcast with logical clock timestamps",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "n-1",
            with_self: "n",
            steps: "1",
            kinds: &[],
        }]),
        source: "Lamport 1978; Fidge 1988, Mattern 1989; Kulkarni et al. 2014",
        layers: &["Timestamping", "Basic"],
    };
    const MARKS: &'static [MarkInfo] = &[MarkInfo {
        name: "timestamp_rejected",
        description: "a message had an invalid timestamp",
    }];
    type Port = Clocked<Text, AnyTime, BestEffort>;
    type Message = Timed<Text, AnyTime>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        use ClockKind::{Hybrid, Lamport, Matrix, Vector, Wall};
        let clock = one_of([Lamport, Vector, Matrix, Hybrid, Wall]).or(Vector);
        let doc =
            "Clock that timestamps events: Lamport, vector, matrix, hybrid logical or wall clock";
        ClockedMulticast {
            clock: args.field("clock", clock.vary(&["Matrix"]), doc),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Perfect>> {
        Timestamping::new(AnyClock::new(self.clock)).over(Basic::new())
    }
}
