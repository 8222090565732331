//! The multicast port and its delivery guarantees.

use core::marker::PhantomData;

use kernel::prelude::*;
use macros::payload;

/// A request to broadcast a payload to all processes, including the sender: `<beb, Broadcast | m>`.
#[payload]
#[doc(alias = "Broadcast")]
#[display("Multicast {_0}")]
pub struct Multicast<P>(pub P);

/// An indication that delivers a multicast message: `<beb, Deliver | p, m>`.
#[payload]
#[display("{payload} from {origin}")]
pub struct Deliver<P> {
    /// The process that multicast the message.
    pub origin: NodeId,
    /// The content of the message.
    pub payload: P,
}

/// The port of a multicast with payload type `P` and guarantee `G`.
///
/// # Examples
///
/// ```
/// use stormglass::prelude::*;
/// use stormglass::multicast::{Deliver, Multicast, MulticastPort, Reliable};
///
/// // Node 0 multicasts 7, and every correct process delivers it.
/// let request: Req<MulticastPort<u32, Reliable>> = Multicast(7);
/// let indication: Ind<MulticastPort<u32, Reliable>> =
///     Deliver { origin: NodeId(0), payload: request.0 };
/// assert_eq!(indication.to_string(), "7 from n0");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MulticastPort<P, G>(PhantomData<fn() -> (P, G)>);

impl<P: Payload, G: Guarantee> Port for MulticastPort<P, G> {
    type Request = Multicast<P>;
    type Indication = Deliver<P>;
}

/// Best-effort multicast, CGR module 3.1: validity, no duplication, no creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BestEffort;

pub use kernel::port::Reliable;

/// Uniform reliable multicast, CGR module 3.3: if any process delivers a message, even a faulty
/// one, then all correct processes deliver it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Uniform;

/// Probabilistic multicast, CGR module 3.7: every correct process delivers each message with high
/// probability.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Probabilistic;

/// FIFO-order reliable multicast, CGR module 3.8: each sender's messages are delivered in the order
/// in which it multicast them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FifoOrder;

/// Causal-order reliable multicast, CGR module 3.9: a message is delivered only after all messages
/// that causally precede it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CausalOrder;

/// Total-order multicast, CGR module 6.1: reliable multicast in which all processes deliver
/// messages in the same order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TotalOrder;

/// Byzantine consistent multicast, CGR module 3.11: no two correct processes deliver different
/// messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Consistent;

/// Byzantine reliable multicast, CGR module 3.12: consistent multicast plus totality. If one
/// correct process delivers a message, all correct processes do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ByzantineReliable;

impl Guarantee for BestEffort {}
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
