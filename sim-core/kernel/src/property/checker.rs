//! The interface between the engine and a checker.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use super::{Caveat, CheckResult, Judge, Moment, Observation, Quiescence, RunEnd, Violation};
use crate::port::Port;
use crate::time::SimDuration;

/// An online checker for one property of the port `P`.
///
/// A checker must implement `Clone`, so that it can be reset and explored, and `Hash`, which
/// measures its memory use. An exhaustive exploration treats checkers that hash the same bytes as
/// equal, so derive `Hash` or cover the whole state.
pub trait Property<P: Port>: Fork<P> {
    /// Processes one observation.
    ///
    /// # Errors
    /// Returns a [`Violation`] as soon as the property is irrecoverably violated. If the violation
    /// is outside the assertion's [scope](super::Scope), the observations continue.
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation>;

    /// Returns the result at the end of the run. It disregards the violations that
    /// [`Property::observe`] has returned.
    fn finish(&mut self, end: &RunEnd) -> CheckResult;

    /// Returns the judge of the checker's [`Ledger`](super::Ledger), if it has one. Only a wrapper
    /// around another checker implements this.
    fn judge(&mut self) -> Option<&mut Judge> {
        None
    }

    /// Returns the checker of `quiescent`, which also needs the activity of the system. Only a
    /// wrapper around another checker implements this.
    fn quiescence(&mut self) -> Option<&mut Quiescence> {
        None
    }

    /// Returns the named parts of the property, such as the assertions that a program declares, each
    /// with whether this run has satisfied it. A search passes only if some run satisfies each part.
    fn parts(&self) -> BTreeMap<String, bool> {
        BTreeMap::new()
    }

    /// Returns the gaps in the evidence for the last result of [`Property::finish`]. Reports list
    /// them if the property held.
    fn caveats(&self) -> Vec<Caveat> {
        Vec::new()
    }

    /// Sets the time limit of a liveness property. Call it before the first observation.
    fn set_limit(&mut self, within: SimDuration) {
        if let Some(judge) = self.judge() {
            judge.set_limit(within);
        }
    }
}

/// A [`Property`] whose states can be compared, so that a search can recognize a state that it has
/// already visited. See [`Ignored`](super::Ignored).
pub trait Checker<P: Port>: Property<P> + Clone + Eq + Hash + 'static {}

impl<P: Port, T: Property<P> + Clone + Eq + Hash + 'static> Checker<P> for T {}

/// Object-safe versions of `Clone` and `Hash` for a boxed property. This trait is implemented for
/// every property that derives both.
#[diagnostic::on_unimplemented(note = "add `#[derive(Clone, Hash)]` to `{Self}`")]
pub trait Fork<P: Port> {
    /// Returns a copy with the same state.
    fn fork(&self) -> Box<dyn Property<P>>;

    /// Feeds the state to a hasher. The engine counts these bytes against the memory limit.
    fn hash_state(&self, hasher: &mut dyn Hasher);
}

impl<P: Port, T: Property<P> + Clone + Hash + 'static> Fork<P> for T {
    fn fork(&self) -> Box<dyn Property<P>> {
        Box::new(self.clone())
    }

    fn hash_state(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}

impl<P: Port> Hash for dyn Property<P> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.hash_state(hasher);
    }
}

impl<P: Port> Clone for Box<dyn Property<P>> {
    fn clone(&self) -> Self {
        (**self).fork()
    }
}
