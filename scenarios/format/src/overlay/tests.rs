//! Tests for overlays: textbook values, structural properties, file parsing and golden digests.

use kernel::canonical::StableHasher;
use petgraph::algo::dijkstra;
use petgraph::graph::NodeIndex;

use super::*;

fn probability(text: &str) -> Probability {
    Probability::parse(text).unwrap()
}

fn build_ok(shape: &TopologySpec, nodes: u32, seed: u64) -> Overlay {
    build(shape, nodes, seed).unwrap_or_else(|error| panic!("{shape} with {nodes} nodes: {error}"))
}

fn stats(shape: &TopologySpec, nodes: u32) -> GraphStats {
    measure(&build_ok(shape, nodes, 0))
}

fn build_error(shape: &TopologySpec, nodes: u32) -> String {
    match build(shape, nodes, 0) {
        Ok(overlay) => panic!(
            "{shape} with {nodes} nodes should be rejected, but built: {}",
            measure(&overlay)
        ),
        Err(error) => error.to_string(),
    }
}

/// Asserts the link count, the diameter and the mean distance, which is given as a fraction.
#[track_caller]
fn assert_exact(
    shape: &TopologySpec,
    nodes: u32,
    links: u32,
    diameter: u32,
    (num, den): (u64, u64),
) {
    let graph_stats = stats(shape, nodes);
    let distances =
        graph_stats.distances.expect("distances should be available for a small connected graph");
    assert_eq!(
        (graph_stats.links, distances.diameter),
        (u64::from(links), diameter),
        "{shape} with {nodes} nodes"
    );
    assert_eq!(distances.pairs, u64::from(nodes) * u64::from(nodes - 1) / 2);
    assert_eq!(
        distances.sum * den,
        num * distances.pairs,
        "{shape} with {nodes} nodes: the mean distance should be {num}/{den}"
    );
}

/// Checks link counts, diameters and mean distances against the textbook formulas.
#[test]
fn links_and_distances_match_formulas() {
    for n in [3_u32, 4, 5, 10, 33, 100] {
        let n_u64 = u64::from(n);
        let star = TopologySpec::Star { center: NodeId(n / 2) };
        assert_exact(&star, n, n - 1, 2, (2 * n_u64 - 2, n_u64));
        for shape in [TopologySpec::Complete, TopologySpec::Bus] {
            assert_exact(&shape, n, n * (n - 1) / 2, 1, (1, 1));
        }
        assert_exact(&TopologySpec::Line, n, n - 1, n - 1, (n_u64 + 1, 3));
        let mean = if n % 2 == 0 { (n_u64 * n_u64, 4 * (n_u64 - 1)) } else { (n_u64 + 1, 4) };
        assert_exact(&TopologySpec::Ring, n, n, n / 2, mean);
    }
    for k in [2_u32, 3, 4, 7, 10] {
        let mean = (2 * u64::from(k), 3);
        assert_exact(&TopologySpec::Grid, k * k, 2 * k * (k - 1), 2 * (k - 1), mean);
    }
    for bits in 1..=8 {
        let n = 1_u32 << bits;
        let n_u64 = u64::from(n);
        let mean = (n_u64 * u64::from(bits), 2 * (n_u64 - 1));
        assert_exact(&TopologySpec::Hypercube, n, n * bits / 2, bits, mean);
    }
}

/// A tree edge that splits off s nodes lies on s(N-s) paths, so the sum of distances is Σ s(N-s)
/// over all edges.
#[test]
fn tree_distances_match_formula() {
    for arity in [1, 2, 3] {
        for n in 1..=64 {
            let mut subtree_sizes = vec![1_u64; n as usize];
            for node in (1..n as usize).rev() {
                subtree_sizes[(node - 1) / arity as usize] += subtree_sizes[node];
            }
            let paths_through_edge = |s: &u64| s * (u64::from(n) - s);
            let graph_stats = stats(&TopologySpec::Tree { arity }, n);
            let distances = graph_stats.distances.unwrap();
            assert_eq!(graph_stats.links, u64::from(n - 1));
            assert_eq!(
                distances.sum,
                subtree_sizes[1..].iter().map(paths_through_edge).sum::<u64>()
            );
            if arity == 2 {
                assert!(distances.diameter <= 2 * n.ilog2(), "{n}");
                if (n + 1).is_power_of_two() {
                    assert_eq!(distances.diameter, 2 * n.ilog2(), "{n}");
                }
            }
        }
    }
    // The mean distance is about 2 log2 N - c, where c tends to 6.
    let distances = stats(&TopologySpec::Tree { arity: 2 }, 4095).distances.unwrap();
    let mean = distances.sum as f64 / distances.pairs as f64;
    assert!((mean - (24.0 - 6.0)).abs() < 0.05, "{mean}");
}

