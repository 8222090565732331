//! Two TCP endpoints and an event loop that connects them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::test_harness::TestHarness;
use kernel::wire;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::Retransmit;
use crate::tcp::{ConnectionId, Segment, SocketEvent, SocketRequest, Tcp, TcpSettings};

pub(super) const CLIENT: usize = 0;
pub(super) const SERVER: usize = 1;
const NODES: [NodeId; 2] = [NodeId(0), NodeId(1)];
/// The one-way delay. All times are in milliseconds.
const DELAY: u64 = 5;

/// Returns the ID of one of the client's connections.
pub(super) const fn id(number: u32) -> ConnectionId {
    ConnectionId { client: NODES[CLIENT], incarnation: 0, number }
}

pub(super) struct Network {
    settings: TcpSettings,
    pub(super) nodes: [TestHarness<Tcp<u32>>; 2],
    timers: [Option<u64>; 2],
    pub(super) is_down: [bool; 2],
    /// The receiver of each segment in flight, keyed by arrival time and a tie breaker.
    in_flight: BTreeMap<(u64, u64), (usize, Segment<u32>)>,
    copies: u64,
    pub(super) now: u64,
    pub(super) rng: ChaCha8Rng,
    /// Whether segments are lost, duplicated and reordered at random.
    pub(super) is_faulty: bool,
    /// The number of upcoming segments to lose.
    pub(super) losses: u32,
    /// Whether each node reads again after a message.
    pub(super) reads: [bool; 2],
    /// Whether the server responds to each even message with the same number.
    pub(super) echoes: bool,
    /// Every segment that was sent, with its receiver.
    pub(super) sent: Vec<(usize, Segment<u32>)>,
    pub(super) timer_effects: usize,
    pub(super) events: [Vec<(u64, SocketEvent<u32>)>; 2],
}

impl Network {
    pub(super) fn new(settings: TcpSettings) -> Network {
        Network {
            settings,
            nodes: [CLIENT, SERVER].map(|node| boot(settings, node, 0)),
            timers: [None; 2],
            is_down: [false; 2],
            in_flight: BTreeMap::new(),
            copies: 0,
            now: 0,
            rng: ChaCha8Rng::seed_from_u64(0),
            is_faulty: false,
            losses: 0,
            reads: [true; 2],
            echoes: true,
            sent: Vec::new(),
            timer_effects: 0,
            events: [Vec::new(), Vec::new()],
        }
    }

    pub(super) fn restart(&mut self, node: usize) {
        self.nodes[node] = boot(self.settings, node, 1);
        self.nodes[node].advance(SimDuration::from_millis(self.now));
        self.timers[node] = None;
        self.is_down[node] = false;
    }

    pub(super) fn request(&mut self, node: usize, request: SocketRequest<u32>) {
        self.nodes[node].request(request);
        self.execute(node);
    }

    pub(super) fn connect(&mut self, number: u32) {
        let connection = id(number);
        let to = NODES[SERVER];
        self.request(CLIENT, SocketRequest::Connect { connection, to });
    }

    pub(super) fn write(&mut self, node: usize, number: u32, padding: u32, msg: Option<u32>) {
        let connection = id(number);
        self.request(node, SocketRequest::Write { connection, padding, msg });
    }

    /// Delivers a segment to `node` after `delay`.
    pub(super) fn inject(&mut self, node: usize, delay: u64, segment: Segment<u32>) {
        self.copies += 1;
        self.in_flight.insert((self.now + delay, self.copies), (node, segment));
    }

    pub(super) fn run_for(&mut self, duration: u64) {
        let end = self.now + duration;
        while self.next_time().is_some_and(|time| time <= end) {
            self.step();
        }
        self.advance_to(end);
    }

    /// Runs until no segment or timer is pending, and panics if that never happens.
    pub(super) fn run_until_idle(&mut self) {
        for _ in 0..100_000 {
            if self.next_time().is_none() {
                return;
            }
            self.step();
        }
        panic!("the endpoints should become quiescent");
    }

    /// Returns the messages that `node` received, each with its time.
    pub(super) fn received(&self, node: usize) -> Vec<(u64, u32)> {
        let messages = self.events[node].iter().filter_map(|event| match event {
            (time, SocketEvent::Received { msg, .. }) => Some((*time, *msg)),
            _ => None,
        });
        messages.collect()
    }

    fn next_time(&self) -> Option<u64> {
        let arrival = self.in_flight.keys().next().map(|(time, _)| *time);
        self.timers.into_iter().chain([arrival]).flatten().min()
    }

    fn advance_to(&mut self, time: u64) {
        for node in &mut self.nodes {
            node.advance(SimDuration::from_millis(time - self.now));
        }
        self.now = time;
    }

    fn step(&mut self) {
        self.advance_to(self.next_time().unwrap());
        if let Some(node) = self.timers.iter().position(|it| *it == Some(self.now)) {
            self.timers[node] = None;
            self.nodes[node].timer(Retransmit);
            return self.execute(node);
        }
        let (_, (node, msg)) = self.in_flight.pop_first().unwrap();
        if !self.is_down[node] {
            let from = NODES[1 - node];
            self.nodes[node].indication(Arrival { from, msg });
            self.execute(node);
        }
    }

    /// Executes the pending effects of `node`, and then reacts to its indications.
    pub(super) fn execute(&mut self, node: usize) {
        let mut messages = Vec::new();
        for effect in self.nodes[node].effects() {
            match effect {
                Effect::Request(Transmit { msg, .. }) => self.transmit(1 - node, msg),
                Effect::Indicate(event) => {
                    if let SocketEvent::Received { connection, msg, .. } = event {
                        messages.push((connection, msg));
                    }
                    self.events[node].push((self.now, event));
                }
                Effect::Arm(_, delay) => {
                    self.timer_effects += 1;
                    self.timers[node] = Some(self.now + delay.as_nanos().div_ceil(1_000_000));
                }
                _ => {
                    self.timer_effects += 1;
                    self.timers[node] = None;
                }
            }
        }
        for (connection, msg) in messages {
            if self.echoes && node == SERVER && msg % 2 == 0 {
                self.write(node, connection.number, 0, Some(msg));
            }
            if self.reads[node] {
                self.request(node, SocketRequest::Read(connection));
            }
        }
    }

    fn transmit(&mut self, to: usize, segment: Segment<u32>) {
        assert_eq!(wire::decode(&wire::encode(&segment)).as_ref(), Some(&segment));
        self.sent.push((to, segment.clone()));
        if self.losses > 0 {
            self.losses -= 1;
        } else if !self.is_faulty {
            self.inject(to, DELAY, segment);
        } else {
            for (probability, max_delay) in [(0.8, 30), (0.1, 3000)] {
                if self.rng.random_bool(probability) {
                    let delay = self.rng.random_range(1..max_delay);
                    self.inject(to, delay, segment.clone());
                }
            }
        }
    }
}

fn boot(settings: TcpSettings, node: usize, incarnation: u32) -> TestHarness<Tcp<u32>> {
    let mut harness = TestHarness::new(Tcp::new(settings));
    // No timeout has jitter.
    harness.choices(&[0; 10_000]);
    let boot = Boot { disk: (), incarnation };
    harness.as_node(NODES[node], 3).boot_with(boot);
    harness
}
