//! Parses the command line and dispatches it to a subcommand.

mod named_results;

use std::path::Path;
use std::process::exit;
use std::sync::LazyLock;

use crate::saved::search::SearchResults;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use engine::trace::MODEL_VERSION;
use registry::Registry;

use crate::commands;
use crate::commands::check::CheckArgs;
use crate::commands::check_history::CheckHistoryArgs;
use crate::commands::diff::DiffArgs;
use crate::commands::explain::ExplainArgs;
use crate::commands::explore::ExploreArgs;
use crate::commands::export::ExportArgs;
use crate::commands::list::ListArgs;
#[cfg(feature = "programs")]
use crate::commands::maelstrom::MaelstromArgs;
use crate::signals;
use format::Trust;

use crate::commands::merge::MergeArgs;
use crate::commands::new::NewCommand;
use crate::commands::plot::PlotArgs;
use crate::commands::run::RunArgs;
use crate::commands::script::ScriptArgs;
use crate::commands::sweep::SweepArgs;
use crate::commands::trace::TraceArgs;
use crate::commands::udp::UdpCommand;
use crate::commands::validate::ValidateArgs;
use crate::commands::view::ViewArgs;
use crate::output::ci::TestCase;
use crate::panics;
use crate::saved::bundle::verify_bundle;
use frontend::console::{ColorChoice, Console};
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::interrupt;
use named_results::run_named_scenarios;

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
  0  all assertions held            5  panic or exception
  1  an assertion was violated      6  nondeterminism
  2  invalid usage or scenario     70  internal error
  3  inconclusive                  74  I/O error
  4  nothing to run               130  interrupted (143 for SIGTERM)

To get started, run `stormglass new scenario NAME` and then `stormglass run NAME.ron`.")]
struct Cli {
    /// Subcommand
    #[command(subcommand)]
    command: Command,
    /// When to use colors: auto (on a terminal, unless `NO_COLOR` is set), always, never
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    #[arg(
        hide_possible_values = true,
        hide_default_value = true,
        hide_short_help = true,
        display_order = 900
    )]
    color: ColorChoice,
    /// Suppress notes and progress on standard error
    #[arg(short, long, global = true, display_order = 901)]
    quiet: bool,
    /// Allow a saved run, a recording or a bundle to start its program
    #[arg(long, global = true, display_order = 902)]
    allow_programs: bool,
    /// Format a failure as the message of a test, for the Python package
    #[arg(long, global = true, hide = true)]
    for_test: bool,
}

/// The sections of `--help`, with their subcommands.
const COMMAND_GROUPS: [(&str, &[&str]); 4] = [
    ("Main commands", &["new", "run", "sweep", "udp"]),
    (
        "Find failures",
        &[
            "check",
            "explore",
            #[cfg(feature = "programs")]
            "maelstrom",
            "check-history",
        ],
    ),
    ("Inspect results", &["explain", "view", "trace", "diff", "plot", "export", "merge"]),
    ("Other commands", &["list", "validate", "lsp", "completions"]),
];

/// Returns the command line with grouped subcommands in its help. clap itself can list them only
/// under one heading.
fn command() -> clap::Command {
    let command = Cli::command();
    let heading = command.get_styles().get_header();
    let literal = command.get_styles().get_literal();
    let mut groups = String::new();
    for (title, names) in COMMAND_GROUPS {
        groups += &format!("{heading}{title}:{heading:#}\n");
        for name in names {
            let about = command.find_subcommand(name).and_then(clap::Command::get_about);
            let about = about.expect("each grouped subcommand should exist");
            groups += &format!("  {literal}{name:13}{literal:#}  {about}\n");
        }
        groups.push('\n');
    }
    let template = format!(
        "{{about}}\n\n\
         {{usage-heading}} {{usage}}\n\n\
         {groups}{heading}Options:{heading:#}\n\
         {{options}}{{after-help}}"
    );
    let mut command = command.help_template(template);
    for (name, common) in COMMON_OPTIONS {
        let shorten = |argument: clap::Arg| {
            let is_common =
                argument.is_positional() || common.contains(&argument.get_id().as_str());
            argument.hide_short_help(!is_common)
        };
        command = command.mut_subcommand(name, |it| it.mut_args(shorten));
    }
    command
}

