//! The combined port of a cluster of producers, a broker and consumers.

use alloc::boxed::Box;
use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::property::{Adapted, Property};

/// A port with the same indications as `P`, but no requests.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct IndicationOnly<P>(PhantomData<fn() -> P>);

impl<P: Port> Port for IndicationOnly<P> {
    type Request = Never;
    type Indication = P::Indication;
}

/// The combined port of producers, a broker and consumers. Only producers accept the requests of
/// `P`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MessagingCluster<P>(PhantomData<fn() -> P>);

impl<P: Port> Port for MessagingCluster<P> {
    type Request = Req<EitherPort<P, EitherPort<IndicationOnly<P>, IndicationOnly<P>>>>;
    type Indication = Ind<EitherPort<P, EitherPort<IndicationOnly<P>, IndicationOnly<P>>>>;
}

/// Adapts a property of the port `P` so that it observes producers, the broker and consumers.
#[must_use]
pub fn adapt_to_cluster<P: Port>(
    property: Box<dyn Property<P>>,
) -> Box<dyn Property<MessagingCluster<P>>> {
    Box::new(Adapted::new(property, extract_request::<P>, extract_indication::<P>))
}

const fn extract_request<P: Port>(request: &Req<MessagingCluster<P>>) -> Option<&Req<P>> {
    match request {
        Either::Left(request) => Some(request),
        Either::Right(Either::Left(never) | Either::Right(never)) => match *never {},
    }
}

const fn extract_indication<P: Port>(indication: &Ind<MessagingCluster<P>>) -> Option<&Ind<P>> {
    let (Either::Left(event) | Either::Right(Either::Left(event) | Either::Right(event))) =
        indication;
    Some(event)
}
