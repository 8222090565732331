//! Message authentication: adds a message authentication code (MAC) that only the sender and the
//! receiver can compute.
//!
//! The layer runs directly on the network, below any acknowledgment layer, so that acks are
//! authenticated too. An unauthenticated ack could be forged to stop the retransmission of a
//! message that never arrived.
//!
//! The MAC is HMAC-SHA-256, truncated to 128 bits. It covers a label, the sender, the receiver and
//! the canonical encoding of the message. Each pair of processes has one key per direction, so a
//! message that is reflected to its sender or redirected to another process is rejected.
//!
//! * Source: Cachin, Guerraoui and Rodrigues, algorithm 2.4 (Authenticate and Filter).
//! * Requires: fair-loss links.
//! * Provides: authenticated fair-loss links (FLL1, FLL2 and AL3). With a [`ReliableLink`] on top,
//!   the stack provides AL1 to AL3.
//! * Cost: 16 bytes per message and no extra messages. A group send becomes one frame per receiver.
//! * Fault model: crashes, and Byzantine processes that hold only their own keys.
//! * Limitations: the layer does not detect replays. The reliable link drops them as duplicates, as
//!   long as it keeps its receiver state.
//!
//! [`ReliableLink`]: super::ReliableLink

use alloc::vec::Vec;
use core::marker::PhantomData;

use hmac::{Hmac, KeyInit, Mac};
use kernel::prelude::*;
use kernel::wire::encode;
use macros::payload;
use sha2::Sha256;

use super::keyring::Keyring;
use super::reliable::Upgradable;

/// Fair-loss links on which no process can impersonate another (FLL1, FLL2 and AL3).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AuthenticFairLoss;

impl Guarantee for AuthenticFairLoss {}
impl AtLeast<FairLoss> for AuthenticFairLoss {}
impl AtLeast<AuthenticFairLoss> for Authenticated {}

impl Upgradable for AuthenticFairLoss {
    type Upgraded = Authenticated;
}

/// A message with a MAC that authenticates its sender and receiver.
#[payload]
#[display("Sealed{{{msg}}}")]
pub struct Sealed<M> {
    /// The message, which is not encrypted.
    pub msg: M,
    /// The MAC.
    pub tag: MacTag,
}

/// An HMAC truncated to 128 bits.
pub type MacTag = [u8; 16];

impl<M> Sealed<M> {
    /// Applies a function to the inner message and keeps the tag.
    pub(super) fn map<N>(self, convert: impl FnOnce(M) -> N) -> Sealed<N> {
        let msg = convert(self.msg);
        let tag = self.tag;
        Sealed { msg, tag }
    }
}

/// A layer that adds a MAC to outgoing messages and drops incoming messages with an invalid MAC.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Authenticator<M> {
    keys: Keyring,
    msg: PhantomData<fn() -> M>,
}

impl<M> Authenticator<M> {
    /// Creates the layer for the owner of `keys`.
    #[must_use]
    pub const fn new(keys: Keyring) -> Self {
        Authenticator { keys, msg: PhantomData }
    }
}

impl<M: Payload> Protocol for Authenticator<M> {
    type Offers = Link<M, AuthenticFairLoss>;
    type Needs = Net<Sealed<M>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => assert!(
                fx.me() == self.keys.owner(),
                "the keyring belongs to {}, not to this process",
                self.keys.owner()
            ),
            Event::Request(Transmit { to, msg }) => {
                let me = fx.me();
                for to in to.receivers(me, &fx.env().overlay) {
                    let Some(key) = self.keys.sending_key(to) else {
                        fx.mark("no_key");
                        continue;
                    };
                    let tag = compute_mac(&key, me, to, &msg);
                    let tag = tag.finalize().into_bytes();
                    let mut sealed = Sealed { msg: msg.clone(), tag: [0; 16] };
                    sealed.tag.copy_from_slice(&tag[..16]);
                    fx.send(to, sealed);
                }
            }
            Event::Indication(Arrival { from, msg: sealed }) => {
                let me = fx.me();
                // Verify in constant time, so that timing does not reveal how much of a forged tag
                // is correct.
                let is_authentic = self.keys.receiving_key(from).is_some_and(|key| {
                    let mac = compute_mac(&key, from, me, &sealed.msg);
                    mac.verify_truncated_left(&sealed.tag).is_ok()
                });
                if is_authentic {
                    let msg = sealed.msg;
                    fx.indicate(Arrival { from, msg });
                } else {
                    fx.mark("forgery_rejected");
                }
            }
        }
    }
}

/// Domain separation label for link MACs.
const MAC_LABEL: &str = "stormglass link 1";

/// Replaces the tag of an encoded [`Sealed`] message with that of other keys.
pub(super) fn reseal(sealed: &[u8], sender: &Keyring, to: NodeId) -> Vec<u8> {
    let message = &sealed[..sealed.len().saturating_sub(size_of::<MacTag>())];
    let mut mac = new_hmac(&sender.sending_key(to).unwrap_or_default());
    mac.update(&encode(&(MAC_LABEL, sender.owner(), to)));
    mac.update(message);
    [message, &mac.finalize().into_bytes()[..size_of::<MacTag>()]].concat()
}

