//! `stormglass run`: reads everything, then runs it, then says how it ended.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;

use clap::Args;
use scenarios::folder::{self, Files, Saved, TraceFile};
use scenarios::format::{Scenario, Sources, Trace as Level, bytes_text};
use scenarios::json;
use scenarios::registry::Registry;
use scenarios::run::{Options, Run, TooManyFaulty, Verdict};
use scenarios::trace::Header;
use sim_core::trace::fingerprint_text;

use crate::args::{Overriding, size};
use crate::build::build;
use crate::bundle;
use crate::exit::Exit;
use crate::files;
use crate::interrupt;
use crate::out::Out;
use crate::plan::{self, Planned, plan, quoted};
use crate::profile::Profile;
use crate::progress::Progress;
use crate::screen::{self, RunName};
use crate::seeds::{Search, Seeds, search};

/// `stormglass run`
#[derive(Clone, Debug, Args)]
pub struct RunArgs {
    /// Scenario files, folders of them, bundles of runs, or `-` for standard input
    #[arg(required = true, value_name = "FILE|FOLDER")]
    pub files: Vec<PathBuf>,
    /// Overrides
    #[command(flatten)]
    pub overriding: Overriding,
    /// Run one seed after the other, and stop at the first that fails: `--seeds 1..100`, `--seeds 1,5,9`, `--seeds 100`
    #[arg(long, value_name = "SEEDS", conflicts_with_all = ["seed", "json", "profile"])]
    pub seeds: Option<Seeds>,
    /// Run everything twice and stop at the first different event
    #[arg(long)]
    pub twice: bool,
    /// A fault that never fired is an error: the run is inconclusive
    #[arg(long)]
    pub strict: bool,
    /// Print one JSON document
    #[arg(long)]
    pub json: bool,
    /// With so many bytes a trace takes no more events
    #[arg(long, value_name = "SIZE", default_value = "2GiB", value_parser = size)]
    pub trace_limit: u64,
    /// Say where the time of the computer went: queue, protocol, network, properties, trace
    #[arg(long, conflicts_with = "json")]
    pub profile: bool,
    /// Where run folders go
    #[arg(short, long, value_name = "DIR", default_value = "runs")]
    pub out: PathBuf,
    /// Succeed if there is nothing to run
    #[arg(long)]
    pub allow_empty: bool,
    /// Other runs follow, so this one will not be `latest`
    #[arg(skip)]
    pub more_follow: bool,
}

impl RunArgs {
    /// Those of a plain run that leaves its folder there.
    pub fn to(folder: &Path) -> RunArgs {
        RunArgs {
            files: Vec::new(),
            overriding: Overriding::default(),
            seeds: None,
            twice: false,
            strict: false,
            json: false,
            trace_limit: 2 << 30,
            profile: false,
            out: folder.to_owned(),
            allow_empty: false,
            more_follow: false,
        }
    }
}

/// Runs scenarios.
pub fn run(out: Out, registry: &Registry, args: &RunArgs) -> Exit {
    let files = match bundle::scenarios_of(&args.out, &args.files) {
        Ok(files) => files,
        Err((error, exit)) => {
            out.complain(format_args!("error: {error}"));
            return exit;
        }
    };
    let (mut sources, mut planned) = match plan(out, registry, &files, &args.overriding) {
        Ok(planned) => planned,
        Err(exit) => return exit,
    };
    if args.overriding == Overriding::default() {
        let handed_over = args
            .files
            .iter()
            .zip(&files)
            .filter(|(zip, file)| zip != file);
        for (zip, file) in handed_over {
            let name = file.display().to_string();
            for this in planned.iter_mut().filter(|this| this.file == name) {
                this.again = Some(format!(
                    "{} run {}",
                    plan::program(),
                    quoted(&zip.to_string_lossy())
                ));
                this.handed_over = file.parent().map(Path::to_owned);
            }
        }
    }
    if planned.is_empty() {
        let nothing = format!("nothing to run: {}", files::none_in(&args.files));
        return if args.allow_empty {
            out.note(format_args!("note: {nothing}"));
            Exit::Held
        } else {
            out.complain(format_args!(
                "error: {nothing} (--allow-empty makes that a success)"
            ));
            Exit::Nothing
        };
    }
    // Later there may be another file in the place of this program's.
    build(out);
    interrupt::listen(!out.is_terminal());
    if let Some(seeds) = &args.seeds {
        if planned.iter().any(|this| this.scenario.chaos().is_some()) {
            out.note("note: only `stormglass check` draws faults for `Chaos`");
        }
        match search(out, registry, &mut sources, &planned, seeds, &options(args)) {
            Search::Found(failed) => planned = vec![*failed],
            Search::Over(exit) => return exit,
        }
    }
    run_all(out, args, &sources, &planned)
}

