//! The grammar of metrics. Assertions, sweeps, options and charts all use this parser.
//!
//! ```text
//! METRIC = TERM [after T | before T | between T and T]
//! TERM   = NAME | NAME(ARGUMENT) | STATISTIC(NAME) | STATISTIC(NAME(ARGUMENT))
//! ```
//!
//! An argument is a message kind or a label. The syntax does not depend on the protocol, so saved
//! results can be searched without their scenario.

use std::fmt;
use std::ops::Range;

use kernel::time::SimDuration;

use super::{Statistic, parse_statistic};

/// The byte range of a syntax error, and its description.
pub type SyntaxError = (Range<usize>, String);

pub(super) const EXPECTED_STATISTIC: &str = "expected one of mean, min, max, p1 .. p99, p999";

/// A metric whose names have not been resolved. It is displayed in its canonical spelling, which is
/// also that of the [`MetricExpr`](super::MetricExpr), unless that has a default statistic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricSyntax {
    pub(super) statistic: Option<Statistic>,
    pub(super) name: Word,
    pub(super) argument: Option<Word>,
    /// The byte range of the name and its argument.
    pub(super) subject: Range<usize>,
    /// The byte range of everything before the window.
    pub(super) term: Range<usize>,
    pub(super) window: Option<WindowSyntax>,
}

/// A statistic of a metric over the runs of a point, such as `p99(max(delivery_latency))`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AggregateSyntax {
    /// The statistic over the runs.
    pub statistic: Statistic,
    /// The metric of each run.
    pub metric: MetricSyntax,
    /// Whether the text is a metric of one run instead, if it names a distribution or a gauge. That
    /// holds for `p99(call_latency)`, but not for `p99(steps)`.
    pub is_ambiguous: bool,
}

impl AggregateSyntax {
    /// Returns `None` unless the text is a statistic of a metric.
    #[must_use]
    pub fn parse(text: &str) -> Option<AggregateSyntax> {
        let (statistic, metric) = text.trim().strip_suffix(')')?.split_once('(')?;
        let metric = MetricSyntax::parse(metric).ok()?;
        Some(AggregateSyntax {
            statistic: parse_statistic(statistic.trim())?,
            is_ambiguous: metric.statistic.is_none() && metric.window.is_none(),
            metric,
        })
    }
}

/// A part of a metric in its canonical spelling, and its byte range in the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Word {
    pub(super) text: String,
    pub(super) range: Range<usize>,
}

/// A time window, whose times can be expressions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct WindowSyntax {
    pub(super) from: Option<Word>,
    pub(super) to: Option<Word>,
    pub(super) range: Range<usize>,
}

impl MetricSyntax {
    /// Parses a text that consists of one metric.
    ///
    /// # Errors
    /// Fails if the text is not a metric.
    pub fn parse(text: &str) -> Result<MetricSyntax, SyntaxError> {
        let metric = MetricSyntax::parse_at(text, 0)?;
        let rest = text[metric.range().end..].trim_start();
        if rest.is_empty() {
            return Ok(metric);
        }
        let label = "expected only a metric, optionally followed by a window such as `after 5s`";
        Err((text.len() - rest.len()..text.len(), label.to_owned()))
    }

    /// Parses the metric that starts at the byte offset `start`, and ignores the text after it.
    pub(crate) fn parse_at(text: &str, start: usize) -> Result<MetricSyntax, SyntaxError> {
        let mut scanner = Scanner { text, offset: start };
        let first = scanner.name()?;
        let start = first.range.start;
        let statistic = match parse_statistic(&first.text) {
            Some(statistic) if scanner.skip('(') => Some(statistic),
            _ => None,
        };
        let name = if statistic.is_some() { scanner.name()? } else { first };
        let argument = scanner.argument(&name)?;
        let subject = name.range.start..scanner.offset;
        if statistic.is_some() && !scanner.skip(')') {
            let label = match scanner.window() {
                Ok(None) => "expected `)`",
                _ => "the window follows the parenthesis, as in `p99(METRIC) after 5s`",
            };
            return Err((subject.end..scanner.offset, label.to_owned()));
        }
        let term = start..scanner.offset;
        let window = scanner.window()?;
        // An assertion reads a metric as one word, which would absorb these characters.
        let (word, range) = scanner.peek_word();
        if !word.is_empty() && range.start == scanner.offset {
            return Err((range, "unexpected text after the metric".to_owned()));
        }
        Ok(MetricSyntax { statistic, name, argument, subject, term, window })
    }

    /// Returns the byte range of the metric.
    pub(crate) fn range(&self) -> Range<usize> {
        self.term.start..self.window.as_ref().map_or(self.term.end, |it| it.range.end)
    }

