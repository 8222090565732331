//! One run as a row of the results table. JSON and CSV use the same column names and values.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use engine::sim::StopReason;
use format::{AssertionClass, MetricExpr, Scenario, Value};
use kernel::property::MetricUnit;
use registry::metrics::{MetricKind, MetricValue};
use run::metrics::GAUGE_STATISTICS;
use run::report::{NoteCounts, parameter_to_json};
use run::{AssertionResult, AssertionStatus, Measured, Run, Verdict};
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::columns::{Column, OMITTED_SUFFIX, UNFINISHED, estimate_columns};
use super::packed_strings::PackedStrings;
use super::plan::PlannedRun;

/// Columns that precede the parameters.
pub(super) const LEADING_COLUMNS: [&str; 6] =
    ["run", "point", "replicate", "seed", "variant", "protocol"];
/// First column after the parameters.
pub(super) const VERDICT: &str = "verdict";
/// Column that lists the `sometimes` goals and expected violations that the run did not reach. Each
/// point must reach every goal in at least one run.
pub(super) const UNREACHED: &str = "unreached";
/// Column of the assertions that the run violated.
pub(super) const VIOLATED: &str = "violated";
/// Column of the assertions that were inconclusive or not exercised.
pub(super) const INCONCLUSIVE: &str = "inconclusive";
/// Column of the link type.
const LINKS: &str = "links";
/// Column of the reason why the run ended.
const STOP_REASON: &str = "stop_reason";
/// Column of the run's [`NoteCounts`]. A cell is a scalar, so it holds their JSON as a string.
const NOTES: &str = "notes";
/// The columns between the parameters and the metrics.
pub(super) const TEXT_COLUMNS: [&str; 7] =
    [VERDICT, UNREACHED, VIOLATED, INCONCLUSIVE, LINKS, STOP_REASON, NOTES];
/// Separator between multiple entries in one cell.
pub(super) const SEPARATOR: &str = "; ";
/// Prefix of the trailing columns, which hold theoretical predictions.
pub(super) const THEORY_PREFIX: &str = "theory_";
/// Last column of a row in a shard file: the build that produced the row. The final tables omit it.
const BUILD: &str = "build";

/// An ordered list of named columns, each with a JSON-encoded value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunRow {
    names: Arc<PackedStrings>,
    values: PackedStrings,
}

#[derive(Clone)]
struct RowBuilder {
    names: PackedStrings,
    values: PackedStrings,
}

impl RowBuilder {
    fn new() -> RowBuilder {
        RowBuilder {
            names: PackedStrings::with_capacity(512),
            values: PackedStrings::with_capacity(224),
        }
    }

    fn push_json(&mut self, name: &str, json: impl AsRef<str>) {
        self.names.push(name);
        self.values.push(json.as_ref());
    }

    fn push_number(&mut self, name: &str, number: impl fmt::Display) {
        self.names.push(name);
        self.values.push_number(number);
    }

    fn push_string(&mut self, name: &str, text: &str) {
        self.names.push(name);
        self.values.push_with(|json| quote(json, text));
    }

    fn push_metric(&mut self, name: &str, value: Option<MetricValue>) {
        match value {
            None => self.push_json(name, "null"),
            // Most counters are zero.
            Some(MetricValue::Integer(0)) => self.push_json(name, "0"),
            Some(MetricValue::Integer(count)) => self.push_number(name, count),
            Some(ratio) => self.push_json(name, format_number(ratio.to_f64())),
        }
    }

    fn build(mut self) -> RunRow {
        self.values.shrink_to_fit();
        RunRow { names: Arc::new(self.names), values: self.values }
    }
}

