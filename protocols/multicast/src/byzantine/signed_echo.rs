//! Signed Echo Broadcast. The sender collects a quorum of signed echoes and sends them to all
//! processes as a certificate.
//!
//! Source: Reiter, *Secure agreement protocols* (1994); Cachin, Guerraoui and Rodrigues, Alg. 3.17.
//! Uses authenticated links and digital signatures. Implements Byzantine consistent multicast (BCB1
//! to BCB4).
//!
//! Cost: 3(N−1) messages per multicast and three message delays. The `Final` message carries a
//! quorum of signatures. The message count is linear, unlike that of authenticated echo multicast,
//! because a signed echo goes only to the sender.
//!
//! Model: asynchronous, f Byzantine processes, N > 3f.
//!
//! Limitations: there is no totality, because a Byzantine sender can send `Final` to only some
//! processes. With N = 3f, the algorithm fails in the same way as authenticated echo multicast.
//!
//! Memory: a delivered message takes a few bits. A local multicast is kept until it has a quorum of
//! signatures. The IDs of echoed messages are kept, and this set grows without bound if Byzantine
//! senders use non-consecutive sequence numbers.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use base::quorums::Quorums;
use base::seen::SeenSet;
use base::signature::{DEALER_SECRET, Signature, SignatureKeys, SignatureScheme, SignedVote};
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use super::send_phase::{SendPhase, WRONG_SENDER, check_origin};
use crate::{Consistent, Deliver, Multicast, MulticastPort};

/// Domain separation tag. It prevents a signature made for another purpose from being valid as an
/// echo.
const ECHO_DOMAIN: &str = "signed echo";

/// A wire message of signed echo multicast.
#[payload]
pub enum SignedEchoMessage<P> {
    /// The sender's initial message.
    #[display("Send{{{id} {payload}}}")]
    Send {
        /// ID of the multicast.
        id: MsgId,
        /// The application payload.
        payload: P,
    },
    /// A signed echo of the `Send` message, returned to the sender.
    #[display("Echo{{{id}}}")]
    Echo {
        /// ID of the multicast.
        id: MsgId,
        /// Signature over the ID and the payload.
        signature: Signature,
    },
    /// The sender's proof that a quorum has signed the payload.
    #[display("Final{{{id} {payload} signed by {}}}", certificate.len())]
    Final {
        /// ID of the multicast.
        id: MsgId,
        /// The signed payload.
        payload: P,
        /// A quorum of echo signatures.
        certificate: Vec<SignedVote>,
    },
}

/// The signed echo multicast layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SignedEcho<P> {
    quorums: Quorums,
    keys: SignatureKeys,
    send_phase: SendPhase,
    delivered: SeenSet,
    /// Local multicasts that do not yet have a quorum of signatures, by ID.
    pending: BTreeMap<MsgId, PendingMulticast<P>>,
}

/// A local multicast and the signatures collected for it so far.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PendingMulticast<P> {
    payload: P,
    certificate: BTreeMap<NodeId, Signature>,
}

impl<P> SignedEcho<P> {
    /// Creates the layer with the given quorum sizes and the keys for signing and verification.
    #[must_use]
    pub const fn new(quorums: Quorums, keys: SignatureKeys) -> Self {
        SignedEcho {
            quorums,
            keys,
            send_phase: SendPhase::new(),
            delivered: SeenSet::new(),
            pending: BTreeMap::new(),
        }
    }
}

impl<P: Payload> Protocol for SignedEcho<P> {
    type Offers = MulticastPort<P, Consistent>;
    type Needs = Link<SignedEchoMessage<P>, Authenticated>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.send_phase.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => self.on_multicast(payload, fx),
            Event::Indication(Arrival { from, msg }) => match msg {
                SignedEchoMessage::Send { id, payload } => self.on_send(from, id, &payload, fx),
                SignedEchoMessage::Echo { id, signature } => self.on_echo(from, id, signature, fx),
                SignedEchoMessage::Final { id, payload, certificate } => {
                    self.on_final(from, id, payload, &certificate, fx)
                }
            },
        }
    }
}

impl<P: Payload> SignedEcho<P> {
    fn on_multicast(&mut self, payload: P, fx: &mut impl Effects<Self>) {
        let id = self.send_phase.next_id(fx.me());
        let pending = PendingMulticast { payload: payload.clone(), certificate: BTreeMap::new() };
        self.pending.insert(id, pending);
        fx.send(Group::All, SignedEchoMessage::Send { id, payload });
    }

    fn on_send(&mut self, from: NodeId, id: MsgId, payload: &P, fx: &mut impl Effects<Self>) {
        if self.send_phase.accept_send(from, id, fx) {
            let signature = self.keys.sign(fx.me(), &(ECHO_DOMAIN, id, payload));
            fx.send(from, SignedEchoMessage::Echo { id, signature });
        }
    }

