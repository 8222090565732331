//! `stormglass udp run`: all nodes of a scenario on this host, judged by the same sentences.

use std::env;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use clap::Args;
use cluster::{NODES_MAX, RealRun, addresses, fresh_folder, group_of};
use scenarios::format::Sources;
use scenarios::json;
use scenarios::registry::Registry;
use scenarios::run::{Run, Verdict, conclude};
use sim_core::kernel::time::Span;
use udp::drive::Failure;

use super::report::{FinishedRun, simulate};
use super::signals::Signals;
use crate::args::{Overriding, time};
use crate::build::build;
use crate::exit::Exit;
use crate::files;
use crate::out::Out;
use crate::plan::{self, Planned};
use crate::progress::Progress;
use crate::screen;

/// `stormglass udp run`
#[derive(Clone, Debug, Args)]
pub struct RunArgs {
    /// Scenario files, folders of them, or `-` for standard input
    #[arg(required = true, value_name = "FILE|FOLDER")]
    pub files: Vec<PathBuf>,
    /// Overrides
    #[command(flatten)]
    pub overriding: Overriding,
    /// Run each node in its own process; a crash kills that process
    #[arg(long)]
    pub processes: bool,
    /// Leave delay, loss, duplication and corruption to the real network; nodes still fail as the scenario says
    #[arg(long)]
    pub own_network: bool,
    /// The address of all nodes; IPv6 works too
    #[arg(long, value_name = "IP", default_value = "127.0.0.1")]
    pub bind: std::net::IpAddr,
    /// The port of node 0; those of the others follow. Without it, any that are free
    #[arg(long, value_name = "PORT")]
    pub port: Option<u16>,
    /// Leave out runs that take longer than this in the simulator
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub longest: Option<Span>,
    /// How long to go on after SIGTERM or Ctrl-C
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = time)]
    pub drain: Span,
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

/// A single run that takes longer says so, in seconds: nothing else is seen of it until its end.
const LONG_S: u64 = 3;

/// Runs scenarios on real sockets.
pub fn run(out: Out, registry: &Registry, args: &RunArgs) -> Exit {
    let (sources, planned) = match plan::plan(out, registry, &args.files, &args.overriding) {
        Ok(planned) => planned,
        Err(exit) => return exit,
    };
    let left_out = !planned.is_empty();
    let mut chosen = Vec::new();
    for planned in planned {
        let nodes = planned.scenario.nodes;
        if args.processes && nodes > NODES_MAX {
            out.note(format_args!(
                "note: {} has {nodes} nodes and is left out: --processes starts at most {} processes",
                planned.scenario.name,
                NODES_MAX
            ));
            continue;
        }
        let simulated = simulate(&planned.scenario);
        let takes = Span::from_nanos(simulated.metrics.virtual_time_ns);
        if args.longest.is_none_or(|longest| takes <= longest) {
            chosen.push((planned, simulated));
        } else {
            out.note(format_args!(
                "note: {} takes {takes} and is left out (--longest)",
                planned.scenario.name
            ));
        }
    }
    if chosen.is_empty() {
        let nothing = if left_out {
            "nothing to run: all was left out".to_owned()
        } else {
            format!("nothing to run: {}", files::none_in(&args.files))
        };
        out.complain(format_args!(
            "{nothing} (--allow-empty makes that a success)"
        ));
        return if args.allow_empty {
            Exit::Held
        } else {
            Exit::Nothing
        };
    }
    // Later there may be another file in the place of this program's.
    build(out);
    let signals = Signals::listen();
    let mut worst = Exit::Held;
    let mut documents = Vec::new();
    let mut counts = screen::Counts::default();
    let names = chosen
        .iter()
        .map(|(planned, _)| planned.scenario.name.chars().count());
    let many = names.max().filter(|_| chosen.len() > 1);
    let mut progress = Progress::new(chosen.len(), args.json || out.is_quiet());
    for (planned, simulated) in &chosen {
        progress.now(&planned.scenario.name);
        let takes = simulated.metrics.virtual_time_ns / 1_000_000_000;
        if takes >= LONG_S && many.is_none() {
            out.note(format_args!("this run takes some {takes} s"));
        }
        let mut shown = String::new();
        let real = RunCommand {
            out,
            args,
            sources: &sources,
            signals: &signals,
            many,
        };
        match real.run(planned, simulated) {
            Ok((verdict, text, document)) => {
                if counts.line_above() && verdict != Verdict::Pass {
                    shown.push('\n');
                }
                shown.push_str(&text);
                counts.add(verdict);
                worst = worst.worst(verdict.into());
                documents.push(document);
            }
            Err(failure) => {
                progress.around(|| {
                    out.complain(format_args!("error: {}: {failure}", planned.scenario.name));
                });
                let usage = matches!(&failure, Failure::Io(error) if error.kind() == io::ErrorKind::InvalidInput);
                worst = worst.worst(if usage { Exit::Usage } else { Exit::Io });
            }
        }
        progress.around(|| {
            if !args.json {
                out.answer(shown);
            }
        });
        progress.done();
        if let Some(exit) = signals.asked() {
            out.complain("interrupted: this run was ended, and no further one begun");
            worst = exit;
            break;
        }
    }
    progress.finish();
    if args.json {
        let text = serde_json::to_string_pretty(&json::document(documents)).unwrap_or_default();
        out.answer(format_args!("{text}\n"));
    } else if many.is_some() {
        out.answer(counts.line(out));
    }
    worst
}

