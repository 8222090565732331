//! The consensus port in JSON, for external programs.

use external::JsonPort;
use serde_json::{Value, json};
use sim_core::kernel::prelude::*;
use sim_core::kernel::text::Text;
use spec::consensus::{Consensus, Decide, Propose, Uniform};

#[derive(Clone, Debug)]
pub struct JsonConsensus;

impl JsonPort for JsonConsensus {
    type Port = Consensus<Text, Uniform>;

    const INFO: ProtocolInfo = ProtocolInfo::new(
        "ExternalConsensus",
        "uniform consensus by an external program",
    );
    const INDICATIONS: &'static str = r#"{"type": "decide", "value": STRING}"#;

    fn encode(Propose(value): Propose<Text>) -> Value {
        json!({"type": "propose", "value": value.as_str()})
    }

    fn decode(body: &Value) -> Option<Decide<Text>> {
        body["value"]
            .as_str()
            .map(Text::from)
            .filter(|_| body["type"] == "decide")
            .map(Decide)
    }
}
