//! The registry of protocols and built-in scenarios.

use std::marker::PhantomData;
use std::ops::Range;

use serde::Deserialize;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::interposer::Interposer;
use sim_core::kernel::invariant::Invariant;
use sim_core::kernel::message_kinds::message_kinds;
use sim_core::kernel::port::{Ind, Req};
use sim_core::kernel::property::{Metric, PropertyInfo as PropertyAbout, RunEnd};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::protocol_spec::ExternalProgram;
use sim_core::kernel::time::SimDuration;
use sim_core::kernel::wire;
use sim_core::sim::{AnyEngine, PropertyVerdict};
use spec::link::{AnyFrame, Hop};

use crate::engine_builder::{Experiment, MonitorConfig, RecordedObservation, assemble_engine};
use crate::format::{
    ConfiguredProtocol, FaultFamily, FaultModel, FaultTolerance, Fields, LinkGuarantee, MarkInfo,
    MetricInfo, ProtocolInfo, RegistryEntry, Template, Variation,
};
use crate::library::LibraryFile;
use crate::port_spec::{PortSpec, property_specs};
use crate::protocol_spec::{LinkRequirement, ProtocolSpec, RunnableSpec};
use crate::{marks, metrics};

/// The protocols that scenarios can use.
///
/// ```ignore
/// Registry::new().with::<Flood>().with::<Echo>().and(builtin_registry())
/// ```
#[derive(Clone, Default)]
pub struct Registry {
    entries: Vec<&'static dyn RegistryEntry>,
    library: Vec<LibraryFile>,
    /// Whether a scenario from a bundle may start an external program. False by default.
    pub allows_bundled_programs: bool,
}

impl Registry {
    /// Creates an empty registry.
    #[must_use]
    pub const fn new() -> Registry {
        Registry {
            entries: Vec::new(),
            library: Vec::new(),
            allows_bundled_programs: false,
        }
    }

    /// Adds the protocol `R`.
    ///
    /// # Panics
    /// Panics if a port metric has the same name as a common metric, or if two properties have the same name.
    #[must_use]
    pub fn with<R: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>>(mut self) -> Registry {
        let entry = &SpecEntry::<R>(PhantomData);
        assert_unambiguous(entry);
        self.entries.push(entry);
        self
    }

    /// Adds the protocols and scenarios of `others`. If names conflict, the existing entry takes precedence.
    #[must_use]
    pub fn and(mut self, others: &Registry) -> Registry {
        self.entries.extend(&others.entries);
        self.library.extend(&others.library);
        self
    }

    /// Adds built-in scenarios, which can be run by name.
    #[must_use]
    pub fn with_library(mut self, files: &[LibraryFile]) -> Registry {
        self.library.extend(files);
        self
    }

    /// Returns the built-in scenarios and the graphs that they reference.
    #[must_use]
    pub fn library(&self) -> &[LibraryFile] {
        &self.library
    }

    /// Returns the protocols, for the scenario parser.
    #[must_use]
    pub fn entries(&self) -> &[&'static dyn RegistryEntry] {
        &self.entries
    }

    /// Returns the metrics of all registered protocols. A name that two ports define differently appears twice.
    #[must_use]
    pub fn metrics(&self) -> Vec<MetricInfo> {
        let mut all_port_metrics: Vec<Metric> = Vec::new();
        for metric in self.entries.iter().flat_map(|entry| entry.metrics()) {
            if !all_port_metrics.contains(&metric) {
                all_port_metrics.push(metric);
            }
        }
        metrics::available_metrics(all_port_metrics).collect()
    }
}

/// Panics if a metric or property name is ambiguous.
fn assert_unambiguous(entry: &dyn RegistryEntry) {
    let protocol = entry.info().name;
    for metric in entry.metrics() {
        let (name, is_taken) = (metric.name, metrics::is_builtin(metric.name));
        assert!(
            !is_taken,
            "{protocol}: `{name}` is a built-in metric; rename the port's metric"
        );
    }
    let mut known: Vec<PropertyAbout> = Vec::new();
    for info in entry.properties() {
        let other = known.iter().find(|other| other.name == info.name);
        assert!(
            other.is_none(),
            "{protocol}: two properties are named `{}`; rename one of them",
            info.name
        );
        known.push(info);
    }
}

/// The registry entry for a [`ProtocolSpec`].
struct SpecEntry<R>(PhantomData<fn() -> R>);

