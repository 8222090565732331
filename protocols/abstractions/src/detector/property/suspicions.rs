//! Who suspects whom, and who is correct.

use alloc::collections::BTreeMap;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Guarantee;
use sim_core::kernel::property::{Disruptions, Fact, FailurePattern, Moment};

use crate::detector::port::{Detector, Opinion};

/// The suspicions in force: an entry each, so that a detector that is seldom wrong costs next to nothing.
#[derive(Clone, Debug, Hash)]
pub(super) struct Suspicions {
    nodes: u32,
    /// Suspected process, who suspects it, and since when.
    by_suspect: BTreeMap<NodeId, BTreeMap<NodeId, Moment>>,
    pub(super) failures: FailurePattern,
    pub(super) disruptions: Disruptions,
}

impl Suspicions {
    pub(super) const fn new(nodes: u32) -> Self {
        Suspicions {
            nodes,
            by_suspect: BTreeMap::new(),
            failures: FailurePattern::new(),
            disruptions: Disruptions::new(),
        }
    }

    /// Takes one fact.
    pub(super) fn see<G: Guarantee>(&mut self, moment: Moment, fact: &Fact<'_, Detector<G>>) {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Indicated(observer, Opinion::Suspect(suspect)) => {
                let observers = self.by_suspect.entry(*suspect).or_default();
                observers.entry(observer).or_insert(moment);
            }
            Fact::Indicated(observer, Opinion::Restore(suspect)) => {
                self.lift(observer, *suspect);
            }
            Fact::Disrupted(until) => self.disruptions.add(moment.at, until),
            Fact::Crashed(node) => {
                for observers in self.by_suspect.values_mut() {
                    observers.remove(&node);
                }
            }
            _ => (),
        }
    }

    fn lift(&mut self, observer: NodeId, suspect: NodeId) {
        if let Some(observers) = self.by_suspect.get_mut(&suspect) {
            observers.remove(&observer);
            if observers.is_empty() {
                self.by_suspect.remove(&suspect);
            }
        }
    }

    pub(super) fn correct(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.failures.correct(self.nodes)
    }

    /// Since when `observer` has suspected `suspect`, if it does.
    pub(super) fn since(&self, observer: NodeId, suspect: NodeId) -> Option<Moment> {
        self.by_suspect.get(&suspect)?.get(&observer).copied()
    }

    /// The suspicions of correct processes by correct processes: suspect, observer, and since when.
    pub(super) fn wrong(&self) -> impl Iterator<Item = (NodeId, NodeId, Moment)> + '_ {
        self.by_suspect
            .iter()
            .flat_map(|(suspect, observers)| {
                let pair = |(observer, since): (&NodeId, &Moment)| (*suspect, *observer, *since);
                observers.iter().map(pair)
            })
            .filter(|(suspect, observer, _)| {
                self.failures.is_well(*suspect)
                    && !self.failures.has_omitted(*suspect)
                    && self.failures.is_correct(*observer)
            })
    }
}
