//! Files and directories that must not outlast a failure or an interrupt.

#![expect(clippy::disallowed_methods, reason = "removes only what this process has created")]

use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::{fs, io, mem};

/// The paths of all [`Unfinished`] values, because a process that exits runs no destructors.
static PATHS: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

fn lock() -> MutexGuard<'static, Vec<PathBuf>> {
    PATHS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A new file or directory, which is removed with its contents unless it is kept.
#[derive(Debug)]
pub struct Unfinished {
    /// `None` once it is kept.
    path: Option<PathBuf>,
}

impl Unfinished {
    /// Creates `path` with `create`, and also returns the result of that function.
    ///
    /// # Errors
    /// Returns the error of `create`.
    pub fn create<T>(
        path: &Path,
        create: impl FnOnce(&Path) -> io::Result<T>,
    ) -> io::Result<(T, Unfinished)> {
        let mut paths = lock();
        let created = create(path)?;
        paths.push(path.to_owned());
        Ok((created, Unfinished { path: Some(path.to_owned()) }))
    }

    /// Takes over a path that this process has created.
    #[must_use]
    pub fn adopt(path: &Path) -> Unfinished {
        lock().push(path.to_owned());
        Unfinished { path: Some(path.to_owned()) }
    }

    /// Keeps the file or directory.
    pub fn keep(mut self) {
        self.release(&mut lock());
    }

    /// Keeps the file under the name `target`, which it replaces atomically.
    ///
    /// # Errors
    /// Fails if the file cannot be renamed, and then removes it.
    pub fn rename(mut self, target: &Path) -> io::Result<()> {
        // Another thread can use the old name as soon as it is free.
        let mut paths = lock();
        let result = self.path.iter().try_for_each(|path| fs::rename(path, target));
        if result.is_ok() {
            self.release(&mut paths);
        }
        drop(paths);
        result
    }

    fn release(&mut self, paths: &mut Vec<PathBuf>) -> Option<PathBuf> {
        let path = self.path.take()?;
        if let Some(position) = paths.iter().rposition(|listed| *listed == path) {
            paths.remove(position);
        }
        Some(path)
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if self.path.is_some() {
            let mut paths = lock();
            self.release(&mut paths).iter().for_each(|path| remove(path));
        }
    }
}

/// Removes everything that is unfinished, for a process that is about to exit. Any thread that
/// starts or finishes a file afterward blocks.
pub fn remove_unfinished() {
    let paths = lock();
    paths.iter().for_each(|path| remove(path));
    mem::forget(paths);
}

fn remove(path: &Path) {
    // The caller reports the failure that led here, which matters more than a leftover.
    let _ = fs::remove_file(path).or_else(|_| fs::remove_dir_all(path));
}
