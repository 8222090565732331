//! The API for writing protocols and property checkers.
//!
//! Start with [`node`]. [`protocol`] describes the execution model, [`port`] and [`stack`] the
//! composition of layers, and [`property`] the checkers. The kernel does not depend on the
//! simulation engine.

pub mod beside;
pub mod canonical;
pub mod disk;
#[doc(hidden)]
pub mod driver;
pub mod either;
pub mod env;
pub mod float;
pub mod histogram;
pub mod id;
pub mod interface;
pub mod interposer;
#[doc(hidden)] // For the command and the adapters.
pub mod interrupt;
pub mod invariant;
pub mod message_kinds;
pub mod nested;
pub mod node;
pub mod offering;
pub mod overlay;
mod permit;
pub mod port;
pub mod port_spec;
mod probed;
pub mod property;
pub mod protocol;
pub mod protocol_spec;
pub mod random;
pub mod receivers;
pub mod roles;
pub mod settings;
#[doc(hidden)] // For the UDP runtime.
pub mod shape;
#[doc(hidden)] // For drivers.
pub mod spelling;
pub mod stack;
#[doc(hidden)] // For drivers, and for the code that `#[payload]` generates.
pub mod structure;
pub mod summary;
pub mod test_harness;
pub mod text;
pub mod time;
pub mod wire;

/// The types and traits that most protocols need.
///
/// # Examples
///
/// ```
/// use stormglass::prelude::*;
///
/// /// Sends a greeting to all other nodes at boot.
/// #[derive(Clone, Debug, PartialEq, Eq, Hash)]
/// struct Greeter;
///
/// impl Protocol for Greeter {
///     type Offers = Silent;
///     type Needs = Net<String>;
///     type Timer = Never;
///     type Disk = ();
///
///     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
///         if let Event::Boot(_) = event {
///             fx.send(Group::Others, String::from("hello"));
///         }
///     }
/// }
/// ```
pub mod prelude {
    pub use super::beside::Beside;
    pub use super::disk::{Boot, Disk};
    pub use super::either::{Either, Never};
    pub use super::id::{MsgId, MsgIdGenerator, NodeId};
    pub use super::interposer::Interposer;
    pub use super::port::{
        Arrival, AtLeast, Authenticated, FairLoss, Fifo, Group, Guarantee, Ind, Link, Logged, Net,
        Payload, Port, Reliable, Req, Silent, Stubborn, Transmit,
    };
    pub use super::protocol::{Effect, Effects, Emit, Event, NetworkStack, Protocol};
    pub use super::protocol_spec::{
        FaultAssumptions, FaultFamily, FaultModel, FaultTolerance, Hosting, Instrumentation,
        Layers, MessageComplexity, MessageCost, ProtocolInfo, ProtocolSpec, Role, Template,
    };
    pub use super::random::Probability;
    pub use super::roles::EitherPort;
    pub use super::settings::{ErrorKind, MarkInfo, Reader};
    pub use super::stack::Stack;
    pub use super::time::{LocalTime, SimDuration};
}
