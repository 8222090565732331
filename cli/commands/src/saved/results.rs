//! Reads the results of sweeps.

use std::path::{Path, PathBuf};

use frontend::console::Console;
use frontend::error::Error;
use run::storage::{OutputPath, run_directory};
use viz::results::Results;

use crate::build_id::is_this_build;
use crate::errors::results_error;

/// Returns the directory that an argument names, which can be the word `latest`.
pub fn results_dir(root: &Path, name: &str) -> PathBuf {
    match name {
        "latest" => run_directory::latest(root),
        path => path.into(),
    }
}

/// Returns the directory for the files that belong to the run or sweep `name`, which was read from
/// `dir`.
pub fn output_dir(root: &Path, name: &str, dir: &Path) -> OutputPath {
    match name {
        "latest" => run_directory::latest_output(root),
        _ => OutputPath::named(dir),
    }
}

/// Reads the results in the directory of a sweep, which any release may have written.
pub fn read_sweep_results(dir: &Path) -> Result<Results, Error> {
    let files = Results::read_files(dir).map_err(results_error)?;
    let [sweep, runs] = sweep::migrate_results(files)
        .map_err(|error| Error::usage(format!("{}: {error}", dir.join("sweep.json").display())))?;
    Results::parse(&sweep, &runs).map_err(results_error)
}

/// Reads sweep results. Results from another build are accepted with a note, so that users can
/// compare the results from before and after a code change.
pub fn read_results(out: Console, root: &Path, names: &[String]) -> Result<Vec<Results>, Error> {
    let read_sweep = |name: &String| {
        let dir = results_dir(root, name);
        if dir.is_file() {
            return Err(Error::usage(format!(
                "{name} is a file; expected a scenario or the result directory of a sweep"
            )));
        }
        let results = read_sweep_results(&dir)?;
        if !matches!(&results.info.builds[..], [build] if is_this_build(out, build)) {
            out.note(format_args!(
                "note: {name} has results of another build (repeat the `stormglass sweep` command \
                 to update them)"
            ));
        }
        Ok(results)
    };
    names.iter().map(read_sweep).collect()
}
