//! One run as a row of the table: names and values, the same in JSON and in CSV.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::plan::Planned;
use super::texts::Texts;
use crate::format::Scenario;
use crate::json;
use crate::metrics::{Figure, statistics};
use crate::run::{Finding, Run, Status, Verdict};
use sim_core::sim::Ended;

/// The columns before the parameters.
pub(super) const FIRST: [&str; 6] = ["run", "point", "replicate", "seed", "variant", "protocol"];
/// The column behind the parameters.
pub(super) const VERDICT: &str = "verdict";
/// What a `sometimes` or an expected violation waited for in vain; a point needs it in one of its runs.
pub(super) const UNREACHED: &str = "unreached";
/// Which expectations the run has violated.
pub(super) const VIOLATED: &str = "violated";
/// Which it has not decided, or not exercised.
pub(super) const UNDECIDED: &str = "undecided";
/// Stands between several in one column.
pub(super) const AND: &str = "; ";
/// What the last columns begin with: what the literature says of a metric.
pub(super) const THEORY: &str = "theory_";
/// The last column of a row in a part: which build of the program made it. The tables of a finished sweep do without it.
const BUILD: &str = "build";

/// A row: columns in order, each with its value as JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    names: Arc<Texts>,
    values: Texts,
}

/// A row while its columns are added.
struct RowBuilder {
    names: Texts,
    values: Texts,
}

impl RowBuilder {
    fn new() -> RowBuilder {
        RowBuilder {
            names: Texts::with_capacity(512),
            values: Texts::with_capacity(224),
        }
    }

    fn put(&mut self, name: &str, json: impl AsRef<str>) {
        self.names.push(name);
        self.values.push(json.as_ref());
    }

    fn number(&mut self, name: &str, number: impl fmt::Display) {
        self.names.push(name);
        self.values.push_number(number);
    }

    fn text(&mut self, name: &str, text: &str) {
        self.names.push(name);
        self.values.push_with(|json| quote(json, text));
    }

    fn build(self) -> Row {
        Row {
            names: Arc::new(self.names),
            values: self.values,
        }
    }
}

impl Row {
    /// What came of a run.
    #[must_use]
    pub(super) fn of(
        planned: &Planned,
        scenario: &Scenario,
        run: &Run,
        theory: &[(String, Option<f64>)],
    ) -> Row {
        let (_, variant) = scenario.name_and_variant();
        let mut row = RowBuilder::new();
        row.text("run", &planned.id);
        row.number("point", planned.point);
        row.number("replicate", planned.replicate);
        row.number("seed", planned.seed);
        row.text("variant", variant.unwrap_or_default());
        row.text("protocol", &scenario.protocol_text);
        let figures = run.metrics.single();
        for (name, value) in &scenario.params {
            let clashes = figures.iter().any(|(figure, _)| figure == name)
                || FIRST.contains(&name.as_str())
                || [VERDICT, UNREACHED, VIOLATED, UNDECIDED].contains(&name.as_str())
                || name.starts_with(THEORY)
                || run
                    .metrics
                    .sampled()
                    .any(|(sampled, _)| name.starts_with(&sampled));
            let name = if clashes {
                format!("param_{name}")
            } else {
                name.clone()
            };
            row.put(&name, json::parameter(value).to_string());
        }
        // Where a file gives the graph, no parameter says how many nodes there are.
        if scenario.params.iter().all(|(name, _)| name != "n") {
            row.number("n", scenario.nodes);
        }
        let NotFine {
            unreached,
            violated,
            undecided,
        } = NotFine::of(run);
        let others_fine = violated.is_empty() && undecided.is_empty();
        let verdict = verdict(run, others_fine && !unreached.is_empty());
        row.text(VERDICT, verdict.word());
        for (column, names) in [
            (UNREACHED, unreached),
            (VIOLATED, violated),
            (UNDECIDED, undecided),
        ] {
            if names.is_empty() {
                row.put(column, "null");
            } else {
                row.text(column, &names.join(AND));
            }
        }
        for (name, figure) in figures {
            match figure {
                None => row.put(name, "null"),
                Some(Figure::Whole(count)) => row.number(name, count),
                Some(ratio) => row.put(name, decimal(ratio.number())),
            }
        }
        for (name, times) in run.metrics.sampled() {
            for (statistic, value) in statistics(times) {
                if statistic != "count" {
                    let text = value.map_or("null".to_owned(), |value| value.to_string());
                    row.put(&format!("{name}_{statistic}"), text);
                }
            }
        }
        for (metric, value) in theory {
            let text = value.map_or("null".to_owned(), decimal);
            row.put(&format!("{THEORY}{metric}"), text);
        }
        row.build()
    }

