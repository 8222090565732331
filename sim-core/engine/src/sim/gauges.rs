//! Gauges: per-node values that can rise and fall, such as a queue length.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::time::{Moment, SimDuration, SimTime};

use crate::trace::EventId;

/// Statistics of a gauge over a time interval, aggregated over all nodes that reported it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GaugeStats {
    /// Minimum value at any node.
    pub min: u64,
    /// Maximum value at any node.
    pub max: u64,
    /// Integral of the value over time in nanoseconds, summed over all nodes.
    pub area: u128,
    /// Observed time in nanoseconds, summed over all nodes. The time-weighted mean is
    /// `area / time`.
    pub time: u128,
    /// The origin of the maximum: the time at which the gauge last rose from 0, and the event that
    /// set the maximum. Both refer to the node with the maximum value. This is `None` if the value
    /// was sampled by the engine rather than set by an event.
    pub peak: Option<(SimTime, Moment)>,
}

impl GaugeStats {
    const EMPTY: GaugeStats = GaugeStats { min: u64::MAX, max: 0, area: 0, time: 0, peak: None };

    /// Merges in the statistics of the following interval.
    pub fn merge_next(&mut self, next: &GaugeStats) {
        if self.peak.is_none() || next.max > self.max {
            self.peak = next.peak;
        }
        self.min = self.min.min(next.min);
        self.max = self.max.max(next.max);
        self.area += next.area;
        self.time += next.time;
    }

    /// Returns the statistics of a one-nanosecond interval after it is extended to `duration`.
    #[must_use]
    pub fn held_for(self, duration: SimDuration) -> GaugeStats {
        let nanos = u128::from(duration.as_nanos());
        GaugeStats { area: self.area.saturating_mul(nanos), time: self.time * nanos, ..self }
    }

    fn include(&mut self, now: &GaugeValue) {
        if self.peak.is_none() || now.value > self.max {
            self.peak = now.set_by.map(|set| (now.nonzero_since, set));
        }
        self.min = self.min.min(now.value);
        self.max = self.max.max(now.value);
    }
}

