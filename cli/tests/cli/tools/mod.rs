//! Tests that need other programs, a package registry or privileges. `.ci/release tools` installs
//! the programs and runs these tests. A test fails if its program is missing.

mod engines;
mod exported_files;
#[cfg(target_os = "linux")]
mod netns;
mod own_crate;
