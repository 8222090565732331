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

use super::canonical::StableHasher;
use super::driver::ProbeSource;
use super::either::Never;
use super::id::NodeId;
use super::port::Port;
use super::port_spec::PropertySpec;
use super::property::{Adapted, PropertyInfo, PropertyKind};
use super::protocol::Protocol;
use super::spelling::Spelling;
use super::time::LocalTime;
use crate::protocol::StateSummary;

/// A read-only view of the layer `P` on one node, passed to invariants.
#[derive(Debug)]
pub struct NodeView<'a, P: Protocol> {
    /// The ID of the node.
    pub node: NodeId,
    status: NodeStatus,
    pub(crate) state: &'a P,
    disk: &'a P::Disk,
}

impl<'a, P: Protocol> NodeView<'a, P> {
    /// Returns the layer's volatile state, or `None` if the node is down or has acted Byzantine.
    #[must_use]
    pub fn state(&self) -> Option<&'a P> {
        self.status.has_state().then_some(self.state)
    }

    /// Returns whether the node has acted Byzantine, so that its disk means nothing.
    #[must_use]
    pub const fn is_byzantine(&self) -> bool {
        self.status.is_byzantine
    }

    /// Returns the current reading of the node's wall clock.
    ///
    /// # Panics
    /// Panics unless the invariant is [timed](Invariant::timed).
    #[must_use]
    #[track_caller]
    pub fn now(&self) -> LocalTime {
        self.clocks().wall
    }

    /// Returns the current reading of the node's monotonic clock.
    ///
    /// # Panics
    /// Panics unless the invariant is [timed](Invariant::timed).
    #[must_use]
    #[track_caller]
    pub fn monotonic(&self) -> LocalTime {
        self.clocks().monotonic
    }

    #[track_caller]
    fn clocks(&self) -> Clocks {
        self.status
            .clocks
            .expect("an invariant that reads a clock must be declared with `.timed()`")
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
    /// Hashes the part of a layer that the predicate reads, if it is declared.
    inputs: Option<Rc<InputHasher>>,
}

/// The result of checking an invariant. The error is a short description of the violation.
pub type InvariantResult = Result<(), String>;

