//! Parses metric assertions: the metric expression, the time window and the comparison.

use std::ops::Range;

use kernel::property::{MetricUnit, PropertyKind, Windowing};
use registry::metrics::{MetricInfo, MetricKind};

use super::parser::{AssertionParser, SYNTAX_NOTE};
use super::{AssertionKind, Comparison, MetricExpr, Statistic, Threshold, TimeWindow};
use crate::syntax::amount::Dimension;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::expr::Value;
use crate::syntax::lexer::Token;
use crate::syntax::message_text::sanitize_input;

impl AssertionParser<'_> {
    pub(super) fn parse_metric_assertion(&self) -> Option<AssertionKind> {
        let is_call = matches!(self.tokens.get(1), Some((Token::Symbol("("), _)));
        if is_call && self.name_at(0).is_some_and(|(word, _)| word == "recovery") {
            return self.parse_recovery();
        }
        let (metric_expr, info, next) = self.parse_metric_expr(0)?;
        let (window, next) = self.parse_window(&info, next)?;
        let (comparison, bound, bound_text) = self.parse_comparison(&info, next, self.end)?;
        Some(AssertionKind::Metric {
            expr: metric_expr,
            unit: info.unit,
            window,
            comparison,
            bound,
            bound_text,
        })
    }

    /// Parses `recovery(METRIC op EXPR) <= T`.
    fn parse_recovery(&self) -> Option<AssertionKind> {
        let (metric_expr, info, next) = self.parse_metric_expr(2)?;
        self.check_supports_window(&info, next)?;
        let mut depth = 0_usize;
        let close = self.tokens.iter().position(|(token, _)| {
            match token {
                Token::Symbol("(") => depth += 1,
                Token::Symbol(")") => depth = depth.saturating_sub(1),
                _ => return false,
            }
            depth == 0
        });
        let Some(close) = close else {
            return self.report_invalid(&self.range_at(1), "unclosed parenthesis");
        };
        let (comparison, bound, _) =
            self.parse_comparison(&info, next, self.range_at(close).start)?;
        let operator = self.range_at(close + 1);
        if !matches!(self.tokens.get(close + 1), Some((Token::Symbol("<" | "<="), _))) {
            return self.report_invalid(&operator, "expected `<=` and a duration");
        }
        Some(AssertionKind::Recovery {
            expr: metric_expr,
            comparison,
            bound,
            within: self.parse_duration(operator.end..self.end)?,
        })
    }

    /// Parses the metric expression that starts at token `first`. Also returns the metric's
    /// metadata and the index of the next token.
    fn parse_metric_expr(&self, first: usize) -> Option<(MetricExpr, MetricInfo, usize)> {
        let Some((word, word_range)) = self.name_at(first) else {
            return self.report_invalid(&self.range_at(first), "expected a metric");
        };
        let is_call = matches!(self.tokens.get(first + 1), Some((Token::Symbol("("), _)));
        let by_kind = self.vocabulary.metric(word).is_some_and(|info| info.is_filterable_by_kind);
        // The name in parentheses.
        let argument = || match (self.name_at(first + 2), self.tokens.get(first + 3)) {
            (Some(argument), Some((Token::Symbol(")"), _))) => Some(argument),
            _ => None,
        };
        let mut statistic = None;
        let mut kind = None;
        let mut metric = word;
        let mut range = word_range.clone();
        let mut next = first + 1;
        if is_call && by_kind {
            let Some((name, range)) = argument() else {
                let label = format!("expected a message kind, as in `{word}(Ack)`");
                return self.report_invalid(&self.range_at(first + 2), label);
            };
            if let Some(diagnostic) =
                self.vocabulary.unknown_message_kind_error(self.source_span(&range), name)
            {
                self.cx.report(diagnostic);
                return None;
            }
            kind = Some(name.to_owned());
            next = first + 4;
        } else if is_call {
            statistic = super::parse_statistic(word);
            if statistic.is_none() {
                return self.report_invalid(
                    &word_range,
                    "expected one of mean, min, max, p1 .. p99, p999",
                );
            }
            let Some(argument) = argument() else {
                let label = format!("expected a metric, as in `{}(METRIC)`", sanitize_input(word));
                return self.report_invalid(&self.range_at(first + 2), label);
            };
            (metric, range) = argument;
            next = first + 4;
        }
        let Some(info) = self.vocabulary.metric(metric) else {
            return self.report_not_a_metric(metric, &range, first, next);
        };
        let expr_range = word_range.start..self.range_at(next - 1).end;
        let is_scalar = info.kind == MetricKind::Scalar;
        if is_scalar == statistic.is_some() {
            let label = match info.kind {
                MetricKind::Scalar => {
                    format!("`{metric}` has only one value per run, so it takes no statistic")
                }
                MetricKind::Distribution => format!(
                    "this metric has many values per run; apply a statistic, as in `p99({metric})`"
                ),
                MetricKind::Gauge => {
                    format!("this metric is a gauge; apply a statistic, as in `max({metric})`")
                }
            };
            return self.report_invalid(&expr_range, label);
        }
        if let (MetricKind::Gauge, Some(Statistic::Percentile(_))) = (info.kind, statistic) {
            return self.report_invalid(
                &expr_range,
                format!("`{metric}` supports only min, mean and max"),
            );
        }
        let metric = info.name.to_owned();
        let metric_expr = MetricExpr { statistic, metric, kind };
        Some((metric_expr, info, next))
    }

    /// Parses an optional `after T`, `before T` or `between T and T`. Also returns the index of the
    /// next token.
    fn parse_window(&self, info: &MetricInfo, index: usize) -> Option<(TimeWindow, usize)> {
        let Some((word @ ("after" | "before" | "between"), range)) = self.name_at(index) else {
            return Some((TimeWindow::WholeRun, index));
        };
        self.check_supports_window(info, index)?;
        let is_comparison = |(token, _): &(Token<'_>, _)| {
            matches!(
                token,
                Token::Symbol(operator) if Comparison::from_symbol(operator).is_some()
            )
        };
        let offset = self.tokens[index..].iter().position(is_comparison);
        let next = offset.map_or(self.tokens.len(), |offset| index + offset);
        let rest = range.end..self.range_at(next).start;
        let window = match word {
            "after" => TimeWindow::After(self.parse_duration(rest)?),
            "before" => TimeWindow::Before(self.parse_duration(rest)?),
            _ => {
                let is_and = |(token, _): &(Token<'_>, _)| *token == Token::Name("and");
                let Some(and) = self.tokens[index..next].iter().position(is_and) else {
                    return self
                        .report_invalid(&rest, "expected two times, as in `between 5s and 10s`");
                };
                let and = self.range_at(index + and);
                let from = self.parse_duration(rest.start..and.start)?;
                let to = self.parse_duration(and.end..rest.end)?;
                if from >= to {
                    return self.report_invalid(&rest, "the earlier time must come first");
                }
                TimeWindow::Between(from, to)
            }
        };
        Some((window, next))
    }

    /// Reports an error if the metric cannot be evaluated over a time window.
    fn check_supports_window(&self, info: &MetricInfo, index: usize) -> Option<()> {
        if info.windowing == Windowing::WholeRun {
            let label = format!("`{}` is defined only for a whole run", info.name);
            return self.report_invalid(&self.range_at(index), label);
        }
        Some(())
    }

    /// Parses the comparison operator at token `index` and the threshold after it. The threshold
    /// ends at byte offset `end`.
    fn parse_comparison(
        &self,
        info: &MetricInfo,
        index: usize,
        end: usize,
    ) -> Option<(Comparison, Threshold, String)> {
        let comparison = match self.tokens.get(index) {
            Some((Token::Symbol(operator), _)) => Comparison::from_symbol(operator),
            _ => None,
        };
        let Some(comparison) = comparison else {
            return self.report_invalid(&self.range_at(index), "expected one of < <= > >= == !=");
        };
        let rest = self.range_at(index).end..end;
        let text = self.content[rest.clone()].trim().to_owned();
        if let Some((_, range)) = self.tokens[index..]
            .iter()
            .find(|(token, range)| *token == Token::Name("and") && range.start < end)
        {
            return self.report_invalid(range, "write each assertion as its own string");
        }
        let metric = info.name;
        let bound = match text.parse() {
            Ok(span) if info.unit == MetricUnit::Time => Threshold::Time(span),
            Ok(_) => {
                return self
                    .report_invalid(&rest, format!("`{metric}` is a number, not a duration"));
            }
            Err(_) => match self.cx.evaluate_part(self.raw, self.content, rest.clone())? {
                Value::Amount(_) if info.unit == MetricUnit::Time => {
                    Threshold::Time(self.evaluate_duration(rest)?)
                }
                Value::Amount(size)
                    if info.unit == MetricUnit::Size && size.dimension == Dimension::Size =>
                {
                    Threshold::Number(size.value)
                }
                Value::Amount(_) => {
                    return self
                        .report_invalid(&rest, format!("`{metric}` is a number without a unit"));
                }
                Value::Number(_) if info.unit == MetricUnit::Time => {
                    return self.report_invalid(
                        &rest,
                        format!("`{metric}` is a duration; add a unit, as in `5ms`"),
                    );
                }
                Value::Number(number) => Threshold::Number(number),
                _ => {
                    return self.report_invalid(&rest, "expected a number or a duration");
                }
            },
        };
        Some((comparison, bound, text))
    }

    /// Reports an error for `name`, which is used as a metric but is not one.
    fn report_not_a_metric<T>(
        &self,
        name: &str,
        range: &Range<usize>,
        first: usize,
        next: usize,
    ) -> Option<T> {
        let is_plain = next == first + 1;
        if let (Some(property), true) = (self.vocabulary.property(name), is_plain) {
            let suggestion = match property.kind {
                PropertyKind::Safety => format!("always {name}"),
                PropertyKind::Liveness => format!("eventually {name} within 1s"),
            };
            return self.report_invalid(range, format!("this is a property; write `{suggestion}`"));
        }
        if self.cx.params.borrow().get(name).is_some() {
            return self.report_invalid(range, "this is a parameter, not a metric");
        }
        self.cx.report(if next == 1 && self.name_at(next).is_some() {
            // With two consecutive words, the first is probably a misspelled keyword.
            let title = format!("an assertion cannot start with `{}`", sanitize_input(name));
            let diagnostic = Diagnostic::error(Code::S132, self.source_span(range), title)
                .label("expected `always`, `eventually` or `sometimes`");
            let diagnostic = diagnostic.suggest(name, ["always", "eventually", "sometimes"]);
            diagnostic
                .note(SYNTAX_NOTE)
                .note("a statistic takes its metric in parentheses, as in `p99(METRIC)`")
        } else {
            let mut names: Vec<_> = self.vocabulary.metrics.iter().map(|info| info.name).collect();
            if is_plain {
                names.extend(self.vocabulary.property_names());
            }
            let description = "not a metric, property or parameter";
            self.vocabulary
                .unknown_name_error(self.source_span(range), name, description, &names)
                .note("to check a value that a node outputs, write `node 0 outputs (FIELD: VALUE)`")
        });
        None
    }
}
