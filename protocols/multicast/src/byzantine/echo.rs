//! Authenticated Echo Broadcast. A process delivers a payload once a Byzantine quorum has echoed
//! it.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.16. Uses authenticated links. Implements
//! Byzantine consistent multicast (BCB1 to BCB4).
//!
//! Cost: N²−1 messages per multicast and two message delays.
//!
//! Model: asynchronous, f Byzantine processes, N > 3f.
//!
//! Limitations: there is no totality. If the sender omits some receivers, some correct processes
//! may deliver while others never do. With N = 3f, the correct processes alone do not form a
//! quorum, so silent Byzantine processes block all delivery. If the quorum size is set too low, an
//! equivocating sender can make two halves of the group deliver different payloads.
//!
//! Memory: a delivered message takes a few bits. State for an instance that never reaches a quorum
//! is kept forever. The algorithm does not limit how many instances Byzantine processes can start.

use base::quorums::Quorums;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use super::send_phase::{SendPhase, UNKNOWN_SENDER, WRONG_SENDER};
use super::votes::Votes;
use crate::{Consistent, Deliver, Multicast, MulticastPort};

/// A wire message of authenticated echo multicast.
#[payload]
pub enum EchoMessage<P> {
    /// The sender's initial message.
    #[display("Send{{{id} {payload}}}")]
    Send {
        /// ID of the multicast.
        id: MsgId,
        /// The application payload.
        payload: P,
    },
    /// An echo of the sender's `Send` message.
    #[display("Echo{{{id} {payload}}}")]
    Echo {
        /// ID of the multicast.
        id: MsgId,
        /// The payload that the echoing process received from the sender.
        payload: P,
    },
}

/// The authenticated echo multicast layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AuthenticatedEcho<P> {
    quorums: Quorums,
    send_phase: SendPhase,
    /// Received `Echo` votes. A payload is delivered when it reaches a quorum.
    echoes: Votes<P>,
}

impl<P> AuthenticatedEcho<P> {
    /// Creates the layer with the given quorum sizes.
    #[must_use]
    pub const fn new(quorums: Quorums) -> Self {
        AuthenticatedEcho { quorums, send_phase: SendPhase::new(), echoes: Votes::new() }
    }
}

impl<P: Payload> Protocol for AuthenticatedEcho<P> {
    type Offers = MulticastPort<P, Consistent>;
    type Needs = Link<EchoMessage<P>, Authenticated>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.send_phase.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => self.on_multicast(payload, fx),
            Event::Indication(Arrival { from, msg }) => match msg {
                EchoMessage::Send { id, payload } => self.on_send(from, id, payload, fx),
                EchoMessage::Echo { id, payload } => self.on_echo(from, id, payload, fx),
            },
        }
    }
}

impl<P: Payload> AuthenticatedEcho<P> {
    fn on_multicast(&mut self, payload: P, fx: &mut impl Effects<Self>) {
        let id = self.send_phase.next_id(fx.me());
        fx.send(Group::All, EchoMessage::Send { id, payload });
    }

    fn on_send(&mut self, from: NodeId, id: MsgId, payload: P, fx: &mut impl Effects<Self>) {
        if self.send_phase.accept_send(from, id, fx) {
            fx.send(Group::All, EchoMessage::Echo { id, payload });
        }
    }

    fn on_echo(&mut self, from: NodeId, id: MsgId, payload: P, fx: &mut impl Effects<Self>) {
        let count = self.echoes.add(from, id, &payload, fx);
        if count >= Some(self.quorums.echo_quorum(fx.nodes())) {
            self.echoes.close(id);
            fx.indicate(Deliver { origin: id.origin, payload });
        }
    }
}

/// The settings of `AuthenticatedEcho`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(WRONG_SENDER, UNKNOWN_SENDER)]
pub struct AuthenticatedEchoSettings {
    #[setting(flatten)]
    quorums: Quorums,
}

