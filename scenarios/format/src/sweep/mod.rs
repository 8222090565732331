//! A parameter sweep, as specified in a scenario: its axes, the seeds for each point, and its
//! assertions. A point is one combination of axis values.

pub(crate) mod assertions;
pub(crate) mod axis;

use std::collections::BTreeSet;
use std::ops::Range;

use kernel::property::MetricUnit;
use kernel::protocol_spec::Shorthand;
use kernel::time::SimDuration;

use crate::expect::{
    AssertionVocabulary, Construct, MetricExpr, parse_metric, resolve_metric, unit_mismatch,
};
use crate::sweep::assertions::{SweepAssertion, SweepAssertionKind};
use crate::syntax::amount::Amount;
use crate::syntax::context::Context;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::expr::Value;
use crate::syntax::fields::{FieldContext, FieldType, Fields};
use crate::syntax::forms::{Form, Leaf, list};
use crate::syntax::message_text::{closest_match, join_names, join_names_or_none, sanitize_input};
use crate::syntax::range::{parse_range, parse_ranges};
use crate::syntax::raw::{Entry, Origin, RawRon, ShallowValue};
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::text;
use crate::syntax::source_span::SourceSpan;

/// The contents of the `sweep` field. The default is a single point with a single run.
#[derive(Clone, Debug, PartialEq)]
pub struct Sweep {
    /// The axes in file order. The last axis varies fastest.
    pub axes: Vec<SweepAxis>,
    /// The names of axes that vary in lockstep. They act as a single axis, which takes the position
    /// of the first of them in `axes`.
    pub zip: Vec<String>,
    /// A Boolean expression that selects the points to run.
    pub condition: Option<String>,
    /// The seeds to run at each point.
    pub seeds: SweepSeeds,
    /// The assertions over the aggregated runs.
    pub expect: Vec<SweepAssertion>,
    /// Per-run metrics to measure in addition to those that assertions use.
    pub measure: Vec<MetricExpr>,
    /// Predictions from the literature, shown next to the measurements.
    pub theory: Vec<Prediction>,
    /// The citation for the predictions, such as `Demers et al. 1987, table 1`. May be empty.
    pub source: String,
}

/// A prediction from the literature for one metric.
#[derive(Clone, Debug, PartialEq)]
pub struct Prediction {
    /// The predicted metric.
    pub metric: MetricExpr,
    /// The predicted values.
    pub values: PredictedValues,
}

/// Predicted values, given as a formula or as a table.
#[derive(Clone, Debug, PartialEq)]
pub enum PredictedValues {
    /// An expression over the parameters of a point.
    Formula(String),
    /// A table: the name of the first axis, and pairs that map a value of that axis to a
    /// prediction.
    Table(String, Vec<(f64, f64)>),
}

/// A parameter or scenario field to vary, and its values.
#[derive(Clone, Debug, PartialEq)]
pub struct SweepAxis {
    /// The parameter name or field path, such as `network.loss`.
    pub name: String,
    /// Whether `name` is a field path rather than a parameter.
    pub is_field: bool,
    /// The values, which are distinct. Only the scenario of a single point has none.
    pub values: Vec<Value>,
    /// The source location of the axis.
    pub span: SourceSpan,
}

/// Returns the parameter or field that the axis `name` sets. As in expressions, `n` is the number
/// of nodes unless it is a parameter.
#[must_use]
pub fn axis_target(name: &str, is_field: bool) -> &str {
    if is_field && name == "n" { "nodes" } else { name }
}

impl SweepAxis {
    fn target(&self) -> &str {
        axis_target(&self.name, self.is_field)
    }

    /// Returns the `-p` or `--set` argument that sets this axis to `value`.
    #[must_use]
    pub fn assignment(&self, value: &Value) -> String {
        match value {
            Value::Text(text) if !self.is_field => {
                format!("{}={}", self.name, RonValue::text(text).to_line())
            }
            Value::Text(text) if is_file_name_with_brackets(text) || is_literal(text) => {
                format!("{}={}", self.target(), RonValue::text(text).to_line())
            }
            other => format!("{}={other}", self.target()),
        }
    }
}

