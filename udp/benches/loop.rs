//! Benchmarks the event loop against raw sockets on the same workload. Compare the ratios, not the absolute numbers.
//!
//! `cargo bench -p stormglass-udp` runs a ping-pong workload over loopback in three modes:
//!
//! * *Unbatched*: both nodes share one thread and one message is in flight, so each loop iteration handles one message.
//! * *Coalesced*: both nodes share one thread and send bursts of hundreds of messages, which the loop packs into
//!   datagrams.
//! * *Round trip*: each node has its own thread.
//!
//! The baseline sends the same payload with `send_to` and `recv_from`, one datagram per message. The measurements are
//! interleaved over several rounds, and the tables show medians. The event loop is measured both without recording, for
//! comparison with the baseline, and with recording, as in every real run. The last table shows timer accuracy: how
//! long after its deadline an idle event loop wakes up.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Barrier};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Delay;
use sim_core::kernel::time::SimTime;
use sim_core::kernel::wire;
use sim_core::sim::{AnyEngine, BootState, InstanceConfig, Setup, Sim};
use sim_core::trace::MODEL_VERSION;
use udp::clock::Clock;
use udp::event_loop::{BoundSockets, Listener, LoopCommand, LoopStatus, TransportConfig};
use udp::recording::{Header, RecordingWriter};
use udp::sockets::Sockets;
use udp::wire::Bounds;

/// Encoded size of a message, in bytes.
const PAYLOAD: usize = 64;
/// Number of messages or round trips per measurement, for each mode.
const UNBATCHED: u64 = 20_000;
const COALESCED: u64 = 200_000;
const TRIPS: u64 = 4_000;
/// Number of messages per burst in the coalesced mode.
const TOGETHER: u32 = 512;
const ROUNDS: usize = 7;

const PING: NodeId = NodeId(0);
const PONG: NodeId = NodeId(1);

/// The benchmark message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Ball {
    /// Whether more messages of the same burst follow.
    more: bool,
    filling: ([u8; 31], [u8; 32]),
}

impl Ball {
    const fn new(more: bool) -> Ball {
        Ball {
            more,
            filling: ([1; 31], [1; 32]),
        }
    }
}

impl fmt::Display for Ball {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ball")
    }
}

/// A port whose only request starts the exchange.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Game;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Serve;

impl fmt::Display for Serve {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("serve")
    }
}

impl Port for Game {
    type Request = Serve;
    type Indication = Never;
}

/// A ping-pong node. `PING` sends a burst of messages, and sends the next burst when `PONG` responds to the last
/// message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Player {
    together: u32,
}

impl Protocol for Player {
    type Offers = Game;
    type Needs = Net<Ball>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        match event {
            Event::Indication(Arrival { msg, .. }) if me == PONG => {
                if !msg.more {
                    fx.send(PING, Ball::new(false));
                }
            }
            Event::Request(_) | Event::Indication(_) => {
                for place in 1..=self.together {
                    fx.send(PONG, Ball::new(place < self.together));
                }
            }
            Event::Boot(_) | Event::Timer(_) => {}
        }
    }
}

/// Builds the engine for the local nodes.
fn engine(here: &BTreeSet<NodeId>, together: u32) -> Box<AnyEngine<'static>> {
    let mut setup = Setup::new(2, 1);
    let at_once = Delay::Fixed(SimDuration::ZERO).sampler();
    setup.network.default_channel.latency = at_once.expect("a zero delay is a valid distribution");
    setup.limits.max_time = SimDuration::from_secs(3_600);
    setup.limits.stop_when_quiescent = false;
    setup.limits.max_events = u64::MAX;
    let part = InstanceConfig {
        here: here.clone(),
        ..InstanceConfig::all_nodes(2, 1)
    };
    Sim::real_time(setup, part, move |_| Player { together }).into_erased()
}

/// A listener that starts the exchange, records round-trip times, and stops the loop after a target number of messages.
struct Umpire {
    serves: bool,
    enough: u64,
    over: Arc<AtomicBool>,
    came: u64,
    last: SimTime,
    trips: Vec<u64>,
}

impl Umpire {
    fn new(serves: bool, enough: u64, over: &Arc<AtomicBool>) -> Umpire {
        Umpire {
            serves,
            enough,
            over: Arc::clone(over),
            came: 0,
            last: SimTime::ZERO,
            trips: Vec::new(),
        }
    }
}

impl Listener for Umpire {
    fn command(&mut self, status: &LoopStatus) -> LoopCommand {
        if status.received > self.came {
            if self.came > 0 {
                let trip = status.now.as_nanos() - self.last.as_nanos();
                self.trips.push(trip);
            }
            (self.came, self.last) = (status.received, status.now);
        }
        if status.received >= self.enough {
            self.over.store(true, Ordering::Relaxed);
        }
        if self.over.load(Ordering::Relaxed) {
            LoopCommand::Stop(None)
        } else {
            LoopCommand::Continue
        }
    }

    fn requests(&mut self) -> Vec<(NodeId, Vec<u8>)> {
        if std::mem::take(&mut self.serves) {
            vec![(PING, wire::encode(&Serve))]
        } else {
            Vec::new()
        }
    }
}

