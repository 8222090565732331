//! Tests the crate that `stormglass new protocol` generates.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::common::{assert_success, repository_root, stormglass, temp_dir, to_text};

/// Generates the crate `token-ring` in a temporary directory.
pub fn new_crate() -> (TempDir, PathBuf) {
    let directory = temp_dir();
    assert_success(
        stormglass()
            .args(["new", "protocol", "token-ring", "--stormglass"])
            .arg(repository_root())
            .current_dir(directory.path()),
    );
    let crate_dir = directory.path().join("token-ring");
    (directory, crate_dir)
}

/// Runs `cargo` in the crate, reusing this workspace's build artifacts. Returns whether it
/// succeeded, and its output.
pub fn cargo(crate_dir: &Path, arguments: &[&str]) -> (bool, String) {
    let output = Command::new(env!("CARGO"))
        .args(arguments)
        .current_dir(crate_dir)
        .env("CARGO_TARGET_DIR", repository_root().join("target"))
        .output()
        .expect("cargo should start");
    let printed = [output.stderr, output.stdout].concat();
    let printed = to_text(&printed);
    (output.status.success(), printed)
}

pub fn assert_cargo_succeeds(crate_dir: &Path, arguments: &[&str]) {
    let (succeeded, printed) = cargo(crate_dir, arguments);
    assert!(succeeded, "{arguments:?}: {printed}");
}

#[test]
fn new_protocol_generates_a_crate() {
    let (_directory, crate_dir) = new_crate();
    for file in [
        "Cargo.toml",
        "src/lib.rs",
        "src/main.rs",
        "tests/scenarios.rs",
        "scenarios/token-ring.ron",
    ] {
        let text = fs::read_to_string(crate_dir.join(file)).expect("the file should be readable");
        for placeholder in ["crate0", "Protocol0", "{ source }"] {
            assert!(
                !text.contains(placeholder),
                "{file} still contains the placeholder {placeholder}"
            );
        }
    }
    assert_cargo_succeeds(&crate_dir, &["metadata", "--no-deps", "--format-version", "1"]);
}

#[test]
fn only_the_binary_of_a_generated_crate_needs_the_command_line() {
    let (_directory, crate_dir) = new_crate();
    let dependencies = |options: &[&str]| {
        let command = [&["tree", "--offline", "--edges", "no-dev", "--prefix", "none"], options];
        let (succeeded, printed) = cargo(&crate_dir, &command.concat());
        assert!(succeeded, "{printed}");
        Vec::from_iter(printed.lines().filter_map(|it| Some(it.split_once(" v")?.0.to_owned())))
    };
    let with_binary = dependencies(&[]);
    let without_binary = dependencies(&["--no-default-features"]);
    for name in ["clap", "plotters", "oxhttp", "lsp-server", "redb", "stormglass-udp"] {
        assert!(with_binary.iter().any(|it| it == name), "{name}");
        assert!(!without_binary.iter().any(|it| it == name), "{name}");
    }
}

/// Cargo compiles a dependency again for other features, and so everything that depends on it.
#[test]
fn tests_reuse_the_dependencies_of_the_command() {
    let (_directory, crate_dir) = new_crate();
    for (directory, scope) in
        [(&crate_dir, "--package=token-ring"), (&repository_root(), "--workspace")]
    {
        let features = |options: &[&str]| {
            let command = ["tree", "--offline", "--prefix", "none", "--format", "{p} [{f}]"];
            let (succeeded, printed) = cargo(directory, &[&command, options].concat());
            assert!(succeeded, "{printed}");
            Vec::from_iter(printed.lines().map(|line| line.trim_end_matches(" (*)").to_owned()))
        };
        let in_tests = features(&[scope]);
        let mut changed = features(&["--edges", "no-dev"]);
        // Only the last crate has the feature `determinism`, which the workspace's tests add.
        changed
            .retain(|package| !in_tests.contains(package) && !package.starts_with("stormglass v"));
        changed.retain(|package| package.ends_with(']'));
        assert!(changed.is_empty(), "{changed:?}");
    }
}

#[test]
fn names_that_rust_cargo_or_windows_reserve_are_rejected() {
    let directory = temp_dir();
    for name in ["match", "build", "examples", "nul", "com1"] {
        let output = stormglass()
            .args(["new", "protocol", name])
            .current_dir(directory.path())
            .output()
            .unwrap();
        assert!(String::from_utf8_lossy(&output.stderr).contains("is reserved"), "{output:?}");
    }
}
