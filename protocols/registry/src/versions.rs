//! The settings of all versions of a protocol.

use kernel::driver::ProbeSource;
use kernel::id::NodeId;
use kernel::invariant::Invariant;
use kernel::port_spec::{PortSpec, PropertySpec};
use kernel::protocol_spec::{Layers, Properties, ProtocolSpec};

use crate::protocol_spec::RunnableSpec;

/// The versions of one scenario. Without upgrades, there is only one.
#[derive(Clone, Debug)]
pub(crate) struct Versions<R> {
    /// The settings, indexed by [`VersionId`](kernel::id::VersionId).
    pub(crate) all: Vec<R>,
    /// The number of versions that the nodes reach if the upgrades occur as they are declared. They
    /// precede the others.
    pub(crate) declared: usize,
}

impl<R> Versions<R> {
    pub(crate) fn initial(&self) -> &R {
        &self.all[0]
    }
}

/// The checks that a protocol adds to those of its port.
pub(crate) struct OwnChecks<P: PortSpec> {
    /// The properties that observe the port or probes.
    pub(crate) properties: Vec<PropertySpec<P>>,
    /// The invariants that inspect the nodes after each event.
    pub(crate) invariants: Vec<Invariant>,
    /// The sources of the probes.
    pub(crate) probes: Vec<ProbeSource>,
}

impl<R: RunnableSpec> Versions<R> {
    /// Returns the protocol's own checks. Of several with one name, the first counts. It comes from
    /// the last declared version that has it, which can know the outputs of all others.
    pub(crate) fn checks(&self) -> OwnChecks<R::Port> {
        fn of_layers<R: ProtocolSpec, P: Layers<R>>(_: fn(R, NodeId) -> P) -> Vec<Invariant> {
            P::invariants()
        }
        let mut checks =
            OwnChecks { properties: Vec::new(), invariants: Vec::new(), probes: Vec::new() };
        checks.add_invariants(of_layers(R::layers));
        for version in self.all[..self.declared].iter().rev() {
            append_missing(
                &mut checks.properties,
                Properties::collect(|it| version.properties(it)),
            );
            checks.add_invariants(version.declared_invariants());
            checks.probes.extend(version.declared_probes());
        }
        checks
    }
}

impl<P: PortSpec> OwnChecks<P> {
    fn add_invariants(&mut self, invariants: Vec<Invariant>) {
        for invariant in invariants {
            self.probes.extend(invariant.probe_source().cloned());
            match invariant.probed_property() {
                Some(property) => self.properties.push(property),
                None => self.invariants.push(invariant),
            }
        }
    }
}

fn append_missing<P: PortSpec>(all: &mut Vec<PropertySpec<P>>, others: Vec<PropertySpec<P>>) {
    for property in others {
        if all.iter().all(|it| it.info.name != property.info.name) {
            all.push(property);
        }
    }
}
