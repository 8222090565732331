//! Checks that the hot loop does not allocate per delivered message when tracing is off, and that writing a trace to
//! disk uses constant memory. This is a separate binary because it counts allocations.

use std::alloc::System;
use std::fmt;
use std::io::{self, Read, Seek, Write};
use std::sync::Mutex;

use scenarios::trace::{TraceHeader, TraceReader, TraceWriter};
use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Delay;
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Setup, Sim};
use sim_core::trace::{Recorder, TraceEvent, TraceEventKind};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static COUNTING: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// A lock that lets only one test count allocations at a time.
static ALONE: Mutex<()> = Mutex::new(());

/// A node that keeps sending messages for the number of rounds given in the messages that it receives.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Chatter;

/// Number of remaining rounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Rounds(u32);

impl fmt::Display for Rounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Rounds{{{}}}", self.0)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Talk;

impl Port for Talk {
    type Request = Rounds;
    type Indication = Rounds;
}

impl Protocol for Chatter {
    type Offers = Talk;
    type Needs = Net<Rounds>;
    type Timer = u8;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(rounds) => fx.send(Group::Others, rounds),
            Event::Indication(Arrival { from, msg }) => {
                if let Some(left) = msg.0.checked_sub(1) {
                    // Send a response and set a timer, to exercise both parts of the event queue.
                    fx.send(from, Rounds(left));
                    fx.arm(1, SimDuration::from_millis(1));
                }
            }
            Event::Timer(_) => fx.disarm(1),
        }
    }
}

/// Returns the number of allocations and received messages in a run of `rounds` rounds.
fn allocations(rounds: u32) -> (usize, u64) {
    let mut setup = Setup::new(16, 1);
    let (min, max) = (SimDuration::from_millis(1), SimDuration::from_millis(9));
    setup.network.default_channel.latency = Delay::Uniform { min, max }.sampler().expect("a law");
    setup.limits.max_time = SimDuration::from_secs(1_000_000);
    setup.limits.max_events = u64::MAX;
    let mut sim = Sim::new(setup, |_| Chatter);
    for node in 0..16 {
        sim.request(SimDuration::ZERO, NodeId(node), Rounds(rounds));
    }
    let region = Region::new(COUNTING);
    let received = sim.run().counters.received;
    let change = region.change();
    (change.allocations + change.reallocations, received)
}

#[test]
fn message_delivery_does_not_allocate() {
    let _alone = ALONE.lock();
    let (few, first) = allocations(100);
    let (many, then) = allocations(2_100);
    let messages = then - first;
    assert_eq!(messages, 16 * 15 * 2_000);
    // The remaining allocations come from buffers that grow one more time.
    assert!(
        many.saturating_sub(few) <= 64,
        "{few} allocations, and {many} with {messages} messages more"
    );
}

/// A fake file that samples memory usage on every read and write.
struct Passing {
    written: u64,
    before: isize,
    most: isize,
}

impl Passing {
    fn new() -> Passing {
        Passing {
            written: 0,
            before: in_use(),
            most: 0,
        }
    }

    fn look(&mut self) {
        self.most = self.most.max(in_use() - self.before);
    }
}

/// Returns the number of bytes currently allocated.
fn in_use() -> isize {
    let stats = COUNTING.stats();
    stats
        .bytes_allocated
        .wrapping_sub(stats.bytes_deallocated)
        .cast_signed()
}

impl Write for Passing {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.look();
        self.written += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A reader that samples memory usage on every read.
struct Watched<R>(R, Passing);

impl<R: Read> Read for Watched<R> {
    fn read(&mut self, room: &mut [u8]) -> io::Result<usize> {
        self.1.look();
        self.0.read(room)
    }
}

/// Records `events` events, each with a distinct string, and returns the writer.
fn record(events: u64, out: impl Write) -> impl Write {
    let header = TraceHeader {
        model_version: 1,
        name: "long".to_owned(),
        seed: 1,
        params: String::new(),
        faults: Vec::new(),
    };
    let mut writer = TraceWriter::new(out, &header).expect("it takes all");
    let mut recorder = Recorder::new(true, usize::MAX).into_sink(&mut writer);
    for id in 1..=events {
        let text = recorder.summary(&format_args!("the message of number {id}"));
        recorder.record(TraceEvent {
            id,
            cause: id / 2,
            at: SimTime::from_nanos(1_000 * id),
            node: NodeId(7),
            what: TraceEventKind::Mark(text),
        });
    }
    assert!(recorder.finish().is_none());
    writer.finish(0).expect("it takes all")
}

/// Returns the peak memory usage in bytes while writing and while reading `events` events.
fn memory(events: u64) -> [isize; 2] {
    let mut file = tempfile::tempfile().expect("a file");
    record(events, &mut file);
    file.rewind().expect("a file");
    let mut writes = Passing::new();
    record(events, &mut writes);
    assert!(writes.written > 30 * events);
    let mut watched = Watched(file, Passing::new());
    let mut reader = TraceReader::new(&mut watched).expect("a header");
    let mut read = 0;
    while let Some(piece) = reader.chunk().expect("it is whole") {
        read += piece.records.len() as u64;
    }
    assert_eq!(read, events);
    [writes.most, watched.1.most]
}

#[test]
fn trace_memory_is_independent_of_length() {
    let _alone = ALONE.lock();
    let (short, long) = (memory(200_000), memory(1_000_000));
    // The numbers in the strings are one digit longer.
    let same = |short: isize, long: isize| long <= short + short / 10;
    assert!(
        same(short[0], long[0]) && same(short[1], long[1]),
        "{short:?} {long:?} bytes while written and while read"
    );
    // The string table uses most of the memory.
    assert!(short[0] < 16 << 20 && short[1] < 2 << 20, "{short:?}");
}
