//! Counts the requests that start an operation, by which costs are divided.

use std::collections::BTreeSet;

use kernel::id::NodeId;
use kernel::port_spec::{Boundary, PortSpec};
use kernel::property::{
    CheckResult, Measurement, Moment, Observation, Property, RunEnd, Violation,
};

/// The name of the measurement. It is missing if every request starts an operation.
pub const STARTED_OPERATIONS: &str = "started_operations";

/// The name of the measurement of the requests that started nothing, because an operation was open.
pub const IGNORED_REQUESTS: &str = "ignored_requests";

/// The observer of [`PortSpec::BOUNDARY`].
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct StartedOperations {
    count: u64,
    ignored: u64,
    /// The nodes that have an open operation.
    open: BTreeSet<NodeId>,
    has_shared: bool,
}

impl StartedOperations {
    fn add(&mut self, node: NodeId, boundary: Boundary) {
        match boundary {
            Boundary::Start => self.count += 1,
            Boundary::StartUnlessOpen => {
                if self.open.insert(node) {
                    self.count += 1;
                } else {
                    self.ignored += 1;
                }
            }
            Boundary::End => _ = self.open.remove(&node),
            Boundary::StartShared => self.has_shared = true,
        }
    }
}

impl<P: PortSpec> Property<P> for StartedOperations {
    fn observe(&mut self, _: Moment, observation: &Observation<'_, P>) -> Result<(), Violation> {
        match *observation {
            Observation::Requested(node, _) | Observation::Indicated(node, _) => {
                if let Some(boundary) = P::BOUNDARY.and_then(|it| it(observation)) {
                    self.add(node, boundary);
                }
            }
            Observation::Crashed(node, _) => self.add(node, Boundary::End),
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let count = self.count + u64::from(self.has_shared);
        CheckResult::Measured(vec![
            Measurement::count(STARTED_OPERATIONS, count),
            Measurement::count(IGNORED_REQUESTS, self.ignored),
        ])
    }
}
