//! Finds a value in the text of a larger one.

/// Returns whether `text` has `word`, other than as a part of a longer word or number. A word that
/// ends with an ellipsis is the start of a long one.
pub(super) fn has_word(text: &str, word: &str) -> bool {
    let is_cut = word.ends_with('…');
    let word = word.trim_end_matches('…');
    let joins = |edge: Option<char>, next: Option<char>| {
        edge.zip(next).is_some_and(|(edge, next)| is_word(edge) && is_word(next))
    };
    !word.is_empty()
        && text.match_indices(word).any(|(start, _)| {
            let after = text[start + word.len()..].chars().next();
            !joins(word.chars().next(), text[..start].chars().next_back())
                && (is_cut || !joins(word.chars().next_back(), after))
        })
}

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}