fn options(args: &RunArgs) -> Options {
    Options {
        twice: args.twice,
        strict: args.strict,
        ..Options::default()
    }
}

/// Runs what was planned, with all that is left of it on the screen and on the disk.
pub fn run_all(out: Out, args: &RunArgs, sources: &Sources, planned: &[Planned]) -> Exit {
    let mut worst = Exit::Held;
    let mut documents = Vec::new();
    let mut counts = screen::Counts::default();
    let names = planned
        .iter()
        .map(|planned| planned.scenario.name.chars().count());
    let many = names.max().filter(|_| planned.len() > 1);
    let mut progress = Progress::new(planned.len(), args.json || out.is_quiet());
    for this in planned {
        let scenario = &this.scenario;
        progress.now(&scenario.name);
        let started = Instant::now();
        let options = options(args);
        let mut trace = Ok(None);
        let mut once = |options: Options| {
            // Let go of the file of the last time, before it is begun anew.
            trace = Ok(None);
            let (run, file) = recorded(scenario, options, args);
            trace = file;
            run
        };
        let (run, profile) = if args.profile {
            let (run, profile) = Profile::of(|activity| {
                let activity = Some(activity);
                let options = options.clone();
                once(Options {
                    activity,
                    ..options
                })
            });
            (run, Some(profile))
        } else {
            (once(options), None)
        };
        let wall = match &profile {
            Some(profile) => profile.first,
            None => started.elapsed(),
        };
        let again = again(this, args);
        let called = called(scenario, many.is_some() || args.more_follow, args);
        let document = json::run(sources, scenario, &run, &again);
        let mut shown = screen::RunReport {
            sources,
            scenario,
            run: &run,
            traced: !matches!(trace, Ok(None)),
            again: &again,
            called: &self::called(scenario, false, args),
            twice: args.twice,
            wall: None,
            time: "virtual time",
        };
        let files = Files {
            scenario,
            id: folder::id(scenario),
            result: &document,
            report: &shown.screen(out.plain(), None),
            fingerprint: run.fingerprint,
            metrics: &run.metrics.all(),
            wall_ms: u64::try_from(wall.as_millis()).unwrap_or(u64::MAX),
            build: build(out),
        };
        let recorded = !matches!(trace, Ok(None));
        let saved = folder::write(&args.out, &files, trace);
        let whole = |saved: &Saved| recorded && saved.no_trace.is_none();
        let traced = saved.as_ref().is_ok_and(whole);
        worst = worst.worst(run.verdict.into());
        let line_above = counts.line_above();
        counts.add(run.verdict);
        progress.around(|| {
            if !args.json {
                shown.traced = traced;
                shown.called = &called;
                shown.wall = out.is_terminal().then_some(wall);
                if line_above && run.verdict != Verdict::Pass {
                    out.answer("\n");
                }
                out.answer(shown.screen(out, many));
            }
            match &saved {
                Ok(Saved { path, .. }) if !args.json && many.is_none() => {
                    out.answer(format_args!("saved  {}\n", path.display()));
                    if traced {
                        // There `-o` is for the page.
                        let runs = called.flag.replacen(" -o ", " --runs ", 1);
                        let (program, name) = (plan::program(), &called.name);
                        out.answer(format_args!("look   {program} view {name}{runs}\n"));
                    }
                }
                Ok(_) => (),
                Err(error) => {
                    out.complain(format_args!(
                        "error: the run folder could not be written: {error}"
                    ));
                    worst = worst.worst(Exit::Io);
                }
            }
            if let Ok(Saved {
                no_trace: Some(error),
                ..
            }) = &saved
            {
                out.complain(format_args!(
                    "error: the trace could not be written: {error}"
                ));
                worst = worst.worst(Exit::Io);
            }
            if let Ok(Saved {
                trace_full_at: Some(event),
                ..
            }) = &saved
            {
                out.complain(format_args!(
                    "warning: the trace ends at event {event}, by its limit of {} (`--trace-limit {}` raises it)",
                    bytes_text(args.trace_limit),
                    bytes_text(args.trace_limit.saturating_mul(8))
                ));
            }
            if let Ok(Saved {
                no_trace: None,
                trace_full_at: None,
                trace_ends_at: Some(event),
                ..
            }) = &saved
            {
                out.note(format_args!(
                    "note: the trace ends at event {event} of {} (`--set trace=Full` records all)",
                    run.metrics.events
                ));
            }
            if let Some(folder) = &this.handed_over {
                bundle::tell(out, folder, Some(&fingerprint_text(run.fingerprint)));
            }
            if let Some(profile) = &profile {
                out.answer(format_args!("\n{profile}"));
            }
            for fault in run.faults.iter().filter(|fault| fault.is_vacuous()) {
                let told = format!(
                    "{}: {} never fired ({}): the run shows nothing about it",
                    scenario.name, fault.id, fault.what
                );
                if args.strict {
                    out.complain(format_args!("error: {told}"));
                } else {
                    out.note(format_args!("warning: {told}"));
                }
            }
            if let Some(TooManyFaulty { faulty, bears }) = run.too_many_faulty {
                let (nodes, protocol) = (scenario.nodes, &scenario.protocol_brief);
                out.note(format_args!(
                    "warning: {}: {faulty} of {nodes} nodes are faulty, {protocol} bears {} ({}): it need not keep its promises here",
                    scenario.name, bears.faulty, bears.rule
                ));
            }
        });
        if args.json {
            documents.push(document);
        }
        progress.done();
        if run.verdict == Verdict::Nondeterministic {
            break;
        }
        // A run that was the last has left nothing undone.
        if interrupt::asked() && counts.all() < planned.len() {
            out.complain(format_args!(
                "interrupted: {} of {} runs were done",
                counts.all(),
                planned.len()
            ));
            worst = Exit::Interrupted;
            break;
        }
    }
    progress.finish();
    if args.json {
        let text = serde_json::to_string_pretty(&json::document(documents)).unwrap_or_default();
        out.answer(format_args!("{text}\n"));
    } else if planned.len() > 1 {
        out.answer(counts.line(out));
    }
    worst
}

