//! Reproduces published results for logical clocks. The checks are exact and use one run per group size, with arbitrary
//! delays.
//!
//! The tests compute happens-before independently of any clock, by backward reachability.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Display;
use std::rc::Rc;

use protocols::clock::{
    AnyClock, Clock, ClockKind, Clocked, HybridClock, HybridTime, Indication, Timed, Timestamp,
    Timestamping,
};
use protocols::link::AssumedLink;
use protocols::multicast::{Basic, BestEffort, Broadcast, Deliver};
use protocols::register::{
    LastWriterWins, Register, RegisterOperation, Reply, TimestampKind as RegisterStamping,
};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::random::Delay;
use sim_core::sim::{Action, Fault, FaultDuration, Setup, Sim, Trigger};

use super::show;

/// Prints a table row for an exact value or a bound.
fn row(what: &str, published: impl ToString, measured: impl Display) {
    let published = published.to_string();
    let tolerance = if published.starts_with(['<', '>']) {
        "bound"
    } else {
        "0"
    };
    show(what, published, measured, tolerance);
}

/// A recorder of the events at a port.
#[derive(Clone, Debug)]
struct Listener<P: Port>(Rc<RefCell<Notes<P>>>);

/// The recorded events and their nodes.
type Notes<P> = Vec<(NodeId, Heard<P>)>;

#[derive(Clone, Debug)]
enum Heard<P: Port> {
    Requested(P::Request),
    Indicated(P::Indication),
}

impl<P: Port> Listener<P> {
    fn new() -> Self {
        Listener(Rc::default())
    }
}

impl<P: Port> std::hash::Hash for Listener<P> {
    fn hash<H: std::hash::Hasher>(&self, _: &mut H) {}
}

impl<P: Port> Property<P> for Listener<P> {
    fn observe(&mut self, _: Moment, fact: &Observation<'_, P>) -> Result<(), Violation> {
        let heard = match fact {
            Observation::Requested(node, request) => (*node, Heard::Requested((*request).clone())),
            Observation::Indicated(node, said) => (*node, Heard::Indicated((*said).clone())),
            _ => return Ok(()),
        };
        self.0.borrow_mut().push(heard);
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::NotExercised
    }
}

/// Returns a group whose network delays range from 0 to 50 ms.
fn setup(nodes: u32) -> Setup {
    let mut setup = Setup::new(nodes, u64::from(nodes));
    let delay = Delay::Uniform {
        min: SimDuration::ZERO,
        max: SimDuration::from_millis(50),
    };
    setup.network.default_channel.latency = delay.sampler().expect("a law");
    setup.counted_faults = 1;
    setup
}

/// Returns the times and nodes of requests: on average `each` per process, within half a second.
fn asked(nodes: u32, each: u32) -> impl Iterator<Item = (SimDuration, NodeId, u32)> {
    let mut random = ChaCha8Rng::seed_from_u64(u64::from(nodes));
    (0..nodes * each).map(move |what| {
        let at = SimDuration::from_nanos(random.random_range(0..500_000_000));
        (at, NodeId(random.random_range(0..nodes)), what)
    })
}

/// A timestamped event and the indexes of all events that happened before it.
struct StampedEvent<T> {
    at: T,
    past: BTreeSet<usize>,
}

/// Computes happens-before for the indications. Payloads are unique, and no two broadcasts of a process have the same
/// timestamp.
fn history<P: Payload, T: Timestamp>(said: &[(NodeId, Indication<P, T>)]) -> Vec<StampedEvent<T>> {
    let mut last: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut casts: BTreeMap<(NodeId, &T), usize> = BTreeMap::new();
    let mut all: Vec<StampedEvent<T>> = Vec::new();
    for (place, (node, said)) in said.iter().enumerate() {
        let cause = match said {
            Indication::Cast(timed) => {
                casts.insert((*node, &timed.at), place);
                None
            }
            Indication::Delivered {
                message, sent_at, ..
            } => Some(casts[&(message.origin, sent_at)]),
        };
        let before = last.insert(*node, place);
        let mut past = BTreeSet::new();
        for earlier in [before, cause].into_iter().flatten() {
            past.extend(&all[earlier].past);
            past.insert(earlier);
        }
        let at = said.timestamp().clone();
        all.push(StampedEvent { at, past });
    }
    all
}

