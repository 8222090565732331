//! The `stormglass` command, extended with this crate's protocols.

fn main() {
    stormglass::main(&crate0::registry())
}
