//! Streaming a trace to disk does not change the run, and records the same events as an in-memory
//! trace.

use std::io::{self, Write};

use builtin::builtin_registry;
use engine::trace::text;
use format::{Overrides, Scenario, Sources, read};
use kernel::canonical::StableHasher;
use run::storage::trace::{TraceHeader, TraceReader, TraceWriter};
use run::{Run, RunOptions};

use crate::golden::library_runs;

fn scenario(extra_fields: &str) -> Scenario {
    let text = format!(
        "Scenario(name: \"traced\", nodes: 9, protocol: EagerMulticast, links: Reliable, network: \
         (latency: Uniform(min: \"1ms\", max: \"5ms\"), loss: 0.1), trace: Full, workload: [(at: \
         \"1ms\", node: 0, do: Multicast(\"hello\"))], {extra_fields})"
    );
    let mut sources = Sources::new();
    let file = sources.add("traced.ron", text);
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let diagnostics = parsed.diagnostics;
    parsed.scenario.unwrap_or_else(|| panic!("{diagnostics:?}"))
}

/// Runs a scenario and also returns its trace file.
fn run_streaming(scenario: &Scenario) -> (Run, Vec<u8>) {
    let header = TraceHeader::new(scenario, String::new());
    let mut writer = TraceWriter::new(Vec::new(), &header).expect("writing to a Vec cannot fail");
    let run = run::evaluate_into(scenario, RunOptions::default(), &mut writer);
    let bytes = writer.finish(run.fingerprint).expect("writing to a Vec cannot fail");
    (run, bytes)
}

fn disk_trace_matches_in_memory_trace(max_events: u64) {
    for run in library_runs(max_events) {
        let title = &run.scenario.name;
        let (streamed_run, bytes) = run_streaming(&run.scenario);
        assert_eq!(streamed_run.fingerprint, run.run.fingerprint, "{title}");
        assert_eq!(streamed_run.verdict, run.run.verdict, "{title}");
        assert!(streamed_run.trace.is_none(), "{title}");
        let complete = TraceReader::new(&bytes[..]).and_then(TraceReader::read_all);
        let complete = complete.expect("the trace file should be valid");
        assert!(complete.truncation.is_none(), "{title}");
        let Some(trace) = &run.run.trace else {
            assert!(complete.trace.events.is_empty(), "{title}");
            continue;
        };
        assert_eq!(text::render(&complete.trace), text::render(trace), "{title}");
        let causes = |trace: &engine::trace::Trace| -> Vec<(u64, u64)> {
            trace.events.iter().map(|event| (event.id, event.cause)).collect()
        };
        assert_eq!(causes(&complete.trace), causes(trace), "{title}");
        assert_eq!(complete.trace.faults, trace.faults, "{title}");
    }
}

in_both_tiers!(disk_trace_matches_in_memory_trace, 200, 20_000);

/// A trace file has the same bytes on every machine, in both debug and release builds. If the
/// expected values below no longer match, the file format, the behavior of the simulator or the
/// `MODEL_VERSION` in the header has changed.
#[test]
fn trace_bytes_are_platform_independent() {
    let (run, bytes) = run_streaming(&scenario("faults: [Crash(node: 2, at: \"3ms\")]"));
    let mut hasher = StableHasher::default();
    hasher.write_bytes(&bytes);
    assert_eq!(
        (run.fingerprint, bytes.len(), hasher.finish()),
        (0x2cd5_67f7_0d8d_1f38, 4_839, 0x1ba7_fccd_c56e_7d88),
    );
}

/// A writer that fails once it has accepted the given number of bytes.
struct LimitedWriter(usize);

impl Write for LimitedWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let remaining = self.0.checked_sub(bytes.len());
        self.0 = remaining.ok_or(io::ErrorKind::StorageFull)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn run_continues_after_trace_write_error() {
    let scenario = scenario("");
    let header = TraceHeader::new(&scenario, String::new());
    let mut writer =
        TraceWriter::new(LimitedWriter(1_000), &header).expect("the header should fit");
    let run = run::evaluate_into(&scenario, RunOptions::default(), &mut writer);
    let error = writer.finish(run.fingerprint).map(|_| ());
    assert_eq!(
        error.expect_err("the write should fail when the disk is full").kind(),
        io::ErrorKind::StorageFull
    );
    let complete = run::run(&scenario, RunOptions::default());
    assert_eq!(run.fingerprint, complete.fingerprint);
}
