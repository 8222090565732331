//! The source from which a new crate gets Stormglass.

use std::path::{Path, PathBuf};
use std::{env, fs};

/// The location of the Stormglass dependency.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum DependencySource {
    /// A local directory.
    Path(PathBuf),
    /// A Git repository, optionally at the commit from which this program was built.
    Git { url: String, commit: Option<String> },
    /// The published crate with the version of this program.
    Registry,
}

impl DependencySource {
    /// Parses `--stormglass`. Returns `None` unless `location` is a Git URL or the path of a
    /// checkout.
    pub(super) fn parse(location: &str) -> Option<DependencySource> {
        if location.contains("://") || location.starts_with("git@") {
            return Some(DependencySource::Git { url: location.to_owned(), commit: None });
        }
        let dir = dunce::canonicalize(location).ok()?;
        is_checkout(&dir).then_some(DependencySource::Path(dir))
    }

    /// Returns the checkout that contains the current directory or this program, or else the source
    /// from which this program was built, unless that is the registry.
    pub(super) fn find() -> Option<DependencySource> {
        let here = env::current_dir().ok();
        let program = env::current_exe().and_then(dunce::canonicalize).ok();
        let enclosing = here.iter().chain(&program).find_map(|it| enclosing_checkout(it));
        if let Some(checkout) = enclosing {
            return Some(DependencySource::Path(checkout.to_owned()));
        }
        match enclosing_checkout(Path::new(env!("CARGO_MANIFEST_DIR"))) {
            Some(own) if !is_cached(own) => Some(DependencySource::Path(own.to_owned())),
            _ => {
                let installation_root = program.as_deref()?.parent()?.parent()?;
                let record = fs::read_to_string(installation_root.join(".crates.toml")).ok()?;
                DependencySource::of_installation(&record)
            }
        }
    }

    /// Finds the Git source of this program in the record that `cargo install` keeps. Its lines
    /// start like `"stormglass 0.2.0 (git+URL?branch=NAME#COMMIT)"`.
    fn of_installation(record: &str) -> Option<DependencySource> {
        let prefix = concat!("\"stormglass ", env!("CARGO_PKG_VERSION"), " (git+");
        let (source, _) =
            record.lines().find_map(|it| it.strip_prefix(prefix))?.split_once(")\"")?;
        let (url, commit) = source.rsplit_once('#')?;
        let url = url.split_once('?').map_or(url, |(url, _)| url);
        Some(DependencySource::Git { url: url.to_owned(), commit: Some(commit.to_owned()) })
    }

    /// Returns the dependency as it appears in `Cargo.toml`.
    pub(super) fn manifest_entry(&self) -> String {
        match self {
            DependencySource::Path(dir) => {
                format!("path = {:?}", dir.join("cli").display().to_string())
            }
            DependencySource::Git { url, commit: None } => format!("git = {url:?}"),
            DependencySource::Git { url, commit: Some(commit) } => {
                format!("git = {url:?}, rev = {commit:?}")
            }
            DependencySource::Registry => format!("version = {:?}", env!("CARGO_PKG_VERSION")),
        }
    }

    /// Returns the lock file of this source, if it is on this machine.
    pub(super) fn lock_file(&self) -> Option<String> {
        let checkout = match self {
            DependencySource::Path(dir) => dir,
            DependencySource::Git { commit: Some(_), .. } => {
                enclosing_checkout(Path::new(env!("CARGO_MANIFEST_DIR")))?
            }
            _ => return None,
        };
        fs::read_to_string(checkout.join("Cargo.lock")).ok()
    }
}

fn enclosing_checkout(path: &Path) -> Option<&Path> {
    path.ancestors().find(|dir| is_checkout(dir))
}

fn is_checkout(dir: &Path) -> bool {
    fs::read_to_string(dir.join("cli/Cargo.toml"))
        .is_ok_and(|manifest| manifest.contains("name = \"stormglass\""))
}

/// Returns whether a checkout is in Cargo's cache, which Cargo can clean at any time.
fn is_cached(checkout: &Path) -> bool {
    checkout.join(".cargo-ok").exists()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_installation_from_git_gives_its_url_and_commit() {
        let record = |source: &str| {
            let version = env!("CARGO_PKG_VERSION");
            format!(
                "[v1]\n\"other 1.0.0 (git+https://example.org/other#00)\" = [\"other\"]\n\
                 \"stormglass {version} ({source})\" = [\"stormglass\"]\n"
            )
        };
        for query in ["", "?branch=main", "?tag=v1", "?rev=ab"] {
            let text = record(&format!("git+https://example.org/sg.git{query}#ab12"));
            let entry = DependencySource::of_installation(&text).unwrap().manifest_entry();
            assert_eq!(entry, r#"git = "https://example.org/sg.git", rev = "ab12""#);
        }
        assert_eq!(DependencySource::of_installation(&record("path+file:///sg/cli")), None);
    }
}
