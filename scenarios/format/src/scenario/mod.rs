//! A parsed and validated scenario, with all defaults filled in.

pub mod confidentiality;
pub(crate) mod default_end;
pub(crate) mod environment;
pub(crate) mod fault_model;
pub(crate) mod permit;
pub(crate) mod phases;
pub(crate) mod stop;
pub(crate) mod upgrade_plan;
pub(crate) mod write;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use engine::sim::{BYTES_PER_NODE, DEFAULT_MTU, FIRST_MEMORY_CHECK};
use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::property::Metric;
use kernel::protocol_spec::{FaultModel, Trust};
use kernel::time::SimDuration;
use registry::{ConfiguredProtocol, LinkGuarantee, RegistryEntry};

use crate::expect::labels::labeled_metric;
use crate::expect::{AssertionVocabulary, MetricError, MetricExpr, parse_metric_text};
use crate::faults::versions::Versions;
use crate::network::Routing;
use crate::network::links::{AssumedGuarantee, LinkSpec};
use crate::overlay::TopologySpec;
use crate::scenario::environment::Environment;
use crate::sweep::Sweep;
use crate::syntax::resolved::RonValue;
use crate::syntax::source_span::SourceSpan;
use crate::syntax::source_span::Sources;
use crate::syntax::variation::FreeSetting;
use crate::values::field_spans::FieldSpans;

/// All inputs of a run. Dereferences to its [`Environment`].
#[derive(Clone, Debug, derive_more::Deref)]
pub struct Scenario {
    /// The scenario name, or `name/variant` if a variant is selected. Safe to use as a relative
    /// path.
    pub name: String,
    /// A one-sentence description. May be empty.
    pub description: String,
    /// The parameter names and their resolved values as strings, in file order.
    pub params: Vec<(String, String)>,
    /// The parts that a tool may change. An edit in place is neither validated nor applied to the
    /// protocol and the graph, so prefer [`Scenario::with`].
    #[deref]
    pub environment: Environment,
    /// The kind of network topology and its parameters.
    pub topology: TopologySpec,
    /// The graph generated from the topology.
    pub overlay: Overlay,
    /// The propagation delay of each edge, derived from the edge weights in a graph file.
    pub edge_delays: BTreeMap<(NodeId, NodeId), SimDuration>,
    /// The routing strategy on the topology.
    pub routing: Routing,
    /// The protocol with its parameters and the operations of the workload.
    pub protocol: ConfiguredProtocol,
    /// The versions of the protocol that upgrades lead to.
    pub versions: Versions,
    /// The name of the protocol, such as `EagerMulticast`.
    pub protocol_name: &'static str,
    /// The protocol and all its parameters, in scenario syntax.
    pub protocol_text: String,
    /// The protocol and its non-default parameters, such as `EagerMulticast(relay: false)`.
    pub protocol_brief: String,
    /// The protocol settings that `check --vary-settings` may change.
    pub free_settings: Vec<FreeSetting>,
    /// The link layer between the protocol and the network.
    pub links: LinkSpec,
    /// The links and their non-default settings, such as `Reliable(rto: "20ms")`.
    pub links_brief: String,
    /// The value of `fault_model`. See [`Scenario::fault_model`].
    pub stated_fault_model: Option<StatedFaultModel>,
    /// The level of detail of the trace.
    pub trace: TraceLevel,
    /// The parameter sweep. Single runs ignore it, and it is not part of the resolved scenario.
    pub sweep: Sweep,
    /// Metrics to measure in addition to those that assertions use.
    pub measure: Vec<MetricExpr>,
    /// The source locations of fields that a report may refer to.
    pub spans: FieldSpans,
    /// The value of `trace` in the file. A tool can change `trace` without changing the text.
    pub(crate) stated_trace: TraceLevel,
    pub(crate) origin: Arc<ScenarioOrigin>,
}

/// The context in which a scenario was read, which its modified versions share.
pub(crate) struct ScenarioOrigin {
    pub(crate) sources: Sources,
    /// The path of the file. Other paths are relative to it.
    pub(crate) path: String,
    pub(crate) trust: Trust,
    /// The registered protocol, before it has read any settings.
    pub(crate) protocol: RegistryEntry,
    /// The value of `params`.
    pub(crate) params: RonValue,
}

impl fmt::Debug for ScenarioOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScenarioOrigin").field("path", &self.path).finish_non_exhaustive()
    }
}

