//! The history of a Python object, as a linked list of steps.

use std::sync::{Arc, OnceLock};

/// One call of a handler, and the state after it.
pub struct Step {
    pub id: u64,
    /// The number of earlier steps.
    pub depth: u32,
    /// The previous step, unless this is the first one or the history is too long.
    pub previous: Option<Arc<Step>>,
    /// The encoded event, clocks and random choices.
    pub input: Vec<u8>,
    pub effects_hash: u64,
    /// A hash of the inputs that have influenced this step or an earlier one.
    pub history_hash: u64,
    /// Whether another object can reach this step through the cache.
    pub is_cached: bool,
    /// The lines that the handler printed.
    pub log: Vec<String>,
    /// Whether the handler read the wall clock and the monotonic clock.
    pub reads: [bool; 2],
    pub attributes: OnceLock<String>,
    pub summary: OnceLock<String>,
}
