//! Parallel composition: two protocols that run on the same node and share one link, such as a
//! failure detector and a multicast.
//!
//! `Beside<A, B>` combines the two ports into one [`EitherPort`]. Every request, indication and
//! message is wrapped in an [`Either`] that identifies its protocol. A layer that depends on two
//! abstractions can therefore be stacked on a single port.
//!
//! # Examples
//!
//! ```
//! use stormglass::prelude::*;
//! use stormglass::testing::TestHarness;
//!
//! # #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! # struct Increment;
//! # impl Protocol for Increment {
//! #     type Offers = Net<u32>;
//! #     type Needs = Net<u32>;
//! #     type Timer = Never;
//! #     type Disk = ();
//! #     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
//! #         match event {
//! #             Event::Request(Transmit { to, msg }) => fx.send(to, msg + 1),
//! #             Event::Indication(arrival) => fx.indicate(arrival),
//! #             _ => (),
//! #         }
//! #     }
//! # }
//! // `Increment` is a layer that adds one to every outgoing number.
//! let mut harness = TestHarness::new(Increment.beside(Increment));
//! let effects =
//!     harness.boot().request(Either::Right(Transmit { to: Group::All, msg: 5 })).effects();
//! assert_eq!(effects, [Effect::Request(Transmit { to: Group::All, msg: Either::Right(6) })]);
//! ```

use super::disk::{Boot, DiskPair};
use super::either::Either;
use super::invariant::{Invariant, LayerRef};
use super::port::{Arrival, Guarantee, Link, Payload, Transmit};
use super::protocol::{Effect, Effects, Event, Hooks, Protocol};
use super::roles::EitherPort;

/// Two protocols that run side by side on one node. Created by [`Protocol::beside`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Beside<A, B> {
    /// The protocol that handles `Either::Left` events.
    pub left: A,
    /// The protocol that handles `Either::Right` events.
    pub right: B,
}

impl<A, B, Ma, Mb, Q> Protocol for Beside<A, B>
where
    A: Protocol<Needs = Link<Ma, Q>>,
    B: Protocol<Needs = Link<Mb, Q>>,
    Ma: Payload,
    Mb: Payload,
    Q: Guarantee,
{
    type Offers = EitherPort<A::Offers, B::Offers>;
    type Needs = Link<Either<Ma, Mb>, Q>;
    type Timer = Either<A::Timer, B::Timer>;
    type Disk = DiskPair<A::Disk, B::Disk>;

    const IS_OPAQUE: bool = A::IS_OPAQUE || B::IS_OPAQUE;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(Boot { disk, incarnation }) => {
                let DiskPair { upper, lower } = disk;
                let disk = upper;
                self.left(Event::Boot(Boot { disk, incarnation }), fx);
                let disk = lower;
                self.right(Event::Boot(Boot { disk, incarnation }), fx);
            }
            Event::Request(Either::Left(request)) => self.left(Event::Request(request), fx),
            Event::Request(Either::Right(request)) => self.right(Event::Request(request), fx),
            Event::Indication(Arrival { from, msg }) => match msg {
                Either::Left(msg) => self.left(Event::Indication(Arrival { from, msg }), fx),
                Either::Right(msg) => self.right(Event::Indication(Arrival { from, msg }), fx),
            },
            Event::Timer(Either::Left(timer)) => self.left(Event::Timer(timer), fx),
            Event::Timer(Either::Right(timer)) => self.right(Event::Timer(timer), fx),
        }
    }

    fn hooks() -> Hooks<Self> {
        let left = A::hooks().lifecycle_timer.map(Either::Left);
        Hooks::with_lifecycle_timer(left.or(B::hooks().lifecycle_timer.map(Either::Right)))
    }

    fn is_tick(timer: Self::Timer) -> bool {
        match timer {
            Either::Left(timer) => A::is_tick(timer),
            Either::Right(timer) => B::is_tick(timer),
        }
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        self.left.leave(&mut fx.map_effects(Self::wrap_left));
        self.right.leave(&mut fx.map_effects(Self::wrap_right));
    }

    fn invariants() -> Vec<Invariant> {
        [A::invariants(), B::invariants()].concat()
    }

    fn visit_layers<'a>(&'a self, disk: &'a Self::Disk, visit: &mut dyn FnMut(LayerRef<'a>)) {
        self.left.visit_layers(&disk.upper, visit);
        self.right.visit_layers(&disk.lower, visit);
    }
}

impl<A, B, Ma, Mb, Q> Beside<A, B>
where
    A: Protocol<Needs = Link<Ma, Q>>,
    B: Protocol<Needs = Link<Mb, Q>>,
    Ma: Payload,
    Mb: Payload,
    Q: Guarantee,
{
    fn left(&mut self, event: Event<A>, fx: &mut impl Effects<Self>) {
        self.left.on(event, &mut fx.map_effects(Self::wrap_left));
    }

    fn right(&mut self, event: Event<B>, fx: &mut impl Effects<Self>) {
        self.right.on(event, &mut fx.map_effects(Self::wrap_right));
    }

    fn wrap_left(effect: Effect<A>) -> Effect<Self> {
        let transmit = |transmit: Transmit<Ma>| transmit.map(Either::Left);
        effect.map(transmit, Either::Left, Either::Left, Either::Left)
    }

    fn wrap_right(effect: Effect<B>) -> Effect<Self> {
        let transmit = |transmit: Transmit<Mb>| transmit.map(Either::Right);
        effect.map(transmit, Either::Right, Either::Right, Either::Right)
    }
}

#[cfg(test)]
mod tests {
    use core::marker::PhantomData;

    use super::super::id::NodeId;
    use super::super::port::Reliable;
    use super::super::test_harness::TestHarness;
    use super::*;

    /// A layer that forwards requests and indications unchanged, and arms a timer at boot.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Echo<M>(PhantomData<fn() -> M>);

    impl<M: Payload> Protocol for Echo<M> {
        type Offers = Link<M, Reliable>;
        type Needs = Link<M, Reliable>;
        type Timer = char;
        type Disk = ();

        fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
            match event {
                Event::Boot(_) => fx.arm('t', super::super::time::SimDuration::from_millis(1)),
                Event::Request(transmit) => fx.request(transmit),
                Event::Indication(indication) => fx.indicate(indication),
                Event::Timer(_) => fx.mark("timer"),
            }
        }
    }

    /// Each protocol receives only its own events, and its effects are tagged with its side.
    #[test]
    fn events_and_effects_are_routed_by_side() {
        let echo = Echo::<u8>(PhantomData).beside(Echo::<u16>(PhantomData));
        let mut harness = TestHarness::new(echo);
        let boot_effects = harness.boot().effects();
        let duration = super::super::time::SimDuration::from_millis(1);
        assert_eq!(
            boot_effects,
            [Effect::Arm(Either::Left('t'), duration), Effect::Arm(Either::Right('t'), duration)]
        );
        let request_effects =
            harness.request(Either::Right(Transmit { to: NodeId(1).into(), msg: 300 })).effects();
        assert_eq!(
            request_effects,
            [Effect::Request(Transmit { to: NodeId(1).into(), msg: Either::Right(300) })]
        );
        let from = NodeId(1);
        let indication_effects =
            harness.indication(Arrival { from, msg: Either::Left(3) }).effects();
        assert_eq!(indication_effects, [Effect::Indicate(Either::Left(Arrival { from, msg: 3 }))]);
    }
}
