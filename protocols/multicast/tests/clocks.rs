//! Tests how logical and physical clocks relate to causality, and checks that the timestamp
//! properties detect broken clocks.

use clocks::{
    AnyClock, Clock, ClockKind, HybridClock, HybridTime, LamportClock, LamportTime, Timestamp,
    VectorClock, VectorTime,
};
use engine::sim::{Fault, FaultDuration, FaultEffect, Schedule, Setup, Sim, Target, Trigger};
use engine::trace::FaultNumber;
use kernel::prelude::*;
use kernel::property::CheckResult;
use kernel::random::Delay;
use links::{AssumedLink, IdentityLink};
use multicast::clocked::property::{assertable, checker};
use multicast::clocked::{ClockedMulticast, Request};
use multicast::{BestEffort, BestEffortMulticast, Multicast};
use proptest::prelude::{Strategy, any, prop_assert, prop_assert_eq, proptest};

/// A clock that ignores received timestamps and counts only local events.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct NoMergeClock<C>(C);

impl<C: Clock> Clock for NoMergeClock<C> {
    type Time = C::Time;

    fn tick(&mut self, me: NodeId, wall: impl FnOnce() -> LocalTime) -> C::Time {
        self.0.tick(me, wall)
    }

    fn receive(&mut self, me: NodeId, _: &C::Time, wall: impl FnOnce() -> LocalTime) -> C::Time {
        self.0.tick(me, wall)
    }

    fn is_valid_timestamp(&self, received: &C::Time, nodes: u32) -> bool {
        self.0.is_valid_timestamp(received, nodes)
    }
}

/// A vector clock that counts only receive events, not its own multicasts.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct NoTickClock {
    vector: VectorClock,
    last: VectorTime,
}

impl Clock for NoTickClock {
    type Time = VectorTime;

    fn tick(&mut self, _: NodeId, _: impl FnOnce() -> LocalTime) -> VectorTime {
        self.last.clone()
    }

    fn receive(
        &mut self,
        me: NodeId,
        received: &VectorTime,
        wall: impl FnOnce() -> LocalTime,
    ) -> VectorTime {
        self.last = self.vector.receive(me, received, wall);
        self.last.clone()
    }

    fn is_valid_timestamp(&self, received: &VectorTime, nodes: u32) -> bool {
        self.vector.is_valid_timestamp(received, nodes)
    }
}

/// Runs a workload with `clock` and returns the violated properties. The workload has a question,
/// two concurrent replies and a follow-up message. The wall clock of node 1 lags by `lag`.
fn violated_properties<C: Clock>(clock: C, lag: SimDuration) -> Vec<&'static str> {
    let mut setup = Setup::new(3, 1);
    setup.fault_count = 1;
    let delay = Delay::Fixed(SimDuration::from_millis(10));
    setup.network.default_channel.latency =
        delay.sampler().expect("the delay distribution should be valid");
    if lag > SimDuration::ZERO {
        let offset = -i64::try_from(lag.as_nanos()).expect("the lag should fit in an i64");
        let node = NodeId(1);
        setup.faults.push(Fault {
            number: FaultNumber(0),
            target: Target::Node(node),
            effect: FaultEffect::ClockSkew { offset },
            schedule: Schedule::once(Trigger::Start, FaultDuration::Forever),
        });
    }
    let mut sim = Sim::new(setup, |_| {
        ClockedMulticast::new(clock.clone())
            .over(IdentityLink::new().beside(BestEffortMulticast::<_, Reliable>::new()))
            .over(AssumedLink::new())
    });
    for (at, node, payload) in [(100, 0, 1), (200, 1, 2), (200, 2, 3), (300, 0, 4)] {
        sim.request(
            SimDuration::from_millis(at),
            NodeId(node),
            Request::Multicast(Multicast(payload)),
        );
    }
    // The replies are concurrent, and a plain multicast has no total order.
    let names = || {
        let all = assertable::<BestEffort>().map(|info| info.name);
        all.filter(|name| *name != "total_order")
    };
    for name in names() {
        let property = checker::<u8, C::Time, BestEffort>(name, 3);
        sim.watch(
            property.expect("the clock property should have a checker"),
            SimDuration::from_secs(1),
        );
    }
    let verdicts = sim.run().verdicts;
    let violated = names()
        .zip(verdicts)
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)));
    violated.map(|(name, _)| name).collect()
}

const NO_LAG: SimDuration = SimDuration::ZERO;
const LARGE_LAG: SimDuration = SimDuration::from_millis(150);
const CHARACTERIZES: &str = "characterizes_causality";
const CONSISTENT: &str = "consistent_with_causality";