/// A comparison of timestamp order with happens-before, over all ordered pairs of distinct events.
#[derive(Debug, Default, PartialEq, Eq)]
struct Census {
    ordered: u64,
    concurrent: u64,
    /// Number of causally ordered pairs that the timestamps do not order.
    missed: u64,
    /// Number of concurrent pairs that the timestamps order.
    invented: u64,
}

fn census<T: Timestamp>(history: &[StampedEvent<T>]) -> Census {
    let mut census = Census::default();
    for (place, event) in history.iter().enumerate() {
        for (earlier, old) in history[..place].iter().enumerate() {
            let (forth, back) = (old.at.causal_cmp(&event.at), event.at.causal_cmp(&old.at));
            assert_eq!(forth, back.map(std::cmp::Ordering::reverse), "of both ways");
            if event.past.contains(&earlier) {
                census.ordered += 1;
                census.missed += u64::from(forth != Some(std::cmp::Ordering::Less));
            } else {
                census.concurrent += 1;
                census.invented += u64::from(forth.is_some());
            }
        }
    }
    census
}

fn casts(nodes: u32, kind: ClockKind) -> Census {
    let mut sim = Sim::new(setup(nodes), |_| {
        Timestamping::<_, u32, BestEffort>::new(AnyClock::new(kind))
            .over(Basic::<_, Perfect>::new())
            .over(AssumedLink::new())
    });
    for (at, node, what) in asked(nodes, 5) {
        sim.request(at, node, Broadcast(what));
    }
    let listener = Listener::new();
    let heard = Rc::clone(&listener.0);
    sim.watch(Box::new(listener), SimDuration::ZERO);
    sim.run();
    let said: Vec<_> = heard
        .take()
        .into_iter()
        .filter_map(|(node, heard)| match heard {
            Heard::Indicated(said) => Some((node, said)),
            Heard::Requested(_) => None,
        })
        .collect();
    assert_eq!(
        said.len(),
        (5 * nodes * (nodes + 1)) as usize,
        "nothing is lost"
    );
    census(&history(&said))
}

/// Mattern 1989, Theorem 10: an event happened before another if and only if its vector timestamp is smaller. Lamport
/// 1978: happens-before implies a smaller Lamport timestamp, but the converse does not hold.
#[test]
fn published_vector_clocks_characterize_causality_and_lamport_clocks_do_not() {
    for nodes in [2, 3, 4, 5, 7, 10] {
        let vector = casts(nodes, ClockKind::Vector);
        let exceptions = vector.missed + vector.invented;
        row(
            &format!("vector clocks, exceptions, n={nodes}"),
            0,
            exceptions,
        );
        assert_eq!(exceptions, 0, "n={nodes}: {vector:?}");
        assert!(vector.ordered > 0 && vector.concurrent > 0, "{vector:?}");
        assert_eq!(
            casts(nodes, ClockKind::Matrix),
            vector,
            "a matrix has the vectors in it"
        );

        let lamport = casts(nodes, ClockKind::Lamport);
        row(
            &format!("Lamport's clock condition broken, n={nodes}"),
            0,
            lamport.missed,
        );
        row(
            &format!("concurrent pairs that look ordered, n={nodes}"),
            "> 0",
            format!("{}/{}", lamport.invented, lamport.concurrent),
        );
        assert_eq!(lamport.missed, 0, "n={nodes}: {lamport:?}");
        assert!(lamport.invented > 0, "n={nodes}: {lamport:?}");
        let same = (vector.ordered, vector.concurrent);
        assert_eq!((lamport.ordered, lamport.concurrent), same, "the same run");
    }
}

/// The physical clock tick in which the published bounds are expressed.
const TICK: SimDuration = SimDuration::from_millis(1);

