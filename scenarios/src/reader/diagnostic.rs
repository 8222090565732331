//! Structured errors and warnings about a scenario.

pub use super::codes::Code;
use super::source_span::SourceSpan;
use super::words::similar;
use std::ops::Range;

/// The severity of a diagnostic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The scenario cannot be run.
    Error,
    /// The scenario can be run, but probably does not behave as intended.
    Warning,
}

impl Severity {
    /// Returns the severity as a lowercase word.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Severity::Error => "error",
            Severity::Warning => "warning",
        }
    }
}

/// Edits to one source, as byte ranges and their replacements.
pub type Edits = Vec<(Range<usize>, String)>;

/// An error or warning with its location and a suggested fix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// Error or warning.
    pub severity: Severity,
    /// The diagnostic code.
    pub code: Code,
    /// One-line message without a final period.
    pub title: String,
    /// The primary span.
    pub place: SourceSpan,
    /// The label shown at the primary span.
    pub label: String,
    /// Secondary spans and their labels.
    pub also: Vec<(SourceSpan, String)>,
    /// A help message, with suggested edits to the source of `place`.
    pub help: Option<(String, Edits)>,
    /// Additional notes.
    pub notes: Vec<String>,
}

impl Diagnostic {
    /// Creates an error with no label, help or notes.
    #[must_use]
    pub fn error(code: Code, place: SourceSpan, title: impl Into<String>) -> Diagnostic {
        let (label, also, notes) = (String::new(), Vec::new(), Vec::new());
        Diagnostic {
            severity: Severity::Error,
            code,
            title: title.into(),
            place,
            label,
            also,
            help: None,
            notes,
        }
    }

    /// Creates a warning with no label, help or notes.
    #[must_use]
    pub fn warning(code: Code, place: SourceSpan, title: impl Into<String>) -> Diagnostic {
        Diagnostic {
            severity: Severity::Warning,
            ..Diagnostic::error(code, place, title)
        }
    }

    /// Creates an error for `what`, which is specified at `first` and again at `place`.
    pub(crate) fn twice(what: &str, place: SourceSpan, first: SourceSpan) -> Diagnostic {
        Diagnostic::error(Code::S106, place, format!("{what} is specified twice"))
            .label("duplicate")
            .also(first, "first specified here")
    }

    /// Suggests replacing `name` with the most similar of `names`, if there is a close match.
    pub(crate) fn suggest<'a>(
        self,
        name: &str,
        names: impl IntoIterator<Item = &'a str>,
    ) -> Diagnostic {
        match similar(name, names) {
            Some(near) => {
                let edits = vec![(self.place.range(), near.to_owned())];
                self.help(format!("did you mean `{near}`?"), edits)
            }
            None => self,
        }
    }

    /// Quotes the suggested replacement, for a span that covers a string including its quotes.
    pub(crate) fn in_quotes(mut self) -> Diagnostic {
        for (_, near) in self.help.iter_mut().flat_map(|(_, edits)| edits) {
            *near = format!("\"{near}\"");
        }
        self
    }

    /// Sets the label of the primary span.
    #[must_use]
    pub fn label(mut self, label: impl Into<String>) -> Diagnostic {
        self.label = label.into();
        self
    }

    /// Adds a secondary span.
    #[must_use]
    pub fn also(mut self, place: SourceSpan, label: impl Into<String>) -> Diagnostic {
        self.also.push((place, label.into()));
        self
    }

    /// Sets the help message. `edits` may be empty.
    #[must_use]
    pub fn help(mut self, help: impl Into<String>, edits: Edits) -> Diagnostic {
        self.help = Some((help.into(), edits));
        self
    }

    /// Adds a note.
    #[must_use]
    pub fn note(mut self, note: impl Into<String>) -> Diagnostic {
        self.notes.push(note.into());
        self
    }
}