impl ProtocolSpec for AuthenticatedEchoSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "AuthenticatedEcho",
        description: "Byzantine consistent multicast with a quorum of echoes",
        messages: MessageComplexity::Exact(&[MessageCost::new("n*n-1", "n*n+n", "2")]),
        source: "CGR 3.16",
        layers: &["AuthenticatedEcho"],
        fault_model: FaultModel::Byzantine,
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Consistent>;
    type Links = Authenticated;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        self.quorums.fault_model(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        AuthenticatedEcho::new(self.quorums)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use kernel::test_harness::TestHarness;

    type Layer = AuthenticatedEcho<u8>;

    fn id(origin: u32, seq: u32) -> MsgId {
        MsgId::new(NodeId(origin), seq)
    }

    /// Returns a harness for process 0 of 4 with f = 1.
    fn setup() -> TestHarness<Layer> {
        let mut harness = TestHarness::new(AuthenticatedEcho::new(Quorums::new(None, None)));
        harness.as_node(NodeId(0), 4).boot();
        harness
    }

    fn receive_send(
        harness: &mut TestHarness<Layer>,
        from: u32,
        id: MsgId,
        payload: u8,
    ) -> Vec<Effect<Layer>> {
        let msg = EchoMessage::Send { id, payload };
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    fn receive_echo(
        harness: &mut TestHarness<Layer>,
        from: u32,
        id: MsgId,
        payload: u8,
    ) -> Vec<Effect<Layer>> {
        let msg = EchoMessage::Echo { id, payload };
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    fn multicast_effect(msg: EchoMessage<u8>) -> Effect<Layer> {
        Effect::Request(Transmit { to: Group::All, msg })
    }

    fn delivery(origin: u32, payload: u8) -> Effect<Layer> {
        Effect::Indicate(Deliver { origin: NodeId(origin), payload })
    }

    #[test]
    fn multicasts_get_unique_ids() {
        let mut harness = setup();
        for (seq, payload) in [(0, 7), (1, 7)] {
            let id = id(0, seq);
            let sent = harness.request(Multicast(payload)).effects();
            assert_eq!(sent, [multicast_effect(EchoMessage::Send { id, payload })]);
        }
    }

    /// If a process echoed twice, an equivocating sender could collect votes for two payloads from
    /// that process.
    #[test]
    fn echoes_only_the_first_send() {
        let mut harness = setup();
        let id = id(1, 0);
        let payload = 7;
        assert_eq!(
            receive_send(&mut harness, 1, id, payload),
            [multicast_effect(EchoMessage::Echo { id, payload })]
        );
        assert_eq!(receive_send(&mut harness, 1, id, 8), []);
        assert_eq!(receive_send(&mut harness, 1, id, payload), []);
    }

    /// BCB3 Integrity: the authenticated link is the only evidence of the sender's identity.
    #[test]
    fn rejects_spoofed_origin() {
        let mut harness = setup();
        assert_eq!(receive_send(&mut harness, 2, id(1, 0), 7), []);
        assert_eq!(harness.marks(), ["wrong_origin"]);
        assert_eq!(
            receive_send(&mut harness, 1, id(1, 0), 8).len(),
            1,
            "the real origin is accepted"
        );
        assert_eq!(receive_echo(&mut harness, 2, id(4, 0), 7), []);
        assert_eq!(harness.marks(), ["no_such_origin"]);
    }

    #[test]
    fn delivers_once_at_a_quorum_for_one_payload() {
        let mut harness = setup();
        let id = id(1, 0);
        assert_eq!(receive_echo(&mut harness, 0, id, 7), []);
        assert_eq!(receive_echo(&mut harness, 1, id, 8), []);
        assert_eq!(receive_echo(&mut harness, 2, id, 7), []);
        assert_eq!(receive_echo(&mut harness, 2, id, 7), [], "a duplicate vote is ignored");
        assert_eq!(receive_echo(&mut harness, 1, id, 7), [], "a vote cannot be changed");
        assert_eq!(receive_echo(&mut harness, 3, id, 7), [delivery(1, 7)]);
        assert_eq!(receive_echo(&mut harness, 3, id, 7), []);
    }

    /// Only the ID of a delivered message is kept, and late echoes do not recreate the vote tally.
    /// A late `Send` is still echoed, because other processes may need the vote.
    #[test]
    fn discards_echoes_after_delivery() {
        let mut harness = setup();
        for seq in 0..100 {
            for from in 0..4 {
                receive_echo(&mut harness, from, id(1, seq), 7);
            }
            assert_eq!(receive_send(&mut harness, 1, id(1, seq), 7).len(), 1);
        }
        let mut expected = AuthenticatedEcho::new(Quorums::new(None, None));
        for seq in 0..100 {
            expected.send_phase.sent_echo.insert(id(1, seq));
            expected.echoes.close(id(1, seq));
        }
        assert_eq!(harness.layer, expected);
    }
}
