#![expect(clippy::disallowed_methods, reason = "the tests prepare files in temporary directories")]

use std::net::UdpSocket;
use std::time::{Duration, Instant};

use kernel::prelude::*;
use kernel::text::Text;
use links::{
    AuthenticFairLoss, Authenticator, CongestionControl, DEFAULT_MAX_BACKLOG, FifoLink, LoggedLink,
    ReliableLink, RetransmissionConfig, Rto,
};
use tempfile::TempDir;

use super::*;
use crate::peers::Peer;
use crate::stats::LoopStats;

/// A timeout that only a hung test reaches.
const TIMEOUT: Duration = Duration::from_secs(100);

const LINK: RetransmissionConfig = RetransmissionConfig {
    rto: Rto::Estimated,
    max_attempts: None,
    max_backlog: DEFAULT_MAX_BACKLOG,
    congestion_control: CongestionControl::Disabled,
};

/// Returns a peer list that uses free ports on this host.
fn peers(nodes: u32, keys: &[crate::keys::PublicKey]) -> Peers {
    let sockets: Vec<UdpSocket> =
        (0..nodes).map(|_| UdpSocket::bind("127.0.0.1:0").unwrap()).collect();
    let peer = |(id, socket): (u32, &UdpSocket)| Peer {
        id: NodeId(id),
        address: socket.local_addr().unwrap(),
        key: keys.get(id as usize).copied(),
    };
    let peers: Vec<Peer> = (0..).zip(&sockets).map(peer).collect();
    Peers::new("test", None, &peers).unwrap()
}

fn unicast(node: u32, msg: u32) -> Transmit<u32> {
    Transmit { to: Group::One(NodeId(node)), msg }
}

fn next_indication<O: Port>(node: &mut NodeHandle<O>) -> Ind<O> {
    node.recv_timeout(TIMEOUT)
        .expect("the node should be running")
        .expect("an indication should arrive before the timeout")
}

fn reliable_link(_: &NodeContext) -> ReliableLink<u32> {
    ReliableLink::new(LINK)
}

/// Over a reliable link, each message is delivered exactly once in both directions, and no
/// indications remain at shutdown.
#[test]
fn two_nodes_exchange_messages() {
    let peers = peers(2, &[]);
    let mut node0 = host(NodeId(0), &peers, reliable_link).unwrap();
    let mut node1 = host(NodeId(1), &peers, reliable_link).unwrap();
    let sender = node1.request_sender();
    let sender_thread = std::thread::spawn(move || {
        for number in 0..500 {
            sender.request(&unicast(0, number)).unwrap();
        }
    });
    for number in 0..500 {
        node0.request(&unicast(1, number)).unwrap();
    }
    for (node, from) in [(&mut node0, 1), (&mut node1, 0)] {
        let mut delivered: Vec<u32> = (0..500)
            .map(|_| next_indication(node))
            .map(|Arrival { from: source, msg }| {
                assert_eq!(source, NodeId(from));
                msg
            })
            .collect();
        delivered.sort_unstable();
        assert!(delivered.into_iter().eq(0..500));
    }
    sender_thread.join().unwrap();
    for node in [node0, node1] {
        let StoppedNode { stats, remaining_indications, .. } = node.stop().unwrap();
        assert_eq!(remaining_indications, []);
        assert_eq!(stats.violated_invariant(), None);
        assert!(stats.messages.accepted >= 500);
    }
}

/// Requests submitted before `stop` still complete, and `stop` returns the unread indications.
#[test]
fn stop_completes_pending_requests() {
    let peers = peers(2, &[]);
    let node0 = Host::new(NodeId(0), &peers).drain_timeout(SimDuration::from_secs(100));
    let node0 = node0.start(reliable_link).unwrap();
    let node1 = host(NodeId(1), &peers, reliable_link).unwrap();
    for number in 0..100 {
        node0.request(&unicast(1, number)).unwrap();
    }
    let sender = node0.request_sender();
    node0.stop().unwrap();
    let StoppedNode { remaining_indications, .. } = node1.stop().unwrap();
    assert_eq!(remaining_indications.len(), 100);
    assert!(matches!(sender.request(&unicast(1, 0)), Err(HostError::Stopped)));
}

