//! Assigns a distinct range of event and message numbers to each node and incarnation.

use std::io;

use kernel::id::NodeId;

/// Bit offset of the node id in an event number.
const NODE_SHIFT: u32 = 46;
/// Bit offset of the incarnation in an event number. Incarnation numbers advance every quarter
/// second, and no node executes 2^18 events in that time. A new incarnation therefore starts above
/// all event numbers that the previous one used.
const INCARNATION_SHIFT: u32 = 18;

/// Returns the first event and message number of an incarnation, so that numbers differ between
/// nodes and incarnations. The numbers wrap around after two years.
///
/// # Errors
/// Fails if the node id is 2^18 or greater.
pub fn first_event_number(node: NodeId, incarnation: u32) -> io::Result<u64> {
    if node.0 >> (u64::BITS - NODE_SHIFT) > 0 {
        let text = format!("{node}: event numbers are exhausted");
        return Err(io::Error::other(text));
    }
    let wrapped = incarnation % (1 << (NODE_SHIFT - INCARNATION_SHIFT));
    Ok((u64::from(node.0) << NODE_SHIFT) + (u64::from(wrapped) << INCARNATION_SHIFT))
}
