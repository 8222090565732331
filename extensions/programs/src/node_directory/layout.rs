//! Decides which entries of a directory each node gets as copies, and which as symbolic links.
//!
//! Only a program whose writes are guarded gets links to the user's data.

#![expect(
    clippy::disallowed_types,
    reason = "the times of files are constants, and not clock readings"
)]

use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind, Read};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use kernel::canonical::digest;

use crate::process::FORKS;

/// The number of entries that are taken from all subdirectories. Further directories are linked.
const NESTED_ENTRIES_MAX: usize = 1_024;
/// The same for the program's own directory, if further ones are omitted instead.
const UNGUARDED_ENTRIES_MAX: usize = 16_384;
/// The total size of the copies. Further files are linked or omitted.
const COPIED_BYTES_MAX: u64 = 32 << 20;
/// The size above which an executable is linked. Smaller ones are mostly scripts, which can write
/// next to themselves.
const COPIED_EXECUTABLE_BYTES_MAX: u64 = 1 << 20;
/// Directories that tools manage, and that can be too large to copy.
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
    /// Returns the layout that links the entries beyond the limits.
    pub(super) fn linking(source: &Path) -> io::Result<Layout> {
        let mut lister = Lister::new(source, source, NESTED_ENTRIES_MAX, true)?;
        lister.list(children(source, Path::new(""))?);
        Ok(Layout(lister.entries.into_iter().collect()))
    }

    /// Returns the layouts that omit the entries beyond the limits: that of `source`, and that of the
    /// root directory around it. The latter has the rest of the parent, and the ancestors' tool
    /// directories. The limits do not apply to the paths in `named`.
    pub(super) fn copying(source: &Path, named: &[&str]) -> io::Result<(Layout, Layout)> {
        let (top, own) = split_root(source);
        let mut lister = Lister::new(top, source, UNGUARDED_ENTRIES_MAX, false)?;
        lister
            .entries
            .extend(own.ancestors().map(|ancestor| (ancestor.to_owned(), Entry::Directory)));
        let relative = named.iter().map(Path::new).filter(|path| path.is_relative());
        for path in relative.filter_map(|path| normalized(own, path)) {
            lister.add_named(path);
        }
        lister.list(children(top, own)?);
        lister.free_entries = NESTED_ENTRIES_MAX;
        for (distance, ancestor) in own.ancestors().skip(1).enumerate() {
            let mut siblings = children(top, ancestor).unwrap_or_default();
            let has_room = distance == 0 && siblings.len() <= lister.free_entries;
            siblings
                .retain(|sibling| !own.starts_with(sibling) && (has_room || is_managed(sibling)));
            lister.free_entries = lister.free_entries.saturating_sub(siblings.len());
            lister.list(siblings);
        }
        let [mut inside, mut outside] = [Vec::new(), Vec::new()];
        for (path, entry) in lister.entries.into_iter().filter(|(path, _)| !own.starts_with(path)) {
            match path.strip_prefix(own) {
                Ok(below) => inside.push((below.to_owned(), entry)),
                Err(_) => outside.push((path, entry)),
            }
        }
        Ok((Layout(inside), Layout(outside)))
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

/// Lists a tree breadth first, so that the limits affect the deepest entries.
struct Lister<'a> {
    root: &'a Path,
    /// The entries by their paths below `root`. A parent sorts before its children.
    entries: BTreeMap<PathBuf, Entry>,
    free_entries: usize,
    free_bytes: u64,
    file_system: u64,
    is_guarded: bool,
}

impl<'a> Lister<'a> {
    fn new(
        root: &'a Path,
        source: &Path,
        free_entries: usize,
        is_guarded: bool,
    ) -> io::Result<Lister<'a>> {
        let file_system = device(&source.metadata()?);
        let entries = BTreeMap::new();
        Ok(Lister {
            root,
            entries,
            free_entries,
            free_bytes: COPIED_BYTES_MAX,
            file_system,
            is_guarded,
        })
    }

    /// Adds a path and its parents, if it exists and is in no tool directory.
    fn add_named(&mut self, path: PathBuf) {
        let Ok(file) = self.root.join(&path).metadata() else { return };
        let managed = path.ancestors().filter(|ancestor| is_managed(ancestor)).last();
        let path = managed.map_or(path.clone(), Path::to_owned);
        for parent in path.ancestors().skip(1) {
            self.entries.insert(parent.to_owned(), Entry::Directory);
        }
        if is_copied(&file) && !is_managed(&path) {
            self.entries.insert(path, Entry::Copy);
        } else if !self.entries.contains_key(&path) {
            self.list(vec![path]);
        }
    }

    fn list(&mut self, paths: Vec<PathBuf>) {
        let mut pending = VecDeque::from(paths);
        while let Some(path) = pending.pop_front() {
            let absolute = self.root.join(&path);
            let file =
                if self.is_guarded { absolute.symlink_metadata() } else { absolute.metadata() };
            let entry = match file {
                // Reading another file system, such as `/proc`, can block or have effects.
                Ok(file) if device(&file) != self.file_system && file.is_dir() => None,
                Ok(file) if is_copied(&file) && file.len() <= self.free_bytes => {
                    self.free_bytes -= file.len();
                    Some(Entry::Copy)
                }
                Ok(file) if file.is_dir() && self.is_linked(&path) => Some(Entry::Link),
                Ok(file) if file.is_dir() => match children(self.root, &path) {
                    Ok(nested) if nested.len() <= self.free_entries => {
                        self.free_entries -= nested.len();
                        pending.extend(nested);
                        Some(Entry::Directory)
                    }
                    _ => None,
                },
                Ok(file) if file.is_file() && is_executable(&file) && !is_copied(&file) => {
                    Some(Entry::Link)
                }
                _ => None,
            };
            let has_fallback = self.is_guarded || is_managed(&path);
            if let Some(entry) = entry.or(has_fallback.then_some(Entry::Link)) {
                self.entries.entry(path).or_insert(entry);
            }
        }
    }

    /// Returns whether a directory belongs to a tool. Without a guard, the top of a tool's directory
    /// is copied, because a node could have chosen the same name for its own files.
    fn is_linked(&self, directory: &Path) -> bool {
        if self.is_guarded {
            is_managed(directory)
        } else {
            directory.parent().is_some_and(is_managed)
        }
    }
}

fn is_managed(path: &Path) -> bool {
    LINKED_DIRECTORIES.iter().any(|name| path.ends_with(name))
}

/// Splits a canonical path into its root directory and the rest.
pub(super) fn split_root(path: &Path) -> (&Path, &Path) {
    let top = path.ancestors().last().unwrap_or(path);
    (top, path.strip_prefix(top).unwrap_or(path))
}

/// Joins two relative paths, and removes each `..`. Returns `None` if the result would start with one.
fn normalized(base: &Path, path: &Path) -> Option<PathBuf> {
    let mut joined = base.to_owned();
    for component in path.components() {
        match component {
            Component::ParentDir => joined.pop().then_some(())?,
            Component::Normal(name) => joined.push(name),
            _ => (),
        }
    }
    Some(joined)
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
pub(super) fn copy(from: &Path, to: &Path, relative: &Path) -> io::Result<()> {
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
