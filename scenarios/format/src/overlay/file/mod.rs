//! Graph file parsers: edge lists, tables with a header, GraphML, GML and DOT.
//!
//! Each parser returns node names and edges. This module assigns node IDs, drops duplicate edges
//! and self-loops, and adds notes about the dropped edges and the attributes that have no effect.

mod dot;
mod gml;
mod graphml;
mod header;
mod lexer;
mod list;
mod weight;

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::summary::pluralize;
use kernel::time::SimDuration;

use super::{TopologyError, check_link_limit};
pub use weight::Weight;
pub(crate) use weight::duration_from_nanos;
use weight::{WeightFormat, edge_weight, invalid_weight, parse_weight, weight_rank};

/// A graph read from a file, with its edge weights.
#[derive(Clone, Debug, PartialEq)]
pub struct GraphFile {
    /// The adjacency structure.
    pub overlay: Overlay,
    /// The edge weights. An undirected edge has an entry for each direction.
    pub weights: BTreeMap<(NodeId, NodeId), Weight>,
    /// Two nodes whose parallel edges have different weights without a unit, if there are any.
    conflict: Option<String>,
    /// The first line whose cell for a weight is empty.
    empty_cell: Option<u32>,
    /// The nodes, the edges and the source of the weights, in words.
    summary: String,
    /// Notes for the user about ignored edges and attributes.
    pub notes: Vec<String>,
}

/// The output of a parser, before node IDs are assigned.
#[derive(Debug, Default)]
struct ParsedGraph {
    /// Maps each node name to its index. Indices are assigned in order of first appearance.
    indices: BTreeMap<String, usize>,
    edges: Vec<Edge>,
    directed: bool,
    /// The names of the node and edge attributes that have no effect on the simulation.
    ignored: BTreeSet<String>,
    /// The first column or attribute that holds weights.
    weight_name: Option<String>,
    /// The first line whose cell for a weight is empty.
    empty_cell: Option<u32>,
    /// Whether the file is a list or a table, for which no specification makes the case of a name
    /// significant.
    is_list: bool,
}

/// An edge between two node indices. Edges store indices rather than names, because a short DOT
/// file can use a long name in many edges, and copying the name would exhaust memory.
#[derive(Clone, Copy, Debug)]
struct Edge {
    from: usize,
    to: usize,
    weight: Option<Weight>,
}

/// Parses a graph file and detects its format. `nodes` is the required node count, if known.
///
/// # Errors
/// Returns an error if the text is malformed, has too many edges or has the wrong node count.
/// Syntax errors include the line number.
pub fn read(text: &str, nodes: Option<u32>) -> Result<GraphFile, TopologyError> {
    let parsed = if text.trim_start().starts_with('<') {
        graphml::read(text)?
    } else if dot::detect(text) {
        dot::read(text)?
    } else if gml::detect(text) {
        gml::read(text)?
    } else {
        list::read(text)?
    };
    parsed.into_graph_file(nodes)
}

impl GraphFile {
    /// Returns a suggested fix if the file has no weight that a `per_weight` would multiply.
    pub(crate) fn unused_per_weight_help(&self) -> Option<&'static str> {
        if self.weights.values().any(|weight| matches!(weight, Weight::Unitless(_))) {
            None
        } else if self.weights.is_empty() {
            Some(
                "no edge has a weight: put the weights in a column or attribute named `weight`, \
                 `length` or `distance`, or remove `per_weight`, the second argument",
            )
        } else {
            Some("every weight already has a time unit: remove `per_weight`, the second argument")
        }
    }

    /// Checks that each weight without a unit gives one latency.
    pub(crate) fn check_per_weight(&self, per_weight: SimDuration) -> Result<(), TopologyError> {
        if let Some(ends) = &self.conflict {
            return Err(parallel_edges_error(ends));
        }
        if let Some(line) = self.empty_cell.filter(|_| !self.weights.is_empty()) {
            return Err(empty_cell_error(line));
        }
        if self.latencies(Some(per_weight)).len() < self.weights.len() {
            return Err(file_error("a weight times `per_weight` is too long for a delay"));
        }
        Ok(())
    }

    /// Describes the graph, given the delays of its channels.
    pub(crate) fn describe(&self, delays: &BTreeMap<(NodeId, NodeId), SimDuration>) -> String {
        match delays.values().min().zip(delays.values().max()) {
            Some((min, max)) => format!("{}; delays from {min} to {max}", self.summary),
            None => format!("{}; no delays", self.summary),
        }
    }

    /// Returns the latency of each weighted channel. Weights without a unit are multiplied by
    /// `per_weight`. If `per_weight` is `None`, channels with such weights are omitted.
    #[must_use]
    pub fn latencies(
        &self,
        per_weight: Option<SimDuration>,
    ) -> BTreeMap<(NodeId, NodeId), SimDuration> {
        #[expect(clippy::cast_precision_loss, reason = "a unit is far below 2^53 ns")]
        let unit = per_weight.map(|unit| unit.as_nanos() as f64);
        let length = |weight: &Weight| match weight {
            Weight::Delay(duration) => Some(*duration),
            Weight::Unitless(number) => duration_from_nanos(number * unit?),
        };
        let weights = self.weights.iter();
        weights.filter_map(|(ends, weight)| Some((*ends, length(weight)?))).collect()
    }
}

