//! Bare event loops, the baselines of the benchmark.
//!
//! Each loop has only a priority queue, time in `u64` nanoseconds, a seeded generator and a
//! fingerprint. It has no protocol layers, network model, counters or faults. The extra time that a
//! simulator takes is therefore that simulator's overhead.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use engine::sim::{EventQueue, QueueEntry};

use crate::measure::{RunStats, Sample, measure};
use crate::random::{Exponential, Random};
use crate::wheel::Wheel;
use crate::workload::Load;

/// A stable priority queue of 16-byte entries. Entries with equal times pop in insertion order.
pub trait PriorityQueue: Default {
    fn push(&mut self, entry: QueueEntry);
    fn pop(&mut self) -> Option<QueueEntry>;
    fn len(&self) -> usize;
}

/// The Stormglass event queue.
impl PriorityQueue for EventQueue {
    #[inline]
    fn push(&mut self, entry: QueueEntry) {
        EventQueue::push(self, entry);
    }

    #[inline]
    fn pop(&mut self) -> Option<QueueEntry> {
        EventQueue::pop(self)
    }

    fn len(&self) -> usize {
        EventQueue::len(self)
    }
}

/// A minimal timing wheel with the same design as [`EventQueue`]. It shares no logic with the
/// engine, so regressions in the engine do not affect this baseline.
impl PriorityQueue for Wheel {
    #[inline]
    fn push(&mut self, entry: QueueEntry) {
        Wheel::push(self, entry);
    }

    #[inline]
    fn pop(&mut self) -> Option<QueueEntry> {
        Wheel::pop(self)
    }

    fn len(&self) -> usize {
        Wheel::len(self)
    }
}

/// The standard library's binary heap, made stable by a sequence number.
#[derive(Default)]
pub struct Heap {
    heap: BinaryHeap<Reverse<(u64, u64, u32, u32)>>,
    pushed: u64,
}

impl PriorityQueue for Heap {
    #[inline]
    fn push(&mut self, QueueEntry { at, node, handle }: QueueEntry) {
        self.heap.push(Reverse((at, self.pushed, node, handle)));
        self.pushed += 1;
    }

    #[inline]
    fn pop(&mut self) -> Option<QueueEntry> {
        let Reverse((at, _, node, handle)) = self.heap.pop()?;
        Some(QueueEntry { at, node, handle })
    }

    fn len(&self) -> usize {
        self.heap.len()
    }
}

pub fn run<Q: PriorityQueue>(load: Load) -> Sample {
    match load {
        Load::PingPong { deliveries } => measure(Q::default, |queue| ping_pong(queue, deliveries)),
        Load::Hold { nodes, in_flight, deliveries } => {
            measure(Q::default, |queue| hold(queue, nodes, in_flight, deliveries))
        }
        Load::Eager { nodes } => {
            let build = || (Q::default(), vec![false; nodes as usize]);
            measure(build, |(queue, seen)| eager(queue, seen))
        }
        Load::Acked { nodes, runs } => crate::acked::bare::run::<Q>(nodes, runs),
        Load::Gossip { nodes } => {
            let build = || (Q::default(), vec![false; nodes as usize]);
            measure(build, |(queue, seen)| gossip(queue, seen))
        }
        Load::Calls { .. } => unreachable!("a bare loop has no partitions"),
        Load::Log { nodes, commands } => measure(Q::default, |queue| log(queue, nodes, commands)),
    }
}

/// A rolling hash with one folded 128-bit multiplication per delivery, as in Stormglass.
struct Fingerprint(u64);

impl Fingerprint {
    #[inline]
    fn fold(&mut self, QueueEntry { at, node, handle }: QueueEntry) {
        let word = at ^ (u64::from(node) << 32 | u64::from(handle)).rotate_left(24);
        let product = u128::from(self.0 ^ word) * 0x9e37_79b9_7f4a_7c15;
        self.0 = (product as u64 ^ (product >> 64) as u64).wrapping_add(0xd1b5_4a32_d192_ed03);
    }
}

fn ping_pong(mut queue: impl PriorityQueue, deliveries: u64) -> RunStats {
    let mut fingerprint = Fingerprint(1);
    let first = QueueEntry { at: 1_000_000, node: 1, handle: 0 };
    queue.push(first);
    let mut delivered = 0;
    while delivered < deliveries
        && let Some(entry) = queue.pop()
    {
        delivered += 1;
        fingerprint.fold(entry);
        queue.push(QueueEntry {
            at: entry.at + 1_000_000,
            node: 1 - entry.node,
            handle: entry.handle + 1,
        });
    }
    RunStats { deliveries: delivered, pending_max: 1, fingerprint: fingerprint.0 }
}

