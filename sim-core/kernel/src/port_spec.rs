//! The scenario interface of a port: its operations, properties and metrics.

use super::canonical::digest;
use super::id::NodeId;
use super::overlay::Overlay;
use super::port::Port;
use super::property::{Metric, Moment, Observation, Property, PropertyInfo};
use super::settings::Variation;
use super::settings::metadata::ParameterType;
use super::time::SimDuration;
use crate::text::Text;

/// A port that scenarios can use. The implementation of this trait is the only place that declares
/// the port's operations, properties and metrics. All protocols that offer the port share it.
#[diagnostic::on_unimplemented(
    message = "the port `{Self}` cannot be used in scenarios",
    label = "this port does not implement `PortSpec`",
    note = "use `Interface<Request, Output>` for your own requests, or a port of a protocol family \
        such as `MulticastPort<Text, Reliable>`, or add `impl PortSpec for {Self}`"
)]
pub trait PortSpec: Port<Request: Send + Sync> {
    /// The workload operations: an enum with `#[derive(Settings)]`, whose docstrings are the help
    /// text. Use `Never` if the port has no requests.
    type Operation: ParameterType;

    /// The operations that `check --vary-settings` adds to a workload. In each operation, `{n}` is
    /// replaced with a unique number and `{node}` with a random node.
    const SAMPLE_OPERATIONS: &'static [Variation] = &[];

    /// Whether the port's only indication is message delivery. If so, runs have a `deliveries`
    /// metric.
    const HAS_DELIVERY_METRIC: bool = false;

    /// Whether a request's `Display` output is the operation that issues it, in RON. The shrinker
    /// can then list repeated requests individually, even if [`PortSpec::nth_request`] generates
    /// their arguments.
    const DISPLAYS_OPERATIONS: bool = false;

    /// The function that returns the span that an indication ends, if the port reports spans.
    const SPAN: Option<SpanOf<Self>> = None;

    /// The function that matches responses to requests. A closed-loop workload (`clients`) needs
    /// it.
    const CORRELATE: Option<Correlate<Self>> = None;

    /// The function that tells which requests start an operation, for `messages_per_request`. It
    /// returns `None` for a request that does not, such as the release of a lock. By default, every
    /// request starts one.
    const BOUNDARY: Option<BoundaryOf<Self>> = None;

    /// The requests among which the workload makes each [`PortSpec::payload`] unique.
    const PAYLOAD_SCOPE: PayloadScope = PayloadScope::Cluster;

    /// Returns the request that an operation such as `Multicast("hello")` issues.
    fn request(operation: Self::Operation) -> Self::Request;

    /// Returns the text by which checkers recognize a request in the outputs, if it has any. The
    /// workload makes it unique, and pads it to the entry's `size`.
    fn payload(_request: &mut Self::Request) -> Option<&mut Text> {
        None
    }

    /// Returns the request for the n-th repetition of a workload entry. Most properties identify
    /// messages by content, so each repetition should be distinct. The default numbers the
    /// [`PortSpec::payload`].
    fn nth_request(request: &Self::Request, n: u64) -> Self::Request {
        let mut request = request.clone();
        if let Some(payload) = Self::payload(&mut request) {
            *payload = payload.numbered(n);
        }
        request
    }

    /// The kinds of indication that are results for the application, if others only echo a request
    /// or report progress. A string in an `outputs` assertion matches those others only if the
    /// assertion names their kind. Empty if every indication is a result.
    const RESULT_KINDS: &'static [&'static str] = &[];

    /// Returns whether an indication is a result, such as a delivery, a decision or a successful
    /// reply. A property that does not apply passes only if a correct node has obtained one.
    fn is_result(indication: &Self::Indication) -> bool {
        let is_listed = || Self::RESULT_KINDS.contains(&digest(indication).kind);
        !Self::is_metric_sample(indication) && (Self::RESULT_KINDS.is_empty() || is_listed())
    }

    /// Returns the fields of an indication that an `outputs` assertion matches. The default is the
    /// indication itself. A map from indices to counts stands for a vector whose other entries are
    /// zero.
    fn output_fields(indication: &Self::Indication) -> impl serde::Serialize {
        indication
    }

    /// Returns whether an indication only feeds metrics. Explanations do not list it among a node's
    /// outputs.
    fn is_metric_sample(_indication: &Self::Indication) -> bool {
        false
    }

    /// Generates the random arguments of a request from the run's seed. It is called after
    /// [`PortSpec::nth_request`].
    fn randomize(_request: &mut Self::Request, _seed: u64) {}

    /// Returns an observer whose lines are the run's history in Jepsen's EDN format, for
    /// `export --to jepsen`.
    fn jepsen_history() -> Option<Box<dyn Explainer<Self>>> {
        None
    }

    /// Returns the properties that scenarios can assert.
    fn properties() -> Vec<PropertySpec<Self>>;

    /// Returns whether the port guarantees a property. Other properties can be asserted but may not
    /// hold.
    fn guarantees(_property: &str) -> bool {
        true
    }

    /// Returns the observers that compute the port's metrics.
    fn observers() -> Vec<MetricSpec<Self>> {
        Vec::new()
    }

    /// The metrics that accept a label, as in `success_ratio(api)`. `MetricLabels` lists the
    /// labels.
    const LABELED_METRICS: &'static [Metric] = &[];

    /// Returns an observer for `base`, one of [`PortSpec::LABELED_METRICS`]. It reports one
    /// measurement, `name`. The label is empty if `base` is requested without one and none of
    /// [`PortSpec::observers`] computes it.
    fn labeled_observer(
        _name: &'static str,
        _base: &str,
        _label: &str,
    ) -> Option<Box<dyn Property<Self>>> {
        None
    }

    /// Returns an observer that explains why a metric violated its bound. The run is then repeated
    /// for this observer.
    fn explainer(_bound: &ViolatedBound<'_>) -> Option<Box<dyn Explainer<Self>>> {
        None
    }
}

