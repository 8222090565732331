//! Short text summaries of payloads, node lists and counts, for traces and reports.
//!
//! # Examples
//!
//! ```
//! use kernel::summary::summary;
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

/// Returns the `Display` output of `value`, truncated to 60 characters and with control characters replaced. Formatting
/// stops at the limit, so large payloads are cheap to summarize.
#[must_use]
pub fn summary(value: &(impl Display + ?Sized)) -> String {
    let mut text = String::new();
    summarize_into(&mut text, value, MAX_SUMMARY_CHARS);
    text
}

/// Writes a [`summary`] of at most `max_chars` characters into an empty string, reusing its allocation.
pub fn summarize_into(text: &mut String, value: &(impl Display + ?Sized), max_chars: usize) {
    let mut writer = TruncatingWriter { text, remaining: max_chars, truncated: false };
    // If formatting fails, keep the partial output.
    let _ = write!(writer, "{value}");
    if writer.truncated {
        text.pop();
        text.push('…');
    }
}

/// Formats a list of nodes: `node 1`, `nodes 2, 3, 4` or `nodes 2, 3, 4, 5, 6, 7 and 92 more`.
#[must_use]
pub fn node_list(nodes: &[NodeId]) -> String {
    let listed = &nodes[..nodes.len().min(MAX_LISTED_NODES)];
    let text = match listed.len() == 1 || listed.iter().any(|it| it.name().is_some()) {
        true => listed.iter().map(|it| it.named().to_string()).collect::<Vec<_>>().join(", "),
        false => format!(
            "nodes {}",
            listed.iter().map(|it| it.0.to_string()).collect::<Vec<_>>().join(", ")
        ),
    };
    match nodes.len() - listed.len() {
        0 => text,
        omitted_count => format!("{text} and {omitted_count} more"),
    }
}

/// Formats a count with a singular or plural noun: `1 message`, `2 messages`, `3 deliveries`.
#[must_use]
pub fn pluralize(count: u64, noun: &str) -> String {
    match (count, noun.strip_suffix('y')) {
        (1, _) => format!("1 {noun}"),
        (_, Some(stem)) if !stem.ends_with(['a', 'e', 'o']) => format!("{count} {stem}ies"),
        _ => format!("{count} {noun}s"),
    }
}

/// Returns whether a message matches one of `kinds`. An empty list matches every message.
///
/// A message matches a kind if that word appears in its `Display` output, outside quotes. For example,
/// `Msg{#3 Data{"hi"}}` matches both `Msg` and `Data`.
#[must_use]
pub fn is_of_kind(msg: &impl Display, kinds: &[String]) -> bool {
    if kinds.is_empty() {
        return true;
    }
    let mut matcher = KindMatcher {
        kinds,
        word: String::new(),
        in_quotes: false,
        escaped: false,
        has_match: false,
    };
    // The matcher returns an error to stop formatting at the first match.
    let _ = write!(matcher, "{msg} ");
    matcher.has_match
}

/// A writer that compares each unquoted word of its input with a list of kinds.
struct KindMatcher<'a> {
    kinds: &'a [String],
    word: String,
    in_quotes: bool,
    escaped: bool,
    has_match: bool,
}

impl Write for KindMatcher<'_> {
    fn write_str(&mut self, part: &str) -> fmt::Result {
        for c in part.chars() {
            if self.in_quotes {
                let is_unescaped = !self.escaped;
                self.escaped = is_unescaped && c == '\\';
                self.in_quotes = !(is_unescaped && c == '"');
            } else if c.is_alphanumeric() || c == '_' {
                self.word.push(c);
            } else {
                self.in_quotes = c == '"';
                self.has_match = self.kinds.contains(&self.word);
                self.word.clear();
                if self.has_match {
                    return Err(fmt::Error);
                }
            }
        }
        Ok(())
    }
}

/// A writer that accepts a limited number of characters and then returns an error.
struct TruncatingWriter<'a> {
    text: &'a mut String,
    remaining: usize,
    truncated: bool,
}

impl Write for TruncatingWriter<'_> {
    fn write_str(&mut self, part: &str) -> fmt::Result {
        // Fast path for printable ASCII that fits. Speed matters because recording a trace formats a summary for every
        // event.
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
    use super::super::text::Text;
    use super::*;

    #[test]
    fn kind_matches_only_unquoted_words() {
        let has_kind = |summary: &str, kind: &str| is_of_kind(&summary, &[kind.to_string()]);
        assert!(has_kind("Data{1.0 \"hi\"}", "Data"));
        assert!(has_kind("Frame{7 Data{1.0 \"hi\"}}", "Data"), "a nested kind should match");
        assert!(has_kind("Ack", "Ack"), "a kind at the end of the summary should match");
        assert!(!has_kind("Database{1}", "Data") && !has_kind("Data_2", "Data"));
        let quoted = Text::from("say \"Data\" \\").to_string();
        assert!(!has_kind(&quoted, "Data") && has_kind(&(quoted + " Data"), "Data"));
        assert!(is_of_kind(&"anything", &[]));
    }

    #[test]
    fn truncates_and_replaces_control_characters() {
        assert_eq!(summary("hello"), "hello");
        assert_eq!(summary(&"x".repeat(60)), "x".repeat(60));
        assert_eq!(summary(&"x".repeat(61)), format!("{}…", "x".repeat(59)));
        assert_eq!(summary("a\u{1b}[31m\u{9b}b"), "a\u{fffd}[31m\u{fffd}b");
    }
}
