//! The requirements for a protocol to be usable in scenarios.
//!
//! A [`ProtocolSpec`] defines one protocol: its settings, its layer stack and its documentation. A [`PortSpec`] defines
//! the operations and properties of a port, and is shared by all protocols that offer that port. A
//! [`Registry`](crate::registry::Registry) holds the available protocols.

use kernel::port::{Authenticated, FairLoss, Fifo, Guarantee, Logged, Reliable, Stubborn};
pub use kernel::protocol_spec::ProtocolSpec;

use kernel::port_spec::PortSpec;

use crate::format::LinkGuarantee;

/// A [`ProtocolSpec`] whose port and links scenarios support.
pub(crate) trait RunnableSpec: ProtocolSpec<Port: PortSpec, Links: LinkRequirement> {}

impl<R: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>> RunnableSpec for R {}

/// A link guarantee that a protocol can require. Maps the marker type to its runtime value.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a link guarantee",
    label = "expected a link guarantee",
    note = "write `FairLoss`, `Stubborn`, `Reliable`, `Logged`, `Fifo` or `Authenticated`"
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

impl LinkRequirement for Reliable {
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