/// Adds the statistics of the preceding interval, or of other nodes, to `gauges`.
pub fn merge_gauges(
    gauges: &mut Vec<(&'static str, GaugeStats)>,
    before: &[(&'static str, GaugeStats)],
) {
    for (name, mut gauge) in before.iter().copied() {
        match gauges.iter_mut().find(|(known, _)| *known == name) {
            Some((_, next)) => {
                gauge.merge_next(next);
                *next = gauge;
            }
            None => gauges.push((name, gauge)),
        }
    }
}

/// All gauges of a run, by name.
#[derive(Clone, Debug, Default)]
pub(super) struct Gauges {
    /// Whether the `memory` gauge is enabled. Nodes do not report it, so the engine has to sample
    /// it.
    pub(super) samples_memory: bool,
    by_name: BTreeMap<&'static str, GaugeState>,
}

#[derive(Clone, Debug)]
struct GaugeState {
    /// Current value at each node.
    current: BTreeMap<NodeId, GaugeValue>,
    /// Statistics since the last read.
    stats: GaugeStats,
}

/// The current value of a gauge at one node.
#[derive(Clone, Copy, Debug)]
struct GaugeValue {
    value: u64,
    /// Time up to which the value is included in the statistics.
    accumulated_until: SimTime,
    /// The event that set the value.
    set_by: Option<Moment>,
    /// Time at which the value last rose from 0.
    nonzero_since: SimTime,
}

impl GaugeState {
    /// Adds the node's current value to the statistics, weighted by the time since the last update.
    fn accumulate(&mut self, node: NodeId, now: SimTime) {
        if let Some(current) = self.current.get_mut(&node) {
            // A value from the previous interval counts only if it lasts into this one.
            if now > current.accumulated_until {
                self.stats.include(current);
            }
            let GaugeValue { value, accumulated_until, nonzero_since, .. } = current;
            let time = u128::from(now.since(*accumulated_until).as_nanos());
            self.stats.area += u128::from(*value) * time;
            self.stats.time += time;
            *accumulated_until = now;
            if *value == 0 {
                *nonzero_since = now;
            }
        }
    }
}

impl Gauges {
    /// Returns empty gauges with the same settings, for a new run.
    pub(super) fn cleared(&self) -> Gauges {
        let samples_memory = self.samples_memory;
        Gauges { samples_memory, by_name: BTreeMap::new() }
    }

    /// Returns the current value of each gauge that a node has reported.
    pub(super) fn values_at(&self, node: NodeId) -> BTreeMap<&'static str, u64> {
        let gauges = self.by_name.iter();
        gauges.filter_map(|(name, it)| Some((*name, it.current.get(&node)?.value))).collect()
    }

    /// Sets a gauge at `node` to `value`. `event` is the event that caused the change, if any.
    pub(super) fn set(
        &mut self,
        name: &'static str,
        node: NodeId,
        value: u64,
        (now, event): (SimTime, Option<EventId>),
    ) {
        let gauge = self
            .by_name
            .entry(name)
            .or_insert_with(|| GaugeState { current: BTreeMap::new(), stats: GaugeStats::EMPTY });
        gauge.accumulate(node, now);
        let nonzero_since = gauge.current.get(&node).map_or(now, |previous| previous.nonzero_since);
        let now = GaugeValue {
            value,
            accumulated_until: now,
            set_by: event.map(|event| event.at(now)),
            nonzero_since,
        };
        gauge.stats.include(&now);
        gauge.current.insert(node, now);
    }

    /// Removes a stopped node from all gauges.
    pub(super) fn remove_node(&mut self, node: NodeId, now: SimTime) {
        for gauge in self.by_name.values_mut() {
            gauge.accumulate(node, now);
            gauge.current.remove(&node);
        }
    }

    /// Returns the statistics of each gauge since the previous call, and starts a new interval.
    pub(super) fn read(&mut self, now: SimTime) -> Vec<(&'static str, GaugeStats)> {
        let read = |(name, gauge): (&&'static str, &mut GaugeState)| {
            let nodes: Vec<NodeId> = gauge.current.keys().copied().collect();
            for node in nodes {
                gauge.accumulate(node, now);
            }
            if gauge.stats == GaugeStats::EMPTY {
                gauge.current.values().for_each(|it| gauge.stats.include(it));
            }
            (*name, std::mem::replace(&mut gauge.stats, GaugeStats::EMPTY))
        };
        self.by_name.iter_mut().map(read).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_ns(ns: u64) -> SimTime {
        SimTime::ZERO.after(SimDuration::from_nanos(ns))
    }

    #[test]
    fn an_interval_omits_a_value_that_is_replaced_at_its_start() {
        for (replaced_at, max) in [(10, 2), (11, 5)] {
            let mut gauges = Gauges::default();
            gauges.set("queue", NodeId(0), 5, (at_ns(0), Some(EventId::new(1))));
            gauges.read(at_ns(10));
            gauges.set("queue", NodeId(0), 2, (at_ns(replaced_at), Some(EventId::new(2))));
            assert_eq!(gauges.read(at_ns(20))[0].1.max, max);
        }
    }

    #[test]
    fn mean_is_time_weighted_across_nodes() {
        let mut gauges = Gauges::default();
        gauges.set("queue", NodeId(0), 0, (at_ns(0), Some(EventId::new(1))));
        gauges.set("queue", NodeId(1), 4, (at_ns(10), Some(EventId::new(2))));
        gauges.set("queue", NodeId(0), 2, (at_ns(30), Some(EventId::new(3))));
        let moment = |ns, event| Moment { at: at_ns(ns), event };
        let first = GaugeStats {
            min: 0,
            max: 4,
            area: 4 * 40 + 2 * 20,
            time: 50 + 40,
            peak: Some((at_ns(10), moment(10, 2))),
        };
        assert_eq!(gauges.read(at_ns(50)), [("queue", first)]);
        gauges.remove_node(NodeId(1), at_ns(60));
        let second =
            GaugeStats { min: 2, max: 4, area: 2 * 50 + 4 * 10, time: 60, peak: first.peak };
        assert_eq!(gauges.read(at_ns(100)), [("queue", second)]);
        let mut merged = first;
        merged.merge_next(&second);
        assert_eq!((merged.min, merged.max, merged.time), (0, 4, 150));
    }
}
