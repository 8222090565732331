//! The workload: its entries, their schedules, and their syntax.

mod reduce;
mod serialize;

use std::ops::RangeInclusive;
use std::sync::Arc;

use engine::sim::Ramp;
use kernel::id::NodeId;
use kernel::id::VersionId;
use kernel::port_spec::PayloadScope;
use kernel::random::Delay;
use kernel::text::Text;
use kernel::time::SimDuration;
use registry::ConfiguredProtocol;

use crate::faults::triggers::{TriggerSpec, start_time};
use crate::overlay::duration_from_nanos;
use crate::protocol::settings::with_words;
use crate::syntax::choices::options;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::expr::{Value, format_number};
use crate::syntax::fields::{FieldType, Fields};
use crate::syntax::forms::{Constructor, Form, Leaf, either, list, structure};
use crate::syntax::message_text::sanitize_input;
use crate::syntax::raw::ShallowValue;
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::{flag, integer, number, positive_time, size, time};
use crate::syntax::source_span::SourceSpan;
use crate::syntax::vocabulary::{NOTHING, Vocabulary};
use crate::values::delay::{DISTRIBUTIONS, delay_distribution};
use crate::values::nodes::{NodeSet, nodes};

/// One entry of the workload.
#[derive(Clone, Debug, PartialEq, derive_more::Display)]
#[display("{}", crate::syntax::serialize::to_line(self))]
pub struct WorkloadEntry {
    /// The times at which the operation is requested.
    pub schedule: RequestSchedule,
    /// The value of `numbered`: whether the payloads of the requests are made unique.
    pub has_unique_payloads: bool,
    /// The index of the repetition that a single request stands for, or 0.
    pub repetition: u64,
    /// The nodes that issue the request.
    pub node: NodeSet,
    /// The operation to request.
    pub operation: Operation,
    /// The size in bytes to which the payload is padded.
    pub size: Option<u64>,
    /// The number of the entry's random stream, if it is explicit.
    pub stream: Option<u64>,
    /// The source location of the entry.
    pub span: SourceSpan,
}

impl WorkloadEntry {
    /// Returns whether the entry's requests are numbered, which makes them differ from each other.
    pub fn is_numbered(&self) -> bool {
        let Operation { payload, scope, .. } = &self.operation;
        let is_repeated = matches!(self.schedule, RequestSchedule::Repeated { .. });
        self.has_unique_payloads
            && (is_repeated || payload.is_some() && *scope == PayloadScope::Cluster)
    }

    /// Returns whether the scenario requests equal payloads, with `numbered: false`.
    pub const fn repeats_payload(&self) -> bool {
        !self.has_unique_payloads && self.operation.payload.is_some()
    }
}

/// The value of `do`. Only the protocol knows the types of its arguments.
#[derive(Clone, Debug, PartialEq)]
pub struct Operation {
    /// The name, such as `Multicast`.
    pub name: &'static str,
    /// The index in the protocol's list of parsed operations.
    pub index: usize,
    /// The payload as written, if it must differ from those of other entries.
    pub payload: Option<Text>,
    scope: PayloadScope,
    value: Arc<RonValue>,
}

impl Operation {
    /// Returns the string arguments, at any depth.
    pub fn strings(&self) -> Vec<&str> {
        let mut strings = Vec::new();
        let mut values = vec![&*self.value];
        while let Some(value) = values.pop() {
            match value.resolved() {
                RonValue::Text(text) => strings.push(text.as_str()),
                other => values.extend(other.children()),
            }
        }
        strings
    }

    pub(crate) fn arguments_mut(&mut self) -> &mut RonValue {
        Arc::make_mut(&mut self.value)
    }
}