/// The options that `-h` shows, for the subcommands with many. `--help` shows all.
const COMMON_OPTIONS: [(&str, &[&str]); 3] = [
    ("run", &["params", "set", "seed", "variant", "all_variants", "measure", "snapshot", "json"]),
    (
        "check",
        &["params", "set", "variant", "vary", "seeds", "long", "keep_going", "chaos", "json"],
    ),
    ("sweep", &["sweep", "seeds", "plot", "y", "params", "set", "variant", "all_variants", "json"]),
];

/// Subcommand names that users may try by mistake, each with a hint about the correct command.
const COMMAND_HINTS: &[(&str, &str)] = &[
    ("show", "`stormglass explain latest` prints the report of a saved run"),
    ("shrink", "`stormglass check --shrink RUN` shrinks the failure of a saved run"),
    ("bundle", "`stormglass export RUN --to bundle` packages a run as one file"),
    ("keygen", "use `stormglass udp keygen DIR -n COUNT`"),
    (
        "replay",
        "`stormglass udp replay RUN` replays a UDP run, and `stormglass run FILE --seed N` repeats \
         a simulation",
    ),
    ("compare", "`stormglass sweep A.ron B.ron --plot compare.svg` compares scenarios"),
    ("report", "`stormglass view` writes the report of a sweep or of a directory of runs"),
    ("fuzz", "`stormglass check FILE` searches for failures"),
    (
        "search",
        "`stormglass check FILE` searches for failures, and `stormglass explain WORD` searches the \
         reference",
    ),
    ("snapshot", "`stormglass run FILE --snapshot`, or `--update-snapshots`"),
    ("bench", "`stormglass sweep FILE -s n=4,8,16`"),
    ("visualize", "`stormglass view` shows a run, and `stormglass plot` plots a sweep"),
    (
        "test",
        "`stormglass run FILE` runs a scenario once, and `stormglass check FILE` searches for \
         failures",
    ),
    ("simulate", "`stormglass run FILE`"),
    (
        "why",
        "`stormglass explain latest` explains the latest run, and `stormglass explain latest#9` \
         explains one event",
    ),
    ("open", "`stormglass view --open`"),
    (
        "draw",
        "`stormglass view` shows a run in the trace viewer, and `stormglass plot` plots the \
         results of sweeps",
    ),
    ("log", "`stormglass trace`"),
    (
        "serve",
        "`stormglass udp run FILE` runs a scenario over real sockets, and `stormglass udp node` \
         runs one node",
    ),
    ("playground", "`stormglass view --live` serves the playground"),
    ("fmt", "scenario files have no formatter; `stormglass validate FILE` checks one"),
    ("deploy", "`stormglass udp node`"),
    ("lint", "`stormglass validate FILE`"),
    ("init", "`stormglass new scenario NAME`, or `stormglass new protocol NAME`"),
    ("create", "`stormglass new scenario NAME`, or `stormglass new protocol NAME`"),
];

