//! Graphs from files as people have them: lists of edges, tables with a head, GraphML, GML and DOT.
//!
//! Each reader says what is in the text: names of nodes, and edges between them. Here they get their numbers, and what is named twice
//! or leads from a node to itself is left out, with a note.

mod dot;
mod gml;
mod graphml;
mod list;
pub(crate) mod row;
mod words;

use std::collections::{BTreeMap, BTreeSet};

use sim_core::kernel::id::NodeId;
use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::time::Span;

use super::{Impossible, within_bounds};
use crate::reader::words::is_harmless;

/// A graph with all that a file says of it.
#[derive(Clone, Debug, PartialEq)]
pub struct GraphFile {
    /// Who is whose neighbour.
    pub overlay: Overlay,
    /// The weights of the edges, in both directions if the graph is not directed.
    pub weights: BTreeMap<(NodeId, NodeId), Weight>,
    /// What was left out, in sentences.
    pub notes: Vec<String>,
}

/// What a file says of an edge besides its ends.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Weight {
    /// A number that says nothing of its unit.
    Plain(f64),
    /// How long a message takes.
    Delay(Span),
}

/// What a reader has found in a text.
#[derive(Debug, Default)]
struct Listed {
    /// Each node's name and its index in order of first appearance.
    indices: BTreeMap<String, usize>,
    edges: Vec<Edge>,
    directed: bool,
}

/// An edge between two node indices. Edges do not copy names, because a short DOT file can use a long name in many edges.
#[derive(Debug)]
struct Edge {
    from: usize,
    to: usize,
    weight: Option<Weight>,
}

/// Reads a graph; `nodes` is how many there have to be, if that is known.
///
/// # Errors
/// What is wrong with the text, and where.
pub fn read(text: &str, nodes: Option<u32>) -> Result<GraphFile, Impossible> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let listed = if text.trim_start().starts_with('<') {
        graphml::read(text)?
    } else if dot::is_it(text) {
        dot::read(text)?
    } else if gml::is_it(text) {
        gml::read(text)?
    } else {
        list::read(text)?
    };
    listed.graph(nodes)
}

impl GraphFile {
    /// How long messages take on each channel because of its weight. One that says nothing of its unit counts `per_weight` for each.
    #[must_use]
    pub fn lengths(&self, per_weight: Option<Span>) -> BTreeMap<(NodeId, NodeId), Span> {
        #[expect(clippy::cast_precision_loss, reason = "a unit is far below 2^53 ns")]
        let unit = per_weight.map(|unit| unit.as_nanos() as f64);
        let length = |weight: &Weight| match weight {
            Weight::Delay(span) => Some(*span),
            Weight::Plain(number) => nanoseconds(number * unit?),
        };
        let all = self.weights.iter();
        all.filter_map(|(ends, weight)| Some((*ends, length(weight)?)))
            .collect()
    }
}

impl Listed {
    /// Adds a node unless it exists, and returns its index.
    fn node(&mut self, name: &str) -> usize {
        if let Some(index) = self.indices.get(name) {
            return *index;
        }
        let index = self.indices.len();
        self.indices.insert(name.to_owned(), index);
        index
    }

    fn edge(&mut self, from: &str, to: &str, weight: Option<Weight>) {
        let (from, to) = (self.node(from), self.node(to));
        self.edges.push(Edge { from, to, weight });
    }

    /// Adds an edge from every source to every target.
    fn all_edges(&mut self, sources: &[String], targets: &[String], weight: Option<Weight>) {
        let (Some(first), [_, ..]) = (sources.first(), targets) else {
            return;
        };
        // Nodes are indexed as if the edges were listed one by one.
        self.node(first);
        let targets: Vec<usize> = targets.iter().map(|name| self.node(name)).collect();
        for source in sources {
            let from = self.node(source);
            let edges = targets.iter().map(|&to| Edge { from, to, weight });
            self.edges.extend(edges);
        }
    }

    fn graph(self, nodes: Option<u32>) -> Result<GraphFile, Impossible> {
        within_bounds(self.edges.len() as u64)?;
        let mut names = vec![""; self.indices.len()];
        for (name, index) in &self.indices {
            names[*index] = name;
        }
        let numbers = numbers(&names);
        let count = u32::try_from(numbers.len()).unwrap_or(u32::MAX);
        if let Some(nodes) = nodes.filter(|nodes| *nodes != count) {
            let s = if count == 1 { "" } else { "s" };
            let help = "leave `nodes` out, and the file says how many there are";
            return Err(of_the_whole(format!(
                "it has {count} node{s}, and `nodes` is {nodes}: {help}"
            )));
        }
        let (mut loops, mut again) = (Vec::new(), Vec::new());
        let mut pairs = BTreeSet::new();
        let mut weights = BTreeMap::new();
        for edge @ Edge { from, to, weight } in &self.edges {
            let (a, b) = (numbers[*from], numbers[*to]);
            if a == b {
                loops.push(edge);
                continue;
            }
            let pair = match self.directed {
                true => (a, b),
                false => (a.min(b), a.max(b)),
            };
            if !pairs.insert(pair) {
                again.push(edge);
                continue;
            }
            if let Some(weight) = weight {
                weights.insert((a, b), *weight);
                if !self.directed {
                    weights.insert((b, a), *weight);
                }
            }
        }
        let overlay = match self.directed {
            true => Overlay::from_arcs(count, pairs),
            false => Overlay::from_edges(count, pairs),
        };
        let notes = [
            left_out(
                &loops,
                |edge| shown(names[edge.from]),
                "an edge from a node to itself",
                "edges from nodes to themselves",
            ),
            left_out(
                &again,
                |edge| format!("{}-{}", shown(names[edge.from]), shown(names[edge.to])),
                "an edge that was there before",
                "edges that were there before",
            ),
        ];
        Ok(GraphFile {
            overlay,
            weights,
            notes: notes.into_iter().flatten().collect(),
        })
    }
}

