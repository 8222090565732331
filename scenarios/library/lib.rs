//! The scenario library and its data files, embedded in the binary. `build.rs` lists the files.

use registry::LibraryFile;

macro_rules! library_file {
    ($path:literal) => {
        LibraryFile {
            path: concat!("scenarios/library/", $path),
            text: include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/", $path)),
        }
    };
}

/// All files, sorted by path.
pub static FILES: &[LibraryFile] = include!(concat!(env!("OUT_DIR"), "/library.rs"));