    /// Uses the names of the row before if they are the same; else leaves its own there, for the next.
    pub(super) fn sharing(mut self, names: &mut Arc<Texts>) -> Row {
        match self.names == *names {
            true => self.names = Arc::clone(names),
            false => *names = Arc::clone(&self.names),
        }
        self
    }

    /// Do both have the same columns?
    pub(super) fn is_like(&self, other: &Row) -> bool {
        self.names == other.names
    }

    /// The names of its columns.
    pub(super) fn names(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.names.iter()
    }

    /// Its values as texts; null is empty.
    pub(super) fn values(&self) -> impl Iterator<Item = Cow<'_, str>> {
        self.values
            .iter()
            .map(|json| unquoted(if json == "null" { "" } else { json }))
    }

    /// Reads a line of JSON. `None` if it is not one object of plain values with the columns that every row has.
    #[must_use]
    pub fn parse(line: &str) -> Option<Row> {
        let mut json = serde_json::Deserializer::from_str(line);
        let row = json.deserialize_map(Columns).ok()?;
        json.end().ok()?;
        let is_row = row
            .values
            .iter()
            .all(|value| !value.starts_with(['{', '[']))
            && row.names().zip(FIRST).all(|(name, first)| name == first)
            && row.place(VERDICT).is_some_and(|place| place >= FIRST.len());
        is_row.then_some(row)
    }

    /// As a line of JSON, without its end.
    #[must_use]
    pub fn line(&self) -> String {
        object(self.names().zip(self.values.iter()))
    }

    /// As a line of a part, which says which build made it.
    pub(super) fn line_by(&self, build: &str) -> String {
        let mut json = String::new();
        quote(&mut json, build);
        object(
            self.names()
                .zip(self.values.iter())
                .chain([(BUILD, json.as_str())]),
        )
    }

    /// Reads a line of a part: the row, and which build made it; "" if that is not said.
    pub(super) fn parse_with_build(line: &str) -> Option<(Row, String)> {
        let mut row = Row::parse(line)?;
        let has_build = row.names().next_back() == Some(BUILD);
        let build = has_build.then(|| row.get(BUILD)).flatten();
        if has_build {
            Arc::make_mut(&mut row.names).pop();
            row.values.pop();
        }
        Some((row, build.unwrap_or_default()))
    }

    fn place(&self, name: &str) -> Option<usize> {
        self.names().position(|known| known == name)
    }

    /// A value as JSON; `None` if it is absent or null.
    #[must_use]
    pub fn json(&self, name: &str) -> Option<&str> {
        let value = self.values.at(self.place(name)?);
        (value != "null").then_some(value)
    }

    /// A value as text.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<String> {
        Some(unquoted(self.json(name)?).into_owned())
    }

    /// A number.
    #[must_use]
    pub fn number(&self, name: &str) -> Option<f64> {
        self.json(name)?.parse().ok()
    }

    /// The numbers that these rows have in one column.
    pub(super) fn numbers(rows: &[&Row], column: &str) -> Vec<f64> {
        let mut numbers = Vec::new();
        for alike in rows.chunk_by(|one, next| one.is_like(next)) {
            if let Some(place) = alike[0].place(column) {
                numbers.extend(
                    alike
                        .iter()
                        .filter_map(|row| row.values.at(place).parse::<f64>().ok()),
                );
            }
        }
        numbers
    }

    /// The id of the run.
    #[must_use]
    pub fn id(&self) -> String {
        self.get("run").unwrap_or_default()
    }

    /// The same with these columns; null where it has nothing.
    pub(super) fn under(&self, columns: &[&str]) -> Cow<'_, Row> {
        if self.names().eq(columns.iter().copied()) {
            return Cow::Borrowed(self);
        }
        let mut row = RowBuilder::new();
        for name in columns {
            row.put(name, self.json(name).unwrap_or("null"));
        }
        Cow::Owned(row.build())
    }

    /// The names of the parameters' columns, and those of all others behind them.
    pub(super) fn sections(&self) -> (Vec<&str>, Vec<&str>) {
        let verdict = self.place(VERDICT).expect("every row has a verdict");
        let params = self.names().take(verdict).skip(FIRST.len());
        (params.collect(), self.names().skip(verdict).collect())
    }

    /// The column of a parameter.
    pub(super) fn param(&self, name: &str) -> Option<&str> {
        let (params, _) = self.sections();
        let renamed = format!("param_{name}");
        params
            .iter()
            .position(|known| *known == name)
            .or_else(|| params.iter().position(|known| *known == renamed))
            .and_then(|at| params.get(at).copied())
    }
}

