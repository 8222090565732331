//! Assertions: one-line conditions that are checked against a run.
//!
//! ```text
//! always P          eventually P within T          sometimes P          METRIC op EXPR
//! METRIC after T op EXPR          METRIC between T and T op EXPR          recovery(METRIC op EXPR) op T
//! node N outputs PATTERN          every node outputs PATTERN N times within T
//! ```
//!
//! Any assertion may end with `where EXPR`, which enables it only if the condition is true.
//!
//! This module defines the parsed form. `parser.rs` parses assertions, and `bound.rs` those about
//! metrics. `metric_syntax.rs` has the grammar of a metric, and `metric.rs` resolves its names.

mod bound;
pub(crate) mod labels;
mod metric;
mod metric_syntax;
mod outputs;
mod parser;
mod vocabulary;

use std::fmt;
use std::sync::Arc;

use kernel::time::SimDuration;
use registry::engine_builder::NodeScope;
use registry::metrics::{MetricInfo, MetricKind};
use registry::outputs::OutputExpectation;

use crate::syntax::source_span::SourceSpan;

pub(super) use bound::unit_mismatch;
pub use metric::MetricError;
pub(super) use metric::{parse_metric, parse_metric_text, resolve_metric};
pub use metric_syntax::{AggregateSyntax, MetricSyntax, SyntaxError};
pub(super) use parser::{Construct, parse_assertion};
pub(super) use vocabulary::AssertionVocabulary;
pub use vocabulary::CONFIDENTIALITY;

/// One assertion from `expect` or `--expect`.
#[derive(Clone, Debug, PartialEq)]
pub struct Assertion {
    /// The source location of the assertion.
    pub span: SourceSpan,
    /// The source text, without the `where` clause.
    pub text: String,
    /// The parsed assertion.
    pub kind: AssertionKind,
    /// The nodes that the assertion applies to.
    pub scope: NodeScope,
    /// The text and value of the `where` condition. The assertion is skipped if the value is false.
    pub condition: Option<(String, bool)>,
    /// The reason why this kind of run cannot check the assertion, if there is one.
    pub skip_reason: Option<&'static str>,
    /// The place in which the user stated the assertion.
    pub origin: AssertionOrigin,
    /// The deadline in the user's file, if this is the copy that a search checked with a longer one.
    pub stated_deadline: Option<SimDuration>,
}

/// The place in which an assertion was stated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AssertionOrigin {
    /// The scenario's `expect`, or its protocol.
    Scenario,
    /// `--expect`, or its equivalent in a test. A search never skips such an assertion.
    CommandLine,
}

impl Assertion {
    /// Returns true unless the `where` condition is false.
    #[must_use]
    pub fn is_enabled(&self) -> bool {
        self.skip_reason.is_none() && self.condition.as_ref().is_none_or(|(_, holds)| *holds)
    }

    /// Returns the deadline of an `eventually` assertion.
    #[must_use]
    pub const fn deadline(&self) -> Option<SimDuration> {
        match self.kind {
            AssertionKind::Eventually { within, .. } => Some(within),
            _ => None,
        }
    }

    /// Raises the deadline of an `eventually` assertion to at least `deadline`.
    pub fn extend_deadline(&mut self, deadline: SimDuration) {
        if let AssertionKind::Eventually { property, within } = &mut self.kind
            && *within < deadline
        {
            *within = deadline;
            let claim = format!("eventually {property} within {deadline}");
            self.text = self.with_scope(claim);
        }
    }

    /// Returns the text with the [stated deadline](Assertion::stated_deadline) first, if there is one.
    #[must_use]
    pub fn stated_text(&self) -> Option<String> {
        let AssertionKind::Eventually { property, within } = &self.kind else { return None };
        let stated = self.stated_deadline?;
        Some(
            self.with_scope(format!(
                "eventually {property} within {stated}, checked with {within}"
            )),
        )
    }

    fn with_scope(&self, claim: String) -> String {
        match self.text.split_once(':') {
            Some((scope, _)) => format!("{scope}: {claim}"),
            None => claim,
        }
    }
}

