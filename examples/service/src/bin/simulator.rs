//! The `stormglass` command with the protocol of the first release.

use stormglass::prelude::*;

fn main() {
    stormglass::main(&Registry::new().with::<service::Release1>())
}
