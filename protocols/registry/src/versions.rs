//! The settings of all versions of a protocol.

use kernel::port_spec::{PortSpec, PropertySpec};
use kernel::protocol_spec::Properties;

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

impl<R: RunnableSpec> Versions<R> {
    /// Returns the properties that the settings add. Each comes from the last declared version that
    /// has it, which is the one that can know the outputs of all others.
    pub(crate) fn properties(&self) -> Vec<PropertySpec<R::Port>> {
        let mut all = Vec::new();
        for version in self.all[..self.declared].iter().rev() {
            append_missing(&mut all, Properties::collect(|it| version.properties(it)));
        }
        all
    }
}

fn append_missing<P: PortSpec>(all: &mut Vec<PropertySpec<P>>, others: Vec<PropertySpec<P>>) {
    for property in others {
        if all.iter().all(|it| it.info.name != property.info.name) {
            all.push(property);
        }
    }
}
