//! Scenario bindings for multicast with clock timestamps on sends and deliveries.

use abstractions::clock::property::{askable, checker};
use abstractions::clock::{AnyTime, Clocked};
use abstractions::multicast::{BestEffort, Broadcast, Multicast};
use sim_core::kernel::text::Text;

use super::judges;
use crate::format::{Fields, Variation};
use crate::port_spec::{PortSpec, PropertySpec};

type Unclocked = Multicast<Text, BestEffort>;

impl PortSpec for Clocked<Text, AnyTime, BestEffort> {
    const OPERATIONS: &'static [&'static str] = Unclocked::OPERATIONS;
    const SAMPLE_OPERATIONS: &'static [Variation] = Unclocked::SAMPLE_OPERATIONS;
    const BETWEEN_PROCESSES: &'static [&'static str] = &[
        "consistent_with_causality",
        "characterizes_causality",
        "total_order",
        "consistency",
    ];

    fn read(operation: &mut Fields<'_>) -> Option<Broadcast<Text>> {
        Unclocked::read(operation)
    }

    fn again(request: &Broadcast<Text>, n: u64) -> Broadcast<Text> {
        Unclocked::again(request, n)
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        judges(askable::<BestEffort>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn promises(property: &str) -> bool {
        Unclocked::promises(property)
    }
}
