//! Checks that dependencies follow the layering in ARCHITECTURE.md, and that sibling modules form
//! no new import cycle.

mod cycles;
mod modules;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use serde_json::Value;

/// The remaining import cycles between sibling modules, each after the directory of its crate. This
/// list may only shrink: do not add an entry, or a module to an entry.
const KNOWN_CYCLES: &[&str] = &[
    // The rules of a recursive-descent parser call each other.
    "scenarios/format: expect::{bound, metric, outputs, parser}",
    // The host and its transport emit the effects of the layer that owns them.
    "extensions/programs: servers::{host, layer, transport}",
    // All replicated logs use the messages of `in_sync`, which uses their common settings.
    "protocols/messaging: partitioned_log::{in_sync, log_settings, protocol_spec, router}",
    // An entry creates configured protocols, and each of them contains its entry.
    "protocols/registry: {configured, entry, port_event}",
    // `Property::quiescence` returns a type that implements `Property`.
    "sim-core/kernel: property::{checker, quiescence}",
    // A node's layer passes a context to its handlers, and that context emits the layer's effects.
    "sim-core/kernel: node::{context, invariants, layer}",
    // The combinators of `Protocol` return types that implement `Protocol`.
    "sim-core/kernel: {beside, invariant, nested, offering, protocol, roles, stack}",
];

pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns all Rust files under a directory, with their contents.
pub fn rust_sources(directory: &Path) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for entry in
        fs::read_dir(directory).unwrap_or_else(|error| panic!("{}: {error}", directory.display()))
    {
        let path = entry.expect("the directory entry should be readable").path();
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
    text.lines().filter(|line| !line.trim_start().starts_with("//"))
}

fn assert_no_code_contains(directory: &str, patterns: &[&str], rule: &str) {
    let files = rust_sources(&root().join(directory));
    assert!(!files.is_empty(), "{directory} should contain Rust files");
    for (path, text) in files {
        for line in code_lines(&text) {
            for pattern in patterns {
                assert!(!line.contains(pattern), "{}: {rule}: {line}", path.display());
            }
        }
    }
}

/// Returns the names of the protocol families, including `base`.
fn families() -> Vec<String> {
    let entries = fs::read_dir(root().join("protocols")).expect("the directory should exist");
    let crates = entries.flatten().filter(|it| it.path().is_dir());
    crates
        .filter_map(|it| it.file_name().into_string().ok())
        .filter(|it| it != "registry")
        .collect()
}

fn manifest(directory: &str) -> String {
    fs::read_to_string(root().join(directory).join("Cargo.toml"))
        .expect("the manifest should be readable")
}

/// A member of the workspace.
struct Crate {
    /// The directory, relative to the root and with `/` as the separator.
    directory: String,
    /// The dependencies of all kinds, for all targets and features.
    dependencies: Vec<Dependency>,
}

struct Dependency {
    /// The name by which the crate imports it.
    name: String,
    /// Its directory, if it is a member of the workspace.
    directory: Option<String>,
    is_for_tests: bool,
}

/// The members of the workspace as Cargo resolves them, except for those in `tests`.
static PRODUCT_CRATES: LazyLock<Vec<Crate>> = LazyLock::new(|| {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--offline", "--format-version", "1"])
        .current_dir(root())
        .output()
        .expect("Cargo should start");
    let metadata: Value = serde_json::from_slice(&output.stdout).expect("Cargo should print JSON");
    let string = |it: &Value| it.as_str().expect("the value should be a string").to_owned();
    let list = |it: &Value| it.as_array().expect("the value should be a list").clone();
    let workspace = string(&metadata["workspace_root"]);
    let relative = |path: &str| path[workspace.len() + 1..].replace('\\', "/");
    let dependency = |it: Value| Dependency {
        name: it["rename"].as_str().map_or_else(|| string(&it["name"]), str::to_owned),
        directory: it["path"].as_str().map(relative),
        is_for_tests: it["kind"] == "dev",
    };
    let members = list(&metadata["packages"]).into_iter().map(|package| Crate {
        directory: relative(&string(&package["manifest_path"])).replace("/Cargo.toml", ""),
        dependencies: list(&package["dependencies"]).into_iter().map(dependency).collect(),
    });
    members.filter(|it| !it.directory.starts_with("tests/")).collect()
});

/// Returns the dependencies of a crate, without those of its tests.
fn dependencies(directory: &str) -> impl Iterator<Item = &'static Dependency> {
    let member = PRODUCT_CRATES.iter().find(|it| it.directory == directory);
    let member = member.unwrap_or_else(|| panic!("{directory} should be a crate"));
    member.dependencies.iter().filter(|it| !it.is_for_tests)
}

