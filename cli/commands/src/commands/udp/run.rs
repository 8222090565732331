//! `stormglass udp run`: runs all nodes of a scenario on this host and checks its assertions.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;
use std::{env, io};

use clap::Args;
use cluster::{
    NODES_MAX, RealRun, ScenarioFile, StopFlag, bind_addresses, multicast_group, simulate,
};
use engine::sim::Limits;
use format::{Sources, Trust};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::files;
use frontend::interrupt;
use frontend::overrides::OverrideArgs;
use frontend::plan::{self, PlannedRun};
use frontend::progress::Progress;
use frontend::run_report::{self, RunName, render_footer};
use frontend::shell::{program_name, shell_join};
use kernel::time::SimDuration;
use registry::Registry;
use run::planned_stop;
use run::report::{Document, Note, Parts, RunReport};
use run::storage::run_directory::RunDirectory;
use run::{Run, Verdict, settled_end};
use udp::event_loop::LoopError;

use super::report::{FinishedRun, saved_run_footer};
use crate::args::parse_duration;
use crate::build_id::build_id;
use crate::runner::report_saving;
use crate::signals;

/// Arguments of `stormglass udp run`.
#[derive(Clone, Debug, Args)]
pub struct UdpRunArgs {
    /// Scenario files, directories, or `-` for standard input
    #[arg(required = true, value_name = "PATH")]
    pub files: Vec<PathBuf>,
    /// Overrides
    #[command(flatten)]
    pub overrides: OverrideArgs,
    /// Run each node in its own process; a crash kills that process
    #[arg(long)]
    pub processes: bool,
    /// Do not inject delay, loss, duplication or corruption; node faults still apply
    #[arg(long = "real-network")]
    pub own_network: bool,
    /// IPv4 or IPv6 address to bind
    #[arg(long, value_name = "IP", default_value = "127.0.0.1")]
    pub bind: std::net::IpAddr,
    /// Port of node 0; node i uses this port + i [default: any free ports]
    #[arg(long, value_name = "PORT")]
    pub port: Option<u16>,
    /// Skip scenarios that take longer than this in virtual time
    #[arg(long = "max-duration", value_name = "TIME", value_parser = parse_duration)]
    pub longest: Option<SimDuration>,
    /// Time to keep running after SIGTERM or Ctrl-C
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = parse_duration)]
    pub drain: SimDuration,
    /// Print one JSON document
    #[arg(long)]
    pub json: bool,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
    /// Succeed if there is nothing to run
    #[arg(long)]
    pub allow_empty: bool,
}

/// If a run is expected to take at least this many seconds, its duration is printed before it
/// starts.
const LONG_RUN_SECONDS: u64 = 3;