/// The times at which a workload entry issues requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestSchedule {
    /// A single request.
    Once {
        /// The time since the start of the run.
        at: SimDuration,
    },
    /// Repeated requests. At least one of `until` and `count` is set.
    Repeated {
        /// The time between two requests.
        every: RequestInterval,
        /// An optional linear change of the request rate.
        ramp: Option<Ramp>,
        /// The time of the first request. If the intervals are random, the first request comes one
        /// interval after this time.
        from: SimDuration,
        /// The time at which requests stop.
        until: Option<SimDuration>,
        /// The maximum number of requests per node.
        count: Option<u64>,
    },
}

/// The time between two requests at one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestInterval {
    /// A fixed, positive period.
    Period(SimDuration),
    /// A random interval, sampled independently for each node. The distribution must be able to
    /// produce a nonzero interval.
    Random(Delay),
    /// Poisson arrivals with this positive mean interval for the whole entry, divided evenly among
    /// its nodes.
    Poisson(SimDuration),
    /// The time until the response, plus a think time.
    ClosedLoop {
        /// The number of clients, which are divided evenly among the entry's nodes.
        clients: u32,
        /// The time that a client waits before each request.
        think: Delay,
    },
}

impl RequestSchedule {
    /// Returns whether each request waits for the response to an earlier one.
    #[must_use]
    pub const fn is_closed_loop(&self) -> bool {
        matches!(self, RequestSchedule::Repeated { every: RequestInterval::ClosedLoop { .. }, .. })
    }
}

/// The vocabulary of `do`, without its words, which come from the protocol's port.
static OPERATIONS: Vocabulary =
    Vocabulary { noun: "operation", has_field_specific_arguments: true, ..NOTHING };

/// The description of the `do` field.
const OPERATION_DOC: &str =
    "Operation to request. Operations depend on the protocol; see `stormglass explain PROTOCOL`.";

/// Parses the `do` field of a workload entry. Returns the name of the operation, unless it is
/// invalid.
pub(crate) fn parse_operation(
    f: &mut Fields<'_>,
    protocol: &mut ConfiguredProtocol,
) -> Option<&'static str> {
    let choices = protocol.entry.operations;
    let names: Vec<_> = choices.options.iter().map(|(name, _)| *name).collect();
    let operation = Constructor::new(names.clone(), Some(with_words(&OPERATIONS, choices)), |op| {
        let Some(index) = names.iter().position(|name| *name == op.name()) else {
            let title = format!("unsupported operation `{}`", sanitize_input(op.name()));
            op.report(Diagnostic::error(Code::S102, op.span(), title));
            return None;
        };
        let version = select_version(op, index, protocol);
        protocol.spec.read_operation(index, version, op);
        Some(names[index])
    });
    f.field("do", operation.none_if_invalid(), OPERATION_DOC).flatten()
}

/// Returns the last declared version that accepts an operation, or else the last that has its name.
fn select_version(op: &Fields<'_>, index: usize, protocol: &mut ConfiguredProtocol) -> VersionId {
    let declared = protocol.versions.iter().take_while(|it| it.is_declared);
    let mut named = Vec::new();
    for (version, info) in declared.clone().enumerate() {
        if info.operations.options.iter().any(|(name, _)| *name == op.name()) {
            named.push(VersionId(version));
        }
    }
    let accepts = |version: &&VersionId| {
        let read = || {
            let mut trial = op.with_overrides(&[]);
            protocol.spec.check_operation(index, **version, &mut trial);
            trial.finish()
        };
        let (_, has_errors) = op.cx.without_diagnostics(|| op.cx.catching_errors(read));
        !has_errors
    };
    let accepting = Vec::from_iter(named.iter().filter(accepts));
    protocol.has_version_specific_requests |= accepting.len() < declared.count();
    accepting.last().copied().or(named.last()).copied().unwrap_or(VersionId::INITIAL)
}