/// A node that sends and receives with a hybrid logical clock. Its events are at least one tick apart, as the bound on
/// the counter assumes. It reports its physical clock in ticks.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Gossip {
    clock: HybridClock,
    inbox: VecDeque<(NodeId, HybridTime)>,
}

impl Protocol for Gossip {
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

impl Gossip {
    fn on_tick(&mut self, fx: &mut impl Effects<Self>) {
        let (me, nodes) = (fx.me(), fx.nodes());
        let tick_ns = i64::try_from(TICK.as_nanos()).expect("short");
        let pt = fx.now().as_nanos().div_euclid(tick_ns);
        let wall = || LocalTime::from_nanos(pt);
        if let Some((origin, sent_at)) = self.inbox.pop_front() {
            let timestamp = self.clock.receive(me, &sent_at, wall);
            let message = Deliver {
                origin,
                payload: pt,
            };
            fx.indicate(Indication::Delivered {
                message,
                timestamp,
                sent_at,
            });
        } else {
            let timestamp = self.clock.tick(me, wall);
            fx.indicate(Indication::Cast(Timed {
                at: timestamp,
                payload: pt,
            }));
            let to = (me.0 + 1 + fx.pick("peer", nodes - 1)) % nodes;
            fx.send(NodeId(to), timestamp);
        }
    }
}

/// Runs a group with skewed, drifting clocks for one second and returns the indications.
fn gossip(nodes: u32, skew: SimDuration, ppm: i64) -> Vec<(NodeId, Indication<i64, HybridTime>)> {
    let mut setup = setup(nodes);
    setup.counted_faults = 2 * nodes;
    setup.limits.max_time = SimDuration::from_secs(1);
    let mut random = ChaCha8Rng::seed_from_u64(u64::from(nodes));
    let within = i64::try_from(skew.as_nanos()).expect("short");
    for node in (0..nodes).map(NodeId) {
        let by = random.random_range(-within..=within);
        let ppm = if node.0 % 2 == 0 { ppm } else { -ppm };
        for action in [
            Action::ClockSkew { node, by },
            Action::ClockDrift { node, ppm },
        ] {
            setup.faults.push(Fault {
                number: u32::try_from(setup.faults.len()).expect("few"),
                trigger: Trigger::Start,
                action,
                duration: FaultDuration::Forever,
            });
        }
    }
    let mut sim = Sim::new(setup, |_| Gossip {
        clock: HybridClock::new(),
        inbox: VecDeque::new(),
    });
    let listener = Listener::new();
    let heard = Rc::clone(&listener.0);
    sim.watch(Box::new(listener), SimDuration::ZERO);
    sim.run();
    let said = heard.take().into_iter().map(|(node, heard)| match heard {
        Heard::Indicated(said) => (node, said),
        Heard::Requested(_) => panic!("nobody asks"),
    });
    said.collect()
}

/// Kulkarni et al. 2014, Theorems 1 to 4: happens-before implies a smaller timestamp. The physical component is never
/// behind the physical clock and is ahead by at most the clock skew (eps). The counter stays below n(eps+1).
#[test]
fn published_hybrid_clocks_stay_close_to_physical_ones() {
    let (skew, ppm) = (SimDuration::from_millis(20), 1_000);
    // Twice the skew plus twice the drift over one second, in ticks, plus one because readings are truncated to ticks.
    let eps = 2 * 20 + 2 + 1;
    for nodes in [2, 3, 5, 8] {
        let said = gossip(nodes, skew, ppm);
        assert!(
            said.len() > 500 * nodes as usize,
            "n={nodes}: {} events",
            said.len()
        );
        let first = &said[..said.len().min(1_500)];
        let census = census(&history(first));
        row(&format!("HLC order broken, n={nodes}"), 0, census.missed);
        assert_eq!(census.missed, 0, "n={nodes}: {census:?}");
        assert!(census.ordered > 0);

        let ahead = |(_, said): &(NodeId, Indication<i64, HybridTime>)| {
            let pt = match said {
                Indication::Cast(timed) => timed.payload,
                Indication::Delivered { message, .. } => message.payload,
            };
            said.timestamp().time_ns - pt
        };
        let least = said.iter().map(ahead).min().expect("events");
        let most = said.iter().map(ahead).max().expect("events");
        let count = said
            .iter()
            .map(|(_, said)| said.timestamp().count)
            .max()
            .expect("events");
        let bound = i64::from(nodes) * (eps + 1);
        row(&format!("HLC, least l - pt, n={nodes}"), ">= 0", least);
        row(
            &format!("HLC, most l - pt in ms, n={nodes}"),
            format!("<= {eps}"),
            most,
        );
        row(
            &format!("HLC, largest c, n={nodes}"),
            format!("<= {bound}"),
            count,
        );
        assert_eq!(
            least, 0,
            "n={nodes}: the fastest clock is nowhere ahead of itself"
        );
        assert!(0 < most && most <= eps, "n={nodes}: {most}");
        assert!(0 < count && i64::from(count) <= bound, "n={nodes}: {count}");
    }
}

type Content = BTreeSet<u32>;

/// A comparison of the values in replicas that use version vectors with the causal history of each write.
struct Writes {
    /// The causal history of each write.
    past: BTreeMap<u32, Content>,
    shown: BTreeMap<NodeId, Content>,
    /// Maximum number of siblings.
    siblings: usize,
    /// Number of sibling pairs in which one value causally precedes the other.
    kept_though_older: u64,
}

fn writes(nodes: u32) -> Writes {
    let mut sim = Sim::new(setup(nodes), |_| {
        LastWriterWins::<u32, Perfect>::new(RegisterStamping::Versions).over(AssumedLink::new())
    });
    for (at, node, what) in asked(nodes, 8) {
        sim.request(at, node, RegisterOperation::Write(what));
    }
    let listener = Listener::<Register<u32>>::new();
    let heard = Rc::clone(&listener.0);
    sim.watch(Box::new(listener), SimDuration::ZERO);
    sim.run();
    let mut writes = Writes {
        past: BTreeMap::new(),
        shown: BTreeMap::new(),
        siblings: 0,
        kept_though_older: 0,
    };
    for (node, heard) in heard.take() {
        match heard {
            Heard::Requested(RegisterOperation::Write(value)) => {
                let seen = writes.shown.entry(node).or_default().clone();
                let older = seen.iter().flat_map(|value| writes.past[value].clone());
                let past: Content = older.chain(seen.iter().copied()).collect();
                writes.past.insert(value, past);
            }
            Heard::Indicated(Reply::Changed(content)) => {
                writes.siblings = writes.siblings.max(content.len());
                for (one, two) in content
                    .iter()
                    .flat_map(|one| content.iter().map(move |two| (one, two)))
                {
                    writes.kept_though_older += u64::from(writes.past[one].contains(two));
                }
                writes.shown.insert(node, content.into_iter().collect());
            }
            _ => (),
        }
    }
    writes
}

/// Parker et al. 1983: a version is discarded if and only if a causally later version exists. Every replica therefore
/// ends up with exactly the writes that no other write supersedes.
#[test]
fn published_version_vectors_discard_only_superseded_versions() {
    for nodes in [2, 3, 5, 8] {
        let writes = writes(nodes);
        let dominated: Content = writes.past.values().flatten().copied().collect();
        let newest: Content = writes
            .past
            .keys()
            .copied()
            .filter(|value| !dominated.contains(value))
            .collect();
        let wrong: usize = (0..nodes)
            .map(|node| {
                writes.shown[&NodeId(node)]
                    .symmetric_difference(&newest)
                    .count()
            })
            .sum();
        row(
            &format!("versions lost or kept too long, n={nodes}"),
            0,
            wrong,
        );
        assert_eq!(wrong, 0, "n={nodes}");
        assert_eq!(writes.kept_though_older, 0, "n={nodes}");
        assert_eq!(writes.past.len(), 8 * nodes as usize);
        assert!(writes.siblings > 1, "n={nodes}: nothing was concurrent");
        assert!(!dominated.is_empty(), "n={nodes}: nothing was seen");
    }
}
