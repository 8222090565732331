//! Helpers for messages: spelling suggestions, lists and sanitizing of user input.

pub(crate) use kernel::text::{is_printable, sanitize};

/// Plausible guesses for scenario keywords, with one `guess keyword` pair per line. If replacing
/// the word is not enough, the rest of the line is a hint.
const SYNONYMS: &str = include_str!("synonyms.txt");

/// Returns the candidate for which `name` is a known synonym, and a hint if there is one.
pub(crate) fn synonym(
    name: &str,
    candidates: &[&str],
) -> Option<(&'static str, Option<&'static str>)> {
    SYNONYMS.lines().find_map(|line| {
        let mut parts = line.splitn(3, ' ');
        let guess = parts.next()?;
        let keyword = parts.next()?;
        (guess == name && candidates.contains(&keyword)).then(|| (keyword, parts.next()))
    })
}

/// Returns the candidate to suggest for the unknown `name`. That is the candidate for which `name`
/// is a synonym, or else the most similar one. Returns `None` if none is close enough.
#[must_use]
pub fn closest_match<'a>(
    name: &str,
    candidates: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    // The distance metrics take quadratic time, and a name this long is not a typo.
    if name.len() > 64 {
        return None;
    }
    let candidates: Vec<&str> = candidates.into_iter().collect();
    let stem = name.trim_end_matches("_at").trim_end_matches("_time");
    if let Some((keyword, _)) = synonym(name, &candidates).or_else(|| synonym(stem, &candidates)) {
        return Some(keyword);
    }
    let lower = name.to_lowercase().replace("broadcast", "multicast");
    let mut best: Option<(usize, &str)> = None;
    // Skip much longer candidates. They cannot be similar to `name`, and the edit distance needs
    // time and memory proportional to the product of the two lengths.
    for candidate in candidates.into_iter().filter(|other| other.len() <= 2 * lower.len() + 2) {
        let other = candidate.to_lowercase();
        let distance = strsim::damerau_levenshtein(&lower, &other);
        // Allow one edit in a two-letter name, but none in a one-letter name. Without this rule,
        // `n` would be suggested for `k`.
        let is_typo = distance <= if lower.len() < 8 { 1.min(lower.len() / 2) } else { 2 };
        // A long common start indicates another form of the same word. A similarity in the middle,
        // as between `reorder` and `recorded`, does not.
        let common = lower.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
        let is_close = is_typo
            || common >= 4 && 2 * common >= lower.len().max(other.len())
            || common >= 3 && distance <= 2 && lower.len() < 7;
        if is_close && best.is_none_or(|(best_distance, _)| distance < best_distance) {
            best = Some((distance, candidate));
        }
    }
    best.map(|(_, candidate)| candidate)
}

/// Joins names as `a, b, c`, truncating a long list.
pub(crate) fn join_names<S: AsRef<str>>(names: impl IntoIterator<Item = S>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| sanitize_input(name.as_ref())).collect();
    let omitted = names.len().saturating_sub(JOINED_NAMES_MAX);
    let mut text = names[..names.len() - omitted].join(", ");
    if omitted > 0 {
        text.push_str(&format!(", and {omitted} more"));
    }
    text
}

/// Like `join_names`, but a truncated list starts with the names that share the most words with
/// `unknown`.
pub(crate) fn join_relevant_names<'a>(
    unknown: &str,
    names: impl IntoIterator<Item = &'a str>,
) -> String {
    let mut names: Vec<&str> = names.into_iter().collect();
    if names.len() > JOINED_NAMES_MAX && unknown.len() <= 64 {
        let starts = unknown.match_indices(char::is_uppercase).map(|(start, _)| start);
        let words: Vec<&str> = starts
            .clone()
            .zip(starts.skip(1).chain([unknown.len()]))
            .map(|(start, end)| &unknown[start..end])
            .collect();
        // A rare word is more informative than a common one.
        let weights: Vec<usize> = words
            .iter()
            .map(|word| names.iter().filter(|name| !name.contains(word)).count())
            .collect();
        names.sort_by_cached_key(|name| {
            let shared = words.iter().zip(&weights).filter(|(word, _)| name.contains(*word));
            std::cmp::Reverse(shared.map(|(_, weight)| weight).sum::<usize>())
        });
    }
    join_names(names)
}

/// Like `join_names`, but returns `none` for an empty list.
pub(crate) fn join_names_or_none<S: AsRef<str>>(names: impl IntoIterator<Item = S>) -> String {
    match join_names(names) {
        names if names.is_empty() => "none".to_owned(),
        names => names,
    }
}

const JOINED_NAMES_MAX: usize = 56;

/// Returns the name of a character that word processors insert, and the one that it replaces.
pub(crate) fn describe_typographic(c: char) -> Option<(String, &'static str)> {
    let (name, plain) = match c {
        '“' | '”' | '„' | '‘' | '’' | '‚' => ("curly quote", "\""),
        '«' | '»' => ("angle quote", "\""),
        '–' | '—' | '−' => ("dash", "-"),
        '\u{a0}' | '\u{202f}' => ("no-break space", " "),
        _ => return None,
    };
    Some((format!("{name} `{c}` (U+{:04X})", u32::from(c)), plain))
}

/// Truncates and sanitizes user input for use in a one-line message.
pub fn sanitize_input(text: &str) -> String {
    sanitize(text, INPUT_BYTES_MAX)
}

const INPUT_BYTES_MAX: usize = 40;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_a_synonym_only_where_it_is_valid() {
        assert_eq!(closest_match("delay", ["loss", "latency"]), Some("latency"));
        assert_eq!(closest_match("delay", ["loss"]), None);
    }

    #[test]
    fn suggests_only_close_matches() {
        let fields = ["latency", "loss", "duplicate"];
        assert_eq!(closest_match("los", fields), Some("loss"));
        assert_eq!(closest_match("Latency", fields), Some("latency"));
        assert_eq!(closest_match("dupicate", fields), Some("duplicate"));
        assert_eq!(closest_match("x", ["n", "k"]), None);
        assert_eq!(closest_match("bandwidth", fields), None);
        assert_eq!(
            closest_match("delivery_rate", ["delivery_ratio", "messages"]),
            Some("delivery_ratio")
        );
    }

    #[test]
    fn user_input_is_truncated_and_escaped() {
        assert_eq!(sanitize_input("a\u{1b}[31m\n"), "a\\u{1b}[31m\\u{a}");
        assert_eq!(sanitize_input(&"x".repeat(1000)).chars().count(), 41);
    }
}
