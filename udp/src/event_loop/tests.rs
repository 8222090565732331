use std::collections::BTreeSet;
use std::net::{SocketAddr, UdpSocket};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Delay;
use sim_core::sim::{InstanceConfig, Setup, Sim, StopReason};

use super::journal::WRITES_MAX;
use super::*;
use crate::wire::Bounds;

/// A heartbeat failure detector that suspects any node that is silent for 300 ms.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Detector {
    every: SimDuration,
}

/// The detector's port. It indicates suspected nodes (`Left`) and received heartbeats (`Right`).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Suspicions;

impl Port for Suspicions {
    type Request = Never;
    type Indication = Either<NodeId, NodeId>;
}

/// The detector's timers: `Left` is a node's timeout, and `Right` is the heartbeat interval.
type DetectorTimer = Either<NodeId, u8>;

const TIMEOUT: SimDuration = SimDuration::from_millis(300);
const HEARTBEAT: DetectorTimer = Either::Right(0);

impl Protocol for Detector {
    type Offers = Suspicions;
    type Needs = Net<u8>;
    type Timer = DetectorTimer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => {
                for node in (0..fx.nodes()).map(NodeId) {
                    if node != fx.me() {
                        fx.arm(Either::Left(node), TIMEOUT);
                    }
                }
                fx.arm(HEARTBEAT, self.every);
            }
            Event::Timer(Either::Right(_)) => {
                fx.send(Group::Others, 0);
                fx.arm(HEARTBEAT, self.every);
            }
            Event::Indication(Arrival { from, .. }) => {
                fx.arm(Either::Left(from), TIMEOUT);
                fx.indicate(Either::Right(from));
            }
            Event::Timer(Either::Left(node)) => fx.indicate(Either::Left(node)),
            Event::Request(never) => match never {},
        }
    }
}

/// A listener that blocks the loop once, like SIGSTOP, and records all suspicions. It blocks on the first heartbeat
/// from the last node after the warm-up.
struct SuspendingListener {
    last: NodeId,
    stop_for: Option<Duration>,
    is_heard: bool,
    suspected: Vec<(NodeId, NodeId)>,
}

impl Listener for SuspendingListener {
    fn on_indication(&mut self, node: NodeId, bytes: &[u8]) {
        match sim_core::kernel::wire::decode(bytes) {
            Some(Either::<NodeId, NodeId>::Left(suspect)) => self.suspected.push((node, suspect)),
            Some(Either::Right(heard)) => self.is_heard |= heard == self.last,
            None => panic!("it is an indication"),
        }
    }

    fn command(&mut self, status: &LoopStatus) -> LoopCommand {
        let heard = std::mem::take(&mut self.is_heard);
        let settled = heard && status.now > SimTime::from_nanos(200_000_000);
        if let Some(span) = self.stop_for.take_if(|_| settled) {
            let (_nobody_sends, nothing) = mpsc::channel::<()>();
            let _ = nothing.recv_timeout(span);
        }
        LoopCommand::Continue
    }
}

/// A cluster of failure detectors.
#[derive(Clone)]
struct Detectors {
    /// The heartbeat interval of each node.
    every: Vec<SimDuration>,
    /// The simulated network delay.
    delay: SimDuration,
    /// Duration for which the first node's loop is suspended.
    stop_for: Duration,
    addresses: Vec<SocketAddr>,
    clock: Clock,
}

impl Detectors {
    fn new(every: &[u64], delay_ms: u64, stop_for_ms: u64) -> Detectors {
        let sockets: Vec<UdpSocket> = every
            .iter()
            .map(|_| UdpSocket::bind("127.0.0.1:0").unwrap())
            .collect();
        Detectors {
            every: every
                .iter()
                .copied()
                .map(SimDuration::from_micros)
                .collect(),
            delay: SimDuration::from_millis(delay_ms),
            stop_for: Duration::from_millis(stop_for_ms),
            addresses: sockets.iter().map(|s| s.local_addr().unwrap()).collect(),
            clock: Clock::start(),
        }
    }

    /// Runs the given nodes in one loop. Returns their suspicions and the number of pauses.
    fn run(&self, here: &[u32]) -> (Vec<(NodeId, NodeId)>, u64) {
        let nodes = u32::try_from(self.every.len()).unwrap();
        let here: BTreeSet<NodeId> = here.iter().copied().map(NodeId).collect();
        let stopped = u64::try_from(self.stop_for.as_nanos()).unwrap();
        let mut setup = Setup::new(nodes, 1);
        setup.network.default_channel.latency = Delay::Fixed(self.delay).sampler().unwrap();
        setup.limits.max_time =
            SimDuration::from_millis(700).saturating_add(SimDuration::from_nanos(stopped));
        let part = InstanceConfig {
            here: here.clone(),
            ..InstanceConfig::all_nodes(nodes, 1)
        };
        let site = TransportConfig {
            keys: None,
            cluster: "detectors".to_owned(),
            addresses: self.addresses.clone(),
            group: None,
            local_nodes: here.clone(),
            bounds: Bounds::STANDARD,
        };
        let every = self.every.clone();
        let mut engine = Sim::real_time(setup, part, move |node| Detector {
            every: every[node.index()],
        });
        let mut stopper = SuspendingListener {
            last: NodeId(nodes - 1),
            stop_for: here.contains(&NodeId(0)).then_some(self.stop_for),
            is_heard: false,
            suspected: Vec::new(),
        };
        let boot_states: Vec<BootState> = here.into_iter().map(BootState::initial).collect();
        let bound = BoundSockets::new(site).unwrap();
        let drive = bound.into_event_loop(&mut engine, self.clock);
        let ran = drive.run(&boot_states, &mut stopper).unwrap();
        assert_eq!(ran.stop_reason, StopReason::Time);
        assert_eq!(stopper.stop_for, None);
        (stopper.suspected, ran.counts.pauses)
    }

