//! Scenario bindings for replicated string registers.

use abstractions::register::property::{Measures, Promises, askable, checker};
use abstractions::register::{Register, RegisterOperation};
use sim_core::kernel::text::Text;

use super::{is_promised, judges};
use crate::format::{Fields, Variation, text};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl<G: Promises> PortSpec for Register<Text, G> {
    const OPERATIONS: &'static [&'static str] = &["Write", "Read"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&[r#"Write("extra {n}")"#, "Read"])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &["linearizability", "read_order"];

    fn read(operation: &mut Fields<'_>) -> Option<RegisterOperation<Text>> {
        match operation.name() {
            "Write" => {
                operation.positional();
                let value = operation.field("value", text(), "Value to write");
                Some(RegisterOperation::Write(Text::from(value.as_str())))
            }
            "Read" => Some(RegisterOperation::Read),
            _ => None,
        }
    }

    fn again(operation: &RegisterOperation<Text>, n: u64) -> RegisterOperation<Text> {
        match operation {
            RegisterOperation::Write(value) => {
                let value = format!("{} {}", value.as_str(), n + 1);
                RegisterOperation::Write(Text::from(value.as_str()))
            }
            RegisterOperation::Read => RegisterOperation::Read,
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        judges(askable::<G>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: Measures::<Text>::METRICS,
            observer: |_, _| Box::new(Measures::<Text>::new()),
        }]
    }

    fn promises(property: &str) -> bool {
        is_promised(property, G::PROMISED, askable::<G>())
    }
}