    fn on_echo(
        &mut self,
        from: NodeId,
        id: MsgId,
        signature: Signature,
        fx: &mut impl Effects<Self>,
    ) {
        if !check_origin(fx.me(), id, fx) {
            return;
        }
        // A missing entry means that the multicast already has a quorum or does not exist.
        let Some(pending) = self.pending.get_mut(&id) else {
            return;
        };
        let statement = (ECHO_DOMAIN, id, &pending.payload);
        if !self.keys.verify(from, &statement, &signature) {
            fx.mark("signature_rejected");
            return;
        }
        pending.certificate.insert(from, signature);
        let quorum = self.quorums.echo_quorum(fx.nodes()) as usize;
        if pending.certificate.len() < quorum {
            return;
        }
        if let Some(PendingMulticast { payload, certificate }) = self.pending.remove(&id) {
            let certificate = certificate
                .into_iter()
                .map(|(signer, signature)| SignedVote { signer, signature })
                .collect();
            let msg = SignedEchoMessage::Final { id, payload, certificate };
            fx.send(Group::All, msg);
        }
    }

    fn on_final(
        &mut self,
        from: NodeId,
        id: MsgId,
        payload: P,
        certificate: &[SignedVote],
        fx: &mut impl Effects<Self>,
    ) {
        if !check_origin(from, id, fx) || self.delivered.contains(id) {
            return;
        }
        if !self.verify_certificate(fx.nodes(), id, &payload, certificate) {
            fx.mark("signature_rejected");
            return;
        }
        self.delivered.insert(id);
        fx.indicate(Deliver { origin: id.origin, payload });
    }

    /// Returns whether a quorum of distinct processes has signed the payload.
    ///
    /// Only the first signature per signer is verified, so a Byzantine message costs at most N
    /// verifications.
    fn verify_certificate(
        &self,
        nodes: u32,
        id: MsgId,
        payload: &P,
        certificate: &[SignedVote],
    ) -> bool {
        let mut signers = BTreeSet::new();
        let valid_signatures = certificate.iter().filter(|SignedVote { signer, signature }| {
            let is_new = signer.0 < nodes && signers.insert(*signer);
            is_new && self.keys.verify(*signer, &(ECHO_DOMAIN, id, payload), signature)
        });
        valid_signatures.count() >= self.quorums.echo_quorum(nodes) as usize
    }
}

/// The settings of `SignedEcho`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    WRONG_SENDER,
    signature_rejected = "a signature was invalid, or a certificate had too few signatures"
)]
pub struct SignedEchoSettings {
    #[setting(flatten)]
    quorums: Quorums,
    /// Signature scheme: fast symbolic signatures, or real Ed25519.
    #[setting(name = "signatures", default = Symbolic, vary = [Ed25519])]
    scheme: SignatureScheme,
}

