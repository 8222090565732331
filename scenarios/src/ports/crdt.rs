//! Scenario bindings for CRDTs.

use sim_core::kernel::text::Text;
use spec::crdt::property::{ASSERTABLE, checker};
use spec::crdt::{Crdt, CrdtUpdate};

use super::build_property_specs;
use crate::format::{Fields, Variation, integer, text};
use crate::port_spec::{PortSpec, PropertySpec};

impl PortSpec for Crdt {
    const OPERATIONS: &'static [&'static str] = &["Increment", "Decrement", "Add", "Remove"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[
        "Increment(3)",
        "Decrement(2)",
        r#"Add("extra")"#,
        r#"Remove("extra")"#,
    ])];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &["convergence"];

    fn read(operation: &mut Fields<'_>) -> Option<CrdtUpdate> {
        let amount =
            |f: &mut Fields<'_>| f.field("amount", integer(1..=u32::MAX), "Change of the counter");
        let element = |f: &mut Fields<'_>| {
            Text::from(f.field("element", text(), "Element of the set").as_str())
        };
        operation.positional();
        Some(match operation.name() {
            "Increment" => CrdtUpdate::Increment(amount(operation)),
            "Decrement" => CrdtUpdate::Decrement(amount(operation)),
            "Add" => CrdtUpdate::Add(element(operation)),
            "Remove" => CrdtUpdate::Remove(element(operation)),
            _ => return None,
        })
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }
}
