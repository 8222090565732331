//! A run that is handed over: one file with all that another computer needs to look at it and to do it again.
//!
//! It is a ZIP archive, so everybody can open it. Inside is the run folder, without what belongs to a machine, and what the scenario
//! names stands in `files/`. Whoever reads it has it unpacked below the folder of all runs: from there it is a run like any other.

mod zip;

use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::folder::{REPORT, RESOLVED, RESULT, at, put};
use crate::format::{Scenario, Sources};
use crate::reader::words::shown;
use zip::Entry;

/// Where bundles are unpacked, below the folder of all runs.
const UNPACKED: &str = "bundles";
/// What there may be in a run folder besides, and goes along.
const ALSO: [&str; 2] = ["trace.bin", "metrics.csv"];
/// Maximum number of components in an entry's path. Two bytes of a path can create a directory, which occupies a disk block.
const PATH_DEPTH_MAX: usize = 8;
/// The name of the file that says who wrote a bundle.
pub const VERSIONS: &str = crate::reader::file::BUNDLE_MANIFEST;

/// Who wrote a bundle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versions {
    /// The version of the program.
    pub program: String,
    /// That of the meaning of a run: for one, a scenario and a seed give the same run.
    pub model: u32,
}

/// The versions with which the run in an unpacked folder was handed over.
#[must_use]
pub fn versions_of(folder: &Path) -> Option<Versions> {
    serde_json::from_slice(&fs::read(folder.join(VERSIONS)).ok()?).ok()
}

/// Is there a recording of a real run in this folder?
#[must_use]
pub fn has_recordings(folder: &Path) -> bool {
    names_in(folder).is_ok_and(|names| names.iter().any(|name| is_recording(name)))
}

fn is_recording(name: &str) -> bool {
    Path::new(name)
        .extension()
        .is_some_and(|ending| ending == "recording")
}

/// The names in a folder, in their order.
fn names_in(folder: &Path) -> io::Result<Vec<String>> {
    #[expect(clippy::disallowed_methods, reason = "what is found is sorted below")]
    let entries: io::Result<Vec<_>> = fs::read_dir(folder)?.collect();
    let names = entries?
        .into_iter()
        .map(|entry| entry.file_name().into_string());
    let mut names: Vec<String> = names.filter_map(Result::ok).collect();
    names.sort();
    Ok(names)
}

/// The bundle of the run in a folder. `again` is the command that repeats it from there.
///
/// # Errors
/// If something cannot be read, or is too large; the path is in the text.
pub fn pack(
    folder: &Path,
    scenario: &Scenario,
    sources: &Sources,
    again: &str,
    versions: &Versions,
) -> io::Result<Vec<u8>> {
    let (text, files) = scenario.with_its_files(sources)?;
    // The first name tells whose archive it is.
    let mut entries: Vec<Entry> = vec![
        (VERSIONS.to_owned(), serde_json::to_vec(versions)?),
        (RESOLVED.to_owned(), text.into_bytes()),
    ];
    // The command of whoever ran it names a file that others do not have.
    let mut result: serde_json::Value = serde_json::from_slice(&read(&folder.join(RESULT))?)?;
    if !result.is_object() {
        let why = io::Error::other("this is no result of a run");
        return Err(at(&folder.join(RESULT), &why));
    }
    let before = result["again"].as_str().unwrap_or_default().to_owned();
    result["again"] = again.into();
    let result = format!("{}\n", serde_json::to_string_pretty(&result)?);
    entries.push((RESULT.to_owned(), result.into_bytes()));
    let mut report = String::from_utf8_lossy(&read(&folder.join(REPORT))?).into_owned();
    if !before.is_empty() {
        report = report.replace(&before, again);
    }
    entries.push((REPORT.to_owned(), report.into_bytes()));
    let names = names_in(folder)?.into_iter();
    let names = names.filter(|name| ALSO.contains(&name.as_str()) || is_recording(name));
    for name in names {
        let content = read(&folder.join(&name))?;
        entries.push((name, content));
    }
    entries.extend(files);
    if entries
        .iter()
        .map(|(_, content)| content.len())
        .sum::<usize>()
        > zip::CONTENT_MAX
    {
        let why = "a run of more than 1 GiB is not handed over (`--trace messages` or `--trace-limit 512MiB` records less)";
        return Err(io::Error::other(format!("{}: {why}", folder.display())));
    }
    Ok(zip::write(&entries))
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    fs::read(path).map_err(|error| at(path, &error))
}