/// Flags that users may try by mistake, each with a hint about the correct usage.
const FLAG_HINTS: &[(&str, &str, &str)] = &[
    (
        "sweep",
        "--output",
        "`--plot FILE` saves a chart, and `--runs-dir DIR` sets the directory of the results",
    ),
    ("run", "--udp", "`stormglass udp run FILE` runs a scenario over UDP"),
    ("run", "--format", "`--json` prints the result as JSON"),
    ("run", "--verbose", "`stormglass trace FILE` runs a scenario and prints every event"),
    ("run", "-v", "`stormglass trace FILE` runs a scenario and prints every event"),
    ("run", "--until", "`--set stop.at=5s` sets the end of the run"),
    ("run", "--watch", "`stormglass view --live FILE` reruns a scenario whenever its file changes"),
    (
        "sweep",
        "--n",
        "`-s nodes=4,8,16` varies the number of nodes, and `-s NAME=..` varies a parameter",
    ),
    ("check", "--iterations", "`--seeds N` sets the number of runs"),
    ("run", "--chaos", "`stormglass check FILE` searches with random faults"),
    ("run", "--seeds", "`stormglass check FILE --chaos none --seeds N` tries many seeds"),
    ("check", "--runs", "`--seeds N` sets the number of runs"),
    ("sweep", "--runs", "`--seeds N` sets the number of runs per point"),
    ("sweep", "--metric", "`--measure METRIC` adds a metric, and `-y METRIC` plots it"),
    (
        "run",
        "-s",
        "`run` has no `-s`; `-p n=5` sets a parameter, `--set PATH=VALUE` sets a field, and \
         `stormglass sweep FILE -s n=4,8` runs several values",
    ),
    (
        "trace",
        "--format",
        "`trace` prints text; use `stormglass export RUN --to jsonl` (or csv, mermaid, ..) for \
         machine-readable output",
    ),
    (
        "plot",
        "--causes-of",
        "`stormglass export RUN --to svg --causes-of 9` draws the causal history of an event",
    ),
    (
        "view",
        "--to",
        "`view` writes HTML; use `stormglass export RUN --to svg` (or png, mermaid, ..) for other \
         formats",
    ),
];

/// Prints a usage error, with a hint if there is one, and exits.
fn exit_with_error(mut error: clap::Error, registry: &Registry) -> ! {
    let command = match error.get(ContextKind::InvalidSubcommand) {
        Some(ContextValue::String(command)) => command.as_str(),
        _ => "",
    };
    let invoked = invoked_command();
    let text = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => text.as_str(),
        _ => "",
    };
    let flag = text(ContextKind::InvalidArg);
    let value = text(ContextKind::InvalidValue);
    let matches_flag = |(command, mistaken_flag, _): &&(&str, &str, &str)| {
        invoked.get_name() == *command && flag == *mistaken_flag
    };
    if let Some((.., hint)) = FLAG_HINTS.iter().find(matches_flag) {
        exit_with_message(hint);
    }
    if flag.starts_with("--trace <") && value.contains(['.', '/']) {
        exit_with_message(
            "`--trace` takes a level; every run is saved, and `stormglass export --to jsonl -o \
             FILE` writes its trace",
        );
    }
    if flag.starts_with("--to") {
        match value {
            "html" => exit_with_message("`stormglass view RUN` writes the HTML trace viewer"),
            "text" | "txt" => exit_with_message("`stormglass trace RUN` prints a run as text"),
            "zip" => {
                exit_with_message("`stormglass export RUN --to bundle` writes a run into one file")
            }
            _ => (),
        }
    }
    if let Some((_, hint)) = COMMAND_HINTS.iter().find(|(name, _)| *name == command) {
        exit_with_message(&format!("unknown command `{command}`: {hint}"));
    }
    if frontend::files::is_scenario(registry, command) {
        exit_with_message(&format!(
            "unknown command `{command}`: `stormglass run {}` runs this scenario",
            frontend::shell::shell_quote(command)
        ));
    }
    if Cli::try_parse_from(["stormglass", "list", command]).is_ok() {
        exit_with_message(&format!("unknown command `{command}`: use `stormglass list {command}`"));
    }
    if error.kind() == ErrorKind::UnknownArgument && flag.starts_with("--") {
        let takes_scenario = ["run", "check", "sweep", "explore"].contains(&invoked.get_name());
        if let Some(path) = scenario_field(&flag[2..], registry)
            && takes_scenario
        {
            exit_with_message(&format!(
                "unknown option `{flag}`: if the scenario has a parameter for `{path}`, use `-p \
                 NAME=VALUE`; otherwise use `--set {path}=VALUE`"
            ));
        }
    }
    if !matches!(error.kind(), ErrorKind::InvalidSubcommand | ErrorKind::UnknownArgument) {
        error.exit();
    }
    // Clap suggests passing an unknown option as a value, which is rarely the intended fix.
    error.remove(ContextKind::Suggested);
    if !is_typo(&error) {
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::SuggestedSubcommand);
        let template = match error.kind() {
            ErrorKind::InvalidSubcommand => {
                "{usage-heading} {usage}\n\nCommands:\n{subcommands}{after-help}"
            }
            _ => "{usage-heading} {usage}",
        };
        let help = invoked.help_template(template).render_help();
        let help = help.ansi().to_string().trim_end().to_owned().into();
        error.insert(ContextKind::Usage, ContextValue::StyledStr(help));
    }
    error.exit()
}