impl<R: RunnableSpec> RegistryEntry for SpecEntry<R> {
    fn fault_model(&self) -> FaultModel {
        R::FAULT_MODEL
    }

    fn info(&self) -> &ProtocolInfo {
        &R::INFO
    }

    fn required_links(&self) -> LinkGuarantee {
        R::Links::GUARANTEE
    }

    fn properties(&self) -> Vec<PropertyAbout> {
        properties::<R>()
    }

    fn guarantees(&self, property: &str) -> bool {
        R::Port::guarantees(property) && !R::NOT_GUARANTEED.contains(&property)
    }

    fn template(&self) -> Template {
        R::TEMPLATE
    }

    fn metrics(&self) -> Vec<Metric> {
        protocol_metrics::<R>()
    }

    fn marks(&self) -> &'static [MarkInfo] {
        R::MARKS
    }

    fn read(&self, args: &mut Fields<'_>) -> Box<dyn ConfiguredProtocol> {
        Box::new(ConfiguredSpec {
            spec: R::read(args),
            requests: Vec::new(),
        })
    }
}

/// A configured protocol and the requests of its workload.
#[derive(Debug)]
struct ConfiguredSpec<R: RunnableSpec> {
    spec: R,
    requests: Vec<Req<R::Port>>,
}

/// Returns a protocol's properties: those of its port, then the invariants of its layers. A layer that appears twice
/// contributes its invariants once.
fn properties<R: RunnableSpec>() -> Vec<PropertyAbout> {
    fn invariants<R: RunnableSpec, P: Protocol>(_: fn(R, NodeId) -> P) -> Vec<Invariant> {
        P::invariants()
    }
    with_invariants(port_properties::<R::Port>(), &invariants(R::layers))
}

/// Returns the properties of a port.
fn port_properties<P: PortSpec>() -> Vec<PropertyAbout> {
    let specs = property_specs::<P>().into_iter();
    specs.map(|property| property.info).collect()
}

fn with_invariants(mut all: Vec<PropertyAbout>, invariants: &[Invariant]) -> Vec<PropertyAbout> {
    let port_property_count = all.len();
    for invariant in invariants {
        if !all[port_property_count..].contains(&invariant.info) {
            all.push(invariant.info);
        }
    }
    all
}

/// Returns the metrics of a protocol's port and the protocol's gauges.
fn protocol_metrics<R: RunnableSpec>() -> Vec<Metric> {
    [&port_metrics::<R::Port>()[..], R::GAUGES].concat()
}

fn port_metrics<P: PortSpec>() -> Vec<Metric> {
    let observers = P::observers().into_iter();
    let metrics = observers.flat_map(|observer| observer.metrics).copied();
    let deliveries = P::HAS_DELIVERY_METRIC.then_some(metrics::DELIVERIES);
    let mut all: Vec<Metric> = deliveries.into_iter().chain(metrics).collect();
    for metric in P::LABELED_METRICS {
        if all.iter().all(|other| other.name != metric.name) {
            all.push(*metric);
        }
    }
    all
}

// The functions below are not generic, so they are compiled once instead of once per protocol.

fn names<T>(all: &[T], name: fn(&T) -> &'static str) -> Vec<&'static str> {
    all.iter().map(name).collect()
}

/// Returns the message kinds of the link layers. The kind of the frame that carries the protocol's payload is included
/// only if `payload_has_no_kind` is set.
fn link_message_kinds(payload_has_no_kind: bool) -> Option<Vec<&'static str>> {
    #[derive(Deserialize)]
    struct Named;

    if payload_has_no_kind {
        return message_kinds::<Hop<AnyFrame<()>>>();
    }
    let mut all = message_kinds::<Hop<AnyFrame<Named>>>()?;
    all.retain(|kind| *kind != "Named");
    // A TCP segment with a TLS handshake or only a part of a message has no payload.
    Some(append_missing(all, vec!["Segment"]))
}

/// Appends the items of `others` that are not already in `all`.
fn append_missing(mut all: Vec<&'static str>, others: Vec<&'static str>) -> Vec<&'static str> {
    for item in others {
        if !all.contains(&item) {
            all.push(item);
        }
    }
    all
}

