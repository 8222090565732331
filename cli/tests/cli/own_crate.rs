//! Tests the crate that `stormglass new protocol` generates, and the compiler errors for common mistakes of protocol
//! authors.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::common::{assert_success, repository_root, stormglass, temp_dir, to_text};

/// Generates the crate `token-ring` in a temporary directory.
fn new_crate() -> (TempDir, PathBuf) {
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

/// Runs `cargo` in the crate, reusing this workspace's build artifacts. Returns whether it succeeded, and its output.
fn cargo(crate_dir: &Path, arguments: &[&str]) -> (bool, String) {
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

fn assert_cargo_succeeds(crate_dir: &Path, arguments: &[&str]) {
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
    assert_cargo_succeeds(
        &crate_dir,
        &["metadata", "--no-deps", "--format-version", "1"],
    );
}

#[test]
#[ignore = "slow: compiles Stormglass for a crate outside this workspace"]
fn a_new_crate_builds_runs_and_passes() {
    let (_directory, crate_dir) = new_crate();
    assert_cargo_succeeds(&crate_dir, &["test"]);
    assert_cargo_succeeds(
        &crate_dir,
        &[
            "run",
            "--",
            "run",
            "scenarios/token-ring.ron",
            "--all-variants",
        ],
    );
}

#[test]
#[ignore = "slow: type-checks Stormglass for a crate outside this workspace"]
fn common_mistakes_produce_domain_specific_errors() {
    let (_directory, crate_dir) = new_crate();
    let mistakes = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/mistakes");
    fs::create_dir(crate_dir.join("examples")).expect("creating the directory should succeed");
    for (name, expected_error) in [
        (
            "message_without_payload",
            "add `#[payload]` to the type definition",
        ),
        ("timer_without_copy", "`Alarm: Copy` is not satisfied"),
        (
            "port_unknown_to_scenarios",
            "the port `Tickets` cannot be used in scenarios",
        ),
        (
            "process_instead_of_spec",
            "`Process` cannot be used as a protocol in scenarios",
        ),
    ] {
        let file = format!("{name}.rs");
        fs::copy(mistakes.join(&file), crate_dir.join("examples").join(&file))
            .expect("copying the file should succeed");
        let (succeeded, printed) = cargo(&crate_dir, &["check", "--example", name]);
        assert!(
            !succeeded && printed.contains(expected_error),
            "{name}: {printed}"
        );
    }
}
