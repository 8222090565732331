//! Tests the crate that `stormglass new protocol` generates, and the compiler errors for common mistakes of protocol
//! authors.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

fn root() -> PathBuf {
    dunce::canonicalize(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."))
        .expect("the repository is above the crate")
}

/// Generates the crate `token-ring` in a temporary directory.
fn new_crate() -> (TempDir, PathBuf) {
    let folder = TempDir::new().expect("a folder");
    let output = Command::new(env!("CARGO_BIN_EXE_stormglass"))
        .args(["new", "protocol", "token-ring", "--stormglass"])
        .arg(root())
        .current_dir(folder.path())
        .output()
        .expect("the command can be run");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let own = folder.path().join("token-ring");
    (folder, own)
}

/// Runs `cargo` in the crate, reusing this workspace's build artifacts. Returns whether it succeeded, and its output.
fn cargo(own: &Path, words: &[&str]) -> (bool, String) {
    let output = Command::new(env!("CARGO"))
        .args(words)
        .current_dir(own)
        .env("CARGO_TARGET_DIR", root().join("target"))
        .output()
        .expect("cargo can be run");
    let said = [output.stderr, output.stdout].concat();
    let said = String::from_utf8_lossy(&said).into_owned();
    (output.status.success(), said)
}

fn succeeds(own: &Path, words: &[&str]) {
    let (succeeded, said) = cargo(own, words);
    assert!(succeeded, "{words:?}: {said}");
}

#[test]
fn new_protocol_generates_a_crate() {
    let (_folder, own) = new_crate();
    for file in [
        "Cargo.toml",
        "src/lib.rs",
        "src/main.rs",
        "tests/scenarios.rs",
        "scenarios/token-ring.ron",
    ] {
        let text = fs::read_to_string(own.join(file)).expect("it was written");
        for mark in ["crate0", "Protocol0", "{ source }"] {
            assert!(!text.contains(mark), "{file} has a {mark}");
        }
    }
    succeeds(&own, &["metadata", "--no-deps", "--format-version", "1"]);
}

#[test]
#[ignore = "minutes: it compiles Stormglass for a crate outside of this workspace"]
fn a_new_crate_builds_runs_and_passes() {
    let (_folder, own) = new_crate();
    succeeds(&own, &["test"]);
    succeeds(
        &own,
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
#[ignore = "minutes: it checks Stormglass for a crate outside of this workspace"]
fn common_mistakes_produce_domain_specific_errors() {
    let (_folder, own) = new_crate();
    let mistakes = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/mistakes");
    fs::create_dir(own.join("examples")).expect("a new folder");
    for (name, told) in [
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
            "process_in_the_place_of_its_recipe",
            "`Process` cannot be used as a protocol in scenarios",
        ),
    ] {
        let file = format!("{name}.rs");
        fs::copy(mistakes.join(&file), own.join("examples").join(&file)).expect("a copy");
        let (succeeded, said) = cargo(&own, &["check", "--example", name]);
        assert!(!succeeded && said.contains(told), "{name}: {said}");
    }
}
