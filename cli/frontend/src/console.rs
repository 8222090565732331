//! Terminal output: results go to standard output, and diagnostics and progress to standard error.

use std::borrow::Cow;
use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::process::exit;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use kernel::text::is_printable;
use run::report::Emphasis;

use crate::error::Error;
use crate::exit::Exit;

/// The color mode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum ColorChoice {
    /// On a terminal, unless `NO_COLOR` is set.
    #[default]
    Auto,
    /// Always use colors.
    Always,
    /// Never use colors.
    Never,
}

/// A handle to standard output and standard error.
#[derive(Clone, Copy, Debug)]
pub struct Console {
    color: bool,
    color_errors: bool,
    quiet: bool,
    exits_on_closed_pipe: bool,
    /// The buffer that receives a copy of the results.
    transcript: Option<&'static Mutex<String>>,
    /// Whether results go only to the transcript.
    hides_results: bool,
    is_for_test: bool,
}

static HAS_PRINTED: AtomicBool = AtomicBool::new(false);

impl Console {
    /// Returns whether this process has written to standard output.
    pub fn has_printed() -> bool {
        HAS_PRINTED.load(Ordering::Relaxed)
    }

    /// Determines the color and verbosity settings.
    pub fn new(color: ColorChoice, quiet: bool) -> Console {
        // A Windows console interprets escape sequences only after they have been enabled.
        let supports_ansi = anstyle_query::windows::enable_ansi_colors().unwrap_or(true);
        let use_color = |is_terminal: bool| match color {
            ColorChoice::Always => true,
            ColorChoice::Never => false,
            ColorChoice::Auto if anstyle_query::no_color() => false,
            ColorChoice::Auto => (is_terminal && supports_ansi) || anstyle_query::clicolor_force(),
        };
        Console {
            color: use_color(io::stdout().is_terminal()),
            color_errors: use_color(io::stderr().is_terminal()),
            quiet,
            exits_on_closed_pipe: false,
            transcript: None,
            hides_results: false,
            is_for_test: false,
        }
    }

    /// Returns a console without colors, notes and progress, for reports that a test builds.
    pub fn plain() -> Console {
        Console::new(ColorChoice::Never, true)
    }

    /// Calls `work`, and returns its result and the text that it printed to standard output. If
    /// `hide` is set, that text is not printed.
    pub fn record<T>(self, hide: bool, work: impl FnOnce(Console) -> T) -> (T, String) {
        // A console is `Copy`, so it cannot own its buffer. Only the empty buffer is leaked.
        let buffer: &Mutex<String> = Box::leak(Box::default());
        let result = work(Console { transcript: Some(buffer), hides_results: hide, ..self });
        let mut text = buffer.lock().unwrap_or_else(PoisonError::into_inner);
        (result, std::mem::take(&mut text))
    }

    /// Returns a copy that exits with code 0 when standard output is a closed pipe. Use it only for
    /// commands whose exit code is not a verdict.
    pub const fn exiting_on_closed_pipe(self) -> Console {
        Console { exits_on_closed_pipe: true, ..self }
    }

    /// Returns a copy whose results become the message of a failed test, if `is_for_test` is set.
    pub const fn for_test(self, is_for_test: bool) -> Console {
        Console { is_for_test, ..self }
    }

    /// Returns whether a failure must come first, and without the scenario that repeats its steps.
    pub const fn is_for_test(self) -> bool {
        self.is_for_test
    }

    /// Returns a copy that writes results without colors.
    pub const fn without_color(self) -> Console {
        Console { color: false, ..self }
    }

    /// Returns whether diagnostics are colored.
    pub const fn colors_errors(self) -> bool {
        self.color_errors
    }

    /// Returns whether standard output is a terminal. Wall-clock time is printed only on a
    /// terminal.
    pub fn is_terminal(self) -> bool {
        io::stdout().is_terminal()
    }

    /// Applies a style to `text` if colors are enabled.
    pub fn style(self, style: Style, text: impl Display) -> String {
        if self.color {
            format!("\u{1b}[{}m{text}\u{1b}[0m", style as u8)
        } else {
            text.to_string()
        }
    }

    /// Highlights a part of a report if colors are enabled.
    pub fn emphasize(self, emphasis: Emphasis, text: &str) -> String {
        let style = match emphasis {
            Emphasis::Title => Style::Bold,
            Emphasis::Success => Style::Success,
            Emphasis::Warning => Style::Warning,
            Emphasis::Failure => Style::Failure,
            Emphasis::Faint => Style::Dim,
        };
        self.style(style, text)
    }

    /// Writes to standard output. A closed pipe is ignored, and any other error exits with code 74.
    pub fn print(self, text: impl Display) {
        let text = escape_control_characters(text.to_string(), self.color);
        if let Some(transcript) = self.transcript {
            transcript
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .push_str(&without_colors(&text));
        }
        if !self.hides_results {
            self.write_bytes(text.as_bytes());
        }
    }

