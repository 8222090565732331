//! GML, the Graph Modelling Language (Himsolt 1997): `graph [ node [ id 1 ] edge [ source 1 target 2 value 3 ] ]`.

use super::words::{Word, words};
use super::{Impossible, Listed, at, edge_weight};

/// Maximum nesting depth of lists inside `graph`. Bounds the parser's recursion.
const DEPTH_MAX: u32 = 64;

/// Does the text look like GML? Before the graph may stand who made it.
pub(super) fn is_it(text: &str) -> bool {
    let start: String = text.chars().take(10_000).collect();
    let words = words(&start);
    let graph = words.windows(2).find(|pair| pair[0].is("graph"));
    graph.is_some_and(|pair| pair[1].is("["))
}

/// Reads a graph. Nodes are told apart by their ids, which edges name; labels only show them.
pub(super) fn read(text: &str) -> Result<Listed, Impossible> {
    let words = words(text);
    let mut listed = Listed::default();
    let begin = words.iter().position(|word| word.is("graph")).unwrap_or(0);
    let mut at_word = begin + 2;
    while let Some(word) = words.get(at_word) {
        if word.is("]") {
            return Ok(listed);
        }
        let fields = value(&words, &mut at_word, 0)?;
        let field = |name: &str| {
            let mut all = fields.iter();
            all.find(|(key, _)| key.eq_ignore_ascii_case(name))
                .map(|(_, text)| text.clone())
        };
        if word.is("directed") {
            listed.directed = fields.first().is_some_and(|(_, text)| text == "1");
        } else if word.is("node") {
            let id = field("id").ok_or_else(|| at(word.line, "a node without `id`"))?;
            listed.node(&id);
        } else if word.is("edge") {
            let end = |name| {
                field(name).ok_or_else(|| at(word.line, format!("an edge without `{name}`")))
            };
            let weight = edge_weight(&fields, word.line)?;
            listed.edge(&end("source")?, &end("target")?, weight);
        }
    }
    let line = words.last().map_or(1, |word| word.line);
    Err(at(line, "the graph has no end, expected `]`"))
}

/// What follows a key: one value under the key itself, or the fields of a list. Lists inside are passed over.
fn value(
    words: &[Word],
    at_word: &mut usize,
    depth: u32,
) -> Result<Vec<(String, String)>, Impossible> {
    let key = &words[*at_word];
    let Some(next) = words.get(*at_word + 1) else {
        return Err(at(key.line, "a key without a value"));
    };
    *at_word += 2;
    if !next.is("[") {
        return Ok(vec![(key.text.clone(), next.text.clone())]);
    }
    if depth == DEPTH_MAX {
        let problem =
            format!("lists are nested more than {DEPTH_MAX} levels deep; check for a missing `]`");
        return Err(at(next.line, problem));
    }
    let mut fields = Vec::new();
    while let Some(word) = words.get(*at_word) {
        if word.is("]") {
            *at_word += 1;
            return Ok(fields);
        }
        let is_list = words.get(*at_word + 1).is_some_and(|next| next.is("["));
        let inner = value(words, at_word, depth + 1)?;
        if !is_list {
            fields.extend(inner);
        }
    }
    Err(at(next.line, "this bracket is never closed"))
}