#[test]
fn grid_is_nearly_square() {
    let columns = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 12, 15, 16, 17].map(deterministic::column_count);
    assert_eq!(columns, [1, 2, 2, 2, 3, 3, 3, 3, 3, 4, 4, 4, 4, 5]);
    // Three columns: 0 1 2 / 3 4 5 / 6 7.
    let edges: Vec<_> =
        build_ok(&TopologySpec::Grid, 8, 0).edges().map(|(a, b)| (a.0, b.0)).collect();
    assert_eq!(
        edges,
        [(0, 1), (0, 3), (1, 2), (1, 4), (2, 5), (3, 4), (3, 6), (4, 5), (4, 7), (6, 7)]
    );
}

#[test]
fn single_node_is_accepted_and_zero_nodes_rejected() {
    let shapes = [
        TopologySpec::Complete,
        TopologySpec::Star { center: NodeId(0) },
        TopologySpec::Line,
        TopologySpec::Tree { arity: 2 },
        TopologySpec::Grid,
        TopologySpec::Hypercube,
        TopologySpec::Bus,
        TopologySpec::ErdosRenyi { p: probability("0.5") },
        file("0".to_owned()),
    ];
    for shape in shapes {
        assert_eq!(stats(&shape, 1).to_string(), "0 links, degree 0", "{shape}");
        assert_eq!(build_error(&shape, 0), "an overlay needs at least one node");
    }
}

#[test]
fn invalid_parameters_are_rejected_with_suggestions() {
    let regular = |degree| TopologySpec::RandomRegular { degree };
    let small_world = |k| TopologySpec::SmallWorld { k, p: Probability::NEVER };
    for (shape, nodes, expected) in [
        (TopologySpec::Hypercube, 10, "a hypercube needs 2^k nodes, found 10; use 8 or 16"),
        (
            TopologySpec::Hypercube,
            u32::MAX,
            "a hypercube needs 2^k nodes, found 4294967295; use 2147483648 or 4294967296",
        ),
        (
            TopologySpec::Hypercube,
            1 << 31,
            "about 33285996544 links exceed the limit of 20000000; use fewer nodes, a lower \
             degree, or the complete graph, which needs no memory",
        ),
        (
            TopologySpec::Line,
            20_000_002,
            "about 20000001 links exceed the limit of 20000000; use fewer nodes, a lower degree, \
             or the complete graph, which needs no memory",
        ),
        (
            TopologySpec::Tree { arity: 0 },
            8,
            "tree arity cannot be 0; use 1 (a line), 2 (binary) or more",
        ),
        (TopologySpec::Ring, 2, "a ring needs at least 3 nodes, found 2; use a line instead"),
        (
            TopologySpec::Star { center: NodeId(10) },
            10,
            "the center n10 is not one of the nodes n0 to n9",
        ),
        (
            regular(3),
            5,
            "a 3-regular graph of 5 nodes does not exist: degree × nodes must be even; try 6 nodes",
        ),
        (regular(5), 5, "5 neighbors per node require at least 6 nodes, found 5"),
        (regular(0), 5, "the degree must be at least 1"),
        (
            small_world(3),
            9,
            "a small-world graph needs an even k (k/2 neighbors on each side), found 3; try 4",
        ),
        (small_world(0), 9, "a small-world graph needs k of at least 2"),
        (small_world(4), 4, "4 neighbors per node require at least 5 nodes, found 4"),
        (
            TopologySpec::ScaleFree { m: 0 },
            9,
            "m (the number of links per new node) must be at least 1",
        ),
        (
            TopologySpec::ScaleFree { m: 9 },
            9,
            "9 neighbors per node require at least 10 nodes, found 9",
        ),
        (
            TopologySpec::ErdosRenyi { p: probability("0.5") },
            1_000_000,
            "about 249999750000 links exceed the limit of 20000000; use fewer nodes, a lower \
             degree, or the complete graph, which needs no memory",
        ),
    ] {
        assert_eq!(build_error(&shape, nodes), expected);
    }
}

