//! Stepping through a run reproduces it and shows the changes made by each event.

use std::collections::BTreeSet;

use builtin::builtin_registry;
use engine::trace::TraceEventKind;
use format::{Overrides, Sources, read};
use kernel::id::NodeId;
use run::testing::parse;
use run::{AssertionStatus, Playback, RunOptions, inspect, playback, run};

/// Returns the playback of a run in which the sender crashes after sending to node 1, and node 1
/// does not relay.
fn example_playback() -> Playback {
    let text = r#"Scenario(
        name: "playback", nodes: 3, protocol: EagerMulticast(relay: false), links: Assumed(Reliable),
        network: (latency: Fixed("1ms")), workload: [(at: "1ms", node: 0, do: Multicast("hello"))],
        faults: [Crash(node: 0, when: AfterSends(1))],
        expect: ["eventually agreement within 1s", "always no_creation"],
    )"#;
    let mut sources = Sources::new();
    let file = sources.add("playback.ron", text);
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let scenario = parsed.scenario.expect("the scenario should be valid");
    let playback =
        playback(&scenario, Some(0)).expect("the run should be short enough for playback");
    let run = run(&scenario, RunOptions::default());
    assert_eq!(playback.fingerprint, run.fingerprint);
    playback
}

#[test]
fn obligation_is_pending_from_triggering_event() {
    let playback = example_playback();
    let changes_for = |assertion: &str| {
        let changes = playback.statuses.iter().filter(|change| change.assertion == assertion);
        let statuses: Vec<_> = changes.map(|change| (change.event, change.status)).collect();
        statuses
    };
    let delivered =
        playback.trace.events.iter().find(|event| {
            event.node == NodeId(1) && matches!(event.kind, TraceEventKind::Deliver(_))
        });
    // The node delivers on receipt, and an event's changes apply from the start of the event.
    let receive_event = delivered.expect("node 1 should deliver").cause;
    let agreement = [(0, AssertionStatus::NotExercised), (receive_event, AssertionStatus::Pending)];
    assert_eq!(changes_for("eventually agreement within 1s"), agreement);
    let creation = [(0, AssertionStatus::NotExercised), (1, AssertionStatus::Held)];
    assert_eq!(changes_for("always no_creation"), creation);
}

#[test]
fn states_are_captured_after_each_event() {
    let playback = example_playback();
    let changes_for =
        |node| playback.states.iter().filter(move |change| change.node == NodeId(node));
    assert_eq!(
        changes_for(2).count(),
        1,
        "node 2 receives nothing, so it should have only its initial state"
    );
    let changes: Vec<_> = changes_for(1).collect();
    assert_eq!(changes.len(), 2);
    assert!(changes[0].steps[0].2[0].contains("EagerMulticast {"));
    assert_eq!(changes[0].event, 0);
    assert!(!changes[1].steps.is_empty());
}

/// A playback formats only the layers that have changed, and `inspect` formats the whole state.
#[test]
fn captured_states_equal_the_states_of_a_rerun() {
    let mut protocols = BTreeSet::new();
    let mut compared = 0;
    let runs = crate::golden::library_runs(500);
    for run in runs.filter(|it| protocols.insert(it.scenario.protocol.entry.info.name)) {
        let Playback { trace, states, .. } = playback(&run.scenario, Some(500)).unwrap();
        let inputs =
            trace.events.iter().filter(|it| matches!(it.kind, TraceEventKind::Recv { .. }));
        for input in inputs.rev().step_by(7).take(4) {
            let mut parts: Vec<&str> = Vec::new();
            for diff in states.iter().filter(|it| it.node == input.node && it.event <= input.id) {
                let mut old = std::mem::take(&mut parts).into_iter();
                for (kept, deleted, inserted) in &diff.steps {
                    parts.extend(
                        old.by_ref().take(*kept).chain(inserted.iter().map(String::as_str)),
                    );
                    old.by_ref().take(*deleted).for_each(drop);
                }
                parts.extend(old);
            }
            let ([_, after], _) = inspect(&run.scenario, input.node, input.id).unwrap();
            assert_eq!(parts.join(", "), after, "{}, event {}", run.scenario.name, input.id);
            compared += 1;
        }
    }
    assert!(compared > 100, "only {compared} states were compared");
}

/// The states of a Raft server grow with its log, and the statuses must not end with them.
#[test]
fn states_and_statuses_cover_a_run_with_large_states() {
    let text = r#"(name: "a", nodes: 5, protocol: Raft, stop: (at: 3s, when: Never),
        workload: [(every: 10ms, at: 500ms, until: 3s, node: 0, do: Append("x"))], expect: ["eventually no_lost_command within 1s"])"#;
    let Playback { trace, states, states_end, statuses, .. } =
        playback(&parse(builtin_registry(), text), Some(10_000)).unwrap();
    let end = trace.events.len() as u64 * 9 / 10;
    assert_eq!(states_end, None);
    assert!(states.last().unwrap().event > end && statuses.last().unwrap().event > end);
}

#[test]
fn summaries_agree_with_the_elections_in_the_trace() {
    let text = r#"(name: "a", nodes: 3, protocol: Raft, stop: (at: "2s", when: Never),
        faults: [Isolate(node: Marked("leader_elected"), at: "600ms", for: "1s")])"#;
    let Playback { trace, summaries, .. } =
        playback(&parse(builtin_registry(), text), None).unwrap();
    let elections = trace.events.iter().filter(|it| {
        matches!(
            it.kind,
            TraceEventKind::Mark(name) if trace.string(name) == "leader_elected"
        )
    });
    let elections: Vec<_> = elections.map(|it| (it.at, it.node)).collect();
    let leaders = summaries.iter().filter(|it| it.2.phase == "leader");
    let mut leaders: Vec<_> = leaders.map(|it| (trace.get(it.0).unwrap().at, it.1)).collect();
    leaders.dedup_by_key(|it| it.1);
    assert_eq!(elections.len(), 2);
    assert_eq!(leaders, elections);
}

#[test]
fn excerpt_is_a_part_of_the_full_trace() {
    let text = r#"(name: "a", nodes: 3, protocol: Raft, faults: [Crash(node: 0, at: "100ms", for: "1800ms")], stop: (at: "2s", when: Never))"#;
    let scenario = parse(builtin_registry(), text);
    let full = playback(&scenario, None).unwrap().trace;
    let center = kernel::time::SimTime::from_nanos(1_000_000_000);
    let part = run::excerpt(&scenario, center, 20).trace;
    let middle = full.events.partition_point(|it| it.at < center);
    let expected = full.events.iter().enumerate().filter(|(index, it)| {
        (middle - 10..middle + 10).contains(index)
            || index + 1 == full.events.len()
            || matches!(it.kind, TraceEventKind::Crash(_) | TraceEventKind::Recover(_))
    });
    let expected = expected.map(|(_, it)| (it.id, it.kind.fields().text.map(|id| full.string(id))));
    let actual =
        part.events.iter().map(|it| (it.id, it.kind.fields().text.map(|id| part.string(id))));
    assert_eq!(Vec::from_iter(actual), Vec::from_iter(expected));
}
