//! Labeled metrics, such as `success_ratio(api)`. The whole text, without whitespace, is the name
//! of the metric.

use kernel::property::Metric;
use registry::ConfiguredProtocol;
use registry::metrics::{MARK_COUNT, split_label};

use crate::syntax::message_text::{join_names_or_none, sanitize_input};
use crate::{Code, Diagnostic, SourceSpan, closest_match};

/// Returns the metric `base(label)`, which has the kind and the windowing of `base`. Returns `None`
/// if `name` has no label or `base` is not a metric of the protocol.
pub(crate) fn labeled_metric(
    protocol: &ConfiguredProtocol,
    name: &str,
) -> Option<Result<Metric, UnknownLabel>> {
    let (base, label) = split_label(name);
    let label = label?.to_owned();
    let (metric, labels) = if base == MARK_COUNT.name {
        (MARK_COUNT, protocol.entry.mark_names().into_iter().map(str::to_owned).collect::<Vec<_>>())
    } else {
        let metric = protocol.entry.metrics.clone().into_iter().find(|it| it.name == base)?;
        let labels = protocol.instrumentation.labels.iter();
        (metric, labels.flat_map(|it| it.labels(base)).collect())
    };
    let base = metric.name;
    Some(if labels.contains(&label) {
        Ok(Metric { name: kernel::text::intern(name).unwrap_or_default(), ..metric })
    } else {
        Err(UnknownLabel { base, label, labels })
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
