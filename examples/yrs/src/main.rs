//! The `stormglass` command with the yrs adapter.

use stormglass::Registry;

fn main() {
    stormglass::main(&Registry::new().with::<yrs_example::Yrs>())
}
