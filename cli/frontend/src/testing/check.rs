//! A search for failures inside a test.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use engine::sim::Bounds;
use format::{DiagnosticStyle, Sources, Trust, render_diagnostic};
use kernel::port_spec::PortSpec;
use kernel::protocol_spec::{HasSpec, ProtocolSpec};
use registry::{LinkRequirement, Registry};
use run::Verdict;
use search::{
    Failure, FaultFamily, FrontEnd, MinimizedScenario, RandomFaults, SearchResult, SearchSeeds,
    search,
};

use super::{read_scenarios, with_report};
use crate::budget::{Budget, Deadline};
use crate::console::Console;
use crate::error::Error;
use crate::exit::Exit;
use crate::exploration::explore_and_report;
use crate::files::{find_scenario_files, nothing_to_check};
use crate::minimize::{FailureDirs, describe_minimized};
use crate::observer::SearchObserver;
use crate::overrides::{OverrideArgs, Seed};
use crate::plan::PlannedRun;
use crate::run_report::run_without_saving;
use crate::search_report::format_nondeterminism;

/// A search for failures, like `stormglass check`, that runs inside a test.
///
/// The first failure is minimized and saved in the directory `NAME.failures` next to the
/// scenario. Later searches start by running the saved failures, which makes them regression tests.
/// If one still fails, the search is skipped.
#[must_use = "the search starts only with `run`, `assert_passes` or `assert_fails`"]
pub struct Check {
    registry: Registry,
    path: PathBuf,
    overrides: OverrideArgs,
    faults: RandomFaults,
    seeds: Option<SearchSeeds>,
    budget: Option<Duration>,
    only_run: Option<u64>,
    output: Option<PathBuf>,
    /// Whether the search is meant to fail, so that it neither runs nor adds to the saved failures.
    expects_failure: bool,
    bounds: Option<Bounds>,
}

/// The results of a [`Check`]. `Display` formats the text report.
#[derive(Clone, Debug, derive_more::Display)]
#[display("{text}")]
pub struct CheckReport {
    /// The overall result, including that of the saved failures.
    pub verdict: Verdict,
    /// The distinct failures that this search found.
    pub failures: Vec<Failure>,
    /// The result for each scenario. Empty for an exhaustive search or a single run.
    pub searches: Vec<SearchResult>,
    /// The report that the command would print, with the minimized scenario and its explanation.
    pub text: String,
}

impl CheckReport {
    pub(super) const fn new() -> CheckReport {
        CheckReport {
            verdict: Verdict::Pass,
            failures: Vec::new(),
            searches: Vec::new(),
            text: String::new(),
        }
    }

    /// Adds the result of a search, whose text the caller has appended.
    pub(super) fn add(&mut self, result: SearchResult) {
        self.verdict = self.verdict.max(result.verdict().into());
        self.failures.extend(result.failures().into_iter().map(|it| it.failure));
        self.searches.push(result);
    }
}

/// The diagnostics of a [`Check`] that could not run, for example because its scenario is invalid.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct CheckError(String);

impl Check {
    /// Prepares a search of the protocol `P`, with the budget of `stormglass check`. `scenario` is a
    /// scenario file or a
    /// directory of them. Cargo runs tests in the directory of their package.
    pub fn new<P: HasSpec<Spec: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>>>(
        scenario: impl AsRef<Path>,
    ) -> Check {
        Check {
            registry: Registry::new().with::<P>(),
            path: scenario.as_ref().into(),
            overrides: OverrideArgs::default(),
            faults: RandomFaults::default(),
            seeds: None,
            budget: None,
            only_run: None,
            output: None,
            expects_failure: false,
            bounds: None,
        }
    }

    /// Sets the number of runs per scenario, instead of a [budget](Check::budget).
    ///
    /// # Panics
    /// Panics if `count` is 0.
    pub fn seeds(mut self, count: u64) -> Check {
        assert!(count > 0, "a search needs at least one seed");
        self.seeds = Some(SearchSeeds::unsharded(1, count));
        self.budget = None;
        self
    }

    /// Limits the whole search, including minimization, by wall-clock time instead of by the number
    /// of runs.
    pub fn budget(mut self, time: Duration) -> Check {
        self.budget = Some(time);
        self
    }

    /// Selects another set of runs, like `--seed`.
    pub fn seed(mut self, value: u64) -> Check {
        self.overrides.seed = Some(Seed { value, is_random: false });
        self
    }

    /// Repeats only one run of the search, like `--run`.
    pub fn only_run(mut self, number: u64) -> Check {
        self.only_run = Some(number);
        self
    }

