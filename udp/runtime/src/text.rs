//! Truncates and escapes untrusted text so that error messages can safely print it to a terminal.

use std::path::Path;

use kernel::text::is_printable;

/// Maximum length of text quoted in an error message, in characters.
const MAX_QUOTED_CHARS: usize = 60;
/// Maximum length of a quoted path. The limit is higher because the end of a path matters.
const PATH_MAX: usize = 400;

/// Truncates and escapes user input for an error message.
pub(crate) fn sanitize(text: &str) -> String {
    truncate_and_escape(text, MAX_QUOTED_CHARS)
}

/// Like [`sanitize`] for two different texts. Omits a long common start, so that the difference
/// remains visible.
pub(crate) fn sanitize_difference(texts: [&str; 2]) -> [String; 2] {
    let pairs = texts[0].chars().zip(texts[1].chars());
    let common = pairs.take_while(|(first, second)| first == second).count();
    texts.map(|text| match common.saturating_sub(MAX_QUOTED_CHARS / 2) {
        0 => sanitize(text),
        omitted => format!("…{}", sanitize(&String::from_iter(text.chars().skip(omitted)))),
    })
}

/// Truncates and escapes a path for an error message.
pub(crate) fn path(path: &Path) -> String {
    truncate_and_escape(&path.to_string_lossy(), PATH_MAX)
}

/// Truncates `text` to `max` characters and escapes the unprintable ones.
pub(crate) fn truncate_and_escape(text: &str, max: usize) -> String {
    let mut out = String::new();
    for (index, c) in text.chars().enumerate() {
        if index == max {
            out.push('…');
            break;
        }
        if is_printable(c) {
            out.push(c);
        } else {
            out.extend(c.escape_unicode());
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_text_is_truncated_and_escaped() {
        assert_eq!(sanitize("a\u{1b}[31m\n\u{202e}"), "a\\u{1b}[31m\\u{a}\\u{202e}");
        assert_eq!(sanitize(&"x".repeat(1000)).chars().count(), MAX_QUOTED_CHARS + 1);
        assert_eq!(path(Path::new("a/b\r")), "a/b\\u{d}");
    }
}