#[test]
fn stats_are_formatted_as_summary() {
    let summary = |shape, nodes| stats(&shape, nodes).to_string();
    assert_eq!(
        summary(TopologySpec::Ring, 10),
        "10 links, degree 2, diameter 5, mean distance 2.78"
    );
    assert_eq!(summary(TopologySpec::Line, 2), "1 link, degree 1, diameter 1, mean distance 1.00");
    assert_eq!(
        summary(file("0 1\n2 3\n4".to_owned()), 5),
        "2 links, degree 0 to 1, 3 connected components"
    );
    assert_eq!(
        summary(TopologySpec::Complete, 1_000_000),
        "499999500000 links, degree 999999, diameter 1, mean distance 1.00"
    );
    assert_eq!(summary(TopologySpec::Ring, 100_000), "100000 links, degree 2");
}

/// Compares the all-pairs breadth-first search with petgraph's Dijkstra.
#[test]
fn distances_agree_with_petgraph() {
    let shape = TopologySpec::SmallWorld { k: 4, p: probability("0.2") };
    let overlay = build_ok(&shape, 60, 5);
    let graph = to_petgraph(&overlay);
    let mut sum = 0;
    let mut diameter = 0;
    for start in 0..60 {
        for distance in dijkstra(&graph, NodeIndex::new(start), None, |_| 1_u32).into_values() {
            sum += u64::from(distance);
            diameter = diameter.max(distance);
        }
    }
    let distances = measure(&overlay).distances.unwrap();
    assert_eq!((distances.sum * 2, distances.diameter), (sum, diameter));
}

fn degrees(overlay: &Overlay) -> impl Iterator<Item = u32> + '_ {
    (0..overlay.nodes()).map(|node| overlay.degree(NodeId(node)))
}

/// Covers every feasible degree, including dense graphs. Graphs of degree 3 or more must be
/// connected.
#[test]
fn regular_graphs_are_regular() {
    for nodes in 2..=13_u32 {
        for degree in (1..nodes).filter(|degree| degree * nodes % 2 == 0) {
            for seed in 0..20 {
                let overlay = build_ok(&TopologySpec::RandomRegular { degree }, nodes, seed);
                assert!(
                    degrees(&overlay).all(|actual| actual == degree),
                    "degree {degree}, {nodes} nodes: every node should have that degree"
                );
                assert!(
                    degree < 3 || components(&overlay) == 1,
                    "degree {degree}, {nodes} nodes: the graph should be connected"
                );
            }
        }
    }
    let large = build_ok(&TopologySpec::RandomRegular { degree: 4 }, 10_000, 1);
    assert!(degrees(&large).all(|degree| degree == 4));
}

/// Uses triangle counts to detect sampling bias. The mean count tends to (d-1)³/6. For 50 nodes of
/// degree 3, the mean is 1.387 and the standard deviation is 1.15, measured on 3,000 pairings with
/// rejection sampling. For 6 nodes, one graph in seven has no triangle (K₃,₃, 10 of the 70).
#[test]
fn regular_graphs_are_equally_likely() {
    let triangles = |nodes, seed| {
        let overlay = build_ok(&TopologySpec::RandomRegular { degree: 3 }, nodes, seed);
        let triangles_on_edge = |(a, b)| {
            let closes_triangle = |c: &NodeId| *c > b && overlay.neighbor_index(b, *c).is_some();
            overlay.neighbors(a).filter(closes_triangle).count()
        };
        overlay.edges().map(triangles_on_edge).sum::<usize>()
    };
    let triangle_free = (0..2000).filter(|seed| triangles(6, *seed) == 0).count();
    assert!(triangle_free.abs_diff(286) < 63, "{triangle_free} of 2000 graphs have no triangle");
    let total: usize = (0..2000).map(|seed| triangles(50, seed)).sum();
    assert!(total.abs_diff(2774) < 250, "{total} triangles in 2000 graphs");
}

/// Link counts must be within 4 standard deviations of the mean, both in total and for each pair.
#[test]
fn erdos_renyi_links_each_pair_with_its_probability() {
    for (nodes, text, p) in [(200, "0.05", 0.05), (60, "0.9", 0.9), (100_000, "0.0000002", 2e-7)] {
        let seeds = if nodes > 1000 { 10 } else { 100 };
        let shape = TopologySpec::ErdosRenyi { p: probability(text) };
        let links: usize =
            (0..seeds).map(|seed| build_ok(&shape, nodes, seed).edges().count()).sum();
        let pairs = f64::from(nodes) * f64::from(nodes - 1) / 2.0 * seeds as f64;
        let sigma = (pairs * p * (1.0 - p)).sqrt();
        let deviation = (links as f64 - pairs * p) / sigma;
        assert!(deviation.abs() < 4.0, "G({nodes}, {text}): {deviation} sigma");
    }
    let shape = TopologySpec::ErdosRenyi { p: probability("0.3") };
    let mut linked = [[0_u32; 6]; 6];
    for seed in 0..2000 {
        for (a, b) in build_ok(&shape, 6, seed).edges() {
            linked[a.index()][b.index()] += 1;
        }
    }
    for (a, row) in linked.iter().enumerate() {
        for count in &row[a + 1..] {
            // 600 ± 4 · 20.5
            assert!(count.abs_diff(600) < 82, "{a}: {row:?}");
        }
    }
    let link_count = |p| build_ok(&TopologySpec::ErdosRenyi { p }, 7, 3).edges().count();
    assert_eq!((link_count(Probability::NEVER), link_count(Probability::ALWAYS)), (0, 21));
}

