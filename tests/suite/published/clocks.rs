//! Reproduces published results for logical clocks. The checks are exact and use one run per group
//! size, with arbitrary delays.
//!
//! The tests compute happens-before independently of any clock, by backward reachability.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Display;
use std::rc::Rc;

use clocks::{AnyClock, Clock, ClockKind, HybridClock, HybridTime, Timestamp};
use engine::sim::{Fault, FaultDuration, FaultEffect, Schedule, Setup, Sim, Target, Trigger};
use engine::trace::FaultNumber;
use kernel::prelude::*;
use kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use kernel::random::Delay;
use links::{AssumedLink, IdentityLink};
use multicast::clocked::{Clocked, ClockedMulticast, Indication, Request, Timed};
use multicast::{BestEffort, BestEffortMulticast, Deliver, Multicast};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use replication::{
    LastWriterWins, Register, RegisterOperation, Reply, TimestampKind as RegisterStamping,
};

use super::print_row;

/// Prints a table row for an exact value or a bound.
fn print_exact_row(label: &str, published: impl ToString, measured: impl Display) {
    let published = published.to_string();
    let tolerance = if published.starts_with(['<', '>']) { "bound" } else { "0" };
    print_row(label, published, measured, tolerance);
}

/// A recorder of the events at a port.
#[derive(Clone, Debug)]
struct PortRecorder<P: Port>(Rc<RefCell<PortEvents<P>>>);

/// The recorded events and their nodes.
type PortEvents<P> = Vec<(NodeId, PortEvent<P>)>;

#[derive(Clone, Debug)]
enum PortEvent<P: Port> {
    Requested(P::Request),
    Indicated(P::Indication),
}

impl<P: Port> PortRecorder<P> {
    fn new() -> Self {
        PortRecorder(Rc::default())
    }
}

impl<P: Port> std::hash::Hash for PortRecorder<P> {
    fn hash<H: std::hash::Hasher>(&self, _: &mut H) {}
}

impl<P: Port> Property<P> for PortRecorder<P> {
    fn observe(&mut self, _: Moment, observation: &Observation<'_, P>) -> Result<(), Violation> {
        let recorded = match observation {
            Observation::Requested(node, request) => {
                (*node, PortEvent::Requested((*request).clone()))
            }
            Observation::Indicated(node, indicated) => {
                (*node, PortEvent::Indicated((*indicated).clone()))
            }
            _ => return Ok(()),
        };
        self.0.borrow_mut().push(recorded);
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Measured(Vec::new())
    }
}

/// Returns a setup with network delays from 0 to 50 ms.
fn setup(nodes: u32) -> Setup {
    let mut setup = Setup::new(nodes, u64::from(nodes));
    let delay = Delay::Uniform { min: SimDuration::ZERO, max: SimDuration::from_millis(50) };
    setup.network.default_channel.latency =
        delay.sampler().expect("the delay distribution should be valid");
    setup.fault_count = 1;
    setup
}

/// Returns the time, node and payload of random requests within half a second, on average
/// `per_node` for each node.
fn random_requests(nodes: u32, per_node: u32) -> impl Iterator<Item = (SimDuration, NodeId, u32)> {
    let mut rng = ChaCha8Rng::seed_from_u64(u64::from(nodes));
    (0..nodes * per_node).map(move |payload| {
        let at = SimDuration::from_nanos(rng.random_range(0..500_000_000));
        (at, NodeId(rng.random_range(0..nodes)), payload)
    })
}

/// A timestamped event and the indexes of all events that happened before it.
struct StampedEvent<T> {
    timestamp: T,
    past: BTreeSet<usize>,
}

/// Computes happens-before for the indications. Payloads are unique, and no two multicasts of a
/// process have the same timestamp.
fn causal_history<P: Payload, T: Timestamp>(
    indicated: &[(NodeId, Indication<P, T>)],
) -> Vec<StampedEvent<T>> {
    let mut last: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut multicasts: BTreeMap<(NodeId, &T), usize> = BTreeMap::new();
    let mut events: Vec<StampedEvent<T>> = Vec::new();
    for (index, (node, indicated)) in indicated.iter().enumerate() {
        let cause = match indicated {
            Indication::Multicast(timed) => {
                multicasts.insert((*node, &timed.at), index);
                None
            }
            Indication::Delivered { message, sent_at, .. } => {
                Some(multicasts[&(message.origin, sent_at)])
            }
            _ => unreachable!("the workload should only multicast"),
        };
        let previous = last.insert(*node, index);
        let mut past = BTreeSet::new();
        for earlier in [previous, cause].into_iter().flatten() {
            past.extend(&events[earlier].past);
            past.insert(earlier);
        }
        let timestamp = indicated.timestamp().clone();
        events.push(StampedEvent { timestamp, past });
    }
    events
}

