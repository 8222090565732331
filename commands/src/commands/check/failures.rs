//! Shrinks, saves and reports the failures that a search found.

use std::collections::BTreeMap;

use format::AssertionKind;
use kernel::summary::pluralize;
use run::storage::OutputPath;
use search::{
    Failure, FailureGroup, MinimizedScenario, Occurrences, Search, SearchReport, ShrinkOptions,
};

use super::ScenarioCheck;
use super::budget::Budget;
use super::report::frequency;
use crate::exit::Exit;
use crate::interrupt;
use crate::output::ci::Location;
use crate::output::console::Style;
use crate::runner::RunnerArgs;
use crate::runner::minimize::{minimize, print_and_run, save_and_run};
use crate::saved::search::{FoundFailure, Minimized, ScenarioResult};

/// Maximum number of distinct failures that are shrunk per scenario.
const MAX_FAILURES: usize = 8;

/// The failures of one search that have been shrunk and printed.
pub(super) struct Findings<'f> {
    search: &'f Search<'f>,
    dir: &'f OutputPath,
    printed: Vec<Minimized>,
    /// For a run and one of its failures, the minimized scenario, or `None` if the run could not be
    /// repeated.
    shrunk: BTreeMap<(u64, Failure), Option<MinimizedScenario>>,
    exit: Exit,
}

impl<'f> Findings<'f> {
    /// Creates an empty list, whose scenarios are saved in `dir`.
    pub(super) const fn new(search: &'f Search<'f>, dir: &'f OutputPath) -> Findings<'f> {
        Findings { search, dir, printed: Vec::new(), shrunk: BTreeMap::new(), exit: Exit::Violated }
    }

    fn example(&self, group: &FailureGroup) -> Option<&Minimized> {
        let mut printed = self.printed.iter();
        printed
            .clone()
            .find(|it| it.failure == group.failure)
            .or_else(|| printed.find(|it| group.is_shown_by(&it.failure)))
    }
}

impl ScenarioCheck<'_> {
    /// Shrinks, saves and prints each failure that has no minimized scenario yet. A failure that
    /// turns out to need fewer classes of fault is reclassified in `stats`.
    pub(super) fn minimize_failures(&self, findings: &mut Findings<'_>, stats: &mut SearchReport) {
        let mut examined = Vec::new();
        while findings.printed.len() < MAX_FAILURES && !interrupt::is_requested() {
            let known = Vec::from_iter(findings.printed.iter().map(|it| it.failure.clone()));
            let may_be_known =
                |group: &FailureGroup| known.iter().any(|it| it.needs_less_than(&group.failure));
            let groups =
                stats.failure_groups().into_iter().filter(|it| !examined.contains(&it.failure));
            let groups = groups.filter(|it| findings.example(it).is_none() || may_be_known(it));
            let Some(group) = groups.min_by_key(|it| it.failure.needs.len()) else { return };
            examined.push(group.failure.clone());
            // In some runs, a fault is only the easiest way to reach a known bug. The other runs
            // then reveal that.
            let mut results = Vec::new();
            let is_known =
                |it: &MinimizedScenario| known.contains(&it.failure) && it.failure != group.failure;
            for run in
                group.shrink_candidates().take(if may_be_known(&group) { usize::MAX } else { 1 })
            {
                if !interrupt::is_requested() && !results.iter().any(|(_, it)| is_known(it)) {
                    results.extend(
                        self.minimize_run(findings, run, &group.failure, &known)
                            .map(|it| (run, it)),
                    );
                }
            }
            let Some((run, smallest)) =
                results.iter().min_by_key(|(_, it)| (!is_known(it), it.deliveries))
            else {
                continue;
            };
            if !known.contains(&smallest.failure) {
                self.print_minimized(findings, *run, smallest);
            }
            // A failure that some run really needs stays in the report, as one that is related to
            // the known failure.
            let is_confirmed = is_known(smallest) && results.len() > 1;
            stats.reclassify(
                &group.failure,
                &Vec::from_iter(
                    [smallest.failure.clone()]
                        .into_iter()
                        .chain(is_confirmed.then(|| group.failure.clone())),
                ),
            );
        }
    }

