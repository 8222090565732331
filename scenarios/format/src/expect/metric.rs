//! Resolves the names and the times in a metric.

use std::fmt;
use std::ops::Range;

use kernel::property::{PropertyKind, Windowing};
use registry::metrics::{MetricInfo, MetricKind};

use super::metric_syntax::{EXPECTED_STATISTIC, WindowSyntax, Word};
use super::parser::{AssertionParser, Construct};
use super::{AssertionVocabulary, MetricExpr, MetricSyntax, Statistic, TimeWindow};
use crate::syntax::context::{ClusterSize, Context, Param};
use crate::syntax::diagnostic::Diagnostic;
use crate::syntax::expr::Value;
use crate::syntax::lexer::is_identifier;
use crate::syntax::raw::{Origin, RawRon};
use crate::syntax::source_span::{SourceId, Sources};

/// The purpose of a metric.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Usage {
    /// A verdict depends on the metric, so the statistic has no default.
    Bound,
    /// The metric is printed or plotted under its full name.
    Measurement,
}

/// Parses the string `content`, which is the unquoted text of `raw`, as a metric to measure.
pub(crate) fn parse_metric(
    cx: &Context<'_>,
    raw: RawRon<'_>,
    content: &str,
    vocabulary: &AssertionVocabulary<'_>,
) -> Option<MetricExpr> {
    let parser = AssertionParser::without_tokens(cx, raw, content, vocabulary, Construct::METRIC);
    match MetricSyntax::parse(content) {
        Ok(syntax) => parser.resolve_metric(&syntax, Usage::Measurement),
        Err((range, label)) => parser.report_invalid(&range, label),
    }
}

/// Resolves the metric of the sweep assertion `content`.
pub(crate) fn resolve_metric(
    cx: &Context<'_>,
    raw: RawRon<'_>,
    content: &str,
    vocabulary: &AssertionVocabulary<'_>,
    syntax: &MetricSyntax,
) -> Option<MetricExpr> {
    AssertionParser::without_tokens(cx, raw, content, vocabulary, Construct::SWEEP_ASSERTION)
        .resolve_metric(syntax, Usage::Bound)
}

/// The reason why a text is not a metric of a scenario.
#[derive(Clone, Debug)]
pub struct MetricError {
    diagnostic: Box<Diagnostic>,
    /// The metric, if its only error is that the protocol never sends its message kind. The count
    /// is then zero, which is worth comparing with that of another protocol.
    pub zero_count: Option<Box<MetricExpr>>,
}

impl MetricError {
    /// Returns the error as a diagnostic. `source` has the text that was parsed.
    #[must_use]
    pub fn to_diagnostic(&self, source: SourceId) -> Diagnostic {
        let mut diagnostic = Diagnostic::clone(&self.diagnostic);
        diagnostic.span.source = source;
        diagnostic
    }
}

/// Formats the error on one line.
impl fmt::Display for MetricError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Diagnostic { title, label, help, notes, .. } = &*self.diagnostic;
        match (help, notes.first()) {
            (Some((help, _)), _) => write!(f, "{title} ({help})"),
            (None, Some(note)) if title != Construct::METRIC.title => write!(f, "{title}; {note}"),
            _ => write!(f, "{title}: {label}"),
        }
    }
}

/// Parses a metric that is not part of a file, given the parameters and the number of nodes.
pub(crate) fn parse_metric_text(
    text: &str,
    params: &[(String, String)],
    nodes: u32,
    vocabulary: &AssertionVocabulary<'_>,
) -> Result<MetricExpr, MetricError> {
    let mut sources = Sources::new();
    let source = sources.add("metric", text);
    let span = sources.full_span(source);
    let cx = Context::new(&sources, source, false);
    for (name, value) in params {
        let param = Param { name: name.clone(), value: Some(Value::parse(value)), span };
        cx.params.borrow_mut().0.push(param);
    }
    let size = ClusterSize { nodes, span, expression: String::new() };
    cx.cluster_size.replace(Some(size));
    let raw = RawRon { text, span, origin: Origin::Unquoted };
    let expr = parse_metric(&cx, raw, text, vocabulary);
    match cx.diagnostics.take().into_iter().next() {
        None => Ok(expr.expect("an invalid metric should have a diagnostic")),
        Some(diagnostic) => {
            Err(MetricError { diagnostic: diagnostic.into(), zero_count: expr.map(Box::new) })
        }
    }
}

