//! Theoretical predictions for a sweep point, from the scenario file and from the protocol's
//! documented message complexity.

use format::overlay::TopologySpec;
use format::{
    NodeSet, Overrides, PredictedValues, Prediction, RequestSchedule, Scenario, SourceId, Sources,
    Sweep, Value, WorkloadEntry, evaluate_formula, evaluate_threshold, read,
};
use kernel::id::NodeId;
use kernel::port_spec::Boundary;
use kernel::protocol_spec::MessageComplexity;
use registry::metrics::MESSAGES_PER_REQUEST;
use registry::{LinkGuarantee, RegistryEntry};
use serde::{Deserialize, Serialize};

use crate::columns::Column;

/// A theoretical prediction for a metric.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Theory {
    /// The variant that the prediction applies to. Empty for the base scenario.
    pub variant: String,
    /// The column of the predicted metric.
    pub metric: String,
    /// An expression over the parameters. Empty if the source gives a table of values instead.
    pub formula: String,
    /// Citation. Empty for the message costs that `stormglass list protocols` prints.
    #[serde(skip_serializing_if = "String::is_empty", default)]
    pub source: String,
}

/// Returns the predictions for a point, each with its value there. `cost` is the result of
/// [`documented_cost`].
///
/// A variant does not inherit the predictions of the `base` scenario, because it changes what they
/// describe. The predictions in the file take precedence over the documented cost.
pub(super) fn predictions(
    base: &Sweep,
    scenario: &Scenario,
    cost: Option<(&str, f64)>,
) -> Vec<(Theory, Option<f64>)> {
    let (_, variant) = scenario.name_and_variant();
    let theory = |metric: &str, formula: &str, source: &str| Theory {
        variant: variant.unwrap_or_default().to_owned(),
        metric: metric.to_owned(),
        formula: formula.to_owned(),
        source: source.to_owned(),
    };
    let sweep = &scenario.sweep;
    // The resolved metrics can differ, because their windows depend on the point.
    let source = |it: &Prediction| (it.metric.to_string(), it.values.clone());
    let is_inherited =
        variant.is_some() && sweep.theory.iter().map(source).eq(base.theory.iter().map(source));
    let mut all = Vec::new();
    if !is_inherited {
        for prediction in sweep.theory.iter() {
            let formula = match &prediction.values {
                PredictedValues::Formula(text) => text.as_str(),
                PredictedValues::Table(..) => "",
            };
            let value = predicted_value(prediction, scenario);
            all.push((
                theory(&Column::new(&prediction.metric).name, formula, &sweep.source),
                value,
            ));
        }
    }
    let Some((formula, value)) = cost else {
        return all;
    };
    let total = total_messages(scenario, formula, value).map(|total| ("messages", total));
    let per_request = (MESSAGES_PER_REQUEST, (formula.to_owned(), value));
    for (metric, (formula, value)) in total.into_iter().chain([per_request]) {
        if all.iter().all(|(other, _)| other.metric != metric) {
            all.push((theory(metric, &formula, ""), Some(value)));
        }
    }
    all
}

fn predicted_value(prediction: &Prediction, scenario: &Scenario) -> Option<f64> {
    match &prediction.values {
        PredictedValues::Formula(text) => evaluate_threshold(text, &|name| param(scenario, name)),
        PredictedValues::Table(name, table) => {
            let actual = param(scenario, name)?.as_number()?;
            // Axis values are computed, so allow for rounding errors.
            let is_close = |value: f64| (value - actual).abs() <= 1e-9 * actual.abs().max(1e-9);
            let found = table.iter().find(|(value, _)| is_close(*value));
            found.map(|(_, predicted)| *predicted)
        }
    }
}

fn param(scenario: &Scenario, name: &str) -> Option<Value> {
    match scenario.params.iter().find(|(param, _)| param == name) {
        Some((_, text)) => Some(Value::parse(text)),
        None if matches!(name, "n" | "nodes") => Some(Value::Number(f64::from(scenario.nodes))),
        None => None,
    }
}

