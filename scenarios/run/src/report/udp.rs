//! The part of a report that only a run over UDP has.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::MetricsReport;
use crate::Verdict;

/// The 50th, 90th and 99th percentiles of the time from send to receipt, in nanoseconds.
pub type Latencies = [u64; 3];

/// The deployment of a UDP run, and the simulation of the same scenario.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UdpReport {
    /// The hosts and processes, such as `4 nodes on 127.0.0.1, one process`.
    pub deployment: String,
    /// Whether each node ran in a separate process.
    pub separate_processes: bool,
    /// Whether the run was assembled from separate recordings, whose clocks may disagree.
    pub is_collected: bool,
    /// The bound on that disagreement in nanoseconds, if the clocks were synchronized.
    pub clock_uncertainty_ns: Option<u64>,
    /// The measured latencies. Missing if the run was collected, or no message arrived.
    pub message_latency_ns: Option<Latencies>,
    /// The socket counters of each process.
    pub datagrams: Vec<Value>,
    /// The sums of those counters.
    pub datagram_totals: DatagramCounts,
    /// The simulation.
    pub simulated: SimulatedRun,
}

/// The numbers of datagrams in all processes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DatagramCounts {
    /// The datagrams that were sent.
    pub sent: u64,
    /// The datagrams that were received.
    pub received: u64,
    /// The datagrams that were sent but not received.
    pub lost: u64,
    /// The datagrams that the sender's host refused to send.
    pub refused: u64,
    /// The received datagrams that were rejected as invalid.
    pub invalid: u64,
    /// Whether every process recorded its final counters. A killed one lacks its last second.
    pub is_complete: bool,
}

/// The results of the simulation with which a UDP run is compared.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SimulatedRun {
    /// The overall result.
    pub verdict: Verdict,
    /// The metrics of the whole run.
    pub metrics: MetricsReport,
    /// The latencies. Missing if no message arrived.
    pub message_latency_ns: Option<Latencies>,
}
