//! Mutual exclusion, as scenarios see it.

use abstractions::exclusion::property::{ASKABLE, Measures, checker};
use abstractions::exclusion::{Demand, Exclusion};

use super::judges;
use crate::family::{Family, Judge, Observer};
use crate::format::{Fields, Variation};

impl Family for Exclusion {
    const OPERATIONS: &'static [&'static str] = &["Enter", "Exit"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Enter", "Exit"])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &["mutual_exclusion", "request_order"];

    fn read(operation: &mut Fields<'_>) -> Option<Demand> {
        match operation.name() {
            "Enter" => Some(Demand::Enter),
            "Exit" => Some(Demand::Exit),
            _ => None,
        }
    }

    fn properties() -> Vec<Judge<Self>> {
        judges(ASKABLE.iter().copied(), |name, _| checker(name))
    }

    /// The order of requests that nobody has heard of yet is nobody's promise.
    fn promises(property: &str) -> bool {
        property != "request_order"
    }

    fn observers() -> Vec<Observer<Self>> {
        vec![Observer {
            metrics: Measures::METRICS,
            observer: |_, _| Box::new(Measures::default()),
        }]
    }
}
