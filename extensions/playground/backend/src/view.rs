//! Runs a scenario for the trace viewer.

use format::TraceLevel;
use kernel::id::NodeId;
use kernel::time::SimTime;
use run::report::RunReport;
use run::{RunOptions, excerpt, inspect, playback, run};
use serde_json::json;

use crate::{Backend, Document, LoadedRun, Outcome, Reply, failure_time};

/// The number of consecutive events that the page holds.
const WINDOW_EVENTS: usize = 100_000;

impl Backend<'_> {
    pub(crate) fn run(&self, document: &Document, at_ns: Option<u64>) -> Outcome {
        let (sources, mut scenario) = self.load(document)?;
        scenario.trace = TraceLevel::Off;
        let run = run(&scenario, RunOptions::default());
        // Valid names need no quotes in a shell.
        // A minimized scenario has the name of its variant, but no variants.
        let mut command = format!("{} run {}.ron", self.command, scenario.name_and_variant().0);
        command.extend(document.variant.iter().map(|it| format!(" --variant {it}")));
        let report =
            RunReport { reproduce: command.clone(), ..RunReport::new(&sources, &scenario, &run) };
        // The code may hang, so it does not run again.
        if run.hosting_error().is_some() {
            return Ok(json!({ "trace": null, "panic": report.panic }));
        }
        let opens_at = at_ns.map(SimTime::from_nanos).or_else(|| failure_time(&scenario, &report));
        (self.send)(&Reply::Progress("Recording events", 0, None));
        crate::time_series::measure_plotted(&mut scenario, &[], run.metrics.events);
        let playback = if run.metrics.events <= WINDOW_EVENTS as u64 {
            playback(&scenario, None)
        } else {
            Some(excerpt(&scenario, opens_at.unwrap_or(SimTime::ZERO), WINDOW_EVENTS))
        };
        let mut playback =
            playback.filter(|it| it.fingerprint == run.fingerprint).ok_or_else(|| {
                format!("two runs with the same seed differ; see `{command} --check-determinism`")
            })?;
        if playback.trace.events.len() > 2 * WINDOW_EVENTS {
            return Err(format!("this run has too many faults to draw; use `{command}`"));
        }
        playback.trace.roles = scenario.roles();
        let loaded =
            LoadedRun { report, playback, is_reproduced: true, scenario: Some(scenario), opens_at };

        let series = loaded.time_series(&[])?;
        let trace = viz::view::payload(&loaded.viewer_data(&series));
        Ok(json!({ "trace": trace, "panic": loaded.report.panic }))
    }

    pub(crate) fn state(&self, document: &Document, node: u32, event: u64) -> Outcome {
        let (_, scenario) = self.load(document)?;
        if node >= scenario.nodes {
            return Err(format!("node {node} does not exist"));
        }
        let ([before, after], statuses) =
            inspect(&scenario, NodeId(node), event).ok_or("the protocol panicked in this step")?;
        let statuses = statuses.iter().map(|it| json!([it.assertion, it.status.as_str()]));
        Ok(json!({ "before": before, "after": after, "statuses": Vec::from_iter(statuses) }))
    }
}
