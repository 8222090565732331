use std::net::UdpSocket;
use std::time::{Duration, Instant};

use abstractions::link::{
    AuthenticFairLoss, Authenticator, CongestionControl, DEFAULT_MAX_BACKLOG, LoggedLink,
    PerfectLink, RetransmissionConfig, Rto,
};
use sim_core::kernel::prelude::*;
use sim_core::kernel::text::Text;
use tempfile::TempDir;

use super::*;
use crate::peers::Peer;

const LONG: Duration = Duration::from_secs(20);

const LINK: RetransmissionConfig = RetransmissionConfig {
    rto: Rto::Estimated,
    max_attempts: None,
    max_backlog: DEFAULT_MAX_BACKLOG,
    congestion_control: CongestionControl::Disabled,
};

/// Returns a peer list that uses free ports on this host.
fn peers(nodes: u32, keys: &[crate::keys::PublicKey]) -> Peers {
    let sockets: Vec<UdpSocket> = (0..nodes)
        .map(|_| UdpSocket::bind("127.0.0.1:0").unwrap())
        .collect();
    let peer = |(id, socket): (u32, &UdpSocket)| Peer {
        id: NodeId(id),
        address: socket.local_addr().unwrap(),
        key: keys.get(id as usize).copied(),
    };
    let peers: Vec<Peer> = (0..).zip(&sockets).map(peer).collect();
    Peers::new("test", None, &peers).unwrap()
}

fn to(node: u32, msg: u32) -> Transmit<u32> {
    Transmit {
        to: Group::One(NodeId(node)),
        msg,
    }
}

fn next<O: Port>(node: &mut NodeHandle<O>) -> Ind<O> {
    node.recv_timeout(LONG)
        .expect("it lives")
        .expect("it says something")
}

fn perfect(_: &NodeContext) -> PerfectLink<u32> {
    PerfectLink::new(LINK)
}

/// Over a perfect link, each message is delivered exactly once in both directions, and no indications remain at
/// shutdown.
#[test]
fn two_processes_exchange_messages() {
    let peers = peers(2, &[]);
    let mut zero = host(NodeId(0), &peers, perfect).unwrap();
    let mut one = host(NodeId(1), &peers, perfect).unwrap();
    let sender = one.request_sender();
    let sender_thread = std::thread::spawn(move || {
        for number in 0..500 {
            sender.request(&to(0, number)).unwrap();
        }
    });
    for number in 0..500 {
        zero.request(&to(1, number)).unwrap();
    }
    for (node, from) in [(&mut zero, 1), (&mut one, 0)] {
        let mut delivered: Vec<u32> = (0..500)
            .map(|_| next(node))
            .map(|Arrival { from: source, msg }| {
                assert_eq!(source, NodeId(from));
                msg
            })
            .collect();
        delivered.sort_unstable();
        assert!(delivered.into_iter().eq(0..500));
    }
    sender_thread.join().unwrap();
    for node in [zero, one] {
        let Stopped {
            counts,
            remaining_indications,
        } = node.stop().unwrap();
        assert_eq!(remaining_indications, []);
        assert_eq!(counts.violated_invariant(), None);
        assert!(counts.messages.taken >= 500);
    }
}

/// Requests submitted before `stop` still complete, and `stop` returns the unread indications.
#[test]
fn stop_drains() {
    let peers = peers(2, &[]);
    let zero = host(NodeId(0), &peers, perfect).unwrap();
    let one = host(NodeId(1), &peers, perfect).unwrap();
    for number in 0..100 {
        zero.request(&to(1, number)).unwrap();
    }
    let sender = zero.request_sender();
    zero.stop().unwrap();
    let Stopped {
        remaining_indications,
        ..
    } = one.stop().unwrap();
    assert_eq!(remaining_indications.len(), 100);
    assert!(matches!(sender.request(&to(1, 0)), Err(HostError::Stopped)));
}

