//! The workload operations, properties and metrics of global snapshots.

use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::id::NodeId;
use kernel::port_spec::{Boundary, BoundaryOf, PortSpec, PropertySpec};
use kernel::property::Observation;
use kernel::settings::Variation;

use crate::snapshot::property::{ASSERTABLE, checker};
use crate::snapshot::{Snapshot, SnapshotRequest};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Transfer money to another node.
    #[setting(omit_names)]
    Transfer {
        /// Destination node.
        to: NodeId,
        /// Amount of money.
        #[setting(range = 1..=u32::MAX)]
        amount: u32,
    },
    /// Start a global snapshot.
    Snapshot,
}

impl PortSpec for Snapshot {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&["Transfer({node}, 7)", "Snapshot"])];

    const BOUNDARY: Option<BoundaryOf<Self>> = Some(|observation| match observation {
        Observation::Requested(node, SnapshotRequest::Transfer { to, .. }) if node == to => None,
        Observation::Requested(..) => Some(Boundary::Start),
        _ => None,
    });

    fn request(operation: Operation) -> Self::Request {
        match operation {
            Operation::Transfer { to, amount } => SnapshotRequest::Transfer { to, amount },
            Operation::Snapshot => SnapshotRequest::Snapshot,
        }
    }

    fn is_result(indication: &Self::Indication) -> bool {
        matches!(indication, super::port::SnapshotIndication::Completed { .. })
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }
}
