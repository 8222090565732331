//! Fault triggers, as specified in a scenario.

use std::fmt;

use engine::sim::{FaultDuration, Repetition};
use kernel::random::Delay;
use kernel::time::SimDuration;
use serde::Serialize;
use serde::ser::SerializeStructVariant;

use crate::faults::value::{FaultFields, FaultValue};
use crate::syntax::choices::{OptionParser, options};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Form, either};
use crate::syntax::message_text::{closest_match, sanitize_input};
use crate::syntax::scalars::{integer, positive_time, text, time};
use crate::values::delay::delay_distribution;
use crate::values::reduce::{Reduce, Selector};

/// The condition that activates a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TriggerSpec {
    /// A fixed time.
    At(SimDuration),
    /// A random time between the two bounds. The time is sampled separately for each target node.
    /// For a partition, it is sampled only once.
    Between(SimDuration, SimDuration),
    /// An event. Each target node reacts to its own events, and a partition reacts to an event on
    /// any node.
    When(TriggerEvent),
}

/// An event that triggers a fault. If the count is zero, the fault fires immediately.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum TriggerEvent {
    /// The node has sent this number of messages to other nodes.
    AfterSends(u64),
    /// The node has received this number of messages from other nodes.
    AfterReceipts(u64),
    /// The node has received `count` messages of one kind.
    AfterRecv {
        /// The message kind.
        kind: String,
        /// The number of messages. At least 1.
        count: u64,
    },
    /// The node has performed this number of disk writes.
    AfterWrites(u64),
    /// The engine has executed this number of the node's effects.
    AfterEffects(u64),
    /// The node has emitted a mark `count` times.
    Mark {
        /// The name of one of the protocol's marks.
        name: String,
        /// The number of occurrences. At least 1.
        count: u64,
    },
}

/// The syntax of a [`TriggerEvent`], whose own serialization is the key of a fault's draws.
#[derive(Serialize)]
enum EventSyntax<'e> {
    AfterRecv(&'e str, u64),
    Mark(&'e str, u64),
    #[serde(untagged)]
    Other(&'e TriggerEvent),
}

impl FaultValue for TriggerSpec {
    fn write<S: SerializeStructVariant>(
        &self,
        _: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        let event = match self {
            TriggerSpec::At(at) => return out.add("at", at),
            &TriggerSpec::Between(min, max) => return Delay::Uniform { min, max }.write("at", out),
            TriggerSpec::When(event) => match event {
                TriggerEvent::AfterRecv { kind, count } => EventSyntax::AfterRecv(kind, *count),
                TriggerEvent::Mark { name, count } => EventSyntax::Mark(name, *count),
                other => EventSyntax::Other(other),
            },
        };
        out.add("when", event)
    }
}

impl Reduce for TriggerSpec {
    fn reduce(&mut self, selector: &mut Selector) {
        match self {
            TriggerSpec::At(at) => at.reduce(selector),
            &mut TriggerSpec::Between(first, last) => {
                selector.replace(self, [first, last].map(TriggerSpec::At));
            }
            TriggerSpec::When(
                TriggerEvent::AfterSends(count)
                | TriggerEvent::AfterReceipts(count)
                | TriggerEvent::AfterRecv { kind: _, count }
                | TriggerEvent::AfterWrites(count)
                | TriggerEvent::AfterEffects(count)
                | TriggerEvent::Mark { name: _, count },
            ) => count.reduce(selector),
        }
    }
}

impl Reduce for FaultDuration {
    fn reduce(&mut self, selector: &mut Selector) {
        if !selector.limits.keeps_recovery {
            selector.reset(self, FaultDuration::Forever);
        }
        match self {
            FaultDuration::Forever => {}
            &mut FaultDuration::ForUntil(length, _) => {
                selector.reset(self, FaultDuration::For(length));
            }
            FaultDuration::Until(time)
            | FaultDuration::For(time)
            | FaultDuration::Recurring(time) => {
                time.reduce(selector);
            }
        }
    }
}

/// The period and the limits stay in force, because the fault must not repeat more often.
impl Reduce for Repetition {
    fn reduce(&mut self, selector: &mut Selector) {
        let Repetition { every: _, until, count } = self;
        if let Some(until) = until {
            until.reduce(selector);
        }
        if let Some(count) = count {
            count.reduce(selector);
        }
    }
}

/// Describes the trigger in words, such as `at 5ms` or `after 2 sends`.
impl fmt::Display for TriggerSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (count, noun) = match self {
            TriggerSpec::At(at) => return write!(f, "at {at}"),
            TriggerSpec::Between(first, last) => return write!(f, "between {first} and {last}"),
            TriggerSpec::When(event) => match event {
                TriggerEvent::AfterSends(count) => (count, "send".to_owned()),
                TriggerEvent::AfterReceipts(count) => (count, "received message".to_owned()),
                TriggerEvent::AfterRecv { kind, count } => {
                    (count, format!("received {kind} message"))
                }
                TriggerEvent::AfterWrites(count) => (count, "write".to_owned()),
                TriggerEvent::AfterEffects(count) => (count, "effect".to_owned()),
                TriggerEvent::Mark { name, count } => (count, format!("{name} mark")),
            },
        };
        let plural = if *count == 1 { "" } else { "s" };
        write!(f, "after {count} {noun}{plural}")
    }
}

