//! Reports when a property holds only because omission-faulty nodes are exempt from it.

use super::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use crate::id::NodeId;
use crate::port::Port;

/// A wrapper that adds a note to a check result if the property held only because of an exemption.
///
/// A property about *correct* processes requires nothing of a node that has omitted a message. At
/// the first omission, this wrapper starts a second copy of the checker, which treats such nodes as
/// correct. At the end of the run, the wrapper compares the two results.
#[derive(Clone, Hash)]
pub struct ReportExemptions<P: Port> {
    property: Box<dyn Property<P>>,
    omitting_nodes: Vec<NodeId>,
    /// The copy of the checker that grants no exemptions. It is `None` before the first omission,
    /// and again once the copy has reported a violation.
    strict_checker: Option<Box<dyn Property<P>>>,
}

impl<P: Port> ReportExemptions<P> {
    /// Wraps a checker.
    #[must_use]
    pub const fn new(property: Box<dyn Property<P>>) -> Self {
        ReportExemptions { property, omitting_nodes: Vec::new(), strict_checker: None }
    }
}

impl<P: Port> Property<P> for ReportExemptions<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        if let Observation::Omitted(node) = *observation {
            if self.omitting_nodes.is_empty() {
                self.strict_checker = Some(self.property.fork());
            }
            self.omitting_nodes.push(node);
        } else {
            self.strict_checker.take_if(|strict| strict.observe(moment, observation).is_err());
        }
        self.property.observe(moment, observation)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let mut result = self.property.finish(end);
        if let CheckResult::Held(summary) = &mut result
            && !self.omitting_nodes.is_empty()
        {
            let strict = self.strict_checker.as_mut().map(|strict| strict.finish(end));
            if !matches!(strict, Some(CheckResult::Held(_) | CheckResult::NotExercised)) {
                summary.push_str(&exemption_note(&mut self.omitting_nodes));
            }
        }
        result
    }
}

/// Not generic, so that it is compiled once for all ports.
fn exemption_note(nodes: &mut [NodeId]) -> String {
    nodes.sort();
    let nodes: Vec<_> = nodes.iter().map(|node| node.0.to_string()).collect();
    let plural = if nodes.len() == 1 { "" } else { "s" };
    let nodes = nodes.join(", ");
    format!("; exempt after omitting messages: node{plural} {nodes}")
}
