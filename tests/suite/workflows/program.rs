//! The `stormglass` command without the scenario library.

use stormglass::{Registry, builtin_registry, programs, python};

fn main() {
    let registry = Registry::new().and(builtin_registry());
    stormglass::main(&registry.and(&programs::registry()).and(&python::registry()))
}
