//! Shared state of the failure detector checkers: current suspicions, node faults and disruptions.

use alloc::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::port::Guarantee;
use kernel::property::{Disruptions, FailurePattern, Ignored, Moment, Observation};

use crate::port::{Detector, DetectorEvent};

/// The current suspicions. The representation is sparse, so an accurate detector needs little
/// memory.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Suspicions {
    nodes: u32,
    /// The start of each suspicion, keyed by suspect and then by observer.
    by_suspect: BTreeMap<NodeId, BTreeMap<NodeId, Ignored<Moment>>>,
    pub(super) failures: FailurePattern,
    pub(super) disruptions: Ignored<Disruptions>,
}

impl Suspicions {
    pub(super) const fn new(nodes: u32) -> Self {
        Suspicions {
            nodes,
            by_suspect: BTreeMap::new(),
            failures: FailurePattern::new(),
            disruptions: Ignored(Disruptions::new()),
        }
    }

    /// Processes one observation.
    pub(super) fn observe<G: Guarantee>(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Detector<G>>,
    ) {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Indicated(observer, DetectorEvent::Suspect(suspect)) => {
                let observers = self.by_suspect.entry(*suspect).or_default();
                observers.entry(observer).or_insert(Ignored(moment));
            }
            Observation::Indicated(observer, DetectorEvent::Restore(suspect)) => {
                self.revoke(observer, *suspect);
            }
            Observation::Disrupted(until) => self.disruptions.add(moment.at, until),
            Observation::Crashed(node) => {
                for observers in self.by_suspect.values_mut() {
                    observers.remove(&node);
                }
            }
            _ => (),
        }
    }

    fn revoke(&mut self, observer: NodeId, suspect: NodeId) {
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

    /// Returns the moment at which `observer` began to suspect `suspect`, or `None` if there is no
    /// such suspicion now.
    pub(super) fn since(&self, observer: NodeId, suspect: NodeId) -> Option<Moment> {
        Some(self.by_suspect.get(&suspect)?.get(&observer)?.0)
    }

    /// Returns the current suspicions in which both the suspect and the observer are correct, as
    /// `(suspect, observer, since)`.
    pub(super) fn false_suspicions(&self) -> impl Iterator<Item = (NodeId, NodeId, Moment)> + '_ {
        self.by_suspect
            .iter()
            .flat_map(|(suspect, observers)| {
                observers.iter().map(|(observer, since)| (*suspect, *observer, since.0))
            })
            .filter(|(suspect, observer, _)| {
                self.failures.is_up_and_honest(*suspect)
                    && !self.failures.has_omitted(*suspect)
                    && self.failures.is_correct(*observer)
            })
    }
}
