//! Theoretical predictions for a sweep point, from the scenario file and from the protocol's documented message
//! complexity.

use super::plan::Theory;
use crate::format::{
    MessageComplexity, NodeSet, Overrides, PredictedValues, Prediction, RegistryEntry,
    RequestSchedule, Scenario, SourceId, Sources, Sweep, Value, bound, formula, read,
};
use crate::overlay::Shape;
use sim_core::kernel::id::NodeId;

/// A metric name, its prediction, and the predicted value at one point.
type MetricPrediction = (String, Option<Theory>, Option<f64>);

/// Returns the predictions for a point. Predictions from the file apply only to the base scenario, not to variants. If
/// the file has none for `messages`, the protocol's documented cost is used.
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
            let value = value(prediction, scenario).filter(|_| is_base_scenario);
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

fn value(prediction: &Prediction, scenario: &Scenario) -> Option<f64> {
    match &prediction.values {
        PredictedValues::Formula(text) => bound(text, &|name| param(scenario, name)),
        PredictedValues::Table(name, table) => {
            let here = param(scenario, name)?.number()?;
            // Axis values are computed, so allow for rounding errors.
            let near = |value: f64| (value - here).abs() <= 1e-9 * here.abs().max(1e-9);
            let found = table.iter().find(|(value, _)| near(*value));
            found.map(|(_, predicted)| *predicted)
        }
    }
}

fn param(scenario: &Scenario, name: &str) -> Option<Value> {
    let (_, text) = scenario.params.iter().find(|(param, _)| param == name)?;
    Some(Value::told(text))
}

/// Returns the formula and value of the expected message count. The protocol must document an exact cost for the
/// scenario's configuration, and the run must send no other messages. That requires a complete graph, no link-level
/// acknowledgments, and one-off requests.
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
    let bare = scenario.links.is_assumed()
        || scenario.links.guarantee() == crate::format::LinkGuarantee::FairLoss;
    if scenario.topology != Shape::Complete || !bare || scenario.workload.is_empty() {
        return None;
    }
    let once = |job: &crate::format::WorkloadEntry| match (&job.schedule, &job.node) {
        (RequestSchedule::Once { .. }, NodeSet::One(node)) => {
            scenario.protocol.has_documented_cost(NodeId(*node))
        }
        _ => false,
    };
    if !scenario.workload.iter().all(once) {
        return None;
    }
    let same_form = |form: &str| {
        let mut sources = sources.clone();
        let mut overrides = overrides.clone();
        let text = match form {
            "" => format!("protocol={name}"),
            form => format!("protocol={name}({form})"),
        };
        overrides.sets.push(sources.add("form", text));
        let read = read(&sources, file, &overrides, registry).scenario;
        read.is_some_and(|read| read.protocol_text == scenario.protocol_text)
    };
    let plain = costs.iter().filter(|cost| cost.kinds.is_empty());
    let cost = plain.into_iter().find(|cost| same_form(cost.arguments))?;
    let known = |name: &str| (name == "n").then(|| f64::from(scenario.nodes));
    #[expect(clippy::cast_precision_loss, reason = "a number of lines of a file")]
    let operations = scenario.workload.len() as f64;
    let value = formula(cost.net, &known)? * operations;
    let text = match scenario.workload.len() {
        1 => cost.net.to_owned(),
        many if is_product(cost.net) => format!("{many}*{}", cost.net),
        many => format!("{many}*({})", cost.net),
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