impl RunRow {
    /// Builds the row for a completed run.
    #[must_use]
    pub(super) fn from_run(
        planned: &PlannedRun,
        scenario: &Scenario,
        run: &Run,
        theory: &[(String, Option<f64>)],
    ) -> RunRow {
        let (_, variant) = scenario.name_and_variant();
        let mut row = RowBuilder::new();
        row.push_string("run", &planned.id);
        row.push_number("point", planned.point);
        row.push_number("replicate", planned.replicate);
        row.push_number("seed", planned.seed);
        row.push_string("variant", variant.unwrap_or_default());
        row.push_string("protocol", &scenario.protocol_text);
        let metric_values = run.metrics.scalars();
        for (name, value) in &scenario.params {
            let clashes = metric_values.iter().any(|(metric_value, _)| metric_value == name)
                || LEADING_COLUMNS.contains(&name.as_str())
                || TEXT_COLUMNS.contains(&name.as_str())
                || name.starts_with(THEORY_PREFIX)
                || scenario.used_metrics().any(|it| {
                    it.statistic.is_some() && name.starts_with(&format!("{}_", it.metric.name))
                });
            let name = if clashes { format!("param_{name}") } else { name.clone() };
            row.push_json(&name, parameter_to_json(value).to_string());
        }
        // If the topology comes from a file, no parameter gives the number of nodes.
        if scenario.params.iter().all(|(name, _)| name != "n") {
            row.push_number("n", scenario.nodes);
        }
        let UnmetAssertions { unreached, violated, inconclusive } = UnmetAssertions::from_run(run);
        let others_held = violated.is_empty() && inconclusive.is_empty();
        let verdict = verdict(run, others_held && !unreached.is_empty());
        row.push_string(VERDICT, verdict.as_str());
        for (column, names) in
            [(UNREACHED, unreached), (VIOLATED, violated), (INCONCLUSIVE, inconclusive)]
        {
            if names.is_empty() {
                row.push_json(column, "null");
            } else {
                row.push_string(column, &names.join(SEPARATOR));
            }
        }
        row.push_string(LINKS, &scenario.links_brief);
        row.push_json(STOP_REASON, serde_json::json!(run.stop_reason).to_string());
        let notes = NoteCounts::of_run(&run.notes(scenario));
        if notes.is_empty() {
            row.push_json(NOTES, "null");
        } else {
            row.push_string(
                NOTES,
                &serde_json::to_string(&notes).expect("notes should have no maps"),
            );
        }
        for (name, metric_value) in metric_values {
            row.push_metric(name, metric_value);
        }
        for (name, summary) in run.metrics.summaries() {
            for (statistic, value) in summary {
                if statistic != "count" {
                    row.push_metric(&format!("{name}_{statistic}"), value);
                }
            }
        }
        let mut push_column = |expr: &MetricExpr| {
            let name = Column::new(expr).name;
            if row.names.iter().any(|known| known == name) {
                return;
            }
            let Measured { value, omitted } = run.measure(scenario, expr);
            row.push_metric(&name, value);
            let omitted_name =
                format!("{}{OMITTED_SUFFIX}{}", expr.metric.name, expr.window_suffix);
            let is_latency = expr.metric.unit == MetricUnit::Time;
            if is_latency && omitted > 0 && row.names.iter().all(|known| known != omitted_name) {
                row.push_number(&omitted_name, omitted);
            }
        };
        for expr in scenario.used_metrics() {
            if expr.metric.kind == MetricKind::Gauge {
                for (_, statistic) in GAUGE_STATISTICS {
                    push_column(&MetricExpr::new(expr.metric, Some(statistic)));
                }
            }
            push_column(expr);
        }
        let param = |name: &str| row.clone().build().param(name);
        for (name, value) in estimate_columns(scenario, run, &param) {
            if row.names.iter().all(|known| known != name) {
                row.push_json(&name, format_number(value));
            }
        }
        let measured = run.metrics.operations.iter().filter(|it| scenario.uses_metric(it.0));
        if let Some(count) = measured.map(|(_, it)| it.unfinished()).max().filter(|it| *it > 0) {
            row.push_number(UNFINISHED, count);
        }
        for (metric, value) in theory {
            let text = value.map_or("null".to_owned(), format_number);
            row.push_json(&format!("{THEORY_PREFIX}{metric}"), text);
        }
        row.build()
    }

