//! Keeps the files that a node has written in its storage. Over UDP, its next incarnation can be
//! another process, and each incarnation is replayed on its own.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Component, Path, PathBuf};

use hosted_rust::Storage;
use supervisor::{Access, WriteGuard};

use super::NodeDirectory;
use super::layout::{children, unchanged_time};

/// The start of the names of the copies in the storage.
const PREFIX: &str = "files/";

/// Stores the changed files of `directory`, and removes the copies of deleted ones.
pub(super) fn save(directory: &Path, storage: &Storage) -> io::Result<()> {
    let mut has_changed = false;
    let mut pending = children(directory, Path::new(""))?;
    while let Some(path) = pending.pop() {
        let absolute = directory.join(&path);
        // A program in real time can remove a file at any moment.
        let Ok(metadata) = absolute.symlink_metadata() else { continue };
        if metadata.is_dir() {
            pending.extend(children(directory, &path).unwrap_or_default());
        } else if metadata.is_file()
            && metadata.modified()? != unchanged_time(&path)
            && let Ok(file) = File::options().write(true).open(&absolute)
        {
            file.set_modified(unchanged_time(&path))?;
            let mut copy = storage.open(&format!("{PREFIX}{}", path.display()));
            copy.set_len(0)?;
            copy.write_all(&fs::read(&absolute).unwrap_or_default())?;
            copy.sync();
            has_changed = true;
        }
    }
    for (name, path) in copies(storage) {
        if !directory.join(path).exists() {
            storage.remove(&name)?;
            has_changed = true;
        }
    }
    if has_changed {
        storage.sync_directory();
    }
    Ok(())
}

/// Writes the stored files into a node's directory.
pub(super) fn restore(storage: &Storage, node: &NodeDirectory) -> io::Result<()> {
    let directory = node.path();
    for (name, path) in copies(storage) {
        let absolute = directory.join(&path);
        // A database can come from someone else, so no link may lead a write out of the directory.
        _ = node.prepare(directory, &path, Access::Entry);
        let mut parents = absolute.ancestors().skip(1).take_while(|parent| *parent != directory);
        if parents.any(Path::is_symlink) {
            continue;
        }
        fs::create_dir_all(absolute.parent().unwrap_or(directory))?;
        _ = fs::remove_file(&absolute);
        let mut file = File::create_new(&absolute)?;
        file.write_all(&storage.read(&name).unwrap_or_default())?;
        file.set_modified(unchanged_time(&path))?;
    }
    Ok(())
}

/// Returns the name of each copy, and the relative path of its file.
fn copies(storage: &Storage) -> impl Iterator<Item = (String, PathBuf)> {
    storage.list().into_iter().filter_map(|name| {
        let path = PathBuf::from(name.strip_prefix(PREFIX)?);
        let is_inside = path.components().all(|part| matches!(part, Component::Normal(_)));
        is_inside.then_some((name, path))
    })
}
