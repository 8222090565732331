//! Parses metric assertions: the metric expression, the time window and the comparison.

use super::parser::{AssertionParser, FORMS};
use super::{AssertionKind, Comparison, MetricExpr, Statistic, Threshold, TimeWindow};
use crate::format::entry::{MetricInfo, MetricKind, MetricUnit};
use crate::reader::amount::Dimension;
use crate::reader::diagnostic::{Code, Diagnostic};
use crate::reader::expr::Value;
use crate::reader::lexemes::Token;
use crate::reader::words::shown;
use sim_core::kernel::property::{PropertyKind, Windowing};
use std::ops::Range;

impl<'a> AssertionParser<'a> {
    pub(super) fn metric(&self) -> Option<AssertionKind> {
        let is_call = matches!(self.tokens.get(1), Some((Token::Sign("("), _)));
        if is_call && self.name(0).is_some_and(|(word, _)| word == "recovery") {
            return self.recovery();
        }
        let (term, info, next) = self.term(0)?;
        let (window, next) = self.window(info, next)?;
        let (comparison, bound, bound_text) = self.comparison(info, next, self.end)?;
        Some(AssertionKind::Metric {
            term,
            window,
            comparison,
            bound,
            bound_text,
        })
    }

    /// Parses `recovery(METRIC op EXPR) <= T`.
    fn recovery(&self) -> Option<AssertionKind> {
        let (term, info, next) = self.term(2)?;
        self.check_supports_window(info, next)?;
        let mut depth = 0_usize;
        let close = self.tokens.iter().position(|(token, _)| {
            match token {
                Token::Sign("(") => depth += 1,
                Token::Sign(")") => depth = depth.saturating_sub(1),
                _ => return false,
            }
            depth == 0
        });
        let Some(close) = close else {
            return self.malformed(&self.range(1), "unclosed parenthesis");
        };
        let (comparison, bound, _) = self.comparison(info, next, self.range(close).start)?;
        let sign = self.range(close + 1);
        if !matches!(
            self.tokens.get(close + 1),
            Some((Token::Sign("<" | "<="), _))
        ) {
            return self.malformed(&sign, "expected `<=` and a duration");
        }
        Some(AssertionKind::Recovery {
            term,
            comparison,
            bound,
            within: self.duration(sign.end..self.end)?,
        })
    }

