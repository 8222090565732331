//! Invariants over the internal state of nodes.
//!
//! Some guarantees are not visible at a port, for example that two logs agree on their common
//! prefix, or that a commit index never decreases. A layer
//! [declares](super::protocol::Protocol::invariants) such guarantees as predicates over its state.
//! The layer can be at any position in a stack, and can run on only some of the nodes.
//!
//! The simulator checks an invariant after every event if the scenario asserts it, as in
//! `always log_matching`. Invariants that are not asserted cost nothing.
//!
//! ```
//! use stormglass::kernel::invariant::Invariant;
//! use stormglass::prelude::*;
//!
//! /// Tracks the largest number received.
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct Maximum(u32);
//!
//! # impl Port for Maximum { type Request = u32; type Indication = Never; }
//! impl Protocol for Maximum {
//!     // …
//! #     type Offers = Maximum;
//! #     type Needs = Net<u32>;
//! #     type Timer = Never;
//! #     type Disk = ();
//! #     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
//! #         match event {
//! #             Event::Request(n) => fx.send(Group::All, n),
//! #             Event::Indication(arrival) => self.0 = arrival.msg,
//! #             _ => (),
//! #         }
//! #     }
//!     fn invariants() -> Vec<Invariant> {
//!         let description = "A node's value never decreases.";
//!         vec![Invariant::step(
//!             "never_decreases",
//!             description,
//!             |state: &Self| state.0,
//!             |&before, after| {
//!                 if after.0 < before {
//!                     Err(format!("value decreased from {before} to {}", after.0))
//!                 } else {
//!                     Ok(())
//!                 }
//!             },
//!         )]
//!     }
//! }
//! ```

use std::any::{Any, TypeId};
use std::borrow::Cow;
use std::rc::Rc;

use super::id::NodeId;
use super::property::{PropertyInfo, PropertyKind};
use super::protocol::Protocol;
use crate::protocol::StateSummary;

/// A read-only view of the layer `P` on one node, passed to invariants.
#[derive(Debug)]
pub struct NodeView<'a, P: Protocol> {
    /// The ID of the node.
    pub node: NodeId,
    is_up: bool,
    state: &'a P,
    disk: &'a P::Disk,
}

impl<'a, P: Protocol> NodeView<'a, P> {
    /// Returns the layer's volatile state, or `None` if the node is down.
    #[must_use]
    pub fn state(&self) -> Option<&'a P> {
        self.is_up.then_some(self.state)
    }

    /// Returns the layer's durable state, which is available even while the node is down.
    #[must_use]
    pub const fn disk(&self) -> &'a P::Disk {
        self.disk
    }
}

/// A named predicate over the state of nodes.
#[derive(Clone)]
pub struct Invariant {
    /// The name and description of the invariant.
    pub info: PropertyInfo,
    layer: TypeId,
    predicate: Predicate,
}

/// The result of checking an invariant. The error is a short description of the violation.
pub type InvariantResult = Result<(), String>;

