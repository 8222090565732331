//! Stormglass as one dependency: what an author of protocols needs, and the whole command for them.
//!
//! ```no_run
//! // The shipped protocols; `.with::<MyProtocol>()` adds one.
//! stormglass::main(stormglass::shipped())
//! ```
//!
//! `stormglass new protocol NAME` writes such a program, with a small protocol, a scenario and a test. The modules of this crate
//! parse, call and print; what deserves a test of its own lives in the libraries below.

#![forbid(unsafe_code)]

mod args;
mod build;
mod bundle;
mod check;
mod compare;
mod diff;
mod exit;
mod explain;
mod export;
mod fields;
mod files;
mod folder_of_runs;
mod interrupt;
mod judge;
mod list;
mod merge;
mod new;
mod out;
mod over_time;
mod panics;
mod plan;
mod plot;
mod profile;
mod progress;
mod report;
mod run;
mod saved;
mod screen;
mod seeds;
mod selection;
mod shrink;
mod sweep;
mod table;
mod trace;
mod udp;
mod validate;
mod view;
mod write;

use std::fmt;
use std::path::Path;
use std::process::exit;
use std::thread;

use args::{Cli, Command};
use clap::{CommandFactory, Parser};
use exit::Exit;
use out::Out;
use ron::Options;
use ron::extensions::Extensions;
use ron::ser::PrettyConfig;

pub use {protocols, scenarios, serde, sim_core};

pub use macros::payload;
pub use scenarios::registry::Registry;
pub use scenarios::testing;
#[cfg(feature = "shipped")]
pub use shipped::shipped;

/// What a file with a protocol and its recipe imports.
pub mod prelude {
    pub use crate::payload;
    pub use scenarios::family::{Family, Judge, Observer};
    pub use scenarios::format::{About, Cost, Fields, Mark, Messages, Resilience};
    pub use scenarios::format::{
        built, flag, law, list, node, nodes, number, one_named, one_of, probability, signed,
        signed_time, size, structure, text, time, time_above_zero, whole,
    };
    pub use scenarios::recipe::Recipe;
    pub use scenarios::registry::Registry;
    pub use serde::{Deserialize, Serialize};
    pub use sim_core::kernel::prelude::*;
    pub use sim_core::kernel::text::Text;
}

/// What a file with properties, metrics or invariants imports besides.
pub mod property {
    pub use sim_core::kernel::distribution::Distribution;
    pub use sim_core::kernel::invariant::{Invariant, Process};
    pub use sim_core::kernel::property::{
        Adapted, Disruptions, End, Fact, FailurePattern, Fate, Finding, Kind, Measure, Metric,
        Moment, Obligation, Obligations, Property, Quantity, Settlement, Violation,
    };
    pub use sim_core::kernel::time::SimTime;
}

/// Writes a value as RON, in one line: `Give(3)`. This is the `Display` of a [`payload`] that has none of its own.
///
/// # Errors
/// If the value cannot be written so, or `f` fails.
#[doc(hidden)]
pub fn in_ron(value: &impl serde::Serialize, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let line = PrettyConfig::new().depth_limit(0).struct_names(true);
    let options = Options::default().with_default_extension(Extensions::UNWRAP_NEWTYPES);
    let text = options
        .to_string_pretty(value, line)
        .map_err(|_| fmt::Error)?;
    f.write_str(&text)
}

/// The whole command for the protocols of `registry`: it reads the arguments of the program, and ends it with an exit code.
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
    let cli = Cli::try_parse().unwrap_or_else(|error| args::refuse(error));
    let out = Out::new(cli.color, cli.quiet);
    let code = panics::guarded(out, || command(out, registry, &cli.command));
    exit(code.code())
}

/// Returns the runs whose stored report or trace a command presents, each with its runs directory.
fn stored_runs(command: &Command) -> Vec<(&Path, &str)> {
    let (root, runs): (&Path, Vec<&str>) = match command {
        Command::Show(args) => (&args.out, vec![&args.run]),
        Command::Trace(args) => (&args.out, vec![&args.run]),
        Command::Export(args) => (&args.runs, vec![&args.run]),
        Command::Diff(args) => (&args.out, vec![&args.first, &args.second]),
        Command::View(args) => (&args.runs, args.run.iter().map(String::as_str).collect()),
        Command::Explain(args) => {
            let run = args
                .what
                .rsplit_once('#')
                .map_or(&*args.what, |(run, _)| run);
            (&args.out, vec![run])
        }
        _ => return Vec::new(),
    };
    runs.into_iter().map(|run| (root, run)).collect()
}

fn command(out: Out, registry: &Registry, command: &Command) -> Exit {
    for (root, run) in stored_runs(command) {
        bundle::verify(out, registry, root, run);
    }
    match command {
        Command::Run(args) => run::run(out, registry, args),
        Command::Check(args) => check::check(out, registry, args),
        Command::Shrink(args) => shrink::shrink(out, registry, args),
        Command::Sweep(args) => sweep::sweep(out, registry, args),
        Command::Merge(args) => merge::merge(out, args),
        Command::Compare(args) => compare::compare(out, registry, args),
        Command::Plot(args) => plot::plot(out, registry, args),
        Command::Report(args) => report::report(out, registry, args),
        Command::Validate(args) => validate::validate(out, registry, args),
        Command::List(args) => list::list(out, registry, args),
        Command::Explain(args) => explain::explain(out, registry, args),
        Command::Show(args) => saved::show(out, args),
        Command::Judge(args) => judge::judge(out, args),
        Command::View(args) => view::view(out, registry, args),
        Command::Diff(args) => diff::diff(out, registry, args),
        Command::Bundle(args) => bundle::bundle(out, registry, args),
        Command::Export(args) => export::export(out.exiting_on_closed_pipe(), registry, args),
        Command::Trace(args) => trace::trace(out.exiting_on_closed_pipe(), args),
        Command::Udp(command) => udp::udp(out, registry, command),
        Command::Replay(args) => udp::replay(out, registry, args),
        Command::Keygen(args) => udp::keygen(out, args),
        Command::New(what) => new::new(out, registry, what),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(*shell, &mut Cli::command(), "stormglass", &mut script);
            out.answer(String::from_utf8_lossy(&script));
            Exit::Held
        }
    }
}
