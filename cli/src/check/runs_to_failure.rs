//! Measures how many runs a search needs to find a failure, over several independent searches.

use std::ops::ControlFlow;

use scenarios::search::{Search, SearchSeeds};

use super::ScenarioCheck;
use crate::interrupt;
use crate::progress::Progress;

impl ScenarioCheck<'_> {
    /// Returns the median number of runs until the first failure, or `None` without `--searches`. `first` is the result
    /// of the first search. The text is `> 1000` if most searches found nothing in 1000 runs.
    pub(super) fn median_runs_to_failure(
        &self,
        searcher: &Search<'_>,
        first: Option<u64>,
    ) -> Option<String> {
        let searches = self.args.searches? as u64;
        let SearchSeeds {
            first: from, last, ..
        } = self.args.seeds;
        let max_runs = last - from + 1;
        let mut progress = Progress::unbounded(self.out.is_quiet());
        progress.set_message(&self.planned.scenario.name);
        let mut run_counts = vec![first.map_or(u64::MAX, |seed| seed - from + 1)];
        for round in 1..searches {
            let (mut runs, mut found) = (0, u64::MAX);
            let begin = from.saturating_add(round.saturating_mul(max_runs));
            let all = SearchSeeds::all(begin, begin.saturating_add(max_runs - 1));
            searcher.run(all, self.jobs(), &interrupt::poll, &mut |trial| {
                runs += 1;
                progress.increment();
                if !trial.failures.is_empty() {
                    found = runs;
                }
                match found < u64::MAX {
                    true => ControlFlow::Break(()),
                    false => interrupt::poll(),
                }
            });
            if interrupt::is_requested() {
                break;
            }
            run_counts.push(found);
        }
        progress.finish();
        run_counts.sort();
        Some(match run_counts[(run_counts.len() - 1) / 2] {
            u64::MAX => format!("> {max_runs}"),
            runs => runs.to_string(),
        })
    }
}
