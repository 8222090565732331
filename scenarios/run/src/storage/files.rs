//! The file names that run directories and bundles share.

use std::io;
use std::path::{Path, PathBuf};

pub use format::stored::RESOLVED;

/// File name of the report.
pub const REPORT: &str = "report.txt";
/// File name of the JSON result.
pub const RESULT: &str = "result.json";
/// File name of the finished trace.
pub(super) const TRACE: &str = "trace.bin";
/// File name of the list of data files that were inside the directory of the user's scenario, with
/// their hashes.
pub(super) const INPUTS: &str = "inputs.json";

/// Adds the path to an error's message.
#[must_use]
pub fn error_with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Returns the present path of a project's file, whose absolute path is `recorded` in the file
/// `stored`.
///
/// If the project directory has been renamed or moved, `stored` has moved with it. The file is then
/// below one of the directories that contain `stored`, at the longest end of its recorded path.
#[must_use]
pub fn relocate(recorded: &Path, stored: &Path) -> PathBuf {
    let search = || {
        let stored = dunce::canonicalize(stored).ok()?;
        let ends =
            recorded.ancestors().skip(1).filter_map(|start| recorded.strip_prefix(start).ok());
        let ends = Vec::from_iter(ends.filter(|end| end.is_relative()));
        let in_parents = |end| stored.ancestors().skip(1).map(move |parent| parent.join(end));
        ends.into_iter().rev().flat_map(in_parents).find(|path| path.is_file())
    };
    if recorded.exists() { recorded.to_owned() } else { search().unwrap_or(recorded.to_owned()) }
}
