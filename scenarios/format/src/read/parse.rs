//! Parses the top level of a scenario.

use std::sync::Arc;

use registry::{ConfiguredProtocol, NodeKind, RegistryEntry};

use crate::expect::{self, Assertion, AssertionKind, AssertionOrigin, AssertionVocabulary};
use crate::faults::parse_faults;
use crate::faults::versions::parse_versions;
use crate::is_portable_file_name;
use crate::network::links::{links_brief, parse_links};
use crate::network::topology::{build_overlay, graph_node_count, parse_routing, parse_topology};
use crate::network::{parse_interleaving, parse_network, parse_timing};
use crate::protocol::resolved::ResolvedSettings;
use crate::protocol::shorthand::{implied_node_count, parse_shorthand, reject_protocol};
use crate::read::checks::{
    check_edge_bandwidths, check_lossy_faults, check_message_kinds, check_mtu,
    check_payload_memory, check_reachability, warn_if_after_stop, warn_if_stages_overlap,
};
use crate::read::churn::check_activation_limit;
use crate::scenario::environment::Environment;
use crate::scenario::fault_model::parse_fault_model;
use crate::scenario::stop::parse_stop_conditions;
use crate::scenario::{Scenario, ScenarioOrigin, TraceLevel};
use crate::sweep::parse_sweep;
use crate::syntax::choices::options;
use crate::syntax::context::ClusterSize;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::{FieldType, Fields};
use crate::syntax::forms::{Constructor, Form, Leaf, list, structure};
use crate::syntax::message_text::sanitize_input;
use crate::syntax::params::parse_params;
use crate::syntax::raw::{RawRon, ShallowValue};
use crate::syntax::scalars::{integer, text, to_quoted_ron, to_unquoted_ron};
use crate::syntax::source_span::SourceSpan;
use crate::syntax::units::{format_size, format_size_rounded};
use crate::syntax::vocabulary::{NOTHING, Vocabulary};
use crate::values::field_spans::FieldSpans;
use crate::values::names::{define_groups, parse_names};
use crate::values::nodes::NODES_MAX;
use crate::workload::{parse_operation, parse_workload};

