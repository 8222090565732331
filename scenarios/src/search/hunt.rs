//! Runs a scenario again and again, with other seeds and other trouble, and tells what broke.

use std::ops::ControlFlow;

use sim_core::kernel::time::SimTime;
use sim_core::sim::Ended;

use super::Surroundings;
use super::chaos::Chaos;
use super::failure::Failure;
use super::runs::Runs;
use super::settings;
use super::shrink::{Progress, run_silently};
use crate::format::Scenario;
use crate::format::{Expectation, Sentence};
use crate::pool::in_order;
use crate::reader::resolved::Ron;
use crate::run::{Finding, Replications, Run, ms};

/// A search: a scenario, and what is varied.
pub struct Hunt<'h> {
    /// What it is read with.
    pub surroundings: Surroundings<'h>,
    /// Where the search begins.
    pub scenario: &'h Scenario,
    /// Trouble that is drawn, if there is any besides that of the scenario.
    pub chaos: Option<&'h Chaos>,
    /// Expectations that are judged in any case, as they are written. Where trouble is drawn, figures are not judged without that: they
    /// were said of the scenario as it is; nor is what the protocol promises only while all is calm.
    pub asked: &'h [String],
}

/// Number of consecutive seeds that share their settings. Each combination costs one fault-free run, which
/// calibrates the faults.
const RUNS_PER_COMBINATION: u64 = 10;

/// A scenario with sampled settings, and the faults that fit it.
struct Combination {
    number: u64,
    scenario: Scenario,
    chaos: Chaos,
}

/// A run of a search.
#[derive(Debug)]
pub struct Tried {
    /// Its seed, which says all that was varied.
    pub seed: u64,
    /// What it broke.
    pub failures: Vec<Failure>,
    /// How many events that took: who makes a failure small begins where it came soon.
    pub length: u64,
    /// What the run left undecided, if that is something: the sentence, what was seen, and how the run ended.
    pub undecided: Option<String>,
    /// The goals that this run reached; see [`Hunt::goals`].
    pub reached: Vec<String>,
    /// The marks that were left.
    pub marks: Vec<&'static str>,
    /// Faults of the scenario that made no difference, and should have: `faults[0]`.
    pub idle: Vec<String>,
}