/// Erdős–Rényi and scale-free graphs are built node by node, so a smaller graph is a subgraph of a
/// larger one with the same seed.
#[test]
fn a_larger_graph_contains_the_smaller_one() {
    for shape in
        [TopologySpec::ErdosRenyi { p: probability("0.2") }, TopologySpec::ScaleFree { m: 2 }]
    {
        let small = build_ok(&shape, 40, 9);
        let large = build_ok(&shape, 50, 9);
        let induced_edges = large.edges().filter(|(_, high)| high.0 < 40);
        assert!(small.edges().eq(induced_edges), "{shape}");
    }
}

/// A Watts–Strogatz graph has kN/2 links, and every node keeps at least k/2. With p = 0, it is the
/// ring lattice.
#[test]
fn small_world_preserves_link_count() {
    for (k, p) in [(2, "1"), (4, "0.1"), (6, "0.5"), (8, "1"), (98, "1")] {
        for seed in 0..2 {
            let shape = TopologySpec::SmallWorld { k, p: probability(p) };
            let overlay = build_ok(&shape, 100, seed);
            assert_eq!(degrees(&overlay).sum::<u32>(), 100 * k, "{shape}");
            assert!(degrees(&overlay).all(|degree| degree >= k / 2), "{shape}");
        }
    }
    let lattice = TopologySpec::SmallWorld { k: 4, p: Probability::NEVER };
    let overlay = build_ok(&lattice, 10, 0);
    let expected = Overlay::from_edges(
        10,
        (0..10).flat_map(|i| [1, 2].map(|j| (NodeId(i), NodeId((i + j) % 10)))),
    );
    assert_eq!(overlay, expected);
    // Rewiring 10% of the links sharply reduces the mean distance (Watts and Strogatz 1998, Figure
    // 2).
    let mean_distance = |p| {
        let shape = TopologySpec::SmallWorld { k: 10, p: probability(p) };
        let distances = measure(&build_ok(&shape, 1000, 1)).distances.unwrap();
        distances.sum as f64 / distances.pairs as f64
    };
    let before = mean_distance("0");
    let after = mean_distance("0.1");
    assert!(after / before < 0.1, "rewiring changed the mean distance from {before} to {after}");
}

/// The procedure in Figure 1 of Watts and Strogatz (1998) rewires p kN/2 links on average. The test
/// counts the links that are not part of the original ring lattice.
#[test]
fn small_world_rewires_expected_fraction() {
    let shape = TopologySpec::SmallWorld { k: 6, p: probability("0.25") };
    let mut rewired = 0_u32;
    for seed in 0..20 {
        for (a, b) in build_ok(&shape, 1000, seed).edges() {
            let ring_distance = (b.0 - a.0).min(1000 - (b.0 - a.0));
            rewired += u32::from(ring_distance > 3);
        }
    }
    // The expected count is 15,000, minus the rewired links that happen to land on a lattice
    // position (under 1%). The standard deviation is 106.
    assert!((14_400..=15_430).contains(&rewired), "{rewired}");
}

/// A Barabási–Albert graph is connected and has m(N-m) links. Every added node has degree at least
/// m, and some nodes become hubs.
#[test]
#[ignore = "slow: statistical"]
fn a_scale_free_graph_has_its_links_and_hubs() {
    for m in [1, 2, 5] {
        let overlay = build_ok(&TopologySpec::ScaleFree { m }, 2000, 4);
        let stats = measure(&overlay);
        assert_eq!((stats.links, stats.components), (u64::from(m * (2000 - m)), 1));
        assert!(degrees(&overlay).skip(m as usize + 1).all(|degree| degree >= m));
        // Without preferential attachment, the maximum degree would be far lower.
        assert!(stats.degree_max > 40, "{stats}");
    }
    // The fraction of nodes with degree k tends to 2m(m+1)/(k(k+1)(k+2)) (Bollobás et al. 2001).
    // For m = 2, half of the nodes have degree 2.
    let overlay = build_ok(&TopologySpec::ScaleFree { m: 2 }, 20_000, 1);
    let min_degree_nodes = degrees(&overlay).filter(|degree| *degree == 2).count();
    assert!((9_700..=10_300).contains(&min_degree_nodes), "{min_degree_nodes}");
    assert_eq!(
        build_ok(&TopologySpec::ScaleFree { m: 4 }, 5, 0),
        build_ok(&TopologySpec::Star { center: NodeId(0) }, 5, 0)
    );
}

