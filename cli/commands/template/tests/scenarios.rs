//! Checks that every scenario passes and that its trace matches the snapshot. Review changes with
//! `cargo insta review`.

use stormglass::testing::runs;

#[test]
fn scenarios() {
    for run in runs(&crate0::registry(), "scenarios") {
        insta::with_settings!({description => run.model()}, {
            insta::assert_snapshot!(run.title().replace('/', "."), run.snapshot());
        });
    }
}
