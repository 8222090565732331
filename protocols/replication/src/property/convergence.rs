//! The convergence property of a replicated register.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::port::{Guarantee, Payload};
use kernel::property::{
    CheckResult, FailurePattern, Ignored, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::summary::node_list;
use kernel::time::SimTime;

use super::content::format_content;
use crate::port::{Register, RegisterOperation, Reply};

/// A checker for convergence: after the last write request, all correct processes eventually hold
/// the same content.
///
/// The property covers the correct processes that have been members since the last write request.
/// Each of them has a deadline, which is measured from that request. A crash erases the content of
/// a process, so its deadline starts again when it recovers.
///
/// The property is violated in two cases:
///
/// * The contents still differ after all deadlines have passed, or when the system is idle.
/// * The contents are equal, but a process changed its content after its deadline.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Convergence<V> {
    nodes: u32,
    failures: FailurePattern,
    last_write: Option<Moment>,
    /// The current content of each process and the time of its last change. A process without an
    /// entry has empty content.
    contents: BTreeMap<NodeId, (Vec<V>, Ignored<Moment>)>,
}

impl<V: Payload> Convergence<V> {
    /// Creates a checker for `nodes` replicas.
    #[must_use]
    pub const fn new(nodes: u32) -> Self {
        Convergence {
            nodes,
            failures: FailurePattern::new(),
            last_write: None,
            contents: BTreeMap::new(),
        }
    }

    /// Returns the processes that must converge: the correct ones that have been members since the
    /// last write request.
    fn required_nodes(&self) -> impl Iterator<Item = NodeId> + '_ {
        let since = self.last_write.into_iter();
        since.flat_map(|since| self.failures.correct_members_since(self.nodes, since))
    }

    /// Groups the processes that must converge by content. Larger groups come first, and the lowest
    /// node ID breaks ties.
    fn groups_by_content(&self) -> Vec<(&[V], Vec<NodeId>)> {
        let mut groups = BTreeMap::<&[V], Vec<NodeId>>::new();
        for node in self.required_nodes() {
            let content = self.contents.get(&node).map_or(&[][..], |(shown, _)| shown);
            groups.entry(content).or_default().push(node);
        }
        let mut groups: Vec<_> = groups.into_iter().collect();
        groups.sort_by(|(_, one), (_, two)| two.len().cmp(&one.len()).then(one.cmp(two)));
        groups
    }

    /// Returns the time from which the deadline of `node` is measured: the later of the last write
    /// request (`write`) and the node's last recovery.
    fn deadline_start(&self, node: NodeId, write: Moment) -> SimTime {
        let recovered = self.failures.last_recovery(node);
        recovered.map_or(write.at, |recovered| recovered.at.max(write.at))
    }

    /// Returns the latest content change that occurred after the deadline of its node, if any.
    fn late_change(&self, end: &RunEnd, write: Moment) -> Option<(Moment, NodeId)> {
        self.required_nodes()
            .filter_map(|node| Some((*self.contents.get(&node)?.1, node)))
            .filter(|(changed, node)| changed.at > end.deadline(self.deadline_start(*node, write)))
            .max()
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for Convergence<V> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Register<V, G>>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match observation {
            Observation::Requested(_, RegisterOperation::Write(_)) => {
                self.last_write = Some(moment)
            }
            Observation::Indicated(node, Reply::Changed(content)) => {
                self.contents.insert(*node, (content.clone(), Ignored(moment)));
            }
            Observation::Crashed(node) => {
                self.contents.remove(node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let groups = self.groups_by_content();
        let (Some(since), Some(((content, largest_group), others))) =
            (self.last_write, groups.split_first())
        else {
            return CheckResult::NotExercised;
        };
        let content = format_content(content);
        let Some((different, other_group)) = others.first() else {
            return match self.late_change(end, since) {
                Some((Moment { at, .. }, node)) => {
                    let message = format!("{} showed {content} only at {at}ms", node.named());
                    CheckResult::Violated(Violation::new(since, &[node], message))
                }
                _ => CheckResult::Held(format!(
                    "{} correct nodes show {content}",
                    largest_group.len()
                )),
            };
        };
        let message = format!(
            "{} still showed {content} and {} {}",
            node_list(largest_group),
            node_list(other_group),
            format_content(different)
        );
        if !self.required_nodes().all(|node| end.is_final(self.deadline_start(node, since))) {
            return CheckResult::Pending(format!("{message} when the run ended"));
        }
        let nodes: Vec<_> = others.iter().flat_map(|(_, group)| group).copied().collect();
        CheckResult::Violated(Violation::new(since, &nodes, message))
    }
}
