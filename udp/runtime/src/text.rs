//! Truncates and escapes untrusted text so that error messages can safely print it to a terminal.

use std::path::Path;

/// Maximum length of text quoted in an error message, in bytes.
const MAX_QUOTED_CHARS: usize = 60;
/// Maximum length of a quoted path. The limit is higher because the end of a path matters.
const PATH_MAX: usize = 400;

/// Truncates and escapes user input for an error message.
pub(crate) fn sanitize(text: &str) -> String {
    kernel::text::sanitize(text, MAX_QUOTED_CHARS)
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
    kernel::text::sanitize(&path.to_string_lossy(), PATH_MAX)
}
