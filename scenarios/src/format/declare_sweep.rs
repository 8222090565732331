//! Declares the `sweep` field: the axes, the seeds, and the assertions over all runs.

use super::axis;
use super::entry::{MetricKind, MetricUnit};
use super::expect::AssertionVocabulary;
use super::sweep::{PredictedValues, Prediction, Sweep, SweepAxis, SweepSeeds};
use super::sweep_assertions::{SweepAssertion, SweepAssertionKind};
use crate::reader::context::Context;
use crate::reader::diagnostic::{Code, Diagnostic};
use crate::reader::expr::Value;
use crate::reader::fields::{At, Fields, Notation};
use crate::reader::forms::{Form, Leaf, list};
use crate::reader::range::{range, ranges};
use crate::reader::raw::{Entry, Opened, Raw};
use crate::reader::resolved::RonValue;
use crate::reader::scalars::text;
use crate::reader::source_span::SourceSpan;
use crate::reader::words::{listed, listed_or_none, shown, similar};
use sim_core::kernel::time::SimDuration;
use std::collections::BTreeSet;
use std::ops::Range;

/// Maximum number of runs per point. A larger number is probably a typo.
const SEEDS_MAX: u64 = 1_000_000;

/// Maximum number of axes. Each can expand to thousands of values.
const AXES_MAX: usize = 200;

/// Parses `sweep`. The field is not added to the resolved scenario, which describes a single run.
pub(super) fn sweep(f: &mut Fields<'_>, vocabulary: Option<&AssertionVocabulary>) -> Sweep {
    let doc = "Parameter sweep for `stormglass sweep`. Single runs ignore it.";
    let node = f.take("sweep", Notation::required("struct").or("()"), doc);
    f.nested("sweep", node, "", |f| fields(f, vocabulary)).0
}

fn fields(f: &mut Fields<'_>, vocabulary: Option<&AssertionVocabulary>) -> Sweep {
    let axes = vary(f);
    let zip = zip(f, &axes);
    Sweep {
        condition: condition(f),
        seeds: seeds(f),
        expect: assertions(f, vocabulary),
        measure: measure(f, vocabulary),
        theory: theory(f, &axes, vocabulary),
        source: f.field(
            "source",
            text().or(String::new()),
            "Citation for the predictions in `theory`",
        ),
        axes,
        zip,
    }
}

