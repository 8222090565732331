//! Saga properties and their checkers.
//!
//! Sagas provide the ACID properties (Haerder and Reuter 1983) except isolation. A scenario can
//! assert `isolation`, but sagas do not guarantee it.

mod all_or_nothing;
mod integrity;
mod isolation;
mod saga_metrics;
mod termination;
#[cfg(test)]
mod tests;

use base::property_table::properties;

use super::port::Sagas;
use all_or_nothing::all_or_nothing;
use integrity::integrity;
use isolation::isolation;
pub use saga_metrics::SagaMetrics;
use termination::termination;

properties! {
    /// The properties that a scenario can assert for sagas.
    pub const ASSERTABLE;
    pub fn checker() -> Sagas;

    Liveness termination => termination(),
        "Every saga that has begun eventually commits or aborts.";
    Safety all_or_nothing => all_or_nothing(),
        "When a saga commits, all of its steps have been executed. When it aborts, all executed \
         steps have been compensated.";
    Safety integrity => integrity(),
        "No service executes a step twice, or compensates a step that is not executed or already \
         compensated.";
    Safety isolation => isolation(),
        "No step is rejected because of a step of another saga that is later compensated.";
}
