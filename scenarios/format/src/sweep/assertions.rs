//! Assertions over a whole sweep.
//!
//! ```text
//! exponent(METRIC, PARAMETER) in A..=B           mean(METRIC) op EXPR          p05(METRIC) op EXPR
//! ```
//!
//! `METRIC` is a per-run metric, such as `messages` or `p99(call_latency) after 5s`. The statistics
//! `mean`, `min`, `max`, `p1` to `p99` and `p999` aggregate the runs of one point, and the
//! assertion is checked at every point. Any assertion may end with `where EXPR`, a condition on the
//! parameters of the point.

use std::ops::Range;

use kernel::time::SimDuration;

use crate::expect::{Comparison, MetricSyntax, Statistic, SyntaxError, parse_statistic};
use crate::syntax::expr::{self, ExprError, Lookup, Value};
use crate::syntax::lexer::{Token, is_identifier, tokenize};

/// One assertion in `sweep.expect`.
#[derive(Clone, Debug, PartialEq)]
pub struct SweepAssertion {
    /// The source text.
    pub text: String,
    /// The parsed assertion.
    pub kind: SweepAssertionKind,
    /// The expression after `where`, if any.
    pub condition: Option<String>,
}

/// The kind of a sweep assertion, with its operands.
#[derive(Clone, Debug, PartialEq)]
pub enum SweepAssertionKind {
    /// A bound on how fast a metric grows as a parameter increases. The exponent is the slope of a
    /// line fitted to the metric's means on a log-log scale.
    Exponent {
        /// The dependent metric.
        metric: MetricSyntax,
        /// The independent parameter.
        param: String,
        /// The lower bound on the exponent, as an expression.
        low: String,
        /// The upper bound on the exponent, as an expression.
        high: String,
    },
    /// A bound on a statistic over the runs of each point.
    Statistic {
        /// The statistic that aggregates the runs.
        statistic: Statistic,
        /// The per-run metric.
        metric: MetricSyntax,
        /// The comparison operator.
        comparison: Comparison,
        /// The threshold: a duration, or an expression over the parameters of the point.
        bound: String,
    },
}

impl SweepAssertion {
    /// Returns the metric that the assertion checks.
    #[must_use]
    pub const fn metric(&self) -> &MetricSyntax {
        match &self.kind {
            SweepAssertionKind::Exponent { metric, .. }
            | SweepAssertionKind::Statistic { metric, .. } => metric,
        }
    }

    /// Parses a sweep assertion.
    ///
    /// # Errors
    /// Returns the byte range of the error and a message.
    pub fn parse(text: &str) -> Result<SweepAssertion, SyntaxError> {
        let convert_error = |error| match error {
            ExprError::Invalid(range, message) => (range, message),
            ExprError::UnknownName(range, name) => (range, format!("unknown name `{name}`")),
            ExprError::AlreadyReported => (0..text.len(), String::new()),
        };
        let start = text.find('(').map_or(text.len(), |at| at + 1);
        let metric = match MetricSyntax::parse_at(text, start) {
            Err(_) if !text.contains('(') => {
                let label = "expected `exponent` or a statistic, followed by `(`";
                return Err((0..text.len(), label.to_owned()));
            }
            metric => metric?,
        };
        // The expression lexer can tokenize neither a label nor `1.9..2.1`.
        let mut masked = text.to_owned();
        masked.replace_range(metric.range(), &"_".repeat(metric.range().len()));
        let masked = masked.replace("..=", "   ").replace("..", "  ");
        let tokens = tokenize(&masked).map_err(convert_error)?;
        let where_range = tokens
            .iter()
            .find(|(token, _)| *token == Token::Name("where"))
            .map(|(_, range)| range.clone());
        let end = where_range.as_ref().map_or(text.len(), |word| word.start);
        let condition = where_range.map(|word| text[word.end..].trim().to_owned());
        let tokens = tokens
            .iter()
            .filter(|(_, range)| range.end <= end)
            .map(|(_, range)| (&text[range.clone()], range.clone()))
            .collect();
        let mut parser = SweepAssertionParser { text, end, tokens, position: 0 };
        let kind = parser.parse_assertion(metric)?;
        Ok(SweepAssertion { text: text.trim().to_owned(), kind, condition })
    }
}

