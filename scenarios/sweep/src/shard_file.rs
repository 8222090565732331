//! Shard files: append-only logs of the runs that a shard has completed.
//!
//! The first line identifies the sweep and lists all run IDs, so shard files from any machine can
//! be merged. Each later line is one run. A killed shard may leave an unterminated line. Readers
//! ignore that line, and the next process that resumes the shard truncates it.
//!
//! The header and each row record the build that wrote them, as a hash of the executable. When a
//! different build resumes the file, that build appends a marker such as `{"build":"4f1a90c2"}`,
//! becomes the file's current build, and repeats all runs. Rows from the earlier build remain in
//! the file, and are reused if the earlier build resumes the file again.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;

use run::storage::OutputPath;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::migrate::{Layout, read_description};
use super::plan::{Plan, SweepDescription};
use super::row::RunRow;

/// Minimum number of rows per fsync. A shard that appends many rows probably has short runs, for
/// which fsyncs would dominate the cost. The batch therefore grows to 1/16 of the rows appended so
/// far.
const SYNC_BATCH: u32 = 32;

/// The first line of the file.
#[derive(Clone, Debug, PartialEq, Serialize)]
struct ShardHeader {
    build: String,
    sweep: SweepDescription,
    ids: Vec<String>,
}

/// The marker line that a different build appends when it resumes the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct BuildMarker {
    build: String,
}

/// The parsed contents of a shard file.
#[derive(Clone, Debug)]
pub struct ShardContents {
    /// The sweep that the file belongs to.
    pub description: SweepDescription,
    /// IDs of all runs of the sweep, in plan order.
    pub ids: Vec<String>,
    /// The last build that resumed the file.
    pub build: String,
    /// Completed rows, each with the build that produced it.
    pub rows: Vec<(RunRow, String)>,
    /// Total length of the complete lines, in bytes. An unterminated last line is not included.
    pub valid_len: u64,
}

/// An error from reading, writing or merging shard files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardError {
    /// The file is not a shard file, or belongs to another sweep or version.
    Incompatible(String),
    /// The files were written by different builds. Lists each build with its files.
    BuildMismatch(Vec<(String, Vec<String>)>),
    /// Two rows from the same build have different results for the same run.
    ConflictingResults(String),
    /// An I/O operation failed.
    Io(String),
}

/// Parses the shard file called `name`. Returns `None` if its first line is incomplete.
///
/// # Errors
/// Fails if the bytes are not a valid shard file.
pub fn read(name: &str, bytes: &[u8]) -> Result<Option<ShardContents>, ShardError> {
    let incompatible = |reason: &str| ShardError::Incompatible(format!("{name}: {reason}"));
    let complete_len = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
    if complete_len == 0 {
        return Ok(None);
    }
    let text = std::str::from_utf8(&bytes[..complete_len])
        .map_err(|_| incompatible("not a shard file"))?;
    let mut lines = text.lines();
    let header = read_header(lines.next().unwrap_or_default());
    let (header, layout) = header.map_err(|error| match error.kind() {
        io::ErrorKind::Other => incompatible(&error.to_string()),
        _ => incompatible("not a shard file"),
    })?;
    let ShardHeader { mut build, sweep, ids } = header;
    let known: BTreeSet<&str> = ids.iter().map(String::as_str).collect();
    let mut rows = Vec::new();
    let mut names = Arc::default();
    for (number, line) in lines.enumerate() {
        let row =
            RunRow::parse_with_build(line).filter(|(row, _)| known.contains(row.id().as_str()));
        if let Some((row, row_build)) = row {
            rows.push((layout.migrate_row(row).share_names(&mut names), row_build));
        } else if let Ok(marker) = serde_json::from_str::<BuildMarker>(line) {
            build = marker.build;
        } else {
            return Err(incompatible(&format!("line {} is not a run of this sweep", number + 2)));
        }
    }
    Ok(Some(ShardContents { description: sweep, ids, build, rows, valid_len: complete_len as u64 }))
}

/// Parses the first line. Its format comes first, because another one can have other fields.
fn read_header(line: &str) -> io::Result<(ShardHeader, Layout)> {
    let fields: BTreeMap<&str, &RawValue> = serde_json::from_str(line)?;
    let field = |name: &str| fields.get(name).map_or("null", |value| value.get());
    let (sweep, layout) = read_description(field("sweep"))?;
    let build = serde_json::from_str(field("build"))?;
    let ids = serde_json::from_str(field("ids"))?;
    Ok((ShardHeader { build, sweep, ids }, layout))
}

