//! Searches for a failure under random faults, and minimizes the first one.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};

use format::{ChaosSettings, FaultFamily, Trust};
use search::{Chaos, ScenarioLoader, Search, SearchReport, SearchSeeds, shrink};
use serde_json::json;

use crate::{Backend, Document, Outcome, Reply};

const RUNS: u64 = 1_000;
const SHRINK_RUNS_MAX: u64 = 2_000;

impl Backend<'_> {
    pub(crate) fn search(&self, document: &Document) -> Outcome {
        let (sources, scenario) = self.load_to_vary(&document.with("expect_violation", "[]")?)?;
        let all = ChaosSettings {
            families: FaultFamily::ALL.map(|(_, family)| family).to_vec(),
            max_faulty: None,
            is_explicit: false,
        };
        let chaos = Chaos::new(&scenario, scenario.chaos().unwrap_or(&all));
        let loader = ScenarioLoader {
            sources: &sources,
            path: &document.path,
            trust: Trust::Received,
            registry: self.registry.entries(),
        };
        let search = Search {
            loader,
            scenario: &scenario,
            chaos: Some(&chaos).filter(|it| !it.is_empty()),
            requested: &[],
        };
        let mut report = SearchReport::new(&search);
        if !report.has_assertions {
            return Err(
                "no assertion applies under random faults; add an `always` or `eventually` \
                 assertion to `expect`"
                    .to_owned(),
            );
        }
        search.run(
            SearchSeeds::unsharded(1, RUNS),
            1,
            &self.counter("Searching", Some(RUNS)),
            &mut |trial| {
                report.add(trial.seed, trial);
                if report.failed_runs > 0 {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            },
        );
        if let Some(group) = report.failure_groups().first() {
            let failing = search
                .scenario_to_shrink(group.occurrences.first_run, &group.failure)
                .ok_or("cannot repeat the failed run")?;
            let minimized = shrink(
                loader,
                &failing,
                &group.failure,
                search::ShrinkOptions { runs_max: SHRINK_RUNS_MAX, ..search.shrink_options() },
                &self.counter("Minimizing", None),
            );
            return Ok(json!({
                "runs": report.runs,
                "property": minimized.failure.property,
                "text": minimized.text(),
            }));
        }
        let unchecked = scenario
            .expect
            .iter()
            .filter(|it| it.is_enabled() && !search.checks(it))
            .map(|it| &it.text);
        Ok(json!({
            "runs": report.runs,
            "inconclusive": report.inconclusive_runs,
            "unchecked": Vec::from_iter(unchecked),
        }))
    }

    /// Returns a callback that reports one more run each time.
    fn counter(
        &self,
        activity: &'static str,
        total: Option<u64>,
    ) -> impl Fn() -> ControlFlow<()> + Sync {
        let send = self.send;
        let done = AtomicU64::new(0);
        move || {
            send(&Reply::Progress(activity, done.fetch_add(1, Ordering::Relaxed), total));
            ControlFlow::Continue(())
        }
    }
}
