//! No duplicate notice: nobody hears of an event twice.

use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::messaging::Producing;
use crate::publish_subscribe::port::{Notice, PubSub};
use crate::seen::Seen;

/// The checker.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoDuplicateNotice {
    failures: FailurePattern,
    /// Who has heard of the events of whom.
    heard: Seen<(NodeId, Producing)>,
    notices: u64,
}

impl Property<PubSub> for NoDuplicateNotice {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, PubSub>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        let Fact::Indicated(node, Notice::Notified { id, .. }) = *fact else {
            return Ok(());
        };
        let is_new = self.heard.insert_from((node, id.producer), id.number);
        self.notices += u64::from(is_new);
        let is_told_again = self.failures.recovery(node, moment).is_some();
        if is_new || is_told_again || self.failures.has_failed(node) {
            return Ok(());
        }
        let what = format!("node {} heard of {id} twice", node.0);
        Err(Violation::new(moment, &[node], what))
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.notices, "notice")
    }
}
