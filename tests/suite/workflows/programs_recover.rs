//! Laws 1 and 6 for external programs, and the phases on which their verdicts depend.
//!
//! The inputs are the scenarios that `stormglass maelstrom` generates for each workload.

use std::ops::RangeInclusive;

use serde_json::Value;

use super::prerequisites::{has_python_and_ptrace, python_executable};
use super::project::{FILE, Project};

const NODE: &str = include_str!("node.py");
const WORKLOADS: [&str; 10] = [
    "lin-kv",
    "echo",
    "unique-ids",
    "broadcast",
    "g-set",
    "g-counter",
    "pn-counter",
    "kafka",
    "txn-rw-register",
    "txn-list-append",
];
const WORKLOAD_SECONDS: u64 = 3;

/// Checks a law for a correct program of the first `count` workloads.
fn check_workloads(count: usize, law: impl Fn(&mut Project) -> Result<(), String>) {
    if !has_python_and_ptrace() {
        return;
    }
    let python = python_executable().expect("python3 should start");
    let limit = WORKLOAD_SECONDS.to_string();
    for workload in &WORKLOADS[..count] {
        let mut project = Project::new();
        project.write("node.py", NODE);
        let options = ["-w", workload, "--nodes", "3", "--time-limit", &limit, "-o", FILE];
        let program = ["--bin", python, "--", "-S", "node.py", workload];
        let created = project.pass(&[&["maelstrom"], &options[..], &program].concat());
        if let Err(problem) = created.and_then(|_| law(&mut project)) {
            panic!("{workload}: {problem}\n{project}");
        }
    }
}

fn a_correct_program_passes(&(workloads, runs): &(usize, &str)) {
    check_workloads(workloads, |project| {
        let report = project.pass(&["check", FILE, "--seeds", runs, "--max-inconclusive", "2"])?;
        if report.contains("undetected") {
            return Err("a pass has a caveat".to_owned());
        }
        project.pass(&["sweep", FILE, "-s", "n=1,2", "--seeds", "1"]).map(drop)
    });
}
in_both_tiers!(a_correct_program_passes, &(1, "4"), &(super::WORKLOADS.len(), "50"));

#[test]
#[ignore = "slow: searches and shrinks a program of each workload"]
fn a_program_that_hangs_fails_until_it_is_fixed() {
    check_workloads(WORKLOADS.len(), |project| {
        project.write("node.py", &NODE.replace("GIVES_UP = True", "GIVES_UP = False"));
        let (_, report) = project.execute(&["check", FILE, "--seeds", "40"]);
        if !report.contains("failed 3 times") {
            return Err("the search misses the bug".to_owned());
        }
        let replay = ["check", FILE, "--seeds", "1"];
        if !project.execute(&replay).1.contains("still fails") {
            return Err("the saved failure passes with the bug".to_owned());
        }
        project.write("node.py", NODE);
        if project.pass(&replay)?.contains("passes now") {
            Ok(())
        } else {
            Err("the saved failure does not pass with the fix".to_owned())
        }
    });
}

fn generated_faults_end_with_the_workload(runs: RangeInclusive<u64>) {
    let families = "restarts,partitions,pauses,delays,targeted-delays,losses,clocks";
    check_workloads(1, |project| {
        let mut faults = 0;
        for run in runs.clone() {
            project.execute(&["check", FILE, "--chaos", families, "--run", &run.to_string()]);
            project.pass(&["export", "--to", "jsonl", "--all", "-o", &format!("{run}.jsonl")])?;
            let mut open = 0;
            for line in project.read(&format!("{run}.jsonl")).lines() {
                let event: Value = serde_json::from_str(line).map_err(|it| it.to_string())?;
                match event["kind"].as_str() {
                    Some("fault" | "crash") => open += 1,
                    Some("fault_end" | "recover") => open -= 1,
                    _ => continue,
                }
                faults += 1;
                if event["t"].as_u64() > Some(WORKLOAD_SECONDS * 1_000_000_000) {
                    return Err(format!("run {run} has a fault after its workload: {line}"));
                }
            }
            if open != 0 {
                return Err(format!("run {run} has a fault that does not end"));
            }
        }
        if faults >= runs.clone().count() {
            Ok(())
        } else {
            Err(format!("only {faults} faults fired"))
        }
    });
}
// The first run of a search has no generated faults.
in_both_tiers!(generated_faults_end_with_the_workload, 2..=2, 1..=100);
