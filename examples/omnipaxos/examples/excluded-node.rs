//! Shows without Stormglass that a restarted server can fail to rejoin. See
//! `findings/excluded-node.md`.

mod common;

use omnipaxos::storage::Storage;
use omnipaxos_storage::memory_storage::MemoryStorage;

use common::{Cluster, Put, server};

/// Returns whether server 3 rejoins after it misses the first election.
fn rejoins(restarts: bool) -> bool {
    let mut cluster = Cluster::new();
    cluster.isolate(3);
    cluster.run(5);
    let promise = cluster.get(3).get_promise();
    let leader = cluster.get(2).get_promise();
    println!("  server 3 promised {promise:?}\n  server 2 leads with {leader:?}");
    if restarts {
        // The promise is all that server 3 has written.
        let mut storage = MemoryStorage::default();
        storage.set_promise(promise).unwrap();
        *cluster.get(3) = server(3, storage);
    }
    cluster.reconnect(3);
    cluster.run(1_000);

    cluster.get(2).append(Put('a', 1)).unwrap();
    cluster.get(3).append(Put('b', 2)).unwrap();
    cluster.run(10_000);
    for pid in 1..=3 {
        println!("  server {pid}: {:?}", cluster.table(pid));
    }
    cluster.table(3).len() == 2
}

fn main() {
    println!("Control: server 3 does not restart");
    assert!(rejoins(false), "the control failed");
    println!("Server 3 restarts");
    assert!(rejoins(true), "server 3 did not rejoin");
}