/// IDs of the runs that are already complete.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CompletedRuns {
    /// Runs completed by the current build, which can be skipped.
    pub current_build: BTreeSet<String>,
    /// Runs completed by other builds. A run may be in both sets.
    pub other_builds: BTreeSet<String>,
}

/// A shard file that is open for appending.
#[derive(Debug)]
pub struct ShardFile {
    path: PathBuf,
    file: File,
    build: String,
    unsynced: u32,
    appended: u32,
}

impl ShardFile {
    /// Opens or creates the shard file at `path` for `build`, and returns it with the runs that it
    /// already contains.
    ///
    /// # Errors
    /// Fails if the file belongs to another sweep or cannot be written.
    pub fn open(
        path: &OutputPath,
        plan: &Plan,
        build: &str,
    ) -> Result<(ShardFile, CompletedRuns), ShardError> {
        let io_error = |error: io::Error| ShardError::Io(format!("{}: {error}", path.display()));
        let file = path.append().map_err(|error| ShardError::Io(error.to_string()))?;
        let bytes = fs::read(path).map_err(io_error)?;
        let existing = read(&path.display().to_string(), &bytes)?;
        let header = ShardHeader {
            build: build.to_owned(),
            sweep: plan.description.clone(),
            ids: plan.ids(),
        };
        // Windows cannot truncate a file through a handle that was opened for appending.
        let truncate = |length| path.open_in_place()?.set_len(length);
        let mut shard = ShardFile {
            path: path.to_path_buf(),
            file,
            build: build.to_owned(),
            unsynced: 0,
            appended: 0,
        };
        let mut completed = CompletedRuns::default();
        match existing {
            Some(existing) => {
                if existing.description != header.sweep || existing.ids != header.ids {
                    let text =
                        format!("{}: this shard file belongs to another sweep", path.display());
                    return Err(ShardError::Incompatible(text));
                }
                if existing.valid_len < bytes.len() as u64 {
                    truncate(existing.valid_len).map_err(io_error)?;
                }
                if existing.build != build {
                    let build = build.to_owned();
                    shard.append_metadata(&BuildMarker { build })?;
                }
                for (row, row_build) in existing.rows {
                    let runs = if row_build == build {
                        &mut completed.current_build
                    } else {
                        &mut completed.other_builds
                    };
                    runs.insert(row.id());
                }
            }
            None => {
                truncate(0).map_err(io_error)?;
                shard.append_metadata(&header)?;
            }
        }
        shard.sync()?;
        Ok((shard, completed))
    }

    /// Appends a row.
    ///
    /// # Errors
    /// Fails if the write fails.
    pub fn append(&mut self, row: &RunRow) -> Result<(), ShardError> {
        self.append_line(row.line_with_build(&self.build))?;
        self.unsynced += 1;
        self.appended = self.appended.saturating_add(1);
        if self.unsynced >= SYNC_BATCH.max(self.appended / 16) {
            self.sync()?;
        }
        Ok(())
    }

    /// Appends a header or build marker line.
    fn append_metadata(&mut self, metadata: &impl Serialize) -> Result<(), ShardError> {
        let text = serde_json::to_string(metadata);
        let text =
            text.map_err(|error| ShardError::Io(format!("{}: {error}", self.path.display())));
        self.append_line(text?)
    }

    fn append_line(&mut self, mut text: String) -> Result<(), ShardError> {
        text.push('\n');
        let result = self.file.write_all(text.as_bytes());
        result.map_err(|error| ShardError::Io(format!("{}: {error}", self.path.display())))
    }

    /// Flushes all appended data to disk.
    ///
    /// # Errors
    /// Fails if the fsync fails.
    pub fn sync(&mut self) -> Result<(), ShardError> {
        self.unsynced = 0;
        let synced = self.file.sync_data();
        synced.map_err(|error| ShardError::Io(format!("{}: {error}", self.path.display())))
    }
}

/// The policy for selecting rows when several builds have worked on a sweep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BuildSelection<'a> {
    /// Uses only rows from this build and treats all others as missing.
    Only(&'a str),
    /// Uses rows from the last build that resumed each file. All files must have the same last
    /// build.
    Same,
    /// Uses rows from the last build that resumed each file, even if those builds differ.
    Mixed,
}

