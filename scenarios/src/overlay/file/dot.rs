//! DOT, the language of Graphviz: `graph { a -- b [weight=3] }`, `digraph { a -> b -> {c d} }`. Subgraphs are read as if their
//! brackets were not there, but for those at the end of an edge.

use std::collections::BTreeSet;

use super::words::{Word, first_words, words};
use super::{Impossible, Listed, at, edge_weight, is_weight, shown, weight};

/// Maximum number of edges that statements such as `{a b} -- {c d}` may expand to in one file. The expansion is quadratic in the
/// file size, so it has a lower limit than edges that are listed individually.
const EXPANDED_EDGES_MAX: usize = 1_000_000;

/// Does the text look like DOT?
pub(super) fn is_it(text: &str) -> bool {
    let words = first_words(text, 4);
    let begins = words
        .iter()
        .position(|word| word.is("graph") || word.is("digraph"));
    begins.is_some_and(|place| {
        let before = &words[..place];
        let open = words[place + 1..].iter().take(2).any(|word| word.is("{"));
        open && before.iter().all(|word| word.is("strict"))
    })
}

/// Reads a graph.
pub(super) fn read(text: &str) -> Result<Listed, Impossible> {
    let words = words(text);
    let mut listed = Listed {
        directed: words.iter().any(|word| word.is("digraph")),
        ..Listed::default()
    };
    let open = words.iter().position(|word| word.is("{")).unwrap_or(0);
    let mut at_word = open + 1;
    let mut depth = 1;
    let source_groups = source_groups(&words);
    let mut expanded = 0;
    while let Some(word) = words.get(at_word) {
        at_word += 1;
        if source_groups.contains(&(at_word - 1)) {
            at_word -= 1;
            statement(&words, &mut at_word, &mut listed, &mut expanded)?;
        } else if word.is("{") {
            depth += 1;
        } else if word.is("}") {
            depth -= 1;
            if depth == 0 {
                return match words[at_word..].iter().find(|word| !word.is(";")) {
                    Some(extra) => Err(at(
                        extra.line,
                        "text after the end of the graph; a file can hold only one graph",
                    )),
                    None => Ok(listed),
                };
            }
        } else if word.is("subgraph") {
            // Its name, if it has one, is no node.
            at_word += usize::from(words.get(at_word).is_some_and(|next| !next.is("{")));
        } else if word.is("graph") || word.is("node") || word.is("edge") {
            let defaults = attributes(&words, &mut at_word)?;
            if word.is("edge")
                && defaults
                    .iter()
                    .any(|(key, text)| is_weight(key).is_some() && weight(key, text).is_some())
            {
                return Err(at(
                    word.line,
                    "default edge weights are not supported; write the weight on each edge",
                ));
            }
        } else if words.get(at_word).is_some_and(|next| next.is("=")) {
            at_word += 2;
        } else if !(word.is(";") || word.is(",")) {
            at_word -= 1;
            statement(&words, &mut at_word, &mut listed, &mut expanded)?;
        }
    }
    let line = words.last().map_or(1, |word| word.line);
    Err(at(line, "the graph has no end, expected `}`"))
}

/// Parses a node or a chain of edges with its attributes. `expanded` counts toward [`EXPANDED_EDGES_MAX`].
fn statement(
    words: &[Word],
    at_word: &mut usize,
    listed: &mut Listed,
    expanded: &mut usize,
) -> Result<(), Impossible> {
    let (start, line) = (*at_word, words[*at_word].line);
    let mut chain = vec![end(words, at_word)?];
    while words
        .get(*at_word)
        .is_some_and(|word| word.is("--") || word.is("->"))
    {
        if words[*at_word].is("->") != listed.directed {
            return Err(at(line, "use `--` in a `graph` and `->` in a `digraph`"));
        }
        *at_word += 1;
        chain.push(end(words, at_word)?);
    }
    let is_comma = |index: usize| words.get(index).is_some_and(|word| word.is(","));
    let is_node_list = is_comma(start - 1) || is_comma(*at_word);
    if chain.len() > 1 && is_node_list {
        return Err(at(
            line,
            "a list of nodes next to an edge is not supported; write `{a b} -- c`, and separate statements with `;`",
        ));
    }
    let said = attributes(words, at_word)?;
    match &chain[..] {
        [alone] => {
            for node in alone {
                listed.node(node);
            }
        }
        chain => {
            let weight = edge_weight(&said, line)?;
            for ends in chain.windows(2) {
                let (sources, targets) = (ends[0].len(), ends[1].len());
                if sources > 1 && targets > 1 {
                    *expanded = expanded.saturating_add(sources.saturating_mul(targets));
                }
                if *expanded > EXPANDED_EDGES_MAX {
                    let problem = format!(
                        "edges between groups (here {sources} × {targets} nodes) expand to more than {EXPANDED_EDGES_MAX} edges; \
                         use smaller groups or list the edges individually"
                    );
                    return Err(at(line, problem));
                }
                listed.all_edges(&ends[0], &ends[1], weight);
            }
        }
    }
    Ok(())
}

