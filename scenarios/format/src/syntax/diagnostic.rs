//! Structured errors and warnings about a scenario.

pub use super::codes::Code;
use std::ops::Range;

use super::message_text::{closest_match, synonym};
use super::source_span::SourceSpan;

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
    pub span: SourceSpan,
    /// The label shown at the primary span.
    pub label: String,
    /// Secondary spans and their labels.
    pub secondary_labels: Vec<(SourceSpan, String)>,
    /// A help message, with suggested edits to the source that contains the primary span.
    pub help: Option<(String, Edits)>,
    /// Additional notes.
    pub notes: Vec<String>,
    /// The location of the cause in the protocol's code, as `file:line`.
    pub code_location: Option<String>,
}

impl Diagnostic {
    /// Returns the title, the label, the help and the notes as lines, for an editor that shows the
    /// source itself.
    #[must_use]
    pub fn message(&self) -> String {
        let lines = [&self.title, &self.label]
            .into_iter()
            .chain(self.help.as_ref().map(|(help, _)| help))
            .chain(&self.notes);
        Vec::from_iter(lines.map(String::as_str).filter(|it| !it.is_empty())).join("\n")
    }

    /// Creates an error with no label, help or notes.
    #[must_use]
    pub fn error(code: Code, span: SourceSpan, title: impl Into<String>) -> Diagnostic {
        Diagnostic {
            severity: Severity::Error,
            code,
            title: title.into(),
            span,
            label: String::new(),
            secondary_labels: Vec::new(),
            help: None,
            notes: Vec::new(),
            code_location: None,
        }
    }

    /// Creates a warning with no label, help or notes.
    #[must_use]
    pub fn warning(code: Code, span: SourceSpan, title: impl Into<String>) -> Diagnostic {
        Diagnostic { severity: Severity::Warning, ..Diagnostic::error(code, span, title) }
    }

    /// Creates an error for `subject`, which is specified at `first` and again at `span`.
    pub(crate) fn duplicate(subject: &str, span: SourceSpan, first: SourceSpan) -> Diagnostic {
        Diagnostic::error(Code::S106, span, format!("{subject} is specified twice"))
            .label("duplicate")
            .secondary_label(first, "first specified here")
    }

    /// Suggests replacing `name` with the most similar of `names`, if there is a close match.
    pub(crate) fn suggest<'a>(
        self,
        name: &str,
        names: impl IntoIterator<Item = &'a str>,
    ) -> Diagnostic {
        let names: Vec<&str> = names.into_iter().collect();
        if let Some((_, Some(hint))) = synonym(name, &names) {
            return self.help(hint, Vec::new());
        }
        match closest_match(name, names) {
            Some(suggestion) => {
                // Replacing `p95` with `p99` would change the meaning.
                let digits = |name: &str| name.replace(|it: char| !it.is_ascii_digit(), "");
                let edit = (self.span.range(), suggestion.to_owned());
                let edits = Vec::from_iter((digits(name) == digits(suggestion)).then_some(edit));
                self.help(format!("did you mean `{suggestion}`?"), edits)
            }
            None => self,
        }
    }

    /// Adds quotes around the suggested replacement. Use this if the span to be replaced includes a
    /// string's quotes.
    pub(crate) fn quote_suggestion(mut self) -> Diagnostic {
        for (_, suggestion) in self.help.iter_mut().flat_map(|(_, edits)| edits) {
            *suggestion = format!("\"{suggestion}\"");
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
    pub fn secondary_label(mut self, span: SourceSpan, label: impl Into<String>) -> Diagnostic {
        self.secondary_labels.push((span, label.into()));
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
