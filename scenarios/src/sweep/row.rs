//! One run as a row of the table: names and values, the same in JSON and in CSV.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::plan::Planned;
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
    /// Names and values, one behind the other: a text for each would take longer than a short run.
    text: String,
    /// Where each name begins, where its value begins, and where that ends.
    cells: Vec<[usize; 3]>,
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
        let mut row = Row::new();
        row.text("run", &planned.id);
        row.put("point", planned.point.to_string());
        row.put("replicate", planned.replicate.to_string());
        row.put("seed", planned.seed.to_string());
        row.text("variant", variant.unwrap_or_default());
        row.text("protocol", &scenario.protocol_text);
        let names: Vec<&str> = run.metrics.single().iter().map(|(name, _)| *name).collect();
        for (name, value) in &scenario.params {
            let clashes = names.contains(&name.as_str())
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
            row.put("n", scenario.nodes.to_string());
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
        for (name, figure) in run.metrics.single() {
            let text = match figure {
                None => "null".to_owned(),
                Some(Figure::Whole(count)) => count.to_string(),
                Some(ratio) => decimal(ratio.number()),
            };
            row.put(name, text);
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
        row
    }

    fn new() -> Row {
        Row {
            text: String::with_capacity(768),
            cells: Vec::with_capacity(40),
        }
    }

    fn put(&mut self, name: &str, json: impl AsRef<str>) {
        let start = self.text.len();
        self.text.push_str(name);
        self.text.push_str(json.as_ref());
        self.cells
            .push([start, start + name.len(), self.text.len()]);
    }

    fn text(&mut self, name: &str, text: &str) {
        let mut json = String::with_capacity(text.len() + 2);
        quote(&mut json, text);
        self.put(name, json);
    }

    /// The name of each column, and its value as JSON.
    fn columns(&self) -> impl DoubleEndedIterator<Item = (&str, &str)> {
        self.cells
            .iter()
            .map(|&[name, value, end]| (&self.text[name..value], &self.text[value..end]))
    }

    /// The names of its columns.
    pub(super) fn names(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.columns().map(|(name, _)| name)
    }

    /// Its values as texts; null is empty.
    pub(super) fn values(&self) -> impl Iterator<Item = Cow<'_, str>> {
        self.columns()
            .map(|(_, json)| unquoted(if json == "null" { "" } else { json }))
    }

    /// Reads a line of JSON. `None` if it is not one object of plain values with the columns that every row has.
    #[must_use]
    pub fn parse(line: &str) -> Option<Row> {
        let mut json = serde_json::Deserializer::from_str(line);
        let row = json.deserialize_map(Columns).ok()?;
        json.end().ok()?;
        let is_row = row
            .columns()
            .all(|(_, value)| !value.starts_with(['{', '[']))
            && row.names().zip(FIRST).all(|(name, first)| name == first)
            && row.place(VERDICT).is_some_and(|place| place >= FIRST.len());
        is_row.then_some(row)
    }

    /// As a line of JSON, without its end.
    #[must_use]
    pub fn line(&self) -> String {
        let mut out = String::with_capacity(2 * self.text.len());
        out.push('{');
        for (place, (name, value)) in self.columns().enumerate() {
            if place > 0 {
                out.push(',');
            }
            quote(&mut out, name);
            out.push(':');
            out.push_str(value);
        }
        out.push('}');
        out
    }

    /// As a line of a part, which says which build made it.
    pub(super) fn line_by(&self, build: &str) -> String {
        let mut row = self.clone();
        row.text(BUILD, build);
        row.line()
    }

    /// Reads a line of a part: the row, and which build made it; "" if that is not said.
    pub(super) fn parse_with_build(line: &str) -> Option<(Row, String)> {
        let mut row = Row::parse(line)?;
        let has_build = row.names().next_back() == Some(BUILD);
        let build = has_build.then(|| row.get(BUILD)).flatten();
        if let Some([start, ..]) = row.cells.pop_if(|_| has_build) {
            row.text.truncate(start);
        }
        Some((row, build.unwrap_or_default()))
    }

    fn place(&self, name: &str) -> Option<usize> {
        let is_it = |&[start, end, _]: &[usize; 3]| {
            end - start == name.len() && self.text[start..end] == *name
        };
        self.cells.iter().position(is_it)
    }

    /// A value as JSON; `None` if it is absent or null.
    #[must_use]
    pub fn json(&self, name: &str) -> Option<&str> {
        let [_, start, end] = self.cells[self.place(name)?];
        let value = &self.text[start..end];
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

    /// The numbers that these rows have in one column. Most often all have it in the same place, which is tried first.
    pub(super) fn numbers(rows: &[&Row], column: &str) -> Vec<f64> {
        let usual = rows.first().and_then(|row| row.place(column));
        let number = |row: &&Row| match usual.and_then(|place| row.cells.get(place)) {
            Some(&[name, value, end]) if row.text[name..value] == *column => {
                row.text[value..end].parse().ok()
            }
            _ => row.number(column),
        };
        rows.iter().filter_map(number).collect()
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
        let mut row = Row::new();
        for name in columns {
            row.put(name, self.json(name).unwrap_or("null"));
        }
        Cow::Owned(row)
    }

    /// The names of the parameters' columns, and those of all others behind them.
    pub(super) fn sections(&self) -> (Vec<&str>, Vec<&str>) {
        let verdict = self.place(VERDICT).unwrap_or(self.cells.len());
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

/// Appends a text as JSON.
fn quote(json: &mut String, text: &str) {
    match text
        .bytes()
        .any(|byte| matches!(byte, ..b' ' | b'"' | b'\\'))
    {
        true => json.push_str(&serde_json::Value::from(text).to_string()),
        false => json.extend(["\"", text, "\""]),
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
        let mut row = Row::new();
        while let Some((name, value)) = map.next_entry::<&RawValue, &RawValue>()? {
            row.put(&unquoted(name.get()), value.get());
        }
        Ok(row)
    }
}