fn file(text: impl Into<String>) -> TopologySpec {
    TopologySpec::File { text: text.into(), per_weight: None }
}

/// Returns the edges of a file as node IDs, and the notes about ignored edges.
fn parse_edges(text: &str) -> (Vec<(u32, u32)>, Vec<String>) {
    let file = read_file(text, None).unwrap_or_else(|error| panic!("{error}: {text}"));
    let edges = file.overlay.edges().map(|(a, b)| (a.0, b.0));
    (edges.collect(), file.notes)
}

#[test]
fn edge_lists_are_read() {
    let text = "# a triangle and a tail\n0 1\n 1\t2 # here too\n\n2 0\n0 2\n3 2\r\n4\n1 1\n";
    let (edges, notes) = parse_edges(text);
    assert_eq!(edges, [(0, 1), (0, 2), (1, 2), (2, 3)]);
    assert_eq!(notes, ["ignored a self-loop: 1", "ignored a duplicate edge: 0-2"]);
    let too_few_nodes =
        "the file has 2 nodes, but `nodes` is 3: omit `nodes` to use the node count from the file";
    for (text, expected) in [
        ("0,1\n1,", "line 2: an edge needs two endpoints, as in `0 1`"),
        (
            "0 1 far",
            "line 1: invalid weight `far`, expected a finite, non-negative number or a duration such as 12ms",
        ),
        (
            "0 1 \u{1b}[2J",
            "line 1: invalid weight `\\u{1b}[2J`, expected a finite, non-negative number or a duration such as 12ms",
        ),
        ("0 1", too_few_nodes),
    ] {
        assert_eq!(build_error(&file(text), 3), expected, "{text:?}");
    }
}

/// `a` and `b` can be node names as well as column names.
#[test]
fn first_row_is_header_only_if_names_do_not_recur() {
    let triangle = [(0, 1), (0, 2), (1, 2)];
    for text in [
        "a b\nb c\na c\n",
        "a b 463\nb c 209\na c 550\n",
        "Origin,Destination\nOslo,Bergen\nBergen,Stavanger\nOslo,Stavanger\n",
        "% a graph from KONECT\n1 2\n2 3\n1 3\n",
        "1 2 {}\n2 3 {'weight': 3}\n1 3 {'color': 'red', 'weight': 4}\n",
        "graph { a -- {b c}; {b} -- c }",
        "graph { subgraph s { a -- b; {a b} -- c } }",
    ] {
        assert_eq!(parse_edges(text), (triangle.to_vec(), vec![]), "{text}");
    }
    let ms = SimDuration::from_millis;
    for (text, length) in [
        ("1 2 {'latency': '3ms'}", 3),
        ("from,to,rtt_ms\n1,2,10", 5),
        ("from,to,ping\n1,2,10ms", 5),
    ] {
        let file = read_file(text, None).unwrap();
        assert_eq!(file.latencies(None)[&(NodeId(0), NodeId(1))], ms(length), "{text}");
    }
}

