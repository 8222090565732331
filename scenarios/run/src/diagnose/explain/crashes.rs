//! Finds the crashes among the steps of an interleaving that a failure needs.

use std::collections::BTreeSet;

use engine::sim::StepAction;
use kernel::id::NodeId;

use super::{Explainer, rows};
use crate::diagnose::trials::trial;
use crate::execute::Probes;
use crate::explanation::ExplanationNote;
use crate::plan::INTERLEAVING;

/// Maximum number of nodes whose crashes are tested.
const NODES_MAX: usize = 8;

impl Explainer<'_> {
    /// Adds the needed crashes to the notes that cite the interleaving.
    pub(super) fn cite_listed_crashes(&self, notes: &mut [ExplanationNote]) {
        let Some(interleaving) = &self.scenario.interleaving else { return };
        let mut cited = notes.iter_mut().flat_map(ExplanationNote::faults_mut);
        let Some(cited) = cited.find(|fault| fault.id == INTERLEAVING) else { return };
        let crashes = interleaving.steps.iter().filter(|step| step.crashes());
        let crashed = BTreeSet::from_iter(crashes.map(|step| step.node));
        for node in crashed.into_iter().take(NODES_MAX).filter(|node| self.needs_crash(*node)) {
            let action =
                if interleaving.restarts(node) { "crashes and restarts" } else { "crashes" };
            cited.crashes.push(format!("{} {action}", rows::node(node)));
        }
    }

    /// Returns whether the same steps do not fail if `node` keeps running.
    fn needs_crash(&self, node: NodeId) -> bool {
        let mut scenario = self.scenario.clone();
        if let Some(interleaving) = &mut scenario.environment.interleaving {
            interleaving.steps.retain_mut(|step| {
                step.crash_after.take_if(|_| step.node == node);
                step.node != node || !matches!(step.action, StepAction::Crash | StepAction::Restart)
            });
        }
        let variation = self.target.variation(self.scenario, self.run);
        !self.target.has_failed(&trial(&scenario, &variation, Probes::default()))
    }
}