/// Returns whether a text would be a number or a boolean without its quotes.
fn is_literal(text: &str) -> bool {
    let raw = RawRon::detached(text.trim());
    matches!(raw.parse_shallow(), ShallowValue::Number | ShallowValue::Bool(_))
}

/// Returns whether a text is like `answer (1).py`. Any other text with brackets or quotes is RON.
fn is_file_name_with_brackets(text: &str) -> bool {
    let is_extension = |it: &str| !it.is_empty() && it.chars().all(char::is_alphabetic);
    text.contains(['(', '[', '{', ')', ']', '}', '"', '\''])
        && text.rsplit_once('.').is_some_and(|(_, extension)| is_extension(extension))
}

/// The seeds of the runs, which are the same at every point (common random numbers).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum SweepSeeds {
    /// One run, unless the sweep finds that its values depend on the seed.
    #[default]
    Automatic,
    /// The number of runs. Their seeds count up from the scenario's seed.
    Count(u32),
    /// An explicit list of seeds.
    Explicit(Vec<u64>),
}

impl SweepSeeds {
    /// Returns the number of runs per point.
    #[must_use]
    pub fn count(&self) -> u32 {
        match self {
            SweepSeeds::Automatic => 1,
            SweepSeeds::Count(count) => *count,
            SweepSeeds::Explicit(seeds) => u32::try_from(seeds.len()).unwrap_or(u32::MAX),
        }
    }
}

/// Maximum number of runs per point, where a point is one combination of axis values. A larger
/// number is probably a typo.
const SEEDS_MAX: u64 = 1_000_000;

/// Maximum number of axes. Each can expand to thousands of values.
const AXES_MAX: usize = 200;

/// Parses `sweep`. The field is not added to the resolved scenario, which describes a single run.
pub(crate) fn parse_sweep(
    f: &mut Fields<'_>,
    vocabulary: Option<&AssertionVocabulary<'_>>,
) -> Sweep {
    let doc = "Parameter sweep for `stormglass sweep`. Single runs ignore it.";
    let node = f.take("sweep", FieldType::required("struct").or("()"), doc);
    f.parse_struct("sweep", node, "", |f| parse_sweep_fields(f, vocabulary)).0
}

fn parse_sweep_fields(f: &mut Fields<'_>, vocabulary: Option<&AssertionVocabulary<'_>>) -> Sweep {
    let axes = parse_axes(f, vocabulary.and_then(|it| it.configured.entry.info.shorthand));
    let zip = parse_zip(f, &axes);
    Sweep {
        condition: parse_condition(f),
        seeds: parse_seeds(f),
        expect: parse_assertions(f, vocabulary),
        measure: parse_measure(f, vocabulary),
        theory: parse_theory(f, &axes, vocabulary),
        source: f.field(
            "source",
            text().or(String::new()),
            "Citation for the predictions in `theory`",
        ),
        axes,
        zip,
    }
}

