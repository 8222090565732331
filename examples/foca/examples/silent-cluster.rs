//! Reproduces a cluster that stops sending messages after a partition heals, using only foca.
//!
//! Four nodes with `Config::new_lan` start together. Two of them are separated from the other two
//! for 30 seconds, and the network is perfect for the next hour. The program exits with code 1 if
//! the cluster does not recover.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

use foca::{AccumulatingRuntime, Config, Foca, Identity, PostcardCodec, Timer};
use rand::{SeedableRng, rngs::Xoshiro256PlusPlus};
use serde::{Deserialize, Serialize};

const NODES: usize = 4;
const LATENCY: Duration = Duration::from_millis(2);
const PARTITION: std::ops::Range<Duration> = Duration::from_secs(5)..Duration::from_secs(35);
const END: Duration = Duration::from_secs(3_600);

/// An address and a generation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Id(usize, u32);

impl Identity for Id {
    type Addr = usize;

    fn renew(&self) -> Option<Id> {
        Some(Id(self.0, self.1 + 1))
    }

    fn addr(&self) -> usize {
        self.0
    }

    fn win_addr_conflict(&self, other: &Id) -> bool {
        self.1 > other.1
    }
}

enum Event {
    Start,
    Packet(Vec<u8>),
    Timer(Timer<Id>),
}

/// Returns whether every node has all others as members at the end. Node `n` starts after
/// `n * stagger`.
fn recovers(stagger: Duration) -> bool {
    println!("nodes start {stagger:?} apart");
    let new_node = |address| {
        let config = Config::new_lan((NODES as u32).try_into().unwrap());
        let rng = Xoshiro256PlusPlus::seed_from_u64(address as u64);
        Foca::new(Id(address, 0), config, rng, PostcardCodec)
    };
    let mut nodes: Vec<_> = (0..NODES).map(new_node).collect();
    // The events of each instant, with the addresses of their nodes.
    let mut queue: BTreeMap<Duration, Vec<(usize, Event)>> = BTreeMap::new();
    for address in 0..NODES {
        queue.entry(stagger * address as u32).or_default().push((address, Event::Start));
    }
    let mut last_send = Duration::ZERO;
    while let Some((now, events)) = queue.pop_first().filter(|(now, _)| *now < END) {
        for (address, event) in events {
            let node = &mut nodes[address];
            let mut outputs = AccumulatingRuntime::new();
            match event {
                Event::Start => (0..NODES)
                    .filter(|peer| *peer != address)
                    .try_for_each(|peer| node.announce(Id(peer, 0), &mut outputs)),
                Event::Packet(_) if now < stagger * address as u32 => Ok(()),
                Event::Packet(bytes) => node.handle_data(&bytes, &mut outputs),
                Event::Timer(timer) => node.handle_timer(timer, &mut outputs),
            }
            .unwrap();
            while let Some((to, bytes)) = outputs.to_send() {
                last_send = now;
                if !PARTITION.contains(&now) || to.0 / 2 == address / 2 {
                    queue
                        .entry(now + LATENCY)
                        .or_default()
                        .push((to.0, Event::Packet(bytes.to_vec())));
                }
            }
            while let Some((delay, timer)) = outputs.to_schedule() {
                queue.entry(now + delay).or_default().push((address, Event::Timer(timer)));
            }
        }
    }
    println!("  the last message was sent at {last_send:?}");
    for node in &nodes {
        let members: Vec<&Id> = node.iter_members().map(|it| it.id()).collect();
        println!("  {:?} has the members {members:?}", node.identity());
    }
    nodes.iter().all(|node| node.num_members() == NODES - 1)
}

fn main() -> ExitCode {
    assert!(recovers(Duration::from_millis(300)), "the control failed");
    if recovers(Duration::ZERO) {
        return ExitCode::SUCCESS;
    }
    println!("the cluster did not recover from the partition");
    ExitCode::FAILURE
}