/// Returns the root files of a crate's library and binary.
fn root_files(directory: &str) -> Vec<PathBuf> {
    let candidates = ["src/lib.rs", "src/main.rs", "lib.rs"];
    let mut files = Vec::from(candidates.map(|it| root().join(directory).join(it)));
    files.retain(|it| it.exists());
    assert!(!files.is_empty(), "{directory} should contain one of {candidates:?}");
    files
}

#[test]
fn sibling_modules_form_only_the_known_cycles() {
    let mut stale = BTreeSet::from_iter(KNOWN_CYCLES.iter().copied());
    let mut errors = String::new();
    for Crate { directory, .. } in PRODUCT_CRATES.iter() {
        for cycle in root_files(directory).iter().flat_map(|it| cycles::find_cycles(it)) {
            let entry = format!("{directory}: {}", cycle.name);
            if !stale.remove(entry.as_str()) {
                errors += &format!("unlisted cycle in {directory}: {cycle}");
            }
        }
    }
    for entry in stale {
        errors += &format!("stale entry: {entry}\n");
    }
    assert!(
        errors.is_empty(),
        "{errors}\nIf a cycle is new or has grown, move the shared items to a module that imports \
        none of its members. If it has shrunk or is gone, update `KNOWN_CYCLES`."
    );
}

/// The core builds and passes its own tests without `extensions` and `cli`.
#[test]
fn the_core_depends_only_on_the_core() {
    let is_core = |directory: &str| {
        let top_level = directory.split('/').next().unwrap_or_default();
        ["sim-core", "protocols", "scenarios", "viz", "udp"].contains(&top_level)
    };
    for member in PRODUCT_CRATES.iter().filter(|it| is_core(&it.directory)) {
        for directory in member.dependencies.iter().filter_map(|it| it.directory.as_deref()) {
            assert!(is_core(directory), "{} must not depend on {directory}", member.directory);
        }
    }
}

/// Each crate depends only on the workspace crates in the layers below it. Only `builtin` depends
/// on an optional family.
#[test]
fn crates_depend_only_on_lower_layers() {
    let mut unchecked = BTreeSet::from_iter(PRODUCT_CRATES.iter().map(|it| it.directory.as_str()));
    let mut check = |directory: &str, allowed: &str| {
        unchecked.remove(directory);
        for Dependency { name, .. } in dependencies(directory).filter(|it| it.directory.is_some()) {
            assert!(
                name == "macros" || allowed.split(' ').any(|it| it == name),
                "{directory} must not depend on {name}"
            );
        }
    };
    check("sim-core/macros", "");
    check("sim-core/kernel", "");
    check("sim-core/engine", "kernel");
    check("sim-core/stats", "kernel");
    check("sim-core/allocator", "");
    check("sim-core/input", "");
    check("protocols/base", "kernel");
    check("protocols/clocks", "kernel");
    check("protocols/links", "kernel base");
    check("protocols/rpc", "kernel base links");
    check("protocols/registry", "kernel engine links");
    // This crate is the slowest to compile, so an edit of a tool must not affect it.
    check("cli/builtin", &format!("kernel registry programs python {}", families().join(" ")));
    check("scenarios/library", "registry");
    check("extensions/history-checker", "kernel base");
    check("scenarios/format", "kernel engine input links registry");
    check("scenarios/run", "kernel engine links registry format");
    check("scenarios/search", "kernel engine registry format run");
    check("scenarios/sweep", "kernel engine stats allocator registry format run");
    check("extensions/affinity", "");
    check("extensions/supervisor", "affinity");
    check("extensions/libc-interposer", "kernel");
    check("extensions/hosted-rust", "kernel engine");
    check("extensions/programs", "kernel base links hosted-rust supervisor");
    check("extensions/python", "kernel affinity");
    check("udp/runtime", "kernel engine input links");
    check("udp/cluster", "kernel engine links registry format run udp");
    check("viz", "kernel engine input stats");
    check("extensions/playground/backend", "kernel engine registry format run search sweep viz");
    check("extensions/playground/wasm", "format library builtin playground python");
    let tools = "registry format run search sweep history-checker";
    check("cli/frontend", "kernel engine input links registry format run search");
    check(
        "cli/commands",
        &format!("kernel engine input stats {tools} frontend viz playground udp cluster programs"),
    );
    for family in families() {
        check(&format!("protocols/{family}"), &format!("kernel {}", families().join(" ")));
    }
    let hosts = "hosted-rust libc-interposer";
    check(
        "cli",
        &format!(
            "kernel engine registry format library run search udp {hosts} builtin frontend commands"
        ),
    );
    assert!(unchecked.is_empty(), "add these crates to a layer: {unchecked:?}");
}

