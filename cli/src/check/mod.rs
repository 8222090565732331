//! `stormglass check`: looks for what breaks a promise.

mod effort;
mod found;
mod known;
mod report;
mod table;

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::thread::available_parallelism;
use std::time::Instant;

use clap::Args;
use scenarios::format::{ChaosSettings, Scenario, Trace, range};
use scenarios::registry::Registry;
use scenarios::run::{Options, Verdict, run};
use scenarios::search::{Chaos, FaultFamily, Hunt, Runs, Shrunk, Surroundings};
use scenarios::sweep::Shard;
use sim_core::kernel::time::Span;

use crate::args::{Overriding, above_zero, time, whole_number};
use crate::exit::Exit;
use crate::files;
use crate::interrupt;
use crate::out::{Out, Style};
use crate::plan::{Planned, plan};
use crate::progress::Progress;
use crate::run::{RunArgs, run_all};
use crate::screen::NONDETERMINISM_CAUSES;
use crate::shrink::{RUNS, beside, keep, smaller};
use crate::sweep::shard;

use found::{Group, Seen, together};
use table::{Line, table};

/// So many different failures of a scenario are made small.
const FAILURES_MAX: usize = 8;
/// A scenario with faults that wait for an event.
const AIMED: &str = "vote-once";

/// `stormglass check`
#[derive(Clone, Debug, Args)]
pub struct CheckArgs {
    /// Scenario files, or folders of them
    #[arg(required = true, value_name = "FILE|FOLDER")]
    pub files: Vec<PathBuf>,
    /// Overrides
    #[command(flatten)]
    pub overriding: Overriding,
    /// So many runs of each scenario, each with another seed; `1001..5000` goes on after the first thousand
    #[arg(long, value_name = "N", default_value = "1000", value_parser = seeds)]
    pub seeds: Runs,
    /// Search for so long instead: `--for 60s`
    #[arg(long = "for", value_name = "TIME", value_parser = time, conflicts_with = "seeds")]
    pub long: Option<Span>,
    /// Exit with code 3 if more than this percentage of the runs is inconclusive
    #[arg(long, value_name = "PERCENT", default_value = "25", value_parser = clap::value_parser!(u64).range(0..=100))]
    pub max_inconclusive: u64,
    /// End the search in each scenario at the first run that fails
    #[arg(long)]
    pub first: bool,
    /// With `--first`: search so many times, each time with other seeds, and tell how many runs that took (the median)
    #[arg(long, value_name = "N", requires = "first", value_parser = above_zero)]
    pub searches: Option<usize>,
    /// Do only this run of the search, and show all of it; every expectation is judged
    #[arg(long = "run", value_name = "N", value_parser = whole_number::<u64>, conflicts_with_all = ["seeds", "long", "first"])]
    pub only: Option<u64>,
    /// Draw trouble for each run, no more than the protocol claims to bear: all, or some of crashes, restarts, partitions, pauses,
    /// delays, latecomers, losses, clocks, disks, traitors; in place of `Chaos(..)` in the file
    #[arg(long, value_name = "FAMILIES", num_args = 0..=1, default_missing_value = "all", value_parser = families)]
    pub chaos: Option<Families>,
    /// Draw trouble in which so many nodes may fail in any way, whatever the protocol claims to bear; disks may be lost, and partitions stay
    #[arg(long, value_name = "N", value_parser = whole_number::<u32>)]
    pub faulty: Option<u32>,
    /// Also sample the protocol settings that the scenario does not set, and add random operations to the workload; implies `--chaos`
    #[arg(long)]
    pub vary_settings: bool,
    /// Do one part of the runs: `3/8`, or `auto` to hear it from Slurm, HyperQueue, Kubernetes, PBS, Grid Engine or MPI
    #[arg(long, value_name = "I/N|auto")]
    pub shard: Option<String>,
    /// How many shards there are, where the engine does not tell
    #[arg(long, value_name = "N", requires = "shard", value_parser = whole_number::<u32>)]
    pub shards: Option<u32>,
    /// So many runs at a time; as many as there are cores if nothing is said
    #[arg(short, long, value_name = "N", value_parser = above_zero)]
    pub jobs: Option<usize>,
    /// Where run folders go, and what is left of failures; if nothing is said, `runs`, and beside the scenario
    #[arg(short, long, value_name = "DIR")]
    pub out: Option<PathBuf>,
}