/// A request wakes the loop without waiting for the next tick, and an idle loop runs few iterations.
#[test]
fn requests_wake_loop_and_idle_loop_sleeps() {
    let peers = peers(2, &[]);
    let zero = host(NodeId(0), &peers, perfect).unwrap();
    let mut one = host(NodeId(1), &peers, perfect).unwrap();
    let mut times: Vec<Duration> = (0..20)
        .map(|number| {
            // Wait after the last ack so that nothing else wakes the loop.
            assert!(matches!(
                one.recv_timeout(Duration::from_millis(15)),
                Ok(None)
            ));
            let start = Instant::now();
            zero.request(&to(1, number)).unwrap();
            next(&mut one);
            start.elapsed()
        })
        .collect();
    times.sort_unstable();
    assert!(times[5] < Duration::from_millis(10), "{times:?}");

    let idle = Instant::now();
    assert!(matches!(
        one.recv_timeout(Duration::from_millis(2_500)),
        Ok(None)
    ));
    let counts = one.stop().unwrap().counts;
    let ticks = idle.elapsed().as_millis() / 50;
    assert!(
        u128::from(counts.turns) < ticks + 300,
        "{} turns",
        counts.turns
    );
}

/// A logged link restarts in a new incarnation with its delivery log, so it does not deliver old messages as new ones.
#[test]
fn a_process_is_restarted_with_its_state() {
    let dir = TempDir::new().unwrap();
    let (peers, state) = (peers(2, &[]), dir.path().join("n1.redb"));
    let logged = |_: &NodeContext| LoggedLink::<u32>::new(LINK);
    let zero = host(NodeId(0), &peers, logged).unwrap();
    let mut delivered = Vec::new();
    for incarnation in 0..3 {
        let opening = if incarnation == 0 {
            OpenMode::Fresh
        } else {
            OpenMode::Existing
        };
        let one = Host::new(NodeId(1), &peers).state(&state, opening);
        let mut one = one.start(logged).unwrap();
        if incarnation > 0 {
            // Each new incarnation repeats the last indication, because the crash may have preceded it.
            assert_eq!(Some(&next(&mut one).msg), delivered.last());
        }
        zero.request(&to(1, incarnation)).unwrap();
        delivered.push(next(&mut one).msg);
        one.stop().unwrap();
    }
    assert_eq!(delivered, [0, 1, 2]);
    let missing = Host::new(NodeId(1), &peers).state(dir.path().join("none"), OpenMode::Existing);
    let missing = missing.start(logged).unwrap_err().to_string();
    assert!(missing.contains("none"), "{missing}");
    let other = Host::new(NodeId(1), &peers).state(&state, OpenMode::Existing);
    let other = other.start(perfect).unwrap_err().to_string();
    assert!(other.contains("n1.redb"), "{other}");
}

/// A node that restarts from a stale state file gets a new incarnation number, so its peers do not drop its messages as
/// duplicates.
#[test]
fn messages_are_delivered_after_restoring_stale_state() {
    let dir = TempDir::new().unwrap();
    let (peers, state) = (peers(2, &[]), dir.path().join("n0.redb"));
    let copy = dir.path().join("copy.redb");
    let mut one = host(NodeId(1), &peers, perfect).unwrap();
    for (incarnation, opening) in
        (0..).zip([OpenMode::Fresh, OpenMode::Existing, OpenMode::Existing])
    {
        if incarnation == 1 {
            std::fs::copy(&state, &copy).unwrap();
        } else if incarnation == 2 {
            std::fs::copy(&copy, &state).unwrap();
        }
        let zero = Host::new(NodeId(0), &peers).state(&state, opening);
        let zero = zero.start(perfect).unwrap();
        zero.request(&to(1, incarnation)).unwrap();
        assert_eq!(next(&mut one).msg, incarnation);
        zero.stop().unwrap();
        // Let the wall-clock incarnation number advance. A real restore takes longer than this.
        assert!(matches!(
            one.recv_timeout(Duration::from_millis(300)),
            Ok(None)
        ));
    }
}

