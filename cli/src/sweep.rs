//! `stormglass sweep`: every point of a grid of parameters, and what became of all runs together.

mod report;

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::PathBuf;

use clap::Args;
use scenarios::folder;
use scenarios::format::{Overrides, Problem, Severity, Sources, human, read};
use scenarios::registry::Registry;
use scenarios::sweep::{self, Builds, Done, Judged, Merged, Plan, Row, Shard, ShardFile};

use crate::args::{Overriding, above_zero, whole_number};
use crate::build::build;
use crate::exit::Exit;
use crate::files::{self, ReadError};
use crate::interrupt;
use crate::merge::{conflicting, parts};
use crate::out::Out;
use crate::plan::{self, look_of};
use crate::progress::Progress;
use crate::table;

/// `stormglass sweep`
#[derive(Clone, Debug, Default, Args)]
#[command(after_help = "\
An axis is a list, `-s n=4,8,16`, in which a range goes on with a pattern, `-s n=4,8,16..=1024`, or a range
by itself, `-s k=0..=7`, or `-s 'loss=Lin(0.0, 0.2, 5)'`, `-s 'n=Log(1, 1000, 7)'`, or names, `-s mode=ring,star`.
It takes the place of the scenario's own axis of that name, or is added. A parameter set by -p is not varied.

Runs that were done before are not done again: whatever ended a sweep, the same command goes on with it. Only those that
another build of the program has done are.")]
pub struct SweepArgs {
    /// A scenario file, or `-` for standard input
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Vary a parameter: `-s n=4,8,16..=64`
    #[arg(short, long = "vary", value_name = "NAME=AXIS")]
    pub sweep: Vec<String>,
    /// Runs of each point: so many, or these seeds, `100..=119`
    #[arg(long, value_name = "K")]
    pub seeds: Option<String>,
    /// Draw the messages against the first axis, with theory and a fit: a file `.svg` or `.png`
    #[arg(long, value_name = "FILE", conflicts_with_all = ["list", "run", "only", "shard", "json"])]
    pub plot: Option<PathBuf>,
    /// Let the picture replace a file that is not from Stormglass
    #[arg(long, requires = "plot")]
    pub force: bool,
    /// Measure this in every run, too: `--measure rounds`
    #[arg(long, value_name = "METRIC")]
    pub measure: Vec<String>,
    /// Overrides
    #[command(flatten)]
    pub overriding: Overriding,
    /// How many runs at a time; as many as there are cores, if this is not given
    #[arg(short, long, value_name = "N", value_parser = above_zero)]
    pub jobs: Option<usize>,
    /// Print the ids of all runs with their parameters, in order, and run nothing
    #[arg(long, conflicts_with_all = ["run", "json"])]
    pub list: bool,
    /// Run this one only
    #[arg(long, value_name = "ID", conflicts_with = "only")]
    pub run: Option<String>,
    /// Run only those whose ids begin the lines of this file (`-`: standard input)
    #[arg(long, value_name = "FILE")]
    pub only: Option<PathBuf>,
    /// Run one part of all: `3/8`, or `auto` to hear it from Slurm, HyperQueue, Kubernetes, PBS, Grid Engine or MPI
    #[arg(long, value_name = "I/N|auto")]
    pub shard: Option<String>,
    /// How many shards there are, where the engine does not tell
    #[arg(long, value_name = "N", requires = "shard", value_parser = whole_number::<u32>)]
    pub shards: Option<u32>,
    /// Print one JSON document
    #[arg(long)]
    pub json: bool,
    /// Where run folders go
    #[arg(short, long, value_name = "DIR", default_value = "runs")]
    pub out: PathBuf,
    /// Succeed if there is nothing to run
    #[arg(long)]
    pub allow_empty: bool,
}

/// Runs a sweep, or a part of it.
pub fn sweep(out: Out, registry: &Registry, args: &SweepArgs) -> Exit {
    let done = Sweep::of(out, registry, args).and_then(|sweep| sweep.go());
    done.unwrap_or_else(|exit| exit)
}

/// A sweep whose runs are all there, and on disk.
pub struct Complete {
    /// Where it is.
    pub folder: PathBuf,
    /// What came of its runs.
    pub rows: Vec<Row>,
    /// What did not hold in some of them, for people.
    pub unmet: String,
    /// What became of its sentences.
    pub judged: Vec<Judged>,
}

