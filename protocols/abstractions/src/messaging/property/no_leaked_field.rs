//! No leaked field: no consumer learns what is not for it.

use alloc::format;

use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::messaging::port::{Messaging, Progress};

/// The checker. It has nothing to judge where all may know everything.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoLeakedField {
    failures: FailurePattern,
    learned: u64,
}

impl Property<Messaging> for NoLeakedField {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        let Fact::Indicated(node, Progress::Learned { id, forbidden }) = *fact else {
            return Ok(());
        };
        if self.failures.has_failed(node) {
            return Ok(());
        }
        self.learned += 1;
        let Some(field) = forbidden else {
            return Ok(());
        };
        let what = format!(
            "node {} has learned {field} from {id}, and has no right to know it",
            node.0
        );
        Err(Violation::new(moment, &[node, id.producer.node], what))
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.learned, "message")
    }
}
