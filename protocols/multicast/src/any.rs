//! A multicast layer whose algorithm is selected at run time. One type covers all algorithms, so
//! the layer above is compiled only once.
//!
//! Cost and fault model are those of the selected algorithm. As with [`AnyLink`](links::AnyLink),
//! the declared guarantee is not checked against the algorithm. Users can therefore take an
//! ordering layer that requires reliable multicast, run it over best-effort multicast, and observe
//! the violations.

use core::convert::identity;
use core::marker::PhantomData;

use kernel::prelude::*;

use super::basic::BestEffortMulticast;
use super::eager::{DataMessage, EagerMulticast, Originator};
use super::majority_ack::UniformMajorityAck;
use crate::{BestEffort, MulticastPort, Reliable, Uniform};

/// The multicast algorithm that an [`AnyMulticast`] runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum MulticastKind {
    /// Best-effort multicast: sends each message once to every process.
    BestEffort,
    /// Eager reliable multicast: relays each message on first receipt.
    Eager,
    /// Majority-ack uniform reliable multicast: relays each message on first receipt and delivers
    /// it once a majority has relayed it.
    MajorityAck,
}

/// The wire message of [`AnyMulticast`]: either a bare payload or a payload with a message ID.
pub type AnyMulticastMessage<P> = Either<P, DataMessage<P>>;

/// A multicast layer that runs any [`MulticastKind`] and declares the guarantee `G`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AnyMulticast<P, G> {
    multicast: Inner<P>,
    guarantee: PhantomData<fn() -> G>,
}

type BasicStack<P> = BestEffortMulticast<P, Reliable>;
type MajorityAckStack<P> =
    Stack<UniformMajorityAck<P, BestEffort>, BestEffortMulticast<DataMessage<P>, Reliable>>;
type EagerStack<P> = Stack<EagerMulticast<P>, BestEffortMulticast<DataMessage<P>, Reliable>>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Inner<P> {
    BestEffort(BasicStack<P>),
    Eager(EagerStack<P>),
    MajorityAck(MajorityAckStack<P>),
}

impl<P: Payload, G: Guarantee> AnyMulticast<P, G> {
    /// Creates a layer that runs the given algorithm.
    #[must_use]
    pub fn new(kind: MulticastKind) -> Self {
        let multicast = match kind {
            MulticastKind::BestEffort => Inner::BestEffort(BestEffortMulticast::new()),
            MulticastKind::Eager => Inner::Eager(
                EagerMulticast::new(Originator::Immediate, true).over(BestEffortMulticast::new()),
            ),
            MulticastKind::MajorityAck => {
                Inner::MajorityAck(UniformMajorityAck::new().over(BestEffortMulticast::new()))
            }
        };
        AnyMulticast { multicast, guarantee: PhantomData }
    }
}

impl<P: Payload, G: Guarantee> Protocol for AnyMulticast<P, G> {
    type Offers = MulticastPort<P, G>;
    type Needs = Link<AnyMulticastMessage<P>, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match &mut self.multicast {
            Inner::BestEffort(basic) => dispatch(basic, event, fx),
            Inner::Eager(eager) => dispatch(eager, event, fx),
            Inner::MajorityAck(majority) => dispatch(majority, event, fx),
        }
    }
}

/// An algorithm that [`AnyMulticast`] can run, with conversions to and from the shared wire
/// message.
trait Algorithm<P: Payload>:
    Protocol<Offers = MulticastPort<P, Self::Offered>, Needs = Link<Self::Message, Reliable>>
{
    /// The guarantee that the algorithm actually provides.
    type Offered: Guarantee;
    /// The algorithm's own wire message.
    type Message: Payload;

    fn wrap(msg: Self::Message) -> AnyMulticastMessage<P>;
    /// Returns `None` if the message belongs to a different algorithm.
    fn unwrap(msg: AnyMulticastMessage<P>) -> Option<Self::Message>;
}

/// Implements [`Algorithm`]. The arguments are the stack type, its guarantee, its message type and
/// the `Either` variant that wraps the message.
macro_rules! impl_algorithm {
    ($multicast:ty, $guarantee:ty, $message:ty, $variant:path) => {
        impl<P: Payload> Algorithm<P> for $multicast {
            type Offered = $guarantee;
            type Message = $message;

            fn wrap(msg: $message) -> AnyMulticastMessage<P> {
                $variant(msg)
            }

            fn unwrap(msg: AnyMulticastMessage<P>) -> Option<$message> {
                match msg {
                    $variant(msg) => Some(msg),
                    _ => None,
                }
            }
        }
    };
}

impl_algorithm!(BasicStack<P>, BestEffort, P, Either::Left);
impl_algorithm!(EagerStack<P>, Reliable, DataMessage<P>, Either::Right);
impl_algorithm!(MajorityAckStack<P>, Uniform, DataMessage<P>, Either::Right);

