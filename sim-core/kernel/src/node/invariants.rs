//! Predicates on the states and disks of nodes.

use core::marker::PhantomData;

use super::layer::Configuration;
use super::{Layer, Node};
use crate::id::NodeId;
use crate::invariant::{Invariant, InvariantResult, NodeView};

/// The list to which [`Node::invariants`] adds its predicates. A scenario asserts one as
/// `always name`, and the others cost nothing.
pub struct Invariants<N>(Vec<Invariant>, PhantomData<N>);

impl<N: Node> Invariants<N> {
    pub(super) fn collect() -> Vec<Invariant> {
        let mut list = Invariants(Vec::new(), PhantomData);
        N::invariants(&mut list);
        list.0
    }

    /// Declares a predicate on all nodes that must hold after every event. It returns a `bool`, or a
    /// `Result<(), String>` whose error describes the violation.
    pub fn always<R: Outcome>(
        &mut self,
        name: &'static str,
        description: &'static str,
        holds: impl Fn(&Cluster<'_, N>) -> R + 'static,
    ) {
        let rule = move |views: &[NodeView<'_, Layer<N>>]| {
            let Some(first) = views.first() else { return Ok(()) };
            holds(&Cluster { views, configuration: &first.state.configuration })
                .explain(description)
        };
        self.0.push(Invariant::global(name, description, rule));
    }

    /// Declares a predicate on each step of a node, such as that its term never decreases. `project`
    /// extracts a small value before the step, and `holds` receives it with the state afterward.
    /// States are not compared across a restart.
    pub fn step<V: 'static, R: Outcome>(
        &mut self,
        name: &'static str,
        description: &'static str,
        project: impl Fn(&N) -> V + 'static,
        holds: impl Fn(&V, &N) -> R + 'static,
    ) {
        let project = move |layer: &Layer<N>| layer.state.as_ref().map(&project);
        let rule = move |before: &Option<V>, after: &Layer<N>| match (before, &after.state) {
            (Some(before), Some(after)) => holds(before, after).explain(description),
            _ => Ok(()),
        };
        self.0.push(Invariant::step(name, description, project, rule));
    }
}

/// The result of an invariant's predicate.
#[diagnostic::on_unimplemented(
    message = "an invariant cannot return `{Self}`",
    note = "return a `bool`, or a `Result<(), String>` whose error describes the violation"
)]
pub trait Outcome {
    #[doc(hidden)]
    fn explain(self, description: &str) -> InvariantResult;
}

impl Outcome for bool {
    fn explain(self, description: &str) -> InvariantResult {
        if self {
            Ok(())
        } else {
            Err(format!("this is false: {}", description.trim_end_matches('.')))
        }
    }
}

impl Outcome for InvariantResult {
    fn explain(self, _: &str) -> InvariantResult {
        self
    }
}

/// The states and disks of all nodes, as an invariant sees them.
pub struct Cluster<'a, N: Node> {
    /// All nodes, in ascending order.
    views: &'a [NodeView<'a, Layer<N>>],
    configuration: &'a Configuration<N>,
}

impl<'a, N: Node> Cluster<'a, N> {
    /// Returns the states of the nodes that are up.
    pub fn states(&self) -> impl Iterator<Item = &'a N> + use<'a, N> {
        self.views.iter().filter_map(|view| view.state()?.state.as_ref())
    }

    /// Returns the state of a node, or `None` if it is down or has not started.
    #[track_caller]
    pub fn state(&self, node: NodeId) -> Option<&'a N> {
        self.view(node).state()?.state.as_ref()
    }

    /// Returns the disks of all nodes, even of those that are down.
    pub fn disks(&self) -> impl Iterator<Item = &'a N::Disk> + use<'a, N> {
        self.views.iter().map(NodeView::disk)
    }

    /// Returns the disk of a node, even if it is down.
    #[track_caller]
    pub fn disk(&self, node: NodeId) -> &'a N::Disk {
        self.view(node).disk()
    }

    #[track_caller]
    fn view(&self, node: NodeId) -> &'a NodeView<'a, Layer<N>> {
        assert!(node.0 < self.nodes(), "there is no {node} among {} nodes", self.nodes());
        &self.views[node.index()]
    }

    /// Returns the number of nodes.
    pub fn nodes(&self) -> u32 {
        self.views.last().map_or(0, |view| view.node.0 + 1)
    }

    /// Returns the nodes that have a role.
    ///
    /// # Panics
    /// Panics if the protocol has no such role.
    #[track_caller]
    pub fn nodes_of(&self, role: &str) -> Vec<NodeId> {
        self.configuration.members(role, self.nodes()).map(NodeId).collect()
    }

    /// Returns the only node that has a role.
    ///
    /// # Panics
    /// Panics unless exactly one node has it.
    #[track_caller]
    pub fn node_of(&self, role: &str) -> NodeId {
        self.configuration.only_member(role, self.nodes())
    }

    /// Returns the protocol's settings. During an upgrade, they are those of node 0.
    pub fn settings(&self) -> &'a N::Settings {
        &self.configuration.settings
    }
}
