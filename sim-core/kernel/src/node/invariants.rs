//! Predicates on the states, disks and messages of nodes.

use core::hash::Hash;
use core::marker::PhantomData;

use super::layer::Configuration;
use super::{Layer, Node};
use crate::either::Either;
use crate::id::NodeId;
use crate::invariant::{Invariant, InvariantResult, NodeView};
use crate::port::Group;
use crate::protocol_spec::Checks;
use crate::time::LocalTime;

/// The list to which [`Node::invariants`] adds its predicates. Those that a scenario does not
/// assert cost nothing.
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
    ) -> Declared<'_> {
        let rule = move |views: &[NodeView<'_, Layer<N>>]| {
            let Some(first) = views.first() else { return Ok(()) };
            holds(&Cluster { views, configuration: &first.state.configuration })
                .explain(description)
        };
        Declared(self.0.push_mut(Invariant::global(name, description, rule)))
    }

    /// Declares a predicate on one node that must become true at every correct node, and then stay
    /// true. A scenario asserts it as `eventually name within 1s`.
    ///
    /// The time counts from the start of the run, and again from each request, each failure of a
    /// node and each restart.
    pub fn eventually(
        &mut self,
        name: &'static str,
        description: &'static str,
        holds: impl Fn(&N, NodeId) -> bool + Send + Sync + 'static,
    ) {
        let holds = move |layer: &Layer<N>, node| Some(holds(layer.state.as_ref()?, node));
        self.0.push(Invariant::eventually_once_started(name, description, holds));
    }

    /// Declares a safety property of the messages that nodes send, asserted as `always name`.
    ///
    /// `rule` receives its own state, which starts as `state` in each run, and the sender, the
    /// destination and the message of each send. A send to a role or a list is one send per node.
    /// It omits Byzantine senders, and states its conditions with [`Checks::assert`].
    #[doc(alias = "on_send")]
    pub fn sends<S: Clone + Eq + Hash + 'static>(
        &mut self,
        name: &'static str,
        description: &'static str,
        state: S,
        rule: impl Fn(&mut S, NodeId, Group, &N::Message, &mut Checks) + Clone + 'static,
    ) {
        self.0.push(Invariant::sends_among::<Layer<N>, _, _>(
            name,
            description,
            state,
            |request| match request {
                Either::Left(send) => Some(send),
                Either::Right(_) => None,
            },
            rule,
        ));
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

/// An invariant that [`Invariants::always`] has just declared.
pub struct Declared<'a>(&'a mut Invariant);

impl Declared<'_> {
    /// Lets the invariant read the [clocks](Cluster::monotonic) of the nodes. It is still evaluated
    /// only at events. `explore` and runs over UDP skip it.
    pub fn timed(self) {
        *self.0 = self.0.clone().timed();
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
    /// Returns the states of the nodes that are up, and have not acted Byzantine.
    pub fn states(&self) -> impl Iterator<Item = &'a N> + use<'a, N> {
        self.views.iter().filter_map(|view| view.state()?.state.as_ref())
    }

    /// Returns the state of a node, or `None` if it is down, has not started or has acted Byzantine.
    #[track_caller]
    pub fn state(&self, node: NodeId) -> Option<&'a N> {
        self.view(node).state()?.state.as_ref()
    }

    /// Returns the disks of the nodes that have not acted Byzantine, even of those that are down.
    pub fn disks(&self) -> impl Iterator<Item = &'a N::Disk> + use<'a, N> {
        self.views.iter().filter(|view| !view.is_byzantine()).map(NodeView::disk)
    }

    /// Returns the disk of a node, even if it is down.
    #[track_caller]
    pub fn disk(&self, node: NodeId) -> &'a N::Disk {
        self.view(node).disk()
    }

    /// Returns the current reading of a node's wall clock.
    ///
    /// # Panics
    /// Panics unless the invariant is [timed](Declared::timed).
    #[track_caller]
    pub fn now(&self, node: NodeId) -> LocalTime {
        self.view(node).now()
    }

    /// Returns the current reading of a node's monotonic clock.
    ///
    /// # Panics
    /// Panics unless the invariant is [timed](Declared::timed).
    #[track_caller]
    pub fn monotonic(&self, node: NodeId) -> LocalTime {
        self.view(node).monotonic()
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
