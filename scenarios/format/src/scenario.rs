//! A parsed and validated scenario, with all defaults filled in.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use engine::sim::{BYTES_PER_NODE, DEFAULT_MTU, FIRST_MEMORY_CHECK, Interleaving};
use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::property::Metric;
use kernel::time::SimDuration;
use registry::ConfiguredProtocol;

use super::chaos::ChaosSettings;
use super::expect::{Assertion, MetricExpr};
use super::faults::{FaultDefinition, FaultSpec};
use super::field_spans::FieldSpans;
use super::links::LinkSpec;
use super::names::name_fault_targets;
use super::network::{NetworkSpec, Routing, Timing};
use super::sweep::Sweep;
use super::workload::WorkloadEntry;
use crate::metric_labels::labeled_metric;
use crate::overlay::TopologySpec;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::file::FileReference;
use crate::syntax::node_names::NodeNames;
use crate::syntax::resolved::RonValue;
use crate::syntax::source_span::Sources;
use crate::syntax::variation::FreeSetting;

/// All inputs of a run.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The scenario name, or `name/variant` if a variant is selected. Safe to use as a relative
    /// path.
    pub name: String,
    /// A one-sentence description. May be empty.
    pub description: String,
    /// The seed for all random draws.
    pub seed: u64,
    /// The parameter names and their resolved values as strings, in file order.
    pub params: Vec<(String, String)>,
    /// The number of nodes, from 1 to 10,000,000.
    pub nodes: u32,
    /// The names of nodes and node sets.
    pub names: NodeNames,
    /// The kind of network topology and its parameters.
    pub topology: TopologySpec,
    /// The graph generated from the topology.
    pub overlay: Overlay,
    /// The propagation delay of each edge, derived from the edge weights in a graph file.
    pub edge_delays: BTreeMap<(NodeId, NodeId), SimDuration>,
    /// The routing strategy on the topology.
    pub routing: Routing,
    /// The network model: latency, loss, duplication and bandwidth.
    pub network: NetworkSpec,
    /// The timing model.
    pub timing: Timing,
    /// The protocol with its parameters and the operations of the workload.
    pub protocol: ConfiguredProtocol,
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
    /// The client requests.
    pub workload: Vec<WorkloadEntry>,
    /// The value of `fault_model`. See [`Scenario::fault_model`].
    pub stated_fault_model: Option<super::StatedFaultModel>,
    /// The faults to inject.
    pub faults: Vec<FaultSpec>,
    /// The steps that determine a part of the run, if any.
    pub interleaving: Option<Interleaving>,
    /// The assertions to check.
    pub expect: Vec<Assertion>,
    /// The names of the properties that this scenario is expected to violate.
    pub expect_violation: Vec<String>,
    /// The conditions that end the run.
    pub stop: StopConditions,
    /// The level of detail of the trace.
    pub trace: TraceLevel,
    /// The parameter sweep. Single runs ignore it, and it is not part of the resolved scenario.
    pub sweep: Sweep,
    /// Metrics to measure in addition to those that assertions use.
    pub measure: Vec<MetricExpr>,
    /// The source locations of fields that a report may refer to.
    pub spans: FieldSpans,
    /// The scenario as it was parsed. [`Scenario::tree`] adds the later changes of the other
    /// fields.
    pub parsed: Option<Arc<Parsed>>,
}

/// A file that is bundled with a scenario: its path relative to the scenario's directory, and its
/// content.
pub type BundledFile = (String, Vec<u8>);

