//! `stormglass udp child`: the hidden command that `udp run --processes` starts for each node.

use std::io::{self, BufReader};
use std::path::PathBuf;

use clap::Args;
use cluster::{ScenarioFile, run_child};
use format::Trust;
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::interrupt;
use frontend::overrides::OverrideArgs;
use frontend::plan;
use registry::Registry;

use crate::signals;

/// Arguments that select the scenario. The parent sends everything else on standard input.
#[derive(Clone, Debug, Args)]
pub struct ChildArgs {
    /// Scenario file
    pub file: PathBuf,
    /// Scenario overrides
    #[command(flatten)]
    pub overrides: OverrideArgs,
    /// Directory for the recording
    #[arg(long = "output")]
    pub output_dir: PathBuf,
}

/// Runs one node under the control of the parent process. The parent reports the node's errors.
pub fn child(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ChildArgs,
) -> Result<Exit, Error> {
    let _orderly = signals::drain_nodes();
    let (sources, planned) = plan::plan_node(out, registry, received, &args.file, &args.overrides)?;
    let result = run_child(
        &planned.scenario,
        ScenarioFile { path: &planned.file, sources: &sources },
        &args.output_dir,
        &interrupt::REQUESTED,
        BufReader::new(io::stdin()),
        io::stdout(),
    );
    Ok(result.map_or(Exit::Io, |()| Exit::Success))
}
