//! Round-trip, truncation and corruption tests for trace files.

use std::io::{self, Write};

use engine::trace::{
    DropReason, EVENTS_PER_CHUNK, FaultNumber, StringId, Trace, TraceEvent, TraceEventKind,
    TraceSink,
};
use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use proptest::collection::vec;
use proptest::prelude::*;

use super::{CHUNK, FRAMES, LoadedTrace, TraceError, TraceHeader, TraceReader, TraceWriter};

fn header() -> TraceHeader {
    TraceHeader {
        model_version: 7,
        name: "story".to_owned(),
        seed: 42,
        params: "n=3".to_owned(),
        faults: vec![engine::trace::FaultName::new("faults[0]", "a crash")],
    }
}

/// Returns a trace with one event of each kind.
fn sample_trace() -> Trace {
    let text = StringId(0);
    let other = StringId(1);
    let third = StringId(2);
    let to = NodeId(1);
    let from = NodeId(0);
    let peer = NodeId(2);
    let msg = 1;
    let fault = FaultNumber(0);
    let sent = SimTime::from_nanos(1_000_000);
    let reason = DropReason::Down(FaultNumber(0));
    let event_kinds = [
        TraceEventKind::Request(other),
        TraceEventKind::Send { msg, to, text },
        TraceEventKind::Duplicate { msg, to, text, fault },
        TraceEventKind::Corrupt { msg, to, text: third, fault },
        TraceEventKind::Hold { msg: 2, to, text, fault },
        TraceEventKind::Arm(text, SimDuration::from_millis(300)),
        TraceEventKind::Recv { msg, from, sent, text },
        TraceEventKind::Deliver(other),
        TraceEventKind::Drop { msg: 2, peer, text, reason },
        TraceEventKind::Drop { msg: 3, peer, text, reason: DropReason::NoChannel },
        TraceEventKind::Skip(other),
        TraceEventKind::Crash(FaultNumber(0)),
        TraceEventKind::Recover(FaultNumber(0)),
        TraceEventKind::Fault(FaultNumber(0)),
        TraceEventKind::FaultEnd(FaultNumber(0)),
        TraceEventKind::Disarm(text),
        TraceEventKind::Timer(text),
        TraceEventKind::Persist(other),
        TraceEventKind::Mark(third),
        TraceEventKind::Panic,
    ];
    let record = |(id, kind)| TraceEvent {
        id,
        cause: id / 2,
        at: SimTime::from_nanos(1_000_000 + (id - 1) * 1_190_000),
        node: if id == 14 { NodeId::ALL } else { NodeId((id % 3) as u32) },
        kind,
    };
    Trace {
        events: (1..).zip(event_kinds).map(record).collect(),
        strings: ["hello", "ack", "später"].map(str::to_owned).to_vec(),
        faults: header().faults,
        unrecorded_events: 5,
        ..Trace::default()
    }
}

fn encode(trace: &Trace) -> Vec<u8> {
    let mut writer =
        TraceWriter::new(Vec::new(), &header()).expect("writing to a `Vec` should succeed");
    writer.write_trace(trace);
    writer.finish(0xfeed).expect("writing to a `Vec` should succeed")
}

fn read(bytes: &[u8]) -> Result<LoadedTrace, TraceError> {
    TraceReader::new(bytes)?.read_all()
}

/// Returns the events with their strings resolved, because string IDs differ between traces.
fn resolved_events(trace: &Trace) -> Vec<(TraceEvent, String)> {
    let resolve = |record: &TraceEvent| {
        let mut record = *record;
        let text = record.kind.string_id_mut();
        let text = text.map(|text| std::mem::replace(text, StringId(0)));
        let text = text.map_or("", |text| trace.string(text)).to_owned();
        (record, text)
    };
    trace.events.iter().map(resolve).collect()
}

#[test]
fn trace_round_trips() {
    let mut trace = sample_trace();
    let loaded = read(&encode(&trace)).expect("the trace should be readable");
    assert!(loaded.truncation.is_none());
    assert_eq!(loaded.header, header());
    assert_eq!(resolved_events(&loaded.trace), resolved_events(&trace));
    assert_eq!((&loaded.trace.faults, loaded.trace.unrecorded_events), (&trace.faults, 5));
    // Repeat with several chunks that share strings.
    let first = trace.events.clone();
    while trace.events.len() < 3 * EVENTS_PER_CHUNK {
        let before = trace.events.len() as u64;
        let later = |record: &TraceEvent| TraceEvent { id: record.id + before, ..*record };
        trace.events.extend(first.iter().map(later));
    }
    let bytes = encode(&trace);
    let loaded = read(&bytes).expect("the trace should be readable");
    assert_eq!(resolved_events(&loaded.trace), resolved_events(&trace));
    assert_eq!(loaded.trace.strings.len(), 3, "each string should be stored once");
    let mut reader = TraceReader::new(&bytes[..]).expect("the header should be valid");
    let mut chunks = 0;
    while let Some(chunk) = reader.chunk().expect("every chunk should be readable") {
        assert!(chunk.events.len() <= EVENTS_PER_CHUNK);
        chunks += 1;
    }
    assert_eq!(chunks, 4);
    let footer = reader.footer().expect("the trace should have a footer");
    assert_eq!((footer.fingerprint, footer.unrecorded_events), (0xfeed, 5));
}

