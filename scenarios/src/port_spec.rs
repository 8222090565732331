//! The scenario interface of a port: its operations, properties and metrics.

use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::port::Port;
use sim_core::kernel::property::{Metric, Property, PropertyInfo, PropertyKind, Quiescence};
use sim_core::kernel::time::SimDuration;

use crate::format::{Fields, Variation};

/// A port that scenarios can use, shared by all protocols that implement it. This is the only place where its
/// operations, properties and metrics are declared.
#[diagnostic::on_unimplemented(
    message = "the port `{Self}` cannot be used in scenarios",
    label = "this port does not implement `PortSpec`",
    note = "use a port from the `protocols` crate, such as `Multicast<Text, Reliable>`, or declare the operations, \
        properties and metrics of a custom port with `impl PortSpec for {Self}`"
)]
pub trait PortSpec: Port<Request: Send + Sync> {
    /// The names of the workload operations, such as `Multicast`.
    const OPERATIONS: &'static [&'static str];

    /// The operations that `check --vary-settings` adds to a workload. It replaces `{n}` with a unique number and `{node}` with a
    /// random node.
    const SAMPLE_OPERATIONS: &'static [Variation] = &[];

    /// Whether the port's only indication is message delivery. If so, runs have a `deliveries` metric.
    const DELIVERS: bool = false;

    /// Parses one operation, such as `Multicast("hello")`. Returns `None` if it is not in [`PortSpec::OPERATIONS`].
    fn read(operation: &mut Fields<'_>) -> Option<Self::Request>;

    /// Returns the request for the n-th repetition of a job. Most properties identify messages by content, so each
    /// repetition should have a distinct payload.
    fn again(request: &Self::Request, _n: u64) -> Self::Request {
        request.clone()
    }

    /// Returns the properties that scenarios can assert.
    fn properties() -> Vec<PropertySpec<Self>>;

    /// The properties, such as agreement, that only several nodes together can violate. A violation cannot be
    /// attributed to a single node.
    const BETWEEN_PROCESSES: &'static [&'static str] = &[];

    /// Returns whether the port guarantees a property. Other properties can be asserted but may not hold.
    fn promises(_property: &str) -> bool {
        true
    }

    /// Returns the observers that compute the port's metrics.
    fn observers() -> Vec<MetricSpec<Self>> {
        Vec::new()
    }
}

/// A function that creates a property checker for a cluster with the given overlay.
pub type Checker<P> = dyn Fn(&Overlay) -> Box<dyn Property<P>>;

/// A property of a port and its checker.
pub struct PropertySpec<P: Port> {
    /// The property's name, kind and description.
    pub about: PropertyInfo,
    /// Creates the checker for a cluster with the given overlay.
    pub checker: Box<Checker<P>>,
}

impl<P: Port> PropertySpec<P> {
    /// Declares a safety property, asserted as `always name`.
    pub fn safety<J: Property<P> + 'static>(
        name: &'static str,
        meaning: &'static str,
        checker: impl Fn(&Overlay) -> J + 'static,
    ) -> PropertySpec<P> {
        PropertySpec::new(
            PropertyInfo::new(name, PropertyKind::Safety, meaning),
            checker,
        )
    }

    /// Declares a liveness property, asserted as `eventually name within 1s`.
    pub fn liveness<J: Property<P> + 'static>(
        name: &'static str,
        meaning: &'static str,
        checker: impl Fn(&Overlay) -> J + 'static,
    ) -> PropertySpec<P> {
        PropertySpec::new(
            PropertyInfo::new(name, PropertyKind::Liveness, meaning),
            checker,
        )
    }

    /// Declares the property `about`, whose checker is created by `checker`.
    pub fn new<J: Property<P> + 'static>(
        about: PropertyInfo,
        checker: impl Fn(&Overlay) -> J + 'static,
    ) -> PropertySpec<P> {
        PropertySpec {
            about,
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

/// Returns the properties available to every protocol with this port: the port's own, plus quiescence.
pub(crate) fn property_specs<P: PortSpec>() -> Vec<PropertySpec<P>> {
    let mut all = P::properties();
    all.push(PropertySpec::new(Quiescence::INFO, |_| {
        Quiescence::default()
    }));
    all
}
