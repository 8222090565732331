//! Scenario bindings for shared memory.

use spec::shared_memory::property::{ASSERTABLE, AccessLatency, checker};
use spec::shared_memory::{Access, SharedMemory};

use super::build_property_specs;
use crate::format::{Fields, Variation, integer};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl PortSpec for SharedMemory {
    const OPERATIONS: &'static [&'static str] = &["Write", "Read"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[
        "Write(address: {node}, value: 100{n})",
        "Read(address: {node})",
    ])];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &["sequential_consistency"];

    fn read(operation: &mut Fields<'_>) -> Option<Access> {
        let is_write = match operation.name() {
            "Write" => true,
            "Read" => false,
            _ => return None,
        };
        let address = operation.field("address", integer(0..=u32::MAX), "Address, in words");
        if !is_write {
            return Some(Access::Read(address));
        }
        let doc = "Value to write. Each repetition adds 1.";
        let value = operation.field("value", integer(0..=u32::MAX), doc);
        Some(Access::Write(address, value.into()))
    }

    fn nth_request(access: &Access, n: u64) -> Access {
        match *access {
            Access::Write(address, value) => Access::Write(address, value.wrapping_add(n)),
            read @ Access::Read(_) => read,
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| checker(name))
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: AccessLatency::METRICS,
            observer: |_, _| Box::new(AccessLatency::default()),
        }]
    }
}
