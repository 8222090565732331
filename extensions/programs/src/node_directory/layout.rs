//! Decides which entries of a directory each node gets as copies, and which as symbolic links.

#![expect(
    clippy::disallowed_types,
    reason = "the times of files are constants, and not clock readings"
)]

use std::collections::VecDeque;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use kernel::canonical::digest;

use crate::process::FORKS;

/// The number of entries that are taken from all subdirectories. Further directories are linked.
const NESTED_ENTRIES_MAX: usize = 1_024;
/// The total size of the copies. Further files are linked.
const COPIED_BYTES_MAX: u64 = 32 << 20;
/// The size above which an executable is linked. Smaller ones are mostly scripts, which can write
/// next to themselves.
const COPIED_EXECUTABLE_BYTES_MAX: u64 = 1 << 20;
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
        let file_system = device(&source.metadata()?);
        let mut pending = VecDeque::from(children(source, Path::new(""))?);
        while let Some(path) = pending.pop_front() {
            let is_managed = LINKED_DIRECTORIES.iter().any(|name| path.ends_with(name));
            let entry = match source.join(&path).symlink_metadata() {
                // Reading another file system, such as `/proc`, can block or have effects.
                Ok(file) if device(&file) != file_system && file.is_dir() => Entry::Link,
                Ok(file) if is_copied(&file) && file.len() <= free_bytes => {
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
                Entry::Copy => copy(&from, &to, path)?,
                // Windows allows links only with a privilege.
                Entry::Link => link(&from, &to).or_else(|_| copy(&from, &to, path))?,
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
fn copy(from: &Path, to: &Path, relative: &Path) -> io::Result<()> {
    let original = match File::open(from) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {
            return Ok(());
        }
        result => result?,
    };
    let metadata = original.metadata()?;
    let _no_forks = is_executable(&metadata).then(|| FORKS.write());
    let mut file = File::create_new(to)?;
    io::copy(&mut original.take(metadata.len()), &mut file)?;
    file.set_modified(unchanged_time(relative))?;
    file.set_permissions(metadata.permissions())
}

/// Returns the modification time that marks a file as unchanged by its node. Any write replaces it,
/// however soon, and it no longer matches after a rename.
pub(super) fn unchanged_time(relative: &Path) -> SystemTime {
    let name = digest(&relative.to_string_lossy()).hash;
    UNIX_EPOCH + Duration::from_secs(1_000_000_000 + name % 700_000_000)
}

fn is_copied(file: &Metadata) -> bool {
    file.is_file() && (!is_executable(file) || file.len() <= COPIED_EXECUTABLE_BYTES_MAX)
}

#[cfg(unix)]
fn device(file: &Metadata) -> u64 {
    std::os::unix::fs::MetadataExt::dev(file)
}

#[cfg(not(unix))]
const fn device(_: &Metadata) -> u64 {
    0
}

#[cfg(unix)]
fn is_executable(file: &Metadata) -> bool {
    std::os::unix::fs::MetadataExt::mode(file) & 0o111 != 0
}

#[cfg(not(unix))]
const fn is_executable(_: &Metadata) -> bool {
    false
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
