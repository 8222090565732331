//! Tests that deferring copies affects only memory use.

use std::fmt;

use kernel::prelude::*;
use kernel::random::{Delay, Probability};
use serde::{Deserialize, Serialize};

use crate::sim::{
    Fault, FaultDuration, FaultEffect, NetworkPartition, Schedule, Setup, Sim, SimOutcome,
    StopReason, Target, Trigger,
};
use crate::trace::{FaultNumber, Recorder};

const NODES: u32 = 150;

/// A flooding protocol. A node multicasts each new number that it receives. It also arms timers and
/// sends unicasts, so that many events are simultaneous.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Flood {
    highest_seen: u32,
    /// Whether to always broadcast to all nodes.
    always_broadcast: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Wave(u32);

impl fmt::Display for Wave {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Wave{{{}}}", self.0)
    }
}

impl Protocol for Flood {
    type Offers = Silent;
    type Needs = Net<Wave>;
    type Timer = u32;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => {
                if fx.me() == NodeId(3) {
                    fx.send(Group::All, Wave(1));
                }
            }
            Event::Indication(Arrival { msg: Wave(n), from }) => {
                if n > self.highest_seen && n < 4 {
                    self.highest_seen = n;
                    let group = match fx.me().0 % 4 {
                        _ if self.always_broadcast => Group::All,
                        0 => Group::All,
                        1 => Group::Others,
                        2 => Group::Neighbors,
                        _ => Group::NeighborsExcept(from),
                    };
                    fx.send(group, Wave(n));
                    let delay_ms = u64::from(fx.me().0 % 7);
                    fx.arm(n, SimDuration::from_millis(delay_ms));
                    fx.send(from, Wave(0));
                }
            }
            Event::Timer(n) if fx.me().0 % 10 == 0 => fx.send(Group::Others, Wave(n + 1)),
            Event::Timer(_) => (),
        }
    }
}

/// Returns a setup with the given latency distribution and faults.
fn setup(distribution: &Delay, faults: &[Fault]) -> Setup {
    let mut setup = Setup::new(NODES, 5);
    setup.network.default_channel.latency =
        distribution.sampler().expect("the delay distribution should be valid");
    setup.limits.max_events = u64::MAX;
    setup.limits.max_time = SimDuration::MAX;
    setup.faults = faults.to_vec();
    setup.fault_count = 1;
    setup
}

/// Runs with the given window size. Returns the outcome and the number of deferred multicasts.
fn run(setup: &Setup, window: u64) -> (SimOutcome, u64) {
    let mut sim = Sim::new(setup.clone(), |_| Flood::default());
    sim.engine.scheduler.deferred.window_size = window;
    let outcome = sim.run();
    let deferred = &sim.engine.scheduler.deferred;
    if outcome.stop_reason == StopReason::Quiescent {
        assert!(deferred.entries.is_empty() && deferred.copies == 0);
    }
    (outcome, deferred.multicast_count)
}

fn distributions() -> [Delay; 6] {
    let ms = SimDuration::from_millis;
    [
        Delay::Uniform { min: ms(1), max: ms(10) },
        // Distributions with many ties, including zero delay.
        Delay::Empirical([ms(1), ms(2), ms(3)].into()),
        Delay::Fixed(ms(2)),
        Delay::Fixed(SimDuration::ZERO),
        Delay::Exponential { mean: ms(3), min: SimDuration::ZERO, max: None },
        // Some messages stay in flight until the maximum time.
        Delay::Uniform { min: SimDuration::ZERO, max: SimDuration::MAX },
    ]
}

/// Returns faults that occur while copies are in flight or in the middle of a multicast.
fn faults() -> Vec<(Target, Trigger, FaultEffect, FaultDuration)> {
    let ms = SimDuration::from_millis;
    let at = |at| Trigger::At(ms(at));
    let crash = || FaultEffect::crash(false);
    let node = |id| Target::Node(NodeId(id));
    let half = Probability::ratio(1, 2).expect("1/2 should be a valid probability");
    vec![
        (node(3), Trigger::AfterSends(NodeId(3), 70), crash(), FaultDuration::Forever),
        (node(8), Trigger::AfterSends(NodeId(8), 40), crash(), FaultDuration::For(ms(2))),
        (node(11), at(3), crash(), FaultDuration::For(ms(2))),
        (node(20), at(2), FaultEffect::Pause { timers_first: false }, FaultDuration::For(ms(4))),
        (
            node(30),
            at(2),
            FaultEffect::Omit { send: half, receive: half },
            FaultDuration::For(ms(3)),
        ),
        (
            Target::Network,
            at(4),
            FaultEffect::Partition(NetworkPartition::Groups(
                (0..NODES).map(|node| node / 60).collect(),
            )),
            FaultDuration::For(ms(2)),
        ),
    ]
}

