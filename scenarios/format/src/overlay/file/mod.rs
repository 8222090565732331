//! Graph file parsers: edge lists, tables with a header, GraphML, GML and DOT.
//!
//! Each parser returns node names and edges. This module assigns node IDs, drops duplicate edges
//! and self-loops, and adds notes about the dropped edges and the attributes that have no effect.

mod dot;
mod gml;
mod graphml;
mod lexer;
mod list;
pub(crate) mod row;

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::time::SimDuration;

use super::{TopologyError, check_link_limit};
use crate::syntax::message_text::is_printable;

/// A graph read from a file, with its edge weights.
#[derive(Clone, Debug, PartialEq)]
pub struct GraphFile {
    /// The adjacency structure.
    pub overlay: Overlay,
    /// The edge weights. An undirected edge has an entry for each direction.
    pub weights: BTreeMap<(NodeId, NodeId), Weight>,
    /// Notes for the user about ignored edges and attributes.
    pub notes: Vec<String>,
}

/// The weight of an edge.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Weight {
    /// A number without a unit.
    Unitless(f64),
    /// A one-way message delay.
    Delay(SimDuration),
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
}

/// An edge between two node indices. Edges store indices rather than names, because a short DOT
/// file can use a long name in many edges, and copying the name would exhaust memory.
#[derive(Debug)]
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
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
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
        self.ignore(attributes.filter(|name| Some(*name) != weight));
    }

    fn add_edge(&mut self, from: &str, to: &str, weight: Option<Weight>) {
        let from = self.add_node(from);
        let to = self.add_node(to);
        self.edges.push(Edge { from, to, weight });
    }

    /// Adds an edge from every source to every target.
    fn add_all_edges(&mut self, sources: &[String], targets: &[String], weight: Option<Weight>) {
        let (Some(first), [_, ..]) = (sources.first(), targets) else {
            return;
        };
        // Add the first source before the targets, so that nodes get the same indices as if the
        // edges were listed one by one.
        self.add_node(first);
        let targets: Vec<usize> = targets.iter().map(|name| self.add_node(name)).collect();
        for source in sources {
            let from = self.add_node(source);
            let edges = targets.iter().map(|&to| Edge { from, to, weight });
            self.edges.extend(edges);
        }
    }

    fn into_graph_file(self, nodes: Option<u32>) -> Result<GraphFile, TopologyError> {
        check_link_limit(self.edges.len() as u64)?;
        let mut names = vec![""; self.indices.len()];
        for (name, index) in &self.indices {
            names[*index] = name;
        }
        let numbers = assign_node_ids(&names);
        let count = u32::try_from(numbers.len()).unwrap_or(u32::MAX);
        if let Some(nodes) = nodes.filter(|nodes| *nodes != count) {
            let plural_suffix = if count == 1 { "" } else { "s" };
            let help = "omit `nodes` to use the node count from the file";
            return Err(file_error(format!(
                "the file has {count} node{plural_suffix}, but `nodes` is {nodes}: {help}"
            )));
        }
        let mut loops = Vec::new();
        let mut duplicates = Vec::new();
        let mut pairs = BTreeSet::new();
        let mut weights = BTreeMap::new();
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
                continue;
            }
            if let Some(weight) = weight {
                weights.insert((a, b), *weight);
                if !self.directed {
                    weights.insert((b, a), *weight);
                }
            }
        }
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
            ignored_edges_note(
                &duplicates,
                |edge| format!("{}-{}", sanitize(names[edge.from]), sanitize(names[edge.to])),
                "a duplicate edge",
                "duplicate edges",
            ),
            (!self.ignored.is_empty()).then(|| {
                let names: Vec<&str> = self.ignored.iter().map(String::as_str).collect();
                format!(
                    "ignored attributes: `{}`; only latencies are imported, so set loss and \
                     bandwidth in `network.between`",
                    names.join("`, `")
                )
            }),
        ];
        Ok(GraphFile { overlay, weights, notes: notes.into_iter().flatten().collect() })
    }
}

