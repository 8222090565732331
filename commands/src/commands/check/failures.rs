//! Shrinks, saves and reports the failures that a search found.

use scenarios::format::AssertionKind;
use scenarios::search::{
    Failure, FailureGroup, MinimizedScenario, Occurrences, Search, SearchReport,
};
use scenarios::storage::OutputPath;

use super::ScenarioCheck;
use super::budget::Budget;
use super::report::frequency;
use crate::exit::Exit;
use crate::interrupt;
use crate::output::ci::Location;
use crate::runner::RunnerArgs;
use crate::runner::minimize::{minimize, print_and_run, save_and_run};
use crate::saved::search::{FoundFailure, Minimized, ScenarioResult};

/// Maximum number of distinct failures that are shrunk per scenario.
const MAX_FAILURES: usize = 8;

impl ScenarioCheck<'_> {
    /// Shrinks, saves and reports each distinct failure, the smallest first.
    pub(super) fn report_failures(
        &self,
        search: &Search<'_>,
        stats: &SearchReport,
        dir: &OutputPath,
        result: &mut ScenarioResult,
    ) -> Exit {
        let (out, mut exit) = (self.out, Exit::Violated);
        let mut groups = stats.failure_groups();
        let related = groups.iter().flat_map(|it| &it.related_failures);
        result.related_failures =
            related.map(|(it, runs)| self.found_failure(it, runs, None)).collect();
        let all = groups.len().min(MAX_FAILURES);
        let omitted = groups.split_off(all);
        let groups = (1..=all).zip(groups);
        let mut groups: Vec<_> =
            groups.map(|(index, group)| (self.shrink(search, &group, index, all), group)).collect();
        groups.sort_by_key(|(shrunk, _)| {
            shrunk.as_ref().map_or(u64::MAX, |minimized| minimized.deliveries)
        });
        for (index, (shrunk, group)) in (1..).zip(groups) {
            let Some(shrunk) = shrunk else {
                let (reported, reproduce) = (
                    frequency(&group.occurrences, stats.runs),
                    self.reproduce_line(group.occurrences.first_run),
                );
                out.print(format_args!("\n{reported}: {}\n{reproduce}", group.failure.property));
                self.report_related_failures(&group, &group.failure, stats.runs);
                result.failures.push(self.found_failure(&group.failure, &group.occurrences, None));
                continue;
            };

            let reported =
                frequency(&group.occurrences, stats.runs) + &shrunk.failure.describe_needs();
            let label = match shrunk.is_minimal {
                true => "minimized",
                false => "partly minimized",
            };
            out.print(format_args!("\n{reported}, {label}:\n"));
            let args = RunnerArgs {
                has_more_runs: self.has_more_scenarios || index < all,
                ..RunnerArgs::with_runs_dir(self.runs_dir())
            };
            let (run_exit, file) = match self.args.expects_failure {
                true => (print_and_run(out, self.loader, &shrunk), None),
                false => match save_and_run(out, self.loader, dir, &shrunk, &args) {
                    Ok((exit, file)) => (exit, Some(file)),
                    Err(error) => (out.report(error), None),
                },
            };
            exit = exit.worst(run_exit);
            self.report_related_failures(&group, &shrunk.original_failure, stats.runs);
            let minimized = Minimized {
                file,
                messages: shrunk.deliveries,
                is_minimal: shrunk.is_minimal,
                failure: shrunk.failure.clone(),
                scenario: shrunk.text(),
            };
            result.failures.push(self.found_failure(
                &group.failure,
                &group.occurrences,
                Some(minimized),
            ));
        }
        if !omitted.is_empty() {
            out.print(format_args!("\n{} more distinct failures\n", omitted.len()));
        }
        result.failures.extend(
            omitted
                .iter()
                .map(|group| self.found_failure(&group.failure, &group.occurrences, None)),
        );
        exit
    }

    fn found_failure(
        &self,
        failure: &Failure,
        occurrences: &Occurrences,
        minimized: Option<Minimized>,
    ) -> FoundFailure {
        let (name, first_run) = (&failure.property, occurrences.first_run);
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

    /// Shrinks one group of failures. Returns `None` after Ctrl-C.
    fn shrink(
        &self,
        search: &Search<'_>,
        group: &FailureGroup,
        index: usize,
        all: usize,
    ) -> Option<MinimizedScenario> {
        if interrupt::is_requested() {
            return None;
        }
        let candidates = group.shrink_candidates();
        let scenarios = candidates.filter_map(|(run, failure)| {
            Some((search.scenario_to_shrink(self.seed_of(run), failure)?, failure))
        });
        let scenarios: Vec<_> = scenarios.collect();
        let property = &group.failure.property;
        let message = match all {
            1 => format!("shrinking {property}"),
            _ => format!("shrinking {property} ({index} of {all})"),
        };
        let deadline = self.budget.map(Budget::shrink_deadline);
        minimize(self.loader, &scenarios, self.jobs(), deadline, self.out, &message)
    }
}