fn site(here: &[NodeId], addresses: &[SocketAddr]) -> TransportConfig {
    TransportConfig {
        keys: None,
        cluster: "bench".to_owned(),
        addresses: addresses.to_vec(),
        group: None,
        local_nodes: here.iter().copied().collect(),
        bounds: Bounds::STANDARD,
    }
}

/// Runs one event loop with the given local nodes. Returns the elapsed time and the listener.
fn play(
    bound: BoundSockets,
    here: &[NodeId],
    together: u32,
    mut umpire: Umpire,
    recorded: Option<&Path>,
) -> (Duration, Umpire) {
    let here: BTreeSet<NodeId> = here.iter().copied().collect();
    let mut engine = engine(&here, together);
    let mut drive = bound.into_event_loop(engine.as_mut(), Clock::start());
    if let Some(folder) = recorded {
        let header = Header {
            model_version: MODEL_VERSION,
            scenario: String::new(),
            file: String::new(),
            part: InstanceConfig::all_nodes(2, 1),
            keys: Vec::new(),
        };
        let path = folder.join("bench.recording");
        let _ = std::fs::remove_file(&path);
        drive = drive.with_recording(
            RecordingWriter::create(&path, header).expect("the recording can be created"),
        );
    }
    let lives: Vec<BootState> = here.into_iter().map(BootState::initial).collect();
    let begun = Instant::now();
    let ran = drive
        .run(&lives, &mut umpire)
        .expect("the event loop runs without errors");
    let took = begun.elapsed();
    assert!(ran.panic.is_none());
    assert!(
        umpire.came >= umpire.enough || umpire.enough == u64::MAX,
        "the loop stopped before all messages were received"
    );
    (took, umpire)
}

fn any_port() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 0))
}

/// Returns the throughput of two nodes in one event loop, in messages per second.
fn loop_rate(messages: u64, together: u32, recorded: Option<&Path>) -> f64 {
    let bound = BoundSockets::new(site(&[PING, PONG], &[any_port(); 2])).expect("sockets");
    let umpire = Umpire::new(true, messages, &Arc::default());
    let (took, umpire) = play(bound, &[PING, PONG], together, umpire, recorded);
    umpire.came as f64 / took.as_secs_f64()
}

/// Returns the throughput of two raw sockets in one thread, in messages per second.
fn bare_rate(messages: u64) -> f64 {
    let socket = || UdpSocket::bind(any_port()).expect("the socket can be bound");
    let pair = [socket(), socket()];
    let at = [0, 1].map(|place: usize| pair[place].local_addr().expect("the socket is bound"));
    let payload = [1; PAYLOAD];
    let mut buffer = [0; 2_048];
    let begun = Instant::now();
    for number in 0..messages {
        let (from, to) = if number.is_multiple_of(2) {
            (0, 1)
        } else {
            (1, 0)
        };
        pair[from]
            .send_to(&payload, at[to])
            .expect("the send succeeds");
        let (length, _) = pair[to]
            .recv_from(&mut buffer)
            .expect("the receive succeeds");
        assert_eq!(length, PAYLOAD);
    }
    messages as f64 / begun.elapsed().as_secs_f64()
}

/// Returns the round-trip times between two event loops on separate threads, in nanoseconds.
fn loop_trips(recorded: Option<&Path>) -> Vec<u64> {
    let held: Vec<UdpSocket> = (0..2)
        .map(|_| UdpSocket::bind(any_port()).expect("the socket can be bound"))
        .collect();
    let addresses: Vec<SocketAddr> = held
        .iter()
        .map(|socket| socket.local_addr().expect("the socket is bound"))
        .collect();
    drop(held);
    let over = Arc::new(AtomicBool::new(false));
    let echo = Umpire::new(false, u64::MAX, &over);
    let both = Arc::new(Barrier::new(2));
    let bind = move |node, both: &Barrier| {
        let bound = BoundSockets::new(site(&[node], &addresses)).expect("sockets");
        both.wait();
        bound
    };
    let thread = std::thread::spawn({
        let (bind, both) = (bind.clone(), Arc::clone(&both));
        move || {
            play(bind(PONG, &both), &[PONG], 1, echo, None);
        }
    });
    let umpire = Umpire::new(true, TRIPS + 1, &over);
    let (_, umpire) = play(bind(PING, &both), &[PING], 1, umpire, recorded);
    thread.join().expect("the echo thread does not panic");
    umpire.trips
}

/// Returns the round-trip times between two raw sockets on separate threads, in nanoseconds.
fn bare_trips() -> Vec<u64> {
    let socket = || UdpSocket::bind(any_port()).expect("the socket can be bound");
    let (ping, pong) = (socket(), socket());
    let at = pong.local_addr().expect("the socket is bound");
    let thread = std::thread::spawn(move || {
        let mut buffer = [0; 2_048];
        for _ in 0..=TRIPS {
            let (length, from) = pong.recv_from(&mut buffer).expect("the receive succeeds");
            pong.send_to(&buffer[..length], from)
                .expect("the send succeeds");
        }
    });
    let (payload, mut buffer) = ([1; PAYLOAD], [0; 2_048]);
    let mut trips = Vec::new();
    for _ in 0..=TRIPS {
        let begun = Instant::now();
        ping.send_to(&payload, at).expect("the send succeeds");
        ping.recv_from(&mut buffer).expect("the receive succeeds");
        trips.push(u64::try_from(begun.elapsed().as_nanos()).expect("the duration fits in a u64"));
    }
    thread.join().expect("the echo thread does not panic");
    trips
}

