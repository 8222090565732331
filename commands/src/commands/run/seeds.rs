//! `stormglass run --seeds`: tries seeds in order until one fails.

use std::collections::BTreeSet;
use std::ops::{ControlFlow, RangeInclusive};
use std::str::FromStr;

use format::{Sources, check_range_notation, parse_range};
use registry::Registry;
use run::RunOptions;
use search::{Search, SearchReport, SearchSeeds};

use crate::commands::check::cpu_count;
use crate::error::Error;
use crate::exit::Exit;
use crate::interrupt;
use crate::output::console::{Console, Style};
use crate::output::progress::Progress;
use crate::plan::{PlannedRun, print_diagnostic};

/// Seeds in the order in which they are tried.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seeds(Vec<RangeInclusive<u64>>);

impl Seeds {
    fn iter(&self) -> impl Iterator<Item = u64> {
        self.0.iter().cloned().flatten()
    }

    fn count(&self) -> usize {
        let length = |range: &RangeInclusive<u64>| (range.end() - range.start()).saturating_add(1);
        let total = self.0.iter().map(length).fold(0, u64::saturating_add);
        usize::try_from(total).unwrap_or(usize::MAX)
    }
}

/// Parses a range (`1..=100`), a count (`100`) or a list (`1,5,9`), optionally in brackets.
impl FromStr for Seeds {
    type Err = String;

    fn from_str(text: &str) -> Result<Seeds, String> {
        let inner = text.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        let text = inner.unwrap_or(text);
        let number = |text: &str| text.trim().replace('_', "").parse::<u64>().ok();
        let malformed = || "expected seeds such as 1..=100, 1,5,9, or 100 for 1 to 100".to_owned();
        if let Some(last) = number(text) {
            return match last {
                0 => Err("the number of seeds must be at least 1".to_owned()),
                last => Ok(Seeds(vec![1..=last])),
            };
        }
        check_range_notation(text)?;
        let part = |part: &str| {
            let (first, last) = match parse_range(part) {
                Some(bounds) => bounds,
                None => number(part).map(|seed| (seed, seed)).ok_or_else(malformed)?,
            };
            match first <= last {
                true => Ok(first..=last),
                false => Err(format!("{first} is greater than {last}")),
            }
        };
        let parts: Result<Vec<_>, String> = text.split(',').map(part).collect();
        parts.map(Seeds)
    }
}

/// The result of trying the seeds.
pub enum SeedSearchResult {
    /// The first run that failed.
    Found(Box<PlannedRun>),
    /// No run failed.
    Finished(Exit),
}