/// The requests whose payloads must differ, so that checkers can distinguish their outputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PayloadScope {
    /// The repetitions of one workload entry. The outputs have separate IDs.
    Entry,
    /// The requests to one node. The outputs name that node.
    Node,
    /// All requests.
    Cluster,
}

/// A function that returns the role of a request or an indication in a request-response exchange.
pub type Correlate<P> = fn(&Observation<'_, P>) -> Option<Correlation>;

/// A step of a request-response exchange. By default, the ID of a request is the number of earlier
/// requests to the same incarnation of its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Correlation {
    /// The node's latest request gets this ID.
    Started(u64),
    /// The node's oldest outstanding request with this ID has succeeded or failed.
    Finished(u64),
    /// All of the node's outstanding requests with this ID have ended, because it serves them
    /// together.
    FinishedAll(u64),
    /// No single indication completes this request, so a client cannot wait for it.
    Unsupported,
}

/// A function that returns whether a request or an indication starts or ends an operation.
pub type BoundaryOf<P> = fn(&Observation<'_, P>) -> Option<Boundary>;

/// The start or the end of an operation whose cost is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Boundary {
    /// The request starts an operation.
    Start,
    /// The request starts an operation, but is ignored while the node has one open.
    StartUnlessOpen,
    /// The node's open operation ends. A crash also ends it.
    End,
    /// All such requests belong to one operation, like the proposals of a consensus instance.
    StartShared,
}

type SpanOf<P> = fn(&<P as Port>::Indication) -> Option<RequestSpan>;

/// A timed part of a request, which the trace viewer shows in a waterfall (Sigelman et al. 2010,
/// section 2.1).
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct RequestSpan {
    /// The ID of the request.
    pub request: String,
    /// The ID of the span within the request. The attempts of one operation can share it.
    pub id: u64,
    /// The ID of the enclosing span, or `None` for the whole request.
    pub parent: Option<u64>,
    /// The operation and its result.
    pub description: String,
    /// The time from the start of the span to its indication, in nanoseconds.
    pub duration_ns: u64,
    /// Whether the operation failed.
    pub is_error: bool,
}

/// A violated assertion about a metric, such as `p99(latency(api)) after 2s <= 10ms`.
#[derive(Clone, Copy, Debug)]
pub struct ViolatedBound<'a> {
    /// The name of the metric: `latency`.
    pub metric: &'a str,
    /// The label of the metric: `api`.
    pub label: Option<&'a str>,
    /// Whether the bound is a maximum.
    pub is_upper_bound: bool,
    /// Whether the bound also counts the operations that failed after waiting too long.
    pub counts_failures: bool,
    /// The start and end of the assertion's time window. `None` is the start or end of the run.
    pub window: [Option<SimDuration>; 2],
}

/// An observer that explains a [`ViolatedBound`] in the terms of the port `P`.
pub trait Explainer<P: Port> {
    /// Processes one observation.
    fn observe(&mut self, moment: Moment, observation: &Observation<'_, P>);

    /// Returns the event that best illustrates the violation and the lines of the explanation, or
    /// `None` if the run has no such event. `name` returns the name of a node in the scenario.
    fn finish(&self, name: &dyn Fn(NodeId) -> String) -> Option<(Moment, Vec<String>)>;
}

/// A function that creates a property checker for a cluster with the given overlay.
pub type CheckerFactory<P> = dyn Fn(&Overlay) -> Box<dyn Property<P>>;

/// A property and its checker. [`Properties`](crate::protocol_spec::Properties) creates one from a
/// closure.
pub struct PropertySpec<P: Port> {
    /// The property's name, kind and description.
    pub info: PropertyInfo,
    /// Creates the checker for a cluster with the given overlay.
    pub checker: Box<CheckerFactory<P>>,
}

impl<P: Port> PropertySpec<P> {
    /// Declares a property from its metadata and a function that creates its checker.
    pub fn new<J: Property<P> + 'static>(
        info: PropertyInfo,
        checker: impl Fn(&Overlay) -> J + 'static,
    ) -> PropertySpec<P> {
        PropertySpec { info, checker: Box::new(move |overlay| Box::new(checker(overlay))) }
    }
}

/// An observer that computes metrics instead of a verdict. It runs only if one of its metrics is
/// requested.
pub struct MetricSpec<P: Port> {
    /// The metrics that the observer computes.
    pub metrics: &'static [Metric],
    /// Creates the observer from the cluster's overlay and, for a round-based protocol, the round
    /// duration.
    pub observer: fn(&Overlay, Option<SimDuration>) -> Box<dyn Property<P>>,
}