/// Dispatches an event to the selected algorithm.
fn dispatch<P: Payload, G: Guarantee, M: Algorithm<P>>(
    multicast: &mut M,
    event: Event<AnyMulticast<P, G>>,
    fx: &mut impl Effects<AnyMulticast<P, G>>,
) {
    let unwrap = |arrival: Arrival<_>| arrival.filter_map(M::unwrap);
    match event.filter_map(|()| M::Disk::default(), Some, unwrap, |never| match never {}) {
        Some(event) => multicast.on(event, &mut fx.map_effects(lift_effect)),
        None => fx.mark("multicast_wrong_protocol"),
    }
}

/// Converts an effect of the selected algorithm into an effect of [`AnyMulticast`].
fn lift_effect<P: Payload, G: Guarantee, M: Algorithm<P>>(
    effect: Effect<M>,
) -> Effect<AnyMulticast<P, G>> {
    let reason = "these multicast algorithms use neither timers nor a disk";
    effect.map(
        |transmit| transmit.map(M::wrap),
        identity,
        |_| unreachable!("{reason}"),
        |_| unreachable!("{reason}"),
    )
}

impl MulticastKind {
    /// Returns the fault tolerance of the algorithm. Only `MajorityAck` limits the number of
    /// crashes.
    pub(super) fn fault_tolerance(self, nodes: u32) -> Option<FaultTolerance> {
        (self == MulticastKind::MajorityAck).then(|| FaultTolerance::majority(nodes))
    }
}

/// The display name of the configurable multicast layer.
pub(super) const MULTICAST_LAYER: &str = "Basic | Eager | MajorityAck";

/// The costs of an ordering layer that sends no additional messages. They equal those of the
/// underlying multicast.
pub(super) const COSTS: &[MessageCost] = &[
    MessageCost::new("n*(n-1)", "n*n", "1"),
    MessageCost::new("n-1", "n", "1").arguments("over: BestEffort"),
    MessageCost::new("n*(n-1)", "n*n", "2").arguments("over: MajorityAck"),
];

/// The mark for a message that belongs to a multicast protocol other than the selected one.
pub(super) const WRONG_MULTICAST_PROTOCOL: MarkInfo = MarkInfo {
    name: "multicast_wrong_protocol",
    description: "a message of a different multicast protocol arrived",
};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Deliver, Multicast};
    use alloc::vec::Vec;
    use kernel::test_harness::TestHarness;

    type AnyReliable = AnyMulticast<u8, Reliable>;

    fn data_message() -> DataMessage<u8> {
        let origin = NodeId(1);
        let id = MsgId::new(origin, 0);
        DataMessage { id, payload: 7 }
    }

    fn receive(
        harness: &mut TestHarness<AnyReliable>,
        from: u32,
        msg: AnyMulticastMessage<u8>,
    ) -> Vec<Effect<AnyReliable>> {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    /// Each kind runs the matching algorithm. Best-effort sends a bare payload, eager delivers and
    /// relays on first receipt, and majority-ack delivers after two of three processes have
    /// relayed.
    #[test]
    fn runs_the_selected_algorithm() {
        let send_effect = |msg| Effect::<AnyReliable>::Request(Transmit { to: Group::All, msg });
        let deliver_effect =
            Effect::<AnyReliable>::Indicate(Deliver { origin: NodeId(1), payload: 7 });
        let copy = Either::Right(data_message());
        let relay_effect = send_effect(copy.clone());

        let setup = |kind| {
            let mut harness = TestHarness::new(AnyReliable::new(kind));
            harness.boot();
            harness
        };
        let mut harness = setup(MulticastKind::BestEffort);
        assert_eq!(harness.request(Multicast(7)).effects(), [send_effect(Either::Left(7))]);
        let effects = receive(&mut harness, 1, Either::Left(7));
        assert_eq!(effects, core::slice::from_ref(&deliver_effect));

        let mut harness = setup(MulticastKind::Eager);
        let effects = receive(&mut harness, 1, copy.clone());
        assert_eq!(effects, [deliver_effect.clone(), relay_effect.clone()]);

        let mut harness = setup(MulticastKind::MajorityAck);
        assert_eq!(receive(&mut harness, 1, copy.clone()), [relay_effect]);
        assert_eq!(receive(&mut harness, 2, copy), [deliver_effect]);
    }

    #[test]
    fn drops_message_of_another_algorithm() {
        for (kind, copy) in [
            (MulticastKind::BestEffort, Either::Right(data_message())),
            (MulticastKind::Eager, Either::Left(7)),
            (MulticastKind::MajorityAck, Either::Left(7)),
        ] {
            let mut harness = TestHarness::new(AnyReliable::new(kind));
            assert_eq!(receive(&mut harness, 1, copy), []);
            assert_eq!(harness.marks(), ["multicast_wrong_protocol"]);
        }
    }
}