impl<R: RunnableSpec> ConfiguredProtocol for ConfiguredSpec<R> {
    fn read_operation(&mut self, operation: &mut Fields<'_>) -> bool {
        let request = R::Port::read(operation);
        if let Some(request) = request.as_ref().filter(|_| !operation.is_describing()) {
            self.spec.check(operation, request);
        }
        let known = request.is_some();
        self.requests.extend(request);
        known
    }

    fn operations(&self) -> &[&'static str] {
        R::Port::OPERATIONS
    }

    fn properties(&self) -> Vec<PropertyAbout> {
        properties::<R>()
    }

    fn invariants(&self) -> Vec<&'static str> {
        let all = &properties::<R>()[property_specs::<R::Port>().len()..];
        names(all, |info| info.name)
    }

    fn cross_node_properties(&self) -> &'static [&'static str] {
        R::Port::CROSS_NODE_PROPERTIES
    }

    fn authenticity_properties(&self) -> &'static [&'static str] {
        R::Port::AUTHENTICITY_PROPERTIES
    }

    fn timed_properties(&self) -> &'static [&'static str] {
        R::Port::TIMED_PROPERTIES
    }

    fn metrics(&self) -> Vec<Metric> {
        protocol_metrics::<R>()
    }

    fn message_kinds(&self) -> Option<Vec<&'static str>> {
        let own = message_kinds::<R::Message>()?;
        let links = link_message_kinds(own.is_empty())?;
        Some(append_missing(own, links))
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        self.spec.fault_tolerance(nodes)
    }

    fn warning_mark(&self, name: &str) -> Option<&'static MarkInfo> {
        let mark = R::MARKS.iter().find(|mark| mark.name == name)?;
        R::WARNING_MARKS.contains(&name).then_some(mark)
    }

    fn required_links(&self) -> LinkGuarantee {
        R::Links::GUARANTEE
    }

    fn fault_model(&self) -> FaultModel {
        R::FAULT_MODEL
    }

    fn exclusion_reason(&self, family: FaultFamily) -> Option<&'static str> {
        self.spec.exclusion_reason(family)
    }

    fn sample_operations(&self) -> &'static [Variation] {
        let operations = self.spec.sample_operations(&self.requests);
        operations.unwrap_or(R::Port::SAMPLE_OPERATIONS)
    }

    fn fault_free_only(&self) -> &'static [&'static str] {
        R::FAULT_FREE_ONLY
    }

    fn round_duration(&self) -> Option<SimDuration> {
        self.spec.round_duration()
    }

    fn accepts_requests(&self, node: NodeId) -> bool {
        self.spec.accepts_requests(node)
    }

    fn role(&self, node: NodeId) -> &'static str {
        self.spec.role(node)
    }

    fn node_groups(&self) -> Vec<(String, Range<u32>)> {
        self.spec.node_groups()
    }

    fn metric_labels(&self, metric: &str) -> Vec<String> {
        self.spec.metric_labels(metric)
    }

    fn has_documented_cost(&self, node: NodeId) -> bool {
        self.spec.has_documented_cost(node)
    }

    fn is_opaque(&self) -> bool {
        fn is_opaque<R, P: Protocol>(_: fn(R, NodeId) -> P) -> bool {
            P::IS_OPAQUE
        }
        is_opaque(R::layers)
    }

    fn interposer(&self) -> Option<&'static dyn Interposer> {
        R::INTERPOSER
    }

    fn fault_exempt_node(&self) -> Option<NodeId> {
        self.spec.fault_exempt_node()
    }

    fn external_program(&self) -> Option<ExternalProgram> {
        self.spec.external_program()
    }

    fn displays_operations(&self) -> bool {
        R::Port::DISPLAYS_OPERATIONS
    }

    fn marks(&self) -> Vec<&'static str> {
        names(&[R::MARKS, marks::COMMON].concat(), |mark| mark.name)
    }

    fn describe_indication(&self, bytes: &[u8]) -> Option<String> {
        wire::decode::<Ind<R::Port>>(bytes).map(|indication| indication.to_string())
    }

    fn build_engine<'s>(&self, experiment: Experiment) -> Box<AnyEngine<'s>> {
        assemble_engine(&self.spec, &self.requests, experiment)
    }

    fn check(
        &self,
        watched: &MonitorConfig,
        observations: &[RecordedObservation],
        end: &RunEnd,
    ) -> Vec<PropertyVerdict> {
        watched.check_history::<R::Port>(observations, end)
    }
}
