//! Producer batching: batch size and batching delay. Messages arrive as a Poisson process, `rate` per millisecond. A
//! batch is sent when it has `most` messages, or 5 ms after its first message. The mean batch size is then the mean of
//! min(most, 1 + Poisson(rate · 5)).

use scenarios::format::{Overrides, Sources, read};
use scenarios::run::{RunOptions, run};
use shipped::shipped;

use super::{compare, mean, seed_sets};

/// Number of messages per run.
const MESSAGES: u32 = 10_000;

/// Arrival rate, maximum batch size, mean batch size, and mean batching delay in milliseconds.
///
/// In the second row, a batch never fills within 5 ms. In the third row, it nearly always does.
const ROWS: [(u32, u32, f64, Option<f64>); 3] = [
    (1, 10, 5.946, None),
    (1, 100, 6.0, Some(2.917)),
    (4, 10, 9.997, Some(1.125)),
];

/// Returns the mean batch size and the mean batching delay in milliseconds.
fn measured(rate: u32, most: u32, seed: u64) -> (f64, f64) {
    let text = format!(
        r#"Scenario(name: "batches", seed: {seed}, nodes: 3, network: (latency: Fixed("0ns")), trace: Off,
            protocol: PartitionedLog(
                partitions: 1, accepted: InMemory, batch: 1000, session: "1h", batching: (messages: {most}, linger: "5ms"),
            ),
            workload: [(every: Exponential(mean: "{}us"), count: {MESSAGES}, node: 2, do: Publish)],
            expect: ["mean(accept_latency) > 0ms"], stop: (at: "1min", when: Never))"#,
        1000 / rate
    );
    let mut sources = Sources::new();
    let file = sources.add("batches.ron", text);
    let reading = read(&sources, file, &Overrides::default(), shipped().entries());
    let problems = reading.diagnostics;
    let scenario = reading.scenario.unwrap_or_else(|| panic!("{problems:?}"));
    let metrics = run(&scenario, RunOptions::default()).metrics;
    let batches = metrics.of_kind("messages", "Batch").expect("it is counted");
    let mut times = metrics.sampled();
    let (_, waited) = times
        .find(|(name, _)| name == "accept_latency_ns")
        .expect("it is measured");
    let waited = waited.mean().expect("there are some").as_nanos();
    let waited = u32::try_from(waited / 1000).expect("a few milliseconds");
    (
        f64::from(MESSAGES) / batches.number(),
        f64::from(waited) / 1000.0,
    )
}

fn batches(runs: u64, errors: f64) {
    for (rate, most, size, wait) in ROWS {
        for seeds in seed_sets(runs) {
            let case = format!("rate {rate}, at most {most}, seeds {seeds:?}");
            let (sizes, waits): (Vec<f64>, Vec<f64>) =
                seeds.map(|seed| measured(rate, most, seed)).unzip();
            let row = |what: &str, published: f64, values: &[f64]| {
                let (measured, error) = mean(values);
                let tolerance = 0.01 * published + errors * error;
                compare(&format!("{what}, {case}"), published, measured, tolerance);
            };
            row("messages a batch", size, &sizes);
            if let Some(wait) = wait {
                row("ms until a batch goes", wait, &waits);
            }
        }
    }
}

#[test]
fn batch_size_and_delay_are_as_published() {
    batches(3, 3.0);
}

#[test]
#[ignore = "release suite: half a million messages a row"]
fn published_sizes_and_delays_of_batches() {
    batches(50, 0.0);
}
