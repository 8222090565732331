//! Traces: the recorded events of a run, with functions to analyze and print them.
//!
//! Each [`TraceEvent`] has an ID and the ID of its cause.
//!
//! * [`text`] prints the fixed-column format used in snapshots. The other formats are in
//!   `viz::export`.
//! * [`causes`] extracts the causal chain of an event.
//! * [`clocks`] computes logical timestamps.
//! * [`first_difference()`] finds the point at which two runs diverge.
//!
//! The output is deterministic. IDs are per-run counters, times have a fixed number of decimals,
//! and payloads appear as short summaries. Nothing depends on memory addresses, hash order or
//! floating-point arithmetic.

pub mod causes;
pub mod clocks;
mod fields;
mod first_difference;
pub mod frame;
mod ids;
mod interner;
mod record;
mod recorder;
mod state_diff;
pub mod text;
mod version;

pub use fields::EventFields;
pub use first_difference::first_difference;
pub(crate) use ids::EventId;
pub use ids::FaultNumber;
pub use record::{
    DropReason, FaultName, RequestOrigin, StringId, Trace, TraceEvent, TraceEventKind, ValueInfo,
};
pub use recorder::{CountedSend, EVENTS_PER_CHUNK, Recorder, TraceSink};
pub use state_diff::StateDiff;
pub use version::{MODEL_VERSION, ModelChange, UnreadableFormat};

/// Formats a fingerprint as four groups of four hexadecimal digits.
#[must_use]
pub fn format_fingerprint(fingerprint: u64) -> String {
    let digits = format!("{fingerprint:016x}");
    format!("{}-{}-{}-{}", &digits[..4], &digits[4..8], &digits[8..12], &digits[12..])
}
