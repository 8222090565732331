//! The bytes that a real run sends.
//!
//! The engine counts each message with the framing of a datagram of its own. Messages that are
//! released together share datagrams, and the size of a frame's header varies.

use std::collections::BTreeMap;

use engine::sim::{Output, SimOutcome, datagram_bytes};
use format::Scenario;
use kernel::id::NodeId;
use kernel::wire;
use udp::encryption::{self, EncryptionStats};
use udp::wire::{DATAGRAM_MAX, DATAGRAM_MIN};

/// The bytes of a frame that its packet lacks: its kind, the kind of its receivers, and the
/// incarnation.
const FRAME_BYTES: usize = 3;
/// The header and the tag of a datagram.
const ENVELOPE_BYTES: usize = DATAGRAM_MIN - 1;

/// The size of the messages of one process.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Traffic {
    /// The bytes that the engine has counted for them.
    counted: u64,
    datagrams: u64,
    /// The size of those datagrams without encryption.
    bytes: u64,
    is_encrypted: bool,
}

impl Traffic {
    /// Returns the traffic of a process with these counts of its encryption.
    pub(crate) fn with_encryption(self, stats: &EncryptionStats) -> Traffic {
        Traffic { is_encrypted: *stats != EncryptionStats::default(), ..self }
    }

    /// Adds the messages among outputs that were released together.
    pub(crate) fn add(&mut self, outputs: &[Output]) {
        let mut free_bytes: BTreeMap<(NodeId, NodeId), usize> = BTreeMap::new();
        for output in outputs {
            let Output::Sent(packet) = output else { continue };
            self.counted += datagram_bytes(packet.body.len() as u64);
            let frame = wire::size(packet) + FRAME_BYTES;
            let free = free_bytes.entry((packet.from, packet.to)).or_default();
            if frame <= *free {
                *free -= frame;
                self.bytes += frame as u64;
                continue;
            }
            // Each fragment repeats the header of the frame.
            let overhead = ENVELOPE_BYTES + frame - packet.body.len();
            let datagrams = packet.body.len().div_ceil(DATAGRAM_MAX - overhead).max(1);
            let bytes = packet.body.len() + datagrams * overhead;
            *free = datagrams * DATAGRAM_MAX - bytes;
            self.datagrams += datagrams as u64;
            self.bytes += bytes as u64;
        }
    }
}

/// Scales the counts of bytes in an outcome to the datagrams that the processes have sent.
pub(crate) fn correct_bytes(
    scenario: &Scenario,
    processes: impl Iterator<Item = Traffic>,
    outcome: &mut SimOutcome,
) {
    if scenario.links.is_tcp() || scenario.protocol.entry.info.has_own_transport {
        return;
    }
    let (mut sent, mut counted) = (0, 0);
    for traffic in processes {
        let encrypted = u64::from(traffic.is_encrypted) * traffic.datagrams;
        sent += traffic.bytes + encrypted * encryption::OVERHEAD as u64;
        counted += traffic.counted;
    }
    let snapshots =
        outcome.real_time.snapshots.iter_mut().chain(&mut outcome.real_time.idle_snapshots);
    for counters in snapshots.map(|snapshot| &mut snapshot.counters).chain([&mut outcome.counters])
    {
        let scaled = (u128::from(counters.bytes) * u128::from(sent)).checked_div(counted.into());
        counters.bytes = scaled.and_then(|bytes| bytes.try_into().ok()).unwrap_or(counters.bytes);
    }
}
