//! The `outputs` assertion, which matches the indications of any port by their fields.

mod pattern;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use kernel::canonical::digest;
use kernel::id::NodeId;
use kernel::message_kinds::message_kinds;
use kernel::port_spec::PortSpec;
use kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use kernel::summary::{node_list, pluralize};
use kernel::time::{SimDuration, SimTime, format_instant};
use serde_json::{Value, json};

pub use pattern::Pattern;
use pattern::{Precision, has_name, has_variant, hide_strings, write_value};

/// The number of a node's outputs that a violation lists.
const LISTED_MAX: usize = 3;

/// The operands of an `outputs` assertion.
#[derive(Clone, Debug, PartialEq)]
pub struct OutputExpectation {
    /// The nodes whose outputs the assertion is about.
    pub subject: Subject,
    /// The output to look for.
    pub pattern: Pattern,
    /// The exact number of matching outputs at each node. By default, there must be at least one.
    pub times: Option<u64>,
    /// The deadline, measured from the start of the run.
    pub within: Option<SimDuration>,
}

/// The nodes whose outputs count.
#[derive(Clone, Debug, PartialEq)]
pub enum Subject {
    /// Each of these nodes, in ascending order, even if it is faulty.
    Listed(Vec<NodeId>),
    /// Each node. A faulty one needs no output.
    Every,
    /// At least one node.
    Some,
}

/// The outputs of one node.
#[derive(Clone, Default, Hash)]
struct Outputs {
    total: u64,
    /// The last few, as patterns.
    latest: Vec<String>,
    matches: u64,
    /// The match that reached the expected number.
    satisfied_at: Option<Moment>,
    satisfied_by: String,
}

/// The checker of an `outputs` assertion.
#[derive(Clone)]
pub(crate) struct OutputChecker {
    expected: Arc<OutputExpectation>,
    nodes: u32,
    outputs: BTreeMap<NodeId, Outputs>,
    faulty: BTreeSet<NodeId>,
    /// Whether any output had the names and the types of the pattern, with any values.
    has_comparable_output: bool,
    /// Whether any output was of the kind that the pattern names, or the pattern names none.
    has_output_of_kind: bool,
    /// The last request or output, from which an explanation starts.
    last: Moment,
    has_opaque_output: bool,
}

impl Hash for OutputChecker {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.outputs, &self.faulty, self.has_comparable_output, self.has_output_of_kind)
            .hash(hasher);
    }
}

impl<P: PortSpec> Property<P> for OutputChecker {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        match *observation {
            Observation::Indicated(node, it) if !P::is_metric_sample(it) => {
                return self.record(
                    moment,
                    node,
                    (digest(it).kind, P::RESULT_KINDS),
                    serde_json::to_value(P::output_fields(it)).ok(),
                );
            }
            Observation::Requested(..) => self.last = moment,
            Observation::Crashed(node)
            | Observation::Byzantine(node)
            | Observation::Omitted(node) => _ = self.faulty.insert(node),
            Observation::Recovered(node) => _ = self.faulty.remove(&node),
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.result(end, message_kinds::<P::Indication>)
    }
}

impl OutputChecker {
    pub(crate) fn new(expected: Arc<OutputExpectation>, nodes: u32) -> OutputChecker {
        let last = Moment { at: SimTime::ZERO, event: 0 };
        OutputChecker {
            expected,
            nodes,
            outputs: BTreeMap::new(),
            faulty: BTreeSet::new(),
            has_comparable_output: false,
            has_output_of_kind: false,
            last,
            has_opaque_output: false,
        }
    }

    fn record(
        &mut self,
        moment: Moment,
        node: NodeId,
        (kind, result_kinds): (&str, &[&str]),
        fields: Option<Value>,
    ) -> Result<(), Violation> {
        self.has_opaque_output |= fields.is_none();
        let mut value = with_kind(kind, fields.unwrap_or_default());
        let OutputExpectation { subject, pattern, times, .. } = &*self.expected;
        let mut text = String::new();
        write_value(&value, &mut text);
        self.has_output_of_kind |= pattern.kind().is_none_or(|it| has_name(&value, it));
        let is_kind = |it: &str| it == kind || value == it || has_variant(&value, it);
        let is_echo = !result_kinds.is_empty()
            && !result_kinds.iter().copied().chain(pattern.kind()).any(is_kind);
        // An echo of a request contains its payload, although no node has delivered it.
        if is_echo {
            hide_strings(&mut value);
        }
        self.has_comparable_output |= pattern.occurs_in(&value, Precision::Shape);
        if matches!(subject, Subject::Listed(nodes) if nodes.binary_search(&node).is_err()) {
            return Ok(());
        }
        self.last = moment;
        let outputs = self.outputs.entry(node).or_default();
        outputs.total += 1;
        outputs.latest.drain(..outputs.latest.len().saturating_sub(LISTED_MAX - 1));
        outputs.latest.push(text.clone());
        if !pattern.occurs_in(&value, Precision::Value) {
            return Ok(());
        }
        outputs.matches += 1;
        if outputs.matches == times.unwrap_or(1) {
            outputs.satisfied_at = Some(moment);
            outputs.satisfied_by = text.clone();
        }
        match times.filter(|it| outputs.matches > *it && *subject != Subject::Some) {
            Some(0) => {
                Err(Violation::new(moment, &[node], format!("{} output {text}", node.named())))
            }
            Some(_) => Err(Violation::new(
                moment,
                &[node],
                format!(
                    "{} output {text}, which is match number {}",
                    node.named(),
                    outputs.matches
                ),
            )),
            None => Ok(()),
        }
    }

