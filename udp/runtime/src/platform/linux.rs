//! Linux-only optimizations and statistics. Each has a fallback in the parent module.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::sync::LazyLock;
use std::time::Duration;

use mio::Poll;
use mio::net::UdpSocket;
use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::io::Errno;
use rustix::net::sockopt::{
    Ipv4PathMtuDiscovery, Ipv6PathMtuDiscovery, set_ip_mtu_discover, set_ipv6_mtu_discover,
};
use socket2::{SockRef, Socket};

use super::optional;

/// The kernel's UDP socket tables for this thread's network namespace.
const TABLES: [&str; 2] = ["/proc/thread-self/net/udp", "/proc/thread-self/net/udp6"];

/// Maximum number of times that a socket table is read for one count.
const TABLE_READS_MAX: usize = 40;

/// Returns false if `STORMGLASS_PORTABLE` is set, which selects the portable fallbacks.
pub(super) fn is_enabled() -> bool {
    static ENABLED: LazyLock<bool> =
        LazyLock::new(|| std::env::var_os("STORMGLASS_PORTABLE").is_none());
    *ENABLED
}

/// Waits on the epoll descriptor with `ppoll`, whose timeout has nanosecond resolution.
pub(super) fn short_wait(poll: &Poll, timeout: Duration) -> io::Result<()> {
    let timeout = Timespec::try_from(timeout).map_err(io::Error::other)?;
    let epoll = PollFd::new(poll.registry(), PollFlags::IN);
    match rustix::event::poll(&mut [epoll], Some(&timeout)) {
        Ok(_) | Err(Errno::INTR) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Lowers this thread's timer slack from the default of 50 µs to 1 µs.
pub(super) fn reduce_timer_slack() {
    // A failure only makes timers less accurate.
    let _ = rustix::thread::set_current_timer_slack(NonZeroU64::new(1_000));
}

/// Disables IP fragmentation. Also limits the multicast traffic that the socket receives to the
/// groups that this socket has joined.
pub(super) fn tune_socket(socket: &Socket, address: SocketAddr) -> io::Result<()> {
    // Use `PROBE` rather than `DO`, so that a forged ICMP "fragmentation needed" message cannot
    // block a sender.
    if address.is_ipv6() {
        optional(set_ipv6_mtu_discover(socket, Ipv6PathMtuDiscovery::PROBE).map_err(Into::into))?;
        optional(socket.set_multicast_all_v6(false))
    } else {
        optional(set_ip_mtu_discover(socket, Ipv4PathMtuDiscovery::PROBE).map_err(Into::into))?;
        optional(socket.set_multicast_all_v4(false))
    }
}

/// See [`super::share_address`].
pub(super) fn share_address(socket: &Socket, main: &UdpSocket, peer: SocketAddr) -> io::Result<()> {
    // A connected socket receives only from its remote address, and nothing sends from this port.
    const DISCARD_PORT: u16 = 9;
    let mut remote = peer;
    remote.set_port(DISCARD_PORT);
    let address = main.local_addr()?;
    let main = SockRef::from(main);
    socket.set_reuse_port(true)?;
    main.set_reuse_port(true)?;
    let connected = socket.bind(&address.into()).and_then(|()| socket.connect(&remote.into()));
    // The further sockets keep the option, because the next one could not bind otherwise. A second
    // node does not set it, so it still cannot bind.
    main.set_reuse_port(false)?;
    connected
}

/// Sums the `drops` column of the kernel's socket tables over these sockets.
pub(super) fn kernel_drops<'a>(sockets: impl Iterator<Item = &'a UdpSocket>) -> u64 {
    let inodes = sockets.filter_map(|socket| Some(rustix::fs::fstat(socket).ok()?.st_ino));
    let tables = TABLES
        .iter()
        .cycle()
        .take(TABLE_READS_MAX)
        .filter_map(|path| fs::read_to_string(path).ok());
    sum_drops(tables, inodes.collect())
}

/// Reads tables until it has found every inode, and counts each inode once.
///
/// A table is not a snapshot: rows are repeated or skipped if any process opens or closes a socket
/// while it is read.
fn sum_drops(mut tables: impl Iterator<Item = String>, mut inodes: BTreeSet<u64>) -> u64 {
    let mut sum = 0;
    while !inodes.is_empty()
        && let Some(table) = tables.next()
    {
        let rows = table.lines().filter_map(parse_row).filter(|(inode, _)| inodes.remove(inode));
        sum += rows.map(|(_, drops)| drops).sum::<u64>();
    }
    sum
}

/// Parses the inode and the drop count from one row of a socket table.
fn parse_row(line: &str) -> Option<(u64, u64)> {
    let mut columns = line.split_ascii_whitespace();
    let inode = columns.nth(9)?.parse().ok()?;
    let drops = columns.nth(2)?.parse().ok()?;
    Some((inode, drops))
}

/// Returns whether this process ignores SIGHUP, which is the lowest bit of a signal mask (proc(5)).
pub(super) fn ignores_hangup() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|it| it.strip_prefix("SigIgn:"));
    mask.and_then(|it| u128::from_str_radix(it.trim(), 16).ok()).is_some_and(|it| it & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A sample table in the kernel's format. It lets the test check the column indexes without
    /// causing real drops.
    const TABLE: &str = "\
   sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode ref pointer drops
  309: 0100007F:9C41 00000000:0000 07 00000000:00001E00 00:00000000 00000000     0        0 44161 2 00000000b6f4a2d1 17
  310: 0100007F:9C42 00000000:0000 07 00000000:00000000 00:00000000 00000000     0        0 44162 2 00000000b6f4a2d2 4
  311: 0100007F:9C43 00000000:0000 07 00000000:00000000 00:00000000 00000000     0        0 44163 2 00000000b6f4a2d3 100
";

    fn sum(tables: &[&str], inodes: &[u64]) -> u64 {
        sum_drops(tables.iter().map(|it| it.to_string()), inodes.iter().copied().collect())
    }

    #[test]
    fn sums_drops_of_own_sockets() {
        assert_eq!(sum(&[TABLE], &[44161, 44162]), 21);
        assert_eq!(sum(&[TABLE], &[1]), 0);
        assert_eq!(sum(&[""], &[44161]), 0);
    }

    #[test]
    fn repeated_and_skipped_rows_count_once() {
        assert_eq!(sum(&[&TABLE.repeat(2)], &[44161, 44162]), 21);
        assert_eq!(sum(&[&TABLE.replace("44162", "1"), TABLE], &[44161, 44162]), 21);
    }
}
