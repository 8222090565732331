//! Wraps and highlights the lines of a text report.

use kernel::text::sanitize;
use textwrap::core::display_width;
use textwrap::{Options, WordSplitter};

/// Maximum number of columns of a line, unless it is a command or the output of a program.
pub const WIDTH: usize = 100;
/// A character that takes the place of a space at which a line must not break.
pub(super) const FIXED_SPACE: &str = "\u{a0}";

/// The meaning of a highlighted text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Emphasis {
    /// The name of the scenario.
    Title,
    /// A pass.
    Success,
    /// An inconclusive result or a warning.
    Warning,
    /// A failure.
    Failure,
    /// Secondary information.
    Faint,
}

/// Breaks a text into lines of at most [`WIDTH`] columns, at spaces if possible. The first line
/// starts with `prefix`, and the others with `indent`. Each line ends with a newline. Control
/// characters and line breaks in the text are escaped.
#[must_use]
pub fn wrap(prefix: &str, text: &str, indent: &str) -> String {
    wrap_styled(prefix, &escaped(text), indent)
}

pub(super) fn escaped(text: &str) -> String {
    sanitize(text, usize::MAX)
}

/// Like [`wrap`], for a text with colors, whose other parts are already escaped.
pub(super) fn wrap_styled(prefix: &str, text: &str, indent: &str) -> String {
    let options = Options::new(WIDTH).word_splitter(WordSplitter::NoHyphenation);
    let options = options.initial_indent(prefix).subsequent_indent(indent);
    // A command or another piece of code stays on one line, if it fits.
    let mut protected = String::new();
    for (index, part) in text.split('`').enumerate() {
        let is_code = index % 2 == 1 && display_width(part) + display_width(indent) < WIDTH - 8;
        protected.extend((index > 0).then_some('`'));
        protected += &if is_code { part.replace(' ', FIXED_SPACE) } else { part.to_owned() };
    }
    let lines = textwrap::wrap(&protected, options);
    lines.iter().map(|line| line.replace(FIXED_SPACE, " ").trim_end().to_owned() + "\n").collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn wrapping_keeps_the_text_within_the_width(text in "( {0,2}[aé✘`]{1,130}){0,6}") {
            let wrapped = wrap("  ", &text, "    ");
            prop_assert!(wrapped.lines().all(|line| line.chars().count() <= WIDTH));
            prop_assert_eq!(wrapped.replace([' ', '\n'], ""), text.replace(' ', ""));
        }

        #[test]
        fn wrapping_keeps_a_command_on_one_line(before in "([a-z]{1,9} ){0,40}") {
            let wrapped = wrap("", &format!("{before}`check --shrink latest` helps"), "  ");
            prop_assert!(wrapped.contains("`check --shrink latest`"));
        }
    }
}
