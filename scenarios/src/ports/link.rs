//! Links that carry texts, as scenarios see them.

use abstractions::link::property::{Promises, askable, checker};
use sim_core::kernel::port::{Group, Link, Transmit};
use sim_core::kernel::text::Text;

use super::{is_promised, judges};
use crate::family::{Family, Judge};
use crate::format::{Fields, Variation, node, text};

impl<Q: Promises> Family for Link<Text, Q> {
    const OPERATIONS: &'static [&'static str] = &["Send", "SendToAll"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[
        r#"Send({node}, "extra {n}")"#,
        r#"SendToAll("extra {n}")"#,
    ])];
    const DELIVERS: bool = true;

    fn read(operation: &mut Fields<'_>) -> Option<Transmit<Text>> {
        operation.positional();
        let to = match operation.name() {
            "Send" => Group::One(operation.field("to", node(), "the receiver")),
            "SendToAll" => Group::All,
            _ => return None,
        };
        let msg = operation.field("message", text(), "what it is to receive");
        Some(Transmit {
            to,
            msg: Text::from(msg.as_str()),
        })
    }

    fn again(Transmit { to, msg }: &Transmit<Text>, n: u64) -> Transmit<Text> {
        let msg = Text::from(format!("{} {}", msg.as_str(), n + 1).as_str());
        Transmit { to: *to, msg }
    }

    fn properties() -> Vec<Judge<Self>> {
        judges(askable::<Q>(), checker)
    }

    fn promises(property: &str) -> bool {
        is_promised(property, Q::PROMISED, askable::<Q>())
    }
}
