//! Runs a scenario again and again, with other seeds and other trouble, and tells what broke.

use std::ops::ControlFlow;

use sim_core::kernel::time::SimTime;
use sim_core::sim::Ended;

use super::Surroundings;
use super::chaos::Chaos;
use super::failure::Failure;
use super::runs::Runs;
use super::shrink::Progress;
use crate::format::Scenario;
use crate::pool::in_order;
use crate::reader::resolved::Ron;
use crate::run::{Replications, Run, ms};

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
            move |turn: u64| {
                progress().is_continue().then(|| {
                    let seed = runs.seed(turn);
                    let again = last.take().filter(|_| self.chaos.is_none());
                    let again = again.and_then(|last| last.with_seed(seed));
                    let mut replications =
                        again.or_else(|| self.silent(seed).map(Replications::of))?;
                    let tried = self.judge(seed, &replications.run());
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

    fn judge(&self, seed: u64, run: &Run) -> Tried {
        let own = self.scenario.faults.len() - usize::from(self.scenario.chaos().is_some());
        let mut tried = Tried::of(seed, own, run);
        if let Some(chaos) = self.chaos {
            if !chaos.is_bearable(run) {
                // These are mistakes however many have failed.
                let always = |promise: &str| matches!(promise, "panic" | "determinism");
                tried.failures.retain(|failure| always(&failure.promise));
            }
            let calm = self.scenario.protocol.while_calm();
            let is_asked = |promise: &str| {
                let mut asked = self.asked.iter();
                asked.any(|text| text == promise || text.split(' ').any(|word| word == promise))
            };
            tried.failures.retain(|failure| {
                let promise = failure.promise.as_str();
                !failure.is_figure && !calm.contains(&promise) || is_asked(promise)
            });
        }
        tried
    }

    /// The scenario of a seed, with its trouble; none if that makes no sense.
    #[must_use]
    pub fn scenario(&self, seed: u64) -> Option<Scenario> {
        self.surroundings.read(&self.tree(seed))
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
    fn of(seed: u64, own: usize, run: &Run) -> Tried {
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
            undecided: run
                .findings
                .iter()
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