options! {
    TRIGGER_EVENTS: OptionParser<TriggerEvent> = {
        noun: "condition",
        example_template: "faults: [Crash(node: 0, when: ..)]",
    }
    /// After the node's protocol has sent a given number of messages to other nodes
    "AfterSends(2)" => |f| {
        let doc = "Number of messages sent, counting each receiver separately";
        TriggerEvent::AfterSends(f.field("count", integer(0..=u64::MAX), doc))
    },
    /// After the node's protocol has received a given number of messages from other nodes
    "AfterReceipts(3)" => |f| {
        let doc = "Number of messages received";
        TriggerEvent::AfterReceipts(f.field("count", integer(0..=u64::MAX), doc))
    },
    /// After the node has received a given number of messages of one kind
    "AfterRecv(\"Data\", 2)" => |f| TriggerEvent::AfterRecv {
        kind: f.field("kind", text(), "Message kind to count"),
        count: parse_count(f),
    },
    /// After the node has performed a given number of disk writes
    "AfterWrites(1)" => |f| {
        let doc = "Number of disk writes";
        TriggerEvent::AfterWrites(f.field("count", integer(0..=u64::MAX), doc))
    },
    /// After a given number of the node's effects have been executed
    "AfterEffects(4)" => |f| {
        let doc = "Number of effects of any kind, including those of the links";
        TriggerEvent::AfterEffects(f.field("count", integer(0..=u64::MAX), doc))
    },
    /// After the node has emitted a mark a given number of times
    "Mark(\"delivered_via_relay\")" => |f| TriggerEvent::Mark {
        name: f.field("name", text(), "Name of a mark that the protocol emits"),
        count: parse_count(f),
    },
}

fn parse_count(f: &mut Fields<'_>) -> u64 {
    f.field("count", integer(1..=u64::MAX).or(1), "Number of occurrences")
}

/// The trigger events that are allowed for faults that start on all nodes simultaneously.
const CLUSTER_WIDE_EVENTS: [&str; 2] = ["AfterRecv", "Mark"];

