//! Reads the shard files of a sweep and saves their merged results.

use std::fs;
use std::path::{Path, PathBuf};

use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::files::{is_sweep_shard, sorted_entries};
use run::storage::{OutputPath, run_directory};
use sweep::{MergedSweep, RunRow};

use crate::output::sweep_table;

/// Reads shard files, and the shard files below directories. Returns the name and content of each.
pub fn read_shards(paths: &[PathBuf]) -> Result<Vec<(String, Vec<u8>)>, Error> {
    let mut shards = Vec::new();
    for path in paths {
        if path.is_dir() {
            read_recursively(path, &mut shards)?;
        } else {
            shards.push(read_shard(path)?);
        }
    }
    Ok(shards)
}

/// Finds the shard files of sweeps and searches recursively, without following symbolic links.
fn read_recursively(dir: &Path, shards: &mut Vec<(String, Vec<u8>)>) -> Result<(), Error> {
    shards.extend(read_shard_files(dir)?);
    for path in sorted_entries(dir)? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with("check-") && name.ends_with(".json") {
            shards.push(read_shard(&path)?);
        }
        if path.is_dir() && !path.is_symlink() {
            read_recursively(&path, shards)?;
        }
    }
    Ok(())
}

/// Reads the shard files of a directory, sorted by name.
pub fn read_shard_files(dir: &Path) -> Result<Vec<(String, Vec<u8>)>, Error> {
    shard_paths(dir)?.iter().map(|path| read_shard(path)).collect()
}

/// Returns the paths of the shard files of a sweep.
pub fn shard_paths(dir: &Path) -> Result<Vec<std::path::PathBuf>, Error> {
    Ok(sorted_entries(dir)?.into_iter().filter(|it| is_sweep_shard(it)).collect())
}

/// Returns the name and content of a shard file.
fn read_shard(path: &Path) -> Result<(String, Vec<u8>), Error> {
    let bytes = fs::read(path)
        .map_err(|error| Error::read(run_directory::error_with_path(path, &error)))?;
    Ok((path.display().to_string(), bytes))
}

/// Writes the result files of a complete sweep and prints its table.
pub fn write_and_print_results(
    out: Console,
    dir: &OutputPath,
    root: &Path,
    merged: &MergedSweep,
    reused_runs: usize,
    json: bool,
    reproduce: &dyn Fn(&RunRow) -> String,
) -> Result<Exit, Error> {
    let MergedSweep { description, rows, .. } = merged;
    let results = sweep::write_results(dir, merged)
        .and_then(|results| run_directory::update_latest(root, dir).map(|()| results))
        .map_err(Error::io)?;
    if json {
        let mut document = results.document;
        document["schema"] = "stormglass.sweep/1".into();
        document["results"] = sweep::point_summaries(description, rows);
        let not_passed = |row: &&RunRow| row.get("verdict").as_deref() != Some("pass");
        document["reproduce"] = rows.iter().find(not_passed).map(reproduce).into();
        let plain = out.without_color();
        document["report"] = (sweep_table::format_table(description, rows, plain)
            + &sweep_table::format_unmet_assertions(description, rows, plain, reproduce)
            + &sweep_table::format_assertion_results(&results.assertions, plain))
            .into();
        document["saved"] = dir.display().to_string().into();
        let text = serde_json::to_string_pretty(&document).unwrap_or_default();
        out.print(format_args!("{text}\n"));
    } else {
        out.print(sweep_table::format_table(description, rows, out));
        out.print(sweep_table::format_unmet_assertions(description, rows, out, reproduce));
        out.print(sweep_table::format_assertion_results(&results.assertions, out));
        out.print(format_args!("saved      {}/runs.csv ({} rows)\n", dir.display(), rows.len()));
        if reused_runs > 0 {
            out.note(format_args!(
                "note: {reused_runs} of these runs were reused from earlier results"
            ));
        }
    }
    Ok(sweep_table::exit_for_sweep(rows, &results.assertions))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shard_files_are_found_recursively() {
        let root =
            tempfile::TempDir::new().expect("creating the temporary directory should succeed");
        for path in ["part-1.jsonl", "a/part-2.jsonl", "b/c/part-3.jsonl", "b/runs.csv"] {
            OutputPath::named(root.path())
                .join(path)
                .write("")
                .expect("writing the file should succeed");
        }
        let found =
            read_shards(&[root.path().to_owned()]).expect("the directory should be readable");
        let names: Vec<_> = found.iter().map(|(name, _)| &name[name.len() - 12..]).collect();
        assert_eq!(names, ["part-1.jsonl", "part-2.jsonl", "part-3.jsonl"]);
    }
}
