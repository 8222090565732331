//! Scenario bindings for global snapshots.

use spec::snapshot::property::{ASSERTABLE, checker};
use spec::snapshot::{Snapshot, SnapshotRequest};

use super::build_property_specs;
use crate::format::{Fields, Variation, integer, node};
use crate::port_spec::{PortSpec, PropertySpec};

impl PortSpec for Snapshot {
    const OPERATIONS: &'static [&'static str] = &["Transfer", "Snapshot"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&["Transfer({node}, 7)", "Snapshot"])];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &["consistent_cut", "conservation"];

    fn read(operation: &mut Fields<'_>) -> Option<SnapshotRequest> {
        match operation.name() {
            "Transfer" => {
                operation.positional();
                let to = operation.field("to", node(), "Destination node");
                let amount = operation.field("amount", integer(1..=u32::MAX), "Amount of money");
                Some(SnapshotRequest::Transfer { to, amount })
            }
            "Snapshot" => Some(SnapshotRequest::Snapshot),
            _ => None,
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }
}
