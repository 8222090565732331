//! Ports: the typed interfaces between protocol layers.
//!
//! Cachin, Guerraoui and Rodrigues (CGR) specify each abstraction by its *requests* (inputs from
//! the layer above) and its *indications* (outputs to the layer above). A [`Port`] is that pair of
//! types. Each layer offers one port to the layer above and needs one port from the layer below.
//! Two layers can be stacked if the lower layer offers the port that the upper layer needs.
//!
//! # Examples
//!
//! ```
//! use stormglass::kernel::port::{Ind, Port, Req};
//!
//! /// Consensus on an integer: a request proposes a value, and an indication reports the decision.
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct IntegerConsensus;
//!
//! impl Port for IntegerConsensus {
//!     type Request = u64;
//!     type Indication = u64;
//! }
//!
//! let proposal: Req<IntegerConsensus> = 7;
//! let decision: Ind<IntegerConsensus> = proposal;
//! assert_eq!(decision, 7);
//! ```

use core::fmt::{Debug, Display};
use core::hash::Hash;
use core::marker::PhantomData;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::either::Never;
use super::id::NodeId;

/// A value that can pass through a port: a request, an indication or a message.
///
/// This trait is implemented for every type that meets its bounds:
///
/// * `Display` gives the short, human-readable summary shown in traces, which is truncated to 60
///   characters.
/// * `Serialize` defines the fingerprint and the wire bytes. Its output must depend only on the
///   value.
/// * `DeserializeOwned` decodes the value from the network or from a recording.
/// * `Ord` rules out `f64`. Use [`Float`](crate::float::Float) instead.
#[diagnostic::on_unimplemented(
    message = "`{Self}` does not implement `Payload`, so it cannot pass through a port",
    label = "not a payload",
    note = "add `#[payload]` to the type definition"
)]
pub trait Payload:
    Clone + Ord + Hash + Debug + Display + Serialize + DeserializeOwned + 'static
{
}

#[diagnostic::do_not_recommend] // Report the missing `Payload` rather than each of its supertraits.
impl<T: Clone + Ord + Hash + Debug + Display + Serialize + DeserializeOwned + 'static> Payload
    for T
{
}

/// The interface of an abstraction: its request and indication types.
#[diagnostic::on_unimplemented(
    message = "`{Self}` does not implement `Port`",
    label = "not a port",
    note = "a port defines request and indication types: `impl Port for {Self} {{ type Request = \
        ..; type Indication = ..; }}`"
)]
pub trait Port: Clone + Eq + Hash + Debug + 'static {
    /// An input from the layer above, such as `<beb, Broadcast | m>`.
    type Request: Payload;
    /// An output to the layer above, such as `<beb, Deliver | p, m>`.
    type Indication: Payload;
}

/// The request type of the port `P`.
pub type Req<P> = <P as Port>::Request;
/// The indication type of the port `P`.
pub type Ind<P> = <P as Port>::Indication;

/// The destination of a message. Sending to a group is a single effect, so the driver can share one
/// message body among all receivers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Group {
    /// A single node, which may be the sender.
    One(NodeId),
    /// All nodes, including the sender (Π in the literature).
    All,
    /// All nodes except the sender.
    Others,
    /// The sender's neighbors in the overlay.
    Neighbors,
    /// The sender's neighbors except the given one. Flooding uses this to avoid sending a message
    /// back to the previous hop.
    NeighborsExcept(NodeId),
}

impl From<NodeId> for Group {
    fn from(node: NodeId) -> Group {
        Group::One(node)
    }
}

/// A link request to send a message to a node or a group: `<pl, Send | q, m>`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Transmit<M> {
    /// The receivers.
    pub to: Group,
    /// The message to send.
    pub msg: M,
}

impl<M> Transmit<M> {
    /// Transforms the message and keeps the receivers.
    #[inline]
    pub fn map<N>(self, to: impl FnOnce(M) -> N) -> Transmit<N> {
        let msg = to(self.msg);
        Transmit { to: self.to, msg }
    }
}

impl<M: Display> Display for Transmit<M> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self.to {
            Group::One(to) => write!(f, "{} to {to}", self.msg),
            Group::All => write!(f, "{} to all", self.msg),
            Group::Others => write!(f, "{} to the others", self.msg),
            Group::Neighbors => write!(f, "{} to the neighbors", self.msg),
            Group::NeighborsExcept(excluded) => {
                write!(f, "{} to the neighbors except {excluded}", self.msg)
            }
        }
    }
}

/// A link indication that delivers a message: `<pl, Deliver | p, m>`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Arrival<M> {
    /// The sender.
    pub from: NodeId,
    /// The delivered message.
    pub msg: M,
}

