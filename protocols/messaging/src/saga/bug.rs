//! Deliberate bugs that a scenario can enable in sagas.

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "protocol: Saga(bug: ..)")]
pub enum Bug {
    /// The coordinator does not persist its log, so a crash leaves sagas unfinished.
    KeepsLogInMemory,
    /// Compensation is not idempotent: a service compensates again on every request.
    CompensatesTwice,
}
