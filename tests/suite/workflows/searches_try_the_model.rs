//! A search passes only if it has tried the fault that the scenario's `fault_model` allows, unless the
//! scenario or the command excludes that fault.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::project::{FILE, Project};

/// Correct protocols, each with a fault model, its family of faults, a request and an assertion.
const PROTOCOLS: [[&str; 5]; 4] = [
    ["EagerMulticast", "CrashStop", "crashes", r#"Multicast("a")"#, "no_duplication"],
    ["UniformMajorityAck", "CrashStop", "crashes", r#"Multicast("a")"#, "no_duplication"],
    ["QuorumRegister", "CrashStop", "crashes", r#"Write("a")"#, "linearizability"],
    ["Bracha", "Byzantine", "byzantine", r#"Multicast("a")"#, "no_duplication"],
];

fn search(project: &mut Project, options: &[&str]) -> Value {
    let document = project.json(&[&["check", FILE, "-j1"], options].concat());
    document.unwrap_or_else(|error| panic!("{error}\n{project}"))["scenarios"][0].clone()
}

fn holds(count: u64) {
    let mut inconclusive = 0;
    for seed in 0..count {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let [protocol, model, family, request, property] =
            *PROTOCOLS.choose(rng).expect("there should be protocols");
        let nodes = rng.random_range(1..5);
        let mut project = Project::new();
        let text = format!(
            r#"(name: "s", nodes: {nodes}, protocol: {protocol}, fault_model: {model},
            workload: [(at: 1ms, node: All, do: {request})], expect: ["always {property}"])"#
        );
        project.write(FILE, &text);
        let result = search(&mut project, &["--seeds=60"]);
        let is_tried = result["coverage"]["fault_families"][family].as_u64() > Some(0);
        assert_eq!(result["verdict"], if is_tried { "pass" } else { "inconclusive" }, "{project}");
        if is_tried {
            continue;
        }
        inconclusive += 1;
        assert!(result["reason"].to_string().contains("faulty: 1"), "{project}");
        let no_faulty_node = format!("--set=fault_model={model}(faulty: 0)");
        for exception in [
            ["--seeds=60", &no_faulty_node],
            ["--seeds=60", "--chaos=delays,pauses"],
            ["--seeds=60", "--chaos=none"],
            ["--seeds=120", "--shard=1/2"],
            ["--seeds=49", "-q"],
        ] {
            let result = search(&mut project, &exception);
            assert_eq!(result["verdict"], "pass", "{project}");
            let not_tried = result["not_tried"].as_array();
            assert!(not_tried.is_some_and(|names| names.contains(&family.into())), "{project}");
        }
        search(&mut project, &["--seeds=120", "--shard=2/2"]);
        let merged = project.json(&["merge", "runs"]).expect("the shards should merge");
        assert_eq!(merged["verdict"], "inconclusive", "{project}");
    }
    assert!(inconclusive > 0 && inconclusive < count, "{inconclusive} of {count}");
}

in_both_tiers!(holds, 5, 40);
