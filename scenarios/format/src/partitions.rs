//! Declares the fields of network partitions.

use std::collections::BTreeMap;

use super::fault_value::{FaultValue, NodeFilter};
use super::nodes::{NodeSet, nodes};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Form, list};
use crate::syntax::resolved::RonValue;

/// The groups of a partition.
impl FaultValue for Vec<NodeSet> {
    fn write(&self, name: &'static str, parent: &mut RonValue) {
        let groups = self.iter().map(NodeSet::to_ron);
        parent.set(name, RonValue::List(groups.collect()));
    }

    fn retain_nodes(&mut self, name: &'static str, filter: &mut NodeFilter<'_>) -> bool {
        self.retain_mut(|group| filter(name, group));
        self.len() >= 2
    }
}

/// Parses the groups of a partition, and checks that the groups with fixed members are disjoint.
pub(super) fn parse_groups(f: &mut Fields<'_>) -> Vec<NodeSet> {
    let errors_before = f.cx.diagnostic_count();
    let doc = "Node sets that cannot communicate with each other. Nodes that are in no group are \
        unaffected.";
    let groups = f.field("groups", list(nodes().spanned()).required(), doc);
    if f.is_describing() || f.cx.diagnostic_count() != errors_before {
        return Vec::new();
    }
    if groups.len() < 2 {
        let title = "`Partition` requires at least two groups";
        let diagnostic = Diagnostic::error(Code::S103, f.span_of("groups"), title);
        let help = "list both sides, as in `groups: [[0, 1], [2, 3, 4]]`";
        f.report(diagnostic.label("too few groups").help(help, Vec::new()));
    }
    let nodes = f.cluster_size();
    // Disjoint ranges of the earlier groups, keyed by their last node.
    let mut earlier_ranges = BTreeMap::new();
    for (span, group) in &groups {
        let mut overlap = None;
        for (first, last) in group.static_ranges(nodes).unwrap_or_default() {
            match earlier_ranges.range(first..).next() {
                Some((_, &(start, other_span))) if start <= last => {
                    overlap = overlap.or(Some((other_span, first.max(start))));
                }
                _ => {
                    earlier_ranges.insert(last, (first, span));
                }
            }
        }
        if let Some((other_span, node)) = overlap {
            let title = format!("node {node} is in two groups");
            let diagnostic = Diagnostic::error(Code::S106, *span, title).label("here");
            f.report(diagnostic.secondary_label(*other_span, "and here"));
        }
    }
    groups.into_iter().map(|(_, group)| group).collect()
}

pub(super) fn require_nodes(f: &mut Fields<'_>, minimum: u32) {
    let nodes = f.cluster_size();
    if nodes < minimum {
        let title = format!("`{}` requires at least {minimum} nodes", f.name());
        let diagnostic = Diagnostic::error(Code::S105, f.span(), title);
        f.report_with_cluster_size(diagnostic.label(format!("the cluster has {nodes}")));
    }
}
