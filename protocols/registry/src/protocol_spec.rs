//! The requirements for a protocol to be usable in scenarios.
//!
//! A [`ProtocolSpec`] defines one protocol: its settings, its layer stack and its documentation. A
//! [`PortSpec`] defines the operations and properties of a port, and is shared by all protocols
//! that offer that port. A [`Registry`](crate::Registry) holds the available protocols.

use kernel::port::{Authenticated, FairLoss, Fifo, Guarantee, Logged, Reliable, Stubborn};
use kernel::port_spec::PortSpec;
use kernel::protocol_spec::ProtocolSpec;

/// A [`ProtocolSpec`] whose port and links scenarios support.
pub(crate) trait RunnableSpec: ProtocolSpec<Port: PortSpec, Links: LinkRequirement> {}

impl<R: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>> RunnableSpec for R {}

/// A guarantee that links provide or that a protocol requires. The numbers in parentheses are
/// module numbers in the textbook by Cachin, Guerraoui and Rodrigues (CGR).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkGuarantee {
    /// Messages may be lost, duplicated and reordered (2.1).
    FairLoss,
    /// A message that is sent once is delivered infinitely often (2.2).
    Stubborn,
    /// Messages are neither lost nor duplicated (2.3, reliable links).
    Reliable,
    /// Reliable even if the receiver crashes and recovers (2.4).
    Logged,
    /// Reliable, with delivery in send order (2.11).
    Fifo,
    /// Reliable, and the sender cannot be forged (2.5).
    Authenticated,
}

impl LinkGuarantee {
    /// All link guarantees.
    pub const ALL: [LinkGuarantee; 6] = [
        LinkGuarantee::FairLoss,
        LinkGuarantee::Stubborn,
        LinkGuarantee::Reliable,
        LinkGuarantee::Logged,
        LinkGuarantee::Fifo,
        LinkGuarantee::Authenticated,
    ];

    /// Returns the name that scenario files use for links with this guarantee.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            LinkGuarantee::FairLoss => "FairLoss",
            LinkGuarantee::Stubborn => "Stubborn",
            LinkGuarantee::Reliable => "Reliable",
            LinkGuarantee::Logged => "Logged",
            LinkGuarantee::Fifo => "Fifo",
            LinkGuarantee::Authenticated => "Authenticated",
        }
    }

    /// Returns whether this guarantee implies `other`.
    #[must_use]
    pub fn implies(self, other: LinkGuarantee) -> bool {
        let is_reliable = matches!(
            self,
            LinkGuarantee::Logged | LinkGuarantee::Fifo | LinkGuarantee::Authenticated
        );
        self == other
            || other == LinkGuarantee::FairLoss
            || other == LinkGuarantee::Reliable && is_reliable
    }
}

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
