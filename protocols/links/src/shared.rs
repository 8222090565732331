//! An adapter for a link that also carries the messages of another protocol, which this process
//! does not run.
//!
//! For example, clients and servers in a cluster use the same link type, but clients ignore
//! server-to-server messages.

use core::marker::PhantomData;

use kernel::prelude::*;

/// A stateless layer that passes on messages of type `M`. It drops messages of type `N` with the
/// mark `link_wrong_role`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct SharedLink<N, M, Q> {
    others: PhantomData<fn() -> N>,
    link: PhantomData<fn() -> Link<M, Q>>,
}

impl<N, M, Q> SharedLink<N, M, Q> {
    /// Creates the layer.
    #[must_use]
    pub const fn new() -> Self {
        SharedLink { others: PhantomData, link: PhantomData }
    }
}

impl<N: Payload, M: Payload, Q: Guarantee> Protocol for SharedLink<N, M, Q> {
    type Offers = Link<M, Q>;
    type Needs = Link<Either<N, M>, Q>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(sent) => fx.request(sent.map(Either::Right)),
            Event::Indication(arrival) => match arrival.filter_map(Either::right) {
                Some(arrival) => fx.indicate(arrival),
                None => fx.mark("link_wrong_role"),
            },
        }
    }
}
