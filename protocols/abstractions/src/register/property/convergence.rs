//! Convergence: after the last write all correct processes show the same.
//!
//! The obligation arises with the last request to write and is discharged when the contents of all correct processes are
//! equal; that was late if one of them changed after the deadline. What a process showed before it crashed it does not show any
//! more, and who joined after the last write need not show anything.
//!
//! A restart erases the content of a process, so its deadline restarts when it recovers. Different contents are a violation once the
//! deadlines of all correct processes have passed.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::nodes;
use sim_core::kernel::time::SimTime;

use super::shown;
use crate::register::port::{Operation, Register, Reply};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct Convergence<V> {
    nodes: u32,
    failures: FailurePattern,
    last_write: Option<Moment>,
    /// What each process shows, and since when; nothing at first.
    contents: BTreeMap<NodeId, (Vec<V>, Moment)>,
}

impl<V: Payload> Convergence<V> {
    /// For so many replicas.
    #[must_use]
    pub const fn new(nodes: u32) -> Self {
        Convergence {
            nodes,
            failures: FailurePattern::new(),
            last_write: None,
            contents: BTreeMap::new(),
        }
    }

    /// Who has to show what was written last.
    fn bound(&self) -> impl Iterator<Item = NodeId> + '_ {
        let since = self.last_write.into_iter();
        since.flat_map(|since| self.failures.bound_since(self.nodes, since))
    }

    /// These processes by what they show: the largest camp first, among equals that of the smallest process.
    fn camps(&self) -> Vec<(&[V], Vec<NodeId>)> {
        let mut camps = BTreeMap::<&[V], Vec<NodeId>>::new();
        for node in self.bound() {
            let content = self.contents.get(&node).map_or(&[][..], |(shown, _)| shown);
            camps.entry(content).or_default().push(node);
        }
        let mut camps: Vec<_> = camps.into_iter().collect();
        camps.sort_by(|(_, one), (_, two)| two.len().cmp(&one.len()).then(one.cmp(two)));
        camps
    }

    /// Returns the time from which a node's deadline counts. A restart erases its content.
    fn start(&self, node: NodeId, write: Moment) -> SimTime {
        let recovered = self.failures.recovered(node);
        recovered.map_or(write.at, |recovered| recovered.at.max(write.at))
    }

    /// Returns the last change that a node made after its deadline.
    fn late_change(&self, end: &End, write: Moment) -> Option<(Moment, NodeId)> {
        self.bound()
            .filter_map(|node| Some((self.contents.get(&node)?.1, node)))
            .filter(|(changed, node)| changed.at > end.deadline(self.start(*node, write)))
            .max()
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for Convergence<V> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Register<V, G>>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match fact {
            Fact::Requested(_, Operation::Write(_)) => self.last_write = Some(moment),
            Fact::Indicated(node, Reply::Changed(content)) => {
                self.contents.insert(*node, (content.clone(), moment));
            }
            Fact::Crashed(node) => {
                self.contents.remove(node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let camps = self.camps();
        let (Some(since), Some(((content, most), others))) = (self.last_write, camps.split_first())
        else {
            return Finding::NotExercised;
        };
        let content = shown(content);
        let Some((different, by)) = others.first() else {
            return match self.late_change(end, since) {
                Some((Moment { at, .. }, node)) => {
                    let what = format!("node {} showed {content} only at {at}ms", node.0);
                    Finding::Violated(Violation::new(since, &[node], what))
                }
                _ => Finding::Held(format!("{} correct nodes show {content}", most.len())),
            };
        };
        let what = format!(
            "{} still showed {content} and {} {}",
            nodes(most),
            nodes(by),
            shown(different)
        );
        if !self
            .bound()
            .all(|node| end.is_final(self.start(node, since)))
        {
            return Finding::Pending(format!("{what} when the run ended"));
        }
        let nodes: Vec<_> = others.iter().flat_map(|(_, camp)| camp).copied().collect();
        Finding::Violated(Violation::new(since, &nodes, what))
    }
}
