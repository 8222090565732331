//! Source locations in the scenario file and in command-line arguments.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use kernel::protocol_spec::{ExternalProgram, Permit, Trust};

/// The identifier of a source in [`Sources`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceId(pub(crate) u32);

/// A range of bytes in one source, on character boundaries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceSpan {
    /// The source that contains the span.
    pub source: SourceId,
    /// Start offset in bytes, inclusive.
    pub start: usize,
    /// End offset in bytes, exclusive.
    pub end: usize,
}

impl SourceSpan {
    /// Returns the span as a byte range.
    #[must_use]
    pub fn range(self) -> Range<usize> {
        self.start..self.end
    }
}

/// The source texts of a scenario: its file and each command-line override. Clones share the texts.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    texts: Vec<Arc<Source>>,
    /// The only files on disk that a scenario may read, if its text is untrusted.
    pub readable_files: Option<Vec<PathBuf>>,
    /// The programs that a scenario may start, whatever its origin.
    pub permitted_programs: Vec<PermittedProgram>,
}

/// A program that the user has consented to start with certain settings.
#[derive(Clone, Debug)]
pub struct PermittedProgram {
    /// The first version, followed by those that upgrades lead to.
    pub(crate) versions: Vec<ProgramIdentity>,
    pub(crate) permit: Permit,
}

/// One version of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ProgramIdentity {
    /// The canonical text of the settings. It does not identify a directory.
    pub(crate) settings: String,
    /// The program, with the absolute path of its directory.
    pub(crate) program: ExternalProgram,
}

#[derive(Clone, Debug)]
struct Source {
    name: String,
    text: String,
    trust: Trust,
    /// For a generated text, the line of the user's file for each offset at which an entry starts.
    original_lines: Option<BTreeMap<usize, usize>>,
    /// The offset of each line break.
    line_breaks: OnceLock<Vec<usize>>,
}

impl Source {
    /// Returns the number of line breaks before an offset, and the offset of its line.
    fn locate(&self, offset: usize) -> (usize, usize) {
        let find = || self.text.match_indices('\n').map(|(at, _)| at).collect();
        let breaks = self.line_breaks.get_or_init(find);
        let before = &breaks[..breaks.partition_point(|at| *at < offset)];
        (before.len(), before.last().map_or(0, |at| at + 1))
    }
}

impl Sources {
    /// Creates an empty set of sources.
    #[must_use]
    pub fn new() -> Sources {
        Sources::default()
    }

    /// Adds a source under the name shown in diagnostics: a file path or an option such as `--set`.
    ///
    /// Line endings are converted to LF. A scenario in this source cannot start a program.
    pub fn add(&mut self, name: impl Into<String>, text: impl Into<String>) -> SourceId {
        self.add_with_trust(name, text, Trust::default())
    }

    /// Like [`Sources::add`], for a scenario whose origin is known.
    pub fn add_with_trust(
        &mut self,
        name: impl Into<String>,
        text: impl Into<String>,
        trust: Trust,
    ) -> SourceId {
        let id = SourceId(u32::try_from(self.texts.len()).unwrap_or(u32::MAX));
        let name = name.into();
        // A text from `include_str!` is still as it was saved. The parser reports what is no text.
        let text: String = text.into();
        let text = input::decode(text.as_bytes()).unwrap_or(text);
        let line_breaks = OnceLock::new();
        self.texts.push(Arc::new(Source { name, text, trust, original_lines: None, line_breaks }));
        id
    }

    /// Returns a copy in which one source has another text.
    pub(super) fn with_text(&self, id: SourceId, text: &str) -> Sources {
        let mut sources = self.clone();
        if let Some(source) = sources.texts.get_mut(id.0 as usize) {
            let source = Arc::make_mut(source);
            text.clone_into(&mut source.text);
            source.line_breaks = OnceLock::new();
        }
        sources
    }

    /// Declares that a source was generated from the user's file. [`Sources::line`] then returns the
    /// given line for each span, and none for the others.
    pub fn set_original_lines(
        &mut self,
        id: SourceId,
        lines: impl Iterator<Item = (SourceSpan, usize)>,
    ) {
        if let Some(source) = self.texts.get_mut(id.0 as usize) {
            let lines = lines.map(|(span, line)| (span.start, line)).collect();
            Arc::make_mut(source).original_lines = Some(lines);
        }
    }

    /// Returns the origin of a source.
    #[must_use]
    pub fn trust(&self, id: SourceId) -> Trust {
        self.texts.get(id.0 as usize).map_or_else(Trust::default, |source| source.trust)
    }

    /// Returns the name of a source.
    #[must_use]
    pub fn name(&self, id: SourceId) -> &str {
        self.texts.get(id.0 as usize).map_or("", |source| &source.name)
    }

    /// Returns the text of a source.
    #[must_use]
    pub fn text(&self, id: SourceId) -> &str {
        self.texts.get(id.0 as usize).map_or("", |source| &source.text)
    }

    /// Returns the text of the source with the given name.
    #[must_use]
    pub fn text_by_name(&self, name: &str) -> Option<&str> {
        let source = self.texts.iter().find(|source| source.name == name)?;
        Some(&source.text)
    }

    /// Returns a span that covers a whole source.
    #[must_use]
    pub fn full_span(&self, source: SourceId) -> SourceSpan {
        let end = self.text(source).len();
        SourceSpan { source, start: 0, end }
    }

    /// Returns the 1-based line on which a span starts, or `None` if it is in a command-line option
    /// such as `--set`.
    #[must_use]
    pub fn line(&self, span: SourceSpan) -> Option<usize> {
        let source = self.texts.get(span.source.0 as usize)?;
        if let Some(lines) = &source.original_lines {
            return lines.get(&span.start).copied();
        }
        let name = self.name(span.source);
        let is_option = name.starts_with('-') && name != "-";
        (!is_option).then(|| source.locate(span.start).0 + 1)
    }

    /// Returns the 1-based line and character column at which a span starts.
    #[must_use]
    pub fn position(&self, span: SourceSpan) -> (usize, usize) {
        let source = self.texts.get(span.source.0 as usize);
        let Some(source) = source.filter(|it| it.text.is_char_boundary(span.start)) else {
            return (1, 1);
        };
        let (breaks, line_start) = source.locate(span.start);
        (breaks + 1, source.text[line_start..span.start].chars().count() + 1)
    }
}
