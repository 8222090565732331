//! Computes Lamport and vector timestamps for the events of a trace, independently of the protocol.
//!
//! Happens-before (Lamport 1978) orders the events of each node, and orders each send before its
//! receive. Vector timestamps (Fidge 1988, Mattern 1989) also distinguish ordered events from
//! concurrent ones.
//!
//! A node's clock continues across restarts. Network events, such as drops, and cluster-wide faults
//! belong to no node and have no timestamp. Timer and disk events have a timestamp if they were
//! recorded.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt::{self, Display};

use kernel::id::NodeId;

use super::{Trace, TraceEvent, TraceEventKind};

/// A logical timestamp, which also serves as the state of a node's logical clock.
pub trait LogicalTimestamp: Clone + Default + Display {
    /// Advances the clock for one event on `node`.
    fn tick(&mut self, node: NodeId);
    /// Merges in the timestamp of a received message.
    fn merge(&mut self, other: &Self);
}

/// A Lamport timestamp. If one event happens before another, its timestamp is smaller.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LamportTimestamp(pub u64);

impl LogicalTimestamp for LamportTimestamp {
    fn tick(&mut self, _: NodeId) {
        self.0 += 1;
    }

    fn merge(&mut self, other: &Self) {
        self.0 = self.0.max(other.0);
    }
}

impl Display for LamportTimestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A sparse vector timestamp: the number of events of each node in the causal past. Zero entries
/// are omitted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct VectorTimestamp(BTreeMap<NodeId, u64>);

impl VectorTimestamp {
    /// Returns the entry for `node`.
    #[must_use]
    pub fn get(&self, node: NodeId) -> u64 {
        self.0.get(&node).copied().unwrap_or(0)
    }

    /// Returns the nonzero entries.
    pub fn entries(&self) -> impl Iterator<Item = (NodeId, u64)> + '_ {
        self.0.iter().map(|(node, count)| (*node, *count))
    }

    fn dominates(&self, other: &VectorTimestamp) -> bool {
        other.entries().all(|(node, count)| self.get(node) >= count)
    }
}

/// Orders timestamps by happens-before. Concurrent timestamps are incomparable.
impl PartialOrd for VectorTimestamp {
    fn partial_cmp(&self, other: &VectorTimestamp) -> Option<Ordering> {
        match (self.dominates(other), other.dominates(self)) {
            (true, true) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Greater),
            (false, true) => Some(Ordering::Less),
            (false, false) => None,
        }
    }
}

impl LogicalTimestamp for VectorTimestamp {
    fn tick(&mut self, node: NodeId) {
        *self.0.entry(node).or_insert(0) += 1;
    }

    fn merge(&mut self, other: &Self) {
        for (node, count) in other.entries() {
            let entry = self.0.entry(node).or_insert(0);
            *entry = count.max(*entry);
        }
    }
}

impl Display for VectorTimestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[")?;
        for (index, (node, count)) in self.entries().enumerate() {
            let comma = if index == 0 { "" } else { ", " };
            write!(f, "{comma}{node}:{count}")?;
        }
        f.write_str("]")
    }
}

/// Returns whether this kind of event occurs on a node, rather than in the network or the scenario.
#[must_use]
pub const fn is_node_event(kind: &TraceEventKind) -> bool {
    match kind {
        TraceEventKind::Request(_)
        | TraceEventKind::Deliver(_)
        | TraceEventKind::Send { .. }
        | TraceEventKind::Recv { .. }
        | TraceEventKind::Crash(_)
        | TraceEventKind::Recover(_)
        | TraceEventKind::Absent(_)
        | TraceEventKind::Join(_)
        | TraceEventKind::Upgrade { .. }
        | TraceEventKind::Panic
        | TraceEventKind::Arm(..)
        | TraceEventKind::Disarm(_)
        | TraceEventKind::Timer(_)
        | TraceEventKind::Persist(_)
        | TraceEventKind::Log(_)
        | TraceEventKind::Mark(_) => true,
        TraceEventKind::Drop { .. }
        | TraceEventKind::Duplicate { .. }
        | TraceEventKind::Corrupt { .. }
        | TraceEventKind::Hold { .. }
        | TraceEventKind::Skip(_)
        | TraceEventKind::Fault(_)
        | TraceEventKind::FaultEnd(_) => false,
    }
}

/// Returns the events of a trace in order, each with its timestamp. The timestamp is `None` for an
/// event that does not occur on a node.
///
/// If `advances_clock` returns `false` for an event, the event propagates timestamps but does not
/// advance the clock. The clocks then count only the selected events and still order them
/// correctly.
pub fn timestamps<'a, T: LogicalTimestamp>(
    trace: &'a Trace,
    advances_clock: impl Fn(&TraceEvent) -> bool + 'a,
) -> impl Iterator<Item = (&'a TraceEvent, Option<T>)> {
    let mut clocks = ClockState::<T> {
        by_node: BTreeMap::new(),
        send_timestamps: BTreeMap::new(),
        remaining_receives: receive_counts(trace),
    };
    trace.events.iter().map(move |event| {
        let time = is_node_event(&event.kind).then(|| clocks.advance(event, advances_clock(event)));
        (event, time)
    })
}

