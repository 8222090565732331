//! The `stormglass` command with the dispatcher.

use stormglass::Registry;

fn main() {
    stormglass::main(&Registry::new().with::<dispatch_example::Dispatch>())
}
