//! Theoretical predictions for a sweep point, from the scenario file and from the protocol's documented message
//! complexity.

use serde::{Deserialize, Serialize};

use crate::format::{
    MessageComplexity, NodeSet, Overrides, PredictedValues, Prediction, RegistryEntry,
    RequestSchedule, Scenario, SourceId, Sources, Sweep, Value, evaluate_formula,
    evaluate_threshold, read,
};
use crate::overlay::TopologySpec;
use sim_core::kernel::id::NodeId;

/// A theoretical prediction for a metric.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Theory {
    /// An expression over the parameters. Empty if the source gives a table of values instead.
    pub formula: String,
    /// Citation. Empty for the message costs that `stormglass list protocols` prints.
    #[serde(skip_serializing_if = "String::is_empty", default)]
    pub source: String,
}

/// A metric name, its prediction, and the predicted value at one point.
type MetricPrediction = (String, Option<Theory>, Option<f64>);

/// Returns the predictions for a point. Predictions from the scenario file apply only to the base scenario, not to
/// variants. If the file has no prediction for `messages`, the protocol's documented message count (`cost`) is used.
pub(super) fn predictions(
    sweep: &Sweep,
    is_base_scenario: bool,
    scenario: &Scenario,
    cost: Option<(String, f64)>,
) -> Vec<MetricPrediction> {
    let mut lines: Vec<MetricPrediction> = sweep
        .theory
        .iter()
        .map(|prediction| {
            let theory = Theory {
                formula: match &prediction.values {
                    PredictedValues::Formula(text) => text.clone(),
                    PredictedValues::Table(..) => String::new(),
                },
                source: sweep.source.clone(),
            };
            let value = predicted_value(prediction, scenario).filter(|_| is_base_scenario);
            (prediction.metric.clone(), Some(theory), value)
        })
        .collect();
    if lines.iter().all(|(metric, ..)| metric != "messages") {
        let (formula, value) = cost.unzip();
        let theory = formula.map(|formula| Theory {
            formula,
            source: String::new(),
        });
        lines.push(("messages".to_owned(), theory, value));
    }
    lines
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
    let (_, text) = scenario.params.iter().find(|(param, _)| param == name)?;
    Some(Value::parse(text))
}

/// Returns the formula and value of the expected message count. Returns `None` unless the protocol documents an exact
/// cost for the scenario's configuration and the run sends no other messages. The second condition requires a complete
/// graph, links without acknowledgments, and a workload without repeated jobs.
pub(super) fn expected_messages(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    scenario: &Scenario,
    registry: &[&dyn RegistryEntry],
) -> Option<(String, f64)> {
    let name = scenario.protocol_text.split('(').next()?;
    let entry = registry.iter().find(|entry| entry.info().name == name)?;
    let MessageComplexity::Exact(costs) = entry.info().messages else {
        return None;
    };
    let has_no_link_acks = scenario.links.is_assumed()
        || (scenario.links.guarantee() == crate::format::LinkGuarantee::FairLoss
            && !scenario.links.is_tcp());
    if scenario.topology != TopologySpec::Complete
        || !has_no_link_acks
        || scenario.workload.is_empty()
    {
        return None;
    }
    let is_one_off = |job: &crate::format::WorkloadEntry| match (&job.schedule, &job.node) {
        (RequestSchedule::Once { .. }, NodeSet::One(node)) => {
            scenario.protocol.has_documented_cost(NodeId(*node))
        }
        _ => false,
    };
    if !scenario.workload.iter().all(is_one_off) {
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
    let cost = unconditional_costs
        .into_iter()
        .find(|cost| matches_arguments(cost.arguments))?;
    let lookup = |name: &str| (name == "n").then(|| f64::from(scenario.nodes));
    #[expect(
        clippy::cast_precision_loss,
        reason = "the number of workload entries is far below 2^53"
    )]
    let operations = scenario.workload.len() as f64;
    let value = evaluate_formula(cost.to_others, &lookup)? * operations;
    let text = match scenario.workload.len() {
        1 => cost.to_others.to_owned(),
        count if is_product(cost.to_others) => format!("{count}*{}", cost.to_others),
        count => format!("{count}*({})", cost.to_others),
    };
    Some((text, value))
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
