//! Fuzzes trace files, the exporters that consume them, and UDP recordings.

#![no_main]

use std::{env, fs, process};

use engine::trace::{Trace, TraceEvent, causes, text};
use libfuzzer_sys::fuzz_target;
use run::storage::trace::{LoadedTrace, TraceReader, TraceWriter};
use viz::export::{csv, dot, jsonl, mermaid, otlp, pcapng, perfetto, shiviz};

/// Length of a frame header: the body's length, the checksum of that length, and the body's
/// checksum.
const FRAME_HEADER: usize = 12;

fuzz_target!(|data: &[u8]| {
    let repaired = with_valid_frames(data);
    if data.starts_with(b"stormglass.recording/") {
        read_recording(data);
        read_recording(&repaired);
        return;
    }
    let _ = read_trace(data);
    if let Some(whole) = read_trace(&repaired) {
        export(&whole.trace);
        assert_round_trip(&whole);
    }
});

/// Recomputes the header of every frame after the version line, so that mutated bodies reach the
/// decoders. Traces and recordings use the same framing. A frame with an impossible length extends
/// to the end of the input.
fn with_valid_frames(data: &[u8]) -> Vec<u8> {
    let mut bytes = data.to_vec();
    let newline = data.iter().position(|byte| *byte == b'\n');
    let mut rest = &mut bytes[newline.map_or(0, |index| index + 1)..];
    while let Some((header, tail)) = rest.split_first_chunk_mut::<FRAME_HEADER>() {
        let length = match usize::from(u16::from_le_bytes([header[0], header[1]])) {
            0 => tail.len(),
            length => length.min(tail.len()),
        };
        let (body, tail) = tail.split_at_mut(length);
        let length = u32::try_from(length).expect("inputs are short").to_le_bytes();
        header[..4].copy_from_slice(&length);
        header[4..8].copy_from_slice(&crc32fast::hash(&length).to_le_bytes());
        header[8..].copy_from_slice(&crc32fast::hash(body).to_le_bytes());
        rest = tail;
    }
    bytes
}

fn read_trace(bytes: &[u8]) -> Option<LoadedTrace> {
    let whole = TraceReader::new(bytes).and_then(TraceReader::read_all);
    whole.map_err(|error| error.to_string()).ok()
}

fn read_recording(bytes: &[u8]) {
    let path = env::temp_dir().join(format!("stormglass-fuzz-{}.recording", process::id()));
    fs::write(&path, bytes).expect("the temporary directory is writable");
    if let Ok((_, entries)) = udp::recording::RecordingReader::open(&path) {
        entries.map_while(Result::ok).for_each(drop);
    }
    let _ = fs::remove_file(&path);
}

fn export(trace: &Trace) {
    let all: Vec<&TraceEvent> = trace.events.iter().collect();
    for record in &all {
        let _ = csv::write(&mut String::new(), trace, record);
        let _ = causes::causal_chain(trace, record.id);
    }
    let _ = text::render(trace);
    let _ = jsonl::render(trace);
    let _ = dot::render(trace, &all);
    let _ = mermaid::render(trace, &all);
    let _ = otlp::render(trace, &all, 0);
    let _ = pcapng::render(trace, &all);
    let _ = perfetto::render(trace, &all);
    let _ = shiviz::render(trace, |_| true);
}

fn assert_round_trip(whole: &LoadedTrace) {
    let mut writer = TraceWriter::new(Vec::new(), &whole.header).expect("the header is short");
    writer.write_trace(&whole.trace);
    let bytes = writer.finish(0).expect("the trace is short");
    let again = read_trace(&bytes).expect("a written trace is readable");
    assert_eq!(jsonl::render(&again.trace), jsonl::render(&whole.trace));
}
