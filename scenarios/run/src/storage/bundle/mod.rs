//! Run bundles: single files with everything needed to inspect and reproduce a run on another
//! machine.
//!
//! A bundle is a standard ZIP archive. It contains the run directory without machine-specific data.
//! The files that the scenario references are stored under `files/`. Opening a bundle extracts it
//! into the directory that holds all runs. The extracted bundle behaves like any other run
//! directory.

mod archive;
mod local_paths;

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use format::{Scenario, Sources, is_inside, sanitize_input};
use serde::Serialize;

use crate::storage::files::{INPUTS, REPORT, RESOLVED, RESULT, error_with_path};
use crate::storage::{OutputPath, StoredReport, Unfinished};
use archive::Entry;
use local_paths::LocalPaths;

/// Name of the directory into which bundles are extracted. It is inside the directory that holds
/// all runs.
const BUNDLES_DIRECTORY: &str = "bundles";
const TRACE_FILE: &str = "trace.bin";
/// Optional files of a run directory that are included if present.
const OPTIONAL_FILES: [&str; 2] = [TRACE_FILE, "metrics.csv"];
/// Maximum number of components in an entry's path. Without a limit, a small archive could fill the
/// disk, because every two bytes of a path can create a directory.
const PATH_DEPTH_MAX: usize = 8;
/// File name of the bundle manifest.
pub const MANIFEST_FILE: &str = format::BUNDLE_MANIFEST;

/// The bundle manifest, which records the versions that created the bundle.
#[derive(Serialize)]
struct BundleManifest {
    /// Stormglass version.
    program: &'static str,
    /// Version of the model that produced the run, if it is known.
    model: Option<u32>,
}

/// Returns whether `directory` contains a `.recording` file, which is written by a run over a real
/// network.
#[must_use]
pub fn has_recordings(directory: &Path) -> bool {
    sorted_file_names(directory).is_ok_and(|names| names.iter().any(|name| is_recording(name)))
}

fn is_recording(name: &str) -> bool {
    Path::new(name).extension().is_some_and(|extension| extension == "recording")
}

/// Returns the sorted file names in a directory.
fn sorted_file_names(directory: &Path) -> io::Result<Vec<String>> {
    #[expect(clippy::disallowed_methods, reason = "the entries are sorted below")]
    let entries: io::Result<Vec<_>> = fs::read_dir(directory)?.collect();
    let names = entries?.into_iter().map(|entry| entry.file_name().into_string());
    let mut names: Vec<String> = names.filter_map(Result::ok).collect();
    names.sort();
    Ok(names)
}

/// A bundle that has not been written yet.
pub struct PackedBundle {
    /// The ZIP archive.
    pub archive: Vec<u8>,
    /// The files in the archive.
    pub contents: Vec<BundledFile>,
}

/// A file in a bundle.
pub struct BundledFile {
    /// The path in the archive.
    pub name: String,
    /// The real path of the original, if that is not in the run directory.
    pub origin: Option<PathBuf>,
    /// Whether the original is outside both the run directory and the directory of the scenario
    /// that the user ran.
    pub is_outside: bool,
}

/// Packs a run directory into a bundle. `reproduce_command` is the command that reproduces the run
/// from the bundle. `read_recording` returns a recording with the bundle's scenario in place of its
/// own, which has paths of this machine. Displayed paths in `home` start with `~` instead.
///
/// # Errors
/// Fails if a file cannot be read or the run is too large. The error message includes the path.
pub fn pack(
    directory: &Path,
    scenario: &Scenario,
    sources: &Sources,
    reproduce_command: &str,
    home: Option<PathBuf>,
    read_recording: impl Fn(&Path, &str) -> io::Result<Vec<u8>>,
) -> io::Result<PackedBundle> {
    let (text, files) = scenario.resolved_with_files(sources)?;
    let paths = LocalPaths::of(scenario, home);
    let text = paths.remove_from_scenario(text);
    let mut stored = StoredReport::read(directory)?;
    let mut report = serde_json::to_value(&stored.report)?;
    paths.remove_from_json(&mut report);
    stored.report = serde_json::from_str(&report.to_string())?;
    let manifest =
        BundleManifest { program: env!("CARGO_PKG_VERSION"), model: stored.model_version };
    // The manifest comes first, so that it identifies the archive.
    let mut entries: Vec<Entry> = vec![
        (MANIFEST_FILE.to_owned(), serde_json::to_vec(&manifest)?),
        (RESOLVED.to_owned(), text.clone().into_bytes()),
    ];
    // Replace the stored `reproduce` command, because it refers to a file that the bundle's
    // recipient does not have.
    reproduce_command.clone_into(&mut stored.report.reproduce);
    entries.push((RESULT.to_owned(), stored.to_json().into_bytes()));
    entries.push((REPORT.to_owned(), stored.report.to_string().into_bytes()));
    let names = sorted_file_names(directory)?.into_iter();
    let names = names.filter(|name| OPTIONAL_FILES.contains(&name.as_str()) || is_recording(name));
    for name in names {
        let path = directory.join(&name);
        let content = match name.as_str() {
            TRACE_FILE => paths.remove_from_trace(read(&path)?)?,
            name if is_recording(name) => read_recording(&path, &text)?,
            _ => read(&path)?,
        };
        entries.push((name, content));
    }
    entries.extend(files);
    if entries.iter().map(|(_, content)| content.len()).sum::<usize>() > archive::CONTENT_MAX {
        let reason = "cannot bundle a run larger than 1 GiB (`--trace messages` or `--trace-limit \
            512MiB` records less)";
        return Err(io::Error::other(format!("{}: {reason}", directory.display())));
    }
    let contents = list_contents(directory, scenario, &entries);
    Ok(PackedBundle { archive: archive::write(&entries)?, contents })
}

