//! Shows without Stormglass that a delta snapshot erases decided entries. See
//! `findings/delta-snapshot.md`.

mod common;

use common::{Cluster, Put};

/// Returns whether server 1 has the leader's state after it misses one entry.
fn catches_up(leader_compacts: bool) -> bool {
    let mut cluster = Cluster::new();
    cluster.run(5);
    cluster.get(3).append(Put('a', 1)).unwrap();
    cluster.run(1);
    println!("  server 1 before: {:?}", cluster.table(1));

    cluster.isolate(1);
    cluster.get(3).append(Put('b', 2)).unwrap();
    cluster.run(1);
    if leader_compacts {
        cluster.get(3).snapshot(None, true).unwrap();
    }
    cluster.reconnect(1);
    cluster.run(5);

    for pid in [1, 3] {
        let index = cluster.get(pid).get_decided_idx();
        println!("  server {pid} after: {:?} at decided index {index}", cluster.table(pid));
    }
    cluster.table(1) == cluster.table(3)
}

fn main() {
    println!("Control: the leader has compacted its log, so it sends a complete snapshot");
    assert!(catches_up(true), "the control failed");
    println!("The leader sends a delta snapshot");
    assert!(catches_up(false), "server 1 lost a decided entry");
}
