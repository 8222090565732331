//! Socket tests on the loopback interface.

use std::net::{SocketAddrV6, UdpSocket};
use std::thread;
use std::time::{Duration, Instant};

use super::*;

const A: NodeId = NodeId(0);
const B: NodeId = NodeId(1);
const V4: &str = "127.0.0.1:0";
const V6: &str = "[::1]:0";
/// A timeout far above any loopback latency. A test that reaches it has failed.
const LONG_TIMEOUT: Duration = Duration::from_secs(100);

/// A received datagram: node, source address, payload and truncation flag.
type Datagram = (Option<NodeId>, SocketAddr, Vec<u8>, bool);

fn parse_address(address: &str) -> SocketAddr {
    address.parse().unwrap()
}

/// Prints a notice that the test harness does not capture.
fn report_skip(reason: &str) {
    let notice = format!("\nSKIPPED {reason}\n");
    let _ = io::Write::write_all(&mut io::stderr(), notice.as_bytes());
}

fn bind_pair(address: &str) -> Sockets {
    Sockets::bind(&[(A, parse_address(address)), (B, parse_address(address))], None).unwrap()
}

/// Polls until the given number of datagrams has arrived or the timeout expires.
fn receive_datagrams(sockets: &mut Sockets, datagrams: usize) -> Vec<Datagram> {
    let mut datagrams_received = Vec::new();
    let start = Instant::now();
    while datagrams_received.len() < datagrams && start.elapsed() < LONG_TIMEOUT {
        sockets.wait(Some(Duration::from_millis(100)), false).unwrap();
        sockets
            .receive(|r| datagrams_received.push((r.node, r.source, r.bytes.to_vec(), r.truncated)))
            .unwrap();
    }
    datagrams_received
}

/// Checks the receiver, source address and payload of a round trip. Used for both IP versions.
fn check_round_trip(address: &str) {
    let mut sockets = bind_pair(address);
    let a = sockets.address(A).unwrap();
    let b = sockets.address(B).unwrap();
    assert_ne!(a.port(), 0);
    assert_eq!(sockets.send(A, b, b"there").unwrap(), SendOutcome::Sent);
    assert_eq!(receive_datagrams(&mut sockets, 1), [(Some(B), a, b"there".to_vec(), false)]);
    assert_eq!(sockets.send(B, a, b"and back").unwrap(), SendOutcome::Sent);
    assert_eq!(receive_datagrams(&mut sockets, 1), [(Some(A), b, b"and back".to_vec(), false)]);
    let stats = sockets.stats();
    assert_eq!((stats.sent, stats.bytes_sent), (2, 13));
    assert_eq!((stats.received, stats.bytes_received), (2, 13));
    assert!(
        stats.receive_buffer_bytes > 0
            && stats.receive_buffer_bytes <= u64::from(SOCKET_BUFFER_BYTES)
    );
    assert_eq!(stats.send_losses.total(), 0);
    assert_eq!(sockets.kernel_drops(), 0);
}

#[test]
fn two_processes_exchange_datagrams_over_ipv4() {
    check_round_trip(V4);
}

#[test]
fn two_processes_exchange_datagrams_over_ipv6() {
    match UdpSocket::bind(V6) {
        Ok(_) => check_round_trip(V6),
        Err(error) => report_skip(&format!("datagrams over IPv6: {error}")),
    }
}

/// Empty datagrams are valid, so a zero-length read must not be treated as an empty socket.
#[test]
fn a_datagram_may_be_empty() {
    let mut sockets = bind_pair(V4);
    let a = sockets.address(A).unwrap();
    let b = sockets.address(B).unwrap();
    sockets.send(A, b, b"").unwrap();
    sockets.send(A, b, b"after").unwrap();
    let datagrams_received = receive_datagrams(&mut sockets, 2);
    assert_eq!(datagrams_received[0], (Some(B), a, Vec::new(), false));
    assert_eq!(datagrams_received[1], (Some(B), a, b"after".to_vec(), false));
}

