//! Writes output files without overwriting files that Stormglass did not create.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

use frontend::console::Console;
use frontend::error::Error;
use run::storage::bundle::MANIFEST_FILE;
use run::storage::{OutputPath, Unfinished};
use viz::export::{csv, shiviz};

/// Signatures of the files that Stormglass writes: a prefix, and a marker near the start.
const SIGNATURES: [(&[u8], &[u8]); 14] = [
    (b"; made by Stormglass", b""),
    (b"<svg xmlns=\"http://www.w3.org/2000/svg\" role=\"img\" aria-label=\"", b""),
    (b"\x89PNG", b"Software\0Stormglass"),
    (b"<?xml", b"<testsuite name=\"stormglass\""),
    (b"PK", MANIFEST_FILE.as_bytes()),
    (b"<!DOCTYPE html>", b"<title>Stormglass</title>"),
    (b"sequenceDiagram", b"made by Stormglass"),
    (b"digraph", b"made by Stormglass"),
    (b"{\"displayTimeUnit\"", b"Stormglass"),
    (b"{\"resourceSpans\"", b"\"stormglass\""),
    (b"\x0a\x0d\x0d\x0a", b"Stormglass"),
    (shiviz::PATTERN.as_bytes(), b""),
    (csv::HEADER.as_bytes(), b""),
    (b"{\"id\":", b",\"cause\":"),
];

/// Returns whether a path can be overwritten: it is a Stormglass file, empty, or not a regular
/// file.
pub fn is_safe_to_overwrite(path: &Path) -> bool {
    if !fs::metadata(path).is_ok_and(|metadata| metadata.is_file() && metadata.len() > 0) {
        return true;
    }
    let mut start = Vec::new();
    let read = File::open(path).and_then(|file| file.take(1_000).read_to_end(&mut start));
    let contains =
        |marker: &[u8]| start.windows(marker.len().max(1)).any(|window| window == marker);
    let has_signature = |(prefix, marker): &(&[u8], &[u8])| {
        start.starts_with(prefix) && (marker.is_empty() || contains(marker))
    };
    read.is_ok() && SIGNATURES.iter().any(has_signature)
}

/// Fails if `path` is a file that Stormglass did not create, unless `force` is set.
pub fn check_overwrite(path: &Path, force: bool) -> Result<(), Error> {
    if force || is_safe_to_overwrite(path) {
        return Ok(());
    }
    let error = format!(
        "{}: this file was not created by Stormglass; use --force to overwrite it",
        path.display()
    );
    Err(Error::usage(error))
}

/// Writes a file if [`check_overwrite`] allows it.
pub fn write_file(out: Console, path: &OutputPath, bytes: &[u8], force: bool) -> Result<(), Error> {
    check_overwrite(path, force)?;
    path.write(bytes).map_err(Error::io)?;
    out.print(format_args!("saved      {}\n", path.display()));
    Ok(())
}

/// Returns the error for a path that `stormglass new` refuses to overwrite.
pub fn already_exists(path: &str) -> Error {
    Error::usage(format!("{path} already exists; nothing was changed"))
}

/// Converts an error from creating `path`, which must be new.
pub fn creation_error(path: &str, error: io::Error) -> Error {
    match error.kind() {
        io::ErrorKind::AlreadyExists => already_exists(path),
        _ => Error::io(error),
    }
}

/// Creates the new directory `name` with files, each given as a relative path and a text. A failure
/// leaves nothing.
pub fn create_project(name: &str, files: &[(String, String)]) -> Result<(), Error> {
    let directory = OutputPath::named(name);
    directory.create_new_dir().map_err(|error| creation_error(name, error))?;
    let unfinished = Unfinished::adopt(&directory);
    for (path, text) in files {
        directory.join(path).write(text).map_err(Error::io)?;
    }
    unfinished.keep();
    Ok(())
}
