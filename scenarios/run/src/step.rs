//! The steps of an explanation.

use std::fmt;

use format::SourceSpan;
use kernel::time::{SimTime, format_instant};

use super::plan::FaultReport;

/// One step of an explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExplanationStep {
    /// The number of the event that this step describes, or 0 if it describes no particular event.
    pub event: u64,
    /// The time of the step's event.
    pub at: Option<SimTime>,
    /// Whether the step elaborates on the preceding statement, for example with an event of another
    /// run.
    pub is_nested: bool,
    /// The description of the step.
    pub text: String,
    /// The part of the scenario that caused the step, such as `faults[0]`.
    pub cause: Option<String>,
    /// The location of `cause` in the scenario file.
    pub span: Option<SourceSpan>,
}

impl fmt::Display for ExplanationStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let indent = if self.is_nested { "  " } else { "" };
        match self.at {
            Some(at) => write!(f, "{indent}{:>10}  {}", format_instant(at), self.text),
            None => write!(f, "{indent}{}", self.text),
        }
    }
}

impl ExplanationStep {
    /// Returns a step that refers to no event.
    pub fn note(text: impl Into<String>) -> ExplanationStep {
        ExplanationStep {
            event: 0,
            at: None,
            is_nested: false,
            text: text.into(),
            cause: None,
            span: None,
        }
    }

    pub(crate) fn caused_by(self, fault: Option<&FaultReport>) -> ExplanationStep {
        ExplanationStep {
            cause: fault.map(|it| it.id.clone()),
            span: fault.and_then(|it| it.span),
            ..self
        }
    }
}
