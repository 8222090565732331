//! The template's snapshot test (`commands/template/tests/scenarios.rs`), with paths adjusted for this package.

use stormglass::testing::runs;

#[test]
fn scenarios() {
    insta::with_settings!({snapshot_path => "../../commands/template/tests/snapshots"}, {
        for run in runs(&crate0::registry(), "../../commands/template/scenarios") {
            insta::assert_snapshot!(run.title().replace('/', "."), run.snapshot());
        }
    });
}