/// Parses the `workload` list. With `has_shorthand`, an entry targets all nodes by default.
pub(crate) fn parse_workload(
    f: &mut Fields<'_>,
    mut protocol: Option<&mut ConfiguredProtocol>,
    has_shorthand: bool,
) -> Vec<WorkloadEntry> {
    let mut operations = 0;
    let entry = structure(|f| {
        let schedule = parse_schedule(f);
        let doc = "Make each payload unique: `hello 2` for a repetition or another node, and \
            `hello #2` for another entry. With `false`, checkers can only count equal payloads. \
            Default: true.";
        let is_unique = f.optional("numbered", flag(), doc).unwrap_or(true);
        let doc = "Issue the request that a repeated entry would issue with this number, such as \
            `hello 2`. Only for a single request.";
        let repetition = matches!(schedule, RequestSchedule::Once { .. })
            .then(|| f.optional("number", integer(1..=u64::MAX), doc))
            .flatten();
        let doc = "Nodes that issue the request. A random set is sampled once for all repetitions. \
            Defaults to `All` in a scenario without `protocol`.";
        let form = if has_shorthand { nodes().or(NodeSet::All) } else { nodes() };
        let node = f.field("node", form, doc);
        let doc = "Number of the stream from which random times and nodes are sampled. By default, \
            entries with the same operation, start and first node take the unused numbers in \
            order, from 0.";
        let stream = f.optional("stream", integer(0..=u64::MAX), doc);
        let doc = "Pad the operation's payload to this size, at most 16MiB. By default, it has the \
            size of its text.";
        let size = f.optional("size", size(), doc);
        let mut operation_name = None;
        let mut payload = None;
        let mut scope = PayloadScope::Entry;
        match &mut protocol {
            Some(protocol) if !f.is_describing() => {
                warn_if_no_node_accepts(f, protocol, &node);
                operation_name = parse_operation(f, protocol);
                let is_valid = operation_name.is_some();
                operations += usize::from(is_valid);
                if let Some(size) = size
                    && is_valid
                {
                    pad_payload(f, protocol.spec.last_payload(), size);
                }
                scope = protocol.entry.payload_scope;
                payload = if is_valid && scope != PayloadScope::Entry {
                    protocol.spec.last_payload().cloned()
                } else {
                    None
                };
                if is_valid
                    && schedule.is_closed_loop()
                    && !protocol.spec.has_response(operations - 1)
                {
                    let error = Diagnostic::error(
                        Code::S106,
                        f.span_of("clients"),
                        "this operation has no single response for which a client could wait",
                    );
                    f.report(error.label("use `every` or `rate` instead"));
                }
            }
            // The operation cannot be validated without a protocol.
            _ => {
                let notation = FieldType::required("an operation of the protocol");
                f.take("do", notation, OPERATION_DOC);
            }
        }
        let value = f.resolved_value("do").cloned();
        let operation = Operation {
            name: operation_name.unwrap_or_default(),
            index: usize::saturating_sub(operations, 1),
            payload,
            scope,
            value: Arc::new(value.unwrap_or(RonValue::Struct("", Vec::new()))),
        };
        WorkloadEntry {
            schedule,
            has_unique_payloads: is_unique,
            repetition: repetition.map_or(0, |number| number - 1),
            node,
            operation,
            stream,
            size,
            span: f.span(),
        }
    });
    let entries = list(entry.display_name("a workload entry"));
    let doc = "Client requests, issued once or repeatedly (`every`, `rate` or `clients`)";
    f.field("workload", entries, doc)
}

/// Maximum value of `size`, in bytes. Checkers keep every payload in memory.
const PAYLOAD_BYTES_MAX: usize = 16 << 20;

fn pad_payload(f: &mut Fields<'_>, payload: Option<&mut Text>, size: u64) {
    let span = f.span_of("size");
    let Some(payload) = payload else {
        let diagnostic =
            Diagnostic::error(Code::S106, span, "this operation has no payload to pad");
        let help = "remove `size`; some operations have their own, as in `Publish(size: \"2KiB\")`";
        return f.report(diagnostic.label("unused field").help(help, Vec::new()));
    };
    let sizes = payload.as_str().len()..=PAYLOAD_BYTES_MAX;
    match usize::try_from(size).ok().filter(|it| sizes.contains(it)) {
        Some(size) => *payload = payload.clone().padded_to(size),
        None => {
            let label = format!("expected {}B, the size of the text, to 16MiB", sizes.start());
            f.report(Diagnostic::error(Code::S105, span, "`size` is out of range").label(label));
        }
    }
}

