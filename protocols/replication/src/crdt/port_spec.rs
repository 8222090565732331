//! The workload operations, properties and metrics of CRDTs.

use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::port_spec::{PortSpec, PropertySpec};
use kernel::settings::Variation;
use kernel::text::Text;

use crate::crdt::property::{ASSERTABLE, checker};
use crate::crdt::{Crdt, CrdtUpdate};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Increment the counter.
    #[setting(omit_names)]
    Increment {
        /// Change of the counter.
        #[setting(range = 1..=u32::MAX)]
        amount: u32,
    },
    /// Decrement the counter.
    #[setting(omit_names)]
    Decrement {
        /// Change of the counter.
        #[setting(range = 1..=u32::MAX)]
        amount: u32,
    },
    /// Add an element to the set.
    #[setting(omit_names)]
    Add {
        /// Element of the set.
        element: Text,
    },
    /// Remove an element from the set.
    #[setting(omit_names)]
    Remove {
        /// Element of the set.
        element: Text,
    },
}

impl PortSpec for Crdt {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[
        "Increment(3)",
        "Decrement(2)",
        r#"Add("extra")"#,
        r#"Remove("extra")"#,
    ])];

    fn request(operation: Operation) -> Self::Request {
        match operation {
            Operation::Increment { amount } => CrdtUpdate::Increment(amount),
            Operation::Decrement { amount } => CrdtUpdate::Decrement(amount),
            Operation::Add { element } => CrdtUpdate::Add(element),
            Operation::Remove { element } => CrdtUpdate::Remove(element),
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }
}
