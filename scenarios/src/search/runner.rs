//! Runs a scenario with many seeds and random faults, and reports the failures.

use std::ops::ControlFlow;

use engine::sim::StopReason;
use kernel::time::SimTime;

use super::ScenarioLoader;
use super::chaos::Chaos;
use super::failure::Failure;
use super::seeds::SearchSeeds;
use super::settings;
use super::shrink::{ProgressCallback, run_without_explanations};
use crate::format::Scenario;
use crate::format::{Assertion, AssertionKind};
use crate::pool::run_in_order;
use crate::run::{AssertionResult, Replications, Run, format_instant};
use crate::syntax::resolved::RonValue;

/// A randomized search for failures of one scenario.
pub struct Search<'h> {
    /// The loader that parses modified scenarios.
    pub loader: ScenarioLoader<'h>,
    /// The base scenario.
    pub scenario: &'h Scenario,
    /// The generator of random faults, if any are injected in addition to the scenario's own.
    pub chaos: Option<&'h Chaos>,
    /// The source text of the assertions that the user requested explicitly. These are always checked.
    ///
    /// With random faults, the search skips two kinds of unrequested assertions: metric bounds, which apply only to the
    /// unmodified scenario, and properties that the protocol guarantees only in fault-free runs.
    pub requested: &'h [String],
}

/// Number of consecutive seeds that share one combination of sampled settings. Seeds share a combination because each
/// new one needs an extra fault-free run to calibrate the fault generator.
const RUNS_PER_COMBINATION: u64 = 10;

/// A scenario with sampled settings, and the fault generator calibrated for it.
struct Combination {
    number: u64,
    scenario: Scenario,
    chaos: Chaos,
}

/// The result of one run of a search.
#[derive(Debug)]
pub struct Trial {
    /// The seed, which determines all random choices of the run.
    pub seed: u64,
    /// The fingerprint of the run.
    pub fingerprint: u64,
    /// The failures of the run.
    pub failures: Vec<Failure>,
    /// The number of events up to the first violation, or the total number of events if no event caused a violation.
    /// Shorter runs are preferred for shrinking.
    pub events_to_failure: u64,
    /// The reason why the run was inconclusive, if it was: the assertion, its result and how the run ended.
    pub inconclusive: Option<String>,
    /// The goals that this run reached. See [`Search::goals`].
    pub reached_goals: Vec<String>,
    /// The names of the emitted marks.
    pub marks: Vec<&'static str>,
    /// The IDs of the scenario's own faults that should have fired but did not, such as `faults[0]`.
    pub unfired_faults: Vec<String>,
}

