//! A protocol that forwards requests and indications between the workload and a link, unchanged.
//!
//! Scenarios use it to test links directly: the workload sends messages, and the link's properties
//! are checked.

use core::marker::PhantomData;

use kernel::prelude::*;

/// A stateless pass-through layer on top of a link with guarantee `Q`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct IdentityLink<M, Q>(PhantomData<fn() -> (M, Q)>);

impl<M, Q> IdentityLink<M, Q> {
    /// Creates the layer.
    #[must_use]
    pub const fn new() -> Self {
        IdentityLink(PhantomData)
    }
}

impl<M: Payload, Q: Guarantee> Protocol for IdentityLink<M, Q> {
    type Offers = Link<M, Q>;
    type Needs = Link<M, Q>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(transmit) => fx.request(transmit),
            Event::Indication(arrival) => fx.indicate(arrival),
        }
    }
}
