//! Renders diagnostics in rustc style, on one line for editors, or as JSON.

use std::collections::BTreeMap;
use std::ops::Range;

use annotate_snippets::{Annotation, AnnotationKind, Group, Level, Patch, Renderer, Snippet};
use serde::Serialize;

use super::diagnostic::{Diagnostic, Severity};
use super::message_text::{is_printable, sanitize};
use super::source_span::{SourceId, SourceSpan, Sources};

/// Whether output uses color.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiagnosticStyle {
    /// Plain text.
    Plain,
    /// Text with ANSI escape sequences.
    Colored,
}

/// Maximum length of a source line in bytes. Longer lines are truncated.
const LINE_MAX: usize = 120;
/// Maximum length of a title, label or note in bytes.
const TEXT_MAX: usize = 480;
/// Maximum number of lines between two spans that are shown in the same snippet.
const SNIPPET_DISTANCE_MAX: usize = 30;

/// Renders a diagnostic in rustc style, on several lines and without a trailing newline.
#[must_use]
pub fn render_diagnostic(
    sources: &Sources,
    diagnostic: &Diagnostic,
    style: DiagnosticStyle,
) -> String {
    let level = match diagnostic.severity {
        Severity::Error => Level::ERROR,
        Severity::Warning => Level::WARNING,
    };
    let title =
        level.primary_title(sanitize_message(&diagnostic.title)).id(diagnostic.code.to_string());
    let mut group = Group::with_title(title);
    let mut headers = Vec::new();
    for (snippet, header) in snippets(sources, diagnostic) {
        group = group.element(snippet);
        headers.extend(header);
    }
    let mut report = vec![group];
    if let Some((help, edits)) = &diagnostic.help {
        let title = Level::HELP.secondary_title(sanitize_message(help));
        let group = match patched_snippet(sources, diagnostic.span.source, edits) {
            Some(patched) => title.element(patched),
            None => Group::with_title(title),
        };
        report.push(group);
    }
    report.extend(
        diagnostic
            .notes
            .iter()
            .map(|note| Group::with_title(Level::NOTE.secondary_title(sanitize_message(note)))),
    );
    let renderer = match style {
        DiagnosticStyle::Plain => Renderer::plain(),
        DiagnosticStyle::Colored => Renderer::styled(),
    };
    let mut text = renderer.render(&report);
    for (rendered, header) in headers {
        text = text.replacen(&rendered, &header, 1);
    }
    text
}

/// Renders a diagnostic on one line: `gossip.ron:5:39: error[S101]: .. (..)`.
#[must_use]
pub fn render_diagnostic_line(sources: &Sources, diagnostic: &Diagnostic) -> String {
    let (line, column) = sources.position(diagnostic.span);
    let name = sanitize_message(sources.name(diagnostic.span.source));
    let severity = diagnostic.severity.name();
    let code = diagnostic.code;
    let title = sanitize_message(&diagnostic.title);
    let help = diagnostic
        .help
        .as_ref()
        .map_or(String::new(), |(help, _)| format!(" ({})", sanitize_message(help)));
    format!("{name}:{line}:{column}: {severity}[{code}]: {title}{help}")
}

/// Renders a diagnostic as one JSON object.
#[must_use]
pub fn render_diagnostic_json(sources: &Sources, diagnostic: &Diagnostic) -> String {
    #[derive(Serialize)]
    struct JsonDiagnostic<'a> {
        file: &'a str,
        line: usize,
        column: usize,
        severity: &'a str,
        code: String,
        message: String,
        label: String,
        help: Option<String>,
        notes: Vec<String>,
    }
    let (line, column) = sources.position(diagnostic.span);
    let object = JsonDiagnostic {
        file: sources.name(diagnostic.span.source),
        line,
        column,
        severity: diagnostic.severity.name(),
        code: diagnostic.code.to_string(),
        message: sanitize_message(&diagnostic.title),
        label: sanitize_message(&diagnostic.label),
        help: diagnostic.help.as_ref().map(|(help, _)| sanitize_message(help)),
        notes: diagnostic.notes.iter().map(|note| sanitize_message(note)).collect(),
    };
    // Serializing strings and numbers cannot fail.
    serde_json::to_string(&object).unwrap_or_default()
}

