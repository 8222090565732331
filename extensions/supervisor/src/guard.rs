//! The approval of a program's changes to the files of its host.

use std::io;
use std::path::Path;

/// The way in which a call uses a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// It creates or changes the file that the path leads to.
    Contents,
    /// It removes, renames or replaces the last entry, even if that is a symbolic link.
    Entry,
    /// It adds the last entry, and fails if that exists.
    NewEntry,
    /// It makes the path its working directory.
    WorkingDirectory,
}

/// Decides on each call with which a program changes a file by its path.
pub trait WriteGuard {
    /// Prepares an access to `path`, which starts at the directory `base` unless it is absolute.
    ///
    /// # Errors
    /// An error makes the call fail with `EACCES`, and becomes a line of the program's log.
    fn prepare(&self, base: &Path, path: &Path, access: Access) -> io::Result<()>;
}
