//! Lazy push gossip. A process that receives a new update announces its ID to a few random peers
//! and sends the payload only on request.
//!
//! Source: the IHAVE and IWANT exchange of Plumtree (Leitão, Pereira and Rodrigues 2007), applied
//! to the gossip of Eugster et al. 2004. Uses fair-loss links. Implements probabilistic multicast
//! (PB1 to PB3).
//!
//! Cost: each process that the update reaches sends `fanout` announcements. Each of them except the
//! sender also needs one request and one payload transfer. Each hop takes three message delays,
//! compared with one for push gossip.
//!
//! Model: links may lose messages. If a request times out, it is sent to the next peer that
//! announced the update.
//!
//! Limitations: like push gossip, the multicast is not atomic. Only recent updates are cached, so a
//! late request gets no response. A restarted process forgets its delivered messages, so it can
//! deliver them again.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use base::MAX_COUNT;
use base::peer_sampling::send_to_random_neighbors;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;
use multicast::{Multicast, MulticastPort, Probabilistic};

use super::data::Data;
use super::lazy::BUFFER_OVERFLOW;
use super::seen_cache::SeenCache;

/// Maximum number of updates cached to serve requests.
const MAX_CACHED: usize = 64;
/// Maximum number of outstanding requests. `MAX_ANNOUNCERS` limits the fallback peers per request.
const MAX_REQUESTS: usize = 64;
const MAX_ANNOUNCERS: usize = 8;

/// A wire message of lazy push gossip.
#[payload]
pub enum LazyPushMessage<P> {
    /// An announcement that the sender has this update.
    #[display("IHave{{{_0}}}")]
    IHave(MsgId),
    /// A request for an announced update.
    #[display("IWant{{{_0}}}")]
    IWant(MsgId),
    /// The requested update.
    Data(Data<P>),
}

/// The timeout for an outstanding `IWant` request.
#[payload(Copy)]
#[display("request timeout {_0}")]
pub struct RequestTimer(pub MsgId);

/// An update that has been requested but not yet received.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PendingRequest {
    id: MsgId,
    /// Other peers that announced the update and have not been asked yet.
    announcers: Vec<NodeId>,
}

/// The lazy push gossip layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LazyPush<P> {
    fanout: u32,
    timeout: SimDuration,
    ids: MsgIdGenerator,
    seen: SeenCache,
    /// Recent updates, oldest first.
    cache: VecDeque<Data<P>>,
    requests: Vec<PendingRequest>,
}

impl<P> LazyPush<P> {
    /// Creates a layer that announces updates to `fanout` peers and retries a request with another
    /// peer after `timeout`.
    #[must_use]
    pub fn new(fanout: u32, timeout: SimDuration) -> Self {
        LazyPush {
            fanout,
            timeout,
            ids: MsgIdGenerator::new(),
            seen: SeenCache::new(None),
            cache: VecDeque::new(),
            requests: Vec::new(),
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

impl<P: Payload> Protocol for LazyPush<P> {
    type Offers = MulticastPort<P, Probabilistic>;
    type Needs = Link<LazyPushMessage<P>, FairLoss>;
    type Timer = RequestTimer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => {
                let id = self.ids.next(fx.me());
                self.on_update(Data { id, payload }, fx);
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                LazyPushMessage::IHave(id) => self.on_ihave(from, id, fx),
                LazyPushMessage::IWant(id) => self.on_iwant(from, id, fx),
                LazyPushMessage::Data(data) => self.on_update(data, fx),
            },
            Event::Timer(RequestTimer(id)) => self.on_request_timeout(id, fx),
        }
    }
}

impl<P: Payload> LazyPush<P> {
    fn on_update(&mut self, data: Data<P>, fx: &mut impl Effects<Self>) {
        let id = data.id;
        if !self.seen.insert(id, fx) {
            return;
        }
        if let Some(index) = self.find_request(id) {
            self.requests.remove(index);
            fx.disarm(RequestTimer(id));
        }
        fx.indicate(data.deliver());
        if self.cache.len() == MAX_CACHED {
            self.cache.pop_front();
        }
        self.cache.push_back(data);
        send_to_random_neighbors(fx, self.fanout, &LazyPushMessage::IHave(id));
    }

    fn on_ihave(&mut self, from: NodeId, id: MsgId, fx: &mut impl Effects<Self>) {
        if self.seen.contains(id, fx) {
            return;
        }
        match self.find_request(id) {
            Some(index) => {
                let announcers = &mut self.requests[index].announcers;
                if announcers.len() < MAX_ANNOUNCERS && !announcers.contains(&from) {
                    announcers.push(from);
                }
            }
            None if self.requests.len() < MAX_REQUESTS => {
                self.requests.push(PendingRequest { id, announcers: vec![] });
                self.send_iwant(from, id, fx);
            }
            None => fx.mark("gossip_buffer_full"),
        }
    }