    /// Returns the name with its argument.
    pub(super) fn full_name(&self) -> String {
        match &self.argument {
            Some(argument) => format!("{}({})", self.name.text, argument.text),
            None => self.name.text.clone(),
        }
    }

    /// Returns the window with a leading space, or an empty string.
    pub(super) fn window_suffix(&self) -> String {
        match self.window.as_ref().map(|it| (&it.from, &it.to)) {
            None | Some((None, None)) => String::new(),
            Some((Some(from), None)) => format!(" after {}", from.text),
            Some((None, Some(to))) => format!(" before {}", to.text),
            Some((Some(from), Some(to))) => format!(" between {} and {}", from.text, to.text),
        }
    }
}

impl fmt::Display for MetricSyntax {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.statistic {
            Some(statistic) => write!(f, "{statistic}({})", self.full_name())?,
            None => f.write_str(&self.full_name())?,
        }
        f.write_str(&self.window_suffix())
    }
}

struct Scanner<'t> {
    text: &'t str,
    offset: usize,
}

fn is_name_character(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

impl<'t> Scanner<'t> {
    /// Returns the offset of the next character that is not whitespace, and the text from there.
    fn rest(&self) -> (usize, &'t str) {
        let rest = self.text[self.offset..].trim_start();
        (self.text.len() - rest.len(), rest)
    }

    /// Consumes `symbol` if it is next.
    fn skip(&mut self, symbol: char) -> bool {
        let (start, rest) = self.rest();
        let is_next = rest.starts_with(symbol);
        if is_next {
            self.offset = start + symbol.len_utf8();
        }
        is_next
    }

    /// Returns the next word, which is empty before a symbol.
    fn peek_word(&self) -> (&'t str, Range<usize>) {
        let (start, rest) = self.rest();
        let length = rest.find(|it| !is_name_character(it)).unwrap_or(rest.len());
        (&rest[..length], start..start + length)
    }

    fn name(&mut self) -> Result<Word, SyntaxError> {
        let (word, range) = self.peek_word();
        if !word.starts_with(|it: char| it.is_alphabetic() || it == '_') {
            return Err((range, "expected a metric".to_owned()));
        }
        self.offset = range.end;
        Ok(Word { text: word.to_owned(), range })
    }

    /// Parses an optional message kind or label in parentheses.
    fn argument(&mut self, name: &Word) -> Result<Option<Word>, SyntaxError> {
        if !self.skip('(') {
            return Ok(None);
        }
        let (start, rest) = self.rest();
        let Some(length) = rest.find(['(', ')']) else {
            return Err((self.offset - 1..self.offset, "unclosed parenthesis".to_owned()));
        };
        if rest[length..].starts_with('(') {
            return Err((name.range.clone(), EXPECTED_STATISTIC.to_owned()));
        }
        self.offset = start + length + 1;
        let text = rest[..length].trim_end();
        Ok(Some(Word { text: text.split_whitespace().collect(), range: start..start + text.len() }))
    }

    fn window(&mut self) -> Result<Option<WindowSyntax>, SyntaxError> {
        let (keyword @ ("after" | "before" | "between"), range) = self.peek_word() else {
            return Ok(None);
        };
        self.offset = range.end;
        let first = self.time();
        let (from, to) = match (keyword, self.peek_word()) {
            ("after", _) => (Some(first), None),
            ("before", _) => (None, Some(first)),
            (_, ("and", and)) => {
                self.offset = and.end;
                (Some(first), Some(self.time()))
            }
            _ => {
                let label = "expected two times, as in `between 5s and 10s`";
                return Err((first.range, label.to_owned()));
            }
        };
        Ok(Some(WindowSyntax { from, to, range: range.start..self.offset }))
    }

    /// Consumes a duration or an expression. It ends before a keyword, a comparison, or the
    /// punctuation of an enclosing call.
    fn time(&mut self) -> Word {
        let (start, _) = self.rest();
        let mut depth = 0_usize;
        while let Some(next) = self.rest().1.chars().next() {
            let (word, range) = self.peek_word();
            match next {
                _ if matches!(word, "and" | "where") => break,
                '<' | '>' | '=' | '!' => break,
                ')' | ',' if depth == 0 => break,
                '(' => depth += 1,
                ')' => depth -= 1,
                _ => (),
            }
            self.offset = range.end.max(range.start + next.len_utf8());
        }
        let range = start.min(self.offset)..self.offset;
        let source = &self.text[range.clone()];
        let text = match source.parse::<SimDuration>() {
            Ok(duration) => duration.to_string(),
            Err(_) => Vec::from_iter(source.split_whitespace()).join(" "),
        };
        Word { text, range }
    }
}