impl ParsedGraph {
    /// Adds a node unless it exists, and returns its index.
    fn add_node(&mut self, name: &str) -> usize {
        let name = &*input::normalized(name);
        if let Some(index) = self.indices.get(name) {
            return *index;
        }
        let index = self.indices.len();
        self.indices.insert(name.to_owned(), index);
        index
    }

    /// Records the attributes of a node or an edge as ignored, except for those that only describe
    /// a drawing.
    fn ignore<'a>(&mut self, attributes: impl IntoIterator<Item = &'a str>) {
        for name in attributes {
            let is_known = |known: &&str| known.eq_ignore_ascii_case(name);
            if self.ignored.len() < IGNORED_MAX
                && !name.is_empty()
                && !COSMETIC_ATTRIBUTES.iter().any(is_known)
            {
                self.ignored.insert(sanitize(name));
            }
        }
    }

    /// Like [`ParsedGraph::ignore`], but also skips the attribute that is the edge's weight.
    fn ignore_all_but_weight<'a>(&mut self, attributes: impl Iterator<Item = &'a str> + Clone) {
        let ranked = attributes.clone().filter_map(|name| Some((weight_rank(name)?, name)));
        let weight = ranked.min().map(|(_, name)| name);
        if self.weight_name.is_none() {
            self.weight_name = weight.map(str::to_owned);
        }
        self.ignore(attributes.filter(|name| Some(*name) != weight));
    }

    fn add_edge(&mut self, from: &str, to: &str, weight: Option<Weight>) {
        let from = self.add_node(from);
        let to = self.add_node(to);
        self.edges.push(Edge { from, to, weight });
    }

    fn into_graph_file(self, nodes: Option<u32>) -> Result<GraphFile, TopologyError> {
        check_link_limit(self.edges.len() as u64)?;
        let mut names = vec![""; self.indices.len()];
        for (name, index) in &self.indices {
            names[*index] = name;
        }
        let is_twin =
            |name: &&&str| name.strip_suffix(".0").is_some_and(|it| self.indices.contains_key(it));
        if let Some(name) = names.iter().find(is_twin) {
            let name = sanitize(name);
            let message = format!("`{name}` is also written without `.0`; give each node one name");
            return Err(file_error(message));
        }
        let twins = crate::table::find_case_twins(&names);
        if let Some(message) = twins.as_ref().filter(|_| self.is_list) {
            return Err(file_error(format!("{message}; give each node one name")));
        }
        let has_delays =
            self.edges.iter().any(|edge| matches!(edge.weight, Some(Weight::Delay(_))));
        if let Some(line) = self.empty_cell.filter(|_| has_delays) {
            return Err(empty_cell_error(line));
        }
        let numbers = assign_node_ids(&names);
        let count = u32::try_from(numbers.len()).unwrap_or(u32::MAX);
        let mut loops = Vec::new();
        let mut duplicates = Vec::new();
        let mut pairs = BTreeSet::new();
        let mut weights = BTreeMap::new();
        let mut conflict = None;
        let describe =
            |edge: &Edge| format!("{}-{}", sanitize(names[edge.from]), sanitize(names[edge.to]));
        for edge @ Edge { from, to, weight } in &self.edges {
            let a = numbers[*from];
            let b = numbers[*to];
            if a == b {
                loops.push(edge);
                continue;
            }
            let pair = if self.directed { (a, b) } else { (a.min(b), a.max(b)) };
            if !pairs.insert(pair) {
                duplicates.push(edge);
            }
            match (weights.get(&(a, b)), weight) {
                (Some(Weight::Unitless(first)), Some(Weight::Unitless(second)))
                    if first != second =>
                {
                    conflict.get_or_insert_with(|| describe(edge));
                }
                (Some(first), Some(second)) if first != second => {
                    return Err(parallel_edges_error(&describe(edge)));
                }
                _ => (),
            }
            if let Some(weight) = weight {
                weights.insert((a, b), *weight);
                if !self.directed {
                    weights.insert((b, a), *weight);
                }
            }
        }
        let summary = self.summarize(count, pairs.len(), !weights.is_empty());
        let overlay = if self.directed {
            Overlay::from_arcs(count, pairs)
        } else {
            Overlay::from_edges(count, pairs)
        };
        let notes = [
            ignored_edges_note(
                &loops,
                |edge| sanitize(names[edge.from]),
                "a self-loop",
                "self-loops",
            ),
            ignored_edges_note(&duplicates, describe, "a duplicate edge", "duplicate edges"),
            twins.map(|message| format!("{message}, and are two nodes")),
            (!self.ignored.is_empty()).then(|| {
                let names: Vec<&str> = self.ignored.iter().map(String::as_str).collect();
                format!(
                    "ignored attributes: `{}`; only latencies are imported, so set loss and \
                     bandwidth in `network.between`",
                    names.join("`, `")
                )
            }),
        ];
        // Any other error comes first, because it leaves a scenario without the count of the file.
        if let Some(nodes) = nodes.filter(|nodes| *nodes != count) {
            let plural_suffix = if count == 1 { "" } else { "s" };
            let help = "omit `nodes` to use the node count from the file";
            return Err(file_error(format!(
                "the file has {count} node{plural_suffix}, but `nodes` is {nodes}: {help}"
            )));
        }
        let notes = notes.into_iter().flatten().collect();
        Ok(GraphFile { overlay, weights, conflict, empty_cell: self.empty_cell, summary, notes })
    }

    fn summarize(&self, nodes: u32, edges: usize, has_weights: bool) -> String {
        let kind = if self.directed { "directed edge" } else { "undirected edge" };
        let mut summary =
            format!("{}, {}", pluralize(nodes.into(), "node"), pluralize(edges as u64, kind));
        if let Some(name) = self.weight_name.as_ref().filter(|_| has_weights)
            && let Ok(format) = WeightFormat::from_name(name)
        {
            summary += &format!("; `{}` has {}", sanitize(name), format.direction().describe());
        }
        let unweighted = self.edges.iter().filter(|edge| edge.weight.is_none()).count();
        if has_weights && unweighted > 0 {
            summary += &format!("; {} without a weight", pluralize(unweighted as u64, "edge"));
        }
        summary
    }
}

