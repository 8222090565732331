//! Keeps the writes of a supervised node in its own directory.
//!
//! A link in that directory is replaced by a copy before the first write through it. A relative path
//! that leaves the directory is refused. An absolute path to the host's files is the program's choice.

use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use supervisor::{Access, WriteGuard};

use super::{NodeDirectory, layout};

/// The number of symbolic links that Linux follows in one path.
const LINKS_MAX: u32 = 40;

impl WriteGuard for NodeDirectory {
    fn prepare(&self, base: &Path, path: &Path, access: Access) -> io::Result<()> {
        let whole = base.join(path);
        let is_explicit = path.is_absolute() && !path.starts_with(&self.template.root_path);
        let exists = || whole.symlink_metadata().is_ok();
        if is_explicit || access == Access::NewEntry && exists() {
            return Ok(());
        }
        let target = self.resolve(&whole, access != Access::Entry, LINKS_MAX)?;
        if access == Access::WorkingDirectory || self.owns(&target) || is_device(&target) {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "a node cannot change `{}`, which is outside its private copy of the directory; use a \
             path inside it, or set `directory` to one that has both the program and this file",
            self.with_source_paths(&path.to_string_lossy())
        )))
    }
}

impl NodeDirectory {
    fn owns(&self, path: &Path) -> bool {
        path.starts_with(self.own.path()) || path.starts_with(self.temporary.path())
    }

    /// Returns the place to which an absolute path leads, after it has replaced this node's links to
    /// the host's files along the way.
    fn resolve(&self, path: &Path, follows_last: bool, links: u32) -> io::Result<PathBuf> {
        let mut current = PathBuf::new();
        let mut components = path.components();
        while let Some(component) = components.next() {
            if component == Component::ParentDir {
                current.pop();
                continue;
            }
            current.push(component);
            let rest = components.as_path();
            let Ok(target) = fs::read_link(&current) else { continue };
            if rest.as_os_str().is_empty() && !follows_last && self.owns(&current) {
                break;
            }
            let is_to_host = target.is_absolute() && !target.starts_with(&self.template.root_path);
            if self.owns(&current) && is_to_host && !is_device(&target) {
                self.replace_link(&current, &target)?;
            } else if links > 0 {
                current.pop();
                return self.resolve(&current.join(target).join(rest), follows_last, links - 1);
            }
        }
        Ok(current)
    }

    /// Replaces a link by a copy of its file, or by a directory of further links.
    fn replace_link(&self, link: &Path, original: &Path) -> io::Result<()> {
        fs::remove_file(link)?;
        if !original.is_dir() {
            return layout::copy(original, link, link.strip_prefix(self.path()).unwrap_or(link));
        }
        fs::create_dir(link)?;
        let names = layout::children(original, Path::new("")).unwrap_or_default();
        names.iter().try_for_each(|name| layout::link(&original.join(name), &link.join(name)))
    }
}

/// Returns whether a path leads to something that stores nothing, such as `/dev/null`.
fn is_device(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| !file.is_file() && !file.is_dir())
}