impl CheckArgs {
    /// Which trouble is drawn, if any: the command line goes before the file.
    fn chaos_of(&self, scenario: &Scenario) -> Option<ChaosSettings> {
        let written = scenario.chaos();
        let families = match (&self.chaos, written) {
            (Some(Families(families)), _) | (None, Some(ChaosSettings { families, .. })) => {
                families.clone()
            }
            (None, None) if self.faulty.is_some() || self.vary_settings => {
                FaultFamily::ALL.map(|(_, family)| family).to_vec()
            }
            (None, None) => return None,
        };
        let faulty = self.faulty.or(written.and_then(|chaos| chaos.faulty));
        let is_explicit = match &self.chaos {
            Some(_) => families.len() < FaultFamily::ALL.len(),
            None => written.is_some_and(|chaos| chaos.is_explicit),
        };
        Some(ChaosSettings {
            families,
            faulty,
            is_explicit,
        })
    }
}

/// Families of trouble.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Families(Vec<FaultFamily>);

fn families(text: &str) -> Result<Families, String> {
    if text == "all" {
        return Ok(Families(
            FaultFamily::ALL.map(|(_, family)| family).to_vec(),
        ));
    }
    let known = |name: &str| {
        let found = FaultFamily::ALL
            .iter()
            .find(|(known, _)| known.eq_ignore_ascii_case(name.trim()));
        let names = FaultFamily::ALL.map(|(name, _)| name).join(", ");
        found.map(|(_, family)| *family).ok_or_else(|| {
            let is_file = name.ends_with(".ron");
            let cure = if is_file {
                "; write the file before `--chaos`"
            } else {
                ""
            };
            format!("`{name}` is no trouble: all, or some of {names}{cure}")
        })
    };
    let all: Result<Vec<FaultFamily>, String> = text.split(',').map(known).collect();
    all.map(Families)
}

fn seeds(text: &str) -> Result<Runs, String> {
    let (first, last) = match range(text) {
        Some(ends) => ends,
        None => (1, whole_number(text)?),
    };
    match first > 0 && first <= last {
        true => Ok(Runs::all(first, last)),
        false => Err("seeds are 1000 for 1 to 1000, or 1001..5000".to_owned()),
    }
}

/// Looks for what breaks scenarios.
pub fn check(out: Out, registry: &Registry, args: &CheckArgs) -> Exit {
    let (sources, planned) = match plan(out, registry, &args.files, &args.overriding) {
        Ok(planned) => planned,
        Err(exit) => return exit,
    };
    if planned.is_empty() {
        let nothing = files::none_in(&args.files);
        out.complain(format_args!("error: nothing to check: {nothing}"));
        return Exit::Nothing;
    }
    let shard = match shard(args.shard.as_deref(), args.shards) {
        Ok(shard) => shard,
        Err(error) => {
            out.complain(format_args!("error: {error}"));
            return Exit::Usage;
        }
    };
    interrupt::listen(false);
    let mut worst = Exit::Held;
    let mut lines = Vec::new();
    for (place, this) in (1..).zip(&planned) {
        let checked = Checked {
            out,
            surroundings: Surroundings {
                sources: &sources,
                path: &this.file,
                registry: registry.entries(),
            },
            planned: this,
            more_follow: place < planned.len(),
            chaos: args.chaos_of(&this.scenario),
            args,
            shard,
        };
        let (exit, line) = checked.check();
        worst = worst.worst(exit);
        lines.push(line);
        if interrupt::asked() {
            return Exit::Interrupted;
        }
    }
    if lines.len() > 1 {
        out.answer(format_args!("\n{}\n", table(lines)));
    }
    let has_drawn = planned
        .iter()
        .any(|this| args.chaos_of(&this.scenario).is_some());
    let is_in_vain = has_drawn && worst == Exit::Held && args.only.is_none();
    if is_in_vain && files::in_library(registry, Path::new(AIMED)).is_some() {
        out.note(format_args!(
            "note: trouble that is drawn seldom hits a rare order of events; faults that wait for an event do, as in `{AIMED}`"
        ));
    }
    worst
}

/// A scenario that is checked.
struct Checked<'c> {
    out: Out,
    surroundings: Surroundings<'c>,
    planned: &'c Planned,
    /// Other scenarios are checked after this one.
    more_follow: bool,
    chaos: Option<ChaosSettings>,
    args: &'c CheckArgs,
    shard: Shard,
}