/// Is this a bundle, and no folder, trace or scenario?
#[must_use]
pub fn is_bundle(path: &Path) -> bool {
    path.extension().is_some_and(|ending| ending == "zip") && path.is_file()
}

/// Unpacks a bundle below the folder of all runs, and tells where. The same bundle has the same place.
///
/// # Errors
/// If it cannot be read, or is no bundle; the path is in the text.
pub fn unpack(root: &Path, path: &Path) -> io::Result<PathBuf> {
    // The slack is for the archive's headers.
    if fs::metadata(path).is_ok_and(|file| file.len() > 2 * zip::CONTENT_MAX as u64) {
        let why = "too large for a bundle, which holds at most 1 GiB";
        return Err(at(path, &io::Error::other(why)));
    }
    let bytes = read(path)?;
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let name = format!("{stem}-{:08x}", crc32fast::hash(&bytes));
    let folder = root.join(UNPACKED).join(name);
    // This is written last.
    if folder.join(VERSIONS).exists() {
        return Ok(folder);
    }
    let mut entries = parse(&bytes).map_err(|why| at(path, &io::Error::other(why)))?;
    entries.sort_by_key(|(name, _)| name == VERSIONS);
    for (name, content) in entries {
        let file = folder.join(name);
        let parent = file.parent().unwrap_or(&folder);
        fs::create_dir_all(parent).map_err(|error| at(parent, &error))?;
        put(&file, &content)?;
    }
    Ok(folder)
}

/// Decompresses a bundle in memory and checks that its files are safe to extract.
fn parse(bytes: &[u8]) -> Result<Vec<Entry>, String> {
    let mut entries = zip::read(bytes).map_err(|error| error.to_string())?;
    // Other ZIP tools add entries for directories.
    entries.retain(|(name, _)| !name.ends_with('/'));
    let has = |name: &str| entries.iter().any(|(known, _)| known == name);
    if ![VERSIONS, RESOLVED, RESULT, REPORT].into_iter().all(has) {
        let why = "this archive holds no run (`stormglass bundle` makes one that does)";
        return Err(why.to_owned());
    }
    for (name, _) in &entries {
        if !is_inside(name) {
            return Err(format!(
                "`{}` would be written elsewhere",
                name.escape_debug()
            ));
        }
        if Path::new(name).components().count() > PATH_DEPTH_MAX {
            return Err(format!(
                "the path `{}` is more than {PATH_DEPTH_MAX} levels deep; recreate the archive with `stormglass bundle`",
                shown(name)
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

/// Names a file in the folder itself or one below it.
fn is_inside(name: &str) -> bool {
    let is_plain = |part: Component<'_>| matches!(part, Component::Normal(_));
    !name.is_empty()
        && !name.contains(['\\', ':', '\0'])
        && Path::new(name).components().all(is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_written_elsewhere() {
        for name in ["", "/etc/passwd", "../x", "a/../../x", "..\\x", "C:x"] {
            assert!(!is_inside(name), "{name}");
        }
        assert!(is_inside("files/0123-ring.graphml"));
    }

    #[test]
    fn path_depth_is_limited() {
        let bundle = |depth| {
            let path = "a/".repeat(depth) + "b";
            let names = [VERSIONS, RESOLVED, RESULT, REPORT, &path];
            parse(&zip::write(
                &names.map(|name| (name.to_owned(), Vec::new())),
            ))
        };
        assert!(bundle(7).is_ok());
        assert!(
            bundle(2_000)
                .unwrap_err()
                .contains("more than 8 levels deep")
        );
    }
}