/// Any change to these bytes is a format change and requires a new version.
#[test]
fn encoding_matches_golden_bytes() {
    let bytes = encode(&sample_trace());
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    let expected = "\
        73746f726d676c6173732e74726163652f330a20000000227076816362716500070573746f72792a036e3d3301096661756c74735b30\
        5d0761206372617368d5000000b796ce308240026c01030361636b0568656c6c6f077370c3a4746572140101c0843d0100000101f0d0\
        4802020201010102f0d0480005000101000102f0d0480106000102000103f0d0480207020101000103f0d048000e0180c6868f010104\
        f0d04801030100c0cae706010104f0d0480201000105f0d048000402020106000105f0d0480104020201080106f0d0480208000106f0\
        d0480009000107f0d048010a000107f0d048ffffffff0f0b000108f0d048000c000108f0d048010f010109f0d0480210010109f0d048\
        001100010af0d048011202010af0d048020d050000002e2f9a16577aac7e02edfd0305";
    assert_eq!(hex, expected);
}

#[test]
fn truncated_file_is_valid_up_to_last_complete_chunk() {
    let trace = sample_trace();
    let bytes = {
        let mut writer =
            TraceWriter::new(Vec::new(), &header()).expect("writing to a `Vec` should succeed");
        for records in trace.events.chunks(5) {
            assert!(writer.write_chunk(records, &trace.strings).is_continue());
        }
        writer.finish(1).expect("writing to a `Vec` should succeed")
    };
    let mut event_counts = Vec::new();
    for length in 0..bytes.len() {
        let part = &bytes[..length];
        let events = match read(part) {
            Ok(LoadedTrace { trace, truncation, .. }) => {
                let Some(TraceError::Truncated { offset, chunks, event }) = truncation else {
                    panic!("{length} bytes of {}: {truncation:?}", bytes.len());
                };
                assert!(offset <= length as u64 && chunks * 5 == event, "{length}");
                assert_eq!(
                    resolved_events(&trace),
                    resolved_events(&sample_trace())[..trace.events.len()]
                );
                trace.events.len()
            }
            Err(TraceError::Truncated { event: 0, .. }) => 0,
            Err(error) => panic!("{length} bytes: {error}"),
        };
        event_counts.push(events);
    }
    assert!(event_counts.is_sorted());
    event_counts.dedup();
    assert_eq!(event_counts, [0, 5, 10, 15, 20]);
}

#[test]
fn every_bit_flip_is_detected() {
    let bytes = encode(&sample_trace());
    for position in 0..bytes.len() * 8 {
        let mut bytes = bytes.clone();
        bytes[position / 8] ^= 1 << (position % 8);
        match read(&bytes) {
            Err(TraceError::Corrupted { offset, .. }) => assert!(offset <= position as u64 / 8),
            Err(TraceError::NotATrace | TraceError::Version(_)) => assert!(position < 19 * 8),
            other => panic!("bit {position}: {other:?}"),
        }
    }
    let mut bytes = bytes;
    bytes.push(0);
    assert!(matches!(read(&bytes), Err(TraceError::Corrupted { .. })));
}

#[test]
fn distinguishes_non_traces_other_versions_and_truncation() {
    for (bytes, message) in [
        ("# a text\n that is long enough", "not a trace file"),
        (
            "stormglass.trace/1\n....",
            "the trace has format version 1, but this build has version 3; use the release that \
             wrote it",
        ),
        (
            "stormglass.trace/23\n....",
            "the trace has format version 23, but this build has version 3; use a newer release",
        ),
        (
            "",
            "the trace is truncated before its first event because the run did not finish (byte 0, \
             chunk 1)",
        ),
    ] {
        let error = read(bytes.as_bytes()).expect_err("the input should be rejected");
        assert_eq!(error.to_string(), message);
    }
}

/// A writer that accepts a fixed number of bytes and then reports a full disk.
struct LimitedDisk(usize);

