//! A real run, told: what held, and the simulated run beside it.

use std::fmt::Write;
use std::io;
use std::path::{Path, PathBuf};

use scenarios::folder::{self, Files, TraceFile};
use scenarios::format::{Scenario, Sources};
use scenarios::json;
use scenarios::run::{Options, Run, Verdict, out_of_reach};
use scenarios::trace::Header;
use serde_json::{Value, json};
use sim_core::kernel::distribution::Distribution;
use sim_core::kernel::property::Moment;
use sim_core::kernel::time::{SimTime, Span};
use sim_core::trace::{Trace, What};
use udp::counts::Counts;

use crate::build::build;
use crate::out::Out;
use crate::plan;
use crate::screen::{self, RunName, RunReport};

/// A real run that is over, and the same scenario simulated.
pub struct FinishedRun<'a> {
    pub sources: &'a Sources,
    pub scenario: &'a Scenario,
    pub run: &'a Run,
    pub simulated: &'a Run,
    /// What the sockets counted, a process each; nothing where only recordings are left. Then nobody knows either
    /// whether the clocks of the hosts agreed.
    pub counts: &'a [Counts],
    /// `4 nodes on 127.0.0.1, one process`.
    pub site: &'a str,
    /// Every node was a process of its own.
    pub apart: bool,
    /// The command that runs it again.
    pub again: &'a str,
    /// Of the run folder, below the folder of all runs.
    pub id: &'a Path,
    /// The folder of all runs.
    pub root: &'a Path,
}

/// Simulates the same scenario, with its trace.
pub fn simulate(scenario: &Scenario) -> Run {
    let options = Options {
        record: true,
        ..Options::default()
    };
    scenarios::run::run(scenario, options)
}

