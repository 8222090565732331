//! The `no_leaked_field` property.

use alloc::format;

use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::messaging::port::{MessageEvent, Messaging};

/// Checks that no consumer receives a field that it is not authorized to read.
///
/// The property is not exercised if no consumer has restricted access.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoLeakedField {
    failures: FailurePattern,
    learned: u64,
}

impl Property<Messaging> for NoLeakedField {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        let Observation::Indicated(node, MessageEvent::Learned { id, forbidden }) = *fact else {
            return Ok(());
        };
        if self.failures.is_untrusted(node) {
            return Ok(());
        }
        self.learned += 1;
        let Some(field) = forbidden else {
            return Ok(());
        };
        let what = format!(
            "node {} received the field {field} in {id}, which it is not permitted to see",
            node.0
        );
        Err(Violation::new(moment, &[node, id.producer.node], what))
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.learned, "message")
    }
}
