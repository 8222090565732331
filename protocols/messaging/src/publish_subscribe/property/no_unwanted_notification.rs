//! The `no_unwanted_notification` property.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use kernel::id::NodeId;
use kernel::property::{Checker, Description, Observation, always};

use crate::publish_subscribe::port::{Indication, PubSub, Request};
use crate::publish_subscribe::{TopicFilter, Watch};

/// Checks that a client receives an event only if it previously requested a subscription or a watch
/// that matches the event's topic.
///
/// Canceled subscriptions also count, because their last events may still be in flight.
pub(super) fn no_unwanted_notification() -> impl Checker<PubSub> {
    let requested = BTreeMap::<NodeId, BTreeSet<TopicFilter>>::new();
    always::<PubSub, _>("notification", requested, |requested, cx, observation| {
        match *observation {
            Observation::Requested(
                node,
                Request::Subscribe(pattern) | Request::Watch(Watch { pattern, .. }),
            ) => {
                requested.entry(node).or_default().insert(pattern.clone());
            }
            Observation::Indicated(node, Indication::Notified { id, topic }) => {
                let mut patterns = requested.get(&node).into_iter().flatten();
                if !patterns.any(|pattern| pattern.matches(topic)) {
                    let description = Description::about(
                        id,
                        format!("{} received {id} {topic} without a subscription", node.named()),
                    );
                    return cx.violation(&[node], description);
                }
                cx.count();
            }
            _ => (),
        }
        Ok(())
    })
}
