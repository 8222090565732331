//! The registry of protocols and built-in scenarios.

use std::marker::PhantomData;

use abstractions::link::{AnyFrame, Hop};
use serde::Deserialize;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::invariant::Invariant;
use sim_core::kernel::message_kinds::message_kinds;
use sim_core::kernel::port::Req;
use sim_core::kernel::property::{Metric, PropertyInfo as PropertyAbout, RunEnd};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;
use sim_core::sim::{AnyEngine, PropertyVerdict};

use crate::format::{
    ConfiguredProtocol, FaultFamily, FaultTolerance, Fields, LinkGuarantee, MarkInfo, MetricInfo,
    ProtocolInfo, RegistryEntry, Template, Variation,
};
use crate::library::LibraryFile;
use crate::port_spec::{PortSpec, property_specs};
use crate::protocol_spec::{LinkRequirement, ProtocolSpec};
use crate::stage::{Experiment, RecordedObservation, Watched, stage};
use crate::{marks, metrics};

/// The protocols that scenarios can use.
///
/// ```ignore
/// Registry::new().with::<Flood>().with::<Echo>().and(shipped())
/// ```
#[derive(Clone, Default)]
pub struct Registry {
    entries: Vec<&'static dyn RegistryEntry>,
    library: Vec<LibraryFile>,
}

impl Registry {
    /// Creates an empty registry.
    #[must_use]
    pub const fn new() -> Registry {
        Registry {
            entries: Vec::new(),
            library: Vec::new(),
        }
    }

    /// Adds the protocol `R`.
    ///
    /// # Panics
    /// Panics if a port metric has the same name as a common metric, or if two properties have the same name.
    #[must_use]
    pub fn with<R: ProtocolSpec>(mut self) -> Registry {
        let entry = &Registered::<R>(PhantomData);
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
        let mut of_ports: Vec<Metric> = Vec::new();
        for metric in self.entries.iter().flat_map(|entry| entry.metrics()) {
            if !of_ports.contains(&metric) {
                of_ports.push(metric);
            }
        }
        metrics::all(of_ports).collect()
    }
}

/// Panics if a metric or property name is ambiguous.
fn assert_unambiguous(entry: &dyn RegistryEntry) {
    let protocol = entry.info().name;
    for metric in entry.metrics() {
        let (name, is_taken) = (metric.name, metrics::is_counted(metric.name));
        assert!(
            !is_taken,
            "{protocol}: `{name}` is a built-in metric; rename the port's metric"
        );
    }
    let mut known: Vec<PropertyAbout> = Vec::new();
    for about in entry.properties() {
        let other = known.iter().find(|other| other.name == about.name);
        assert!(
            other.is_none(),
            "{protocol}: two properties are named `{}`; rename one of them",
            about.name
        );
        known.push(about);
    }
}

/// The registry entry for a [`ProtocolSpec`].
struct Registered<R>(PhantomData<fn() -> R>);

impl<R: ProtocolSpec> RegistryEntry for Registered<R> {
    fn info(&self) -> &ProtocolInfo {
        &R::ABOUT
    }

    fn required_links(&self) -> LinkGuarantee {
        R::Links::NEED
    }

    fn properties(&self) -> Vec<PropertyAbout> {
        properties::<R>()
    }

    fn guarantees(&self, property: &str) -> bool {
        R::Port::promises(property) && !R::NOT_PROMISED.contains(&property)
    }

    fn template(&self) -> Template {
        R::TEMPLATE
    }

    fn metrics(&self) -> Vec<Metric> {
        measured::<R>()
    }

    fn marks(&self) -> &'static [MarkInfo] {
        R::MARKS
    }

    fn read(&self, args: &mut Fields<'_>) -> Box<dyn ConfiguredProtocol> {
        Box::new(ConfiguredRecipe {
            recipe: R::read(args),
            requests: Vec::new(),
        })
    }
}

/// A configured protocol and the requests of its workload.
#[derive(Debug)]
struct ConfiguredRecipe<R: ProtocolSpec> {
    recipe: R,
    requests: Vec<Req<R::Port>>,
}

/// Returns a protocol's properties: those of its port, then the invariants of its layers. A layer that appears twice
/// contributes its invariants once.
fn properties<R: ProtocolSpec>() -> Vec<PropertyAbout> {
    fn invariants<R: ProtocolSpec, P: Protocol>(_: fn(R, NodeId) -> P) -> Vec<Invariant> {
        P::invariants()
    }
    with_invariants(judged::<R::Port>(), &invariants(R::layers))
}

