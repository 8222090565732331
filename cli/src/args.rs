//! The subcommands, and the options that several of them share. Each subcommand defines its other options in its own
//! module.

use std::process::exit;
use std::str::FromStr;
use std::sync::LazyLock;

use clap::error::{ContextKind, ContextValue};
use clap::{Args, Parser, Subcommand, ValueEnum};
use scenarios::format::read_bytes;
use sim_core::kernel::time::SimDuration;
use sim_core::trace::MODEL_VERSION;

use crate::commands::bundle::BundleArgs;
use crate::commands::check::CheckArgs;
use crate::commands::check_history::CheckHistoryArgs;
use crate::commands::compare::CompareArgs;
use crate::commands::diff::DiffArgs;
use crate::commands::explain::ExplainArgs;
use crate::commands::export::ExportArgs;
use crate::commands::list::ListArgs;
use crate::commands::merge::MergeArgs;
use crate::commands::new::NewCommand;
use crate::commands::plot::PlotArgs;
use crate::commands::report::ReportArgs;
use crate::commands::run::RunArgs;
use crate::commands::show::ShowArgs;
use crate::commands::shrink::ShrinkArgs;
use crate::commands::sweep::SweepArgs;
use crate::commands::trace::TraceArgs;
use crate::commands::udp::{KeygenArgs, ReplayArgs, UdpCommand};
use crate::commands::validate::ValidateArgs;
use crate::commands::view::ViewArgs;
use crate::error::Error;
use crate::output::console::{ColorChoice, Console};

/// Deterministic simulation testing for distributed systems.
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
  0  all assertions held            5  a protocol panicked
  1  an assertion was violated      6  nondeterminism
  2  invalid usage or scenario     70  internal error
  3  inconclusive                  74  I/O error
  4  nothing to run               130  interrupted (143 for SIGTERM)

To get started, run `stormglass new scenario NAME` and then `stormglass run NAME.ron`.")]
pub struct Cli {
    /// Subcommand
    #[command(subcommand)]
    pub command: Command,
    /// When to use colors: auto (on a terminal, unless `NO_COLOR` is set), always, never
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    #[arg(
        hide_possible_values = true,
        hide_default_value = true,
        display_order = 900
    )]
    pub color: ColorChoice,
    /// Suppress notes and progress on standard error
    #[arg(short, long, global = true, display_order = 901)]
    pub quiet: bool,
}

/// Subcommand names that users may try by mistake, each with a hint about the correct command.
const COMMAND_HINTS: [(&str, &str); 12] = [
    ("judge", "use `stormglass check-history FILE`"),
    (
        "test",
        "`stormglass run FILE` runs a scenario once, and `stormglass check FILE` searches for failures",
    ),
    ("simulate", "`stormglass run FILE`"),
    (
        "why",
        "`stormglass explain latest` explains the latest run, and `stormglass explain latest#9` explains one event",
    ),
    ("open", "`stormglass view --open`"),
    (
        "draw",
        "`stormglass view` shows a run in the trace viewer, and `stormglass plot` plots the results of sweeps",
    ),
    ("log", "`stormglass trace`"),
    (
        "serve",
        "`stormglass udp run FILE` runs a scenario over real sockets, and `stormglass udp node` runs one node",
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

/// Flags that users may try by mistake, each with a hint about the correct usage.
const FLAG_HINTS: [(&str, &str, &str); 4] = [
    (
        "run",
        "-s",
        "`-p n=5` sets a parameter; `stormglass sweep FILE -s n=4,8` runs it with several values",
    ),
    (
        "trace",
        "--format",
        "`trace` prints text; use `stormglass export RUN --to jsonl` (or csv, mermaid, ..) for machine-readable output",
    ),
    (
        "plot",
        "--causes-of",
        "`stormglass export RUN --to svg --causes-of 9` draws the causal history of an event",
    ),
    (
        "view",
        "--to",
        "`view` writes HTML; use `stormglass export RUN --to svg` (or png, mermaid, ..) for other formats",
    ),
];

/// Prints a usage error, with a hint if there is one, and exits.
pub fn exit_with_error(error: clap::Error) -> ! {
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
    let matches_flag = |(command, mistaken_flag, _): &&(&str, &str, &str)| {
        usage.contains(&format!(" {command} ")) && flag == *mistaken_flag
    };
    if let Some((.., hint)) = FLAG_HINTS.iter().find(matches_flag) {
        exit_with_message(hint);
    }
    if flag.starts_with("--to") {
        match value {
            "html" => exit_with_message("`stormglass view RUN` writes the HTML trace viewer"),
            "text" | "txt" => exit_with_message("`stormglass trace RUN` prints a run as text"),
            "zip" => exit_with_message("`stormglass bundle RUN` writes a run into one file"),
            _ => (),
        }
    }
    let Some((_, hint)) = COMMAND_HINTS.iter().find(|(name, _)| *name == command) else {
        error.exit()
    };
    exit_with_message(&format!("unknown command `{command}`: {hint}"))
}

fn exit_with_message(message: &str) -> ! {
    let out = Console::new(ColorChoice::Auto, false);
    exit(out.report(Error::usage(message)).code())
}

/// Returns the program version and the model version. Builds with the same model version produce identical runs.
fn version() -> &'static str {
    static VERSION: LazyLock<String> = LazyLock::new(|| {
        format!(
            "{} (model version {MODEL_VERSION})",
            env!("CARGO_PKG_VERSION")
        )
    });
    &VERSION
}

/// The subcommands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run scenarios, check their assertions and explain any violation
    #[command(arg_required_else_help = true)]
    Run(RunArgs),
    /// Search for failures over many seeds and random faults, and shrink each failure
    #[command(arg_required_else_help = true)]
    Check(CheckArgs),
    /// Shrink a failing run to a minimal scenario that reproduces it
    Shrink(ShrinkArgs),
    /// Run a scenario over a parameter grid, and tabulate how its metrics grow
    #[command(arg_required_else_help = true)]
    Sweep(SweepArgs),
    /// Merge the shards of a sweep, and verify that they are complete and consistent
    #[command(arg_required_else_help = true)]
    Merge(MergeArgs),
    /// Sweep several scenarios with the same parameters and seeds, and plot them together
    #[command(arg_required_else_help = true)]
    Compare(CompareArgs),
    /// Plot sweep results as line charts, distributions or heat maps
    #[command(arg_required_else_help = true)]
    Plot(PlotArgs),
    /// Write an HTML report of sweep results or of a directory of runs
    #[command(arg_required_else_help = true)]
    Report(ReportArgs),
    /// Validate scenario files without running them
    #[command(arg_required_else_help = true)]
    Validate(ValidateArgs),
    /// List the available protocols, properties, faults, metrics and scenarios
    #[command(arg_required_else_help = true)]
    List(ListArgs),
    /// Explain a run, an event or an error code, or search the reference
    #[command(arg_required_else_help = true)]
    Explain(ExplainArgs),
    /// Print the report of a saved run, without explanations
    Show(ShowArgs),
    /// Check a recorded operation history (Jepsen, Porcupine) for linearizability
    #[command(arg_required_else_help = true)]
    #[command(name = "check-history")]
    CheckHistory(CheckHistoryArgs),
    /// Write an interactive HTML trace viewer for a run
    View(ViewArgs),
    /// Find the first event at which two runs diverge
    #[command(arg_required_else_help = true)]
    Diff(DiffArgs),
    /// Package a run as one file that `run`, `view`, `explain` and `replay` accept
    Bundle(BundleArgs),
    /// Export a run as an image, sequence diagram, timeline, packet capture or table
    #[command(arg_required_else_help = true)]
    Export(ExportArgs),
    /// Print the trace of a run
    Trace(TraceArgs),
    /// Run the same protocols over real UDP sockets
    #[command(subcommand, arg_required_else_help = true)]
    Udp(UdpCommand),
    /// Replay the recording of a UDP run, and verify that every output matches
    Replay(ReplayArgs),
    /// Generate keys and a peer list template for a cluster
    #[command(arg_required_else_help = true)]
    Keygen(KeygenArgs),
    /// Create a scenario or a protocol crate from a template
    #[command(subcommand)]
    New(NewCommand),
    /// Print a completion script for a shell
    Completions {
        /// Target shell
        shell: clap_complete::Shell,
    },
}

