//! Parser for GraphML, the XML format that graph editors export.

use std::collections::{BTreeMap, BTreeSet};

use roxmltree::{Document, Node};

use super::{
    ParsedGraph, TopologyError, WeightFormat, line_error, parse_weight, sanitize, weight_rank,
};

/// Maximum number of attributes on one element.
const ATTRIBUTES_MAX: usize = 256;
/// Maximum number of distinct namespace prefixes in a document.
const PREFIXES_MAX: usize = 64;

/// Parses a GraphML document.
///
/// Uses `roxmltree`, which is small (a few thousand lines on top of `memchr`), reports positions
/// and does not recurse. It also rejects DTDs, which prevents entity expansion attacks.
pub(super) fn read(text: &str) -> Result<ParsedGraph, TopologyError> {
    check_limits(text)?;
    let document = Document::parse(text).map_err(|error| {
        let content = error.to_string();
        let position = format!(" at {}", error.pos());
        let content = content.strip_suffix(&position).unwrap_or(&content);
        line_error(error.pos().row, format!("malformed XML: {}", sanitize(content)))
    })?;
    let line = |node: Node| document.text_pos_at(node.range().start).row;
    let root = document.root_element();
    if root.tag_name().name() != "graphml" {
        let message = format!("`<{}>`, expected `<graphml>`", sanitize(root.tag_name().name()));
        return Err(line_error(line(root), message));
    }
    let mut graphs = root.descendants().filter(|node| node.tag_name().name() == "graph");
    let graph = graphs.next().ok_or_else(|| line_error(line(root), "missing `<graph>` element"))?;
    if let Some(second) = graphs.next() {
        return Err(line_error(line(second), "more than one `<graph>` element"));
    }

    let mut parsed = ParsedGraph {
        directed: graph.attribute("edgedefault") == Some("directed"),
        ..ParsedGraph::default()
    };
    let mut node_ids = BTreeSet::new();
    for node in children(graph, "node") {
        let name = attribute(node, "id").map_err(|message| line_error(line(node), message))?;
        if !node_ids.insert(name) {
            let message = format!("duplicate node `{}`", sanitize(name));
            return Err(line_error(line(node), message));
        }
        parsed.add_node(name);
    }

    if let Some(hyper) = children(graph, "hyperedge").next() {
        let message = "`<hyperedge>` is not supported; use `<edge>`";
        return Err(line_error(line(hyper), message));
    }
    // `<key id="d1" attr.name="weight"/>` declares the meaning of `<data key="d1">`.
    let names =
        root.children().filter_map(|key| Some((key.attribute("id")?, key.attribute("attr.name")?)));
    // A key applies to all elements of its kind, so the declarations show what is ignored.
    let declared = |kind: &'static str| {
        let keys =
            children(root, "key").filter(move |key| key.attribute("for").unwrap_or("all") == kind);
        keys.filter_map(|key| key.attribute("attr.name"))
    };
    parsed.ignore(declared("node"));
    let edge_attributes: Vec<&str> = declared("edge").chain(declared("all")).collect();
    parsed.ignore_all_but_weight(edge_attributes.into_iter());
    let weight_key = |name| Some((weight_rank(name)?, name, WeightFormat::from_name(name)));
    let keys: BTreeMap<_, _> = names.map(|(id, name)| (id, weight_key(name))).collect();
    for edge in children(graph, "edge") {
        let endpoint = |attribute_name| -> Result<&str, TopologyError> {
            let name = attribute(edge, attribute_name)
                .map_err(|message| line_error(line(edge), message))?;
            if node_ids.contains(name) {
                return Ok(name);
            }
            let message =
                format!("{attribute_name} `{}`, expected the id of a `<node>`", sanitize(name));
            Err(line_error(line(edge), message))
        };
        let content = children(edge, "data").filter_map(|data| {
            let (rank, name, format) = (*keys.get(data.attribute("key")?)?)?;
            Some((rank, name, data.text()?, format))
        });
        let preferred = content.min_by_key(|(rank, name, text, _)| (*rank, *name, *text));
        let weight =
            preferred.map_or(Ok(None), |(rank, _, text, format)| parse_weight(rank, format, text));
        let weight = weight.map_err(|message| line_error(line(edge), message))?;
        parsed.add_edge(endpoint("source")?, endpoint("target")?, weight);
    }
    Ok(parsed)
}

/// Rejects documents on which `roxmltree` needs quadratic time or memory. `roxmltree` compares all
/// pairs of attributes of an element, and copies every prefix in scope into each element that
/// declares a namespace.
fn check_limits(text: &str) -> Result<(), TopologyError> {
    let mut prefixes = BTreeSet::new();
    let mut line: u32 = 1;
    // Splitting at `<` never splits a tag, because XML forbids `<` inside a tag, even in an
    // attribute value.
    for fragment in text.split('<') {
        let mut rest = if fragment.starts_with(['!', '?']) { "" } else { fragment };
        let mut attributes = 0;
        while let Some((name, after)) = next_attribute(rest) {
            rest = after;
            attributes += 1;
            prefixes.extend(name.strip_prefix("xmlns:"));
            if attributes > ATTRIBUTES_MAX {
                let message = format!(
                    "an element has more than {ATTRIBUTES_MAX} attributes; move the values into \
                     `<data>` elements"
                );
                return Err(line_error(line, message));
            }
            if prefixes.len() > PREFIXES_MAX {
                let message = format!(
                    "more than {PREFIXES_MAX} namespace prefixes are declared; remove the unused \
                     `xmlns:` attributes"
                );
                return Err(line_error(line, message));
            }
        }
        let newlines = u32::try_from(fragment.matches('\n').count());
        line = line.saturating_add(newlines.unwrap_or(u32::MAX));
    }
    Ok(())
}

/// Returns the name of the first attribute in `tag`, and the text after that attribute's value.
/// `tag` is the unparsed remainder of an XML tag.
fn next_attribute(tag: &str) -> Option<(&str, &str)> {
    let (before, quoted) = tag.split_at(tag.find(['"', '\'', '>'])?);
    let quote = quoted.chars().next().filter(|quote| *quote != '>')?;
    let (_, after) = quoted[1..].split_once(quote)?;
    let name = before.split('=').next()?.split_ascii_whitespace().next_back()?;
    Some((name, after))
}

fn children<'a, 'input>(
    graph: Node<'a, 'input>,
    name: &'static str,
) -> impl Iterator<Item = Node<'a, 'input>> {
    graph.children().filter(move |child| child.tag_name().name() == name)
}

fn attribute<'a>(node: Node<'a, '_>, name: &str) -> Result<&'a str, String> {
    node.attribute(name)
        .ok_or_else(|| format!("`<{}>` is missing the `{name}` attribute", node.tag_name().name()))
}