/// Receives the layers, and whether the invariant may read their clocks.
type GlobalPredicate = dyn Fn(&[NodeLayer<'_>], bool) -> InvariantResult;
type BinaryPredicate = dyn Fn(&dyn Any, &dyn Any) -> InvariantResult;
/// Stores a value in the slot, and reuses its allocation.
type Projection = dyn Fn(&dyn Any, &mut Box<dyn Any>);
type InputHasher = dyn Fn(&LayerRef<'_>, &mut StableHasher);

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
    /// A property that observes the probes of this source, like the outputs of a port.
    Probed(ProbeSource, Rc<PropertySpec<AnyPort>>),
}

/// A port that shows only that a node has received a request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct AnyPort;

impl Port for AnyPort {
    type Request = u8;
    type Indication = Never;
}

/// The methods of a [`Protocol`] that describe its state.
trait Describe: core::fmt::Debug {
    fn summary(&self) -> Option<StateSummary>;
    fn tasks(&self) -> Vec<String>;
    fn export(&self) -> Option<String>;
    fn decodes(&self, disk: &dyn Any, node: NodeId, nodes: u32) -> bool;
    fn disk_settings(&self, nodes: u32) -> Vec<(&'static str, u32)>;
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

    fn disk_settings(&self, nodes: u32) -> Vec<(&'static str, u32)> {
        (P::hooks().disk_settings)(self, nodes)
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

    /// Returns the type of the layer.
    #[must_use]
    #[doc(hidden)] // For the engine.
    pub const fn layer_type(&self) -> TypeId {
        self.type_id
    }

    /// Returns the layer, for its [probes](crate::driver::Probes).
    #[must_use]
    #[doc(hidden)] // For the engine.
    pub const fn as_any(&self) -> &'a dyn Any {
        self.state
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

    /// Returns the layer's [disk settings](crate::protocol::Hooks::disk_settings).
    #[must_use]
    #[doc(hidden)] // For the UDP runtime.
    pub fn disk_settings(&self, nodes: u32) -> Vec<(&'static str, u32)> {
        self.described.disk_settings(nodes)
    }
}

/// A layer together with the node that runs it.
#[derive(Clone, Copy)]
#[doc(hidden)] // For the engine.
pub struct NodeLayer<'a> {
    pub node: NodeId,
    pub status: NodeStatus,
    pub layer: LayerRef<'a>,
}

/// The facts about a node that its layers do not have.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)] // For the engine.
pub struct NodeStatus {
    pub is_up: bool,
    pub is_byzantine: bool,
    /// The readings of its clocks, if an invariant needs them.
    pub clocks: Option<Clocks>,
}

impl NodeStatus {
    /// The status of a correct node that is running.
    pub const UP: NodeStatus = NodeStatus { is_up: true, is_byzantine: false, clocks: None };

    const fn has_state(self) -> bool {
        self.is_up && !self.is_byzantine
    }
}

/// The readings of a node's clocks.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)] // For the engine.
pub struct Clocks {
    pub wall: LocalTime,
    pub monotonic: LocalTime,
}

impl Invariant {
    /// Creates an invariant over all nodes that run the layer `P`. `rule` must hold after every
    /// event.
    pub fn global<P: Protocol>(
        name: &'static str,
        description: &'static str,
        rule: impl Fn(&[NodeView<'_, P>]) -> InvariantResult + 'static,
    ) -> Invariant {
        let rule = move |all_layers: &[NodeLayer<'_>], is_timed: bool| {
            let views = all_layers.iter().filter_map(|entry| {
                let clocks = entry.status.clocks.filter(|_| is_timed);
                Some(NodeView {
                    node: entry.node,
                    status: NodeStatus { clocks, ..entry.status },
                    state: entry.layer.state.downcast_ref()?,
                    disk: entry.layer.disk.downcast_ref()?,
                })
            });
            let views = Vec::from_iter(views);
            with_readable_error(|| rule(&views))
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
        let project = move |state: &dyn Any, slot: &mut Box<dyn Any>| {
            let Some(value) = state.downcast_ref().map(&project) else { return };
            match slot.downcast_mut() {
                Some(previous) => *previous = value,
                None => *slot = Box::new(value),
            }
        };
        Invariant::new::<P>(name, description, Predicate::Step(Rc::new(project), erase_type(rule)))
    }

    /// Declares the inputs of a global or pairwise invariant. It is then evaluated only after an event
    /// that changes the numbers that `inputs` returns for the event's node. They must cover every
    /// field that the rule reads. A debug build panics if a skipped evaluation would have failed.
    ///
    /// # Panics
    /// Panics if the invariant is about another layer than `P`, or is [timed](Invariant::timed).
    #[must_use]
    pub fn reading<P: Protocol, const N: usize>(
        mut self,
        inputs: impl Fn(&P, &P::Disk) -> [u64; N] + 'static,
    ) -> Invariant {
        assert!(self.layer == TypeId::of::<P>(), "`{}` is about another layer", self.info.name);
        assert!(
            !self.info.reads_clocks,
            "`{}` is timed, so it cannot use `reading`",
            self.info.name
        );
        self.inputs = Some(Rc::new(move |layer, hasher| {
            if let (Some(state), Some(disk)) =
                (layer.state.downcast_ref(), layer.disk.downcast_ref())
            {
                inputs(state, disk).into_iter().for_each(|it| hasher.write_word(it));
            }
        }));
        self
    }

    /// Lets a global invariant read the [clocks](NodeView::monotonic) of the nodes. It is still
    /// evaluated only at events. `explore` and runs over UDP skip it.
    ///
    /// # Panics
    /// Panics unless the invariant is global, or if it uses [`Invariant::reading`].
    #[must_use]
    pub fn timed(mut self) -> Invariant {
        let name = self.info.name;
        assert!(
            matches!(self.predicate, Predicate::Global(_)),
            "`{name}` must be global to be timed"
        );
        assert!(self.inputs.is_none(), "`{name}` uses `reading`, so it cannot be timed");
        self.info.reads_clocks = true;
        self
    }

    pub(crate) fn probed<P: Protocol>(
        source: ProbeSource,
        property: PropertySpec<AnyPort>,
    ) -> Invariant {
        Invariant {
            info: property.info,
            layer: TypeId::of::<P>(),
            predicate: Predicate::Probed(source, Rc::new(property)),
            inputs: None,
        }
    }

    /// Returns the source of the probes, if a checker of the port decides this invariant.
    #[doc(hidden)] // For the registry.
    pub const fn probe_source(&self) -> Option<&ProbeSource> {
        match &self.predicate {
            Predicate::Probed(source, _) => Some(source),
            _ => None,
        }
    }

    /// Returns that checker, for any port.
    #[doc(hidden)] // For the registry.
    pub fn probed_property<Q: Port>(&self) -> Option<PropertySpec<Q>> {
        let Predicate::Probed(_, property) = &self.predicate else { return None };
        let property = Rc::clone(property);
        Some(PropertySpec::new(self.info, move |overlay| {
            Adapted::<Q, AnyPort>::new((property.checker)(overlay), |_| Some(&0), |_| None)
        }))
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
            inputs: None,
        }
    }

    /// Returns whether this is a step invariant.
    #[inline]
    #[doc(hidden)] // For the engine.
    pub const fn is_step(&self) -> bool {
        matches!(self.predicate, Predicate::Step(..))
    }

    /// Stores the values that a step invariant needs from the layers of a node before an event.
    #[inline]
    #[doc(hidden)] // For the engine.
    pub fn project(&self, layers: &[NodeLayer<'_>], values: &mut Vec<Box<dyn Any>>) {
        let Predicate::Step(project, _) = &self.predicate else { return };
        let mut count = 0;
        for entry in layers.iter().filter(|it| self.applies_to(it.layer)) {
            if count == values.len() {
                values.push(Box::new(()));
            }
            project(entry.layer.state, &mut values[count]);
            count += 1;
        }
        values.truncate(count);
    }

    /// Returns the hash of the [inputs](Invariant::reading) in the layers of a node.
    #[inline]
    #[doc(hidden)] // For the engine.
    pub fn hash_inputs(&self, layers: &[NodeLayer<'_>]) -> Option<u64> {
        let inputs = self.inputs.as_ref()?;
        let mut hasher = StableHasher::default();
        for entry in layers.iter().filter(|it| self.applies_to(it.layer)) {
            hasher.write_word(entry.status.has_state().into());
            inputs(&entry.layer, &mut hasher);
        }
        Some(hasher.finish())
    }

    /// Checks a step invariant. `before` comes from [`Invariant::project`], and `after` has the layers
    /// of the same node after its event. Returns `None` if there is no previous state to compare.
    #[inline]
    #[doc(hidden)] // For the engine.
    pub fn check_step(
        &self,
        before: &[Box<dyn Any>],
        after: &[NodeLayer<'_>],
    ) -> Option<InvariantResult> {
        let (Predicate::Step(_, rule), [_, ..]) = (&self.predicate, before) else { return None };
        let after = after.iter().filter(|it| self.applies_to(it.layer));
        for (value, entry) in before.iter().zip(after) {
            if let Err(message) = rule(&**value, entry.layer.state) {
                return Some(Err(format!("{}: {message}", entry.node.named())));
            }
        }
        Some(Ok(()))
    }

    /// Checks a global or pairwise invariant after an event on `node`. If a node runs the layer more
    /// than once, each instance is checked separately.
    #[doc(hidden)] // For the engine.
    pub fn check_state(&self, all_layers: &[NodeLayer<'_>], node: NodeId) -> InvariantResult {
        match &self.predicate {
            Predicate::Global(rule) => {
                let mut remaining = self.matching_layers(all_layers);
                if remaining.is_sorted_by(|left, next| left.node < next.node) {
                    return rule(&remaining, self.info.reads_clocks);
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
                    let outcome = rule(&first, self.info.reads_clocks);
                    if outcome.is_err() || others.is_empty() {
                        return outcome;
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
                let has_repeats = !layers.is_sorted_by(|left, next| left.node < next.node);
                for (left, right) in
                    changed.flat_map(|left| (0..layers.len()).map(move |it| (left, it)))
                {
                    let a = &layers[left.min(right)];
                    let b = &layers[left.max(right)];
                    let is_other_instance = has_repeats && instance(left) != instance(right);
                    let have_states = a.status.has_state() && b.status.has_state();
                    if a.node == b.node || !have_states || is_other_instance {
                        continue;
                    }
                    if let Err(message) = rule(a.layer.state, b.layer.state) {
                        return Err(format!("{} and {}: {message}", a.node, b.node));
                    }
                }
                Ok(())
            }
            Predicate::Step(..) | Predicate::Probed(..) => Ok(()),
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

    /// Returns the type of the layers that this invariant applies to.
    #[doc(hidden)] // For the engine.
    pub const fn layer(&self) -> TypeId {
        self.layer
    }

    /// Returns whether this invariant applies to `layer`.
    #[inline]
    fn applies_to(&self, layer: LayerRef<'_>) -> bool {
        layer.type_id == self.layer
    }
}

/// Evaluates a rule. If it fails, its message gets the spelling of reports, which must not affect
/// the result.
fn with_readable_error(rule: impl Fn() -> InvariantResult) -> InvariantResult {
    rule().map_err(|message| Spelling::Named.apply(&rule).err().unwrap_or(message))
}

/// Erases the argument types of a predicate.
fn erase_type<A: 'static, B: 'static>(
    rule: impl Fn(&A, &B) -> InvariantResult + 'static,
) -> Rc<BinaryPredicate> {
    Rc::new(move |a: &dyn Any, b: &dyn Any| match (a.downcast_ref(), b.downcast_ref()) {
        (Some(a), Some(b)) => with_readable_error(|| rule(a, b)),
        _ => Ok(()),
    })
}
