//! Locates a run directory and reads its scenario.

use std::fs;
use std::path::{Path, PathBuf};

use format::{Overrides, ReadResult, Scenario, Sources, Trust, read};
use frontend::error::Error;
use frontend::files;
use frontend::plan::consent_required;
use registry::Registry;
use run::storage::run_directory::RESOLVED;

/// Returns the run directory that contains `file`, resolving a symlink such as `latest`.
pub fn containing_run_dir(root: &Path, file: &Path) -> PathBuf {
    let dir = file.parent().unwrap_or(root);
    fs::read_link(dir).map_or_else(|_| dir.to_owned(), |target| dir.with_file_name(target))
}

/// Reads a scenario that Stormglass saved, such as the resolved scenario of a run.
///
/// # Errors
/// Fails if the file is missing or this build cannot parse it.
pub fn load_scenario(
    registry: &Registry,
    received: Trust,
    path: &Path,
) -> Result<(Sources, Scenario), Error> {
    load_with_overrides(registry, received, path, |_| Overrides::default())
}

/// Like [`load_scenario`], with the overrides that `overrides` adds to the sources.
pub fn load_with_overrides(
    registry: &Registry,
    received: Trust,
    path: &Path,
    overrides: impl FnOnce(&mut Sources) -> Overrides,
) -> Result<(Sources, Scenario), Error> {
    let text = files::read_scenario(registry, path)?;
    let mut sources = format::library_sources(registry);
    let file = sources.add_with_trust(path.display().to_string(), text, received);
    let overrides = overrides(&mut sources);
    let ReadResult { scenario, unloaded_files, .. } =
        read(&sources, file, &overrides, registry.entries());
    if !unloaded_files.is_empty() {
        return Err(consent_required(path.display()));
    }
    let message = "cannot read this scenario (it may use a protocol that this build does not \
        include, or code that has changed)";
    let scenario =
        scenario.ok_or_else(|| Error::usage(format!("{}: {message}", path.display())))?;
    Ok((sources, scenario))
}

/// Reads the resolved scenario of the run in `dir`, for a command that does not execute it.
pub fn inspect_scenario(registry: &Registry, dir: &Path) -> Option<Scenario> {
    Some(load_scenario(registry, Trust::Received, &dir.join(RESOLVED)).ok()?.1)
}

/// Returns the role of each node.
pub fn roles(scenario: Option<&Scenario>) -> Vec<String> {
    scenario.map(Scenario::roles).unwrap_or_default()
}

/// Derives a name such as `split-lost-s1-3f05a3` from the path of a run directory.
pub fn default_file_stem(root: &Path, dir: &Path) -> String {
    let parts = dir.strip_prefix(root).unwrap_or(dir).iter();
    let parts: Vec<_> = parts.map(|part| part.to_string_lossy()).collect();
    let first_kept = parts.len().saturating_sub(3);
    parts[first_kept..].join("-")
}
