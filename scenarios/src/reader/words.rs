//! Helpers for messages: spelling suggestions, lists and sanitizing of user input.

pub(crate) use sim_core::kernel::text::is_printable;

/// Returns the candidate most similar to `name`, if one is close enough.
#[must_use]
pub fn similar<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    // The distance metrics take quadratic time, and a name this long is not a typo.
    if name.len() > 64 {
        return None;
    }
    let lower = name.to_lowercase();
    let mut best: Option<(usize, &str)> = None;
    // A much longer candidate cannot be similar, and the edit distance allocates a table of both lengths.
    for candidate in candidates.into_iter().filter(|other| other.len() <= 4_096) {
        let other = candidate.to_lowercase();
        let distance = strsim::damerau_levenshtein(&lower, &other);
        // Allow one edit in a two-letter name, but none in a one-letter name, or `k` would suggest `n`.
        let near = distance <= 2.min(name.chars().count() / 2)
            || strsim::jaro_winkler(&lower, &other) >= 0.85;
        if near && best.is_none_or(|(least, _)| distance < least) {
            best = Some((distance, candidate));
        }
    }
    best.map(|(_, candidate)| candidate)
}

/// Joins names as `a, b, c`, truncating a long list.
pub(crate) fn listed<S: AsRef<str>>(names: impl IntoIterator<Item = S>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| shown(name.as_ref())).collect();
    let more = names.len().saturating_sub(LISTED_MAX);
    let mut text = names[..names.len() - more].join(", ");
    if more > 0 {
        text.push_str(&format!(", and {more} more"));
    }
    text
}

/// Like `listed`, but states explicitly that an empty list has no entries.
pub(crate) fn listed_or_none<S: AsRef<str>>(names: impl IntoIterator<Item = S>) -> String {
    match listed(names) {
        names if names.is_empty() => "none".to_owned(),
        names => names,
    }
}

const LISTED_MAX: usize = 24;

/// Truncates and sanitizes user input for use in a one-line message.
pub(crate) fn shown(text: &str) -> String {
    harmless(text, SHOWN_MAX)
}

/// Sanitizes `text` for a terminal and truncates it to about `most` bytes.
pub(crate) fn harmless(text: &str, most: usize) -> String {
    let mut out = String::new();
    for c in text.chars() {
        if out.len() >= most {
            out.push('…');
            break;
        }
        if is_printable(c) {
            out.push(c)
        } else {
            out.extend(c.escape_unicode())
        }
    }
    out
}

const SHOWN_MAX: usize = 40;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_what_was_meant_and_nothing_far_fetched() {
        let fields = ["latency", "loss", "duplicate"];
        assert_eq!(similar("los", fields), Some("loss"));
        assert_eq!(similar("Latency", fields), Some("latency"));
        assert_eq!(similar("dupicate", fields), Some("duplicate"));
        assert_eq!(similar("x", ["n", "k"]), None);
        assert_eq!(similar("bandwidth", fields), None);
        assert_eq!(
            similar("delivery_rate", ["delivery_ratio", "messages"]),
            Some("delivery_ratio")
        );
    }

    #[test]
    fn foreign_text_is_cut_and_made_harmless() {
        assert_eq!(shown("a\u{1b}[31m\n"), "a\\u{1b}[31m\\u{a}");
        assert_eq!(shown(&"x".repeat(1000)).chars().count(), 41);
    }
}
