//! The `stormglass` command with the omnipaxos adapter.

use stormglass::Registry;

fn main() {
    stormglass::main(&Registry::new().with::<omnipaxos_example::OmniPaxos>())
}