/// Runs a scenario. Its trace goes to a file while the run goes on; only if runs are compared it is kept in memory, to say
/// where they part. A file that cannot be made is told behind the run, which is the same without it.
fn recorded(
    scenario: &Scenario,
    options: Options,
    args: &RunArgs,
) -> (Run, io::Result<Option<TraceFile>>) {
    if matches!(scenario.trace, Level::Off | Level::Summary) {
        return (scenarios::run::run(scenario, options), Ok(None));
    }
    let header = Header::of(scenario, screen::params(scenario));
    match TraceFile::create(&args.out, &folder::id(scenario), &header) {
        Ok(mut file) => {
            file.limit(args.trace_limit);
            let run = if options.twice {
                let run = scenarios::run::run(scenario, options);
                run.trace.iter().for_each(|trace| file.keep(trace));
                run
            } else {
                scenarios::run::run_into(scenario, options, file.sink())
            };
            (run, Ok(Some(file)))
        }
        Err(error) => (scenarios::run::run(scenario, options), Err(error)),
    }
}

/// What a run is called in the commands that its screen suggests.
fn called(scenario: &Scenario, many: bool, args: &RunArgs) -> RunName {
    if many {
        // `latest` will be another one.
        let name = quoted(&args.out.join(folder::id(scenario)).to_string_lossy());
        let flag = String::new();
        return RunName { name, flag };
    }
    let flag = screen::folder_flag(&args.out);
    RunName {
        name: "latest".to_owned(),
        flag,
    }
}

/// The command that runs this run again.
fn again(planned: &Planned, args: &RunArgs) -> String {
    if let Some(again) = &planned.again {
        return again.clone();
    }
    if planned.file == "-" {
        // Standard input is gone; what was made of it is in the run folder.
        let resolved = args
            .out
            .join(folder::id(&planned.scenario))
            .join("scenario.resolved.ron");
        return format!(
            "{} run {}",
            plan::program(),
            quoted(&resolved.to_string_lossy())
        );
    }
    let words = plan::words(planned, &args.overriding);
    format!("{} run {}", plan::program(), plan::command(&words))
}