/// Runs scenarios on real sockets.
pub fn run(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &UdpRunArgs,
) -> Result<Exit, Error> {
    let found = files::find_scenario_files(registry, received, Some(&args.runs_dir), &args.files)?;
    let (sources, planned) = plan::plan_runs(out, registry, &found, &args.overrides)?;
    let has_scenarios = !planned.is_empty();
    let mut selected = Vec::new();
    for mut planned in planned {
        if planned.scenario.protocol.nodes == registry::NodeKind::BlackBox {
            return Err(Error::usage(format!(
                "{}: servers run only in a simulation; use `run`",
                planned.scenario.name
            )));
        }
        let nodes = planned.scenario.nodes;
        if args.processes && nodes > NODES_MAX {
            out.note(format_args!(
                "note: {} has {nodes} nodes and is skipped: --processes starts at most {} \
                 processes",
                planned.scenario.name, NODES_MAX
            ));
            continue;
        }
        planned.scenario.skip_for_real_time();
        let full_time = planned_stop(&planned.scenario);
        planned.scenario.environment.stop.at = settled_end(&planned.scenario).unwrap_or(full_time);
        let simulated = simulate(&planned.scenario);
        let duration = SimDuration::from_nanos(simulated.metrics.virtual_time_ns);
        if args.longest.is_none_or(|longest| duration <= longest) {
            selected.push((planned, simulated, full_time));
        } else {
            out.note(format_args!(
                "note: {} takes {} and is skipped (--max-duration)",
                planned.scenario.name,
                duration.rounded()
            ));
        }
    }
    if selected.is_empty() {
        let message = if has_scenarios {
            "nothing to run: all scenarios were skipped".to_owned()
        } else {
            format!("nothing to run: {}", files::no_scenarios_message(&args.files))
        };
        let message = format!("{message} (use --allow-empty to treat this as success)");
        if !args.allow_empty {
            return Err(Error::unlabeled(Exit::NothingToRun, message));
        }
        out.eprintln(message);
        return Ok(Exit::Success);
    }
    // Hash the executable now, because it may be replaced during the runs.
    build_id(out);
    let _orderly = signals::drain_nodes();
    let stop = &*interrupt::REQUESTED;
    let mut worst_exit = Exit::Success;
    let mut reports = Vec::new();
    let mut counts = run_report::VerdictCounts::default();
    let names = selected.iter().map(|(planned, ..)| planned.scenario.name.chars().count());
    let name_width = if selected.len() > 1 { names.max() } else { None };
    let mut progress = Progress::new(selected.len(), args.json || out.is_quiet());
    for (planned, simulated, full_time) in selected {
        progress.set_message(&planned.scenario.name);
        let duration = simulated.metrics.virtual_time_ns / 1_000_000_000;
        if duration >= LONG_RUN_SECONDS && name_width.is_none() {
            out.note(format_args!("this run takes about {duration} s"));
        } else if duration > Limits::DEFAULT_TIME.as_nanos() / 1_000_000_000 {
            let name = &planned.scenario.name;
            progress.suspend(|| out.note(format_args!("{name} takes about {duration} s")));
        }
        let mut output = String::new();
        let udp_run = RunCommand { out, args, sources: &sources, stop, name_width };
        match udp_run.run(&planned, simulated, full_time) {
            Ok((report, text, saving)) => {
                let verdict = report.verdict;
                if counts.last_was_one_line() && verdict != Verdict::Pass {
                    output.push('\n');
                }
                output.push_str(&text);
                counts.add(verdict);
                worst_exit = worst_exit.worst(verdict.into()).worst(saving);
                reports.push(report);
            }
            Err(failure) => {
                let exit = match &failure {
                    LoopError::Io(error) if error.kind() == io::ErrorKind::InvalidInput => {
                        Exit::Usage
                    }
                    _ => Exit::Io,
                };
                let error = Error::new(exit, format!("{}: {failure}", planned.scenario.name));
                progress.suspend(|| worst_exit = worst_exit.worst(out.report(error)));
            }
        }
        progress.suspend(|| {
            if !args.json {
                out.print(output);
            }
        });
        progress.increment();
        if let Some(exit) = interrupt::exit() {
            out.eprintln("interrupted: this run was stopped, and the rest were skipped");
            worst_exit = exit;
            break;
        }
    }
    progress.finish();
    if args.json {
        out.print(Document::new(&reports).to_json());
    } else if name_width.is_some() {
        out.print(counts.summary_line(out));
    }
    Ok(worst_exit)
}

/// The context that all runs of a command share.
struct RunCommand<'a> {
    out: Console,
    args: &'a UdpRunArgs,
    sources: &'a Sources,
    stop: &'a StopFlag,
    name_width: Option<usize>,
}

