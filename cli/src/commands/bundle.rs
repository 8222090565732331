//! `stormglass bundle`: packages a run as one file.

use std::path::PathBuf;

use clap::Args;
use scenarios::registry::Registry;
use scenarios::storage::bundle::{BundleManifest, pack};
use scenarios::storage::run_directory;
use sim_core::trace::MODEL_VERSION;

use crate::error::Error;
use crate::exit::Exit;
use crate::files;
use crate::output::console::Console;
use crate::output::write::write_file;
use crate::saved::directory::{containing_run_dir, default_file_stem, load_resolved_scenario};
use crate::shell::{program_name, shell_quote};

/// Arguments of `stormglass bundle`.
#[derive(Clone, Debug, Args)]
pub struct BundleArgs {
    /// A run directory, or `latest`
    #[arg(default_value = "latest")]
    pub run: String,
    /// Output file [default: named after the run, in the current directory]
    #[arg(short, long, value_name = "FILE.zip")]
    pub output: Option<PathBuf>,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Overwrite a file that Stormglass did not create
    #[arg(long)]
    pub force: bool,
}

/// Writes a run and its input files to a bundle.
pub fn bundle(out: Console, registry: &Registry, args: &BundleArgs) -> Result<Exit, Error> {
    let (_, path) =
        run_directory::read(&args.runs, &args.run, run_directory::RESULT).map_err(Error::read)?;
    let dir = containing_run_dir(&args.runs, &path);
    let output = args
        .output
        .clone()
        .unwrap_or_else(|| format!("{}.zip", default_file_stem(&args.runs, &dir)).into());
    if output
        .extension()
        .is_none_or(|extension| extension != "zip")
    {
        let error = format!(
            "{}: a bundle's file name must end in `.zip`",
            output.display()
        );
        return Err(Error::usage(error));
    }
    let path = dir.join(run_directory::RESOLVED);
    let scenario =
        load_resolved_scenario(registry, &path).ok_or_else(|| files::unreadable_scenario(&path))?;
    let name = output.file_name().unwrap_or_default().to_string_lossy();
    let reproduce = format!("{} run {}", program_name(), shell_quote(&name));
    let versions = BundleManifest {
        program: env!("CARGO_PKG_VERSION").to_owned(),
        model: MODEL_VERSION,
    };
    let archive = pack(
        &dir,
        &scenario,
        &files::library_sources(registry),
        &reproduce,
        &versions,
    );
    write_file(out, &output, &archive.map_err(Error::read)?, args.force)?;
    Ok(Exit::Success)
}