#[test]
fn outcome_is_independent_of_window_size() {
    for distribution in distributions() {
        let setup = setup(&distribution, &[]);
        let (baseline, deferred_count) = run(&setup, u64::MAX);
        assert_eq!(deferred_count, 0);
        assert_eq!(baseline.stop_reason, StopReason::Quiescent);
        assert!(baseline.counters.received > 20_000, "{:?}", baseline.counters);
        for window in [1, 3, 40, 500, 3_000, 20_000] {
            let (outcome, deferred_count) = run(&setup, window);
            assert_eq!(
                format!("{outcome:?}"),
                format!("{baseline:?}"),
                "{distribution:?}, {window}"
            );
            let expected = if window < 1_000 { 200 } else { 1 };
            assert!(
                deferred_count >= expected,
                "{deferred_count} multicasts were deferred: {distribution:?}, {window}"
            );
        }
    }
}

#[test]
fn outcome_with_faults_is_independent_of_window_size() {
    for distribution in distributions() {
        for (target, trigger, effect, duration) in faults() {
            let fault = Fault {
                number: FaultNumber(0),
                target,
                effect,
                schedule: Schedule::once(trigger, duration),
            };
            let setup = setup(&distribution, std::slice::from_ref(&fault));
            let baseline = run(&setup, u64::MAX).0;
            for window in [3, 500] {
                let outcome = run(&setup, window).0;
                assert_eq!(
                    format!("{outcome:?}"),
                    format!("{baseline:?}"),
                    "{distribution:?}, {fault:?}"
                );
            }
        }
    }
}

#[test]
fn outcome_at_a_limit_is_independent_of_window_size() {
    for distribution in distributions() {
        for limit in [1_000, 25_001, 40_000] {
            let mut events = setup(&distribution, &[]);
            events.limits.max_events = limit;
            let mut memory = setup(&distribution, &[]);
            memory.limits.max_memory = 16 * limit;
            let mut time = setup(&distribution, &[]);
            time.limits.max_time = SimDuration::from_nanos(100 * limit);
            for setup in [events, memory, time] {
                let baseline = run(&setup, u64::MAX).0;
                let outcome = run(&setup, 100).0;
                assert_eq!(
                    format!("{outcome:?}"),
                    format!("{baseline:?}"),
                    "{distribution:?}, {limit}"
                );
            }
        }
    }
}

/// Recording a trace changes neither the execution nor the point at which a limit is reached.
#[test]
fn recording_does_not_change_outcome() {
    for distribution in distributions() {
        for memory in [400_000, u64::MAX] {
            let mut setup = setup(&distribution, &[]);
            setup.limits.max_memory = memory;
            let baseline = run(&setup, u64::MAX).0;
            for window in [100, u64::MAX] {
                let mut sim = Sim::new(setup.clone(), |_| Flood::default());
                sim.engine.scheduler.deferred.window_size = window;
                sim.record(Recorder::new(true, usize::MAX));
                let mut outcome = sim.run();
                let trace = outcome.trace.take().expect("a trace should have been recorded");
                assert_eq!(
                    format!("{outcome:?}"),
                    format!("{baseline:?}"),
                    "{distribution:?}, {memory}"
                );
                assert_eq!(trace.events.len() as u64, outcome.events);
            }
        }
    }
}

/// The queue dominates memory use, so it must hold only one window and not all messages in flight.
#[test]
fn queue_holds_only_one_window() {
    let mut setup = Setup::new(2_000, 5);
    let distribution = distributions()[0].sampler();
    setup.network.default_channel.latency =
        distribution.expect("the delay distribution should be valid");
    setup.limits.max_events = 600_000;
    let broadcaster = Flood { always_broadcast: true, ..Flood::default() };
    let mut sim = Sim::new(setup, |_| broadcaster.clone());
    sim.engine.scheduler.deferred.window_size = 20_000;
    let outcome = sim.run();
    assert_eq!(outcome.stop_reason, StopReason::Events);
    let pending = sim.engine.scheduler.pending();
    let queued = sim.engine.scheduler.queue.len();
    assert!(
        pending > 300_000 && queued < 40_000,
        "only one window should be queued, but {queued} of {pending} events are"
    );
}