    /// `kinds` returns the kinds of indication that the port declares.
    fn result(&self, end: &RunEnd, kinds: fn() -> Option<Vec<&'static str>>) -> CheckResult {
        let OutputExpectation { subject, pattern, times, within } = &*self.expected;
        let is_absent =
            |kind| !self.has_output_of_kind && kinds().is_some_and(|it| it.contains(&kind));
        let is_comparable = self.has_comparable_output
            || matches!(pattern, Pattern::Scalar(_))
            || pattern.kind().is_some_and(is_absent);
        let total: u64 = self.outputs.values().map(|it| it.total).sum();
        if self.has_opaque_output {
            return CheckResult::Pending(
                "an output has a map whose keys are neither strings nor numbers, which no pattern \
                 can match"
                    .to_owned(),
            );
        } else if !is_comparable && (self.has_output_of_kind || *times == Some(0)) {
            let example = self.outputs.values().find_map(|it| it.latest.last());
            let example =
                example.map(|it| format!("; an output looks like {it}")).unwrap_or_default();
            return CheckResult::Pending(format!(
                "no output has the names and types of this pattern{example}"
            ));
        } else if *times == Some(0) {
            return CheckResult::Held(format!("no match in {}", pluralize(total, "output")));
        }
        let deadline = within.map(|it| SimTime::ZERO.after(it));
        let satisfied_at = |node: &NodeId| {
            self.outputs
                .get(node)
                .filter(|it| times.is_none_or(|times| it.matches == times))?
                .satisfied_at
        };
        let is_on_time = |node: &NodeId| {
            satisfied_at(node).is_some_and(|it| deadline.is_none_or(|deadline| it.at <= deadline))
        };
        let nodes: Vec<NodeId> = match subject {
            Subject::Listed(nodes) => nodes.clone(),
            Subject::Every => {
                (0..self.nodes).map(NodeId).filter(|it| !self.faulty.contains(it)).collect()
            }
            Subject::Some => self
                .outputs
                .keys()
                .copied()
                .find(is_on_time)
                .map_or_else(|| (0..self.nodes).map(NodeId).collect(), |it| vec![it]),
        };
        let missing = Vec::from_iter(nodes.iter().copied().filter(|it| !is_on_time(it)));
        let Some(first) =
            missing.iter().find(|it| self.outputs.contains_key(it)).or(missing.first())
        else {
            let satisfied = nodes
                .iter()
                .filter_map(|it| Some((satisfied_at(it)?.at, &self.outputs[it].satisfied_by)));
            return match satisfied.max() {
                Some((at, text)) => CheckResult::Held(format!(
                    "{} by {}: {text}",
                    node_list(&nodes),
                    format_instant(at)
                )),
                None => CheckResult::NotExercised,
            };
        };
        let name = first.named();
        let late = satisfied_at(first);
        let mut message = match (late, self.outputs.get(first)) {
            (Some(moment), _) => format!("{name} output it only at {}", format_instant(moment.at)),
            (None, None) => format!("{name} had no output"),
            (None, Some(Outputs { total, latest, matches, .. })) => {
                let omitted = if *total > latest.len() as u64 { "…; " } else { "" };
                format!(
                    "{name} had {}, and {matches} matched: {omitted}{}",
                    pluralize(*total, "output"),
                    latest.join("; ")
                )
            }
        };
        if missing.len() > 1 && *subject != Subject::Some {
            message += &format!(" (not satisfied at {})", node_list(&missing));
        }
        match end.idle_since.is_some() || deadline.is_some_and(|it| end.has_passed(it)) {
            true => CheckResult::Violated(Violation {
                is_late: late.is_some(),
                ..Violation::new(late.unwrap_or(self.last), &[*first], message)
            }),
            false => CheckResult::Pending(format!(
                "{message}; the run ended before the system was idle, so add a deadline such as \
                 `within 1s`"
            )),
        }
    }
}

/// Removes the tags of combined ports and state machines, at any depth.
fn remove_sides(value: &mut Value) {
    let is_tagged = |value: &Value, side| {
        value.as_object().is_some_and(|it| it.len() == 1 && it.contains_key(side))
    };
    while let Some(side) = ["Left", "Right"].into_iter().find(|it| is_tagged(value, *it)) {
        *value = value[side].take();
    }
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_sides),
        Value::Object(fields) => fields.values_mut().for_each(remove_sides),
        _ => (),
    }
}

/// Adds the name of the type unless the value starts with one.
fn with_kind(kind: &str, mut value: Value) -> Value {
    remove_sides(&mut value);
    let key = value.as_object().filter(|it| it.len() == 1).and_then(|it| it.keys().next());
    let has_kind = kind.is_empty()
        || value == kind
        || key.is_some_and(|it| it == kind || !it.starts_with(char::is_uppercase));
    if has_kind { value } else { json!({ kind: value }) }
}
