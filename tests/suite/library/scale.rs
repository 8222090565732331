//! The largest library scenarios, which need an optimized build.

use builtin::builtin_registry;
use run::testing::{is_large, runs};

use crate::golden::all_files;

/// Memory limit for a gossip run with a million nodes.
#[cfg(target_os = "linux")]
const PEAK_MAX_KIB: u64 = 256 << 10;

#[test]
#[ignore = "slow: a million nodes"]
fn large_scenarios_pass() {
    let large_files: Vec<_> =
        all_files().into_iter().filter(|file| is_large(builtin_registry(), file)).collect();
    assert!(!large_files.is_empty(), "the library should contain a large scenario");
    for file in large_files {
        assert!(!runs(builtin_registry(), &file).is_empty(), "{}", file.display());
    }
}

/// Returns the peak resident set size of this process, as reported by Linux.
#[cfg(target_os = "linux")]
fn peak_kib() -> u64 {
    let status =
        std::fs::read_to_string("/proc/self/status").expect("/proc/self/status should be readable");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let peak = line.and_then(|rest| rest.split_whitespace().next());
    peak.and_then(|kib| kib.parse().ok()).expect("/proc/self/status should report VmHWM in KiB")
}

/// Runs in a separate process, so that the peak memory reflects only this run.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow: a million nodes"]
fn million_node_run_fits_memory_limit() {
    let test_executable =
        std::env::current_exe().expect("the path of the test executable should be available");
    let child_test = "library::scale::million_node_run_reports_peak_memory";
    let child = std::process::Command::new(test_executable)
        .args([child_test, "--exact", "--ignored", "--nocapture"])
        .output()
        .expect("the child process should start");
    let stdout = String::from_utf8_lossy(&child.stdout).into_owned();
    assert!(child.status.success(), "{stdout}");
    let peak = stdout.lines().find_map(|line| line.split_once("peak KiB "));
    let peak = peak.and_then(|(_, kib)| kib.trim().parse::<u64>().ok());
    let peak = peak.unwrap_or_else(|| panic!("the child did not report its peak memory: {stdout}"));
    assert!(peak <= PEAK_MAX_KIB, "peak memory was {peak} KiB");
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow: the test above runs this in a child process"]
#[expect(clippy::print_stdout, reason = "the parent test reads this output")]
fn million_node_run_reports_peak_memory() {
    let gossip_runs =
        runs(builtin_registry(), crate::golden::library_dir().join("gossip/million.ron"));
    println!("\n{}", gossip_runs[0].title());
    println!("peak KiB {}", peak_kib());
}
