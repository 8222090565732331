//! Standard output and standard error: the answer on the one, everything else on the other.

use std::borrow::Cow;
use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::process::exit;

use sim_core::kernel::text::is_harmless;

use crate::exit::Exit;

/// When to colour.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Colour {
    /// On a terminal, unless `NO_COLOR` is set.
    #[default]
    Auto,
    /// Yes.
    Always,
    /// No.
    Never,
}

/// The two streams and how to write to them.
#[derive(Clone, Copy, Debug)]
pub struct Out {
    colour: bool,
    colour_errors: bool,
    quiet: bool,
    exits_on_closed_pipe: bool,
}

impl Out {
    /// Decides once what the whole program does.
    pub fn new(colour: Colour, quiet: bool) -> Out {
        let set = |name| std::env::var_os(name).is_some_and(|value| !value.is_empty());
        // A Windows console interprets escape sequences only after they have been enabled.
        let supports_ansi = anstyle_query::windows::enable_ansi_colors().unwrap_or(true);
        let wanted = |terminal: bool| match colour {
            Colour::Always => true,
            Colour::Never => false,
            Colour::Auto if set("NO_COLOR") => false,
            Colour::Auto => (terminal && supports_ansi) || set("CLICOLOR_FORCE"),
        };
        Out {
            colour: wanted(io::stdout().is_terminal()),
            colour_errors: wanted(io::stderr().is_terminal()),
            quiet,
            exits_on_closed_pipe: false,
        }
    }

    /// Makes a closed pipe end the program successfully. Only for commands whose exit code is not a verdict.
    pub const fn exiting_on_closed_pipe(self) -> Out {
        Out {
            exits_on_closed_pipe: true,
            ..self
        }
    }

    /// The same without colours in the answer, for files.
    pub const fn plain(self) -> Out {
        Out {
            colour: false,
            ..self
        }
    }

    /// True if diagnostics are to be coloured.
    pub const fn colours_errors(self) -> bool {
        self.colour_errors
    }

    /// True if standard output is a terminal: only then may it show wall time.
    pub fn is_terminal(self) -> bool {
        io::stdout().is_terminal()
    }

    /// How many columns the terminal has, if standard output is one.
    pub fn width(self) -> Option<u16> {
        terminal_size::terminal_size_of(io::stdout()).map(|(width, _)| width.0)
    }

    /// `text` in a style, where standard output has colours.
    pub fn style(self, style: Style, text: impl Display) -> String {
        if self.colour {
            format!("{}{text}\u{1b}[0m", style.code())
        } else {
            text.to_string()
        }
    }

    /// Writes a piece of the answer. Output to a closed pipe is discarded, and any other failure is exit 74.
    pub fn answer(self, text: impl Display) {
        self.bytes(escaped(text.to_string(), self.colour).as_bytes());
    }

    /// The same for what is no text.
    pub fn bytes(self, bytes: &[u8]) {
        let written = io::stdout().lock().write_all(bytes);
        match written.and_then(|()| io::stdout().lock().flush()) {
            Ok(()) => (),
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                if self.exits_on_closed_pipe {
                    exit(0);
                }
            }
            Err(error) => {
                self.complain(format_args!("error: cannot write the answer: {error}"));
                exit(Exit::Io.code());
            }
        }
    }

    /// Writes a warning or an error.
    pub fn complain(self, text: impl Display) {
        // Whoever closed standard error does not want to hear of it.
        let _ = writeln!(
            io::stderr().lock(),
            "{}",
            escaped(text.to_string(), self.colour_errors)
        );
    }

    /// Is less to be said on standard error?
    pub const fn is_quiet(self) -> bool {
        self.quiet
    }

    /// Writes a note that `--quiet` silences.
    pub fn note(self, text: impl Display) {
        if !self.quiet {
            self.complain(text);
        }
    }
}

/// Escapes control characters and bidirectional overrides as JSON does, so that untrusted text cannot
/// control the terminal. With `colour`, sequences that only set a color or intensity pass through.
fn escaped(text: String, colour: bool) -> String {
    let is_safe = |c: char| matches!(c, '\n' | '\t') || is_harmless(c);
    if text.chars().all(is_safe) {
        return text;
    }
    let mut result = String::with_capacity(text.len());
    for (index, c) in text.char_indices() {
        let rest = &text[index..];
        if is_safe(c) || rest.starts_with("\r\n") || colour && starts_with_color(rest) {
            result.push(c);
        } else {
            result.push_str(&format!("\\u{:04x}", u32::from(c)));
        }
    }
    result
}

fn starts_with_color(text: &str) -> bool {
    matches!(
        text.as_bytes(),
        [0x1b, b'[', b'0'..=b'2', b'm', ..] | [0x1b, b'[', b'3' | b'9', b'1'..=b'7', b'm', ..]
    )
}

/// Somebody's text, fit for one line of a terminal.
pub fn harmless(text: &str) -> Cow<'_, str> {
    if text.chars().all(is_harmless) {
        return Cow::Borrowed(text);
    }
    let shown = |c: char| match is_harmless(c) {
        true => c.to_string(),
        false => c.escape_unicode().to_string(),
    };
    Cow::Owned(text.chars().map(shown).collect())
}

/// What a piece of text means, as a colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// It is as it should be.
    Good,
    /// It is not.
    Bad,
    /// Nobody can tell.
    Unsure,
    /// Less important.
    Dim,
    /// More important.
    Strong,
    /// It leaves a process.
    Sent,
    /// It reaches one.
    Received,
}

impl Style {
    const fn code(self) -> &'static str {
        match self {
            Style::Good => "\u{1b}[32m",
            Style::Bad => "\u{1b}[31m",
            Style::Unsure => "\u{1b}[33m",
            Style::Dim => "\u{1b}[2m",
            Style::Strong => "\u{1b}[1m",
            Style::Sent => "\u{1b}[34m",
            Style::Received => "\u{1b}[36m",
        }
    }
}

/// `pieces` with blanks between them, in lines of at most `width` characters if no piece is longer.
pub fn wrapped<'a>(pieces: impl IntoIterator<Item = &'a str>, width: usize) -> String {
    let (mut lines, mut line) = (Vec::new(), String::new());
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
    fn nothing_reorders_what_is_printed() {
        let text = "\u{1b}[32ma\u{202e}b\u{2066}\n";
        assert_eq!(
            escaped(text.to_owned(), true),
            "\u{1b}[32ma\\u202eb\\u2066\n"
        );
        assert_eq!(escaped("\u{1b}[32m".to_owned(), false), "\\u001b[32m");
        // Clear the screen, conceal text, set the window title, overwrite the line, and an 8-bit CSI.
        for attack in [
            "\u{1b}[2J",
            "\u{1b}[8m",
            "\u{1b}]0;x\u{7}",
            "a\rb",
            "\u{9b}2J",
        ] {
            assert!(escaped(attack.to_owned(), true).chars().all(is_harmless));
        }
        assert_eq!(harmless("a\u{1b}[2J\n"), "a\\u{1b}[2J\\u{a}");
        assert_eq!(harmless("später"), "später");
    }
}
