//! Small scenarios whose verdicts can be derived by hand. The first line of each describes the case.

use std::path::Path;

use scenarios::testing::runs;
use shipped::shipped;

#[test]
fn small_cases_have_expected_verdicts() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("cases");
    let all = runs(shipped(), folder);
    assert!(all.len() >= 12, "{} runs", all.len());
}

#[test]
fn an_exemption_is_reported_only_if_the_verdict_depends_on_it() {
    let summaries = |path: &str| -> Vec<String> {
        let all = runs(shipped(), Path::new(env!("CARGO_MANIFEST_DIR")).join(path));
        all[0]
            .run()
            .assertions
            .iter()
            .map(|it| it.detail.clone())
            .collect()
    };
    assert_eq!(
        summaries("cases/omission-exemption.ron"),
        [r#"2 of 2 correct nodes delivered "x"; exempt after omitting messages: node 2"#]
    );
    // Here the omitting sender delivers its message like all other nodes.
    let relayed = summaries("../scenarios/processes/send-omission.ron");
    assert!(!relayed.concat().contains("exempt"), "{relayed:?}");
}
