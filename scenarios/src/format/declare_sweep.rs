//! The declaration of `sweep`: what varies, how often, and what is expected of all runs together.

use super::axis;
use super::entry::{Samples, Unit};
use super::expect::Vocabulary;
use super::sweep::{Axis, PredictedValues, Prediction, Seeds, Sweep};
use super::sweep_expect::{SweepClaim, SweepExpectation};
use crate::reader::context::Context;
use crate::reader::expr::Value;
use crate::reader::fields::{At, Fields, Notation};
use crate::reader::forms::{Form, Leaf, list};
use crate::reader::leaves::text;
use crate::reader::place::Place;
use crate::reader::problem::{Code, Problem};
use crate::reader::range::{range, ranges};
use crate::reader::raw::{Entry, Opened, Raw};
use crate::reader::resolved::Ron;
use crate::reader::words::{listed, listed_or_none, shown, similar};
use sim_core::kernel::time::Span;
use std::collections::BTreeSet;
use std::ops::Range;

/// More runs of one point are taken for a mistake.
const SEEDS_MAX: u64 = 1_000_000;

/// Maximum number of axes. Each can expand to thousands of values.
const AXES_MAX: usize = 200;

/// Reads `sweep`. It is not recorded: the resolved scenario is that of one run.
pub(super) fn sweep(f: &mut Fields<'_>, words: Option<&Vocabulary>) -> Sweep {
    let doc = "what `stormglass sweep` varies; a single run takes no notice of it";
    let node = f.take("sweep", Notation::required("struct").or("()"), doc);
    f.nested("sweep", node, "", |f| fields(f, words)).0
}

fn fields(f: &mut Fields<'_>, words: Option<&Vocabulary>) -> Sweep {
    let axes = vary(f);
    let zip = zip(f, &axes);
    Sweep {
        condition: condition(f),
        seeds: seeds(f),
        expect: expectations(f, words),
        measure: measure(f, words),
        theory: theory(f, &axes, words),
        source: f.field(
            "source",
            text().or(String::new()),
            "where the literature says what `theory` says",
        ),
        axes,
        zip,
    }
}

