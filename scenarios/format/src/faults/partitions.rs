//! Declares the fields of network partitions.

use std::collections::{BTreeMap, BTreeSet};

use serde::ser::SerializeStructVariant;

use crate::faults::value::{FaultFields, FaultValue, NodeFilter};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Form, list};
use crate::values::nodes::{NodeSet, nodes};

/// The groups of a partition.
impl FaultValue for Vec<NodeSet> {
    fn write<S: SerializeStructVariant>(
        &self,
        name: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        out.add(name, self)
    }

    fn retain_nodes(&mut self, name: &'static str, filter: &mut NodeFilter<'_>) -> bool {
        self.retain_mut(|group| filter(name, group));
        self.len() >= 2
    }
}

/// Parses the groups of a partition, and checks that they can be disjoint.
pub(crate) fn parse_groups(f: &mut Fields<'_>) -> Vec<NodeSet> {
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
    let (spans, groups): (Vec<_>, Vec<_>) = groups.into_iter().unzip();
    if let Some(index) = find_starved_group(&groups, nodes) {
        let title = "the other groups can leave too few nodes for this random group";
        let diagnostic = Diagnostic::error(Code::S105, spans[index], title);
        let help = "use smaller groups, or list the most constrained random group first";
        let diagnostic = diagnostic.label(format!("the cluster has {nodes} nodes"));
        f.report_with_cluster_size(diagnostic.help(help, Vec::new()));
    }
    groups
}

/// Finds a random group for which the fixed groups and the earlier random groups can leave too few
/// nodes.
fn find_starved_group(groups: &[NodeSet], nodes: u32) -> Option<usize> {
    let fixed = Vec::from_iter(groups.iter().filter_map(|it| it.static_ranges(nodes)).flatten());
    let fixed_count: u64 =
        groups.iter().filter(|it| !it.is_random()).map(|it| it.size(nodes)).sum();
    let is_free =
        |node: &&u32| **node < nodes && !fixed.iter().any(|it| (it.0..=it.1).contains(*node));
    // The number of nodes that are in no fixed group, and in neither list of exceptions.
    let count_eligible = |first: &[u32], second: &[u32]| {
        let excluded = BTreeSet::from_iter(first.iter().chain(second).filter(is_free));
        u64::from(nodes).saturating_sub(fixed_count + excluded.len() as u64)
    };
    let mut earlier: Vec<(u64, &[u32])> = Vec::new();
    for (index, group) in groups.iter().enumerate() {
        let size = group.size(nodes);
        let (needed, except) = match group {
            NodeSet::Count { except, .. } => (size, except),
            // Rounded fractions can add up to more than the cluster.
            NodeSet::Fraction { except, .. } => (size.min(1), except),
            _ => continue,
        };
        let taken = earlier.iter().map(|(size, other)| count_eligible(except, other).min(*size));
        if count_eligible(except, &[]).saturating_sub(taken.sum()) < needed {
            return Some(index);
        }
        earlier.push((size, except));
    }
    None
}

pub(crate) fn require_nodes(f: &mut Fields<'_>, minimum: u32) {
    let nodes = f.cluster_size();
    if nodes < minimum {
        let title = format!("`{}` requires at least {minimum} nodes", f.name());
        let diagnostic = Diagnostic::error(Code::S105, f.span(), title);
        f.report_with_cluster_size(diagnostic.label(format!("the cluster has {nodes}")));
    }
}