    /// Selects a variant of the scenario.
    pub fn variant(mut self, name: &str) -> Check {
        self.overrides.variant = Some(name.to_owned());
        self
    }

    /// Sets a field of the scenario to a value in RON, like `--set`: `set("protocol.batch", true)`.
    pub fn set(mut self, path: &str, value: impl fmt::Display) -> Check {
        self.overrides.set.push(format!("{path}={value}"));
        self
    }

    /// Sets a parameter of the scenario, like `-p`.
    pub fn param(mut self, name: &str, value: impl fmt::Display) -> Check {
        self.overrides.params.push(format!("{name}={value}"));
        self
    }

    /// Adds an assertion, such as `messages <= 20`.
    pub fn expect(mut self, assertion: &str) -> Check {
        self.overrides.expect.push(assertion.to_owned());
        self
    }

    /// Injects only faults of these families, like `--chaos`.
    pub fn faults(mut self, families: &[FaultFamily]) -> Check {
        self.faults.families = Some(families.to_vec());
        self
    }

    /// Varies only the seed, and injects only the scenario's own faults, like `--chaos none`.
    pub fn without_random_faults(mut self) -> Check {
        self.faults.families = Some(Vec::new());
        self
    }

    /// Also randomizes the settings that the scenario leaves unset, like `--vary-settings`.
    pub fn vary_settings(mut self) -> Check {
        self.faults.varies_settings = true;
        self
    }

    /// Saves failures in this directory instead of next to the scenario.
    pub fn output(mut self, directory: impl AsRef<Path>) -> Check {
        self.output = Some(directory.as_ref().into());
        self
    }

    /// Explores every execution within `bounds`, like `stormglass explore`, instead of sampling
    /// runs. A search that exceeds its [time budget](Check::budget) does not pass.
    pub fn exhaustive(mut self, bounds: Bounds) -> Check {
        self.bounds = Some(bounds);
        self
    }

    /// Runs a search that must pass.
    ///
    /// # Panics
    /// Panics if the search finds a failure or is inconclusive, or if [`Check::run`] fails. The
    /// message is the report.
    #[track_caller]
    pub fn assert_passes(self) -> CheckReport {
        let report = self.run().unwrap_or_else(|error| panic!("{error}"));
        assert!(report.verdict == Verdict::Pass, "the search did not pass\n\n{report}");
        print(report)
    }

    /// Runs a search that must find a violation or a panic. Use it with a planted bug, to test that
    /// the scenario can expose bugs of that kind. The failure is not saved, and saved failures are
    /// not run.
    ///
    /// Any failure satisfies this method. To make sure that it is the planted bug, check the
    /// `property` of the returned report's `failures`.
    ///
    /// # Panics
    /// Panics if the search finds no failure, or if [`Check::run`] fails.
    #[track_caller]
    pub fn assert_fails(mut self) -> CheckReport {
        self.expects_failure = true;
        let report = self.run().unwrap_or_else(|error| panic!("{error}"));
        let has_failed = matches!(report.verdict, Verdict::Fail | Verdict::Panicked);
        assert!(has_failed, "the search found no failure\n\n{report}");
        print(report)
    }

    /// Runs the search.
    ///
    /// # Errors
    /// Fails if the scenario or an override is invalid, or if a file cannot be read or written.
    pub fn run(self) -> Result<CheckReport, CheckError> {
        with_report(|report| self.run_scenarios(report)).map_err(|error| CheckError(error.message))
    }

    fn run_scenarios(&self, report: &mut CheckReport) -> Result<(), Error> {
        let mut overrides = self.overrides.clone();
        if let Some(bounds) = self.bounds {
            self.validate_exhaustive(bounds)?;
            overrides.no_expect_violation = true;
        }
        let paths = [self.path.clone()];
        let files = find_scenario_files(&self.registry, Trust::Received, None, &paths)?;
        let (sources, planned) =
            read_scenarios(&mut report.text, &self.registry, &files, &overrides)?;
        if planned.is_empty() {
            return Err(nothing_to_check(&paths));
        }
        let end = self.budget.and_then(|budget| Instant::now().checked_add(budget));
        let mut deadline = Deadline::after(self.budget);
        for (index, scenario) in planned.iter().enumerate() {
            if index > 0 {
                report.text.push('\n');
            }
            let budget = deadline.share(planned.len() - index);
            let earlier_failures = report.failures.len();
            match self.bounds {
                Some(bounds) => self.explore(report, &sources, scenario, bounds, end)?,
                None => self.search(report, &sources, scenario, budget)?,
            }
            if report.failures.len() > earlier_failures {
                deadline.excuse_overrun(budget);
            }
        }
        Ok(())
    }

