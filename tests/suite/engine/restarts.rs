//! Restarts in combination with membership changes and FIFO links, on generated schedules.

use std::ops::Range;

use engine::trace::{Trace, TraceEventKind as Kind};
use kernel::id::NodeId;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::{RunOptions, evaluate};

use crate::search::scenario;

fn trace(text: &str) -> Trace {
    let run = evaluate(&scenario(text), RunOptions { record_all: true, ..RunOptions::default() });
    run.trace.expect("the run should have a trace")
}

/// Returns one to three crashes of node 1, which may overlap. Their times are in milliseconds.
fn crashes(rng: &mut ChaCha8Rng) -> (Vec<Range<u64>>, String) {
    let mut periods = Vec::new();
    let mut text = String::new();
    for _ in 0..rng.random_range(1..=3) {
        let start = rng.random_range(1..60);
        let end = start + rng.random_range(1..30);
        text += &format!("Crash(node: 1, at: {start}ms, until: {end}ms), ");
        periods.push(start..end);
    }
    (periods, text)
}

fn a_node_runs_if_it_is_a_member_and_not_crashed(runs: u64) {
    for seed in 0..runs {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (crashes, mut faults) = crashes(rng);
        let is_initial_member = rng.random_bool(0.5);
        let mut changes = Vec::new();
        for index in 0..rng.random_range(1..=4) {
            let at = changes.last().unwrap_or(&0) + rng.random_range(1..25_u64);
            let kind = if is_initial_member == (index % 2 == 0) { "Leave" } else { "Join" };
            faults += &format!("{kind}(node: 1, at: {at}ms), ");
            changes.push(at);
        }
        let text = format!(
            r#"(name: "members", nodes: 2, protocol: FairLossLink, faults: [{faults}],
            workload: [(at: 500us, every: 1ms, count: 100, node: 1, do: Send(0, "a"))])"#
        );
        let expected = (0..100).filter(|at| {
            let changes = changes.iter().filter(|it| *it <= at).count();
            is_initial_member == (changes % 2 == 0) && !crashes.iter().any(|it| it.contains(at))
        });
        let events = trace(&text).events;
        let requests = events.iter().filter(|it| matches!(it.kind, Kind::Request(_)));
        assert!(requests.map(|it| it.at.as_nanos() / 1_000_000).eq(expected), "{text}");
    }
}

in_both_tiers!(a_node_runs_if_it_is_a_member_and_not_crashed, 100, 5_000);

/// Each incarnation delivers in order, and the last one delivers all that was sent after its start.
fn a_fifo_link_loses_nothing_after_a_restart(runs: u64) {
    const COUNT: u64 = 50;
    for seed in 0..runs {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (crashes, faults) = crashes(rng);
        let loss = [0.0, 0.1, 0.3].choose(rng).expect("there should be rates");
        let requests = String::from_iter((0..COUNT).map(|number| {
            let size = if rng.random_bool(0.05) { r#"size: "4KiB", "# } else { "" };
            format!(r#"(at: {}ms, node: 0, {size}do: Send(1, "<{number}>")), "#, 2 * number)
        }));
        let text = format!(
            r#"(name: "fifo", seed: {seed}, nodes: 2, protocol: FifoLink, faults: [{faults}],
            network: (latency: Uniform(1ms, 20ms), loss: {loss}, duplicate: 0.1), workload: [{requests}])"#
        );
        let trace = trace(&text);
        let mut delivered = Vec::new();
        for event in trace.events.iter().filter(|it| it.node == NodeId(1)) {
            match event.kind {
                Kind::Recover(_) => delivered.clear(),
                Kind::Deliver(output) => {
                    let number =
                        (0..COUNT).find(|it| trace.string(output).contains(&format!("<{it}>")));
                    assert!(delivered.last().copied() < number, "{text}");
                    delivered.extend(number);
                }
                _ => (),
            }
        }
        let mut required =
            (0..COUNT).filter(|number| crashes.iter().all(|it| it.end <= 2 * number));
        assert!(required.all(|it| delivered.contains(&it)), "{delivered:?}\n{text}");
    }
}

in_both_tiers!(a_fifo_link_loses_nothing_after_a_restart, 40, 3_000);
