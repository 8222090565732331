//! The declaration of partitions: who is cut from whom.

use std::collections::BTreeMap;

use super::faults::Flap;
use super::nodes::{NodeSet, nodes};
use crate::reader::fields::Fields;
use crate::reader::forms::{Form, list, structure};
use crate::reader::leaves::time_above_zero;
use crate::reader::problem::{Code, Problem};

/// Groups that have no node in common, as far as that can be known.
pub(super) fn groups(f: &mut Fields<'_>) -> Vec<NodeSet> {
    let before = f.cx.count();
    let doc =
        "sets of nodes; those of different ones are cut, and who is in none is cut from nobody";
    let groups = f.field("groups", list(nodes().placed()).required(), doc);
    if f.describing() || f.cx.count() != before {
        return Vec::new();
    }
    if groups.len() < 2 {
        let title = "`Partition` needs two groups at least";
        let problem = Problem::error(Code::S103, f.place_of("groups"), title);
        let help = "write the other side too: `groups: [[0, 1], [2, 3, 4]]`";
        f.report(problem.label("cut from whom?").help(help, Vec::new()));
    }
    let nodes = f.cluster_size();
    // Disjoint ranges of the earlier groups, keyed by their last node.
    let mut taken = BTreeMap::new();
    for (place, group) in &groups {
        let mut shared = None;
        for (first, last) in group.certain(nodes).unwrap_or_default() {
            match taken.range(first..).next() {
                Some((_, &(start, at))) if start <= last => {
                    shared = shared.or(Some((at, first.max(start))));
                }
                _ => {
                    taken.insert(last, (first, place));
                }
            }
        }
        if let Some((at, node)) = shared {
            let title = format!("node {node} is in two groups");
            let problem = Problem::error(Code::S106, *place, title).label("here");
            f.report(problem.also(*at, "and here"));
        }
    }
    groups.into_iter().map(|(_, group)| group).collect()
}

pub(super) fn flap(f: &mut Fields<'_>) -> Option<Flap> {
    let flap = structure(|f| Flap {
        down: f.field("down", time_above_zero(), "so long the links are cut"),
        up: f.field("up", time_above_zero(), "then so long they are not"),
    });
    f.optional("flap", flap, "comes and goes while it lasts")
}

pub(super) fn enough_nodes(f: &mut Fields<'_>, least: u32) {
    let nodes = f.cluster_size();
    if nodes < least && !f.describing() {
        let title = format!("`{}` needs {least} nodes at least", f.name());
        let problem = Problem::error(Code::S105, f.place(), title);
        f.cluster_problem(problem.label(format!("there are {nodes}")));
    }
}
