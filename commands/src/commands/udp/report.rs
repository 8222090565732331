//! The report of a UDP run, side by side with its simulation.

use std::fmt::Write;
use std::io;
use std::path::{Path, PathBuf};

use engine::trace::{Trace, TraceEventKind};
use format::{Scenario, Sources};
use kernel::histogram::Histogram;
use kernel::property::Moment;
use kernel::time::SimDuration;
use run::storage::json;
use run::storage::run_directory::{self, RunFiles, TraceFile};
use run::storage::trace::TraceHeader;
use run::{Run, RunOptions, Verdict, real_time_limitations};
use serde_json::{Value, json};
use udp::stats::LoopStats;

use crate::build_id::build_id;
use crate::output::console::Console;
use crate::output::run_report::{self, RunName, RunReport};
use crate::shell::shell_quote;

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
    pub deployment: &'a str,
    /// Whether each node ran in a separate process.
    pub separate_processes: bool,
    /// The command that reproduces the run.
    pub reproduce_command: &'a str,
    /// Path of the run directory, relative to `runs_dir`.
    pub id: &'a Path,
    /// The directory in which runs are saved.
    pub runs_dir: &'a Path,
}

/// Simulates the same scenario, with its trace.
pub fn simulate(scenario: &Scenario) -> Run {
    let options = RunOptions { record: true, ..RunOptions::default() };
    run::run(scenario, options)
}

