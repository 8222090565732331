//! The `no_duplicate_notice` property.

use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::messaging::ProducerId;
use crate::publish_subscribe::port::{Indication, PubSub};
use crate::seen::SeenSet;

/// Checks that no client receives the same event twice.
///
/// A client may repeat notifications from its journal at the instant of its recovery. Byzantine clients are exempt.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoDuplicateNotice {
    failures: FailurePattern,
    /// The events that each subscriber has received from each publisher.
    heard: SeenSet<(NodeId, ProducerId)>,
    notices: u64,
}

impl Property<PubSub> for NoDuplicateNotice {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, PubSub>) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        let Observation::Indicated(node, Indication::Notified { id, .. }) = *fact else {
            return Ok(());
        };
        let is_new = self.heard.insert_from((node, id.producer), id.seq);
        self.notices += u64::from(is_new);
        let is_told_again = self.failures.recovery_at(node, moment).is_some();
        if is_new || is_told_again || self.failures.is_untrusted(node) {
            return Ok(());
        }
        let what = format!("node {} received {id} twice", node.0);
        Err(Violation::new(moment, &[node], what))
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.notices, "notice")
    }
}