    /// Shrinks a run, unless that has been done before. Returns `None` if the run cannot be
    /// repeated.
    fn minimize_run(
        &self,
        findings: &mut Findings<'_>,
        run: u64,
        failure: &Failure,
        known: &[Failure],
    ) -> Option<MinimizedScenario> {
        let search = findings.search;
        let shrink = || {
            let scenario = search.scenario_to_shrink(self.seed_of(run), failure)?;
            self.out.note(format_args!(
                "{}: run {run} violates {}; shrinking it",
                scenario.name, failure.property
            ));
            let simpler = Vec::from_iter(known.iter().filter(|it| *it != failure).cloned());
            let options = ShrinkOptions { known: &simpler, ..search.shrink_options() };
            Some(minimize(
                self.loader,
                &scenario,
                failure,
                options,
                self.budget.map(Budget::shrink_deadline),
                self.out,
            ))
        };
        findings.shrunk.entry((run, failure.clone())).or_insert_with(shrink).clone()
    }

    fn print_minimized(&self, findings: &mut Findings<'_>, run: u64, shrunk: &MinimizedScenario) {
        let out = self.out;
        let failure = &shrunk.failure;
        let name = out.style(Style::Bold, &self.planned_run.scenario.name);
        let label = if shrunk.is_minimal { "minimized" } else { "partly minimized" };
        out.print(format_args!(
            "{name}   run {run} violates {}{}, {label}:\n",
            failure.property,
            failure.describe_needs()
        ));
        let args = RunnerArgs {
            has_more_runs: self.has_more_scenarios || !self.args.first,
            ..RunnerArgs::with_runs_dir(self.runs_dir())
        };
        let (exit, file) = match self.args.expects_failure {
            true => (print_and_run(out, self.loader, shrunk), None),
            false => match save_and_run(out, self.loader, findings.dir, shrunk, &args) {
                Ok((exit, file)) => (exit, Some(file)),
                Err(error) => (out.report(error), None),
            },
        };
        out.print("\n");
        findings.exit = findings.exit.worst(exit);
        findings.printed.push(Minimized {
            file,
            messages: shrunk.deliveries,
            is_minimal: shrunk.is_minimal,
            failure: failure.clone(),
            scenario: shrunk.text(),
        });
    }

    /// Lists the distinct failures with their frequencies, and records them in `result`, the
    /// smallest first.
    pub(super) fn report_failures(
        &self,
        findings: &Findings<'_>,
        result: &mut ScenarioResult,
    ) -> Exit {
        let out = self.out;
        let runs = result.search.runs;
        let mut groups = result.search.failure_groups();
        groups.sort_by_key(|it| findings.example(it).map_or(u64::MAX, |it| it.messages));
        for group in &groups {
            let example = findings.example(group);
            for (index, (failure, occurrences)) in group.failures().enumerate() {
                let property = &failure.property;
                let summary = frequency(occurrences, runs) + &failure.describe_needs();
                let file =
                    example.filter(|it| it.failure == *failure).and_then(|it| it.file.as_ref());
                let file = file.map(|it| format!("   {it}")).unwrap_or_default();
                if index > 0 {
                    out.print(format_args!("      also {property}, {summary}{file}\n"));
                    result.related_failures.push(self.found_failure(failure, occurrences, None));
                    continue;
                }

                out.print(format_args!(
                    "  {} {property}, {summary}{file}\n",
                    out.style(Style::Failure, "✘")
                ));
                if example.is_none() {
                    out.print(format_args!("    {}", self.reproduce_line(occurrences.first_run)));
                }
                result.failures.push(self.found_failure(failure, occurrences, example.cloned()));
            }
        }
        out.print(format_args!(
            "{}   {}\n",
            out.style(Style::Failure, "FAIL"),
            pluralize(groups.len() as u64, "distinct failure")
        ));
        findings.exit
    }

    fn found_failure(
        &self,
        failure: &Failure,
        occurrences: &Occurrences,
        minimized: Option<Minimized>,
    ) -> FoundFailure {
        let name = &failure.property;
        let first_run = occurrences.first_run;
        let mut assertions = self.planned_run.scenario.expect.iter().filter(|it| it.is_enabled());
        let assertion = assertions.find(|assertion| match &assertion.kind {
            AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
                property == name
            }
            _ => assertion.text == *name,
        });
        FoundFailure {
            failure: failure.clone(),
            location: assertion.and_then(|it| Location::of(self.loader.sources, it.span)),
            runs: occurrences.runs,
            first_run,
            reproduce: self.reproduce_command(first_run),
            minimized,
        }
    }
}
