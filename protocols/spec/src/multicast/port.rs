//! The multicast port and its delivery guarantees.

use core::marker::PhantomData;

use macros::payload;
use sim_core::kernel::prelude::*;

/// A request to broadcast a payload to all processes, including the sender: `<beb, Broadcast | m>`.
#[payload]
#[display("Multicast {_0}")]
pub struct Broadcast<P>(pub P);

/// An indication that delivers a broadcast message: `<beb, Deliver | p, m>`.
#[payload]
#[display("{payload} from {origin}")]
pub struct Deliver<P> {
    /// The process that broadcast the message.
    pub origin: NodeId,
    /// The content of the message.
    pub payload: P,
}

/// The port of a multicast with payload type `P` and guarantee `G`.
///
/// # Examples
///
/// ```
/// use spec::multicast::{Broadcast, Deliver, Multicast, Reliable};
/// use sim_core::kernel::prelude::*;
///
/// // Node 0 broadcasts 7, and every correct process delivers it.
/// let request: Req<Multicast<u32, Reliable>> = Broadcast(7);
/// let indication: Ind<Multicast<u32, Reliable>> = Deliver { origin: NodeId(0), payload: request.0 };
/// assert_eq!(indication.to_string(), "7 from n0");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Multicast<P, G>(PhantomData<fn() -> (P, G)>);

impl<P: Payload, G: Guarantee> Port for Multicast<P, G> {
    type Request = Broadcast<P>;
    type Indication = Deliver<P>;
}

/// Best-effort broadcast, CGR module 3.1: validity, no duplication, no creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BestEffort;

/// Reliable broadcast, CGR module 3.2: all correct processes deliver the same set of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Reliable;

/// Uniform reliable broadcast, CGR module 3.3: if any process delivers a message, even a faulty one, then all correct
/// processes deliver it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Uniform;

/// Probabilistic broadcast, CGR module 3.7: every correct process delivers each message with high probability.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Probabilistic;

/// FIFO-order reliable broadcast, CGR module 3.8: each sender's messages are delivered in the order in which it
/// broadcast them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FifoOrder;

/// Causal-order reliable broadcast, CGR module 3.9: a message is delivered only after all messages that causally
/// precede it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CausalOrder;

/// Total-order broadcast, CGR module 6.1: reliable broadcast in which all processes deliver messages in the same order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TotalOrder;

/// Byzantine consistent broadcast, CGR module 3.11: no two correct processes deliver different messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Consistent;

/// Byzantine reliable broadcast, CGR module 3.12: consistent broadcast plus totality. If one correct process delivers a
/// message, all correct processes do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ByzantineReliable;

impl Guarantee for BestEffort {}
impl Guarantee for Reliable {}
impl Guarantee for Uniform {}
impl Guarantee for Probabilistic {}
impl Guarantee for FifoOrder {}
impl Guarantee for CausalOrder {}
impl Guarantee for TotalOrder {}
impl Guarantee for Consistent {}
impl Guarantee for ByzantineReliable {}

impl AtLeast<BestEffort> for Reliable {}
impl AtLeast<BestEffort> for Uniform {}
impl AtLeast<BestEffort> for FifoOrder {}
impl AtLeast<BestEffort> for CausalOrder {}
impl AtLeast<BestEffort> for TotalOrder {}
impl AtLeast<Reliable> for Uniform {}
impl AtLeast<Reliable> for FifoOrder {}
impl AtLeast<Reliable> for CausalOrder {}
impl AtLeast<Reliable> for TotalOrder {}
impl AtLeast<FifoOrder> for CausalOrder {}
impl AtLeast<Consistent> for ByzantineReliable {}
