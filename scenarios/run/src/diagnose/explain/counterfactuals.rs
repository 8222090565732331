//! The changes that may prevent a failure. Each one is tested in a rerun.

use std::collections::BTreeSet;

use super::Explainer;
use crate::diagnose::trial;
use crate::execute::{Cause, Causes, Minimality, NetworkVariation, Occurrence, Probes, Variation};
use crate::judge::AssertionStatus;
use crate::plan;
use crate::policy::Policy;
use crate::step::ExplanationStep;

/// Maximum number of causes whose absence is described.
const COUNTERFACTUALS_MAX: usize = 3;

/// Maximum number of capacities that are doubled.
const CAPACITIES_MAX: usize = 32;

/// A change that may prevent the failure, after the phrase that introduces it.
type Counterfactual = (String, Variation);

impl Explainer<'_> {
    /// Returns the removal of each cause. Without causes, returns the removal of bandwidth limits
    /// and of the variation in latency.
    pub(super) fn counterfactuals(&self, causes: &Causes) -> Vec<Counterfactual> {
        let scenario = self.scenario;
        let is_scripted =
            scenario.network.delivery_script.is_some() || scenario.interleaving.is_some();

        if causes.list.is_empty()
            && !self.is_metric()
            && !is_scripted
            && Policy::of(scenario).shows_messages
            && !plan::has_uniform_latency(scenario)
        {
            let latency = plan::median(&plan::sampler(&scenario.network.latency));
            let with = |network| Variation { network, ..self.target.with_only(self.original, &[]) };
            return vec![
                (
                    "if no message has to wait for bandwidth".to_owned(),
                    with(NetworkVariation::UnlimitedBandwidth),
                ),
                (
                    format!("if every message takes {}", latency.rounded()),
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
                self.target.with_only(self.original, &rest),
            ))
        };
        tested.take(COUNTERFACTUALS_MAX).filter_map(removal).collect()
    }

    /// Reruns a violated metric bound with each capacity doubled and with all faults, and reports
    /// the runs that meet the bound.
    pub(super) fn try_doubled_capacities(&self) -> Vec<ExplanationStep> {
        let capacities =
            if self.is_metric() { self.scenario.protocol.spec.capacities() } else { Vec::new() };
        let tried = capacities.len().min(CAPACITIES_MAX);
        let meets_bound = |(index, capacity): (usize, &String)| {
            let variation =
                Variation { doubled_capacity: Some(index), ..self.target.variation(self.original) };
            let run = trial(self.scenario, &variation, Probes::default());
            let result =
                self.target.result(&run).filter(|it| it.status == AssertionStatus::Held)?;
            Some(format!("doubling {capacity} meets the bound ({})", result.detail))
        };
        let mut lines =
            Vec::from_iter(capacities[..tried].iter().enumerate().filter_map(meets_bound));
        if lines.is_empty() && tried > 0 {
            lines.push(format!(
                "doubling a single capacity does not meet the bound ({tried} tried, but not more \
                 replicas)"
            ));
        }
        if tried < capacities.len() {
            lines.push(format!(
                "only the first {tried} of {} capacities were doubled",
                capacities.len()
            ));
        }
        lines.into_iter().map(ExplanationStep::note).collect()
    }
}