/// Warns if a workload entry targets only nodes that do not accept requests.
fn warn_if_no_node_accepts(f: &mut Fields<'_>, protocol: &ConfiguredProtocol, node: &NodeSet) {
    let nodes = f.cx.cluster_size.borrow().as_ref().map_or(1, |total| total.nodes);
    let static_ranges = if f.is_describing() { None } else { node.static_ranges(nodes) };
    let accepts = |(first, last): (u32, u32)| {
        (first..=last).any(|node| protocol.roles.accepts_requests(NodeId(node)))
    };
    if static_ranges.is_some_and(|ranges| !ranges.into_iter().any(accepts)) {
        let diagnostic =
            Diagnostic::warning(Code::W201, f.span_of("node"), "this workload entry never runs");
        f.report(diagnostic.label(describe_roles(protocol, nodes)));
    }
}

/// Describes the role of each node in a cluster of size `nodes`, and names the role that accepts
/// requests.
fn describe_roles(protocol: &ConfiguredProtocol, nodes: u32) -> String {
    // Group consecutive nodes that have the same role.
    let mut groups: Vec<(&str, u32, u32)> = Vec::new();
    let mut accepting_role = None;
    for node in 0..nodes {
        let role = protocol.roles.of(NodeId(node));
        match groups.last_mut() {
            Some((known, _, last)) if *known == role => *last = node,
            _ => groups.push((role, node, node)),
        }
        if protocol.roles.accepts_requests(NodeId(node)) {
            accepting_role = Some(role);
        }
    }
    let description = groups.iter().map(|(role, first, last)| match last - first {
        0 => format!("node {first} is a {role}"),
        1 => format!("nodes {first} and {last} are {role}s"),
        _ => format!("nodes {first} to {last} are {role}s"),
    });
    let description = description.collect::<Vec<String>>().join(", ");
    match accepting_role {
        None => format!("{description}; none of them accepts requests"),
        Some(role) => format!("{description}; only {role}s accept requests"),
    }
}

fn parse_schedule(f: &mut Fields<'_>) -> RequestSchedule {
    let doc = "Time of the request, measured from the start of the run. A repeated entry starts at \
        this time, by default 0s.";
    let start = f.optional("at", start_time(), doc);
    let at = if let Some(TriggerSpec::At(at)) = start { at } else { SimDuration::ZERO };
    let doc = "Fixed period or distribution of the intervals between requests. Requests after the \
        first are numbered.";
    let every = f.optional("every", request_interval(), doc);
    let doc = "Poisson arrivals at this total rate, divided among the nodes that accept requests. \
        An alternative to `every`.";
    let rate = f.optional("rate", request_rate(), doc);
    let mean = rate.and_then(mean_interval);
    let every = every.or(mean.map(RequestInterval::Poisson)).or(parse_closed_loop(f));
    let ramp = structure(parse_ramp);
    let doc =
        "Change the request rate linearly, as in a load test. By default, the rate is constant.";
    let ramp = f.optional("ramp", ramp, doc);
    let doc = "Time at which repeated requests stop";
    let until = f.optional("until", time(), doc);
    let duration = f.optional("for", positive_time(), "Duration for which the requests repeat");
    let until = until.or(duration.map(|it| at.saturating_add(it)));
    let doc = "Maximum number of repeated requests per node, including the first";
    let count = f.optional("count", integer(1..=u64::MAX), doc);
    if !f.is_describing()
        && let Some(diagnostic) = validate_schedule(f, every.as_ref(), start.as_ref(), until)
    {
        f.report(diagnostic);
    }
    match (every, start) {
        (Some(every), _) => RequestSchedule::Repeated { every, ramp, from: at, until, count },
        // The first random interval precedes the first request.
        (None, Some(TriggerSpec::Between(min, max))) if max > SimDuration::ZERO => {
            let every = RequestInterval::Random(Delay::Uniform { min, max });
            RequestSchedule::Repeated { every, ramp, from: at, until, count: Some(1) }
        }
        (None, _) => RequestSchedule::Once { at },
    }
}

