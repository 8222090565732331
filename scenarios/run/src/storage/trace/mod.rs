//! Trace files. The events of a run are streamed to disk in bounded memory, regardless of the run's
//! length.
//!
//! ```text
//! stormglass.trace/3 ⏎      format version
//! header frame              scenario name, seed, parameters and faults
//! chunk frame …             a few thousand events each, with their string table
//! footer frame              fingerprint and number of unrecorded events
//! ```
//!
//! Each frame starts with its length and two checksums ([`FrameFormat`]). Each chunk can be decoded
//! independently (`chunk.rs`), so the file of a killed run is valid up to its last complete chunk,
//! and a reader needs only one chunk in memory. The same run produces the same bytes on every
//! machine.

mod chunk;
mod read;
#[cfg(test)]
mod tests;
mod write;

use std::io;

use engine::trace::frame::FrameFormat;
use engine::trace::{FaultName, MODEL_VERSION, UnreadableFormat};
use format::Scenario;
use serde::{Deserialize, Serialize};

use crate::fault_names;

pub use read::{LoadedTrace, TraceReader};
pub use write::TraceWriter;

/// Magic prefix of every trace file. The format version follows it.
const MAGIC: &str = "stormglass.trace/";
const VERSION: u64 = 3;

/// A typical chunk needs about a fifth of the maximum length, which must also fit a header that
/// lists all faults.
const FRAMES: FrameFormat = FrameFormat { checksum: crc32fast::hash, body_max: 4 << 20 };
/// Frame kinds. The body of a frame is one kind byte, followed by the postcard-encoded payload.
const HEADER: u8 = 0;
const CHUNK: u8 = 1;
const FOOTER: u8 = 2;

/// Maximum number of events loaded into memory together. Each takes about 64 bytes.
pub const LOADED_EVENTS_MAX: usize = 10_000_000;

/// Run metadata, stored before the events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceHeader {
    /// Version of the simulation semantics.
    pub model_version: u32,
    /// Scenario and variant name.
    pub name: String,
    /// Random seed of the run.
    pub seed: u64,
    /// Parameter values, for example `n=5 k=2`.
    pub params: String,
    /// Fault names, indexed by fault number.
    pub faults: Vec<FaultName>,
}

impl TraceHeader {
    /// Creates the header for a run of `scenario`. `params` is the formatted parameter list.
    #[must_use]
    pub fn new(scenario: &Scenario, params: String) -> TraceHeader {
        TraceHeader {
            model_version: MODEL_VERSION,
            name: scenario.name.clone(),
            seed: scenario.seed,
            params,
            faults: fault_names(scenario),
        }
    }
}

/// Data that is known only at the end of the run, stored after the events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceFooter {
    /// The fingerprint of the run.
    pub fingerprint: u64,
    /// Number of events omitted because a limit was reached.
    pub unrecorded_events: u64,
}

/// An error from reading a trace file.
#[derive(Debug, thiserror::Error)]
pub enum TraceError {
    /// An I/O operation failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The file is not a trace.
    #[error("not a trace file")]
    NotATrace,
    /// The file has an unsupported format version.
    #[error(transparent)]
    Version(UnreadableFormat),
    /// The file is truncated, because the run was killed or the disk was full. The earlier chunks
    /// are valid.
    #[error(
        "the trace is truncated {} because the run did not finish (byte {offset}, chunk {})",
        if *.event == 0 { "before its first event".to_owned() } else { format!("after event {event}") },
        .chunks + 1
    )]
    Truncated {
        /// Byte offset of the incomplete frame.
        offset: u64,
        /// Number of complete chunks.
        chunks: u64,
        /// ID of the last event in those chunks, or 0 if there is none.
        event: u64,
    },
    /// The file is corrupted.
    #[error("the trace is corrupt: {reason} (byte {offset}, chunk {})", .chunks + 1)]
    Corrupted {
        /// Byte offset of the corrupted frame.
        offset: u64,
        /// Number of chunks before that frame.
        chunks: u64,
        /// Description of the corruption.
        reason: &'static str,
    },
    /// The trace has more than [`LOADED_EVENTS_MAX`] events.
    #[error(
        "cannot load more than {LOADED_EVENTS_MAX} events into memory (text and JSON Lines output \
         are streamed and have no limit)"
    )]
    TooLong,
}