/// Returns the innermost subcommand that the arguments of the process name.
fn invoked_command() -> clap::Command {
    let mut command = Cli::command();
    command.build();
    for argument in std::env::args_os().skip(1) {
        if let Some(subcommand) = command.find_subcommand(argument) {
            command = subcommand.clone();
        }
    }
    command
}

/// Returns whether clap suggests a name that is almost the unknown one. It also suggests unrelated
/// names.
fn is_typo(error: &clap::Error) -> bool {
    let text = |kinds: [ContextKind; 2]| {
        let value = kinds.into_iter().find_map(|kind| error.get(kind))?;
        Some(value.to_string().replace('-', ""))
    };
    let unknown = text([ContextKind::InvalidArg, ContextKind::InvalidSubcommand]);
    let suggested = text([ContextKind::SuggestedArg, ContextKind::SuggestedSubcommand]);
    unknown.zip(suggested).is_some_and(|(unknown, suggested)| {
        suggested.contains(&unknown)
            || strsim::damerau_levenshtein(&unknown, &suggested) <= 1 + unknown.len() / 6
    })
}

/// Returns the path of the scenario's field or network setting with this name.
fn scenario_field(name: &str, registry: &Registry) -> Option<String> {
    let fields = format::describe(registry.entries());
    let paths = [name.to_owned(), format!("{name}s"), format!("network.{name}")];
    paths.into_iter().find(|path| fields.iter().any(|it| it.path == format!("scenario.{path}")))
}

fn exit_with_message(message: &str) -> ! {
    let out = Console::new(ColorChoice::Auto, false);
    exit(out.report(Error::usage(message)).code())
}

/// Returns the program version and the model version. Builds with the same model version produce
/// identical runs.
pub fn version() -> &'static str {
    static VERSION: LazyLock<String> =
        LazyLock::new(|| format!("{} (model version {MODEL_VERSION})", env!("CARGO_PKG_VERSION")));
    &VERSION
}