impl FinishedRun<'_> {
    /// Returns the run as JSON.
    pub fn to_json(&self) -> Value {
        let mut document =
            json::run_to_json(self.sources, self.scenario, self.run, self.reproduce_command);
        let simulated =
            json::run_to_json(self.sources, self.scenario, self.simulated, self.reproduce_command);
        if let Value::Object(fields) = &mut document {
            fields.insert("runtime".to_owned(), json!("udp"));
            fields.insert("separate_processes".to_owned(), json!(self.separate_processes));
            fields.insert("datagrams".to_owned(), json!(self.loop_stats));
            let comparison = json!({
                "verdict": simulated["verdict"],
                "metrics": simulated["metrics"],
                "message_latency_ns": percentiles(&latencies(self.simulated.trace.as_ref())),
            });
            fields.insert("simulated".to_owned(), comparison);
            let latencies = percentiles(&self.latencies());
            fields.insert("message_latency_ns".to_owned(), latencies);
        }
        document
    }

    /// Writes the run directory.
    pub fn save(&self, out: Console, document: &Value, wall_ms: u64) -> io::Result<PathBuf> {
        let files = RunFiles {
            scenario: self.scenario,
            id: self.id.to_owned(),
            result: document,
            report: &self.render(out.without_color(), None),
            fingerprint: self.run.fingerprint,
            metrics: &self.run.metrics.columns(),
            wall_ms,
            build: build_id(out),
        };
        let trace = self.run.trace.as_ref().map(|trace| {
            let header = TraceHeader::new(self.scenario, run_report::format_params(self.scenario));
            let mut file = TraceFile::create(self.runs_dir, self.id, &header)?;
            file.write_trace(trace);
            Ok::<_, io::Error>(file)
        });
        let saved = run_directory::write(self.runs_dir, &files, trace.transpose())?;
        saved.trace_error.map_or(Ok(saved.path), Err)
    }

    /// Returns the report. If several runs are reported (`name_width` is set), a passing run is
    /// summarized in one line.
    pub fn render(&self, out: Console, name_width: Option<usize>) -> String {
        let name = if name_width.is_some() {
            shell_quote(&self.runs_dir.join(self.id).to_string_lossy())
        } else {
            "latest".to_owned()
        };
        let flag =
            if name_width.is_some() { String::new() } else { run_report::runs_flag(self.runs_dir) };
        let run_name = RunName { name, runs_flag: flag };
        let formatted = RunReport {
            sources: self.sources,
            scenario: self.scenario,
            run: self.run,
            reproduce_command: self.reproduce_command,
            has_trace: self.run.trace.is_some(),
            run_name: &run_name,
            ran_twice: false,
            wall_time: None,
            time_label: "real time",
        };
        let run_text = formatted.render(out, name_width);
        if name_width.is_some() && self.run.verdict == Verdict::Pass {
            return run_text;
        }
        let mut text = format!("udp: {}\n", self.deployment);
        for label in real_time_limitations(self.scenario, self.separate_processes) {
            let _ = writeln!(text, "  not applied over UDP: {label}");
        }
        text.push_str(&run_text);
        text.push_str(&self.comparison_table());
        text
    }

    /// Returns the measured message latencies. The histogram is empty if the nodes may have run on
    /// hosts with different clocks.
    fn latencies(&self) -> Histogram {
        let clocks_agree = !self.loop_stats.is_empty();
        latencies(if clocks_agree { self.run.trace.as_ref() } else { None })
    }

    /// Tabulates the real and simulated metrics.
    fn comparison_table(&self) -> String {
        let mut text = String::new();
        let real = &self.run.metrics.counters;
        let simulated_value = &self.simulated.metrics.counters;
        let mut row = |name: &str, real: String, simulated: String| {
            let _ = writeln!(text, "  {name:<22}{real:>14}{simulated:>14}");
        };
        row("", "real".to_owned(), "simulated".to_owned());
        let mut port_metrics = self.run.metrics.port_metrics.iter();
        let label = match port_metrics.any(|metric| metric.name == "deliveries") {
            true => "deliveries",
            false => "indications",
        };
        for (name, real, simulated_value) in [
            ("messages", real.messages, simulated_value.messages),
            ("received", real.received, simulated_value.received),
            (label, real.indications, simulated_value.indications),
        ] {
            row(name, real.to_string(), simulated_value.to_string());
        }
        let real = self.latencies();
        let simulated = latencies(self.simulated.trace.as_ref());
        // Collected runs have no message latencies, because their clocks are less precise than a
        // typical latency.
        if self.loop_stats.is_empty() {
            return text;
        }
        for (name, thousandths) in PERCENTILES {
            let formatted = |histogram: &Histogram| match histogram.percentile(thousandths) {
                Some(duration) => duration.rounded().to_string(),
                None => "-".to_owned(),
            };
            let name = format!("message latency {name}");
            row(&name, formatted(&real), formatted(&simulated));
        }
        let scope = if self.separate_processes { " (not counting any killed process)" } else { "" };
        let sum = |counter: fn(&LoopStats) -> u64| self.loop_stats.iter().map(counter).sum::<u64>();
        let rejected = sum(|counts| counts.datagrams.datagrams - counts.datagrams.accepted)
            + sum(|counts| counts.encryption.rejected());
        let lost = sum(|counts| counts.kernel_drops + counts.sockets.send_losses.total());
        let _ = writeln!(
            text,
            "datagrams  {} sent, {} received, {lost} lost by this host, {rejected} refused{scope}",
            sum(|counts| counts.sockets.sent),
            sum(|counts| counts.sockets.received),
        );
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
        for (count, description) in drops.into_iter().filter(|(count, _)| *count > 0) {
            let _ = writeln!(text, "warning: {count} {description}");
        }
        let pauses = sum(|counts| counts.pauses);
        if pauses > 0 {
            let _ = writeln!(
                text,
                "warning: an event loop stalled for more than a second, {pauses} times; this host \
                 is overloaded"
            );
        }
        text
    }
}

/// The reported percentiles, each with its rank in thousandths.
const PERCENTILES: [(&str, u16); 3] = [("p50", 500), ("p90", 900), ("p99", 990)];

/// Returns the times from send to receipt.
fn latencies(trace: Option<&Trace>) -> Histogram {
    let mut latencies = Histogram::new();
    for trace_event in trace.iter().flat_map(|trace| &trace.events) {
        if let TraceEventKind::Recv { sent, from, .. } = trace_event.kind
            && from != trace_event.node
        {
            let at = trace_event.at;
            let event = trace_event.id;
            latencies.add(sent, Moment { at, event });
        }
    }
    latencies
}

/// Returns the percentiles in nanoseconds as JSON, or null if no messages were received.
fn percentiles(latencies: &Histogram) -> Value {
    let values = PERCENTILES.map(|(_, thousandths)| latencies.percentile(thousandths));
    let values: Option<Vec<u64>> =
        values.iter().map(|duration| duration.map(SimDuration::as_nanos)).collect();
    json!(values)
}
