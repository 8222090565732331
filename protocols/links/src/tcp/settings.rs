//! The settings and marks of TCP.

use kernel::prelude::*;
use macros::payload;

/// The smallest window, in bytes. A window must hold two full segments, or every ack would be
/// delayed.
pub(super) const MIN_WINDOW: u64 = 4096;
/// The sizes between which a buffer without a stated size grows, in bytes.
const INITIAL_WINDOW: u64 = 64 << 10;
pub(super) const MAX_WINDOW: u64 = 4 << 20;

/// The version of the TLS handshake that follows the TCP handshake.
#[payload(Copy)]
#[derive(derive_more::Display, macros::Settings)]
#[settings(example = "links: Tcp(tls: ..)")]
pub enum Tls {
    /// No TLS.
    Off,
    /// TLS 1.3, which adds one round trip.
    Tls13,
    /// TLS 1.2, which adds two round trips.
    Tls12,
}

impl Tls {
    /// Returns the number of round trips that the handshake takes.
    pub(super) const fn round_trips(self) -> u64 {
        match self {
            Tls::Off => 0,
            Tls::Tls13 => 1,
            Tls::Tls12 => 2,
        }
    }
}

/// The settings of one node's TCP endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(validate = TcpSettings::validate)]
#[marks(
    tcp_retransmitted = "TCP retransmitted a segment",
    tcp_out_of_order = "a TCP segment arrived after a gap, which blocks delivery until it is \
        filled",
    tcp_zero_window = "a TCP sender stopped because the receive window was full",
    tcp_reset = "a TCP connection was reset by its peer",
    tcp_refused = "a TCP connection was refused",
    tcp_timed_out = "a TCP connection reached its user timeout",
    tcp_ports_exhausted = "a TCP connection failed because no ephemeral port was free",
    tcp_backlog_full = "a TCP handshake segment was dropped because the accept queue was full"
)]
pub struct TcpSettings {
    /// TLS handshake that this node requires after it accepts a connection.
    #[setting(default = Off)]
    pub tls: Tls,
    /// Send small writes immediately (`TCP_NODELAY`). If false, Nagle's algorithm delays and
    /// combines them.
    #[setting(default = true)]
    pub nodelay: bool,
    /// Maximum time that an acknowledgment waits for data to piggyback on.
    #[setting(default = "40ms")]
    pub delayed_ack: SimDuration,
    /// Fixed size of the receive buffer and of the send buffer of each connection. Minimum: 4KiB.
    /// Default: they grow from 64KiB to 4MiB as needed, as in Linux.
    #[setting(size)]
    pub window: Option<u64>,
    /// Capacity of the accept queue. Handshake segments are dropped while it is full.
    #[setting(default = 128, range = 1..=1_000_000)]
    pub backlog: u32,
    /// Maximum number of accepted connections. Further connections wait in the accept queue.
    /// Default: unlimited.
    #[setting(range = 1..=1_000_000)]
    pub max_connections: Option<u32>,
    /// Time without data after which an accepted connection is idle and can be closed. Default:
    /// never.
    #[setting(positive)]
    pub idle_timeout: Option<SimDuration>,
    /// Number of ephemeral ports per destination.
    #[setting(default = 28232, range = 1..=65_535)]
    pub ports: u32,
    /// Time for which a client holds the port of a connection that it closed first (`TIME_WAIT`).
    #[setting(default = "60s")]
    pub time_wait: SimDuration,
    /// Time after which an unacknowledged SYN or unacknowledged data fails the connection. Default:
    /// 127s and 924.6s, as in Linux.
    #[setting(positive)]
    pub user_timeout: Option<SimDuration>,
}

impl TcpSettings {
    /// The settings of a scenario that specifies none.
    pub const DEFAULT: TcpSettings = TcpSettings {
        tls: Tls::Off,
        nodelay: true,
        delayed_ack: SimDuration::from_millis(40),
        window: None,
        backlog: 128,
        max_connections: None,
        idle_timeout: None,
        ports: 28_232,
        time_wait: SimDuration::from_secs(60),
        user_timeout: None,
    };

    /// Returns the size of the buffers of a new connection, in bytes.
    #[must_use]
    pub fn initial_window(&self) -> u64 {
        self.window.unwrap_or(INITIAL_WINDOW)
    }

    /// Returns whether no timeout or limit can end or starve a connection between two live nodes,
    /// except during an outage of several minutes.
    #[must_use]
    pub const fn keeps_connections(&self) -> bool {
        self.idle_timeout.is_none() && self.user_timeout.is_none() && self.max_connections.is_none()
    }

    fn validate(&mut self, reader: &dyn Reader) {
        if self.initial_window() < MIN_WINDOW {
            let title = "`window` must be at least 4KiB";
            reader.error(ErrorKind::OutOfRange, "window", title, "too small");
        }
    }
}
