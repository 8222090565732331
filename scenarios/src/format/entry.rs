//! The descriptions of link guarantees and metrics.

use kernel::property::Windowing;

pub use crate::registry::{ConfiguredProtocol, RegistryEntry};
pub use kernel::property::MetricUnit;
pub use kernel::protocol_spec::{
    FaultModel, FaultTolerance, MessageComplexity, MessageCost, ProtocolInfo, Template,
};
pub use kernel::settings::MarkInfo;

/// A guarantee that links provide or that a protocol requires. The numbers in parentheses are module numbers in the
/// textbook by Cachin, Guerraoui and Rodrigues (CGR).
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

/// Metadata for a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetricInfo {
    /// The name used in assertions.
    pub name: &'static str,
    /// The unit of the metric's values.
    pub unit: MetricUnit,
    /// Whether the metric is a scalar, a distribution or a gauge.
    pub kind: MetricKind,
    /// How the metric is evaluated when an assertion restricts it to a time window.
    pub windowing: Windowing,
    /// Whether the metric is a sum over messages that assertions can filter by kind, as in `messages(Ack)`.
    pub is_filterable_by_kind: bool,
    /// A short description of the metric.
    pub description: &'static str,
}

/// The kind of data that a run produces for a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// A single value per run.
    Scalar,
    /// Many samples per run. Assertions must apply a statistic, as in `p99(delivery_latency)`.
    Distribution,
    /// A value that changes over time. Assertions must apply `min`, `mean` or `max`.
    Gauge,
}
