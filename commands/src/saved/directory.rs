//! Locates a run directory and reads its scenario.

use std::fs;
use std::path::{Path, PathBuf};

use scenarios::format::{Overrides, Scenario, read};
use scenarios::registry::Registry;

use crate::files;

/// Returns the run directory that contains `file`, resolving a symlink such as `latest`.
pub fn containing_run_dir(root: &Path, file: &Path) -> PathBuf {
    let dir = file.parent().unwrap_or(root);
    fs::read_link(dir).map_or_else(|_| dir.to_owned(), |target| dir.with_file_name(target))
}

/// Reads the resolved scenario of a run directory. Returns `None` if the file is missing or this build cannot parse it.
pub fn load_resolved_scenario(registry: &Registry, path: &Path) -> Option<Scenario> {
    let text = files::read_scenario(registry, path).ok()?;
    let mut sources = registry.sources();
    let file = sources.add(path.display().to_string(), text);
    read(&sources, file, &Overrides::default(), registry.entries()).scenario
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
