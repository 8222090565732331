//! The [`Node`] trait: a whole protocol as one type.
//!
//! A node runs as a [`Protocol`](crate::protocol::Protocol), and is described by a
//! [`ProtocolSpec`](crate::protocol_spec::ProtocolSpec). No driver knows this module.

mod below;
mod context;
mod harness;
mod invariants;
mod layer;
mod measured;
#[doc(hidden)] // For `#[defaults]`.
pub mod omitted;
mod recipients;
mod spec;
mod state;

use core::fmt::Debug;

use crate::disk::Disk;
use crate::id::NodeId;
use crate::port::{Guarantee, Ind, Payload, Port, Req};
use crate::protocol::{StateSummary, TimerId};
use crate::protocol_spec::{FaultAssumptions, HasSpec, Layers, Properties, ProtocolInfo, Role};
use crate::settings::Settings;

pub use below::Below;
pub use context::Context;
pub use harness::harness;
pub use invariants::{Cluster, Declared, Invariants, Outcome};
pub use layer::Layer;
pub use measured::Measured;
pub use recipients::Recipients;
pub use spec::Spec;
pub use state::State;

/// The state and the handlers of one node.
///
/// Put `#[defaults]` on the `impl`. It adds the associated types that you omit, and lets
/// `Registry::with` and the functions of `testing` accept the type.
///
/// A handler must be deterministic, so it reads time and randomness only from its [`Context`]. A
/// crash can come between any two of its effects.
///
/// # Examples
///
/// ```
/// use stormglass::prelude::*;
///
/// #[payload]
/// struct Ping(u32);
///
/// #[payload(Copy)]
/// struct Tick;
///
/// /// Sends three numbered pings, and remembers the highest number that it has received.
/// #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
/// struct Pinger {
///     sent: u32,
///     highest: u32,
/// }
///
/// #[defaults]
/// impl Node for Pinger {
///     const INFO: ProtocolInfo = ProtocolInfo::new("Pinger", "numbered pings");
///     type Message = Ping;
///     type Links = FairLoss;
///     type Timer = Tick;
///
///     fn start(_disk: (), cx: &Context<Self>) -> Self {
///         cx.arm(Tick, SimDuration::from_millis(100));
///         Pinger::default()
///     }
///
///     fn on_timer(&mut self, Tick: Tick, cx: &Context<Self>) {
///         self.sent += 1;
///         cx.send(Group::Others, Ping(self.sent));
///         if self.sent < 3 {
///             cx.arm(Tick, SimDuration::from_millis(100));
///         }
///     }
///
///     fn on_message(&mut self, _from: NodeId, Ping(number): Ping, _cx: &Context<Self>) {
///         self.highest = self.highest.max(number);
///     }
/// }
///
/// let registry = Registry::new().with::<Pinger>();
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` does not implement `Node`",
    note = "add `#[defaults] impl Node for {Self}`",
    note = "a stack of layers that runs on the raw network is a `NetworkStack`"
)]
pub trait Node: State + HasSpec {
    /// The name in scenarios, and the documentation.
    const INFO: ProtocolInfo;
    /// The type of the messages, with `#[payload]`.
    type Message: Payload;
    /// The guarantee that the protocol assumes of its links: `FairLoss`, `Stubborn`, `Reliable`,
    /// `Logged`, `Fifo` or `Authenticated`.
    type Links: Guarantee;
    /// The requests and outputs: a built-in port, or an [`Interface`](crate::interface::Interface).
    /// Default: none.
    type Port: Port;
    /// The type that identifies timers, with `#[payload(Copy)]`. Default: none.
    type Timer: TimerId;
    /// The stable storage, such as [`Persisted`](crate::disk::Persisted) or
    /// [`Appended`](crate::disk::Appended). Default: `()`.
    type Disk: Disk;
    /// The parameters in scenarios, and the marks, with `#[derive(Clone, Debug, Settings)]`.
    /// Default: `()`.
    type Settings: Settings + Clone + Debug + Send + Sync + 'static;
    /// The port of the [layers](Node::layers) below. Default: none.
    type Uses: Port;

    /// Creates the state from the disk, at the first start and after each crash.
    fn start(disk: Self::Disk, cx: &Context<Self>) -> Self;

    /// Handles a message.
    fn on_message(&mut self, from: NodeId, message: Self::Message, cx: &Context<Self>);

    /// Handles a request of the workload. It is required if the port has requests.
    fn on_request(&mut self, _request: Req<Self::Port>, _cx: &Context<Self>) {
        panic!("{} needs `fn on_request`", Self::INFO.name);
    }

    /// Handles a timer that has fired. It is required if there are timers.
    fn on_timer(&mut self, _timer: Self::Timer, _cx: &Context<Self>) {
        panic!("{} needs `fn on_timer`", Self::INFO.name);
    }

    /// Handles an indication of the layers below. It is required if they have indications.
    fn on_indication(&mut self, _indication: Ind<Self::Uses>, _cx: &Context<Self>) {
        panic!("{} needs `fn on_indication`", Self::INFO.name);
    }

    /// Handles a graceful departure, which the fault `Leave` causes.
    fn on_leave(&mut self, _cx: &Context<Self>) {}

    /// Describes the state for the animation in the viewer. It never affects a run.
    fn state_summary(&self) -> Option<StateSummary> {
        None
    }

    /// Builds the layers that offer [`Node::Uses`]. They share the links with this node's messages.
    fn layers(_settings: Self::Settings, _node: NodeId) -> impl Below<Self> {
        below::NoLayers
    }

    /// Returns the roles, in the order of their nodes. By default, all nodes are equal.
    fn roles(_settings: &Self::Settings) -> Vec<Role> {
        Vec::new()
    }

    /// Returns the faults that the protocol tolerates, such as
    /// `FaultTolerance::majority(nodes).into()`. By default, all nodes but one may crash, within the
    /// [limits of their roles](Role::faulty).
    fn fault_assumptions(_settings: &Self::Settings, _nodes: u32) -> FaultAssumptions {
        FaultAssumptions::default()
    }

    /// Declares predicates on the states, disks and messages of the nodes.
    fn invariants(_invariants: &mut Invariants<Self>) {}

    /// Declares properties of the requests and outputs.
    fn properties(_settings: &Self::Settings, _properties: &mut Properties<Self::Port>) {}

    /// Returns `node` and its layers as a protocol, to host it or to stack it on a link or below
    /// another protocol. Do not implement this method.
    fn protocol(settings: Self::Settings, node: NodeId) -> impl Layers<Spec<Self>> {
        Self::layers(settings.clone(), node).attach(Layer::new(settings))
    }
}