    /// Parses the metric expression that starts at token `first`. Also returns the metric's metadata and the index of
    /// the next token.
    fn term(&self, first: usize) -> Option<(MetricExpr, &'a MetricInfo, usize)> {
        let Some((word, word_range)) = self.name(first) else {
            return self.malformed(&self.range(first), "expected a metric");
        };
        let is_call = matches!(self.tokens.get(first + 1), Some((Token::Sign("("), _)));
        let by_kind = self
            .vocabulary
            .metric(word)
            .is_some_and(|info| info.by_kind);
        // The name in parentheses.
        let inner = || match (self.name(first + 2), self.tokens.get(first + 3)) {
            (Some(inner), Some((Token::Sign(")"), _))) => Some(inner),
            _ => None,
        };
        let (mut statistic, mut kind) = (None, None);
        let (mut metric, mut range, mut next) = (word, word_range.clone(), first + 1);
        if is_call && by_kind {
            let Some((name, range)) = inner() else {
                let label = format!("expected a message kind, as in `{word}(Ack)`");
                return self.malformed(&self.range(first + 2), label);
            };
            if let Some(diagnostic) = self
                .vocabulary
                .unknown_message_kind(self.source_span(&range), name)
            {
                self.cx.report(diagnostic);
                return None;
            }
            (kind, next) = (Some(name.to_owned()), first + 4);
        } else if is_call {
            statistic = super::statistic(word);
            if statistic.is_none() {
                return self.malformed(
                    &word_range,
                    "expected one of mean, min, max, p1 .. p99, p999",
                );
            }
            let Some(inner) = inner() else {
                let label = format!("expected a metric, as in `{}(METRIC)`", shown(word));
                return self.malformed(&self.range(first + 2), label);
            };
            ((metric, range), next) = (inner, first + 4);
        }
        let Some(info) = self.vocabulary.metric(metric) else {
            return self.report_not_a_metric(metric, &range, first, next);
        };
        let whole = word_range.start..self.range(next - 1).end;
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
            return self.malformed(&whole, label);
        }
        if let (MetricKind::Gauge, Some(Statistic::Percentile(_))) = (info.kind, statistic) {
            return self.malformed(
                &whole,
                format!("`{metric}` supports only min, mean and max"),
            );
        }
        let metric = metric.to_owned();
        let term = MetricExpr {
            statistic,
            metric,
            kind,
        };
        Some((term, info, next))
    }

    /// Parses an optional `after T`, `before T` or `between T and T`. Also returns the index of the next token.
    fn window(&self, info: &MetricInfo, at: usize) -> Option<(TimeWindow, usize)> {
        let Some((word @ ("after" | "before" | "between"), range)) = self.name(at) else {
            return Some((TimeWindow::Whole, at));
        };
        self.check_supports_window(info, at)?;
        let is_sign = |(token, _): &(Token<'_>, _)| matches!(token, Token::Sign(sign) if Comparison::from_symbol(sign).is_some());
        let offset = self.tokens[at..].iter().position(is_sign);
        let next = offset.map_or(self.tokens.len(), |offset| at + offset);
        let rest = range.end..self.range(next).start;
        let window = match word {
            "after" => TimeWindow::After(self.duration(rest)?),
            "before" => TimeWindow::Before(self.duration(rest)?),
            _ => {
                let is_and = |(token, _): &(Token<'_>, _)| *token == Token::Name("and");
                let Some(and) = self.tokens[at..next].iter().position(is_and) else {
                    return self.malformed(&rest, "expected two times, as in `between 5s and 10s`");
                };
                let and = self.range(at + and);
                let (from, to) = (
                    self.duration(rest.start..and.start)?,
                    self.duration(and.end..rest.end)?,
                );
                if from >= to {
                    return self.malformed(&rest, "the earlier time must come first");
                }
                TimeWindow::Between(from, to)
            }
        };
        Some((window, next))
    }

    /// Reports an error if the metric cannot be evaluated over a time window.
    fn check_supports_window(&self, info: &MetricInfo, at: usize) -> Option<()> {
        if info.course == Windowing::WholeRun {
            let label = format!("`{}` is defined only for a whole run", info.name);
            return self.malformed(&self.range(at), label);
        }
        Some(())
    }

    /// Parses the comparison operator at token `at`, and the threshold that follows it up to byte `end`.
    fn comparison(
        &self,
        info: &MetricInfo,
        at: usize,
        end: usize,
    ) -> Option<(Comparison, Threshold, String)> {
        let comparison = match self.tokens.get(at) {
            Some((Token::Sign(sign), _)) => Comparison::from_symbol(sign),
            _ => None,
        };
        let Some(comparison) = comparison else {
            return self.malformed(&self.range(at), "expected one of < <= > >= == !=");
        };
        let rest = self.range(at).end..end;
        let text = self.content[rest.clone()].trim().to_owned();
        let metric = info.name;
        let bound = match text.parse() {
            Ok(span) if info.unit == MetricUnit::Time => Threshold::Time(span),
            Ok(_) => {
                return self.malformed(&rest, format!("`{metric}` is a number, not a duration"));
            }
            Err(_) => match self
                .cx
                .evaluate_part(self.raw, self.content, rest.clone())?
            {
                Value::Amount(_) if info.unit == MetricUnit::Time => {
                    Threshold::Time(self.evaluate_duration(rest)?)
                }
                Value::Amount(size)
                    if info.unit == MetricUnit::Size && size.dimension == Dimension::Size =>
                {
                    Threshold::Number(size.value)
                }
                Value::Amount(_) => {
                    return self.malformed(&rest, format!("`{metric}` is a number without a unit"));
                }
                Value::Number(_) if info.unit == MetricUnit::Time => {
                    return self.malformed(
                        &rest,
                        format!("`{metric}` is a duration; add a unit, as in `5ms`"),
                    );
                }
                Value::Number(number) => Threshold::Number(number),
                _ => {
                    return self.malformed(&rest, "expected a number or a duration");
                }
            },
        };
        Some((comparison, bound, text))
    }

    /// Reports that `name` appears where a metric is expected but is not a metric.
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
            return self.malformed(range, format!("this is a property; write `{suggestion}`"));
        }
        if self.cx.params.borrow().get(name).is_some() {
            return self.malformed(range, "this is a parameter, not a metric");
        }
        self.cx.report(if next == 1 && self.name(next).is_some() {
            // With two consecutive words, the first is probably a misspelled keyword.
            let title = format!("an assertion cannot start with `{}`", shown(name));
            let diagnostic = Diagnostic::error(Code::S132, self.source_span(range), title)
                .label("expected `always`, `eventually` or `sometimes`");
            let diagnostic = diagnostic.suggest(name, ["always", "eventually", "sometimes"]);
            diagnostic.note(FORMS)
        } else {
            let mut names: Vec<_> = self
                .vocabulary
                .metrics
                .iter()
                .map(|info| info.name)
                .collect();
            if is_plain {
                names.extend(self.vocabulary.property_names());
            }
            let description = "not a metric, property or parameter";
            self.vocabulary
                .unknown(self.source_span(range), name, description, &names)
        });
        None
    }
}