/// A loop that waited for its next tick would submit only one of these sequential requests per tick
/// of 50 ms. The host can delay any of them, but not all.
#[test]
fn requests_wake_the_loop() {
    let peers = peers(1, &[]);
    let mut node = host(NodeId(0), &peers, |_| PanicsOn13).unwrap();
    let mut round_trip = || {
        let start = Instant::now();
        node.request(&unicast(0, 1)).unwrap();
        node.indications().take(2).for_each(drop);
        start.elapsed()
    };
    assert!(
        (0..100).any(|_| round_trip() + round_trip() + round_trip() < Duration::from_millis(50))
    );
}

#[test]
fn idle_loop_runs_once_per_tick() {
    let peers = peers(2, &[]);
    let start = Instant::now();
    let mut node = host(NodeId(0), &peers, reliable_link).unwrap();
    assert!(matches!(node.recv_timeout(Duration::from_millis(300)), Ok(None)));
    let iterations = node.stop().unwrap().stats.iterations;
    let ticks = start.elapsed().as_millis() / 50;
    assert!(u128::from(iterations) < ticks + 10, "{iterations}");
}

/// A logged link restarts in a new incarnation with its delivery log, so it does not deliver old
/// messages as new ones.
#[test]
fn node_restarts_with_persisted_state() {
    let dir = TempDir::new().unwrap();
    let peers = peers(2, &[]);
    let state = dir.path().join("n1.redb");
    let logged_link = |_: &NodeContext| LoggedLink::<u32>::new(LINK);
    assert!(matches!(host(NodeId(0), &peers, logged_link), Err(HostError::MissingStateFile)));
    let node0 = Host::new(NodeId(0), &peers).volatile().start(logged_link).unwrap();
    let mut delivered = Vec::new();
    for incarnation in 0..3 {
        let mode = if incarnation == 0 { OpenMode::Fresh } else { OpenMode::Existing };
        let node1 = Host::new(NodeId(1), &peers).state(&state, mode);
        let mut node1 = node1.start(logged_link).unwrap();
        if incarnation > 0 {
            // Each new incarnation repeats the last indication, because the node may have crashed
            // before emitting it.
            assert_eq!(Some(&next_indication(&mut node1).msg), delivered.last());
        }
        node0.request(&unicast(1, incarnation)).unwrap();
        delivered.push(next_indication(&mut node1).msg);
        node1.stop().unwrap();
    }
    assert_eq!(delivered, [0, 1, 2]);
    let missing = Host::new(NodeId(1), &peers).state(dir.path().join("none"), OpenMode::Existing);
    let missing = missing.start(logged_link).unwrap_err().to_string();
    assert!(missing.contains("none"), "{missing}");
    let other = Host::new(NodeId(1), &peers).state(&state, OpenMode::Existing);
    let other = other.start(reliable_link).unwrap_err().to_string();
    assert!(other.contains("n1.redb"), "{other}");
}

/// A node that restarts from a stale state file gets a new incarnation number, so its peers do not
/// drop its messages as duplicates.
#[test]
fn messages_are_delivered_after_restoring_stale_state() {
    let dir = TempDir::new().unwrap();
    let peers = peers(2, &[]);
    let state = dir.path().join("n0.redb");
    let copy = dir.path().join("copy.redb");
    let mut node1 = host(NodeId(1), &peers, reliable_link).unwrap();
    for (incarnation, mode) in (0..).zip([OpenMode::Fresh, OpenMode::Existing, OpenMode::Existing])
    {
        if incarnation == 1 {
            std::fs::copy(&state, &copy).unwrap();
        } else if incarnation == 2 {
            std::fs::copy(&copy, &state).unwrap();
        }
        let node0 = Host::new(NodeId(0), &peers).state(&state, mode);
        let node0 = node0.start(reliable_link).unwrap();
        node0.request(&unicast(1, incarnation)).unwrap();
        assert_eq!(next_indication(&mut node1).msg, incarnation);
        node0.stop().unwrap();
        // Let the wall-clock incarnation number advance. A real restore takes longer than this.
        assert!(matches!(node1.recv_timeout(Duration::from_millis(300)), Ok(None)));
    }
}