/// Parses all fields. `extra_assertions` holds the assertions from the command line. If no scenario
/// can be built, reports an error and returns `None`.
pub(crate) fn parse_scenario(
    f: &mut Fields<'_>,
    variant: Option<&str>,
    extra_assertions: &[RawRon<'_>],
    registry: &[RegistryEntry],
) -> Option<Scenario> {
    let name = parse_name(f, variant);
    let description = text().or(String::new());
    let description = f.field("about", description, "One-sentence description of the scenario");
    let params = parse_params(f);
    let seed = f.field("seed", integer(0..=u64::MAX).or(0), "Seed for all random choices");
    let (shorthand, mut protocol) = parse_shorthand(f, registry).unzip();
    let protocol_field = shorthand.unwrap_or("protocol");
    let mut grouped_nodes = define_groups(f, protocol.as_ref(), protocol_field);
    // `nodes` is optional if the topology comes from a graph file or the scenario has a shorthand.
    let explicit_nodes = (f.has("nodes") || f.is_describing()).then(|| parse_node_count(f));
    let topology = parse_topology(f);
    let nodes = explicit_nodes
        .or_else(|| graph_node_count(f, &topology))
        .or_else(|| shorthand.map(|field| implied_node_count(f, field, grouped_nodes)))
        .unwrap_or_else(|| parse_node_count(f));
    let (overlay, edge_delays) = build_overlay(f, &topology, nodes, seed);
    let routing = parse_routing(f);
    parse_names(f);
    // The protocol is parsed before the network, which can refer to its node groups.
    if let Some(field) = shorthand {
        reject_protocol(f, field);
    } else {
        protocol = parse_protocol(f, registry);
        grouped_nodes = define_groups(f, protocol.as_ref(), protocol_field);
    }
    f.has_nodes(protocol_field, grouped_nodes.into());
    let mut spans = FieldSpans::default();
    let network = structure(|f| {
        spans.loss = f.span_if_present("loss");
        spans.duplicate = f.span_if_present("duplicate");
        spans.corrupt = f.span_if_present("corrupt");
        spans.late = f.span_if_present("late");
        parse_network(f)
    });
    let network =
        f.field("network", network, "Network model: latency, loss, duplication and bandwidth");
    let timing = parse_timing(f);
    f.move_to_end("protocol");
    spans.protocol = f.span_if_present(protocol_field);
    let protocol_name = protocol.as_ref().map_or("", |it| it.entry.info.name);
    let (protocol_text, protocol_brief) = match f.resolved_value(protocol_field) {
        Some(ron) if shorthand.is_some() => (
            format!("{protocol_name}({protocol_field}: {})", ron.to_line()),
            protocol_name.to_owned(),
        ),
        // The settings of a black box describe a whole deployment, which is too long for a
        // headline.
        Some(ron) if protocol.as_ref().is_some_and(|it| it.nodes == NodeKind::BlackBox) => {
            (ron.to_line(), protocol_name.to_owned())
        }
        Some(ron) => (ron.to_line(), ron.to_brief_line()),
        None => Default::default(),
    };
    spans.links = f.span_if_present("links");
    let links = parse_links(f, protocol.as_ref(), &network, &spans);
    let parse_version = |f: &mut Fields<'_>| match shorthand {
        Some(_) => parse_shorthand(f, registry).map(|(_, protocol)| protocol),
        None => parse_protocol(f, registry),
    };
    let (versions, changes) = parse_versions(f, protocol_field, protocol.as_mut(), &parse_version);
    let workload = parse_workload(f, protocol.as_mut(), shorthand.is_some());
    let stated_fault_model = parse_fault_model(f);
    let faults = parse_faults(f, protocol.as_ref(), changes);
    check_lossy_faults(f, links, &faults);
    spans.interleaving = f.span_if_present("interleaving");
    let interleaving = parse_interleaving(f);
    let vocabulary = protocol.as_ref().map(|it| AssertionVocabulary::new(protocol_name, it));
    let mut expect = parse_assertions(f, extra_assertions, vocabulary.as_ref());
    if let Some(property) = protocol.as_ref().and_then(|it| it.entry.info.implied_property) {
        let kind = AssertionKind::Always { property: property.to_owned() };
        if expect.iter().all(|it| it.kind != kind) {
            let span = f.span_if_present("protocol").unwrap_or(f.opening_span);
            let text = format!("always {property}");
            expect.push(Assertion {
                span,
                text,
                kind,
                scope: registry::engine_builder::NodeScope::All,
                condition: None,
                origin: AssertionOrigin::Scenario,
            });
        }
    }
    let doc = "Exact list of the properties that are expected to be violated";
    let violations = f.field("expect_violation", list(text().spanned()), doc);
    for (span, property) in &violations {
        if let Some(vocabulary) = &vocabulary {
            vocabulary.check_property(f.cx, *span, property);
        }
    }
    warn_unchecked_violations(f, &violations, &expect);
    let stop_span = f.span_of("stop");
    let doc = "Stop conditions. The run ends as soon as one is met.";
    let node_kind = protocol.as_ref().map_or(NodeKind::Native, |it| it.nodes);
    let conditions = structure(|f| {
        spans.stop_at = f.span_if_present("at");
        parse_stop_conditions(f, node_kind)
    });
    let stop = f.field("stop", conditions, doc);
    let traces = TRACE_LEVELS.choice().or(TraceLevel::Messages);
    let trace = f.field("trace", traces, "Level of detail of the trace");
    let sweep = parse_sweep(f, vocabulary.as_ref());
    let notation = FieldType::required("map of named overrides").or("{}");
    let doc = "Named variants of this scenario, each with the fields that it overrides. `set: \
        {\"path\": value}` works like `--set`.";
    f.take("variants", notation, doc);

    let protocol = protocol?;
    let registered = registry.iter().find(|it| it.info.name == protocol_name);
    let origin = ScenarioOrigin {
        sources: f.cx.sources.clone(),
        path: f.cx.path().to_owned(),
        trust: f.cx.trust(),
        protocol: registered.unwrap_or(&protocol.entry).clone(),
        params: f.resolved_value("params")?.clone(),
    };
    let environment = Environment {
        seed,
        nodes,
        names: f.cx.node_names.take(),
        settings: ResolvedSettings::new(f, shorthand),
        network,
        timing,
        workload,
        faults,
        interleaving,
        expect,
        expect_violation: violations.into_iter().map(|(_, property)| property).collect(),
        stop,
    };
    let parsed = Scenario {
        name,
        description,
        params,
        environment,
        topology,
        overlay,
        edge_delays,
        routing,
        protocol,
        versions,
        protocol_name,
        protocol_text,
        protocol_brief,
        free_settings: f.cx.free_settings.take(),
        links,
        links_brief: links_brief(f),
        stated_fault_model,
        trace,
        sweep,
        measure: Vec::new(),
        spans,
        stated_trace: trace,
        origin: Arc::new(origin),
    };
    // An interleaving issues requests regardless of their times.
    if parsed.interleaving.is_none() {
        warn_if_after_stop(f, &parsed, stop_span);
    }
    warn_if_stages_overlap(f, &parsed);
    check_memory_limit(f, &parsed, stop_span);
    check_activation_limit(f, &parsed);
    check_reachability(f, &parsed);
    check_mtu(f, &parsed);
    check_edge_bandwidths(f, &parsed);
    check_message_kinds(f, &parsed);
    check_payload_memory(f, &parsed);
    Some(parsed)
}

