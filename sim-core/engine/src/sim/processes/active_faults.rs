//! The overlapping faults of one kind at one node.

use crate::trace::FaultNumber;

/// The active faults of one kind at a node, each with its fault number. Overlapping faults end
/// independently.
#[derive(Clone, Debug)]
pub(crate) struct ActiveFaults<T>(Vec<(T, FaultNumber)>);

impl<T> Default for ActiveFaults<T> {
    fn default() -> Self {
        ActiveFaults(Vec::new())
    }
}

impl<T> ActiveFaults<T> {
    /// Activates a fault.
    pub(crate) fn add(&mut self, value: T, fault: FaultNumber) {
        self.0.push((value, fault));
    }

    /// Deactivates the fault with the given number.
    pub(crate) fn remove(&mut self, fault: FaultNumber) {
        self.0.retain(|(_, other)| *other != fault);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&T, FaultNumber)> + Clone {
        self.0.iter().map(|(value, fault)| (value, *fault))
    }

    /// Returns the number of active faults that the scenario lists before `fault`. It selects the
    /// fault's random draws, which a fault later in the list therefore never changes.
    pub(crate) fn rank(&self, fault: FaultNumber) -> u64 {
        self.iter().filter(|(_, other)| *other < fault).count() as u64
    }

    /// Returns the most recently activated fault. For kinds of faults that cannot be combined, this
    /// is the one that applies.
    pub(crate) fn last(&self) -> Option<(&T, FaultNumber)> {
        self.iter().last()
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut().map(|(value, _)| value)
    }

    /// Returns the fault at a position in the order of activation.
    pub(crate) fn fault_at(&self, position: usize) -> Option<FaultNumber> {
        self.0.get(position).map(|(_, fault)| *fault)
    }
}
