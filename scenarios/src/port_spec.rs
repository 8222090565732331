//! The scenario interface of a port: its operations, properties and metrics.

use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::port::Port;
use sim_core::kernel::property::{Metric, Property, PropertyInfo, PropertyKind, Quiescence};
use sim_core::kernel::time::SimDuration;

use crate::format::{Fields, Variation};

/// A port that scenarios can use. The implementation of this trait is the only place that declares the port's
/// operations, properties and metrics. All protocols that offer the port share it.
#[diagnostic::on_unimplemented(
    message = "the port `{Self}` cannot be used in scenarios",
    label = "this port does not implement `PortSpec`",
    note = "use a port from the `protocols` crate, such as `MulticastPort<Text, Reliable>`, or declare the operations, \
        properties and metrics of a custom port with `impl PortSpec for {Self}`"
)]
pub trait PortSpec: Port<Request: Send + Sync> {
    /// The names of the workload operations, such as `Multicast`.
    const OPERATIONS: &'static [&'static str];

    /// The operations that `check --vary-settings` adds to a workload. In each operation, `{n}` is replaced with a
    /// unique number and `{node}` with a random node.
    const SAMPLE_OPERATIONS: &'static [Variation] = &[];

    /// Whether the port's only indication is message delivery. If so, runs have a `deliveries` metric.
    const HAS_DELIVERY_METRIC: bool = false;

    /// Whether a request's `Display` output is the operation that issues it, in RON. The shrinker can then list repeated
    /// requests individually, even if [`PortSpec::nth_request`] generates their arguments.
    const DISPLAYS_OPERATIONS: bool = false;

    /// Parses one operation, such as `Multicast("hello")`. Returns `None` if it is not in [`PortSpec::OPERATIONS`].
    fn read(operation: &mut Fields<'_>) -> Option<Self::Request>;

    /// Returns the request for the n-th repetition of a workload entry. Most properties identify messages by content,
    /// so each repetition should have a distinct payload.
    fn nth_request(request: &Self::Request, _n: u64) -> Self::Request {
        request.clone()
    }

    /// Returns the properties that scenarios can assert.
    fn properties() -> Vec<PropertySpec<Self>>;

    /// The properties that relate several nodes, such as agreement. A violation of such a property cannot be attributed
    /// to a single node.
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &[];

    /// The properties whose verdict depends on the time between events, and not only on their order. `stormglass
    /// explore` rejects them. The deadline of a liveness property does not count.
    const TIMED_PROPERTIES: &'static [&'static str] = &[];

    /// The properties that the delivery of a forged message would violate. A forgery exercises them even if no message
    /// is delivered.
    const AUTHENTICITY_PROPERTIES: &'static [&'static str] = &[];

    /// Returns whether the port guarantees a property. Other properties can be asserted but may not hold.
    fn guarantees(_property: &str) -> bool {
        true
    }

    /// Returns the observers that compute the port's metrics.
    fn observers() -> Vec<MetricSpec<Self>> {
        Vec::new()
    }

    /// The metrics that accept a label, as in `success_ratio(api)`. `ProtocolSpec::metric_labels` lists the labels.
    const LABELED_METRICS: &'static [Metric] = &[];

    /// Returns an observer for `base`, one of [`PortSpec::LABELED_METRICS`]. It reports one measurement, `name`.
    /// The label is empty if `base` is requested without one and none of [`PortSpec::observers`] computes it.
    fn labeled_observer(
        _name: &'static str,
        _base: &str,
        _label: &str,
    ) -> Option<Box<dyn Property<Self>>> {
        None
    }
}

/// A function that creates a property checker for a cluster with the given overlay.
pub type CheckerFactory<P> = dyn Fn(&Overlay) -> Box<dyn Property<P>>;

/// A property of a port and its checker.
pub struct PropertySpec<P: Port> {
    /// The property's name, kind and description.
    pub info: PropertyInfo,
    /// Creates the checker for a cluster with the given overlay.
    pub checker: Box<CheckerFactory<P>>,
}

impl<P: Port> PropertySpec<P> {
    /// Declares a safety property, asserted as `always name`.
    pub fn safety<J: Property<P> + 'static>(
        name: &'static str,
        description: &'static str,
        checker: impl Fn(&Overlay) -> J + 'static,
    ) -> PropertySpec<P> {
        PropertySpec::new(
            PropertyInfo::new(name, PropertyKind::Safety, description),
            checker,
        )
    }

    /// Declares a liveness property, asserted as `eventually name within 1s`.
    pub fn liveness<J: Property<P> + 'static>(
        name: &'static str,
        description: &'static str,
        checker: impl Fn(&Overlay) -> J + 'static,
    ) -> PropertySpec<P> {
        PropertySpec::new(
            PropertyInfo::new(name, PropertyKind::Liveness, description),
            checker,
        )
    }

    /// Declares a property from its metadata and a function that creates its checker.
    pub fn new<J: Property<P> + 'static>(
        info: PropertyInfo,
        checker: impl Fn(&Overlay) -> J + 'static,
    ) -> PropertySpec<P> {
        PropertySpec {
            info,
            checker: Box::new(move |overlay| Box::new(checker(overlay))),
        }
    }
}

/// An observer that computes metrics instead of a verdict. It runs only if one of its metrics is requested.
pub struct MetricSpec<P: Port> {
    /// The metrics that the observer computes.
    pub metrics: &'static [Metric],
    /// Creates the observer from the cluster's overlay and, for a round-based protocol, the round duration.
    pub observer: fn(&Overlay, Option<SimDuration>) -> Box<dyn Property<P>>,
}

/// Returns the port's properties plus the built-in `quiescent` property. Every protocol that offers the port can use
/// them.
pub(crate) fn property_specs<P: PortSpec>() -> Vec<PropertySpec<P>> {
    let mut specs = P::properties();
    specs.push(PropertySpec::new(Quiescence::INFO, |_| {
        Quiescence::default()
    }));
    specs
}