/// Runs all of a sweep that is missing, if it varies nothing but `axis`; prints nothing but mistakes.
pub fn complete(
    out: Out,
    registry: &Registry,
    args: &SweepArgs,
    axis: &str,
) -> Result<Complete, Exit> {
    let sweep = Sweep::of(out, registry, args)?;
    sweep.is_sound()?;
    let axes = &sweep.plan.description.axes;
    if let Some(other) = axes.iter().find(|other| other.name != axis) {
        let (file, name) = (args.file.display(), &other.name);
        let error = format!(
            "{file} varies `{name}`, too: compared is along `{axis}` alone (`-p {name}=..` sets the other)"
        );
        return Err(usage(out, &error));
    }
    sweep.complete()
}

struct Sweep<'a> {
    out: Out,
    registry: &'a Registry,
    args: &'a SweepArgs,
    sources: Sources,
    plan: Plan,
    shard: Shard,
    folder: PathBuf,
}

impl<'a> Sweep<'a> {
    /// Reads the file and makes the plan.
    fn of(out: Out, registry: &'a Registry, args: &'a SweepArgs) -> Result<Sweep<'a>, Exit> {
        let shard =
            shard(args.shard.as_deref(), args.shards).map_err(|error| usage(out, &error))?;
        twice(args).map_err(|error| usage(out, &error))?;
        let text = files::text(registry, &args.file).map_err(|trouble| match trouble {
            ReadError::Content(error) => usage(out, &error),
            ReadError::System(error) => io_error(out, &error),
        })?;
        let mut sources = files::graphs(registry);
        let mut overrides = plan::overrides(&mut sources, &args.overriding);
        let file = sources.add(args.file.display().to_string(), text);
        let axes = args
            .sweep
            .iter()
            .map(|axis| sources.add("-s", axis.as_str()));
        overrides.axes = axes.collect();
        if let Some(seeds) = &args.seeds {
            overrides
                .sets
                .push(sources.add("--seeds", format!("sweep.seeds={seeds}")));
        }
        let measures = args.measure.iter();
        overrides.measures = measures
            .map(|name| sources.add("metric", name.as_str()))
            .collect();
        let mut variants = vec![args.overriding.variant.clone()];
        if args.overriding.all_variants {
            let reading = read(&sources, file, &Overrides::default(), registry.entries());
            variants.extend(
                reading
                    .variants
                    .into_iter()
                    .map(|variant| Some(variant.name)),
            );
        }
        let planned = sweep::plan(
            &mut sources,
            file,
            &overrides,
            &variants,
            registry.entries(),
        );
        let tell = |problems: &[Problem]| {
            for problem in problems {
                out.complain(format_args!("{}\n", human(&sources, problem, look_of(out))));
            }
        };
        let plan = match planned {
            Ok(plan) => plan,
            Err(problems) => {
                tell(&problems);
                let errors = problems
                    .iter()
                    .filter(|problem| problem.severity == Severity::Error);
                out.complain(match errors.count() {
                    1 => "nothing was run: 1 error".to_owned(),
                    n => format!("nothing was run: {n} errors"),
                });
                return Err(Exit::Usage);
            }
        };
        tell(&plan.warnings);
        let folder = args.out.join(sweep::folder(&plan.description));
        Ok(Sweep {
            out,
            registry,
            args,
            sources,
            plan,
            shard,
            folder,
        })
    }

    /// Runs those of these that are missing; gives all rows that there are now, and how many of these runs had been done before.
    fn run_missing(&self, places: &[usize]) -> Result<(Merged, usize), Exit> {
        let (mut part, done) = self.part(places)?;
        let id = |place: &usize| &self.plan.runs[*place].id;
        let missing = |place: &usize| !done.here.contains(id(place));
        let todo: Vec<usize> = places.iter().copied().filter(missing).collect();
        let outdated = todo
            .iter()
            .filter(|place| done.elsewhere.contains(id(place)));
        match outdated.count() {
            0 => (),
            1 => self.out.note("note: 1 row of another build is run again"),
            many => self.out.note(format_args!(
                "note: {many} rows of another build are run again"
            )),
        }
        let rows = self.execute(&mut part, &todo)?;
        if interrupt::asked() {
            return Err(Exit::Interrupted);
        }
        // To read a row again takes as long as a short run.
        let merged = match rows.len() == self.plan.runs.len() {
            true => Merged {
                description: self.plan.description.clone(),
                builds: vec![build(self.out).to_owned()],
                rows,
                missing: Vec::new(),
                passed_over: done.elsewhere,
            },
            false => self.merged()?,
        };
        Ok((merged, places.len() - todo.len()))
    }

    /// Runs what is missing of the whole sweep, and gives all.
    fn complete(&self) -> Result<Complete, Exit> {
        let (merged, _) = self.run_missing(&self.places()?)?;
        let finished = sweep::finish(&self.folder, &merged)
            .and_then(|finished| {
                folder::point_latest(&self.args.out, &self.folder).map(|()| finished)
            })
            .map_err(|error| io_error(self.out, &error.to_string()))?;
        self.keep_examples(&merged.rows);
        let again = |row: &Row| self.again(row);
        let unmet = table::unmet(&merged.description, &merged.rows, self.out, &again);
        Ok(Complete {
            folder: self.folder.clone(),
            rows: merged.rows,
            unmet,
            judged: finished.judged,
        })
    }

    /// Two points with one id would be one run.
    fn is_sound(&self) -> Result<(), Exit> {
        let ids: BTreeSet<&str> = self.plan.runs.iter().map(|run| run.id.as_str()).collect();
        if ids.len() == self.plan.runs.len() {
            return Ok(());
        }
        let error = "two points of this sweep are the same scenario (is a swept parameter set by --set, too?)";
        Err(usage(self.out, error))
    }

    fn go(&self) -> Result<Exit, Exit> {
        self.is_sound()?;
        let places = self.places()?;
        if self.args.list {
            self.list(&places);
            return Ok(Exit::Held);
        }
        if places.is_empty() {
            return Ok(self.nothing());
        }
        if !self.args.json {
            self.out.answer(self.title());
        }
        if self.plan.description.runs == self.plan.description.variants.len() {
            let note = "note: nothing varies (`-s n=4,8,16..=64` is an axis, `--seeds 20` so many runs of each point)";
            self.out.note(note);
        }
        let (merged, reused) = self.run_missing(&places)?;
        Ok(self.conclude(&places, merged, reused))
    }

    /// The places of the runs that are asked for.
    fn places(&self) -> Result<Vec<usize>, Exit> {
        let wanted: Option<Vec<String>> = match (&self.args.run, &self.args.only) {
            (Some(id), _) => Some(vec![id.clone()]),
            (None, Some(file)) => {
                let text = files::text(self.registry, file).map_err(|trouble| match trouble {
                    ReadError::Content(error) => usage(self.out, &error),
                    ReadError::System(error) => io_error(self.out, &error),
                })?;
                let ids = text
                    .lines()
                    .filter_map(|line| line.split_whitespace().next());
                Some(ids.map(str::to_owned).collect())
            }
            (None, None) => None,
        };
        let runs = &self.plan.runs;
        if let Some(wanted) = &wanted {
            let unknown = |id: &&String| !runs.iter().any(|run| run.id == **id);
            if let Some(id) = wanted.iter().find(unknown) {
                let error = format!("this sweep has no run {id} (`--list` prints all)");
                return Err(usage(self.out, &error));
            }
        }
        let wanted: Option<BTreeSet<String>> = wanted.map(|wanted| wanted.into_iter().collect());
        let is_wanted = |place: &usize| {
            wanted
                .as_ref()
                .is_none_or(|wanted| wanted.contains(&runs[*place].id))
                && self.shard.has(*place)
        };
        Ok((0..runs.len()).filter(is_wanted).collect())
    }

    /// Is this all of the sweep, in one process?
    fn is_whole(&self) -> bool {
        self.shard == Shard::default() && self.args.run.is_none() && self.args.only.is_none()
    }

    /// The file that this process appends to, and the runs that were done before.
    fn part(&self, places: &[usize]) -> Result<(ShardFile, Done), Exit> {
        let Shard { index, count } = self.shard;
        let name = if self.args.run.is_some() || self.args.only.is_some() {
            // The same selection goes on with the same part.
            let first = &self.plan.runs[places[0]].id;
            let last = &self.plan.runs[places[places.len() - 1]].id;
            format!("part-only-{first}-{last}-{}.jsonl", places.len())
        } else {
            format!("part-{index}-of-{count}.jsonl")
        };
        let refuse = |conflict| conflicting(self.out, conflict);
        let path = self.folder.join(name);
        let (part, mut done) =
            ShardFile::open(&path, &self.plan, build(self.out)).map_err(refuse)?;
        if count == 1 {
            let merged = self.merged()?;
            done.here.extend(merged.rows.iter().map(Row::id));
            done.elsewhere.extend(merged.passed_over);
        }
        Ok((part, done))
    }

    /// What this build has done in all parts that are in the folder.
    fn merged(&self) -> Result<Merged, Exit> {
        let parts = parts(&self.folder).map_err(|error| io_error(self.out, &error))?;
        let merged = sweep::merge(&parts, Builds::Only(build(self.out)))
            .map_err(|conflict| conflicting(self.out, conflict))?;
        merged.ok_or_else(|| io_error(self.out, "the parts of the sweep have gone"))
    }

    fn execute(&self, part: &mut ShardFile, todo: &[usize]) -> Result<Vec<Row>, Exit> {
        interrupt::listen(false);
        let jobs = self.args.jobs.unwrap_or_else(|| {
            std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
        });
        let mut progress = Progress::new(todo.len(), self.args.json || self.out.is_quiet());
        let (mut violations, mut rows) = (0, Vec::new());
        let mut trouble = None;
        let mut take = |row: Row| {
            violations += usize::from(row.get("verdict").as_deref() != Some("pass"));
            progress.now(&format!("{violations} not passed"));
            progress.done();
            if let Err(conflict) = part.append(&row) {
                trouble = Some(conflict);
                return ControlFlow::Break(());
            }
            rows.push(row);
            if interrupt::asked() {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        };
        let executed = sweep::execute(
            &self.sources,
            &self.plan,
            self.registry.entries(),
            todo,
            jobs,
            &mut take,
        );
        progress.finish();
        let synced = part.sync();
        executed.map_err(|error| {
            self.out.complain(error);
            Exit::Usage
        })?;
        if let Some(conflict) = trouble.or(synced.err()) {
            return Err(conflicting(self.out, conflict));
        }
        if interrupt::asked() {
            self.out.complain(format_args!(
                "interrupted: {} of {} runs were done; the same command goes on",
                rows.len(),
                todo.len()
            ));
        }
        Ok(rows)
    }

    /// For a report, which links points to runs. A sweep is whole without them.
    fn keep_examples(&self, rows: &[Row]) {
        let registry = self.registry.entries();
        let kept = sweep::keep_examples(&self.folder, &self.sources, &self.plan, registry, rows);
        if let Err(error) = kept {
            self.out
                .note(format_args!("note: no examples for a report: {error}"));
        }
    }

    /// The command that runs one run by itself.
    fn again(&self, row: &Row) -> String {
        let Some(run) = self.plan.runs.iter().find(|run| run.id == row.id()) else {
            return String::new();
        };
        let variant = &self.plan.description.variants[run.variant];
        let [params, sets] = self.plan.values(run);
        let mut overriding = self.args.overriding.clone();
        overriding.params.extend(params);
        overriding.set.extend(sets);
        let variant = (!variant.is_empty()).then_some(variant.as_str());
        let file = self.args.file.display().to_string();
        let words = plan::words_of(&file, variant, run.seed, &overriding);
        format!("{} run {}", plan::program(), plan::command(&words))
    }
}