    /// Writes binary data to standard output.
    pub fn write_bytes(self, bytes: &[u8]) {
        HAS_PRINTED.store(true, Ordering::Relaxed);
        let result = io::stdout().lock().write_all(bytes);
        match result.and_then(|()| io::stdout().lock().flush()) {
            Ok(()) => (),
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                if self.exits_on_closed_pipe {
                    exit(0);
                }
            }
            Err(error) => {
                let error = Error::io(format!("cannot write to standard output: {error}"));
                exit(self.report(error).code());
            }
        }
    }

    /// Prints an error and returns its exit status. Commands call this only if they continue after
    /// the error.
    pub fn report(self, error: Error) -> Exit {
        self.eprintln(error.message);
        error.exit
    }

    /// Writes a line to standard error.
    pub fn eprintln(self, text: impl Display) {
        let line = escape_control_characters(format!("{text}\n"), self.color_errors);
        // If standard error is closed, there is nowhere to report the failure.
        let _ = io::stderr().lock().write_all(line.as_bytes());
    }

    /// Returns whether progress and notes are hidden.
    pub const fn is_quiet(self) -> bool {
        self.quiet
    }

    /// Writes a note that `--quiet` silences.
    pub fn note(self, text: impl Display) {
        if !self.quiet {
            self.eprintln(text);
        }
    }
}

/// Escapes control characters and bidirectional overrides as JSON does, so that untrusted text
/// cannot control the terminal. If `color` is true, keeps the escape sequences that only set a
/// color or intensity.
pub fn escape_control_characters(text: String, color: bool) -> String {
    let is_safe = |c: char| matches!(c, '\n' | '\t') || is_printable(c);
    if text.chars().all(is_safe) {
        return text;
    }
    let mut result = String::with_capacity(text.len());
    for (index, c) in text.char_indices() {
        let rest = &text[index..];
        if is_safe(c) || rest.starts_with("\r\n") || color && starts_with_color(rest) {
            result.push(c);
        } else {
            result.push_str(&format!("\\u{:04x}", u32::from(c)));
        }
    }
    result
}

/// Removes the escape sequences that [`escape_control_characters`] keeps.
fn without_colors(text: &str) -> String {
    let mut parts = text.split('\u{1b}');
    let first = parts.next();
    first
        .into_iter()
        .chain(parts.map(|part| part.split_once('m').map_or(part, |(_, rest)| rest)))
        .collect()
}

fn starts_with_color(text: &str) -> bool {
    matches!(
        text.as_bytes(),
        [0x1b, b'[', b'0'..=b'2', b'm', ..] | [0x1b, b'[', b'3' | b'9', b'1'..=b'7', b'm', ..]
    )
}

/// Escapes untrusted text so that it fits on one terminal line.
pub fn sanitize(text: &str) -> Cow<'_, str> {
    if text.chars().all(is_printable) {
        return Cow::Borrowed(text);
    }
    Cow::Owned(kernel::text::sanitize(text, usize::MAX))
}

/// The role of a piece of text, which determines its color. The discriminant is the ANSI SGR
/// parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// A pass.
    Success = 32,
    /// A failure.
    Failure = 31,
    /// An inconclusive result.
    Warning = 33,
    /// Secondary information.
    Dim = 2,
    /// Emphasis.
    Bold = 1,
    /// A send event.
    Sent = 34,
    /// A receive event.
    Received = 36,
}

/// Joins `pieces` with spaces and wraps them at `width` characters.
pub fn wrap_words<'a>(pieces: impl IntoIterator<Item = &'a str>, width: usize) -> String {
    let mut lines = Vec::new();
    let mut line = String::new();
    for piece in pieces {
        if !line.is_empty() && line.chars().count() + 1 + piece.chars().count() > width {
            lines.push(std::mem::take(&mut line));
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(piece);
    }
    lines.push(line);
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_and_bidi_overrides_are_escaped() {
        let text = "\u{1b}[32ma\u{202e}b\u{2066}\n";
        assert_eq!(
            escape_control_characters(text.to_owned(), true),
            "\u{1b}[32ma\\u202eb\\u2066\n"
        );
        assert_eq!(escape_control_characters("\u{1b}[32m".to_owned(), false), "\\u001b[32m");
        // Clear the screen, conceal text, set the window title, overwrite the line, and an 8-bit
        // CSI.
        for attack in ["\u{1b}[2J", "\u{1b}[8m", "\u{1b}]0;x\u{7}", "a\rb", "\u{9b}2J"] {
            assert!(escape_control_characters(attack.to_owned(), true).chars().all(is_printable));
        }
        assert_eq!(sanitize("a\u{1b}[2J\n"), "a\\u{1b}[2J\\u{a}");
        assert_eq!(sanitize("später"), "später");
    }
}
