//! Checks that dependencies follow the layering in ARCHITECTURE.md.

use std::fs;
use std::path::{Path, PathBuf};

pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns all Rust files under a directory, with their contents.
pub fn rust_sources(directory: &Path) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for entry in
        fs::read_dir(directory).unwrap_or_else(|error| panic!("{}: {error}", directory.display()))
    {
        let path = entry
            .expect("the directory entry should be readable")
            .path();
        if path.is_dir() {
            found.extend(rust_sources(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).expect("the source file should be readable");
            found.push((path, text));
        }
    }
    found
}

/// Returns the code of a file without comments or documentation.
fn code_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter(|line| !line.trim_start().starts_with("//"))
}

fn assert_no_code_contains(directory: &str, patterns: &[&str], rule: &str) {
    let files = rust_sources(&root().join(directory));
    assert!(!files.is_empty(), "{directory} should contain Rust files");
    for (path, text) in files {
        for line in code_lines(&text) {
            for pattern in patterns {
                assert!(
                    !line.contains(pattern),
                    "{}: {rule}: {line}",
                    path.display()
                );
            }
        }
    }
}

/// Each crate depends only on the workspace crates in the layers below it.
#[test]
fn crates_depend_only_on_lower_layers() {
    let workspace_crates = [
        "stormglass",
        "sim-core",
        "spec",
        "protocols",
        "scenarios",
        "builtin",
        "stats",
        "viz",
        "udp",
        "cluster",
        "adapter",
        "determinism",
        "external",
        "supervisor",
    ];
    let allowed: [(&str, &[&str]); 14] = [
        ("adapter/supervisor", &[]),
        (
            "adapter/external",
            &["sim-core", "spec", "scenarios", "adapter", "supervisor"],
        ),
        ("adapter", &["sim-core"]),
        ("adapter/determinism", &["sim-core"]),
        ("sim-core", &[]),
        ("protocols/spec", &["sim-core"]),
        ("protocols", &["sim-core", "spec"]),
        ("sim-core/stats", &["sim-core"]),
        ("scenarios", &["sim-core", "spec", "stats"]),
        (
            "protocols/builtin",
            &["protocols", "scenarios", "external", "sim-core", "spec"],
        ),
        ("udp", &["sim-core", "spec"]),
        ("udp/cluster", &["sim-core", "spec", "scenarios", "udp"]),
        ("viz", &["sim-core", "stats"]),
        (
            "cli",
            &[
                "sim-core",
                "spec",
                "protocols",
                "stats",
                "scenarios",
                "builtin",
                "viz",
                "udp",
                "cluster",
                "adapter",
                "determinism",
                "external",
            ],
        ),
    ];
    for (name, allowed) in allowed {
        let manifest = fs::read_to_string(root().join(name).join("Cargo.toml"))
            .expect("the manifest should be readable");
        let dependencies = manifest
            .split("[dependencies]")
            .nth(1)
            .expect("the manifest should have a dependencies section");
        let dependencies = dependencies
            .split("\n[")
            .next()
            .expect("the dependencies section should exist");
        for line in dependencies.lines().filter(|line| !line.trim().is_empty()) {
            let dependency = line
                .split(['.', ' ', '='])
                .next()
                .expect("a dependency line should start with a name");
            if workspace_crates.contains(&dependency) {
                assert!(
                    allowed.contains(&dependency),
                    "{name} must not depend on {dependency}"
                );
            }
        }
    }
}

/// Three of the dependencies are the hash tables of the explorer.
#[test]
fn core_has_at_most_six_dependencies() {
    let manifest = fs::read_to_string(root().join("sim-core/Cargo.toml"))
        .expect("the manifest should be readable");
    let section = manifest
        .split("[dependencies]")
        .nth(1)
        .and_then(|rest| rest.split("\n[").next())
        .expect("the manifest should have a dependencies section");
    let count = section
        .lines()
        .filter(|line| !line.trim().is_empty())
        .count();
    assert!(
        count <= 6,
        "sim-core must have at most six dependencies, found {count}"
    );
}

#[test]
fn the_kernel_never_imports_the_engine() {
    assert_no_code_contains(
        "sim-core/src/kernel",
        &["sim::", "trace::", "std::net", "std::fs"],
        "the kernel must not import the engine",
    );
}

#[test]
fn parser_contains_no_scenario_keywords() {
    assert_no_code_contains(
        "scenarios/src/syntax",
        &["crate::format", "crate::overlay", "crate::run"],
        "the parser must not depend on the scenario format",
    );
}

#[test]
fn the_trace_never_imports_the_engine() {
    assert_no_code_contains(
        "sim-core/src/trace",
        &["crate::sim"],
        "traces must be readable without the simulator",
    );
}

#[test]
fn protocols_import_no_driver() {
    for directory in ["protocols/src", "protocols/spec/src"] {
        assert_no_code_contains(
            directory,
            &["sim::", "trace::", "std::"],
            "protocols must not import a driver",
        );
        let text = fs::read_to_string(root().join(directory).join("lib.rs"))
            .expect("lib.rs should be readable");
        assert!(text.contains("#![no_std]"));
    }
}

#[test]
fn only_the_cli_prints() {
    let patterns = ["println!", "print!(", "std::env", "stdout()"];
    for directory in [
        "sim-core/src",
        "adapter/src",
        "protocols/src",
        "protocols/spec/src",
        "scenarios/src",
        "protocols/builtin/src",
        "sim-core/stats/src",
        "udp/cluster/src",
        "viz/src",
    ] {
        assert_no_code_contains(directory, &patterns, "library crates must not print");
    }
    // The stable storage tests communicate with a child process.
    for (path, text) in rust_sources(&root().join("udp/src")) {
        let is_test = path.file_name().is_some_and(|name| name == "tests.rs");
        // The only allowed environment variable is the one that disables the Linux-only optimizations.
        let is_checked = |line: &&str| !is_test && !line.contains("STORMGLASS_PORTABLE");
        for line in code_lines(&text).filter(is_checked) {
            let violation = patterns.iter().find(|pattern| line.contains(**pattern));
            assert_eq!(
                violation,
                None,
                "{}: library crates must not print",
                path.display()
            );
        }
    }
}

#[test]
fn only_real_network_code_uses_sockets() {
    for directory in [
        "sim-core/src",
        "adapter/src",
        "protocols/src",
        "protocols/spec/src",
        "scenarios/src",
        "protocols/builtin/src",
        "sim-core/stats/src",
        "viz/src",
    ] {
        assert_no_code_contains(
            directory,
            &["std::net", "SocketAddr", "UdpSocket"],
            "this crate must not use sockets",
        );
    }
}

#[test]
fn no_crate_has_unsafe_code() {
    for (name, file) in [
        ("sim-core", "lib.rs"),
        ("protocols", "lib.rs"),
        ("protocols/spec", "lib.rs"),
        ("scenarios", "lib.rs"),
        ("udp", "lib.rs"),
        ("udp/cluster", "lib.rs"),
        ("protocols/builtin", "lib.rs"),
        ("cli", "lib.rs"),
        ("cli", "main.rs"),
    ] {
        let text = fs::read_to_string(root().join(name).join("src").join(file))
            .expect("the crate root should be readable");
        assert!(text.contains("#![forbid(unsafe_code)]"), "{name}");
    }
}
