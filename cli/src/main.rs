//! The `stormglass` binary, with the built-in protocols and scenarios.

#![forbid(unsafe_code)]

use stormglass::Registry;

fn main() {
    let registry = Registry::new().with_library(library::FILES);
    let registry = registry.and(stormglass::builtin_registry());
    #[cfg(feature = "programs")]
    let registry = registry.and(&stormglass::programs::registry());
    #[cfg(feature = "python")]
    let registry = registry.and(&stormglass::python::registry());
    stormglass::main(&registry)
}
