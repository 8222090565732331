//! Relaxes a property so that it only has to hold for most nodes.

use std::collections::BTreeSet;

use super::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use crate::id::NodeId;
use crate::port::Port;
use crate::summary::node_list;

/// A wrapper that allows a limited number of nodes to violate a property. After a violation, the
/// nodes that it names are excluded from the property. The violation is reported if that would
/// exclude more than `max_excluded` nodes.
#[derive(Clone, Hash)]
pub struct MostNodes<P: Port> {
    property: Box<dyn Property<P>>,
    /// The maximum number of nodes that may be excluded.
    max_excluded: usize,
    excluded: BTreeSet<NodeId>,
}

impl<P: Port> MostNodes<P> {
    /// Wraps `property` so that it must hold for all but at most `max_excluded` nodes.
    #[must_use]
    pub const fn new(property: Box<dyn Property<P>>, max_excluded: usize) -> Self {
        MostNodes { property, max_excluded, excluded: BTreeSet::new() }
    }

    /// Excludes the nodes named in `violation`. Returns the violation as an error if the limit is
    /// exceeded, or if all of its nodes were already excluded.
    fn exclude(&mut self, moment: Moment, violation: Violation) -> Result<(), Violation> {
        let previous_count = self.excluded.len();
        self.excluded.extend(&violation.nodes);
        let count = self.excluded.len();
        if count == previous_count || count > self.max_excluded {
            return Err(violation);
        }
        for node in violation.nodes {
            self.property.observe(moment, &Observation::Excluded(node))?;
        }
        Ok(())
    }
}

impl<P: Port> Property<P> for MostNodes<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        match self.property.observe(moment, observation) {
            Ok(()) => Ok(()),
            Err(violation) => self.exclude(moment, violation),
        }
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        loop {
            match self.property.fork().finish(end) {
                CheckResult::Violated(violation) => {
                    let moment = violation.since;
                    if let Err(violation) = self.exclude(moment, violation) {
                        return CheckResult::Violated(violation);
                    }
                }
                CheckResult::Held(summary) if !self.excluded.is_empty() => {
                    let excluded: Vec<NodeId> = self.excluded.iter().copied().collect();
                    return CheckResult::Held(format!(
                        "excluding {}: {summary}",
                        node_list(&excluded)
                    ));
                }
                result => return result,
            }
        }
    }
}
