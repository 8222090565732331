//! Parser for Graphviz DOT: `graph { a -- b [weight=3] }`, `digraph { a -> b -> {c d} }`. A
//! subgraph that is an endpoint of an edge stands for all of its nodes. Other subgraphs are
//! flattened into the main graph.

use std::collections::BTreeSet;

use super::lexer::{Token, first_tokens, tokenize};
use super::{ParsedGraph, TopologyError, edge_weight, line_error, sanitize, weight, weight_rank};

/// Maximum number of edges that statements such as `{a b} -- {c d}` may expand to in one file. The
/// expansion is quadratic in the file size, so this limit is lower than the limit for individually
/// listed edges.
const EXPANDED_EDGES_MAX: usize = 1_000_000;

/// Returns whether the text looks like DOT.
pub(super) fn detect(text: &str) -> bool {
    let tokens = first_tokens(text, 4);
    let keyword_index = tokens.iter().position(|token| token.is("graph") || token.is("digraph"));
    keyword_index.is_some_and(|index| {
        let before = &tokens[..index];
        let open = tokens[index + 1..].iter().take(2).any(|token| token.is("{"));
        open && before.iter().all(|token| token.is("strict"))
    })
}

/// Parses a DOT graph.
pub(super) fn read(text: &str) -> Result<ParsedGraph, TopologyError> {
    let tokens = tokenize(text);
    let mut parsed = ParsedGraph {
        directed: tokens.iter().any(|token| token.is("digraph")),
        ..ParsedGraph::default()
    };
    let open = tokens.iter().position(|token| token.is("{")).unwrap_or(0);
    let mut cursor = open + 1;
    let mut depth = 1;
    let source_groups = source_groups(&tokens);
    let mut expanded_edges = 0;
    while let Some(token) = tokens.get(cursor) {
        cursor += 1;
        if source_groups.contains(&(cursor - 1)) {
            cursor -= 1;
            parse_statement(&tokens, &mut cursor, &mut parsed, &mut expanded_edges)?;
        } else if token.is("{") {
            depth += 1;
        } else if token.is("}") {
            depth -= 1;
            if depth == 0 {
                return match tokens[cursor..].iter().find(|token| !token.is(";")) {
                    Some(extra) => Err(line_error(
                        extra.line,
                        "text after the end of the graph; a file can hold only one graph",
                    )),
                    None => Ok(parsed),
                };
            }
        } else if token.is("subgraph") {
            // Skip the optional subgraph name, which is not a node.
            cursor += usize::from(tokens.get(cursor).is_some_and(|next| !next.is("{")));
        } else if token.is("graph") || token.is("node") || token.is("edge") {
            let defaults = parse_attributes(&tokens, &mut cursor)?;
            if !token.is("graph") {
                parsed.ignore(defaults.iter().map(|(name, _)| name.as_str()));
            }
            if token.is("edge")
                && defaults
                    .iter()
                    .any(|(key, text)| weight_rank(key).is_some() && weight(key, text).is_some())
            {
                return Err(line_error(
                    token.line,
                    "default edge weights are not supported; write the weight on each edge",
                ));
            }
        } else if tokens.get(cursor).is_some_and(|next| next.is("=")) {
            cursor += 2;
        } else if !(token.is(";") || token.is(",")) {
            cursor -= 1;
            parse_statement(&tokens, &mut cursor, &mut parsed, &mut expanded_edges)?;
        }
    }
    let line = tokens.last().map_or(1, |token| token.line);
    Err(line_error(line, "unterminated graph, expected `}`"))
}

