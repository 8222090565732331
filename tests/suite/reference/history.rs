//! A recorded history, and the terms that the definitions of all ports share.

use std::ops::Deref;

use scenarios::run::{EncodedObservation, RecordedObservation};
use serde::de::DeserializeOwned;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::property::RunEnd;
use sim_core::kernel::time::{SimDuration, SimTime};
use sim_core::kernel::wire;

/// The result of a check. A conjunction has the greatest verdict of its parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Holds,
    Pending,
    Violated,
    /// The history does not meet a precondition of the definition.
    Excluded,
}

/// Returns the conjunction of `check` over all items.
pub fn all<T>(items: impl IntoIterator<Item = T>, mut check: impl FnMut(T) -> Verdict) -> Verdict {
    let mut verdict = Verdict::Holds;
    for item in items {
        verdict = verdict.max(check(item));
    }
    verdict
}

/// Returns the verdict of a safety property that requires `holds` of all items.
pub fn always<T>(items: impl IntoIterator<Item = T>, holds: impl FnMut(T) -> bool) -> Verdict {
    match items.into_iter().all(holds) {
        true => Verdict::Holds,
        false => Verdict::Violated,
    }
}

/// The position, time and node of an observation in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Point {
    pub index: usize,
    pub at: SimTime,
    pub node: NodeId,
}

/// The position after all observations.
pub const END: usize = usize::MAX;

/// A request or an indication.
#[derive(Clone, Debug)]
pub struct Event<T> {
    pub point: Point,
    pub value: T,
}

impl<T> Deref for Event<T> {
    type Target = Point;

    fn deref(&self) -> &Point {
        &self.point
    }
}

/// Maps the values of events, and drops the events for which `map` returns `None`.
pub fn select<'e, T, U>(events: &'e [Event<T>], map: impl Fn(&'e T) -> Option<U>) -> Vec<Event<U>> {
    let mut selected = Vec::new();
    for Event { point, value } in events {
        if let Some(value) = map(value) {
            selected.push(Event {
                point: *point,
                value,
            });
        }
    }
    selected
}

/// Returns the points of the events that satisfy a condition.
pub fn points<T>(events: &[Event<T>], condition: impl Fn(&Event<T>) -> bool) -> Vec<Point> {
    let mut points = Vec::new();
    for event in events {
        if condition(event) {
            points.push(event.point);
        }
    }
    points
}

/// Returns the point of the first event that satisfies a condition.
pub fn first<T>(events: &[Event<T>], condition: impl Fn(&Event<T>) -> bool) -> Option<Point> {
    events
        .iter()
        .find(|event| condition(event))
        .map(|event| event.point)
}

/// Returns the events that precede a position.
pub fn before<T>(events: &[Event<T>], index: usize) -> &[Event<T>] {
    &events[..events.partition_point(|event| event.index < index)]
}

/// Returns the response to `request`, matching each of `requests` in order with the first later unmatched response.
pub fn response(request: Point, requests: &[Point], responses: &[Point]) -> Option<Point> {
    let mut free = responses.iter();
    for earlier in requests {
        let taken = free.find(|response| response.index > earlier.index);
        if *earlier == request {
            return taken.copied();
        }
    }
    None
}

/// All observations of a run, and its end.
pub struct History<'h> {
    facts: &'h [RecordedObservation],
    /// The observations other than requests and indications, with their positions.
    pub faults: Vec<(usize, &'h RecordedObservation)>,
    pub overlay: &'h Overlay,
    /// The end of the run. Its `disruptions` field is ignored, because [`History::disruptions`] derives them from the
    /// observations.
    pub end: &'h RunEnd,
    pub within: SimDuration,
}

impl<'h> History<'h> {
    pub fn new(
        facts: &'h [RecordedObservation],
        overlay: &'h Overlay,
        end: &'h RunEnd,
        within: SimDuration,
    ) -> Self {
        let is_fault = |seen: &RecordedObservation| {
            !matches!(
                seen.fact,
                EncodedObservation::Requested(..) | EncodedObservation::Indicated(..)
            )
        };
        let faults = facts
            .iter()
            .enumerate()
            .filter(|(_, seen)| is_fault(seen))
            .collect();
        History {
            facts,
            faults,
            overlay,
            end,
            within,
        }
    }

    pub fn nodes(&self) -> Vec<NodeId> {
        (0..self.overlay.nodes()).map(NodeId).collect()
    }

    pub fn requests<T: DeserializeOwned>(&self) -> Vec<Event<T>> {
        decode(self.encoded(true))
    }

