//! Parses the top level of a scenario.
//!
//! Parsing a field also declares it. The order of the calls is therefore the order of the fields in
//! the reference and in a resolved scenario, and a field can depend only on earlier ones. An invalid
//! field is reported and replaced by a placeholder, so that one pass finds all errors.

use std::sync::Arc;

use registry::{NodeKind, RegistryEntry};

use crate::expect::AssertionVocabulary;
use crate::faults::chaos::parse_chaos;
use crate::faults::parse_faults;
use crate::faults::versions::parse_versions;
use crate::network::links::{links_brief, parse_links};
use crate::network::{parse_interleaving, parse_network, parse_timing};
use crate::protocol::resolved::ResolvedSettings;
use crate::read::checks::{check_lossy_faults, check_scenario};
use crate::read::cluster::parse_cluster;
use crate::read::expectations::{
    add_implied_assertion, parse_assertions, parse_expected_violations,
};
use crate::read::name::parse_name;
use crate::scenario::environment::Environment;
use crate::scenario::fault_model::parse_fault_model;
use crate::scenario::stop::parse_stop;
use crate::scenario::{Scenario, ScenarioOrigin, TraceLevel};
use crate::sweep::parse_sweep;
use crate::syntax::choices::options;
use crate::syntax::fields::{FieldType, Fields};
use crate::syntax::params::parse_params;
use crate::syntax::raw::RawRon;
use crate::syntax::scalars::{integer, text};
use crate::values::field_spans::FieldSpans;
use crate::workload::parse_workload;

/// Parses all fields. `extra_assertions` holds the assertions from the command line. If no scenario
/// can be built, reports an error and returns `None`.
pub(super) fn parse_scenario(
    f: &mut Fields<'_>,
    variant: Option<&str>,
    extra_assertions: &[RawRon<'_>],
    registry: &[RegistryEntry],
) -> Option<Scenario> {
    let name = parse_name(f, variant);
    let doc = "One-sentence description of the scenario";
    let description = f.field("about", text().or(String::new()), doc);
    let params = parse_params(f);
    let seed = f.field("seed", integer(0..=u64::MAX).or(0), "Seed for all random choices");

    // The system. The network can refer to the protocol's node groups, but is listed before it.
    let (graph, field, mut protocol) = parse_cluster(f, seed, registry);
    let mut spans = FieldSpans::of_top_level(f, field.name());
    let network = parse_network(f, &mut spans);
    let timing = parse_timing(f);
    f.move_to_end("protocol");
    let texts = field.texts(f, protocol.as_ref());
    let links = parse_links(f, protocol.as_ref(), &network, &spans);
    let parse_version = |f: &mut Fields<'_>| field.parse_version(f, registry);
    let (versions, changes) = parse_versions(f, field.name(), protocol.as_mut(), &parse_version);

    // The inputs of a run.
    let workload = parse_workload(f, protocol.as_mut(), field.shorthand.is_some());
    let stated_fault_model = parse_fault_model(f);
    let faults = parse_faults(f, protocol.as_ref(), changes);
    check_lossy_faults(f, links, &faults);
    let chaos = parse_chaos(f);
    let interleaving = parse_interleaving(f);

    // The expected results.
    let vocabulary = protocol.as_ref().map(|it| AssertionVocabulary::new(texts.name, it));
    let mut expect = parse_assertions(f, extra_assertions, vocabulary.as_ref());
    if let Some(protocol) = &protocol {
        add_implied_assertion(f, protocol, &mut expect);
    }
    let expect_violation = parse_expected_violations(f, &expect, vocabulary.as_ref());

    // The way in which the scenario is run.
    let node_kind = protocol.as_ref().map_or(NodeKind::Native, |it| it.nodes);
    let stop = parse_stop(f, node_kind, &mut spans);
    let levels = TRACE_LEVELS.choice().or(TraceLevel::Messages);
    let trace = f.field("trace", levels, "Level of detail of the trace");
    let sweep = parse_sweep(f, vocabulary.as_ref());
    declare_variants(f);

    let protocol = protocol?;
    let registered = registry.iter().find(|it| it.info.name == texts.name);
    let origin = scenario_origin(f, registered.unwrap_or(&protocol.entry))?;
    let mut scenario = Scenario {
        name,
        description,
        params,
        environment: Environment {
            seed,
            nodes: graph.nodes,
            names: f.cx.node_names.take(),
            settings: ResolvedSettings::new(f, field.shorthand),
            network,
            timing,
            workload,
            faults,
            chaos,
            interleaving,
            expect,
            expect_violation,
            stop,
        },
        topology: graph.topology,
        overlay: graph.overlay,
        edge_delays: graph.edge_delays,
        routing: graph.routing,
        protocol,
        versions,
        protocol_name: texts.name,
        protocol_text: texts.full,
        protocol_brief: texts.brief,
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
    // With such a protocol, stating the default links asks for datagrams.
    if !scenario.protocol.instrumentation.retransmitted_kinds.is_empty() {
        scenario.environment.settings.keep_links_as_written(&spans);
    }
    if spans.stop_at.is_none() {
        scenario.environment.stop.at = scenario.default_stop().at;
    }
    check_scenario(f, &scenario);
    Some(scenario)
}

/// Declares `variants`, whose overrides were applied before the other fields were parsed.
fn declare_variants(f: &mut Fields<'_>) {
    let notation = FieldType::required("map of named overrides").or("{}");
    let doc = "Named variants of this scenario, each with the fields that it overrides. `set: \
        {\"path\": value}` works like `--set`.";
    f.take("variants", notation, doc);
}

fn scenario_origin(f: &Fields<'_>, protocol: &RegistryEntry) -> Option<ScenarioOrigin> {
    Some(ScenarioOrigin {
        sources: f.cx.sources.clone(),
        path: f.cx.path().to_owned(),
        trust: f.cx.trust(),
        protocol: protocol.clone(),
        params: f.resolved_value("params")?.clone(),
    })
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
