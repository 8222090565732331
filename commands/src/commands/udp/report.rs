//! The report of a UDP run, with its simulation.

use std::io;
use std::path::Path;
use std::time::Duration;

use engine::trace::{Trace, TraceEventKind};
use format::{Scenario, Sources};
use kernel::histogram::Histogram;
use kernel::property::Moment;
use run::report::{
    DatagramCounts, Latencies, MetricsReport, Note, RunReport, SimulatedRun, UdpReport,
};
use run::storage::run_directory::{self, RunFiles, SavedRun, TraceFile};
use run::storage::trace::TraceHeader;
use run::{Run, RunOptions, real_time_limitations};
use serde_json::json;
use udp::stats::LoopStats;

use crate::build_id::build_id;
use crate::output::console::Console;
use crate::output::run_report;

/// A finished UDP run and the simulation of the same scenario.
pub struct FinishedRun<'a> {
    pub sources: &'a Sources,
    pub scenario: &'a Scenario,
    pub run: &'a Run,
    pub simulated: &'a Run,
    /// Socket counters per process. Empty if `udp collect` assembled the run from separate
    /// recordings. Latencies are then omitted, because the hosts' clocks may disagree.
    pub loop_stats: &'a [LoopStats],
    /// Description of the deployment, such as `4 nodes on 127.0.0.1, one process`.
    pub deployment: String,
    /// Whether each node ran in a separate process.
    pub separate_processes: bool,
    /// The command that reproduces the run.
    pub reproduce: String,
}

/// Simulates the same scenario, with its trace.
pub fn simulate(scenario: &Scenario) -> Run {
    run::evaluate(scenario, RunOptions { record: true, ..RunOptions::default() })
}

impl FinishedRun<'_> {
    /// Returns the report.
    pub fn report(&self) -> RunReport {
        let has_counters = !self.loop_stats.is_empty();
        let udp = UdpReport {
            deployment: self.deployment.clone(),
            separate_processes: self.separate_processes,
            is_collected: false,
            clock_uncertainty_ns: None,
            message_latency_ns: if has_counters {
                latencies(self.run.trace.as_ref())
            } else {
                None
            },
            datagrams: self.loop_stats.iter().map(|it| json!(it)).collect(),
            datagram_totals: has_counters.then(|| self.datagram_totals()),
            simulated: SimulatedRun {
                verdict: self.simulated.verdict,
                metrics: MetricsReport::new(self.simulated),
                message_latency_ns: latencies(self.simulated.trace.as_ref()),
            },
        };
        let mut report = RunReport::new(self.sources, self.scenario, self.run);
        report.udp = Some(udp);
        report.reproduce.clone_from(&self.reproduce);
        let limitations = real_time_limitations(self.scenario, self.separate_processes);
        report.notes.extend(
            limitations.into_iter().map(|limitation| Note::NotAppliedOverUdp { limitation }),
        );
        report.notes.extend(self.host_notes());
        report.notes.extend(self.differences());
        report
    }

    /// Names the results that differ from those of the simulation.
    fn differences(&self) -> Vec<Note> {
        let pairs = self.run.assertions.iter().zip(&self.simulated.assertions);
        let differing = pairs.filter(|(real, simulated)| real.status != simulated.status);
        let mut notes =
            Vec::from_iter(differing.map(|(real, simulated)| Note::DiffersFromSimulation {
                expect: real.text.clone(),
                real: real.status,
                simulated: simulated.status,
            }));
        // A run that has panicked has no results.
        let [real, simulated] = [self.run, self.simulated].map(|it| it.verdict);
        if notes.is_empty() && real != simulated {
            notes.push(Note::VerdictDiffersFromSimulation { real, simulated });
        }
        notes
    }

    /// Writes the run directory `id` below `root`.
    pub fn save(
        &self,
        out: Console,
        report: &RunReport,
        (root, id): (&Path, &Path),
        wall_time: Duration,
    ) -> io::Result<SavedRun> {
        let FinishedRun { scenario, run, .. } = *self;
        let trace = run.trace.as_ref().map(|trace| {
            let header = TraceHeader::new(scenario, run_report::format_params(scenario));
            let mut file = TraceFile::create(root, id, &header)?;
            file.write_trace(trace);
            Ok(file)
        });
        let files =
            RunFiles { scenario, id: id.into(), report, run, wall_time, build: build_id(out) };
        run_directory::write(root, &files, trace.transpose())
    }

    fn sum(&self, counter: fn(&LoopStats) -> u64) -> u64 {
        self.loop_stats.iter().map(counter).sum()
    }

    fn datagram_totals(&self) -> DatagramCounts {
        DatagramCounts {
            sent: self.sum(|it| it.sockets.sent),
            received: self.sum(|it| it.sockets.received),
            lost: self.sum(|it| it.kernel_drops + it.sockets.send_losses.total()),
            refused: self.sum(|it| it.datagrams.datagrams - it.datagrams.accepted)
                + self.sum(|it| it.encryption.rejected()),
        }
    }

    /// Returns the drops and the stalls that this host caused.
    fn host_notes(&self) -> Vec<Note> {
        let sum = |counter| self.sum(counter);
        let drops = [
            (
                sum(|counts| counts.messages.too_large),
                "messages were larger than 64 KiB and not sent",
            ),
            (
                sum(|counts| counts.sockets.send_losses.too_long),
                "datagrams were not sent because they exceed the MTU of this host's interface, \
                 which must be at least 1228B for IPv4 and 1280B for IPv6",
            ),
            (
                sum(|counts| counts.sockets.send_losses.unreachable),
                "datagrams were not sent because this host has no route to the peer",
            ),
            (
                sum(|counts| counts.sockets.send_losses.prohibited),
                "datagrams were not sent because a firewall or a route of this host rejected them",
            ),
            (
                sum(|counts| counts.sockets.send_losses.other),
                "datagrams were not sent because of another socket error, such as a wrong address \
                 family",
            ),
            (
                sum(|counts| counts.messages.queue_full),
                "datagrams were dropped because the send buffer was full",
            ),
            (
                sum(|counts| counts.encryption.no_session),
                "datagrams were dropped while they waited for an encrypted session",
            ),
            (sum(|counts| counts.kernel_drops), "datagrams arrived faster than they were read"),
            (
                sum(|counts| counts.messages.inbox_full),
                "messages were dropped because the receive queue was full",
            ),
        ];
        let drops = drops.into_iter().filter(|(count, _)| *count > 0);
        let mut notes = Vec::from_iter(drops.map(|(count, description)| Note::DroppedByHost {
            count,
            description: description.to_owned(),
        }));
        let count = sum(|counts| counts.pauses);
        notes.extend((count > 0).then_some(Note::Stalled { count }));
        notes
    }
}

/// Returns the percentiles of the times from send to receipt, unless no message was received.
fn latencies(trace: Option<&Trace>) -> Option<Latencies> {
    let mut latencies = Histogram::new();
    for event in &trace?.events {
        if let TraceEventKind::Recv { sent, from, .. } = event.kind
            && from != event.node
        {
            latencies.add(sent, Moment { at: event.at, event: event.id });
        }
    }
    let [p50, p90, p99] = [500, 900, 990].map(|thousandths| latencies.percentile(thousandths));
    Some([p50?, p90?, p99?].map(|it| it.as_nanos()))
}