/// Returns the number of times that each message was received.
fn receive_counts(trace: &Trace) -> BTreeMap<u64, u64> {
    let mut counts_by_message = BTreeMap::new();
    for event in &trace.events {
        if let TraceEventKind::Recv { msg, .. } = event.kind {
            *counts_by_message.entry(msg).or_insert(0) += 1;
        }
    }
    counts_by_message
}

/// The clocks of all nodes, and the timestamps of the messages that will still be received.
struct ClockState<T> {
    by_node: BTreeMap<NodeId, T>,
    send_timestamps: BTreeMap<u64, T>,
    remaining_receives: BTreeMap<u64, u64>,
}

impl<T: LogicalTimestamp> ClockState<T> {
    fn advance(&mut self, event: &TraceEvent, advances_clock: bool) -> T {
        let clock = self.by_node.entry(event.node).or_default();
        if let TraceEventKind::Recv { msg, .. } = event.kind {
            // A message whose send is not in the trace has no timestamp to merge.
            if let Some(sent) = self.send_timestamps.get(&msg) {
                clock.merge(sent);
            }
            let remaining = self.remaining_receives.entry(msg).or_insert(1);
            *remaining -= 1;
            if *remaining == 0 {
                self.remaining_receives.remove(&msg);
                self.send_timestamps.remove(&msg);
            }
        }
        if advances_clock {
            clock.tick(event.node);
        }
        match event.kind {
            TraceEventKind::Send { msg, .. } if self.remaining_receives.contains_key(&msg) => {
                self.send_timestamps.insert(msg, clock.clone());
            }
            _ => (),
        }
        clock.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::FaultNumber;
    use crate::trace::StringId;
    use kernel::time::SimTime;

    const TEXT: StringId = StringId(0);

    fn trace(events: &[(u32, TraceEventKind)]) -> Trace {
        let event = |(id, (node, kind)): (u64, &(u32, TraceEventKind))| TraceEvent {
            id,
            cause: 0,
            at: SimTime::ZERO,
            node: NodeId(*node),
            kind: *kind,
        };
        Trace { events: (1..).zip(events).map(event).collect(), ..Trace::default() }
    }

    fn send(msg: u64, to: u32) -> TraceEventKind {
        TraceEventKind::Send { msg, to: NodeId(to), text: TEXT }
    }

    fn recv(msg: u64, from: u32) -> TraceEventKind {
        TraceEventKind::Recv { msg, from: NodeId(from), sent: SimTime::ZERO, text: TEXT }
    }

    fn times<T: LogicalTimestamp>(trace: &Trace) -> Vec<String> {
        timestamps::<T>(trace, |_| true)
            .map(|(_, time)| time.map_or("-".into(), |time| time.to_string()))
            .collect()
    }

    /// Returns a trace in which the message to node 1 is duplicated and the message to node 2 never
    /// arrives.
    fn example_trace() -> Trace {
        trace(&[
            (0, send(1, 1)),
            (
                0,
                TraceEventKind::Duplicate {
                    msg: 1,
                    to: NodeId(1),
                    text: TEXT,
                    fault: FaultNumber(0),
                },
            ),
            (0, send(2, 2)),
            (1, recv(1, 0)),
            (2, TraceEventKind::Mark(TEXT)),
            (1, recv(1, 0)),
        ])
    }

    #[test]
    fn only_node_events_get_timestamps() {
        let example = example_trace();
        assert_eq!(times::<LamportTimestamp>(&example), ["1", "-", "2", "2", "1", "3"]);
        let vectors = ["[n0:1]", "-", "[n0:2]", "[n0:1, n1:1]", "[n2:1]", "[n0:1, n1:2]"];
        assert_eq!(times::<VectorTimestamp>(&example), vectors);
    }

    #[test]
    fn vector_timestamps_detect_concurrency() {
        let example = example_trace();
        let times: Vec<VectorTimestamp> =
            timestamps(&example, |_| true).filter_map(|(_, time)| time).collect();
        assert_eq!(times[0].partial_cmp(&times[2]), Some(Ordering::Less));
        assert_eq!(times[1].partial_cmp(&times[2]), None, "a lost message should not order events");
        assert_eq!(times[4].partial_cmp(&times[2]), Some(Ordering::Greater));
        assert_eq!(times[3].partial_cmp(&times[0]), None);
    }

    /// Filtered-out events still propagate causality.
    #[test]
    fn filtered_events_propagate_causality() {
        let events = [
            (0, TraceEventKind::Mark(TEXT)),
            (0, send(1, 1)),
            (1, recv(1, 0)),
            (1, TraceEventKind::Mark(TEXT)),
        ];
        let trace = trace(&events);
        let is_mark = |event: &TraceEvent| matches!(event.kind, TraceEventKind::Mark(_));
        let last = timestamps::<VectorTimestamp>(&trace, is_mark).last();
        let time = last.and_then(|(_, time)| time).map(|time| time.to_string());
        assert_eq!(time.as_deref(), Some("[n0:1, n1:1]"));
    }
}
