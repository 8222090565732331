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
    let mut fixed = Vec::new();
    let mut history = Vec::<Edits>::new();
    let mut text = sources.text(file).to_owned();
    for _ in 0..ROUNDS_MAX {
        let mut edits = Edits::new();
        for diagnostic in
            diagnostics.iter().filter(|it| it.severity == Severity::Error && it.span.source == file)
        {
            let Some((_, own)) = diagnostic.help.as_ref().filter(|(_, it)| !it.is_empty()) else {
                continue;
            };
            let is_free = |(range, _): &(Range<usize>, String)| {
                text.get(range.clone()).is_some()
                    && edits.iter().all(|(it, _)| it.end < range.start || range.end < it.start)
            };
            if own.iter().all(is_free) {
                edits.extend_from_slice(own);
                fixed.push(to_original(diagnostic.clone(), file, &history));
            }
        }
        if edits.is_empty() {
            break;
        }
        edits.sort_by_key(|(range, _)| range.start);
        edits
            .iter()
            .rev()
            .for_each(|(range, replacement)| text.replace_range(range.clone(), replacement));
        history.push(edits);
        diagnostics = read(&sources.with_text(file, &text));
        // A warning could be about a wrong guess.
        diagnostics.retain(|it| it.severity == Severity::Error);
    }
    for diagnostic in diagnostics.into_iter().map(|it| to_original(it, file, &history)) {
        if !fixed.contains(&diagnostic) {
            fixed.push(diagnostic);
        }
    }
    fixed
}

fn to_original(mut diagnostic: Diagnostic, file: SourceId, history: &[Edits]) -> Diagnostic {
    let undo = |range: Range<usize>| {
        history.iter().rev().fold((range, true), |(range, is_intact), edits| {
            let [start, end] = [range.start, range.end].map(|it| before(it, edits));
            (
                start.clone().unwrap_or_else(|it| it.start)
                    ..end.clone().unwrap_or_else(|it| it.end),
                is_intact && start.is_ok() && end.is_ok(),
            )
        })
    };
    if diagnostic.span.source == file
        && let Some((_, edits)) = &mut diagnostic.help
    {
        // A fix of an earlier fix does not apply to the original text.
        *edits = edits
            .iter()
            .map(|(range, text)| {
                Some(undo(range.clone())).filter(|it| it.1).map(|it| (it.0, text.clone()))
            })
            .collect::<Option<_>>()
            .unwrap_or_default();
    }
    let spans =
        diagnostic.secondary_labels.iter_mut().map(|it| &mut it.0).chain([&mut diagnostic.span]);
    for span in spans.filter(|it| it.source == file) {
        let (Range { start, end }, _) = undo(span.range());
        *span = SourceSpan { start, end: end.max(start), ..*span };
    }
    diagnostic
}

/// Returns the offset before the sorted `edits` that corresponds to `offset`, or the replaced range
/// if `offset` is inside a replacement.
fn before(mut offset: usize, edits: &Edits) -> Result<usize, Range<usize>> {
    for (range, replacement) in edits {
        if offset <= range.start {
            break;
        } else if offset < range.start + replacement.len() {
            return Err(range.clone());
        }
        offset = offset - replacement.len() + range.len();
    }
    Ok(offset)
}