    fn on_iwant(&mut self, from: NodeId, id: MsgId, fx: &mut impl Effects<Self>) {
        if let Some(data) = self.cache.iter().find(|data| data.id == id) {
            fx.send(from, LazyPushMessage::Data(data.clone()));
        }
    }

    fn send_iwant(&self, peer: NodeId, id: MsgId, fx: &mut impl Effects<Self>) {
        fx.send(peer, LazyPushMessage::IWant(id));
        fx.arm(RequestTimer(id), self.timeout);
    }

    /// Handles a request timeout by asking the next peer that announced the update. If no peer
    /// remains, drops the request. A later announcement starts a new one.
    fn on_request_timeout(&mut self, id: MsgId, fx: &mut impl Effects<Self>) {
        let Some(index) = self.find_request(id) else {
            return;
        };
        if self.requests[index].announcers.is_empty() {
            self.requests.remove(index);
        } else {
            let peer = self.requests[index].announcers.remove(0);
            self.send_iwant(peer, id, fx);
        }
    }

    fn find_request(&self, id: MsgId) -> Option<usize> {
        self.requests.iter().position(|request| request.id == id)
    }
}

/// The settings of `LazyPush`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(BUFFER_OVERFLOW)]
pub struct LazyPushSettings {
    /// Number of peers that each node gossips to.
    #[setting(default = 3, range = 1..=MAX_COUNT, vary = [4, 6])]
    fanout: u32,
    /// Time to wait for a payload before requesting it from another peer.
    #[setting(default = "200ms", positive, vary = ["100ms", "50ms"])]
    timeout: SimDuration,
    /// Time after which a node forgets that it has seen a message, and delivers a late copy again.
    /// Default: never.
    #[setting(positive)]
    seen_ttl: Option<SimDuration>,
}

impl ProtocolSpec for LazyPushSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LazyPush",
        description: "gossip message ids (IHAVE) and send payloads on request (IWANT)",
        messages: MessageComplexity::Approximate("n-1 payloads, fanout ids per node, n-1 requests"),
        source: "Leitao et al. 2007",
        layers: &["LazyPush"],
        template: Template::LONG_DEADLINE,
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Probabilistic>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        LazyPush::new(self.fanout, self.timeout).with_seen_ttl(self.seen_ttl)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;
    use multicast::Deliver;

    const TIMEOUT: SimDuration = SimDuration::from_millis(50);
    const ID: MsgId = MsgId::new(NodeId(1), 0);

    fn setup() -> TestHarness<LazyPush<u8>> {
        let mut harness = TestHarness::new(LazyPush::new(1, TIMEOUT));
        harness.boot();
        harness
    }

    fn receive(
        harness: &mut TestHarness<LazyPush<u8>>,
        from: u32,
        msg: LazyPushMessage<u8>,
    ) -> Vec<Effect<LazyPush<u8>>> {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    fn send_effect(to: u32, msg: LazyPushMessage<u8>) -> Effect<LazyPush<u8>> {
        Effect::Request(Transmit { to: Group::One(NodeId(to)), msg })
    }

    fn update() -> LazyPushMessage<u8> {
        LazyPushMessage::Data(Data { id: ID, payload: 7 })
    }

    #[test]
    fn requests_announced_update_and_announces_it() {
        let mut harness = setup();
        let on_announcement =
            [send_effect(2, LazyPushMessage::IWant(ID)), Effect::Arm(RequestTimer(ID), TIMEOUT)];
        assert_eq!(receive(&mut harness, 2, LazyPushMessage::IHave(ID)), on_announcement);
        assert_eq!(
            receive(&mut harness, 1, LazyPushMessage::IHave(ID)),
            [],
            "only one request is outstanding per update"
        );
        harness.choices(&[0]);
        let delivered = Effect::Indicate(Deliver { origin: NodeId(1), payload: 7 });
        let on_payload = [
            Effect::Disarm(RequestTimer(ID)),
            delivered,
            send_effect(1, LazyPushMessage::IHave(ID)),
        ];
        assert_eq!(receive(&mut harness, 2, update()), on_payload);
        assert_eq!(receive(&mut harness, 1, LazyPushMessage::IHave(ID)), []);
        assert_eq!(
            receive(&mut harness, 1, LazyPushMessage::IWant(ID)),
            [send_effect(1, update())]
        );
    }

    #[test]
    fn retries_with_next_announcer() {
        let mut harness = setup();
        receive(&mut harness, 2, LazyPushMessage::IHave(ID));
        receive(&mut harness, 1, LazyPushMessage::IHave(ID));
        let retry_effects = harness.timer(RequestTimer(ID)).effects();
        assert_eq!(retry_effects[0], send_effect(1, LazyPushMessage::IWant(ID)));
        assert_eq!(harness.timer(RequestTimer(ID)).effects(), [], "no announcer remains");
        let new_request_effects = receive(&mut harness, 2, LazyPushMessage::IHave(ID));
        assert_eq!(new_request_effects[0], send_effect(2, LazyPushMessage::IWant(ID)));
    }
}