/// A comparison of timestamp order with happens-before, over all ordered pairs of distinct events.
#[derive(Debug, Default, PartialEq, Eq)]
struct OrderComparison {
    ordered: u64,
    concurrent: u64,
    /// Number of causally ordered pairs that the timestamps do not order.
    missed_orderings: u64,
    /// Number of concurrent pairs that the timestamps order.
    false_orderings: u64,
}

fn compare_orders<T: Timestamp>(events: &[StampedEvent<T>]) -> OrderComparison {
    let mut comparison = OrderComparison::default();
    for (index, event) in events.iter().enumerate() {
        for (earlier, old) in events[..index].iter().enumerate() {
            let forward = old.timestamp.causal_cmp(&event.timestamp);
            let backward = event.timestamp.causal_cmp(&old.timestamp);
            assert_eq!(
                forward,
                backward.map(std::cmp::Ordering::reverse),
                "the comparison should be antisymmetric"
            );
            if event.past.contains(&earlier) {
                comparison.ordered += 1;
                comparison.missed_orderings += u64::from(forward != Some(std::cmp::Ordering::Less));
            } else {
                comparison.concurrent += 1;
                comparison.false_orderings += u64::from(forward.is_some());
            }
        }
    }
    comparison
}

fn compare_clock_kind(nodes: u32, kind: ClockKind) -> OrderComparison {
    let mut sim = Sim::new(setup(nodes), |_| {
        ClockedMulticast::<_, u32, BestEffort>::new(AnyClock::new(kind))
            .over(IdentityLink::new().beside(BestEffortMulticast::<_, Reliable>::new()))
            .over(AssumedLink::new())
    });
    for (at, node, payload) in random_requests(nodes, 5) {
        sim.request(at, node, Request::Multicast(Multicast(payload)));
    }
    let recorder = PortRecorder::new();
    let recorded = Rc::clone(&recorder.0);
    sim.watch(Box::new(recorder), SimDuration::ZERO);
    sim.run();
    let indicated: Vec<_> = recorded
        .take()
        .into_iter()
        .filter_map(|(node, recorded)| match recorded {
            PortEvent::Indicated(indicated) => Some((node, indicated)),
            PortEvent::Requested(_) => None,
        })
        .collect();
    assert_eq!(
        indicated.len(),
        (5 * nodes * (nodes + 1)) as usize,
        "every multicast and delivery should be indicated"
    );
    compare_orders(&causal_history(&indicated))
}

/// Mattern 1989, Theorem 10: an event happened before another if and only if its vector timestamp
/// is smaller. Lamport 1978: happens-before implies a smaller Lamport timestamp, but the converse
/// does not hold.
#[test]
fn published_vector_clocks_characterize_causality_and_lamport_clocks_do_not() {
    for nodes in [2, 3, 4, 5, 7, 10] {
        let vector = compare_clock_kind(nodes, ClockKind::Vector);
        let exceptions = vector.missed_orderings + vector.false_orderings;
        print_exact_row(&format!("vector clocks, exceptions, n={nodes}"), 0, exceptions);
        assert_eq!(exceptions, 0, "n={nodes}: {vector:?}");
        assert!(vector.ordered > 0 && vector.concurrent > 0, "{vector:?}");
        assert_eq!(
            compare_clock_kind(nodes, ClockKind::Matrix),
            vector,
            "matrix clocks should order events as vector clocks do"
        );

        let lamport = compare_clock_kind(nodes, ClockKind::Lamport);
        print_exact_row(
            &format!("Lamport clock condition violations, n={nodes}"),
            0,
            lamport.missed_orderings,
        );
        print_exact_row(
            &format!("concurrent pairs with ordered timestamps, n={nodes}"),
            "> 0",
            format!("{}/{}", lamport.false_orderings, lamport.concurrent),
        );
        assert_eq!(lamport.missed_orderings, 0, "n={nodes}: {lamport:?}");
        assert!(lamport.false_orderings > 0, "n={nodes}: {lamport:?}");
        let expected = (vector.ordered, vector.concurrent);
        assert_eq!(
            (lamport.ordered, lamport.concurrent),
            expected,
            "both clocks should observe the same run"
        );
    }
}

/// The physical clock tick in which the published bounds are expressed.
const TICK: SimDuration = SimDuration::from_millis(1);

