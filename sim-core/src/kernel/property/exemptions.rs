//! Reports when a property holds only because omission-faulty nodes are exempt from it.

use super::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use crate::kernel::id::NodeId;
use crate::kernel::port::Port;

/// A wrapper that adds a note to a result if it depends on an exemption.
///
/// A property about *correct* processes requires nothing of a node that has omitted a message. From
/// the first omission on, this wrapper also runs a copy of the checker that treats all such nodes as
/// correct, and compares the two results.
#[derive(Hash)]
pub struct ReportExemptions<P: Port> {
    property: Box<dyn Property<P>>,
    omitting: Vec<NodeId>,
    /// The copy without exemptions. `None` before the first omission and after its first violation.
    strict: Option<Box<dyn Property<P>>>,
}

impl<P: Port> ReportExemptions<P> {
    /// Wraps a checker.
    #[must_use]
    pub const fn new(property: Box<dyn Property<P>>) -> Self {
        ReportExemptions {
            property,
            omitting: Vec::new(),
            strict: None,
        }
    }
}

impl<P: Port> Clone for ReportExemptions<P> {
    fn clone(&self) -> Self {
        ReportExemptions {
            property: self.property.clone(),
            omitting: self.omitting.clone(),
            strict: self.strict.clone(),
        }
    }
}

impl<P: Port> Property<P> for ReportExemptions<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        if let Observation::Omitted(node) = *observation {
            if self.omitting.is_empty() {
                self.strict = Some(self.property.fork());
            }
            self.omitting.push(node);
        } else {
            self.strict
                .take_if(|strict| strict.observe(moment, observation).is_err());
        }
        self.property.observe(moment, observation)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let mut result = self.property.finish(end);
        if let CheckResult::Held(summary) = &mut result
            && !self.omitting.is_empty()
        {
            let strict = self.strict.as_mut().map(|strict| strict.finish(end));
            if !matches!(
                strict,
                Some(CheckResult::Held(_) | CheckResult::NotExercised)
            ) {
                self.omitting.sort();
                let nodes: Vec<_> = self
                    .omitting
                    .iter()
                    .map(|node| node.0.to_string())
                    .collect();
                let plural = if nodes.len() == 1 { "" } else { "s" };
                let nodes = nodes.join(", ");
                summary.push_str(&format!(
                    "; exempt after omitting messages: node{plural} {nodes}"
                ));
            }
        }
        result
    }
}
