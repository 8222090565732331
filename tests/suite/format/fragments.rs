//! Text from outside a scenario, such as a line of `udp node`, fills one field and changes no other.

use builtin::builtin_registry;
use format::editor::{Change, edit};
use format::{NodeSet, RequestSchedule, Scenario, parse_settings};
use kernel::id::NodeId;
use kernel::time::SimDuration;
use multicast::EagerMulticastSettings;
use proptest::prelude::*;
use proptest::sample::select;
use run::testing::parse;

const TEXT: &str = r#"(name: "s", nodes: 2, protocol: EagerMulticast, stop: (at: 9s))"#;

/// Returns texts that start with `value`, and often continue with further fields. The `closers` end
/// the brackets around the value. Each of the `others` leaves as many brackets open.
fn hostile(
    value: &'static str,
    closers: &'static str,
    others: &'static [&'static str],
) -> impl Strategy<Value = String> {
    let noise = select(&["", "", "", " ", " // ", "\n", " /* ) */", ",", ")", "\"", "'"][..]);
    (noise.clone(), 0..=closers.len(), select(others), noise).prop_map(
        move |(before, closed, other, after)| match other {
            "" => format!("{value}{before}{after}"),
            _ => format!("{value}{before}{}, {other}{after}", &closers[..closed]),
        },
    )
}

fn scenario() -> Scenario {
    parse(builtin_registry(), TEXT)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn an_operation_changes_only_the_workload(line in hostile(r#"Multicast("a")"#, ")]", &[
        "",
        "size: 1KiB",
        r#"(at: 1s, node: 0, do: Multicast("b")"#,
        r#"faults: [Upgrade(node: 0, at: 1s, set: {"protocol.relay": false}"#,
    ])) {
        let original = scenario();
        if let Ok(mut parsed) = original.with_only_request(SimDuration::ZERO, NodeId(1), &line) {
            let workload = std::mem::take(&mut parsed.environment.workload);
            prop_assert_eq!(parsed.text(), original.text());
            let entries = Vec::from_iter(workload.into_iter().map(|it| (it.schedule, it.node, it.size)));
            let once = RequestSchedule::Once { at: SimDuration::ZERO };
            prop_assert_eq!(entries, [(once, NodeSet::One(1), None)]);
        }
    }

    #[test]
    fn a_fault_adds_only_itself(fault in hostile("Crash(node: 0, at: 1s)", "]", &[
        "",
        "Crash(node: 1, at: 1s)",
        r#"expect: ["always no_creation""#,
    ])) {
        let original = scenario();
        if let Ok(mut parsed) = original.with_only_fault(&fault) {
            prop_assert_eq!(std::mem::take(&mut parsed.environment.faults).len(), 1);
            prop_assert_eq!(parsed.text(), original.text());
        }
    }

    #[test]
    fn an_edit_changes_only_its_field(value in hostile("9s", ")", &["", "events: 5", "network: (loss: 0.5"])) {
        if let Some(text) = edit(TEXT, None, &["stop", "at"], &Change::Set(value)) {
            prop_assert_eq!(text, TEXT);
        }
    }

    #[test]
    fn settings_cannot_add_fields(arguments in hostile("relay: true", ")", &["network: (loss: 0.5"])) {
        let result = parse_settings::<EagerMulticastSettings>(2, &arguments);
        prop_assert!(result.is_err() || arguments.contains("//"));
    }
}

#[test]
fn a_comment_can_follow_an_operation() {
    let line = r#" Multicast("a)]") // a greeting"#;
    let parsed = scenario().with_only_request(SimDuration::ZERO, NodeId(0), line);
    assert_eq!(parsed.expect("the line should be valid").workload[0].operation.strings(), ["a)]"]);
}