/// What every run of a command has in common.
struct RunCommand<'a> {
    out: Out,
    args: &'a RunArgs,
    sources: &'a Sources,
    signals: &'a Signals,
    many: Option<usize>,
}

impl RunCommand<'_> {
    /// One run: its verdict, what is printed, and the same as JSON.
    fn run(
        &self,
        planned: &Planned,
        simulated: &Run,
    ) -> Result<(Verdict, String, serde_json::Value), Failure> {
        let RunCommand {
            out,
            args,
            sources,
            signals,
            many,
        } = *self;
        let scenario = &planned.scenario;
        if args.processes && planned.file == "-" {
            let text = "--processes needs a file: standard input cannot be read by every node";
            return Err(usage(text.to_owned()));
        }
        let (id, folder) = fresh_folder(&args.out, &scenario.name)?;
        let addresses = addresses(args.bind, args.port, scenario.nodes);
        let addresses = addresses.map_err(|error| match error.kind() {
            io::ErrorKind::InvalidInput => usage(format!("--port {error}")),
            _ => Failure::Io(error),
        })?;
        let site = format!(
            "{} nodes on {}, {}; {}",
            scenario.nodes,
            args.bind,
            if args.processes {
                "a process each"
            } else {
                "one process"
            },
            if args.own_network {
                "messages fare as on the real network, nodes fail as the scenario says"
            } else {
                "the scenario's network and faults are applied at the sockets, on top of the real network"
            }
        );
        let real = RealRun {
            scenario,
            file: &planned.file,
            folder: &folder,
            group: group_of(scenario, args.bind),
            addresses,
            own_network: args.own_network,
            drain: args.drain,
            stop: &signals.stop,
        };
        let words = plan::words(planned, &args.overriding);
        let started = Instant::now();
        let came = if args.processes {
            real.in_processes(&|| command(&words, &folder))?
        } else {
            real.in_one_process()?
        };
        let wall = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
        let mut run = conclude(
            scenario,
            came.outcome,
            came.panicked,
            simulated.metrics.steps,
        );
        if signals.asked().is_some() && run.verdict == Verdict::Pass {
            run.verdict = Verdict::Inconclusive;
        }
        let mut again = format!("{} udp run {}", plan::program(), plan::command(&words));
        for (flag, given) in [
            (" --processes", args.processes),
            (" --own-network", args.own_network),
        ] {
            if given {
                again.push_str(flag);
            }
        }
        let finished = FinishedRun {
            sources,
            scenario,
            run: &run,
            simulated,
            counts: &came.counts,
            site: &site,
            apart: args.processes,
            again: &again,
            id: &id,
            root: &args.out,
        };
        let document = finished.document();
        finished.save(out, &document, wall)?;
        let mut text = finished.screen(out, many);
        if many.is_none() {
            let (flag, program) = (screen::folder_flag(&args.out), crate::plan::program());
            text.push_str(&format!(
                "saved  {}\nlook   {program} trace latest{flag}      check  {program} replay latest{flag}\n",
                folder.display()
            ));
        }
        Ok((run.verdict, text, document))
    }
}

/// The command that starts one node of a run; `words` choose its scenario.
fn command(words: &[String], folder: &Path) -> io::Result<Command> {
    let mut command = Command::new(env::current_exe()?);
    command.args(["udp", "child"]).args(words);
    command.arg("--out").arg(folder);
    Ok(command)
}

/// What is asked for cannot be done.
fn usage(text: String) -> Failure {
    io::Error::new(io::ErrorKind::InvalidInput, text).into()
}