    /// Returns the indications of nodes that were not Byzantine at the time. The others cannot be trusted.
    pub fn indications<T: DeserializeOwned>(&self) -> Vec<Event<T>> {
        let mut encoded = self.encoded(false);
        encoded.retain(|event| !self.is_byzantine(event.node, event.index));
        decode(encoded)
    }

    /// Returns the indications of all nodes, including Byzantine ones.
    pub fn untrusted_indications<T: DeserializeOwned>(&self) -> Vec<Event<T>> {
        decode(self.encoded(false))
    }

    fn encoded(&self, requests: bool) -> Vec<Event<&[u8]>> {
        let events = self.facts.iter().enumerate().filter_map(|(index, seen)| {
            let ((EncodedObservation::Requested(node, bytes), true)
            | (EncodedObservation::Indicated(node, bytes), false)) = (&seen.fact, requests)
            else {
                return None;
            };
            let point = Point {
                index,
                at: seen.moment.at,
                node: *node,
            };
            Some(Event {
                point,
                value: bytes.as_slice(),
            })
        });
        events.collect()
    }

    /// Returns the last fault of a kind at `node` before a position.
    pub fn last(
        &self,
        kind: fn(NodeId) -> EncodedObservation,
        node: NodeId,
        before: usize,
    ) -> Option<Point> {
        let mut faults = self.faults.iter().rev();
        let (index, seen) =
            faults.find(|(index, seen)| *index < before && seen.fact == kind(node))?;
        Some(Point {
            index: *index,
            at: seen.moment.at,
            node,
        })
    }

    /// Returns the first fault of a kind at `node` after a position.
    pub fn next(
        &self,
        kind: fn(NodeId) -> EncodedObservation,
        node: NodeId,
        after: usize,
    ) -> Option<Point> {
        let mut faults = self.faults.iter();
        let (index, seen) =
            faults.find(|(index, seen)| *index > after && seen.fact == kind(node))?;
        Some(Point {
            index: *index,
            at: seen.moment.at,
            node,
        })
    }

    pub fn is_down(&self, node: NodeId, index: usize) -> bool {
        self.last(EncodedObservation::Crashed, node, index)
            > self.last(EncodedObservation::Recovered, node, index)
    }

    /// Returns whether the node has left, or has not joined yet.
    pub fn is_away(&self, node: NodeId, index: usize) -> bool {
        self.last(EncodedObservation::Away, node, index)
            > self.last(EncodedObservation::Recovered, node, index)
    }

    pub fn is_byzantine(&self, node: NodeId, index: usize) -> bool {
        self.last(EncodedObservation::Failed, node, index).is_some()
    }

    pub fn has_omitted(&self, node: NodeId, index: usize) -> bool {
        self.last(EncodedObservation::Omitted, node, index)
            .is_some()
    }

    /// Returns whether the node has crashed or been away at any time before a position.
    pub fn was_down(&self, node: NodeId, index: usize) -> bool {
        self.last(EncodedObservation::Crashed, node, index)
            .is_some()
    }

    /// Returns whether the node has crashed at any time before a position. Leaving does not count as a crash.
    pub fn has_crashed(&self, node: NodeId, index: usize) -> bool {
        let mut faults = self.faults.iter();
        faults.any(|(at, seen)| {
            *at < index
                && seen.fact == EncodedObservation::Crashed(node)
                && !self.is_away(node, *at)
        })
    }

    /// Returns `since`, or the time of the node's last recovery if that is later.
    pub fn since_recovery(&self, node: NodeId, since: SimTime) -> SimTime {
        self.last(EncodedObservation::Recovered, node, END)
            .map_or(since, |recovery| since.max(recovery.at))
    }

    /// Returns whether the node is correct in the prefix that ends at a position.
    pub fn is_correct(&self, node: NodeId, index: usize) -> bool {
        !self.is_down(node, index)
            && !self.is_byzantine(node, index)
            && !self.has_omitted(node, index)
    }

    /// Returns whether the node is correct, and has been a member from a position on.
    pub fn is_correct_since(&self, node: NodeId, index: usize) -> bool {
        let left = self.last(EncodedObservation::Away, node, END);
        self.is_correct(node, END)
            && !self.is_away(node, index)
            && left.is_none_or(|left| left.index < index)
    }

    /// Returns whether the node of `point` does not crash between that point and a position, in either order.
    pub fn same_incarnation(&self, point: Point, index: usize) -> bool {
        self.last(EncodedObservation::Crashed, point.node, point.index)
            == self.last(EncodedObservation::Crashed, point.node, index)
    }

