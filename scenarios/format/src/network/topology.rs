//! Declares the `topology` and `routing` fields.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::random::Probability;
use kernel::time::SimDuration;

use crate::network::Routing;
use crate::overlay::TopologySpec;
use crate::syntax::choices::{OptionParser, options};
use crate::syntax::context::ClusterSize;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::file_form::file;
use crate::syntax::scalars::{integer, positive_time, probability};
use crate::values::nodes::node;

options! {
    TOPOLOGIES: OptionParser<TopologySpec> = {
        list_command: "list topologies",
        example_template: "topology: ..",
    }
    /// Every node is connected to every other node
    "Complete" => |_| TopologySpec::Complete,
    /// All nodes are connected only to one central node
    "Star(center: 3)" => |f| TopologySpec::Star {
        center: f.field("center", node().or(NodeId(0)), "Central node"),
    },
    /// Each node is connected to the next, and the last node to the first
    "Ring" => |_| TopologySpec::Ring,
    /// Each node is connected to the next
    "Line" => |_| TopologySpec::Line,
    /// A tree with node 0 as its root
    "Tree(arity: 3)" => |f| TopologySpec::Tree {
        arity: f.field("arity", integer(1..=u32::MAX).or(2), "Maximum number of children per node"),
    },
    /// A two-dimensional grid that is as close to square as possible
    "Grid" => |_| TopologySpec::Grid,
    /// Two nodes are connected if their IDs differ in exactly one bit
    "Hypercube" => |_| TopologySpec::Hypercube,
    /// All nodes share one medium, which carries one message at a time
    "Bus" => |_| TopologySpec::Bus,
    /// A random graph in which all nodes have the same degree
    "RandomRegular(degree: 4)" => |f| TopologySpec::RandomRegular {
        degree: f.field("degree", integer(1..=u32::MAX).or(16), "Number of neighbors of each node"),
    },
    /// A random graph in which each pair of nodes is connected with the same probability
    "ErdosRenyi(p: 0.5)" => |f| TopologySpec::ErdosRenyi {
        p: f.field("p", probability().or(one_tenth()), "Probability that a given pair of nodes is \
            connected"),
    },
    /// A ring lattice with some edges rewired at random (Watts-Strogatz)
    "SmallWorld(k: 4, p: 0.2)" => |f| {
        let doc = "Number of neighbors of each node in the ring, half on each side";
        let k = f.field("k", integer(2..=u32::MAX).or(4), doc);
        let doc = "Probability that an edge is rewired";
        let p = f.field("p", probability().or(one_tenth()), doc);
        TopologySpec::SmallWorld { k, p }
    },
    /// A graph with a few high-degree hubs, built by preferential attachment (Barabasi-Albert)
    "ScaleFree(m: 2)" => |f| TopologySpec::ScaleFree {
        m: f.field("m", integer(1..=u32::MAX).or(2), "Number of edges from each new node to \
            existing nodes"),
    },
    /// A graph loaded from a file
    "File(\"graph.txt\")" => |f| {
        f.omit_names();
        let doc = "Graph file (edge list, table, GraphML, GML or DOT), relative to the scenario \
            file. May also be a parameter that holds the path.";
        let text = f.field("path", file(), doc).text;
        let doc = "Latency per unit of edge weight, such as \"5us\" per kilometer of fiber. Not \
            needed for weights that have a time unit.";
        let per_weight = f.optional("per_weight", positive_time(), doc);
        TopologySpec::File { text, per_weight }
    },
}

/// Parses the `topology` field.
pub(crate) fn parse_topology(f: &mut Fields<'_>) -> TopologySpec {
    f.field(
        "topology",
        TOPOLOGIES.form().or("Complete"),
        "Network topology, which defines which nodes are directly connected",
    )
}

fn one_tenth() -> Probability {
    Probability::ratio(1, 10).unwrap_or(Probability::NEVER)
}

/// Returns the number of nodes in the graph file, or `None` for other topologies. Used when the
/// scenario omits `nodes`.
pub(crate) fn graph_node_count(f: &mut Fields<'_>, shape: &TopologySpec) -> Option<u32> {
    let TopologySpec::File { text, .. } = shape else {
        return None;
    };
    let span = f.span_of("topology");
    // Errors in the file are reported later, when the graph is built.
    let parsed = crate::overlay::read_file(text, None);
    let count = parsed.map_or(1, |file| file.overlay.nodes().max(1));
    *f.cx.cluster_size.borrow_mut() =
        Some(ClusterSize { nodes: count, span, expression: String::new() });
    Some(count)
}

