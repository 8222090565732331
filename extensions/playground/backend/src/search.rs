//! Searches for a failure under random faults, and minimizes the first one.

use run::Verdict;
use search::{Observer, PlainText, Progress, RandomFaults, ScenarioLoader, SearchPlan, search};
use serde_json::json;

use crate::{Backend, Document, Outcome, Reply};

const SHRINK_RUNS_MAX: u64 = 2_000;

impl Backend<'_> {
    pub(crate) fn search(&self, document: &Document) -> Outcome {
        let (sources, scenario) = self.load(&document.with("expect_violation", "[]")?)?;
        let loader = ScenarioLoader {
            sources: &sources,
            path: &document.path,
            trust: self.trust,
            registry: self.registry.entries(),
        };
        let plan = SearchPlan::new(loader, &scenario).with_faults(&RandomFaults::default());
        let mut plan = plan.map_err(|error| error.to_string())?;
        plan.shrink_runs_max = Some(SHRINK_RUNS_MAX);
        let result = search(&plan, &Page { send: self.send, runs: plan.seeds.count() });
        let failures = result.failures();
        let reason = Vec::from_iter([result.reason()].into_iter().chain(result.not_tried_line()));
        Ok(json!({
            "verdict": Verdict::from(result.verdict()).as_str(),
            "reason": reason.join("; "),
            "failures": Vec::from_iter(failures.iter().map(|it| &it.failure)),
            "details": result.inconclusive_run().and_then(|(_, details)| details),
            "findings": result.findings(&PlainText) + &result.notes(&PlainText),
            "minimized": failures.iter().find_map(|it| result.example(it)).map(|it| &it.scenario),
        }))
    }
}

/// Sends the progress of a search to the page.
struct Page<'p> {
    send: &'p (dyn Fn(&Reply) + Sync),
    runs: u64,
}

impl Observer for Page<'_> {
    fn progress(&self, progress: Progress<'_>) {
        (self.send)(&match progress {
            Progress::Searched(done) => Reply::Progress("Searching", done, Some(self.runs)),
            Progress::Repeated => return,
            Progress::Shrinking(..) => Reply::Progress("Minimizing", 0, None),
            Progress::Shrunk(done) => Reply::Progress("Minimizing", done, None),
        });
    }
}
