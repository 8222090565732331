//! Searches for a serial order of transactions on registers (Biswas and Enea 2019, §4.1).
//!
//! A transaction can extend a prefix if its dependencies are in the prefix, and if it overwrites no
//! version that a remaining transaction reads. The problem is NP-complete, so the search has a
//! budget that is linear in the history.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Bound;

use kernel::random::mix;

use super::inference::Inference;
use super::{Anomaly, Evidence, Isolation, Verdict};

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
    fn new(Inference { history, keys, is_committed, graph, .. }: &Inference<'_>) -> Prefix {
        let mut vertices = vec![Vertex::default(); graph.vertices];
        let mut missing_dependencies = vec![0; graph.vertices];
        let mut readers = Vec::new();
        for (from, to, _) in &graph.edges {
            vertices[*from].successors.push(*to);
            missing_dependencies[*to] += 1;
        }
        for (key, accesses) in keys.values().enumerate() {
            let count = |version| accesses.readers.get(&version).map_or(0, Vec::len);
            readers.push(count(None));
            accesses.readers.values().flatten().for_each(|it| vertices[*it].reads.push(key));
            for (writer, value) in accesses.installed.iter().filter(|(it, _)| is_committed[**it]) {
                vertices[*writer].writes.push((key, count(Some(*value))));
            }
        }
        for (index, vertex) in vertices.iter_mut().enumerate() {
            vertex.priority = (
                vertex.writes.iter().any(|(_, count)| *count > 0),
                history.get(index).map_or(0, |it| it.completed_at()),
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
        if prefix.ready.is_empty() {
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
            blocked = prefix.ready.iter().map(|(.., index)| *index).take(REPORTED_MAX).collect();
        }
        dead_ends.insert(prefix.hash);
        let Some(last @ (has_readers, _, index)) = order.pop() else {
            let name = if inference.graph.level == Isolation::Serializable {
                "G2-item"
            } else {
                "G2-item-realtime"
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
    Verdict::NoKnownAnomaly
}
