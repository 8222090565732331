//! Exports the history of a run.

use format::Scenario;
use kernel::property::RunEnd;
use registry::engine_builder::RecordedObservation;

use super::execute::{Variation, observe};

/// Simulates a scenario and returns the input of the property checkers: the history and the end of
/// the run.
///
/// # Panics
/// If the protocol panics.
#[must_use]
pub fn record_history(scenario: &Scenario) -> (Vec<RecordedObservation>, RunEnd) {
    observe(scenario, &Variation::default(), |observations| {
        let history = observations.collect();
        (history, observations.finish().expect("the protocol should not panic").1)
    })
}

/// Runs a scenario, and returns its fingerprint and the lines of its history in Jepsen's EDN
/// format.
///
/// # Errors
/// Returns the reason if the port has no such history, or if the protocol panics.
pub fn jepsen_history(scenario: &Scenario) -> Result<(u64, Vec<String>), &'static str> {
    const UNSUPPORTED: &str =
        "a Jepsen history requires register or transaction operations, and this run has none";
    observe(scenario, &Variation::replay(scenario), |observations| {
        let mut writer = (scenario.protocol.entry.jepsen_history)().ok_or(UNSUPPORTED)?;
        observations.for_each(|it| writer.observe(&it));
        let (fingerprint, _) =
            observations.finish().map_err(|_| "a node failed while the run was repeated")?;
        Ok((fingerprint, writer.finish(&|node| node.to_string()).ok_or(UNSUPPORTED)?.1))
    })
}
