//! Restricts a property to a subset of the nodes.

use std::mem::take;

use super::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use crate::id::NodeId;
use crate::port::Port;

/// A wrapper that excludes some nodes from a property. The property requires nothing of those nodes
/// and ignores their indications.
#[derive(Clone, Hash)]
pub struct ExcludeNodes<P: Port> {
    property: Box<dyn Property<P>>,
    /// The nodes to exclude. Before the first observation, each one is removed from this list and
    /// reported to `property` as [`Observation::Excluded`].
    excluded: Vec<NodeId>,
}

impl<P: Port> ExcludeNodes<P> {
    /// Wraps `property` so that it applies to all nodes except `excluded`.
    #[must_use]
    pub const fn new(property: Box<dyn Property<P>>, excluded: Vec<NodeId>) -> Self {
        ExcludeNodes { property, excluded }
    }
}

impl<P: Port> Property<P> for ExcludeNodes<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        for node in take(&mut self.excluded) {
            self.property.observe(moment, &Observation::Excluded(node))?;
        }
        self.property.observe(moment, observation)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.property.finish(end)
    }
}
