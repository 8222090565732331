//! The test harness: paths in the repository, temporary directories, and ways to run the command.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use tempfile::TempDir;

/// Path of the `stormglass` executable.
pub const PROGRAM: &str = env!("CARGO_BIN_EXE_stormglass");

/// An environment variable that saves the command from hashing its executable.
pub const BUILD_ID: (&str, &str) = ("STORMGLASS_TEST_BUILD_ID", "00000000-0");

/// Returns a `stormglass` command with empty standard input.
pub fn stormglass() -> Command {
    let mut command = Command::new(PROGRAM);
    command.stdin(Stdio::null()).env(BUILD_ID.0, BUILD_ID.1);
    command
}

/// Runs a command to completion.
pub fn output_of(command: &mut Command) -> Output {
    let output = command.output();
    output.unwrap_or_else(|error| panic!("{command:?}: {error}"))
}

/// Runs a command and asserts that it succeeds.
#[track_caller]
pub fn assert_success(command: &mut Command) -> Output {
    let output = output_of(command);
    let stderr = to_text(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{command:?}: {stderr}");
    output
}

/// Runs `stormglass` in a directory.
pub fn run_in(directory: &Path, arguments: &[&str]) -> Output {
    output_of(stormglass().args(arguments).current_dir(directory))
}

/// Runs `stormglass` in a directory, asserts that it succeeds, and returns its standard output.
#[track_caller]
pub fn run_successfully(directory: &Path, arguments: &[&str]) -> String {
    to_text(&assert_success(stormglass().args(arguments).current_dir(directory)).stdout)
}

/// Runs `stormglass` in a directory. Returns its standard output followed by its standard error,
/// and its exit code.
pub fn run_combined(directory: &Path, arguments: &[&str]) -> (String, Option<i32>) {
    let output = run_in(directory, arguments);
    let text = String::from_utf8([output.stdout, output.stderr].concat());
    (text.expect("the output should be UTF-8"), output.status.code())
}

/// Decodes the output of a command, replacing invalid UTF-8.
pub fn to_text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Creates an empty directory that is removed when the value is dropped.
pub fn temp_dir() -> TempDir {
    TempDir::new().expect("the temporary directory should be created")
}

/// Returns the absolute path of the repository.
pub fn repository_root() -> PathBuf {
    let parent = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    dunce::canonicalize(parent).expect("the repository root should exist")
}

/// Returns the directory of the scenario library.
pub fn library_dir() -> PathBuf {
    repository_root().join("scenarios/library")
}

/// Returns the path of a file in the scenario library, as a command-line argument.
pub fn library_path(file: &str) -> String {
    library_dir().join(file).display().to_string()
}

/// Makes the scenario library available as `directory/scenarios/library`.
pub fn add_library(directory: &Path) {
    fs::create_dir_all(directory.join("scenarios")).expect("creating the directory should succeed");
    let (library, target) = (library_dir(), directory.join("scenarios/library"));
    #[cfg(unix)]
    if std::os::unix::fs::symlink(&library, &target).is_ok() {
        return;
    }
    // Creating a symbolic link on Windows requires privileges.
    copy_dir(&library, &target);
}

/// Copies a directory recursively.
pub fn copy_dir(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("creating the directory should succeed");
    for entry in fs::read_dir(from).expect("the directory should be readable") {
        let name = entry.expect("the directory entry should be readable").file_name();
        if from.join(&name).is_file() {
            fs::copy(from.join(&name), to.join(&name)).expect("copying the file should succeed");
        } else {
            copy_dir(&from.join(&name), &to.join(&name));
        }
    }
}
