//! Authenticated Double-Echo Broadcast (Bracha's reliable broadcast). A process sends `Ready` after
//! a quorum of `Echo` messages and delivers after more than 2f `Ready` messages.
//!
//! Source: Bracha, *Asynchronous Byzantine agreement protocols* (1987); Cachin, Guerraoui and
//! Rodrigues, Alg. 3.18. Uses authenticated links. Implements Byzantine reliable multicast (BRB1 to
//! BRB5).
//!
//! Cost: (N−1)(2N+1) messages per multicast and three message delays (fewer if f = 0).
//!
//! Model: asynchronous, f Byzantine processes, N > 3f.
//!
//! Totality relies on the amplification step. A process that delivers has received more than 2f
//! `Ready` messages, and more than f of them came from correct processes. Every correct process
//! eventually receives the `Ready` messages of those correct processes, and then sends its own
//! `Ready`.
//!
//! Limitations: if N = 3f, or if the quorum size is set too low, the algorithm fails in the same
//! way as authenticated echo multicast.
//!
//! Memory: a delivered message takes a few bits. State for an instance that never completes is kept
//! forever, and Byzantine processes can start any number of instances.

use base::quorums::Quorums;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use super::send_phase::{SendPhase, UNKNOWN_SENDER, WRONG_SENDER};
use super::votes::Votes;
use crate::{ByzantineReliable, Deliver, Multicast, MulticastPort};

/// A wire message of double-echo multicast.
#[payload]
pub enum DoubleEchoMessage<P> {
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
    /// An announcement that no other payload can reach a quorum.
    #[display("Ready{{{id} {payload}}}")]
    Ready {
        /// ID of the multicast.
        id: MsgId,
        /// The only payload that can be delivered.
        payload: P,
    },
}

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "protocol: Bracha(bug: ..)")]
pub enum Bug {
    /// A node sends READY only after a quorum of echoes, and not after more than f READY messages.
    ///
    /// A sender that omits some receivers can then violate totality.
    NeverAmplifies,
}

/// The double-echo multicast layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Bracha<P> {
    quorums: Quorums,
    bug: Option<Bug>,
    send_phase: SendPhase,
    /// Received `Echo` votes. An instance is closed when this process sends `Ready` (`sentready` in
    /// the book).
    echoes: Votes<P>,
    /// Received `Ready` votes. An instance is closed when this process delivers.
    readies: Votes<P>,
}

impl<P> Bracha<P> {
    /// Creates the layer with the given quorum sizes.
    #[must_use]
    pub const fn new(quorums: Quorums, bug: Option<Bug>) -> Self {
        Bracha {
            quorums,
            bug,
            send_phase: SendPhase::new(),
            echoes: Votes::new(),
            readies: Votes::new(),
        }
    }
}

impl<P: Payload> Protocol for Bracha<P> {
    type Offers = MulticastPort<P, ByzantineReliable>;
    type Needs = Link<DoubleEchoMessage<P>, Authenticated>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.send_phase.ids.boot(boot.incarnation),
            Event::Request(Multicast(payload)) => self.on_multicast(payload, fx),
            Event::Indication(Arrival { from, msg }) => match msg {
                DoubleEchoMessage::Send { id, payload } => self.on_send(from, id, payload, fx),
                DoubleEchoMessage::Echo { id, payload } => self.on_echo(from, id, payload, fx),
                DoubleEchoMessage::Ready { id, payload } => self.on_ready(from, id, payload, fx),
            },
        }
    }
}

impl<P: Payload> Bracha<P> {
    fn on_multicast(&mut self, payload: P, fx: &mut impl Effects<Self>) {
        let id = self.send_phase.next_id(fx.me());
        fx.send(Group::All, DoubleEchoMessage::Send { id, payload });
    }

    fn on_send(&mut self, from: NodeId, id: MsgId, payload: P, fx: &mut impl Effects<Self>) {
        if self.send_phase.accept_send(from, id, fx) {
            fx.send(Group::All, DoubleEchoMessage::Echo { id, payload });
        }
    }

    fn on_echo(&mut self, from: NodeId, id: MsgId, payload: P, fx: &mut impl Effects<Self>) {
        let count = self.echoes.add(from, id, &payload, fx);
        if count >= Some(self.quorums.echo_quorum(fx.nodes())) {
            self.send_ready(id, payload, fx);
        }
    }

    fn on_ready(&mut self, from: NodeId, id: MsgId, payload: P, fx: &mut impl Effects<Self>) {
        let nodes = fx.nodes();
        let count = self.readies.add(from, id, &payload, fx);
        let may_amplify = self.bug != Some(Bug::NeverAmplifies) && !self.echoes.is_closed(id);
        if may_amplify && count >= Some(self.quorums.amplification_threshold(nodes)) {
            fx.mark("ready_amplified");
            self.send_ready(id, payload.clone(), fx);
        }
        if count >= Some(self.quorums.ready_quorum(nodes)) {
            self.readies.close(id);
            fx.indicate(Deliver { origin: id.origin, payload });
        }
    }

    fn send_ready(&mut self, id: MsgId, payload: P, fx: &mut impl Effects<Self>) {
        self.echoes.close(id);
        fx.send(Group::All, DoubleEchoMessage::Ready { id, payload });
    }
}

/// The settings of `Bracha`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    WRONG_SENDER,
    UNKNOWN_SENDER,
    ready_amplified = "a node sent READY after more than f READY messages, without a quorum of \
        echoes"
)]
pub struct BrachaSettings {
    #[setting(flatten)]
    quorums: Quorums,
    /// Bug to plant in the protocol.
    bug: Option<Bug>,
}

