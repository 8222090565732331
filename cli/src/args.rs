//! The command line, as data: which commands there are, and what several of them take. The flags of a command stand beside
//! what it does.

use std::process::exit;
use std::str::FromStr;
use std::sync::LazyLock;

use clap::error::{ContextKind, ContextValue};
use clap::{Args, Parser, Subcommand, ValueEnum};
use scenarios::format::read_bytes;
use sim_core::kernel::time::Span;
use sim_core::trace::MODEL_VERSION;

use crate::bundle::BundleArgs;
use crate::check::CheckArgs;
use crate::compare::CompareArgs;
use crate::diff::DiffArgs;
use crate::exit::Exit;
use crate::explain::ExplainArgs;
use crate::export::ExportArgs;
use crate::judge::JudgeArgs;
use crate::list::ListArgs;
use crate::merge::MergeArgs;
use crate::new::New;
use crate::out::{Colour, Out};
use crate::plot::PlotArgs;
use crate::report::ReportArgs;
use crate::run::RunArgs;
use crate::saved::ShowArgs;
use crate::shrink::ShrinkArgs;
use crate::sweep::SweepArgs;
use crate::trace::TraceArgs;
use crate::udp::{KeygenArgs, ReplayArgs, Udp};
use crate::validate::ValidateArgs;
use crate::view::ViewArgs;

/// Simulate distributed systems: write a protocol and a scenario, get a verdict with reasons.
#[derive(Debug, Parser)]
#[command(
    name = "stormglass",
    bin_name = "stormglass",
    version = version(),
    arg_required_else_help = true,
    infer_subcommands = false,
    max_term_width = 100
)]
#[command(after_help = "\
Exit codes:
   0  every expectation held       5  a protocol panicked
   1  one was violated             6  nondeterminism
   2  bad usage or scenario       70  internal error
   3  inconclusive                74  a file could not be read or written
   4  nothing to run             130  interrupted (143: by SIGTERM)

Begin with `stormglass new scenario NAME` and `stormglass run NAME.ron`.")]
pub struct Cli {
    /// What to do
    #[command(subcommand)]
    pub command: Command,
    /// Colours: auto (the default: on a terminal, without `NO_COLOR`), always, never
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    #[arg(
        hide_possible_values = true,
        hide_default_value = true,
        display_order = 900
    )]
    pub color: Colour,
    /// Say less on standard error
    #[arg(short, long, global = true, display_order = 901)]
    pub quiet: bool,
}

/// Commands that people look for, and what does that here.
const MEANT: [(&str, &str); 11] = [
    (
        "test",
        "`stormglass run FILE` runs and judges a scenario, `stormglass check FILE` looks for what breaks it",
    ),
    ("simulate", "`stormglass run FILE`"),
    (
        "why",
        "`stormglass explain latest` tells why the latest run failed, `stormglass explain latest#9` why an event happened",
    ),
    ("open", "`stormglass view --open`"),
    (
        "draw",
        "`stormglass view` draws a run, `stormglass plot` the results of sweeps",
    ),
    ("log", "`stormglass trace`"),
    (
        "serve",
        "`stormglass udp run FILE` runs a scenario over real sockets, `stormglass udp node` one node",
    ),
    ("deploy", "`stormglass udp node`"),
    ("lint", "`stormglass validate FILE`"),
    (
        "init",
        "`stormglass new scenario NAME`, or `stormglass new protocol NAME`",
    ),
    (
        "create",
        "`stormglass new scenario NAME`, or `stormglass new protocol NAME`",
    ),
];

/// Flags of a command that people look for, and what does that here.
const FLAGS_MEANT: [(&str, &str, &str); 4] = [
    (
        "run",
        "-s",
        "`-p n=5` sets a parameter; `stormglass sweep FILE -s n=4,8` runs it with several values",
    ),
    (
        "trace",
        "--format",
        "`trace` is for people; `stormglass export RUN --to jsonl` (or csv, mermaid, ..) is for programs",
    ),
    (
        "plot",
        "--why",
        "`stormglass export RUN --to svg --why 9` draws what led to an event",
    ),
    (
        "view",
        "--to",
        "`view` writes a page; `stormglass export RUN --to svg` (or png, mermaid, ..) is for other programs",
    ),
];

/// Says what is wrong with the arguments, and ends the program.
pub fn refuse(error: clap::Error) -> ! {
    let command = match error.get(ContextKind::InvalidSubcommand) {
        Some(ContextValue::String(command)) => command.as_str(),
        _ => "",
    };
    let usage = error.get(ContextKind::Usage);
    let usage = usage.map(ToString::to_string).unwrap_or_default();
    let text = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => text.as_str(),
        _ => "",
    };
    let (flag, value) = (
        text(ContextKind::InvalidArg),
        text(ContextKind::InvalidValue),
    );
    let is_meant = |(command, wrong, _): &&(&str, &str, &str)| {
        usage.contains(&format!(" {command} ")) && flag == *wrong
    };
    if let Some((.., told)) = FLAGS_MEANT.iter().find(is_meant) {
        refused(told);
    }
    if flag.starts_with("--to") {
        match value {
            "html" => refused("`stormglass view RUN` writes the page of a run"),
            "text" | "txt" => refused("`stormglass trace RUN` prints a run as text"),
            "zip" => refused("`stormglass bundle RUN` writes a run into one file"),
            _ => (),
        }
    }
    let Some((_, told)) = MEANT.iter().find(|(name, _)| *name == command) else {
        error.exit()
    };
    refused(&format!("there is no command `{command}`: {told}"))
}

fn refused(error: &str) -> ! {
    Out::new(Colour::Auto, false).complain(format_args!("error: {error}"));
    exit(Exit::Usage.code())
}