/// The subcommands.
#[derive(Debug, Subcommand)]
enum Command {
    /// Run scenarios, check their assertions and snapshots, and explain any violation
    #[command(
        arg_required_else_help = true,
        after_help = "\
See also:
  stormglass udp run    runs the scenario over real sockets
  stormglass sweep      varies a parameter and plots the results
  stormglass trace      prints the events of a run, and `stormglass export` writes them to a file"
    )]
    Run(RunArgs),
    /// Search many seeds and random faults for a failure, and shrink it
    #[command(arg_required_else_help = true)]
    Check(CheckArgs),
    /// Check every order of messages, timers and faults in a small scenario, within bounds
    #[command(arg_required_else_help = true)]
    Explore(ExploreArgs),
    /// Test a program that speaks Maelstrom's protocol, in any language, in virtual time
    #[command(arg_required_else_help = true)]
    #[cfg(feature = "programs")]
    Maelstrom(MaelstromArgs),
    /// Vary parameters, and compare and plot metrics such as message complexity
    #[command(arg_required_else_help = true)]
    Sweep(SweepArgs),
    /// Merge the shards of a sweep or a search
    #[command(arg_required_else_help = true)]
    Merge(MergeArgs),
    /// Plot the message complexity of a scenario, a saved sweep, or the metrics of a run
    #[command(arg_required_else_help = true)]
    Plot(PlotArgs),
    /// Validate scenario files without running them
    #[command(arg_required_else_help = true)]
    Validate(ValidateArgs),
    /// Run a language server for scenario files on standard input and output
    Lsp,
    /// List the available protocols, properties, faults, metrics and scenarios
    #[command(
        arg_required_else_help = true,
        after_help = "`stormglass explain PROTOCOL` lists the settings, operations and properties \
            of one protocol."
    )]
    List(ListArgs),
    /// Explain a run, an event or an error code, or search the reference
    #[command(arg_required_else_help = true)]
    Explain(ExplainArgs),
    /// Check a recorded operation history (Jepsen, Porcupine) for linearizability or isolation
    #[command(arg_required_else_help = true)]
    #[command(name = "check-history")]
    CheckHistory(CheckHistoryArgs),
    /// Show a scenario, a run or a sweep in a browser, or serve the playground
    View(ViewArgs),
    /// Find the first event at which two runs diverge
    #[command(arg_required_else_help = true)]
    Diff(DiffArgs),
    /// Export a run as a bundle, image, diagram, timeline, packet capture or table
    #[command(arg_required_else_help = true)]
    Export(ExportArgs),
    /// Print the trace of a scenario or a saved run
    Trace(TraceArgs),
    /// Run the same protocols over real UDP sockets
    #[command(subcommand, arg_required_else_help = true)]
    Udp(UdpCommand),
    /// Create a scenario, a protocol crate or a Python node from a template
    #[command(subcommand)]
    New(NewCommand),
    /// Run a test that another process controls through standard input and output
    #[command(hide = true)]
    Script(ScriptArgs),
    /// Print a completion script for a shell
    Completions {
        /// Target shell
        shell: clap_complete::Shell,
    },
}

/// Parses the arguments of the process, runs the command and exits.
pub fn parse_and_run(registry: &Registry) -> ! {
    let cli = command().try_get_matches().and_then(|it| Cli::from_arg_matches(&it));
    let mut cli = cli.unwrap_or_else(|error| exit_with_error(error, registry));
    signals::install_handlers();
    let out = Console::new(cli.color, cli.quiet).for_test(cli.for_test);
    let received = if cli.allow_programs { Trust::NamedByUser } else { Trust::Received };
    let code = panics::catch_internal_errors(out, || {
        let result = run_named_scenarios(out, registry, received, &mut cli.command)
            .and_then(|trust| run_command(out, registry, trust, &cli.command));
        let written = write_missing_documents(out, &cli.command, result.as_ref().err());
        result.and_then(|exit| written.map(|()| exit)).unwrap_or_else(|error| out.report(error))
    });
    if let Some(handler) = kernel::interrupt::ABORTED_HANDLER.get() {
        out.eprintln(format_args!("note: {handler}"));
    }
    registry.clean_up();
    exit(interrupt::exit().unwrap_or(code).code())
}

/// Writes the documents of `--json` and `--junit` if the command ended without them, for example
/// after an error.
fn write_missing_documents(
    out: Console,
    command: &Command,
    error: Option<&Error>,
) -> Result<(), Error> {
    let (is_json, ci) = match command {
        Command::Run(args) => (args.runner.json, Some(&args.runner.ci)),

        Command::Check(args) => (args.json, Some(&args.ci)),
        Command::Merge(args) => (args.json, Some(&args.ci)),
        Command::Sweep(args) => (args.json, None),
        Command::Udp(UdpCommand::Run(args)) => (args.json, None),
        Command::Udp(UdpCommand::Collect(args)) => (args.json, None),
        _ => (false, None),
    };
    if is_json && !Console::has_printed() {
        if matches!(command, Command::Check(_)) {
            let verdict = error.map_or(Exit::NothingToRun, |it| it.exit);
            let message = error.map(|it| it.message.clone());
            out.print(SearchResults::without_search(verdict, message).to_json());
        } else {
            let mut document = run::report::Document::new(&[]);
            document.error = error.map(|it| it.message.as_str());
            out.print(document.to_json());
        }
    }
    let case = error.map(|it| TestCase::invalid(Path::new("stormglass"), None, it.message.clone()));
    ci.filter(|it| it.published.get().is_none())
        .map_or(Ok(()), |ci| ci.publish(out, case.as_slice()))
}