/// Nodes derive shared keys with their peers. A node with a missing or wrong key fails to start.
#[test]
fn peers_derive_shared_keys() {
    let secrets: Vec<SecretKey> = (0..2).map(|_| SecretKey::generate().unwrap()).collect();
    let public_keys: Vec<_> = secrets.iter().map(SecretKey::public_key).collect();
    let peers = peers(2, &public_keys);
    let authenticated_link = |context: &NodeContext| {
        let keyring = context.keys.clone().expect("the host should have a key");
        ReliableLink::<u32, AuthenticFairLoss>::new(LINK).over(Authenticator::new(keyring))
    };
    let start_node = |me: u32, secret: Option<SecretKey>| {
        let host = Host::new(NodeId(me), &peers);
        match secret {
            Some(secret) => host.key(secret).start(authenticated_link),
            None => host.start(authenticated_link),
        }
    };
    assert!(matches!(start_node(0, None), Err(HostError::MissingSecretKey)));
    let mut secrets = secrets.into_iter();
    let first = secrets.next().unwrap();
    let second = secrets.next().unwrap();
    assert!(matches!(start_node(1, Some(SecretKey::generate().unwrap())), Err(HostError::Key(_))));
    let node0 = start_node(0, Some(first)).unwrap();
    let mut node1 = start_node(1, Some(second)).unwrap();
    node0.request(&unicast(1, 7)).unwrap();
    assert_eq!(next_indication(&mut node1).msg, 7);
}

/// Configuration errors are reported with their cause.
#[test]
fn configuration_errors_are_reported() {
    let peers = peers(2, &[]);
    let unknown_node = host(NodeId(2), &peers, reliable_link).unwrap_err();
    assert_eq!(unknown_node.to_string(), "there is no node 2: the peer list has nodes 0 to 1");
    let _zero = host(NodeId(0), &peers, reliable_link).unwrap();
    let bind_error = host(NodeId(0), &peers, reliable_link).unwrap_err().to_string();
    assert!(bind_error.contains("in use"), "{bind_error}");
    let key = Host::new(NodeId(1), &peers).key(SecretKey::generate().unwrap());
    assert!(matches!(key.start(reliable_link), Err(HostError::MissingPublicKeys)));
}

/// A protocol that indicates every request twice and panics on 13.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PanicsOn13;

impl Protocol for PanicsOn13 {
    type Offers = Link<u32, FairLoss>;
    type Needs = Net<Text>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Event::Request(Transmit { msg, .. }) = event {
            assert_ne!(msg, 13, "unlucky");
            for _ in 0..2 {
                let from = fx.me();
                fx.indicate(Arrival { from, msg });
            }
        }
    }
}

/// A protocol panic stops the node and is reported to its owner.
#[test]
fn a_panic_reaches_the_owner() {
    let peers = peers(1, &[]);
    let mut node = host(NodeId(0), &peers, |_| PanicsOn13).unwrap();
    node.request(&unicast(0, 12)).unwrap();
    node.request(&unicast(0, 13)).unwrap();
    assert_eq!(node.indications().map(|indication| indication.msg).sum::<u32>(), 24);
    assert!(matches!(node.try_recv(), Err(HostError::Stopped)));
    let error = node.stop().unwrap_err().to_string();
    assert!(error.contains("panicked") && error.contains("unlucky"), "{error}");
    let started = host(NodeId(0), &peers, |_| -> PanicsOn13 { panic!("construction failed") });
    let error = started.unwrap().stop().unwrap_err().to_string();
    assert!(error.contains("construction failed"), "{error}");
}