/// Parses a node or a chain of edges, with its attributes. `expanded_edges` is the running total
/// that is checked against [`EXPANDED_EDGES_MAX`].
fn parse_statement(
    tokens: &[Token],
    cursor: &mut usize,
    parsed: &mut ParsedGraph,
    expanded_edges: &mut usize,
) -> Result<(), TopologyError> {
    let start = *cursor;
    let line = tokens[*cursor].line;
    let mut chain = vec![parse_endpoint(tokens, cursor)?];
    while tokens.get(*cursor).is_some_and(|token| token.is("--") || token.is("->")) {
        if tokens[*cursor].is("->") != parsed.directed {
            return Err(line_error(line, "use `--` in a `graph` and `->` in a `digraph`"));
        }
        *cursor += 1;
        chain.push(parse_endpoint(tokens, cursor)?);
    }
    let is_comma = |index: usize| tokens.get(index).is_some_and(|token| token.is(","));
    let is_node_list = is_comma(start - 1) || is_comma(*cursor);
    if chain.len() > 1 && is_node_list {
        return Err(line_error(
            line,
            "a list of nodes next to an edge is not supported; write `{a b} -- c`, and separate \
             statements with `;`",
        ));
    }
    let attrs = parse_attributes(tokens, cursor)?;
    let names = attrs.iter().map(|(name, _)| name.as_str());
    match &chain[..] {
        [nodes] => {
            parsed.ignore(names);
            for node in nodes {
                parsed.add_node(node);
            }
        }
        chain => {
            parsed.ignore_all_but_weight(names);
            let weight = edge_weight(&attrs, line)?;
            for ends in chain.windows(2) {
                let sources = ends[0].len();
                let targets = ends[1].len();
                if sources > 1 && targets > 1 {
                    *expanded_edges =
                        expanded_edges.saturating_add(sources.saturating_mul(targets));
                }
                if *expanded_edges > EXPANDED_EDGES_MAX {
                    let message = format!(
                        "edges between groups (here {sources} × {targets} nodes) expand to more \
                         than {EXPANDED_EDGES_MAX} edges; use smaller groups or list the edges \
                         individually"
                    );
                    return Err(line_error(line, message));
                }
                parsed.add_all_edges(&ends[0], &ends[1], weight);
            }
        }
    }
    Ok(())
}

/// Parses one endpoint of an edge, such as `a` or `{b c}`, and returns its nodes.
fn parse_endpoint(tokens: &[Token], cursor: &mut usize) -> Result<Vec<String>, TopologyError> {
    let missing_endpoint = |line| line_error(line, "an edge needs two endpoints, as in `a -- b`");
    let mut next = || {
        let token = tokens.get(*cursor);
        *cursor += 1;
        token.ok_or_else(|| missing_endpoint(tokens.last().map_or(1, |token| token.line)))
    };
    let mut first = next()?;
    if first.is("subgraph") {
        first = next()?;
        if !first.is("{") {
            first = next()?;
        }
        if !first.is("{") {
            return Err(line_error(first.line, "expected `{` and the nodes of this subgraph"));
        }
    }
    let mut nodes = Vec::new();
    if first.is("{") {
        loop {
            match next()? {
                token if token.is("}") => break,
                token if token.is(";") || token.is(",") => (),
                token => nodes.push(node_name(token)?),
            }
        }
    } else {
        nodes.push(node_name(first)?);
    }
    skip_port(tokens, cursor);
    Ok(nodes)
}

/// Returns the index of every `{` whose matching `}` is followed by an edge operator.
fn source_groups(tokens: &[Token]) -> BTreeSet<usize> {
    let mut open = Vec::new();
    let mut groups = BTreeSet::new();
    for (index, token) in tokens.iter().enumerate() {
        if token.is("{") {
            open.push(index);
        } else if token.is("}")
            && let Some(start) = open.pop()
            && let Some(next) = tokens.get(index + 1)
            && (next.is("--") || next.is("->"))
        {
            groups.insert(start);
        }
    }
    groups
}

fn node_name(token: &Token) -> Result<String, TopologyError> {
    let is_punctuation = !token.is_quoted
        && !token.text.starts_with(|c: char| c.is_alphanumeric() || "_-.".contains(c));
    let is_keyword =
        ["subgraph", "node", "edge", "graph", "--", "->"].iter().any(|keyword| token.is(keyword));
    if is_keyword {
        let message = format!(
            "`{}`, expected a node; a group at the end of an edge can only list nodes",
            token.text
        );
        return Err(line_error(token.line, message));
    }
    if is_punctuation {
        Err(line_error(token.line, format!("`{}`, expected a node", sanitize(&token.text))))
    } else {
        Ok(token.text.clone())
    }
}

/// Skips a port suffix: `a:port` refers to the node `a`.
fn skip_port(tokens: &[Token], cursor: &mut usize) {
    while tokens.get(*cursor).is_some_and(|token| token.is(":")) {
        *cursor += 2;
    }
}

/// Parses any attribute lists `[key=value, ..]` at the current position.
fn parse_attributes(
    tokens: &[Token],
    cursor: &mut usize,
) -> Result<Vec<(String, String)>, TopologyError> {
    let mut pairs = Vec::new();
    while tokens.get(*cursor).is_some_and(|token| token.is("[")) {
        let begin = tokens[*cursor].line;
        let close = tokens[*cursor..].iter().position(|token| token.is("]"));
        let Some(close) = close else {
            return Err(line_error(begin, "this bracket is never closed"));
        };
        let inside = &tokens[*cursor + 1..*cursor + close];
        for triple in inside.windows(3).filter(|triple| triple[1].is("=")) {
            pairs.push((triple[0].text.clone(), triple[2].text.clone()));
        }
        *cursor += close + 1;
    }
    Ok(pairs)
}