impl ProtocolSpec for SignedEchoSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "SignedEcho",
        description: "Byzantine consistent multicast with a quorum of signatures",
        messages: MessageComplexity::Exact(&[MessageCost::new("3*(n-1)", "3*n", "3")]),
        source: "CGR 3.17",
        layers: &["SignedEcho"],
        fault_model: FaultModel::Byzantine,
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Consistent>;
    type Links = Authenticated;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        self.quorums.fault_model(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        SignedEcho::new(self.quorums, SignatureKeys::from_dealer_secret(self.scheme, DEALER_SECRET))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base::signature::SignatureScheme;
    use kernel::test_harness::TestHarness;

    type Layer = SignedEcho<u8>;
    type Message = SignedEchoMessage<u8>;

    fn id(origin: u32, seq: u32) -> MsgId {
        MsgId::new(NodeId(origin), seq)
    }

    fn keys(scheme: SignatureScheme) -> SignatureKeys {
        SignatureKeys::from_dealer_secret(scheme, [7; 32])
    }

    fn sign(signer: u32, id: MsgId, payload: u8) -> Signature {
        keys(SignatureScheme::Symbolic).sign(NodeId(signer), &(ECHO_DOMAIN, id, &payload))
    }

    /// Returns a harness for process 0 of 4 with f = 1. A quorum is three signatures.
    fn setup(scheme: SignatureScheme) -> TestHarness<Layer> {
        let mut harness = TestHarness::new(SignedEcho::new(Quorums::new(None, None), keys(scheme)));
        harness.as_node(NodeId(0), 4).boot();
        harness
    }

    fn receive(harness: &mut TestHarness<Layer>, from: u32, msg: Message) -> Vec<Effect<Layer>> {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    /// Builds a `Final` message for `payload`. Its certificate contains the signatures of `signers`
    /// over `signed_payload`.
    fn final_message(id: MsgId, payload: u8, signers: &[u32], signed_payload: u8) -> Message {
        let certificate = signers.iter().map(|signer| SignedVote {
            signer: NodeId(*signer),
            signature: sign(*signer, id, signed_payload),
        });
        SignedEchoMessage::Final { id, payload, certificate: certificate.collect() }
    }

    /// Runs a complete multicast with both signature schemes: `Send`, signed echoes, `Final` and
    /// delivery.
    #[test]
    fn delivers_with_quorum_of_signatures() {
        for scheme in [SignatureScheme::Symbolic, SignatureScheme::Ed25519] {
            let mut sender = setup(scheme);
            let id = id(0, 0);
            let send = SignedEchoMessage::Send { id, payload: 7 };
            let to_all = |msg| [Effect::Request(Transmit { to: Group::All, msg })];
            assert_eq!(sender.request(Multicast(7)).effects(), to_all(send.clone()));
            let mut finals = Vec::new();
            for node in 0..4 {
                let mut signer = setup(scheme);
                signer.as_node(NodeId(node), 4);
                let sent = receive(&mut signer, 0, send.clone());
                let [Effect::Request(Transmit { to, msg: echo })] = &sent[..] else {
                    panic!("{sent:?}");
                };
                assert_eq!(*to, Group::One(NodeId(0)));
                let effects = receive(&mut sender, node, echo.clone());
                assert_eq!(
                    receive(&mut sender, node, echo.clone()),
                    [],
                    "a duplicate echo is ignored"
                );
                assert_eq!(effects.len(), usize::from(node == 2), "{node}");
                finals.extend(effects);
            }
            let Some(Effect::Request(Transmit { to, msg })) = finals.pop() else {
                panic!("no Final message was sent");
            };
            assert_eq!(to, Group::All);
            let delivered = Effect::Indicate(Deliver { origin: NodeId(0), payload: 7 });
            assert_eq!(receive(&mut sender, 0, msg.clone()), [delivered]);
            assert_eq!(receive(&mut sender, 0, msg), [], "a duplicate Final should be ignored");
            assert_eq!(sender.marks(), [""; 0]);
            assert!(sender.layer.pending.is_empty());
        }
    }

    #[test]
    fn signs_only_the_first_send() {
        let mut harness = setup(SignatureScheme::Symbolic);
        let send = |payload| SignedEchoMessage::Send { id: id(1, 0), payload };
        assert_eq!(receive(&mut harness, 2, send(7)), []);
        assert_eq!(harness.marks(), ["wrong_origin"]);
        assert_eq!(receive(&mut harness, 1, send(7)).len(), 1);
        assert_eq!(receive(&mut harness, 1, send(8)), []);
    }

    #[test]
    fn rejects_invalid_echo_signature() {
        let mut harness = setup(SignatureScheme::Symbolic);
        harness.request(Multicast(7)).effects();
        let own_id = id(0, 0);
        for signature in [sign(1, own_id, 8), sign(2, own_id, 7), sign(1, id(0, 1), 7)] {
            let echo = SignedEchoMessage::Echo { id: own_id, signature };
            assert_eq!(receive(&mut harness, 1, echo), []);
            assert_eq!(harness.marks(), ["signature_rejected"]);
        }
        let signature = sign(1, id(1, 0), 7);
        let misdirected = SignedEchoMessage::Echo { id: id(1, 0), signature };
        assert_eq!(receive(&mut harness, 1, misdirected), []);
        assert_eq!(harness.marks(), ["wrong_origin"]);
    }

    /// BCB4 Consistency: a payload without a quorum of valid signatures is never delivered.
    #[test]
    fn rejects_final_without_valid_quorum() {
        let mut harness = setup(SignatureScheme::Symbolic);
        let id = id(1, 0);
        let too_few = final_message(id, 7, &[1, 2], 7);
        let duplicate_signers = final_message(id, 7, &[1, 2, 2, 1], 7);
        let unknown_signers = final_message(id, 7, &[1, 2, 4, 5], 7);
        let wrong_payload = final_message(id, 8, &[0, 1, 2], 7);
        for forged in [too_few, duplicate_signers, unknown_signers, wrong_payload] {
            assert_eq!(receive(&mut harness, 1, forged), []);
            assert_eq!(harness.marks(), ["signature_rejected"]);
        }
        let genuine = final_message(id, 7, &[0, 1, 2], 7);
        assert_eq!(receive(&mut harness, 2, genuine.clone()), []);
        assert_eq!(harness.marks(), ["wrong_origin"]);
        assert_eq!(receive(&mut harness, 1, genuine).len(), 1);
    }
}
