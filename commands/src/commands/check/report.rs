//! The report of a search: run counts, coverage, the verdict and the commands that reproduce a run.

use std::fmt::Write;

use kernel::summary::pluralize;
use search::{FaultFamily, Occurrences, Search, SearchReport};

use super::ScenarioCheck;
use super::args::FaultFamilies;
use crate::exit::Exit;
use crate::interrupt;
use crate::output::console::Style;
use crate::output::coverage::{few_runs, format_coverage};
use crate::plan::{self, PlannedRun};
use crate::saved::search::ScenarioResult;
use crate::shell::{program_name, shell_join};

impl ScenarioCheck<'_> {
    /// Summarizes a search: the number of runs, the inconclusive runs, the coverage and the faults
    /// that never fired.
    pub(super) fn summary(&self, stats: &SearchReport) -> String {
        let name = self.out.style(Style::Bold, &self.planned_run.scenario.name);
        let faults = match self.chaos {
            Some(_) if self.args.vary_settings => " with random faults and settings",
            Some(_) => " with random faults",
            None => "",
        };
        let runs = stats.runs;
        let inconclusive = stats.inconclusive_runs;
        let percent = match 100 * inconclusive / runs.max(1) {
            0 if inconclusive > 0 => "<1".to_owned(),
            percent => percent.to_string(),
        };
        let seed = self
            .args
            .overriding
            .seed
            .map(|seed| format!("   seed {}", seed.value))
            .unwrap_or_default();
        let runs = pluralize(runs, "run");
        let mut text =
            format!("{name}{seed}   {runs}{faults}, {inconclusive} inconclusive ({percent}%)");
        // Writing to a String cannot fail.
        if stats.skipped_runs > 0 {
            let _ = write!(
                text,
                "; {} more were skipped because their faults conflict",
                stats.skipped_runs
            );
        }
        text.push('\n');
        // Next to a failure, this command would be mistaken for the one that reproduces it.
        if let Some((run, reason)) = stats
            .first_hosting_error
            .as_ref()
            .or(stats.first_suspect.as_ref())
            .or(stats.first_inconclusive.as_ref())
            && stats.failed_runs == 0
        {
            let reproduce_line = self.reproduce_line(*run);
            let _ = writeln!(text, "  inconclusive in run {run}: {reason}");
            let _ = write!(text, "  {reproduce_line}");
        }
        if stats.failed_runs == 0 {
            text += &format_coverage(stats);
        }
        let unfired = &stats.unfired_faults;
        if !unfired.is_empty() {
            let _ = writeln!(text, "  never fired: {}", unfired.join(", "));
        }
        text
    }

    /// Prints a note about assertions that the search skips: metrics, and properties that hold only
    /// without faults.
    pub(super) fn note_skipped_assertions(&self, search: &Search<'_>) {
        let scenario = &self.planned_run.scenario;
        let mut skipped = scenario
            .expect
            .iter()
            .filter(|assertion| assertion.is_enabled() && !search.checks(assertion));
        if let Some(first) = skipped.next() {
            let name = &scenario.name;
            let text = &first.text;
            let others = match skipped.count() {
                0 => String::new(),
                n => format!(" and {n} more"),
            };
            self.out.note(format_args!(
                "{name}: `{text}`{others} not checked under random faults; `--expect '{text}'` \
                 checks it anyway"
            ));
        }
    }

    /// Prints the verdict of a search that found no failure.
    pub(super) fn report_no_failure(
        &self,
        search: &Search<'_>,
        result: &mut ScenarioResult,
    ) -> Exit {
        let out = self.out;
        result.reason = match interrupt::is_requested() {
            true => Some("the search was interrupted".to_owned()),
            false => result.inconclusive_reason(),
        };
        let exit = match result.reason {
            Some(_) => Exit::Inconclusive.worst(result.known_failures_exit()),
            None => result.known_failures_exit(),
        };
        let remaining =
            result.remaining_failures().filter(|known| known.verdict != Exit::Io).count();
        if remaining > 0 {
            let fail = match exit {
                Exit::Inconclusive => out.style(Style::Warning, "INCONCLUSIVE"),
                _ => out.style(Style::Failure, "FAIL"),
            };
            let remaining = match remaining {
                1 => "1 known failure remains; delete its file if it is obsolete".to_owned(),
                n => format!("{n} known failures remain; delete their files if they are obsolete"),
            };
            out.print(format_args!("{fail}   no new failure found, but {remaining}\n"));
        } else if let Some(reason) = &result.reason {
            let label = out.style(Style::Warning, "INCONCLUSIVE");
            out.print(format_args!("{label}   no failure found, but {reason}\n"));
        } else if exit != Exit::Success {
            let label = out.style(Style::Warning, "INCONCLUSIVE");
            out.print(format_args!(
                "{label}   no failure found, but the known failures could not be read\n"
            ));
        } else {
            let pass = out.style(Style::Success, "PASS");
            let expected = match &self.planned_run.scenario.expect_violation[..] {
                [] => String::new(),
                expected => {
                    format!(", apart from the expected violations: {}", expected.join(", "))
                }
            };
            out.print(format_args!(
                "{pass}   no failure found{expected}{}\n",
                few_runs(&result.search)
            ));
            result.next = self.next_step(search, &result.search);
            if let Some(next) = result.next.as_ref()
                && !out.is_captured()
            {
                out.print(next);
            }
        }
        exit
    }

    /// Returns the footer line with the command that reproduces a run of the search.
    pub(super) fn reproduce_line(&self, run: u64) -> String {
        if self.out.is_captured() {
            return format!("reproduce  .only_run({run})\n");
        }
        format!("reproduce  {}\n", self.reproduce_command(run))
    }

    /// Returns the command that reproduces a run of the search.
    pub(super) fn reproduce_command(&self, run: u64) -> String {
        let program = program_name();
        let PlannedRun { file, variant, .. } = self.planned_run;
        let overrides = &self.args.overriding;
        if self.chaos.is_none() {
            let arguments = plan::reproduce_arguments_for(
                file,
                variant.as_deref(),
                self.seed_of(run),
                overrides,
            );
            return format!("{program} run {}", shell_join(&arguments));
        }
        let arguments = [
            self.scenario_arguments(),
            self.chaos_arguments(),
            vec!["--run".to_owned(), run.to_string()],
        ];
        format!("{program} check {}", shell_join(&arguments.concat()))
    }

    /// Returns the arguments that select and override the scenario.
    pub(super) fn scenario_arguments(&self) -> Vec<String> {
        let PlannedRun { file, variant, scenario, .. } = self.planned_run;
        let overrides = &self.args.overriding;
        let mut arguments =
            plan::reproduce_arguments_for(file, variant.as_deref(), scenario.seed, overrides);
        if overrides.seed.is_none()
            && let Some(seed) = arguments.iter().position(|argument| argument == "--seed")
        {
            arguments.drain(seed..seed + 2);
        }
        arguments
    }

    /// Returns the arguments that select the random faults.
    pub(super) fn chaos_arguments(&self) -> Vec<String> {
        let mut arguments = Vec::new();
        if let Some(FaultFamilies(families)) = &self.args.chaos {
            let families: Vec<&str> = families.iter().map(|family| family.name()).collect();
            let families = match families.len() == FaultFamily::ALL.len() {
                true => "all".to_owned(),
                false => families.join(","),
            };
            arguments.extend(["--chaos".to_owned(), families]);
        }
        if let Some(faulty) = self.args.faulty {
            arguments.extend(["--faulty".to_owned(), faulty.to_string()]);
        }
        if self.args.vary_settings {
            arguments.push("--vary-settings".to_owned());
        }
        arguments
    }
}

/// Returns a phrase such as `in 3 of 100 runs (the first is run 5)`.
pub(super) fn frequency(occurrences: &Occurrences, total: u64) -> String {
    let count = occurrences.runs;
    let run = occurrences.first_run;
    let first = if count == 1 { "" } else { "the first is " };
    let total = pluralize(total, "run");
    format!("in {count} of {total} ({first}run {run})")
}