/// The result of merging shard files.
#[derive(Clone, Debug)]
pub struct MergedSweep {
    /// Sweep metadata.
    pub description: SweepDescription,
    /// The builds that produced the rows.
    pub builds: Vec<String>,
    /// Completed rows, in plan order.
    pub rows: Vec<RunRow>,
    /// IDs of the runs that have no row, in plan order.
    pub missing: Vec<String>,
    /// IDs of the runs that have a row from an excluded build. They may also have a row from a
    /// selected build.
    pub excluded: BTreeSet<String>,
}

/// Merges shard files, given as pairs of name and contents. Returns `None` if no file has a
/// complete header.
///
/// # Errors
/// Fails if a file is invalid or the files are incompatible.
pub fn merge(
    shard_files: &[(String, Vec<u8>)],
    builds: BuildSelection<'_>,
) -> Result<Option<MergedSweep>, ShardError> {
    let mut first: Option<(&str, ShardContents)> = None;
    // Maps (build, run ID) to the row and the name of its file.
    let mut rows: BTreeMap<(String, String), (RunRow, &str)> = BTreeMap::new();
    let mut files_by_build: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut excluded = BTreeSet::new();
    let is_selected = |build: &str| !matches!(builds, BuildSelection::Only(only) if only != build);
    for (name, bytes) in shard_files {
        let Some(mut shard) = read(name, bytes)? else {
            continue;
        };
        if !shard.rows.is_empty() {
            let build_files = files_by_build.entry(shard.build.clone()).or_default();
            build_files.push(name.clone());
        }
        for (row, build) in std::mem::take(&mut shard.rows) {
            let id = row.id();
            if !is_selected(&build) {
                excluded.insert(id);
                continue;
            }
            match rows.get(&(build.clone(), id.clone())) {
                Some((known, first_name)) if *known != row => {
                    let text =
                        format!("{first_name} and {name} have different results for run {id}");
                    return Err(ShardError::ConflictingResults(text));
                }
                Some(_) => {}
                None => {
                    rows.insert((build, id), (row, name));
                }
            }
        }
        match &first {
            Some((first_name, known)) => check_same_sweep(first_name, known, name, &shard)?,
            None => first = Some((name, shard)),
        }
    }
    let Some((_, ShardContents { description, ids, .. })) = first else {
        return Ok(None);
    };
    let selected_builds: Vec<String> = match builds {
        BuildSelection::Only(build) => vec![build.to_owned()],
        BuildSelection::Same if files_by_build.len() > 1 => {
            return Err(ShardError::BuildMismatch(files_by_build.into_iter().collect()));
        }
        BuildSelection::Same | BuildSelection::Mixed => files_by_build.into_keys().collect(),
    };
    let mut by_id: BTreeMap<String, (RunRow, &str)> = BTreeMap::new();
    for ((build, id), (row, name)) in rows {
        if !selected_builds.contains(&build) {
            excluded.insert(id);
            continue;
        }
        match by_id.get(&id) {
            Some((known, first_name)) if *known != row => {
                return Err(ShardError::Incompatible(format!(
                    "{first_name} and {name} come from different builds and have different results \
                     for run {id}; merge shard files from only one build"
                )));
            }
            Some(_) => {}
            None => {
                by_id.insert(id, (row, name));
            }
        }
    }
    let mut rows = Vec::new();
    let mut missing = Vec::new();
    for id in ids {
        match by_id.remove(&id) {
            Some((row, _)) => rows.push(row),
            None => missing.push(id),
        }
    }
    Ok(Some(MergedSweep { description, builds: selected_builds, rows, missing, excluded }))
}

