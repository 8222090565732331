//! Checks one invariant during a run, and skips the evaluations whose result is known.

use std::any::Any;
use std::cell::OnceCell;

use kernel::id::NodeId;
use kernel::invariant::{Invariant, InvariantResult, NodeLayer};

/// The layers that the invariants inspect after an event.
pub(super) struct Inspection<'a, 'c> {
    pub(super) node: NodeId,
    /// Whether the node has just handled the event, instead of crashing, for example.
    pub(super) has_stepped: bool,
    pub(super) own_layers: Vec<NodeLayer<'a>>,
    pub(super) collect_all: &'c dyn Fn() -> Vec<NodeLayer<'a>>,
    pub(super) all_layers: OnceCell<Vec<NodeLayer<'a>>>,
}

/// An invariant, and its progress in a run.
pub(super) struct Monitor {
    pub(super) invariant: Invariant,
    /// The number of states in which it was checked.
    pub(super) states: u64,
    /// The values that a step invariant extracted before the current event.
    before: Vec<Box<dyn Any>>,
    /// The hash of each node's [inputs](Invariant::reading) at its last evaluation.
    evaluated: Vec<Option<u64>>,
}

impl Monitor {
    pub(super) const fn new(invariant: Invariant, states: u64) -> Monitor {
        Monitor { invariant, states, before: Vec::new(), evaluated: Vec::new() }
    }

    /// Saves the inputs of a step invariant, before a node handles an event.
    #[inline]
    pub(super) fn begin_step(&mut self, layers: &[NodeLayer<'_>]) {
        self.invariant.project(layers, &mut self.before);
    }

    /// Makes the next event of each node evaluate the invariant.
    pub(super) fn forget_inputs(&mut self) {
        self.evaluated.clear();
    }

    #[inline]
    pub(super) fn check(&mut self, inspection: &Inspection<'_, '_>) -> InvariantResult {
        if self.invariant.is_step() {
            let before = if inspection.has_stepped { &self.before[..] } else { &[] };
            let result = self.invariant.check_step(before, &inspection.own_layers);
            self.states += u64::from(result.is_some());
            return result.unwrap_or(Ok(()));
        }
        self.states += 1;
        if self.has_new_inputs(inspection.node, &inspection.own_layers) {
            return self.evaluate(inspection);
        }
        let name = self.invariant.info.name;
        debug_assert_eq!(self.evaluate(inspection), Ok(()), "`{name}` reads more than it declares");
        Ok(())
    }

    fn evaluate(&self, inspection: &Inspection<'_, '_>) -> InvariantResult {
        let all_layers = inspection.all_layers.get_or_init(inspection.collect_all);
        self.invariant.check_state(all_layers, inspection.node)
    }

    /// Records the inputs of a node, and returns whether they may have changed.
    #[inline]
    fn has_new_inputs(&mut self, node: NodeId, layers: &[NodeLayer<'_>]) -> bool {
        let Some(hash) = self.invariant.hash_inputs(layers) else { return true };
        if self.evaluated.len() <= node.index() {
            self.evaluated.resize(node.index() + 1, None);
        }
        self.evaluated[node.index()].replace(hash) != Some(hash)
    }
}
