//! Decides which entries of a directory each node gets as copies, and which as symbolic links.

use std::collections::VecDeque;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

/// The number of entries that are taken from subdirectories. Further directories are linked.
const NESTED_ENTRIES_MAX: usize = 256;
/// The total size of the copies. Further files are linked.
const COPIED_BYTES_MAX: u64 = 32 << 20;
/// The modification time of a file that its node has not changed. Any write replaces it, however soon.
pub(super) const UNCHANGED: Duration = Duration::from_secs(1_700_000_000);
/// Directories that tools manage, and in which no node keeps its state.
const LINKED_DIRECTORIES: [&str; 7] =
    [".git", ".venv", "__pycache__", "node_modules", "runs", "target", "venv"];

#[derive(Clone, Copy, Debug)]
enum Entry {
    Directory,
    Copy,
    Link,
}

/// The entries of a working directory by their relative paths, each after its parent.
#[derive(Debug)]
pub(super) struct Layout(Vec<(PathBuf, Entry)>);

impl Layout {
    /// Lists `source` breadth first, so that the limits affect the deepest entries.
    pub(super) fn of(source: &Path) -> io::Result<Layout> {
        let mut entries = Vec::new();
        let mut free_entries = NESTED_ENTRIES_MAX;
        let mut free_bytes = COPIED_BYTES_MAX;
        let mut pending = VecDeque::from(children(source, Path::new(""))?);
        while let Some(path) = pending.pop_front() {
            let is_managed = LINKED_DIRECTORIES.iter().any(|name| path.ends_with(name));
            let entry = match source.join(&path).metadata() {
                Ok(file) if is_data(&file) && file.len() <= free_bytes => {
                    free_bytes -= file.len();
                    Entry::Copy
                }
                Ok(file) if file.is_dir() && !is_managed => match children(source, &path) {
                    Ok(nested) if nested.len() <= free_entries => {
                        free_entries -= nested.len();
                        pending.extend(nested);
                        Entry::Directory
                    }
                    _ => Entry::Link,
                },
                _ => Entry::Link,
            };
            entries.push((path, entry));
        }
        Ok(Layout(entries))
    }

    /// Fills the empty directory `target`.
    pub(super) fn create(&self, source: &Path, target: &Path) -> io::Result<()> {
        for (path, entry) in &self.0 {
            let (from, to) = (source.join(path), target.join(path));
            match entry {
                Entry::Directory => fs::create_dir(to)?,
                Entry::Copy => copy(&from, &to)?,
                // Windows allows links only with a privilege.
                Entry::Link => link(&from, &to).or_else(|_| copy(&from, &to))?,
            }
        }
        Ok(())
    }
}

/// Returns the sorted entries of a directory below `root`, as paths that start at `root`.
pub(super) fn children(root: &Path, directory: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(root.join(directory))?;
    let paths = entries.map(|entry| Ok(directory.join(entry?.file_name())));
    let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

/// Copies a file, unless it has vanished or is unreadable, and so is of no use to a node.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let mut original = match File::open(from) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {
            return Ok(());
        }
        result => result?,
    };
    let mut file = File::create_new(to)?;
    io::copy(&mut original, &mut file)?;
    mark_unchanged(&file)
}

pub(super) fn mark_unchanged(file: &File) -> io::Result<()> {
    file.set_modified(UNIX_EPOCH + UNCHANGED)
}

/// Returns whether a file is regular and not executable. A new copy of an executable cannot be
/// started while the `fork` of another thread holds its descriptor.
fn is_data(file: &Metadata) -> bool {
    #[cfg(unix)]
    if std::os::unix::fs::MetadataExt::mode(file) & 0o111 != 0 {
        return false;
    }
    file.is_file()
}

pub(super) fn link(original: &Path, link: &Path) -> io::Result<()> {
    #[cfg(unix)]
    return std::os::unix::fs::symlink(original, link);
    #[cfg(windows)]
    return if original.is_dir() {
        std::os::windows::fs::symlink_dir(original, link)
    } else {
        std::os::windows::fs::symlink_file(original, link)
    };
    #[cfg(not(any(unix, windows)))]
    Err(io::Error::other(format!("cannot link {original:?} to {link:?}")))
}
