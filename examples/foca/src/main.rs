//! The `stormglass` command with the foca adapter.

use stormglass::Registry;

fn main() {
    stormglass::main(&Registry::new().with::<foca_example::Foca>())
}