/// A node that timestamps its sends and receives with a hybrid logical clock. Its events are at
/// least one tick apart, because the published bound on the counter assumes that. Each indication
/// carries the node's physical time in ticks.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct HlcNode {
    clock: HybridClock,
    inbox: VecDeque<(NodeId, HybridTime)>,
}

impl Protocol for HlcNode {
    type Offers = Clocked<i64, HybridTime, BestEffort>;
    type Needs = Net<HybridTime>;
    type Timer = char;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => fx.arm('t', TICK),
            Event::Request(_) => (),
            Event::Indication(Arrival { from, msg }) => self.inbox.push_back((from, msg)),
            Event::Timer(tag) => {
                fx.arm(tag, SimDuration::from_micros(1_100));
                self.on_tick(fx);
            }
        }
    }
}

impl HlcNode {
    fn on_tick(&mut self, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let nodes = fx.nodes();
        let tick_ns = i64::try_from(TICK.as_nanos()).expect("the duration should fit in an i64");
        let pt = fx.now().as_nanos().div_euclid(tick_ns);
        let wall = || LocalTime::from_nanos(pt);
        if let Some((origin, sent_at)) = self.inbox.pop_front() {
            let timestamp = self.clock.receive(me, &sent_at, wall);
            let message = Deliver { origin, payload: pt };
            fx.indicate(Indication::Delivered { message, timestamp, sent_at });
        } else {
            let timestamp = self.clock.tick(me, wall);
            fx.indicate(Indication::Multicast(Timed { at: timestamp, payload: pt }));
            let to = (me.0 + 1 + fx.pick("peer", nodes - 1)) % nodes;
            fx.send(NodeId(to), timestamp);
        }
    }
}

/// Runs a group with skewed, drifting clocks for one second and returns the indications.
fn run_hlc_group(
    nodes: u32,
    skew: SimDuration,
    ppm: i64,
) -> Vec<(NodeId, Indication<i64, HybridTime>)> {
    let mut setup = setup(nodes);
    setup.fault_count = 2 * nodes;
    setup.limits.max_time = SimDuration::from_secs(1);
    let mut rng = ChaCha8Rng::seed_from_u64(u64::from(nodes));
    let max_skew_ns = i64::try_from(skew.as_nanos()).expect("the duration should fit in an i64");
    for node in (0..nodes).map(NodeId) {
        let offset = rng.random_range(-max_skew_ns..=max_skew_ns);
        let ppm = if node.0 % 2 == 0 { ppm } else { -ppm };
        for effect in [FaultEffect::ClockSkew { offset }, FaultEffect::ClockDrift { ppm }] {
            setup.faults.push(Fault {
                number: FaultNumber(
                    u32::try_from(setup.faults.len()).expect("the value should fit in a u32"),
                ),
                target: Target::Node(node),
                effect,
                schedule: Schedule::once(Trigger::Start, FaultDuration::Forever),
            });
        }
    }
    let mut sim =
        Sim::new(setup, |_| HlcNode { clock: HybridClock::new(), inbox: VecDeque::new() });
    let recorder = PortRecorder::new();
    let recorded = Rc::clone(&recorder.0);
    sim.watch(Box::new(recorder), SimDuration::ZERO);
    sim.run();
    let indicated = recorded.take().into_iter().map(|(node, recorded)| match recorded {
        PortEvent::Indicated(indicated) => (node, indicated),
        PortEvent::Requested(_) => panic!("the workload has no requests"),
    });
    indicated.collect()
}