/// Returns the saved runs that a command reads, as pairs of `--runs-dir` and run name.
fn stored_runs(command: &Command) -> Vec<(&Path, &str)> {
    let (root, runs): (&Path, Vec<&str>) = match command {
        Command::Trace(args) => (&args.runs_dir, vec![&args.run]),
        Command::Export(args) => (&args.runs, vec![&args.run]),
        Command::Diff(args) => (&args.runs_dir, vec![&args.first, &args.second]),
        Command::View(args) if args.live.is_none() => {
            (&args.runs, args.run.iter().map(String::as_str).collect())
        }
        Command::Explore(args) => {
            (&args.runs_dir, args.event().into_iter().map(|(run, _)| run).collect())
        }
        Command::Explain(args) => {
            let run = args.query.rsplit_once('#').map_or(&*args.query, |(run, _)| run);
            (&args.runs_dir, vec![run])
        }
        _ => return Vec::new(),
    };
    runs.into_iter().map(|run| (root, run)).collect()
}

/// Runs a command. `received` is the trust in saved runs, sweeps, recordings and bundles.
fn run_command(
    out: Console,
    registry: &Registry,
    received: Trust,
    command: &Command,
) -> Result<Exit, Error> {
    for (root, run) in stored_runs(command) {
        verify_bundle(out, registry, received, root, run);
    }
    match command {
        Command::Run(args) => commands::run::run(out, registry, received, args),
        Command::Check(args) => commands::check::check(out, registry, received, args),
        Command::Explore(args) => commands::explore::explore(out, registry, received, args),
        #[cfg(feature = "programs")]
        Command::Maelstrom(args) => commands::maelstrom::maelstrom(out, registry, args),
        Command::Sweep(args) => commands::sweep::sweep(out, registry, received, args),
        Command::Merge(args) => commands::merge::merge(out, args),
        Command::Plot(args) => commands::plot::plot(out, registry, received, args),
        Command::Validate(args) => commands::validate::validate(out, registry, received, args),
        Command::Script(args) => commands::script::serve(registry, args),
        Command::Lsp => commands::lsp::serve(registry),
        Command::List(args) => commands::list::list(out, registry, args),
        Command::Explain(args) => commands::explain::explain(out, registry, args),
        Command::CheckHistory(args) => commands::check_history::check_history(out, registry, args),
        Command::View(args) => commands::view::view(out, registry, received, args),
        Command::Diff(args) => commands::diff::diff(out, registry, received, args),
        Command::Export(args) => {
            commands::export::export(out.exiting_on_closed_pipe(), registry, received, args)
        }
        Command::Trace(args) => {
            commands::trace::trace(out.exiting_on_closed_pipe(), registry, args)
        }
        Command::Udp(command) => commands::udp::udp(out, registry, received, command),
        Command::New(kind) => commands::new::new(out, registry, kind),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(*shell, &mut Cli::command(), "stormglass", &mut script);
            out.print(String::from_utf8_lossy(&script));
            Ok(Exit::Success)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_lists_every_command_once() {
        let mut listed: Vec<&str> =
            COMMAND_GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
        let cli = Cli::command();
        let mut all: Vec<&str> = cli
            .get_subcommands()
            .filter(|it| !it.is_hide_set())
            .map(clap::Command::get_name)
            .collect();
        listed.sort();
        all.sort();
        assert_eq!(listed, all);
        assert!(COMMAND_HINTS.iter().all(|(name, _)| !all.contains(name)));
    }
}
