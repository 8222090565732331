//! Parser for GML, the Graph Modeling Language (Himsolt 1997):
//! `graph [ node [ id 1 ] edge [ source 1 target 2 value 3 ] ]`.

use super::lexer::{Token, tokenize};
use super::{ParsedGraph, TopologyError, edge_weight, line_error};

/// Maximum nesting depth of lists inside `graph`. Bounds the parser's recursion.
const DEPTH_MAX: u32 = 64;

/// Returns whether the text looks like GML. Metadata such as `Creator` may precede the graph.
pub(super) fn detect(text: &str) -> bool {
    let start: String = text.chars().take(10_000).collect();
    let tokens = tokenize(&start);
    let graph = tokens.windows(2).find(|pair| pair[0].is("graph"));
    graph.is_some_and(|pair| pair[1].is("["))
}

/// Parses a GML graph. Nodes are identified by `id`. Their labels are ignored.
pub(super) fn read(text: &str) -> Result<ParsedGraph, TopologyError> {
    let tokens = tokenize(text);
    let mut parsed = ParsedGraph::default();
    let begin = tokens.iter().position(|token| token.is("graph")).unwrap_or(0);
    let mut cursor = begin + 2;
    while let Some(token) = tokens.get(cursor) {
        if token.is("]") {
            return Ok(parsed);
        }
        let fields = parse_entry(&tokens, &mut cursor, 0)?;
        let field = |name: &str| {
            let mut entries = fields.iter();
            entries.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, text)| text.clone())
        };
        let names = fields.iter().map(|(name, _)| name.as_str());
        if token.is("directed") {
            parsed.directed = fields.first().is_some_and(|(_, text)| text == "1");
        } else if token.is("node") {
            let id = field("id").ok_or_else(|| line_error(token.line, "node is missing `id`"))?;
            parsed.add_node(&id);
            parsed.ignore(names);
        } else if token.is("edge") {
            let endpoint = |name| {
                field(name)
                    .ok_or_else(|| line_error(token.line, format!("edge is missing `{name}`")))
            };
            parsed.ignore_all_but_weight(names);
            let weight = edge_weight(&fields, token.line)?;
            parsed.add_edge(&endpoint("source")?, &endpoint("target")?, weight);
        }
    }
    let line = tokens.last().map_or(1, |token| token.line);
    Err(line_error(line, "unterminated graph, expected `]`"))
}

/// Parses a key and its value. If the value is a scalar, returns that single key-value pair. If the
/// value is a list, returns the list's scalar fields and skips its nested lists.
fn parse_entry(
    tokens: &[Token],
    cursor: &mut usize,
    depth: u32,
) -> Result<Vec<(String, String)>, TopologyError> {
    let key = &tokens[*cursor];
    let Some(next) = tokens.get(*cursor + 1) else {
        return Err(line_error(key.line, "key has no value"));
    };
    *cursor += 2;
    if !next.is("[") {
        return Ok(vec![(key.text.clone(), next.text.clone())]);
    }
    if depth == DEPTH_MAX {
        let message =
            format!("lists are nested more than {DEPTH_MAX} levels deep; check for a missing `]`");
        return Err(line_error(next.line, message));
    }
    let mut fields = Vec::new();
    while let Some(token) = tokens.get(*cursor) {
        if token.is("]") {
            *cursor += 1;
            return Ok(fields);
        }
        let is_list = tokens.get(*cursor + 1).is_some_and(|next| next.is("["));
        let inner = parse_entry(tokens, cursor, depth + 1)?;
        if !is_list {
            fields.extend(inner);
        }
    }
    Err(line_error(next.line, "this bracket is never closed"))
}