impl Scenario {
    /// Returns the graph that protocols see. With shortest-path routing, it is complete.
    pub fn protocol_overlay(&self) -> Overlay {
        match self.routing {
            Routing::ShortestPath => Overlay::complete(self.nodes),
            Routing::Direct | Routing::Flooding { .. } => self.overlay.clone(),
        }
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
        self.protocol.roles.fault_exempt.map_or(self.nodes, |node| node.0)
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

    /// Returns the settings of the scenario's `Chaos(..)` fault, if it has one.
    #[must_use]
    pub fn chaos(&self) -> Option<&ChaosSettings> {
        self.faults.iter().find_map(|fault| fault.kind.chaos())
    }

    /// Returns the number of faults other than `Chaos(..)`, which is always the last.
    pub fn fixed_fault_count(&self) -> usize {
        self.faults.len() - usize::from(self.chaos().is_some())
    }

    /// Returns a warning that sweeps ignore `Chaos(..)`, if the scenario uses it.
    pub fn unused_chaos_warning(&self) -> Option<Diagnostic> {
        self.chaos()?;
        let chaos = self.faults.last()?;
        let diagnostic = Diagnostic::warning(Code::W201, chaos.span, "sweeps ignore `Chaos`");
        Some(diagnostic.label("only `stormglass check` injects random faults"))
    }

    /// Returns the syntax tree after `edit` has changed the faults. It receives each fault with its
    /// number in a trace, and returns whether to keep the fault.
    pub fn with_edited_faults(
        &self,
        mut edit: impl FnMut(u32, &mut FaultDefinition) -> bool,
    ) -> RonValue {
        let faults = (0..).zip(&self.faults).filter_map(|(number, fault)| {
            let mut fault = fault.definition.clone();
            edit(number, &mut fault).then(|| fault.to_ron())
        });
        let mut tree = self.tree();
        if !self.faults.is_empty() {
            tree.set("faults", RonValue::List(faults.collect()));
        }
        tree
    }

    /// Returns the resolved scenario as RON. Parsing the result yields the same scenario and the
    /// same resolved text.
    #[must_use]
    pub fn resolved_text(&self) -> String {
        self.named_tree().to_file_text()
    }

    /// Returns one of the scenario's faults on one line, as a user would write it.
    pub fn fault_code(&self, fault: &FaultSpec) -> String {
        let faults = RonValue::List(vec![fault.to_ron().without_defaults()]);
        let tree = RonValue::Struct(String::new(), vec![("faults", faults)]);
        let tree = name_fault_targets(tree, &self.names).with_bare_durations();
        tree.children().flat_map(RonValue::children).map(RonValue::to_line).collect()
    }

    fn named_tree(&self) -> RonValue {
        name_fault_targets(self.tree(), &self.names)
    }

    /// Returns the resolved scenario with file paths relative to the given directory, which must
    /// exist.
    #[must_use]
    pub fn resolved_text_in(&self, directory: &Path) -> String {
        self.named_tree().map_file_names(&|file| file.path_from(directory)).to_file_text()
    }

    /// Returns the resolved scenario and the files that it references, for writing to a
    /// self-contained directory. The file paths are relative to that directory.
    ///
    /// # Errors
    /// Fails if a file has changed since the scenario was read.
    pub fn resolved_with_files(&self, sources: &Sources) -> io::Result<(String, Vec<BundledFile>)> {
        let files = RefCell::new(BTreeMap::new());
        let name = |file: &FileReference| {
            if let Some(directory) = file.directory() {
                return directory.display().to_string();
            }
            let name = file.bundled_name();
            files.borrow_mut().insert(name.clone(), file.reread(sources));
            name
        };
        let text = self.named_tree().map_file_names(&name).to_file_text();
        let files = files.into_inner().into_iter();
        let files = files.map(|(name, content)| Ok((name, content?.into_bytes())));
        Ok((text, files.collect::<io::Result<_>>()?))
    }

    /// Returns the files on disk that the scenario has read.
    #[must_use]
    pub fn data_files(&self) -> Vec<FileReference> {
        fn collect(tree: &RonValue) -> Vec<FileReference> {
            match tree.resolved() {
                RonValue::File(file) => Vec::from_iter(file.disk_path().map(|_| file.clone())),
                tree => tree.children().flat_map(collect).collect(),
            }
        }
        collect(&self.tree())
    }

    /// Returns a string that identifies the inputs of a run. It is the resolved scenario, with each
    /// file name replaced by a hash of the file's content, and with the hash of the protocol's code
    /// if that is loaded at run time.
    #[must_use]
    pub fn identity(&self) -> String {
        let text = self.tree().map_file_names(&FileReference::content_hash).to_file_text();
        let code_hash = self.protocol.hosting.program.as_ref().and_then(|it| it.code_hash);
        text + &code_hash.map(|it| format!("// code {it:016x}\n")).unwrap_or_default()
    }

    /// Sets the seed as if it had been given in the file.
    ///
    /// Returns `false` and changes nothing if the topology is random. A random graph depends on the
    /// seed, so the caller must read the scenario again with the new seed.
    #[must_use = "a scenario with a random topology cannot be reseeded"]
    pub fn reseed(&mut self, seed: u64) -> bool {
        let can_reseed = !self.topology.is_random();
        if can_reseed {
            self.seed = seed;
        }
        can_reseed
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
            let count = super::checks::distinct_payloads(self, entry);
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
        let routes = match self.has_detours() {
            true => pairs.saturating_add(arcs.saturating_mul(8)).saturating_mul(4),
            false => 0,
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

/// The conditions that end a run. The run ends as soon as one of them is met.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StopConditions {
    /// The limit on simulated time.
    pub at: SimDuration,
    /// The condition for stopping early.
    pub when: StopWhen,
    /// The maximum number of events.
    pub events: u64,
    /// The maximum number of events after an unexpected violation. `None` if the file sets `events`.
    pub events_after_violation: Option<u64>,
    /// The memory limit in bytes.
    pub memory: u64,
}

impl StopConditions {
    /// Lets the run continue after a violation, because all its events or metrics are needed.
    pub const fn keep_running(&mut self) {
        self.events_after_violation = None;
    }
}

/// A condition that ends a run before its time limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopWhen {
    /// Stop when no message is in flight, no timer is armed and no event is scheduled.
    Quiescent,
    /// Never stop early.
    Never,
}

/// The level of detail of a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
        let is_synchronous = self.protocol.entry.info.is_synchronous;
        let excluded = families.find_map(|it| assumptions.exclusion_reason(it));
        excluded.or(is_synchronous.then_some("it assumes a synchronous system"))
    }
}

/// The tree that a scenario was parsed from, and the initial values of its mutable fields.
#[derive(Debug)]
pub struct Parsed {
    pub(super) tree: RonValue,
    pub(super) seed: u64,
    pub(super) stop: StopConditions,
    pub(super) timing: Timing,
    pub(super) network: NetworkSpec,
    pub(super) workload: Vec<WorkloadEntry>,
    pub(super) interleaving: Option<Interleaving>,
}
