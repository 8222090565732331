//! Resolves the names in assertions, and builds the diagnostics for unknown names.

use kernel::property::{PropertyInfo, Quiescence};
use registry::metrics::MetricInfo;
use registry::{ConfiguredProtocol, metrics};

use crate::expect::labels::labeled_metric;
use crate::syntax::context::Context;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::message_text::{join_names, sanitize_input};
use crate::syntax::source_span::SourceSpan;

/// The name and description of the `confidentiality` property, which every protocol has.
pub const CONFIDENTIALITY: PropertyInfo = PropertyInfo::new(
    "confidentiality",
    kernel::property::PropertyKind::Safety,
    "An eavesdropper without keys cannot read any message that it captures.",
);

/// The names that assertions can use with one protocol: its properties, metrics, marks and message
/// kinds.
pub(crate) struct AssertionVocabulary<'p> {
    pub(crate) configured: &'p ConfiguredProtocol,
    protocol: &'static str,
    properties: Vec<PropertyInfo>,
    pub(super) metrics: Vec<MetricInfo>,
    pub(super) marks: Vec<&'static str>,
    /// The properties that do not observe the port: invariants over process states, and
    /// `confidentiality`.
    pub(super) invariants: Vec<&'static str>,
    /// The message kinds, if they are known.
    message_kinds: Option<Vec<&'static str>>,
}

impl<'p> AssertionVocabulary<'p> {
    pub(crate) fn new(
        protocol: &'static str,
        configured: &'p ConfiguredProtocol,
    ) -> AssertionVocabulary<'p> {
        let mut properties = configured.entry.properties.clone();
        if properties.iter().all(|property| property.name != Quiescence::INFO.name) {
            properties.push(Quiescence::INFO);
        }
        let mut invariants = configured.entry.invariants.clone();
        if properties.iter().all(|it| it.name != CONFIDENTIALITY.name) {
            properties.push(CONFIDENTIALITY);
            invariants.push(CONFIDENTIALITY.name);
        }
        let is_measurable = |metric: &MetricInfo| {
            metric.name != metrics::MEMORY.name || configured.nodes.has_comparable_states()
        };
        let metrics = metrics::available_metrics(configured.entry.metrics.clone());
        AssertionVocabulary {
            configured,
            protocol,
            properties,
            metrics: metrics.filter(is_measurable).collect(),
            marks: configured.entry.mark_names(),
            invariants,
            message_kinds: configured.entry.message_kinds(),
        }
    }

    /// Returns the metric `name`, which may have a label.
    pub(crate) fn metric(&self, name: &str) -> Option<MetricInfo> {
        let plain = self.metrics.iter().find(|info| info.name == name).copied();
        plain.or_else(|| Some(labeled_metric(self.configured, name)?.ok()?.into()))
    }

    /// Returns whether the metric `name` accepts any label.
    pub(super) fn has_labels(&self, name: &str) -> bool {
        let labels = self.configured.instrumentation.labels.as_ref();
        name == metrics::MARK_COUNT.name || labels.is_some_and(|it| !it.labels(name).is_empty())
    }

    pub(super) fn property(&self, name: &str) -> Option<&PropertyInfo> {
        self.properties.iter().find(|property| property.name == name)
    }

    pub(super) fn property_names(&self) -> impl Iterator<Item = &'static str> {
        self.properties.iter().map(|property| property.name)
    }

    /// Builds the error for a name that is unknown or of the wrong kind, with a note that lists the
    /// valid `candidates`.
    pub(super) fn unknown_name_error(
        &self,
        span: SourceSpan,
        name: &str,
        description: &str,
        candidates: &[&'static str],
    ) -> Diagnostic {
        if let Some(Err(error)) = labeled_metric(self.configured, name) {
            return error.to_diagnostic(span);
        }
        // The list may be truncated, so it starts with the names that contain the unknown one and
        // those of the protocol.
        let mut listed = candidates.to_vec();
        listed.sort_by_key(|candidate| (!candidate.contains(name), metrics::is_builtin(candidate)));
        let available = format!(
            "available for {0}: {1}   (`stormglass explain {0}`)",
            self.protocol,
            join_names(listed)
        );
        let diagnostic = Self::unknown_name_error_without_note(span, name, description, candidates)
            .note(available);
        if name == metrics::MEMORY.name && self.metric(name).is_none() {
            let help = "the size of opaque state is unknown; report it with a gauge instead";
            return diagnostic.help(help, Vec::new());
        }
        if let Some(mean) = candidates.iter().find(|it| it.starts_with(&format!("{name}_per_"))) {
            let edits = vec![(span.range(), (*mean).to_owned())];
            return diagnostic.help(format!("did you mean `{mean}`?"), edits);
        }
        if name != "deliveries" || !candidates.contains(&"indications") {
            return diagnostic;
        }
        let edits = vec![(diagnostic.span.range(), "indications".to_owned())];
        diagnostic.help(
            "this protocol has indications other than deliveries; use `indications` to count all \
             of them",
            edits,
        )
    }

    /// Builds the error for an unknown name, without listing the candidates.
    pub(super) fn unknown_name_error_without_note(
        span: SourceSpan,
        name: &str,
        description: &str,
        candidates: &[&'static str],
    ) -> Diagnostic {
        let title = format!("`{}` is {description}", sanitize_input(name));
        let diagnostic = Diagnostic::error(Code::S130, span, title).label("not valid here");
        diagnostic.suggest(name, candidates.iter().copied())
    }

    /// Returns an error if neither the protocol nor its links send messages of the kind `name`. An
    /// assertion that counted such messages would always see zero.
    pub(super) fn unknown_message_kind_error(
        &self,
        span: SourceSpan,
        name: &str,
    ) -> Option<Diagnostic> {
        let kinds = self.message_kinds.as_ref()?;
        (!kinds.contains(&name)).then(|| {
            let note = format!(
                "{} and its links send: {}",
                self.protocol,
                join_names(kinds.iter().copied())
            );
            Self::unknown_name_error_without_note(span, name, "not a message kind", kinds)
                .note(note)
        })
    }

    /// Reports an error if `name`, a string in `expect_violation`, is not a property.
    pub(crate) fn check_property(&self, cx: &Context<'_>, span: SourceSpan, name: &str) {
        if self.property(name).is_none() {
            let names: Vec<_> = self.property_names().collect();
            let diagnostic = self.unknown_name_error(span, name, "not a property", &names);
            cx.report(diagnostic.quote_suggestion());
        }
    }
}