/// The caller discards truncated datagrams, so a datagram of exactly the maximum length must not be
/// flagged as truncated.
#[test]
fn flags_truncated_datagrams() {
    let mut sockets = bind_pair(V4);
    let a = sockets.address(A).unwrap();
    let b = sockets.address(B).unwrap();
    sockets.send(A, b, &[7; MAX_RECEIVE_BYTES]).unwrap();
    sockets.send(A, b, &[8; MAX_RECEIVE_BYTES + 1]).unwrap();
    sockets.send(A, b, &[9; 9_000]).unwrap();
    let datagrams_received = receive_datagrams(&mut sockets, 3);
    assert_eq!(datagrams_received[0], (Some(B), a, vec![7; MAX_RECEIVE_BYTES], false));
    assert_eq!(datagrams_received[1], (Some(B), a, vec![8; MAX_RECEIVE_BYTES], true));
    assert_eq!(datagrams_received[2], (Some(B), a, vec![9; MAX_RECEIVE_BYTES], true));
    assert_eq!(sockets.stats().truncated, 2);
}

/// Protocol timers can be shorter than a millisecond. No wait may return early, and waits must not
/// be rounded up to a millisecond. The host can delay any wait, but not all of them.
#[test]
fn sub_millisecond_wait_never_returns_early() {
    let mut sockets = bind_pair(V4);
    let timeout = Duration::from_micros(300);
    let mut wait = || {
        let start = Instant::now();
        sockets.wait(Some(timeout), false).unwrap();
        start.elapsed()
    };
    assert!((0..20).all(|_| wait() >= timeout));
    // macOS coalesces timers, and Windows rounds them up to its tick.
    if cfg!(target_os = "linux") {
        assert!((0..10_000).any(|_| wait() < Duration::from_millis(1)));
    }
}

/// Signals arrive on another thread, and the loop must see the wakeup whether or not it is already
/// waiting.
#[test]
fn the_waker_ends_a_wait_once() {
    let mut sockets = bind_pair(V4);
    let waker = sockets.waker();
    let start = Instant::now();
    let thread = thread::spawn(move || {
        waker.wake();
        waker.wake();
    });
    sockets.wait(Some(LONG_TIMEOUT), false).unwrap();
    thread.join().unwrap();
    assert!(start.elapsed() < LONG_TIMEOUT);

    // Consume the second wakeup, which may have arrived after the first wait returned.
    sockets.wait(Some(Duration::ZERO), false).unwrap();
    let start = Instant::now();
    sockets.wait(Some(Duration::from_millis(5)), false).unwrap();
    assert!(start.elapsed() >= Duration::from_millis(5));

    // A receive between the wakeup and the wait does not consume the wakeup.
    sockets.waker().wake();
    assert_eq!(sockets.receive(|_| {}).unwrap(), 0);
    let start = Instant::now();
    sockets.wait(Some(LONG_TIMEOUT), false).unwrap();
    assert!(start.elapsed() < LONG_TIMEOUT);
}

/// The most common startup error is that the node is already running.
#[test]
fn bind_error_names_address() {
    let occupied = UdpSocket::bind(V4).unwrap();
    let address = occupied.local_addr().unwrap();
    let error = Sockets::bind(&[(A, address)], None).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::AddrInUse);
    assert_eq!(error.to_string(), format!("n0 at {address}: the address is in use"));
    // TEST-NET-1 (RFC 5737) is not assigned to any host.
    let error = Sockets::bind(&[(A, parse_address("192.0.2.200:0"))], None).unwrap_err();
    assert_eq!(error.to_string(), "n0 at 192.0.2.200:0: this host has no such address");
}