/// Converts a number of requests per second to the mean interval between them.
fn mean_interval(rate: f64) -> Option<SimDuration> {
    duration_from_nanos(1e9 / rate)
}

fn parse_closed_loop(f: &mut Fields<'_>) -> Option<RequestInterval> {
    let doc = "Number of closed-loop clients, divided among the nodes. Each waits for its response \
        before its next request. An alternative to `every`.";
    let clients = f.optional("clients", integer(1..=1_000_000_u32), doc);
    let form =
        either(&INTERVALS.vocabulary, time(), Delay::Fixed, delay_distribution(), |_, name| {
            !name.is_empty()
        });
    let think = f.optional(
        "think",
        form,
        "Time or distribution for which each of the `clients` waits before a request. Default: 0s.",
    );
    Some(RequestInterval::ClosedLoop {
        clients: clients?,
        think: think.unwrap_or(Delay::Fixed(SimDuration::ZERO)),
    })
}

fn parse_ramp(f: &mut Fields<'_>) -> Ramp {
    let doc = "Final rate as a multiple of the initial rate. Values below 1 reduce the rate.";
    let factor = f.field("factor", number(0.0..=1000.0), doc);
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the factor is between 0 and 1000"
    )]
    let permille = (factor * 1_000.0).round() as u32;
    let duration = f.field("over", positive_time(), "Duration of the ramp, starting at `at`");
    Ramp { permille, duration }
}

options! {
    /// The descriptions of delay distributions when they are used as request intervals.
    INTERVALS: () = {
        example_template: "workload: [(every: .., until: \"1s\", node: All, do: \
            Multicast(\"hello\"))]",
        parent: Some(&DISTRIBUTIONS.vocabulary),
    }
    /// Constant interval, with the first request at `at`
    "\"20ms\"" => (),
    /// Constant interval, with the first request one interval after `at`
    "Fixed(\"20ms\")" => (),
    /// Poisson arrivals at each node, as if from many independent clients
    "Exponential(mean: \"20ms\")" => (),
}

/// Returns a parser for the interval between requests: either a fixed period or a distribution.
fn request_interval() -> impl Form<Value = RequestInterval> {
    let random_interval = delay_distribution().map(RequestInterval::Random);
    either(&INTERVALS.vocabulary, time(), RequestInterval::Period, random_interval, |_, name| {
        !name.is_empty()
    })
}

/// The accepted values of `rate`, per second. The mean interval is rounded to nanoseconds, which
/// limits the rate.
const RATES: RangeInclusive<f64> = 1e-6..=1e7;

/// Returns a parser for a number of requests per second, such as `"500/s"` or `"2*load/s"`.
fn request_rate() -> Leaf<f64> {
    let ron = |rate: &f64| RonValue::text(&format!("{}/s", format_number(*rate)));
    Leaf::new("requests per second, such as \"500/s\"", 1.0, ron, |field, raw| {
        let text = match raw.parse_shallow() {
            ShallowValue::Text(text) => text,
            _ => String::new(),
        };
        let evaluate = |prefix: &str| field.parent.cx.evaluate_part(raw, &text, 0..prefix.len());
        match text.trim_end().strip_suffix("/s").map(evaluate) {
            Some(Some(Value::Number(rate))) if RATES.contains(&rate) => return Some(rate),
            Some(Some(Value::Number(rate))) => {
                field.report_out_of_range(
                    raw,
                    &format_number(rate),
                    "0.000001 to 10000000 per second",
                );
            }
            Some(None) => {}
            _ => field.report_wrong_type(
                raw,
                "a number per second, such as \"500/s\"",
                &sanitize_input(raw.text),
            ),
        }
        None
    })
}

