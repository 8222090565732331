//! The register port in JSON, for external programs.

use external::JsonPort;
use kernel::prelude::*;
use kernel::text::Text;
use replication::{Atomic, ReadId, Register, RegisterOperation, Reply};
use serde_json::{Value, json};

#[derive(Clone, Debug)]
pub struct JsonRegister;

impl JsonPort for JsonRegister {
    type Port = Register<Text, Atomic>;

    const INFO: ProtocolInfo =
        ProtocolInfo::new("ExternalRegister", "an atomic register by an external program");
    const INDICATIONS: &'static str = r#"{"type": "write_ok", "value": STRING} or {"type": "read_ok", "id": the ID of the read, "value": STRING or null}"#;

    fn encode(request: RegisterOperation<Text>) -> Value {
        match request {
            RegisterOperation::Write(value) => json!({"type": "write", "value": value.as_str()}),
            RegisterOperation::Read(id) => json!({"type": "read", "id": id.0.as_str()}),
        }
    }

    fn decode(body: &Value) -> Option<Reply<Text>> {
        let id = || Some(ReadId(body["id"].as_str()?.into()));
        match (body["type"].as_str()?, body.get("value")?) {
            ("write_ok", value) => value.as_str().map(Text::from).map(Reply::Wrote),
            ("read_ok", Value::Null) => Some(Reply::Value(id()?, Vec::new())),
            ("read_ok", value) => Some(Reply::Value(id()?, vec![value.as_str().map(Text::from)?])),
            _ => None,
        }
    }
}