impl Scenario {
    /// Returns the graph that protocols see. With shortest-path routing, it is complete.
    pub fn protocol_overlay(&self) -> Overlay {
        match self.routing {
            Routing::ShortestPath => Overlay::complete(self.nodes),
            Routing::Direct | Routing::Flooding { .. } => self.overlay.clone(),
        }
    }

    /// Returns the location of each assertion, followed by that of each fault.
    pub fn cited_spans(&self) -> impl Iterator<Item = SourceSpan> {
        self.expect.iter().map(|it| it.span).chain(self.faults.iter().map(|it| it.span))
    }

    /// Returns whether a shortest path can have more than one edge.
    pub fn has_detours(&self) -> bool {
        let has_equal_edges = self.network.overrides.is_empty() && self.network.regions.is_none();
        self.routing == Routing::ShortestPath
            && self.topology != TopologySpec::Bus
            && !(self.overlay.is_complete() && has_equal_edges)
    }

    /// Returns the number of nodes that faults can affect. They precede the node that is exempt
    /// from faults, if any.
    pub fn faultable_nodes(&self) -> u32 {
        self.protocol.roles.fault_exempt().map_or(self.nodes, |node| node.0)
    }

    /// Returns the name of each process, such as `api.0`, or else its role, such as `broker`.
    /// Returns an empty list if none has a name and all have the same role.
    #[must_use]
    pub fn roles(&self) -> Vec<String> {
        let role = |node| self.protocol.roles.of(NodeId(node));
        let has_roles = (1..self.nodes).any(|node| role(node) != role(0));
        if self.names.sets().next().is_none() && !has_roles {
            return Vec::new();
        }
        let name = |node| {
            let role = if has_roles { role(node) } else { "node" };
            self.names.name_of(node).unwrap_or_else(|| role.to_owned())
        };
        (0..self.nodes).map(name).collect()
    }

    /// Skips the assertions that a run in real time cannot check.
    pub fn skip_for_real_time(&mut self) {
        for assertion in &mut self.environment.expect {
            let property = self.protocol.entry.property(assertion.kind.subject());
            if property.is_some_and(|info| info.reads_clocks) {
                assertion.skip_reason = Some("only a simulation has the clocks of all nodes");
            }
        }
    }

    /// Sets the seed as if it had been given in the file.
    ///
    /// Returns `false` and changes nothing if the topology is random. A random graph depends on the
    /// seed, so the caller must read the scenario again with the new seed.
    #[must_use = "a scenario with a random topology cannot be reseeded"]
    pub fn reseed(&mut self, seed: u64) -> bool {
        let can_reseed = !self.topology.is_random();
        if can_reseed {
            self.environment.seed = seed;
        }
        can_reseed
    }

    /// Returns a copy with another seed, or `None` if its random topology is invalid.
    #[doc(hidden)]
    #[must_use]
    pub fn with_seed(&self, seed: u64) -> Option<Scenario> {
        let mut copy = self.clone();
        if copy.reseed(seed) {
            Some(copy)
        } else {
            self.edited(|environment| environment.seed = seed).ok()
        }
    }

    /// Returns the bytes that the overlay and the nodes need even without protocol state.
    pub(crate) fn minimum_memory(&self) -> u64 {
        u64::from(self.nodes) * BYTES_PER_NODE + self.overlay.memory_bytes()
    }

    /// Estimates the bytes that a run may allocate before the engine's measurements can stop it.
    pub fn unmeasured_memory(&self) -> u64 {
        let payloads = self.workload.iter().filter_map(|entry| {
            // If the number is unknown, assume one payload per event until the first measurement.
            let size = entry.size?;
            let count = self.distinct_payloads(entry);
            Some(size.saturating_mul(count.unwrap_or(FIRST_MEMORY_CHECK)))
        });
        let nodes = u64::from(self.nodes);
        let overlay = self.overlay.memory_bytes();
        let file = match &self.topology {
            TopologySpec::File { text, .. } => text.len() as u64,
            _ => 0,
        };
        // A router keeps 4 bytes per pair of nodes, and 32 bytes per arc.
        let pairs = nodes * nodes;
        let arcs = if self.overlay.is_complete() { pairs } else { overlay / 4 };
        let routes = if self.has_detours() {
            pairs.saturating_add(arcs.saturating_mul(8)).saturating_mul(4)
        } else {
            0
        };
        // These factors are the measured peaks of generating a graph, parsing a file and copying
        // payloads.
        let parts = [self.minimum_memory(), routes, 3 * overlay, 16 * file];
        payloads.map(|it| it.saturating_mul(3)).chain(parts).fold(0, u64::saturating_add)
    }