impl AssertionParser<'_> {
    /// Resolves a metric. An unknown message kind is reported, but still has a result.
    pub(super) fn resolve_metric(&self, syntax: &MetricSyntax, usage: Usage) -> Option<MetricExpr> {
        let plain = self.vocabulary.metric(&syntax.name.text);
        let (metric, kind) = match (plain, self.vocabulary.metric(&syntax.full_name())) {
            (_, Some(metric)) => (metric, None),
            (Some(metric), None) if metric.is_filterable_by_kind => {
                (metric, syntax.argument.as_ref())
            }
            (_, None) => return self.report_not_a_metric(syntax),
        };
        let statistic = self.resolve_statistic(syntax, &metric, usage)?;
        let window = match &syntax.window {
            Some(window) => self.resolve_window(window, &metric)?,
            None => TimeWindow::WholeRun,
        };
        if let Some(Word { text, range }) = kind {
            if !is_identifier(text) {
                let label = format!("expected a message kind, as in `{}(Ack)`", metric.name);
                return self.report_invalid(range, label);
            }
            let error = self.vocabulary.unknown_message_kind_error(self.source_span(range), text);
            error.into_iter().for_each(|diagnostic| self.cx.report(diagnostic));
        }
        let kind = kind.map(|it| it.text.clone());
        Some(MetricExpr { statistic, metric, kind, window, window_suffix: syntax.window_suffix() })
    }

    /// Returns the statistic to apply, if any. The outer `None` stands for a reported error.
    fn resolve_statistic(
        &self,
        syntax: &MetricSyntax,
        metric: &MetricInfo,
        usage: Usage,
    ) -> Option<Option<Statistic>> {
        let name = metric.name;
        let label = match (metric.kind, syntax.statistic) {
            (MetricKind::Scalar, Some(_)) => {
                format!("`{name}` has only one value per run, so it takes no statistic")
            }
            (MetricKind::Gauge, Some(Statistic::Percentile(_))) => format!(
                "the gauge `{name}` supports only min, mean and max over time; for percentiles, \
                 record each value with `sample`"
            ),
            (MetricKind::Distribution, None) if usage == Usage::Bound => format!(
                "this metric has many values per run; apply a statistic, as in `p99({name})`"
            ),
            (MetricKind::Gauge, None) if usage == Usage::Bound => {
                format!("this metric is a gauge; apply a statistic, as in `max({name})`")
            }
            (kind, statistic) => return Some(statistic.or(MetricExpr::default_statistic(kind))),
        };
        self.report_invalid(&syntax.term, label)
    }

    fn resolve_window(&self, window: &WindowSyntax, metric: &MetricInfo) -> Option<TimeWindow> {
        self.check_supports_window(metric, &window.range)?;
        let time = |word: &Word| self.parse_duration(word.range.clone());
        Some(match (&window.from, &window.to) {
            (None, None) => TimeWindow::WholeRun,
            (Some(from), None) => TimeWindow::After(time(from)?),
            (None, Some(to)) => TimeWindow::Before(time(to)?),
            (Some(from), Some(to)) => {
                let range = from.range.start..to.range.end;
                let from = time(from)?;
                let to = time(to)?;
                if from >= to {
                    return self.report_invalid(&range, "the earlier time must come first");
                }
                TimeWindow::Between(from, to)
            }
        })
    }

    /// Reports an error if the metric cannot be evaluated over a time window.
    pub(super) fn check_supports_window(
        &self,
        metric: &MetricInfo,
        range: &Range<usize>,
    ) -> Option<()> {
        if metric.windowing == Windowing::WholeRun {
            let label = format!("`{}` is defined only for a whole run", metric.name);
            return self.report_invalid(range, label);
        }
        Some(())
    }

    /// Reports an error for a name that is used as a metric but is not one.
    fn report_not_a_metric<T>(&self, syntax: &MetricSyntax) -> Option<T> {
        let name = syntax.full_name();
        let range = &syntax.subject;
        let is_assertion = self.construct == Construct::ASSERTION;
        let could_be_property = is_assertion && syntax.range() == syntax.name.range;
        if let (Some(property), true) = (self.vocabulary.property(&name), could_be_property) {
            let suggestion = match property.kind {
                PropertyKind::Safety => format!("always {name}"),
                PropertyKind::Liveness => format!("eventually {name} within 1s"),
            };
            return self.report_invalid(range, format!("this is a property; write `{suggestion}`"));
        }
        if self.cx.params.borrow().get(&name).is_some() {
            return self.report_invalid(range, "this is a parameter, not a metric");
        }
        let has_wrong_label = self.vocabulary.has_labels(&syntax.name.text);
        let (name, range) = match &syntax.argument {
            Some(_) if has_wrong_label => (&name, range),
            Some(_) if self.vocabulary.metric(&syntax.name.text).is_some() => {
                let label = format!("`{}` takes no argument", syntax.name.text);
                return self.report_invalid(range, label);
            }
            Some(argument) if self.vocabulary.metric(&argument.text).is_some() => {
                return self.report_invalid(&syntax.name.range, EXPECTED_STATISTIC);
            }
            _ => (&syntax.name.text, &syntax.name.range),
        };
        let mut names: Vec<_> = self.vocabulary.metrics.iter().map(|info| info.name).collect();
        if could_be_property {
            names.extend(self.vocabulary.property_names());
        }
        let span = self.source_span(range);
        let error =
            |description| self.vocabulary.unknown_name_error(span, name, description, &names);
        self.cx.report(if is_assertion {
            error("not a metric, property or parameter")
                .note("to check a value that a node outputs, write `node 0 outputs (FIELD: VALUE)`")
        } else {
            error("not a metric")
        });
        None
    }
}
