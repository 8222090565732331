//! Push gossip in the infect-and-die model. A process that receives a new update forwards it once
//! to a few random peers.
//!
//! Source: Eugster, Guerraoui, Kermarrec and Massoulié 2004. The fanout threshold is from
//! Kermarrec, Massoulié and Ganesh 2003. Uses fair-loss links. Implements probabilistic multicast
//! (PB1 to PB3).
//!
//! Cost: `fanout` messages per process reached, including the sender, and about log n / log
//! `fanout` message delays.
//!
//! Model: crashes and loss reduce the effective fanout.
//!
//! Limitations: the multicast is not atomic. With a fixed fanout f, it misses a fraction s of the
//! processes, where s = e^(-f(1-s)), or about 6% for f = 3. It reaches all processes only if the
//! fanout is well above ln n. A restarted process forgets its delivered messages, so it can deliver
//! them again.

use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::text::Text;
use multicast::{Multicast, MulticastPort, Probabilistic};

use super::data::Data;
use super::fanout::Fanout;
use super::seen_cache::SeenCache;

/// The push gossip layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PushGossip<P> {
    fanout: Fanout,
    ids: MsgIdGenerator,
    seen: SeenCache,
    payload: PhantomData<fn() -> P>,
}

impl<P> PushGossip<P> {
    /// Creates the layer with the given fanout.
    #[must_use]
    pub fn new(fanout: Fanout) -> Self {
        PushGossip {
            fanout,
            ids: MsgIdGenerator::new(),
            seen: SeenCache::new(None),
            payload: PhantomData,
        }
    }

    /// Makes the layer forget the ID of a message `ttl` after it first saw the message. `None`
    /// keeps IDs forever.
    #[must_use]
    pub fn with_seen_ttl(mut self, ttl: Option<SimDuration>) -> Self {
        self.seen = SeenCache::new(ttl);
        self
    }
}

impl<P: Payload> Protocol for PushGossip<P> {
    type Offers = MulticastPort<P, Probabilistic>;
    type Needs = Link<Data<P>, FairLoss>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => {
                let id = self.ids.next(fx.me());
                self.on_update(Data { id, payload }, fx);
            }
            Event::Indication(Arrival { msg, .. }) => self.on_update(msg, fx),
        }
    }
}

impl<P: Payload> PushGossip<P> {
    fn on_update(&mut self, data: Data<P>, fx: &mut impl Effects<Self>) {
        if !self.seen.insert(data.id, fx) {
            return;
        }
        fx.indicate(data.deliver());
        self.fanout.push(fx, &data);
    }
}

/// The settings of `PushGossip`.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub struct PushGossipSettings {
    /// Number of peers that each node gossips to; rounded to an integer for `fanout_mode: Fixed`.
    #[setting(default = 3.0, range = 0.0..=4_000.0, vary = [4, 6])]
    fanout: f64,
    /// `Fixed` picks exactly `fanout` peers. `Random` picks each peer independently, giving
    /// `fanout` peers on average.
    #[setting(default = Fixed)]
    fanout_mode: FanoutMode,
    /// Time after which a node forgets that it has seen a message, and delivers a late copy again.
    /// Default: never.
    #[setting(positive)]
    seen_ttl: Option<SimDuration>,
}

impl ProtocolSpec for PushGossipSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "PushGossip",
        description: "push gossip: forward each new message to random peers",
        messages: MessageComplexity::Approximate("fanout * (nodes reached)"),
        source: "Eugster et al. 2004",
        layers: &["PushGossip"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Probabilistic>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        PushGossip::new(match self.fanout_mode {
            FanoutMode::Fixed => Fanout::nearest(self.fanout),
            FanoutMode::Random => Fanout::with_mean(self.fanout),
        })
        .with_seen_ttl(self.seen_ttl)
    }
}

/// The choice between a fixed and a random fanout.
#[derive(Clone, Copy, Debug, macros::Settings)]
enum FanoutMode {
    Fixed,
    Random,
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;
    use multicast::Deliver;

    fn data(origin: u32) -> Data<u8> {
        Data { id: MsgId::new(NodeId(origin), 0), payload: 7 }
    }

    fn send_effect(to: u32, data: Data<u8>) -> Effect<PushGossip<u8>> {
        Effect::Request(Transmit { to: Group::One(NodeId(to)), msg: data })
    }

    /// Infect and die: a duplicate has no effect.
    #[test]
    fn delivers_and_forwards_once() {
        let mut harness = TestHarness::new(PushGossip::new(Fanout::Fixed(2)));
        harness.as_node(NodeId(0), 10).choices(&[3, 0]);
        let arrival = |from| Arrival { from: NodeId(from), msg: data(1) };
        let delivered = Effect::Indicate(Deliver { origin: NodeId(1), payload: 7 });
        let first = harness.boot().indication(arrival(1)).effects();
        assert_eq!(first, [delivered, send_effect(4, data(1)), send_effect(1, data(1))]);
        assert_eq!(harness.indication(arrival(2)).effects(), []);
    }

    #[test]
    fn sender_delivers_immediately() {
        let mut harness = TestHarness::new(PushGossip::new(Fanout::Fixed(1)));
        harness.choices(&[1]);
        let delivered = Effect::Indicate(Deliver { origin: NodeId(0), payload: 7 });
        let effects = harness.boot().request(Multicast(7)).effects();
        assert_eq!(effects, [delivered, send_effect(2, data(0))]);
    }
}