    /// Returns the base name of the scenario and the name of the selected variant, if any.
    #[must_use]
    pub fn name_and_variant(&self) -> (&str, Option<&str>) {
        match self.name.split_once('/') {
            Some((name, variant)) => (name, Some(variant)),
            None => (&self.name, None),
        }
    }

    /// Returns the metrics of the protocol, followed by the labeled metrics that the scenario uses.
    #[must_use]
    pub fn port_metrics(&self) -> Vec<Metric> {
        let used = self.used_metrics().map(|it| it.metric.name);
        let mut metrics = self.protocol.entry.metrics.clone();
        for metric in used.filter_map(|name| labeled_metric(&self.protocol, name)?.ok()) {
            if !metrics.contains(&metric) {
                metrics.push(metric);
            }
        }
        metrics
    }

    /// Parses a metric, such as `p99(call_latency) after 5s`. The plain name of a distribution
    /// stands for its mean, and that of a gauge for its maximum. To measure the metric, add it to
    /// [`Scenario::measure`].
    ///
    /// # Errors
    /// Fails if the text is not a metric of this scenario.
    pub fn parse_metric(&self, text: &str) -> Result<MetricExpr, MetricError> {
        let vocabulary = AssertionVocabulary::new(self.protocol_name, &self.protocol);
        parse_metric_text(text, &self.params, self.nodes, &vocabulary)
    }

    /// Returns the metrics of the `measure` list and of the enabled assertions.
    pub fn used_metrics(&self) -> impl Iterator<Item = &MetricExpr> {
        let enabled = self.expect.iter().filter(|it| it.is_enabled());
        self.measure.iter().chain(enabled.filter_map(|it| it.kind.expr()))
    }

    /// Returns whether an enabled assertion or the `measure` list uses the metric `name`.
    #[must_use]
    pub fn uses_metric(&self, name: &str) -> bool {
        self.used_metrics().any(|it| it.metric.name == name)
    }
}

/// The value of `fault_model`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatedFaultModel {
    /// The way in which nodes fail.
    pub model: FaultModel,
    /// The maximum number of faulty nodes, if it is stated.
    pub max_faulty: Option<u32>,
}

/// The level of detail of a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub enum TraceLevel {
    /// Records nothing.
    Off,
    /// Records only counts.
    Summary,
    /// Records every message.
    Messages,
    /// Also records timers and writes to stable storage.
    Full,
}

impl Scenario {
    /// Returns the guarantee of the scenario's link layer, if the simulator can provide it instead.
    pub fn assumable_guarantee(&self) -> Option<AssumedGuarantee> {
        let links = &self.links;
        match links.guarantee() {
            _ if !matches!(links, LinkSpec::Simulated(_)) || links.is_tcp() => None,
            // The link itself is under test.
            _ if self.protocol.instrumentation.tests_links => None,
            LinkGuarantee::Reliable => Some(AssumedGuarantee::Reliable),
            LinkGuarantee::Fifo => Some(AssumedGuarantee::Fifo),
            LinkGuarantee::Authenticated => Some(AssumedGuarantee::Authenticated),
            _ => None,
        }
    }

    /// Returns the kinds of the messages that the network retransmits, as TCP would. Stated `links`
    /// replace that transport.
    #[must_use]
    pub fn retransmitted_kinds(&self) -> &'static [&'static str] {
        match self.settings.field("links") {
            Some(_) => &[],
            None => self.protocol.instrumentation.retransmitted_kinds,
        }
    }

    /// Returns the maximum size of a packet in bytes, or `None` if messages do not travel in
    /// datagrams.
    pub fn mtu(&self) -> Option<u32> {
        let is_stream = self.links.is_assumed() || self.links.is_tcp();
        let mtu = self.network.mtu.map_or(DEFAULT_MTU, |it| u32::try_from(it).unwrap_or(u32::MAX));
        (!is_stream && !self.protocol.entry.info.has_own_transport).then_some(mtu)
    }
}

impl Scenario {
    /// Returns the reason why the protocol may not tolerate late messages and timers, if there is
    /// one. An interleaving can make both arbitrarily late.
    #[must_use]
    pub fn timing_assumption(&self) -> Option<&'static str> {
        use kernel::protocol_spec::FaultFamily::{Clocks, Delays, Pauses, TargetedDelays};
        let assumptions = self.fault_assumptions();
        let mut families = [Delays, TargetedDelays, Pauses, Clocks].into_iter();
        families.find_map(|it| assumptions.exclusion_reason(it))
    }
}
