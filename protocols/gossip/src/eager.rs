//! Eager Probabilistic Broadcast. Every received message, including duplicates, is forwarded to k
//! random peers for up to R rounds.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.9. Uses fair-loss links. Implements
//! probabilistic multicast (PB1 to PB3).
//!
//! Cost: exactly k(k^R − 1)/(k − 1) messages per multicast without loss, and at most R message
//! delays. Duplicates are not suppressed, so the message count grows with k^R and is independent of
//! the number of processes.
//!
//! Model: loss and crashes reduce the fraction of processes reached.
//!
//! Limitations: a process that the gossip misses never delivers. A restarted process forgets its
//! delivered messages, so it can deliver them again.

use core::fmt;
use core::marker::PhantomData;

use base::MAX_COUNT;
use base::peer_sampling::send_to_random_neighbors;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;
use multicast::{Multicast, MulticastPort, Probabilistic};

use super::data::Data;
use super::seen_cache::SeenCache;

/// A gossip message with its remaining number of rounds.
#[payload]
#[serde(rename = "Data")]
#[display("Data{{{} {} rounds {rounds}}}", data.id, data.payload)]
#[display(bound(P: fmt::Display))]
pub struct EagerGossipMessage<P> {
    /// The update being disseminated.
    pub data: Data<P>,
    /// Number of remaining rounds, including the current one. At least 1.
    pub rounds: u32,
}

/// The eager probabilistic multicast layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EagerProbabilistic<P> {
    fanout: u32,
    rounds: u32,
    ids: MsgIdGenerator,
    delivered: SeenCache,
    payload: PhantomData<fn() -> P>,
}

impl<P> EagerProbabilistic<P> {
    /// Creates a layer that forwards each message to `fanout` peers. Local multicasts travel for
    /// `rounds` rounds.
    #[must_use]
    pub fn new(fanout: u32, rounds: u32) -> Self {
        EagerProbabilistic {
            fanout,
            rounds,
            ids: MsgIdGenerator::new(),
            delivered: SeenCache::new(None),
            payload: PhantomData,
        }
    }

    /// Makes the layer forget the ID of a message `ttl` after it first saw the message. `None`
    /// keeps IDs forever.
    #[must_use]
    pub fn with_seen_ttl(mut self, ttl: Option<SimDuration>) -> Self {
        self.delivered = SeenCache::new(ttl);
        self
    }
}

impl<P: Payload> Protocol for EagerProbabilistic<P> {
    type Offers = MulticastPort<P, Probabilistic>;
    type Needs = Link<EagerGossipMessage<P>, FairLoss>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => {
                let id = self.ids.next(fx.me());
                self.deliver_and_gossip(Data { id, payload }, self.rounds, fx);
            }
            Event::Indication(Arrival { msg, .. }) => {
                // Cap the untrusted round count. No correct process exceeds the configured value.
                let remaining = msg.rounds.saturating_sub(1).min(self.rounds);
                self.deliver_and_gossip(msg.data, remaining, fx);
            }
        }
    }
}

impl<P: Payload> EagerProbabilistic<P> {
    /// Delivers the message if it is new. Forwards it, even if it is a duplicate, while rounds
    /// remain.
    fn deliver_and_gossip(&mut self, data: Data<P>, rounds: u32, fx: &mut impl Effects<Self>) {
        if self.delivered.insert(data.id, fx) {
            fx.indicate(data.deliver());
        }
        if rounds > 0 {
            send_to_random_neighbors(fx, self.fanout, &EagerGossipMessage { data, rounds });
        }
    }
}

/// The settings of `EagerProbabilistic`.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub struct EagerProbabilisticSettings {
    /// Number of peers that each node gossips to.
    #[setting(default = 3, range = 1..=MAX_COUNT, vary = [4, 6])]
    fanout: u32,
    /// Number of rounds for which a message is forwarded.
    ///
    /// The message count grows exponentially with the number of rounds, so the range is small.
    #[setting(default = 3, range = 1..=20, vary = [4])]
    rounds: u32,
    /// Time after which a node forgets that it has seen a message, and delivers a late copy again.
    /// Default: never.
    #[setting(positive)]
    seen_ttl: Option<SimDuration>,
}

impl ProtocolSpec for EagerProbabilisticSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "EagerProbabilistic",
        description: "gossip: forward every copy for a fixed number of rounds",
        messages: MessageComplexity::Approximate("k + k^2 + ... + k^R for fanout k and R rounds"),
        source: "CGR 3.9",
        layers: &["EagerProbabilistic"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Probabilistic>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        EagerProbabilistic::new(self.fanout, self.rounds).with_seen_ttl(self.seen_ttl)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;
    use multicast::Deliver;

    fn message(rounds: u32) -> EagerGossipMessage<u8> {
        EagerGossipMessage { data: Data { id: MsgId::new(NodeId(1), 0), payload: 7 }, rounds }
    }

    #[test]
    fn forwards_duplicates_while_rounds_remain() {
        let mut harness = TestHarness::new(EagerProbabilistic::new(1, 3));
        harness.choices(&[0, 1]).boot();
        let mut receive = |rounds| {
            let msg = message(rounds);
            let from = NodeId(1);
            harness.indication(Arrival { from, msg }).effects()
        };
        let send_effect = |to, rounds| {
            Effect::Request(Transmit { to: Group::One(NodeId(to)), msg: message(rounds) })
        };
        let delivered = Effect::Indicate(Deliver { origin: NodeId(1), payload: 7 });
        assert_eq!(receive(3), [delivered, send_effect(1, 2)]);
        assert_eq!(receive(2), [send_effect(2, 1)], "a duplicate is forwarded but not delivered");
        assert_eq!(receive(1), []);
    }
}
