//! Multicasts whose casts and deliveries bear the stamps of a clock, as scenarios see them.

use abstractions::clock::property::{askable, checker};
use abstractions::clock::{AnyTime, Clocked};
use abstractions::multicast::{BestEffort, Cast, Multicast};
use sim_core::kernel::text::Text;

use super::judges;
use crate::family::{Family, Judge};
use crate::format::{Fields, Variation};

type Unclocked = Multicast<Text, BestEffort>;

impl Family for Clocked<Text, AnyTime, BestEffort> {
    const OPERATIONS: &'static [&'static str] = Unclocked::OPERATIONS;
    const SAMPLE_OPERATIONS: &'static [Variation] = Unclocked::SAMPLE_OPERATIONS;
    const BETWEEN_PROCESSES: &'static [&'static str] = &[
        "consistent_with_causality",
        "characterizes_causality",
        "total_order",
        "consistency",
    ];

    fn read(operation: &mut Fields<'_>) -> Option<Cast<Text>> {
        Unclocked::read(operation)
    }

    fn again(request: &Cast<Text>, n: u64) -> Cast<Text> {
        Unclocked::again(request, n)
    }

    fn properties() -> Vec<Judge<Self>> {
        judges(askable::<BestEffort>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn promises(property: &str) -> bool {
        Unclocked::promises(property)
    }
}