impl Search<'_> {
    /// Executes the runs, at most `jobs` in parallel, and passes the results to the callback in seed order.
    ///
    /// `progress` is called before each run. Either callback can stop the search. Returns the number of runs that were
    /// skipped because their random faults were invalid, for example because there are too many Byzantine behaviors.
    ///
    /// The results depend only on the seeds, not on the number of jobs.
    pub fn run(
        &self,
        runs: SearchSeeds,
        jobs: usize,
        progress: &ProgressCallback<'_>,
        on_trial: &mut dyn FnMut(Trial) -> ControlFlow<()>,
    ) -> u64 {
        let worker = || {
            let mut last: Option<Replications> = None;
            let mut combination: Option<Combination> = None;
            move |index: u64| {
                progress().is_continue().then(|| {
                    let seed = runs.seed(index);
                    let is_current = |it: &Combination| it.number == seed / RUNS_PER_COMBINATION;
                    let number = |it: &Option<Combination>| it.as_ref().map(|it| it.number);
                    let previous = number(&combination);
                    combination = combination
                        .take()
                        .filter(is_current)
                        .or_else(|| self.combination(seed));
                    let reused = last.take().filter(|_| previous == number(&combination));
                    let search = self.with_combination(combination.as_ref());
                    let reused = reused.and_then(|last| search.next_replication(last, seed));
                    let mut replications =
                        reused.or_else(|| search.untraced_scenario(seed).map(Replications::new))?;
                    let trial = search.evaluate(seed, &replications.run());
                    last = Some(replications);
                    Some(trial)
                })
            }
        };
        let mut invalid = 0;
        run_in_order(runs.count(), jobs, worker, |trial| match trial {
            Some(Some(trial)) => on_trial(trial),
            Some(None) => {
                invalid += 1;
                ControlFlow::Continue(())
            }
            None => ControlFlow::Break(()),
        });
        invalid
    }

    /// Returns whether the search checks this assertion.
    ///
    /// If the search injects faults, it skips metric assertions and the properties that the protocol guarantees only in
    /// fault-free runs. Assertions in `requested` are never skipped.
    #[must_use]
    pub fn checks(&self, assertion: &Assertion) -> bool {
        let needs_fault_free_run = match &assertion.kind {
            AssertionKind::Metric { .. } | AssertionKind::Recovery { .. } => true,
            AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => self
                .scenario
                .protocol
                .entry
                .info
                .fault_free_only
                .contains(&property.as_str()),
            AssertionKind::Sometimes { .. } => false,
        };
        let is_skipped = self.chaos.is_some() && needs_fault_free_run;
        assertion.is_enabled() && (!is_skipped || self.requested.contains(&assertion.text))
    }

    /// Returns the assertions that need to be satisfied in only one run of the search: `sometimes` assertions and
    /// expected violations.
    #[must_use]
    pub fn goals(&self) -> Vec<&str> {
        let expects_violation = !self.scenario.expect_violation.is_empty();
        let is_goal = |assertion: &&Assertion| match &assertion.kind {
            AssertionKind::Sometimes { .. } => !expects_violation,
            AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
                self.scenario.expect_violation.contains(property)
            }
            AssertionKind::Metric { .. } | AssertionKind::Recovery { .. } => false,
        };
        let checked = self.scenario.expect.iter().filter(|it| self.checks(it));
        checked.filter(is_goal).map(|it| it.text.as_str()).collect()
    }

    fn evaluate(&self, seed: u64, run: &Run) -> Trial {
        let base_faults = self.scenario.fixed_fault_count();
        let is_checked = |result: &&AssertionResult| {
            let mut assertions = self.scenario.expect.iter();
            self.chaos.is_none() || assertions.any(|it| it.text == result.text && self.checks(it))
        };
        let results: Vec<&AssertionResult> = run.assertions.iter().filter(is_checked).collect();
        let mut trial = Trial::from_run(seed, base_faults, run, &results);
        if let Some(chaos) = self.chaos {
            let is_tolerable = chaos.is_within_fault_model(run);
            if !is_tolerable {
                trial.inconclusive =
                    Some("more nodes were faulty than the protocol tolerates".to_owned());
            }
            trial.failures.retain(|failure| {
                let name = failure.property.as_str();
                // These are bugs regardless of how many nodes are faulty.
                matches!(name, "panic" | "determinism")
                    || is_tolerable
                        && results
                            .iter()
                            .any(|it| it.subject == name || it.text == name)
            });
        }
        trial
    }

    /// Returns the scenario for a seed, including its random faults, or `None` if that scenario is invalid.
    #[must_use]
    pub fn scenario(&self, seed: u64) -> Option<Scenario> {
        let combination = self.combination(seed);
        self.loader
            .read(&self.with_combination(combination.as_ref()).tree(seed))
    }

    /// Returns the scenario of a failed run, with only those sampled settings that the failure needs.
    #[must_use]
    pub fn scenario_to_shrink(&self, seed: u64, failure: &Failure) -> Option<Scenario> {
        let still_fails = |scenario: &Scenario| {
            Failure::from_run(&run_without_explanations(scenario, false)).contains(failure)
        };
        let failed = self.scenario(seed)?;
        Some(settings::reset_unneeded(
            self.loader,
            self.scenario,
            failed,
            still_fails,
        ))
    }

    /// Samples the settings of a run. Returns `None` if the search does not vary settings.
    fn combination(&self, seed: u64) -> Option<Combination> {
        let faults = &self.chaos.filter(|chaos| chaos.varies_settings)?.settings;
        let number = seed / RUNS_PER_COMBINATION;
        let scenario = settings::sample(self.loader, self.scenario, number)?;
        Some(Combination {
            number,
            chaos: Chaos::new(&scenario, faults),
            scenario,
        })
    }

    /// Returns a copy of this search that uses the scenario and fault generator of `combination`, if given.
    fn with_combination<'c>(&'c self, combination: Option<&'c Combination>) -> Search<'c> {
        Search {
            scenario: combination.map_or(self.scenario, |it| &it.scenario),
            chaos: combination.map(|it| &it.chaos).or(self.chaos),
            ..*self
        }
    }

    /// Turns the previous run into the run for `seed`, which reuses its scenario and engine. Returns `None` if the
    /// scenario must be parsed again.
    fn next_replication(&self, previous: Replications, seed: u64) -> Option<Replications> {
        let mut next = previous.with_seed(seed)?;
        if let Some(chaos) = self.chaos {
            let perturbation = Some(chaos.generate(seed));
            let perturbation = perturbation.filter(|it| it.is_always_valid(self.scenario))?;
            perturbation.apply_without_parsing(self.scenario, next.scenario_mut());
        }
        Some(next)
    }

    /// Returns the scenario for a seed with tracing disabled.
    fn untraced_scenario(&self, seed: u64) -> Option<Scenario> {
        let mut tree = self.tree(seed);
        tree.set("trace", RonValue::Leaf("Off".to_owned()));
        self.loader.read(&tree)
    }

    fn tree(&self, seed: u64) -> RonValue {
        let mut tree = self.scenario.tree.clone();
        tree.set("seed", RonValue::Leaf(seed.to_string()));
        if let Some(chaos) = self.chaos {
            chaos.inject(self.scenario, &mut tree, seed);
        }
        tree
    }
}