fn vary(f: &mut Fields<'_>) -> Vec<Axis> {
    let doc = "parameters, or fields as `network.loss`, and their values: `[4, 8, 16..=64]`, `0..=7`, `Lin(..)`, `Log(..)`";
    let node = f.take("vary", Notation::required("map of axes").or("{}"), doc);
    let example = "{ \"n\": [4, 8, 16..=64] }";
    let entries = f.entries("vary", &node, example, |problem, _, _| problem);
    let mut written: Vec<(String, Place, Raw<'_>)> = Vec::new();
    for entry in entries {
        if written.len() == AXES_MAX {
            let title = format!("a sweep has at most {AXES_MAX} axes");
            let problem = Problem::error(Code::S004, entry.key_place, title);
            let help = "derive related fields from one parameter, and vary that parameter";
            f.cx.report(problem.label("one too many").help(help, Vec::new()));
            break;
        }
        if let Some((_, first, _)) = written.iter().find(|(name, ..)| *name == entry.key) {
            let what = format!("`{}`", shown(&entry.key));
            f.cx.report(Problem::twice(&what, entry.key_place, *first));
        } else {
            written.push((entry.key, entry.key_place, entry.value));
        }
    }
    for set in node.sets {
        match written.iter_mut().find(|(name, ..)| name == set.first()) {
            Some(axis) => (axis.1, axis.2) = (set.place(), set.raw),
            None => written.push((set.first().to_owned(), set.place(), set.raw)),
        }
    }
    let mut axes = Vec::new();
    for (name, place, raw) in written {
        let known = can_vary(f.cx, &name, place);
        let is_field = f.cx.params.borrow().get(&name).is_none();
        if let (Some(values), true) = (axis::values(f.cx, raw, &name), known) {
            axes.push(Axis {
                name,
                is_field,
                values,
                place,
            });
        }
    }
    axes
}

/// Fields that can vary, or have parts that can. Whether there is such a part is found out when a point is read.
const FIELDS: [&str; 10] = [
    "nodes", "topology", "routing", "network", "timing", "protocol", "links", "workload", "faults",
    "stop",
];

/// Reports a name that is neither a parameter nor the path of a field.
fn can_vary(cx: &Context<'_>, name: &str, place: Place) -> bool {
    let params = cx.params.borrow();
    let first = name.split(['.', '[']).next().unwrap_or_default();
    if params.get(name).is_some() || cx.params_unread.get() || FIELDS.contains(&first) {
        return true;
    }
    let title = format!("there is no parameter `{}`", shown(name));
    let mut problem = Problem::error(Code::S102, place, title).label("unknown parameter");
    if let Some(near) = similar(name, params.names()) {
        let is_quoted = cx
            .sources
            .text(place.source)
            .get(place.range())
            .is_some_and(|text| text.starts_with('"'));
        let text = if is_quoted {
            format!("\"{near}\"")
        } else {
            near.to_owned()
        };
        problem = problem.help(
            format!("did you mean `{near}`?"),
            vec![(place.range(), text)],
        );
    }
    let known = listed_or_none(params.names());
    let note = format!(
        "parameters of this scenario: {known}; a field varies by its path, as `network.loss`"
    );
    cx.report(problem.note(note));
    false
}

fn zip(f: &mut Fields<'_>, axes: &[Axis]) -> Vec<String> {
    let doc = "axes that go together, value by value";
    let names = f.field("zip", list(text().placed()), doc);
    let mut zipped: Vec<(&Axis, Place)> = Vec::new();
    for (place, name) in &names {
        let Some(axis) = axes.iter().find(|axis| axis.name == *name) else {
            // An axis that could not be read is reported.
            if f.cx.count() == 0 {
                let title = format!("there is no axis `{}`", shown(name));
                let note = format!("axes: {}", listed(axes.iter().map(|axis| &axis.name)));
                f.cx.report(
                    Problem::error(Code::S102, *place, title)
                        .label("unknown axis")
                        .note(note),
                );
            }
            continue;
        };
        if let Some((first, _)) = zipped
            .first()
            .filter(|(first, _)| first.values.len() != axis.values.len())
        {
            let title = "axes that go together have equally many values";
            let label = format!(
                "{} values, and `{}` has {}",
                axis.values.len(),
                first.name,
                first.values.len()
            );
            f.cx.report(Problem::error(Code::S140, *place, title).label(label));
        }
        zipped.push((axis, *place));
    }
    names.into_iter().map(|(_, name)| name).collect()
}

fn condition(f: &mut Fields<'_>) -> Option<String> {
    let kind = "true or false, an expression";
    let condition = Leaf::new(
        kind,
        String::new(),
        |text| Ron::text(text),
        |at, raw| match raw.open() {
            Opened::Text(text) => {
                is_true_or_false(at.f.cx, raw, &text, 0..text.len())?;
                Some(text)
            }
            other => {
                let at = At {
                    doc: "`k < n`",
                    ..at
                };
                at.wrong_type(raw, "an expression in quotes", other.describe());
                None
            }
        },
    );
    f.optional("where", condition, "which points are meant: `k < n`")
}

fn is_true_or_false(
    cx: &Context<'_>,
    raw: Raw<'_>,
    content: &str,
    part: Range<usize>,
) -> Option<()> {
    match cx.evaluate_part(raw, content, part.clone())? {
        Value::Bool(_) => Some(()),
        _ => {
            let place = raw.inside_quotes(content, part.start, part.end);
            let title = "`where` asks for something true or false";
            cx.report(Problem::error(Code::S112, place, title).label("this is neither"));
            None
        }
    }
}

fn seeds(f: &mut Fields<'_>) -> Seeds {
    let kind = "whole number from 1, or a range";
    let ron = |seeds: &Seeds| Ron::Leaf(seeds.count().to_string());
    let seeds = Leaf::new(kind, Seeds::default(), ron, |at, raw| match raw.open() {
        Opened::Range | Opened::List(_) => given(at.f, raw, raw.text),
        Opened::Text(text) if is_list(&text) => given(at.f, raw, &text),
        _ => {
            let count = at.whole(raw, &(1..=SEEDS_MAX))?;
            u32::try_from(count).ok().map(Seeds::Derived)
        }
    });
    let doc = "runs of a point: so many, or these seeds, `100..=119`";
    f.field("seeds", seeds.or(Seeds::default()), doc)
}

/// Is it `100-119` or `5, 7, 9`, and no expression?
fn is_list(text: &str) -> bool {
    range(text).is_some() || text.contains(',') && ranges(text).is_some()
}

/// `100..=119`, or `5, 7, 9`
fn given(f: &Fields<'_>, raw: Raw<'_>, text: &str) -> Option<Seeds> {
    let ranges = ranges(text).unwrap_or_default();
    let all = ranges.into_iter().flat_map(|(first, last)| first..=last);
    let most = usize::try_from(SEEDS_MAX).unwrap_or(usize::MAX);
    let seeds: Vec<u64> = all.take(most.saturating_add(1)).collect();
    let distinct: BTreeSet<u64> = seeds.iter().copied().collect();
    if (1..=most).contains(&seeds.len()) && distinct.len() == seeds.len() {
        return Some(Seeds::Given(seeds));
    }
    let problem = Problem::error(Code::S140, raw.place, "these are no seeds");
    let label = format!("`100..=119` or `5, 7, 9`: each once, at most {SEEDS_MAX}");
    f.cx.report(problem.label(label));
    None
}

fn expectations(f: &mut Fields<'_>, words: Option<&Vocabulary>) -> Vec<SweepExpectation> {
    let doc = "what must hold of all runs, as `exponent(messages, n) in 1.9 .. 2.1`";
    let sentences = f.raw_texts("expect", doc);
    let read = |(raw, text): (Raw<'_>, String)| match SweepExpectation::parse(&text) {
        Ok(ask) => {
            check(f.cx, raw, &text, &ask, words?)?;
            Some(ask)
        }
        Err((range, label)) => {
            malformed(
                f.cx,
                raw.inside_quotes(&text, range.start, range.end),
                label,
            );
            None
        }
    };
    sentences.into_iter().filter_map(read).collect()
}

fn malformed(cx: &Context<'_>, place: Place, label: String) {
    let title = "this is not an expectation of a sweep";
    let note = "write `exponent(METRIC, PARAMETER) in A .. B` or `mean(METRIC) <= EXPR`, and perhaps `where EXPR`";
    cx.report(
        Problem::error(Code::S141, place, title)
            .label(label)
            .note(note),
    );
}

fn measure(f: &mut Fields<'_>, words: Option<&Vocabulary>) -> Vec<String> {
    let doc = "metrics that are measured besides those that sentences name, as `rounds`";
    let known = |(place, name): (Place, String)| {
        if words?.metric(&name).is_none() {
            f.cx.report(words?.no_metric_in_quotes(place, &name));
            return None;
        }
        Some(name)
    };
    let names = f.field("measure", list(text().placed()), doc);
    names.into_iter().filter_map(known).collect()
}

/// What the literature says: a formula, or figures for values of the first axis.
fn theory(f: &mut Fields<'_>, axes: &[Axis], words: Option<&Vocabulary>) -> Vec<Prediction> {
    let doc = "what the literature says: `{ \"messages\": \"n*(n-1)\" }`, or pairs of a value of the first axis and a figure";
    let node = f.take(
        "theory",
        Notation::required("map of formulas or tables").or("{}"),
        doc,
    );
    let example = "{ \"messages\": \"n*(n-1)\" }";
    let entries = f.entries("theory", &node, example, |problem, _, _| problem);
    let mut known: Vec<String> = Vec::new();
    let read = |entry: Entry<'_>| {
        let words = words?;
        if known.contains(&entry.key) {
            let title = format!("`{}` is given twice", shown(&entry.key));
            let problem = Problem::error(Code::S106, entry.key_place, title);
            f.cx.report(problem.label("again here"));
            return None;
        }
        known.push(entry.key.clone());
        match words.metric(&entry.key) {
            Some(about) if about.samples == Samples::One && about.unit != Unit::Time => {}
            Some(_) => {
                let title = format!(
                    "`theory` is about figures of which a run has one, not `{}`",
                    entry.key
                );
                let problem = Problem::error(Code::S130, entry.key_place, title);
                f.cx.report(problem.label("times, or many of a run"));
                return None;
            }
            None => {
                let problem = words.no_metric_of_a_sweep(entry.key_place, &entry.key);
                f.cx.report(problem);
                return None;
            }
        }
        let figures = figures(f.cx, entry.value, axes)?;
        Some(Prediction {
            metric: entry.key,
            figures,
        })
    };
    entries.into_iter().filter_map(read).collect()
}