impl FinishedRun<'_> {
    /// The run as JSON.
    pub fn document(&self) -> Value {
        let mut document = json::run(self.sources, self.scenario, self.run, self.again);
        let simulated = json::run(self.sources, self.scenario, self.simulated, self.again);
        if let Value::Object(fields) = &mut document {
            fields.insert("world".to_owned(), json!("udp"));
            fields.insert("apart".to_owned(), json!(self.apart));
            fields.insert("datagrams".to_owned(), json!(self.counts));
            let beside = json!({
                "verdict": simulated["verdict"],
                "metrics": simulated["metrics"],
                "message_latency_ns": percentiles(&latencies(self.simulated.trace.as_ref())),
            });
            fields.insert("simulated".to_owned(), beside);
            let latencies = percentiles(&self.latencies());
            fields.insert("message_latency_ns".to_owned(), latencies);
        }
        document
    }

    /// Writes the run folder.
    pub fn save(&self, out: Out, document: &Value, wall_ms: u64) -> io::Result<PathBuf> {
        let files = Files {
            scenario: self.scenario,
            id: self.id.to_owned(),
            result: document,
            report: &self.screen(out.plain(), None),
            fingerprint: self.run.fingerprint,
            metrics: &self.run.metrics.all(),
            wall_ms,
            build: build(out),
        };
        let trace = self.run.trace.as_ref().map(|trace| {
            let header = Header::of(self.scenario, screen::params(self.scenario));
            let mut file = TraceFile::create(self.root, self.id, &header)?;
            file.keep(trace);
            Ok::<_, io::Error>(file)
        });
        let saved = folder::write(self.root, &files, trace.transpose())?;
        saved.no_trace.map_or(Ok(saved.path), Err)
    }

    /// What is printed. Of `many` runs, one that passed is a line.
    pub fn screen(&self, out: Out, many: Option<usize>) -> String {
        let name = if many.is_some() {
            plan::quoted(&self.root.join(self.id).to_string_lossy())
        } else {
            "latest".to_owned()
        };
        let flag = if many.is_some() {
            String::new()
        } else {
            screen::folder_flag(self.root)
        };
        let called = RunName { name, flag };
        let shown = RunReport {
            sources: self.sources,
            scenario: self.scenario,
            run: self.run,
            again: self.again,
            traced: self.run.trace.is_some(),
            called: &called,
            twice: false,
            wall: None,
            time: "real time",
        };
        let screen = shown.screen(out, many);
        if many.is_some() && self.run.verdict == Verdict::Pass {
            return screen;
        }
        let mut text = format!("udp: {}\n", self.site);
        for said in out_of_reach(self.scenario, self.apart) {
            let _ = writeln!(text, "  out of reach: {said}");
        }
        text.push_str(&screen);
        text.push_str(&self.side_by_side());
        text
    }

    /// How long messages really took, if that can be told.
    fn latencies(&self) -> Distribution {
        let clocks_agree = !self.counts.is_empty();
        latencies(self.run.trace.as_ref().filter(|_| clocks_agree))
    }

    /// Real and simulated, side by side.
    fn side_by_side(&self) -> String {
        let mut text = String::new();
        let (real, virt) = (&self.run.metrics.counters, &self.simulated.metrics.counters);
        let mut row = |name: &str, real: String, simulated: String| {
            let _ = writeln!(text, "  {name:<22}{real:>14}{simulated:>14}");
        };
        row("", "real".to_owned(), "simulated".to_owned());
        let mut known = self.run.metrics.of_port.iter();
        let said = match known.any(|metric| metric.name == "deliveries") {
            true => "deliveries",
            false => "indications",
        };
        for (name, real, virt) in [
            ("messages", real.messages, virt.messages),
            ("received", real.received, virt.received),
            (said, real.indications, virt.indications),
        ] {
            row(name, real.to_string(), virt.to_string());
        }
        let (real, simulated) = (self.latencies(), latencies(self.simulated.trace.as_ref()));
        for (name, thousandths) in PERCENTILES {
            let shown = |all: &Distribution| match all.percentile(thousandths) {
                Some(span) => format!("{}ms", SimTime::ZERO.after(span)),
                None => "-".to_owned(),
            };
            let name = format!("message latency {name}");
            row(&name, shown(&real), shown(&simulated));
        }
        if self.counts.is_empty() {
            return text;
        }
        let sum = |of: fn(&Counts) -> u64| self.counts.iter().map(of).sum::<u64>();
        let refused = sum(|counts| counts.datagrams.datagrams - counts.datagrams.opened);
        let lost = sum(|counts| counts.kernel_drops + counts.sockets.send_lost.total());
        let _ = writeln!(
            text,
            "datagrams  {} sent, {} received, {lost} lost by this host, {refused} refused",
            sum(|counts| counts.sockets.sent),
            sum(|counts| counts.sockets.received),
        );
        let counted = [
            (
                sum(|counts| counts.messages.too_large),
                "messages were larger than 64 KiB and not sent",
            ),
            (
                sum(|counts| counts.messages.queue_full),
                "datagrams found no room in the send buffers",
            ),
            (
                sum(|counts| counts.kernel_drops),
                "datagrams came faster than they were read",
            ),
            (
                sum(|counts| counts.messages.inbox_full),
                "messages came when too much was waiting already",
            ),
        ];
        for (count, what) in counted.into_iter().filter(|(count, _)| *count > 0) {
            let _ = writeln!(text, "warning: {count} {what}");
        }
        let pauses = sum(|counts| counts.pauses);
        if pauses > 0 {
            let _ = writeln!(
                text,
                "warning: a loop was away for more than a second, {pauses} times: this host has too much to do"
            );
        }
        text
    }
}

/// Which percentiles are told, and in thousandths.
const PERCENTILES: [(&str, u16); 3] = [("p50", 500), ("p90", 900), ("p99", 990)];

/// How long messages took from their send to their receipt.
fn latencies(trace: Option<&Trace>) -> Distribution {
    let mut latencies = Distribution::new();
    for record in trace.iter().flat_map(|trace| &trace.records) {
        if let What::Recv { sent, from, .. } = record.what
            && from != record.node
        {
            let (at, event) = (record.at, record.id);
            latencies.add(sent, Moment { at, event });
        }
    }
    latencies
}

/// The percentiles in ns, as JSON; null if there was no message.
fn percentiles(latencies: &Distribution) -> Value {
    let told = PERCENTILES.map(|(_, thousandths)| latencies.percentile(thousandths));
    let told: Option<Vec<u64>> = told.iter().map(|span| span.map(Span::as_nanos)).collect();
    json!(told)
}
