use std::collections::BTreeSet;
use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use engine::sim::{InstanceConfig, Packet, Setup, Sim};
use engine::trace::FaultNumber;
use kernel::prelude::*;
use kernel::random::Delay;

use super::journal::WRITES_MAX;
use super::*;
use crate::peers::Address;
use crate::sockets::MAX_READS_PER_SOCKET;
use crate::wire::{Cluster, Encoder, Message, Recipients, WireLimits};

/// A heartbeat failure detector that suspects any node that is silent for 700 ms.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Detector;

/// The detector's port. It indicates suspected nodes (`Left`) and received heartbeats (`Right`).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct DetectorPort;

impl Port for DetectorPort {
    type Request = Never;
    type Indication = Either<NodeId, NodeId>;
}

/// The detector's timers: `Left` is a node's timeout, and `Right` is the heartbeat interval.
type DetectorTimer = Either<NodeId, u8>;

const TIMEOUT: SimDuration = SimDuration::from_millis(700);
const INTERVAL: SimDuration = SimDuration::from_millis(50);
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
                fx.arm(HEARTBEAT, INTERVAL);
            }
            Event::Timer(Either::Right(_)) => {
                fx.send(Group::Others, 0);
                fx.arm(HEARTBEAT, INTERVAL);
            }
            Event::Indication(Arrival { from, .. }) => {
                fx.arm(Either::Left(from), TIMEOUT);
                fx.indicate(Either::Right(from));
            }
            Event::Timer(Either::Left(node)) => fx.indicate(Either::Left(node)),
        }
    }
}

const CLUSTER: &str = "detectors";
/// The node whose loop is suspended, and the peer that it must not suspect.
const OBSERVER: NodeId = NodeId(0);
const PEER: NodeId = NodeId(2);

/// A listener that suspends the loop like SIGSTOP when the observer receives the peer's first
/// heartbeat. It stops the loop at the observer's next indication about the peer.
struct SuspendingListener<F> {
    /// A callback for the start of the suspension.
    on_suspend: Option<F>,
    /// The observer's indications about the peer, starting with its first heartbeat.
    indications: Vec<Either<NodeId, NodeId>>,
}

impl<F: FnOnce()> Listener for SuspendingListener<F> {
    fn on_indication(&mut self, _: SimTime, node: NodeId, bytes: &[u8]) {
        let indication = kernel::wire::decode(bytes).unwrap();
        let is_relevant = match indication {
            Either::Left(suspect) => suspect == PEER && !self.indications.is_empty(),
            Either::Right(sender) => sender == PEER,
        };
        if node == OBSERVER && is_relevant {
            self.indications.push(indication);
        }
    }

    #[expect(clippy::disallowed_methods, reason = "the test suspends the loop")]
    fn command(&mut self, _: &LoopStatus) -> LoopCommand {
        if let Some(on_suspend) = self.on_suspend.take_if(|_| !self.indications.is_empty()) {
            self.indications.truncate(1);
            on_suspend();
            // Longer than the detector's timeout.
            std::thread::sleep(Duration::from_millis(1_100));
        }
        if self.indications.len() > 1 { LoopCommand::Stop(None) } else { LoopCommand::Continue }
    }
}

/// Sends a heartbeat to the observer on behalf of a node that has no event loop.
fn send_heartbeat(to: SocketAddr, from: NodeId, number: u64, delay_ms: u64) {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let mut send = |bytes: &[u8]| assert_eq!(socket.send_to(bytes, to).unwrap(), bytes.len());
    let message = Message {
        from,
        to: Recipients::One(OBSERVER),
        incarnation: 0,
        number,
        event: number,
        depth: 0,
        sent: SimTime::ZERO,
        delay: SimDuration::from_millis(delay_ms),
        body: vec![0],
    };
    let mut encoder = Encoder::new(&Cluster::new(CLUSTER), &WireLimits::DEFAULT);
    encoder.push(&message, &mut send).unwrap();
    encoder.flush(&mut send);
}

/// Runs the first `local_nodes` of three detectors in one loop, and asserts that the observer
/// receives a heartbeat from the peer after the suspension, before it suspects the peer.
/// `on_suspend` receives the observer's address.
fn assert_peer_is_not_suspected(local_nodes: u32, on_suspend: impl FnOnce(SocketAddr)) {
    let sockets = [(); 3].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
    let addresses = sockets.map(|socket| socket.local_addr().unwrap());
    let local_nodes: BTreeSet<NodeId> = (0..local_nodes).map(NodeId).collect();
    let mut setup = Setup::new(3, 1);
    setup.network.default_channel.latency = Delay::Fixed(SimDuration::ZERO).sampler().unwrap();
    let instance =
        InstanceConfig { local_nodes: local_nodes.clone(), ..InstanceConfig::all_nodes(3, 1) };
    let config = TransportConfig {
        keys: None,
        cluster: CLUSTER.to_owned(),
        addresses: Address::table(&addresses),
        group: None,
        local_nodes: local_nodes.clone(),
        limits: WireLimits::DEFAULT,
    };
    let bound = BoundSockets::new(config).unwrap();
    if !local_nodes.contains(&PEER) {
        send_heartbeat(addresses[0], PEER, 0, 0);
    }
    let mut listener = SuspendingListener {
        on_suspend: Some(|| on_suspend(addresses[0])),
        indications: Vec::new(),
    };
    let mut runner = Sim::real_time(setup, instance, |_| Detector);
    let boot_states: Vec<BootState> = local_nodes.into_iter().map(BootState::initial).collect();
    let event_loop = bound.into_event_loop(&mut runner, Clock::start());
    event_loop.run(&boot_states, &mut listener).unwrap();
    assert_eq!(listener.indications[..2], [Either::Right(PEER); 2]);
}