/// Runs every scenario with every seed, without saving anything, and stops at the first failure.
pub fn find_failing_seed(
    out: Console,
    registry: &Registry,
    sources: &mut Sources,
    planned: &[PlannedRun],
    seeds: &Seeds,
    options: &RunOptions,
) -> Result<SeedSearchResult, Error> {
    let total = seeds.count().saturating_mul(planned.len());
    let mut progress = Progress::new(total, out.is_quiet());
    let mut exit = Exit::Success;
    for base in planned {
        let name = &base.scenario.name;
        progress.set_message(name);
        let loader = base.loader(sources, registry);
        let search = Search { loader, scenario: &base.scenario, chaos: None, requested: &[] };
        let mut report = SearchReport::new(&search);
        let mut passed = 0;
        let mut inconclusive = Vec::new();
        let mut fingerprints = BTreeSet::new();
        // The search skips a seed for which the scenario is invalid, and that seed then stays next.
        let mut remaining = seeds.iter().peekable();
        // Programs that run in real time must not compete for the CPUs.
        let jobs = if base.scenario.protocol.nodes.is_reproducible() { cpu_count() } else { 1 };
        for range in &seeds.0 {
            let range = SearchSeeds::unsharded(*range.start(), *range.end());
            let skipped = search.run_with(options, range, jobs, &interrupt::poll, &mut |trial| {
                if remaining.peek() != Some(&trial.seed) {
                    return ControlFlow::Break(());
                }
                let seed = trial.seed;
                let is_decided = trial.inconclusive.is_none();
                if fingerprints.len() < 2 {
                    fingerprints.insert(trial.fingerprint);
                }
                report.add(seed, trial);
                if report.failed_runs > 0 || report.first_hosting_error.is_some() {
                    return ControlFlow::Break(());
                }
                if is_decided {
                    passed += 1;
                } else {
                    inconclusive.push(seed);
                }
                remaining.next();
                progress.increment();
                ControlFlow::Continue(())
            });
            if skipped + report.failed_runs > 0 || report.first_hosting_error.is_some() {
                break;
            }
        }
        let mut text = summary(passed, &inconclusive);
        if let Some(seed) = remaining.next() {
            progress.finish();
            if report.failed_runs == 0 && interrupt::is_requested() {
                return Err(Error::unlabeled(
                    Exit::Interrupted,
                    format!("interrupted: {name}: {text}"),
                ));
            }
            let failed = base.with_seed(sources, registry, seed).map_err(|diagnostics| {
                diagnostics.iter().for_each(|it| print_diagnostic(out, sources, it));
                Error::usage(format!("{name} cannot be run with seed {seed}"))
            })?;
            out.print(match report.runs {
                1 => format!("{name}: the first seed, {seed}, failed\n\n"),
                _ => format!("{name}: {text} before seed {seed} failed\n\n"),
            });
            return Ok(SeedSearchResult::Found(Box::new(failed)));
        }
        let mut label = out.style(Style::Success, "PASS");
        if let Some(reason) = report.inconclusive_reason(0) {
            exit = Exit::Inconclusive;
            label = out.style(Style::Warning, "INCONCLUSIVE");
            if inconclusive.is_empty() {
                text = format!("no seed failed, but {reason}");
            }
        } else if fingerprints.len() == 1 && report.runs > 1 {
            text += ", but the runs are identical because nothing in them depends on the seed";
        }
        progress.suspend(|| out.print(format_args!("{label}   {name}   {text}\n")));
    }
    progress.finish();
    Ok(SeedSearchResult::Finished(exit))
}

/// Returns a summary such as `99 seeds passed, 1 was inconclusive (7)`.
fn summary(passed: usize, inconclusive: &[u64]) -> String {
    const MAX_LISTED: usize = 3;
    let seeds = if passed == 1 { "seed" } else { "seeds" };
    let summary_text = format!("{passed} {seeds} passed");
    if inconclusive.is_empty() {
        return summary_text;
    }
    let verb = if inconclusive.len() == 1 { "was" } else { "were" };
    let seed_list = inconclusive.iter().take(MAX_LISTED).map(u64::to_string);
    let ellipsis = (inconclusive.len() > MAX_LISTED).then(|| "..".to_owned());
    let seed_list: Vec<String> = seed_list.chain(ellipsis).collect();
    format!("{summary_text}, {} {verb} inconclusive ({})", inconclusive.len(), seed_list.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_ranges_lists_and_counts() {
        for text in ["1..=100", "100", " 1 ..= 100", "1..=50,51..=100", "[1..=100]"] {
            let seeds: Seeds = text.parse().expect(text);
            assert_eq!(seeds.iter().sum::<u64>(), 5050, "{text}");
            assert_eq!(seeds.count(), 100);
        }
        let seeds: Seeds = "9,1,5..=6".parse().expect("the list should parse");
        assert_eq!(seeds.iter().collect::<Vec<_>>(), [9, 1, 5, 6]);
        for text in ["", "0", "1..", "..9", "9..=1", "1..9", "1-9", "1,,2", "a", "-3"] {
            assert!(text.parse::<Seeds>().is_err(), "{text}");
        }
        let all_seeds: Seeds = format!("0..={}", u64::MAX).parse().expect("the range should parse");
        assert_eq!(all_seeds.count(), usize::MAX);
    }

    #[test]
    fn summary_lists_inconclusive_seeds() {
        assert_eq!(summary(1, &[]), "1 seed passed");
        assert_eq!(
            summary(96, &[3, 5, 7, 9]),
            "96 seeds passed, 4 were inconclusive (3, 5, 7, ..)"
        );
    }
}
