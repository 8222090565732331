//! CPU time and memory measurements of the current process.

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};

/// The measurements of one implementation (a `Subject`) on one workload, taken in a separate
/// process.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Sample {
    /// Process CPU time spent building the nodes, in nanoseconds.
    pub setup_ns: u64,
    /// Process CPU time spent running the simulation, in nanoseconds.
    pub run_ns: u64,
    /// Number of messages delivered between nodes.
    pub deliveries: u64,
    /// Peak number of pending events, or 0 if the subject does not report it.
    pub pending_max: u64,
    /// Resident memory before setup, in bytes.
    pub bytes_start: u64,
    /// Resident memory after all nodes are built, in bytes.
    pub bytes_ready: u64,
    /// Peak resident memory (`VmHWM`), in bytes.
    pub bytes_peak: u64,
    /// Hash of the event sequence, or 0 if the subject does not compute one.
    pub fingerprint: u64,
}

/// The statistics that a subject reports after a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RunStats {
    pub deliveries: u64,
    pub pending_max: u64,
    pub fingerprint: u64,
}

/// Calls `build`, passes its result to `run`, and measures both phases.
pub fn measure<S>(build: impl FnOnce() -> S, run: impl FnOnce(S) -> RunStats) -> Sample {
    let bytes_start = status("VmRSS:");
    let start = cpu_ns();
    let built = build();
    let ready = cpu_ns();
    let bytes_ready = status("VmRSS:");
    let run_start = cpu_ns();
    let stats = run(built);
    Sample {
        setup_ns: ready - start,
        run_ns: cpu_ns() - run_start,
        deliveries: stats.deliveries,
        pending_max: stats.pending_max,
        bytes_start,
        bytes_ready,
        bytes_peak: status("VmHWM:"),
        fingerprint: stats.fingerprint,
    }
}

/// Returns the total CPU time of all threads of this process, in nanoseconds.
fn cpu_ns() -> u64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
}

/// Returns a field of `/proc/self/status` in bytes, or 0 if it is unavailable.
fn status(name: &str) -> u64 {
    let text = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    let kib = line.and_then(|rest| rest.trim().trim_end_matches(" kB").parse::<u64>().ok());
    kib.unwrap_or(0) * 1024
}
