//! Serializes a checked run as JSON, in the schema `stormglass.run/1`.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::format::{Scenario, Sources};
use crate::metrics::{MetricValue, statistics};
use crate::run::{AssertionResult, Reason, Run};
use sim_core::kernel::histogram::Histogram;
use sim_core::kernel::id::NodeId;
use sim_core::sim::StopReason;
use sim_core::trace::{MODEL_VERSION, format_fingerprint};

/// The name and version of the schema.
pub const SCHEMA: &str = "stormglass.run/1";

/// Returns the JSON document for `runs`.
#[must_use]
pub fn document(runs: Vec<Value>) -> Value {
    json!({ "schema": SCHEMA, "model_version": MODEL_VERSION, "runs": runs })
}

/// Returns the JSON object for one run. It depends only on the scenario, the seed and the options that affect the
/// simulation.
#[must_use]
pub fn run(sources: &Sources, scenario: &Scenario, run: &Run, again: &str) -> Value {
    let (name, variant) = scenario.name_and_variant();
    let params: Map<String, Value> = scenario
        .params
        .iter()
        .map(|(name, value)| (name.clone(), parameter(value)))
        .collect();
    let metrics: Map<String, Value> = run
        .metrics
        .single()
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value.map_or(Value::Null, figure)))
        .chain(run.metrics.sampled().map(samples))
        .chain(run.metrics.pairs().map(pairs))
        .chain([("messages_by_kind".to_owned(), kinds(run))])
        .collect();
    let faults: Vec<Value> = run
        .faults
        .iter()
        .map(|fault| json!({ "id": fault.id, "what": fault.description, "fired": fault.fired, "line": fault.span.map(|place| sources.line(place)) }))
        .collect();
    let marks: Map<String, Value> = run
        .marks
        .iter()
        .map(|(name, mark)| ((*name).to_owned(), json!({ "count": mark.count, "first_event": mark.first.event, "first_ns": mark.first.at.as_nanos(), "first_node": mark.node.0 })))
        .collect();
    let mut document = json!({
        "scenario": name,
        "variant": variant,
        "about": scenario.about,
        "seed": scenario.seed,
        "params": params,
        "nodes": scenario.nodes,
        "protocol": scenario.protocol_text,
        "protocol_brief": scenario.protocol_brief,
        "links": scenario.links.to_string(),
        "verdict": run.verdict.as_str(),
        "ended": ended_word(run.ended),
        "properties": run.assertions.iter().map(|each| finding(sources, each)).collect::<Vec<_>>(),
        "faults": faults,
        "marks": marks,
        "metrics": metrics,
        "fingerprint": format_fingerprint(run.fingerprint),
        "again": again,
    });
    if let Some(panicked) = &run.panicked {
        let why: Vec<Value> = panicked
            .explanation
            .iter()
            .map(|each| reason(sources, each))
            .collect();
        document["panic"] =
            json!({ "message": panicked.message, "location": panicked.location, "why": why });
    }
    document
}

fn figure(figure: MetricValue) -> Value {
    match figure {
        MetricValue::Whole(count) => json!(count),
        MetricValue::Ratio(..) => json!(figure.number()),
    }
}

/// Returns the sample count and the statistics, in nanoseconds, of a sampled metric.
fn samples((name, times): (String, &Histogram)) -> (String, Value) {
    let statistics = statistics(times).map(|(name, value)| (name.to_owned(), json!(value)));
    (name, Value::Object(Map::from_iter(statistics)))
}

/// Returns a metric's counts per pair of nodes: `"mistakes_by_node": { "2": { "0": 3 } }`.
fn pairs((name, pairs): (&str, &BTreeMap<(NodeId, NodeId), u64>)) -> (String, Value) {
    let mut by = Map::new();
    for ((who, whom), count) in pairs {
        by.entry(who.0.to_string()).or_insert_with(|| json!({}))[whom.0.to_string()] = json!(count);
    }
    (format!("{name}_by_node"), Value::Object(by))
}

/// Returns the message counts by kind.
fn kinds(run: &Run) -> Value {
    let kinds = run.metrics.counters.kinds.iter();
    Value::Object(
        kinds
            .map(|(kind, copies)| (kind.to_owned(), json!(copies.net)))
            .collect(),
    )
}

/// Returns the keyword for the reason that a run stopped.
#[must_use]
pub const fn ended_word(ended: StopReason) -> &'static str {
    match ended {
        StopReason::Quiescent => "quiescent",
        StopReason::Time => "time",
        StopReason::Events => "events",
        StopReason::Memory => "memory",
        StopReason::Panicked => "panic",
    }
}

fn finding(sources: &Sources, finding: &AssertionResult) -> Value {
    let violation = finding.violation.as_ref().map(|violation| {
        json!({
            "what": violation.message,
            "before_event": violation.conflicts_with.map(|before| before.event),
            "since_event": violation.since.event,
            "since_ns": violation.since.at.as_nanos(),
            "nodes": violation.nodes.iter().map(|node| node.0).collect::<Vec<_>>(),
            "why": finding.explanation.iter().map(|each| reason(sources, each)).collect::<Vec<_>>(),
        })
    });
    json!({
        "expect": finding.text,
        "kind": finding.kind,
        "name": finding.subject,
        "number": finding.label,
        "meaning": finding.definition,
        "verdict": finding.status.as_str(),
        "meant_to_break": finding.expects_violation,
        "fine": finding.is_as_expected(),
        "detail": finding.detail,
        "line": sources.line(finding.span),
        "violation": violation,
    })
}

fn reason(sources: &Sources, reason: &Reason) -> Value {
    let event = (reason.event > 0).then_some(reason.event);
    json!({ "event": event, "text": reason.text, "cause": reason.cause, "line": reason.span.map(|place| sources.line(place)) })
}

/// Converts a parameter to JSON, as a number if it is numeric.
pub(crate) fn parameter(text: &str) -> Value {
    serde_json::from_str::<serde_json::Number>(text).map_or_else(
        |_| match text {
            "true" => Value::Bool(true),
            "false" => Value::Bool(false),
            text => Value::String(text.trim_matches('"').to_owned()),
        },
        Value::Number,
    )
}
