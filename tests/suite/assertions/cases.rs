//! Small scenarios whose verdicts can be derived by hand. The first line of each scenario file
//! describes its case.

use std::path::Path;

use builtin::builtin_registry;
use run::FaultReport;
use run::testing::runs;

#[test]
fn small_cases_have_expected_verdicts() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cases");
    let results = runs(builtin_registry(), directory);
    assert!(results.len() >= 12, "expected at least 12 runs, found {}", results.len());
    // A protocol change can keep a fault from firing. The case then passes without testing
    // anything.
    let vacuous: Vec<&str> = results
        .iter()
        .filter(|result| result.run().faults.iter().any(FaultReport::is_vacuous))
        .map(|result| result.title())
        .collect();
    assert_eq!(vacuous, ["idle-fault/idle"], "a fault never fired");
}

#[test]
fn a_waiver_is_reported_with_its_cause() {
    let summaries = |path: &str| -> Vec<String> {
        let results =
            runs(builtin_registry(), Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path));
        results[0].run().assertions.iter().map(|assertion| assertion.detail.clone()).collect()
    };
    assert_eq!(
        summaries("cases/omission-exemption.ron"),
        [
            r#"2 of 2 correct nodes delivered "x"; 1 obligation waived because a receiver omitted a message"#
        ]
    );
}
