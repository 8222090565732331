//! A recorded history, and the terms that the definitions of all ports share.

use std::ops::Deref;

use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::property::RunEnd;
use kernel::time::{SimDuration, SimTime};
use kernel::wire;
use run::{EncodedObservation, RecordedObservation};
use serde::de::DeserializeOwned;

/// The result of a check. Variants are ordered by severity, and combining verdicts yields the most
/// severe one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Holds,
    Pending,
    Violated,
    /// The history does not meet a precondition of the definition.
    Excluded,
}

/// Applies `check` to every item and returns the most severe verdict.
pub fn all<T>(items: impl IntoIterator<Item = T>, mut check: impl FnMut(T) -> Verdict) -> Verdict {
    let mut verdict = Verdict::Holds;
    for item in items {
        verdict = verdict.max(check(item));
    }
    verdict
}

/// Returns `Holds` if all items satisfy `predicate`, and `Violated` otherwise.
pub fn always<T>(items: impl IntoIterator<Item = T>, predicate: impl FnMut(T) -> bool) -> Verdict {
    match items.into_iter().all(predicate) {
        true => Verdict::Holds,
        false => Verdict::Violated,
    }
}

/// The index, time and node of an observation in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Point {
    pub index: usize,
    pub at: SimTime,
    pub node: NodeId,
}

/// An index that is greater than the index of every observation.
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
            selected.push(Event { point: *point, value });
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
pub fn first_point<T>(events: &[Event<T>], condition: impl Fn(&Event<T>) -> bool) -> Option<Point> {
    events.iter().find(|event| condition(event)).map(|event| event.point)
}

/// Returns the events that occur before `index` in the history.
pub fn events_before<T>(events: &[Event<T>], index: usize) -> &[Event<T>] {
    &events[..events.partition_point(|event| event.index < index)]
}

/// Returns the response to `request`. Each of `requests`, in order, is matched with the first
/// unmatched response that follows it.
pub fn matching_response(request: Point, requests: &[Point], responses: &[Point]) -> Option<Point> {
    let mut unmatched = responses.iter();
    for earlier in requests {
        let matched = unmatched.find(|response_point| response_point.index > earlier.index);
        if *earlier == request {
            return matched.copied();
        }
    }
    None
}

/// All observations of a run, and its end.
pub struct History<'h> {
    observations: &'h [RecordedObservation],
    /// The observations other than requests and indications, with their indexes.
    pub faults: Vec<(usize, &'h RecordedObservation)>,
    pub overlay: &'h Overlay,
    /// The end of the run. Its `disruptions` field is ignored, because [`History::disruptions`]
    /// derives them from the observations.
    pub end: &'h RunEnd,
    pub within: SimDuration,
}

impl<'h> History<'h> {
    pub fn new(
        observations: &'h [RecordedObservation],
        overlay: &'h Overlay,
        end: &'h RunEnd,
        within: SimDuration,
    ) -> Self {
        let is_fault = |recorded: &RecordedObservation| {
            !matches!(
                recorded.observation,
                EncodedObservation::Requested(..) | EncodedObservation::Indicated(..)
            )
        };
        let faults =
            observations.iter().enumerate().filter(|(_, recorded)| is_fault(recorded)).collect();
        History { observations, faults, overlay, end, within }
    }

    pub fn nodes(&self) -> Vec<NodeId> {
        (0..self.overlay.nodes()).map(NodeId).collect()
    }

    pub fn requests<T: DeserializeOwned>(&self) -> Vec<Event<T>> {
        decode(self.encoded_events(true))
    }

    /// Returns the indications of nodes that were not Byzantine at the time. A Byzantine node's
    /// indications cannot be trusted.
    pub fn indications<T: DeserializeOwned>(&self) -> Vec<Event<T>> {
        let mut encoded = self.encoded_events(false);
        encoded.retain(|event| !self.is_byzantine(event.node, event.index));
        decode(encoded)
    }

    /// Returns the indications of all nodes, including Byzantine ones.
    pub fn all_indications<T: DeserializeOwned>(&self) -> Vec<Event<T>> {
        decode(self.encoded_events(false))
    }