impl Checked<'_> {
    fn check(&self) -> (Exit, Line) {
        let (out, scenario) = (self.out, &self.planned.scenario);
        let mut line = Line {
            name: scenario.name.clone(),
            runs: 0,
            first: None,
            median: None,
            failed: 0,
            smallest: None,
        };
        let chaos = self.chaos.as_ref();
        let mut chaos = chaos.map(|chaos| Chaos::new(scenario, chaos));
        if self.args.vary_settings {
            chaos = chaos.map(Chaos::vary_settings);
            let (name, settings) = (&scenario.name, scenario.varied_settings().join(", "));
            out.note(match settings.as_str() {
                "" => format!("{name}: no settings to vary; a protocol declares them with `vary`, and those that the scenario sets stay fixed"),
                _ => format!("{name}: varying {settings}"),
            });
        }
        for (family, why) in chaos.iter().flat_map(Chaos::left_out) {
            let family = match family {
                FaultFamily::Crashes => "crashes for good",
                _ => family.name(),
            };
            out.note(format_args!("{}: no {family}: {why}", scenario.name));
        }
        if chaos.as_ref().is_some_and(Chaos::is_empty) {
            out.complain(format_args!(
                "error: {}: none of this trouble can be drawn here",
                scenario.name
            ));
            return (Exit::Nothing, line);
        }
        let hunt = Hunt {
            surroundings: self.surroundings,
            scenario,
            chaos: chaos.as_ref(),
            asked: &self.args.overriding.expect,
        };
        if let Some(number) = self.args.only {
            return (self.show(&hunt, number), line);
        }
        if !self.is_deterministic(&hunt) {
            return (Exit::Nondeterminism, line);
        }
        self.tell_what_is_not_judged(&hunt);
        let mut folder = beside(&self.planned.file, &scenario.name);
        let mut known = self.known(&folder);
        if let Some(out) = &self.args.out {
            let other = out.join(folder.file_name().unwrap_or_default());
            if other.canonicalize().ok() != folder.canonicalize().ok() {
                known = known.and(self.known(&other));
            }
            folder = other;
        }
        if interrupt::asked() {
            return (known.exit, line);
        }
        let seen = self.hunt(&hunt, Instant::now());
        line.runs = seen.runs;
        let failed: BTreeSet<u64> = seen
            .failures
            .values()
            .flat_map(|found| found.runs.iter().copied())
            .collect();
        (line.first, line.failed) = (failed.first().copied(), failed.len());
        line.median = self.effort(&hunt, line.first);
        out.answer(self.summary(&seen));
        if let Some(median) = &line.median {
            out.answer(format_args!(
                "  runs until something breaks: {median} (median)\n"
            ));
        }
        if seen.failures.is_empty() {
            return (self.nothing_broke(&hunt, &seen, &known), line);
        }
        let exit = self.failures(&hunt, seen, &folder, &mut line);
        (exit.worst(known.exit), line)
    }

    /// Repeats one run of the search, and reports it if the two executions differ.
    fn is_deterministic(&self, hunt: &Hunt<'_>) -> bool {
        let Some(mut scenario) = hunt.scenario(self.args.seeds.first) else {
            return true;
        };
        scenario.trace = Trace::Off;
        let options = Options {
            twice: true,
            without_reasons: true,
            ..Options::default()
        };
        if run(&scenario, options).verdict != Verdict::Nondeterministic {
            return true;
        }
        self.out.answer(format_args!(
            "{}   {}: two runs with the same seed differ, so failures could not be reproduced\n  {NONDETERMINISM_CAUSES}\n{}",
            self.out.style(Style::Bad, "NONDETERMINISM"),
            scenario.name,
            self.again(self.args.seeds.first)
        ));
        false
    }

    /// Shrinks each different failure, keeps it in `folder` and reports it, the smallest first.
    fn failures(&self, hunt: &Hunt<'_>, seen: Seen, folder: &Path, line: &mut Line) -> Exit {
        let (out, mut exit) = (self.out, Exit::Violated);
        let groups = together(seen.failures);
        let more = groups.len().saturating_sub(FAILURES_MAX);
        let all = groups.len().min(FAILURES_MAX);
        let groups = (1..=all).zip(groups);
        let mut groups: Vec<_> = groups
            .map(|(place, group)| (self.shrink(hunt, &group, place, all), group))
            .collect();
        groups.sort_by_key(|(shrunk, _)| shrunk.as_ref().map_or(u64::MAX, |it| it.deliveries));
        for (place, (shrunk, mut group)) in (1..).zip(groups) {
            let Some(shrunk) = shrunk else {
                let (told, again) = (group.found.told(seen.runs), self.again(group.found.first()));
                out.answer(format_args!("\n{told}: {}\n{again}", group.failure.promise));
                self.others(&group, seen.runs);
                continue;
            };
            group.stands_for_all(&shrunk.failure);
            let told = group.found.told(seen.runs);
            let small = match shrunk.is_small {
                true => "made small",
                false => "made smaller",
            };
            out.answer(format_args!("\n{told}, {small}:\n"));
            let args = RunArgs {
                more_follow: self.more_follow || place < all,
                ..RunArgs::to(self.runs())
            };
            exit = exit.worst(keep(out, self.surroundings, folder, &shrunk, &args));
            self.others(&group, seen.runs);
            line.smallest
                .get_or_insert((shrunk.failure.promise, shrunk.deliveries));
        }
        if more > 0 {
            out.answer(format_args!("\n{more} more different failures\n"));
        }
        exit
    }

    /// Shrinks the failure that has this place among all; none after Ctrl-C.
    fn shrink(&self, hunt: &Hunt<'_>, group: &Group, place: usize, all: usize) -> Option<Shrunk> {
        if interrupt::asked() {
            return None;
        }
        let best = group.best().into_iter();
        let scenarios = best
            .filter_map(|(seed, failure)| Some((hunt.scenario_to_shrink(seed, failure)?, failure)));
        let scenarios: Vec<_> = scenarios.collect();
        let promise = &group.failure.promise;
        let what = match all {
            1 => format!("making {promise} small"),
            _ => format!("making {promise} small ({place} of {all})"),
        };
        smaller(self.surroundings, &scenarios, self.jobs(), self.out, &what)
    }

    /// Does one run of the search, and leaves everything of it.
    fn show(&self, hunt: &Hunt<'_>, number: u64) -> Exit {
        let Some(scenario) = hunt.scenario(number) else {
            self.out.complain(format_args!(
                "error: there is no run {number}: its trouble would make no sense"
            ));
            return Exit::Usage;
        };
        let mut sources = self.surroundings.sources.clone();
        let (path, registry) = (self.surroundings.path, self.surroundings.registry);
        let Some(mut planned) = Planned::of_text(&mut sources, path, scenario.resolved(), registry)
        else {
            self.out
                .complain(format_args!("error: run {number} cannot be read back"));
            return Exit::Internal;
        };
        let again = self.again(number);
        planned.again = again
            .strip_prefix("again  ")
            .map(|again| again.trim_end().to_owned());
        run_all(self.out, &RunArgs::to(self.runs()), &sources, &[planned])
    }

    /// Where run folders go.
    fn runs(&self) -> &Path {
        self.args.out.as_deref().unwrap_or(Path::new(RUNS))
    }

    fn jobs(&self) -> usize {
        self.args.jobs.unwrap_or_else(cores)
    }

    fn hunt(&self, hunt: &Hunt<'_>, started: Instant) -> Seen {
        let (out, name) = (self.out, &self.planned.scenario.name);
        let until = self.args.long.map(|long| u128::from(long.as_nanos()));
        let runs = match until {
            Some(_) => Runs::all(1, u64::MAX),
            None => self.args.seeds,
        };
        let runs = Runs {
            shard: self.shard,
            ..runs
        };
        let mut progress = match until {
            Some(_) => Progress::endless(out.is_quiet()),
            None => {
                let count = usize::try_from(runs.count()).unwrap_or(usize::MAX);
                Progress::new(count, out.is_quiet())
            }
        };
        progress.now(name);
        let mut seen = Seen::default();
        let mut told = BTreeSet::new();
        let is_over = || until.is_some_and(|until| started.elapsed().as_nanos() >= until);
        let go_on = || match is_over() {
            true => ControlFlow::Break(()),
            false => interrupt::progress(),
        };
        let senseless = hunt.hunt(runs, self.jobs(), &go_on, &mut |tried| {
            seen.runs += 1;
            seen.undecided += u64::from(tried.undecided.is_some());
            let open = tried.undecided.map(|undecided| (tried.seed, undecided));
            seen.open = seen.open.take().or(open);
            seen.marks.extend(tried.marks);
            seen.reached.extend(tried.reached);
            match &mut seen.idle {
                Some(idle) => idle.retain(|fault| tried.idle.contains(fault)),
                None => seen.idle = Some(tried.idle),
            }
            for (before, failure) in tried.failures.into_iter().enumerate() {
                if told.insert(failure.promise.clone()) {
                    let (run, promise) = (tried.seed, &failure.promise);
                    progress
                        .around(|| out.note(format_args!("{name}: run {run} breaks {promise}")));
                }
                let found = seen.failures.entry(failure).or_default();
                found.runs.push(tried.seed);
                found.before += before;
                found.best.push((tried.length, tried.seed));
                found.best.sort();
                found.best.truncate(found::BEST);
            }
            progress.done();
            match self.args.first && !seen.failures.is_empty() {
                true => ControlFlow::Break(()),
                false => go_on(),
            }
        });
        seen.senseless = senseless;
        progress.finish();
        seen
    }
}

fn cores() -> usize {
    available_parallelism().map_or(1, usize::from)
}