    /// Lets consecutive rows share one copy of their column names. `names` holds the previous row's
    /// column names. If this row's names are equal, the row reuses them. If they differ, they
    /// replace `names`.
    pub(super) fn share_names(mut self, names: &mut Arc<PackedStrings>) -> RunRow {
        if self.names == *names {
            self.names = Arc::clone(names)
        } else {
            *names = Arc::clone(&self.names)
        }
        self
    }

    /// Returns whether both rows have the same columns.
    pub(super) fn has_same_columns(&self, other: &RunRow) -> bool {
        self.names == other.names
    }

    /// Returns the column names.
    pub(super) fn names(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.names.iter()
    }

    /// Returns the values as unquoted strings. Null becomes the empty string.
    pub(super) fn values(&self) -> impl Iterator<Item = Cow<'_, str>> {
        self.values.iter().map(|json| unquoted(if json == "null" { "" } else { json }))
    }

    /// Parses a JSON line. Returns `None` unless it is a single object of scalars that has all
    /// required columns.
    #[must_use]
    pub fn parse(line: &str) -> Option<RunRow> {
        let mut json = serde_json::Deserializer::from_str(line);
        let row = json.deserialize_map(RowVisitor).ok()?;
        json.end().ok()?;
        row.is_valid().then_some(row)
    }

    /// Builds a row from the names and cells of a line of `runs.csv`. Returns `None` unless it has
    /// all required columns.
    pub(super) fn from_cells<'c>(
        cells: impl Iterator<Item = (&'c str, &'c str)>,
    ) -> Option<RunRow> {
        let mut row = RowBuilder::new();
        for (name, cell) in cells {
            if cell.parse::<serde_json::Number>().is_ok() {
                row.push_json(name, cell);
            } else if cell.is_empty() {
                row.push_json(name, "null");
            } else {
                row.push_string(name, cell);
            }
        }
        Some(row.build()).filter(RunRow::is_valid)
    }

    fn is_valid(&self) -> bool {
        self.values.iter().all(|value| !value.starts_with(['{', '[']))
            && self.names().zip(LEADING_COLUMNS).all(|(name, first)| name == first)
            && self.column_index(VERDICT).is_some_and(|index| index >= LEADING_COLUMNS.len())
    }

    /// Returns a copy with further metrics.
    pub(super) fn with_metrics(&self, metrics: &[(&str, Option<f64>)]) -> RunRow {
        let names = PackedStrings::clone(&self.names);
        let mut row = RowBuilder { names, values: self.values.clone() };
        for (name, value) in metrics {
            row.push_json(name, value.map_or("null".to_owned(), format_number));
        }
        row.build()
    }

    /// Serializes the row as a JSON line without a trailing newline.
    #[must_use]
    pub fn to_json_line(&self) -> String {
        self.unclosed_json_object() + "}"
    }

    /// Serializes the row for a shard file, with an extra `build` column.
    pub(super) fn line_with_build(&self, build: &str) -> String {
        let mut json = self.unclosed_json_object() + ",\"" + BUILD + "\":";
        quote(&mut json, build);
        json + "}"
    }

    fn unclosed_json_object(&self) -> String {
        let mut json = String::with_capacity(1000);
        let has_plain_names = !needs_escaping(self.names.concatenated());
        for (name, value) in self.names().zip(self.values.iter()) {
            json.push(if json.is_empty() { '{' } else { ',' });
            if has_plain_names {
                quote_plain(&mut json, name)
            } else {
                quote(&mut json, name)
            }
            json.push(':');
            json.push_str(value);
        }
        json
    }

    /// Parses a shard file line into the row and its build.
    pub(super) fn parse_with_build(line: &str) -> Option<(RunRow, String)> {
        let mut row = RunRow::parse(line).filter(|row| row.names().next_back() == Some(BUILD))?;
        let build = row.get(BUILD)?;
        Arc::make_mut(&mut row.names).pop();
        row.values.pop();
        Some((row, build))
    }

    fn column_index(&self, name: &str) -> Option<usize> {
        self.names.position(name)
    }

    /// Returns a column's value as JSON, or `None` if it is absent or null.
    #[must_use]
    pub fn json(&self, name: &str) -> Option<&str> {
        let value = self.values.get(self.column_index(name)?);
        (value != "null").then_some(value)
    }

    /// Returns a column's value as an unquoted string.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<String> {
        Some(unquoted(self.json(name)?).into_owned())
    }

    /// Returns a column's value as a number.
    #[must_use]
    pub fn number(&self, name: &str) -> Option<f64> {
        self.json(name)?.parse().ok()
    }

    /// Returns the numeric values of one column across `rows`.
    pub(super) fn numbers(rows: &[&RunRow], column: &str) -> Vec<f64> {
        let mut numbers = Vec::new();
        for group in rows.chunk_by(|one, next| one.has_same_columns(next)) {
            if let Some(index) = group[0].column_index(column) {
                numbers.extend(
                    group.iter().filter_map(|row| row.values.get(index).parse::<f64>().ok()),
                );
            }
        }
        numbers
    }

    /// Counts the notes of some runs.
    pub fn notes<'r>(rows: impl IntoIterator<Item = &'r RunRow>) -> NoteCounts {
        let mut all = NoteCounts::default();
        for cell in rows.into_iter().filter_map(|it| it.get(NOTES)) {
            all.merge(&serde_json::from_str(&cell).unwrap_or_default());
        }
        all
    }

    /// Returns the run ID.
    #[must_use]
    pub fn id(&self) -> String {
        self.get("run").unwrap_or_default()
    }

    /// Returns whether the run ended at an event limit, a memory limit or a panic.
    #[must_use]
    pub fn is_cut_short(&self) -> bool {
        self.stop_reason().is_some_and(StopReason::is_cut_short)
    }

    /// Returns the reason why the run ended.
    #[must_use]
    pub fn stop_reason(&self) -> Option<StopReason> {
        self.get(STOP_REASON)?.parse().ok()
    }

    /// Projects the row onto `columns`, filling missing columns with null.
    pub(super) fn project(&self, columns: &[&str]) -> RunRow {
        let mut row = RowBuilder::new();
        for name in columns {
            row.push_json(name, self.json(name).unwrap_or("null"));
        }
        row.build()
    }

    /// Returns the names of the parameter columns and the names of all columns after them.
    pub(super) fn split_columns(&self) -> (Vec<&str>, Vec<&str>) {
        let verdict = self.column_index(VERDICT).expect("every row should have a verdict column");
        let params = self.names().take(verdict).skip(LEADING_COLUMNS.len());
        (params.collect(), self.names().skip(verdict).collect())
    }

    /// Returns the value of a parameter.
    pub(super) fn param(&self, name: &str) -> Option<Value> {
        let column = self.param_column(name)?;
        Some(match (self.json(column)?, self.number(column)) {
            (_, Some(number)) => Value::Number(number),
            ("true", _) => Value::Bool(true),
            ("false", _) => Value::Bool(false),
            _ => Value::parse(&self.get(column)?),
        })
    }

    /// Returns the name of the column that holds a parameter.
    pub(super) fn param_column(&self, name: &str) -> Option<&str> {
        let (params, _) = self.split_columns();
        let renamed = format!("param_{name}");
        params
            .iter()
            .position(|known| *known == name)
            .or_else(|| params.iter().position(|known| *known == renamed))
            .and_then(|at| params.get(at).copied())
    }
}