/// A parameter is either set or varied.
fn twice(args: &SweepArgs) -> Result<(), String> {
    let name = |text: &str| text.split('=').next().unwrap_or_default().trim().to_owned();
    let varied: Vec<String> = args.sweep.iter().map(|axis| name(axis)).collect();
    let both = args.overriding.params.iter().map(|param| name(param));
    match both.into_iter().find(|name| varied.contains(name)) {
        Some(name) => Err(format!(
            "-p sets `{name}`, and -s varies it: which of them?"
        )),
        None => Ok(()),
    }
}

pub fn shard(shard: Option<&str>, shards: Option<u32>) -> Result<Shard, String> {
    let environment = |name: &str| std::env::var(name).ok();
    match shard {
        None => Ok(Shard::default()),
        Some("auto") => Shard::auto(&environment, shards),
        Some(text) => {
            let shard: Shard = text.parse()?;
            match shards {
                Some(shards) if shards != shard.count => Err(format!(
                    "--shard {shard} and --shards {shards} contradict each other"
                )),
                _ => Ok(shard),
            }
        }
    }
}

fn usage(out: Out, error: &str) -> Exit {
    out.complain(format_args!("error: {error}"));
    Exit::Usage
}

fn io_error(out: Out, error: &str) -> Exit {
    out.complain(format_args!("error: {error}"));
    Exit::Io
}
