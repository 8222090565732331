//! Short text summaries of payloads, node lists and counts, for traces and reports.
//!
//! # Examples
//!
//! ```
//! use stormglass::kernel::summary::summary;
//!
//! assert_eq!(summary("hello"), "hello");
//! assert_eq!(summary(&"x".repeat(100)).chars().count(), 60);
//! ```

use core::fmt::{self, Display, Write};

use super::id::NodeId;
use super::text::is_printable;

/// The maximum number of nodes that a list names individually.
const MAX_LISTED_NODES: usize = 6;
/// The maximum length of a payload summary, in characters.
pub const MAX_SUMMARY_CHARS: usize = 60;
/// The maximum length of a value in the trace from which a failure is explained, in characters.
pub const MAX_EXPLAINED_CHARS: usize = 1_000;
/// The maximum length of a value in a trace file, in characters.
pub const MAX_WHOLE_CHARS: usize = 100_000;

/// Returns the `Display` output of `value`, truncated to 60 characters and with control characters
/// replaced. Formatting stops at the limit, so large payloads are cheap to summarize.
#[must_use]
pub fn summary(value: &(impl Display + ?Sized)) -> String {
    let mut text = String::new();
    summarize_into(&mut text, value, MAX_SUMMARY_CHARS);
    text
}

/// Writes a [`summary`] of at most `max_chars` characters into an empty string, reusing its
/// allocation.
pub fn summarize_into(text: &mut String, value: &(impl Display + ?Sized), max_chars: usize) {
    let mut writer = TruncatingWriter { text, remaining: max_chars, truncated: false };
    // If formatting fails, keep the partial output.
    let _ = write!(writer, "{value}");
    if writer.truncated {
        text.pop();
        text.push('…');
    }
}

/// Returns the first word of a summary, by which scripts can refer to a timer or a step.
#[must_use]
pub fn first_word(summary: &str) -> &str {
    summary.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}

/// Formats a list of nodes: `node 1`, `nodes 2, 3, 4` or `nodes 2, 3, 4, 5, 6, 7 and 92 more`.
#[must_use]
pub fn node_list(nodes: &[NodeId]) -> String {
    let listed = &nodes[..nodes.len().min(MAX_LISTED_NODES)];
    let text = if listed.len() == 1 || listed.iter().any(|it| it.name().is_some()) {
        listed.iter().map(|it| it.named().to_string()).collect::<Vec<_>>().join(", ")
    } else {
        format!("nodes {}", listed.iter().map(|it| it.0.to_string()).collect::<Vec<_>>().join(", "))
    };
    match nodes.len() - listed.len() {
        0 => text,
        omitted_count => format!("{text} and {omitted_count} more"),
    }
}

/// Formats a count with a singular or plural noun: `1 message`, `2 messages`, `3 deliveries`.
#[must_use]
pub fn pluralize(count: u64, noun: &str) -> String {
    let (stem, suffix) = match (count, noun.strip_suffix('y')) {
        (1, _) => (noun, ""),
        (_, Some(stem)) if !stem.ends_with(['a', 'e', 'o']) => (stem, "ies"),
        _ => (noun, "s"),
    };
    // Every run of a search calls this function, and `format!` would grow its string several times.
    [&count.to_string(), " ", stem, suffix].concat()
}

/// A writer that accepts a limited number of characters and then returns an error.
struct TruncatingWriter<'a> {
    text: &'a mut String,
    remaining: usize,
    truncated: bool,
}

impl Write for TruncatingWriter<'_> {
    fn write_str(&mut self, part: &str) -> fmt::Result {
        // Fast path for printable ASCII that fits. Speed matters because recording a trace formats
        // a summary for every event.
        if part.len() <= self.remaining && part.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
            self.text.push_str(part);
            self.remaining -= part.len();
            return Ok(());
        }
        for c in part.chars() {
            if self.remaining == 0 {
                self.truncated = true;
                return Err(fmt::Error);
            }
            self.text.push(if is_printable(c) { c } else { char::REPLACEMENT_CHARACTER });
            self.remaining -= 1;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn truncates_and_replaces_control_characters() {
        assert_eq!(summary("hello"), "hello");
        assert_eq!(summary(&"x".repeat(60)), "x".repeat(60));
        assert_eq!(summary(&"x".repeat(61)), format!("{}…", "x".repeat(59)));
        assert_eq!(summary("a\u{1b}[31m\u{9b}b"), "a\u{fffd}[31m\u{fffd}b");
    }
}
