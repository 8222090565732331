//! What authors of protocols meet first: the crate that `stormglass new protocol` writes, and the errors of likely mistakes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

fn root() -> PathBuf {
    dunce::canonicalize(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."))
        .expect("the repository is above the crate")
}

/// Writes the crate `token-ring` into a folder of its own.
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

/// Runs `cargo` there, with what this workspace has built already: whether it succeeds, and what it says.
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
fn a_new_crate_is_a_crate() {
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
fn likely_mistakes_are_told_in_words_of_this_field() {
    let (_folder, own) = new_crate();
    let mistakes = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/mistakes");
    fs::create_dir(own.join("examples")).expect("a new folder");
    for (name, told) in [
        (
            "message_without_payload",
            "write `#[payload]` before the type",
        ),
        ("timer_without_copy", "`Alarm: Copy` is not satisfied"),
        (
            "port_unknown_to_scenarios",
            "scenarios do not know the port `Tickets`",
        ),
        (
            "process_in_the_place_of_its_recipe",
            "scenarios do not know `Process`: it is no recipe",
        ),
    ] {
        let file = format!("{name}.rs");
        fs::copy(mistakes.join(&file), own.join("examples").join(&file)).expect("a copy");
        let (succeeded, said) = cargo(&own, &["check", "--example", name]);
        assert!(!succeeded && said.contains(told), "{name}: {said}");
    }
}
