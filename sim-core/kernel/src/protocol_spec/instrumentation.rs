//! The facts about a configured protocol that its metrics depend on.

use crate::id::NodeId;
use crate::time::SimDuration;

/// The facts about a protocol's settings that are needed to measure it.
#[derive(Default)]
pub struct Instrumentation {
    /// The name of the code that the protocol hosts, such as a Python class. Charts and tables show
    /// it instead of the protocol's name.
    pub display_name: Option<String>,
    /// The duration of a round, if the protocol is round-based.
    pub round_duration: Option<SimDuration>,
    /// A node whose own requests need fewer messages than `ProtocolInfo::messages` states, such as
    /// a sequencer.
    pub coordinator: Option<NodeId>,
    /// The properties that apply only to the first nodes, each with their number, unless an
    /// assertion names its own nodes.
    pub property_scopes: Vec<(&'static str, u32)>,
    /// The labels of the metrics, if the port has labeled metrics.
    pub labels: Option<Box<dyn MetricLabels>>,
    /// Whether the links are the protocol under test. Explanations then show their frames.
    pub tests_links: bool,
    /// Whether nodes start operations without a request, so that the end of the workload makes no
    /// metric final.
    pub starts_own_operations: bool,
    /// Whether the protocol uses TLS. Only the handshake is modeled.
    pub has_tls: bool,
    /// The kinds of the messages that stand for writes to a TCP connection that is not simulated.
    /// The network retransmits a lost one, unless the scenario states its `links`.
    pub retransmitted_kinds: &'static [&'static str],
}

/// The parts of a system that can be measured separately.
pub trait MetricLabels: Send + Sync {
    /// Returns the labels that a metric accepts, such as `api` in `latency(api)`.
    fn labels(&self, metric: &str) -> Vec<String>;

    /// Returns the pairs of metric and label that [`MetricLabels::graph`] reads. Empty if there is
    /// no graph.
    fn graph_metrics(&self) -> Vec<(&'static str, String)> {
        Vec::new()
    }

    /// Returns the parts as a graph that shows their measurements.
    fn graph(&self, _values: &dyn LabeledValues) -> LabeledGraph {
        LabeledGraph::default()
    }
}

/// The values of labeled metrics over a period of a run.
pub trait LabeledValues {
    /// Returns the length of the period in seconds.
    fn seconds(&self) -> f64;

    /// Returns the number of operations that started in the period, for a success ratio.
    fn started(&self, metric: &str, label: &str) -> Option<f64>;

    /// Returns the value of a count or a ratio, if it was measured.
    fn value(&self, metric: &str, label: &str) -> Option<f64>;

    /// Returns a percentile of a duration, if it has samples. `permille` is 990 for the 99th
    /// percentile.
    fn percentile(&self, metric: &str, label: &str, permille: u16) -> Option<SimDuration>;
}

/// A directed acyclic graph with text on its vertices and edges.
#[derive(Clone, Debug, Default)]
pub struct LabeledGraph {
    /// The title.
    pub title: String,
    /// A second line below the title.
    pub subtitle: String,
    /// The vertices. The first line of each label is the name.
    pub vertices: Vec<Label>,
    /// The edges, each with the index of its source and of its target. They must not form a cycle.
    pub edges: Vec<(usize, usize, Label)>,
}

/// The text of a vertex or an edge.
#[derive(Clone, Debug, Default)]
pub struct Label {
    /// The lines of text.
    pub lines: Vec<String>,
    /// Whether the vertex or edge is highlighted as overloaded or failing.
    pub is_unhealthy: bool,
}
