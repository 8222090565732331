//! The interface between the scenario format and the protocol registry. A protocol must provide this metadata to be
//! usable in a scenario.

use crate::engine_builder::{Experiment, MonitorConfig, RecordedObservation};
use crate::syntax::fields::Fields;
use crate::syntax::variation::Variation;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::interposer::Interposer;
use sim_core::kernel::property::{self, Metric, RunEnd, Windowing};
use sim_core::kernel::protocol_spec::{ExternalProgram, FaultFamily};
use sim_core::kernel::time::SimDuration;
use sim_core::sim::{AnyEngine, PropertyVerdict};
use std::fmt::Debug;
use std::ops::Range;

pub use sim_core::kernel::property::MetricUnit;
pub use sim_core::kernel::protocol_spec::{
    FaultModel, FaultTolerance, MessageComplexity, MessageCost, ProtocolInfo, Template,
};
pub use sim_core::kernel::settings::MarkInfo;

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

/// A protocol in the registry.
pub trait RegistryEntry: Sync {
    /// Returns the protocol's metadata.
    fn info(&self) -> &ProtocolInfo;
    /// Returns the link guarantee that the protocol requires.
    fn required_links(&self) -> LinkGuarantee;
    /// Returns the node failures that the protocol tolerates.
    fn fault_model(&self) -> FaultModel {
        FaultModel::CrashStop
    }
    /// Returns the properties that can be checked for the protocol.
    fn properties(&self) -> Vec<property::PropertyInfo>;
    /// Returns whether the protocol guarantees the named property within its fault model.
    fn guarantees(&self, _property: &str) -> bool {
        true
    }
    /// Returns the settings that a newly generated scenario uses for the protocol.
    fn template(&self) -> Template {
        Template::DEFAULT
    }
    /// Returns the metrics that are measured at the protocol's port.
    fn metrics(&self) -> Vec<Metric>;
    /// Returns the marks that the protocol can emit.
    fn marks(&self) -> &'static [MarkInfo];
    /// Parses the protocol's parameters, such as the arguments of `EagerMulticast(relay: true)`.
    fn read(&self, args: &mut Fields<'_>) -> Box<dyn ConfiguredProtocol>;
}

/// A protocol with parsed parameters. It also stores the operations of the workload.
pub trait ConfiguredProtocol: Debug + Send + Sync {
    /// Parses one workload operation, such as `Multicast("hello")`, and appends it to the protocol's list of
    /// operations. Returns false and appends nothing if the operation is unknown.
    fn read_operation(&mut self, op: &mut Fields<'_>) -> bool;
    /// Returns the names of the supported operations.
    fn operations(&self) -> &[&'static str];
    /// Returns the properties of the protocol's port.
    fn properties(&self) -> Vec<property::PropertyInfo>;
    /// Returns the names of the properties that are invariants over process states.
    fn invariants(&self) -> Vec<&'static str> {
        Vec::new()
    }
    /// Returns the names of the properties that relate several processes. A violation of such a property cannot be
    /// attributed to a single process.
    fn cross_node_properties(&self) -> &'static [&'static str] {
        &[]
    }
    /// Returns the names of the properties that a forged message would violate.
    fn authenticity_properties(&self) -> &'static [&'static str] {
        &[]
    }
    /// Returns the names of the properties whose verdict depends on the time between events.
    fn timed_properties(&self) -> &'static [&'static str] {
        &[]
    }
    /// Returns the metrics that are measured at the protocol's port, in addition to the generic metrics of every run.
    fn metrics(&self) -> Vec<Metric>;
    /// Returns the message kinds of the protocol followed by those of its links, or `None` if they are unknown.
    fn message_kinds(&self) -> Option<Vec<&'static str>> {
        None
    }
    /// Returns the maximum number of faulty nodes that the protocol tolerates in a cluster of the given size. Returns
    /// `None` if the protocol has no such bound.
    fn fault_tolerance(&self, _nodes: u32) -> Option<FaultTolerance> {
        None
    }
    /// Returns the named mark if its occurrence in a run can explain a violation. Returns `None` for other marks.
    fn warning_mark(&self, _name: &str) -> Option<&'static MarkInfo> {
        None
    }
    /// Returns the link guarantee that the protocol requires.
    fn required_links(&self) -> LinkGuarantee {
        LinkGuarantee::FairLoss
    }

    /// Returns the node failures that the protocol tolerates.
    fn fault_model(&self) -> FaultModel {
        FaultModel::CrashStop
    }
    /// Returns the reason why the given fault family is outside the protocol's fault model. Returns `None` if the
    /// protocol does not exclude the family.
    fn exclusion_reason(&self, _family: FaultFamily) -> Option<&'static str> {
        None
    }
    /// Returns the operations that a search may add to a workload.
    fn sample_operations(&self) -> &'static [Variation] {
        &[]
    }
    /// Returns the names of the properties that are guaranteed only in runs without message loss, late messages or
    /// crashes.
    fn fault_free_only(&self) -> &'static [&'static str] {
        &[]
    }
    /// Returns the duration of one round, or `None` if the protocol is not round-based.
    fn round_duration(&self) -> Option<SimDuration> {
        None
    }
    /// Returns whether the given node accepts requests. The workload skips nodes that do not.
    fn accepts_requests(&self, _node: NodeId) -> bool {
        true
    }
    /// Returns the role of the given node, such as `server`.
    fn role(&self, _node: NodeId) -> &'static str {
        "node"
    }
    /// Returns the named groups of consecutive nodes, which start at node 0 and have no gaps.
    fn node_groups(&self) -> Vec<(String, Range<u32>)> {
        Vec::new()
    }
    /// Returns the labels that a metric accepts, such as `api` in `success_ratio(api)`.
    fn metric_labels(&self, _metric: &str) -> Vec<String> {
        Vec::new()
    }
    /// Returns whether an operation that the given node starts has the message cost stated in
    /// [`ProtocolInfo::messages`].
    fn has_documented_cost(&self, _node: NodeId) -> bool {
        true
    }
    /// Returns whether the state of a node is opaque, so that its size is unknown.
    fn is_opaque(&self) -> bool {
        false
    }
    /// Returns the replacement for the operating system's entropy and clocks, if the protocol has one.
    fn interposer(&self) -> Option<&'static dyn Interposer> {
        None
    }
    /// Returns the node that no fault affects, if there is one.
    fn fault_exempt_node(&self) -> Option<NodeId> {
        None
    }
    /// Returns the program that the nodes run, if there is one.
    fn external_program(&self) -> Option<ExternalProgram> {
        None
    }
    /// Returns whether two runs with the same seed are expected to be identical.
    fn is_reproducible(&self) -> bool {
        self.external_program().is_none_or(|it| it.is_reproducible)
    }
    /// Returns whether traces show each request as the operation that issues it.
    fn displays_operations(&self) -> bool {
        false
    }
    /// Returns the text of an encoded indication, or `None` if it cannot be decoded.
    fn describe_indication(&self, _bytes: &[u8]) -> Option<String> {
        None
    }
    /// Returns the names of the marks that the protocol can emit.
    fn marks(&self) -> Vec<&'static str>;

    /// Builds a simulation engine for a cluster that runs this protocol.
    fn build_engine<'s>(&self, experiment: Experiment) -> Box<AnyEngine<'s>>;
    /// Checks the observations from a finished run. Returns a verdict for each property, followed by one for each
    /// metric.
    fn check(
        &self,
        watched: &MonitorConfig,
        observations: &[RecordedObservation],
        end: &RunEnd,
    ) -> Vec<PropertyVerdict>;
}

/// A configured protocol paired with its registry entry.
pub(super) type ProtocolWithEntry<'e> = (&'e dyn RegistryEntry, Box<dyn ConfiguredProtocol>);
