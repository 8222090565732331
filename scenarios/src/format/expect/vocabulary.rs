//! Resolves the names in assertions, and builds the diagnostics for unknown names.

use crate::format::entry::{ConfiguredProtocol, MetricInfo};
use crate::metrics;
use crate::reader::context::Context;
use crate::reader::diagnostic::{Code, Diagnostic};
use crate::reader::source_span::SourceSpan;
use crate::reader::words::{listed, shown};
use sim_core::kernel::property::{PropertyInfo, Quiescence};

/// The properties, metrics, marks and message kinds that assertions about one protocol can refer to.
pub(in crate::format) struct AssertionVocabulary {
    protocol: &'static str,
    properties: Vec<PropertyInfo>,
    pub(super) metrics: Vec<MetricInfo>,
    pub(super) marks: Vec<&'static str>,
    /// The properties that are invariants over process states.
    pub(super) invariants: Vec<&'static str>,
    /// The properties whose violations cannot be attributed to a single process.
    pub(super) cross_node: &'static [&'static str],
    /// The message kinds, if they are known.
    kinds: Option<Vec<&'static str>>,
}

impl AssertionVocabulary {
    pub(in crate::format) fn new(
        protocol: &'static str,
        configured: &dyn ConfiguredProtocol,
    ) -> AssertionVocabulary {
        let mut properties = configured.properties();
        if properties
            .iter()
            .all(|property| property.name != Quiescence::INFO.name)
        {
            properties.push(Quiescence::INFO);
        }
        AssertionVocabulary {
            protocol,
            properties,
            metrics: metrics::all(configured.metrics()).collect(),
            marks: configured.marks(),
            invariants: configured.invariants(),
            cross_node: configured.cross_node_properties(),
            kinds: configured.message_kinds(),
        }
    }

    pub(in crate::format) fn metric(&self, name: &str) -> Option<&MetricInfo> {
        self.metrics.iter().find(|info| info.name == name)
    }

    pub(super) fn property(&self, name: &str) -> Option<&PropertyInfo> {
        self.properties
            .iter()
            .find(|property| property.name == name)
    }

    pub(super) fn property_names(&self) -> impl Iterator<Item = &'static str> {
        self.properties.iter().map(|property| property.name)
    }

    /// Builds the error for a name that is unknown or of the wrong kind, with a note that lists the valid `candidates`.
    pub(super) fn unknown(
        &self,
        span: SourceSpan,
        name: &str,
        description: &str,
        candidates: &[&'static str],
    ) -> Diagnostic {
        let available = format!("available for {}: {}", self.protocol, listed(candidates));
        let diagnostic = Self::unknown_among(span, name, description, candidates).note(available);
        if name != "deliveries" || !candidates.contains(&"indications") {
            return diagnostic;
        }
        let edits = vec![(diagnostic.place.range(), "indications".to_owned())];
        diagnostic.help(
            "this protocol has indications other than deliveries; use `indications` to count all of them",
            edits,
        )
    }

    /// Builds the error for an unknown name, without listing the candidates.
    pub(super) fn unknown_among(
        span: SourceSpan,
        name: &str,
        description: &str,
        candidates: &[&'static str],
    ) -> Diagnostic {
        let title = format!("`{}` is {description}", shown(name));
        let diagnostic = Diagnostic::error(Code::S130, span, title).label("not valid here");
        diagnostic.suggest(name, candidates.iter().copied())
    }

    /// Returns an error if the protocol and its links never send this kind of message, because the count would always
    /// be zero.
    pub(super) fn unknown_message_kind(&self, span: SourceSpan, name: &str) -> Option<Diagnostic> {
        let kinds = self.kinds.as_ref()?;
        (!kinds.contains(&name)).then(|| {
            let sent = format!(
                "{} and its links send: {}",
                self.protocol,
                listed(kinds.iter().copied())
            );
            Self::unknown_among(span, name, "not a message kind", kinds).note(sent)
        })
    }

    /// Builds the error for an unknown metric in a sweep.
    pub(in crate::format) fn unknown_metric(&self, span: SourceSpan, name: &str) -> Diagnostic {
        let names: Vec<_> = self.metrics.iter().map(|info| info.name).collect();
        self.unknown(span, name, "not a metric", &names)
    }

    /// Builds the error for an unknown metric whose source location includes the surrounding quotes.
    pub(in crate::format) fn unknown_quoted_metric(
        &self,
        span: SourceSpan,
        name: &str,
    ) -> Diagnostic {
        self.unknown_metric(span, name).in_quotes()
    }

    /// Reports an error if `name`, a string in `expect_violation`, is not a property.
    pub(in crate::format) fn check_property(&self, cx: &Context<'_>, span: SourceSpan, name: &str) {
        if self.property(name).is_none() {
            let names: Vec<_> = self.property_names().collect();
            let diagnostic = self.unknown(span, name, "not a property", &names);
            cx.report(diagnostic.in_quotes());
        }
    }
}
