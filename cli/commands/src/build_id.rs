//! Identifies this build of the program, so that results of other builds are not reused.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::OnceLock;
use std::time::SystemTime;

use frontend::console::Console;
use run::storage::run_directory;

static BUILD_ID: OnceLock<String> = OnceLock::new();

/// Read buffer size, in bytes.
const BUFFER_SIZE: usize = 1 << 18;

/// Returns a hash of the running executable. Call this function before the runs start, because the
/// executable may be rebuilt while they are in progress. If the executable is unreadable, prints a
/// warning and returns a value that matches no stored result.
///
/// `STORMGLASS_TEST_BUILD_ID` replaces the hash. The tests set it, because hashing an unoptimized
/// executable takes ten times as long as a short run.
pub fn build_id(out: Console) -> &'static str {
    BUILD_ID.get_or_init(|| match hash_executable() {
        Ok(build) => build,
        Err(error) => {
            out.eprintln(format_args!(
                "warning: cannot read the running executable ({error}), so earlier results are not \
                 reused"
            ));
            let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
            format!("unknown-{:x}-{}", now.as_nanos(), std::process::id())
        }
    })
}

/// Returns whether this build produced results whose stored version is `version`.
pub fn is_this_build(out: Console, version: &str) -> bool {
    version.starts_with(build_id(out))
}

/// Prints a note if `file` belongs to a run that a different build produced.
pub fn note_if_other_build(out: Console, file: &Path) {
    if run_directory::read_build_id(file).is_some_and(|producer| producer != build_id(out)) {
        out.note("note: this run was made by another build; run it again for current results");
    }
}

fn hash_executable() -> io::Result<String> {
    if let Ok(build) = std::env::var("STORMGLASS_TEST_BUILD_ID") {
        return Ok(build);
    }
    checksum_and_length(File::open(std::env::current_exe()?)?)
}

/// Returns the checksum and length of a file, in hexadecimal.
pub fn checksum_and_length(mut file: impl Read) -> io::Result<String> {
    let mut hasher = crc32fast::Hasher::new();
    let mut buffer = vec![0; BUFFER_SIZE];
    let mut length = 0;
    loop {
        match file.read(&mut buffer) {
            Ok(0) => return Ok(format!("{:08x}-{length:x}", hasher.finalize())),
            Ok(count) => {
                hasher.update(&buffer[..count]);
                length += count;
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => (),
            Err(error) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uses the standard CRC-32 check value.
    #[test]
    fn build_id_is_checksum_and_length() {
        let build_id =
            checksum_and_length(&b"123456789"[..]).expect("reading from a slice should not fail");
        assert_eq!(build_id, "cbf43926-9");
    }
}
