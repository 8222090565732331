//! Streaming a trace to disk does not change the run, and records the same events as an in-memory trace.

use std::io::{self, Write};

use scenarios::format::{Overrides, Scenario, Sources, read};
use scenarios::run::{Run, RunOptions};
use scenarios::trace::{TraceHeader, TraceReader, TraceWriter};
use shipped::shipped;
use sim_core::kernel::canonical::StableHasher;
use sim_core::trace::text;

use crate::golden::library_runs;

fn scenario(rest: &str) -> Scenario {
    let text = format!(
        "Scenario(name: \"traced\", nodes: 9, protocol: EagerMulticast, links: Reliable, \
         network: (latency: Uniform(\"1ms\", \"5ms\"), loss: 0.1), \
         trace: Full, workload: [(at: \"1ms\", node: 0, do: Multicast(\"hello\"))], {rest})"
    );
    let mut sources = Sources::new();
    let file = sources.add("traced.ron", text);
    let reading = read(&sources, file, &Overrides::default(), shipped().entries());
    let problems = reading.diagnostics;
    reading.scenario.unwrap_or_else(|| panic!("{problems:?}"))
}

/// Runs a scenario and also returns its trace file.
fn streamed(scenario: &Scenario) -> (Run, Vec<u8>) {
    let header = TraceHeader::of(scenario, String::new());
    let mut writer = TraceWriter::new(Vec::new(), &header).expect("a vector takes all");
    let run = scenarios::run::run_into(scenario, RunOptions::default(), &mut writer);
    let bytes = writer.finish(run.fingerprint).expect("a vector takes all");
    (run, bytes)
}

#[test]
fn disk_trace_matches_in_memory_trace() {
    let short = |run: &&scenarios::testing::Tested| run.run().metrics.counters.messages <= 5_000;
    for run in library_runs().filter(short) {
        let title = run.title();
        let (streamed, bytes) = streamed(run.scenario());
        assert_eq!(streamed.fingerprint, run.run().fingerprint, "{title}");
        assert_eq!(streamed.verdict, run.run().verdict, "{title}");
        assert!(streamed.trace.is_none(), "{title}");
        let whole = TraceReader::new(&bytes[..]).and_then(TraceReader::read_all);
        let whole = whole.expect("it is whole");
        assert!(whole.truncation.is_none(), "{title}");
        let Some(trace) = &run.run().trace else {
            assert!(whole.trace.records.is_empty(), "{title}");
            continue;
        };
        assert_eq!(text::render(&whole.trace), text::render(trace), "{title}");
        let causes = |trace: &sim_core::trace::Trace| -> Vec<(u64, u64)> {
            trace
                .records
                .iter()
                .map(|one| (one.id, one.cause))
                .collect()
        };
        assert_eq!(causes(&whole.trace), causes(trace), "{title}");
        assert_eq!(whole.trace.faults, trace.faults, "{title}");
    }
}

/// The bytes are the same on every machine, in debug and release builds. A different value means that the format or the
/// run semantics changed.
#[test]
fn the_bytes_of_a_trace_are_the_same_everywhere() {
    let (run, bytes) = streamed(&scenario("faults: [Crash(node: 2, at: \"3ms\")]"));
    let mut fold = StableHasher::default();
    fold.write_bytes(&bytes);
    assert_eq!(
        (run.fingerprint, bytes.len(), fold.finish()),
        (0x31f5_ac8f_b7cc_d679, 16_786, 0x0001_199f_128a_afa0),
    );
}

/// A writer that has room only for the header.
struct Full(usize);

impl Write for Full {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let left = self.0.checked_sub(bytes.len());
        self.0 = left.ok_or(io::ErrorKind::StorageFull)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn run_continues_after_trace_write_error() {
    let scenario = scenario("");
    let header = TraceHeader::of(&scenario, String::new());
    let mut writer = TraceWriter::new(Full(1_000), &header).expect("the header has room");
    let run = scenarios::run::run_into(&scenario, RunOptions::default(), &mut writer);
    let error = writer.finish(run.fingerprint).map(|_| ());
    assert_eq!(
        error.expect_err("there is no room").kind(),
        io::ErrorKind::StorageFull
    );
    let whole = scenarios::run::run(&scenario, RunOptions::default());
    assert_eq!(run.fingerprint, whole.fingerprint);
}
