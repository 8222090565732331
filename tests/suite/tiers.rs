//! Checks that some command runs every ignored test.

use crate::imports::{root, rust_sources};

/// Packages, and the directories of their tests that `.ci/slow` compiles.
const SLOW_TIER: [(&str, &str); 7] = [
    ("stormglass-history-checker", "extensions/history-checker/src"),
    ("stormglass-commands", "cli/commands/src"),
    ("stormglass", "cli/tests/cli"),
    ("stormglass-format", "scenarios/format/src"),
    ("stormglass-rpc", "protocols/rpc/src"),
    ("stormglass-tests", "tests/suite"),
    ("stormglass-udp", "udp/runtime/src"),
];

#[test]
fn every_ignored_test_is_in_a_tier() {
    let script = std::fs::read_to_string(root().join(".ci/slow")).expect("the script should exist");
    for (package, _) in SLOW_TIER {
        assert!(script.contains(&format!("-p {package} ")), "{package}");
    }
    let crates = "cli extensions protocols scenarios sim-core tests/adapter \
        tests/allocations tests/suite udp viz/src viz/tests";
    let sources = crates.split(' ').flat_map(|it| rust_sources(&root().join(it)));
    for (path, text) in sources {
        let is_in = |directory: &str| path.starts_with(root().join(directory));
        let attributes = text.lines().map(str::trim);
        for reason in attributes.filter_map(|line| line.strip_prefix("#[ignore")) {
            let prefixes: &[&str] = if is_in("cli/tests/cli/tools") {
                &["needs "]
            } else if path.parent().is_some_and(|it| it.ends_with("published")) {
                &["slow: ", "nightly: "]
            } else if is_in("protocols")
                && !path.strip_prefix(root()).is_ok_and(|it| it.iter().any(|it| it == "src"))
                || SLOW_TIER.into_iter().any(|(_, directory)| is_in(directory))
            {
                &["slow: "]
            } else {
                panic!("{}: add this package to .ci/slow", path.display());
            };
            let reason = reason.trim_start_matches([' ', '=', '"']);
            assert!(
                prefixes.iter().any(|prefix| reason.starts_with(prefix)),
                "{}: the reason should start with one of {prefixes:?}",
                path.display()
            );
        }
    }
}

/// A crate without examples disables its doctests, because looking for them takes seconds. So does
/// a crate whose examples `tests/api` runs.
#[test]
fn no_doctest_is_disabled() {
    let crates = [
        "cli/builtin",
        "cli/commands/src",
        "cli/frontend",
        "extensions",
        "protocols",
        "scenarios",
        "sim-core",
        "udp",
    ];
    let collector = std::fs::read_to_string(root().join("tests/api/build.rs")).unwrap();
    let collected = Vec::from_iter(
        collector
            .lines()
            .filter_map(|it| Some(root().join(it.strip_prefix("    \"")?.strip_suffix("\",")?))),
    );
    for (path, text) in crates.iter().flat_map(|it| rust_sources(&root().join(it))) {
        if collected.iter().any(|it| path.starts_with(it)) {
            continue;
        }
        let manifest =
            path.ancestors().find_map(|it| std::fs::read_to_string(it.join("Cargo.toml")).ok());
        let fences =
            text.lines().filter_map(|it| Some(it.trim().strip_prefix("//")?.split_once("```")?.1));
        let has_example = fences.step_by(2).any(|it| !["text", "ignore", "ron"].contains(&it));
        assert!(
            !has_example || !manifest.unwrap().contains("doctest = false"),
            "{}",
            path.display()
        );
    }
}

/// `ARCHITECTURE.md` describes this order.
#[test]
fn each_stage_of_a_run_imports_only_earlier_ones() {
    const STAGES: [&str; 4] = ["plan", "execute", "judge", "diagnose"];
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/run/src");
    for (index, stage) in STAGES.iter().enumerate() {
        for file in std::fs::read_dir(root.join(stage)).unwrap().map(|it| it.unwrap().path()) {
            let text = std::fs::read_to_string(&file).unwrap_or_default();
            let parent =
                if file.ends_with("mod.rs") { "use super::" } else { "use super::super::" };
            let imports = text
                .lines()
                .filter_map(|it| it.strip_prefix("use crate::").or(it.strip_prefix(parent)));
            for import in imports {
                let is_allowed = STAGES[..=index]
                    .iter()
                    .chain(&["explanation", "steps", "policy", "metrics"])
                    .any(|it| import.starts_with(it));
                assert!(is_allowed, "{}: {import}", file.display());
            }
        }
    }
}
