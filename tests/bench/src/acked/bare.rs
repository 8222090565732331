//! The node on a bare event loop. All runs share one queue, and the time continues.

use engine::sim::QueueEntry;

use super::measure_runs;
use super::node::{Host, Input, Node, TIMEOUT_NS, delay_ns};
use crate::bare::PriorityQueue;
use crate::measure::{RunStats, Sample};
use crate::random::Random;

struct EventLoop<Q> {
    queue: Q,
    random: Random,
    /// The sender and the input of each queue entry, and the unused positions.
    slots: Vec<(u32, Input)>,
    free: Vec<u32>,
    /// The deadline of each node's timer.
    timers: Vec<Option<u64>>,
    now: u64,
    me: u32,
}

impl<Q: PriorityQueue> EventLoop<Q> {
    fn push(&mut self, at: u64, node: u32, input: Input) {
        let handle = self.free.pop().unwrap_or_else(|| {
            self.slots.push((0, Input::Timeout));
            u32::try_from(self.slots.len() - 1).expect("there should be fewer than 2^32 entries")
        });
        self.slots[handle as usize] = (self.me, input);
        self.queue.push(QueueEntry { at, node, handle });
    }

    /// Returns the number of frames that arrived.
    fn run(&mut self, nodes: &mut [Node]) -> u64 {
        let mut frames = 0;
        self.me = 0;
        self.push(self.now, 0, Input::Multicast);
        while let Some(QueueEntry { at, node, handle }) = self.queue.pop() {
            let (from, input) = self.slots[handle as usize];
            self.free.push(handle);
            self.now = at;
            self.me = node;
            if !matches!(input, Input::Timeout) || self.timers[node as usize] == Some(at) {
                frames += u64::from(from != node);
                nodes[node as usize].on(from, input, self);
            }
        }
        frames
    }
}

impl<Q: PriorityQueue> Host for EventLoop<Q> {
    fn now(&self) -> u64 {
        self.now
    }

    fn send(&mut self, to: u32, frame: Input) {
        let at = self.now + delay_ns(&mut self.random);
        self.push(at, to, frame);
    }

    fn arm(&mut self) {
        let at = self.now + TIMEOUT_NS;
        self.timers[self.me as usize] = Some(at);
        self.push(at, self.me, Input::Timeout);
    }

    fn disarm(&mut self) {
        self.timers[self.me as usize] = None;
    }
}

pub fn run<Q: PriorityQueue>(nodes: u32, runs: u64) -> Sample {
    let mut event_loop = EventLoop {
        queue: Q::default(),
        random: Random::new(0),
        slots: Vec::new(),
        free: Vec::new(),
        timers: vec![None; nodes as usize],
        now: 0,
        me: 0,
    };
    let mut cluster = Vec::new();
    measure_runs(runs, &mut |seed| {
        event_loop.random = Random::new(seed);
        cluster.clear();
        cluster.extend((0..nodes).map(|me| Node::new(me, nodes)));
        RunStats { deliveries: event_loop.run(&mut cluster), ..RunStats::default() }
    })
}
