//! Labeled metrics, such as `success_ratio(api)`. The whole text, without whitespace, is the name of the metric.

use kernel::property::Metric;
use kernel::protocol_spec::LabeledValues;
use kernel::time::SimDuration;

use super::{MetricValue, Metrics};
use crate::format::{Code, ConfiguredProtocol, Diagnostic, SourceSpan, Statistic, closest_match};
use crate::syntax::message_text::{join_names_or_none, sanitize_input};

/// The number of times that a mark was emitted. The label is the name of the mark, as in `count(election)`.
pub const MARK_COUNT: Metric = Metric::number("count", "number of times that a mark was emitted");

/// Returns the mark that a metric such as `count(election)` counts.
pub(crate) fn counted_mark(name: &str) -> Option<&str> {
    let (base, label) = split_label(name);
    label.filter(|_| base == MARK_COUNT.name)
}

/// Splits the name of a metric into its base name and its label, which is `None` for a plain name.
#[must_use]
pub fn split_label(name: &str) -> (&str, Option<&str>) {
    match name.strip_suffix(')').and_then(|rest| rest.split_once('(')) {
        Some((base, label)) => (base, Some(label)),
        None => (name, None),
    }
}

/// Returns `text` without whitespace, which is the canonical spelling of a metric.
#[must_use]
pub fn canonical_name(text: &str) -> String {
    text.split_whitespace().collect()
}

/// Returns the metric `base(label)`, which has the kind and the windowing of `base`. Returns `None` if `text` has no
/// label or `base` is not a metric of the protocol.
pub(crate) fn labeled_metric(
    protocol: &ConfiguredProtocol,
    text: &str,
) -> Option<Result<Metric, UnknownLabel>> {
    let name = canonical_name(text);
    let (base, label) = split_label(&name);
    let label = label?.to_owned();
    let (metric, labels) = if base == MARK_COUNT.name {
        (MARK_COUNT, protocol.entry.mark_names().into_iter().map(str::to_owned).collect::<Vec<_>>())
    } else {
        let metric = protocol.entry.metrics.clone().into_iter().find(|it| it.name == base)?;
        let labels = protocol.instrumentation.labels.iter();
        (metric, labels.flat_map(|it| it.labels(base)).collect())
    };
    let base = metric.name;
    Some(match labels.contains(&label) {
        true => Ok(Metric { name: kernel::text::intern(&name).unwrap_or_default(), ..metric }),
        false => Err(UnknownLabel { base, label, labels }),
    })
}

/// A label that its metric does not accept.
#[derive(Debug)]
pub(crate) struct UnknownLabel {
    base: &'static str,
    label: String,
    labels: Vec<String>,
}

impl UnknownLabel {
    /// Returns the error as a diagnostic for the metric at `span`.
    pub(crate) fn to_diagnostic(&self, span: SourceSpan) -> Diagnostic {
        let diagnostic = Diagnostic::error(Code::S130, span, self.title())
            .label("unknown label")
            .note(self.note());
        match self.suggestion() {
            Some(name) => {
                diagnostic.help(format!("did you mean `{name}`?"), vec![(span.range(), name)])
            }
            None => diagnostic,
        }
    }

    /// Returns the error as one line.
    pub(crate) fn to_message(&self) -> String {
        let help =
            self.suggestion().map_or_else(|| self.note(), |name| format!("did you mean `{name}`?"));
        format!("{} ({help})", self.title())
    }

    fn title(&self) -> String {
        format!("`{}` has no label `{}`", self.base, sanitize_input(&self.label))
    }

    fn note(&self) -> String {
        format!("labels of `{}`: {}", self.base, join_names_or_none(&self.labels))
    }

    fn suggestion(&self) -> Option<String> {
        let label = closest_match(&self.label, self.labels.iter().map(String::as_str))?;
        Some(format!("{}({label})", self.base))
    }
}

impl LabeledValues for Metrics {
    fn seconds(&self) -> f64 {
        MetricValue::Integer(self.virtual_time_ns).to_f64() / 1e9
    }

    fn started(&self, metric: &str, label: &str) -> Option<f64> {
        let totals = self.totals(&format!("{metric}({label})"))?;
        Some(MetricValue::Integer(totals.ratio.1 + totals.open + totals.abandoned.count()).to_f64())
    }

    fn value(&self, metric: &str, label: &str) -> Option<f64> {
        self.get(&format!("{metric}({label})")).map(MetricValue::to_f64)
    }

    fn percentile(&self, metric: &str, label: &str, permille: u16) -> Option<SimDuration> {
        match self.statistic(&format!("{metric}({label})"), Statistic::Percentile(permille))? {
            MetricValue::Integer(nanos) => Some(SimDuration::from_nanos(nanos)),
            _ => None,
        }
    }
}
