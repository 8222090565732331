//! Experiments on a scenario. Each variation is executed once.

use std::collections::BTreeMap;

use engine::sim::StopReason;
use format::Scenario;

use crate::execute::{Probes, TimeSeries, Variation, execute};
use crate::judge::{Run, judge};

/// Simulates a variation and evaluates its assertions.
pub(crate) fn trial(scenario: &Scenario, variation: &Variation, probes: Probes<'_>) -> Run {
    judge(scenario, execute(scenario, variation, probes))
}

/// The results of the variations of one scenario. They have no traces or time series.
pub struct Trials<'a> {
    pub(super) scenario: &'a Scenario,
    runs: BTreeMap<Variation, Run>,
}

/// The reruns and the events that a series of trials can still use.
#[derive(Clone, Copy)]
pub(super) struct Budget {
    pub(super) runs: u64,
    pub(super) events: u64,
}

impl Budget {
    /// Calls `run` with an event limit, and charges the run. Returns `None` if the budget ends
    /// before the run does.
    pub(super) fn spend(
        &mut self,
        scenario: &Scenario,
        run: impl FnOnce(u64) -> Run,
    ) -> Option<Run> {
        self.runs = self.runs.checked_sub(1)?;
        let limit = self.events.min(scenario.stop.events);
        let run = run(limit);
        self.events = self.events.saturating_sub(run.metrics.events);
        (run.stop_reason != StopReason::Events || limit == scenario.stop.events).then_some(run)
    }
}

impl<'a> Trials<'a> {
    /// Prepares the reruns of a scenario.
    pub const fn new(scenario: &'a Scenario) -> Trials<'a> {
        Trials { scenario, runs: BTreeMap::new() }
    }

    /// Returns the run of a variation.
    pub fn get(&mut self, variation: &Variation) -> &Run {
        let mut unlimited = Budget { runs: u64::MAX, events: u64::MAX };
        self.get_within(variation, &mut unlimited).expect("the budget should be unlimited")
    }

    /// Returns the run of a variation, or `None` if the budget ends first. A known run is free.
    pub(super) fn get_within(
        &mut self,
        variation: &Variation,
        budget: &mut Budget,
    ) -> Option<&Run> {
        if !self.runs.contains_key(variation) {
            let run = budget.spend(self.scenario, |limit| {
                trial(
                    self.scenario,
                    &Variation { max_events: Some(limit), ..variation.clone() },
                    Probes::default(),
                )
            })?;
            self.runs.insert(variation.clone(), Run { time_series: TimeSeries::default(), ..run });
        }
        self.runs.get(variation)
    }
}