/// The kind of an assertion, with its operands.
#[derive(Clone, Debug, PartialEq)]
pub enum AssertionKind {
    /// A safety property, checked after every event.
    Always {
        /// The property name.
        property: String,
    },
    /// A liveness property with a deadline.
    Eventually {
        /// The property name.
        property: String,
        /// The deadline, measured from the event that creates the obligation.
        within: SimDuration,
    },
    /// A property or a mark that must be reached.
    Sometimes {
        /// The name of the property or mark.
        goal: String,
    },
    /// Outputs that match a pattern.
    Outputs(Arc<OutputExpectation>),
    /// A bound on a metric over the whole run or a time window.
    Metric {
        /// The metric to compare.
        expr: MetricExpr,
        /// The comparison operator.
        comparison: Comparison,
        /// The threshold.
        bound: Threshold,
        /// The source text of the threshold, for the report.
        bound_text: String,
    },
    /// A bound on the recovery time, which is the time from the last fault until a metric meets a
    /// condition and keeps meeting it.
    Recovery {
        /// The metric to compare.
        expr: MetricExpr,
        /// The comparison that holds once the metric has recovered.
        comparison: Comparison,
        /// The threshold.
        bound: Threshold,
        /// The maximum recovery time.
        within: SimDuration,
    },
}

/// The kind of an assertion, without its arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AssertionClass {
    /// A safety property.
    Always,
    /// A liveness property.
    Eventually,
    /// A goal that some run must reach.
    Sometimes,
    /// A result that is specific to the scenario: a bound on a metric or on its recovery time, or
    /// an output.
    Metric,
}

impl AssertionKind {
    /// Returns the kind without its arguments.
    #[must_use]
    pub const fn class(&self) -> AssertionClass {
        match self {
            AssertionKind::Always { .. } => AssertionClass::Always,
            AssertionKind::Eventually { .. } => AssertionClass::Eventually,
            AssertionKind::Sometimes { .. } => AssertionClass::Sometimes,
            AssertionKind::Outputs(_)
            | AssertionKind::Metric { .. }
            | AssertionKind::Recovery { .. } => AssertionClass::Metric,
        }
    }

    /// Returns the name of the property, mark or metric.
    #[must_use]
    pub fn subject(&self) -> &str {
        match self {
            AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
                property
            }
            AssertionKind::Sometimes { goal } => goal,
            AssertionKind::Outputs(_) => "outputs",
            AssertionKind::Metric { expr, .. } | AssertionKind::Recovery { expr, .. } => {
                expr.metric.name
            }
        }
    }

    /// Returns the metric, if the assertion is about one.
    #[must_use]
    pub const fn expr(&self) -> Option<&MetricExpr> {
        match self {
            AssertionKind::Metric { expr, .. } | AssertionKind::Recovery { expr, .. } => Some(expr),
            _ => None,
        }
    }

    /// Returns the name of the metric, if the assertion is about one.
    #[must_use]
    pub fn metric(&self) -> Option<&str> {
        self.expr().map(|expr| expr.metric.name)
    }
}

/// A metric whose names have been resolved, such as `messages(Ack)` or
/// `p99(call_latency) after 5s`. It is displayed in its canonical spelling.
#[derive(Clone, Debug, PartialEq)]
pub struct MetricExpr {
    /// The statistic to apply to the samples, as in `p99(..)`. `None` for a scalar metric.
    pub statistic: Option<Statistic>,
    /// The measured quantity. Its name includes any label.
    pub metric: MetricInfo,
    /// The message kind to count, as in `messages(Ack)`. `None` counts all kinds.
    pub kind: Option<String>,
    /// The part of the run to measure.
    pub window: TimeWindow,
    /// The spelling of the window, with a leading space. It keeps the parameters of an expression,
    /// so that a metric has one name at all points of a sweep.
    pub window_suffix: String,
}

impl MetricExpr {
    /// Returns a metric, or a statistic of it, over the whole run.
    #[must_use]
    pub const fn new(metric: MetricInfo, statistic: Option<Statistic>) -> MetricExpr {
        MetricExpr {
            statistic,
            metric,
            kind: None,
            window: TimeWindow::WholeRun,
            window_suffix: String::new(),
        }
    }

    /// Returns the same metric in another window.
    #[must_use]
    pub fn in_window(self, window: TimeWindow) -> MetricExpr {
        let window_suffix = match window {
            TimeWindow::WholeRun => String::new(),
            TimeWindow::After(from) => format!(" after {from}"),
            TimeWindow::Before(to) => format!(" before {to}"),
            TimeWindow::Between(from, to) => format!(" between {from} and {to}"),
        };
        MetricExpr { window, window_suffix, ..self }
    }

