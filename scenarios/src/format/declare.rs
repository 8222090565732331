//! Declares the top-level scenario fields. Read from top to bottom, this file is the reference for the format.

use super::declare_churn::check_activation_limit;
use super::declare_faults::faults;
use super::declare_links::links;
use super::declare_network::{network, timing};
use super::declare_sweep::sweep;
use super::declare_topology::{graph_node_count, overlay, routing, topology};
use super::declare_workload::{operation, warn_if_after_stop, workload};
use super::entry::{ProtocolWithEntry, RegistryEntry};
use super::expect::{self, Assertion, AssertionKind, AssertionVocabulary};
use super::scenario::{FieldSpans, Scenario, StopConditions, StopWhen, TraceLevel};
use crate::reader::choices::words;
use crate::reader::context::Total;
use crate::reader::diagnostic::{Code, Diagnostic};
use crate::reader::fields::{Fields, Notation};
use crate::reader::forms::{Built, Form, Leaf, list, structure};
use crate::reader::params::params;
use crate::reader::raw::{Opened, Raw};
use crate::reader::resolved::RonValue;
use crate::reader::scalars::{plain, quoted, size, text, time, whole};
use crate::reader::source_span::SourceSpan;
use crate::reader::units::{bytes_text, rounded_bytes};
use crate::reader::vocabulary::{NOTHING, Vocabulary};
use crate::reader::words::shown;
use crate::run_directory::is_portable_file_name;
use sim_core::kernel::time::SimDuration;
use sim_core::sim::BYTES_PER_NODE;

/// Maximum number of nodes in a cluster.
pub const NODES_MAX: u64 = 10_000_000;