/// If the indication queue overflows, the node stops with an error instead of silently dropping an
/// indication.
#[test]
fn indication_queue_overflow_stops_node() {
    let peers = peers(1, &[]);
    let node = Host::new(NodeId(0), &peers).indications_max(5);
    let mut node = node.start(|_| PanicsOn13).unwrap();
    while node.request(&unicast(0, 1)).is_ok() {}
    assert_eq!(node.indications().count(), 5);
    assert!(matches!(node.stop(), Err(HostError::IndicationQueueFull)));
}

/// Replaying a recording reproduces the node's outputs byte for byte.
#[test]
fn replay_matches_recording() {
    let dir = TempDir::new().unwrap();
    let peers = peers(2, &[]);
    let path = dir.path().join("n0.recording");
    let node0 = Host::new(NodeId(0), &peers).recording(&path);
    let mut node0 = node0.start(reliable_link).unwrap();
    let node1 = host(NodeId(1), &peers, reliable_link).unwrap();
    for number in 0..10 {
        node0.request(&unicast(1, number)).unwrap();
        node1.request(&unicast(0, number)).unwrap();
        next_indication(&mut node0);
    }
    node0.stop().unwrap();
    let replayed = Host::new(NodeId(0), &peers).replay(&path, reliable_link).unwrap();
    assert_eq!(replayed.divergence, None);
    assert!(replayed.outputs >= 20, "{}", replayed.outputs);
    let other = Host::new(NodeId(1), &peers).replay(&path, reliable_link);
    assert!(matches!(other, Err(HostError::RecordingMismatch(_))));
}

/// The backlog is far smaller than the number of requests, so the caller must be blocked.
#[test]
fn a_request_loop_loses_no_message() {
    const COUNT: u32 = 6_000;
    for max_backlog in [1, 50, 1_000] {
        let peers = peers(2, &[]);
        let link = move |_: &NodeContext| {
            ReliableLink::<u32>::new(RetransmissionConfig { max_backlog, ..LINK })
        };
        let sender = host(NodeId(0), &peers, link).unwrap();
        let requests = sender.request_sender();
        let mut receiver = std::thread::scope(|scope| {
            scope.spawn(move || {
                for number in 0..COUNT {
                    while let Err(error) = requests.request(&unicast(1, number)) {
                        assert!(matches!(error, HostError::Congested), "{error}");
                    }
                }
            });
            host(NodeId(1), &peers, link).unwrap()
        });
        let delivered = BTreeSet::from_iter((0..COUNT).map(|_| next_indication(&mut receiver).msg));
        assert!(delivered.into_iter().eq(0..COUNT));
        sender.stop().unwrap();
    }
}

/// No peer is running, so the messages fill the window and the backlog.
#[test]
fn unsent_messages_are_an_error() {
    let peers = peers(2, &[]);
    for (count, is_unsent) in [(10, false), (2_000, true)] {
        let node = host(NodeId(0), &peers, reliable_link).unwrap();
        (0..count).for_each(|number| node.request(&unicast(1, number)).unwrap());
        match node.stop() {
            Ok(stopped) => assert_eq!((stopped.unacknowledged, is_unsent), (10, false)),
            Err(error) => {
                assert!(is_unsent && matches!(error, HostError::Unsent { .. }), "{error}")
            }
        }
    }
}

/// A protocol that sends more messages at its boot than a link can hold, or indicates whether the
/// boot is a recovery.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Floods(u32);

impl Protocol for Floods {
    type Offers = Link<u32, Reliable>;
    type Needs = Link<u32, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Event::Boot(boot) = event {
            (0..self.0).for_each(|number| fx.send(NodeId(1), number));
            fx.indicate(Arrival { from: NodeId(0), msg: boot.is_recovery().into() });
        }
    }
}