    /// Returns the statistic that the plain name of a metric stands for.
    #[must_use]
    pub const fn default_statistic(kind: MetricKind) -> Option<Statistic> {
        match kind {
            MetricKind::Scalar => None,
            MetricKind::Distribution => Some(Statistic::Mean),
            MetricKind::Gauge => Some(Statistic::Max),
        }
    }
}

impl fmt::Display for MetricExpr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.metric.name;
        match (self.statistic, &self.kind) {
            (Some(statistic), _) => write!(f, "{statistic}({name})")?,
            (None, Some(kind)) => write!(f, "{name}({kind})")?,
            (None, None) => f.write_str(name)?,
        }
        f.write_str(&self.window_suffix)
    }
}

impl fmt::Display for Statistic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Statistic::Mean => f.write_str("mean"),
            Statistic::Min => f.write_str("min"),
            Statistic::Max => f.write_str("max"),
            Statistic::Percentile(thousandths) if thousandths % 10 == 0 => {
                write!(f, "p{}", thousandths / 10)
            }
            Statistic::Percentile(thousandths) => write!(f, "p{thousandths}"),
        }
    }
}

/// A time window within a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeWindow {
    /// The whole run.
    WholeRun,
    /// From the given time to the end of the run.
    After(SimDuration),
    /// From the start of the run to the given time.
    Before(SimDuration),
    /// From the first time to the second.
    Between(SimDuration, SimDuration),
}

impl TimeWindow {
    /// Returns the start and end of the window. A bound is `None` if the window extends to the
    /// start or end of the run.
    #[must_use]
    pub const fn bounds(self) -> [Option<SimDuration>; 2] {
        match self {
            TimeWindow::WholeRun => [None, None],
            TimeWindow::After(from) => [Some(from), None],
            TimeWindow::Before(to) => [None, Some(to)],
            TimeWindow::Between(from, to) => [Some(from), Some(to)],
        }
    }
}

/// A statistic over the samples of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statistic {
    /// The mean.
    Mean,
    /// The minimum.
    Min,
    /// The maximum.
    Max,
    /// A nearest-rank percentile, in thousandths: `p50` is 500 and `p999` is 999.
    Percentile(u16),
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// `<`
    Less,
    /// `<=`
    AtMost,
    /// `>`
    Greater,
    /// `>=`
    AtLeast,
    /// `==`
    Equal,
    /// `!=`
    NotEqual,
}

impl Comparison {
    /// Returns the operator's symbol.
    #[must_use]
    pub fn symbol(self) -> &'static str {
        match self {
            Comparison::Less => "<",
            Comparison::AtMost => "<=",
            Comparison::Greater => ">",
            Comparison::AtLeast => ">=",
            Comparison::Equal => "==",
            Comparison::NotEqual => "!=",
        }
    }

    pub(crate) fn from_symbol(symbol: &str) -> Option<Comparison> {
        use Comparison::{AtLeast, AtMost, Equal, Greater, Less, NotEqual};
        [Less, AtMost, Greater, AtLeast, Equal, NotEqual]
            .into_iter()
            .find(|comparison| comparison.symbol() == symbol)
    }

    /// Returns whether `left op right` holds.
    #[must_use]
    pub fn holds<T: PartialOrd>(self, left: &T, right: &T) -> bool {
        match self {
            Comparison::Less => left < right,
            Comparison::AtMost => left <= right,
            Comparison::Greater => left > right,
            Comparison::AtLeast => left >= right,
            Comparison::Equal => left == right,
            Comparison::NotEqual => left != right,
        }
    }
}

/// The value that a metric is compared with.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Threshold {
    /// A number.
    Number(f64),
    /// A duration.
    Time(SimDuration),
}

/// Parses the name of a statistic, such as `mean` or `p99`.
pub(crate) fn parse_statistic(name: &str) -> Option<Statistic> {
    match name {
        "mean" => Some(Statistic::Mean),
        "min" => Some(Statistic::Min),
        "max" => Some(Statistic::Max),
        _ => {
            let percent: u16 = name.strip_prefix('p')?.parse().ok()?;
            match percent {
                1..=99 => Some(Statistic::Percentile(percent * 10)),
                999 => Some(Statistic::Percentile(999)),
                _ => None,
            }
        }
    }
}