struct SweepAssertionParser<'t> {
    text: &'t str,
    end: usize,
    tokens: Vec<(&'t str, Range<usize>)>,
    position: usize,
}

type ParseResult<T> = Result<T, SyntaxError>;

impl<'t> SweepAssertionParser<'t> {
    fn next(&mut self, expected: &str) -> ParseResult<(&'t str, Range<usize>)> {
        let token = self.tokens.get(self.position).cloned();
        self.position += 1;
        token.ok_or_else(|| (self.end..self.end, format!("expected {expected}")))
    }

    fn expect(&mut self, symbol: &str) -> ParseResult<()> {
        match self.next(&format!("`{symbol}`"))? {
            (token, _) if token == symbol => Ok(()),
            (_, range) => Err((range, format!("expected `{symbol}`"))),
        }
    }

    fn parse_name(&mut self, expected: &str) -> ParseResult<&'t str> {
        match self.next(expected)? {
            (name, _) if is_identifier(name) => Ok(name),
            (_, range) => Err((range, format!("expected {expected}"))),
        }
    }

    fn parse_assertion(&mut self, metric: MetricSyntax) -> ParseResult<SweepAssertionKind> {
        let (word, range) = self.next("`exponent` or a statistic")?;
        self.expect("(")?;
        self.next("a metric")?;
        if word == "exponent" {
            self.expect(",")?;
            let param = self.parse_name("a parameter")?.to_owned();
            self.expect(")")?;
            self.expect("in")?;
            let start = self.tokens[self.position - 1].1.end;
            let rest = &self.text[start..self.end];
            let Some((low, high)) = rest.split_once("..=") else {
                return Err((start..self.end, "expected a range such as `1.9..=2.1`".to_owned()));
            };
            return Ok(SweepAssertionKind::Exponent {
                metric,
                param,
                low: low.trim().to_owned(),
                high: high.trim().to_owned(),
            });
        }
        let Some(statistic) = parse_statistic(word) else {
            let message = "expected one of exponent, mean, min, max, p1 .. p99, p999".to_owned();
            return Err((range, message));
        };
        self.expect(")")?;
        let (symbol, range) = self.next("one of < <= > >= == !=")?;
        let Some(comparison) = Comparison::from_symbol(symbol) else {
            return Err((range, "expected one of < <= > >= == !=".to_owned()));
        };
        let bound = self.text[range.end..self.end].trim().to_owned();
        if bound.is_empty() {
            return Err((self.end..self.end, "expected a value to compare with".to_owned()));
        }
        Ok(SweepAssertionKind::Statistic { statistic, metric, comparison, bound })
    }
}

/// Evaluates a threshold to a number, with durations in nanoseconds. `resolve` looks up the names
/// in the expression.
#[must_use]
#[expect(
    clippy::cast_precision_loss,
    reason = "handwritten thresholds do not need 64-bit precision"
)]
pub fn evaluate_threshold(text: &str, resolve: &dyn Fn(&str) -> Option<Value>) -> Option<f64> {
    if let Ok(span) = text.parse::<SimDuration>() {
        return Some(span.as_nanos() as f64);
    }
    evaluate_expression(text, resolve)?.as_number()
}

/// Evaluates an expression. `resolve` looks up the names in the expression.
#[must_use]
pub fn evaluate_expression(text: &str, resolve: &dyn Fn(&str) -> Option<Value>) -> Option<Value> {
    let mut lookup = |name: &str| resolve(name).map_or(Lookup::Unknown, Lookup::Value);
    expr::evaluate(text, &mut lookup).ok()
}
