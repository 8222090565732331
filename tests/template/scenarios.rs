//! The template's snapshot test (`cli/commands/template/tests/scenarios.rs`), with paths adjusted for
//! this package.

// These templates have the default style, like the crates that are generated from them.
#[rustfmt::skip]
#[path = "../../cli/commands/template/ports/consensus/lib.rs"]
mod consensus;
#[rustfmt::skip]
#[path = "../../cli/commands/template/ports/custom/lib.rs"]
mod custom;
#[rustfmt::skip]
#[path = "../../cli/commands/template/ports/link/lib.rs"]
mod link;
#[rustfmt::skip]
#[path = "../../cli/commands/template/ports/register/lib.rs"]
mod register;
#[rustfmt::skip]
#[path = "../../cli/commands/template/ports/service/lib.rs"]
mod service;

use stormglass::testing::runs;

#[test]
fn scenarios() {
    insta::with_settings!({snapshot_path => "../../cli/commands/template/tests/snapshots"}, {
        for run in runs(&crate0::registry(), "../../cli/commands/template/scenarios") {
            insta::assert_snapshot!(run.title().replace('/', "."), run.snapshot());
        }
    });
}

/// The two failures in the guide's section on built-in layers.
#[test]
fn flooding_consensus_needs_its_rounds_and_an_accurate_detector() {
    let text = include_str!("../../cli/commands/template/ports/consensus/crate0.ron")
        .replace("stop:", "expect_violation: [\"uniform_agreement\"], stop:");
    let slow = text
        .replace("Crash(node: 0, when: AfterSends(1))", "")
        .replace("Uniform(min: \"1ms\", max: \"5ms\")", "250ms")
        .replace("300ms", "2s");
    let file = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("flooding.ron");
    for text in [text.replace("rounds: 3", "rounds: 1"), slow] {
        std::fs::write(&file, text).unwrap();
        // `runs` panics unless the violation occurs.
        assert_eq!(runs(&consensus::registry(), &file).len(), 1);
    }
}

#[test]
fn other_ports() {
    for (port, registry) in [
        ("consensus", consensus::registry()),
        ("custom", custom::registry()),
        ("link", link::registry()),
        ("register", register::registry()),
        ("service", service::registry()),
    ] {
        let directory = format!("../../cli/commands/template/ports/{port}");
        insta::with_settings!({snapshot_path => &directory}, {
            for run in runs(&registry, &directory) {
                insta::assert_snapshot!(run.title().replace('/', "."), run.snapshot());
            }
        });
    }
}