/// Parses all fields. `expects` holds additional assertions from the command line. Returns `None` after reporting an
/// error if no scenario can be built.
pub(super) fn scenario(
    f: &mut Fields<'_>,
    variant: Option<&str>,
    expects: &[Raw<'_>],
    registry: &[&dyn RegistryEntry],
) -> Option<Scenario> {
    let name = name(f, variant);
    let about = text().or(String::new());
    let about = f.field("about", about, "One-sentence description of the scenario");
    let params = params(f);
    let seed = f.field(
        "seed",
        whole(0..=u64::MAX).or(0),
        "Seed for all random choices",
    );
    // `nodes` is optional if the topology comes from a graph file.
    let written = (f.has("nodes") || f.describing()).then(|| nodes(f));
    let topology = topology(f);
    let nodes = written
        .or_else(|| graph_node_count(f, &topology))
        .unwrap_or_else(|| nodes(f));
    let (overlay, edge_delays) = overlay(f, &topology, nodes, seed);
    let routing = routing(f);
    let mut spans = FieldSpans::default();
    let network = structure(|f| {
        (spans.loss, spans.duplicate) = (f.written_at("loss"), f.written_at("duplicate"));
        spans.corrupt = f.written_at("corrupt");
        network(f)
    });
    let network = f.field(
        "network",
        network,
        "Network model: latency, loss, duplication and bandwidth",
    );
    let timing = timing(f);
    spans.protocol = f.written_at("protocol");
    let protocol = protocol(f, registry);
    let protocol_text = f
        .recorded("protocol")
        .map(RonValue::line)
        .unwrap_or_default();
    let protocol_brief = f
        .recorded("protocol")
        .map(RonValue::brief)
        .unwrap_or_default();
    let links = links(f, protocol.as_ref(), &network, &spans);
    let (registry_entry, mut protocol) = match protocol {
        Some((entry, protocol)) => (Some(entry), Some(protocol)),
        None => (None, None),
    };
    let workload = workload(f, protocol.as_mut());
    let faults = faults(f, protocol.as_deref());
    let vocabulary = registry_entry
        .zip(protocol.as_ref())
        .map(|(entry, protocol)| AssertionVocabulary::new(entry.info().name, &**protocol));
    let expect = assertions(f, expects, vocabulary.as_ref());
    let doc = "Exact list of the properties that are expected to be violated";
    let violations = f.field("expect_violation", list(text().placed()), doc);
    for (span, property) in &violations {
        if let Some(vocabulary) = &vocabulary {
            vocabulary.check_property(f.cx, *span, property);
        }
    }
    warn_unchecked_violations(f, &violations, &expect);
    let stop_span = f.place_of("stop");
    let doc = "Stop conditions. The run ends as soon as one is met.";
    let stop = f.field("stop", structure(stop), doc);
    let traces = TRACES.choice().or(TraceLevel::Messages);
    let trace = f.field("trace", traces, "Level of detail of the trace");
    let sweep = sweep(f, vocabulary.as_ref());
    let notation = Notation::required("map of named overrides").or("{}");
    let doc = "Named variants of this scenario, each with the fields that it overrides";
    f.take("variants", notation, doc);
    let read = Scenario {
        name,
        about,
        seed,
        params,
        nodes,
        topology,
        overlay,
        edge_delays,
        routing,
        network,
        timing,
        protocol: protocol?,
        protocol_text,
        protocol_brief,
        free_settings: f.cx.free_settings.take(),
        links,
        workload,
        faults,
        expect,
        expect_violation: violations
            .into_iter()
            .map(|(_, property)| property)
            .collect(),
        stop,
        trace,
        sweep,
        measure: Vec::new(),
        spans,
        tree: RonValue::List(Vec::new()),
    };
    warn_if_after_stop(f, &read, stop_span);
    check_memory_limit(f, &read, stop_span);
    check_activation_limit(f, &read);
    Some(read)
}

/// Rejects a cluster that exceeds the memory limit even without any protocol state.
fn check_memory_limit(f: &mut Fields<'_>, read: &Scenario, stop: SourceSpan) {
    let required = u64::from(read.nodes) * BYTES_PER_NODE + read.overlay.memory_bytes();
    let limit = read.stop.memory;
    if required > limit {
        let title = format!(
            "{} nodes exceed the memory limit of {}",
            read.nodes,
            bytes_text(limit)
        );
        let label = format!("`stop.memory` must be at least {}", rounded_bytes(required));
        f.report_with_cluster_size(Diagnostic::error(Code::S105, stop, title).label(label));
    }
}

fn name(f: &mut Fields<'_>, variant: Option<&str>) -> String {
    let variant = variant.map(|name| format!("/{name}")).unwrap_or_default();
    let name = Leaf::new("text", "unnamed".to_owned(), quoted, move |at, raw| {
        let name = at.text(raw)?;
        if is_valid_scenario_name(&name) {
            return Some(name + &variant);
        }
        let title = format!("invalid scenario name `{}`", shown(&name));
        let diagnostic = Diagnostic::error(Code::S105, raw.place, title);
        let label = reserved_name_label(&name).unwrap_or("not a valid directory name");
        at.f.cx.report(diagnostic.label(label).note(at.doc));
        None
    });
    let doc = "Scenario name, also used as a directory name. May contain letters, digits, `-`, `_` and `.`.";
    f.field("name", name, doc)
}

/// Returns whether `name` is a valid `name` or `name/variant`. No component may be empty, be hidden or escape the
/// parent directory.
pub(super) fn is_valid_scenario_name(name: &str) -> bool {
    name.len() <= 100
        && name.split('/').count() <= 2
        && name.split('/').all(is_valid_directory_name)
}

/// Returns an error label if `name` is well formed but Windows does not allow it as a directory.
pub(super) fn reserved_name_label(name: &str) -> Option<&'static str> {
    let is_reserved = |part| has_valid_characters(part) && !is_portable_file_name(part);
    name.split('/')
        .any(is_reserved)
        .then_some("Windows does not allow this directory name; choose another")
}

pub(super) fn is_valid_directory_name(part: &str) -> bool {
    has_valid_characters(part) && is_portable_file_name(part)
}

fn has_valid_characters(part: &str) -> bool {
    part.starts_with(|c: char| c.is_ascii_alphanumeric())
        && part
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}