/// A suspended loop reads its peer's queued heartbeat before its timeouts fire.
#[test]
fn suspended_loop_does_not_suspect_live_peers() {
    assert_peer_is_not_suspected(1, |observer| send_heartbeat(observer, PEER, 1, 0));
}

/// A message with a simulated delay is also delivered before overdue timers.
#[test]
fn suspended_loop_delivers_delayed_messages_before_timers() {
    assert_peer_is_not_suspected(1, |observer| send_heartbeat(observer, PEER, 1, 40));
}

/// The heartbeat is read in time even if it is queued behind more than one read batch of other
/// datagrams.
#[test]
fn suspended_loop_drains_backlog_before_timers() {
    assert_peer_is_not_suspected(1, |observer| {
        for number in 0..2 * MAX_READS_PER_SOCKET as u64 {
            send_heartbeat(observer, NodeId(1), number, 0);
        }
        send_heartbeat(observer, PEER, 1, 0);
    });
}

/// Returns all sequences of up to six outputs of the kinds that affect batching.
fn output_sequences() -> Vec<Vec<Output>> {
    let packet = Packet {
        from: OBSERVER,
        to: PEER,
        number: 0,
        event: 0,
        depth: 0,
        sent_at: SimTime::ZERO,
        delay: SimDuration::ZERO,
        body: Vec::new(),
    };
    let kinds = [
        Output::Wrote(OBSERVER, Vec::new()),
        Output::Sent(packet),
        Output::Indicated(OBSERVER, Vec::new()),
        Output::Crashed(OBSERVER, FaultNumber(0)),
    ];
    let mut sequences = vec![Vec::new()];
    for index in 0.. {
        let shorter: Vec<Output> = sequences[index].clone();
        if shorter.len() == 6 {
            break;
        }
        sequences.extend(kinds.iter().map(|it| [&shorter[..], std::slice::from_ref(it)].concat()));
    }
    sequences.split_off(1)
}

/// A write never overtakes a crash, and nothing else separates two writes.
#[test]
fn a_batch_has_all_writes_that_can_be_committed_together() {
    let is_write = |output: &Output| matches!(output, Output::Wrote(..));
    let is_barrier = |output: &Output| matches!(output, Output::Crashed(..));
    for outputs in output_sequences() {
        let (batch, rest) = outputs.split_at(first_batch_len(&outputs));
        assert!(!batch.is_empty());
        assert!(!batch.iter().skip_while(|it| !is_barrier(it)).any(is_write), "{outputs:?}");
        if batch.iter().any(is_write) && rest.iter().any(is_write) {
            assert!(batch.iter().any(is_barrier), "{outputs:?}");
        }
    }
}

/// A protocol that increments a counter on disk during its first incarnation. It writes enough to
/// trigger compaction, emits an indication, and then writes once more.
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

/// A snapshot includes all writes that the engine has made. If the loop compacted before committing
/// all of them, the remaining writes would be applied twice after a restart.
#[test]
fn compaction_does_not_duplicate_writes() {
    use crate::store::{Identity, OpenMode};

    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.redb");
    let identity = Identity::hosted("counter", "counter");
    let node = NodeId(0);
    let runner = || Sim::real_time(Setup::new(1, 1), InstanceConfig::all_nodes(1, 1), |_| Counter);
    let config = TransportConfig {
        keys: None,
        cluster: "counter".to_owned(),
        addresses: vec![Some("127.0.0.1:0".parse().unwrap())],
        group: None,
        local_nodes: BTreeSet::from([node]),
        limits: WireLimits::DEFAULT,
    };
    let mut store = Store::open(&path, &identity, &[node], OpenMode::Fresh, &mut |_| true).unwrap();
    store.begin_incarnation(node).unwrap();
    let mut first = runner();
    let bound = BoundSockets::new(config).unwrap();
    let event_loop = bound.into_event_loop(&mut first, Clock::start()).with_store(store);
    event_loop.run(&[BootState::initial(node)], &mut ()).unwrap();

    let mut store =
        Store::open(&path, &identity, &[node], OpenMode::Existing, &mut |_| true).unwrap();
    let boot_state = store.begin_incarnation(node).unwrap();
    assert!(boot_state.snapshot.is_some(), "the writes should have been compacted into a snapshot");
    let mut second = runner();
    second.start(&[boot_state]).unwrap();
    let disk: Option<Count> = kernel::wire::decode(&second.nodes().disk(node));
    assert_eq!(disk, Some(Count(WRITES_MAX + 2)));
}
