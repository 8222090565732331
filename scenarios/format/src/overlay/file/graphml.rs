//! Parser for GraphML, the XML format that graph editors export.

use std::collections::{BTreeMap, BTreeSet};

use roxmltree::{Document, Node};

use super::{ParsedGraph, TopologyError, WeightFormat, line_error, sanitize, weight_rank};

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
        // This error has no position.
        if error == roxmltree::Error::NodesLimitReached {
            let message = format!("elements are nested more than {} levels deep", u16::MAX);
            return TopologyError::File { line: None, message };
        }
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

    let default_is_directed = graph.attribute("edgedefault") == Some("directed");
    let is_directed = |edge: Node| {
        edge.attribute("directed").map_or(default_is_directed, |it| matches!(it, "true" | "1"))
    };
    let mut parsed = ParsedGraph {
        directed: children(graph, "edge").any(is_directed),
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

    let is_unsupported = |node: &Node| matches!(node.tag_name().name(), "hyperedge" | "locator");
    if let Some(element) = graph.descendants().find(is_unsupported) {
        let name = element.tag_name().name();
        return Err(line_error(
            line(element),
            format!("`<{name}>` is not supported; use `<node>` and `<edge>`"),
        ));
    }
    // `<key id="d1" attr.name="weight"/>` declares the meaning of `<data key="d1">`. It applies to
    // all elements of its kind, so the declarations show what is ignored.
    let declared = |kind: &'static str| {
        children(root, "key").filter(move |key| key.attribute("for").unwrap_or("all") == kind)
    };
    parsed.ignore(declared("node").filter_map(|key| key.attribute("attr.name")));
    let edge_keys = Vec::from_iter(declared("edge").chain(declared("all")));
    parsed.ignore_all_but_weight(edge_keys.iter().filter_map(|key| key.attribute("attr.name")));
    let key_ids = BTreeSet::from_iter(children(root, "key").filter_map(|it| it.attribute("id")));
    let mut keys = BTreeMap::new();
    let mut defaults = BTreeMap::new();
    for key in edge_keys {
        let id = key.attribute("id").unwrap_or_default();
        let name = key.attribute("attr.name").unwrap_or(id);
        if let Some(rank) = weight_rank(name) {
            let format =
                WeightFormat::from_name(name).map_err(|message| line_error(line(key), message))?;
            keys.insert(id, ((rank, name), format));
            if let Some(default) = children(key, "default").next() {
                let weight =
                    format.read(&text_of(default)).map_err(|it| line_error(line(key), it))?;
                defaults.extend(weight.map(|weight| ((rank, name), weight)));
            }
        }
    }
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
        let mut preferred = defaults.first_key_value().map(|(key, weight)| (*key, *weight));
        for data in children(edge, "data") {
            if let Some(id) = data.attribute("key").filter(|it| !key_ids.contains(it)) {
                let message = format!("no `<key>` declares `{}`", sanitize(id));
                return Err(line_error(line(data), message));
            }
            if let Some((key, format)) = data.attribute("key").and_then(|id| keys.get(id))
                && preferred.is_none_or(|(best, _)| *key <= best)
                && let Some(weight) =
                    format.read(&text_of(data)).map_err(|it| line_error(line(edge), it))?
            {
                preferred = Some((*key, weight));
            }
        }
        let weight = preferred.map(|(_, weight)| weight);
        let source = endpoint("source")?;
        let target = endpoint("target")?;
        parsed.add_edge(source, target, weight);
        if parsed.directed && !is_directed(edge) {
            parsed.add_edge(target, source, weight);
        }
    }
    Ok(parsed)
}

/// Returns the text of an element, which comments can interrupt.
fn text_of(element: Node<'_, '_>) -> String {
    element.children().filter(Node::is_text).filter_map(|it| it.text()).collect()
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
