//! The workload operations, properties and metrics of atomic commit.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::port_spec::{Boundary, BoundaryOf, MetricSpec, PortSpec, PropertySpec};
use kernel::property::Observation;
use kernel::settings::Variation;

use crate::Propose;
use crate::atomic_commit::property::{ASSERTABLE, checker};
use crate::atomic_commit::{AtomicCommit, TransactionOutcome};
use crate::property::ConsensusMetrics;

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Vote on the transaction.
    #[setting(omit_names)]
    Propose {
        /// Whether the node can commit.
        #[setting(options = [Commit, Abort])]
        outcome: TransactionOutcome,
    },
}

impl PortSpec for AtomicCommit {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&["Propose(Commit)", "Propose(Abort)"])];

    const BOUNDARY: Option<BoundaryOf<Self>> = Some(|observation| match observation {
        Observation::Requested(..) => Some(Boundary::StartShared),
        _ => None,
    });

    fn request(Operation::Propose { outcome }: Operation) -> Self::Request {
        Propose(outcome)
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: ConsensusMetrics::METRICS,
            observer: |_, _| Box::new(ConsensusMetrics::default()),
        }]
    }
}