    /// Returns whether the node of `point` recovered in the same instant, and so may be replaying its log.
    pub fn is_recovering(&self, point: Point) -> bool {
        self.last(EncodedObservation::Recovered, point.node, point.index)
            .is_some_and(|recovery| recovery.at == point.at)
    }

    /// Removes the replays from a list of identical indications of one node. A recovering node first replays the
    /// indications that it emitted before the crash.
    pub fn without_replays(&self, identical: &[Point]) -> Vec<Point> {
        let mut original: Vec<Point> = Vec::new();
        for point in identical {
            let in_incarnation = |other: &&Point| {
                other.index <= point.index && self.same_incarnation(**other, point.index)
            };
            if !self.is_recovering(*point)
                || identical.iter().filter(in_incarnation).count() > original.len()
            {
                original.push(*point);
            }
        }
        original
    }

    /// Returns the start and the end of each temporary fault.
    pub fn disruptions(&self) -> Vec<(SimTime, SimTime)> {
        let periods = self.faults.iter().filter_map(|(_, seen)| match seen.fact {
            EncodedObservation::Disrupted(until) => Some((seen.moment.at, until)),
            _ => None,
        });
        periods.collect()
    }

    /// Returns the end of the first undisrupted interval of length `within` that starts at or after `since`.
    pub fn deadline(&self, since: SimTime) -> SimTime {
        let periods = self.disruptions();
        let is_undisrupted = |from: &SimTime| {
            periods
                .iter()
                .all(|(start, end)| end <= from || *start > from.after(self.within))
        };
        let starts = periods
            .iter()
            .map(|(_, end)| since.max(*end))
            .chain([since]);
        starts
            .filter(is_undisrupted)
            .min()
            .expect("the time after the last fault is undisrupted")
            .after(self.within)
    }

    /// Returns whether the history contains everything that happens up to and including a time.
    pub fn covers(&self, time: SimTime) -> bool {
        self.end.at > time || self.end.complete && self.end.at == time
    }

    /// Returns the verdict on an obligation that arose at `since` and was discharged at `done`, if at all.
    pub fn eventually(&self, since: SimTime, done: Option<Point>) -> Verdict {
        let deadline = self.deadline(since);
        match done {
            Some(done) if done.at <= deadline => Verdict::Holds,
            None if self.end.idle_since.is_none() && !self.covers(deadline) => Verdict::Pending,
            _ => Verdict::Violated,
        }
    }

    /// Returns the verdict on a request whose obligation is canceled when its node crashes or stops being correct.
    pub fn eventually_answered(&self, request: Point, response: Option<Point>) -> Verdict {
        let until = response.map_or(END, |response| response.index);
        match self.is_correct(request.node, until) && self.same_incarnation(request, until) {
            true => self.eventually(request.at, response),
            false => Verdict::Holds,
        }
    }

    /// Returns the verdict on an obligation that is waived unless it `applies`. A late discharge is a violation in any case,
    /// because the run could have ended there.
    pub fn eventually_if(&self, applies: bool, since: SimTime, done: Option<Point>) -> Verdict {
        match applies || done.is_some() {
            true => self.eventually(since, done),
            false => Verdict::Holds,
        }
    }

    /// Returns the verdict on an obligation that is canceled when `node` becomes Byzantine.
    pub fn eventually_unless_byzantine(
        &self,
        node: NodeId,
        since: SimTime,
        done: Option<Point>,
    ) -> Verdict {
        match self.is_byzantine(node, done.map_or(END, |done| done.index)) {
            true => Verdict::Holds,
            false => self.eventually(since, done),
        }
    }

    /// Checks `quiescent`: the system becomes idle by the deadline that follows the last request or fault.
    pub fn quiescent(&self) -> Verdict {
        let mut inputs = self
            .facts
            .iter()
            .filter(|seen| !matches!(seen.fact, EncodedObservation::Indicated(..)));
        let since = inputs
            .next_back()
            .map_or(SimTime::ZERO, |seen| seen.moment.at);
        let idle = self.end.idle_since.map(|at| Point {
            index: END,
            at,
            node: NodeId(0),
        });
        self.eventually(since, idle)
    }
}

fn decode<T: DeserializeOwned>(events: Vec<Event<&[u8]>>) -> Vec<Event<T>> {
    select(&events, |bytes| {
        Some(wire::decode(bytes).expect("the history belongs to this port"))
    })
}
