//! Runs the workloads on Stormglass through its public API. Tracing is off, property checkers are
//! optional, and all other engine features are enabled as usual.

use std::fmt;

use consensus::raft::{Raft, ReadMode, Settings};
use consensus::replicated_log::LogRequest;
use engine::sim::{
    Fault, FaultDuration, FaultEffect, Job, Repeat, Schedule, Setup, Sim, Target, Trigger,
};
use engine::trace::FaultNumber;
use gossip::{Fanout, PushGossip};
use kernel::prelude::*;
use kernel::random::{Delay, Sampler};
use links::AssumedLink;
use multicast::property::{Guarantees, checker};
use multicast::{BestEffortMulticast, EagerMulticast, Multicast, MulticastPort, Originator};
use serde::{Deserialize, Serialize};

use crate::measure::{RunStats, Sample, measure};
use crate::random::Exponential;
use crate::workload::Load;

pub fn run(load: Load, check_properties: bool) -> Sample {
    match load {
        Load::PingPong { deliveries } => {
            let mut setup = setup(2, Delay::Fixed(SimDuration::from_millis(1)));
            setup.limits.max_events = 2 * deliveries;
            let program = |_| Forward { nodes: 2, start: 1, only: Some(NodeId(0)) };
            measure(|| Sim::new(setup, program), |mut sim| finish(&mut sim))
        }
        Load::Hold { nodes, in_flight, deliveries } => {
            let exponential = Exponential::new();
            let delays = exponential.quantiles().iter().map(|ns| SimDuration::from_nanos(*ns));
            let latency = Delay::Empirical(delays.collect());
            let mut setup = setup(nodes, latency);
            setup.limits.max_events = 2 * deliveries + u64::from(in_flight);
            let program = |_| Forward { nodes, start: in_flight / nodes, only: None };
            measure(|| Sim::new(setup, program), |mut sim| finish(&mut sim))
        }
        Load::Eager { nodes } => {
            let program = |_| {
                EagerMulticast::<u32>::new(Originator::Immediate, true)
                    .over(BestEffortMulticast::<_, Reliable>::new())
                    .over(AssumedLink::new())
            };
            let build = || Sim::new(setup(nodes, ms(1, 10)), program);
            measure(build, |mut sim| {
                if check_properties {
                    attach_checkers(&mut sim, nodes);
                }
                sim.request(SimDuration::ZERO, NodeId(0), Multicast(7));
                finish(&mut sim)
            })
        }
        Load::Acked { nodes, runs } => crate::acked::stormglass::run(nodes, runs, check_properties),
        Load::Gossip { nodes } => {
            let program = |_| PushGossip::<u32>::new(Fanout::Fixed(3));
            let build = || Sim::new(setup(nodes, ms(1, 10)), program);
            measure(build, |mut sim| {
                if check_properties {
                    attach_checkers(&mut sim, nodes);
                }
                sim.request(SimDuration::ZERO, NodeId(0), Multicast(7));
                finish(&mut sim)
            })
        }
        Load::Calls { seconds } => {
            measure(|| crate::calls::simulation(seconds), |mut sim| finish(&mut sim))
        }
        Load::Log { nodes, commands } => {
            let build =
                || Sim::new(with_leader(nodes, commands), |_| Raft::<u64, FairLoss>::new(RAFT));
            measure(build, |mut sim| {
                let every = SimDuration::from_millis(1);
                let until = ELECTED.saturating_add(every.saturating_mul(u64::from(commands)));
                sim.add_job(Job {
                    at: ELECTED,
                    repeat: Some(Repeat::periodic(every, until)),
                    nodes: vec![NodeId(0)],
                    request: LogRequest::Append(0),
                    nth_request: |_, n| LogRequest::Append(n),
                });
                finish(&mut sim)
            })
        }
    }
}

/// The Raft settings that scenarios use by default.
const RAFT: Settings = Settings {
    members: None,
    learners: false,
    election_timeout_min: SimDuration::from_millis(150),
    election_timeout_max: SimDuration::from_millis(300),
    heartbeat_interval: SimDuration::from_millis(50),
    pre_vote: true,
    check_quorum: true,
    max_batch_size: 64,
    window: 1_024,
    chunk_size: 16_384,
    read_mode: ReadMode::ReadIndex,
    lease_margin: SimDuration::ZERO,
    bug: None,
};

