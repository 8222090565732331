//! The routing layer of an [`AnyLink`](super::AnyLink), selected at run time. It either sends directly to neighbors or
//! floods messages through the overlay.

use core::convert::identity;
use core::fmt;

use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;

use super::any_message::AnyMessage;
use super::configured::AnyFrame;
use super::flooding::{Flooded, Flooding, Ttl};

/// Mark: a message was dropped because it uses the other routing mode.
const WRONG_ROUTING_MODE: &str = "hop_misplaced";

/// A message between two neighbors.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename = "Either")] // The name `Either` makes the message kind come from the inner value.
pub enum Hop<M> {
    /// A message addressed to the neighbor itself.
    Direct(M),
    /// A flooded message, which the neighbor may forward.
    Flooded(Flooded<M>),
}

impl<M> Hop<M> {
    /// Applies a function to the inner message.
    pub(super) fn map<N>(self, to: impl FnOnce(M) -> N) -> Hop<N> {
        match self {
            Hop::Direct(msg) => Hop::Direct(to(msg)),
            Hop::Flooded(flooded) => Hop::Flooded(flooded.map(to)),
        }
    }
}

impl<M: fmt::Display> fmt::Display for Hop<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Hop::Direct(msg) => msg.fmt(f),
            Hop::Flooded(flooded) => flooded.fmt(f),
        }
    }
}

/// The routing layer of one node. All nodes must use the same routing mode.
///
/// A message that uses the other mode is dropped with the mark `hop_misplaced`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct RoutingLayer {
    flooding: Option<Flooding<AnyFrame<AnyMessage>, FairLoss>>,
}

impl RoutingLayer {
    /// Creates a layer that reaches only direct neighbors.
    pub(super) const fn direct() -> Self {
        RoutingLayer { flooding: None }
    }

    /// Creates a layer that floods messages with the hop limit `ttl`.
    pub(super) const fn flooding(ttl: Ttl) -> Self {
        RoutingLayer {
            flooding: Some(Flooding::new(ttl)),
        }
    }
}

impl Protocol for RoutingLayer {
    type Offers = Net<AnyFrame<AnyMessage>>;
    type Needs = Net<Hop<AnyFrame<AnyMessage>>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let Some(flooding) = &mut self.flooding else {
            return direct(event, fx);
        };
        let flooded = |arrival: Arrival<_>| {
            arrival.filter_map(|msg| match msg {
                Hop::Flooded(msg) => Some(msg),
                Hop::Direct(_) => None,
            })
        };
        let outer = |effect: Effect<_>| {
            let sent = |sent: Transmit<_>| sent.map(Hop::Flooded);
            effect.map(sent, identity, identity, identity)
        };
        match event.filter_map(identity, Some, flooded, Some) {
            Some(event) => flooding.on(event, &mut fx.map_effects(outer)),
            None => fx.mark(WRONG_ROUTING_MODE),
        }
    }
}

fn direct(event: Event<RoutingLayer>, fx: &mut impl Effects<RoutingLayer>) {
    match event {
        Event::Boot(_) => (),
        Event::Request(sent) => fx.request(sent.map(Hop::Direct)),
        Event::Indication(Arrival { from, msg }) => match msg {
            Hop::Direct(msg) => fx.indicate(Arrival { from, msg }),
            Hop::Flooded(_) => fx.mark(WRONG_ROUTING_MODE),
        },
        Event::Timer(never) => match never {},
    }
}
