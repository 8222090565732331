//! A violation after `stop.at` fails the run, is explained, and is shrunk like any other.

use run::{RunOptions, Verdict};
use search::{Failure, ShrinkOptions, shrink};

use crate::golden::run_unexplained;
use crate::search::{never_cancel, scenario};

/// The redelivery at 30 s that satisfies the first assertion also violates the second.
const QUEUE: &str = r#"(name: "queue", nodes: 3, network: (loss: 0.2), protocol: Queue,
    workload: [(every: 10ms, count: 12, node: 2, do: Publish)], stop: (at: 10s, when: Never),
    expect: ["eventually no_lost_message within 2min", "always no_duplicate_effect"])"#;

#[test]
fn a_late_violation_has_steps_and_causes() {
    let run = run::run(&scenario(QUEUE), RunOptions::default());
    assert_eq!(run.verdict, Verdict::Fail);
    let at = run.late_failure().expect("the violation should be late");
    let explanation = run.explanation.expect("the violation should be explained");
    let last = explanation.short.rows.last().expect("there should be steps");
    assert_eq!((last.at_ns, last.label.as_deref()), (at.as_nanos(), Some("the violation")));
    assert!(explanation.notes.iter().any(|it| it.to_string().contains("needs network.loss")));
}

#[test]
fn a_minimized_scenario_includes_its_violation() {
    check_minimized(QUEUE);
    check_minimized(
        r#"(name: "forbidden", nodes: 2, protocol: BestEffortMulticast, network: (latency: 50ms),
        workload: [(at: 1ms, node: 0, do: Multicast("a"))], stop: (at: 10ms),
        expect: ["eventually validity within 1s", "node 1 outputs 'a' 0 times"])"#,
    );
}

fn check_minimized(text: &str) {
    let original = scenario(text);
    let failure = &Failure::from_run(&run_unexplained(&original))[0];
    let text = shrink(&original, failure, ShrinkOptions::default(), &never_cancel).text();
    let run = run_unexplained(&scenario(&text));
    assert!(failure.occurs_in(&run) && run.late_failure().is_none(), "{text}");
    assert_eq!(run.assertions.len(), 1, "{text}");
}
