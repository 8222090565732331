//! Published results for leaderless protocols: the stale read rate of partial quorums (Bailis et
//! al. 2012), and the guarantees of Ben-Or's algorithm for all coin flips (Ben-Or 1983).

use consensus::property::checker as of_consensus;
use consensus::{BenOr, BenOrSettings, Bit, Propose};
use engine::sim::{Setup, Sim};
use kernel::prelude::*;
use kernel::property::CheckResult;
use kernel::random::Delay;
use links::AssumedLink;
use replication::property::checker as of_registers;
use replication::{QuorumRegister, QuorumRegisterSettings, RegisterOperation, RequestTargets};

use super::{assert_within_tolerance, seed_sets};

fn setup(nodes: u32, seed: u64) -> Setup {
    let mut setup = Setup::new(nodes, seed);
    let min = SimDuration::from_millis(1);
    let max = SimDuration::from_millis(10);
    let latency = Delay::Uniform { min, max };
    setup.network.default_channel.latency =
        latency.sampler().expect("the delay distribution should be valid");
    setup
}

/// Writes a value, reads it long after the write has completed, and returns whether the read is
/// stale. Each operation contacts only its quorum, so exactly `write` nodes store the value.
fn is_stale(seed: u64, nodes: u32, read: u32, write: u32) -> bool {
    let settings = QuorumRegisterSettings {
        read_quorum: Some(read),
        write_quorum: Some(write),
        write_back: false,
        single_writer: true,
        targets: RequestTargets::Quorum,
    };
    let program = |_| QuorumRegister::<char, Reliable>::new(settings).over(AssumedLink::new());
    let mut sim = Sim::new(setup(nodes, seed), program);
    sim.request(SimDuration::ZERO, NodeId(0), RegisterOperation::Write('a'));
    // Every node is the reader equally often.
    let reader = u32::try_from(seed % u64::from(nodes)).expect("the node ID should fit in a u32");
    sim.request(
        SimDuration::from_secs(1),
        NodeId(reader),
        RegisterOperation::Read(replication::ReadId::default()),
    );
    let regularity =
        of_registers("regularity", nodes).expect("the register property should have a checker");
    sim.watch(regularity, SimDuration::ZERO);
    matches!(sim.run().verdicts[0].result, CheckResult::Violated(_))
}

#[expect(clippy::cast_precision_loss, reason = "run counts are far below 2^53")]
fn check_stale_read_rate(runs: u64) {
    for (nodes, read, write, published) in [
        (3, 1, 1, 2.0 / 3.0),
        (3, 1, 2, 1.0 / 3.0),
        (3, 2, 1, 1.0 / 3.0),
        (3, 2, 2, 0.0),
        (5, 2, 2, 0.3),
    ] {
        for seeds in seed_sets(runs) {
            let case = format!("stale reads, N={nodes}, R={read}, W={write}, seeds {seeds:?}");
            let stale = seeds.filter(|seed| is_stale(*seed, nodes, read, write));
            let measured = stale.count() as f64 / runs as f64;
            let tolerance = 3.0 * (published * (1.0 - published) / runs as f64).sqrt();
            assert_within_tolerance(&case, published, measured, tolerance);
        }
    }
}

#[test]
fn stale_read_rate_is_as_published() {
    check_stale_read_rate(600);
}

#[test]
#[ignore = "slow: 20,000 reads per row"]
fn published_stale_reads_of_partial_quorums() {
    check_stale_read_rate(20_000);
}

/// Runs consensus with a proposal from every node and returns the number of messages.
fn run_ben_or(seed: u64, nodes: u32, proposal: impl Fn(u32) -> Bit) -> u64 {
    let settings = BenOrSettings { max_faulty: None, bug: None };
    let program = |_| BenOr::<Reliable>::new(settings).over(AssumedLink::new());
    let mut sim = Sim::new(setup(nodes, seed), program);
    for node in 0..nodes {
        sim.request(SimDuration::ZERO, NodeId(node), Propose(proposal(node)));
    }
    let properties = ["termination", "agreement", "validity", "integrity"];
    for name in properties {
        let checker =
            of_consensus(name, nodes).expect("the consensus property should have a checker");
        sim.watch(checker, SimDuration::MAX);
    }
    let outcome = sim.run();
    for (name, verdict) in properties.iter().zip(&outcome.verdicts) {
        let held = matches!(verdict.result, CheckResult::Held(_));
        assert!(held, "{name}, n={nodes}, seed {seed}: {:?}", verdict.result);
    }
    outcome.counters.messages
}

/// Checks agreement, validity and termination in every run, and that unanimous proposals need only
/// one round.
fn check_ben_or_guarantees(runs: u64) {
    for nodes in [3, 5, 7, 9] {
        for seeds in seed_sets(runs) {
            for seed in seeds {
                run_ben_or(seed, nodes, |node| match node % 2 {
                    0 => Bit::Zero,
                    _ => Bit::One,
                });
                let messages_per_round = 2 * u64::from(nodes * (nodes - 1));
                assert_eq!(
                    run_ben_or(seed, nodes, |_| Bit::One),
                    messages_per_round,
                    "n={nodes}, seed {seed}"
                );
            }
        }
    }
}

#[test]
fn ben_or_terminates_in_every_run() {
    check_ben_or_guarantees(100);
}

#[test]
#[ignore = "slow: 3,000 runs per row"]
fn published_guarantees_of_ben_or() {
    check_ben_or_guarantees(3_000);
}
