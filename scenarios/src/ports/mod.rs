//! Scenario bindings for the built-in ports: their operations, properties and metrics.

mod atomic_commit;
mod clock_sync;
mod clocked;
mod consensus;
mod crdt;
mod detector;
mod exclusion;
mod group;
mod lease;
mod link;
mod messaging;
mod multicast;
mod publish_subscribe;
mod register;
mod replicated_log;
mod rpc;
mod saga;
mod services;
mod shared_memory;
mod snapshot;

use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::port::Port;
use sim_core::kernel::property::{Property, PropertyInfo};

use crate::port_spec::PropertySpec;

/// Returns whether the property `name` is guaranteed rather than only assertable. A property that is not listed in
/// `assertable`, such as `quiescent`, is common to all ports and counts as guaranteed.
fn is_guaranteed(
    name: &str,
    guaranteed: &[PropertyInfo],
    mut assertable: impl Iterator<Item = PropertyInfo>,
) -> bool {
    guaranteed.iter().any(|info| info.name == name) || !assertable.any(|info| info.name == name)
}

/// A function that creates a property's checker by name.
type CheckerByName<P> = fn(&str, &Overlay) -> Option<Box<dyn Property<P>>>;

/// Returns a spec for each of `properties`. `checker` creates a property's checker from its name.
fn build_property_specs<P: Port>(
    properties: impl Iterator<Item = PropertyInfo>,
    checker: CheckerByName<P>,
) -> Vec<PropertySpec<P>> {
    let to_spec = |info: PropertyInfo| PropertySpec {
        info,
        checker: Box::new(move |overlay| {
            checker(info.name, overlay).expect("every listed property should have a checker")
        }),
    };
    properties.map(to_spec).collect()
}