/// The nodes at one end of an edge: `a`, or `{b c}`.
fn end(words: &[Word], at_word: &mut usize) -> Result<Vec<String>, Impossible> {
    let missing = |line| at(line, "an edge has two ends, as in `a -- b`");
    let mut next = || {
        let word = words.get(*at_word);
        *at_word += 1;
        word.ok_or_else(|| missing(words.last().map_or(1, |word| word.line)))
    };
    let mut first = next()?;
    if first.is("subgraph") {
        first = next()?;
        if !first.is("{") {
            first = next()?;
        }
        if !first.is("{") {
            return Err(at(
                first.line,
                "expected `{` and the nodes of this subgraph",
            ));
        }
    }
    let mut nodes = Vec::new();
    if first.is("{") {
        loop {
            match next()? {
                word if word.is("}") => break,
                word if word.is(";") || word.is(",") => (),
                word => nodes.push(name(word)?),
            }
        }
    } else {
        nodes.push(name(first)?);
    }
    port(words, at_word);
    Ok(nodes)
}

/// Returns the index of every `{` whose matching `}` is followed by an edge operator.
fn source_groups(words: &[Word]) -> BTreeSet<usize> {
    let (mut open, mut groups) = (Vec::new(), BTreeSet::new());
    for (index, word) in words.iter().enumerate() {
        if word.is("{") {
            open.push(index);
        } else if word.is("}")
            && let Some(start) = open.pop()
            && let Some(next) = words.get(index + 1)
            && (next.is("--") || next.is("->"))
        {
            groups.insert(start);
        }
    }
    groups
}

fn name(word: &Word) -> Result<String, Impossible> {
    let is_sign = !word.quoted
        && !word
            .text
            .starts_with(|c: char| c.is_alphanumeric() || "_-.".contains(c));
    let is_keyword = ["subgraph", "node", "edge", "graph", "--", "->"]
        .iter()
        .any(|keyword| word.is(keyword));
    if is_keyword {
        let problem = format!(
            "`{}`, expected a node; a group at the end of an edge can only list nodes",
            word.text
        );
        return Err(at(word.line, problem));
    }
    match is_sign {
        true => Err(at(
            word.line,
            format!("`{}`, expected a node", shown(&word.text)),
        )),
        false => Ok(word.text.clone()),
    }
}

/// `a:port` is the node `a`.
fn port(words: &[Word], at_word: &mut usize) {
    while words.get(*at_word).is_some_and(|word| word.is(":")) {
        *at_word += 2;
    }
}

/// `[key=value, ..]`, if that stands here.
fn attributes(words: &[Word], at_word: &mut usize) -> Result<Vec<(String, String)>, Impossible> {
    let mut all = Vec::new();
    while words.get(*at_word).is_some_and(|word| word.is("[")) {
        let begin = words[*at_word].line;
        let close = words[*at_word..].iter().position(|word| word.is("]"));
        let Some(close) = close else {
            return Err(at(begin, "this bracket is never closed"));
        };
        let inside = &words[*at_word + 1..*at_word + close];
        for three in inside.windows(3).filter(|three| three[1].is("=")) {
            all.push((three[0].text.clone(), three[2].text.clone()));
        }
        *at_word += close + 1;
    }
    Ok(all)
}
