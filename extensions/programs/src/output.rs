//! Splits a program's output into lines, and keeps the last ones for reports.

use std::collections::VecDeque;
use std::fmt;

use kernel::text::is_printable;

pub const STDOUT: usize = 0;
pub const STDERR: usize = 1;
pub const ASSERTIONS: usize = 2;
/// Maximum output for one event, and maximum length of a line, in bytes.
pub const OUTPUT_MAX: usize = 16 << 20;
/// The number of lines of standard error that a failure report includes.
const REPORTED_LINES: usize = 12;
/// The words with which runtimes and loggers announce a crash, in lowercase. A stack dump can
/// follow.
const FATAL_WORDS: [&str; 9] = [
    "panic",
    "fatal",
    "assert",
    "sigsegv",
    "sigbus",
    "sigabrt",
    "unexpected fault",
    "exception in",
    "crashed by signal",
];
/// The number of such lines that a report includes, and the length of the longest stack dump after
/// them.
const FATAL_LINES: usize = 3;
const DUMP_LINES_MAX: usize = 10_000;
/// Maximum length of a quoted line in a failure report, in characters.
const REPORTED_CHARS: usize = 200;

#[derive(Default)]
pub struct Output {
    /// The incomplete last line of each stream.
    partial_lines: [Vec<u8>; 3],
    recent_log: VecDeque<String>,
    /// The latest lines that announce a crash, each with the number of lines before it.
    fatal_lines: VecDeque<(usize, String)>,
    line_count: usize,
}

impl Output {
    /// Appends `bytes` to a stream, and returns its complete lines. An overlong line and the last
    /// line count as complete.
    pub fn take_lines(&mut self, stream: usize, bytes: Vec<u8>, is_last: bool) -> Vec<u8> {
        let last_newline = bytes.iter().rposition(|byte| *byte == b'\n');
        let partial = &mut self.partial_lines[stream];
        let end = last_newline.map_or(0, |index| partial.len() + index + 1);
        partial.extend(bytes);
        let rest = partial.split_off(if is_last || partial.len() - end > OUTPUT_MAX {
            partial.len()
        } else {
            end
        });
        std::mem::replace(partial, rest)
    }

    /// Returns the incomplete last line of a stream.
    pub fn partial_line(&self, stream: usize) -> &[u8] {
        &self.partial_lines[stream]
    }

    /// Returns the program's own words on its exit: the latest announcement of a crash, or else its
    /// last line that is not indented.
    pub fn exit_reason(&self) -> String {
        let first = self.line_count - self.recent_log.len();
        let fatal = self.fatal_lines.back().filter(|it| self.line_count - it.0 < DUMP_LINES_MAX);
        let Some((number, line)) = fatal else {
            let last =
                self.recent_log.iter().rfind(|it| it.starts_with(|it: char| !it.is_whitespace()));
            return last.cloned().unwrap_or_default();
        };
        // Rust prints the message of a panic below its location.
        let next = (number + 1).checked_sub(first).and_then(|it| self.recent_log.get(it));
        format!("{line} {}", next.filter(|_| line.ends_with(':')).map_or("", String::as_str))
    }

    /// Keeps a logged line for reports, and returns it without its color codes.
    pub fn remember(&mut self, line: &str) -> String {
        let line = &anstream::adapter::strip_str(line).to_string();
        if self.recent_log.len() == REPORTED_LINES {
            self.recent_log.pop_front();
        }
        self.recent_log.push_back(line.to_owned());
        let lowercase = line.to_ascii_lowercase();
        // A frame of a stack dump is indented or is a call, and often has one of these words too.
        let is_frame =
            line.starts_with(char::is_whitespace) || line.ends_with(')') && !line.contains(": ");
        if !is_frame && FATAL_WORDS.iter().any(|it| lowercase.contains(it)) {
            self.fatal_lines.push_back((self.line_count, line.to_owned()));
            self.fatal_lines.drain(..self.fatal_lines.len().saturating_sub(FATAL_LINES));
        }
        self.line_count += 1;
        line.to_owned()
    }
}

/// Formats the lines that announce a crash and the last lines, each after a newline.
impl fmt::Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let partial = String::from_utf8_lossy(&self.partial_lines[STDOUT]);
        if !partial.is_empty() {
            write!(f, "\n    stdout without a newline: {}", quote(&partial))?;
        }
        let is_hidden = |(number, _): &&(usize, String)| {
            (REPORTED_LINES + 1..DUMP_LINES_MAX).contains(&(self.line_count - number))
        };
        let mut hidden = self.fatal_lines.iter().filter(is_hidden).peekable();
        let has_gap = hidden.peek().is_some();
        hidden.try_for_each(|(_, line)| write!(f, "\n    stderr: {}", quote(line)))?;
        f.write_str(if has_gap { "\n    ..." } else { "" })?;
        self.recent_log.iter().try_for_each(|line| write!(f, "\n    stderr: {}", quote(line)))
    }
}

/// Returns the start of a program's line without control characters.
pub fn quote(line: &str) -> String {
    let characters = line.chars().take(REPORTED_CHARS);
    characters.map(|it| if is_printable(it) { it } else { ' ' }).collect()
}
