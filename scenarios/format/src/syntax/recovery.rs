//! Finds the errors that other errors hide, by applying the suggested fixes to a copy of the text
//! and reading it again.

use std::ops::Range;

use super::diagnostic::{Diagnostic, Edits, Severity};
use super::source_span::{SourceId, SourceSpan, Sources};

/// Maximum number of times that a text is read again. Each syntax error takes one.
const ROUNDS_MAX: usize = 12;

/// Returns the errors of `file` that have a fix, and those that remain after these fixes.
/// `diagnostics` are those of the original text, and `read` returns those of another. All locations
/// refer to the original.
pub(crate) fn complete(
    sources: &Sources,
    file: SourceId,
    mut diagnostics: Vec<Diagnostic>,
    read: impl Fn(&Sources) -> Vec<Diagnostic>,
) -> Vec<Diagnostic> {
    let mut draft = Draft { file, text: sources.text(file).to_owned(), rounds: Vec::new() };
    let mut reported = Vec::new();
    for _ in 0..ROUNDS_MAX {
        let mut round = Round::default();
        for diagnostic in &diagnostics {
            if let Some(fix) = draft.applicable_fix(diagnostic)
                && !round.conflicts_with(fix)
            {
                round.add(fix);
                reported.push(draft.original_diagnostic(diagnostic.clone()));
            }
        }
        if round.edits.is_empty() {
            break;
        }
        draft.apply(round);
        diagnostics = read(&sources.with_text(file, &draft.text));
        // A warning could be about a wrong guess.
        diagnostics.retain(|it| it.severity == Severity::Error);
    }
    for diagnostic in diagnostics {
        let diagnostic = draft.original_diagnostic(diagnostic);
        if !reported.contains(&diagnostic) {
            reported.push(diagnostic);
        }
    }
    reported
}

/// A copy of a file, with the fixes that have been applied to it.
struct Draft {
    file: SourceId,
    text: String,
    /// The rounds that turned the original into `text`, oldest first.
    rounds: Vec<Round>,
}

impl Draft {
    /// Returns the fix of an error in this file, if it has one that is within the text.
    fn applicable_fix<'d>(&self, diagnostic: &'d Diagnostic) -> Option<&'d Edits> {
        if diagnostic.severity != Severity::Error || diagnostic.span.source != self.file {
            return None;
        }
        let (_, fix) = diagnostic.help.as_ref()?;
        let is_within_text = fix.iter().all(|(range, _)| self.text.get(range.clone()).is_some());
        if fix.is_empty() || !is_within_text {
            return None;
        }
        Some(fix)
    }

    fn apply(&mut self, mut round: Round) {
        round.edits.sort_by_key(|edit| edit.range.start);
        // In reverse order, no edit shifts the ranges of the remaining ones.
        for edit in round.edits.iter().rev() {
            self.text.replace_range(edit.range.clone(), &edit.replacement);
        }
        self.rounds.push(round);
    }

    /// Translates all locations of a diagnostic from the current text to the original.
    fn original_diagnostic(&self, mut diagnostic: Diagnostic) -> Diagnostic {
        if diagnostic.span.source == self.file
            && let Some((_, fix)) = &mut diagnostic.help
        {
            *fix = self.original_fix(fix);
        }
        diagnostic.span = self.original_span(diagnostic.span);
        for (span, _) in &mut diagnostic.secondary_labels {
            *span = self.original_span(*span);
        }
        diagnostic
    }

    fn original_fix(&self, fix: &Edits) -> Edits {
        let mut edits = Edits::new();
        for (range, replacement) in fix {
            let origin = self.origin(range.clone());
            if !origin.is_exact {
                // A fix of an earlier fix does not apply to the original text.
                return Edits::new();
            }
            edits.push((origin.range, replacement.clone()));
        }
        edits
    }

    fn original_span(&self, span: SourceSpan) -> SourceSpan {
        if span.source != self.file {
            return span;
        }
        let Range { start, end } = self.origin(span.range()).range;
        SourceSpan { start, end: end.max(start), ..span }
    }

    /// Returns the part of the original that became `range` of the current text.
    fn origin(&self, mut range: Range<usize>) -> Origin {
        let mut is_exact = true;
        for round in self.rounds.iter().rev() {
            let start = round.origin(range.start);
            let end = round.origin(range.end);
            range = start.range.start..end.range.end;
            is_exact &= start.is_exact && end.is_exact;
        }
        Origin { range, is_exact }
    }
}

/// The fixes that are applied together, between two reads.
#[derive(Default)]
struct Round {
    /// The edits of all fixes. Applying the round sorts them by offset.
    edits: Vec<Edit>,
}

impl Round {
    /// Returns whether a fix overlaps or touches an edit of this round.
    fn conflicts_with(&self, fix: &Edits) -> bool {
        fix.iter().any(|(range, _)| self.edits.iter().any(|edit| edit.touches(range)))
    }

    fn add(&mut self, fix: &Edits) {
        for (range, replacement) in fix.iter().cloned() {
            self.edits.push(Edit { range, replacement });
        }
    }

    /// Translates an offset in the text after this round to the text before it.
    fn origin(&self, mut offset: usize) -> Origin {
        for Edit { range, replacement } in &self.edits {
            if offset <= range.start {
                break;
            }
            if offset < range.start + replacement.len() {
                return Origin { range: range.clone(), is_exact: false };
            }
            offset = offset - replacement.len() + range.len();
        }
        Origin { range: offset..offset, is_exact: true }
    }
}

/// The replacement of a range of bytes.
struct Edit {
    range: Range<usize>,
    replacement: String,
}

impl Edit {
    const fn touches(&self, range: &Range<usize>) -> bool {
        range.start <= self.range.end && self.range.start <= range.end
    }
}

/// The bytes of an earlier text that correspond to a location in a later one.
struct Origin {
    range: Range<usize>,
    /// Whether both ends of the location are outside all replacements. Otherwise, `range` is
    /// widened to include the replaced bytes.
    is_exact: bool,
}