/// Covers named and arbitrarily numbered nodes, weights with and without units, and directed
/// graphs.
#[test]
fn all_file_formats_produce_same_graph() {
    let ms = SimDuration::from_millis;
    let table = "source,target,latency_ms\n10,20,3\n20,30,12\n";
    let roads = "Oslo Bergen 3\nBergen Stavanger 12\n";
    let dot = "strict graph g { // a line\n node [shape=box]; a -- b [latency=\"3ms\"]; b -- c \
        [label=x, delay_ms=12] }";
    let gml = "Creator \"x\" graph [ node [ id 1 label \"a\" ] node [ id 2 ] node [ id 3 ] edge [ \
        source 1 target 2 value 3 ] edge [ source 2 target 3 value 12 graphics [ w 1 ] ] ]";
    for text in [table, roads, dot, gml] {
        let file = read_file(text, Some(3)).unwrap_or_else(|error| panic!("{error}: {text}"));
        let edges: Vec<_> = file.overlay.edges().map(|(a, b)| (a.0, b.0)).collect();
        assert_eq!(edges, [(0, 1), (1, 2)], "{text}");
        let lengths = file.latencies(Some(ms(1)));
        let latency = |a, b| lengths.get(&(NodeId(a), NodeId(b))).copied();
        assert_eq!([latency(0, 1), latency(2, 1)], [Some(ms(3)), Some(ms(12))], "{text}");
    }
    let digraph = read_file("digraph { a -> b -> c; subgraph s { d } }", None).unwrap();
    let has_arc = |a, b| digraph.overlay.neighbor_index(NodeId(a), NodeId(b)).is_some();
    assert_eq!([has_arc(0, 1), has_arc(1, 0), has_arc(1, 2)], [true, false, true]);
    assert_eq!(digraph.overlay.nodes(), 4);
    let open = read_file("graph { a -- b", None).unwrap_err().to_string();
    assert_eq!(open, "line 1: unterminated graph, expected `}`");
}

/// Returns a topology whose GraphML file has `body` as the content of its `<graph>` element.
fn graphml(body: &str) -> TopologySpec {
    file(format!(
        "<?xml version=\"1.0\"?>\n\
         <graphml xmlns=\"http://graphml.graphdrawing.org/xmlns\">\n\
         <key id=\"d0\" for=\"node\"/>\n\
         <graph edgedefault=\"undirected\">\n\
         {body}\n\
         </graph>\n\
         </graphml>\n"
    ))
}

#[test]
fn graphml_is_read() {
    let edges = |body| -> Vec<(u32, u32)> {
        let overlay = build_ok(&graphml(body), 3, 0);
        overlay.edges().map(|(a, b)| (a.0, b.0)).collect()
    };
    let by_number = "<node id=\"n2\"/><node id=\"n0\"/><node id=\"n1\"><data \
        key=\"d0\">x</data></node>\n\
        <edge source=\"n2\" target=\"n1\"/><edge source=\"n1\" target=\"n2\"/>";
    assert_eq!(edges(by_number), [(1, 2)]);
    let in_order =
        "<edge source=\"b\" target=\"a\"/><node id=\"c\"/><node id=\"a\"/><node id=\"b\"/>";
    assert_eq!(edges(in_order), [(1, 2)]);
    let three_nodes = "<node id=\"0\"/><node id=\"1\"/><node id=\"2\"/>\n";
    for (body, expected) in [
        (
            "<node id=\"0\"/>".to_owned(),
            "the file has 1 node, but `nodes` is 3: omit `nodes` to use the node count from the \
             file",
        ),
        (format!("{three_nodes}<node id=\"1\"/>"), "line 6: duplicate node `1`"),
        (
            format!("{three_nodes}<edge source=\"0\"/>"),
            "line 6: `<edge>` is missing the `target` attribute",
        ),
        (
            format!("{three_nodes}<edge source=\"0\" target=\"n1\"/>"),
            "line 6: target `n1`, expected the id of a `<node>`",
        ),
        (
            format!("{three_nodes}<hyperedge/>"),
            "line 6: `<hyperedge>` is not supported; use `<node>` and `<edge>`",
        ),
        (format!("{three_nodes}<graph/>"), "line 6: more than one `<graph>` element"),
        (format!("{three_nodes}<edge"), "line 7: malformed XML: invalid name token"),
    ] {
        assert_eq!(build_error(&graphml(&body), 3), expected);
    }
    for (text, expected) in [
        ("<graphml/>", "line 1: missing `<graph>` element"),
        ("\n<gexf/>", "line 2: `<gexf>`, expected `<graphml>`"),
        ("<!DOCTYPE x []><x/>", "line 1: malformed XML: XML with DTD detected"),
    ] {
        assert_eq!(build_error(&file(text.to_owned()), 3), expected);
    }
    let deep = format!("{}{}", "<a>".repeat(60_000), "</a>".repeat(60_000));
    assert_eq!(build_error(&file(deep), 3), "line 1: `<a>`, expected `<graphml>`");
}

/// Returns a 64-bit hash of the node count and the ordered edges.
fn digest(overlay: &Overlay) -> u64 {
    let mut hasher = StableHasher::default();
    hasher.write_word(u64::from(overlay.nodes()));
    for (a, b) in overlay.edges() {
        hasher.write_word(u64::from(a.0) << 32 | u64::from(b.0));
    }
    hasher.finish()
}