    fn encoded_events(&self, requests: bool) -> Vec<Event<&[u8]>> {
        let events = self.observations.iter().enumerate().filter_map(|(index, recorded)| {
            let ((EncodedObservation::Requested(node, bytes), true)
            | (EncodedObservation::Indicated(node, bytes), false)) =
                (&recorded.observation, requests)
            else {
                return None;
            };
            let point = Point { index, at: recorded.moment.at, node: *node };
            Some(Event { point, value: bytes.as_slice() })
        });
        events.collect()
    }

    /// Returns the last fault of the given `kind` that `node` had before `end_index`.
    pub fn last_fault(
        &self,
        kind: fn(NodeId) -> EncodedObservation,
        node: NodeId,
        end_index: usize,
    ) -> Option<Point> {
        let mut faults = self.faults.iter().rev();
        let (index, recorded) = faults
            .find(|(index, recorded)| *index < end_index && recorded.observation == kind(node))?;
        Some(Point { index: *index, at: recorded.moment.at, node })
    }

    /// Returns the first fault of the given `kind` that `node` had after the index `after`.
    pub fn next_fault(
        &self,
        kind: fn(NodeId) -> EncodedObservation,
        node: NodeId,
        after: usize,
    ) -> Option<Point> {
        let mut faults = self.faults.iter();
        let (index, recorded) = faults
            .find(|(index, recorded)| *index > after && recorded.observation == kind(node))?;
        Some(Point { index: *index, at: recorded.moment.at, node })
    }

    pub fn is_down(&self, node: NodeId, index: usize) -> bool {
        self.last_fault(EncodedObservation::Crashed, node, index)
            > self.last_fault(EncodedObservation::Recovered, node, index)
    }

    /// Returns whether the node has left or has not joined yet.
    pub fn is_absent(&self, node: NodeId, index: usize) -> bool {
        self.last_fault(EncodedObservation::Absent, node, index)
            > self.last_fault(EncodedObservation::Recovered, node, index)
    }

    pub fn is_byzantine(&self, node: NodeId, index: usize) -> bool {
        self.last_fault(EncodedObservation::Byzantine, node, index).is_some()
    }

    pub fn has_omitted(&self, node: NodeId, index: usize) -> bool {
        self.last_fault(EncodedObservation::Omitted, node, index).is_some()
    }

    /// Returns whether the node has crashed or been absent at any time before `index`.
    pub fn was_down(&self, node: NodeId, index: usize) -> bool {
        self.last_fault(EncodedObservation::Crashed, node, index).is_some()
    }

    /// Returns whether the node has crashed at any time before `index`. Leaving does not count as a
    /// crash.
    pub fn has_crashed(&self, node: NodeId, index: usize) -> bool {
        let mut faults = self.faults.iter();
        faults.any(|(at, recorded)| {
            *at < index
                && recorded.observation == EncodedObservation::Crashed(node)
                && !self.is_absent(node, *at)
        })
    }

    /// Returns the points at which a node recovered or joined.
    pub fn recoveries(&self, node: NodeId) -> impl Iterator<Item = Point> {
        let faults = self
            .faults
            .iter()
            .filter(move |it| it.1.observation == EncodedObservation::Recovered(node));
        faults.map(move |(index, it)| Point { index: *index, at: it.moment.at, node })
    }

    /// Returns the later of `since` and the time of the node's last recovery.
    pub fn since_recovery(&self, node: NodeId, since: SimTime) -> SimTime {
        self.last_fault(EncodedObservation::Recovered, node, END)
            .map_or(since, |recovery| since.max(recovery.at))
    }

    /// Returns whether the node is correct, considering only the observations before `index`.
    pub fn is_correct(&self, node: NodeId, index: usize) -> bool {
        !self.is_down(node, index)
            && !self.is_byzantine(node, index)
            && !self.has_omitted(node, index)
    }

    /// Returns whether the node is correct at the end of the history and has been a member since
    /// `index`.
    pub fn is_correct_since(&self, node: NodeId, index: usize) -> bool {
        let departure = self.last_fault(EncodedObservation::Absent, node, END);
        self.is_correct(node, END)
            && !self.is_absent(node, index)
            && departure.is_none_or(|departure| departure.index < index)
    }

