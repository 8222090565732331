//! Scenario bindings for replicated string registers.

use sim_core::kernel::text::Text;
use spec::register::property::{Guarantees, RegisterMetrics, assertable, checker};
use spec::register::{Register, RegisterOperation};

use super::{build_property_specs, is_guaranteed};
use crate::format::{Fields, Variation, text};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl<G: Guarantees> PortSpec for Register<Text, G> {
    const OPERATIONS: &'static [&'static str] = &["Write", "Read"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&[r#"Write("extra {n}")"#, "Read"])];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &["linearizability", "read_order"];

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

    fn nth_request(operation: &RegisterOperation<Text>, n: u64) -> RegisterOperation<Text> {
        match operation {
            RegisterOperation::Write(value) => {
                let value = format!("{} {}", value.as_str(), n + 1);
                RegisterOperation::Write(Text::from(value.as_str()))
            }
            RegisterOperation::Read => RegisterOperation::Read,
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(assertable::<G>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: RegisterMetrics::<Text>::METRICS,
            observer: |_, _| Box::new(RegisterMetrics::<Text>::new()),
        }]
    }

    fn guarantees(property: &str) -> bool {
        is_guaranteed(property, G::GUARANTEED, assertable::<G>())
    }
}
