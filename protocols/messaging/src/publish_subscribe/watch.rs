//! Threshold subscriptions, which fire when enough events occur on one topic within a sliding time
//! window.
//!
//! This is the simplest form of complex event processing (Luckham 2002, *The Power of Events*).

use alloc::collections::{BTreeMap, VecDeque};

use kernel::id::NodeId;
use kernel::text::Text;
use kernel::time::{LocalTime, SimDuration};
use macros::payload;

use super::topic::TopicFilter;

/// A subscription that fires only for repeated events, such as three failures of the same door
/// within a minute.
#[payload]
#[display("{pattern} {threshold} times within {window}")]
pub struct Watch {
    /// The topics to watch. Each matching topic is counted separately.
    pub pattern: TopicFilter,
    /// The number of events that triggers a notification.
    pub threshold: u32,
    /// The length of the sliding window, measured on the broker's wall clock.
    pub window: SimDuration,
}

/// The arrival times of recent events, per subscriber, watch and topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct WatchCounter(BTreeMap<(NodeId, Watch, Text), VecDeque<LocalTime>>);

impl WatchCounter {
    /// Records an event. If the count reaches the threshold, resets the count and returns `true`.
    pub fn record(&mut self, node: NodeId, watch: &Watch, topic: &Text, now: LocalTime) -> bool {
        let key = (node, watch.clone(), topic.clone());
        let times = self.0.entry(key).or_default();
        while times.front().is_some_and(|first| first.after(watch.window) < now) {
            times.pop_front();
        }
        times.push_back(now);
        let threshold_reached = times.len() >= watch.threshold as usize;
        if threshold_reached {
            times.clear();
        }
        threshold_reached
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fires_at_threshold_within_window() {
        let watch = Watch {
            pattern: TopicFilter("door/+".into()),
            threshold: 3,
            window: SimDuration::from_secs(60),
        };
        let mut counter = WatchCounter::default();
        let mut record_at = |seconds, topic: &str| {
            let now = LocalTime::from_nanos(0).after(SimDuration::from_secs(seconds));
            counter.record(NodeId(1), &watch, &topic.into(), now)
        };
        let fired = [0, 50, 100, 105, 110].map(|seconds| record_at(seconds, "door/1"));
        assert_eq!(fired, [false, false, false, true, false]);
        assert!(!record_at(111, "door/2"), "topics are counted separately");
    }
}
