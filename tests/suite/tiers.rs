//! Checks that some command runs every ignored test.

use crate::imports::{root, rust_sources};

/// The directories whose tests `.ci/slow` compiles.
const SLOW_TIER: [&str; 5] = [
    "cli/src",
    "cli/tests/cli",
    "scenarios/src",
    "tests/suite",
    "udp/src",
];

#[test]
fn every_ignored_test_is_in_a_tier() {
    let crates = "adapter cli protocols scenarios sim-core tests/adapter tests/allocations tests/suite udp viz/src viz/tests";
    let sources = crates
        .split(' ')
        .flat_map(|it| rust_sources(&root().join(it)));
    for (path, text) in sources {
        let is_in = |directory: &str| path.starts_with(root().join(directory));
        let attributes = text.lines().map(str::trim);
        for reason in attributes.filter_map(|line| line.strip_prefix("#[ignore")) {
            let prefixes: &[&str] = if is_in("cli/tests/cli/tools") {
                &["needs "]
            } else if is_in("tests/suite/published") {
                &["slow: ", "nightly: "]
            } else if SLOW_TIER.into_iter().any(is_in) {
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
