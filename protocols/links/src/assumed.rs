//! An assumed link: a pass-through layer that declares a guarantee without implementing it.
//!
//! The layer sends no acks and no retransmissions, so message counts match the textbook formulas.
//! The environment must provide the guarantee, for example with a simulated network that neither
//! loses nor duplicates messages. On a weaker network, the protocol's failures show why it needs
//! the guarantee.

use core::marker::PhantomData;

use kernel::prelude::*;

/// A stateless link that assumes that the network provides the guarantee `Q`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct AssumedLink<M, Q>(PhantomData<fn() -> (M, Q)>);

impl<M, Q> AssumedLink<M, Q> {
    /// Creates the link.
    #[must_use]
    pub const fn new() -> Self {
        AssumedLink(PhantomData)
    }
}

impl<M: Payload, Q: Guarantee> Protocol for AssumedLink<M, Q> {
    type Offers = Link<M, Q>;
    type Needs = Net<M>;
    type Timer = Never;
    type Disk = ();

    #[inline(always)] // The handler only forwards events.
    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(transmit) => fx.request(transmit),
            Event::Indication(arrival) => fx.indicate(arrival),
        }
    }
}