/// Configurations that would otherwise fail silently are rejected at bind time.
#[test]
fn rejects_invalid_configuration() {
    let bind_error = |local: &[(NodeId, SocketAddr)], group: Option<&str>| {
        let error = Sockets::bind(local, group.map(parse_address)).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidInput);
        error.to_string()
    };
    let v4 = (A, parse_address(V4));
    let v6 = (B, parse_address(V6));
    assert_eq!(bind_error(&[v4, v4], None), "n0 has two addresses");
    assert_eq!(
        bind_error(&[v4], Some("10.0.0.1:5")),
        "group 10.0.0.1:5: not a multicast address with a port"
    );
    assert_eq!(
        bind_error(&[v4, v6], Some("239.1.1.1:5")),
        "group 239.1.1.1:5: n1 at [::1]:0 uses a different IP version"
    );
    assert_eq!(bind_error(&[], Some("239.1.1.1:5")), "group 239.1.1.1:5: there are no local nodes");
    let mut sockets = Sockets::bind(&[v4], None).unwrap();
    assert!(sockets.send(B, parse_address("127.0.0.1:9"), b"").is_err());
    assert!(sockets.send_group(A, b"").is_err());
}

/// A network error must not stop a node. It is counted as a loss, and the next datagram is sent.
#[test]
fn send_errors_are_counted_as_losses() {
    let mut sockets = bind_pair(V4);
    let b = sockets.address(B).unwrap();
    assert_eq!(sockets.send(A, b, &[0; 70_000]).unwrap(), SendOutcome::Lost);
    assert_eq!(sockets.send(A, parse_address("[::1]:9"), b"no IPv6").unwrap(), SendOutcome::Lost);
    assert_eq!(
        sockets.send(A, parse_address("127.0.0.1:0"), b"port 0").unwrap(),
        SendOutcome::Lost
    );
    // Without SO_BROADCAST the kernel returns EACCES, as it does for a prohibit route.
    let broadcast = parse_address("255.255.255.255:9");
    assert_eq!(sockets.send(A, broadcast, b"to all").unwrap(), SendOutcome::Lost);
    let losses = sockets.stats().send_losses;
    assert_eq!((losses.too_long, losses.total()), (1, 4));
    assert_eq!(sockets.send(A, b, b"still here").unwrap(), SendOutcome::Sent);
    assert_eq!(receive_datagrams(&mut sockets, 1).len(), 1);
    assert_eq!(sockets.stats().sent, 1);
}

/// Sending to a closed port causes no error. On a connected socket, the next read would fail with
/// ECONNREFUSED, so every restart of a peer would cause errors.
#[test]
fn a_closed_port_is_silent() {
    for address in [V4, V6] {
        let Ok(closed_socket) = UdpSocket::bind(address) else {
            report_skip(&format!("a closed port: cannot bind {address}"));
            continue;
        };
        let closed = closed_socket.local_addr().unwrap();
        drop(closed_socket);
        let mut sockets = bind_pair(address);
        for _ in 0..10 {
            assert_eq!(sockets.send(A, closed, b"anybody?").unwrap(), SendOutcome::Sent);
            sockets.wait(Some(Duration::from_millis(1)), false).unwrap();
            assert_eq!(sockets.receive(|_| {}).unwrap(), 0);
        }
        assert_eq!(sockets.stats().receive_errors, 0);
    }
}

/// Windows fails the next read after an ICMP "port unreachable". Other systems do that only for
/// connected sockets, so this test connects one.
#[test]
fn an_icmp_error_does_not_hide_the_next_datagram() {
    let mut sockets = bind_pair(V4);
    let a = sockets.address(A).unwrap();
    let b = sockets.address(B).unwrap();
    // B rejects datagrams from A while it is connected elsewhere.
    sockets.sockets[1].udp.connect(parse_address("127.0.0.1:9")).unwrap();
    sockets.sockets[0].udp.connect(b).unwrap();
    sockets.sockets[0].udp.send(b"rejected").unwrap();
    sockets.wait(Some(Duration::from_millis(100)), false).unwrap();
    sockets.sockets[1].udp.connect(a).unwrap();
    sockets.sockets[1].udp.send(b"next").unwrap();
    assert_eq!(receive_datagrams(&mut sockets, 1), [(Some(A), b, b"next".to_vec(), false)]);
    assert_eq!(sockets.stats().receive_errors, 0);
}

