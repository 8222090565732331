//! Stormglass as a single dependency: the API for protocol authors, and the command-line interface.
//!
//! ```no_run
//! // The built-in protocols. Add a custom one with `.with::<MyProtocol>()`.
//! stormglass::main(stormglass::builtin_registry())
//! ```
//!
//! `stormglass new protocol NAME` generates such a program, with a small protocol, a scenario and a test. This crate
//! only parses arguments and prints results; the logic is in the other crates.

#![forbid(unsafe_code)]

mod args;
mod build_id;
mod commands;
mod error;
mod event_filter;
mod exit;
mod files;
mod interrupt;
mod output;
mod panics;
mod plan;
mod profile;

use std::fmt;
use std::path::Path;
use std::process::exit;
use std::thread;

use args::{Cli, Command};
use clap::{CommandFactory, Parser};
use error::Error;
use exit::Exit;
use output::console::Console;
use ron::Options;
use ron::extensions::Extensions;
use ron::ser::PrettyConfig;

pub use viz::export;
pub use {protocols, scenarios, serde, sim_core};

#[cfg(feature = "builtin")]
pub use builtin::builtin_registry;
#[doc(hidden)]
pub use derive_more;
pub use macros::stormglass_payload as payload;
pub use scenarios::registry::Registry;
pub use scenarios::testing;

/// Imports for a module that implements a protocol and its specification.
pub mod prelude {
    pub use crate::payload;
    #[doc(hidden)] // The code that `#[display(..)]` generates needs this name in scope.
    pub use derive_more;
    pub use scenarios::format::{
        FaultTolerance, Fields, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo,
    };
    pub use scenarios::format::{
        constructor, delay_distribution, flag, integer, list, node, nodes, number, one_of,
        one_of_named, positive_time, probability, signed_integer, signed_time, size, structure,
        text, time,
    };
    pub use scenarios::port_spec::{MetricSpec, PortSpec, PropertySpec};
    pub use scenarios::protocol_spec::ProtocolSpec;
    pub use scenarios::registry::Registry;
    pub use serde::{Deserialize, Serialize};
    pub use sim_core::kernel::prelude::*;
    pub use sim_core::kernel::text::Text;
}

/// Additional imports for a module that implements properties, metrics or invariants.
pub mod property {
    pub use sim_core::kernel::histogram::Histogram;
    pub use sim_core::kernel::invariant::{Invariant, NodeView};
    pub use sim_core::kernel::property::{
        Adapted, CheckResult, Checker, Context, Disruptions, Exempt, FailurePattern, Ignored,
        MeasuredValue, Measurement, Metric, Moment, Obligation, ObligationStatus,
        ObligationSummary, Obligations, Observation, Property, PropertyKind, RunEnd, Stopwatch,
        Violation, always, leads_to,
    };
    pub use sim_core::kernel::time::SimTime;
}

/// Formats a value as one line of RON, such as `Give(3)`. This is the default `Display` of a [`payload`].
///
/// # Errors
/// Fails if the value cannot be serialized or the formatter fails.
#[doc(hidden)]
pub fn in_ron(value: &impl serde::Serialize, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let line = PrettyConfig::new().depth_limit(0).struct_names(true);
    let options = Options::default().with_default_extension(Extensions::UNWRAP_NEWTYPES);
    let text = options
        .to_string_pretty(value, line)
        .map_err(|_| fmt::Error)?;
    f.write_str(&text)
}

/// Runs the command-line interface with the protocols of `registry`, then exits the process.
pub fn main(registry: &Registry) -> ! {
    if cfg!(windows) {
        // The main thread has 1 MiB of stack on Windows, and 8 MiB on Linux and macOS.
        thread::scope(|scope| {
            let builder = thread::Builder::new().stack_size(8 << 20);
            // If no thread can be started, the main thread runs the command.
            let _ = builder.spawn_scoped(scope, || parse_and_run(registry));
        });
    }
    parse_and_run(registry)
}

fn parse_and_run(registry: &Registry) -> ! {
    let cli = Cli::try_parse().unwrap_or_else(|error| args::exit_with_error(error));
    let out = Console::new(cli.color, cli.quiet);
    let code = panics::catch_internal_errors(out, || {
        run_command(out, registry, &cli.command).unwrap_or_else(|error| out.report(error))
    });
    exit(code.code())
}

/// Returns the saved runs that a command reads, as pairs of `--runs-dir` and run name.
fn stored_runs(command: &Command) -> Vec<(&Path, &str)> {
    let (root, runs): (&Path, Vec<&str>) = match command {
        Command::Show(args) => (&args.runs_dir, vec![&args.run]),
        Command::Trace(args) => (&args.runs_dir, vec![&args.run]),
        Command::Export(args) => (&args.runs, vec![&args.run]),
        Command::Diff(args) => (&args.runs_dir, vec![&args.first, &args.second]),
        Command::View(args) => (&args.runs, args.run.iter().map(String::as_str).collect()),
        Command::Explain(args) => {
            let run = args
                .query
                .rsplit_once('#')
                .map_or(&*args.query, |(run, _)| run);
            (&args.runs_dir, vec![run])
        }
        _ => return Vec::new(),
    };
    runs.into_iter().map(|run| (root, run)).collect()
}

fn run_command(out: Console, registry: &Registry, command: &Command) -> Result<Exit, Error> {
    for (root, run) in stored_runs(command) {
        commands::bundle::verify_bundle(out, registry, root, run);
    }
    match command {
        Command::Run(args) => commands::run::run(out, registry, args),
        Command::Check(args) => commands::check::check(out, registry, args),
        Command::Shrink(args) => commands::shrink::shrink(out, registry, args),
        Command::Sweep(args) => commands::sweep::sweep(out, registry, args),
        Command::Merge(args) => commands::merge::merge(out, args),
        Command::Compare(args) => commands::compare::compare(out, registry, args),
        Command::Plot(args) => commands::plot::plot(out, registry, args),
        Command::Report(args) => commands::report::report(out, registry, args),
        Command::Validate(args) => commands::validate::validate(out, registry, args),
        Command::List(args) => commands::list::list(out, registry, args),
        Command::Explain(args) => commands::explain::explain(out, registry, args),
        Command::Show(args) => commands::show::show(out, args),
        Command::CheckHistory(args) => commands::check_history::check_history(out, args),
        Command::View(args) => commands::view::view(out, registry, args),
        Command::Diff(args) => commands::diff::diff(out, registry, args),
        Command::Bundle(args) => commands::bundle::bundle(out, registry, args),
        Command::Export(args) => {
            commands::export::export(out.exiting_on_closed_pipe(), registry, args)
        }
        Command::Trace(args) => commands::trace::trace(out.exiting_on_closed_pipe(), args),
        Command::Udp(command) => commands::udp::udp(out, registry, command),
        Command::Replay(args) => commands::udp::replay(out, registry, args),
        Command::Keygen(args) => commands::udp::keygen(out, args),
        Command::New(kind) => commands::new::new(out, registry, kind),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(*shell, &mut Cli::command(), "stormglass", &mut script);
            out.print(String::from_utf8_lossy(&script));
            Ok(Exit::Success)
        }
    }
}
