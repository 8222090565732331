//! Checks that dependencies follow the layering in ARCHITECTURE.md.

use std::fs;
use std::path::{Path, PathBuf};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns all Rust files under a directory, with their contents.
fn sources(folder: &Path) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for entry in
        fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()))
    {
        let path = entry.expect("it can be read").path();
        if path.is_dir() {
            found.extend(sources(&path));
        } else if path.extension().is_some_and(|end| end == "rs") {
            let text = fs::read_to_string(&path).expect("it can be read");
            found.push((path, text));
        }
    }
    found
}

/// Returns the code of a file without comments or documentation.
fn code(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter(|line| !line.trim_start().starts_with("//"))
}

fn none_says(folder: &str, words: &[&str], why: &str) {
    let all = sources(&root().join(folder));
    assert!(!all.is_empty(), "{folder} has files");
    for (path, text) in all {
        for line in code(&text) {
            for word in words {
                assert!(!line.contains(word), "{}: {why}: {line}", path.display());
            }
        }
    }
}

/// Returns the workspace dependencies of each crate.
#[test]
fn crates_depend_only_downwards() {
    let ours = [
        "stormglass",
        "sim-core",
        "abstractions",
        "protocols",
        "scenarios",
        "shipped",
        "stats",
        "viz",
        "udp",
        "cluster",
    ];
    let allowed: [(&str, &[&str]); 10] = [
        ("sim-core", &[]),
        ("protocols/abstractions", &["sim-core"]),
        ("protocols", &["sim-core", "abstractions"]),
        ("stats", &["sim-core"]),
        ("scenarios", &["sim-core", "abstractions", "stats"]),
        ("shipped", &["sim-core", "protocols", "scenarios"]),
        ("udp", &["sim-core", "abstractions"]),
        ("cluster", &["sim-core", "abstractions", "scenarios", "udp"]),
        ("viz", &["sim-core", "stats"]),
        (
            "cli",
            &[
                "sim-core",
                "protocols",
                "stats",
                "scenarios",
                "shipped",
                "viz",
                "udp",
                "cluster",
            ],
        ),
    ];
    for (name, allowed) in allowed {
        let manifest =
            fs::read_to_string(root().join(name).join("Cargo.toml")).expect("a manifest");
        let dependencies = manifest
            .split("[dependencies]")
            .nth(1)
            .expect("dependencies");
        let dependencies = dependencies.split("\n[").next().expect("a section");
        for line in dependencies.lines().filter(|line| !line.trim().is_empty()) {
            let dependency = line.split(['.', ' ', '=']).next().expect("a name");
            if ours.contains(&dependency) {
                assert!(
                    allowed.contains(&dependency),
                    "{name} may not depend on {dependency}"
                );
            }
        }
    }
}

#[test]
fn the_core_is_small() {
    let manifest = fs::read_to_string(root().join("sim-core/Cargo.toml")).expect("a manifest");
    let section = manifest
        .split("[dependencies]")
        .nth(1)
        .and_then(|rest| rest.split("\n[").next())
        .expect("dependencies");
    let count = section
        .lines()
        .filter(|line| !line.trim().is_empty())
        .count();
    assert!(
        count <= 3,
        "the core has at most three dependencies, not {count}"
    );
}

#[test]
fn the_kernel_never_imports_the_engine() {
    none_says(
        "sim-core/src/kernel",
        &["sim::", "trace::", "std::net", "std::fs"],
        "the kernel knows no engine",
    );
}

#[test]
fn parser_contains_no_scenario_keywords() {
    none_says(
        "scenarios/src/reader",
        &["crate::format", "crate::overlay", "crate::run"],
        "the reader is general",
    );
}

#[test]
fn the_trace_never_imports_the_engine() {
    none_says(
        "sim-core/src/trace",
        &["crate::sim"],
        "a trace is read without the simulator",
    );
}

#[test]
fn protocols_import_no_driver() {
    for folder in ["protocols/src", "protocols/abstractions/src"] {
        none_says(
            folder,
            &["sim::", "trace::", "std::"],
            "a protocol names no driver",
        );
        let text = fs::read_to_string(root().join(folder).join("lib.rs")).expect("it is there");
        assert!(text.contains("#![no_std]"));
    }
}

#[test]
fn only_the_cli_prints() {
    let words = ["println!", "print!(", "std::env", "stdout()"];
    for folder in [
        "sim-core/src",
        "protocols/src",
        "protocols/abstractions/src",
        "scenarios/src",
        "shipped/src",
        "stats/src",
        "cluster/src",
        "viz/src",
    ] {
        none_says(folder, &words, "a library prints nothing");
    }
    // The stable storage tests communicate with a child process.
    for (path, text) in sources(&root().join("udp/src")) {
        let is_test = path.file_name().is_some_and(|name| name == "tests.rs");
        // The one environment variable, which disables the Linux-only optimizations.
        let checked = |line: &&str| !is_test && !line.contains("STORMGLASS_PORTABLE");
        for line in code(&text).filter(checked) {
            let said = words.iter().find(|word| line.contains(**word));
            assert_eq!(said, None, "{}: a library prints nothing", path.display());
        }
    }
}

#[test]
fn only_real_network_code_uses_sockets() {
    for folder in [
        "sim-core/src",
        "protocols/src",
        "protocols/abstractions/src",
        "scenarios/src",
        "shipped/src",
        "stats/src",
        "viz/src",
    ] {
        none_says(
            folder,
            &["std::net", "SocketAddr", "UdpSocket"],
            "only `udp` opens sockets",
        );
    }
}

#[test]
fn no_crate_has_unsafe_code() {
    for (name, file) in [
        ("sim-core", "lib.rs"),
        ("protocols", "lib.rs"),
        ("protocols/abstractions", "lib.rs"),
        ("scenarios", "lib.rs"),
        ("udp", "lib.rs"),
        ("cluster", "lib.rs"),
        ("shipped", "lib.rs"),
        ("cli", "lib.rs"),
        ("cli", "main.rs"),
    ] {
        let text =
            fs::read_to_string(root().join(name).join("src").join(file)).expect("it is there");
        assert!(text.contains("#![forbid(unsafe_code)]"), "{name}");
    }
}