/// Sanitizes and truncates a message that may contain user input.
fn sanitize_message(text: &str) -> String {
    sanitize(text, TEXT_MAX)
}

/// A snippet and an optional correction for its `file:line:column` header. If the renderer will
/// print the wrong column, the correction holds the wrong header and its replacement.
type SnippetWithHeader<'a> = (Snippet<'a, Annotation<'a>>, Option<(String, String)>);

/// Returns the snippets for a diagnostic's primary and secondary spans. Nearby spans share a
/// snippet.
fn snippets<'a>(sources: &'a Sources, diagnostic: &'a Diagnostic) -> Vec<SnippetWithHeader<'a>> {
    let line = |span: SourceSpan| sources.position(span).0;
    let first = (diagnostic.span, diagnostic.label.as_str(), AnnotationKind::Primary);
    let mut groups = vec![vec![first]];
    for (span, label) in &diagnostic.secondary_labels {
        let is_nearby = |group: &&mut Vec<(SourceSpan, &str, AnnotationKind)>| {
            group.iter().any(|(other, _, _)| {
                other.source == span.source
                    && line(*other).abs_diff(line(*span)) <= SNIPPET_DISTANCE_MAX
            })
        };
        let annotation = (*span, label.as_str(), AnnotationKind::Context);
        match groups.iter_mut().find(is_nearby) {
            Some(group) => group.push(annotation),
            None => groups.push(vec![annotation]),
        }
    }
    let build_snippet = |spans: Vec<(SourceSpan, &'a str, AnnotationKind)>| {
        let source = spans[0].0.source;
        let ranges: Vec<Range<usize>> = spans.iter().map(|(span, _, _)| span.range()).collect();
        let excerpt = Excerpt::new(sources.text(source), &ranges);
        let annotations: Vec<_> = spans
            .iter()
            .map(|(span, label, kind)| {
                let label = Some(sanitize_message(label)).filter(|label| !label.is_empty());
                kind.span(excerpt.range(&span.range())).label(label)
            })
            .collect();
        let name = sanitize_message(sources.name(source));
        // The renderer computes the column from the excerpt, so the column is wrong if the start of
        // the line was truncated.
        let (line, column) = sources.position(spans[0].0);
        let rendered_column = excerpt.column(excerpt.range(&spans[0].0.range()).start);
        let header = (rendered_column != column).then(|| {
            (format!("{name}:{line}:{rendered_column}"), format!("{name}:{line}:{column}"))
        });
        let snippet = Snippet::source(excerpt.text)
            .line_start(excerpt.line)
            .path(name)
            .annotations(annotations);
        (snippet, header)
    };
    groups.into_iter().map(build_snippet).collect()
}

/// Returns a snippet with the suggested edits applied, or `None` if there are no edits.
fn patched_snippet<'a>(
    sources: &Sources,
    source: SourceId,
    edits: &'a [(Range<usize>, String)],
) -> Option<Snippet<'a, Patch<'a>>> {
    let text = sources.text(source);
    let is_multiline = |range: &Range<usize>| text.get(range.clone()).unwrap_or("").contains('\n');
    let first = edits.iter().map(|(range, _)| range.start).min()?;
    let last = edits.iter().map(|(range, _)| range.end).max()?;
    // A patch that spans many lines is too long to be useful.
    let span = text.get(first..last).unwrap_or("").matches('\n').count();
    if span > SNIPPET_DISTANCE_MAX || edits.iter().any(|(range, _)| is_multiline(range)) {
        return None;
    }
    let ranges: Vec<Range<usize>> = edits.iter().map(|(range, _)| range.clone()).collect();
    let excerpt = Excerpt::new(text, &ranges);
    let patches: Vec<_> = edits
        .iter()
        .map(|(range, replacement)| Patch::new(excerpt.range(range), sanitize_message(replacement)))
        .collect();
    Some(Snippet::source(excerpt.text).line_start(excerpt.line).patches(patches))
}