fn compute_mac<M: Payload>(key: &[u8; 32], from: NodeId, to: NodeId, msg: &M) -> Hmac<Sha256> {
    let mut mac = new_hmac(key);
    mac.update(&encode(&(MAC_LABEL, from, to, msg)));
    mac
}

fn new_hmac(key: &[u8]) -> Hmac<Sha256> {
    Hmac::<Sha256>::new_from_slice(key).expect("HMAC should accept keys of any length")
}

#[cfg(test)]
mod tests {
    use super::super::arq::{
        CongestionControl, Frame, RetransmissionConfig, Retransmit, Rto, TransmissionId,
    };
    use super::super::keyring::PairKeys;
    use super::super::reliable::ReliableLink;
    use super::*;
    use alloc::format;
    use alloc::vec::Vec;
    use kernel::test_harness::TestHarness;

    fn decode_hex(text: &str) -> Vec<u8> {
        let byte = |index| u8::from_str_radix(&text[index..index + 2], 16).unwrap();
        (0..text.len()).step_by(2).map(byte).collect()
    }

    /// RFC 4231, test cases 1, 2, 5 (truncated to 128 bits) and 6.
    #[test]
    fn matches_rfc_4231_test_vectors() {
        let cases: [(&[u8], &[u8], &str); 4] = [
            (
                &[0x0b; 20],
                b"Hi There",
                "b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7",
            ),
            (
                b"Jefe",
                b"what do ya want for nothing?",
                "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843",
            ),
            (&[0x0c; 20], b"Test With Truncation", "a3b6167473100ee06e0c796c2955552b"),
            (
                &[0xaa; 131],
                b"Test Using Larger Than Block-Size Key - Hash Key First",
                "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54",
            ),
        ];
        for (key, data, expected) in cases {
            let mut mac = new_hmac(key);
            mac.update(data);
            let expected = decode_hex(expected);
            assert_eq!(mac.finalize().into_bytes()[..expected.len()], expected);
        }
    }

    fn new_harness(owner: u32) -> TestHarness<Authenticator<u8>> {
        let owner = NodeId(owner);
        let mut harness = TestHarness::new(Authenticator::new(Keyring::from_seed(42, owner)));
        harness.as_node(owner, 3).boot();
        harness
    }

    /// Returns the frames that `from` sends for a multicast of `msg`, indexed by receiver.
    fn sealed_frames(from: u32, msg: u8) -> Vec<Sealed<u8>> {
        let sent = new_harness(from).request(Transmit { to: Group::All, msg }).effects();
        let body = |effect| match effect {
            Effect::Request(Transmit { msg, .. }) => msg,
            other => panic!("{other:?}"),
        };
        sent.into_iter().map(body).collect()
    }

    #[test]
    fn delivers_authentic_messages() {
        let from = NodeId(1);
        let msg = sealed_frames(1, 7)[0].clone();
        let effects = new_harness(0).indication(Arrival { from, msg }).effects();
        assert_eq!(effects, [Effect::Indicate(Arrival { from, msg: 7 })]);
        let loopback_frame = sealed_frames(1, 7)[1].clone();
        let arrival = Arrival { from, msg: loopback_frame };
        assert_eq!(new_harness(1).indication(arrival).effects().len(), 1);
    }

    /// Checks AL3 by changing the sender, the receiver, the direction, the message, the tag and the
    /// cluster's keys in turn.
    #[test]
    fn rejects_forged_messages() {
        let authentic = sealed_frames(1, 7)[0].clone();
        let with_flipped_bit = |bit: usize| {
            let mut forged = authentic.clone();
            forged.tag[bit / 8] ^= 1 << (bit % 8);
            forged
        };
        let other = Sealed { msg: 8, ..authentic.clone() };
        let mut forged = Vec::from([
            (2, authentic.clone()),
            (1, sealed_frames(1, 7)[2].clone()),
            (1, sealed_frames(0, 7)[1].clone()),
            (1, other),
        ]);
        forged.extend((0..128).map(|bit| (1, with_flipped_bit(bit))));
        let mut harness = new_harness(0);
        for (from, msg) in forged {
            let from = NodeId(from);
            let name = format!("{from} {msg:?}");
            let arrival = Arrival { from, msg };
            assert_eq!(harness.indication(arrival).effects(), [], "{name}");
            assert_eq!(harness.marks(), ["forgery_rejected"], "{name}");
        }
        let from = NodeId(1);
        let msg = authentic;
        let mut other_cluster =
            TestHarness::new(Authenticator::<u8>::new(Keyring::from_seed(43, NodeId(0))));
        assert_eq!(other_cluster.indication(Arrival { from, msg }).effects(), []);
    }