fn hold(mut queue: impl PriorityQueue, nodes: u32, in_flight: u32, deliveries: u64) -> RunStats {
    let mut random = Random::new(1);
    let mut fingerprint = Fingerprint(1);
    let latency = Exponential::new();
    for index in 0..in_flight {
        queue.push(QueueEntry {
            at: latency.ns(&mut random),
            node: random.other(index % nodes, nodes),
            handle: 0,
        });
    }
    let mut delivered = 0;
    while delivered < deliveries
        && let Some(entry) = queue.pop()
    {
        delivered += 1;
        fingerprint.fold(entry);
        queue.push(QueueEntry {
            at: entry.at + latency.ns(&mut random),
            node: random.other(entry.node, nodes),
            handle: entry.handle + 1,
        });
    }
    RunStats {
        deliveries: delivered,
        pending_max: u64::from(in_flight),
        fingerprint: fingerprint.0,
    }
}

fn eager(mut queue: impl PriorityQueue, mut seen: Vec<bool>) -> RunStats {
    let nodes = u32::try_from(seen.len()).expect("the node count fits in a u32");
    let mut random = Random::new(1);
    let mut fingerprint = Fingerprint(1);
    let mut delivered = 0;
    let mut pending_max = 0;
    seen[0] = true;
    broadcast(&mut queue, &mut random, nodes, 0, 0);
    while let Some(entry) = queue.pop() {
        delivered += 1;
        fingerprint.fold(entry);
        if !std::mem::replace(&mut seen[entry.node as usize], true) {
            broadcast(&mut queue, &mut random, nodes, entry.node, entry.at);
            pending_max = pending_max.max(queue.len() as u64);
        }
    }
    RunStats { deliveries: delivered, pending_max, fingerprint: fingerprint.0 }
}

/// Sends a message to every other node.
fn broadcast(queue: &mut impl PriorityQueue, random: &mut Random, nodes: u32, from: u32, now: u64) {
    for node in (0..from).chain(from + 1..nodes) {
        queue.push(QueueEntry { at: now + random.uniform_ns(), node, handle: from });
    }
}

fn gossip(mut queue: impl PriorityQueue, mut seen: Vec<bool>) -> RunStats {
    let nodes = u32::try_from(seen.len()).expect("the node count fits in a u32");
    let mut random = Random::new(1);
    let mut fingerprint = Fingerprint(1);
    let mut delivered = 0;
    let mut pending_max = 0;
    seen[0] = true;
    push_rumor(&mut queue, &mut random, nodes, 0, 0);
    while let Some(entry) = queue.pop() {
        delivered += 1;
        fingerprint.fold(entry);
        if !std::mem::replace(&mut seen[entry.node as usize], true) {
            push_rumor(&mut queue, &mut random, nodes, entry.node, entry.at);
            pending_max = pending_max.max(queue.len() as u64);
        }
    }
    RunStats { deliveries: delivered, pending_max, fingerprint: fingerprint.0 }
}

/// Sends a message to three random other nodes.
fn push_rumor(
    queue: &mut impl PriorityQueue,
    random: &mut Random,
    nodes: u32,
    from: u32,
    now: u64,
) {
    for node in random.three_others(from, nodes) {
        queue.push(QueueEntry { at: now + random.uniform_ns(), node, handle: from });
    }
}

/// Simulates log replication: node 0 sends each command to all other nodes and counts their
/// acknowledgments.
fn log(mut queue: impl PriorityQueue, nodes: u32, commands: u32) -> RunStats {
    let mut random = Random::new(1);
    let mut fingerprint = Fingerprint(1);
    let mut delivered = 0;
    let mut pending_max = 0;
    let mut committed = 0;
    let mut acks = vec![0; commands as usize];
    // The out-of-range node ID `nodes` marks the arrival of a new command.
    let command =
        |number: u32| QueueEntry { at: u64::from(number) * 1_000_000, node: nodes, handle: number };
    queue.push(command(0));
    while let Some(entry) = queue.pop() {
        if entry.node == nodes {
            for node in 1..nodes {
                let at = entry.at + random.uniform_ns();
                queue.push(QueueEntry { at, node, ..entry });
            }
            if entry.handle + 1 < commands {
                queue.push(command(entry.handle + 1));
            }
            pending_max = pending_max.max(queue.len() as u64);
            continue;
        }
        delivered += 1;
        fingerprint.fold(entry);
        if entry.node > 0 {
            let at = entry.at + random.uniform_ns();
            queue.push(QueueEntry { at, node: 0, ..entry });
            continue;
        }
        let acks = &mut acks[entry.handle as usize];
        *acks += 1;
        committed += u32::from(*acks == nodes / 2);
    }
    assert_eq!(committed, commands, "every command should reach a majority");
    RunStats { deliveries: delivered, pending_max, fingerprint: fingerprint.0 }
}
