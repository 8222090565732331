//! The largest library scenarios, which need a release build:
//!
//! ```text
//! cargo test --release -p stormglass-tests scale -- --ignored
//! ```

use scenarios::testing::{is_large, runs};
use shipped::shipped;

use crate::golden::all_files;

/// Memory limit for a gossip run with a million nodes.
#[cfg(target_os = "linux")]
const PEAK_MAX_KIB: u64 = 256 << 10;

#[test]
#[ignore = "release suite: a million nodes"]
fn the_large_scenarios_hold() {
    let large: Vec<_> = all_files()
        .into_iter()
        .filter(|file| is_large(shipped(), file))
        .collect();
    assert!(!large.is_empty(), "there is one");
    for file in large {
        assert!(!runs(shipped(), &file).is_empty(), "{}", file.display());
    }
}

/// Returns the peak resident set size of this process, as reported by Linux.
#[cfg(target_os = "linux")]
fn peak_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("it is Linux");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let peak = line.and_then(|rest| rest.split_whitespace().next());
    peak.and_then(|kib| kib.parse().ok())
        .expect("a number of KiB")
}

/// Runs in a separate process, so that the peak memory reflects only this run.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "release suite: a million nodes"]
fn a_million_nodes_need_little_memory() {
    let suite = std::env::current_exe().expect("this very program");
    let own = "scale::a_million_nodes_and_their_peak";
    let child = std::process::Command::new(suite)
        .args([own, "--exact", "--ignored", "--nocapture"])
        .output()
        .expect("it can be started");
    let said = String::from_utf8_lossy(&child.stdout).into_owned();
    assert!(child.status.success(), "{said}");
    let peak = said.lines().find_map(|line| line.split_once("peak KiB "));
    let peak = peak.and_then(|(_, kib)| kib.trim().parse::<u64>().ok());
    let peak = peak.unwrap_or_else(|| panic!("no peak in {said}"));
    assert!(peak <= PEAK_MAX_KIB, "{peak} KiB");
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "release suite: run in a process of its own by the test above"]
#[expect(clippy::print_stdout, reason = "for the test that started it")]
fn a_million_nodes_and_their_peak() {
    let all = runs(
        shipped(),
        crate::golden::library().join("gossip/million.ron"),
    );
    println!("\n{}", all[0].title());
    println!("peak KiB {}", peak_kib());
}