/// Parses the trigger of a fault. `marks` lists the protocol's marks. It is `None` if the protocol
/// is unknown.
pub(crate) fn parse_trigger(
    f: &mut Fields<'_>,
    info: &FaultInfo,
    marks: Option<&[&'static str]>,
) -> Option<TriggerSpec> {
    let simultaneous = info.start == FaultStart::Simultaneous;
    let is_upgrade = info.end == FaultEnd::Downtime;
    let doc = match info.start {
        _ if simultaneous || is_upgrade => {
            "Start time, measured from the start of the run. A random time is sampled once."
        }
        FaultStart::OptionalTime => "Start time, measured from the start of the run",
        _ => {
            "Start time, measured from the start of the run. A random time is sampled for each \
             node."
        }
    };
    if info.start == FaultStart::OptionalTime {
        return f.optional("at", time(), doc).map(TriggerSpec::At);
    }
    let at = f.optional("at", start_time(), doc);
    let mut events = TRIGGER_EVENTS.form_with(|f| {
        if simultaneous && !CLUSTER_WIDE_EVENTS.contains(&f.name()) {
            let name = f.name();
            let title = format!(
                "`{name}` counts the events of one node, but this fault requires a cluster-wide \
                 trigger"
            );
            let diagnostic =
                Diagnostic::error(Code::S102, f.span(), title).label("per-node trigger");
            f.report(diagnostic.note("use `AfterRecv` or `Mark`, which can observe all nodes"));
        }
        parse_event(f, marks)
    });
    if info.start == FaultStart::AtTime {
        require_exactly_one(f, &["at"]);
        return at;
    }
    let mut doc = "Event that triggers the fault, tracked separately for each node";
    if is_upgrade {
        doc = "Event that triggers the upgrade of a single node";
    } else if simultaneous && f.is_describing() {
        events = events.only(&CLUSTER_WIDE_EVENTS);
        doc = "Event on any node that triggers the fault";
    }
    let when = f.optional("when", events, doc);
    let names = ["at", "when"];
    if info.start != FaultStart::OptionalTrigger || names.iter().any(|name| f.has(name)) {
        require_exactly_one(f, &names);
    }
    at.or(when.map(TriggerSpec::When))
}

/// Reports an error unless exactly one of the fields in `names` is present.
fn require_exactly_one(f: &mut Fields<'_>, names: &[&str]) {
    if f.is_describing() {
        return;
    }
    let present_fields: Vec<&str> = names.iter().copied().filter(|name| f.has(name)).collect();
    match present_fields.as_slice() {
        [_] => {}
        [] => {
            let title = format!("`{}` requires a trigger", f.name());
            let diagnostic =
                Diagnostic::error(Code::S103, f.span_of("at"), title).label("missing start time");
            let alternative = if names.len() > 1 { ", or an event in `when`" } else { "" };
            f.report(
                diagnostic
                    .help(format!("add a time such as `at: \"0s\"`{alternative}"), Vec::new()),
            );
        }
        [first, second, ..] => {
            report_conflict(f, first, second, "a fault can have only one trigger")
        }
    }
}

fn report_conflict(f: &mut Fields<'_>, first: &str, second: &str, label: &str) {
    let title = format!("`{first}` and `{second}` are mutually exclusive");
    let diagnostic = Diagnostic::error(Code::S106, f.span_of(second), title).label(label);
    let other = f.span_of(first);
    f.report(diagnostic.secondary_label(other, "conflicts with this field"));
}

options! {
    START_TIMES: () = { example_template: "faults: [Crash(node: 0, at: ..)]", has_field_specific_arguments: true, }
    /// A fixed time
    "\"5ms\"" => (),
    /// A random time between a minimum and a maximum
    "Uniform(min: \"1ms\", max: \"5ms\")" => (),
}

/// Returns a parser for the field `at` of a fault or a workload entry.
pub(crate) fn start_time() -> impl Form<Value = TriggerSpec> {
    let random = delay_distribution().only(&["Uniform"]).map(|delay| match delay {
        Delay::Uniform { min, max } => TriggerSpec::Between(min, max),
        _ => TriggerSpec::At(SimDuration::ZERO),
    });
    either(&START_TIMES.vocabulary, time(), TriggerSpec::At, random, |_, name| !name.is_empty())
}

fn parse_event(f: &mut Fields<'_>, marks: Option<&[&'static str]>) -> TriggerEvent {
    f.omit_names();
    let event = TRIGGER_EVENTS.value_of(f.name())(f);
    if let TriggerEvent::Mark { name, .. } = &event {
        check_mark_exists(f, name, marks);
    }
    event
}