type GlobalPredicate = dyn Fn(&[NodeLayer<'_>]) -> InvariantResult;
type BinaryPredicate = dyn Fn(&dyn Any, &dyn Any) -> InvariantResult;
type Projection = dyn Fn(&dyn Any) -> Option<Box<dyn Any>>;

/// The type-erased predicate of an invariant.
#[derive(Clone)]
enum Predicate {
    /// A predicate over all nodes that run the layer, checked after every event.
    Global(Rc<GlobalPredicate>),
    /// A predicate over every pair of nodes that are up.
    Pairwise(Rc<BinaryPredicate>),
    /// A projection of one node's state before an event, and a predicate over that value and the
    /// state after the event.
    Step(Rc<Projection>, Rc<BinaryPredicate>),
}

/// The methods of a [`Protocol`] that describe its state.
trait Describe: core::fmt::Debug {
    fn summary(&self) -> Option<StateSummary>;
    fn tasks(&self) -> Vec<String>;
    fn export(&self) -> Option<String>;
    fn decodes(&self, disk: &dyn Any, node: NodeId, nodes: u32) -> bool;
}

impl<P: Protocol> Describe for P {
    fn summary(&self) -> Option<StateSummary> {
        self.state_summary()
    }

    fn tasks(&self) -> Vec<String> {
        (P::hooks().waiting_tasks)(self)
    }

    fn export(&self) -> Option<String> {
        (P::hooks().export_state)(self)
    }

    fn decodes(&self, disk: &dyn Any, node: NodeId, nodes: u32) -> bool {
        disk.downcast_ref().is_some_and(|disk| (P::hooks().decodes)(self, disk, node, nodes))
    }
}

/// A type-erased reference to a layer and its stable storage.
#[derive(Clone, Copy)]
pub struct LayerRef<'a> {
    type_id: TypeId,
    state: &'a dyn Any,
    described: &'a dyn Describe,
    disk: &'a dyn Any,
}

impl<'a> LayerRef<'a> {
    /// Creates a reference to the layer `P`.
    pub fn of<P: Protocol>(state: &'a P, disk: &'a P::Disk) -> LayerRef<'a> {
        LayerRef { type_id: TypeId::of::<P>(), state, described: state, disk }
    }

    /// Returns the layer's state, without its stable storage.
    #[must_use]
    pub const fn state(&self) -> &'a dyn core::fmt::Debug {
        self.described
    }

    /// Returns the layer's [`Protocol::state_summary`].
    #[must_use]
    pub fn state_summary(&self) -> Option<StateSummary> {
        self.described.summary()
    }

    /// Returns the layer's [waiting tasks](crate::protocol::Hooks::waiting_tasks).
    #[must_use]
    pub fn waiting_tasks(&self) -> Vec<String> {
        self.described.tasks()
    }

    /// Returns the layer's [exported state](crate::protocol::Hooks::export_state).
    #[must_use]
    #[doc(hidden)] // For the adapters.
    pub fn export_state(&self) -> Option<String> {
        self.described.export()
    }

    /// Returns whether the layer [can read its disk](crate::protocol::Hooks::decodes).
    #[must_use]
    #[doc(hidden)] // For the engine.
    pub fn decodes(&self, node: NodeId, nodes: u32) -> bool {
        self.described.decodes(self.disk, node, nodes)
    }
}

/// A layer together with the node that runs it.
#[derive(Clone, Copy)]
#[doc(hidden)] // For the engine.
pub struct NodeLayer<'a> {
    pub node: NodeId,
    pub is_up: bool,
    pub layer: LayerRef<'a>,
}

