//! The file names and file operations that run directories and bundles share.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process;

/// File name of the resolved scenario.
pub const RESOLVED: &str = "scenario.resolved.ron";
/// File name of the report.
pub const REPORT: &str = "report.txt";
/// File name of the JSON result.
pub const RESULT: &str = "result.json";

/// Writes a file atomically. A failure, such as a full disk, leaves no partial file behind.
///
/// # Errors
/// Fails on an I/O error. The message includes the path.
pub fn write_atomically(path: &Path, bytes: &[u8]) -> io::Result<()> {
    stream_atomically(path, &mut |file| file.write_all(bytes))
}

/// Like [`write_atomically`], but `write` produces the contents piece by piece.
pub(crate) fn stream_atomically(
    path: &Path,
    write: &mut dyn FnMut(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    let temporary = temporary_path(path);
    let written = fs::File::create(&temporary).and_then(|file| {
        let mut file = io::BufWriter::with_capacity(1 << 16, file);
        write(&mut file)?;
        file.flush()
    });
    let result = written.and_then(|()| fs::rename(&temporary, path));
    result.map_err(|error| {
        let _ = fs::remove_file(&temporary);
        error_with_path(path, &error)
    })
}

/// Returns a temporary path for writing `path`. It is unique because another process may write the same file
/// concurrently.
pub(super) fn temporary_path(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.with_file_name(format!(".{name}.{}.new", process::id()))
}

/// Adds the path to an error's message.
#[must_use]
pub fn error_with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