/// Returns whether `text` has a character that JSON escapes. The loop has no early exit, so that it
/// is vectorized.
fn needs_escaping(text: &str) -> bool {
    text.bytes().fold(false, |found, byte| found | (byte < b' ') | (byte == b'"') | (byte == b'\\'))
}

/// Appends `text` as a JSON string.
fn quote(json: &mut String, text: &str) {
    if needs_escaping(text) {
        json.push_str(&serde_json::Value::from(text).to_string())
    } else {
        quote_plain(json, text)
    }
}

/// Appends a `text` that needs no escaping as a JSON string.
#[inline]
fn quote_plain(json: &mut String, text: &str) {
    json.push('"');
    json.push_str(text);
    json.push('"');
}

/// Decodes a JSON string. Returns other JSON values unchanged.
fn unquoted(json: &str) -> Cow<'_, str> {
    match json.strip_prefix('"').and_then(|it| it.strip_suffix('"')) {
        Some(text) if text.contains('\\') => {
            serde_json::from_str(json).map_or(text.into(), Cow::Owned)
        }
        text => text.unwrap_or(json).into(),
    }
}

/// The assertions of a run that did not have the expected outcome.
#[derive(Default)]
struct UnmetAssertions {
    /// Goals that another run of the same point may still reach.
    unreached: Vec<String>,
    violated: Vec<String>,
    inconclusive: Vec<String>,
}