/// Rejects a cluster that would exceed the memory limit even if its nodes had no protocol state.
fn check_memory_limit(f: &mut Fields<'_>, parsed: &Scenario, stop: SourceSpan) {
    let required = parsed.minimum_memory();
    let limit = parsed.stop.memory;
    if required > limit {
        let title =
            format!("{} nodes exceed the memory limit of {}", parsed.nodes, format_size(limit));
        let label = format!("`stop.memory` must be at least {}", format_size_rounded(required));
        f.report_with_cluster_size(Diagnostic::error(Code::S105, stop, title).label(label));
    }
}

fn parse_name(f: &mut Fields<'_>, variant: Option<&str>) -> String {
    let variant = variant.map(|name| format!("/{name}")).unwrap_or_default();
    let name = Leaf::new("string", "unnamed".to_owned(), to_quoted_ron, move |at, raw| {
        let name = at.read_string(raw)?;
        if is_valid_scenario_name(&name) {
            return Some(name + &variant);
        }
        let title = format!("invalid scenario name `{}`", sanitize_input(&name));
        let diagnostic = Diagnostic::error(Code::S105, raw.span, title);
        let label = reserved_name_label(&name).unwrap_or("not a valid directory name");
        at.parent.cx.report(diagnostic.label(label).note(at.doc));
        None
    });
    let doc = "Scenario name, also used as a directory name. May contain letters, digits, `-`, `_` \
        and `.`.";
    f.field("name", name, doc)
}

/// Returns whether `name` is a valid `name` or `name/variant`. No component may be empty, be hidden
/// or escape the parent directory.
pub(crate) fn is_valid_scenario_name(name: &str) -> bool {
    name.len() <= 100
        && name.split('/').count() <= 2
        && name.split('/').all(is_valid_directory_name)
}

/// Returns an error label if `name` is well formed but Windows does not allow it as a directory.
pub(crate) fn reserved_name_label(name: &str) -> Option<&'static str> {
    let is_reserved =
        |component| has_valid_characters(component) && !is_portable_file_name(component);
    name.split('/')
        .any(is_reserved)
        .then_some("Windows does not allow this directory name; choose another")
}

pub(crate) fn is_valid_directory_name(component: &str) -> bool {
    has_valid_characters(component) && is_portable_file_name(component)
}

