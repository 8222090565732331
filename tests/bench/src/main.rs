//! Benchmarks Stormglass against bare event loops and other simulators, with interleaved runs of
//! the same workloads.
//!
//! Each measurement runs in a separate process, which isolates its CPU time and peak memory.
//! Compare ratios, not absolute values: background load affects all measurements of a round about
//! equally.

mod acked;
mod bare;
mod calls;
#[cfg(feature = "peers")]
mod exploration;
mod measure;
#[cfg(feature = "peers")]
mod peers;
mod random;
mod report;
mod stormglass;
mod subject;
mod wheel;
mod workload;

use std::error::Error;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

use clap::{Parser, Subcommand};

use measure::Sample;
use report::Results;
use subject::Subject;
use workload::{ALL, Load, Workload};

/// Runs seven workloads on Stormglass, a bare event loop and other simulators.
#[derive(Parser)]
struct Arguments {
    /// Number of rounds. The tables show medians.
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Use small sizes and skip the largest workloads.
    #[arg(long)]
    quick: bool,
    /// Run only workloads with this name prefix (W2 also matches W2-1e6). Can be repeated.
    #[arg(long)]
    only: Vec<String>,
    /// Run only implementations with this name prefix. Can be repeated.
    #[arg(long)]
    subject: Vec<String>,
    /// Write all samples to this file as JSON.
    #[arg(long)]
    json: Option<PathBuf>,
    /// Write an SVG chart of the medians to this file.
    #[arg(long)]
    svg: Option<PathBuf>,
    #[command(subcommand)]
    child: Option<Child>,
}

#[derive(Subcommand)]
enum Child {
    /// Take one measurement and print it as JSON. The parent process runs this command for every
    /// sample.
    #[command(hide = true)]
    Child {
        subject: Subject,
        /// Workload parameters as JSON.
        load: String,
    },
    /// Compare the exhaustive explorer with stateright.
    #[cfg(feature = "peers")]
    Explore,
    /// Run a Python process on anysystem, for `python/compare.py`.
    #[cfg(feature = "peers")]
    #[command(hide = true)]
    PythonPeer { file: String, class: String, runs: u64, multicasts: u32 },
    /// Explore one model and print the measurement as JSON.
    #[cfg(feature = "peers")]
    #[command(hide = true)]
    ExploreChild { explorer: exploration::Explorer, model: usize },
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let result = match &arguments.child {
        Some(Child::Child { subject, load }) => child(*subject, load),
        #[cfg(feature = "peers")]
        Some(Child::Explore) => exploration::compare(),
        #[cfg(feature = "peers")]
        Some(Child::ExploreChild { explorer, model }) => {
            print_sample(&exploration::child(*explorer, *model))
        }
        #[cfg(feature = "peers")]
        Some(Child::PythonPeer { file, class, runs, multicasts }) => {
            peers::anysystem::search_python(file, class, *runs, *multicasts);
            Ok(())
        }
        None => parent(&arguments),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn child(subject: Subject, load: &str) -> Result<(), Box<dyn Error>> {
    print_sample(&subject.run(serde_json::from_str(load)?))
}

fn print_sample(sample: &Sample) -> Result<(), Box<dyn Error>> {
    println!("{}", serde_json::to_string(sample)?);
    Ok(())
}

fn parent(arguments: &Arguments) -> Result<(), Box<dyn Error>> {
    let plan = plan(arguments);
    let mut results = Results::default();
    for round in 0..arguments.rounds {
        for (workload, load, subjects) in &plan {
            for subject in subjects {
                eprint!(
                    "\r\x1b[Kround {} of {}: {} {}",
                    round + 1,
                    arguments.rounds,
                    workload.name,
                    subject.name()
                );
                results.add(workload, *load, *subject, spawn(*subject, *load)?);
            }
        }
    }
    eprint!("\r\x1b[K");
    print!("{}", results.tables());
    if let Some(path) = &arguments.json {
        std::fs::write(path, results.json()?)?;
    }
    if let Some(path) = &arguments.svg {
        std::fs::write(path, results.svg())?;
    }
    Ok(())
}

/// Returns the workloads and subjects of one round, in execution order.
fn plan(arguments: &Arguments) -> Vec<(Workload, Load, Vec<Subject>)> {
    let selected = |name: &str, prefixes: &[String]| {
        prefixes.is_empty() || prefixes.iter().any(|prefix| name.starts_with(prefix))
    };
    let load =
        |workload: &Workload| if arguments.quick { workload.quick } else { Some(workload.load) };
    let all = ALL.iter().filter(|w| selected(w.name, &arguments.only));
    all.filter_map(|workload| {
        let load = load(workload)?;
        let subjects = Subject::ALL.iter().copied();
        let subjects = subjects
            .filter(|subject| {
                selected(subject.name(), &arguments.subject) && subject.supports(load)
            })
            .collect();
        Some((*workload, load, subjects))
    })
    .collect()
}

/// Takes one measurement in a new process.
fn spawn(subject: Subject, load: Load) -> Result<Sample, Box<dyn Error>> {
    let output = Command::new(std::env::current_exe()?)
        .args(["child", subject.name(), &serde_json::to_string(&load)?])
        .output()?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        return Err(format!("{} on {load:?}: {}: {stderr}", subject.name(), output.status).into());
    }
    Ok(serde_json::from_slice(&output.stdout)?)
}
