use stormglass::consensus::raft::RaftSettings;
use stormglass::consensus::replicated_log::LogIndication;
use stormglass::prelude::*;
use stormglass::testing::{Simulation, simulate};

const TIMEOUT: SimDuration = SimDuration::from_secs(2);

fn leader(sim: &Simulation<'_, RaftSettings>) -> Option<NodeId> {
    sim.nodes().find(|node| sim.summary(*node).is_some_and(|it| it.phase == "leader"))
}

fn wait_for_commit(sim: &mut Simulation<'_, RaftSettings>, node: NodeId, text: &str) -> u64 {
    sim.wait_for_output(TIMEOUT, |at, output| match output {
        LogIndication::Committed { index, command } if at == node && command.as_str() == text => {
            Some(*index)
        }
        _ => None,
    })
}

#[test]
fn a_crashed_leader_catches_up() {
    simulate::<RaftSettings>("../tour/failover.ron", 1..=10, |sim| {
        let old = sim.wait_for(TIMEOUT, leader);
        let crash = sim.crash(old);
        let new = sim.wait_for(TIMEOUT, leader);
        sim.request(new, r#"Append("x")"#);
        let index = wait_for_commit(sim, new, "x");

        sim.skip_outputs();
        sim.end(crash);
        assert_eq!(wait_for_commit(sim, old, "x"), index);
    });
}