/// Returns whether the interval is always zero. Returns `false` for an invalid distribution, which
/// is reported elsewhere.
fn is_always_zero(every: &RequestInterval) -> bool {
    match every {
        RequestInterval::Period(mean) | RequestInterval::Poisson(mean) => {
            *mean == SimDuration::ZERO
        }
        RequestInterval::ClosedLoop { .. } => false,
        RequestInterval::Random(distribution) => {
            distribution.sampler().is_ok_and(|distribution| distribution.max() == SimDuration::ZERO)
        }
    }
}

/// Validates the timing fields of a workload entry. Returns the first error.
fn validate_schedule(
    f: &Fields<'_>,
    every: Option<&RequestInterval>,
    start: Option<&TriggerSpec>,
    until: Option<SimDuration>,
) -> Option<Diagnostic> {
    let span = |name| f.span_of(name);
    let mut given = ["every", "rate", "clients"].into_iter().filter(|name| f.has(name));
    let first = given.next();
    let ends = (f.has("until") && f.has("for")).then_some(("until", "for"));
    if let Some((first, second)) = first.zip(given.next()).or(ends) {
        let title = format!("`{first}` and `{second}` are mutually exclusive");
        let diagnostic =
            Diagnostic::error(Code::S106, span(second), title).label("specify only one");
        return Some(diagnostic.secondary_label(span(first), "conflicts with this field"));
    }
    match first {
        Some("clients") if f.has("ramp") => Some(
            Diagnostic::error(Code::S106, span("ramp"), "a closed loop has no rate to ramp")
                .label("add entries with a later `at` instead"),
        ),
        _ if f.has("think") && !f.has("clients") => Some(
            Diagnostic::error(Code::S106, span("think"), "`think` requires `clients`")
                .label("only closed-loop clients have a think time"),
        ),
        None if !f.has("at") => {
            let diagnostic = Diagnostic::error(
                Code::S103,
                span("at"),
                "a workload entry requires `at`, `every`, `rate` or `clients`",
            );
            Some(
                diagnostic
                    .label("missing start time")
                    .help("add `at: \"1ms\"`, or `every: \"20ms\", until: \"4s\"`", Vec::new()),
            )
        }
        None => {
            let name = ["ramp", "until", "for", "count"].into_iter().find(|name| f.has(name))?;
            let title = format!("`{name}` requires `every`, `rate` or `clients`");
            let diagnostic = Diagnostic::error(Code::S106, span(name), title)
                .label("this entry does not repeat");
            Some(diagnostic.secondary_label(span("at"), "runs once at this time"))
        }
        Some(_) if matches!(start, Some(TriggerSpec::Between(..))) => Some(
            Diagnostic::error(
                Code::S106,
                span("at"),
                "only a single request can have a random time",
            )
            .label("for random intervals, use a distribution in `every`"),
        ),
        Some(name) if !f.has("until") && !f.has("for") && !f.has("count") => {
            let diagnostic = Diagnostic::error(Code::S103, span(name), "`until` is missing");
            Some(diagnostic.label("repeats without a limit").note(
                "set `until` to the end time, `for` to the duration, or `count` to the maximum \
                 number of requests per node",
            ))
        }
        Some(_) if every.is_some_and(is_always_zero) => {
            let diagnostic =
                Diagnostic::error(Code::S105, span("every"), "`every` is out of range");
            Some(diagnostic.label("the interval is always zero, so time would never advance"))
        }
        Some(_)
            if until.is_some_and(|until| {
                until <= if let Some(TriggerSpec::At(at)) = start { *at } else { SimDuration::ZERO }
            }) =>
        {
            let diagnostic =
                Diagnostic::error(Code::S105, span("until"), "this workload entry never runs");
            Some(diagnostic.label("`until` must be after `at`"))
        }
        Some(_) => None,
    }
}