impl Invariant {
    /// Creates an invariant over all nodes that run the layer `P`. `rule` must hold after every
    /// event.
    pub fn global<P: Protocol>(
        name: &'static str,
        description: &'static str,
        rule: impl Fn(&[NodeView<'_, P>]) -> InvariantResult + 'static,
    ) -> Invariant {
        let rule = move |all_layers: &[NodeLayer<'_>]| {
            let views = all_layers.iter().filter_map(|entry| {
                Some(NodeView {
                    node: entry.node,
                    is_up: entry.is_up,
                    state: entry.layer.state.downcast_ref()?,
                    disk: entry.layer.disk.downcast_ref()?,
                })
            });
            rule(&views.collect::<Vec<_>>())
        };
        Invariant::new::<P>(name, description, Predicate::Global(Rc::new(rule)))
    }

    /// Creates an invariant over every pair of nodes that run the layer `P` and are up. `rule`
    /// receives the node with the lower ID first.
    ///
    /// This is faster than a [global](Invariant::global) invariant. After an event, only the pairs
    /// that include the event's node are checked.
    pub fn pairwise<P: Protocol>(
        name: &'static str,
        description: &'static str,
        rule: impl Fn(&P, &P) -> InvariantResult + 'static,
    ) -> Invariant {
        Invariant::new::<P>(name, description, Predicate::Pairwise(erase_type(rule)))
    }

    /// Creates an invariant over state transitions. `project` extracts a value from a node's state
    /// before each event, and `rule` receives that value and the state after the event. States are
    /// not compared across a crash and restart.
    ///
    /// Keep the value small. Cloning a growing state before every event makes a run quadratic.
    pub fn step<P: Protocol, V: 'static>(
        name: &'static str,
        description: &'static str,
        project: impl Fn(&P) -> V + 'static,
        rule: impl Fn(&V, &P) -> InvariantResult + 'static,
    ) -> Invariant {
        let project =
            move |state: &dyn Any| Some(Box::new(project(state.downcast_ref()?)) as Box<dyn Any>);
        Invariant::new::<P>(name, description, Predicate::Step(Rc::new(project), erase_type(rule)))
    }

    fn new<P: Protocol>(
        name: &'static str,
        description: &'static str,
        predicate: Predicate,
    ) -> Invariant {
        Invariant {
            info: PropertyInfo::new(name, PropertyKind::Safety, description),
            layer: TypeId::of::<P>(),
            predicate,
        }
    }

    /// Returns whether this is a step invariant.
    #[doc(hidden)] // For the engine.
    pub const fn is_step(&self) -> bool {
        matches!(self.predicate, Predicate::Step(..))
    }

    /// Returns the values that a step invariant needs from the layers of a node before an event.
    #[doc(hidden)] // For the engine.
    pub fn project(&self, layers: &[NodeLayer<'_>]) -> Vec<Box<dyn Any>> {
        match &self.predicate {
            Predicate::Step(project, _) => {
                layers.iter().filter_map(|it| project(it.layer.state)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Checks the invariant after an event on `node`. Global and pairwise invariants are checked
    /// against `all_layers`. A step invariant compares `before`, which comes from
    /// [`Invariant::project`], with `after`, the layers of `node`.
    ///
    /// If a node runs the layer more than once, each instance is checked separately. Returns `None`
    /// if this is a step invariant and there is no previous state to compare.
    #[doc(hidden)] // For the engine.
    pub fn check(
        &self,
        all_layers: &[NodeLayer<'_>],
        (node, before, after): (NodeId, &[Box<dyn Any>], &[NodeLayer<'_>]),
    ) -> Option<InvariantResult> {
        match &self.predicate {
            Predicate::Global(rule) => {
                let mut remaining = self.matching_layers(all_layers);
                if remaining.is_sorted_by(|left, next| left.node < next.node) {
                    return Some(rule(&remaining));
                }
                loop {
                    // Check the first instance on each node, then the second, and so on.
                    let mut first = Vec::with_capacity(remaining.len());
                    let mut others = Vec::new();
                    for &entry in remaining.iter() {
                        let is_repeat = first
                            .last()
                            .is_some_and(|last: &NodeLayer<'_>| last.node == entry.node);
                        if is_repeat { &mut others } else { &mut first }.push(entry);
                    }
                    let outcome = rule(&first);
                    if outcome.is_err() || others.is_empty() {
                        return Some(outcome);
                    }
                    remaining = Cow::Owned(others);
                }
            }
            Predicate::Pairwise(rule) => {
                let layers = self.matching_layers(all_layers);
                // The n-th instance on one node is compared only with the n-th instance on other
                // nodes.
                let instance = |index: usize| {
                    let earlier = layers[..index].iter().rev();
                    earlier.take_while(|it| it.node == layers[index].node).count()
                };
                let changed = (0..layers.len()).filter(|index| layers[*index].node == node);
                for (left, right) in
                    changed.flat_map(|left| (0..layers.len()).map(move |it| (left, it)))
                {
                    let a = &layers[left.min(right)];
                    let b = &layers[left.max(right)];
                    if a.node == b.node || !a.is_up || !b.is_up || instance(left) != instance(right)
                    {
                        continue;
                    }
                    if let Err(message) = rule(a.layer.state, b.layer.state) {
                        return Some(Err(format!("{} and {}: {message}", a.node, b.node)));
                    }
                }
                Some(Ok(()))
            }
            Predicate::Step(..) if before.is_empty() => None,
            Predicate::Step(_, rule) => {
                let after = self.matching_layers(after);
                let pairs = before.iter().zip(after.iter());
                let mut outcome = pairs.map(|(a, b)| rule(&**a, b.layer.state));
                let result = outcome.find(Result::is_err).unwrap_or(Ok(()));
                Some(result.map_err(|message| format!("{}: {message}", node.named())))
            }
        }
    }

    /// Returns the layers that this invariant applies to.
    fn matching_layers<'f, 'a>(&self, all_layers: &'f [NodeLayer<'a>]) -> Cow<'f, [NodeLayer<'a>]> {
        let applies = |entry: &NodeLayer<'_>| self.applies_to(entry.layer);
        if all_layers.iter().all(applies) {
            Cow::Borrowed(all_layers)
        } else {
            all_layers.iter().copied().filter(applies).collect()
        }
    }

    /// Returns whether this invariant applies to `layer`.
    #[inline]
    #[doc(hidden)] // For the engine.
    pub fn applies_to(&self, layer: LayerRef<'_>) -> bool {
        layer.type_id == self.layer
    }
}

/// Erases the argument types of a predicate.
fn erase_type<A: 'static, B: 'static>(
    rule: impl Fn(&A, &B) -> InvariantResult + 'static,
) -> Rc<BinaryPredicate> {
    Rc::new(move |a: &dyn Any, b: &dyn Any| match (a.downcast_ref(), b.downcast_ref()) {
        (Some(a), Some(b)) => rule(a, b),
        _ => Ok(()),
    })
}
