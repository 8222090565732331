//! Searches for a serial order of transactions on registers (Biswas and Enea 2019, §4.1).
//!
//! A transaction can extend a prefix if its dependencies are in the prefix, and if it overwrites no
//! version that a remaining transaction reads. The problem is NP-complete, so the search has a
//! budget that is linear in the history.
//!
//! For snapshot isolation, each transaction is split into a start, which reads, and a commit, which
//! writes (§4.3). The start locks the written keys until the commit.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Bound;

use kernel::random::mix;

use super::graph::Graph;
use super::inference::Inference;
use super::{Anomaly, Dependency, Evidence, Isolation, Verdict};

const STEPS: usize = 100_000;
const STEPS_PER_VERTEX: usize = 50;
/// Maximum number of transactions in a report.
const REPORTED_MAX: usize = 6;

/// Whether a vertex has readers, its completion time and its index. Without readers, it blocks no
/// other vertex.
type Priority = (bool, u64, usize);

#[derive(Clone, Default)]
struct Vertex {
    successors: Vec<usize>,
    reads: Vec<usize>,
    /// The written keys, each with the number of readers of the new version.
    writes: Vec<(usize, usize)>,
    priority: Priority,
}

struct Prefix {
    vertices: Vec<Vertex>,
    missing_dependencies: Vec<usize>,
    /// The number of remaining readers of each key's current version.
    readers: Vec<usize>,
    ready: BTreeSet<Priority>,
    /// A hash of the set of vertices in the prefix.
    hash: u64,
}

impl Prefix {
    /// The commit of a transaction has its index, and its start follows the graph's vertices.
    fn new(Inference { history, keys, is_committed, graph, .. }: &Inference<'_>) -> Prefix {
        let starts = if graph.level == Isolation::Snapshot { history.len() } else { 0 };
        let start_of = |vertex| if vertex < starts { graph.vertices + vertex } else { vertex };
        let mut vertices = vec![Vertex::default(); graph.vertices + starts];
        let mut missing_dependencies = vec![0; vertices.len()];
        let mut readers = Vec::new();
        let dependencies = graph.edges.iter().map(|&(from, to, dependency)| match dependency {
            Dependency::ReadWrite(_) => (start_of(from), to),
            _ => (from, start_of(to)),
        });
        for (from, to) in dependencies.chain((0..starts).map(|commit| (start_of(commit), commit))) {
            vertices[from].successors.push(to);
            missing_dependencies[to] += 1;
        }
        for accesses in keys.values() {
            let count = |version| accesses.readers.get(&version).map_or(0, Vec::len);
            let (key, lock) = (readers.len(), readers.len() + 1);
            readers.extend([count(None), 0]);
            for reader in accesses.readers.values().flatten() {
                vertices[start_of(*reader)].reads.push(key);
            }
            for (writer, value) in accesses.installed.iter().filter(|(it, _)| is_committed[**it]) {
                vertices[*writer].writes.push((key, count(Some(*value))));
                if starts > 0 {
                    vertices[start_of(*writer)].writes.push((lock, 1));
                    vertices[*writer].reads.push(lock);
                }
            }
        }
        for (index, vertex) in vertices.iter_mut().enumerate() {
            let transaction = history.get(transaction_of(index, graph));
            vertex.priority = (
                vertex.writes.iter().any(|(_, count)| *count > 0),
                transaction.map_or(0, |it| it.completed_at()),
                index,
            );
        }
        let ready = vertices
            .iter()
            .map(|it| it.priority)
            .filter(|(.., index)| missing_dependencies[*index] == 0)
            .collect();
        Prefix { vertices, missing_dependencies, readers, ready, hash: 0 }
    }

    fn hash_with(&self, index: usize) -> u64 {
        self.hash ^ mix(index as u64 + 1)
    }

    fn allows(&self, index: usize) -> bool {
        let Vertex { reads, writes, .. } = &self.vertices[index];
        writes.iter().all(|(key, _)| self.readers[*key] == usize::from(reads.contains(key)))
    }

    fn push(&mut self, index: usize) {
        self.hash = self.hash_with(index);
        let vertex = &self.vertices[index];
        self.ready.remove(&vertex.priority);
        vertex.reads.iter().for_each(|key| self.readers[*key] -= 1);
        vertex.writes.iter().for_each(|(key, count)| self.readers[*key] += count);
        for next in &vertex.successors {
            self.missing_dependencies[*next] -= 1;
            if self.missing_dependencies[*next] == 0 {
                self.ready.insert(self.vertices[*next].priority);
            }
        }
    }

    fn pop(&mut self, index: usize) {
        self.hash = self.hash_with(index);
        let vertex = &self.vertices[index];
        self.ready.insert(vertex.priority);
        vertex.reads.iter().for_each(|key| self.readers[*key] += 1);
        vertex.writes.iter().for_each(|(key, count)| self.readers[*key] -= count);
        for next in &vertex.successors {
            self.missing_dependencies[*next] += 1;
            self.ready.remove(&self.vertices[*next].priority);
        }
    }
}

/// Returns the index of the transaction that a start belongs to, and any other vertex unchanged.
fn transaction_of(vertex: usize, graph: &Graph) -> usize {
    vertex.checked_sub(graph.vertices).unwrap_or(vertex)
}

/// Searches depth first, and prefers the order of completion.
pub(super) fn search(inference: &Inference<'_>) -> Verdict {
    let mut prefix = Prefix::new(inference);
    let mut order = Vec::<Priority>::new();
    let mut dead_ends = BTreeSet::new();
    let mut after = Bound::Unbounded;
    let mut is_dead_end = false;
    let mut longest = 0;
    let mut blocked = Vec::new();
    for _ in 0..STEPS + STEPS_PER_VERTEX * prefix.vertices.len() {
        if order.len() == prefix.vertices.len() {
            return Verdict::Valid;
        }
        if let Some(&next @ (.., index)) = prefix.ready.range((after, Bound::Unbounded)).next()
            && !is_dead_end
        {
            after = Bound::Excluded(next);
            if prefix.allows(index) {
                prefix.push(index);
                order.push(next);
                after = Bound::Unbounded;
                is_dead_end = dead_ends.contains(&prefix.hash);
            }
            continue;
        }
        if order.len() >= longest {
            longest = order.len();
            let ready =
                prefix.ready.iter().map(|(.., index)| transaction_of(*index, &inference.graph));
            blocked = ready.filter(|it| *it < inference.history.len()).take(REPORTED_MAX).collect();
        }
        dead_ends.insert(prefix.hash);
        let Some(last @ (has_readers, _, index)) = order.pop() else {
            let name = match inference.graph.level {
                Isolation::Snapshot => "G-nonadjacent",
                Isolation::Serializable => "G2-item",
                _ => "G2-item-realtime",
            };
            return Verdict::Invalid(Anomaly {
                name,
                transactions: blocked,
                evidence: Evidence::NoSerialOrder,
            });
        };
        prefix.pop(index);
        after = Bound::Excluded(last);
        is_dead_end = !has_readers;
    }
    Verdict::Undecided
}
