//! The file names that run directories and bundles share.

use std::io;
use std::path::Path;

/// File name of the resolved scenario.
pub const RESOLVED: &str = "scenario.resolved.ron";
/// File name of the report.
pub const REPORT: &str = "report.txt";
/// File name of the JSON result.
pub const RESULT: &str = "result.json";
/// File name of the list of data files that were inside the directory of the user's scenario, with
/// their hashes.
pub(super) const INPUTS: &str = "inputs.json";

/// Adds the path to an error's message.
#[must_use]
pub fn error_with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
