//! Benchmarks the simulation engine against a bare event loop on the same workload. Compare the ratio between the two,
//! not the absolute times.
//!
//! `cargo bench -p stormglass-protocols` runs two workloads:
//!
//! * *Hold*: 1,000 processes with 1,000 messages in flight, each forwarded to a random process.
//! * *Eager*: one eager reliable multicast among N processes, which takes N(N−1) messages.
//!
//! The bare loop uses the same event queue, keyed draws and fingerprint as the engine. It has no protocol, network
//! model or counters.

use divan::counter::ItemsCount;
use divan::{Bencher, black_box};
use macros::payload;
use protocols::broadcast::{Basic, Broadcast, Eager, Originator};
use protocols::link::AssumedLink;
use sim_core::kernel::canonical::StableHasher;
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::{Delay, DrawKey, Draws, Purpose, Sampler};
use sim_core::sim::{EventQueue, QueueEntry, Setup, Sim};

fn main() {
    divan::main();
}

const NODES: u32 = 1_000;
const HOPS: u32 = 1_000;

fn uniform_latency() -> Sampler {
    let delay = Delay::Uniform {
        min: SimDuration::from_millis(1),
        max: SimDuration::from_millis(10),
    };
    delay
        .sampler()
        .expect("the delay distribution should be valid")
}

/// A protocol that forwards each message to a random process until its hop count reaches zero.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct RandomForwarder;

#[payload(Copy)]
#[display("{_0} hops left")]
struct HopsLeft(u32);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct StartPort;

impl Port for StartPort {
    type Request = HopsLeft;
    type Indication = Never;
}

impl Protocol for RandomForwarder {
    type Offers = StartPort;
    type Needs = Net<HopsLeft>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Event::Request(hops_left) | Event::Indication(Arrival { msg: hops_left, .. }) = event
            && hops_left.0 > 0
        {
            let to = fx.pick("next", NODES);
            fx.send(NodeId(to), HopsLeft(hops_left.0 - 1));
        }
    }
}

#[divan::bench(sample_count = 5, sample_size = 1)]
fn hold_stormglass(bencher: Bencher) {
    bencher.counter(ItemsCount::new(NODES * HOPS)).bench(|| {
        let mut setup = Setup::new(NODES, 1);
        setup.network.default_channel.latency = uniform_latency();
        setup.limits.max_events = u64::MAX;
        setup.limits.max_time = SimDuration::MAX;
        let mut sim = Sim::new(setup, |_| RandomForwarder);
        for node in 0..NODES {
            sim.request(SimDuration::ZERO, NodeId(node), HopsLeft(HOPS));
        }
        sim.run().fingerprint
    });
}

#[divan::bench(sample_count = 5, sample_size = 1)]
fn hold_bare_loop(bencher: Bencher) {
    bencher.counter(ItemsCount::new(NODES * HOPS)).bench(|| {
        let (receiver_key, delay) = (
            DrawKey::new(1, Purpose::Choice),
            DrawKey::new(1, Purpose::Delay),
        );
        let (mut queue, mut hasher, mut draw_counts) = (
            EventQueue::new(),
            StableHasher::default(),
            vec![0_u64; NODES as usize],
        );
        let latency = uniform_latency();
        for node in 0..NODES {
            queue.push(QueueEntry {
                at: 0,
                node,
                handle: HOPS,
            });
        }
        while let Some(QueueEntry { at, node, handle }) = queue.pop() {
            hasher.write_word(at ^ u64::from(node) << 40);
            if handle > 0 {
                let ordinal = &mut draw_counts[node as usize];
                let to = receiver_key
                    .at(u64::from(node), *ordinal)
                    .below(0, u64::from(NODES));
                let to = u32::try_from(to).expect("the node ID should fit in u32");
                let message_delay = latency.sample(delay.at(u64::from(node), *ordinal), to);
                *ordinal += 1;
                queue.push(QueueEntry {
                    at: at + message_delay.as_nanos(),
                    node: to,
                    handle: handle - 1,
                });
            }
        }
        hasher.finish()
    });
}

#[divan::bench(args = [1_000, 2_000], sample_count = 3, sample_size = 1)]
fn eager_stormglass(bencher: Bencher, nodes: u32) {
    bencher
        .counter(ItemsCount::new(nodes * (nodes - 1)))
        .bench(|| {
            let mut setup = Setup::new(nodes, 1);
            setup.network.default_channel.latency = uniform_latency();
            setup.limits.max_events = u64::MAX;
            let mut sim = Sim::new(setup, |_| {
                Eager::<u32>::new(Originator::Immediate, None)
                    .over(Basic::<_, Perfect>::new())
                    .over(AssumedLink::new())
            });
            sim.request(SimDuration::ZERO, NodeId(0), Broadcast(7));
            let outcome = sim.run();
            assert_eq!(
                outcome.counters.messages,
                u64::from(nodes) * u64::from(nodes - 1)
            );
            outcome.fingerprint
        });
}

#[divan::bench(args = [1_000, 2_000], sample_count = 3, sample_size = 1)]
fn eager_bare_loop(bencher: Bencher, nodes: u32) {
    bencher
        .counter(ItemsCount::new(nodes * (nodes - 1)))
        .bench(|| {
            let key = DrawKey::new(1, Purpose::Delay);
            let (mut queue, mut hasher, mut seen) = (
                EventQueue::new(),
                StableHasher::default(),
                vec![false; nodes as usize],
            );
            let latency = uniform_latency();
            let broadcast = |queue: &mut EventQueue, from: u32, at: u64| {
                let draws: Draws = key.at(u64::from(from), 0);
                for to in (0..nodes).filter(|to| *to != from) {
                    queue.push(QueueEntry {
                        at: at + latency.sample(draws, to).as_nanos(),
                        node: to,
                        handle: 0,
                    });
                }
            };
            seen[0] = true;
            broadcast(&mut queue, 0, 0);
            while let Some(QueueEntry { at, node, .. }) = queue.pop() {
                hasher.write_word(at ^ u64::from(node) << 40);
                if !std::mem::replace(&mut seen[node as usize], true) {
                    broadcast(&mut queue, node, at);
                }
            }
            black_box(hasher.finish())
        });
}