/// Parses `vary`. `shorthand` is the top-level field that the protocol declares, if any.
fn parse_axes(f: &mut Fields<'_>, shorthand: Option<Shorthand>) -> Vec<SweepAxis> {
    let doc = "Parameters or field paths (such as `network.loss`) to vary, with their values: `[4, \
        8, 16..=64]`, `0..=7`, `Lin(..)` or `Log(..)`";
    let node = f.take("vary", FieldType::required("map of axes").or("{}"), doc);
    let example = "{ \"n\": [4, 8, 16..=64] }";
    let entries = f.entries("vary", &node, example, |diagnostic, _, _| diagnostic);
    let mut raw_axes: Vec<(String, SourceSpan, RawRon<'_>)> = Vec::new();
    for entry in entries {
        if raw_axes.len() == AXES_MAX {
            let title = format!("a sweep has at most {AXES_MAX} axes");
            let diagnostic = Diagnostic::error(Code::S004, entry.key_span, title);
            let help = "derive related fields from one parameter, and vary that parameter";
            f.cx.report(diagnostic.label("exceeds the limit").help(help, Vec::new()));
            break;
        }
        if let Some((_, first, _)) = raw_axes.iter().find(|(name, ..)| *name == entry.key) {
            let description = format!("`{}`", sanitize_input(&entry.key));
            f.cx.report(Diagnostic::duplicate(&description, entry.key_span, *first));
        } else {
            raw_axes.push((entry.key, entry.key_span, entry.value));
        }
    }
    let mut overridden = Vec::new();
    for set in node.overrides {
        overridden.push(set.first_segment().to_owned());
        match raw_axes.iter_mut().find(|(name, ..)| name == set.first_segment()) {
            Some(axis) => (axis.1, axis.2) = (set.span(), set.raw),
            None => raw_axes.push((set.first_segment().to_owned(), set.span(), set.raw)),
        }
    }
    let mut axes: Vec<SweepAxis> = Vec::new();
    let is_overridden = |axis: &SweepAxis| overridden.contains(&axis.name);
    for (name, span, raw) in raw_axes {
        let is_in_shorthand =
            shorthand.is_some_and(|it| name.split(['.', '[']).next() == Some(it.field));
        let known = is_in_shorthand || can_vary(f.cx, &name, span);
        let is_field = f.cx.params.borrow().get(&name).is_none();
        let values = if f.cx.is_sweep_point.get() {
            Some(Vec::new())
        } else {
            axis::parse_values(f.cx, raw, &name)
        };
        if let (Some(values), true) = (values, known) {
            let axis = SweepAxis { name, is_field, values, span };
            // An axis from the command line replaces one that sets the same field.
            match axes.iter_mut().find(|it| it.target() == axis.target()) {
                Some(first) if is_overridden(&axis) && !is_overridden(first) => {
                    *first = axis;
                }
                Some(first) => f.cx.report(Diagnostic::duplicate("`nodes`", span, first.span)),
                None => axes.push(axis),
            }
        }
    }
    axes
}

/// The top-level fields that a sweep can vary, in whole or in part. Nested paths are validated when
/// each point is read.
const SWEEPABLE_FIELDS: [&str; 11] = [
    "names", "nodes", "topology", "routing", "network", "timing", "protocol", "links", "workload",
    "faults", "stop",
];

/// Returns whether `name` is a parameter or a field path. Reports an error if it is neither.
fn can_vary(cx: &Context<'_>, name: &str, span: SourceSpan) -> bool {
    let params = cx.params.borrow();
    let first = name.split(['.', '[']).next().unwrap_or_default();
    if params.get(name).is_some()
        || name == "n"
        || cx.has_invalid_param_name.get()
        || SWEEPABLE_FIELDS.contains(&first)
    {
        return true;
    }
    let title = format!("unknown parameter `{}`", sanitize_input(name));
    let mut diagnostic = Diagnostic::error(Code::S102, span, title).label("unknown parameter");
    if let Some(suggestion) = closest_match(name, params.names()) {
        let is_quoted = cx
            .sources
            .text(span.source)
            .get(span.range())
            .is_some_and(|text| text.starts_with('"'));
        let text = if is_quoted { format!("\"{suggestion}\"") } else { suggestion.to_owned() };
        diagnostic =
            diagnostic.help(format!("did you mean `{suggestion}`?"), vec![(span.range(), text)]);
    }
    let known = join_names_or_none(params.names());
    let note = format!(
        "parameters of this scenario: {known}; to vary a field, use its path, such as \
         `network.loss` or `protocol.fanout`"
    );
    cx.report(diagnostic.note(note));
    false
}

fn parse_zip(f: &mut Fields<'_>, axes: &[SweepAxis]) -> Vec<String> {
    let doc = "Axes to vary in lockstep instead of in all combinations";
    let names = f.field("zip", list(text().spanned()), doc);
    let mut zipped: Vec<(&SweepAxis, SourceSpan)> = Vec::new();
    for (span, name) in &names {
        let Some(axis) = axes.iter().find(|axis| axis.name == *name) else {
            // The axis may be missing because of an error that was already reported.
            if f.cx.diagnostic_count() == 0 {
                let title = format!("unknown axis `{}`", sanitize_input(name));
                let note = format!("axes: {}", join_names(axes.iter().map(|axis| &axis.name)));
                f.cx.report(
                    Diagnostic::error(Code::S102, *span, title).label("unknown axis").note(note),
                );
            }
            continue;
        };
        if let Some((first, _)) =
            zipped.first().filter(|(first, _)| first.values.len() != axis.values.len())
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

fn parse_condition(f: &mut Fields<'_>) -> Option<String> {
    let kind = "Boolean expression";
    let condition = Leaf::new(
        kind,
        String::new(),
        |text| RonValue::text(text),
        |at, raw| match raw.parse_shallow() {
            ShallowValue::Text(text) => {
                check_boolean(at.parent.cx, raw, &text, 0..text.len())?;
                Some(text)
            }
            other => {
                let at = FieldContext { doc: "`k < n`", ..at };
                at.report_wrong_type(raw, "a quoted expression", other.describe());
                None
            }
        },
    );
    f.optional("where", condition, "Condition that selects the points to run, such as `k < n`")
}

fn check_boolean(
    cx: &Context<'_>,
    raw: RawRon<'_>,
    content: &str,
    range: Range<usize>,
) -> Option<()> {
    match cx.evaluate_part(raw, content, range.clone())? {
        Value::Bool(_) => Some(()),
        _ => {
            let span = raw.content_subspan(content, range.start, range.end);
            let title = "`where` requires a Boolean expression";
            cx.report(Diagnostic::error(Code::S112, span, title).label("not a Boolean"));
            None
        }
    }
}

fn parse_seeds(f: &mut Fields<'_>) -> SweepSeeds {
    let kind = "positive integer or range";
    let ron = |seeds: &SweepSeeds| RonValue::Leaf(seeds.count().to_string());
    let seeds = Leaf::new(kind, SweepSeeds::default(), ron, |at, raw| match raw.parse_shallow() {
        ShallowValue::Range | ShallowValue::List(_) => {
            parse_explicit_seeds(at.parent, raw, raw.text)
        }
        ShallowValue::Text(text) if is_seed_list(&text) => {
            parse_explicit_seeds(at.parent, raw, &text)
        }
        _ => {
            let count = at.read_integer(raw, &(1..=SEEDS_MAX))?;
            u32::try_from(count).ok().map(SweepSeeds::Count)
        }
    });
    let doc = "Number of runs per point, or explicit seeds such as `100..=119`. The default \
        becomes 5 if a plotted value depends on the seed.";
    f.field("seeds", seeds.or(SweepSeeds::default()), doc)
}

/// Returns whether `text` is a list of seeds, such as `100..=119` or `5, 7, 9`, rather than an
/// expression.
fn is_seed_list(text: &str) -> bool {
    parse_range(text).is_some() || text.contains(',') && parse_ranges(text).is_some()
}

/// Parses explicit seeds, such as `100..=119` or `5, 7, 9`.
fn parse_explicit_seeds(f: &Fields<'_>, raw: RawRon<'_>, text: &str) -> Option<SweepSeeds> {
    f.cx.check_range_notation(raw.span, text)?;
    if let Err(advice) = crate::check_seed_separators(text) {
        f.cx.report(Diagnostic::error(Code::S140, raw.span, "ambiguous comma").label(advice));
        return None;
    }
    let ranges = parse_ranges(text).unwrap_or_default();
    let expanded = ranges.into_iter().flat_map(|(first, last)| first..=last);
    let limit = usize::try_from(SEEDS_MAX).unwrap_or(usize::MAX);
    let seeds: Vec<u64> = expanded.take(limit.saturating_add(1)).collect();
    let distinct: BTreeSet<u64> = seeds.iter().copied().collect();
    if (1..=limit).contains(&seeds.len()) && distinct.len() == seeds.len() {
        return Some(SweepSeeds::Explicit(seeds));
    }
    let diagnostic = Diagnostic::error(Code::S140, raw.span, "invalid list of seeds");
    let label =
        format!("expected up to {SEEDS_MAX} distinct seeds, such as `100..=119` or `5, 7, 9`");
    f.cx.report(diagnostic.label(label));
    None
}

fn parse_assertions(
    f: &mut Fields<'_>,
    vocabulary: Option<&AssertionVocabulary<'_>>,
) -> Vec<SweepAssertion> {
    let doc = "Assertions over all runs, such as `exponent(messages, n) in 1.9..=2.1`";
    let texts = f.raw_strings("expect", doc);
    let parse = |(raw, text): (RawRon<'_>, String)| match SweepAssertion::parse(&text) {
        Ok(assertion) => {
            validate_assertion(f.cx, raw, &text, &assertion, vocabulary?)?;
            Some(assertion)
        }
        Err((range, label)) => {
            report_invalid_assertion(
                f.cx,
                raw.content_subspan(&text, range.start, range.end),
                label,
            );
            None
        }
    };
    texts.into_iter().filter_map(parse).collect()
}

fn report_invalid_assertion(cx: &Context<'_>, span: SourceSpan, label: String) {
    cx.report(Construct::SWEEP_ASSERTION.error(span, label));
}

fn parse_measure(
    f: &mut Fields<'_>,
    vocabulary: Option<&AssertionVocabulary<'_>>,
) -> Vec<MetricExpr> {
    let doc = "Metrics to measure in addition to those that assertions use, such as `rounds`";
    let texts = f.raw_strings("measure", doc).into_iter();
    texts.filter_map(|(raw, text)| parse_metric(f.cx, raw, &text, vocabulary?)).collect()
}

/// Parses `theory`, which maps each metric to a prediction. A prediction is either a formula or a
/// table that is indexed by the values of the first axis.
fn parse_theory(
    f: &mut Fields<'_>,
    axes: &[SweepAxis],
    vocabulary: Option<&AssertionVocabulary<'_>>,
) -> Vec<Prediction> {
    let doc = "Predictions from the literature: formulas such as `{ \"messages\": \"n*(n-1)\" }`, \
        or (x, y) pairs over the first axis";
    let node = f.take("theory", FieldType::required("map of formulas or tables").or("{}"), doc);
    let example = "{ \"messages\": \"n*(n-1)\" }";
    let entries = f.entries("theory", &node, example, |diagnostic, _, _| diagnostic);
    let mut known: Vec<MetricExpr> = Vec::new();
    let parse = |entry: Entry<'_>| {
        let span = entry.key_span;
        let text = f.cx.sources.text(span.source).get(span.range()).unwrap_or_default();
        let key = RawRon { text, span, origin: Origin::Source };
        let metric = parse_metric(f.cx, key, &entry.key, vocabulary?)?;
        if known.contains(&metric) {
            let title = format!("duplicate prediction for `{metric}`");
            f.cx.report(Diagnostic::error(Code::S106, span, title).label("repeated here"));
            return None;
        }
        known.push(metric.clone());
        let values = parse_predicted_values(f.cx, entry.value, axes, &metric)?;
        Some(Prediction { metric, values })
    };
    entries.into_iter().filter_map(parse).collect()
}

fn parse_predicted_values(
    cx: &Context<'_>,
    raw: RawRon<'_>,
    axes: &[SweepAxis],
    metric: &MetricExpr,
) -> Option<PredictedValues> {
    let report = |raw: RawRon<'_>, label: String| {
        let title = "invalid prediction";
        let note = "write a quoted expression, or (x, y) pairs over the first axis, such as `[(1, \
            0.18), (2, 0.037)]`";
        let diagnostic = Diagnostic::error(Code::S140, raw.span, title);
        cx.report(diagnostic.label(label).note(note));
        None
    };
    let literal = |raw: RawRon<'_>| match raw.parse_shallow() {
        ShallowValue::Number => cx.parse_float(raw, raw.text).map(Value::Number),
        ShallowValue::Text(text) if Amount::parse(&text).is_some() => Some(Value::parse(&text)),
        other => report(raw, format!("found {}", other.describe())).and(None),
    };
    let predicted = |raw: RawRon<'_>, value: Value| match unit_mismatch(metric, &value) {
        Some(label) => report(raw, label),
        None => value.as_number(),
    };
    let pair = |item: &RawRon<'_>| match item.parse_shallow() {
        ShallowValue::Tuple("", pair) if pair.len() == 2 => {
            Some((literal(pair[0])?.as_number()?, predicted(pair[1], literal(pair[1])?)?))
        }
        _ => report(*item, "expected a pair of numbers".to_owned()).and(None),
    };
    match raw.parse_shallow() {
        ShallowValue::Text(text) => {
            predicted(raw, cx.evaluate(raw, &text)?)?;
            Some(PredictedValues::Formula(text))
        }
        ShallowValue::Number => {
            predicted(raw, literal(raw)?)?;
            Some(PredictedValues::Formula(raw.text.to_owned()))
        }
        ShallowValue::List(items) => {
            let table: Vec<(f64, f64)> = items.iter().map(pair).collect::<Option<_>>()?;
            let duplicate =
                (1..table.len()).find(|at| table[..*at].iter().any(|(x, _)| *x == table[*at].0));
            match (axes.first(), duplicate) {
                (_, Some(at)) => report(items[at], "duplicate x value".to_owned()).and(None),
                (Some(axis), None) if !table.is_empty() => {
                    Some(PredictedValues::Table(axis.name.clone(), table))
                }
                _ => report(raw, "a table requires at least one pair and a sweep axis".to_owned())
                    .and(None),
            }
        }
        other => report(raw, format!("found {}", other.describe())).and(None),
    }
}

