//! Example runs of a sweep. For each point, one passing and one non-passing run are saved as
//! scenario files.

use std::path::{Path, PathBuf};
use std::{fs, io};

use format::{Sources, is_inside};
use registry::RegistryEntry;
use run::storage::OutputPath;
use run::storage::run_directory::error_with_path;

use super::plan::Plan;
use super::points::{SweepPoint, group_by_point};
use super::row::RunRow;

/// Maximum number of points for which examples are saved.
const POINTS_MAX: usize = 100;

/// Subdirectory for the examples.
const EXAMPLES: &str = "examples";
/// Subdirectory for the files that the examples reference.
const FILES: &str = "files";

impl<'r> SweepPoint<'r> {
    /// Returns the first passing run and the first non-passing run.
    #[must_use]
    pub fn examples(&self) -> [Option<&'r RunRow>; 2] {
        [true, false].map(|passed| {
            let mut rows = self.rows.iter().copied();
            rows.find(|row| (row.get("verdict").as_deref() == Some("pass")) == passed)
        })
    }
}

/// Returns the path of the example for run `id` in a sweep directory. The file may not exist.
#[must_use]
pub fn example_path(directory: &Path, id: &str) -> PathBuf {
    directory.join(EXAMPLES).join(format!("{id}.ron"))
}

/// Saves the examples of the first 100 points in the sweep directory.
///
/// # Errors
/// Returns any I/O error, with the path in its message.
pub fn save_examples(
    directory: &OutputPath,
    sources: &Sources,
    plan: &Plan,
    registry: &[RegistryEntry],
    rows: &[RunRow],
) -> io::Result<()> {
    for point in group_by_point(rows).iter().take(POINTS_MAX) {
        for row in point.examples().into_iter().flatten() {
            let id = row.id();
            let path = directory.join(example_path(Path::new(""), &id));
            let Some(run) = plan.runs.iter().find(|run| run.id == id) else {
                continue;
            };
            if path.exists() {
                continue;
            }
            let scenario = plan.scenario(sources, run, registry).map_err(io::Error::other)?;
            // Save the referenced files too, because the shard directory may be moved.
            let (text, files) = scenario.resolved_with_files(sources)?;
            for (name, bytes) in files {
                write_if_absent(&path.with_file_name(name), &bytes)?;
            }
            write_if_absent(&path, text.as_bytes())?;
        }
    }
    Ok(())
}

/// Copies the available examples from the shard directories into the directory of the merged sweep.
///
/// # Errors
/// Returns any I/O error, with the path in its message.
#[expect(
    clippy::disallowed_methods,
    reason = "the order in which files are copied does not affect the result"
)]
pub fn copy_examples(
    directory: &OutputPath,
    shard_directories: &[PathBuf],
    rows: &[RunRow],
) -> io::Result<()> {
    let points = group_by_point(rows);
    let examples = points.iter().take(POINTS_MAX).flat_map(SweepPoint::examples).flatten();
    let examples: Vec<PathBuf> =
        examples.map(|row| example_path(Path::new(""), &row.id())).collect();
    let files = Path::new(EXAMPLES).join(FILES);
    for shard in shard_directories.iter().filter(|it| it.as_path() != &**directory) {
        let entries = fs::read_dir(shard.join(&files)).into_iter().flatten().flatten();
        for name in entries.map(|it| files.join(it.file_name())).chain(examples.iter().cloned()) {
            // A link in a received shard must not bring one of the user's files into the results.
            let from = shard.join(&name);
            if from.is_file() && is_inside(&from, shard) {
                let bytes = fs::read(&from).map_err(|error| error_with_path(&from, &error))?;
                write_if_absent(&directory.join(name), &bytes)?;
            }
        }
    }
    Ok(())
}

fn write_if_absent(path: &OutputPath, bytes: &[u8]) -> io::Result<()> {
    if path.exists() { Ok(()) } else { path.write(bytes) }
}
