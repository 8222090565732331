//! The dependency graph and its cycles.

use alloc::vec::Vec;

use petgraph::algo::{astar, kosaraju_scc};
use petgraph::graph::{DiGraph, NodeIndex};
use petgraph::visit::EdgeRef;

use super::{Anomaly, Dependency, Evidence, Isolation};

/// Maximum number of cycles among which the shortest is reported.
const CANDIDATE_CYCLES: usize = 32;

/// A graph whose first vertices are the transactions. Each other vertex stands for all of its
/// successors, which keeps the number of edges linear.
pub(super) struct Graph {
    pub level: Isolation,
    transactions: usize,
    pub vertices: usize,
    pub edges: Vec<(usize, usize, Dependency)>,
}

impl Graph {
    pub fn new(transactions: usize, level: Isolation) -> Graph {
        Graph { level, transactions, vertices: transactions, edges: Vec::new() }
    }

    /// Adds a dependency if the level restricts its kind.
    pub fn add(&mut self, from: usize, to: usize, dependency: Dependency) {
        let weakest = match dependency {
            Dependency::WriteWrite(_) => Isolation::ReadUncommitted,
            Dependency::WriteRead(_) => Isolation::ReadCommitted,
            Dependency::ReadWrite(_) => Isolation::Snapshot,
            Dependency::RealTime => Isolation::StrictSerializable,
        };
        if from != to && self.level >= weakest {
            self.edges.push((from, to, dependency));
        }
    }

    /// Returns a vertex `v` such that `v + i` stands for `targets[i..]`, for each `i` up to the
    /// length.
    pub fn add_suffixes(&mut self, targets: &[usize], dependency: Dependency) -> usize {
        let first = self.vertices;
        self.vertices += targets.len() + 1;
        for (vertex, target) in (first..).zip(targets) {
            self.add(vertex, *target, dependency);
            self.add(vertex, vertex + 1, dependency);
        }
        first
    }

    /// Returns a short cycle that the level forbids.
    pub fn find_cycle(&self) -> Option<Anomaly> {
        // For snapshot isolation, an anti-dependency leads to a second copy of a transaction, which
        // no other one leaves.
        let copies = 1 + usize::from(self.level == Isolation::Snapshot);
        let graph = DiGraph::<(), Dependency, usize>::from_edges(self.edges.iter().flat_map(
            |&(from, to, dependency)| {
                let is_restricted = copies == 2 && matches!(dependency, Dependency::ReadWrite(_));
                let target = copies * to + usize::from(is_restricted && to < self.transactions);
                (0..copies - usize::from(is_restricted))
                    .map(move |copy| (copies * from + copy, target, dependency))
            },
        ));
        let is_transaction =
            |vertex: &NodeIndex<usize>| vertex.index() / copies < self.transactions;
        let components = kosaraju_scc(&graph).into_iter().filter(|it| it.len() > 1);
        let mut cyclic = Vec::from_iter(components.flatten().filter(is_transaction));
        cyclic.sort();
        let cycles = cyclic.iter().take(CANDIDATE_CYCLES).filter_map(|start| {
            astar(
                &graph,
                *start,
                |it| graph.contains_edge(it, *start),
                |edge| u32::from(is_transaction(&edge.target())),
                |_| 0,
            )
        });
        let (_, path) = cycles.min()?;
        let steps =
            path.iter().zip(path.iter().cycle().skip(1)).filter(|(from, _)| is_transaction(from));
        let (transactions, cycle): (Vec<_>, Vec<_>) = steps
            .filter_map(|(from, to)| {
                Some((
                    from.index() / copies,
                    graph.edges_connecting(*from, *to).map(|it| *it.weight()).min()?,
                ))
            })
            .unzip();
        let names = match cycle.iter().filter(|it| matches!(it, Dependency::ReadWrite(_))).count() {
            0 if cycle.iter().any(|it| matches!(it, Dependency::WriteRead(_))) => {
                ["G1c", "G1c-realtime"]
            }
            0 => ["G0", "G0-realtime"],
            1 => ["G-single", "G-single-realtime"],
            _ if copies == 2 => ["G-nonadjacent"; 2],
            _ => ["G2-item", "G2-item-realtime"],
        };
        Some(Anomaly {
            name: names[usize::from(self.level == Isolation::StrictSerializable)],
            transactions,
            evidence: Evidence::Cycle(cycle),
        })
    }
}