/// Nodes derive shared keys with their peers. A node with a missing or wrong key fails to start.
#[test]
fn peers_derive_shared_keys() {
    let secrets: Vec<SecretKey> = (0..2).map(|_| SecretKey::generate().unwrap()).collect();
    let public: Vec<_> = secrets.iter().map(SecretKey::public).collect();
    let peers = peers(2, &public);
    let sealed = |seat: &NodeContext| {
        let ring = seat.keys.clone().expect("a key was given");
        PerfectLink::<u32, AuthenticFairLoss>::new(LINK).over(Authenticator::new(ring))
    };
    let begin = |me: u32, secret: Option<SecretKey>| {
        let host = Host::new(NodeId(me), &peers);
        match secret {
            Some(secret) => host.key(secret).start(sealed),
            None => host.start(sealed),
        }
    };
    assert!(matches!(begin(0, None), Err(HostError::KeyMissing)));
    let mut secrets = secrets.into_iter();
    let (first, second) = (secrets.next().unwrap(), secrets.next().unwrap());
    assert!(matches!(
        begin(1, Some(SecretKey::generate().unwrap())),
        Err(HostError::Key(_))
    ));
    let zero = begin(0, Some(first)).unwrap();
    let mut one = begin(1, Some(second)).unwrap();
    zero.request(&to(1, 7)).unwrap();
    assert_eq!(next(&mut one).msg, 7);
}

/// Configuration errors are reported with their cause.
#[test]
fn configuration_errors_are_reported() {
    let peers = peers(2, &[]);
    let stranger = host(NodeId(2), &peers, perfect).unwrap_err();
    assert_eq!(
        stranger.to_string(),
        "there is no process 2: the peers are 0 to 1"
    );
    let _zero = host(NodeId(0), &peers, perfect).unwrap();
    let again = host(NodeId(0), &peers, perfect).unwrap_err().to_string();
    assert!(again.contains("in use"), "{again}");
    let key = Host::new(NodeId(1), &peers).key(SecretKey::generate().unwrap());
    assert!(matches!(key.start(perfect), Err(HostError::NoKeys)));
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
    node.request(&to(0, 12)).unwrap();
    node.request(&to(0, 13)).unwrap();
    assert_eq!(
        node.indications()
            .map(|indication| indication.msg)
            .sum::<u32>(),
        24
    );
    assert!(matches!(node.try_recv(), Err(HostError::Stopped)));
    let error = node.stop().unwrap_err().to_string();
    assert!(
        error.contains("panicked") && error.contains("unlucky"),
        "{error}"
    );
    let built = host(NodeId(0), &peers, |_| -> PanicsOn13 {
        panic!("no such thing")
    });
    let error = built.unwrap().stop().unwrap_err().to_string();
    assert!(error.contains("no such thing"), "{error}");
}

/// If the indication queue overflows, the node stops with an error instead of silently dropping an indication.
#[test]
fn indication_queue_overflow_stops_node() {
    let peers = peers(1, &[]);
    let node = Host::new(NodeId(0), &peers).indications_max(5);
    let mut node = node.start(|_| PanicsOn13).unwrap();
    while node.request(&to(0, 1)).is_ok() {}
    assert_eq!(node.indications().count(), 5);
    assert!(matches!(node.stop(), Err(HostError::IndicationQueueFull)));
}

/// Replaying a recording reproduces the node's outputs byte for byte.
#[test]
fn a_recording_replays() {
    let dir = TempDir::new().unwrap();
    let (peers, path) = (peers(2, &[]), dir.path().join("n0.recording"));
    let zero = Host::new(NodeId(0), &peers).recording(&path);
    let mut zero = zero.start(perfect).unwrap();
    let one = host(NodeId(1), &peers, perfect).unwrap();
    for number in 0..10 {
        zero.request(&to(1, number)).unwrap();
        one.request(&to(0, number)).unwrap();
        next(&mut zero);
    }
    zero.stop().unwrap();
    let replayed = Host::new(NodeId(0), &peers).replay(&path, perfect).unwrap();
    assert_eq!(replayed.divergence, None);
    assert!(replayed.outputs >= 20, "{}", replayed.outputs);
    let other = Host::new(NodeId(1), &peers).replay(&path, perfect);
    assert!(matches!(other, Err(HostError::RecordingMismatch(_))));
}
