//! Parser for GML, the Graph Modeling Language (Himsolt 1997):
//! `graph [ node [ id 1 ] edge [ source 1 target 2 value 3 ] ]`.
//!
//! The crate `gml_parser` rejects comments and fractions.

use std::collections::{BTreeMap, BTreeSet};

use super::lexer::{DEPTH_MAX, Language, Lexer, Token};
use super::{
    ParsedGraph, TopologyError, Weight, edge_weight, line_error, node_numbers, sanitize,
    weight_rank,
};

/// The number of entries, such as `Creator`, that can precede the graph.
const METADATA_MAX: usize = 32;

/// The scalar fields of a list.
type Fields = Vec<(String, String)>;

enum Value {
    Scalar(String),
    List(Fields),
}

/// Returns whether the text looks like GML.
pub(super) fn detect(text: &str) -> bool {
    open_graph(&mut Lexer::new(text, Language::Gml)).is_ok()
}

/// Skips the metadata and `graph [`. Returns the line of that.
fn open_graph(lexer: &mut Lexer<'_>) -> Result<u32, TopologyError> {
    for _ in 0..=METADATA_MAX {
        let key = lexer.next_or(1, "expected `graph`")?;
        if key.is("graph") && lexer.accept("[")? {
            return Ok(key.line);
        }
        parse_value(lexer, &key, 0)?;
    }
    Err(line_error(1, "expected `graph`"))
}

/// Parses a GML graph.
pub(super) fn read(text: &str) -> Result<ParsedGraph, TopologyError> {
    let lexer = &mut Lexer::new(text, Language::Gml);
    let line = open_graph(lexer)?;
    let mut parsed = ParsedGraph::default();
    let mut nodes: Vec<(String, Option<String>, u32)> = Vec::new();
    let mut edges: Vec<([String; 2], Option<Weight>, u32)> = Vec::new();
    while !lexer.accept("]")? {
        let key = lexer.next_or(line, "unterminated graph, expected `]`")?;
        let fields = match parse_value(lexer, &key, 0)? {
            Value::List(fields) => fields,
            Value::Scalar(text) if key.is("directed") && !["0", "1"].contains(&text.as_str()) => {
                return Err(line_error(key.line, "`directed` must be 0 or 1"));
            }
            Value::Scalar(text) => {
                parsed.directed |= key.is("directed") && text == "1";
                continue;
            }
        };
        let field = |name: &str| {
            let found = fields.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
            let missing = || line_error(key.line, format!("{} is missing `{name}`", key.text));
            found.map(|(_, text)| text.clone()).ok_or_else(missing)
        };
        let names = fields.iter().map(|(name, _)| name.as_str());
        if key.is("node") {
            if field("isGroup").is_ok_and(|it| it == "1") {
                return Err(line_error(
                    key.line,
                    "groups of nodes are not supported; ungroup them",
                ));
            }
            nodes.push((field("id")?, field("label").ok(), key.line));
            parsed.ignore(names);
        } else if key.is("edge") {
            parsed.ignore_all_but_weight(names);
            edges.push((
                [field("source")?, field("target")?],
                edge_weight(&fields, key.line)?,
                key.line,
            ));
        }
    }
    while let Some(key) = lexer.peek()?.cloned() {
        if key.is("graph") {
            return Err(line_error(key.line, "a file can hold only one graph"));
        }
        lexer.next_or(key.line, "")?;
        parse_value(lexer, &key, 0)?;
    }

    // NetworkX numbers the `id`s in order of appearance, and keeps each node's name in its label.
    let labels =
        Vec::from_iter(nodes.iter().map(|(_, label, _)| label.as_deref().unwrap_or_default()));
    let uses_labels =
        node_numbers(&labels).is_some() && BTreeSet::from_iter(&labels).len() == labels.len();
    let mut names = BTreeMap::new();
    for ((id, _, line), label) in nodes.iter().zip(labels) {
        let name = if uses_labels { label } else { id.as_str() };
        if names.insert(id, name).is_some() {
            return Err(line_error(*line, format!("duplicate node `{}`", sanitize(id))));
        }
        parsed.add_node(name);
    }
    for (ends, weight, line) in &edges {
        let [from, to] = ends.each_ref().map(|id| {
            let unknown =
                || line_error(*line, format!("`{}`, expected the id of a node", sanitize(id)));
            // A file without any `node` is a plain list of edges.
            names.get(id).copied().or(names.is_empty().then_some(id.as_str())).ok_or_else(unknown)
        });
        parsed.add_edge(from?, to?, *weight);
    }
    Ok(parsed)
}

/// Parses the value of a key. Of a list, returns the scalar fields and skips the nested lists.
fn parse_value(lexer: &mut Lexer<'_>, key: &Token<'_>, depth: u32) -> Result<Value, TopologyError> {
    if key.is(",") {
        return Err(key.instead_of("a key; write a decimal comma as a point"));
    } else if key.is_quoted || !key.text.starts_with(|c: char| c.is_alphabetic() || c == '_') {
        return Err(key.instead_of("a key"));
    }
    let value = lexer.next_or(key.line, "key has no value")?;
    if value.is_punctuation() && !value.is("[") {
        return Err(line_error(key.line, "key has no value"));
    } else if !value.is("[") {
        return Ok(Value::Scalar(value.text.into_owned()));
    } else if depth == DEPTH_MAX {
        let message =
            format!("lists are nested more than {DEPTH_MAX} levels deep; check for a missing `]`");
        return Err(line_error(value.line, message));
    }
    let mut fields = Vec::new();
    while !lexer.accept("]")? {
        let key = lexer.next_or(value.line, "this bracket is never closed")?;
        match parse_value(lexer, &key, depth + 1)? {
            Value::Scalar(text) => fields.push((key.text.into_owned(), text)),
            // A list is no valid weight, but must not pass for a missing one.
            Value::List(_) if weight_rank(&key.text).is_some() && !key.is("LabelGraphics") => {
                fields.push((key.text.into_owned(), "[..]".to_owned()));
            }
            Value::List(_) => (),
        }
    }
    Ok(Value::List(fields))
}