/// Kulkarni et al. 2014, Theorems 1 to 4: happens-before implies a smaller timestamp. The physical
/// component is never behind the physical clock and is ahead by at most the clock skew (eps). The
/// counter stays below n(eps+1).
#[test]
#[ignore = "slow: statistical"]
fn published_hybrid_clocks_stay_close_to_physical_ones() {
    let skew = SimDuration::from_millis(20);
    let ppm = 1_000;
    // Twice the skew plus twice the drift over one second, in ticks, plus one because readings are
    // truncated to ticks.
    let eps = 2 * 20 + 2 + 1;
    for nodes in [2, 3, 5, 8] {
        let indicated = run_hlc_group(nodes, skew, ppm);
        assert!(indicated.len() > 500 * nodes as usize, "n={nodes}: {} events", indicated.len());
        let first = &indicated[..indicated.len().min(1_500)];
        let comparison = compare_orders(&causal_history(first));
        print_exact_row(
            &format!("HLC order violations, n={nodes}"),
            0,
            comparison.missed_orderings,
        );
        assert_eq!(comparison.missed_orderings, 0, "n={nodes}: {comparison:?}");
        assert!(comparison.ordered > 0);

        let clock_lead = |(_, indicated): &(NodeId, Indication<i64, HybridTime>)| {
            let pt = match indicated {
                Indication::Multicast(timed) => timed.payload,
                Indication::Delivered { message, .. } => message.payload,
                _ => unreachable!("the workload should only multicast"),
            };
            indicated.timestamp().time_ns - pt
        };
        let min_lead = indicated.iter().map(clock_lead).min().expect("the run should have events");
        let max_lead = indicated.iter().map(clock_lead).max().expect("the run should have events");
        let count = indicated
            .iter()
            .map(|(_, indicated)| indicated.timestamp().count)
            .max()
            .expect("the run should have events");
        let bound = i64::from(nodes) * (eps + 1);
        print_exact_row(&format!("HLC, min l - pt, n={nodes}"), ">= 0", min_lead);
        print_exact_row(
            &format!("HLC, max l - pt in ms, n={nodes}"),
            format!("<= {eps}"),
            max_lead,
        );
        print_exact_row(&format!("HLC, max c, n={nodes}"), format!("<= {bound}"), count);
        assert_eq!(min_lead, 0, "n={nodes}: the node with the fastest clock should have l = pt");
        assert!(0 < max_lead && max_lead <= eps, "n={nodes}: {max_lead}");
        assert!(0 < count && i64::from(count) <= bound, "n={nodes}: {count}");
    }
}

type ValueSet = BTreeSet<u32>;

/// The causal history of each write, and the values that the replicas hold.
struct WriteHistory {
    /// The causal history of each write.
    past: BTreeMap<u32, ValueSet>,
    replica_values: BTreeMap<NodeId, ValueSet>,
    /// Maximum number of siblings.
    max_siblings: usize,
    /// Number of sibling pairs in which one value causally precedes the other.
    stale_siblings: u64,
}

fn run_writes(nodes: u32) -> WriteHistory {
    let mut sim = Sim::new(setup(nodes), |_| {
        LastWriterWins::<u32, Reliable>::new(RegisterStamping::VersionVector)
            .over(AssumedLink::new())
    });
    for (at, node, value) in random_requests(nodes, 8) {
        sim.request(at, node, RegisterOperation::Write(value));
    }
    let recorder = PortRecorder::<Register<u32>>::new();
    let recorded = Rc::clone(&recorder.0);
    sim.watch(Box::new(recorder), SimDuration::ZERO);
    sim.run();
    let mut write_history = WriteHistory {
        past: BTreeMap::new(),
        replica_values: BTreeMap::new(),
        max_siblings: 0,
        stale_siblings: 0,
    };
    for (node, recorded) in recorded.take() {
        match recorded {
            PortEvent::Requested(RegisterOperation::Write(value)) => {
                let visible = write_history.replica_values.entry(node).or_default().clone();
                let older = visible.iter().flat_map(|value| write_history.past[value].clone());
                let past: ValueSet = older.chain(visible.iter().copied()).collect();
                write_history.past.insert(value, past);
            }
            PortEvent::Indicated(Reply::Changed(content)) => {
                write_history.max_siblings = write_history.max_siblings.max(content.len());
                for (one, two) in
                    content.iter().flat_map(|one| content.iter().map(move |two| (one, two)))
                {
                    write_history.stale_siblings +=
                        u64::from(write_history.past[one].contains(two));
                }
                write_history.replica_values.insert(node, content.into_iter().collect());
            }
            _ => (),
        }
    }
    write_history
}

/// Parker et al. 1983: a version is discarded if and only if a causally later version exists. Every
/// replica therefore ends up with exactly the writes that no other write supersedes.
#[test]
fn published_version_vectors_discard_only_superseded_versions() {
    for nodes in [2, 3, 5, 8] {
        let write_history = run_writes(nodes);
        let dominated: ValueSet = write_history.past.values().flatten().copied().collect();
        let newest: ValueSet =
            write_history.past.keys().copied().filter(|value| !dominated.contains(value)).collect();
        let mismatches: usize = (0..nodes)
            .map(|node| {
                write_history.replica_values[&NodeId(node)].symmetric_difference(&newest).count()
            })
            .sum();
        print_exact_row(&format!("versions lost or kept too long, n={nodes}"), 0, mismatches);
        assert_eq!(mismatches, 0, "n={nodes}");
        assert_eq!(write_history.stale_siblings, 0, "n={nodes}");
        assert_eq!(write_history.past.len(), 8 * nodes as usize);
        assert!(write_history.max_siblings > 1, "n={nodes}: expected some concurrent writes");
        assert!(!dominated.is_empty(), "n={nodes}: expected some superseded writes");
    }
}