/// Returns every shape in up to three sizes, with two seeds for each random shape.
fn golden_cases() -> Vec<(TopologySpec, u32, u64)> {
    let p = probability;
    let list = "0 1\n1 2\n2 0\n3 1\n".to_owned();
    let deterministic_shapes = [
        (TopologySpec::Complete, [2, 5, 10]),
        (TopologySpec::Star { center: NodeId(1) }, [2, 5, 10]),
        (TopologySpec::Ring, [3, 10, 101]),
        (TopologySpec::Line, [2, 10, 101]),
        (TopologySpec::Tree { arity: 2 }, [2, 10, 101]),
        (TopologySpec::Tree { arity: 5 }, [2, 10, 101]),
        (TopologySpec::Grid, [2, 10, 100]),
        (TopologySpec::Hypercube, [2, 16, 128]),
        (TopologySpec::Bus, [2, 5, 10]),
        (file(list), [4, 4, 4]),
    ];
    let random = [
        (TopologySpec::RandomRegular { degree: 2 }, [4, 10, 100]),
        (TopologySpec::RandomRegular { degree: 3 }, [4, 10, 1000]),
        (TopologySpec::RandomRegular { degree: 8 }, [10, 50, 1000]),
        (TopologySpec::ErdosRenyi { p: p("0.5") }, [4, 10, 100]),
        (TopologySpec::ErdosRenyi { p: p("0.01") }, [10, 100, 1000]),
        (TopologySpec::ErdosRenyi { p: p("0.0000001") }, [100, 10_000, 30_000]),
        (TopologySpec::SmallWorld { k: 2, p: p("0.5") }, [4, 10, 100]),
        (TopologySpec::SmallWorld { k: 6, p: p("0.1") }, [10, 100, 1000]),
        (TopologySpec::SmallWorld { k: 8, p: p("1") }, [10, 100, 1000]),
        (TopologySpec::ScaleFree { m: 1 }, [2, 10, 100]),
        (TopologySpec::ScaleFree { m: 3 }, [10, 100, 1000]),
    ];
    let deterministic_shapes =
        deterministic_shapes.into_iter().map(|(shape, sizes)| (shape, sizes, 1));
    let random = random.into_iter().map(|(shape, sizes)| (shape, sizes, 2));
    let mut cases = Vec::new();
    for (shape, mut sizes, seeds) in deterministic_shapes.chain(random) {
        sizes.sort();
        let mut sizes = sizes.to_vec();
        sizes.dedup();
        for size in sizes {
            for seed in 1..=seeds {
                cases.push((shape.clone(), size, seed));
            }
        }
    }
    cases
}

/// A changed digest means that the simulation model changed, so the model version must be
/// incremented.
#[test]
fn generated_overlays_match_golden_digests() {
    let mut table = String::new();
    for (shape, nodes, seed) in golden_cases() {
        let overlay = build_ok(&shape, nodes, seed);
        let links = overlay.edges().count();
        let digest = digest(&overlay);
        let seed_suffix = if shape.is_random() { format!(" seed {seed}") } else { String::new() };
        table +=
            &format!("{shape}, {nodes} nodes{seed_suffix}: links {links}, digest {digest:016x}\n");
    }
    let golden = include_str!("golden.txt").replace("\r\n", "\n");
    for (actual, golden) in table.lines().zip(golden.lines()) {
        assert_eq!(actual, golden);
    }
    assert!(table == golden, "the generated table differs from golden.txt:\n{table}");
}

/// Concatenates `fragment(0)` to `fragment(count - 1)`.
fn concat_fragments(count: usize, fragment: impl Fn(usize) -> String) -> String {
    (0..count).map(fragment).collect()
}

fn file_error(text: &str) -> String {
    read_file(text, None).map(drop).unwrap_err().to_string()
}

#[test]
fn gml_nesting_is_limited() {
    let nested = |depth| format!("graph [\n{}{}]", "a [ ".repeat(depth), "] ".repeat(depth));
    assert!(read_file(&nested(64), None).is_ok());
    for depth in [65, 200_000] {
        assert_eq!(
            file_error(&nested(depth)),
            "line 2: lists are nested more than 64 levels deep; check for a missing `]`"
        );
    }
}

#[test]
fn deep_nesting_is_refused() {
    let nested = |open: &str, close: &str| open.repeat(200_000) + &close.repeat(200_000);
    let dot = format!("graph {{ {} a -- b }}", nested("{", "}"));
    assert_eq!(file_error(&dot), "line 1: subgraphs are nested more than 64 levels deep");
    let graphml = format!("<graphml><graph>{}</graph></graphml>", nested("<a>", "</a>"));
    assert_eq!(file_error(&graphml), "elements are nested more than 65535 levels deep");
}