#[test]
fn vector_clocks_characterize_causality_and_scalar_clocks_respect_it() {
    for lag in [NO_LAG, LARGE_LAG] {
        let violations_for = |kind| violated_properties(AnyClock::new(kind), lag);
        assert_eq!(violations_for(ClockKind::Vector), [""; 0]);
        assert_eq!(violations_for(ClockKind::Matrix), [""; 0]);
        // Each of these clocks violates only the converse of the clock condition.
        assert_eq!(violations_for(ClockKind::Lamport), [CHARACTERIZES]);
        assert_eq!(violations_for(ClockKind::Hybrid), [CHARACTERIZES]);
    }
    // If a wall clock lags by more than the message delay, the reply has an earlier timestamp than
    // the question.
    let wall = |lag| violated_properties(AnyClock::new(ClockKind::Wall), lag);
    assert_eq!(wall(SimDuration::from_millis(9)), [CHARACTERIZES]);
    assert_eq!(wall(SimDuration::from_millis(11)), [CONSISTENT, CHARACTERIZES]);
    assert_eq!(wall(LARGE_LAG), [CONSISTENT, CHARACTERIZES]);
}

/// A clock that violates the clock condition also fails to characterize causality, which is the
/// stronger property.
#[test]
fn clock_without_merge_or_tick_violates_clock_condition() {
    let both = [CONSISTENT, CHARACTERIZES];
    assert_eq!(violated_properties(NoMergeClock(LamportClock::new()), NO_LAG), both);
    assert_eq!(violated_properties(NoMergeClock(VectorClock::new()), NO_LAG), both);
    assert_eq!(violated_properties(NoMergeClock(HybridClock::new()), LARGE_LAG), both);
    let no_tick = NoTickClock { vector: VectorClock::new(), last: VectorTime::new() };
    assert_eq!(violated_properties(no_tick, NO_LAG), both);
}

/// Lamport's total order extends happens-before: it has no ties and agrees with the timestamps.
#[test]
fn total_order_extends_happens_before() {
    let stamp = |count, by| LamportTime { count, node: NodeId(by) };
    let all: Vec<LamportTime> =
        (1..4).flat_map(|count| (0..3).map(move |by| stamp(count, by))).collect();
    for one in &all {
        for two in &all {
            assert_eq!(one == two, one.cmp(two).is_eq());
            if let Some(causal_order) = one.causal_cmp(two) {
                assert_eq!(causal_order, one.cmp(two));
            }
        }
    }
}

/// Generates vector timestamps from up to seven events on four processes.
fn vectors() -> impl Strategy<Value = VectorTime> {
    proptest::collection::vec(0..4_u32, 0..8).prop_map(|events| {
        let mut vector = VectorTime::new();
        events.iter().for_each(|node| vector.increment(NodeId(*node)));
        vector
    })
}

proptest! {
    /// Vector clocks are partially ordered, and a merge is the least upper bound.
    #[test]
    fn merge_is_least_upper_bound(one in vectors(), two in vectors(), other in vectors()) {
        let dominates = |large: &VectorTime, small: &VectorTime| {
            large.compare(small).is_some_and(std::cmp::Ordering::is_ge)
        };
        let merge = |one: &VectorTime, two: &VectorTime| {
            let mut both = one.clone();
            both.merge(two);
            both
        };
        let both = merge(&one, &two);
        prop_assert_eq!(&both, &merge(&two, &one));
        prop_assert_eq!(&both, &merge(&both, &two));
        prop_assert!(dominates(&both, &one) && dominates(&both, &two) && both.is_well_formed());
        prop_assert!(dominates(&other, &both) == (dominates(&other, &one) && dominates(&other, &two)));
        prop_assert_eq!(one.compare(&two), two.compare(&one).map(std::cmp::Ordering::reverse));
        prop_assert_eq!(one.compare(&two) == Some(std::cmp::Ordering::Equal), one == two);
    }

    /// A hybrid clock increases for any input, and is never behind the wall clock or a received
    /// timestamp.
    #[test]
    fn hybrid_clock_is_monotonic(
        events in proptest::collection::vec((-50..50_i64, any::<Option<(i8, u8)>>()), 1..20),
    ) {
        let (mut clock, me, other) = (HybridClock::new(), NodeId(0), NodeId(1));
        let mut last = None;
        for (now, received) in events {
            let wall = || LocalTime::from_nanos(now);
            let received = received.map(|(time, count)| HybridTime {
                time_ns: i64::from(time),
                count: u32::from(count),
                node: other,
            });
            let timestamp = match &received {
                Some(received) => clock.receive(me, received, wall),
                None => clock.tick(me, wall),
            };
            prop_assert!(timestamp.time_ns >= now && last < Some(timestamp));
            prop_assert!(received.is_none_or(|received| received.causal_cmp(&timestamp).is_some_and(std::cmp::Ordering::is_lt)));
            last = Some(timestamp);
        }
    }
}