/// Returns the formula and the value of the protocol's messages per request, if the workload has
/// only the port's first operation. An approximate cost applies if it is a formula. An exact cost
/// applies if it is documented for the scenario's settings, the topology is a complete graph, and
/// each workload entry is at a single node to which that cost applies.
pub(super) fn documented_cost(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    scenario: &Scenario,
    registry: &[RegistryEntry],
) -> Option<(&'static str, f64)> {
    let name = scenario.protocol_name;
    let entry = registry.iter().find(|entry| entry.info.name == name)?;
    let evaluate = |formula| {
        let lookup = |name: &str| (name == "n").then(|| f64::from(scenario.nodes));
        Some((formula, evaluate_formula(formula, &lookup)?))
    };
    // The cost is that of the first version.
    if scenario.protocol.versions.len() > 1 {
        return None;
    }
    // A reader would take the `n` of the formula for the parameter.
    if param(scenario, "n") != Some(Value::Number(f64::from(scenario.nodes))) {
        return None;
    }
    // Other operations have other costs.
    let operation = entry.operation_names().next()?;
    if operations(scenario).any(|it| it.operation.name != operation) {
        return None;
    }
    let costs = match entry.info.messages {
        _ if operations(scenario).next().is_none() => return None,
        MessageComplexity::Approximate(text) => return evaluate(text),
        MessageComplexity::Exact(costs) => costs,
    };
    let has_documented_cost = |entry: &WorkloadEntry| {
        matches!(
            entry.node,
            NodeSet::One(node)
                if scenario.protocol.instrumentation.coordinator != Some(NodeId(node))
        )
    };
    if scenario.topology != TopologySpec::Complete || !operations(scenario).all(has_documented_cost)
    {
        return None;
    }
    let matches_arguments = |arguments: &str| {
        let mut sources = sources.clone();
        let mut overrides = overrides.clone();
        let text = match arguments {
            "" => format!("protocol={name}"),
            arguments => format!("protocol={name}({arguments})"),
        };
        overrides.sets.push(sources.add("form", text));
        let read = read(&sources, file, &overrides, registry).scenario;
        read.is_some_and(|read| read.protocol_text == scenario.protocol_text)
    };
    let unconditional_costs = costs.iter().filter(|cost| cost.kinds.is_empty());
    let cost = unconditional_costs.into_iter().find(|cost| matches_arguments(cost.arguments))?;
    evaluate(cost.to_others)
}

/// Returns the workload entries that start operations, unlike the release of a lock.
fn operations(scenario: &Scenario) -> impl Iterator<Item = &WorkloadEntry> {
    scenario
        .workload
        .iter()
        .filter(|it| scenario.protocol.spec.operation_start(it.operation.index).is_some())
}

/// Returns the formula and the value of a run's message count, given the cost of one request.
/// Returns `None` if the links add messages, or the entries are not one operation each.
fn total_messages(scenario: &Scenario, formula: &str, value: f64) -> Option<(String, f64)> {
    let links = &scenario.links;
    let has_no_overhead =
        links.is_assumed() || links.guarantee() == LinkGuarantee::FairLoss && !links.is_tcp();
    let is_single = |entry: &WorkloadEntry| {
        matches!(entry.schedule, RequestSchedule::Once { .. })
            && matches!(entry.node, NodeSet::One(_))
    };
    if !has_no_overhead || !operations(scenario).all(is_single) {
        return None;
    }
    let requests = u32::try_from(operations(scenario).count()).ok()?;
    let always_starts = |entry: &WorkloadEntry| {
        scenario.protocol.spec.operation_start(entry.operation.index) == Some(Boundary::Start)
    };
    if requests > 1 && !operations(scenario).all(always_starts) {
        return None;
    }
    let total = match requests {
        1 => formula.to_owned(),
        _ if is_product(formula) => format!("{requests}*{formula}"),
        _ => format!("{requests}*({formula})"),
    };
    Some((total, value * f64::from(requests)))
}

/// Returns whether the formula has no `+` or `-` outside parentheses.
fn is_product(formula: &str) -> bool {
    let mut depth = 0_i32;
    formula.chars().all(|character| {
        depth += match character {
            '(' => 1,
            ')' => -1,
            _ => 0,
        };
        depth > 0 || !matches!(character, '+' | '-')
    })
}
