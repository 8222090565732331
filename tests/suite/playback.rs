//! Stepping through a run reproduces it and shows the changes made by each event.

use scenarios::format::{Overrides, Sources, read};
use scenarios::run::{AssertionStatus, Playback, RunOptions, playback, run};
use shipped::shipped;
use sim_core::kernel::id::NodeId;
use sim_core::trace::TraceEventKind;

/// The sender crashes after sending to node 1, which does not relay.
fn shown() -> Playback {
    let text = r#"Scenario(
        name: "playback", nodes: 3, protocol: EagerMulticast(relay: false), links: Assumed(Reliable),
        network: (latency: Fixed("1ms")), workload: [(at: "1ms", node: 0, do: Multicast("hello"))],
        faults: [Crash(node: 0, when: AfterSends(1))],
        expect: ["eventually agreement within 1s", "always no_creation"],
    )"#;
    let mut sources = Sources::new();
    let file = sources.add("playback.ron", text);
    let reading = read(&sources, file, &Overrides::default(), shipped().entries());
    let scenario = reading.scenario.expect("it is one");
    let playback = playback(&scenario).expect("it is short");
    let run = run(&scenario, RunOptions::default());
    assert_eq!(playback.fingerprint, run.fingerprint);
    playback
}

#[test]
fn obligation_is_pending_from_triggering_event() {
    let playback = shown();
    let of = |sentence: &str| {
        let lights = playback
            .statuses
            .iter()
            .filter(|light| light.assertion == sentence);
        let stood: Vec<_> = lights.map(|light| (light.event, light.status)).collect();
        stood
    };
    let delivered = playback.trace.records.iter().find(|record| {
        record.node == NodeId(1) && matches!(record.what, TraceEventKind::Deliver(_))
    });
    // The node delivers on receipt, and an event's changes apply from the start of the event.
    let heard = delivered.expect("node 1 delivers").cause;
    let agreement = [
        (0, AssertionStatus::NotExercised),
        (heard, AssertionStatus::Pending),
    ];
    assert_eq!(of("eventually agreement within 1s"), agreement);
    let creation = [
        (0, AssertionStatus::NotExercised),
        (1, AssertionStatus::Held),
    ];
    assert_eq!(of("always no_creation"), creation);
}

#[test]
fn states_are_captured_after_each_event() {
    let playback = shown();
    let of = |node| {
        playback
            .states
            .iter()
            .filter(move |change| change.node == NodeId(node))
    };
    assert_eq!(of(2).count(), 1, "node 2 never hears anything");
    let changes: Vec<_> = of(1).collect();
    assert_eq!(changes.len(), 2);
    assert!(changes.iter().all(|change| change.text.contains("Eager {")));
    assert_eq!(changes[0].event, 0);
    assert_ne!(changes[0].text, changes[1].text);
}