/// Returns the node ID for each name. If all names are integers (`0`), or all are `n` plus an
/// integer (`n0`), the IDs follow numeric order. Otherwise they follow the order of appearance.
fn assign_node_ids(names: &[&str]) -> Vec<NodeId> {
    let mut order: Vec<usize> = (0..names.len()).collect();
    for prefix in ["", "n"] {
        let number = |name: &&str| -> Option<u64> {
            let digits = name.strip_prefix(prefix)?;
            // A name counts as an integer only in its canonical spelling, so `+1` and `01` do not.
            digits.parse().ok().filter(|number: &u64| number.to_string() == digits)
        };
        if let Some(numbers) = names.iter().map(number).collect::<Option<Vec<_>>>() {
            order.sort_by_key(|index| numbers[*index]);
            break;
        }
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

/// Prepares text from the file for an error message: truncates it and replaces unprintable
/// characters, such as terminal escapes.
fn sanitize(word: &str) -> String {
    const LENGTH_MAX: usize = 60;
    let printable = |c: char| if is_printable(c) { c } else { '?' };
    let mut truncated: String = word.chars().take(LENGTH_MAX).map(printable).collect();
    if word.chars().nth(LENGTH_MAX).is_some() {
        truncated.push('…');
    }
    truncated
}

/// The interpretation of the weights in a column or attribute. The format is derived from the
/// column or attribute name once, rather than for each edge, because the name can be arbitrarily
/// long.
#[derive(Clone, Copy, Debug, PartialEq)]
struct WeightFormat {
    /// Nanoseconds per unit if the name ends in a unit, as `latency_ms` does.
    unit: Option<f64>,
    /// Whether the values are round-trip times. If so, the delay in each direction is half the
    /// value.
    round_trip: bool,
}

impl WeightFormat {
    fn from_name(name: &str) -> WeightFormat {
        let name = name.to_lowercase();
        let unit = name.rsplit(['_', ' ', '(']).next().unwrap_or_default();
        let unit = match unit.trim_end_matches(')') {
            "ns" => Some(1.0),
            "us" | "µs" => Some(1e3),
            "ms" => Some(1e6),
            "s" if name.len() > 1 => Some(1e9),
            _ => None,
        };
        let round_trip = is_round_trip(&name);
        WeightFormat { unit, round_trip }
    }

    /// Parses a non-negative number, or a duration with its own unit such as `12ms`.
    fn parse(self, text: &str) -> Option<Weight> {
        let text = text.trim();
        let total = match text.parse::<SimDuration>() {
            Ok(duration) => duration,
            Err(_) => {
                let number: f64 = text.parse().ok().filter(|number: &f64| *number >= 0.0)?;
                match self.unit {
                    Some(unit) => duration_from_nanos(number * unit)?,
                    None => return Some(Weight::Unitless(number)),
                }
            }
        };
        let divisor = if self.round_trip { 2 } else { 1 };
        Some(Weight::Delay(SimDuration::from_nanos(total.as_nanos() / divisor)))
    }
}

/// Parses the value of the attribute `name` as a weight.
fn weight(name: &str, text: &str) -> Option<Weight> {
    WeightFormat::from_name(name).parse(text)
}

/// Returns the weight of the edge on `line`, given its attributes. Fails if the weight attribute
/// has an invalid value.
fn edge_weight(
    attributes: &[(String, String)],
    line: u32,
) -> Result<Option<Weight>, TopologyError> {
    let candidates =
        attributes.iter().filter_map(|(key, text)| Some((weight_rank(key)?, key, text)));
    candidates.min().map_or(Ok(None), |(rank, key, text)| {
        parse_weight(rank, WeightFormat::from_name(key), text)
            .map_err(|message| line_error(line, message))
    })
}

/// Parses `text` as a weight. `rank` is the attribute's index in [`WEIGHT_PREFIXES`].
fn parse_weight(rank: usize, format: WeightFormat, text: &str) -> Result<Option<Weight>, String> {
    match format.parse(text) {
        // `value` and `label` often hold free text, so an invalid weight in one of them is not an
        // error.
        None if !["value", "label"].contains(&WEIGHT_PREFIXES[rank]) => Err(format!(
            "`{}` is not a valid weight; write a non-negative number, or a duration such as \
             \"12ms\"",
            sanitize(text)
        )),
        weight => Ok(weight),
    }
}

/// Returns whether a column with this name holds round-trip times.
fn is_round_trip(name: &str) -> bool {
    let name = name.to_lowercase();
    let mut words = name.split(|c: char| !c.is_alphanumeric());
    words.any(|word| ["rtt", "ping", "round", "roundtrip"].contains(&word))
}

/// Converts a number of nanoseconds to a duration, with rounding.
pub(crate) fn duration_from_nanos(number: f64) -> Option<SimDuration> {
    let amount = crate::Amount { value: number, dimension: crate::Dimension::Time };
    amount.to_u64().map(SimDuration::from_nanos)
}

/// Maximum number of ignored attributes that a note lists.
const IGNORED_MAX: usize = 32;

/// Attributes that identify or draw an element, and do not describe the network.
const COSMETIC_ATTRIBUTES: [&str; 19] = [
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

/// Name prefixes of attributes that hold an edge weight, in order of preference.
const WEIGHT_PREFIXES: [&str; 11] = [
    "latency", "delay", "rtt", "ping", "round", "weight", "length", "distance", "cost", "value",
    "label",
];

/// Returns the index in [`WEIGHT_PREFIXES`] of the prefix that `name` starts with, or `None` if the
/// attribute is not a weight.
fn weight_rank(name: &str) -> Option<usize> {
    let name = name.to_lowercase();
    WEIGHT_PREFIXES.iter().position(|prefix| name.starts_with(prefix))
}