    /// Runs each node in its own loop. Returns the suspicions of the first node.
    fn run_in_separate_loops(&self) -> Vec<(NodeId, NodeId)> {
        let others: Vec<_> = (1..self.addresses.len())
            .map(|node| {
                let (all, node) = (self.clone(), u32::try_from(node).unwrap());
                thread::spawn(move || all.run(&[node]))
            })
            .collect();
        let (suspected, pauses) = self.run(&[0]);
        assert!(pauses > 0, "a pause is counted");
        for other in others {
            other.join().expect("it runs");
        }
        suspected
    }
}

/// A loop that is suspended for two seconds reads its peer's queued heartbeats before its timeouts fire.
#[test]
fn suspended_loop_does_not_suspect_live_peers() {
    assert_eq!(
        Detectors::new(&[50_000, 50_000], 0, 2_000).run_in_separate_loops(),
        []
    );
}

/// Messages with a simulated delay are also delivered before overdue timers. No other message is in flight in this
/// test.
#[test]
fn suspended_loop_delivers_delayed_messages_before_timers() {
    let all = Detectors::new(&[50_000, 250_000], 40, 2_000);
    assert_eq!(all.run_in_separate_loops(), []);
}

/// The heartbeats are read in time even if they are queued behind more than one read batch of other datagrams.
#[test]
fn suspended_loop_drains_backlog_before_timers() {
    let all = Detectors::new(&[50_000, 250, 50_000], 0, 2_000);
    assert_eq!(all.run_in_separate_loops(), []);
}

/// If all nodes run in the suspended loop, the clock skips the pause.
#[test]
fn clock_skips_suspension_of_whole_cluster() {
    let (suspected, pauses) = Detectors::new(&[50_000, 50_000], 0, 1_500).run(&[0, 1]);
    assert_eq!(suspected, []);
    assert_eq!(pauses, 1);
}

/// A protocol that increments a counter on disk in its first incarnation: enough times to trigger compaction, then once
/// more after an indication.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Counter;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
struct Count(u64);

impl Disk for Count {
    type Write = u8;

    fn apply(&mut self, _: u8) {
        self.0 += 1;
    }
}

impl Protocol for Counter {
    type Offers = Suspicions;
    type Needs = Net<u8>;
    type Timer = Never;
    type Disk = Count;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Event::Boot(boot) = event
            && boot.incarnation == 0
        {
            for _ in 0..=WRITES_MAX {
                fx.persist(0);
            }
            fx.indicate(Either::Right(NodeId(0)));
            fx.persist(0);
        }
    }
}

/// Compacting while other writes of the same iteration are pending would apply those writes twice.
#[test]
fn compaction_does_not_duplicate_writes() {
    use crate::store::{Identity, OpenMode};

    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.redb");
    let identity = Identity {
        cluster: "counter".to_owned(),
        program: "counter".to_owned(),
    };
    let only = NodeId(0);
    let engine = || {
        Sim::real_time(Setup::new(1, 1), InstanceConfig::all_nodes(1, 1), |_| {
            Counter
        })
    };
    let site = TransportConfig {
        keys: None,
        cluster: "counter".to_owned(),
        addresses: vec!["127.0.0.1:0".parse().unwrap()],
        group: None,
        local_nodes: BTreeSet::from([only]),
        bounds: Bounds::STANDARD,
    };
    let mut store = Store::open(&path, &identity, &[only], OpenMode::Fresh).unwrap();
    store.begin_incarnation(only).unwrap();
    let mut first = engine();
    let bound = BoundSockets::new(site).unwrap();
    let drive = bound
        .into_event_loop(&mut first, Clock::start())
        .with_store(store);
    drive.run(&[BootState::initial(only)], &mut ()).unwrap();

    let mut store = Store::open(&path, &identity, &[only], OpenMode::Existing).unwrap();
    let found = store.begin_incarnation(only).unwrap();
    assert!(found.snapshot.is_some(), "they were put together");
    let mut second = engine();
    second.start(&[found]).unwrap();
    let disk: Option<Count> = sim_core::kernel::wire::decode(&second.disk(only));
    assert_eq!(disk, Some(Count(WRITES_MAX + 2)));
}