impl Trial {
    /// Summarizes a run. The first `base_faults` faults of the run come from the base scenario.
    fn from_run(seed: u64, base_faults: usize, run: &Run, results: &[&AssertionResult]) -> Trial {
        let is_goal =
            |result: &&&AssertionResult| result.kind == "sometimes" || result.expects_violation;
        let goals = results.iter().filter(is_goal);
        let violations = run
            .assertions
            .iter()
            .filter_map(|result| result.violating_event());
        let scenario_faults = run.faults.iter();
        let scenario_faults = scenario_faults.filter(|fault| fault.id.starts_with("faults["));
        let unfired = scenario_faults
            .take(base_faults)
            .filter(|fault| fault.is_vacuous());
        Trial {
            seed,
            fingerprint: run.fingerprint,
            failures: Failure::from_run(run),
            events_to_failure: violations
                .map(|moment| moment.event)
                .min()
                .unwrap_or(run.metrics.events),
            reached_goals: goals
                .filter(|goal| goal.is_as_expected())
                .map(|goal| goal.text.clone())
                .collect(),
            inconclusive: results
                .iter()
                .filter(|result| !is_goal(result))
                .find(|result| !result.is_as_expected() && !result.is_violation())
                .map(|result| {
                    let (assertion, detail, events) =
                        (&result.text, &result.detail, run.metrics.events);
                    let at = SimTime::from_nanos(run.metrics.virtual_time_ns);
                    let end = match run.stop_reason {
                        StopReason::Events => {
                            format!("the run did not settle and was stopped after {events} events")
                        }
                        StopReason::Memory => "the run exceeded its memory limit".to_owned(),
                        _ => format!("the run ended at {}", format_instant(at)),
                    };
                    format!("{assertion}   {detail}; {end}")
                }),
            marks: run.marks.keys().copied().collect(),
            unfired_faults: unfired.map(|fault| fault.id.clone()).collect(),
        }
    }
}