/// Returns how late each of 200 waits with this timeout ended, in nanoseconds.
fn timer_lateness(timeout: Duration) -> Vec<u64> {
    let mut post = Sockets::bind(&[(PING, any_port())], None).expect("the socket can be bound");
    let lateness = |_| {
        let deadline = Instant::now() + timeout;
        while let Some(remaining) = deadline.checked_duration_since(Instant::now()) {
            post.wait(Some(remaining), false)
                .expect("the wait succeeds");
            post.receive(|_| {}).expect("the receive succeeds");
        }
        u64::try_from(deadline.elapsed().as_nanos()).expect("the duration fits in a u64")
    };
    (0..200).map(lateness).collect()
}

/// Sorts `values` and returns the quantile for a `fraction` between 0 and 1.
fn quantile(values: &mut [f64], share: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    let place = (values.len() - 1) as f64 * share;
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the index is between 0 and the length"
    )]
    let place = place.round() as usize;
    values[place]
}

fn median(mut values: Vec<f64>) -> f64 {
    quantile(&mut values, 0.5)
}

fn trips_at(rounds: &[Vec<u64>], share: f64) -> f64 {
    let of = |round: &Vec<u64>| {
        let mut us: Vec<f64> = round.iter().map(|ns| *ns as f64 / 1e3).collect();
        quantile(&mut us, share)
    };
    median(rounds.iter().map(of).collect())
}

#[expect(clippy::print_stdout, reason = "the benchmark prints its results")]
fn main() {
    // `cargo test --benches` also runs this binary, but without `--bench`.
    if !std::env::args().any(|word| word == "--bench") {
        return;
    }
    assert_eq!(wire::encode(&Ball::new(true)).len(), PAYLOAD);
    let folder = tempfile::TempDir::new().expect("a temporary directory can be created");
    let at = Some(folder.path());
    let (mut bare, mut one, mut one_recorded) = (Vec::new(), Vec::new(), Vec::new());
    let (mut many, mut many_recorded) = (Vec::new(), Vec::new());
    let (mut bare_trip, mut trip, mut trip_recorded) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        bare.push(bare_rate(UNBATCHED));
        one.push(loop_rate(UNBATCHED, 1, None));
        one_recorded.push(loop_rate(UNBATCHED, 1, at));
        many.push(loop_rate(COALESCED, TOGETHER, None));
        many_recorded.push(loop_rate(COALESCED, TOGETHER, at));
        bare_trip.push(bare_trips());
        trip.push(loop_trips(None));
        trip_recorded.push(loop_trips(at));
    }
    let bare = median(bare);
    println!("messages of {PAYLOAD} B over loopback, medians of {ROUNDS} rounds\n");
    println!("{:<34}{:>12}{:>10}", "one thread", "messages/s", "ratio");
    let row = |name: &str, rate: f64, wanted: Option<f64>| {
        let ratio = rate / bare;
        let held = match wanted {
            None => String::new(),
            Some(wanted) if ratio >= wanted => format!("   held: at least {wanted}"),
            Some(wanted) => format!("   missed by {:.2}: at least {wanted}", wanted - ratio),
        };
        println!("{name:<34}{rate:>12.0}{ratio:>10.2}{held}");
    };
    row("bare sockets", bare, None);
    row("loop, one a turn", median(one), Some(0.85));
    row("  and recorded", median(one_recorded), None);
    row("loop, 512 together", median(many), Some(5.0));
    row("  and recorded", median(many_recorded), None);
    println!(
        "\n{:<34}{:>12}{:>12}{:>10}",
        "round trip, a thread each", "p50 us", "p99 us", "ratio"
    );
    let base = trips_at(&bare_trip, 0.5);
    for (name, rounds) in [
        ("bare sockets", &bare_trip),
        ("loop", &trip),
        ("  and recorded", &trip_recorded),
    ] {
        let (half, most) = (trips_at(rounds, 0.5), trips_at(rounds, 0.99));
        println!("{name:<34}{half:>12.1}{most:>12.1}{:>10.2}", half / base);
    }
    println!("\n{:<34}{:>12}{:>12}", "timer lateness", "p50 us", "p99 us");
    for timeout in [100, 700, 2_500].map(Duration::from_micros) {
        let rounds: Vec<_> = (0..ROUNDS).map(|_| timer_lateness(timeout)).collect();
        let (p50, p99) = (trips_at(&rounds, 0.5), trips_at(&rounds, 0.99));
        println!("{:<34}{p50:>12.1}{p99:>12.1}", format!("{timeout:?}"));
    }
}
