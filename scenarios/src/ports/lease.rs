//! Leases, as scenarios see them.

use abstractions::lease::property::{ASKABLE, checker};
use abstractions::lease::{Demand, Lease};

use super::judges;
use crate::family::{Family, Judge};
use crate::format::{Fields, Variation};

impl Family for Lease {
    const OPERATIONS: &'static [&'static str] = &["Acquire", "Release"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Acquire", "Release"])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &["mutual_exclusion"];

    fn read(operation: &mut Fields<'_>) -> Option<Demand> {
        match operation.name() {
            "Acquire" => Some(Demand::Acquire),
            "Release" => Some(Demand::Release),
            _ => None,
        }
    }

    fn properties() -> Vec<Judge<Self>> {
        judges(ASKABLE.iter().copied(), |name, _| checker(name))
    }
}
