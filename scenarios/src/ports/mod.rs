//! Scenario bindings for the built-in ports: their operations, properties and metrics.

mod atomic_commit;
mod clocked;
mod consensus;
mod detector;
mod exclusion;
mod lease;
mod link;
mod messaging;
mod multicast;
mod publish_subscribe;
mod register;
mod replicated_log;
mod rpc;
mod saga;

use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::port::Port;
use sim_core::kernel::property::{Property, PropertyInfo};

use crate::port_spec::PropertySpec;
pub use messaging::body;
pub use publish_subscribe::conditions;
pub use rpc::Services;

/// Returns whether the property `name` is guaranteed rather than only assertable. Properties common to all ports are
/// guaranteed.
fn is_promised(
    name: &str,
    promised: &[PropertyInfo],
    mut askable: impl Iterator<Item = PropertyInfo>,
) -> bool {
    promised.iter().any(|about| about.name == name) || !askable.any(|about| about.name == name)
}

/// A function that creates a property's checker by name.
type ByName<P> = fn(&str, &Overlay) -> Option<Box<dyn Property<P>>>;

/// Returns the specs for the properties in `all`, using a function that creates their checkers by name.
fn judges<P: Port>(
    all: impl Iterator<Item = PropertyInfo>,
    checker: ByName<P>,
) -> Vec<PropertySpec<P>> {
    let judge = |about: PropertyInfo| PropertySpec {
        about,
        checker: Box::new(move |overlay| {
            checker(about.name, overlay).expect("every listed property has a checker")
        }),
    };
    all.map(judge).collect()
}