/// An object of JSON with these names, and values that are JSON already.
fn object<'c>(columns: impl Iterator<Item = (&'c str, &'c str)>) -> String {
    let mut json = String::with_capacity(1000);
    columns.for_each(|(name, value)| {
        json.push(if json.is_empty() { '{' } else { ',' });
        quote(&mut json, name);
        json.push(':');
        json.push_str(value);
    });
    json.push('}');
    json
}

/// Appends a text as JSON.
fn quote(json: &mut String, text: &str) {
    match text
        .bytes()
        .any(|byte| matches!(byte, ..b' ' | b'"' | b'\\'))
    {
        true => json.push_str(&serde_json::Value::from(text).to_string()),
        false => {
            json.push('"');
            json.push_str(text);
            json.push('"');
        }
    }
}

/// A value of JSON as text.
fn unquoted(json: &str) -> Cow<'_, str> {
    match json.strip_prefix('"').and_then(|it| it.strip_suffix('"')) {
        Some(text) if text.contains('\\') => {
            serde_json::from_str(json).map_or(text.into(), Cow::Owned)
        }
        text => text.unwrap_or(json).into(),
    }
}

/// Which expectations of a run did not come out as they should.
#[derive(Default)]
struct NotFine {
    /// What another run of the point may show.
    unreached: Vec<String>,
    violated: Vec<String>,
    undecided: Vec<String>,
}

impl NotFine {
    fn of(run: &Run) -> NotFine {
        let mut all = NotFine::default();
        for finding in run.findings.iter().filter(|finding| !finding.is_fine()) {
            let (names, name) = match (may_wait(finding), finding.kind) {
                (Some(goal), _) => (&mut all.unreached, goal),
                (None, kind) => {
                    let names = match finding.is_violation() {
                        true => &mut all.violated,
                        false => &mut all.undecided,
                    };
                    let is_property = matches!(kind, "always" | "eventually");
                    let name = match is_property {
                        true => &finding.subject,
                        false => &finding.sentence,
                    };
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

/// The verdict. A run that was whole passes if `others_may_show` all that it did not.
fn verdict(run: &Run, others_may_show: bool) -> Verdict {
    let whole = matches!(run.ended, Ended::Quiescent | Ended::Time);
    match run.verdict {
        Verdict::Fail | Verdict::Inconclusive if whole && others_may_show => Verdict::Pass,
        verdict => verdict,
    }
}

/// What another run of the point may show in place of this one.
fn may_wait(finding: &Finding) -> Option<String> {
    let subject = &finding.subject;
    match finding.status {
        Status::NotExercised if finding.kind == "sometimes" && !finding.waived => {
            Some(subject.clone())
        }
        Status::Held if finding.meant_to_break => Some(format!("{VIOLATION}{subject}")),
        _ => None,
    }
}

/// Stands before a property that a scenario is meant to break.
pub(super) const VIOLATION: &str = "violation of ";

/// A number as JSON has it.
pub(super) fn decimal(number: f64) -> String {
    if number.fract() == 0.0 && number.abs() < 9e15 {
        format!("{number:.0}")
    } else {
        format!("{number:?}")
    }
}

/// Reads an object and keeps the order of its fields and the text of its values.
struct Columns;

impl<'d> Visitor<'d> for Columns {
    type Value = Row;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a row")
    }

    fn visit_map<A: MapAccess<'d>>(self, mut map: A) -> Result<Row, A::Error> {
        let mut row = RowBuilder::new();
        while let Some((name, value)) = map.next_entry::<&RawValue, &RawValue>()? {
            row.put(&unquoted(name.get()), value.get());
        }
        Ok(row.build())
    }
}