fn vary(f: &mut Fields<'_>) -> Vec<SweepAxis> {
    let doc = "Parameters or field paths (such as `network.loss`) to vary, with their values: `[4, 8, 16..=64]`, `0..=7`, `Lin(..)` or `Log(..)`";
    let node = f.take("vary", Notation::required("map of axes").or("{}"), doc);
    let example = "{ \"n\": [4, 8, 16..=64] }";
    let entries = f.entries("vary", &node, example, |diagnostic, _, _| diagnostic);
    let mut written: Vec<(String, SourceSpan, Raw<'_>)> = Vec::new();
    for entry in entries {
        if written.len() == AXES_MAX {
            let title = format!("a sweep has at most {AXES_MAX} axes");
            let diagnostic = Diagnostic::error(Code::S004, entry.key_place, title);
            let help = "derive related fields from one parameter, and vary that parameter";
            f.cx.report(diagnostic.label("exceeds the limit").help(help, Vec::new()));
            break;
        }
        if let Some((_, first, _)) = written.iter().find(|(name, ..)| *name == entry.key) {
            let description = format!("`{}`", shown(&entry.key));
            f.cx.report(Diagnostic::twice(&description, entry.key_place, *first));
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
    for (name, span, raw) in written {
        let known = can_vary(f.cx, &name, span);
        let is_field = f.cx.params.borrow().get(&name).is_none();
        if let (Some(values), true) = (axis::values(f.cx, raw, &name), known) {
            axes.push(SweepAxis {
                name,
                is_field,
                values,
                span,
            });
        }
    }
    axes
}

/// The top-level fields that a sweep can vary, in whole or in part. Nested paths are validated when each point is read.
const FIELDS: [&str; 10] = [
    "nodes", "topology", "routing", "network", "timing", "protocol", "links", "workload", "faults",
    "stop",
];

/// Returns whether `name` is a parameter or a field path. Reports an error if it is neither.
fn can_vary(cx: &Context<'_>, name: &str, span: SourceSpan) -> bool {
    let params = cx.params.borrow();
    let first = name.split(['.', '[']).next().unwrap_or_default();
    if params.get(name).is_some() || cx.params_unread.get() || FIELDS.contains(&first) {
        return true;
    }
    let title = format!("unknown parameter `{}`", shown(name));
    let mut diagnostic = Diagnostic::error(Code::S102, span, title).label("unknown parameter");
    if let Some(suggestion) = similar(name, params.names()) {
        let is_quoted = cx
            .sources
            .text(span.source)
            .get(span.range())
            .is_some_and(|text| text.starts_with('"'));
        let text = if is_quoted {
            format!("\"{suggestion}\"")
        } else {
            suggestion.to_owned()
        };
        diagnostic = diagnostic.help(
            format!("did you mean `{suggestion}`?"),
            vec![(span.range(), text)],
        );
    }
    let known = listed_or_none(params.names());
    let note = format!(
        "parameters of this scenario: {known}; to vary a field, use its path, such as `network.loss`"
    );
    cx.report(diagnostic.note(note));
    false
}

fn zip(f: &mut Fields<'_>, axes: &[SweepAxis]) -> Vec<String> {
    let doc = "Axes to vary in lockstep instead of in all combinations";
    let names = f.field("zip", list(text().placed()), doc);
    let mut zipped: Vec<(&SweepAxis, SourceSpan)> = Vec::new();
    for (span, name) in &names {
        let Some(axis) = axes.iter().find(|axis| axis.name == *name) else {
            // The axis may be missing because of an error that was already reported.
            if f.cx.count() == 0 {
                let title = format!("unknown axis `{}`", shown(name));
                let note = format!("axes: {}", listed(axes.iter().map(|axis| &axis.name)));
                f.cx.report(
                    Diagnostic::error(Code::S102, *span, title)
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
            let title = "zipped axes must have the same number of values";
            let label = format!(
                "has {} values, but `{}` has {}",
                axis.values.len(),
                first.name,
                first.values.len()
            );
            f.cx.report(Diagnostic::error(Code::S140, *span, title).label(label));
        }
        zipped.push((axis, *span));
    }
    names.into_iter().map(|(_, name)| name).collect()
}

fn condition(f: &mut Fields<'_>) -> Option<String> {
    let kind = "Boolean expression";
    let condition = Leaf::new(
        kind,
        String::new(),
        |text| RonValue::text(text),
        |at, raw| match raw.open() {
            Opened::Text(text) => {
                check_boolean(at.f.cx, raw, &text, 0..text.len())?;
                Some(text)
            }
            other => {
                let at = At {
                    doc: "`k < n`",
                    ..at
                };
                at.wrong_type(raw, "a quoted expression", other.describe());
                None
            }
        },
    );
    f.optional(
        "where",
        condition,
        "Condition that selects the points to run, such as `k < n`",
    )
}

fn check_boolean(cx: &Context<'_>, raw: Raw<'_>, content: &str, part: Range<usize>) -> Option<()> {
    match cx.evaluate_part(raw, content, part.clone())? {
        Value::Bool(_) => Some(()),
        _ => {
            let span = raw.inside_quotes(content, part.start, part.end);
            let title = "`where` requires a Boolean expression";
            cx.report(Diagnostic::error(Code::S112, span, title).label("not a Boolean"));
            None
        }
    }
}

fn seeds(f: &mut Fields<'_>) -> SweepSeeds {
    let kind = "positive integer or range";
    let ron = |seeds: &SweepSeeds| RonValue::Leaf(seeds.count().to_string());
    let seeds = Leaf::new(kind, SweepSeeds::default(), ron, |at, raw| {
        match raw.open() {
            Opened::Range | Opened::List(_) => explicit_seeds(at.f, raw, raw.text),
            Opened::Text(text) if is_list(&text) => explicit_seeds(at.f, raw, &text),
            _ => {
                let count = at.whole(raw, &(1..=SEEDS_MAX))?;
                u32::try_from(count).ok().map(SweepSeeds::Derived)
            }
        }
    });
    let doc = "Number of runs per point, or explicit seeds such as `100..=119`";
    f.field("seeds", seeds.or(SweepSeeds::default()), doc)
}

/// Returns whether `text` is a list of seeds, such as `100-119` or `5, 7, 9`, rather than an expression.
fn is_list(text: &str) -> bool {
    range(text).is_some() || text.contains(',') && ranges(text).is_some()
}

/// Parses explicit seeds, such as `100..=119` or `5, 7, 9`.
fn explicit_seeds(f: &Fields<'_>, raw: Raw<'_>, text: &str) -> Option<SweepSeeds> {
    let ranges = ranges(text).unwrap_or_default();
    let all = ranges.into_iter().flat_map(|(first, last)| first..=last);
    let limit = usize::try_from(SEEDS_MAX).unwrap_or(usize::MAX);
    let seeds: Vec<u64> = all.take(limit.saturating_add(1)).collect();
    let distinct: BTreeSet<u64> = seeds.iter().copied().collect();
    if (1..=limit).contains(&seeds.len()) && distinct.len() == seeds.len() {
        return Some(SweepSeeds::Explicit(seeds));
    }
    let diagnostic = Diagnostic::error(Code::S140, raw.place, "invalid list of seeds");
    let label =
        format!("expected up to {SEEDS_MAX} distinct seeds, such as `100..=119` or `5, 7, 9`");
    f.cx.report(diagnostic.label(label));
    None
}

fn assertions(f: &mut Fields<'_>, vocabulary: Option<&AssertionVocabulary>) -> Vec<SweepAssertion> {
    let doc = "Assertions over all runs, such as `exponent(messages, n) in 1.9 .. 2.1`";
    let texts = f.raw_texts("expect", doc);
    let read = |(raw, text): (Raw<'_>, String)| match SweepAssertion::parse(&text) {
        Ok(assertion) => {
            validate_assertion(f.cx, raw, &text, &assertion, vocabulary?)?;
            Some(assertion)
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
    texts.into_iter().filter_map(read).collect()
}

fn malformed(cx: &Context<'_>, span: SourceSpan, label: String) {
    let title = "invalid sweep assertion";
    let note = "expected `exponent(METRIC, PARAMETER) in A .. B` or `mean(METRIC) <= EXPR`, optionally followed by `where EXPR`";
    cx.report(
        Diagnostic::error(Code::S141, span, title)
            .label(label)
            .note(note),
    );
}

fn measure(f: &mut Fields<'_>, vocabulary: Option<&AssertionVocabulary>) -> Vec<String> {
    let doc = "Metrics to measure in addition to those that assertions use, such as `rounds`";
    let known = |(span, name): (SourceSpan, String)| {
        if vocabulary?.metric(&name).is_none() {
            f.cx.report(vocabulary?.unknown_quoted_metric(span, &name));
            return None;
        }
        Some(name)
    };
    let names = f.field("measure", list(text().placed()), doc);
    names.into_iter().filter_map(known).collect()
}

/// Parses `theory`, which maps each metric to a formula or to a table over the first axis.
fn theory(
    f: &mut Fields<'_>,
    axes: &[SweepAxis],
    vocabulary: Option<&AssertionVocabulary>,
) -> Vec<Prediction> {
    let doc = "Predictions from the literature: formulas such as `{ \"messages\": \"n*(n-1)\" }`, or (x, y) pairs over the first axis";
    let node = f.take(
        "theory",
        Notation::required("map of formulas or tables").or("{}"),
        doc,
    );
    let example = "{ \"messages\": \"n*(n-1)\" }";
    let entries = f.entries("theory", &node, example, |diagnostic, _, _| diagnostic);
    let mut known: Vec<String> = Vec::new();
    let read =
        |entry: Entry<'_>| {
            let vocabulary = vocabulary?;
            if known.contains(&entry.key) {
                let title = format!("duplicate prediction for `{}`", shown(&entry.key));
                let diagnostic = Diagnostic::error(Code::S106, entry.key_place, title);
                f.cx.report(diagnostic.label("repeated here"));
                return None;
            }
            known.push(entry.key.clone());
            match vocabulary.metric(&entry.key) {
                Some(info) if info.kind == MetricKind::Scalar && info.unit != MetricUnit::Time => {}
                Some(_) => {
                    let title = format!("`theory` does not support the metric `{}`", entry.key);
                    let diagnostic = Diagnostic::error(Code::S130, entry.key_place, title);
                    f.cx.report(diagnostic.label(
                        "expected a metric that has one value per run and is not a duration",
                    ));
                    return None;
                }
                None => {
                    let diagnostic = vocabulary.unknown_metric(entry.key_place, &entry.key);
                    f.cx.report(diagnostic);
                    return None;
                }
            }
            let values = predicted_values(f.cx, entry.value, axes)?;
            Some(Prediction {
                metric: entry.key,
                values,
            })
        };
    entries.into_iter().filter_map(read).collect()
}

fn predicted_values(cx: &Context<'_>, raw: Raw<'_>, axes: &[SweepAxis]) -> Option<PredictedValues> {
    let report = |raw: Raw<'_>, label: String| {
        let title = "invalid prediction";
        let note = "write a quoted expression, or (x, y) pairs over the first axis, such as `[(1, 0.18), (2, 0.037)]`";
        let diagnostic = Diagnostic::error(Code::S140, raw.place, title);
        cx.report(diagnostic.label(label).note(note));
        None
    };
    let pair = |item: &Raw<'_>| match item.open() {
        Opened::Tuple("", pair) if pair.len() == 2 => {
            let number = |raw: &Raw<'_>| match raw.open() {
                Opened::Number => cx.float(*raw, raw.text),
                other => report(*raw, format!("found {}", other.describe())),
            };
            Some((number(&pair[0])?, number(&pair[1])?))
        }
        _ => report(*item, "expected a pair of numbers".to_owned()).and(None),
    };
    match raw.open() {
        Opened::Text(text) => match cx.evaluate_part(raw, &text, 0..text.len())? {
            Value::Number(_) | Value::Amount(_) => Some(PredictedValues::Formula(text)),
            _ => report(raw, "expected a number".to_owned()).and(None),
        },
        Opened::Number => Some(PredictedValues::Formula(raw.text.to_owned())),
        Opened::List(items) => {
            let table: Vec<(f64, f64)> = items.iter().map(pair).collect::<Option<_>>()?;
            let duplicate =
                (1..table.len()).find(|at| table[..*at].iter().any(|(x, _)| *x == table[*at].0));
            match (axes.first(), duplicate) {
                (_, Some(at)) => report(items[at], "duplicate x value".to_owned()).and(None),
                (Some(axis), None) if !table.is_empty() => {
                    Some(PredictedValues::Table(axis.name.clone(), table))
                }
                _ => report(
                    raw,
                    "a table requires at least one pair and a sweep axis".to_owned(),
                )
                .and(None),
            }
        }
        other => report(raw, format!("found {}", other.describe())).and(None),
    }
}

/// Validates the names in a sweep assertion, and checks that its expressions can be evaluated.
fn validate_assertion(
    cx: &Context<'_>,
    raw: Raw<'_>,
    content: &str,
    assertion: &SweepAssertion,
    vocabulary: &AssertionVocabulary,
) -> Option<()> {
    let part = |text: &str| {
        let start = content.rfind(text).unwrap_or(0);
        start..start + text.len()
    };
    let span = |text: &str| {
        let Range { start, end } = part(text);
        raw.inside_quotes(content, start, end)
    };
    let term = assertion.metric();
    let Some(info) = vocabulary.metric(&term.name) else {
        cx.report(vocabulary.unknown_metric(span(&term.name), &term.name));
        return None;
    };
    let (unit, sampled) = (info.unit, info.kind != MetricKind::Scalar);
    match &term.statistic {
        None if sampled => {
            let label = format!(
                "this metric has many values per run; apply a statistic, as in `p99({})`",
                term.name
            );
            malformed(cx, span(&term.name), label);
            return None;
        }
        Some(_) if !sampled => {
            let label = format!(
                "`{}` has only one value per run, so it takes no statistic",
                term.name
            );
            malformed(cx, span(&term.name), label);
            return None;
        }
        Some(statistic) if !STATISTICS.contains(&statistic.as_str()) => {
            malformed(
                cx,
                span(statistic),
                format!(
                    "the per-run statistic must be one of {}",
                    listed(STATISTICS)
                ),
            );
            return None;
        }
        _ => {}
    }
    if let Some(condition) = &assertion.condition {
        check_boolean(cx, raw, content, part(condition))?;
    }
    let is_number = |text: &str| {
        let is_time = text.parse::<SimDuration>().is_ok();
        let label = match &assertion.kind {
            SweepAssertionKind::Statistic { .. } if is_time => match unit {
                MetricUnit::Time => return Some(()),
                MetricUnit::Number | MetricUnit::Size => {
                    format!("`{}` is a number, not a duration", term.name)
                }
            },
            claim => match cx.evaluate_part(raw, content, part(text))? {
                Value::Amount(_) if unit == MetricUnit::Time => return Some(()),
                Value::Number(_)
                    if unit == MetricUnit::Time
                        && matches!(claim, SweepAssertionKind::Statistic { .. }) =>
                {
                    format!("`{}` is a duration; add a unit, as in `5ms`", term.name)
                }
                Value::Number(_) => return Some(()),
                _ => "expected a number".to_owned(),
            },
        };
        malformed(cx, span(text), label);
        None
    };
    match &assertion.kind {
        SweepAssertionKind::Statistic { bound, .. } => is_number(bound),
        SweepAssertionKind::Exponent {
            param, low, high, ..
        } => {
            can_vary(cx, param, span(param)).then_some(())?;
            is_number(low)?;
            is_number(high)
        }
    }
}

/// The per-run statistics that are stored in the results table.
const STATISTICS: [&str; 6] = ["mean", "min", "max", "p50", "p90", "p99"];