fn empty_cell_error(line: u32) -> TopologyError {
    line_error(line, "the delay of this edge is missing; write 0 for none, or remove the edge")
}

fn parallel_edges_error(ends: &str) -> TopologyError {
    file_error(format!(
        "the edges {ends} have different weights; keep one of them, or use a directed graph for \
         the two directions"
    ))
}

/// Returns the number in each name, if all are integers (`0`), or all are `n` and an integer (`n0`).
fn node_numbers(names: &[&str]) -> Option<Vec<i128>> {
    ["", "n"].into_iter().find_map(|prefix| {
        let number = |name: &&str| -> Option<i128> {
            let digits = name.strip_prefix(prefix)?;
            // A name counts as an integer only in its canonical spelling, so `+1` and `01` do not.
            digits.parse().ok().filter(|number: &i128| number.to_string() == digits)
        };
        names.iter().map(number).collect()
    })
}

/// Returns the node ID for each name. The IDs follow the [numbers](node_numbers) of the names, or
/// else the order of appearance.
fn assign_node_ids(names: &[&str]) -> Vec<NodeId> {
    let mut order: Vec<usize> = (0..names.len()).collect();
    if let Some(numbers) = node_numbers(names) {
        order.sort_by_key(|index| numbers[*index]);
    }
    let mut ids = vec![NodeId(0); names.len()];
    for (index, id) in order.into_iter().zip(0..) {
        ids[index] = NodeId(id);
    }
    ids
}

/// Returns a note about ignored edges, if there are any.
fn ignored_edges_note(
    edges: &[&Edge],
    describe: impl Fn(&Edge) -> String,
    singular: &str,
    plural: &str,
) -> Option<String> {
    let first = describe(edges.first()?);
    Some(match edges.len() - 1 {
        0 => format!("ignored {singular}: {first}"),
        more => format!("ignored {plural}: {first} and {more} more"),
    })
}

fn line_error(line: u32, message: impl Into<String>) -> TopologyError {
    TopologyError::File { line: Some(line), message: message.into() }
}

fn file_error(message: impl Into<String>) -> TopologyError {
    TopologyError::File { line: None, message: message.into() }
}

/// Truncates and escapes text from the file for an error message.
fn sanitize(word: &str) -> String {
    kernel::text::sanitize(word, 60)
}

/// Maximum number of ignored attributes that a note lists.
const IGNORED_MAX: usize = 32;

/// Attributes that identify or draw an element, and do not describe the network.
const COSMETIC_ATTRIBUTES: [&str; 20] = [
    "lp",
    "id",
    "source",
    "target",
    "name",
    "label",
    "color",
    "fillcolor",
    "fontcolor",
    "fontname",
    "fontsize",
    "shape",
    "style",
    "penwidth",
    "pos",
    "x",
    "y",
    "size",
    "width",
    "height",
];