    /// If acks are not authenticated, a forged ack stops the retransmission of a lost message.
    #[test]
    fn forged_ack_does_not_stop_retransmission() {
        let config = RetransmissionConfig {
            rto: Rto::Fixed(SimDuration::from_millis(1)),
            max_attempts: None,
            max_backlog: 3,
            congestion_control: CongestionControl::Disabled,
        };
        let from = NodeId(1);
        let to = Group::One(NodeId(1));
        let ack = Frame::Ack(TransmissionId { incarnation: 0, seq: 0, attempt: 0 });
        let mut unauthenticated = TestHarness::new(ReliableLink::<u8>::new(config));
        unauthenticated.boot().request(Transmit { to, msg: 7 }).effects();
        let msg = ack.clone();
        let effects_after_ack = unauthenticated.indication(Arrival { from, msg }).effects();
        assert_eq!(effects_after_ack, [Effect::Disarm(Retransmit)]);

        let keys = Keyring::from_seed(42, NodeId(0));
        let link = ReliableLink::<u8, _>::new(config).over(Authenticator::new(keys));
        let mut harness = TestHarness::new(link);
        harness.boot().request(Transmit { to, msg: 7 }).effects();
        let msg = Sealed { msg: ack, tag: [0; 16] };
        assert_eq!(harness.indication(Arrival { from, msg }).effects(), []);
        assert_eq!(harness.marks(), ["forgery_rejected"]);
    }

    #[test]
    fn keys_are_hidden_and_unique_per_pair_and_direction() {
        assert_eq!(format!("{:?}", Keyring::from_seed(42, NodeId(1))), "Keyring(n1, ..)");
        let keyrings = [0, 1, 2].map(|owner| Keyring::from_seed(42, NodeId(owner)));
        let mut keys: Vec<_> = keyrings
            .iter()
            .flat_map(|keyring| keyrings.iter().map(|other| keyring.sending_key(other.owner())))
            .collect();
        keys.sort();
        keys.dedup();
        assert_eq!(keys.len(), 9);
        assert!(keys.iter().all(Option::is_some));
        assert_eq!(keyrings[0].sending_key(NodeId(1)), keyrings[1].receiving_key(NodeId(0)));
    }

    /// Returns a keyring for `owner` with pre-shared test keys for `peers`.
    fn pre_shared_keyring(owner: u32, peers: &[u32]) -> Keyring {
        let key = |from: u32, to: u32| [u8::try_from(16 * from + to).unwrap(); 32];
        let pair = |peer: &u32| {
            let sending = key(owner, *peer);
            let receiving = key(*peer, owner);
            (NodeId(*peer), PairKeys { sending, receiving })
        };
        Keyring::from_keys(NodeId(owner), peers.iter().map(pair))
    }

    #[test]
    fn pre_shared_keys_authenticate_known_peers() {
        fn assert_send_sync<T: Send + Sync>(_: &T) {}
        let boot = |keyring: Keyring| {
            let owner = keyring.owner();
            let mut harness = TestHarness::new(Authenticator::<u8>::new(keyring));
            harness.as_node(owner, 3).boot();
            harness
        };
        let from = NodeId(1);
        let mut sender = boot(pre_shared_keyring(1, &[2, 1, 0]));
        let sent = sender.request(Transmit { to: Group::All, msg: 7 }).effects();
        assert_eq!(sent.len(), 3);
        for (node, effect) in (0..).zip(sent) {
            let Effect::Request(Transmit { msg, .. }) = effect else {
                panic!("{effect:?}");
            };
            let mut receiver = boot(pre_shared_keyring(node, &[0, 1, 2]));
            let arrival = Arrival { from, msg };
            assert_eq!(
                receiver.indication(arrival.clone()).effects(),
                [Effect::Indicate(Arrival { from, msg: 7 })]
            );
            let mut receiver_without_key = boot(pre_shared_keyring(node, &[0, 2]));
            assert_eq!(receiver_without_key.indication(arrival).effects(), []);
            assert_eq!(receiver_without_key.marks(), ["forgery_rejected"]);
        }
        let keyring = pre_shared_keyring(1, &[0, 1, 2]);
        assert_send_sync(&keyring);
        assert_eq!(keyring, pre_shared_keyring(1, &[2, 0, 1]));
        assert!(keyring != pre_shared_keyring(1, &[0, 1]));
        assert_eq!(format!("{keyring:?}"), "Keyring(n1, ..)");
        let pair = PairKeys { sending: [1; 32], receiving: [2; 32] };
        assert_eq!(format!("{pair:?}"), "PairKeys(..)");
    }

    /// The layer sends nothing to receivers without a key, and still sends to all other receivers.
    #[test]
    fn skips_receivers_without_a_key() {
        let mut harness = TestHarness::new(Authenticator::<u8>::new(pre_shared_keyring(1, &[2])));
        harness.as_node(NodeId(1), 3).boot();
        let sent = harness.request(Transmit { to: Group::All, msg: 7 }).effects();
        assert_eq!(sent.len(), 1);
        assert_eq!(harness.marks(), ["no_key", "no_key"]);
    }

    /// Fault triggers match on the text of the inner message, so the frame must display that text.
    #[test]
    fn display_includes_inner_message() {
        let sealed = &sealed_frames(1, 7)[0];
        assert_eq!(format!("{sealed}"), "Sealed{7}");
    }
}
