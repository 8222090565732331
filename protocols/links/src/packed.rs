//! The link layers with [`Packet`]s at their lower port, which keeps their events and effects small.

use core::convert::identity;

use kernel::disk::DiskPair;
use kernel::driver::NeededWords;
use kernel::env::Env;
use kernel::prelude::*;

use super::any_message::AnyMessage;
use super::arq::Retransmit;
use super::configured::ConfiguredLink;
use super::packet::Packet;
use super::reliable::ReliableLink;
use super::routing::Layers;
use super::storage::{LinkStorage, LinkWrite};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Packed {
    pub(super) layers: Layers,
}

impl Protocol for Packed {
    type Offers = Link<AnyMessage, FairLoss>;
    type Needs = Net<Packet>;
    type Timer = Retransmit;
    type Disk = LinkStorage<AnyMessage>;

    /// Calls a reliable link without routing directly, because the layers around it only convert.
    #[inline(always)]
    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let Stack { upper: ConfiguredLink::Reliable(link), lower } = &mut self.layers else {
            return self.pass_through_layers(event, fx);
        };
        match event {
            event if lower.is_flooding() => self.pass_through_layers(event, fx),
            Event::Request(sent) => link.arq.on_request(sent, &mut PlainEffects(fx)),
            Event::Indication(Arrival { from, msg }) => match msg.into_plain() {
                Ok(msg) => link.arq.on_frame(Arrival { from, msg }, &mut PlainEffects(fx)),
                Err(hop) => {
                    let arrival = Arrival { from, msg: *hop };
                    self.layers.on(Event::Indication(arrival), &mut fx.map_effects(from_layers));
                }
            },
            event => self.pass_through_layers(event, fx),
        }
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        self.layers.leave(&mut fx.map_effects(from_layers));
    }
}

impl Packed {
    pub(super) fn needed_words(&self, from: NodeId, packet: &Packet) -> Option<NeededWords<'_>> {
        let ConfiguredLink::Reliable(link) = &self.layers.upper else { return None };
        link.arq.needed_words(from, packet.is_ack())
    }

    #[inline(never)]
    fn pass_through_layers(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let event = match event {
            Event::Boot(Boot { disk, incarnation }) => {
                let disk = DiskPair { upper: disk.into_log(), lower: () };
                Event::Boot(Boot { disk, incarnation })
            }
            Event::Request(sent) => Event::Request(sent),
            Event::Indication(arrival) => Event::Indication(arrival.map(Packet::into_hop)),
            Event::Timer(tag) => Event::Timer(Either::Left(tag)),
        };
        self.layers.on(event, &mut fx.map_effects(from_layers));
    }
}

fn from_layers(effect: Effect<Layers>) -> Effect<Packed> {
    effect.map(
        |sent| sent.map(Packet::new),
        identity,
        |Either::Left(tag)| tag,
        |Either::Left(receipt)| LinkWrite::new(receipt),
    )
}

/// The effect sink of a reliable link. Unlike `map_effects`, it is always inlined, so the conversion
/// of a known variant costs nothing.
struct PlainEffects<'a, F>(&'a mut F);

impl<F: Effects<Packed>> Emit<ReliableLink<AnyMessage>> for PlainEffects<'_, F> {
    #[inline(always)]
    fn emit(&mut self, effect: Effect<ReliableLink<AnyMessage>>) {
        let pack = |sent: Transmit<_>| sent.map(Packet::plain);
        self.0.emit(effect.map(pack, identity, identity, |never| match never {}));
    }

    #[inline(always)]
    fn env(&mut self) -> &mut Env {
        self.0.env()
    }

    fn env_ref(&self) -> &Env {
        self.0.env_ref()
    }
}