/// Returns the properties of a port.
fn judged<P: PortSpec>() -> Vec<PropertyAbout> {
    let judges = property_specs::<P>().into_iter();
    judges.map(|judge| judge.about).collect()
}

fn with_invariants(mut all: Vec<PropertyAbout>, invariants: &[Invariant]) -> Vec<PropertyAbout> {
    let of_port = all.len();
    for invariant in invariants {
        if !all[of_port..].contains(&invariant.info) {
            all.push(invariant.info);
        }
    }
    all
}

/// Returns the metrics of a protocol's port and the protocol's gauges.
fn measured<R: ProtocolSpec>() -> Vec<Metric> {
    [&measured_at::<R::Port>()[..], R::GAUGES].concat()
}

fn measured_at<P: PortSpec>() -> Vec<Metric> {
    let observers = P::observers().into_iter();
    let metrics = observers.flat_map(|observer| observer.metrics).copied();
    let deliveries = P::DELIVERS.then_some(metrics::DELIVERIES);
    deliveries.into_iter().chain(metrics).collect()
}

// The functions below are not generic, so they are compiled once instead of once per protocol.

fn names<T>(all: &[T], name: fn(&T) -> &'static str) -> Vec<&'static str> {
    all.iter().map(name).collect()
}

/// Returns the kinds of the link layers' own messages, plus the kind of their frames if the payload has no kind.
fn kinds_of_links(carry_unnamed: bool) -> Option<Vec<&'static str>> {
    #[derive(Deserialize)]
    struct Named;

    if carry_unnamed {
        return message_kinds::<Hop<AnyFrame<()>>>();
    }
    let mut all = message_kinds::<Hop<AnyFrame<Named>>>()?;
    all.retain(|kind| *kind != "Named");
    Some(all)
}

/// Appends the items of `others` that are not already in `all`.
fn together(mut all: Vec<&'static str>, others: Vec<&'static str>) -> Vec<&'static str> {
    for one in others {
        if !all.contains(&one) {
            all.push(one);
        }
    }
    all
}

impl<R: ProtocolSpec> ConfiguredProtocol for ConfiguredRecipe<R> {
    fn read_operation(&mut self, operation: &mut Fields<'_>) -> bool {
        let request = R::Port::read(operation);
        if let Some(request) = request.as_ref().filter(|_| !operation.describing()) {
            self.recipe.check(operation, request);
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
        names(all, |about| about.name)
    }

    fn cross_node_properties(&self) -> &'static [&'static str] {
        R::Port::BETWEEN_PROCESSES
    }

    fn metrics(&self) -> Vec<Metric> {
        measured::<R>()
    }

    fn message_kinds(&self) -> Option<Vec<&'static str>> {
        let own = message_kinds::<R::Message>()?;
        let links = kinds_of_links(own.is_empty())?;
        Some(together(own, links))
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        self.recipe.fault_tolerance(nodes)
    }

    fn warning(&self, name: &str) -> Option<&'static MarkInfo> {
        let mark = R::MARKS.iter().find(|mark| mark.name == name)?;
        R::WARNINGS.contains(&name).then_some(mark)
    }

    fn tolerates_restarts(&self) -> bool {
        R::CRASH_RECOVERY
    }

    fn excludes(&self, family: FaultFamily) -> Option<&'static str> {
        self.recipe.excludes(family)
    }

    fn sample_operations(&self) -> &'static [Variation] {
        self.recipe.sample_operations(&self.requests)
    }

    fn fault_free_only(&self) -> &'static [&'static str] {
        R::FAULT_FREE_ONLY
    }

    fn period(&self) -> Option<SimDuration> {
        self.recipe.period()
    }

    fn accepts_requests(&self, node: NodeId) -> bool {
        self.recipe.takes_requests(node)
    }

    fn role(&self, node: NodeId) -> &'static str {
        self.recipe.role(node)
    }

    fn has_documented_cost(&self, node: NodeId) -> bool {
        self.recipe.costs_as_stated(node)
    }

    fn marks(&self) -> Vec<&'static str> {
        names(&[R::MARKS, marks::COMMON].concat(), |mark| mark.name)
    }

    fn build_engine<'s>(&self, experiment: Experiment) -> Box<AnyEngine<'s>> {
        stage(&self.recipe, &self.requests, experiment)
    }

    fn check(
        &self,
        watched: &Watched,
        seen: &[RecordedObservation],
        end: &RunEnd,
    ) -> Vec<PropertyVerdict> {
        watched.check_history::<R::Port>(seen, end)
    }
}
