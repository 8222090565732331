//! Replicated registers of texts, as scenarios see them.

use abstractions::register::property::{Measures, Promises, askable, checker};
use abstractions::register::{Operation, Register};
use sim_core::kernel::text::Text;

use super::{is_promised, judges};
use crate::family::{Family, Judge, Observer};
use crate::format::{Fields, Variation, text};

impl<G: Promises> Family for Register<Text, G> {
    const OPERATIONS: &'static [&'static str] = &["Write", "Read"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&[r#"Write("extra {n}")"#, "Read"])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &["linearizability", "read_order"];

    fn read(operation: &mut Fields<'_>) -> Option<Operation<Text>> {
        match operation.name() {
            "Write" => {
                operation.positional();
                let value = operation.field("value", text(), "what to store");
                Some(Operation::Write(Text::from(value.as_str())))
            }
            "Read" => Some(Operation::Read),
            _ => None,
        }
    }

    fn again(operation: &Operation<Text>, n: u64) -> Operation<Text> {
        match operation {
            Operation::Write(value) => {
                let value = format!("{} {}", value.as_str(), n + 1);
                Operation::Write(Text::from(value.as_str()))
            }
            Operation::Read => Operation::Read,
        }
    }

    fn properties() -> Vec<Judge<Self>> {
        judges(askable::<G>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<Observer<Self>> {
        vec![Observer {
            metrics: Measures::<Text>::METRICS,
            observer: |_, _| Box::new(Measures::<Text>::new()),
        }]
    }

    fn promises(property: &str) -> bool {
        is_promised(property, G::PROMISED, askable::<G>())
    }
}