fn list_contents(directory: &Path, scenario: &Scenario, entries: &[Entry]) -> Vec<BundledFile> {
    // A received directory can claim that any path belongs to its scenario, but not without knowing
    // the file's content.
    let inputs = read(&directory.join(INPUTS)).unwrap_or_default();
    let inputs: BTreeMap<String, String> = serde_json::from_slice(&inputs).unwrap_or_default();
    let data_files = scenario.data_files();
    let describe = |(name, _): &Entry| {
        let (path, is_own) = match data_files.iter().find(|it| it.bundled_name() == *name) {
            Some(file) => (
                file.disk_path(),
                inputs.get(&file.path_from(directory)) == Some(&file.content_hash()),
            ),
            None => ((name != MANIFEST_FILE).then(|| directory.join(name)), false),
        };
        let origin =
            path.filter(|it| !is_inside(it, directory)).and_then(|it| dunce::canonicalize(it).ok());
        BundledFile { name: name.clone(), is_outside: origin.is_some() && !is_own, origin }
    };
    entries.iter().map(describe).collect()
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    fs::read(path).map_err(|error| error_with_path(path, &error))
}

/// Returns whether `path` exists and has the name of a bundle, whatever it contains.
#[must_use]
pub fn is_bundle(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("zip")) && path.exists()
}

/// Extracts the bundle at `path` into a directory under `root`, and returns that directory. The
/// same bundle always maps to the same directory.
///
/// # Errors
/// Fails if the file cannot be read or is not a bundle. The error message includes the path.
pub fn unpack(root: &Path, path: &Path) -> io::Result<OutputPath> {
    // Allow twice the content limit, to leave room for the archive's headers.
    if fs::metadata(path).is_ok_and(|file| file.len() > 2 * archive::CONTENT_MAX as u64) {
        let reason = "too large for a bundle, which holds at most 1 GiB";
        return Err(error_with_path(path, &io::Error::other(reason)));
    }
    let bytes = read(path)?;
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let name = format!("{stem}-{:08x}", crc32fast::hash(&bytes));
    // A bundle of a UDP run has decrypted payloads.
    let directory = OutputPath::named(root).join(BUNDLES_DIRECTORY).join(name).private();
    // The manifest is written last, so its presence means that extraction completed.
    if directory.join(MANIFEST_FILE).exists() {
        return directory.create_dir().map(|()| directory);
    }
    let mut entries =
        parse(&bytes).map_err(|reason| error_with_path(path, &io::Error::other(reason)))?;
    // The resolved scenario comes first, because it marks even an incomplete directory as received.
    entries.sort_by_key(|(name, _)| (name == MANIFEST_FILE, name != RESOLVED));
    directory.create_dir()?;
    let unfinished = Unfinished::adopt(&directory);
    entries.into_iter().try_for_each(|(name, content)| directory.join(name).write(content))?;
    unfinished.keep();
    Ok(directory)
}

/// Decompresses a bundle in memory and checks that its files are safe to extract.
fn parse(bytes: &[u8]) -> Result<Vec<Entry>, String> {
    let mut entries = archive::read(bytes).map_err(|error| error.to_string())?;
    // Other ZIP tools add entries for directories.
    entries.retain(|(name, _)| !name.ends_with('/'));
    let has_entry = |name: &str| entries.iter().any(|(entry_name, _)| entry_name == name);
    if ![MANIFEST_FILE, RESOLVED, RESULT, REPORT].into_iter().all(has_entry) {
        let reason =
            "this archive does not contain a run (create one with `stormglass export --to bundle`)";
        return Err(reason.to_owned());
    }
    for (name, _) in &entries {
        if !is_safe_path(name) {
            return Err(format!(
                "`{}` would be extracted outside the target directory",
                name.escape_debug()
            ));
        }
        if Path::new(name).components().count() > PATH_DEPTH_MAX {
            return Err(format!(
                "the path `{}` is more than {PATH_DEPTH_MAX} levels deep; recreate the archive \
                 with `stormglass export --to bundle`",
                sanitize_input(name)
            ));
        }
    }
    Ok(entries)
}

/// Returns the files that [`unpack`] would extract, without touching the disk.
#[cfg(fuzzing)]
pub fn parse_for_fuzzing(bytes: &[u8]) -> Result<Vec<Entry>, String> {
    parse(bytes)
}

/// Returns whether `name` is a relative path that stays inside the extraction directory.
fn is_safe_path(name: &str) -> bool {
    let is_normal = |component: Component<'_>| matches!(component, Component::Normal(_));
    !name.is_empty()
        && !name.contains(['\\', ':', '\0'])
        && Path::new(name).components().all(is_normal)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_traversal_is_rejected() {
        for name in ["", "/etc/passwd", "../x", "a/../../x", "..\\x", "C:x"] {
            assert!(!is_safe_path(name), "{name}");
        }
        assert!(is_safe_path("files/0123-ring.graphml"));
    }

    #[test]
    fn path_depth_is_limited() {
        let bundle = |depth| {
            let path = "a/".repeat(depth) + "b";
            let names = [MANIFEST_FILE, RESOLVED, RESULT, REPORT, &path];
            parse(&archive::write(&names.map(|name| (name.to_owned(), Vec::new()))).unwrap())
        };
        assert!(bundle(7).is_ok());
        assert!(bundle(2_000).unwrap_err().contains("more than 8 levels deep"));
    }
}
