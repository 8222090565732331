//! Finds the capacities whose doubling meets a violated bound. Each one is tested in a rerun.

use super::Explainer;
use crate::diagnose::trial;
use crate::execute::{Probes, Variation};
use crate::explanation::ExplanationNote;
use crate::judge::AssertionStatus;

/// Maximum number of capacities that are doubled.
const CAPACITIES_MAX: usize = 32;

impl Explainer<'_> {
    /// Reruns a violated metric bound with each capacity doubled and with all faults, and reports
    /// the runs that meet the bound.
    pub(super) fn try_doubled_capacities(&self) -> Vec<ExplanationNote> {
        if self.result().is_none_or(|it| it.violation.is_some()) {
            return Vec::new();
        }
        let capacities = self.scenario.protocol.spec.capacities();
        let total = capacities.len();
        let tried = total.min(CAPACITIES_MAX);
        let meets_bound = |(index, capacity): (usize, String)| {
            let variation = Variation {
                doubled_capacity: Some(index),
                ..self.target.variation(self.scenario, self.run)
            };
            let run = trial(self.scenario, &variation, Probes::default());
            let result =
                self.target.result(&run).filter(|it| it.status == AssertionStatus::Held)?;
            Some(ExplanationNote::DoublingHelps { capacity, detail: result.detail.clone() })
        };
        let capacities = capacities.into_iter().take(tried).enumerate();
        let mut notes = Vec::from_iter(capacities.filter_map(meets_bound));
        if notes.is_empty() && tried > 0 {
            notes.push(ExplanationNote::DoublingDoesNotHelp { tried, total });
        }
        notes
    }
}