fn nodes(f: &mut Fields<'_>) -> u32 {
    let span = f.place_of("nodes");
    let kind = format!("integer, 1 to {NODES_MAX}");
    let nodes = Leaf::new(kind, 1, plain, move |at, raw| {
        let number = u32::try_from(at.whole(raw, &(1..=NODES_MAX))?).ok()?;
        let expression = match raw.open() {
            Opened::Text(text) => text,
            _ => String::new(),
        };
        *at.f.cx.total.borrow_mut() = Some(Total {
            number,
            place: span,
            expression,
        });
        Some(number)
    });
    let doc = "Number of nodes. Node IDs start at 0. With `topology: File(..)`, defaults to the size of the graph.";
    f.field("nodes", nodes, doc)
}

/// The vocabulary for `protocol`. The names come from the registry.
static PROTOCOLS: Vocabulary = Vocabulary {
    told_by: "list protocols",
    ..NOTHING
};

fn protocol<'e>(
    f: &mut Fields<'_>,
    registry: &[&'e dyn RegistryEntry],
) -> Option<ProtocolWithEntry<'e>> {
    let names = registry.iter().map(|entry| entry.info().name).collect();
    let protocol = Built::new(names, Some(&PROTOCOLS), |f| {
        let mut known = registry.iter();
        let entry = *known.find(|entry| entry.info().name == f.name())?;
        let mut protocol = entry.read(f);
        if f.describing() {
            operation(f, &mut protocol);
        }
        Some((entry, protocol))
    });
    let doc = "Protocol that the nodes run, with its parameters";
    f.field("protocol", protocol.checked(), doc).flatten()
}

fn assertions(
    f: &mut Fields<'_>,
    extra: &[Raw<'_>],
    vocabulary: Option<&AssertionVocabulary>,
) -> Vec<Assertion> {
    let mut texts = f.raw_texts("expect", "Assertions to check");
    texts.extend(extra.iter().map(|raw| (*raw, raw.text.to_owned())));
    f.record(
        "expect",
        RonValue::List(texts.iter().map(|(_, text)| RonValue::text(text)).collect()),
    );
    let read = |(raw, text): (Raw<'_>, String)| expect::read(f.cx, raw, &text, vocabulary?);
    texts.into_iter().filter_map(read).collect()
}

/// Warns about each expected violation that no enabled assertion checks.
fn warn_unchecked_violations(
    f: &mut Fields<'_>,
    violations: &[(SourceSpan, String)],
    expect: &[Assertion],
) {
    // An assertion that failed to parse may have named the property.
    if f.cx.count() > 0 {
        return;
    }
    for (span, name) in violations {
        let checks_property = |assertion: &Assertion| match &assertion.kind {
            AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
                property == name
            }
            _ => false,
        };
        if !expect
            .iter()
            .filter(|assertion| assertion.is_enabled())
            .any(checks_property)
        {
            let title = format!(
                "`{}` is expected to be violated, but no assertion checks it",
                shown(name)
            );
            let diagnostic = Diagnostic::warning(Code::W202, *span, title).label("not in `expect`");
            f.report(diagnostic);
        }
    }
}

fn stop(f: &mut Fields<'_>) -> StopConditions {
    let at = time().or(SimDuration::from_secs(60));
    let when = CONDITIONS.choice().or(StopWhen::Quiescent);
    let doc = "Condition for stopping early. A run is quiescent when no messages, timers or scheduled events are pending.";
    let events = whole(1..=u64::MAX).or(10_000_000);
    StopConditions {
        at: f.field("at", at, "Maximum simulated time"),
        when: f.field("when", when, doc),
        events: f.field("events", events, "Maximum number of events"),
        memory: f.field("memory", size().or(4 << 30), "Maximum memory use"),
    }
}

words! {
    CONDITIONS: StopWhen = {
        noun: "condition",
        around: "stop: (when: ..)",
    }
    /// Stop as soon as no events are pending
    "Quiescent" => StopWhen::Quiescent,
    /// Stop only when one of the other limits is reached
    "Never" => StopWhen::Never,
}

words! {
    TRACES: TraceLevel = {
        around: "trace: ..",
    }
    /// Record nothing
    "Off" => TraceLevel::Off,
    /// Record only counts
    "Summary" => TraceLevel::Summary,
    /// Record requests, messages, deliveries, faults and marks
    "Messages" => TraceLevel::Messages,
    /// Also record timers and storage, with no event limit in simulated runs (2 million with `--twice`)
    "Full" => TraceLevel::Full,
}