/// Validates the names in a sweep assertion, and checks that its expressions can be evaluated.
fn validate_assertion(
    cx: &Context<'_>,
    raw: RawRon<'_>,
    content: &str,
    assertion: &SweepAssertion,
    vocabulary: &AssertionVocabulary<'_>,
) -> Option<()> {
    let range = |text: &str| {
        let start = content.rfind(text);
        start.map_or(0..content.len(), |start| start..start + text.len())
    };
    let span = |text: &str| {
        let Range { start, end } = range(text);
        raw.content_subspan(content, start, end)
    };
    let metric = resolve_metric(cx, raw, content, vocabulary, assertion.metric())?;
    if let Some(condition) = &assertion.condition {
        check_boolean(cx, raw, content, range(condition))?;
    }
    let check = |text: &str, mismatch: &dyn Fn(&Value) -> Option<String>| {
        let Some(label) = mismatch(&cx.evaluate_part(raw, content, range(text))?) else {
            return Some(());
        };
        report_invalid_assertion(cx, span(text), label);
        None
    };
    match &assertion.kind {
        SweepAssertionKind::Statistic { bound, .. } => {
            let is_duration = bound.parse::<SimDuration>().is_ok();
            if is_duration && metric.metric.unit == MetricUnit::Time {
                return Some(());
            }
            check(bound, &|value| unit_mismatch(&metric, value))
        }
        SweepAssertionKind::Exponent { param, low, high, .. } => {
            can_vary(cx, param, span(param)).then_some(())?;
            let mismatch = |value: &Value| match value {
                Value::Number(_) => None,
                _ => Some("expected a number".to_owned()),
            };
            check(low, &mismatch)?;
            check(high, &mismatch)
        }
    }
}