/// The propagation delay of each channel, derived from the edge weights in a graph file.
pub(crate) type EdgeDelays = BTreeMap<(NodeId, NodeId), SimDuration>;

/// Builds the graph and its edge delays. If that fails, reports an error and returns a complete
/// graph.
pub(crate) fn build_overlay(
    f: &mut Fields<'_>,
    shape: &TopologySpec,
    nodes: u32,
    seed: u64,
) -> (Overlay, EdgeDelays) {
    let span = f.span_of("topology");
    let mut edge_delays = EdgeDelays::new();
    // Do not build the graph if a diagnostic was already reported, to avoid follow-on errors.
    if f.is_describing() || f.cx.diagnostic_count() > 0 {
        return (Overlay::complete(nodes), edge_delays);
    }
    // Generating a large graph is legitimately slow, which a fuzzer would report as a timeout.
    if cfg!(fuzzing) && nodes > 128 {
        return (Overlay::complete(nodes), edge_delays);
    }
    let result = match shape {
        TopologySpec::File { text, per_weight } => crate::overlay::read_file(text, Some(nodes))
            .and_then(|file| {
                per_weight.map_or(Ok(()), |it| file.check_per_weight(it)).map(|()| file)
            })
            .map(|file| {
                for note in &file.notes {
                    let diagnostic = Diagnostic::warning(Code::W203, span, note.clone());
                    f.report(diagnostic.label("ignored"));
                }
                if per_weight.is_some()
                    && let Some(help) = file.unused_per_weight_help()
                {
                    let title = "`per_weight` has no effect";
                    let diagnostic = Diagnostic::error(Code::S107, span, title);
                    let label = "this file has no weight without a unit";
                    f.report(diagnostic.label(label).help(help, Vec::new()));
                }
                edge_delays = file.latencies(*per_weight);
                f.cx.file_summaries
                    .borrow_mut()
                    .push(format!("topology: {}", file.describe(&edge_delays)));
                if edge_delays.is_empty() && !file.weights.is_empty() {
                    let title = "the edge weights are ignored";
                    let diagnostic = Diagnostic::warning(Code::W203, span, title);
                    let help = "specify the latency per unit, as in `File(\"graph.txt\", \"5us\")`, or \
                        name the column like `latency_ms`";
                    f.report(diagnostic.label("the weights have no unit").help(help, Vec::new()));
                }
                file.overlay
            }),
        shape => crate::overlay::build(shape, nodes, seed),
    };
    let overlay = result.unwrap_or_else(|error| {
        let diagnostic = Diagnostic::error(Code::S107, span, error.to_string());
        match shape {
            // The node count came from the file itself, so there is no `nodes` field to point at.
            TopologySpec::File { .. } if !f.has("nodes") => {
                f.report(diagnostic.label("invalid graph"));
            }
            TopologySpec::File { .. } => {
                f.report_with_cluster_size(diagnostic.label("invalid graph"))
            }
            _ => f.report_with_cluster_size(diagnostic.label("cannot build this topology")),
        }
        Overlay::complete(nodes)
    });
    (overlay, edge_delays)
}

options! {
    ROUTINGS: OptionParser<Routing> = {
        example_template: "routing: ..",
    }
    /// Messages reach only direct neighbors, and all other messages are dropped
    "Direct" => |_| Routing::Direct,
    /// The graph is a physical network that forwards each message along its fastest path, so all
    /// nodes are neighbors
    "ShortestPath" => |_| Routing::ShortestPath,
    /// Each node forwards a message the first time that it receives it
    "Flooding(ttl: 3)" => |f| {
        let doc = "Maximum number of hops. Default: unlimited.";
        Routing::Flooding { ttl: f.optional("ttl", integer(1..=u32::MAX), doc) }
    },
}

/// Parses the `routing` field.
pub(crate) fn parse_routing(f: &mut Fields<'_>) -> Routing {
    let doc = "Strategy for routing messages on the topology";
    f.field("routing", ROUTINGS.form().or("Direct"), doc)
}