/// Reports an error if the protocol never emits the mark `name`. `marks` is `None` if the protocol
/// is unknown.
pub(crate) fn check_mark_exists(f: &mut Fields<'_>, name: &str, marks: Option<&[&'static str]>) {
    if let Some(marks) = marks
        && !f.is_describing()
        && !name.is_empty()
        && !marks.contains(&name)
    {
        report_unknown_mark(f, name, marks);
    }
}

fn report_unknown_mark(f: &mut Fields<'_>, name: &str, marks: &[&'static str]) {
    let title = format!("the protocol has no mark `{}`", sanitize_input(name));
    let mut diagnostic = Diagnostic::error(Code::S130, f.span(), title).label("unknown mark");
    if let Some(suggestion) = closest_match(name, marks.iter().copied()) {
        diagnostic = diagnostic.help(format!("did you mean `{suggestion}`?"), Vec::new());
    }
    let available = match marks {
        [] => "none".to_owned(),
        _ => marks.join(", "),
    };
    f.report(diagnostic.note(format!("available marks: {available}")));
}

/// Parses the fields that end and repeat a fault.
pub(crate) fn parse_end(
    f: &mut Fields<'_>,
    info: &FaultInfo,
    trigger: Option<&TriggerSpec>,
) -> (FaultDuration, Option<Repetition>) {
    let (until_doc, duration_doc) = match info.end {
        FaultEnd::Never | FaultEnd::Downtime => return (FaultDuration::Forever, None),
        FaultEnd::Instant => ("Time at which the fault stops repeating", ""),
        FaultEnd::Restart => (
            "Restart time, measured from the start of the run. With `every`, the time at which the \
             fault stops repeating.",
            "Downtime before the node restarts",
        ),
        FaultEnd::Window => {
            ("End time, measured from the start of the run", "Duration of the fault")
        }
        FaultEnd::Required | FaultEnd::Optional | FaultEnd::Heal => (
            "End time, measured from the start of the run. With `every`, the time at which the \
             fault stops repeating.",
            "Duration of the fault",
        ),
    };
    let errors_before = f.cx.diagnostic_count();
    let until = f.optional("until", time(), until_doc);
    let duration = (info.end != FaultEnd::Instant)
        .then(|| f.optional("for", positive_time(), duration_doc))
        .flatten();
    let mut every = None;
    let mut count = None;
    if info.end != FaultEnd::Window {
        every = f.optional(
            "every",
            positive_time(),
            "Period at which the fault repeats, until `until`, `count` or the end of the run",
        );
        count = f.optional(
            "count",
            integer(1..=u64::MAX),
            "Maximum number of activations, including the first. Requires `every`.",
        );
    }
    let repetition = every.map(|every| Repetition { every, until, count });
    if f.cx.diagnostic_count() == errors_before && !f.is_describing() {
        let missing = |field, title: &str, help| {
            f.report(
                Diagnostic::error(Code::S103, f.span_of(field), title)
                    .label("incomplete timing")
                    .help(help, Vec::new()),
            )
        };
        let is_triggered = matches!(trigger, Some(TriggerSpec::When(_)));
        match (every, duration) {
            (None, _) if count.is_some() => missing(
                "count",
                "`count` requires `every`",
                "add a period, such as `every: \"1s\"`",
            ),
            (None, _) if until.is_some() && info.end == FaultEnd::Instant => missing(
                "until",
                "this fault takes no time, so `until` requires `every`",
                "remove `until`",
            ),
            (None, None) if until.is_none() && info.end == FaultEnd::Required => {
                missing("until", &format!("`{}` requires an end", f.name()), "add `until` or `for`")
            }
            (None, Some(_)) if is_triggered => (),
            (None, Some(_)) if until.is_some() => {
                report_conflict(f, "until", "for", "without `every`, a fault has only one end")
            }
            (Some(_), None) if info.end != FaultEnd::Instant => missing(
                "every",
                "`every` requires the duration of each activation",
                "add one, such as `for: \"100ms\"`",
            ),
            (Some(_), _) if is_triggered && info.end != FaultEnd::Heal => missing(
                "every",
                "only a partition can repeat after an event",
                "replace `when` with `at`",
            ),
            (Some(every), Some(duration)) if duration >= every => {
                let title = format!("this fault lasts {duration} but repeats every {every}");
                f.report(
                    Diagnostic::error(Code::S105, f.span_of("every"), title)
                        .label("the period must be longer than the duration"),
                );
            }
            _ => until
                .into_iter()
                .for_each(|until| check_ends_after_start(f, "until", until, trigger)),
        }
    }
    let single_end = if every.is_none() { until } else { None };
    let end = match (duration, single_end) {
        (Some(length), Some(until)) => FaultDuration::ForUntil(length, until),
        (Some(length), None) => FaultDuration::For(length),
        (None, Some(until)) => FaultDuration::Until(until),
        (None, None) => FaultDuration::Forever,
    };
    (end, repetition)
}

