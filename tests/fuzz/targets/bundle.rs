//! Fuzzes the ZIP reader and the path checks for bundles. Nothing is written to disk.
//!
//! The fuzzer does not need to produce valid checksums, because they cover only file contents and
//! are verified after decompression.

#![no_main]

use std::path::{Component, Path};

use libfuzzer_sys::fuzz_target;
use run::storage::bundle::parse_for_fuzzing;

fuzz_target!(|data: &[u8]| {
    for (name, _) in parse_for_fuzzing(data).unwrap_or_default() {
        let path = Path::new("/bundle").join(&name);
        let escapes = path.components().any(|part| part == Component::ParentDir);
        assert!(path.starts_with("/bundle") && !escapes, "path traversal: {name:?}");
    }
});
