//! The changes that may prevent a failure. Each one is tested in a rerun.

use std::collections::BTreeSet;

use super::Explainer;
use crate::run::execute::{Cause, Causes, Minimality, NetworkVariation, Occurrence, Variation};
use crate::run::plan;
use crate::run::policy::Policy;

/// Maximum number of causes whose absence is described.
const COUNTERFACTUALS_MAX: usize = 3;

/// A change that may prevent the failure, after the phrase that introduces it and the ID of the fault that it removes entirely.
type Counterfactual = (String, Option<String>, Variation);

impl Explainer<'_> {
    /// Returns the removal of each cause. Without causes, returns the removal of bandwidth limits and of the variation in latency.
    pub(super) fn counterfactuals(&self, causes: &Causes) -> Vec<Counterfactual> {
        let scenario = self.scenario;
        let is_scripted =
            scenario.network.delivery_script.is_some() || scenario.interleaving.is_some();
        let is_metric = self.target.result(self.original).is_some_and(|it| it.violation.is_none());
        if causes.list.is_empty()
            && !is_metric
            && !is_scripted
            && Policy::of(scenario).shows_messages
            && !plan::has_uniform_latency(scenario)
        {
            let latency = plan::median(&plan::sampler(&scenario.network.latency));
            let with = |network| Variation { network, ..self.target.with_only(self.original, &[]) };
            return vec![
                (
                    "if no message has to wait for bandwidth".to_owned(),
                    None,
                    with(NetworkVariation::UnlimitedBandwidth),
                ),
                (
                    format!("if every message takes {}", latency.rounded()),
                    None,
                    with(NetworkVariation::FixedLatency(latency)),
                ),
            ];
        }
        let mut seen = BTreeSet::new();
        // The removed faults may be enough to cause the failure in another way.
        let has_others = self.original.faults.iter().any(|fault| {
            fault.fired > 0
                && !fault.is_schedule
                && !causes
                    .list
                    .contains(&Cause { fault: fault.number, occurrence: Occurrence::All })
                && (fault.fired > 1 || causes.list.iter().all(|it| it.fault != fault.number))
        });
        let others = if has_others { " and all unlisted faults" } else { "" };
        let tested = causes
            .list
            .iter()
            .filter(|it| causes.minimality != Minimality::Unknown && seen.insert(it.fault));
        let removal = |cause: &Cause| -> Option<Counterfactual> {
            let rest: Vec<Cause> = causes.list.iter().copied().filter(|it| it != cause).collect();
            let part = if rest.iter().any(|it| it.fault == cause.fault) {
                "one occurrence of "
            } else {
                ""
            };
            Some((
                format!("without {part}{}{others}", self.fault(cause.fault)?.id),
                part.is_empty().then_some(self.fault(cause.fault)?.id.clone()),
                self.target.with_only(self.original, &rest),
            ))
        };
        tested.take(COUNTERFACTUALS_MAX).filter_map(removal).collect()
    }
}