fn has_valid_characters(component: &str) -> bool {
    component.starts_with(|c: char| c.is_ascii_alphanumeric())
        && component.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}

pub(crate) fn parse_node_count(f: &mut Fields<'_>) -> u32 {
    let span = f.span_of("nodes");
    let kind = format!("integer, 1 to {NODES_MAX}");
    let nodes = Leaf::new(kind, 1, to_unquoted_ron, move |at, raw| {
        let number = u32::try_from(at.read_integer(raw, &(1..=NODES_MAX))?).ok()?;
        let expression = match raw.parse_shallow() {
            ShallowValue::Text(text) => text,
            _ => String::new(),
        };
        *at.parent.cx.cluster_size.borrow_mut() =
            Some(ClusterSize { nodes: number, span, expression });
        Some(number)
    });
    let doc = "Number of nodes. Node IDs start at 0. With `topology: File(..)`, defaults to the \
        size of the graph.";
    f.field("nodes", nodes, doc)
}

/// The vocabulary for `protocol`. The names come from the registry.
static PROTOCOLS: Vocabulary = Vocabulary { list_command: "list protocols", ..NOTHING };

fn parse_protocol(f: &mut Fields<'_>, registry: &[RegistryEntry]) -> Option<ConfiguredProtocol> {
    let names = registry.iter().map(|entry| entry.info.name).collect();
    let protocol = Constructor::new(names, Some(&PROTOCOLS), |f| {
        let mut entries = registry.iter();
        let entry = entries.find(|entry| entry.info.name == f.name())?;
        let mut protocol = entry.read(f)?;
        if f.is_describing() {
            parse_operation(f, &mut protocol);
        }
        Some(protocol)
    });
    let doc = "Protocol that the nodes run, with its parameters";
    f.field("protocol", protocol.none_if_invalid(), doc).flatten()
}

fn parse_assertions(
    f: &mut Fields<'_>,
    extra: &[RawRon<'_>],
    vocabulary: Option<&AssertionVocabulary<'_>>,
) -> Vec<Assertion> {
    let mut texts = f.raw_strings("expect", "Assertions to check");
    let own_count = texts.len();
    texts.extend(extra.iter().map(|raw| (*raw, raw.text.to_owned())));
    let parsed = |(index, (raw, text)): (usize, (RawRon<'_>, String))| {
        let origin = match index < own_count {
            true => AssertionOrigin::Scenario,
            false => AssertionOrigin::CommandLine,
        };
        expect::parse_assertion(f.cx, raw, &text, origin, vocabulary?)
    };
    texts.into_iter().enumerate().filter_map(parsed).collect()
}

/// Warns about each expected violation that no enabled assertion checks.
fn warn_unchecked_violations(
    f: &mut Fields<'_>,
    violations: &[(SourceSpan, String)],
    expect: &[Assertion],
) {
    // Skip the warning if there are earlier diagnostics, because an assertion that failed to parse
    // may have named the property.
    if f.cx.diagnostic_count() > 0 {
        return;
    }
    for (span, name) in violations {
        let checks_property = |assertion: &Assertion| match &assertion.kind {
            AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
                property == name
            }
            _ => false,
        };
        if !expect.iter().filter(|assertion| assertion.is_enabled()).any(checks_property) {
            let title = format!(
                "`{}` is expected to be violated, but no assertion checks it",
                sanitize_input(name)
            );
            let diagnostic = Diagnostic::warning(Code::W202, *span, title).label("not in `expect`");
            f.report(diagnostic);
        }
    }
}

options! {
    TRACE_LEVELS: TraceLevel = {
        example_template: "trace: ..",
    }
    /// Record nothing
    "Off" => TraceLevel::Off,
    /// Record only counts
    "Summary" => TraceLevel::Summary,
    /// Record requests, messages, deliveries, faults and marks
    "Messages" => TraceLevel::Messages,
    /// Also record timers and storage, with no event limit in simulated runs (2 million with
    /// `--check-determinism`)
    "Full" => TraceLevel::Full,
}
