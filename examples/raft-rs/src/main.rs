//! The `stormglass` command with the raft-rs adapter.

use stormglass::Registry;

fn main() {
    stormglass::main(&Registry::new().with::<raft_rs_example::RaftRs>())
}