/// Runs the socket, event loop and host tests again with the fallbacks for macOS and Windows.
#[test]
#[cfg(target_os = "linux")]
fn the_portable_fallbacks_pass_the_same_tests() {
    let output = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["sockets::", "event_loop::", "host::"])
        .args(["--skip", "the_portable_fallbacks", "--skip", "reports_kernel_drops"])
        .env("STORMGLASS_PORTABLE", "1")
        .output()
        .unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{report}");
    assert!(report.contains("a_closed_port_is_silent ... ok"), "{report}");
}

/// A flood on one node's socket must not starve other sockets or timers.
#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "the test waits for the kernel to deliver the datagrams"
)]
fn flooded_socket_does_not_starve_others() {
    let mut sockets = bind_pair(V4);
    let a = sockets.address(A).unwrap();
    let b = sockets.address(B).unwrap();
    for _ in 0..5 * MAX_READS_PER_SOCKET {
        assert_eq!(sockets.send(B, a, b"flood").unwrap(), SendOutcome::Sent);
    }
    assert_eq!(sockets.send(A, b, b"one").unwrap(), SendOutcome::Sent);
    // Only Linux delivers loopback datagrams before `send` returns.
    if !cfg!(target_os = "linux") {
        std::thread::sleep(Duration::from_millis(200));
    }
    let mut flood_count = 0;
    let mut other_count = 0;
    sockets.wait(Some(LONG_TIMEOUT), false).unwrap();
    let read = sockets
        .receive(|received| match received.node {
            Some(A) => flood_count += 1,
            _ => other_count += 1,
        })
        .unwrap();
    assert_eq!(
        (read, flood_count, other_count),
        (MAX_READS_PER_SOCKET + 1, MAX_READS_PER_SOCKET, 1)
    );
    // Unread datagrams make the next wait return immediately.
    let start = Instant::now();
    assert_eq!(
        receive_datagrams(&mut sockets, 4 * MAX_READS_PER_SOCKET).len(),
        4 * MAX_READS_PER_SOCKET
    );
    assert!(start.elapsed() < LONG_TIMEOUT);
}

/// A wait for writability must return if a socket is already writable.
#[test]
fn write_wait_returns_when_writable() {
    let mut sockets = bind_pair(V4);
    let start = Instant::now();
    sockets.wait(Some(LONG_TIMEOUT), true).unwrap();
    // Simulate a full send buffer that has since drained. The kernel reports writability once.
    sockets.poller.mark_blocked(0);
    sockets.wait(Some(LONG_TIMEOUT), true).unwrap();
    // Simulate a full device queue, for which the kernel reports no event.
    sockets.poller.retry_soon();
    sockets.wait(Some(LONG_TIMEOUT), true).unwrap();
    assert!(start.elapsed() < LONG_TIMEOUT);
    // Writability does not end a wait without `want_write`.
    sockets.poller.mark_blocked(1);
    let start = Instant::now();
    sockets.wait(Some(Duration::from_millis(5)), false).unwrap();
    assert!(start.elapsed() >= Duration::from_millis(5));
}

/// Checks that a multicast reaches two loops, including the sender's. The loops stand in for two
/// processes on one host.
fn check_group_send(local: &str, group: &str) -> io::Result<()> {
    let group = {
        // Use a free port so that tests can run in parallel.
        let free_port = UdpSocket::bind(local)?.local_addr()?.port();
        SocketAddr::new(parse_address(group).ip(), free_port)
    };
    let mut first = Sockets::bind(&[(A, parse_address(local))], Some(group))?;
    let mut second = Sockets::bind(&[(B, parse_address(local))], Some(group))?;
    let source = first.address(A).unwrap();
    assert_eq!(first.send_group(A, b"all")?, SendOutcome::Sent);
    let expected = [(None, source, b"all".to_vec(), false)];
    assert_eq!(receive_datagrams(&mut first, 1), expected);
    assert_eq!(receive_datagrams(&mut second, 1), expected);
    assert_eq!((first.stats().sent, second.stats().sent), (1, 0));
    Ok(())
}

