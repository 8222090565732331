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
use crate::wire::WireLimits;

/// A heartbeat failure detector that suspects any node that is silent for 300 ms.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Detector {
    interval: SimDuration,
}

/// The detector's port. It indicates suspected nodes (`Left`) and received heartbeats (`Right`).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct DetectorPort;

impl Port for DetectorPort {
    type Request = Never;
    type Indication = Either<NodeId, NodeId>;
}

/// The detector's timers: `Left` is a node's timeout, and `Right` is the heartbeat interval.
type DetectorTimer = Either<NodeId, u8>;

const TIMEOUT: SimDuration = SimDuration::from_millis(300);
const HEARTBEAT: DetectorTimer = Either::Right(0);

impl Protocol for Detector {
    type Offers = DetectorPort;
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
                fx.arm(HEARTBEAT, self.interval);
            }
            Event::Timer(Either::Right(_)) => {
                fx.send(Group::Others, 0);
                fx.arm(HEARTBEAT, self.interval);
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
    last_node: NodeId,
    pause: Option<Duration>,
    got_heartbeat: bool,
    suspected: Vec<(NodeId, NodeId)>,
}

impl Listener for SuspendingListener {
    fn on_indication(&mut self, node: NodeId, bytes: &[u8]) {
        match sim_core::kernel::wire::decode(bytes) {
            Some(Either::<NodeId, NodeId>::Left(suspect)) => self.suspected.push((node, suspect)),
            Some(Either::Right(sender)) => self.got_heartbeat |= sender == self.last_node,
            None => panic!("the indication should decode"),
        }
    }

    fn command(&mut self, status: &LoopStatus) -> LoopCommand {
        let got_heartbeat = std::mem::take(&mut self.got_heartbeat);
        let should_pause = got_heartbeat && status.now > SimTime::from_nanos(200_000_000);
        if let Some(duration) = self.pause.take_if(|_| should_pause) {
            let (_sender, receiver) = mpsc::channel::<()>();
            let _ = receiver.recv_timeout(duration);
        }
        LoopCommand::Continue
    }
}

/// A cluster of failure detectors.
#[derive(Clone)]
struct DetectorCluster {
    /// The heartbeat interval of each node.
    intervals: Vec<SimDuration>,
    /// The simulated network delay.
    delay: SimDuration,
    /// Duration for which the first node's loop is suspended.
    pause: Duration,
    addresses: Vec<SocketAddr>,
    clock: Clock,
}

impl DetectorCluster {
    fn new(intervals: &[u64], delay_ms: u64, pause_ms: u64) -> DetectorCluster {
        let sockets: Vec<UdpSocket> = intervals
            .iter()
            .map(|_| UdpSocket::bind("127.0.0.1:0").unwrap())
            .collect();
        DetectorCluster {
            intervals: intervals
                .iter()
                .copied()
                .map(SimDuration::from_micros)
                .collect(),
            delay: SimDuration::from_millis(delay_ms),
            pause: Duration::from_millis(pause_ms),
            addresses: sockets.iter().map(|s| s.local_addr().unwrap()).collect(),
            clock: Clock::start(),
        }
    }

    /// Runs the given nodes in one loop. Returns their suspicions and the number of pauses.
    fn run(&self, local_nodes: &[u32]) -> (Vec<(NodeId, NodeId)>, u64) {
        let nodes = u32::try_from(self.intervals.len()).unwrap();
        let local_nodes: BTreeSet<NodeId> = local_nodes.iter().copied().map(NodeId).collect();
        let pause_ns = u64::try_from(self.pause.as_nanos()).unwrap();
        let mut setup = Setup::new(nodes, 1);
        setup.network.default_channel.latency = Delay::Fixed(self.delay).sampler().unwrap();
        setup.limits.max_time =
            SimDuration::from_millis(700).saturating_add(SimDuration::from_nanos(pause_ns));
        let instance = InstanceConfig {
            local_nodes: local_nodes.clone(),
            ..InstanceConfig::all_nodes(nodes, 1)
        };
        let config = TransportConfig {
            keys: None,
            encryption: None,
            cluster: "detectors".to_owned(),
            addresses: self.addresses.clone(),
            group: None,
            local_nodes: local_nodes.clone(),
            limits: WireLimits::DEFAULT,
        };
        let intervals = self.intervals.clone();
        let mut engine = Sim::real_time(setup, instance, move |node| Detector {
            interval: intervals[node.index()],
        });
        let mut listener = SuspendingListener {
            last_node: NodeId(nodes - 1),
            pause: local_nodes.contains(&NodeId(0)).then_some(self.pause),
            got_heartbeat: false,
            suspected: Vec::new(),
        };
        let boot_states: Vec<BootState> = local_nodes.into_iter().map(BootState::initial).collect();
        let bound = BoundSockets::new(config).unwrap();
        let event_loop = bound.into_event_loop(&mut engine, self.clock);
        let outcome = event_loop.run(&boot_states, &mut listener).unwrap();
        assert_eq!(outcome.stop_reason, StopReason::Time);
        assert_eq!(listener.pause, None);
        (listener.suspected, outcome.stats.pauses)
    }