/// Command-line overrides of a scenario file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct OverrideArgs {
    /// Set a parameter to a value or an expression: `-p n=10`, `-p k=n-1`
    #[arg(short, long = "param", value_name = "NAME=VALUE")]
    pub params: Vec<String>,
    /// Set any field: `--set network.loss=0.2`, `--set 'faults[0].node=5'`
    #[arg(long, value_name = "PATH=RON")]
    pub set: Vec<String>,
    /// Remove a fault or another list item: `--without 'faults[1]'`. The other items keep their indexes.
    #[arg(long, value_name = "PATH")]
    pub without: Vec<String>,
    /// Override the seed
    #[arg(long, value_name = "N", value_parser = parse_integer::<u64>)]
    pub seed: Option<u64>,
    /// Run this variant instead of the base scenario
    #[arg(long, value_name = "NAME", conflicts_with = "all_variants")]
    pub variant: Option<String>,
    /// Run the scenario and every variant
    #[arg(long)]
    pub all_variants: bool,
    /// Add an assertion: `--expect 'messages <= 20'`
    #[arg(long, value_name = "ASSERTION")]
    pub expect: Vec<String>,
    /// Ignore `expect_violation`, so that expected violations fail the run
    #[arg(long)]
    pub no_expect_violation: bool,
    /// Level of detail of the trace
    #[arg(long, value_name = "LEVEL")]
    pub trace: Option<TraceLevelArg>,
}

/// Level of detail of a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum TraceLevelArg {
    /// No trace
    Off,
    /// Counters only
    Summary,
    /// Requests, messages, deliveries, faults and marks
    Messages,
    /// Everything in `messages`, plus timers and stable storage
    Full,
}

impl TraceLevelArg {
    /// Returns the keyword that scenario files use.
    pub const fn keyword(self) -> &'static str {
        match self {
            TraceLevelArg::Off => "Off",
            TraceLevelArg::Summary => "Summary",
            TraceLevelArg::Messages => "Messages",
            TraceLevelArg::Full => "Full",
        }
    }
}

/// Parses a duration argument.
pub fn parse_duration(text: &str) -> Result<SimDuration, String> {
    text.parse::<SimDuration>()
        .map_err(|error| format!("{error} (units: ns us ms s min h)"))
}

/// Parses a size argument.
pub fn parse_size(text: &str) -> Result<u64, &'static str> {
    read_bytes(text).ok_or("expected a size, such as 512MiB (units: B KiB MiB GiB TiB)")
}

/// Parses a positive integer.
pub fn parse_positive(text: &str) -> Result<usize, &'static str> {
    parse_integer(text)
        .and_then(|number| (number > 0).then_some(number).ok_or("must be at least 1"))
}

/// Parses an integer.
pub fn parse_integer<N: FromStr>(text: &str) -> Result<N, &'static str> {
    text.parse().map_err(|_| "expected an integer")
}