impl<M> Arrival<M> {
    /// Transforms the message and keeps the sender.
    #[inline]
    pub fn map<N>(self, to: impl FnOnce(M) -> N) -> Arrival<N> {
        let msg = to(self.msg);
        Arrival { from: self.from, msg }
    }

    /// Transforms the message and keeps the sender. Returns `None` if the closure returns `None`.
    #[inline]
    pub fn filter_map<N>(self, to: impl FnOnce(M) -> Option<N>) -> Option<Arrival<N>> {
        let msg = to(self.msg)?;
        Some(Arrival { from: self.from, msg })
    }
}

impl<M: Display> Display for Arrival<M> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "{} from {}", self.msg, self.from)
    }
}

/// The port of a point-to-point link that carries messages of type `M` with the guarantee `Q` (CGR
/// §2.4).
pub struct Link<M, Q>(PhantomData<fn() -> (M, Q)>);

/// Implements the supertraits of [`Port`] for a marker with two type parameters. A derive would add
/// bounds on the parameters, and the compiler would then not suggest `#[payload]` for them.
macro_rules! impl_marker_traits {
    ($port:ident) => {
        impl<A, B> Clone for $port<A, B> {
            fn clone(&self) -> Self {
                $port(PhantomData)
            }
        }

        impl<A, B> core::fmt::Debug for $port<A, B> {
            fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
                f.write_str(stringify!($port))
            }
        }

        impl<A, B> PartialEq for $port<A, B> {
            fn eq(&self, _: &Self) -> bool {
                true
            }
        }

        impl<A, B> Eq for $port<A, B> {}

        impl<A, B> core::hash::Hash for $port<A, B> {
            fn hash<H: core::hash::Hasher>(&self, _: &mut H) {}
        }
    };
}
pub(crate) use impl_marker_traits;

impl_marker_traits!(Link);

impl<M: Payload, Q: Guarantee> Port for Link<M, Q> {
    type Request = Transmit<M>;
    type Indication = Arrival<M>;
}

/// The raw network that every driver provides. It may lose, duplicate, delay and reorder messages.
pub type Net<W> = Link<W, FairLoss>;

/// A marker type for the set of properties that an abstraction guarantees.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a guarantee",
    note = "links are `FairLoss`, `Stubborn`, `Reliable`, `Logged`, `Fifo` or `Authenticated`"
)]
pub trait Guarantee: Clone + Eq + Hash + Debug + 'static {}

/// Fair-loss links (CGR module 2.1). A message that is sent infinitely often is delivered
/// infinitely often. Messages are duplicated only finitely often and are never created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FairLoss;

/// Stubborn links (CGR module 2.2). A message that is sent once is delivered infinitely often.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Stubborn;

/// Reliable delivery.
///
/// A reliable link delivers every message between correct processes exactly once. CGR call it a
/// perfect link (module 2.3). In a reliable multicast, all correct processes deliver the same set
/// of messages (module 3.2).
#[doc(alias = "Perfect")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Reliable;

/// Logged reliable links (CGR module 2.4). Each message is persisted before delivery, so it is
/// delivered even if the receiver crashes and recovers. Each restart replays the last delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Logged;

/// FIFO reliable links (CGR algorithm 2.11). Messages from each sender are delivered in the order
/// in which they were sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Fifo;

/// Authenticated reliable links (CGR module 2.5). No process can forge a message from a correct
/// process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Authenticated;

impl Guarantee for FairLoss {}
impl Guarantee for Stubborn {}
impl Guarantee for Reliable {}
impl Guarantee for Logged {}
impl Guarantee for Fifo {}
impl Guarantee for Authenticated {}

/// A guarantee that implies the guarantee `G`.
///
/// A layer that works over any reliable link uses the bound `Q: AtLeast<Reliable>`. Stacking it on
/// a weaker link is a compile error.
#[diagnostic::on_unimplemented(
    message = "this layer needs `{G}` links, but it runs on `{Self}` links",
    label = "the links are too weak",
    note = "write `type Links = {G}`"
)]
pub trait AtLeast<G: Guarantee>: Guarantee {}

impl<G: Guarantee> AtLeast<G> for G {}
impl AtLeast<FairLoss> for Stubborn {}
impl AtLeast<FairLoss> for Reliable {}
impl AtLeast<FairLoss> for Logged {}
impl AtLeast<FairLoss> for Fifo {}
impl AtLeast<FairLoss> for Authenticated {}
impl AtLeast<Reliable> for Logged {}
impl AtLeast<Reliable> for Fifo {}
impl AtLeast<Reliable> for Authenticated {}

/// A port without requests or indications, for protocols that start on their own and report
/// nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Silent;

impl Port for Silent {
    type Request = Never;
    type Indication = Never;
}
