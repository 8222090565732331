//! The declaration of `topology` and `routing`.

use std::collections::BTreeMap;

use super::network::Routing;
use super::nodes::node;
use crate::overlay::Shape;
use crate::reader::choices::{Reader, words};
use crate::reader::context::Total;
use crate::reader::fields::Fields;
use crate::reader::file::file;
use crate::reader::leaves::{plain, probability, time_above_zero, whole};
use crate::reader::problem::{Code, Problem};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::random::Probability;
use sim_core::kernel::time::Span;

words! {
    SHAPES: Reader<Shape> = {
        told_by: "list topologies",
        around: "topology: ..",
    }
    /// everybody with everybody
    "Complete" => |_| Shape::Complete,
    /// one node in the middle, all others only with it
    "Star(centre: 3)" => |f| Shape::Star {
        centre: f.field("centre", node().or(NodeId(0)), "the node in the middle"),
    },
    /// each node with the next, and the last with the first
    "Ring" => |_| Shape::Ring,
    /// each node with the next
    "Line" => |_| Shape::Line,
    /// node 0 is the root, and each node has so many children
    "Tree(arity: 3)" => |f| Shape::Tree {
        arity: f.field("arity", whole(1..=u32::MAX).or(2), "how many children a node has at most"),
    },
    /// rows and columns, as nearly a square as there can be
    "Grid" => |_| Shape::Grid,
    /// nodes whose numbers differ in one binary digit
    "Hypercube" => |_| Shape::Hypercube,
    /// one shared medium: everybody with everybody, one message at a time
    "Bus" => |_| Shape::Bus,
    /// each node with so many others, drawn
    "RandomRegular(degree: 4)" => |f| Shape::RandomRegular {
        degree: f.field("degree", whole(1..=u32::MAX).or(16), "to how many others each node is joined"),
    },
    /// every pair with the same probability
    "ErdosRenyi(p: 0.5)" => |f| Shape::ErdosRenyi {
        p: f.field("p", probability().or(tenth()), "how likely two nodes are joined, for each pair"),
    },
    /// a ring of neighbourhoods, some edges moved far away (Watts and Strogatz)
    "SmallWorld(k: 4, p: 0.2)" => |f| {
        let doc = "neighbours of a node in the ring, half of them on either side";
        let k = f.field("k", whole(2..=u32::MAX).or(4), doc);
        let doc = "how likely an edge is moved to somewhere else";
        let p = f.field("p", probability().or(tenth()), doc);
        Shape::SmallWorld { k, p }
    },
    /// a few nodes with many neighbours (Barabasi and Albert)
    "ScaleFree(m: 2)" => |f| Shape::ScaleFree {
        m: f.field("m", whole(1..=u32::MAX).or(2), "to how many others a node is joined when it comes"),
    },
    /// the edges that a file lists
    "File(\"graph.txt\", \"5us\")" => |f| {
        f.positional();
        let doc = "a list of edges, a table, GraphML, GML or DOT, relative to the scenario file; or a parameter with its name";
        let text = f.field("path", file(), doc).text;
        let doc = "how long a message takes for each unit of an edge's weight: \"5us\" for a kilometre of fibre; latencies with a unit count without it";
        let per_weight = f.optional("per_weight", time_above_zero(), doc);
        Shape::File { text, per_weight }
    },
}

/// Who can talk to whom.
pub(super) fn topology(f: &mut Fields<'_>) -> Shape {
    f.field(
        "topology",
        SHAPES.form().or("Complete"),
        "who can talk to whom",
    )
}

fn tenth() -> Probability {
    Probability::ratio(1, 10).unwrap_or(Probability::NEVER)
}

/// How many nodes the graph of a file has, if the scenario does not say it.
pub(super) fn nodes_of_graph(f: &mut Fields<'_>, shape: &Shape) -> Option<u32> {
    let Shape::File { text, .. } = shape else {
        return None;
    };
    let place = f.place_of("topology");
    // What is wrong with the file is told where its graph is built.
    let read = crate::overlay::read_file(text, None);
    let count = read.map_or(1, |file| file.overlay.nodes().max(1));
    *f.cx.total.borrow_mut() = Some(Total {
        number: count,
        place,
        expression: String::new(),
    });
    f.record_before("topology", "nodes", plain(&count));
    Some(count)
}

/// How long messages take on each channel because of its length.
pub(super) type Lengths = BTreeMap<(NodeId, NodeId), Span>;

/// The graph itself, and the lengths of its edges. What cannot be is reported; then everybody is everybody's neighbour.
pub(super) fn overlay(
    f: &mut Fields<'_>,
    shape: &Shape,
    nodes: u32,
    seed: u64,
) -> (Overlay, Lengths) {
    let place = f.place_of("topology");
    let mut lengths = Lengths::new();
    // What is wrong already would only be said again.
    if f.describing() || f.cx.count() > 0 {
        return (Overlay::complete(nodes), lengths);
    }
    // Generating a large graph is legitimately slow, which a fuzzer would report as a timeout.
    if cfg!(fuzzing) && nodes > 128 {
        return (Overlay::complete(nodes), lengths);
    }
    let built = match shape {
        Shape::File { text, per_weight } => {
            crate::overlay::read_file(text, Some(nodes)).map(|file| {
                for note in &file.notes {
                    let problem = Problem::warning(Code::W203, place, note.clone());
                    f.report(problem.label("left out"));
                }
                lengths = file.lengths(*per_weight);
                if lengths.is_empty() && !file.weights.is_empty() {
                    let title = "the weights of the edges play no part";
                    let problem = Problem::warning(Code::W203, place, title);
                    let help = "if they are lengths, say how long a message takes for each unit: `File(\"graph.txt\", \"5us\")`";
                    f.report(problem.label("numbers without a unit").help(help, Vec::new()));
                }
                file.overlay
            })
        }
        shape => crate::overlay::build(shape, nodes, seed),
    };
    let overlay = built.unwrap_or_else(|why| {
        let problem = Problem::error(Code::S107, place, why.to_string());
        match shape {
            // How many nodes there are says the file itself.
            Shape::File { .. } if !f.has("nodes") => {
                f.report(problem.label("this graph cannot be used"));
            }
            Shape::File { .. } => f.cluster_problem(problem.label("this graph cannot be used")),
            _ => f.cluster_problem(problem.label("there is no such graph")),
        }
        Overlay::complete(nodes)
    });
    (overlay, lengths)
}

words! {
    ROUTINGS: Reader<Routing> = {
        around: "routing: ..",
    }
    /// to neighbours only: what is sent to another is dropped
    "Direct" => |_| Routing::Direct,
    /// every node passes on what it sees for the first time
    "Flooding(ttl: 3)" => |f| {
        let doc = "over how many links a message travels at most; without it as far as there are nodes that have not seen it";
        Routing::Flooding { ttl: f.optional("ttl", whole(1..=u32::MAX), doc) }
    },
}

/// How a message finds its way in the topology.
pub(super) fn routing(f: &mut Fields<'_>) -> Routing {
    let doc = "how a message finds its way in the topology";
    f.field("routing", ROUTINGS.form().or("Direct"), doc)
}
