//! The report of a UDP run, with its simulation.

use std::io;
use std::path::Path;
use std::time::Duration;

use cluster::CheckedRun;
use engine::trace::{Trace, TraceEventKind};
use format::{Scenario, Sources};
use frontend::console::Console;
use frontend::run_report::{self, RunName};
use kernel::histogram::Histogram;
use kernel::property::Moment;
use run::real_time_limitations;
use run::report::{
    DatagramCounts, Latencies, MetricsReport, Note, RunReport, SimulatedRun, UdpReport,
};
use run::storage::run_directory::{self, RunDirectory, RunFiles, SavedRun, TraceFile};
use run::storage::trace::TraceHeader;
use serde_json::json;
use udp::stats::LoopStats;

use crate::build_id::build_id;

/// A finished UDP run and the simulation of the same scenario.
pub struct FinishedRun<'a> {
    pub sources: &'a Sources,
    pub scenario: &'a Scenario,
    pub checked: &'a CheckedRun,
    /// Whether `udp collect` assembled the run. Latencies are then omitted, because the hosts'
    /// clocks may disagree.
    pub is_collected: bool,
    /// Description of the deployment, such as `4 nodes on 127.0.0.1, one process`.
    pub deployment: String,
    /// Whether each node ran in a separate process.
    pub separate_processes: bool,
    /// The command that reproduces the run.
    pub reproduce: String,
}

impl FinishedRun<'_> {
    /// Returns the report.
    pub fn report(&self) -> RunReport {
        let CheckedRun { run, simulated, loop_stats, clock_uncertainty, .. } = self.checked;
        let udp = UdpReport {
            deployment: self.deployment.clone(),
            separate_processes: self.separate_processes,
            is_collected: self.is_collected,
            clock_uncertainty_ns: if self.is_collected {
                clock_uncertainty.map(|it| it.as_nanos())
            } else {
                None
            },
            message_latency_ns: if self.is_collected {
                None
            } else {
                latencies(run.trace.as_ref())
            },
            datagrams: loop_stats.iter().map(|it| json!(it)).collect(),
            datagram_totals: self.datagram_totals(),
            simulated: SimulatedRun {
                verdict: simulated.verdict,
                metrics: MetricsReport::new(simulated),
                message_latency_ns: latencies(simulated.trace.as_ref()),
            },
        };
        let mut report = RunReport::new(self.sources, self.scenario, run);
        report.udp = Some(udp);
        report.reproduce.clone_from(&self.reproduce);
        report.notes.extend(real_time_limitations(self.scenario, self.separate_processes));
        report.notes.extend(self.host_notes());
        report.notes.extend_from_slice(&self.checked.notes);
        if self.checked.is_comparable {
            report.notes.extend(self.differences());
        }
        report
    }

    /// Names the results that differ from those of the simulation.
    fn differences(&self) -> Vec<Note> {
        let CheckedRun { run, simulated, .. } = self.checked;
        let pairs = run.assertions.iter().zip(&simulated.assertions);
        let differing = pairs.filter(|(real, simulated)| real.status != simulated.status);
        let mut notes =
            Vec::from_iter(differing.map(|(real, simulated)| Note::DiffersFromSimulation {
                expect: real.text.clone(),
                real: real.status,
                simulated: simulated.status,
            }));
        // A run that has panicked has no results.
        let [real, simulated] = [run, simulated].map(|it| it.verdict);
        if notes.is_empty() && real != simulated {
            notes.push(Note::VerdictDiffersFromSimulation { real, simulated });
        }
        notes
    }

    /// Writes the results to the run directory.
    pub fn save(
        &self,
        out: Console,
        report: &RunReport,
        directory: &RunDirectory,
        wall_time: Duration,
    ) -> io::Result<SavedRun> {
        let scenario = self.scenario;
        let run = &self.checked.run;
        let trace = run.trace.as_ref().map(|trace| {
            let header = TraceHeader::new(scenario, run_report::format_params(scenario));
            let mut file = TraceFile::create(directory, &header)?;
            file.write_trace(trace);
            Ok(file)
        });
        let files = RunFiles { scenario, report, run, wall_time, build: build_id(out) };
        run_directory::write(directory, &files, trace.transpose())
    }

    fn sum(&self, counter: fn(&LoopStats) -> u64) -> u64 {
        self.checked.loop_stats.iter().map(counter).sum()
    }

    fn datagram_totals(&self) -> DatagramCounts {
        let sent = self.sum(|it| it.sockets.sent.saturating_sub(it.sent_before_start));
        let received = self.sum(|it| it.sockets.received.saturating_sub(it.received_before_start));
        DatagramCounts {
            sent,
            received,
            // A multicast datagram is received several times.
            lost: sent.saturating_sub(received),
            refused: self.sum(|it| it.sockets.send_losses.total() + it.messages.queue_full),
            invalid: self.sum(|it| it.datagrams.datagrams.saturating_sub(it.datagrams.accepted))
                + self.sum(|it| it.encryption.rejected()),
            is_complete: !self.checked.has_killed_process,
        }
    }

    /// Returns the drops that the hosts caused.
    fn host_notes(&self) -> Vec<Note> {
        let sum = |counter| self.sum(counter);
        let drops = [
            (
                sum(|counts| counts.messages.too_large),
                "messages were larger than 64 KiB and not sent",
            ),
            (
                sum(|counts| counts.sockets.send_losses.too_long),
                "datagrams were not sent because they exceed the MTU of the sender's interface, \
                 which must be at least 1228B for IPv4 and 1280B for IPv6",
            ),
            (
                sum(|counts| counts.sockets.send_losses.unreachable),
                "datagrams were not sent because the sender has no route to the peer",
            ),
            (
                sum(|counts| counts.sockets.send_losses.prohibited),
                "datagrams were not sent because a firewall or a route of the sender rejected them",
            ),
            (
                sum(|counts| counts.sockets.send_losses.other),
                "datagrams were not sent because of another socket error",
            ),
            (
                sum(|counts| counts.messages.queue_full),
                "datagrams were dropped because the send buffer was full",
            ),
            (
                sum(|counts| counts.encryption.no_session),
                "datagrams were dropped while they waited for an encrypted session",
            ),
            (sum(|counts| counts.kernel_drops), "datagrams were dropped by the receiving socket"),
            (
                sum(|counts| counts.messages.inbox_full),
                "messages were dropped because the receive queue was full",
            ),
        ];
        let drops = drops.into_iter().filter(|(count, _)| *count > 0);
        Vec::from_iter(drops.map(|(count, description)| Note::DroppedByHost {
            count,
            description: description.to_owned(),
        }))
    }
}

/// Returns the rows of a report's footer for a run that is saved in `dir`.
pub(super) fn saved_run_footer(
    consent: Option<&str>,
    name: &RunName,
    dir: &Path,
) -> [(&'static str, String); 3] {
    [
        ("view", name.command("trace")),
        ("replay", name.repeating_command("udp replay", consent)),
        ("saved", dir.display().to_string()),
    ]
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