impl ProtocolSpec for BrachaSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Bracha",
        description: "Byzantine reliable multicast (double echo)",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "(n-1)*(2*n+1)",
            with_self: "2*n*n+n",
            // With n <= 3, f is 0. Each node sends READY after one step and delivers on the first
            // READY that it receives.
            steps: "max(2, min(3, n-1))",
            kinds: &[],
        }]),
        source: "CGR 3.18; Bracha 1987",
        layers: &["Bracha"],
        fault_model: FaultModel::Byzantine,
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, ByzantineReliable>;
    type Links = Authenticated;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        self.quorums.fault_model(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Bracha::new(self.quorums, self.bug)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use kernel::test_harness::TestHarness;

    type Layer = Bracha<u8>;
    type Message = DoubleEchoMessage<u8>;

    const ID: MsgId = MsgId::new(NodeId(1), 0);

    /// Returns a harness for process 0 of 4 with f = 1. Three `Echo` or two `Ready` messages
    /// trigger `Ready`, and three `Ready` messages trigger delivery.
    fn setup(bug: Option<Bug>) -> TestHarness<Layer> {
        let mut harness = TestHarness::new(Bracha::new(Quorums::new(None, None), bug));
        harness.as_node(NodeId(0), 4).boot();
        harness
    }

    fn receive(harness: &mut TestHarness<Layer>, from: u32, msg: Message) -> Vec<Effect<Layer>> {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    fn send(payload: u8) -> Message {
        DoubleEchoMessage::Send { id: ID, payload }
    }

    fn echo(payload: u8) -> Message {
        DoubleEchoMessage::Echo { id: ID, payload }
    }

    fn ready(payload: u8) -> Message {
        DoubleEchoMessage::Ready { id: ID, payload }
    }

    fn multicast_effect(msg: Message) -> Effect<Layer> {
        Effect::Request(Transmit { to: Group::All, msg })
    }

    fn delivery(payload: u8) -> Effect<Layer> {
        Effect::Indicate(Deliver { origin: ID.origin, payload })
    }

    #[test]
    fn echoes_sends_ready_and_delivers_once() {
        let mut harness = setup(None);
        assert_eq!(receive(&mut harness, 1, send(7)), [multicast_effect(echo(7))]);
        assert_eq!(receive(&mut harness, 1, send(8)), []);
        assert_eq!(receive(&mut harness, 0, echo(7)), []);
        assert_eq!(receive(&mut harness, 1, echo(8)), []);
        assert_eq!(receive(&mut harness, 2, echo(7)), []);
        assert_eq!(receive(&mut harness, 3, echo(7)), [multicast_effect(ready(7))]);
        assert_eq!(receive(&mut harness, 0, ready(7)), []);
        assert_eq!(receive(&mut harness, 1, ready(7)), [], "Ready was already sent");
        assert_eq!(receive(&mut harness, 1, ready(7)), [], "a duplicate vote is ignored");
        assert_eq!(receive(&mut harness, 2, ready(7)), [delivery(7)]);
        assert_eq!(receive(&mut harness, 3, ready(7)), []);
        assert_eq!(harness.marks(), [""; 0]);
    }

    /// BRB5 Totality: f+1 `Ready` messages include one from a correct process, so a process can
    /// send `Ready` without an echo quorum.
    #[test]
    fn amplifies_after_f_plus_one_ready_messages() {
        let mut harness = setup(None);
        assert_eq!(receive(&mut harness, 1, ready(8)), []);
        assert_eq!(receive(&mut harness, 2, ready(7)), []);
        assert_eq!(receive(&mut harness, 3, ready(7)), [multicast_effect(ready(7))]);
        assert_eq!(harness.marks(), ["ready_amplified"]);
        assert_eq!(receive(&mut harness, 0, ready(7)), [delivery(7)]);
        for from in 0..4 {
            assert_eq!(receive(&mut harness, from, echo(8)), [], "Ready was already sent");
        }
    }

    #[test]
    fn ready_requires_echo_quorum_without_amplification() {
        let mut harness = setup(Some(Bug::NeverAmplifies));
        assert_eq!(receive(&mut harness, 2, ready(7)), []);
        assert_eq!(receive(&mut harness, 3, ready(7)), []);
        assert_eq!(receive(&mut harness, 1, ready(7)), [delivery(7)]);
        // The process has delivered but must still send `Ready`, because other processes may need
        // its vote.
        for from in 1..3 {
            assert_eq!(receive(&mut harness, from, echo(7)), []);
        }
        assert_eq!(receive(&mut harness, 3, echo(7)), [multicast_effect(ready(7))]);
    }

    #[test]
    fn drops_messages_with_invalid_origin() {
        let mut harness = setup(None);
        assert_eq!(receive(&mut harness, 2, send(7)), []);
        let id = MsgId::new(NodeId(4), 0);
        let payload = 7;
        assert_eq!(receive(&mut harness, 2, DoubleEchoMessage::Echo { id, payload }), []);
        assert_eq!(receive(&mut harness, 2, DoubleEchoMessage::Ready { id, payload }), []);
        let marks = ["wrong_origin", "no_such_origin", "no_such_origin"];
        assert_eq!(harness.marks(), marks);
        assert_eq!(receive(&mut harness, 1, send(7)), [multicast_effect(echo(7))]);
    }

    #[test]
    fn discards_votes_after_delivery() {
        let mut harness = setup(None);
        receive(&mut harness, 1, send(7));
        for msg in [echo(7), ready(7)] {
            for from in 0..4 {
                receive(&mut harness, from, msg.clone());
            }
        }
        let mut expected = Bracha::new(Quorums::new(None, None), None);
        expected.send_phase.sent_echo.insert(ID);
        expected.echoes.close(ID);
        expected.readies.close(ID);
        assert_eq!(harness.layer, expected);
    }
}
