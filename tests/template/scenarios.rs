//! The template's snapshot test (`cli/template/tests/scenarios.rs`), with paths adjusted for this package.

use stormglass::testing::runs;

#[test]
fn scenarios() {
    insta::with_settings!({snapshot_path => "../../cli/template/tests/snapshots"}, {
        for run in runs(&crate0::registry(), "../../cli/template/scenarios") {
            insta::assert_snapshot!(run.title().replace('/', "."), run.snapshot());
        }
    });
}