/// Returns the node ID for each name. Names that are all integers (`0`) or all `n` plus an integer (`n0`) are numbered in numeric
/// order, and other names in order of appearance.
fn numbers(names: &[&str]) -> Vec<NodeId> {
    let mut order: Vec<usize> = (0..names.len()).collect();
    for prefix in ["", "n"] {
        let number = |name: &&str| -> Option<u64> {
            let digits = name.strip_prefix(prefix)?;
            // Only the canonical spelling counts, not `+1` or `01`.
            digits
                .parse()
                .ok()
                .filter(|number: &u64| number.to_string() == digits)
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
fn left_out(
    edges: &[&Edge],
    describe: impl Fn(&Edge) -> String,
    one: &str,
    many: &str,
) -> Option<String> {
    let first = describe(edges.first()?);
    Some(match edges.len() - 1 {
        0 => format!("{one} plays no part: {first}"),
        more => format!("{many} play no part: {first} and {more} more"),
    })
}

fn at(line: u32, problem: impl Into<String>) -> Impossible {
    Impossible::File {
        line: Some(line),
        problem: problem.into(),
    }
}

fn of_the_whole(problem: impl Into<String>) -> Impossible {
    Impossible::File {
        line: None,
        problem: problem.into(),
    }
}

/// What the file says, cut so that a message stays one line, with nothing that a terminal obeys.
fn shown(word: &str) -> String {
    const LENGTH_MAX: usize = 60;
    let tame = |c: char| if is_harmless(c) { c } else { '?' };
    let mut cut: String = word.chars().take(LENGTH_MAX).map(tame).collect();
    if word.chars().nth(LENGTH_MAX).is_some() {
        cut.push('…');
    }
    cut
}

/// How to interpret the weights in a column or attribute. Derived once from its name, which can be arbitrarily long.
#[derive(Clone, Copy, Debug, PartialEq)]
struct WeightFormat {
    /// Nanoseconds per unit if the name ends in a unit, as `latency_ms` does.
    unit: Option<f64>,
    /// The values are round-trip times, so each direction takes half.
    round_trip: bool,
}

impl WeightFormat {
    fn of(name: &str) -> WeightFormat {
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
        let total = match text.parse::<Span>() {
            Ok(span) => span,
            Err(_) => {
                let number: f64 = text.parse().ok().filter(|number: &f64| *number >= 0.0)?;
                match self.unit {
                    Some(unit) => nanoseconds(number * unit)?,
                    None => return Some(Weight::Plain(number)),
                }
            }
        };
        let ways = if self.round_trip { 2 } else { 1 };
        Some(Weight::Delay(Span::from_nanos(total.as_nanos() / ways)))
    }
}

/// Parses the value of the attribute `name` as a weight.
fn weight(name: &str, text: &str) -> Option<Weight> {
    WeightFormat::of(name).parse(text)
}

/// Returns the weight among the attributes of the edge on `line`, or an error if that attribute is not a weight.
fn edge_weight(attributes: &[(String, String)], line: u32) -> Result<Option<Weight>, Impossible> {
    let candidates = attributes
        .iter()
        .filter_map(|(key, text)| Some((is_weight(key)?, key, text)));
    candidates.min().map_or(Ok(None), |(rank, key, text)| {
        parse_weight(rank, WeightFormat::of(key), text).map_err(|problem| at(line, problem))
    })
}

/// Parses the attribute with this index in [`WEIGHTS`].
fn parse_weight(rank: usize, format: WeightFormat, text: &str) -> Result<Option<Weight>, String> {
    match format.parse(text) {
        // These two attributes often hold free text.
        None if !["value", "label"].contains(&WEIGHTS[rank]) => Err(format!(
            "`{}` is not a valid weight; write a non-negative number, or a duration such as \"12ms\"",
            shown(text)
        )),
        weight => Ok(weight),
    }
}

/// Does a column with this name say how long the way there and back takes?
pub(crate) fn is_round_trip(name: &str) -> bool {
    let name = name.to_lowercase();
    let mut words = name.split(|c: char| !c.is_alphanumeric());
    words.any(|word| ["rtt", "ping", "round", "roundtrip"].contains(&word))
}

/// So many nanoseconds, rounded.
pub(crate) fn nanoseconds(number: f64) -> Option<Span> {
    let amount = crate::format::Amount {
        value: number,
        dimension: crate::format::Dimension::Time,
    };
    amount.whole().map(Span::from_nanos)
}

/// What the weight of an edge may be called, the best first.
const WEIGHTS: [&str; 11] = [
    "latency", "delay", "rtt", "ping", "round", "weight", "length", "distance", "cost", "value",
    "label",
];

/// How good a name is for a weight; none if it is for something else.
fn is_weight(name: &str) -> Option<usize> {
    let name = name.to_lowercase();
    WEIGHTS.iter().position(|known| name.starts_with(known))
}
