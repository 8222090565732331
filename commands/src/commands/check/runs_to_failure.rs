//! Measures how many runs a search needs to find a failure, over several independent searches.

use std::ops::ControlFlow;

use search::{Search, SearchSeeds};

use super::ScenarioCheck;
use crate::interrupt;
use crate::output::progress::Progress;

impl ScenarioCheck<'_> {
    /// Returns the median number of runs until the first failure, or `None` if `--searches` is not
    /// set. `first_failure` is the first failing seed of the search that has already run. If most
    /// searches found no failure, the text is a lower bound, such as `> 1000`.
    pub(super) fn median_runs_to_failure(
        &self,
        search: &Search<'_>,
        first_failure: Option<u64>,
    ) -> Option<String> {
        let searches = self.args.searches? as u64;
        let SearchSeeds { first: first_seed, last: last_seed, .. } = self.args.seeds;
        let max_runs = last_seed - first_seed + 1;
        let mut progress = Progress::unbounded(self.out.is_quiet());
        progress.set_message(&self.planned_run.scenario.name);
        let mut run_counts = vec![first_failure.map_or(u64::MAX, |seed| seed - first_seed + 1)];
        for round in 1..searches {
            let mut runs = 0;
            let mut runs_to_failure = u64::MAX;
            let start_seed =
                self.seed_of(first_seed.saturating_add(round.saturating_mul(max_runs)));
            let seeds = SearchSeeds::unsharded(start_seed, start_seed.saturating_add(max_runs - 1));
            search.run(seeds, self.jobs(), &interrupt::poll, &mut |trial| {
                runs += 1;
                progress.increment();
                if !trial.failures.is_empty() {
                    runs_to_failure = runs;
                }
                match runs_to_failure < u64::MAX {
                    true => ControlFlow::Break(()),
                    false => interrupt::poll(),
                }
            });
            if interrupt::is_requested() {
                break;
            }
            run_counts.push(runs_to_failure);
        }
        progress.finish();
        run_counts.sort();
        Some(match run_counts[(run_counts.len() - 1) / 2] {
            u64::MAX => format!("> {max_runs}"),
            runs => runs.to_string(),
        })
    }
}
