//! GraphML, as graph editors write it.

use std::collections::{BTreeMap, BTreeSet};

use roxmltree::{Document, Node};

use super::{Impossible, Listed, WeightFormat, at, is_weight, parse_weight, shown};

/// Maximum number of attributes on one element.
const ATTRIBUTES_MAX: usize = 256;
/// Maximum number of distinct namespace prefixes in a document.
const PREFIXES_MAX: usize = 64;

/// `roxmltree` reads it: a few thousand lines over `memchr`, with positions, without recursion, and it refuses the
/// document types by which a small file can grow large.
pub(super) fn read(text: &str) -> Result<Listed, Impossible> {
    check_limits(text)?;
    let document = Document::parse(text).map_err(|error| {
        let said = error.to_string();
        let place = format!(" at {}", error.pos());
        let said = said.strip_suffix(&place).unwrap_or(&said);
        at(
            error.pos().row,
            format!("no well-formed XML: {}", shown(said)),
        )
    })?;
    let line = |node: Node| document.text_pos_at(node.range().start).row;
    let root = document.root_element();
    if root.tag_name().name() != "graphml" {
        let problem = format!(
            "`<{}>`, expected `<graphml>`",
            shown(root.tag_name().name())
        );
        return Err(at(line(root), problem));
    }
    let mut graphs = root
        .descendants()
        .filter(|node| node.tag_name().name() == "graph");
    let graph = graphs
        .next()
        .ok_or_else(|| at(line(root), "no `<graph>` in it, expected one"))?;
    if let Some(second) = graphs.next() {
        return Err(at(line(second), "a second `<graph>`, expected one"));
    }

    let mut listed = Listed {
        directed: graph.attribute("edgedefault") == Some("directed"),
        ..Listed::default()
    };
    let mut known = BTreeSet::new();
    for node in children(graph, "node") {
        let name = attribute(node, "id").map_err(|problem| at(line(node), problem))?;
        if !known.insert(name) {
            let problem = format!("the node `{}` for the second time", shown(name));
            return Err(at(line(node), problem));
        }
        listed.node(name);
    }

    if let Some(hyper) = children(graph, "hyperedge").next() {
        let problem = "a `<hyperedge>`, expected links of two nodes: `<edge>`";
        return Err(at(line(hyper), problem));
    }
    // `<key id="d1" attr.name="weight"/>` says what `<data key="d1">` is.
    let names = root
        .children()
        .filter_map(|key| Some((key.attribute("id")?, key.attribute("attr.name")?)));
    let weight_key = |name| Some((is_weight(name)?, name, WeightFormat::of(name)));
    let keys: BTreeMap<_, _> = names.map(|(id, name)| (id, weight_key(name))).collect();
    for edge in children(graph, "edge") {
        let end = |attribute_name| -> Result<&str, Impossible> {
            let name =
                attribute(edge, attribute_name).map_err(|problem| at(line(edge), problem))?;
            if known.contains(name) {
                return Ok(name);
            }
            let problem = format!(
                "{attribute_name} `{}`, expected the id of a `<node>`",
                shown(name)
            );
            Err(at(line(edge), problem))
        };
        let said = children(edge, "data").filter_map(|data| {
            let (rank, name, format) = (*keys.get(data.attribute("key")?)?)?;
            Some((rank, name, data.text()?, format))
        });
        let best = said.min_by_key(|(rank, name, text, _)| (*rank, *name, *text));
        let weight = best.map_or(Ok(None), |(rank, _, text, format)| {
            parse_weight(rank, format, text)
        });
        let weight = weight.map_err(|problem| at(line(edge), problem))?;
        listed.edge(end("source")?, end("target")?, weight);
    }
    Ok(listed)
}

/// Rejects documents on which `roxmltree` needs quadratic time or memory. It compares all pairs of attributes of an element, and
/// copies every prefix in scope into each element that declares a namespace.
fn check_limits(text: &str) -> Result<(), Impossible> {
    let mut prefixes = BTreeSet::new();
    let mut line: u32 = 1;
    // `<` cannot occur inside a tag, not even in an attribute value.
    for piece in text.split('<') {
        let mut rest = if piece.starts_with(['!', '?']) {
            ""
        } else {
            piece
        };
        let mut attributes = 0;
        while let Some((name, after)) = next_attribute(rest) {
            (rest, attributes) = (after, attributes + 1);
            prefixes.extend(name.strip_prefix("xmlns:"));
            if attributes > ATTRIBUTES_MAX {
                let problem = format!(
                    "an element has more than {ATTRIBUTES_MAX} attributes; move the values into `<data>` elements"
                );
                return Err(at(line, problem));
            }
            if prefixes.len() > PREFIXES_MAX {
                let problem = format!(
                    "more than {PREFIXES_MAX} namespace prefixes are declared; remove the unused `xmlns:` attributes"
                );
                return Err(at(line, problem));
            }
        }
        let newlines = u32::try_from(piece.matches('\n').count());
        line = line.saturating_add(newlines.unwrap_or(u32::MAX));
    }
    Ok(())
}

/// Returns the name of the next attribute in the remainder of a tag, and the text after its value.
fn next_attribute(tag: &str) -> Option<(&str, &str)> {
    let (before, quoted) = tag.split_at(tag.find(['"', '\'', '>'])?);
    let quote = quoted.chars().next().filter(|quote| *quote != '>')?;
    let (_, after) = quoted[1..].split_once(quote)?;
    let name = before
        .split('=')
        .next()?
        .split_ascii_whitespace()
        .next_back()?;
    Some((name, after))
}

fn children<'a, 'input>(
    graph: Node<'a, 'input>,
    name: &'static str,
) -> impl Iterator<Item = Node<'a, 'input>> {
    graph
        .children()
        .filter(move |child| child.tag_name().name() == name)
}

fn attribute<'a>(node: Node<'a, '_>, name: &str) -> Result<&'a str, String> {
    node.attribute(name)
        .ok_or_else(|| format!("`<{}>` without `{name}`", node.tag_name().name()))
}
