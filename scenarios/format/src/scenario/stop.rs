//! The conditions that end a run.

use engine::sim::Limits;
use kernel::time::SimDuration;
use registry::NodeKind;
use serde::ser::SerializeStruct;
use serde::{Serialize, Serializer};

use crate::syntax::choices::options;
use crate::syntax::fields::Fields;
use crate::syntax::forms::structure;
use crate::syntax::scalars::{integer, size, time};
use crate::syntax::serialize::{OptionalFields, unless};
use crate::syntax::units::format_size;
use crate::values::field_spans::FieldSpans;

/// The conditions that end a run. The run ends as soon as one of them is met.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StopConditions {
    /// The limit on simulated time.
    pub at: SimDuration,
    /// The condition for stopping early.
    pub when: StopWhen,
    /// The maximum number of events.
    pub events: u64,
    /// The maximum number of events after an unexpected violation. `None` if the file sets `events`.
    pub events_after_violation: Option<u64>,
    /// The memory limit in bytes.
    pub memory: u64,
}

impl StopConditions {
    /// Returns the conditions of a scenario without `stop`, whose work ends in the first minute.
    pub const fn default_for(nodes: NodeKind) -> StopConditions {
        let (events, events_after_violation) = default_event_limits(nodes);
        StopConditions {
            at: Limits::DEFAULT_TIME,
            when: StopWhen::Quiescent,
            events,
            events_after_violation,
            memory: 4 << 30,
        }
    }

    /// Lets the run continue after a violation, because all its events or metrics are needed.
    pub const fn keep_running(&mut self) {
        self.events_after_violation = None;
    }
}

/// A condition that ends a run before its time limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum StopWhen {
    /// Stop when no message is in flight, no timer is armed and no event is scheduled.
    Quiescent,
    /// Never stop early.
    Never,
}

/// Returns the default number of events in a run, and after an unexpected violation. Slower nodes
/// get fewer.
const fn default_event_limits(nodes: NodeKind) -> (u64, Option<u64>) {
    match nodes {
        NodeKind::Native | NodeKind::Hosted => (10_000_000, Some(50_000)),
        NodeKind::Interpreted => (1_000_000, Some(5_000)),
        NodeKind::Program => (2_000_000, Some(20_000)),
        // The cost of these runs depends on their duration, and hardly on their events.
        NodeKind::BlackBox | NodeKind::RealTime => (10_000_000, None),
    }
}

/// Parses `stop`, and records the location of `stop.at` in `spans`.
pub(crate) fn parse_stop(
    f: &mut Fields<'_>,
    nodes: NodeKind,
    spans: &mut FieldSpans,
) -> StopConditions {
    let conditions = structure(|f| {
        spans.stop_at = f.span_if_present("at");
        parse_conditions(f, nodes)
    });
    f.field("stop", conditions, "Conditions that end the run")
}

fn parse_conditions(f: &mut Fields<'_>, nodes: NodeKind) -> StopConditions {
    let default = StopConditions::default_for(nodes);
    let at = time().or(default.at);
    let when = STOP_CONDITIONS.choice().or(default.when);
    let doc = "Condition for stopping early. A run is quiescent when no messages, timers or \
        scheduled events are pending. Most runs of `check` then also end once they have settled.";
    let at = f.field(
        "at",
        at,
        "Time after which the run continues only to decide what is open. The default also covers \
         late requests, faults and timers.",
    );
    let when = f.field("when", when, doc);
    let doc = "Maximum number of events. Default: 10 million, 1 million for Python or 2 million for \
        programs, and few after an unexpected violation.";
    let (events, events_after_violation) = match f.optional("events", integer(1..=u64::MAX), doc) {
        Some(events) => (events, None),
        None => default_event_limits(nodes),
    };
    StopConditions {
        at,
        when,
        events,
        events_after_violation,
        memory: f.field("memory", size().or(default.memory), "Maximum memory use"),
    }
}

options! {
    STOP_CONDITIONS: StopWhen = {
        noun: "condition",
        example_template: "stop: (when: ..)",
    }
    /// Stop as soon as no events are pending
    "Quiescent" => StopWhen::Quiescent,
    /// Stop only when one of the other limits is reached
    "Never" => StopWhen::Never,
}

/// The stop conditions, which are serialized without those that equal `default`.
pub(crate) struct StatedStop {
    pub(crate) stop: StopConditions,
    pub(crate) default: StopConditions,
    /// Whether `at` differs in meaning from the default, even if it has the same value.
    pub(crate) needs_at: bool,
}

impl Serialize for StatedStop {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let StopConditions { at, when, events, events_after_violation, memory } = self.stop;
        let default = self.default;
        // Stating `events` also lets a run continue after a violation.
        let has_limit =
            events != default.events || events_after_violation != default.events_after_violation;
        let mut out = serializer.serialize_struct("Stop", 1)?;
        out.optional("at", (self.needs_at || at != default.at).then_some(at))?;
        out.optional("when", unless(default.when, when))?;
        out.optional("events", has_limit.then_some(events))?;
        out.optional("memory", unless(default.memory, memory).map(format_size))?;
        out.end()
    }
}
