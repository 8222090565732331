//! A recorded history, and the terms that the definitions of all ports share.

use std::ops::Deref;

use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::property::{CrashKind, RunEnd};
use kernel::time::{SimDuration, SimTime};
use kernel::wire;
use run::{EncodedObservation, RecordedObservation};
use serde::de::DeserializeOwned;

pub use super::obligations::{Obligation, Source};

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
    if items.into_iter().all(predicate) { Verdict::Holds } else { Verdict::Violated }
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

/// A kind of observation about a node, other than a request or an indication.
#[derive(Clone, Copy)]
pub enum Fault {
    Absence,
    /// Any crash, including the one that follows an absence.
    Crash,
    PermanentCrash,
    /// A restart or a join.
    Recovery,
    Byzantine,
    Omission,
}

impl Fault {
    /// Returns the node of an observation of this kind.
    const fn node(self, observation: &EncodedObservation) -> Option<NodeId> {
        match (self, observation) {
            (Fault::Absence, EncodedObservation::Absent(node))
            | (Fault::Crash, EncodedObservation::Crashed(node, _))
            | (Fault::PermanentCrash, EncodedObservation::Crashed(node, CrashKind::Permanent))
            | (Fault::Recovery, EncodedObservation::Recovered(node))
            | (Fault::Byzantine, EncodedObservation::Byzantine(node))
            | (Fault::Omission, EncodedObservation::Omitted(node)) => Some(*node),
            _ => None,
        }
    }
}

/// All observations of a run, and its end.
pub struct History<'h> {
    observations: &'h [RecordedObservation],
    /// The observations other than requests and indications, with their indexes.
    pub faults: Vec<(usize, &'h RecordedObservation)>,
    pub overlay: &'h Overlay,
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

    /// Returns the indications of nodes that were not Byzantine at the time.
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

    /// Returns the number of observations.
    pub(super) const fn len(&self) -> usize {
        self.observations.len()
    }

    /// Returns the index and the time of any observation. The node has no meaning.
    pub(super) fn point(&self, index: usize) -> Point {
        Point { index, at: self.observations[index].moment.at, node: NodeId(0) }
    }

    /// Returns the last request or fault.
    pub(super) fn last_input(&self) -> Option<Point> {
        let mut observations = self.observations.iter().map(|it| &it.observation);
        let last = observations.rposition(|it| !matches!(it, EncodedObservation::Indicated(..)));
        last.map(|index| self.point(index))
    }

    /// Returns the time of each request and fault.
    pub(super) fn input_times(&self) -> impl Iterator<Item = SimTime> {
        let inputs = self.observations.iter();
        inputs
            .filter(|it| !matches!(it.observation, EncodedObservation::Indicated(..)))
            .map(|it| it.moment.at)
    }

    /// Returns the faults of one kind that `node` had.
    pub fn faults_of(&self, kind: Fault, node: NodeId) -> impl DoubleEndedIterator<Item = Point> {
        let own = self.faults.iter().filter(move |it| kind.node(&it.1.observation) == Some(node));
        own.map(move |(index, it)| Point { index: *index, at: it.moment.at, node })
    }

    /// Returns the last fault of the given `kind` that `node` had before `end_index`.
    pub fn last_fault(&self, kind: Fault, node: NodeId, end_index: usize) -> Option<Point> {
        self.faults_of(kind, node).rfind(|it| it.index < end_index)
    }

    /// Returns the first fault of the given `kind` that `node` had after the index `after`.
    pub fn next_fault(&self, kind: Fault, node: NodeId, after: usize) -> Option<Point> {
        self.faults_of(kind, node).find(|it| it.index > after)
    }

    /// Returns `since` or the first later fault after which a condition on the faults is true.
    /// `condition` examines the faults before an index.
    pub fn first_where(&self, since: Point, condition: impl Fn(usize) -> bool) -> Option<Point> {
        let later = self.faults.iter().filter(|it| it.0 > since.index).map(|it| self.point(it.0));
        [since].into_iter().chain(later).find(|it| condition(it.index + 1))
    }

    /// Returns whether `node` has had a fault of the given `kind` since its last restart or join.
    fn is_in_effect(&self, kind: Fault, node: NodeId, index: usize) -> bool {
        self.last_fault(kind, node, index) > self.last_fault(Fault::Recovery, node, index)
    }

    pub fn is_down(&self, node: NodeId, index: usize) -> bool {
        self.is_in_effect(Fault::Crash, node, index)
    }

    /// Returns whether the node has left or has not joined yet.
    pub fn is_absent(&self, node: NodeId, index: usize) -> bool {
        self.is_in_effect(Fault::Absence, node, index)
    }

    pub fn is_byzantine(&self, node: NodeId, index: usize) -> bool {
        self.last_fault(Fault::Byzantine, node, index).is_some()
    }

    /// Returns whether the node is correct, considering only the observations before `index`. A
    /// node that restarts is correct while it is down.
    pub fn is_correct(&self, node: NodeId, index: usize) -> bool {
        !self.is_in_effect(Fault::PermanentCrash, node, index)
            && !self.is_byzantine(node, index)
            && self.last_fault(Fault::Omission, node, index).is_none()
    }

    /// Returns the points at which a node restarted after a crash.
    pub fn restarts(&self, node: NodeId) -> impl Iterator<Item = Point> {
        self.faults_of(Fault::Recovery, node).filter(move |it| !self.is_absent(node, it.index))
    }

    /// Returns the points at which a node joined.
    pub fn joins(&self, node: NodeId) -> impl Iterator<Item = Point> {
        self.faults_of(Fault::Recovery, node).filter(move |it| self.is_absent(node, it.index))
    }

    /// Returns `true` if `point.node` has no crash between `point` and `index`. `index` may be
    /// before or after `point`.
    pub fn same_incarnation(&self, point: Point, index: usize) -> bool {
        self.last_fault(Fault::Crash, point.node, point.index)
            == self.last_fault(Fault::Crash, point.node, index)
    }

    /// Returns whether `point.node` recovered at the time `point.at`. If so, the node may be
    /// replaying its log.
    pub fn is_recovering(&self, point: Point) -> bool {
        self.last_fault(Fault::Recovery, point.node, point.index)
            .is_some_and(|recovery| recovery.at == point.at)
    }

    /// Returns whether the history contains everything that happens up to and including `time`.
    pub fn covers(&self, time: SimTime) -> bool {
        self.end.at > time || self.end.complete && self.end.at == time
    }
}

fn decode<T: DeserializeOwned>(events: Vec<Event<&[u8]>>) -> Vec<Event<T>> {
    select(&events, |bytes| {
        Some(wire::decode(bytes).expect("the history should belong to this port"))
    })
}
