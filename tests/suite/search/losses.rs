//! The minimized scenario of a run that loses a message and becomes idle has no random loss.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use search::{Failure, ShrinkOptions, shrink};

use crate::golden::run_unexplained;
use crate::search::{never_cancel, scenario};

/// Protocols that give up after a few losses.
const SYSTEMS: [&str; 3] = [
    r#"protocol: BestEffortMulticast, links: Weaker(FairLoss),
    expect: ["eventually validity within 5s"],
    workload: [(every: "3ms", count: 3, node: 1, do: Multicast("x"))]"#,
    r#"protocol: EagerMulticast, links: Weaker(FairLoss), expect: ["eventually validity within 5s"],
    workload: [(every: "3ms", count: 3, node: 1, do: Multicast("x"))]"#,
    r#"protocol: RetryRpc(retries: 1), expect: ["eventually exactly_once_effect within 5s"],
    workload: [(every: "3ms", count: 3, node: 1, do: Call(Add))]"#,
];

#[test]
fn a_minimized_liveness_failure_does_not_depend_on_its_seed() {
    let mut failures = 0;
    for (seed, system) in (1..=30).zip(SYSTEMS.into_iter().cycle()) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let nodes = rng.random_range(2..=4);
        let loss = format!("loss: 0.{}", rng.random_range(3..=6));
        let network =
            if rng.random() { loss } else { format!("between: [(from: 1, to: 0, {loss})]") };
        let original = scenario(&format!(
            r#"(name: "s", seed: {seed}, nodes: {nodes}, network: ({network}), {system})"#
        ));
        for failure in Failure::from_run(&run_unexplained(&original)) {
            failures += 1;
            let text = shrink(&original, &failure, ShrinkOptions::default(), &never_cancel).text();
            assert!(!text.contains("loss:"), "{text}");
            for seed in 0..5 {
                let reseeded = scenario(&text).edited(|it| it.seed = seed).unwrap();
                assert!(failure.occurs_in(&run_unexplained(&reseeded)), "seed {seed}: {text}");
            }
        }
    }
    assert!(failures >= 10, "only {failures} runs failed");
}
