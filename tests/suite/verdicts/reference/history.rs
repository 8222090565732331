//! The requests and outputs of a run.

use engine::sim::StopReason;
use engine::trace::{Trace, TraceEvent, TraceEventKind};
use format::{BehaviorSpec, FaultKind, Scenario, StopWhen};
use kernel::id::NodeId;
use kernel::time::SimDuration;
use run::{EncodedObservation, Extent, RunOptions, evaluate, record_history};
use serde::de::DeserializeOwned;

use super::faults::{Faults, has_endless_crashes, last_scheduled_change};

/// A time in nanoseconds.
pub type Time = u64;

/// The time of something that never happens.
pub const NEVER: Time = u64::MAX;

/// The continuation may stop after this number of events.
const CONTINUATION_EVENTS: u64 = 100_000;

/// The time that the trace covers beyond the last deadline, for the messages that faults delayed.
const MARGIN: SimDuration = SimDuration::from_millis(100);

/// A position in a run. Simultaneous events are ordered by their IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    pub at: Time,
    event: u64,
}

impl Moment {
    pub const NEVER: Moment = Moment::before(NEVER);

    /// The moment after the initial members are known, and before any request or fault.
    pub const START: Moment = Moment { at: 0, event: 1 };

    /// Returns the moment before all events at the given time.
    pub const fn before(at: Time) -> Moment {
        Moment { at, event: 0 }
    }

    pub const fn of(event: &TraceEvent) -> Moment {
        Moment { at: event.at.as_nanos(), event: event.id + 1 }
    }
}

/// A request or an output.
#[derive(Clone, Debug)]
pub struct Event {
    pub node: NodeId,
    pub moment: Moment,
    /// The encoded value.
    pub bytes: Vec<u8>,
}

impl Event {
    pub fn value<T: DeserializeOwned>(&self) -> T {
        kernel::wire::decode(&self.bytes).expect("the value should belong to the port")
    }
}

/// A run and its continuation.
pub struct History {
    pub nodes: Vec<NodeId>,
    /// The value of `stop.at`.
    pub stop: Time,
    /// The last moment that the run has simulated, which is the last that safety covers.
    pub simulated: Moment,
    /// The time up to which the continuation is known. It is `NEVER` if the system became idle.
    pub horizon: Time,
    /// The time from which the system is idle.
    pub idle_since: Time,
    /// Whether the scenario asks for a run until the system is idle.
    pub awaits_idleness: bool,
    /// Whether a node has forged a message on links that reject forgeries.
    pub has_blocked_forgery: bool,
    pub requests: Vec<Event>,
    /// The outputs without replays.
    pub outputs: Vec<Event>,
    /// The outputs with replays, which restore the state that a crash erased.
    pub all_outputs: Vec<Event>,
    pub faults: Faults,
    pub trace: Trace,
}

impl History {
    /// Runs a scenario without its assertions, until all deadlines of at most `limit` have expired.
    ///
    /// The rule does not fix the exact end of the `continuation`, so that is an input.
    pub fn record(
        scenario: &Scenario,
        limit: SimDuration,
        continuation: Option<Extent>,
    ) -> History {
        let stop = scenario.stop.at;
        let simulated = match continuation {
            Some(end) => Moment { at: end.at.as_nanos(), event: end.events + 1 },
            None => Moment { at: stop.as_nanos(), event: u64::MAX },
        };
        let end = stop.max(last_scheduled_change(scenario)).saturating_add(limit);
        let mut longer = scenario.clone();
        longer.environment.expect.clear();
        longer.environment.stop.at =
            end.saturating_add(MARGIN).max(SimDuration::from_nanos(simulated.at + 1));
        longer.environment.stop.when = StopWhen::Quiescent;
        longer.environment.stop.events = CONTINUATION_EVENTS;
        let run = evaluate(&longer, RunOptions { record_all: true, ..RunOptions::default() });
        let trace = run.trace.expect("the run should have a trace");
        assert_eq!(trace.unrecorded_events, 0);
        let last_event = trace.events.last().map_or(0, |it| it.at.as_nanos());
        let (horizon, idle_since) = match run.stop_reason {
            StopReason::Quiescent if !has_endless_crashes(scenario) => (NEVER, last_event),
            StopReason::Quiescent | StopReason::Time => (longer.stop.at.as_nanos(), NEVER),
            _ => (last_event, NEVER),
        };
        let (requests, outputs) = port_events(&longer, &trace);
        let faults = Faults::new(scenario, &trace, longer.stop.at.as_nanos());
        let has_forged = scenario.faults.iter().any(|fault| match &fault.kind {
            FaultKind::Byzantine { behavior, .. } => {
                matches!(behavior[..], [BehaviorSpec::Forge { .. }])
            }
            _ => false,
        }) && (0..scenario.nodes)
            .any(|it| faults.byzantine_from(NodeId(it)).at <= stop.as_nanos());
        History {
            has_blocked_forgery: has_forged && scenario.links.is_authenticated(),
            nodes: (0..scenario.nodes).map(NodeId).collect(),
            stop: stop.as_nanos(),
            simulated,
            horizon,
            idle_since,
            awaits_idleness: scenario.stop.when == StopWhen::Quiescent,
            requests,
            outputs: without_replays(&outputs, &trace),
            all_outputs: outputs,
            faults,
            trace,
        }
    }

    /// Returns whether a safety property covers an output of this node at this moment.
    pub fn covers(&self, node: NodeId, moment: Moment) -> bool {
        moment <= self.simulated && !self.faults.is_byzantine(node, moment)
    }

    pub fn correct_nodes(&self, moment: Moment) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().copied().filter(move |node| self.faults.is_correct(*node, moment))
    }
}

/// Returns the requests and the outputs in a trace. A trace has only their summaries, so their
/// values come from a second recording, of which nothing else is used.
fn port_events(scenario: &Scenario, trace: &Trace) -> (Vec<Event>, Vec<Event>) {
    let recorded = record_history(scenario).0;
    let mut values = recorded.into_iter().filter_map(|it| match it.observation {
        EncodedObservation::Requested(node, bytes) | EncodedObservation::Indicated(node, bytes) => {
            Some((node, it.moment.at, bytes))
        }
        _ => None,
    });
    let (mut requests, mut outputs) = (Vec::new(), Vec::new());
    for event in &trace.events {
        let list = match event.kind {
            TraceEventKind::Request(_) => &mut requests,
            TraceEventKind::Deliver(_) => &mut outputs,
            _ => continue,
        };
        let (node, at, bytes) = values.next().expect("both recordings should have the event");
        assert_eq!((node, at), (event.node, event.at));
        list.push(Event { node, moment: Moment::of(event), bytes });
    }
    (requests, outputs)
}

fn without_replays(outputs: &[Event], trace: &Trace) -> Vec<Event> {
    let boots = trace.events.iter();
    let boots =
        boots.filter(|it| matches!(it.kind, TraceEventKind::Recover(_) | TraceEventKind::Join(_)));
    let boots = Vec::from_iter(boots.map(|it| (it.node, Moment::of(it))));
    let is_replay = |output: &Event| {
        boots.iter().any(|&(node, boot)| {
            let is_original =
                |it: &Event| it.node == node && it.moment < boot && it.bytes == output.bytes;
            node == output.node && boot.at == output.moment.at && outputs.iter().any(is_original)
        })
    };
    outputs.iter().filter(|it| !is_replay(it)).cloned().collect()
}
