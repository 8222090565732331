//! The error for a scenario that a tool or a test has supplied.

use crate::syntax::diagnostic::{Diagnostic, Severity};
use crate::syntax::parse_errors::BYTES_MAX;
use crate::syntax::render::{DiagnosticStyle, render_diagnostic};
use crate::syntax::source_span::Sources;

/// The reason why a modified scenario is invalid.
#[derive(Clone, Debug, thiserror::Error)]
pub enum InvalidScenario {
    /// Its file would have this many bytes, which exceeds the limit for scenarios.
    #[error("the scenario has {0} bytes, but the limit is {BYTES_MAX}")]
    TooLarge(usize),
    /// The reader rejects it.
    #[error("{}", render_errors(sources, diagnostics))]
    Rejected {
        /// The texts that the diagnostics refer to.
        #[doc(hidden)]
        sources: Sources,
        /// The errors and warnings.
        #[doc(hidden)]
        diagnostics: Vec<Diagnostic>,
    },
}

fn render_errors(sources: &Sources, diagnostics: &[Diagnostic]) -> String {
    let errors = diagnostics.iter().filter(|it| it.severity == Severity::Error);
    errors.map(|it| render_diagnostic(sources, it, DiagnosticStyle::Plain)).collect()
}
