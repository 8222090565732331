//! The `stormglass` command without the scenario library.

use stormglass::{Registry, builtin_registry, external};

fn main() {
    stormglass::main(&Registry::new().and(builtin_registry()).and(&external::registry()))
}