impl Write for LimitedDisk {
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
fn full_disk_stops_recording() {
    let trace = sample_trace();
    let all = encode(&trace).len();
    let mut writer = TraceWriter::new(LimitedDisk(all - 1), &header())
        .expect("the header should fit on the disk");
    writer.write_trace(&trace);
    let error = writer.finish(0xfeed).map(|_| ());
    let error = error.expect_err("the footer should not fit on the disk");
    assert_eq!(error.kind(), io::ErrorKind::StorageFull);
    let mut writer = TraceWriter::new(LimitedDisk(all / 2), &header())
        .expect("the header should fit on the disk");
    assert!(writer.write_chunk(&trace.events, &trace.strings).is_break());
    let error = writer.finish(1).map(|_| ()).expect_err("finishing should report the failed write");
    assert!(error.to_string().ends_with("(the trace ends at event 0)"));
}

fn event_kinds() -> impl Strategy<Value = TraceEventKind> {
    let text = (0..50_u32).prop_map(StringId);
    let msg = any::<u64>();
    let time = any::<u64>().prop_map(SimTime::from_nanos);
    let node = any::<u32>().prop_map(NodeId);
    prop_oneof![
        (msg, node.clone(), text.clone()).prop_map(|(msg, to, text)| TraceEventKind::Send {
            msg,
            to,
            text
        }),
        (any::<u64>(), node, time, text.clone())
            .prop_map(|(msg, from, sent, text)| { TraceEventKind::Recv { msg, from, sent, text } }),
        text.prop_map(TraceEventKind::Mark),
        any::<u32>().prop_map(FaultNumber).prop_map(TraceEventKind::Crash),
    ]
}

prop_compose! {
    fn traces()(
        events in vec((any::<u64>(), any::<u64>(), any::<u32>(), event_kinds()), 0..200),
        strings in vec(".{0,20}", 50),
    ) -> Trace {
        let record = |(id, (cause, at, node, kind))| TraceEvent {
            id,
            cause,
            at: SimTime::from_nanos(at),
            node: NodeId(node),
            kind,
        };
        Trace {
            events: (1..).zip(events).map(record).collect(),
            strings,
            ..Trace::default()
        }
    }
}

proptest! {
    /// Covers arbitrary values, including ones that no real run produces.
    #[test]
    fn arbitrary_events_round_trip(trace in traces()) {
        let loaded = read(&encode(&trace)).expect("the trace should be readable");
        prop_assert_eq!(resolved_events(&loaded.trace), resolved_events(&trace));
    }

    /// An attacker can forge checksums, so the decoder must validate the body too.
    #[test]
    fn mutated_chunk_does_not_panic(
        trace in traces(),
        changes in vec((any::<prop::sample::Index>(), any::<u8>()), 1..5),
        cut in any::<prop::sample::Index>(),
    ) {
        let mut chunk = Vec::new();
        FRAMES.begin(&mut chunk);
        chunk.push(CHUNK);
        let body = chunk.len();
        super::chunk::ChunkEncoder::default()
            .encode(&trace.events, &trace.strings, &mut chunk)
            .expect("encoding should succeed for any events");
        chunk.truncate(body + 1 + cut.index(2 * (chunk.len() - body)));
        for (position, byte) in changes {
            let position = body - 1 + position.index(chunk.len() - body + 1);
            chunk[position] = byte;
        }
        FRAMES.seal(&mut chunk).expect("the frame should be within the size limit");
        let bytes = encode(&Trace::default());
        // The footer frame has a 12-byte prefix, a kind byte, and two numbers in four bytes.
        let end = bytes.len() - 17;
        let file = [&bytes[..end], &chunk, &bytes[end..]].concat();
        if let Ok(loaded) = read(&file) {
            for record in &loaded.trace.events {
                let _ = engine::trace::text::line(&loaded.trace, record).to_string();
            }
        }
    }

    #[test]
    fn random_bytes_are_rejected(bytes in vec(any::<u8>(), 0..300)) {
        let mut file = b"stormglass.trace/3\n".to_vec();
        file.extend(bytes);
        prop_assert!(read(&file).is_err());
    }
}

/// The size limit keeps a trace from filling the disk by accident. The events written so far stay
/// valid, and the omitted ones are counted.
#[test]
fn writer_stops_at_size_limit() {
    let record = |id| TraceEvent {
        id,
        cause: 0,
        at: SimTime::from_nanos(id),
        node: NodeId(0),
        kind: TraceEventKind::Panic,
    };
    let chunk = EVENTS_PER_CHUNK as u64;
    let trace = Trace { events: (1..=3 * chunk).map(record).collect(), ..Trace::default() };
    let mut writer =
        TraceWriter::new(Vec::new(), &header()).expect("writing to a `Vec` should succeed");
    writer.set_size_limit(1_000);
    writer.write_trace(&trace);
    assert_eq!(writer.size_limit_reached_at(), Some(chunk));
    let bytes = writer.finish(1).expect("writing to a `Vec` should succeed");
    let loaded = read(&bytes).expect("the trace should be readable").trace;
    let recorded = loaded.events.len() as u64;
    let unrecorded = loaded.unrecorded_events;
    assert_eq!((recorded, unrecorded), (chunk, 2 * chunk));
}