fn figures(cx: &Context<'_>, raw: Raw<'_>, axes: &[Axis]) -> Option<PredictedValues> {
    let wrong = |raw: Raw<'_>, label: String| {
        let title = "this is nothing that theory could say";
        let note = "write an expression in quotes, or pairs of a value of the first axis and a figure: `[(1, 0.18), (2, 0.037)]`";
        let problem = Problem::error(Code::S140, raw.place, title);
        cx.report(problem.label(label).note(note));
        None
    };
    let pair = |item: &Raw<'_>| match item.open() {
        Opened::Tuple("", pair) if pair.len() == 2 => {
            let number = |raw: &Raw<'_>| match raw.open() {
                Opened::Number => cx.float(*raw, raw.text),
                other => wrong(*raw, format!("this is {}", other.describe())),
            };
            Some((number(&pair[0])?, number(&pair[1])?))
        }
        _ => wrong(*item, "this is no pair of numbers".to_owned()).and(None),
    };
    match raw.open() {
        Opened::Text(text) => match cx.evaluate_part(raw, &text, 0..text.len())? {
            Value::Number(_) | Value::Amount(_) => Some(PredictedValues::Formula(text)),
            _ => wrong(raw, "this is no number".to_owned()).and(None),
        },
        Opened::Number => Some(PredictedValues::Formula(raw.text.to_owned())),
        Opened::List(items) => {
            let table: Vec<(f64, f64)> = items.iter().map(pair).collect::<Option<_>>()?;
            let twice =
                (1..table.len()).find(|at| table[..*at].iter().any(|(x, _)| *x == table[*at].0));
            match (axes.first(), twice) {
                (_, Some(at)) => {
                    wrong(items[at], "this value has a figure already".to_owned()).and(None)
                }
                (Some(axis), None) if !table.is_empty() => {
                    Some(PredictedValues::Table(axis.name.clone(), table))
                }
                _ => wrong(
                    raw,
                    "a figure for each value, and an axis that takes them".to_owned(),
                )
                .and(None),
            }
        }
        other => wrong(raw, format!("this is {}", other.describe())).and(None),
    }
}

