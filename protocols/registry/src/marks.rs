//! Protocol-independent marks, emitted by links, routing, Byzantine nodes and file storage.

use kernel::driver::Twin;
use kernel::settings::MarkInfo;
pub use links::{LONG_TIMEOUT, SHORT_TIMEOUT_MAX, TIMEOUT_MAX};

/// The mark of a restart at which writes that were not synced turn out to be lost or torn.
pub const UNSYNCED_WRITES_LOST: &str = "unsynced_writes_lost";

/// Returns the marks that can occur with any protocol.
pub fn common() -> impl Iterator<Item = &'static MarkInfo> + Clone {
    LINKS.iter().chain(FAULTS)
}

/// The marks of the link and routing layers.
pub const LINKS: &[MarkInfo] = &[
    mark("link_retransmitted", "a link retransmitted a message"),
    mark(LONG_TIMEOUT, "slow round trips raised the timeout of a link above 500ms"),
    mark("link_duplicate_dropped", "a link received a duplicate of a delivered message"),
    mark(
        "link_retries_exhausted",
        "a link reached its retransmission limit without an acknowledgment",
    ),
    mark(
        "link_backlog_full",
        "a link dropped a message because its retransmission buffer was full",
    ),
    mark("link_message_too_large", "a reliable link dropped a message that exceeds 32MiB"),
    mark("link_above_window", "a link received a message beyond its receive window"),
    mark("link_stale_incarnation", "a link received a message from or for an earlier incarnation"),
    mark("link_wrong_frame_type", "a link received a frame from a different type of link"),
    mark(
        "link_redelivered",
        "a logged link redelivered its last logged message to a recovered node",
    ),
    mark("fifo_held", "a message arrived out of order and was buffered"),
    mark(
        "fifo_other_stream",
        "a message was from or for an earlier incarnation, so its sequence number is stale",
    ),
    mark("fifo_above_window", "a message arrived too far out of order and was dropped"),
    mark("tcp_retransmitted", "TCP retransmitted a segment"),
    mark(
        "tcp_out_of_order",
        "a TCP segment arrived after a gap, which blocks delivery until it is filled",
    ),
    mark("tcp_zero_window", "a TCP sender stopped because the receive window was full"),
    mark(
        "tcp_congestion",
        "a loss slowed a TCP sender; the model is Reno, and CUBIC or BBR would recover faster on a \
         long, fast path",
    ),
    mark(
        "tcp_window_limited",
        "the fixed `window` may have limited a TCP transfer; Linux would grow its buffers to \
         several MiB",
    ),
    mark("tcp_reset", "a TCP connection was reset by its peer"),
    mark("tcp_refused", "a TCP connection was refused"),
    mark("tcp_timed_out", "a TCP connection timed out, and its unacknowledged messages were lost"),
    mark("tcp_ports_exhausted", "a TCP connection failed because no ephemeral port was free"),
    mark(
        "tcp_backlog_full",
        "a TCP handshake segment was dropped because the accept queue was full",
    ),
    mark("forgery_rejected", "a message failed authentication"),
    mark("no_key", "an authenticated link dropped a message because it has no key for the peer"),
    mark("flood_higher_ttl", "a flooded message arrived again with a higher TTL"),
    mark(
        "flood_ttl_expired",
        "a flooded message arrived with a TTL of 0, which no correct node sends",
    ),
    mark("routing_mode_mismatch", "a frame arrived that uses a different routing mode"),
];

/// The marks that faults emit.
const FAULTS: &[MarkInfo] = &[
    mark("byzantine_silent", "a Byzantine node withheld a message"),
    mark("byzantine_equivocated", "a Byzantine node equivocated"),
    mark("byzantine_mutated", "a Byzantine node tampered with a message"),
    mark("byzantine_replayed", "a Byzantine node replayed a message"),
    mark("byzantine_flooded", "a Byzantine node sent excess copies of a message"),
    mark(Twin::First.mark(), "the first copy of a Byzantine node took a step"),
    mark(Twin::Second.mark(), "the second copy of a Byzantine node took a step"),
    mark(UNSYNCED_WRITES_LOST, "a crash lost or tore file writes that were not synced"),
];

/// The marks at which a link has given up on a message or discarded it, so that it may break its
/// guarantee.
pub const LINK_FAILURES: [&str; 11] = [
    "link_message_too_large",
    "link_retries_exhausted",
    "link_backlog_full",
    "link_stale_incarnation",
    "link_redelivered",
    "fifo_other_stream",
    "tcp_reset",
    "tcp_refused",
    "tcp_timed_out",
    "tcp_ports_exhausted",
    "no_key",
];

const fn mark(name: &'static str, description: &'static str) -> MarkInfo {
    MarkInfo { name, description }
}