    /// Returns `true` if `point.node` has no crash between `point` and `index`. `index` may be
    /// before or after `point`.
    pub fn same_incarnation(&self, point: Point, index: usize) -> bool {
        self.last_fault(EncodedObservation::Crashed, point.node, point.index)
            == self.last_fault(EncodedObservation::Crashed, point.node, index)
    }

    /// Returns whether `point.node` recovered at the time `point.at`. If so, the node may be
    /// replaying its log.
    pub fn is_recovering(&self, point: Point) -> bool {
        self.last_fault(EncodedObservation::Recovered, point.node, point.index)
            .is_some_and(|recovery| recovery.at == point.at)
    }

    /// Removes the replays from a list of identical indications of one node. A recovering node
    /// first replays the indications that it emitted before the crash.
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
        let periods = self.faults.iter().filter_map(|(_, recorded)| match recorded.observation {
            EncodedObservation::Disrupted(until) => Some((recorded.moment.at, until)),
            _ => None,
        });
        periods.collect()
    }

    /// Returns the end of the first undisrupted interval of length `within` that starts at or after
    /// `since`.
    pub fn deadline(&self, since: SimTime) -> SimTime {
        let periods = self.disruptions();
        let is_undisrupted = |from: &SimTime| {
            periods.iter().all(|(start, end)| end <= from || *start > from.after(self.within))
        };
        let starts = periods.iter().map(|(_, end)| since.max(*end)).chain([since]);
        starts
            .filter(is_undisrupted)
            .min()
            .expect("the time after the last fault should be undisrupted")
            .after(self.within)
    }

    /// Returns whether the history contains everything that happens up to and including `time`.
    pub fn covers(&self, time: SimTime) -> bool {
        self.end.at > time || self.end.complete && self.end.at == time
    }

    /// Returns the verdict on an obligation that arose at `since`. `met_at` is the point at which
    /// the obligation was met, or `None` if it was never met.
    pub fn eventually(&self, since: SimTime, met_at: Option<Point>) -> Verdict {
        let deadline = self.deadline(since);
        match met_at {
            Some(met_at) if met_at.at <= deadline => Verdict::Holds,
            None if self.end.idle_since.is_none() && !self.covers(deadline) => Verdict::Pending,
            _ => Verdict::Violated,
        }
    }

    /// Returns the verdict on a request. The obligation to respond is canceled if the node crashes
    /// or stops being correct.
    pub fn eventually_answered(&self, request: Point, response_point: Option<Point>) -> Verdict {
        let until = response_point.map_or(END, |response_point| response_point.index);
        match self.is_correct(request.node, until) && self.same_incarnation(request, until) {
            true => self.eventually(request.at, response_point),
            false => Verdict::Holds,
        }
    }

    /// Returns the verdict on an obligation that is waived if `applies` is false. A late response
    /// is a violation even if the obligation is waived, because a run that ended just after the
    /// deadline would have reported it.
    pub fn eventually_if(&self, applies: bool, since: SimTime, met_at: Option<Point>) -> Verdict {
        match applies || met_at.is_some() {
            true => self.eventually(since, met_at),
            false => Verdict::Holds,
        }
    }

    /// Returns the verdict on an obligation that is canceled when `node` becomes Byzantine.
    pub fn eventually_unless_byzantine(
        &self,
        node: NodeId,
        since: SimTime,
        met_at: Option<Point>,
    ) -> Verdict {
        match self.is_byzantine(node, met_at.map_or(END, |met_at| met_at.index)) {
            true => Verdict::Holds,
            false => self.eventually(since, met_at),
        }
    }

    /// Checks `quiescent`: the system becomes idle by the deadline that follows the last request or
    /// fault.
    pub fn check_quiescence(&self) -> Verdict {
        let mut inputs = self
            .observations
            .iter()
            .filter(|recorded| !matches!(recorded.observation, EncodedObservation::Indicated(..)));
        let since = inputs.next_back().map_or(SimTime::ZERO, |recorded| recorded.moment.at);
        let idle = self.end.idle_since.map(|at| Point { index: END, at, node: NodeId(0) });
        self.eventually(since, idle)
    }
}

fn decode<T: DeserializeOwned>(events: Vec<Event<&[u8]>>) -> Vec<Event<T>> {
    select(&events, |bytes| {
        Some(wire::decode(bytes).expect("the history should belong to this port"))
    })
}