#[test]
fn dot_group_expansion_is_limited() {
    let group = |size| format!("{{{}}}", concat_fragments(size, |index| format!("n{index} ")));
    assert_eq!(
        file_error(&format!("graph {{\n{0} -- {0} }}", group(15_000))),
        "line 2: edges between groups (here 15000 × 15000 nodes) expand to more than 1000000 \
         edges; use smaller groups or list the edges individually"
    );
    let statements = format!("{0} -- {0}\n", group(600)).repeat(3);
    assert!(
        file_error(&format!("graph {{ {statements} }}"))
            .starts_with("line 3: edges between groups")
    );
}

#[test]
fn dot_numbers_nodes_in_the_order_of_their_first_mention() {
    assert_eq!(
        parse_edges("digraph { {a b} -> {c d}; {} -> e }"),
        parse_edges("digraph { a; b; a -> c; a -> d; b -> c; b -> d; e }")
    );
}

#[test]
#[ignore = "slow: a file of several megabytes"]
fn long_names_are_not_processed_once_per_edge() {
    let long_name = "x".repeat(1 << 20);
    let count = 50_000;
    let targets = concat_fragments(count, |index| format!("{index} "));
    let dot = format!("graph {{ {long_name} -- {{{targets}}} }}");
    assert_eq!(parse_edges(&dot).0.len(), count);

    let rows = concat_fragments(count, |index| format!("hub,{index},1\n"));
    assert_eq!(parse_edges(&format!("from,to,{long_name}\n{rows}")).0.len(), count);

    let edges = "<edge source='a' target='b'><data key='k'>1</data></edge>".repeat(count);
    let graphml = format!(
        "<graphml><key id='k' attr.name='weight{long_name}'/><graph><node id='a'/><node \
         id='b'/>{edges}</graph></graphml>"
    );
    assert_eq!(parse_edges(&graphml).0, [(0, 1)]);
}

#[test]
#[ignore = "slow: a file of several megabytes"]
fn a_wide_header_is_not_searched_once_per_cell() {
    let header = concat_fragments(200_000, |index| format!(",c{index}"));
    let text = format!("from,to{header}\n{}", "0,1\n".repeat(200_000));
    assert!(file_error(&text).starts_with("line 2: this row has 2 cells, but line 1 has 200002"));
}

#[test]
fn graphml_attributes_namespaces_and_entities_are_limited() {
    let attributes = concat_fragments(200_000, |index| format!(" a{index}='>'"));
    assert_eq!(
        file_error(&format!("<graphml>\n<graph{attributes}/></graphml>")),
        "line 2: an element has more than 256 attributes; move the values into `<data>` elements"
    );
    let elements = concat_fragments(50_000, |index| format!("<a xmlns:p{index} = \"u\">\n"));
    assert_eq!(
        file_error(&format!("<graphml>{elements}")),
        "line 65: more than 64 namespace prefixes are declared; remove the unused `xmlns:` \
         attributes"
    );
    let entities =
        "<!DOCTYPE graphml [<!ENTITY a 'aa'><!ENTITY b '&a;&a;'>]><graphml>&b;</graphml>";
    assert!(file_error(entities).contains("DTD"));
}

#[test]
fn every_format_reports_ignored_attributes() {
    let graphml = r#"<graphml><key id="l" for="edge" attr.name="latency"/><key id="p" for="edge" attr.name="loss"/>
        <key id="b" for="node" attr.name="bandwidth"/><graph><node id="0"/><node id="1"/><edge source="0" target="1"/></graph></graphml>"#;
    for text in [
        r#"graph [ node [ id 0 label "a" bandwidth 9 ] node [ id 1 ] edge [ source 0 target 1 latency "8ms" loss 0.2 ] ]"#,
        r#"graph { 0 [bandwidth=9, color=red]; 0 -- 1 [latency="8ms", loss=0.2] }"#,
        "source,target,latency_ms,loss,bandwidth\n0,1,8,0.2,9",
        "0 1 {'latency_ms': 8, 'loss': 0.2, 'bandwidth': 9}",
        graphml,
    ] {
        let notes = super::read_file(text, None).expect("the graph should be valid").notes;
        assert!(
            matches!(
                &notes[..],
                [note]
                    if note.starts_with("ignored attributes: `bandwidth`, `loss`;")
            ),
            "{text}: {notes:?}"
        );
    }
}
