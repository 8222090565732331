//! Runs a program as an implementation of one of the standard ports.

use std::marker::PhantomData;

use adapter::{Context, Packet, StateMachine, host};
use serde_json::{Value, json};
use sim_core::kernel::prelude::*;
use sim_core::kernel::protocol_spec::ExternalProgram;
use sim_core::kernel::settings::Settings;
use sim_core::kernel::summary::summary;
use sim_core::kernel::text::Text;
use spec::consensus::{self, Consensus, Decide, Propose};
use spec::multicast::{self, Deliver, Multicast, MulticastPort};
use spec::register::{Atomic, Register, RegisterOperation, Reply};

use crate::message::{Message, parse_node};
use crate::program::{Program, ProgramSettings};

/// The name of the client that sends requests and receives indications.
const CLIENT: &str = "c0";

/// A port whose requests and indications a program exchanges with its client as JSON objects.
pub trait JsonPort: Port<Request: Send, Indication: Send> {
    /// The protocol's name in scenarios, and its description.
    const INFO: ProtocolInfo;
    /// The valid indications, for error messages.
    const INDICATIONS: &'static str;

    /// Returns the body of the message that carries a request.
    fn encode(request: Self::Request) -> Value;

    /// Parses the body of a message to the client. Returns `None` if it is not a valid indication.
    fn decode(body: &Value) -> Option<Self::Indication>;
}

fn text(value: &Value) -> Option<Text> {
    value.as_str().map(Text::from)
}

impl JsonPort for MulticastPort<Text, multicast::Reliable> {
    const INFO: ProtocolInfo = ProtocolInfo::new(
        "ExternalMulticast",
        "reliable multicast by an external program",
    );
    const INDICATIONS: &'static str = r#"{"type": "deliver", "origin": "n0", "payload": STRING}"#;

    fn encode(Multicast(payload): Multicast<Text>) -> Value {
        json!({"type": "multicast", "payload": payload.as_str()})
    }

    fn decode(body: &Value) -> Option<Deliver<Text>> {
        let origin = parse_node(body["origin"].as_str()?, u32::MAX)?;
        let payload = text(&body["payload"])?;
        (body["type"] == "deliver").then_some(Deliver { origin, payload })
    }
}

impl JsonPort for Consensus<Text, consensus::Uniform> {
    const INFO: ProtocolInfo = ProtocolInfo::new(
        "ExternalConsensus",
        "uniform consensus by an external program",
    );
    const INDICATIONS: &'static str = r#"{"type": "decide", "value": STRING}"#;

    fn encode(Propose(value): Propose<Text>) -> Value {
        json!({"type": "propose", "value": value.as_str()})
    }

    fn decode(body: &Value) -> Option<Decide<Text>> {
        text(&body["value"])
            .filter(|_| body["type"] == "decide")
            .map(Decide)
    }
}

impl JsonPort for Register<Text, Atomic> {
    const INFO: ProtocolInfo = ProtocolInfo::new(
        "ExternalRegister",
        "an atomic register by an external program",
    );
    const INDICATIONS: &'static str =
        r#"{"type": "write_ok", "value": STRING} or {"type": "read_ok", "value": STRING or null}"#;

    fn encode(request: RegisterOperation<Text>) -> Value {
        match request {
            RegisterOperation::Write(value) => json!({"type": "write", "value": value.as_str()}),
            RegisterOperation::Read => json!({"type": "read"}),
        }
    }

    fn decode(body: &Value) -> Option<Reply<Text>> {
        match (body["type"].as_str()?, body.get("value")?) {
            ("write_ok", value) => text(value).map(Reply::Wrote),
            ("read_ok", Value::Null) => Some(Reply::Value(Vec::new())),
            ("read_ok", value) => Some(Reply::Value(vec![text(value)?])),
            _ => None,
        }
    }
}

/// A protocol whose nodes are external programs that offer the port `P`.
#[derive(Clone, Debug)]
pub struct External<P>(ProgramSettings, PhantomData<fn() -> P>);

impl<P> Settings for External<P> {
    const MARKS: &'static [MarkInfo] = &[];

    fn read(reader: &mut dyn Reader) -> Self {
        External(ProgramSettings::read(reader), PhantomData)
    }
}

impl<P: JsonPort> ProtocolSpec for External<P> {
    const INFO: ProtocolInfo = P::INFO;
    const TEMPLATE: Template = Template {
        parameters: r#"program: "python3", args: ["node.py"], mode: Library"#,
        ..Template::LONG_DEADLINE
    };
    type Port = P;
    type Message = Packet<PortNode<P>>;
    type Links = FairLoss;

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        Some(FaultTolerance::majority(nodes))
    }

    fn external_program(&self) -> Option<ExternalProgram> {
        Some(self.0.describe())
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        host::<PortNode<P>>(self)
    }
}

/// A node of [`External`].
pub struct PortNode<P: JsonPort>(Program<Self>);

impl<P: JsonPort> StateMachine for PortNode<P> {
    type Settings = External<P>;
    type Message = Message;
    type Timer = ();

    fn start(settings: &External<P>, cx: &Context<Self>) -> Self {
        PortNode(Program::start(&settings.0, cx.nodes(), CLIENT, cx))
    }

    fn on_message(&mut self, _: NodeId, message: Message, _: &Context<Self>) {
        self.0.on_message(&message);
    }

    fn on_request(&mut self, request: P::Request, _: &Context<Self>) {
        self.0.deliver(CLIENT, &P::encode(request));
    }

    fn on_tick(&mut self, _: &Context<Self>) {
        self.0.on_tick();
    }

    fn poll(&mut self, cx: &Context<Self>) {
        while let Some(message) = self.0.next_output() {
            let body: Value = serde_json::from_str(&message.body).unwrap_or_default();
            match P::decode(&body) {
                Some(indication) => cx.indicate(indication),
                None if body["type"] == "init_ok" => (),
                None => self.0.fail(format!(
                    "sent an invalid indication\n    body: {}\n    expected: {}",
                    summary(&body),
                    P::INDICATIONS
                )),
            }
        }
    }
}
