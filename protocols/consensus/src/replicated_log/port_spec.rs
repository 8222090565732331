//! The workload operations, properties and metrics of replicated logs of strings.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::canonical::digest;
use kernel::id::NodeId;
use kernel::port_spec::{
    Boundary, BoundaryOf, Correlate, Correlation, MetricSpec, PortSpec, PropertySpec,
};
use kernel::property::Observation;
use kernel::settings::Variation;
use kernel::text::Text;

use super::LogIndication;
use crate::replicated_log::property::{ASSERTABLE, LogMetrics, checker};
use crate::replicated_log::{LogRequest, ReplicatedLog, SAMPLE_COMMANDS};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Append a command to the log.
    #[setting(omit_names)]
    Append {
        /// Entry to append.
        command: Text,
    },
    /// Compact the log into a snapshot.
    Compact,
    /// Add a node to the membership.
    #[setting(omit_names)]
    Add {
        /// Node to add.
        node: NodeId,
    },
    /// Remove a node from the membership.
    #[setting(omit_names)]
    Remove {
        /// Node to remove.
        node: NodeId,
    },
    /// Make a node the leader.
    #[setting(omit_names)]
    TransferLeadership {
        /// Node that becomes the leader.
        node: NodeId,
    },
}

impl PortSpec for ReplicatedLog<Text> {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] = &[SAMPLE_COMMANDS];

    const CORRELATE: Option<Correlate<Self>> = Some(|observation| match observation {
        Observation::Requested(_, LogRequest::Append(command)) => {
            Some(Correlation::Started(digest(command).hash))
        }
        Observation::Requested(_, _) => Some(Correlation::Unsupported),
        Observation::Indicated(_, LogIndication::Committed { command, .. }) => {
            Some(Correlation::Finished(digest(command).hash))
        }

        _ => None,
    });

    const BOUNDARY: Option<BoundaryOf<Self>> = Some(|observation| match observation {
        Observation::Requested(_, LogRequest::Compact { .. }) => None,
        Observation::Requested(..) => Some(Boundary::Start),
        _ => None,
    });

    fn request(operation: Operation) -> Self::Request {
        match operation {
            Operation::Append { command } => LogRequest::Append(command),
            Operation::Compact => LogRequest::Compact { last_index: u64::MAX, state: Vec::new() },
            Operation::Add { node } => LogRequest::Add(node),
            Operation::Remove { node } => LogRequest::Remove(node),
            Operation::TransferLeadership { node } => LogRequest::TransferLeadership(node),
        }
    }

    fn payload(request: &mut LogRequest<Text>) -> Option<&mut Text> {
        match request {
            LogRequest::Append(command) => Some(command),
            _ => None,
        }
    }

    fn is_result(indication: &LogIndication<Text>) -> bool {
        matches!(indication, LogIndication::Committed { .. })
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: LogMetrics::<Text>::METRICS,
            observer: |_, _| Box::new(LogMetrics::<Text>::new()),
        }]
    }
}