/// Checks what a sentence names, and that its expressions have values.
fn check(
    cx: &Context<'_>,
    raw: Raw<'_>,
    content: &str,
    ask: &SweepExpectation,
    words: &Vocabulary,
) -> Option<()> {
    let part = |text: &str| {
        let start = content.rfind(text).unwrap_or(0);
        start..start + text.len()
    };
    let place = |text: &str| {
        let Range { start, end } = part(text);
        raw.inside_quotes(content, start, end)
    };
    let term = ask.metric();
    let Some(about) = words.metric(&term.name) else {
        cx.report(words.no_metric_of_a_sweep(place(&term.name), &term.name));
        return None;
    };
    let (unit, sampled) = (about.unit, about.samples != Samples::One);
    match &term.statistic {
        None if sampled => {
            let label = format!(
                "a run has many of these; `p99({})` in its place says which",
                term.name
            );
            malformed(cx, place(&term.name), label);
            return None;
        }
        Some(_) if !sampled => {
            let label = format!(
                "a run has one `{}`, of which there is no statistic",
                term.name
            );
            malformed(cx, place(&term.name), label);
            return None;
        }
        Some(statistic) if !STATISTICS.contains(&statistic.as_str()) => {
            malformed(
                cx,
                place(statistic),
                format!("of one run, one of {}", listed(STATISTICS)),
            );
            return None;
        }
        _ => {}
    }
    if let Some(condition) = &ask.condition {
        is_true_or_false(cx, raw, content, part(condition))?;
    }
    let is_number = |text: &str| {
        let is_time = text.parse::<Span>().is_ok();
        let label = match &ask.what {
            SweepClaim::Statistic { .. } if is_time => match unit {
                Unit::Time => return Some(()),
                Unit::Number | Unit::Size => {
                    format!("`{}` is a number, not a time", term.name)
                }
            },
            claim => match cx.evaluate_part(raw, content, part(text))? {
                Value::Amount(_) if unit == Unit::Time => return Some(()),
                Value::Number(_)
                    if unit == Unit::Time && matches!(claim, SweepClaim::Statistic { .. }) =>
                {
                    format!("`{}` is a time: write the unit, `5ms`", term.name)
                }
                Value::Number(_) => return Some(()),
                _ => "this is no number".to_owned(),
            },
        };
        malformed(cx, place(text), label);
        None
    };
    match &ask.what {
        SweepClaim::Statistic { bound, .. } => is_number(bound),
        SweepClaim::Exponent {
            param, low, high, ..
        } => {
            can_vary(cx, param, place(param)).then_some(())?;
            is_number(low)?;
            is_number(high)
        }
    }
}

/// The statistics of samples that stand in the table of runs.
const STATISTICS: [&str; 6] = ["mean", "min", "max", "p50", "p90", "p99"];
