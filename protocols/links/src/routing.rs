//! The routing layer of an [`AnyLink`](super::AnyLink), selected at run time. It either sends
//! directly to neighbors or floods messages through the overlay.

use alloc::boxed::Box;
use core::convert::identity;

use derive_more::Display;
use kernel::prelude::*;
use macros::payload;

use super::any_message::AnyMessage;
use super::configured::{AnyFrame, ConfiguredLink};
use super::flooding::{Flooded, Flooding, Ttl};

/// A link layer on top of a routing layer, which either reaches only neighbors or floods messages
/// to all nodes.
pub(super) type Layers = Stack<ConfiguredLink, RoutingLayer>;

/// Mark: a message was dropped because its sender uses a different routing mode than this node.
const WRONG_ROUTING_MODE: &str = "routing_mode_mismatch";

/// A message between two neighbors.
#[payload]
#[derive(Display)]
// If a type's serde name is `Either`, the message kind is taken from the inner value.
#[serde(rename = "Either")]
pub enum Hop<M> {
    /// A message addressed to the neighbor itself.
    Direct(M),
    /// A flooded message, which the neighbor may forward. It is boxed to keep direct messages
    /// small.
    Flooded(Box<Flooded<M>>),
}

impl<M> Hop<M> {
    /// Applies a function to the inner message.
    pub(super) fn map<N>(self, convert: impl FnOnce(M) -> N) -> Hop<N> {
        match self {
            Hop::Direct(msg) => Hop::Direct(convert(msg)),
            Hop::Flooded(flooded) => Hop::Flooded(Box::new(flooded.map(convert))),
        }
    }
}

/// The routing layer of one node. All nodes must use the same routing mode.
///
/// If a message's sender uses a different mode, the layer drops the message with the mark
/// `routing_mode_mismatch`.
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
        RoutingLayer { flooding: Some(Flooding::new(ttl)) }
    }

    pub(super) const fn is_flooding(&self) -> bool {
        self.flooding.is_some()
    }

    /// Returns the hop limit, if the layer floods.
    pub(super) fn ttl(&self) -> Option<Ttl> {
        self.flooding.as_ref().map(|flooding| flooding.ttl)
    }
}

impl Protocol for RoutingLayer {
    type Offers = Net<AnyFrame<AnyMessage>>;
    type Needs = Net<Hop<AnyFrame<AnyMessage>>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let Some(flooding) = &mut self.flooding else {
            return handle_direct(event, fx);
        };
        let unwrap = |arrival: Arrival<_>| {
            arrival.filter_map(|msg| match msg {
                Hop::Flooded(msg) => Some(*msg),
                Hop::Direct(_) => None,
            })
        };
        let to_outer_effect = |effect: Effect<_>| {
            let wrap = |transmit: Transmit<_>| transmit.map(Box::new).map(Hop::Flooded);
            effect.map(wrap, identity, identity, identity)
        };
        match event.filter_map(identity, Some, unwrap, Some) {
            Some(event) => flooding.on(event, &mut fx.map_effects(to_outer_effect)),
            None => fx.mark(WRONG_ROUTING_MODE),
        }
    }
}

fn handle_direct(event: Event<RoutingLayer>, fx: &mut impl Effects<RoutingLayer>) {
    match event {
        Event::Boot(_) => (),
        Event::Request(transmit) => fx.request(transmit.map(Hop::Direct)),
        Event::Indication(Arrival { from, msg }) => match msg {
            Hop::Direct(msg) => fx.indicate(Arrival { from, msg }),
            Hop::Flooded(_) => fx.mark(WRONG_ROUTING_MODE),
        },
    }
}