/// Reports an error if the fault could end before it starts.
fn check_ends_after_start(
    f: &mut Fields<'_>,
    name: &str,
    until: SimDuration,
    trigger: Option<&TriggerSpec>,
) {
    let (start, field) = match trigger {
        None => (SimDuration::ZERO, ""),
        Some(TriggerSpec::At(at)) => (*at, "at"),
        Some(TriggerSpec::Between(_, latest)) => (*latest, "at"),
        Some(TriggerSpec::When(_)) => {
            let title = format!(
                "`{name}` is an absolute time, but the start time of this fault is unknown"
            );
            let diagnostic = Diagnostic::error(Code::S106, f.span_of(name), title)
                .label("may be before the fault starts")
                .secondary_label(f.span_of("when"), "triggered by an event");
            let help = "use `for`, or `count` for a fault that repeats";
            f.report(diagnostic.help(help, Vec::new()));
            return;
        }
    };
    if until > start {
        return;
    }
    let title = "this fault ends before it starts";
    let mut diagnostic = Diagnostic::error(Code::S105, f.span_of(name), title);
    if field.is_empty() {
        diagnostic = diagnostic.label("the fault is active from the start of the run");
    } else {
        let latest =
            if matches!(trigger, Some(TriggerSpec::Between(..))) { " at the latest" } else { "" };
        diagnostic = diagnostic
            .label("must be after the start")
            .secondary_label(f.span_of(field), format!("the fault starts at {start}{latest}"));
    }
    f.report(diagnostic);
}

/// The ways in which a kind of fault can start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultStart {
    /// Requires a trigger.
    OnTrigger,
    /// Requires a time as its trigger.
    AtTime,
    /// Requires a trigger, and starts on all nodes simultaneously. The trigger is a time or an
    /// event on any node.
    Simultaneous,
    /// Starts on a trigger if one is given, and otherwise at the start of the run.
    OptionalTrigger,
    /// Starts at a fixed time if one is given, and otherwise at the start of the run.
    OptionalTime,
}

/// The ways in which a kind of fault can end. An end is either a time in `until` or a duration in
/// `for`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultEnd {
    /// Requires an end, and can repeat.
    Required,
    /// Takes an optional end, and can repeat.
    Optional,
    /// Takes an optional end, at which the node restarts, and can repeat.
    Restart,
    /// Takes an optional end, at which the partition heals, and can repeat.
    Heal,
    /// Takes an optional end. The fault is itself a series of events, so it does not repeat.
    Window,
    /// Takes no time, and can repeat.
    Instant,
    /// Ends after a downtime that is a parameter of its kind, and does not repeat.
    Downtime,
    /// Neither ends nor repeats.
    Never,
}

/// The start and end rules for a kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultInfo {
    /// The ways in which the fault can start.
    pub start: FaultStart,
    /// The ways in which the fault can end.
    pub end: FaultEnd,
}
