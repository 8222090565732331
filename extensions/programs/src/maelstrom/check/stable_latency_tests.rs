//! Compares `stable_latency` with Jepsen's definition on random histories.

use kernel::property::MeasuredValue;

use super::liveness_tests::Random;
use super::tests::{DONE, Entry, Run, run_end};
use super::*;
use crate::maelstrom::Operation;

const MESSAGE: i64 = 7;

/// Returns the value of the metric for a history with one message, in seconds.
fn measured(entries: &[Entry]) -> Option<u64> {
    let mut metrics = HistoryMetrics {
        history: History::default(),
        calls: Operations::default(),
        broadcasts: Operations::default(),
    };
    let run = Run { entries, faults: &[] };
    run.replay(100, |moment, observation| metrics.observe(moment, observation).unwrap());
    let CheckResult::Measured(measurements) = metrics.finish(&run_end(100)) else {
        panic!("the observer should return measurements");
    };
    measurements.into_iter().find_map(|measurement| match measurement.value {
        MeasuredValue::Durations(samples) if measurement.name == "stable_latency" => {
            Some(samples.max()?.as_nanos() / 1_000_000_000)
        }
        _ => None,
    })
}

/// Tries each second as the one after which every read that starts returns the message.
fn expected(entries: &[Entry]) -> Option<u64> {
    let shows_message = |(.., outcome): &&Entry| *outcome == DONE || *outcome == set(&[MESSAGE]);
    let known = entries.iter().filter(shows_message).map(|(_, (_, end), ..)| *end).min()?;
    let is_read = |(.., outcome): &&Entry| matches!(outcome, Outcome::Ok(Reply::Elements(_)));
    let is_stable_after = |second: &u64| {
        let reads = entries.iter().filter(is_read);
        let later = Vec::from_iter(reads.filter(|(_, (start, _), ..)| start > second));
        !later.is_empty() && later.iter().all(shows_message)
    };
    Some((0..100).find(is_stable_after)?.saturating_sub(known))
}

fn set(elements: &[i64]) -> Outcome {
    Outcome::Ok(Reply::Elements(elements.to_vec()))
}

/// Returns a broadcast that may be slow or unacknowledged, and reads that start in different seconds.
fn generate(random: &mut Random) -> Vec<Entry> {
    let outcome = if random.below(4) == 0 { Outcome::TimedOut } else { DONE };
    let mut entries = vec![(0, (0, random.below(30)), Operation::Broadcast(MESSAGE), outcome)];
    let mut start = 0;
    for _ in 0..random.below(8) {
        start += 1 + random.below(6);
        let outcomes = [set(&[MESSAGE]), set(&[MESSAGE]), set(&[]), set(&[]), Outcome::TimedOut];
        let outcome = outcomes[random.index(5)].clone();
        let node = u32::try_from(random.below(3)).unwrap();
        entries.push((node, (start, start + random.below(9)), Operation::Read, outcome));
    }
    entries
}

#[test]
fn stable_latency_has_the_definition_of_jepsen() {
    let mut stale = 0;
    for seed in 0..2_000 {
        let entries = generate(&mut Random(seed));
        let latency = expected(&entries);
        assert_eq!(measured(&entries), latency, "{entries:#?}");
        stale += u32::from(latency > Some(0));
    }
    assert!(stale > 200, "only {stale} histories have a stale read");
}