/// The source lines around some ranges, with long lines truncated and control characters replaced.
struct Excerpt {
    text: String,
    line: usize,
    /// Maps the source offset of each character to its offset in the excerpt and its length in the
    /// source.
    segments: BTreeMap<usize, (usize, usize)>,
}

impl Excerpt {
    fn new(source: &str, ranges: &[Range<usize>]) -> Excerpt {
        let clamp = |position: usize| {
            (0..=position.min(source.len()))
                .rev()
                .find(|position| source.is_char_boundary(*position))
                .unwrap_or(0)
        };
        let start = clamp(ranges.iter().map(|range| range.start).min().unwrap_or(0));
        // Show only the first line of a multiline range.
        let end = clamp(ranges.iter().map(|range| range.start).max().unwrap_or(0));
        let start = source[..start].rfind('\n').map_or(0, |position| position + 1);
        let end = source[end..].find('\n').map_or(source.len(), |position| end + position);
        let mut excerpt = Excerpt {
            text: String::new(),
            line: source[..start].matches('\n').count() + 1,
            segments: BTreeMap::new(),
        };
        let mut position = start;
        for line in source[start..end].split('\n') {
            excerpt.push_line(line, position, ranges);
            position += line.len() + 1;
        }
        excerpt.text.pop();
        excerpt
    }

    /// Adds the line that starts at byte `start` of the source. If the line is too long, keeps only
    /// the part around the first of `ranges` on that line.
    fn push_line(&mut self, line: &str, start: usize, ranges: &[Range<usize>]) {
        let line = line.strip_suffix('\r').unwrap_or(line);
        let boundary = |position: usize| {
            (0..=position.min(line.len()))
                .rev()
                .find(|position| line.is_char_boundary(*position))
                .unwrap_or(0)
        };
        let first = ranges
            .iter()
            .map(|range| range.start)
            .filter(|position| (start..=start + line.len()).contains(position))
            .min();
        let mut from = 0;
        let mut to = line.len();
        if line.len() > LINE_MAX {
            from =
                boundary(first.map_or(0, |position| position - start).saturating_sub(LINE_MAX / 3));
            to = boundary(from + LINE_MAX);
        }
        if from > 0 {
            self.text.push('…');
        }
        for (position, c) in line[from..to].char_indices() {
            self.segments.insert(start + from + position, (self.text.len(), c.len_utf8()));
            let c = match c {
                '\t' => ' ',
                c if is_printable(c) => c,
                _ => '\u{fffd}',
            };
            self.text.push(c);
        }
        self.segments.insert(start + to, (self.text.len(), 0));
        if to < line.len() {
            self.text.push('…');
        }
        self.text.push('\n');
    }

    /// Returns the 1-based character column of the byte offset `position` in the excerpt.
    fn column(&self, position: usize) -> usize {
        let start = self.text[..position].rfind('\n').map_or(0, |end| end + 1);
        self.text[start..position].chars().count() + 1
    }

    /// Maps a source range to a single-line range in the excerpt.
    fn range(&self, range: &Range<usize>) -> Range<usize> {
        let position = |offset: usize| {
            let segment =
                self.segments.range(..=offset).next_back().or_else(|| self.segments.iter().next());
            segment.map_or(0, |(_, (position, _))| *position)
        };
        let start = position(range.start);
        let line_end = self.text[start..].find('\n').map_or(self.text.len(), |end| start + end);
        start..position(range.end).clamp(start, line_end)
    }
}