#[test]
fn a_node_stops_if_its_protocol_overflows_a_link() {
    let config = RetransmissionConfig { max_backlog: 10, ..LINK };
    let node =
        host(NodeId(0), &peers(2, &[]), move |_| Floods(2_000).over(ReliableLink::new(config)))
            .unwrap();
    assert!(matches!(node.stop(), Err(HostError::MessageRejected)));
}

/// Protocols that cannot recover, such as PBFT, would otherwise never start.
#[test]
fn a_start_without_a_state_file_is_no_recovery() {
    let mut node = host(NodeId(0), &peers(2, &[]), |it| Floods(0).over(reliable_link(it))).unwrap();
    assert_eq!(next_indication(&mut node).msg, 0);
}

#[test]
fn a_sender_without_a_state_file_can_restart() {
    let peers = peers(2, &[]);
    let fifo = |_: &NodeContext| FifoLink::<u32, _>::new(1_024).over(ReliableLink::new(LINK));
    let mut receiver = host(NodeId(1), &peers, fifo).unwrap();
    for start in 0..3 {
        let sender = host(NodeId(0), &peers, fifo).unwrap();
        let numbers = 10 * start..10 * (start + 1);
        numbers.clone().for_each(|number| sender.request(&unicast(1, number)).unwrap());
        numbers.for_each(|number| assert_eq!(next_indication(&mut receiver).msg, number));
    }
}

/// Waits until the counters of a node meet a condition.
fn await_stats<O: Port>(node: &NodeHandle<O>, is_met: impl Fn(&LoopStats) -> bool) -> LoopStats {
    let start = Instant::now();
    while !is_met(&node.stats()) {
        assert!(start.elapsed() < TIMEOUT, "{:?}", node.stats());
        std::thread::park_timeout(Duration::from_millis(20));
    }
    node.stats()
}

#[test]
fn an_empty_slot_blocks_nothing_and_gets_its_messages_later() {
    const REQUESTS: u32 = 100_000;
    let all = peers(2, &[]);
    let one = Peers::new("test", None, &all.peers()[..1]).unwrap().with_empty_slot(None).unwrap();
    for is_filled in [false, true] {
        let node0 = Host::new(NodeId(0), &one).drain_timeout(SimDuration::from_secs(3));
        let node0 = node0.start(reliable_link).unwrap();
        for number in 0..REQUESTS {
            node0.request(&unicast(1, number)).unwrap();
        }
        if is_filled {
            let (sender, received) = crossbeam_channel::unbounded();
            let node1 =
                Host::new(NodeId(1), &all).on_indication(move |it| sender.send(it).unwrap());
            let node1 = node1.start(reliable_link).unwrap();
            node0.set_peer(NodeId(1), format!("localhost:{}", node1.address().port())).unwrap();
            let numbers = (0..REQUESTS).map(|_| received.recv_timeout(TIMEOUT).unwrap().msg);
            assert!(BTreeSet::from_iter(numbers).into_iter().eq(0..REQUESTS));
        }
        node0.stop().unwrap();
    }
}