    /// Runs each node in its own loop. Returns the suspicions of the first node.
    fn run_in_separate_loops(&self) -> Vec<(NodeId, NodeId)> {
        let others: Vec<_> = (1..self.addresses.len())
            .map(|node| {
                let (cluster, node) = (self.clone(), u32::try_from(node).unwrap());
                thread::spawn(move || cluster.run(&[node]))
            })
            .collect();
        let (suspected, pauses) = self.run(&[0]);
        assert!(pauses > 0, "the suspension should be counted as a pause");
        for other in others {
            other
                .join()
                .expect("the peer's event loop should not panic");
        }
        suspected
    }
}

/// A loop that is suspended for two seconds reads its peer's queued heartbeats before its timeouts fire.
#[test]
fn suspended_loop_does_not_suspect_live_peers() {
    assert_eq!(
        DetectorCluster::new(&[50_000, 50_000], 0, 2_000).run_in_separate_loops(),
        []
    );
}

/// Messages with a simulated delay are also delivered before overdue timers. No other message is in flight in this
/// test.
#[test]
fn suspended_loop_delivers_delayed_messages_before_timers() {
    let cluster = DetectorCluster::new(&[50_000, 250_000], 40, 2_000);
    assert_eq!(cluster.run_in_separate_loops(), []);
}

/// The heartbeats are read in time even if they are queued behind more than one read batch of other datagrams.
#[test]
fn suspended_loop_drains_backlog_before_timers() {
    let cluster = DetectorCluster::new(&[50_000, 250, 50_000], 0, 2_000);
    assert_eq!(cluster.run_in_separate_loops(), []);
}

/// If all nodes run in the suspended loop, the clock skips the pause.
#[test]
fn clock_skips_suspension_of_whole_cluster() {
    let (suspected, pauses) = DetectorCluster::new(&[50_000, 50_000], 0, 1_500).run(&[0, 1]);
    assert_eq!(suspected, []);
    assert_eq!(pauses, 1);
}

/// A protocol that increments a counter on disk during its first incarnation. It writes enough to trigger compaction,
/// emits an indication, and then writes once more.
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
    type Offers = DetectorPort;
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

/// A snapshot includes all writes that the engine has made. If the loop compacted before committing all of them, the
/// remaining writes would be applied twice after a restart.
#[test]
fn compaction_does_not_duplicate_writes() {
    use crate::store::{Identity, OpenMode};

    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.redb");
    let identity = Identity {
        cluster: "counter".to_owned(),
        program: "counter".to_owned(),
    };
    let node = NodeId(0);
    let engine = || {
        Sim::real_time(Setup::new(1, 1), InstanceConfig::all_nodes(1, 1), |_| {
            Counter
        })
    };
    let config = TransportConfig {
        keys: None,
        encryption: None,
        cluster: "counter".to_owned(),
        addresses: vec!["127.0.0.1:0".parse().unwrap()],
        group: None,
        local_nodes: BTreeSet::from([node]),
        limits: WireLimits::DEFAULT,
    };
    let mut store = Store::open(&path, &identity, &[node], OpenMode::Fresh).unwrap();
    store.begin_incarnation(node).unwrap();
    let mut first = engine();
    let bound = BoundSockets::new(config).unwrap();
    let event_loop = bound
        .into_event_loop(&mut first, Clock::start())
        .with_store(store);
    event_loop
        .run(&[BootState::initial(node)], &mut ())
        .unwrap();

    let mut store = Store::open(&path, &identity, &[node], OpenMode::Existing).unwrap();
    let boot_state = store.begin_incarnation(node).unwrap();
    assert!(
        boot_state.snapshot.is_some(),
        "the writes should have been compacted into a snapshot"
    );
    let mut second = engine();
    second.start(&[boot_state]).unwrap();
    let disk: Option<Count> = sim_core::kernel::wire::decode(&second.disk(node));
    assert_eq!(disk, Some(Count(WRITES_MAX + 2)));
}