fn check_same_sweep(
    first_name: &str,
    known: &ShardContents,
    name: &str,
    shard: &ShardContents,
) -> Result<(), ShardError> {
    let a = &known.description;
    let b = &shard.description;
    let difference = if a.model_version != b.model_version {
        format!("model versions {} and {}", a.model_version, b.model_version)
    } else if a.scenario_hash != b.scenario_hash {
        format!(
            "they belong to different sweeps, {} ({}) and {} ({})",
            a.scenario, a.scenario_hash, b.scenario, b.scenario_hash
        )
    } else if a != b || known.ids != shard.ids {
        "the sweep descriptions differ".to_owned()
    } else {
        return Ok(());
    };
    Err(ShardError::Incompatible(format!("{first_name} and {name} cannot be merged: {difference}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the header line for a sweep with runs a, b and c.
    fn header_line(build: &str) -> String {
        let sweep = r#"{"stormglass":"0.1.0","format":2,"model_version":2,"scenario":"s","scenario_hash":"0","protocol":"P","description":"","axes":[],"seeds":3,"variants":[""],"points":1,"runs":3,"expect":[]}"#;
        format!("{{\"build\":\"{build}\",\"sweep\":{sweep},\"ids\":[\"a\",\"b\",\"c\"]}}\n")
    }

    fn build_marker_line(build: &str) -> String {
        format!("{{\"build\":\"{build}\"}}\n")
    }

    fn row(id: &str, messages: u32) -> RunRow {
        let line = format!(
            r#"{{"run":"{id}","point":0,"replicate":0,"seed":1,"variant":"","protocol":"P","verdict":"pass","unreached":null,"messages":{messages}}}"#
        );
        RunRow::parse(&line).expect("the test row should parse")
    }

    fn rows(build: &str, ids: &[&str], messages: u32) -> String {
        let line = |id: &&str| format!("{}\n", row(id, messages).line_with_build(build));
        ids.iter().map(line).collect()
    }

    fn merge_files(
        shard_files: &[(&str, String)],
        builds: BuildSelection<'_>,
    ) -> Result<MergedSweep, ShardError> {
        let shard_files: Vec<(String, Vec<u8>)> = shard_files
            .iter()
            .map(|(name, text)| ((*name).to_owned(), text.clone().into_bytes()))
            .collect();
        merge(&shard_files, builds)
            .map(|merged| merged.expect("at least one shard file should have a header"))
    }

    /// The build is kept out of the row, because it would add a constant column to the final
    /// tables.
    #[test]
    fn build_is_stored_in_shard_file_but_not_in_row() {
        let line = row("a", 2).line_with_build("old");
        assert!(line.ends_with(r#""messages":2,"build":"old"}"#), "{line}");
        let read = RunRow::parse_with_build(&line);
        assert_eq!(read, Some((row("a", 2), "old".to_owned())));
    }

    /// Rows from an earlier build are not reused, because they would hide the effect of a change to
    /// the protocol.
    #[test]
    fn build_reuses_only_its_own_rows() {
        let shard = [
            header_line("old"),
            rows("old", &["a", "b"], 2),
            build_marker_line("new"),
            rows("new", &["a"], 9),
        ];
        let shard_files = [("part", shard.concat())];
        let new = merge_files(&shard_files, BuildSelection::Only("new"))
            .expect("the merge should succeed");
        assert_eq!(new.rows, [row("a", 9)]);
        assert_eq!((new.missing, new.builds), (texts(&["b", "c"]), texts(&["new"])));
        assert_eq!(new.excluded.into_iter().collect::<Vec<_>>(), ["a", "b"]);
        // Switching back to the old build reuses its rows.
        let old = merge_files(&shard_files, BuildSelection::Only("old"))
            .expect("the merge should succeed");
        assert_eq!(old.rows, [row("a", 2), row("b", 2)]);
        // Without an explicit build, the file belongs to the last build that resumed it.
        let same =
            merge_files(&shard_files, BuildSelection::Same).expect("the merge should succeed");
        assert_eq!((same.rows, same.builds), (new.rows, texts(&["new"])));
    }

    fn texts(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    #[test]
    fn different_builds_are_merged_only_on_request() {
        let one = ("one", header_line("old") + &rows("old", &["a", "b"], 2));
        let two = ("two", header_line("new") + &rows("new", &["b", "c"], 2));
        let empty = ("empty", header_line("other"));
        let shard_files = [one.clone(), two, empty];
        let conflict = merge_files(&shard_files, BuildSelection::Same)
            .expect_err("files from two builds should be rejected");
        let entry = |build: &str, shard: &str| (build.to_owned(), texts(&[shard]));
        assert_eq!(
            conflict,
            ShardError::BuildMismatch(vec![entry("new", "two"), entry("old", "one")])
        );
        let mixed = merge_files(&shard_files, BuildSelection::Mixed)
            .expect("the builds agree on run b, so they should merge");
        assert_eq!(mixed.rows, [row("a", 2), row("b", 2), row("c", 2)]);
        assert_eq!(mixed.builds, ["new", "old"]);

        // Builds with different results cannot be mixed. The error is `Incompatible`, because
        // `ConflictingResults` applies only to rows from the same build.
        let other = ("two", header_line("new") + &rows("new", &["b", "c"], 3));
        let conflict = merge_files(&[one, other], BuildSelection::Mixed)
            .expect_err("the builds disagree on run b, so the merge should fail");
        assert!(
            matches!(
                &conflict,
                ShardError::Incompatible(text)
                    if text.contains("different results for run b")
            ),
            "{conflict:?}"
        );
    }
}
