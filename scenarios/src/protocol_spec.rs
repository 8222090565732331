//! The interface that a protocol implements to be usable in scenarios.
//!
//! A [`ProtocolSpec`] defines one protocol: its settings, its layer stack and its documentation. A [`PortSpec`] defines
//! the operations and properties of a port, and is shared by all protocols that offer that port. A
//! [`Registry`](crate::registry::Registry) holds the available protocols.

use std::fmt::Debug;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{
    Authenticated, FairLoss, Fifo, Guarantee, Link, Logged, Payload, Perfect, Req, Stubborn,
};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;

use crate::format::{
    FaultFamily, FaultTolerance, Fields, LinkGuarantee, MarkInfo, ProtocolInfo, Template, Variation,
};
use crate::port_spec::PortSpec;

/// A protocol that scenarios can use. To add one, implement this trait and add the type to a registry.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be used as a protocol in scenarios",
    label = "this type does not implement `ProtocolSpec`",
    note = "register the protocol's settings type, which has `impl ProtocolSpec for ..`; `ProtocolSpec::layers` builds the process from it"
)]
pub trait ProtocolSpec: Clone + Debug + Send + Sync + 'static {
    /// The description printed by `stormglass list protocols`.
    const INFO: ProtocolInfo;
    /// The marks that the protocol can emit.
    const MARKS: &'static [MarkInfo] = &[];
    /// The gauges that the protocol reports, such as a queue length: `Metric::gauge(name, meaning)`.
    const GAUGES: &'static [Metric] = &[];
    /// The properties that are guaranteed only in runs without message loss, late messages or crashes. When random
    /// faults are injected, these properties are not checked unless they are explicitly requested.
    const FAULT_FREE_ONLY: &'static [&'static str] = &[];
    /// The names of the [`MARKS`](Self::MARKS) that can explain a violation, such as an expired timeout or a truncated
    /// log. If the description of such a mark names a setting in backticks, a minimized scenario shows that setting.
    const WARNING_MARKS: &'static [&'static str] = &[];
    /// Whether the protocol's fault model is crash-recovery. If so, `check --chaos` restarts nodes even if they persist
    /// nothing.
    const CRASH_RECOVERY: bool = false;
    /// The port's properties that this protocol does not guarantee. They can still be asserted, but generated scenarios
    /// omit them.
    const NOT_GUARANTEED: &'static [&'static str] = &[];
    /// The template for new scenarios that use this protocol.
    const TEMPLATE: Template = Template::DEFAULT;
    /// The top-level port.
    type Port: PortSpec;
    /// The message type sent over the links.
    type Message: Payload;
    /// The minimum guarantee required of the links.
    type Links: LinkRequirement;

    /// Parses the protocol's settings. Each call on `args` declares a field with its default and description.
    fn read(args: &mut Fields<'_>) -> Self;

    /// Validates a parsed workload request against these settings and reports errors, such as an unknown name.
    fn check(&self, _operation: &Fields<'_>, _request: &Req<Self::Port>) {}

    /// Returns the round duration of a round-based protocol.
    fn round_duration(&self) -> Option<SimDuration> {
        None
    }

    /// Returns the maximum number of faulty nodes that the protocol tolerates in a cluster of the given size. Returns
    /// `None` if its guarantees do not depend on such a bound.
    fn fault_tolerance(&self, _nodes: u32) -> Option<FaultTolerance> {
        None
    }

    /// Returns the reason why the given fault family is outside the protocol's fault model. Returns `None` if the
    /// protocol does not exclude the family. `check --chaos` injects an excluded family only if the user names it
    /// explicitly.
    fn exclusion_reason(&self, _family: FaultFamily) -> Option<&'static str> {
        None
    }

    /// Returns the operations that `check --vary-settings` adds to this workload. Default: those of the port.
    fn sample_operations(&self, _workload: &[Req<Self::Port>]) -> &'static [Variation] {
        Self::Port::SAMPLE_OPERATIONS
    }

    /// Adapts the settings to links that can deliver a message more than once.
    fn expect_duplicates(&mut self) {}

    /// Returns whether `node` accepts requests. A workload entry skips the nodes that do not.
    fn accepts_requests(&self, _node: NodeId) -> bool {
        true
    }

    /// Returns the role of `node`, for protocols whose nodes have different roles.
    fn role(&self, node: NodeId) -> &'static str {
        match self.accepts_requests(node) {
            true => "client",
            false => "server",
        }
    }

    /// Returns whether an operation started at `node` has the cost stated in [`ProtocolSpec::INFO`].
    fn has_documented_cost(&self, _node: NodeId) -> bool {
        true
    }

    /// Builds the layers of `node` above the links. The scenario selects the links.
    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Self::Links>>;
}

/// A link guarantee that a protocol can require. Maps the marker type to its runtime value.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a link guarantee",
    label = "expected a link guarantee",
    note = "write `FairLoss`, `Stubborn`, `Perfect`, `Logged`, `Fifo` or `Authenticated`"
)]
pub trait LinkRequirement: Guarantee {
    /// The guarantee as a value.
    const GUARANTEE: LinkGuarantee;
}

impl LinkRequirement for FairLoss {
    const GUARANTEE: LinkGuarantee = LinkGuarantee::FairLoss;
}

impl LinkRequirement for Stubborn {
    const GUARANTEE: LinkGuarantee = LinkGuarantee::Stubborn;
}

impl LinkRequirement for Perfect {
    const GUARANTEE: LinkGuarantee = LinkGuarantee::Reliable;
}

impl LinkRequirement for Logged {
    const GUARANTEE: LinkGuarantee = LinkGuarantee::Logged;
}

impl LinkRequirement for Fifo {
    const GUARANTEE: LinkGuarantee = LinkGuarantee::Fifo;
}

impl LinkRequirement for Authenticated {
    const GUARANTEE: LinkGuarantee = LinkGuarantee::Authenticated;
}
