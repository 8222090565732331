//! Checks that the hot loop does not allocate per delivered message when tracing is off, and that
//! writing a trace to disk uses constant memory. This is a separate binary because it counts
//! allocations.

use std::alloc::System;
use std::io::{self, Read, Seek, Write};
use std::sync::Mutex;

use engine::sim::{Setup, Sim};
use engine::trace::{Recorder, TraceEvent, TraceEventKind};
use kernel::prelude::*;
use kernel::random::Delay;
use kernel::time::SimTime;
use macros::payload;
use run::storage::trace::{TraceHeader, TraceReader, TraceWriter};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// A lock that lets only one test count allocations at a time.
static MEASUREMENT_LOCK: Mutex<()> = Mutex::new(());

/// A node that responds to each message until the message's round counter reaches zero.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PingPong;

/// Number of remaining rounds.
#[payload(Copy)]
#[display("Rounds{{{_0}}}")]
struct Rounds(u32);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PingPongPort;

impl Port for PingPongPort {
    type Request = Rounds;
    type Indication = Rounds;
}

impl Protocol for PingPong {
    type Offers = PingPongPort;
    type Needs = Net<Rounds>;
    type Timer = u8;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(rounds) => fx.send(Group::Others, rounds),
            Event::Indication(Arrival { from, msg }) => {
                if let Some(remaining) = msg.0.checked_sub(1) {
                    // Send a response and set a timer, to exercise both parts of the event queue.
                    fx.send(from, Rounds(remaining));
                    fx.arm(1, SimDuration::from_millis(1));
                }
            }
            Event::Timer(_) => fx.disarm(1),
        }
    }
}

/// Returns the number of allocations and received messages in a run of `rounds` rounds.
fn count_allocations(rounds: u32) -> (usize, u64) {
    let mut setup = Setup::new(16, 1);
    let min = SimDuration::from_millis(1);
    let max = SimDuration::from_millis(9);
    setup.network.default_channel.latency =
        Delay::Uniform { min, max }.sampler().expect("the delay distribution should be valid");
    setup.limits.max_time = SimDuration::from_secs(1_000_000);
    setup.limits.max_events = u64::MAX;
    let mut sim = Sim::new(setup, |_| PingPong);
    for node in 0..16 {
        sim.request(SimDuration::ZERO, NodeId(node), Rounds(rounds));
    }
    let region = Region::new(ALLOCATOR);
    let received = sim.run().counters.received;
    let change = region.change();
    (change.allocations + change.reallocations, received)
}

#[test]
fn message_delivery_does_not_allocate() {
    let _guard = MEASUREMENT_LOCK.lock();
    let (short_allocations, short_messages) = count_allocations(100);
    let (long_allocations, long_messages) = count_allocations(2_100);
    let messages = long_messages - short_messages;
    assert_eq!(messages, 16 * 15 * 2_000);
    // Allow a few extra allocations, because some buffers grow once more in the longer run.
    assert!(
        long_allocations.saturating_sub(short_allocations) <= 64,
        "allocations grew from {short_allocations} to {long_allocations} with {messages} more \
         messages"
    );
}

/// The peak memory usage at the moments of its samples.
struct MemoryProbe {
    baseline: isize,
    peak: isize,
}

impl MemoryProbe {
    fn new() -> MemoryProbe {
        MemoryProbe { baseline: allocated_bytes(), peak: 0 }
    }

    fn sample(&mut self) {
        self.peak = self.peak.max(allocated_bytes() - self.baseline);
    }
}

/// Returns the number of bytes currently allocated.
fn allocated_bytes() -> isize {
    let stats = ALLOCATOR.stats();
    stats.bytes_allocated.wrapping_sub(stats.bytes_deallocated).cast_signed()
}

impl<W: Write> Write for Probed<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.1.sample();
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// A reader or writer that samples memory usage on every call.
struct Probed<R>(R, MemoryProbe);

impl<R: Read> Read for Probed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.1.sample();
        self.0.read(buffer)
    }
}

/// Records `events` events, each with a distinct string, and returns the writer.
fn write_trace(events: u64, out: impl Write + Send) -> impl Write {
    let header = TraceHeader {
        model_version: 1,
        name: "long".to_owned(),
        seed: 1,
        params: String::new(),
        faults: Vec::new(),
    };
    let mut writer = TraceWriter::new(out, &header).expect("writing the header should succeed");
    let mut recorder = Recorder::new(true, usize::MAX).with_sink(&mut writer);
    for id in 1..=events {
        let text = recorder.intern_summary(&format_args!("the message of number {id}"));
        recorder.record(TraceEvent {
            id,
            cause: id / 2,
            at: SimTime::from_nanos(1_000 * id),
            node: NodeId(7),
            kind: TraceEventKind::Mark(text),
        });
    }
    assert!(recorder.finish().is_none());
    writer.finish(0).expect("finishing the trace should succeed")
}

/// Returns the peak memory usage in bytes while writing and while reading `events` events.
fn peak_memory(events: u64) -> [isize; 2] {
    let mut file = tempfile::tempfile().expect("the temporary file should be creatable");
    let mut writer = Probed(&mut file, MemoryProbe::new());
    write_trace(events, &mut writer);
    let write_probe = writer.1;
    assert!(file.stream_position().is_ok_and(|bytes| bytes > 30 * events));
    file.rewind().expect("the temporary file should be seekable");
    let mut probed_reader = Probed(file, MemoryProbe::new());
    let mut reader =
        TraceReader::new(&mut probed_reader).expect("the trace should have a valid header");
    let mut events_read = 0;
    while let Some(chunk) = reader.chunk().expect("the trace should be intact") {
        events_read += chunk.events.len() as u64;
    }
    assert_eq!(events_read, events);
    [write_probe.peak, probed_reader.1.peak]
}

#[test]
fn trace_memory_is_independent_of_length() {
    let _guard = MEASUREMENT_LOCK.lock();
    let short = peak_memory(200_000);
    let long = peak_memory(400_000);
    // The longer trace needs slightly more memory, because the numbers in its strings have one more
    // digit.
    let is_similar = |short: isize, long: isize| long <= short + short / 10;
    assert!(
        is_similar(short[0], long[0]) && is_similar(short[1], long[1]),
        "peak [write, read] memory grew from {short:?} to {long:?} bytes"
    );
    // The string table uses most of the memory.
    assert!(short[0] < 16 << 20 && short[1] < 2 << 20, "{short:?}");
}
