//! The locations of top-level fields, for diagnostics after parsing.

use crate::syntax::fields::Fields;
use crate::syntax::source_span::SourceSpan;

/// The source locations of selected scenario fields. `None` means that the field was omitted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FieldSpans {
    /// The location of `protocol` or of its override.
    pub protocol: Option<SourceSpan>,
    /// The location of `links`.
    pub links: Option<SourceSpan>,
    /// The location of `network.loss`.
    pub loss: Option<SourceSpan>,
    /// The location of `network.duplicate`.
    pub duplicate: Option<SourceSpan>,
    /// The location of `network.corrupt`.
    pub corrupt: Option<SourceSpan>,
    /// The location of `network.late`.
    pub late: Option<SourceSpan>,
    /// The location of `interleaving`.
    pub interleaving: Option<SourceSpan>,
    /// The location of `stop.at`.
    pub stop_at: Option<SourceSpan>,
}

impl FieldSpans {
    /// Locates the top-level fields. The parsers of `network` and `stop` add their own.
    pub(crate) fn of_top_level(f: &Fields<'_>, protocol_field: &str) -> FieldSpans {
        FieldSpans {
            protocol: f.span_if_present(protocol_field),
            links: f.span_if_present("links"),
            interleaving: f.span_if_present("interleaving"),
            ..FieldSpans::default()
        }
    }
}
