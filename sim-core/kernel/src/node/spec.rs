//! Describes a [`Node`] to scenarios.

use core::fmt;

use super::Node;
use crate::id::NodeId;
use crate::protocol_spec::{
    FaultAssumptions, Layers, Properties, ProtocolInfo, ProtocolSpec, Role,
};
use crate::settings::{MarkInfo, Reader, Settings};

/// The [`ProtocolSpec`] of the node `N`. The functions that take a protocol find it from `N`.
pub struct Spec<N: Node> {
    settings: N::Settings,
}

impl<N: Node> Clone for Spec<N> {
    fn clone(&self) -> Self {
        Spec { settings: self.settings.clone() }
    }
}

impl<N: Node> fmt::Debug for Spec<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.settings.fmt(f)
    }
}

impl<N: Node> Settings for Spec<N> {
    const MARKS: &'static [MarkInfo] = N::Settings::MARKS;

    fn read(reader: &mut dyn Reader) -> Self {
        Spec { settings: N::Settings::read(reader) }
    }

    fn expect_duplicates(&mut self) {
        self.settings.expect_duplicates();
    }
}

impl<N: Node> ProtocolSpec for Spec<N> {
    const INFO: ProtocolInfo = N::INFO;
    type Port = N::Port;
    type Links = N::Links;

    fn layers(self, node: NodeId) -> impl Layers<Self> {
        N::protocol(self.settings, node)
    }

    fn roles(&self) -> Vec<Role> {
        N::roles(&self.settings)
    }

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        N::fault_assumptions(&self.settings, nodes)
    }

    fn properties(&self, properties: &mut Properties<N::Port>) {
        N::properties(&self.settings, properties);
    }
}