/// The version of the program and of the meaning of a run: the same model version gives the same bytes.
fn version() -> &'static str {
    static VERSION: LazyLock<String> = LazyLock::new(|| {
        format!(
            "{} (model version {MODEL_VERSION})",
            env!("CARGO_PKG_VERSION")
        )
    });
    &VERSION
}

/// What to do.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run scenarios: a verdict with reasons for each
    #[command(arg_required_else_help = true)]
    Run(RunArgs),
    /// Look for what breaks the expectations of scenarios, and make each failure small
    #[command(arg_required_else_help = true)]
    Check(CheckArgs),
    /// Make a failing run small: leave only what it takes to fail
    Shrink(ShrinkArgs),
    /// Run every point of a grid of parameters, many times: a table, and how it grows
    #[command(arg_required_else_help = true)]
    Sweep(SweepArgs),
    /// Put the parts of a sweep together, and prove that nothing is missing or contradictory
    #[command(arg_required_else_help = true)]
    Merge(MergeArgs),
    /// Sweep several scenarios on the same axes and the same seeds, and draw them in one picture
    #[command(arg_required_else_help = true)]
    Compare(CompareArgs),
    /// Draw the results of sweeps: a metric against a parameter, its distribution, or a map of two parameters
    #[command(arg_required_else_help = true)]
    Plot(PlotArgs),
    /// Write the results of sweeps as one page with pictures and numbers
    #[command(arg_required_else_help = true)]
    Report(ReportArgs),
    /// Check scenario files without running them
    #[command(arg_required_else_help = true)]
    Validate(ValidateArgs),
    /// List what scenarios can use
    #[command(arg_required_else_help = true)]
    List(ListArgs),
    /// Explain a run, an event of it, a field, an error code, a protocol, a property or a metric
    #[command(arg_required_else_help = true)]
    Explain(ExplainArgs),
    /// Print the report of a run again, without its reasons
    Show(ShowArgs),
    /// Tell whether a history that others have recorded is linearizable
    #[command(arg_required_else_help = true)]
    Judge(JudgeArgs),
    /// See a run: write a page that shows what happened, and why
    View(ViewArgs),
    /// Say where two runs part
    #[command(arg_required_else_help = true)]
    Diff(DiffArgs),
    /// Hand over a run: write one file that `run`, `view`, `explain` and `replay` take
    Bundle(BundleArgs),
    /// Write a run for other programs: as a picture, a diagram, a timeline, packets or a table
    #[command(arg_required_else_help = true)]
    Export(ExportArgs),
    /// Print the trace of a run
    Trace(TraceArgs),
    /// Run the same protocols over real UDP sockets
    #[command(subcommand, arg_required_else_help = true)]
    Udp(Udp),
    /// Feed what was recorded of a real run to the same protocol again: every output must match
    Replay(ReplayArgs),
    /// Make the keys of a cluster, and a list of its peers to fill in
    #[command(arg_required_else_help = true)]
    Keygen(KeygenArgs),
    /// Start something new
    #[command(subcommand)]
    New(New),
    /// Print a completion script for a shell
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
}

/// What every reader of scenarios takes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct Overriding {
    /// Set a parameter: `-p n=10` (an expression over the parameters)
    #[arg(short, long = "param", value_name = "NAME=VALUE")]
    pub params: Vec<String>,
    /// Set any field: `--set network.loss=0.2`, `--set 'faults[0].node=5'`
    #[arg(long, value_name = "PATH=RON")]
    pub set: Vec<String>,
    /// Leave out a fault, or another item of a list: `--without 'faults[1]'`; the others keep their numbers
    #[arg(long, value_name = "PATH")]
    pub without: Vec<String>,
    /// The seed, in place of the file's
    #[arg(long, value_name = "N", value_parser = whole_number::<u64>)]
    pub seed: Option<u64>,
    /// The variant to run, in place of the scenario itself
    #[arg(long, value_name = "NAME", conflicts_with = "all_variants")]
    pub variant: Option<String>,
    /// Run the scenario and every variant
    #[arg(long)]
    pub all_variants: bool,
    /// Add an expectation: `--expect 'messages <= 20'`
    #[arg(long, value_name = "SENTENCE")]
    pub expect: Vec<String>,
    /// Judge a variant as if nothing were meant to break
    #[arg(long)]
    pub no_expect_violation: bool,
    /// How much to record
    #[arg(long, value_name = "LEVEL")]
    pub trace: Option<Level>,
}

/// How much to record of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Level {
    /// Nothing
    Off,
    /// Counts only
    Summary,
    /// Requests, messages, deliveries, faults and marks
    Messages,
    /// Timers and stable storage too
    Full,
}

impl Level {
    /// The name in a scenario.
    pub const fn word(self) -> &'static str {
        match self {
            Level::Off => "Off",
            Level::Summary => "Summary",
            Level::Messages => "Messages",
            Level::Full => "Full",
        }
    }
}

/// Reads a time, for `value_parser`.
pub fn time(text: &str) -> Result<Span, String> {
    text.parse::<Span>()
        .map_err(|error| format!("{error} (units: ns us ms s min h)"))
}

/// Reads a size.
pub fn size(text: &str) -> Result<u64, &'static str> {
    read_bytes(text).ok_or("a size is due, as 512MiB (units: B KiB MiB GiB TiB)")
}

/// Reads a whole number from 1 on.
pub fn above_zero(text: &str) -> Result<usize, &'static str> {
    whole_number(text).and_then(|number| (number > 0).then_some(number).ok_or("at least 1"))
}

/// Reads a whole number.
pub fn whole_number<N: FromStr>(text: &str) -> Result<N, &'static str> {
    text.parse().map_err(|_| "a whole number is due")
}
