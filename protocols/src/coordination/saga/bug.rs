//! Deliberate bugs that a scenario can enable in sagas.

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Bug {
    /// A coordinator does not persist its saga log.
    KeepsLogInMemory,
    /// Compensation is not idempotent: a service compensates its step again for each duplicate request.
    CompensatesTwice,
}
