//! The workload operations, properties and metrics of replicated string registers.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::{build_property_specs, is_guaranteed};
use kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};
use kernel::settings::Variation;
use kernel::text::Text;

use crate::property::{Guarantees, RegisterMetrics, assertable, checker};
use crate::{Register, RegisterOperation};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Write a value to the register.
    #[setting(positional)]
    Write {
        /// Value to write.
        value: Text,
    },
    /// Read the value of the register.
    Read,
}

impl<G: Guarantees> PortSpec for Register<Text, G> {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&[r#"Write("extra {n}")"#, "Read"])];

    fn request(operation: Operation) -> Self::Request {
        match operation {
            Operation::Write { value } => RegisterOperation::Write(value),
            Operation::Read => RegisterOperation::Read,
        }
    }

    fn nth_request(operation: &RegisterOperation<Text>, n: u64) -> RegisterOperation<Text> {
        match operation {
            RegisterOperation::Write(value) => RegisterOperation::Write(value.numbered(n)),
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
