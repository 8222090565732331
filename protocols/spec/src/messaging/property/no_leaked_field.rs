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
    received: u64,
}

impl Property<Messaging> for NoLeakedField {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        let Observation::Indicated(
            node,
            MessageEvent::Disclosed {
                id,
                forbidden_field,
            },
        ) = *observation
        else {
            return Ok(());
        };
        if self.failures.is_untrusted(node) {
            return Ok(());
        }
        self.received += 1;
        let Some(field) = forbidden_field else {
            return Ok(());
        };
        let description = format!(
            "node {} received the field {field} in {id}, which it is not permitted to see",
            node.0
        );
        Err(Violation::new(
            moment,
            &[node, id.producer.node],
            description,
        ))
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.received, "message")
    }
}