/// Four of the dependencies serve the explorer: three for its hash tables, and `petgraph` for its
/// cycles. `base` is always enabled and needs `petgraph` too, so it adds no crate to a build.
#[test]
fn core_has_at_most_seven_dependencies() {
    let all = dependencies("sim-core/kernel").chain(dependencies("sim-core/engine"));
    let third_party = all.filter(|it| it.directory.is_none());
    let count = BTreeSet::from_iter(third_party.map(|it| &it.name)).len();
    assert!(count <= 7, "sim-core must have at most seven dependencies, found {count}");
}

#[test]
fn the_kernel_performs_no_io() {
    assert_no_code_contains(
        "sim-core/kernel/src",
        &["std::net", "std::fs"],
        "the kernel must not perform I/O",
    );
}

#[test]
fn parser_contains_no_scenario_keywords() {
    for (path, text) in rust_sources(&root().join("scenarios/format/src/syntax")) {
        for line in code_lines(&text).map(|it| it.replace("crate::syntax", "")) {
            assert!(
                !line.contains("crate::") && !line.contains("registry::"),
                "{}: the parser must not depend on the scenario format: {line}",
                path.display()
            );
        }
    }
}

#[test]
fn the_trace_never_imports_the_engine() {
    assert_no_code_contains(
        "sim-core/engine/src/trace",
        &["crate::sim"],
        "traces must be readable without the simulator",
    );
}

/// A `no_std` crate cannot print, read a clock or open a socket.
#[test]
fn families_do_not_use_the_standard_library() {
    for family in families() {
        let directory = format!("protocols/{family}/src");
        assert_no_code_contains(&directory, &["std::"], "protocols must not use `std`");
        let text = fs::read_to_string(root().join(directory).join("lib.rs"))
            .expect("lib.rs should be readable");
        assert!(text.contains("#![no_std]"));
    }
}

#[test]
fn only_the_cli_prints() {
    let patterns = ["println!", "print!(", "std::env", "stdout()"];
    for directory in [
        "sim-core/engine/src",
        "extensions/hosted-rust/src",
        "sim-core/kernel/src",
        "protocols/registry/src",
        "scenarios/format/src",
        "scenarios/run/src",
        "scenarios/search/src",
        "scenarios/sweep/src",
        "extensions/history-checker/src",
        "cli/builtin/src",
        "sim-core/stats/src",
        "udp/cluster/src",
        "viz/src",
    ] {
        assert_no_code_contains(directory, &patterns, "library crates must not print");
    }
    // The stable storage tests communicate with a child process.
    for (path, text) in rust_sources(&root().join("udp/runtime/src")) {
        let is_test = path.file_name().is_some_and(|name| name == "tests.rs");
        // The only allowed environment variable is the one that disables the Linux-only
        // optimizations.
        let is_checked = |line: &&str| !is_test && !line.contains("STORMGLASS_PORTABLE");
        for line in code_lines(&text).filter(is_checked) {
            let violation = patterns.iter().find(|pattern| line.contains(**pattern));
            assert_eq!(violation, None, "{}: library crates must not print", path.display());
        }
    }
}

#[test]
fn only_real_network_code_uses_sockets() {
    for directory in [
        "sim-core/engine/src",
        "extensions/hosted-rust/src",
        "sim-core/kernel/src",
        "protocols/registry/src",
        "scenarios/format/src",
        "scenarios/run/src",
        "scenarios/search/src",
        "scenarios/sweep/src",
        "extensions/history-checker/src",
        "cli/builtin/src",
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

/// The workspace's lints forbid `unsafe`.
#[test]
fn no_crate_has_unsafe_code() {
    assert!(manifest("").contains("unsafe_code = \"forbid\""));
    let others = "sim-core/kernel sim-core/engine protocols/registry scenarios/format \
        scenarios/run scenarios/search scenarios/sweep extensions/history-checker udp/runtime udp/cluster \
        cli/builtin cli/frontend cli/commands cli";
    let families = families().into_iter().map(|it| format!("protocols/{it}"));
    for directory in others.split(' ').map(str::to_owned).chain(families) {
        let manifest = manifest(&directory);
        let mut lints = manifest.lines().skip_while(|it| *it != "[lints]");
        assert_eq!(lints.nth(1), Some("workspace = true"), "{directory}");
    }
}