#[test]
fn a_new_address_is_no_reason_to_trust_a_peer() {
    let secrets = [(); 3].map(|()| SecretKey::generate().unwrap());
    let [key0, key1, other] = secrets.each_ref().map(SecretKey::public_key);
    let [secret0, secret1, other_secret] = secrets;
    let list = peers(2, &[key0, key1]);
    let mut node0 = Host::new(NodeId(0), &list).key(secret0).start(reliable_link).unwrap();
    let moved = |key| {
        let peer = Peer { key: Some(key), ..peers(2, &[]).peers()[1] };
        Peers::new("test", None, &[list.peers()[0], peer]).unwrap()
    };
    let impostor =
        Host::new(NodeId(1), &moved(other)).key(other_secret).start(reliable_link).unwrap();
    node0.set_peer(NodeId(1), impostor.address()).unwrap();
    impostor.request(&unicast(0, 1)).unwrap();
    let stats = await_stats(&node0, |it| it.encryption.rejected() > 0);
    assert_eq!((stats.messages.received, stats.peers[0].silence), (0, None));

    let node1 = Host::new(NodeId(1), &moved(key1)).key(secret1).start(reliable_link).unwrap();
    node0.set_peer(NodeId(1), node1.address()).unwrap();
    node1.request(&unicast(0, 2)).unwrap();
    assert_eq!(next_indication(&mut node0).msg, 2);
    for (peer, address) in [(0, "127.0.0.1:1"), (2, "127.0.0.1:1"), (1, "[::1]:1"), (1, "n1")] {
        assert!(node0.set_peer(NodeId(peer), address).is_err());
    }
}

#[test]
fn a_peer_whose_messages_do_not_decode_is_named() {
    for size in [1, 100_000] {
        let peers = peers(2, &[]);
        let node0 = host(NodeId(0), &peers, reliable_link).unwrap();
        let node1 = host(NodeId(1), &peers, |_| ReliableLink::<Text>::new(LINK)).unwrap();
        let msg = Text::from("x".repeat(size).as_str());
        node1.request(&Transmit { to: Group::One(NodeId(0)), msg }).unwrap();
        let warning =
            await_stats(&node0, |it| it.warnings().count() > 0).warnings().next().unwrap();
        assert!(warning.starts_with(&format!("n1 at {} has sent", node1.address())), "{warning}");
        if size == 1 {
            await_stats(&node1, |it| it.marks.contains_key("link_retransmitted"));
        }
    }
}

/// Stores each request, and reports the time of its wall clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Keeper<T>(std::marker::PhantomData<T>);

impl<T: kernel::port::Payload + Default> Protocol for Keeper<T> {
    type Offers = Link<i64, FairLoss>;
    type Needs = Link<i64, FairLoss>;
    type Timer = Never;
    type Disk = kernel::disk::Persisted<T>;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Event::Request(_) = event {
            fx.persist(T::default());
            fx.gauge("kept", 7);
            let arrival = Arrival { from: fx.me(), msg: fx.now().as_nanos() };
            fx.indicate(arrival);
        }
    }
}

#[test]
fn a_host_has_gauges_and_a_wall_clock_and_refuses_another_disk() {
    let directory = TempDir::new().unwrap();
    let peers = peers(1, &[]);
    let host = |mode| {
        Host::new(NodeId(0), &peers).state(directory.path().join("s"), mode).protocol_name("k")
    };
    let mut node = host(OpenMode::Fresh).start(|_| Keeper::<u32>::default()).unwrap();
    node.try_request(&Transmit { to: Group::Others, msg: 0 }).unwrap();
    let time = Duration::from_nanos(next_indication(&mut node).msg.unsigned_abs());
    assert!(std::time::UNIX_EPOCH.elapsed().unwrap().abs_diff(time) < TIMEOUT);
    assert_eq!(node.stop().unwrap().stats.gauges["kept"], 7);
    let error = host(OpenMode::Existing).start(|_| Keeper::<Pair>::default()).unwrap_err();
    assert!(error.to_string().contains("would misread"), "{error}");
}

#[macros::payload]
#[derive(Default)]
#[display("pair")]
struct Pair(u32, u32);

#[test]
fn a_full_queue_does_not_block_try_request() {
    let peers = peers(1, &[]);
    let (release, gate) = crossbeam_channel::bounded::<()>(0);
    let node = Host::new(NodeId(0), &peers).on_indication(move |_| _ = gate.recv());
    let node = node.start(reliable_link).unwrap();
    let error = (0..).find_map(|number| node.try_request(&unicast(0, number)).err());
    assert!(matches!(error, Some(HostError::RequestQueueFull)));
    drop(release);
}