/// The time by which a leader has been elected.
const ELECTED: SimDuration = SimDuration::from_secs(1);

/// Returns a setup in which node 0 wins the election, because the other nodes' clocks initially run
/// slowly.
fn with_leader(nodes: u32, commands: u32) -> Setup {
    let mut setup = setup(nodes, ms(1, 10));
    setup.limits.max_time = ELECTED.saturating_add(SimDuration::from_millis(u64::from(commands)));
    setup.limits.stop_when_idle = false;
    let slow = |node| Fault {
        number: FaultNumber(0),
        target: Target::Node(node),
        effect: FaultEffect::ClockDrift { ppm: -900_000 },
        schedule: Schedule::once(Trigger::Start, FaultDuration::Until(ELECTED)),
    };
    setup.faults = (1..nodes).map(NodeId).map(slow).collect();
    setup.fault_count = 1;
    setup
}

/// Attaches a checker for each property that the protocol's port guarantees.
pub fn attach_checkers<P, T: Payload, G>(sim: &mut Sim<'_, P>, nodes: u32)
where
    P: NetworkStack<Offers = MulticastPort<T, G>>,
    G: Guarantees,
{
    for property in G::GUARANTEED {
        let checker =
            checker(property.name, nodes).expect("every guaranteed property has a checker");
        sim.watch(checker, SimDuration::MAX);
    }
}

pub fn ms(min: u64, max: u64) -> Delay {
    let min = SimDuration::from_millis(min);
    let max = SimDuration::from_millis(max);
    Delay::Uniform { min, max }
}

pub fn setup(nodes: u32, latency: Delay) -> Setup {
    let latency: Sampler = latency.sampler().expect("the latency distribution is valid");
    let mut setup = Setup::new(nodes, 1);
    setup.network.default_channel.latency = latency;
    setup.limits.max_events = u64::MAX;
    setup.limits.max_memory = u64::MAX;
    setup.limits.max_time = SimDuration::MAX;
    setup
}

pub fn finish<P: NetworkStack>(sim: &mut Sim<'_, P>) -> RunStats {
    let outcome = sim.run();
    RunStats {
        deliveries: outcome.counters.received,
        pending_max: outcome.counters.peak_pending,
        fingerprint: outcome.fingerprint,
    }
}

/// A protocol that forwards each received message to a random other node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Forward {
    nodes: u32,
    /// Number of messages that the node sends at startup.
    start: u32,
    /// If set, only this node sends messages at startup.
    only: Option<NodeId>,
}

/// A message that counts how many times it has been forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Hops(u32);

impl fmt::Display for Hops {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Hops{{{}}}", self.0)
    }
}

impl Protocol for Forward {
    type Offers = Silent;
    type Needs = Net<Hops>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => {
                let me = fx.me();
                if self.only.is_none_or(|only| only == me) {
                    for _ in 0..self.start {
                        self.forward(Hops(0), fx);
                    }
                }
            }
            Event::Indication(Arrival { msg: Hops(n), .. }) => {
                self.forward(Hops(n.wrapping_add(1)), fx);
            }
        }
    }
}

impl Forward {
    fn forward(&self, hops: Hops, fx: &mut impl Effects<Self>) {
        // Always choose another node, because a message to the sender itself would bypass the
        // network.
        let me = fx.me().0;
        let index = if self.nodes == 2 { 0 } else { fx.pick("next", self.nodes - 1) };
        fx.send(NodeId(index + u32::from(index >= me)), hops);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Engine optimizations must not change the sequence of events.
    #[test]
    fn fingerprints_are_stable() {
        let hold = |in_flight, deliveries| Load::Hold { nodes: 1_000, in_flight, deliveries };
        for (load, expected) in [
            (Load::PingPong { deliveries: 1_000 }, 0xb12c_b811_9de4_a1fd),
            (hold(1_000, 50_000), 0x384b_c18d_697a_226b),
            (hold(100_000, 200_000), 0xbf57_0113_d8bb_1597),
            (Load::Eager { nodes: 300 }, 0xe31a_c83c_23b4_75c0),
            (Load::Gossip { nodes: 20_000 }, 0xcdd1_93e8_703b_9500),
        ] {
            let sample = run(load, false);
            assert_eq!(
                sample.fingerprint, expected,
                "{load:?}: {:#018x}, {} deliveries",
                sample.fingerprint, sample.deliveries
            );
        }
    }
}
