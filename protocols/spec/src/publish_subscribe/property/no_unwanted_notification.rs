//! The `no_unwanted_notification` property.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::publish_subscribe::port::{Indication, PubSub, Request};
use crate::publish_subscribe::{TopicFilter, Watch};

/// Checks that a client receives an event only if it previously requested a subscription or a watch that matches the
/// event's topic.
///
/// Canceled subscriptions also count, because their last events may still be in flight.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoUnwantedNotification {
    failures: FailurePattern,
    requested_filters: BTreeMap<NodeId, BTreeSet<TopicFilter>>,
    notifications: u64,
}

impl Property<PubSub> for NoUnwantedNotification {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, PubSub>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Requested(
                node,
                Request::Subscribe(pattern) | Request::Watch(Watch { pattern, .. }),
            ) => {
                self.requested_filters
                    .entry(node)
                    .or_default()
                    .insert(pattern.clone());
            }
            Observation::Indicated(node, Indication::Notified { id, topic })
                if !self.failures.is_untrusted(node) =>
            {
                let requested_filters = self.requested_filters.get(&node).into_iter().flatten();
                if !requested_filters
                    .into_iter()
                    .any(|pattern| pattern.matches(topic))
                {
                    let description = format!(
                        "node {} received {id} {topic} without a subscription",
                        node.0
                    );
                    return Err(Violation::new(moment, &[node], description));
                }
                self.notifications += 1;
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.notifications, "notification")
    }
}
