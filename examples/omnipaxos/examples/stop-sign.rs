//! Shows without Stormglass that a stop sign can be counted twice. See `findings/stop-sign.md`.

mod common;

use common::{Cluster, Put, config};

/// Reconfigures a cluster with one decided entry, and returns whether every stopped server can read
/// that entry.
fn keeps_log(links_break: bool) -> bool {
    let mut cluster = Cluster::new();
    cluster.run(5);
    cluster.get(3).append(Put('a', 1)).unwrap();
    cluster.run(1);

    // The followers accept the stop sign.
    cluster.get(3).reconfigure(config(2, &[1, 2, 4]), None).unwrap();
    cluster.step();
    if links_break {
        // Their acknowledgments are lost.
        cluster.isolate(3);
        cluster.step();
        cluster.reconnect(3);
    }
    cluster.run(1_000);

    let mut is_intact = true;
    for pid in 1..=3 {
        let server = cluster.get(pid);
        let accepted = server.get_accepted_idx();
        let decided = server.get_decided_idx();
        let is_stopped = server.is_reconfigured().is_some();
        let table = cluster.table(pid);
        println!(
            "  server {pid}: accepted {accepted}, decided {decided}, stopped {is_stopped}, state \
             {table:?}"
        );
        is_intact &= !is_stopped || table.contains_key(&'a');
    }
    is_intact
}

fn main() {
    println!("Control: no link breaks");
    assert!(keeps_log(false), "the control failed");
    println!("The leader reconnects while the stop sign is undecided");
    assert!(keeps_log(true), "a stopped server cannot read a decided entry");
}