impl Hunt<'_> {
    /// Does these runs, at most `jobs` at a time. `take` gets them in their order, and may end it. `progress` is told before each run,
    /// and may end it as well. The answer is how many could not be, as their trouble made no sense: a second crash of the same node, say.
    ///
    /// What is found is a function of the seeds alone, not of the number of jobs.
    pub fn hunt(
        &self,
        runs: Runs,
        jobs: usize,
        progress: &Progress<'_>,
        take: &mut dyn FnMut(Tried) -> ControlFlow<()>,
    ) -> u64 {
        let worker = || {
            // Without trouble that is drawn, only the seed is another each time.
            let mut last: Option<Replications> = None;
            let mut combination: Option<Combination> = None;
            move |turn: u64| {
                progress().is_continue().then(|| {
                    let seed = runs.seed(turn);
                    let is_current = |it: &Combination| it.number == seed / RUNS_PER_COMBINATION;
                    combination = combination
                        .take()
                        .filter(is_current)
                        .or_else(|| self.combination(seed));
                    let hunt = self.with(combination.as_ref());
                    let again = last.take().filter(|_| self.chaos.is_none());
                    let again = again.and_then(|last| last.with_seed(seed));
                    let mut replications =
                        again.or_else(|| hunt.silent(seed).map(Replications::of))?;
                    let tried = hunt.judge(seed, &replications.run());
                    last = Some(replications);
                    Some(tried)
                })
            }
        };
        let mut senseless = 0;
        in_order(runs.count(), jobs, worker, |tried| match tried {
            Some(Some(tried)) => take(tried),
            Some(None) => {
                senseless += 1;
                ControlFlow::Continue(())
            }
            None => ControlFlow::Break(()),
        });
        senseless
    }

    /// Returns whether the search checks this assertion.
    ///
    /// Under injected faults it skips metrics, and properties that the protocol guarantees only in
    /// fault-free runs, unless they were requested explicitly.
    #[must_use]
    pub fn checks(&self, assertion: &Expectation) -> bool {
        let needs_fault_free_run = match &assertion.sentence {
            Sentence::Metric { .. } | Sentence::Recovery { .. } => true,
            Sentence::Always { property } | Sentence::Eventually { property, .. } => self
                .scenario
                .protocol
                .while_calm()
                .contains(&property.as_str()),
            Sentence::Sometimes { .. } => false,
        };
        let is_skipped = self.chaos.is_some() && needs_fault_free_run;
        assertion.is_asked() && (!is_skipped || self.asked.contains(&assertion.text))
    }

    /// Returns the assertions that one run of the search is enough to satisfy: `sometimes`, and
    /// expected violations.
    #[must_use]
    pub fn goals(&self) -> Vec<&str> {
        let expects_violation = !self.scenario.expect_violation.is_empty();
        let is_goal = |assertion: &&Expectation| match &assertion.sentence {
            Sentence::Sometimes { .. } => !expects_violation,
            Sentence::Always { property } | Sentence::Eventually { property, .. } => {
                self.scenario.expect_violation.contains(property)
            }
            Sentence::Metric { .. } | Sentence::Recovery { .. } => false,
        };
        let checked = self.scenario.expect.iter().filter(|it| self.checks(it));
        checked.filter(is_goal).map(|it| it.text.as_str()).collect()
    }

    fn judge(&self, seed: u64, run: &Run) -> Tried {
        let own = self.scenario.faults.len() - usize::from(self.scenario.chaos().is_some());
        let is_checked = |finding: &&Finding| {
            let mut assertions = self.scenario.expect.iter();
            self.chaos.is_none()
                || assertions.any(|it| it.text == finding.sentence && self.checks(it))
        };
        let findings: Vec<&Finding> = run.findings.iter().filter(is_checked).collect();
        let mut tried = Tried::of(seed, own, run, &findings);
        if let Some(chaos) = self.chaos {
            let is_tolerable = chaos.is_bearable(run);
            if !is_tolerable {
                tried.undecided =
                    Some("more nodes were faulty than the protocol tolerates".to_owned());
            }
            tried.failures.retain(|failure| {
                let name = failure.promise.as_str();
                // These are bugs however many nodes are faulty.
                matches!(name, "panic" | "determinism")
                    || is_tolerable
                        && findings
                            .iter()
                            .any(|it| it.subject == name || it.sentence == name)
            });
        }
        tried
    }

    /// The scenario of a seed, with its trouble; none if that makes no sense.
    #[must_use]
    pub fn scenario(&self, seed: u64) -> Option<Scenario> {
        let combination = self.combination(seed);
        self.surroundings
            .read(&self.with(combination.as_ref()).tree(seed))
    }

    /// Returns the scenario of a failed run, with only those sampled settings that the failure needs.
    #[must_use]
    pub fn scenario_to_shrink(&self, seed: u64, failure: &Failure) -> Option<Scenario> {
        let still_fails =
            |scenario: &Scenario| Failure::all(&run_silently(scenario, false)).contains(failure);
        let failed = self.scenario(seed)?;
        Some(settings::reset_unneeded(
            self.surroundings,
            self.scenario,
            failed,
            still_fails,
        ))
    }

    /// Samples the settings of a run. Returns `None` if the search does not vary settings.
    fn combination(&self, seed: u64) -> Option<Combination> {
        let faults = &self.chaos.filter(|chaos| chaos.varies_settings)?.settings;
        let number = seed / RUNS_PER_COMBINATION;
        let scenario = settings::sample(self.surroundings, self.scenario, number)?;
        Some(Combination {
            number,
            chaos: Chaos::new(&scenario, faults),
            scenario,
        })
    }

    /// Returns this search, applied to a combination of settings if there is one.
    fn with<'c>(&'c self, combination: Option<&'c Combination>) -> Hunt<'c> {
        Hunt {
            scenario: combination.map_or(self.scenario, |it| &it.scenario),
            chaos: combination.map(|it| &it.chaos).or(self.chaos),
            ..*self
        }
    }

    /// The same with nothing written down.
    fn silent(&self, seed: u64) -> Option<Scenario> {
        let mut tree = self.tree(seed);
        tree.set("trace", Ron::Leaf("Off".to_owned()));
        self.surroundings.read(&tree)
    }

    fn tree(&self, seed: u64) -> Ron {
        let mut tree = self.scenario.tree.clone();
        tree.set("seed", Ron::Leaf(seed.to_string()));
        if let Some(chaos) = self.chaos {
            chaos.put_into(&mut tree, seed);
        }
        tree
    }
}

impl Tried {
    /// The first faults of the run are the scenario's own, so many.
    fn of(seed: u64, own: usize, run: &Run, findings: &[&Finding]) -> Tried {
        let is_goal = |finding: &&&Finding| finding.kind == "sometimes" || finding.meant_to_break;
        let goals = findings.iter().filter(is_goal);
        let broken = run
            .findings
            .iter()
            .filter_map(|finding| finding.broken_by());
        let listed = run.faults.iter();
        let listed = listed.filter(|fault| fault.id.starts_with("faults["));
        let idle = listed.take(own).filter(|fault| fault.is_vacuous());
        Tried {
            seed,
            failures: Failure::all(run),
            length: broken
                .map(|moment| moment.event)
                .min()
                .unwrap_or(run.metrics.events),
            reached: goals
                .filter(|goal| goal.is_fine())
                .map(|goal| goal.sentence.clone())
                .collect(),
            undecided: findings
                .iter()
                .filter(|finding| !is_goal(finding))
                .find(|finding| !finding.is_fine() && !finding.is_violation())
                .map(|finding| {
                    let (sentence, said, events) =
                        (&finding.sentence, &finding.said, run.metrics.events);
                    let at = SimTime::from_nanos(run.metrics.virtual_time_ns);
                    let end = match run.ended {
                        Ended::Events => {
                            format!("the run has gone wild: it was ended after {events} events")
                        }
                        Ended::Memory => "the run took more memory than it may".to_owned(),
                        _ => format!("the run ended at {}", ms(at)),
                    };
                    format!("{sentence}   {said}; {end}")
                }),
            marks: run.marks.keys().copied().collect(),
            idle: idle.map(|fault| fault.id.clone()).collect(),
        }
    }
}
