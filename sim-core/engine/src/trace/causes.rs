//! Extracts the causal chain that led to an event.
//!
//! Each event has at most one direct cause: the event that sent the message, armed the timer or
//! issued the request. Earlier events on the same node may also have mattered, but that dependency
//! is not recorded. The chain is therefore a subset of the happens-before relation.

use super::{Trace, TraceEvent};

/// Returns the causal chain that ends at the event `id`, oldest first. The chain is empty if that
/// event was not recorded.
#[must_use]
pub fn causal_chain(trace: &Trace, id: u64) -> Vec<&TraceEvent> {
    let mut chain = Vec::new();
    let mut next = trace.get(id);
    while let Some(event) = next {
        chain.push(event);
        // A cause always has a smaller ID, so the loop terminates.
        next = trace.get(event.cause).filter(|cause| cause.id < event.id);
    }
    chain.reverse();
    chain
}