#[test]
fn a_group_send_reaches_all_loops_over_ipv4() {
    check_group_send(V4, "239.255.42.1:0").unwrap();
}

/// IPv6 loopback carries no multicast unless a local route is added, so this test needs another
/// interface.
#[test]
fn a_group_send_reaches_all_loops_over_ipv6() {
    // Probe with the standard library, so that an error in `Sockets` fails the test.
    let has_multicast = |interface: &if_addrs::Interface| -> io::Result<usize> {
        let socket = UdpSocket::bind((interface.ip(), 0))?;
        let index = interface.index;
        let group = "ff02::5747:2".parse().unwrap();
        socket.join_multicast_v6(&group, index.unwrap_or(0))?;
        socket.send_to(b"", SocketAddrV6::new(group, 9, 0, index.unwrap_or(0)))
    };
    let mut interfaces = if_addrs::get_if_addrs().unwrap();
    interfaces.retain(|it| it.ip().is_ipv6() && !it.is_loopback() && !it.is_link_local());
    let Some(interface) = interfaces.iter().find(|it| has_multicast(it).is_ok()) else {
        return report_skip("IPv6 multicast: no interface supports it");
    };
    for group in ["[ff02::5747:1]:0", "[ff05::5747:1]:0"] {
        check_group_send(&SocketAddr::new(interface.ip(), 0).to_string(), group).unwrap();
    }
}

/// A link-local group exists separately on every link. If the local address is a wildcard, the link
/// cannot be determined.
#[test]
fn link_local_group_requires_interface() {
    let error =
        Sockets::bind(&[(A, parse_address("[::]:0"))], Some(parse_address("[ff02::5747:1]:4000")))
            .unwrap_err();
    assert_eq!(
        error.to_string(),
        "group [ff02::5747:1]:4000: a link-local multicast group needs an interface index, for \
         example [ff02::1%2]:4000"
    );
}

/// Only the kernel can distinguish a receive buffer overrun from network loss.
#[test]
#[cfg(target_os = "linux")]
fn reports_kernel_drops() {
    let mut sockets = bind_pair(V4);
    if std::fs::read_to_string("/proc/thread-self/net/udp").is_err() {
        return report_skip("kernel drops: /proc is not mounted");
    }
    rustix::net::sockopt::set_socket_recv_buffer_size(&sockets.sockets[1].udp, 4_096).unwrap();
    let b = sockets.address(B).unwrap();
    for _ in 0..100 {
        assert_eq!(sockets.send(A, b, &[0; 1_000]).unwrap(), SendOutcome::Sent);
    }
    let drops = sockets.kernel_drops();
    assert!(drops > 0);
    let dropped = usize::try_from(drops).unwrap();
    assert_eq!(receive_datagrams(&mut sockets, 100 - dropped).len(), 100 - dropped);
    assert_eq!(sockets.receive(|_| {}).unwrap(), 0);
}

#[test]
#[cfg(target_os = "linux")]
fn each_peer_can_get_its_own_send_buffer() {
    let mut sockets = bind_pair(V4);
    let own = sockets.sockets[0].address;
    let peers = [V4; 3].map(|address| UdpSocket::bind(address).unwrap());
    for peer in &peers {
        let to = peer.local_addr().unwrap();
        let sent = sockets.overflow.send(&sockets.sockets[0], to, b"out");
        assert_eq!(sent.expect("there should be a further socket").unwrap(), 3);
        assert_eq!(peer.recv_from(&mut [0; 8]).unwrap(), (3, own));
        peer.send_to(b"in", own).unwrap();
    }
    assert_eq!(receive_datagrams(&mut sockets, 3).len(), 3);
    assert!(Sockets::bind(&[(A, own)], None).is_err());
}