    fn search(
        &self,
        report: &mut CheckReport,
        sources: &Sources,
        planned: &PlannedRun,
        budget: Option<Budget>,
    ) -> Result<(), Error> {
        let out = Console::plain();
        let mut plan =
            planned.search_plan(sources, &self.registry, &self.faults, self.overrides.seed)?;
        plan.seeds = match &self.seeds {
            _ if budget.is_some() || self.only_run.is_some() => SearchSeeds::unsharded(1, u64::MAX),
            Some(seeds) => seeds.clone(),
            None => plan.default_seeds(),
        };
        if let Some(number) = self.only_run {
            let (sources, planned) = PlannedRun::from_search(&plan, number)?;
            let run = run_without_saving(&sources, &planned.scenario);
            let verdict = run.verdict;
            let text = run.to_string();
            report.verdict = report.verdict.max(verdict);
            report.text += &text;
            return Ok(());
        }
        let dirs = self.failure_dirs(planned);
        let (saved_failures, errors) = dirs.as_ref().map(FailureDirs::read).unwrap_or_default();
        plan.saved_failures = saved_failures;
        let found = Mutex::new((&mut report.text, errors));
        let on_found = |minimized: &MinimizedScenario| {
            let (text, errors) = &mut *found.lock().unwrap_or_else(PoisonError::into_inner);
            let dir = dirs.as_ref().map(|it| &it.output);
            let file = describe_minimized(text, plan.runs().loader, dir, minimized);
            text.push('\n');
            file.unwrap_or_else(|error| {
                errors.push(error);
                None
            })
        };
        let observer = SearchObserver::new(out, &plan, budget, self.seeds.is_none());
        let result = search(&plan, &observer.on_found(&on_found));
        let (_, errors) = found.into_inner().unwrap_or_else(PoisonError::into_inner);
        report.text += &result.render(&CheckMethods);
        report.text += &format_nondeterminism(&result, &planned.scenario);
        report.add(result);
        errors.into_iter().next().map_or(Ok(()), Err)
    }

    fn explore(
        &self,
        report: &mut CheckReport,
        sources: &Sources,
        planned: &PlannedRun,
        bounds: Bounds,
        deadline: Option<Instant>,
    ) -> Result<(), Error> {
        let loader = planned.loader(sources, &self.registry);
        let options = search::ExploreOptions::new(&planned.scenario, bounds);
        let result = explore_and_report(Console::plain(), &planned.scenario, options, deadline);
        let (explored, text) = result.map_err(|diagnostic| {
            let message = render_diagnostic(sources, &diagnostic, DiagnosticStyle::Plain);
            Error::unlabeled(Exit::Usage, message)
        })?;
        report.verdict = report.verdict.max(explored.verdict);
        report.text += &text;
        if let Some(counterexample) = &explored.counterexample {
            report.failures.push(counterexample.failure.clone());
            report.text.push('\n');
            let dir = self.failure_dirs(planned).map(|it| it.output);
            describe_minimized(&mut report.text, loader, dir.as_ref(), counterexample)?;
        }
        Ok(())
    }

    fn validate_exhaustive(&self, bounds: Bounds) -> Result<(), Error> {
        if self.faults.varies_settings
            || self.faults.families.as_ref().is_some_and(|it| !it.is_empty())
            || self.only_run.is_some()
            || self.seeds.is_some()
        {
            return Err(Error::usage(
                "`exhaustive` cannot be combined with `seeds`, `only_run`, `faults` or \
                 `vary_settings`",
            ));
        }
        if bounds.restarts > bounds.crashes {
            let crashes = bounds.crashes;
            return Err(Error::usage(format!(
                "only crashed nodes restart, but `crashes` is {crashes}; increase it"
            )));
        }
        Ok(())
    }

    fn failure_dirs(&self, planned: &PlannedRun) -> Option<FailureDirs> {
        (!self.expects_failure).then(|| FailureDirs::new(planned, self.output.as_deref()))
    }
}

/// The front end of a test, which selects a run with a method of [`Check`].
struct CheckMethods;

impl FrontEnd for CheckMethods {
    fn reproduce(&self, run: u64) -> Option<String> {
        Some(format!(".only_run({run})"))
    }
}

/// Prints a report, which `cargo test -- --nocapture` shows, and returns it.
#[expect(clippy::print_stdout, reason = "the test harness captures only the printing macros")]
fn print(report: CheckReport) -> CheckReport {
    print!("{report}");
    report
}