impl RunCommand<'_> {
    /// Executes one run, and returns its report, the text to print and the status of saving it.
    /// `full_time` is the scenario's own `stop.at`, which is later if the run ends once settled.
    fn run(
        &self,
        planned: &PlannedRun,
        simulated: Run,
        full_time: SimDuration,
    ) -> Result<(RunReport, String, Exit), LoopError> {
        let RunCommand { out, args, sources, stop, .. } = *self;
        let scenario = &planned.scenario;
        if args.processes && planned.file == "-" {
            let text = "--processes needs a file: standard input cannot be read by every node";
            return Err(usage_error(text.to_owned()));
        }
        let dir = RunDirectory::for_udp(&args.runs_dir, scenario)?;
        let addresses = bind_addresses(args.bind, args.port, scenario.nodes);
        let addresses = addresses.map_err(|error| match error.kind() {
            io::ErrorKind::InvalidInput => usage_error(format!("--port {error}")),
            _ => LoopError::Io(error),
        })?;
        let deployment = format!(
            "{} nodes on {}, {}; {}",
            scenario.nodes,
            args.bind,
            if args.processes { "one process per node" } else { "one process" },
            if args.own_network {
                "only node faults are injected"
            } else {
                "the scenario's network and faults are applied at the sockets, on top of the real \
                 network"
            }
        );
        let udp_run = RealRun {
            scenario,
            file: ScenarioFile { path: &planned.file, sources },
            directory: &dir,
            group: multicast_group(scenario, args.bind),
            addresses,
            own_network: args.own_network,
            drain: args.drain,
            stop,
        };
        let arguments = plan::reproduce_arguments(planned, &args.overrides);
        let start_time = Instant::now();
        let mut checked = if args.processes {
            let end = ["--set".to_owned(), format!("stop.at={}", scenario.stop.at)];
            let arguments = [&arguments[..], &end].concat();
            udp_run.in_processes(&|| child_command(&arguments, &dir), simulated)?
        } else {
            udp_run.in_one_process(simulated)?
        };
        let wall_time = start_time.elapsed();
        if scenario.stop.at < full_time {
            let at_ns = scenario.stop.at.as_nanos();
            checked.notes.push(Note::Settled { at_ns, stop_ns: full_time.as_nanos() });
        }
        if interrupt::exit().is_some() {
            checked.run.object(run::Objection::Interrupted);
        }
        let mut reproduce = format!("{} udp run {}", program_name(), shell_join(&arguments));
        for (flag, is_set) in
            [(" --processes", args.processes), (" --real-network", args.own_network)]
        {
            if is_set {
                reproduce.push_str(flag);
            }
        }
        let finished_run = FinishedRun {
            sources,
            scenario,
            checked: &checked,
            is_collected: false,
            deployment,
            separate_processes: args.processes,
            reproduce,
        };
        let report = finished_run.report();
        let saved = finished_run.save(out, &report, &dir, wall_time);
        let saving = report_saving(out, &saved, &report, u64::MAX);
        let text =
            self.render(&report, plan::consent_flag(scenario, Path::new(&planned.file)), &dir);
        Ok((report, text, saving))
    }

    /// Returns the report of the run in `dir`, and the commands that follow from it.
    fn render(&self, report: &RunReport, consent: Option<&str>, dir: &Path) -> String {
        if let (Some(width), Verdict::Pass) = (self.name_width, report.verdict) {
            return run_report::render_line(self.out, report, width);
        }
        let mut footer = Vec::new();
        let name = match self.name_width {
            Some(_) => {
                footer.push(("reproduce", report.reproduce.clone()));
                RunName::directory(dir)
            }
            None => RunName::latest(&self.args.runs_dir),
        };
        footer.extend(saved_run_footer(consent, &name, dir));
        let text = run_report::render(self.out, report, Some(&name), None, Parts::All);
        text + &render_footer(&footer) + self.name_width.map_or("", |_| "\n")
    }
}

/// Returns the command that starts one node. `arguments` select its scenario.
fn child_command(arguments: &[String], dir: &Path) -> io::Result<Command> {
    let mut command = Command::new(env::current_exe()?);
    // This process has checked the scenario's permit.
    let consent = "--allow-programs";
    command.args(["udp", "child", consent]).args(arguments.iter().filter(|it| *it != consent));
    command.arg("--output").arg(dir);
    Ok(command)
}

/// Wraps a message in an error that the caller reports as a usage error.
fn usage_error(text: String) -> LoopError {
    io::Error::new(io::ErrorKind::InvalidInput, text).into()
}
