//! The bytes that a real run sends.
//!
//! The engine counts each message with the framing of a datagram of its own. Messages that are
//! released together share datagrams, and the size of a frame's header varies.

use std::collections::BTreeMap;

use engine::sim::{Output, SimOutcome, datagram_bytes};
use format::Scenario;
use kernel::id::NodeId;
use kernel::wire;
use udp::encryption;
use udp::wire::{DATAGRAM_MAX, DATAGRAM_MIN};

use crate::recordings::RecordingFile;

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
}

impl Traffic {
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
    recordings: &[RecordingFile],
    outcome: &mut SimOutcome,
) {
    if scenario.links.is_tcp() || scenario.protocol.entry.info.has_own_transport {
        return;
    }
    let sent = |recording: &RecordingFile| {
        let Traffic { datagrams, bytes, .. } = recording.summary.traffic;
        let is_encrypted = recording.summary.stats.encryption != Default::default();
        bytes + u64::from(is_encrypted) * datagrams * encryption::OVERHEAD as u64
    };
    let sent: u64 = recordings.iter().map(sent).sum();
    let counted: u64 = recordings.iter().map(|recording| recording.summary.traffic.counted).sum();
    let snapshots =
        outcome.real_time.snapshots.iter_mut().chain(&mut outcome.real_time.idle_snapshots);
    for counters in snapshots.map(|snapshot| &mut snapshot.counters).chain([&mut outcome.counters])
    {
        let scaled = (u128::from(counters.bytes) * u128::from(sent)).checked_div(counted.into());
        counters.bytes = scaled.and_then(|bytes| bytes.try_into().ok()).unwrap_or(counters.bytes);
    }
}