impl UnmetAssertions {
    fn from_run(run: &Run) -> UnmetAssertions {
        let mut all = UnmetAssertions::default();
        for result in run.assertions.iter().filter(|result| !result.is_as_expected()) {
            let (names, name) = match (deferrable_goal(result), result.class) {
                (Some(goal), _) => (&mut all.unreached, goal),
                (None, kind) => {
                    let names = if result.is_violation() {
                        &mut all.violated
                    } else {
                        &mut all.inconclusive
                    };
                    let is_property =
                        matches!(kind, AssertionClass::Always | AssertionClass::Eventually);
                    let name = if is_property { &result.subject } else { &result.text };
                    (names, name.clone())
                }
            };
            if !names.contains(&name) {
                names.push(name);
            }
        }
        all
    }
}

/// Returns the verdict for the row. A run that finished normally passes if its only unmet
/// assertions are goals (`only_goals_unreached`), because other runs of the point may reach those
/// goals.
fn verdict(run: &Run, only_goals_unreached: bool) -> Verdict {
    let completed = matches!(run.stop_reason, StopReason::Quiescent | StopReason::Time);
    match run.verdict {
        Verdict::Fail | Verdict::Inconclusive if completed && only_goals_unreached => Verdict::Pass,
        verdict => verdict,
    }
}

/// Returns the name of the goal if `result` is a goal that this run missed. Another run of the same
/// point can still reach such a goal.
fn deferrable_goal(result: &AssertionResult) -> Option<String> {
    let subject = &result.subject;
    match result.status {
        AssertionStatus::NotExercised
            if result.class == AssertionClass::Sometimes && !result.waived =>
        {
            Some(subject.clone())
        }
        AssertionStatus::Held if result.expects_violation => {
            Some(format!("{VIOLATION_PREFIX}{subject}"))
        }
        _ => None,
    }
}

/// Prefix for a property that the scenario expects to be violated.
pub(super) const VIOLATION_PREFIX: &str = "violation of ";

/// Formats a number for JSON.
#[expect(clippy::cast_possible_truncation, reason = "the number is a small integer")]
pub(super) fn format_number(number: f64) -> String {
    if number.fract() == 0.0 && number.abs() < 9e15 {
        (number as i64).to_string()
    } else {
        format!("{number:?}")
    }
}

/// A serde visitor that preserves the field order and the raw text of the values.
struct RowVisitor;

impl<'d> Visitor<'d> for RowVisitor {
    type Value = RunRow;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a row")
    }

    fn visit_map<A: MapAccess<'d>>(self, mut map: A) -> Result<RunRow, A::Error> {
        let mut row = RowBuilder::new();
        while let Some((name, value)) = map.next_entry::<&RawValue, &RawValue>()? {
            row.push_json(&unquoted(name.get()), value.get());
        }
        Ok(row.build())
    }
}
