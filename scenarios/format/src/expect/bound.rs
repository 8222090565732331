//! Parses the assertions that compare a metric with a threshold.

use kernel::property::MetricUnit;

use super::metric::Usage;
use super::parser::{AssertionParser, SYNTAX_NOTE};
use super::{AssertionKind, Comparison, MetricExpr, MetricSyntax, Threshold};
use crate::syntax::amount::Dimension;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::expr::Value;
use crate::syntax::lexer::Token;
use crate::syntax::message_text::sanitize_input;

/// Replaces the metric of an assertion with underscores, so that it is one token. Its label can
/// contain characters that the lexer rejects.
pub(super) fn mask_metric(mut text: String) -> String {
    let first = text.split_whitespace().next();
    if matches!(first, Some("always" | "eventually" | "sometimes")) {
        return text;
    }
    let recovery = text.trim_start().strip_prefix("recovery");
    let inner = recovery.and_then(|rest| rest.trim_start().strip_prefix('('));
    let start = inner.map_or(0, |inner| text.len() - inner.len());
    if let Ok(metric) = MetricSyntax::parse_at(&text, start) {
        text.replace_range(metric.range(), &"_".repeat(metric.range().len()));
    }
    text
}

impl AssertionParser<'_> {
    pub(super) fn parse_metric_assertion(&self) -> Option<AssertionKind> {
        let is_call = matches!(self.tokens.get(1), Some((Token::Symbol("("), _)));
        if is_call && self.name_at(0).is_some_and(|(word, _)| word == "recovery") {
            return self.parse_recovery();
        }
        let expr = self.parse_metric_token(0)?;
        let (comparison, bound, bound_text) = self.parse_comparison(&expr, 1, self.end)?;
        Some(AssertionKind::Metric { expr, comparison, bound, bound_text })
    }

    /// Parses `recovery(METRIC op EXPR) <= T`.
    fn parse_recovery(&self) -> Option<AssertionKind> {
        let expr = self.parse_metric_token(2)?;
        self.check_supports_window(&expr.metric, &self.range_at(2))?;
        if !expr.window_suffix.is_empty() {
            let label = "`recovery` chooses its own time windows; remove this one";
            return self.report_invalid(&self.range_at(2), label);
        }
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
        let (comparison, bound, _) = self.parse_comparison(&expr, 3, self.range_at(close).start)?;
        let operator = self.range_at(close + 1);
        if !matches!(self.tokens.get(close + 1), Some((Token::Symbol("<" | "<="), _))) {
            return self.report_invalid(&operator, "expected `<=` and a duration");
        }
        Some(AssertionKind::Recovery {
            expr,
            comparison,
            bound,
            within: self.parse_duration(operator.end..self.end)?,
        })
    }

    /// Parses the metric that [`mask_metric`] has turned into the token at `index`.
    fn parse_metric_token(&self, index: usize) -> Option<MetricExpr> {
        let syntax = match MetricSyntax::parse_at(self.content, self.range_at(index).start) {
            Ok(syntax) => syntax,
            Err((range, label)) => return self.report_invalid(&range, label),
        };
        let name = &self.content[syntax.range()];
        let is_known = self.vocabulary.metric(name).is_some()
            || self.vocabulary.property(name).is_some()
            || self.cx.params.borrow().get(name).is_some();
        if index == 0 && name == syntax.name.text && !is_known && self.name_at(1).is_some() {
            // With two consecutive words, the first is probably a misspelled keyword.
            let title = format!("an assertion cannot start with `{}`", sanitize_input(name));
            let diagnostic = Diagnostic::error(Code::S132, self.source_span(&syntax.term), title)
                .label("expected `always`, `eventually` or `sometimes`")
                .suggest(name, ["always", "eventually", "sometimes"])
                .note(SYNTAX_NOTE)
                .note("a statistic takes its metric in parentheses, as in `p99(METRIC)`");
            self.cx.report(diagnostic);
            return None;
        }
        self.resolve_metric(&syntax, Usage::Bound)
    }

    /// Parses the comparison operator at token `index` and the threshold after it. The threshold
    /// ends at byte offset `end`.
    fn parse_comparison(
        &self,
        metric: &MetricExpr,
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
        let is_time = metric.metric.unit == MetricUnit::Time;
        let value = match text.parse() {
            Ok(duration) if is_time => return Some((comparison, Threshold::Time(duration), text)),
            _ => self.cx.evaluate_part(self.raw, self.content, rest.clone())?,
        };
        if let Some(label) = unit_mismatch(metric, &value) {
            return self.report_invalid(&rest, label);
        }
        let bound = if is_time {
            Threshold::Time(self.evaluate_duration(rest)?)
        } else {
            Threshold::Number(value.as_number()?)
        };
        Some((comparison, bound, text))
    }
}

/// Returns the reason why a metric cannot be compared with `value`, if there is one.
pub(crate) fn unit_mismatch(metric: &MetricExpr, value: &Value) -> Option<String> {
    let name = metric.metric.name;
    let dimension = match value {
        Value::Number(_) => None,
        Value::Amount(amount) => Some(amount.dimension),
        Value::Bool(_) | Value::Text(_) => {
            return Some("expected a number or a duration".to_owned());
        }
    };
    match (metric.metric.unit, dimension) {
        (MetricUnit::Time, Some(Dimension::Time)) | (MetricUnit::Size, Some(Dimension::Size)) => {
            None
        }
        (MetricUnit::Time, None) => {
            Some(format!("`{name}` is a duration; add a unit, as in `5ms`"))
        }
        (MetricUnit::Time, Some(_)) => Some(format!("expected a duration, found {value}")),
        (_, None) => None,
        (_, Some(Dimension::Time)) => Some(format!("`{name}` is a number, not a duration")),
        (_, Some(_)) => Some(format!("`{name}` is a number without a unit")),
    }
}
